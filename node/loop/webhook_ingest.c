#include "node/loop/webhook_ingest.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/ground/ground.h"
#include "node/loop/webhook_listener.h"
#include "node/run/external_secrets.h"
#include "proto/definition.pb-c.h"

enum {
	POST_ARENA_BYTES = 4096,
	LOOK_US = 100 * 1000,
	/* Between two lines in the log about one kind of refusal. */
	QUIET_US = 60 * 1000 * 1000,
	PATH_SHOWN = 120,
};

/* A request on its way into the log. Its thread may give up on it. */
struct post {
	struct arena arena;
	Synod__Command__Inbox inbox; /* not changed once it is queued */
	/* Under hooks.lock. */
	struct post *next;
	unsigned refs;
	bool is_done;
	struct err fate;
};

/* A connection's description, read once for each revision. */
struct judge {
	const struct connector *kind;
	void *hook;
};

struct hooks {
	struct ground *ground;
	struct listener *listener; /* NULL: off */
	struct secrets secrets;
	struct connector_secrets secrets_port;
	struct metric *results[LISTENER__N], *passed;
	int64_t look_us;       /* loop: not before */
	uint32_t revision;     /* loop: of which it has warned */
	uint64_t commit_index; /* loop: at the last look */
	/* The definition here is the cluster's, as far as the loop can tell. */
	atomic_bool is_current;

	pthread_mutex_t judging; /* of these two; the loop never takes it */
	struct view_catalog *catalog;
	struct judge judges[CATALOG_CONNECTIONS + 1];

	pthread_mutex_t lock; /* of what follows; never held for long */
	pthread_cond_t done;
	struct post *queue; /* the oldest first; one a connection at most */
	bool is_stopping;
	int64_t quiet_us[LISTENER__N];
};

/* -- judging: the threads of connections ----------------------------------- */
/* ERR_NOTFOUND: its kind takes no webhooks. */
static int judge_open(struct hooks *h, const Synod__Definition__Connection *k,
		      struct judge *out, struct err *e)
{
	const struct connector *kind = k ? connectors_find(k->type) : NULL;
	const struct connector_target target = {.connection = k,
						.secrets = &h->secrets_port};

	if (!kind || !kind->hook.open)
		return err_set(e, ERR_NOTFOUND,
			       "no connection with this name accepts webhooks; "
			       "check the URL that the sender uses");
	int rc = kind->hook.open(&target, &out->hook, e);
	if (!rc)
		out->kind = kind;
	return rc;
}

static void judges_close(struct hooks *h)
{
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++) {
		if (h->judges[i].kind)
			h->judges[i].kind->hook.close(h->judges[i].hook);
		h->judges[i] = (struct judge){0};
	}
	view_catalog_unref(h->catalog);
	h->catalog = NULL;
}

static const struct catalog *newest_catalog(struct hooks *h)
{
	struct view *view = decided_view(&h->ground->machine.decided);

	if (view->shared != h->catalog) {
		judges_close(h);
		h->catalog = view_catalog_ref(view->shared);
	}
	view_unref(view);
	return h->catalog->catalog;
}

static bool is_synced(const struct catalog *c, uint32_t id, const char *table)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(c, i)) != NULL; i++) {
		const Synod__Definition__Side *side = catalog_side(t, id);
		if (side && strcmp(side->table, table) == 0)
			return true;
	}
	return false;
}

static ProtobufCBinaryData copy_of(struct arena *arena, struct bytes b)
{
	return (ProtobufCBinaryData){
		b.len, b.len ? arena_copy(arena, b.data, b.len) : NULL};
}

