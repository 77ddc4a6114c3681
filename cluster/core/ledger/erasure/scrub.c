/* Removes erased rows from each type of record that can have a row's key or
 * values. A new type of such a record needs an entry in the list at the end.
 * Of a kept row, only what no delivery or decision needs is removed. */
#include <stdio.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/security/scrub.h"
#include "proto/codec.h"
#include "proto/unpack.h"

/* Looks for an erased row among images that were made at one entry. */
struct search {
	const struct kv *kv;
	uint64_t index;
	struct bytes key; /* of the row that was found; empty: none */
	uint64_t scope;
	uint64_t kept_id; /* the erasure of a kept row's version; 0: none */
};

static void search_image(void *ctx, struct bytes image)
{
	struct search *s = ctx;
	struct tombstone x;
	struct change c;

	if (s->key.len || !image.len || change_decode(image, &c) ||
	    c.is_erasure)
		return;
	if (tombstone_covers(s->kv, &c, s->index, &x)) {
		s->key = c.key;
		s->scope = x.scope;
		s->kept_id = 0;
	} else if (!s->kept_id &&
		   (s->kept_id = erasure_of_version(s->kv, &c, s->index)) &&
		   tombstone_find_kept(s->kv, &c, &x)) {
		s->scope = x.scope;
	}
}

static void leave_version(const struct search *s, enum erasure_obstacle why)
{
	if (s->kept_id)
		erasure_note_obstacle(s->kv, s->kept_id, why, 0);
}

/* Returns the row's erasure if that keeps it and waits for this sweep. */
static uint64_t find_swept_key(const struct kv *kv, uint32_t table_id,
			       struct bytes key)
{
	const uint64_t id = erasure_of_version(
		kv, &(struct change){.table_id = table_id, .key = key}, 0);
	struct bytes v;

	return id && key_get(kv, erasure_key(ERASURE_UNSWEPT, id), &v) ? id : 0;
}

static struct search begin_search(const struct ledger_turn *t, uint64_t index)
{
	return (struct search){.kv = t->w->kv, .index = index};
}

/* An empty value deletes it. */
static void replace_record(const struct ledger_turn *t, const struct swept *s,
			   struct bytes value)
{
	const struct kv *kv = t->w->kv;

	if (value.len == 0)
		kv->del(kv->ctx, s->name);
	else if (value.len != s->value.len)
		kv->put(kv->ctx, s->name, value);
}

/* -- records under a row's key --------------------------------------------- */
/* The entry of the oldest version that a row in flight has; 0: unknown. */
static uint64_t find_oldest_version(struct ledger_row *r, const struct swept *s)
{
	struct row_key key = {.len = s->name.len};

	memcpy(key.data, s->name.data, key.len);
	row_found(r, &key, s->value);
	uint64_t oldest = r->archive.len ? 0 : r->index;

	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index < oldest || r->olds[i].index >= ROW_BASE)
			oldest = r->olds[i].index < ROW_BASE ? r->olds[i].index
							     : 0;
	return oldest;
}

/* A base is deleted even if it is recent, because it lacks the effect of an ON
 * DELETE action that ran in Synod's own transaction. */
static void scrub_kept_image(struct ledger_turn *t, const struct swept *s,
			     struct bytes image)
{
	const struct kv *kv = t->w->kv;
	struct change c;

	if (!image.len || change_decode(image, &c))
		return;
	if (s->name.data[0] == KEY_BASE) {
		if (find_swept_key(kv, c.table_id, c.key))
			replace_record(t, s, (struct bytes){0});
		return;
	}
	uint64_t id = erasure_of_version(kv, &c, 0);

	if (id && s->name.data[0] == KEY_ROW)
		id = erasure_of_version(kv, &c,
					find_oldest_version(&t->m->row, s));
	if (id)
		erasure_note_obstacle(kv, id, ERASURE_UNDELIVERED, 0);
}

struct image_search {
	struct search found;
	struct bytes last;
};

static void search_own_image(void *ctx, struct bytes image)
{
	struct image_search *s = ctx;

	s->last = image;
	search_image(&s->found, image);
}

