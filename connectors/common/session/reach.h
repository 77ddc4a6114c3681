/* Reach: where requests may go. A definition can be changed by whoever may
 * write to the cluster; what only this host can reach is opened by its node
 * file alone. Private networks are within reach, as they are for databases.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_SESSION_REACH_H
#define CONNECTORS_COMMON_SESSION_REACH_H

#include <sys/socket.h>

#include "base/err.h"
#include "connectors/interface/node.h"

struct reach_place {
	const char *host; /* as a URL has it: IPv6 in brackets */
	unsigned port;
	bool is_plain; /* http:// */
};

/* address: what the host was resolved to, as a text; NULL where a proxy does
 * that, and only the name can be judged. node may be NULL. ERR_PERMISSION says
 * what the node file would have to say. */
int reach_judge(const struct connector_node *node,
		const struct reach_place *place, const char *address,
		struct err *e);
/* Likewise of the address that is about to be connected to: a name cannot point
 * elsewhere in between. */
int reach_judge_socket(const struct connector_node *node,
		       const struct reach_place *place,
		       const struct sockaddr *to, struct err *e);
/* The URL of the node's proxy for this destination, or "". */
const char *reach_proxy(const struct connector_node *node,
			const struct reach_place *place);

#endif
