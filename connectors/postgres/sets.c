#include "connectors/postgres/sets.h"

#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/postgres/binary.h"
#include "proto/keyless.h"

struct sorter {
	const struct apply_handle *h;
	struct arena *arena;
	struct sets *sets;
	struct sets_row *rows; /* as many as the group has */
	size_t n_rows;
	struct sets_row **keys; /* a table of hashes: the last of a key */
	size_t n_keys;          /* a power of two */
	size_t floor;           /* sets before it are closed */
};

/* -- what a table allows --------------------------------------------------- */
static bool is_exact_type(enum value_type type)
{
	switch (type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_TEXT:
	case VALUE_BYTES:
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
	case VALUE_UUID:
	case VALUE_ENUM:
		return true;
	default: /* 1.0 and 1.00, 1 month and 30 days */
		return false;
	}
}

void pg_apply_sets_target(struct apply_target *t)
{
	const Synod__Definition__Table *table = t->table->table;
	size_t n_written = 0, n_fields = 0;

	t->has_sets = !t->schema.is_watched && !t->schema.has_update_action;
	t->has_exact_key = !keyless_is(table);
	t->has_net = true;
	t->has_binary = true;
	for (size_t i = 0; i < table->n_fields; i++) {
		const struct schema_column *c = t->columns[i];
		enum value_type type = (enum value_type)table->fields[i]->type;
		if (!c)
			continue;
		n_fields++;
		t->has_binary &= pg_binary_has(c, type);
		/* There a key is either told or looked for. */
		t->has_sets &= !pg_apply_spells(t->table, i);
		if (table->fields[i]->is_key)
			t->has_exact_key &= c->is_exact && c->type == type &&
					    !table->fields[i]->is_lossy &&
					    is_exact_type(type);
		else
			t->has_net &= !c->is_always;
		/* Bytes are sent as bytes, whatever the column is. */
		t->has_sets &= c->type == type || type != VALUE_BYTES;
	}
	t->has_net &= t->has_exact_key;
	/* No index would find one key twice in a set. */
	t->has_sets &= t->has_exact_key || t->schema.key != SCHEMA_KEY_WIDER;
	for (size_t i = 0; i < t->schema.n; i++)
		n_written += !t->schema.columns[i].is_generated;
	t->is_whole = n_written == n_fields;
}

/* -- kinds of rows --------------------------------------------------------- */
static bool is_write(enum apply_op op)
{
	return op != APPLY_DELETE && op != APPLY_TRUNCATE && op != APPLY_SELECT;
}

static bool is_fixed(const struct apply_target *t, enum apply_op op)
{
	return !t->has_sets || pg_apply_is_move(op) || pg_apply_has_heir(op) ||
	       op == APPLY_TRUNCATE || op == APPLY_DELETE_ONE ||
	       (op == APPLY_DELETE && t->schema.has_delete_action);
}

/* What is to be planned: a row, or the net change of several. */
struct item {
	const struct apply_row *row;
	struct apply_target *target;
	enum apply_op op;
	const uint8_t *fields;
};

static void look_at_fields(struct sorter *p, struct item *item)
{
	size_t n = item->target->table->table->n_fields;

	uint8_t *fields = arena_alloc(p->arena, n + 1);
	for (size_t i = 0; i < n; i++)
		fields[i] =
			pg_apply_writes(item->row, item->op, item->target, i);
	item->fields = fields;
}

static bool is_kind(const struct apply_set *s, const struct item *item)
{
	return s->target == item->target && s->op == item->op &&
	       memcmp(s->fields, item->fields,
		      item->target->table->table->n_fields) == 0;
}

static bool has_room(const struct apply_set *s)
{
	return s->may_copy ||
	       (s->n < APPLY_SET_ROWS_MAX && s->n_bytes < APPLY_SET_BYTES);
}

/* COPY writes rows as an INSERT does and knows no ON CONFLICT: it fails where a
 * row is there. So it is for rows that are read first of all, into a table that
 * has none of them, and whose index would say so. */
static bool may_copy(const struct apply_handle *h, const struct item *item)
{
	return h->may_copy && item->target->has_sets &&
	       item->target->schema.key != SCHEMA_KEY_WIDER &&
	       h->n_calls >= item->target->no_copy.from &&
	       (item->op == APPLY_READ || item->op == APPLY_READ_OVER);
}

/* May the row be written before the set, which came first? Their keys differ.
 */
