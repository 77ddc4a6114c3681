/* Writing to a simulated database, which refuses some rows and loses some
 * commits. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/endian.h"
#include "tests/sim/product/breaker.h"
#include "tests/sim/product/link.h"
#include "tests/sim/product/speculation.h"

struct apply_handle {
	struct link link;
	uint64_t known; /* commits that the log has */
};

static struct checkpoint *checkpoint_of(struct database *d, uint32_t task_id)
{
	for (size_t i = 0; i < d->n_checkpoints; i++)
		if (d->checkpoints[i].task_id == task_id)
			return &d->checkpoints[i];
	CHECK(d->n_checkpoints < WORLD_RUNNERS);
	d->checkpoints[d->n_checkpoints] =
		(struct checkpoint){.task_id = task_id};
	return &d->checkpoints[d->n_checkpoints++];
}

int sim_apply_open(const struct apply_setup *s, struct apply_handle **out,
		   uint64_t *applied, struct err *e)
{
	struct link l = {.epoch = s->epoch, .task_id = s->task_id};
	int rc = link_open(&l, &s->target, e);

	breakers_opened(l.runner, rc);
	if (rc)
		return rc;
	struct checkpoint *c = checkpoint_of(l.d, s->task_id);
	if (s->epoch < c->epoch && !l.w->off.target_fence)
		return err_set(e, ERR_FENCED, "a newer owner");
	c->epoch = s->epoch;
	*applied = c->applied;
	*out = mem_zero(1, sizeof **out);
	(*out)->link = l;
	(*out)->known = l.d->n;
	return 0;
}

bool sim_apply_has_marks(const struct apply_handle *h)
{
	return true;
}

void sim_apply_learn(struct apply_handle *h, struct bytes writers)
{
	struct value_reader in = value_reader(writers);

	h->known = value_read_varint(&in);
}

static void reject(struct apply_rejects *out, size_t row,
		   enum apply_verdict verdict)
{
	out->list = mem_grow(out->list, (out->n + 1) * sizeof *out->list);
	struct apply_reject *r = &out->list[out->n++];
	*r = (struct apply_reject){
		.row = row, .verdict = verdict, .code = ERR_DATA};
	snprintf(r->text, sizeof r->text, "refused");
}

/* Every thirteenth version (of the copy: every fourth) is more than a poisoned
 * target can take. */
static bool is_poison(const struct database *d, const struct apply_row *row)
{
	struct image image;

	uint64_t every = row->change.table_id == TABLE_COPY ? 4 : 13;

	return d->is_poisoned && row->change.table_id != TABLE_BANK &&
	       row->change.n_values &&
	       database_image(row->change.values, &image) &&
	       image.uid % every == 0;
}

static bool is_change(enum change_op op)
{
	return op == CHANGE_PUT || op == CHANGE_PATCH || op == CHANGE_DELETE;
}

/* Users changed it, and the log does not know. Of what they deleted nothing is
 * there that would say so. */
static bool is_newer(const struct apply_handle *h, const struct apply_row *row)
{
	const struct database *d = h->link.d;
	uint32_t table_id = world_physical(row->change.table_id);
	struct bytes there;

	if (!is_change(row->change.op) || !row->table->is_two_way ||
	    !map_get(d->tables[table_id], row->change.key, &there))
		return false;
	for (uint64_t i = h->known; i < d->n; i++) {
		const struct commit *c = &d->stream[i];
		for (size_t k = 0; c->echo_task != h->link.task_id && k < c->n;
		     k++)
			if (c->ops[k].table_id == table_id &&
			    bytes_compare(c->ops[k].key, row->change.key) == 0)
				return true;
	}
	return false;
}

