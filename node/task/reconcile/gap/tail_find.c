/* Locates the tail by reading the log backward to the newest batch that the
 * promoted standby has. */
#include <stdlib.h>

#include "base/endian.h"
#include "base/map.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/gap/tail.h"
#include "proto/codec.h"
#include "proto/delta.h"
#include "proto/level.h"
#include "proto/limits.h"

/* Limits the search before the tail for the checkpoints that the source has. */
enum { TAIL_ECHO_ENTRIES = 100000 };

struct search {
	const struct tail_question *q;
	bool (*has)(void *arg, struct bytes position, struct bytes writers);
	void *arg;
	uint64_t index; /* of the entry at hand */
	/* Where the source stood after that entry, and room for the next. */
	struct value_buf position, earlier;
	struct tail_place place;
	uint64_t n_changes;
	int64_t first_us;
	bool is_whole; /* a transaction of the tail has ended */
	bool is_found, is_in_vain;
	struct map *tasks; /* whose last checkpoints it lacks */
};

static void place_write(const struct tail_place *p, struct value_buf *out)
{
	value_buf_varint(out, p->lost_after);
	value_buf_varint(out, p->cut_from);
	value_buf_varint(out, p->redone_after);
	value_buf_varint(out, p->writer);
	value_buf_varint(out, p->is_again);
	value_buf_varint(out, p->is_old);
	if (p->is_partial)
		value_buf_varint(out, 1);
}

bool tail_place_read(struct bytes tail, struct tail_place *out)
{
	struct value_reader in = value_reader(tail);

	out->lost_after = value_read_varint(&in);
	out->cut_from = value_read_varint(&in);
	out->redone_after = value_read_varint(&in);
	out->writer = value_read_varint(&in);
	out->is_again = value_read_varint(&in) != 0;
	out->is_old = value_read_varint(&in) != 0;
	if (in.is_bad)
		return false;
	out->is_partial = value_read_varint(&in) != 0; /* absent reads as 0 */
	return true;
}

static void take_echo(struct search *s, const struct change_txn *echo)
{
	uint8_t id[4];
	const struct bytes key = {id, sizeof id};

	put_u32(id, echo->task_id);
	if (!s->is_found)
		map_put(s->tasks, key, key);
	else if (map_delete(s->tasks, key) &&
		 echo->applied_index < s->place.redone_after)
		s->place.redone_after = echo->applied_index;
}

static void take_changes(struct search *s, const Synod__Command__Batch *b)
{
	struct change_reader r;
	struct change_txn txn;
	bool has_whole = false;

	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind == TXN_ECHO)
			take_echo(s, &txn);
		if (s->is_found)
			continue;
		s->n_changes += txn.n_changes;
		has_whole |= txn.kind != TXN_SEGMENT;
		if (txn.kind == TXN_SEGMENT && !s->is_whole)
			s->place.cut_from = s->index;
	}
	s->is_whole |= has_whole;
}

/* Moves s->position to before the batch. False: there was none. */
static bool step_back(struct search *s, const Synod__Command__Batch *b)
{
	const struct value_buf later = s->position;

	if (b->delta.len == 0)
		value_buf_set(&s->earlier, codec_bytes(b->from));
	else if (!delta_revert(codec_bytes(b->delta), value_buf_view(&later),
			       &s->earlier))
		return false;
	s->position = s->earlier;
	s->earlier = later;
	return s->position.len > 0;
}

/* The search fails at an earlier lost position or at the first batch, because
 * the log then does not show everything that the source lacks. */
static void search_batch(void *arg, const Synod__Command__Batch *b)
{
	struct search *s = arg;

	if (b->task_id != s->q->spec->id)
		return;
	const struct bytes to = b->delta.len ? value_buf_view(&s->position)
					     : codec_bytes(b->to);
	if (!s->is_found && s->has(s->arg, to, codec_bytes(b->writers))) {
		s->is_found = true;
		s->place.is_again = b->tail.len > 0;
		s->place.lost_after = s->place.redone_after = s->index;
	}
	take_changes(s, b);
	if (s->is_found)
		return;
	s->first_us = b->time_us;
	s->is_in_vain = b->is_behind_gap || !step_back(s, b) ||
			s->n_changes > LIMIT_TAIL_CHANGES;
}

static bool wants_more(const struct search *s)
{
	if (!s->is_found)
		return !s->is_in_vain;
	return map_count(s->tasks) &&
	       s->place.lost_after - s->index < TAIL_ECHO_ENTRIES;
}

static bool look_back(void *ctx,
		      bool (*has)(void *arg, struct bytes position,
				  struct bytes writers),
		      void *arg)
{
	struct search *s = ctx;
	const struct task_ports *p = s->q->ports;

	s->has = has;
	s->arg = arg;
	s->position.len = 0;
	s->index = p->position(p->ctx, s->q->spec->id, &s->position);
	while (s->index && wants_more(s) &&
	       p->batch(p->ctx, s->index, search_batch, s) == 0)
		s->index--;
	if (map_count(s->tasks) && s->index < s->place.redone_after)
		s->place.redone_after = s->index;
	return s->is_found;
}

int tail_find(const struct tail_question *q, const struct tail_answer *out,
	      struct err *e)
{
	struct search s = {.q = q, .tasks = map_new()};
	struct capture_past past = {.ctx = &s, .look_back = look_back};

	int rc = q->spec->connector->capture.leave_tail(
		q->handle, q->position, &past, out->position, e);
	map_free(s.tasks);
	value_buf_free(&s.position);
	value_buf_free(&s.earlier);
	if (rc <= 0)
		return rc;
	s.place.writer = past.writer;
	s.place.is_again |= past.is_again;
	s.place.is_old = q->ports->wall_us(q->ports->ctx) - s.first_us >
			 (int64_t)LIMIT_TAIL_DELETES_S * 1000 * 1000;
	if (past.is_told && !s.place.is_old)
		s.place.is_partial = !tail_again(q, &s.place, out->changes) &&
				     q->spec->level >= LEVEL_RECONCILE;
	place_write(&s.place, out->tail);
	*out->n_changes = s.n_changes;
	return 1;
}

/* The search for a promotion that no echo has followed. */
struct promotion {
	uint32_t task_id;
	struct tail_place place;
	bool is_found, has_echo;
};

static void find_promotion(void *arg, const Synod__Command__Batch *b)
{
	struct promotion *p = arg;
	struct change_reader r;
	struct change_txn txn;

	if (b->task_id != p->task_id)
		return;
	p->is_found = tail_place_read(codec_bytes(b->tail), &p->place);
	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0)
		p->has_echo |= txn.kind == TXN_ECHO;
}

static void ignore_batch(void *arg, const Synod__Command__Batch *b)
{
}

bool tail_is_unrecoverable(const struct task_spec *spec,
			   const struct task_ports *ports)
{
	struct promotion p = {.task_id = spec->id};

	if (!ports->batch || !spec->connector->capture.leave_tail)
		return false;
	const uint64_t last = ports->decided(ports->ctx);

	for (uint64_t i = last; !p.is_found; i--)
		if (i == 0 || p.has_echo || last - i >= TAIL_ECHO_ENTRIES ||
		    ports->batch(ports->ctx, i, find_promotion, &p))
			return false;
	return p.place.redone_after < p.place.lost_after &&
	       ports->batch(ports->ctx, p.place.redone_after + 1, ignore_batch,
			    NULL) == ERR_NOTFOUND;
}
