/* Nested records: those that an API reads and writes only as part of another
 * record. A single one, such as a billing address, contributes ordinary fields.
 * A list, such as the lines of an order, is one field with a JSON array.
 *
 * Belongs to the thread of the remote. Results live in the caller's arena. */
#ifndef CONNECTORS_HTTP_NESTED_H
#define CONNECTORS_HTTP_NESTED_H

#include "connectors/http/payload.h"
#include "connectors/http/remote.h"

/* A member of the objects in a list. */
struct nested_member {
	const char *name, *path, *to;
	enum value_type type;
	bool is_quoted, is_written;
};

struct nested {
	const char *name;
	const char
		*path;  /* as that of a field; NULL: the record's own fields */
	const char *id; /* path in a nested record */
	const char *more; /* path that has a value if the list is incomplete */
	/* JSON templates that are merged into the body of the record's write.
	 */
	const char *create, *update, *remove;
	const char *with;  /* fixed members of each new nested record */
	const char *query; /* for an update that replaces the list */
	/* Reads the list by {id}, if the record has only the IDs. */
	struct api_request get;
	const char *const *names; /* what {name} stands for */
	size_t n_names;
	const struct nested_member *members; /* none: it is not a list */
	size_t n_members;
};

/* Converts the lists among a record's values. False: one needs a request of
 * its own, and the record does not come from `get`. */
bool nested_read(const struct remote_source *from, struct bytes row,
		 struct arena *arena, struct value *values);
/* Completes the WHOLE records from `get` whose lists need a request. One that
 * cannot be completed becomes UNASKED. */
int nested_fetch(const struct remote *r, const struct service_call *call,
		 struct service_record *records, size_t n, struct err *e);

/* Makes the body members for all nested values of a write. *out is an object,
 * or empty if there are none. ERR_DATA: a value cannot be sent. */
int nested_write(const struct payload_form *f, const struct service_write *w,
		 struct bytes *out, struct err *e);
/* Returns the path with the `query` of each list that the write replaces. */
const char *nested_query(const struct payload_form *f,
			 const struct service_write *w, const char *path);
/* What is at a nested record's path in a record; empty if absent or null. */
struct bytes nested_find(struct bytes row, const char *at, const char *path);

#endif
