#include <inttypes.h>
#include <stdlib.h>

#include "cluster/core/command.h"
#include "node/node.h"
#include "proto/level.h"

uint32_t node_level(void)
{
	const char *text = getenv("SYNOD_LEVEL");
	long level = text ? strtol(text, NULL, 10) : LEVEL_NOW;

	return level >= LEVEL_FIRST && level < LEVEL_NOW ? (uint32_t)level
							 : LEVEL_NOW;
}

/* Once all nodes speak what this one does, nothing has to be looked at: it
 * cannot say more than it knows. */
int node_propose(struct node *n, struct bytes command, uint64_t tag,
		 struct err *e)
{
	uint32_t has = n->members.level;

	if (has < LEVEL_NOW && command_level_sealed(command) > has)
		return err_set(e, ERR_REFUSED,
			       "the cluster speaks level %" PRIu32
			       " until all nodes are upgraded, and this is "
			       "newer",
			       has);
	return replica_propose(n->replica, command, tag, e);
}

const char *node_propose_hint(int code)
{
	return code == ERR_REFUSED ? "synodctl doctor says which versions run"
				   : "try again, or ask another node";
}
