/* The list as a whole, and the objects that have names of their own. */
#include "connectors/common/schema/missing.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/match.h"
#include "connectors/common/schema/missing_inner.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/value/sql_token.h"

/* -- the list -------------------------------------------------------------- */
void missing_add(struct subtraction *s, struct missing_object item)
{
	struct missing_list *out = &s->out;

	/* The list doubles whenever its length is a power of two. */
	if (!(out->n & (out->n - 1)))
		out->list = arena_widen(s->arena, out->list, out->n,
					out->n ? out->n : 1, sizeof item);
	out->list[out->n++] = item;
}

static const char *explain_absence(const struct subtraction *s,
				   const struct schema_object *o)
{
	const struct schema_object *translated =
		s->translated[o - s->x->source->objects];

	if (translated && translated->obstacle)
		return translated->obstacle;
	return s->is_same_product || translated
		       ? "the target lacks it"
		       : "it cannot be translated to the target's dialect";
}

struct missing_object *missing_report(struct subtraction *s,
				      const struct schema_object *o,
				      const struct schema_object *found)
{
	missing_add(s, (struct missing_object){
			       .object = schema_label(o, s->arena),
			       .why = found ? "it differs on the target"
					    : explain_absence(s, o),
			       .sql = found ? missing_describe(s, o)
					    : missing_write(s, o),
			       .table = o->table});
	return &s->out.list[s->out.n - 1];
}

size_t missing_count_essential(struct missing_list missing)
{
	size_t n = 0;

	for (size_t i = 0; i < missing.n; i++)
		n += missing.list[i].is_essential;
	return n;
}

/* -- lookups --------------------------------------------------------------- */
static void put_pointer(struct map *m, const char *key, const void *pointer)
{
	map_put(m, bytes_of_text(key),
		(struct bytes){(const uint8_t *)&pointer, sizeof pointer});
}

static const void *get_pointer(const struct map *m, const char *key)
{
	const void *pointer = NULL;
	struct bytes value;

	if (map_get(m, bytes_of_text(key), &value))
		memcpy((void *)&pointer, value.data, sizeof pointer);
	return pointer;
}

const struct table_pair *missing_find_pair(const struct subtraction *s,
					   const char *table)
{
	return get_pointer(s->pairs, table);
}

