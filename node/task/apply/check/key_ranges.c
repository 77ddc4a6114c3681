/* Checks that the target's sequences still generate values that no other side
 * does. Restoring a dump, TRUNCATE ... RESTART IDENTITY or a script can reset
 * them, which would otherwise go unnoticed until two keys collide. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/apply/check/internal.h"

enum {
	SEQUENCES_US = 5 * 1000 * 1000,
	/* A backlog postpones the check by at most this long. */
	SEQUENCES_BUSY_US = 30 * 1000 * 1000,
	SEQUENCES_BACKLOG = 16, /* more entries are a backlog */
	/* The check takes at most this fraction of the task's time. */
	SEQUENCES_SHARE = 50,
	/* After a gap, rows return, so it runs more often for a while. */
	SEQUENCES_GAP_US = 100 * 1000,
	SEQUENCES_RESYNC_US = 60 * 1000 * 1000,
};

static const char hint[] = "synodctl connection setup NAME --sql";

int sequences_step(struct apply *a, struct err *e)
{
	struct sequence_check *l = &a->check->sequences;
	const struct connector *c = a->spec->connector;
	int64_t from_us = apply_now(a);
	struct err why = {0};

	const bool is_resyncing =
		a->check->restored.gap_index &&
		from_us - a->check->restored.gap_us < SEQUENCES_RESYNC_US;
	const int64_t least_us = is_resyncing ? SEQUENCES_GAP_US : SEQUENCES_US;
	bool is_behind =
		!is_resyncing && apply_decided(a) > a->upto + SEQUENCES_BACKLOG;
	if (!c->apply.sql.check_key_ranges ||
	    (!is_resyncing && apply_defers_checks(a)) ||
	    from_us < l->due_us + (is_behind ? SEQUENCES_BUSY_US : 0))
		return 0;
	int n = c->apply.sql.check_key_ranges(a->handle, &why);
	int64_t now_us = apply_now(a);
	int64_t rest_us = (now_us - from_us) * SEQUENCES_SHARE;
	l->due_us = now_us + (rest_us > least_us ? rest_us : least_us);
	if (n < 0) {
		*e = why;
		return n;
	}
	if (n != l->n_reported || (n && strcmp(why.about.table, l->table) != 0))
		task_report(a->ports, n ? &why : NULL, n ? hint : NULL);
	l->n_reported = n;
	memcpy(l->table, why.about.table, sizeof l->table);
	return 0;
}

void sequences_reset(struct apply *a)
{
	a->check->sequences = (struct sequence_check){0};
}
