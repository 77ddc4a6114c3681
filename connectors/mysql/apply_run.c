#include "base/advice.h"
#include "connectors/mysql/apply.h"

#include <string.h>

#include "connectors/common/planner/model.h"
#include "connectors/mysql/failure.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* Statements in a packet, and about how many bytes. */
	RUN_STATEMENTS = 500,
	RUN_BYTES = 512 << 10,
	/* Rows in a statement. */
	RUN_ROWS = 1000,
	RUN_KEYS = 500,
	/* From so many rows on it pays to ask whether all of them are new. */
	RUN_ASKED = 16,
	/* What a packet has beside its text. */
	RUN_PACKET_HEAD = 64,
};

void my_apply_run_step(struct apply_handle *h, const struct my_apply_sent *s)
{
	if (h->n_sent == h->sent_cap) {
		h->sent_cap = h->sent_cap ? 2 * h->sent_cap : 64;
		h->sent = mem_grow(h->sent, h->sent_cap * sizeof *h->sent);
	}
	h->sent[h->n_sent++] = *s;
	if (h->packet.len)
		sql_put(&h->packet, ";", 1);
}

/* -- sending --------------------------------------------------------------- */
/* Only the first failure counts. True: this is the one. */
static bool note_failure(struct my_apply_writing *w,
			 const struct my_apply_sent *s, int code,
			 const struct err *why)
{
	if (w->failure.code)
		return false;
	w->failure = (struct my_apply_failure){
		.code = code, .step = s->step, .row = s->row, .why = *why};
	return true;
}

/* The result at hand is good; is it what it must be? */
static void check_result(struct my_apply_writing *w,
			 const struct my_apply_sent *s)
{
	MYSQL *conn = w->h->session.conn;
	struct err why = {0};

	if (s->n_rows)
		my_apply_unchanged_check(w, s);
	if (s->has_missed && mysql_affected_rows(conn) == 0)
		*s->has_missed = true;
	if (s->must_match && mysql_affected_rows(conn) == 0) {
		err_set(&why, ERR_DATA,
			"the row to update does not exist in the target; "
			"insert it there first");
		if (note_failure(w, s, ERR_DATA, &why))
			w->failure.is_missing = true;
	} else if (s->step == MY_STEP_ROWS && !s->may_warn &&
		   mysql_warning_count(conn) != s->n_warnings &&
		   !(s->may_skip && mysql_affected_rows(conn) == 0)) {
		err_set(&why, ERR_DATA,
			"the server raised a warning about the row's values; "
			"check that they fit the target's columns");
		if (note_failure(w, s, ERR_DATA, &why))
			w->failure.is_warning = true;
	}
}

static const char *table_of_sent(const struct my_apply_writing *w, size_t sent)
{
	const struct my_apply_sent *s = &w->h->sent[sent];

	return s->step == MY_STEP_ROWS ? w->g->rows[s->row].table->side->table
				       : NULL;
}

static int take_results(struct my_apply_writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	struct err why = {0};

	h->at_work = table_of_sent(w, 0);
	int error = my_session_send(&h->session, h->packet.text, h->packet.len,
				    &why);
	for (size_t i = 0; i < h->n_sent; i++) {
		h->at_work = table_of_sent(w, i);
		if (i) {
			error = my_session_next(&h->session, &why);
			if (error == 0)
				error = err_set(&why, ERR_NETWORK,
						"the server's results do not "
						"match the statements "
						"sent" ADVICE_RETRY);
			if (error > 0)
				error = 0;
		}
		if (!error && h->sent[i].n_guarded)
			error = my_apply_lock_check(w, &h->sent[i], &why);
		if (error && h->session.is_broken)
			return err_set(e, error, "%s", why.text);
		if (error) { /* what follows was not run */
			if (error == ERR_SYSTEM &&
			    h->sent[i].step == MY_STEP_ROWS &&
			    my_failure_is_of_statement(
				    mysql_errno(h->session.conn)))
				error = ERR_DATA;
			note_failure(w, &h->sent[i], error, &why);
			return 0;
		}
		check_result(w, &h->sent[i]);
	}
	return 0;
}

