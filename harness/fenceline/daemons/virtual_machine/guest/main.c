/* The guest of a virtual machine that a cluster runs: answers at one address what Fenceline's ledger is asked by HTTP.

   There is no system below it, so that under emulation within emulation it answers a second after its power-on; Linux
   takes a minute there. It keeps nothing of a connection but the one long answer that is on its way: whoever gets no
   answer asks again, as TCP does.  */
#include "machine.h"

enum { FRAMES = 64, ROOM = 2048, HEADER = 10, MOST = 1400, TEXT = 4 << 20, WINDOW = 32 << 10 };
enum { FIN = 1, SYN = 2, RST = 4, PUSH = 8, ACK = 16 };

struct frame {  /* TCP in IP in Ethernet, behind virtio's header; numbers as on the wire */
    u8 to[6], from[6];
    u16 protocol;
    u8 version, service; u16 length, id, fragment; u8 hops, kind; u16 sum; u32 source, target;
    u16 source_port, target_port; u32 sequence, acknowledged; u8 offset, flags; u16 window, tcp_sum, urgent;
    char data[];
} __attribute__((packed));

struct arp {
    u8 to[6], from[6];
    u16 protocol, hardware, what; u8 lengths[2]; u16 operation;
    u8 sender[6]; u32 sender_ip; u8 target[6]; u32 target_ip;
} __attribute__((packed));

static struct device *card;
static u8 received[FRAMES][ROOM], sent[FRAMES][ROOM], mac[6];
static u32 address, sync, is_sent, is_gone;
static u16 port;
static struct { struct frame peer; u32 base, length, sent, seen, since; } stream;  /* the long answer */
static char text[TEXT];

static u16 swap16(u16 value) { return value << 8 | value >> 8; }
static u32 swap32(u32 value) { return __builtin_bswap32(value); }

u32 number_in(const char **from)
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

static u16 folded(u32 total)
{
    total = (total & 0xffff) + (total >> 16);
    return swap16(~(total + (total >> 16)));
}

static int has_room(void)
{
    while (queue_take(&card->queues[1]))
        is_gone++;
    return is_sent - is_gone < FRAMES;
}

static void *next_frame(void)
{
    machine_wait(has_room);
    return sent[is_sent % FRAMES] + HEADER;
}

static void send(u32 length)
{
    u16 place = is_sent++ % FRAMES;
    card->queues[1].table[place] = (struct descriptor){ (u32)sent[place], HEADER + (length < 60 ? 60 : length), 0, 0 };
    queue_give(card, 1, place);
}

static void answer_tcp(const struct frame *peer, u32 sequence, u32 acknowledged, u8 flags, const char *data, u32 length)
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
    frame->hops = 64;
    frame->kind = 6;
    frame->sum = 0;
    frame->source = address;
    frame->target = peer->source;
    frame->sum = folded(sum(&frame->version, 20, 0));
    frame->source_port = peer->target_port;
    frame->target_port = peer->source_port;
    frame->sequence = swap32(sequence);
    frame->acknowledged = swap32(acknowledged);
    frame->offset = header << 2;
    frame->flags = flags;
    frame->window = swap16(16384);
    frame->tcp_sum = frame->urgent = 0;
    if (flags & SYN)
        copy(frame->data, "\2\4\5\264", 4);  /* segments of 1460 at most */
    copy(frame->data + header - 20, data, length);
    frame->tcp_sum = folded(sum(&frame->source, 8 + header + length, 6 + header + length));
    send(34 + header + length);
}

static void go_on(void)
{
    while (stream.sent < stream.length && stream.sent - stream.seen < WINDOW) {
        u32 length = stream.length - stream.sent;
        length = length > MOST ? MOST : length;
        u8 last = stream.sent + length == stream.length ? FIN | PUSH : 0;
        answer_tcp(&stream.peer, stream.base + stream.sent, swap32(stream.peer.acknowledged), ACK | last,
                   text + stream.sent, length);
        stream.sent += length;
    }
}

static int begins(const char *data, const char *with)
{
    while (*with && *data == *with)
        data++, with++;
    return !*with;
}

