#include "connectors/mysql/load_ahead.h"

#include <stdlib.h>

#include "connectors/common/value/fold_key.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/connections.h"
#include "connectors/mysql/primary.h"
#include "proto/definition.pb-c.h"

enum { AHEAD_ARENA_BYTES = 4096 };

/* The capture may replace its own copies meanwhile. */
struct my_ahead_table {
	struct my_options options;
	const struct connector_table *table;
	struct my_schema_table schema;
};

struct my_ahead_session {
	const struct my_ahead_table *t;
	struct my_session session;
	struct arena arena; /* of one chunk */
};

static int begin_ahead(struct capture_handle *h,
		       const struct connector_table *table, void **context,
		       struct err *e)
{
	struct my_ahead_table *t = mem_alloc(sizeof *t);

	*t = (struct my_ahead_table){h->options, table,
				     h->schemas[table - h->setup.tables]};
	*context = t;
	return my_connections_spare(&h->side, e);
}

static void free_ahead_result(void *result)
{
	my_fetch_free(result);
	free(result);
}

static int open_ahead(const void *context, const struct wait_bell *bell,
		      void **session, struct err *e)
{
	struct my_ahead_session *s = mem_zero(1, sizeof *s);

	s->t = context;
	arena_init(&s->arena, AHEAD_ARENA_BYTES);
	*session = s;
	const struct my_session_spec spec = {
		.options = &s->t->options, .bell = bell, .name = "synod:load"};

	const int error = my_primary_open(&s->session, &spec, e);

	return error ? error
		     : my_fetch_allow_sort(&s->session, &s->t->schema, e);
}

static int find_ahead_end(void *session, struct ahead_chunk chunk,
			  struct value_buf *out, struct err *e)
{
	struct my_ahead_session *s = session;
	const Synod__Definition__Table *table = s->t->table->table;
	MYSQL_RES *rows = NULL;
	struct sql sql = {0};
	struct fetch f;

	arena_clear(&s->arena);
	my_fetch_init(&f, s->t->table, &s->t->schema, &s->arena);
	my_fetch_select_key(&f, &sql);
	int rc = my_fetch_behind(&f, chunk.after, &sql, e);

	my_fetch_order(&f, &sql);
	sql_add(&sql, " LIMIT %zu, 1", chunk.limit - 1);
	if (rc == 0)
		rc = my_session_query(&s->session, sql.text, &rows, e);
	sql_free(&sql);
	struct value *values =
		arena_zero(&s->arena, table->n_fields + 1, sizeof *values);

	if (rc == 0 && my_fetch_row(&f, rows, &s->arena, values))
		fold_key(table, values, out);
	mysql_free_result(rows);
	return rc;
}

static int read_ahead_rows(void *session, struct ahead_chunk chunk,
			   void **result, struct err *e)
{
	struct my_ahead_session *s = session;
	struct fetch_rows *rows = mem_zero(1, sizeof *rows);
	struct sql sql = {0};
	struct fetch f;

	my_fetch_init(&f, s->t->table, &s->t->schema, &s->arena);
	my_fetch_select(&f, &sql);
	int rc = my_fetch_chunk(&f, chunk.after, chunk.limit, &sql, e);

	if (rc == 0)
		rc = my_fetch_at(&s->session, sql.text, rows, e);
	sql_free(&sql);
	if (rc)
		free(rows);
	else
		*result = rows;
	return rc;
}

static void close_ahead(void *session)
{
	struct my_ahead_session *s = session;

	my_session_close(&s->session);
	arena_free(&s->arena);
	free(s);
}

const struct read_ahead_source my_ahead_source = {
	.begin = begin_ahead,
	.free_result = free_ahead_result,
	.open = open_ahead,
	.find_end = find_ahead_end,
	.read = read_ahead_rows,
	.close = close_ahead,
};
