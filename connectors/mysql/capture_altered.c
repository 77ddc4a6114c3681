/* Tracks the tables' columns (stream/tracker.h). The text of an ALTER says
 * which column is which. Table maps and the catalog only have names, and make
 * up for the statements that the binlog lacks: those of a copy that was swapped
 * in, of a gap, or of a session without sql_log_bin. */
#include <string.h>

#include "connectors/mysql/capture.h"
#include "connectors/mysql/reshape.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* STRICT_TRANS_TABLES and STRICT_ALL_TABLES in sql_mode. */
enum { MODE_STRICT = 3 << 21 };

/* -- the catalog ----------------------------------------------------------- */
static void observe_schema(struct capture_handle *h, size_t i,
			   struct my_schema_table *schema, uint64_t place)
{
	struct layout l = layout_begin(&h->tracker.tables[i].catalog, schema->n,
				       &h->arena);

	/* This turns JSON that was planned as text into text. */
	if (schema->n)
		(void)my_schema_match(schema, &h->setup.tables[i], NULL);
	for (; l.n < schema->n; l.n++)
		l.columns[l.n].column =
			my_schema_describe(&schema->columns[l.n]);
	tracker_observe(&h->tracker, i, &l, place);
}

/* A catalog that is ahead of the stream is judged at a later start. */
static int check_key(struct capture_handle *h, size_t i,
		     const struct my_schema_table *schema, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];

	if (!schema->n || t->side->has_old_key ||
	    tracker_is_behind(&h->tracker, i))
		return 0;
	const int rc = my_schema_has_key(schema, t, e);
	struct my_schema_table now;

	/* A DROP TABLE between two queries looks like a lost key. The stream
	 * reports it after the table's last changes. */
	if (rc && my_schema_read(&h->side, t->side->table, &h->arena, &now,
				 NULL) == ERR_NOTFOUND)
		return 0;
	return rc;
}

int my_capture_track(struct capture_handle *h, struct err *e)
{
	uint64_t place = 0;
	int rc = tracker_open(&h->tracker, &h->setup, &my_layout_dialect,
			      &h->at.tables, e);

	if (rc == 0)
		rc = my_capture_look_at_place(h, &place, e);
	for (size_t i = 0; rc == 0 && i < h->setup.n_tables; i++) {
		arena_clear(&h->arena);
		observe_schema(h, i, &h->schemas[i], place);
		if (h->schemas[i].n == 0)
			tracker_set_missing(&h->tracker, i, place);
		rc = check_key(h, i, &h->schemas[i], e);
		if (rc == 0 && h->schemas[i].n)
			rc = my_capture_find_swap(h, i, e);
	}
	return rc;
}

/* An ALTER is in the binlog a moment before information_schema shows it. SHOW
 * CREATE TABLE waits for its metadata lock, and for no weaker one. */
static int read_altered(struct capture_handle *h, size_t i, struct arena *arena,
			struct my_schema_table *out, struct err *e)
{
	MYSQL_RES *rows = NULL;
	int error = my_capture_side(h, e);

	if (!error &&
	    !my_session_query(&h->side,
			      my_sql_print(arena, "SHOW CREATE TABLE {%s.%s}",
					   h->names[i].database,
					   h->names[i].name),
			      &rows, NULL))
		mysql_free_result(rows);
	if (!error)
		error = my_capture_side(h, e);
	return error ? error
		     : my_schema_read(&h->side, h->setup.tables[i].side->table,
				      arena, out, e);
}

/* *out lives in h->arena, and has no columns if the table does not exist. */
static int observe_table(struct capture_handle *h, size_t i,
			 struct my_schema_table *out, struct err *e)
{
	uint64_t place = 0;

	arena_clear(&h->arena);
	int rc = read_altered(h, i, &h->arena, out, e);

