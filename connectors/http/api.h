/* API: what a definition says of an HTTP connection (docs/connectors/http.md),
 * read and checked. Each option of the connection that is more than a word is
 * stored as JSON, with what a known API brings laid under it and `vars` put in:
 * every node reads the same, whatever texts its program knows.
 *
 * Texts that are not given are NULL. A path names a place in a JSON value
 * (path.h), a template is a text or a JSON value with names in braces
 * (template.h). Pure; any thread; all of it lives in the caller's arena. */
#ifndef CONNECTORS_HTTP_API_H
#define CONNECTORS_HTTP_API_H

#include "connectors/common/adapter/service.h"
#include "connectors/interface/option.h"
#include "connectors/interface/option_tree.h"

struct connector_findings; /* interface/describe.h */
struct connector_schema;   /* interface/describe.h */

struct api_header {
	const char *name, *value;
};

/* Where the records of an answer stand, and the parts of one. A request has
 * those of its table, unless it says others. */
struct api_shape {
	const char *row;  /* one record; NULL: the whole answer */
	const char *rows; /* several; NULL: the answer is the list */
	const char *id;   /* within a record */
	const char *at;   /* its fields; NULL: the record itself */
	const char *each; /* the records within each of `rows`; or NULL */
};

enum api_reply { API_REPLY_RECORD, API_REPLY_ID, API_REPLY_NONE };

/* Not described: method is NULL. */
struct api_request {
	const char *method, *path; /* path: a template, with its query */
	const char *body;          /* a JSON template */
	struct api_shape shape;
	size_t max; /* records a request; 1: it is no batch */
	/* Used instead for more than one record; NULL: there is none. */
	const struct api_request *batch;

	/* -- of writes -- */
	const char *with; /* JSON object: fixed fields beside the values */
	const char *guard_header; /* carries the version */
	const char *guard_fields; /* JSON template: likewise, beside values */
	const char *once;         /* header that carries the token */
	bool is_whole;
	enum api_reply reply;
	/* Path, in an answer or in its item of a batch: where something stands
	 * there the write was refused, whatever the status says. */
	const char *error;
	const struct api_precondition *precondition; /* or NULL */
};

/* "PATH = 'text'", "PATH = true", "PATH != …", or "PATH": it is neither absent,
 * null nor false. */
struct api_condition {
	const char *path;  /* NULL: it never holds */
	const char *value; /* JSON */
	bool is_negated;
	bool is_member; /* "PATH contains 'text'": the value is in that list */
	const struct api_condition
		*alternative; /* It also holds if this does. */
};

enum api_next {
	API_NEXT_NONE,
	/* next_path holds a token for {page}, or a link where the request has
	 * no {page}. */
	API_NEXT_PATH,
	API_NEXT_LINK,  /* the header */
	API_NEXT_COUNT, /* {page} counts from 1 */
	API_NEXT_OFFSET /* {page} is the number of rows so far */
};

struct api_listing {
	struct api_request request;
	struct api_request first; /* in its place, while there is no cursor */
	/* If it is described, it replaces both. Its {page} is the last ID. */
	struct api_request by_id;
	const char *start; /* of by_id: the first {page} */
	const char *bulk; /* the query of a job that continues by_id; or NULL */
	enum api_next next;
	const char *next_path;
	const char *cursor; /* path of what {cursor} is from then on */
	const char *last;   /* path of what is true on the last page */
	uint64_t cap;       /* rows that one query gives at most; 0: any */
	int64_t overlap_us;
	/* Of `list`: if it holds, the first row is not a child. */
	struct api_condition skip_first;
};

/* One of the reads that must show that a write is safe (precondition.c). */
struct api_precondition {
	struct api_request read;
	struct api_condition when; /* of the response: the write is safe */
	const char *follow; /* path of the records whose IDs `next` reads */
	const char *hint;   /* of the first read: for the dead letter */
	const struct api_precondition *next;
};

/* A reference as the definition gives it. */
struct api_reference {
	const char *table; /* NULL: the field is no reference */
	const char *by, *item;
	bool is_many, translates;
	int skips_missing; /* which word `missing` is */
	bool is_in_list;   /* `item` names a member of a nested list */
	bool is_number;    /* IDs are sent as JSON numbers */
	const char *flaw;  /* why it cannot be translated; or NULL */
};

