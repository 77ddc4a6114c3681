/* Lists that nodes give in pages, oldest first: conflicts and dead letters. */
#ifndef NODE_CTL_PAGES_H
#define NODE_CTL_PAGES_H

#include "node/ctl/ctl.h"

/* Makes the question for what is not before from; sends nothing. */
typedef void (*pages_question)(struct ctl *c, uint64_t from,
			       Synod__Admin__Request *request);

struct pages {
	struct link_answer *list;
	size_t n;
	size_t n_items; /* on all these pages */
	size_t n_skip;  /* so many of the first ones were not asked for */
};

/* Put the rows into the output. */
typedef void (*pages_show)(struct ctl *c, const struct pages *p);

/* The whole of a command that lists: reads the newest that --count (100 without
 * it) or --all ask for, shows them, and says none when there is nothing. 0, or
 * the exit code. */
int pages_list(struct ctl *c, pages_question question, pages_show show,
	       const char *none);

/* How many of the newest to ask for: one more than the command line wants,
 * which tells whether there are others. 0: all. */
uint64_t pages_count(const struct ctl *c);

/* Ask for one. 0, or the exit code. Clear the answer in any case. */
int pages_one(struct ctl *c, const Synod__Admin__Request *request,
	      struct link_answer *answer);

#endif
