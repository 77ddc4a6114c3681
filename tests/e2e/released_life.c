/* Members, roles, backups and encryption in a cluster that the released version
 * has founded, while people write to both sides of a sync. A trigger of theirs
 * counts how often each row is written. */
#include "tests/e2e/released_life.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "bench/ports.h"
#include "proto/level.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/load.h"
#include "tests/e2e/release.h"
#include "tests/e2e/rig.h"

enum {
	N1,
	N2,
	N3,
	N4,
	STEP = 5, /* transactions of each writer between two steps */
	PER_SECOND = 50,
	LINE_BYTES = 4096
};

#define LEVEL_REASON                                                    \
	"requires all nodes to be upgraded; the cluster is at feature " \
	"version 2"
#define BACKUP_REASON "stays at feature version 2 until all nodes are upgraded"
#define ENCRYPTION "encryption: { key: data.key }"

struct life {
	struct release old;
	struct rig rig;
	struct stage *stage;
	struct fleet *fleet;
	struct ports ports;
	uint16_t doors; /* the remote one of n1; the others follow */
	struct load *writers[2];
	uint64_t n_written; /* of each */
};

/* -- the shell ------------------------------------------------------------- */
/* In the fleet's folder; $old and $new are the two synodctl, $oldd and $newd
 * the two synodd. The caller frees what it wrote to either output. */
static struct acts_said run(struct life *l, const char *words)
{
	char line[3 * LINE_BYTES], out[FLEET_PATH_MAX + 16];
	const char *const argv[] = {"/bin/sh", "-ec", line, NULL};
	struct process p = {0};
	struct err e = {0};
	int status = 0;

	(void)snprintf(out, sizeof out, "%s/said", l->rig.dir);
	(void)remove(out);
	(void)snprintf(line, sizeof line,
		       "cd %s; umask 077; old=%s oldd=%s new=%s newd=%s; %s",
		       l->rig.dir, l->old.synodctl, l->old.synodd,
		       SYNODCTL_PATH, SYNODD_PATH, words);
	if (process_start(&p, &(struct process_spec){argv, out}, &e) ||
	    process_wait(&p, STAGE_WAIT_MS, &status))
		stage_fail(l->stage, "%s: %s", words, e.text);
	return (struct acts_said){WIFEXITED(status) ? WEXITSTATUS(status) : 255,
				  acts_read_file(out)};
}

/* It ends with this code and says this text. A busy machine may keep a command
 * from the door, and then it is typed again. */
__attribute__((format(printf, 4, 5))) static void
expect(struct life *l, int code, const char *text, const char *fmt, ...)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char words[LINE_BYTES];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(words, sizeof words, fmt, args);
	va_end(args);
	for (bool is_done = false; !is_done;) {
		struct acts_said said = run(l, words);
		is_done = said.code == code && strstr(said.text, text);
		if (!is_done &&
		    (!strstr(said.text, "[network]") || stage_now_ms() > until))
			stage_fail(l->stage,
				   "%s: exit %d, not %d with \"%s\": %s", words,
				   said.code, code, text, said.text);
		free(said.text);
	}
}

/* Arguments of synodctl for a node's local door; good until the next call. */
static const char *at(struct life *l, unsigned i)
{
	static char words[FLEET_PATH_MAX + 64];

	(void)snprintf(words, sizeof words, "--timeout 60s --endpoint %s",
		       fleet_url(l->fleet, i));
	return words;
}

/* Likewise for its remote door, with the certificate of that person. */
static const char *afar(struct life *l, unsigned i, const char *who)
{
	static char words[256];

	(void)snprintf(
		words, sizeof words,
		"--timeout 60s --endpoint tls+tcp://127.0.0.1:%u --server-name "
		"n%u.fleet.synod --ca ca.crt --cert %s.crt --key %s.key",
		l->doors + i, i + 1, who, who);
	return words;
}

/* Until today's synodctl says the text at that node. */
static void wait_said(struct life *l, unsigned i, const char *command,
		      const char *text)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char words[LINE_BYTES];

	(void)snprintf(words, sizeof words, "$new %s %s", command, at(l, i));
	for (bool is_said = false; !is_said;) {
		struct acts_said said = run(l, words);
		is_said = strstr(said.text, text) != NULL;
		if (!is_said)
			stage_nap_until(l->stage, until,
					"%s does not say \"%s\": %s", command,
					text, said.text);
		free(said.text);
	}
}

