/* Inflow: messages of a broker become changes of the tables that a definition
 * makes of its topics. docs/INFLOW.md is the manual.
 *
 * A handle belongs to one thread, and does no I/O. */
#ifndef CONNECTORS_INFLOW_INFLOW_H
#define CONNECTORS_INFLOW_INFLOW_H

#include "connectors/session/option.h"

struct inflow_message {
	const char *topic;  /* as it came; a table's name may be a pattern */
	struct bytes key;   /* data NULL: it has none */
	struct bytes value; /* data NULL: a tombstone */
	int64_t time_us;    /* 0: not known */
	const char *place;  /* for people: "partition 3, offset 17" */
	bool is_load;       /* it is a state that was there: retained */
};

struct inflow;

/* separator: between the levels of a topic's name, of which a table's name may
 * take one as a field: plant/{machine}/temperature. 0: there are no levels.
 * Borrows all until it is closed. ERR_INVALID: an option. */
int inflow_open(const struct capture_setup *setup,
		const struct option_source *options, char separator,
		struct inflow **out, struct err *e);
void inflow_close(struct inflow *in); /* NULL is allowed */

/* What to subscribe to for the table at this place of the setup: its name, with
 * `any` for each level that is a field. It lives as long as the handle. */
const char *inflow_topic(struct inflow *in, size_t table, const char *any);

/* Adds what the message says to w, within a transaction that it begins where
 * none is open; the caller ends the last. A message that cannot be read becomes
 * a dead letter; one of no table is passed over. */
void inflow_take(struct inflow *in, const struct inflow_message *m,
		 struct change_writer *w);

#endif
