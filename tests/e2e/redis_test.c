/* Streams of a real Redis as a target. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/kinds.h"
#include "connectors/redis/session.h"
#include "proto/definition.pb-c.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/brokers.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

enum { TEXT_BYTES = 512 };

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* The answer lives until the next call. */
static struct bytes order(const struct peer *p, const char *const *words)
{
	static struct redis_link l;
	Synod__Definition__Connection c;
	char port[REDIS_WORD_BYTES];
	const struct connector_option options[] = {
		{.name = "host", .preset = "127.0.0.1"},
		{.name = "port", .preset = port},
		{.name = "database", .preset = "0"},
		{.name = NULL}};
	const struct connector_target t = {.connection = &c};
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct err e = {0};
	int rc;

	synod__definition__connection__init(&c);
	snprintf(port, sizeof port, "%u", p->port);
	do {
		redis_link_close(&l);
		rc = redis_link_open(&l, &(struct option_source){&t, options},
				     &e);
	} while (rc == ERR_BUSY && stage_now_ms() < until_ms);
	if (rc || redis_link_ask(&l, words, NULL, &e))
		fail_msg("%s", e.text);
	return l.rest;
}

static struct resp_item next(struct bytes *rest)
{
	struct resp_item item = {0};

	assert_int_equal(resp_decode(rest, &item), 1);
	return item;
}

static uint64_t number(struct bytes rest)
{
	uint64_t n = 0;

	assert_true(resp_decode_number(next(&rest).text, &n));
	return n;
}

static void copy_text(struct bytes text, char out[TEXT_BYTES])
{
	snprintf(out, TEXT_BYTES, "%.*s", (int)text.len,
		 (const char *)text.data);
}

/* -- the ordeal ------------------------------------------------------------ */
static void take_entry(struct bytes *rest, struct ordeal *o,
		       char entry_id[TEXT_BYTES])
{
	char name[TEXT_BYTES], id[TEXT_BYTES] = "";
	struct bytes value = {0};

	next(rest);
	copy_text(next(rest).text, entry_id);
	for (uint64_t n = next(rest).n; n; n -= 2) {
		copy_text(next(rest).text, name);
		const struct bytes text = next(rest).text;

		if (strcmp(name, "SYNOD-ID") == 0)
			copy_text(text, id);
		if (strcmp(name, "value") == 0 &&
		    bytes_compare(text, bytes_of_text("default")) != 0)
			value = text;
	}
	ordeal_message(o, id, value.data, value.len);
}

static void read_all(void *ctx, struct ordeal *o)
{
	char from[1 + TEXT_BYTES] = "(0-0";

	for (bool has_more = true; has_more;) {
		struct bytes rest =
			order(ctx, WORDS("XRANGE", "shop:item", from, "+",
					 "COUNT", "200"));
		const uint64_t n = next(&rest).n;

		for (uint64_t i = 0; i < n; i++)
			take_entry(&rest, o, from + 1);
		has_more = n > 0;
	}
}

static void disturb(void *ctx, struct ordeal *o)
{
	peer_restart(ctx);
	ordeal_wait_progress(o);

	order(ctx, WORDS("XADD", "shop:item", "*", "of", "somebody else"));
	ordeal_wait_progress(o);

	order(ctx, WORDS("CONFIG", "SET", "maxmemory", "1"));
	acts_wait_view(&ordeal_rig(o)->stage,
		       &(struct acts_view){"pair", "",
					   "raise the server's maxmemory", ""});
	order(ctx, WORDS("CONFIG", "SET", "maxmemory", "0"));
}

static void test_ordeal_over_tls_behind_entries_of_others(void **state)
{
	char yaml[TEXT_BYTES];
	struct peer p;

	peer_open(&p, "redis-server");
	peer_make_certificates(&p);
	peer_start(&p,
		   "%u --appendonly yes --tls-port %u "
		   "--tls-cert-file server.pem --tls-key-file server.key "
		   "--tls-auth-clients no",
		   p.port, p.port + 1);
	order(&p, WORDS("XADD", "shop:item", "*", "of", "somebody else"));
	snprintf(yaml, sizeof yaml,
		 "  b: {type: redis, host: localhost, port: %u, ca: %s/ca.pem, "
		 "stream: 'shop:{table}', entry: extended}\n",
		 p.port + 1, p.dir.path);

	ordeal_run(&(struct ordeal_spec){.connection = yaml,
					 .read = read_all,
					 .disturb = disturb,
					 .ctx = &p});
	peer_close(&p);
}

