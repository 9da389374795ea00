/* The headers of network code. See cc.sh. */
#include "base.c"
#include <linux/skbuff.h>
#include <linux/netdevice.h>
#include <net/sock.h>
#include <net/ip.h>
#include <net/ipv6.h>
