#include "node/ctl/replicate/copy_job.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/digest.h"
#include "connectors/common/value/canonical.h"

enum {
	/* PostgreSQL's and SQLite's limit, with a margin. */
	STATEMENT_BYTES_MAX = 999 * 1000 * 1000,
	PACKET_HEADER_BYTES = 16,
	ROW_ARENA_BYTES = 16384,
	PROGRESS_ROWS = 4096,
};

/* -- the sessions ---------------------------------------------------------- */
int copier_query(struct copier *c, size_t side, const char *sql,
		 struct sql_result *out, struct err *e)
{
	return sql_client_query(&c->sessions[side], sql, &c->r->arena, out, e);
}

/* Foreign keys must neither cascade nor dictate an order. Within one product,
 * the target also takes what only a lax session could write to the source. The
 * comparison finds any value that this alters. */
static int prepare_target(struct copier *c, struct err *e)
{
	struct sql_client *target = &c->sessions[REPLICATE_TARGET];
	const enum native_kind dialect = c->dialects[REPLICATE_TARGET];
	const bool is_lax = dialect == c->dialects[REPLICATE_SOURCE];
	struct sql_result packet;

	c->statement_bytes_max = STATEMENT_BYTES_MAX;
	if (dialect == NATIVE_POSTGRES) {
		/* Without the privilege, foreign keys stay in force. */
		(void)sql_client_run(
			target, "SET session_replication_role = replica", NULL);
		return 0;
	}
	if (dialect == NATIVE_SQLITE)
		return sql_client_run(
			target,
			REPLICATE_TEXT(c->r,
				       "PRAGMA foreign_keys = 0; "
				       "PRAGMA ignore_check_constraints = %d",
				       is_lax),
			e);
	int rc = sql_client_run(
		target,
		is_lax ? "SET foreign_key_checks = 0, "
			 "sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES' "
			 "/*M! , check_constraint_checks = 0 */"
		       : "SET foreign_key_checks = 0",
		e);

	rc = rc ? rc
		: copier_query(c, REPLICATE_TARGET,
			       "SELECT @@max_allowed_packet", &packet, e);
	if (rc == 0)
		c->statement_bytes_max = strtoull(packet.rows[0][0], NULL, 10) -
					 PACKET_HEADER_BYTES;
	return rc;
}

int copier_open(struct copier *c)
{
	struct err e = {0};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < REPLICATE_SIDES; i++)
		rc = replicate_connect(c->r, &c->r->sides[i], &c->sessions[i]);
	if (rc == 0 && prepare_target(c, &e))
		return ctl_error(c->r->c, e.code, "run the command again",
				 "cannot set up a session in the target: %s",
				 e.text);
	return rc;
}

struct copier copier_of(struct replicate *r)
{
	struct copier c = {.r = r};

	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		c.dialects[i] = r->sides[i].writer.dialect;
	return c;
}

void copier_close(struct copier *c)
{
	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		sql_client_close(&c->sessions[i]);
}

int copier_report(struct copier *c, const char *name, uint64_t n_rows,
		  const struct err *outcome)
{
	struct copied_tables *all = &c->results;
	struct arena *arena = &c->r->arena;

	/* The list doubles whenever its length is a power of two. */
	if (!(all->n & (all->n - 1)))
		all->list = arena_widen(arena, all->list, all->n,
					all->n ? all->n : 1, sizeof *all->list);
	all->list[all->n++] = (struct copied_table){
		name, n_rows,
		outcome->code ? arena_strdup(arena, outcome->text) : NULL};
	if (!outcome->code)
		return 0;
	copier_close(c);
	return copier_open(c);
}

static bool has_rows(struct copier *c, const char *rows)
{
	struct sql_result first;

	/* If the query fails, so will the copy. */
	return copier_query(
		       c, REPLICATE_TARGET,
		       REPLICATE_TEXT(c->r, "SELECT 1 FROM %s LIMIT 1", rows),
		       &first, NULL) == 0 &&
	       first.n;
}

