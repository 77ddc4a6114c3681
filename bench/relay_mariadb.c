/* MariaDB's own replication as a relay. It has no initial load, so the replica
 * replays the binary log from before the source's tables were filled. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "bench/my_server.h"
#include "bench/relay_internal.h"

static int open_replica(struct relay *r, struct err *e)
{
	struct side_rows status;
	char sql[512];
	int rc = side_query(r->links[0], "SHOW MASTER STATUS", &status, e);

	if (rc)
		return rc;
	/* The launcher always enables the binary log. */
	CHECK(status.n == 1);
	const char *file = status.rows[0];
	const size_t file_len = strcspn(file, "|");

	snprintf(sql, sizeof sql,
		 "CHANGE MASTER TO master_host = '%s', master_port = %u, "
		 "master_user = '" RELAY_MARIADB_USER
		 "', master_use_gtid = no, "
		 "master_log_file = '%.*s', master_log_pos = %llu",
		 my_server_host(r->spec.mariadbs[0]), r->ports[0],
		 (int)file_len, file, strtoull(file + file_len + 1, NULL, 10));
	side_rows_free(&status);
	return side_run(r->links[1], sql, e);
}

static void close_replica(struct relay *r)
{
	side_run(r->links[1], "STOP SLAVE; RESET SLAVE ALL", NULL);
}

static int start_replica(struct relay *r, struct err *e)
{
	return side_run(r->links[1], "START SLAVE", e);
}

static int do_nothing(struct relay *r, struct err *e)
{
	return 0;
}

/* Its threads are part of the servers' processes, and are counted there. */
static int use_of_replica(struct relay *r, struct relay_use *out, struct err *e)
{
	out->cpu_s = NAN;
	return 0;
}

const struct relay_calls relay_mariadb = {open_replica,  close_replica,
					  start_replica, do_nothing,
					  do_nothing,    use_of_replica};
