/* The kinds that this program was built with: connectors/CMakeLists.txt. */
#include "connectors/interface/connector.h"
#include "node/define/define.h"

const struct connector *connectors_at(size_t i)
{
	return connectors_all[i];
}

const struct connector *connectors_find(const char *type)
{
	return connector_in(connectors_at, type);
}

bool connectors_is_on_one_host(const char *type)
{
	const struct connector *c = connectors_find(type);

	return c && c->traits.is_on_one_host;
}
