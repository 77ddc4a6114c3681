/* Picks a type for each column: the one that its declaration suggests if that
 * holds the source's values, and otherwise a more general one. */
#include "node/ctl/replicate/choice.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/names.h"

enum { CHAIN_MAX = 16 };

struct column_choice *choice_find(const struct table_choice *t,
				  const char *column)
{
	for (size_t i = 0; t && i < t->n; i++)
		if (strcmp(t->columns[i].source->name, column) == 0)
			return &t->columns[i];
	return NULL;
}

const char *choice_label(struct replicate *r, const char *table,
			 const char *column)
{
	return REPLICATE_TEXT(r, "%s.%s", names_plain(&r->arena, table),
			      column);
}

void choice_add_note(struct chooser *k, struct column_choice *c,
		     const char *note)
{
	c->rule.note = c->rule.note ? REPLICATE_TEXT(k->r, "%s; %s",
						     c->rule.note, note)
				    : note;
}

const char *choice_home_type(const struct chooser *k, enum value_type type)
{
	return contract_home(k->into->kind, type);
}

const char *choice_describe_type(const struct chooser *k, const char *type)
{
	const enum value_type kind = conversion_type_of(k->into->kind, type);

	if (k->into->kind != NATIVE_MARIADB)
		return type;
	return kind == VALUE_TEXT    ? "text"
	       : kind == VALUE_BYTES ? "binary"
				     : type;
}

/* What a node would create for the column; NULL: it has no type for it. */
static const char *usual_type(struct chooser *k, struct connector_column column)
{
	const struct connector_schema one = {.columns = &column, .n = 1};
	struct err e = {0};

	column.is_key &= column.type != VALUE_TEXT;
	const struct connector_schema *made =
		create_schema(k->into, k->from->kind, &one, &k->r->arena, &e);

	return made ? made->columns[0].native : NULL;
}

bool choice_takes_zero_dates(const struct chooser *k,
			     const struct column_choice *c)
{
	return !c->source->is_key || k->into->kind == NATIVE_POSTGRES;
}

/* -- what the catalog says ------------------------------------------------- */
static bool ignores_case(const struct chooser *k, const struct column_choice *c)
{
	const struct native n = native_parse(k->from->kind, c->source->native);
	const struct schema_object *o =
		schema_find_column(c->table->objects, c->source->name);
	char collation[sizeof n.collation];

	if (n.kind == NATIVE_SQLITE)
		return o && syntax_find(o->definition, "collate nocase");
	contract_collation(n.kind, n.text, collation, sizeof collation);
	if (n.kind == NATIVE_POSTGRES)
		return collation[0];
	/* In Turkish, I and i are different letters. */
	return c->source->type == VALUE_TEXT && strstr(collation, "_ci") &&
	       !strstr(collation, "turkish") && !strstr(collation, "_tr_");
}

static bool has_json_check(const struct column_choice *c)
{
	const struct object_span all = c->table->objects;

	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if (o->kind == OBJECT_CHECK && o->columns.n == 1 &&
		    name_list_has(o->columns, c->source->name) &&
		    strcasestr(o->definition, "json_valid"))
			return true;
	return false;
}

/* Django sends typed parameters to PostgreSQL, and expects typed results. */
static enum value_type find_meaning(const struct chooser *k,
				    const struct column_choice *c)
{
	const char *declared = declared_type(c->source);
	struct connector_column meant;

	if (contract_meant(c->source, &meant, &(struct err){0}))
		return VALUE_TEXT;
	if (k->is_django && strncasecmp(declared, "char(32)", 8) == 0)
		return VALUE_UUID;
	if (k->is_django && meant.type == VALUE_DATETIME)
		return VALUE_TIMESTAMP;
	if (k->is_django && has_json_check(c))
		return VALUE_JSON;
	return k->from->kind == NATIVE_SQLITE && meant.type == VALUE_NATIVE
		       ? 0
		       : meant.type;
}

static struct table_choice *find_table_choice(const struct chooser *k,
					      const char *name)
{
	for (size_t i = 0; i < k->n; i++)
		if (strcmp(k->tables[i].name, name) == 0)
			return &k->tables[i];
	return NULL;
}

static void read_keys(struct chooser *k, struct table_choice *t)
{
	for (const struct schema_object *o = t->objects.begin;
	     o != t->objects.end; o++) {
		const bool is_foreign = o->kind == OBJECT_FOREIGN_KEY;

		if (!is_foreign && o->kind != OBJECT_PRIMARY_KEY &&
		    o->kind != OBJECT_INDEX)
			continue;
		for (size_t i = 0; i < o->columns.n; i++) {
			struct column_choice *c =
				choice_find(t, o->columns.names[i]);

			if (!c)
				continue;
			c->is_unique |= o->is_unique || is_foreign;
			c->is_linked |= o->kind != OBJECT_INDEX;
			if (is_foreign && !c->parent && i < o->details.n)
				c->parent = choice_find(
					find_table_choice(k, o->parent),
					o->details.names[i]);
			if (c->parent)
				c->parent->is_linked = true;
		}
	}
}

