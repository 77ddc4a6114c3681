/* Validates an operator's request and computes the resulting membership. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/members/membership.h"

enum { NAMES_BYTES = 128 };

struct membership_draft {
	struct membership r;
	struct membership_fact facts[LIMIT_NODES];
};

static struct membership_seat *find_seat(struct membership_draft *d,
					 uint64_t id)
{
	const struct membership_seat *s = membership_find(&d->r, id);

	return s ? &d->r.seats[s - d->r.seats] : NULL;
}

static void set_pinned(struct membership_draft *d, uint64_t id, bool is_pinned)
{
	struct membership_seat *s = find_seat(d, id);

	CHECK(s);
	s->is_pinned = is_pinned;
}

static int refuse_unknown(struct err *e)
{
	return err_set(e, ERR_NOTFOUND,
		       "no member has this name; see synodctl node list");
}

/* While a change is under way, wishes are about its members only. */
static int check_turn(const struct membership_draft *d,
		      const struct membership_seat *about, struct err *e)
{
	const struct membership_seat *other = NULL;

	if (about && about->is_changing)
		return 0;
	for (size_t i = 0; i < d->r.n; i++) {
		if (d->r.seats[i].is_changing && (!other || !other->is_new))
			other = &d->r.seats[i];
	}
	if (!other)
		return 0;
	return err_set(e, ERR_REFUSED,
		       "a membership change for %s is still in progress; "
		       "wait for it, or cancel it with `synodctl node %s %s`",
		       other->name,
		       other->is_new                     ? "remove"
		       : other->want == MEMBERSHIP_VOTER ? "demote"
							 : "promote",
		       other->name);
}

/* A member takes its port and the next one. */
static int check_address(const struct membership_draft *d,
			 const struct membership_seat *who, struct err *e)
{
	for (size_t i = 0; i < d->r.n; i++) {
		const struct membership_seat *s = &d->r.seats[i];

		if (s->id != who->id && strcmp(s->host, who->host) == 0 &&
		    s->port + 1 >= who->port && who->port + 1 >= s->port)
			return err_set(
				e, ERR_EXISTS,
				"%s already uses ports %u and %u on that host; "
				"choose other ports, or remove that member first",
				s->name, s->port, s->port + 1U);
	}
	return 0;
}

static int seat_new(struct membership_draft *d,
		    const struct membership_seat *who,
		    enum membership_role want, struct err *e)
{
	if (check_turn(d, NULL, e) || check_address(d, who, e))
		return e->code;
	if (d->r.n == LIMIT_NODES)
		return err_set(
			e, ERR_LIMIT,
			"a cluster can have at most %d members, even temporarily; "
			"remove one first",
			LIMIT_NODES);
	struct membership_seat *s = &d->r.seats[d->r.n];
	*s = *who;
	s->want = want;
	s->is_changing = s->is_new = true;
	d->facts[d->r.n++] = (struct membership_fact){.role = MEMBERSHIP_GONE};
	return 0;
}

/* An address is no change: it can be corrected at any time. */
static int seat_move(struct membership_draft *d, struct membership_seat *s,
		     const struct membership_seat *who, struct err *e)
{
	if (check_address(d, who, e))
		return e->code;
	memcpy(s->host, who->host, sizeof(s->host));
	s->port = who->port;
	return 0;
}

static int wish_add(struct membership_draft *d, const struct membership_wish *w,
		    struct err *e)
{
	struct membership_seat *s = find_seat(d, w->who.id);

	if (!s)
		return seat_new(d, &w->who, w->who.want, e);
	if (s->want == MEMBERSHIP_GONE)
		return err_set(
			e, ERR_REFUSED,
			"%s is being removed; "
			"wait for the removal, or cancel it with `synodctl node promote %s`",
			s->name, s->name);
	if (w->who.want == MEMBERSHIP_STANDBY && s->want != MEMBERSHIP_STANDBY)
		return err_set(
			e, ERR_EXISTS,
			"%s is a voter; "
			"to make it a standby, run `synodctl node demote %s`",
			s->name, s->name);
	return seat_move(d, s, &w->who, e);
}

