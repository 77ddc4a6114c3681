#include "connectors/postgres/session.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/common/fence/ddl_fence.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/failure.h"
#include "connectors/postgres/sql.h"

/* Each text form that we read or write depends on one of these, and each can
 * be set by the customer for a role or a database. What comes with the start
 * of the session wins over both. Nothing is compiled (jit): that takes longer
 * than any statement of ours, and where ways to read a table are priced out of
 * reach (set_planner in apply.c) the server would do it for each. */
static const char settings[] =
	"-c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=3 "
	"-c bytea_output=hex -c standard_conforming_strings=on "
	"-c lc_monetary=C -c xmloption=content -c array_nulls=on "
	"-c row_security=off -c statement_timeout=0 "
	"-c lock_timeout=5000 -c idle_in_transaction_session_timeout=10000 "
	"-c default_transaction_isolation=read\\ committed "
	"-c default_transaction_deferrable=off -c wal_sender_timeout=60000 "
	"-c jit=off";
/* The server ends a session that does not read its result, so that a frozen
 * node loses its table locks and its snapshot. A replication stream holds
 * neither, and is left unread on purpose while the log is full. */
static const char unread_setting[] = " -c tcp_user_timeout=10000";

/* libpq ends its messages with a newline, and they may have several lines. */
static int fail_text(int code, const char *what, const char *text,
		     struct err *e)
{
	char line[ERR_TEXT_MAX];

	snprintf(line, sizeof line, "%s", text ? text : "");
	for (char *at = line; *at; at++)
		if (*at == '\n' || *at == '\t')
			*at = ' ';
	size_t len = strlen(line);
	while (len && line[len - 1] == ' ')
		line[--len] = 0;
	return err_set(e, code, "%s%s%s", what, what[0] ? ": " : "", line);
}

static int wait_for_server(struct session *s, short events, int64_t wait_ms,
			   struct err *e)
{
	struct pollfd socket = {PQsocket(s->conn), events, 0};

	return wait_for_socket(&socket, s->bell, wait_ms, e);
}

int pg_session_wait(struct session *s, bool wants_write, int64_t wait_ms,
		    struct err *e)
{
	return wait_for_server(s, wants_write ? POLLIN | POLLOUT : POLLIN,
			       wait_ms, e);
}

/* -- opening --------------------------------------------------------------- */
static void start_connection(struct session *s, const struct session_spec *spec,
			     const char *host, const char *password)
{
	const struct options *o = spec->options;
	const char *commit = strcmp(o->synchronous_commit, "auto") == 0
				     ? "on"
				     : o->synchronous_commit;
	char options[sizeof settings + sizeof unread_setting + 128];
	const char *keys[24], *values[24];
	size_t n = 0;
#define PUT(key, value) (keys[n] = (key), values[n] = (value), n++)

	/* A database that takes no writes may have been frozen for a move: what
	 * was written until then is still told, and nothing else comes in. */
	snprintf(options, sizeof options, "%s%s%s%s%s -c synchronous_commit=%s",
		 settings, spec->has_own_path ? "" : " -c search_path=",
		 spec->kind == SESSION_REPLICATION ? "" : unread_setting,
		 spec->has_own_zone ? "" : " -c timezone=UTC",
		 spec->is_local ? " -c default_transaction_read_only=off" : "",
		 spec->is_local ? "local" : commit);
	PUT("host", host);
	PUT("port", o->port);
	PUT("dbname", o->database);
	PUT("user", o->user);
	if (password)
		PUT("password", password);
	PUT("sslmode", o->sslmode);
	if (o->ca[0])
		PUT("sslrootcert", o->ca);
	/* libpq ignores empty values. */
	PUT("sslcert", o->login.cert);
	PUT("sslkey", o->login.key);
	PUT("channel_binding", o->channel_binding);
	PUT("application_name", spec->name);
	PUT("options", options);
	PUT("client_encoding", "UTF8");
	/* A peer that vanished without a word. */
	PUT("keepalives_idle", "5");
	PUT("keepalives_interval", "2");
	PUT("keepalives_count", "3");
	PUT("tcp_user_timeout", "10000");
	/* Of several, the first that answers may be a standby. */
	if (strchr(o->host, ','))
		PUT("target_session_attrs", "primary");
	if (spec->kind == SESSION_REPLICATION)
		PUT("replication", "database");
	keys[n] = values[n] = NULL;
#undef PUT
	s->conn = PQconnectStartParams(keys, values, 0);
	CHECK(s->conn);
	/* Only so a failed log in tells its SQLSTATE. */
	(void)PQsetErrorVerbosity(s->conn, PQERRORS_VERBOSE);
}

