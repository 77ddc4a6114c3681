#include "base/fingerprint.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"

static void check(const void *data, size_t len, const char *expected)
{
	uint8_t out[FINGERPRINT_BYTES];
	char text[2 * FINGERPRINT_BYTES + 1];

	fingerprint(data, len, out);
	for (size_t i = 0; i < sizeof out; i++)
		snprintf(text + 2 * i, 3, "%02x", out[i]);
	assert_string_equal(text, expected);
}

/* Values of other people's BLAKE2b: what stands in the log must not depend on
 * the build. */
static void test_fingerprint_is_blake2b(void **state)
{
	static uint8_t data[1000];

	for (size_t i = 0; i < sizeof data; i++)
		data[i] = (uint8_t)(i * 7);
	check("", 0,
	      "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a"
	      "8");
	check("abc", 3,
	      "bddd813c634239723171ef3fee98579b94964e3bb1cb3e427262c8c068d5231"
	      "9");
	check(data, 128,
	      "14696d2a98d9f8a280da8b132b1045b345e1033759c6b02fcc4ee885c8ae7c3"
	      "7");
	check(data, 129,
	      "3934215260b1039be9d9d2b073b059bcd50120c327a22af93eb4d98cf821c14"
	      "c");
	check(data, 1000,
	      "6ac4bea923678eb024090384d6e767b5870f849057dc19b172d8d9f2df30bf8"
	      "e");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fingerprint_is_blake2b),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
