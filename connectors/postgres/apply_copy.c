#include <string.h>

#include "base/advice.h"
#include "connectors/postgres/apply_plan.h"
#include "connectors/postgres/binary.h"
#include "proto/definition.pb-c.h"

/* Handed to libpq at once: the server writes while the next rows are made. */
#define APPLY_COPY_BYTES ((size_t)32 << 10)

/* -- the text of a row ----------------------------------------------------- */
/* What is more than itself to COPY, in the text from `begin` on. */
static void escape_for_copy(struct apply_handle *h, size_t begin)
{
	static const char special[] = "\\\n\r\t", names[] = "\\nrt";
	struct value_buf *out = &h->copy;

	value_buf_put(out, "", 1);
	size_t len = out->len - 1 - begin;
	size_t plain = strcspn((const char *)out->data + begin, special);
	out->len = begin + plain;
	if (plain == len)
		return;
	h->text.len = 0;
	value_buf_put(&h->text, out->data + begin + plain, len - plain + 1);
	for (const char *at = (const char *)h->text.data; *at;) {
		const char pair[] = {'\\',
				     names[strchr(special, *at) - special]};
		value_buf_put(out, pair, 2);
		len = strcspn(++at, special);
		value_buf_put(out, at, len);
		at += len;
	}
}

/* Numbers and times are digits and signs. */
static bool may_be_special(enum value_type type)
{
	switch (type) {
	case VALUE_TEXT:
	case VALUE_BYTES:
	case VALUE_JSON:
	case VALUE_ENUM:
	case VALUE_NATIVE:
		return true;
	default:
		return false;
	}
}

static int add_texts(struct apply_handle *h, const struct apply_set *s,
		     const struct apply_row *row, struct err *e)
{
	size_t n = s->target->table->table->n_fields;
	struct value_buf *out = &h->copy;
	const char *tab = "";

	for (size_t i = 0; i < n; i++) {
		if (!s->fields[i])
			continue;
		value_buf_put(out, tab, strlen(tab));
		tab = "\t";
		if (row->values[i].state < VALUE_SET) {
			value_buf_put(out, "\\N", 2);
			continue;
		}
		size_t begin = out->len;
		int error =
			pg_apply_text(s->target, i, &row->values[i], out, e);
		if (error)
			return error;
		if (row->values[i].state == VALUE_RAW ||
		    may_be_special(row->values[i].type))
			escape_for_copy(h, begin);
	}
	value_buf_put(out, "\n", 1);
	return 0;
}

/* -- and in binary --------------------------------------------------------- */
/* Its mark, and that nothing else stands before the rows. */
static const char binary_head[11 + 4 + 4] = "PGCOPY\n\377\r\n";

static void add_count(struct value_buf *out, size_t n)
{
	const uint8_t count[] = {(uint8_t)(n >> 8), (uint8_t)n};

	value_buf_put(out, count, sizeof count);
}

static int add_binary(struct apply_handle *h, const struct apply_set *s,
		      const struct apply_row *row, struct err *e)
{
	const struct apply_target *t = s->target;
	size_t n = t->table->table->n_fields, n_written = 0;

	for (size_t i = 0; i < n; i++)
		n_written += s->fields[i];
	add_count(&h->copy, n_written);
	for (size_t i = 0; i < n; i++) {
		const struct value *v = &row->values[i];
		if (!s->fields[i])
			continue;
		int error =
			v->state >= VALUE_SET ? pg_apply_check(t, i, v, e) : 0;
		if (!error)
			error = pg_binary_put(t->columns[i], v, &h->copy, e);
		if (error)
			return error;
	}
	return 0;
}

/* -- the conversation ------------------------------------------------------ */
static int fail_copy(struct apply_handle *h, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send rows to the server (COPY): %.300s",
		       PQerrorMessage(h->session.conn));
}

static int begin_copy(struct apply_handle *h, const char *sql, PGresult **out,
		      struct err *e)
{
	int error = PQsendQuery(h->session.conn, sql) ? 0 : fail_copy(h, e);

