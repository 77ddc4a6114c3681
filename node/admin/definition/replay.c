#include "node/admin/definition/replay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "node/admin/definition/replay_table.h"
#include "node/task/history/content.h"

struct replay {
	struct log_scan scan; /* first */
	Synod__Definition__Definition *planned;
	struct catalog *catalog;
	struct replay_table *tables; /* that the plan changes */
	bool *has_spans;             /* for each of them */
	size_t n;
	struct replay_table *last; /* that was looked up */
	int64_t since_us;
	struct history_range range; /* that is left; from 0: not begun */
	struct history_page page;
	struct content *content;
	struct arena scratch;
};

static void clear_replay(struct log_scan *s)
{
	struct replay *r = (struct replay *)s;

	for (size_t i = 0; i < r->n; i++)
		replay_table_close(&r->tables[i]);
	catalog_free(r->catalog);
	protobuf_c_message_free_unpacked(&r->planned->base, NULL);
	history_page_free(&r->page);
	content_free(r->content);
	arena_free(&r->scratch);
	free(s->body.tables);
}

/* -- the log --------------------------------------------------------------- */
static struct replay_table *find_replayed(struct replay *r, uint32_t table_id)
{
	if (r->last && r->last->tables[REPLAY_OLD]->table->id == table_id)
		return r->last;
	for (size_t i = 0; i < r->n; i++) {
		const struct catalog_table *old =
			r->tables[i].tables[REPLAY_OLD];

		if (old && old->table->id == table_id &&
		    !r->tables[i].is_broken)
			return r->last = &r->tables[i];
	}
	return NULL;
}

static const struct catalog_table *replayed_table(void *ctx, uint32_t table_id)
{
	const struct replay_table *t = find_replayed(ctx, table_id);

	return t ? t->tables[REPLAY_OLD] : NULL;
}

/* NULL: the log does not have all of it. */
static const struct value *read_replayed(struct replay *r,
					 const Synod__Definition__Table *table,
					 const struct change *c)
{
	struct value *values = arena_zero(
		&r->scratch, table->n_fields + c->n_values, sizeof values[0]);

	if (change_values(c, values))
		return NULL;
	for (size_t i = 0; i < table->n_fields; i++) {
		if (table->fields[i]->is_retired)
			values[i] = (struct value){.state = VALUE_ABSENT};
		if (content_fetch(r->content, &values[i], &r->scratch, NULL))
			return NULL;
	}
	return values;
}

static int take_replayed(void *ctx, const struct history_event *event,
			 struct err *e)
{
	struct replay *r = ctx;
	struct replay_table *t = find_replayed(r, event->change.table_id);
	const enum change_op op = event->change.op;
	const struct value *values = NULL;

	r->has_spans[t - r->tables] |= op == CHANGE_SPAN;
	/* What has lost a conflict is written under neither definition. */
	if (!history_is_captured(event) || op == CHANGE_SPAN ||
	    (event->effect == HISTORY_WITHHELD && !event->table->parts))
		return 0;
	const bool has_values = op != CHANGE_DELETE && op != CHANGE_ABSENT &&
				op != CHANGE_TRUNCATE;

	arena_clear(&r->scratch);
	if (has_values && op != CHANGE_UNREAD)
		values = read_replayed(r, event->table->table, &event->change);
	if (has_values && !values)
		replay_table_skip(t, event);
	else
		replay_table_take(t, event, values, &r->scratch);
	return 0;
}

static int replay_page(struct replay *r, struct err *e)
{
	const struct log_walk walk = {
		.ctx = r, .table = replayed_table, .visit = take_replayed};
	int rc = history_read(r->scan.log, r->range, &r->page, e);

	for (size_t i = 0; rc == 0 && i < r->page.n; i++) {
		const struct history_entry *entry = &r->page.list[i];
		struct command_view v;

		if (!r->scan.body.first_us)
			r->scan.body.first_us = entry->time_us;
		if (!history_open_entry(entry, &v))
			continue;
		content_note(r->content, entry->index, &v);
		rc = history_walk(&walk, entry, &v, e);
		command_view_clear(&v);
	}
	r->range.from += r->page.n;
	r->scan.body.n_read += r->page.n;
	return rc ? rc : 1;
}

