/* Real syncs to and from mosquitto, whose own clients are the other end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mqtt/mqtt.h"
#include "connectors/mqtt/packet.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/brokers.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"
#include "tests/unit/unit.h"

enum { TEXT_BYTES = 1024 };

static struct peer broker;

static void start_broker(void)
{
	peer_open(&broker, "mosquitto");
	peer_start(&broker, "%u 'max_queued_messages 0' 'log_type subscribe'",
		   broker.port);
}

#define SUBSCRIBE \
	"mosquitto_sub -h 127.0.0.1 -p %u -c -i reader -q 1 -R -t 'shop/#'"

/* One client runs throughout, because mosquitto_sub can acknowledge a message
 * without printing it while it exits. The first call creates its session. */
static void start_reader(struct process *reader)
{
	char command[TEXT_BYTES + SCRATCH_PATH_MAX];
	const struct process_spec spec = {
		(const char *[]){"sh", "-c", command, NULL}, broker.log};

	peer_run(&broker, SUBSCRIBE " -E >printed", broker.port);
	(void)snprintf(command, sizeof command,
		       "exec " SUBSCRIBE " >>'%s/printed'", broker.port,
		       broker.dir.path);
	assert_int_equal(process_start(reader, &spec, NULL), 0);
}

static void read_heard(void *ctx, struct ordeal *o)
{
	char path[SCRATCH_PATH_MAX + 8];

	peer_run(&broker, "head -n $(wc -l <printed) printed >heard");
	snprintf(path, sizeof path, "%s/heard", broker.dir.path);
	ordeal_lines(o, path);
}

static void test_the_ordeal_loses_nothing(void **state)
{
	char connection[TEXT_BYTES];
	struct process reader = {0};

	start_broker();
	start_reader(&reader);
	snprintf(connection, sizeof connection,
		 "  b: {type: mqtt, host: 127.0.0.1, port: %u, "
		 "topic: 'shop/{table}'}\n",
		 broker.port);
	ordeal_run(&(struct ordeal_spec){.connection = connection,
					 .promise = ORDEAL_MAY_REPEAT,
					 .read = read_heard});
	process_kill(&reader);
	peer_close(&broker);
}

/* The retained messages say this: "SUM-OF-N ROWS". */
static void wait_retained(struct rig *r, const char *wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char path[SCRATCH_PATH_MAX + 8];

	snprintf(path, sizeof path, "%s/sum", broker.dir.path);
	for (;;) {
		peer_run(&broker,
			 "mosquitto_sub -h 127.0.0.1 -p %u -t 'shop/#' "
			 "--retained-only -W 1 2>/dev/null | "
			 "sed 's/.*\"n\":\\([0-9]*\\).*/\\1/' | awk '{s += $1} "
			 "END {printf \"%%d %%d\", s, NR}' >sum",
			 broker.port);
		char *sum = acts_read_file(path);
		const bool is_there = strcmp(sum, wanted) == 0;

		free(sum);
		if (is_there)
			return;
		stage_nap_until(&r->stage, until_ms, "%s is not retained",
				wanted);
	}
}

static void test_the_ordeal_of_a_broker_that_has_not_saved(void **state)
{
	struct rig r;

	peer_open(&broker, "mosquitto");
	peer_start(&broker, "%u 'persistence true'", broker.port);
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a,
		  "CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER); "
		  "INSERT INTO item VALUES (1, 1), (2, 2), (3, 3)");
	stage_definef(
		&r.stage,
		"synod: 1\nconnections:\n%s"
		"  b: {type: mqtt, host: 127.0.0.1, port: %u, format: row, "
		"topic: 'shop/{table}', checkpoint: synod}\n"
		"syncs:\n  pair: {from: a, to: b, tables: [item]}\n",
		r.a.yaml, broker.port);
	wait_retained(&r, "6 3");
	peer_stop(&broker);
	peer_restart(&broker);
	link_once(&r.a, "DELETE FROM item WHERE id = 1; UPDATE item SET n = 20 "
			"WHERE id = 2");
	wait_retained(&r, "23 2");

	peer_restart(&broker);

	acts_wait_event(&r.stage, "target_older");
	wait_retained(&r, "23 2");
	rig_finish(&r);
	peer_close(&broker);
}

static void publish_readings(int first, int last)
{
	peer_run(
		&broker,
		"seq %d %d | sed 's/.*/{\"at\":&,\"v\":20.5}/' | mosquitto_pub "
		"-h 127.0.0.1 -p %u -q 1 -t plant/press/temperature -l",
		first, last, broker.port);
}

static void expect_shown(struct rig *r, const char *words, const char *part)
{
	struct acts_said said = acts_synodctl(&r->stage, SYNODCTL_PATH, words);

	assert_contains(said.text, part);
	free(said.text);
}

