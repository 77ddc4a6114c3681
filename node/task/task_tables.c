#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/definitions/key_change.h"
#include "cluster/core/definitions/topology.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/table/before_image.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/task/condition.h"
#include "node/task/task.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/resend.h"

static bool is_left_out(const struct task_tables *t, uint32_t table_id)
{
	for (size_t i = 0; i < t->n_left_out; i++)
		if (t->left_out[i] == table_id)
			return true;
	return false;
}

/* A source that is to be captured, and for now is not. */
static bool is_resting(const struct task_tables *t,
		       const struct task_spec *spec,
		       const struct task_ports *ports,
		       const struct catalog_table *table)
{
	const Synod__Definition__Side *side =
		catalog_side(table, task_connection(spec->id));

	return task_kind(spec->id) == TASK_CAPTURE && side && side->is_source &&
	       table->is_current &&
	       (is_left_out(t, table->table->id) ||
		ports->is_blind(ports->ctx, table->table->id));
}

static bool is_table_wanted(const struct task_tables *t,
			    const struct task_spec *spec,
			    const struct task_ports *ports,
			    const struct catalog_table *table)
{
	const Synod__Definition__Side *side =
		catalog_side(table, task_connection(spec->id));

	if (!side || is_left_out(t, table->table->id))
		return false;
	if (task_kind(spec->id) == TASK_APPLY)
		return side->is_target &&
		       table->sync->id == task_sync(spec->id);
	return side->is_source && table->is_current &&
	       !ports->is_blind(ports->ctx, table->table->id);
}

/* In-flight deliveries of the table that it replaced would be overtaken. */
static bool is_load_too_early(struct task_tables *t,
			      const struct task_ports *ports,
			      const struct catalog_table *table)
{
	if (ports->may_load(ports->ctx, table->table->id))
		return false;
	t->is_load_put_off = true;
	return true;
}

static bool is_bare(const Synod__Definition__Side *side)
{
	return side->n_where == 0 && side->n_holds == 0 &&
	       side->n_mappings == 0 && side->n_constants == 0 &&
	       side->n_references == 0 && !side->origin && !side->condition[0];
}

/* One source, whose rows its targets can have as they are. */
static bool may_span(const struct task_spec *spec,
		     const struct catalog_table *table)
{
	const Synod__Definition__Table *t = table->table;
	size_t n_sources = 0;

	if (!spec->connector->apply.spans.copy || table->is_two_way ||
	    write_gate_is_closed(table) || spec->level < LEVEL_SPANS ||
	    t->n_quality || flag_has_any(t) || table->sync->keeps_history)
		return false;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c = catalog_connection(
			spec->catalog, t->sides[i]->connection_id);

		n_sources += t->sides[i]->is_source != 0;
		if (!is_bare(t->sides[i]) || !c ||
		    strcmp(c->type, spec->connector->type) != 0 ||
		    tracking_wraps(tracking_connector(spec->connector, c)))
			return false;
	}
	return n_sources == 1;
}

static bool wants_history(const struct task_spec *spec,
			  const struct task_ports *ports,
			  const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const struct connector *k =
			task_connector(spec, ports, t->sides[i]->connection_id);

		if (t->sides[i]->wants_history ||
		    (k && t->sides[i]->is_target && k->traits.wants_history))
			return true;
	}
	return false;
}

/* If anything else needs the history, even an update that replaces a loaded row
 * has old values (rows_write_whole), so all updates are written whole. */
static bool keeps_target_edits(const struct task_spec *spec,
			       const struct task_ports *ports,
			       const struct catalog_table *table)
{
	const Synod__Definition__Table *t = table->table;
	bool keeps_edits = false;

	if (table->is_two_way || !table->sync->created_level ||
	    table->sync->keeps_history)
		return false;
	for (size_t i = 1; i < t->n_sides; i++) {
		const struct connector *k =
			task_connector(spec, ports, t->sides[i]->connection_id);

		if (before_keeps_edits(k))
			keeps_edits = true;
		else if (t->sides[i]->wants_history ||
			 (k && k->traits.wants_history))
			return false;
	}
	return keeps_edits;
}

