/* Position: how far a capture is with each of its tables. It is the part of a
 * position that all sources with a stream of changes have; where the stream
 * stands, and the bytes of a table, belong to the kind. Pure; owned by one
 * thread. */
#ifndef CONNECTORS_COMMON_STREAM_POSITION_H
#define CONNECTORS_COMMON_STREAM_POSITION_H

#include "proto/value.h"

enum position_state {
	POSITION_FOLLOWED, /* its changes, no load */
	POSITION_LOADING,  /* rows up to `key` were given */
	POSITION_LOADED,
	POSITION__N
};

/* Behind a gap, whatever the load is at. */
enum position_resync {
	POSITION_IN_SYNC,
	POSITION_RESYNCING, /* compared with the others */
	POSITION_RESTORING, /* likewise, and the others win */
	POSITION_REGAINING, /* they win where it lacks the tail: level 3 */
	POSITION_RESYNC__N
};

/* What the catalog had of a table's first n fields, as digests: for a source
 * whose stream does not tell of an ALTER (postgres/altered.h). */
struct position_shape {
	uint32_t n;          /* 0: not known */
	uint32_t n_live;     /* not retired by then */
	uint64_t columns;    /* their columns' numbers */
	uint64_t members;    /* the same, in whatever order */
	uint64_t definition; /* who defined them last */
	uint64_t files;      /* in which the rows are */
	uint64_t leaves;     /* its partitions; 0: not known, or it is whole */
};

/* What a source with triggers knows of a table (sqlite/position.h). */
struct position_triggers {
	uint64_t generation; /* of the triggers when the capture began */
	uint32_t n_fields;   /* with which their records are read */
	/* Level 5: these identify a bidirectional table (sqlite/replaced.h). */
	uint32_t digest; /* of its definition */
	uint64_t row;    /* in sqlite_schema; 0: not known */
};

struct position_table {
	uint32_t id;
	enum position_state state;
	uint32_t load; /* the resend_stamp that it serves */
	/* Where the load stands, of key_len bytes; NULL: at the beginning. An
	 * encoded key; or the step counter of a table without one (keyless.c),
	 * or the flag of a paused table that missed writes (align.c). */
	uint8_t *key;
	size_t key_len;
	enum position_resync resync;

	/* A kind stores those of the following that it uses; the others are 0
	 * whenever a position was read. */
	/* The stream did not tell changes of it, and nothing has compared it
	 * since: it heals next, or behind its load. */
	bool is_missed;
	/* Level 6, with is_missed: only a cascade during its load is suspected.
	 */
	bool is_cascaded;
	bool is_incomplete; /* level 5: as in capture_healing */
	/* Counts look-ups, re-reads and spans, which must change the position
	 * even if the source is idle. */
	uint64_t n_steps;
	/* Of its spans: those of another one are void (postgres/span.h). */
	uint32_t run;
	/* Values of n_steps. All rows emitted up to n_renewed are re-sent or
	 * compared later. All targets have written the spans up to n_written.
	 */
	uint64_t n_renewed, n_written;
	/* That it is in the publication (an oid, another one when it was taken
	 * out meanwhile); from level 5 its own oid if all tables are. 0: not
	 * known. */
	uint32_t member;
	struct position_shape shape;
	struct position_triggers triggers;
	uint64_t n_loaded; /* rows of the load so far */
	/* Level 4: a digest of what was last published of its columns
	 * (describe.h); 0: nothing was. */
	uint32_t described;
	/* Level 5: its columns at this position (layout.h); NULL: not known.
	 * The counter shows a change behind an unchanged pointer. */
	uint8_t *layout;
	uint32_t layout_len, n_layouts;
	uint64_t copied_at; /* level 5: as in capture_healing */
};

static inline struct bytes position_layout(const struct position_table *t)
{
	return (struct bytes){t->layout, t->layout_len};
}
/* Copies the layout. Returns true if it differs from the last one. */
bool position_set_layout(struct position_table *t, struct bytes layout);

/* `load` and `described` are stored as one number, which older releases can
 * read as long as nothing has been described. */
static inline uint64_t position_counters(const struct position_table *t)
{
	return (uint64_t)t->described << 32 | t->load;
}
static inline void position_set_counters(struct position_table *t, uint64_t n)
{
	t->load = (uint32_t)n;
	t->described = (uint32_t)(n >> 32);
}

/* Zero it, use it, position_free. A pointer into the list holds until a table
 * is added or dropped. Writing keeps the encoded tables in blocks, and encodes
 * only the blocks again whose tables differ from the last time. */
struct position_tables {
	struct position_table *list;
	size_t n, cap;
	/* Level 4: a stored block says which IDs it has and where it ends. */
	bool is_indexed;
	/* Level 5: each table is stored with its layout. */
	bool has_layouts;
	/* Level 6, with both: the column lists of many layouts are compressed.
	 */
	bool is_compressed;
	struct position_cache *cache;
};
void position_free(struct position_tables *p);
/* NULL when the table is not in it. */
struct position_table *position_find(const struct position_tables *p,
				     uint32_t id);
/* The table with its state; added when it is missing. */
struct position_table *position_put(struct position_tables *p, uint32_t id,
				    enum position_state state);
/* Likewise without a search, for the reader of a stored position. */
struct position_table *position_add(struct position_tables *p, uint32_t id,
				    enum position_state state);
/* Adds a deep copy of a table of another position. */
struct position_table *position_add_copy(struct position_tables *p,
					 const struct position_table *t);
/* Makes *to, which owns nothing, a deep copy of *from. */
void position_copy(struct position_tables *to,
		   const struct position_tables *from);
void position_drop(struct position_tables *p, size_t i);

/* True if no table is being loaded, is resynchronized or has missed changes. */
bool position_is_settled(const struct position_tables *p);

/* How a connector stores one table. Codecs are told apart by their address. */
struct position_codec {
	void (*write)(const struct position_table *t, struct value_buf *buf);
	/* Adds it with position_add. 0 or ERR_CORRUPT. */
	int (*read)(struct value_reader *r, struct position_tables *p);
};
/* Appends the number of tables and the tables. */
void position_write_tables(const struct position_tables *p,
			   const struct position_codec *codec,
			   struct value_buf *buf);
/* Reads the rest of r into an empty p, which is to be freed in any case. If
 * table_id is not 0, keeps only that table, whose layout may be incomplete, and
 * need not validate the others. 0 or ERR_CORRUPT. */
int position_read_tables(struct position_tables *p,
			 const struct position_codec *codec,
			 struct value_reader *r, uint32_t table_id);

/* Copies key; nothing of it stays borrowed. */
void position_reach(struct position_table *t, struct bytes key);
/* All rows are told, or compared, from the first one on. */
void position_renew(struct position_table *t);
/* Are its rows compared with the other sides, now or behind its load? */
bool position_in_resync(const struct position_table *t);
/* As owes and has_loaded of interface/capture.h; t may be NULL. */
bool position_owes(const struct position_tables *p, uint32_t table_id,
		   uint32_t load);
bool position_has_loaded(const struct position_table *t);

#endif
