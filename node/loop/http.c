#include "node/loop/http.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "node/httpd/connection_limit.h"
#include "node/loop/readiness.h"
#include "node/node.h"
#include "proto/lookup.h"

enum { SNAPSHOT_US = 1000 * 1000, HEAD_BYTES = 16 << 10 };

struct http {
	struct MHD_Daemon *daemon;
	struct https *https; /* NULL: plain */
	struct lobby *lobby;
	struct clock clock;
	int64_t due_us;             /* loop */
	bool was_serving;           /* loop */
	struct readiness readiness; /* loop */
	pthread_mutex_t lock;
	struct http_snapshot *newest; /* NULL until the first */
};

/* -- snapshots ------------------------------------------------------------- */
static void snapshot_free(struct http_snapshot *s)
{
	blob_unref(s->metrics);
	free(s->reading);
	free(s->syncs);
	free(s);
}

static void release_snapshot(struct http *h, struct http_snapshot *s)
{
	pthread_mutex_lock(&h->lock);
	bool is_last = s && --s->refs == 0;
	pthread_mutex_unlock(&h->lock);
	if (is_last)
		snapshot_free(s);
}

static struct http_snapshot *take_snapshot(struct http *h)
{
	pthread_mutex_lock(&h->lock);
	struct http_snapshot *s = h->newest;
	if (s)
		s->refs++;
	pthread_mutex_unlock(&h->lock);
	return s;
}

static bool is_task_of(const Synod__Definition__Sync *sync, uint32_t task_id)
{
	if (task_kind(task_id) == TASK_APPLY)
		return task_sync(task_id) == sync->id;
	return lookup_takes_part(sync, task_connection(task_id));
}

static void fill_sync(struct running *run, const struct view *view,
		      const Synod__Definition__Sync *sync,
		      struct http_sync *out)
{
	const char *state = "running";

	snprintf(out->name, sizeof(out->name), "%s", sync->name);
	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *t = &view->tasks.list[i];
		if (!is_task_of(sync, t->id))
			continue;
		if (!t->node_id || figures_stuck_us(run, t->id) ||
		    t->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
			state = "degraded";
		if (t->lag_p99_us > out->lag_us)
			out->lag_us = t->lag_p99_us;
	}
	if (tasks_is_paused(&view->tasks, sync->id, 0))
		state = "paused";
	snprintf(out->state, sizeof(out->state), "%s", state);
}

static void fill_syncs(struct node *n, struct http_snapshot *s)
{
	struct view *view = decided_view(&n->ground.machine.decided);
	const Synod__Definition__Definition *all =
		catalog_definition(view->catalog);

	s->n_syncs = all ? all->n_syncs : 0;
	s->syncs = mem_zero(s->n_syncs + 1, sizeof(*s->syncs));
	for (size_t i = 0; i < s->n_syncs; i++)
		fill_sync(&n->run, view, all->syncs[i], &s->syncs[i]);
	view_unref(view);
}

/* A node that waits to be added, or for its vote, is not a member yet. */
static bool is_serving(struct node *n)
{
	struct members *m = &n->ground.members;
	const struct cluster_member *self = members_self(m);

	return n->ground.phase == NODE_RUNNING && !n->signal &&
	       !self->is_quarantined && self->role != MEMBERSHIP_GONE &&
	       !members_is_learning(m, self);
}

static struct http_snapshot *make_snapshot(struct node *n, int64_t now_us)
{
	struct http_snapshot *s = mem_zero(1, sizeof(*s));
	const struct replica_view *v = &n->ground.view;
	struct readiness *readiness = &n->http->readiness;

	s->refs = 1;
	s->made_us = now_us;
	s->is_leader = v->state == REPLICA_LEADER;
	s->is_member = n->http->was_serving = is_serving(n);
	s->has_leader = v->leader_id != 0;
	readiness_look(readiness, &n->run);
	s->behind = readiness->n_behind;
	s->has_caught_up = readiness->has_caught_up;
	s->has_room = !n->ground.is_full;
	s->is_disk_full = n->run.fitness.told.is_disk_full;
	gauges_read(n);
	s->reading = metrics_read(&n->ground.stats.registry);
	fill_syncs(n, s);
	return s;
}

