/* The conflict journal records both versions of each conflict, the winner, the
 * rule and the reason. Records are keyed by "j" and the conflict ID. Open
 * conflicts are kept as long as their table is replicated. At most
 * LIMIT_CONFLICTS others are kept, and the oldest are deleted first. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/ledger/conflict/dropped.h"
#include "cluster/core/ledger/conflict/expire.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/storage/depot.h"
#include "proto/level.h"

enum { RULE_MAX = 32, RECORD_FORMAT = 2 };

/* -- records --------------------------------------------------------------- */
static struct bytes text_bytes(const char *s)
{
	return (struct bytes){(const uint8_t *)s, strlen(s)};
}

static void write_version(struct value_buf *buf, const struct ledger_version *v,
			  uint32_t ordinal)
{
	value_buf_varint(buf, v->connection_id);
	value_buf_varint(buf, v->index);
	value_buf_varint(buf, ordinal);
	value_buf_zigzag(buf, v->stamp_us);
	value_buf_varint(buf, v->n_vector);
	for (size_t i = 0; i < v->n_vector; i++) {
		value_buf_varint(buf, v->vector[i].connection_id);
		value_buf_varint(buf, v->vector[i].index);
	}
	value_buf_bytes(buf, v->change);
}

static void write_record(struct value_buf *buf, const struct journal_record *j)
{
	const struct ledger_conflict *c = &j->c;

	buf->len = 0;
	value_buf_varint(buf, RECORD_FORMAT);
	value_buf_varint(buf, c->index);
	value_buf_varint(buf, c->ordinal);
	value_buf_varint(buf, c->sync_id);
	value_buf_varint(buf, c->table_id);
	value_buf_varint(buf, (uint64_t)c->state);
	value_buf_varint(buf, c->is_a_winner);
	value_buf_zigzag(buf, c->time_us);
	value_buf_zigzag(buf, c->resolved_us);
	value_buf_bytes(buf, text_bytes(c->resolved_by));
	value_buf_bytes(buf, text_bytes(conflict_kind_name(c->kind)));
	value_buf_bytes(buf, text_bytes(c->rule));
	value_buf_bytes(buf, text_bytes(c->reason));
	value_buf_bytes(buf, c->key);
	write_version(buf, &c->a, j->a_ordinal);
	write_version(buf, &c->b, j->b_ordinal);
	value_buf_bytes(buf, c->base);
	value_buf_bytes(buf, c->result);
	value_buf_bytes(buf, c->choices);
}

static void read_record_text(struct value_reader *in, char *out, size_t cap)
{
	struct bytes b = value_read_bytes(in);

	CHECK(b.len < cap);
	if (b.len)
		memcpy(out, b.data, b.len);
	out[b.len] = 0;
}

static enum conflict_kind read_kind(struct value_reader *in)
{
	char name[32];

	read_record_text(in, name, sizeof(name));
	return conflict_kind_named(name);
}

static uint32_t read_u32(struct value_reader *in)
{
	return (uint32_t)value_read_varint(in);
}

static void read_version(struct value_reader *in, struct ledger_version *v,
			 uint32_t *ordinal)
{
	v->connection_id = read_u32(in);
	v->index = value_read_varint(in);
	*ordinal = read_u32(in);
	v->stamp_us = value_read_zigzag(in);
	v->n_vector = (size_t)value_read_varint(in);
	CHECK(v->n_vector <= LEDGER_VECTOR);
	for (size_t i = 0; i < v->n_vector; i++) {
		v->vector[i].connection_id = read_u32(in);
		v->vector[i].index = value_read_varint(in);
	}
	v->change = value_read_bytes(in);
}

static void read_conflict(uint64_t id, struct bytes value,
			  struct journal_record *out)
{
	struct value_reader in = value_reader(value);
	struct ledger_conflict *c = &out->c;