static void wait_upgraded(struct life *l)
{
	char text[64];

	(void)snprintf(text, sizeof text,
		       "all nodes support cluster feature version %d",
		       (int)LEVEL_NOW);
	wait_said(l, N1, "events --type level_raised", text);
}

/* -- the cluster ----------------------------------------------------------- */
static void must(struct life *l, int rc, const struct err *e)
{
	if (rc)
		stage_fail(l->stage, "%s", e->text);
}

static void open_life(struct life *l, enum side_kind a)
{
	*l = (struct life){.stage = &l->rig.stage};
	release_find(&l->old);
	rig_open_program(&l->rig, a, SIDE_SQLITE, l->old.synodd);
	l->fleet = l->stage->fleet;
}

static void begin_to_write(struct life *l)
{
	rig_create_table(&l->rig, "item");
	audit_create(&l->rig.a, "item");
	audit_create(&l->rig.b, "item");
	rig_sync(&l->rig, "    between: [a, b]\n    tables: [item]\n");
	rig_start_appending(&l->rig, PER_SECOND, l->writers);
}

/* Rows that each side is given from now on reach the other one. */
static void write_on(struct life *l)
{
	char sql[2][96];
	const struct side *sides[] = {&l->rig.a, &l->rig.b};

	l->n_written += STEP;
	load_await(l->writers, 2, l->n_written);
	for (int i = 0; i < 2; i++) {
		(void)snprintf(sql[i], sizeof sql[i],
			       "SELECT max(id) FROM item WHERE id %s %d",
			       i ? ">=" : "<", RIG_FIRST_B);
		const long long last = link_number_once(sides[i], sql[i]);
		(void)snprintf(sql[i], sizeof sql[i],
			       "SELECT count(*) FROM item WHERE id = %lld",
			       last);
	}
	for (int i = 0; i < 2; i++)
		acts_wait_number(l->stage, sides[1 - i], sql[i], 1);
}

static void finish_life(struct life *l)
{
	struct rig *r = &l->rig;

	write_on(l);
	load_stop(l->writers, 2);
	rig_wait_equal(r, "SELECT id, uid FROM item ORDER BY id");
	const size_t n = audit_check(l->stage, &r->a, l->writers, 2);
	assert_int_equal(audit_check(l->stage, &r->b, l->writers, 2), n);
	print_message("%zu rows, each written once on each side\n", n);
	load_free(l->writers, 2);
	ports_return(&l->ports);
	rig_finish(r);
}

static void add_line(struct life *l, unsigned i, const char *line)
{
	expect(l, 0, "", "echo '%s' >>n%u.yaml", line, i + 1);
}

/* It ends by itself with the code of a fault that no other start mends. */
static void expect_end(struct life *l, unsigned i, const char *reason)
{
	int status = 0;

	must(l, fleet_wait_end(l->fleet, i, STAGE_WAIT_MS, &status),
	     &(struct err){.text = "the node runs on"});
	fleet_kill(l->fleet, i);
	expect(l, 0, reason, "tail -n 4 n%u.log", i + 1);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), EX_CONFIG);
}

static void expect_no_way_back(struct life *l, unsigned i, const char *reason)
{
	fleet_set_program(l->fleet, i, l->old.synodd);
	stage_start(l->stage, i);
	expect_end(l, i, reason);
}

