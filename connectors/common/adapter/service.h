/* A service is the adapter's interface (adapter.h) to a system that has
 * records, but neither transactions nor a change log. It only sends requests
 * and reports the responses. It never repeats a write or remembers a record.
 *
 * Calls block on the connection's rate limit and on responses. A call for
 * several records starts them in order, and starts none after call.until_us.
 * Those that were not started are marked as such, which is not an error.
 *
 * Errors are those of connector.h. An error that concerns only one table names
 * it (err_about). ERR_BUSY means that the system asks for a pause of
 * figures.rest_us.
 *
 * A service belongs to one thread, except for `interrupt`. */
#ifndef CONNECTORS_COMMON_ADAPTER_SERVICE_H
#define CONNECTORS_COMMON_ADAPTER_SERVICE_H

#include "connectors/common/richtext/richtext.h"
#include "connectors/interface/capture.h"
#include "proto/cargo_intake.h"
#include "proto/change.h"

/* Longer ids and keys are refused. */
enum { SERVICE_ID_MAX = 400, SERVICE_KEY_PARTS_MAX = 4 };

/* -- tables ---------------------------------------------------------------- */
/* Where a record stores the key of its row, which the ID map always has. */
enum service_key {
	SERVICE_KEY_ID,    /* as its ID */
	SERVICE_KEY_FIELD, /* in one of its fields */
	SERVICE_KEY_MARK,  /* hidden in a text of the records that we create */
	SERVICE_KEY_OURS,  /* nowhere */
	SERVICE_KEY_PARTS  /* it consists of the fields in key_parts */
};
enum service_writes { SERVICE_ALWAYS, SERVICE_AT_CREATE, SERVICE_NEVER };

/* The service reads and writes a reference as the text of a remote ID, or as a
 * JSON array of them. The field's type is that of the translated value. */
struct service_reference {
	size_t table; /* index in service.tables */
	size_t by;    /* the field whose value replaces the ID; 0: the key */
	enum value_type item_type; /* of that field */
	bool is_lookup; /* The service is asked, instead of the ID map. */
	bool is_many;
	bool skips_missing; /* A value that the lookup lacks is not written. */
	/* The value is a JSON array of objects, in which only this member is an
	 * ID. NULL: it is not. */
	const char *member;
	bool is_cyclic; /* Translated references lead back to this table. */
};

struct service_field {
	const char *name;
	enum value_type type;
	enum service_writes writes;
	bool is_matched; /* `match` uses it to link existing records. */
	/* Only an update that sends nothing else can set it, and never to NULL.
	 * A table has at most one such field. */
	bool is_transition;
	/* Edits made in a one-way target are kept (edits.c). */
	bool keeps_edits;
	/* It is written even if the source has not changed it. */
	bool overwrites_edits;
	const struct service_reference *reference; /* or NULL */
	/* The table whose keys or untranslated IDs the field holds, or NULL. */
	const struct service_table *parent_table;
	bool is_cyclic; /* References lead from that table back to this one. */
	/* The name of an author, which the service keeps in the text of the
	 * records that it creates. */
	bool is_byline;
	/* A Boolean. An update may set it to true, but never to false. */
	bool is_private;
	/* NULL may stand for a private value, so it never replaces another. */
	bool may_be_hidden;
	/* A Boolean that a delete sets to on_delete, keeping the record. */
	bool has_on_delete, on_delete;
	/* The service converts a text from the API's format to `as`, and back.
	 */
	enum richtext_format format, as;
	/* A write has the content of the file, or a reference to it; a record
	 * has only its stub. */
	bool is_file;
	bool has_size;       /* The stub gives the file's size. */
	bool describes_file; /* The API may store its own version of it. */
};

static inline bool service_is_rich(const struct service_field *f)
{
	return f->format != f->as;
}

/* The value of a file field in a record; n_bytes is -1 if it is not known. */
struct value service_file_stub(int64_t n_bytes, struct arena *arena);

/* Records that the adapter asks for in one call of get. */
enum { ADAPTER_READS_MAX = 200 };

/* The adapter's schedule, as far as an estimate of its requests needs it. */
enum {
	/* The interval of polling is this part of the time without changes. */
	SERVICE_QUIET_PART = 10,
	/* Nothing reports a change in a table that is not synced, so the answer
	 * to a lookup can be wrong for this long. */
	LOOKUP_CACHE_US = 60 * 1000 * 1000,
	/* Slow answers are kept this many times as long as they took. */
	LOOKUP_KEEP_FACTOR = 10
};

