/* The connector's table, and what needs no handle. */
#include "connectors/interface/connector.h"

#include <stdio.h>

#include "base/arena.h"
#include "connectors/common/constraint/check_constraint.h"
#include "connectors/common/fence/ddl_fence.h"
#include "connectors/common/types/contract.h"
#include "connectors/mysql/alter.h"
#include "connectors/mysql/apply.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/checkpoint.h"
#include "connectors/mysql/client.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/measure.h"
#include "connectors/mysql/objects.h"
#include "connectors/mysql/preflight.h"
#include "connectors/mysql/primary.h"
#include "connectors/mysql/reader.h"
#include "connectors/mysql/schema.h"
#include "connectors/mysql/session_pool.h"
#include "connectors/mysql/sql.h"
#include "connectors/mysql/standby.h"
#include "connectors/mysql/swap.h"
#include "proto/definition.pb-c.h"

/* A session for one call. */
struct visit {
	struct my_options options;
	struct my_session session;
	struct sql ddl_guard;
};

/* Gives back the result of the call. */
static int end_visit(struct visit *v, int result)
{
	my_session_release(&v->session);
	sql_free(&v->ddl_guard);
	my_options_clear(&v->options);
	return result;
}

static int open_visit(struct visit *v, const struct connector_target *t,
		      bool may_reuse, struct err *e)
{
	const struct my_session_spec spec = {.options = &v->options,
					     .name = "synod"};

	*v = (struct visit){0};
	int error = my_options_read(&v->options, t, e);
	if (!error)
		error = may_reuse ? my_session_acquire(&v->session, &spec, e)
				  : my_primary_open(&v->session, &spec, e);
	if (!error)
		error = my_primary_settle(&v->session, &v->options, e);
	return error ? end_visit(v, error) : 0;
}

static int begin_visit(struct visit *v, const struct connector_target *t,
		       struct err *e)
{
	return open_visit(v, t, false, e);
}

static int mysql_test(const struct connector_target *t, char *text, size_t cap,
		      struct err *e)
{
	char line[256];
	struct visit v;

	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	error = my_session_text(&v.session,
				"SELECT CONCAT(VERSION(), ', database ', "
				"DATABASE(), ', account ', CURRENT_USER(), "
				"IF(@@read_only, ', read only', ''))",
				line, sizeof line, e);
	if (!error)
		snprintf(text, cap, "%s %s%s",
			 my_flavour_name(&v.session.flavour), line,
			 mysql_get_ssl_cipher(v.session.conn) ? ", TLS" : "");
	return end_visit(&v, error);
}

/* The upper bits of UUID_SHORT() are the time at which the server started.
 * The first line is the same for all of its databases. */
static int mysql_identify(const struct connector_target *t, char *text,
			  size_t cap, struct err *e)
{
	struct visit v;
	const int error = begin_visit(&v, t, e);

	return error ? error
		     : end_visit(
			       &v,
			       my_session_text(
				       &v.session,
				       "SELECT CONCAT_WS(' ', "
				       "UUID_SHORT() >> 24, @@server_id, "
				       "@@port, @@hostname, '\n', DATABASE())",
				       text, cap, e));
}

static void mysql_measure(const struct connector_target *t,
			  struct source_cost *cost)
{
	struct visit v = {0};
	const bool is_open = cost->n_tables && !begin_visit(&v, t, NULL);

	my_measure_source(is_open ? &v.session : NULL, &v.options, cost);
	(void)end_visit(&v, 0);
}

static int mysql_round_trip(const struct connector_target *t, int64_t *us,
			    struct err *e)
{
	struct visit v;

	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	*us = INT64_MAX;
	for (int i = 0; !error && i < CONNECTOR_ROUND_TRIPS; i++) {
		const int64_t from_us = connector_now_us();

		error = my_session_run(&v.session, "SELECT 1", e);
		const int64_t took_us = connector_now_us() - from_us;

		if (took_us < *us)
			*us = took_us;
	}
	return end_visit(&v, error);
}

/* Nobody can log in before the owner has given it its password. What else it
 * needs, it has to see something of the database to tell. */
static const char *mysql_account(const struct connector_target *t,
				 struct arena *arena)
{
	const char *text = NULL;
	struct my_options o;