/* Empties the packet. Gives `error`, or else what a statement failed of. */
static int end_packet(struct my_apply_writing *w, int error, struct err *e)
{
	sql_clear(&w->h->packet);
	w->h->n_head = w->h->head_bytes = w->h->n_sent = 0;
	if (error || !w->failure.code)
		return error;
	return err_set(e, w->failure.code, "%s", w->failure.why.text);
}

int my_apply_run_begin(struct my_apply_writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	int error = 0;

	sql_cut(&h->packet, h->head_bytes);
	h->n_sent = h->n_head;
	if (h->n_sent)
		error = take_results(w, e);
	return end_packet(w, error, e);
}

/* The server would end the connection. */
static int too_large(struct my_apply_writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	const struct my_apply_sent last = h->sent[h->n_sent - 1];
	struct err why;

	err_set(&why, ERR_DATA,
		"the row needs a statement of %zu bytes, but the server's "
		"max_allowed_packet is %zu; raise that setting",
		h->packet.len - h->head_bytes, h->packet_max);
	int error = my_apply_run_begin(w, e);
	if (!error) {
		note_failure(w, &last, ERR_DATA, &why);
		w->failure.is_unsent = true;
	}
	return error;
}

int my_apply_run_flush(struct my_apply_writing *w, struct err *e)
{
	struct apply_handle *h = w->h;
	int error = 0;

	if (h->packet.len + RUN_PACKET_HEAD > h->packet_max)
		error = too_large(w, e);
	else if (h->n_sent)
		error = take_results(w, e);
	return end_packet(w, error, e);
}

/* -- runs ------------------------------------------------------------------ */
/* A row that cannot even be sent is refused like one that the server refuses.
 */
static int refuse_unsent(struct my_apply_writing *w, size_t row, int error,
			 struct err *e)
{
	w->failure = (struct my_apply_failure){.code = error,
					       .step = MY_STEP_ROWS,
					       .row = row,
					       .is_unsent = true,
					       .why = *e};
	return error;
}

static bool is_packet_full(const struct apply_handle *h, size_t from)
{
	size_t most =
		h->packet_max / 4 < RUN_BYTES ? h->packet_max / 4 : RUN_BYTES;

	return h->packet.len - from > most;
}

int my_apply_run_flush_if_full(struct my_apply_writing *w, struct err *e)
{
	return is_packet_full(w->h, 0) || w->h->n_sent >= RUN_STATEMENTS
		       ? my_apply_run_flush(w, e)
		       : 0;
}

/* Rows of one statement: how many from here on could be in it. */
static size_t count_alike(const struct my_apply_writing *w,
			  const struct my_apply_target *t, size_t from,
			  size_t most)
{
	const struct apply_row *first = &w->g->rows[from];
	enum my_apply_op op = my_apply_op_of(first);
	size_t n = 1;

	while (from + n < w->g->n && n < most && !w->is_row_by_row) {
		const struct apply_row *next = &w->g->rows[from + n];
		if (my_apply_op_of(next) != op ||
		    (op == MY_APPLY_PUT &&
		     next->change.op != first->change.op) ||
		    next->table->table->id != first->table->table->id ||
		    !my_apply_sql_is_alike(t, first, next))
			break;
		n++;
	}
	return n;
}

/* The statement at the end, from there on, writes so many enums that have none
 * of their labels: a value that is changed beside these is one warning more. */
static void let_unlabelled(struct apply_handle *h, size_t from, unsigned n)
{
	if (n == 0)
		return;
	my_apply_sql_let(&h->session.flavour, from, &h->packet);
	h->sent[h->n_sent - 1].n_warnings = n;
}

struct run {
	const struct my_apply_target *t;
	size_t from, n;
	const bool *to_insert; /* of each of them; NULL: all */
	bool is_upsert;
};

