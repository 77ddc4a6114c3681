#include "connectors/http/rate_limit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "base/thread.h"
#include "connectors/http/budget.h"
#include "connectors/http/retry_after.h"
#include "proto/definition.pb-c.h"

enum {
	/* A rank goes first once it has waited for this many requests. */
	PATIENCE_STEPS = 4,
	QUOTA_WAIT_SHOWN_US = 10 * 1000 * 1000
};

const struct circuit_policy gate_policy = {
	.open_after = GATE_FAILURES,
	.probe = {.first_us = 500 * 1000, .max_us = 15 * 1000 * 1000}};

/* One limit. A definition that is being tried may have others than the one that
 * runs, so each is shared by those that say the same. */
struct bucket {
	struct bucket *next;
	size_t n_users;
	uint32_t n;
	int64_t span_us;
	char *part; /* "": all */
	struct budget budget;
};

struct shared {
	struct shared *next;
	size_t n_users;
	/* With the url: what one server said does not hold for another. */
	struct value_buf key;
	struct bucket *buckets;
	struct circuit circuit;
	int64_t rest_until_us, share_until_us;
	uint32_t n_rests;            /* in a row */
	int64_t waiting_us[RANK__N]; /* since when each has waited; 0: not */
	int64_t quota_us; /* of the last report, or of a request after a wait */
	int64_t quota_waited_us;
	struct capture_requests counts;
	char failure[ERR_TEXT_MAX], rest_why[ERR_TEXT_MAX];
};

struct rate_gate {
	struct shared *shared;
	size_t n_buckets;
	struct bucket *buckets[];
};

/* Guards the list, the one last opened first, and all that hangs on it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct shared *all;

static struct shared *shared_take(struct value_buf key)
{
	struct shared **at = &all;

	while (*at &&
	       bytes_compare(value_buf_view(&(*at)->key), value_buf_view(&key)))
		at = &(*at)->next;
	struct shared *s = *at;

	if (s) {
		*at = s->next;
		value_buf_free(&key);
	} else {
		s = mem_zero(1, sizeof *s);
		s->key = key;
	}
	s->next = all;
	all = s;
	s->n_users++;
	return s;
}

static void free_unused(struct shared *s)
{
	for (struct bucket **at = &s->buckets; *at;) {
		struct bucket *b = *at;

		if (b->n_users) {
			at = &b->next;
			continue;
		}
		*at = b->next;
		free(b->part);
		free(b);
	}
}

static void forget_oldest(void)
{
	size_t n_unused = 0;

	for (struct shared **at = &all; *at;) {
		struct shared *s = *at;

		if (s->n_users || ++n_unused <= GATE_KEPT) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		free_unused(s);
		value_buf_free(&s->key);
		free(s);
	}
}

static struct bucket *bucket_take(struct shared *s, const struct api_limit *l,
				  int64_t now_us)
{
	const char *part = l->part ? l->part : "";
	struct bucket *b = s->buckets;

	while (b && (b->n != l->n || b->span_us != l->span_us ||
		     strcmp(b->part, part) != 0))
		b = b->next;
	if (!b) {
		b = mem_alloc(sizeof *b);
		*b = (struct bucket){.next = s->buckets,
				     .n = l->n,
				     .span_us = l->span_us,
				     .part = mem_strdup(part)};
		s->buckets = b;
	}
	const int64_t paid_us = b->budget.paid_us;

	if (b->n_users++)
		return b;
	/* Opening a gate again must not forgive what was spent before. */
	budget_init(&b->budget, l->n, l->span_us, now_us);
	if (b->budget.paid_us < paid_us)
		b->budget.paid_us = paid_us;
	return b;
}

struct rate_gate *gate_open(const struct connector_target *t,
			    const struct api *api, int64_t now_us)
{
	struct rate_gate *g = mem_zero(
		1, sizeof *g + api->n_limits * sizeof(struct bucket *));
	const char *names[] = {t->cluster,
			       t->connection ? t->connection->name : "",
			       api->url, api->is_apart ? "apart" : ""};
	struct value_buf key = {0};

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		value_buf_bytes(&key, bytes_of_text(names[i] ? names[i] : ""));
	thread_lock(&lock);
	g->shared = shared_take(key);
	g->n_buckets = api->n_limits;
	for (size_t i = 0; i < api->n_limits; i++)
		g->buckets[i] = bucket_take(g->shared, &api->limits[i], now_us);
	if (api->n_limits)
		free_unused(g->shared);
	thread_unlock(&lock);
	return g;
}

void gate_close(struct rate_gate *g)
{
	if (!g)
		return;
	thread_lock(&lock);
	for (size_t i = 0; i < g->n_buckets; i++)
		g->buckets[i]->n_users--;
	g->shared->n_users--;
	forget_oldest();
	thread_unlock(&lock);
	free(g);
}

static bool counts(const struct bucket *b, const struct gate_pass *p)
{
	return p->path && strstr(p->path, b->part);
}

static int64_t seconds(int64_t us)
{
	return (us + 999999) / 1000000;
}

