#include <stdlib.h>
#include <string.h>

#include "base/endian.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/script/bucket.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "proto/keyless.h"
#include "proto/resend.h"

enum {
	SET_ROWS_MAX = 250000,
	REFRESH_US = 1000 * 1000,
	/* How long a loaded table stays guarded if it cannot be verified. */
	GUARD_US = 600 * 1000 * 1000,
	/* Resolutions follow the rows that were compared within this time. */
	RESOLVING_US = 30 * 1000 * 1000
};

/* -- sets ------------------------------------------------------------------ */
static struct bytes digest_key(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

bool scope_has_digest(const struct map *set, uint64_t digest)
{
	struct bytes unused;

	return set && map_get(set, digest_key(&digest), &unused);
}

bool scope_add_digest(struct map **set, uint64_t digest)
{
	if (scope_has_digest(*set, digest))
		return false;
	if (!*set)
		*set = map_new();
	map_put(*set, digest_key(&digest), (struct bytes){0});
	return true;
}

static void add_bounded(struct map **set, uint64_t digest)
{
	if (!*set || map_count(*set) < SET_ROWS_MAX)
		(void)scope_add_digest(set, digest);
}

static void add_suspect(struct journal_scope *s, uint32_t table_id,
			struct bytes key)
{
	const uint64_t digest = task_row_digest(table_id, key);
	const size_t len = sizeof table_id + key.len;

	add_bounded(&s->suspected, digest);
	if (!key.len || !scope_has_digest(s->suspected, digest))
		return;
	uint8_t *value = mem_zero(len, 1);

	put_u32(value, table_id);
	memcpy(value + sizeof table_id, key.data, key.len);
	map_put(s->suspected, digest_key(&digest), (struct bytes){value, len});
	free(value);
}

const struct connector_table *
scope_next_suspect(const struct apply *a, struct bytes *at, struct bytes *key)
{
	const struct map *set = a->recorder->scope.suspected;
	struct bytes value;

	while (set && map_seek(set, *at, true, at, &value)) {
		const struct connector_table *t =
			value.len ? task_tables_find(&a->tables,
						     get_u32(value.data))
				  : NULL;

		if (!t)
			continue;
		*key = (struct bytes){value.data + sizeof(uint32_t),
				      value.len - sizeof(uint32_t)};
		return t;
	}
	return NULL;
}

/* -- baselines ------------------------------------------------------------- */
static bool loses_to_loads(const struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	const uint32_t authority_id =
		sync->initial ? sync->initial->authority_id : 0;
	bool has_load = !catalog_is_load_off(sync);

	for (size_t i = 0; !has_load && i < sync->n_tables; i++)
		has_load = sync->tables[i]->has_joined;
	return has_load &&
	       (!sync->is_two_way ||
		(authority_id && authority_id != apply_connection(a)));
}

static uint64_t resync_index(const struct kv *kv, const struct apply *a,
			     uint32_t table_id)
{
	return resync_replica_requested(
		kv, (struct resync_replica){table_id, apply_connection(a), 0});
}

static bool is_verified_since(const struct apply *a,
			      const struct verification_table *v,
			      const struct replaced_baseline *baseline)
{
	return v->result.begun_index >= baseline->index &&
	       (v->result.sides & catalog_bit(apply_connection(a)));
}

/* The lowest bucket in which the revision at this index switched a part of the
 * table on; FLAG_BUCKETS if there is none. */
static uint32_t first_gained_bucket(const struct apply *a,
				    const Synod__Definition__Table *table,
				    uint64_t index)
{
	const uint32_t sync_id = task_sync(a->spec->id);
	const struct write_gate_period before =
		write_gate_at(a->spec->catalog, sync_id, index);
	const struct write_gate_period after =
		write_gate_at(a->spec->catalog, sync_id, index + 1);
	uint32_t *was_off = mem_zero(2 * table->n_fields, sizeof *was_off);
	uint32_t *is_off = was_off + table->n_fields, most = 0;

	(void)write_gate_flags(&before, table, was_off);
	(void)write_gate_flags(&after, table, is_off);
	for (size_t i = 0; i < table->n_fields; i++)
		if (is_off[i] < was_off[i] && was_off[i] > most)
			most = was_off[i];
	free(was_off);
	return FLAG_BUCKETS - most;
}

/* Others wrote the keys from this bucket on, until this entry. */
static void add_cut_over(struct scope_table *t, uint64_t index, uint32_t bucket)
{
	if (bucket == FLAG_BUCKETS)
		return;
	t->is_guarded = true;
	if (t->first_bucket > bucket)
		t->first_bucket = bucket;
	if (t->cut_over_index < index)
		t->cut_over_index = index;
	if (t->baseline.index < index)
		t->baseline.index = index;
}

/* A cut-over from shadow mode or by a flag counts until its resynchronization
 * is written. The capture task ends that earlier, which outdates the result of
 * the last verification. Switching the table off again cancels it, but a
 * lagging target still writes the changes in between. */
static void read_guard(const struct kv *kv, const struct apply *a,
		       const Synod__Definition__Table *table,
		       struct scope_table *t)
{
	const uint32_t sync_id = task_sync(a->spec->id);
	const uint64_t asked = resync_index(kv, a, table->id);
	const bool is_switched_off = write_gate_is_closed(
		catalog_table(a->spec->catalog, table->id));
	uint64_t index = UINT64_MAX;
	struct verification_table v;

	verification_table_read(kv, table->id, &v);
	t->is_guarded = t->baseline.content == BASELINE_FOREIGN;
	t->first_bucket =
		t->is_guarded && !is_verified_since(a, &v, &t->baseline)
			? 0
			: FLAG_BUCKETS;
	if (!asked && !is_switched_off && a->upto >= v.stale_index)
		return;
	if (gate_period(a)->from > v.result.begun_index)
		add_cut_over(t, gate_period(a)->from, 0);
	while ((index = write_gate_at(a->spec->catalog, sync_id, index).from) >
	       v.result.begun_index)
		add_cut_over(t, index, first_gained_bucket(a, table, index));
}

static void read_suspects(const struct kv *kv, const struct apply *a,
			  size_t place)
{
	const uint32_t id = a->tables.list[place].table->id;
	struct journal_scope *s = &a->recorder->scope;
	struct verification_walk walk = {0};
	struct verification_difference d;

	while (verification_difference_next(kv, id, &walk, &d))
		if (d.present & catalog_bit(apply_connection(a))) {
			s->tables[place].has_suspects = true;
			add_suspect(s, id, d.key);
		}
}

static void read_baselines(const struct kv *kv, void *arg)
{
	const struct apply *a = arg;
	struct journal_scope *s = &a->recorder->scope;

	s->n_guarded = 0;
	s->refresh_us = 0;
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *table = &a->tables.list[i];
		struct scope_table *t = &s->tables[i];

		t->baseline = replaced_baseline(kv, table->table->id,
						apply_connection(a));
		read_guard(kv, a, table->table, t);
		t->is_guarded &=
			!table->is_two_way && !keyless_is(table->table);
		/* A later load, as for a new column, keeps the extra rows. */
		if (t->baseline.content == BASELINE_WRITTEN && !t->is_guarded &&
		    !t->has_suspects && !table->is_two_way &&
		    !keyless_is(table->table) && !apply_uses_adapter(a))
			read_suspects(kv, a, i);
		t->has_safe_deletes = false;
		s->n_guarded += t->is_guarded;
	}
}

