/* The include and exclude lists of databases, schemas and tables. */
#include "node/import/tables.h"

#include <string.h>
#include <strings.h>

#include "node/define/common/names.h"

/* A list stops at one name beyond the limit, which marks it as too long. */
enum { NAMES_LIMIT = 2048, NAMES_MAX = NAMES_LIMIT + 1 };

static const struct table_name everything = {"*", "*", "*"};

bool import_covers(struct table_name wide, struct table_name narrow)
{
	return pattern_covers(wide.schema, narrow.schema) &&
	       pattern_covers(wide.table, narrow.table);
}

bool import_overlaps(struct table_name a, struct table_name b)
{
	return pattern_overlaps(a.schema, b.schema) &&
	       pattern_overlaps(a.table, b.table);
}

static bool is_pattern(struct table_name name)
{
	return names_is_pattern(name.schema) || names_is_pattern(name.table);
}

static bool is_same(struct table_name a, struct table_name b)
{
	return strcasecmp(a.schema, b.schema) == 0 &&
	       strcasecmp(a.table, b.table) == 0 &&
	       strcasecmp(a.column, b.column) == 0;
}

/* Afterward, the name is in the list once, at the index or before it. */
static void insert_name(struct import_translation *t, struct table_names *names,
			size_t index, struct table_name name)
{
	for (size_t i = 0; i < names->n; i++) {
		if (!is_same(names->items[i], name))
			continue;
		for (; i > index; i--) {
			name = names->items[i];
			names->items[i] = names->items[i - 1];
			names->items[i - 1] = name;
		}
		return;
	}
	if (names->n == NAMES_MAX) {
		names->is_incomplete = true;
		return;
	}
	/* The capacity is the next power of two. */
	if ((names->n & (names->n - 1)) == 0)
		names->items = arena_widen(t->arena, names->items, names->n,
					   names->n + 1, sizeof *names->items);
	memmove(names->items + index + 1, names->items + index,
		(names->n++ - index) * sizeof *names->items);
	names->items[index] = name;
}

static void add_name(struct import_translation *t, struct table_names *names,
		     struct table_name name)
{
	insert_name(t, names, names->n, name);
}

static void convert_item(struct import_translation *t, struct import_option *o,
			 const char *regex, size_t n_parts,
			 struct table_names *names)
{
	struct pattern_list found = {0};
	const enum pattern_fit fit =
		pattern_convert(regex, n_parts, t->arena, &found);

	names->is_incomplete |= fit == PATTERN_NONE;
	if (fit == PATTERN_NONE)
		import_mark(
			t, o, IMPORT_UNSUPPORTED,
			"'%s' cannot be written with * as the only wildcard, "
			"so list the names that it matches",
			regex);
	else if (found.n == 0)
		import_mark(
			t, o, IMPORT_DIFFERS,
			"'%s' was omitted because it cannot match a name of %zu parts",
			regex, n_parts);
	else if (fit == PATTERN_WIDER)
		import_mark(t, o, IMPORT_DIFFERS,
			    "'%s' became '%s', which can match more names",
			    regex, pattern_list_join(&found, "', '", t->arena));
	for (size_t i = 0; i < found.n; i++) {
		const struct pattern_list parts =
			import_split(t, found.items[i], ".");

		if (parts.n == n_parts)
			add_name(t, names,
				 (struct table_name){
					 parts.items[0],
					 n_parts > 1 ? parts.items[1] : "*",
					 n_parts > 2 ? parts.items[2] : "*"});
	}
}

struct table_names import_names(struct import_translation *t,
				struct import_option *o, size_t n_parts)
{
	const struct pattern_list list =
		pattern_split(o ? o->value : "", t->arena);
	struct table_names names = {0};

	for (size_t i = 0; i < list.n && names.n < NAMES_MAX; i++)
		convert_item(t, o, list.items[i], n_parts, &names);
	names.is_incomplete |= names.n == NAMES_MAX;
	if (names.n == NAMES_MAX)
		import_mark(t, o, IMPORT_UNSUPPORTED,
			    "it lists more than %d names; use patterns",
			    NAMES_LIMIT);
	return names;
}

/* The narrower of two patterns, or NULL if neither covers the other. */
static const char *narrower(const char *a, const char *b)
{
	return pattern_covers(b, a) ? a : pattern_covers(a, b) ? b : NULL;
}