/* -- all products ---------------------------------------------------------- */
static int find_citext(struct chooser *k)
{
	static const char sql[] =
		"SELECT coalesce((SELECT extnamespace::regnamespace::text "
		"FROM pg_extension WHERE extname = 'citext'), "
		"(SELECT 'public' FROM pg_available_extension_versions "
		"WHERE name = 'citext' AND to_regnamespace('public') IS NOT NULL "
		"AND (current_setting('is_superuser')::bool OR trusted "
		"AND has_database_privilege(current_database(), 'CREATE')) "
		"LIMIT 1))";
	struct sql_result result;
	struct err e = {0};

	if (sql_client_query(&k->target, sql, &k->r->arena, &result, &e))
		return ctl_error(k->r->c, e.code, "run the command again",
				 "cannot list the extensions of the target: %s",
				 e.text);
	if (result.rows[0][0])
		k->citext =
			REPLICATE_TEXT(k->r, "%s.citext", result.rows[0][0]);
	return 0;
}

/* NULL: it can. */
static const char *why_case_matters(const struct chooser *k,
				    const struct column_choice *c)
{
	if (c->values.has_case_twins)
		return "some unique values differ only in the case of non-ASCII letters";
	if (k->into->kind == NATIVE_POSTGRES && !k->citext)
		return "the extension citext cannot be created in the target";
	if (k->into->kind == NATIVE_POSTGRES && k->r->c->options.is_two_way &&
	    !c->is_unique)
		return "citext would accept values that are too long for the source";
	return c->source->is_key && k->into->kind == NATIVE_SQLITE
		       ? "a replicated key of SQLite cannot have a collation"
		       : NULL;
}

/* A sync needs keys that are equal on both sides or on neither, so a key only
 * ignores case once the sync has ended. MariaDB and MySQL check each key. */
static void choose_collation(struct chooser *k, struct column_choice *c)
{
	const enum native_kind dialect = k->into->kind;
	const char *why = why_case_matters(k, c);
	struct column_rule *u = &c->rule;

	if (!c->ignores_case || c->is_cast ||
	    conversion_type_of(dialect, u->type) != VALUE_TEXT)
		return;
	if (why) {
		c->ignores_case = false;
		u->note = REPLICATE_TEXT(
			k->r, "comparisons become case-sensitive, because %s",
			why);
	} else if (dialect == NATIVE_POSTGRES && c->source->is_key) {
		u->final_type = k->citext;
		u->note =
			"citext after the cut-over of --once, which rebuilds their indexes; until then, these keys are case-sensitive";
	} else if (dialect == NATIVE_POSTGRES) {
		u->type = k->citext;
		u->note = "citext, so that comparisons still ignore case";
	} else if (dialect == NATIVE_SQLITE) {
		u->type = REPLICATE_TEXT(k->r, "%s COLLATE NOCASE", u->type);
		u->note =
			"NOCASE, which ignores the case of ASCII letters only";
	}
}

/* The rows that satisfy the foreign key fit the type of its parent. MariaDB and
 * MySQL need equal types, except for the lengths of texts. */
static void follow_parent(struct chooser *k, struct column_choice *c)
{
	const enum native_kind dialect = k->into->kind;
	const struct column_choice *top = c;

	for (int i = 0; top->parent && i < CHAIN_MAX; i++)
		top = top->parent;
	const char *type = top->rule.type;
	const enum value_type own = conversion_type_of(dialect, c->rule.type),
			      theirs = conversion_type_of(dialect, type);

	if (top == c || c->is_cast || dialect == NATIVE_SQLITE)
		return;
	c->ignores_case = top->ignores_case;
	c->values.has_case_twins = top->values.has_case_twins;
	if (c->values.chars_max < top->values.chars_max)
		c->values.chars_max = top->values.chars_max;
	if ((own == theirs &&
	     (dialect == NATIVE_POSTGRES || own == VALUE_TEXT)) ||
	    (k->from->kind == NATIVE_SQLITE ? !choice_sqlite_holds(k, c, theirs)
					    : c->values.kinds != 0))
		return;
	c->rule.type = type;
	if (own != theirs)
		c->rule.note =
			REPLICATE_TEXT(k->r, "%s, as the referenced column",
				       choice_describe_type(k, type));
}

/* Before the survey, which depends on it. */
static void read_declaration(struct chooser *k, struct column_choice *c)
{
	const char *type = usual_type(k, *c->source);

	c->rule.type = type ? type : choice_home_type(k, VALUE_TEXT);
	if (k->from->kind == k->into->kind)
		return;
	c->meant = find_meaning(k, c);
	c->ignores_case = ignores_case(k, c);
	c->has_zero_default =
		c->source->preset && strstr(c->source->preset, "'0000-00-00");
	choice_server_prefer(k, c);
}

static void choose_by_values(struct chooser *k, struct column_choice *c)
{
	if (c->is_cast)
		return;
	if (k->from->kind == NATIVE_SQLITE)
		choice_sqlite_pick(k, c);
	else
		choice_server_pick(k, c);
}

