/* Spreads the voters over zones, one exchange at a time. An exchange keeps the
 * number of voters and makes the zones more even, so the exchanges end. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/members/membership.h"

static bool is_fit(const struct membership_fact *f)
{
	return f->is_up && f->is_admitted && f->is_caught_up && f->has_old_log;
}

static size_t count_voters(const struct membership *r, const char *const *zones,
			   const char *zone)
{
	size_t n = 0;

	for (size_t i = 0; i < r->n; i++)
		n += r->seats[i].want == MEMBERSHIP_VOTER &&
		     strcmp(zones[i], zone) == 0;
	return n;
}

bool membership_spread(struct membership *r,
		       const struct membership_fact *facts,
		       const char *const *zones)
{
	size_t voter = r->n, standby = r->n, most = 0, fewest = SIZE_MAX;

	CHECK(!membership_is_changing(r));
	for (size_t i = 0; i < r->n; i++) {
		const bool is_voter = r->seats[i].want == MEMBERSHIP_VOTER;
		const bool is_ready = zones[i][0] && is_fit(&facts[i]);
		const size_t n = count_voters(r, zones, zones[i]);

		if (is_voter && !is_ready)
			return false;
		if (!is_ready || r->seats[i].is_pinned)
			continue;
		/* Demoting a follower needs no leadership transfer. */
		if (is_voter &&
		    (n > most || (n == most && facts[voter].is_leader))) {
			voter = i;
			most = n;
		} else if (!is_voter && n < fewest) {
			standby = i;
			fewest = n;
		}
	}
	if (standby == r->n || most < fewest + 2)
		return false;
	r->seats[standby].want = MEMBERSHIP_VOTER;
	r->seats[voter].want = MEMBERSHIP_STANDBY;
	r->seats[standby].is_changing = r->seats[voter].is_changing = true;
	r->is_automatic = true;
	return true;
}

void membership_spread_cancel(struct membership *r)
{
	for (size_t i = 0; r->is_automatic && i < r->n; i++) {
		struct membership_seat *s = &r->seats[i];

		if (s->is_changing)
			s->want = s->want == MEMBERSHIP_VOTER
					  ? MEMBERSHIP_STANDBY
					  : MEMBERSHIP_VOTER;
	}
	r->is_automatic = false;
}