/* -- certificates and roles ------------------------------------------------ */
/* As the manual of the release taught it. */
static const char certificates[] =
	"key() { openssl genpkey -algorithm EC -pkeyopt "
	"ec_paramgen_curve:P-256 -out $1.key; }\n"
	"sign() { key $1; openssl req -new -key $1.key -subj /CN=$2 -out csr\n"
	"  printf '%s\\n' basicConstraints=critical,CA:FALSE "
	"keyUsage=critical,digitalSignature $3 $4 >ext\n"
	"  openssl x509 -req -in csr -CA ca.crt -CAkey ca.key -CAcreateserial "
	"-sha256 -days 90 -extfile ext -out $1.crt; }\n"
	"key ca; openssl req -x509 -new -key ca.key -sha256 -days 3650 -subj "
	"'/CN=fleet synod CA' -addext "
	"basicConstraints=critical,CA:TRUE,pathlen:0 -addext "
	"keyUsage=critical,keyCertSign,cRLSign -out ca.crt\n"
	"for n in n1 n2 n3; do sign $n $n.fleet.synod "
	"subjectAltName=DNS:$n.fleet.synod "
	"extendedKeyUsage=serverAuth,clientAuth; done\n"
	"sign alice alice extendedKeyUsage=clientAuth\n";

/* The file ends with `admin`. A small log forgets soon, so that a node without
 * its disk needs an image. */
static void complete_file(struct life *l, unsigned i, const char *stem)
{
	char lines[256];

	(void)snprintf(
		lines, sizeof lines,
		"  listen: 127.0.0.1:%u\n  #roles\nlimits: { log: 16MiB }\n"
		"tls: { ca: ca.crt, cert: %s.crt, key: %s.key }",
		l->doors + i, stem, stem);
	add_line(l, i, lines);
}

static void switch_to_tls(struct life *l)
{
	struct err e = {0};

	must(l,
	     ports_take(&l->ports, &e) ||
		     ports_give(&l->ports, N4 + 1, &l->doors, &e),
	     &e);
	expect(l, 0, "", "%s", certificates);
	stage_kill_all(l->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		complete_file(l, i, fleet_name(l->fleet, i));
	stage_start_all(l->stage);
	stage_wait_ready(l->stage);
}

/* n1 is new, n3 is old. */
static void check_roles(struct life *l)
{
	expect(l, 0, "",
	       "$new cert user vera --role viewer --dir .; $new cert user otto "
	       "--role operator --dir .");
	expect(l, 0, "n3", "$old node list %s", at(l, N1));
	expect(l, 0, "", "$old sync pause pair --yes %s", afar(l, N1, "alice"));
	expect(l, 3, "requires the role operator", "$new sync resume pair %s",
	       afar(l, N1, "vera"));
	expect(l, 3, "requires the role operator", "$old sync resume pair %s",
	       afar(l, N1, "vera"));
	expect(l, 0, "", "$old sync resume pair %s", afar(l, N1, "otto"));
	expect(l, 0, "n1", "$new node list %s", afar(l, N3, "alice"));
	expect(l, 0, "n1", "$old node list %s", afar(l, N3, "vera"));
	expect(l, 0, "otto", "grep event=audit n1.log");

	expect(l, 0, "",
	       "sed -i 's/#roles/roles: required/' n1.yaml; kill -HUP %d",
	       (int)fleet_pid(l->fleet, N1));
	stage_wait_logged(l->stage, "event=reloaded");
	expect(l, 3, "alice has no role", "$old node list %s",
	       afar(l, N1, "alice"));
	expect(l, 0, "n3", "$old node list %s", afar(l, N1, "vera"));
	expect(l, 0, "n3", "$old node list %s", at(l, N1));
}

/* -- two releases ---------------------------------------------------------- */
/* One follower lacks entries, so the other one has to win, and by its vote. */
static void lose_leader(struct life *l, unsigned leader, unsigned behind)
{
	release_lead(l->stage, leader);
	fleet_kill(l->fleet, behind);
	write_on(l);
	fleet_kill(l->fleet, leader);
	stage_start(l->stage, behind);
	write_on(l);
	stage_start(l->stage, leader);
	stage_wait_ready(l->stage);
}

/* n1 is new, n3 is old, and knows none of these requests. */
static void check_refusals(struct life *l, unsigned leader)
{
	static const char *const changes[] = {
		"node add n4 127.0.0.1:1",
		"node replace n3 n4 127.0.0.1:1 --yes",
		"node remove n3 --yes --force",
		"node demote n3 --yes",
		"secret set crm <ext",
		"cert revoke alice.crt --yes",
		"limit set log 1GiB",
		"limit reset",
	};
	struct err e = {0};

	release_lead(l->stage, leader);
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		expect(l, 1, LEVEL_REASON "; waiting for n2, n3", "$new %s %s",
		       changes[i], at(l, N1));
		if (leader == N3)
			expect(l, 2, "upgrade it", "$new %s %s", changes[i],
			       at(l, N3));
	}
	must(l, fleet_check_alive(l->fleet, &e), &e);
}