/* One INSERT, of the rows from *at on, until it is full. */
static int add_insert(struct my_apply_writing *w, const struct run *run,
		      size_t *at, struct err *e)
{
	struct apply_handle *h = w->h;
	const struct my_apply_target *t = run->t;
	const struct apply_row *rows = &w->g->rows[run->from];
	size_t begin = h->packet.len, n_put = 0;
	unsigned n_unlabelled = 0;

	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = run->from + *at,
						     .may_warn = t->is_lossy});
	size_t from = h->packet.len;
	my_apply_sql_insert(t, rows, &h->packet);
	for (; *at < run->n && !is_packet_full(h, begin); (*at)++) {
		if (run->to_insert && !run->to_insert[*at])
			continue;
		sql_comma(&h->packet, n_put++);
		int error = my_apply_sql_row(t, &rows[*at], &h->packet, e);
		if (error)
			return refuse_unsent(w, run->from + *at, error, e);
		n_unlabelled += my_apply_sql_unlabelled(t, &rows[*at]);
	}
	if (run->is_upsert) {
		my_apply_sql_over(t, &h->session.flavour, rows, &h->packet);
		h->sent[h->n_sent - 1].n_rows = n_put;
	}
	let_unlabelled(h, from, n_unlabelled);
	return 0;
}

static int put_run(struct my_apply_writing *w, const struct my_apply_target *t,
		   size_t from, struct err *e)
{
	struct run run = {t, from, count_alike(w, t, from, RUN_ROWS), NULL,
			  true};
	size_t at = 0;

	int error = add_insert(w, &run, &at, e);
	return error ? error : (int)at;
}

static int insert_all(struct my_apply_writing *w, const struct run *run,
		      struct err *e)
{
	int error = 0;

	for (size_t at = 0; !error;) {
		while (at < run->n && !run->to_insert[at])
			at++;
		if (at == run->n)
			break;
		if (at && is_packet_full(w->h, 0))
			error = my_apply_run_flush(w, e);
		if (!error)
			error = add_insert(w, run, &at, e);
	}
	return error ? error : (int)run->n;
}

static int read_run(struct my_apply_writing *w, const struct my_apply_target *t,
		    size_t from, struct err *e)
{
	size_t n = my_apply_count_distinct(&w->g->rows[from],
					   count_alike(w, t, from, RUN_KEYS));
	bool *to_insert = arena_alloc(&w->h->arena, n * sizeof *to_insert);

	/* In order: what was written before is there when we look. */
	int error = my_apply_run_flush(w, e);
	if (!error)
		error = my_apply_read(w, from, from + n, to_insert, e);
	return error ? error
		     : insert_all(w,
				  &(struct run){t, from, n, to_insert, false},
				  e);
}

/* -- a copy with a key of its own (key.h) ----------------------------------
 * A row that is there is updated and another one inserted, apart. ON DUPLICATE
 * KEY would draw a number for each update, and does not find a row in another
 * partition. Nobody else writes such rows. */
static int put_half(struct my_apply_writing *w, const struct my_apply_target *t,
		    size_t at, bool is_insert, struct err *e)
{
	struct apply_handle *h = w->h;
	const struct apply_row *row = &w->g->rows[at];

	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = at,
						     .may_warn = t->is_lossy});
	size_t begin = h->packet.len;
	int error = is_insert ? my_apply_sql_missing(t, row, &h->packet, e)
			      : my_apply_sql_update(t, row, &h->packet, e);
	if (error)
		return refuse_unsent(w, at, error, e);
	let_unlabelled(h, begin, my_apply_sql_unlabelled(t, row));
	/* Only the half that writes the row warns of it. */
	h->sent[h->n_sent - 1].may_skip = true;
	return my_apply_run_flush_if_full(w, e);
}

static int apart_run(struct my_apply_writing *w,
		     const struct my_apply_target *t, size_t from,
		     struct err *e)
{
	size_t n = count_alike(w, t, from, RUN_KEYS);
	int rc = n < RUN_ASKED ? 0 : my_apply_run_flush(w, e);

