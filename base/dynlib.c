#include "base/dynlib.h"

#include <dlfcn.h>
#include <stdatomic.h>
#include <string.h>

#include "base/bytes.h"

/* Entries are only added, so a slow dlopen blocks no registration. */
struct preferred {
	struct preferred *next;
	char *path;
};

static struct preferred *_Atomic newest;

void dynlib_prefer(const char *path)
{
	for (const struct preferred *p = newest; p; p = p->next)
		if (strcmp(p->path, path) == 0)
			return;
	struct preferred *added = mem_zero(1, sizeof *added);

	added->path = mem_strdup(path);
	while (!atomic_compare_exchange_weak(&newest, &added->next, added))
		continue;
}

void *dynlib_open(const char *name)
{
	/* A failure is reported when that library is used. */
	for (const struct preferred *p = newest; p; p = p->next)
		(void)dlopen(p->path, RTLD_NOW | RTLD_LOCAL);
	return dlopen(name, RTLD_NOW | RTLD_LOCAL);
}
