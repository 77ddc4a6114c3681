/* The oracle of the reconciliation worlds. It knows every write of the users,
 * and which version that write replaced. At the end it demands:
 *
 *   equal   all sides have the same rows;
 *   undone  each write to a two-way table is the final version of its row, or
 *           is in the journal, or a user replaced it with one that is;
 *   revived a row that a user deleted from a two-way table exists only if the
 *           journal says that it came back;
 *   alarm   no verification reports a row without a cause (alarm.h);
 *   overruled  only a side that had a gap, or that an operator has named,
 *           imposes its rows on the others;
 *   order   a resynchronization deletes children before their parents.
 *
 * The journal must also have the rows that users wrote on a replica. Restoring
 * a row that they deleted there destroys nothing, and only a repair records it.
 *
 * The exceptions are in tests/sim/product/excuse.c. */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_ORACLE_H
#define TESTS_SIM_PRODUCT_RECONCILE_ORACLE_H

#include "tests/sim/product/reconcile/server.h"

/* One write of a user; its place in the list is its uid. */
struct version {
	uint32_t table_id, key, server_id;
	uint32_t replaced;  /* the version that the user saw; 0: an insert */
	uint32_t tombstone; /* of an insert: the delete that it followed */
	uint32_t insert;    /* the version that began this life of the row */
	int64_t stamp_us;
	connection_set lost_at; /* servers that went back to before it */
	bool is_unpublished; /* unseen until the swap of its table is noticed */
	bool is_delete;
	bool is_unseen;      /* no stream shows it, and nothing hints at it */
	bool is_hidden;      /* a cascade that the binlog omits */
	bool is_of_old_job;  /* on a replica: written while Synod was off */
	bool is_logged;      /* it has reached the change log */
	bool is_overwritten; /* by a replicated change, while unseen */
	bool is_replaced;    /* by an apply task, on its own server */
	bool is_abandoned; /* then the cluster was lost before it had read it */
	bool is_cascaded;  /* deleted with its parent by an apply task */
	bool is_crossed;   /* while no side was known to have a gap */
	bool is_repaired;  /* a repair has replaced it */
	bool is_journaled, is_settled;
	/* Set when a replica loses it, or by the insert after a delete. */
	enum excuse excuse;
};

struct oracle {
	struct version *versions; /* from 1 */
	size_t n, cap;
	/* Of each row: the time of its last journal entry. */
	int64_t journaled_us[WORLD_TABLES + 1][SERVER_KEYS + 1];
	bool was_refused[WORLD_TABLES + 1][SERVER_KEYS + 1]; /* a dead letter */
	/* The last entry whose delete failed, so that retries count once. */
	uint64_t blocked_index[WORLD_TABLES + 1][SERVER_KEYS + 1];
};

enum {
	WRITE_DELETES = 1,
	WRITE_IS_UNSEEN = 2,
	WRITE_IS_CASCADE = 4,
	WRITE_IS_OLD_JOB = 8
};
/* A user is about to make this write. Returns its uid. */
uint32_t oracle_write(const struct server *s, const struct transaction *t,
		      const struct write *write, unsigned flags);
/* An apply task is about to commit these rows. */
void oracle_applied(const struct server *s, const struct transaction *t,
		    const struct apply_group *g);
/* A foreign key deletes this version for an apply task. */
void oracle_cascaded(struct world *w, uint32_t uid);
/* A foreign key forbids this delete. */
void oracle_refused(const struct server *s, const struct apply_row *row);
/* The server loses what was committed after that time. */
void oracle_discard(const struct server *s, int64_t stamp_us);
/* The node has just decided this entry. */
void oracle_decided(const struct member *m, uint64_t index);
/* The cluster is about to be lost; kv is its last state. */
void oracle_abandon(struct world *w, const struct kv *kv);

/* Have at least two servers lost their positions? */
bool oracle_has_two_gaps(const struct world *w);
/* A server on which the row is not as on the first one, or 0. */
uint32_t oracle_differing_server(const struct world *w, uint32_t table_id,
				 uint32_t key);
/* The first row that differs, as text; NULL: the sides are equal. */
const char *oracle_difference(const struct world *w);
/* The clauses undone and revived. */
void oracle_judge(struct world *w);

#endif
