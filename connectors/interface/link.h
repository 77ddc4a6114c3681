/* Linking rows to records that existed before the sync and lack their keys
 * (docs/internals/design/links.md). */
#ifndef CONNECTORS_INTERFACE_LINK_H
#define CONNECTORS_INTERFACE_LINK_H

#include "connectors/interface/read.h"

/* For the plan of a table with `match`. */
#define LINK_PLAN_ADVICE                           \
	"existing records are linked by `match`; " \
	"review the pairs first with synodctl link report -f FILE"

/* The generated key number n, counted from 0, is -(n * LINK_NUMBER_STEP + the
 * connection's ID), so two connections never generate the same one. */
enum { LINK_NUMBER_STEP = 128 };

/* A row that is about to be linked, as the connector has received it. */
struct link_row {
	uint32_t table_id;
	const struct value *values; /* one for each field of the table */
	const bool *is_matched;     /* likewise: `match` names it */
	size_t n;
	bool is_loaded; /* It comes from a load, and is no new row. */
	/* The log index of its replay, or 0. The operator may just have removed
	 * a duplicate, so an earlier scan is not used. */
	uint64_t replay_index;
};

enum record_link_answer {
	LINK_UNIQUE,
	LINK_DUPLICATE,
	LINK_PENDING,
	LINK_UNCHECKED /* A side cannot be scanned. */
};

/* A connector sees rows one by one, so the task tells it whether another side
 * has several that match the same record. On the task's thread. */
struct link_duplicates {
	void *ctx;
	/* Returns an enum record_link_answer or an error. LINK_PENDING: it has
	 * read one more page, and must be asked again. */
	int (*check)(void *ctx, const struct link_row *row, struct err *e);

	/* The rest is for a connection that is only the table's source. */
	/* Does `match` link its records to the rows of the target? */
	bool (*has_target)(void *ctx, uint32_t table_id);
	/* Finds the target's unlinked row that matches a record, and may block.
	 * With LINK_UNIQUE, *key is that of the row, lent until the next call,
	 * or empty if there is none. Without row->values, it only reads the
	 * target. No row has a generated key from *next_number on. */
	int (*find_row)(void *ctx, const struct link_row *row,
			struct bytes *key, uint64_t *next_number,
			struct err *e);
};

/* How a record is tied to a key, from the strongest tie to none. */
enum link_tie {
	TIE_LINKED,
	TIE_RESERVED, /* An operator has chosen the key. */
	TIE_CARRIED, /* The record stores the key, which may be new to Synod. */
	TIE_REMOVED, /* An operator has removed the link to the key. */
	TIE_NONE
};

/* Lent for the call. */
struct link_record {
	struct bytes id;
	/* The key is empty with TIE_NONE. values is NULL if the record has been
	 * deleted. */
	struct reader_row row;
	enum link_tie tie;
	bool is_inactive, is_declined, is_held;
};
struct link_sink {
	void *ctx;
	void (*record)(void *ctx, const struct link_record *record);
	/* Records that are listed without values are read by ID, up to this
	 * many in one scan. The rest are omitted. */
	size_t reads_max;
};

struct link_rules {
	bool *is_matched;  /* the caller's, one for each field */
	bool can_change;   /* An operator can set and remove links. */
	bool deactivates;  /* A delete leaves an inactive record. */
	bool is_on_demand; /* A record is captured only when it is referenced.
			    */
};

/* A row of the repair journal, with the side's own values. */
struct link_overwrite {
	const struct link_overwrite *older;
	const struct value *before, *after;
	size_t n;
};

/* What the connector state has about a key or a record. */
struct link_entry {
	struct bytes key, id; /* the key as in reader_row */
	enum link_tie tie;
	bool is_made;      /* The record existed before it was linked. */
	bool is_declined;  /* `match` must not link the record. */
	bool is_held;      /* The record is not captured before a decision. */
	bool is_restoring; /* A removal has yet to write the record. */
	/* Why the system refused that write, or NULL. Repeating the removal
	 * retries it, and each refusal has another number. */
	const char *refusal;
	uint64_t refusal_number;
	/* For `write` with LINK_UNDO: those of the key, newest first. */
	const struct link_overwrite *overwrites;
};

enum link_action {
	LINK_RESERVE, /* The row's dead letter is replayed afterward. */
	LINK_FETCH,   /* Likewise without one: the other sides are asked. */
	LINK_ASSIGN,  /* No side has the row yet, so this one provides it. */
	/* `match` must not link the row, or the record; it names only one. */
	LINK_DECLINE,
	LINK_REMOVE, /* It needs only the key, and also ends a reservation. */
	LINK_UNDO    /* Likewise, and each side gets its original values. */
};

/* All of these work on a handle of connector.read. Only `write` writes. */
struct connector_links {
	void (*rules)(struct reader_handle *h, struct link_rules *out);
	/* As read.next, but with the records that have no key. If an ID is
	 * repeated, its last record counts. */
	int (*list)(struct reader_handle *h, const struct link_sink *sink,
		    struct err *e);

	/* The rest is called only if can_change. Results live until the next
	 * call. */
	/* Reads those of the records that exist. */
	int (*find)(struct reader_handle *h, const struct bytes *ids, size_t n,
		    const struct link_sink *sink, struct err *e);
	struct link_entry (*by_key)(struct reader_handle *h, struct bytes key);
	struct link_entry (*by_id)(struct reader_handle *h, struct bytes id);
	/* Walks the ID map, and then the unfinished removals. The key is empty
	 * at the end. */
	struct link_entry (*next)(struct reader_handle *h);
	/* A key that the capture would not generate; it may be in use. Empty if
	 * the table's key cannot be generated. */
	struct bytes (*make_key)(struct reader_handle *h, uint64_t seed);
	/* The content of an item for Inbox.is_link. Empty if the connector
	 * cannot store the key. */
	struct bytes (*prepare)(struct reader_handle *h,
				enum link_action action,
				const struct link_entry *link);
	/* Optional. A replicated record whose two sides would refer to
	 * different rows after this link, as "record 7 of table orders"; or
	 * NULL. */
	const char *(*find_referrer)(struct reader_handle *h,
				     const struct link_entry *link);

	/* These two are set if the links are stored in the system itself. It is
	 * then no source, and has no make_key or LINK_DECLINE. */
	/* Carries the action out at once, in place of the inbox. */
	int (*write)(struct reader_handle *h, enum link_action action,
		     const struct link_entry *link, struct err *e);
	/* Returns the first error of by_key, by_id and next. */
	int (*check)(struct reader_handle *h, struct err *e);
};

#endif
