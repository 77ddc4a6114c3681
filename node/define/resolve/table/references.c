/* `references` and `by` of a field become Side.references. From then on such a
 * column counts as having the type of the column that it is translated to. */
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/features.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

static const char RAW[] = "~";

/* -- the definition file --------------------------------------------------- */
static const char *text_for(const struct define_per_side *v,
			    const struct table_side *s)
{
	const struct yaml_node *key = define_key(&v->sides, s->name);

	if (key)
		return key->value ? key->value->text : NULL;
	return s->connection->connector->read.open_beside ? v->all : NULL;
}

/* A column of the key may be listed in `fields`, too. */
static const struct define_field *text_of(const struct table_work *w,
					  const struct table_field *f)
{
	for (size_t i = 0; i < w->text->n_fields; i++) {
		const struct define_field *text = &w->text->fields[i];
		const char *name = define_column(text, w->sides[0].name, NULL);

		if ((text->references.key || text->by.key) && name &&
		    strcasecmp(name, f->columns[0]->name) == 0)
			return text;
	}
	return f->text;
}

/* -- the schemas ----------------------------------------------------------- */
const struct connector_column *
resolve_sole_key(const struct connector_schema *schema)
{
	for (size_t i = 0; table_count_keys(schema) == 1 && i < schema->n; i++)
		if (schema->columns[i].is_key)
			return &schema->columns[i];
	return NULL;
}

static bool is_unique(const struct connector_schema *schema,
		      const struct connector_column *c)
{
	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct foreign_key *r = &schema->keys[i];

		if (!r->parent_name && r->n == 1 &&
		    strcasecmp(r->columns[0], c->name) == 0)
			return true;
	}
	return c == resolve_sole_key(schema);
}

static const struct foreign_key *
find_foreign_key(const struct connector_schema *schema, const char *column)
{
	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct foreign_key *r = &schema->keys[i];

		if (r->parent_name && r->n == 1 &&
		    strcasecmp(r->columns[0], column) == 0)
			return r;
	}
	return NULL;
}

/* One side of a field that is to be translated. */
struct declared {
	struct table_work *w;
	struct table_field *f;
	size_t at;
	struct reference_side *side;
	const struct connector_schema *parent;
	const struct connector_column *id, *by;
};

static const char *name_of(const struct declared *d)
{
	return d->w->sides[d->at].name;
}

static bool describe_parent(struct declared *d, const char *name)
{
	struct compile *c = d->w->c;
	struct compile_connection *k = d->side->connection;
	struct connector_schema schema;
	struct err e = {0};

	if (compile_describe(c, k, name, &schema, &e) == ERR_NOTFOUND) {
		table_report(
			d->w, d->f->place, PROBLEM_REFERENCE,
			"referenced table '%.64s' does not exist on '%.64s'",
			name, name_of(d));
		config_problem_note(
			c->problems,
			"to list the tables: synodctl connection schema %s",
			name_of(d));
		return false;
	}
	const struct connector_look *look = compile_fetch_keys(c, k, name);

	d->w->is_bad |= !look;
	d->parent = look ? &look->schema : NULL;
	return look;
}

static const Synod__Definition__Reference *
reference_in_force(const struct declared *d)
{
	const Synod__Definition__Side *s =
		lookup_side(d->w->was, d->side->connection->definition->id);

	for (size_t i = 0; s && i < s->n_references; i++)
		if (strcmp(s->references[i]->own->name, d->side->column.name) ==
		    0)
			return s->references[i];
	return NULL;
}

/* What a referenced column is called now, if it was renamed. */
static const char *follow_rename(const struct declared *d, const char *name)
{
	const Synod__Definition__Reference *r = reference_in_force(d);

	for (int is_by = 0; r && is_by < 2; is_by++) {
		const Synod__Definition__Field *f = is_by ? r->by : r->id;

		for (size_t i = 0; i < f->n_aliases; i++)
			if (strcmp(f->aliases[i], name) == 0)
				return f->name;
	}
	return name;
}

/*
 * Finds a unique column of the parent, or reports a problem and returns NULL.
 */
static const struct connector_column *find_unique(struct declared *d,
						  const char *name)
{
	const struct connector_column *c =
		resolve_find_column(d->parent, follow_rename(d, name));

	if (c && is_unique(d->parent, c))
		return c;
	table_report(d->w, d->f->place, c ? PROBLEM_KEY : PROBLEM_REFERENCE,
		     "column '%.64s' of referenced table '%.64s' %s on '%.64s'",
		     name, d->parent->table,
		     c ? "is not unique" : "does not exist", name_of(d));
	config_problem_note(d->w->c->problems,
			    "a reference must identify one row; "
			    "name a column that has a unique index of its own");
	return NULL;
}