	CHECK(value_read_varint(&in) == RECORD_FORMAT);
	c->id = id;
	c->index = value_read_varint(&in);
	c->ordinal = read_u32(&in);
	c->sync_id = read_u32(&in);
	c->table_id = read_u32(&in);
	c->state = (enum conflict_state)value_read_varint(&in);
	c->is_a_winner = value_read_varint(&in) != 0;
	c->time_us = value_read_zigzag(&in);
	c->resolved_us = value_read_zigzag(&in);
	read_record_text(&in, c->resolved_by, sizeof(c->resolved_by));
	c->kind = read_kind(&in);
	read_record_text(&in, c->rule, sizeof(c->rule));
	read_record_text(&in, c->reason, sizeof(c->reason));
	c->key = value_read_bytes(&in);
	read_version(&in, &c->a, &out->a_ordinal);
	read_version(&in, &c->b, &out->b_ordinal);
	c->base = value_read_bytes(&in);
	c->result = value_read_bytes(&in);
	c->choices = value_read_bytes(&in);
	CHECK(!in.is_bad && in.at == in.end);
}

/* A choice is encoded as the field (varint), the chosen side combined with
 * CHOICE_OPEN (u8), and the rule's name. */
enum { CHOICE_OPEN = 16 };

void journal_choose(struct value_buf *buf, const struct ledger_choice *c)
{
	uint8_t from = (uint8_t)(c->from | (c->is_open ? CHOICE_OPEN : 0));

	value_buf_varint(buf, c->field);
	value_buf_put(buf, &from, 1);
	value_buf_bytes(buf, text_bytes(c->rule));
}

bool ledger_next_choice(struct bytes *choices, struct ledger_choice *out)
{
	struct value_reader in = value_reader(*choices);

	if (in.at == in.end)
		return false;
	out->field = read_u32(&in);
	CHECK(in.at != in.end);
	uint8_t from = *in.at++;
	out->from = (enum ledger_side)(from & ~CHOICE_OPEN);
	out->is_open = from & CHOICE_OPEN;
	read_record_text(&in, out->rule, sizeof(out->rule));
	CHECK(!in.is_bad);
	*choices = (struct bytes){in.at, (size_t)(in.end - in.at)};
	return true;
}

void journal_images(struct bytes record, image_visit visit, void *ctx)
{
	struct journal_record j;

	read_conflict(0, record, &j);
	visit(ctx, j.c.a.change);
	visit(ctx, j.c.b.change);
	visit(ctx, j.c.base);
	visit(ctx, j.c.result);
}

static void put_record(const struct kv *kv, struct value_buf *buf,
		       const struct journal_record *j)
{
	write_record(buf, j);
	key_put(kv, key_of_u64(KEY_CONFLICT, j->c.id), value_buf_view(buf));
}

bool journal_read(const struct kv *kv, uint64_t id, struct journal_record *out)
{
	struct bytes value;

	if (!key_get(kv, key_of_u64(KEY_CONFLICT, id), &value))
		return false;
	read_conflict(id, value, out);
	return true;
}

bool ledger_next_conflict(const struct kv *kv, uint64_t from,
			  struct ledger_conflict *out)
{
	struct key key = key_of_u64(KEY_CONFLICT, from);
	struct journal_record record;
	struct bytes value;

	if (!key_seek(kv, &key, false, key.len, &value))
		return false;
	read_conflict(get_u64_be(key.data + 1), value, &record);
	*out = record.c;
	return true;
}

static void own_bytes(struct arena *arena, struct bytes *b)
{
	b->data = b->len ? arena_copy(arena, b->data, b->len) : NULL;
}

void journal_own(struct journal_record *j, struct arena *arena)
{
	own_bytes(arena, &j->c.key);
	own_bytes(arena, &j->c.a.change);
	own_bytes(arena, &j->c.b.change);
	own_bytes(arena, &j->c.base);
	own_bytes(arena, &j->c.result);
	own_bytes(arena, &j->c.choices);
}

