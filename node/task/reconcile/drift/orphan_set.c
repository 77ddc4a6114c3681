#include <stdlib.h>

#include "base/digest.h"
#include "node/task/reconcile/drift/orphan_inner.h"
#include "proto/keyless.h"

enum {
	/* Beyond either limit, the table concerned is compared in full. */
	ORPHAN_DIGESTS_MAX = 1 << 20,
	ORPHAN_BYTES_MAX = 16 << 20,
	ORPHAN_FIRST_SLOTS = 1 << 10,
};

enum digest_role {
	DIGEST_PARENT,
	DIGEST_MOVE,
	DIGEST_SUSPECT,
	DIGEST_REPLAY,
	DIGEST__N
};

void orphan_set_init(struct orphan_set *s, const struct reconcile_context *c)
{
	*s = (struct orphan_set){.context = c, .n_slots = ORPHAN_FIRST_SLOTS};
	s->slots = mem_zero(s->n_slots, sizeof *s->slots);
	s->found.tables =
		mem_zero(c->host.tables->n + 1, sizeof *s->found.tables);
}

void orphan_set_attach(struct orphan_set *s, const struct orphan_graph *g)
{
	s->graph = g;
	s->leads = mem_zero(g->n + 1, sizeof *s->leads);
}

void orphan_set_clear(struct orphan_set *s)
{
	for (size_t i = 0; s->graph && i < s->graph->n; i++)
		value_buf_free(&s->leads[i].moves);
	for (size_t i = 0; i < s->context->host.tables->n; i++)
		value_buf_free(&s->found.tables[i].keys);
	value_buf_free(&s->scratch);
	free(s->found.tables);
	free(s->leads);
	free(s->slots);
	*s = (struct orphan_set){0};
}

/* -- the hash set ---------------------------------------------------------- */
static uint64_t member_of(enum digest_role role, size_t place, uint64_t digest)
{
	const uint64_t parts[] = {digest, place * DIGEST__N + role};
	const uint64_t member = digest64(parts, sizeof parts);

	return member ? member : 1;
}

static uint64_t *slot_of(const struct orphan_set *s, uint64_t member)
{
	size_t at = member & (s->n_slots - 1);

	while (s->slots[at] && s->slots[at] != member)
		at = (at + 1) & (s->n_slots - 1);
	return &s->slots[at];
}

static void grow_slots(struct orphan_set *s)
{
	uint64_t *old = s->slots;
	const size_t n_old = s->n_slots;

	s->n_slots *= 2;
	s->slots = mem_zero(s->n_slots, sizeof *s->slots);
	for (size_t i = 0; i < n_old; i++)
		if (old[i])
			*slot_of(s, old[i]) = old[i];
	free(old);
}

/* Returns true if it was added. If there is no room, it sets *is_unknown. */
static bool add_member(struct orphan_set *s, uint64_t member, bool *is_unknown)
{
	if (*is_unknown || *slot_of(s, member))
		return false;
	if (s->n_digests >= ORPHAN_DIGESTS_MAX ||
	    s->n_bytes >= ORPHAN_BYTES_MAX) {
		*is_unknown = true;
		return false;
	}
	if (2 * ++s->n_digests > s->n_slots)
		grow_slots(s);
	*slot_of(s, member) = member;
	return true;
}

/* -- members --------------------------------------------------------------- */
static bool add_reference(struct orphan_set *s, enum digest_role role,
			  size_t tie, uint64_t digest)
{
	bool *is_unknown = &s->leads[tie].is_unknown;

	*is_unknown |= digest == ORPHAN_UNKNOWN_REFERENCE ||
		       !s->graph->ties[tie].is_traceable;
	return digest != ORPHAN_NO_REFERENCE &&
	       add_member(s, member_of(role, tie, digest), is_unknown);
}

void orphan_set_add_parent(struct orphan_set *s, size_t tie, uint64_t digest)
{
	s->leads[tie].n_parents += add_reference(s, DIGEST_PARENT, tie, digest);
}