/* Another product has other schemas, and may fold the case of names. */
static const char *comparable_name(const struct subtraction *s,
				   const struct schema_model *of,
				   const char *path)
{
	if (s->is_same_product)
		return path;
	char *name = writer_split(of->dialect, path, s->arena).name;

	for (char *at = name; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	return name;
}

/* The key of an object in s->named. `table` is the target's name. */
static const char *name_object(const struct subtraction *s,
			       const struct schema_model *of, const char *table,
			       const struct schema_object *o)
{
	const bool is_other = o->kind == OBJECT_OTHER;
	const char *kind = is_other ? o->definition : "";

	/* SQLite's views are of no kind of their own. */
	if (o->kind == OBJECT_VIEW)
		kind = "view";
	else if (!is_other)
		kind = schema_text(s->arena, "%d", o->kind);
	return schema_text(s->arena, "%s\n%s\n%s", kind,
			   o->kind == OBJECT_SEQUENCE ? "" : table,
			   is_other && o->parent[0] && s->is_same_product
				   ? o->parent
				   : comparable_name(s, of, o->name));
}

static void index_target(struct subtraction *s)
{
	const struct schema_model *target = s->x->target;

	for (size_t i = 0; i < target->n; i++) {
		const struct schema_object *o = &target->objects[i];

		if (o->kind < OBJECT_COLUMN || o->kind >= OBJECT_VIEW)
			put_pointer(s->named,
				    name_object(s, target, o->table, o), o);
	}
	for (size_t i = 0; i < target->tables.n; i++)
		put_pointer(s->target_tables,
			    comparable_name(s, target, target->tables.names[i]),
			    target);
	for (size_t i = 0; i < s->x->n_tables; i++)
		put_pointer(s->pairs, s->x->tables[i].source, &s->x->tables[i]);
}

static void index_sequence_users(struct subtraction *s)
{
	for (size_t i = 0; i < s->x->source->n; i++) {
		const struct schema_object *o = &s->x->source->objects[i];
		struct bytes earlier;

		if (o->kind != OBJECT_DEFAULT || !o->uses.n)
			continue;
		const char *name = o->uses.names[0];

		put_pointer(s->sequence_users, name,
			    map_get(s->sequence_users, bytes_of_text(name),
				    &earlier)
				    ? NULL
				    : o);
	}
}

static const struct schema_object *
find_named_twin(const struct subtraction *s, const struct schema_object *o)
{
	return get_pointer(
		s->named, name_object(s, s->x->source,
				      s->pair ? s->pair->target : o->table, o));
}

static bool has_target_table(const struct subtraction *s, const char *name)
{
	return get_pointer(s->target_tables,
			   comparable_name(s, s->x->source, name));
}

static bool has_target_view(const struct subtraction *s, const char *name)
{
	struct schema_object view = {
		.kind = OBJECT_VIEW, .table = "", .name = name, .parent = ""};

	if (find_named_twin(s, &view))
		return true;
	view.kind = OBJECT_OTHER;
	view.definition = "materialized view";
	return find_named_twin(s, &view);
}

/* -- translation ----------------------------------------------------------- */
/* Translation has nothing to say about an OBJECT_OTHER, and would take long for
 * the comments and grants of a large catalog. */
static void translate_source(struct subtraction *s)
{
	const struct schema_model *all = s->x->source;
	struct schema_model source = *all, wanted = {.arena = s->arena};
	struct schema_translation x = *s->x;
	size_t *places = arena_zero(s->arena, all->n + 1, sizeof *places);

	source.objects = arena_zero(s->arena, all->n + 1, sizeof *all->objects);
	source.n = 0;
	for (size_t i = 0; i < all->n; i++)
		if (all->objects[i].kind != OBJECT_OTHER) {
			places[source.n] = i;
			source.objects[source.n++] = all->objects[i];
		}
	x.source = &source;
	translation_run(&x, &wanted);
	s->translated = arena_zero(s->arena, all->n + 1, sizeof(void *));
	for (size_t i = 0; i < wanted.n; i++) {
		const struct schema_object *o = &wanted.objects[i];

		if (!o->origin || o->kind == OBJECT_OTHER)
			continue;
		const size_t place = places[o->origin - source.objects];

		if (!s->translated[place])
			s->translated[place] = o;
	}
}

const struct schema_object *missing_wanted(const struct subtraction *s,
					   const struct schema_object *o)
{
	const struct schema_object *wanted =
		s->translated[o - s->x->source->objects];

	return wanted && wanted->definition ? wanted : NULL;
}

bool missing_is_equal(const struct subtraction *s,
		      const struct schema_object *o,
		      const struct schema_object *found)
{
	const struct schema_object *wanted = missing_wanted(s, o);
	const struct matching m = {.target = {.dialect = s->x->target->dialect,
					      .arena = s->arena,
					      .table = s->target},
				   .baseline = s->no_baseline,
				   .is_exact = true};

	return (s->is_same_product && match_is_equal(&m, o, found)) ||
	       (wanted && match_is_equal(&m, wanted, found));
}

/* -- objects with names of their own --------------------------------------- */
/* A restored query has aliases in places where the original had none. */
static const char *remove_aliases(const char *query, struct arena *arena)
{
	struct sql out;

	sql_init(&out);
	for (struct token t = token_read(query); t.kind != TOKEN_END;
	     t = token_read(t.at + t.len)) {
		const struct token next = token_read(t.at + t.len);

		if (token_is(&t, "as") && token_is_name(&next))
			t = next;
		else
			sql_add(&out, "%.*s ", (int)t.len, t.at);
	}
	return sql_finish(&out, arena);
}

/* Another major version prints the same query differently. */
static bool is_same_query(const struct subtraction *s, const char *a,
			  const char *b)
{
	return s->x->source->major != s->x->target->major ||
	       syntax_is_alike(a, b) ||
	       syntax_is_alike(remove_aliases(a, s->arena),
			       remove_aliases(b, s->arena));
}

/* Within one product. */
static bool is_named_equal(const struct subtraction *s,
			   const struct schema_object *o,
			   const struct schema_object *found)
{
	if (o->kind == OBJECT_VIEW)
		return strcmp(o->parent, found->parent) == 0 &&
		       strcmp(o->options, found->options) == 0 &&
		       is_same_query(s, o->definition, found->definition);
	if (o->kind != OBJECT_OTHER)
		return missing_is_equal(s, o, found);
	if (o->other_class >= OTHER_COMMENT)
		return strcmp(o->options, found->options) == 0;
	/* The state mentions the name of the table. */
	if (s->pair && strcmp(s->pair->source, s->pair->target) != 0)
		return true;
	if (strcmp(o->definition, "materialized view") == 0 ||
	    strcmp(o->definition, "rule") == 0 ||
	    strstr(o->options, "\nBEGIN ATOMIC\n"))
		return is_same_query(s, o->options, found->options);
	return syntax_is_alike(o->options, found->options);
}

static void summarize(struct subtraction *s, const struct schema_object *o,
		      const struct schema_object *found)
{
	struct missing_summary *summary = &s->summaries[o->other_class];

	/* An object that is missing has no other owner. */
	if (o->other_class == OTHER_OWNER && (!found || !s->is_same_product))
		return;
	if (found && s->is_same_product && is_named_equal(s, o, found))
		return;
	if (summary->n++ == 0)
		summary->first = o;
	const char *sql = missing_write(s, o);

	if (!sql[0])
		sql = missing_comment(schema_text(s->arena, "%s: %s",
						  schema_label(o, s->arena),
						  o->options),
				      s->arena);
	sql_add(&summary->statements, "%s%s",
		summary->statements.len ? "\n" : "", sql);
}

static void report_summaries(struct subtraction *s)
{
	static const char *const nouns[OTHER__N] = {[OTHER_COMMENT] =
							    "comments",
						    [OTHER_OWNER] = "owners",
						    [OTHER_GRANT] = "grants"};

	for (size_t i = OTHER_COMMENT; i < OTHER__N; i++) {
		struct missing_summary *summary = &s->summaries[i];

		if (!summary->n)
			continue;
		const char *first = schema_label(summary->first, s->arena);
		struct missing_object item = {
			.object = nouns[i],
			.why = schema_text(
				s->arena,
				"%zu missing or different on the target, such as %s",
				summary->n, first),
			.sql = sql_finish(&summary->statements, s->arena),
			.table = ""};

		missing_add(s, item);
	}
}

/* Large objects, or the rows that only a virtual table has. */
static void check_rows(struct subtraction *s, const struct schema_object *o,
		       const struct schema_object *found)
{
	const long long n = strtoll(o->options, NULL, 10);
	const long long n_found = found ? strtoll(found->options, NULL, 10) : 0;

	if (n_found >= n || (o->name[0] && has_target_table(s, o->name)))
		return;
	struct missing_object *item = missing_report(s, o, found);

	item->why = schema_text(s->arena,
				"the source has %lld, and the target has %lld",
				n, n_found);
	item->is_essential = s->is_whole;
}

static bool is_meaningless(const struct subtraction *s,
			   const struct schema_object *o)
{
	if (o->kind == OBJECT_OTHER)
		return (o->other_class == OTHER_LOCAL && !s->is_same_product) ||
		       (o->uses.n && !has_target_view(s, o->uses.names[0]));
	/* The columns that use them are checked instead. */
	if (o->kind == OBJECT_SEQUENCE && s->pair)
		return !s->is_same_product ||
		       strcmp(s->pair->source, s->pair->target) != 0;
	/* A serial column of an old dump does not own its sequence. */
	if (o->kind == OBJECT_SEQUENCE &&
	    s->x->source->dialect == NATIVE_POSTGRES)
		return !s->is_same_product &&
		       get_pointer(s->sequence_users, o->name);
	return o->kind == OBJECT_ENUM && !s->is_same_product;
}

void missing_check_named(struct subtraction *s, const struct schema_object *o)
{
	if (is_meaningless(s, o))
		return;
	const struct schema_object *found = find_named_twin(s, o);

	if (o->other_class >= OTHER_COMMENT) {
		summarize(s, o, found);
	} else if (o->other_class == OTHER_HIDDEN) {
		missing_report(s, o, NULL)->why = o->options;
	} else if (o->other_class == OTHER_ROWS) {
		check_rows(s, o, found);
	} else if (!found ||
		   (s->is_same_product && !is_named_equal(s, o, found))) {
		struct missing_object *item = missing_report(s, o, found);

		item->is_essential = o->other_class == OTHER_SECURITY;
		if (!found && o->kind == OBJECT_OTHER &&
		    strcmp(o->definition, "virtual table") == 0 &&
		    has_target_table(s, o->name))
			item->why =
				"the target has its rows in an ordinary table, without the full-text search or other index";
	}
}

/* -- the whole ------------------------------------------------------------- */
/* When the objects that belong to no table are created. */
enum creation_stage {
	STAGE_FOUNDATIONS,
	STAGE_TYPES,
	STAGE_ROUTINES,
	STAGE_AFTER_TABLES
};

static enum creation_stage stage_of(const struct schema_object *o)
{
	static const char *const foundations[] = {"schema", "extension",
						  "collation"};

	if (o->kind != OBJECT_OTHER)
		return o->kind == OBJECT_VIEW ? STAGE_AFTER_TABLES
					      : STAGE_TYPES;
	for (size_t i = 0; i < sizeof foundations / sizeof *foundations; i++)
		if (strcmp(o->definition, foundations[i]) == 0)
			return STAGE_FOUNDATIONS;
	if (strstr(o->definition, "type"))
		return STAGE_TYPES;
	return strcmp(o->definition, "function") == 0 ? STAGE_ROUTINES
						      : STAGE_AFTER_TABLES;
}

static void check_stage(struct subtraction *s, enum creation_stage stage)
{
	s->pair = NULL;
	s->source = schema_span(s->x->source, "");
	s->target = schema_span(s->x->target, "");
	for (const struct schema_object *o = s->source.begin;
	     o != s->source.end; o++)
		if (stage_of(o) == stage)
			missing_check_named(s, o);
}

static void list_left_out(struct subtraction *s)
{
	const struct name_list tables = s->x->source->tables;

	for (size_t i = 0; i < tables.n; i++)
		if (!missing_find_pair(s, tables.names[i]))
			missing_add(s, (struct missing_object){
					       schema_text(s->arena, "table %s",
							   tables.names[i]),
					       "it is not in the sync", "",
					       tables.names[i], false});
}

struct missing_list missing_find(const struct schema_translation *x,
				 struct arena *arena)
{
	struct subtraction s = {
		.x = x,
		.arena = arena,
		.is_same_product = schema_is_same_product(x->source, x->target),
		.named = map_new(),
		.pairs = map_new(),
		.sequence_users = map_new(),
		.target_tables = map_new(),
		.no_baseline = map_new()};

	index_target(&s);
	index_sequence_users(&s);
	translate_source(&s);
	list_left_out(&s);
	s.is_whole = x->takes_schemas || s.out.n == 0;
	for (enum creation_stage stage = 0; stage < STAGE_AFTER_TABLES; stage++)
		check_stage(&s, stage);
	for (size_t i = 0; i < x->n_tables; i++) {
		s.pair = &x->tables[i];
		s.source = schema_span(x->source, s.pair->source);
		s.target = schema_span(x->target, s.pair->target);
		missing_check_table(&s);
	}
	check_stage(&s, STAGE_AFTER_TABLES);
	report_summaries(&s);
	map_free(s.named);
	map_free(s.pairs);
	map_free(s.sequence_users);
	map_free(s.target_tables);
	map_free(s.no_baseline);
	return s.out;
}