	if (my_options_read(&o, t, NULL))
		return NULL;
	text = my_sql_print(
		arena,
		"CREATE USER IF NOT EXISTS {'%s'}@'%%' ACCOUNT LOCK; GRANT "
		"SELECT ON {%s}.* TO {'%s'}@'%%'; -- then: ALTER USER "
		"{'%s'}@'%%' IDENTIFIED BY '...' ACCOUNT UNLOCK;",
		o.user, o.database, o.user, o.user);
	my_options_clear(&o);
	return text;
}

/* Who has rights on columns alone is not shown them. */
static void read_ties(struct my_session *s, const struct my_schema_table *t,
		      struct connector_schema *out)
{
	struct value_buf made_by = {0};

	if (my_schema_statement(s, t, &made_by, NULL) == 0)
		check_constraint_read(out, (const char *)made_by.data);
	value_buf_free(&made_by);
}

/* This reads rows, so it uses the standby if there is a usable one. */
static void find_orphans(struct visit *v, const struct my_schema_table *t,
			 struct arena *arena, struct connector_schema *out)
{
	const struct my_session_spec spec = {.options = &v->options,
					     .name = "synod"};
	struct my_standby s = {0};
	struct err why = {0};
	const bool has_standby =
		standby_is_available(&v->options.standby) &&
		my_standby_open(&s, &spec, &v->session, &why) == 0 &&
		my_standby_await(&s, CONNECTOR_QUICK_MS, &why) == 0;

	my_foreign_verify(has_standby ? &s.session : &v->session, t, arena,
			  out);
	my_standby_close(&s);
}

static int describe_table(struct visit *v, struct connector_look *l,
			  struct arena *arena, struct err *e)
{
	struct my_session *s = &v->session;
	struct connector_schema *out = &l->schema;
	struct my_schema_table table;

	int error = my_schema_read(s, l->name, arena, &table, e);
	if (!error && l->wants_keys)
		error = my_foreign_describe(s, &table, arena, out, e);
	if (error)
		return error;
	if (l->wants_orphans)
		find_orphans(v, &table, arena, out);
	struct my_number_source source;
	int rc = my_numbers_source(s, &table, &source, e);
	if (rc < 0)
		return rc;
	out->table = table.path;
	out->n = table.n;
	out->id = table.created_s;
	out->tells_before = true;
	out->columns = arena_alloc(arena, (table.n + 1) * sizeof *out->columns);
	for (size_t i = 0; i < table.n; i++) {
		const struct my_schema_column *c = &table.columns[i];
		out->columns[i] = my_schema_describe(c);
		out->columns[i].is_counted |= c->is_key && rc > 0;
	}
	read_ties(s, &table, out);
	return 0;
}

static int mysql_describe(const struct connector_target *t, const char *name,
			  struct arena *arena, struct connector_schema *out,
			  struct err *e)
{
	struct visit v;

	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	struct connector_look look = {.name = name};
	error = describe_table(&v, &look, arena, e);
	if (!error)
		*out = look.schema;
	return end_visit(&v, error);
}

static int mysql_describe_all(const struct connector_target *t,
			      struct connector_look *looks, size_t n,
			      struct arena *arena, struct err *e)
{
	struct visit v;

	/* A plan looks for orphans table by table. */
	int error = open_visit(&v, t, n > 0 && looks[0].wants_orphans, e);
	if (error)
		return error;
	struct name_list names = {0};

	for (size_t i = 0; i < n; i++)
		name_list_add(&names, looks[i].name, arena);
	error = my_catalog_begin(&v.session, names, e);
	for (size_t i = 0; i < n && !error; i++) {
		struct err why = {0};
		describe_table(&v, &looks[i], arena, &why);
		error = connector_looked(&looks[i], arena, &why);
		if (error)
			*e = why;
	}
	return end_visit(&v, error);
}

static int mysql_tables(const struct connector_target *t, struct arena *arena,
			const char **names, size_t max, struct err *e)
{
	struct visit v;

	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	int n = my_schema_list(&v.session, arena, names, max, e);
	return end_visit(&v, n);
}

static const char *mysql_refuses(const struct connector_column *column,
				 enum value_type type, const char *native)
{
	return contract_refuses(NATIVE_MARIADB, column, type, native);
}

