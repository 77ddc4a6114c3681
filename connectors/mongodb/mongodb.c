#include "connectors/connector.h"

static const struct connector_option options[] = {{.name = NULL}};

const struct connector connector_mongodb = {.type = "mongodb",
					    .options = options};
