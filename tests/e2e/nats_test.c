/* A stream of a real NATS as a target and as a source. It is read with the
 * library's own calls for JetStream, which the connector does not use. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/kinds.h"
#include "connectors/nats/stream.h"
#include "connectors/nats/words_decode.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/brokers.h"
#include "tests/e2e/nats_cluster.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

#include <nats/nats.h>

enum { TEXT_BYTES = 512 };

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define MUST(call) assert_int_equal(call, NATS_OK)

struct bus {
	struct peer peer;
	char url[TEXT_BYTES / 8], yaml[TEXT_BYTES];
	char open_yaml[TEXT_BYTES]; /* without its end */
	natsConnection *connection;
	jsCtx *js;
	natsMsg **read; /* by sequence, from 1 */
	size_t n_read, cap;
};

static void hang_up(struct bus *b)
{
	jsCtx_Destroy(b->js);
	natsConnection_Destroy(b->connection);
	while (b->n_read)
		natsMsg_Destroy(b->read[--b->n_read]);
}

static void dial(struct bus *b)
{
	natsOptions *o = NULL;

	MUST(natsOptions_Create(&o));
	MUST(natsOptions_SetURL(o, b->url));
	MUST(natsOptions_SetSendAsap(o, true));
	MUST(natsOptions_SetAllowReconnect(o, false));
	MUST(natsOptions_SetTimeout(o, STAGE_WAIT_MS));
	MUST(natsConnection_Connect(&b->connection, o));
	MUST(natsConnection_JetStream(&b->js, b->connection,
				      &(jsOptions){.Wait = STAGE_WAIT_MS}));
	natsOptions_Destroy(o);
}

static void restart(struct bus *b)
{
	hang_up(b);
	peer_restart(&b->peer);
	dial(b);
}

static void bus_open(struct bus *b)
{
	*b = (struct bus){0};
	peer_open(&b->peer, "nats-server");
	peer_write(&b->peer, "conf", "max_payload: 4MB\n");
	peer_start(&b->peer, "%u -c conf -js", b->peer.port);
	snprintf(b->url, sizeof b->url, "nats://127.0.0.1:%u", b->peer.port);
	snprintf(b->yaml, sizeof b->yaml,
		 "  b: {type: nats, url: '%s', stream: SHOP, "
		 "subject: 'shop.{table}'}\n",
		 b->url);
	snprintf(b->open_yaml, sizeof b->open_yaml, "%.*s",
		 (int)strlen(b->yaml) - 2, b->yaml);
	dial(b);
}

static void bus_close(struct bus *b)
{
	hang_up(b);
	free(b->read);
	peer_close(&b->peer);
}

static void set_stream(struct bus *b, int32_t message_bytes_max, bool is_new)
{
	jsStreamConfig cfg;

	MUST(jsStreamConfig_Init(&cfg));
	cfg.Name = "SHOP";
	cfg.Subjects = (const char *[]){"shop.>"};
	cfg.SubjectsLen = 1;
	cfg.MaxMsgSize = message_bytes_max;
	MUST((is_new ? js_AddStream : js_UpdateStream)(NULL, b->js, &cfg, NULL,
						       NULL));
}

static void publish(struct bus *b, const char *subject, const char *text)
{
	MUST(js_Publish(NULL, b->js, subject, text, (int)strlen(text), NULL,
			NULL));
}

static struct bytes data_of(const natsMsg *m)
{
	return (struct bytes){(const uint8_t *)natsMsg_GetData(m),
			      (size_t)natsMsg_GetDataLength(m)};
}

