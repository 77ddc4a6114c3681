#include "tests/e2e/schema/author.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"

enum {
	NUMBERS = 1000000, /* of one author */
	DEPTH_MAX = 3,     /* parents that are made for parents */
	STEPS_MAX = 4,     /* of one transaction */
};

void author_init(struct author *a, const struct schema *s, enum side_kind kind,
		 uint64_t seed, unsigned which)
{
	CHECK(which < 1000);
	*a = (struct author){.schema = s, .kind = kind};
	a->next = (uint64_t)(which + 1) * NUMBERS;
	rng_init(&a->rng, seed * 1000 + which);
}

static const struct schema_table *table_of(const struct author *a, unsigned t)
{
	return &a->schema->tables[t];
}

void author_print_begin(enum side_kind kind, FILE *out)
{
	fputs(kind == SIDE_SQLITE ? "BEGIN IMMEDIATE;\n" : "BEGIN;\n", out);
}

/* -- rows of the model ----------------------------------------------------- */
static struct author_row *find(struct author *a, unsigned t, uint64_t number)
{
	for (unsigned i = 0; i < AUTHOR_ROWS_MAX; i++)
		if (a->rows[t][i].number == number)
			return &a->rows[t][i];
	return NULL;
}

/* Any of its rows; NULL: it has none. */
static struct author_row *any_row(struct author *a, unsigned t)
{
	unsigned from = (unsigned)rng_below(&a->rng, AUTHOR_ROWS_MAX);

	for (unsigned i = 0; i < AUTHOR_ROWS_MAX; i++) {
		struct author_row *r =
			&a->rows[t][(from + i) % AUTHOR_ROWS_MAX];
		if (r->number)
			return r;
	}
	return NULL;
}

static uint64_t any_number(struct author *a, unsigned t)
{
	const struct author_row *r = any_row(a, t);

	if (r && rng_chance(&a->rng, 0.7))
		return r->number;
	return 1 + rng_below(&a->rng, SCHEMA_SHARED);
}

/* What a row of `table` may refer to; in its own table only earlier ones, so
 * there are no circles of rows that take each other along. */
static uint64_t any_parent(struct author *a, unsigned table, unsigned to,
			   uint64_t number)
{
	uint64_t parent = any_number(a, to);

	return table != to || parent < number
		       ? parent
		       : 1 + rng_below(&a->rng, SCHEMA_SHARED);
}

/* One after the other, the rows that refer to a row of `to`. */
struct child {
	unsigned t, ref, at; /* where to look next */
	struct author_row *row;
	const struct schema_ref *by;
	unsigned table, by_nth;
};

static bool child_next(struct author *a, unsigned to, uint64_t number,
		       struct child *c)
{
	for (; c->t < a->schema->n_tables; c->t++, c->ref = 0)
		for (; c->ref < table_of(a, c->t)->n_refs; c->ref++, c->at = 0)
			while (c->at < AUTHOR_ROWS_MAX) {
				c->row = &a->rows[c->t][c->at++];
				c->by = &table_of(a, c->t)->refs[c->ref];
				c->table = c->t;
				c->by_nth = c->ref;
				if (c->by->to == to && c->row->number &&
				    c->row->refs[c->ref] == number)
					return true;
			}
	return false;
}

/* -- inserts --------------------------------------------------------------- */
void author_print_insert(const struct schema *s, const struct schema_table *t,
			 const struct author_row *r, uint64_t any, FILE *out)
{
	char prefix[16];

	fprintf(out, "INSERT INTO %s (", t->name);
	schema_print_names(t, "", out);
	for (unsigned i = 0; i < t->n_refs; i++) {
		snprintf(prefix, sizeof prefix, "r%u_", i);
		fputs(", ", out);
		schema_print_names(&s->tables[t->refs[i].to], prefix, out);
	}
	for (unsigned i = 0; i < t->n_columns; i++)
		fprintf(out, ", c%u", i);
	fprintf(out, "%s) VALUES (", t->is_unique ? ", mark" : "");
	schema_print_number(t, r->number, out);
	for (unsigned i = 0; i < t->n_refs; i++) {
		fputs(", ", out);
		schema_print_number(&s->tables[t->refs[i].to], r->refs[i], out);
	}
	for (unsigned i = 0; i < t->n_columns; i++) {
		fputs(", ", out);
		schema_print_value(&t->columns[i], any + 7 * i, out);
	}
	if (t->is_unique)
		fprintf(out, ", 'm%" PRIu64 "'", r->mark);
	fputs(");\n", out);
}

