/* The tail is the last transactions that were captured from a primary but never
 * reached the standby that replaced it (docs/internals/design/gap.md).
 *
 * The log still has them, so each row in which the standby differs can be
 * decided individually. The other sides' version is newer if the row is in the
 * tail and has not been written on the standby since. Otherwise the standby's
 * version is newer.
 *
 * For example, the primary updates row 1 and fails, and an application then
 * updates row 2 on the standby. Row 1 is restored from the other sides, and row
 * 2 is sent to them.
 *
 * All functions run on the capture's thread. */
#ifndef NODE_TASK_RECONCILE_GAP_TAIL_H
#define NODE_TASK_RECONCILE_GAP_TAIL_H

#include "connectors/interface/capture.h"
#include "node/task/task.h"

/* -- tail_find.c: where it is ---------------------------------------------- */
/* The decoded Batch.tail. Its log indexes precede that batch. */
struct tail_place {
	uint64_t lost_after; /* the source lacks its batches after this */
	uint64_t cut_from;   /* start of an unfinished transaction, or 0 */
	/* Other sides' changes after this are applied to the source again. */
	uint64_t redone_after;
	uint64_t writer; /* capture_past */
	bool is_again;   /* likewise */
	bool is_old;     /* LIMIT_TAIL_DELETES_S */
	/* It was too large to be sent again in full, and the stream reports all
	 * later writes. So each row that the stream does not report is lost. */
	bool is_partial;
};
/* Decodes Batch.tail. Returns false if it is empty or malformed. */
bool tail_place_read(struct bytes tail, struct tail_place *out);

struct tail_question {
	const struct task_spec *spec;
	const struct task_ports *ports;
	struct capture_handle *handle;
	struct bytes position; /* at which the source cannot go on */
};
struct tail_answer {
	struct value_buf *position,
		*tail;                 /* of the batch that leaves the gap */
	struct change_writer *changes; /* likewise; empty before */
	uint64_t *n_changes;           /* that the source lacks */
};
/* As capture.leave_tail. */
int tail_find(const struct tail_question *q, const struct tail_answer *out,
	      struct err *e);
/* Is the source a standby that lost applied changes, has not confirmed any
 * since, and cannot get them again because the log no longer has them? */
bool tail_is_unrecoverable(const struct task_spec *spec,
			   const struct task_ports *ports);

/* -- tail_resend.c --------------------------------------------------------- */
/* Writes the tail's repeatable changes to out as TXN_LOST, in their original
 * order. Returns false if they do not fit in one batch or cannot be read. Then
 * out has at most the deletes and key changes. */
bool tail_again(const struct tail_question *q, const struct tail_place *place,
		struct change_writer *out);

/* -- tail.c: which rows are in it ------------------------------------------ */
struct gap_tail;

/* Reads the tail of the bidirectional tables that lost one, or returns NULL if
 * none did. If the log no longer has it, all their rows count as lost. */
struct gap_tail *tail_read(const struct task_spec *spec,
			   const struct task_ports *ports,
			   const struct capture_healing *tables, size_t n);
void tail_free(struct gap_tail *t); /* NULL is allowed */
uint64_t tail_writer(const struct gap_tail *t);

/* -- tail_judge.c ---------------------------------------------------------- */
/* Rewrites a poll's changes, and must see every poll. Rows that were looked up
 * become TXN_RESTORE if they are lost, and TXN_HEAL otherwise. A change to a
 * lost row is preceded by the lost version as TXN_LOST, so that the two
 * conflict. */
void tail_judge(struct gap_tail *t, struct change_writer *w);

#endif