bool copier_claim(struct copier *c, const char *name, const char *rows)
{
	struct replicate *r = c->r;
	const char *key = REPLICATE_TEXT(r, "copies %s", name);

	if (json_object_get(r->state, key))
		return true;
	if (has_rows(c, rows))
		return false;
	json_object_set_new(r->state, key, json_true());
	return replicate_save_state(r, r->phase) == 0;
}

/* -- planning -------------------------------------------------------------- */
struct copy_job *copy_job_new(struct copier *c, const char *name,
			      const char *source, const char *target)
{
	struct copy_job *job = arena_zero(&c->r->arena, 1, sizeof *job);

	*job = (struct copy_job){
		.name = name, .rows = {source, target}, .into = target};
	return job;
}

struct copy_column *copy_job_add(struct copier *c, struct copy_job *job,
				 const struct connector_column *source,
				 const struct connector_column *target)
{
	const size_t n = job->n_columns++;

	/* The list doubles whenever its length is a power of two. */
	if (!(n & (n - 1)))
		job->columns = arena_widen(&c->r->arena, job->columns, n,
					   n ? n : 1, sizeof *job->columns);
	struct copy_column *column = &job->columns[n];

	*column = copy_column_pair(
		(struct contract_side){c->dialects[REPLICATE_SOURCE], source},
		(struct contract_side){c->dialects[REPLICATE_TARGET], target});
	column->source_sql =
		COPY_SQL(c, REPLICATE_SOURCE, "{%s}", source->name);
	column->target_sql =
		COPY_SQL(c, REPLICATE_TARGET, "{%s}", target->name);
	return column;
}

/* -- one pass over the rows of one side ------------------------------------ */
struct copy_pass {
	struct copier *c;
	const struct copy_job *job;
	size_t side;
	bool is_writing;
	struct copy_digest digest;
	uint64_t *column_sums; /* to name a column that differs; or NULL */
	struct sql batch, row;
	struct value_buf encoding;
	struct arena arena; /* of one row */
};

static const struct sql_codec *codec_of(const struct copier *c, size_t side)
{
	return c->sessions[side].driver->codec;
}

static uint64_t digest_cell(struct copy_pass *p, const struct value *v)
{
	const struct value canonical = canonical_value(v, &p->arena);

	/* The rest of a raw value names the product that it was read from. */
	if (v->state == VALUE_RAW)
		return digest64(value_odd_body(v).data, value_odd_body(v).len);
	p->encoding.len = 0;
	value_write(&p->encoding, &canonical);
	return digest64_seed(p->encoding.data, p->encoding.len, 1);
}

static int flush_batch(struct copy_pass *p, struct err *e)
{
	if (!p->batch.len)
		return 0;
	const int rc = sql_client_run(&p->c->sessions[REPLICATE_TARGET],
				      p->batch.text, e);

	sql_clear(&p->batch);
	return rc;
}

static void begin_batch(struct copy_pass *p)
{
	const struct copy_job *job = p->job;

	sql_add(&p->batch, "INSERT INTO %s (", job->into);
	for (size_t i = 0; i < job->n_columns; i++) {
		sql_comma(&p->batch, i);
		sql_quote(&p->batch, job->columns[i].target.column->name,
			  writer_quote(p->c->dialects[REPLICATE_TARGET]));
	}
	sql_add(&p->batch, ")%s VALUES ",
		p->c->dialects[REPLICATE_TARGET] == NATIVE_POSTGRES
			? " OVERRIDING SYSTEM VALUE"
			: "");
}

