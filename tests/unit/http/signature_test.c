/* The expected values were made with `openssl dgst -sha256 -hmac`. */
#include "connectors/http/signature.h"

#include "tests/unit/unit.h"

#define HEX "298289a90ac33536ede1b8c10006394da74cbc9d57a09497ad7f101d4ad36622"
#define BASE64 "KYKJqQrDNTbt4bjBAAY5TadMvJ1XoJSXrX8QHUrTZiI="

static struct signature one_two(void)
{
	const struct bytes pieces[] = {
		bytes_of_text("one"), {0}, bytes_of_text(" two")};
	return signature_make(bytes_of_text("key"), pieces, 3);
}

static void test_signature_is_of_the_pieces_joined(void **state)
{
	(void)state;
	struct signature s = one_two();
	char text[SIGNATURE_TEXT_MAX];

	signature_write_hex(&s, text);
	assert_string_equal(text, HEX);
	signature_write_base64(&s, text);
	assert_string_equal(text, BASE64);
}

static void test_signature_is_read_whole_or_not_at_all(void **state)
{
	(void)state;
	struct signature s = one_two(), hex, base64;

	assert_true(signature_read_hex(
		bytes_of_text("298289A90AC33536EDE1B8C10006394DA74CBC9D57A09497"
			      "AD7F101D4AD36622"),
		&hex));
	assert_true(signature_read_base64(bytes_of_text(BASE64), &base64));
	assert_true(signature_equal(&s, &hex));
	assert_true(signature_equal(&s, &base64));
	hex.bytes[SIGNATURE_BYTES - 1] ^= 1;
	assert_false(signature_equal(&s, &hex));
	assert_false(signature_read_hex(bytes_of_text(HEX "0"), &hex));
	assert_false(signature_read_hex(bytes_of_text(""), &hex));
	assert_false(signature_read_base64(bytes_of_text("AAAA" BASE64), &hex));
	assert_false(signature_read_base64(bytes_of_text(" " BASE64), &hex));
	assert_false(signature_read_base64(bytes_of_text("AAAA"), &hex));
}

static void test_signature_of_standard_webhooks(void **state)
{
	(void)state;
	const struct signature_message m = {"msg_1", 1700000000,
					    bytes_of_text("{\"a\":1}")};
	const char *secrets[] = {"whsec_dHdlbnR5LWZvdXIgYnl0ZXMgb2Yga2V5",
				 "twenty-four bytes of key"};
	char text[SIGNATURE_TEXT_MAX];
	struct err e;

	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(signature_standard(bytes_of_text(secrets[i]),
						    &m, text, &e),
				 0);
		assert_string_equal(
			text,
			"v1,oPan303GeQoC5CaoZjut52lIeTAIU+rEY63ni6Z7XoA=");
	}
	assert_int_equal(signature_standard(bytes_of_text(""), &m, text, &e),
			 ERR_INVALID);
	assert_int_equal(
		signature_standard(bytes_of_text("whsec_"), &m, text, &e),
		ERR_INVALID);
	assert_int_equal(signature_standard(bytes_of_text("whsec_not!that"), &m,
					    text, &e),
			 ERR_INVALID);
	assert_lacks(e.text, "not!that");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_signature_is_of_the_pieces_joined),
		cmocka_unit_test(test_signature_is_read_whole_or_not_at_all),
		cmocka_unit_test(test_signature_of_standard_webhooks),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
