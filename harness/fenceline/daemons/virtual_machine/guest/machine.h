/* What there is of a PC for a program that is alone on it: ports, interrupts, PCI, virtio's first interface. */
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

enum { SECTOR = 512 };

struct descriptor { u64 address; u32 length; u16 flags, next; };
struct used { u32 id, length; };

struct queue {
    u16 size, seen;
    struct descriptor *table;
    volatile u16 *available;  /* flags, index, ring */
    volatile u16 *used;       /* flags, index; then entries */
};

struct device { u16 port; struct queue queues[2]; };

extern volatile u32 ticks;  /* 20 a second */

void machine_start(void);
void machine_wait(int (*is_there)(void));  /* sleeps until it is so; it is asked after each interrupt */
struct device *find_device(u16 id, int place);  /* the one of that number among those of the PCI device id, or 0 */
u32 device_start(struct device *device, u32 wanted, int queues);  /* returns the features that both have */
u8 device_setting(struct device *device, int place);
void queue_give(struct device *device, int queue, u16 first);
struct used *queue_take(struct queue *queue);  /* what the device has done with, or 0 */

void disks_start(void);
const char *host_name(void);  /* of who runs us now */
extern int is_moved;          /* that was another one before */
extern int has_image;         /* the image could be read, too */
const char *settings(void);   /* the text that whoever made the image wrote there */
int ledger_append(u32 number, int sync);
u32 ledger_text(char *text, u32 room);

void copy(void *to, const void *from, u32 length);
u32 number_in(const char **text);
char *put_text(char *to, const char *text);
char *put_number(char *to, u32 number);
