"""Listens to the VRRP advertisements of some virtual routers. The arguments are their longest interval and their ids.

It prints "sent HASH" or "received HASH" for each. The hash covers the sender, the VIPs, the password, and the IPv4 id,
which keepalived counts up. A master's received advertisements are left out: it evidently does not follow their sender.
"""

import ctypes
import hashlib
import select
import socket
import struct
import sys
import threading

ETH_P_ALL, ETH_P_IP, ETH_P_IPV6, SO_ATTACH_FILTER = 3, 0x0800, 0x86DD, 26
VRRP, AH, AH_BYTES = 112, 51, 24
LOAD_BYTE, JUMP_IF_EQUAL, RETURN = 0x30, 0x15, 0x06  # linux/bpf_common.h
#: Keeps a busy director's other traffic in the kernel. The protocol is in byte 9 of IPv4, and in byte 6 of IPv6.
FILTER = (
    (LOAD_BYTE, 0, 0, 9),
    (JUMP_IF_EQUAL, 3, 0, VRRP),
    (JUMP_IF_EQUAL, 2, 0, AH),
    (LOAD_BYTE, 0, 0, 6),
    (JUMP_IF_EQUAL, 0, 1, VRRP),
    (RETURN, 0, 0, 2048),
    (RETURN, 0, 0, 0),
)
#: The directors do not begin to listen at the same instant.
MARGIN_S = 1.0


def parse(packet, ethertype):
    """Return the router id and the hash of an advertisement (RFC 3768, RFC 5798), or None for another packet."""
    if ethertype == ETH_P_IP and len(packet) > 20 and packet[9] in (VRRP, AH):
        start = 4 * (packet[0] & 15) + (AH_BYTES if packet[9] == AH else 0)
        origin, body = packet[4:6] + packet[12:16], packet[start : int.from_bytes(packet[2:4], "big")]
    elif ethertype == ETH_P_IPV6 and len(packet) > 40 and packet[6] == VRRP:
        origin, body = packet[8:24], packet[40:]
    else:
        return None
    return (body[1], hashlib.sha256(origin + body).hexdigest()) if len(body) > 1 else None


def listen(seconds):
    """Yield (whether it was sent, (interface, ethertype, router id), hash) for each advertisement."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL)) as listener:
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in FILTER))
        listener.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(FILTER), ctypes.addressof(code)))
        is_over = threading.Event()
        threading.Timer(seconds, is_over.set).start()
        while not is_over.is_set():
            if select.select([listener], [], [], 0.1)[0]:
                packet, (device, ethertype, direction, *_) = listener.recvfrom(2048)
                advert = parse(packet, ethertype)
                if advert and direction != socket.PACKET_OTHERHOST:
                    yield direction == socket.PACKET_OUTGOING, (device, ethertype, advert[0]), advert[1]


def main():
    interval_s, router_ids = float(sys.argv[1]), set(map(int, sys.argv[2:]))
    adverts = list(listen(2 * interval_s + MARGIN_S))
    mastered = {router for is_sent, router, _ in adverts if is_sent}
    for is_sent, router, digest in adverts:
        if router[2] in router_ids and (is_sent or router not in mastered):
            print("sent" if is_sent else "received", digest)


if __name__ == "__main__":
    main()