/* What the database would not take yet is NULL in a shared row. */
void author_share(const struct schema *s, enum side_kind kind, FILE *out)
{
	author_print_begin(kind, out);
	for (unsigned t = 0; t < s->n_tables; t++)
		for (uint64_t n = 1; n <= SCHEMA_SHARED; n++) {
			struct author_row r = {.number = n, .mark = n};
			for (unsigned i = 0; i < s->tables[t].n_refs; i++)
				if (s->tables[t].refs[i].to < t ||
				    !s->tables[t].refs[i].is_nullable)
					r.refs[i] = n;
			author_print_insert(s, &s->tables[t], &r, n * 11, out);
		}
	fputs("COMMIT;\n", out);
}

static uint64_t insert(struct author *a, unsigned t, FILE *out);

/* What a new row refers to: often a parent that is made for it. */
static uint64_t parent_of_new(struct author *a, const struct schema_ref *r,
			      FILE *out)
{
	if (r->is_nullable && rng_chance(&a->rng, 0.3))
		return 0;
	if (a->depth <= DEPTH_MAX && rng_chance(&a->rng, 0.4))
		return insert(a, r->to, out);
	return any_number(a, r->to);
}

/* Those that are checked at the commit, or the others. */
static void draw_parents(struct author *a, const struct schema_table *table,
			 struct author_row *made, bool is_deferred, FILE *out)
{
	for (unsigned i = 0; i < table->n_refs; i++)
		if (table->refs[i].is_deferred == is_deferred)
			made->refs[i] = parent_of_new(a, &table->refs[i], out);
}

static uint64_t mark_of_new(struct author *a, unsigned t)
{
	uint64_t mark = a->free_marks[t];

	a->free_marks[t] = 0;
	return mark ? mark : a->next++;
}

/* A new row and what it needs, behind it where the database looks only at the
 * commit; an old row instead when there are enough. */
static uint64_t insert(struct author *a, unsigned t, FILE *out)
{
	const struct schema_table *table = table_of(a, t);
	struct author_row made = {0};
	char *text = NULL;
	size_t len = 0;
	FILE *later = open_memstream(&text, &len);

	CHECK(later);
	a->depth++;
	draw_parents(a, table, &made, false, out);
	draw_parents(a, table, &made, true, later);
	a->depth--;
	struct author_row *place = find(a, t, 0);
	if (place) {
		made.number = a->next++;
		made.mark = table->is_unique ? mark_of_new(a, t) : 0;
		*place = made;
		author_print_insert(a->schema, table, &made,
				    rng_below(&a->rng, 1 << 20), out);
	}
	fclose(later);
	fputs(text, out);
	free(text);
	return place ? made.number : any_number(a, t);
}

/* -- deletes --------------------------------------------------------------- */
static void print_update_ref(struct author *a, unsigned t, unsigned ref,
			     const struct author_row *r, FILE *out)
{
	const struct schema_table *table = table_of(a, t);
	char prefix[16];

	snprintf(prefix, sizeof prefix, "r%u_", ref);
	fprintf(out, "UPDATE %s SET ", table->name);
	schema_print_set(table_of(a, table->refs[ref].to), prefix, r->refs[ref],
			 out);
	fputs(" WHERE ", out);
	schema_print_where(table, r->number, out);
	fputs(";\n", out);
}

/* A row goes, and with it what belongs to it: the database takes it along or
 * forgets the reference, or we do. Here references are forgotten, and rows that
 * need a DELETE of their own are marked. */
static void mark_going(struct author *a, unsigned t, struct author_row *row,
		       FILE *out)
{
	struct child c = {0};

	row->is_going = true;
	while (child_next(a, t, row->number, &c)) {
		if (c.by->on_delete == SCHEMA_FORGET) {
			c.row->refs[c.by_nth] = 0;
			continue;
		}
		if (c.by->on_delete == SCHEMA_REFUSE && c.by->is_nullable) {
			c.row->refs[c.by_nth] = 0;
			print_update_ref(a, c.table, c.by_nth, c.row, out);
			continue;
		}
		if (c.by->on_delete == SCHEMA_REFUSE)
			c.row->is_told = true;
		if (!c.row->is_going)
			mark_going(a, c.table, c.row, out);
	}
}

/* Those that refer to others come first. */
static void print_deletes(struct author *a, FILE *out)
{
	for (unsigned t = a->schema->n_tables; t-- > 0;)
		for (unsigned k = 0; k < AUTHOR_ROWS_MAX; k++) {
			struct author_row *r = &a->rows[t][k];
			if (!r->is_told)
				continue;
			fprintf(out, "DELETE FROM %s WHERE ",
				table_of(a, t)->name);
			schema_print_where(table_of(a, t), r->number, out);
			fputs(";\n", out);
		}
}

