/* Who may do what: each command with each role, the groups of the local door,
 * revocation, and what a reload changes. */
#include <ctype.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/phrase.h"
#include "node/admin/request.h"
#include "proto/codec.h"
#include "proto/role.h"
#include "tests/it/node/callers.h"

enum { TEXT_SIZE = 600, NAME_SIZE = 64, COMMANDS_MAX = 200, USAGE_CODE = 2 };

/* -- every command --------------------------------------------------------- */
static const char pair[] =
	"synod: 1\n"
	"connections:\n"
	"  a: { type: sqlite, path: a.db }\n"
	"  b: { type: sqlite, path: b.db }\n"
	"syncs:\n"
	"  one: { from: a, to: b, tables: [t] }\n"
	"  two: { from: a, to: b, tables: [u], schema: pause }\n";

/* Arguments with which a command gets as far as its highest request, where it
 * needs any. A word that begins with @ is a file in the fleet's folder; % is
 * the node's own address; # is the number of the change of schema that waits.
 */
static const char *const calls[][2] = {
	{"check disk", "-w 100 -c 100"}, /* A full disk also exits with 2. */
	{"sync show", "one"},
	{"sync stats", "one"},
	{"verify paused", "one"},
	{"sync tap", "nope"},
	{"history", "--table t --key 1"},
	{"verify diff", "-f @pair.yaml"},
	{"shadow report", "nope"},
	{"link report", "nope"},
	{"erase", "--table nope --key 1"},
	{"link set", "nope a=1 b=2"},
	{"link import", "nope @links.csv"},
	{"link remove", "nope --all"},
	{"verify run", "one --wait 1ms"},
	{"repair run", "one --plan 1"},
	{"repair undo", "1"},
	{"restore", "--table nope --at 2026-01-01"},
	{"flag set", "one t on"},
	{"flag owner", "one t 1"},
	{"sync pause", "one"},
	{"sync resume", "one"},
	{"sync cutover", "nope"},
	{"sync acknowledge", "one"},
	{"sync batch", "one"},
	{"sync wait", "nope"},
	{"sync snapshot", "one --table nope"},
	{"snapshot wait", "1"},
	{"snapshot cancel", "1"},
	{"sync move", "one/b/apply --to n1"},
	{"conflict show", "1"},
	{"conflict resolve", "1 --pick a"},
	{"conflict undo", "1"},
	{"conflict export", "@conflicts.jsonl"},
	{"conflict policy-test", "@pair.yaml"},
	{"gap show", "a"},
	{"dlq show", "1"},
	{"dlq replay", "1"},
	{"dlq discard", "1"},
	{"export accept", "#"},
	{"export reject", "#"},
	{"schema show", "#"},
	{"schema approve", "#"},
	{"schema reject", "#"},
	{"config new", "--from a --to b"},
	{"config plan", "-f @pair.yaml"},
	{"config apply", "-f @pair.yaml"},
	{"config rollback", "1"},
	{"connection test", "a"},
	{"connection login", "c"},
	{"connection schema", "a"},
	{"connection setup", "a --sql -f @pair.yaml"},
	{"node add", "n1 127.0.0.1:1"},
	{"node remove", "n9"},
	{"node replace", "n8 n9 127.0.0.1:1"},
	{"node set", "n1=% n9=% --wait 2s"},
	{"node promote", "n9"},
	{"node demote", "n9"},
	{"node add", "n1 % --no-wait"},
	{"node replace", "n8 n1 % --no-wait"},
	{"node remove", "n8 --no-wait"},
	{"node promote", "n1 --no-wait"},
	{"node demote", "n8 --no-wait"},
	{"node undrain", "n1"},
	{"cert revoke", "ABCDEF"},
	{"token create", "ci"},
	{"token revoke", "ci"},
	{"secret set", "s"},
	{"secret remove", "s"},
	{"backup create", "@backup"},
	{"limit set", "log 1GiB"},
	{"debug bundle", "@bundle"},
	{"log append", "x"},
};

enum { N_CALLS = sizeof(calls) / sizeof(calls[0]) };

struct command {
	char name[NAME_SIZE];
	enum role needed;
};

static enum role role_in_help(struct fleet *f, char *name)
{
	char line[TEXT_SIZE], word[NAME_SIZE] = "";

	join(line, sizeof(line), "help ", name);
	if (operator_run(f, 0, line)) {
		/* Its second word is an argument. */
		name[strcspn(name, " ")] = '\0';
		join(line, sizeof(line), "help ", name);
		assert_int_equal(operator_run(f, 0, line), 0);
	}
	const char *at = strstr(operator_seen(), "\nRequired role: ");
	if (!at || sscanf(at, " Required role: %15[a-z]", word) != 1)
		fail_msg("the help of %s names no role", name);
	return role_named(word);
}

