#include "connectors/mysql/standby.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/backoff.h"
#include "connectors/mysql/fetch.h"
#include "connectors/mysql/gtid.h"
#include "proto/definition.pb-c.h"

enum { STANDBY_ARENA_BYTES = 4096 };

/* What one look has read of a server. */
struct server_state {
	const char *id; /* MariaDB: server_id; MySQL: server_uuid */
	/* The primary's binlog ends here; the replica has applied it so far. */
	uint64_t place;
	const char *gtids;
	const char *history; /* MariaDB: gtid_binlog_state */
};

struct standby_look {
	struct my_standby *standby;
	const char *name; /* of the standby, for messages */
	bool is_mariadb;
	struct server_state primary, replica;
	const char *source_id; /* of the server that the replica follows */
	struct arena arena;
};

/* -- sessions and marks ---------------------------------------------------- */
int my_standby_open(struct my_standby *s, const struct my_session_spec *spec,
		    struct my_session *primary, struct err *e)
{
	const struct my_options there = my_options_of_standby(spec->options);
	/* A load must not hold up the capture for long, and has the primary. */
	const struct my_session_spec quick = {.options = &there,
					      .bell = spec->bell,
					      .name = spec->name,
					      .is_quick = true};

	*s = (struct my_standby){.primary = primary, .options = spec->options};
	if (my_session_open(&s->session, &quick, e))
		return err_wrap(e, "standby");
	if (s->session.flavour.is_mariadb == primary->flavour.is_mariadb)
		return 0;
	const char *product = my_flavour_name(&s->session.flavour);

	my_session_close(&s->session);
	return err_set(e, ERR_INVALID,
		       "standby %.200s is %s, but the primary is %s; "
		       "name a replica of the same product in option standby",
		       spec->options->standby.text, product,
		       my_flavour_name(&primary->flavour));
}

static void clear_standby_mark(struct standby_mark *m)
{
	free(m->gtids);
	*m = (struct standby_mark){0};
}

void my_standby_forget_marks(struct my_standby *s)
{
	clear_standby_mark(&s->passed);
	clear_standby_mark(&s->pending);
}

void my_standby_close(struct my_standby *s)
{
	my_standby_forget_marks(s);
	my_session_close(&s->session);
	*s = (struct my_standby){0};
}

int my_standby_give_up(struct my_standby *s, const struct err *why,
		       struct err *e)
{
	const bool is_at_fault =
		why->code != ERR_CLOSED && !s->primary->is_broken;

	if (is_at_fault)
		standby_rest(&s->options->standby, why);
	my_standby_close(s);
	return is_at_fault ? 0 : err_copy(e, why);
}

/* -- the replica's settings ------------------------------------------------ */
/* A server has only some of these. MySQL shows a Boolean as ON or OFF. */
static const struct {
	const char *name, *value;
} replica_settings[] = {
	{"gtid_mode", "ON"},
	{"replica_skip_errors", "OFF"},
	{"slave_skip_errors", "OFF"},
	{"replicate_events_marked_for_skip", "REPLICATE"},
	{"slave_run_triggers_for_rbr", "NO"},
};

static int check_replica_setting(const struct standby_look *l, const char *name,
				 const char *value, struct err *e)
{
	if (strcasecmp(name, "read_only") == 0 && strcasecmp(value, "OFF") == 0)
		return err_set(
			e, ERR_INVALID,
			"standby %.200s is not read-only; if it was promoted, "
			"list it in option host; otherwise set read_only = ON there",
			l->name);
	for (size_t i = 0;
	     i < sizeof replica_settings / sizeof *replica_settings; i++)
		if (strcasecmp(name, replica_settings[i].name) == 0 &&
		    strcasecmp(value, replica_settings[i].value) != 0)
			return err_set(
				e, ERR_INVALID,
				"standby %.200s has %s = %.50s, so it may differ from the primary; "
				"use a replica with %s = %s",
				l->name, name, value, name,
				replica_settings[i].value);
	return 0;
}

static int check_replica_settings(const struct standby_look *l, struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r = NULL;

	sql_add(&sql,
		"SHOW GLOBAL VARIABLES WHERE variable_name IN ('read_only'");
	for (size_t i = 0;
	     i < sizeof replica_settings / sizeof *replica_settings; i++)
		sql_add(&sql, ", '%s'", replica_settings[i].name);
	sql_add(&sql, ")");
	int error = my_session_query(&l->standby->session, sql.text, &r, e);

	sql_free(&sql);
	if (error)
		return err_wrap(e, "standby");
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(r));)
		if (row[0] && row[1])
			error = check_replica_setting(l, row[0], row[1], e);
	mysql_free_result(r);
	return error;
}