static int64_t wait_us(const struct rate_gate *g, const struct gate_pass *p,
		       int64_t now_us, struct err *e)
{
	const struct shared *s = g->shared;
	int64_t longest_us = circuit_wait_us(&s->circuit, &gate_policy, now_us);

	if (s->rest_until_us > now_us)
		return err_set(e, ERR_BUSY,
			       "rate limited by the API for %" PRId64 " s: %s",
			       seconds(s->rest_until_us - now_us), s->rest_why);
	if (longest_us)
		return err_set(e, ERR_BUSY,
			       "the circuit breaker is open for %" PRId64
			       " s after repeated failures: %s",
			       seconds(longest_us), s->failure);
	const int64_t waiting_us = s->waiting_us[p->rank];

	for (size_t i = 0; i < g->n_buckets; i++) {
		const struct budget *b = &g->buckets[i]->budget;
		const bool is_overdue =
			p->rank != RANK_LIVE && waiting_us &&
			now_us - waiting_us > PATIENCE_STEPS * b->step_us;
		const int64_t us = budget_wait_ranked_us(
			b, is_overdue ? -1 : (int)p->rank, now_us);

		if (us > longest_us && counts(g->buckets[i], p))
			longest_us = us;
	}
	return longest_us;
}

static int64_t wait_for_quota_us(struct shared *s, const struct gate_pass *p,
				 int64_t now_us)
{
	const int64_t pause_us =
		p->path ? vendor_quota_wait_us(s->counts.quota, p->rank) : 0;

	if (pause_us == 0)
		return 0;
	s->quota_waited_us = now_us;
	if (s->quota_us + pause_us > now_us)
		return s->quota_us + pause_us - now_us;
	/* The response may not report the quota, which is then unknown. */
	if (p->rank != RANK_LIVE)
		s->counts.quota = (struct request_quota){0};
	s->quota_us = now_us;
	return 0;
}

int64_t gate_begin(struct rate_gate *g, struct gate_pass *p, int64_t now_us,
		   struct err *e)
{
	thread_lock(&lock);
	int64_t us = wait_us(g, p, now_us, e);
	int64_t *waiting_us = &g->shared->waiting_us[p->rank];

	if (us > 0 && !*waiting_us)
		*waiting_us = now_us;
	if (!us)
		us = wait_for_quota_us(g->shared, p, now_us);
	if (!us) {
		*waiting_us = 0;
		p->has_left = false;
		p->is_probe = circuit_begin(&g->shared->circuit);
		for (size_t i = 0; i < g->n_buckets; i++)
			if (counts(g->buckets[i], p))
				budget_hold(&g->buckets[i]->budget);
	}
	thread_unlock(&lock);
	return us;
}

static void spend(struct budget *b, unsigned n_times, int64_t now_us)
{
	budget_spend(b, now_us);
	while (--n_times) {
		budget_hold(b);
		budget_spend(b, now_us);
	}
}

void gate_leave(struct rate_gate *g, struct gate_pass *p, int64_t now_us)
{
	thread_lock(&lock);
	const unsigned n_times =
		now_us < g->shared->share_until_us ? GATE_SHARES : 1;

	for (size_t i = 0; i < g->n_buckets; i++)
		if (counts(g->buckets[i], p))
			spend(&g->buckets[i]->budget, n_times, now_us);
	p->has_left = true;
	thread_unlock(&lock);
}

void gate_share(struct rate_gate *g, int64_t until_us)
{
	thread_lock(&lock);
	if (g->shared->share_until_us < until_us)
		g->shared->share_until_us = until_us;
	thread_unlock(&lock);
}

static void rest(struct shared *s, const struct gate_news *news, int64_t now_us)
{
	int64_t us = news->rest_us;

	/* Those that were under way together double the wait once. */
	if (!us && s->rest_until_us <= now_us) {
		uint64_t chance;

		rng_entropy(&chance, sizeof chance);
		us = rest_guess_us(s->n_rests++, chance);
	}
	if (now_us + us <= s->rest_until_us)
		return;
	s->rest_until_us = now_us + us;
	snprintf(s->rest_why, sizeof s->rest_why, "%s", news->why);
}

void gate_end(struct rate_gate *g, const struct gate_pass *p,
	      const struct gate_news *news, int64_t now_us)
{
	struct shared *s = g->shared;

	thread_lock(&lock);
	for (size_t i = 0; !p->has_left && i < g->n_buckets; i++)
		if (counts(g->buckets[i], p))
			budget_release(&g->buckets[i]->budget);
	circuit_end(&s->circuit, &gate_policy, p->is_probe, news->circuit,
		    now_us);
	if (news->circuit == CIRCUIT_FAILURE)
		snprintf(s->failure, sizeof s->failure, "%s", news->why);
	if (news->wants_rest)
		rest(s, news, now_us);
	else if (news->circuit == CIRCUIT_SUCCESS && s->rest_until_us <= now_us)
		s->n_rests = 0;
	s->counts.n_sent += p->has_left || news->is_failed;
	s->counts.n_by_purpose[p->purpose] += p->has_left || news->is_failed;
	if (news->quota.limit) {
		s->counts.quota = news->quota;
		s->quota_us = now_us;
	}
	s->counts.n_failed += news->is_failed;
	s->counts.n_limited += news->is_limited;
	thread_unlock(&lock);
}

void gate_figures(struct rate_gate *g, int64_t now_us,
		  struct capture_requests *out)
{
	const struct shared *s = g->shared;

	thread_lock(&lock);
	*out = s->counts;
	out->waits_for_quota =
		s->quota_waited_us &&
		now_us < s->quota_waited_us + QUOTA_WAIT_SHOWN_US &&
		vendor_quota_wait_us(s->counts.quota, RANK_VERIFICATION);
	out->is_circuit_open = s->circuit.is_open;
	out->rest_us = circuit_wait_us(&s->circuit, &gate_policy, now_us);
	if (s->rest_until_us - now_us > out->rest_us)
		out->rest_us = s->rest_until_us - now_us;
	thread_unlock(&lock);
}
