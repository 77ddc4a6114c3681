/* The store on a host that is in trouble. The calls that the trouble comes
 * through are this program's own, so nothing needs root or a mount. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cluster/store/env.h"
#include "fixture.h"

enum { MIB = 1 << 20, QUOTA_BYTES = 64 * MIB, PATH_BYTES = 1024 };

static struct trouble {
	size_t free_bytes; /* that the disk tells of; 0: plenty */
	bool has_quota;    /* an allocation gets half and fails, as on ext4 */
	off_t asked_bytes; /* the largest allocation */
} host;

int fstatvfs(int fd, struct statvfs *st)
{
	*st = (struct statvfs){.f_frsize = 1, .f_blocks = INT32_MAX};
	st->f_bavail = host.free_bytes ? host.free_bytes : INT32_MAX;
	return 0;
}

int fallocate(int fd, int mode, off_t offset, off_t len)
{
	if (len > host.asked_bytes)
		host.asked_bytes = len;
	long rc = syscall(SYS_fallocate, fd, mode, offset,
			  host.has_quota ? len / 2 : len);
	if (!host.has_quota)
		return (int)rc;
	errno = EDQUOT;
	return -1;
}

static int setup(void **state)
{
	host = (struct trouble){0};
	return fixture_setup(state);
}

static int create_nothing(MDB_txn *txn, const MDB_dbi *dbi, struct err *e)
{
	return 0;
}

static int open_env(struct env *v, const struct fixture *f, size_t quota_bytes,
		    struct err *e)
{
	const struct env_config cfg = {.path = f->log_path,
				       .quota_bytes = quota_bytes,
				       .dbi = {"a", "b"},
				       .create = create_nothing};

	return env_open(v, &cfg, e);
}

static struct stat stat_of(const struct fixture *f, const char *name)
{
	char path[PATH_BYTES];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", f->log_path, name);
	assert_int_equal(stat(path, &st), 0);
	return st;
}

static void test_a_reserve_that_does_not_fit_is_not_begun(void **state)
{
	struct env v;

	host.free_bytes = 5 * MIB;

	assert_int_equal(open_env(&v, *state, QUOTA_BYTES, NULL), 0);

	assert_true(env_is_full(&v));
	assert_true(host.asked_bytes < MIB);
	host.free_bytes = 0;
	env_reserve(&v, ENV_RETRY_US);
	assert_false(env_is_full(&v));
	env_close(&v);
}

static void test_a_reserve_that_fails_gives_all_back(void **state)
{
	struct env v;

	assert_int_equal(open_env(&v, *state, 0, NULL), 0);
	env_close(&v);
	host.has_quota = true;

	assert_int_equal(open_env(&v, *state, QUOTA_BYTES, NULL), 0);

	assert_true(env_is_full(&v));
	assert_true(stat_of(*state, "data.mdb").st_blocks * 512 < MIB);
	env_close(&v);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_a_reserve_that_does_not_fit_is_not_begun),
		T(test_a_reserve_that_fails_gives_all_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
