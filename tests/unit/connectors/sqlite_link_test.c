/* A path that is a link: SQLite has its -wal beside the file, and so must we.
 */
#include "connectors/interface/connector.h"
#include "sqlite_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char synced[256]; /* the file of the last one */

/* Instead of the system's. */
int fdatasync(int fd);
int fdatasync(int fd)
{
	char link[64];

	(void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	ssize_t n = readlink(link, synced, sizeof(synced) - 1);
	synced[n < 0 ? 0 : n] = '\0';
	return 0;
}

/* In another folder than the file. */
static void make_link(const struct fixture *f, char dir[64], char path[96])
{
	(void)snprintf(dir, 64, "/tmp/synod-sqlite-XXXXXX");
	assert_non_null(mkdtemp(dir));
	(void)snprintf(path, 96, "%s/link.db", dir);
	assert_int_equal(symlink(f->path, path), 0);
}

static void test_link_changes_are_durable_before_they_are_told(void **state)
{
	char dir[64], path[96], wal[128];
	struct fixture f;

	fixture_open(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)");
	fixture_table(&f, 1, "t");
	make_link(&f, dir, path);
	f.path_option.value = path;
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "INSERT INTO t VALUES (1, 'a')");
	synced[0] = '\0';
	assert_string_equal(fixture_poll(&f, h, 1000), "[put 1 (1, \"a\")]");
	(void)snprintf(wal, sizeof(wal), "%s-wal", f.path);
	assert_string_equal(synced, wal);
	connector_sqlite.capture.close(h);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(rmdir(dir), 0);
	fixture_close(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_link_changes_are_durable_before_they_are_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
