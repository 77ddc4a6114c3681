#include "connectors/mysql/table.h"

#include <stdlib.h>
#include <string.h>

#include "proto/definition.pb-c.h"

enum { TABLE_ARENA_BYTES = 4096 };

static void table_free(struct table *t)
{
	arena_free(&t->arena);
	free(t);
}

void my_table_free_all(struct table_set *set)
{
	for (size_t i = 0; i < set->n; i++)
		table_free(set->list[i]);
	free(set->list);
	*set = (struct table_set){0};
}

static bool is_name(struct bytes b, const char *name)
{
	return b.len == strlen(name) && memcmp(b.data, name, b.len) == 0;
}

static bool find_map_column(const struct binlog_map *m, const char *name,
			    uint32_t *place)
{
	for (uint32_t i = 0; i < m->n; i++)
		if (is_name(m->columns[i].name, name)) {
			if (place)
				*place = i;
			return true;
		}
	return false;
}

/* Of a double(16,4): the binlog does not tell it. */
static void set_scale(const struct table_spec *spec,
		      const struct table_use *use, size_t field)
{
	struct cell_spec *cell = &use->cells[field];
	const struct layout_column *c = layout_find_field(
		&spec->tracker->tables[use->table].layout, field);

	if (!c || cell->column->type != BINLOG_DOUBLE)
		return;
	cell->scale = native_parse(NATIVE_MARIADB, c->column.native).second;
	cell->has_scale = cell->scale >= 0;
}

/* Rows of before an ALTER that the definition has followed are read as a cast
 * by way of text would have them. */
static bool was_type(const Synod__Definition__Table *t, size_t field,
		     struct cell_spec cell)
{
	const size_t was = connector_forerunner(t, field, field);

	cell.type = (enum value_type)t->fields[was]->type;
	cell.native = t->fields[was]->native;
	return was < field && !my_cell_refuses(&cell);
}

/* Under a provisional layout, the definition has the types of a later moment.
 * The ALTER that gives the column its type has the table resynchronized. */
static bool is_before_retype(const struct table_spec *spec, size_t table,
			     size_t field)
{
	const struct tracked_table *tracked = &spec->tracker->tables[table];

	return tracked->provisional_until && !tracked->is_pending &&
	       layout_is_reported(spec->tracker->setup) &&
	       !spec->tables[table].table->fields[field]->is_key;
}

static int match_field(const struct table *t, const struct table_spec *spec,
		       struct table_use *use, size_t field, struct err *e)
{
	const struct connector_table *planned = &spec->tables[use->table];
	const char *path = planned->side->table;
	const char *name = planned->side->columns[field];
	const uint16_t place = use->match.places[field];
	struct cell_spec *cell = &use->cells[field];

	*cell = (struct cell_spec){
		.type = (enum value_type)planned->table->fields[field]->type,
		.native = planned->table->fields[field]->native};
	if (place >= TRACKER_NULL)
		return planned->table->fields[field]->is_key
			       ? connector_column_gone(path, name, e)
			       : 0;
	cell->column = &t->map.columns[place];
	const struct charset_number *number =
		my_charset_number(spec->charsets, cell->column->collation);
	cell->charset = number ? number->charset : NULL;
	cell->charset_name = number ? number->name : NULL;
	set_scale(spec, use, field);
	const char *why = my_cell_refuses(cell);
	if (why && was_type(planned->table, field, *cell))
		return 0;
	if (why && is_before_retype(spec, use->table, field)) {
		use->match.places[field] = TRACKER_ABSENT;
		use->match.has_lost = true;
		cell->column = NULL;
		return 0;
	}
	return why ? err_set_about(e, ERR_SCHEMA, path, name,
				   "table %s: column %s: %s", path, name, why)
		   : 0;
}

int my_table_match(const struct table *t, const struct table_spec *spec,
		   struct table_use *use, struct err *e)
{
	const size_t n = spec->tables[use->table].table->n_fields;
	int error = 0;

	tracker_match(spec->tracker, use->table, t->names, t->map.n,
		      &use->match);
	for (size_t i = 0; i < n && !error; i++)
		error = match_field(t, spec, use, i, e);
	return error;
}

static int begin_use(struct table *t, const struct table_spec *spec,
		     struct table_use *use, struct err *e)
{
	const struct connector_table *planned = &spec->tables[use->table];
	size_t n = planned->table->n_fields;

	if (!t->map.has_names)
		return err_set_about(
			e, ERR_SCHEMA, planned->side->table, NULL,
			"table %s: the binlog does not include column names; "
			"run: SET GLOBAL binlog_row_metadata = FULL",
			planned->side->table);
	use->cells = arena_alloc(&t->arena, (n + 1) * sizeof *use->cells);
	use->match.places =
		arena_zero(&t->arena, n + 1, sizeof *use->match.places);
	t->names = arena_zero(&t->arena, t->map.n, sizeof *t->names);
	for (uint32_t i = 0; i < t->map.n; i++)
		t->names[i] = arena_text(&t->arena, t->map.columns[i].name.data,
					 t->map.columns[i].name.len);
	return 0;
}

