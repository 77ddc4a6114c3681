/* Reads and writes files by the locations that Iceberg's metadata uses:
 * s3://BUCKET/KEY, file:/PATH or /PATH. A catalog chooses the locations, so a
 * local one is accepted only below the option `path`.
 *
 * ERR_SCHEMA: the location cannot be used. ERR_NOTFOUND names the location. One
 * thread, except for ice_storage_interrupt. */
#ifndef CONNECTORS_ICEBERG_STORAGE_H
#define CONNECTORS_ICEBERG_STORAGE_H

#include "connectors/common/store/store.h"

struct ice_storage;

/* Borrows the options. It contacts no server. */
int ice_storage_open(const struct option_source *options,
		     struct ice_storage **out, struct err *e);
void ice_storage_close(struct ice_storage *s); /* NULL is allowed */
void ice_storage_interrupt(struct ice_storage *s);

/* The option `path` as a location, or NULL if it is not set. */
const char *ice_storage_root(const struct ice_storage *s);
/* Fails as any other call with this location would before it does any I/O. */
int ice_storage_check(struct ice_storage *s, const char *location,
		      struct err *e);

/* The file is durable when this returns. */
int ice_storage_put(struct ice_storage *s, const char *location,
		    struct bytes data, struct err *e);
/* These two replace the contents of `out`. */
int ice_storage_get(struct ice_storage *s, const char *location,
		    struct value_buf *out, struct err *e);
int ice_storage_read(struct ice_storage *s, const char *location,
		     struct store_range range, struct value_buf *out,
		     struct err *e);
/* The file need not exist. */
int ice_storage_remove(struct ice_storage *s, const char *location,
		       struct err *e);
/* Adds the names of a directory's files to `out`, as keys. */
int ice_storage_list(struct ice_storage *s, const char *location,
		     struct map *out, struct err *e);

#endif