bool journal_is_head(const struct journal_record *j, const struct ledger_row *r)
{
	const struct ledger_version *winner =
		j->c.is_a_winner ? &j->c.a : &j->c.b;
	uint32_t ordinal = j->c.is_a_winner ? j->a_ordinal : j->b_ordinal;

	if (!r->is_known)
		return false;
	if (j->c.result.len)
		return r->index == j->c.index && r->ordinal == j->b_ordinal;
	return r->index == winner->index && r->ordinal == ordinal &&
	       r->maker == winner->connection_id;
}

static void remove_record(const struct kv *kv, const struct ledger_conflict *c)
{
	const struct open_place place = open_place_of(c);

	open_remove(kv, &place);
	key_del(kv, key_of_u64(KEY_CONFLICT, c->id));
}

void journal_erase(struct ledger *l, const struct kv *kv,
		   const struct ledger_conflict *c)
{
	if (conflict_is_open(c->state))
		l->figures.n_conflicts_open--;
	else
		l->memory->counts.n_decided--;
	remove_record(kv, c);
}

/* -- the limit ------------------------------------------------------------- */
/* Deletes the oldest closed conflict. All conflicts below low_conflict_id are
 * open, so the search starts there. */
static void drop_oldest_conflict(struct ledger *l, const struct kv *kv)
{
	struct ledger_memory *m = l->memory;
	struct ledger_conflict c;

	while (ledger_next_conflict(kv, m->counts.low_conflict_id, &c)) {
		m->counts.low_conflict_id = c.id + 1;
		if (conflict_is_open(c.state))
			continue;
		remove_record(kv, &c);
		m->counts.n_decided--;
		return;
	}
}

void journal_expire(struct ledger *l, const struct kv *kv,
		    const struct ledger_conflict *c)
{
	remove_record(kv, c);
	memory_load(l, kv);
	l->memory->counts.n_decided--;
	l->is_dirty = true;
}

uint32_t journal_count_fitting(const struct kv *kv, uint64_t bytes)
{
	enum { SAMPLES = 128 };
	const struct ledger_counts counts = ledger_read_counts(kv);
	const uint64_t step =
		(counts.last_conflict_id + 1 - counts.low_conflict_id) /
			SAMPLES +
		1;
	struct key at = key_of_u64(KEY_CONFLICT, counts.low_conflict_id);
	uint64_t n = 0, total = 0;
	struct bytes value;

	for (; key_seek(kv, &at, false, at.len, &value); n++) {
		total += value.len;
		at = key_of_u64(KEY_CONFLICT, get_u64_be(at.data + 1) + step);
	}
	const uint64_t fitting = total ? bytes * n / total + 1 : UINT64_MAX;

	return fitting < counts.n_decided ? (uint32_t)fitting : 0;
}

void journal_trim(struct ledger *l, const struct kv *kv, uint32_t n_kept)
{
	enum { TRIM_MAX = 4096 };

	memory_load(l, kv);
	for (int i = 0; i < TRIM_MAX && l->memory->counts.n_decided > n_kept;
	     i++)
		drop_oldest_conflict(l, kv);
	l->is_dirty = true;
}

void ledger_forget_large(struct ledger *l, const struct kv *kv)
{
	enum { LOOK_MAX = 16 };
	struct journal_record j;
	uint64_t id = 0;

	memory_load(l, kv);
	for (int i = 0; i < LOOK_MAX && depot_next_conflict(kv, id, &id);
	     i++, id++) {
		if (!journal_read(kv, id, &j) || conflict_is_open(j.c.state))
			continue;
		journal_expire(l, kv, &j.c);
	}
}

/* An open conflict is obsolete once its table is no longer replicated, because
 * it cannot be resolved. A closed one is kept as long as its sync exists. */
static bool is_conflict_over(const struct ledger_world *w,
			     const struct ledger_conflict *c)
{
	return conflict_is_open(c->state)
		       ? !catalog_current(w->catalog, c->table_id)
		       : !catalog_sync(w->catalog, c->sync_id);
}

