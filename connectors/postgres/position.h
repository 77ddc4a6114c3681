/* Position: where a capture stands, as opaque bytes for everybody else. Which
 * history of which server, behind which transaction, how far within one that
 * was cut, and how far the initial loads are. Decodes what a log has stored,
 * and trusts no length of it. Owned by one thread. */
#ifndef CONNECTORS_POSTGRES_POSITION_H
#define CONNECTORS_POSTGRES_POSITION_H

#include "connectors/common/stream/position.h"

/* A transaction by which a history is known again: another one would have to
 * end at the same byte, under the same number, at the same microsecond. */
struct position_anchor {
	uint64_t lsn; /* where it ends; 0: none yet */
	uint32_t xid;
	int64_t us;
};

/* A restore from a backup changes one of these, however far the WAL has moved
 * since. Zeros: not known, as before level 6. */
struct position_instance {
	uint32_t database;   /* its oid */
	uint64_t started_us; /* of the server, by its clock */
};

struct position {
	bool has_leaves;    /* its tables tell of theirs: from level 3 on */
	uint64_t system_id; /* of the cluster, and which life of it */
	uint32_t timeline;
	struct position_instance instance;
	/* Everything that ends at or before it was given. 0: behind a gap, it
	 * goes on from now, with a new slot. */
	uint64_t lsn;
	struct position_anchor anchor; /* the last one that was given */
	uint32_t publication;          /* its oid; 0: not known */
	/* A transaction that was cut: where its commit record begins, and how
	 * many of its row messages are behind us. */
	uint64_t cut_lsn;
	uint64_t n_cut;
	uint64_t cut_message; /* LSN of its last captured logical message */
	/* From where on our publication is read (after.h); 0: always. */
	uint64_t seam_lsn;
	bool is_before_seam;
	struct position_tables tables;
};

/* ERR_CORRUPT, ERR_FORMAT; out is to be freed when 0. */
int pg_position_read(struct position *out, struct bytes b, struct err *e);
/* Like pg_position_read, but keeps only that table, if it is there. The other
 * tables may not be validated. */
int pg_position_read_one(struct position *out, struct bytes b,
			 uint32_t table_id);
/* Reads only the LSN, in a time that does not depend on the number of tables.
 */
int pg_position_lsn(struct bytes b, uint64_t *out, struct err *e);
void pg_position_write(const struct position *p, struct value_buf *buf);
void pg_position_free(struct position *p);
/* It goes on at an earlier place; 0: from now, with what is there then. */
void pg_position_rewind(struct position *p, uint64_t lsn);

#endif
