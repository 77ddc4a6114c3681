#include "connectors/mysql/numbers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/sql/online.h"
#include "connectors/mysql/catalog_cache.h"

static const struct my_schema_column *
numbered_key(const struct my_schema_table *t)
{
	const struct my_schema_column *key = NULL;
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		if (!t->columns[i].is_key)
			continue;
		key = &t->columns[i];
		n++;
	}
	return n == 1 && (key->type == VALUE_INT64 || key->type == VALUE_UINT64)
		       ? key
		       : NULL;
}

/* Signed or not: other sides may have the other one. */
static uint64_t largest_of_type(const char *native)
{
	static const struct {
		const char *name;
		uint64_t max;
	} types[] = {
		{"tinyint", INT8_MAX},
		{"smallint", INT16_MAX},
		{"mediumint", 8388607},
		{"bigint", INT64_MAX},
	};

	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (strncmp(native, types[i].name, strlen(types[i].name)) == 0)
			return types[i].max;
	return INT32_MAX;
}

bool my_numbers_of(const struct connector_table *planned,
		   const struct my_schema_table *t, struct numbers *out)
{
	const struct my_schema_column *key = numbered_key(t);

	return key && numbers_may_meet_in(planned, key->name) && key->is_auto &&
	       numbers_of(planned, largest_of_type(key->native), out);
}

/* information_schema may tell what was so yesterday (MySQL). */
int my_numbers_next(struct my_session *s, const struct my_schema_table *t,
		    uint64_t *out, struct err *e)
{
	static const char behind_columns[] = "\n) ENGINE=";
	static const char option[] = " AUTO_INCREMENT=";
	struct value_buf made_by = {0};

	*out = 1;
	int error = my_schema_statement(s, t, &made_by, e);
	if (!error) {
		const char *text = (const char *)made_by.data;
		const char *at = strstr(text, behind_columns);
		at = at ? strstr(at, option) : NULL;
		if (at)
			*out = strtoull(at + strlen(option), NULL, 10);
	}
	value_buf_free(&made_by);
	return error;
}

/* -- numbers that the application asks for --------------------------------- */
/* An application takes so many at once, mostly 50 (Hibernate). */
enum { TAKEN = 100 };

static uint64_t cell_number(const MYSQL_ROW row, int i)
{
	return i >= 0 && row && row[i] ? strtoull(row[i], NULL, 10) : 0;
}

static int column_place(MYSQL_RES *rows, const char *name)
{
	const MYSQL_FIELD *fields = mysql_fetch_fields(rows);

	for (unsigned i = 0; i < mysql_num_fields(rows); i++)
		if (strcasecmp(fields[i].name, name) == 0)
			return (int)i;
	return -1;
}

static int try_source(struct my_session *s, const struct my_schema_table *t,
		      struct my_number_source *out, struct err *e)
{
	struct err why = {0};
	MYSQL_RES *rows;

	int error = my_session_queryf(s, &rows, &why,
				      "SELECT * FROM {%s.%s} LIMIT 1",
				      t->database, out->name);
	if (error && s->is_broken)
		return err_set(e, error, "%s", why.text);
	if (error) /* there is none */
		return 0;
	int at = column_place(rows, "next_not_cached_value");
	int by = column_place(rows, "increment");
	out->is_table = at < 0;
	at = at < 0 ? column_place(rows, "next_val") : at;
	MYSQL_ROW row = mysql_fetch_row(rows);
	out->next = cell_number(row, at);
	out->by = out->is_table ? TAKEN : cell_number(row, by);
	bool is_source = at >= 0 && row && out->by > 0 && out->by < INT32_MAX;
	mysql_free_result(rows);
	return is_source;
}

int my_numbers_source(struct my_session *s, const struct my_schema_table *t,
		      struct my_number_source *out, struct err *e)
{
	enum { NAMES = 3 };
	const struct my_schema_column *key = numbered_key(t);
	char names[NAMES][sizeof out->name] = {[2] = "hibernate_sequence"};
	struct sql sum = {0};
	uint64_t existing = 0; /* one bit for each name */

	if (!key || key->is_auto || key->has_default)
		return 0;
	snprintf(names[0], sizeof names[0], "%.64s_seq", t->name);
	snprintf(names[1], sizeof names[1], "%.64s_SEQ", t->name);
	/* Reading one that does not exist would be an error in the server's
	 * log. */
	for (unsigned i = 0; i < NAMES; i++)
		if (my_catalog_may_exist(s, t->database, names[i]))
			my_sql_add(
				&sum,
				" + %u * EXISTS (SELECT 1 FROM "
				"information_schema.tables "
				"WHERE table_schema = {'%s'} AND table_name = {'%s'})",
				1U << i, t->database, names[i]);
	int rc = sum.len ? my_session_numberf(s, &existing, e, "SELECT 0%s",
					      sum.text)
			 : 0;