static const char pooler_way[] =
	"this is a connection pooler (PgBouncer), but Synod needs dedicated "
	"sessions; set host and port to the server itself";

static const char client_cert_way[] = "set options cert and key to a client "
				      "certificate that the server trusts";

/* What the text of a failed log in means; a server that speaks another language
 * is known by the SQLSTATE. The first part that it holds decides. way: what to
 * do about it, or NULL. */
static const struct failed_login {
	const char *part;
	int code;
	const char *way;
} failed_logins[] = {
	{"certificate verify failed", ERR_TLS,
	 "set option ca to the file of the CA that signed the server's "
	 "certificate"},
	{"root certificate file", ERR_TLS,
	 "set option ca to a file on this node with the CA that signed the "
	 "server's certificate"},
	{"does not match host name", ERR_TLS,
	 "option host must match a name in the server's certificate"},
	{"server does not support SSL", ERR_TLS,
	 "enable ssl on the server, or set tls: prefer"},
	{" 28P01: ", ERR_PERMISSION,
	 "the server rejected the user name or password; correct the password "
	 "secret, or create the role if it does not exist"},
	{"requires a valid client certificate", ERR_TLS, client_cert_way},
	{"alert unknown ca", ERR_TLS, client_cert_way},
	{"private key file", ERR_TLS,
	 "option key must name the key of cert, in a file with mode 0600, or "
	 "0640 if root owns it"},
	{"channel binding", ERR_TLS,
	 "channel_binding: require needs TLS and a SCRAM password"},
	{"certificate", ERR_TLS, NULL},
	{"SSL error", ERR_TLS, NULL},
	{"no password supplied", ERR_PERMISSION,
	 "the server requires a password; add password: secret://NAME to the "
	 "connection"},
	{"authentication failed", ERR_PERMISSION, NULL},
	/* Behind all that ends a log in over TLS: with tls: prefer libpq then
	 * tries without, and a server that wants TLS says this. */
	{"no encryption", ERR_TLS,
	 "allow this node in the server's pg_hba.conf; if it requires TLS, set "
	 "tls: verify-full and ca"},
	{"no pg_hba.conf entry", ERR_PERMISSION,
	 "allow this node in the server's pg_hba.conf"},
	{"permission denied", ERR_PERMISSION, NULL},
	{"must be superuser or replication role", ERR_PERMISSION, NULL},
	{" 28000: ", ERR_PERMISSION, NULL},
	{" 42501: ", ERR_PERMISSION, NULL},
	{" 3D000: ", ERR_INVALID, NULL},
	{" 55000: database \"", ERR_INVALID, NULL},
	{"sslmode", ERR_INVALID, NULL},
	{"unsupported startup parameter", ERR_INVALID, pooler_way},
};

/* Where in its source the server failed is nothing to an operator. */
static void drop_locations(char *text)
{
	for (char *at; (at = strstr(text, "\nLOCATION:  "));) {
		const char *end = at + 1 + strcspn(at + 1, "\n");
		memmove(at, end, strlen(end) + 1);
	}
}