	if (rc == ERR_NOTFOUND)
		*out = (struct my_schema_table){0};
	if (rc == 0 || rc == ERR_NOTFOUND)
		rc = my_capture_look_at_place(h, &place, e);
	if (rc == 0)
		observe_schema(h, i, out, place);
	return rc;
}

/* -- new layouts ----------------------------------------------------------- */
/* Below level 5, a table without a load is never resynchronized. */
static void miss_values(struct capture_handle *h, size_t i)
{
	const struct connector_table *t = &h->setup.tables[i];

	if (t->wants_load || lookup_rowless(t->table) ||
	    h->setup.level >= LEVEL_COMPLETE_LOG)
		my_capture_miss_one(h, i, my_missed_altered);
}

/* NOT NULL turns NULL into zero, unless a strict session rejects it. */
static bool keeps_values(const struct connector_column *was,
			 const struct connector_column *now, bool is_strict)
{
	if (was->is_nullable && !now->is_nullable &&
	    (!is_strict || now->type == VALUE_TIMESTAMP))
		return false;
	return (was->is_counted || !now->is_counted) &&
	       my_reshape_is_lossless(was, now);
}

/* s is NULL without a statement. */
static void advance_layout(struct capture_handle *h, size_t i,
			   struct layout *next, const struct statement *s)
{
	const bool is_strict = s && (h->in.event.query.sql_mode & MODE_STRICT);
	const struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);
	bool is_rewritten = false, is_converted = false;

	for (size_t j = 0; j < next->n; j++) {
		struct layout_column *c = &next->columns[j];

		if (!c->previous || !c->previous->field ||
		    (s && s->is_widening))
			continue;
		const struct connector_column *was = &c->previous->column;

		if (keeps_values(was, &c->column, is_strict)) {
			c->is_widened =
				strcmp(was->native, c->column.native) != 0;
			continue;
		}
		is_rewritten = true;
		is_converted |= !is_strict || !layout_converts_exactly(c);
	}
	if (s && is_converted)
		capture_report_rewrite(&h->setup, i);
	if (is_rewritten && (s || !(at->is_missed || position_in_resync(at))))
		miss_values(h, i);
	tracker_advance(&h->tracker, i, next);
	for (size_t j = 0; j < h->tables.n; j++)
		h->tables.list[j]->is_matched = false;
}

void my_capture_follow_catalog(struct capture_handle *h)
{
	uint64_t place = 0;
	size_t i = 0;

	if (h->stop.code || h->at.cut_pos)
		return;
	if (h->tracker.first_due != UINT64_MAX && h->at.file[0] &&
	    my_position_order(h->now.file, h->now.pos, &place))
		while (tracker_next_due(&h->tracker, place, &i)) {
			struct layout next =
				tracker_from_catalog(&h->tracker, i, &h->arena);

			advance_layout(h, i, &next, NULL);
		}
	if (h->tracker.is_moved) {
		h->is_news = true;
		h->given_ms = 0;
	}
	if (tracker_find_stop(&h->tracker, &i)) {
		h->reshaped = &h->setup.tables[i];
		h->stop.code = ERR_SCHEMA;
	} else {
		my_capture_stop_drained(h);
	}
}

/* -- statements ------------------------------------------------------------ */
/* Returns the number of fields if no column of the definition has the name. */
static size_t field_of(const struct connector_table *t, const char *name)
{
	size_t i = 0;

	while (i < t->table->n_fields &&
	       (!name[0] ||
		my_layout_dialect.compare_names(t->side->columns[i], name)))
		i++;
	return i;
}

/* While columns are known only by name, a name that passes to another column
 * brings other values. Under a provisional layout, so may any new type. */
