/* Guarded writes. A write tells the target which row it expects to replace, and
 * the target rolls back if it finds another. overwrite.c then reads that row
 * and reports it to the ledger, and the next attempt expects what was read. See
 * docs/internals/design/guarded-writes.md.
 *
 *   expects the old values ─APPLY_UNEXPECTED─▶ read and reported ─▶ expects
 * that ▲───APPLY_UNEXPECTED───┘
 *
 * Rows that keep changing must not stop the sync, so after a few rounds the
 * group is written without guards. */
#include "base/check.h"
#include "base/digest_set.h"
#include "base/map.h"
#include "connectors/common/table/expected.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/overwrite.h"
#include "proto/cargo.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { GUARD_BARRIER_ROWS = 64 };

/* What the rows of one table have in common. */
struct guard_table {
	const struct connector_table *table;
	enum apply_side_effects effects;
	bool *is_compared; /* for each field */
};

void guard_reset(struct guard *guard)
{
	map_free(guard->read);
	guard->read = NULL;
	guard->n_failures = 0;
}

static bool is_supported(const struct apply *a)
{
	return a->spec->connector->apply.local_changes.side_effects &&
	       !a->large.is_on && !a->translate && overwrite_is_supported(a);
}

bool guard_has_given_up(const struct apply *a)
{
	return is_supported(a) &&
	       (a->conflict->guard.n_failures >= OVERWRITE_ROUNDS ||
		a->conflict->overwrite.n_rounds >= OVERWRITE_ROUNDS);
}

/* Is a guard only good for writes that leave no trace, and too expensive for
 * that? A server reads a row in a fifth of the time that it takes to write it,
 * which shows only in a large group. */
static bool is_left_to_barrier(const struct apply *a)
{
	return a->spec->connector->apply.local_changes.is_captured &&
	       !a->conflict->barrier.is_blind &&
	       a->group.n_complete > GUARD_BARRIER_ROWS;
}

bool guard_is_needed(const struct apply *a)
{
	if (!is_supported(a) || guard_has_given_up(a))
		return false;
	if (!omit_is_on(a) || a->conflict->overwrite.is_stalled)
		return true;
	return !a->spec->connector->apply.local_changes.sees_all_writers &&
	       !is_left_to_barrier(a);
}

/* -- tables ---------------------------------------------------------------- */
/* Do the sides have the same rows, once the log has been applied? */
static bool are_sides_equal(const struct apply *a,
			    const struct connector_table *t)
{
	const Synod__Definition__Table *table = t->table;

	for (size_t i = 0; i < table->n_sides; i++)
		if (table->sides[i]->n_where)
			return false;
	return !connector_has_parts(t) && !table->n_quality &&
	       !t->is_superseded && !catalog_is_load_off(apply_sync(a));
}

/* An expression or a rounding column may not give back what was written. */
static bool is_compared(const Synod__Definition__Table *t, size_t field)
{
	const Synod__Definition__Field *f = t->fields[field];

	return !f->is_key && !f->is_retired && !f->is_lossy &&
	       !lookup_is_mapped(t, field);
}

static struct guard_table describe_table(const struct apply *a,
					 const struct connector_table *t,
					 struct arena *arena)
{
	struct guard_table out = {
		.table = t,
		.effects = APPLY_EFFECTS_UNKNOWN,
		.is_compared = arena_alloc(arena, t->table->n_fields)};

	if (are_sides_equal(a, t))
		out.effects =
			a->spec->connector->apply.local_changes.side_effects(
				a->handle, t->table->id);
	for (size_t i = 0; i < t->table->n_fields; i++)
		out.is_compared[i] = is_compared(t->table, i);
	return out;
}

