/* Log and state under a key: switched on and off, rotated, killed meanwhile. */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/endian.h"
#include "cluster/store/state_internal.h"
#include "tests/unit/store/fixture.h"

#define OLD "000000000000000000000000000000000000000000000000000000000000000a\n"
#define NEW "000000000000000000000000000000000000000000000000000000000000000b\n"

enum { LEN = 1000, FEW = 300, MANY = 5000, MARK_BYTES = 24 };

static struct keyring *ring;

/* Each entry becomes a value, and the first is deleted again. */
static void retain_entry(void *ctx, const struct kv *kv,
			 const struct log_entry *entry)
{
	uint8_t key[8];

	put_u64_be(key, entry->index);
	kv->put(kv->ctx, (struct bytes){key, sizeof(key)},
		(struct bytes){entry->data, entry->len});
	put_u64_be(key, 1);
	if (entry->index == FEW)
		kv->del(kv->ctx, (struct bytes){key, sizeof(key)});
}

static void use_keys(struct fixture *f, const char *text)
{
	fixture_close_state(f);
	keyring_free(ring);
	ring = NULL;
	if (text)
		assert_int_equal(
			keyring_parse(&ring, bytes_of_text(text), NULL), 0);
	f->keyring = ring;
	f->machine.apply = retain_entry;
}

static void reopen(struct fixture *f, const char *keys)
{
	use_keys(f, keys);
	fixture_open_state(f);
}

/* The last ones stay in the intake. */
static void add_entries(struct fixture *f, uint64_t first, uint64_t last)
{
	fixture_append(f, first, last - 2, 1, LEN);
	fixture_append(f, last - 1, last, 1, LEN);
	fixture_commit(f, last);
}

/* All are held until the end, as the contract allows. */
static void check_values(const struct kv *kv, void *ctx)
{
	uint64_t last = *(uint64_t *)ctx, n = 2;
	struct bytes key = {0}, *values = mem_zero(last + 2, sizeof(*values));

	while (n <= last + 1 && kv->seek(kv->ctx, key, true, &key, &values[n]))
		assert_int_equal(get_u64_be(key.data), n++);
	assert_int_equal(n, last + 1);
	for (n = 2; n <= last; n++) {
		struct log_entry entry = entry_make(n, 1, LEN);
		assert_int_equal(values[n].len, LEN);
		assert_int_equal(memcmp(values[n].data, entry.data, LEN), 0);
		entry_free(&entry);
	}
	free(values);
}

static void check_all(struct fixture *f, uint64_t last)
{
	fixture_check_log(f, 1, last, 1);
	state_read(f->state, check_values, &last);
}

static bool folder_has(const char *path, const void *mark)
{
	DIR *dir = opendir(path);
	bool has = false;

	if (!dir)
		abort();
	for (struct dirent *d; (d = readdir(dir));) {
		struct stat st;
		if (d->d_name[0] == '.' || strcmp(d->d_name, "lock.mdb") == 0)
			continue;
		int fd = openat(dirfd(dir), d->d_name, O_RDONLY | O_CLOEXEC);
		assert_int_equal(fstat(fd, &st), 0);
		size_t len = (size_t)st.st_size;
		uint8_t *all = mem_alloc(len + 1);
		assert_int_equal(read(fd, all, len), len);
		has |= memmem(all, len, mark, MARK_BYTES) != NULL;
		free(all);
		close(fd);
	}
	closedir(dir);
	return has;
}

/* In how many of the two stores that entry can be read. */
static int count_clear(struct fixture *f, uint64_t index)
{
	struct log_entry entry = entry_make(index, 1, LEN);
	int n = folder_has(f->log_path, entry.data) +
		folder_has(f->state_path, entry.data);

	entry_free(&entry);
	return n;
}

static void wait_for_one_key(struct fixture *f)
{
	for (int64_t start_us = test_now_us();; poll(NULL, 0, 1)) {
		struct key_ids log = log_keys(f->log);
		struct key_ids state = state_keys(f->state);
		if (log.n == 1 && log.id[0] == keyring_first(ring) &&
		    state.n == 1 && state.id[0] == keyring_first(ring))
			return;
		assert_false(is_overdue(start_us));
	}
}

static void test_switching_on_and_off_loses_and_leaves_nothing(void **state)
{
	struct fixture *f = *state;

	reopen(f, NULL);
	add_entries(f, 1, FEW / 2);
	add_entries(f, FEW / 2 + 1, FEW);
	assert_int_equal(count_clear(f, 1) + count_clear(f, FEW), 4);

	reopen(f, OLD);
	add_entries(f, FEW + 1, FEW + 9);
	check_all(f, FEW + 9);
	assert_int_equal(count_clear(f, 1) + count_clear(f, FEW) +
				 count_clear(f, FEW + 1) +
				 count_clear(f, FEW + 9),
			 0);

	f->is_decrypting = true;
	reopen(f, OLD);
	reopen(f, NULL);
	check_all(f, FEW + 9);
}

static void test_a_start_without_the_key_names_it(void **state)
{
	struct fixture *f = *state;
	const char *const rings[] = {NULL, NEW};
	char id[KEY_IDS_TEXT_BYTES];
	struct err e;

	reopen(f, OLD);
	add_entries(f, 1, FEW);
	snprintf(id, sizeof(id), KEY_ID, keyring_first(ring));
	for (size_t i = 0; i < 2; i++) {
		use_keys(f, rings[i]);
		struct log_config log = {.path = f->log_path, .keyring = ring};
		struct state_config st = {.path = f->state_path,
					  .keyring = ring};
		assert_int_equal(log_open(&f->log, &log, &e), ERR_IDENTITY);
		assert_contains(e.text, id);
		assert_int_equal(state_open(&f->state, &st, &e), ERR_IDENTITY);
		assert_contains(e.text, id);
	}
	reopen(f, OLD);
	check_all(f, FEW);
}