static int fail_open(struct session *s, const char *host, struct err *e)
{
	enum { N = sizeof failed_logins / sizeof *failed_logins };
	char text[4 * ERR_TEXT_MAX], whole[5 * ERR_TEXT_MAX];
	size_t i = 0;

	(void)snprintf(text, sizeof text, "%s", PQerrorMessage(s->conn));
	drop_locations(text);
	while (i < N && !strstr(text, failed_logins[i].part))
		i++;
	if (i == N)
		return fail_text(ERR_NETWORK, host, text, e);
	const char *way = failed_logins[i].way;
	char *next_try = strstr(strstr(text, failed_logins[i].part),
				"\nconnection to server ");
	/* It would speak of pg_hba.conf, where nothing is wrong. */
	if (next_try && failed_logins[i].code == ERR_PERMISSION)
		*next_try = '\0';
	/* What to do comes first: the server's words may be long. */
	snprintf(whole, sizeof whole, "%s%s%s", way ? way : "", way ? ": " : "",
		 text);
	return fail_text(failed_logins[i].code, host, whole, e);
}

static int connect_wait(struct session *s, const char *host, struct err *e)
{
	int64_t end_ms = wait_now_ms() + s->silent_ms;
	PostgresPollingStatusType want = PGRES_POLLING_WRITING;

	while (PQstatus(s->conn) != CONNECTION_BAD) {
		int n = wait_for_server(
			s, want == PGRES_POLLING_READING ? POLLIN : POLLOUT,
			end_ms - wait_now_ms(), e);
		if (n < 0)
			return n;
		if (n == 0)
			return err_set(e, ERR_TIMEOUT,
				       "%s did not respond within %d s", host,
				       (int)(s->silent_ms / 1000));
		want = PQconnectPoll(s->conn);
		if (want == PGRES_POLLING_OK)
			return 0;
		if (want == PGRES_POLLING_FAILED)
			break;
	}
	return fail_open(s, host, e);
}

/* The server shall look whether we are still there while it works, which
 * Windows and some others refuse, and not end a session that has nothing to do,
 * or a stream in the middle of a large transaction; not in `options`, because
 * older servers do not know these settings. */
static int set_newer(struct session *s, struct err *e)
{
	enum { IDLE_VERSION = 140000, TRANSACTION_VERSION = 170000 };
	static const char format[] =
		"set client_connection_check_interval = %d; set "
		"idle_session_timeout = 0%s";
	const int version = PQserverVersion(s->conn);
	const char *more = version >= TRANSACTION_VERSION
				   ? "; set transaction_timeout = 0"
				   : "";
	struct err why = {0};

	if (version < IDLE_VERSION)
		return 0;
	int error = pg_session_runf(s, &why, format, 1000, more);
	if (error == ERR_DATA)
		return pg_session_runf(s, e, format, 0, more);
	return error ? err_set(e, error, "%s", why.text) : 0;
}

/* A pooler that is told to ignore `options` lets us in without our settings,
 * and hands what we set later to its other clients. */
static int check_own(struct session *s, const char *host, struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_session_query(s, "show search_path", &r, e);

	if (error)
		return error;
	const bool is_own = PQntuples(r) == 1 && PQgetlength(r, 0, 0) == 0;

	PQclear(r);
	return is_own ? 0 : err_set(e, ERR_INVALID, "%s: %s", host, pooler_way);
}

/* A server without an encoding would look for UTF-8 in what was never said to
 * be any, and end the session at the first text that is none. */
static int set_encoding(struct session *s, struct err *e)
{
	const char *name = PQparameterStatus(s->conn, "server_encoding");

	return name && strcmp(name, "SQL_ASCII") == 0
		       ? pg_session_run(s, "set client_encoding to 'SQL_ASCII'",
					e)
		       : 0;
}

static void ignore_notice(void *ctx, const PGresult *r)
{
}

