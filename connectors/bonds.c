#include "connectors/bonds.h"

#include <stdlib.h>

#include "base/digest.h"

/* A row of the group has to do with a row, a value or a table. Those that only
 * need it to be there may change places, and those that only take it away. */
enum bond { BOND_ALONE, BOND_NEEDS, BOND_TAKES };
/* What gives way when nothing goes on, in this order. */
enum firmness { FIRM, LOOSE_PARENT, LOOSE_ANY, LOOSE_CHILD };
struct touch {
	uint64_t name;
	size_t row;
	enum bond bond;
	enum firmness firmness;
	uint64_t heir; /* the name that the row has instead from now on */
};
struct bonds {
	const struct apply_group *g;
	const struct refs_key *keys;
	size_t n_keys;
	bool has_truncate, has_move;
	int looseness;      /* so far they have given way */
	struct touch *list; /* by name, then by row */
	size_t n, cap;
	size_t *places; /* in list, of each row behind the one before */
	size_t *first;  /* in places, one a row and the end */
	/* One a touch: where the neighbours begin that have its name and bond.
	 */
	size_t *alike;
	bool *is_done;
	struct value *values; /* of the row at hand */
};

static void add_touch(struct bonds *b, const struct touch *t)
{
	if (!t->name)
		return;
	if (b->n == b->cap) {
		b->cap = b->cap ? 2 * b->cap : 64;
		b->list = mem_grow(b->list, b->cap * sizeof *b->list);
	}
	b->list[b->n++] = *t;
}

static void touch_name(struct bonds *b, size_t row, uint64_t name,
		       enum bond bond)
{
	add_touch(b, &(struct touch){name, row, bond, FIRM, 0});
}

/* -- what a row has to do with --------------------------------------------- */
static uint64_t name_table(uint32_t id)
{
	return digest64(&id, sizeof id);
}

static void touch_key(struct bonds *b, size_t row, struct bytes key)
{
	uint32_t table_id = b->g->rows[row].change.table_id;

	if (key.len)
		touch_name(
			b, row,
			digest64_seed(key.data, key.len, name_table(table_id)),
			BOND_ALONE);
}

/* What is taken away may take others along, which nobody names here: so it
 * waits for all that refer to anything. */
static void touch_any(struct bonds *b, size_t row, enum bond bond)
{
	static const char any[] = "any";

	add_touch(b, &(struct touch){digest64(any, sizeof any), row, bond,
				     LOOSE_ANY, 0});
}

/* The values of the row as far as its key tells them, and what the change
 * tells besides. */
static uint32_t fill_values(struct bonds *b, const struct apply_row *row,
			    struct bytes key)
{
	const Synod__Definition__Table *t = row->table->table;
	struct value *values = b->values;
	struct value of_key[REFS_COLUMNS];
	int n = change_key_values(key, of_key, REFS_COLUMNS);

	for (size_t i = 0, k = 0; i < t->n_fields; i++) {
		values[i].state = VALUE_ABSENT;
		if (t->fields[i]->is_key && n > 0 && k < (size_t)n)
			values[i] = of_key[k++];
		if (i < row->change.n_values &&
		    row->values[i].state >= VALUE_NULL)
			values[i] = row->values[i];
	}
	return (uint32_t)t->n_fields;
}

/* A row that got this key took along what refers to it, perhaps without a word:
 * who names the key comes behind that, or it would not be found. Some sources
 * tell what went along first, and then it needs the key to be there. */
static void touch_arrived(struct bonds *b, size_t row, uint64_t name,
			  enum bond bond)
{
	if (name)
		name = digest64_seed("arrived", 7, name);
	add_touch(b, &(struct touch){name, row, bond,
				     bond == BOND_TAKES ? LOOSE_PARENT
							: LOOSE_CHILD,
				     0});
}

/* A row whose key named this is found by that key, so the parent keeps its own
 * until then; unless both go the same way. */