static void test_readings_wait_while_no_node_runs(void **state)
{
	static const char count[] = "select count(*) from reading where "
				    "machine = 'press' and celsius = 20.5";
	struct rig r;

	start_broker();
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "create table reading (machine text, at integer, "
			 "celsius real, primary key (machine, at))");
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s"
		      "  plant: {type: mqtt, host: 127.0.0.1, port: %u}\n"
		      "syncs:\n  readings:\n    from: plant\n    to: a\n"
		      "    tables:\n"
		      "      - plant: plant/{machine}/temperature\n"
		      "        a: reading\n        key: [machine, at]\n"
		      "        fields: [machine, at, {plant: v, a: celsius}]\n",
		      r.a.yaml, broker.port);
	stage_wait_running(&r.stage);
	for (const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;;) {
		char *log = acts_read_file(broker.log);
		const bool is_there = strstr(log, " plant/+/temperature");

		free(log);
		if (is_there)
			break;
		stage_nap_until(&r.stage, until_ms, "nobody subscribes");
	}
	publish_readings(1, 500);
	stage_kill_all(&r.stage);
	publish_readings(501, 1000);
	stage_start_all(&r.stage);
	acts_wait_number(&r.stage, &r.a, count, 1000);

	peer_run(&broker,
		 "printf '{\"at\":\\n\\33[2J\\n' | mosquitto_pub -h 127.0.0.1 "
		 "-p %u -q 1 "
		 "-t plant/press/temperature -l",
		 broker.port);
	publish_readings(1001, 1001);
	acts_wait_letters(&r.stage, 2);
	acts_wait_number(&r.stage, &r.a, count, 1001);
	expect_shown(&r, "dlq show 1", "\t{\"at\":\t");
	expect_shown(&r, "dlq show 2", "x1b5b324a");

	peer_restart(&broker);
	acts_wait_event(&r.stage, "messages_lost");
	rig_close(&r);
	peer_close(&broker);
}

/* One connection for all, which the broker closes when it has them. */
static void retain_items(const char *site, int n)
{
	struct value_buf out = {0};
	char topic[TEXT_BYTES], path[SCRATCH_PATH_MAX + 8];

	packet_connect(&out, &(struct packet_login){.client = ""});
	for (int i = 1; i <= n; i++) {
		snprintf(topic, sizeof topic, "item/%s/%d", site, i);
		packet_publish(&out,
			       &(struct packet){.id = (uint16_t)i,
						.is_retained = true,
						.topic = bytes_of_text(topic),
						.payload = bytes_of_text("7")});
	}
	packet_empty(&out, PACKET_DISCONNECT);
	snprintf(path, sizeof path, "%s/packets", broker.dir.path);
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	assert_int_equal(fwrite(out.data, 1, out.len, file), out.len);
	assert_int_equal(fclose(file), 0);
	value_buf_free(&out);
	peer_run(&broker,
		 "bash -c 'exec 3<>/dev/tcp/127.0.0.1/%u; cat packets >&3 & "
		 "cat <&3 >/dev/null'",
		 broker.port);
}

static void define_items(struct rig *r, const char *topics, const char *more)
{
	stage_definef(&r->stage,
		      "synod: 1\nconnections:\n%s%s"
		      "  bus: {type: mqtt, host: 127.0.0.1, port: %u, "
		      "topics: '%s'}\n"
		      "syncs:\n  one: {from: bus, to: a, tables: "
		      "[{bus: 'item/{site}/{id}', a: item}]}\n%s",
		      r->a.yaml, r->b.yaml, broker.port, topics, more);
}

/* A new message arrives only when the load is over. */
static void send_and_await(struct rig *r, const char *site, int id)
{
	char sql[TEXT_BYTES];

	peer_run(&broker,
		 "mosquitto_pub -h 127.0.0.1 -p %u -q 1 -t item/%s/%d -m 8",
		 broker.port, site, id);
	snprintf(sql, sizeof sql, "select count(*) from item where id = %d",
		 id);
	acts_wait_number(&r->stage, &r->a, sql, 1);
}

static void test_retained_messages_are_loaded_whole_and_once(void **state)
{
	static const char writes[] = "select count(*) from written";
	struct rig r;

	peer_open(&broker, "mosquitto");
	peer_start(&broker, "%u 'max_queued_messages 100'", broker.port);
	retain_items("a", 5000);
	retain_items("b", 10);
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "create table item (site text, id integer, v integer, "
			 "primary key (site, id)); create table written (id);"
			 "create trigger w before insert on item begin insert "
			 "into written values (new.id); end");

	define_items(&r, "item/a/+", "");
	acts_wait_number(&r.stage, &r.a, writes, 5000);
	send_and_await(&r, "a", -1);
	define_items(&r, "item/+/+", "");
	acts_wait_number(&r.stage, &r.a, writes, 5011);
	send_and_await(&r, "b", -2);
	define_items(&r, "item/+/+",
		     "  two: {from: bus, to: b, tables: "
		     "[{bus: 'item/{site}/{id}', b: item}]}\n");
	acts_wait_number(&r.stage, &r.b, writes, 5010);
	send_and_await(&r, "a", -3);
	send_and_await(&r, "c", -4);

	assert_int_equal(link_number_once(&r.a, writes), 5014);
	rig_close(&r);
	peer_close(&broker);
}