/* -- the replica's status -------------------------------------------------- */
/* Returns the first of two columns that the row has, or "". */
static const char *find_status(MYSQL_RES *r, MYSQL_ROW row, const char *name,
			       const char *other_name)
{
	const MYSQL_FIELD *fields = mysql_fetch_fields(r);

	for (unsigned i = 0; i < mysql_num_fields(r); i++)
		if (row[i] && (strcasecmp(fields[i].name, name) == 0 ||
			       strcasecmp(fields[i].name, other_name) == 0))
			return row[i];
	return "";
}

/* Many replicas, such as those of Amazon RDS, ignore some system tables. */
static bool is_harmless_filter(const char *column, const char *list)
{
	static const char system[] = "mysql";
	const size_t len = sizeof system - 1;

	if (list[0] && !strstr(column, "_Ignore_"))
		return false;
	for (const char *at = list; *at; at += strspn(at, ", ")) {
		if (strncmp(at, system, len) != 0 ||
		    (at[len] && at[len] != '.' && at[len] != ','))
			return false;
		at += strcspn(at, ",");
	}
	return true;
}

static int check_replica_filters(const struct standby_look *l, MYSQL_RES *r,
				 MYSQL_ROW row, struct err *e)
{
	static const char prefix[] = "Replicate_";
	const MYSQL_FIELD *fields = mysql_fetch_fields(r);

	for (unsigned i = 0; i < mysql_num_fields(r); i++)
		if (strncmp(fields[i].name, prefix, sizeof prefix - 1) == 0 &&
		    row[i] && !is_harmless_filter(fields[i].name, row[i]))
			return err_set(
				e, ERR_INVALID,
				"standby %.200s has a replication filter (%s: %.100s); "
				"use a replica without filters",
				l->name, fields[i].name, row[i]);
	return 0;
}

static int take_replica_status(struct standby_look *l, MYSQL_RES *r,
			       struct err *e)
{
	MYSQL_ROW row = mysql_fetch_row(r);

	if (!row || mysql_num_rows(r) > 1)
		return err_set(
			e, ERR_INVALID,
			"standby %.200s %s; "
			"name a replica of the primary in option standby",
			l->name,
			row ? "replicates from several sources"
			    : "is not a replica");
	const char *receiver =
		find_status(r, row, "Slave_IO_Running", "Replica_IO_Running");
	const char *applier =
		find_status(r, row, "Slave_SQL_Running", "Replica_SQL_Running");

	if (strcmp(receiver, "Yes") != 0 || strcmp(applier, "Yes") != 0)
		return err_set(e, ERR_BUSY,
			       "standby %.200s is not replicating; "
			       "see SHOW REPLICA STATUS there",
			       l->name);
	l->source_id = arena_strdup(
		&l->arena,
		l->is_mariadb
			? find_status(r, row, "Master_Server_Id", "")
			: find_status(r, row, "Master_UUID", "Source_UUID"));
	(void)my_position_order(
		find_status(r, row, "Relay_Master_Log_File", ""),
		strtoull(find_status(r, row, "Exec_Master_Log_Pos", ""), NULL,
			 10),
		&l->replica.place);
	return check_replica_filters(l, r, row, e);
}

static int read_replica_status(struct standby_look *l, struct err *e)
{
	struct my_session *session = &l->standby->session;
	MYSQL_RES *r = NULL;

	if (my_session_query(session,
			     my_flavour_replica_status(&session->flavour), &r,
			     e))
		return err_wrap(e, "standby");
	const int error = take_replica_status(l, r, e);

	mysql_free_result(r);
	return error;
}

/* -- GTIDs ----------------------------------------------------------------- */
/* The query returns the ID, the GTIDs and the history. */
static int read_server_state(struct my_session *session, const char *sql,
			     struct arena *arena, struct server_state *out,
			     struct err *e)
{
	const char **texts[] = {&out->id, &out->gtids, &out->history};
	MYSQL_RES *r = NULL;
	const int error = my_session_query(session, sql, &r, e);
	MYSQL_ROW row = error ? NULL : mysql_fetch_row(r);

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		*texts[i] = arena_strdup(arena, row && row[i] ? row[i] : "");
	mysql_free_result(r);
	return error;
}

