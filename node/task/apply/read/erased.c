/* Keeps erased rows from being written (docs/internals/design/erasure.md). */
#include "base/check.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "node/task/apply/read/internal.h"

struct erased_read {
	const struct change *change;
	uint64_t index;
	bool is_erased;
};

static uint64_t last_erasure(const struct task_ports *p)
{
	return p->erased_index ? p->erased_index(p->ctx) : 0;
}

static void read_erased_row(const struct kv *kv, void *arg)
{
	struct erased_read *r = arg;

	r->is_erased = erasure_follows(kv, r->change, r->index);
}

static void become_delete(struct apply *a, struct change *c, struct bytes key)
{
	a->read->erased.len = 0;
	change_encode(&a->read->erased,
		      &(struct change_row){.op = CHANGE_DELETE,
					   .table_id = c->table_id,
					   .key = key,
					   .is_early = change_is_removal(c),
					   .is_erasure = true});
	CHECK(!change_decode(value_buf_view(&a->read->erased), c));
}

/* Earlier deletes keep their place, because other rows may depend on them. */
bool erased_admit(struct apply *a, const struct task_entry *entry,
		  struct delivery *d)
{
	struct change *c = &d->change;
	struct erased_read r = {c, apply_entry_log_index(entry), c->is_erasure};

	if (!r.is_erased && !c->heir.len && r.index < last_erasure(a->ports))
		a->ports->state(a->ports->ctx, read_erased_row, &r);
	if (!r.is_erased)
		return true;
	if (c->op != CHANGE_DELETE && c->op != CHANGE_MOVE)
		return false;
	become_delete(a, c, c->op == CHANGE_MOVE ? c->old_key : c->key);
	return true;
}

static void read_erased_table(const struct kv *kv, void *arg)
{
	struct erased_read *r = arg;

	r->is_erased = erasure_affects(kv, r->change->table_id);
}

bool erased_has_rows(const struct apply *a, uint32_t table_id)
{
	const struct change c = {.table_id = table_id};
	struct erased_read r = {.change = &c};
	const uint64_t last = last_erasure(a->ports);

	return last &&
	       (a->ports->state(a->ports->ctx, read_erased_table, &r) < last ||
		r.is_erased);
}