static bool is_excluded(const struct table_selection *s, struct table_name name)
{
	for (size_t i = 0; i < s->excluded.n; i++)
		if (import_covers(s->excluded.items[i], name))
			return true;
	return false;
}

void import_single_out(struct import_translation *t,
		       struct table_selection *selection,
		       struct table_name name)
{
	struct table_names *list = &selection->included;

	for (size_t i = 0; i < list->n; i++) {
		const struct table_name part = {
			narrower(list->items[i].schema, name.schema),
			narrower(list->items[i].table, name.table), "*"};

		/* An entry without a wildcard must exist, which is only known
		 * if the connector's configuration has the whole name. */
		if (part.schema && part.table &&
		    !is_excluded(selection, part) &&
		    (is_pattern(part) || !is_pattern(name)))
			insert_name(t, list, i, part);
	}
}

/* Outside PostgreSQL, a connection needs the name of its database. A list of
 * tables such as `shop.*` names it only as the start of a name. */
static const char *database_of(struct import_translation *t,
			       struct import_option *o, const char *pattern)
{
	const size_t len = strcspn(pattern, "*");

	if (!pattern[len])
		return pattern;
	if (len && !pattern[len + 1] && o &&
	    !strstr(o->name, "database.include"))
		return arena_text(t->arena, pattern, len);
	import_require(t, t->source, "database", "database.include.list");
	return "FILL_IN(database)";
}

static void include(struct import_translation *t, struct table_selection *s,
		    struct import_option *origin, struct table_name name)
{
	if (t->type != SOURCE_POSTGRESQL)
		name.schema = database_of(t, origin, name.schema);
	/* A wildcard for the schema does not match `public` in a definition. */
	const struct table_name in_public = {"public", name.table, "*"};

	if (t->type == SOURCE_POSTGRESQL && names_is_pattern(name.schema) &&
	    pattern_covers(name.schema, "public") && !is_excluded(s, in_public))
		add_name(t, &s->included, in_public);
	if (!is_excluded(s, name))
		add_name(t, &s->included, name);
}

static struct table_names names_or_all(struct import_translation *t,
				       struct import_option *o, size_t n_parts)
{
	struct table_names names = import_names(t, o, n_parts);

	if (!o)
		add_name(t, &names, everything);
	import_mark(t, o, IMPORT_TRANSLATED, "the sync's `tables`");
	return names;
}

static void select_included(struct import_translation *t,
			    struct table_selection *s,
			    struct import_option *of_schemas,
			    struct import_option *of_tables)
{
	const struct table_names schemas = names_or_all(t, of_schemas, 1);
	const struct table_names tables = names_or_all(t, of_tables, 2);

	for (size_t i = 0;
	     i < tables.n * schemas.n && s->included.n < NAMES_MAX; i++) {
		struct table_name name = tables.items[i / schemas.n];
		const char *schema = schemas.items[i % schemas.n].schema;
		const char *both = narrower(name.schema, schema);

		if (!both && pattern_overlaps(name.schema, schema))
			import_mark(
				t, of_tables, IMPORT_DIFFERS,
				"'%s.%s' was omitted because it cannot be combined with '%s'",
				name.schema, name.table, schema);
		struct import_option *origin =
			both == name.schema ? of_tables : of_schemas;

		name.schema = both;
		if (both)
			include(t, s, origin, name);
	}
	if (s->included.n == NAMES_MAX)
		import_mark(t, of_tables ? of_tables : of_schemas,
			    IMPORT_UNSUPPORTED,
			    "it selects more than %d names; use patterns",
			    NAMES_LIMIT);
}

static void select_excluded(struct import_translation *t,
			    struct table_selection *s, struct import_option *o,
			    size_t n_parts)
{
	const struct table_names names = import_names(t, o, n_parts);

	s->excluded.is_incomplete |= names.is_incomplete;
	for (size_t i = 0; i < names.n; i++)
		add_name(t, &s->excluded, names.items[i]);
	import_mark(t, o, IMPORT_TRANSLATED,
		    "the sync's `tables` and `except`");
}

/* The `tables` and `except` of the sync that has the table. */
static json_t *sync_of(struct import_translation *t, struct table_name name)
{
	return import_member(t->databases,
			     t->type == SOURCE_POSTGRESQL ? "" : name.schema,
			     json_pack("{s:[]}", "tables"));
}