static int judge_by_names(struct capture_handle *h, size_t i,
			  const struct clause *c, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	const size_t field = field_of(t, c->new_name);
	const bool is_synced = field < t->table->n_fields;
	const bool is_dropped = is_synced && c->kind == CLAUSE_DROP;
	const bool takes_name =
		is_synced && field_of(t, c->name) != field &&
		my_layout_dialect.compare_names(
			c->name, t->table->fields[field]->former);
	const bool is_redefined = c->kind == CLAUSE_CONVERT ||
				  (is_synced && c->kind == CLAUSE_CHANGE);

	if (is_dropped && !layout_is_reported(&h->setup))
		return err_about_gone(
			e,
			err_set_about(e, ERR_SCHEMA, t->side->table,
				      t->side->columns[field],
				      "table %s: column %s was dropped",
				      t->side->table, t->side->columns[field]));
	if (takes_name ||
	    (is_redefined && h->tracker.tables[i].provisional_until) ||
	    (is_dropped && layout_find(&h->tracker.tables[i].layout, c->name)))
		miss_values(h, i);
	return 0;
}

int my_capture_alter(struct capture_handle *h, size_t i,
		     const struct statement *s, struct err *e)
{
	const struct tracked_table *tracked = &h->tracker.tables[i];
	const struct clause *clauses = my_clause_read(s, &h->event_arena);
	const bool is_by_name =
		!s->is_widening &&
		(tracked->provisional_until || !layout_is_reported(&h->setup));
	const struct reshape_input in = {&tracked->layout, &tracked->catalog,
					 h->stream.session.flavour.is_mariadb,
					 &h->event_arena};
	struct my_schema_table now;
	int rc = observe_table(h, i, &now, e);

	for (const struct clause *c = clauses; rc == 0 && is_by_name && c;
	     c = c->next)
		rc = judge_by_names(h, i, c, e);
	if (rc == 0 && s->drops_index)
		rc = check_key(h, i, &now, e);
	if (rc)
		return rc;
	if (s->is_ignoring)
		miss_values(h, i);
	if (tracked->provisional_until)
		return 0;
	struct layout next = my_reshape(&in, clauses);

	advance_layout(h, i, &next, s);
	return 0;
}

int my_capture_doubt_layout(struct capture_handle *h, size_t i, struct err *e)
{
	const struct reshape_input in = {.was = &h->tracker.tables[i].layout,
					 .arena = &h->event_arena};
	struct layout same = my_reshape(&in, NULL);
	struct my_schema_table now;

	same.is_uncertain = true;
	advance_layout(h, i, &same, NULL);
	return observe_table(h, i, &now, e);
}

/* -- table maps ------------------------------------------------------------ */
static bool has_names(const struct table *t, const struct layout *l)
{
	for (size_t i = 0; l->n == t->map.n && i < l->n; i++)
		if (strcmp(t->names[i], l->columns[i].column.name) != 0)
			return false;
	return l->n == t->map.n;
}

/* The server's own column for a long unique index or a functional index. */
static bool is_hidden(const char *name)
{
	return strstr(name, "DB_ROW_HASH_") == name ||
	       strstr(name, "!hidden!") == name;
}

/* Could column j of the map be `was` under another name? */
static bool may_be_renamed(const struct capture_handle *h,
			   const struct table *t, size_t j,
			   const struct connector_column *was)
{
	const struct binlog_column *c = &t->map.columns[j];
	const struct charset_number *number =
		my_charset_number(h->spec.charsets, c->collation);
	const struct cell_spec cell = {
		.column = c,
		.charset = number ? number->charset : NULL,
		.charset_name = number ? number->name : NULL,
		.type = was->type,
		.native = was->native};

	for (size_t i = 0; i < t->map.n; i++)
		if (!my_layout_dialect.compare_names(t->names[i], was->name))
			return false;
	return layout_is_reported(&h->setup) && !is_hidden(t->names[j]) &&
	       c->is_nullable == was->is_nullable && !my_cell_refuses(&cell);
}

/*
 * A name that neither the layout nor the catalog has is hidden, or has gone
 * again. It is left out, unless it is in the place of a missing column. That
 * one may have been renamed twice, so it must not count as certainly dropped.
 */
