/* What the files of an orphan search share. All of it is the worker's. */
#ifndef NODE_TASK_RECONCILE_DRIFT_ORPHAN_INNER_H
#define NODE_TASK_RECONCILE_DRIFT_ORPHAN_INNER_H

#include "node/task/history/log.h"
#include "node/task/reconcile/drift/orphan_search.h"

/* What a search knows about one tie of the graph. */
struct orphan_lead {
	size_t n_parents;       /* whose children are suspects */
	size_t n_matched;       /* of these, the child's rows were tested for */
	bool is_unknown;        /* some of those parents are not known */
	bool may_be_fired;      /* by another tie, and not only by the log */
	bool has_replays;       /* some rows of the child were dead letters */
	struct value_buf moves; /* the new values of parents, as tuples */
	size_t n_moved_bytes;   /* of these, the source was asked for */
};

/* The parents and the rows that a search has found. */
struct orphan_set {
	const struct reconcile_context *context;
	const struct orphan_graph *graph;
	struct orphan_lead *leads; /* one for each tie */
	struct orphan_findings found;
	uint64_t *slots; /* a hash set of digests; 0 is an empty slot */
	size_t n_slots, n_digests;
	size_t n_bytes; /* of all keys and moves */
	struct value_buf scratch;
};

/* -- orphan_set.c ---------------------------------------------------------- */
/* The graph is set later, with orphan_set_attach(). */
void orphan_set_init(struct orphan_set *s, const struct reconcile_context *c);
void orphan_set_attach(struct orphan_set *s, const struct orphan_graph *g);
void orphan_set_clear(struct orphan_set *s);
/* `digest` is a result of orphan_tie_digest(). */
void orphan_set_add_parent(struct orphan_set *s, size_t tie, uint64_t digest);
bool orphan_set_has_parent(const struct orphan_set *s, size_t tie,
			   uint64_t digest);
/* The tie's children may have moved to this row of its parent table. */
void orphan_set_add_move(struct orphan_set *s, size_t tie,
			 const struct reader_row *parent);
void orphan_set_add_suspect(struct orphan_set *s, size_t table,
			    struct bytes key);
/* The target has written this row from a dead letter. An earlier search may
 * therefore have missed it, or seen an older version. */
void orphan_set_add_replay(struct orphan_set *s, size_t table,
			   struct bytes key);
bool orphan_set_has_replay(const struct orphan_set *s, size_t table,
			   struct bytes key);
bool orphan_set_is_active(const struct orphan_set *s, size_t tie);
/* Passes is_at_risk and is_unknown on to all descendants. */
void orphan_set_spread(struct orphan_set *s);

/* -- orphan_log.c ---------------------------------------------------------- */
struct orphan_log {
	struct orphan_set *set;
	uint32_t target_id;
	bool wants_replacements; /* it is step 4, and not step 1 */
	uint64_t index, upto;    /* the last entry read, and to read */
	struct history_page page;
	struct value *old, *now; /* CHANGE_VALUES_MAX each */
	bool follows_key_change; /* the next change is its second half */
	/* The replayed rows of child tables, as pairs of table and key. */
	struct value_buf replays;
};

void orphan_log_init(struct orphan_log *l, struct orphan_set *set,
		     uint32_t target_id);
void orphan_log_clear(struct orphan_log *l);
/* Reads one page. Returns 1 if there are more, 0, or an error. */
int orphan_log_step(struct orphan_log *l, struct err *e);
/* Adds l->replays to the set. The target must have passed their entries. */
void orphan_log_add_replays(struct orphan_log *l);

#endif
