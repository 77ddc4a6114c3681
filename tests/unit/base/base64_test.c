#include "base/base64.h"

#include "tests/unit/unit.h"

static void expect_read(const char *text, const char *expected)
{
	uint8_t data[64];
	size_t len = 0;

	assert_true(base64_read(bytes_of_text(text), data, &len));
	assert_int_equal(len, strlen(expected));
	assert_memory_equal(data, expected, len);
}

/* RFC 4648, section 10. */
static void test_base64_gives_the_vectors_of_the_rfc(void **state)
{
	static const char *const coded[] = {
		"", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};

	for (size_t n = 0; n < sizeof coded / sizeof coded[0]; n++) {
		char plain[8] = "", text[16] = "";

		memcpy(plain, "foobar", n);
		base64_write(bytes_of_text(plain), text);
		assert_string_equal(text, coded[n]);
		assert_int_equal(base64_len(n), strlen(text));
		expect_read(text, plain);
	}
}

static void test_base64_reads_the_common_variants(void **state)
{
	expect_read("Zm9vYg", "foob");
	expect_read("Zm9v\r\nYg==\n", "foob");
	expect_read("+/+/", "\xfb\xff\xbf");
	expect_read("-_-_", "\xfb\xff\xbf");
}

static void test_base64_refuses_other_text(void **state)
{
	static const char *const texts[] = {"Z", "Zm9vY",
					    "Zg==Zg==", "Zg===", "two words"};
	uint8_t data[64];
	size_t len = 0;

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		assert_false(base64_read(bytes_of_text(texts[i]), data, &len));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_base64_gives_the_vectors_of_the_rfc),
		cmocka_unit_test(test_base64_reads_the_common_variants),
		cmocka_unit_test(test_base64_refuses_other_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
