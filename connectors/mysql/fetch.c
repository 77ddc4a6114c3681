#include "connectors/mysql/fetch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/advice.h"
#include "base/digest.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/text.h"
#include "connectors/mysql/key.h"
#include "connectors/mysql/sql.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"

enum { FETCH_KEYS_MAX = 32 };

void my_fetch_init(struct fetch *f, const struct connector_table *t,
		   const struct my_schema_table *schema, struct arena *arena)
{
	size_t n = t->table->n_fields;

	*f = (struct fetch){.table = t, .schema = schema};
	f->columns = arena_alloc(arena, (n + 1) * sizeof *f->columns);
	for (size_t i = 0; i < n; i++)
		f->columns[i] = my_schema_find(schema, t->side->columns[i]);
}

/* -- statements ------------------------------------------------------------ */
static void add_from(const struct fetch *f, struct sql *sql)
{
	my_sql_add(sql, " FROM {%s.%s}", f->schema->database, f->schema->name);
	/* As a join it holds whatever condition follows. */
	my_sql_slice(sql, " JOIN (SELECT 1 AS _synod_one) AS _synod_part ON ",
		     f->table->side);
}

static bool is_key_field(const struct connector_table *t, size_t field)
{
	return t->table->fields[field]->is_key;
}

/* is_wanted NULL: all fields are. */
static void add_select(const struct fetch *f,
		       bool (*is_wanted)(const struct connector_table *t,
					 size_t field),
		       struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;

	sql_add(sql, "SELECT ");
	for (size_t i = 0; i < t->n_fields; i++) {
		sql_comma(sql, i);
		if (f->columns[i] && (!is_wanted || is_wanted(f->table, i)))
			my_types_select(sql, f->table->side->columns[i],
					f->columns[i]->native);
		else
			sql_add(sql, "NULL");
	}
	add_from(f, sql);
}

void my_fetch_select(const struct fetch *f, struct sql *sql)
{
	add_select(f, NULL, sql);
}

void my_fetch_select_key(const struct fetch *f, struct sql *sql)
{
	add_select(f, is_key_field, sql);
}

void my_fetch_select_filtered(const struct fetch *f, struct sql *sql)
{
	add_select(f, where_needs, sql);
}

static void add_bytes(const struct fetch *f, size_t field, struct sql *sql)
{
	sql_add(sql, "CAST(");
	my_types_select(sql, f->table->side->columns[field],
			f->columns[field]->native);
	sql_add(sql, " AS BINARY)");
}

/* What decides which value the bytes of a column are. */
static uint64_t mix_encoding(const struct my_schema_column *c, uint64_t seed)
{
	const char *text =
		strncmp(c->native, "bit", 3) == 0 ? c->native : c->charset;

	return digest64_seed(text, strlen(text), seed);
}

/* Each value is hashed as bytes, which no collation or padding applies to, and
 * after its length. A text longer than max_allowed_packet becomes NULL, which
 * SUM would skip. Not MD5: in FIPS mode that is 0 for every row. */
void my_fetch_select_checksum(const struct fetch *f, uint64_t seed,
			      struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;

	sql_add(sql, "SELECT COUNT(*), SUM(IFNULL(CAST(CONV(LEFT(SHA2(CONCAT(");
	for (size_t i = 0; i < t->n_fields; i++) {
		if (!f->columns[i] || t->fields[i]->is_retired)
			continue;
		seed = mix_encoding(f->columns[i], seed);
		my_sql_add(sql, "IF({%s} <=> NULL, '-', CONCAT(LENGTH(",
			   f->table->side->columns[i]);
		add_bytes(f, i, sql);
		sql_add(sql, "), ':', ");
		add_bytes(f, i, sql);
		sql_add(sql, ")), ");
	}
	sql_add(sql,
		"'%" PRIx64 "'), 256), 16), 16, 10) AS UNSIGNED), "
		"-1000000000000000000000000000000))",
		seed);
	add_from(f, sql);
}

/* Of a key that is an ENUM the order of the table is that of the numbers, and
 * a comparison is one of labels: both by label. */
static void add_compared(const struct fetch *f, size_t field, struct sql *sql)
{
	const char *native = f->columns[field]->native;
	bool has_labels = strncmp(native, "enum", 4) == 0 ||
			  strncmp(native, "set", 3) == 0;

	my_sql_add(sql, "%s{%s}%s", has_labels ? "CONCAT(" : "",
		   f->table->side->columns[field], has_labels ? ")" : "");
}

