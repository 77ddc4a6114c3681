/* A page of a mapped file that cannot be had: the file was cut short, its disk
 * fails, or the disk has no room for a page that is written. The kernel says
 * nothing but SIGBUS. This is the process's handler of it. Any thread. */
#ifndef BASE_FAULT_H
#define BASE_FAULT_H

#include <stdbool.h>

/* From now on one line in the log names the file and the place, before the
 * signal ends the process. */
void fault_watch(void);

/* Run fn; false when a fault has ended it half-way. So it must hold nothing
 * that its caller cannot give back. One thread at a time. */
bool fault_try(void (*fn)(void *ctx), void *ctx);

#endif
