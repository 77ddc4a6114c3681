#include "node/console/console.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/admin/audit_log.h"
#include "node/console/server.h"
#include "node/console/signin.h"
#include "node/httpd/https.h"
#include "node/oidc/oidc.h"
#include "proto/role.h"

enum {
	/* So long a revoked certificate may still get the view. A command is
	 * held against it at once. */
	REVIEW_US = 500 * 1000,
	LINK_BYTES = CONFIG_VALUE_TEXT_MAX + TOKENS_LEN + 32,
};

struct console {
	struct admin *admin;
	struct https *https; /* NULL: plain */
	struct tokens *tokens;
	struct auth auth;
	struct signin *signin;
	struct timeseries *timeseries;
	struct denials *denials;
	struct server *server;
	int64_t review_us, point_us; /* not before */
	char endpoint[LIMIT_ADDRESS_BYTES + 1];
	char address[CONFIG_VALUE_TEXT_MAX]; /* for browsers */
};

/* -- curves ---------------------------------------------------------------- */
static void add_points(struct console *p, int64_t now_us)
{
	struct view *view = decided_view(&p->admin->ground->machine.decided);
	const Synod__Definition__Definition *all =
		catalog_definition(view->catalog);
	const size_t n = all ? all->n_syncs : 0;
	struct timeseries_point *points = mem_zero(n + 1, sizeof *points);

	for (size_t i = 0; i < n; i++) {
		points[i].sync = all->syncs[i]->name;
		points[i].lag_us = admin_sync_lag_us(
			p->admin, view, all->syncs[i], &points[i].per_second);
	}
	timeseries_add(p->timeseries, now_us, points, n);
	free(points);
	view_unref(view);
}

void console_give_stats(struct console *p, struct door_request *request,
			const Synod__Admin__SyncStatsRequest *asked)
{
	Synod__Admin__SyncStatsResponse body;

	if (!p) {
		admin_decline(
			request, ERR_NOTFOUND,
			"this node keeps no history of lag and throughput, "
			"because its console is not enabled",
			"add `page: { listen: 127.0.0.1:7430 }` to its node file and restart it");
		return;
	}
	struct ground *ground = p->admin->ground;
	const int64_t to_wall_us =
		clock_wall_us(&ground->clock) - ground_now_us(ground);
	const uint64_t span_ms =
		asked->span_ms < UINT32_MAX ? asked->span_ms : UINT32_MAX;
	struct timeseries_range *range = mem_zero(1, sizeof *range);

	synod__admin__sync_stats_response__init(&body);
	timeseries_read(p->timeseries, asked->sync, span_ms * 1000, range);
	body.node = command_text(ground->config.name);
	body.step_us = (uint64_t)range->step_us;
	body.n_intervals = range->n;
	body.intervals = admin_messages(
		&synod__admin__sync_interval__descriptor, range->n);
	for (size_t i = 0; i < range->n; i++) {
		const struct timeseries_interval *from = &range->list[i];
		Synod__Admin__SyncInterval *to = body.intervals[i];

		to->start_us = from->start_us + to_wall_us;
		to->is_lag_known = from->lag_us != UINT64_MAX;
		to->lag_us = to->is_lag_known ? from->lag_us : 0;
		to->per_second = from->per_second;
	}
	admin_reply(request, &body.base);
	free((void *)body.intervals);
	free(range);
}

/* -- tokens ---------------------------------------------------------------- */
static enum role role_now(void *admin, const struct caller *c)
{
	return admin_role_of(admin, c);
}

static void review_guests(struct console *p)
{
	server_take_guests(p->server, p->admin->roles != NODE_ROLES_REQUIRED &&
					      !p->auth.oidc);
}

void console_turn(struct console *p, int64_t now_us)
{
	if (!p)
		return;
	review_guests(p);
	for (struct denials_entry d; denials_pop(p->denials, &d);)
		if (d.needed)
			audit_log_denial(p->admin->audit_log, &d.caller,
					 d.request, d.needed);
		else
			audit_log_read(p->admin->audit_log, &d.caller,
				       d.request);
	if (now_us >= p->review_us) {
		p->review_us = now_us + REVIEW_US;
		tokens_review(p->tokens, thread_now_us(), role_now, p->admin);
		if (p->auth.oidc)
			metric_set(stats_series(&p->admin->ground->stats,
						"synod_oidc_failing", ""),
				   oidc_is_failing(p->auth.oidc));
	}
	if (now_us >= p->point_us) {
		p->point_us =
			(now_us / TIMESERIES_BEAT_US + 1) * TIMESERIES_BEAT_US;
		add_points(p, now_us);
	}
}