static bool may_pass(const struct item *item, const struct apply_set *s)
{
	const struct schema_table *mine = &item->target->schema;
	const struct schema_table *other = &s->target->schema;

	if (s->target == item->target) {
		if (!item->target->has_exact_key)
			return false;
		/* The set may free the value that this row takes. */
		if (mine->has_unique && is_write(item->op))
			return false;
	}
	/* The set may bring what this row refers to. */
	if (is_write(item->op) && is_write(s->op) && mine->refers &&
	    other->is_referenced)
		return false;
	/* The set may let go of what this row removes. */
	return !(item->op == APPLY_DELETE && mine->is_referenced &&
		 other->refers);
}

/* The rows of a net batch belong to no source transaction. Each version that is
 * left may release a unique value that the next row takes, so they are neither
 * merged nor sorted: a set of them would fail. */
static bool keeps_order(const struct apply_target *t,
			const struct apply_row *row)
{
	return t->schema.has_unique && row->kind == TXN_LOCAL && !row->txn;
}

/* -- net changes ----------------------------------------------------------- */
static bool is_set(const struct apply_row *row, size_t i)
{
	return i < row->change.n_values && row->values[i].state >= VALUE_NULL;
}

/* What the second tells, and of the first what it does not. */
static const struct apply_row *join_changes(struct sorter *p,
					    const struct apply_row *first,
					    const struct apply_row *second,
					    enum change_op op)
{
	struct apply_row *row = arena_copy(p->arena, second, sizeof *second);
	uint32_t n = first->change.n_values > second->change.n_values
			     ? first->change.n_values
			     : second->change.n_values;
	struct value *values = arena_alloc(p->arena, (n + 1) * sizeof *values);

	for (uint32_t i = 0; i < n; i++) {
		values[i] = (struct value){.state = VALUE_ABSENT};
		if (is_set(second, i))
			values[i] = second->values[i];
		else if (is_set(first, i))
			values[i] = first->values[i];
	}
	row->values = values;
	row->is_there = first->is_there && second->is_there;
	row->change.op = op;
	row->change.is_early &= first->change.is_early;
	row->change.n_values = n;
	return row;
}

static bool is_whole(const struct item *item)
{
	size_t n = item->target->table->table->n_fields;

	return item->target->is_whole && !memchr(item->fields, 0, n);
}

/* The row that does what both do, or NULL. A PATCH is not joined with what
 * follows unless that is a PATCH, too: it is refused when its row is missing.
 */
static const struct apply_row *net_change(struct sorter *p,
					  enum apply_op before,
					  const struct apply_row *first,
					  const struct item *item)
{
	const struct apply_row *second = item->row;

	if (!item->target->has_net || keeps_order(item->target, second))
		return NULL;
	if (before == APPLY_PUT && item->op == APPLY_PUT)
		return is_whole(item)
			       ? second
			       : join_changes(p, first, second, CHANGE_PUT);
	if (before == APPLY_PUT && pg_apply_is_patch(item->op))
		return join_changes(p, first, second, CHANGE_PUT);
	if (pg_apply_is_patch(before) && pg_apply_is_patch(item->op))
		return join_changes(p, first, second, CHANGE_PATCH);
	if ((before == APPLY_PUT || first->is_there) &&
	    item->op == APPLY_DELETE)
		return second;
	if (before == APPLY_DELETE && item->op == APPLY_DELETE)
		return second;
	/* Columns that nobody tells would have their defaults again. */
	if (before == APPLY_DELETE && item->op == APPLY_PUT && is_whole(item))
		return second;
	return NULL;
}

/* -- planning -------------------------------------------------------------- */
/* The place of the last row of this key; NULL there: none. */
static struct sets_row **find_key(struct sorter *p, const struct apply_row *row)
{
	const struct change *c = &row->change;
	uint64_t hash =
		digest64_seed(c->key.data, c->key.len, row->table->table->id);

	for (size_t i = hash & (p->n_keys - 1);;
	     i = (i + 1) & (p->n_keys - 1)) {
		struct sets_row *there = p->keys[i];
		if (!there ||
		    (there->row->table->table->id == row->table->table->id &&
		     bytes_compare(there->row->change.key, c->key) == 0))
			return &p->keys[i];
	}
}

static size_t new_set(struct sorter *p, const struct item *item)
{
	size_t i = p->sets->n++;

	p->sets->sets[i] =
		(struct apply_set){.target = item->target,
				   .op = item->op,
				   .fields = item->fields,
				   .is_fixed = is_fixed(item->target, item->op),
				   .may_copy = may_copy(p->h, item)};
	return i;
}

