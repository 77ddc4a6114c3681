#include "bench/logged_backlog.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bench/work.h"

int logged_backlog_begin(struct heat *h, struct err *e)
{
	return work_pause(h->relay.fleet, RELAY_SYNC, true, e);
}

int logged_backlog_release(struct heat *h, struct err *e)
{
	return work_pause(h->relay.fleet, RELAY_SYNC, false, e);
}

static int capture_mark(struct heat *h, unsigned mark, struct err *e)
{
	struct side_link *source = h->relay.links[0];
	char uncaptured[192];
	int64_t lsn = 0;

	if (side_number(source, "SELECT pg_current_wal_insert_lsn() - '0/0'",
			&lsn, e) ||
	    heat_mark(h, 0, mark, e))
		return e->code;
	(void)snprintf(uncaptured, sizeof uncaptured,
		       "SELECT count(*) FROM pg_replication_slots "
		       "WHERE database = current_database() "
		       "AND confirmed_flush_lsn - '0/0' <= %" PRId64,
		       lsn);
	return relay_wait_zero(source, uncaptured, e);
}

/* The kernel keeps pages that are dirty or mapped, so the node must not run. */
static int evict_log(const char *data_dir, struct err *e)
{
	char path[FLEET_PATH_MAX + 16];

	(void)snprintf(path, sizeof path, "%s/log/data.mdb", data_dir);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const int failure =
		fd < 0 || fdatasync(fd)
			? errno
			: posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);

	if (fd >= 0)
		close(fd);
	return failure ? err_set(e, ERR_SYSTEM,
				 "could not evict %s from the page cache: %s",
				 path, strerror(failure))
		       : 0;
}

int logged_backlog_end(struct heat *h, unsigned mark, struct reading *out,
		       struct err *e)
{
	struct fleet *f = h->relay.fleet;
	uint64_t log_bytes = 0;
	unsigned leader;

	if (capture_mark(h, mark, e) || work_log_bytes(f, &log_bytes, e))
		return e->code;
	out->v[GAUGE_LOG_MIB] = (double)log_bytes / (1 << 20);
	for (unsigned i = 0; i < fleet_size(f); i++) {
		fleet_kill(f, i);
		if (h->relay.spec.kind == RELAY_COLD &&
		    evict_log(fleet_data(f, i), e))
			return e->code;
	}
	if (fleet_start_all(f, e))
		return e->code;
	return fleet_wait_ready(f, FLEET_START_MS, &leader, e);
}
