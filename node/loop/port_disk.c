#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/check.h"
#include "base/log.h"
#include "node/loop/stand_in.h"
#include "node/node.h"

/* -- at start and after an install: blocking ------------------------------- */
static void disk_load(void *ctx, struct replica_loaded *out)
{
	struct node *n = ctx;
	struct log_bounds bounds;
	struct state_point point;

	*out = (struct replica_loaded){0};
	hard_state_get(n->hard, &out->term, &out->vote);
	log_bounds(n->ground.log, &bounds);
	state_point(n->ground.state, &point);
	out->first_index = bounds.first_index;
	out->last_index = bounds.last_index;
	out->base_index = bounds.base_index;
	out->base_term = bounds.base_term;
	out->applied_index = point.index;
	out->applied_term = point.term;
	out->conf_index = point.conf_index;
	out->conf = point.conf; /* its reference travels on */
}

static bool disk_read(void *ctx, uint64_t index, struct log_entry *out)
{
	struct node *n = ctx;
	struct log_reader reader;
	struct err e = {0};

	if (log_read_begin(n->ground.log, &reader, &e)) {
		log_event(
			LOG_ERROR, "log_read_failed",
			"index=%llu why=%s next=\"the change log is unreadable; "
			"check the disk, then see docs/operations/recovery.md\"",
			(unsigned long long)index, LOG_Q(e.text));
		return false;
	}
	int rc = log_read(&reader, index, out, &e);
	if (!rc) {
		if (out->len > n->read_cap || !n->read_buf) {
			n->read_cap = out->len + 4096;
			n->read_buf = mem_grow(n->read_buf, n->read_cap);
		}
		if (out->len)
			memcpy(n->read_buf, out->data, out->len);
		out->data = n->read_buf;
	} else {
		log_event(
			LOG_ERROR, "log_read_failed",
			"index=%llu why=%s next=\"the change log is unreadable; "
			"check the disk, then see docs/operations/recovery.md\"",
			(unsigned long long)index, LOG_Q(e.text));
	}
	log_read_end(&reader);
	return rc == 0;
}

/* Raft must not answer anybody before this is durable, so the turn waits for
 * the disk here, and only here: one 4 KiB overwrite of a preallocated file. */
static void disk_set_hard_state(void *ctx, uint64_t term, uint64_t vote)
{
	struct node *n = ctx;
	struct err e = {0};

	if (!hard_state_set(n->hard, term, vote, &e))
		return;
	/* Whatever was promised may not be on disk: not one more message may
	 * leave this process. */
	log_event(
		LOG_ERROR, "hard_state_failed",
		"why=%s next=\"the node stops because it could not save its Raft term and vote; "
		"check the disk and its free space, then start it\"",
		LOG_Q(e.text));
	_Exit(e.code == ERR_FULL ? EX_TEMPFAIL : EX_IOERR);
}

/* -- the ordered queue ----------------------------------------------------- */
static void note_wanted(struct node *n)
{
	if (n->disk_wanted++ == n->disk_done)
		n->disk_moved_us = ground_now_us(&n->ground);
}

static void disk_append(void *ctx, const struct log_entry *entries,
			size_t count, uint64_t ticket)
{
	struct node *n = ctx;

	pending_add(&n->run, entries, count);
	note_wanted(n);
	if (n->disk_wanted != n->disk_done + 1)
		log_append(n->ground.log, entries, count, ticket);
	else if (log_stage(n->ground.log, entries, count, ticket))
		n->staged_ticket = ticket;
}

static void disk_truncate(void *ctx, uint64_t index, uint64_t ticket)
{
	struct node *n = ctx;

	note_wanted(n);
	log_truncate(n->ground.log, index, ticket);
}

static void disk_prepend(void *ctx, const struct log_entry *entries,
			 size_t count)
{
	struct node *n = ctx;

	note_wanted(n);
	log_prepend(n->ground.log, entries, count, NODE_TICKET_FRONT);
}

void port_disk_done(struct node *n, uint64_t ticket)
{
	struct log_bounds bounds;

	if (ticket == 0)
		return; /* a reset of start.c: what follows it tells */
	if (ticket == NODE_TICKET_START) {
		start_written(n);
		return;
	}
	CHECK(n->disk_done < n->disk_wanted);
	n->disk_done++;
	n->disk_moved_us = ground_now_us(&n->ground);
	if (ticket != NODE_TICKET_FRONT) {
		replica_disk_done(n->ground.replica, ticket);
		return;
	}
	log_bounds(n->ground.log, &bounds);
	replica_prepended(n->ground.replica, bounds.first_index);
}

static void disk_commit(void *ctx, uint64_t index)
{
	struct node *n = ctx;

	n->state_wanted = index;
}

/* Decisions first: tasks wait for them, and they take microseconds. */
void port_disk_work(void *node)
{
	struct node *n = node;
	struct state_store *state = n->ground.state;
	struct log_store *log = n->ground.log;
	const uint64_t ticket = n->staged_ticket;
	const uint64_t index =
		n->state_wanted > n->state_given ? n->state_wanted : 0;

	pending_announce(&n->run);
	if (!ticket && !index)
		return;
	n->staged_ticket = 0;
	n->state_given = n->state_wanted;
	stand_in_begin(n->stand_in);
	if (index)
		state_decide(state, index);
	const bool is_written = ticket && log_write_staged(log, ticket);
	const bool was_covered = stand_in_end(n->stand_in);

	if (is_written)
		port_disk_done(n, ticket);
	if (is_written || was_covered)
		loop_wake(&n->loop);
}

