/* The adapter's view of its connector state (proto/connector_state.h).
 *
 * An edit reaches the replicated state only after its batch is committed, but
 * the adapter must read its own writes at once. The view therefore overlays the
 * replicated state with the edits that are in flight:
 *
 *   state_view_put(k)      k goes into the current batch, 41, and the overlay
 *   state_view_get(k)      reads the overlay
 *   state_view_settle(41)  the state has batch 41, so k leaves the overlay
 *
 * docs/internals/format-state.md specifies the value under each key prefix. A
 * view belongs to one thread. Results are allocated in the caller's arena. */
#ifndef CONNECTORS_COMMON_ADAPTER_STATE_VIEW_H
#define CONNECTORS_COMMON_ADAPTER_STATE_VIEW_H

#include "base/map.h"
#include "connectors/interface/target.h"
#include "proto/connector_state.h"

enum state_key_prefix {
	PREFIX_TABLE = 't',       /* table: cursors and counts */
	PREFIX_RECORD = 'k',      /* table, key: its ID map entry */
	PREFIX_ID = 'r',          /* table, remote ID: its key */
	PREFIX_SEED = 'u',        /* table: the seed of its UUID keys */
	PREFIX_MATCH = 'm',       /* table, digest: candidates for a link */
	PREFIX_DUE = 'd',         /* table, remote ID: it must be read */
	PREFIX_DELETED = 'D',     /* table, remote ID: its delete waits */
	PREFIX_WRITE_AHEAD = 'i', /* table, key: a write in progress */
	PREFIX_CHECKPOINT = 'c',  /* apply task */
	PREFIX_TOKEN = 'p',       /* apply task, digest: a refused message */
	PREFIX_SENT = 's',        /* apply task, token: awaits its echo */
	PREFIX_EMPTIED = 'e',     /* table ID: a TRUNCATE awaits its echo */
	PREFIX_ADMITTED = 'a', /* child table, parent's ID: it is in the sync */
	PREFIX_CHANGED = 'h',  /* likewise: its children must be listed */
	PREFIX_DANGLING = 'w', /* table, digest of an ID, a child that has it */
	PREFIX_ARRIVED = 'y',  /* table, digest of an ID: it is now known */
	PREFIX_DEFAULTS = 'b', /* table, field: what creates leave in it */
	PREFIX_FILE = 'f',     /* table, remote ID: its download failed */
	PREFIX_GONE = 'g',     /* table, digest of an ID: it was deleted */
	PREFIX_LOAD = 'l',     /* table ID: first write during its load */
	PREFIX_ABSENT = 'A',   /* table, field, our key: absent.h */
	PREFIX_ORIGINAL = 'v', /* table, field, our key: its rich text */
	PREFIX_HOLD = 'j',     /* table: rows that wait to be linked */
	PREFIX_LINK_KEY = 'z', /* table, our key: link_state.h */
	PREFIX_LINK_ID = 'x',  /* table, remote ID: likewise */
	PREFIX_UNLINK = 'q',   /* table, remote ID: it must be restored */
	PREFIX_REFUSED = 'Q',  /* likewise: the API refused that */
	PREFIX_OMITTED = 'o' /* apply task, table id, key: for its next echo */
};

/* A key consists of a prefix byte, a 32-bit number and a variable part. */
enum { STATE_KEY_HEAD = 5 };
struct state_key {
	uint8_t data[CONNECTOR_STATE_KEY_MAX + 1];
	size_t len;
};
struct state_key state_key(int prefix, uint32_t number, struct bytes rest);
/* Returns the variable part. */
struct bytes state_key_rest(const struct state_key *name);
/* Returns the number that identifies a table of the service in keys. */
uint32_t state_key_table(const char *table);

struct state_view {
	const struct connector_state_reader *state;
	uint32_t connection_id;
	struct map *own; /* the overlay; values start with a u64 batch */
	struct value_buf *edits; /* of the current batch; NULL between polls */
	uint64_t batch;          /* its number */
	struct value_buf key, value;
};
void state_view_init(struct state_view *b, const struct connector_target *t);
void state_view_clear(struct state_view *b);
/* Drops the edits up to this batch, which the replicated state now has. */
void state_view_settle(struct state_view *b, uint64_t batch);

bool state_view_get(struct state_view *b, const struct state_key *name,
		    struct arena *arena, struct bytes *value);
/* Advances *name to the next key that has the same first n_head bytes. Returns
 * false if there is none. */
bool state_view_next(struct state_view *b, struct state_key *name,
		     size_t n_head, struct arena *arena, struct bytes *value);
void state_view_put(struct state_view *b, const struct state_key *name,
		    struct bytes value);
void state_view_delete(struct state_view *b, const struct state_key *name);

#endif
