#include "connectors/common/tracking/catalog.h"

#include <string.h>

#include "connectors/common/schema/model.h"
#include "connectors/interface/connector.h"

static struct tracking_options options_of(const struct connector_target *t)
{
	return tracking_options_of(tracking_wrapped(t), t->connection);
}

static void hide_columns(const struct connector_target *t,
			 struct connector_schema *s, struct arena *arena)
{
	const struct tracking_options o = options_of(t);
	struct connector_column *kept = arena_zero(arena, s->n, sizeof *kept);
	size_t n = 0;

	for (size_t i = 0; i < s->n; i++)
		if (!tracking_is_column(&o, s->columns[i].name))
			kept[n++] = s->columns[i];
	s->columns = kept;
	s->n = n;
}

int tracking_describe(const struct connector_target *t, const char *name,
		      struct arena *arena, struct connector_schema *out,
		      struct err *e)
{
	const int rc = tracking_wrapped(t)->describe(t, name, arena, out, e);

	if (rc == 0)
		hide_columns(t, out, arena);
	return rc;
}

int tracking_describe_all(const struct connector_target *t,
			  struct connector_look *looks, size_t n,
			  struct arena *arena, struct err *e)
{
	const int rc = tracking_wrapped(t)->describe_all(t, looks, n, arena, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		if (!looks[i].code)
			hide_columns(t, &looks[i].schema, arena);
	return rc;
}

/* Is it the clock, or the history table of one of `all`? */
static bool is_added_table(const struct tracking_options *o, const char *name,
			   struct name_list all, struct arena *arena)
{
	if (!o->history_tables)
		return false;
	if (strstr(name, TRACKING_CLOCK))
		return true;
	const char *suffix = NULL;

	for (const char *at = name;
	     *at && (at = strstr(at, o->history_suffix));)
		suffix = at++;
	if (!suffix)
		return false;
	const char *table =
		schema_text(arena, "%.*s%s", (int)(suffix - name), name,
			    suffix + strlen(o->history_suffix));

	return tracking_selects(o, table) && name_list_has(all, table) &&
	       strcmp(tracking_history_name(o, table, arena), name) == 0;
}

/* Returns the names that are not those of added tables. */
static struct name_list hide_tables(const struct tracking_options *o,
				    struct name_list all, struct arena *arena)
{
	struct name_list kept = {0};

	for (size_t i = 0; i < all.n; i++)
		if (!is_added_table(o, all.names[i], all, arena))
			name_list_add(&kept, all.names[i], arena);
	return kept;
}

int tracking_tables(const struct connector_target *t, struct arena *arena,
		    const char **names, size_t max, struct err *e)
{
	const struct tracking_options o = options_of(t);
	const int n = tracking_wrapped(t)->tables(t, arena, names, max, e);

	/* A full list tells the caller that there may be more. */
	if (n <= 0 || (size_t)n >= max)
		return n;
	const struct name_list kept =
		hide_tables(&o, (struct name_list){names, (size_t)n}, arena);

	for (size_t i = 0; i < kept.n; i++)
		names[i] = kept.names[i];
	return (int)kept.n;
}

/* An index that a user has put on an added column is hidden with it. */
static bool is_of_added_column(const struct tracking_options *o,
			       const struct schema_object *object)
{
	if (!object->table[0])
		return false;
	for (size_t i = 0; i < object->columns.n; i++)
		if (tracking_is_column(o, object->columns.names[i]))
			return true;
	return object->kind >= OBJECT_COLUMN &&
	       object->kind <= OBJECT_IDENTITY &&
	       tracking_is_column(o, object->name);
}

int tracking_read_model(const struct connector_target *t,
			const struct schema_query *q, struct schema_model *out,
			struct err *e)
{
	const struct tracking_options o = options_of(t);
	const int rc = tracking_wrapped(t)->alter.read(t, q, out, e);
	const char *previous = "";
	size_t n = 0;

	if (rc)
		return rc;
	for (size_t i = 0; i < out->n; i++) {
		struct schema_object object = out->objects[i];

		if (is_of_added_column(&o, &object))
			continue;
		/* A column names its predecessor, which may be hidden now. */
		if (object.kind == OBJECT_COLUMN) {
			if (tracking_is_column(&o, object.parent))
				object.parent = previous;
			previous = object.name;
		}
		out->objects[n++] = object;
	}
	out->n = n;
	out->tables = hide_tables(&o, out->tables, out->arena);
	return 0;
}
