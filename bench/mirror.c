#include "bench/mirror.h"

#include <stdio.h>

#include "bench/database.h"
#include "bench/my_server.h"
#include "bench/work.h"

enum { START_MS = 600000, SQL_BYTES = 256, YAML_BYTES = 4096 };

static const char *const names[MIRROR_SIDES] = {"source", "target"};

static int open_postgres(struct mirror *m, unsigned side, struct err *e)
{
	const int rc = pg_server_open(&m->postgres[side], NULL, e);

	return rc ? rc
		  : database_make(m->postgres[side], "app", names[side],
				  &m->sides[side], e);
}

static int open_mariadb(struct mirror *m, unsigned side, struct err *e)
{
	char conf[SQL_BYTES];

	if (my_server_is_mysql())
		return err_set(e, ERR_INVALID,
			       "--mariadb requires MariaDB; "
			       "unset " MY_SERVER_MYSQLD);
	(void)snprintf(conf, sizeof conf, "server-id=%u\n", side + 1);
	if (my_server_open(&m->mariadb[side], conf, e))
		return e->code;
	side_mariadb(&m->sides[side], names[side], "app",
		     &(struct side_server){my_server_host(m->mariadb[side]),
					   my_server_port(m->mariadb[side]),
					   "synod", false});
	return my_server_run(m->mariadb[side], NULL,
			     "CREATE DATABASE app; "
			     "CREATE USER synod@'127.0.0.1'; "
			     "GRANT ALL ON *.* TO synod@'127.0.0.1'",
			     e);
}

static int create_table(struct side_link *link, unsigned number, struct err *e)
{
	char key[SQL_BYTES / 2] = "", sql[SQL_BYTES];

	if (number > 1)
		(void)snprintf(key, sizeof key,
			       ", CONSTRAINT parent%u FOREIGN KEY (parent) "
			       "REFERENCES t%u (id)",
			       number, number - 1);
	(void)snprintf(sql, sizeof sql,
		       "CREATE TABLE t%u (id bigint PRIMARY KEY, n bigint, "
		       "parent bigint%s)",
		       number, key);
	return side_run(link, sql, e);
}

static int open_side(struct mirror *m, unsigned side, struct err *e)
{
	int rc = m->args->is_mariadb ? open_mariadb(m, side, e)
				     : open_postgres(m, side, e);

	if (rc == 0)
		rc = side_open(&m->sides[side], &m->links[side], e);
	for (unsigned i = 0; i < m->n_tables && rc == 0; i++)
		rc = create_table(m->links[side], i, e);
	/* Otherwise autovacuum does this at some time during the run. */
	if (rc == 0 && m->postgres[side])
		rc = side_run(m->links[side], "ANALYZE", e);
	return rc;
}

int mirror_open(struct mirror *m, const struct args *a, unsigned n_tables,
		struct err *e)
{
	const struct fleet_config config = {.synodd = a->synodd,
					    .n_nodes = MIRROR_NODES,
					    .keep_files = a->keep_files};
	char text[YAML_BYTES];
	unsigned leader = 0;

	*m = (struct mirror){.args = a, .n_tables = n_tables};
	if (open_side(m, MIRROR_SOURCE, e) || open_side(m, MIRROR_TARGET, e) ||
	    side_run(m->links[MIRROR_SOURCE],
		     "INSERT INTO t1 (id, n) VALUES (1, 1), (2, 2)", e))
		return e->code;
	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n%s%ssyncs:\n"
		       "  app:\n    from: source\n    to: target\n"
		       "    tables: [\"*\"]\n    schema: mirror\n"
		       "    reconcile: off\n",
		       m->sides[MIRROR_SOURCE].yaml,
		       m->sides[MIRROR_TARGET].yaml);
	if (fleet_open(&m->fleet, &config, e) || fleet_start_all(m->fleet, e) ||
	    fleet_wait_ready(m->fleet, FLEET_START_MS, &leader, e) ||
	    work_define(m->fleet, text, e))
		return e->code;
	return work_wait_running_for(m->fleet, START_MS, e);
}

void mirror_close(struct mirror *m)
{
	fleet_close(m->fleet);
	for (unsigned side = 0; side < MIRROR_SIDES; side++) {
		side_hang_up(m->links[side]);
		pg_server_close(m->postgres[side]);
		my_server_close(m->mariadb[side]);
	}
	*m = (struct mirror){0};
}

int mirror_read_load(struct mirror *m, struct mirror_load *out, struct err *e)
{
	struct side_link *link = m->links[MIRROR_SOURCE];

	if (m->postgres[MIRROR_SOURCE]) {
		out->cpu_s = pg_server_cpu_s(m->postgres[MIRROR_SOURCE]);
		return side_number(
			link,
			"SELECT xact_commit + xact_rollback "
			"FROM pg_stat_database WHERE datname = 'app'",
			&out->n_queries, e);
	}
	out->cpu_s = my_server_cpu_s(m->mariadb[MIRROR_SOURCE]);
	return side_number(link,
			   "SELECT variable_value "
			   "FROM information_schema.global_status "
			   "WHERE variable_name = 'QUESTIONS'",
			   &out->n_queries, e);
}
