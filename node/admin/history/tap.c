#include "node/admin/history/tap.h"

#include <stdlib.h>

#include "cluster/core/definitions/table_version.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/admin/cells.h"
#include "node/admin/history/line.h"
#include "node/admin/history/log_scan.h"
#include "node/script/bucket.h"
#include "node/task/apply/rules.h"

enum {
	/* A change is shown once. It waits so long for its targets, and is then
	 * shown as pending; the progress of other nodes takes a moment. */
	PATIENCE_US = 2 * 1000 * 1000,
	PAGES_MAX = 16,       /* for one answer */
	LETTERS_LOOK = 10000, /* for the id of one */
};

struct tap {
	struct log_scan scan; /* first */
	uint32_t sync_id, table_id;
	const char *key;                        /* "": all */
	uint64_t upto[CATALOG_CONNECTIONS + 1]; /* of each target's task */
	int64_t now_us;
	struct history_page page;
	struct arena scratch;
	struct ledger_conflict conflict; /* of the event at hand; id 0: none */
	/* The entry at hand, and how many of its events have been passed. */
	const struct history_entry *entry;
	uint32_t n_passed;
	const struct kv *kv;
	bool is_full;
	struct err e;
};

static void clear_tap(struct log_scan *s)
{
	struct tap *t = (struct tap *)s;

	history_page_free(&t->page);
	arena_free(&t->scratch);
}

/* -- what the state says --------------------------------------------------- */
/* The journal is in the order of the log. */
static void find_conflict(struct tap *t, const struct history_event *event)
{
	struct ledger_conflict *c = &t->conflict;
	struct ledger_figures figures = {0};

	if (event->table->is_two_way)
		ledger_figures(t->kv, &figures);
	uint64_t low = 1, high = figures.n_conflicts + 1;

	while (low < high) {
		const uint64_t middle = low + (high - low) / 2;

		if (ledger_next_conflict(t->kv, middle, c) &&
		    (c->index < event->index ||
		     (c->index == event->index && c->ordinal < event->ordinal)))
			low = middle + 1;
		else
			high = middle;
	}
	for (; figures.n_conflicts && ledger_next_conflict(t->kv, low, c) &&
	       c->index == event->index && c->ordinal == event->ordinal;
	     low = c->id + 1)
		if (c->table_id == event->change.table_id &&
		    bytes_compare(c->key, event->change.key) == 0)
			return;
	c->id = 0;
}

/* Its own id, or that of the row's first one if the queue is very long. */
static uint64_t find_letter(const struct kv *kv, const struct ledger_place *p)
{
	const uint64_t first =
		ledger_parked(kv, p->connection_id, p->table_id, p->key);
	struct ledger_letter l = {.id = first - 1};

	for (int i = 0;
	     first && i < LETTERS_LOOK && ledger_next_letter(kv, l.id + 1, &l);
	     i++)
		if (l.index == p->index && l.ordinal == p->ordinal &&
		    l.connection_id == p->connection_id)
			return l.id;
	return first;
}

/* -- results --------------------------------------------------------------- */
/* Why the sync writes nothing of the event; NULL: it does. Notes the fields
 * that it leaves out. */
static const char *why_not_written(struct tap *t, const struct history_lines *l,
				   const struct history_event *event,
				   Synod__Admin__HistoryLine *line)
{
	const Synod__Definition__Table *table = event->table->table;
	const struct write_gate_period period =
		write_gate_at(l->catalog, t->sync_id, event->index);

	if (write_gate_is_shadow(period.gate))
		return "shadow";
	uint32_t *fields =
		arena_zero(&t->scratch, table->n_fields, sizeof fields[0]);
	const uint32_t off = write_gate_flags(&period, table, fields);
	const uint32_t bucket =
		event->change.key.len ? bucket_of_key(event->change.key) : 0;

	if (!flag_is_on(off, bucket))
		return "flag off";
	for (size_t i = 0; i < event->change.n_values && i < table->n_fields;
	     i++)
		if (!flag_is_on(fields[i], bucket))
			history_line_note(l, line, "flag off: %s",
					  table->fields[i]->name);
	return apply_keeps_row(table, &event->change) ? "filtered" : NULL;
}

static const char *result_of_target(struct tap *t,
				    const struct history_event *event,
				    uint32_t id, uint64_t *letter_id)
{
	const struct ledger_place place = {.connection_id = id,
					   .table_id = event->change.table_id,
					   .key = event->change.key,
					   .index = event->index,
					   .ordinal = event->ordinal};

	if (ledger_parking(t->kv, &place) == PARKING_TAKEN) {
		*letter_id = find_letter(t->kv, &place);
		return "dead letter";
	}
	if (holds_position(&t->scan.view->tasks, task_apply_id(t->sync_id, id),
			   place.table_id, t->upto[id]) < event->index)
		return "pending";
	return event->leavers & catalog_bit(id) ? "removed" : "applied";
}

