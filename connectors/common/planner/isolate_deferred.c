/* Finds the rows that violate a constraint on several rows, such as a trigger
 * that compares debit and credit at commit. Each of them can be written, so the
 * group is bisected between *units*: rows that are valid only together.
 *
 * A source transaction is a unit. Rows of a load or a replay come without their
 * transaction, but usually share a value, such as the number of their journal
 * entry. Each foreign key and column is a guess at that value, and the guess
 * that rejects the fewest rows is taken. */
#include "connectors/common/planner/isolate.h"

#include <stdlib.h>

#include "base/digest.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

enum {
	GUESSES_MAX = 8,
	FIELDS_MAX = 64, /* later ones are no guesses */
	/* A guess that rejects at most one row in so many ends the search. */
	GOOD_GUESS_ROWS = 50,
};

/* A row, and a digest of what its unit shares; 0: it is a unit by itself. */
struct deferred_member {
	uint64_t digest;
	size_t row;
};

struct guess {
	size_t source; /* a foreign key, or a field counted after them */
	size_t n_units;
};

struct search {
	const struct isolate_target *target;
	const struct apply_group *g;
	struct deferred_member *members; /* sorted by digest */
	size_t *units;                   /* of each row, in log order */
	struct apply_row *batch_rows;    /* room for all */
	struct apply_rejects rejects;    /* of the current guess */
	size_t n_rejects_max; /* with so many, the guess is given up */
};

/* -- guesses --------------------------------------------------------------- */
static uint64_t digest_reference(const struct row_deps_key *key,
				 const struct apply_row *row)
{
	const uint32_t id = row->table->table->id;

	if (!key->parent || (id != key->child_id && id != key->parent_id))
		return 0;
	return row_deps_digest(
		key, id == key->child_id ? key->fields : key->parent_fields,
		row->values, row->change.n_values);
}

static uint64_t digest_field(size_t field, const struct apply_row *row)
{
	struct value_buf text = {0};
	uint64_t digest = 0;

	if (field < row->change.n_values &&
	    row->values[field].state == VALUE_SET &&
	    value_to_text(&row->values[field], &text, NULL) == 0)
		digest = digest64(text.data, text.len) + row->table->table->id;
	value_buf_free(&text);
	return digest;
}

static uint64_t digest_unit(const struct search *x, size_t source,
			    const struct apply_row *row)
{
	const struct row_deps_target *lookups = &x->target->lookups;

	if (row->txn)
		return digest64_seed(&row->txn, sizeof row->txn, 1);
	return source < lookups->n_keys
		       ? digest_reference(&lookups->keys[source], row)
		       : digest_field(source - lookups->n_keys, row);
}

static int by_digest(const void *a, const void *b)
{
	const struct deferred_member *x = a, *y = b;

	if (x->digest != y->digest)
		return x->digest < y->digest ? -1 : 1;
	return (x->row > y->row) - (x->row < y->row);
}

/* Sets x->units, and returns their number. */
static size_t form_units(struct search *x, size_t source)
{
	struct deferred_member *m = x->members;
	size_t n_units = 0;

	for (size_t i = 0; i < x->g->n; i++)
		m[i] = (struct deferred_member){
			digest_unit(x, source, &x->g->rows[i]), i};
	qsort(m, x->g->n, sizeof *m, by_digest);
	/* Each row gets the first row of its unit, and then the unit's number.
	 */
	for (size_t i = 0; i < x->g->n; i++)
		x->units[m[i].row] =
			i && m[i].digest && m[i].digest == m[i - 1].digest
				? x->units[m[i - 1].row]
				: m[i].row;
	for (size_t i = 0; i < x->g->n; i++)
		x->units[i] =
			x->units[i] == i ? n_units++ : x->units[x->units[i]];
	return n_units;
}

static int by_most_units(const void *a, const void *b)
{
	const struct guess *x = a, *y = b;

	if (x->n_units != y->n_units)
		return x->n_units > y->n_units ? -1 : 1;
	return (x->source > y->source) - (x->source < y->source);
}

/* Those that join any rows, smallest units first. If there is none, the only
 * guess is a field that no row has. The caller frees the list. */
static struct guess *list_guesses(struct search *x, size_t *n)
{
	const size_t n_keys = x->target->lookups.n_keys;
	const struct guess none = {SIZE_MAX, form_units(x, SIZE_MAX)};
	size_t n_sources = 0;

