/* PostgreSQL over TLS with a password, as it is run: certificates of a CA of
 * its own, scram-sha-256, hostssl only. Who answers is checked, what is wrong
 * says the way out, and the password is in no text and no log. */
#include "tests/it/connector/postgres_rig.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "bench/process.h"
#include "bench/work.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/unit/wire/certs.h"

#ifndef SYNODD_PATH
#error "the build says which synodd is tested"
#endif

static const char password[] = "pa55-of-the-role";
static const char wrong[] = "pa55-of-yesterday";

static struct certs certs;
static struct rig rig, copy;
static struct err why;

/* -- the server ------------------------------------------------------------ */
/* As pg_server.c chooses: it reads its key as that user. */
static void give_to_server(const char *path, mode_t mode)
{
	const struct passwd *user = getpwnam("postgres");

	if (!user)
		user = getpwnam("nobody");
	assert_int_equal(chmod(path, mode), 0);
	if (geteuid() == 0)
		assert_int_equal(chown(path, user->pw_uid, user->pw_gid), 0);
}

static void write_file(const char *path, const char *text)
{
	FILE *f = fopen(path, "we");

	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void must_super(const char *database, const char *sql)
{
	if (pg_server_run(postgres_rig_server(NULL), database, sql, &why))
		fail_msg("%s", why.text);
}

static void set_passwords(const char *to)
{
	char sql[160];

	snprintf(sql, sizeof sql,
		 "alter role role_tls password '%s'; "
		 "alter role role_copy password '%s'",
		 to, to);
	must_super("postgres", sql);
}

static int start_server(void **state)
{
	char conf[1024];

	certs_make(&certs);
	assert_int_equal(chmod(certs.dir, 0755), 0);
	certs_issue(&certs, "server", "localhost", "ca", 30);
	give_to_server(certs_path(&certs, "server.key"), 0600);
	write_file(certs_path(&certs, "hba"),
		   "local all all trust\n"
		   "hostssl all all 127.0.0.1/32 scram-sha-256\n");
	give_to_server(certs_path(&certs, "hba"), 0600);
	snprintf(conf, sizeof conf,
		 "ssl = on\nssl_cert_file = '%s'\nssl_key_file = '%s'\n"
		 "hba_file = '%s'\npassword_encryption = 'scram-sha-256'\n",
		 certs_path(&certs, "server.pem"),
		 certs_path(&certs, "server.key"), certs_path(&certs, "hba"));
	postgres_rig_server(conf);
	rig_open(&rig, "tls");
	rig_open(&copy, "copy");
	set_passwords(password);
	return 0;
}

static int stop_server(void **state)
{
	rig_close(&rig);
	rig_close(&copy);
	postgres_rig_end();
	certs_free(&certs);
	return 0;
}

/* -- the connector --------------------------------------------------------- */
static int get_secret(void *ctx, const char *reference, char *buf, size_t cap,
		      struct err *e)
{
	assert_string_equal(reference, "secret://pg");
	snprintf(buf, cap, "%s", (const char *)ctx);
	return 0;
}

/* What a definition says instead of, or beside, the options of the rig. */
struct login {
	const char *host, *tls, *ca, *password;
};

static void put(struct rig *r, const char *name, const char *value)
{
	size_t i = 0;

	while (i < r->connection.n_options &&
	       strcmp(r->options[i].name, name) != 0)
		i++;
	assert_true(i < sizeof r->options / sizeof *r->options);
	if (i == r->connection.n_options) {
		synod__definition__option__init(&r->options[i]);
		r->options[i].name = arena_strdup(&r->arena, name);
		r->option_list[i] = &r->options[i];
		r->connection.n_options++;
	}
	r->options[i].value = arena_strdup(&r->arena, value);
}

static int try_login(const struct login *l, char text[128])
{
	static char secret[64];
	static const struct connector_secrets port = {.ctx = secret,
						      .get = get_secret};

	snprintf(secret, sizeof secret, "%s", l->password);
	put(&rig, "host", l->host);
	put(&rig, "tls", l->tls);
	put(&rig, "ca", l->ca);
	put(&rig, "password", "secret://pg");
	rig.target.secrets = &port;
	why = (struct err){0};
	int rc = connector_postgres.test(&rig.target, text, 128, &why);
	assert_null(strstr(why.text, l->password));
	return rc;
}

static void test_verify_full_logs_in_and_captures(void **state)
{
	char text[128];
	/* The path of the CA is one of the node, and may be relative. */
	rig.target.base_dir = certs.dir;
	const struct login good = {"localhost", "verify-full", "ca.pem",
				   password};

	if (try_login(&good, text))
		fail_msg("%s", why.text);
	assert_non_null(strstr(text, ", TLS"));
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	rig_stop(&rig);
}

static void test_what_is_wrong_says_the_way_out(void **state)
{
	static const struct {
		struct login login;
		int code;
		const char *way;
	} cases[] = {
		{{"localhost", "verify-full", "foreign.pem", password},
		 ERR_TLS,
		 "set option ca to"},
		{{"localhost", "verify-full", "nowhere.pem", password},
		 ERR_TLS,
		 "set option ca to"},
		{{"127.0.0.1", "verify-full", "ca.pem", password},
		 ERR_TLS,
		 "host must match a name in the server's certificate"},
		{{"localhost", "disable", "ca.pem", password},
		 ERR_TLS,
		 "set tls: verify-full and ca"},
		{{"localhost", "verify-full", "ca.pem", wrong},
		 ERR_PERMISSION,
		 "the server rejected the user name or password"},
		{{"localhost", "prefer", "", wrong},
		 ERR_PERMISSION,
		 "the server rejected the user name or password"},
	};
	char text[128];

	rig.target.base_dir = certs.dir;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		int rc = try_login(&cases[i].login, text);

		if (rc != cases[i].code || !strstr(why.text, cases[i].way))
			fail_msg("%zu: %s: %s", i, err_name(rc), why.text);
		assert_true(rc == ERR_TLS || !strstr(why.text, "pg_hba.conf"));
	}
	/* By default nobody has to know the authority. */
	assert_int_equal(
		try_login(&(struct login){"127.0.0.1", "prefer", "", password},
			  text),
		0);
	assert_non_null(strstr(text, ", TLS"));
}