void scope_read_baselines(struct apply *a)
{
	(void)a->ports->state(a->ports->ctx, read_baselines, a);
}

static void note_row(void *ctx, const struct reader_row *row)
{
	*(bool *)ctx = true;
}

static int look_for_rows(struct apply *a, size_t place, bool *has_rows,
			 struct err *e)
{
	const struct connector *k = a->spec->connector;
	const struct reader_sink sink = {has_rows, note_row};
	struct apply_sight sight = {0};
	struct reader_handle *h = NULL;
	int rc = 0;

	if (k->apply.monitor.look && k->apply.monitor.find) {
		rc = k->apply.monitor.look(a->handle, place, &sight, e);
		*has_rows = sight.first != 0;
		return rc;
	}
	if (k->read.open(&a->spec->target, &a->tables.list[place], &h, e))
		return e->code;
	do
		rc = k->read.next(h, 1, &sink, e);
	while (rc > 0 && !*has_rows);
	/* A directory lists only the entries that Synod has adopted. */
	if (rc == 0 && k->read.estimate && k->read.estimate(h))
		*has_rows = true;
	k->read.close(h);
	return rc < 0 ? rc : 0;
}

static void add_baseline(struct apply *a, const Synod__Definition__Table *table,
			 enum baseline_content content,
			 Synod__Command__Repair *out)
{
	Synod__Command__Repair__Baseline *b =
		arena_alloc(&a->recorder->arena, sizeof *b);

	synod__command__repair__baseline__init(b);
	b->table_id = table->id;
	b->load = replaced_load_of(table);
	b->content = content;
	out->baselines[out->n_baselines++] = b;
}

