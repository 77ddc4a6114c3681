#include "node/rescue/moved.h"

#include "cluster/core/roster.h"
#include "cluster/replica/replica.h"
#include "cluster/wire/wire.h"
#include "node/rescue/stopped.h"

static void read_roster(const struct kv *kv, void *ctx)
{
	roster_read(kv, ctx);
}

/* At the address of the node file, or at that of the roster. */
static bool does_run(const struct node_config *cfg, const struct roster *roster,
		     uint64_t id)
{
	const struct roster_seat *seat = roster_find(roster, id);

	for (size_t i = 0; i < cfg->n_members; i++) {
		const struct config_address *at = &cfg->members[i].address;

		if (cfg->members[i].id == id)
			return wire_is_listening(at->host, at->port);
	}
	return seat && seat->host[0] &&
	       wire_is_listening(seat->host, seat->port);
}

static bool are_others_a_majority(struct stopped *s)
{
	struct replica_member members[LIMIT_NODES];
	struct state_point point;
	struct roster roster;
	size_t n_voters = 0, n_running = 0;

	state_point(s->state, &point);
	state_read(s->state, read_roster, &roster);
	const size_t n = replica_read_entry(point.conf, members);
	blob_unref(point.conf);
	for (size_t i = 0; i < n; i++) {
		if (members[i].role != REPLICA_VOTER)
			continue;
		n_voters++;
		n_running += members[i].id != s->cfg->id &&
			     does_run(s->cfg, &roster, members[i].id);
	}
	return n_running > n_voters / 2;
}

static int take_on(struct stopped *s, bool is_sure, FILE *say, struct err *e)
{
	const bool is_reborn = are_others_a_majority(s);

	stopped_say_last(s, say);
	(void)fputs(is_reborn
			    ? "A majority runs without it, and will admit it "
			      "anew: the copy may be of any age.\n"
			    : "No majority runs without it, so it counts as "
			      "the original. That is safe only if\nthe "
			      "original has not run since it was copied. If it "
			      "has, do not start this one:\ntake it on, and "
			      "found a new cluster with --recover.\n",
		    say);
	if (!is_sure) {
		(void)fputs("Nothing was changed. If the original will never "
			    "start again, add --yes.\n",
			    say);
		return 0;
	}
	if (store_dir_take_on(s->dir, is_reborn, e))
		return e->code;
	(void)fprintf(say, "%s is the data directory of %s now.\n",
		      s->cfg->data, s->cfg->name);
	return 0;
}

int moved_take_on(const struct node_config *cfg, bool is_sure, FILE *say,
		  struct err *e)
{
	struct stopped s;
	int rc = stopped_open_dir(&s, cfg, STOPPED_MAY_BE_COPY, e);

	if (rc == 0)
		rc = stopped_open_stores(&s, e);
	if (rc == 0)
		rc = take_on(&s, is_sure, say, e);
	stopped_close(&s);
	return rc;
}
