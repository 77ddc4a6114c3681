#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/advice.h"
#include "base/log.h"
#include "base/progress.h"
#include "cluster/core/control/command.h"
#include "cluster/core/storage/depot.h"
#include "node/run/runner_task.h"
#include "node/task/file_spool.h"
#include "proto/codec.h"

enum {
	/* The state's disk stands still. */
	SAVED_WAIT_US = 10 * 1000 * 1000,
	/* Pieces at once: while one is written the next one arrives. */
	PIECES_FLYING = 2,
	/* How long a spool waits for one piece, and how often it looks. This
	 * ends before the loop would give the piece up. */
	PIECE_WAIT_US = LIMIT_PROPOSAL_MS * 1000 / 2,
	PIECE_LOOK_US = 1000,
	/* Of a ticket: where the piece begins; above it the task's serial. */
	TICKET_AT_BITS = 32,
};
_Static_assert(LIMIT_FILE_BYTES < (size_t)1 << TICKET_AT_BITS, "it fits");

/* -- the task's side ------------------------------------------------------- */
struct cargo_read {
	const uint8_t *digest;
	uint64_t size, bytes;
	/* For all of it, or for one piece. Neither: only how much there is. */
	uint8_t *out;
	struct value_buf *piece_out;
	size_t piece;
	bool is_read;
};

static void read_cargo(const struct kv *kv, void *ctx)
{
	struct cargo_read *r = ctx;

	if (r->out)
		r->is_read = depot_read(kv, r->digest, r->size, r->out);
	else if (r->piece_out)
		r->is_read =
			depot_read_piece(kv, r->digest, r->piece, r->piece_out);
	else
		r->bytes = depot_bytes(kv, r->digest, &r->size);
}

/* The caller has added the content to cargo_bytes. */
static int post_content(struct runner_task *t, struct blob *content,
			const struct runner_cargo *cargo)
{
	struct runner_proposal *p = mem_zero(1, sizeof(*p));

	/* The box counts what lies in it: the content is no load to it. */
	*p = (struct runner_proposal){
		.note = {.size_bytes = sizeof(*p), .kind = NOTE_TASK_PROPOSAL},
		.serial = t->serial,
		.command = blob_ref(content),
		.is_cargo = true,
		.cargo = *cargo,
	};
	if (mailbox_post_always(&t->run->ground->mailbox, &p->note))
		return 0;
	atomic_fetch_sub(&t->run->runner.cargo_bytes, content->len);
	blob_unref(p->command);
	free(p);
	return ERR_CLOSED;
}

/* The loop drops its reference when it is done with a piece. The task's wakeup
 * is left alone, because a signal is meant for the wait after this step. */
static int await_piece(struct runner_task *t, struct blob *piece)
{
	const int64_t until_us = thread_now_us() + PIECE_WAIT_US;
	const struct timespec pause = {.tv_nsec = PIECE_LOOK_US * 1000L};

	while (atomic_load(&piece->refs) > 1) {
		if (atomic_load(&t->is_stopping))
			return ERR_CLOSED;
		if (thread_now_us() >= until_us)
			return ERR_TIMEOUT;
		(void)nanosleep(&pause, NULL);
	}
	return 0;
}

/* The task's thread reads the spool, because the loop must not wait for a disk,
 * and stays one piece ahead of the log. If it gives up, the ledger rejects the
 * command that refers to the value, and the task reads the value again. */
static int bring_spool(struct runner_task *t, const struct cargo_spool *spool,
		       struct runner_cargo *cargo)
{
	struct blob *previous = NULL, *piece = NULL;
	size_t n = (cargo->at < cargo->size ? cargo->at : cargo->size - 1) /
		   LIMIT_PIECE_BYTES;
	struct err e = {0};
	int rc = 0;

	for (; rc == 0 && n * LIMIT_PIECE_BYTES < cargo->size; n++) {
		if (spool->read(spool, n, &piece, &e)) {
			log_event(
				LOG_WARN, "spool_read_failed",
				"task=%s why=%s next=\"Synod downloads the file again; "
				"if this recurs, check the disk of the data directory\"",
				t->name, LOG_Q(e.text));
			break;
		}
		cargo->base = n * LIMIT_PIECE_BYTES;
		if (cargo->at < cargo->base)
			cargo->at = cargo->base;
		atomic_fetch_add(&t->run->runner.cargo_bytes, piece->len);
		rc = post_content(t, piece, cargo);
		if (rc == 0 && previous)
			rc = await_piece(t, previous);
		if (rc == 0 && atomic_load(&t->run->runner.is_full))
			rc = ERR_FULL;
		blob_unref(previous);
		previous = piece;
		progress_note();
	}
	blob_unref(previous);
	return rc == ERR_TIMEOUT ? 0 : rc;
}

/* What the state has of it, from another change or from who read it before us,
 * need not come again. */
int runner_bring(void *ctx, const struct cargo_item *item)
{
	struct runner_task *t = ctx;
	struct runner *r = &t->run->runner;
	struct cargo_read had = {.digest = item->digest};
	const size_t len =
		item->content ? item->content->len : (size_t)item->spool->len;
	struct runner_cargo cargo = {.size = len, .again_at = SIZE_MAX};

	if (t->capture && atomic_load(&r->is_full))
		return ERR_FULL;
	if (item->content &&
	    atomic_fetch_add(&r->cargo_bytes, len) + len > LIMIT_CARGO_BYTES) {
		atomic_fetch_sub(&r->cargo_bytes, len);
		return ERR_BUSY;
	}
	runner_state(t, read_cargo, &had);
	cargo.at = (size_t)had.bytes;
	memcpy(cargo.digest, item->digest, sizeof(cargo.digest));
	return item->content ? post_content(t, item->content, &cargo)
			     : bring_spool(t, item->spool, &cargo);
}