int pg_session_open_at(struct session *s, const struct session_spec *spec,
		       const struct session_host *at, struct err *e)
{
	*s = (struct session){.bell = spec->bell, .silent_ms = at->wait_ms};
	char *password = NULL;
	int error = sql_login_prepare(&spec->options->login, &password, e);

	if (error)
		return error;
	start_connection(s, spec, at->name, password);
	option_wipe(password);
	error = connect_wait(s, at->name, e);
	s->silent_ms = CONNECTOR_CALL_MS;
	(void)PQsetErrorVerbosity(s->conn, PQERRORS_DEFAULT);
	if (!error && PQsetnonblocking(s->conn, 1) != 0)
		error = fail_text(ERR_SYSTEM, "non-blocking",
				  PQerrorMessage(s->conn), e);
	if (!error)
		PQsetNoticeReceiver(s->conn, ignore_notice, NULL);
	if (!error && spec->kind != SESSION_REPLICATION && !spec->has_own_path)
		error = check_own(s, at->name, e);
	if (!error)
		error = set_encoding(s, e);
	if (!error)
		error = set_newer(s, e);
	if (error)
		pg_session_close(s);
	return error;
}

int pg_session_reset(struct session *s, struct err *e)
{
	s->silent_ms = CONNECTOR_QUICK_MS;
	int error = pg_session_run(s, "reset role; reset all", e);

	s->silent_ms = CONNECTOR_CALL_MS;
	if (!error)
		error = set_encoding(s, e);
	return error ? error : set_newer(s, e);
}

void pg_session_close(struct session *s)
{
	if (s->conn)
		PQfinish(s->conn);
	pg_catalog_end(s);
	PQclear(s->deferred);
	free(s->denied);
	free(s->denied_in);
	*s = (struct session){0};
}

bool pg_session_is_open(const struct session *s)
{
	return s->conn != NULL;
}

/* -- calls ----------------------------------------------------------------- */
int pg_session_flush(struct session *s, struct err *e)
{
	for (;;) {
		int left = PQflush(s->conn);
		if (left == 0)
			return 0;
		if (left < 0)
			return fail_text(ERR_NETWORK, "send",
					 PQerrorMessage(s->conn), e);
		int n = pg_session_wait(s, true, s->silent_ms, e);
		if (n < 0)
			return n;
		if (n == 0)
			return err_set(
				e, ERR_TIMEOUT,
				"the server has not accepted data for %d s",
				(int)(s->silent_ms / 1000));
		if (!PQconsumeInput(s->conn))
			return fail_text(ERR_NETWORK, "receive",
					 PQerrorMessage(s->conn), e);
	}
}

/* A server that works may work on, and somebody hears of it. */
static int wait_long(struct session *s, struct err *e)
{
	int64_t more_ms = s->silent_ms - CONNECTOR_CALL_MS;

	if (more_ms <= 0)
		return pg_session_wait(s, false, s->silent_ms, e);
	int n = pg_session_wait(s, false, CONNECTOR_CALL_MS, e);
	if (n == 0 && s->on_slow)
		s->on_slow(s->ctx);
	return n ? n : pg_session_wait(s, false, more_ms, e);
}

bool pg_session_has_state(const PGresult *r, const char *state)
{
	const char *is = PQresultErrorField(r, PG_DIAG_SQLSTATE);

	return is && strcmp(is, state) == 0;
}

static void note_denied(struct session *s, const PGresult *r)
{
	const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
	const char *text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
	const char *in = PQresultErrorField(r, PG_DIAG_CONTEXT);

	if (!state || !text || strcmp(state, "42501") != 0)
		return;
	free(s->denied);
	free(s->denied_in);
	s->denied = mem_strdup(text);
	s->denied_in = in ? mem_strdup(in) : NULL;
}

int pg_session_result(struct session *s, PGresult **out, struct err *e)
{
	while (PQisBusy(s->conn)) {
		int n = wait_long(s, e);
		if (n < 0)
			return n;
		if (n == 0)
			return err_set(e, ERR_TIMEOUT,
				       "the server has not responded for %d s",
				       (int)(s->silent_ms / 1000));
		if (!PQconsumeInput(s->conn))
			return fail_text(ERR_NETWORK, "receive",
					 PQerrorMessage(s->conn), e);
	}
	*out = PQgetResult(s->conn);
	note_denied(s, *out);
	return 0;
}

