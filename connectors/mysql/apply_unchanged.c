/* A write that changes nothing leaves no before image in the binlog. That hides
 * an uncaptured increment which took a counter to exactly the value that we
 * write (capture_overwritten.c). So when the server's row counts show such a
 * write, the counters are read back and logged through the checkpoint row, in
 * the same transaction (checkpoint.h).
 *
 * The counts do not say which row it was, so all rows of the table in this call
 * are logged. The capture ignores those that have a before image. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/mysql/apply.h"
#include "proto/counter.h"

enum {
	UNCHANGED_KEYS = 500, /* rows that one SELECT reads back */
	/* With one more row of the largest size it still fits into a BLOB. */
	UNCHANGED_BYTES = 8 << 10,
};

/* The second number of "Records: 3  Duplicates: 2  Warnings: 0" and of "Rows
 * matched: 1  Changed: 0  Warnings: 0", in any language of the server. */
static uint64_t second_count(MYSQL *conn, uint64_t otherwise)
{
	static const char digits[] = "0123456789";
	const char *at = mysql_info(conn);

	if (!at)
		return otherwise;
	at += strcspn(at, digits);
	at += strspn(at, digits);
	at += strcspn(at, digits);
	return *at ? strtoull(at, NULL, 10) : otherwise;
}

void my_apply_unchanged_check(struct my_apply_writing *w,
			      const struct my_apply_sent *s)
{
	const struct apply_row *row = &w->g->rows[s->row];
	MYSQL *conn = w->h->session.conn;
	const uint64_t n_affected = mysql_affected_rows(conn);
	struct my_apply_target *t;

	if (my_apply_target_of(w->h, row, &t, NULL) || !t->logs_unchanged)
		return;
	if (row->change.op == CHANGE_PATCH) {
		t->has_unchanged |= second_count(conn, 0) < n_affected;
	} else if (row->change.op == CHANGE_PUT) {
		/* An upsert counts a changed row twice and any other row once.
		 * It reports its duplicates only if it has several rows. */
		const bool is_new = s->n_rows == 1 && row->change.is_insert;
		const uint64_t n_existing =
			second_count(conn, is_new ? 0 : s->n_rows);

		t->has_unchanged |= n_affected < s->n_rows + n_existing;
	}
}

static void add_counters(struct apply_handle *h,
			 const struct my_apply_target *t, struct bytes existing,
			 struct value_buf *list)
{
	struct value_buf patch = {0};
	struct change row;

	CHECK(!change_decode(existing, &row));
	struct value *values =
		arena_alloc(&h->arena, (row.n_values + 1) * sizeof *values);

	CHECK(!change_values(&row, values));
	for (uint32_t i = 0; i < row.n_values; i++) {
		const Synod__Definition__Field *f = t->table->table->fields[i];

		if (!f->is_key && !counter_is(f))
			values[i] = (struct value){.state = VALUE_UNCHANGED};
	}
	change_encode(&patch, &(struct change_row){.op = CHANGE_PATCH,
						   .table_id = row.table_id,
						   .key = row.key,
						   .values = values,
						   .n_values = row.n_values});
	if (list->len == 0)
		value_buf_varint(list, MY_CHECKPOINT_UNCHANGED);
	value_buf_bytes(list, value_buf_view(&patch));
	value_buf_free(&patch);
}

static int set_mark(struct apply_handle *h, struct bytes mark, struct err *e)
{
	return my_checkpoint_set_mark(&h->session, &h->options, &h->owner, mark,
				      e);
}

/* Each probe is an ABSENT, so every row that exists comes back as a reject. */
static int log_rows(struct my_apply_writing *w, const struct my_apply_target *t,
		    const struct apply_group *probes, struct err *e)
{
	struct apply_handle *h = w->h;
	struct apply_rejects found = {0};
	struct my_apply_writing reading = {
		.h = h, .g = probes, .rejects = &found};
	struct value_buf list = {0};
	bool to_insert[UNCHANGED_KEYS];

	int error = my_apply_read(&reading, 0, probes->n, to_insert, e);
	for (size_t i = 0; i < found.n && !error; i++) {
		add_counters(h, t, value_buf_view(&found.list[i].existing),
			     &list);
		if (list.len < UNCHANGED_BYTES && i + 1 < found.n)
			continue;
		error = set_mark(h, value_buf_view(&list), e);
		list.len = 0;
	}
	value_buf_free(&list);
	apply_rejects_clear(&found);
	return error;
}

static int log_table(struct my_apply_writing *w,
		     const struct my_apply_target *t, struct err *e)
{
	struct apply_row *rows =
		arena_alloc(&w->h->arena, UNCHANGED_KEYS * sizeof *rows);
	struct apply_group probes = {.rows = rows};
	int error = 0;

	for (size_t i = 0; i < w->g->n && !error; i++) {
		const struct apply_row *row = &w->g->rows[i];
		const enum change_op op = row->change.op;

		if (row->table->table->id == t->table->table->id &&
		    (op == CHANGE_PUT || op == CHANGE_PATCH)) {
			rows[probes.n] = *row;
			rows[probes.n++].change.op = CHANGE_ABSENT;
		}
		if (probes.n == UNCHANGED_KEYS ||
		    (probes.n && i + 1 == w->g->n)) {
			error = log_rows(w, t, &probes, e);
			probes.n = 0;
		}
	}
	return error;
}

int my_apply_unchanged_log(struct my_apply_writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	bool has_logged = false;
	int error = 0;

	for (size_t i = 0; i < h->setup.n_tables && !error; i++) {
		if (!h->targets[i].has_unchanged)
			continue;
		error = log_table(w, &h->targets[i], e);
		has_logged = true;
	}
	/* An older capture takes the last mark of a transaction as its own. */
	return error || !has_logged ? error : set_mark(h, w->g->mark, e);
}
