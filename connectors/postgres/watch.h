/* Watch: triggers and rules of the application that look on when rows of a
 * table are written, and whether they have to for rows that arrive.
 * One thread. */
#ifndef CONNECTORS_POSTGRES_WATCH_H
#define CONNECTORS_POSTGRES_WATCH_H

#include "connectors/common/constraint/trigger.h"
#include "connectors/postgres/schema.h"

/* True in every session but those that apply: their names begin so. Anybody may
 * ask that, in a trigger, a rule and a function. */
#define WATCH_CONDITION "current_setting('application_name') NOT LIKE 'synod:%'"

struct watcher {
	const char *name;
	bool is_rule;
	/* It asks already whether the row arrives. */
	bool is_guarded;
	bool is_always;       /* it runs where others rest */
	bool is_replica_only; /* ENABLE REPLICA */
	/* Only this partition of the table has it, or has enabled it so. */
	bool is_of_partition;
	const char *partition_schema, *partition;
	struct trigger_look look;
	const char *definition; /* as the server writes it */
	/* Of a trigger: what fills columns before the row is there. */
	const char *function, *body, *argument;
	bool is_before; /* of each row */
};
struct watch {
	const struct watcher *list;
	size_t n;
};

/* Does it fire for the whole table in an ordinary session? */
static inline bool pg_watch_is_ordinary(const struct watcher *w)
{
	return !w->is_replica_only && !w->is_of_partition;
}

/* planned: the table; tables: all that are synced with the connection, as far
 * as the caller knows them. All of it lives in the arena. */
struct watch_place {
	const struct schema_table *schema;
	const struct connector_table *planned, *tables;
	size_t n_tables;
	struct arena *arena;
};
int pg_watch_read(struct session *s, const struct watch_place *p,
		  struct watch *out, struct err *e);
/* Does one of them fill this column of a new row? */
bool pg_watch_fills(const struct watch_place *p, const struct watch *w,
		    const char *column);
/* The server's definition of a trigger, with or without WATCH_CONDITION. The
 * removal may leave a further pair of parentheses. */
const char *pg_watch_add_condition(const char *definition, struct arena *arena);
const char *pg_watch_remove_condition(const char *definition,
				      struct arena *arena);
/* SQL that has a trigger pass over rows that arrive, and nothing else. */
const char *pg_watch_guard(const struct schema_table *t,
			   const struct watcher *w, struct arena *arena);

#endif