/* The set for the row, not before `floor`. */
static size_t find_set(struct sorter *p, const struct item *item, size_t floor)
{
	struct sets *sets = p->sets;

	if (is_fixed(item->target, item->op)) {
		/* It may follow its like and nothing else. */
		struct apply_set *s =
			sets->n > floor ? &sets->sets[sets->n - 1] : NULL;
		size_t i = s && s->is_fixed && item->target->has_sets &&
					   is_kind(s, item) && has_room(s)
				   ? sets->n - 1
				   : new_set(p, item);
		p->floor = sets->n;
		return i;
	}
	if (floor < p->floor)
		floor = p->floor;
	size_t last = sets->n > APPLY_SETS_BACK ? sets->n - APPLY_SETS_BACK : 0;
	for (size_t i = sets->n; i > floor && i > last; i--) {
		struct apply_set *s = &sets->sets[i - 1];
		if (is_kind(s, item) && has_room(s))
			return i - 1;
		if (!may_pass(item, s))
			break;
	}
	return new_set(p, item);
}

static size_t weight_of_row(const struct apply_row *row)
{
	return row->change.whole.len;
}

static struct sets_row *add_to_set(struct sorter *p, const struct item *item,
				   size_t floor)
{
	size_t i = find_set(p, item, floor);
	struct apply_set *s = &p->sets->sets[i];
	struct sets_row *row = &p->rows[p->n_rows++];

	*row = (struct sets_row){.row = item->row, .set = i, .floor = floor};
	if (s->last)
		s->last->next = row;
	else
		s->first = row;
	s->last = row;
	s->n++;
	s->may_be_bound |= pg_apply_may_be_bound(item->target, item->row);
	s->n_bytes += weight_of_row(item->row);
	return row;
}

static void take_out(struct sorter *p, struct sets_row *row)
{
	struct apply_set *s = &p->sets->sets[row->set];

	row->is_gone = true;
	s->n--;
	s->n_bytes -= weight_of_row(row->row);
}

/* Where nothing refers to the row, nobody looks on and it is told whole, it may
 * as well go and come again: many of them in one statement. */
static void simplify_item(struct sorter *p, struct item *item)
{
	const struct schema_table *t = &item->target->schema;
	const struct change *c = &item->row->change;

	if (!pg_apply_has_heir(item->op) || !item->target->has_sets ||
	    !item->target->is_whole || t->is_referenced)
		return;
	struct apply_row *row =
		arena_copy(p->arena, item->row, sizeof *item->row);
	row->change.op = CHANGE_DELETE;
	row->change.key = item->op == APPLY_RENAME ? c->old_key : c->key;
	row->change.heir = (struct bytes){0};
	item->row = row;
	item->op = APPLY_DELETE;
}

static void sort_row(struct sorter *p, struct item *item)
{
	simplify_item(p, item);
	/* Identical rows may share a set. */
	struct sets_row **key = find_key(p, item->row),
			*before = keyless_is(item->row->table->table) ? NULL
								      : *key;
	size_t floor = before ? before->set + 1 : 0;
	const struct apply_row *row = NULL;

	look_at_fields(p, item);
	if (before && before->set >= p->floor &&
	    !is_fixed(item->target, item->op))
		row = net_change(p, p->sets->sets[before->set].op, before->row,
				 item);
	if (row) {
		take_out(p, before);
		floor = before->floor;
		item->row = row;
		item->op = pg_apply_op_of(row);
		look_at_fields(p, item);
	}
	*key = add_to_set(p, item, floor);
}

/* -- the order within a set ------------------------------------------------ */
/* About where the row stands in the index: the beginnings of its first two
 * values. */
struct ranked {
	uint64_t rank[2];
	struct sets_row *row;
};

static uint64_t rank_of(const struct value *v)
{
	uint8_t head[8] = {0};
	uint64_t rank = 0;

	if (v->state != VALUE_SET)
		return 0;
	switch (v->type) {
	case VALUE_TEXT:
	case VALUE_BYTES:
		if (v->bytes.len)
			memcpy(head, v->bytes.data,
			       v->bytes.len < 8 ? v->bytes.len : 8);
		break;
	case VALUE_UUID:
		memcpy(head, v->uuid, 8);
		break;
	case VALUE_INT64:
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return (uint64_t)v->i64 ^ (uint64_t)1 << 63;
	default:
		return 0;
	}
	for (int i = 0; i < 8; i++)
		rank = rank << 8 | head[i];
	return rank;
}

/* A stable radix sort, which skips the bytes in which all rows agree. Returns
 * whichever of the two arrays holds the result. */