static int read_replica(struct standby_look *l, struct err *e)
{
	int error = read_replica_status(l, e);

	if (!error)
		error = check_replica_settings(l, e);
	if (!error &&
	    read_server_state(
		    &l->standby->session,
		    l->is_mariadb
			    ? "SELECT @@server_id, @@gtid_current_pos, @@gtid_binlog_state"
			    : "SELECT @@server_uuid, @@GLOBAL.gtid_executed, ''",
		    &l->arena, &l->replica, e))
		return err_wrap(e, "standby");
	return error;
}

/* MySQL logs a transaction before it adds it to gtid_executed. In between, it
 * is in gtid_owned, as "UUID:NUMBER#THREAD". So that is read first. */
static const char primary_mysql_sql[] =
	"SET @synod_owned = REGEXP_REPLACE(@@GLOBAL.gtid_owned, '#[0-9]+', ''); "
	"SELECT @@server_uuid, CONCAT_WS(',', NULLIF(@synod_owned, ''), "
	"NULLIF(@@GLOBAL.gtid_executed, '')), ''";

/* The GTIDs are read after the place, so they cover everything before it. */
static int read_primary(struct standby_look *l, struct err *e)
{
	struct my_session *session = l->standby->primary;
	struct fetch_place at = {0};
	const int error = my_fetch_place(session, &at, e);

	if (error)
		return error;
	if (!my_position_order(at.file, at.pos, &l->primary.place))
		return err_set(
			e, ERR_INVALID,
			"the primary's binlog file %.200s has no sequence number; "
			"remove option standby",
			at.file);
	return read_server_state(
		session,
		l->is_mariadb
			? "SELECT @@server_id, @@gtid_binlog_pos, @@gtid_binlog_state"
			: primary_mysql_sql,
		&l->arena, &l->primary, e);
}

/* Of MySQL: sets *out to the GTIDs of `a` that `b` lacks. */
static int subtract_gtids(struct standby_look *l, const char *a, const char *b,
			  const char **out, struct err *e)
{
	char text[128];

	if (my_session_text(&l->standby->session,
			    my_sql_print(&l->arena,
					 "SELECT GTID_SUBTRACT({'%s'}, {'%s'})",
					 a, b),
			    text, sizeof text, e))
		return err_wrap(e, "standby");
	text[strcspn(text, ",")] = 0;
	*out = arena_strdup(&l->arena, text);
	return 0;
}

/* Of MariaDB: returns a GTID of the list that the primary lacks, or "". With a
 * server_id other than 0, only the GTIDs of that server count. */
static const char *find_errant_gtid(struct standby_look *l, const char *list,
				    uint64_t server_id)
{
	struct gtid_set history, set;
	const char *found = "";

	my_gtid_parse_state(&history, l->primary.history);
	my_gtid_parse_state(&set, list);
	for (size_t i = 0; i < set.n && !found[0]; i++) {
		struct binlog_gtid *g = &set.list[i];

		if ((!server_id || g->server == server_id) &&
		    !my_gtid_reaches(&history, &(struct gtid_set){g, 1}))
			found = my_sql_print(&l->arena, "%u-%u-%" PRIu64,
					     g->domain, g->server, g->seq);
	}
	my_gtid_free(&history);
	my_gtid_free(&set);
	return found;
}

/* The replica was read before the primary, so it cannot be ahead. */
static int check_replica_history(struct standby_look *l, struct err *e)
{
	const char *errant = "";

	if (strcmp(l->source_id, l->primary.id) != 0 ||
	    (l->is_mariadb && l->replica.place > l->primary.place))
		return err_set(
			e, ERR_INVALID,
			"standby %.200s replicates from another server; "
			"name a direct replica of the primary in option standby",
			l->name);
	if (l->is_mariadb) {
		errant = find_errant_gtid(l, l->replica.history,
					  strtoull(l->replica.id, NULL, 10));
		if (!errant[0])
			errant = find_errant_gtid(l, l->replica.gtids, 0);
	} else if (subtract_gtids(l, l->replica.gtids, l->primary.gtids,
				  &errant, e)) {
		return e->code;
	}
	if (!errant[0])
		return 0;
	return err_set(
		e, ERR_INVALID,
		"standby %.200s has an errant transaction, which the primary lacks (GTID %s); "
		"rebuild the replica",
		l->name, errant);
}

/* Of MariaDB: has `applied` reached `wanted` in each of its domains? */
static bool has_reached_gtids(const char *applied, const char *wanted)
{
	struct gtid_set have, want;
	size_t n_reached = 0;

	my_gtid_parse_state(&have, applied);
	my_gtid_parse_state(&want, wanted);
	for (size_t i = 0; i < want.n; i++)
		for (size_t j = 0; j < have.n; j++)
			n_reached +=
				have.list[j].domain == want.list[i].domain &&
				have.list[j].seq >= want.list[i].seq;
	const bool has_reached = n_reached == want.n;

	my_gtid_free(&have);
	my_gtid_free(&want);
	return has_reached;
}

