/* What the tests of the MariaDB connector have in common: a server, the
 * connector as the product calls it, tables planned from their own description,
 * and what a capture gives as lines of text.
 *
 * Everything fails the test when it cannot. One thread. */
#ifndef TESTS_IT_SYNC_MYSQL_RIG_H
#define TESTS_IT_SYNC_MYSQL_RIG_H

#include "base/arena.h"
#include "connectors/connector.h"
#include "tests/it/sync/my_server.h"

enum {
	MYSQL_RIG_TABLES = 8,
	MYSQL_RIG_WAIT_MS = 120000,
	MYSQL_RIG_BATCH = 256 << 10,
};

/* One connection to one database of the server. */
struct mysql_rig {
	struct my_server *server; /* borrowed */
	struct arena arena;
	char database[32], user[32], port[8];
	Synod__Definition__Option options[8], *option_list[8];
	Synod__Definition__Connection connection;
	struct connector_target target;
	struct connector_table tables[MYSQL_RIG_TABLES];
	size_t n_tables;

	/* The capture, and what it gave. */
	uint32_t level; /* of its cluster; 0: the oldest */
	struct capture_handle *capture;
	struct value_buf position;
	char *lines; /* one transaction a line */
	size_t n_lines;
};

/* Lines for a MySQL that is to number its transactions. */
#define MYSQL_RIG_GTIDS "gtid-mode=ON\nenforce-gtid-consistency=ON\n"

/* Made by the first rig of the program; closed by mysql_rig_end. */
struct my_server *mysql_rig_server(const char *conf);
void mysql_rig_end(void);
/* Its version, 80406; 0: it is a MariaDB. */
unsigned mysql_rig_mysql(struct my_server *server);
/* From here on the binlog has what foreign keys do. */
enum { MYSQL_RIG_TELLS_CASCADES = 90600 };

/* A database of its own, and a plain account that may do all in it and read the
 * binlog. */
void mysql_rig_open(struct mysql_rig *r, const char *database);
void mysql_rig_close(struct mysql_rig *r);
/* One more of its connection. */
void mysql_rig_option(struct mysql_rig *r, const char *name, const char *value);
/* As the administrator. */
void mysql_rig_run(struct mysql_rig *r, const char *sql);
/* The first value of the answer, until the next call. */
const char *mysql_rig_text(struct mysql_rig *r, const char *sql);

/* Plan a table from its description: both ways, loaded or not. */
struct connector_table *mysql_rig_plan(struct mysql_rig *r, uint32_t id,
				       const char *name, bool wants_load);

/* -- capture ----------------------------------------------------------------
 */
/* From the position that the rig holds (none: the first time). */
void mysql_rig_start(struct mysql_rig *r, uint64_t epoch);
int mysql_rig_try_start(struct mysql_rig *r, uint64_t epoch, struct err *e);
void mysql_rig_stop(struct mysql_rig *r);
/* One poll; what came is added to lines. How many lines came, or an error. */
int mysql_rig_poll(struct mysql_rig *r, size_t bytes_max, int wait_ms,
		   struct err *e);
/* Poll and confirm until the lines are these; they are taken away. */
void mysql_rig_expect(struct mysql_rig *r, const char *lines);
/* Until so many lines are there. */
void mysql_rig_wait(struct mysql_rig *r, size_t n_lines);
void mysql_rig_clear(struct mysql_rig *r);

/* Until every table that wants it is loaded. */
void mysql_rig_await_loaded(struct mysql_rig *r);

/* -- gaps -------------------------------------------------------------------
 */
/* Poll until the capture says that there is one, with this text. */
void mysql_rig_await_gap(struct mysql_rig *r, const char *text);
/* Likewise, started anew. */
void mysql_rig_expect_gap(struct mysql_rig *r, uint64_t epoch,
			  const char *text);
int mysql_rig_try_leave_gap(struct mysql_rig *r, bool *is_restore,
			    struct err *e);
/* And go on from there. True: what others have is newer. */
bool mysql_rig_leave_gap(struct mysql_rig *r, uint64_t epoch);
size_t mysql_rig_healing(struct mysql_rig *r); /* tables */
/* Have rows looked up by their ids. */
void mysql_rig_probe(struct mysql_rig *r, uint32_t table_id, const int64_t *ids,
		     size_t n, bool is_last);

/* -- apply ------------------------------------------------------------------
 */
/* A group of all changes of a batch; is_authority for its READs. */
struct mysql_rig_group {
	struct apply_group group;
	struct apply_row *rows;
};
void mysql_rig_group(struct mysql_rig *r, struct bytes changes,
		     bool is_authority, struct mysql_rig_group *out);

#endif