/*
 * Finds the referenced column. `written` is TABLE, TABLE(COLUMN), or NULL to
 * use the foreign key.
 */
static bool find_id(struct declared *d, const char *written)
{
	const struct foreign_key *fk = d->side->foreign_key;
	char *table = arena_strdup(d->w->c->arena,
				   written ? written : fk->parent_name);
	const size_t len = strlen(table);
	char *column =
		written && table[len - 1] == ')' ? strrchr(table, '(') : NULL;

	if (column) {
		table[len - 1] = '\0';
		*column++ = '\0';
	}
	if (!describe_parent(d, table))
		return false;
	const struct connector_column *key = resolve_sole_key(d->parent);
	const char *id = key ? key->name : NULL;

	if (fk && strcasecmp(fk->parent_name, d->parent->table) == 0)
		id = fk->parent_columns[0];
	if (column || id) {
		d->id = find_unique(d, column ? column : id);
		return d->id;
	}
	table_report(
		d->w, d->f->place, PROBLEM_KEY,
		"referenced table '%.64s' has no single-column primary key on '%.64s'",
		d->parent->table, name_of(d));
	config_problem_note(d->w->c->problems,
			    "name the referenced column: TABLE(COLUMN)");
	return false;
}

/* -- the sync key of the parent ---------------------------------------------
 */
/* The parent may be compiled later, so its key is read from the text.
 * resolve_reference_parents checks the result. */
static const struct connector_schema *
schema_in(struct compile *c, const struct define_table *t, const char *member)
{
	const struct compile_connection *k = compile_connection(c, member);
	const char *name = define_table_name(t, member, NULL);
	const struct connector_look *look =
		k && name && !t->is_pattern ? compile_cached_table(k, name)
					    : NULL;

	return look && !look->code ? &look->schema : NULL;
}

/* A replica's column for the primary key of its source. */
static const char *key_of_replica(const struct declared *d,
				  const struct define_sync *s,
				  const struct define_table *t)
{
	const char *from = s->members[0].text;
	const struct connector_schema *source = schema_in(d->w->c, t, from);
	const struct connector_column *key =
		source ? resolve_sole_key(source) : NULL;

	for (size_t i = 0; key && i < t->n_fields; i++) {
		const char *name = define_column(&t->fields[i], from, NULL);

		if (name && strcasecmp(name, key->name) == 0)
			return define_column(&t->fields[i], name_of(d), NULL);
	}
	return key && resolve_find_column(d->parent, key->name) ? key->name
								: NULL;
}

static const char *key_in_text(const struct declared *d,
			       const struct define_sync *s)
{
	for (size_t i = 0; define_is_member(s, name_of(d)) && i < s->n_tables;
	     i++) {
		const struct define_table *t = &s->tables[i];
		const struct connector_schema *schema =
			schema_in(d->w->c, t, name_of(d));

		if (!schema || strcmp(schema->table, d->parent->table) != 0)
			continue;
		if (t->n_keys == 1)
			return define_column(&t->keys[0], name_of(d), NULL);
		return s->is_two_way ? NULL : key_of_replica(d, s, t);
	}
	return NULL;
}

static const char *key_in_force(const struct declared *d)
{
	const Synod__Definition__Definition *now = d->w->c->env->current;

	for (size_t i = 0; now && i < now->n_syncs; i++)
		for (size_t j = 0; j < now->syncs[i]->n_tables; j++) {
			const Synod__Definition__Side *s = lookup_side(
				now->syncs[i]->tables[j],
				d->side->connection->definition->id);

			if (s && strcmp(s->table, d->parent->table) == 0)
				return s->columns[0];
		}
	return NULL;
}

static const char *find_sync_key(const struct declared *d)
{
	const struct compile *c = d->w->c;
	const Synod__Definition__Reference *was = reference_in_force(d);
	const char *key = c->is_partial && was ? was->by->name
					       : key_in_text(d, d->w->sync);

	for (size_t i = 0; !key && i < c->text->n_syncs; i++)
		key = key_in_text(d, &c->text->syncs[i]);
	key = key ? key : key_in_force(d);
	return key ? key : d->id->name;
}

/* -- a side that translates -------------------------------------------------
 */
