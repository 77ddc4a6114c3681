#include <string.h>

#include "base/log.h"
#include "node/loop/access_config.h"
#include "node/loop/cert_reload.h"
#include "node/loop/systemd_notify.h"
#include "node/node.h"
#include "node/run/external_secrets.h"

static bool is_same_text(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

static bool members_differ(const struct node_config *a,
			   const struct node_config *b)
{
	if (a->n_members != b->n_members)
		return true;
	for (size_t i = 0; i < a->n_members; i++) {
		if (a->members[i].id != b->members[i].id ||
		    a->members[i].address.port != b->members[i].address.port ||
		    !is_same_text(a->members[i].address.host,
				  b->members[i].address.host))
			return true;
	}
	return false;
}

static bool outbound_differs(const struct node_outbound *a,
			     const struct node_outbound *b)
{
	if (a->n_allow != b->n_allow || a->n_no_proxy != b->n_no_proxy ||
	    !is_same_text(a->proxy, b->proxy))
		return true;
	for (size_t i = 0; i < a->n_no_proxy; i++) {
		if (!is_same_text(a->no_proxy[i], b->no_proxy[i]))
			return true;
	}
	for (size_t i = 0; i < a->n_allow; i++) {
		if (!is_same_text(a->allow[i], b->allow[i]))
			return true;
	}
	return false;
}

static bool http_differs(const struct node_http *a, const struct node_http *b)
{
	return !is_same_text(a->listen.host, b->listen.host) ||
	       a->listen.port != b->listen.port || a->is_tls != b->is_tls ||
	       a->is_proxied != b->is_proxied;
}

static void needs_restart(const char *setting)
{
	log_event(
		LOG_WARN, "reload_ignored",
		"setting=%s why=\"the change takes effect at the next restart\"",
		LOG_Q(setting));
}

static void tell_ignored(const struct node_config *old,
			 const struct node_config *new)
{
	if (!is_same_text(old->name, new->name))
		needs_restart("name");
	if (!is_same_text(old->cluster, new->cluster))
		needs_restart("cluster");
	if (!is_same_text(old->data, new->data))
		needs_restart("data");
	if (members_differ(old, new))
		needs_restart("members");
	if (!is_same_text(old->listen.host, new->listen.host) ||
	    old->listen.port != new->listen.port)
		needs_restart("listen");
	if (!is_same_text(old->admin.socket, new->admin.socket) ||
	    !is_same_text(old->admin.listen.host, new->admin.listen.host) ||
	    old->admin.listen.port != new->admin.listen.port)
		needs_restart("admin");
	if (http_differs(&old->http, &new->http))
		needs_restart("http");
	if (http_differs(&old->page, &new->page))
		needs_restart("page");
	if (!is_same_text(old->hooks.listen.host, new->hooks.listen.host) ||
	    old->hooks.listen.port != new->hooks.listen.port ||
	    old->hooks.is_proxied != new->hooks.is_proxied)
		needs_restart("hooks");
	if (node_config_oidc_differs(old, new))
		needs_restart("oidc");
	if (!old->hooks.cert != !new->hooks.cert)
		needs_restart("hooks.cert");
	if (outbound_differs(&old->outbound, &new->outbound))
		needs_restart("outbound");
	if (!is_same_text(old->secrets, new->secrets))
		needs_restart("secrets");
	if (old->is_insecure != new->is_insecure)
		needs_restart("insecure");
	if (old->raft.election_ms != new->raft.election_ms ||
	    old->raft.heartbeat_ms != new->raft.heartbeat_ms)
		needs_restart("raft");
	if ((old->tls.ca == NULL) != (new->tls.ca == NULL))
		needs_restart("tls");
}

void reload_config(struct node *n)
{
	struct node_config new = {0};
	struct config_problems problems;
	struct err e = {0};

	notify_reloading();
	supply_note_reload(n, "");
	config_problems_init(&problems);
	if (node_config_load(n->ground.config_path, &new, &problems)) {
		config_problems_log(&problems);
		log_event(
			LOG_ERROR, "reload_failed",
			"why=\"the node file is invalid; no settings were changed\"");
		/* The problems quote the file, which no viewer may read. */
		supply_note_reload(n, "the node file is invalid");
	} else {
		log_set_level((enum log_level) new.log_level);
		log_set_format((enum log_format) new.log_format);
		rotation_reload(n->rotation, &new);
		supply_reload(n, &new.limits);
		locality_set_labels(&n->run, &new);
		doors_reload(n, &new);
		if (external_secrets_reload(&n->ground, &new, &e))
			supply_note_reload(n, e.text);
		tell_ignored(&n->ground.config, &new);
		log_event(LOG_INFO, "reloaded", "log_level=%s",
			  log_level_name((enum log_level) new.log_level));
	}
	node_config_clear(&new);
	config_problems_clear(&problems);
	notify_ready();
}

void reload_dump(struct node *n)
{
	static const char *const phases[] = {"blank", "starting", "running",
					     "leaving", "stopping"};
	const struct replica_view *v = &n->ground.view;
	struct log_bounds b;

	log_bounds(n->ground.log, &b);
	log_event(
		LOG_INFO, "dump_node",
		"phase=%s term=%llu leader=%s last=%llu commit=%llu applied=%llu proposals=%zu",
		phases[n->ground.phase], (unsigned long long)v->term,
		members_name(&n->ground.members, v->leader_id),
		(unsigned long long)v->last_index,
		(unsigned long long)v->commit_index,
		(unsigned long long)v->applied_index, v->proposals);
	log_event(
		LOG_INFO, "dump_log",
		"first=%llu last=%llu base=%llu bytes=%zu limit=%zu waiting=%llu",
		(unsigned long long)b.first_index,
		(unsigned long long)b.last_index,
		(unsigned long long)b.base_index, b.bytes_used, b.bytes_max,
		(unsigned long long)(n->disk_wanted - n->disk_done));
	for (size_t i = 0; i < n->ground.members.n; i++) {
		const struct cluster_member *m = &n->ground.members.list[i];
		uint64_t match =
			n->ground.replica
				? replica_match(n->ground.replica, m->facts.id)
				: 0;
		log_event(
			LOG_INFO, "dump_member",
			"member=%s connected=%s quarantined=%s incarnation=%016llx recorded=%016llx match=%llu",
			m->name, m->is_connected ? "yes" : "no",
			m->is_quarantined ? "yes" : "no",
			(unsigned long long)m->facts.incarnation,
			(unsigned long long)admission_recorded(&m->facts),
			(unsigned long long)match);
	}
}
