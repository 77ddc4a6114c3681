/* Executes the Resolve command, by which an operator or a script resolves an
 * open conflict or undoes a resolution.
 *
 * Choosing the current values, or keeping the row, changes only the journal.
 * Any other choice becomes a winning version without an origin, and is sent to
 * all sides. In a merged row only the open fields are resolved, because the
 * others were not in dispute and may have changed since.
 *
 * Changes made after the conflict are overwritten only if the command is
 * forced. A script's answer includes the values that it saw, and the script
 * runs again if the row no longer has them. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/attribution.h"
#include "cluster/core/ledger/conflict/question.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/codec.h"
#include "proto/level.h"

struct resolution {
	struct ledger_turn turn;
	const Synod__Command__Resolve *command;
	struct journal_record j;
	struct arena arena; /* owns the data of j and image */
	bool is_a;          /* whose version was chosen */
	/* The chosen row or fields. If empty, the row stays as it is. */
	struct bytes image;
	uint64_t from_id; /* the conflict that has it */
	/* The values that a script saw; empty for other resolutions. */
	struct bytes seen;
	struct err *e;
};

static bool refuse(struct resolution *r, const char *why)
{
	err_set(r->e, ERR_CHANGED, "%s", why);
	return false;
}

/* -- what was chosen ------------------------------------------------------- */
static struct bytes copy_image(struct resolution *r, struct bytes b)
{
	return (struct bytes){arena_copy(&r->arena, b.data, b.len), b.len};
}

/* Returns true if the conflict was resolved field by field. */
static bool is_merged(const struct ledger_conflict *c)
{
	return c->choices.len > 0;
}

/* Selects the picked side's version. Picking a third side does not change which
 * of a and b is recorded as the winner. */
static bool take_version(struct resolution *r)
{
	const struct ledger_conflict *c = &r->j.c;
	uint32_t id = r->command->connection_id;
	struct question_pick p;

	if (!question_pick(r->turn.w->kv, c, id, &r->arena, &p))
		return refuse(r, QUESTION_NO_VERSION);
	r->image = p.image;
	r->from_id = p.id;
	if (id == c->a.connection_id || id == c->b.connection_id)
		r->is_a = id != c->b.connection_id;
	return true;
}

/* Restricts a script's answer to the fields that are still open. Its before
 * image holds the values that the script saw. Returns false if it is
 * malformed. */
static bool take_answer(struct resolution *r, const struct change *c)
{
	const size_t size = (c->n_values + 1) * sizeof(struct value);
	struct value *said = arena_alloc(&r->arena, size);
	struct value *seen = arena_alloc(&r->arena, size);
	struct conflict_question q;

	if (c->op != CHANGE_PATCH || change_values(c, said) ||
	    change_before(c, seen))
		return false;
	for (uint32_t i = 0; i < c->n_values; i++)
		if (!value_is_told(&seen[i]))
			seen[i] = said[i];
	r->seen = image_encode(&(struct change_row){.op = CHANGE_PATCH,
						    .table_id = c->table_id,
						    .key = c->key,
						    .values = seen,
						    .n_values = c->n_values},
			       &r->arena);
	question_of(&r->j.c, &q);
	r->image = question_cut(&q, r->image, &r->arena);
	return true;
}

/* Takes the values in the command, which must belong to the conflict's row. */
static bool take_given_change(struct resolution *r)
{
	struct value_buf buf = {0};
	struct change c;

	if (change_decode(codec_bytes(r->command->change), &c) ||
	    (c.op != CHANGE_PUT && c.op != CHANGE_PATCH &&
	     c.op != CHANGE_DELETE) ||
	    c.table_id != r->j.c.table_id ||
	    bytes_compare(c.key, r->j.c.key) != 0)
		return refuse(r, QUESTION_OTHER_ROW);
	r->image = copy_image(r, image_of(&buf, &c));
	value_buf_free(&buf);
	if (r->turn.w->level < LEVEL_STILL || !c.has_before ||
	    r->j.c.state != CONFLICT_SCRIPT)
		return true;
	return take_answer(r, &c) || refuse(r, QUESTION_OTHER_ROW);
}

/* -- the row --------------------------------------------------------------- */
/* The row has these values already. */
static bool has_values(const struct ledger_row *r, struct bytes image)
{
	return r->is_known && question_is_there(r->image, image);
}

/* A verdict that an echo brings about has the same index and ordinal as the
 * next change of that entry. Only the values tell the two apart. */