/* A collation can equate texts of different lengths, such as "ss" and a sharp
 * s. An index of their prefixes then admits equal keys, and is in another order
 * than the whole keys. */
static bool is_prefixed_text(const struct fetch *f, size_t field)
{
	const Synod__Definition__Field *x = f->table->table->fields[field];

	return f->schema->has_prefix_key && x->is_key &&
	       x->type == VALUE_TEXT && !x->collation[0] &&
	       f->columns[field]->collation[0] &&
	       !my_key_is_other(f->schema, f->table);
}

/* CONCAT keeps the server from using an index of prefixes for a range. */
static void add_ordered(const struct fetch *f, size_t field, struct sql *sql)
{
	if (is_prefixed_text(f, field))
		my_sql_add(sql, "CONCAT({%s})", f->table->side->columns[field]);
	else
		add_compared(f, field, sql);
}

/* Orders the rows whose keys are equal under their collation. */
static void add_tiebreaker(const struct fetch *f, size_t field, struct sql *sql)
{
	my_sql_add(sql, "CAST(CONVERT({%s} USING utf8mb4) AS BINARY)",
		   f->table->side->columns[field]);
}

struct key {
	struct value values[FETCH_KEYS_MAX];
	size_t fields[FETCH_KEYS_MAX];
	size_t n;
};

static int decode_key(const struct fetch *f, struct bytes encoded,
		      struct key *out, struct err *e)
{
	const Synod__Definition__Table *t = f->table->table;
	size_t n = 0;

	int n_values = change_key_values(encoded, out->values, FETCH_KEYS_MAX);
	for (size_t i = 0; i < t->n_fields && n < FETCH_KEYS_MAX; i++)
		if (t->fields[i]->is_key)
			out->fields[n++] = i;
	out->n = n;
	if (n_values < 0 || (size_t)n_values != n)
		return err_set(e, ERR_CORRUPT,
			       "a key of table %s is corrupt" ADVICE_BUG,
			       f->table->side->table);
	return 0;
}

static int add_literal(const struct fetch *f, const struct key *key, size_t i,
		       struct sql *sql, struct err *e)
{
	return my_types_literal(sql, f->columns[key->fields[i]]->native,
				&key->values[i], e);
}

/* A row of a copy that has a NULL for its key is none of ours. */
static const char *add_keyed(const struct fetch *f, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	const char *begin = " WHERE ";

	for (size_t i = 0; i < t->n_fields; i++) {
		if (!t->fields[i]->is_key || !f->columns[i]->is_nullable)
			continue;
		my_sql_add(sql, "%s{%s} IS NOT NULL", begin,
			   f->table->side->columns[i]);
		begin = " AND ";
	}
	return begin;
}

/* One term of the order: a column of the key, or its tiebreaker. */
struct order_term {
	size_t place; /* in the key */
	bool is_tiebreaker;
	const char *op;
};

static int add_comparison(const struct fetch *f, const struct key *key,
			  struct order_term term, struct sql *sql,
			  struct err *e)
{
	const size_t field = key->fields[term.place];

	if (term.is_tiebreaker)
		add_tiebreaker(f, field, sql);
	else
		add_ordered(f, field, sql);
	sql_add(sql, " %s ", term.op);
	return add_literal(f, key, term.place, sql, e);
}

/* (a > 1) or (a = 1 and b > 2) ...: what an index can be used for. Or the
 * opposite: (a < 1) or (a = 1 and b <= 2). */
static int add_bound(const struct fetch *f, struct bytes encoded, bool is_upper,
		     struct sql *sql, struct err *e)
{
	struct order_term terms[2 * FETCH_KEYS_MAX];
	struct key key;
	int error = decode_key(f, encoded, &key, e);
	size_t n = 0;