/* A table that is unreadable counts as one with rows. One that does
 * not exist is created by the first write. */
static int find_baseline(struct apply *a, size_t place,
			 Synod__Command__Repair *out, struct err *e)
{
	const Synod__Definition__Table *table = a->tables.list[place].table;
	const struct catalog_table *t =
		catalog_current(a->spec->catalog, table->id);
	struct journal_scope *s = &a->recorder->scope;
	const struct replaced_baseline *old = &s->tables[place].baseline;
	struct err why = {0};
	bool has_rows = false;

	s->tables[place].is_locked = false;
	if (!t || catalog_skips_load(t))
		return 0;
	if (old->content && old->load == replaced_load_of(table)) {
		if (old->content == BASELINE_FOREIGN &&
		    s->tables[place].has_expired)
			add_baseline(a, table, BASELINE_WRITTEN, out);
		return 0;
	}
	/* Its ID map says which records Synod has written. */
	if (apply_uses_adapter(a)) {
		add_baseline(a, table, BASELINE_WRITTEN, out);
		return 0;
	}
	const int rc = look_for_rows(a, place, &has_rows, &why);

	if (rc == ERR_BUSY) {
		s->tables[place].is_locked = true;
		s->retry_us = apply_now(a) + REFRESH_US;
		return 0;
	}
	if (recorder_is_transient(rc))
		return err_copy(e, &why);
	if (!has_rows && (rc == 0 || rc == ERR_NOTFOUND))
		add_baseline(a, table, BASELINE_EMPTY, out);
	else if (!old->content && a->applied < t->order_at &&
		 !table->n_predecessor_ids)
		add_baseline(a, table, BASELINE_FOREIGN, out);
	else
		add_baseline(a, table, BASELINE_WRITTEN, out);
	return 0;
}

/* A paused table does not count, because it may wait indefinitely. Resuming it
 * restarts the task, and scope_begin() then finds its gap. */
static bool has_source_gap(const struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	for (size_t i = 0; i < a->tables.n; i++) {
		const uint32_t id = a->tables.list[i].table->id;

		if (task_has_gap(a->spec, a->ports, id,
				 catalog_bit(sync->connection_ids[0])) &&
		    !a->ports->is_paused(a->ports->ctx, sync->id, id))
			return true;
	}
	return false;
}

struct rewind_read {
	const struct apply *a;
	bool is_recorded;
	bool is_deferred; /* this replica has yet to be compared alone */
};

static void read_rewind(const struct kv *kv, void *arg)
{
	struct rewind_read *r = arg;
	const struct apply *a = r->a;

	r->is_recorded = gap_decision_of(kv, apply_sync(a)->id).state !=
			 GAP_DECISION_NONE;
	for (size_t i = 0; i < a->tables.n; i++)
		r->is_deferred |=
			resync_index(kv, a, a->tables.list[i].table->id) != 0;
}

/* The log may still have changes from before the end of the resynchronization,
 * so that end is noted as an entry. */