static int begin_replay(struct replay *r, struct err *e)
{
	const struct history_log *log = r->scan.log;
	Synod__Admin__HistoryResponse *body = &r->scan.body;
	struct history_bounds bounds;
	const int rc = history_seek(log, r->since_us, &r->range.from, e);

	if (rc)
		return rc;
	log->bounds(log->ctx, &bounds);
	r->range.to = r->n ? bounds.last : r->range.from - 1;
	r->range.needs_outcomes = true;
	body->first_index = r->range.from;
	body->n_total = r->range.to + 1 - r->range.from;
	if (r->range.from <= bounds.first && bounds.first > 1)
		log_scan_note(
			&r->scan, &body->notes, &body->n_notes,
			"the change log on this node does not reach back that far, "
			"and was replayed from its oldest entry");
	return 1;
}

static void finish_replay(struct replay *r)
{
	for (size_t i = 0; i < r->n; i++) {
		struct replay_table *t = &r->tables[i];
		const struct catalog_table *old = t->tables[REPLAY_OLD];

		if (r->has_spans[i])
			replay_table_note(
				t,
				"rows of an initial load bypassed the log, and were not replayed");
		if (old && old->order_at > r->scan.body.first_index)
			replay_table_note(
				t,
				"the table was added or reloaded within this period; "
				"only changes since then were replayed");
	}
}

static int step_replay(struct log_scan *s, struct err *e)
{
	struct replay *r = (struct replay *)s;

	if (!r->range.from)
		return begin_replay(r, e);
	if (r->range.from <= r->range.to)
		return replay_page(r, e);
	finish_replay(r);
	return 0;
}

/* -- which tables ---------------------------------------------------------- */
static const struct catalog_table *find_namesake(const struct catalog *c,
						 const struct catalog_table *t)
{
	const struct catalog_table *other = catalog_current(c, t->table->id);

	for (size_t i = 0; !other && catalog_at(c, i); i++) {
		const struct catalog_table *x = catalog_at(c, i);

		if (x->is_current &&
		    strcmp(x->sync->name, t->sync->name) == 0 &&
		    strcmp(x->table->name, t->table->name) == 0)
			other = x;
	}
	return other;
}

static void add_replayed(struct replay *r, const struct catalog_table *old,
			 const struct catalog_table *planned,
			 const char *cluster)
{
	if (old && planned &&
	    definition_same(&old->table->base, &planned->table->base))
		return;
	struct replay_table *t = &r->tables[r->n++];

	*t = (struct replay_table){
		.scan = &r->scan,
		.catalogs = {r->scan.view->catalog, r->catalog},
		.tables = {old, planned}};
	replay_table_open(t, cluster);
}

struct log_scan *replay_new(struct admin *admin,
			    const struct door_request *request,
			    const Synod__Definition__Definition *planned,
			    const char *cluster, int64_t since_us)
{
	struct replay *r =
		log_scan_new(admin, request, sizeof *r,
			     SYNOD__ADMIN__HISTORY_REQUEST__ACTION__REPLAY);
	const struct catalog *current = r->scan.view->catalog;
	const struct catalog_table *t;
	size_t n = catalog_count_tables(planned);

	r->scan.step = step_replay;
	r->scan.clear = clear_replay;
	r->since_us = since_us;
	r->planned = admin_copy_message(&planned->base);
	r->catalog = catalog_of(r->planned);
	r->content = content_new(r->scan.log);
	arena_init(&r->scratch, 64 << 10);
	for (size_t i = 0; catalog_at(current, i); i++)
		n++;
	r->tables = arena_zero(&r->scan.arena, n, sizeof r->tables[0]);
	r->has_spans = arena_zero(&r->scan.arena, n, sizeof r->has_spans[0]);
	for (size_t i = 0; (t = catalog_at(current, i)); i++)
		if (t->is_current)
			add_replayed(r, t, find_namesake(r->catalog, t),
				     cluster);
	for (size_t i = 0; (t = catalog_at(r->catalog, i)); i++)
		if (!find_namesake(current, t))
			add_replayed(r, NULL, t, cluster);
	return &r->scan;
}