/* Only SQLite allows that. */
static void allow_null_keys(struct chooser *k, struct column_choice *c)
{
	if (!c->source->is_key || !c->values.n_nulls)
		return;
	c->rule.is_nullable = true;
	c->rule.count += (json_int_t)c->values.n_nulls;
	c->rule.why_unstreamed = REPLICATE_TEXT(
		k->r, "its key column %s has NULL", c->source->name);
	choice_add_note(
		k, c,
		"the primary key becomes a unique constraint, because it has NULL");
}

static void note_final_steps(struct chooser *k, struct column_choice *c)
{
	if (k->into->kind == NATIVE_MARIADB)
		return;
	if (c->source->type == VALUE_ENUM && !c->is_cast)
		choice_add_note(
			k, c,
			"text; the enum's labels are enforced from the cut-over of --once on");
	if (c->source->is_auto_updated)
		choice_add_note(
			k, c,
			"ON UPDATE CURRENT_TIMESTAMP becomes a trigger at the cut-over of --once");
}

static void for_each_column(struct chooser *k,
			    void (*fn)(struct chooser *,
				       struct column_choice *))
{
	for (size_t i = 0; i < k->n; i++)
		for (size_t j = 0; j < k->tables[i].n; j++)
			fn(k, &k->tables[i].columns[j]);
}

static int choose_across_products(struct chooser *k)
{
	struct replicate *r = k->r;
	int rc = replicate_connect(r, &r->sides[REPLICATE_SOURCE], &k->source);

	if (rc == 0 && k->into->kind == NATIVE_POSTGRES) {
		rc = replicate_connect(r, &r->sides[REPLICATE_TARGET],
				       &k->target);
		rc = rc ? rc : find_citext(k);
	}
	rc = rc ? rc : cast_apply(k);
	rc = rc ? rc : survey_run(k);
	if (rc)
		return rc;
	for_each_column(k, choose_by_values);
	for_each_column(k, follow_parent);
	for_each_column(k, choose_collation);
	for (struct table_choice *t = k->tables; t < k->tables + k->n; t++) {
		if (k->into->kind == NATIVE_MARIADB)
			key_sizes_fit(k, t);
		for (size_t i = 0; rc == 0 && i < t->n; i++)
			rc = conversion_choose(k, &t->columns[i]);
	}
	for_each_column(k, allow_null_keys);
	for_each_column(k, note_final_steps);
	return rc ? rc : cast_check_values(k);
}

static void take_columns(struct chooser *k, struct table_choice *t,
			 const struct connector_schema *schema)
{
	t->columns =
		arena_zero(&k->r->arena, schema->n + 1, sizeof *t->columns);
	for (size_t i = 0; i < schema->n; i++)
		if (!schema->columns[i].is_generated)
			t->columns[t->n++] = (struct column_choice){
				.table = t,
				.source = &schema->columns[i],
				.name = writer_text(k->reader, "{%s}",
						    schema->columns[i].name)};
}

static int describe_missing(struct chooser *k,
			    const struct schema_translation *x)
{
	struct replicate *r = k->r;
	struct connector_look *looks =
		arena_zero(&r->arena, x->n_tables + 1, sizeof *looks);
	struct err e = {0};

	k->tables = arena_zero(&r->arena, x->n_tables + 1, sizeof *k->tables);
	for (size_t i = 0; i < x->n_tables; i++)
		if (!name_list_has(x->target->tables, x->tables[i].target))
			looks[k->n++].name = x->tables[i].source;
	if (k->n && k->from->describe_all(&r->sides[REPLICATE_SOURCE].target,
					  looks, k->n, &r->arena, &e))
		return ctl_error(r->c, e.code, "run the command again",
				 "cannot read the schema of the source: %s",
				 e.text);
	for (size_t i = 0; i < k->n; i++) {
		if (looks[i].code)
			return ctl_error(
				r->c, looks[i].code,
				"exclude the table with --tables '!NAME'",
				"cannot read table %s of the source: %s",
				looks[i].name, looks[i].why);
		k->tables[i].name = looks[i].name;
		k->tables[i].objects = schema_span(x->source, looks[i].name);
		take_columns(k, &k->tables[i], &looks[i].schema);
	}
	for (size_t i = 0; i < k->n; i++)
		read_keys(k, &k->tables[i]);
	return 0;
}

int choice_run(struct replicate *r, const struct schema_translation *x)
{
	struct chooser k = {
		.r = r,
		.from = r->sides[REPLICATE_SOURCE].url.kind,
		.into = r->sides[REPLICATE_TARGET].url.kind,
		.reader = &r->sides[REPLICATE_SOURCE].writer,
		.is_django =
			x->target->dialect == NATIVE_POSTGRES &&
			name_list_has(x->source->tables, "django_migrations")};
	int rc = describe_missing(&k, x);

	if (rc == 0)
		for_each_column(&k, read_declaration);
	if (rc == 0 && k.from->kind != k.into->kind &&
	    (k.n || r->c->options.own[REPLICATE_CAST].texts.n))
		rc = choose_across_products(&k);
	for (size_t i = 0; rc == 0 && i < k.n; i++)
		choice_store(r, &k.tables[i]);
	sql_client_close(&k.source);
	sql_client_close(&k.target);
	return rc;
}