/* All that help lists, which is made of the command table. */
static size_t read_commands(struct fleet *f, struct command *all)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz-";
	size_t n = 0;

	assert_int_equal(operator_run(f, 0, "help --all"), 0);
	const char *at = operator_seen();
	const char *end = strstr(at, "\nGlobal flags:\n");
	assert_non_null(end);
	while ((at = strstr(at + 1, "\n  ")) && at < end) {
		const char *name = at + strlen("\n  ");
		size_t len = strspn(name, letters);

		if (len == 0)
			continue;
		if (name[len] == ' ' && islower((unsigned char)name[len + 1]))
			len += 1 + strspn(name + len + 1, letters);
		assert_true(n < COMMANDS_MAX);
		snprintf(all[n++].name, NAME_SIZE, "%.*s", (int)len, name);
	}
	for (size_t i = 0; i < n; i++)
		all[i].needed = role_in_help(f, all[i].name);
	return n;
}

static void put_call(struct callers *c, const char *name, unsigned change,
		     char line[TEXT_SIZE])
{
	const char *words = "";

	for (size_t i = 0; i < N_CALLS; i++)
		if (strcmp(calls[i][0], name) == 0)
			words = calls[i][1];
	join(line, TEXT_SIZE, name, "");
	phrase_add(line, TEXT_SIZE, " -y ");
	for (; *words; words++) {
		if (*words == '@')
			phrase_add(line, TEXT_SIZE, "%s/", fleet_dir(c->fleet));
		else if (*words == '%')
			phrase_add(line, TEXT_SIZE, "%s",
				   strrchr(c->url, '/') + 1);
		else if (*words == '#')
			phrase_add(line, TEXT_SIZE, "%u", change);
		else
			phrase_add(line, TEXT_SIZE, "%c", *words);
	}
}

/* Gives the number of the change of schema that waits. */
static unsigned declare_pair(struct fleet *f)
{
	static const char tables[] = "CREATE TABLE t(id INTEGER PRIMARY KEY);"
				     "CREATE TABLE u(id INTEGER PRIMARY KEY)";
	char path[TEXT_SIZE];

	operator_sql(f, "a", tables);
	operator_sql(f, "b", tables);
	operator_apply(f, pair);
	join(path, sizeof(path), fleet_dir(f), "/pair.yaml");
	FILE *out = fopen(path, "we");
	assert_non_null(out);
	fputs(pair, out);
	assert_int_equal(fclose(out), 0);
	join(path, sizeof(path), fleet_dir(f), "/links.csv");
	assert_non_null(out = fopen(path, "we"));
	assert_true(fputs("a,b\n1,2\n", out) >= 0);
	assert_int_equal(fclose(out), 0);
	operator_sql(f, "a", "INSERT INTO u VALUES(1)");
	operator_wait_sql(f, "b", "SELECT count(*) FROM u", 1);
	operator_sql(f, "a",
		     "ALTER TABLE u ADD COLUMN v; INSERT INTO u VALUES(2, 2)");
	operator_wait(f, 0, "schema pending", "two");
	return (unsigned)strtoul(operator_seen() +
					 strcspn(operator_seen(), "0123456789"),
				 NULL, 10);
}

/* `gap show` sends its highest request only if the connection has had a gap. */
static void cause_gap(struct fleet *f)
{
	operator_sql(f, "a", "INSERT INTO t VALUES(1)");
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 1);
	operator_sql(f, "a",
		     "BEGIN IMMEDIATE; DROP TABLE t;"
		     "CREATE TABLE t(id INTEGER PRIMARY KEY);"
		     "INSERT INTO t VALUES(1), (2); COMMIT");
	operator_wait(f, 0, "gap list", "healed");
}

/* 1: the node does otherwise than help says, or calls[] lacks the command. */
static int count_wrong(struct callers *c, const char *line, enum role has,
		       enum role needed)
{
	static const char *const people[ROLE__N] = {"nora", "vera", "otto",
						    "ada"};
	char refusal[TEXT_SIZE];
	int rc = callers_run(c, people[has], line);

