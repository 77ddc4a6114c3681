/* Clashes: two rows of different keys want one value, and a side keeps such
 * values unique. Each has arrived where the other one is not. No rule can say
 * which of them is right, and neither is a version of the other: so both stand
 * in the journal, and a person lets one of them go or gives it another value.
 *
 * Of the two, b is the row that was refused, and the conflict is under its key;
 * a is the one that is there. Mostly each side refuses the other's row: that is
 * one clash. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger_image.h"
#include "cluster/core/ledger_internal.h"
#include "proto/level.h"

static const char kind[] = "unique";

/* Conflicts that are looked through for the same two rows. The other side tells
 * of it soon; were it missed, the clash would stand there twice. */
enum { CLASH_LOOK = 256 };

bool clash_is(const struct ledger_conflict *c)
{
	return strcmp(c->kind, kind) == 0;
}

static struct bytes key_of(struct bytes image)
{
	struct change c;

	CHECK(!change_decode(image, &c));
	return c.key;
}

/* -- a target tells of it -------------------------------------------------- */
static bool is_pair(const struct ledger_conflict *c, uint32_t table_id,
		    struct bytes x, struct bytes y)
{
	if (!clash_is(c) || !conflict_is_open(c->state) ||
	    c->table_id != table_id)
		return false;
	struct bytes a = key_of(c->a.change);
	return (bytes_compare(a, x) == 0 && bytes_compare(c->key, y) == 0) ||
	       (bytes_compare(a, y) == 0 && bytes_compare(c->key, x) == 0);
}

static bool is_known(struct ledger_turn *t, struct bytes x, struct bytes y)
{
	uint64_t last = t->m->counts.last_conflict_id;
	struct ledger_conflict c;

	c.id = last > CLASH_LOOK ? last - CLASH_LOOK : 0;
	while (ledger_next_conflict(t->w->kv, c.id + 1, &c))
		if (is_pair(&c, t->table->table->id, x, y))
			return true;
	return false;
}

static void take_vector(struct ledger_version *v, const struct row *r)
{
	for (size_t i = 0; i < r->vector.n; i++)
		v->vector[v->n_vector++] = (struct ledger_vector_item){
			r->vector.items[i].connection_id,
			r->vector.items[i].index};
}

/* Who made a row that is still in flight. */
static void take_maker(struct ledger_version *v, const struct row *r)
{
	if (!r->is_known)
		return;
	v->connection_id = r->maker;
	v->index = r->index;
	v->stamp_us = r->stamp_us;
	take_vector(v, r);
}

static void write_down(struct ledger_turn *t, struct journal_record *j,
		       const Synod__Command__DeadLetter *c)
{
	j->c.id = ++t->m->counts.last_conflict_id;
	j->c.index = t->w->index;
	j->c.sync_id = t->table->sync->id;
	j->c.table_id = t->table->table->id;
	j->c.state = CONFLICT_OPEN;
	j->c.time_us = c->time_us;
	snprintf(j->c.kind, sizeof j->c.kind, "%s", kind);
	snprintf(j->c.rule, sizeof j->c.rule, "queue");
	/* Up to level 2 it ended at the first semicolon, be that in a value;
	 * and all nodes decide an entry alike. */
	snprintf(j->c.reason, sizeof j->c.reason, "%.*s",
		 t->w->level < LEVEL_SUBJECTS ? (int)strcspn(c->text, ";")
					      : LEDGER_TEXT_MAX - 1,
		 c->text);
	journal_rewrite(t->l, t->w->kv, j);
	t->l->figures.n_conflicts++;
	t->l->figures.n_conflicts_open++;
}

/* As long as it is open it is known whether the row goes on. */
static void hold_row(struct ledger_turn *t, struct row *r)
{
	r->n_open++;
	turn_save(t, r);
}

static void release_row(struct ledger_turn *t, struct bytes key)
{
	struct row *r = verdict_load(t, key);

	if (!r->is_known || !r->n_open)
		return;
	r->n_open--;
	turn_save(t, r);
}

