/* A connector checks each table name only once in a call, so tables that
 * several syncs share are checked in rounds. A round has whole syncs, which
 * lets the connector see their foreign keys, plus all other tables. Syncs that
 * look alike, such as those of a hundred sites, share one answer. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "node/define/common/remote_check.h"
#include "proto/lookup.h"

struct rounds {
	struct compile *c;
	const struct compile_connection *k;
	/*
	 * For each table, `first` is the index of the first table of the same
	 * name, and `round` is its round, starting at 1.
	 */
	size_t *first, *round;
	size_t n;
	/* The tables of this round, and of the last one that was checked. */
	struct connector_table *now, *asked;
	size_t n_names;
	struct connector_findings answer;
};

static int ask_check(const struct rounds *r,
		     const struct connector_table *tables, size_t n,
		     struct connector_findings *out, struct err *e)
{
	struct compile *c = r->c;
	const struct connector_target target = compile_target(c, r->k);
	struct remote_check remote_check = {.others = c->env->others,
					    .target = &target,
					    .arena = c->arena,
					    .node = r->k->node};

	tables = slice_widen(tables, n, c->arena);
	return r->k->node ? remote_check_check(&remote_check, tables, n, out, e)
			  : r->k->connector->check(&target, tables, n, out, e);
}

/* Fills r->first. Returns true if a table name occurs more than once. */
static bool find_names(struct rounds *r)
{
	struct map *seen = map_new();
	bool has_twice = false;

	for (size_t i = 0; i < r->k->n_tables; i++) {
		const char *name = r->k->tables[i].side->table;
		const struct bytes key = bytes_of_text(name);
		struct bytes found;

		r->first[i] = i;
		r->round[i] = 0;
		if (map_get(seen, key, &found))
			memcpy(&r->first[i], found.data, sizeof i);
		else
			map_put(seen, key,
				(struct bytes){(const uint8_t *)&i, sizeof i});
		has_twice |= r->first[i] != i;
	}
	map_free(seen);
	return has_twice;
}

/*
 * Puts the sync into the round after the last one that has any of its table
 * names. `last` has that round for each name, indexed by r->first.
 */
static void place_sync(struct rounds *r, const Synod__Definition__Sync *s,
		       size_t *last)
{
	size_t round = 1;

	for (size_t i = 0; i < r->k->n_tables; i++)
		if (lookup_table(s, r->k->tables[i].table->id) &&
		    last[r->first[i]] >= round)
			round = last[r->first[i]] + 1;
	for (size_t i = 0; i < r->k->n_tables; i++)
		if (lookup_table(s, r->k->tables[i].table->id))
			r->round[i] = last[r->first[i]] = round;
	r->n = round > r->n ? round : r->n;
}

/* Selects one table per name, preferring this round's. Returns their number. */
static size_t gather_round(const struct rounds *r, size_t round,
			   struct connector_table *out)
{
	size_t n = 0;

	memcpy(out, r->k->tables, r->k->n_tables * sizeof *out);
	for (size_t i = 0; i < r->k->n_tables; i++)
		if (r->round[i] == round)
			out[r->first[i]] = r->k->tables[i];
	for (size_t i = 0; i < r->k->n_tables; i++)
		if (r->first[i] == i)
			out[n++] = out[i];
	return n;
}

static bool is_same_text(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool is_new_finding(const struct rounds *r, size_t round,
			   const struct connector_finding *f,
			   const struct connector_findings *known)
{
	struct foreign_key_fact fact;

	if (f->fact && foreign_key_fact_read(f->fact, &fact)) {
		const struct connector_table *t =
			compile_table_of(r->k, fact.child_id);
		return t && r->round[t - r->k->tables] == round;
	}
	for (size_t i = 0; i < known->n; i++)
		if (is_same_text(known->list[i].table, f->table) &&
		    is_same_text(known->list[i].text, f->text) &&
		    is_same_text(known->list[i].repair, f->repair))
			return false;
	return true;
}

/*
 * Would both tables get the same findings? A check depends neither on IDs nor
 * on the values of constants.
 */
static bool is_checked_alike(const struct connector_table *a,
			     const struct connector_table *b)
{
	const Synod__Definition__Side *x = a->side, *y = b->side;

	if (x == y)
		return true;
	if (x->is_source || y->is_source || x->n_columns != y->n_columns ||
	    x->n_constants != y->n_constants)
		return false;
	for (size_t i = 0; i < x->n_columns; i++)
		if (strcmp(x->columns[i], y->columns[i]) != 0 ||
		    !definition_same(&a->table->fields[i]->base,
				     &b->table->fields[i]->base))
			return false;
	for (size_t i = 0; i < x->n_constants; i++)
		if (strcmp(x->constants[i]->column, y->constants[i]->column) !=
			    0 ||
		    x->constants[i]->is_key != y->constants[i]->is_key)
			return false;
	return true;
}

static bool is_answered(const struct rounds *r)
{
	for (size_t i = 0; i < r->n_names; i++)
		if (!is_checked_alike(&r->asked[i], &r->now[i]))
			return false;
	return true;
}

static uint32_t id_now(const struct rounds *r, uint32_t asked_id)
{
	for (size_t i = 0; i < r->n_names; i++)
		if (r->asked[i].table->id == asked_id)
			return r->now[i].table->id;
	return asked_id;
}

/* Returns a finding of the shared answer, with this round's table IDs. */
static struct connector_finding finding_now(const struct rounds *r, size_t i)
{
	struct connector_finding f = r->answer.list[i];
	struct foreign_key_fact fact;

	if (f.fact && foreign_key_fact_read(f.fact, &fact)) {
		fact.child_id = id_now(r, fact.child_id);
		fact.parent_id = id_now(r, fact.parent_id);
		f.fact = foreign_key_fact_text(&fact, r->c->arena);
	}
	return f;
}

static int take_round(struct rounds *r, size_t round,
		      struct connector_findings *out, struct err *e)
{
	r->n_names = gather_round(r, round, r->now);
	if (round == 1 || !is_answered(r)) {
		r->answer = (struct connector_findings){.arena = out->arena};
		memcpy(r->asked, r->now, r->n_names * sizeof *r->now);
		int rc = ask_check(r, r->asked, r->n_names, &r->answer, e);
		if (rc)
			return rc;
	}
	for (size_t i = 0; i < r->answer.n; i++) {
		const struct connector_finding f = finding_now(r, i);

		if (!is_new_finding(r, round, &f, out))
			continue;
		connector_find(out, false, NULL, NULL, "%s", "");
		out->list[out->n - 1] = f;
	}
	return 0;
}

int check_in_rounds(struct compile *c, const struct compile_connection *k,
		    struct connector_findings *out, struct err *e)
{
	size_t bytes = k->n_tables * sizeof(size_t);
	struct rounds r = {.c = c,
			   .k = k,
			   .first = arena_alloc(c->arena, bytes),
			   .round = arena_alloc(c->arena, bytes),
			   .n = 1};
	int rc = 0;

	if (!find_names(&r))
		return ask_check(&r, k->tables, k->n_tables, out, e);
	size_t *last = arena_copy(c->arena, r.round, bytes);
	for (size_t i = 0; i < c->out->n_syncs; i++)
		place_sync(&r, c->out->syncs[i], last);
	r.now = arena_alloc(c->arena, k->n_tables * sizeof *r.now);
	r.asked = arena_alloc(c->arena, k->n_tables * sizeof *r.asked);
	for (size_t round = 1; round <= r.n && rc == 0; round++)
		rc = take_round(&r, round, out, e);
	return rc;
}
