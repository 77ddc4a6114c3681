/* Locks rows before a group is written: those that the planner wants locked in
 * key order, and the guarded ones (apply_row.expected), which are also read.
 *
 * The statements share a packet with the writes, and take their locks in the
 * order in which the writes would. So they add no round trip, and no new way to
 * deadlock with an application. */
#include "base/check.h"
#include "connectors/common/planner/plan.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/mysql/apply.h"
#include "proto/definition.pb-c.h"

enum { LOCK_KEYS_MAX = 500 }; /* in one statement */

/* Rows of one table. */
struct locking {
	const struct my_apply_target *t;
	size_t row; /* of that table in the group; errors are attributed to it
		     */
	const struct apply_row *const *rows;
	size_t n;
};

/* -- statements ------------------------------------------------------------ */
/* Returns false if the statement cannot be sent. A key that no column holds is
 * reported when its row is written. */
static bool put_keys(const struct apply_handle *h, const struct locking *l,
		     struct sql *keys)
{
	const bool is_list = my_apply_sql_in(l->t, keys);
	struct err why = {0};
	int error = 0;

	if (!is_list)
		sql_add(keys, " WHERE (");
	for (size_t i = 0; i < l->n && !error; i++) {
		const struct bytes key = l->rows[i]->change.key;

		if (is_list)
			sql_comma(keys, i);
		else if (i)
			sql_add(keys, " OR ");
		error = is_list ? my_apply_sql_key_part(l->t, key, 0, keys,
							&why)
				: my_apply_sql_key(l->t, key, keys, &why);
	}
	return !error && keys->len < h->packet_max / 2;
}

/* The range scan of the key's index takes the locks in key order. */
static void add_statement(struct my_apply_writing *w, const struct locking *l)
{
	struct apply_handle *h = w->h;
	const struct my_apply_target *t = l->t;
	struct my_apply_sent sent = {
		.step = MY_STEP_ROWS, .row = l->row, .may_warn = true};
	struct sql keys = {0};

	for (size_t i = 0; w->misses && i < l->n && !sent.n_guarded; i++)
		sent.n_guarded = l->rows[i]->expected ? l->n : 0;
	sent.guarded = l->rows;
	if (put_keys(h, l, &keys)) {
		my_apply_run_step(h, &sent);
		if (sent.n_guarded)
			my_apply_sql_select(t, &h->packet);
		else
			my_sql_add(
				&h->packet,
				"SELECT COUNT(*) INTO @synod_locked FROM {%s.%s}",
				t->schema.database, t->schema.name);
		if (!t->has_own_key && t->schema.key)
			my_sql_add(&h->packet, " FORCE INDEX ({%s})",
				   t->schema.key->name);
		sql_add(&h->packet, "%s) FOR UPDATE", keys.text);
	}
	sql_free(&keys);
}

/* The list must last until the packet is sent. */
static int lock_rows(struct my_apply_writing *w,
		     const struct apply_row *const *rows, size_t n,
		     struct err *e)
{
	struct my_apply_target *t = NULL;
	int error = my_apply_target_of(w->h, rows[0], &t, e);
	struct locking l = {.t = t};

	while (w->g->rows[l.row].table != rows[0]->table)
		l.row++;
	for (size_t i = 0; i < n && !error; i += l.n) {
		l.rows = rows + i;
		l.n = n - i < LOCK_KEYS_MAX ? n - i : LOCK_KEYS_MAX;
		add_statement(w, &l);
		error = my_apply_run_flush_if_full(w, e);
	}
	return error;
}

/* Returns the plan's guarded rows that its locks do not include, in order. */
static const struct apply_row **
list_unlocked(struct arena *arena, const struct plan *plan, size_t *n_out)
{
	const struct apply_row **rows =
		arena_alloc(arena, (plan->n_rows + 1) * sizeof(void *));
	size_t n = 0;

	for (size_t i = 0; i < plan->n_rows; i++)
		if (plan->rows[i]->expected &&
		    !plan_is_locked(plan, plan->rows[i]))
			rows[n++] = plan->rows[i];
	*n_out = n;
	return rows;
}

int my_apply_lock(struct my_apply_writing *w, const struct plan *plan,
		  struct err *e)
{
	size_t n = 0;
	int error = 0;

	for (size_t i = 0; i < plan->n_locks && !error; i++)
		error = lock_rows(w, plan->locks[i].rows, plan->locks[i].n, e);
	const struct apply_row **rows =
		w->misses ? list_unlocked(&w->h->arena, plan, &n) : NULL;

	for (size_t first = 0, end = 0; first < n && !error; first = end) {
		while (end < n && rows[end]->table == rows[first]->table)
			end++;
		error = lock_rows(w, rows + first, end - first, e);
	}
	return error;
}

/* -- results --------------------------------------------------------------- */
/* The server returns the rows in key order, which is usually that of the list,
 * so the search begins after the previous hit. Returns s->n_guarded if no
 * guarded row has the key. */
static size_t find_guarded(const struct my_apply_sent *s, struct bytes key,
			   size_t from)
{
	for (size_t i = 0; i < s->n_guarded; i++) {
		const size_t at = (from + i) % s->n_guarded;

		if (s->guarded[at]->expected &&
		    bytes_compare(s->guarded[at]->change.key, key) == 0)
			return at;
	}
	return s->n_guarded;
}

/* Returns false if a row could not be read, so that its key is unknown. */
static bool check_rows(struct my_apply_writing *w,
		       const struct my_apply_sent *s, MYSQL_RES *result,
		       bool *is_found)
{
	const Synod__Definition__Table *table = s->guarded[0]->table->table;
	struct value *values =
		arena_zero(&w->h->arena, table->n_fields, sizeof *values);
	struct my_apply_target *t = NULL;
	struct value_buf key = {0};
	struct err why = {0};
	bool are_all_read = true;
	size_t at = 0;
	int rc = 0;

	CHECK(!my_apply_target_of(w->h, s->guarded[0], &t, NULL));
	while ((rc = my_apply_read_row(w->h, t, result, values, &why)) != 0) {
		are_all_read &= rc > 0;
		if (rc < 0)
			continue;
		key.len = 0;
		fold_key(table, values, &key);
		at = find_guarded(s, value_buf_view(&key), at);
		if (at == s->n_guarded)
			continue;
		is_found[at] = true;
		expected_check(w->misses, s->guarded[at++], values);
	}
	value_buf_free(&key);
	return are_all_read;
}

int my_apply_lock_check(struct my_apply_writing *w,
			const struct my_apply_sent *s, struct err *e)
{
	bool is_found[LOCK_KEYS_MAX] = {0};
	MYSQL_RES *result = NULL;

	CHECK(s->n_guarded > 0 && s->n_guarded <= LOCK_KEYS_MAX);
	const int error = my_session_store(&w->h->session, &result, e);

	if (error)
		return error;
	const bool are_all_read = check_rows(w, s, result, is_found);

	mysql_free_result(result);
	for (size_t i = 0; i < s->n_guarded && are_all_read; i++)
		if (s->guarded[i]->expected && !is_found[i])
			expected_check(w->misses, s->guarded[i], NULL);
	return 0;
}