static void read_state(struct running *run, struct cargo_read *r)
{
	pthread_rwlock_rdlock(&run->runner.stores);
	state_read(run->ground->state, read_cargo, r);
	pthread_rwlock_unlock(&run->runner.stores);
}

static int fetch(struct running *run, struct cargo_read *r, struct err *e)
{
	struct decided *d = &run->ground->machine.decided;

	read_state(run, r);
	/* The state shows what is durable: what came just now is not. */
	if (!r->is_read &&
	    decided_wait(d, atomic_load(&d->index), SAVED_WAIT_US))
		read_state(run, r);
	mapped_look(run->ground);
	if (r->is_read)
		return 0;
	return err_set(
		e, ERR_NOTFOUND,
		"a large value of %llu bytes was discarded because no task was expected to read it" ADVICE_BUG,
		(unsigned long long)r->size);
}

int runner_fetch(void *ctx, const struct cargo *name, uint8_t *out,
		 struct err *e)
{
	const struct runner_task *t = ctx;
	struct cargo_read r = {.digest = name->digest, .size = name->len};

	r.out = out;
	return fetch(t->run, &r, e);
}

/* -- for connectors that stream -------------------------------------------- */
static int store_spool(void *ctx, struct cargo_spool **out, struct err *e)
{
	const struct running *run = ctx;

	return file_spool_open(run->ground->config.data,
			       FILE_SPOOL_RESERVE_BYTES, out, e);
}

static int store_read(void *ctx, const struct cargo *c, size_t piece,
		      struct value_buf *out, struct err *e)
{
	struct cargo_read r = {.digest = c->digest,
			       .size = c->len,
			       .piece = piece,
			       .piece_out = out};

	return fetch(ctx, &r, e);
}

struct cargo_store runner_cargo_store(struct running *run)
{
	return (struct cargo_store){run, store_spool, store_read};
}

/* -- the loop's side ------------------------------------------------------- */
static int propose_piece(struct running *run, const struct runner_task *t,
			 const struct runner_proposal *p, size_t len)
{
	const struct runner_cargo *c = &p->cargo;
	Synod__Command__Cargo body = SYNOD__COMMAND__CARGO__INIT;

	body.task_id = t->id;
	body.epoch = t->spec.epoch;
	body.digest = codec_lend((struct bytes){c->digest, sizeof(c->digest)});
	body.size = c->size;
	body.at = c->at;
	body.data.data = p->command->data + (c->at - c->base);
	body.data.len = len;
	return runner_propose(run, &body.base, RUNNER_CARGO,
			      p->serial << TICKET_AT_BITS | c->at);
}

/* The next piece. One that the state has already is said all the same, with
 * nothing of it: so it stays until the command that names it is there. */
static bool send_piece(struct running *run, const struct runner_task *t,
		       struct runner_proposal *p)
{
	struct runner_cargo *c = &p->cargo;
	size_t left = c->base + p->command->len - c->at;
	size_t len = left < LIMIT_PIECE_BYTES ? left : LIMIT_PIECE_BYTES;

	if (propose_piece(run, t, p, len))
		return false;
	c->at += len;
	c->was_said = true;
	c->n_flying++;
	ground_wake(run->ground); /* the replica has had its turn */
	return true;
}

bool runner_cargo_step(struct running *run, struct runner_proposal *p)
{
	const struct runner_task *t = runner_find(&run->runner, p->serial);
	struct runner_cargo *c = &p->cargo;
	bool is_stuck = false;

	/* Those behind a piece that got lost count for nothing. */
	if (c->n_flying == 0 && c->again_at != SIZE_MAX) {
		c->at = c->again_at;
		c->again_at = SIZE_MAX;
		c->was_said = false;
	}
	while (t && !is_stuck && c->again_at == SIZE_MAX &&
	       c->n_flying < PIECES_FLYING &&
	       (!c->was_said || c->at < c->base + p->command->len))
		is_stuck = !send_piece(run, t, p);
	/* What is on its way is waited for: its fate looks for it here. */
	if (c->n_flying)
		return false;
	/* Given up, the command that names it does not count, and comes again.
	 */
	return !is_stuck || ground_now_us(run->ground) >= p->deadline_us;
}

void runner_cargo_fate(struct running *run, uint64_t ticket, int code)
{
	const uint64_t mask = ((uint64_t)1 << TICKET_AT_BITS) - 1;
	struct runner_proposal *p = run->runner.queue;

	while (p && !(p->is_cargo && p->cargo.n_flying &&
		      p->serial == ticket >> TICKET_AT_BITS))
		p = (struct runner_proposal *)p->note.next;
	if (!p)
		return;
	p->cargo.n_flying--;
	if (code == 0)
		p->deadline_us = ground_now_us(run->ground) +
				 (int64_t)LIMIT_PROPOSAL_MS * 1000;
	else if ((ticket & mask) < p->cargo.again_at)
		p->cargo.again_at = (size_t)(ticket & mask);
	ground_wake(run->ground);
}
