/* An operator who never rests: wants some set of machines to be the voters,
 * asks whoever leads for one step towards it, and wants another set when it is
 * reached. One machine, five, or all other ones than now. Newcomers begin with
 * an empty log; who was removed runs on, is switched off, or comes again, with
 * its old disk or a new one. Sets are bits by number. */
#ifndef TESTS_SIM_MEMBERS_H
#define TESTS_SIM_MEMBERS_H

#include <stdbool.h>

struct world;

struct members {
	unsigned goal;
	unsigned origin; /* the voters when the goal was set */
};

/* One step, if there is a leader. */
void members_step(struct world *w);
/* The disk of a member is lost, if the cluster can bear that. */
void members_lose_disk(struct world *w);
/* Do the voters have each other's disks on record, and their own? */
bool members_are_trusted(const struct world *w, unsigned voters);
/* Is no change of the membership under way, anywhere? */
bool members_are_settled(const struct world *w);
/* The leader takes a voter's vote, or removes it; nobody else gets to hear of
 * it. The others are a majority without the leader. False: not now. */
bool members_demote_unseen(struct world *w);

#endif
