/* The guest program of a virtual machine resource: a minimal HTTP server for Fenceline's append workload.

   It runs without an operating system, so that it answers one second after power-on even under nested emulation,
   where Linux would need a minute. It keeps no connection state, except for the one ledger that is being read
   or sent. It relies on the client's TCP to retransmit a request that got no response. */
#include "machine.h"

enum { FRAMES = 64, FRAME_BYTES = 2048, VIRTIO_HEADER_BYTES = 10 };
enum { MAX_SEGMENT_BYTES = 1400, MAX_RESPONSE_BYTES = 4 << 20, SEND_WINDOW_BYTES = 32 << 10 };
enum { FIN = 1, SYN = 2, RST = 4, PUSH = 8, ACK = 16 };

struct frame {  /* TCP in IPv4 in Ethernet, after the virtio header; in network byte order */
    u8 to[6], from[6];
    u16 protocol;
    u8 version, service; u16 length, id, fragment; u8 ttl, ip_protocol; u16 sum; u32 source, target;
    u16 source_port, target_port; u32 sequence, acknowledged; u8 offset, flags; u16 window, tcp_sum, urgent;
    char data[];
} __attribute__((packed));

struct arp {
    u8 to[6], from[6];
    u16 protocol, hardware, protocol_type; u8 lengths[2]; u16 operation;
    u8 sender[6]; u32 sender_ip; u8 target[6]; u32 target_ip;
} __attribute__((packed));

static struct device *nic;
static u8 received[FRAMES][FRAME_BYTES], sent[FRAMES][FRAME_BYTES], mac[6];
static u32 address, sync, frames_queued, frames_completed;
static u16 port;
/* The one response that needs more than one segment. */
static struct { struct frame peer; u32 base, length, sent, acked, progress_tick; } stream;
static char text[MAX_RESPONSE_BYTES], body[MAX_RESPONSE_BYTES];
/* The read of the ledger into body, while to is set. Other requests are answered between its chunks, because a read
   can take seconds under nested emulation. The client then retransmits its request, which must not start another. */
static struct { struct frame request; u32 length, chunks; char *to; } reading;

static u16 swap16(u16 value) { return value << 8 | value >> 8; }
static u32 swap32(u32 value) { return __builtin_bswap32(value); }

u32 parse_number(const char **from)
{
    u32 number = 0;
    while (**from >= '0' && **from <= '9')
        number = number * 10 + *(*from)++ - '0';
    return number;
}

char *put_text(char *to, const char *from)
{
    while (*from)
        *to++ = *from++;
    return to;
}

char *put_number(char *to, u32 number)
{
    if (number >= 10)
        to = put_number(to, number / 10);
    *to = '0' + number % 10;
    return to + 1;
}

static u32 sum(const void *data, u32 length, u32 total)
{
    const u8 *byte = data;
    for (; length > 1; length -= 2, byte += 2)
        total += byte[0] << 8 | byte[1];
    return length ? total + (byte[0] << 8) : total;
}

static u16 fold_checksum(u32 total)
{
    total = (total & 0xffff) + (total >> 16);
    return swap16(~(total + (total >> 16)));
}

static int has_free_frame(void)
{
    while (queue_next_used(&nic->queues[1]))
        frames_completed++;
    return frames_queued - frames_completed < FRAMES;
}

static void *next_frame(void)
{
    machine_wait(has_free_frame);
    return sent[frames_queued % FRAMES] + VIRTIO_HEADER_BYTES;
}

static void send(u32 length)
{
    u16 slot = frames_queued++ % FRAMES;
    nic->queues[1].table[slot] =
        (struct descriptor){ (u32)sent[slot], VIRTIO_HEADER_BYTES + (length < 60 ? 60 : length), 0, 0 };
    queue_submit(nic, 1, slot);
}