/* -- a node ---------------------------------------------------------------- */
static void define(struct fleet *f)
{
	char text[1024];
	int n = 0;

	n += snprintf(text, sizeof text, "synod: 1\nconnections:\n");
	for (int i = 0; i < 2; i++)
		n += snprintf(text + n, sizeof text - (size_t)n,
			      "  %s:\n    type: postgresql\n"
			      "    host: localhost\n    port: %u\n"
			      "    database: %s\n    user: role_%s\n"
			      "    password: secret://pg\n"
			      "    tls: verify-full\n    ca: %s/ca.pem\n",
			      i ? "copy" : "tls",
			      pg_server_port(postgres_rig_server(NULL)),
			      i ? "copy" : "tls", i ? "copy" : "tls",
			      certs.dir);
	snprintf(text + n, sizeof text - (size_t)n,
		 "syncs:\n  s: { from: tls, to: copy, tables: [u] }\n");
	if (work_define(f, text, &why) || work_wait_running(f, &why))
		fail_msg("%s", why.text);
}

/* The log of the node holds it within the wait. */
static bool log_holds(struct fleet *f, const char *wanted, int wait_ms)
{
	struct clock clock = clock_system();
	int64_t until = clock_mono_us(&clock) + wait_ms * 1000LL;
	const struct timespec nap = {.tv_nsec = 20000000};
	static char text[1 << 20];

	for (;;) {
		FILE *log = fopen(fleet_log(f, 0), "re");
		assert_non_null(log);
		size_t len = fread(text, 1, sizeof text - 1, log);
		fclose(log);
		text[len] = 0;
		if (strstr(text, wanted))
			return true;
		if (clock_mono_us(&clock) >= until)
			return false;
		nanosleep(&nap, NULL);
	}
}

static void wait_rows(const char *wanted)
{
	struct clock clock = clock_system();
	int64_t until = clock_mono_us(&clock) + RIG_WAIT_MS * 1000LL;
	const struct timespec nap = {.tv_nsec = 20000000};

	while (strcmp(rig_text(&copy, "select count(*) from u"), wanted) != 0) {
		if (clock_mono_us(&clock) > until)
			fail_msg("there are no %s rows", wanted);
		nanosleep(&nap, NULL);
	}
}

