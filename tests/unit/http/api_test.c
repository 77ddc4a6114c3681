/* The samples of docs/guides/http-apis.md and docs/connectors/http.md, and the
 * built-in API descriptions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/http/api.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "tests/unit/unit.h"

static const struct connector http = {.type = "http", API_MEMBERS};

/* The samples' databases have any option that they name. */
static const struct connector *kinds(size_t i)
{
	static const struct connector_option options[] = {
		{.name = "path"},
		{.name = "host"},
		{.name = "database"},
		{.name = "user"},
		{.name = "password", .is_secret = true},
		{0}};
	static const struct connector others[] = {
		{.type = "sqlite", .options = options},
		{.type = "postgresql", .options = options}};

	return i == 0 ? &http : i <= 2 ? &others[i - 1] : NULL;
}

static void assert_reads(const char *text, size_t len, const char *name)
{
	struct config_problems problems;

	config_problems_init(&problems);
	struct define_text *d =
		define_read((struct bytes){(const uint8_t *)text, len}, name,
			    kinds, &problems);
	if (!d) {
		config_problems_print(&problems, stderr);
		fail_msg("%s does not read", name);
	}
	define_text_free(d);
	config_problems_clear(&problems);
}

/* The guide and the reference, as one text. */
/* The later pages have samples with other types of connection. */
enum { PAGES_HTTP_ONLY = 4, PAGES_ALL = 7 };

static const char *manual(size_t n_pages)
{
	static const char *const pages[PAGES_ALL] = {
		SYNOD_DOCS "/guides/http-apis.md",
		SYNOD_DOCS "/connectors/http.md",
		SYNOD_DOCS "/connectors/http-content.md",
		SYNOD_DOCS "/connectors/discovery.md",
		SYNOD_DOCS "/connectors/oauth.md",
		SYNOD_DOCS "/guides/references.md",
		SYNOD_DOCS "/guides/child-records.md"};
	static char text[131072];
	size_t len = 0;

	for (size_t i = 0; i < n_pages; i++) {
		FILE *file = fopen(pages[i], "re");

		if (!file) {
			fail_msg("%s is missing", pages[i]);
			return text;
		}
		len += fread(text + len, 1, sizeof text - 1 - len, file);
		fclose(file);
		assert_true(len < sizeof text - 1);
	}
	text[len] = '\0';
	return text;
}

static void test_samples_of_the_manual_read(void **state)
{
	static const char begin[] = "```yaml\n";
	unsigned n = 0;

	for (const char *at = strstr(manual(PAGES_HTTP_ONLY), begin); at;
	     at = strstr(at, begin)) {
		at += sizeof begin - 1;
		if (strncmp(at, "# excerpt", strlen("# excerpt")) == 0)
			continue;
		assert_reads(at, strcspn(at, "`"), "a sample");
		n++;
	}
	assert_int_equal(n, 4);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the table of words. */
static void assert_told(const struct connector_option *words, const char *text)
{
	for (const struct connector_option *w = words; w && w->name; w++) {
		assert_int_equal(w->doc[strlen(w->doc) - 1], '.');
		if (w->name[0] != '*' && !strstr(text, w->name))
			fail_msg("the manual does not have '%s'", w->name);
		assert_told(w->below, text);
	}
}

static void test_every_word_has_a_sentence_and_is_in_the_manual(void **state)
{
	assert_told(api_options, manual(PAGES_ALL));
}

static void test_each_known_api_has_a_definition_to_begin_with(void **state)
{
	for (const struct connector_known *k = api_known; k->name; k++) {
		char *text = NULL;
		size_t len = 0;
		FILE *out = open_memstream(&text, &len);

		define_sample(&http, k, out);
		fclose(out);

		assert_memory_equal(k->text, "# ", 2);
		assert_reads(text, len, k->name);
		free(text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_samples_of_the_manual_read),
		cmocka_unit_test(
			test_every_word_has_a_sentence_and_is_in_the_manual),
		cmocka_unit_test(
			test_each_known_api_has_a_definition_to_begin_with),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