	sql_free(&sum);
	for (unsigned i = 0; i < NAMES && rc == 0; i++) {
		memcpy(out->name, names[i], sizeof out->name);
		if (existing >> i & 1)
			rc = try_source(s, t, out, e);
	}
	return rc;
}

/* A range of this side, and the last number that rows have in it. */
struct range {
	const struct my_schema_table *table;
	const char *key;
	struct numbers own;
	uint64_t by, from, last;
};

/* The first one with room behind the rows that are there; from 0: none. */
static int find_range(struct my_session *s, struct range *r, struct err *e)
{
	uint64_t at;

	for (uint32_t i = 0; !r->from && (at = numbers_range(&r->own, i));
	     i++) {
		int error = my_session_numberf(
			s, &r->last, e,
			"SELECT COALESCE(MAX({%s}), %" PRIu64
			") FROM {%s.%s} WHERE {%s} BETWEEN %" PRIu64
			" AND %" PRIu64,
			r->key, at, r->table->database, r->table->name, r->key,
			at, at + r->own.block - 1);
		if (error)
			return error;
		if (numbers_is_own(&r->own, r->last + r->by))
			r->from = at;
	}
	return 0;
}

/* Rows may come until it is run: there is room for some more. Run again, it
 * must not set back what the application has advanced since: SETVAL never does,
 * and the others ask first. */
static void move_source(const struct my_number_source *from,
			const struct range *r, struct sql *sql)
{
	uint64_t next = r->last + r->by * 10;
	uint64_t last = r->from + r->own.block / 10 * 9 - 1;
	struct sql name = {0}, restart = {0};

	my_sql_add(&name, "{%s.%s}", r->table->database, from->name);
	sql_add(&restart, "ALTER SEQUENCE %s RESTART %" PRIu64, name.text,
		next);
	if (from->is_table)
		sql_add(sql,
			"UPDATE %s SET next_val = %" PRIu64
			" WHERE next_val NOT BETWEEN %" PRIu64 " AND %" PRIu64
			";",
			name.text, next, r->from, last);
	else if (from->next < next)
		sql_add(sql, "DO SETVAL(%s, %" PRIu64 ", 0);", name.text, next);
	else
		my_sql_add(sql,
			   ONLINE_MYSQL "; SET @synod_sql = (SELECT IF("
					"next_not_cached_value BETWEEN %" PRIu64
					" AND %" PRIu64
					", 'DO 0', {'%s'}) FROM %s); EXECUTE "
					"IMMEDIATE @synod_sql;",
			   r->from, last, restart.text, name.text);
	sql_free(&name);
	sql_free(&restart);
}

static int read_source(struct my_session *s,
		       const struct connector_table *planned,
		       const struct my_schema_table *t, struct my_number *out,
		       struct err *e)
{
	struct my_number_source from;
	struct range r = {.table = t, .key = out->key->name};

	int rc = my_numbers_source(s, t, &from, e);
	if (rc <= 0)
		return rc;
	r.by = from.by;
	bool has_own =
		numbers_of(planned, largest_of_type(out->key->native), &r.own);
	if (has_own && numbers_is_own(&r.own, from.next))
		return 0;
	rc = has_own ? find_range(s, &r, e) : 0;
	if (rc)
		return rc;
	if (r.from)
		move_source(&from, &r, &out->repair);
	snprintf(out->text, sizeof out->text, "%s",
		 r.from ? NUMBERS_TEXT : NUMBERS_FULL_TEXT);
	return 1;
}

/* -- both ------------------------------------------------------------------ */
static int read_auto(struct my_session *s,
		     const struct connector_table *planned,
		     const struct my_schema_table *t, struct my_number *out,
		     struct err *e)
{
	struct numbers own;
	uint64_t next = 0;

	bool has_own = my_numbers_of(planned, t, &own);
	int error = my_numbers_next(s, t, &next, e);
	if (error || (has_own && numbers_is_high(&own, next)))
		return error;
	if (!has_own || next >= own.top) {
		snprintf(out->text, sizeof out->text, "%s", NUMBERS_FULL_TEXT);
		return 1;
	}
	snprintf(out->text, sizeof out->text, "%s", NUMBERS_TEXT);
	my_sql_add(&out->repair,
		   "ALTER TABLE {%s.%s} AUTO_INCREMENT = %" PRIu64 ";",
		   t->database, t->name, numbers_high(&own));
	return 1;
}

int my_numbers_read(struct my_session *s, const struct connector_table *planned,
		    const struct my_schema_table *t, struct my_number *out,
		    struct err *e)
{
	const struct my_schema_column *key = numbered_key(t);

	if (!key || !numbers_may_meet_in(planned, key->name))
		return 0;
	out->key = key;
	sql_init(&out->repair);
	int rc = key->is_auto ? read_auto(s, planned, t, out, e)
			      : read_source(s, planned, t, out, e);
	if (rc <= 0)
		sql_free(&out->repair);
	return rc;
}
