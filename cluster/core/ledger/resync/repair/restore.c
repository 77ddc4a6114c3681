#include "cluster/core/ledger/resync/repair/restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/resync/repair/repair.h"
#include "cluster/core/ledger/row/row.h"
#include "proto/codec.h"
#include "proto/keyless.h"

static bool is_settled_outcome(enum repair_outcome outcome)
{
	return outcome == REPAIR_DONE || outcome == REPAIR_UNNEEDED ||
	       outcome == REPAIR_IMPOSSIBLE;
}

struct restore_move restore_move_of(const struct repair_row *row, bool is_undo)
{
	const bool may_be_written =
		row->restored == REPAIR_DONE || row->restored == REPAIR_STARTED;

	if (is_undo)
		return (struct restore_move){
			row->after, row->before, row->undo,
			may_be_written && !is_settled_outcome(row->undo)};
	return (struct restore_move){row->before, row->after, row->restored,
				     !is_settled_outcome(row->restored)};
}

bool restore_is_in_flight(const struct kv *kv, struct bytes image)
{
	const struct change c = image_decode(image);
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct row_key name;

	row_init(r);
	row_key_of(&name, c.table_id, c.key);
	row_load(r, kv, &name);
	const bool is_in_flight = r->is_known && r->is_read && r->n_sides &&
				  image_is_same(r->image, image);

	row_free(r);
	free(r);
	return is_in_flight;
}

/* -- filters --------------------------------------------------------------- */
struct bytes restore_filter(const struct kv *kv, uint32_t table_id)
{
	struct bytes filter;

	return key_get(kv, key_of_u32(KEY_RESTORE_FILTER, table_id), &filter)
		       ? filter
		       : (struct bytes){0};
}

void restore_keep_filters(const struct kv *kv, const Synod__Command__Repair *c)
{
	for (size_t i = 0; c->at_us && i < c->n_filters; i++)
		if (c->filters[i].len)
			key_put(kv,
				key_of_u32(KEY_RESTORE_FILTER, c->table_ids[i]),
				codec_bytes(c->filters[i]));
}

void restore_forget_filter(const struct kv *kv, uint32_t table_id)
{
	if (restore_filter(kv, table_id).len)
		key_del(kv, key_of_u32(KEY_RESTORE_FILTER, table_id));
}

/* -- plans ----------------------------------------------------------------- */
static int check_restored_table(const struct kv *kv,
				const struct catalog_table *t, struct err *e)
{
	const struct repair_table state =
		repair_journal_table(kv, t->table->id);
	struct repair_record running;

	if (keyless_is(t->table))
		return err_set(
			e, ERR_REFUSED,
			"table %s has no key, so the change log cannot tell its rows apart; "
			"restore it from a database backup",
			t->table->name);
	if (t->is_two_way && (t->sources & ~t->targets))
		return err_set(
			e, ERR_REFUSED,
			"table %s has several sources that Synod does not write; "
			"restore it from database backups",
			t->table->name);
	if (repair_table_is_running(&state) &&
	    repair_journal_get(kv, state.repair_id, &running) &&
	    !running.is_plan)
		return err_set(
			e, ERR_BUSY,
			"%s %" PRIu64 " is still writing table %s; "
			"wait until synodctl repair journal shows its end",
			repair_kind_name(&running), running.id, t->table->name);
	return 0;
}

int restore_check_plan(const struct ledger_world *w,
		       const Synod__Command__Repair *c, struct err *e)
{
	int rc = 0;

	if (c->undo_id || c->winner_id || !c->author[0] ||
	    (c->n_filters && c->n_filters != c->n_table_ids))
		return err_set(
			e, ERR_INVALID,
			"the start of a restore is malformed" ADVICE_BUG);
	for (size_t i = 0; i < c->n_table_ids && rc == 0; i++)
		rc = check_restored_table(
			w->kv, catalog_current(w->catalog, c->table_ids[i]), e);
	return rc;
}

void restore_begin_plan(const struct kv *kv, const Synod__Command__Repair *c,
			struct repair_record *r)
{
	struct repair_record old = {0};

	while (repair_journal_next(kv, old.id, &old))
		if (old.is_plan && !old.n_pending && old.sync_id == r->sync_id)
			repair_journal_remove(kv, old.id);
	r->at_us = c->at_us;
	r->is_plan = true;
	snprintf(r->where, sizeof r->where, "%s", c->where);
}

int restore_check_confirm(const struct kv *kv, uint64_t id,
			  struct repair_record *out, struct err *e)
{
	const char *why = NULL;

	if (!repair_journal_get(kv, id, out) || !out->at_us || out->undo_id)
		return err_set(
			e, ERR_NOTFOUND,
			"restore plan %" PRIu64
			" does not exist, or a newer plan of its sync has replaced it; "
			"get a new plan with synodctl restore --dry-run",
			id);
	if (out->n_pending)
		return err_set(
			e, ERR_BUSY,
			"restore %" PRIu64
			" is still running; follow it with synodctl repair journal",
			id);
	if (out->is_plan && out->problem[0])
		why = "was not planned completely";
	else if (out->undone_by)
		why = "has been undone";
	else if (out->is_truncated)
		why = "was evicted from the repair journal";
	return why ? err_set(e, ERR_CHANGED,
			     "restore %" PRIu64
			     " %s; get a new plan with synodctl restore --dry-run",
			     id, why)
		   : 0;
}

/* -- rounds ---------------------------------------------------------------- */
/*
 * The first round only deletes. The second counts as having made progress, so
 * that its failed rows always get another attempt.
 */
void restore_begin_round(struct repair_record *r, bool is_first)
{
	r->round++;
	r->has_written = r->is_deleting && !is_first;
	r->has_failed = false;
	r->is_deleting = is_first;
}

bool restore_needs_round(const struct repair_record *r)
{
	return !r->problem[0] &&
	       (r->is_deleting || (r->has_written && r->has_failed));
}
