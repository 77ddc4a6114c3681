/* What the target lacks of one table's columns, constraints and indexes. */
#include <string.h>
#include <strings.h>

#include "connectors/common/schema/missing_inner.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/schema/writer.h"

struct table_check {
	struct subtraction *s;
	/* For each of the target's objects: it stands for one of the source's.
	 */
	bool *is_taken;
	/* The source's columns that ignore case only there, and the reverse. */
	struct name_list now_exact, now_loose;
	bool lacks_partitions;
};

static bool has_suffix(const char *text, const char *suffix)
{
	const size_t len = strlen(text), n = strlen(suffix);

	return len >= n && strcasecmp(text + len - n, suffix) == 0;
}

static bool *taken_flag(const struct table_check *t,
			const struct schema_object *found)
{
	return &t->is_taken[found - t->s->target.begin];
}

/* -- columns --------------------------------------------------------------- */
static const struct column_pair *pair_of_column(const struct table_pair *pair,
						const char *name)
{
	for (size_t i = 0; pair && i < pair->n_columns; i++)
		if (strcmp(pair->columns[i].source, name) == 0)
			return &pair->columns[i];
	return NULL;
}

/* The target's name for a column. The pair may be NULL. */
static const char *map_column(const struct table_pair *pair, const char *name)
{
	const struct column_pair *c = pair_of_column(pair, name);

	return c && c->target[0] ? c->target : name;
}

/* A sync never has a generated column, which the target computes itself. */
static bool is_left_out(const struct subtraction *s, const char *name)
{
	const struct column_pair *c = pair_of_column(s->pair, name);

	return (c ? !c->target[0] : name_list_has(s->pair->ignored, name)) &&
	       !schema_find(s->source, OBJECT_GENERATED, name);
}

static const struct schema_object *find_twin_column(const struct subtraction *s,
						    const char *name)
{
	return is_left_out(s, name)
		       ? NULL
		       : schema_find_column(s->target,
					    map_column(s->pair, name));
}

static bool ignores_case(const struct schema_model *m, struct object_span table,
			 const struct schema_object *column,
			 struct arena *arena)
{
	const char *text = column->definition;
	const char *collation = syntax_after(text, "collate");

	if (m->dialect == NATIVE_POSTGRES)
		return has_suffix(text, "citext") ||
		       strstr(text, "citext COLL");
	if (m->dialect == NATIVE_SQLITE)
		return collation && syntax_skip(collation, "nocase");
	if (syntax_class_of(column) != CLASS_TEXT || syntax_skip(text, "json"))
		return false;
	if (!collation && !syntax_find(text, "character set"))
		collation = syntax_after(
			schema_find(table, OBJECT_TABLE, NULL)->definition,
			"collate =");
	/* The default collation of every character set ignores case. */
	return !collation ||
	       has_suffix(syntax_take_name(&collation, arena), "_ci");
}

static bool is_enum_column(const struct subtraction *s,
			   const struct schema_object *column)
{
	return syntax_skip(column->definition, "enum (") ||
	       (column->uses.n && !strchr(column->definition, '[') &&
		schema_find(schema_span(s->x->source, ""), OBJECT_ENUM,
			    column->uses.names[0]));
}

/* `synodctl replicate` names a trigger TABLE_COLUMN_SUFFIX. A name that would
 * be too long ends with a digest and the suffix. */
static bool has_trigger(const struct table_check *t, const char *column,
			const char *suffix)
{
	enum { SHORTENED_BYTES_MIN = 60 };
	const struct object_span all = t->s->target;
	const char *ending = schema_text(t->s->arena, "_%s%s", column, suffix);

	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if (o->kind == OBJECT_OTHER && o->statement &&
		    strcmp(o->definition, "trigger") == 0 &&
		    (has_suffix(o->name, ending) ||
		     (strlen(o->name) >= SHORTENED_BYTES_MIN &&
		      has_suffix(o->name, suffix) &&
		      strstr(o->statement, column))))
			return true;
	return false;
}

/* An enum type, a check with a list of values, or in SQLite a trigger. */
static bool restricts_values(const struct table_check *t,
			     const struct schema_object *column)
{
	const struct object_span all = t->s->target;

	if (syntax_skip(column->definition, "enum (") ||
	    (column->uses.n && !strstr(column->definition, "citext")))
		return true;
	for (const struct schema_object *o = all.begin; o != all.end; o++)
		if (o->kind == OBJECT_CHECK && !*taken_flag(t, o) &&
		    o->columns.n == 1 &&
		    strcmp(o->columns.names[0], column->name) == 0 &&
		    (has_suffix(o->name, "_enum") ||
		     strcasestr(o->definition, " in (") ||
		     strstr(o->definition, " = ANY ")))
			return *taken_flag(t, o) = true;
	return has_trigger(t, column->name, "_enum");
}

