"""Simulated Ethernet frames with their virtio-net headers. No I/O."""

from __future__ import annotations

import struct
from dataclasses import dataclass, replace

from fenceline.machines.network.frame_layout import ETHERNET_HEADER_BYTES, checksum

#: struct virtio_net_hdr_v1: flags, gso_type, hdr_len, gso_size, csum_start, csum_offset, num_buffers
HEADER = struct.Struct("<BBHHHHH")
_NEEDS_CHECKSUM = 1  # VIRTIO_NET_HDR_F_NEEDS_CSUM
NO_HEADER = bytes(HEADER.size)


@dataclass(frozen=True, slots=True)
class Frame:
    """A frame in transit.

    ``header`` is virtio-net's. A guest may offload the checksum and segmentation to its card. Between two guests
    that work is skipped: the receiver accepts the frame as it is.
    """

    data: bytes
    header: bytes = NO_HEADER

    @property
    def source(self) -> bytes:
        """The sender's MAC address."""
        return self.data[6:12]

    @property
    def target(self) -> bytes:
        """The receiver's MAC address."""
        return self.data[:6]

    @property
    def is_multicast(self) -> bool:
        """Whether the destination is a broadcast or multicast address."""
        return bool(self.data[0] & 1)

    @property
    def ethertype(self) -> int:
        """The payload type: 0x0800 for IPv4, 0x0806 for ARP."""
        return int.from_bytes(self.data[12:14], "big")

    @property
    def packet_length(self) -> int:
        """The packet's length in bytes with its IP header, or with segmentation offload that of the longest segment."""
        total_length = len(self.data) - ETHERNET_HEADER_BYTES
        _, gso_type, header_bytes, segment_bytes, _, _, _ = HEADER.unpack(self.header)
        return min(total_length, header_bytes - ETHERNET_HEADER_BYTES + segment_bytes) if gso_type else total_length

    def with_checksum(self) -> Frame:
        """Return the frame with its offloaded checksum filled in."""
        flags, _, _, _, start, offset, _ = HEADER.unpack(self.header)
        if not flags & _NEEDS_CHECKSUM:
            return self
        position = start + offset
        # The sender has stored the sum of the pseudo header in the checksum field.
        value = checksum(self.data[start:]) or 0xFFFF
        return replace(
            self,
            data=self.data[:position] + value.to_bytes(2, "big") + self.data[position + 2 :],
            header=b"\0" + self.header[1:],
        )

    def corrupted(self, bit: int) -> Frame:
        """Return the frame with one bit flipped after the Ethernet header. ``bit`` is taken modulo the length.

        The virtio header's flags are cleared, so the receiver verifies the checksum itself and can detect the error.
        """
        data = bytearray(self.with_checksum().data)
        if len(data) <= ETHERNET_HEADER_BYTES:
            return self
        position = ETHERNET_HEADER_BYTES + bit // 8 % (len(data) - ETHERNET_HEADER_BYTES)
        data[position] ^= 1 << bit % 8
        return Frame(bytes(data), b"\0" + self.header[1:])