static void expect_sealed(struct life *l, unsigned i)
{
	char row[32];

	(void)snprintf(row, sizeof row, "n%u\tencrypted", i + 1);
	wait_said(l, i, "encryption status", row);
}

/* n1 is new, and the others are old. */
static void encrypt_beside_old_ones(struct life *l)
{
	expect(l, 0, "", "$new encryption keygen data.key");
	add_line(l, N1, ENCRYPTION);
	release_lead(l->stage, N3);
	release_replace(l->stage, N1, NULL, RELEASE_LOST);
	assert_true(stage_log_says(l->stage, N1, "event=image_install "));
	expect_sealed(l, N1);
	write_on(l);

	release_lead(l->stage, N1);
	release_end(l->stage, N2, RELEASE_LOST);
	stage_start(l->stage, N2);
	wait_said(l, N1, "status", "n2 cannot catch up because its version");
	write_on(l);
	assert_false(stage_log_says(l->stage, N2, "event=image_fetch "));
	release_lead(l->stage, N3);
	stage_wait_ready(l->stage);
	assert_true(stage_log_says(l->stage, N2, "event=image_install "));
	write_on(l);

	release_end(l->stage, N1, RELEASE_STOPPED);
	expect(l, 0, "",
	       "cp n1.yaml n1.kept; sed -i '/encryption/d; /roles/d' n1.yaml");
	expect_no_way_back(l, N1, "has format 3, this program knows 2");
	expect(l, 0, "", "mv n1.kept n1.yaml");
	release_start(l->stage, N1, NULL);
}

/* -- one release again ----------------------------------------------------- */
static void replace_a_founder(struct life *l)
{
	char address[FLEET_ADDRESS_MAX];
	struct err e = {0};
	unsigned i;

	must(l, fleet_grow(l->fleet, &i, &e), &e);
	fleet_address(l->fleet, i, address);
	expect(l, 0, "", "$new cert node n4=%s --dir .; mv n4 made", address);
	complete_file(l, i, "made/node");
	add_line(l, i, ENCRYPTION);
	fleet_set_program(l->fleet, i, SYNODD_PATH);
	stage_start(l->stage, i);
	fleet_forget(l->fleet, N2);
	expect(l, 0, "", "$new node replace n2 n4 %s --yes %s", address,
	       at(l, N3));
	expect_end(l, N2, "was removed");
	expect(l, 0, "n4", "$old node list %s", afar(l, i, "alice"));
}

static void use_what_was_refused(struct life *l)
{
	wait_upgraded(l);
	expect(l, 0, "", "$new secret set crm <ext %s", at(l, N1));
	expect(l, 0, "", "$new limit set log 1GiB %s", at(l, N1));
	replace_a_founder(l);
	write_on(l);
	add_line(l, N3, ENCRYPTION);
	release_replace(l->stage, N3, NULL, RELEASE_KILLED);
	expect_sealed(l, N3);
	expect_sealed(l, N4);
	wait_said(l, N4, "secret list", "\tok");
	expect(l, 0, "", "$new cert revoke alice.crt --yes %s", at(l, N3));
	expect(l, 3, "has been revoked", "$old node list %s",
	       afar(l, N3, "alice"));
	expect(l, 0, "", "$new audit verify %s", at(l, N4));
}

void test_two_releases_live_side_by_side(void **state)
{
	struct life l;

	open_life(&l, SIDE_SQLITE);
	switch_to_tls(&l);
	release_fill_logs(l.stage);
	begin_to_write(&l);

	release_replace(l.stage, N1, NULL, RELEASE_STOPPED);
	lose_leader(&l, N1, N2); /* an old one wins by an old one */
	lose_leader(&l, N3, N2); /* a new one by an old one */
	check_roles(&l);
	check_refusals(&l, N1);
	check_refusals(&l, N3);
	encrypt_beside_old_ones(&l);

	release_replace(l.stage, N2, NULL, RELEASE_KILLED);
	lose_leader(&l, N1, N2); /* an old one by a new one */

	release_replace(l.stage, N3, NULL, RELEASE_KILLED);
	use_what_was_refused(&l);
	finish_life(&l);
}

