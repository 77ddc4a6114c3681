/* The manual says all that the tables know: settings with their defaults,
 * options of each kind of system, commands and their flags. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/config/config.h"
#include "node/config/man.h"
#include "node/ctl/command.h"
#include "node/define/define.h"
#include "tests/unit/unit.h"

struct page {
	char *text;
	const char *at; /* what is before was looked at */
};

static struct page page_of(const char *name)
{
	struct page p = {0};
	size_t len = 0;
	FILE *out = open_memstream(&p.text, &len);

	assert_non_null(out);
	assert_true(man_page(name, "November 1, 2026", out));
	assert_int_equal(fclose(out), 0);
	p.at = p.text;
	return p;
}

/* Go to the next item with this name; its text ends where the next begins. */
static const char *item_of(struct page *p, const char *name, size_t *len)
{
	for (const char *at = strstr(p->at, "\n.It "); at;
	     at = strstr(at + 1, "\n.It ")) {
		const char *quoted = strstr(at, "\"\\&");
		size_t n = strlen(name);

		if (!quoted || strcspn(at + 1, "\n") + at + 1 < quoted ||
		    strncmp(quoted + 3, name, n) != 0 || quoted[3 + n] != '"')
			continue;
		const char *end = strstr(at + 1, "\n.It ");
		p->at = at + 1;
		*len = end ? (size_t)(end - at) + 1 : strlen(at);
		return at;
	}
	fail_msg("no item '%s'", name);
	return NULL;
}

static bool holds(const char *text, size_t len, const char *wanted)
{
	return memmem(text, len, wanted, strlen(wanted)) != NULL;
}

/* A default that is not a plain value is a sentence of the description. */
static void check_item(struct page *p, const char *name, const char *preset,
		       const char *doc, bool is_required)
{
	char line[256];
	size_t len = 0;
	const char *text = item_of(p, name, &len);

	snprintf(line, sizeof line, "\nDefault: %s.\n", preset ? preset : "");
	bool is_described = doc && strstr(doc, "Default: ");
	if (preset ? is_described || !holds(text, len, line)
		   : holds(text, len, "\nDefault: ") != is_described)
		fail_msg("'%s' and its default: %.*s", name, (int)len, text);
	if (holds(text, len, "\nMust be set.\n") != is_required)
		fail_msg("must '%s' be set? %.*s", name, (int)len, text);
}

static unsigned check_fields(struct page *p, const struct config_field *fields)
{
	unsigned n = 0;

	for (const struct config_field *f = fields; f && f->name; f++) {
		if (f->kind == FIELD_LATER)
			continue;
		check_item(p, f->name[0] ? f->name : "VALUE", f->preset, f->doc,
			   f->is_required);
		n++;
		if (!f->fields || !config_field_is_plain(f->fields))
			n += check_fields(p, f->fields);
	}
	return n;
}

static void test_each_setting_of_the_node_file_has_its_default(void **state)
{
	struct page p = page_of("synod-node.yaml");

	assert_true(check_fields(&p, node_config_fields()) > 20);
	free(p.text);
}

static void test_each_setting_of_definitions_has_its_default(void **state)
{
	struct page p = page_of("synod.yaml");
	unsigned n_kinds = 0;

	assert_true(check_fields(&p, define_fields()) > 25);
	for (; connectors_all[n_kinds]; n_kinds++)
		for (const struct connector_option *o =
			     connectors_all[n_kinds]->options;
		     o->name; o++)
			check_item(&p, o->name, o->preset, o->doc,
				   o->is_required);
	assert_true(n_kinds > 0);
	/* What is refused is said to be: the last section lists it. */
	check_item(&p, "delivery", NULL, NULL, false);
	free(p.text);
}

static void test_each_command_is_there_with_its_flags(void **state)
{
	struct page p = page_of("synodctl");

	for (size_t i = 0; commands[i]; i++) {
		char name[COMMAND_NAME_MAX];
		char line[COMMAND_NAME_MAX + 8];

		command_name(commands[i], ' ', name);
		snprintf(line, sizeof line, "\n.Ss %s\n", name);
		const char *at = strstr(p.text, line);
		if (!at)
			fail_msg("no command '%s'", name);
		p.at = at + 1;
		const struct ctl_flag *f = commands[i]->flags;
		for (; f && f->name; f++) {
			snprintf(line, sizeof line, " Fl \\&-%s", f->name);
			const char *end = strstr(p.at, "\n.Ss ");
			at = strstr(p.at, line);
			if (!at || (end && at > end))
				fail_msg("no --%s of '%s'", f->name, name);
		}
	}
	assert_contains(p.text, ".Sh VERIFY AND REPAIR DATA\n.Ss verify run\n");
	assert_contains(p.text, ".It Ev SYNODCTL_SERVER_NAME\n");
	free(p.text);
}

static void test_text_cannot_become_a_request(void **state)
{
	static const char wanted[] = "\\&.so /etc/passwd\n"
				     "\\&'quoted' \\e and \\-\\-yes\n";
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	assert_non_null(out);
	config_man_text(".so /etc/passwd", out);
	config_man_text("'quoted' \\ and --yes", out);
	assert_int_equal(fclose(out), 0);
	assert_string_equal(text, wanted);
	free(text);
}

static void test_an_unknown_page_is_refused(void **state)
{
	assert_false(man_page("synod", "November 1, 2026", stdout));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_each_setting_of_the_node_file_has_its_default),
		cmocka_unit_test(
			test_each_setting_of_definitions_has_its_default),
		cmocka_unit_test(test_each_command_is_there_with_its_flags),
		cmocka_unit_test(test_text_cannot_become_a_request),
		cmocka_unit_test(test_an_unknown_page_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
