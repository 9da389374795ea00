/* Interrupts, the timer, PCI and virtio queues. See machine.h for the interface. */
#include "machine.h"

static inline void out8(u16 port, u8 value) { asm volatile("outb %0, %1" : : "a"(value), "Nd"(port)); }
static inline void out16(u16 port, u16 value) { asm volatile("outw %0, %1" : : "a"(value), "Nd"(port)); }
static inline void out32(u16 port, u32 value) { asm volatile("outl %0, %1" : : "a"(value), "Nd"(port)); }
static inline u8 in8(u16 port) { u8 value; asm volatile("inb %1, %0" : "=a"(value) : "Nd"(port)); return value; }
static inline u16 in16(u16 port) { u16 value; asm volatile("inw %1, %0" : "=a"(value) : "Nd"(port)); return value; }
static inline u32 in32(u16 port) { u32 value; asm volatile("inl %1, %0" : "=a"(value) : "Nd"(port)); return value; }

/* The registers of a legacy virtio device, as offsets from its I/O port. */
enum { HOST_FEATURES = 0, GUEST_FEATURES = 4, QUEUE_PAGE = 8, QUEUE_SIZE = 12, QUEUE_SELECT = 14, QUEUE_NOTIFY = 16,
       STATUS = 18, INTERRUPT = 19, DEVICE_CONFIG = 20 };
enum { MAX_DEVICES = 4, QUEUE_BYTES = 8 * 4096 };  /* enough for the largest queue of QEMU, with 1024 entries */

static struct device devices[MAX_DEVICES];
static u8 rings[MAX_DEVICES][2][QUEUE_BYTES] __attribute__((aligned(4096)));
static int device_count;
static u64 vectors[256];
volatile u32 ticks;
extern void interrupt(void);

void copy(void *to, const void *from, u32 length)
{
    asm volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(length) : : "memory");
}

/* Called for every interrupt. Only the timer needs to be told apart, to count the ticks. */
void acknowledge_interrupt(void)
{
    out8(0x20, 0x0b);  /* read the in-service register; bit 0 is the timer */
    if (in8(0x20) & 1)
        ticks++;
    for (int i = 0; i < device_count; i++)
        in8(devices[i].port + INTERRUPT);  /* reading it lowers the interrupt line */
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
    /* {port, value}: initialize both interrupt controllers, and set the timer to 20 Hz. */
    static const u8 setup_writes[][2] = {
        {0x20, 0x11}, {0xa0, 0x11}, {0x21, 0x20}, {0xa1, 0x28}, {0x21, 4}, {0xa1, 2},
        {0x21, 1}, {0xa1, 1}, {0x21, 0}, {0xa1, 0},
        {0x43, 0x34}, {0x40, 59659 & 255}, {0x40, 59659 >> 8}
    };
    for (u32 i = 0; i < sizeof setup_writes / sizeof *setup_writes; i++)
        out8(setup_writes[i][0], setup_writes[i][1]);
}

/* QEMU 7.2's emulation marks a page as dirty only on the first write while the page is in its TLB. A live migration
   then misses later writes, and the stack arrives seconds out of date. QEMU flushes the TLB when CR0's write
   protection bit changes, which has no other effect without paging. */
static void flush_tlb(void)
{
    u32 control;
    asm volatile("mov %%cr0, %0; xor $0x10000, %0; mov %0, %%cr0" : "=r"(control) : : "memory");
}

void machine_wait(int (*condition)(void))
{
    for (;;) {
        flush_tlb();
        asm volatile("cli" : : : "memory");
        if (condition())
            break;
        asm volatile("sti; hlt" : : : "memory");  /* no interrupt can arrive between these two */
    }
    asm volatile("sti" : : : "memory");
}

static u32 pci_read(int slot, int offset)
{
    out32(0xcf8, 0x80000000 | slot << 11 | offset);
    return in32(0xcfc);
}

struct device *find_device(u16 id, int index)
{
    for (int slot = 0; slot < 32; slot++) {
        if (pci_read(slot, 0) != ((u32)id << 16 | 0x1af4) || index--)
            continue;
        u32 command = pci_read(slot, 4);
        out32(0xcfc, command | 5);  /* enable its I/O ports and bus mastering */
        devices[device_count].port = pci_read(slot, 16) & ~3;
        return &devices[device_count++];
    }
    return 0;
}

u32 device_start(struct device *device, u32 features, int queues)
{
    u16 port = device->port;
    out8(port + STATUS, 0);
    out8(port + STATUS, 3);
    features &= in32(port + HOST_FEATURES);
    out32(port + GUEST_FEATURES, features);
    for (int i = 0; i < queues; i++) {
        struct queue *queue = &device->queues[i];
        u8 *ring = rings[device - devices][i];
        out16(port + QUEUE_SELECT, i);
        queue->size = in16(port + QUEUE_SIZE);
        queue->table = (struct descriptor *)ring;
        queue->available = (u16 *)(ring + 16 * queue->size);
        queue->used = (u16 *)(ring + ((16 * queue->size + 6 + 2 * queue->size + 4095) & ~4095));
        out32(port + QUEUE_PAGE, (u32)ring >> 12);
    }
    out8(port + STATUS, 7);
    return features;
}

u8 device_config_byte(struct device *device, int offset)
{
    return in8(device->port + DEVICE_CONFIG + offset);
}

void queue_submit(struct device *device, int number, u16 first)
{
    struct queue *queue = &device->queues[number];
    queue->available[2 + queue->available[1] % queue->size] = first;
    asm volatile("" : : : "memory");
    queue->available[1]++;
    asm volatile("mfence" : : : "memory");
    out16(device->port + QUEUE_NOTIFY, number);
}

struct used *queue_next_used(struct queue *queue)
{
    if (queue->used[1] == queue->used_consumed)
        return 0;
    return (struct used *)(queue->used + 2) + queue->used_consumed++ % queue->size;
}
