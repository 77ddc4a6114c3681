#include "connectors/mysql/key.h"
#include "proto/keyless.h"

static bool has_unique(const struct my_schema_table *t,
		       const struct connector_table *planned)
{
	for (size_t i = 0; i < t->n_uniques; i++)
		if (!t->uniques[i].has_prefix &&
		    unique_is_planned(&t->uniques[i], planned))
			return true;
	return false;
}

bool my_key_is_other(const struct my_schema_table *t,
		     const struct connector_table *planned)
{
	return !keyless_is(planned->table) &&
	       !(t->key && unique_is_planned(t->key, planned)) &&
	       (unique_is_of_copy(planned) || planned->is_superseded ||
		has_unique(t, planned));
}

bool my_key_is_enforced(const struct my_schema_table *t,
			const struct connector_table *planned)
{
	for (size_t i = 0; t->is_partitioned && i < t->n_uniques; i++)
		if (!t->uniques[i].has_prefix &&
		    unique_is_wider(&t->uniques[i], planned))
			return true;
	return planned->is_superseded || has_unique(t, planned);
}

/* -- the check ------------------------------------------------------------- */
static const char *make_index(const struct my_preflight *p,
			      const struct my_schema_table *t,
			      const struct connector_table *planned,
			      const char *kind)
{
	struct sql sql = {0};

	my_sql_add(&sql, "ALTER TABLE {%s.%s} ADD %s", t->database, t->name,
		   kind);
	sql_key(&sql, &my_sql_dialect, planned);
	sql_add(&sql, ";");
	return sql_finish(&sql, p->findings->arena);
}

static int check_head(const struct my_preflight *p,
		      const struct my_schema_table *t,
		      const struct connector_table *planned, struct err *e)
{
	bool has_head = false;
	MYSQL_RES *rows;

	int error = my_session_queryf(
		p->session, &rows, e,
		"SELECT column_name FROM information_schema.statistics WHERE "
		"seq_in_index = 1 AND column_name IS NOT NULL AND table_schema "
		"= {'%s'} AND table_name = {'%s'}",
		t->database, t->name);
	if (error)
		return error;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));)
		has_head |= unique_is_key(planned, row[0]);
	mysql_free_result(rows);
	if (!has_head)
		unique_tell_slow(p->findings, t->path,
				 make_index(p, t, planned, "INDEX"));
	return 0;
}

int my_key_check(const struct my_preflight *p, const struct my_schema_table *t,
		 const struct connector_table *planned, struct err *e)
{
	if (has_unique(t, planned))
		return 0;
	if (my_key_is_enforced(t, planned))
		return check_head(p, t, planned, e);
	unique_tell_none(
		p->findings, t->path,
		t->is_partitioned ? NULL : make_index(p, t, planned, "UNIQUE"));
	return 0;
}
