#include "node/ctl/delivery.h"

#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"

/* -- health ---------------------------------------------------------------- */
static const char *shown(enum column_kind kind, uint64_t number,
			 char buf[OUTPUT_TEXT_MAX])
{
	output_put_shown(&(struct column){.kind = kind}, number, buf);
	return buf;
}

static void judge_notices(struct health *h, const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__LossInfo *first = sync->losses[0];
	char next[HEALTH_NEXT_MAX] = "", more[HEALTH_TEXT_MAX] = "";

	phrase_add(next, sizeof next,
		   "synodctl sync acknowledge %s  "
		   "# after the target or its consumers were checked",
		   SHELL_Q(sync->name));
	if (sync->n_losses > 1)
		phrase_add(more, sizeof more, " (sync show lists %zu more)",
			   sync->n_losses - 1);
	h->harm = HEALTH_HARM_ROWS;
	health_add(h, HEALTH_WARN, next, "%s: table %s%s%s: %s%s", sync->name,
		   first->table, first->target[0] ? " on " : "", first->target,
		   first->text, more);
}

/* Such a task keeps running (node/task/apply/gather/oversize.c). */
static bool awaits_large_transaction(const Synod__Admin__SyncInfo *sync,
				     const char *target)
{
	for (size_t i = 0; i < sync->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = sync->tasks[i];

		if (strcmp(t->kind, "apply") == 0 &&
		    strcmp(t->connection, target) == 0)
			return t->code == ERR_FULL &&
			       strcmp(t->state, "running") == 0;
	}
	return false;
}

static const char *limit_effect(const Synod__Admin__SyncInfo *sync,
				const Synod__Admin__BacklogInfo *b)
{
	if (awaits_large_transaction(sync, b->target))
		return "it is a transaction that does not fit, and nothing is skipped while that waits";
	if (strcmp(b->at_limit, "hold") == 0)
		return "all capture stops if it fills the log";
	return "at the limit it is skipped only if the target is failing, paused or stuck";
}

static void judge_backlog(struct health *h, const Synod__Admin__SyncInfo *info,
			  const Synod__Admin__BacklogInfo *b)
{
	const char *sync = info->name;
	char next[HEALTH_NEXT_MAX] = "";
	char bytes[OUTPUT_TEXT_MAX], limit[OUTPUT_TEXT_MAX];

	phrase_add(next, sizeof next, "synodctl sync show %s", SHELL_Q(sync));
	h->harm = HEALTH_HARM_RISK;
	if (strcmp(b->state, "warning") == 0)
		health_add(h, HEALTH_WARN, next,
			   "%s: the backlog of %s is %s (limit %s); %s", sync,
			   b->target, shown(COLUMN_BYTES, b->bytes, bytes),
			   shown(COLUMN_BYTES, b->limit, limit),
			   limit_effect(info, b));
	else if (strcmp(b->state, "ok") != 0)
		health_add(
			h, HEALTH_WARN, next,
			"%s: changes for %s were skipped at the backlog limit; "
			"its tables are resynchronized as soon as they can be written",
			sync, b->target);
}

static void judge_indexes(struct health *h, const Synod__Admin__SyncInfo *sync)
{
	const char *table = NULL;
	size_t n = 0;

	for (size_t i = 0; i < sync->n_key_indexes; i++)
		if (strcmp(sync->key_indexes[i]->state, "dropped") == 0 && !n++)
			table = sync->key_indexes[i]->table;
	h->harm = HEALTH_HARM_RISK;
	if (table)
		health_add(
			h, HEALTH_WARN,
			"synodctl limit list  # then synodctl limit set state SIZE; "
			"or set key_index: false",
			"%s: the key index of table %s%s does not fit into the state, "
			"so a lost position would lose deletes",
			sync->name, table, n > 1 ? " and others" : "");
}

static bool is_schema_note(const Synod__Admin__SchemaNote *note,
			   bool is_failure)
{
	return !note->table[0] && (bool)note->is_failure == is_failure;
}

