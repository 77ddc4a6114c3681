/*
 * Sets a replica's columns to NULL after they were removed from the sync
 * (Side.cleared). They may be confidential, so the values are not journaled.
 * This runs on the task's thread.
 */
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/image.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/value/unmapped_id.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/internal.h"
#include "node/task/apply/read/read.h"
#include "proto/flag.h"

bool clearing_spares_deleted(const Synod__Definition__Table *defined)
{
	for (size_t i = 0; i < defined->n_sides; i++) {
		const Synod__Definition__Side *s = defined->sides[i];

		if (s->n_where || s->n_holds || s->condition[0])
			return false;
	}
	return true;
}

struct resync_query {
	struct resync_replica copy;
	bool is_pending;
};

static void read_resync(const struct kv *kv, void *arg)
{
	struct resync_query *q = arg;

	q->is_pending = resync_replica_requested(kv, q->copy) != 0;
}

/*
 * The columns are cleared only after the last change that has them is written.
 */
static bool is_clearing_due(struct apply *a, const struct catalog_table *t)
{
	struct resync_query q = {
		.copy = {t->table->id, apply_connection(a), 0}};

	if (flag_has_any(t->table) || gate_period(a)->end != UINT64_MAX ||
	    a->upto < t->order_at)
		return false;
	if (!a->recorder || !clearing_spares_deleted(t->table))
		return true;
	return a->ports->state(a->ports->ctx, read_resync, &q) >= t->order_at &&
	       !q.is_pending;
}

int clearing_step(struct apply *a, size_t place, bool *is_done,
		  bool *must_repeat, struct err *e)
{
	const struct connector *k = a->spec->connector;
	const struct connector_table *t = &a->tables.list[place];
	struct arena arena;
	int rc = 0;

	if ((*is_done && !*must_repeat) || t->side->n_cleared == 0 ||
	    !k->apply.sql.run ||
	    !is_clearing_due(a, catalog_table(a->spec->catalog, t->table->id)))
		return 0;
	arena_init(&arena, 1024);
	for (size_t i = 0; i < t->side->n_cleared && rc == 0; i++) {
		const char *sql = create_emptying(k, t->side->table,
						  t->side->cleared[i], &arena);

		rc = k->apply.sql.run(a->handle, sql, e);
		if (rc == ERR_SCHEMA) /* The column was dropped. */
			rc = 0;
		else if (rc)
			err_wrap(e, sql);
	}
	arena_free(&arena);
	*is_done |= rc == 0;
	*must_repeat &= rc != 0;
	return rc;
}

bool clearing_is_repeated(const struct apply *a, const struct apply_row *row)
{
	return row->table->side->n_cleared && !row->kind && row->is_authority &&
	       !row->is_replay && apply_sync(a)->created_level;
}

bool clearing_is_kept_row(const struct apply *a,
			  const struct connector_table *t,
			  const struct change *c)
{
	const struct connector *k = a->spec->connector;

	return c->op == CHANGE_ABSENT && t && t->table->keeps_deleted &&
	       t->side->n_cleared && !flag_has_any(t->table) &&
	       !k->apply.sql.run &&
	       (!k->traits.takes_what_comes || k->traits.replaces_rows) &&
	       !unmapped_id_of(c->key).len;
}

void clearing_touch_row(struct apply *a, const struct connector_table *t,
			struct change *c)
{
	const uint32_t n = (uint32_t)t->table->n_fields;
	struct value *values = arena_zero(&a->group.arena, n, sizeof *values);
	const struct change_row row = {.op = CHANGE_PATCH,
				       .table_id = c->table_id,
				       .key = c->key,
				       .values = values,
				       .n_values = n,
				       .is_early = true};

	for (uint32_t i = 0; i < n; i++)
		values[i].state = VALUE_UNCHANGED;
	if (change_key_values(c->key, values, n) > 0)
		*c = image_decode(image_encode(&row, &a->group.arena));
}