/* Both versions stay readable, as after a resolution with --keep. */
static void close_by_revision(struct ledger *l, const struct ledger_world *w,
			      uint64_t id)
{
	struct revision r = {.number = catalog_revision(w->catalog)};
	struct journal_record j;
	char author[32];

	CHECK(journal_read(w->kv, id, &j));
	(void)revision_read(w->kv, r.number, &r);
	snprintf(author, sizeof author, "revision %" PRIu32, r.number);
	snprintf(
		j.c.reason, sizeof j.c.reason,
		"the table was reloaded or removed while the conflict was open, "
		"so nobody chose a version; "
		"check the row in the databases");
	journal_close(l, w->kv, &j,
		      &(struct journal_end){.state = CONFLICT_RESOLVED,
					    .time_us = r.time_us,
					    .author = author});
}

void journal_forget(struct ledger *l, const struct ledger_world *w)
{
	struct ledger_conflict c;
	uint64_t from = 0;

	while (w->level >= LEVEL_OVER &&
	       ledger_next_conflict(w->kv, from, &c)) {
		from = c.id + 1;
		if (!is_conflict_over(w, &c))
			continue;
		if (w->level >= LEVEL_JOURNAL &&
		    catalog_sync(w->catalog, c.sync_id)) {
			close_by_revision(l, w, c.id);
			continue;
		}
		journal_erase(l, w->kv, &c);
	}
	if (w->level >= LEVEL_JOURNAL)
		dropped_follow(w);
}

static void count_decided(struct ledger *l, const struct kv *kv)
{
	l->memory->counts.n_decided++;
	if (l->memory->counts.n_decided > LIMIT_CONFLICTS)
		drop_oldest_conflict(l, kv);
}

/* -- writing --------------------------------------------------------------- */
void journal_set_vector(struct ledger_version *out, const struct vvec *v)
{
	out->n_vector = v->n;
	for (size_t i = 0; i < v->n; i++)
		out->vector[i] = (struct ledger_vector_item){
			v->items[i].connection_id, v->items[i].index};
}

static enum conflict_kind kind_of_conflict(const struct ledger_row *r,
					   const struct ledger_claim *c)
{
	bool is_key_changed = c->told && c->told->is_key_changed;

	if (r->is_read && c->is_read)
		return r->origin == ORIGIN_LOAD && c->origin == ORIGIN_LOAD
			       ? CONFLICT_INITIAL
			       : CONFLICT_GAP;
	if (image_is_delete(c->image))
		return is_key_changed ? CONFLICT_UPDATE_KEY
				      : CONFLICT_UPDATE_DELETE;
	if (image_is_delete(r->image))
		return r->is_key_changed ? CONFLICT_KEY_UPDATE
					 : CONFLICT_DELETE_UPDATE;
	if (r->is_insert && c->told && c->told->is_insert)
		return CONFLICT_INSERT_INSERT;
	return CONFLICT_UPDATE_UPDATE;
}

static void tell_crossed(const struct ledger_turn *t, uint32_t maker,
			 uint64_t index, const struct policy_verdict *v,
			 char *out)
{
	out[0] = '\0';
	phrase_add(
		out, LEDGER_TEXT_MAX,
		"%s changed the row before the other change (log index %" PRIu64
		") arrived; %s",
		catalog_name(t->w->catalog, maker, "a removed connection"),
		index, v->reason);
}

/* Explains why the versions are concurrent and why the winner won. */
static void tell_reason(const struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c,
			const struct policy_verdict *v, char *out)
{
	uint64_t seen = turn_seen(t, c->maker);

	if (c->is_read)
		snprintf(out, LEDGER_TEXT_MAX, "%s", v->reason);
	else if (c->is_uncaptured || r->is_uncaptured)
		snprintf(
			out, LEDGER_TEXT_MAX,
			"a write on %.63s was not captured and is treated as the earlier one; "
			"resolved by %.31s",
			catalog_name(t->w->catalog,
				     c->is_uncaptured ? c->maker : r->maker,
				     "a removed connection"),
			v->rule);
	else if (r->index > seen)
		tell_crossed(t, c->maker, r->index, v, out);
	else
		snprintf(
			out, LEDGER_TEXT_MAX,
			"written after an older version had replaced entry %" PRIu64
			"; %s",
			r->index, v->reason);
}

