#include "node/run/remote_checks.h"

#include <stdlib.h>

#include "node/run/running.h"
#include "proto/codec.h"

/* A call to a database ends within CONNECTOR_CALL_MS; then it is on its way.
 * GIVEN_MAX: each other node waits for one, and may have given up on another.
 */
enum { WAIT_S = CONNECTOR_CALL_MS / 1000 + 2, GIVEN_MAX = 2 * LIMIT_NODES };
/* A remote check about many tables is as many calls: so many of them a second,
 * at the least. */
enum { TABLES_PER_S = 10 };
/* A log-in that goes well is over by then, and has troubled no other node. */
enum { FORESEEN_US = 1000 * 1000 };

/* -- who asks -------------------------------------------------------------- */
static bool has_ended(const struct remote_checks *x)
{
	return x->is_stopping || x->answer || (!x->frame && !x->n_asked);
}

static void await_answer(struct remote_checks *x,
			 const Synod__Peer__ErrandQuestion *question)
{
	size_t n_tables = question->n_tables + question->n_names;
	int64_t wait_s = WAIT_S + (int64_t)(n_tables / TABLES_PER_S);
	const int64_t until_us = thread_now_us() + wait_s * 1000 * 1000;
	bool has_time = true;

	while (!has_ended(x) && has_time)
		has_time = thread_wait_until(&x->told, &x->lock, until_us);
}

/* Under the lock. */
static void post_question(struct running *run,
			  const Synod__Peer__ErrandQuestion *question,
			  uint64_t to)
{
	struct remote_checks *x = &run->remote_checks;
	Synod__Peer__Errand remote_check;

	synod__peer__errand__init(&remote_check);
	remote_check.boot = run->ground->boot;
	remote_check.question =
		(Synod__Peer__ErrandQuestion *)(uintptr_t)question;
	remote_check.number = ++x->number;
	x->frame = codec_seal(CODEC_REMOTE_CHECK, &remote_check.base);
	x->to = to;
	x->n_asked = 0;
}

/* Under the lock. Gives the answer, if there is one. */
static Synod__Peer__ErrandAnswer *end_question(struct remote_checks *x)
{
	Synod__Peer__ErrandAnswer *answer = x->answer;

	x->answer = NULL;
	x->n_asked = 0;
	x->is_foreseen = false;
	blob_unref(x->frame);
	x->frame = NULL;
	return answer;
}

static void foresee_question(void *ctx,
			     const Synod__Peer__ErrandQuestion *question)
{
	struct running *run = ctx;
	struct remote_checks *x = &run->remote_checks;

	pthread_mutex_lock(&x->lock);
	synod__peer__errand_answer__free_unpacked(end_question(x), NULL);
	if (question) {
		post_question(run, question, 0);
		x->send_us = thread_now_us() + FORESEEN_US;
		x->is_foreseen = true;
	}
	pthread_mutex_unlock(&x->lock);
}

static Synod__Peer__ErrandAnswer *
ask_peers(void *ctx, const Synod__Peer__ErrandQuestion *question,
	  uint64_t *node, struct err *e)
{
	struct running *run = ctx;
	struct remote_checks *x = &run->remote_checks;

	pthread_mutex_lock(&x->lock);
	if (!x->is_foreseen)
		post_question(run, question, *node);
	x->send_us = 0;
	pthread_mutex_unlock(&x->lock);
	ground_wake(run->ground);

	pthread_mutex_lock(&x->lock);
	await_answer(x, question);
	Synod__Peer__ErrandAnswer *answer = end_question(x);
	if (answer)
		*node = x->by;
	pthread_mutex_unlock(&x->lock);
	if (!answer)
		err_set(e, ERR_NETWORK,
			"no other node can reach the connection; "
			"check that its system is running and that its host and port are correct");
	return answer;
}

struct define_others remote_checks_port(struct running *run)
{
	return (struct define_others){
		.ctx = run, .ask = ask_peers, .foresee = foresee_question};
}

void remote_checks_turn(struct running *run)
{
	struct remote_checks *x = &run->remote_checks;
	const struct members *m = &run->ground->members;

	pthread_mutex_lock(&x->lock);
	if (x->frame && thread_now_us() < x->send_us) {
		pthread_mutex_unlock(&x->lock);
		return;
	}
	struct blob *frame = x->frame;
	for (size_t i = 0; frame && i < m->n; i++) {
		uint64_t id = m->list[i].facts.id;
		if (i != m->self && m->list[i].is_connected &&
		    (!x->to || x->to == id) &&
		    frame->len <= LIMIT_FRAME_BYTES &&
		    wire_send(run->ground->wire, id, WIRE_RAFT,
			      blob_ref(frame)))
			x->asked[x->n_asked++] = id;
	}
	x->frame = NULL;
	if (frame && !x->n_asked)
		pthread_cond_signal(&x->told);
	pthread_mutex_unlock(&x->lock);
	blob_unref(frame);
}

