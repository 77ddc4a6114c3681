/* The log commands of an erasure. Children come before their parents, so that
 * targets accept the deletes, and an interrupted erasure can be repeated. */
#include "base/rng.h"
#include "node/erase/inner.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

struct erasure_submission {
	struct erase_work *w;
	Synod__Command__Erasure **list;
	size_t n;
	size_t key_bytes; /* of the last command */
};

static Synod__Command__Erasure *add_command(struct erasure_submission *s)
{
	Synod__Command__Erasure *c = arena_alloc(&s->w->arena, sizeof *c);

	synod__command__erasure__init(c);
	ERASE_APPEND(&s->w->arena, s->list, s->n, c);
	s->key_bytes = 0;
	return c;
}

/* The sources that were read and lack the row. */
static void list_absent(struct erase_work *w, struct erase_table *t,
			const struct erase_row *row,
			Synod__Command__Erasure__Row *out)
{
	uint32_t ids[LIMIT_CONNECTIONS];

	for (size_t i = 0; i < t->def->n_sides; i++) {
		const struct erase_side s = {w, t, t->def->sides[i]};
		const uint32_t id = s.side->connection_id;

		if (s.side->is_source &&
		    !((row->present | t->unread) & catalog_bit(id)) &&
		    erase_side_kind(&s) == SIDE_READABLE)
			ids[out->n_absent_ids++] = id;
	}
	if (out->n_absent_ids)
		out->absent_ids = arena_copy(&w->arena, ids,
					     out->n_absent_ids * sizeof *ids);
}

static void submit_table(struct erasure_submission *s, struct erase_table *t)
{
	struct arena *arena = &s->w->arena;

	for (size_t i = t->n_rows; i-- > 0;) {
		Synod__Command__Erasure *c = s->list[s->n - 1];

		if (t->rows[i]->verdict != ROW_ACCEPTED)
			continue;
		Synod__Command__Erasure__Row *row =
			arena_alloc(arena, sizeof *row);

		synod__command__erasure__row__init(row);
		row->table_id = t->def->id;
		row->key = codec_lend(t->rows[i]->key);
		if (!t->is_kept)
			list_absent(s->w, t, t->rows[i], row);
		if (c->n_rows + c->n_kept == ERASURE_PAGE_ROWS ||
		    s->key_bytes > LIMIT_ENTRY_BYTES / 4)
			c = add_command(s);
		s->key_bytes += row->key.len;
		if (t->is_kept)
			ERASE_APPEND(arena, c->kept, c->n_kept, row);
		else
			ERASE_APPEND(arena, c->rows, c->n_rows, row);
	}
}

static void submit_reference(struct erasure_submission *s,
			     const Synod__Command__ErasureReference *all)
{
	const size_t page = (size_t)ERASURE_PAGE_ROWS * ERASURE_DIGEST_BYTES;

	for (size_t at = 0; all && at < all->digests.len; at += page) {
		Synod__Command__ErasureReference *part =
			arena_copy(&s->w->arena, all, sizeof *all);
		const size_t left = all->digests.len - at;

		part->digests.data += at;
		part->digests.len = left < page ? left : page;
		add_command(s)->reference = part;
	}
}

/* Did the edge's rows reference a deleted one? They may have been reassigned
 * since, and then their other columns are no concern of the erasure. */
static bool is_erased_reference(const struct erase_edge *edge)
{
	return edge->to->is_referrer && !edge->from->is_kept;
}

static bool has_erased_reference(const struct erase_table *t)
{
	for (size_t i = 0; i < t->n_edges; i++)
		if (t->edges[i]->to == t && is_erased_reference(t->edges[i]))
			return true;
	return false;
}

/* A sync that reads a replica has the reference too, even if the replica has no
 * foreign key. */