/* -- the ordeal ------------------------------------------------------------ */
/* By a consumer: one request a message could not keep up with the writer. */
static void read_news(struct bus *b)
{
	natsSubscription *news = NULL;
	jsStreamInfo *info = NULL;
	jsSubOptions from;

	if (js_GetStreamInfo(&info, b->js, "SHOP", NULL, NULL))
		return;
	MUST(jsSubOptions_Init(&from));
	from.Stream = "SHOP";
	from.Config.AckPolicy = js_AckNone;
	from.Config.DeliverPolicy = js_DeliverByStartSequence;
	from.Config.OptStartSeq = b->n_read + 1;
	MUST(js_SubscribeSync(&news, b->js, "shop.*", NULL, &from, NULL));
	while (b->n_read < info->State.LastSeq) {
		b->read = mem_room(b->read, b->n_read, &b->cap, sizeof(void *));
		MUST(natsSubscription_NextMsg(&b->read[b->n_read++], news,
					      STAGE_WAIT_MS));
	}
	natsSubscription_Unsubscribe(news);
	natsSubscription_Destroy(news);
	jsStreamInfo_Destroy(info);
}

static void read_all(void *ctx, struct ordeal *o)
{
	struct bus *b = ctx;
	const char *id;

	read_news(b);
	for (size_t i = 0; i < b->n_read; i++)
		if (natsMsgHeader_Get(b->read[i], "synod-id", &id) == NATS_OK)
			ordeal_message(o, id, data_of(b->read[i]).data,
				       data_of(b->read[i]).len);
}

static void disturb(void *ctx, struct ordeal *o)
{
	restart(ctx);
	ordeal_wait_progress(o);
	for (int i = 0; i < 3; i++) {
		publish(ctx, "shop.item", "of somebody else");
		ordeal_wait_progress(o);
	}
}

static void test_ordeal_with_messages_of_others(void **state)
{
	struct bus b;

	bus_open(&b);
	ordeal_run(&(struct ordeal_spec){.connection = b.yaml,
					 .read = read_all,
					 .disturb = disturb,
					 .ctx = &b});
	bus_close(&b);
}

/* -- a life ---------------------------------------------------------------- */
static size_t count(void *ctx, int64_t *last_n)
{
	struct bus *b = ctx;
	natsMsg *m = NULL;

	if (js_GetLastMsg(&m, b->js, "SHOP", "shop.item", NULL, NULL))
		return 0;
	const size_t n = natsMsg_GetSequence(m);
	*last_n = brokers_n(data_of(m));
	natsMsg_Destroy(m);
	return n;
}

static void raise_limit(void *ctx)
{
	set_stream(ctx, -1, false);
}

/* Of the stream alone: the checkpoint then says more than is there. */
static void remember(void *ctx)
{
	struct bus *b = ctx;

	peer_stop(&b->peer);
	peer_run(&b->peer, "cp -r data/jetstream/?G/streams/SHOP saved");
	restart(b);
}

static void go_back(void *ctx)
{
	struct bus *b = ctx;

	peer_kill(&b->peer);
	peer_run(&b->peer, "at=$(echo data/jetstream/?G/streams/SHOP); "
			   "rm -r \"$at\"; mv saved \"$at\"");
	restart(b);
}

static void wait_unreached(struct stage *s, bool is_wanted)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (;;) {
		const struct acts_said said =
			acts_synodctl(s, SYNODCTL_PATH, "status");
		const bool is = strstr(said.text, "b is unreachable from");

		free(said.text);
		if (is == is_wanted)
			return;
		stage_nap_until(s, until_ms, "b is %sreached",
				is ? "not " : "");
	}
}

/* The node that had the task has it no more when the server is back. */
static void outlast_owner(struct rig *r, struct bus *b)
{
	const unsigned owner = stage_owner(&r->stage, "pair/b/apply");
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	peer_stop(&b->peer);
	link_once(&r->a, "UPDATE item SET n = -3 WHERE id = 1");
	while (stage_owner(&r->stage, "pair/b/apply") == owner)
		stage_nap_until(&r->stage, until_ms, "the task stays");
	wait_unreached(&r->stage, true);
	restart(b);
}