/* What the row there is by now: what came before in this group counts. */
static bool row_there(const struct database *d, const struct commit *c,
		      const struct apply_row *row, struct bytes *values)
{
	for (size_t i = c->n; i > 0; i--) {
		const struct op *op = &c->ops[i - 1];

		if (op->table_id != world_physical(row->change.table_id))
			continue;
		if (op->op == CHANGE_TRUNCATE)
			return false;
		if (bytes_compare(op->key, row->change.key) != 0)
			continue;
		*values = op->values;
		return op->op != CHANGE_DELETE;
	}
	return map_get(d->tables[world_physical(row->change.table_id)],
		       row->change.key, values);
}

static void take_read(struct world *w, struct value_buf *existing,
		      const struct apply_row *row, struct bytes there)
{
	struct op op = {.table_id = row->change.table_id,
			.key = row->change.key,
			.values = there};
	struct change_writer one;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_writer_init(&one);
	change_begin(&one, TXN_LOAD, 0);
	link_add(&one, &op, CHANGE_READ);
	change_end(&one);
	change_reader_init(&r, (struct bytes){one.buf.data, one.buf.len});
	CHECK(change_next_txn(&r, &txn) == 1 && change_next(&r, &c) == 1);
	value_buf_put(existing, c.whole.data, c.whole.len);
	change_writer_free(&one);
	w->counts.differences++;
}

static void trace_row(const struct link *l, const struct apply_row *row,
		      const char *what)
{
	struct image image = {0};
	struct value v = {0};

	database_image(row->change.values, &image);
	change_key_values(row->change.key, &v, 1);
	world_trace(l->w,
		    "%s in %u: entry %llu/%u %s table %u key %lld uid "
		    "%llu",
		    what, l->d->id, (unsigned long long)row->index,
		    row->ordinal, change_op_name(row->change.op),
		    row->change.table_id, (long long)v.i64,
		    (unsigned long long)image.uid);
}

/* As the target gets them. */
static struct bytes values_of(struct world *w, const struct apply_row *row)
{
	struct value_buf buf = {0};

	for (uint32_t i = 0; i < row->change.n_values; i++)
		value_write(&buf, &row->values[i]);
	struct bytes out = {arena_copy(&w->arena, buf.data, buf.len), buf.len};
	value_buf_free(&buf);
	return out;
}

/* What a PATCH does not tell stays as it is there. */
static struct bytes overlay(struct world *w, const struct apply_row *row,
			    struct bytes there)
{
	struct value_reader in = value_reader(there);
	struct value_buf buf = {0};
	struct value was;

	for (uint32_t i = 0; i < row->change.n_values; i++) {
		CHECK(value_read(&in, &was));
		value_write(&buf, value_is_told(&row->values[i])
					  ? &row->values[i]
					  : &was);
	}
	struct bytes out = {arena_copy(&w->arena, buf.data, buf.len), buf.len};
	value_buf_free(&buf);
	return out;
}

static void write_row(struct link *l, const struct apply_group *g, size_t i,
		      struct commit *c, struct apply_rejects *rejects)
{
	const struct apply_row *row = &g->rows[i];
	struct bytes there, values = values_of(l->w, row);
	bool is_there = row_there(l->d, c, row, &there);

	if (l->w->is_traced)
		trace_row(l, row, is_poison(l->d, row) ? "poison" : "apply");
	if (is_poison(l->d, row)) {
		reject(rejects, i, APPLY_REFUSED);
		return;
	}
	if (row->change.op == CHANGE_READ && is_there) {
		if (bytes_compare(there, values) == 0)
			return;
		if (!row->is_authority) {
			reject(rejects, i, APPLY_DIFFERS);
			take_read(l->w, &rejects->list[rejects->n - 1].existing,
				  row, there);
			return;
		}
	}
	/* Somebody chose fields of a row that is gone by now: a database
	 * refuses them, and whoever chose them discards the letter. */
	if ((row->change.op == CHANGE_DELETE ||
	     row->change.op == CHANGE_PATCH) &&
	    !is_there)
		return;
	if (row->change.op == CHANGE_PATCH)
		values = overlay(l->w, row, there);
	c->ops[c->n++] = (struct op){
		.op = row->change.op == CHANGE_READ ||
				      row->change.op == CHANGE_PATCH
			      ? CHANGE_PUT
			      : row->change.op,
		.table_id = world_physical(row->change.table_id),
		.key = {arena_copy(&l->w->arena, row->change.key.data,
				   row->change.key.len),
			row->change.key.len},
		.values = values,
	};
}

