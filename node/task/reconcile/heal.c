#include "node/task/reconcile/heal.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/thread.h"
#include "node/task/reconcile/compare_sides.h"
#include "proto/keyless.h"
#include "proto/value.h"

enum { HEAL_END_US = 50 * 1000 };

struct heal {
	const struct task_spec *spec;
	const struct task_ports *ports;
	struct heal_spec asked;
	uint32_t sync_id;
	struct compare_sides sides;
	connection_set unread; /* of the first table */
	struct task_retry retry;
	int64_t due_us;
	struct thread thread;
	bool has_thread;
	struct bytes *lent;

	pthread_mutex_t lock;
	pthread_cond_t wake;     /* the box was emptied, or it is over */
	struct compare *compare; /* NULL: between two tables */
	uint32_t table_id;
	int64_t worked_us;
	uint64_t n_moving;
	bool is_stopping, is_done, is_over;
	struct value_buf box; /* keys, each behind its length */
	size_t n_box;
	bool are_missing;
	struct compare_figures figures;
	struct err problem;
};

/* -- the spec -------------------------------------------------------------- */
static uint64_t take_watermark(void *ctx)
{
	struct heal *h = ctx;

	return h->ports->decided(h->ports->ctx);
}

static bool asked_has_arrived(void *ctx, uint64_t watermark)
{
	struct heal *h = ctx;

	if (h->asked.has_arrived)
		return h->asked.has_arrived(h->asked.ctx, watermark);
	return h->ports->arrived(h->ports->ctx, h->sync_id) >= watermark;
}

static int64_t heal_now_us(void *ctx)
{
	struct heal *h = ctx;

	return h->ports->now_us(h->ports->ctx);
}

static void make_row_alike(void *ctx, size_t side, struct reader_row *row)
{
	struct heal *h = ctx;

	alike_row(h->sides.alike, side, row);
}

static void end_comparison(struct heal *h)
{
	struct compare *compare = h->compare;

	pthread_mutex_lock(&h->lock);
	h->n_moving += compare ? h->figures.n_moving : 0;
	h->compare = NULL;
	pthread_mutex_unlock(&h->lock);
	compare_free(compare);
	compare_sides_close(&h->sides);
}

static int begin_comparison(struct heal *h, const struct heal_table *t,
			    struct err *e)
{
	const struct catalog_table *known =
		catalog_table(h->spec->catalog, t->table->table->id);
	const struct compare_first first = {t->table, t->only_id, t->without};

	CHECK(known != NULL);
	h->sync_id = known->sync->id;
	if (compare_sides_open(&h->sides, h->spec, h->ports, &first, e)) {
		compare_sides_close(&h->sides);
		return ERR_INVALID;
	}
	const struct compare_spec spec = {
		.sides = h->sides.list,
		.n_sides = h->sides.n,
		.folder = h->spec->scratch,
		.ctx = h,
		.watermark = take_watermark,
		.has_arrived = asked_has_arrived,
		.now_us = heal_now_us,
		.alike = h->sides.alike ? make_row_alike : NULL,
		.still_us = t->still_us,
		.is_settled = t->is_settled,
		.is_parted = t->is_parted,
		.spares_others = t->spares_others,
		.is_of_copy = t->only_id != 0,
		.refers = t->refers,
		.lacks_values = t->lacks_values,
		.inventory = t->inventory,
		.contested = t->contested,
		.leaves_lacking = t->leaves_lacking,
	};
	struct compare *compare = compare_new(&spec);
	pthread_mutex_lock(&h->lock);
	h->compare = compare;
	h->table_id = known->table->id;
	pthread_mutex_unlock(&h->lock);
	return 0;
}

/* As compare_step, of one table after the other. */
static int compare_on(struct heal *h, int64_t *wait_us, struct err *e)
{
	struct heal_table next;
	int rc = h->compare ? compare_step(h->compare, wait_us, e) : 0;

	if (rc || !h->asked.next)
		return rc;
	end_comparison(h);
	rc = h->asked.next(h->asked.ctx, &next, e);
	if (rc <= 0)
		return rc;
	rc = begin_comparison(h, &next, e);
	return rc ? rc : 1;
}

/* -- its thread ------------------------------------------------------------ */
/* With the lock held. */
static void sleep_heal(struct heal *h, int64_t wait_us)
{
	const int64_t until_us = thread_now_us() + wait_us;
	bool has_time = true;

	while (!h->is_stopping && has_time)
		has_time = thread_wait_until(&h->wake, &h->lock, until_us);
}

static void fill_box(struct heal *h, const struct bytes *keys, size_t n)
{
	h->box.len = 0;
	for (size_t i = 0; i < n; i++)
		value_buf_bytes(&h->box, keys[i]);
	h->n_box = n;
	h->are_missing = compare_were_missing(h->compare);
}

/* One step; keys that it found go into the box, which is empty. Gives how long
 * to wait. The lock is not held. */
