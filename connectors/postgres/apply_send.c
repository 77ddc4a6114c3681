#include "base/advice.h"
#include "connectors/postgres/apply.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/limits.h"

/* Beyond it all are forgotten, before the next group. */
enum { APPLY_STATEMENTS_MAX = 500 };

int pg_apply_target_of(struct apply_handle *h, const struct apply_row *row,
		       struct apply_target **out, struct err *e)
{
	const uint32_t id = row->table->table->id;
	size_t first = 0;

	/* A task lists its tables by ID, but the interface does not promise it,
	 * so the bisection only finds where to start. */
	for (size_t end = h->setup.n_tables; first < end;) {
		const size_t at = first + (end - first) / 2;

		if (h->targets[at].table->table->id < id)
			first = at + 1;
		else
			end = at;
	}
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		struct apply_target *t =
			&h->targets[(first + i) % h->setup.n_tables];

		if (t->table->table->id == id) {
			*out = t;
			return 0;
		}
	}
	return err_set_about(e, ERR_SCHEMA, row->table->side->table, NULL,
			     "table %s is not part of this task" ADVICE_BUG,
			     row->table->table->name);
}

enum apply_op pg_apply_op_of(const struct apply_row *row)
{
	switch (row->change.op) {
	case CHANGE_PATCH:
		return row->change.is_early ? APPLY_EARLY_PATCH : APPLY_PATCH;
	case CHANGE_DELETE:
		if (keyless_is(row->table->table))
			return APPLY_DELETE_ONE;
		return row->change.heir.len ? APPLY_BEQUEATH : APPLY_DELETE;
	case CHANGE_TRUNCATE:
		return APPLY_TRUNCATE;
	case CHANGE_MOVE:
		if (row->change.is_key_changed)
			return APPLY_RENAME;
		return row->change.is_early ? APPLY_EARLY_MOVE : APPLY_MOVE;
	case CHANGE_READ:
		return row->is_authority ? APPLY_READ_OVER : APPLY_READ;
	case CHANGE_ABSENT:
		return row->is_authority ? APPLY_DELETE : APPLY_SELECT;
	default:
		return row->is_there ? APPLY_PATCH : APPLY_PUT;
	}
}

/* -- parameters ------------------------------------------------------------ */
static int name_column(const struct apply_target *t, size_t i, int error,
		       struct err *e)
{
	return err_set(e, error, "column %s: %s", t->columns[i]->name,
		       e ? e->text : "");
}

int pg_apply_check(const struct apply_target *t, size_t i,
		   const struct value *v, struct err *e)
{
	static const char integers[] = "smallint|integer|bigint";
	const struct limit *limit = &t->limits[i];
	int error =
		v->state == VALUE_RAW
			? raw_value_check(v, NATIVE_POSTGRES,
					  native_is(&limit->native, integers),
					  e)
			: limit_check(limit, v,
				      t->table->table->fields[i]->is_lossy, e);

	if (!error && !t->takes_any_bytes && raw_value_is_bad_text(v))
		error = err_set(e, ERR_DATA, RAW_VALUE_BAD_TEXT);
	return error ? name_column(t, i, error, e) : 0;
}

static int write_text(const struct value *v, struct value_buf *out,
		      struct err *e)
{
	size_t begin = out->len;

	int error = value_to_text(v, out, e);
	if (error)
		return error == ERR_LIMIT ? ERR_DATA : error;
	/* A text of libpq ends at its first NUL: the rest would be lost without
	 * a word. */
	if (out->len > begin && memchr(out->data + begin, 0, out->len - begin))
		return err_set(e, ERR_DATA,
			       "the text contains a NUL character, which "
			       "PostgreSQL cannot store; remove it in the "
			       "source, or with an expression");
	return 0;
}

int pg_apply_text(const struct apply_target *t, size_t i, const struct value *v,
		  struct value_buf *out, struct err *e)
{
	int error = pg_apply_check(t, i, v, e);

	if (error)
		return error;
	if (v->state == VALUE_SET && v->type == VALUE_BYTES) {
		text_write_bytes(out, v->bytes);
		return 0;
	}
	error = write_text(v, out, e);
	return error ? name_column(t, i, error, e) : 0;
}

struct collecting {
	struct apply_handle *h;
	const struct apply_target *t;
	struct apply_params *p;
};

/* Bytes go as they are, all else as text. */
static int add_field(struct collecting *c, size_t i, const struct value *v,
		     struct err *e)
{
	struct apply_params *p = c->p;
	struct value_buf *buf = &c->h->text;
	int error = 0;

