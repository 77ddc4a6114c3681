#include "cluster/core/ledger/conflict/migrated.h"

#include <stdio.h>

#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/ledger/conflict/detect.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"
#include "proto/retype.h"

/* An older dead letter has waited for an operator since before the migration.
 * Its replay makes it recent again. */
enum { MIGRATED_RECENT_US = 600 * 1000 * 1000 };
/* By then, the apply task has replayed a queued version that it can write. */
enum { MIGRATED_QUEUED_US = 3 * 1000 * 1000 };

bool migrated_is_side(const struct catalog_table *table, uint32_t connection_id)
{
	return table && table->is_two_way &&
	       table->sync->mirrored_id == connection_id;
}

/* -- what a migration explains --------------------------------------------- */
static bool is_retyped(const Synod__Definition__Table *table, size_t field)
{
	for (size_t i = 0; i < field; i++)
		if (retype_is_marked(table->fields[i]) &&
		    retype_follow(table, i) == field)
			return true;
	return false;
}

/* Does the change have a value of a column's old type, or lack a new column
 * that the error names? The definition does not know which are required. */
static bool has_old_columns(const Synod__Definition__Table *table,
			    const Synod__Definition__Side *side,
			    const struct change *c, const char *error)
{
	struct value_reader in = value_reader(c->values);
	struct value v;

	for (uint32_t i = 0;
	     i < c->n_values && i < table->n_fields && value_read(&in, &v); i++)
		if (v.state == VALUE_RAW && is_retyped(table, i))
			return true;
	for (size_t i = c->n_values; i < table->n_fields; i++)
		if (phrase_has_name(error, side->columns[i]))
			return true;
	return false;
}

/* A row that violates a new constraint also keeps its own side from adding that
 * constraint, so the step stays in the migration record. */
static bool has_steps_left(const struct kv *kv, uint32_t task_id)
{
	Synod__Command__Migration *record = migration_read(kv, task_id);
	bool has_steps = record && record->n_waiting;

	for (size_t i = 0; record && i < record->n_notes; i++)
		has_steps |= record->notes[i]->is_failure;
	migration_record_free(record);
	return has_steps;
}

static bool is_structural(const struct catalog_table *table, int code)
{
	/* A quality rule rejects a row with the same code as a constraint. */
	if (code == ERR_DATA)
		return table->table->n_quality == 0;
	return code == ERR_UNFIT || code == ERR_EXISTS || code == ERR_NOTFOUND;
}

static bool is_candidate(const struct catalog_table *table,
			 const struct ledger_letter *letter, int64_t now_us)
{
	if (!migrated_is_side(table, letter->connection_id) ||
	    !table->is_current || !is_structural(table, letter->code) ||
	    now_us - letter->time_us > MIGRATED_RECENT_US)
		return false;
	const enum change_op op = image_decode(letter->change).op;

	return op != CHANGE_DELETE && op != CHANGE_UNREAD;
}

static bool is_explained(const struct kv *kv, const struct catalog_table *table,
			 const struct ledger_letter *letter, int64_t now_us)
{
	if (!is_candidate(table, letter, now_us))
		return false;
	const struct change c = image_decode(letter->change);

	if (has_old_columns(table->table,
			    catalog_side(table, letter->connection_id), &c,
			    letter->text))
		return true;
	for (connection_set rest =
		     table->members & ~catalog_bit(letter->connection_id);
	     rest; rest &= rest - 1)
		if (has_steps_left(kv, task_apply_id(table->sync->id,
						     connection_first(rest))))
			return true;
	return false;
}

bool migrated_may_lose(const struct kv *kv, const struct catalog_table *table,
		       const struct ledger_letter *letter, int64_t now_us)
{
	return letter->code == ERR_EXISTS
		       ? is_candidate(table, letter, now_us)
		       : is_explained(kv, table, letter, now_us);
}

bool migrated_has_converted(const struct ledger_turn *t, uint32_t connection_id,
			    uint32_t field)
{
	return t->w->level >= LEVEL_DEPLOYS &&
	       migrated_is_side(t->table, connection_id) &&
	       is_retyped(t->table->table, field);
}

