/* A capture tells its task when the source's catalog may have changed. The task
 * then passes a barrier, which makes the targets compare their schemas with the
 * source's (docs/internals/design/migrations.md). A notice may be needless or
 * lost. The task's thread. */
#ifndef CONNECTORS_COMMON_STREAM_DDL_NOTICE_H
#define CONNECTORS_COMMON_STREAM_DDL_NOTICE_H

#include "connectors/interface/capture.h"

/* Does any target follow the schema of this source? */
bool ddl_notice_is_wanted(const struct capture_setup *s);
/* Does nothing unless it is wanted. */
void ddl_notice_send(const struct capture_setup *s);

#endif
