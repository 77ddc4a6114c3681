/* Store: where files are put, a folder or a prefix in a bucket of S3. Names are
 * below that, with "/" between their parts. What a call has done stays when it
 * returns, whatever happens to the host.
 *
 * ERR_FULL: the disk is. A store belongs to one thread, but for the interrupt.
 */
#ifndef CONNECTORS_COMMON_STORE_STORE_H
#define CONNECTORS_COMMON_STORE_STORE_H

#include <limits.h>

#include "base/map.h"
#include "connectors/common/session/option.h"

enum { STORE_NAME_BYTES = 512, STORE_GET_BYTES_MAX = 16 << 20 };

struct store;

struct store_range {
	uint64_t offset;
	size_t len;
};

struct store_calls {
	/* Readers may see it while it is written. */
	int (*put)(struct store *s, const char *name, struct bytes data,
		   struct err *e);
	/* It is there as a whole or not at all, and of those who try one makes
	 * it: the others get ERR_EXISTS. `draft` is a name for the meantime.
	 * Behind another error it may be there. */
	int (*claim)(struct store *s, const char *name, const char *draft,
		     struct bytes data, struct err *e);
	/* ERR_NOTFOUND. */
	int (*get)(struct store *s, const char *name, struct value_buf *out,
		   struct err *e);
	/* Replaces the contents of `out` with exactly that range of the file.
	 * ERR_NOTFOUND; ERR_CORRUPT: the file is shorter. */
	int (*read)(struct store *s, const char *name, struct store_range range,
		    struct value_buf *out, struct err *e);
	/* It appears as a whole. Nothing, where `from` is not there any more.
	 */
	int (*move)(struct store *s, const char *from, const char *to,
		    struct err *e);
	/* It need not be there. */
	int (*remove)(struct store *s, const char *name, struct err *e);
	/* The names in a folder become keys, without the folder's. */
	int (*list)(struct store *s, const char *folder, struct map *out,
		    struct err *e);
};

struct store {
	const struct store_calls *calls;
	char path[PATH_MAX]; /* for people */
	int fd;              /* of the folder; or -1 */
	struct aws *aws;     /* or NULL */
};

bool store_is_bucket(const struct option_source *options);
/* The folder has to be there. Borrows the target. */
int store_open(struct store *s, const struct option_source *options,
	       struct err *e);
void store_close(struct store *s); /* also behind an open that failed */
void store_interrupt(struct store *s);

/* Like store_open, for s3://BUCKET[/PREFIX] in place of the option `path`. */
int store_open_bucket(struct store *s, const struct option_source *options,
		      const char *path, struct err *e);
/* The error of store_calls.read for a file that ends too early. */
int store_fail_short(const struct store *s, const char *name, struct err *e);

#endif