static struct ranked *sort_ranked(struct ranked *rows, struct ranked *spare,
				  size_t n)
{
	uint64_t differs[2] = {0};

	for (size_t i = 1; i < n; i++) {
		differs[0] |= rows[i].rank[0] ^ rows[0].rank[0];
		differs[1] |= rows[i].rank[1] ^ rows[0].rank[1];
	}
	for (unsigned byte = 0; byte < 16; byte++) {
		const unsigned word = byte < 8, shift = byte % 8 * 8;

		if (!(uint8_t)(differs[word] >> shift))
			continue;
		uint32_t next[UINT8_MAX + 2] = {0};
		struct ranked *sorted = spare;

		for (size_t i = 0; i < n; i++)
			next[(uint8_t)(rows[i].rank[word] >> shift) + 1]++;
		for (size_t i = 1; i <= UINT8_MAX; i++)
			next[i] += next[i - 1];
		for (size_t i = 0; i < n; i++)
			sorted[next[(uint8_t)(rows[i].rank[word] >> shift)]++] =
				rows[i];
		spare = rows;
		rows = sorted;
	}
	return rows;
}

/* Rows that are neighbours in the index are found sooner one behind the other:
 * the pages on the way to them are still near the CPU. */
static void sort_set(struct sorter *p, struct apply_set *s)
{
	uint32_t n_fields = (uint32_t)s->target->table->table->n_fields;
	struct ranked *rows = arena_alloc(p->arena, 2 * s->n * sizeof *rows);
	struct value *key = arena_alloc(p->arena, (n_fields + 1) * sizeof *key);
	size_t n = 0;

	for (struct sets_row *row = s->first; row; row = row->next) {
		if (row->is_gone)
			continue;
		int n_key =
			change_key_values(row->row->change.key, key, n_fields);
		rows[n++] = (struct ranked){{n_key > 0 ? rank_of(&key[0]) : 0,
					     n_key > 1 ? rank_of(&key[1]) : 0},
					    row};
	}
	CHECK(n == s->n);
	rows = sort_ranked(rows, rows + n, n);
	for (size_t i = 0; i < n; i++)
		rows[i].row->next = i + 1 < n ? rows[i + 1].row : NULL;
	s->first = rows[0].row;
	s->last = rows[n - 1].row;
}

bool pg_apply_set_pays(const struct apply_set *s)
{
	/* It converts the whole table to text. One row at a time, each delete
	 * scans up to its row, or uses an index. */
	enum { KEYLESS_DELETES_MIN = 32 };

	if (s->op == APPLY_DELETE_ONE &&
	    (!s->target->lacks_index || s->n < KEYLESS_DELETES_MIN))
		return false;
	return s->target->has_sets && s->n >= APPLY_SET_ROWS_MIN &&
	       !s->may_be_bound && !pg_apply_is_move(s->op) &&
	       !pg_apply_has_heir(s->op) && s->op != APPLY_TRUNCATE &&
	       s->op != APPLY_SELECT;
}

bool pg_apply_set_copies(const struct apply_set *s)
{
	return s->may_copy && s->n >= APPLY_COPY_ROWS_MIN;
}

int pg_sets_make(struct apply_handle *h, const struct apply_group *g,
		 struct sets *out, struct err *e)
{
	struct sorter p = {
		.h = h, .arena = &h->arena, .sets = out, .n_keys = 16};

	*out = (struct sets){0};
	if (g->n < APPLY_SET_ROWS_MIN)
		return 0;
	while (p.n_keys < 2 * g->n)
		p.n_keys *= 2;
	p.keys = arena_alloc(p.arena, p.n_keys * sizeof *p.keys);
	memset(p.keys, 0, p.n_keys * sizeof *p.keys);
	p.rows = arena_alloc(p.arena, g->n * sizeof *p.rows);
	out->sets = arena_alloc(p.arena, g->n * sizeof *out->sets);
	for (size_t i = 0; i < g->n; i++) {
		struct item item = {.row = &g->rows[i],
				    .op = pg_apply_op_of(&g->rows[i])};
		int error = pg_apply_target_of(h, &g->rows[i], &item.target, e);
		if (error)
			return error;
		sort_row(&p, &item);
	}
	for (size_t i = 0; i < out->n; i++) {
		struct apply_set *s = &out->sets[i];
		if (!pg_apply_set_pays(s))
			continue;
		out->n_in_sets += s->n;
		if (s->target->has_exact_key && !s->is_fixed &&
		    !pg_apply_set_copies(s) &&
		    !keeps_order(s->target, s->first->row))
			sort_set(&p, s);
	}
	return 0;
}
