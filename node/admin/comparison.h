/* Comparison: database reads that a client polls for, each on a thread of its
 * own: `verify paused`, the values of a page of `verify report` (both by
 * node/diff/differ.h), `verify diff` (node/diff/diff.h), or `shadow report`
 * (node/diff/shadow.h). It is cancelled when nobody has polled for
 * LIMIT_COMPARE_QUIET_MS. Loop thread. */
#ifndef NODE_ADMIN_COMPARISON_H
#define NODE_ADMIN_COMPARISON_H

#include "node/diff/diff.h"
#include "node/diff/differ.h"
#include "node/diff/shadow.h"

struct admin;
struct comparison;
struct door_request;
struct erase_job;
struct link_job;

struct comparisons {
	struct comparison *list;
	uint64_t last_id;
};

struct comparison_wish {
	const Synod__Admin__DiffRequest *diff;   /* instead of all the rest */
	const Synod__Admin__LinkRequest *link;   /* likewise */
	const Synod__Admin__EraseRequest *erase; /* likewise */
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table; /* NULL: all of them */
	/* Not NULL: a shadow report of these, instead of all that follows. */
	const Synod__Admin__ShadowReportRequest *shadow;
	/* Not NULL: a round of a cutover, likewise (cutover_round.h). */
	const Synod__Admin__CompareRequest *round;
	size_t n_rows;        /* to show */
	bool wants_structure; /* as in struct differ */
	/* Not NULL: nothing is scanned; these rows of `table` are read again
	 * and reported in this order, if they still differ. Copied. */
	const struct bytes *keys;
	size_t n_keys;
};
/* ERR_BUSY: LIMIT_COMPARING of them are under way. */
int comparison_begin(struct admin *admin, const struct door_request *request,
		     const struct comparison_wish *wish, uint64_t *id,
		     struct err *e);
/* Likewise, but returns the ID, or refuses the request and returns 0. */
uint64_t comparison_begin_or_refuse(struct admin *admin,
				    struct door_request *request,
				    const struct comparison_wish *wish);

/* What came of it, lent until comparison_end. */
struct comparison_state {
	bool is_done, is_revealing;
	uint32_t sync_id;
	const char *table; /* the one at hand, and rows of it */
	uint64_t n_read, n_estimate;
	Synod__Admin__CompareRound *round; /* NULL: none is planned */
	/* is_done: */
	struct err e;           /* code 0: it went well */
	uint32_t connection_id; /* that e is about; 0: none */
	Synod__Admin__CompareTable **tables;
	size_t n_tables;
	bool is_of_all_tables; /* no single table was asked for */
	struct differ_report *report;
	const struct bytes *keys; /* of the wish */
	size_t n_keys;
};
/* False: there is none of this number. */
bool comparison_look(struct admin *admin, uint64_t id,
		     struct comparison_state *out);
/* The same of one that was begun with a `diff`. NULL: there is none. */
struct diff_run *comparison_diff(struct admin *admin, uint64_t id);
/* Likewise with `shadow`. */
struct shadow_report *comparison_shadow(struct admin *admin, uint64_t id);
/* Likewise with `link`. */
struct link_job *comparison_link(struct admin *admin, uint64_t id);
/* Likewise with `erase`. */
struct erase_job *comparison_erase(struct admin *admin, uint64_t id);
/* Nobody wants it any more; it may take a moment. */
void comparison_end(struct admin *admin, uint64_t id);

/* How far the changes are; who is not asked for ends. */
void comparisons_turn(struct admin *admin, int64_t now_us);
/* False: a database holds one for too long. */
bool comparisons_close(struct admin *admin);

#endif
