/* A minimal PC runtime for a bare-metal program: I/O ports, interrupts, PCI and legacy virtio. */
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

enum { SECTOR = 512 };

struct descriptor { u64 address; u32 length; u16 flags, next; };
struct used { u32 id, length; };

struct queue {
    u16 size, used_consumed;
    struct descriptor *table;
    volatile u16 *available;  /* flags, index, ring */
    volatile u16 *used;       /* flags, index, then struct used entries */
};

struct device { u16 port; struct queue queues[2]; };

extern volatile u32 ticks;  /* timer ticks, 20 per second */

void machine_start(void);
void machine_wait(int (*condition)(void));  /* sleeps until the condition holds; checks after each interrupt */
struct device *find_device(u16 id, int index);  /* the index-th virtio device with this PCI id, or 0 */
u32 device_start(struct device *device, u32 features, int queues);  /* returns the negotiated features */
u8 device_config_byte(struct device *device, int offset);
void queue_submit(struct device *device, int queue, u16 first);
struct used *queue_next_used(struct queue *queue);  /* the next buffer that the device has finished, or 0 */

void disks_start(void);
const char *host_name(void);  /* the cluster node that runs this machine now */
extern int host_changed;          /* set by host_name() when the name is new */
extern int image_is_readable;         /* set by host_name() */
const char *settings(void);   /* the text that the host wrote into the image */
extern u32 first_free_sector;  /* at boot; it is new after each boot that has written a record */
int ledger_append(u32 number, int sync);
int ledger_read_chunk(u32 number, char **to, const char *end);  /* advances *to; returns whether more may follow */

void copy(void *to, const void *from, u32 length);
u32 parse_number(const char **text);
char *put_text(char *to, const char *text);
char *put_number(char *to, u32 number);
