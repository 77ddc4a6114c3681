#include "connectors/search/table.h"

#include "connectors/interface/declared_types.h"
#include "connectors/search/client.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum { NAME_BYTES_MAX = 255 };

static const char illegal_in_names[] = "\\/*?\"<>| ,#:";

/* -- the name of the index ------------------------------------------------- */
bool search_is_index_name(const char *name)
{
	for (const char *c = name; *c; c++)
		if ((uint8_t)*c < ' ' || (*c >= 'A' && *c <= 'Z') ||
		    strchr(illegal_in_names, *c))
			return false;
	return name[0] && !strchr("_-+.", name[0]) &&
	       strlen(name) + strlen(SEARCH_ALIAS_SUFFIX) <= NAME_BYTES_MAX;
}

static void put_legal(struct value_buf *buf, const char *text)
{
	for (; *text; text++) {
		uint8_t c = (uint8_t)*text;

		if (c >= 'A' && c <= 'Z')
			c += 'a' - 'A';
		else if (c < ' ' || strchr(illegal_in_names, c))
			c = '_';
		value_buf_put(buf, &c, 1);
	}
}

/* Returns the value of the placeholder at the start of text, or NULL. */
static const char *find_placeholder(const struct connector_table *of,
				    const char *text)
{
	const Synod__Definition__Side *source = of->table->sides[0];
	const Synod__Definition__Origin *origin = source->origin;
	const bool is_renamed = strcmp(source->table, of->side->table) != 0;

	if (strncmp(text, "{table}", strlen("{table}")) == 0)
		return origin && !is_renamed ? origin->table : of->side->table;
	if (strncmp(text, "{schema}", strlen("{schema}")) == 0)
		return origin ? origin->schema : "";
	if (strncmp(text, "{database}", strlen("{database}")) == 0)
		return origin ? origin->database : "";
	return NULL;
}

static int name_index(struct search_table *t, const char *template,
		      struct arena *arena, struct err *e)
{
	struct value_buf buf = {0};

	for (const char *at = template; *at; at++) {
		if (*at != '{') {
			value_buf_put(&buf, at, 1);
			continue;
		}
		const char *value = find_placeholder(t->of, at);

		if (!value) {
			value_buf_free(&buf);
			return err_set(
				e, ERR_INVALID,
				"option index has an unknown placeholder; "
				"use {table}, {schema} or {database}");
		}
		put_legal(&buf, value);
		at += strcspn(at, "}");
	}
	value_buf_put(&buf, "", 1);
	t->index = (const char *)value_buf_end(&buf, arena).data;
	if (search_is_index_name(t->index))
		return 0;
	return err_set(
		e, ERR_INVALID,
		"\"%.100s\" is not a valid index name, "
		"which has at most %zu bytes, does not begin with one of _-+. "
		"and contains no capital letter, space or \\/*?\"<>|,#:; "
		"change the option index",
		t->index, NAME_BYTES_MAX - strlen(SEARCH_ALIAS_SUFFIX));
}

/* -- columns --------------------------------------------------------------- */
static enum value_type find_element_type(const char *native)
{
	static const struct {
		const char *name;
		enum value_type type;
	} types[] = {
		{"boolean", VALUE_BOOL},  {"smallint", VALUE_INT64},
		{"integer", VALUE_INT64}, {"bigint", VALUE_INT64},
		{"real", VALUE_F64},      {"double precision", VALUE_F64},
		{"numeric", VALUE_F64},
	};
	const size_t len = strcspn(native, "([");

	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		if (strlen(types[i].name) == len &&
		    strncmp(native, types[i].name, len) == 0)
			return types[i].type;
	return VALUE_TEXT;
}

/* SQLite enforces none of these types, but they show what a column is for. */
static enum value_type find_declared_type(const char *declared)
{
	if (strcasestr(declared, "DATE") || strcasestr(declared, "TIMESTAMP"))
		return VALUE_DATETIME;
	if (strcasestr(declared, "NUM") == declared ||
	    strcasestr(declared, "DEC") == declared ||
	    strcasestr(declared, "MONEY"))
		return VALUE_DECIMAL;
	return VALUE_NATIVE;
}