struct api_byline {
	const char *in; /* the field that carries it; NULL: there is none */
	size_t field;
	struct api_condition when; /* Synod's own account wrote the record */
};

struct api_privacy {
	struct api_condition when;
	const char *with, *otherwise; /* JSON objects */
	bool skips; /* Private records count as deleted. There is no field. */
	/* `when` is tested on the items at this path of the response that
	 * satisfy `owns`, not on the record. NULL: on the record. */
	const char *owners;
	struct api_condition owns; /* Its path contains {id}. */
	const struct api_precondition *precondition; /* of sending `with` */
};

/* The `public` of a field (visibility.h). */
struct api_visibility {
	struct api_request request;
	struct api_condition when; /* about the response */
	size_t field;              /* 0: the table has no such field */
};

struct api_field {
	const char *path; /* below shape.at; from the record on behind a "/" */
	const char *to;   /* where it is written; the path, unless it is said */
	/* JSON that is sent for NULL: an object stands in place of the field,
	 * anything else as its value. */
	const char *clear;
	bool is_quoted;          /* numbers and truths are sent as texts */
	const char *time_of_day; /* A date is sent with it; or NULL. */
	/* `clear` stands for an empty value in a field that the API requires on
	 * create and never changes. It is read back as NULL. */
	bool has_placeholder;
	const char *in; /* the name of its nested record; or NULL */
	const struct nested *nested; /* nested.h; `to` is a path within it */
	struct api_reference reference;
	struct api_byline byline;
	const struct value_map *values; /* or NULL */
};

struct api_webhook {
	const char
		*secrets[2]; /* references; the second while one is changed */
	const char *header;  /* NULL: it has no webhook */
	const char *sign;    /* of {body} {time} {event} {method} {url} */
	const char *form;    /* of the header: with {hex} or {base64} */
	const char *time;    /* header */
	int64_t age_us;
	/* A header, or behind a "/" a path in a row. */
	const char *event;
	const char *rows; /* path; NULL: the body is one, or a list of them */
	const char *id;   /* path in a row */
	const char *url;  /* as the sender calls us, for {url} */
	bool takes_payload;
};

/* A field that changes only by a workflow transition. */
struct api_transition {
	struct api_request list, apply; /* method NULL: the table has none */
	const char *rows; /* path of the transitions in the response to list */
	const char *id, *to; /* paths in one of them */
	const char *send;    /* path of its ID in the body of apply */
	const char *field_name;
	size_t field;
};

struct api_file {
	const char *url, *size;        /* paths in a record, or NULL */
	struct api_request call;       /* if there is no url */
	size_t name_field, type_field; /* 0: none */
	int64_t max_bytes;
};

struct api_upload {
	const char *form; /* the name of the part; NULL: the file is the body */
	const struct api_header *headers;
	size_t n_headers;
	struct api_request call; /* method NULL: `create` carries the file */
	const char *token, *id;  /* paths in the response to call */
};

struct api_table {
	struct api_shape shape;
	struct api_field *fields;      /* as service_table.fields */
	struct service_field *columns; /* service_table.fields itself */
	size_t parent_field;           /* 0: none */
	struct api_privacy privacy;
	struct api_visibility visibility;
	size_t mark_field;   /* with SERVICE_KEY_MARK */
	const char *version; /* path in a record, or "ETag" */
	/* Path of the time of its last change; without the word, `version`,
	 * which counts for that where its values are times. */
	const char *changed;
	int64_t step_us;           /* of these times; 0: as they are written */
	int32_t zone_s;            /* of times that name none */
	struct api_condition skip; /* no record of this table */
	struct api_condition inactive;
	struct api_condition only; /* A new record is captured once it holds. */
	struct api_condition deleted_where; /* a record, or a row of changes */
	struct api_listing changes, deleted, children;
	struct api_request get, find, create, update, upsert, remove, push;
	struct api_request history, search, count;
	const char *count_total;    /* path in its response */
	const char *history_before; /* path in its answer, with {name} */
	const char *push_secret;    /* reference */
	struct api_webhook webhook;
	struct api_transition transition;
	struct api_file file;
	struct api_upload upload;
};

static inline bool api_is_upsert(const struct api_table *t,
				 const struct api_request *r)
{
	return r == &t->upsert || r == t->upsert.batch;
}

