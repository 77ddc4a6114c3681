#include "node/ctl/health_zones.h"

#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"

static bool is_voter(const struct view_node *n)
{
	return strcmp(n->role, "voter") == 0;
}

static bool is_in_zone(const struct view_node *n, const char *zone)
{
	return strcmp(n->status->zone, zone) == 0;
}

static size_t count_in_zone(const struct view *v, const char *zone,
			    bool is_reachable_only)
{
	size_t n = 0;

	for (size_t i = 0; i < v->n_nodes; i++)
		n += is_voter(&v->nodes[i]) && is_in_zone(&v->nodes[i], zone) &&
		     (!is_reachable_only || view_is_reachable(&v->nodes[i]));
	return n;
}

/* Of several, one whose role is not pinned. NULL: none. */
static const struct view_node *find_voter(const struct view *v,
					  const char *zone)
{
	const struct view_node *found = NULL;

	for (size_t i = 0; i < v->n_nodes; i++)
		if (is_voter(&v->nodes[i]) && is_in_zone(&v->nodes[i], zone) &&
		    (!found || found->status->is_role_pinned))
			found = &v->nodes[i];
	return found;
}

/* Likewise a standby whose zone has at least two voters fewer. */
static const struct view_node *find_standby(const struct view *v,
					    size_t n_voters)
{
	const struct view_node *found = NULL;

	for (size_t i = 0; i < v->n_nodes; i++) {
		const struct view_node *n = &v->nodes[i];

		if (strcmp(n->role, "standby") == 0 && n->status->zone[0] &&
		    view_is_reachable(n) &&
		    count_in_zone(v, n->status->zone, false) + 2 <= n_voters &&
		    (!found || found->status->is_role_pinned))
			found = n;
	}
	return found;
}

static void warn_of_zone(struct health *h, const struct view *v,
			 const char *zone)
{
	const size_t n = count_in_zone(v, zone, false);
	const struct view_node *voter = find_voter(v, zone);
	const struct view_node *standby = find_standby(v, n);
	char next[HEALTH_NEXT_MAX] = "", pinned[HEALTH_TEXT_MAX] = "";

	if (standby)
		phrase_add(
			next, sizeof next,
			"synodctl node promote %s  # then: synodctl node demote %s",
			SHELL_Q(standby->status->name),
			SHELL_Q(voter->status->name));
	else
		phrase_add(
			next, sizeof next,
			"synodctl node list  "
			"# spread the voters over at least three zones with synodctl node add or node replace");
	if (standby &&
	    (standby->status->is_role_pinned || voter->status->is_role_pinned))
		phrase_add(
			pinned, sizeof pinned,
			"; Synod does not exchange %s for %s because node promote or node demote pinned the role of %s",
			voter->status->name, standby->status->name,
			(standby->status->is_role_pinned ? standby : voter)
				->status->name);
	health_add(
		h, HEALTH_WARN, next,
		"the cluster will lose quorum if zone %.63s fails: it has %zu of the %zu voters%.330s",
		zone, n, view_count_voters(v, false), pinned);
}

static void judge_zone(struct health *h, const struct view *v, const char *zone)
{
	const size_t all = view_count_voters(v, false);
	const size_t up = view_count_voters(v, true);
	const size_t left = up - count_in_zone(v, zone, true);

	health_about(h, "zone %s", zone);
	if ((all - count_in_zone(v, zone, false)) * 2 <= all)
		warn_of_zone(h, v, zone);
	/* If the failure of any one voter is enough, that is reported. */
	else if (left * 2 <= all && up * 2 > all + 2)
		health_add(h, HEALTH_WARN,
			   "synodctl node list  # start the unreachable voters",
			   "the cluster will lose quorum if zone %.63s fails: "
			   "only %zu of the %zu voters are reachable elsewhere",
			   zone, left, all);
}

void health_judge_zones(struct health *h, const struct view *v)
{
	char unlabeled[HEALTH_TEXT_MAX / 2] = "";
	bool has_zones = false;

	for (size_t i = 0; i < v->n_nodes && !v->is_outside; i++) {
		const struct view_node *n = &v->nodes[i];
		const char *zone = n->status->zone;

		if (!view_is_member(n))
			continue;
		has_zones |= zone[0] != '\0';
		/* A node that has not reported yet has no data directory. */
		if (!zone[0] && n->status->data[0])
			phrase_add(unlabeled, sizeof unlabeled, "%s%s",
				   unlabeled[0] ? ", " : "", n->status->name);
		if (zone[0] && v->n_nodes > 1 && find_voter(v, zone) == n)
			judge_zone(h, v, zone);
	}
	if (!has_zones || !unlabeled[0])
		return;
	health_about(h, "zones");
	health_add(
		h, HEALTH_OK,
		"synodctl node list  "
		"# set `labels: {zone: NAME}` in the node file and reload it; "
		"upgrade an older node first",
		"some members have a zone label, "
		"but not %s: the check for the loss of a zone is incomplete",
		unlabeled);
}

void health_judge_placement(struct health *h,
			    const Synod__Admin__OverviewResponse *all)
{
	char names[HEALTH_TEXT_MAX / 2] = "";

	for (size_t i = 0; i < all->n_connections; i++) {
		const Synod__Admin__ConnectionInfo *k = all->connections[i];
		bool is_away = false;

		for (size_t j = 0; k->zone[0] && j < all->n_tasks; j++) {
			const Synod__Admin__TaskInfo *t = all->tasks[j];

			is_away |= strcmp(t->connection, k->name) == 0 &&
				   strcmp(t->placement, "fallback") == 0 &&
				   !t->pinned_node[0];
		}
		if (is_away)
			phrase_add(names, sizeof names, "%s%s (zone %s)",
				   names[0] ? ", " : "", k->name, k->zone);
	}
	if (!names[0])
		return;
	health_about(h, "zones");
	health_add(
		h, HEALTH_OK,
		"synodctl node list  "
		"# start or undrain a node in that zone, or correct the `zone` of the connection",
		"tasks run outside the zone of their connection because no node there can run them: %s",
		names);
}
