/* Follows a comparison for `verify diff`, `shadow report` or `verify paused`.
 *
 *   starting (no ID) -> polling (with the ID) -> done, failed or interrupted
 *
 * For example, the first request goes to any endpoint, and n2 answers with the
 * ID 5. Only n2 knows that ID, so all later requests go there. Each answer is a
 * page with the progress and the newly found rows, which are printed at once.
 * The last page has the totals, which determine the exit code. After Ctrl-C,
 * one more request tells n2 to stop reading. */
#ifndef NODE_CTL_RECONCILE_DIFF_POLLER_H
#define NODE_CTL_RECONCILE_DIFF_POLLER_H

#include "node/ctl/ctl.h"
#include "node/ctl/stop.h"

struct diff_run;

struct compare_observer {
	void (*see)(void *ctx, const Synod__Admin__CompareResponse *answer);
	void *ctx;
};

/* The caller sets the first four members, and clears `answer` at the end. */
struct diff_poller {
	struct ctl *c;
	const ProtobufCMessage *request;
	uint64_t *id;                /* in the request */
	protobuf_c_boolean *is_over; /* likewise */
	struct diff_run *local;      /* the caller's; NULL: a node compares */
	/* The answers are CompareResponses, as all releases expect for a sync.
	 * The last one has all rows, and the caller prints them. Such a
	 * comparison can therefore be retried, or start over on another node.
	 */
	bool is_unpaged;
	/* With is_unpaged: gets each answer. It may be NULL. */
	const struct compare_observer *observer;

	Synod__Admin__DiffResponse local_page;
	struct link_answer answer; /* also for local errors */
	const Synod__Admin__DiffResponse *page;
	uint64_t n_shown;
	unsigned n_unanswered; /* consecutive requests */
	size_t n_refused;      /* endpoints that cannot reach a side */
	bool has_progress;     /* a line of it is on the terminal */
};

/* Gets the next page. Returns the code of answer.e. */
int diff_poller_next(struct diff_poller *d);
/* Prints the rows of all pages. rc: what getting the first page returned. 0:
 * `page` is the last one. Otherwise the exit code. */
int diff_poller_follow(struct diff_poller *d, struct stop *stop, int rc);
/* A table that was not compared has no counts: 0 would read as equal. */
struct cell diff_poller_count(const Synod__Admin__TableVerification *v,
			      uint64_t n);
/* Writes the rows that wait for the lists aside, and the summary. */
void diff_poller_end_rows(struct diff_poller *d);
/* Notes how many rows differ, and returns the exit code for that. */
int diff_poller_report_different(struct ctl *c, uint64_t n_rows, bool has_more);
/* Returns the exit code. equal: the note if nothing differs. */
int diff_poller_conclude(struct diff_poller *d, const char *equal);

#endif