	if (rc == 0 && n >= RUN_ASKED)
		rc = my_apply_are_new(w, from, from + n, e);
	if (rc > 0) {
		bool *all = arena_alloc(&w->h->arena, n * sizeof *all);
		memset(all, true, n * sizeof *all);
		return insert_all(w, &(struct run){t, from, n, all, false}, e);
	}
	for (size_t i = from; i < from + n && rc == 0; i++) {
		rc = put_half(w, t, i, false, e);
		if (rc == 0)
			rc = put_half(w, t, i, true, e);
	}
	return rc ? rc : (int)n;
}

/* -- other runs ------------------------------------------------------------ */
/* Most loads meet no row, and a lookup would cost more than the insert. Returns
 * the number of rows inserted, or 0 if the table may have one of them. */
static int insert_if_new(struct my_apply_writing *w,
			 const struct my_apply_target *t, size_t from,
			 struct err *e)
{
	const struct run run = {t, from, count_alike(w, t, from, RUN_ROWS),
				NULL, false};
	size_t at = 0;
	int rc = add_insert(w, &run, &at, e);

	if (rc == 0)
		rc = my_apply_run_flush(w, e);
	if (rc != ERR_DATA || w->failure.is_warning || w->failure.is_unsent)
		return rc ? rc : (int)at;
	/* The server has rolled the statement back. */
	w->failure = (struct my_apply_failure){0};
	*e = (struct err){0};
	return 0;
}

/* The server fires triggers even for a write that changes nothing, so rows of a
 * load or a resynchronization that the table already has are left out. */
static int overwrite_run(struct my_apply_writing *w, struct my_apply_target *t,
			 size_t from, struct err *e)
{
	const size_t n = count_alike(w, t, from, RUN_KEYS);
	bool *to_write = arena_alloc(&w->h->arena, n * sizeof *to_write);
	int rc = my_apply_run_flush(w, e);

	if (rc == 0 && !t->has_own_key && !t->had_equal_rows)
		rc = insert_if_new(w, t, from, e);
	if (rc == 0)
		rc = my_apply_find_unequal(w, from, from + n, to_write, e);
	if (rc == ERR_BUSY)
		note_failure(w,
			     &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = from},
			     rc, e);
	if (rc)
		return rc;
	t->had_equal_rows =
		memchr(to_write, false, n * sizeof *to_write) != NULL;
	if (!t->has_own_key)
		return insert_all(w, &(struct run){t, from, n, to_write, true},
				  e);
	if (!t->had_equal_rows)
		return apart_run(w, t, from, e);
	for (size_t i = 0; i < n && rc == 0; i++) {
		if (!to_write[i])
			continue;
		rc = put_half(w, t, from + i, false, e);
		if (rc == 0)
			rc = put_half(w, t, from + i, true, e);
	}
	return rc ? rc : (int)n;
}

/* A removal that others refer to fails with the number that RESTRICT has. */
static int delete_run(struct my_apply_writing *w, struct my_apply_target *t,
		      size_t from, struct err *e)
{
	struct apply_handle *h = w->h;
	/* A list is deleted in the order of the index, and the server checks
	 * each row's foreign keys at once. */
	const bool may_list =
		my_apply_sql_has_list(t) &&
		!model_has_ordered_deletes(h->model,
					   &h->model->tables[t - h->targets]);
	size_t n = 0, most = count_alike(w, t, from, may_list ? RUN_KEYS : 1);
	int rc = my_apply_is_bound(w, t, from, most, e);

	if (rc > 0) {
		rc = err_set(e, ERR_DATA, APPLY_REMOVAL_WAITS " (1451)");
		note_failure(w,
			     &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = from},
			     rc, e);
	}
	if (rc)
		return rc;
	size_t begin = h->packet.len;
	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = from,
						     .may_warn = t->is_lossy});
	my_apply_sql_delete(t, &h->packet);
	bool is_list = my_apply_sql_in(t, &h->packet);
	if (!is_list) {
		sql_add(&h->packet, " WHERE ");
		int error = my_apply_sql_key(t, w->g->rows[from].change.key,
					     &h->packet, e);
		return error ? refuse_unsent(w, from, error, e) : 1;
	}
	while (n < most && !is_packet_full(h, begin)) {
		sql_comma(&h->packet, n);
		int error = my_apply_sql_key_part(
			t, w->g->rows[from + n].change.key, 0, &h->packet, e);
		if (error)
			return refuse_unsent(w, from + n, error, e);
		n++;
	}
	sql_put(&h->packet, ")", 1);
	return (int)n;
}

