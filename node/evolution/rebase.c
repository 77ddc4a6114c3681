#include "node/evolution/rebase.h"

#include "cluster/core/definitions/definition.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum version { VERSION_BASE, VERSION_OURS, VERSION_THEIRS, VERSIONS };

/* NULL stands for a table that the version does not have. */
static bool is_same(const ProtobufCMessage *a, const ProtobufCMessage *b)
{
	return a && b ? definition_same(a, b) : a == b;
}

/* The version that has the change. VERSION_BASE: both have one. */
static enum version choose_version(const void *base, const void *ours,
				   const void *theirs)
{
	if (is_same(base, ours))
		return VERSION_THEIRS;
	return is_same(base, theirs) ? VERSION_OURS : VERSION_BASE;
}

/* Such a table depends on the columns of others. */
static bool has_references(const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		for (size_t j = 0; j < s->tables[i]->n_sides; j++)
			if (s->tables[i]->sides[j]->n_references)
				return true;
	return false;
}

/* Appends the tables of one version that no earlier one has. Only one of the
 * two has added any, so they stay in the order of their IDs. */
static bool merge_tables(Synod__Definition__Sync *const s[VERSIONS],
			 enum version from, Synod__Definition__Sync *out)
{
	for (size_t i = 0; i < s[from]->n_tables; i++) {
		const Synod__Definition__Table *t[VERSIONS];

		for (enum version v = VERSION_BASE; v < VERSIONS; v++)
			t[v] = lookup_table(s[v], s[from]->tables[i]->id);
		if (from != VERSION_BASE && t[VERSION_BASE])
			continue;
		const enum version chosen = choose_version(
			t[VERSION_BASE], t[VERSION_OURS], t[VERSION_THEIRS]);

		if (chosen == VERSION_BASE)
			return false;
		for (size_t j = 0; t[chosen] && j < s[chosen]->n_tables; j++)
			if (s[chosen]->tables[j] == t[chosen])
				out->tables[out->n_tables++] =
					s[chosen]->tables[j];
	}
	return true;
}

static Synod__Definition__Sync *
merge_sync(Synod__Definition__Sync *const s[VERSIONS], struct arena *arena)
{
	enum version chosen = choose_version(s[VERSION_BASE], s[VERSION_OURS],
					     s[VERSION_THEIRS]);
	Synod__Definition__Sync bare[VERSIONS];

	if (chosen != VERSION_BASE)
		return s[chosen];
	for (enum version v = VERSION_BASE; v < VERSIONS; v++) {
		bare[v] = *s[v];
		bare[v].n_tables = 0;
	}
	chosen = choose_version(&bare[VERSION_BASE], &bare[VERSION_OURS],
				&bare[VERSION_THEIRS]);
	if (chosen == VERSION_BASE || has_references(s[VERSION_OURS]))
		return NULL;
	Synod__Definition__Sync *out =
		arena_copy(arena, &bare[chosen], sizeof *out);

	out->tables = arena_zero(
		arena, s[VERSION_OURS]->n_tables + s[VERSION_THEIRS]->n_tables,
		sizeof(void *));
	for (enum version v = VERSION_BASE; v < VERSIONS; v++)
		if (!merge_tables(s, v, out))
			return NULL;
	return out;
}

const Synod__Definition__Definition *rebase_definition(const struct rebase *r)
{
	Synod__Definition__Definition bare[VERSIONS] = {*r->base, *r->ours,
							*r->theirs};
	const size_t n = r->base->n_syncs;

	for (enum version v = VERSION_BASE; v < VERSIONS; v++) {
		if (bare[v].n_syncs != n)
			return NULL;
		bare[v].n_syncs = 0;
	}
	const enum version chosen =
		choose_version(&bare[VERSION_BASE], &bare[VERSION_OURS],
			       &bare[VERSION_THEIRS]);

	if (chosen == VERSION_BASE)
		return NULL;
	Synod__Definition__Definition *out =
		arena_copy(r->arena, &bare[chosen], sizeof *out);

	out->syncs = arena_zero(r->arena, n + 1, sizeof(void *));
	for (; out->n_syncs < n; out->n_syncs++) {
		const size_t i = out->n_syncs;
		Synod__Definition__Sync *const s[VERSIONS] = {
			r->base->syncs[i], r->ours->syncs[i],
			r->theirs->syncs[i]};

		if (s[VERSION_THEIRS]->id != s[VERSION_BASE]->id)
			return NULL;
		out->syncs[i] = merge_sync(s, r->arena);
		if (!out->syncs[i])
			return NULL;
	}
	return out;
}