/* p lacks what a visit gives. */
static int visit_to_check(const struct connector_target *t,
			  struct my_preflight p, struct err *e)
{
	struct visit v;

	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	p.session = &v.session;
	p.options = &v.options;
	p.type = t->connection->type;
	error = my_catalog_begin_task(&v.session, p.tables, p.n, e);
	if (error)
		return end_visit(&v, error);
	return end_visit(&v, p.are_new ? my_preflight_server(&p, e)
				       : my_preflight_check(&p, e));
}

static int mysql_check(const struct connector_target *t,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	const struct my_preflight p = {
		.tables = tables, .n = n, .findings = out};

	return visit_to_check(t, p, e);
}

static int mysql_check_new(const struct connector_target *t,
			   const struct connector_table *tables, size_t n,
			   struct connector_findings *out, struct err *e)
{
	const struct my_preflight p = {
		.tables = tables, .n = n, .are_new = true, .findings = out};

	return visit_to_check(t, p, e);
}

static int mysql_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	const struct fence_owner task = {.cluster = t->cluster,
					 .task = task_id};
	struct visit v;

	/* A capture leaves nothing behind: the binlog is the server's. */
	if (task_kind(task_id) == TASK_CAPTURE)
		return 0;
	int error = begin_visit(&v, t, e);
	if (error)
		return error;
	error = my_checkpoint_forget(&v.session, &v.options, &task, e);
	return end_visit(&v, error);
}

/* Without a checkpoint table, no owner can have taken over. */
static int begin_ddl_visit(struct visit *v, const struct connector_target *t,
			   struct err *e)
{
	struct sql table = {0};
	bool has_checkpoints = false;
	int error = begin_visit(v, t, e);

	if (error || !ddl_fence_applies(t))
		return error;
	error = my_checkpoint_exists(&v->session, &v->options, &has_checkpoints,
				     e);
	if (error || !has_checkpoints)
		return error ? end_visit(v, error) : 0;
	my_sql_add(&table, "{%s.%s}", my_options_schema(&v->options),
		   MY_CHECKPOINT_TABLE);
	ddl_fence_add_guard(&v->ddl_guard, t, table.text);
	sql_free(&table);
	v->session.ddl_guard = v->ddl_guard.text;
	return 0;
}

static int mysql_alter(const struct connector_target *t,
		       const struct connector_alter *a, struct err *e)
{
	struct visit v;

	int error = begin_ddl_visit(&v, t, e);
	if (error)
		return error;
	error = my_alter(&v.session, a, e);
	return end_visit(&v, error);
}

/* Each attempt waits a second for its lock; between two the application goes
 * on. */
static void run_ddl(struct visit *v,
		    const struct connector_statement *statement, struct err *e)
{
	enum { ATTEMPTS = 3, PAUSE_MS = 500 };
	struct my_session *s = &v->session;

	for (int i = 1;; i++) {
		const int rc =
			statement->locked_sql
				? my_swap_run(s, &v->options, statement, e)
				: my_alter_statement(s, statement, e);

		if (rc != ERR_BUSY || i == ATTEMPTS)
			return;
		*e = (struct err){0};
		if (my_session_wait(s, PAUSE_MS, e) < 0)
			return;
	}
}

static int mysql_run(const struct connector_target *t,
		     struct connector_statement *list, size_t n,
		     struct arena *arena, struct err *e)
{
	struct visit v;

	int error = begin_ddl_visit(&v, t, e);
	if (error)
		return error;
	error = my_alter_begin(&v.session, e);
	for (size_t i = 0; i < n && !error; i++) {
		struct err why = {0};
		if (connector_skips(list, i))
			continue;
		run_ddl(&v, &list[i], &why);
		error = connector_ran(&list[i], arena, &why);
		if (error)
			*e = why;
	}
	return end_visit(&v, error);
}

static int mysql_read_schema(const struct connector_target *t,
			     const struct schema_query *q,
			     struct schema_model *out, struct err *e)
{
	struct visit v;
	const int error = begin_visit(&v, t, e);

	return error ? error
		     : end_visit(&v, my_objects_read(&v.session, q, out, e));
}