static void refresh_rewind(struct apply *a)
{
	uint64_t *end_index = &a->recorder->scope.rewind_end_index;
	const bool has_gap = has_source_gap(a);
	struct rewind_read r = {.a = a};

	(void)a->ports->state(a->ports->ctx, read_rewind, &r);
	if (has_gap && r.is_recorded)
		*end_index = UINT64_MAX;
	else if (!has_gap && !r.is_deferred && *end_index == UINT64_MAX)
		*end_index = apply_decided(a);
}

static bool follows_rewind(const struct apply *a)
{
	return a->upto < a->recorder->scope.rewind_end_index;
}

int scope_begin(struct apply *a, Synod__Command__Repair *out, struct err *e)
{
	struct recorder *r = a->recorder;

	r->scope.has_gap |= apply_sync(a)->is_two_way &&
			    task_has_gap(a->spec, a->ports, 0,
					 catalog_bit(apply_connection(a)));
	if (!apply_sync(a)->is_two_way)
		refresh_rewind(a);
	if (!loses_to_loads(a))
		return 0;
	r->scope.retry_us = 0;
	scope_read_baselines(a);
	out->baselines = arena_zero(&r->arena, a->tables.n, sizeof(void *));
	for (size_t i = 0; i < a->tables.n; i++)
		if (find_baseline(a, i, out, e))
			return e->code;
	return 0;
}

/* -- guarded tables -------------------------------------------------------- */
/* From then on, only the rows that the verification lists are checked. */
void scope_read_verifications(const struct kv *kv, void *arg)
{
	const struct apply *a = arg;
	struct journal_scope *s = &a->recorder->scope;

	for (size_t i = 0; i < a->tables.n; i++) {
		const uint32_t id = a->tables.list[i].table->id;
		struct verification_table v;

		if (!s->tables[i].is_guarded)
			continue;
		verification_table_read(kv, id, &v);
		s->tables[i].is_resync_due = resync_index(kv, a, id) != 0;
		if (!is_verified_since(a, &v, &s->tables[i].baseline))
			continue;
		s->tables[i].is_guarded = false;
		read_suspects(kv, a, i);
	}
}

static bool has_guard_expired(struct apply *a, size_t place)
{
	const Synod__Definition__Table *table = a->tables.list[place].table;
	struct scope_table *t = &a->recorder->scope.tables[place];

	if (!t->loaded_index) {
		if (t->is_resync_due ||
		    task_has_to_load(a->spec, a->ports, table->id,
				     table->sides[0]))
			return false;
		t->loaded_index = apply_decided(a);
		t->loaded_us = apply_now(a);
	}
	return a->upto >= t->loaded_index &&
	       (verification_settings_of(apply_sync(a)).is_off ||
		apply_now(a) - t->loaded_us > GUARD_US);
}

void scope_refresh(struct apply *a)
{
	struct journal_scope *s = &a->recorder->scope;

	if ((!s->n_guarded && !s->has_gap && !follows_rewind(a)) ||
	    apply_now(a) < s->refresh_us)
		return;
	s->refresh_us = apply_now(a) + REFRESH_US;
	if (follows_rewind(a))
		refresh_rewind(a);
	if (s->has_gap) {
		s->has_gap = task_has_gap(a->spec, a->ports, 0,
					  catalog_bit(apply_connection(a)));
		s->resolving_us = apply_now(a) + RESOLVING_US;
		s->is_resolving_load = false;
		return;
	}
	(void)a->ports->state(a->ports->ctx, scope_read_verifications, a);
	s->n_guarded = 0;
	for (size_t i = 0; i < a->tables.n; i++) {
		struct scope_table *t = &s->tables[i];

		if (t->is_guarded && has_guard_expired(a, i)) {
			/* Otherwise each restart would guard it again. */
			if (!t->has_expired)
				s->retry_us = apply_now(a);
			t->has_expired = true;
			t->is_guarded = false;
		}
		s->n_guarded += t->is_guarded;
	}
	if (s->n_guarded)
		return;
	map_free(s->cleared);
	s->cleared = NULL;
}

/* -- rows ------------------------------------------------------------------ */
/* A task that has started after the rewind learns of it from any later batch.
 * Others ignore those, because they continue while another sync of the source
 * is resynchronized. */
