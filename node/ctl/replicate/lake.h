/* synodctl replicate with an Iceberg catalog as its target. Such a *lake* takes
 * no SQL. Its connector creates and alters the tables, so there is no schema to
 * prepare or finish, and only the sync can copy rows. The conventions are those
 * of replicate.h. */
#ifndef NODE_CTL_REPLICATE_LAKE_H
#define NODE_CTL_REPLICATE_LAKE_H

#include "node/ctl/replicate/replicate.h"

static inline bool lake_is_side(const struct replicate_side *side)
{
	return db_url_get(&side->url, "catalog") != NULL;
}

static inline bool lake_is_target(const struct replicate *r)
{
	return lake_is_side(&r->sides[REPLICATE_TARGET]);
}

/* -- lake_url.c ------------------------------------------------------------ */
/* Parses the URL, and adds the AWS settings of the environment. It erases the
 * credentials from the argument and from the environment. */
int lake_read_url(struct replicate *r, struct replicate_side *side,
		  char *argument);

/* -- lake.c ---------------------------------------------------------------- */
/* Refuses a plan that has found other rows in the target than the source's. */
int lake_check_empty(struct replicate *r,
		     const Synod__Admin__DefineResponse *plan);

/* The steps of a wait (docs/internals/design/wait.md). It starts as zero. */
struct lake_wait {
	uint64_t token, index;
};

/* Takes one step, and returns what the target still waits for, or "". Dead
 * letters do not count, because the verification reports them. The text is
 * valid until the next request. */
const char *lake_find_wait(struct replicate *r, struct lake_wait *w);
/* Catches up, and sets *checkpoint, which changes whenever rows are written. */
int lake_catch_up(struct replicate *r, uint64_t *checkpoint);

#endif
