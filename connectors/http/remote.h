/* Remote: an API as a service (adapter/service.h), whose contracts these
 * functions have; ctx is the struct remote. Between the files of this folder.
 */
#ifndef CONNECTORS_HTTP_REMOTE_H
#define CONNECTORS_HTTP_REMOTE_H

#include "connectors/http/client.h"

enum { REMOTE_SECRET_MAX = 8192 }; /* A longer secret is refused. */

/* An upload whose token has not been sent yet. */
struct remote_staged {
	uint64_t digest; /* of the write and its file */
	char token[SERVICE_ID_MAX + 1], id[SERVICE_ID_MAX + 1]; /* or empty */
};

/* What earlier writes to a table have shown about the size of its batches. */
struct remote_batching {
	size_t n_max; /* how far a batch had to be halved, or 0 */
	unsigned n_refused_alone;
	int64_t refused_us; /* of the last of those */
	int64_t apart_us;   /* Batches are not sent together before then. */
};

struct remote {
	struct arena arena; /* of api */
	struct api api;
	struct connector_target target;
	struct client *client;
	struct remote_batching *batching; /* one per table; made by a write */
	/* One a table; made by the first listing. */
	struct remote_snags *snags;
	struct batch *batches; /* one per table; made by the first read */
	struct events *events; /* NULL until the capture listens */
	/* The `together` request has failed, and is not sent before then. */
	int64_t together_us;
	struct remote_staged staged;
	/* The last write whose precondition held, and when; 0: none. */
	uint8_t checked_token[16];
	int64_t checked_us;
};

/* -- record.c: records out of JSON ----------------------------------------- */
/* Where a record came from. */
struct remote_source {
	const struct remote *remote;
	size_t table;
	const struct api_shape *shape;
	const struct client_request *request; /* NULL: from a webhook */
	/* It was asked for by id, or is the answer to a write: a field that it
	 * lacks is omitted. In a listing it is only NAMED then. */
	bool is_complete;
	bool is_get;        /* It is the response to the table's `get`. */
	bool is_changes;    /* It is the response to the table's `changes`. */
	bool is_later_page; /* It continues a listing. */
	bool is_reply;      /* It is the response to a write. */
	/* How long the request took: so much older than the Date of its answer
	 * may the record be. */
	int64_t took_us;
};
/* row: one record, below shape->row or rows. 1: *out; 0: `skip` says that it is
 * none of this table, and *out is MISSING; ERR_DATA: it has no id. */
int remote_record(const struct remote_source *from, struct bytes row,
		  struct arena *arena, struct service_record *out,
		  struct err *e);
/* Is the condition true of this record? */
bool remote_holds(const struct remote_source *from,
		  const struct api_condition *c, struct bytes row,
		  struct arena *arena);
/* JSON as the value of a field, without a mark that it carries. */
struct value remote_value(const struct remote_source *from, size_t field,
			  struct bytes json, struct arena *arena);

/* -- request.c: what all reads share
 * ------------------------------------------- */
struct template_values;
/* What every request of the table may name: its fields, and its zone. */
struct template_values remote_names(const struct remote *r,
				    const struct service_call *call);
/* Keeps only the names of the ID, the version and the mark of a delete. */
void remote_keep_version_names(const struct remote *r,
			       const struct service_call *call,
			       struct template_values *v);
/* client_send, with the table named where it alone is forbidden. */
int remote_send(const struct remote *r, const struct service_call *call,
		struct client_request *requests, size_t n, struct err *e);
bool remote_is_good(const struct client_request *request);
/* Is this JSON neither absent, null, false, zero nor empty? */
bool remote_is_something(struct bytes json);
/* The error of an answer that is no 2xx; what: the word of the definition. */
int remote_refused(const struct remote_source *from, const char *what,
		   struct err *e);
/* The list that stands at `rows` of the answer; else an error. */
int remote_rows(const struct remote_source *from, const char *what,
		struct bytes *out, struct err *e);
/* The records of such a list, in its order. Those that `skip` passes over are
 * MISSING, until remote_drop_skipped takes them out. */
int remote_records(const struct remote_source *from, struct bytes rows,
		   struct arena *arena, struct service_page *out,
		   struct err *e);
void remote_drop_skipped(struct service_page *page);

/* -- together.c ------------------------------------------------------------ */
/* Sends up to together.request.max GET requests as one. A part that the
 * response does not mention stays UNSENT. Returns as service.list. */
int remote_send_together(const struct remote *r,
			 const struct service_call *call,
			 struct client_request *parts, size_t n, struct err *e);
/* Would these writes mean the same inside one request? */
bool remote_can_write_together(const struct remote *r,
			       const struct client_request *parts, size_t n);
/* Sends them as one request, and gives each its fate, as remote_send does. */
int remote_write_together(const struct remote *r,
			  const struct service_call *call,
			  struct client_request *parts, size_t n,
			  struct err *e);

/* -- list.c ---------------------------------------------------------------- */
int remote_list(void *ctx, const struct service_call *call, struct bytes cursor,
		struct service_page *out, struct err *e);
int remote_poll_together(void *ctx, const struct service_call *call,
			 struct service_poll *polls, size_t n, struct err *e);
int remote_list_deleted(void *ctx, const struct service_call *call,
			struct bytes cursor, struct service_page *out,
			struct err *e);
int remote_list_children(void *ctx, const struct service_call *call,
			 struct service_page *out, struct err *e);

/* -- get.c ----------------------------------------------------------------- */
int remote_get(void *ctx, const struct service_call *call,
	       struct service_record *records, size_t n, struct err *e);
int remote_find(void *ctx, const struct service_call *call,
		const struct value *key, struct service_page *out,
		struct err *e);
int remote_search(void *ctx, const struct service_call *call,
		  const struct service_search *what, struct service_page *out,
		  struct err *e);
int remote_history(void *ctx, const struct service_call *call, struct bytes id,
		   struct value *before, struct err *e);
int remote_unpack(void *ctx, const struct service_call *call,
		  struct bytes payload, struct service_record *out,
		  struct err *e);

/* -- download.c, upload.c -------------------------------------------------- */
/* Notes in the record where its file is, and returns the file's stub. */
struct value remote_file(const struct remote_source *from, struct bytes row,
			 struct arena *arena, struct service_record *r);
int remote_download(void *ctx, const struct service_call *call,
		    const struct service_record *r, struct err *e);
/* For connector.is_streamed. */
bool remote_is_file(const Synod__Definition__Connection *connection,
		    const char *table, const char *column);
/* What remote_write does with a create in a table that has a file field. */
int remote_upload(struct remote *r, const struct service_call *call,
		  struct service_write *w, struct err *e);

/* -- connection_test.c
 * --------------------------------------------------------------- */
/* As connector.test: looks at the secrets, and makes the shortest read. */
int remote_test(struct remote *r, char *text, size_t cap, struct err *e);

/* -- write.c --------------------------------------------------------------- */
int remote_write(void *ctx, const struct service_call *call,
		 struct service_write *writes, size_t n, struct err *e);
/* webhook_push.c: what remote_write does with SERVICE_PUSH. */
int remote_push(struct remote *r, const struct service_call *call,
		struct service_write *writes, size_t n, struct err *e);

/* transition.c: what remote_write does with an update of the table's
 * is_transition field. The write stays UNSENT unless both requests are sent. */
int remote_transition(struct remote *r, const struct service_call *call,
		      struct service_write *w, struct err *e);

/* With SERVICE_KEY_MARK: what stands around the key, behind the text. */
#define REMOTE_MARK_HEAD "\n\n<!-- synod:"
#define REMOTE_MARK_TAIL " -->"

#endif
