/* A row of another side moves AUTO_INCREMENT behind its own number, and there
 * its maker goes on, too. So before such rows are written the server is brought
 * to numbers of this side, further on
 * (connectors/common/constraint/key_ranges.h): what it has given once it never
 * gives again, and no ROLLBACK takes that back. A row is tried under the last
 * number in front of them, and is gone before anybody sees it.
 */
#include "base/advice.h"
#include "connectors/mysql/apply.h"

#include <string.h>

/* The row under another number, and what undoes it. */
static int try_row(struct apply_handle *h, const struct my_apply_target *t,
		   const struct apply_row *row, uint64_t number)
{
	struct value *values = arena_copy(
		&h->arena, row->values, row->change.n_values * sizeof *values);
	struct apply_row other = *row;
	struct sql sql = {0};
	struct err why = {0};

	if (values[0].type == VALUE_UINT64)
		values[0].u64 = number;
	else
		values[0].i64 = (int64_t)number;
	other.values = values;
	sql_add(&sql, "%sSET SESSION foreign_key_checks = 0;%s;",
		my_flavour_writing(&h->session.flavour),
		h->is_in_txn ? "SAVEPOINT synod_numbers" : "START TRANSACTION");
	size_t from = sql.len;
	my_apply_sql_insert(t, &other, &sql);
	/* A value that is refused is told when the row itself is written. */
	int error = my_apply_sql_row(t, &other, &sql, &why);
	if (my_apply_sql_unlabelled(t, &other))
		my_apply_sql_let(&h->session.flavour, from, &sql);
	if (!error)
		error = my_session_run(&h->session, sql.text, &why);
	sql_free(&sql);
	return error;
}

static int pass_to(struct apply_handle *h, struct my_apply_target *t,
		   const struct apply_row *row, uint64_t next, struct err *e)
{
	int error = try_row(h, t, row, next - 1);

	if (!error)
		t->passed = next;
	/* The server may have ended the transaction. */
	if (h->session.is_broken || (h->is_in_txn && error == ERR_BUSY))
		return err_set(e, error,
			       "table %s: could not advance the auto-increment "
			       "value: %s" ADVICE_RETRY,
			       t->schema.path,
			       h->session.is_broken
				       ? "the connection was lost"
				       : "the server is busy or holds a "
					 "conflicting lock");
	return my_session_runf(&h->session, e, "ROLLBACK%s;%s",
			       h->is_in_txn ? " TO SAVEPOINT synod_numbers"
					    : "",
			       my_apply_reset_checks(h));
}

int my_apply_numbers_pass(struct apply_handle *h, const struct apply_group *g,
			  struct err *e)
{
	int error = 0;

	/* The last one mostly has the largest number. */
	for (size_t i = g->n; i-- > 0 && !error;) {
		const struct apply_row *row = &g->rows[i];
		struct my_apply_target *t;
		uint64_t number = numbers_in(row);
		if (!row->table->is_two_way || !number)
			continue;
		error = my_apply_target_of(h, row, &t, e);
		if (error || !t->gives_numbers)
			continue;
		uint64_t next = numbers_above(&t->numbers, number, g->n);
		if (!next || number < t->passed)
			continue;
		/* A row that is there moves nothing. */
		error = my_numbers_next(&h->session, &t->schema, &t->passed, e);
		if (!error && number >= t->passed)
			error = pass_to(h, t, row, next, e);
	}
	return error;
}

int my_apply_numbers(struct apply_handle *h, struct err *e)
{
	char text[CONNECTOR_TEXT_MAX];
	const char *first = NULL;
	int n = 0;

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct my_apply_target *t = &h->targets[i];
		struct my_number found;
		if (!t->has_numbers)
			continue;
		int rc = my_numbers_read(&h->session, t->table, &t->schema,
					 &found, e);
		if (rc < 0)
			return rc;
		if (rc == 0)
			continue;
		sql_free(&found.repair);
		if (n++ > 0)
			continue;
		first = t->schema.path;
		memcpy(text, found.text, sizeof text);
	}
	return first ? numbers_tell(first, text, n, e) : 0;
}