	p->texts[p->n] = NULL;
	p->lengths[p->n] = p->formats[p->n] = 0;
	if (v->state == VALUE_SET && v->type == VALUE_BYTES) {
		static const char none[] = "";
		error = pg_apply_check(c->t, i, v, e);
		p->texts[p->n] =
			v->bytes.len ? (const char *)v->bytes.data : none;
		p->lengths[p->n] = (int)v->bytes.len;
		p->formats[p->n] = 1;
	} else if (v->state >= VALUE_SET) {
		buf->len = 0;
		error = pg_apply_text(c->t, i, v, buf, e);
		value_buf_put(buf, "", 1);
		p->texts[p->n] = arena_copy(&c->h->arena, buf->data, buf->len);
	}
	p->n++;
	return error;
}

static bool takes_values(enum apply_op op)
{
	return op != APPLY_DELETE && op != APPLY_TRUNCATE &&
	       op != APPLY_SELECT && op != APPLY_EXPECT && op != APPLY_DIGEST &&
	       op != APPLY_WRITER && op != APPLY_KNOWN && op != APPLY_UNBOUND &&
	       op != APPLY_LOOK && op != APPLY_MUST && op != APPLY_LOCK &&
	       !pg_apply_has_heir(op);
}

static bool takes_key(enum apply_op op)
{
	return pg_apply_is_patch(op) || op == APPLY_DELETE ||
	       pg_apply_is_move(op) || op == APPLY_SELECT ||
	       op == APPLY_EXPECT || op == APPLY_DIGEST || op == APPLY_WRITER ||
	       op == APPLY_KNOWN || op == APPLY_YIELD || op == APPLY_UNBOUND ||
	       op == APPLY_LOOK || op == APPLY_MUST;
}

bool pg_apply_writes(const struct apply_row *row, enum apply_op op,
		     const struct apply_target *t, size_t i)
{
	if (!takes_values(op) || i >= row->change.n_values || !t->columns[i] ||
	    row->values[i].state < VALUE_NULL)
		return false;
	return !pg_apply_is_patch(op) || !t->table->table->fields[i]->is_key ||
	       pg_apply_spells(t->table, i);
}

/* UPDATE leaves out what it may not set; its parameters do, too. */
static bool is_param(const struct apply_sending *s,
		     const struct apply_target *t, size_t i)
{
	bool is_update = pg_apply_is_patch(s->op) || pg_apply_is_move(s->op);

	return pg_apply_writes(s->row, s->op, t, i) &&
	       !(is_update && t->columns[i]->is_always);
}

/* The fields of the key come first. */
static int add_key_params(struct collecting *to, struct bytes key,
			  struct err *e)
{
	size_t n_fields = to->t->table->table->n_fields;
	struct value *values =
		arena_alloc(&to->h->arena, (n_fields + 1) * sizeof *values);

	int n = change_key_values(key, values, (uint32_t)n_fields);
	if (n < 0)
		return err_set(e, ERR_CORRUPT,
			       "a change has an invalid key" ADVICE_BUG);
	int error = 0;
	for (int i = 0; i < n && !error; i++)
		error = add_field(to, (size_t)i, &values[i], e);
	return error;
}

static int add_row_keys(struct collecting *to, const struct apply_sending *s,
			struct err *e)
{
	const struct change *c = &s->row->change;

	if (pg_apply_has_heir(s->op)) {
		bool is_rename = s->op == APPLY_RENAME;
		int error = add_key_params(to, is_rename ? c->key : c->heir, e);
		return error ? error
			     : add_key_params(
				       to, is_rename ? c->old_key : c->key, e);
	}
	return takes_key(s->op)
		       ? add_key_params(
				 to, c->op == CHANGE_MOVE ? c->old_key : c->key,
				 e)
		       : 0;
}

static int collect_params(const struct apply_sending *s,
			  const struct apply_target *t, struct apply_params *p,
			  struct err *e)
{
	size_t n = t->table->table->n_fields;
	struct arena *arena = &s->h->arena;
	struct collecting to = {s->h, t, p};
	int error = 0;

	p->texts = arena_alloc(arena, (2 * n + 1) * sizeof *p->texts);
	p->lengths = arena_alloc(arena, (2 * n + 1) * sizeof *p->lengths);
	p->formats = arena_alloc(arena, (2 * n + 1) * sizeof *p->formats);
	p->n = 0;
	for (size_t i = 0; i < n && !error; i++)
		if (is_param(s, t, i))
			error = add_field(&to, i, &s->row->values[i], e);
	return error ? error : add_row_keys(&to, s, e);
}