	for (size_t i = 0; i < x->g->n; i++) {
		const struct apply_row *row = &x->g->rows[i];

		if (!row->txn && n_keys + row->change.n_values > n_sources)
			n_sources = n_keys + row->change.n_values;
	}
	if (n_sources > n_keys + FIELDS_MAX)
		n_sources = n_keys + FIELDS_MAX;
	struct guess *list = mem_zero(n_sources + 1, sizeof *list);

	*n = 0;
	for (size_t source = 0; source < n_sources; source++) {
		list[*n] = (struct guess){source, form_units(x, source)};
		*n += list[*n].n_units < none.n_units;
	}
	if (*n == 0)
		list[(*n)++] = none;
	qsort(list, *n, sizeof *list, by_most_units);
	if (*n > GUESSES_MAX)
		*n = GUESSES_MAX;
	return list;
}

/* -- bisection ------------------------------------------------------------- */
/* Writes the units [from, end), which stay in the transaction if they are
 * valid. A single unit that is not valid is rejected, unless it may only lack a
 * unit that was rejected before; the next attempt decides about that one. */
static int write_units(struct search *x, size_t from, size_t end, struct err *e)
{
	struct isolate_batch b = {.group = *x->g};

	b.group.rows = x->batch_rows;
	b.group.n = 0;
	b.group.has_begun = b.group.goes_on = b.group.writes_over = true;
	for (size_t i = 0; i < x->g->n; i++)
		if (x->units[i] >= from && x->units[i] < end)
			x->batch_rows[b.group.n++] = x->g->rows[i];
	const int rc = x->target->write_checked(x->target->lookups.ctx, &b, e);

	if (rc != ISOLATE_FAILED || end - from > 1 ||
	    (b.may_succeed_later && x->rejects.n))
		return rc;
	b.failure.code = ERR_RULE;
	for (b.failure.row = 0; b.failure.row < x->g->n; b.failure.row++)
		if (x->units[b.failure.row] == from)
			apply_rejects_add(&x->rejects, &b.failure);
	return rc;
}

/* The depth of the recursion is logarithmic in the number of units. */
static int bisect(struct search *x, size_t from, size_t end, bool is_invalid,
		  struct err *e)
{
	const size_t middle = from + (end - from) / 2;
	const size_t n_rejects = x->rejects.n;
	int rc = is_invalid && end - from > 1 ? ISOLATE_FAILED
					      : write_units(x, from, end, e);

	if (rc != ISOLATE_FAILED || end - from == 1)
		return rc < 0 ? rc : 0;
	rc = bisect(x, from, middle, false, e);
	return rc || x->rejects.n >= x->n_rejects_max
		       ? rc
		       : bisect(x, middle, end, x->rejects.n == n_rejects, e);
}

static int try_guess(struct search *x, const struct guess *guess, struct err *e)
{
	const struct isolate_target *t = x->target;
	int rc = t->execute(t->lookups.ctx, "SAVEPOINT synod_guess", e);

	if (rc == 0)
		rc = bisect(x, 0, form_units(x, guess->source), false, e);
	return rc ? rc
		  : t->execute(t->lookups.ctx,
			       "ROLLBACK TO SAVEPOINT synod_guess", e);
}

int isolate_deferred(const struct isolate_request *request,
		     struct apply_rejects *rejects, struct err *e)
{
	const size_t n = request->group->n;
	struct search x = {.target = request->target,
			   .g = request->group,
			   .members = mem_zero(n + 1, sizeof *x.members),
			   .units = mem_zero(n + 1, sizeof *x.units),
			   .batch_rows = mem_zero(n + 1, sizeof *x.batch_rows)};
	size_t n_guesses = 0, n_best = SIZE_MAX;
	struct guess *guesses = list_guesses(&x, &n_guesses);
	int rc = 0;

	for (size_t i = 0;
	     i < n_guesses && rc == 0 && n_best > n / GOOD_GUESS_ROWS; i++) {
		/* Rejecting most rows is accepted only as the last resort. */
		x.n_rejects_max = n_best < SIZE_MAX || i + 1 == n_guesses
					  ? n_best
					  : n / 2 + 1;
		rc = try_guess(&x, &guesses[i], e);
		if (rc == 0 && x.rejects.n < x.n_rejects_max) {
			apply_rejects_clear(rejects);
			*rejects = x.rejects;
			n_best = rejects->n;
			x.rejects = (struct apply_rejects){0};
		}
		apply_rejects_clear(&x.rejects);
	}
	apply_rejects_sort(rejects);
	free(guesses);
	free(x.members);
	free(x.units);
	free(x.batch_rows);
	return rc;
}
