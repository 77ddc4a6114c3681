#include "node/task/reconcile/repair/restore_past.h"

#include <stdlib.h>

#include "base/advice.h"
#include "node/task/condition.h"
#include "node/task/history/history.h"
#include "node/task/reconcile/repair/restore_parents.h"
#include "proto/comparison.h"

enum { PAST_PAGE_KEYS = 2000, PAST_PAGE_BYTES = 8 << 20 };

struct restore_past {
	const struct catalog_table *table;
	struct row_history *history;
	bool is_scanned;
	struct cascade_keys cascades; /* that a source does not log */
	struct arena schema;          /* of those */
	struct restore_parents *parents;
	Synod__Definition__Side *filter; /* NULL: none */
	struct connector_table filtered; /* has its expression */
	struct repair_key keys[PAST_PAGE_KEYS];
	struct arena arena; /* of the keys */
};

/* -- opening --------------------------------------------------------------- */
static int check_kept_rows(const struct catalog_table *t, struct err *e)
{
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *s = t->table->sides[i];

		if (s->is_source && s->keeps_left &&
		    (s->n_where || s->condition[0]))
			return err_set(
				e, ERR_REFUSED,
				"with `on_leave: keep`, the change log does not show when a row left the sync's filter; "
				"restore the table from a database backup");
	}
	return 0;
}

static bool has_silent_cascades(const struct repair_spec *spec,
				const struct catalog_table *t)
{
	for (connection_set s = t->sources; s; s &= s - 1)
		if (!catalog_tells_cascades(spec->spec->catalog,
					    connection_first(s)))
			return true;
	return false;
}

/* A row that such a source changes by a foreign key looks unchanged in the log.
 * All sides have those foreign keys, so this one is asked. */
static int find_silent_cascades(const struct repair_spec *spec,
				struct restore_past *p,
				struct history_query *query, struct err *e)
{
	const struct compare_side side = {.connector = spec->spec->connector,
					  .target = spec->spec->target,
					  .table = spec->table};

	if (has_silent_cascades(spec, p->table) &&
	    cascade_keys_find(&side, &p->schema, &p->cascades, e))
		return e->code;
	query->wants_all = p->cascades.n > 0;
	p->parents = restore_parents_new(&side, &p->cascades, query);
	return 0;
}

static int open_past_filter(const struct repair_spec *spec,
			    struct restore_past *p, struct err *e)
{
	if (spec->filter.len == 0)
		return 0;
	p->filter = synod__definition__side__unpack(NULL, spec->filter.len,
						    spec->filter.data);
	if (!p->filter || p->filter->n_columns > p->table->table->n_fields)
		return err_set(e, ERR_INVALID,
			       "the condition does not fit the table any more; "
			       "run the command again");
	p->filtered = (struct connector_table){.table = p->table->table,
					       .side = p->filter};
	condition_open(&p->filtered, spec->spec->scripts);
	return 0;
}

int restore_past_open(const struct repair_spec *spec, struct restore_past **out,
		      struct err *e)
{
	if (!spec->ports->history)
		return err_set(
			e, ERR_REFUSED,
			"its task cannot read the change log" ADVICE_BUG);
	struct restore_past *p = mem_zero(1, sizeof *p);

	p->table = catalog_table(spec->spec->catalog, spec->table->table->id);
	arena_init(&p->arena, 65536);
	arena_init(&p->schema, 16384);
	struct history_query query = {.log = spec->ports->history,
				      .catalog = spec->spec->catalog,
				      .table_id = p->table->table->id,
				      .scratch = spec->spec->scratch,
				      .at.time_us = spec->restore->at_us,
				      .wants_content = true};

	if (check_kept_rows(p->table, e) || open_past_filter(spec, p, e) ||
	    find_silent_cascades(spec, p, &query, e) ||
	    history_open(&query, &p->history, e))
		goto fail;
	*out = p;
	return 0;
fail:
	restore_past_close(p);
	return e->code;
}

void restore_past_close(struct restore_past *p)
{
	if (!p)
		return;
	history_close(p->history);
	restore_parents_free(p->parents);
	arena_free(&p->schema);
	condition_close(&p->filtered);
	if (p->filter)
		synod__definition__side__free_unpacked(p->filter, NULL);
	arena_free(&p->arena);
	free(p);
}

