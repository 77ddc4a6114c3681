#include "cluster/store/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

bool disk_lacks(int fd, size_t len)
{
	struct statvfs st;

	/* One that has no limit says that it has no blocks. */
	return fstatvfs(fd, &st) == 0 && st.f_blocks > 0 &&
	       st.f_frsize * (uint64_t)st.f_bavail < len;
}

int disk_reserve(int fd, size_t offset, size_t len)
{
	struct stat before;

	/* Asked first: even for a moment the disk must not be full by us. */
	if (disk_lacks(fd, len))
		return ENOSPC;
	if (fstat(fd, &before))
		return errno;
	if (fallocate(fd, 0, (off_t)offset, (off_t)len) == 0)
		return 0;
	int cause = errno;
	/* ext4 and XFS keep what they got before they failed. */
	if (cause != EOPNOTSUPP && ftruncate(fd, before.st_size))
		return errno;
	return cause;
}