/* Evidence that no later write can wipe out. */
static void witness(struct link *l, const struct apply_group *g)
{
	struct map *seen = map_new();
	uint8_t key[24];
	struct bytes k = {key, sizeof key}, v;

	for (size_t i = 0; i < g->n; i++) {
		put_u64_be(key, l->task_id);
		put_u64_be(key + 8, g->rows[i].index);
		put_u64_be(key + 16, g->rows[i].ordinal);
		if (map_get(l->d->written, k, &v))
			world_bad(l->w,
				  "twice: task %u wrote %llu/%u to %u again",
				  l->task_id,
				  (unsigned long long)g->rows[i].index,
				  g->rows[i].ordinal, l->d->id);
		map_put(seen, k, (struct bytes){key, 1});
	}
	k.len = 0;
	for (bool after = false; map_seek(seen, k, after, &k, &v); after = true)
		map_put(l->d->written, k, v);
	map_free(seen);
}

static void write_rows(struct link *l, const struct apply_group *g,
		       struct apply_rejects *rejects, struct commit *c)
{
	*c = (struct commit){
		.stamp_us = world_wall(l->w),
		.echo_task = l->task_id,
		.echo_index = g->to_index,
		.ops = database_ops(l->w, g->n),
	};
	for (size_t i = 0; i < g->n; i++)
		write_row(l, g, i, c, rejects);
}

int sim_apply_write(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	struct link *l = &h->link;
	struct checkpoint *cp = checkpoint_of(l->d, l->task_id);
	struct commit c;
	int rc = link_check(l, e);

	if (rc)
		return rc;
	if (g->mode == SUBMIT_SPECULATE)
		return speculations_begin(l->runner, g);
	speculations_writing(l->runner);
	breakers_writing(l->runner);
	bool is_ours = cp->epoch == l->epoch &&
		       (cp->applied == g->from_index || cp->applied == 0);
	if (!is_ours && !l->w->off.target_fence) {
		l->w->counts.fenced++;
		return err_set(e, ERR_FENCED, "the checkpoint has moved");
	}
	for (size_t i = 0; i < g->n && !g->writes_over; i++)
		if (is_newer(h, &g->rows[i]))
			reject(rejects, i, APPLY_NEWER);
	if (rejects->n)
		return err_set(e, ERR_DATA, "rows were changed");
	write_rows(l, g, rejects, &c);
	if (g->mark.len) {
		c.mark = (struct bytes){
			arena_copy(&l->w->arena, g->mark.data, g->mark.len),
			g->mark.len};
		l->w->counts.kept++;
	}
	if (rejects->n)
		return err_set(e, ERR_DATA, "rows are refused");
	bool is_lost = !l->w->is_calm && world_chance(l->w, 0.02);
	if (is_lost && world_chance(l->w, 0.5))
		return err_set(e, ERR_NETWORK, "broke in front of the commit");
	if (g->to_index > cp->applied)
		cp->applied = g->to_index;
	witness(l, g);
	database_commit(l->w, l->d, &c);
	breakers_written(l->runner);
	l->w->counts.rows += g->n;
	if (!is_lost)
		return 0;
	l->w->counts.lost_commits++;
	return err_set(e, ERR_NETWORK, "broke behind the commit");
}

int sim_apply_commit(struct apply_handle *h, struct err *e)
{
	return speculations_commit(h->link.runner, h, e);
}

int sim_apply_rollback(struct apply_handle *h, struct err *e)
{
	speculations_roll_back(h->link.runner);
	return link_check(&h->link, e);
}

void sim_apply_interrupt(struct apply_handle *h)
{
}

void sim_apply_close(struct apply_handle *h)
{
	free(h);
}