void recorder_see_entry(struct apply *a, const struct task_entry *entry)
{
	if (!a->recorder || apply_sync(a)->is_two_way)
		return;
	struct journal_scope *s = &a->recorder->scope;

	if (entry->is_rewind ||
	    (entry->is_after_rewind && !s->rewind_end_index))
		s->rewind_end_index = UINT64_MAX;
}

/* A bidirectional side is overwritten not by the rows that were compared, but
 * by the resolutions that follow them. */
void recorder_see(struct apply *a, const struct delivery *d)
{
	if (!a->recorder || !d->table->is_two_way)
		return;
	struct journal_scope *s = &a->recorder->scope;

	if (d->kind == TXN_HEAL || d->kind == TXN_RESTORE ||
	    (d->kind == TXN_LOAD && loses_to_loads(a))) {
		s->resolving_us = apply_now(a) + RESOLVING_US;
		s->is_resolving_load = d->kind == TXN_LOAD;
	}
	if (d->is_decided && d->change.op != CHANGE_READ &&
	    d->change.op != CHANGE_ABSENT && d->change.key.len &&
	    apply_now(a) < s->resolving_us)
		add_bounded(&s->suspected,
			    task_row_digest(d->change.table_id, d->change.key));
}

/* A row of a load or a resynchronization that is queued after a dead letter has
 * not been checked, and may be replayed long after the guard has ended. */
static void suspect_queued_rows(const struct kv *kv, void *arg)
{
	const struct apply *a = arg;
	struct journal_scope *s = &a->recorder->scope;
	struct ledger_letter l = {0};

	while (ledger_next_letter(kv, s->letter_id + 1, &l)) {
		const enum change_op op = change_op_of(l.change);

		s->letter_id = l.id;
		if (l.connection_id == apply_connection(a) && l.behind_id &&
		    (op == CHANGE_READ || op == CHANGE_ABSENT) &&
		    task_tables_find(&a->tables, l.table_id))
			add_bounded(&s->suspected,
				    task_row_digest(l.table_id, l.key));
	}
}

void scope_prepare_replay(struct apply *a)
{
	if (a->recorder && a->group.n_replayed && !apply_sync(a)->is_two_way)
		(void)a->ports->state(a->ports->ctx, suspect_queued_rows, a);
}

static size_t place_of(const struct apply *a, const struct apply_row *row)
{
	return (size_t)(row->table - a->tables.list);
}

/* A source without a schema, such as a folder of exports, sends its ordinary
 * changes as rows that were read. */
static bool is_resync(const struct apply *a, const struct apply_row *row)
{
	const size_t place = place_of(a, row);

	if ((row->ordinal == SWEPT_ORDINAL ||
	     row->change.op == CHANGE_TRUNCATE) &&
	    fk_graph_cached(a)->has_local_children &&
	    fk_graph_cached(a)->has_local_children[place])
		return true;
	if (row->ordinal == SWEPT_ORDINAL
		    ? !refill_is_resync(a, place)
		    : !row->is_authority || (row->kind != TXN_HEAL &&
					     row->kind != TXN_RESTORE))
		return false;
	const struct connector *source = task_connector(
		a->spec, a->ports, row->table->table->sides[0]->connection_id);

	return !source || !source->traits.gives_what_fits;
}

bool recorder_is_undecided(const struct apply *a, const struct apply_row *row)
{
	return a->recorder && place_of(a, row) < a->tables.n &&
	       a->recorder->scope.tables[place_of(a, row)].is_locked;
}

bool scope_may_be_foreign(const struct apply *a, size_t place, struct bytes key)
{
	const struct journal_scope *s = &a->recorder->scope;
	const struct scope_table *t = &s->tables[place];
	const uint32_t id = a->tables.list[place].table->id;

	if (follows_rewind(a))
		return true;
	if (t->is_guarded && (!t->first_bucket || !key.len ||
			      (t->first_bucket < FLAG_BUCKETS &&
			       bucket_of_key(key) >= t->first_bucket)))
		return !scope_has_digest(s->cleared, task_row_digest(id, key));
	return s->suspected &&
	       scope_has_digest(s->suspected, task_row_digest(id, key));
}

