#include "connectors/connector.h"

static const struct connector_option options[] = {{.name = NULL}};

const struct connector connector_opensearch = {.type = "opensearch",
					       .options = options};
const struct connector connector_elasticsearch = {.type = "elasticsearch",
						  .options = options};