void clash_take(struct ledger *l, const struct ledger_world *w,
		const Synod__Command__DeadLetter *c)
{
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};
	struct journal_record j = {0};
	struct value_buf there = {0};
	struct change came, rival;

	if (change_decode((struct bytes){c->change.data, c->change.len},
			  &came) ||
	    change_decode((struct bytes){c->existing.data, c->existing.len},
			  &rival))
		return;
	t.table = catalog_table(w->catalog, came.table_id);
	if (!t.table->is_two_way || !t.table->is_current ||
	    rival.op != CHANGE_READ || rival.table_id != came.table_id ||
	    bytes_compare(rival.key, came.key) == 0 ||
	    is_known(&t, came.key, rival.key))
		return;
	j.c.a.change = image_of(&there, &rival);
	struct row *r = verdict_load(&t, rival.key);
	/* Its delete is on the way: a replay of the letter will do. */
	bool is_over = r->is_known && image_is_delete(r->image);
	take_maker(&j.c.a, r);
	r = verdict_load(&t, came.key);
	if (!is_over && r->is_known && r->is_stored &&
	    !image_is_delete(r->image)) {
		take_maker(&j.c.b, r);
		/* One side may have made both, and another one keeps values
		 * unique: a person names the rows by two sides. */
		if (!j.c.a.connection_id ||
		    j.c.a.connection_id == j.c.b.connection_id)
			j.c.a.connection_id = task_connection(c->task_id);
		j.b_ordinal = r->ordinal;
		j.c.b.change = r->image;
		j.c.key = came.key;
		write_down(&t, &j, c);
		hold_row(&t, r);
		r = verdict_load(&t, rival.key);
		if (r->is_known)
			hold_row(&t, r);
	}
	value_buf_free(&there);
}

/* -- or it is over --------------------------------------------------------- */
static void end_one(struct ledger_turn *t, uint64_t id, const char *reason)
{
	struct value_buf a = {0}, b = {0};
	struct journal_record j;

	CHECK(journal_read(t->w->kv, id, &j));
	/* The record is lent until something is written. */
	struct bytes key = key_of(j.c.a.change);
	value_buf_put(&a, key.data, key.len);
	value_buf_put(&b, j.c.key.data, j.c.key.len);
	bool is_held = j.c.a.index != 0;
	snprintf(j.c.reason, sizeof j.c.reason, "%s", reason);
	journal_close(t->l, t->w->kv, &j,
		      &(struct journal_end){.state = CONFLICT_RESOLVED,
					    .author = "",
					    .time_us = t->time_us});
	if (is_held)
		release_row(t, (struct bytes){a.data, a.len});
	release_row(t, (struct bytes){b.data, b.len});
	value_buf_free(&a);
	value_buf_free(&b);
}

void clash_end(struct ledger_turn *t, const struct ledger_letter *letter,
	       const char *reason)
{
	uint32_t table_id = letter->table_id;
	struct bytes key = letter->key;
	uint64_t last = t->m->counts.last_conflict_id;
	struct ledger_conflict c;

	t->table = catalog_table(t->w->catalog, table_id);
	if (!t->table || !t->table->is_two_way || !t->table->is_current)
		return;
	c.id = last > CLASH_LOOK ? last - CLASH_LOOK : 0;
	while (ledger_next_conflict(t->w->kv, c.id + 1, &c))
		if (clash_is(&c) && conflict_is_open(c.state) &&
		    c.table_id == table_id &&
		    (bytes_compare(c.key, key) == 0 ||
		     bytes_compare(key_of(c.a.change), key) == 0))
			end_one(t, c.id, reason);
}

/* -- a person decides ------------------------------------------------------ */
/* The row becomes this, everywhere. */
static void crown(struct ledger_turn *t, struct bytes key, struct bytes image,
		  int64_t time_us)
{
	const struct ledger_claim claim = {.stamp_us = time_us, .image = image};

	verdict_crown(t, verdict_load(t, key), &claim, t->table->targets);
	turn_save(t, &t->m->row);
	t->ordinal++;
}

static void crown_delete(struct ledger_turn *t, struct bytes key,
			 int64_t time_us)
{
	struct value_buf buf = {0};

	crown(t, key, image_delete(&buf, t->table->table->id, key), time_us);
	value_buf_free(&buf);
}

/* Of a row that is gone there is nothing to change. */
static void give_values(struct ledger_turn *t, struct bytes key,
			const Synod__Command__Resolve *c)
{
	const struct bytes image = {c->change.data, c->change.len};
	const struct row *r = verdict_load(t, key);
	bool is_gone = r->is_known && image_is_delete(r->image);

	if (!is_gone || image_op(image) != CHANGE_PATCH)
		crown(t, key, image, c->time_us);
}

