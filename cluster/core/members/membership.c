#include "cluster/core/members/membership.h"

const struct membership_seat *membership_find(const struct membership *r,
					      uint64_t id)
{
	for (size_t i = 0; i < r->n; i++) {
		if (r->seats[i].id == id)
			return &r->seats[i];
	}
	return NULL;
}

bool membership_is_changing(const struct membership *r)
{
	for (size_t i = 0; i < r->n; i++) {
		if (r->seats[i].is_changing)
			return true;
	}
	return false;
}

void membership_settle(struct membership *r)
{
	size_t n = 0;

	for (size_t i = 0; i < r->n; i++) {
		struct membership_seat seat = r->seats[i];

		seat.is_changing = seat.is_new = false;
		if (seat.want != MEMBERSHIP_GONE)
			r->seats[n++] = seat;
	}
	r->n = n;
	r->is_forced = r->is_automatic = false;
}

/* -- steps ----------------------------------------------------------------- */
/* What a member lacks before the others may rely on it. */
static enum membership_step_kind find_lack(const struct membership_fact *f)
{
	if (!f->is_up)
		return MEMBERSHIP_WAIT_START;
	if (!f->is_admitted)
		return MEMBERSHIP_WAIT_ADMISSION;
	if (!f->is_caught_up)
		return MEMBERSHIP_WAIT_LOG;
	return f->has_old_log ? MEMBERSHIP_STEP_NONE : MEMBERSHIP_WAIT_OLD_LOG;
}

static enum membership_step_kind step_in(const struct membership_seat *s,
					 const struct membership_fact *f)
{
	bool lacks_vote =
		s->want == MEMBERSHIP_VOTER && f->role != MEMBERSHIP_VOTER;

	if (!s->is_changing || s->want == MEMBERSHIP_GONE)
		return MEMBERSHIP_STEP_NONE;
	if (f->role == MEMBERSHIP_GONE)
		return MEMBERSHIP_STEP_ADD;
	if (lacks_vote)
		return find_lack(f) ? find_lack(f) : MEMBERSHIP_STEP_PROMOTE;
	/* One that votes already is not waited for: it may have died. */
	return s->is_new && f->role != MEMBERSHIP_VOTER ? find_lack(f)
							: MEMBERSHIP_STEP_NONE;
}

/* The other voters: are enough of them fit, and who of them can lead? */
struct others {
	size_t n, n_fit;
	size_t heir;
};

static struct others count_others(const struct membership *r,
				  const struct membership_fact *facts,
				  size_t seat)
{
	struct others o = {.heir = r->n};

	for (size_t i = 0; i < r->n; i++) {
		if (i == seat || facts[i].role != MEMBERSHIP_VOTER)
			continue;
		o.n++;
		if (find_lack(&facts[i]))
			continue;
		o.n_fit++;
		/* A new one is likely to stay when all hosts are replaced. */
		if (r->seats[i].want == MEMBERSHIP_VOTER &&
		    (o.heir == r->n || r->seats[i].is_new))
			o.heir = i;
	}
	return o;
}

static struct membership_step step_out(const struct membership *r,
				       const struct membership_fact *facts,
				       size_t seat)
{
	const struct membership_seat *s = &r->seats[seat];
	const struct membership_fact *f = &facts[seat];
	struct others o = count_others(r, facts, seat);
	bool is_leaving = s->want == MEMBERSHIP_GONE;
	struct membership_step step = {.seat = seat, .heir = o.heir};

	if (!s->is_changing || s->want == MEMBERSHIP_VOTER ||
	    s->want == f->role)
		return step;
	if (is_leaving && f->is_up && f->has_tasks && !r->is_forced)
		step.kind = MEMBERSHIP_WAIT_TASKS;
	else if (is_leaving && f->is_up && f->has_sole_secret && !r->is_forced)
		step.kind = MEMBERSHIP_WAIT_SECRETS;
	else if (f->role == MEMBERSHIP_VOTER && o.n_fit * 2 <= o.n &&
		 !r->is_forced)
		step.kind = MEMBERSHIP_WAIT_QUORUM;
	else if (f->is_leader)
		step.kind = o.heir < r->n ? MEMBERSHIP_STEP_HAND_OVER
					  : MEMBERSHIP_WAIT_QUORUM;
	else
		step.kind = is_leaving ? MEMBERSHIP_STEP_REMOVE
				       : MEMBERSHIP_STEP_DEMOTE;
	return step;
}

/* Who comes is first: so the old one of a replacement goes only when the new
 * one has its place. */
struct membership_step membership_step(const struct membership *r,
				       const struct membership_fact *facts)
{
	if (!membership_is_changing(r))
		return (struct membership_step){.kind = MEMBERSHIP_STEP_NONE};
	for (size_t i = 0; i < r->n; i++) {
		const struct membership_seat *s = &r->seats[i];
		enum membership_step_kind kind = step_in(s, &facts[i]);

		/* An exchange must neither wait for a node that is down, nor
		 * demote a healthy voter in its favor. */
		if (r->is_automatic && s->is_changing &&
		    s->want == MEMBERSHIP_VOTER && !facts[i].is_up)
			kind = MEMBERSHIP_STEP_CANCEL;
		if (kind)
			return (struct membership_step){.kind = kind,
							.seat = i};
	}
	for (size_t i = 0; i < r->n; i++) {
		struct membership_step step = step_out(r, facts, i);

		if (step.kind)
			return step;
	}
	return (struct membership_step){.kind = MEMBERSHIP_STEP_SETTLE};
}
