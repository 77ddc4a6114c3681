/* `synodctl history`: one row's events from the log, and what the journals and
 * the dead-letter queue have about it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/cells.h"
#include "node/admin/history/line.h"
#include "node/admin/history/log_scan.h"
#include "node/admin/history/tap.h"
#include "node/task/history/history.h"
#include "node/task/viewer/reason.h"
#include "proto/lookup.h"

enum {
	LINES_DEFAULT = 100,
	RECORDS_AT_ONCE = 2000, /* of the state */
	GAPS_SHOWN = 10,
};

enum life_phase {
	LIFE_LOG,
	LIFE_EVENTS,
	LIFE_CONFLICTS,
	LIFE_LETTERS,
	LIFE_RESTORES,
	LIFE_END
};

struct life {
	struct log_scan scan; /* first */
	struct history_lines lines;
	struct row_history *history;
	const char *key, *scratch_folder;
	struct arena scratch;
	enum life_phase phase;
	history_visit visit; /* of the fold at hand */
	bool follows_hidden;
	uint64_t n_max, n_events, n_seen;
	uint64_t next_id;      /* in the journal or queue at hand */
	struct repair_row row; /* likewise */
};

static void clear_life(struct log_scan *s)
{
	struct life *f = (struct life *)s;

	history_close(f->history);
	arena_free(&f->scratch);
	free(s->body.lines);
}

static bool is_wanted_key(void *ctx, struct bytes key)
{
	struct life *f = ctx;

	arena_clear(&f->scratch);
	return admin_key_is(&f->scratch, f->lines.table, key, f->key);
}

/* In the order of the log, after the lines of the same entry. */
static void add_life_line(struct life *f, Synod__Admin__HistoryLine *line)
{
	Synod__Admin__HistoryResponse *body = &f->scan.body;
	size_t at = body->n_lines;

	body->lines =
		mem_grow(body->lines, (body->n_lines + 1) * sizeof(void *));
	for (; at > 0 && body->lines[at - 1]->index > line->index; at--)
		body->lines[at] = body->lines[at - 1];
	body->lines[at] = line;
	body->n_lines++;
}

/* -- events ---------------------------------------------------------------- */
/* The ledger repeats the winning version for many reasons of its own. */
static bool is_worth_a_line(const struct history_version *v)
{
	return v->event &&
	       (v->is_different || v->event->cause != HISTORY_DECISION);
}

static int count_event(void *ctx, const struct history_version *v,
		       struct err *e)
{
	((struct life *)ctx)->n_events += is_worth_a_line(v);
	return 0;
}

static void note_targets(struct life *f, const struct history_event *event,
			 Synod__Admin__HistoryLine *line)
{
	char names[256] = "";

	for (connection_set left = event->targets; left; left &= left - 1)
		phrase_add(names, sizeof names, "%s%s", names[0] ? ", " : "",
			   catalog_name(f->lines.catalog,
					connection_first(left), "?"));
	if (names[0])
		history_line_note(&f->lines, line, "sent to %s", names);
}

static bool is_same_row(const struct life *f, const struct value *a,
			const struct value *b)
{
	for (size_t i = 0; a && b && i < f->lines.table->table->n_fields; i++)
		if (value_is_told(&a[i]) && !value_equal(&a[i], &b[i]))
			return false;
	return !a == !b;
}

/* Adds the fields with the names and types that they had at the event. */
static void add_fields(struct life *f, const struct history_event *event,
		       const struct value *before, const struct value *after,
		       Synod__Admin__HistoryLine *line)
{
	const Synod__Definition__Table *now = f->lines.table->table;
	struct history_lines own = f->lines;

	arena_clear(&f->scratch);
	own.table = history_table_of(f->history, event);
	const size_t n = own.table->table->n_fields;
	const uint32_t *places = history_places_of(f->history, event);
	struct value *rows = arena_zero(&f->scratch, 2 * n, sizeof *rows);

	own.shown = viewer_table(&f->scan.viewer, NULL, own.table);

	/* Backward, so that a value in its old type replaces the cast one. */
	for (size_t i = now->n_fields; i-- > 0;) {
		const Synod__Definition__Field *field = now->fields[i];

		if (places[i] >= n ||
		    (field->is_retired &&
		     lookup_is_ignored(now->sides[0], field->name)))
			continue;
		if (shown_is_withheld(&f->lines.shown, i))
			shown_withhold(&own.shown, places[i]);
		if (before)
			rows[places[i]] = before[i];
		if (after)
			rows[n + places[i]] = after[i];
	}
	history_line_fields(&own, before ? rows : NULL, after ? rows + n : NULL,
			    line);
}

/* A source's change shows what the source wrote. If the ledger made something
 * else of it, that is a line of its own. */
