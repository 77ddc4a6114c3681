/* Parcel: how a group goes to a broker that has no transactions. Its messages
 * are made and sent some megabytes at a time, for they may be many times as
 * large as their rows. Nothing is sent behind a row that is refused, so the
 * broker gets places that only rise. One thread. */
#ifndef CONNECTORS_COMMON_EVENT_PARCEL_H
#define CONNECTORS_COMMON_EVENT_PARCEL_H

#include "connectors/common/event/event.h"

/* Lent to the sink for a call. It may change the list, and use the arena. */
struct parcel {
	const struct apply_group *group;
	struct event_message *list;
	size_t n;
	struct arena arena;
	/* With it the broker has all up to the group's to_index. Only such a
	 * one may be empty. */
	bool ends_group;
};

struct parcel_sink {
	void *ctx;
	/* The broker knows the place of the last message that it took, and this
	 * is it: those up to it are left out. NULL: it does not. */
	const struct event_place *behind;
	/* ERR_DATA: the broker would refuse it. */
	int (*weigh)(void *ctx, const struct event_message *m, struct err *e);
	/* In its place, where the messages of a row are not yet what is to be
	 * sent; what it adds lives in the arena. */
	int (*fit)(void *ctx, const struct apply_row *row,
		   struct event_messages *messages, struct arena *arena,
		   struct err *e);
	/* Returns when the broker has them all, each key's in their order. */
	int (*send)(void *ctx, struct parcel *p, struct err *e);
};

/* As apply.submit. */
int parcel_write(struct event_maker *m, const struct parcel_sink *sink,
		 const struct apply_group *g, struct apply_rejects *rejects,
		 struct err *e);

#endif
