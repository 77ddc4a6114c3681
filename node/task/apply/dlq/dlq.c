#include "node/task/apply/dlq/dlq.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/task/apply/dlq/internal.h"

enum { IGNORED_ATTEMPTS_MAX = 5 };

void dlq_stage_new(struct apply *a)
{
	a->dlq = mem_zero(1, sizeof *a->dlq);
}

void dlq_stage_open(struct apply *a)
{
	CHECK(!dlq_has_proposals(a));
	auto_replay_begin(&a->dlq->auto_replay);
}

void dlq_stage_fate(struct apply *a, const struct task_fate *fate)
{
	proposal_fate(&a->dlq->auto_replay.replay, fate);
	for (size_t i = 0; i < a->dlq->letters.n; i++)
		proposal_fate(&a->dlq->letters.list[i].proposal, fate);
}

void dlq_stage_free(struct apply *a)
{
	dlq_clear(a);
	free(a->dlq->letters.list);
	free(a->dlq->letters.replays);
	free(a->dlq->notices.table_ids);
	retry_sample_free(&a->dlq->auto_replay.backoff);
	free(a->dlq);
}

void dlq_stage_assert(const struct apply *a)
{
	const struct dlq_entries *l = &a->dlq->letters;
	size_t n_done = 0;

	for (size_t i = 0; i < l->n; i++) {
		const bool is_done = l->list[i].proposal.state == PROPOSAL_DONE;

		CHECK(is_done || l->list[i].row < a->group.n_complete);
		n_done += is_done;
	}
	CHECK(n_done == l->n_done);
}

void dlq_clear(struct apply *a)
{
	struct dlq_entries *l = &a->dlq->letters;

	for (size_t i = 0; i < l->n; i++) {
		value_buf_free(&l->list[i].existing);
		value_buf_free(&l->list[i].result);
		cargo_list_free(&l->list[i].cargo);
	}
	l->n = 0;
	l->n_done = 0;
}

bool dlq_is_pending(const struct apply *a)
{
	return a->dlq->letters.n > a->dlq->letters.n_done;
}

bool dlq_has_proposals(const struct apply *a)
{
	return a->dlq->letters.n > 0;
}

int dlq_check_capacity(struct apply *a, const char *why, struct err *e)
{
	if (a->dlq->letters.n_ignored < IGNORED_ATTEMPTS_MAX)
		return 0;
	a->dlq->letters.n_ignored = 0;
	auto_replay_look_ahead(a);
	*e = (struct err){0};
	return err_set(
		e, ERR_LIMIT,
		"%s, but the dead-letter queue accepts no more entries; "
		"correct their rows at the source, replay or discard some (synodctl dlq list), "
		"or raise limits.state if they take an eighth of it",
		why);
}

void dlq_written(struct apply *a, uint64_t n)
{
	a->dlq->letters.n_ignored = 0;
	if (n)
		auto_replay_note_write(a);
}