/* Only the successor records a column that is renamed after a key change, but
 * the changes under the old key need its new name too. */
static const Synod__Definition__Side *
side_with_current_names(const struct task_spec *spec,
			const struct catalog_table *table, struct arena *arena)
{
	const uint32_t id = task_connection(spec->id);
	const Synod__Definition__Side *was = catalog_side(table, id);
	const struct catalog_table *next =
		table->successor_id
			? catalog_table(spec->catalog, table->successor_id)
			: NULL;
	const Synod__Definition__Side *now =
		next ? catalog_side(next, id) : NULL;

	if (!was || !now || !now->is_source)
		return was;
	const struct key_change k = {table->table, next->table, arena};
	Synod__Definition__Side *side = arena_zero(arena, 1, sizeof *side);

	*side = *was;
	side->columns = arena_zero(arena, was->n_columns, sizeof(char *));
	for (uint32_t i = 0; i < was->n_columns; i++) {
		const uint32_t place = key_change_field(&k, i);
		const bool is_bound = was->columns[i][0] &&
				      place < now->n_columns &&
				      now->columns[place][0];

		side->columns[i] =
			is_bound ? now->columns[place] : was->columns[i];
	}
	return side;
}

static bool shares_cascades(const struct task_spec *spec,
			    const struct task_ports *ports,
			    const Synod__Definition__Sync *sync)
{
	bool shares = sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE &&
		      spec->level >= LEVEL_COMPLETE_LOG &&
		      (sync->mirrored_id || !sync->is_two_way) &&
		      !sync->share_of[0];

	for (size_t i = 0; shares && i < sync->n_connection_ids; i++) {
		const struct connector *k =
			task_connector(spec, ports, sync->connection_ids[i]);

		shares = k && k->alter.read && k->kind != NATIVE_SQLITE;
	}
	return shares;
}

static void add_to_list(struct task_tables *t, const struct task_spec *spec,
			const struct task_ports *ports,
			const struct catalog_table *table)
{
	const Synod__Definition__Side *side =
		side_with_current_names(spec, table, &t->arena);
	const Synod__Definition__Initial *initial = table->sync->initial;
	uint32_t chunk = initial ? initial->chunk : 0;
	bool wants_load = task_kind(spec->id) == TASK_CAPTURE &&
			  !catalog_skips_load(table);

	t->list = mem_grow(t->list, (t->n + 1) * sizeof *t->list);
	t->list[t->n++] = (struct connector_table){
		.table = mapping_table(table->table, side, &t->arena),
		.side = side,
		.wants_load = wants_load,
		.is_load_put_off =
			wants_load && is_load_too_early(t, ports, table),
		.is_two_way = table->is_two_way,
		.is_superseded = table->successor_id != 0,
		.wants_before = keeps_target_edits(spec, ports, table),
		.wants_history = task_kind(spec->id) == TASK_CAPTURE &&
				 (table->sync->keeps_history ||
				  wants_history(spec, ports, table->table)),
		.may_odd = spec->level >= LEVEL_ODD,
		.may_span = wants_load && may_span(spec, table),
		.load_chunk = chunk ? chunk : TASK_LOAD_CHUNK,
		.load_workers = initial ? initial->workers : 0,
		.load_rate = initial ? initial->rate : 0,
		.stops_at_news = task_kind(spec->id) == TASK_CAPTURE &&
				 definition_knows_columns(table->sync, side),
		.stops_when_idle = table->sync->schema !=
				   SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE,
		/* Events say how wide their columns are. */
		.is_width_free =
			table->sync->schema ==
				SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW &&
			!side->origin,
		.shares_cascades = shares_cascades(spec, ports, table->sync),
		.needs_ddl = table->sync->schema ==
				     SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE &&
			     side->is_target &&
			     table->sync->mirrored_id != side->connection_id,
		.is_one_piece = task_apart_min(spec) == 0,
	};
	origin_attach(&t->list[t->n - 1], &t->arena);
	/* An apply task reads rows too, and a reader evaluates `where`. */
	condition_open(&t->list[t->n - 1], spec->scripts);
}

