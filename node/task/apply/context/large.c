#include "node/task/apply/context/large.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/context/context.h"

void large_clear(struct apply *a)
{
	a->large = (struct large){.serial = a->large.serial + 1};
	stall_note_restart(&a->stall);
	group_begin(&a->group, a->upto);
}

void large_start(struct apply *a, uint64_t end)
{
	a->large.is_on = true;
	a->large.end = end;
	a->large.from_us = apply_now(a);
	a->converted_us = 0;
	group_begin(&a->group, a->upto);
}

/* Later rows must be looked up again, because their keys may now have dead
 * letters. */
void large_rolled_back(struct apply *a)
{
	a->large.is_rolled_back = true;
	a->large.has_begun = false;
	a->large.looked = a->group.at;
}

void large_retry_piece(struct apply *a, const struct apply_rejects *rejects)
{
	if (a->large.has_begun && rejects->is_still_open)
		a->large.looked = a->group.at;
	else if (a->large.is_on)
		large_rolled_back(a);
}

/* Translated references take several calls for one piece. */
bool large_may_keep_pieces(const struct apply *a)
{
	return a->large.has_begun && !a->translate &&
	       a->spec->connector->traits.undoes_calls;
}

bool large_check_pieces(struct apply *a)
{
	if (!a->large.is_on || a->large.is_checked)
		return false;
	a->large.is_checked = true;
	large_rolled_back(a);
	return true;
}

bool large_give_up(struct apply *a, const struct err *why)
{
	struct large *l = &a->large;

	if (!l->is_on || l->is_all_refused)
		return false;
	/* So many dead letters would leave no room for any others. */
	if (l->n_rows > LIMIT_LETTERS / 4 * 3) {
		a->cut_upto = l->end;
		large_clear(a);
		return true;
	}
	l->is_all_refused = l->is_refused;
	l->is_refused = true;
	snprintf(l->why, sizeof l->why, "%s", why->text);
	large_rolled_back(a);
	return true;
}

int large_reject_rows(struct apply *a, size_t n, struct apply_rejects *rejects)
{
	if (!a->large.is_refused || n == 0)
		return 0;
	rejects->list = mem_grow(rejects->list, n * sizeof *rejects->list);
	for (size_t i = 0; i < n; i++) {
		if (!a->large.is_all_refused && !a->sent[i].is_cut)
			continue;
		struct apply_reject *r = &rejects->list[rejects->n++];
		*r = (struct apply_reject){.row = i, .code = ERR_RULE};
		snprintf(r->text, sizeof r->text, "%s", a->large.why);
	}
	return rejects->n ? ERR_DATA : 0;
}