	for (size_t i = 0; i < key.n; i++)
		terms[n++] = (struct order_term){i, false, "="};
	for (size_t i = 0; i < key.n; i++)
		if (is_prefixed_text(f, key.fields[i]))
			terms[n++] = (struct order_term){i, true, "="};
	sql_add(sql, "(");
	for (size_t i = 0; i < n && !error; i++) {
		struct order_term last = terms[i];

		last.op = !is_upper ? ">" : i + 1 < n ? "<" : "<=";
		sql_add(sql, "%s(", i ? " OR " : "");
		for (size_t j = 0; j < i && !error; j++) {
			error = add_comparison(f, &key, terms[j], sql, e);
			sql_add(sql, " AND ");
		}
		if (!error)
			error = add_comparison(f, &key, last, sql, e);
		sql_add(sql, ")");
	}
	sql_add(sql, ")");
	return error;
}

int my_fetch_between(const struct fetch *f, struct bytes after,
		     struct bytes last, struct sql *sql, struct err *e)
{
	const char *begin = add_keyed(f, sql);
	int error = 0;

	if (after.len) {
		sql_add(sql, "%s", begin);
		error = add_bound(f, after, false, sql, e);
		begin = " AND ";
	}
	if (last.len && !error) {
		sql_add(sql, "%s", begin);
		error = add_bound(f, last, true, sql, e);
	}
	return error;
}

int my_fetch_behind(const struct fetch *f, struct bytes encoded,
		    struct sql *sql, struct err *e)
{
	return my_fetch_between(f, encoded, (struct bytes){0}, sql, e);
}

int my_fetch_chunk(const struct fetch *f, struct bytes after, size_t limit,
		   struct sql *sql, struct err *e)
{
	const int error = my_fetch_behind(f, after, sql, e);

	my_fetch_order(f, sql);
	sql_add(sql, " LIMIT %zu", limit);
	return error;
}

/* Has the column a place for such characters? Else no row has the key, and the
 * server would not compare the two. */
static bool may_be_there(const struct fetch *f, const struct key *key, size_t i)
{
	const struct value *v = &key->values[i];
	const struct native native = native_parse(
		NATIVE_MARIADB, f->columns[key->fields[i]]->native);
	bool is_plain = v->type != VALUE_TEXT && v->type != VALUE_ENUM;
	const char *why;
	struct limit limit;

	for (size_t j = 0; !is_plain && j < v->bytes.len; j++)
		if (v->bytes.data[j] >= 0x80)
			return !limit_of(&native, v->type, true, &limit,
					 &why) ||
			       !limit_check(&limit, v, true, NULL);
	return true;
}

int my_fetch_these(const struct fetch *f, const struct bytes *keys, size_t n,
		   struct sql *sql, struct err *e)
{
	struct key key;

	sql_add(sql, " WHERE ");
	for (size_t i = 0; i < n; i++) {
		int error = decode_key(f, keys[i], &key, e);
		sql_add(sql, "%s(", i ? " OR " : "");
		for (size_t j = 0; j < key.n && !error; j++) {
			sql_add(sql, "%s", j ? " AND " : "");
			if (!may_be_there(f, &key, j)) {
				sql_add(sql, "FALSE");
				continue;
			}
			add_compared(f, key.fields[j], sql);
			sql_add(sql, " = ");
			error = add_literal(f, &key, j, sql, e);
		}
		if (error)
			return error;
		sql_add(sql, ")");
	}
	return 0;
}

int my_fetch_matching(const struct fetch *f, const struct reader_match *match,
		      struct sql *sql, struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < match->n * match->n_tuples && !error; i++) {
		const uint32_t field = match->fields[i % match->n];

		sql_add(sql, "%s",
			i == 0         ? " WHERE "
			: i % match->n ? " AND "
				       : " OR ");
		add_compared(f, field, sql);
		sql_add(sql, " = ");
		error = my_types_literal(sql, f->columns[field]->native,
					 &match->values[i], e);
	}
	sql_add(sql, " LIMIT %zu", match->max_rows);
	return error;
}

void my_fetch_order(const struct fetch *f, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	size_t n = 0;

	sql_add(sql, " ORDER BY ");
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->is_key) {
			sql_comma(sql, n++);
			add_ordered(f, i, sql);
		}
	for (size_t i = 0; i < t->n_fields; i++)
		if (is_prefixed_text(f, i)) {
			sql_comma(sql, n++);
			add_tiebreaker(f, i, sql);
		}
}

static __attribute__((noinline)) void say_unread(struct my_types_field as,
						 struct bytes text,
						 struct arena *arena,
						 struct value *out)
{
	struct err why = {0};

	(void)my_types_from_text(as, text, arena, out, &why);
	*out = value_unread(arena_strdup(arena, why.text));
}

