/* Remote: an API as a service (clerk/service.h), whose contracts these
 * functions have; ctx is the struct remote. Between the files of this folder.
 */
#ifndef CONNECTORS_HTTP_REMOTE_H
#define CONNECTORS_HTTP_REMOTE_H

#include "connectors/http/client.h"

struct remote {
	struct arena arena; /* of api */
	struct api api;
	struct connector_target target;
	struct client *client;
};

/* -- record.c: records out of JSON ----------------------------------------- */
/* Where a record came from. */
struct remote_source {
	const struct remote *remote;
	size_t table;
	const struct api_shape *shape;
	const struct client_request *request; /* NULL: from a webhook */
	/* It was asked for by id, or is the answer to a write: a field that it
	 * lacks is NULL. In a listing it is only NAMED then. */
	bool is_complete;
};
/* row: one record, below shape->row or rows. 1: *out; 0: `skip` says that it is
 * none of this table; ERR_DATA: it has no id. */
int remote_record(const struct remote_source *from, struct bytes row,
		  struct arena *arena, struct record *out, struct err *e);

/* -- list.c ---------------------------------------------------------------- */
int remote_list(void *ctx, const struct service_call *call, struct bytes cursor,
		struct service_page *out, struct err *e);
int remote_list_deleted(void *ctx, const struct service_call *call,
			struct bytes cursor, struct service_page *out,
			struct err *e);

/* -- get.c ----------------------------------------------------------------- */
int remote_get(void *ctx, const struct service_call *call,
	       struct record *records, size_t n, struct err *e);
int remote_find(void *ctx, const struct service_call *call,
		const struct value *key, struct service_page *out,
		struct err *e);
int remote_history(void *ctx, const struct service_call *call, struct bytes id,
		   struct value *before, struct err *e);
int remote_unpack(void *ctx, const struct service_call *call,
		  struct bytes payload, struct record *out, struct err *e);

/* -- write.c --------------------------------------------------------------- */
int remote_write(void *ctx, const struct service_call *call,
		 struct service_write *writes, size_t n, struct err *e);

/* With SERVICE_KEY_MARK: what stands around the key, behind the text. */
#define REMOTE_MARK_HEAD "\n\n<!-- synod:"
#define REMOTE_MARK_TAIL " -->"

#endif
