/* What a node tells Prometheus is what promtool calls good, and the alerts and
 * the dashboard that we ship are about metrics that there are. */
#include "tests/it/node/support.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "base/check.h"
#include "bench/side.h"
#include "bench/work.h"
#include "connectors/interface/connector.h"
#include "node/ground/metric_table.h"
#include "node/run/runner_task.h"
#include "node/run/task_metrics.h"
#include "tests/it/node/queries.h"

enum { TEXT_MAX = 1 << 20, TOOL_MS = 120000 };

static struct err why;

/* A cluster that reads and writes two databases. */
static struct fleet *fleet_at_work(unsigned n_nodes)
{
	struct fleet *f = fleet_of(n_nodes, NULL);
	struct side sides[2];
	char text[2 * sizeof(sides[0].yaml) + 512];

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
		 "    breaker: { webhook: secret://hook }\n"
		 "    alerts: { lag_warn: 1h }\n"
		 "    quality: [{ name: whole, check: row.qty >= 0 },\n"
		 "      { name: sane, check: row.qty < 99, on_fail: stop }]\n",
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
	struct fleet *f = fleet_at_work(1);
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
	struct fleet *f = fleet_at_work(1);

	free(wait_text(f, 0, wanted, sizeof wanted / sizeof wanted[0]));
	fleet_close(f);
}

static void run_in_berlin(struct fleet *f, const char *sql)
{
	struct side berlin;
	struct side_link *link;

	side_sqlite(&berlin, "berlin", fleet_dir(f));
	must(side_open(&berlin, &link, &why), &why);
	must(side_run(link, sql, &why), &why);
	side_hang_up(link);
}