static void add_captured(struct life *f, const struct history_version *v,
			 Synod__Admin__HistoryLine *line)
{
	const bool is_change = v->event->cause == HISTORY_CHANGE;

	if (is_change && v->told && v->was.presence != HISTORY_UNKNOWN)
		line->event = command_text(
			v->was.values && !v->event->change.is_insert
				? "update"
				: "insert");
	add_fields(f, v->event, v->was.values, v->told, line);
	add_life_line(f, line);
	if (v->now.presence == HISTORY_UNKNOWN ||
	    is_same_row(f, v->told, v->now.values))
		return;
	if (!v->is_different) {
		history_line_note(&f->lines, line,
				  "not replicated: the row stayed as it was");
		return;
	}
	Synod__Admin__HistoryLine *result = history_line_new(&f->lines, v->key);

	result->index = line->index;
	result->time_us = line->time_us;
	result->event = command_text("merge");
	add_fields(f, v->event, v->was.values, v->now.values, result);
	add_life_line(f, result);
}

static int add_event(void *ctx, const struct history_version *v, struct err *e)
{
	struct life *f = ctx;

	if (!is_worth_a_line(v) || f->n_seen++ < f->scan.body.n_omitted)
		return 0;
	Synod__Admin__HistoryLine *line =
		history_line_of(&f->lines, v->key, v->event);

	if (history_is_captured(v->event)) {
		add_captured(f, v, line);
		return 0;
	}
	if (v->event->effect != HISTORY_KEEPS)
		add_fields(f, v->event, v->was.values, v->now.values, line);
	else if (v->event->cause == HISTORY_REPAIR)
		add_fields(f, v->event, NULL, v->told, line);
	note_targets(f, v->event, line);
	add_life_line(f, line);
	return 0;
}

/* A new row with an erased row's key must not show that one as its past. */
static int visit_visible(void *ctx, const struct history_version *v,
			 struct err *e)
{
	struct life *f = ctx;
	const struct change row = {.table_id = f->lines.table->table->id,
				   .key = v->key};
	struct history_version own = *v;

	if (!v->event)
		return 0;
	if (f->follows_hidden)
		own.was.values = NULL;
	f->follows_hidden =
		log_scan_hides(&f->scan, &row, v->event->index) ||
		log_scan_hides(&f->scan, &v->event->change, v->event->index);
	return f->follows_hidden ? 0 : f->visit(f, &own, e);
}

static int fold_all(struct life *f, history_visit visit, struct err *e)
{
	int rc = 0;

	f->visit = visit;
	f->follows_hidden = false;

	for (size_t i = 0; rc == 0 && i < HISTORY_BUCKETS; i++)
		rc = history_fold(f->history, i, visit_visible, f, e);
	return rc;
}

static void name_repairs(const struct kv *kv, void *arg)
{
	struct life *f = arg;

	for (size_t i = 0; i < f->scan.body.n_lines; i++)
		history_line_repair(&f->lines, kv, f->scan.body.lines[i]);
}

static int add_events(struct life *f, struct err *e)
{
	int rc = fold_all(f, count_event, e);

	if (f->n_events > f->n_max)
		f->scan.body.n_omitted = f->n_events - f->n_max;
	if (rc == 0)
		rc = fold_all(f, add_event, e);
	f->scan.log->state(f->scan.log->ctx, name_repairs, f);
	return rc;
}

/* -- the state ------------------------------------------------------------- */
/* What precedes the omitted events is omitted, too. */
static bool is_of_row(struct life *f, const struct kv *kv, uint32_t table_id,
		      struct bytes key, uint64_t index)
{
	const Synod__Admin__HistoryResponse *body = &f->scan.body;

	return table_id == f->lines.table->table->id &&
	       body->n_lines < 2 * (size_t)LIMIT_TAIL_ENTRIES &&
	       (!body->n_omitted || !body->n_lines ||
		index >= body->lines[0]->index) &&
	       is_wanted_key(f, key) &&
	       !viewer_hides(kv,
			     &(struct change){.table_id = table_id, .key = key},
			     index);
}

static void next_phase(struct life *f)
{
	f->phase++;
	f->next_id = 0;
}

static void read_life_conflicts(const struct kv *kv, void *arg)
{
	struct life *f = arg;
	struct ledger_conflict *c = mem_alloc(sizeof *c);

	for (int i = 0; i < RECORDS_AT_ONCE; i++) {
		if (!ledger_next_conflict(kv, f->next_id + 1, c)) {
			next_phase(f);
			break;
		}
		f->next_id = c->id;
		if (!is_of_row(f, kv, c->table_id, c->key, c->index))
			continue;
		Synod__Admin__HistoryLine *line =
			history_line_new(&f->lines, c->key);

		line->index = c->index;
		line->time_us = c->time_us;
		line->event = command_text("conflict");
		history_line_conflict(&f->lines, c, line);
		add_life_line(f, line);
	}
	free(c);
}