static void forget_gone(struct author *a)
{
	for (unsigned t = 0; t < a->schema->n_tables; t++)
		for (unsigned k = 0; k < AUTHOR_ROWS_MAX; k++) {
			struct author_row *r = &a->rows[t][k];
			if (!r->is_going)
				continue;
			a->free_marks[t] = r->mark;
			*r = (struct author_row){0};
		}
}

static void delete_any(struct author *a, unsigned t, FILE *out)
{
	struct author_row *r = any_row(a, t);

	if (!r)
		return;
	r->is_told = true;
	mark_going(a, t, r, out);
	print_deletes(a, out);
	forget_gone(a);
}

/* -- updates --------------------------------------------------------------- */
static void update_values(struct author *a, unsigned t, FILE *out)
{
	const struct schema_table *table = table_of(a, t);
	unsigned column = (unsigned)rng_below(&a->rng, table->n_columns);

	fprintf(out, "UPDATE %s SET c%u = ", table->name, column);
	schema_print_value(&table->columns[column], rng_below(&a->rng, 1 << 20),
			   out);
	fputs(table->is_default ? ", state = state + 1 WHERE " : " WHERE ",
	      out);
	schema_print_where(table, any_number(a, t), out);
	fputs(";\n", out);
}

static void print_mark(struct author *a, unsigned t, const struct author_row *r,
		       FILE *out)
{
	fprintf(out, "UPDATE %s SET mark = ", table_of(a, t)->name);
	if (r->mark)
		fprintf(out, "'m%" PRIu64 "' WHERE ", r->mark);
	else
		fputs("NULL WHERE ", out);
	schema_print_where(table_of(a, t), r->number, out);
	fputs(";\n", out);
}

/* Two rows change places: their unique values. */
static void swap_marks(struct author *a, unsigned t, FILE *out)
{
	struct author_row *x = any_row(a, t), *y = any_row(a, t);

	if (!x || x == y || !table_of(a, t)->is_unique)
		return;
	uint64_t mark = x->mark;
	x->mark = 0;
	print_mark(a, t, x, out);
	x->mark = y->mark;
	y->mark = mark;
	print_mark(a, t, y, out);
	print_mark(a, t, x, out);
}

static void update_ref(struct author *a, unsigned t, FILE *out)
{
	const struct schema_table *table = table_of(a, t);
	struct author_row *r = any_row(a, t);

	if (!r || !table->n_refs)
		return;
	unsigned ref = (unsigned)rng_below(&a->rng, table->n_refs);
	r->refs[ref] = any_parent(a, t, table->refs[ref].to, r->number);
	print_update_ref(a, t, ref, r, out);
}

/* Only where what refers to the row follows by itself: others would have to be
 * changed first, to what is not there yet. */
static bool can_move(struct author *a, unsigned t, uint64_t number)
{
	struct child c = {0};

	while (child_next(a, t, number, &c))
		if (!c.by->is_carried)
			return false;
	return true;
}

static void change_key(struct author *a, unsigned t, FILE *out)
{
	const struct schema_table *table = table_of(a, t);
	struct author_row *r = any_row(a, t);
	uint64_t number = a->next++;
	struct child c = {0};

	if (!r || !can_move(a, t, r->number))
		return;
	while (child_next(a, t, r->number, &c))
		c.row->refs[c.by_nth] = number;
	fprintf(out, "UPDATE %s SET ", table->name);
	schema_print_set(table, "", number, out);
	fputs(" WHERE ", out);
	schema_print_where(table, r->number, out);
	fputs(";\n", out);
	r->number = number;
}

static void write_step(struct author *a, FILE *out)
{
	unsigned t = (unsigned)rng_below(&a->rng, a->schema->n_tables);

	switch (rng_below(&a->rng, 12)) {
	case 0:
	case 1:
		update_values(a, t, out);
		break;
	case 2:
		update_ref(a, t, out);
		break;
	case 3:
		change_key(a, t, out);
		break;
	case 4:
		swap_marks(a, t, out);
		break;
	case 5:
	case 6:
	case 7:
		delete_any(a, t, out);
		break;
	default:
		insert(a, t, out);
		break;
	}
}

void author_write(struct author *a, FILE *out)
{
	unsigned n = 1 + (unsigned)rng_below(&a->rng, STEPS_MAX);

	author_print_begin(a->kind, out);
	for (unsigned i = 0; i < n; i++)
		write_step(a, out);
	fputs("COMMIT;\n", out);
}

unsigned author_count(const struct author *a, unsigned table)
{
	unsigned n = 0;

	for (unsigned i = 0; i < AUTHOR_ROWS_MAX; i++)
		n += a->rows[table][i].number != 0;
	return n;
}
