/* Lists that nodes give in pages, oldest first: conflicts and dead letters. */
#ifndef NODE_CTL_PAGES_H
#define NODE_CTL_PAGES_H

#include "node/ctl/ctl.h"
#include "node/ctl/result.h"

#define OPTION_CURSOR                                                          \
	OPTION_NUMBER("cursor", 0, "ID", before,                               \
		      "only entries with a lower ID; for the next page, give " \
		      "the lowest ID of this one (next_cursor in JSON)")

/* What is listed. */
struct pages_kind {
	/* Asks for what is not before from. newest: for so many of
	 * the newest; 0: for all. */
	int (*ask)(struct ctl *c, uint64_t from, uint64_t newest);
	/* Item i of a page as a row. */
	void (*put)(struct output *o, const Synod__Admin__Response *page,
		    size_t i);
	const struct column *columns;
	size_t n_columns;
};

/* The whole of a command that lists: reads the newest that --limit (100 without
 * it) or --all ask for, shows them, and says none when there is nothing. 0, or
 * the exit code. */
int pages_list(struct ctl *c, const struct pages_kind *kind, const char *none);

/* Ask for one page. 0: it is c->response; else the exit code. */
int pages_ask_conflicts(struct ctl *c,
			const Synod__Admin__ConflictsRequest *body);
int pages_ask_letters(struct ctl *c, const Synod__Admin__LettersRequest *body);
/* The same for a page with this conflict alone. */
int pages_ask_conflict(struct ctl *c, uint64_t id);

extern const struct result_member pages_summary[];

#endif