static void post_fill(struct post *p, const struct hook_request *r,
		      const struct hook_news *news)
{
	Synod__Command__Inbox *in = &p->inbox;
	Synod__Command__Inbox__Item *items =
		arena_zero(&p->arena, news->n, sizeof *items);

	in->table = arena_strdup(&p->arena, r->table);
	in->is_payload = news->is_payload;
	in->time_us = r->wall_us;
	in->n_items = news->n;
	in->items = arena_zero(&p->arena, news->n, sizeof(void *));
	for (size_t i = 0; i < news->n; i++) {
		synod__command__inbox__item__init(&items[i]);
		items[i].event_id = copy_of(&p->arena, news->events[i].id);
		items[i].content = copy_of(&p->arena, news->events[i].content);
		in->items[i] = &items[i];
	}
}

static enum listener_result refusal_of(struct hooks *h, int code)
{
	switch (code) {
	case ERR_NOTFOUND:
		/* Senders give up at a 404, and we may just not know it yet. */
		return atomic_load(&h->is_current) ? LISTENER_PATH
						   : LISTENER_UNAVAILABLE;
	case ERR_IDENTITY:
		return LISTENER_SIGNATURE;
	case ERR_TIMEOUT:
		return LISTENER_TIME;
	case ERR_DATA:
		return LISTENER_UNREADABLE;
	case ERR_LIMIT:
		return LISTENER_LARGE;
	default:
		return LISTENER_SECRET;
	}
}

/* With hooks.judging held. LISTENER_TAKEN: the post is filled. */
static enum listener_result post_judge(struct hooks *h, const char *connection,
				       const struct hook_request *r,
				       struct post *p, struct err *why)
{
	const struct catalog *c = newest_catalog(h);
	const Synod__Definition__Connection *k =
		catalog_connection_named(c, connection);
	const uint32_t id = k ? k->id : 0;
	struct hook_news news = {0};

	CHECK(id <= CATALOG_CONNECTIONS);
	struct judge *j = &h->judges[id];
	if (!j->kind)
		judge_open(h, k, j, why);
	if (!j->kind || j->kind->hook.judge(j->hook, r, &p->arena, &news, why))
		return refusal_of(h, why->code);
	metric_add(h->passed, (int64_t)news.n_passed);
	if (!news.n) {
		err_set(why, ERR_NOTFOUND,
			"the event identifies no record; unless it is a ping, "
			"check `rows` and `id` of the webhook");
		return LISTENER_EMPTY;
	}
	if (news.is_payload && !is_synced(c, id, r->table)) {
		err_set(why, ERR_NOTFOUND,
			"no sync includes this table; "
			"add it to a sync, or remove the webhook at the sender");
		return LISTENER_UNUSED;
	}
	p->inbox.connection_id = id;
	post_fill(p, r, &news);
	return LISTENER_TAKEN;
}

/* -- waiting: the threads of connections ----------------------------------- */
static void post_release(struct hooks *h, struct post *p)
{
	thread_lock(&h->lock);
	bool is_last = --p->refs == 0;
	thread_unlock(&h->lock);
	if (!is_last)
		return;
	arena_free(&p->arena);
	free(p);
}

/* With the lock held: what points to it; for NULL, or where it is not in the
 * queue, the end. */
static struct post **place_of(struct hooks *h, const struct post *p)
{
	struct post **at = &h->queue;

	while (*at && *at != p)
		at = &(*at)->next;
	return at;
}

static int post_await(struct hooks *h, struct post *p, struct err *why)
{
	const int64_t until_us =
		thread_now_us() + (int64_t)LIMIT_HOOK_WAIT_S * 1000000;
	bool has_time = true;

	thread_lock(&h->lock);
	*place_of(h, NULL) = p;
	thread_unlock(&h->lock);
	ground_wake(h->ground);
	thread_lock(&h->lock);
	while (!p->is_done && !h->is_stopping && has_time)
		has_time = thread_wait_until(&h->done, &h->lock, until_us);
	struct post **at = place_of(h, p);
	if (*at)
		*at = p->next;
	if (p->is_done)
		*why = p->fate;
	else
		err_set(why, ERR_UNKNOWN_FATE, "%s",
			h->is_stopping
				? "this node is shutting down; send the event again"
				: "a quorum did not confirm the event in time; send it again");
	thread_unlock(&h->lock);
	return why->code;
}

