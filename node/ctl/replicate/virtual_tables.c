#include "node/ctl/replicate/virtual_tables.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/ctl/replicate/table_kinds.h"

/* The columns of the queries below. */
enum { LISTED_NAME, LISTED_SQL, LISTED_HAS_ROWS };

static int query_source(struct copier *c, const char *sql,
			struct sql_result *out, struct err *e)
{
	return copier_query(c, REPLICATE_SOURCE, sql, out, e);
}

static int run_in_target(struct copier *c, const char *sql, struct err *e)
{
	return sql_client_run(&c->sessions[REPLICATE_TARGET], sql, e);
}

/* Fails if this SQLite lacks the table's module or tokenizer. */
static int open_virtual(struct copier *c, const char *name, struct err *e)
{
	struct sql_result columns;

	return query_source(
		c,
		COPY_SQL(c, REPLICATE_SOURCE,
			 "SELECT 1 FROM temp.pragma_table_info({'%s'})", name),
		&columns, e);
}

/* Full-text tables keep their own rows in NAME_content, and R-trees in
 * NAME_node. Nothing is known about a table that cannot be opened, so it stays
 * in the list, and fails later. */
static int list_virtual(struct copier *c, struct sql_result *out, struct err *e)
{
	static const char sql[] =
		"SELECT t.name, t.sql, EXISTS (SELECT 1 "
		"FROM temp.pragma_table_list s WHERE s.type = 'shadow' "
		"AND s.name IN (t.name || '_content', t.name || '_node')) " VIRTUAL_TABLES_FROM;
	struct sql_result all = {0};
	const int rc = c->dialects[REPLICATE_SOURCE] == NATIVE_SQLITE
			       ? query_source(c, sql, &all, e)
			       : 0;

	*out = (struct sql_result){.rows = all.rows};
	for (size_t i = 0; i < all.n; i++) {
		const char **table = all.rows[i];

		if (replicate_is_selected(c->r, table[LISTED_NAME]) &&
		    (c->dialects[REPLICATE_TARGET] == NATIVE_SQLITE ||
		     table[LISTED_HAS_ROWS][0] == '1' ||
		     open_virtual(c, table[LISTED_NAME], NULL)))
			out->rows[out->n++] = table;
	}
	return rc;
}

int virtual_tables_list(struct copier *c, struct name_list *labels,
			struct err *e)
{
	struct sql_result all;
	const int rc = list_virtual(c, &all, e);

	for (size_t i = 0; i < all.n; i++)
		name_list_add(labels,
			      REPLICATE_TEXT(c->r, "virtual table %s",
					     all.rows[i][LISTED_NAME]),
			      &c->r->arena);
	return rc;
}

/* The connector describes only ordinary tables. */
static struct connector_column *untyped_column(struct copier *c,
					       const char *name)
{
	struct connector_column *column =
		arena_zero(&c->r->arena, 1, sizeof *column);

	*column = (struct connector_column){
		.name = name, .type = VALUE_NATIVE, .native = "sqlite:none"};
	return column;
}

/* -- to SQLite ------------------------------------------------------------- */
static int create_unless_exists(struct copier *c, const char *sql,
				struct err *e)
{
	struct err why = {0};
	const int rc = run_in_target(c, sql, &why);

	return rc && rc != ERR_EXISTS ? err_copy(e, &why) : 0;
}

/* SQLite attributes a shadow table by its name up to the last underscore. */
static int list_shadows(struct copier *c, const char *name,
			struct sql_result *out, struct err *e)
{
	return query_source(
		c,
		COPY_SQL(c, REPLICATE_SOURCE,
			 "SELECT name, t.sql FROM temp.pragma_table_list s "
			 "JOIN sqlite_schema t USING (name), "
			 "(SELECT {'%s'} || '_' AS prefix) "
			 "WHERE s.type = 'shadow' AND t.type = 'table' "
			 "AND substr(name, 1, length(prefix)) = prefix "
			 "AND NOT instr(substr(name, length(prefix) + 1), '_')",
			 name),
		out, e);
}

/* FTS3 creates one of its shadow tables only when it needs it. */
static int copy_shadow(struct copier *c, const char **shadow,
		       const char *read_only_reason, struct err *e)
{
	const char *name = shadow[LISTED_NAME];
	const char *quoted = COPY_SQL(c, REPLICATE_SOURCE, "{%s}", name);
	const struct table_pair pair = {.source = name, .target = name};
	struct copy_job *job = copy_job_new(c, name, quoted, quoted);
	struct sql_result columns = {0};
	int rc = query_source(
		c,
		COPY_SQL(c, REPLICATE_SOURCE,
			 "SELECT name FROM temp.pragma_table_info({'%s'})",
			 name),
		&columns, e);

	for (size_t i = 0; i < columns.n; i++) {
		const struct connector_column *column =
			untyped_column(c, columns.rows[i][0]);

		copy_job_add(c, job, column, column);
	}
	job->read_only_reason = read_only_reason;
	rc = rc ? rc : create_unless_exists(c, shadow[LISTED_SQL], e);
	rc = rc ? rc : table_kinds_adapt(c, &pair, job, e);
	return rc ? rc : copy_job_run(c, job, e);
}

