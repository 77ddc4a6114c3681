/* The next step that a log line gives in its `next` field. */
#ifndef NODE_RUN_LOG_NEXT_H
#define NODE_RUN_LOG_NEXT_H

#include <stdio.h>

#include "base/log.h"
#include "base/shell.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"

#define LOG_NEXT_GAP                                                           \
	"synodctl gap list  # Synod resynchronizes the tables automatically; " \
	"synodctl status names any that are paused and must be resumed"

static inline const char *log_next_paused(const struct catalog_table *t,
					  char out[LOG_QUOTE_MAX])
{
	(void)snprintf(
		out, LOG_QUOTE_MAX,
		"the table is paused; "
		"fix the cause, then run: synodctl sync resume %.200s --table %.600s",
		SHELL_Q(t->sync->name), SHELL_Q(t->table->name));
	return out;
}

#endif