static void test_a_rewrite_that_is_asked_for_drops_free_pages(void **state)
{
	struct fixture *f = *state;

	reopen(f, NULL);
	add_entries(f, 1, FEW / 2);
	add_entries(f, FEW / 2 + 1, FEW);
	assert_int_equal(state_ask_rewrite(f->state, NULL), 0);
	assert_int_equal(count_clear(f, 1), 2);

	reopen(f, NULL);

	assert_int_equal(count_clear(f, 1), 1);
	check_all(f, FEW);
}

static void test_keys_rotate_while_entries_come(void **state)
{
	struct fixture *f = *state;
	struct keyring *both;
	uint64_t last = MANY;

	reopen(f, OLD);
	add_entries(f, 1, last);
	assert_int_equal(keyring_parse(&both, bytes_of_text(NEW OLD), NULL), 0);

	keyring_replace(ring, both);
	log_reseal(f->log);
	state_reseal(f->state);
	for (; last < MANY + 30; last += 10)
		add_entries(f, last + 1, last + 10);
	wait_for_one_key(f);

	keyring_free(both);
	reopen(f, NEW);
	check_all(f, last);
}

/* A child opens the stores and waits until they have one key. It is killed
 * after that many microseconds. False: it was done before. */
static bool kill_meanwhile(struct fixture *f, int64_t after_us)
{
	pid_t pid = fork();
	int status;

	if (pid == 0) {
		fixture_open_state(f);
		wait_for_one_key(f);
		_exit(0);
	}
	(void)poll(NULL, 0, (int)(after_us / 1000));
	kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(status == 0 || WTERMSIG(status) == SIGKILL);
	return status != 0;
}

/* Ever later, so that the kills fall into all parts of the work. */
static void kill_until_done(struct fixture *f, const char *keys)
{
	int n = 0;

	use_keys(f, keys);
	for (int64_t us = 1000; kill_meanwhile(f, us); us += 1000 + us / 4)
		n++;
	assert_true(n > 2);
}

static void test_kills_stop_neither_rewrite_nor_rotation(void **state)
{
	struct fixture *f = *state;

	reopen(f, NULL);
	add_entries(f, 1, MANY);

	kill_until_done(f, OLD);
	assert_int_equal(count_clear(f, 1) + count_clear(f, MANY), 0);
	kill_until_done(f, NEW OLD);

	reopen(f, NEW);
	check_all(f, MANY);
}

/* Of FEW entries, made under one ring and taken under another. */
static int bring_image(struct fixture *f, const char *from, const char *to)
{
	char path[FIXTURE_PATH_MAX + 8];
	struct state_point point;
	struct fixture *donor;

	snprintf(path, sizeof(path), "%s/image", f->dir);
	fixture_close_state(f);
	fixture_setup((void **)&donor);
	reopen(donor, from);
	add_entries(donor, 1, FEW);
	assert_int_equal(state_image_write(donor->state, path, &point, NULL),
			 0);
	blob_unref(point.conf);
	fixture_teardown((void **)&donor);
	reopen(f, to);
	assert_int_equal(state_image_check(path, FEW, 1, NULL), 0);
	int rc = state_image_fit(f->state, path, NULL);
	if (!rc)
		rc = state_image_adopt(f->state, path, FEW, 1, NULL);
	if (!rc)
		state_read(f->state, check_values, &point.index);
	return rc;
}

static void test_an_image_takes_the_form_of_the_store(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(bring_image(f, OLD, NULL), ERR_IDENTITY);
	assert_int_equal(bring_image(f, OLD, NEW), ERR_IDENTITY);
	assert_int_equal(bring_image(f, NULL, NEW), 0);
	assert_int_equal(count_clear(f, FEW), 0);
	assert_int_equal(bring_image(f, OLD, NEW OLD), 0);
	wait_for_one_key(f);
	f->is_decrypting = true;
	assert_int_equal(bring_image(f, NEW, NEW), 0);
	assert_int_equal(count_clear(f, FEW), 1);
}

struct steps {
	uint64_t at;
	bool has_more;
};

static void read_one_value(const struct kv *kv, void *ctx)
{
	const struct state_kv *k = kv->ctx;
	struct steps *s = ctx;
	struct bytes key, value;
	uint8_t from[8];

	assert_int_equal(k->opened.used_bytes, 0);
	put_u64_be(from, s->at);
	s->has_more = kv->seek(kv->ctx, (struct bytes){from, sizeof(from)},
			       true, &key, &value);
	if (!s->has_more)
		return;
	assert_true(k->opened.used_bytes >= LEN);
	s->at = get_u64_be(key.data);
}

static void test_a_step_holds_no_value_of_the_one_before(void **state)
{
	struct fixture *f = *state;
	struct steps s = {0};

	reopen(f, OLD);
	add_entries(f, 1, FEW);
	state_read_steps(f->state, read_one_value, &s, &s.has_more);
	assert_int_equal(s.at, FEW);
}

#define T(name) \
	cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_switching_on_and_off_loses_and_leaves_nothing),
		T(test_a_start_without_the_key_names_it),
		T(test_a_rewrite_that_is_asked_for_drops_free_pages),
		T(test_keys_rotate_while_entries_come),
		T(test_kills_stop_neither_rewrite_nor_rotation),
		T(test_an_image_takes_the_form_of_the_store),
		T(test_a_step_holds_no_value_of_the_one_before),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
