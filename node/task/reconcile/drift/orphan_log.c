/* Finds in the change log the parents whose children are suspects, and the
 * children that were replayed from dead letters. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/delivery/outcome.h"
#include "cluster/core/ledger/ledger.h"
#include "node/task/reconcile/drift/orphan_inner.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* One change of a table that is a parent. */
struct parent_change {
	const struct change *change;
	const Synod__Definition__Table *table;
	struct bytes old_row; /* as in change_origin; it may be empty */
	bool is_own_lookup;   /* it answers a lookup for this target alone */
	bool is_second_half;  /* of a key change */
};

void orphan_log_init(struct orphan_log *l, struct orphan_set *set,
		     uint32_t target_id)
{
	*l = (struct orphan_log){
		.set = set,
		.target_id = target_id,
		.old = mem_zero(CHANGE_VALUES_MAX, sizeof *l->old),
		.now = mem_zero(CHANGE_VALUES_MAX, sizeof *l->now)};
}

void orphan_log_clear(struct orphan_log *l)
{
	history_page_free(&l->page);
	value_buf_free(&l->replays);
	free(l->old);
	free(l->now);
	*l = (struct orphan_log){0};
}

/* -- values ---------------------------------------------------------------- */
/* Fills in the fields that are not known yet. `encoded` has a value for each
 * field, or with is_key for each field of the key. */
static void complete_values(const Synod__Definition__Table *t,
			    struct bytes encoded, bool is_key,
			    struct value *out)
{
	struct value_reader in = value_reader(encoded);
	struct value v;

	if (is_key && keyless_is(t))
		return;
	for (size_t i = 0; i < t->n_fields && in.at != in.end; i++) {
		if (is_key && !t->fields[i]->is_key)
			continue;
		if (!value_read(&in, &v))
			return;
		if (!value_is_told(&out[i]))
			out[i] = v;
	}
}

/* Sets l->old and l->now. A value that the log lacks is not told. */
static void decode_parent(struct orphan_log *l, const struct parent_change *p)
{
	const struct change *c = p->change;
	const Synod__Definition__Table *t = p->table;
	const bool is_update = c->op == CHANGE_PUT || c->op == CHANGE_PATCH;

	memset(l->old, 0, t->n_fields * sizeof *l->old);
	memset(l->now, 0, t->n_fields * sizeof *l->now);
	complete_values(t, c->values, false, l->now);
	complete_values(t, c->key, true, l->now);
	if (is_update && c->has_before && change_before(c, l->old))
		return;
	complete_values(t, p->old_row, false, l->old);
	if (c->op == CHANGE_DELETE || c->has_before)
		complete_values(t, c->values, false, l->old);
	complete_values(t, c->op == CHANGE_MOVE ? c->old_key : c->key, true,
			l->old);
}

static bool may_change_reference(const struct orphan_log *l,
				 const struct orphan_tie *tie,
				 const struct change *c)
{
	if (c->op == CHANGE_MOVE)
		return true;
	if (!c->has_before && tie->references_key)
		return false;
	for (size_t i = 0; i < tie->n; i++) {
		const struct value *old = &l->old[tie->parent_fields[i]],
				   *now = &l->now[tie->parent_fields[i]];

		if (value_is_told(now) &&
		    !(value_is_told(old) && value_equal(old, now)))
			return true;
	}
	return false;
}

/* -- changes --------------------------------------------------------------- */
static void add_logged_parent(struct orphan_log *l, size_t at,
			      const struct reader_row *row)
{
	const struct orphan_tie *tie = &l->set->graph->ties[at];

	orphan_set_add_parent(l->set, at,
			      orphan_tie_digest(tie, tie->parent_fields, row,
						&l->set->scratch));
}