static bool is_outcome(const struct resolution *r,
		       const struct journal_record *j,
		       const struct ledger_row *row)
{
	return journal_is_head(j, row) &&
	       (r->turn.w->level < LEVEL_RECONCILE ||
		row->index != j->c.index ||
		has_values(row, question_outcome(&j->c)));
}

/* Returns true if the row is unchanged since the conflict. If a merged conflict
 * takes its version from another conflict, that one's outcome is compared. */
static bool is_still(const struct resolution *r, const struct ledger_row *row)
{
	struct journal_record from;

	if (!is_merged(&r->j.c) || r->from_id == r->j.c.id)
		return is_outcome(r, &r->j, row);
	CHECK(journal_read(r->turn.w->kv, r->from_id, &from));
	return is_outcome(r, &from, row);
}

static bool is_gone(const struct ledger_row *row)
{
	return row->is_known && image_is_delete(row->image);
}

/* Returns true if the chosen version was deleted after the conflict, by a
 * delete that left the winner unchanged: it lost, or a delete had already won.
 */
static bool is_deleted_again(struct resolution *r, const struct ledger_row *row)
{
	struct journal_record from;
	struct credits credits;

	if (!row->is_known || image_is_delete(r->image))
		return false;
	credits_read(&r->turn, row, 0, &credits);
	const struct credit *again =
		credits_find(&credits, CREDIT_DELETED_AGAIN,
			     is_gone(row) ? 0 : r->command->connection_id);

	return again && journal_read(r->turn.w->kv, r->from_id, &from) &&
	       (uint64_t)again->stamp_us >= from.c.index;
}

/* Returns true if a field that the choice writes changed after the conflict. */
static bool writes_over(const struct resolution *r,
			const struct ledger_row *row)
{
	struct conflict_question q = {0};

	question_widen(&q, r->image);
	return row->is_known &&
	       question_is_changed(&q, question_outcome(&r->j.c), row->image);
}

/* Returns true if the choice would overwrite a change made after the conflict.
 * The ledger cannot check a row that is not in flight, so an undo relies on its
 * proposer having checked a database. */
static bool is_overtaken(struct resolution *r, const struct ledger_row *row)
{
	bool is_patch = image_op(r->image) == CHANGE_PATCH;

	if (r->turn.w->level < LEVEL_STILL)
		return !r->command->is_undo && !is_patch && !is_still(r, row);
	if (has_values(row, r->image))
		return false;
	if (r->command->is_undo)
		return writes_over(r, row);
	if (!is_patch)
		return !is_still(r, row) || is_deleted_again(r, row);
	return question_has_left(row, &r->j) || writes_over(r, row);
}

/* Completes a partial choice from the conflict's outcome. Otherwise the row
 * would exist only on sides that have not yet applied its delete. */
static void complete_choice(struct resolution *r)
{
	struct value_buf buf = {0};
	const struct bytes was = question_outcome(&r->j.c);

	if (image_is_row(was))
		r->image = copy_image(r, image_overlay(&buf, was, r->image));
	value_buf_free(&buf);
}

static void crown_choice(struct resolution *r, struct ledger_row *row)
{
	struct ledger_claim claim = {.stamp_us = r->command->time_us,
				     .image = r->image};

	if (has_values(row, r->image))
		return;
	stranger_choose(&r->turn, row, r->image);
	verdict_crown(&r->turn, row, &claim, r->turn.table->targets);
	r->turn.ordinal++;
}

/* -- a script -------------------------------------------------------------- */
/* Replaces version a with the values that the script judged. Otherwise a later
 * value that loses here would be recorded nowhere. */
static void show_judged(struct resolution *r, const struct conflict_question *q,
			const struct ledger_row *row)
{
	const struct credit *made = credits_of_fields(row, &r->arena);
	struct ledger_version *a = &r->j.c.a;
	struct value_buf buf = {0};

	for (uint32_t i = 0; i < image_decode(row->image).n_values; i++) {
		if (!q->fields[i])
			continue;
		a->connection_id = made[i].connection_id;
		a->stamp_us = made[i].stamp_us;
	}
	a->index = row->index;
	r->j.a_ordinal = row->ordinal;
	journal_set_vector(a, &row->vector);
	a->change = copy_image(
		r, image_overlay(&buf, a->change,
				 question_cut(q, row->image, &r->arena)));
	value_buf_free(&buf);
}

