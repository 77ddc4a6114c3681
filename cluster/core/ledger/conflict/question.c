#include "cluster/core/ledger/conflict/question.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"

/* -- what is asked --------------------------------------------------------- */
void question_of(const struct ledger_conflict *c, struct conflict_question *out)
{
	struct bytes choices = c->choices;
	struct ledger_choice choice;

	*out = (struct conflict_question){.is_of_row = choices.len == 0};
	while (ledger_next_choice(&choices, &choice))
		if (choice.field < CHANGE_VALUES_MAX)
			out->fields[choice.field] = choice.is_open;
}

void question_widen(struct conflict_question *q, struct bytes image)
{
	const struct change c = image_decode(image);
	struct value v;

	q->is_of_row |= c.op != CHANGE_PATCH;
	struct value_reader in = value_reader(c.values);
	for (uint32_t i = 0; i < c.n_values && value_read(&in, &v); i++)
		q->fields[i] |= value_is_told(&v);
}

bool question_is_narrowed(const struct ledger_conflict *c)
{
	struct bytes choices = c->choices;
	struct ledger_choice choice;

	while (ledger_next_choice(&choices, &choice))
		if (strcmp(choice.rule, QUESTION_SETTLED) == 0)
			return true;
	return false;
}

/* -- what is settled with it ----------------------------------------------- */
static enum question_share share_of_fields(const struct conflict_question *q,
					   struct bytes choices)
{
	struct ledger_choice c;
	bool has_some = false, has_rest = false;

	while (ledger_next_choice(&choices, &c)) {
		has_some |= c.is_open && q->fields[c.field];
		has_rest |= c.is_open && !q->fields[c.field];
	}
	return !has_some  ? QUESTION_NONE
	       : has_rest ? QUESTION_SOME
			  : QUESTION_ALL;
}

/* A whole-row conflict cannot be settled in part. It is settled only if q
 * covers every field in which its versions differ. */
static enum question_share share_of_rows(const struct conflict_question *q,
					 const struct ledger_conflict *other)
{
	const struct change a = image_decode(other->a.change);
	const struct change b = image_decode(other->b.change);
	struct value x, y;

	if (a.n_values != b.n_values)
		return QUESTION_NONE;
	struct value_reader left = value_reader(a.values);
	struct value_reader right = value_reader(b.values);
	for (uint32_t i = 0; i < a.n_values; i++) {
		CHECK(value_read(&left, &x) && value_read(&right, &y));
		if (!q->fields[i] && !value_equal(&x, &y))
			return QUESTION_NONE;
	}
	return QUESTION_ALL;
}

enum question_share question_share(const struct conflict_question *q,
				   const struct ledger_conflict *other)
{
	if (clash_is(other))
		return QUESTION_NONE;
	if (q->is_of_row)
		return QUESTION_ALL;
	if (other->choices.len)
		return share_of_fields(q, other->choices);
	if (image_is_delete(question_outcome(other)))
		return QUESTION_NONE;
	if (image_is_delete(other->a.change) ||
	    image_is_delete(other->b.change))
		return QUESTION_ALL;
	return share_of_rows(q, other);
}

/* -- versions -------------------------------------------------------------- */
struct bytes question_outcome(const struct ledger_conflict *c)
{
	if (c->result.len)
		return c->result;
	return c->is_a_winner ? c->a.change : c->b.change;
}

static struct bytes copy_image(struct arena *arena, struct bytes b)
{
	return (struct bytes){arena_copy(arena, b.data, b.len), b.len};
}

struct bytes question_cut(const struct conflict_question *q, struct bytes image,
			  struct arena *arena)
{
	if (q->is_of_row || image_is_delete(image))
		return image;
	const struct change c = image_decode(image);
	struct value *values = mem_zero(c.n_values + 1, sizeof *values);
	CHECK(!change_values(&c, values));
	for (uint32_t i = 0; i < c.n_values; i++)
		if (!q->fields[i])
			values[i] = (struct value){.state = VALUE_ABSENT};
	const struct change_row row = {.op = CHANGE_PATCH,
				       .table_id = c.table_id,
				       .key = c.key,
				       .values = values,
				       .n_values = c.n_values};
	image = image_encode(&row, arena);
	free(values);
	return image;
}

bool question_is_there(struct bytes row, struct bytes image)
{
	struct value_buf buf = {0};

	if (image_op(image) != CHANGE_PATCH)
		return image_is_same(row, image);
	if (image_is_delete(row))
		return false;
	bool is_same = image_is_same(image_overlay(&buf, row, image), row);
	value_buf_free(&buf);
	return is_same;
}

/* -- a pick ---------------------------------------------------------------- */
/* Returns the incoming side's own part of `other`. In a merged row that is only
 * the open fields, because the rest may have come from other sides. If c ended
 * in a delete, the whole version is needed to re-create the row. */
