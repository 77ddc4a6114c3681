/* Heal: the comparison of tables of a capture that lost its place in its
 * source, or may have lost rows (compare.h), on a thread of its own, since the
 * other sides' systems may hang and the capture must not. What it finds waits
 * in a box until the capture takes it. An error of a side is tried again for as
 * long as it takes, slower and slower; it is told meanwhile.
 *
 * The capture's thread calls everything here. A simulation has no threads:
 * without one (spec->is_inline) heal_look does a step itself. */
#ifndef NODE_TASK_RECONCILE_HEAL_H
#define NODE_TASK_RECONCILE_HEAL_H

#include "node/task/reconcile/compare.h"
#include "node/task/task.h"

/* Keys in the box. The comparison waits when it is full. */
enum { HEAL_BOX_BYTES = 256 * 1024 };

struct heal;

/* A table of the capture's connection; the rest as in compare.h. */
struct heal_table {
	const struct connector_table *table;
	uint32_t only_id;       /* as in compare_sides.h */
	connection_set without; /* likewise */
	bool is_settled, is_parted, spares_others;
	int64_t still_us;
	const bool *refers;
	bool lacks_values;
	const struct inventory *inventory, *contested;
	bool leaves_lacking;
};
/* Borrowed as long as the comparison lives. */
struct heal_spec {
	const struct task_spec *spec;
	const struct task_ports *ports;
	struct heal_table first; /* may have no table */
	/* These are called on its thread, and may be NULL. */
	void *ctx;
	/* 1: one more table; 0: that was all. */
	int (*next)(void *ctx, struct heal_table *out, struct err *e);
	/* In place of ports->arrived. */
	bool (*has_arrived)(void *ctx, uint64_t watermark);
};
/* ERR_INVALID: there is nobody to compare with; ERR_SYSTEM. */
int heal_begin(const struct heal_spec *spec, struct heal **out, struct err *e);
/* Ends a call that blocks, and the thread. NULL is allowed. */
void heal_end(struct heal *h);
/* Sides of the first table that cannot be read: they get all its rows, and a
 * delete only where another side still has the row. */
connection_set heal_unread(const struct heal *h);

struct heal_look {
	const struct bytes *keys; /* lent until heal_taken or heal_end */
	size_t n;
	uint32_t table_id;              /* of these */
	bool are_missing;               /* here; only with is_parted */
	bool is_done;                   /* nothing will come behind these */
	struct compare_figures figures; /* of the table at hand */
	int64_t worked_us;              /* on all of them, without its waits */
	uint64_t n_moving;              /* of those that are done */
	struct err problem;             /* code 0: none */
};
void heal_look(struct heal *h, struct heal_look *out);
/* The keys that were lent are in good hands. */
void heal_taken(struct heal *h);

#endif
