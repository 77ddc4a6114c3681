/* The plain SQL session of connectors/interface/sql_client.h. */
#ifndef CONNECTORS_MYSQL_CLIENT_H
#define CONNECTORS_MYSQL_CLIENT_H

#include "connectors/interface/sql_client.h"

extern const struct connector_sql my_client;

#endif
