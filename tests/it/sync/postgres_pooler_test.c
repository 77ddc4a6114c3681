/* A real PgBouncer in front of the server: it is refused, with the way out. */
#include <stdio.h>
#include <string.h>

#include <libpq-fe.h>

#include "bench/service.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"

static struct rig rig;

static bool answers(void *ctx)
{
	char conninfo[128];

	(void)snprintf(conninfo, sizeof conninfo,
		       "host=127.0.0.1 port=%u user=%s dbname=%s",
		       ((const struct service *)ctx)->port, rig.user,
		       rig.database);
	return PQping(conninfo) == PQPING_OK;
}

static void refused_behind(const char *database, const char *setting)
{
	char path[SCRATCH_PATH_MAX + 16], text[CONNECTOR_TEXT_MAX];
	struct service pooler = {0};
	struct err e = {0};

	rig_open(&rig, database);
	assert_int_equal(service_open(&pooler, "postgres", "KILL", &e), 0);
	(void)snprintf(path, sizeof path, "%s/pooler.ini", pooler.scratch.path);
	FILE *ini = fopen(path, "we");
	assert_non_null(ini);
	(void)fprintf(ini,
		      "[databases]\n%s = host=127.0.0.1 port=%s user=%s\n"
		      "[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %u\n"
		      "unix_socket_dir =\nauth_type = any\n"
		      "pool_mode = transaction\n%s\n",
		      rig.database, rig.port, rig.user, pooler.port, setting);
	assert_int_equal(fclose(ini), 0);
	const char *const argv[] = {"/usr/sbin/pgbouncer", path, NULL};
	if (service_start(&pooler, argv, answers, &pooler, &e))
		fail_msg("%s", e.text);

	(void)snprintf(rig.port, sizeof rig.port, "%u", pooler.port);
	for (size_t i = 0; i < rig.connection.n_options; i++)
		if (strcmp(rig.options[i].name, "port") == 0)
			rig.options[i].value = rig.port;
	int error = connector_postgres.test(&rig.target, text, sizeof text, &e);

	assert_int_equal(error, ERR_INVALID);
	assert_non_null(strstr(e.text, "set host and port to the server"));
	service_close(&pooler);
	rig_close(&rig);
}

static void test_one_that_knows_no_options_is_named(void **state)
{
	refused_behind("plain", "");
}

static void test_one_that_passes_over_our_settings_is_refused(void **state)
{
	refused_behind("lenient", "ignore_startup_parameters = options");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_that_knows_no_options_is_named),
		cmocka_unit_test(
			test_one_that_passes_over_our_settings_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