static void scrub_images(struct ledger_turn *t, const struct swept *s)
{
	struct image_search own = {.found = begin_search(t, UINT64_MAX)};
	struct value_buf key = {0};

	if (s->name.data[0] == KEY_ROW)
		row_images(s->value, search_own_image, &own);
	else if (s->name.data[0] == KEY_BASE)
		base_images(s->value, search_own_image, &own);
	else
		search_own_image(&own, provenance_image(s->value));
	value_buf_set(&key, own.found.key);
	if (!key.len)
		scrub_kept_image(t, s, own.last);
	else if (t->table)
		erasure_forget_row(t, value_buf_view(&key));
	value_buf_free(&key);
}

static void scrub_keyed(struct ledger_turn *t, const struct swept *s)
{
	const uint32_t table_id = key_get_u32(s->name, 1);
	struct value_reader in = value_reader(s->value);
	const struct bytes key = value_read_bytes(&in);
	const uint64_t kept_id = find_swept_key(t->w->kv, table_id, key);

	if (erasure_id_of(t->w->kv, table_id, key))
		replace_record(t, s, (struct bytes){0});
	else if (kept_id)
		erasure_note_obstacle(t->w->kv, kept_id, ERASURE_UNDELIVERED,
				      0);
}

static void scrub_register(struct ledger_turn *t, const struct swept *s)
{
	enum { MASKS = 3 };
	struct value_reader in = value_reader(s->value);

	for (int i = 0; i < MASKS; i++)
		(void)connection_set_read(&in);
	if (erasure_id_of(t->w->kv, key_get_u32(s->name, 1),
			  (struct bytes){in.at, (size_t)(in.end - in.at)}))
		replace_record(t, s, (struct bytes){0});
}

/*
 * Is this a queue item of an affected table whose row has no record? A queue
 * ignores those anyway, so they can all be removed.
 */
static bool is_obsolete(const struct kv *kv, struct bytes row_name)
{
	struct bytes v;

	return erasure_affects(kv, key_get_u32(row_name, 1)) &&
	       !kv->get(kv->ctx, row_name, &v);
}

static void scrub_waiters(struct ledger_turn *t, const struct swept *s)
{
	struct value_reader in = value_reader(s->value);
	struct value_buf kept = {0};

	while (in.at != in.end) {
		const struct bytes name = value_read_bytes(&in);

		if (!is_obsolete(t->w->kv, name))
			value_buf_bytes(&kept, name);
	}
	replace_record(t, s, value_buf_view(&kept));
	value_buf_free(&kept);
}

static void scrub_queued(struct ledger_turn *t, const struct swept *s)
{
	if (is_obsolete(t->w->kv, s->value))
		replace_record(t, s, (struct bytes){0});
}

/* -- journals -------------------------------------------------------------- */
void erasure_omit_rival(char *text)
{
	static const char subject[] = "a row";
	const char *rest = strstr(text, " already has this unique value");

	if (!rest || (size_t)(rest - text) < sizeof subject - 1)
		return;
	memmove(text + sizeof subject - 1, rest, strlen(rest) + 1);
	memcpy(text, subject, sizeof subject - 1);
}

static void scrub_letter(struct ledger_turn *t, const struct swept *s)
{
	struct ledger_letter letter;

	letter_read(get_u64_be(s->name.data + 1), s->value, &letter);
	struct search found = begin_search(t, letter.index);

	search_image(&found, letter.change);
	leave_version(&found, ERASURE_DEAD_LETTER);
	t->table = catalog_table(t->w->catalog, letter.table_id);
	if (found.key.len && t->table) {
		unread_end(t, letter.connection_id, letter.table_id,
			   letter.key);
		replay_end(t, letter.connection_id, letter.key);
	} else if (letter.code == ERR_EXISTS &&
		   erasure_affects(t->w->kv, letter.table_id)) {
		erasure_omit_rival(letter.text);
		/*
		 * Overwrite the dead letter in place. Removing it first would
		 * release its large values.
		 */
		t->l->figures.n_letters--;
		t->m->counts.letter_bytes -=
			s->value.len +
			ledger_cargo_of_letter(letter.change, letter.origin);
		letter_put(t->l, t->w->kv, &letter);
	}
}

static void scrub_conflict(struct ledger_turn *t, const struct swept *s)
{
	const uint64_t id = get_u64_be(s->name.data + 1);
	struct journal_record j;

	CHECK(journal_read(t->w->kv, id, &j));
	struct search found = begin_search(t, j.c.index);

	journal_images(s->value, search_image, &found);
	t->table = catalog_current(t->w->catalog, j.c.table_id);
	if (found.kept_id && conflict_is_open(j.c.state)) {
		leave_version(&found, ERASURE_OPEN_CONFLICT);
		return;
	}
	if (found.kept_id)
		erasure_count_conflict(t->w->kv, found.kept_id);
	if (found.key.len || found.kept_id)
		erasure_forget_conflict(t, id);
}

