/* Pile: how a group goes to a system that has neither transactions nor a
 * checkpoint, and takes messages as they come. One thread. */
#ifndef CONNECTORS_EVENT_PILE_H
#define CONNECTORS_EVENT_PILE_H

#include "connectors/event/event.h"

struct pile_sink {
	void *ctx;
	/* Makes the messages of a row what is to be sent; what it adds lives in
	 * the arena. ERR_DATA: the system would refuse one of them. */
	int (*fit)(void *ctx, const struct apply_row *row,
		   struct event_messages *messages, struct arena *arena,
		   struct err *e);
	/* Returns when the system has them all, each key's in their order. It
	 * may change the list. */
	int (*send)(void *ctx, struct event_message *list, size_t n,
		    struct err *e);
};

/* As apply.write. It ends in front of the first row that is refused, so none
 * passes that one. */
int pile_write(struct event_maker *m, const struct pile_sink *sink,
	       const struct apply_group *g, struct apply_rejects *rejects,
	       struct err *e);

#endif
