/* Webhooks with a payload, by TLS to three real nodes, and on into SQLite. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>

#include "bench/ports.h"
#include "connectors/http/signature.h"
#include "tests/e2e/acts.h"
#include "tests/unit/wire/certs.h"

#include <curl/curl.h>

static const char DEFINITION[] =
	"synod: 1\nconnections:\n%s"
	"  forms:\n"
	"    type: http\n"
	"    tables:\n"
	"      signups:\n"
	"        id: data.id\n"
	"        at: data\n"
	"        fields: { id: text, email: text }\n"
	"        webhook: { take: payload, secret: secret://forms,\n"
	"          header: X-Signature, event: X-Event }\n"
	"syncs:\n"
	"  signups: { from: forms, to: db, tables: [signups] }\n";
static const char SECRET[] = "nobody-may-read-this";

static struct stage stage;
static struct side db;
static struct certs certs;
static struct ports ports;
static uint16_t first_port;

struct signup {
	const char *event, *id, *email;
	const char *secret, *table; /* NULL: the right ones */
};

/* The status; 0: there was no answer. */
static long post(unsigned node, struct signup s)
{
	char url[128], body[128], line[128], hex[SIGNATURE_TEXT_MAX];
	CURL *curl = curl_easy_init();
	long status = 0;

	(void)snprintf(url, sizeof url, "https://localhost:%u/hook/forms/%s",
		       first_port + node, s.table ? s.table : "signups");
	(void)snprintf(body, sizeof body,
		       "{\"data\":{\"id\":\"%s\",\"email\":\"%s\"}}", s.id,
		       s.email);
	const struct bytes piece = bytes_of_text(body);
	const struct signature mac = signature_make(
		bytes_of_text(s.secret ? s.secret : SECRET), &piece, 1);
	signature_write_hex(&mac, hex);
	(void)snprintf(line, sizeof line, "X-Signature: %s", hex);
	struct curl_slist *headers = curl_slist_append(NULL, line);
	(void)snprintf(line, sizeof line, "X-Event: %s", s.event);
	headers = curl_slist_append(headers, line);
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_IPRESOLVE, (long)CURL_IPRESOLVE_V4);
	curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)STAGE_WAIT_MS);
	curl_easy_setopt(curl, CURLOPT_CAINFO, certs_path(&certs, "ca.pem"));
	curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
	if (curl_easy_perform(curl) == CURLE_OK)
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	return status;
}

/* As a sender that tries again. */
static long deliver(unsigned node, struct signup s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	long status;

	while ((status = post(node, s)) == 0 || status == 503)
		stage_nap_until(&stage, until_ms, "%s gets %ld", s.event,
				status);
	return status;
}

static int64_t count_rows(const char *id, const char *email)
{
	char sql[128];

	(void)snprintf(
		sql, sizeof sql,
		"SELECT count(*) FROM signups WHERE id = '%s' AND email = '%s'",
		id, email);
	return link_number_once(&db, sql);
}

static void wait_row(const char *id, const char *email)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (!count_rows(id, email))
		stage_nap_until(&stage, until_ms, "%s does not arrive", email);
}

static FILE *open_file(const char *name, const char *suffix)
{
	char path[2 * FLEET_PATH_MAX];

	(void)snprintf(path, sizeof path, "%s/%s%s", fleet_dir(stage.fleet),
		       name, suffix);
	FILE *f = fopen(path, "a");
	assert_non_null(f);
	assert_int_equal(chmod(path, 0600), 0);
	return f;
}

