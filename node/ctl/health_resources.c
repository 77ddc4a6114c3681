/* What a node runs out of: room in its stores, time of its certificates. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/ctl/health.h"

enum { LOG_WARN_PERCENT = 75, TLS_WARN_DAYS = 30 };

static void judge_quota(struct health *h, const Synod__Admin__NodeStatus *s,
			const char *what, uint64_t used, uint64_t max)
{
	char next[HEALTH_TEXT_MAX];
	if (max == 0)
		return;
	uint64_t percent = (uint64_t)((double)used * 100 / (double)max);
	(void)snprintf(
		next, sizeof next,
		"synodctl limit list  # then synodctl limit set %s SIZE; "
		"or raise limits.%s in the node file, and reload",
		what, what);
	if (percent >= LIMIT_LOG_FULL_PERCENT)
		health_add(h, HEALTH_CRITICAL, next,
			   "the %s of %s is %" PRIu64
			   " %% full: changes that need space are refused",
			   what, s->name, percent);
	else if (percent >= LOG_WARN_PERCENT)
		health_add(h, HEALTH_WARN, next,
			   "the %s of %s is %" PRIu64 " %% full", what, s->name,
			   percent);
}

/* Nodes whose certificates have ended do not find each other again. */
static void judge_tls(struct health *h, const char *node, const char *use,
		      int64_t left_us)
{
	const int64_t day_us = INT64_C(86400) * 1000000;
	const char *next = "synodctl check cert  # renew the certificates, "
			   "then run systemctl reload synodd";
	char left[OUTPUT_TEXT_MAX];
	int64_t days = left_us / day_us;
	if (days >= TLS_WARN_DAYS)
		return;
	if (days >= 2)
		(void)snprintf(left, sizeof left, "%" PRId64 " days", days);
	else
		output_put_duration((uint64_t)left_us, left);
	if (left_us <= 0)
		health_add(
			h, HEALTH_CRITICAL, next,
			"%s certificate of %s has expired: new TLS connections to the node will fail",
			use, node);
	else
		health_add(h, HEALTH_WARN, next,
			   "%s certificate of %s expires in %s", use, node,
			   left);
}

/* An older node tells less, and only when it is asked itself. */
static void judge_old_supply(struct health *h,
			     const Synod__Admin__NodeStatus *s)
{
	judge_quota(h, s, "log", s->log_bytes, s->log_limit_bytes);
	judge_quota(h, s, "state", s->state_bytes, s->state_limit_bytes);
	if (s->tls_until_us && s->time_us)
		judge_tls(h, s->name, "a", s->tls_until_us - s->time_us);
}

void health_judge_supply(struct health *h, const struct view *v,
			 const struct view_node *n)
{
	const Synod__Admin__NodeStatus *s = n->status;
	const int64_t now_us =
		v->newest ? v->newest->self->time_us : s->time_us;
	char use[OUTPUT_TEXT_MAX];
	if (!s->supply)
		judge_old_supply(h, s);
	if (!s->supply || (!n->is_own && !view_is_reachable(n)))
		return;
	if (s->supply->reload_problem[0])
		health_add(
			h, HEALTH_WARN,
			"journalctl -u synodd -g reload  # on that node; "
			"fix the error and reload again before its next restart",
			"reloading %s failed, so it still uses its previous configuration: %.300s",
			s->name, s->supply->reload_problem);
	for (size_t i = 0; i < s->supply->n_stores; i++) {
		const Synod__Supply__Store *x = s->supply->stores[i];
		judge_quota(h, s, x->name, x->bytes, x->limit_bytes);
		if (x->limit_bytes <
		    (x->cluster_bytes ? x->cluster_bytes : x->file_bytes))
			health_add(
				h, HEALTH_WARN,
				"synodctl limit list  "
				"# set that limit in its node file and restart it",
				"the %s of %s has a lower limit than configured: "
				"the process does not have enough address space",
				x->name, s->name);
	}
	for (size_t i = 0; now_us && i < s->supply->n_certificates; i++) {
		const Synod__Supply__Certificate *x =
			s->supply->certificates[i];
		bool is_named = strcmp(x->use, "node") != 0;
		(void)snprintf(use, sizeof use, "%s%.20s",
			       is_named ? "the " : "a", is_named ? x->use : "");
		judge_tls(h, s->name, use, x->until_us - now_us);
	}
}
