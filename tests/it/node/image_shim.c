/* Preloaded into a node: says on stderr which thread waits for the whole of an
 * image that has arrived, by a sync or by reading it as a database. */
#include <dlfcn.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static void tell(const char *what, const char *path)
{
	if (strstr(path, "/incoming/image"))
		dprintf(STDERR_FILENO, "shim: %s %s\n",
			gettid() == getpid() ? "loop" : "helper", what);
}

static void tell_fd(const char *what, int fd)
{
	char link[64], path[PATH_MAX] = "";

	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof path - 1) > 0)
		tell(what, path);
}

EXPORT int fsync(int fd)
{
	tell_fd("syncs all", fd);
	return (int)syscall(SYS_fsync, fd);
}

EXPORT int fdatasync(int fd)
{
	tell_fd("syncs a part", fd);
	return (int)syscall(SYS_fdatasync, fd);
}

EXPORT int mdb_env_open(void *env, const char *path, unsigned flags,
			mode_t mode)
{
	int (*real)(void *, const char *, unsigned, mode_t);

	tell("reads all", path);
	*(void **)&real = dlsym(RTLD_NEXT, "mdb_env_open");
	return real(env, path, flags, mode);
}
