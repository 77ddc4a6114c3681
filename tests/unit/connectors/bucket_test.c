/* Listings of S3 that come in pages. No server cuts them at will, so this test
 * brings the functions of aws.h, and the library's are not linked. */
#include <stdio.h>

#include "connectors/common/aws/aws.h"
#include "connectors/common/store/store.h"
#include "connectors/files/files.h"
#include "tests/unit/connectors/ingest_rig.h"
#include "tests/unit/unit.h"

#define KEY(name) "<Contents><Key>p/f/" name "</Key></Contents>"
#define MORE(token)                                         \
	"<ListBucketResult><IsTruncated>true</IsTruncated>" \
	"<NextContinuationToken>" token "</NextContinuationToken>"
#define LAST "<ListBucketResult><IsTruncated>false</IsTruncated>"

/* The token that asks for a page, and the page. */
static const char *const (*pages)[2];

int aws_open(const struct option_source *options, const char *service,
	     struct aws **out, struct err *e)
{
	return 0;
}

void aws_close(struct aws *a)
{
}

void aws_interrupt(struct aws *a)
{
}

int aws_refusal(const struct aws_request *r, struct err *e)
{
	return err_set(e, ERR_INVALID, "unknown token");
}

int aws_send(struct aws *a, struct aws_request *r, struct err *e)
{
	const char *token = "";

	for (const struct sigv4_pair *p = r->query; p->name; p++)
		if (strcmp(p->name, "continuation-token") == 0)
			token = p->value;
	r->status = 400;
	for (size_t i = 0; pages[i][0]; i++) {
		if (strcmp(pages[i][0], token) != 0)
			continue;
		r->status = 200;
		r->answer = bytes_of_text(pages[i][1]);
	}
	return 0;
}

/* The number of names, or an error. */
static int list(const char *const (*answers)[2], struct err *e)
{
	struct map *names = map_new();
	struct store s;
	struct rig r;

	pages = answers;
	rig_init(&r, "t", "*id int64", "path=s3://bucket/p");
	const struct option_source o = files_options(&r.setup.target);

	assert_int_equal(store_open(&s, &o, e), 0);
	int rc = s.calls->list(&s, "f", names, e);

	rc = rc ? rc : (int)map_count(names);
	store_close(&s);
	map_free(names);
	rig_clear(&r);
	return rc;
}

static void test_short_and_empty_pages_are_followed(void **state)
{
	static const char *const answers[][2] = {{"", MORE("a&amp;b=")},
						 {"a&b=", MORE("c") KEY("1")},
						 {"c", LAST KEY("2") KEY("3")},
						 {NULL, NULL}};
	struct err e;

	assert_int_equal(list(answers, &e), 3);
}

static void test_listing_that_cannot_continue_is_an_error(void **state)
{
	static const char *const none[][2] = {{"", MORE("") KEY("1")},
					      {NULL, NULL}};
	static const char *const same[][2] = {
		{"", MORE("a")}, {"a", MORE("a")}, {NULL, NULL}};
	struct err e;

	assert_int_equal(list(none, &e), ERR_INVALID);
	assert_contains(e.text, "no new continuation token");
	assert_int_equal(list(same, &e), ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_short_and_empty_pages_are_followed),
		cmocka_unit_test(test_listing_that_cannot_continue_is_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