/* A URL with a password that is wrong, the authority, and the account again. */
static void set_up_by_questions(struct fleet *f)
{
	static const char *const wanted[] = {
		"rejected the user name or password",
		"only if the account does not exist",
		"would lose",
		"at may be rounded or changed",
		"password: secret://pg\n    tls: verify-full\n    ca: /",
		"lossy: allow",
		"Apply this plan?"};
	static char said[16384];
	char text[1024], out[160];
	const char *const argv[] = {"/bin/sh", "-c", text, NULL};
	unsigned port = pg_server_port(postgres_rig_server(NULL));
	struct process p;
	int status = 0;

	rig_run(&rig, "create table a(id int primary key, at timestamp(6))");
	rig_run(&copy, "create table a(id int primary key, at timestamp(0))");
	snprintf(text, sizeof text,
		 "shop\npostgres\npostgres://role_tls:%s@localhost:%u/"
		 "tls?sslmode=verify-full\nca.pem\n"
		 "depot\npostgres\nlocalhost:%u\ncopy\nrole_copy\nsecret://pg\n"
		 "no\n\nsecret://pg\n1\n\n\n\nno\n",
		 wrong, port, port);
	write_file(certs_path(&certs, "answers"), text);
	snprintf(out, sizeof out, "%s", certs_path(&certs, "said"));
	snprintf(text, sizeof text,
		 "cd %s && exec %s config new --ask --endpoint %s <answers",
		 certs.dir, SYNODCTL_PATH, fleet_url(f, 0));

	assert_int_equal(
		process_start(&p, &(struct process_spec){argv, out}, NULL), 0);
	assert_int_equal(process_wait(&p, RIG_WAIT_MS, &status), 0);

	FILE *file = fopen(out, "re");
	assert_non_null(file);
	said[fread(said, 1, sizeof said - 1, file)] = 0;
	fclose(file);
	for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
		if (status || !strstr(said, wanted[i])) {
			fputs(said, stderr);
			fail_msg("status %d, or no '%s'", status, wanted[i]);
		}
	assert_null(strstr(said, wrong));
}

static void test_a_node_reads_the_secret_and_never_tells_it(void **state)
{
	struct fleet *f = NULL;
	char line[256], path[160];
	unsigned leader;

	rig_run(&rig, "create table u(id int primary key)");
	rig_run(&copy, "create table u(id int primary key)");
	snprintf(path, sizeof path, "%s", certs_path(&certs, "pg"));
	write_file(path, password);
	assert_int_equal(chmod(path, 0600), 0);
	snprintf(line, sizeof line, "secrets: %s", certs.dir);
	const struct fleet_config cfg = {
		.synodd = SYNODD_PATH, .n_nodes = 1, .node_lines = line};
	if (fleet_open(&f, &cfg, &why) || fleet_start_all(f, &why) ||
	    fleet_wait_ready(f, FLEET_START_MS, &leader, &why))
		fail_msg("%s", why.text);
	set_up_by_questions(f);
	define(f);
	rig_run(&rig, "insert into u values (1)");
	wait_rows("1");
	/* The password is another one: the node says so, and goes on when it
	 * has the new one. */
	set_passwords(wrong);
	must_super("postgres", "select pg_terminate_backend(pid) from "
			       "pg_stat_activity where usename like 'role%'");
	if (!log_holds(f, "rejected the user name or password", RIG_WAIT_MS))
		fail_msg("the node does not say what is wrong");
	write_file(path, wrong);
	rig_run(&rig, "insert into u values (2)");
	wait_rows("2");
	assert_false(log_holds(f, password, 0));
	assert_false(log_holds(f, wrong, 0));
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_verify_full_logs_in_and_captures),
		cmocka_unit_test(test_what_is_wrong_says_the_way_out),
		cmocka_unit_test(
			test_a_node_reads_the_secret_and_never_tells_it),
	};

	return cmocka_run_group_tests(tests, start_server, stop_server);
}
