/* What the rows of a group claim (split.h). Only one kind of claim is needed
 * for correctness: rows that could change each other's effect without an error
 * must conflict. These are the rows of one key, and rows that run triggers,
 * rules or cascades. The claims on unique values and foreign keys avoid errors
 * and lock waits, after which the group would be written serially. */
#include "base/digest.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_parallel.h"
#include "proto/keyless.h"

enum { CLAIMS_OF_ANY_ROW = 3 }; /* the database, its table and its key */

static const uint64_t DATABASE = 0;

/* The unique indexes and foreign keys that involve one table. */
struct table_keys {
	bool is_listed;
	const struct refs_key **list;
	size_t n;
};

struct claiming {
	struct apply_handle *h;
	struct arena *arena;
	struct table_keys *tables; /* one per target */
	/* Of the row at hand. */
	struct split_claim *claims;
	size_t n;
};

static void claim(struct claiming *c, uint64_t name, bool is_exclusive)
{
	c->claims[c->n++] = (struct split_claim){name, is_exclusive};
}

/* Rows that were read may have to be compared before the commit. Key changes,
 * removals and replays stand for changes of other log entries, or use state
 * that only the handle's own session keeps up to date. */
static bool is_plain(const struct apply_group *g, const struct apply_row *row)
{
	const struct change *c = &row->change;

	return (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       !c->is_key_changed && !c->heir.len && !change_is_removal(c) &&
	       !row->is_replay && row->index > g->from_index &&
	       row->index <= g->to_index;
}

/* May writing the row read or change any other row? */
static bool has_side_effects(const struct apply_target *t,
			     const struct apply_row *row)
{
	return t->schema.is_watched || t->schema.has_rules ||
	       t->schema.has_update_action ||
	       (row->change.op == CHANGE_DELETE && t->schema.has_delete_action);
}

bool pg_claims_is_ordered(const struct apply_handle *h,
			  const struct apply_target *t)
{
	return h->n_calls < h->parallel->ordered[t - h->targets].from;
}

/* Inserts into a table without a key commute, but a delete may mean any of its
 * rows. So may a key that has several spellings. */
static bool needs_whole_table(const struct apply_target *t,
			      const struct apply_row *row)
{
	if (keyless_is(t->table->table))
		return row->change.op != CHANGE_PUT;
	return !t->has_exact_key || !t->has_sets;
}

/* After a schema change one table has two definitions, whose keys may differ.
 */
static bool has_twin(const struct claiming *c, const struct apply_target *t)
{
	for (size_t i = 0; i < c->h->setup.n_tables; i++)
		if (c->tables[i].is_listed &&
		    c->h->targets[i].schema.oid == t->schema.oid)
			return true;
	return false;
}

static int list_keys(struct claiming *c, const struct apply_target *t,
		     struct table_keys *out, struct err *e)
{
	const struct apply_handle *h = c->h;
	const uint32_t id = t->table->table->id;

	out->is_listed = true;
	if (!t->schema.refers && !t->schema.has_unique &&
	    !t->schema.is_referenced)
		return 0;
	const int error = pg_apply_read_keys(c->h, e);

	if (error)
		return error;
	/* NOLINTNEXTLINE(bugprone-sizeof-expression): a list of pointers. */
	out->list = arena_zero(c->arena, h->n_refs, sizeof *out->list);
	for (size_t i = 0; i < h->n_refs; i++)
		if (h->refs[i].child_id == id || h->refs[i].parent_id == id)
			out->list[out->n++] = &h->refs[i];
	return 0;
}

static void claim_values(struct claiming *c, const struct apply_row *row,
			 const struct refs_key *key, bool is_parent)
{
	const uint64_t name =
		refs_name(key, is_parent ? key->parent_fields : key->fields,
			  row->values, row->change.n_values);

	if (name)
		claim(c, name, is_parent || !key->parent);
}

/* The children of a row need not wait for its update, unless that sets unique
 * columns: then it locks the row against the check of their foreign key. */
static void claim_keys(struct claiming *c, const struct apply_target *t,
		       const struct apply_row *row,
		       const struct table_keys *keys)
{
	const uint32_t id = t->table->table->id;
	const bool blocks_children =
		t->schema.has_unique ||
		(row->change.op == CHANGE_PUT && !row->is_update);

	for (size_t i = 0; i < keys->n; i++) {
		if (keys->list[i]->child_id == id)
			claim_values(c, row, keys->list[i], false);
		if (keys->list[i]->parent_id == id && blocks_children)
			claim_values(c, row, keys->list[i], true);
	}
}

/* The log does not say which parent a deleted or updated child had before, so
 * the delete of a parent waits for all earlier parts. */
static struct split_row claim_row(struct claiming *c,
				  const struct apply_target *t,
				  const struct apply_row *row)
{
	const struct table_keys *keys = &c->tables[t - c->h->targets];
	const uint64_t table = digest64(&t->schema.oid, sizeof t->schema.oid);
	const struct bytes key = row->change.key;
	const bool is_delete = row->change.op == CHANGE_DELETE;

	c->n = 0;
	c->claims = arena_alloc(c->arena, (CLAIMS_OF_ANY_ROW + 2 * keys->n) *
						  sizeof *c->claims);
	claim(c, DATABASE, has_side_effects(t, row));
	claim(c, table,
	      needs_whole_table(t, row) || pg_claims_is_ordered(c->h, t));
	if (!keyless_is(t->table->table))
		claim(c, digest64_seed(key.data, key.len, table), true);
	if (!is_delete)
		claim_keys(c, t, row, keys);
	return (struct split_row){.index = row->index,
				  .is_end = row->is_end,
				  .must_wait =
					  is_delete && t->schema.is_referenced,
				  .claims = c->claims,
				  .n_claims = c->n};
}

int pg_claims_make(struct apply_handle *h, const struct apply_group *g,
		   struct claims *out, struct err *e)
{
	struct claiming c = {.h = h, .arena = &h->parallel->arena};
	struct claims made = {0};
	struct apply_target *t = NULL;
	const struct apply_target **used =
		arena_alloc(c.arena, h->setup.n_tables * sizeof(void *));
	size_t n_used = 0;

	for (size_t i = 0; i < g->n; i++)
		if (!is_plain(g, &g->rows[i]))
			return 0;
	c.tables = arena_zero(c.arena, h->setup.n_tables, sizeof *c.tables);
	made.rows = arena_alloc(c.arena, g->n * sizeof *made.rows);
	for (size_t i = 0; i < g->n; i++) {
		const struct apply_row *row = &g->rows[i];
		int error = t && row->table == row[-1].table
				    ? 0
				    : pg_apply_target_of(h, row, &t, e);

		if (!error && !c.tables[t - h->targets].is_listed) {
			if (has_twin(&c, t))
				return 0;
			used[n_used++] = t;
			error = list_keys(&c, t, &c.tables[t - h->targets], e);
		}
		if (error)
			return error;
		made.has_ordered |= pg_claims_is_ordered(h, t);
		made.rows[i] = claim_row(&c, t, row);
	}
	made.guard = pg_guard_params(used, n_used, c.arena);
	*out = made;
	return 1;
}