static void answer_link(const struct console *p, struct door_request *request,
			enum role role, const char *token)
{
	const struct ground *ground = p->admin->ground;
	const struct caller *c = &request->caller;
	Synod__Admin__PageResponse body;
	char link[LINK_BYTES];

	synod__admin__page_response__init(&body);
	/* Behind the #, which a browser sends to nobody. */
	(void)snprintf(link, sizeof link, "%s://%s/#token=%s",
		       p->https ? "https" : "http", p->address, token);
	body.node = command_text(ground->config.name);
	body.link = link;
	body.who = request->caller.name;
	body.role = command_text(role_name(role));
	body.until_us = clock_wall_us(&ground->clock) + TOKENS_LIFE_US;
	if (c->until_s && c->until_s < body.until_us / 1000000)
		body.until_us = c->until_s * 1000000;
	log_event(LOG_INFO, "page_token", "who=%s role=%s from=%s",
		  LOG_Q(c->name), body.role, LOG_Q(c->address));
	admin_reply(request, &body.base);
}

void console_give_token(struct console *p, struct door_request *request)
{
	char token[TOKENS_LEN + 1];

	if (!p) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the console is not enabled on this node",
			"add `page: { listen: 127.0.0.1:7430 }` to its node file and restart it");
		return;
	}
	struct tokens_holder holder = {
		request->caller, admin_role_of(p->admin, &request->caller)};

	/* A link that is made with a JWT or another link ends with that. */
	if (!holder.caller.issued_us)
		holder.caller.issued_us =
			clock_wall_us(&p->admin->ground->clock);
	if (!holder.role)
		admin_refuse(request, ERR_PERMISSION,
			     "your certificate has expired; "
			     "ask an administrator for a new one",
			     NULL);
	else if (tokens_give(p->tokens, &holder, thread_now_us(), token))
		answer_link(p, request, holder.role, token);
	else
		admin_refuse(
			request, ERR_BUSY,
			"this node cannot issue more tokens: all are held by users with higher roles",
			"use another node");
}

/* -- life ------------------------------------------------------------------ */
/* Who listens everywhere is found where the other nodes find him. */
static void name_address_of(struct console *p, const struct node_config *cfg)
{
	struct config_address at = {cfg->page.listen.host,
				    server_port(p->server)};

	if (strcmp(at.host, "0.0.0.0") == 0 || strcmp(at.host, "::") == 0)
		at.host = cfg->self->address.host;
	config_value_put_address(&at, p->address);
}

int console_open(struct console **out, struct admin *admin, struct err *e)
{
	const struct node_config *cfg = &admin->ground->config;

	if (!cfg->page.listen.host)
		return 0;
	struct console *p = *out = mem_zero(1, sizeof *p);
	p->admin = admin;
	p->tokens = tokens_new();
	p->timeseries = timeseries_new();
	p->denials = denials_new();
	(void)snprintf(p->endpoint, sizeof p->endpoint, "ipc://%s",
		       cfg->admin.socket);
	if (cfg->page.is_tls &&
	    https_open(&p->https, cfg->page.cert, cfg->page.key, e))
		return err_wrap(e, "page");
	p->auth.tokens = p->tokens;
	p->auth.state = admin->ground->state;
	if (cfg->oidc.issuer && oidc_open(&p->auth.oidc, cfg, e))
		return err_wrap(e, "oidc");
	p->signin = signin_new(&p->auth, cfg, &admin->ground->mailbox);
	const struct server_config server = {.host = cfg->page.listen.host,
					     .port = cfg->page.listen.port,
					     .https = p->https,
					     .node = cfg->name,
					     .endpoint = p->endpoint,
					     .loop = &admin->ground->mailbox,
					     .auth = &p->auth,
					     .signin = p->signin,
					     .timeseries = p->timeseries,
					     .denials = p->denials,
					     .is_proxied =
						     cfg->page.is_proxied};
	if (server_open(&p->server, &server, e))
		return e->code;
	review_guests(p);
	name_address_of(p, cfg);
	log_event(LOG_INFO, "page", "address=%s tls=%s", p->address,
		  p->https ? "yes" : "no");
	return 0;
}

struct https *console_https(struct console *p)
{
	return p ? p->https : NULL;
}

void console_stop(struct console *p)
{
	if (!p)
		return;
	oidc_stop(p->auth.oidc);
	signin_stop(p->signin);
	server_stop(p->server);
}

void console_close(struct console *p)
{
	if (!p)
		return;
	server_close(p->server);
	signin_free(p->signin);
	oidc_close(p->auth.oidc);
	timeseries_free(p->timeseries);
	denials_free(p->denials);
	tokens_free(p->tokens);
	https_close(p->https);
	free(p);
}
