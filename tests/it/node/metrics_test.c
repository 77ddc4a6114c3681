/* What a node tells Prometheus is what promtool calls good, and the alerts that
 * we ship are about metrics that there are. */
#include "tests/it/node/support.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "base/check.h"
#include "bench/side.h"
#include "bench/work.h"

enum { TEXT_MAX = 1 << 20, TOOL_MS = 120000 };

static struct err why;

/* A cluster of one node that reads and writes two databases. */
static struct fleet *fleet_at_work(void)
{
	struct fleet *f = fleet_of(1, NULL);
	struct side sides[2];
	char text[2 * sizeof(sides[0].yaml) + 256];

	fleet_up(f);
	for (int i = 0; i < 2; i++) {
		struct side_link *link;
		side_sqlite(&sides[i], i ? "paris" : "berlin", fleet_dir(f));
		must(side_open(&sides[i], &link, &why), &why);
		must(side_run(link,
			      "CREATE TABLE items (sku TEXT PRIMARY KEY, "
			      "qty INTEGER)",
			      &why),
		     &why);
		/* What two sides have from before, and not alike. */
		must(side_run(link,
			      i ? "INSERT INTO items VALUES ('A', 1)"
				: "INSERT INTO items VALUES ('A', 2)",
			      &why),
		     &why);
		side_hang_up(link);
	}
	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%ssyncs:\n  stock:\n"
		 "    between: [berlin, paris]\n    tables: [items]\n"
		 "    quality: [{ name: whole, check: row.qty >= 0 }]\n",
		 sides[0].yaml, sides[1].yaml);
	must(work_define(f, text, &why), &why);
	must(work_wait_running(f, &why), &why);
	return f;
}

/* The caller frees it. */
static char *metrics_of(struct fleet *f, unsigned node)
{
	Synod__Admin__MetricsRequest body;
	Synod__Admin__Request question;

	synod__admin__metrics_request__init(&body);
	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_METRICS;
	question.metrics = &body;
	Synod__Admin__Response *answer = ask_node(f, node, &question);
	char *text = mem_strdup(answer->metrics->text);
	answer_free(answer);
	return text;
}

/* Behind what ends with a blank stands a number, and it is not 0. */
static bool says(const char *text, const char *wanted)
{
	const char *at = strstr(text, wanted);
	size_t len = strlen(wanted);

	return at && (wanted[len - 1] != ' ' || at[len] != '0');
}

/* As soon as the node says all that is wanted. */
static char *wait_text(struct fleet *f, unsigned node,
		       const char *const *wanted, size_t n)
{
	struct timespec pause = {.tv_nsec = 20000000};
	size_t i = 0;

	for (int k = 0; k < WAIT_MS / 20; k++) {
		char *text = metrics_of(f, node);
		for (i = 0; i < n && says(text, wanted[i]); i++)
			;
		if (i == n)
			return text;
		free(text);
		nanosleep(&pause, NULL);
	}
	fail_msg("no metric says: %s", wanted[i]);
	return NULL;
}

/* Once the source is known to be connected. */
static char *wait_metrics(struct fleet *f)
{
	static const char *const wanted[] = {
		"\nsynod_capture_connected{side=\"berlin\"} 1\n"};

	return wait_text(f, 0, wanted, 1);
}

/* It is content, and has nothing to say save for SUCCESS. */
static void must_like(struct fleet *f, const char *command)
{
	char log[FLEET_PATH_MAX + 16], text[4096];
	const char *const argv[] = {"sh", "-c", command, NULL};
	struct process p = {0};
	int status = 0;

	snprintf(log, sizeof log, "%s/promtool.log", fleet_dir(f));
	remove(log);
	const struct process_spec plan = {.argv = argv, .log_path = log};
	must(process_start(&p, &plan, &why), &why);
	must(process_wait(&p, TOOL_MS, &status), &why);
	FILE *file = fopen(log, "re");
	assert_non_null(file);
	size_t n = fread(text, 1, sizeof text - 1, file);
	text[n] = '\0';
	fclose(file);
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		fail_msg("%s: %s", command, text);
}

static void test_promtool_likes_the_metrics(void **state)
{
	struct fleet *f = fleet_at_work();
	char *text = wait_metrics(f);
	char path[FLEET_PATH_MAX + 16], command[FLEET_PATH_MAX + 64];

	snprintf(path, sizeof path, "%s/metrics", fleet_dir(f));
	FILE *file = fopen(path, "we");
	assert_non_null(file);
	assert_true(fputs(text, file) >= 0);
	assert_int_equal(fclose(file), 0);
	snprintf(command, sizeof command, "promtool check metrics <%s", path);
	must_like(f, command);
	free(text);
	fleet_close(f);
}

static void test_conflicts_are_counted_by_sync_kind_and_rule(void **state)
{
	static const char *const wanted[] = {
		("\nsynod_conflicts_total{sync=\"stock\",kind=\"initial\",rule="
		 "\""),
		"\nsynod_conflicts_open{sync=\"stock\"} 0\n",
		"\nsynod_conflict_oldest_open_seconds 0\n",
		"\nsynod_config_apply_total{result=\"applied\"} 1\n",
		"\",raft=\"0.",
		"\nsynod_dlq_events{sync=\"stock\",reason=\"\"} 0\n",
		("\nsynod_admin_requests_total{command=\"define\",result="
		 "\"answered\"} "),
	};
	struct fleet *f = fleet_at_work();

	free(wait_text(f, 0, wanted, sizeof wanted / sizeof wanted[0]));
	fleet_close(f);
}

