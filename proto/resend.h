/* Resend: a definition's requests to send the rows of a table again. Each side
 * counts them, and whoever serves a request stores the counts as a *stamp*: a
 * capture in its position, the ledger in its state. A different stamp means
 * that a request is open.
 *
 * Only this file knows the encoding. A stamp has the reloads in its lower 16
 * bits and the comparisons above. Before level 5, a definition stored that
 * number itself, in Side.load.
 *
 * Pure; any thread. */
#ifndef PROTO_RESEND_H
#define PROTO_RESEND_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

enum resend_request {
	RESEND_NOTHING,
	/* The source reads all of its rows into the log again. */
	RESEND_RELOAD,
	/* A source is compared with the other sides, or one replica with its
	 * source, and the rows that differ are sent. */
	RESEND_COMPARISON,
	RESEND__N
};

enum { RESEND_COMPARISON_STEP = 1 << 16 };

/* 0: nothing was ever requested. It only grows. */
static inline uint32_t resend_stamp(const Synod__Definition__Side *side)
{
	return side->load + side->n_reloads +
	       side->n_comparisons * RESEND_COMPARISON_STEP;
}

static inline uint32_t resend_count_reloads(uint32_t stamp)
{
	return stamp % RESEND_COMPARISON_STEP;
}

static inline uint32_t resend_count_comparisons(uint32_t stamp)
{
	return stamp / RESEND_COMPARISON_STEP;
}

/* What was requested since the stamp `served`. A reload takes precedence. */
static inline enum resend_request
resend_since(uint32_t served, const Synod__Definition__Side *side)
{
	const uint32_t stamp = resend_stamp(side);

	if (resend_count_reloads(stamp) != resend_count_reloads(served))
		return RESEND_RELOAD;
	return stamp != served ? RESEND_COMPARISON : RESEND_NOTHING;
}

/* What was requested between two revisions of a side. */
static inline enum resend_request
resend_between(const Synod__Definition__Side *was,
	       const Synod__Definition__Side *side)
{
	return resend_since(resend_stamp(was), side);
}

/* Was that exactly one reload, and no comparison? */
static inline bool resend_is_one_reload(const Synod__Definition__Side *was,
					const Synod__Definition__Side *side)
{
	return resend_stamp(side) == resend_stamp(was) + 1;
}

/* These two write the request in the form that the cluster's level allows. */
void resend_request_reload(Synod__Definition__Side *side, uint32_t level);
void resend_request_comparison(Synod__Definition__Side *side, uint32_t level);

/* The side gets the requests of its previous revision. */
static inline void resend_inherit(Synod__Definition__Side *side,
				  const Synod__Definition__Side *was)
{
	side->load = was->load;
	side->n_reloads = was->n_reloads;
	side->n_comparisons = was->n_comparisons;
}

static inline void resend_clear(Synod__Definition__Side *side)
{
	side->load = side->n_reloads = side->n_comparisons = 0;
}

#endif