static bool is_of(const struct binlog_map *m, const struct table_name *name)
{
	return !name->swapped_at && is_name(m->database, name->database) &&
	       (is_name(m->table, name->name) ||
		(name->former && is_name(m->table, name->former)));
}

/* In whatever database: an apply task may have been told another one before we
 * are. */
static bool is_checkpoint(const struct binlog_map *m,
			  const struct table_spec *spec)
{
	return is_name(m->table, spec->checkpoint.name);
}

static int match_checkpoint(struct table *t, const struct table_spec *spec,
			    struct err *e)
{
	if (!find_map_column(&t->map, "mark", &t->mark_at))
		t->mark_at = TABLE_NOT_YET;
	t->is_checkpoint =
		find_map_column(&t->map, "cluster", &t->cluster_at) &&
		find_map_column(&t->map, "task", &t->task_at) &&
		find_map_column(&t->map, "applied_index", &t->applied_at);
	t->is_elsewhere = !is_of(&t->map, &spec->checkpoint);
	return t->is_checkpoint || t->is_elsewhere
		       ? 0
		       : err_set(e, ERR_SCHEMA,
				 "checkpoint table %s.%s lacks its columns in "
				 "the binlog; run SET GLOBAL "
				 "binlog_row_metadata = FULL, or restore the "
				 "columns if the table was altered",
				 spec->checkpoint.database,
				 spec->checkpoint.name);
}

static bool is_ours(const struct binlog_map *m, const struct table_spec *spec)
{
	bool is = is_checkpoint(m, spec);

	for (size_t i = 0; i < spec->n && !is; i++)
		is = is_of(m, &spec->names[i]);
	return is;
}

bool my_table_is_ours(const struct table_spec *spec,
		      const struct binlog_event *map)
{
	struct binlog_map names = {0};

	return binlog_map_read_names(map, &names) || is_ours(&names, spec);
}

static int match_map(struct table *t, const struct table_spec *spec,
		     struct err *e)
{
	if (is_checkpoint(&t->map, spec))
		return match_checkpoint(t, spec, e);
	t->uses = arena_alloc(&t->arena, (spec->n + 1) * sizeof *t->uses);
	for (size_t i = 0; i < spec->n; i++) {
		if (!is_of(&t->map, &spec->names[i]))
			continue;
		struct table_use *use = &t->uses[t->n_uses++];
		*use = (struct table_use){.table = i};
		int error = begin_use(t, spec, use, e);
		if (error)
			return error;
	}
	return 0;
}

static struct table *table_new(const struct binlog_event *event)
{
	struct table *t = mem_zero(1, sizeof *t);

	t->id = event->map.table_id;
	arena_init(&t->arena, TABLE_ARENA_BYTES);
	t->body.len = event->map.body.len;
	t->body.data = arena_copy(&t->arena, event->map.body.data, t->body.len);
	return t;
}

static void drop_from_set(struct table_set *set, uint64_t id)
{
	for (size_t i = 0; i < set->n; i++)
		if (set->list[i]->id == id) {
			table_free(set->list[i]);
			set->list[i] = set->list[--set->n];
			return;
		}
}

int my_table_take(struct table_set *set, const struct table_spec *spec,
		  const struct binlog_event *map, struct err *e)
{
	const struct table *known = my_table_find(set, map->map.table_id);

	/* It is told again with every statement. */
	if (known && bytes_compare(known->body, map->map.body) == 0)
		return 0;
	drop_from_set(set, map->map.table_id);
	struct table *t = table_new(map);
	struct binlog_event kept = *map;
	kept.map.body = t->body;
	int error = binlog_map_read_names(&kept, &t->map);
	bool is_other = !error && !is_ours(&t->map, spec);
	if (!error && !is_other)
		error = binlog_map_read(&kept, &t->arena, &t->map);
	if (error)
		error = err_set(e, error,
				"the binlog has an invalid table map event; "
				"check the binlog with mysqlbinlog, and report "
				"a bug if it is intact");
	else if (!is_other)
		error = match_map(t, spec, e);
	if (error) {
		table_free(t);
		return error;
	}
	set->list = mem_grow(set->list, (set->n + 1) * sizeof(struct table *));
	set->list[set->n++] = t;
	return 0;
}

struct table *my_table_find(struct table_set *set, uint64_t id)
{
	if (set->last < set->n && set->list[set->last]->id == id)
		return set->list[set->last];
	for (size_t i = 0; i < set->n; i++)
		if (set->list[i]->id == id) {
			set->last = i;
			return set->list[i];
		}
	return NULL;
}
