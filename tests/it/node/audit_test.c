/* The audit log: what it says, that nothing is changed without it, and
 * that whoever changes it in a node's store is found. */
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "proto/audit_chain.h"
#include "tests/it/node/callers.h"

enum { TEXT_SIZE = 600, CHECK_BYTES = 8, RECORD_SIZE = 2048 };

static unsigned count_seen(const char *text)
{
	unsigned n = 0;

	for (const char *at = operator_seen(); (at = strstr(at, text)); at++)
		n++;
	return n;
}

static void test_the_audit_log_says_who_asked_and_what_came_of_it(void **state)
{
	struct callers c;

	callers_up(&c, "");

	assert_int_equal(callers_run(&c, "otto", "node undrain n1"), 0);
	assert_int_not_equal(callers_run(&c, "otto", "sync resume no\xff"), 0);
	assert_int_equal(callers_run(&c, "otto", "log append planted"), 0);
	for (int i = 0; i < LIMIT_AUDIT_REFUSALS + 3; i++)
		assert_int_not_equal(callers_run(&c, "vera", "dlq list"), 0);
	assert_int_equal(callers_run(&c, "ada", "cert revoke 0x0a -y"), 0);

	operator_wait(c.fleet, 0, "audit list", "\trevoke\tdone\t");
	operator_expect("\totto\t127.0.0.1:");
	operator_expect("\tn1\tundrain\tasked\t\tnode=n1\n");
	operator_expect("\tn1\tundrain\tdone\t");
	operator_expect("\tresume\tfailed: notfound\t\tsync=no?\n");
	operator_expect("serial=A\n");
	assert_int_equal(count_seen("denied: needs operator"),
			 LIMIT_AUDIT_REFUSALS);
	callers_expect_not("planted");
	/* The sums of a node that stops are in its own log. */
	int status;
	fleet_term(c.fleet, 0);
	assert_int_equal(fleet_wait_end(c.fleet, 0, WAIT_MS, &status), 0);
	assert_int_equal(status, 0);
	assert_true(file_says(fleet_log(c.fleet, 0), "outcome=denied n=3"));
	assert_true(file_says(fleet_log(c.fleet, 0), "outcome=allowed n=1"));
	callers_close(&c);
}

static void test_the_record_stands_in_the_log_before_the_change(void **state)
{
	struct fleet *f = fleet_of(3, NULL);
	unsigned leader = fleet_up(f), other = (leader + 1) % 3;

	operator_wait(f, other, "audit verify", "\tok\t");
	assert_int_equal(operator_run(f, other, "node undrain n1"), 0);
	fleet_kill(f, other);

	operator_wait(f, leader, "log tail -n 1000", "\tdrain\t");
	const char *record = strstr(operator_seen(), "\taudit\t");
	assert_true(record && record < strstr(operator_seen(), "\tdrain\t"));

	unsigned last = 3 - leader - other;
	assert_int_equal(operator_run(f, leader, "cert revoke BEEF -y"), 0);
	operator_wait(f, last, "cert revoked", "BEEF");

	/* Without a leader all is still read, and nothing is changed. */
	fleet_kill(f, leader);
	assert_int_equal(operator_run(f, last, "audit list"), 0);
	assert_int_equal(operator_run(f, last, "cert revoked"), 0);
	assert_int_not_equal(
		operator_run(f, last, "cert revoke 1 -y --timeout 100s"), 0);
	operator_expect("nothing was done");
	operator_expect("[no_leader]");
	fleet_close(f);
}