static struct bytes own_part(const struct ledger_conflict *c,
			     const struct ledger_conflict *other,
			     struct arena *arena)
{
	struct conflict_question q;

	if (image_is_delete(question_outcome(c)))
		return other->b.change;
	question_of(other, &q);
	return question_cut(&q, other->b.change, arena);
}

static void lay_over(struct question_pick *p, struct bytes image, uint64_t id,
		     struct arena *arena)
{
	struct value_buf buf = {0};

	p->id = id;
	if (p->image.len)
		image = image_overlay(&buf, p->image, image);
	p->image = buf.len ? copy_image(arena, image) : image;
	value_buf_free(&buf);
}

bool question_pick(const struct kv *kv, const struct ledger_conflict *c,
		   uint32_t connection_id, struct arena *arena,
		   struct question_pick *out)
{
	struct open_walk walk = {.table_id = c->table_id, .key = c->key};
	struct question_pick p = {.id = c->id};
	struct ledger_conflict other;
	struct conflict_question q;

	question_of(c, &q);
	/* b, when both are of one connection: its latest. */
	if (c->b.connection_id == connection_id)
		p.image = question_cut(&q, c->b.change, arena);
	else if (c->a.connection_id == connection_id)
		p.image = question_cut(&q, c->a.change, arena);
	walk.id = p.image.len ? c->id : 0;
	while (!clash_is(c) && open_next(kv, &walk, &other))
		if (other.b.connection_id == connection_id &&
		    question_share(&q, &other) != QUESTION_NONE)
			lay_over(&p,
				 question_cut(&q, own_part(c, &other, arena),
					      arena),
				 other.id, arena);
	if (p.image.len == 0)
		return false;
	*out = (struct question_pick){copy_image(arena, p.image), p.id};
	return true;
}

/* -- the row --------------------------------------------------------------- */
/* A value that `now` omits, such as a large value, counts as unchanged. */
bool question_is_changed(const struct conflict_question *q, struct bytes was,
			 struct bytes now)
{
	if (image_is_delete(was) || image_is_delete(now))
		return image_is_delete(was) != image_is_delete(now);
	const struct change a = image_decode(was), b = image_decode(now);
	struct value_reader left = value_reader(a.values);
	struct value_reader right = value_reader(b.values);

	for (uint32_t i = 0; i < b.n_values; i++) {
		struct value x = {.state = VALUE_NULL}, y;
		CHECK(i >= a.n_values || value_read(&left, &x));
		CHECK(value_read(&right, &y));
		if ((q->is_of_row || q->fields[i]) && value_is_told(&y) &&
		    !value_equal(&x, &y))
			return true;
	}
	return false;
}

bool question_has_left(const struct ledger_row *r,
		       const struct journal_record *j)
{
	struct conflict_question q;

	question_of(&j->c, &q);
	if (q.is_of_row || !r->is_known)
		return !journal_is_head(j, r);
	return question_is_changed(&q, question_outcome(&j->c), r->image);
}

static struct ledger_row *new_row(const struct kv *kv,
				  const struct ledger_conflict *c)
{
	struct ledger_row *r = mem_zero(1, sizeof *r);
	struct row_key name;

	row_init(r);
	row_key_of(&name, c->table_id, c->key);
	row_load(r, kv, &name);
	return r;
}

static void free_row(struct ledger_row *r)
{
	row_free(r);
	free(r);
}

bool question_has_moved(const struct kv *kv, uint64_t id)
{
	struct journal_record j;

	if (!journal_read(kv, id, &j) || clash_is(&j.c))
		return false;
	struct ledger_row *r = new_row(kv, &j.c);
	bool is_moved = question_has_left(r, &j);
	free_row(r);
	return is_moved;
}

struct bytes question_row(const struct kv *kv, const struct ledger_conflict *c,
			  struct arena *arena)
{
	return question_now(kv, c, arena).image;
}

/* -- for a script ---------------------------------------------------------- */
bool question_is_behind(const struct kv *kv, const struct ledger_conflict *c)
{
	struct open_walk walk = {.table_id = c->table_id, .key = c->key};
	struct ledger_conflict other;

	while (open_next(kv, &walk, &other) && other.id < c->id)
		if (other.state == CONFLICT_SCRIPT)
			return true;
	return false;
}

struct question_now question_now(const struct kv *kv,
				 const struct ledger_conflict *c,
				 struct arena *arena)
{
	struct ledger_row *r = new_row(kv, c);
	struct question_now now = {0};

	if (r->is_known) {
		now.image = copy_image(arena, r->image);
		now.made = credits_of_fields(r, arena);
	}
	free_row(r);
	return now;
}
