/* The adapter of DuckDB, which its own program reads. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "tests/e2e/suite/suite.h"

#define DUCKDB BUILD_DIR "/duckdb/bin/duckdb"

static int lock_fd = -1;

static void prepare_folder(struct suite *s)
{
	peer_open(&s->peer, DUCKDB);
}

static void open_file(struct suite *s)
{
	suite_connect(s,
		      "{ type: duckdb, path: %s/mart.duckdb, every: 200ms, "
		      "library: " BUILD_DIR "/duckdb/lib/libduckdb.so%s }",
		      s->peer.dir.path, s->is_tight ? ", memory_mib: 32" : "");
}

/* While the file is written it cannot be read, and shows nothing. */
static void read_table(struct suite *s)
{
	peer_run(&s->peer, DUCKDB
		 " -init /dev/null -list -noheader -readonly mart.duckdb "
		 "\"SELECT '{\\\"ref\\\":' || ref || ',\\\"n\\\":' || n "
		 "|| '}' FROM item WHERE NOT _synod_deleted\" >seen "
		 "2>/dev/null || : >seen");
	suite_see_file(s, "seen");
}

static void release_lock(struct suite *s)
{
	if (lock_fd >= 0)
		close(lock_fd);
	lock_fd = -1;
}

/* As another writer that stands still. */
static bool set_locked(struct suite *s, bool is_locked)
{
	char path[SUITE_TEXT_BYTES];

	release_lock(s);
	if (!is_locked)
		return true;
	(void)snprintf(path, sizeof path, "%s/mart.duckdb.lock",
		       s->peer.dir.path);
	lock_fd = open(path, O_RDWR | O_CLOEXEC);
	assert_int_equal(flock(lock_fd, LOCK_EX), 0);
	return true;
}

const struct suite_adapter suite_duckdb = {
	.name = "duckdb",
	.type = "duckdb",
	.prepare = prepare_folder,
	.open = open_file,
	.release = release_lock,
	.read = read_table,
	.set_frozen = set_locked,
};