static void test_letter_large_transaction_lost_end_and_purge(void **state)
{
	struct bus b;
	struct rig r;
	const struct broker broker = {b.open_yaml, count,   raise_limit,
				      remember,    go_back, &b};

	bus_open(&b);
	set_stream(&b, BROKERS_LARGE_BYTES / 2, true);
	const size_t n = brokers_live(&r, &broker);

	stage_kill_all(&r.stage);
	MUST(js_PurgeStream(b.js, "SHOP", NULL, NULL));
	stage_start_all(&r.stage);
	link_once(&r.a, "UPDATE item SET n = -2 WHERE id = 1");
	brokers_wait(&r, &broker, n + 1, -2);

	stage_wait_ready(&r.stage);
	outlast_owner(&r, &b);
	brokers_wait(&r, &broker, n + 2, -3);
	wait_unreached(&r.stage, false);

	brokers_expect_plan(&r, "item", "subjects overlap with other streams",
			    "type: nats, url: '%s', stream: NEW, "
			    "subject: 'shop.{table}'",
			    b.url);
	brokers_expect_plan(&r, "item", "is not a cluster",
			    "type: nats, url: '%s', stream: NEW, replicas: 3",
			    b.url);
	brokers_expect_plan(&r, "item", "allows only one writer",
			    "type: nats, url: '%s', stream: SHOP, "
			    "subject: 'shop.too.{table}'",
			    b.url);
	link_once(&r.a, "CREATE TABLE one(id int PRIMARY KEY, n numeric(9))");
	link_once(&r.a, "CREATE TABLE two(id int PRIMARY KEY, n numeric(9))");
	brokers_expect_plan(&r, "one, two", "2 tables: in n: NaN, zero dates",
			    "type: nats, url: '%s', stream: NEW", b.url);
	rig_finish(&r);
	bus_close(&b);
}

static void test_ordeal_of_a_server_that_loses_much(void **state)
{
	struct bus b;
	struct rig r;

	bus_open(&b);
	set_stream(&b, BROKERS_LARGE_BYTES / 2, true);
	brokers_lose_much(&r, &(struct broker){b.open_yaml, count, raise_limit,
					       remember, go_back, &b});
	rig_finish(&r);
	bus_close(&b);
}

/* -- as a source ----------------------------------------------------------- */
static void publish_rows(struct bus *b, int from, int to)
{
	char json[TEXT_BYTES];

	for (int i = from; i <= to; i++) {
		snprintf(json, sizeof json, "{\"id\":%d,\"n\":%d}", i, i);
		publish(b, "shop.north.item", json);
	}
}

static void define_source(struct rig *r, const struct bus *b, const char *lost)
{
	stage_definef(
		&r->stage,
		"synod: 1\nconnections:\n%s%s, lost: %s}\nsyncs:\n  pair:\n"
		"    from: b\n    to: a\n    tables:\n"
		"      - {b: 'shop.{site}.item', a: item, key: id, "
		"fields: [id, n, site]}\n",
		r->a.yaml, b->open_yaml, lost);
}

