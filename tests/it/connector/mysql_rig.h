/* The rig of MariaDB, and of MySQL where the environment names one. Each
 * database has a plain account for the connector, which may do all in it and
 * read the binlog; the application is the administrator. */
#ifndef TESTS_IT_CONNECTOR_MYSQL_RIG_H
#define TESTS_IT_CONNECTOR_MYSQL_RIG_H

#include "bench/my_server.h"
#include "tests/it/connector/rig.h"

/* Lines for a MySQL that is to number its transactions. With SYNOD_GTIDS in the
 * environment one gets them that is given no others. */
#define MYSQL_RIG_GTIDS "gtid-mode=ON\nenforce-gtid-consistency=ON\n"

/* Made by the first rig of the program; closed by mysql_rig_end. */
struct my_server *mysql_rig_server(const char *conf);
void mysql_rig_end(void);
/* Its version, 80406; 0: it is a MariaDB. */
unsigned mysql_rig_mysql(struct my_server *server);
/* From here on the binlog has what foreign keys do. */
enum { MYSQL_RIG_TELLS_CASCADES = 90600 };
/* All that the binlog has goes. */
void mysql_rig_purge(struct rig *r);

#endif