/* That member says nothing, or no: answer is NULL. Takes the answer. */
static void hear_answer(struct running *run, uint64_t peer, uint64_t number,
			Synod__Peer__ErrandAnswer *answer)
{
	struct remote_checks *x = &run->remote_checks;
	size_t at = 0;

	pthread_mutex_lock(&x->lock);
	while (at < x->n_asked && x->asked[at] != peer)
		at++;
	if (at < x->n_asked && number == x->number) {
		x->asked[at] = x->asked[--x->n_asked];
		/* Of all that were asked the first counts that can do it. */
		if (answer && !x->answer && (x->to || !answer->code)) {
			x->answer = answer;
			x->by = peer;
			answer = NULL;
		}
		pthread_cond_signal(&x->told);
	}
	pthread_mutex_unlock(&x->lock);
	if (answer)
		synod__peer__errand_answer__free_unpacked(answer, NULL);
}

void remote_checks_lost(struct running *run, uint64_t peer)
{
	pthread_mutex_lock(&run->remote_checks.lock);
	uint64_t number = run->remote_checks.number;
	pthread_mutex_unlock(&run->remote_checks.lock);
	hear_answer(run, peer, number, NULL);
}

/* -- who does it ----------------------------------------------------------- */
struct remote_check_job {
	struct job job; /* first */
	struct running *run;
	uint64_t peer;
	Synod__Peer__Errand *asked;
	struct blob *answer;
};

static void free_remote_check(struct job *job)
{
	struct remote_check_job *j = (struct remote_check_job *)job;

	j->run->remote_checks.n_given--;
	synod__peer__errand__free_unpacked(j->asked, NULL);
	blob_unref(j->answer);
	free(j);
}

static void do_remote_check(struct job *job)
{
	struct remote_check_job *j = (struct remote_check_job *)job;
	const struct define_env env = {.connector = connectors_at,
				       .secrets = &j->run->runner.secrets_port,
				       .node = &j->run->runner.node,
				       .base_dir =
					       ground_base_dir(j->run->ground)};
	Synod__Peer__ErrandAnswer answer;
	Synod__Peer__Errand remote_check;
	struct arena arena;

	arena_init(&arena, 65536);
	synod__peer__errand__init(&remote_check);
	remote_check_do(j->asked->question, &env, &arena, &answer);
	remote_check.boot = j->asked->boot;
	remote_check.number = j->asked->number;
	remote_check.answer = &answer;
	j->answer = codec_seal(CODEC_REMOTE_CHECK, &remote_check.base);
	arena_free(&arena);
}

static void send_answer(struct job *job)
{
	struct remote_check_job *j = (struct remote_check_job *)job;

	if (j->answer->len <= LIMIT_FRAME_BYTES)
		wire_send(j->run->ground->wire, j->peer, WIRE_RAFT,
			  blob_ref(j->answer));
	free_remote_check(job);
}

/* Takes the remote check. */
static void give_remote_check(struct running *run, uint64_t peer,
			      Synod__Peer__Errand *asked)
{
	if (run->remote_checks.n_given >= GIVEN_MAX) {
		synod__peer__errand__free_unpacked(asked, NULL);
		return;
	}
	struct remote_check_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){.run = do_remote_check,
			      .done = send_answer,
			      .drop = free_remote_check};
	j->run = run;
	j->peer = peer;
	j->asked = asked;
	run->remote_checks.n_given++;
	worker_give(&run->remote_checks.worker, &j->job);
}

bool remote_checks_take(struct running *run, uint64_t peer,
			const struct blob *frame)
{
	enum { AT_KIND = 1 };
	struct bytes payload;
	struct err e = {0};

	if (frame->len < CODEC_HEADER_BYTES ||
	    frame->data[AT_KIND] != CODEC_REMOTE_CHECK)
		return false;
	if (codec_open(CODEC_REMOTE_CHECK, blob_bytes(frame), LIMIT_FRAME_BYTES,
		       &payload, &e))
		return true; /* who waits gives it up */
	Synod__Peer__Errand *remote_check = (Synod__Peer__Errand *)codec_unpack(
		&synod__peer__errand__descriptor, payload, &e);
	if (!remote_check)
		return true;
	if (remote_check->question) {
		give_remote_check(run, peer, remote_check);
		return true;
	}
	if (remote_check->answer && remote_check->boot == run->ground->boot) {
		hear_answer(run, peer, remote_check->number,
			    remote_check->answer);
		remote_check->answer = NULL;
	}
	synod__peer__errand__free_unpacked(remote_check, NULL);
	return true;
}

/* -- life ------------------------------------------------------------------ */
int remote_checks_open(struct running *run, struct err *e)
{
	struct remote_checks *x = &run->remote_checks;

	pthread_mutex_init(&x->lock, NULL);
	thread_cond_init(&x->told);
	x->is_open = true;
	return worker_open(&x->worker, "errands", &run->ground->mailbox, e);
}

void remote_checks_stop(struct running *run)
{
	struct remote_checks *x = &run->remote_checks;

	if (!x->is_open)
		return;
	pthread_mutex_lock(&x->lock);
	x->is_stopping = true;
	pthread_cond_signal(&x->told);
	pthread_mutex_unlock(&x->lock);
}

void remote_checks_close(struct running *run)
{
	struct remote_checks *x = &run->remote_checks;

	if (!x->is_open)
		return;
	worker_close(&x->worker);
	pthread_cond_destroy(&x->told);
	pthread_mutex_destroy(&x->lock);
	x->is_open = false;
}
