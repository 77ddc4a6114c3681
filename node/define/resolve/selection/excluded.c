/* Keeps a table that a sync's `except` names out of the sync after it
 * has been renamed. No capture reads such a table, so the definition records
 * what identifies it on the first side. The same keeps a pattern from taking a
 * masked or filtered table whose rename was not followed. Blocks in connectors.
 */
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/table/lineage.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* These keep the definition small. Further ones are not recorded. */
enum { EXCLUDED_TABLES_MAX = 1000, EXCLUDED_COLUMNS_MAX = 16 };

struct survey {
	struct compile *c;
	struct compile_connection *first;
	const struct define_sync *text;
	const Synod__Definition__Sync *old; /* may be NULL */
	/* Recorded tables that are no longer found under their name. */
	const Synod__Definition__Excluded **lost;
	size_t n_lost;
};

bool excluded_is_listed(const struct define_sync *s, struct names_table table)
{
	for (size_t i = 0; i < s->n_except; i++)
		if (s->except[i].text &&
		    names_match_table(s->except[i].text, table))
			return true;
	return false;
}

static bool is_excepted(const struct survey *s, const char *table)
{
	return excluded_is_listed(s->text,
				  names_parse_table(s->c->arena, table));
}

/* The entry of `tables` that matches the name, or NULL. */
static const struct define_table *find_entry(const struct survey *s,
					     const char *table)
{
	Synod__Definition__Side side, *sides = &side;
	const Synod__Definition__Table t = {.name = lend(table),
					    .sides = &sides};

	synod__definition__side__init(&side);
	return resolve_find_entry(s->text, &t, s->c->arena);
}

/* Whether another entry could take its table without its restrictions. */
static bool is_restrictive(const struct survey *s, const struct define_table *t)
{
	return t && s->text->n_tables > 1 &&
	       (t->n_except || t->n_sensitive || t->n_fields ||
		t->where.n_conditions || t->holds.n_conditions);
}

static bool is_watched(const struct survey *s, const char *table)
{
	return is_excepted(s, table) || is_restrictive(s, find_entry(s, table));
}

static bool watches_any(const struct survey *s)
{
	for (size_t i = 0; i < s->text->n_tables; i++)
		if (is_restrictive(s, &s->text->tables[i]))
			return true;
	return s->text->n_except > 0;
}

/* The name by which the file restricts the table, if a rename was followed. */
static const char *name_in_file(const struct survey *s, const char *table)
{
	const Synod__Definition__Table *t = lookup_table_named(s->old, table);

	if (!t || !t->sides[0]->listed_as[0] || is_excepted(s, table))
		return table;
	return resolve_find_entry(s->text, t, s->c->arena) ==
			       find_entry(s, table)
		       ? table
		       : t->sides[0]->listed_as;
}

static const Synod__Definition__Excluded *
find_record(const Synod__Definition__Sync *sync, const char *table)
{
	for (size_t i = 0; sync && i < sync->n_excluded; i++)
		if (strcmp(sync->excluded[i]->table, table) == 0)
			return sync->excluded[i];
	return NULL;
}

/*
 * Describes the excluded tables in one session. If one has disappeared, also
 * describes all tables that it may have been renamed to.
 */
static void describe_tables(const struct survey *s, bool is_except_only)
{
	struct compile_connection *k = s->first;

	for (size_t i = 0; i < k->n_names; i++) {
		const char *name = k->names[i];

		if (compile_cached_table(k, name) ||
		    (is_except_only && !is_excepted(s, name)) ||
		    !(find_record(s->old, name) ||
		      (is_watched(s, name_in_file(s, name))
			       ? !s->n_lost && k->n_wanted < EXCLUDED_TABLES_MAX
			       : s->n_lost &&
					 !lookup_table_named(s->old, name))))
			continue;
		k->wanted = mem_room(k->wanted, k->n_wanted, &k->cap_wanted,
				     sizeof k->wanted[0]);
		k->wanted[k->n_wanted++] = name;
	}
	compile_fetch_queued(s->c);
}

/* Whether the sync continues with the table under its new name. */
static bool is_followed(const struct survey *s,
			const Synod__Definition__Excluded *x)
{
	for (size_t i = 0; i < s->old->n_tables; i++) {
		const Synod__Definition__Side *side =
			s->old->tables[i]->sides[0];

		if (strcmp(side->former, x->table) == 0 &&
		    compile_cached_schema(s->first, side->table))
			return true;
	}
	return false;
}

static void find_lost(struct survey *s)
{
	const size_t n = s->old ? s->old->n_excluded : 0;

	s->lost = arena_zero(s->c->arena, n + 1, sizeof(void *));
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Excluded *x = s->old->excluded[i];
		const struct connector_schema *now =
			compile_cached_schema(s->first, x->table);

		if (is_watched(s, x->listed_as) &&
		    (now ? now->id != x->id : !is_followed(s, x)))
			s->lost[s->n_lost++] = x;
	}
}

static uint32_t digest_name(const struct connector_column *c)
{
	return (uint32_t)digest64_seed(c->name, strlen(c->name), 0);
}

/*
 * Might t be the recorded table? Without a stable ID, any table with most of
 * its columns might.
 */
static bool may_be(const Synod__Definition__Excluded *x,
		   const struct connector_schema *t)
{
	size_t n_shared = 0;

	if (t->is_id_stable && x->id)
		return t->id == x->id;
	for (size_t i = 0; i < t->n; i++)
		for (size_t j = 0; j < x->n_columns; j++)
			n_shared +=
				digest_name(&t->columns[i]) == x->columns[j];
	return 2 * n_shared > x->n_columns;
}

