/* A question about one connection, the first argument of the command. */
#ifndef NODE_CTL_ASK_CONNECTION_H
#define NODE_CTL_ASK_CONNECTION_H

#include "node/ctl/ctl.h"

/* 0: c->response is a ConnectionResponse; else the exit code. table may be "".
 */
int ask_connection(struct ctl *c,
		   Synod__Admin__ConnectionRequest__Action action,
		   const char *table);

#endif