static void judge_schema(struct health *h, const Synod__Admin__SyncInfo *sync,
			 bool is_failure)
{
	enum { NOTES_SHOWN = 8 };
	char next[HEALTH_NEXT_MAX] = "", more[HEALTH_TEXT_MAX] = "";
	size_t n = 0, n_shown = 0;

	for (size_t i = 0; i < sync->n_schema_notes; i++)
		n += is_schema_note(sync->schema_notes[i], is_failure);
	phrase_add(next, sizeof next, "synodctl sync show %s%s",
		   SHELL_Q(sync->name), is_failure ? "  # it is retried" : "");
	for (size_t i = 0; i < sync->n_schema_notes && n_shown < NOTES_SHOWN;
	     i++) {
		const Synod__Admin__SchemaNote *note = sync->schema_notes[i];

		if (!is_schema_note(note, is_failure))
			continue;
		if (++n_shown == NOTES_SHOWN && n > n_shown)
			phrase_add(more, sizeof more, " (and %zu more)",
				   n - n_shown);
		h->harm = HEALTH_HARM_RISK;
		health_add(h, is_failure ? HEALTH_WARN : HEALTH_OK, next,
			   "%s: %s: %s%s", sync->name, note->target, note->text,
			   more);
	}
}

/* The notes that name a table give its schema state. */
static size_t count_table_states(const Synod__Admin__SyncInfo *sync)
{
	size_t n = 0;

	for (size_t i = 0; i < sync->n_schema_notes; i++)
		n += sync->schema_notes[i]->table[0] != '\0';
	return n;
}

/* They follow the other notes. A pause or a hold has its own problem. */
static void judge_table_states(struct health *h,
			       const Synod__Admin__SyncInfo *sync)
{
	char next[HEALTH_NEXT_MAX] = "", more[HEALTH_TEXT_MAX] = "";
	const size_t n = count_table_states(sync);

	if (n == 0)
		return;
	const Synod__Admin__SchemaNote *first =
		sync->schema_notes[sync->n_schema_notes - n];

	phrase_add(next, sizeof next, "synodctl sync show %s",
		   SHELL_Q(sync->name));
	if (n > 1)
		phrase_add(more, sizeof more, " (and %zu more)", n - 1);
	health_add(h, HEALTH_OK, next,
		   "%s: table %s has the schema state '%s', and waits for %s%s",
		   sync->name, first->table, first->state, first->text, more);
}

void delivery_judge(struct health *h, const Synod__Admin__SyncInfo *sync)
{
	const enum health_harm harm = h->harm;

	if (sync->n_losses)
		judge_notices(h, sync);
	for (size_t i = 0; i < sync->n_backlogs; i++)
		judge_backlog(h, sync, sync->backlogs[i]);
	judge_indexes(h, sync);
	judge_schema(h, sync, true);
	judge_schema(h, sync, false);
	judge_table_states(h, sync);
	h->harm = harm;
}

/* -- tables ---------------------------------------------------------------- */
static const struct column backlog_columns[] = {
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"bytes", "BACKLOG", COLUMN_BYTES, 0},
	{"limit_bytes", "LIMIT", COLUMN_BYTES, 0},
	{"at_limit", "AT-LIMIT", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
};
SHAPE(backlog, backlog_columns);

static const struct column index_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"state", "KEY-INDEX", COLUMN_TEXT, COLUMN_IS_STATE},
	{"keys", "KEYS", COLUMN_NUMBER, 0},
	{"bytes", "SIZE", COLUMN_BYTES, 0},
};
SHAPE(key_index, index_columns);

static const struct column notice_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"text", "NOTICE", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(notice, notice_columns);