/* -- the migrated side's row wins ------------------------------------------ */
/* If the version's own side rejects the row that has its unique value, both
 * sides have the constraint, and an operator must choose. */
static bool is_ordinary_clash(const struct ledger_turn *t,
			      const struct ledger_row *r,
			      const struct ledger_letter *letter)
{
	struct open_walk walk = {.table_id = letter->table_id,
				 .key = letter->key};
	struct ledger_conflict c;

	while (r->maker && clash_next(t, &walk, &c))
		if (ledger_parked(t->w->kv, r->maker, c.table_id, c.key) ||
		    ledger_parked(t->w->kv, r->maker, c.table_id,
				  clash_rival(&c)))
			return true;
	return false;
}

/* Has the winner brought back a row that the migrated side had deleted? */
static bool is_revived(const struct ledger_row *r,
		       const struct ledger_claim *read)
{
	return image_is_delete(read->image) &&
	       vvec_get(&r->vector, read->maker);
}

/* A later winner than the rejected one is queued after it, and is not even
 * tried while its parent row is missing. So the first error is held against the
 * winner's own values, which may fit. False: the winner is yet to be tried. */
static bool find_rejection(const struct ledger_turn *t,
			   const struct ledger_row *r,
			   struct ledger_letter *letter)
{
	const struct ledger_place end = {.connection_id = letter->connection_id,
					 .table_id = letter->table_id,
					 .key = letter->key,
					 .index = UINT64_MAX};
	struct ledger_letter last;

	if (r->index <= letter->index)
		return true;
	const uint64_t id = ledger_last_letter(t->w->kv, &end);

	if (!id)
		return false;
	letter_get(t->w->kv, id, &last);
	letter->change = last.change;
	return r->index <= last.index &&
	       t->time_us - last.time_us >= MIGRATED_QUEUED_US;
}

/* A data migration often replaces rows by others with the same unique values.
 * An update that has won against such a delete needs no operator. */
static bool has_winner_lost(const struct ledger_turn *t,
			    const struct ledger_row *r,
			    const struct ledger_claim *read,
			    struct ledger_letter letter)
{
	if (image_is_delete(r->image) || !find_rejection(t, r, &letter))
		return false;
	if (is_revived(r, read))
		return migrated_may_lose(t->w->kv, t->table, &letter,
					 t->time_us);
	return is_explained(t->w->kv, t->table, &letter, t->time_us) &&
	       !is_ordinary_clash(t, r, &letter);
}

static void journal_loser(struct ledger_turn *t, const struct ledger_row *r,
			  const struct ledger_claim *c, const char *why)
{
	struct policy_verdict v = {.rule = "migration"};
	struct vvec vector = {.n = 0};

	(void)snprintf(v.reason, sizeof v.reason, "%.63s %s",
		       catalog_name(t->w->catalog, c->maker, "a connection"),
		       why);
	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(
		t, r, c,
		&(struct journal_verdict){.verdict = &v, .vector = &vector});
}

static void crown_row(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *read,
		      const struct ledger_letter *letter)
{
	struct ledger_claim c = *read;

	/* As a change, it overwrites the loser. */
	c.is_read = c.is_own = false;
	journal_loser(t, r, &c, "was migrated, and rejects the other version");
	replay_withdraw(t, r, c.maker, letter->key);
	verdict_crown(t, r, &c, verdict_audience(t, r, &c));
	turn_save(t, r);
	replay_end(t, c.maker, letter->key);
	if (letter->code != ERR_EXISTS)
		return;
	clash_end(t, letter, "the migrated side's row won");
	/* That has loaded other rows in the place of the caller's. */
	(void)verdict_load(t, letter->key);
}

bool migrated_take(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c)
{
	struct value_buf buf = {0};
	struct ledger_letter letter;

	if (t->w->level < LEVEL_DEPLOYS || !r->is_known ||
	    !migrated_is_side(t->table, c->maker) || c->origin != ORIGIN_HEAL ||
	    t->is_source_rewound)
		return false;
	const uint64_t id =
		ledger_parked(t->w->kv, c->maker, t->table->table->id,
			      image_decode(c->image).key);
	const bool has_lost = id && letter_find(t->w->kv, id, &buf, &letter) &&
			      has_winner_lost(t, r, c, letter);

	if (has_lost)
		crown_row(t, r, c, &letter);
	value_buf_free(&buf);
	return has_lost;
}