/* Returns why the column cannot be translated, or NULL. */
static const char *find_obstacle(const struct declared *d)
{
	const struct table_work *w = d->w;

	if (table_is_mapped(w, d->f, d->at))
		return "the field has an expression for this side";
	if (w->sides[d->at].slice.n_constants)
		return "the table has a column with a constant";
	if (table_count_keys(&w->sides[0].schema) == 0)
		return "the table has no key";
	if (d->f->is_key && d->id->type != VALUE_INT64 &&
	    d->id->type != VALUE_UINT64)
		return "it is part of the key and is not an integer";
	for (size_t i = 1; d->at == 0 && i < w->n_sides; i++)
		if (w->sides[i].connection->connector->traits.wants_events)
			return "a target receives change events";
	return NULL;
}

/* The type that carries both the column and the one that it refers to. */
static Synod__Definition__Field *make_id_field(const struct declared *d)
{
	struct compile *c = d->w->c;
	struct compile_column columns[2] = {table_column_of(d->w, d->f, d->at),
					    table_column_of(d->w, d->f, d->at)};
	const struct compile_field field = {.columns = columns,
					    .n = 2,
					    .is_two_way = true,
					    .is_key = true,
					    .arena = c->arena};
	Synod__Definition__Field *out = arena_alloc(c->arena, sizeof *out);
	struct compile_types types;

	columns[1].table = d->parent->table;
	columns[1].column = d->id;
	synod__definition__field__init(out);
	if (resolve_field_type(&field, out, &types))
		return out;
	table_report(
		d->w, d->f->place, PROBLEM_TYPES,
		"column '%.64s' cannot hold the values of '%.64s' of referenced table '%.64s' on '%.64s'",
		d->side->column.name, d->id->name, d->parent->table,
		name_of(d));
	config_problem_note(c->problems,
			    "name the column whose values it holds: "
			    "TABLE(COLUMN)");
	return NULL;
}

/*
 * Gives the column the type of `like`. The columns are copied first, because
 * other tables may share the cached description.
 */
static void retype_column(struct table_work *w, struct table_field *f,
			  size_t side, const struct connector_column *like)
{
	struct connector_schema *schema = &w->sides[side].schema;
	struct connector_column *columns = arena_copy(
		w->c->arena, schema->columns, schema->n * sizeof *columns);
	struct connector_column *c =
		&columns[f->columns[side] - schema->columns];

	for (size_t i = 0; i < w->n_fields; i++)
		w->fields[i].columns[side] =
			&columns[w->fields[i].columns[side] - schema->columns];
	schema->columns = columns;
	c->type = like->type;
	c->native = like->native;
	c->declared = like->declared;
	c->is_counted = false;
	c->is_apart = true;
}

static void make_reference(struct declared *d)
{
	struct table_work *w = d->w;
	const char *obstacle = find_obstacle(d);

	if (obstacle) {
		table_report(w, d->f->place, PROBLEM_CONFLICT,
			     "column '%.64s' of '%.64s' cannot be translated, "
			     "because %s",
			     d->side->column.name, name_of(d), obstacle);
		config_problem_note(w->c->problems,
				    "to copy the raw IDs, write references: ~");
		return;
	}
	Synod__Definition__Field *own = make_id_field(d);

	if (!own)
		return;
	const Synod__Definition__Reference *was = reference_in_force(d);
	Synod__Definition__Reference *r = arena_alloc(w->c->arena, sizeof *r);

	synod__definition__reference__init(r);
	r->table = lend(d->parent->table);
	r->id = arena_copy(w->c->arena, own, sizeof *own);
	r->id->name = lend(d->id->name);
	r->own = own;
	own->name = lend(d->side->column.name);
	own->is_nullable = d->side->column.is_nullable;
	r->is_natural = was ? was->is_natural : d->side->has_by;
	d->side->reference = r;
	d->side->is_translated = true;
	for (size_t i = 0; i < w->n_sides; i++)
		if (i == d->at || (d->at == 0 && w->sides[i].is_like))
			retype_column(w, d->f, i, d->by);
}

static bool may_declare(const struct declared *d, const char *table)
{
	struct table_work *w = d->w;
	const char *why = NULL;

	if (!feature_is_supported(d->side->connection->connector,
				  FEATURE_REFERENCES))
		why = "these keys are for PostgreSQL, MySQL, MariaDB and SQLite; "
		      "declare the references of an API in the `tables` of its connection";
	else if (w->c->env->level < LEVEL_REFERENCES)
		why = "it requires all nodes to be upgraded";
	else if (!table && !d->side->foreign_key)
		why = "the column has no foreign key, so `by` needs `references`";
	if (!why)
		return true;
	table_report(
		w, d->f->place, PROBLEM_CONFLICT,
		"the reference of column '%.64s' on '%.64s' is not allowed",
		d->side->column.name, name_of(d));
	config_problem_note(w->c->problems, "%s", why);
	return false;
}