static void touch_left(struct bonds *b, size_t row, uint64_t name,
		       enum bond bond, uint64_t heir)
{
	if (name)
		name = digest64_seed("left", 4, name);
	add_touch(b, &(struct touch){name, row, bond, FIRM, heir});
}

/* It refers to these, and wants those for itself; one that goes only bears the
 * name of what it referred to. */
static void touch_named(struct bonds *b, size_t row, bool is_written)
{
	const struct apply_row *r = &b->g->rows[row];
	uint32_t n = fill_values(b, r, r->change.key);

	for (size_t i = 0; i < b->n_keys; i++) {
		const struct refs_key *key = &b->keys[i];
		if (key->child_id != r->table->table->id)
			continue;
		uint64_t name = refs_name(key, key->fields, b->values, n);
		if (key->parent && b->has_move)
			touch_arrived(b, row, name, BOND_NEEDS);
		if (!is_written)
			continue;
		touch_name(b, row, name, key->parent ? BOND_NEEDS : BOND_ALONE);
		if (key->parent)
			touch_any(b, row, BOND_NEEDS);
		if (b->has_truncate && key->parent_id)
			touch_name(b, row, name_table(key->parent_id),
				   BOND_NEEDS);
	}
}

/* As a key of the row's table tells it. */
static uint64_t name_in(struct bonds *b, const struct apply_row *row,
			struct bytes of, const struct refs_key *key,
			const uint32_t *fields)
{
	struct apply_row bare = {.table = row->table};
	uint32_t n = fill_values(b, &bare, of);

	return refs_name(key, fields, b->values, n);
}

/* Whoever refers to it must not meet it. */
static void touch_parent(struct bonds *b, size_t row)
{
	const struct apply_row *r = &b->g->rows[row];

	for (size_t i = 0; i < b->n_keys; i++) {
		const struct refs_key *key = &b->keys[i];
		if (key->parent_id != r->table->table->id)
			continue;
		touch_name(
			b, row,
			name_in(b, r, r->change.key, key, key->parent_fields),
			BOND_TAKES);
		touch_any(b, row, BOND_TAKES);
	}
}

/* Whoever refers to it met it under its old key, or meets it under the new. */
static void touch_moved(struct bonds *b, size_t row)
{
	const struct apply_row *r = &b->g->rows[row];
	const struct change *c = &r->change;

	for (size_t i = 0; i < b->n_keys; i++) {
		const struct refs_key *key = &b->keys[i];
		if (key->parent_id != r->table->table->id)
			continue;
		uint64_t from =
			name_in(b, r, c->old_key, key, key->parent_fields);
		uint64_t to = name_in(b, r, c->key, key, key->parent_fields);
		touch_name(b, row, from, BOND_TAKES);
		touch_left(b, row, from, BOND_TAKES, to);
		touch_arrived(b, row, to, BOND_TAKES);
	}
}

/* What its key named before the change, and names no more. */
static void touch_leaving(struct bonds *b, size_t row)
{
	const struct apply_row *r = &b->g->rows[row];
	const struct change *c = &r->change;
	bool is_moved = c->op == CHANGE_MOVE;

	for (size_t i = 0; i < b->n_keys; i++) {
		const struct refs_key *key = &b->keys[i];
		if (!key->parent || key->child_id != r->table->table->id)
			continue;
		uint64_t to =
			is_moved ? name_in(b, r, c->key, key, key->fields) : 0;
		touch_left(b, row,
			   name_in(b, r, is_moved ? c->old_key : c->key, key,
				   key->fields),
			   BOND_NEEDS, to);
	}
}

