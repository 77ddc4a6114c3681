#include "node/task/apply/witness.h"

/* Among so many of the first rows one that takes part is looked for. */
enum { FIRST_ROWS = 16 };

void witness_free(struct witness *w)
{
	value_buf_free(&w->old);
	value_buf_free(&w->newest);
	value_buf_free(&w->sent);
}

void witness_forget(struct witness *w)
{
	w->old.len = w->newest.len = w->sent.len = 0;
	w->expects_rows = false;
}

/* -- what is written ------------------------------------------------------- */
static void take_away(struct witness *w, struct bytes key)
{
	struct value_buf *all[] = {&w->old, &w->newest, &w->sent};

	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		if (all[i]->len &&
		    bytes_compare(value_buf_view(all[i]), key) == 0)
			all[i]->len = 0;
	w->expects_rows = false;
}

void witness_send(struct witness *w, const struct change *c)
{
	w->is_written = true;
	switch (c->op) {
	case CHANGE_TRUNCATE:
		witness_forget(w);
		w->is_emptied = true;
		break;
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
		take_away(w, c->key);
		break;
	case CHANGE_MOVE:
		take_away(w, c->old_key);
		break;
	case CHANGE_PUT:
	case CHANGE_READ:
		value_buf_set(&w->sent, c->key);
		break;
	default:
		break;
	}
}

void witness_commit(struct witness *w)
{
	if (w->sent.len == 0)
		return;
	value_buf_set(&w->newest, value_buf_view(&w->sent));
	if (w->old.len == 0)
		value_buf_set(&w->old, value_buf_view(&w->sent));
	w->sent.len = 0;
}

void witness_undo(struct witness *w)
{
	w->sent.len = 0;
}

bool witness_expects_rows(const struct witness *w)
{
	return w->expects_rows || w->old.len || w->newest.len;
}

/* -- what is there --------------------------------------------------------- */
static void count_row(void *ctx, const struct reader_row *row)
{
	++*(size_t *)ctx;
}

static void take_first(void *ctx, const struct reader_row *row)
{
	struct witness *w = ctx;

	if (row->is_in && w->old.len == 0)
		value_buf_set(&w->old, row->key);
}

int witness_ask(struct witness *w, const struct connector *k,
		struct reader_handle *reader, struct err *e)
{
	struct bytes keys[2];
	size_t n = 0, n_found = 0;
	const struct reader_sink counter = {&n_found, count_row};
	const struct reader_sink taker = {w, take_first};

	if (w->old.len)
		keys[n++] = value_buf_view(&w->old);
	if (w->newest.len &&
	    (n == 0 || bytes_compare(keys[0], value_buf_view(&w->newest)) != 0))
		keys[n++] = value_buf_view(&w->newest);
	int rc = n ? k->read.find(reader, keys, n, &counter, e) : 0;
	if (rc < 0)
		return rc;
	if (n_found < n)
		return 1;
	rc = w->old.len ? 0 : k->read.next(reader, FIRST_ROWS, &taker, e);
	return rc < 0 ? rc : 0;
}
