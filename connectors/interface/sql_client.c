#include "connectors/interface/sql_client.h"

#include "base/check.h"
#include "connectors/interface/connector.h"

struct collector {
	struct arena *arena;
	struct sql_result result;
};

int sql_client_open(struct sql_client *c, const struct connector *k,
		    const struct connector_target *t, struct err *e)
{
	CHECK(k->sql);
	*c = (struct sql_client){0};
	const int rc = k->sql->open(t, &c->session, e);

	c->driver = rc ? NULL : k->sql;
	return rc;
}

void sql_client_close(struct sql_client *c)
{
	if (c->driver)
		c->driver->close(c->session);
	*c = (struct sql_client){0};
}

int sql_client_run(struct sql_client *c, const char *sql, struct err *e)
{
	return c->driver->run(c->session, sql, NULL, e);
}

int sql_client_visit(struct sql_client *c, const char *sql,
		     struct sql_visitor visitor, struct err *e)
{
	return c->driver->run(c->session, sql, &visitor, e);
}

static int collect_row(void *ctx, const struct sql_row *row, struct err *e)
{
	struct collector *to = ctx;
	struct sql_result *r = &to->result;
	const char **values = arena_zero(to->arena, row->n + 1, sizeof *values);

	for (size_t i = 0; i < row->n; i++)
		if (row->values[i])
			values[i] = arena_text(to->arena, row->values[i],
					       row->lengths[i]);
	/* The list doubles whenever its length is a power of two. */
	if (!(r->n & (r->n - 1)))
		r->rows = arena_widen(to->arena, r->rows, r->n, r->n ? r->n : 1,
				      sizeof *r->rows);
	r->rows[r->n++] = values;
	return 0;
}

int sql_client_query(struct sql_client *c, const char *sql, struct arena *arena,
		     struct sql_result *out, struct err *e)
{
	struct collector to = {.arena = arena};
	const int rc = sql_client_visit(
		c, sql, (struct sql_visitor){collect_row, &to}, e);

	if (rc == 0)
		*out = to.result;
	return rc;
}