static void send_tcp(const struct frame *peer, u32 sequence, u32 acknowledged, u8 flags, const char *data, u32 length)
{
    struct frame *frame = next_frame();
    u32 header = flags & SYN ? 24 : 20;
    copy(frame->to, peer->from, 6);
    copy(frame->from, mac, 6);
    frame->protocol = swap16(0x0800);
    frame->version = 0x45;
    frame->service = 0;
    frame->length = swap16(20 + header + length);
    frame->id = 0;
    frame->fragment = swap16(0x4000);
    frame->ttl = 64;
    frame->ip_protocol = 6;
    frame->sum = 0;
    frame->source = address;
    frame->target = peer->source;
    frame->sum = fold_checksum(sum(&frame->version, 20, 0));
    frame->source_port = peer->target_port;
    frame->target_port = peer->source_port;
    frame->sequence = swap32(sequence);
    frame->acknowledged = swap32(acknowledged);
    frame->offset = header << 2;
    frame->flags = flags;
    frame->window = swap16(16384);
    frame->tcp_sum = frame->urgent = 0;
    if (flags & SYN)
        copy(frame->data, "\2\4\5\264", 4);  /* option: maximum segment size 1460 */
    copy(frame->data + header - 20, data, length);
    frame->tcp_sum = fold_checksum(sum(&frame->source, 8 + header + length, 6 + header + length));
    send(34 + header + length);
}

static void continue_stream(void)
{
    while (stream.sent < stream.length && stream.sent - stream.acked < SEND_WINDOW_BYTES) {
        u32 length = stream.length - stream.sent;
        length = length > MAX_SEGMENT_BYTES ? MAX_SEGMENT_BYTES : length;
        u8 end_flags = stream.sent + length == stream.length ? FIN | PUSH : 0;
        send_tcp(&stream.peer, stream.base + stream.sent, swap32(stream.peer.acknowledged), ACK | end_flags,
                   text + stream.sent, length);
        stream.sent += length;
    }
}

static int starts_with(const char *data, const char *prefix)
{
    while (*prefix && *data == *prefix)
        data++, prefix++;
    return !*prefix;
}

/* Answer the request in frame, which has length bytes, with the first size bytes of body. */
static void respond(const struct frame *frame, u32 length, int ok, const char *host, u32 size)
{
    static char short_text[MAX_SEGMENT_BYTES];  /* text may belong to a response that is being sent */
    char *start = size > MAX_SEGMENT_BYTES - 2 * SECTOR ? text : short_text;
    char *to = put_text(start, ok ? "HTTP/1.0 200 x\r\nContent-Length: " : "HTTP/1.0 500 x\r\nContent-Length: ");
    to = put_text(put_number(to, size), "\r\nX-Node: ");
    to = put_text(put_text(to, host), "\r\n\r\n");
    copy(to, body, size);
    size += to - start;
    u32 sequence = swap32(frame->acknowledged), acknowledged = swap32(frame->sequence) + length;
    if (size <= MAX_SEGMENT_BYTES) {
        send_tcp(frame, sequence, acknowledged, ACK | PUSH | FIN, start, size);
        return;
    }
    copy(&stream.peer, frame, sizeof stream.peer);
    stream.peer.acknowledged = swap32(acknowledged);
    stream.base = sequence;
    stream.length = size;
    stream.sent = stream.acked = 0;
    stream.progress_tick = ticks;
    continue_stream();
}

static void continue_reading(void)
{
    if (ledger_read_chunk(reading.chunks++, &reading.to, body + MAX_RESPONSE_BYTES - 2 * SECTOR))
        return;
    const char *host = host_name();
    respond(&reading.request, reading.length, image_is_readable, host, reading.to - body);
    reading.to = 0;
}

static int is_same_segment(const struct frame *one, const struct frame *other)
{
    return one->source == other->source && one->source_port == other->source_port && one->sequence == other->sequence;
}

/* A request must fit into one segment. */
static void handle_request(struct frame *frame, const char *data, u32 length)
{
    if (starts_with(data, "GET /ledger")) {
        int is_being_read = reading.to && is_same_segment(frame, &reading.request);
        if (!is_being_read && !(stream.acked < stream.length && is_same_segment(frame, &stream.peer))) {
            copy(&reading.request, frame, sizeof reading.request);
            reading.length = length;
            reading.chunks = 0;
            reading.to = body;
        }
        return;
    }
    const char *cursor = data, *host = host_name();
    int ok = image_is_readable;
    if (starts_with(data, "POST /append")) {
        while (*cursor && !starts_with(cursor, "\r\n\r\n"))
            cursor++;
        if (!*cursor || !cursor[4])
            return;  /* the body is missing: the client will retransmit the request as one segment */
        cursor += 4;
        ok = ok && ledger_append(parse_number(&cursor), sync);
    }
    respond(frame, length, ok, host, 0);
}

/* A SYN cookie (RFC 4987, 3.6). Without it, a request that an earlier boot has executed would be executed again when
   the client retransmits it. */
static u32 initial_sequence(u32 peer_sequence)
{
    return peer_sequence ^ 0x5bd1e995 ^ first_free_sector;
}

