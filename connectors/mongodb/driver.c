#include "connectors/mongodb/driver.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/dynlib.h"

#define LIBRARY "libmongoc-1.0.so.0"
#define ENTRY(name) {"mongoc_" #name, (void *)&libmongoc.name},

struct libmongoc libmongoc;
static bool is_loaded;

static void load(void)
{
	static const struct {
		const char *name;
		void *pointer;
	} functions[] = {LIBMONGOC_FUNCTIONS(ENTRY)};
	void *library = dynlib_open(LIBRARY);

	for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
		const void *symbol =
			library ? dlsym(library, functions[i].name) : NULL;

		if (!symbol)
			return;
		memcpy(functions[i].pointer, (const void *)&symbol,
		       sizeof symbol);
	}
	/* Its log would go to stderr, and can quote a connection string. */
	libmongoc.log_set_handler(NULL, NULL);
	libmongoc.init();
	is_loaded = true;
}

int mongodb_driver_load(struct err *e)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	CHECK(pthread_once(&once, load) == 0);
	if (!is_loaded)
		return err_set(
			e, ERR_INVALID,
			"could not load " LIBRARY
			"; install libmongoc 1.23 or later (libmongoc-1.0-0) on each node, and restart synodd");
	return 0;
}