/* Does the API leave empty fields out of its records? */
enum service_omits { SERVICE_OMITS_UNSTATED, SERVICE_OMITS, SERVICE_OMITS_NOT };

struct service_table {
	const char *name;
	/* The first field is the key. A push without fields accepts any row. */
	const struct service_field *fields;
	size_t n_fields;
	enum service_key key;
	bool gives_numbers; /* new keys are numbers, else UUIDs */
	size_t key_parts[SERVICE_KEY_PARTS_MAX], n_key_parts;
	/* A record without a key is captured only when a captured row refers to
	 * it. */
	bool is_on_demand;
	bool is_public_only; /* It cannot store a row that is_private. */
	size_t file_field;   /* 0: there is none */
	bool needs_current;  /* An update needs service_write.current. */

	size_t active_field; /* the first that has_on_delete; 0: none */
	/* The reference to the record that owns this one; 0: there is none. */
	size_t parent_field;
	bool can_list_children;
	/* Records are reached only through their parent: the service has no
	 * `list`, and its IDs are unique only among siblings. */
	bool has_child_ids;
	bool gets_from_list; /* The service has no `get` for them either. */

	bool can_list, can_list_deleted, can_get, can_find, can_search;
	bool can_create, can_update, can_delete;
	bool has_history;
	/* A create that is sent twice with one token makes one record. */
	bool is_create_safe;
	bool is_upsert;   /* a create updates a record that has its key */
	bool is_guarded;  /* an update of an older version is refused */
	bool is_whole;    /* an update needs the record as it was read */
	bool is_push;     /* it has no records: each change is a message */
	size_t n_at_once; /* writes that one call sends without a wait */
	bool gets_many;   /* One request can read several records. */

	int64_t every_us, deleted_every_us; /* between two listings */
	int64_t quiet_us; /* every_us may grow to this without changes; or 0 */
	int64_t compare_us; /* between two comparisons of all ids; 0: never */
	/* A request whose response was lost may take effect for this long. */
	int64_t settle_us;
	/* A new record may be missing from listings for this long. */
	int64_t lag_us;
	int64_t max_deletes; /* per hour; -1: the default */
	int64_t max_clears;  /* likewise, for each field */
	enum service_omits omits;
};

/* -- records --------------------------------------------------------------- */
enum record_state {
	RECORD_UNASKED, /* The call did not reach it. */
	RECORD_NAMED,   /* id, and perhaps version and sign; no values */
	RECORD_WHOLE,
	RECORD_MISSING, /* there is none of this id, or we may not see it */
	RECORD_DELETED  /* the system says so */
};

/* A record's values before its references were translated (translator.h). */
struct record_ids {
	const struct value *values;
	bool has_unknown; /* An ID has no translation, and was left out. */
	bool has_unknown_lookup; /* Such an ID is that of a lookup. */
};

/* Why a record does not show the value of a field (absent.h). */
enum record_gap { RECORD_NO_GAP, RECORD_OMITTED, RECORD_UNRESOLVED };

/* All of it lives in call.arena. */
struct service_record {
	enum record_state state;
	struct bytes id;
	/* One value per field, which is NULL, set or VALUE_UNREAD. The first is
	 * the key that the record carries, or NULL if it has none. */
	struct value *values;
	uint8_t *gaps;   /* an enum record_gap for each field; NULL: none */
	bool is_payload; /* It came in a webhook event. */
	struct bytes version; /* for a conditional write; empty: unknown */
	/* A signature that is the same in listings and in reads by ID until the
	 * record changes. 0: unknown. */
	uint64_t sign;
	/*
	 * The next change is sure to alter the signature: by the API's clock,
	 * the second (or minute) of the last change was over at the read.
	 */
	bool is_ripe;
	int64_t changed_us; /* by the system's clock; 0: not known */
	struct bytes raw;   /* as it was read, where the table is_whole */
	/*
	 * For a MISSING or DELETED record, these are the records in the same
	 * response. After a merge, one of them may be its successor under a new
	 * ID.
	 */
	const struct service_record *returned;
	size_t n_returned;
	/* A request for this record alone was denied, with ERR_PERMISSION. */
	bool is_forbidden;
	/* This WHOLE record is not captured unless it is already mapped. */
	bool is_excluded;
	bool is_inactive; /* Only an operator can link this WHOLE record. */
	/*
	 * In a listed record, this is a field whose value may be private, so
	 * that only the value from `get` may be captured. It is 0 otherwise.
	 */
	size_t unchecked_field;
	bool has_byline; /* The is_byline field was taken from the text. */
	/* For service.download: the size, or -1, and where the file is. */
	int64_t file_bytes;
	struct bytes file_link;
	struct record_ids *ids; /* NULL: nothing was translated */
};