static int write_row(struct copy_pass *p, struct err *e)
{
	const size_t max = p->c->statement_bytes_max;
	const size_t len = p->batch.len + p->row.len + sizeof ", ()";

	if ((len > COPY_BATCH_BYTES || len > max) && flush_batch(p, e))
		return e->code;
	if (!p->job->n_columns &&
	    p->c->dialects[REPLICATE_TARGET] != NATIVE_MARIADB) {
		sql_add(&p->batch, "INSERT INTO %s DEFAULT VALUES;",
			p->job->into);
		return 0;
	}
	if (p->batch.len)
		sql_put(&p->batch, ", ", 2);
	else
		begin_batch(p);
	sql_put(&p->batch, "(", 1);
	sql_put(&p->batch, p->row.text, p->row.len);
	sql_put(&p->batch, ")", 1);
	sql_clear(&p->row);
	if (p->batch.len <= max)
		return 0;
	return err_set(
		e, ERR_LIMIT,
		"a row needs a statement of %zu bytes, but the target allows %zu%s",
		p->batch.len, max,
		max == STATEMENT_BYTES_MAX ? "" : "; raise max_allowed_packet");
}

static int take_cell(struct copy_pass *p, size_t i, const struct sql_row *row,
		     struct value *v, struct err *e)
{
	const struct copy_column *column = &p->job->columns[i];
	const struct bytes cell = {(const uint8_t *)row->values[i],
				   row->lengths[i]};
	const struct sql_codec *codec = codec_of(p->c, p->side);

	*v = (struct value){.state = VALUE_NULL};
	if (p->is_writing)
		sql_comma(&p->row, i);
	if (!cell.data) {
		if (p->is_writing)
			sql_add(&p->row, "%s", column->null_sql);
		return 0;
	}
	if (p->side == REPLICATE_TARGET)
		return codec->read(&column->target, cell, &p->arena, v, e);
	int rc = codec->read(&column->source, cell, &p->arena, v, e);

	rc = rc ? rc : copy_column_convert(column, v, &p->arena, e);
	if (rc || !p->is_writing)
		return rc;
	return codec_of(p->c, REPLICATE_TARGET)
		->write(&p->row, &column->target, v, e);
}

static void show_pass(struct copy_pass *p)
{
	replicate_show_progress(
		p->c->r,
		schema_text(&p->arena, "%s %s: %" PRIu64 " rows",
			    p->is_writing ? "Copying" : "Verifying",
			    p->job->name, p->digest.n_rows),
		COPY_PROGRESS_MS);
}

static int take_row(void *ctx, const struct sql_row *row, struct err *e)
{
	struct copy_pass *p = ctx;
	uint64_t digest = 0;

	arena_clear(&p->arena);
	for (size_t i = 0; i < p->job->n_columns; i++) {
		const char *name = p->job->columns[i].source.column->name;
		struct value v;

		if (take_cell(p, i, row, &v, e))
			return err_wrap(
				e, schema_text(&p->arena, "column %s", name));
		const uint64_t cell = digest_cell(p, &v);

		if (p->column_sums)
			p->column_sums[i] += cell;
		digest = digest64_seed(&cell, sizeof cell, digest);
	}
	p->digest.sum += digest;
	if (++p->digest.n_rows % PROGRESS_ROWS == 0)
		show_pass(p);
	return p->is_writing ? write_row(p, e) : 0;
}

static int run_pass(struct copy_pass *p, struct err *e)
{
	const bool is_source = p->side == REPLICATE_SOURCE;
	struct sql query = {0};

	sql_add(&query, "SELECT %s", p->job->n_columns ? "" : "1");
	for (size_t i = 0; i < p->job->n_columns; i++) {
		const struct copy_column *column = &p->job->columns[i];

		sql_comma(&query, i);
		codec_of(p->c, p->side)
			->select(&query,
				 is_source ? &column->source : &column->target,
				 is_source ? column->source_sql
					   : column->target_sql);
	}
	sql_add(&query, " FROM %s", p->job->rows[p->side]);
	sql_init(&p->row);
	arena_init(&p->arena, ROW_ARENA_BYTES);
	int rc = sql_client_visit(&p->c->sessions[p->side], query.text,
				  (struct sql_visitor){take_row, p}, e);

	rc = rc ? rc : flush_batch(p, e);
	sql_free(&query);
	sql_free(&p->batch);
	sql_free(&p->row);
	value_buf_free(&p->encoding);
	arena_free(&p->arena);
	return rc;
}