static Synod__Admin__HistoryLine *line_of_letter(struct life *f,
						 const struct ledger_letter *l)
{
	const char *name = catalog_name(f->lines.catalog, l->connection_id, "");

	for (size_t i = 0; i < f->scan.body.n_lines; i++) {
		Synod__Admin__HistoryLine *line = f->scan.body.lines[i];

		if (!line->letter_id && line->time_us == l->time_us &&
		    strcmp(line->event, "dead letter") == 0 &&
		    strcmp(line->connection, name) == 0)
			return line;
	}
	Synod__Admin__HistoryLine *line = history_line_new(&f->lines, l->key);

	line->index = l->index;
	line->time_us = l->time_us;
	line->connection = command_text(name);
	line->event = command_text("dead letter");
	add_life_line(f, line);
	return line;
}

static void read_life_letters(const struct kv *kv, void *arg)
{
	struct life *f = arg;
	struct ledger_letter l;

	for (int i = 0; i < RECORDS_AT_ONCE; i++) {
		if (!ledger_next_letter(kv, f->next_id + 1, &l)) {
			next_phase(f);
			return;
		}
		f->next_id = l.id;
		if (!is_of_row(f, kv, l.table_id, l.key, l.index))
			continue;
		Synod__Admin__HistoryLine *line = line_of_letter(f, &l);

		line->letter_id = l.id;
		history_line_note(
			&f->lines, line, "dead letter %" PRIu64 ": %s", l.id,
			ROW_REASON(&f->scan.viewer, &f->lines.shown, l.text));
	}
}

static void add_restored(struct life *f, const struct kv *kv,
			 const struct repair_record *r)
{
	const struct bytes key = image_decode(f->row.after).key;

	if ((r->undo_id ? REPAIR_DONE : f->row.restored) != REPAIR_DONE ||
	    !is_of_row(f, kv, f->row.table_id, key, f->row.index))
		return;
	Synod__Admin__HistoryLine *line = history_line_new(&f->lines, key);

	line->index = f->row.index;
	line->time_us = r->ended_us ? r->ended_us : r->started_us;
	line->repair_id = r->id;
	history_line_repair(&f->lines, kv, line);
	add_life_line(f, line);
}

/* The restore of a one-way table writes its source, so the log has ordinary
 * changes, and only the journal says who made them. */
static void read_life_restores(const struct kv *kv, void *arg)
{
	struct life *f = arg;
	const uint32_t table_id = f->lines.table->table->id;
	struct repair_record r;

	for (int i = 0; i < RECORDS_AT_ONCE; i++) {
		if (f->lines.table->is_two_way ||
		    !repair_journal_next(kv, f->next_id, &r)) {
			next_phase(f);
			return;
		}
		if (f->row.repair_id != r.id)
			f->row = (struct repair_row){.repair_id = r.id,
						     .table_id = table_id};
		if (!r.at_us || r.is_plan ||
		    !repair_journal_next_row(kv, &f->row) ||
		    f->row.table_id != table_id)
			f->next_id = r.id;
		else if (f->row.after.len)
			add_restored(f, kv, &r);
	}
}

/* -- the answer ------------------------------------------------------------ */
static void note_gaps(struct life *f, const struct history_summary *s)
{
	Synod__Admin__HistoryResponse *body = &f->scan.body;
	char why[160], begin[CLOCK_TEXT_MAX], end[CLOCK_TEXT_MAX];

	for (size_t i = s->n_gaps > GAPS_SHOWN ? s->n_gaps - GAPS_SHOWN : 0;
	     i < s->n_gaps; i++) {
		const struct history_gap *gap = &s->gaps[i];

		if (gap->cause == HISTORY_GAP_START && gap->end_index)
			continue;
		clock_format(gap->begin_us ? gap->begin_us : gap->noticed_us,
			     begin);
		clock_format(gap->end_us, end);
		log_scan_note(
			&f->scan, &body->notes, &body->n_notes,
			"the log may lack changes of the table from %s until %s: %s",
			begin, gap->end_index ? end : "now",
			history_gap_text(f->history, gap, why, sizeof why));
	}
}

/* An answer has to fit into a frame, however wide the rows are. */
static void keep_newest_lines(Synod__Admin__HistoryResponse *body)
{
	size_t n = 0, bytes = 0;

	while (n < body->n_lines && bytes < LIMIT_TAIL_BYTES)
		bytes += synod__admin__history_line__get_packed_size(
			body->lines[body->n_lines - ++n]);
	if (n == body->n_lines)
		return;
	body->n_omitted += body->n_lines - n;
	memmove(body->lines, body->lines + body->n_lines - n,
		n * sizeof(void *));
	body->n_lines = n;
}