static void touch_row(struct bonds *b, size_t row)
{
	const struct apply_row *r = &b->g->rows[row];
	const struct change *c = &r->change;

	touch_key(b, row, c->key);
	touch_key(b, row, change_other_key(c));
	if (b->has_truncate)
		touch_name(b, row, name_table(c->table_id),
			   c->op == CHANGE_TRUNCATE ? BOND_ALONE : BOND_NEEDS);
	if (b->n_keys == 0 || c->key.len == 0)
		return;
	bool is_written = c->op != CHANGE_DELETE && c->op != CHANGE_ABSENT;
	touch_named(b, row, is_written);
	if (!is_written)
		touch_parent(b, row);
	if (c->op == CHANGE_MOVE)
		touch_moved(b, row);
	if (b->has_move && (!is_written || c->op == CHANGE_MOVE))
		touch_leaving(b, row);
}

/* -- the whole ------------------------------------------------------------- */
static int by_touch_name(const void *a, const void *b)
{
	const struct touch *x = a, *y = b;

	if (x->name != y->name)
		return x->name < y->name ? -1 : 1;
	return (x->row > y->row) - (x->row < y->row);
}

/* Where the touches of each row stand. */
static void index_touches(struct bonds *b)
{
	size_t n = b->g->n;

	b->first = mem_zero(n + 2, sizeof *b->first);
	b->places = mem_zero(b->n + 1, sizeof *b->places);
	for (size_t i = 0; i < b->n; i++)
		b->first[b->list[i].row + 2]++;
	for (size_t i = 2; i < n + 2; i++)
		b->first[i] += b->first[i - 1];
	for (size_t i = 0; i < b->n; i++)
		b->places[b->first[b->list[i].row + 1]++] = i;
}

static void index_alike(struct bonds *b)
{
	b->alike = mem_zero(b->n + 1, sizeof *b->alike);
	for (size_t i = 1; i < b->n; i++) {
		const struct touch *t = &b->list[i];
		bool is_alike = t->name == t[-1].name && t->bond == t[-1].bond;
		b->alike[i] = is_alike ? b->alike[i - 1] : i;
	}
}

struct bonds *bonds_new(const struct apply_group *g,
			const struct refs_key *keys, size_t n_keys)
{
	struct bonds *b = mem_zero(1, sizeof *b);
	size_t n_fields = 0;

	b->g = g;
	b->keys = keys;
	b->n_keys = n_keys;
	for (size_t i = 0; i < g->n; i++) {
		const struct apply_row *r = &g->rows[i];
		b->has_truncate |= r->change.op == CHANGE_TRUNCATE;
		b->has_move |= r->change.op == CHANGE_MOVE;
		if (n_keys && r->table->table->n_fields > n_fields)
			n_fields = r->table->table->n_fields;
	}
	b->values = mem_zero(n_fields + 1, sizeof *b->values);
	b->is_done = mem_zero(g->n + 1, sizeof *b->is_done);
	for (size_t i = 0; i < g->n; i++)
		touch_row(b, i);
	if (b->n)
		qsort(b->list, b->n, sizeof *b->list, by_touch_name);
	index_touches(b);
	index_alike(b);
	return b;
}

void bonds_free(struct bonds *b)
{
	if (!b)
		return;
	free(b->list);
	free(b->places);
	free(b->first);
	free(b->alike);
	free(b->is_done);
	free(b->values);
	free(b);
}

static bool touch_blocks(const struct bonds *b, size_t place)
{
	const struct touch *t = &b->list[place];

	if (t->firmness && (int)t->firmness <= b->looseness)
		return false;
	while (place-- > 0 && b->list[place].name == t->name) {
		const struct touch *before = &b->list[place];
		if (t->bond != BOND_ALONE && before->bond == t->bond)
			place = b->alike[place]; /* a parent may have thousands
						  */
		else if (before->row != t->row && !b->is_done[before->row] &&
			 (!t->heir || t->heir != before->heir))
			return true;
	}
	return false;
}

bool bonds_block(const struct bonds *b, size_t row)
{
	for (size_t i = b->first[row]; i < b->first[row + 1]; i++)
		if (touch_blocks(b, b->places[i]))
			return true;
	return false;
}

void bonds_loosen(struct bonds *b)
{
	b->looseness++;
}

void bonds_done(struct bonds *b, size_t row)
{
	b->is_done[row] = true;
}