/* What a column of another product does not do. */
static void compare_behavior(struct table_check *t,
			     const struct schema_object *o,
			     const struct schema_object *found)
{
	struct subtraction *s = t->s;

	if (is_enum_column(s, o)) {
		if (!restricts_values(t, found))
			missing_report(s, o, found)->why =
				"it is an enum, but the target accepts any value";
		return;
	}
	if (s->x->source->dialect != NATIVE_SQLITE &&
	    syntax_class_of(o) == CLASS_EXACT &&
	    syntax_class_of(found) == CLASS_TEXT)
		missing_report(s, o, found)->why =
			"the target stores its numbers as text, and compares and sorts them as text";
	const bool did = ignores_case(s->x->source, s->source, o, s->arena);
	const bool does =
		ignores_case(s->x->target, s->target, found, s->arena);

	if (did && !does && syntax_class_of(found) == CLASS_TEXT)
		name_list_add(&t->now_exact, o->name, s->arena);
	else if (does && !did && syntax_class_of(o) == CLASS_TEXT &&
		 !strstr(o->definition, "json"))
		name_list_add(&t->now_loose, o->name, s->arena);
}

static void check_column(struct table_check *t, const struct schema_object *o)
{
	struct subtraction *s = t->s;
	const struct schema_object *found = find_twin_column(s, o->name);
	const struct column_pair *c = pair_of_column(s->pair, o->name);

	if (is_left_out(s, o->name)) {
		missing_report(s, o, NULL)->why = "it is not in the sync";
	} else if (!found && o->kind == OBJECT_COLUMN) {
		struct missing_object *item = missing_report(s, o, NULL);

		item->why = "the target lacks it";
		item->is_essential = true;
	} else if (!found) {
		missing_report(s, o, NULL);
	} else if (found->kind != o->kind) {
		missing_report(s, o, found)->why =
			"only one of the two databases generates its values";
	} else if (c && c->is_transformed) {
		return;
	} else if (!s->is_same_product) {
		compare_behavior(t, o, found);
	} else if (!missing_is_equal(s, o, found)) {
		missing_report(s, o, found)->why =
			schema_text(s->arena, "it differs on the target: %s",
				    found->definition);
	}
}

/* One line for all columns, because in MariaDB it concerns nearly all texts. */
static void report_case(struct subtraction *s, struct name_list columns,
			const char *why)
{
	struct sql label = {0};

	if (!columns.n)
		return;
	sql_add(&label, "the collation of column%s ", columns.n > 1 ? "s" : "");
	for (size_t i = 0; i < columns.n; i++)
		sql_add(&label, "%s%s", i ? ", " : "", columns.names[i]);
	sql_add(&label, " of %s", s->pair->source);
	missing_add(s,
		    (struct missing_object){sql_finish(&label, s->arena), why,
					    "", s->pair->source, false});
}

/* -- properties of columns ------------------------------------------------- */
static bool is_counter(const struct schema_object *o)
{
	return o->kind == OBJECT_IDENTITY ||
	       syntax_skip(o->definition, "nextval (");
}

/* A change of product turns zero dates into NULL. */
static bool may_hold_zero_dates(const struct subtraction *s, const char *name)
{
	const enum type_class class =
		syntax_class_of(schema_find_column(s->source, name));

	return s->x->source->dialect != NATIVE_POSTGRES &&
	       s->x->source->dialect != s->x->target->dialect &&
	       (class == CLASS_DATE || class == CLASS_TIMESTAMP);
}

static bool has_zero_default(const struct subtraction *s, const char *name)
{
	const struct schema_object *o =
		schema_find(s->source, OBJECT_DEFAULT, name);

	return o && may_hold_zero_dates(s, name) &&
	       strstr(o->definition, "0000-00-00");
}

static void check_not_null(struct subtraction *s, const struct schema_object *o,
			   const struct schema_object *column)
{
	if (schema_find(s->target, OBJECT_NOT_NULL, column->name) ||
	    column->kind == OBJECT_GENERATED || has_zero_default(s, o->name))
		return;
	struct missing_object *item = missing_report(s, o, NULL);

	if (!may_hold_zero_dates(s, o->name))
		return;
	item->why = "the target allows NULL, which replaces zero dates";
	/* It fails until someone has chosen dates for those rows. */
	item->sql = missing_comment(item->sql, s->arena);
}

