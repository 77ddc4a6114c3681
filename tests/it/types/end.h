/* An end of a pair: a database of its own, as the application sees it (its own
 * SQL, its own client library) and as the product does (the connector).
 *
 * Everything fails the test when it cannot. One thread. */
#ifndef TESTS_IT_TYPES_END_H
#define TESTS_IT_TYPES_END_H

#include "base/arena.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/describe.h"
#include "proto/definition.pb-c.h"

struct end {
	enum native_kind kind;
	const struct connector *connector;
	struct connector_target target;
	Synod__Definition__Connection connection;
	Synod__Definition__Option options[6], *option_list[6];
	char name[16], user[32], port[8], dir[64], path[96];
	void *client; /* the application's connection */
	struct arena arena;
};

/* Makes the database. name is also that of a role. ERR_NOTFOUND: there is no
 * such server on this machine. */
int end_open(struct end *end, enum native_kind kind, const char *name);
void end_close(struct end *end);
/* Servers that were started for ends. */
void end_stop_servers(void);

/* As the application. False: the database refused it. */
bool end_try(struct end *end, const char *sql);
void end_run(struct end *end, const char *sql);
/* The second column of each row by the number in the first, as the client
 * prints it: NULL pointer for NULL. SQLite: texts as they are, blobs as \x,
 * numbers exactly. Each lives in the arena. */
struct end_cell {
	bool is_there, is_null;
	struct bytes text;
};
void end_read(struct end *end, const char *sql, struct end_cell *out, size_t n);
/* How the column `v` is selected so that its text is whole. */
void end_expression(const struct end *end, const char *native, char *buf,
		    size_t cap);
/* The column `v` of a table. */
struct connector_column end_column(struct end *end, const char *table);

#endif
