/* Look: is a copy still what its apply task left? Plain statements between two
 * groups, which read two ends of an index. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/mysql/apply.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/limits.h"

/* Whoever holds a table shall not hold up the others for long. MySQL would
 * tell for a day what it has once told of a table. */
static int ask_impatiently(struct apply_handle *h, const struct sql *sql,
			   MYSQL_RES **out, struct err *e)
{
	struct my_session *s = &h->session;
	struct err why = {0};

	int error =
		my_session_run(s,
			       "SET SESSION lock_wait_timeout = 1 /*!80003 , "
			       "SESSION information_schema_stats_expiry = 0 */",
			       e);
	if (error)
		return error;
	error = my_session_query(s, sql->text, out, e);
	if (s->is_broken ||
	    !my_session_run(s, "SET SESSION lock_wait_timeout = 5", &why))
		return error;
	if (!error) {
		mysql_free_result(*out);
		*out = NULL;
	}
	*e = why;
	return why.code;
}

int my_apply_checkpoint(struct apply_handle *h, uint64_t *out, struct err *e)
{
	return my_session_numberf(
		&h->session, out, e,
		"SELECT max(applied_index) FROM {%s.%s} WHERE task = %" PRIu32
		" AND cluster = {'%s'}",
		my_options_schema(&h->options), MY_CHECKPOINT_TABLE,
		h->setup.task_id, h->setup.target.cluster);
}

static void put_keys(struct sql *s, const struct my_apply_target *t,
		     const char *before, const char *behind)
{
	for (size_t i = 0; i < t->n_keys; i++) {
		sql_comma(s, i);
		my_sql_add(s, "%s{%s}%s", before, t->table->side->columns[i],
			   behind);
	}
}

static void put_outer_key(struct sql *s, const struct my_apply_target *t,
			  const char *order)
{
	if (keyless_is(t->table->table)) {
		my_sql_add(s, ", (SELECT 1 FROM {%s.%s} LIMIT 1)",
			   t->schema.database, t->schema.name);
		return;
	}
	sql_add(s, ", (SELECT CONCAT_WS(' ', ");
	put_keys(s, t, "CAST(", " AS BINARY)");
	my_sql_add(s, ") FROM {%s.%s}", t->schema.database, t->schema.name);
	my_sql_slice(s, " WHERE ", t->table->side);
	sql_add(s, " ORDER BY ");
	put_keys(s, t, "", order);
	sql_add(s, " LIMIT 1)");
}

static uint64_t digest_of_cell(MYSQL_RES *r, MYSQL_ROW row, size_t column)
{
	if (!row || !row[column])
		return 0;
	return digest64(row[column], mysql_fetch_lengths(r)[column]) | 1;
}

/* The time at which it was made has seconds, and an ALTER moves it, too. So has
 * that of its last write: it counts anew when that second is over. */
int my_apply_look(struct apply_handle *h, size_t table, struct apply_sight *out,
		  struct err *e)
{
	struct my_apply_target *t = &h->targets[table];
	struct sql sql = {0};
	MYSQL_RES *r;

	sql_add(&sql, "SELECT max(create_time), CONCAT(max(update_time), "
		      "max(update_time) < NOW() - INTERVAL 1 SECOND)");
	put_outer_key(&sql, t, "");
	put_outer_key(&sql, t, " DESC");
	my_sql_add(&sql,
		   " FROM information_schema.tables WHERE table_schema = "
		   "{'%s'} AND table_name = {'%s'}",
		   t->schema.database, t->schema.name);
	int error = ask_impatiently(h, &sql, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(r);
	*out = (struct apply_sight){.stamp = digest_of_cell(r, row, 0),
				    .touch = digest_of_cell(r, row, 1),
				    .first = digest_of_cell(r, row, 2),
				    .last = digest_of_cell(r, row, 3)};
	mysql_free_result(r);
	if (keyless_is(t->table->table) && out->stamp) {
		out->touch = t->has_missed;
		t->has_missed = false;
	}
	/* That is what it says of a table which somebody held just then. */
	return out->stamp ? 0
			  : err_set(e, ERR_BUSY,
				    "the table is locked; it will be checked "
				    "again later");
}

static uint64_t digest_of_row(MYSQL_RES *r)
{
	MYSQL_ROW row = mysql_fetch_row(r);
	uint64_t digest = 0;

	for (size_t i = 0; row && i < mysql_num_fields(r); i++) {
		const uint64_t value = digest_of_cell(r, row, i);

		digest = digest64_seed(&value, sizeof value, digest) | 1;
	}
	return digest;
}

int my_apply_find(struct apply_handle *h, const struct apply_row *row,
		  uint64_t *digest, struct err *e)
{
	struct my_apply_target *t;
	struct sql sql = {0};
	MYSQL_RES *r;

	int error = my_apply_target_of(h, row, &t, e);
	if (error)
		return error;
	error = my_apply_sql_find(t, row->change.key, &sql, e);
	if (!error)
		error = ask_impatiently(h, &sql, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	*digest = digest_of_row(r);
	mysql_free_result(r);
	return 0;
}

int my_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
		   struct err *e)
{
	const struct my_apply_target *t = &h->targets[table];
	struct sql sql = {0};
	MYSQL_RES *r;

	my_sql_add(&sql, "SELECT count(*) FROM (SELECT 1 FROM {%s.%s}",
		   t->schema.database, t->schema.name);
	my_sql_slice(&sql, " WHERE ", t->table->side);
	sql_add(&sql, " LIMIT %d) AS counted", LIMIT_COUNT_ROWS);
	int error = ask_impatiently(h, &sql, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(r);
	*n = row && row[0] ? strtoull(row[0], NULL, 10) : 0;
	mysql_free_result(r);
	return 0;
}

/* Sums the statements that can change rows, of the server or of the session. */
static int count_statements(struct apply_handle *h, const char *scope,
			    uint64_t *out, struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r = NULL;

	sql_add(&sql,
		"SHOW %s STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', "
		"'Com_replace', 'Com_replace_select', 'Com_load', 'Com_update', 'Com_update_multi', "
		"'Com_delete', 'Com_delete_multi', 'Com_truncate', 'Com_binlog', "
		"'Com_alter_table', 'Com_rename_table', 'Com_drop_table')",
		scope);
	const int error = my_session_query(&h->session, sql.text, &r, e);

	sql_free(&sql);
	if (error)
		return error;
	for (MYSQL_ROW row; (row = mysql_fetch_row(r));)
		*out += row[1] ? strtoull(row[1], NULL, 10) : 0;
	mysql_free_result(r);
	return 0;
}

/* Only the performance schema counts by table, and it is often off. */
int my_apply_count_writes(struct apply_handle *h, struct apply_writes *out,
			  struct err *e)
{
	struct apply_writes server = {.stamp = 1};
	int error = count_statements(h, "GLOBAL", &server.n_all, e);

	if (!error)
		error = count_statements(h, "SESSION", &server.n_own, e);
	for (size_t i = 0; !error && i < h->setup.n_tables; i++)
		out[i] = server;
	return error;
}

int my_apply_statement(struct apply_handle *h, const char *sql, struct err *e)
{
	h->session.silent_ms = CONNECTOR_LONG_CALL_MS;
	int error = my_session_run(&h->session, sql, e);
	h->session.silent_ms = CONNECTOR_CALL_MS;
	return error;
}
