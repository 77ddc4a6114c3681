#include "cluster/core/ledger/resync/gap/undelivered.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"
#include "proto/level.h"

/* A PATCH of the image's row, without its large values or without any. */
static struct bytes reduce_image(struct ledger_turn *t, struct bytes image,
				 bool keeps_small)
{
	const struct change c = image_decode(image);
	const uint32_t n =
		c.n_values ? c.n_values : (uint32_t)t->table->table->n_fields;
	struct value *values =
		arena_alloc(&t->m->arena, (n + 1) * sizeof *values);
	struct cargo cargo;

	CHECK(!keeps_small || !change_values(&c, values));
	for (uint32_t i = 0; i < n; i++)
		if (!keeps_small || cargo_open(&values[i], &cargo))
			values[i] = (struct value){.state = VALUE_ABSENT};
	return image_encode(&(struct change_row){.op = CHANGE_PATCH,
						 .table_id = c.table_id,
						 .key = c.key,
						 .values = values,
						 .n_values = n},
			    &t->m->arena);
}

/* Returns the row that the side has if it lost the write. */
static struct bytes row_without(struct ledger_turn *t,
				const struct provenance *x)
{
	const struct change c = image_decode(x->image);
	struct value_buf buf = {0};

	if (x->base.len)
		return x->base;
	if (!x->is_new || image_is_delete(x->image))
		return reduce_image(t, x->image, false);
	image_delete(&buf, c.table_id, c.key);
	return value_buf_end(&buf, &t->m->arena);
}

static void journal_write(struct ledger_turn *t, uint32_t source_id,
			  const struct provenance *x)
{
	struct journal_record j = {0};

	j.c = (struct ledger_conflict){.is_a_winner = true,
				       .key = image_decode(x->image).key,
				       .a = {.connection_id = source_id,
					     .index = t->w->index,
					     .change = row_without(t, x)},
				       .b = {.connection_id = source_id,
					     .index = t->w->index,
					     .stamp_us = x->last_us,
					     .change = x->image},
				       .kind = CONFLICT_GAP,
				       .rule = "restore",
				       .time_us = t->time_us};
	/* The large-value store keeps nothing for provenance. */
	if (!ledger_cargo_is_there(t->w->kv, x->image))
		j.c.b.change = reduce_image(t, x->image, true);
	snprintf(
		j.c.reason, sizeof j.c.reason,
		"%.63s reverted to an older state before another side confirmed this write; "
		"it may be lost",
		catalog_name(t->w->catalog, source_id, "a connection"));
	journal_insert(t, &j);
}

static void journal_offer(struct ledger_turn *t, const struct ledger_row *r)
{
	struct provenance x = {.last_us = r->stamp_us,
			       .is_new = r->is_insert,
			       .image = r->image};

	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index == ROW_BASE)
			x.base = r->olds[i].image;
	journal_write(t, r->maker, &x);
}

/* The restore may have undone a version that no other side has. A comparison
 * can then find the sides equal, so if that version later wins a conflict, it
 * must be sent to the rewound side too. clash_spares() needs this for every row
 * of an open conflict, even a loaded one or after a failover. */
static void mark_unsent(struct ledger_turn *t, struct ledger_row *r,
			uint32_t source_id, bool is_rewound)
{
	const connection_set bit = catalog_bit(source_id);
	const bool is_affected =
		(is_rewound && !r->is_read) ||
		(r->n_open && t->w->level >= LEVEL_COMPLETE_LOG);

	if (t->w->level < LEVEL_JOURNAL || !is_affected || r->has != bit ||
	    image_decode(r->image).key.len == 0)
		return;
	row_note(r, ROW_OWED, bit);
	row_save(r, t->w->kv, &t->m->record);
}

static void visit_rows(struct ledger_turn *t, uint32_t source_id,
		       bool is_rewound)
{
	const struct key table = key_of_u32(KEY_ROW, t->table->table->id);
	const struct kv *kv = t->w->kv;
	struct row_key at = {.len = table.len};
	struct ledger_row *r = &t->m->row;
	struct bytes found, record;

	memcpy(at.data, table.data, table.len);
	while (kv->seek(kv->ctx, row_key_bytes(&at), true, &found, &record) &&
	       found.len >= ROW_KEY_HEAD &&
	       memcmp(found.data, table.data, table.len) == 0) {
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		arena_clear(&t->m->arena);
		row_found(r, &at, record);
		if (row_is_edit(r) && r->maker == source_id &&
		    !(r->has & ~catalog_bit(source_id)))
			journal_offer(t, r);
		mark_unsent(t, r, source_id, is_rewound);
	}
}

void undelivered_journal(struct ledger_turn *t, const Synod__Command__Batch *b)
{
	const uint32_t source_id = task_connection(b->task_id);
	const struct catalog_table *table;

	if (t->w->level < LEVEL_RECONCILE ||
	    (b->tail.len == 0 && b->n_restoring_ids == 0))
		return;
	for (size_t i = 0; (table = catalog_at(t->w->catalog, i)); i++) {
		if (!table->is_current || !table->is_two_way ||
		    !(table->sources & catalog_bit(source_id)))
			continue;
		t->table = table;
		provenance_visit_side(t, source_id, journal_write);
		visit_rows(t, source_id, b->tail.len == 0);
	}
	t->table = NULL;
}
