#include "tests/e2e/schema/rival.h"

enum { RIVAL_ROWS = 16 }; /* of a table, behind the shared ones */

static uint64_t any_row(struct author *a)
{
	return SCHEMA_SHARED + 1 + rng_below(&a->rng, RIVAL_ROWS);
}

static uint64_t any_parent(struct author *a)
{
	return rng_chance(&a->rng, 0.3) ? 1 + rng_below(&a->rng, SCHEMA_SHARED)
					: any_row(a);
}

static void end_with_row(const struct schema_table *t, uint64_t number,
			 FILE *out)
{
	fputs(" WHERE ", out);
	schema_print_where(t, number, out);
	fputs(";\n", out);
}

static void insert_row(struct author *a, const struct schema_table *t,
		       uint64_t number, FILE *out)
{
	struct author_row row = {.number = number};

	for (unsigned i = 0; i < t->n_refs; i++)
		row.refs[i] = any_parent(a);
	author_print_insert(a->schema, t, &row, rng_below(&a->rng, 1 << 20),
			    out);
}

static void delete_row(const struct schema_table *t, uint64_t number, FILE *out)
{
	fprintf(out, "DELETE FROM %s", t->name);
	end_with_row(t, number, out);
}

/* Its key, what it refers to, or a value. */
static void update_row(struct author *a, const struct schema_table *t,
		       uint64_t number, FILE *out)
{
	char prefix[16];

	fprintf(out, "UPDATE %s SET ", t->name);
	if (rng_chance(&a->rng, 0.15)) {
		schema_print_set(t, "", any_row(a), out);
	} else if (t->n_refs && rng_chance(&a->rng, 0.5)) {
		unsigned i = (unsigned)rng_below(&a->rng, t->n_refs);
		snprintf(prefix, sizeof prefix, "r%u_", i);
		schema_print_set(&a->schema->tables[t->refs[i].to], prefix,
				 any_parent(a), out);
	} else {
		fputs("c0 = ", out);
		schema_print_value(&t->columns[0], rng_below(&a->rng, 1 << 20),
				   out);
	}
	end_with_row(t, number, out);
}

void rival_write(struct author *a, FILE *out)
{
	const struct schema_table *t =
		&a->schema->tables[rng_below(&a->rng, a->schema->n_tables)];
	uint64_t number = any_row(a);

	author_print_begin(a->kind, out);
	switch (rng_below(&a->rng, 8)) {
	case 0:
		delete_row(t, number, out);
		break;
	case 1: /* as REPLACE does */
		delete_row(t, number, out);
		insert_row(a, t, number, out);
		break;
	case 2:
	case 3:
	case 4:
		update_row(a, t, number, out);
		break;
	default:
		insert_row(a, t, number, out);
	}
	fputs("COMMIT;\n", out);
}