/* An ALTER has changed the result type of a prepared statement. It works again
 * in a new session. The SQLSTATE is too general, and the text is translated. */
static bool is_statement_stale(const PGresult *r)
{
	const char *function = PQresultErrorField(r, PG_DIAG_SOURCE_FUNCTION);

	return function && strcmp(function, "RevalidateCachedQuery") == 0;
}

/* RAISE can combine any SQLSTATE with any value. cluster/core/security/scrub.h
 * relies on this prefix unless the state is that of a rejected row. */
static const char *prefix_of_raise(const PGresult *r, const char *state)
{
	const char *function = PQresultErrorField(r, PG_DIAG_SOURCE_FUNCTION);

	return function && strcmp(function, "exec_stmt_raise") == 0 &&
			       pg_failure_code(state) != ERR_DATA
		       ? "raised by a function: "
		       : "";
}

static int fail_result(const PGresult *r, const char *what, const char *text,
		       struct err *e)
{
	const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
	const char *detail = PQresultErrorField(r, PG_DIAG_MESSAGE_DETAIL);
	char line[ERR_TEXT_MAX];

	if (text)
		detail = NULL;
	else
		text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
	snprintf(line, sizeof line, "%s%s%s%s%s%s%s", prefix_of_raise(r, state),
		 text ? text : PQresultErrorMessage(r), detail ? "; " : "",
		 detail ? detail : "", state ? " (" : "", state ? state : "",
		 state ? ")" : "");
	return fail_text(is_statement_stale(r) ? ERR_BUSY
					       : pg_failure_code(state),
			 what, line, e);
}

int pg_session_fail_row(const PGresult *r, const char *what, struct err *e)
{
	return fail_result(r, what, NULL, e);
}

/* Where a server names values: in the detail of a constraint (its text names
 * the constraint alone), behind the colon of a value that cannot be, and
 * wherever a function of the customer's likes. */
int pg_session_fail(const PGresult *r, const char *what, struct err *e)
{
	const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
	const char *text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
	char line[ERR_TEXT_MAX];

	if (pg_failure_code(state) != ERR_DATA || !text)
		return fail_result(r, what, NULL, e);
	if (strncmp(state, "23", 2) == 0 || strncmp(state, "44", 2) == 0)
		return fail_result(r, what, text, e);
	if (strncmp(state, "22", 2) != 0 && strncmp(state, "54", 2) != 0)
		return fail_result(
			r, what,
			"rejected by a trigger or function of the table", e);
	snprintf(line, sizeof line, "%.*s", (int)strcspn(text, ":"), text);
	return fail_result(r, what, line, e);
}

static bool is_good(const PGresult *r)
{
	ExecStatusType status = PQresultStatus(r);

	return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK ||
	       status == PGRES_EMPTY_QUERY || status == PGRES_COPY_BOTH;
}

/* All results of what was sent; the last good one is given. COPY has no end.
 */
static int collect_results(struct session *s, const char *what, PGresult **out,
			   struct err *e)
{
	PGresult *kept = NULL, *r;
	int error = pg_session_flush(s, e), failure = 0;

	s->sqlstate[0] = '\0';
	while (!error) {
		error = pg_session_result(s, &r, e);
		if (error || !r)
			break;
		if (!is_good(r)) {
			const char *state =
				PQresultErrorField(r, PG_DIAG_SQLSTATE);

			snprintf(s->sqlstate, sizeof s->sqlstate, "%s",
				 state ? state : "");
			failure = pg_session_fail(r, what, e);
			PQclear(r);
			continue;
		}
		PQclear(kept);
		kept = r;
		if (PQresultStatus(r) == PGRES_COPY_BOTH)
			break;
	}
	if (!error)
		error = failure;
	if (error || !out) {
		PQclear(kept);
		return error;
	}
	*out = kept;
	return 0;
}

