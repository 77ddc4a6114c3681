/* Numbers: keys that the sides of a two-way sync number for themselves. So that
 * no two new rows get one number, each side counts on in ranges of its own, by
 * ones as before: drivers work out the numbers of an INSERT of several rows,
 * and other databases of the server are not concerned.
 *
 *   0 ......... what all had before
 *   block ..... ranges, dealt out by the connection's id: for sequences, which
 *               go on from what they gave last
 *   top ....... for servers that go on from the largest row that is there: no
 *               number below moves them. Where several do so, rows of one push
 *               the others; before that an apply task has the target pass over
 *               the numbers that its makers may be at (numbers_above)
 *
 * Sites do not hear of all rows of the others, so there a side has to keep to
 * its own by itself: with keys of 64 bits all above the top is a grid of equal
 * ranges, dealt out in turn (numbers_renew).
 *
 * The same on all sides, whoever joins or leaves. Pure; any thread. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_KEY_RANGES_H
#define CONNECTORS_COMMON_CONSTRAINT_KEY_RANGES_H

#include "connectors/interface/apply_row.h"

struct numbers {
	uint64_t max; /* the largest that is given */
	uint64_t block, top;
	/* Of the ranges, each step-th one, from this one on. */
	uint32_t first, step;
	bool has_sites;
};

/* May another side of the table give the numbers that this one gives? */
bool numbers_may_meet(const struct connector_table *t);
/* The same for one generated column, which the sync may leave out. */
bool numbers_may_meet_in(const struct connector_table *t, const char *column);
/* max: the largest number that the key's column takes, and those that refer to
 * it. False: too few to part. */
bool numbers_of(const struct connector_table *t, uint64_t max,
		struct numbers *out);
/* Where the i-th range of this side begins, from 0; 0: there is none. */
uint64_t numbers_range(const struct numbers *n, uint32_t i);
/* Where a side's counter starts in a table that has yet to join its sync. It is
 * in one of the side's ranges of 32-bit keys. 0: the side has none. */
uint64_t numbers_first_key(uint32_t connection_id);
/* Is the next number of a sequence one of this side, with room behind it? */
bool numbers_is_own(const struct numbers *n, uint64_t next);
/* Releases up to feature version 3 ignored the columns that refer to a key, and
 * gave ranges of 64-bit keys. Is `from` the start of such a range of this side,
 * and the next number in it, with room that these columns hold? */
bool numbers_is_former(const struct numbers *n, uint64_t from, uint64_t next);
/* Where a server that goes on from the largest row begins; and is the next one
 * that it gives so good? */
uint64_t numbers_high(const struct numbers *n);
bool numbers_is_high(const struct numbers *n, uint64_t next);
/* Of a table with sites: where such a server goes on instead of at next, which
 * is not its own or has little room behind it. 0: it stays there. */
uint64_t numbers_renew(const struct numbers *n, uint64_t next);
/* A row with this number comes from another side, one of n_rows, to a target
 * that would go on behind it: where it goes on instead. 0: there, for what all
 * had before is nobody's, and where too few numbers are left none is passed
 * over. */
uint64_t numbers_above(const struct numbers *n, uint64_t number, size_t n_rows);

/* The number that a row brings to the target; 0: none. Also one that was
 * changed may be new there: it is written before its load has come. */
uint64_t numbers_in(const struct apply_row *row);

/* For people. */
#define NUMBERS_TEXT                                                                 \
	"each side generates its own key values, "                                   \
	"so new rows on two sides can get the same key and need a manual decision; " \
	"the setup script gives this side its own range of numbers"
/* Likewise, where there are none to be had. */
#define NUMBERS_FULL_TEXT                                                                \
	"each side generates its own key values, "                                       \
	"so new rows on two sides can get the same key and need a manual decision; "     \
	"the key, "                                                                      \
	"or a column that references it, has too few values left to split into ranges; " \
	"change it to bigint on all sides and apply the definition again"

/* Of n tables, of which this is the first: e says so. Returns n. */
int numbers_tell(const char *table, const char *text, int n, struct err *e);

#endif
