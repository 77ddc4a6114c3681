/* Preloaded into a node: while the file STALL_FILE exists, writes to the log's
 * write-ahead buffer hang. Each one says so on stderr, and by which thread. */
#include <dlfcn.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void stall(int fd)
{
	const char *flag = getenv("STALL_FILE");
	char link[64], path[PATH_MAX] = "";

	if (!flag || access(flag, F_OK) != 0)
		return;
	(void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof path - 1) <= 0 ||
	    !strstr(path, "/log/intake"))
		return;
	dprintf(STDERR_FILENO, "shim: %s hangs\n",
		gettid() == getpid() ? "loop" : "writer");
	while (access(flag, F_OK) == 0)
		(void)poll(NULL, 0, 5);
}

__attribute__((visibility("default"))) ssize_t pwrite(int fd, const void *buf,
						      size_t n, off_t offset)
{
	ssize_t (*real)(int, const void *, size_t, off_t);

	stall(fd);
	*(void **)&real = dlsym(RTLD_NEXT, "pwrite");
	return real(fd, buf, n, offset);
}
