/* The backup that the node in memory makes. */
#ifndef TESTS_UNIT_NODE_CTL_WORK_BACKUP_H
#define TESTS_UNIT_NODE_CTL_WORK_BACKUP_H

#include "proto/admin.pb-c.h"

/* Of an empty state, in one piece. The answer lives until the thread's next. */
void work_answer_backup(Synod__Admin__Response *response);

#endif
