/* The file system below the data directory: what room it has, and whether it
 * keeps the room that it has promised.
 *
 * Used by the rooms of the store only. Any thread. */
#ifndef CLUSTER_STORE_DISK_H
#define CLUSTER_STORE_DISK_H

#include <stdbool.h>
#include <stddef.h>

/* Allocate len bytes of a file from offset on, which nobody else lengthens
 * meanwhile: all of them or none, since others live on that disk, too. 0 or an
 * errno; EOPNOTSUPP: the file system cannot. */
int disk_reserve(int fd, size_t offset, size_t len);
/* Does the disk of this file say that it has less room than len? */
bool disk_lacks(int fd, size_t len);

/* Where a file system writes each change to a new block, room that was reserved
 * holds for one write only. Have the files of a new directory written in place
 * where that can be asked for (btrfs); where they are not, warn in the log. */
void disk_write_in_place(const char *dir, bool is_new);

#endif
