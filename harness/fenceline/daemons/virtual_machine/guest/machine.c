#include "machine.h"

static inline void out8(u16 port, u8 value) { asm volatile("outb %0, %1" : : "a"(value), "Nd"(port)); }
static inline void out16(u16 port, u16 value) { asm volatile("outw %0, %1" : : "a"(value), "Nd"(port)); }
static inline void out32(u16 port, u32 value) { asm volatile("outl %0, %1" : : "a"(value), "Nd"(port)); }
static inline u8 in8(u16 port) { u8 value; asm volatile("inb %1, %0" : "=a"(value) : "Nd"(port)); return value; }
static inline u16 in16(u16 port) { u16 value; asm volatile("inw %1, %0" : "=a"(value) : "Nd"(port)); return value; }
static inline u32 in32(u16 port) { u32 value; asm volatile("inl %1, %0" : "=a"(value) : "Nd"(port)); return value; }

enum { FEATURES = 0, WANTED = 4, PAGE = 8, SIZE = 12, SELECT = 14, NOTIFY = 16, STATUS = 18, INTERRUPT = 19, OWN = 20 };
enum { DEVICES = 4, QUEUE_ROOM = 3 * 4096 };  /* the largest queue that there is, of 256 */

static struct device devices[DEVICES];
static u8 rings[DEVICES][2][QUEUE_ROOM] __attribute__((aligned(4096)));
static int found;
static u64 vectors[256];
volatile u32 ticks;
extern void interrupt(void);

void copy(void *to, const void *from, u32 length)
{
    asm volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(length) : : "memory");
}

/* Every interrupt ends here: who it was matters only to the timer's count. */
void acknowledge(void)
{
    out8(0x20, 0x0b);  /* which of the first eight is being served */
    if (in8(0x20) & 1)
        ticks++;
    for (int i = 0; i < found; i++)
        in8(devices[i].port + INTERRUPT);  /* reading it takes the line down */
    out8(0xa0, 0x20);
    out8(0x20, 0x20);
}

void machine_start(void)
{
    static struct { u16 limit; u32 base; } __attribute__((packed)) table = { sizeof vectors - 1, (u32)vectors };
    u32 handler = (u32)interrupt;
    for (int i = 0; i < 256; i++)
        vectors[i] = (u64)(handler & 0xffff0000) << 32 | 0x8e00ULL << 32 | 8 << 16 | (handler & 0xffff);
    asm volatile("lidt %0" : : "m"(table));
    static const u8 words[][2] = { {0x20, 0x11}, {0xa0, 0x11}, {0x21, 0x20}, {0xa1, 0x28}, {0x21, 4}, {0xa1, 2},
                                   {0x21, 1}, {0xa1, 1}, {0x21, 0}, {0xa1, 0},
                                   {0x43, 0x34}, {0x40, 59659 & 255}, {0x40, 59659 >> 8} };
    for (u32 i = 0; i < sizeof words / sizeof *words; i++)
        out8(words[i][0], words[i][1]);
}

/* QEMU 7.2's emulation notes only the first write to a page that is in its TLB, so a live migration leaves behind what
   is written there again: seen as a stack of seconds before. It empties the TLB when write protection is switched, which
   means nothing else without paging. */
static void empty_tlb(void)
{
    u32 control;
    asm volatile("mov %%cr0, %0; xor $0x10000, %0; mov %0, %%cr0" : "=r"(control) : : "memory");
}

void machine_wait(int (*is_there)(void))
{
    for (;;) {
        empty_tlb();
        asm volatile("cli" : : : "memory");
        if (is_there())
            break;
        asm volatile("sti; hlt" : : : "memory");  /* nothing comes between the two */
    }
    asm volatile("sti" : : : "memory");
}

static u32 pci(int slot, int place)
{
    out32(0xcf8, 0x80000000 | slot << 11 | place);
    return in32(0xcfc);
}

struct device *find_device(u16 id, int place)
{
    for (int slot = 0; slot < 32; slot++) {
        if (pci(slot, 0) != ((u32)id << 16 | 0x1af4) || place--)
            continue;
        u32 command = pci(slot, 4);
        out32(0xcfc, command | 5);  /* its ports, and its own way to the memory */
        devices[found].port = pci(slot, 16) & ~3;
        return &devices[found++];
    }
    return 0;
}

u32 device_start(struct device *device, u32 wanted, int queues)
{
    u16 port = device->port;
    out8(port + STATUS, 0);
    out8(port + STATUS, 3);
    wanted &= in32(port + FEATURES);
    out32(port + WANTED, wanted);
    for (int i = 0; i < queues; i++) {
        struct queue *queue = &device->queues[i];
        u8 *room = rings[device - devices][i];
        out16(port + SELECT, i);
        queue->size = in16(port + SIZE);
        queue->table = (struct descriptor *)room;
        queue->available = (u16 *)(room + 16 * queue->size);
        queue->used = (u16 *)(room + ((16 * queue->size + 6 + 2 * queue->size + 4095) & ~4095));
        out32(port + PAGE, (u32)room >> 12);
    }
    out8(port + STATUS, 7);
    return wanted;
}

u8 device_setting(struct device *device, int place)
{
    return in8(device->port + OWN + place);
}

void queue_give(struct device *device, int number, u16 first)
{
    struct queue *queue = &device->queues[number];
    queue->available[2 + queue->available[1] % queue->size] = first;
    asm volatile("" : : : "memory");
    queue->available[1]++;
    asm volatile("mfence" : : : "memory");
    out16(device->port + NOTIFY, number);
}

struct used *queue_take(struct queue *queue)
{
    if (queue->used[1] == queue->seen)
        return 0;
    return (struct used *)(queue->used + 2) + queue->seen++ % queue->size;
}
