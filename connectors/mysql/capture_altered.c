/* An ALTER may give each row other values: another type rounds or cuts them,
 * two columns change names. The binlog has its text and no row. What became of
 * the columns is asked, and compared with what they were. */
#include <string.h>

#include "connectors/contract.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/sql.h"
#include "proto/lookup.h"

void my_capture_know_columns(struct capture_handle *h)
{
	size_t n = h->setup.n_tables;

	h->columns =
		arena_alloc(&h->schema_arena, (n + 1) * sizeof *h->columns);
	for (size_t i = 0; i < n; i++)
		h->columns[i] = (struct capture_columns){
			.schema = &h->schemas[i], .looked_at = h->looked_at};
}

static struct connector_column
describe_altered(const struct my_schema_column *c)
{
	return (struct connector_column){.name = c->name,
					 .type = c->type,
					 .native = c->native,
					 .is_key = c->is_key,
					 .is_nullable = c->is_nullable};
}

/* Does a column still have each value that it had? That it is gone the stream
 * says, with the next row. */
static bool has_same_values(const struct my_schema_column *was,
			    const struct my_schema_column *now)
{
	const struct connector_column a = describe_altered(was),
				      b = describe_altered(now);
	const struct contract_pair pair = {.from = {NATIVE_MARIADB, &a},
					   .into = {NATIVE_MARIADB, &b},
					   .type = was->type,
					   .native = was->native,
					   .is_key = was->is_key};
	struct contract_answer answer;

	/* Without strict mode a NULL becomes a zero. */
	if (was->is_nullable && !now->is_nullable)
		return false;
	if (strcmp(was->native, now->native) == 0)
		return true;
	if (was->type != now->type)
		return false;
	contract_judge(&pair, &answer);
	return answer.verdict == CONTRACT_LOSSLESS;
}

static bool holds_all(const Synod__Definition__Side *side,
		      const struct my_schema_table *was,
		      const struct my_schema_table *now)
{
	for (size_t i = 0; i < side->n_columns; i++) {
		const struct my_schema_column *a =
			my_schema_find(was, side->columns[i]);
		const struct my_schema_column *b =
			my_schema_find(now, side->columns[i]);
		if (a && b && !has_same_values(a, b))
			return false;
	}
	return true;
}

/* What the table was in front of this ALTER is only known when it was looked at
 * there, and what it is behind it may be the work of the next one, too: that
 * one is in front of the place then, and counts as not known. */
static bool keeps_values(struct capture_handle *h, size_t i)
{
	struct capture_columns *known = &h->columns[i];
	const Synod__Definition__Side *side = h->setup.tables[i].side;
	const struct my_schema_table *was = known->schema;
	struct my_schema_table *now =
		arena_alloc(&h->schema_arena, sizeof *now);

	if (h->txn.place < known->looked_at || my_capture_side(h, NULL) ||
	    my_schema_read(&h->side, side->table, &h->schema_arena, now,
			   NULL) ||
	    my_capture_look_at_place(h, &known->looked_at, NULL))
		return false;
	known->schema = now;
	return holds_all(side, was, now);
}

static bool gets_name(const struct capture_handle *h, size_t i,
		      const struct statement *s)
{
	const Synod__Definition__Side *side = h->setup.tables[i].side;
	const Synod__Definition__Table *t = h->setup.tables[i].table;

	for (size_t j = 0; j < side->n_columns; j++)
		if (side->columns[j][0] &&
		    my_statement_renames_to(s, side->columns[j],
					    t->fields[j]->former))
			return true;
	return false;
}

/* An ALTER is in the binlog a moment before information_schema shows it. SHOW
 * CREATE TABLE waits for its metadata lock, and for no weaker one. */
static int read_altered(struct capture_handle *h, size_t i, struct arena *arena,
			struct my_schema_table *out, struct err *e)
{
	MYSQL_RES *rows = NULL;
	int error = my_capture_side(h, e);

	if (!error &&
	    !my_session_query(&h->side,
			      my_sql_print(arena, "SHOW CREATE TABLE {%s.%s}",
					   h->names[i].database,
					   h->names[i].name),
			      &rows, NULL))
		mysql_free_result(rows);
	if (!error)
		error = my_capture_side(h, e);
	return error ? error
		     : my_schema_read(&h->side, h->setup.tables[i].side->table,
				      arena, out, e);
}

/* A table or a column that is gone by now is left to the stream. */
static int check_definition(struct capture_handle *h, size_t i, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct my_schema_table now;
	struct arena arena;

	if (!t->stops_at_news)
		return 0;
	arena_init(&arena, 4096);
	int error = read_altered(h, i, &arena, &now, e);
	if (!error && !my_schema_match(&now, t, NULL))
		error = my_table_check_altered(&h->spec, i, &now, e);
	arena_free(&arena);
	return error == ERR_NOTFOUND ? 0 : error;
}

void my_capture_alter(struct capture_handle *h, size_t i,
		      const struct statement *s)
{
	struct err why = {0};

	if (s->is_widening)
		return;
	/* One that was begun without a load may differ on purpose. */
	if ((h->setup.tables[i].wants_load ||
	     lookup_rowless(h->setup.tables[i].table)) &&
	    (s->is_ignoring || gets_name(h, i, s) ||
	     (my_statement_redefines(s) && !keeps_values(h, i))))
		my_capture_miss_one(h, i, my_missed_altered);
	/* The stream stops after the ALTER: read again at the next start, it
	 * would be one whose effect on the values is not known. */
	if (!h->stop.code && check_definition(h, i, &why))
		h->stop = why;
}
