/* synodctl config plan --replay: what the plan would have done differently. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "node/ctl/history.h"

static const struct column table_columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"changes", "CHANGES", COLUMN_NUMBER, 0},
	{"changed", "OTHER VALUES", COLUMN_NUMBER, 0},
	{"filtered", "FILTERED", COLUMN_NUMBER, 0},
	{"included", "INCLUDED", COLUMN_NUMBER, 0},
	{"refused", "REFUSED", COLUMN_NUMBER, 0},
	{"accepted", "ACCEPTED", COLUMN_NUMBER, 0},
	{"unknown", "UNKNOWN", COLUMN_NUMBER, 0},
	{"notes", NULL, COLUMN_LIST, COLUMN_IS_HIDDEN},
};
SHAPE(replay_table, table_columns);

static const struct column example_columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"difference", "WOULD BE", COLUMN_TEXT, 0},
	{"text", "DETAIL", COLUMN_TEXT, COLUMN_IS_LONG},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
};
SHAPE(replay_example, example_columns);

static uint64_t count_differing(const Synod__Admin__ReplayTable *t)
{
	return t->n_changed + t->n_filtered + t->n_included + t->n_refused +
	       t->n_accepted;
}

static void put_replayed(struct output *o, const Synod__Admin__ReplayTable *t)
{
	char *notes = phrase_join(t->notes, t->n_notes, "\n");
	const struct cell cells[] = {
		cell_text(t->sync),         cell_text(t->table),
		cell_text(t->target),       cell_number(t->n_changes),
		cell_number(t->n_changed),  cell_number(t->n_filtered),
		cell_number(t->n_included), cell_number(t->n_refused),
		cell_number(t->n_accepted), cell_number(t->n_unknown),
		cell_text(notes),
	};

	_Static_assert(N_OF(cells) == N_OF(table_columns), "one cell a column");
	output_row(o, cells);
	free(notes);
}

static void put_examples(struct output *o, const Synod__Admin__ReplayTable *t)
{
	for (size_t i = 0; i < t->n_examples; i++) {
		const Synod__Admin__ReplayExample *x = t->examples[i];
		const struct cell cells[] = {
			cell_text(t->sync),       cell_text(t->table),
			cell_text(t->target),     cell_filled(x->key),
			cell_text(x->difference), cell_text(x->text),
			cell_number(x->index),
		};

		output_row(o, cells);
	}
}

/* Lists aside are missing from tsv and csv, so the notes have the counts. */
static void note_replayed(struct ctl *c, const Synod__Admin__ReplayTable *t)
{
	if (!output_is_table(&c->output) && count_differing(t))
		ctl_note(c,
			 "%s on %s: of %" PRIu64 " changes, %" PRIu64
			 " with other values, %" PRIu64 " filtered, %" PRIu64
			 " included, %" PRIu64 " refused, %" PRIu64 " accepted",
			 t->table, t->target, t->n_changes, t->n_changed,
			 t->n_filtered, t->n_included, t->n_refused,
			 t->n_accepted);
	for (size_t i = 0; i < t->n_notes; i++)
		ctl_note(c, "%s on %s: %s", t->table, t->target, t->notes[i]);
}

static void space_tables(struct output *o, bool has_rows)
{
	if (has_rows && output_is_table(o))
		(void)fputc('\n', o->file);
}

static void show_replay(struct ctl *c, const Synod__Admin__DefineResponse *plan,
			const Synod__Admin__HistoryResponse *r)
{
	struct output *o = &c->output;
	uint64_t n_changes = 0, n_differing = 0;

	space_tables(o, r->n_tables > 0);
	output_aside_begin(o, "replay", table_columns, N_OF(table_columns));
	for (size_t i = 0; i < r->n_tables; i++) {
		put_replayed(o, r->tables[i]);
		n_changes += r->tables[i]->n_changes;
		n_differing += count_differing(r->tables[i]);
	}
	output_aside_end(o);
	space_tables(o, n_differing > 0);
	output_aside_begin(o, "replay_examples", example_columns,
			   N_OF(example_columns));
	for (size_t i = 0; i < r->n_tables; i++)
		put_examples(o, r->tables[i]);
	output_aside_end(o);
	space_tables(o, plan->n_tests > 0);
	conflict_test_put_aside(o, plan);
	for (size_t i = 0; i < r->n_tables; i++)
		note_replayed(c, r->tables[i]);
	history_put_notes(c, r);
	if (plan->n_passed_over)
		ctl_note(
			c,
			"%u conflicts were not re-evaluated: no rule decided them, "
			"or their table would be reloaded",
			plan->n_passed_over);
	ctl_note(
		c,
		"replay: %" PRIu64 " of %" PRIu64
		" changes to the affected tables and %u of %u conflicts would have had another result",
		n_differing, n_changes, plan->n_otherwise, plan->n_tested);
	output_summary_number(o, "replay_differing", n_differing);
	output_summary_number(o, "replay_first_index", r->first_index);
}

int config_replay_show(struct ctl *c)
{
	Synod__Admin__HistoryRequest request;

	synod__admin__history_request__init(&request);
	request.action = SYNOD__ADMIN__HISTORY_REQUEST__ACTION__REPLAY;
	request.id = c->response->define->replay_id;
	if (!request.id)
		return ctl_error(c, ERR_INVALID, "upgrade the node",
				 "this node does not support --replay");
	Synod__Admin__Response *plan = ctl_take_response(c);
	const int rc = history_follow(c, &request);

	if (rc == 0)
		show_replay(c, plan->define, c->response->history);
	synod__admin__response__free_unpacked(plan, NULL);
	return rc;
}
