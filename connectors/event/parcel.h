/* Parcel: the messages of a group, for a broker that has no transactions and
 * knows the place of the last message that it took. Nothing of a group is sent
 * while one of its rows is refused, so the broker gets places that only rise.
 *
 * A parcel belongs to one thread, and does no I/O. */
#ifndef CONNECTORS_EVENT_PARCEL_H
#define CONNECTORS_EVENT_PARCEL_H

#include "connectors/event/event.h"

struct parcel {
	struct event_maker *maker;
	/* ERR_DATA: the broker would refuse it, by what it said at the open. */
	int (*weigh)(void *ctx, const struct event_message *m, struct err *e);
	void *ctx;

	struct event_message *list; /* until it is filled again */
	size_t n, cap;
	struct arena arena;
};

/* Of one whose first three members are set; it takes the maker over. */
void parcel_init(struct parcel *p);
void parcel_clear(struct parcel *p); /* accepts a zeroed one */
/* The messages of the group that stand behind this place. ERR_DATA: rejects
 * names the rows that cannot be told. */
int parcel_fill(struct parcel *p, const struct apply_group *g,
		struct event_place behind, struct apply_rejects *rejects,
		struct err *e);

#endif
