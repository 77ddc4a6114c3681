#include "connectors/postgres/span.h"

#include "base/advice.h"
#include "connectors/postgres/fetch.h"
#include "proto/definition.pb-c.h"

void pg_span_write(const struct span *s, struct value_buf *buf)
{
	value_buf_varint(buf, s->run);
	value_buf_varint(buf, s->number);
	value_buf_bytes(buf, s->token);
	value_buf_bytes(buf, s->snapshot);
	value_buf_bytes(buf, s->after);
	value_buf_bytes(buf, s->upto);
	value_buf_bytes(buf, s->without);
	if (s->is_on_standby)
		value_buf_varint(buf, 1);
}

int pg_span_read(struct span *out, struct bytes b, struct err *e)
{
	struct value_reader r = value_reader(b);
	uint64_t run = value_read_varint(&r);

	*out = (struct span){.run = (uint32_t)run};
	out->number = value_read_varint(&r);
	out->token = value_read_bytes(&r);
	out->snapshot = value_read_bytes(&r);
	out->after = value_read_bytes(&r);
	out->upto = value_read_bytes(&r);
	out->without = value_read_bytes(&r);
	out->is_on_standby = !r.is_bad && r.at != r.end;
	if ((out->is_on_standby && value_read_varint(&r) != 1) || r.is_bad ||
	    r.at != r.end || run > UINT32_MAX)
		return err_set(
			e, ERR_CORRUPT,
			"invalid key range for the initial load" ADVICE_BUG);
	return 0;
}

/* -- its rows -------------------------------------------------------------- */
static void add_keys(const struct span_query *q, struct sql *out)
{
	size_t n = 0;

	for (size_t i = 0; i < q->table->n_fields; i++)
		if (q->table->fields[i]->is_key) {
			sql_comma(out, n++);
			pg_sql_add(out, "r.{%s}", q->side->columns[i]);
		}
}

/* "<begin> (r.k1, r.k2) > ('5', 'a')" */
static int add_bound(const struct span_query *q, const char *than,
		     struct bytes key, struct sql *out, struct err *e)
{
	struct fetch_texts texts;

	if (key.len == 0)
		return 0;
	int error = pg_fetch_key_texts(key, q->arena, &texts, e);
	if (error)
		return error;
	sql_add(out, " and (");
	add_keys(q, out);
	sql_add(out, ") %s (", than);
	for (size_t i = 0; i < texts.n; i++) {
		sql_comma(out, i);
		pg_sql_text(out, texts.list[i]);
	}
	sql_add(out, ")");
	return 0;
}

static size_t count_keys(const Synod__Definition__Table *t)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_fields; i++)
		n += t->fields[i]->is_key != 0;
	return n;
}

static struct fetch_keys keys_of(const struct span_query *q,
				 struct bytes without)
{
	struct value_reader in = value_reader(without);
	struct fetch_keys keys = {.arena = q->arena};

	while (in.at != in.end && !in.is_bad) {
		(void)value_read_bytes(&in);
		keys.n++;
	}
	struct bytes *list = arena_alloc(q->arena, (keys.n + 1) * sizeof *list);
	in = value_reader(without);
	for (size_t i = 0; i < keys.n; i++)
		list[i] = value_read_bytes(&in);
	keys.list = list;
	return keys;
}

void pg_span_filter_sql(const struct span_query *q, const char *const *arrays,
			bool is_included, struct sql *out)
{
	const size_t n_columns = count_keys(q->table);

	sql_add(out, " and %sexists (select from rows from (",
		is_included ? "" : "not ");
	for (size_t i = 0; i < n_columns; i++) {
		sql_comma(out, i);
		pg_sql_add(out, "pg_catalog.unnest({'%s'}::text[])", arrays[i]);
	}
	sql_add(out, ") as k(");
	for (size_t i = 0; i < n_columns; i++)
		sql_add(out, "%sk%zu", i ? ", " : "", i);
	sql_add(out, ") where (");
	add_keys(q, out);
	sql_add(out, ") = (");
	for (size_t i = 0, n = 0; i < q->table->n_fields; i++)
		if (q->table->fields[i]->is_key) {
			sql_add(out, "%sk.k%zu::%s", n ? ", " : "", n,
				q->types[i]);
			n++;
		}
	sql_add(out, "))");
}

static int add_without(const struct span_query *q, struct bytes without,
		       struct sql *out, struct err *e)
{
	const struct fetch_keys keys = keys_of(q, without);
	struct fetch_texts texts;

	if (keys.n == 0)
		return 0;
	const int error =
		pg_fetch_key_arrays(&keys, count_keys(q->table), &texts, e);

	if (!error)
		pg_span_filter_sql(q, texts.list, false, out);
	return error;
}

static int add_range(const struct span_query *q, const struct span *s,
		     struct sql *out, struct err *e)
{
	struct sql_path path;

	if (!pg_sql_parse_path(q->side->table, q->arena, &path))
		return err_set(e, ERR_INVALID,
			       "%s is not a valid table name; use schema.name",
			       q->side->table);
	pg_sql_add(out, " from {%s.%s} as r where true", path.schema,
		   path.name);
	const int error = add_bound(q, ">", s->after, out, e);

	return error ? error : add_bound(q, "<=", s->upto, out, e);
}

int pg_span_sql(const struct span_query *q, const struct span *s,
		struct sql *out, struct err *e)
{
	size_t n = 0;

	sql_add(out, "select ");
	for (size_t i = 0; i < q->table->n_fields; i++)
		if (!q->table->fields[i]->is_retired) {
			sql_comma(out, n++);
			pg_sql_add(out, "r.{%s}", q->side->columns[i]);
		}
	const int error = add_range(q, s, out, e);

	return error ? error : add_without(q, s->without, out, e);
}

int pg_span_keys_sql(const struct span_query *q, const struct span *s,
		     struct sql *out, struct err *e)
{
	sql_add(out, "select count(*)");
	for (size_t i = 0; i < q->table->n_fields; i++)
		if (q->table->fields[i]->is_key)
			pg_sql_add(out, ", pg_catalog.array_agg(r.{%s}::text)",
				   q->side->columns[i]);
	sql_add(out, " from (select ");
	add_keys(q, out);
	const int error = add_range(q, s, out, e);

	sql_add(out, " limit %d) as r", SPAN_KEYS_MAX + 1);
	return error;
}