static void take_removal_or_update(struct orphan_log *l, size_t at,
				   const struct parent_change *p)
{
	const struct orphan_tie *tie = &l->set->graph->ties[at];
	const struct change *c = p->change;
	const uint32_t n = (uint32_t)p->table->n_fields;
	const struct reader_row old = {.values = l->old, .n_values = n},
				now = {.values = l->now, .n_values = n};

	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT) {
		/* An absent row may have changed its key during a gap. */
		const bool may_be_update =
			c->is_key_changed || c->op == CHANGE_ABSENT;

		if (tie->on_delete || (may_be_update && tie->on_update))
			add_logged_parent(l, at, &old);
	} else if (p->is_second_half) {
		orphan_set_add_move(l->set, at, &now);
	} else if (tie->on_update && !c->is_insert &&
		   may_change_reference(l, tie, c)) {
		add_logged_parent(l, at, &old);
		orphan_set_add_move(l->set, at, &now);
	}
}

/*
 * A cascade deletes order line 7, and the application inserts a line 7 into
 * another order. The target then no longer shows that the notes of line 7
 * belonged to the deleted order. A lookup can hide them in the same way.
 */
static void take_replacement(struct orphan_log *l, size_t at,
			     const struct parent_change *p)
{
	const struct change *c = p->change;
	const struct reader_row now = {
		.values = l->now, .n_values = (uint32_t)p->table->n_fields};

	if (!l->set->leads[at].may_be_fired)
		return;
	/* The log does not have the values that the target's row had. */
	if (!l->set->graph->ties[at].references_key)
		l->set->leads[at].is_unknown = true;
	else if (c->is_insert || !c->has_before)
		add_logged_parent(l, at, &now);
}

/* Most changes are ruled out before their values are decoded. */
static bool may_matter(const struct orphan_log *l,
		       const struct parent_change *p)
{
	const struct change *c = p->change;

	if (c->op == CHANGE_TRUNCATE || c->op == CHANGE_UNREAD)
		return false;
	if (l->wants_replacements)
		return true;
	if (c->op == CHANGE_READ ||
	    (c->op == CHANGE_ABSENT && p->is_own_lookup))
		return false;
	return !c->is_insert || p->is_second_half;
}

static void take_logged_change(struct orphan_log *l, struct parent_change *p)
{
	const struct task_tables *tables = l->set->context->host.tables;
	const struct connector_table *t =
		task_tables_find(tables, p->change->table_id);
	const struct orphan_graph *g = l->set->graph;
	bool is_decoded = false;

	p->is_second_half = l->follows_key_change;
	l->follows_key_change =
		p->change->op == CHANGE_DELETE && p->change->is_key_changed;
	if (!t)
		return;
	const size_t table = (size_t)(t - tables->list);

	p->table = t->table;
	for (size_t i = 0; i < g->n; i++) {
		if (g->ties[i].parent == table || g->ties[i].child == table)
			l->set->found.needed_index = l->index;
		if (g->ties[i].parent != table || !may_matter(l, p))
			continue;
		if (!is_decoded)
			decode_parent(l, p);
		is_decoded = true;
		if (l->wants_replacements)
			take_replacement(l, i, p);
		else
			take_removal_or_update(l, i, p);
	}
}

static int take_logged_batch(struct orphan_log *l,
			     const Synod__Command__Batch *b, struct err *e)
{
	struct origin_reader origins;
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	int rc = 0;

	l->set->found.has_batches = true;
	origin_reader_init(&origins, codec_bytes(b->origins));
	change_reader_init(&r, codec_bytes(b->changes));
	while (rc == 0 && (rc = change_next_txn(&r, &txn)) > 0) {
		const bool is_wanted =
			txn.kind == TXN_LOCAL || txn.kind == TXN_SEGMENT ||
			txn.kind == TXN_HEAL || txn.kind == TXN_RESTORE;

		rc = 0;
		while (is_wanted && (rc = change_next(&r, &c)) > 0) {
			const struct change_origin *origin =
				origin_read(&origins, r.ordinal - 1);
			struct parent_change p = {
				.change = &c,
				.old_row = origin ? origin->old
						  : (struct bytes){0},
				.is_own_lookup =
					b->mend_id == l->target_id &&
					b->mend_table_id == c.table_id};

			take_logged_change(l, &p);
		}
	}
	return rc ? err_set(e, rc, "an entry of the change log is damaged") : 0;
}

