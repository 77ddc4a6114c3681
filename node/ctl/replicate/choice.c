/* Picks a type for each column: the one that its declaration suggests if that
 * holds the source's values, and otherwise a more general one. */
#include "node/ctl/replicate/choice.h"

#include <float.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/names.h"

enum { CHAIN_MAX = 16, MYSQL_DIGITS = 65, MYSQL_SCALE = 30 };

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

static const char *home_type(const struct chooser *k, enum value_type type)
{
	return contract_home(k->into->kind, type);
}

/* For the plan. A key may yet get a shorter type. */
static const char *describe_type(const struct chooser *k, const char *type)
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

/* A key cannot be NULL, and only PostgreSQL has -infinity. */
static bool takes_zero_dates(const struct chooser *k,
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

/* -- servers --------------------------------------------------------------- */
/* SQLite compares numbers as such only if they have at most 15 digits. */
static void prefer_sqlite_number(struct chooser *k, struct column_choice *c,
				 const struct native *n)
{
	const bool is_postgres = n->kind == NATIVE_POSTGRES;

	if (c->source->is_key ||
	    (!is_postgres && n->first > 0 && n->first <= DBL_DIG))
		return;
	c->preferred =
		n->first > 0 ? REPLICATE_TEXT(k->r, "NUMERIC(%d,%d)", n->first,
					      n->second < 0 ? 0 : n->second)
			     : "NUMERIC";
	c->unfit = REPLICATE_TEXT(
		k->r,
		"abs(%s) >= 1e15 OR length(trim(BOTH '0' FROM replace(concat(abs(%s)), '.', ''))) > %d",
		c->name, c->name, DBL_DIG);
}

static void prefer_from_postgres(struct chooser *k, struct column_choice *c)
{
	const bool is_to_mysql = k->into->kind == NATIVE_MARIADB;
	const char *condition = NULL;

	if (c->meant == VALUE_F32 || c->meant == VALUE_F64)
		condition =
			is_to_mysql
				? "::text IN ('NaN', 'Infinity', '-Infinity', '-0')"
				: "::text IN ('NaN', '-0')";
	else if (is_to_mysql && c->meant == VALUE_DECIMAL)
		condition =
			strstr(c->rule.type, "(65,30)")
				? "::text !~ '^-?[0-9]{1,35}([.][0-9]{1,30}0*)?$'"
				: " = 'NaN'";
	else if (is_to_mysql &&
		 (c->meant == VALUE_DATE || c->meant == VALUE_DATETIME ||
		  c->meant == VALUE_TIMESTAMP))
		condition =
			" NOT BETWEEN '0001-01-01' AND '9999-12-31 23:59:59.999999'";
	if (condition)
		c->unfit = REPLICATE_TEXT(k->r, "%s%s", c->name, condition);
}

static void prefer_from_mysql(struct chooser *k, struct column_choice *c,
			      const struct native *n)
{
	const bool is_to_postgres = k->into->kind == NATIVE_POSTGRES;
	const char *name = c->name, *preset = c->source->preset;
	const int digits = n->first < 0 ? 0 : n->first;
	struct replicate *r = k->r;

	if (c->meant == VALUE_UINT64 &&
	    (!preset || strtoull(preset, NULL, 10) <= INT64_MAX)) {
		c->preferred = home_type(k, VALUE_INT64);
		c->unfit = REPLICATE_TEXT(r, "%s > 9223372036854775807", name);
	} else if (is_to_postgres && c->meant == VALUE_BOOL &&
		   !c->source->is_counted &&
		   (!preset || !strpbrk(preset, "-23456789"))) {
		c->preferred = "boolean";
		c->unfit = REPLICATE_TEXT(r, "%s NOT IN (0, 1)", name);
	} else if (is_to_postgres && c->meant == VALUE_TIME) {
		c->preferred = REPLICATE_TEXT(r, "time(%d)", digits);
		c->unfit = REPLICATE_TEXT(
			r, "CAST(%s AS CHAR) LIKE '-%%' OR hour(%s) > 23", name,
			name);
	} else if (c->meant == VALUE_UUID && c->source->type == VALUE_TEXT) {
		c->preferred = "uuid";
		c->unfit = REPLICATE_TEXT(r, "%s NOT REGEXP '^[0-9a-f]{32}$'",
					  name);
	} else if (native_is(n, "date|datetime")) {
		if (c->meant == VALUE_TIMESTAMP)
			c->rule.type =
				REPLICATE_TEXT(r, "timestamptz(%d)", digits);
		c->unfit = REPLICATE_TEXT(
			r,
			"(year(%s) = 0 OR day(%s) NOT BETWEEN 1 AND coalesce(day(last_day(%s)), 0)) "
			"AND CAST(%s AS CHAR) REGEXP '[1-9]'",
			name, name, name, name);
	}
}

static void choose_from_server(struct chooser *k, struct column_choice *c)
{
	const struct survey *s = &c->values;
	struct column_rule *u = &c->rule;
	const bool is_general =
		c->meant == VALUE_UINT64 || c->meant == VALUE_BOOL ||
		c->meant == VALUE_TIME || c->meant == VALUE_UUID;

	if (s->counts[CELL_NUL]) {
		u->type = home_type(k, VALUE_BYTES);
	} else if (s->counts[CELL_UNFIT] ||
		   (s->counts[CELL_ZERO_DATE] && !takes_zero_dates(k, c))) {
		u->type = is_general ? u->type : home_type(k, VALUE_TEXT);
		u->count = (json_int_t)s->counts[s->counts[CELL_UNFIT]
							 ? CELL_UNFIT
							 : CELL_ZERO_DATE];
		u->note = REPLICATE_TEXT(
			k->r, "%s, because %s cannot hold some values",
			describe_type(k, u->type),
			c->preferred ? c->preferred
				     : value_type_name(c->meant));
	} else if (c->preferred) {
		u->type = c->preferred;
		u->note = REPLICATE_TEXT(k->r,
					 "%.*s, which holds all current values",
					 (int)strcspn(u->type, "("), u->type);
	}
}

/* -- SQLite ---------------------------------------------------------------- */
#define CELLS_MOMENTS                                                      \
	(CELLS(ZERO_DATE) | CELLS(DATE) | CELLS(DATETIME) | CELLS(ZONED) | \
	 CELLS(NANOS) | CELLS(MILLIS))

static bool holds_values(const struct chooser *k, const struct column_choice *c,
			 enum value_type type)
{
	const struct survey *s = &c->values;
	const unsigned numbers = CELLS_INTEGERS | CELLS(REAL);
	/* A rule must not make two unique values equal. */
	const unsigned lossy = (c->is_unique ? CELLS(NANOS) : 0) |
			       (takes_zero_dates(k, c) ? 0 : CELLS(ZERO_DATE));
	const bool is_postgres = k->into->kind == NATIVE_POSTGRES;
	const unsigned held[VALUE__N] = {
		[VALUE_BOOL] = CELLS(FLAG) | CELLS(TRUTH),
		[VALUE_INT64] =
			CELLS_INTEGERS | (c->parent ? CELLS(DIGITS) : 0),
		[VALUE_DECIMAL] = numbers,
		[VALUE_F64] = CELLS(REAL) | (is_postgres ? CELLS(UNFIT) : 0),
		[VALUE_DATE] = CELLS(DATE) | CELLS(ZERO_DATE),
		[VALUE_TIME] = CELLS(TIME),
		[VALUE_DATETIME] = CELLS_MOMENTS,
		[VALUE_TIMESTAMP] = CELLS_MOMENTS,
		[VALUE_UUID] = CELLS(UUID) | CELLS(HEX_UUID),
		[VALUE_JSON] = s->has_non_json ? 0 : numbers | CELLS_TEXTS,
		[VALUE_TEXT] = numbers | CELLS(UNFIT) |
			       (CELLS_TEXTS & ~(is_postgres ? CELLS(NUL) : 0)),
		[VALUE_BYTES] = ~0U};
	unsigned kinds = s->kinds;

	/* Among timestamps, an integer is a Unix time. */
	if ((type == VALUE_DATETIME || type == VALUE_TIMESTAMP) &&
	    (kinds & CELLS_MOMENTS))
		kinds &= ~(CELLS(FLAG) | CELLS(SECONDS));
	if (type == VALUE_DECIMAL && !is_postgres &&
	    (s->scale_max > MYSQL_SCALE ||
	     s->whole_max > MYSQL_DIGITS - MYSQL_SCALE))
		return false;
	return !(kinds & ~held[type]) &&
	       (type == VALUE_TEXT || type == VALUE_BYTES || !(kinds & lossy));
}

static enum value_type pick_sqlite_type(const struct chooser *k,
					const struct column_choice *c)
{
	static const enum value_type general[] = {VALUE_INT64, VALUE_F64,
						  VALUE_DECIMAL, VALUE_TEXT};
	const enum value_type meant = c->meant;
	/* A decimal of SQLite cannot be a key. */
	const bool is_whole_key = meant == VALUE_DECIMAL && c->source->is_key &&
				  holds_values(k, c, VALUE_INT64);

	if (!meant && !c->values.kinds)
		return VALUE_TEXT;
	if (meant && !is_whole_key && holds_values(k, c, meant))
		return meant;
	if (meant == VALUE_DATE && holds_values(k, c, VALUE_DATETIME))
		return VALUE_DATETIME;
	for (size_t i = 0; i < N_OF(general); i++)
		if (holds_values(k, c, general[i]))
			return general[i];
	return VALUE_BYTES;
}

/* SQLite does not enforce the declared digits. */
static const char *size_decimal(struct chooser *k,
				const struct column_choice *c)
{
	const struct native n =
		native_parse(NATIVE_SQLITE, declared_type(c->source));
	const int scale = n.second < 0 ? 0 : n.second;

	if (k->into->kind == NATIVE_MARIADB && c->meant == VALUE_DECIMAL &&
	    n.first > 0 && n.first <= MYSQL_DIGITS && scale <= MYSQL_SCALE &&
	    c->values.scale_max <= scale &&
	    c->values.whole_max <= n.first - scale + (n.first == scale))
		return REPLICATE_TEXT(k->r, "decimal(%d,%d)", n.first, scale);
	return home_type(k, VALUE_DECIMAL);
}

static void choose_from_sqlite(struct chooser *k, struct column_choice *c)
{
	enum value_type type = pick_sqlite_type(k, c);
	const char *declared = declared_type(c->source);
	struct column_rule *u = &c->rule;

	if (type == VALUE_DATETIME && c->values.has_offset)
		type = VALUE_TIMESTAMP;
	u->type = type == VALUE_DECIMAL                ? size_decimal(k, c)
		  : type == VALUE_JSON && k->is_django ? "jsonb"
		  : type == VALUE_UUID && k->into->kind == NATIVE_MARIADB
			  ? "char(36) character set ascii"
			  : home_type(k, type);
	u->is_retyped = type != c->meant && c->meant;
	if (type == VALUE_TIMESTAMP && c->values.has_offset) {
		u->note = "offsets are converted to UTC";
		u->count = (json_int_t)c->values.counts[CELL_ZONED];
	} else if (type != c->meant && c->values.kinds) {
		u->note = REPLICATE_TEXT(
			k->r, "%s, because of the values in %s%s",
			describe_type(k, u->type),
			declared[0] ? "a column declared as "
				    : "a column without a type",
			declared);
	} else if (k->is_django && c->source->type == VALUE_TEXT &&
		   type != VALUE_TEXT) {
		u->note =
			REPLICATE_TEXT(k->r, "%s, as Django expects", u->type);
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
			"citext after the cut-over of --once; until then, these keys are case-sensitive";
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
	    (k->from->kind == NATIVE_SQLITE ? !holds_values(k, c, theirs)
					    : c->values.kinds != 0))
		return;
	c->rule.type = type;
	if (own != theirs)
		c->rule.note =
			REPLICATE_TEXT(k->r, "%s, as the referenced column",
				       describe_type(k, type));
}

/* Before the survey, which depends on it. */
static void read_declaration(struct chooser *k, struct column_choice *c)
{
	const struct native n = native_parse(k->from->kind, c->source->native);
	const char *type = usual_type(k, *c->source);

	c->rule.type = type ? type : home_type(k, VALUE_TEXT);
	if (k->from->kind == k->into->kind)
		return;
	c->meant = find_meaning(k, c);
	c->ignores_case = ignores_case(k, c);
	c->has_zero_default =
		c->source->preset && strstr(c->source->preset, "'0000-00-00");
	if (c->meant == VALUE_DECIMAL && k->into->kind == NATIVE_SQLITE)
		prefer_sqlite_number(k, c, &n);
	else if (n.kind == NATIVE_POSTGRES)
		prefer_from_postgres(k, c);
	else if (n.kind == NATIVE_MARIADB)
		prefer_from_mysql(k, c, &n);
}

static void choose_by_values(struct chooser *k, struct column_choice *c)
{
	if (c->is_cast)
		return;
	if (k->from->kind == NATIVE_SQLITE)
		choose_from_sqlite(k, c);
	else
		choose_from_server(k, c);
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

static int describe_missing(struct chooser *k, const struct translation *x)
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

int choice_run(struct replicate *r, const struct translation *x)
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
