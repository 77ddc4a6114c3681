#include "node/run/task_progress.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "node/run/running.h"
#include "proto/codec.h"

/* -- what is told ---------------------------------------------------------- */
struct progress_parcel {
	Synod__Peer__TaskFigures task;
	Synod__Peer__TableFigures healing, tables[CAPTURE_LOADING_MAX];
	Synod__Peer__TableFigures *list[CAPTURE_LOADING_MAX];
	uint32_t ids[CAPTURE_LOADING_MAX];
	struct capture_tables more_loading, more_healing;
	Synod__Supply__ApiUsage usage;
	uint64_t by_purpose[REQUEST__N];
};

static size_t n_listed(size_t n)
{
	return n < CAPTURE_LOADING_MAX ? n : CAPTURE_LOADING_MAX;
}

static ProtobufCBinaryData pack_more(struct capture_tables *set, size_t n)
{
	return (ProtobufCBinaryData){
		n > CAPTURE_LOADING_MAX ? sizeof set->bits : 0, set->bits};
}

static void pack_tables(struct progress_parcel *p,
			const struct capture_figures *c)
{
	size_t n = n_listed(c->n_tables_loading);

	for (size_t i = 0; i < n; i++) {
		synod__peer__table_figures__init(&p->tables[i]);
		p->tables[i].table_id = c->loading[i].table_id;
		p->tables[i].n_done = c->loading[i].n_loaded;
		p->tables[i].n_estimate = c->loading[i].n_to_load;
		p->list[i] = &p->tables[i];
	}
	p->task.n_loading = n;
	p->task.loading = p->list;
	p->more_loading = c->more_loading;
	p->more_healing = c->more_healing;
	p->task.more_loading = pack_more(&p->more_loading, c->n_tables_loading);
	p->task.more_healing = pack_more(&p->more_healing, c->n_tables_healing);
	if (!c->n_tables_healing)
		return;
	synod__peer__table_figures__init(&p->healing);
	p->healing.table_id = c->table_healing;
	p->healing.n_done = c->n_compared;
	p->healing.n_estimate = c->n_to_compare;
	p->task.healing = &p->healing;
	memcpy(p->ids, c->healing, sizeof(p->ids));
	p->task.tables_healing = p->ids;
	p->task.n_tables_healing = n_listed(c->n_tables_healing);
}

void figures_pack_usage(const struct capture_requests *r, uint64_t *by_purpose,
			Synod__Supply__ApiUsage *out)
{
	synod__supply__api_usage__init(out);
	memcpy(by_purpose, r->n_by_purpose, sizeof r->n_by_purpose);
	out->by_purpose = by_purpose;
	out->n_by_purpose = REQUEST__N;
	out->quota_used = r->quota.used;
	out->quota_limit = r->quota.limit;
}

static void pack_task(struct progress_parcel *p, uint32_t task_id,
		      const struct runner_figures *f)
{
	Synod__Peer__TaskFigures *t = &p->task;

	synod__peer__task_figures__init(t);
	t->task_id = task_id;
	t->epoch = f->epoch;
	t->per_second = f->per_second;
	t->lag_p50_us = f->lag_p50_us;
	t->lag_p99_us = f->lag_p99_us;
	t->applied = f->applied;
	t->upto = f->upto;
	t->retained_bytes = f->capture.retained_bytes;
	t->n_loaded = f->capture.n_loaded;
	t->n_to_load = f->capture.n_to_load;
	t->load_per_second = f->load_per_second;
	t->n_to_come = f->capture.n_tables_loading;
	t->table_loading = f->capture.table_loading;
	t->n_healing = f->capture.n_tables_healing;
	t->n_differing = f->capture.n_differing;
	t->heal_per_second = f->heal_per_second;
	t->is_starting = f->is_starting;
	if (f->stuck.for_us) {
		t->phase = command_text(f->stuck.phase);
		t->phase_doing = command_text(f->stuck.doing);
		t->stuck_us = f->stuck.for_us;
	}
	pack_tables(p, &f->capture);
	figures_pack_usage(&f->capture.requests, p->by_purpose, &p->usage);
	if (f->capture.requests.n_sent)
		t->api_usage = &p->usage;
}

struct clock_readings {
	uint64_t peers[LIMIT_NODES];
	int64_t us[LIMIT_NODES];
};

static void pack_clocks(const struct figures *f, struct clock_readings *r,
			Synod__Peer__Figures *body)
{
	size_t n = 0;

	for (size_t i = 0; i < LIMIT_NODES; i++) {
		if (!f->list[i].peer)
			continue;
		r->peers[n] = f->list[i].peer;
		r->us[n++] = f->list[i].clock_reading_us;
	}
	body->clock_peers = r->peers;
	body->clock_readings_us = r->us;
	body->n_clock_peers = body->n_clock_readings_us = n;
}

