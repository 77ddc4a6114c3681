/* Lanes limit the commands that run at once. Each role has its own, so nobody
 * waits for a lower role. Long commands are counted apart, so that downloads
 * and waits cannot block the others. Any thread but the loop's. */
#ifndef NODE_CONSOLE_CONCURRENCY_LIMIT_H
#define NODE_CONSOLE_CONCURRENCY_LIMIT_H

#include "node/console/local_link.h"

/* Of each role, in addition to LIMIT_PAGE_RUNS. */
enum { LANES_LONG_RUNS = 8 };

#define LANES_FULL_TEXT                                                                                \
	"the command was not run because too many console and API commands are running on this node; " \
	"try again, or use synodctl"

struct lanes;

struct lanes *lanes_new(struct mailbox *loop);
/* That of ROLE_NONE is the dashboard's. */
struct local_link *lanes_courier(struct lanes *l, enum role role);
/* Waits for at most LIMIT_PAGE_WAIT_S. False: there is no room. */
bool lanes_enter(struct lanes *l, enum role role, bool is_long);
void lanes_leave(struct lanes *l, enum role role, bool is_long);
/* See local_link_stop and local_link_free. */
void lanes_stop(struct lanes *l);
void lanes_free(struct lanes *l);

#endif
