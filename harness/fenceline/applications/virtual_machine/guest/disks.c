/* The two virtio disks. The image holds this program, its settings and the ledger (the appended records, one per
   sector). The host disk is local to each cluster node and holds the node's name, so that the machine knows where
   it runs after a migration. */
#include "machine.h"

enum { READ = 0, WRITE = 1, FLUSH = 4, CAN_FLUSH = 1 << 9 };
enum { SETTINGS_SECTOR = 100, LEDGER_SECTOR = 2048, CHUNK_SECTORS = 128 };  /* the disks are read in chunks */

static struct device *image, *host_disk, *busy_disk;
static struct { u32 type, zero; u64 sector; } request;
static volatile u8 status;
static char name[SECTOR], settings_sector[SECTOR], chunk[CHUNK_SECTORS * SECTOR];
static u32 checked_at_tick, next_sector, last_number, sequence, image_sectors, can_flush;
int host_changed, image_is_readable;

static int is_transfer_done(void) { return busy_disk->queues[0].used[1] != busy_disk->queues[0].used_consumed; }

static int transfer(struct device *disk, u32 type, u32 sector, void *data, u32 length)
{
    struct descriptor *table = disk->queues[0].table;
    request.type = type;
    request.sector = sector;
    status = 255;
    table[0] = (struct descriptor){ (u32)&request, sizeof request, 1, length ? 1 : 2 };
    table[1] = (struct descriptor){ (u32)data, length, type == READ ? 3 : 1, 2 };
    table[2] = (struct descriptor){ (u32)&status, 1, 2, 0 };
    busy_disk = disk;
    queue_submit(disk, 0, 0);
    machine_wait(is_transfer_done);
    queue_next_used(&disk->queues[0]);
    return status == 0;
}

u32 first_free_sector;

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
                image_sectors = image_sectors << 8 | device_config_byte(disk, byte);
        } else
            host_disk = disk;
    }
    transfer(image, READ, SETTINGS_SECTOR, settings_sector, SECTOR);
    for (next_sector = LEDGER_SECTOR; next_sector + CHUNK_SECTORS <= image_sectors; next_sector += CHUNK_SECTORS) {
        transfer(image, READ, next_sector, chunk, sizeof chunk);
        for (u32 i = 0; i < CHUNK_SECTORS; i++)
            if (!chunk[i * SECTOR]) {
                first_free_sector = next_sector += i;
                return;
            }
    }
}

const char *settings(void) { return settings_sector; }

const char *host_name(void)
{
    if (host_disk && transfer(host_disk, READ, 0, chunk, SECTOR))
        for (u32 i = 0; i < SECTOR; i++) {
            char c = chunk[i] == '\n' ? 0 : chunk[i];
            host_changed |= name[i] != c;
            name[i] = c;
        }
    /* A machine that cannot read its image must not appear to serve. The image is remote, so check once per tick. */
    if (checked_at_tick != ticks + 1)
        image_is_readable = transfer(image, READ, SETTINGS_SECTOR, settings_sector, SECTOR);
    checked_at_tick = ticks + 1;
    return name;
}

int ledger_append(u32 number, int sync)
{
    static char record[SECTOR];
    if (number == last_number)
        return 1;  /* a retransmission: our reply was lost */
    if (next_sector >= image_sectors)
        return 0;
    for (u32 i = 0; i < SECTOR; i++)
        record[i] = 0;
    char *to = put_text(put_number(record, number), " ");
    to = put_text(put_text(to, host_name()), " ");
    put_text(put_number(to, ++sequence), "\n");
    if (!transfer(image, WRITE, next_sector, record, SECTOR) || (sync && can_flush && !transfer(image, FLUSH, 0, 0, 0)))
        return 0;
    next_sector++;
    last_number = number;
    return 1;
}

/* Always reads the disk instead of a cached copy, because a second instance of this machine may have written there. */
int ledger_read_chunk(u32 number, char **to, const char *end)
{
    u32 sector = LEDGER_SECTOR + number * CHUNK_SECTORS;
    if (sector + CHUNK_SECTORS > image_sectors)
        return 0;
    transfer(image, READ, sector, chunk, sizeof chunk);
    for (u32 i = 0; i < CHUNK_SECTORS; i++) {
        if (!chunk[i * SECTOR] || *to + SECTOR > end)
            return 0;
        *to = put_text(*to, chunk + i * SECTOR);
    }
    return 1;
}