/* -- a life ---------------------------------------------------------------- */
/* A compact entry is one pair, and its name is the key. */
static size_t count(void *ctx, int64_t *last_n)
{
	static const char script[] =
		"local last = redis.call('XREVRANGE', KEYS[1], '+', '-', "
		"'COUNT', 1)[1] "
		"if not last then return {0, '{}'} end "
		"local row = cjson.decode(last[2][2]).after "
		"assert(#last[2] == 2 and cjson.decode(last[2][1]).id == "
		"row.id) "
		"return {redis.call('XINFO', 'STREAM', KEYS[1])[12], "
		"cjson.encode({after = {n = row.n}})}";
	struct bytes rest = order(ctx, WORDS("EVAL", script, "1", "shop:item"));

	next(&rest);
	const size_t n = number(rest);
	next(&rest);
	*last_n = brokers_n(next(&rest).text);
	return n;
}

static void raise_limit(void *ctx)
{
	order(ctx, WORDS("CONFIG", "SET", "proto-max-bulk-len", "8mb"));
}

static void remember(void *ctx)
{
	order(ctx, WORDS("SAVE"));
}

static void go_back(void *ctx)
{
	struct peer *p = ctx;

	peer_start(p, "%u", p->port);
}

static struct broker open_broker(struct peer *p, char yaml[TEXT_BYTES])
{
	peer_open(p, "redis-server");
	peer_start(p, "%u --proto-max-bulk-len 1mb", p->port);
	order(p, WORDS("ACL", "SETUSER", "default", "-@all", "+acl", "+eval",
		       "+ping", "+info", "+config", "+save", "+@stream",
		       "+hmget", "+hget", "+hset", "+exists"));
	snprintf(yaml, TEXT_BYTES,
		 "  b: {type: redis, host: 127.0.0.1, port: %u, keep: 500, "
		 "stream: 'shop:{table}'",
		 p->port);
	return (struct broker){yaml, count, raise_limit, remember, go_back, p};
}

#define TRIED "type: redis, host: 127.0.0.1, port: %u, "

static void expect_refusals_of_plans(struct rig *r, const struct peer *p)
{
	order(p, WORDS("SET", "taken", "by a text"));
	order(p, WORDS("ACL", "SETUSER", "ann", "on", "nopass", "~synod:*",
		       "~hers", "+@all", "-xadd"));

	brokers_expect_plan(r, "item", "delete that key", TRIED "stream: taken",
			    p->port);
	brokers_expect_plan(r, "item", "permissions to access",
			    TRIED "user: ann, stream: his", p->port);
	brokers_expect_plan(r, "item", "may not run xadd",
			    TRIED "user: ann, stream: hers", p->port);
	brokers_expect_plan(r, "item", "set entry: extended",
			    TRIED "headers: a=b", p->port);
}

static void test_letter_large_transaction_and_lost_end(void **state)
{
	char yaml[TEXT_BYTES];
	struct peer p;
	struct rig r;
	const struct broker broker = open_broker(&p, yaml);

	brokers_live(&r, &broker);

	assert_in_range(number(order(&p, WORDS("XLEN", "shop:item"))), 500,
			700);
	expect_refusals_of_plans(&r, &p);
	rig_finish(&r);
	peer_close(&p);
}

static bool entry_has(struct peer *p, const char *nth, const char *text)
{
	static const char script[] =
		"local e = redis.call('XRANGE', KEYS[1], '-', '+')[ARGV[1] + "
		"0] "
		"return e and e[2][2]:find(ARGV[2], 1, true) or 0";

	return number(
		order(p, WORDS("EVAL", script, "1", "shop:item", nth, text)));
}

static void test_schema_of_messages_follows_a_new_column(void **state)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char yaml[TEXT_BYTES];
	struct peer p;
	struct rig r;

	open_broker(&p, yaml);
	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&r.a, "CREATE TABLE item (id int PRIMARY KEY); "
			"INSERT INTO item VALUES (1)");
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s%s, schemas: true}\nsyncs:\n"
		      "  pair: {from: a, to: b, tables: [public.item]}\n",
		      r.a.yaml, yaml);
	while (!entry_has(&p, "1", "\"after\":{\"id\":1}"))
		stage_nap_until(&r.stage, until_ms, "no load");

	link_once(&r.a, "ALTER TABLE item ADD tier text NOT NULL DEFAULT 'tin';"
			"INSERT INTO item VALUES (2, 'gold')");

	while (!entry_has(&p, "2", "\"after\":{\"id\":2,\"tier\":\"gold\"}"))
		stage_nap_until(&r.stage, until_ms, "no new column");
	assert_true(entry_has(&p, "2",
			      "{\"type\":\"string\",\"optional\":false,"
			      "\"default\":\"tin\",\"field\":\"tier\"}"));
	rig_close(&r);
	peer_close(&p);
}

