/* CPUs: how many this process can keep busy. Any thread; holds no state. */
#ifndef BASE_CPUS_H
#define BASE_CPUS_H

#include <stddef.h>

/* The smaller of the calling thread's affinity and the cgroup's quota; at least
 * 1. It reads a few files, so do not call it for each row. */
size_t cpus_usable(void);
/* The smallest CPU quota of this process's cgroup and its ancestors (version 1
 * or 2), rounded up; SIZE_MAX if there is none. /proc and /sys are looked for
 * under root, which is "" outside of tests. */
size_t cpus_quota(const char *root);

#endif
