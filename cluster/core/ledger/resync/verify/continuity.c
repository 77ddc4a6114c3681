#include "cluster/core/ledger/resync/verify/continuity.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/resync/lifecycle.h"

enum {
	CONTINUITY_KEY_BYTES = 1 + 4 + 4,
	TABLE_RECORD_BYTES = 5 * 8 + 1,
	TASK_RECORD_BYTES = 2 * 8
};

/* One of the two IDs is 0. */
static struct key continuity_key(uint32_t table_id, uint32_t task_id)
{
	struct key k = key_of_u32(KEY_CONTINUITY, table_id);

	key_u32(&k, task_id);
	return k;
}

struct continuity continuity_of(const struct kv *kv, uint32_t table_id)
{
	struct bytes v;

	if (!key_get(kv, continuity_key(table_id, 0), &v))
		return (struct continuity){0};
	CHECK(v.len == TABLE_RECORD_BYTES && v.data[40] < CONTINUITY__N);
	return (struct continuity){.stamp = get_u64(v.data),
				   .n_writes = get_u64(v.data + 8),
				   .broken_index = get_u64(v.data + 16),
				   .equal_index = get_u64(v.data + 24),
				   .n_rows = get_u64(v.data + 32),
				   .cause = (enum continuity_break)v.data[40]};
}

static void store_continuity(const struct kv *kv, uint32_t table_id,
			     const struct continuity *c)
{
	uint8_t v[TABLE_RECORD_BYTES];

	put_u64(v, c->stamp);
	put_u64(v + 8, c->n_writes);
	put_u64(v + 16, c->broken_index);
	put_u64(v + 24, c->equal_index);
	put_u64(v + 32, c->n_rows);
	v[40] = (uint8_t)c->cause;
	key_put(kv, continuity_key(table_id, 0), (struct bytes){v, sizeof v});
}

struct continuity_report continuity_report_of(const struct kv *kv,
					      uint32_t task_id)
{
	struct bytes v;

	if (!key_get(kv, continuity_key(0, task_id), &v))
		return (struct continuity_report){0};
	CHECK(v.len == TASK_RECORD_BYTES);
	return (struct continuity_report){get_u64(v.data), get_u64(v.data + 8)};
}

void continuity_break(const struct ledger_world *w, uint32_t table_id,
		      enum continuity_break cause)
{
	struct continuity c = continuity_of(w->kv, table_id);

	if (!c.broken_index)
		return;
	c.broken_index = w->index;
	c.cause = cause;
	store_continuity(w->kv, table_id, &c);
}

static void take_write_count(const struct ledger_world *w,
			     const Synod__Command__Continuity__Count *in)
{
	struct continuity c = continuity_of(w->kv, in->table_id);

	if (!c.broken_index || in->is_edited) {
		c.cause = c.broken_index ? CONTINUITY_EDITED : CONTINUITY_NEW;
		c.broken_index = w->index;
	}
	c.stamp = in->stamp;
	c.n_writes = in->n_writes;
	store_continuity(w->kv, in->table_id, &c);
}

static void take_write_counts(const struct ledger_world *w,
			      const Synod__Command__Continuity *in)
{
	uint8_t v[TASK_RECORD_BYTES];

	if (continuity_report_of(w->kv, in->task_id).count_id == in->count_id)
		return;
	for (size_t i = 0; i < in->n_counts; i++)
		if (catalog_current(w->catalog, in->counts[i]->table_id))
			take_write_count(w, in->counts[i]);
	put_u64(v, in->counted_index);
	put_u64(v + 8, in->count_id);
	key_put(w->kv, continuity_key(0, in->task_id),
		(struct bytes){v, sizeof v});
}

static void take_compared(const struct ledger_world *w,
			  const Synod__Command__Continuity__Comparison *in)
{
	if (!catalog_current(w->catalog, in->table_id))
		return;
	struct continuity c = continuity_of(w->kv, in->table_id);

	if (in->index == 0) {
		continuity_break(w, in->table_id, CONTINUITY_DIFFERED);
	} else if (c.broken_index && in->index > c.equal_index &&
		   in->index < w->index) {
		c.equal_index = in->index;
		c.n_rows = in->n_rows;
		store_continuity(w->kv, in->table_id, &c);
	}
}

bool continuity_take(const struct ledger_world *w,
		     const Synod__Command__Continuity *in)
{
	if (in->task_id && (task_kind(in->task_id) != TASK_APPLY ||
			    !tasks_is_owner(w->tasks, in->task_id, in->epoch)))
		return false;
	if (in->task_id)
		take_write_counts(w, in);
	for (size_t i = 0; i < in->n_comparisons; i++)
		take_compared(w, in->comparisons[i]);
	return true;
}

void continuity_follow(const struct ledger_world *w)
{
	struct key at = key_table(KEY_CONTINUITY);
	struct bytes v;

	while (key_next(w->kv, &at, CONTINUITY_KEY_BYTES, &v)) {
		const uint32_t task_id = key_get_u32(key_bytes(&at), 1 + 4);

		if (task_id ? !tasks_find(w->tasks, task_id)
			    : !catalog_current(w->catalog, key_id(&at)))
			key_del(w->kv, at);
	}
}
