/* Whether the product has finished its work, and what operators do for it. */
#include <stdio.h>

#include "cluster/core/ledger/resync/resync.h"
#include "tests/sim/product/reconcile/session.h"

bool progress_is_loaded(struct world *w)
{
	const struct scenario *s = w->scenario;

	for (uint32_t id = 1; id <= s->n_servers; id++)
		for (uint32_t t = s->first_table; t <= s->last_table; t++)
			if (scenario_is_source(t, id) &&
			    !place_has_loaded(
				    ledger_position(&world_leader(w)->kv, id),
				    t))
				return false;
	return true;
}

bool progress_is_resynchronized(const struct server *s, uint32_t table_id)
{
	for (uint64_t id = 1; id <= WORLD_NODES; id++)
		if (!place_owes(ledger_position(&s->w->members[id].kv, s->id),
				table_id, 0))
			return false;
	return true;
}

static const char *pending_capture(const struct world *w, uint32_t id)
{
	const struct server *s = &w->scenario->servers[id];
	struct place p = {0};
	const char *what = NULL;

	place_read(&p, ledger_position(&world_leader(w)->kv, id));
	if (!place_is_readable(&p, s) || p.seq < s->n)
		what = "a stream is not read to its end";
	for (size_t i = 0; i < p.tables.n; i++)
		if (position_in_resync(&p.tables.list[i]))
			what = "a table is being resynchronized";
	position_free(&p.tables);
	return what;
}

static const char *pending_task(const struct world *w, const struct task *t)
{
	static char text[WORLD_WHY];

	if (t->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING ||
	    t->code) {
		snprintf(text, sizeof text, "task %u says: %.200s", t->id,
			 t->text);
		return text;
	}
	return task_kind(t->id) == TASK_CAPTURE ? pending_capture(w, t->id)
						: NULL;
}

static const char *pending_verification(const struct world *w)
{
	const struct scenario *s = w->scenario;
	const int64_t changed_us = s->changed_us + world_wall(w) - w->now_us;
	struct verification_table v;

	for (uint32_t id = s->first_table; id <= s->last_table; id++) {
		verification_table_read(&world_leader(w)->kv, id, &v);
		if (verification_status_of(&v) != VERIFICATION_EQUAL ||
		    v.result.begun_us < changed_us)
			return "a table is not verified as equal";
	}
	return NULL;
}

const char *progress_pending(struct world *w)
{
	const struct member *m = world_leader(w);
	const struct tasks *tasks = &m->control.tasks;
	struct ledger_figures figures;
	const char *what = NULL;

	ledger_figures(&m->kv, &figures);
	if (w->asks && tasks->n_pauses)
		return "a sync is paused";
	if (figures.n_letters)
		return "a dead letter is left";
	if (figures.n_conflicts_open)
		return "a conflict stays open";
	for (size_t i = 0; i < tasks->n && !what; i++)
		what = pending_task(w, &tasks->list[i]);
	return what || oracle_difference(w) ? what : pending_verification(w);
}

/* Does a foreign key forbid deleting this parent row on some server? */
static bool is_referenced(const struct scenario *s, struct bytes image)
{
	const struct change c = image_decode(image);

	if (!s->constraints.has_foreign_key ||
	    s->constraints.on_delete == FOREIGN_KEY_CASCADE)
		return false;
	for (uint32_t id = 1; id <= s->n_servers; id++)
		if (server_find_link(&s->servers[id].now, c.table_id + 1,
				     server_key_number(c.key), 0))
			return true;
	return false;
}

/* The change of `conflict resolve --set` that clears the unique column. */
static ProtobufCBinaryData clear_link(struct world *w,
				      const struct ledger_conflict *c)
{
	struct value values[SERVER_FIELDS];
	struct value_buf buf = {0};

	server_values(server_key_number(c->key), &(struct tuple){0}, values);
	values[1].state = VALUE_ABSENT;
	change_encode(&buf, &(struct change_row){.op = CHANGE_PATCH,
						 .table_id = c->table_id,
						 .key = c->key,
						 .values = values,
						 .n_values = SERVER_FIELDS});
	const ProtobufCBinaryData change = {
		buf.len, arena_copy(&w->arena, buf.data, buf.len)};

	value_buf_free(&buf);
	return change;
}

/* Without force, so a row that has changed since is kept as it is. */
static void resolve_conflict(struct world *w, const struct ledger_conflict *c)
{
	Synod__Command__Resolve body;

	synod__command__resolve__init(&body);
	body.conflict_id = c->id;
	body.is_kept = c->kind != CONFLICT_UNIQUE && world_chance(w, 0.5);
	body.is_forced = c->kind == CONFLICT_UNIQUE;
	/* A pick deletes one of the two rows, which their children can forbid.
	 */
	if (c->kind == CONFLICT_UNIQUE &&
	    is_referenced(w->scenario, c->a.change) &&
	    is_referenced(w->scenario, c->b.change))
		body.change = clear_link(w, c);
	else if (!body.is_kept)
		body.connection_id = world_chance(w, 0.5) ? c->a.connection_id
							  : c->b.connection_id;
	body.author = command_text("ann");
	body.time_us = world_wall(w);
	log_body(w, &body.base);
	w->counts.resolves++;
}

static void confirm_repair(struct world *w, uint32_t table_id)
{
	const struct member *m = world_leader(w);
	const struct repair_table state =
		repair_journal_table(&m->kv, table_id);
	Synod__Command__Repair body;

	if (!m->control.catalog || repair_table_is_running(&state) ||
	    !repair_hold(&m->kv, catalog_table(m->control.catalog, table_id)))
		return;
	uint32_t ids[] = {(table_id - 1) | 1, ((table_id - 1) | 1) + 1};

	synod__command__repair__init(&body);
	body.sync_id = world_sync(table_id);
	body.table_ids = ids;
	body.n_table_ids = 2;
	body.plan_index = m->applied;
	body.author = command_text("ann");
	body.time_us = world_wall(w);
	log_body(w, &body.base);
	w->counts.manual_repairs++;
}

void progress_resolve(struct world *w)
{
	const struct kv *kv = &world_leader(w)->kv;
	struct ledger_figures figures;
	struct ledger_conflict c;

	decision_make(w);
	ledger_figures(kv, &figures);
	for (uint64_t id = 1;
	     figures.n_conflicts_open && ledger_next_conflict(kv, id, &c);
	     id = c.id + 1)
		if (c.state == CONFLICT_OPEN)
			resolve_conflict(w, &c);
	for (uint32_t id = w->scenario->first_table;
	     id <= w->scenario->last_table; id++)
		confirm_repair(w, id);
}
