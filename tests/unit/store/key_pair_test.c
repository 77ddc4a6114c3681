/* The key pair of a data directory, and what is sealed for it. */
#include "cluster/store/key_pair.h"

#include <stdlib.h>

#include "cluster/store/file.h"
#include "tests/unit/unit.h"

#define OLD "1111111111111111111111111111111111111111111111111111111111111111\n"
#define NEW "2222222222222222222222222222222222222222222222222222222222222222\n"

static struct keyring *ring_of(const char *text)
{
	struct keyring *ring = NULL;

	assert_int_equal(keyring_parse(&ring, bytes_of_text(text), NULL), 0);
	return ring;
}

static bool is_in_clear(const char *dir, const struct key_pair *p)
{
	char path[FILE_PATH_MAX], buf[256];
	size_t len = 0;

	assert_int_equal(file_path(path, dir, "keypair", NULL), 0);
	assert_int_equal(file_read(path, buf, sizeof buf, &len, NULL), 0);
	return memmem(buf, len, p->keys.private_key, ENVELOPE_KEY_BYTES);
}

static void test_the_private_key_follows_the_ring(void **state)
{
	struct keyring *old = ring_of(OLD), *both = ring_of(NEW OLD);
	struct keyring *new = ring_of(NEW);
	char dir[] = "/tmp/synod-key-pair-XXXXXX";
	struct key_pair first, p;
	struct err e = {0};

	assert_non_null(mkdtemp(dir));
	assert_int_equal(key_pair_open(&first, dir, NULL, &e), 0);
	assert_true(is_in_clear(dir, &first));

	assert_int_equal(key_pair_open(&p, dir, old, &e), 0);
	assert_int_equal(key_pair_follow(&p, dir, old, &e), 0);
	assert_false(is_in_clear(dir, &first));
	assert_int_equal(key_pair_follow(&p, dir, both, &e), 0);

	assert_int_equal(key_pair_open(&p, dir, old, &e), ERR_IDENTITY);
	assert_contains(e.text, "remove the file");
	assert_int_equal(key_pair_open(&p, dir, NULL, &e), ERR_IDENTITY);
	assert_int_equal(key_pair_open(&p, dir, new, &e), 0);
	assert_memory_equal(&p.keys, &first.keys, sizeof p.keys);
	assert_int_equal(key_pair_follow(&p, dir, NULL, &e), 0);
	assert_true(is_in_clear(dir, &first));

	file_replace(dir, "keypair", bytes_of_text("damaged"), NULL);
	assert_int_equal(key_pair_open(&p, dir, new, &e), ERR_CORRUPT);
	file_remove_dir(dir, NULL);
	keyring_free(old);
	keyring_free(both);
	keyring_free(new);
}

static void test_an_envelope_opens_for_its_key_and_context_alone(void **state)
{
	struct envelope_pair ours = {.private_key = {0, 1}};
	struct envelope_pair theirs = {.private_key = {0, 2}};
	const struct bytes db = bytes_of_text("db"), crm = bytes_of_text("crm");
	const uint8_t no_key[ENVELOPE_KEY_BYTES] = {0};
	char text[ENVELOPE_TEXT_MAX + 1];

	assert_int_equal(envelope_complete(&ours, NULL), 0);
	assert_int_equal(envelope_complete(&theirs, NULL), 0);
	struct blob *b = envelope_seal(ours.public_key, db, crm);
	const struct bytes sealed = blob_bytes(b);

	assert_int_equal(envelope_open(&ours, db, sealed, text), 0);
	assert_string_equal(text, "crm");
	assert_int_equal(envelope_open(&theirs, db, sealed, text), ERR_CORRUPT);
	assert_int_equal(envelope_open(&ours, crm, sealed, text), ERR_CORRUPT);
	for (size_t i = 0; i < b->len; i++) {
		b->data[i] ^= 1;
		assert_int_equal(envelope_open(&ours, db, sealed, text),
				 ERR_CORRUPT);
		b->data[i] ^= 1;
	}
	assert_null(envelope_seal(no_key, db, crm));
	blob_unref(b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_private_key_follows_the_ring),
		cmocka_unit_test(
			test_an_envelope_opens_for_its_key_and_context_alone),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