static void test_ordeal_of_a_server_that_loses_much(void **state)
{
	char yaml[TEXT_BYTES];
	struct peer p;
	const struct broker broker = open_broker(&p, yaml);
	struct rig r;

	brokers_lose_much(&r, &broker);

	order(&p, WORDS("FLUSHALL"));
	acts_wait_view(&r.stage,
		       &(struct acts_view){"pair", "",
					   "needs changes that are older",
					   "rename the sync"});
	rig_close(&r);
	peer_close(&p);
}

/* -- connection test ------------------------------------------------------- */
#define EXPECT(code, text, ...)                                            \
	brokers_expect(&connector_redis, WORDS("port", port, __VA_ARGS__), \
		       code, text)
#define HOST "host", "127.0.0.1"

static void test_connection_names_what_is_wrong(void **state)
{
	char port[TEXT_BYTES], ca[TEXT_BYTES];
	struct peer p;

	peer_open(&p, "redis-server");
	snprintf(port, sizeof port, "%u", p.port);
	snprintf(ca, sizeof ca, "%s/ca.pem", p.dir.path);
	EXPECT(ERR_NETWORK, port, HOST);

	peer_start(&p,
		   "%u --requirepass one --maxmemory-policy "
		   "allkeys-lru --user ann on '>two' +ping",
		   p.port);
	EXPECT(ERR_PERMISSION, "user and password", HOST);
	EXPECT(ERR_PERMISSION, "WRONGPASS", HOST, "password", "two");
	EXPECT(ERR_PERMISSION, "eval", HOST, "user", "ann", "password", "two");
	EXPECT(0, "appendonly yes", HOST, "password", "one", "database", "3");
	EXPECT(0, "noeviction", HOST, "password", "one");
	EXPECT(ERR_INVALID, "database", HOST, "password", "one", "database",
	       "99");

	peer_start(&p, "%u --cluster-enabled yes --cluster-port %u", p.port,
		   p.port + 1);
	EXPECT(ERR_INVALID, "Cluster is not supported", HOST);

	peer_make_certificates(&p);
	peer_start(&p,
		   "0 --tls-port %u --tls-cert-file server.pem "
		   "--tls-key-file server.key --tls-auth-clients no",
		   p.port);
	EXPECT(0, "Redis", HOST, "ca", ca);
	EXPECT(ERR_TLS, "", HOST, "tls", "verify-full");
	EXPECT(ERR_NETWORK, port, HOST);

	peer_start(&p,
		   "0 --tls-port %u --tls-cert-file ca.pem "
		   "--tls-key-file ca.key --tls-auth-clients no",
		   p.port);
	EXPECT(ERR_TLS, "mismatch", HOST, "ca", ca);
	peer_close(&p);
}

/* -- bytes that are no answer ---------------------------------------------- */
static int decode(const char *text, size_t len)
{
	uint8_t *exact = memcpy(mem_alloc(len + !len), text, len);
	const int rc = resp_decode_whole(&(struct bytes){exact, len});

	free(exact);
	return rc;
}

static void test_answers_are_whole_short_or_bad(void **state)
{
	static const char good[] =
		"*3\r\n$2\r\n\r\n\r\n*2\r\n:1\r\n$-1\r\n-x\r\n";
	static const char *const bad[] = {"\n",
					  "+\n",
					  "HTTP/1.1",
					  "$\r\n",
					  "$-2\r\n",
					  "*1x\r\n",
					  "$1\r\nabc\r\n",
					  "*1\r\n?",
					  "$18446744073709551615\r\n",
					  "*99999999999999999999\r\n"};

	for (size_t len = 0; len < sizeof good; len++)
		assert_int_equal(decode(good, len), len == strlen(good));
	for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_int_equal(decode(bad[i], strlen(bad[i])), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_answers_are_whole_short_or_bad),
		cmocka_unit_test(test_connection_names_what_is_wrong),
		cmocka_unit_test(test_letter_large_transaction_and_lost_end),
		cmocka_unit_test(test_schema_of_messages_follows_a_new_column),
		cmocka_unit_test(test_ordeal_over_tls_behind_entries_of_others),
	};
	const struct CMUnitTest nightly[] = {
		cmocka_unit_test(test_ordeal_of_a_server_that_loses_much),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.redis", tests, NULL, NULL) ||
	       (ordeal_is_nightly() &&
		cmocka_run_group_tests(nightly, NULL, NULL));
}