static void test_below_its_level_the_audit_log_is_the_nodes_log(void **state)
{
	/* No other thread of the test looks at the environment. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	setenv("SYNOD_LEVEL", "2", 1);
	struct fleet *f = fleet_of(1, NULL);
	fleet_up(f);
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	unsetenv("SYNOD_LEVEL");

	assert_int_equal(operator_run(f, 0, "node undrain n1"), 0);

	assert_true(file_says(fleet_log(f, 0), "request=undrain outcome=done"));
	assert_int_not_equal(operator_run(f, 0, "audit list"), 0);
	operator_expect("until all nodes are upgraded");
	assert_int_not_equal(operator_run(f, 0, "cert revoke 1 -y"), 0);
	operator_expect("requires all nodes to be upgraded");
	fleet_close(f);
}

/* Without a quorum nobody admits it. */
static void test_a_node_that_is_rebuilt_only_reads(void **state)
{
	struct fleet *f = fleet_of(3, NULL);
	struct err e = {0};

	fleet_up(f);
	for (unsigned i = 0; i < 3; i++)
		operator_wait(f, i, "audit verify", "\tok\t");
	fleet_kill(f, 0);
	fleet_kill(f, 1);
	remove_tree(fleet_data(f, 0));
	must(fleet_start(f, 0, &e), &e);
	operator_wait(f, 0, "node undrain n2 --timeout 60s", "not caught up");
	assert_int_equal(operator_run(f, 0, "cert revoked"), 0);

	must(fleet_start(f, 1, &e), &e);
	wait_event(f, 0, "member_rebuilt", fleet_name(f, 0));
	assert_int_equal(operator_run(f, 0, "node undrain n2"), 0);
	operator_wait(f, 2, "audit list", "\tn1\tundrain\tdone\t");
	fleet_close(f);
}

/* -- somebody who has the store, and knows its checksums ------------------- */
struct forger {
	MDB_env *env;
	MDB_txn *txn;
	MDB_dbi dbi;
	uint8_t record[RECORD_SIZE];
	size_t len;
};

static void forger_read(struct forger *g, uint64_t number)
{
	struct key k = key_of_u64(KEY_AUDIT, number);
	MDB_val key = {k.len, k.data}, value;

	assert_int_equal(mdb_get(g->txn, g->dbi, &key, &value), 0);
	g->len = value.mv_size - CHECK_BYTES;
	memcpy(g->record, (uint8_t *)value.mv_data + CHECK_BYTES, g->len);
}

static void forger_put(struct forger *g, struct key k, struct bytes bytes)
{
	uint8_t stored[CHECK_BYTES + RECORD_SIZE];
	MDB_val key = {k.len, k.data};
	MDB_val value = {CHECK_BYTES + bytes.len, stored};

	put_u64(stored,
		digest64_seed(bytes.data, bytes.len, digest64(k.data, k.len)));
	memcpy(stored + CHECK_BYTES, bytes.data, bytes.len);
	assert_int_equal(mdb_put(g->txn, g->dbi, &key, &value, 0), 0);
}

static void forger_remove(struct forger *g, uint64_t number)
{
	struct key k = key_of_u64(KEY_AUDIT, number);
	MDB_val key = {k.len, k.data};

	assert_int_equal(mdb_del(g->txn, g->dbi, &key, NULL), 0);
}

static void forger_make_head(struct forger *g, uint64_t number)
{
	uint8_t head[8 + FINGERPRINT_BYTES];

	forger_read(g, number);
	put_u64(head, number);
	memcpy(head + 8, g->record, FINGERPRINT_BYTES);
	forger_put(g, key_table(KEY_AUDIT), (struct bytes){head, sizeof(head)});
}

/* The audit log has four records. The last bytes of the third are "node=n1". */
static void change_one(struct forger *g)
{
	forger_read(g, 3);
	g->record[g->len - 1] = '2';
	forger_put(g, key_of_u64(KEY_AUDIT, 3),
		   (struct bytes){g->record, g->len});
}

static void change_and_hash(struct forger *g, uint64_t upto)
{
	struct audit_head head = {.number = 2};
	struct audit_link link;

	change_one(g);
	forger_read(g, 2);
	memcpy(head.hash, g->record, FINGERPRINT_BYTES);
	while (head.number < upto) {
		forger_read(g, head.number + 1);
		struct bytes stored = {g->record, g->len};
		assert_true(audit_chain_read(stored, &link));
		audit_chain_add(&head, link.index, g->record, g->len);
		forger_put(g, key_of_u64(KEY_AUDIT, head.number), stored);
	}
	forger_make_head(g, 4);
}

static void change_with_its_hash(struct forger *g)
{
	change_and_hash(g, 3);
}

static void write_anew(struct forger *g)
{
	change_and_hash(g, 4);
}

static void remove_oldest(struct forger *g)
{
	forger_remove(g, 1);
}

static void remove_inner(struct forger *g)
{
	forger_remove(g, 2);
}

static void remove_newest(struct forger *g)
{
	forger_remove(g, 4);
}

static void cut_short(struct forger *g)
{
	remove_newest(g);
	forger_make_head(g, 3);
}

static void forge(struct fleet *f, void (*submission)(struct forger *))
{
	struct forger g = {0};
	char path[TEXT_SIZE];

	join(path, sizeof(path), fleet_data(f, 0), "/state");
	assert_int_equal(mdb_env_create(&g.env), 0);
	assert_int_equal(mdb_env_set_maxdbs(g.env, 4), 0);
	assert_int_equal(mdb_env_open(g.env, path, 0, 0600), 0);
	assert_int_equal(mdb_txn_begin(g.env, NULL, 0, &g.txn), 0);
	assert_int_equal(mdb_dbi_open(g.txn, "kv", 0, &g.dbi), 0);
	submission(&g);
	assert_int_equal(mdb_txn_commit(g.txn), 0);
	mdb_env_close(g.env);
}

/* What is said of the node alone, with a noted head, and beside the others. */
static const struct forgery {
	void (*submission)(struct forger *);
	const char *alone, *by_head, *by_others;
} forgeries[] = {
	{change_one, "record 3 was modified", NULL, NULL},
	{change_with_its_hash, "record 4 does not chain", NULL, NULL},
	{remove_oldest, "record 1 is missing", NULL, NULL},
	{remove_inner, "record 2 is missing", NULL, NULL},
	{remove_newest, "record 4 is missing", NULL, NULL},
	{cut_short, NULL, "record 4 from --head is missing",
	 "record 4 is missing here but present on n2"},
	{write_anew, NULL, "record 4 does not match --head",
	 "record 3 differs on n2"},
};

static void expect_found(struct fleet *f, unsigned i, const char *words,
			 const char *text)
{
	if (!text)
		return;
	assert_int_equal(operator_run(f, i, words), 6);
	operator_expect(text);
}

static void test_a_changed_removed_or_truncated_record_is_found(void **state)
{
	struct fleet *f = fleet_of(3, NULL);
	char noted[TEXT_SIZE], file[TEXT_SIZE], good[TEXT_SIZE];
	struct err e = {0};

	fleet_up(f);
	operator_wait(f, 0, "audit verify", "\tok\t");
	assert_int_equal(operator_run(f, 0, "node undrain n1"), 0);
	operator_wait(f, 0, "audit verify", "\t2:");
	assert_int_equal(operator_run(f, 0, "node undrain n1"), 0);
	for (unsigned i = 0; i < 3; i++)
		operator_wait(f, i, "audit verify", "\t4:");
	snprintf(noted, sizeof(noted), "audit verify --head %.66s",
		 strstr(operator_seen(), "\t4:") + 1);
	assert_int_equal(operator_run(f, OPERATOR_ALL, noted), 0);
	fleet_kill(f, 0);
	join(file, sizeof(file), fleet_data(f, 0), "/state/data.mdb");
	join(good, sizeof(good), fleet_dir(f), "/good.mdb");
	copy_tree(file, good);

	for (size_t i = 0; i < sizeof(forgeries) / sizeof(forgeries[0]); i++) {
		const struct forgery *x = &forgeries[i];

		copy_tree(good, file);
		forge(f, x->submission);
		must(fleet_start(f, 0, &e), &e);
		operator_wait(f, 0, "audit verify", "n1\t");
		expect_found(f, 0, "audit verify", x->alone);
		expect_found(f, 0, noted, x->by_head);
		expect_found(f, OPERATOR_ALL, "audit verify", x->by_others);
		fleet_kill(f, 0);
	}
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_the_audit_log_says_who_asked_and_what_came_of_it),
		cmocka_unit_test(
			test_the_record_stands_in_the_log_before_the_change),
		cmocka_unit_test(
			test_below_its_level_the_audit_log_is_the_nodes_log),
		cmocka_unit_test(test_a_node_that_is_rebuilt_only_reads),
		cmocka_unit_test(
			test_a_changed_removed_or_truncated_record_is_found),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