/* The server takes surrogates for UTF-8, and any byte for ASCII. */
static bool is_bad_text(const struct value *v)
{
	return v->state == VALUE_SET &&
	       (v->type == VALUE_TEXT || v->type == VALUE_JSON) &&
	       !text_is_utf8(v->bytes);
}

bool my_fetch_row(const struct fetch *f, MYSQL_RES *r, struct arena *arena,
		  struct value *values)
{
	return my_fetch_values(f, r, mysql_fetch_row(r), arena, values);
}

bool my_fetch_values(const struct fetch *f, MYSQL_RES *r, MYSQL_ROW row,
		     struct arena *arena, struct value *values)
{
	const Synod__Definition__Table *t = f->table->table;
	unsigned long *lengths = mysql_fetch_lengths(r);

	if (!row || !lengths)
		return false;
	for (size_t i = 0; i < t->n_fields; i++) {
		struct bytes text = {(const uint8_t *)row[i], lengths[i]};
		values[i] = (struct value){.state = VALUE_NULL};
		if (!row[i])
			continue;
		const struct my_types_field as = {
			(enum value_type)t->fields[i]->type,
			f->columns[i]->native};
		if (my_types_from_text(as, text, arena, &values[i], NULL) ||
		    connector_table_takes(f->table, &values[i], NULL))
			say_unread(as, text, arena, &values[i]);
		else if (is_bad_text(&values[i]))
			values[i] =
				value_unread("the value is not valid UTF-8");
	}
	return true;
}

uint64_t my_fetch_count(const struct fetch *f, struct my_session *s)
{
	uint64_t n = 0;

	if (!f->table->side->n_constants)
		(void)my_session_numberf(
			s, &n, NULL,
			"SELECT table_rows FROM information_schema.tables "
			"WHERE table_schema = {'%s'} AND table_name = {'%s'}",
			f->schema->database, f->schema->name);
	return n;
}

int my_fetch_is_small(struct my_session *s, const struct my_schema_table *t,
		      unsigned factor, struct err *e)
{
	uint64_t n = 0;
	struct sql sql = {0};

	my_sql_add(&sql,
		   "SELECT count(*) FROM information_schema.tables "
		   "WHERE table_schema = {'%s'} AND table_name = {'%s'}",
		   t->database, t->name);
	sql_add(&sql,
		" AND (table_rows > %" PRIu64 " OR data_length > %" PRIu64 ")",
		(uint64_t)FETCH_SMALL_ROWS * factor,
		(uint64_t)FETCH_SMALL_BYTES * factor);
	const int error = my_session_number(s, sql.text, &n, e);

	sql_free(&sql);
	return error ? error : n == 0;
}

/* By default, a sort compares only 1024 bytes of a value. Its order would then
 * disagree with a chunk's bound, and rows would be skipped. A collation's sort
 * key is longer than its text. */
int my_fetch_allow_sort(struct my_session *s, const struct my_schema_table *t,
			struct err *e)
{
	return my_schema_needs_sort(t)
		       ? my_session_run(
				 s,
				 "SET SESSION max_sort_length = 16384, "
				 "sort_buffer_size = CAST(GREATEST(@@sort_buffer_size, 2097152) AS UNSIGNED)",
				 e)
		       : 0;
}

/* -- a point of the binlog ------------------------------------------------- */
static int read_place(MYSQL_RES *r, struct fetch_place *out, struct err *e)
{
	MYSQL_ROW row;

	*out = (struct fetch_place){0};
	while ((row = mysql_fetch_row(r))) {
		if (!row[0] || !row[1])
			continue;
		if (strcasecmp(row[0], "Binlog_snapshot_file") == 0)
			snprintf(out->file, sizeof out->file, "%s", row[1]);
		else if (strcasecmp(row[0], "Binlog_snapshot_position") == 0)
			out->pos = strtoull(row[1], NULL, 10);
	}
	if (out->file[0] && out->pos)
		return 0;
	return err_set(e, ERR_INVALID,
		       "the server did not report the binlog position of a "
		       "snapshot; enable log_bin and restart the server");
}

