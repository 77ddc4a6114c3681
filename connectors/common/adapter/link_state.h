/* What the connector state has about links besides the ID map: one note for a
 * row's key, and one for a record's ID. A note is a byte of enum link_state and
 * its data. Keys are packed as in the ID map.
 *
 * One thread; results live in the ID map's arena. */
#ifndef CONNECTORS_COMMON_ADAPTER_LINK_STATE_H
#define CONNECTORS_COMMON_ADAPTER_LINK_STATE_H

#include "connectors/common/adapter/id_map.h"
#include "connectors/interface/link.h"

enum link_state {
	LINK_NONE,
	/* The record was listed. The note has the time and its digests. */
	LINK_LISTED = 'S',
	/*
	 * The row and the record are linked when the row arrives. The note of
	 * each names the other.
	 */
	LINK_RESERVED = 'P',
	/* The record is to be captured under the key in the note. */
	LINK_ASSIGNED = 'O',
	/* The row was linked to an existing record; see link_originals. */
	LINK_MADE = 'L',
	/*
	 * A row that matches this record needs an operator's decision. A
	 * 	   declined row is LINK_REMOVED, without an ID.
	 */
	LINK_DECLINED = 'D',
	/*
	 * A record of a one-way source waits for a decision (HELD), or is
	 * matched when it is next read (DEFERRED).
	 */
	LINK_HELD = 'H',
	LINK_DEFERRED = 'W',
	/* An operator has removed the link, and neither is replicated. Each
	   note names the other end. */
	LINK_REMOVED = 'U'
};

struct link_note {
	enum link_state state;
	struct bytes data;
};

/* prefix: PREFIX_LINK_KEY, PREFIX_LINK_ID, PREFIX_UNLINK or PREFIX_REFUSED. */
struct link_note link_note_get(const struct id_map *r, int prefix,
			       struct bytes name);
/* Stores the note, or deletes it if its state is LINK_NONE. */
void link_note_put(const struct id_map *r, int prefix, struct bytes name,
		   struct link_note note);

/* The values that differed when a row and a record were linked. */
struct link_originals {
	struct adapter_place place; /* of that row in the log */
	struct link_original {
		size_t field;
		struct value row, record;
		/* A one-way source has had no value since, so the record keeps
		 * its own. */
		bool is_kept;
	} * list;
	size_t n;
};
struct link_note link_originals_write(const struct id_map *r,
				      const struct link_originals *o);
/* Empty unless the note is LINK_MADE. */
struct link_originals link_originals_read(const struct id_map *r,
					  struct link_note note);

/* A restore that the API refused. It is kept until a retry succeeds. */
struct link_refusal {
	uint64_t batch;
	const char *why; /* NULL: there is none */
	struct link_note originals;
};
struct link_refusal link_refusal_get(const struct id_map *r, struct bytes id);
void link_refusal_put(const struct id_map *r, struct bytes id,
		      const struct link_refusal *refusal);

/* An operator's decision, as the content of an inbox item. The capture task
 * ignores one that contradicts the ID map. */
struct link_request {
	enum link_action action;
	struct bytes key, id;
};
void link_request_write(struct value_buf *buf, const struct link_request *r);
bool link_request_read(struct bytes content, struct link_request *out);

#endif
