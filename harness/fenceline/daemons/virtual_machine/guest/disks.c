/* Two disks: the image, with this program, its settings and the ledger; and a small one that each host has of its own,
   with the host's name, by which a machine that was moved knows who runs it. */
#include "machine.h"

enum { READ = 0, WRITE = 1, FLUSH = 4, CAN_FLUSH = 1 << 9 };
enum { SETTINGS = 100, LEDGER = 2048, CHUNK = 128 };  /* in sectors */

static struct device *image, *host, *busy;
static struct { u32 type, zero; u64 sector; } request;
static volatile u8 status;
static char name[SECTOR], told[SECTOR], chunk[CHUNK * SECTOR];
static u32 asked, end, last, sequence, size, can_flush;
int is_moved, has_image;

static int done(void) { return busy->queues[0].used[1] != busy->queues[0].seen; }

static int transfer(struct device *disk, u32 type, u32 sector, void *data, u32 length)
{
    struct descriptor *table = disk->queues[0].table;
    request.type = type;
    request.sector = sector;
    status = 255;
    table[0] = (struct descriptor){ (u32)&request, sizeof request, 1, length ? 1 : 2 };
    table[1] = (struct descriptor){ (u32)data, length, type == READ ? 3 : 1, 2 };
    table[2] = (struct descriptor){ (u32)&status, 1, 2, 0 };
    busy = disk;
    queue_give(disk, 0, 0);
    machine_wait(done);
    queue_take(&disk->queues[0]);
    return status == 0;
}

void disks_start(void)
{
    for (int i = 0; i < 2; i++) {
        struct device *disk = find_device(0x1001, i);
        if (!disk)
            break;
        u32 features = device_start(disk, CAN_FLUSH, 1);
        transfer(disk, READ, 0, chunk, SECTOR);
        if ((u8)chunk[510] == 0x55 && (u8)chunk[511] == 0xaa) {
            image = disk;
            can_flush = features;
            for (int byte = 3; byte >= 0; byte--)
                size = size << 8 | device_setting(disk, byte);
        } else
            host = disk;
    }
    transfer(image, READ, SETTINGS, told, SECTOR);
    for (end = LEDGER; end + CHUNK <= size; end += CHUNK) {
        transfer(image, READ, end, chunk, sizeof chunk);
        for (u32 i = 0; i < CHUNK; i++)
            if (!chunk[i * SECTOR]) {
                end += i;
                return;
            }
    }
}

const char *settings(void) { return told; }

const char *host_name(void)
{
    if (host && transfer(host, READ, 0, chunk, SECTOR))
        for (u32 i = 0; i < SECTOR; i++) {
            char c = chunk[i] == '\n' ? 0 : chunk[i];
            is_moved |= name[i] != c;
            name[i] = c;
        }
    /* who can't reach his disk must not seem to serve; at most once a tick, as it is far away */
    if (asked != ticks + 1)
        has_image = transfer(image, READ, SETTINGS, told, SECTOR);
    asked = ticks + 1;
    return name;
}

int ledger_append(u32 number, int sync)
{
    static char record[SECTOR];
    if (number == last)
        return 1;  /* asked again, as our answer was lost */
    if (end >= size)
        return 0;
    for (u32 i = 0; i < SECTOR; i++)
        record[i] = 0;
    char *to = put_text(put_number(record, number), " ");
    to = put_text(put_text(to, host_name()), " ");
    put_text(put_number(to, ++sequence), "\n");
    if (!transfer(image, WRITE, end, record, SECTOR) || (sync && can_flush && !transfer(image, FLUSH, 0, 0, 0)))
        return 0;
    end++;
    last = number;
    return 1;
}

/* From the disk each time, not from what we remember: another one may have written there. */
u32 ledger_text(char *text, u32 room)
{
    char *to = text;
    for (u32 sector = LEDGER; sector + CHUNK <= size; sector += CHUNK) {
        transfer(image, READ, sector, chunk, sizeof chunk);
        for (u32 i = 0; i < CHUNK; i++) {
            if (!chunk[i * SECTOR] || to + SECTOR > text + room)
                return to - text;
            to = put_text(to, chunk + i * SECTOR);
        }
    }
    return to - text;
}