static int64_t step_heal(struct heal *h)
{
	const struct bytes *keys;
	struct err e = {0};
	int64_t now_us = heal_now_us(h), wait_us = 0;

	if (now_us < h->due_us)
		return h->due_us - now_us;
	int rc = compare_on(h, &wait_us, &e);
	if (rc < 0) {
		task_retry_failed(&h->retry, rc, now_us);
		h->due_us = h->retry.due_us;
		wait_us = h->due_us - now_us;
	} else {
		task_retry_succeeded(&h->retry);
	}
	size_t n = h->compare ? compare_take(h->compare, &keys, HEAL_BOX_BYTES)
			      : 0;
	pthread_mutex_lock(&h->lock);
	if (n)
		fill_box(h, keys, n);
	h->is_done = rc == 0;
	h->problem = rc < 0 ? e : (struct err){0};
	h->worked_us += heal_now_us(h) - now_us;
	if (h->compare)
		compare_figures_of(h->compare, &h->figures);
	pthread_mutex_unlock(&h->lock);
	return wait_us;
}

static void *heal_main(void *ctx)
{
	struct heal *h = ctx;

	pthread_mutex_lock(&h->lock);
	while (!h->is_stopping && !h->is_done) {
		if (h->n_box) {
			pthread_cond_wait(&h->wake, &h->lock);
			continue;
		}
		pthread_mutex_unlock(&h->lock);
		int64_t wait_us = step_heal(h);
		pthread_mutex_lock(&h->lock);
		if (wait_us > 0)
			sleep_heal(h, wait_us);
	}
	h->is_over = true;
	pthread_cond_signal(&h->wake);
	pthread_mutex_unlock(&h->lock);
	return NULL;
}

/* -- life ------------------------------------------------------------------ */
static void free_all(struct heal *h)
{
	end_comparison(h);
	value_buf_free(&h->box);
	free(h->lent);
	pthread_cond_destroy(&h->wake);
	pthread_mutex_destroy(&h->lock);
	free(h);
}

/* A table without a key is not compared: under writers its sides may be equal
 * by chance, and no row can be looked up. Any key has its capture load it
 * again (capture.probe). */
static void ask_for_load(struct heal *h, const struct connector_table *t)
{
	value_buf_bytes(&h->box, bytes_of_text("all"));
	h->n_box = 1;
	h->table_id = t->table->id;
	h->is_done = true;
}

int heal_begin(const struct heal_spec *p, struct heal **out, struct err *e)
{
	struct heal *h = mem_zero(1, sizeof *h);

	h->spec = p->spec;
	h->ports = p->ports;
	h->asked = *p;
	CHECK(pthread_mutex_init(&h->lock, NULL) == 0);
	thread_cond_init(&h->wake);
	task_retry_init(&h->retry, p->spec->seed);
	if (p->first.table && keyless_is(p->first.table->table)) {
		ask_for_load(h, p->first.table);
		*out = h;
		return 0;
	}
	int rc = p->first.table ? begin_comparison(h, &p->first, e) : 0;
	h->unread = h->sides.unread;
	h->has_thread = !p->spec->is_inline;
	if (rc == 0 && h->has_thread)
		rc = thread_start(&h->thread, "heal", heal_main, h, e);
	if (rc)
		free_all(h);
	else
		*out = h;
	return rc;
}

/* One call that blocks may follow the other: told until it is over. */
static void end_thread(struct heal *h)
{
	pthread_mutex_lock(&h->lock);
	h->is_stopping = true;
	while (!h->is_over) {
		pthread_cond_signal(&h->wake);
		/* Under the lock, or it might be freed meanwhile. */
		if (h->compare)
			compare_interrupt(h->compare);
		(void)thread_wait_until(&h->wake, &h->lock,
					thread_now_us() + HEAL_END_US);
	}
	pthread_mutex_unlock(&h->lock);
	thread_join(&h->thread);
}

void heal_end(struct heal *h)
{
	if (!h)
		return;
	if (h->has_thread)
		end_thread(h);
	free_all(h);
}

/* -- what it found --------------------------------------------------------- */
connection_set heal_unread(const struct heal *h)
{
	return h->unread;
}

void heal_look(struct heal *h, struct heal_look *out)
{
	if (!h->has_thread && !h->is_done && h->n_box == 0)
		step_heal(h);
	pthread_mutex_lock(&h->lock);
	*out = (struct heal_look){
		.n = h->n_box,
		.table_id = h->table_id,
		.are_missing = h->are_missing,
		.worked_us = h->worked_us,
		.n_moving = h->n_moving,
		.is_done = h->is_done,
		.figures = h->figures,
		.problem = h->problem,
	};
	if (h->n_box && !h->lent) {
		struct value_reader in = value_reader(value_buf_view(&h->box));
		h->lent = mem_alloc(h->n_box * sizeof *h->lent);
		for (size_t i = 0; i < h->n_box; i++)
			h->lent[i] = value_read_bytes(&in);
	}
	out->keys = h->lent;
	pthread_mutex_unlock(&h->lock);
}

void heal_taken(struct heal *h)
{
	pthread_mutex_lock(&h->lock);
	free(h->lent);
	h->lent = NULL;
	h->n_box = 0;
	pthread_cond_signal(&h->wake);
	pthread_mutex_unlock(&h->lock);
}
