/* The command line: flags, help, errors and their exit codes. */
#include <stdlib.h>
#include <string.h>

#include "ctl_fixture.h"
#include "node/ctl/command.h"
#include "tests/unit/unit.h"

extern const struct ctl_command command_history;

static void no_node(struct fake *f, const char *url,
		    const Synod__Admin__Request *request,
		    Synod__Admin__Response *response)
{
	fail_msg("%s was asked", url);
}

static void assert_run(const char *line, int exit, const char *err)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_exit(&f, line, exit);
	assert_err(&f, err);
	assert_out(&f, "");
	fake_clear(&f);
}

static void test_a_wrong_line_says_what_was_meant(void **state)
{
	assert_run("statsu", EXIT_USAGE,
		   "synodctl: error: unknown command 'statsu'; did you mean "
		   "'status'?  [usage]\n"
		   "hint: synodctl help\n");
	assert_run("bla", EXIT_USAGE,
		   "synodctl: error: unknown command 'bla'  [usage]\n"
		   "hint: synodctl help\n");
	assert_run("node", EXIT_USAGE,
		   "synodctl: error: 'node' requires a subcommand  [usage]\n"
		   "hint: synodctl help node\n");
	assert_run("log tial", EXIT_USAGE,
		   "synodctl: error: 'log' has no subcommand 'tial'; did you "
		   "mean 'tail'?  [usage]\n"
		   "hint: synodctl help log\n");
	assert_run("status --exit-cod3", EXIT_USAGE,
		   "synodctl: error: unknown flag '--exit-cod3'; did you mean "
		   "'--exit-code'?  [usage]\nhint: synodctl help status\n");
	assert_run("-Z status", EXIT_USAGE,
		   "synodctl: error: unknown flag '-Z'  [usage]\n"
		   "hint: synodctl help\n");
	assert_run("status extra", EXIT_USAGE,
		   "synodctl: error: unexpected argument 'extra'  [usage]\n"
		   "hint: synodctl help status\n");
}

static void test_a_wrong_value_says_what_is_right(void **state)
{
	assert_run("status -o jsn", EXIT_USAGE,
		   "synodctl: error: --output: 'jsn' is not a valid value; did "
		   "you mean 'json'?  [usage]\n"
		   "hint: synodctl help status\n");
	assert_run("status --timeout 5", EXIT_USAGE,
		   "synodctl: error: --timeout: '5' is not a duration from 1ms "
		   "to 1h, such as 500ms or 5s  [usage]\n"
		   "hint: synodctl help status\n");
	assert_run("log tail -n x", EXIT_USAGE,
		   "synodctl: error: --limit: 'x' is not a whole number  "
		   "[usage]\nhint: synodctl help log tail\n");
	assert_run("log tail -n", EXIT_USAGE,
		   "synodctl: error: -n needs a value  [usage]\n"
		   "hint: synodctl help log tail\n");
	assert_run("status --cert c", EXIT_USAGE,
		   "synodctl: error: --cert and --key must be used together  "
		   "[usage]\n"
		   "hint: synodctl help status\n");
	assert_run(
		"status --endpoint http://x", EXIT_USAGE,
		"synodctl: error: invalid endpoint 'http://x': use "
		"ipc:///PATH, tcp://HOST:PORT or tls+tcp://HOST:PORT  [usage]\n"
		"hint: synodctl help status\n");
	assert_run("status --endpoint tls+tcp://a:1,tls+tcp://b:1,tcp://c:1 "
		   "--server-name a,b",
		   EXIT_USAGE,
		   "synodctl: error: --server-name has fewer names than there "
		   "are endpoints; give one name for each endpoint  "
		   "[usage]\nhint: synodctl help status\n");
}

static void test_streams_need_a_format_for_streams(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_fails(&f, "log tail --follow -o json", EXIT_USAGE,
		     "use -o jsonl");
	assert_exit(&f, "events --follow -o json", EXIT_USAGE);
	assert_exit(&f, "status --watch -o json", EXIT_USAGE);
	fake_clear(&f);
}