static void scrub_difference(struct ledger_turn *t, const struct swept *s)
{
	struct search found = begin_search(t, get_u64_be(s->name.data + 5));

	difference_images(s->value, search_image, &found);
	leave_version(&found, ERASURE_UNDELIVERED);
	if (!found.key.len)
		return;
	replace_record(t, s, (struct bytes){0});
	t->m->counts.n_waiting--;
}

/* An unknown table ID matches by key alone, but an undo must not lose the rows
 * of unrelated tables. */
static bool is_of_other_table(struct ledger_turn *t,
			      const struct repair_row *row, uint64_t scope)
{
	const struct kv *kv = t->w->kv;
	struct bytes v;

	if (key_get(kv, erasure_key(ERASURE_BINDING, row->table_id), &v))
		return false;
	v = repair_journal_layout(kv, row->repair_id, row->table_id);
	const Synod__Definition__Definition *d =
		v.len ? unpack_into(&t->m->arena,
				    &synod__definition__definition__descriptor,
				    v)
		      : NULL;

	return d && d->n_syncs && d->syncs[0]->n_tables &&
	       !erasure_scope_has_table(kv, scope,
					d->syncs[0]->tables[0]->name);
}

static void scrub_repair_row(struct ledger_turn *t, const struct swept *s)
{
	struct repair_row row = {.repair_id = get_u64_be(s->name.data + 1),
				 .table_id = key_get_u32(s->name, 9),
				 .number = key_get_u32(s->name, 13) - 1};

	CHECK(repair_journal_next_row(t->w->kv, &row));
	struct search found =
		begin_search(t, row.index ? row.index : row.repair_id);

	repair_journal_images(s->value, search_image, &found);
	if ((found.key.len || (found.kept_id && found.scope)) &&
	    !is_of_other_table(t, &row, found.scope))
		repair_journal_erase_row(t->w->kv, &row);
}

/*
 * Empties the items of erased rows. Each item itself must stay, or the entry's
 * own change would be delivered instead. The item of a kept row is left while a
 * target may read it.
 */
static void scrub_outcome(struct ledger_turn *t, const struct swept *s)
{
	const uint64_t index = get_u64_be(s->name.data + 1);
	const bool is_passed = index <= control_floor(t->w->kv);
	struct outcome_writer out = {0};
	struct outcome_reader in;
	struct outcome_item item;
	bool is_changed = false;

	CHECK(outcome_begin(&in, s->value) == 0);
	while (outcome_next(&in, &item) > 0) {
		struct search found = begin_search(t, index);

		search_image(&found, item.change);
		if (found.key.len || (found.kept_id && is_passed)) {
			item = (struct outcome_item){.ordinal = item.ordinal};
			is_changed = true;
		} else if (found.kept_id) {
			erasure_note_obstacle(t->w->kv, found.kept_id,
					      ERASURE_UNDELIVERED, index);
		}
		outcome_add(&out, item.ordinal, item.mask,
			    item.is_erasure ? outcome_erasure() : item.change);
	}
	if (is_changed && s->name.data[0] == KEY_OUTCOME)
		replace_record(t, s, outcome_bytes(&out));
	else if (is_changed)
		outcome_archive_replace(t->w->kv, index, outcome_bytes(&out));
	outcome_writer_free(&out);
}

/* -- reports --------------------------------------------------------------- */
static void scrub_verified(struct ledger_turn *t, const struct swept *s)
{
	const uint32_t table_id = key_get_u32(s->name, 1);
	struct value_reader in = value_reader(s->value);
	const struct bytes key = value_read_bytes(&in);
	const uint64_t id = erasure_id_of(t->w->kv, table_id, key);
	struct verification_record r;

	if (!id)
		return;
	erasure_note_unlisted(t->w, table_id, id);
	record_open(&r, t->w->kv, table_id);
	record_unlist(&r, key);
	record_save(&r);
	verification_suspect(t->w, table_id, t->time_us);
}

static void scrub_removals(struct ledger_turn *t, const struct swept *s)
{
	key_index_erase_removals(t->w->kv, key_get_u32(s->name, 2),
				 get_u64_be(s->name.data + 6));
}

