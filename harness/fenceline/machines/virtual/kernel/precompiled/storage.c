/* The headers of file systems and block drivers. See cc.sh. */
#include "base.c"
#include <linux/pagemap.h>
#include <linux/blkdev.h>
