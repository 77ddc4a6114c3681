/* Peers that come, move and go while the wire is open; under TLS, where most
 * can go wrong. */
#include "tests/unit/unit.h"
#include "tests/unit/wire/certs.h"
#include "tests/unit/wire/rig.h"

#include "proto/limits.h"

static struct certs certs;

static int make_certs(void **state)
{
	certs_make(&certs);
	certs_issue(&certs, "n1", "n1.demo.synod", "ca", 30);
	certs_issue(&certs, "n2", "n2.demo.synod", "ca", 30);
	return 0;
}

static int free_certs(void **state)
{
	certs_free(&certs);
	return 0;
}

/* n1 has data and knows nobody; n2 is blank, and its file names both. */
static void make_newcomer(struct rig_node nodes[2])
{
	rig_make(nodes, 2);
	nodes[0].cfg.tls = certs_tls(&certs, "ca", "n1");
	nodes[0].cfg.hello.has_cluster_id = true;
	nodes[0].n_peers = 0;
	nodes[1].cfg.tls = certs_tls(&certs, "ca", "n2");
	nodes[1].cfg.hello.is_blank = true;
	nodes[1].cfg.hello.cluster_hash++;
}

static void take_stranger(struct rig_node *node)
{
	struct wire_note *n =
		rig_wait(node, NOTE_WIRE_STRANGER, 2, WIRE__CHANNELS);

	assert_int_equal(wire_add_peer(node->wire, &n->stranger, NULL), 0);
	wire_note_free(n);
}

static void expect_standing(struct rig_node *node, enum wire_standing standing)
{
	for (bool is_so = false; !is_so;) {
		struct wire_note *n =
			rig_wait(node, NOTE_WIRE_HELLO, 1, WIRE_RAFT);

		is_so = n->hello.standing == standing;
		wire_note_free(n);
	}
}

static void test_stranger_is_taken_told_and_removed(void **state)
{
	struct rig_node nodes[2];

	make_newcomer(nodes);
	rig_open(&nodes[0]);
	rig_open(&nodes[1]);
	take_stranger(&nodes[0]);
	rig_join(&nodes[0], &nodes[1]);
	rig_join(&nodes[1], &nodes[0]);
	wire_set_standing(nodes[0].wire, 2, WIRE_REMOVED);
	expect_standing(&nodes[1], WIRE_REMOVED);

	wire_remove_peer(nodes[0].wire, 2);
	assert_false(wire_is_up(nodes[0].wire, 2));
	rig_expect(&nodes[0], NOTE_WIRE_DOWN, 2, WIRE_RAFT);
	rig_expect(&nodes[1], NOTE_WIRE_DOWN, 1, WIRE_RAFT);

	/* It knocks again, and nothing of before is remembered. */
	take_stranger(&nodes[0]);
	expect_standing(&nodes[1], WIRE_UNSAID);
	rig_free_all(nodes, 2);
}

static void test_peer_is_found_at_its_new_address(void **state)
{
	struct rig_node nodes[2];

	make_newcomer(nodes);
	nodes[0].n_peers = 1;
	nodes[0].peers[0].port = rig_free_ports();
	rig_open(&nodes[0]);
	rig_open(&nodes[1]);
	assert_int_equal(wire_add_peer(nodes[0].wire, &nodes[1].self, NULL), 0);
	rig_join(&nodes[0], &nodes[1]);
	rig_free_all(nodes, 2);
}

/* Dials are under way when their place is given to somebody else. */
static void test_places_are_used_again(void **state)
{
	struct rig_node nodes[2];
	struct wire_peer peer;
	struct err e;

	make_newcomer(nodes);
	rig_open(&nodes[0]);
	rig_open(&nodes[1]);
	peer = nodes[1].self;
	for (peer.id = 100; peer.id < 300; peer.id++) {
		wire_remove_peer(nodes[0].wire, peer.id - LIMIT_PEERS);
		assert_int_equal(wire_add_peer(nodes[0].wire, &peer, &e), 0);
	}
	assert_int_equal(wire_add_peer(nodes[0].wire, &peer, &e), ERR_LIMIT);
	for (peer.id = 100; peer.id < 300; peer.id++)
		wire_remove_peer(nodes[0].wire, peer.id);
	assert_int_equal(wire_add_peer(nodes[0].wire, &nodes[1].self, &e), 0);
	rig_join(&nodes[0], &nodes[1]);
	rig_free_all(nodes, 2);
}

static void test_blank_node_of_another_name_is_refused(void **state)
{
	struct rig_node nodes[2];

	make_newcomer(nodes);
	nodes[0].cfg.tls = nodes[1].cfg.tls = (struct wire_tls){0};
	nodes[1].cfg.cluster_name = "other";
	rig_open(&nodes[0]);
	rig_open(&nodes[1]);
	rig_expect(&nodes[0], NOTE_WIRE_REFUSED, 2, WIRE__CHANNELS);
	assert_false(rig_has(&nodes[0], NOTE_WIRE_STRANGER, 2));
	rig_free_all(nodes, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_stranger_is_taken_told_and_removed),
		cmocka_unit_test(test_peer_is_found_at_its_new_address),
		cmocka_unit_test(test_places_are_used_again),
		cmocka_unit_test(test_blank_node_of_another_name_is_refused),
	};
	return cmocka_run_group_tests(tests, make_certs, free_certs);
}
