#include "node/ctl/replicate/table_kinds.h"

#include <string.h>

#define STORED_ELSEWHERE "the target's table does not store its own rows"

static const char *name_on(const struct table_pair *pair, size_t side)
{
	return side == REPLICATE_SOURCE ? pair->source : pair->target;
}

/* -- PostgreSQL ------------------------------------------------------------ */
/* Inheriting tables are copied on their own, but partitions are not. A foreign
 * partition would pass writes on, possibly to the source's data. */
static int adapt_postgres(struct copier *c, size_t side, struct copy_job *job,
			  struct err *e)
{
	struct sql_result kind;
	const int rc = copier_query(
		c, side,
		COPY_SQL(c, side,
			 "SELECT t.relkind, EXISTS (SELECT "
			 "FROM pg_partition_tree(t.oid) p, pg_foreign_table f "
			 "WHERE f.ftrelid = p.relid) "
			 "FROM pg_class t WHERE t.oid = {'%s'}::regclass",
			 job->rows[side]),
		&kind, e);

	if (rc || !kind.n)
		return rc;
	if (kind.rows[0][0][0] != 'p')
		job->rows[side] =
			REPLICATE_TEXT(c->r, "ONLY %s", job->rows[side]);
	if (side == REPLICATE_TARGET && kind.rows[0][1][0] == 't')
		job->read_only_reason = STORED_ELSEWHERE;
	return 0;
}

/* -- MariaDB and MySQL ----------------------------------------------------- */
struct storage {
	/* The engine passes writes on to other tables, possibly the source's.
	 */
	bool is_elsewhere;
	bool is_versioned;
	bool has_transaction_ids; /* in place of timestamps */
	const char *start, *end;  /* the columns of the period */
};

static int read_period(struct copier *c, size_t side, const char *table,
		       struct storage *out, struct err *e)
{
	struct sql_result columns;
	const int rc = copier_query(
		c, side,
		REPLICATE_TEXT(
			c->r,
			"SELECT column_name, data_type "
			"FROM information_schema.columns WHERE %s "
			"AND generation_expression IN ('ROW START', 'ROW END') "
			"ORDER BY generation_expression DESC",
			table),
		&columns, e);

	/* The implicit columns are not listed. */
	if (rc || columns.n != 2)
		return rc;
	out->has_transaction_ids = strcmp(columns.rows[0][1], "timestamp") != 0;
	out->start = columns.rows[0][0];
	out->end = columns.rows[1][0];
	return 0;
}

/* A literal in hexadecimal needs no escapes. */
static const char *quote_in_hex(struct replicate *r, const char *text)
{
	struct sql s = {0};

	sql_add(&s, "_utf8mb4 x'");
	for (; *text; text++)
		sql_add(&s, "%02x", (unsigned char)*text);
	sql_add(&s, "'");
	return sql_finish(&s, &r->arena);
}

static int read_engine(struct copier *c, size_t side, const char *name,
		       struct storage *out, struct err *e)
{
	const struct sql_path path =
		writer_split(NATIVE_MARIADB, name, &c->r->arena);
	const char *table = REPLICATE_TEXT(
		c->r, "table_schema = %s AND table_name = %s",
		path.schema ? quote_in_hex(c->r, path.schema) : "DATABASE()",
		quote_in_hex(c->r, path.name));
	struct sql_result kind;
	const int rc = copier_query(
		c, side,
		REPLICATE_TEXT(
			c->r,
			"SELECT table_type = 'SYSTEM VERSIONED', "
			"coalesce(upper(engine), '') IN ('CONNECT', "
			"'FEDERATED', 'MRG_MYISAM', 'OQGRAPH', 'SPHINX', "
			"'SPIDER') "
			"FROM information_schema.tables WHERE %s",
			table),
		&kind, e);

	if (rc || !kind.n)
		return rc;
	*out = (struct storage){.is_versioned = kind.rows[0][0][0] == '1',
				.is_elsewhere = kind.rows[0][1][0] == '1',
				.start = "row_start",
				.end = "row_end"};
	return out->is_versioned ? read_period(c, side, table, out, e) : 0;
}

/* The end of a current row is the largest timestamp, which differs between
 * releases. It is read as NULL, and the target supplies its own. */
static const char *select_period_end(struct copier *c, size_t side,
				     const char *column)
{
	return COPY_SQL(c, side, "IF({%s} > NOW(6), NULL, {%s})", column,
			column);
}

static void add_history(struct copier *c, const struct storage *sides,
			struct copy_job *job)
{
	enum { START, END, PERIOD_COLUMNS };
	struct connector_column(*period)[PERIOD_COLUMNS] =
		arena_zero(&c->r->arena, REPLICATE_SIDES, sizeof *period);
	const struct connector_column timestamp = {.type = VALUE_TIMESTAMP,
						   .native = "timestamp(6)"};

	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		period[i][START] = period[i][END] = timestamp;
		period[i][START].name = sides[i].start;
		period[i][END].name = sides[i].end;
		job->rows[i] = REPLICATE_TEXT(c->r, "%s FOR SYSTEM_TIME ALL",
					      job->rows[i]);
	}
	copy_job_add(c, job, &period[REPLICATE_SOURCE][START],
		     &period[REPLICATE_TARGET][START]);
	struct copy_column *end =
		copy_job_add(c, job, &period[REPLICATE_SOURCE][END],
			     &period[REPLICATE_TARGET][END]);

	end->source_sql = select_period_end(c, REPLICATE_SOURCE,
					    sides[REPLICATE_SOURCE].end);
	end->target_sql = select_period_end(c, REPLICATE_TARGET,
					    sides[REPLICATE_TARGET].end);
	end->null_sql = "DEFAULT";
}

