/* The end of a repair. A row may wait as a dead letter for a parent or a unique
 * value that the repair provides later, and older dead letters may be released
 * by it. The verification that follows the repair does not wait for either. */
#include <inttypes.h>
#include <string.h>

#include "base/shell.h"
#include "node/ctl/pages.h"
#include "node/ctl/reconcile/repair.h"

static bool is_letter_awaited(const struct reconcile_tables *t,
			      const Synod__Admin__LetterInfo *l)
{
	static const int codes[] = {ERR_NOTFOUND, ERR_EXISTS, ERR_BUSY,
				    ERR_REFERRED};
	bool is_waiting = false;

	for (size_t i = 0; i < N_OF(codes) && !l->behind_id; i++)
		is_waiting |= strcmp(l->code, err_name(codes[i])) == 0;
	for (size_t i = 0; is_waiting && i < t->n; i++)
		if (strcmp(t->list[i].state->table, l->table) == 0)
			return parity_differing(t->list[i].state) > 0;
	return false;
}

static int count_awaited_letters(struct repair *r,
				 const struct reconcile_tables *t,
				 uint64_t *out)
{
	Synod__Admin__LettersRequest body;
	uint64_t n = 0;

	synod__admin__letters_request__init(&body);
	body.sync = r->body.sync;
	do {
		const int rc = pages_ask_letters(r->c, &body);

		if (rc)
			return rc;
		const Synod__Admin__LettersResponse *page =
			r->c->response->letters;

		for (size_t i = 0; i < page->n_letters; i++)
			n += is_letter_awaited(t, page->letters[i]);
		body.from_id = page->next_id;
	} while (body.from_id);
	*out = n;
	return 0;
}

int repair_settle(struct repair *r, struct reconcile_scope *s)
{
	uint64_t n = 0, n_least = UINT64_MAX;
	int64_t since_ms = 0;

	do {
		const int rc = count_awaited_letters(r, &s->tables, &n);

		if (rc)
			return rc;
		if (n < n_least) {
			n_least = n;
			since_ms = reconcile_steady_ms();
		}
	} while (n && reconcile_steady_ms() - since_ms < LETTERS_PATIENCE_MS &&
		 !stop_wait(&r->stop, LETTERS_POLL_MS));
	if (n)
		ctl_note(
			r->c,
			"%" PRIu64 " dead letter%s for other rows; "
			"see synodctl dlq list %s. "
			"A repair deletes no row that is still referenced, so if extra rows reference each other, "
			"clear one of those references or delete the rows on that side",
			n, n == 1 ? " waits" : "s wait", SHELL_Q(r->body.sync));
	/* Even if none was seen: the last one may have just been replayed. */
	return reconcile_verify(r->c, &r->stop, s, 0);
}