void http_turn(struct node *n)
{
	struct http *h = n->http;
	int64_t now_us = ground_now_us(&n->ground);

	if (!h || (now_us < h->due_us && !(h->was_serving && n->signal)))
		return;
	h->due_us = now_us + SNAPSHOT_US;
	struct http_snapshot *fresh = make_snapshot(n, now_us);
	pthread_mutex_lock(&h->lock);
	struct http_snapshot *old = h->newest;
	h->newest = fresh;
	pthread_mutex_unlock(&h->lock);
	release_snapshot(h, old);
}

/* -- requests: libmicrohttpd's thread -------------------------------------- */
static enum MHD_Result send_reply(struct MHD_Connection *c, unsigned status,
				  const char *type, struct bytes body)
{
	struct MHD_Response *r = MHD_create_response_from_buffer(
		body.len, (void *)(uintptr_t)body.data, MHD_RESPMEM_MUST_COPY);

	if (!r)
		return MHD_NO;
	MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type);
	MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
	if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
		MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
	enum MHD_Result rc = MHD_queue_response(c, status, r);
	MHD_destroy_response(r);
	return rc;
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c,
				  const char *url, const char *method,
				  const char *version, const char *upload,
				  size_t *upload_size, void **seen)
{
	static const char type[] = "text/plain; charset=utf-8";
	static int has_head;
	struct http *h = ctx;

	/* The first call is for the head alone; what is uploaded is ignored. */
	if (!*seen) {
		*seen = &has_head;
		return MHD_YES;
	}
	if (*upload_size) {
		*upload_size = 0;
		return MHD_YES;
	}
	lobby_serve(h->lobby, c, false);
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return send_reply(c, MHD_HTTP_METHOD_NOT_ALLOWED, type,
				  bytes_of_text("only GET is supported\n"));
	struct http_snapshot *s = take_snapshot(h);
	if (!s)
		return send_reply(c, MHD_HTTP_SERVICE_UNAVAILABLE, type,
				  bytes_of_text("starting\n"));
	struct http_query q = {.path = url};
	const char *verbose;
	size_t len;
	/* ?verbose has no value: only this call tells it from none. */
	q.is_verbose = MHD_lookup_connection_value_n(c, MHD_GET_ARGUMENT_KIND,
						     "verbose", 7, &verbose,
						     &len) == MHD_YES;
	q.lag = MHD_lookup_connection_value(c, MHD_GET_ARGUMENT_KIND, "lag");
	struct http_answer a = http_answer_to(s, &q, clock_mono_us(&h->clock));
	release_snapshot(h, s);
	enum MHD_Result rc =
		send_reply(c, a.status, a.type, blob_bytes(a.body));
	blob_unref(a.body);
	return rc;
}

/* -- life ------------------------------------------------------------------ */
int http_open(struct http **out, struct node *n, struct err *e)
{
	const struct node_http *cfg = &n->ground.config.http;
	const struct config_address *address = &cfg->listen;

	if (!address->host)
		return 0;
	struct http *h = *out = mem_zero(1, sizeof(*h));
	h->clock = n->ground.clock;
	CHECK(pthread_mutex_init(&h->lock, NULL) == 0);
	if (cfg->is_tls && https_open(&h->https, cfg->cert, cfg->key, e))
		return err_wrap(e, "http");
	h->lobby = lobby_new(LIMIT_HTTP_CONNECTIONS - 1, 1, h->https);
	const struct httpd_spec spec = {.setting = "http",
					.host = address->host,
					.port = address->port,
					.https = h->https,
					.flags = MHD_USE_EPOLL,
					.connections_max =
						LIMIT_HTTP_CONNECTIONS,
					.timeout_s = LIMIT_HTTP_TIMEOUT_S,
					.head_bytes = HEAD_BYTES,
					.ctx = h,
					.on_request = on_request,
					.connection_ctx = h->lobby,
					.on_connection = lobby_on_connection};
	if (httpd_start(&spec, &h->daemon, e))
		return e->code;
	log_event(LOG_INFO, "http", "address=%s:%u tls=%s", address->host,
		  (unsigned)address->port, h->https ? "yes" : "no");
	return 0;
}

struct https *http_https(struct http *h)
{
	return h ? h->https : NULL;
}

void http_close(struct http *h)
{
	if (!h)
		return;
	if (h->daemon)
		MHD_stop_daemon(h->daemon);
	lobby_free(h->lobby);
	https_close(h->https);
	if (h->newest)
		snapshot_free(h->newest);
	pthread_mutex_destroy(&h->lock);
	free(h);
}