static const char *result_of_other(const struct tap *t,
				   const struct history_event *event,
				   uint32_t id)
{
	if (!event->targets && tasks_pause_of(&t->scan.view->tasks, t->sync_id,
					      event->change.table_id))
		return "paused";
	return event->table->parts & catalog_bit(id) ? "filtered" : "not sent";
}

static void add_sides(struct tap *t, const struct history_lines *l,
		      const struct history_event *event,
		      Synod__Admin__HistoryLine *line)
{
	const Synod__Definition__Table *table = event->table->table;
	const connection_set sent = event->targets | event->leavers;
	const char *unwritten = why_not_written(t, l, event, line);
	const struct ledger_conflict *c = &t->conflict;
	const bool has_lost = c->id && history_is_captured(event) &&
			      c->is_a_winner && !c->result.len;

	line->sides = arena_alloc(l->arena, table->n_sides * sizeof(void *));
	for (size_t i = 0; i < table->n_sides; i++) {
		const uint32_t id = table->sides[i]->connection_id;
		const bool is_sent = sent & catalog_bit(id);
		const char *result = unwritten;
		uint64_t number = 0;

		if (id == event->connection_id || !table->sides[i]->is_target ||
		    (!is_sent && !history_is_captured(event)))
			continue;
		if (has_lost)
			number = c->id;
		if (has_lost || !is_sent)
			result = has_lost ? "lost conflict"
					  : result_of_other(t, event, id);
		else if (!result)
			result = result_of_target(t, event, id, &number);
		Synod__Admin__HistorySide *side =
			arena_alloc(l->arena, sizeof *side);

		synod__admin__history_side__init(side);
		side->connection =
			command_text(catalog_name(l->catalog, id, "?"));
		side->result = command_text(result);
		side->id = number;
		line->sides[line->n_sides++] = side;
	}
}

/* -- lines ----------------------------------------------------------------- */
static void add_values(struct tap *t, const struct history_lines *l,
		       const struct change *c, Synod__Admin__HistoryLine *line)
{
	const size_t n = l->table->table->n_fields + c->n_values;
	struct value *after = arena_zero(&t->scratch, 2 * n, sizeof after[0]);
	struct value *before = c->has_before ? after + n : NULL;

	if (c->op == CHANGE_SPAN || c->op == CHANGE_UNREAD ||
	    change_values(c, after) || (before && change_before(c, before)))
		return;
	for (size_t i = 0; before && i < c->n_values; i++)
		if (before[i].state == VALUE_ABSENT)
			before[i] = after[i];
	history_line_fields(l, before, after, line);
}

/* With the table that the event was captured from. */
static struct history_lines lines_of(struct tap *t,
				     const struct history_event *event)
{
	struct history_lines l = {.arena = &t->scan.arena,
				  .catalog = t->scan.view->catalog,
				  .table = event->table};
	struct table_version v;

	if (event->revision &&
	    table_version_find(t->kv, l.table->table->id, event->revision,
			       l.arena, &v)) {
		struct catalog_table *own =
			arena_copy(l.arena, l.table, sizeof *own);

		own->table = v.table;
		l.table = own;
	}
	l.shown = viewer_table(&t->scan.viewer, t->kv, l.table);
	return l;
}

static void add_tap_line(struct tap *t, const struct history_event *event)
{
	const struct history_lines l = lines_of(t, event);
	Synod__Admin__HistoryLine *line =
		history_line_of(&l, event->change.key, event);

	find_conflict(t, event);
	if (t->conflict.id)
		history_line_conflict(&l, &t->conflict, line);
	history_line_repair(&l, t->kv, line);
	add_values(t, &l, &event->change, line);
	add_sides(t, &l, event, line);
	t->scan.body.lines[t->scan.body.n_lines++] = line;
}

static bool is_settled(const struct tap *t, const struct history_event *event)
{
	for (connection_set left = event->targets | event->leavers; left;
	     left &= left - 1)
		if (t->upto[connection_first(left)] < event->index)
			return t->now_us - t->entry->time_us > PATIENCE_US ||
			       t->now_us < t->entry->time_us - PATIENCE_US;
	return true;
}

static bool is_tapped(struct tap *t, const struct history_event *event)
{
	const struct change *c = &event->change;

	/* A dead letter shows as the result of its change. */
	if (event->cause == HISTORY_DEAD_LETTER ||
	    viewer_hides(t->kv, c, event->index))
		return false;
	return !t->key[0] || c->op == CHANGE_TRUNCATE ||
	       admin_key_is(&t->scratch, event->table, c->key, t->key) ||
	       (c->old_key.len &&
		admin_key_is(&t->scratch, event->table, c->old_key, t->key));
}