static void clear_list(struct task_tables *t)
{
	for (size_t i = 0; i < t->n + t->n_behind; i++)
		condition_close(&t->list[i]);
	free(t->list);
	t->list = NULL;
	t->n = t->n_paused = t->n_behind = 0;
}

/* Of what an apply task leaves out, what will go on. */
static void add_behind(struct task_tables *t, const struct task_spec *spec,
		       const struct task_ports *ports)
{
	size_t n = t->n;

	for (size_t i = 0; i < t->n_left_out; i++) {
		const struct catalog_table *table =
			catalog_table(spec->catalog, t->left_out[i]);

		if (table && (table->is_current || table->successor_id))
			add_to_list(t, spec, ports, table);
	}
	t->n_behind = t->n - n;
	t->n = n;
}

static void add_resting(struct task_tables *t, const struct task_spec *spec,
			const struct catalog_table *table)
{
	t->paused = mem_grow(t->paused, (t->n_paused + 1) * sizeof *t->paused);
	t->paused_names = mem_grow(t->paused_names,
				   (t->n_paused + 1) * sizeof *t->paused_names);
	t->paused_names[t->n_paused] =
		catalog_side(table, task_connection(spec->id))->table;
	t->paused[t->n_paused++] = table->table->id;
}

static void link_syncs(struct task_tables *t, const struct task_spec *spec)
{
	const struct topology *g = catalog_topology(spec->catalog);
	const bool is_apply = task_kind(spec->id) == TASK_APPLY;
	const bool has_consumer =
		is_apply && topology_next_consumer(g, spec->id, 0);
	struct echo_filter f = {0};

	for (size_t i = 0; i < t->n; i++) {
		struct connector_table *x = &t->list[i];
		const uint32_t sync_id =
			catalog_table(spec->catalog, x->table->id)->sync->id;

		x->has_consumer = has_consumer;
		x->definition = catalog_definition(spec->catalog);
		if (is_apply)
			continue;
		if (f.sync_id != sync_id)
			f = topology_sync_filter(g, sync_id,
						 task_connection(spec->id),
						 &t->arena);
		x->echoes = topology_table_filter(g, f, x->side, &t->arena);
	}
}

void task_tables_read(struct task_tables *t, const struct task_spec *spec,
		      const struct task_ports *ports)
{
	const struct catalog_table *table;

	clear_list(t);
	if (t->arena.block_bytes == 0)
		arena_init(&t->arena, 4096);
	arena_clear(&t->arena);
	t->is_load_put_off = false;
	for (size_t i = 0; (table = catalog_at(spec->catalog, i)); i++) {
		if (is_table_wanted(t, spec, ports, table))
			add_to_list(t, spec, ports, table);
		else if (is_resting(t, spec, ports, table))
			add_resting(t, spec, table);
	}
	if (t->n && spec->level >= LEVEL_COMPLETE_LOG)
		link_syncs(t, spec);
	if (task_kind(spec->id) == TASK_APPLY)
		add_behind(t, spec, ports);
}

bool task_tables_is_stale(const struct task_tables *t,
			  const struct task_spec *spec,
			  const struct task_ports *ports)
{
	const struct catalog_table *table;
	size_t n = 0;

	for (size_t i = 0; (table = catalog_at(spec->catalog, i)); i++) {
		if (!is_table_wanted(t, spec, ports, table))
			continue;
		if (!task_tables_find(t, table->table->id))
			return true;
		n++;
	}
	return n != t->n;
}

bool task_tables_may_load_more(const struct task_tables *t,
			       const struct task_ports *ports)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->list[i].is_load_put_off &&
		    ports->may_load(ports->ctx, t->list[i].table->id))
			return true;
	return false;
}

