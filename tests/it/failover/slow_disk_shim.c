/* Preloaded into a node: delays each write to the log's write-ahead buffer by
 * as many milliseconds as the file DATA/../slow-PID has bytes. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static long delay_ms(int fd)
{
	char link[64], path[PATH_MAX] = "", order[PATH_MAX + 32];
	struct stat st;

	(void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	char *end = readlink(link, path, sizeof path - 1) > 0
			    ? strstr(path, "/log/intake")
			    : NULL;
	if (!end)
		return 0;
	*end = '\0';
	(void)snprintf(order, sizeof order, "%s/../slow-%d", path, getpid());
	return stat(order, &st) == 0 ? (long)st.st_size : 0;
}

EXPORT ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	const long ms = delay_ms(fd);
	const struct timespec pause = {ms / 1000, ms % 1000 * 1000000};

	if (ms) {
		dprintf(STDERR_FILENO, "shim: slow write of %ld ms\n", ms);
		nanosleep(&pause, NULL);
	}
	return syscall(SYS_pwrite64, fd, buf, n, offset);
}