static void test_json_gets_an_envelope_even_for_a_wrong_line(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_exit(&f, "-o json node lst", EXIT_USAGE);
	json_t *all = fake_json(&f);
	assert_true(json_is_false(json_object_get(all, "ok")));
	assert_true(json_is_null(json_object_get(all, "command")));
	json_t *error = json_object_get(all, "error");
	assert_string_equal(json_string_value(json_object_get(error, "code")),
			    "usage");
	json_decref(all);
	fake_clear(&f);
}

static void test_the_environment_stands_in_for_flags(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	f.down = "from-env";
	setenv("SYNODCTL_ENDPOINT", "tcp://from-env:1", 1);
	assert_exit(&f, "status", EXIT_ENVIRONMENT);
	assert_int_equal(f.n_dials, 1);
	/* A flag is stronger. */
	f.down = "flag";
	assert_exit(&f, "--endpoint tcp://flag:1 status", EXIT_ENVIRONMENT);
	unsetenv("SYNODCTL_ENDPOINT");
	setenv("SYNODCTL_TIMEOUT", "soon", 1);
	assert_fails(&f, "status", EXIT_USAGE,
		     "SYNODCTL_TIMEOUT: --timeout: 'soon'");
	unsetenv("SYNODCTL_TIMEOUT");
	fake_clear(&f);
}

static void test_help_goes_to_out_and_a_bare_call_to_err(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_done(&f, "--help");
	assert_contains(f.out, "Usage: synodctl");
	assert_err(&f, "");
	assert_done(&f, "help -a");
	assert_contains(f.out, "node transfer-leader");
	assert_done(&f, "help flags");
	assert_contains(f.out, "--endpoint URL");
	assert_done(&f, "node --help");
	assert_contains(f.out, "Usage: synodctl node VERB");
	assert_done(&f, "help exit-codes");
	assert_contains(f.out, "  5  the cluster is reachable but unhealthy");
	assert_exit(&f, "", EXIT_USAGE);
	assert_out(&f, "");
	assert_contains(f.err, "Usage: synodctl");
	assert_done(&f, "--version");
	assert_contains(f.out, "synodctl " SYNOD_VERSION "\njansson ");
	assert_exit(&f, "help nothing", EXIT_USAGE);
	fake_clear(&f);
}

static void assert_narrow(const char *text)
{
	for (const char *line = text; *line;) {
		size_t len = strcspn(line, "\n");
		assert_true(len <= 80);
		line += len + (line[len] ? 1 : 0);
	}
}

static void test_the_short_help_fits_a_screen(void **state)
{
	struct fake f;
	size_t n_lines = 0;

	fake_init(&f, no_node);
	assert_done(&f, "--help");
	assert_narrow(f.out);
	for (const char *at = f.out; (at = strchr(at, '\n')); at++)
		n_lines++;
	assert_in_range(n_lines, 20, 40);
	assert_contains(f.out, "\nVerify and repair data:\n  verify run ");
	assert_contains(f.out, "synodctl help --all");
	assert_lacks(f.out, "transfer-leader");
	fake_clear(&f);
}

static void test_the_full_help_lists_each_command_in_its_group(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_done(&f, "help --all");
	assert_contains(f.out, "\nGlobal flags:\n");
	assert_contains(f.out, "\nExit codes:\n");
	for (size_t i = 0; commands[i]; i++) {
		const struct ctl_command *c = commands[i];
		char name[COMMAND_NAME_MAX], entry[COMMAND_NAME_MAX + 8];

		command_name(c, ' ', name);
		if (!c->group)
			fail_msg("`%s` needs .group", name);
		const char *section = strstr(f.out, help_group_title(c->group));

		assert_non_null(section);
		snprintf(entry, sizeof entry, "\n  %s ", name);
		const char *at = strstr(section, entry);

		assert_true(at && at < strstr(section, "\n\n"));
		for (size_t j = 0; j < i; j++)
			if (strcmp(commands[j]->noun, c->noun) == 0)
				assert_int_equal(commands[j]->group, c->group);
	}
	fake_clear(&f);
}