/* Other values for b, the row that was refused. */
static bool is_of_row(const struct change *c, const struct ledger_conflict *of)
{
	return (c->op == CHANGE_PUT || c->op == CHANGE_PATCH ||
		c->op == CHANGE_DELETE) &&
	       c->table_id == of->table_id &&
	       bytes_compare(c->key, of->key) == 0;
}

/* Somebody has changed it since: what was decided is about a row that is no
 * more. */
static bool has_moved(struct ledger_turn *t, uint64_t index, struct bytes key)
{
	const struct row *r = verdict_load(t, key);

	return r->is_known && r->index != index;
}

/* A letter that was discarded left a side without the row, which gets it now;
 * and it is held no more, if it was. */
static void let_go(struct ledger_turn *t, struct bytes key, bool is_held)
{
	struct row *r = verdict_load(t, key);
	connection_set mask = 0;

	if (!r->is_known)
		return;
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if ((t->table->targets & ~r->has & catalog_bit(id)) &&
		    !row_last(r, id))
			mask |= catalog_bit(id);
	if (mask) {
		verdict_resend(t, r, mask);
		t->ordinal++;
	}
	r->n_open -= is_held && r->n_open > 0;
	turn_save(t, r);
}

static void close_it(struct ledger_turn *t, struct bytes image, bool is_a,
		     const Synod__Command__Resolve *c)
{
	struct value_buf buf = {0};
	struct journal_record j;

	CHECK(journal_read(t->w->kv, c->conflict_id, &j));
	j.c.is_a_winner = is_a;
	if (image.len)
		j.c.result = image_overlay(&buf, j.c.b.change, image);
	if (c->reason[0])
		snprintf(j.c.reason, sizeof j.c.reason, "%s", c->reason);
	journal_close(t->l, t->w->kv, &j,
		      &(struct journal_end){.state = CONFLICT_RESOLVED,
					    .author = c->author,
					    .time_us = c->time_us});
	value_buf_free(&buf);
}

/* What was decided, and then what waited for the value: where the two still
 * want the same one, the target tells again. */
static void decide(struct ledger_turn *t, const struct journal_record *j,
		   bool is_a, const Synod__Command__Resolve *c)
{
	const struct ledger_conflict *of = &j->c;
	struct value_buf a = {0}, b = {0};
	struct bytes key_a = key_of(of->a.change);

	/* The record is lent until something is written. */
	value_buf_put(&a, key_a.data, key_a.len);
	value_buf_put(&b, of->key.data, of->key.len);
	key_a = (struct bytes){a.data, a.len};
	const struct bytes key_b = {b.data, b.len};
	bool is_void = has_moved(t, of->a.index, key_a) ||
		       has_moved(t, of->b.index, key_b);
	if (c->change.len)
		give_values(t, key_b, c);
	else if (!is_void)
		crown_delete(t, is_a ? key_b : key_a, c->time_us);
	uint32_t table_id = t->table->table->id;
	replay_row(t, table_id, key_a);
	replay_row(t, table_id, key_b);
	t->table = catalog_table(t->w->catalog, table_id);
	let_go(t, key_a, of->a.index != 0);
	let_go(t, key_b, true);
	value_buf_free(&a);
	value_buf_free(&b);
}

bool clash_resolve(struct ledger_turn *t, struct journal_record *j,
		   const Synod__Command__Resolve *c)
{
	const struct bytes image = {c->change.data, c->change.len};
	bool is_a = image.len == 0 && c->connection_id != j->c.b.connection_id;
	struct change change;

	if (is_a && c->connection_id != j->c.a.connection_id)
		return false;
	if (image.len &&
	    (change_decode(image, &change) || !is_of_row(&change, &j->c)))
		return false;
	t->table = catalog_table(t->w->catalog, j->c.table_id);
	/* The other row was at rest when it was met: whether it went on since
	 * nobody knows, and it would be deleted. */
	if (image.len == 0 && !is_a && !j->c.a.index && !c->is_forced)
		return false;
	if (t->table && t->table->is_current)
		decide(t, j, is_a, c);
	close_it(t, image, is_a, c);
	return true;
}