static void declare_side(struct declared *d, const char *table, const char *by)
{
	struct reference_side *s = d->side;
	/* The keys of a table are not always described with it. */
	const struct connector_look *own =
		s->connection->connector->read.open_beside
			? compile_fetch_keys(d->w->c, s->connection, s->table)
			: NULL;

	if (own)
		s->foreign_key = find_foreign_key(&own->schema, s->column.name);
	if (!may_declare(d, table) || !find_id(d, table))
		return;
	d->by = find_unique(d, by ? by : find_sync_key(d));
	if (!d->by)
		return;
	s->parent = d->parent->table;
	s->gives = d->by->name;
	s->has_by = by != NULL;
	if (d->by != d->id)
		make_reference(d);
}

/* -- fields -----------------------------------------------------------------
 */
static struct reference_side describe_link(const struct table_work *w,
					   const struct table_field *f,
					   size_t at)
{
	const struct table_side *s = &w->sides[at];
	const struct connector_column *c = f->columns[at];
	const struct foreign_key *fk =
		s->is_like ? NULL : find_foreign_key(&s->schema, c->name);
	const bool is_api = c->references && !s->is_like;

	return (struct reference_side){
		.connection = s->connection,
		.table = s->schema.table,
		.column = *c,
		.foreign_key = fk,
		.parent =
			is_api ? c->references : (fk ? fk->parent_name : NULL),
		.gives = is_api ? c->by : (fk ? fk->parent_columns[0] : NULL),
		.is_translated = is_api,
		.has_by = is_api && c->by,
		.is_source = w->sync->is_two_way || at == 0,
		.is_target = w->sync->is_two_way || at > 0};
}

static void take_link(struct table_work *w, struct table_field *f,
		      struct field_reference *link)
{
	const struct define_field *text = text_of(w, f);

	link->is_in_force = lookup_field(w->was, f->columns[0]->name) != NULL;
	for (size_t i = 0; i < w->n_sides; i++) {
		const struct table_side *s = &w->sides[i];
		const char *table =
			text ? text_for(&text->references, s) : NULL;
		const char *by = text ? text_for(&text->by, s) : NULL;
		struct declared d = {
			.w = w, .f = f, .at = i, .side = &link->sides[i]};

		*d.side = describe_link(w, f, i);
		link->is_raw |= table_is_mapped(w, f, i);
		if (table && strcmp(table, RAW) == 0)
			link->is_raw = true;
		else if (table || by)
			declare_side(&d, table, by);
		link->is_in_force &= !d.side->reference;
	}
}

void table_take_references(struct table_work *w)
{
	struct reference_side *sides = NULL;

	for (size_t i = 0; i < w->n_fields && !w->is_bad; i++) {
		struct table_field *f = &w->fields[i];
		bool has_parent = false;

		if (!sides)
			sides = arena_zero(w->c->arena, w->n_sides,
					   sizeof *sides);
		struct field_reference link = {.next = w->c->links,
					       .sync = w->sync->name,
					       .place = f->place,
					       .sides = sides,
					       .n_sides = w->n_sides,
					       .is_key = f->is_key,
					       .is_written = f->text != NULL,
					       .is_optional =
						       w->text->is_pattern ||
						       w->text->n_called};

		take_link(w, f, &link);
		for (size_t j = 0; j < w->n_sides; j++)
			has_parent |= sides[j].parent != NULL;
		if (!has_parent || w->is_bad)
			continue;
		w->c->links = f->link =
			arena_copy(w->c->arena, &link, sizeof link);
		sides = NULL;
	}
}

void table_make_references(struct table_work *w, Synod__Definition__Table *t)
{
	struct arena *arena = w->c->arena;

	for (size_t i = 0; i < w->n_fields; i++) {
		struct field_reference *link = w->fields[i].link;

		if (link)
			link->table = t;
		for (size_t j = 0; link && j < w->n_sides; j++) {
			Synod__Definition__Reference *r =
				link->sides[j].reference;
			Synod__Definition__Side *s = t->sides[j];

			if (!r)
				continue;
			/* The key must be the bytes that the parent has. */
			t->fields[i]->collation = lend("");
			r->field = (uint32_t)i;
			r->by = arena_copy(arena, t->fields[i], sizeof *r->by);
			r->by->name = lend(link->sides[j].gives);
			s->references =
				arena_widen(arena, s->references,
					    s->n_references, 1, sizeof(void *));
			s->references[s->n_references++] = r;
		}
	}
}

const struct connector_column *table_own_column(const struct table_field *f,
						size_t side)
{
	return f->link ? &f->link->sides[side].column : f->columns[side];
}
