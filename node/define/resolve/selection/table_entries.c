/* Relates the entries of `tables` to tables: the names that a listed entry has
 * on each side, and the entry that an active table belongs to. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/common/names.h"
#include "node/define/resolve/internal.h"
#include "proto/lookup.h"

/* -- listed tables under `names: alike` ------------------------------------ */

/* Returns the table's unique similar name, or NULL to keep the written one. */
static const char *find_alike(struct compile *c, struct compile_connection *k,
			      const char *written, bool *is_ambiguous)
{
	const char *key =
		names_fold(c->arena, names_plain(c->arena, written), true);
	const char *found = NULL, *with_capitals = NULL;
	size_t n = 0, n_with_capitals = 0;

	for (size_t i = 0; i < k->n_names; i++) {
		const char *plain = names_plain(c->arena, k->names[i]);
		if (names_match(written, plain)) {
			/* Only a name without capitals needs no quotes. */
			if (strcmp(names_fold(c->arena, plain, false), plain) ==
			    0)
				return NULL;
			with_capitals = k->names[i];
			n_with_capitals++;
		}
		if (strcmp(names_fold(c->arena, plain, true), key) != 0)
			continue;
		found = k->names[i];
		n++;
	}
	if (n_with_capitals)
		return n_with_capitals == 1 ? with_capitals : NULL;
	*is_ambiguous = n > 1;
	return n > 1 ? NULL : found;
}

/*
 * To an event target, a name other than the source's is a topic name. A
 * difference in case, quotes or the default schema does not count.
 */
static const char *name_for_events(struct compile *c, const char *written,
				   const char *source_written,
				   const char *source)
{
	return strcmp(written, source_written) == 0 &&
			       names_match(names_plain(c->arena, written),
					   names_plain(c->arena, source))
		       ? source
		       : written;
}

const struct define_table *resolve_table_names(struct compile *c,
					       const struct define_sync *s,
					       const struct define_table *t)
{
	if (!resolve_has_alike_names(s, t) || !t->table || t->is_pattern)
		return t;
	struct define_table *out = arena_copy(c->arena, t, sizeof *t);
	struct define_named *called =
		arena_alloc(c->arena, s->n_members * sizeof(called[0]));
	for (size_t i = 0; i < s->n_members; i++) {
		const char *member = s->members[i].text;
		const char *written = define_table_name(t, member, NULL);
		struct compile_connection *k = compile_connection(c, member);
		bool is_ambiguous = false;
		if (k && i > 0 && k->connector &&
		    k->connector->traits.wants_events) {
			const char *first =
				define_table_name(t, s->members[0].text, NULL);

			called[i] = (struct define_named){
				.name = member,
				.text = name_for_events(c, written, first,
							called[0].text)};
			continue;
		}
		if (!k || !compile_fetch_names(c, k))
			return t;
		const char *name = find_alike(c, k, written, &is_ambiguous);
		if (is_ambiguous) {
			config_problem_add(
				c->problems, t->node->place, PROBLEM_CONFLICT,
				"several tables of '%.64s' match the name '%.64s'",
				member, written);
			config_problem_note(
				c->problems,
				"specify which one: { %.64s: NAME, ... }",
				member);
		}
		called[i] = (struct define_named){
			.name = member, .text = name ? name : written};
	}
	out->called = called;
	out->n_called = s->n_members;
	return out;
}

/* -- finding the entry of an active table ---------------------------------- */

static bool means_table(const struct define_sync *s,
			const struct define_table *t, struct names_table table,
			struct arena *arena)
{
	const char *text = define_table_name(t, s->members[0].text, NULL);

	if (t->is_all)
		return !excluded_is_listed(s, table);
	if (!text)
		return false;
	if (names_match_table(text, table) ||
	    (!t->is_pattern && strpbrk(text, "\"`") &&
	     strcmp(names_plain(arena, text), table.plain) == 0))
		return !t->is_pattern || !excluded_is_listed(s, table);
	return !t->is_pattern && resolve_has_alike_names(s, t) &&
	       strcmp(names_fold(arena, text, true),
		      names_fold(arena, table.plain, true)) == 0;
}

/* Listed names, which may omit the schema, take precedence over patterns. */
static const struct define_table *
find_meant(const struct define_sync *s, const char *name, struct arena *arena)
{
	const struct names_table table = names_parse_table(arena, name);
	const char *dot = strrchr(table.masked, '.');
	const size_t skipped = dot ? (size_t)(dot + 1 - table.masked) : 0;
	const struct names_table bare = {table.plain + skipped,
					 table.masked + skipped};

	for (int turn = 0; turn < 2; turn++)
		for (size_t i = 0; i < s->n_tables; i++)
			if (s->tables[i].is_pattern == (turn == 1) &&
			    (means_table(s, &s->tables[i], table, arena) ||
			     (turn == 0 && dot &&
			      means_table(s, &s->tables[i], bare, arena))))
				return &s->tables[i];
	return NULL;
}

const struct define_table *resolve_find_entry(const struct define_sync *s,
					      const Synod__Definition__Table *t,
					      struct arena *arena)
{
	const struct define_table *found = find_meant(s, t->name, arena);
	const char *listed_as = t->sides[0]->listed_as;

	if (!listed_as[0] || (found && !found->is_pattern))
		return found;
	const struct define_table *earlier = find_meant(s, listed_as, arena);

	return earlier ? earlier : found;
}

const struct define_table *
resolve_entry_for_table(const struct define_sync *s,
			const Synod__Definition__Definition *d,
			const Synod__Definition__Table *t, struct arena *arena)
{
	const struct define_table *found = resolve_find_entry(s, t, arena);
	/* Before level 5, a rename recorded only the previous name. */
	bool is_renamed = !found && t->sides[0]->former[0];

	if (is_renamed)
		found = find_meant(s, t->sides[0]->former, arena);
	is_renamed |= rename_is_followed(t);
	if (!found || (!is_renamed && !found->is_pattern &&
		       !resolve_has_alike_names(s, found)))
		return found;
	struct define_table *out = arena_copy(arena, found, sizeof *found);
	struct define_named *called =
		arena_alloc(arena, (t->n_sides + 1) * sizeof(called[0]));
	out->is_all = out->is_pattern = false;
	out->called = called;
	for (size_t i = 0; i < t->n_sides; i++)
		called[out->n_called++] = (struct define_named){
			.name = lookup_connection_name(
				d, t->sides[i]->connection_id),
			.text = t->sides[i]->table};
	return out;
}
