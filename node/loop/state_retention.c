#include "node/loop/state_retention.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "cluster/core/control/control.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/ledger/conflict/expire.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/node.h"
#include "proto/level.h"

enum { TURN_US = 200 * 1000, REPORT_US = 30 * 60 * 1000 * 1000 };
/* Rows of a few kilobytes take twice their size in the state, so the two
 * journals can fill about three quarters of it. So can the dead-letter queue
 * with its reserve. */
enum { REPAIRS_DIVISOR = 4, CONFLICTS_DIVISOR = 8, LETTERS_DIVISOR = 8 };
enum { SLACK_DIVISOR = 32 };

struct survey {
	uint64_t quota;
	uint64_t low_index; /* of the apply tasks */
	bool is_half_full, sets_limits;
	Synod__Command__Tidy tidy; /* what needs to be done */
};

static void survey_state(const struct kv *kv, void *ctx)
{
	struct survey *s = ctx;
	struct outcome_archive archive = {0};
	uint64_t limit = s->quota / REPAIRS_DIVISOR;

	if (s->is_half_full && outcome_archive_get(kv, &archive))
		s->tidy.trims_archive = archive.bytes > 0;
	if (!s->sets_limits)
		return;
	if (limit > LIMIT_REPAIR_JOURNAL_BYTES)
		limit = LIMIT_REPAIR_JOURNAL_BYTES;
	if (limit != repair_journal_limit(kv))
		s->tidy.journal_bytes = limit;
	limit = s->quota / LETTERS_DIVISOR;
	if (limit > LIMIT_LETTERS_BYTES)
		limit = LIMIT_LETTERS_BYTES;
	if (limit != ledger_letter_limit(kv))
		s->tidy.letter_bytes = limit;
	if (!s->is_half_full)
		return;
	s->tidy.conflicts_kept =
		journal_count_fitting(kv, s->quota / CONFLICTS_DIVISOR);
	s->tidy.floor = control_find_fitting_floor(kv, s->low_index,
						   s->quota / SLACK_DIVISOR);
}

static void report_conflicts(struct node *n, uint32_t n_kept, int64_t now_us)
{
	char text[192];

	if (now_us < n->state_retention.next_report_us)
		return;
	n->state_retention.next_report_us = now_us + REPORT_US;
	log_event(LOG_WARN, "conflicts_trimmed", "kept=%" PRIu32, n_kept);
	snprintf(text, sizeof text,
		 "the cluster state is half full, so only the last %" PRIu32
		 " resolved conflicts are kept; "
		 "to keep more, run synodctl limit set state SIZE",
		 n_kept);
	runner_say(&n->run, "conflicts_trimmed", text);
}

void state_retention_turn(struct node *n, uint64_t low_index, int64_t now_us)
{
	size_t used = 0, quota = 0;

	if (now_us < n->state_retention.next_us || !n->ground.view.leader_id)
		return;
	n->state_retention.next_us = now_us + TURN_US;
	state_bytes(n->ground.state, &used, &quota);
	struct survey s = {
		.quota = quota,
		.low_index = low_index,
		.is_half_full = used > quota / 2,
		.sets_limits = n->ground.view.state == REPLICA_LEADER &&
			       n->ground.members.level >= LEVEL_JOURNAL_LIMIT,
		.tidy = SYNOD__COMMAND__TIDY__INIT};

	if (s.is_half_full || s.sets_limits)
		state_read(n->ground.state, survey_state, &s);
	if (s.tidy.conflicts_kept)
		report_conflicts(n, s.tidy.conflicts_kept, now_us);
	if (s.tidy.trims_archive || s.tidy.journal_bytes ||
	    s.tidy.letter_bytes || s.tidy.conflicts_kept || s.tidy.floor)
		(void)runner_tell(&n->run, &s.tidy.base);
}