/* Adds the merged row and the choice for each field to the conflict. */
static void add_merge(struct ledger_conflict *c, const struct merge_outcome *m,
		      struct value_buf *choices)
{
	for (size_t i = 0; i < m->n_choices; i++)
		journal_choose(choices, &m->choices[i]);
	c->choices = value_buf_view(choices);
	if (m->is_of_both)
		c->result = m->result;
}

static enum conflict_state state_of_verdict(const struct policy_verdict *v)
{
	if (!v->is_open)
		return CONFLICT_DECIDED;
	return v->is_script ? CONFLICT_SCRIPT : CONFLICT_OPEN;
}

void journal_insert(struct ledger_turn *t, struct journal_record *j)
{
	j->c.id = ++t->m->counts.last_conflict_id;
	j->c.index = t->w->index;
	j->c.sync_id = t->table->sync->id;
	j->c.table_id = t->table->table->id;
	const struct open_place place = open_place_of(&j->c);
	put_record(t->w->kv, &t->m->record, j);
	t->l->figures.n_conflicts++;
	if (!conflict_is_open(j->c.state)) {
		count_decided(t->l, t->w->kv);
		return;
	}
	t->l->figures.n_conflicts_open++;
	if (t->w->level >= LEVEL_SITES)
		open_put(t->w->kv, &place, 0);
}

void journal_add(struct ledger_turn *t, const struct ledger_row *r,
		 const struct ledger_claim *c,
		 const struct journal_verdict *verdict)
{
	const struct policy_verdict *v = verdict->verdict;
	struct value_buf choices = {0};
	struct journal_record j = {.a_ordinal = r->ordinal,
				   .b_ordinal = c->ordinal};

	j.c.ordinal = t->ordinal;
	j.c.state = state_of_verdict(v);
	j.c.is_a_winner = v->is_a_winner;
	j.c.key = image_decode(c->image).key;
	j.c.time_us = t->time_us;
	j.c.a = (struct ledger_version){.connection_id = r->maker,
					.index = r->index,
					.stamp_us = r->stamp_us,
					.change = r->image};
	j.c.b = (struct ledger_version){.connection_id = c->maker,
					.index = t->w->index,
					.stamp_us = c->stamp_us,
					.change = c->image};
	journal_set_vector(&j.c.a, &r->vector);
	journal_set_vector(&j.c.b, verdict->vector);
	j.c.base = verdict->base;
	if (verdict->merge && verdict->merge->is_contested)
		j.c.a.stamp_us = v->a_stamp_us;
	if (verdict->merge)
		add_merge(&j.c, verdict->merge, &choices);
	j.c.kind = verdict->kind ? verdict->kind : kind_of_conflict(r, c);
	snprintf(j.c.rule, RULE_MAX, "%s", v->rule);
	if (verdict->kind)
		snprintf(j.c.reason, LEDGER_TEXT_MAX, "%s", v->reason);
	else
		tell_reason(t, r, c, v, j.c.reason);
	journal_insert(t, &j);
	value_buf_free(&choices);
}

void journal_rewrite(struct ledger *l, const struct kv *kv,
		     const struct journal_record *j)
{
	put_record(kv, &l->memory->record, j);
}

void journal_close(struct ledger *l, const struct kv *kv,
		   struct journal_record *j, const struct journal_end *end)
{
	const struct open_place place = open_place_of(&j->c);
	bool was_open = conflict_is_open(j->c.state);

	j->c.state = end->state;
	j->c.resolved_us = end->time_us;
	snprintf(j->c.resolved_by, sizeof(j->c.resolved_by), "%s", end->author);
	put_record(kv, &l->memory->record, j);
	if (!was_open)
		return;
	open_remove(kv, &place);
	l->figures.n_conflicts_open--;
	if (j->c.id < l->memory->counts.low_conflict_id)
		l->memory->counts.low_conflict_id = j->c.id;
	count_decided(l, kv);
}