static void test_source_goes_on_and_tells_a_gap(void **state)
{
	static const char rows[] = "SELECT count(*) FROM item WHERE id = n AND "
				   "site = 'north'";
	struct bus b;
	struct rig r;

	bus_open(&b);
	set_stream(&b, -1, true);
	publish_rows(&b, 1, 1500);
	publish(&b, "shop.other", "of no table");
	MUST(js_DeleteMsg(b.js, "SHOP", 7, NULL, NULL));
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER, "
			"site TEXT)");
	define_source(&r, &b, "stop");
	acts_wait_number(&r.stage, &r.a, rows, 1499);
	acts_wait_event(&r.stage, "messages_lost");
	acts_wait_metric(&r.stage, "synod_capture_messages_total{side=\"b\"}",
			 1500);
	acts_wait_metric(&r.stage, "synod_capture_unmatched_total{side=\"b\"}",
			 1);

	link_once(&r.a, "DELETE FROM item WHERE id = 1500");
	stage_restart_owner(&r.stage, "b/capture");
	restart(&b);
	publish(&b, "shop.north.item", "{\"id\":1,\"n\":\"many\"}");
	publish_rows(&b, 1501, 1510);
	acts_wait_number(&r.stage, &r.a, rows, 1508);
	acts_wait_letters(&r.stage, 1);
	assert_int_equal(link_number_once(&r.a, rows), 1508);

	stage_kill_all(&r.stage);
	publish_rows(&b, 1511, 1512);
	MUST(js_PurgeStream(b.js, "SHOP", NULL, NULL));
	publish_rows(&b, 1513, 1514);
	stage_start_all(&r.stage);
	stage_wait_logged(&r.stage, "discarded messages 1513 to 1514");
	stage_wait_ready(&r.stage);
	acts_wait_view(&r.stage,
		       &(struct acts_view){"pair", "", "set lost: skip", ""});
	define_source(&r, &b, "skip");
	acts_wait_number(&r.stage, &r.a, rows, 1510);
	acts_wait_event(&r.stage, "gap_left");

	/* A newest message that was deleted does not wait for ever. */
	stage_kill_all(&r.stage);
	publish_rows(&b, 1515, 1516);
	MUST(js_DeleteMsg(b.js, "SHOP", 1518, NULL, NULL));
	stage_start_all(&r.stage);
	acts_wait_number(&r.stage, &r.a, rows, 1511);
	acts_wait_metric(&r.stage, "synod_capture_waiting_messages{side=\"b\"}",
			 0);
	rig_close(&r);
	bus_close(&b);
}

/* A trigger counts each write, so that a repetition shows. */
static void test_ordeal_of_a_source_that_is_another_stream(void **state)
{
	static const char writes[] = "SELECT count(*) FROM written";
	struct bus b;
	struct rig r;

	bus_open(&b);
	set_stream(&b, -1, true);
	publish_rows(&b, 1, 5);
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER, "
			"site TEXT);"
			"CREATE TABLE written (id INTEGER);"
			"CREATE TRIGGER w BEFORE INSERT ON item BEGIN INSERT "
			"INTO written VALUES (new.id); END");
	define_source(&r, &b, "stop");
	acts_wait_number(&r.stage, &r.a, writes, 5);

	/* It has grown beyond our sequence, and has no message there. */
	stage_kill_all(&r.stage);
	MUST(js_DeleteStream(b.js, "SHOP", NULL, NULL));
	set_stream(&b, -1, true);
	publish_rows(&b, 11, 20);
	MUST(js_DeleteMsg(b.js, "SHOP", 5, NULL, NULL));
	stage_start_all(&r.stage);
	stage_wait_ready(&r.stage);
	acts_wait_view(&r.stage,
		       &(struct acts_view){"pair", "", "re-created", ""});
	define_source(&r, &b, "skip");
	acts_wait_number(&r.stage, &r.a, writes, 14);

	/* It loses its end, and others get these sequences. */
	remember(&b);
	publish_rows(&b, 21, 23);
	acts_wait_number(&r.stage, &r.a, writes, 17);
	stage_kill_all(&r.stage);
	go_back(&b);
	publish_rows(&b, 31, 35);
	stage_start_all(&r.stage);
	acts_wait_number(&r.stage, &r.a, "SELECT max(id) FROM item", 35);
	assert_int_equal(link_number_once(&r.a, writes), 22);

	/* Under a reader that runs. */
	MUST(js_DeleteStream(b.js, "SHOP", NULL, NULL));
	set_stream(&b, -1, true);
	publish_rows(&b, 101, 130);
	acts_wait_number(&r.stage, &r.a, "SELECT max(id) FROM item", 130);
	assert_int_equal(link_number_once(&r.a, writes), 52);
	rig_close(&r);
	bus_close(&b);
}

