#include "base/cpus.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINE_BYTES = 1024 };

/* The first two numbers of a file. A missing file, or "max", gives zeros. */
static void read_numbers(const char *dir, const char *name, long long out[2])
{
	char path[PATH_MAX], line[64], *end;

	out[0] = out[1] = 0;
	(void)snprintf(path, sizeof path, "%.3000s/%s", dir, name);
	FILE *file = fopen(path, "re");
	if (!file)
		return;
	if (fgets(line, sizeof line, file)) {
		out[0] = strtoll(line, &end, 10);
		out[1] = strtoll(end, NULL, 10);
	}
	(void)fclose(file);
}

static size_t quota_of_dir(const char *dir, bool is_v2)
{
	long long quota[2], period[2];

	if (is_v2) {
		read_numbers(dir, "cpu.max", quota);
		period[0] = quota[1];
	} else {
		read_numbers(dir, "cpu.cfs_quota_us", quota);
		read_numbers(dir, "cpu.cfs_period_us", period);
	}
	if (quota[0] <= 0 || period[0] <= 0)
		return SIZE_MAX;
	return (size_t)((quota[0] - 1) / period[0] + 1);
}

/* A container may see its own cgroup as the top of the hierarchy, under a path
 * that does not exist there. The walk up reaches it in either case. */
static size_t quota_of_cgroup(const char *root, char *path, bool is_v2)
{
	size_t least = SIZE_MAX;
	char dir[PATH_MAX];

	for (;;) {
		(void)snprintf(dir, sizeof dir,
			       "%.1000s/sys/fs/cgroup%s%.1024s", root,
			       is_v2 ? "" : "/cpu", path);
		const size_t quota = quota_of_dir(dir, is_v2);
		char *slash = strrchr(path, '/');

		least = quota < least ? quota : least;
		if (!slash)
			return least;
		*slash = '\0';
	}
}

/* A line is "ID:CONTROLLERS:PATH"; version 2 has no controllers. */
static size_t quota_of_line(const char *root, char *line)
{
	char *controllers = strchr(line, ':');
	char *path = controllers ? strchr(++controllers, ':') : NULL;
	char *rest = NULL;

	if (!path)
		return SIZE_MAX;
	*path++ = '\0';
	path[strcspn(path, "\n")] = '\0';
	if (!*controllers)
		return quota_of_cgroup(root, path, true);
	for (const char *name = strtok_r(controllers, ",", &rest); name;
	     name = strtok_r(NULL, ",", &rest))
		if (strcmp(name, "cpu") == 0)
			return quota_of_cgroup(root, path, false);
	return SIZE_MAX;
}

size_t cpus_quota(const char *root)
{
	char line[LINE_BYTES];
	size_t least = SIZE_MAX;

	(void)snprintf(line, sizeof line, "%.1000s/proc/self/cgroup", root);
	FILE *file = fopen(line, "re");
	if (!file)
		return least;
	while (fgets(line, sizeof line, file)) {
		const size_t quota = quota_of_line(root, line);

		least = quota < least ? quota : least;
	}
	(void)fclose(file);
	return least;
}

size_t cpus_usable(void)
{
	const size_t quota = cpus_quota("");
	cpu_set_t set;
	/* The call fails on a machine with more CPUs than the set holds. */
	const long n = sched_getaffinity(0, sizeof set, &set) == 0
			       ? CPU_COUNT(&set)
			       : sysconf(_SC_NPROCESSORS_ONLN);

	if (n < 1)
		return 1;
	return quota < (size_t)n ? quota : (size_t)n;
}
