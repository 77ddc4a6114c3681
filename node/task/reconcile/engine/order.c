#include "node/task/reconcile/engine/order.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/task/reconcile/engine/fk_graph.h"

enum order_state { ORDER_PENDING, ORDER_FAILED, ORDER_FINISHED };

struct order_entry {
	struct reconcile_item item;
	enum order_state state;
};

void order_clear(struct order *o)
{
	free(o->entries);
	free(o->deferred);
	*o = (struct order){0};
}

void order_begin_round(struct order *o)
{
	if (o->n == 0)
		o->n_deferred = 0;
	o->n = o->at = 0;
}

void order_add(struct order *o, struct reconcile_item item)
{
	o->entries = mem_room(o->entries, o->n, &o->cap, sizeof *o->entries);
	o->entries[o->n++] = (struct order_entry){item, ORDER_PENDING};
}

static struct reconcile_item *find_deferred(const struct order *o,
					    const struct reconcile_item *item)
{
	for (size_t i = 0; i < o->n_deferred; i++)
		if (o->deferred[i].table == item->table &&
		    o->deferred[i].replica_id == item->replica_id)
			return &o->deferred[i];
	return NULL;
}

static bool is_item_ready(struct reconcile_job *j, const struct order_entry *x)
{
	return x->state == ORDER_PENDING &&
	       (!j->cause->is_ready || j->cause->is_ready(j, &x->item));
}

/* A parent that is not ready holds nothing back: it may be waiting for another
 * side, which in turn waits for this table. */
static bool may_begin(const struct order *o, struct reconcile_job *j,
		      const struct reconcile_item *item, bool *has_children)
{
	const struct table_graph *f = j->foreign_keys[item->table->is_two_way];

	*has_children = false;
	for (size_t i = 0; f && i < o->n; i++) {
		const struct order_entry *other = &o->entries[i];

		/* A one-way delete also reaches the other replicas. */
		if (other->item.replica_id != item->replica_id &&
		    !item->table->is_two_way &&
		    fk_graph_refers_to(f, other->item.table, item->table))
			*has_children |= is_item_ready(j, other);
		if (other->state == ORDER_FINISHED ||
		    other->item.replica_id != item->replica_id)
			continue;
		if (fk_graph_refers_to(f, item->table, other->item.table) &&
		    !find_deferred(o, &other->item) && is_item_ready(j, other))
			return false;
		*has_children |=
			fk_graph_refers_to(f, other->item.table, item->table);
	}
	return !*has_children || !find_deferred(o, item);
}

bool order_next(struct order *o, struct reconcile_job *j,
		struct reconcile_item *out, bool *has_children)
{
	for (size_t i = 0; i < o->n; i++) {
		const size_t at = (o->at + i) % o->n;
		const struct order_entry *x = &o->entries[at];

		if (is_item_ready(j, x) &&
		    may_begin(o, j, &x->item, has_children)) {
			o->at = at;
			*out = x->item;
			return true;
		}
	}
	return false;
}

void order_end(struct order *o, enum reconcile_outcome outcome)
{
	CHECK(o->at < o->n);
	CHECK(o->entries[o->at].state == ORDER_PENDING);
	struct order_entry *x = &o->entries[o->at];
	struct reconcile_item *deferred = find_deferred(o, &x->item);

	if (outcome == RECONCILE_FINISHED) {
		x->state = ORDER_FINISHED;
		if (deferred)
			*deferred = o->deferred[--o->n_deferred];
	} else if (outcome != RECONCILE_DEFERRED) {
		x->state = ORDER_FAILED;
	} else if (!deferred) {
		o->deferred = mem_grow(o->deferred,
				       (o->n_deferred + 1) * sizeof x->item);
		o->deferred[o->n_deferred++] = x->item;
	}
}

size_t order_count_unfinished(const struct order *o)
{
	size_t n = 0;

	for (size_t i = 0; i < o->n; i++)
		n += o->entries[i].state != ORDER_FINISHED;
	return n;
}