int my_fetch_begin(struct my_session *s, struct fetch_place *out, struct err *e)
{
	MYSQL_RES *r;

	/* Only at this level is the snapshot taken with the binlog. */
	int error = my_session_run(
		s,
		"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; "
		"START TRANSACTION WITH CONSISTENT SNAPSHOT",
		e);
	if (!error)
		error = my_session_query(
			s, "SHOW SESSION STATUS LIKE 'binlog_snapshot%'", &r,
			e);
	if (error)
		return error;
	error = read_place(r, out, e);
	mysql_free_result(r);
	return error;
}

int my_fetch_place(struct my_session *s, struct fetch_place *out, struct err *e)
{
	MYSQL_RES *r;

	int error = my_session_query(s, my_flavour_place(&s->flavour), &r, e);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(r);
	if (row && row[0] && row[1]) {
		snprintf(out->file, sizeof out->file, "%s", row[0]);
		out->pos = strtoull(row[1], NULL, 10);
	} else {
		error = err_set(e, ERR_INVALID,
				"binary logging is off on the server "
				"(log_bin); enable it and restart the server");
	}
	mysql_free_result(r);
	return error;
}

static int order_of(const struct fetch_place *at, uint64_t *out, struct err *e)
{
	return my_position_order(at->file, at->pos, out)
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "unexpected binlog file name %.200s: it does "
				 "not end in a sequence number, as "
				 "binlog.000001 does" ADVICE_RECURS,
				 at->file);
}

static int fetch_mariadb(struct my_session *s, const char *sql,
			 struct fetch_rows *out, struct err *e)
{
	struct fetch_place at = {0};

	int error = my_fetch_begin(s, &at, e);
	if (!error)
		error = my_session_query(s, sql, &out->rows, e);
	if (!error)
		error = my_session_run(s, "COMMIT", e);
	if (!error)
		error = order_of(&at, &out->from, e);
	out->to = out->from;
	return error;
}

/* In this order: doubt.h counts on it. */
static int fetch_mysql(struct my_session *s, const char *sql,
		       struct fetch_rows *out, struct err *e)
{
	struct fetch_place from = {0}, to = {0};

	int error = my_fetch_place(s, &from, e);
	if (!error)
		error = my_session_run(s,
				       "SET TRANSACTION ISOLATION LEVEL READ "
				       "UNCOMMITTED",
				       e);
	if (!error)
		error = my_session_query(s, sql, &out->open, e);
	if (!error)
		error = my_session_query(s, sql, &out->rows, e);
	if (!error)
		error = my_fetch_place(s, &to, e);
	if (!error)
		error = order_of(&from, &out->from, e);
	return error ? error : order_of(&to, &out->to, e);
}

int my_fetch_at(struct my_session *s, const char *sql, struct fetch_rows *out,
		struct err *e)
{
	*out = (struct fetch_rows){0};
	int error = my_flavour_has_places(&s->flavour)
			    ? fetch_mariadb(s, sql, out, e)
			    : fetch_mysql(s, sql, out, e);
	if (error)
		my_fetch_free(out);
	return error;
}

void my_fetch_free(struct fetch_rows *r)
{
	mysql_free_result(r->rows);
	mysql_free_result(r->open);
	*r = (struct fetch_rows){0};
}

static bool are_rows_equal(const struct fetch_rows *r, MYSQL_ROW a, MYSQL_ROW b)
{
	unsigned long *a_len = mysql_fetch_lengths(r->rows);
	unsigned long *b_len = mysql_fetch_lengths(r->open);

	for (unsigned i = 0; i < mysql_num_fields(r->rows); i++)
		if (!a[i] != !b[i] ||
		    (a[i] && (a_len[i] != b_len[i] ||
			      memcmp(a[i], b[i], a_len[i]) != 0)))
			return false;
	return true;
}

bool my_fetch_is_settled(const struct fetch_rows *r)
{
	while (r->open) {
		MYSQL_ROW_OFFSET at = mysql_row_tell(r->rows);
		MYSQL_ROW_OFFSET open_at = mysql_row_tell(r->open);
		MYSQL_ROW a = mysql_fetch_row(r->rows);
		MYSQL_ROW b = mysql_fetch_row(r->open);
		if (!a && !b)
			break;
		if (!a || !b || !are_rows_equal(r, a, b)) {
			mysql_row_seek(r->rows, at);
			mysql_row_seek(r->open, open_at);
			return false;
		}
	}
	mysql_data_seek(r->rows, 0);
	return true;
}