static inline enum record_gap record_gap(const struct service_record *r,
					 size_t field)
{
	return r->gaps ? (enum record_gap)r->gaps[field] : RECORD_NO_GAP;
}

static inline bool record_has_unknown(const struct service_record *r)
{
	return r->ids && r->ids->has_unknown;
}

/* A cursor is opaque, has a few KiB at most, and may be reused by a later
 * owner. An empty cursor lists all records. The cursor of the page that is_last
 * lists those that changed since that listing began. For deleted records, an
 * empty cursor lists all that the system still remembers. */
struct service_page {
	struct service_record *records; /* NAMED, WHOLE or DELETED */
	size_t n;
	struct bytes cursor;
	bool is_last;
	/* For a call that is_recent: a cursor that lists the changes since this
	 * page. Empty if the listing cannot start at a time. */
	struct bytes recent;
	size_t n_without_id; /* records that were left out for that reason */
	bool is_gone;        /* Of list_children: the parent was not found. */
	/* The system is still preparing the records, and the next page is not
	 * ready for this long. Only a listing that is_background may wait. */
	int64_t wait_us;
	/* Why the listing continues without its bulk job; or NULL. */
	const char *job_failure;
};

/* One table of service.poll_together. */
struct service_poll {
	size_t table;
	struct bytes cursor;
	/* The result. It is_last only if the table has no changes. */
	struct service_page page;
};

struct service_search {
	size_t field;
	struct bytes text;
};

/* -- writes ---------------------------------------------------------------- */
enum service_op {
	SERVICE_CREATE,
	SERVICE_UPDATE,
	SERVICE_DELETE,
	SERVICE_PUSH
};

enum service_outcome {
	SERVICE_UNSENT, /* not sent, or turned away unprocessed (429) */
	SERVICE_DONE,
	SERVICE_REFUSED, /* rejected for its content */
	SERVICE_STALE,   /* another version is there, or a record of that id */
	SERVICE_MISSING, /* there is no such record */
	SERVICE_LOST,    /* sent, with an unknown outcome */
	/* Access was denied, to this record or to all. The call also returns
	 * ERR_PERMISSION. */
	SERVICE_FORBIDDEN,
	SERVICE_LOCKED /* another transaction holds a lock; retry later */
};

/* One change, for a table that is_push. */
struct service_message {
	enum change_op op;
	bool is_insert;
	bool is_key_changed; /* of a MOVE: it has no values but its key */
	int64_t commit_us;
	const char *const *names;
	/* Each has n values; before and old_key may be NULL. The key comes
	 * first, and is also present in a DELETE. */
	const struct value *values, *before, *old_key;
	size_t n, n_keys;
};

struct service_write {
	enum service_op op;
	struct bytes id; /* unset for a create */
	struct value key;
	/* One per field; VALUE_ABSENT: it is not sent. The first is the key, if
	 * the record is to carry it from now on. */
	const struct value *values;
	struct bytes version, raw; /* of the record as it is expected */
	const struct service_record *current; /* as it was just read, or NULL */
	struct bytes parent; /* its ID, if the table has parents */
	/* It is not sent in a batch. The service sets this beside LOST if its
	 * batch was refused as a whole, and may have been applied in part. */
	bool is_alone;
	bool is_keyless; /* The record cannot be addressed by its key. */
	bool was_locked; /* An earlier attempt was SERVICE_LOCKED. */
	/* The same at each attempt, and for no other write of any cluster. */
	uint8_t token[16];
	const struct service_message *message;

	/* -- the result -- */
	enum service_outcome outcome;
	/* After DONE, it is WHOLE if the response contained the record.
	 * Otherwise it is NAMED, and for a create it has at least the ID. */
	struct service_record record;
	bool is_orphan;   /* REFUSED: a record that it refers to is missing */
	const char *why;  /* REFUSED, STALE, LOST: as the system said it */
	bool is_answered; /* LOST: the response reported a failure. */
};