static int delete_one(struct my_apply_writing *w, struct my_apply_target *t,
		      size_t from, struct err *e)
{
	my_apply_run_step(w->h,
			  &(struct my_apply_sent){.step = MY_STEP_ROWS,
						  .row = from,
						  .has_missed = &t->has_missed,
						  .may_warn = true});
	const int error =
		my_apply_sql_delete_one(t, &w->g->rows[from], &w->h->packet, e);
	return error ? refuse_unsent(w, from, error, e) : 1;
}

static int add_single(struct my_apply_writing *w,
		      const struct my_apply_target *t, size_t from,
		      struct err *e)
{
	struct apply_handle *h = w->h;
	const struct apply_row *row = &w->g->rows[from];
	bool is_all = my_apply_op_of(row) == MY_APPLY_TRUNCATE;
	bool must_match = !is_all && !row->change.is_early;
	int error = 0;

	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_ROWS,
						     .row = from,
						     .n_rows = !is_all,
						     .must_match = must_match,
						     .may_warn = t->is_lossy});
	size_t begin = h->packet.len;
	/* TRUNCATE TABLE would commit. */
	if (is_all) {
		my_apply_sql_delete(t, &h->packet);
		my_sql_slice(&h->packet, " WHERE ", t->table->side);
	} else {
		error = my_apply_sql_update(t, row, &h->packet, e);
	}
	if (!is_all && !error)
		let_unlabelled(h, begin, my_apply_sql_unlabelled(t, row));
	return error ? refuse_unsent(w, from, error, e) : 1;
}

static int add_heir(struct my_apply_writing *w, struct my_apply_target *t,
		    size_t from, struct err *e)
{
	int error = my_apply_heir(w, t, from, e);

	if (error && w->h->session.is_broken)
		return error;
	return error ? refuse_unsent(w, from, error, e) : 1;
}

static int run_at(struct my_apply_writing *w, size_t from, struct err *e)
{
	struct my_apply_target *t;

	int error = my_apply_target_of(w->h, &w->g->rows[from], &t, e);
	if (error)
		return error;
	switch (my_apply_op_of(&w->g->rows[from])) {
	case MY_APPLY_PUT:
		if (w->g->rows[from].change.op == CHANGE_READ &&
		    !keyless_is(t->table->table))
			return overwrite_run(w, t, from, e);
		return t->has_own_key ? apart_run(w, t, from, e)
				      : put_run(w, t, from, e);
	case MY_APPLY_READ:
	case MY_APPLY_ABSENT:
		return read_run(w, t, from, e);
	case MY_APPLY_DELETE:
		return keyless_is(t->table->table) ? delete_one(w, t, from, e)
						   : delete_run(w, t, from, e);
	case MY_APPLY_HEIR:
		return add_heir(w, t, from, e);
	default:
		return add_single(w, t, from, e);
	}
}

int my_apply_run(struct my_apply_writing *w, struct err *e)
{
	for (size_t i = 0; i < w->g->n;) {
		const int n = run_at(w, i, e);
		const int error = n < 0 ? n : my_apply_run_flush_if_full(w, e);

		if (error)
			return error;
		i += (size_t)n;
	}
	return my_apply_run_flush(w, e);
}