	if (!error)
		error = pg_session_flush(&h->session, e);
	return error ? error : pg_session_result(&h->session, out, e);
}

int pg_apply_copy_put(struct apply_handle *h, bool is_end, struct err *e)
{
	struct value_buf *b = &h->copy;

	if (b->len == 0 || (b->len < APPLY_COPY_BYTES && !is_end))
		return 0;
	if (PQputCopyData(h->session.conn, (const char *)b->data,
			  (int)b->len) != 1)
		return fail_copy(h, e);
	b->len = 0;
	return pg_session_flush(&h->session, e);
}

/* The server's word, and the NULL behind it. */
static int take_end(struct apply_handle *h, PGresult **out, struct err *e)
{
	PGresult *end = NULL;
	int error = 0;

	if (!*out)
		error = pg_session_result(&h->session, out, e);
	if (!error)
		error = pg_session_result(&h->session, &end, e);
	if (!error && (!*out || end))
		error = err_set(e, ERR_NETWORK,
				"the server's results do not match the "
				"statements sent" ADVICE_RETRY);
	PQclear(end);
	return error;
}

int pg_apply_copy_run(struct apply_handle *h, const struct apply_copy *c,
		      PGresult **out, struct err *e)
{
	struct err why = {0};

	*out = NULL;
	int error = begin_copy(h, c->sql, out, e);
	if (error)
		return error;
	if (PQresultStatus(*out) != PGRES_COPY_IN)
		return take_end(h, out, e);
	PQclear(*out);
	*out = NULL;
	h->copy.len = 0;
	int unsent = c->feed(c->ctx, &why);
	if (!unsent)
		unsent = pg_apply_copy_put(h, true, &why);
	if (!pg_apply_is_broken(unsent)) {
		const char *text = unsent ? "could not send a row" : NULL;
		if (PQputCopyEnd(h->session.conn, text) != 1)
			return fail_copy(h, e);
		error = pg_session_flush(&h->session, e);
		if (!error)
			error = take_end(h, out, e);
	}
	if (error || !unsent)
		return error;
	return err_set(e, unsent, "%s", why.text);
}

/* -- a set ----------------------------------------------------------------- */
struct feeding {
	struct apply_handle *h;
	const struct apply_set *s;
};

static int feed_set(void *ctx, struct err *e)
{
	const struct feeding *f = ctx;
	bool is_binary = f->s->target->has_binary;
	int error = 0;

	if (is_binary)
		value_buf_put(&f->h->copy, binary_head, sizeof binary_head);
	for (size_t i = 0; i < f->s->n && !error; i++) {
		error = is_binary ? add_binary(f->h, f->s, f->s->rows[i], e)
				  : add_texts(f->h, f->s, f->s->rows[i], e);
		if (!error)
			error = pg_apply_copy_put(f->h, false, e);
	}
	if (is_binary && !error)
		add_count(&f->h->copy, UINT16_MAX);
	return error;
}

int pg_apply_copy(struct apply_handle *h, const struct apply_set *s,
		  PGresult **out, struct err *e)
{
	struct feeding feeding = {h, s};
	struct sql sql = {0};

	pg_apply_copy_sql(s->target, s->fields, &sql);
	if (s->target->has_binary)
		sql_add(&sql, " (format binary)");
	const struct apply_copy copy = {sql.text, feed_set, &feeding};
	int error = pg_apply_copy_run(h, &copy, out, e);
	sql_free(&sql);
	return error;
}

void pg_apply_types_sql(const struct apply_target *t, const uint8_t *fields,
			struct sql *out)
{
	sql_add(out, "select 1 / (true");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (fields[i])
			pg_sql_add(
				out,
				" and pg_catalog.pg_typeof((s.x).{%s})::oid = %u",
				t->table->side->columns[i], t->columns[i]->oid);
	pg_sql_add(out, ")::int from (select null::{%s.%s} as x) s",
		   t->schema.schema, t->schema.name);
}
