/* What a discard loses, by the rules of ledger/dead_letter/replay.c. */
#include "node/ctl/dlq.h"

#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"

struct dlq_row {
	uint64_t first_id, n_letters, n_named;
	bool is_rest_written;
};

void dlq_loss_add(struct dlq_loss *loss, const Synod__Admin__LetterInfo *l)
{
	/* A row that its source cannot tell is a letter beside those of the
	 * row; a node of an earlier version tells nothing of these. */
	const uint64_t first_id = l->first_id ? l->first_id : l->id;
	const bool is_beside = !l->first_id || strcmp(l->op, "unread") == 0;
	size_t i = 0;

	while (i < loss->n_rows && loss->rows[i].first_id != first_id)
		i++;
	if (i == loss->n_rows) {
		loss->rows = mem_grow(loss->rows,
				      ++loss->n_rows * sizeof *loss->rows);
		loss->rows[i] = (struct dlq_row){.first_id = first_id,
						 .n_letters = l->n_of_row};
	}
	struct dlq_row *row = &loss->rows[i];

	row->n_letters += is_beside;
	row->n_named += row->n_named < row->n_letters;
	row->is_rest_written |= l->takes_each && l->id == l->first_id;
}

static void tell_lost(uint64_t n, char text[DLQ_TEXT_MAX])
{
	text[0] = '\0';
	phrase_add(text, DLQ_TEXT_MAX, "%" PRIu64 " %s never reach the target",
		   n, n == 1 ? "dead letter will" : "dead letters will");
}

static void tell_difference(char text[DLQ_TEXT_MAX])
{
	phrase_add(
		text, DLQ_TEXT_MAX,
		". The target will differ until the row is changed again or a repair or resynchronization rewrites it.");
}

void dlq_loss_tell(const struct dlq_loss *loss, char text[DLQ_TEXT_MAX])
{
	uint64_t n_named = 0, n_along = 0, n_written = 0;

	for (size_t i = 0; i < loss->n_rows; i++) {
		const struct dlq_row *row = &loss->rows[i];

		n_named += row->n_named;
		*(row->is_rest_written ? &n_written : &n_along) +=
			row->n_letters - row->n_named;
	}
	tell_lost(n_named + n_along, text);
	if (n_along)
		phrase_add(text, DLQ_TEXT_MAX,
			   ", including %" PRIu64 " more of the same row",
			   n_along);
	if (n_written)
		phrase_add(text, DLQ_TEXT_MAX,
			   "; %" PRIu64 " later %s be written now", n_written,
			   n_written == 1 ? "change will" : "changes will");
	if (n_written && !n_along && loss->n_rows == 1)
		phrase_add(text, DLQ_TEXT_MAX, ".");
	else
		tell_difference(text);
}

void dlq_loss_tell_all(uint64_t n, char text[DLQ_TEXT_MAX])
{
	tell_lost(n, text);
	tell_difference(text);
}