/* -- expectations ---------------------------------------------------------- */
/* With constants or cleared columns, the target gets rows with more fields. */
static bool may_guard(const struct apply_row *row)
{
	const Synod__Definition__Side *side = row->table->side;
	const struct change *c = &row->change;

	return row->table->is_two_way && side->is_source &&
	       !side->n_constants && !side->n_cleared &&
	       (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       c->key.len && !c->is_key_changed && !c->heir.len &&
	       !c->is_erasure && c->n_values <= row->table->table->n_fields;
}

/* Returns a value for each field, all of which are absent. */
static struct value *new_values(const struct guard_table *t,
				struct arena *arena)
{
	const size_t n = t->table->table->n_fields;
	struct value *values = arena_alloc(arena, n * sizeof *values);

	for (size_t i = 0; i < n; i++)
		values[i] = (struct value){.state = VALUE_ABSENT};
	return values;
}

/* A large old value is only a reference. */
static const struct apply_expected *expect_values(const struct guard_table *t,
						  struct value *values,
						  struct arena *arena)
{
	struct cargo name;

	for (size_t i = 0; values && i < t->table->table->n_fields; i++)
		if (!t->is_compared[i] || cargo_open(&values[i], &name))
			values[i] = (struct value){.state = VALUE_ABSENT};
	return arena_copy(arena, &(struct apply_expected){values},
			  sizeof(struct apply_expected));
}

/* Returns the values of an encoded row, or NULL if it is empty. */
static struct value *decode_row(const struct guard_table *t, struct bytes row,
				struct arena *arena)
{
	struct change c;

	if (!row.len)
		return NULL;
	struct value *values = new_values(t, arena);

	CHECK(!change_decode(row, &c));
	CHECK(c.n_values <= t->table->table->n_fields);
	CHECK(!change_values(&c, values));
	return values;
}

/* Returns the row that the change was made from, or NULL if that is unknown or
 * the target need not have it. A resolved conflict replaces any version. */
static const struct apply_expected *expect_old_row(const struct guard_table *t,
						   const struct apply_row *row,
						   bool follows_delete,
						   struct arena *arena)
{
	const struct change *c = &row->change;

	if (t->effects == APPLY_EFFECTS_UNKNOWN ||
	    (t->effects == APPLY_EFFECTS_CASCADES && follows_delete) ||
	    (row->kind != TXN_LOCAL && row->kind != TXN_SEGMENT) ||
	    row->is_replay || c->is_early)
		return NULL;
	if (c->is_insert)
		return expect_values(t, NULL, arena);
	if (!c->has_before)
		return NULL;
	struct value *values = new_values(t, arena);

	CHECK(!change_before(c, values));
	for (uint32_t i = 0; i < c->n_values; i++)
		if (!value_is_told(&values[i]))
			values[i] = row->values[i];
	return expect_values(t, values, arena);
}

bool guard_may_cascade(const struct apply_row *row)
{
	return row->change.op != CHANGE_PUT && row->change.op != CHANGE_PATCH &&
	       row->change.op != CHANGE_READ;
}

static struct bytes key_of_digest(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

void guard_note_read(struct apply *a, const struct apply_row *row,
		     struct bytes existing)
{
	struct guard *guard = &a->conflict->guard;
	const uint64_t digest = apply_row_digest(row);

	if (!guard_is_needed(a))
		return;
	if (!guard->read)
		guard->read = map_new();
	map_put(guard->read, key_of_digest(&digest), existing);
}

/* A row that was just omitted is known to have another version here. */
static const struct apply_expected *expect_row(struct apply *a,
					       const struct guard_table *t,
					       const struct apply_row *row,
					       bool follows_delete)
{
	struct guard *guard = &a->conflict->guard;
	const uint64_t digest = guard->read ? apply_row_digest(row) : 0;
	struct bytes read;

	if (guard->read && map_get(guard->read, key_of_digest(&digest), &read))
		return expect_values(t, decode_row(t, read, &guard->arena),
				     &guard->arena);
	return omit_is_remembered(a, row)
		       ? NULL
		       : expect_old_row(t, row, follows_delete, &guard->arena);
}

void guard_expect(struct apply *a)
{
	struct target_group *g = &a->group;
	struct arena *arena = &a->conflict->guard.arena;
	bool follows_delete = false;
	struct digest_set written;

	for (size_t i = 0; i < g->n_complete; i++)
		g->rows[i].expected = NULL;
	arena_clear(arena);
	if (!guard_is_needed(a))
		return;
	struct guard_table *tables = arena_zero(
		arena, a->tables.n + a->tables.n_behind, sizeof *tables);

	digest_set_init(&written, g->n_complete);
	for (size_t i = 0; i < g->n_complete; i++) {
		struct apply_row *row = &g->rows[i];
		const uint64_t digest = apply_row_digest(row);

		if (!g->is_excluded[i] && may_guard(row) &&
		    !digest_set_has(&written, digest)) {
			struct guard_table *t =
				&tables[row->table - a->tables.list];

			if (!t->table)
				*t = describe_table(a, row->table, arena);
			row->expected = expect_row(a, t, row, follows_delete);
		}
		/* A TRUNCATE has written all rows of its table. */
		if (row->change.op == CHANGE_TRUNCATE)
			break;
		digest_set_add(&written, digest);
		follows_delete |= guard_may_cascade(row);
	}
	digest_set_free(&written);
}

/* -- unexpected rows ------------------------------------------------------- */
bool guard_retry(struct apply *a, const struct apply_rejects *rejects)
{
	if (rejects->n == 0 || rejects->list[0].verdict != APPLY_UNEXPECTED)
		return false;
	a->conflict->guard.n_failures++;
	/* A row needs no report if the log shows the change that it has met. */
	conflict_omit_known(a);
	return true;
}

bool guard_is_unexpected(struct apply *a, const struct apply_row *row,
			 struct bytes existing, bool follows_delete)
{
	struct arena *arena = &a->conflict->guard.arena;

	if (a->spec->level < LEVEL_GUARDED_WRITES || !is_supported(a) ||
	    !may_guard(row))
		return false;
	const struct guard_table t = describe_table(a, row->table, arena);
	const struct apply_expected *old =
		expect_old_row(&t, row, follows_delete, arena);

	return old && !expected_matches(old, row->table->table,
					decode_row(&t, existing, arena));
}
