#include "connectors/bundles.h"

#include <stdlib.h>

#include "base/digest.h"
#include "connectors/text.h"

enum { FIELDS_LOOKED_AT = 64 };

/* A row, and what it shares with others of its bundle; 0: nothing. */
struct tie {
	uint64_t name;
	size_t row;
};

/* What no guess is needed for. */
static bool is_field_told(const struct apply_row *row)
{
	return row->txn > 0;
}

static uint64_t name_of_txn(const struct apply_row *row)
{
	return digest64_seed(&row->txn, sizeof row->txn, 1);
}

static uint64_t name_of_reference(const struct refs_key *key,
				  const struct apply_row *row)
{
	uint32_t id = row->table->table->id;

	if (!key->parent)
		return 0;
	if (id == key->child_id)
		return refs_name(key, key->fields, row->values,
				 row->change.n_values);
	return id == key->parent_id
		       ? refs_name(key, key->parent_fields, row->values,
				   row->change.n_values)
		       : 0;
}

static uint64_t name_of_value(size_t field, const struct apply_row *row)
{
	uint32_t id = row->table->table->id;
	struct value_buf text = {0};
	uint64_t name = 0;

	if (field < row->change.n_values &&
	    row->values[field].state == VALUE_SET &&
	    value_to_text(&row->values[field], &text, NULL) == 0)
		name = digest64(text.data, text.len) + id;
	value_buf_free(&text);
	return name;
}

static int by_tie_name(const void *a, const void *b)
{
	const struct tie *x = a, *y = b;

	if (x->name != y->name)
		return x->name < y->name ? -1 : 1;
	return x->row < y->row ? -1 : x->row > y->row;
}

static struct tie *tie_rows(const struct bundles *b, size_t guess)
{
	struct tie *ties = mem_zero(b->g->n + 1, sizeof *ties);

	for (size_t i = 0; i < b->g->n; i++) {
		const struct apply_row *row = &b->g->rows[i];
		ties[i].row = i;
		if (is_field_told(row))
			ties[i].name = name_of_txn(row);
		else if (guess < b->n_keys)
			ties[i].name = name_of_reference(&b->keys[guess], row);
		else
			ties[i].name = name_of_value(guess - b->n_keys, row);
	}
	qsort(ties, b->g->n, sizeof *ties, by_tie_name);
	return ties;
}

/* Is it tied to the one in front of it? */
static bool is_tied(const struct tie *ties, size_t i)
{
	return i > 0 && ties[i].name && ties[i].name == ties[i - 1].name;
}

/* -- which guesses are worth it -------------------------------------------- */
/* How many bundles it makes; 0: it ties nothing that is not told. */
static size_t worth_of_guess(const struct bundles *b, size_t guess)
{
	struct tie *ties = tie_rows(b, guess);
	bool has_tied = false;
	size_t n = 0;

	for (size_t i = 0; i < b->g->n; i++) {
		bool is_one = is_tied(ties, i);
		has_tied |= is_one && !is_field_told(&b->g->rows[ties[i].row]);
		n += !is_one;
	}
	free(ties);
	return has_tied ? n : 0;
}

/* The best ones, in order. */
static void offer_guess(struct bundles *b, size_t guess, size_t *worths)
{
	size_t n = worth_of_guess(b, guess), at = b->n_guesses;

	if (n == 0)
		return;
	while (at > 0 && worths[at - 1] < n)
		at--;
	if (at == BUNDLES_GUESSES)
		return;
	b->n_guesses += b->n_guesses < BUNDLES_GUESSES;
	for (size_t i = b->n_guesses - 1; i > at; i--) {
		b->guesses[i] = b->guesses[i - 1];
		worths[i] = worths[i - 1];
	}
	b->guesses[at] = guess;
	worths[at] = n;
}

void bundles_init(struct bundles *b, const struct apply_group *g,
		  const struct refs_key *keys, size_t n_keys)
{
	size_t worths[BUNDLES_GUESSES], n_fields = 0;

	*b = (struct bundles){.g = g,
			      .keys = keys,
			      .n_keys = n_keys,
			      .of = mem_zero(g->n + 1, sizeof *b->of),
			      .is_sure = true};
	for (size_t i = 0; i < g->n; i++) {
		if (is_field_told(&g->rows[i]))
			continue;
		b->is_sure = false;
		if (g->rows[i].change.n_values > n_fields)
			n_fields = g->rows[i].change.n_values;
	}
	if (n_fields > FIELDS_LOOKED_AT)
		n_fields = FIELDS_LOOKED_AT;
	for (size_t i = 0; !b->is_sure && i < n_keys + n_fields; i++)
		offer_guess(b, i, worths);
}

/* -- one of them ----------------------------------------------------------- */
bool bundles_next(struct bundles *b)
{
	/* Where no column ties anything, each row is one by itself. */
	size_t guess = b->n_guesses ? b->guesses[b->n_tried] : SIZE_MAX;

	if (b->n_tried > 0 && b->n_tried >= b->n_guesses)
		return false;
	b->n_tried++;
	struct tie *ties = tie_rows(b, guess);
	/* First each row has the first one of its bundle, then their number. */
	for (size_t i = 0; i < b->g->n; i++)
		b->of[ties[i].row] =
			is_tied(ties, i) ? b->of[ties[i - 1].row] : ties[i].row;
	free(ties);
	b->n = 0;
	for (size_t i = 0; i < b->g->n; i++)
		b->of[i] = b->of[i] == i ? b->n++ : b->of[b->of[i]];
	return true;
}

void bundles_clear(struct bundles *b)
{
	free(b->of);
	*b = (struct bundles){0};
}