static enum listener_result on_serve(void *ctx, const char *connection,
				     const struct hook_request *request,
				     struct err *why)
{
	struct hooks *h = ctx;
	struct hook_request r = *request;
	struct post *p = mem_zero(1, sizeof *p);

	r.wall_us = clock_wall_us(&h->ground->clock);
	p->refs = 1;
	arena_init(&p->arena, POST_ARENA_BYTES);
	synod__command__inbox__init(&p->inbox);
	thread_lock(&h->judging);
	enum listener_result result = post_judge(h, connection, &r, p, why);
	thread_unlock(&h->judging);
	if (result == LISTENER_TAKEN && post_await(h, p, why))
		result = why->code == ERR_FULL       ? LISTENER_FULL
			 : why->code == ERR_LIMIT    ? LISTENER_LARGE
			 : why->code == ERR_NOTFOUND ? LISTENER_UNUSED
						     : LISTENER_UNAVAILABLE;
	post_release(h, p);
	return result;
}

/* Any thread. Strangers must not be able to fill the log. */
static void on_tell(void *ctx, enum listener_result result, const char *path,
		    const char *why)
{
	struct hooks *h = ctx;
	const int64_t now_us = thread_now_us();
	const bool is_empty = result == LISTENER_EMPTY;
	char shown[PATH_SHOWN];

	metric_add(h->results[result], 1);
	if (result == LISTENER_TAKEN)
		return;
	thread_lock(&h->lock);
	bool is_due = now_us >= h->quiet_us[result];
	if (is_due)
		h->quiet_us[result] = now_us + QUIET_US;
	thread_unlock(&h->lock);
	if (!is_due)
		return;
	(void)snprintf(shown, sizeof shown, "%s", path);
	log_event(is_empty ? LOG_INFO : LOG_WARN,
		  is_empty ? "hook_empty" : "hook_refused",
		  "result=%s path=%s count=%lld why=%s", listener_word(result),
		  LOG_Q(shown), (long long)metric_get(h->results[result]),
		  LOG_Q(why));
}

/* -- the loop -------------------------------------------------------------- */
static void post_finish(struct hooks *h, struct post *p, int code,
			const char *why)
{
	thread_lock(&h->lock);
	p->is_done = true;
	if (code)
		err_set(&p->fate, code, "%s",
			why[0] ? why : err_sentence(code));
	pthread_cond_broadcast(&h->done);
	thread_unlock(&h->lock);
	post_release(h, p);
}

static void on_done(void *room, void *ctx, int code, uint64_t index)
{
	struct hooks *h = room;

	post_finish(h, ctx, code, submissions_refusal(h->ground));
}

/* A reference; NULL: none waits. */
static struct post *take_post(struct hooks *h)
{
	thread_lock(&h->lock);
	struct post *p = h->queue;
	if (p) {
		h->queue = p->next;
		p->refs++;
	}
	thread_unlock(&h->lock);
	return p;
}

static void warn_of_tables(struct hooks *h, const struct catalog *c)
{
	const Synod__Definition__Definition *all = catalog_definition(c);

	for (size_t i = 0; all && i < all->n_connections; i++) {
		struct judge j = {0};
		judge_open(h, all->connections[i], &j, NULL);
		if (!j.kind)
			continue;
		const char *table = j.kind->hook.table(j.hook, 0);
		if (table)
			log_event(
				LOG_WARN, "hooks_off",
				"connection=%s table=%s why=\"the table has a webhook, "
				"but this node does not accept webhooks; "
				"set hooks.listen in the node file\"",
				all->connections[i]->name, LOG_Q(table));
		j.kind->hook.close(j.hook);
	}
}