static bool is_same_value(const struct subtraction *s,
			  const struct schema_object *o,
			  const struct schema_object *found)
{
	const struct schema_object *wanted = missing_wanted(s, o);

	if (is_counter(o) && (o->kind != found->kind || !s->is_same_product ||
			      strcmp(s->pair->source, s->pair->target) != 0))
		return is_counter(found) || !s->is_same_product;
	/* Only a translation can be compared with another product's value. */
	if (!s->is_same_product && (!wanted || wanted->obstacle))
		return true;
	return o->kind == found->kind && missing_is_equal(s, o, found);
}

/* A default or an identity. */
static void check_value(struct table_check *t, const struct schema_object *o,
			const struct schema_object *column)
{
	struct subtraction *s = t->s;
	const struct schema_object *found =
		schema_find(s->target, OBJECT_DEFAULT, column->name);

	if (!found)
		found = schema_find(s->target, OBJECT_IDENTITY, column->name);
	if (found ? is_same_value(s, o, found)
		  : syntax_skip(o->definition, "null") ||
			    column->kind == OBJECT_GENERATED)
		return;
	struct missing_object *item = missing_report(s, o, found);
	const bool is_zero_date = has_zero_default(s, o->name);

	if (found)
		return;
	if (is_counter(o) && has_trigger(t, column->name, "_counter")) {
		item->why =
			"a trigger generates its values, "
			"so such an INSERT returns no row and counts no change";
		return;
	}
	item->is_essential =
		schema_find(s->target, OBJECT_NOT_NULL, column->name) ||
		(schema_find(s->source, OBJECT_NOT_NULL, o->name) &&
		 !is_zero_date);
	if (is_zero_date && !item->is_essential)
		item->why =
			"it is a zero date, so the target allows NULL instead";
}

static bool updates_itself(const struct table_check *t, const char *column)
{
	const struct schema_object *o =
		schema_find(t->s->target, OBJECT_OTHER, column);

	return (o && o->is_in_column) || has_trigger(t, column, "_on_update");
}

/* A column that is missing is listed without its properties. */
static void check_property(struct table_check *t, const struct schema_object *o)
{
	const struct schema_object *column = find_twin_column(t->s, o->name);

	if (!column)
		return;
	if (o->kind == OBJECT_NOT_NULL)
		check_not_null(t->s, o, column);
	else if (o->kind != OBJECT_OTHER)
		check_value(t, o, column);
	else if (!updates_itself(t, column->name))
		missing_report(t->s, o, NULL);
}

/* -- constraints and indexes ----------------------------------------------- */
static bool are_same_columns(const struct table_pair *pair,
			     struct name_list source, struct name_list target)
{
	for (size_t i = 0; source.n == target.n && i < source.n; i++)
		if (strcasecmp(map_column(pair, source.names[i]),
			       target.names[i]) != 0)
			return false;
	return source.n == target.n;
}

static bool is_index_kind(const struct schema_object *o)
{
	return o->kind == OBJECT_INDEX || o->kind == OBJECT_PRIMARY_KEY;
}

/* Does the target's index do all that the source's does? */
static bool covers_index(const struct subtraction *s,
			 const struct schema_object *o,
			 const struct schema_object *found)
{
	return is_index_kind(found) && o->is_plain && found->is_plain &&
	       found->is_unique >= o->is_unique && !found->is_invalid &&
	       are_same_columns(s->pair, o->columns, found->columns);
}

static bool is_same_reference(const struct subtraction *s,
			      const struct schema_object *o,
			      const struct schema_object *found)
{
	const struct table_pair *parent = missing_find_pair(s, o->parent);

	return strcmp(parent ? parent->target : o->parent, found->parent) ==
		       0 &&
	       are_same_columns(s->pair, o->columns, found->columns) &&
	       are_same_columns(parent, o->details, found->details);
}

static bool has_same_name(const struct subtraction *s,
			  const struct schema_object *o,
			  const struct schema_object *found)
{
	const struct schema_object *wanted = missing_wanted(s, o);

	return o->kind == OBJECT_PRIMARY_KEY ||
	       (found->name[0] &&
		(strcmp(o->name, found->name) == 0 ||
		 (wanted && strcmp(wanted->name, found->name) == 0)));
}

/* Does `found`, which is of the same kind, have the effect of `o`? */
static bool is_equivalent(const struct subtraction *s,
			  const struct schema_object *o,
			  const struct schema_object *found)
{
	if (missing_is_equal(s, o, found))
		return true;
	if (s->is_same_product)
		return false;
	if (o->kind == OBJECT_FOREIGN_KEY)
		return is_same_reference(s, o, found) &&
		       o->on_delete == found->on_delete &&
		       o->on_update == found->on_update;
	if (is_index_kind(o) &&
	    (o->is_plain || o->is_unique != found->is_unique))
		return covers_index(s, o, found);
	/* Each server prints an expression in its own way. The length limit of
	 * a citext stands for no check of the source. */
	return has_same_name(s, o, found) ||
	       (missing_wanted(s, o) && o->is_plain == found->is_plain &&
		!has_suffix(found->name, "_length") &&
		are_same_columns(s->pair, o->columns, found->columns));
}