	snprintf(refusal, sizeof(refusal), "%s has %s%s, but ", people[has],
		 has ? "the role " : "no role", role_name(has));
	bool is_refused = strstr(operator_seen(), refusal) &&
			  strstr(operator_seen(), "requires the role");
	if (has < needed ? is_refused && rc != 0
			 : !is_refused && rc != USAGE_CODE)
		return 0;
	print_error("%s needs %s by its help; %s gets %d: %.300s\n", line,
		    role_name(needed), people[has], rc, operator_seen());
	return 1;
}

/* synodctl asks to drain the only node only while that has no tasks. */
static int count_wrong_drains(struct callers *c)
{
	char name[] = "node drain";
	const enum role needed = role_in_help(c->fleet, name);
	int n_wrong = 0;

	for (enum role has = ROLE_NONE; has < ROLE__N; has++)
		n_wrong += count_wrong(c, "node drain -y n1", has, needed);
	assert_int_equal(operator_run(c->fleet, 0, "node undrain -y n1"), 0);
	return n_wrong;
}

static void test_each_command_needs_the_role_that_its_help_names(void **state)
{
	struct callers c;
	char line[TEXT_SIZE], input[TEXT_SIZE];
	struct command all[COMMANDS_MAX];
	int n_wrong = 0;

	callers_up(&c, "  roles: required\n");
	n_wrong += count_wrong_drains(&c);
	unsigned change = declare_pair(c.fleet);
	cause_gap(c.fleet);
	size_t n = read_commands(c.fleet, all);
	assert_true(n > N_CALLS);
	join(input, sizeof(input), fleet_dir(c.fleet), "/pair.yaml");

	for (enum role has = ROLE_NONE; has < ROLE__N; has++) {
		for (size_t i = 0; i < n; i++) {
			put_call(&c, all[i].name, change, line);
			/* Who reads his input inherits some. */
			assert_non_null(freopen(input, "r", stdin));
			if (all[i].needed &&
			    strcmp(all[i].name, "node drain") != 0)
				n_wrong += count_wrong(&c, line, has,
						       all[i].needed);
		}
	}

	assert_int_equal(n_wrong, 0);
	callers_close(&c);
}

/* -- reloads --------------------------------------------------------------- */
static void test_callers_without_a_role(void **state)
{
	struct callers c;

	callers_up(&c, "  #roles\n");
	assert_int_not_equal(callers_run(&c, "nora", "events"), 0);
	operator_expect("cert user nora --role viewer; new clusters require");
	certs_issue(&c.certs, "n2", "n2.fleet.synod", "ca", 20);
	certs_issue(&c.certs, "far", "n2.other.synod", "ca", 20);
	certs_issue(&c.certs, "helm", "admin.role.synod.invalid", "ca", 20);
	assert_int_equal(callers_run(&c, "n2", "token list"), 0);
	assert_int_not_equal(callers_run(&c, "far", "events"), 0);

	operator_edit(c.fleet, 0, "#roles", "roles: optional");
	callers_reload(&c);
	assert_int_equal(callers_run(&c, "nora", "cert revoke 1 -y"), 0);
	assert_int_equal(callers_run(&c, "sam", "cert revoke 2 -y"), 0);
	assert_int_not_equal(callers_run(&c, "otto", "cert revoke 3 -y"), 0);
	operator_expect("otto has the role operator, but \"revoke\" requires "
			"the role admin");

	operator_edit(c.fleet, 0, "optional", "required");
	callers_reload(&c);

	assert_int_not_equal(callers_run(&c, "sam", "events"), 0);
	operator_expect("sam has no role");
	assert_int_not_equal(callers_run(&c, "n2", "events"), 0);
	assert_int_equal(callers_run(&c, "helm", "token list"), 0);
	assert_int_equal(operator_run(c.fleet, 0, "cert revoked -o name"), 0);
	assert_string_equal(operator_seen(), "1\n2\n");
	callers_close(&c);
}

static void test_the_door_shows_the_renewed_certificate(void **state)
{
	struct callers c;

	callers_up(&c, "");
	Synod__Admin__Response *before = status_of(c.fleet, 0);

	certs_issue(&c.certs, "n1", "n1.fleet.synod", "ca", 25);
	callers_reload(&c);

	Synod__Admin__Response *after = status_of(c.fleet, 0);
	assert_true(after->status->self->tls_until_us >
		    before->status->self->tls_until_us + 4 * 86400000000);
	assert_int_equal(callers_run(&c, "vera", "node list"), 0);
	answer_free(before);
	answer_free(after);
	callers_close(&c);
}

/* -- revocation, and the client's word ------------------------------------- */
static struct door_client *dial_as(struct callers *c, const char *who)
{
	struct door_client_config cfg = {.url = c->url,
					 .tls = certs_tls(&c->certs, "ca", who),
					 .server_name = "n1.fleet.synod",
					 .n_parallel = 1,
					 .timeout_ms = WAIT_MS};
	struct door_client *client;
	struct err e = {0};

