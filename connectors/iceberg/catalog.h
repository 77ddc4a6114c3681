/* A client of Iceberg's REST catalog protocol. It logs in and reads the
 * catalog's configuration before its first request.
 *
 * Status codes become errors as follows. After any other error, a request may
 * or may not have taken effect.
 *
 *   ERR_NOTFOUND    404
 *   ERR_CHANGED     409: a requirement has failed, or the object exists
 *   ERR_REFUSED     403: the account lacks a privilege
 *   ERR_SCHEMA      any other 4xx: the catalog rejects this request
 *   ERR_PERMISSION  the login has failed
 *
 * One thread, except for ice_catalog_interrupt. */
#ifndef CONNECTORS_ICEBERG_CATALOG_H
#define CONNECTORS_ICEBERG_CATALOG_H

#include "connectors/common/session/option.h"

#include <jansson.h>

struct ice_catalog;

struct ice_name {
	const char *const *levels; /* of the namespace, up to NULL */
	const char *table;
};

/* Borrows the options. It contacts no server. */
int ice_catalog_open(const struct option_source *options,
		     struct ice_catalog **out, struct err *e);
void ice_catalog_close(struct ice_catalog *c); /* NULL is allowed */
void ice_catalog_interrupt(struct ice_catalog *c);

/* Logs in and reads the configuration, unless that has been done. */
int ice_catalog_connect(struct ice_catalog *c, struct err *e);

/* These three give the table's metadata, which the caller releases. They take
 * over the request. Creating a table also creates its namespace. */
int ice_catalog_load(struct ice_catalog *c, const struct ice_name *name,
		     json_t **metadata, struct err *e);
int ice_catalog_create(struct ice_catalog *c, const struct ice_name *name,
		       json_t *request, json_t **metadata, struct err *e);
int ice_catalog_commit(struct ice_catalog *c, const struct ice_name *name,
		       json_t *request, json_t **metadata, struct err *e);

int ice_catalog_rename(struct ice_catalog *c, const struct ice_name *from,
		       const struct ice_name *to, struct err *e);

/* NAMESPACE.TABLE, for messages. */
const char *ice_name_text(const struct ice_name *name, struct arena *arena);
bool ice_name_equal(const struct ice_name *a, const struct ice_name *b);

/* A member of a JSON object, or "" or 0 if it has no such member. */
static inline const char *ice_json_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

static inline int64_t ice_json_number(const json_t *object, const char *name)
{
	return json_integer_value(json_object_get(object, name));
}

#endif