#define CONNECTOR(of)                                                          \
	{                                                                      \
		.type = (of), .options = my_options_list, .test = mysql_test,  \
		.round_trip = mysql_round_trip, .account = mysql_account,      \
		.describe = mysql_describe,                                    \
		.describe_all = mysql_describe_all, .tables = mysql_tables,    \
		.refuses = mysql_refuses, .check = mysql_check,                \
		.measure = mysql_measure, .forget = mysql_forget,              \
		.kind = NATIVE_MARIADB, .identify = mysql_identify,            \
		.capture.forwards_echoes = true,                               \
		.capture.open = my_capture_open,                               \
		.capture.start = my_capture_start,                             \
		.capture.poll = my_capture_poll,                               \
		.capture.confirm = my_capture_confirm,                         \
		.capture.figures = my_capture_figures,                         \
		.capture.interrupt = my_capture_interrupt,                     \
		.capture.close = my_capture_close,                             \
		.capture.leave_tail = my_capture_leave_tail,                   \
		.capture.take_over = my_capture_take_over,                     \
		.capture.skipped_checkpoints = my_capture_skipped_checkpoints, \
		.capture.leave_gap = my_capture_leave_gap,                     \
		.capture.place_batch = my_capture_place_batch,                 \
		.capture.healing = my_capture_healing,                         \
		.capture.catch_up = my_capture_catch_up,                       \
		.capture.owes = my_capture_owes,                               \
		.capture.has_loaded = my_capture_has_loaded,                   \
		.capture.probe = my_capture_probe,                             \
		.read.open = my_reader_open, .read.turn = my_reader_turn,      \
		.read.next = my_reader_next, .read.find = my_reader_find,      \
		.read.find_locked = my_reader_find_locked,                     \
		.read.open_beside = my_reader_open_beside,                     \
		.apply.sql.open_reader = my_apply_open_reader,                 \
		.apply.abort = my_apply_rollback,                              \
		.apply.load.is_independent = my_apply_is_independent,          \
		.apply.load.count_spare_sessions = my_apply_count_spare,       \
		.read.referrers = my_reader_referrers,                         \
		.read.check_keys = my_reader_check_keys,                       \
		.read.find_by = my_reader_find_by,                             \
		.read.seek = my_reader_seek, .read.select = my_reader_select,  \
		.read.checksum_start = my_reader_checksum_start,               \
		.read.checksum_finish = my_reader_checksum_finish,             \
		.read.allow_standby = my_reader_allow_standby,                 \
		.read.estimate = my_reader_estimate,                           \
		.read.interrupt = my_reader_interrupt,                         \
		.read.close = my_reader_close, .apply.open = my_apply_open,    \
		.apply.submit = my_apply_write,                                \
		.apply.references.list_dependencies = my_apply_refer,          \
		.apply.references.is_referenced = my_apply_is_referred,        \
		.apply.references.list_foreign_keys = my_apply_referrers,      \
		.traits = {.has_transactions = true,                           \
			   .undoes_calls = true,                               \
			   .has_replica_mode = true,                           \
			   .stores_checkpoint = true,                          \
			   .tells_inserts = true,                              \
			   .tells_generated = true},                           \
		.meters = {[METER_SLOW_TRIGGERS] = true,                       \
			   [METER_SLOW_PLAN_FAILED] = true,                    \
			   [METER_SLOW_REJECTED_ROW] = true},                  \
		.apply.local_changes.has_marks = my_apply_has_marks,           \
		.apply.local_changes.list_checkpoints =                        \
			my_apply_list_checkpoints,                             \
		.apply.local_changes.is_captured = my_apply_is_told,           \
		.apply.local_changes.side_effects = my_apply_side_effects,     \
		.apply.monitor.checkpoint = my_apply_checkpoint,               \
		.apply.monitor.look = my_apply_look,                           \
		.apply.monitor.find = my_apply_find,                           \
		.apply.monitor.count = my_apply_count,                         \
		.apply.monitor.count_writes = my_apply_count_writes,           \
		.apply.sql.run = my_apply_statement,                           \
		.apply.sql.check_key_ranges = my_apply_numbers,                \
		.apply.commit = my_apply_commit,                               \
		.apply.interrupt = my_apply_interrupt,                         \
		.apply.close = my_apply_close, .alter.check = mysql_check_new, \
		.alter.read = mysql_read_schema,                               \
		.alter.column_type = my_alter_type,                            \
		.alter.column = mysql_alter, .alter.run = mysql_run,           \
		.sql = &my_client,                                             \
	}

const struct connector connector_mariadb = CONNECTOR("mariadb");
const struct connector connector_mysql = CONNECTOR("mysql");