/* Returns 1, 0 or an error. MariaDB needs both measures: it applies domains out
 * of order, and without gtid_strict_mode a domain's numbers can decrease. */
static int has_passed_mark(struct standby_look *l, const struct standby_mark *m,
			   struct err *e)
{
	const char *missing = "";

	if (l->is_mariadb)
		return l->replica.place >= m->place &&
		       has_reached_gtids(l->replica.gtids, m->gtids);
	const int error =
		subtract_gtids(l, m->gtids, l->replica.gtids, &missing, e);

	return error ? error : !missing[0];
}

/* -- looking --------------------------------------------------------------- */
static int fail_behind(const struct my_standby *s, int64_t wait_ms,
		       struct err *e)
{
	return err_set(e, ERR_BUSY,
		       "standby %.200s is more than %d s behind the primary; "
		       "see SHOW REPLICA STATUS there",
		       s->options->standby.text, (int)(wait_ms / 1000));
}

static int advance_marks(struct standby_look *l, struct err *e)
{
	struct my_standby *s = l->standby;

	s->end_place = l->primary.place;
	if (!s->pending.gtids)
		s->pending = (struct standby_mark){
			.place = l->primary.place,
			.gtids = mem_strdup(l->primary.gtids),
			.at_ms = wait_now_ms()};
	const int rc = has_passed_mark(l, &s->pending, e);

	if (rc < 0)
		return rc;
	if (rc == 0)
		return wait_now_ms() - s->pending.at_ms > STANDBY_LAG_MS
			       ? fail_behind(s, STANDBY_LAG_MS, e)
			       : 0;
	clear_standby_mark(&s->passed);
	s->passed = s->pending;
	s->pending = (struct standby_mark){0};
	return 0;
}

int my_standby_look(struct my_standby *s, struct err *e)
{
	struct standby_look l = {.standby = s,
				 .name = s->options->standby.text,
				 .is_mariadb = s->session.flavour.is_mariadb};

	arena_init(&l.arena, STANDBY_ARENA_BYTES);
	int error = read_replica(&l, e);

	if (!error)
		error = read_primary(&l, e);
	if (!error)
		error = check_replica_history(&l, e);
	if (!error)
		error = advance_marks(&l, e);
	arena_free(&l.arena);
	return error;
}

int my_standby_await(struct my_standby *s, int64_t wait_ms, struct err *e)
{
	const int64_t end_ms = wait_now_ms() + wait_ms;

	for (int64_t pause_ms = 1;;
	     pause_ms = backoff_next(1, STANDBY_LOOK_MS_MAX, pause_ms)) {
		int rc = my_standby_look(s, e);

		if (rc || s->passed.gtids)
			return rc;
		if (wait_now_ms() > end_ms)
			return fail_behind(s, wait_ms, e);
		rc = my_session_wait(&s->session, pause_ms, e);
		if (rc < 0)
			return rc;
	}
}

/* -- tables ---------------------------------------------------------------- */
static bool has_same_columns(const struct connector_table *t,
			     const struct my_schema_table *a,
			     const struct my_schema_table *b)
{
	for (size_t i = 0; i < t->side->n_columns; i++) {
		const struct my_schema_column *x =
			my_schema_find(a, t->side->columns[i]);
		const struct my_schema_column *y =
			my_schema_find(b, t->side->columns[i]);

		if (x && (!y || strcmp(x->native, y->native) != 0))
			return false;
	}
	return true;
}

int my_standby_check_table(struct my_standby *s,
			   const struct connector_table *t, struct err *e)
{
	const char *name = t->side->table;
	struct my_schema_table ours, theirs;
	struct arena arena;

	arena_init(&arena, STANDBY_ARENA_BYTES);
	int error = my_schema_read(s->primary, name, &arena, &ours, e);

	if (!error && my_schema_read(&s->session, name, &arena, &theirs, e))
		error = err_wrap(e, "standby");
	if (!error && (strcmp(ours.engine, theirs.engine) != 0 ||
		       !has_same_columns(t, &ours, &theirs)))
		error = err_set(
			e, ERR_SCHEMA,
			"table %s has other columns or another engine on standby %.200s; "
			"compare SHOW CREATE TABLE on both servers",
			name, s->options->standby.text);
	arena_free(&arena);
	return error;
}