/* -- running --------------------------------------------------------------- */
static int compare_passes(const struct copy_pass *source,
			  const struct copy_pass *target, struct err *e)
{
	const struct copy_job *job = source->job;

	if (source->digest.n_rows != target->digest.n_rows)
		return err_set(e, ERR_DATA,
			       "the source has %" PRIu64
			       " rows, but the target has %" PRIu64,
			       source->digest.n_rows, target->digest.n_rows);
	for (size_t i = 0; i < job->n_columns; i++)
		if (source->column_sums[i] != target->column_sums[i])
			return err_set(
				e, ERR_DATA,
				"column %s: the target does not return the source's values",
				job->columns[i].source.column->name);
	if (source->digest.sum != target->digest.sum)
		return err_set(e, ERR_DATA, "the target's rows differ");
	return 0;
}

static bool is_written(const struct copier *c, const struct copy_job *job)
{
	return !job->read_only_reason && !c->is_comparing;
}

static int begin_job(struct copier *c, const struct copy_job *job,
		     struct err *e)
{
	struct sql_client *session = &c->sessions[REPLICATE_TARGET];
	const char *rows = job->rows[REPLICATE_TARGET];
	/* The ARCHIVE engine rejects every DELETE, even in an empty table. */
	const bool must_clear = is_written(c, job) && has_rows(c, rows);
	const int rc =
		sql_client_run(session,
			       c->dialects[REPLICATE_TARGET] == NATIVE_SQLITE
				       ? "BEGIN IMMEDIATE"
				       : "BEGIN",
			       e);

	if (rc || !must_clear)
		return rc;
	return sql_client_run(
		session,
		job->clear_sql ? job->clear_sql
			       : REPLICATE_TEXT(c->r, "DELETE FROM %s", rows),
		e);
}

int copy_job_run(struct copier *c, struct copy_job *job, struct err *e)
{
	struct sql_client *session = &c->sessions[REPLICATE_TARGET];
	struct copy_pass passes[REPLICATE_SIDES];
	struct copy_pass *source = &passes[REPLICATE_SOURCE];
	struct copy_pass *target = &passes[REPLICATE_TARGET];

	for (size_t i = 0; i < REPLICATE_SIDES; i++)
		passes[i] = (struct copy_pass){
			.c = c,
			.job = job,
			.side = i,
			.column_sums = arena_zero(&c->r->arena, job->n_columns,
						  sizeof(uint64_t))};
	source->is_writing = is_written(c, job);
	int rc = begin_job(c, job, e);

	rc = rc ? rc : run_pass(source, e);
	rc = rc ? rc : run_pass(target, e);
	if (rc == 0 && compare_passes(source, target, e))
		return job->read_only_reason
			       ? err_wrap(e, job->read_only_reason)
			       : e->code;
	rc = rc ? rc : sql_client_run(session, "COMMIT", e);
	if (rc == 0) {
		job->digest = source->digest;
		job->next = c->verified;
		c->verified = job;
	}
	return rc;
}

int copy_job_recheck(struct copier *c, const struct copy_job *job,
		     struct err *e)
{
	struct copy_pass p = {.c = c, .job = job, .side = REPLICATE_SOURCE};
	const int rc = run_pass(&p, e);

	/* Every value that was copied could be converted. */
	if (rc && rc != ERR_DATA)
		return rc;
	if (rc || p.digest.n_rows != job->digest.n_rows ||
	    p.digest.sum != job->digest.sum)
		return err_set(e, ERR_CHANGED, "its rows have changed");
	return 0;
}