int pg_session_settle(struct session *s, struct err *e)
{
	struct err why = {0};

	if (!s->is_deferring)
		return 0;
	s->is_deferring = false;
	const int error = collect_results(s, "", &s->deferred, &why);

	if (error == ERR_NETWORK || error == ERR_TIMEOUT || error == ERR_CLOSED)
		return err_set(e, error, "%s", why.text);
	return 0;
}

int pg_session_defer(struct session *s, const struct session_call *call,
		     struct err *e)
{
	const int error = pg_session_start(s, call, e);

	PQclear(s->deferred);
	s->deferred = NULL;
	s->is_deferring = error == 0;
	return error;
}

bool pg_session_is_ready(struct session *s)
{
	return !s->is_deferring || !PQconsumeInput(s->conn) ||
	       !PQisBusy(s->conn);
}

PGresult *pg_session_take_deferred(struct session *s)
{
	if (pg_session_settle(s, NULL))
		pg_session_close(s);
	PGresult *r = s->deferred;

	s->deferred = NULL;
	return r;
}

/* What failed, for people: the statement's beginning. */
static void name_statement(const char *sql, char *buf, size_t cap)
{
	snprintf(buf, cap, "%.60s%s", sql, strlen(sql) > 60 ? "..." : "");
}

/* Its name is its place among those that are cached. */
static void name_cached(size_t at, char name[16])
{
	snprintf(name, 16, "synod_%zu", at);
}

/* at: its place; n_cached: there is none left. */
static int cache_statement(struct session *s, const struct session_call *call,
			   const char *what, size_t *at, struct err *e)
{
	char name[16];

	for (*at = 0; *at < s->n_cached; (*at)++)
		if (s->cached[*at] == call->sql)
			return 0;
	if (s->n_cached == SESSION_CACHED_MAX)
		return 0;
	name_cached(*at, name);
	if (!PQsendPrepare(s->conn, name, call->sql, 0, NULL))
		return fail_text(ERR_NETWORK, what, PQerrorMessage(s->conn), e);
	int error = collect_results(s, what, NULL, e);
	if (!error)
		s->cached[s->n_cached++] = call->sql;
	return error;
}

int pg_session_call(struct session *s, const struct session_call *call,
		    PGresult **out, struct err *e)
{
	char what[80];
	const int broken = pg_session_settle(s, e);

	if (broken)
		return broken;
	name_statement(call->sql, what, sizeof what);
	if (!PQsendQueryParams(s->conn, call->sql, call->n, NULL, call->params,
			       NULL, NULL, 0))
		return fail_text(ERR_NETWORK, what, PQerrorMessage(s->conn), e);
	return collect_results(s, what, out, e);
}

int pg_session_start(struct session *s, const struct session_call *call,
		     struct err *e)
{
	const int broken = pg_session_settle(s, e);

	if (broken)
		return broken;
	if (!PQsendQueryParams(s->conn, call->sql, call->n, NULL, call->params,
			       NULL, NULL, 0))
		return fail_text(ERR_NETWORK,
				 "could not send a query to the server",
				 PQerrorMessage(s->conn), e);
	return pg_session_flush(s, e);
}

int pg_session_finish(struct session *s, const char *what, PGresult **out,
		      struct err *e)
{
	return collect_results(s, what, out, e);
}

int pg_session_call_cached(struct session *s, const struct session_call *call,
			   PGresult **out, struct err *e)
{
	char what[80], name[16];
	size_t at;
	const int broken = pg_session_settle(s, e);

	if (broken)
		return broken;
	name_statement(call->sql, what, sizeof what);
	int error = cache_statement(s, call, what, &at, e);
	if (error)
		return error;
	if (at == s->n_cached)
		return pg_session_call(s, call, out, e);
	name_cached(at, name);
	if (!PQsendQueryPrepared(s->conn, name, call->n, call->params, NULL,
				 NULL, 0))
		return fail_text(ERR_NETWORK, what, PQerrorMessage(s->conn), e);
	return collect_results(s, what, out, e);
}