static const struct column schema_columns[] = {
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"text", "SCHEMA", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(schema_note, schema_columns);

static const struct column state_columns[] = {
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"state", "SCHEMA STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"waits_for", "WAITS FOR", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(schema_state, state_columns);

static void begin_list(struct output *o, const char *key,
		       const struct shape *shape)
{
	if (output_is_table(o))
		(void)fputc('\n', o->file);
	output_aside_begin(o, key, shape->columns, shape->n_columns);
}

static void put_backlogs(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	begin_list(o, "backlogs", &shape_backlog);
	for (size_t i = 0; i < sync->n_backlogs; i++) {
		const Synod__Admin__BacklogInfo *b = sync->backlogs[i];

		output_row(o, (struct cell[N_OF(backlog_columns)]){
				      cell_text(b->target),
				      cell_number(b->bytes),
				      cell_number(b->limit),
				      cell_text(b->at_limit),
				      cell_text(b->state),
			      });
	}
	output_aside_end(o);
}

static void put_indexes(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	begin_list(o, "key_indexes", &shape_key_index);
	for (size_t i = 0; i < sync->n_key_indexes; i++) {
		const Synod__Admin__KeyIndexInfo *x = sync->key_indexes[i];

		output_row(o, (struct cell[N_OF(index_columns)]){
				      cell_text(x->table),
				      cell_text(x->state),
				      cell_number(x->n_keys),
				      cell_number(x->bytes),
			      });
	}
	output_aside_end(o);
}

static void put_notices(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	begin_list(o, "notices", &shape_notice);
	for (size_t i = 0; i < sync->n_losses; i++) {
		const Synod__Admin__LossInfo *l = sync->losses[i];

		output_row(o, (struct cell[N_OF(notice_columns)]){
				      cell_text(l->table),
				      cell_filled(l->target),
				      cell_time(l->time_us),
				      cell_text(l->text),
			      });
	}
	output_aside_end(o);
}

static void put_schema_notes(struct output *o,
			     const Synod__Admin__SyncInfo *sync, size_t n)
{
	begin_list(o, "schema_notes", &shape_schema_note);
	for (size_t i = 0; i < n; i++) {
		const Synod__Admin__SchemaNote *note = sync->schema_notes[i];

		output_row(o, (struct cell[N_OF(schema_columns)]){
				      cell_text(note->target),
				      cell_text(note->is_failure ? "failed"
								 : "note"),
				      cell_text(note->text),
			      });
	}
	output_aside_end(o);
}

static void put_table_states(struct output *o,
			     const Synod__Admin__SyncInfo *sync, size_t first)
{
	begin_list(o, "schema_states", &shape_schema_state);
	for (size_t i = first; i < sync->n_schema_notes; i++) {
		const Synod__Admin__SchemaNote *note = sync->schema_notes[i];

		output_row(o, (struct cell[N_OF(state_columns)]){
				      cell_text(note->table),
				      cell_text(note->state),
				      cell_text(note->text),
			      });
	}
	output_aside_end(o);
}

void delivery_put_tables(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	const size_t n_notes = sync->n_schema_notes - count_table_states(sync);

	if (sync->n_backlogs)
		put_backlogs(o, sync);
	if (sync->n_key_indexes)
		put_indexes(o, sync);
	if (sync->n_losses)
		put_notices(o, sync);
	if (n_notes)
		put_schema_notes(o, sync, n_notes);
	if (n_notes < sync->n_schema_notes)
		put_table_states(o, sync, n_notes);
}

/* -- sync acknowledge ------------------------------------------------------ */
static int run_acknowledge(struct ctl *c)
{
	Synod__Admin__AcknowledgeRequest body;

	synod__admin__acknowledge_request__init(&body);
	body.sync = c->args[0];
	body.table = ctl_text(c->options.table);
	return act_run(c, &body.base, c->args[0], "acknowledged");
}

static const struct ctl_flag acknowledge_flags[] = {
	OPTION_TEXT("table", 0, "T", table, "only this table"),
	{0},
};

const struct ctl_command command_sync_acknowledge = {
	.noun = "sync",
	.verb = "acknowledge",
	.args = "NAME",
	.summary = "clear a sync's notices that changes may be missing",
	.detail =
		"`status` warns about such a notice until it is acknowledged, "
		"and `sync show` lists them all. "
		"The command sends nothing to the targets.",
	.flags = acknowledge_flags,
	.examples = {"synodctl sync acknowledge orders",
		     "synodctl sync acknowledge orders --table items"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{name}/acknowledge",
		  .args = "name"},
	.result = {.rows = {&shape_action}},
	.group = GROUP_SYNC,
	.order = 140,
	.run = run_acknowledge,
};
