#include "node/ctl/health_secrets.h"

#include <string.h>

#include "base/phrase.h"

enum { GROUPS_MAX = 8, LIST_BYTES = 80 };

const char *const health_secret_stores[] = {"vault", "command", NULL};

/* The nodes and secrets that have the same problem. */
struct secret_group {
	const char *problem;
	bool has_value;
	char nodes[LIST_BYTES], secrets[LIST_BYTES];
};

struct groups {
	struct secret_group list[GROUPS_MAX];
	size_t n;
};

const Synod__Supply__SecretStore *
health_find_secret_store(const struct view_node *n, const char *name)
{
	const Synod__Supply__Supply *s = n->status->supply;

	if (!s || (!n->is_own && !view_is_reachable(n)))
		return NULL;
	for (size_t i = 0; i < s->n_secret_stores; i++)
		if (strcmp(s->secret_stores[i]->name, name) == 0)
			return s->secret_stores[i];
	return NULL;
}

static void add_once(char list[LIST_BYTES], const char *name)
{
	for (const char *at = list; *at; at += strspn(at, ", ")) {
		const size_t len = strcspn(at, ",");

		if ((len == strlen(name) && memcmp(at, name, len) == 0) ||
		    strcmp(at, "...") == 0)
			return;
		at += len;
	}
	const bool fits =
		strlen(list) + strlen(name) + sizeof ", , ..." <= LIST_BYTES;

	phrase_add(list, LIST_BYTES, "%s%s", list[0] ? ", " : "",
		   fits ? name : "...");
}

/* secret is NULL for a store that no secret depends on. */
static void add_failure(struct groups *all, const char *node,
			const Synod__Supply__ExternalSecret *secret,
			const char *problem)
{
	const bool has_value = secret && secret->has_value;
	struct secret_group *g = all->list;

	while (g < all->list + all->n &&
	       (g->has_value != has_value || strcmp(g->problem, problem) != 0))
		g++;
	if (g == all->list + GROUPS_MAX)
		return;
	if (g == all->list + all->n)
		all->list[all->n++] = (struct secret_group){
			.problem = problem, .has_value = has_value};
	add_once(g->nodes, node);
	if (secret)
		add_once(g->secrets, secret->name);
}

static void collect_node(struct groups *all, const struct view_node *n,
			 const Synod__Supply__SecretStore *store)
{
	const Synod__Supply__Supply *supply = n->status->supply;
	bool has_secret = false;

	for (size_t i = 0; i < supply->n_secrets; i++) {
		const Synod__Supply__ExternalSecret *s = supply->secrets[i];

		if (!s->is_failing || strcmp(s->store, store->name) != 0)
			continue;
		has_secret = true;
		add_failure(
			all, n->status->name, s,
			s->problem[0] ? s->problem
			: store->problem[0]
				? store->problem
				: "see secret_read_failed in the node's log");
	}
	if (!has_secret && store->problem[0])
		add_failure(all, n->status->name, NULL, store->problem);
}

static void judge_group(struct health *h, const struct secret_group *g)
{
	const char *next = "synodctl secret list";
	const char *plural = strchr(g->secrets, ',') ? "s" : "";

	if (!g->secrets[0])
		health_add(h, HEALTH_WARN, next,
			   "%s cannot read secrets: %.380s", g->nodes,
			   g->problem);
	else if (g->has_value)
		health_add(
			h, HEALTH_WARN, next,
			"%s cannot refresh secret%s %s, so the last value stays in use: %.380s",
			g->nodes, plural, g->secrets, g->problem);
	else
		health_add(h, HEALTH_WARN, next,
			   "%s cannot read secret%s %s: %.380s", g->nodes,
			   plural, g->secrets, g->problem);
}

void health_judge_secret_stores(struct health *h, const struct view *v)
{
	for (const char *const *name = health_secret_stores; *name; name++) {
		struct groups all = {0};

		for (size_t i = 0; i < v->n_nodes; i++) {
			const Synod__Supply__SecretStore *store =
				health_find_secret_store(&v->nodes[i], *name);

			if (store)
				collect_node(&all, &v->nodes[i], store);
		}
		health_about(h, "secret store %s", *name);
		for (size_t i = 0; i < all.n; i++)
			judge_group(h, &all.list[i]);
	}
}
