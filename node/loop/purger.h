/* Purger: this node's part in a purge (cluster/core/storage/purge.h). The
 * leader begins the rounds. Every node removes their data from its files and
 * reports.
 *
 * Loop thread; the files are rewritten on a thread that the first round starts.
 */
#ifndef NODE_LOOP_PURGER_H
#define NODE_LOOP_PURGER_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct purger;

struct purger *purger_new(struct node *n);
/* While the replica runs. */
void purger_turn(struct purger *p, int64_t now_us);
/* The last entry that must not be fetched from other nodes again. */
uint64_t purger_floor(struct purger *p);
/* True: no rewrite is running. Otherwise it is canceled, and
 * images_try_install is called when it has ended. */
bool purger_yield(struct purger *p);
/* Before the stores are closed. NULL is allowed. */
void purger_stop(struct purger *p);
/* After the mailbox is closed. NULL is allowed. */
void purger_free(struct purger *p);

#endif