static int take_tapped(void *ctx, const struct history_event *event,
		       struct err *e)
{
	struct tap *t = ctx;
	Synod__Admin__HistoryResponse *body = &t->scan.body;

	arena_clear(&t->scratch);
	if (t->is_full || t->n_passed++ < body->next_event)
		return 0;
	if (is_tapped(t, event)) {
		t->is_full = body->n_lines == LIMIT_TAIL_ENTRIES ||
			     t->scan.arena.used_bytes > LIMIT_TAIL_BYTES ||
			     !is_settled(t, event);
		if (t->is_full)
			return 0;
		add_tap_line(t, event);
	}
	body->next_event++;
	return 0;
}

static const struct catalog_table *tapped_table(void *ctx, uint32_t table_id)
{
	const struct tap *t = ctx;
	const struct catalog_table *table =
		catalog_table(t->scan.view->catalog, table_id);

	return table && table->sync->id == t->sync_id &&
			       (!t->table_id || t->table_id == table_id)
		       ? table
		       : NULL;
}

static void tap_page(const struct kv *kv, void *arg)
{
	struct tap *t = arg;
	const struct log_walk walk = {
		.ctx = t, .table = tapped_table, .visit = take_tapped};

	t->kv = kv;
	for (size_t i = 0; i < t->page.n && !t->is_full && !t->e.code; i++) {
		struct command_view v;

		t->entry = &t->page.list[i];
		t->n_passed = 0;
		if (history_open_entry(t->entry, &v)) {
			(void)history_walk(&walk, t->entry, &v, &t->e);
			command_view_clear(&v);
		}
		if (t->is_full)
			return;
		t->scan.body.next_index++;
		t->scan.body.next_event = 0;
	}
}

static int step_tap(struct log_scan *s, struct err *e)
{
	struct tap *t = (struct tap *)s;
	Synod__Admin__HistoryResponse *body = &s->body;
	const uint64_t until = atomic_load(&s->view->shared->until);
	struct history_bounds bounds;

	s->log->bounds(s->log->ctx, &bounds);
	/* Entries after a newer revision may name tables that the catalog
	 * lacks.
	 */
	if (until && until < bounds.last)
		bounds.last = until;
	if (body->next_index < bounds.first) {
		log_scan_note(
			s, &body->notes, &body->n_notes,
			"the tap fell behind, and skips the entries that retention has removed");
		body->next_index = bounds.first;
		body->next_event = 0;
	}
	if (bounds.last > body->n_total)
		bounds.last = body->n_total;
	for (int i = 0; i < PAGES_MAX && !t->is_full && !t->e.code &&
			body->next_index <= bounds.last;
	     i++)
		if (!history_read(s->log,
				  (struct history_range){body->next_index,
							 bounds.last, true},
				  &t->page, &t->e))
			s->log->state(s->log->ctx, tap_page, t);
	return t->e.code ? err_copy(e, &t->e) : 0;
}

/* -- the request ----------------------------------------------------------- */
static void note_progress(struct admin *admin, struct tap *t)
{
	const struct tasks *tasks = &t->scan.view->tasks;

	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *task = &tasks->list[i];
		uint64_t *upto = &t->upto[task_connection(task->id)];
		struct runner_figures f;

		if (task_kind(task->id) != TASK_APPLY ||
		    task_sync(task->id) != t->sync_id)
			continue;
		*upto = task->upto;
		if (figures_of(admin->run, task, &f) && f.upto > *upto)
			*upto = f.upto;
	}
}

void admin_tap(struct admin *admin, struct door_request *request,
	       const Synod__Admin__HistoryRequest *in)
{
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);
	const Synod__Definition__Table *table =
		sync && in->table[0]
			? admin_find_table(sync, request, in->table)
			: NULL;
	const uint64_t decided =
		atomic_load(&admin->ground->machine.decided.index);

	if (!sync || (in->table[0] && !table))
		return;
	struct tap *t = log_scan_new(admin, request, sizeof *t, in->action);
	Synod__Admin__HistoryResponse *body = &t->scan.body;

	t->scan.step = step_tap;
	t->scan.clear = clear_tap;
	t->sync_id = sync->id;
	t->table_id = table ? table->id : 0;
	t->key = arena_strdup(&t->scan.arena, in->key);
	t->now_us = clock_wall_us(&admin->ground->clock);
	arena_init(&t->scratch, 16 << 10);
	note_progress(admin, t);
	body->lines = arena_alloc(&t->scan.arena,
				  LIMIT_TAIL_ENTRIES * sizeof(void *));
	body->n_total = decided;
	body->next_index = in->from_index ? in->from_index : decided + 1;
	body->next_event = in->from_event;
	log_scan_once(admin, request, &t->scan);
}