static void submit_foreign_key(struct erasure_submission *s,
			       const struct erase_edge *edge,
			       const uint8_t *salt)
{
	struct erase_work *w = s->w;
	bool *is_seen = arena_zero(&w->arena, w->n_reached, sizeof *is_seen);
	struct erase_edge **keys = NULL;
	size_t n = 0;

	ERASE_APPEND(&w->arena, keys, n,
		     arena_copy(&w->arena, edge, sizeof *edge));
	for (size_t i = 0; i < n; i++) {
		const struct erase_table *t = keys[i]->to;

		if (t->n_accepted)
			submit_reference(
				s, erase_make_reference(w, keys[i], salt));
		for (size_t k = 0; k < t->n_edges; k++) {
			const struct erase_edge *shared = t->edges[k];
			struct erase_edge key = *keys[i];

			if (shared->from != t || !shared->is_same_table ||
			    is_seen[shared->to->place] ||
			    has_erased_reference(shared->to) ||
			    !erase_carry_edge(w, shared, &key))
				continue;
			is_seen[shared->to->place] = true;
			ERASE_APPEND(&w->arena, keys, n,
				     arena_copy(&w->arena, &key, sizeof key));
		}
	}
}

/* Kept rows come before the deletes, which remove the references by which a
 * repeated erasure would find them. */
static void submit_kept(struct erasure_submission *s, const uint8_t *salt)
{
	struct erase_work *w = s->w;

	for (size_t i = 0; i < w->n_reached; i++) {
		const struct erase_table *t = w->reached[i];

		for (size_t k = 0; t->n_accepted && k < t->n_edges; k++)
			if (t->edges[k]->to == t &&
			    is_erased_reference(t->edges[k]))
				submit_foreign_key(s, t->edges[k], salt);
	}
	(void)add_command(s);
	for (size_t i = 0; i < w->n_reached; i++)
		if (w->reached[i]->is_kept)
			submit_table(s, w->reached[i]);
}

static void submit_scope(struct erasure_submission *s,
			 const Synod__Command__ErasureScope *scope)
{
	const size_t page = (size_t)ERASURE_PAGE_ROWS * ERASURE_DIGEST_BYTES;

	for (size_t at = 0; at < scope->digests.len; at += page) {
		Synod__Command__Erasure *c = add_command(s);
		Synod__Command__ErasureScope *part =
			arena_copy(&s->w->arena, scope, sizeof *scope);
		const size_t left = scope->digests.len - at;

		part->digests.data += at;
		part->digests.len = left < page ? left : page;
		ERASE_APPEND(&s->w->arena, c->imports, c->n_imports, part);
	}
}

/* The longest chain of foreign keys above each table, cut off in a cycle. */
static void measure_depths(const struct erase_work *w)
{
	for (size_t i = 0; i < w->n_reached * w->n_reached; i++) {
		struct erase_table *t = w->reached[i % w->n_reached];

		for (size_t k = 0; k < t->n_edges; k++) {
			const struct erase_edge *edge = t->edges[k];
			const unsigned depth =
				edge->from->depth + !edge->is_same_table;

			if (edge->from != t && !t->is_root &&
			    depth > t->depth && depth < w->n_reached)
				t->depth = depth;
		}
	}
}

size_t erase_make_commands(struct erase_work *w, Synod__Command__Erasure ***out)
{
	uint8_t *salt = arena_alloc(&w->arena, ERASURE_SALT_BYTES);
	struct erasure_submission s = {.w = w};

	rng_entropy(salt, ERASURE_SALT_BYTES);
	/* Imports come first, since the rows have more to say about a key. */
	for (size_t i = 0; i < w->scopes.n; i++)
		submit_scope(&s, w->scopes.list[i]);
	submit_kept(&s, salt);
	measure_depths(w);
	for (size_t depth = w->n_reached; depth-- > 0;)
		for (size_t i = w->n_reached; i-- > 0;)
			if (w->reached[i]->depth == depth &&
			    !w->reached[i]->is_kept)
				submit_table(&s, w->reached[i]);
	Synod__Command__Erasure *first = s.list[0];

	first->author = w->request->author;
	first->within_us = (int64_t)w->request->within_ms * 1000;
	first->salt = (ProtobufCBinaryData){ERASURE_SALT_BYTES, salt};
	first->receipt = codec_lend(erase_pack_receipt(w));
	s.list[s.n - 1]->is_last = true;
	*out = s.list;
	return s.n;
}
