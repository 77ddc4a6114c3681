/* The migration worlds (--migrate): the nodes and the log of world.h over the
 * databases of site.h. Tables are altered, paused and rejected under writers,
 * and no check has an excuse. See
 * docs/internals/testing.md. One thread. */
#ifndef TESTS_SIM_PRODUCT_MIGRATION_MIGRATION_H
#define TESTS_SIM_PRODUCT_MIGRATION_MIGRATION_H

#include "node/evolution/controller/controller.h"
#include "tests/sim/product/migration/ingredient.h"
#include "tests/sim/product/migration/site.h"

enum {
	MIGRATION_BROKER = WORLD_DBS + 1, /* the event target's connection */
	MIGRATION_STEPS = 4,              /* the most ALTERs of one table */
	MIGRATION_FIRST_COLUMNS = 6,
	MIGRATION_CONSTRAINTS = 8, /* the most of all tables together */
	MIGRATION_VALUES =
		9000, /* written values are smaller, defaults larger */
};

/* Who may write a row depends on its key, so that the result is known. */
enum row_class {
	/* Any change, but only by a site that has the row's last version. */
	ROW_SERIAL,
	/* Concurrent updates. It is inserted once, and deleted only if deletes
	 * win. */
	ROW_SHARED,
	/* Any change by any site. Only the sites' agreement is checked. */
	ROW_CONTESTED,
	ROW__N
};

/* The writers' record: a table to which all writes are applied as they are
 * committed, and which has every column from the start. */
struct expected_table {
	struct site_layout layout; /* only its defaults */
	struct site_row rows[SITE_KEYS + 1];
	uint32_t last_site[SITE_KEYS + 1]; /* 0: the key was never used */
	/* The site that wrote each cell last; 0: it has its default. */
	struct site_row authors[SITE_KEYS + 1];
	/* The dropped column whose name it took before Synod knew of all drops,
	 * and whose values it may therefore get; or 0. */
	uint32_t restored_from[SITE_COLUMNS];
	/* Each written value's cell. The key is 0 once a writer replaces it. */
	struct {
		uint8_t key, column;
	} standing[MIGRATION_VALUES];
};

struct migration_step {
	enum ingredient kind;
	uint32_t column;
	struct site_column to; /* as for site_alter */
	bool is_done[WORLD_DBS + 1];
};

/* How far the event target has got in the source's writes to one table. */
struct event_cursor {
	size_t transaction, write;
	bool is_second_half; /* of a key change */
};

/* The shape that a capture waits for. */
struct pending_report {
	uint64_t digest; /* of the shape, the node and its revision */
	struct schema_subject subject;
	int64_t worker_free_us;
};

/* A constraint of the first site. */
struct constraint {
	size_t place; /* in the stream */
	/* The log has all earlier transactions, and no later entry has one. */
	bool is_logged;
	uint64_t index;
};

/* What the node of an apply task remembers of its target. */
struct target_subject {
	struct schema_subject subject;
	uint64_t epoch, boot; /* of the task and its node */
	uint32_t version;     /* of the source's catalog */
	uint32_t
		planned[SITE_TABLES]; /* the constraints after the late steps */
	uint64_t token, rows_index;   /* of their barrier */
	int64_t asked_us;
	uint64_t passed; /* the source's latest barrier */
	unsigned n_comparisons;
};