/* -- keys ------------------------------------------------------------------ */
static int scan_past(struct restore_past *p, struct err *e)
{
	struct err why = {0};
	int rc = history_step(p->history, e);

	if (rc || (rc = restore_parents_step(p->parents, e)))
		return rc;
	p->is_scanned = true;
	if (p->cascades.n && !history_summary(p->history)->is_complete)
		return err_set(
			e, ERR_REFUSED,
			"a source does not log what foreign keys cascade into this table, "
			"and the change log lacks some of its rows; "
			"restore it from a database backup");
	return history_check(p->history, &why)
		       ? err_set(e, ERR_REFUSED, "%s", why.text)
		       : 1;
}

static struct repair_key make_past_key(struct restore_past *p, struct bytes key,
				       const struct history_row *row)
{
	const Synod__Definition__Table *t = p->table->table;
	const bool is_there = row->presence == HISTORY_PRESENT;
	struct repair_key out = {
		.key = {arena_copy(&p->arena, key.data, key.len), key.len}};

	if (row->presence == HISTORY_UNKNOWN)
		out.why_unknown = history_unknown_text(p->history, row->why);
	else
		out.to = image_encode(
			&(struct change_row){
				.op = is_there ? CHANGE_PATCH : CHANGE_DELETE,
				.table_id = t->id,
				.key = key,
				.values = row->values,
				.n_values =
					is_there ? (uint32_t)t->n_fields : 0},
			&p->arena);
	return out;
}

/* Adds the row, unless a cascade had deleted it by then. */
static void add_past_key(struct restore_past *p, struct bytes key,
			 const struct history_row *row, size_t *n)
{
	const enum restore_version version =
		row->presence == HISTORY_PRESENT
			? restore_parents_judge(p->parents, row->values,
						history_row_place(p->history))
			: RESTORE_VERSION_VALID;

	if (version == RESTORE_VERSION_DELETED)
		return;
	struct repair_key *out = &p->keys[(*n)++];

	*out = make_past_key(p, key, row);
	if (version == RESTORE_VERSION_STALE)
		*out = (struct repair_key){
			.key = out->key,
			.why_unknown =
				"a foreign key cascade may have changed it before that time, "
				"and its source does not log cascades"};
}

int restore_past_next(struct restore_past *p, const struct repair_key **keys,
		      size_t *n, struct err *e)
{
	struct history_row row;
	struct bytes key;
	int rc = 1;

	arena_clear(&p->arena);
	*keys = p->keys;
	*n = 0;
	if (!p->is_scanned)
		return scan_past(p, e);
	while (*n < PAST_PAGE_KEYS && p->arena.used_bytes < PAST_PAGE_BYTES &&
	       (rc = history_next(p->history, &key, &row, e)) > 0)
		add_past_key(p, key, &row, n);
	return rc < 0 ? rc : *n > 0;
}

int64_t restore_past_earliest_us(const struct restore_past *p)
{
	return p->is_scanned ? history_summary(p->history)->earliest_us : 0;
}

/* -- the filter ------------------------------------------------------------ */
static bool is_filter_met(const struct restore_past *p, const struct value *row)
{
	const Synod__Definition__Side *f = p->filter;
	const struct connector_condition *script = p->filtered.condition;
	struct err e = {0};

	if (!script) {
		const int verdict = comparison_all(
			f->where, f->n_where,
			&(struct comparison_row){row, (uint32_t)f->n_columns});

		return verdict == WHERE_TRUE || verdict == WHERE_UNKNOWN;
	}
	for (size_t i = 0; i < f->n_where; i++)
		if (!value_is_told(&row[f->where[i]->field]))
			return true;
	return script->holds(script, row, &e) == 1;
}

bool restore_past_selects(const struct restore_past *p,
			  const struct value *values, uint32_t n)
{
	if (!p->filter || n >= p->filter->n_columns)
		return !p->filter || is_filter_met(p, values);
	struct value *row = mem_zero(p->filter->n_columns, sizeof *row);

	for (size_t i = 0; i < p->filter->n_columns; i++)
		row[i] =
			i < n ? values[i] : (struct value){.state = VALUE_NULL};
	const bool is_met = is_filter_met(p, row);

	free(row);
	return is_met;
}
