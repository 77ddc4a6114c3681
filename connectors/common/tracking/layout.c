#include "connectors/common/tracking/layout.h"

#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/common/schema/kept.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/session/option.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

/* A table that is built field by field. */
struct layout_draft {
	struct arena *arena;
	struct connector_table out;
	Synod__Definition__Table *table;
	Synod__Definition__Side *side;
	struct origin_column *origins;
};

size_t layout_count_keys(const Synod__Definition__Table *t)
{
	size_t n = 0;

	while (n < t->n_fields && t->fields[n]->is_key)
		n++;
	return n;
}

const char *layout_final_name(const Synod__Definition__Side *side)
{
	return side->replaces[0] ? side->replaces : side->table;
}

bool layout_is_outdated(const struct connector_table *t)
{
	return t->is_superseded ||
	       (t->definition && !lookup_sync_of(t->definition, t->table->id));
}

enum value_type layout_column_type(enum tracking_column column)
{
	if (column == TRACKING_DELETED)
		return VALUE_BOOL;
	return column == TRACKING_INDEX ? VALUE_INT64 : VALUE_TIMESTAMP;
}

/* Begins a table like t without fields, with room for n of them. */
static struct layout_draft begin_draft(const struct connector_table *t,
				       size_t n, struct arena *arena)
{
	struct layout_draft d = {
		.arena = arena,
		.out = *t,
		.table = arena_copy(arena, t->table, sizeof *t->table),
		.side = arena_copy(arena, t->side, sizeof *t->side),
		.origins = arena_zero(arena, n + 1, sizeof *d.origins)};

	d.table->fields = arena_zero(arena, n, sizeof(void *));
	d.side->columns = arena_zero(arena, n, sizeof(char *));
	d.table->n_fields = d.side->n_columns = 0;
	d.out.table = d.table;
	d.out.side = d.side;
	if (t->origin) {
		struct origin_table *origin =
			arena_copy(arena, t->origin, sizeof *origin);

		origin->columns = d.origins;
		d.out.origin = origin;
	}
	return d;
}

static Synod__Definition__Field *copy_field(struct layout_draft *d,
					    const struct connector_table *t,
					    size_t field)
{
	const size_t at = d->table->n_fields++;

	if (t->origin)
		d->origins[at] = t->origin->columns[field];
	d->side->columns[d->side->n_columns++] = t->side->columns[field];
	d->table->fields[at] = arena_copy(d->arena, t->table->fields[field],
					  sizeof(Synod__Definition__Field));
	return d->table->fields[at];
}

static void add_field(struct layout_draft *d, const char *name,
		      enum value_type type, bool is_key)
{
	Synod__Definition__Field *f = arena_alloc(d->arena, sizeof *f);
	const size_t at = d->table->n_fields++;

	synod__definition__field__init(f);
	f->name = arena_strdup(d->arena, name);
	f->type = type;
	f->is_key = is_key;
	f->is_nullable = !is_key;
	d->table->fields[at] = f;
	d->side->columns[d->side->n_columns++] = f->name;
	d->origins[at] =
		(struct origin_column){.native = "",
				       .is_nullable = !is_key,
				       .place = UINT16_MAX + (uint32_t)at};
}

struct connector_table layout_widen(const struct connector_table *t,
				    const char *const columns[TRACKING__N],
				    struct arena *arena)
{
	if (keyless_is(t->table))
		return *t;
	struct layout_draft d =
		begin_draft(t, t->table->n_fields + TRACKING__N, arena);

	for (size_t i = 0; i < t->table->n_fields; i++)
		(void)copy_field(&d, t, i);
	for (enum tracking_column i = 0; i < TRACKING__N; i++)
		if (columns[i])
			add_field(&d, columns[i], layout_column_type(i), false);
	/* A target that adds its columns itself gives this to existing rows. */
	for (size_t i = t->table->n_fields; i < d.table->n_fields; i++)
		if (d.table->fields[i]->type == VALUE_BOOL)
			d.origins[i].preset = "false";
	return d.out;
}

/* Begins a table that has no filters, flags or other sides. */
static struct layout_draft begin_own(const struct connector_table *like,
				     size_t n, const char *name,
				     struct arena *arena)
{
	Synod__Definition__Table table;
	Synod__Definition__Side side;