static int wish_replace(struct membership_draft *d,
			const struct membership_wish *w, struct err *e)
{
	struct membership_seat *old = find_seat(d, w->old_id);
	struct membership_seat *s = find_seat(d, w->who.id);

	if (!old)
		return refuse_unknown(e);
	if (s && s->is_new && old->want == MEMBERSHIP_GONE)
		return seat_move(d, s, &w->who, e); /* asked once more */
	if (s == old)
		return err_set(
			e, ERR_EXISTS,
			"%s cannot be replaced by a node of the same name; "
			"to change its address, run `synodctl node add %s HOST:PORT`; "
			"if its data is lost, follow \"Rebuild a node\" in docs/operations/members.md",
			s->name, s->name);
	if (s)
		return err_set(
			e, ERR_EXISTS,
			"%s is already a member, so %s was not replaced; "
			"name a new node, or run `synodctl node remove %s`",
			s->name, old->name, old->name);
	if (seat_new(d, &w->who, old->want, e))
		return e->code;
	set_pinned(d, w->who.id, old->is_pinned);
	old->want = MEMBERSHIP_GONE;
	old->is_changing = true;
	return 0;
}

/* To remove the new one of a replacement takes all of it back. */
static void keep_replaced(struct membership_draft *d, enum membership_role role)
{
	for (size_t i = 0; i < d->r.n; i++) {
		if (d->r.seats[i].want == MEMBERSHIP_GONE)
			d->r.seats[i].want = role;
	}
}

static int wish_role(struct membership_draft *d, uint64_t id,
		     enum membership_role want, struct err *e)
{
	struct membership_seat *s = find_seat(d, id);

	if (!s)
		return refuse_unknown(e);
	if (check_turn(d, s, e))
		return e->code;
	if (s->want == want)
		return 0;
	if (want == MEMBERSHIP_GONE && s->is_new)
		keep_replaced(d, s->want);
	s->want = want;
	s->is_changing = true;
	return 0;
}

static int wish_pinned_role(struct membership_draft *d,
			    const struct membership_wish *w,
			    enum membership_role want, struct err *e)
{
	if (wish_role(d, w->who.id, want, e))
		return e->code;
	set_pinned(d, w->who.id, w->pins);
	return 0;
}

/* Who gets its vote does so only once it is up. */
static int check_quorum(const struct membership_draft *d,
			const struct membership_wish *w, struct err *e)
{
	char missing[NAMES_BYTES] = "";
	size_t n = 0, n_up = 0;

	for (size_t i = 0; i < d->r.n; i++) {
		const struct membership_fact *f = &d->facts[i];

		if (d->r.seats[i].want != MEMBERSHIP_VOTER)
			continue;
		n++;
		if (f->role != MEMBERSHIP_VOTER || (f->is_up && f->is_admitted))
			n_up++;
		else
			phrase_add(missing, sizeof(missing), "%s%s",
				   missing[0] ? ", " : "", d->r.seats[i].name);
	}
	if (n == 0)
		return err_set(e, ERR_INVALID,
			       "a cluster needs at least one voter; "
			       "add or promote another one first");
	if (n_up * 2 > n || w->is_forced)
		return 0;
	return err_set(
		e, ERR_REFUSED,
		"the cluster would lose its quorum: only %zu of %zu voters would be up (down: %s); "
		"start or remove those first, or use --force",
		n_up, n, missing);
}

static int take_wish(struct membership_draft *d,
		     const struct membership_wish *w, struct err *e)
{
	switch (w->verb) {
	case MEMBERSHIP_ADD:
		return wish_add(d, w, e);
	case MEMBERSHIP_REPLACE:
		return wish_replace(d, w, e);
	case MEMBERSHIP_REMOVE:
		return wish_role(d, w->who.id, MEMBERSHIP_GONE, e);
	case MEMBERSHIP_PROMOTE:
		return wish_pinned_role(d, w, MEMBERSHIP_VOTER, e);
	default:
		return wish_pinned_role(d, w, MEMBERSHIP_STANDBY, e);
	}
}

int membership_wish(struct membership *r, const struct membership_fact *facts,
		    const struct membership_wish *wish, struct err *e)
{
	struct membership_draft d = {.r = *r};
	struct err why = {0};

	memcpy(d.facts, facts, r->n * sizeof(facts[0]));
	/* Half of an exchange would change the number of voters. */
	membership_spread_cancel(&d.r);
	if (take_wish(&d, wish, &why) || check_quorum(&d, wish, &why))
		return err_set(e, why.code, "%s", why.text);
	d.r.is_forced = wish->is_forced;
	*r = d.r;
	return 0;
}