/* Every task that runs here, and what time it is. */
static struct blob *all_of_ours(struct running *run)
{
	size_t max = run->runner.view ? run->runner.view->tasks.n : 0, at = 0;
	Synod__Peer__Figures body;
	struct clock_readings readings;
	struct runner_figures f;
	struct progress_parcel *parcels = mem_zero(max + 1, sizeof(*parcels));
	Synod__Peer__TaskFigures **list = mem_zero(max + 1, sizeof(*list));
	struct view *view = run->runner.view;
	for (size_t i = 0; view && i < view->tasks.n && at < max; i++) {
		uint32_t id = view->tasks.list[i].id;
		if (!runner_figures(run, id, &f))
			continue;
		pack_task(&parcels[at], id, &f);
		list[at] = &parcels[at].task;
		at++;
	}
	synod__peer__figures__init(&body);
	body.n_tasks = at;
	body.tasks = list;
	body.fitness = &run->fitness.told;
	body.lease_ms = (uint32_t)(run->liveness.lease_us / 1000);
	body.wall_us = clock_wall_us(&run->ground->clock);
	pack_clocks(&run->figures, &readings, &body);
	body.transfer_term = run->figures.transfer_term;
	body.transfer_to = run->figures.transfer_to;
	run->figures.transfer_term = run->figures.transfer_to = 0;
	struct blob *frame = codec_seal(CODEC_FIGURES, &body.base);
	free(list);
	free(parcels);
	return frame;
}

/* Who waits for a load looks whether it is done. */
static bool is_time(struct figures *f, int64_t now_us)
{
	if (now_us >= f->due_us)
		return true;
	return now_us >= f->due_us - FIGURES_EVERY_US + FIGURES_NEWS_US &&
	       atomic_load(&f->has_news);
}

void figures_turn(struct running *run, int64_t now_us)
{
	const struct members *m = &run->ground->members;

	figures_stuck_turn(run, now_us);
	if (m->n < 2 || !is_time(&run->figures, now_us))
		return;
	atomic_store(&run->figures.has_news, false);
	run->figures.due_us = now_us + FIGURES_EVERY_US;
	struct blob *frame = all_of_ours(run);
	for (size_t i = 0; i < m->n; i++) {
		if (i != m->self && m->list[i].is_connected)
			wire_send(run->ground->wire, m->list[i].facts.id,
				  WIRE_RAFT, blob_ref(frame));
	}
	blob_unref(frame);
	figures_clock_turn(run, now_us);
}

void figures_ask_transfer(struct running *run, uint64_t to)
{
	run->figures.transfer_term = run->ground->view.term;
	run->figures.transfer_to = to;
	atomic_store(&run->figures.has_news, true);
}

bool figures_take_transfer(struct running *run, uint64_t *to)
{
	for (size_t i = 0; i < LIMIT_NODES; i++) {
		Synod__Peer__Figures *said = run->figures.list[i].said;

		if (!said || !said->transfer_term ||
		    said->transfer_term != run->ground->view.term)
			continue;
		said->transfer_term = 0;
		*to = said->transfer_to;
		return true;
	}
	return false;
}

/* -- what is heard --------------------------------------------------------- */
/* Of peer 0: a place that is free. NULL: there is none. */
static struct figures_peer *find_peer(struct figures *f, uint64_t peer)
{
	for (size_t i = 0; i < LIMIT_NODES; i++)
		if (f->list[i].peer == peer)
			return &f->list[i];
	return NULL;
}

static void forget_peer(struct figures_peer *p)
{
	synod__peer__figures__free_unpacked(p->said, NULL);
	*p = (struct figures_peer){0};
}

void figures_forget(struct running *run, uint64_t peer)
{
	struct figures_peer *p = find_peer(&run->figures, peer);

	if (p)
		forget_peer(p);
}

void figures_clear(struct figures *f)
{
	for (size_t i = 0; i < LIMIT_NODES; i++)
		forget_peer(&f->list[i]);
	free(f->stuck);
	f->stuck = NULL;
	f->n_stuck = 0;
}

static void retain_figures(struct running *run, uint64_t peer,
			   Synod__Peer__Figures *said)
{
	struct figures_peer *p = find_peer(&run->figures, peer);
	struct cluster_member *m = members_find(&run->ground->members, peer);
	const int64_t lease_ms = said->lease_ms < LIMIT_LEASE_MS
					 ? said->lease_ms
					 : LIMIT_LEASE_MS;

	if (m && m->detector.lease_us != lease_ms * 1000) {
		m->detector.lease_us = lease_ms * 1000;
		assign_hurry(run);
	}
	if (!p)
		p = find_peer(&run->figures, 0);
	if (!p) {
		synod__peer__figures__free_unpacked(said, NULL);
		return;
	}
	synod__peer__figures__free_unpacked(p->said, NULL);
	p->peer = peer;
	p->said = said;
	p->heard_us = ground_now_us(run->ground);
	figures_clock_take(run, p);
}