/* Retention has removed entries that may have had any change. */
static void assume_all_changed(struct orphan_log *l)
{
	struct orphan_set *s = l->set;

	for (size_t i = 0; i < s->graph->n; i++)
		s->leads[i].is_unknown |=
			!l->wants_replacements || s->leads[i].may_be_fired;
	s->found.needed_index = l->upto;
}

/* -- replayed dead letters ------------------------------------------------- */
static void note_replayed_row(struct orphan_log *l, const struct change *c)
{
	const struct task_tables *tables = l->set->context->host.tables;
	const struct orphan_graph *g = l->set->graph;

	for (size_t i = 0; i < g->n; i++) {
		const size_t child = g->ties[i].child;

		if (tables->list[child].table->id != c->table_id)
			continue;
		value_buf_varint(&l->replays, child);
		value_buf_bytes(&l->replays, c->key);
		l->set->found.tables[child].is_at_risk = true;
		l->set->found.needed_index = l->index;
		return;
	}
}

static int take_logged_replay(struct orphan_log *l, struct bytes outcome,
			      struct err *e)
{
	const struct history_log *log = l->set->context->ports->history;
	struct history_bounds bounds;
	struct outcome_reader r;
	struct outcome_item item;
	struct change c;
	int rc = outcome_begin(&r, outcome);

	log->bounds(log->ctx, &bounds);
	if (l->index < bounds.first)
		assume_all_changed(l);
	while (rc == 0 && (rc = outcome_next(&r, &item)) > 0) {
		rc = item.change.len ? change_decode(item.change, &c) : 0;
		if (rc == 0 && item.change.len &&
		    (item.mask & catalog_bit(l->target_id)))
			note_replayed_row(l, &c);
	}
	return rc ? err_set(e, rc, "an entry of the change log is damaged") : 0;
}

/* A row that was rejected again is left to its next replay. A lookup would
 * cause that replay at once, and so on forever. */
static void add_written_replays(const struct kv *kv, void *arg)
{
	struct orphan_log *l = arg;
	const struct task_tables *tables = l->set->context->host.tables;
	struct value_reader in = value_reader(value_buf_view(&l->replays));

	while (in.at != in.end) {
		const size_t table = (size_t)value_read_varint(&in);
		const struct ledger_place next = {
			.connection_id = l->target_id,
			.table_id = tables->list[table].table->id,
			.key = value_read_bytes(&in),
			.index = UINT64_MAX};

		l->set->found.tables[table].is_at_risk = false;
		if (ledger_parking(kv, &next) == PARKING_NONE)
			orphan_set_add_replay(l->set, table, next.key);
	}
}

void orphan_log_add_replays(struct orphan_log *l)
{
	const struct history_log *log = l->set->context->ports->history;

	if (l->replays.len)
		log->state(log->ctx, add_written_replays, l);
}

/* -- entries --------------------------------------------------------------- */
static int take_logged_entry(struct orphan_log *l,
			     const struct history_entry *entry, struct err *e)
{
	struct command_view v;
	int rc = 0;

	l->index = entry->index;
	if (!history_open_entry(entry, &v))
		return 0;
	if (v.kind == COMMAND_BATCH &&
	    v.batch.task_id == l->set->context->spec->id)
		rc = take_logged_batch(l, &v.batch, e);
	else if (v.kind == COMMAND_OTHER && !l->wants_replacements &&
		 v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_LETTERS)
		rc = take_logged_replay(l, entry->outcome, e);
	command_view_clear(&v);
	return rc;
}

int orphan_log_step(struct orphan_log *l, struct err *e)
{
	const struct history_log *log = l->set->context->ports->history;
	const struct history_range range = {.from = l->index + 1,
					    .to = l->upto};

	if (l->index >= l->upto)
		return 0;
	int rc = log ? history_read(log, range, &l->page, e) : ERR_NOTFOUND;

	if (rc == ERR_NOTFOUND) {
		assume_all_changed(l);
		l->index = l->upto;
		return 0;
	}
	for (size_t i = 0; rc == 0 && i < l->page.n; i++)
		rc = take_logged_entry(l, &l->page.list[i], e);
	return rc ? rc : l->index < l->upto;
}