/* -- connection test ------------------------------------------------------- */
#define EXPECT(code, text, ...)                                               \
	brokers_expect(&connector_nats, WORDS("stream", "SHOP", __VA_ARGS__), \
		       code, text)

static void test_connection_names_what_is_wrong(void **state)
{
	char url[TEXT_BYTES], tls[TEXT_BYTES], ca[TEXT_BYTES];
	struct peer p;

	peer_open(&p, "nats-server");
	peer_make_certificates(&p);
	snprintf(url, sizeof url, "nats://127.0.0.1:%u", p.port);
	snprintf(tls, sizeof tls, "tls://localhost:%u", p.port);
	snprintf(ca, sizeof ca, "%s/ca.pem", p.dir.path);
	EXPECT(ERR_NETWORK, url, "url", url);
	EXPECT(ERR_NETWORK, "check that it is running", "url", url);
	EXPECT(ERR_INVALID, "user and password", "url", "nats://a:b@127.0.0.1");

	peer_start(&p, "%u --auth one", p.port);
	EXPECT(ERR_PERMISSION, "token", "url", url, "token", "two");
	EXPECT(ERR_BUSY, "is enabled (-js)", "url", url, "token", "one");
	EXPECT(ERR_TLS, "does not support TLS", "url", tls, "token", "one");

	peer_start(&p,
		   "%u -js --user ann --pass one --tlscert server.pem "
		   "--tlskey server.key",
		   p.port);
	EXPECT(0, "does not exist yet", "url", tls, "ca", ca, "user", "ann",
	       "password", "one");
	EXPECT(ERR_PERMISSION, "password", "url", tls, "ca", ca);
	EXPECT(ERR_TLS, "ca", "url", tls);
	EXPECT(ERR_TLS, "ca", "url", url);

	peer_start(&p, "%u -js --tlscert ca.pem --tlskey ca.key", p.port);
	EXPECT(ERR_TLS, "mismatch", "url", tls, "ca", ca);
	peer_close(&p);
}

/* -- words ----------------------------------------------------------------- */
static void must_ask(struct bus *b, const char *subject, const char *json)
{
	natsMsg *answer = NULL;

	MUST(natsConnection_RequestString(&answer, b->connection, subject, json,
					  STAGE_WAIT_MS));
	assert_int_equal(words_member(data_of(answer), "error").len, 0);
	natsMsg_Destroy(answer);
}

static bool feeds(struct bus *b, const char *stream, const char *table)
{
	struct nats_link l = {.url = b->url,
			      .stream = stream,
			      .token = "test",
			      .connection = b->connection};

	MUST(natsConnection_SubscribeSync(&l.answers, b->connection,
					  "_INBOX.test.*"));
	const bool is_fed = nats_stream_feeds(&l, table);

	natsMsg_Destroy(l.answer);
	natsSubscription_Destroy(l.answers);
	return is_fed;
}

static void test_subject_that_the_stream_lacks_is_known(void **state)
{
	struct bus b;

	bus_open(&b);
	set_stream(&b, -1, true);
	must_ask(&b, "$JS.API.STREAM.CREATE.COPY",
		 "{\"name\":\"COPY\",\"mirror\":{\"name\":\"SHOP\"}}");
	must_ask(&b, "$JS.API.STREAM.CREATE.MIX",
		 "{\"name\":\"MIX\",\"subjects\":[\"own\"],\"sources\":[{"
		 "\"name\":\"SHOP\",\"filter_subject\":\"shop.a.>\"}]}");

	assert_true(feeds(&b, "SHOP", "shop.{site}"));
	assert_false(feeds(&b, "SHOP", "shops.{site}"));
	assert_true(feeds(&b, "COPY", "shop.{site}"));
	assert_false(feeds(&b, "COPY", "shops.{site}"));
	assert_true(feeds(&b, "MIX", "own") && feeds(&b, "MIX", "shop.a.{id}"));
	assert_false(feeds(&b, "MIX", "shop.b.{id}"));
	bus_close(&b);
}