static void replace_message(const struct ledger_turn *t, const struct swept *s,
			    const ProtobufCMessage *message)
{
	struct key key = {.len = s->name.len};

	CHECK(key.len <= sizeof key.data);
	memcpy(key.data, s->name.data, key.len);
	erasure_put_message(t->w->kv, key, message);
}

static void scrub_refusals(struct ledger_turn *t, const struct swept *s)
{
	size_t n = 0;

	if (!t->table)
		return;
	Synod__Command__DryRun__Table *sum = unpack_into(
		&t->m->arena, &synod__command__dry_run__table__descriptor,
		s->value);

	for (size_t i = 0; i < sum->n_refusals; i++) {
		const struct bytes key = codec_bytes(sum->refusals[i]->key);

		if (key.len && !erasure_id_of(t->w->kv, sum->table_id, key) &&
		    !find_swept_key(t->w->kv, sum->table_id, key))
			sum->refusals[n++] = sum->refusals[i];
	}
	sum->n_refusals = n;
	replace_message(t, s, &sum->base);
}

/*
 * Removes the details of all events of an affected table. Their keys and record
 * IDs are text, which cannot be compared with a digest.
 */
static void scrub_event(struct ledger_turn *t, const struct swept *s)
{
	Synod__Command__Event *event = unpack_into(
		&t->m->arena, &synod__command__event__descriptor, s->value);
	const struct catalog_table *table;
	bool is_known = false, is_affected = false;

	if (!event->key[0] && !scrub_event_summary(event->type))
		return;
	for (size_t i = 0; (table = catalog_at(t->w->catalog, i)); i++)
		if (strcmp(table->table->name, event->table) == 0 ||
		    (scrub_event_has_reference(event->type) &&
		     strcmp(table->sync->name, event->sync) == 0)) {
			is_known = true;
			is_affected |=
				erasure_affects(t->w->kv, table->table->id);
		}
	if (is_known && !is_affected)
		return;
	event->key = command_text("");
	event->text = command_text("the details were removed by an erasure");
	replace_message(t, s, &event->base);
}

/*
 * The order matters: each type of record comes before those that it can be
 * copied to, so that no copy escapes the sweep.
 */
const struct scrubber *erasure_scrubber(size_t i)
{
	enum { BY_ID = 9, BY_ROW = ROW_KEY_HEAD + 1 };
	static const struct scrubber list[] = {
		{scrub_letter, {KEY_LETTER}, BY_ID, false, false},
		{scrub_difference, {KEY_DIFFERENCE}, BY_ID, false, false},
		{scrub_images,
		 {KEY_TAKEOVER, TAKEOVER_KEY_PROVENANCE},
		 BY_ROW,
		 true,
		 false},
		{scrub_images, {KEY_ROW}, BY_ROW, true, false},
		{scrub_images, {KEY_BASE}, BY_ROW, true, true},
		{scrub_register, {KEY_REGISTER}, BY_ROW, true, true},
		{scrub_keyed, {KEY_BACKFILL}, BY_ROW, true, true},
		{scrub_keyed, {KEY_BACKFILL_CELLS}, BY_ROW, true, true},
		{scrub_keyed, {KEY_REREAD}, BY_ROW, true, true},
		{scrub_conflict, {KEY_CONFLICT}, BY_ID, false, false},
		{scrub_repair_row, {KEY_REPAIR_ROW}, BY_ID, false, false},
		{scrub_verified, {KEY_VERIFIED_ROW}, BY_ROW, true, false},
		{scrub_refusals, {KEY_DRY_RUN}, BY_ID, true, false},
		{scrub_event, {KEY_EVENT}, BY_ID, false, false},
		{scrub_waiters, {KEY_WAITERS}, BY_ID, false, false},
		{scrub_waiters, {KEY_HELD_WAITERS}, BY_ID, false, false},
		{scrub_queued,
		 {KEY_DELIVERY, DELIVERY_QUEUE},
		 BY_ID,
		 false,
		 false},
		{scrub_removals,
		 {KEY_DELIVERY, DELIVERY_REMOVAL},
		 BY_ID,
		 true,
		 false},
		{scrub_outcome, {KEY_OUTCOME}, BY_ID, false, false},
		{scrub_outcome, {KEY_OUTCOME_ARCHIVE}, BY_ID, false, false},
	};

	return i < sizeof list / sizeof *list ? &list[i] : NULL;
}