/* -- backups --------------------------------------------------------------- */
/* All is lost but the file; n1 is the new cluster. */
static void restore(struct life *l)
{
	char level[32];

	/* Releases say "level" or "feature version". */
	(void)snprintf(level, sizeof level, " %d, ", (int)LEVEL_NOW);
	expect(l, 0, "", "$new backup verify fleet.backup");
	stage_kill_all(l->stage);
	fleet_forget(l->fleet, N2);
	fleet_forget(l->fleet, N3);
	release_end(l->stage, N1, RELEASE_LOST);
	expect(l, 0, "only member",
	       "$newd --config n1.yaml --restore fleet.backup");
	if (!release_has_current_level(&l->old))
		expect_no_way_back(l, N1, level);
	release_start(l->stage, N1, NULL);
}

void test_a_backup_of_two_releases_is_restored(void **state)
{
	struct life l;

	open_life(&l, SIDE_POSTGRES);
	begin_to_write(&l);
	release_replace(l.stage, N1, NULL, RELEASE_STOPPED);
	release_lead(l.stage, N3);
	write_on(&l);

	expect(&l, 2, "upgrade it", "$new backup create fleet.backup %s",
	       at(&l, N3));
	expect(&l, 0, BACKUP_REASON, "$new backup create fleet.backup %s,%s",
	       at(&l, N3), fleet_url(l.fleet, N1));
	write_on(&l);
	restore(&l);

	finish_life(&l);
}

/* For releases from level 3 on. */
void test_a_backup_of_the_release_is_restored(void **state)
{
	struct life l;

	open_life(&l, SIDE_POSTGRES);
	begin_to_write(&l);
	write_on(&l);

	expect(&l, 0, "", "$old backup create fleet.backup %s", at(&l, N1));
	write_on(&l);
	restore(&l);

	finish_life(&l);
}

/* Level 2 makes no backup: today's program does, alone on its directory. */
void test_a_directory_of_the_release_is_saved(void **state)
{
	struct life l;

	open_life(&l, SIDE_SQLITE);
	begin_to_write(&l);
	write_on(&l);
	stage_kill_all(l.stage);

	fleet_set_program(l.fleet, N1, SYNODD_PATH);
	stage_start(l.stage, N1);
	expect(&l, 0, BACKUP_REASON,
	       "$new backup create fleet.backup --stale %s", at(&l, N1));
	restore(&l);
	write_on(&l);

	/* Another of its directories is a way back, too, as it lies. */
	fleet_kill(l.fleet, N1);
	fleet_forget(l.fleet, N1);
	expect(&l, 0, "only member", "$newd --config n2.yaml --recover --yes");
	release_start(l.stage, N2, NULL);
	finish_life(&l);
}

/* -- state that releases have from level 4 on ------------------------------ */
#define PRICES "SELECT sum(n) FROM price"
#define VISITS "SELECT n FROM visit ORDER BY n"