/* A bucket's stream, on a server that limits requests, consumers and sizes. */
static void test_tight_server_and_replaced_messages_lose_nothing(void **state)
{
	struct bus b;
	struct rig r;

	bus_open(&b);
	peer_write(&b.peer, "conf",
		   "jetstream {limits {max_request_batch: 7}}\n"
		   "accounts {A {users: [{user: u, password: p}], jetstream "
		   "{max_bytes_required: true}}}\nno_auth_user: u\n");
	restart(&b);
	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER, "
			"site TEXT)");
	brokers_expect_plan(&r, "item", "max_bytes_required",
			    "type: nats, url: '%s', stream: SHOP", b.url);
	must_ask(&b, "$JS.API.STREAM.CREATE.SHOP",
		 "{\"name\":\"SHOP\",\"subjects\":[\"shop.>\"],\"discard\":"
		 "\"new\",\"max_bytes\":1000000,\"max_msgs_per_subject\":20}");
	publish_rows(&b, 1, 20);
	define_source(&r, &b, "stop");
	acts_wait_number(&r.stage, &r.a, "SELECT count(*) FROM item", 20);

	stage_kill_all(&r.stage);
	publish_rows(&b, 21, 50);
	stage_start_all(&r.stage);

	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM item WHERE id > 30", 20);
	rig_close(&r);
	bus_close(&b);
}

static void test_words_are_read_or_are_nothing(void **state)
{
	static const char *const texts[] = {
		"{\"a\":[{}],\"state\":{\"last_seq\":12}}",
		"NATS/1.0\r\nA: b\r\nId:  12\r\n\r\n",
		"$JS.ACK.S.C.1.12.3.4.0"};
	struct words_delivery d = {0};

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
		uint64_t n = 0;

		for (size_t len = 1; len <= strlen(texts[i]); len++) {
			uint8_t *exact = memcpy(mem_alloc(len), texts[i], len);
			const struct bytes b = {exact, len};

			n = words_number(words_member(b, "state.last_seq")) +
			    words_number(words_header(b, "Id")) +
			    (words_delivery(b, &d) ? d.sequence : 0);
			assert_true(n == 0 || n == 1 || n == 12);
			free(exact);
		}
		assert_int_equal(n, 12);
	}
	assert_int_equal(words_number(bytes_of_text("18446744073709551617")),
			 0);
	assert_true(words_is_subject("a.b"));
	assert_false(words_is_subject("") || words_is_subject("a..b") ||
		     words_is_subject("a b") || words_is_subject("a.*"));
	assert_true(words_covers(bytes_of_text("*.>"), bytes_of_text("a.b.c")));
	assert_false(words_covers(bytes_of_text("a.>"), bytes_of_text("a")));
	assert_false(
		words_covers(bytes_of_text("a.*"), bytes_of_text("a.b.c")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_subject_that_the_stream_lacks_is_known),
		cmocka_unit_test(
			test_tight_server_and_replaced_messages_lose_nothing),
		cmocka_unit_test(test_words_are_read_or_are_nothing),
		cmocka_unit_test(test_connection_names_what_is_wrong),
		cmocka_unit_test(test_source_goes_on_and_tells_a_gap),
		cmocka_unit_test(
			test_letter_large_transaction_lost_end_and_purge),
		cmocka_unit_test(test_ordeal_with_messages_of_others),
	};
	const struct CMUnitTest nightly[] = {
		cmocka_unit_test(test_ordeal_of_a_server_that_loses_much),
		cmocka_unit_test(
			test_ordeal_of_a_source_that_is_another_stream),
		cmocka_unit_test(nats_cluster_ordeal),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.nats", tests, NULL, NULL) ||
	       (ordeal_is_nightly() &&
		cmocka_run_group_tests(nightly, NULL, NULL));
}
