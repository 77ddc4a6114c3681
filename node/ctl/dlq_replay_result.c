/* A replay is an entry of the log, and the targets come to it later. What they
 * refuse there is a new letter of that entry. */
#include "node/ctl/dlq.h"

#include <inttypes.h>
#include <time.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "node/ctl/pages.h"

enum {
	/* For a target to write, and to say how far it is. */
	WAIT_US = 4 * LIMIT_CHECKPOINT_MS * 1000,
	LOOK_NS = 100 * 1000 * 1000,
};

struct found {
	bool is_tried;
	uint64_t n_refused;
	char first[DLQ_TEXT_MAX]; /* of those */
};

int dlq_fate_begin(struct ctl *c, struct dlq_fate *f)
{
	Synod__Admin__LettersRequest body;

	synod__admin__letters_request__init(&body);
	body.newest = 1;
	int rc = pages_ask_letters(c, &body);
	const Synod__Admin__LettersResponse *page =
		rc ? NULL : c->response->letters;

	if (page && page->n_letters)
		f->newest_id = page->letters[page->n_letters - 1]->id;
	return rc;
}

void dlq_fate_add(struct dlq_fate *f, uint64_t index)
{
	if (!index)
		return;
	f->entries = mem_grow(f->entries, (f->n_entries + 1) * sizeof index);
	f->entries[f->n_entries++] = index;
}

/* A node of an earlier version passes over what it is asked for. */
static void take_letter(const struct dlq_fate *f,
			const Synod__Admin__LetterInfo *l, struct found *out)
{
	size_t i = 0;

	while (i < f->n_entries && f->entries[i] != l->index)
		i++;
	if (i == f->n_entries || l->behind_id || out->n_refused++)
		return;
	phrase_add(out->first, sizeof out->first,
		   "dead letter %" PRIu64 ": %.300s", l->id, l->text);
}

static int look(struct ctl *c, const struct dlq_fate *f, struct found *out)
{
	Synod__Admin__LettersRequest body;

	synod__admin__letters_request__init(&body);
	*out = (struct found){.is_tried = true};
	body.replays = f->entries;
	body.n_replays = f->n_entries;
	body.from_id = f->newest_id + 1;
	while (body.from_id) {
		int rc = pages_ask_letters(c, &body);
		if (rc) {
			out->is_tried = false;
			return rc;
		}
		const Synod__Admin__LettersResponse *page =
			c->response->letters;

		out->is_tried &= page->is_tried != 0;
		for (size_t i = 0; i < page->n_letters; i++)
			take_letter(f, page->letters[i], out);
		body.from_id = page->next_id > body.from_id ? page->next_id : 0;
	}
	return 0;
}

void dlq_fate_tell(struct ctl *c, const struct dlq_fate *f)
{
	const int64_t until_us = thread_now_us() + WAIT_US;
	const struct ctl_failure before = c->failure;
	char text[2 * DLQ_TEXT_MAX] = "";
	struct found found;

	if (f->n_entries == 0)
		return;
	while (!look(c, f, &found) && !found.is_tried &&
	       thread_now_us() < until_us)
		nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
	c->failure = before;
	const char *fate = found.n_refused  ? "refused again"
			   : found.is_tried ? "written"
					    : "queued";

	if (found.n_refused)
		phrase_add(text, sizeof text, "%" PRIu64 " row%s%s; see %s",
			   found.n_refused, found.n_refused == 1 ? "" : "s",
			   found.is_tried ? "" : " so far", found.first);
	else
		phrase_add(
			text, sizeof text, "%s",
			found.is_tried
				? "the target accepted all replayed changes"
				: "the target has not applied the changes yet; "
				  "run synodctl status to see whether it is paused or down");
	output_summary(&c->output, "fate", json_string(fate));
	output_summary(&c->output, "fate_text", output_string(text));
	ctl_note(c, "%s: %s",
		 found.n_refused ? "replayed, but rejected again" : fate, text);
}