struct migration {
	uint32_t ingredients; /* those that the seed has drawn */
	uint32_t n_sites, n_syncs;
	bool is_two_way, deletes_win;
	bool is_loaded, has_had_letters;
	struct define_text *text;
	struct runner planner; /* stands in for a task when a plan connects */
	struct site sites[MIGRATION_BROKER + 1];
	struct expected_table expected[SITE_TABLES];
	struct migration_step steps[SITE_TABLES][MIGRATION_STEPS];
	size_t n_steps[SITE_TABLES];
	struct event_cursor cursors[SITE_TABLES];
	/* The version of each row that the events leave; 0: it is deleted. */
	uint32_t consumed[SITE_TABLES][SITE_KEYS + 1];
	uint32_t last_value;
	int64_t changed_us; /* the last commit on any site */
	struct pending_report reports[WORLD_DBS + 1]; /* by connection */
	/* The leader's subjects, by table ID. A new leader has none. */
	struct schema_subject subjects[2 * SITE_TABLES + 1];
	const struct member *subjects_owner;
	/* With WITH_JOINS, the sites list only the first n_listed tables. */
	uint32_t n_listed;
	struct schema_subject sync;
	const struct member *sync_owner;
	unsigned n_sync_updates;
	struct constraint constraints[SITE_TABLES][MIGRATION_CONSTRAINTS];
	struct target_subject targets[WORLD_DBS + 1]; /* by connection */
};

/* Each seed uses some of the allowed ingredients. */
void migration_run(struct world *w, uint32_t allowed);
void migration_free(struct migration *m); /* NULL is allowed */
/* This node is the first that has decided the entry. */
void migration_decided(struct member *node, uint64_t index);
static inline bool migration_has(const struct migration *m, enum ingredient i)
{
	return m->ingredients >> i & 1;
}
static inline enum row_class migration_row_class(const struct migration *m,
						 uint32_t key)
{
	const enum row_class kind = (enum row_class)(key % ROW__N);

	if (kind == ROW_CONTESTED && !migration_has(m, WITH_RACES))
		return ROW_SERIAL;
	return m->is_two_way ? kind : ROW_SERIAL;
}

/* -- schema.c: the applications' migrations -------------------------------- */
/* Creates the tables on all sites, and plans their migrations. */
void schema_plan(struct world *w);
/* Some site runs a step that it may run now. False: all are done. */
bool schema_advance(struct world *w);
/* Synod adds a column to the site. False: no migration has that column. */
bool schema_evolve(struct site *s, uint32_t table, struct site_column to);
/* Do all sites have the columns of the first? */
bool schema_is_mirrored(const struct migration *m);

/* -- revisions.c ----------------------------------------------------------- */
void revisions_declare(struct world *w);
/* As task_ports.reshape. */
int revisions_reshape(void *ctx, const struct capture_shape *shape,
		      struct err *e);
/* The leader runs the tables' actions that the schema controller finds due. */
void revisions_follow(struct world *w);
/* Likewise for the sync's set of tables. */
void revisions_join(struct world *w);
/* Asks the controller with this node's state, and notes the decision. */
struct schema_decision revisions_decide(const struct member *node,
					struct schema_subject *s);
bool revisions_is_due(const struct world *w, const struct schema_decision *d);
/* An action has just run, and took no time. */
void revisions_note(const struct world *w, struct schema_subject *s,
		    enum schema_action action, enum schema_result result);

/* -- targets.c ------------------------------------------------------------- */
/* The first site adds one to some table. */
void targets_add_constraint(struct world *w);
void targets_decided(const struct member *node, uint64_t index);
/* Each apply task's node runs the actions that the controller finds due. */
void targets_follow(struct world *w);
/* The site commits this row. It must not be older than a constraint there. */
void targets_check_row(const struct site *s, const struct apply_row *row);
/* What a target has still to do; NULL: nothing. */
const char *targets_pending(const struct migration *m);

/* -- writers.c ------------------------------------------------------------- */
void writers_fill(struct world *w);
/* One transaction on one site. */
void writers_write(struct world *w);

/* -- verdict.c ------------------------------------------------------------- */
/* How a site differs from the writers' record; NULL: none does. */
const char *verdict_difference(struct world *w);
/* What the product has still to do; NULL: nothing. */
const char *verdict_pending(struct world *w);
/* Without a lost position, a resynchronization is a violation. */
void verdict_resynchronized(struct world *w, const char *how);
void verdict_entry(struct member *node, uint64_t index);
/* The event target has committed this row. */
void verdict_event(struct world *w, const struct apply_row *row);

/* -- entries.c ------------------------------------------------------------- */
void entries_trace(struct member *node, uint64_t index);

#endif
