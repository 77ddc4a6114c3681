/* Which forwarded proposals of a peer were taken already, in the term that we
 * lead: the highest number of each start of its process. Pure.
 *
 * A message may arrive twice or late, even after its sender has started again:
 * a second copy must not be appended a second time. So each start of the sender
 * counts by itself, and numbers only rise within one.
 *
 * There is room for FORWARD_BOOTS starts. One more takes the place of the start
 * that appeared first: a node may be started as often as it likes, and is
 * heard. What is forgotten with the watermark is a proposal of a process that
 * has been followed by FORWARD_BOOTS others which each were admitted and
 * forwarded something to us. None of its messages can still come: when a hello
 * with another start is accepted, the wire ends every connection of the former
 * one (wire_accept.c, replace_older), and what it had delivered before that is
 * in our inbox in order, before anything of the new one. Two processes of one
 * node at the same time do not pass the hello either. One watermark back would
 * be enough; the others are for networks that behave worse than ours. */
#ifndef CLUSTER_REPLICA_FORWARD_H
#define CLUSTER_REPLICA_FORWARD_H

#include <stdbool.h>
#include <stdint.h>

enum { FORWARD_BOOTS = 16 };

/* In the order in which the starts appeared; boot 0: free, none behind it. */
struct forward_watermarks {
	struct forward_watermark {
		uint64_t boot, seq;
	} list[FORWARD_BOOTS];
};

/* Is this proposal new? Then it is marked as taken. boot is not 0, seq counts
 * from 1. */
bool forward_watermarks_take(struct forward_watermarks *m, uint64_t boot,
			     uint64_t seq);

#endif
