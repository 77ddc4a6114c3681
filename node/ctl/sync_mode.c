#include "node/ctl/sync_mode.h"

#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "node/ctl/command.h"

enum { MODE_TEXT_MAX = 448, NAMES_MAX = 192, PENDING_NAMED = 3 };

const char *sync_mode_state(const Synod__Admin__SyncInfo *s)
{
	return sync_mode_is_shadow(s) && strcmp(s->state, "running") == 0
		       ? "shadow"
		       : s->state;
}

static void list_targets(char *const *targets, size_t n, char names[NAMES_MAX])
{
	for (size_t i = 0; i < n && i < PENDING_NAMED; i++)
		phrase_add(names, NAMES_MAX, "%s%s", i ? ", " : "", targets[i]);
	if (n > PENDING_NAMED)
		phrase_add(names, NAMES_MAX, " and %zu more",
			   n - PENDING_NAMED);
}

static void describe_shortfalls(const Synod__Admin__ModeInfo *m,
				char text[MODE_TEXT_MAX])
{
	char names[NAMES_MAX] = "";

	list_targets(m->incomplete, m->n_incomplete, names);
	phrase_add(
		text, MODE_TEXT_MAX,
		"; writing has stopped, but %s may lack earlier changes because %s%s%s; "
		"run the old job in full, not incrementally",
		names,
		m->has_unwritten_letters ? "dead letters were not written" : "",
		m->has_unwritten_letters && m->has_canceled_resync ? " and "
								   : "",
		m->has_canceled_resync ? "a resynchronization was canceled"
				       : "");
}

static void describe_mode(const Synod__Admin__ModeInfo *m,
			  char text[MODE_TEXT_MAX])
{
	char names[NAMES_MAX] = "";

	list_targets(m->pending, m->n_pending, names);
	text[0] = '\0';
	phrase_add(text, MODE_TEXT_MAX, "%s since log index %" PRIu64,
		   m->is_shadow ? "shadow" : "live", m->since_index);
	if (m->is_shadow && m->n_pending)
		phrase_add(text, MODE_TEXT_MAX,
			   "; earlier changes are still being written to %s, "
			   "so do not start the old job yet",
			   names);
	else if (m->n_incomplete)
		describe_shortfalls(m, text);
	else if (m->is_shadow && m->has_switched)
		phrase_add(
			text, MODE_TEXT_MAX,
			"; writing has stopped, "
			"and the switch is complete: all earlier changes are written, "
			"and the old job may run again");
	else if (m->is_shadow)
		phrase_add(text, MODE_TEXT_MAX, "; nothing is written");
	else if (m->n_pending)
		phrase_add(text, MODE_TEXT_MAX,
			   "; %s %s still being resynchronized", names,
			   m->n_pending == 1 ? "is" : "are");
}

void sync_mode_put_head(FILE *out, const Synod__Admin__SyncInfo *s)
{
	char text[MODE_TEXT_MAX];

	if (!s->mode)
		return;
	describe_mode(s->mode, text);
	(void)fprintf(out, "mode     %s\n", text);
}

static const struct column mode_columns[] = {
	{"mode", NULL, COLUMN_TEXT, 0},
	{"since", NULL, COLUMN_TIME, 0},
	{"since_index", NULL, COLUMN_NUMBER, 0},
	{"text", NULL, COLUMN_TEXT, 0},
};
SHAPE(sync_mode, mode_columns);

void sync_mode_put_aside(struct output *o, const Synod__Admin__SyncInfo *s)
{
	char text[MODE_TEXT_MAX];

	if (!s->mode || output_is_table(o))
		return;
	describe_mode(s->mode, text);
	const struct cell cells[] = {
		cell_text(s->mode->is_shadow ? "shadow" : "live"),
		cell_time(s->mode->since_us),
		cell_number(s->mode->since_index),
		cell_text(text),
	};

	output_aside_begin(o, "mode", mode_columns, N_OF(mode_columns));
	output_row(o, cells);
	output_aside_end(o);
}

static const struct column dry_run_columns[] = {
	{"table", "DRY-RUN", COLUMN_TEXT, 0},
	{"connection", "TARGET", COLUMN_TEXT, 0},
	{"written", "WRITTEN", COLUMN_NUMBER, 0},
	{"deleted", "DELETED", COLUMN_NUMBER, 0},
	{"truncated", "TRUNCATED", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"refused", "REFUSED", COLUMN_NUMBER, 0},
	{"last_refusal", "LAST-REFUSAL", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(dry_run, dry_run_columns);

void sync_mode_put_dry_run(struct output *o, const Synod__Admin__SyncInfo *s)
{
	if (!sync_mode_is_shadow(s))
		return;
	if (output_is_table(o))
		(void)fputc('\n', o->file);
	output_aside_begin(o, "dry_run", dry_run_columns,
			   N_OF(dry_run_columns));
	for (size_t i = 0; i < s->mode->n_tables; i++) {
		const Synod__Admin__DryRunInfo *t = s->mode->tables[i];
		struct cell cells[] = {
			cell_text(t->table),          cell_text(t->connection),
			cell_number(t->n_written),    cell_number(t->n_deleted),
			cell_number(t->n_truncated),  cell_number(t->n_refused),
			cell_filled(t->last_refusal),
		};

		output_row(o, cells);
	}
	output_aside_end(o);
}

void sync_mode_note(struct health *h, const Synod__Admin__SyncInfo *s)
{
	char text[MODE_TEXT_MAX], next[HEALTH_NEXT_MAX] = "";
	uint64_t n_refused = 0;

	if (!sync_mode_is_shadow(s) && !sync_mode_is_switching(s))
		return;
	describe_mode(s->mode, text);
	for (size_t i = 0; i < s->mode->n_tables; i++)
		n_refused += s->mode->tables[i]->n_refused;
	if (n_refused)
		phrase_add(text, sizeof text,
			   "; %" PRIu64 " change%s would have been refused",
			   n_refused, phrase_s(n_refused));
	phrase_add(next, sizeof next, "synodctl sync show %s",
		   SHELL_Q(s->name));
	health_add(h, HEALTH_OK, next, "%.63s: mode %s", s->name, text);
}