#define TARGET "type: mqtt, host: 127.0.0.1, port: %u, "

static void start_broker_that_takes(int n_bytes)
{
	peer_start(&broker, "%u 'max_packet_size %d'", broker.port, n_bytes);
}

static void test_plan_names_bad_topics_and_replay_sees_a_new_limit(void **state)
{
	struct rig r;

	peer_open(&broker, "mosquitto");
	start_broker_that_takes(2000);
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "create table item (id integer primary key, v text);"
			"create table part (id integer primary key);"
			"insert into item values (1, hex(zeroblob(2000)))");
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s  b: {" TARGET
		      "topic: '{table}'}\n"
		      "syncs:\n  pair: {from: a, to: b, tables: [item]}\n",
		      r.a.yaml, broker.port);
	acts_wait_letters(&r.stage, 1);
	expect_shown(&r, "dlq list", "max_packet_size");
	brokers_expect_plan(&r, "item", "must not contain + or #",
			    TARGET "topic: 'shop/#'", broker.port);
	brokers_expect_plan(&r, "item, part",
			    "shares topic shop with table item",
			    TARGET "topic: shop", broker.port);

	start_broker_that_takes(8000);
	acts_on_letters(&r.stage, "pair", true);

	acts_wait_letters(&r.stage, 0);
	peer_run(&broker,
		 "mosquitto_sub -h 127.0.0.1 -p %u -t item/1 -C 1 -W 30",
		 broker.port);
	rig_close(&r);
	peer_close(&broker);
}

/* -- the connector alone --------------------------------------------------- */
static void ignore_event(void *ctx, const char *type, const struct err *what)
{
}

static void count_loss(void *n_losses, uint32_t table_id, const char *text)
{
	++*(int *)n_losses;
}

/* Runs a capture that ends before or after the log has its first position.
 * Returns the number of losses that it has reported. */
static int capture_once(struct value_buf *logged, bool reaches_log)
{
	static char host_name[] = "host", host[] = "127.0.0.1";
	static char port_name[] = "port";
	Synod__Definition__Connection c;
	Synod__Definition__Option options[2];
	char port[TEXT_BYTES];
	int n_losses = 0;
	const struct capture_setup setup = {
		.target = {.connection = &c, .cluster = "01234567"},
		.level = LEVEL_NOW,
		.callbacks = {.ctx = &n_losses,
			      .event = ignore_event,
			      .report_loss = count_loss}};
	struct capture_handle *h = NULL;
	struct value_buf position = {0};
	struct change_writer w;
	struct err e = {0};

	(void)snprintf(port, sizeof port, "%u", broker.port);
	synod__definition__connection__init(&c);
	synod__definition__option__init(&options[0]);
	synod__definition__option__init(&options[1]);
	options[0].name = host_name;
	options[0].value = host;
	options[1].name = port_name;
	options[1].value = port;
	c.options = (Synod__Definition__Option *[]){&options[0], &options[1]};
	c.n_options = 2;
	change_writer_init(&w);
	if (mqtt_capture_open(&setup, &h, &e) ||
	    mqtt_capture_start(h, value_buf_view(logged), &e) ||
	    mqtt_capture_poll(h, SIZE_MAX, 0, &w, &position, &e))
		fail_msg("%s", e.text);
	if (reaches_log) {
		value_buf_set(logged, value_buf_view(&position));
		if (mqtt_capture_confirm(h, value_buf_view(logged), &e) ||
		    mqtt_capture_poll(h, SIZE_MAX, 0, &w, &position, &e))
			fail_msg("%s", e.text);
	}
	mqtt_capture_close(h);
	change_writer_free(&w);
	value_buf_free(&position);
	return n_losses;
}

static void test_lost_session_is_found_until_the_log_has_it(void **state)
{
	struct value_buf logged = {0};

	start_broker();
	assert_int_equal(capture_once(&logged, true), 0);
	assert_int_equal(capture_once(&logged, false), 0);

	peer_restart(&broker);

	assert_int_equal(capture_once(&logged, false), 1);
	assert_int_equal(capture_once(&logged, true), 1);
	assert_int_equal(capture_once(&logged, true), 0);
	value_buf_free(&logged);
	peer_close(&broker);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_ordeal_loses_nothing),
		cmocka_unit_test(test_readings_wait_while_no_node_runs),
		cmocka_unit_test(
			test_lost_session_is_found_until_the_log_has_it),
		cmocka_unit_test(
			test_retained_messages_are_loaded_whole_and_once),
		cmocka_unit_test(
			test_plan_names_bad_topics_and_replay_sees_a_new_limit),
	};
	const struct CMUnitTest nightly[] = {cmocka_unit_test(
		test_the_ordeal_of_a_broker_that_has_not_saved)};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL) ||
	       (ordeal_is_nightly() &&
		cmocka_run_group_tests(nightly, NULL, NULL));
}