bool scope_covers_row(const struct apply *a, const struct apply_row *row)
{
	const struct journal_scope *s = &a->recorder->scope;
	const struct scope_table *t = &s->tables[place_of(a, row)];
	const enum change_op op = row->change.op;

	if (op == CHANGE_MOVE ||
	    (keyless_is(row->table->table) && op != CHANGE_TRUNCATE))
		return false;
	if (row->is_replay)
		return !row->table->is_two_way &&
		       scope_may_be_foreign(a, place_of(a, row),
					    row->change.key);
	if (op == CHANGE_SPAN || (row->kind == TXN_LOAD && row->is_authority))
		return (t->is_locked ||
			t->baseline.content != BASELINE_EMPTY) &&
		       loses_to_loads(a);
	if (row->kind == TXN_BACKFILL)
		return !row->table->is_two_way;
	if (is_resync(a, row))
		return true;
	/* Repairs and manual resolutions have their own journal entries. */
	if (!row->kind && row->is_authority)
		return false;
	return scope_may_be_foreign(a, place_of(a, row), row->change.key) &&
	       (t->is_guarded || row->is_authority ||
		(op != CHANGE_READ && op != CHANGE_ABSENT));
}

bool scope_may_adopt(const struct apply *a, const struct apply_row *row)
{
	return a->recorder->adopts &&
	       (row->change.op == CHANGE_PUT || row->change.op == CHANGE_READ);
}

bool recorder_covers(const struct apply *a, const struct apply_row *row)
{
	if (!a->recorder || place_of(a, row) >= a->tables.n)
		return false;
	const struct journal_scope *s = &a->recorder->scope;

	if (scope_covers_row(a, row) || scope_may_adopt(a, row))
		return true;
	if (row->change.op == CHANGE_TRUNCATE &&
	    s->tables[place_of(a, row)].has_suspects && map_count(s->suspected))
		return true;
	return (row->change.op == CHANGE_DELETE ||
		row->change.op == CHANGE_TRUNCATE) &&
	       !change_is_removal(&row->change) &&
	       (row->kind || row->is_replay) && !row->table->is_two_way &&
	       a->spec->connector->read.find_by &&
	       (s->n_guarded || (s->suspected && map_count(s->suspected))) &&
	       !keyless_is(row->table->table) &&
	       !s->tables[place_of(a, row)].has_safe_deletes;
}

void scope_follow_edges(struct apply *a)
{
	const struct cascade_graph *g = &a->recorder->survey.graph;
	struct scope_table *tables = a->recorder->scope.tables;
	bool *reaches = mem_zero(g->n_tables + 1, sizeof *reaches);

	for (size_t i = 0; i < g->edges.n; i++) {
		const struct cascade_edge *edge = &g->edges.list[i];

		reaches[edge->parent] |= edge->child < a->tables.n &&
					 (tables[edge->child].is_guarded ||
					  tables[edge->child].has_suspects);
	}
	cascade_graph_add_ancestors(g, reaches);
	for (size_t i = 0; i < a->tables.n; i++)
		tables[i].has_safe_deletes = !reaches[i];
	free(reaches);
}

/* A journaled row of a guarded table is checked again, so that the journal
 * follows its later changes. */
void scope_checked(struct apply *a, const struct apply_row *row,
		   bool is_journaled)
{
	struct journal_scope *s = &a->recorder->scope;
	const struct scope_table *t = &s->tables[place_of(a, row)];
	const uint64_t digest = apply_row_digest(row);

	if (s->suspected)
		(void)map_delete(s->suspected, digest_key(&digest));
	if (t->is_guarded && !is_journaled && row->index > t->cut_over_index)
		add_bounded(&s->cleared, digest);
}

/* -- actions --------------------------------------------------------------- */
/* The revision that was active at this entry; zeros if it is no longer kept. */
static struct revision revision_at(const struct kv *kv, uint64_t index)
{
	struct revision_current now = {0};
	struct revision r;