static int copy_as_virtual(struct copier *c, const char **table,
			   uint64_t *n_rows, struct err *e)
{
	const char *name = table[LISTED_NAME];
	const char *quoted = COPY_SQL(c, REPLICATE_SOURCE, "{%s}", name);
	struct sql_result shadows = {0}, count;
	int rc = create_unless_exists(c, table[LISTED_SQL], e);

	rc = rc ? rc : list_shadows(c, name, &shadows, e);
	if (rc || !shadows.n)
		return rc;
	/* An index shows the rows of its content table, which are there by now.
	 */
	const bool is_ours = table[LISTED_HAS_ROWS][0] != '1' ||
			     copier_claim(c, name, quoted);

	for (size_t i = 0; rc == 0 && i < shadows.n; i++)
		rc = copy_shadow(c, shadows.rows[i],
				 is_ours ? NULL : COPY_UNCLAIMED, e);
	/* A contentless FTS4 table cannot be counted. */
	if (rc == 0 &&
	    query_source(
		    c, REPLICATE_TEXT(c->r, "SELECT count(*) FROM %s", quoted),
		    &count, NULL) == 0)
		*n_rows = strtoull(count.rows[0][0], NULL, 10);
	return rc;
}

/* -- to another product ---------------------------------------------------- */
/* Lists the names and declared types. Applications join a full-text table by
 * its rowid, and FTS4 hides the column of its language. */
static int list_plain_columns(struct copier *c, const char *name,
			      struct sql_result *out, struct err *e)
{
	return query_source(
		c,
		COPY_SQL(
			c, REPLICATE_SOURCE,
			"WITH c AS (SELECT * FROM temp.pragma_table_xinfo({'%s'})) "
			"SELECT 'rowid', 'INT' "
			"WHERE (SELECT type FROM c WHERE cid = 0) <> 'INT' "
			"AND 'rowid' NOT IN (SELECT lower(name) FROM c) "
			"UNION ALL SELECT name, iif(hidden, 'INT', type) FROM c "
			"WHERE NOT hidden "
			"OR name NOT IN ({'%s'}, 'docid', 'rank', '__langid')",
			name, name),
		out, e);
}

static int choose_plain_type(struct copier *c, const char *table,
			     const char **column, enum value_type *out,
			     struct err *e)
{
	struct sql_result binary;

	*out = strcmp(column[1], "INT") == 0    ? VALUE_INT64
	       : strcmp(column[1], "REAL") == 0 ? VALUE_F64
						: VALUE_TEXT;
	if (*out != VALUE_TEXT)
		return 0;
	const int rc = query_source(
		c,
		COPY_SQL(c, REPLICATE_SOURCE,
			 "SELECT 1 FROM {%s} WHERE typeof({%s}) = 'blob' "
			 "OR (%d AND instr({%s}, char(0))) LIMIT 1",
			 table, column[0],
			 c->dialects[REPLICATE_TARGET] == NATIVE_POSTGRES,
			 column[0]),
		&binary, e);

	if (rc == 0 && binary.n)
		*out = VALUE_BYTES;
	return rc;
}

/* The first column is the rowid, or its alias. */
static int create_plain(struct copier *c, const struct copy_job *job,
			struct sql_result columns, struct err *e)
{
	const enum native_kind dialect = c->dialects[REPLICATE_TARGET];
	struct sql s = {0};
	int rc = 0;

	sql_add(&s, "CREATE TABLE IF NOT EXISTS %s (", job->into);
	for (size_t i = 0; rc == 0 && i < columns.n; i++) {
		enum value_type type;

		rc = choose_plain_type(c, job->name, columns.rows[i], &type, e);
		sql_comma(&s, i);
		sql_quote(&s, columns.rows[i][0], writer_quote(dialect));
		sql_add(&s, " %s%s", contract_home(dialect, type),
			i == 0 && type == VALUE_INT64 ? " PRIMARY KEY" : "");
	}
	sql_add(&s, ")");
	rc = rc ? rc : run_in_target(c, s.text, e);
	sql_free(&s);
	return rc;
}

static int copy_as_plain(struct copier *c, const char *name, uint64_t *n_rows,
			 struct err *e)
{
	const struct replicate_side *side = &c->r->sides[REPLICATE_TARGET];
	const char *into = writer_path(
		&side->writer, COPY_SQL(c, REPLICATE_TARGET, "{%s}", name));
	const struct table_pair pair = {.source = name, .target = into};
	struct copy_job *job = copy_job_new(
		c, name, COPY_SQL(c, REPLICATE_SOURCE, "{%s}", name), into);
	struct connector_schema target;
	struct sql_result columns;

	if (list_plain_columns(c, name, &columns, e) ||
	    create_plain(c, job, columns, e) ||
	    side->url.kind->describe(&side->target, into, &c->r->arena, &target,
				     e))
		return e->code;
	for (size_t i = 0; i < columns.n; i++) {
		const char *column = columns.rows[i][0];
		const struct connector_column *described =
			copy_column_find(&target, column);

		if (!described)
			return err_set(e, ERR_SCHEMA,
				       "column %s does not exist in the target",
				       column);
		copy_job_add(c, job, untyped_column(c, column), described);
	}
	if (!copier_claim(c, name, into))
		job->read_only_reason = COPY_UNCLAIMED;
	if (table_kinds_adapt(c, &pair, job, e) || copy_job_run(c, job, e))
		return e->code;
	*n_rows = job->digest.n_rows;
	return 0;
}

int virtual_tables_copy(struct copier *c)
{
	struct sql_result all;
	struct err failure = {0};
	int rc = 0;

	if (list_virtual(c, &all, &failure))
		return copier_report(c, "virtual tables", 0, &failure);
	for (size_t i = 0; rc == 0 && i < all.n; i++) {
		const char *name = all.rows[i][LISTED_NAME];
		uint64_t n_rows = 0;
		struct err e = {0};

		if (open_virtual(c, name, &e))
			(void)err_wrap(&e, "cannot open the virtual table");
		else if (c->dialects[REPLICATE_TARGET] == NATIVE_SQLITE)
			(void)copy_as_virtual(c, all.rows[i], &n_rows, &e);
		else
			(void)copy_as_plain(c, name, &n_rows, &e);
		rc = copier_report(c, name, n_rows, &e);
	}
	return rc;
}