static struct layout read_map_layout(struct capture_handle *h,
				     const struct table *t,
				     const struct tracked_table *tracked,
				     bool prefers_catalog)
{
	const struct layout *was = &tracked->layout;
	struct layout next = layout_begin(was, t->map.n, &h->arena);
	size_t place = 0; /* in `was`, after the last column that was found */

	for (size_t j = 0; j < t->map.n; j++) {
		const struct layout_column *old = layout_find(was, t->names[j]);
		const struct layout_column *now =
			layout_find(&tracked->catalog, t->names[j]);

		if (old)
			place = (size_t)(old - was->columns) + 1;
		if (now && (prefers_catalog || !old)) {
			next.columns[next.n++] = *now;
		} else if (old) {
			next.columns[next.n++] = *old;
		} else if (place < was->n &&
			   may_be_renamed(h, t, j,
					  &was->columns[place].column)) {
			struct connector_column c =
				was->columns[place++].column;

			c.name = t->names[j];
			c.id = 0;
			next.columns[next.n++].column = c;
		}
	}
	return next;
}

static int follow_map(struct capture_handle *h, const struct table *t, size_t i,
		      bool is_unfit, struct err *e)
{
	const struct tracked_table *tracked = &h->tracker.tables[i];
	const bool prefers_catalog = is_unfit || tracked->layout.is_uncertain;
	struct my_schema_table schema;

	if (tracked->provisional_until ||
	    (!prefers_catalog && has_names(t, &tracked->layout)))
		return 0;
	const int rc = observe_table(h, i, &schema, e);

	if (rc)
		return rc;
	struct layout next = read_map_layout(h, t, tracked, prefers_catalog);

	layout_link_names(&tracked->layout, &next);
	next.is_uncertain = false;
	if (next.n &&
	    (prefers_catalog || !layout_is_same(&tracked->layout, &next)))
		advance_layout(h, i, &next, NULL);
	return 0;
}

static int match_use(struct capture_handle *h, const struct table *t,
		     struct table_use *use, struct err *e)
{
	const bool is_unfit = my_table_match(t, &h->spec, use, NULL) != 0;
	const int rc = follow_map(h, t, use->table, is_unfit, e);

	return rc ? rc : my_table_match(t, &h->spec, use, e);
}

int my_capture_match(struct capture_handle *h, struct table *t, struct err *e)
{
	for (size_t i = 0; i < t->n_uses; i++) {
		struct table_use *use = &t->uses[i];
		const int rc = t->is_matched ? 0 : match_use(h, t, use, e);

		if (rc && rc != ERR_SCHEMA)
			return rc;
		if (h->tracker.tables[use->table].is_pending &&
		    (rc || use->match.has_added ||
		     tracker_is_blocked(&h->tracker, use->table))) {
			h->reshaped = &h->setup.tables[use->table];
			return err_set(e, ERR_SCHEMA, "table %s was altered",
				       h->reshaped->side->table);
		}
		if (rc)
			return rc;
	}
	t->is_matched = true;
	return 0;
}

/* -- reading rows ---------------------------------------------------------- */
int my_capture_may_read(struct capture_handle *h,
			const struct connector_table *t, struct err *e)
{
	const size_t i = (size_t)(t - h->setup.tables);

	if (tracker_is_behind(&h->tracker, i))
		return 0;
	const int rc = my_schema_match(&h->schemas[i], t, e);

	return rc ? rc : 1;
}

int my_capture_excuse_read(struct capture_handle *h,
			   const struct connector_table *t, int rc)
{
	struct my_schema_table now;

	if (rc != ERR_SCHEMA || !t)
		return rc;
	const size_t i = (size_t)(t - h->setup.tables);

	/* The statement may have left a snapshot open. */
	my_session_close(&h->side);
	return observe_table(h, i, &now, NULL) == 0 &&
			       tracker_is_behind(&h->tracker, i)
		       ? 0
		       : rc;
}