/* -- statements ------------------------------------------------------------ */
/* What it does: operation, of one row or of a set, table, fields. */
static struct bytes statement_key(struct apply_handle *h,
				  const struct apply_statement *s)
{
	size_t n = s->target->table->table->n_fields;
	uint32_t id = s->target->table->table->id;
	size_t head = 2 + sizeof id;

	uint8_t *key = arena_alloc(&h->arena, head + n + 1);
	key[0] = (uint8_t)s->op;
	key[1] = s->is_set;
	memcpy(key + 2, &id, sizeof id);
	memcpy(key + head, s->fields, n);
	return (struct bytes){key, head + n};
}

void pg_apply_forget_statements(struct apply_handle *h)
{
	if (h->statements)
		map_free(h->statements);
	h->statements = map_new();
	h->n_statements++; /* names are not used again */
}

void pg_apply_forget_statements_from(struct apply_handle *h, uint32_t first)
{
	struct bytes key = {0}, value;

	for (bool is_after = false;
	     first != h->n_statements &&
	     map_seek(h->statements, key, is_after, &key, &value);
	     is_after = true) {
		uint32_t id;

		memcpy(&id, value.data, sizeof id);
		if (id < first)
			continue;
		key.data = arena_copy(&h->arena, key.data, key.len);
		(void)map_delete(h->statements, key);
	}
}

int pg_apply_drop_statements(struct apply_handle *h, struct err *e)
{
	pg_apply_forget_statements(h);
	pg_session_forget_cached(&h->session);
	return pg_session_run(&h->session, "deallocate all", e);
}

bool pg_apply_has_many_statements(const struct apply_handle *h)
{
	return map_count(h->statements) >= APPLY_STATEMENTS_MAX;
}

int pg_apply_limit_statements(struct apply_handle *h, struct err *e)
{
	return pg_apply_has_many_statements(h) ? pg_apply_drop_statements(h, e)
					       : 0;
}

static void statement_name(char *buf, size_t cap, uint32_t id)
{
	snprintf(buf, cap, "s%" PRIu32, id);
}

static struct apply_statement statement_of(const struct apply_sending *s,
					   struct apply_target *t)
{
	size_t n = t->table->table->n_fields;
	uint8_t *fields = arena_alloc(&s->h->arena, n + 1);

	for (size_t i = 0; i < n; i++)
		fields[i] = pg_apply_writes(s->row, s->op, t, i);
	return (struct apply_statement){
		.target = t, .op = s->op, .fields = fields};
}

/* The number of the statement, and its text when it is not prepared yet. */
static bool find_statement(struct apply_handle *h,
			   const struct apply_statement *s, uint32_t *id,
			   struct sql *text)
{
	struct bytes key = statement_key(h, s), value;

	if (map_get(h->statements, key, &value)) {
		memcpy(id, value.data, sizeof *id);
		return true;
	}
	*id = h->n_statements++;
	map_put(h->statements, key,
		(struct bytes){(const uint8_t *)id, sizeof *id});
	if (s->is_set)
		pg_apply_set_sql(s->target, s->op, s->fields, text);
	else
		pg_apply_sql(s->target, s->op, s->fields, text);
	return false;
}

static int fail_send(struct apply_handle *h, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send statements to the server: %.300s",
		       PQerrorMessage(h->session.conn));
}

static int execute_prepared(struct apply_handle *h, uint32_t id,
			    const struct apply_params *p, struct err *e)
{
	char name[16];

	statement_name(name, sizeof name, id);
	if (!PQsendQueryPrepared(h->session.conn, name, p->n, p->texts,
				 p->lengths, p->formats, 0))
		return fail_send(h, e);
	return 0;
}

int pg_apply_send_statement(struct apply_handle *h,
			    const struct apply_statement *s,
			    const struct apply_params *p, unsigned *n_sent,
			    struct err *e)
{
	struct sql text;
	uint32_t id;
	char name[16];
	int error = 0;

	sql_init(&text);
	if (!find_statement(h, s, &id, &text)) {
		statement_name(name, sizeof name, id);
		if (!PQsendPrepare(h->session.conn, name, text.text, 0, NULL))
			error = fail_send(h, e);
		(*n_sent)++;
	}
	sql_free(&text);
	if (!error)
		error = execute_prepared(h, id, p, e);
	(*n_sent)++;
	return error;
}