bool figures_take(struct running *run, uint64_t peer, const struct blob *frame)
{
	enum { AT_KIND = 1 };
	struct bytes payload;
	struct err e = {0};

	if (frame->len < CODEC_HEADER_BYTES ||
	    frame->data[AT_KIND] != CODEC_FIGURES)
		return false;
	if (codec_open(CODEC_FIGURES, blob_bytes(frame), LIMIT_FRAME_BYTES,
		       &payload, &e))
		return true; /* the next one comes soon */
	ProtobufCMessage *said =
		codec_unpack(&synod__peer__figures__descriptor, payload, &e);
	if (said)
		retain_figures(run, peer, (Synod__Peer__Figures *)said);
	return true;
}

static void unpack_more(ProtobufCBinaryData packed, struct capture_tables *set)
{
	if (packed.len == sizeof set->bits)
		memcpy(set->bits, packed.data, packed.len);
}

static void unpack_tables(const Synod__Peer__TaskFigures *t,
			  struct capture_figures *c)
{
	for (size_t i = 0; i < t->n_loading; i++)
		capture_figures_loading(
			c, &(struct capture_loading){
				   .table_id = t->loading[i]->table_id,
				   .n_loaded = t->loading[i]->n_done,
				   .n_to_load = t->loading[i]->n_estimate});
	unpack_more(t->more_loading, &c->more_loading);
	unpack_more(t->more_healing, &c->more_healing);
	if (t->n_to_come > c->n_tables_loading)
		c->n_tables_loading = t->n_to_come;
	if (!t->healing)
		return;
	c->n_tables_healing = t->n_healing;
	memcpy(c->healing, t->tables_healing,
	       n_listed(t->n_tables_healing) * sizeof(c->healing[0]));
	c->table_healing = t->healing->table_id;
	c->n_compared = t->healing->n_done;
	c->n_to_compare = t->healing->n_estimate;
	c->n_differing = t->n_differing;
}

static void unpack_usage(const Synod__Supply__ApiUsage *usage,
			 struct capture_requests *out)
{
	for (size_t i = 0; i < usage->n_by_purpose && i < REQUEST__N; i++) {
		out->n_by_purpose[i] = usage->by_purpose[i];
		out->n_sent += usage->by_purpose[i];
	}
	out->quota =
		(struct request_quota){usage->quota_used, usage->quota_limit};
}

static void unpack_task(const Synod__Peer__TaskFigures *t,
			struct runner_figures *out)
{
	*out = (struct runner_figures){
		.epoch = t->epoch,
		.per_second = t->per_second,
		.lag_p50_us = t->lag_p50_us,
		.lag_p99_us = t->lag_p99_us,
		.applied = t->applied,
		.upto = t->upto,
		.load_per_second = t->load_per_second,
		.heal_per_second = t->heal_per_second,
		.is_starting = t->is_starting,
		.stuck = {t->phase, t->phase_doing, t->stuck_us},
		.capture = {.retained_bytes = t->retained_bytes,
			    .n_loaded = t->n_loaded,
			    .n_to_load = t->n_to_load,
			    .table_loading = t->table_loading},
	};
	unpack_tables(t, &out->capture);
	if (t->api_usage)
		unpack_usage(t->api_usage, &out->capture.requests);
}

/* The newest of this node; NULL: none, or it is old. */
static const Synod__Peer__Figures *said_by(struct running *run, uint64_t peer)
{
	const struct figures_peer *p = find_peer(&run->figures, peer);
	int64_t old_us = ground_now_us(run->ground) - FIGURES_OLD_US;

	return p && p->heard_us >= old_us ? p->said : NULL;
}

const Synod__Peer__Fitness *figures_fitness(struct running *run, uint64_t peer)
{
	const struct figures_peer *p = find_peer(&run->figures, peer);

	return p && p->said ? p->said->fitness : NULL;
}

static const Synod__Peer__TaskFigures *task_in(const Synod__Peer__Figures *said,
					       const struct task *t)
{
	for (size_t i = 0; said && i < said->n_tasks; i++) {
		if (said->tasks[i]->task_id == t->id &&
		    said->tasks[i]->epoch == t->epoch)
			return said->tasks[i];
	}
	return NULL;
}

bool figures_of(struct running *run, const struct task *t,
		struct runner_figures *out)
{
	if (runner_figures(run, t->id, out))
		return out->epoch == t->epoch;
	const Synod__Peer__TaskFigures *told =
		task_in(said_by(run, t->node_id), t);
	if (told)
		unpack_task(told, out);
	return told;
}

bool figures_is_starting(struct running *run, const struct task *t)
{
	struct runner_figures ours;

	if (t->node_id == run->ground->config.id)
		return !runner_figures(run, t->id, &ours) ||
		       ours.epoch != t->epoch || ours.is_starting;
	const Synod__Peer__Figures *said = said_by(run, t->node_id);
	if (said) {
		const Synod__Peer__TaskFigures *told = task_in(said, t);
		return !told || told->is_starting;
	}
	/* Who is not heard at all is believed after a while. */
	return llabs(clock_wall_us(&run->ground->clock) - t->reported_us) <
	       FIGURES_OLD_US;
}