	must(door_dial(&client, &cfg, &e), &e);
	return client;
}

static int call_code(struct door_client *client, const ProtobufCMessage *body)
{
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;
	struct blob *response;
	struct err e = {0};

	codec_wrap(&question.base, body);
	struct blob *frame = codec_seal(CODEC_REQUEST, &question.base);
	must(door_call(client, blob_bytes(frame), WAIT_MS, &response, &e), &e);
	answer_free(answer_open(blob_bytes(response), &e));
	blob_unref(response);
	blob_unref(frame);
	return e.code;
}

/* An empty request that matches the rule; the caller frees it. */
static ProtobufCMessage *request_of_rule(const struct request_type *type,
					 const struct request_rule *rule)
{
	const ProtobufCMessageDescriptor *d =
		protobuf_c_message_descriptor_get_field(
			&synod__admin__request__descriptor, type->body)
			->descriptor;
	char *body = calloc(1, d->sizeof_message);
	int value = 1;

	protobuf_c_message_init(d, body);
	if (!rule->when)
		return (void *)body;
	const ProtobufCFieldDescriptor *f =
		protobuf_c_message_descriptor_get_field_by_name(d, rule->when);
	if (!f) {
		f = protobuf_c_message_descriptor_get_field_by_name(d,
								    "action");
		value = protobuf_c_enum_descriptor_get_value_by_name(
				f->descriptor, rule->when)
				->value;
	}
	if (f->type == PROTOBUF_C_TYPE_STRING)
		memcpy(body + f->offset, &rule->when, sizeof(rule->when));
	else
		memcpy(body + f->offset, &value, sizeof(value));
	return (void *)body;
}

static void check_refused(struct door_client *client,
			  const struct request_type *type, enum role lacking)
{
	for (const struct request_rule *rule = type->rules; rule->role;
	     rule++) {
		Synod__Admin__Request r = SYNOD__ADMIN__REQUEST__INIT;
		ProtobufCMessage *body = request_of_rule(type, rule);

		codec_wrap(&r.base, body);
		if (request_rule_of(&r)->role >= lacking &&
		    call_code(client, body) != ERR_PERMISSION)
			fail_msg("%s is allowed without the role %s",
				 body->descriptor->name, role_name(lacking));
		free(body);
	}
}

/* A client of one's own makes none of the checks of synodctl. */
static void test_each_request_is_refused_below_its_role(void **state)
{
	static const char *const below[ROLE__N] = {NULL, "nora", "vera",
						   "otto"};
	struct callers c;

	callers_up(&c, "  roles: required\n");
	for (enum role role = ROLE_VIEWER; role < ROLE__N; role++) {
		struct door_client *client = dial_as(&c, below[role]);

		for (size_t i = 0; request_types[i]; i++)
			check_refused(client, request_types[i], role);
		door_hang_up(client);
	}
	callers_close(&c);
}

static void test_revocation_holds_when_open_and_after_a_restart(void **state)
{
	Synod__Admin__StatusRequest body = SYNOD__ADMIN__STATUS_REQUEST__INIT;
	struct callers c;
	char line[TEXT_SIZE];

	callers_up(&c, "");
	struct door_client *open = dial_as(&c, "otto");
	assert_int_equal(call_code(open, &body.base), 0);

	join(line, sizeof(line), "cert revoke -y --reason lost ",
	     certs_path(&c.certs, "otto.pem"));
	assert_int_equal(callers_run(&c, "ada", line), 0);

	assert_int_equal(call_code(open, &body.base), ERR_PERMISSION);
	door_hang_up(open);
	fleet_kill(c.fleet, 0);
	fleet_up(c.fleet);
	assert_int_not_equal(callers_run(&c, "otto", "events"), 0);
	operator_expect("has been revoked");
	assert_int_equal(callers_run(&c, "vera", "cert revoked"), 0);
	operator_expect("\totto\t");
	operator_expect("\tada\tlost\n");
	callers_close(&c);
}

