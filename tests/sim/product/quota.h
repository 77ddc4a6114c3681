/* --quota: the log and the state are so small that flow control holds loads and
 * sources all the time. The world must still drain once its faults have ended.
 * The state is measured by its rows in flight. */
#ifndef TESTS_SIM_PRODUCT_QUOTA_H
#define TESTS_SIM_PRODUCT_QUOTA_H

#include "tests/sim/product/world.h"

/* Adds the ports of flow control. */
void quota_equip(struct task_ports *p);
/* Must an apply task report its position even if it has written nothing? */
bool quota_awaits_checkpoint(struct runner *r);

#endif
