/* The file of a backup: what goes in comes out, and no fault passes. */
#include "node/backup/archive.h"

#include "tests/unit/unit.h"

enum { FILE_BYTES = 1024, N_PIECES = 4 };

static const char REST[] = "at was decided";

struct file {
	uint8_t data[FILE_BYTES];
	size_t len;
	size_t at[N_PIECES + 1]; /* where each piece begins */
	size_t n;
};

static void add_piece(struct file *f, struct blob *piece)
{
	f->at[f->n++] = f->len;
	memcpy(f->data + f->len, piece->data, piece->len);
	f->len += piece->len;
	f->at[f->n] = f->len;
	blob_unref(piece);
}

static struct file make_file(const struct keyring *ring, const char *rest)
{
	struct file f = {0};
	struct archive_writer w;
	Synod__Admin__Backup about;

	synod__admin__backup__init(&about);
	about.state_bytes = strlen("all that was decided");
	about.key_id = ring ? keyring_first(ring) : 0;
	add_piece(&f, archive_begin(&w, &about, ring));
	add_piece(&f, archive_pack(&w, ARCHIVE_STATE, bytes_of_text("all th")));
	add_piece(&f, archive_pack(&w, ARCHIVE_STATE, bytes_of_text(rest)));
	add_piece(&f, archive_pack(&w, ARCHIVE_END, (struct bytes){0}));
	return f;
}

static int take_state(void *ctx, struct bytes piece, struct err *e)
{
	char *seen = ctx;

	memcpy(seen + strlen(seen), piece.data, piece.len);
	return 0;
}

/* seen NULL: only check it. */
static int read_file(struct file *f, const struct keyring *ring, char *seen)
{
	const struct archive_sink sink = {seen, NULL, seen ? take_state : NULL};
	FILE *in = fmemopen(f->data, f->len, "rb");
	struct err e = {0};

	assert_non_null(in);
	const int rc = archive_read(in, ring, &sink, &e);
	fclose(in);
	return rc;
}

static void test_content_comes_back(void **state)
{
	struct keyring *rings[] = {NULL, keyring_new_random()};

	for (size_t i = 0; i < 2; i++) {
		struct file f = make_file(rings[i], REST);
		char seen[FILE_BYTES] = "";

		assert_int_equal(read_file(&f, rings[i], seen), 0);
		assert_string_equal(seen, "all that was decided");
		assert_int_equal(memmem(f.data, f.len, "decided", 7) == NULL,
				 i);
	}
	keyring_free(rings[1]);
}

static void test_each_changed_byte_and_each_cut_is_found(void **state)
{
	struct keyring *rings[] = {NULL, keyring_new_random()};

	for (size_t i = 0; i < 2; i++) {
		const struct file whole = make_file(rings[i], REST);

		for (size_t at = 1; at < whole.len; at++) {
			struct file changed = whole, cut = whole;

			changed.data[at] ^= 0x10;
			cut.len = at;
			assert_int_not_equal(read_file(&changed, NULL, NULL),
					     0);
			assert_int_equal(read_file(&cut, NULL, NULL),
					 ERR_CORRUPT);
		}
	}
	keyring_free(rings[1]);
}

static void test_missing_state_and_appended_bytes_are_found(void **state)
{
	struct file f = make_file(NULL, "at was");

	assert_int_equal(read_file(&f, NULL, NULL), ERR_CORRUPT);
	f = make_file(NULL, REST);
	f.len++;
	assert_int_equal(read_file(&f, NULL, NULL), ERR_CORRUPT);
}

static void test_content_needs_the_key(void **state)
{
	struct keyring *ring = keyring_new_random();
	struct keyring *other = keyring_new_random();
	struct file f = make_file(ring, REST);
	char seen[FILE_BYTES] = "";

	assert_int_equal(read_file(&f, NULL, NULL), 0);
	assert_int_equal(read_file(&f, NULL, seen), ERR_IDENTITY);
	assert_int_equal(read_file(&f, other, NULL), ERR_IDENTITY);
	assert_string_equal(seen, "");
	keyring_free(other);
	keyring_free(ring);
}

/* Anybody can make the fingerprints right again; only the key tells. */
static void test_forgery_is_found_with_the_key(void **state)
{
	struct keyring *ring = keyring_new_random();
	struct file f = make_file(ring, REST);

	f.data[f.at[2] - FINGERPRINT_BYTES - 1] ^= 1;
	for (size_t i = 1; i < f.n; i++)
		fingerprint(f.data + f.at[i] - FINGERPRINT_BYTES,
			    f.at[i + 1] - f.at[i],
			    f.data + f.at[i + 1] - FINGERPRINT_BYTES);
	assert_int_equal(read_file(&f, NULL, NULL), 0);
	assert_int_equal(read_file(&f, ring, NULL), ERR_CORRUPT);
	keyring_free(ring);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_content_comes_back),
		cmocka_unit_test(test_each_changed_byte_and_each_cut_is_found),
		cmocka_unit_test(
			test_missing_state_and_appended_bytes_are_found),
		cmocka_unit_test(test_content_needs_the_key),
		cmocka_unit_test(test_forgery_is_found_with_the_key),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
