#include "cluster/replica/internal.h"

#include <stdlib.h>

#include "base/check.h"

/* What is kept for each peer. A peer need not be a member: our configuration
 * may be older than its own, or newer. So a record is made for whoever is
 * named, and goes when it holds nothing that must be remembered. */

struct peer *peers_get(struct replica *r, uint64_t id)
{
	for (size_t i = 0; i < r->n_peers; i++) {
		if (r->peers[i]->id == id)
			return r->peers[i];
	}
	struct peer *p = mem_zero(1, sizeof(*p));
	p->id = id;
	/* NOLINTNEXTLINE(bugprone-sizeof-expression) */
	r->peers = mem_grow(r->peers, (r->n_peers + 1) * sizeof(*r->peers));
	r->peers[r->n_peers++] = p;
	return p;
}

void peers_forget_progress(struct peer *p)
{
	p->feed = (struct feed){0};
	p->told_commit = 0;
	p->trip = (struct round_trip){0};
	p->pace = (struct replica_pace){0};
	p->commits_early = false;
	p->is_cut = false;
}

/* A quarantine is the owner's to lift. What was forwarded in this term must not
 * be taken again from a member that was removed and comes back. */
static bool is_worth_keeping(const struct replica *r, const struct peer *p)
{
	return guard_is_member(&r->raft, p->id) || p->is_quarantined ||
	       p->is_read_for || p->forwards.list[0].boot != 0;
}

void peers_sweep(struct replica *r)
{
	size_t n = 0;

	for (size_t i = 0; i < r->n_peers; i++) {
		struct peer *p = r->peers[i];

		CHECK(!p->outbox[0].frame && !p->outbox[1].frame);
		if (is_worth_keeping(r, p))
			r->peers[n++] = p;
		else
			free(p);
	}
	r->n_peers = n;
}

void peers_clear(struct replica *r)
{
	for (size_t i = 0; i < r->n_peers; i++)
		free(r->peers[i]);
	free(r->peers);
	r->peers = NULL;
	r->n_peers = 0;
}