/* Whether the new name would escape what the file says about the listed one. */
static bool would_escape(const struct survey *s, const char *listed_as,
			 const char *table)
{
	return is_excepted(s, listed_as) ||
	       (is_watched(s, listed_as) &&
		find_entry(s, listed_as) != find_entry(s, table));
}

/* The name under which the file excludes or restricts the table, or NULL. */
static const char *find_listed_name(const struct survey *s,
				    const struct connector_schema *t)
{
	const Synod__Definition__Excluded *x = find_record(s->old, t->table);
	const char *name = name_in_file(s, t->table);
	const char *own = is_watched(s, name) ? name : NULL;

	if (is_excepted(s, t->table) || lookup_table_named(s->old, t->table))
		return own;
	if (x && would_escape(s, x->listed_as, t->table))
		return x->listed_as;
	for (size_t i = 0; i < s->n_lost; i++)
		if (may_be(s->lost[i], t) &&
		    would_escape(s, s->lost[i]->listed_as, t->table))
			return s->lost[i]->listed_as;
	return own;
}

static Synod__Definition__Excluded *
make_record(struct arena *arena, const struct connector_schema *t,
	    const char *listed_as)
{
	Synod__Definition__Excluded *x = arena_alloc(arena, sizeof *x);

	synod__definition__excluded__init(x);
	x->table = lend(t->table);
	x->listed_as = lend(listed_as);
	x->id = t->id;
	x->columns =
		arena_zero(arena, EXCLUDED_COLUMNS_MAX, sizeof *x->columns);
	for (size_t i = 0;
	     !t->is_id_stable && i < t->n && i < EXCLUDED_COLUMNS_MAX; i++)
		x->columns[x->n_columns++] = digest_name(&t->columns[i]);
	return x;
}

void excluded_record(struct compile *c, const struct sync_work *w)
{
	struct survey s = {
		.c = c,
		.first = compile_connection(c, w->text->members[0].text),
		.text = w->text,
		.old = lookup_sync_named(c->env->current, w->text->name)};
	Synod__Definition__Sync *out = w->out;

	if (c->env->level < LEVEL_COMPLETE_LOG || !watches_any(&s) ||
	    c->text->is_diff || !s.first || !compile_fetch_names(c, s.first) ||
	    s.first->connector->kind == NATIVE_NONE)
		return;
	/* Restricted tables must not use up the limit of the excluded ones. */
	describe_tables(&s, true);
	describe_tables(&s, false);
	find_lost(&s);
	if (s.n_lost)
		describe_tables(&s, false);
	out->n_excluded = 0;
	out->excluded =
		arena_zero(c->arena, s.first->n_names + 1, sizeof(void *));
	for (size_t i = 0; i < s.first->n_names; i++) {
		const struct connector_schema *t =
			compile_cached_schema(s.first, s.first->names[i]);
		const char *listed_as = t ? find_listed_name(&s, t) : NULL;

		if (listed_as)
			out->excluded[out->n_excluded++] =
				make_record(c->arena, t, listed_as);
	}
}

/*
 * Is this the name of a working copy made by gh-ost, pt-online-schema-change or
 * LHM?
 */
static bool is_copy_of(const char *name, const char *original)
{
	static const char *const forms[][2] = {
		{"_", "_gho"}, {"_", "_ghc"},  {"_", "_del"},  {"_", "_2*_del"},
		{"_", "_new"}, {"_", "_old"},  {"__", "_new"}, {"__", "_old"},
		{"lhmn_", ""}, {"lhma_*_", ""}};

	for (size_t i = 0;
	     strstr(name, original) && i < sizeof forms / sizeof *forms; i++) {
		struct plan_text l = {0};

		line_put(&l, "%s%s%s", forms[i][0], original, forms[i][1]);
		if (names_match(l.text, name))
			return true;
	}
	return false;
}

const char *excluded_why_copy(struct compile *c, const struct sync_work *w,
			      const char *table)
{
	const struct compile_connection *k =
		compile_connection(c, w->text->members[0].text);
	const char *name = lineage_unqualified(names_plain(c->arena, table));

	if (rebuild_is_working_table(table) &&
	    !lookup_table_named(w->old, table))
		return "it belongs to the rebuild of a mirrored table";
	if ((name[0] != '_' && strncmp(name, "lhm", 3) != 0) ||
	    c->text->is_diff || k->connector->kind != NATIVE_MARIADB ||
	    lookup_table_named(w->old, table))
		return NULL;
	for (size_t i = 0; i < k->n_names; i++)
		if (is_copy_of(name, lineage_unqualified(names_plain(
					     c->arena, k->names[i]))))
			return "it is the working copy of an online migration; "
			       "list it in 'tables' to replicate it";
	return NULL;
}

const char *excluded_why(struct compile *c, const struct sync_work *w,
			 const char *table)
{
	const Synod__Definition__Excluded *x = find_record(w->out, table);
	struct plan_text l = {0};

	if (!x || strcmp(x->listed_as, table) == 0)
		return NULL;
	const struct connector_schema *t = compile_cached_schema(
		compile_connection(c, w->text->members[0].text), table);

	line_put(&l,
		 "it %s the %s table %s under a new name; "
		 "list it in 'except' or in 'tables'",
		 t && t->is_id_stable ? "is" : "may be",
		 excluded_is_listed(w->text,
				    names_parse_table(c->arena, x->listed_as))
			 ? "excluded"
			 : "masked or filtered",
		 x->listed_as);
	return arena_strdup(c->arena, l.text);
}