	synod__definition__table__init(&table);
	synod__definition__side__init(&side);
	table.name = side.table = arena_strdup(arena, name);
	side.is_target = true;
	struct connector_table empty = *like;

	empty.table = &table;
	empty.side = &side;
	empty.condition = NULL;
	struct layout_draft d = begin_draft(&empty, n, arena);

	d.table->sides = arena_copy(arena, &d.side, sizeof(void *));
	d.table->n_sides = 1;
	return d;
}

/* A connector without SQL moves only the fields that it knows, so a dropped
 * column must remain a field for the old versions to keep its values. */
static bool must_stay_field(const struct connector *k,
			    const struct connector_table *t, size_t field)
{
	const Synod__Definition__Field *f = t->table->fields[field];

	if (!k->traits.takes_what_comes || !kept_is_dropped(f) ||
	    lookup_is_ignored(t->table->sides[0], f->name))
		return false;
	for (size_t i = 0; i < t->side->n_cleared; i++)
		if (strcasecmp(t->side->cleared[i], f->name) == 0)
			return false;
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (strcasecmp(t->side->columns[i], f->name) == 0 ||
		    (i > field &&
		     strcasecmp(t->table->fields[i]->name, f->name) == 0))
			return false;
	return true;
}

struct connector_table layout_history(const struct connector *k,
				      const struct tracking_options *o,
				      const struct connector_table *t,
				      struct arena *arena)
{
	const Synod__Definition__Side *side = t->side;
	const size_t n_keys = layout_count_keys(t->table);
	struct layout_draft d = begin_own(
		t, t->table->n_fields + LAYOUT_PERIOD_FIELDS,
		tracking_history_name(o, layout_final_name(side), arena),
		arena);

	d.table->id = TRACKING_FIRST_ID + t->table->id;
	d.side->connection_id = side->connection_id;
	d.side->cleared = side->cleared;
	d.side->n_cleared = side->n_cleared;
	if (side->former[0])
		d.side->former = arena_strdup(
			arena, tracking_history_name(o, side->former, arena));
	for (size_t i = 0; i < n_keys; i++)
		copy_field(&d, t, i)->is_counted = false;
	add_field(&d, TRACKING_VALID_TO, VALUE_TIMESTAMP, true);
	add_field(&d, TRACKING_VALID_FROM, VALUE_TIMESTAMP, false);
	d.origins[n_keys].place += LAYOUT_PERIOD_FIELDS; /* It comes last. */
	for (size_t i = n_keys; i < t->table->n_fields; i++) {
		Synod__Definition__Field *f = copy_field(&d, t, i);

		f->is_nullable = true;
		if (!must_stay_field(k, t, i))
			continue;
		f->is_retired = false;
		d.side->columns[d.side->n_columns - 1] = f->name;
	}
	return d.out;
}

/* Without a session of the target, a table commits by itself, and two tasks
 * would keep invalidating each other's commits. Each gets its own table. */
struct connector_table layout_clock(const struct connector *k,
				    const struct connector_target *target,
				    const char *task, struct arena *arena)
{
	const struct option_source options = {target, k->options};
	const struct ddl_writer w = {.dialect = k->kind, .arena = arena};
	const struct origin_table origin = {
		.type = "",
		.database = "",
		.schema = "",
		.table = task && !k->apply.sql.open_reader
				 ? schema_text(arena, TRACKING_CLOCK "_%08x",
					       (unsigned)digest64(task,
								  strlen(task)))
				 : TRACKING_CLOCK};
	const char *name =
		k->kind == NATIVE_POSTGRES
			? writer_text(&w, "{%s}." TRACKING_CLOCK,
				      option_find(&options, "schema"))
			: origin.table;
	struct layout_draft d = begin_own(
		&(struct connector_table){
			.origin = arena_copy(arena, &origin, sizeof origin)},
		CLOCK__N, name, arena);

	d.table->id = TRACKING_FIRST_ID;
	d.side->connection_id = target->connection->id;
	add_field(&d, "task", VALUE_TEXT, true);
	add_field(&d, "log_index", VALUE_INT64, false);
	add_field(&d, "last_time", VALUE_TIMESTAMP, false);
	add_field(&d, "previous_time", VALUE_TIMESTAMP, false);
	add_field(&d, "table_ids", VALUE_TEXT, false);
	return d.out;
}