int pg_session_query(struct session *s, const char *sql, PGresult **out,
		     struct err *e)
{
	return pg_session_call(s, &(struct session_call){.sql = sql}, out, e);
}

int pg_session_query_with(struct session *s, const char *sql, const char *text,
			  PGresult **out, struct err *e)
{
	return pg_session_call(s, &(struct session_call){sql, 1, {text}}, out,
			       e);
}

int pg_session_look(struct session *s, const char *sql, uint32_t oid,
		    PGresult **out, struct err *e)
{
	char text[16];
	const struct session_call call = {sql, 1, {text}};

	snprintf(text, sizeof text, "%u", oid);
	return pg_session_call_cached(s, &call, out, e);
}

/* An error names `sql`, which is the end of the request. */
static int run_request(struct session *s, const char *request, const char *sql,
		       struct err *e)
{
	char what[80];
	const int broken = pg_session_settle(s, e);

	if (broken)
		return broken;
	name_statement(sql, what, sizeof what);
	if (!PQsendQuery(s->conn, request))
		return fail_text(ERR_NETWORK, what, PQerrorMessage(s->conn), e);
	return collect_results(s, what, NULL, e);
}

int pg_session_run(struct session *s, const char *sql, struct err *e)
{
	return run_request(s, sql, sql, e);
}

int pg_session_run_ddl(struct session *s, const char *sql, struct err *e)
{
	struct sql request = {0};
	struct err why = {0};

	if (!s->ddl_guard)
		return pg_session_run(s, sql, e);
	/* The server accepts such a statement only as a request of its own. */
	const bool is_alone = strstr(sql, " CONCURRENTLY") != NULL;

	sql_add(&request, "%s; %s", s->ddl_guard, is_alone ? "" : sql);
	int error = run_request(s, request.text, sql, &why);

	sql_free(&request);
	if (error && strcmp(s->sqlstate, "21000") == 0)
		return ddl_fence_refuse(e);
	if (error)
		return err_copy(e, &why);
	return is_alone ? pg_session_run(s, sql, e) : 0;
}

static int count_rows(struct session *s, const struct session_call *call,
		      struct err *e)
{
	PGresult *r = NULL;

	int error = pg_session_call(s, call, &r, e);
	if (error)
		return error;
	int n = PQntuples(r);
	PQclear(r);
	return n;
}

int pg_session_count(struct session *s, const char *sql, struct err *e)
{
	return count_rows(s, &(struct session_call){.sql = sql}, e);
}

int pg_session_count_with(struct session *s, const char *sql, uint32_t oid,
			  struct err *e)
{
	char text[16];

	snprintf(text, sizeof text, "%u", oid);
	return count_rows(s, &(struct session_call){sql, 1, {text}}, e);
}

int pg_session_number(struct session *s, const char *sql, uint64_t *out,
		      struct err *e)
{
	PGresult *r = NULL;

	int error = pg_session_query(s, sql, &r, e);
	if (error)
		return error;
	*out = PQntuples(r) ? strtoull(PQgetvalue(r, 0, 0), NULL, 10) : 0;
	PQclear(r);
	return 0;
}

int pg_session_runf(struct session *s, struct err *e, const char *fmt, ...)
{
	struct sql sql = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&sql, &pg_sql_dialect, fmt, args);
	va_end(args);
	int error = pg_session_run(s, sql.text, e);
	sql_free(&sql);
	return error;
}

int pg_session_numberf(struct session *s, uint64_t *out, struct err *e,
		       const char *fmt, ...)
{
	struct sql sql = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&sql, &pg_sql_dialect, fmt, args);
	va_end(args);
	int error = pg_session_number(s, sql.text, out, e);
	sql_free(&sql);
	return error;
}