static void test_every_command_has_help_with_an_example(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	for (size_t i = 0; commands[i]; i++) {
		const struct ctl_command *c = commands[i];
		char name[COMMAND_NAME_MAX];
		char line[COMMAND_NAME_MAX + 16];

		command_name(c, ' ', name);
		snprintf(line, sizeof line, "%s --help", name);
		assert_done(&f, line);
		assert_contains(f.out, c->summary);
		const char *examples = strstr(f.out, "\nExamples:\n  ");
		assert_non_null(examples);
		assert_contains(examples, c->examples[0]);
		assert_narrow(f.out);
		/* The same by the other way. */
		char *first = strdup(f.out);
		snprintf(line, sizeof line, "help %s", name);
		assert_prints(&f, line, first);
		free(first);
	}
	fake_clear(&f);
}

static void assert_flags(const struct ctl_flag *flags)
{
	for (const struct ctl_flag *f = flags; f && f->name; f++) {
		assert_non_null(f->doc);
		assert_true(strlen(f->doc) > 5);
		assert_true((f->kind == FLAG_SWITCH) == (f->value == NULL));
		assert_true((f->kind == FLAG_WORD) == (f->words != NULL));
	}
}

static void test_every_flag_has_a_text_and_a_place(void **state)
{
	assert_flags(options_global);
	for (size_t i = 0; commands[i]; i++) {
		assert_flags(commands[i]->flags);
		assert_non_null(commands[i]->examples[0]);
		assert_null(commands[i]->examples[COMMAND_EXAMPLES_MAX]);
		assert_non_null(commands[i]->run);
		assert_null(strchr(commands[i]->summary, '\n'));
	}
}

/* The one flag that hides a global one. */
static bool is_row_key(const struct ctl_flag *f)
{
	return strcmp(f->name, "key") == 0 &&
	       (f->offset == OPTION_AT(row) || f->offset == OPTION_AT(keys));
}

static void test_a_row_key_is_not_a_certificate_key(void **state)
{
	char program[] = "history", flag[] = "--key", value[] = "7";
	char *argv[] = {program, flag, value, NULL};
	struct options_line line = {.argc = 3, .argv = argv};
	struct ctl_options o = {.key = "client.key"};

	assert_int_equal(options_read(&o, command_history.flags, &line, NULL),
			 0);
	assert_string_equal(o.row, "7");
	assert_string_equal(o.key, "client.key");
}

static void test_no_letter_means_two_things(void **state)
{
	for (size_t i = 0; commands[i]; i++)
		for (const struct ctl_flag *f = commands[i]->flags;
		     f && f->name; f++)
			for (const struct ctl_flag *g = options_global; g->name;
			     g++) {
				if (!is_row_key(f))
					assert_string_not_equal(f->name,
								g->name);
				assert_true(!f->letter ||
					    f->letter != g->letter);
			}
}

static void test_codes_and_settings_are_explained(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_prints(&f, "explain not_leader",
		      "not_leader\tThis node is not the leader.\n");
	assert_prints(&f, "explain config.unknown_key",
		      "config.unknown_key\tNo setting has this name.\n");
	assert_done(&f, "explain raft.heartbeat");
	assert_contains(f.out, "allowed  10ms to 20s\n");
	assert_done(&f, "explain");
	assert_contains(f.out, "unknown_fate\t");
	assert_contains(f.out, "\nusage\t");
	assert_exit(&f, "explain not_leadr", EXIT_USAGE);
	assert_err(&f, "synodctl: error: unknown error code or setting "
		       "'not_leadr'; did you mean 'not_leader'?  [usage]\n"
		       "hint: synodctl explain\n");
	fake_clear(&f);
}

