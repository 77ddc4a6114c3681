/* Payload: values as JSON, and what a request says of a record that it writes.
 * Nothing is rounded or left out: what JSON cannot say is ERR_DATA.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_HTTP_PAYLOAD_H
#define CONNECTORS_HTTP_PAYLOAD_H

#include "connectors/http/template.h"

/* A write, and the words by which it is sent. */
struct payload_form {
	const struct service_table *service;
	const struct api_table *table;
	const struct api_request *request;
	struct arena *arena; /* of all that is made */
};

/* Appends a value that is set or NULL; name is that of its field. */
int payload_value(struct value_buf *out, const struct value *v, bool is_quoted,
		  const char *name, struct err *e);
/* The plain text of a key; empty if it is not set. */
struct bytes payload_key(const struct value *key, struct arena *arena);
/* A token as a UUID. */
const char *payload_token(const uint8_t token[16], struct arena *arena);
/* base with all of over, which wins; objects are merged at every depth. */
struct bytes payload_merge(struct bytes base, struct bytes over,
			   struct arena *arena);
/* Puts the value of field i into a record, which may be empty. */
int payload_field(const struct payload_form *f, size_t i, const struct value *v,
		  struct bytes *record, struct err *e);

/* out->values is the whole record where the request has no body of its own. */
int payload_record(const struct payload_form *f, const struct service_write *w,
		   struct template_record *out, struct err *e);
/* The request for n records, of which w is the first. */
int payload_request(const struct payload_form *f, const struct service_write *w,
		    const struct template_values *v, struct client_request *out,
		    struct err *e);

#endif
