#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/postgres/apply_plan.h"
#include "connectors/postgres/binary.h"
#include "proto/definition.pb-c.h"

/* A column of the rows on their way, an array. */
struct member {
	size_t field;
	bool is_key;    /* the row's key has its value, */
	uint32_t place; /* there */
	bool is_binary; /* else it is the text of an array */
	struct value_buf *out;
};

struct filling {
	struct apply_handle *h;
	const struct apply_set *s;
	struct member *members;
	size_t n;
	bool has_key;
	struct value *key; /* of the row */
	bool only_texts;   /* binary was in vain */
};

/* -- the text of an array -------------------------------------------------- */
static void put_word(struct value_buf *out, const char *text)
{
	value_buf_put(out, text, strlen(text));
}

/* In double quotes, where only these two are more than themselves. */
static void put_element(struct value_buf *out, const uint8_t *text, size_t len)
{
	size_t begin = 0;

	put_word(out, "\"");
	for (size_t i = 0; i < len; i++)
		if (text[i] == '"' || text[i] == '\\') {
			value_buf_put(out, text + begin, i - begin);
			put_word(out, "\\");
			begin = i;
		}
	if (len)
		value_buf_put(out, text + begin, len - begin);
	put_word(out, "\"");
}

int pg_apply_array_put(const struct apply_array *a, const struct value *v,
		       struct err *e)
{
	struct value_buf *out = a->out, *text = &a->h->text;
	size_t begin = out->len;

	put_word(out, out->len ? "," : "{");
	if (v->state < VALUE_SET) {
		put_word(out, "NULL");
		return 0;
	}
	text->len = 0;
	int error = pg_apply_text(a->target, a->field, v, text, e);
	if (error)
		out->len = begin;
	else
		put_element(out, text->data, text->len);
	return error;
}

/* -- and in binary --------------------------------------------------------- */
static int put_binary(struct filling *f, const struct member *m,
		      const struct value *v, struct err *e)
{
	const struct apply_target *t = f->s->target;
	const struct schema_column *c = t->columns[m->field];

	if (m->out->len == 0)
		pg_binary_begin_array(c, f->s->n, m->out);
	int error =
		v->state >= VALUE_SET ? pg_apply_check(t, m->field, v, e) : 0;
	return error ? error : pg_binary_put(c, v, m->out, e);
}

/* -- the arrays of a set --------------------------------------------------- */
/* Types of the server's own mean the same to the statement, which names them,
 * and to the bytes. An enum may have been made anew. */
static bool is_binary(const struct filling *f, size_t i)
{
	const struct apply_target *t = f->s->target;
	enum value_type type =
		(enum value_type)t->table->table->fields[i]->type;

	return !f->only_texts && type != VALUE_ENUM &&
	       pg_binary_has(t->columns[i], type);
}

static void find_members(struct filling *f)
{
	const struct apply_set *s = f->s;
	const struct apply_target *t = s->target;
	const Synod__Definition__Table *table = t->table->table;
	struct arena *arena = &f->h->arena;
	uint32_t n_key = 0;

	f->n = 0;
	f->has_key = false;
	f->members =
		arena_alloc(arena, (table->n_fields + 1) * sizeof *f->members);
	f->key = arena_alloc(arena, (table->n_fields + 1) * sizeof *f->key);
	for (size_t i = 0; i < table->n_fields; i++) {
		uint32_t place = n_key;
		n_key += table->fields[i]->is_key != 0;
		if (!pg_apply_is_member(t, s->op, s->fields, i))
			continue;
		f->members[f->n] = (struct member){.field = i,
						   .is_key = !s->fields[i],
						   .place = place,
						   .is_binary = is_binary(f, i),
						   .out = &f->h->arrays[f->n]};
		f->members[f->n].out->len = 0;
		f->has_key |= !s->fields[i];
		f->n++;
	}
}

static int add_set_row(struct filling *f, const struct apply_row *row,
		       struct err *e)
{
	int n_key = 0, error = 0;

	if (f->has_key)
		n_key = change_key_values(
			row->change.key, f->key,
			(uint32_t)f->s->target->table->table->n_fields);
	if (n_key < 0)
		return err_set(e, ERR_CORRUPT,
			       "a change has an invalid key" ADVICE_BUG);
	for (size_t i = 0; i < f->n && !error; i++) {
		const struct member *m = &f->members[i];
		if (m->is_key && m->place >= (uint32_t)n_key)
			return err_set(
				e, ERR_CORRUPT,
				"a change has an invalid key" ADVICE_BUG);
		const struct value *v =
			m->is_key ? &f->key[m->place] : &row->values[m->field];
		const struct apply_array texts = {f->h, f->s->target, m->field,
						  m->out};
		error = m->is_binary ? put_binary(f, m, v, e)
				     : pg_apply_array_put(&texts, v, e);
	}
	return error;
}

static int fill_arrays(struct filling *f, struct err *e)
{
	find_members(f);
	for (size_t i = 0; i < f->s->n; i++) {
		int error = add_set_row(f, f->s->rows[i], e);
		if (error)
			return error;
	}
	for (size_t i = 0; i < f->n; i++)
		if (!f->members[i].is_binary)
			value_buf_put(f->members[i].out, "}", 2);
	return 0;
}

static void add_number(struct apply_handle *h, struct apply_params *p,
		       int64_t number)
{
	char text[24];

	snprintf(text, sizeof text, "%" PRId64, number);
	p->texts[p->n] = arena_strdup(&h->arena, text);
	p->lengths[p->n] = p->formats[p->n] = 0;
	p->n++;
}

static int send_inserts(struct apply_handle *h, const struct apply_set *s,
			struct apply_params *p, unsigned *n_sent, struct err *e)
{
	struct sql sql = {0};

	pg_ranges_bind(s->inserted, &h->arena, p);
	pg_apply_inserts_sql(s, &sql);
	const int error = pg_apply_send_text(h, sql.text, p, n_sent, e);

	sql_free(&sql);
	return error;
}

int pg_apply_send_set(struct apply_handle *h, const struct apply_set *s,
		      unsigned *n_sent, struct err *e)
{
	const struct apply_statement statement = {s->target, s->op, s->fields,
						  true};
	struct filling f = {.h = h, .s = s};
	struct apply_params p = {0};

	int error = fill_arrays(&f, e);
	/* A value of another type, perhaps: as a text it may do. */
	if (error == ERR_DATA) {
		f.only_texts = true;
		error = fill_arrays(&f, e);
	}
	if (error)
		return error;
	const size_t n_max = f.n + RANGE_COLUMNS_MAX + 1;

	p.texts = arena_alloc(&h->arena, n_max * sizeof *p.texts);
	p.lengths = arena_alloc(&h->arena, n_max * sizeof *p.lengths);
	p.formats = arena_alloc(&h->arena, n_max * sizeof *p.formats);
	for (; (size_t)p.n < f.n; p.n++) {
		const struct member *m = &f.members[p.n];
		p.texts[p.n] = (const char *)m->out->data;
		p.lengths[p.n] = (int)m->out->len;
		p.formats[p.n] = m->is_binary;
	}
	if (s->inserted)
		return send_inserts(h, s, &p, n_sent, e);
	if (s->op == APPLY_PATCH)
		add_number(h, &p, (int64_t)s->n);
	return pg_apply_send_statement(h, &statement, &p, n_sent, e);
}