/* Applies a script's answer. Answers must follow the order of the row's
 * conflicts, so that none overwrites a value that the script has not seen. */
static bool write_answer(struct resolution *r, struct ledger_row *row)
{
	struct conflict_question q;

	if (!row->is_known || is_gone(row))
		return refuse(r, QUESTION_DELETED);
	question_of(&r->j.c, &q);
	if (question_is_changed(&q, r->seen, row->image) ||
	    question_is_behind(r->turn.w->kv, &r->j.c))
		return refuse(r, QUESTION_STALE);
	if (question_has_left(row, &r->j))
		show_judged(r, &q, row);
	if (has_values(row, r->image))
		return true;
	const struct bytes credits =
		attribution_of_answer(&r->turn, row, &r->j.c.b, r->image);
	crown_choice(r, row);
	row->credits = credits;
	return true;
}

/* -- the journal ----------------------------------------------------------- */
/* Returns the row to journal as the result. A partial choice is overlaid on the
 * conflict's outcome, although the other fields may have changed since. */
static struct bytes result_of(const struct ledger_conflict *c,
			      struct bytes image, struct value_buf *buf)
{
	struct bytes was = question_outcome(c);

	if (image_op(image) != CHANGE_PATCH)
		return image;
	return image_is_delete(was) ? c->result
				    : image_overlay(buf, was, image);
}

static struct journal_end end_of_command(const Synod__Command__Resolve *c)
{
	return (struct journal_end){.state = c->is_undo ? CONFLICT_UNDONE
							: CONFLICT_RESOLVED,
				    .author = c->author,
				    .time_us = c->time_us};
}

static void close_it(struct resolution *r)
{
	const Synod__Command__Resolve *c = r->command;
	const struct journal_end end = end_of_command(c);
	struct value_buf buf = {0};
	struct journal_record j = r->j;

	j.c.is_a_winner = r->is_a;
	if (r->image.len)
		j.c.result = result_of(&j.c, r->image, &buf);
	if (c->reason[0] || c->is_kept)
		snprintf(j.c.reason, sizeof(j.c.reason), "%s",
			 c->is_kept ? "the row was left unchanged" : c->reason);
	journal_close(r->turn.l, r->turn.w->kv, &j, &end);
	value_buf_free(&buf);
}

/* Settles the row's other conflicts after a manual resolution. A script's
 * answer settles none, because it has seen only two versions. */
static void settle_others(struct resolution *r)
{
	struct conflict_question q;

	if (r->j.c.state != CONFLICT_OPEN)
		return;
	question_of(&r->j.c, &q);
	if (!r->command->is_kept)
		question_widen(&q, r->image);
	settle_row(&r->turn,
		   &(struct settle){.id = r->j.c.id,
				    .connection_id = r->command->connection_id,
				    .key = r->j.c.key,
				    .question = &q,
				    .end = end_of_command(r->command)});
}

/* Hands the conflict to an operator because the script gave no answer. */
static bool leave_to_person(struct resolution *r)
{
	if (r->j.c.state != CONFLICT_SCRIPT)
		return false;
	r->j.c.state = CONFLICT_OPEN;
	snprintf(r->j.c.reason, sizeof(r->j.c.reason), "%s",
		 r->command->reason);
	journal_rewrite(r->turn.l, r->turn.w->kv, &r->j);
	return true;
}

/* -- the command ----------------------------------------------------------- */
/* Can the row become what was chosen? */
static bool is_possible(const struct resolution *r,
			const struct ledger_row *row)
{
	bool is_given = r->command->change.len > 0;

	if (is_gone(row) && image_op(r->image) == CHANGE_PATCH &&
	    (is_given || r->turn.w->level >= LEVEL_STILL))
		return false;
	/* A partial version needs an existing row to supply the rest. */
	return is_given || is_merged(&r->j.c) || image_is_whole(r->image) ||
	       has_values(row, r->image) ||
	       (r->from_id != r->j.c.id && !is_gone(row));
}