static void open_encrypted(struct life *l)
{
	open_life(l, SIDE_POSTGRES);
	expect(l, 0, "", "$old encryption keygen data.key");
	stage_kill_all(l->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		add_line(l, i, ENCRYPTION);
	stage_start_all(l->stage);
	stage_wait_ready(l->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		expect_sealed(l, i);
	begin_to_write(l);
}

/* The release resynchronizes a replica by itself when it notices an edit, which
 * can remove the difference before it is verified. An edit that is still there
 * must have been recorded. */
static void record_difference(struct life *l)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_link *replica = link_dial(&l->rig.b);

	for (;;) {
		link_must(replica, "UPDATE price SET n = 501 WHERE id = 12");
		expect(l, 0, "", "$old reconcile run copy %s || [ $? = 6 ]",
		       at(l, N1));
		if (link_number(replica, PRICES) != 20)
			break;
		stage_nap_until(l->stage, until, "the edit is always reverted");
	}
	side_hang_up(replica);
	expect(l, 0, "501", "$old reconcile report copy %s", at(l, N1));
}

/* A table without a key, a row's history, a journaled repair, a recorded
 * difference, a token, a secret and a pinned task. */
static void leave_state(struct life *l)
{
	struct rig *r = &l->rig;

	rig_run_both(r, "CREATE TABLE price (id bigint PRIMARY KEY, n bigint);"
			"CREATE TABLE visit (n bigint)");
	link_once(&r->a, "ALTER TABLE visit REPLICA IDENTITY FULL;"
			 "INSERT INTO visit VALUES (1), (1), (2);"
			 "INSERT INTO price SELECT generate_series(1, 20), 1");
	rig_sync(r, "    between: [a, b]\n    tables: [item]\n"
		    "  copy: { from: a, to: b, tables: [price, visit], "
		    "history: true }\n");
	rig_wait_equal(r, VISITS);
	link_once(&r->a, "UPDATE price SET n = 4711 WHERE id = 20;"
			 "UPDATE price SET n = 1 WHERE id = 20");
	rig_wait_equal(r, PRICES);
	link_once(&r->b, "UPDATE price SET n = 7001 WHERE id = 10");
	expect(l, 0, "", "$old reconcile repair copy --yes %s", at(l, N1));
	acts_wait_number(l->stage, &r->b, PRICES, 20);
	record_difference(l);
	expect(l, 0, "", "$old reconcile journal -o name %s >repair",
	       at(l, N1));
	expect(l, 0, "", "$old token create deploy --role admin %s", at(l, N1));
	expect(l, 0, "", "echo word | $old secret set crm %s", at(l, N1));
	expect(l, 0, "", "$old sync move a/capture --to n2 --yes %s",
	       at(l, N1));
	write_on(l);
}

/* What a backup has, too. */
static void check_saved_state(struct life *l)
{
	wait_said(l, N1, "reconcile journal $(cat repair)", "n=7001");
	expect(l, 0, "", "$new audit verify %s", at(l, N1));
	link_once(&l->rig.a, "UPDATE visit SET n = 3 WHERE n = 1");
	rig_wait_equal(&l->rig, VISITS);
}

static void check_state(struct life *l)
{
	wait_upgraded(l);
	stage_wait_running(l->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		expect_sealed(l, i);
		wait_said(l, i, "token list", "deploy");
		assert_false(stage_log_says(l->stage, i, "gap_found"));
	}
	wait_said(l, N1, "secret list", "\tok");
	wait_said(l, N1, "sync show copy -o wide", "pinned");
	wait_said(l, N1, "history --sync copy --table price --key id=20",
		  "4711");
	wait_said(l, N1, "reconcile report copy", "501");
	check_saved_state(l);
	expect(l, 0, "", "$new reconcile undo $(cat repair) --yes %s",
	       at(l, N1));
	acts_wait_number(l->stage, &l->rig.b, PRICES, 20 + 7000 + 500);
}

void test_encrypted_state_opens_whole(void **state)
{
	struct life l;

	open_encrypted(&l);
	leave_state(&l);

	stage_kill_all(l.stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_set_program(l.fleet, i, SYNODD_PATH);
	stage_start_all(l.stage);
	stage_wait_ready(l.stage);

	check_state(&l);
	finish_life(&l);
}

void test_encrypted_state_is_restored(void **state)
{
	struct life l;

	open_encrypted(&l);
	leave_state(&l);

	expect(&l, 0, "", "$old backup create fleet.backup %s", at(&l, N1));
	write_on(&l);
	restore(&l);

	check_saved_state(&l);
	finish_life(&l);
}

void test_encrypted_nodes_are_upgraded_in_turn(void **state)
{
	static const enum release_end ends[STAGE_NODES] = {
		RELEASE_LOST, RELEASE_STOPPED, RELEASE_KILLED};
	struct life l;

	open_encrypted(&l);
	leave_state(&l);

	for (unsigned i = 0; i < STAGE_NODES; i++) {
		release_replace(l.stage, i, NULL, ends[i]);
		write_on(&l);
	}

	check_state(&l);
	finish_life(&l);
}
