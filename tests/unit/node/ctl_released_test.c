/* Every released command keeps its spelling, its role, its route, its flags and
 * the ID that programs see, whatever help calls it today. */
#include <stdio.h>
#include <string.h>

#include "ctl_fixture.h"
#include "node/ctl/command.h"
#include "tests/unit/unit.h"

enum { LINE_BYTES = 1024, RELEASED_COMMANDS = 123 };

static void no_node(struct fake *f, const char *url,
		    const Synod__Admin__Request *request,
		    Synod__Admin__Response *response)
{
	fail_msg("%s was asked", url);
}

static const struct ctl_flag *find_flag(const struct ctl_command *command,
					const char *word)
{
	for (const struct ctl_flag *f = command->flags; f && f->name; f++)
		if (word[1] != '-' ? word[1] == f->letter
				   : strcmp(word + 2, f->former ? f->former
								: f->name) == 0)
			return f;
	return NULL;
}

/* With --help, the command line is parsed but not run. */
static void check_flag(struct fake *f, const struct ctl_command *command,
		       const char *word)
{
	const struct ctl_flag *flag = find_flag(command, word);
	char name[COMMAND_NAME_MAX], line[LINE_BYTES];
	const char *value = "1s";

	command_id(command, ' ', name);
	if (!flag) {
		fail_msg("`%s` has lost %s", name, word);
		return;
	}
	if (flag->kind == FLAG_SWITCH || flag->preset)
		value = "--quiet";
	else if (flag->kind == FLAG_NUMBER)
		value = "1";
	else if (flag->kind == FLAG_WORD)
		value = flag->words[0];
	snprintf(line, sizeof line, "%s %s %s --help", name, word, value);
	assert_done(f, line);
}

static const struct ctl_command *find_by_id(const char *id)
{
	char noun[COMMAND_NAME_MAX], found[COMMAND_NAME_MAX];
	const size_t len = strcspn(id, ".");

	snprintf(noun, sizeof noun, "%.*s", (int)len, id);
	const struct ctl_command *command =
		command_find(noun, id[len] ? id + len + 1 : NULL);

	if (!command)
		fail_msg("there is no command %s", id);
	command_id(command, '.', found);
	assert_string_equal(found, id);
	return command;
}

static void check_line(struct fake *f, char *line)
{
	char *rest = NULL;
	char name[COMMAND_NAME_MAX], help[LINE_BYTES];
	const struct ctl_command *c = find_by_id(strtok_r(line, " \n", &rest));
	const char *role = strtok_r(NULL, " \n", &rest);
	const char *method = strtok_r(NULL, " \n", &rest);
	const char *path = strtok_r(NULL, " \n", &rest);

	command_id(c, ' ', name);
	snprintf(help, sizeof help, "help %s", name);
	assert_done(f, help);
	snprintf(help, sizeof help, "Required role: %s", role);
	assert_contains(f->out, help);
	if (strcmp(method, "-") != 0) {
		assert_string_equal(c->route.method, method);
		assert_string_equal(c->route.path, path);
	}
	for (const char *word; (word = strtok_r(NULL, " \n", &rest));)
		check_flag(f, c, word);
}

static void test_released_commands_keep_working(void **state)
{
	FILE *released = fopen(SYNOD_CTL_RELEASED, "re");
	char line[LINE_BYTES];
	struct fake f;
	size_t n = 0;

	assert_non_null(released);
	fake_init(&f, no_node);
	while (fgets(line, sizeof line, released)) {
		if (line[0] == '#')
			continue;
		check_line(&f, line);
		n++;
	}
	assert_int_equal(n, RELEASED_COMMANDS);
	assert_int_equal(fclose(released), 0);
	fake_clear(&f);
}

static void test_a_former_noun_leads_to_the_current_names(void **state)
{
	struct fake f;

	fake_init(&f, no_node);
	assert_done(&f, "reconcile --help");
	assert_contains(f.out, "\n  verify run SYNC ");
	assert_contains(f.out, "\n  repair undo ID ");
	assert_done(&f, "help reconcile repair");
	assert_contains(f.out, "Usage: synodctl repair run ");
	assert_done(&f, "help sync");
	assert_lacks(f.out, "\n  verify ");
	assert_fails(&f, "reconcile jurnal", EXIT_USAGE,
		     "did you mean 'journal'?");
	assert_fails(&f, "verify repair", EXIT_USAGE, "has no subcommand");
	fake_clear(&f);
}

static void test_a_former_flag_sets_the_same_option(void **state)
{
	char program[] = "list", former[] = "--count=7",
	     current[] = "--limit=7";
	char *const spellings[] = {former, current};

	for (size_t i = 0; i < N_OF(spellings); i++) {
		char *argv[] = {program, spellings[i], NULL};
		struct options_line line = {.argc = 2, .argv = argv};
		struct ctl_options o = {0};

		assert_int_equal(
			options_read(&o, command_find("dlq", "list")->flags,
				     &line, NULL),
			0);
		assert_int_equal(o.count, 7);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_released_commands_keep_working),
		cmocka_unit_test(test_a_former_noun_leads_to_the_current_names),
		cmocka_unit_test(test_a_former_flag_sets_the_same_option),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