/* Prefers an equivalent object of the same name, then any equivalent one, and
 * then one that only has the name. NULL: there is none of these. */
static const struct schema_object *
find_constraint(const struct table_check *t, const struct schema_object *o)
{
	const struct subtraction *s = t->s;
	const struct schema_object *best = NULL;
	int best_score = 0;

	for (const struct schema_object *found = s->target.begin;
	     found != s->target.end; found++) {
		if (found->kind != o->kind || *taken_flag(t, found))
			continue;
		const int score = 2 * is_equivalent(s, o, found) +
				  has_same_name(s, o, found);

		if (score > best_score) {
			best = found;
			best_score = score;
		}
	}
	return best;
}

/* Another product needs no second index on the same columns. */
static bool is_redundant(const struct subtraction *s,
			 const struct schema_object *o)
{
	for (const struct schema_object *found = s->target.begin;
	     o->kind == OBJECT_INDEX && found != s->target.end; found++)
		if (covers_index(s, o, found))
			return !s->is_same_product;
	return false;
}

static void check_constraint(struct table_check *t,
			     const struct schema_object *o)
{
	struct subtraction *s = t->s;

	/* The source does not use an index whose build has failed. */
	if ((o->kind == OBJECT_INDEX && o->is_invalid) || is_redundant(s, o))
		return;
	const struct schema_object *found = find_constraint(t, o);

	if (!found || !is_equivalent(s, o, found))
		missing_report(s, o, found);
	else if (is_index_kind(o) && syntax_find(o->options, "deferrable") &&
		 !syntax_find(found->options, "deferrable"))
		missing_report(s, o, found)->why =
			"it is not deferrable on the target";
	else if (found->is_invalid && !o->is_invalid)
		missing_report(s, o, found)->why =
			"the target has not validated it, as happens if rows violate it";
	if (found)
		*taken_flag(t, found) = true;
}

/* -- the table ------------------------------------------------------------- */
static void check_options(struct table_check *t, const struct schema_object *o)
{
	struct subtraction *s = t->s;
	const struct schema_object *found =
		schema_find(s->target, OBJECT_TABLE, NULL);

	if (s->is_same_product && strcmp(o->definition, found->definition) != 0)
		missing_report(s, o, found)->why = schema_text(
			s->arena, "the target lacks its options: %s",
			o->definition[0] ? o->definition : "none");
	t->lacks_partitions = !s->is_same_product || !found->options[0];
	if (!o->options[0] ||
	    (s->is_same_product ? syntax_is_alike(o->options, found->options)
				: found->options[0] != '\0'))
		return;
	missing_add(s, (struct missing_object){
			       schema_text(s->arena, "the partitioning of %s",
					   o->table),
			       found->options[0]
				       ? "it differs on the target"
				       : "the target has all rows in one table",
			       missing_comment(o->options, s->arena), o->table,
			       false});
}

static void check_object(struct table_check *t, const struct schema_object *o)
{
	if (o->kind == OBJECT_TABLE)
		check_options(t, o);
	else if (o->kind == OBJECT_COLUMN || o->kind == OBJECT_GENERATED)
		check_column(t, o);
	else if ((o->kind >= OBJECT_NOT_NULL && o->kind <= OBJECT_IDENTITY) ||
		 (o->kind == OBJECT_OTHER && o->is_in_column))
		check_property(t, o);
	else if (o->kind >= OBJECT_PRIMARY_KEY && o->kind <= OBJECT_FOREIGN_KEY)
		check_constraint(t, o);
	else if (o->kind != OBJECT_PARTITION || !t->lacks_partitions)
		missing_check_named(t->s, o);
}

void missing_check_table(struct subtraction *s)
{
	const struct schema_object *table =
		schema_find(s->source, OBJECT_TABLE, NULL);
	struct table_check t = {
		.s = s,
		.is_taken = arena_zero(
			s->arena, (size_t)(s->target.end - s->target.begin) + 1,
			sizeof(bool))};

	if (!table)
		return;
	if (!schema_find(s->target, OBJECT_TABLE, NULL)) {
		missing_add(s, (struct missing_object){
				       schema_label(table, s->arena),
				       "the target lacks it",
				       missing_describe(s, table), table->table,
				       true});
		return;
	}
	for (const struct schema_object *o = s->source.begin;
	     o != s->source.end; o++)
		check_object(&t, o);
	report_case(
		s, t.now_exact,
		"comparisons ignore case in the source, but not in the target");
	report_case(
		s, t.now_loose,
		"comparisons ignore case in the target, but not in the source");
}
