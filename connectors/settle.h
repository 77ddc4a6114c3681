/* Settle: the rows of a group one by one, where a constraint stops some. Whom
 * it stops is tried again behind the others: what it refers to, or what refers
 * to it, may come later, and so may the change that gives up the value that it
 * wants. What is left then may refer to each other, or exchange their values.
 * What is bound to an earlier row keeps its place behind it (bonds.h).
 *
 * Pure, but for what the caller does; one thread. */
#ifndef CONNECTORS_SETTLE_H
#define CONNECTORS_SETTLE_H

#include "connectors/refs.h"

/* What stops a row for now. */
enum settle_stop {
	SETTLE_WAITS = 1,  /* a foreign key */
	SETTLE_WANTS_VALUE /* that another row has */
};

struct settle {
	void *ctx;
	const struct apply_group *g;
	const struct refs_key *keys;
	size_t n_keys;
	/* Write row i. enum settle_stop: another row stops it (never when
	 * is_last); 0: it is written, or the caller has noted why not. */
	int (*write)(void *ctx, size_t i, bool is_last, struct err *e);
	/* Write *n rows from this one on at once, as far as nothing stops one:
	 * *n of them are. NULL: one by one is as good. */
	int (*run)(void *ctx, size_t first, size_t *n, struct err *e);
	/* Others wait for what was locked, and some rows are refused: the rest
	 * is looked at next time. NULL: never. */
	bool (*is_enough)(void *ctx);
	/* These, which insert, at once. 1: done; 0: they cannot be. */
	int (*join)(void *ctx, const size_t *rows, size_t n, struct err *e);
	/* What the target has in place of row i lets go of its unique values,
	 * until the row is written. */
	int (*yield)(void *ctx, size_t i, struct err *e);
};
int settle_rows(const struct settle *s, struct err *e);
/* What was told of a row that had yielded is not what it is. Everybody has his
 * values again: tell each anew. there() says what the system has of a row, by
 * its key, and nothing if it has none (then it was of the group). */
int settle_tell_again(const struct apply_group *g,
		      struct apply_rejects *rejects,
		      int (*there)(void *ctx, const struct apply_row *row,
				   struct value_buf *out, struct err *e),
		      void *ctx, struct err *e);

#endif