/* A request is one segment. */
static void answer_request(struct frame *frame, const char *data, u32 length)
{
    static char body[TEXT];
    u32 size = 0;
    const char *asked = data, *host = host_name();
    int ok = has_image;
    if (begins(data, "POST /append")) {
        while (*asked && !begins(asked, "\r\n\r\n"))
            asked++;
        if (!*asked || !asked[4])
            return;  /* the rest is still on its way: it will come again as one */
        asked += 4;
        ok = ok && ledger_append(number_in(&asked), sync);
    } else if (begins(data, "GET /ledger"))
        size = ledger_text(body, TEXT - SECTOR);
    char *to = put_text(text, ok ? "HTTP/1.0 200 x\r\nContent-Length: " : "HTTP/1.0 500 x\r\nContent-Length: ");
    to = put_text(put_number(to, size), "\r\nX-Node: ");
    to = put_text(put_text(to, host), "\r\n\r\n");
    copy(to, body, size);
    size += to - text;
    u32 sequence = swap32(frame->acknowledged), heard = swap32(frame->sequence) + length;
    if (size <= MOST) {
        answer_tcp(frame, sequence, heard, ACK | PUSH | FIN, text, size);
        return;
    }
    copy(&stream.peer, frame, sizeof stream.peer);
    stream.peer.acknowledged = swap32(heard);
    stream.base = sequence;
    stream.length = size;
    stream.sent = stream.seen = 0;
    stream.since = ticks;
    go_on();
}

static void take_tcp(struct frame *frame)
{
    u32 header = (frame->offset >> 4) * 4;
    u32 length = swap16(frame->length) - 20 - header;
    char *data = (char *)&frame->source_port + header;
    u32 sequence = swap32(frame->sequence), acknowledged = swap32(frame->acknowledged);
    if (frame->flags & RST)
        return;
    if (frame->target_port != port) {
        answer_tcp(frame, acknowledged, sequence + length + !!(frame->flags & (SYN | FIN)), RST | ACK, 0, 0);
    } else if (frame->flags & SYN) {
        answer_tcp(frame, sequence ^ 0x5bd1e995, sequence + 1, SYN | ACK, 0, 0);
    } else if (length && length < MOST + 100) {
        data[length] = 0;
        answer_request(frame, data, length);
    } else if (frame->flags & FIN) {
        answer_tcp(frame, acknowledged, sequence + 1, ACK, 0, 0);
    } else if (frame->source_port == stream.peer.source_port && frame->source == stream.peer.source) {
        if (acknowledged - stream.base <= stream.length && acknowledged - stream.base > stream.seen) {
            stream.seen = acknowledged - stream.base;
            stream.since = ticks;
        }
        go_on();
    }
}

static void say_address(const u8 *to, const u8 *target, u32 target_ip, u16 operation)
{
    struct arp *arp = next_frame();
    copy(arp->to, to, 6);
    copy(arp->from, mac, 6);
    arp->protocol = swap16(0x0806);
    arp->hardware = swap16(1);
    arp->what = swap16(0x0800);
    arp->lengths[0] = 6;
    arp->lengths[1] = 4;
    arp->operation = swap16(operation);
    copy(arp->sender, mac, 6);
    arp->sender_ip = address;
    copy(arp->target, target, 6);
    arp->target_ip = target_ip;
    send(sizeof *arp);
}

static void take(void *raw)
{
    struct arp *arp = raw;
    struct frame *frame = raw;
    if (arp->protocol == swap16(0x0806) && arp->operation == swap16(1) && arp->target_ip == address)
        say_address(arp->from, arp->sender, arp->sender_ip, 2);
    else if (frame->protocol == swap16(0x0800) && frame->version == 0x45 && frame->target == address && frame->kind == 6)
        take_tcp(frame);
}

static int news(void)
{
    static u32 before;
    struct queue *queue = &card->queues[0];
    int is_late = stream.seen < stream.length && ticks != before;
    before = ticks;
    return is_late || queue->used[1] != queue->seen;
}

void main(void)
{
    static const u8 everybody[6] = { 255, 255, 255, 255, 255, 255 };
    machine_start();
    disks_start();
    const char *told = settings();  /* as "192.168.86.201 80 1": the address, the port, whether to sync */
    for (int i = 0; i < 4; i++, told++)
        address |= number_in(&told) << 8 * i;
    port = swap16(number_in(&told));
    told++;
    sync = number_in(&told);
    card = find_device(0x1000, 0);
    device_start(card, 0, 2);
    for (int i = 0; i < 6; i++)
        mac[i] = device_setting(card, i);
    for (int i = 0; i < FRAMES; i++) {
        card->queues[0].table[i] = (struct descriptor){ (u32)received[i], ROOM, 2, 0 };
        queue_give(card, 0, i);
    }
    host_name();
    for (;;) {
        if (is_moved)
            say_address(everybody, everybody, address, 1);
        is_moved = 0;
        machine_wait(news);
        struct used *used;
        while ((used = queue_take(&card->queues[0]))) {
            take(received[used->id] + HEADER);
            queue_give(card, 0, used->id);
        }
        if (stream.seen < stream.length && ticks - stream.since > 5) {  /* something was lost on the way */
            stream.sent = stream.seen;
            stream.since = ticks;
            go_on();
        }
    }
}