static void handle_tcp(struct frame *frame)
{
    u32 header = (frame->offset >> 4) * 4;
    u32 length = swap16(frame->length) - 20 - header;
    char *data = (char *)&frame->source_port + header;
    u32 sequence = swap32(frame->sequence), acknowledged = swap32(frame->acknowledged);
    if (frame->flags & RST)
        return;
    if (frame->target_port != port) {
        send_tcp(frame, acknowledged, sequence + length + !!(frame->flags & (SYN | FIN)), RST | ACK, 0, 0);
    } else if (frame->flags & SYN) {
        send_tcp(frame, initial_sequence(sequence), sequence + 1, SYN | ACK, 0, 0);
    } else if (length && length < MAX_SEGMENT_BYTES + 100) {
        data[length] = 0;
        if (starts_with(data, "POST") && acknowledged != initial_sequence(sequence - 1) + 1)
            send_tcp(frame, acknowledged, 0, RST, 0, 0);
        else
            handle_request(frame, data, length);
    } else if (frame->flags & FIN) {
        send_tcp(frame, acknowledged, sequence + 1, ACK, 0, 0);
    } else if (frame->source_port == stream.peer.source_port && frame->source == stream.peer.source) {
        if (acknowledged - stream.base <= stream.length && acknowledged - stream.base > stream.acked) {
            stream.acked = acknowledged - stream.base;
            stream.progress_tick = ticks;
        }
        continue_stream();
    }
}

static void send_arp(const u8 *to, const u8 *target, u32 target_ip, u16 operation)
{
    struct arp *arp = next_frame();
    copy(arp->to, to, 6);
    copy(arp->from, mac, 6);
    arp->protocol = swap16(0x0806);
    arp->hardware = swap16(1);
    arp->protocol_type = swap16(0x0800);
    arp->lengths[0] = 6;
    arp->lengths[1] = 4;
    arp->operation = swap16(operation);
    copy(arp->sender, mac, 6);
    arp->sender_ip = address;
    copy(arp->target, target, 6);
    arp->target_ip = target_ip;
    send(sizeof *arp);
}

static void handle_frame(void *raw)
{
    struct arp *arp = raw;
    struct frame *frame = raw;
    if (arp->protocol == swap16(0x0806) && arp->operation == swap16(1) && arp->target_ip == address)
        send_arp(arp->from, arp->sender, arp->sender_ip, 2);
    else if (frame->protocol == swap16(0x0800) && frame->version == 0x45 && frame->target == address
             && frame->ip_protocol == 6)
        handle_tcp(frame);
}

static int has_work(void)
{
    static u32 previous_ticks;
    struct queue *queue = &nic->queues[0];
    int is_retransmit_check_due = stream.acked < stream.length && ticks != previous_ticks;
    previous_ticks = ticks;
    return reading.to || is_retransmit_check_due || queue->used[1] != queue->used_consumed;
}

void main(void)
{
    static const u8 broadcast[6] = { 255, 255, 255, 255, 255, 255 };
    machine_start();
    disks_start();
    const char *cursor = settings();  /* such as "192.168.86.201 80 1": address, port, whether to sync */
    for (int i = 0; i < 4; i++, cursor++)
        address |= parse_number(&cursor) << 8 * i;
    port = swap16(parse_number(&cursor));
    cursor++;
    sync = parse_number(&cursor);
    nic = find_device(0x1000, 0);
    device_start(nic, 0, 2);
    for (int i = 0; i < 6; i++)
        mac[i] = device_config_byte(nic, i);
    for (int i = 0; i < FRAMES; i++) {
        nic->queues[0].table[i] = (struct descriptor){ (u32)received[i], FRAME_BYTES, 2, 0 };
        queue_submit(nic, 0, i);
    }
    host_name();
    for (;;) {
        if (host_changed)  /* announce the address with a gratuitous ARP */
            send_arp(broadcast, broadcast, address, 1);
        host_changed = 0;
        machine_wait(has_work);
        struct used *used;
        for (int i = 0; i < FRAMES && (used = queue_next_used(&nic->queues[0])); i++) {
            handle_frame(received[used->id] + VIRTIO_HEADER_BYTES);
            queue_submit(nic, 0, used->id);
        }
        if (reading.to)
            continue_reading();
        if (stream.acked < stream.length && ticks - stream.progress_tick > 5) {  /* no progress: retransmit */
            stream.sent = stream.acked;
            stream.progress_tick = ticks;
            continue_stream();
        }
    }
}