static void test_a_change_is_timed_and_its_rules_are_counted(void **state)
{
#define STEP(labels) "\nsynod_pipeline_seconds_count{stage=" labels "} "
	static const char *const wanted[] = {
		STEP("\"capture\",side=\"berlin\""),
		STEP("\"order\",side=\"berlin\""),
		STEP("\"transform\",sync=\"stock\",side=\"paris\""),
		STEP("\"apply\",sync=\"stock\",side=\"paris\""),
		("\nsynod_quality_failures_total{sync=\"stock\","
		 "rule=\"whole\",action=\"dlq\"} "),
		"\nsynod_capture_position_age_seconds{side=\"berlin\"}",
		("\nsynod_apply_batch_size_count{sync=\"stock\",side="
		 "\"paris\"} "),
		"\nsynod_script_duration_seconds_count ",
	};
	struct fleet *f = fleet_at_work();
	struct side berlin;
	struct side_link *link;

	side_sqlite(&berlin, "berlin", fleet_dir(f));
	must(side_open(&berlin, &link, &why), &why);
	must(side_run(link, "INSERT INTO items VALUES ('B', -1)", &why), &why);
	side_hang_up(link);
	free(wait_text(f, 0, wanted, sizeof wanted / sizeof wanted[0]));
	fleet_close(f);
}

static void test_a_leader_times_the_way_to_each_peer(void **state)
{
	struct fleet *f = fleet_of(3, NULL);
	unsigned leader = fleet_up(f);
	char names[3][96];
	const char *wanted[3];
	size_t n = 0;

	append_values(f, leader, (struct values){.n = 10, .size = 10});
	for (unsigned i = 0; i < 3; i++) {
		if (i == leader)
			continue;
		snprintf(names[n], sizeof names[n],
			 "\nsynod_raft_peer_round_trip_seconds_count{peer="
			 "\"n%u\"} ",
			 i + 1);
		wanted[n] = names[n];
		n++;
	}
	free(wait_text(f, leader, wanted, n));
	fleet_close(f);
}

/* Whoever adds a metric says there what it is for. */
static void test_every_metric_stands_in_its_document(void **state)
{
	static const char type[] = "\n# TYPE synod_";
	struct fleet *f = fleet_at_work();
	char *metrics = wait_metrics(f);
	char *text = mem_zero(1, TEXT_MAX), row[128];
	FILE *file = fopen(SYNOD_METRICS, "re");

	assert_non_null(file);
	assert_true(fread(text, 1, TEXT_MAX - 1, file) > 0);
	fclose(file);
	for (const char *at = strstr(metrics, type); at;
	     at = strstr(at + 1, type)) {
		const char *name = at + strlen(type);
		snprintf(row, sizeof row, "\n| `%.*s` |",
			 (int)strcspn(name, " "), name);
		if (!strstr(text, row))
			fail_msg("docs/METRICS.md lacks %s", row + 1);
	}
	free(text);
	free(metrics);
	fleet_close(f);
}

/* Is there a series, or a part of a histogram, of this name? */
static bool is_exposed(const char *metrics, const char *name, size_t len)
{
	char line[128];

	snprintf(line, sizeof line, "\n%.*s", (int)len, name);
	for (const char *at = strstr(metrics, line); at;
	     at = strstr(at + 1, line))
		if (at[1 + len] == ' ' || at[1 + len] == '{')
			return true;
	return false;
}

static void test_alerts_are_about_metrics_that_there_are(void **state)
{
	struct fleet *f = fleet_at_work();
	char *metrics = wait_metrics(f);
	char *rules = mem_zero(1, TEXT_MAX);
	unsigned n = 0;

	must_like(f, "promtool check rules " SYNOD_RULES);
	FILE *file = fopen(SYNOD_RULES, "re");
	assert_non_null(file);
	assert_true(fread(rules, 1, TEXT_MAX - 1, file) > 0);
	fclose(file);
	for (const char *at = strstr(rules, "synod_"); at;
	     at = strstr(at + 1, "synod_")) {
		size_t len = 0;
		while (islower((unsigned char)at[len]) || at[len] == '_')
			len++;
		if (!is_exposed(metrics, at, len))
			fail_msg("no metric %.*s", (int)len, at);
		n++;
	}
	assert_true(n >= 10);
	free(rules);
	free(metrics);
	fleet_close(f);
}

/* promtool reads rules by a path relative to the file of the tests. */
static void test_alerts_about_gaps_fire_when_they_shall(void **state)
{
	char command[] = "d=$(mktemp -d) && sed 's|RULES|" SYNOD_RULES "|' "
			 "'" SYNOD_RULES_TEST "' >\"$d/t.yml\" && "
			 "promtool test rules \"$d/t.yml\"; rc=$?; "
			 "rm -r \"$d\"; exit $rc";
	struct fleet *f = fleet_of(1, NULL);

	must_like(f, command);
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_promtool_likes_the_metrics),
		cmocka_unit_test(
			test_conflicts_are_counted_by_sync_kind_and_rule),
		cmocka_unit_test(
			test_a_change_is_timed_and_its_rules_are_counted),
		cmocka_unit_test(test_a_leader_times_the_way_to_each_peer),
		cmocka_unit_test(test_every_metric_stands_in_its_document),
		cmocka_unit_test(test_alerts_are_about_metrics_that_there_are),
		cmocka_unit_test(test_alerts_about_gaps_fire_when_they_shall),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
