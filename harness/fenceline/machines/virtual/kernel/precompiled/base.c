/* The headers that nearly every file of the kernel includes. See cc.sh. */
#define KBUILD_MODNAME "kernel" /* for messages of inline functions */
#include <linux/module.h>
#include <linux/sched.h>
#include <linux/slab.h>
#include <linux/fs.h>
#include <linux/mm.h>