/* At most so many requests in so long. */
struct api_limit {
	const char *part; /* of the paths that it counts; NULL: all */
	uint32_t n;
	int64_t span_us;
};

enum api_auth_kind {
	API_AUTH_NONE,
	API_AUTH_BEARER,
	API_AUTH_BASIC,
	API_AUTH_HEADER,
	API_AUTH_CLIENT, /* OAuth 2: client credentials */
	API_AUTH_CONSENT /* OAuth 2: authorization code and refresh token */
};
struct api_auth {
	enum api_auth_kind kind;
	const char *name;   /* the user, the header or the client */
	const char *secret; /* a reference */
	const char *prefix; /* in front of a header's value: "token " */
	const char *token_url, *scope;
	const char *authorize_url, *redirect_url;
	/* How token_url takes the client's credentials. */
	bool is_method_known, wants_basic;
	bool is_signed; /* `secret` is a private key, for a JWT assertion */
	const char *key_id;
};

/* How that request carries writes. The paths are those of its body. */
struct api_together_writes {
	const char *items;                   /* NULL: it carries none */
	const char *method, *headers, *body; /* in an item */
	const char *unless; /* A write with this text is sent by itself. */
};

/* A request that carries several others (together.c). */
struct api_together {
	struct api_request request; /* method NULL: there is none */
	const char *status;         /* path in an item of the response */
	struct api_together_writes writes;
};

/* Asynchronous query jobs with results in CSV (bulk.c). */
struct api_bulk {
	struct api_request create; /* method NULL: there are none */
	struct api_request status, results;
	struct api_condition done, failed; /* of the response to status */
	const char *next; /* the header that locates the next page */
};

/* A stream of change events (events.c). */
struct api_events {
	const char *bayeux; /* the endpoint's path; NULL: there is none */
	const char *channel;
	const char *table; /* path of the table's name in a message */
	int64_t max_per_day;
};

struct api {
	const char *known; /* `api` */
	const char *url, *ca, *proxy, *moved;
	struct api_auth auth;
	const struct api_header *headers;
	size_t n_headers;
	bool omits_empty;
	int64_t timeout_us;
	const struct api_limit *limits;
	size_t n_limits;
	struct api_together together;
	struct api_bulk bulk;
	struct api_events events;
	/* It has no share in the rate limit and the circuit breaker of its
	 * connection. */
	bool is_apart;
	/* The same tables twice: what the adapter has to know, and the rest. */
	const struct service_table *services;
	const struct api_table *tables;
	size_t n_tables;
};

/* ERR_INVALID names the first problem. */
int api_read(const Synod__Definition__Connection *connection,
	     struct arena *arena, struct api *out, struct err *e);
/* The place of a table; api->n_tables: it has none of this name. */
size_t api_find(const struct api *api, const char *table);

/* -- for struct connector -------------------------------------------------- */
extern const struct connector_option api_options[];
extern const struct connector_known api_known[];
void api_vet(const struct connector_tree *options, struct arena *arena,
	     const struct connector_problems *problems);
void api_sample(const char *name, const struct connector_tree *known,
		struct arena *arena, FILE *out);
const char *api_refuse_move(const Synod__Definition__Connection *old,
			    const Synod__Definition__Connection *now,
			    struct arena *arena);
bool api_is_unreadable(const Synod__Definition__Connection *connection,
		       const char *table);
bool api_hides_foreign(const Synod__Definition__Connection *connection,
		       const char *table);
bool api_writes_unread(const Synod__Definition__Connection *connection,
		       const char *table);
void api_carry_over(struct connector_tree *options,
		    const Synod__Definition__Definition *current,
		    const Synod__Definition__Connection *old,
		    struct arena *arena);
#define API_MEMBERS                                          \
	.options = api_options, .trees = {"api",             \
					  "vars",            \
					  api_known,         \
					  api_vet,           \
					  api_sample,        \
					  api_refuse_move,   \
					  api_is_unreadable, \
					  api_hides_foreign, \
					  api_writes_unread, \
					  api_carry_over}

/* A table as its fields say; out borrows nothing from api. ERR_NOTFOUND. */
int api_describe(const struct api *api, const char *name, struct arena *arena,
		 struct connector_schema *out, struct err *e);
/* All findings of connector.check. It asks nobody. */
void api_check(const struct api *api, const struct connector_table *tables,
	       size_t n, struct connector_findings *out);

#endif