static enum value_type find_indexed_type(const struct connector_table *of,
					 const struct search_column *c)
{
	const Synod__Definition__Side *source = of->table->sides[0];

	if (c->form == SEARCH_FORM_ARRAY)
		return find_element_type(of->table->fields[c->field]->native);
	if (c->form == SEARCH_FORM_UNTYPED && c->field < source->n_declared)
		return find_declared_type(source->declared[c->field]->native);
	return c->type;
}

static enum search_form find_form(const Synod__Definition__Field *f,
				  const char *name)
{
	const size_t len = strlen(f->native);

	if (f->is_key && strcmp(name, "_id") == 0)
		return SEARCH_FORM_ID;
	if (f->type != VALUE_NATIVE)
		return SEARCH_FORM_PLAIN;
	if (strncmp(f->native, "sqlite:", strlen("sqlite:")) == 0)
		return SEARCH_FORM_UNTYPED;
	return len > 2 && strcmp(f->native + len - 2, "[]") == 0
		       ? SEARCH_FORM_ARRAY
		       : SEARCH_FORM_PLAIN;
}

static void add_owned(struct search_table *t, char *const *names, size_t n,
		      struct arena *arena)
{
	for (size_t i = 0; i < n; i++)
		if (names[i][0])
			name_list_add(&t->owned, names[i], arena);
}

static void list_owned_fields(struct search_table *t, struct arena *arena)
{
	const Synod__Definition__Table *table = t->of->table;
	const Synod__Definition__Side *side = t->of->side;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(t->of->definition, table->id);

	add_owned(t, side->columns, side->n_columns, arena);
	add_owned(t, side->cleared, side->n_cleared, arena);
	for (size_t i = 0; i < table->n_fields; i++) {
		const Synod__Definition__Field *f = table->fields[i];

		add_owned(t, &f->name, f->is_retired ? 1 : 0, arena);
		add_owned(t, &f->former, 1, arena);
	}
	for (size_t i = 0; i < side->n_altered; i++) {
		const Synod__Definition__Column *c = side->altered[i];

		add_owned(t, &c->name, 1, arena);
		add_owned(t, c->formers, c->n_formers, arena);
	}
	for (size_t i = 0; i < t->kept.n; i++)
		for (size_t j = 0; j < t->kept.list[i].spares.n; j++)
			name_list_add(&t->owned,
				      t->kept.list[i].spares.names[j], arena);
	/* These syncs may have excluded a column without clearing it. */
	if (!sync || !sync->created_level || sync->initial->is_off)
		add_owned(t, side->ignored, side->n_ignored, arena);
}

int search_table_init(struct search_table *out,
		      const struct connector_target *target,
		      const struct connector_table *of, struct arena *arena,
		      struct err *e)
{
	const struct option_source options = {target, search_options};
	struct search_table t = {.of = of, .kept = kept_list(of, arena)};

	t.columns = arena_zero(arena, of->table->n_fields, sizeof *t.columns);
	for (size_t i = 0; i < of->table->n_fields; i++) {
		const Synod__Definition__Field *f = of->table->fields[i];
		const char *name = of->side->columns[i];

		if (f->is_retired || !name[0])
			continue;
		struct search_column *c = &t.columns[t.n_columns++];

		*c = (struct search_column){.name = name,
					    .field = i,
					    .type = (enum value_type)f->type,
					    .form = find_form(f, name)};
		c->indexed_as = find_indexed_type(of, c);
		c->is_searchable = c->type == VALUE_JSON &&
				   i < of->side->n_declared &&
				   strcmp(of->side->declared[i]->native,
					  DECLARED_SEARCHABLE) == 0;
		t.n_keys += f->is_key != 0;
	}
	list_owned_fields(&t, arena);
	const int rc = name_index(&t, option_find(&options, "index"), arena, e);

	if (rc == 0)
		*out = t;
	return rc;
}