static void look_around(struct hooks *h, int64_t now_us)
{
	struct ground *g = h->ground;

	h->look_us = now_us + LOOK_US;
	if (h->listener) {
		listener_sweep(h->listener, now_us);
		/* Entries are decided a moment behind their commit. */
		atomic_store(&h->is_current,
			     g->phase == NODE_RUNNING && g->view.leader_id &&
				     atomic_load(&g->machine.decided.index) >=
					     h->commit_index);
		h->commit_index = g->view.commit_index;
		return;
	}
	struct view *view = decided_view(&g->machine.decided);
	if (catalog_revision(view->catalog) != h->revision)
		warn_of_tables(h, view->catalog);
	h->revision = catalog_revision(view->catalog);
	view_unref(view);
}

bool hooks_turn(struct hooks *h)
{
	const int64_t now_us = thread_now_us();
	size_t n = 0;

	if (now_us >= h->look_us)
		look_around(h, now_us);
	for (; h->listener && n < LIMIT_HOOK_CONNECTIONS; n++) {
		struct post *p = take_post(h);
		if (!p)
			break;
		Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;
		struct err e = {0};
		c.body_case = SYNOD__COMMAND__COMMAND__BODY_INBOX;
		c.inbox = &p->inbox;
		int rc = submissions_propose(
			h->ground, &c, (struct submission){on_done, h, p}, &e);
		if (rc)
			post_finish(h, p, rc, e.text);
	}
	return n > 0;
}

/* -- life ------------------------------------------------------------------ */
static void open_metrics(struct hooks *h)
{
	struct stats *s = &h->ground->stats;
	char label[64];

	for (int i = 0; i < LISTENER__N; i++) {
		(void)snprintf(label, sizeof label, "result=\"%s\"",
			       listener_word((enum listener_result)i));
		h->results[i] =
			stats_series(s, "synod_hook_requests_total", label);
	}
	h->passed = stats_series(s, "synod_hook_events_passed_total", "");
}

int hooks_open(struct hooks **out, struct ground *ground, struct err *e)
{
	const struct node_hooks *cfg = &ground->config.hooks;
	struct hooks *h = mem_zero(1, sizeof *h);

	*out = h;
	h->ground = ground;
	atomic_init(&h->is_current, false);
	CHECK(pthread_mutex_init(&h->judging, NULL) == 0);
	CHECK(pthread_mutex_init(&h->lock, NULL) == 0);
	thread_cond_init(&h->done);
	secrets_init(&h->secrets, ground->config.secrets, ground->config_path,
		     ground->config.data);
	h->secrets.ask_cluster = external_secrets_get;
	h->secrets.ctx = ground;
	h->secrets_port = secrets_port(&h->secrets);
	open_metrics(h);
	if (!cfg->listen.host)
		return 0;
	const struct listener_config listener = {
		.address = cfg->listen,
		.cert = cfg->cert,
		.key = cfg->key,
		.is_proxied =
			cfg->is_proxied || wire_is_loopback(cfg->listen.host),
		.ctx = h,
		.serve = on_serve,
		.tell = on_tell};
	int rc = listener_open(&h->listener, &listener, e);
	if (!rc)
		log_event(LOG_INFO, "hooks", "address=%s:%u tls=%s",
			  cfg->listen.host,
			  (unsigned)listener_port(h->listener),
			  cfg->cert ? "yes" : "no");
	return rc;
}

struct https *hooks_https(struct hooks *h)
{
	return h && h->listener ? listener_https(h->listener) : NULL;
}

void hooks_stop(struct hooks *h)
{
	if (!h)
		return;
	thread_lock(&h->lock);
	h->is_stopping = true;
	pthread_cond_broadcast(&h->done);
	thread_unlock(&h->lock);
	listener_close(h->listener);
	h->listener = NULL;
}

void hooks_close(struct hooks *h)
{
	if (!h)
		return;
	CHECK(!h->listener && !h->queue);
	judges_close(h);
	pthread_cond_destroy(&h->done);
	pthread_mutex_destroy(&h->lock);
	pthread_mutex_destroy(&h->judging);
	free(h);
}