/* -- entries for a follower, off the loop ---------------------------------- */
struct disk_fetch {
	struct job job;
	struct node *node;
	uint64_t index, ticket;
	uint64_t peer, join; /* join: those up to it, for this peer; 0: from
				index on */
	size_t bytes_max;
	struct log_entry *entries; /* data: offsets into block until the end */
	size_t n, cap;
	uint8_t *block;
	size_t len, block_cap;
	struct err e;
};

static void fetch_add(struct disk_fetch *f, const struct log_entry *entry)
{
	f->entries = mem_room(f->entries, f->n, &f->cap, sizeof f->entries[0]);
	if (f->len + entry->len > f->block_cap) {
		f->block_cap = 2 * f->block_cap + entry->len + 4096;
		f->block = mem_grow(f->block, f->block_cap);
	}
	if (entry->len)
		memcpy(f->block + f->len, entry->data, entry->len);
	f->entries[f->n] = *entry;
	f->entries[f->n++].data = NULL; /* the block may still move */
	f->len += entry->len;
}

static void read_from(struct disk_fetch *f, struct log_reader *reader)
{
	struct log_entry entry;

	while (f->len < f->bytes_max && f->n < LIMIT_GROUP_COUNT) {
		if (log_read(reader, f->index + f->n, &entry, &f->e))
			break;
		if (f->n && f->len + entry.len > f->bytes_max)
			break;
		fetch_add(f, &entry);
	}
}

static void read_up_to(struct disk_fetch *f, struct log_reader *reader)
{
	struct log_entry entry;

	if (log_read_start(reader, f->join, f->bytes_max, &f->index, &f->e))
		return;
	if (f->join - f->index >= LIMIT_MESSAGE_ENTRIES)
		f->index = f->join - LIMIT_MESSAGE_ENTRIES + 1;
	for (uint64_t i = f->index; i <= f->join; i++) {
		if (log_read(reader, i, &entry, &f->e)) {
			f->n = 0;
			return;
		}
		fetch_add(f, &entry);
	}
}

static void fetch_run(struct job *job)
{
	struct disk_fetch *f = (struct disk_fetch *)job;
	struct log_reader reader;

	if (log_read_begin(f->node->ground.log, &reader, &f->e))
		return;
	if (f->join)
		read_up_to(f, &reader);
	else
		read_from(f, &reader);
	log_read_end(&reader);
	const uint8_t *at = f->block;
	for (size_t i = 0; i < f->n; i++) {
		f->entries[i].data = at;
		at += f->entries[i].len;
	}
}

static void fetch_drop(struct job *job)
{
	struct disk_fetch *f = (struct disk_fetch *)job;

	free(f->entries);
	free(f->block);
	free(f);
}

static void fetch_done(struct job *job)
{
	struct disk_fetch *f = (struct disk_fetch *)job;
	struct node *n = f->node;

	/* The end of the log, or what was forgotten meanwhile. */
	if (f->e.code && f->e.code != ERR_NOTFOUND)
		ground_fail(&n->ground, &f->e);
	else if (f->join)
		replica_fetched_before(n->ground.replica, f->join, f->peer,
				       f->entries, f->n);
	else
		replica_fetched(n->ground.replica, f->ticket, f->entries, f->n);
	fetch_drop(job);
}

static struct disk_fetch *fetch_new(struct node *n, size_t bytes_max)
{
	struct disk_fetch *f = mem_zero(1, sizeof(*f));

	f->job = (struct job){
		.run = fetch_run, .done = fetch_done, .drop = fetch_drop};
	f->node = n;
	f->bytes_max = bytes_max;
	return f;
}

static void disk_fetch(void *ctx, uint64_t index, size_t bytes_max,
		       uint64_t ticket)
{
	struct node *n = ctx;
	struct disk_fetch *f = fetch_new(n, bytes_max);

	f->index = index;
	f->ticket = ticket;
	worker_give(&n->ground.reader, &f->job);
}

static void disk_fetch_before(void *ctx, uint64_t join, size_t bytes_max,
			      uint64_t peer)
{
	struct node *n = ctx;
	struct disk_fetch *f = fetch_new(n, bytes_max);

	f->join = join;
	f->peer = peer;
	worker_give(&n->ground.reader, &f->job);
}

struct replica_disk port_disk(struct node *n)
{
	return (struct replica_disk){
		.ctx = n,
		.load = disk_load,
		.read = disk_read,
		.set_hard_state = disk_set_hard_state,
		.append = disk_append,
		.truncate = disk_truncate,
		.commit = disk_commit,
		.fetch = disk_fetch,
		.fetch_before = disk_fetch_before,
		.prepend = disk_prepend,
		.image_suits = images_suit,
		.image_make = images_make,
		.image_read = images_read,
		.image_write = images_write,
		.image_install = images_install,
	};
}