static json_t *written_name(struct import_translation *t, const char *schema,
			    const char *table)
{
	return json_string(t->type == SOURCE_POSTGRESQL
				   ? import_format(t, "%s.%s", schema, table)
				   : table);
}

static void add_once(json_t *list, json_t *item)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_equal(json_array_get(list, i), item)) {
			json_decref(item);
			return;
		}
	json_array_append_new(list, item);
}

static void write_except(struct import_translation *t,
			 const struct table_names *list,
			 struct table_name pattern, json_t *sync)
{
	for (size_t i = 0; i < list->n; i++) {
		const struct table_name name = list->items[i];

		if (!import_overlaps(name, pattern))
			continue;
		add_once(import_member(sync, "except", json_array()),
			 written_name(t,
				      strcmp(pattern.schema, "public") == 0
					      ? "public"
					      : name.schema,
				      name.table));
	}
}

static void write_table(struct import_translation *t,
			const struct table_selection *s,
			const struct column_rules *rules,
			struct table_name name)
{
	json_t *text = written_name(t, name.schema, name.table);
	json_t *entry = json_pack("{s:o}", "table", text);

	if (import_columns(t, rules, name, entry)) {
		json_t *sync = sync_of(t, name);
		const bool is_plain = json_object_size(entry) == 1 &&
				      strcmp(name.table, "all") != 0;

		json_array_append(json_object_get(sync, "tables"),
				  is_plain ? text : entry);
		/* Debezium's lists ignore case, and may name absent columns. */
		if (is_pattern(name))
			write_except(t, &s->excluded, name, sync);
		else if (t->type != SOURCE_MONGODB)
			json_object_set_new(sync, "names",
					    json_string("alike"));
		if (!is_pattern(name))
			json_object_set_new(sync, "missing_tables",
					    json_string("wait"));
		/* Nothing may be published that Debezium has excluded. */
		if (is_pattern(name) && s->excluded.is_incomplete)
			add_once(import_member(sync, "except", json_array()),
				 json_string("FILL_IN(tables)"));
	}
	json_decref(entry);
}

/* Replaces the patterns that together match every table with `all`. */
static void shorten(struct import_translation *t, json_t *tables)
{
	json_t *all = t->type == SOURCE_POSTGRESQL
			      ? json_pack("[s,s]", "public.*", "*.*")
			      : json_pack("[s]", "*");

	if (json_equal(tables, all)) {
		json_array_clear(tables);
		json_array_append_new(tables, json_string("all"));
	}
	json_decref(all);
}

static void note_new_tables(struct import_translation *t,
			    const struct table_names *included)
{
	bool has_pattern = false;

	for (size_t i = 0; i < included->n; i++)
		has_pattern |= is_pattern(included->items[i]);
	if (has_pattern)
		import_note(
			t, "(new tables)", IMPORT_DEFAULT,
			"a new table or partition joins within 30 s, with its rows of that time as `r` events; "
			"create it ahead of its first write to get every change");
}

void import_tables(struct import_translation *t)
{
	const char *schema =
		t->type == SOURCE_POSTGRESQL ? "schema" : "database";
	const char *table = t->type == SOURCE_MONGODB ? "collection" : "table";
	struct table_selection s = {0};
	const char *database = NULL;
	json_t *sync = NULL;

	select_excluded(t, &s, import_get(t, "%s.exclude.list", schema), 1);
	select_excluded(t, &s, import_get(t, "%s.exclude.list", table), 2);
	select_included(t, &s, import_get(t, "%s.include.list", schema),
			import_get(t, "%s.include.list", table));
	const struct column_rules *rules = import_column_rules(t, &s);

	for (size_t i = 0; i < s.included.n; i++)
		write_table(t, &s, rules, s.included.items[i]);
	note_new_tables(t, &s.included);
	if (s.included.is_incomplete) {
		json_object_clear(t->databases);
		import_note(t, "(tables)", IMPORT_UNSUPPORTED,
			    "the lists name too many tables; use patterns");
	}
	json_object_foreach(t->databases, database, sync)
		shorten(t, json_object_get(sync, "tables"));
	if (json_object_size(t->databases))
		return;
	sync = sync_of(t, (struct table_name){.schema = "FILL_IN(database)"});
	json_object_del(sync, "tables");
	import_require(t, sync, "tables",
		       import_format(t, "%s.include.list", table));
}