static void give_listeners(void)
{
	char path[2 * FLEET_PATH_MAX];

	assert_int_equal(ports_take(&ports, NULL), 0);
	assert_int_equal(ports_give(&ports, STAGE_NODES, &first_port, NULL), 0);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		FILE *f = open_file(fleet_name(stage.fleet, i), ".yaml");
		(void)fprintf(
			f,
			"hooks: { listen: 127.0.0.1:%u, cert: %s, key: %s }\n",
			first_port + i, certs_path(&certs, "us.pem"),
			certs_path(&certs, "us.key"));
		assert_int_equal(fclose(f), 0);
	}
	(void)snprintf(path, sizeof path, "%s/secrets", fleet_dir(stage.fleet));
	(void)mkdir(path, 0700);
	FILE *f = open_file("secrets/forms", "");
	(void)fputs(SECRET, f);
	assert_int_equal(fclose(f), 0);
}

static int setup(void **state)
{
	certs_make(&certs);
	certs_issue(&certs, "us", "localhost", "ca", 1);
	stage_open(&stage);
	give_listeners();
	side_sqlite(&db, "db", fleet_dir(stage.fleet));
	link_once(&db,
		  "CREATE TABLE signups (id TEXT PRIMARY KEY, email TEXT)");
	stage_definef(&stage, DEFINITION, db.yaml);
	stage_wait_logged(&stage, "event=hooks_off");
	stage_kill_all(&stage);
	stage_start_all(&stage);
	stage_wait_ready(&stage);
	return 0;
}

static int teardown(void **state)
{
	stage_close(&stage);
	ports_return(&ports);
	certs_free(&certs);
	return 0;
}

static void test_any_node_takes_an_event_and_once(void **state)
{
	const struct signup first = {.event = "e1", .id = "a", .email = "old"};

	assert_int_equal(deliver(0, first), 200);
	assert_int_equal(deliver(1, (struct signup){.event = "e2",
						    .id = "a",
						    .email = "new"}),
			 200);
	assert_int_equal(deliver(2, first), 200);
	assert_int_equal(deliver(2, (struct signup){.event = "e3",
						    .id = "b",
						    .email = "last"}),
			 200);

	wait_row("b", "last");
	assert_int_equal(count_rows("a", "new"), 1);
}

static void test_strangers_are_refused_and_logged(void **state)
{
	struct signup s = {
		.event = "e4", .id = "c", .email = "forged", .secret = "other"};

	assert_int_equal(deliver(0, s), 401);
	s.table = "others";
	assert_int_equal(deliver(0, s), 404);

	stage_wait_logged(&stage, "result=signature");
	assert_false(stage_log_says(&stage, 0, SECRET));
}

static void test_what_was_answered_outlives_all_nodes(void **state)
{
	assert_int_equal(deliver(1, (struct signup){.event = "e5",
						    .id = "d",
						    .email = "kept"}),
			 200);

	stage_kill_all(&stage);
	stage_start_all(&stage);

	wait_row("d", "kept");
	assert_int_equal(count_rows("c", "forged"), 0);
}

static void *stop_soon(void *ctx)
{
	stage_nap_ms(100);
	kill(*(pid_t *)ctx, SIGTERM);
	return NULL;
}

/* Whether the signal finds the request waiting or not, it is never a 200. */
static void test_without_a_quorum_nothing_is_promised(void **state)
{
	const unsigned leader = stage_leader(&stage);
	pid_t pid = fleet_pid(stage.fleet, leader);
	pthread_t thread;
	int status = -1;

	fleet_kill(stage.fleet, (leader + 1) % STAGE_NODES);
	fleet_kill(stage.fleet, (leader + 2) % STAGE_NODES);
	assert_int_equal(pthread_create(&thread, NULL, stop_soon, &pid), 0);
	long answer = post(
		leader,
		(struct signup){.event = "e6", .id = "e", .email = "alone"});
	pthread_join(thread, NULL);

	assert_true(answer == 503 || answer == 0);
	assert_int_equal(
		fleet_wait_end(stage.fleet, leader, STAGE_WAIT_MS, &status), 0);
	assert_int_equal(status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_any_node_takes_an_event_and_once),
		cmocka_unit_test(test_strangers_are_refused_and_logged),
		cmocka_unit_test(test_what_was_answered_outlives_all_nodes),
		cmocka_unit_test(test_without_a_quorum_nothing_is_promised),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