/* -- the service ----------------------------------------------------------- */
struct service_call {
	size_t table;     /* index in service.tables */
	int64_t until_us; /* by service.now_us */
	struct arena *arena;
	/*
	 * The parent's ID, for list_children, and for get if the table
	 * has_child_ids.
	 */
	struct bytes parent;
	struct cargo_intake *intake; /* for download */
	enum request_purpose purpose;
	/* Its requests give way to all others, and may wait for hours if the
	 * quota is nearly used up. Only for a load or a verification. */
	bool is_background;
	/* The listing looks back only briefly, so it may miss changes. */
	bool is_recent;
};

struct service {
	void *ctx;
	const struct service_table *tables;
	size_t n_tables;

	/* A monotonic clock that keeps running while the host is suspended. */
	int64_t (*now_us)(void *ctx);
	int64_t (*wall_us)(void *ctx);
	/* Reads one page. Returns 1 on success, 0 if the request was not
	 * started, and ERR_GAP if the cursor has expired. */
	int (*list)(void *ctx, const struct service_call *call,
		    struct bytes cursor, struct service_page *out,
		    struct err *e);
	int (*list_deleted)(void *ctx, const struct service_call *call,
			    struct bytes cursor, struct service_page *out,
			    struct err *e);
	/* Checks with one request whether up to n_together tables have changes.
	 * Returns as list. */
	int (*poll_together)(void *ctx, const struct service_call *call,
			     struct service_poll *polls, size_t n,
			     struct err *e);
	size_t n_together; /* 0: there is no such request */
	/* Each record is passed as UNASKED with its ID, and becomes WHOLE,
	 * MISSING or DELETED. It is DELETED if the response has another ID, and
	 * NAMED if no request can express its ID. The records that were filled
	 * in are valid even after an error. */
	int (*get)(void *ctx, const struct service_call *call,
		   struct service_record *records, size_t n, struct err *e);
	/* Records that may carry this key, as a page without a cursor. Returns
	 * as list. */
	int (*find)(void *ctx, const struct service_call *call,
		    const struct value *key, struct service_page *out,
		    struct err *e);
	/* Records whose field may have this value; otherwise as find. */
	int (*search)(void *ctx, const struct service_call *call,
		      const struct service_search *what,
		      struct service_page *out, struct err *e);
	/* All children of call.parent, oldest first. Returns as list. */
	int (*list_children)(void *ctx, const struct service_call *call,
			     struct service_page *out, struct err *e);
	/* Gets the value of each field before its last change, or VALUE_ABSENT.
	 * Returns as list. */
	int (*history)(void *ctx, const struct service_call *call,
		       struct bytes id, struct value *before, struct err *e);
	/* All writes have the same op, concern different records, and are
	 * passed as UNSENT. Their outcomes are valid even after an error.
	 * until_us must be checked right before a request's first byte. */
	int (*write)(void *ctx, const struct service_call *call,
		     struct service_write *writes, size_t n, struct err *e);
	/* Puts the file of a WHOLE record into call.intake. Returns as list;
	 * ERR_DATA: a retry would not help. */
	int (*download)(void *ctx, const struct service_call *call,
			const struct service_record *record, struct err *e);
	/*
	 * Parses a webhook's payload into a WHOLE or DELETED record, or returns
	 * ERR_DATA.
	 */
	int (*unpack)(void *ctx, const struct service_call *call,
		      struct bytes payload, struct service_record *out,
		      struct err *e);

	/* Subscribes to the system's change events, once. `wake` is called on
	 * another thread when there is news, until close. NULL: it has none. */
	void (*listen)(void *ctx, void (*wake)(void *arg), void *arg);
	/* Has an event named the table since the last call? */
	bool (*take_event)(void *ctx, size_t table);
	/* Returns true, once for each outage, if the subscription has failed.
	 */
	bool (*take_event_failure)(void *ctx, struct err *out);

	/* Leaves other nodes their share of the rate limit until that time.
	 * NULL if there is no limit. */
	void (*share)(void *ctx, int64_t until_us);
	void (*figures)(void *ctx, struct capture_requests *out);
	/* The call under way, or else the next one, returns ERR_CLOSED. */
	void (*interrupt)(void *ctx);
	void (*close)(void *ctx);
};

#endif