static void test_a_target_that_takes_nothing_is_told(void **state)
{
	static const char *const wanted[] = {
		"\nsynod_task_blocked{task=\"stock/paris/apply\"} 1\n",
		"\nsynod_task_blocked{task=\"stock/berlin/apply\"} 0\n",
		"\nsynod_apply_stuck_seconds{sync=\"stock\",side=\"paris\"} ",
		("\nsynod_apply_stuck_seconds{sync=\"stock\",side=\"berlin\"} "
		 "0\n"),
	};
	struct fleet *f = fleet_at_work(1);

	run_in_berlin(f, "INSERT INTO items VALUES ('B', 100)");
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
	struct fleet *f = fleet_at_work(1);

	run_in_berlin(f, "INSERT INTO items VALUES ('B', -1)");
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

/* The caller frees it. */
static char *read_text(const char *path)
{
	char *text = mem_zero(1, TEXT_MAX);
	FILE *file = fopen(path, "re");

	assert_non_null(file);
	assert_true(fread(text, 1, TEXT_MAX - 1, file) > 0);
	fclose(file);
	return text;
}

/* -- alerts and dashboard -------------------------------------------------- */
/* Returns the metrics that this test's cluster does not expose: those of other
 * connectors, of a load, a resynchronization, API requests and a secret store.
 */
static char *metrics_of_other_systems(void)
{
	static const struct runner_figures busy = {
		.capture = {.requests.n_sent = 1,
			    .n_tables_loading = 1,
			    .n_tables_healing = 1}};
	struct connector kind = {0};
	struct runner_task task = {.spec.connector = &kind};
	struct stats s = {0};

	metrics_init(&s.registry);
	for (size_t i = 0; i < METER__N; i++)
		kind.meters[i] = true;
	task.id = task_capture_id(1);
	meters_kind_open(&s, &task, "side=\"berlin\"");
	meters_show_work(&s, &busy, "side=\"berlin\"");
	task.id = task_apply_id(1, 1);
	meters_kind_open(&s, &task, "sync=\"stock\",side=\"paris\"");
	(void)stats_series(&s, "synod_secret_store_failing", "store=\"vault\"");
	char *text = metrics_expose(&s.registry, NULL);
	metrics_clear(&s.registry);
	return text;
}

static void request_verification(struct fleet *f)
{
	static char sync[] = "stock";
	Synod__Admin__Request request = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__ReconcileRequest body;

	synod__admin__reconcile_request__init(&body);
	body.action = SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN;
	body.sync = sync;
	request.body_case = SYNOD__ADMIN__REQUEST__BODY_RECONCILE;
	request.reconcile = &body;
	synod__admin__response__free_unpacked(ask_node(f, 0, &request), NULL);
}

/* Of three nodes at work, and of other systems. The caller frees it. */
static char *all_metrics(struct fleet *f)
{
	static const char *const wanted[] = {"\nsynod_conflicts_total{",
					     "\nsynod_reconcile_differences{"};
	char *all = NULL, *text = metrics_of_other_systems();
	size_t len = 0;
	FILE *out = open_memstream(&all, &len);

	assert_true(fputs(text, out) >= 0);
	free(text);
	request_verification(f);
	for (unsigned i = 0; i < 3; i++) {
		text = wait_text(f, i, wanted, 2);
		assert_true(fputs(text, out) >= 0);
		free(text);
	}
	assert_int_equal(fclose(out), 0);
	return all;
}

static void must_be_known(const char *exposed, const char *query,
			  const char *texts)
{
	const char *fault = queries_fault(exposed, query, texts);

	if (fault)
		fail_msg("%s: %s", fault, query);
}

/* A rule is its expression, and behind `labels:` what it says. */
static void check_alerts(struct fleet *f, const char *exposed)
{
	static const char mark[] = "- alert:";
	char *rules = read_text(SYNOD_RULES);
	unsigned n = 0;

	must_like(f, "promtool check rules " SYNOD_RULES);
	for (char *at = strstr(rules, mark), *next; at; at = next, n++) {
		char *texts = strstr(at, " labels:");

		assert_non_null(texts);
		if ((next = strstr(at + 1, mark)))
			next[-1] = '\0';
		*texts++ = '\0';
		must_be_known(exposed, at, texts);
	}
	assert_true(n >= 30);
	free(rules);
}

static const char *text_at(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

/* The queries go into `rules`, for promtool. */
static void check_panel(const json_t *panel, const char *exposed, FILE *rules)
{
	const json_t *targets = json_object_get(panel, "targets");

	for (size_t i = 0; i < json_array_size(targets); i++) {
		const json_t *target = json_array_get(targets, i);
		const char *query = text_at(target, "expr");

		must_be_known(exposed, query, text_at(target, "legendFormat"));
		assert_true(fprintf(rules, "  - { record: r, expr: '%s' }\n",
				    query) > 0);
	}
}

static void check_dashboard(struct fleet *f, const char *exposed)
{
	json_error_t error;
	json_t *board =
		json_load_file(SYNOD_DASHBOARD, JSON_REJECT_DUPLICATES, &error);
	char path[FLEET_PATH_MAX + 16], command[FLEET_PATH_MAX + 128];

	if (!board)
		fail_msg("line %d: %s", error.line, error.text);
	const json_t *panels = json_object_get(board, "panels");
	const json_t *variables =
		json_object_get(json_object_get(board, "templating"), "list");
	assert_true(json_array_size(panels) >= 30);
	assert_true(json_array_size(variables) >= 2);
	for (size_t i = 0; i < json_array_size(variables); i++)
		must_be_known(exposed,
			      text_at(json_array_get(variables, i), "query"),
			      "");

	snprintf(path, sizeof path, "%s/queries", fleet_dir(f));
	FILE *rules = fopen(path, "we");
	assert_non_null(rules);
	assert_true(fputs("groups:\n- name: all\n  rules:\n", rules) >= 0);
	for (size_t i = 0; i < json_array_size(panels); i++)
		check_panel(json_array_get(panels, i), exposed, rules);
	assert_int_equal(fclose(rules), 0);
	snprintf(command, sizeof command,
		 "sed 's/[$]__rate_interval/1m/g' %s | "
		 "promtool check rules --lint=none /dev/stdin",
		 path);
	must_like(f, command);
	json_decref(board);
}

/* A capture serves all syncs of its connection. */
static bool is_optional_label(const struct metric_info *m, const char *label)
{
	return strcmp(m->name, "synod_pipeline_seconds") == 0 &&
	       strcmp(label, "sync") == 0;
}

/* The first series of each metric has the labels that the table lists, in any
 * order. The reference page shows that list. */
static void check_labels(const char *exposed, const struct metric_info *m)
{
	char head[128], labels[64], label[64], *rest = NULL;
	size_t n_listed = 0, n_found = 0;

	snprintf(head, sizeof head, "\n%s%s{", m->name,
		 m->kind == METRIC_HISTOGRAM ? "_count" : "");
	const char *at = strstr(exposed, head);

	if (!at) {
		head[strlen(head) - 1] = ' ';
		if (m->labels[0] && strstr(exposed, head))
			fail_msg("%s has no labels", m->name);
		return;
	}
	char *line = mem_strdup(at + 1);

	line[strcspn(line, "\n")] = '\0';
	*strchr(line, '{') = ',';
	for (at = line; (at = strstr(at, "=\"")); at++)
		n_found++;
	snprintf(labels, sizeof labels, "%s", m->labels);
	for (const char *name = strtok_r(labels, ", ", &rest); name;
	     name = strtok_r(NULL, ", ", &rest), n_listed++) {
		snprintf(label, sizeof label, ",%s=\"", name);
		if (!strstr(line, label) && !is_optional_label(m, name))
			fail_msg("%s has no label %s", m->name, name);
		n_found += !strstr(line, label);
	}
	if (n_found != n_listed)
		fail_msg("%s has labels other than %s", m->name, m->labels);
	free(line);
}

static void test_alerts_and_dashboard_ask_for_what_there_is(void **state)
{
	struct fleet *f = fleet_at_work(3);
	char *exposed = all_metrics(f);

	check_alerts(f, exposed);
	check_dashboard(f, exposed);
	for (const struct metric_info *m = metric_table; m->name; m++)
		check_labels(exposed, m);
	free(exposed);
	fleet_close(f);
}

static void test_a_wrong_name_in_a_query_is_found(void **state)
{
	static const char exposed[] = "\nsynod_a{side=\"x\",result=\"read\"} 1"
				      "\nsynod_b_total 1\n";
	static const char *const cases[][3] = {
		{"synod_a / synod_b", "", "no metric synod_b"},
		{"snyod_a{job=\"j\"}", "", "no metric snyod_a"},
		{"synod_a{side=~\".*\",id=~\"1\"}", "", "synod_a has no id="},
		{"synod_a{result!=\"red\"}", "",
		 "synod_a has no result=\"red\""},
		{"sum by (job, side) (synod_b_total)", "",
		 "synod_b_total has no side="},
		{"synod_a / on (sync) synod_a", "", "synod_a has no sync="},
		{"synod_a", "{{ $labels.sync }}", "synod_a has no sync="},
		{"max by (side) (synod_a)", "{{side}} {{instance}}",
		 "the result has no instance"},
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		const char *fault =
			queries_fault(exposed, cases[i][0], cases[i][1]);

		assert_string_equal(fault ? fault : "nothing", cases[i][2]);
	}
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
		cmocka_unit_test(test_a_target_that_takes_nothing_is_told),
		cmocka_unit_test(test_a_leader_times_the_way_to_each_peer),
		cmocka_unit_test(
			test_alerts_and_dashboard_ask_for_what_there_is),
		cmocka_unit_test(test_a_wrong_name_in_a_query_is_found),
		cmocka_unit_test(test_alerts_about_gaps_fire_when_they_shall),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