/* Applies the choice to the row. Returns false if it is rejected. */
static bool write_choice(struct resolution *r, struct ledger_row *row)
{
	const Synod__Command__Resolve *c = r->command;

	if (c->is_kept) {
		if (row->is_known)
			r->image = copy_image(r, row->image);
		return true;
	}
	if (c->change.len && !take_given_change(r))
		return false;
	if (r->seen.len)
		return write_answer(r, row);
	if (!c->is_forced && is_overtaken(r, row))
		return refuse(r, c->is_undo     ? QUESTION_UNDO_CHANGED
				 : is_gone(row) ? QUESTION_DELETED
						: QUESTION_CHANGED);
	if (c->is_forced && is_gone(row) && r->turn.w->level >= LEVEL_STILL)
		complete_choice(r);
	if (!is_possible(r, row))
		return refuse(
			r,
			"some values of that version are unknown; "
			"resolve with --keep, then update the row in the database");
	crown_choice(r, row);
	return true;
}

static bool decide_row(struct resolution *r)
{
	struct ledger_row *row = verdict_load(&r->turn, r->j.c.key);

	if (!write_choice(r, row))
		return false;
	if (conflict_is_open(r->j.c.state) && row->n_open)
		row->n_open--;
	if (row->is_known)
		turn_save(&r->turn, row);
	close_it(r);
	settle_others(r);
	return true;
}

/* Returns true if the command agrees with how the conflict was settled. That is
 * no error: an operator who resolves a list of conflicts will reach some that
 * an earlier answer has closed. */
static bool is_same_answer(struct resolution *r)
{
	const Synod__Command__Resolve *c = r->command;
	const struct ledger_conflict *of = &r->j.c;

	if (!settle_was(of) || c->change.len)
		return false;
	if (c->is_kept ||
	    (c->connection_id == of->b.connection_id && !of->is_a_winner))
		return true;
	if (clash_is(of))
		return c->connection_id == of->a.connection_id &&
		       of->is_a_winner;
	return take_version(r) &&
	       question_is_there(question_outcome(of), r->image);
}

static bool refuse_closed(struct resolution *r)
{
	const char *by = r->j.c.resolved_by;

	err_set(r->e, ERR_CHANGED,
		"the conflict was already %s%s%s; "
		"this request changed nothing, "
		"so check the outcome (synodctl conflict show) and correct the row in the database if it is wrong",
		r->j.c.state == CONFLICT_UNDONE ? "undone" : "resolved",
		by[0] ? " by " : "", by);
	return false;
}

static bool resolve_conflict(struct resolution *r)
{
	const Synod__Command__Resolve *c = r->command;
	bool is_open = conflict_is_open(r->j.c.state);

	if (c->is_given_up)
		return leave_to_person(r) ||
		       refuse(r, "the conflict is not waiting for a script; "
				 "no action is needed");
	if (c->is_kept && (c->is_undo || c->change.len || c->connection_id))
		return refuse(
			r,
			"--keep cannot be combined with a version or values");
	if (!c->is_undo && !is_open)
		return is_same_answer(r) || refuse_closed(r);
	if (c->is_undo && r->j.c.state == CONFLICT_UNDONE)
		return refuse_closed(r);
	if (c->is_undo && (is_open || c->change.len == 0 || clash_is(&r->j.c)))
		return refuse(r, "the conflict has no resolution to undo; "
				 "see synodctl conflict show");
	if (clash_is(&r->j.c))
		return clash_resolve(&r->turn, &r->j, c, r->e);
	if (c->change.len == 0 && !c->is_kept && !take_version(r))
		return false;
	r->turn.table = catalog_table(r->turn.w->catalog, r->j.c.table_id);
	if (r->turn.table && r->turn.table->is_current)
		return decide_row(r);
	/* The table is gone: there is no row to decide about. */
	r->image = (struct bytes){0};
	if (c->is_undo)
		return refuse(r,
			      "the table of this conflict is no longer synced; "
			      "correct the row in the databases yourself");
	close_it(r);
	return true;
}

bool ledger_resolve(struct ledger *l, const struct ledger_world *w,
		    const Synod__Command__Resolve *c, struct err *e)
{
	bool is_taken = false;

	turn_begin(l, w);
	struct resolution r = {
		.turn = {.l = l, .m = l->memory, .w = w, .time_us = c->time_us},
		.command = c,
		.from_id = c->conflict_id,
		.e = e};
	arena_init(&r.arena, 4096);
	if (journal_read(w->kv, c->conflict_id, &r.j)) {
		journal_own(&r.j, &r.arena);
		r.is_a = r.j.c.is_a_winner;
		is_taken = resolve_conflict(&r);
	} else {
		refuse(&r,
		       "no conflict has this id; see synodctl conflict list");
	}
	arena_free(&r.arena);
	turn_end(l, w);
	return is_taken;
}