static void test_the_author_is_not_who_the_client_says(void **state)
{
	struct callers c;

	callers_up(&c, "");
	declare_pair(c.fleet);
	char line[TEXT_SIZE];
	snprintf(line, sizeof(line), "config apply -y --prune -f %s/none.yaml",
		 fleet_dir(c.fleet));
	FILE *out = fopen(strrchr(line, ' ') + 1, "we");
	assert_non_null(out);
	fputs("synod: 1\nconnections: { a: { type: sqlite, path: a.db } }\n",
	      out);
	assert_int_equal(fclose(out), 0);

	assert_int_equal(callers_run(&c, "otto", "sync pause one -y"), 0);
	assert_int_equal(callers_run(&c, "ada", line), 0);

	assert_int_equal(callers_run(&c, "vera", "events"), 0);
	operator_expect("one by otto");
	operator_expect("revision 3 by ada");
	callers_close(&c);
}

/* -- the local door -------------------------------------------------------- */
/* Groups that every system has, whatever it calls them. */
enum { GID_VIEWER = 1, GID_OPERATOR = 2, GID_ADMIN = 3, GID_OTHER = 4 };

/* As a user of whom only the kernel knows that he is in that group. */
static void expect_as(struct fleet *f, unsigned gid, const char *const *words,
		      const char *text)
{
	char groups[32], ctl[TEXT_SIZE], out[TEXT_SIZE];
	const char *argv[] = {"/usr/bin/setpriv",
			      "--reuid=54321",
			      "--regid=54321",
			      groups,
			      "/usr/bin/env",
			      "HOME=/nonexistent",
			      ctl,
			      "--endpoint",
			      fleet_url(f, 0),
			      words[0],
			      words[1],
			      words[2],
			      "-y",
			      NULL};
	struct process p = {0};
	struct err e = {0};
	int status;

	snprintf(groups, sizeof(groups), "--groups=%u", gid);
	join(ctl, sizeof(ctl), fleet_dir(f), "/synodctl");
	join(out, sizeof(out), fleet_dir(f), "/as.out");
	unlink(out);
	must(process_start(&p, &(struct process_spec){argv, out}, &e), &e);
	assert_int_equal(process_wait(&p, WAIT_MS, &status), 0);
	if (!file_says(out, text))
		fail_msg("group %u is not told \"%s\": see %s", gid, text, out);
}

static void put_groups(char lines[TEXT_SIZE])
{
	lines[0] = '\0';
	phrase_add(lines, TEXT_SIZE, "  groups:\n");
	for (enum role role = ROLE_VIEWER; role < ROLE__N; role++) {
		struct group entry, *group = NULL;
		char space[1 << 14];

		getgrgid_r(role, &entry, space, sizeof(space), &group);
		assert_non_null(group);
		phrase_add(lines, TEXT_SIZE, "    %s: %s\n", role_name(role),
			   group->gr_name);
	}
	phrase_add(lines, TEXT_SIZE, "  roles: optional");
}

static void test_groups_give_roles_at_the_local_door(void **state)
{
	static const char *const drain[] = {"node", "undrain", "n1"},
				 *const revoke[] = {"cert", "revoke", "7"};
	char lines[TEXT_SIZE], ctl[TEXT_SIZE];
	struct callers c;

	if (geteuid() != 0)
		skip(); /* nobody else can become another user */
	callers_up(&c, "  roles: optional\n");
	struct fleet *f = c.fleet;
	join(ctl, sizeof(ctl), fleet_dir(f), "/synodctl");
	copy_tree(SYNODCTL, ctl);
	put_groups(lines);
	operator_edit(f, 0, "  roles: optional", lines);
	callers_reload(&c);
	assert_true(file_says(fleet_log(f, 0), "cannot access"));

	assert_int_equal(chmod(fleet_dir(f), 0755), 0);
	callers_reload(&c);

	expect_as(f, GID_OTHER, drain, "uid 54321 has no role");
	expect_as(f, GID_VIEWER, drain, "uid 54321 has the role viewer");
	expect_as(f, GID_OPERATOR, drain, "undrained");
	expect_as(f, GID_OPERATOR, revoke, "requires the role admin");
	expect_as(f, GID_ADMIN, revoke, "\trevoked");
	expect_as(f, getegid(), revoke, "\trevoked");
	operator_edit(f, 0, "optional", "required");
	callers_reload(&c);
	expect_as(f, getegid(), revoke, "has no role");
	callers_close(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_each_command_needs_the_role_that_its_help_names),
		cmocka_unit_test(test_callers_without_a_role),
		cmocka_unit_test(test_each_request_is_refused_below_its_role),
		cmocka_unit_test(test_the_door_shows_the_renewed_certificate),
		cmocka_unit_test(
			test_revocation_holds_when_open_and_after_a_restart),
		cmocka_unit_test(test_the_author_is_not_who_the_client_says),
		cmocka_unit_test(test_groups_give_roles_at_the_local_door),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