/* Returns why the target cannot take history rows, or NULL. */
static const char *allow_history(struct copier *c, const struct storage *sides)
{
	if (!sides[REPLICATE_TARGET].is_versioned)
		return "the target's table is not system-versioned";
	if (sides[REPLICATE_SOURCE].has_transaction_ids ||
	    sides[REPLICATE_TARGET].has_transaction_ids)
		return "it refers to transactions of the source";
	if (sql_client_run(&c->sessions[REPLICATE_TARGET],
			   "SET system_versioning_insert_history = 1; "
			   "SET timestamp = 1; SET timestamp = DEFAULT",
			   NULL))
		return "that needs MariaDB 10.11 or later, "
		       "and a user whom secure_timestamp allows to set the time";
	return NULL;
}

static int adapt_versioned(struct copier *c, const struct storage *sides,
			   struct copy_job *job, struct err *e)
{
	const char *source = job->rows[REPLICATE_SOURCE];
	const char *obstacle = allow_history(c, sides);
	struct sql_result history;

	if (!obstacle) {
		add_history(c, sides, job);
		return 0;
	}
	const int rc = copier_query(
		c, REPLICATE_SOURCE,
		REPLICATE_TEXT(c->r,
			       "SELECT count(*) - (SELECT count(*) FROM %s) "
			       "FROM %s FOR SYSTEM_TIME ALL",
			       source, source),
		&history, e);

	if (rc == 0 && strcmp(history.rows[0][0], "0") != 0)
		replicate_say(
			c->r,
			"Warning: the history of table %s (%s rows) is not copied: %s.",
			job->name, history.rows[0][0], obstacle);
	return rc;
}

/* -- SQLite ---------------------------------------------------------------- */
/* A primary key that is an alias of the rowid has no index. */
int table_kinds_find_rowid(struct copier *c, size_t side, const char *table,
			   const char **out, struct err *e)
{
	struct sql_result names;
	const int rc = copier_query(
		c, side,
		COPY_SQL(
			c, side,
			"SELECT column1 FROM temp.pragma_table_list({'%s'}) t, "
			"(VALUES ('rowid'), ('_rowid_'), ('oid')) "
			"WHERE NOT t.wr AND NOT EXISTS (SELECT 1 "
			"FROM temp.pragma_table_xinfo(t.name) c "
			"WHERE lower(c.name) = column1 OR (c.pk "
			"AND NOT EXISTS (SELECT 1 "
			"FROM temp.pragma_index_list(t.name) WHERE origin = 'pk')))",
			table),
		&names, e);

	*out = rc == 0 && names.n ? names.rows[0][0] : NULL;
	return rc;
}

/* Applications and full-text indexes refer to rows by their rowids. */
static int add_rowid(struct copier *c, const struct table_pair *pair,
		     struct copy_job *job, struct err *e)
{
	struct connector_column *rowids =
		arena_zero(&c->r->arena, REPLICATE_SIDES, sizeof *rowids);

	for (size_t i = 0; i < REPLICATE_SIDES; i++) {
		rowids[i].type = VALUE_INT64;
		rowids[i].native = "INTEGER";
		const int rc = table_kinds_find_rowid(c, i, name_on(pair, i),
						      &rowids[i].name, e);

		if (rc || !rowids[i].name)
			return rc;
	}
	copy_job_add(c, job, &rowids[REPLICATE_SOURCE],
		     &rowids[REPLICATE_TARGET]);
	return 0;
}

int table_kinds_adapt(struct copier *c, const struct table_pair *pair,
		      struct copy_job *job, struct err *e)
{
	struct storage sides[REPLICATE_SIDES] = {0};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		if (c->dialects[i] == NATIVE_POSTGRES)
			rc = adapt_postgres(c, i, job, e);
		else if (c->dialects[i] == NATIVE_MARIADB)
			rc = read_engine(c, i, name_on(pair, i), &sides[i], e);
	if (sides[REPLICATE_TARGET].is_elsewhere)
		job->read_only_reason = STORED_ELSEWHERE;
	if (sides[REPLICATE_TARGET].is_versioned)
		job->clear_sql = REPLICATE_TEXT(
			c->r, "DELETE FROM %s; DELETE HISTORY FROM %s",
			job->into, job->into);
	if (rc == 0 && sides[REPLICATE_SOURCE].is_versioned)
		rc = adapt_versioned(c, sides, job, e);
	/* A streamed table has other rowids. */
	if (rc == 0 && copier_is_within(c, NATIVE_SQLITE) && !c->is_comparing)
		rc = add_rowid(c, pair, job, e);
	return rc;
}
