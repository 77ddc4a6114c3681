/* Position: where a capture stands, as opaque bytes for everybody else. Which
 * history of which server, behind which transaction, how far within one that
 * was cut, and how far the initial loads are. Decodes what a log has stored,
 * and trusts no length of it. Owned by one thread. */
#ifndef CONNECTORS_POSTGRES_POSITION_H
#define CONNECTORS_POSTGRES_POSITION_H

#include "proto/value.h"

enum position_state {
	POSITION_FOLLOWED, /* its changes, no load */
	POSITION_LOADING,  /* rows up to `key` were given */
	POSITION_LOADED,
	POSITION__N
};

/* Behind a gap, whatever the load is at. */
enum position_heal {
	POSITION_WHOLE,
	POSITION_HEALING,   /* compared with the others */
	POSITION_RESTORING, /* likewise, and the others win */
	POSITION_REGAINING, /* they win where it lacks the tail: level 3 */
	POSITION_HEAL__N
};

/* What the catalog had of a table's first n fields, as digests (altered.h). */
struct position_shape {
	uint32_t n;          /* 0: not known */
	uint32_t n_live;     /* not retired by then */
	uint64_t columns;    /* their columns' numbers */
	uint64_t members;    /* the same, in whatever order */
	uint64_t definition; /* who defined them last */
	uint64_t files;      /* in which the rows are */
	uint64_t leaves;     /* its partitions; 0: not known, or it is whole */
};

struct position_table {
	uint32_t id;
	enum position_state state;
	uint32_t load; /* which one of the side's: Side.load */
	uint8_t *key;  /* encoded, of key_len bytes; NULL: from the beginning */
	size_t key_len;
	enum position_heal heal;
	/* How often rows that were looked up were told, and spans: where the
	 * source rests, nothing else says that the position is another one. */
	uint64_t n_told;
	/* Of its spans: those of another one are void (capture_spans.c). */
	uint32_t run;
	/* By n_told: of what was told up to here all is told again behind it,
	 * or compared; and spans up to here are written by all targets. */
	uint64_t n_renewed, n_written;
	/* That it is in the publication (an oid, another one when it was taken
	 * out meanwhile); 0: not known, or all tables are. */
	uint32_t member;
	struct position_shape shape;
};

/* A transaction by which a history is known again: another one would have to
 * end at the same byte, under the same number, at the same microsecond. */
struct position_anchor {
	uint64_t lsn; /* where it ends; 0: none yet */
	uint32_t xid;
	int64_t us;
};

struct position {
	bool has_leaves;    /* its tables tell of theirs: from level 3 on */
	uint64_t system_id; /* of the cluster, and which life of it */
	uint32_t timeline;
	/* Everything that ends at or before it was given. 0: behind a gap, it
	 * goes on from now, with a new slot. */
	uint64_t lsn;
	struct position_anchor anchor; /* the last one that was given */
	uint32_t publication;          /* its oid; 0: not known */
	/* A transaction that was cut: where its commit record begins, and how
	 * many of its row messages are behind us. */
	uint64_t cut_lsn;
	uint64_t n_cut;
	struct position_table *tables;
	size_t n;
};

/* ERR_CORRUPT, ERR_FORMAT; out is to be freed when 0. */
int pg_position_read(struct position *out, struct bytes b, struct err *e);
void pg_position_write(const struct position *p, struct value_buf *buf);
void pg_position_free(struct position *p);
/* NULL when the table is not in it. */
struct position_table *pg_position_find(struct position *p, uint32_t id);
/* The table with its state; added when it is missing. */
struct position_table *pg_position_put(struct position *p, uint32_t id,
				       enum position_state state);
/* Copies key; nothing of it stays borrowed. */
void pg_position_reach(struct position_table *t, struct bytes key);
/* All rows are told, or compared, from the first one on. */
void pg_position_renew(struct position_table *t);
/* It goes on at an earlier place; 0: from now, with what is there then. */
void pg_position_rewind(struct position *p, uint64_t lsn);
void pg_position_drop(struct position *p, size_t i);

#endif