	(void)revision_current(kv, &now);
	for (uint32_t n = now.revision; revision_read(kv, n, &r); n--)
		if (r.index <= index)
			return r;
	return (struct revision){0};
}

/* Is this entry a revision whose plan a person has seen? Revisions that add
 * matching tables or follow a schema change repeat the previous text. */
static bool is_planned(const struct kv *kv, uint64_t index)
{
	const struct revision r = revision_at(kv, index);
	struct bytes text;

	if (r.index != index || !revision_text(kv, r.number, &text))
		return false;
	const uint64_t digest = digest64(text.data, text.len);

	return r.number == 1 || (revision_text(kv, r.number - 1, &text) &&
				 digest64(text.data, text.len) != digest);
}

static struct journal_action load_action(const struct kv *kv,
					 const struct apply *a,
					 const struct apply_row *row)
{
	const struct replaced_baseline *b =
		&a->recorder->scope.tables[place_of(a, row)].baseline;
	const uint64_t index =
		replaced_baseline(kv, row->change.table_id, apply_connection(a))
			.revision_index;

	/* Earlier rows belong to a load that this revision did not start. */
	return (struct journal_action){b->index, REPAIR_CAUSE_LOAD,
				       row->index > index &&
					       is_planned(kv, index)};
}

static struct journal_action action_of(const struct kv *kv,
				       const struct apply *a,
				       const struct apply_row *row)
{
	const struct journal_scope *s = &a->recorder->scope;
	const struct scope_table *t = &s->tables[place_of(a, row)];
	const struct resync_replica copy = {row->change.table_id,
					    apply_connection(a), 0};
	const struct repair_table repair =
		repair_journal_table(kv, copy.table_id);
	const uint64_t asked = resync_replica_requested(kv, copy);
	struct journal_action action = load_action(kv, a, row);
	struct repair_record entry;
	struct verification_table v;

	verification_table_read(kv, copy.table_id, &v);
	/* A backfill's revision has outdated the table's verification. An API's
	 * record is also wanted if a backfill has yet to read it. */
	if (row->kind == TXN_BACKFILL ||
	    (row->table->is_two_way && row->wants_replaced &&
	     !recorder_covers(a, row)))
		return (struct journal_action){v.stale_index, REPAIR_CAUSE_LOAD,
					       is_planned(kv, v.stale_index)};
	if (row->table->is_two_way
		    ? s->is_resolving_load || !scope_covers_row(a, row)
		    : !is_resync(a, row) &&
			      (!follows_rewind(a) || row->kind == TXN_LOAD))
		return action;
	action.cause = REPAIR_CAUSE_RESYNC;
	action.is_confirmed = false;
	if (asked) {
		action.is_confirmed = is_planned(kv, asked);
		if (!action.is_confirmed || !t->is_guarded)
			action.id = asked;
	} else if (keyless_is(row->table->table) &&
		   repair_table_is_running(&repair)) {
		action.id = repair.repair_id;
		action.is_confirmed =
			repair_journal_get(kv, action.id, &entry) &&
			entry.author[0];
	} else if (resend_count_comparisons(t->baseline.load) == 0 ||
		   is_verified_since(a, &v, &t->baseline)) {
		action.id = v.stale_index;
	}
	return action;
}

struct action_search {
	const struct apply *a;
	const struct apply_row *rows;
	size_t n;
	struct journal_action found;
};

/* If a group has several actions, one that nobody has confirmed decides. */
static void read_action(const struct kv *kv, void *arg)
{
	struct action_search *x = arg;

	x->found = action_of(kv, x->a, x->rows);
	for (size_t i = 1; i < x->n && x->found.is_confirmed; i++)
		if (x->rows[i].table != x->rows[i - 1].table ||
		    x->rows[i].kind != x->rows[i - 1].kind)
			x->found = action_of(kv, x->a, &x->rows[i]);
}

struct journal_action scope_action(struct apply *a,
				   const struct apply_row *rows, size_t n)
{
	struct action_search x = {.a = a, .rows = rows, .n = n};

	(void)a->ports->state(a->ports->ctx, read_action, &x);
	return x.found;
}