static void finish_life(struct life *f)
{
	const struct history_summary *s = history_summary(f->history);
	Synod__Admin__HistoryResponse *body = &f->scan.body;

	for (size_t i = 0; i < body->n_lines; i++)
		if (!body->lines[i]->letter_id &&
		    strcmp(body->lines[i]->event, "dead letter") == 0)
			history_line_note(&f->lines, body->lines[i],
					  "replayed or discarded since");
	keep_newest_lines(body);
	body->sync = f->lines.table->sync->name;
	body->table = f->lines.table->table->name;
	body->first_index = s->first_index;
	body->first_us = s->earliest_us;
	note_gaps(f, s);
	if (!s->is_complete && s->earliest_us)
		log_scan_note(
			&f->scan, &body->notes, &body->n_notes,
			"before a row's first event %s",
			history_unknown_text(f->history, HISTORY_NO_VERSION));
}

static int read_life_log(struct life *f, struct err *e)
{
	const struct history_query q = {.log = f->scan.log,
					.catalog = f->lines.catalog,
					.table_id = f->lines.table->table->id,
					.scratch = f->scratch_folder,
					.wants_retired = true,
					.wants_key = is_wanted_key,
					.ctx = f};
	int rc = f->history ? 0 : history_open(&q, &f->history, e);

	if (rc == 0)
		rc = history_step(f->history, e);
	if (rc < 0)
		return rc;
	history_progress(f->history, &f->scan.body.n_read,
			 &f->scan.body.n_total);
	if (rc == 0)
		next_phase(f);
	return 1;
}

static int step_life(struct log_scan *s, struct err *e)
{
	static void (*const readers[])(const struct kv *, void *) = {
		[LIFE_CONFLICTS] = read_life_conflicts,
		[LIFE_LETTERS] = read_life_letters,
		[LIFE_RESTORES] = read_life_restores,
	};
	struct life *f = (struct life *)s;

	switch (f->phase) {
	case LIFE_LOG:
		return read_life_log(f, e);
	case LIFE_EVENTS:
		next_phase(f);
		return add_events(f, e) ? e->code : 1;
	case LIFE_END:
		finish_life(f);
		return 0;
	default:
		s->log->state(s->log->ctx, readers[f->phase], f);
		return 1;
	}
}

/* -- the request ----------------------------------------------------------- */
static void begin_life(struct admin *admin, struct door_request *request,
		       const Synod__Admin__HistoryRequest *in)
{
	const Synod__Definition__Sync *sync =
		in->sync[0] ? admin_find_sync(admin, request, in->sync)
			    : admin_find_sync_of(admin, request, in->table);
	const Synod__Definition__Table *table =
		sync ? admin_find_table(sync, request, in->table) : NULL;
	Synod__Admin__HistoryRequest first = *in;
	struct err e = {0};

	if (!table)
		return;
	struct life *f = log_scan_new(admin, request, sizeof *f, in->action);
	const struct catalog *catalog = f->scan.view->catalog;

	f->scan.step = step_life;
	f->scan.clear = clear_life;
	f->lines = (struct history_lines){
		.arena = &f->scan.arena,
		.catalog = catalog,
		.table = catalog_current(catalog, table->id)};
	f->lines.shown = viewer_table(&f->scan.viewer, NULL, f->lines.table);
	f->key = arena_strdup(&f->scan.arena, in->key);
	f->scratch_folder = admin->ground->config.data;
	f->n_max = in->count == 0                   ? LINES_DEFAULT
		   : in->count > LIMIT_TAIL_ENTRIES ? LIMIT_TAIL_ENTRIES
						    : in->count;
	arena_init(&f->scratch, 4096);
	if (!f->lines.table) {
		log_scan_free(&f->scan);
		admin_refuse(request, ERR_CHANGED,
			     "a revision has just replaced the table",
			     "run the same command again");
	} else if (log_scan_keep(admin, &f->scan, &first.id, &e)) {
		admin_refuse(request, e.code, e.text, NULL);
	} else {
		log_scan_continue(admin, request, &first);
	}
}

static void admin_history(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__HistoryRequest *in = asked->history;

	if (in->action == SYNOD__ADMIN__HISTORY_REQUEST__ACTION__TAP)
		admin_tap(admin, request, in);
	else if (in->id ||
		 in->action != SYNOD__ADMIN__HISTORY_REQUEST__ACTION__ROW)
		log_scan_continue(admin, request, in);
	else
		begin_life(admin, request, in);
}

const struct request_type request_history = {
	.body = SYNOD__ADMIN__REQUEST__BODY_HISTORY,
	.handle = admin_history,
	.rules = {{.when = "REPLAY", .role = ROLE_ADMIN, .audit = AUDIT_READ},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "sync table"}},
};