void task_tables_free(struct task_tables *t)
{
	clear_list(t);
	free(t->left_out);
	arena_free(&t->arena);
	free(t->paused);
	free(t->paused_names);
	*t = (struct task_tables){0};
}

void task_tables_leave_out(struct task_tables *t, uint32_t table_id)
{
	if (is_left_out(t, table_id))
		return;
	CHECK(t->n_left_out < LIMIT_TABLES);
	t->left_out = mem_grow(t->left_out,
			       (t->n_left_out + 1) * sizeof *t->left_out);
	t->left_out[t->n_left_out++] = table_id;
}

void task_tables_let_in(struct task_tables *t, uint32_t table_id)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_left_out; i++)
		if (t->left_out[i] != table_id)
			t->left_out[n++] = t->left_out[i];
	t->n_left_out = n;
}

const struct connector_table *task_tables_about(const struct task_tables *t,
						const struct err *e)
{
	for (size_t i = 0; i < t->n; i++)
		if (err_is_about(e, t->list[i].side->table))
			return &t->list[i];
	return NULL;
}

const struct connector_table *task_tables_find(const struct task_tables *t,
					       uint32_t table_id)
{
	size_t from = 0, to = t->n;

	/* The list is in the catalog's order, which is by ID. */
	while (from < to) {
		const size_t at = from + (to - from) / 2;
		const uint32_t id = t->list[at].table->id;

		if (id == table_id)
			return &t->list[at];
		if (id < table_id)
			from = at + 1;
		else
			to = at;
	}
	return NULL;
}

const struct connector_table *task_tables_behind(const struct task_tables *t,
						 uint32_t table_id)
{
	for (size_t i = t->n; i < t->n + t->n_behind; i++)
		if (t->list[i].table->id == table_id)
			return &t->list[i];
	return NULL;
}

bool task_has_loaded(const struct task_spec *spec,
		     const struct task_ports *ports, uint32_t connection_id,
		     uint32_t table_id, uint64_t *index)
{
	const struct connector *connector =
		task_connector(spec, ports, connection_id);
	struct value_buf position = {0};

	*index = 0;
	if (!connector || !connector->capture.has_loaded)
		return true;
	*index = task_position(ports, connection_id, &position);
	bool has = connector->capture.has_loaded(value_buf_view(&position),
						 table_id);
	value_buf_free(&position);
	return has;
}

bool task_owes(const struct task_spec *spec, const struct task_ports *ports,
	       uint32_t table_id, const Synod__Definition__Side *side)
{
	const struct connector *k =
		task_connector(spec, ports, side->connection_id);
	struct value_buf position = {0};

	if (!k || !k->capture.owes)
		return false;
	task_position(ports, side->connection_id, &position);
	bool is_owed = k->capture.owes(value_buf_view(&position), table_id,
				       resend_stamp(side));
	value_buf_free(&position);
	return is_owed;
}

bool task_has_gap(const struct task_spec *spec, const struct task_ports *ports,
		  uint32_t table_id, connection_set sources)
{
	if (ports->has_gap)
		return ports->has_gap(ports->ctx, table_id, sources);
	const Synod__Definition__Sync *sync =
		catalog_sync(spec->catalog, task_sync(spec->id));
	const struct catalog_table *table =
		catalog_current(spec->catalog, table_id);

	if (table_id)
		sources &= table ? table->sources : 0;
	for (size_t i = 0; sync && i < sync->n_connection_ids; i++) {
		const uint32_t id = sync->connection_ids[i];
		const Synod__Definition__Side any = {.connection_id = id};

		if ((sources & catalog_bit(id)) &&
		    task_owes(spec, ports, table_id,
			      table ? catalog_side(table, id) : &any))
			return true;
	}
	return false;
}

bool task_has_to_load(const struct task_spec *spec,
		      const struct task_ports *ports, uint32_t table_id,
		      const Synod__Definition__Side *side)
{
	uint64_t index;

	return task_owes(spec, ports, table_id, side) ||
	       !task_has_loaded(spec, ports, side->connection_id, table_id,
				&index);
}