/* -- deleted duplicates ---------------------------------------------------- */
static bool may_update_duplicate(const struct ledger_turn *t,
				 const struct ledger_claim *c)
{
	const Synod__Definition__Side *side = catalog_side(t->table, c->maker);

	return side && side->has_old_key && !side->is_key_widened &&
	       !migrated_is_side(t->table, c->maker) && c->told &&
	       !c->is_read && !c->told->is_key_changed &&
	       !image_is_delete(c->image) && !arbitration_is_insert(t, c);
}

bool migrated_keep_delete(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_DEPLOYS || !r->is_known || r->is_read ||
	    !migrated_is_side(t->table, r->maker) ||
	    !image_is_delete(r->image) || (r->has & maker_bit(c->maker)) ||
	    !may_update_duplicate(t, c))
		return false;
	/* This may be the remaining row, which a capture has looked up. */
	if (r->is_stored && !c->told->has_before)
		return false;
	const struct policy_verdict v = {
		.is_a_winner = true,
		.a_stamp_us = r->stamp_us,
		.rule = "migration",
		.reason = "the migrated side has removed the row, "
			  "and another row may have its new key"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(
		t, r, c,
		&(struct journal_verdict){.verdict = &v, .vector = &vector});
	/* An inherited delete is on its way under the old key. Under the new
	 * one, it would delete the remaining row. */
	if (!r->is_stored) {
		verdict_withhold(t, c);
		return true;
	}
	verdict_dismiss(t, r, c);
	turn_save(t, r);
	return true;
}

/* -- converted values ------------------------------------------------------ */
/* May another side have written the column under its former type? */
static bool has_written_former(struct ledger_turn *t,
			       const struct ledger_row *r, uint32_t field)
{
	struct credits credits;

	credits_read(t, r, 0, &credits);
	for (size_t i = 0; i < credits.n; i++)
		if (retype_follow(t->table->table, credits.list[i].field) ==
		    field)
			return !migrated_is_side(t->table,
						 credits.list[i].connection_id);
	return credits.rest.connection_id &&
	       !migrated_is_side(t->table, credits.rest.connection_id);
}

void migrated_note_converted(struct ledger_turn *t, const struct ledger_row *r,
			     const struct ledger_claim *c)
{
	const Synod__Definition__Table *table = t->table->table;

	if (!migrated_is_side(t->table, c->maker) || !r->is_known ||
	    r->is_read || (r->has & catalog_bit(c->maker)) ||
	    image_is_delete(r->image) || image_is_delete(c->image))
		return;
	for (uint32_t i = image_decode(r->image).n_values; i < table->n_fields;
	     i++)
		if (migrated_has_converted(t, c->maker, i) &&
		    value_is_told(&absent_values(t, c->image)[i]) &&
		    has_written_former(t, r, i)) {
			journal_loser(
				t, r, c,
				"has changed the type of a column that the other version wrote");
			return;
		}
}

/* -- made-up keys ---------------------------------------------------------- */
void migrated_watch_keys(const struct ledger_turn *t,
			 const struct ledger_row *r,
			 const struct ledger_claim *c)
{
	const Synod__Definition__Side *side = catalog_side(t->table, c->maker);

	if (!side || !side->rebuilt_digest || c->is_read ||
	    image_is_delete(c->image) || arbitration_is_insert(t, c))
		return;
	const struct resync_precedence p =
		precedence_of(t->w->kv, t->table->table->id);
	const bool is_absent =
		r->is_known && r->is_read && image_is_delete(r->image);

	if (p.has_made_up_keys && (!p.is_done || is_absent))
		(void)loss_raise(
			t->w,
			&(struct loss){.table_id = t->table->table->id,
				       .time_us = t->time_us},
			"a row was updated while the table's rebuild had given it a temporary key, "
			"so it may now exist twice; copy the update to the other row, "
			"and only then delete the row with the temporary key");
}