static void test_explain_corrects_a_misspelled_key(void **state)
{
	static const char *const cases[][2] = {
		{"explain syncs.conflcts", "mean 'syncs.conflicts'?"},
		{"explain syncs.stock.conflcts.defalt",
		 "mean 'syncs.stock.conflicts.default'?"},
		{"explain syncs.tables.Where", "mean 'syncs.tables.where'?"},
		{"explain raft.electon", "mean 'raft.election'?"},
		{"explain connections.sqlit", "mean 'connections.sqlite'?"},
		{"explain connections.sqlite.pth",
		 "mean 'connections.sqlite.path'?"},
		{"explain postgres", "mean 'connections.postgresql'?"},
		{"explain sqlite.pth", "mean 'connections.sqlite.path'?"},
		{"explain raft.nonsense", "'raft.nonsense'  [usage]"},
	};
	struct fake f;

	fake_init(&f, no_node);
	for (size_t i = 0; i < N_OF(cases); i++) {
		assert_exit(&f, cases[i][0], EXIT_USAGE);
		assert_out(&f, "");
		assert_contains(f.err, cases[i][1]);
	}
	assert_done(&f, "explain syncs.stock");
	assert_contains(f.err, "'stock' is not a key");
	/* Before a key, a name may resemble a connector type or another key. */
	assert_done(&f, "explain connections.sqlit.type");
	assert_done(&f, "explain syncs.table.conflicts");
	fake_clear(&f);
}

static void test_errors_of_a_kind_have_one_exit_code(void **state)
{
	assert_int_equal(ctl_exit_of(0), EXIT_DONE);
	assert_int_equal(ctl_exit_of(ERR_REFUSED), EXIT_FAILED);
	assert_int_equal(ctl_exit_of(ERR_NOT_LEADER), EXIT_FAILED);
	assert_int_equal(ctl_exit_of(ERR_UNKNOWN_FATE), EXIT_FAILED);
	assert_int_equal(ctl_exit_of(ERR_FULL), EXIT_FAILED);
	assert_int_equal(ctl_exit_of(ERR_INVALID), EXIT_USAGE);
	assert_int_equal(ctl_exit_of(ERR_LIMIT), EXIT_USAGE);
	assert_int_equal(ctl_exit_of(ERR_NETWORK), EXIT_ENVIRONMENT);
	assert_int_equal(ctl_exit_of(ERR_TLS), EXIT_ENVIRONMENT);
	assert_int_equal(ctl_exit_of(ERR_NO_LEADER), EXIT_ENVIRONMENT);
	assert_int_equal(ctl_exit_of(ERR_TIMEOUT), EXIT_ENVIRONMENT);
}

static void test_output_that_cannot_be_written_is_an_error(void **state)
{
	struct fake f;
	char *words[] = {(char[]){"synodctl"}, (char[]){"explain"}, NULL};

	fake_init(&f, no_node);
	f.world.out = fopen("/dev/full", "w");
	f.world.err = open_memstream(&f.err, &f.err_len);
	assert_non_null(f.world.out);
	assert_int_equal(ctl_main(&f.world, 2, words), EXIT_FAILED);
	fclose(f.world.out);
	fclose(f.world.err);
	assert_contains(f.err, "could not write the output: No space left");
	fake_clear(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_wrong_line_says_what_was_meant),
		cmocka_unit_test(test_a_wrong_value_says_what_is_right),
		cmocka_unit_test(test_streams_need_a_format_for_streams),
		cmocka_unit_test(
			test_json_gets_an_envelope_even_for_a_wrong_line),
		cmocka_unit_test(test_the_environment_stands_in_for_flags),
		cmocka_unit_test(test_help_goes_to_out_and_a_bare_call_to_err),
		cmocka_unit_test(test_the_short_help_fits_a_screen),
		cmocka_unit_test(
			test_the_full_help_lists_each_command_in_its_group),
		cmocka_unit_test(test_every_command_has_help_with_an_example),
		cmocka_unit_test(test_every_flag_has_a_text_and_a_place),
		cmocka_unit_test(test_a_row_key_is_not_a_certificate_key),
		cmocka_unit_test(test_no_letter_means_two_things),
		cmocka_unit_test(test_explain_corrects_a_misspelled_key),
		cmocka_unit_test(test_codes_and_settings_are_explained),
		cmocka_unit_test(test_errors_of_a_kind_have_one_exit_code),
		cmocka_unit_test(
			test_output_that_cannot_be_written_is_an_error),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
