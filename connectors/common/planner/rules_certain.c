/* The dependencies that hold even if log order is not valid in the target. They
 * are between changes that name the same row or value, and that would succeed
 * in the wrong order too, with another result. Where the wrong order fails, as
 * with a child before its parent, the target's error is enough. */
#include "base/digest.h"
#include "connectors/common/planner/rules.h"

/* A parent's new key also changes the keys of children that contain it. These
 * sets order such changes, and are in an entry of their own for each value:
 *
 *   ARRIVALS    parents that got this key. A child with it in its key can be
 *               found only afterward.
 *   DEPARTURES  children that had it in their key, and were deleted or got
 *               another one. They can be found only before the parent's key
 *               changes. The entry's destination is the value that all of them
 *               got, or else DIGEST_NONE. */
enum { ARRIVALS, DEPARTURES };

static bool is_known(uint64_t digest)
{
	return digest >= DIGEST__N;
}

static struct effect_entry *
get_key_changes(struct effects *s, const struct model_index *x, uint64_t digest)
{
	return effects_get(s, x->id, ~digest);
}

static void note_value(struct effects *s, struct effect_sets *to,
		       enum plan_effect effect, const struct model_index *x,
		       uint64_t digest)
{
	if (is_known(digest))
		effects_note(to, &effects_get(s, x->id, digest)->sets[effect]);
}

/* The seed keeps a key apart from the same value of an index with that ID. */
static void lock_row(struct effects *s, const struct model_table *t,
		     struct bytes key)
{
	if (!key.len)
		return;
	struct graph_set *changes =
		effects_get(s, t->first, digest64_seed(key.data, key.len, 1))
			->sets;

	effects_note(&s->waits, changes);
	effects_note(&s->joins, changes);
}

/* `before` is known only for columns of the key. */
static struct transition follow_columns(struct effects *s,
					const struct transition_row *row,
					const struct model_columns *columns)
{
	const struct change *c = row->change->change;
	struct transition v = {.before = DIGEST_UNKNOWN, .after = DIGEST_NONE};

	if (!columns->is_in_key) {
		if (!row->is_delete)
			v.after = transition_digest(row, columns, &s->scratch);
		return v;
	}
	v.before = transition_digest_key(row->change, c->key, columns,
					 &s->scratch);
	if (!row->is_delete)
		v.after = v.before;
	if (c->op == CHANGE_MOVE)
		v.before = transition_digest_key(row->change, c->old_key,
						 columns, &s->scratch);
	v.is_released = v.before != v.after && is_known(v.before);
	return v;
}

static void follow_index(struct effects *s, const struct transition_row *row,
			 const struct model_index *x)
{
	const struct transition v = follow_columns(s, row, &x->columns);

	/* Otherwise the later change would keep the value. */
	if (x->is_unique) {
		note_value(s, &s->waits, TAKES, x, v.after);
		note_value(s, &s->joins, TAKES, x, v.after);
	}
	if (!x->is_referenced || !v.is_released)
		return;
	note_value(s, &s->waits, USES, x, v.before);
	note_value(s, &s->joins, RELEASES, x, v.before);
	if (!is_known(v.after))
		return;
	struct effect_entry *old = get_key_changes(s, x, v.before);

	/* SQLite logs the children that follow a parent before that parent. */
	if (old->destination != v.after)
		effects_note(&s->waits, &old->sets[DEPARTURES]);
	effects_note(&s->joins,
		     &get_key_changes(s, x, v.after)->sets[ARRIVALS]);
}

static void follow_reference(struct effects *s,
			     const struct transition_row *row,
			     const struct model_reference *r)
{
	const struct transition v = follow_columns(s, row, &r->columns);

	note_value(s, &s->waits, RELEASES, r->index, v.after);
	note_value(s, &s->joins, USES, r->index, v.after);
	if (!is_known(v.before))
		return;
	struct effect_entry *old = get_key_changes(s, r->index, v.before);

	effects_note(&s->waits, &old->sets[ARRIVALS]);
	if (!v.is_released)
		return;
	effects_note(&s->joins, &old->sets[DEPARTURES]);
	old->destination = old->destination == DIGEST_UNKNOWN ||
					   old->destination == v.after
				   ? v.after
				   : DIGEST_NONE;
}

static bool may_cascade(const struct transition_row *row)
{
	const struct dependencies_change *c = row->change;
	const struct model_table *t = c->table;

	for (const struct model_index *x = t->indexes; x; x = x->next)
		if (x->is_followed && !c->change->is_insert)
			return true;
	return (t->children || t->has_opaque_deletes) &&
	       (row->is_delete || c->change->op == CHANGE_TRUNCATE ||
		dependencies_changes_key(c));
}

void rules_apply_certain(struct effects *s, const struct transition_row *row,
			 struct effect_entry *table)
{
	const struct model_table *t = row->change->table;
	const struct change *c = row->change->change;

	for (uint32_t i = 0; i < t->n_slots; i++)
		s->digests[i] = DIGEST_UNKNOWN;
	s->is_barrier =
		s->mode == DEPENDENCIES_CERTAIN_OR_CASCADE && may_cascade(row);
	effects_note(&s->waits, &table->sets[TABLE_BARRIERS]);
	effects_note(&s->repeats, &table->sets[TABLE_CHANGES]);
	if (c->op == CHANGE_TRUNCATE) {
		effects_lock_table(s, t, true);
		return;
	}
	lock_row(s, t, c->key);
	lock_row(s, t, change_other_key(c));
	for (const struct model_index *x = t->indexes; x; x = x->next)
		follow_index(s, row, x);
	for (const struct model_reference *r = t->references; r; r = r->next)
		follow_reference(s, row, r);
}