bool orphan_set_has_parent(const struct orphan_set *s, size_t tie,
			   uint64_t digest)
{
	return *slot_of(s, member_of(DIGEST_PARENT, tie, digest)) != 0;
}

void orphan_set_add_move(struct orphan_set *s, size_t tie,
			 const struct reader_row *parent)
{
	const struct orphan_tie *t = &s->graph->ties[tie];
	struct value_buf *moves = &s->leads[tie].moves;
	const size_t len = moves->len;

	if (!t->moves_rows ||
	    !add_reference(s, DIGEST_MOVE, tie,
			   orphan_tie_digest(t, t->parent_fields, parent,
					     &s->scratch)))
		return;
	for (size_t i = 0; i < t->n; i++)
		value_write(moves, &parent->values[t->parent_fields[i]]);
	s->n_bytes += moves->len - len;
}

void orphan_set_add_suspect(struct orphan_set *s, size_t table,
			    struct bytes key)
{
	struct orphan_table *t = &s->found.tables[table];
	const uint64_t digest = digest64(key.data, key.len);

	/* Its rows cannot be looked up. */
	t->is_unknown |= keyless_is(s->context->host.tables->list[table].table);
	if (!add_member(s, member_of(DIGEST_SUSPECT, table, digest),
			&t->is_unknown))
		return;
	value_buf_bytes(&t->keys, key);
	t->n_keys++;
	s->n_bytes += key.len;
}

void orphan_set_add_replay(struct orphan_set *s, size_t table, struct bytes key)
{
	const uint64_t member =
		member_of(DIGEST_REPLAY, table, digest64(key.data, key.len));
	bool is_unknown =
		keyless_is(s->context->host.tables->list[table].table);

	(void)add_member(s, member, &is_unknown);
	for (size_t i = 0; i < s->graph->n; i++) {
		if (s->graph->ties[i].child != table)
			continue;
		s->leads[i].has_replays = true;
		s->leads[i].is_unknown |= is_unknown;
	}
}

bool orphan_set_has_replay(const struct orphan_set *s, size_t table,
			   struct bytes key)
{
	return *slot_of(s, member_of(DIGEST_REPLAY, table,
				     digest64(key.data, key.len))) != 0;
}

/* -- descendants ----------------------------------------------------------- */
bool orphan_set_is_active(const struct orphan_set *s, size_t tie)
{
	const struct orphan_lead *l = &s->leads[tie];

	return l->n_parents || l->is_unknown || l->may_be_fired ||
	       l->has_replays || l->moves.len;
}

static bool raise_flag(bool *flag, bool is_due)
{
	const bool is_new = is_due && !*flag;

	*flag |= is_due;
	return is_new;
}

/* Returns true if it has changed anything. */
static bool spread_along(struct orphan_set *s, size_t at)
{
	const struct orphan_graph *g = s->graph;
	const struct orphan_tie *tie = &g->ties[at];
	struct orphan_table *child = &s->found.tables[tie->child];
	bool has_news = raise_flag(&child->is_at_risk, true);

	/* The rows of a table that the target lacks cannot be found there. */
	has_news |= raise_flag(&child->is_unknown,
			       s->leads[at].is_unknown || !tie->is_traceable ||
				       !g->is_written[tie->child]);
	for (size_t i = 0; i < g->n; i++) {
		if (!orphan_tie_fires(tie, &g->ties[i]))
			continue;
		has_news |= raise_flag(&s->leads[i].may_be_fired, true);
		has_news |=
			raise_flag(&s->leads[i].is_unknown, child->is_unknown);
	}
	return has_news;
}

void orphan_set_spread(struct orphan_set *s)
{
	for (bool has_news = true; has_news;) {
		has_news = false;
		for (size_t i = 0; i < s->graph->n; i++)
			if (orphan_set_is_active(s, i))
				has_news |= spread_along(s, i);
	}
}