int pg_apply_send_text(struct apply_handle *h, const char *sql,
		       const struct apply_params *p, unsigned *n_sent,
		       struct err *e)
{
	const struct bytes key = {(const uint8_t *)sql, strlen(sql)};
	struct bytes value;
	char name[16];
	uint32_t id = h->n_statements;

	if (map_get(h->statements, key, &value)) {
		memcpy(&id, value.data, sizeof id);
	} else {
		h->n_statements++;
		map_put(h->statements, key,
			(struct bytes){(const uint8_t *)&id, sizeof id});
		statement_name(name, sizeof name, id);
		if (!PQsendPrepare(h->session.conn, name, sql, 0, NULL))
			return fail_send(h, e);
		(*n_sent)++;
	}
	(*n_sent)++;
	return execute_prepared(h, id, p, e);
}

static int send_step(const struct apply_sending *s, struct apply_target *t,
		     unsigned *n_sent, struct err *e)
{
	struct apply_params p;

	int error = collect_params(s, t, &p, e);
	if (error)
		return error;
	const struct apply_statement statement = statement_of(s, t);
	return pg_apply_send_statement(s->h, &statement, &p, n_sent, e);
}

int pg_apply_send(const struct apply_sending *s, unsigned *n_sent,
		  struct err *e)
{
	enum apply_op steps[APPLY_STEPS_MAX];
	struct apply_target *t;

	int error = pg_apply_target_of(s->h, s->row, &t, e);
	if (error)
		return error;
	size_t n = pg_apply_steps(t, s, steps);
	for (size_t i = 0; i < n && !error; i++)
		error = send_step(
			&(struct apply_sending){s->h, s->row, steps[i]}, t,
			n_sent, e);
	return error;
}

/* -- outside of a pipeline ------------------------------------------------- */
static int finish_statement(struct apply_handle *h, PGresult **out,
			    struct err *e)
{
	PGresult *kept = NULL, *r = NULL;

	int error = pg_session_flush(&h->session, e);
	while (!error) {
		error = pg_session_result(&h->session, &r, e);
		if (error || !r)
			break;
		PQclear(kept);
		kept = r;
	}
	if (error) {
		PQclear(kept);
		return error;
	}
	ExecStatusType status = PQresultStatus(kept);
	if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK)
		error = pg_session_fail_row(kept, "", e);
	*out = kept; /* also the one that failed: it has the code */
	return error;
}

static int run_step(const struct apply_sending *s, struct apply_target *t,
		    PGresult **out, struct err *e)
{
	struct apply_params p;
	struct sql text;
	uint32_t id;
	char name[16];

	int error = collect_params(s, t, &p, e);
	if (error)
		return error;
	s->h->at_work = t->table->side->table;
	const struct apply_statement statement = statement_of(s, t);
	sql_init(&text);
	if (!find_statement(s->h, &statement, &id, &text)) {
		statement_name(name, sizeof name, id);
		error = PQsendPrepare(s->h->session.conn, name, text.text, 0,
				      NULL)
				? finish_statement(s->h, out, e)
				: fail_send(s->h, e);
		if (error)
			pg_apply_forget_statements(s->h);
	}
	sql_free(&text);
	if (error)
		return error;
	PQclear(*out);
	*out = NULL;
	error = execute_prepared(s->h, id, &p, e);
	return error ? error : finish_statement(s->h, out, e);
}

int pg_apply_run(const struct apply_sending *s, PGresult **out, struct err *e)
{
	enum apply_op steps[APPLY_STEPS_MAX];
	struct apply_target *t;

	*out = NULL;
	int error = pg_apply_target_of(s->h, s->row, &t, e);
	if (error)
		return error;
	size_t n = pg_apply_steps(t, s, steps);
	for (size_t i = 0; i < n && !error; i++) {
		PQclear(*out);
		*out = NULL;
		error = run_step(
			&(struct apply_sending){s->h, s->row, steps[i]}, t, out,
			e);
	}
	return error;
}

int pg_apply_run_text(struct apply_handle *h, const char *sql,
		      const struct apply_params *p, PGresult **out,
		      struct err *e)
{
	*out = NULL;
	if (!PQsendQueryParams(h->session.conn, sql, p->n, NULL, p->texts,
			       p->lengths, p->formats, 0))
		return fail_send(h, e);
	return finish_statement(h, out, e);
}
