/* Behind a gap. The source cannot go on where we stood, so it goes on from now,
 * and its tables heal: what differs from the other sides is found (heal.h), and
 * given to the connector, which looks the rows up at one point of its stream.
 * That they heal stands in the position: another owner begins the comparison
 * anew, and nothing more is kept of it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definition.h"
#include "node/task/capture/inner.h"
#include "node/task/reconcile/family.h"
#include "node/task/reconcile/heal.h"
#include "node/task/reconcile/tail.h"
#include "proto/keyless.h"
#include "proto/level.h"

struct capture_gap {
	struct capture_healing *list; /* tables that are left */
	size_t n, at;
	struct heal *heal; /* of the one at hand; NULL: not begun */
	struct tail *tail; /* NULL: no table lacks one */
	struct compare_figures figures;
	uint64_t n_given;      /* rows of all tables */
	connection_set unread; /* heal_unread of all tables */
	uint64_t begun_index;
	int64_t begun_us, due_us;
	struct capture_turn turn; /* of the one at hand */
	/* Read when the first rows are missing. Then one a table of the
	 * capture: its deletes were deferred, and it is compared again. */
	struct family *family;
	bool *is_deferred;
	bool is_told; /* what stands in its way */
	bool is_wait_told;
	/* What was on its way to any of the tables has arrived, or will have
	 * when the one at hand is healed. */
	bool is_settled, settles_all;
};

enum {
	GAP_RETRY_US = 5 * 1000 * 1000,
	GAP_LOOK_US = 50 * 1000,
	/* What was found last is on its way for about so long. */
	GAP_RESTORED_US = 5 * 1000 * 1000
};

#define GAP_GOES_ON                                                    \
	"it goes on from now; its tables are compared with the other " \
	"sides, and where they differ "

static const struct err_subject nothing_more;

bool capture_gap_heals(const struct capture *c)
{
	return c->spec->connector->capture.leave_gap && c->ports->connector &&
	       c->spec->scratch;
}

static const char *name_of_source(const struct capture *c)
{
	return catalog_name(c->spec->catalog, capture_connection(c), "");
}

void capture_gap_met(struct capture *c, const struct err *e)
{
	task_event(c->ports, "gap_found", &nothing_more, "%s: %.*s",
		   name_of_source(c), TASK_TEXT_MAX - 80, e->text);
	task_count(c->ports, TASK_COUNT_GAP, 1);
}

static void tell_left(const struct capture *c, const char *how)
{
	task_event(c->ports, "gap_left", &nothing_more, "%s: %s",
		   name_of_source(c), how);
}

/* 1: it was a standby, and lacks no more than the log can name. */
static int leave_tail(struct capture *c, struct value_buf *to, struct err *e)
{
	struct value_buf told = {0};
	char how[TASK_TEXT_MAX - 80];
	uint64_t n = 0;

	if (!c->spec->connector->capture.leave_tail || !c->ports->batch ||
	    c->spec->level < LEVEL_TAIL)
		return 0;
	const struct tail_question question = {
		.spec = c->spec,
		.ports = c->ports,
		.handle = c->handle,
		.position = value_buf_view(&c->proposed)};
	const struct tail_answer answer = {.position = to,
					   .tail = &told,
					   .changes = &c->writer,
					   .n_changes = &n};
	int rc = tail_find(&question, &answer, e);
	if (rc > 0) {
		capture_batch_reset(c, to, value_buf_view(&told));
		snprintf(how, sizeof how,
			 "a standby took over without the last %" PRIu64
			 " changes that were read there; in two-way tables it "
			 "gets them back from the other sides, and what was "
			 "written there since stays",
			 n);
		tell_left(c, how);
	}
	value_buf_free(&told);
	return rc;
}

static void note_restoring(struct capture *c, uint32_t table_id)
{
	for (size_t i = 0; i < c->n_restoring; i++)
		if (c->restoring_ids[i] == table_id)
			return;
	c->restoring_ids = mem_grow(c->restoring_ids,
				    (c->n_restoring + 1) * sizeof table_id);
	c->restoring_ids[c->n_restoring++] = table_id;
}

/* The source of a copy is right in any case. */
static const char *who_wins(const struct capture *c, bool is_restore)
{
	if (!is_restore)
		return GAP_GOES_ON "it wins over what nobody changed since";
	for (size_t i = 0; i < c->tables.n; i++)
		if (c->tables.list[i].is_two_way)
			return GAP_GOES_ON "the others win: it is an older or "
					   "another system than before";
	return GAP_GOES_ON "it wins, although it is an older or another system "
			   "than before";
}

static int leave_all(struct capture *c, struct value_buf *to, struct err *e)
{
	bool is_restore = false;

	int rc = c->spec->connector->capture.leave_gap(
		c->handle, value_buf_view(&c->proposed), to, &is_restore, e);
	if (rc)
		return rc;
	const int64_t restored_us = c->restored_us;

	/* This very batch says so: apply/older.c goes by it. */
	for (size_t i = 0; is_restore && i < c->tables.n; i++) {
		note_restoring(c, c->tables.list[i].table->id);
		c->restored_us = INT64_MAX;
	}
	capture_batch_reset(c, to, (struct bytes){0});
	c->restored_us = restored_us;
	tell_left(c, who_wins(c, is_restore));
	return 0;
}

int capture_gap_leave(struct capture *c, struct err *e)
{
	struct value_buf to = {0};

	change_writer_clear(&c->writer);
	int rc = leave_tail(c, &to, e);
	if (rc == 0)
		rc = leave_all(c, &to, e);
	value_buf_free(&to);
	return rc < 0 ? rc : 0;
}

/* Nobody knows what the former one did behind the last that we read. */
static void tell_promoted(const struct capture *c)
{
	struct capture_figures figures = {0};

	if (c->spec->connector->capture.leave_tail)
		c->spec->connector->capture.figures(c->handle, &figures);
	if (!figures.is_promoted)
		return;
	task_event(
		c->ports, "source_promoted", &nothing_more,
		"%s: another server took over; unless it was a synchronous "
		"standby, or the switch was planned, the last transactions of "
		"the former one may be missing on all sides",
		name_of_source(c));
}

/* -- tables, one after the other ------------------------------------------- */
/* A restored source or a standby has old rows, not uncaptured ones. */
static void note_resyncing(struct capture *c,
			   const struct capture_healing *list, size_t n)
{
	c->resyncing_ids = mem_grow(c->resyncing_ids, n * sizeof(uint32_t));
	c->n_resyncing = 0;
	for (size_t i = 0; i < n; i++) {
		const struct connector_table *t =
			task_tables_find(&c->tables, list[i].table_id);

		if (t && t->is_two_way && !list[i].is_restore &&
		    !list[i].lacks_tail)
			c->resyncing_ids[c->n_resyncing++] = list[i].table_id;
	}
}

bool capture_gap_is_resyncing(const struct capture *c)
{
	return c->n_resyncing && c->spec->level >= LEVEL_UNCAPTURED &&
	       (c->gap || capture_now(c) < c->resynced_us);
}

void capture_gap_begin(struct capture *c)
{
	const struct connector *k = c->spec->connector;
	size_t max = c->tables.n;

	capture_gap_end(c);
	tell_promoted(c);
	if (!k->capture.healing || !capture_gap_heals(c))
		return;
	struct capture_healing *list = mem_zero(max + 1, sizeof *list);
	size_t n = k->capture.healing(c->handle, list, max);
	if (n == 0) {
		free(list);
		return;
	}
	if (!capture_gap_is_restoring(c))
		c->n_restoring = 0;
	for (size_t i = 0; i < n; i++)
		if (list[i].is_restore)
			note_restoring(c, list[i].table_id);
	note_resyncing(c, list, n);
	c->gap = mem_zero(1, sizeof *c->gap);
	*c->gap = (struct capture_gap){.list = list,
				       .n = n,
				       .is_deferred =
					       mem_zero(max + 1, sizeof(bool)),
				       .begun_index = capture_decided(c),
				       .begun_us = capture_now(c)};
	c->gap->tail = tail_read(c->spec, c->ports, list, n);
}

static bool has_restore(const struct capture_gap *g)
{
	for (size_t i = 0; g && i < g->n; i++)
		if (g->list[i].is_restore)
			return true;
	return false;
}

bool capture_gap_is_restoring(const struct capture *c)
{
	return has_restore(c->gap) ||
	       (c->restored_us && capture_now(c) < c->restored_us);
}

void capture_gap_end(struct capture *c)
{
	if (!c->gap)
		return;
	if (has_restore(c->gap))
		c->restored_us = capture_now(c) + GAP_RESTORED_US;
	c->resynced_us = capture_now(c) + GAP_RESTORED_US;
	heal_end(c->gap->heal);
	tail_free(c->gap->tail);
	inventory_clear(&c->gap->turn.inventory);
	inventory_clear(&c->gap->turn.contested);
	family_close(c->gap->family);
	free(c->gap->is_deferred);
	free(c->gap->list);
	free(c->gap);
	c->gap = NULL;
}

static const struct connector_table *table_at_hand(const struct capture *c)
{
	return task_tables_find(&c->tables, c->gap->list[c->gap->at].table_id);
}

static const char *hint_of_healing(const struct capture *c)
{
	const struct capture_healing *table = &c->gap->list[c->gap->at];

	if (c->gap->unread)
		return "synodctl gap list  # a target that cannot be compared "
		       "gets all rows again, and may miss deletes";
	if (table->is_restore && table_at_hand(c)->is_two_way)
		return "synodctl gap list  # it is an older copy, or another "
		       "system: where it differs the others win";
	if (table->lacks_tail)
		return "synodctl gap list  # a standby took over, and gets "
		       "back what it lacks";
	return "synodctl gap list";
}

static void report_healing(struct capture *c, const struct err *e)
{
	capture_report(c, e, e ? hint_of_healing(c) : NULL);
}

/* It goes on without: what stands in its way is told, and tried again. */
static void put_off_healing(struct capture *c, const struct err *e)
{
	struct capture_gap *g = c->gap;
	const struct connector_table *t = table_at_hand(c);
	struct err told;

	g->due_us = capture_now(c) + GAP_RETRY_US;
	g->is_told = true;
	/* What stands in the way gives the code: ERR_GAP is for one that is
	 * being healed. */
	err_set(&told, e->code,
		"behind a gap: table %s is not healed yet: %.*s",
		t ? t->side->table : "", TASK_TEXT_MAX / 2, e->text);
	report_healing(c, &told);
}

bool capture_is_loaded(const struct capture *c, const struct connector_table *t,
		       connection_set without)
{
	const struct catalog *catalog = c->spec->catalog;
	const uint32_t sync_id = catalog_table(catalog, t->table->id)->sync->id;
	uint64_t index;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];

		if (side->is_source &&
		    !(without & catalog_bit(side->connection_id)) &&
		    definition_heeds(catalog, sync_id, capture_connection(c),
				     side->connection_id) &&
		    !task_has_loaded(c->spec, c->ports, side->connection_id,
				     t->table->id, &index))
			return false;
	}
	return true;
}

static bool are_all_loaded(const struct capture *c)
{
	const struct capture_gap *g = c->gap;

	for (size_t i = g->at; i < g->n; i++)
		if (!capture_is_loaded(
			    c,
			    task_tables_find(&c->tables, g->list[i].table_id),
			    0))
			return false;
	return true;
}

static size_t place_of_table(const struct capture *c, size_t at)
{
	return (size_t)(task_tables_find(&c->tables,
					 c->gap->list[at].table_id) -
			c->tables.list);
}

/* Has a table still to heal that refers to the one at hand? A row that was
 * deleted with its children would be refused while they are there, and come
 * back. */
static bool has_children(const struct capture *c)
{
	const struct capture_gap *g = c->gap;

	for (size_t i = g->at + 1; g->family && i < g->n; i++)
		if (family_goes_before(g->family, place_of_table(c, i),
				       place_of_table(c, g->at)))
			return true;
	return false;
}

/* It goes behind the others, for one of which another side may wait in turn. */
static void give_way(struct capture *c)
{
	struct capture_gap *g = c->gap;
	const struct capture_healing table = g->list[g->at];

	memmove(&g->list[g->at], &g->list[g->at + 1],
		(g->n - g->at - 1) * sizeof table);
	g->list[g->n - 1] = table;
	g->due_us = capture_now(c) + GAP_LOOK_US;
}

static void tell_waiting(struct capture *c)
{
	struct capture_gap *g = c->gap;
	struct err e = {0};

	if (!g->turn.awaits_past || g->is_wait_told ||
	    capture_now(c) - g->begun_us < GAP_RETRY_US)
		return;
	g->is_wait_told = true;
	err_set(&e, ERR_GAP,
		"the cluster was founded anew: table %s waits until its "
		"sources have told their past",
		table_at_hand(c)->side->table);
	capture_report(c, &e,
		       "it goes on when each of them is reached, and a two-way "
		       "sync that writes there is not paused");
}

/* Once for each, and before it gets a row. */
static void tell_unread(struct capture *c, const struct connector_table *t)
{
	const connection_set news = heal_unread(c->gap->heal) & ~c->gap->unread;

	c->gap->unread |= news;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const uint32_t id = t->table->sides[i]->connection_id;

		if (news & catalog_bit(id))
			task_event(
				c->ports, "deletes_missed", &nothing_more,
				"%s: %s cannot be compared: it gets all rows "
				"of the tables that heal again, and may miss "
				"what was deleted meanwhile",
				name_of_source(c),
				catalog_name(c->spec->catalog, id, ""));
	}
}

static void begin_healing(struct capture *c)
{
	struct capture_gap *g = c->gap;
	const struct connector_table *t = table_at_hand(c);
	struct err e = {0};

	if (capture_now(c) < g->due_us)
		return;
	if (!capture_is_loaded(c, t, 0)) {
		g->due_us = capture_now(c) + GAP_LOOK_US;
		return;
	}
	bool *is_deferred = &g->is_deferred[place_of_table(c, g->at)];
	if ((*is_deferred && has_children(c)) ||
	    !capture_turn_take(c, &g->list[g->at], g->begun_index, &g->turn)) {
		tell_waiting(c);
		give_way(c);
		return;
	}
	*is_deferred = false;
	g->is_settled &= !g->turn.is_behind;
	g->settles_all = g->is_settled || are_all_loaded(c);
	const struct inventory *inventory = &g->turn.inventory;
	const struct heal_spec spec = {
		.spec = c->spec,
		.ports = c->ports,
		.first = {.table = t,
			  .is_settled = g->is_settled,
			  .is_parted =
				  t->is_two_way && !g->list[g->at].is_restore,
			  .inventory =
				  inventory_count(inventory) ? inventory : NULL,
			  .leaves_lacking = g->turn.has_followers &&
					    !g->list[g->at].is_restore &&
					    !t->table->keeps_deleted,
			  .contested = &g->turn.contested}};
	if (heal_begin(&spec, &g->heal, &e)) {
		put_off_healing(c, &e);
		return;
	}
	g->is_told = false;
	tell_unread(c, t);
	err_set(&e, ERR_GAP,
		"behind a gap: table %s is compared with the other sides",
		t->side->table);
	report_healing(c, &e);
}

static void all_healed(struct capture *c)
{
	const struct capture_gap *g = c->gap;
	const struct err_subject about = {.n_rows = g->n_given};

	task_event(c->ports, "gap_healed", &about,
		   "%s: %zu tables %s; %" PRIu64
		   " rows were told again, in %" PRId64 " ms",
		   name_of_source(c), g->n,
		   g->unread ? "are through, and a target may lack deletes"
			     : "agree with the other sides",
		   g->n_given, (capture_now(c) - g->begun_us) / 1000);
	task_count(c->ports, TASK_COUNT_AGREED, g->n);
	report_healing(c, NULL);
	capture_gap_end(c);
}

static int end_healing(struct capture *c, struct err *e)
{
	struct capture_gap *g = c->gap;
	const struct capture_probe probe = {.table_id = g->list[g->at].table_id,
					    .is_last = true};

	bool is_healed = !g->is_deferred[place_of_table(c, g->at)];
	int rc = is_healed ? c->spec->connector->capture.probe(c->handle,
							       &probe, e)
			   : 0;
	if (rc)
		return rc == ERR_BUSY ? 0 : rc;
	heal_end(g->heal);
	g->heal = NULL;
	g->is_settled = g->settles_all;
	g->figures = (struct compare_figures){0};
	if (!is_healed)
		give_way(c);
	else if (++g->at == g->n)
		all_healed(c);
	return 0;
}

uint64_t capture_count_probed(struct capture *c,
			      const struct connector_table *t, size_t n_keys)
{
	if (keyless_is(t->table))
		return 0;
	task_count(c->ports, TASK_COUNT_HEALED, n_keys);
	return n_keys;
}

uint64_t capture_count_reloaded(struct capture *c,
				const struct connector_table *t)
{
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	uint64_t n = 0;

	if (!t || !keyless_is(t->table))
		return 0;
	change_reader_init(&r, value_buf_view(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0)
		while (txn.kind != TXN_ECHO && change_next(&r, &change) > 0)
			n += change.op == CHANGE_READ &&
			     change.table_id == t->table->id;
	if (n)
		task_count(c->ports, TASK_COUNT_HEALED, n);
	return n;
}

static int probe_differing(struct capture *c, const struct heal_look *look,
			   struct err *e)
{
	struct capture_gap *g = c->gap;
	const struct capture_healing *table = &g->list[g->at];
	const struct capture_probe probe = {
		.table_id = table->table_id,
		.keys = look->keys,
		.n = look->n,
		.writer = table->lacks_tail ? tail_writer(g->tail) : 0};

	int rc = c->spec->connector->capture.probe(c->handle, &probe, e);
	if (rc)
		return rc == ERR_BUSY ? 0 : rc;
	g->n_given += capture_count_probed(c, table_at_hand(c), look->n);
	heal_taken(g->heal);
	return 0;
}

static int give_missing(struct capture *c, const struct heal_look *look,
			struct err *e)
{
	struct capture_gap *g = c->gap;
	const enum capture_missing missing =
		capture_turn_missing(c, &g->turn, table_at_hand(c)->table,
				     (capture_now(c) - g->begun_us) / 1000);

	if (missing == MISSING_EARLY)
		return 0;
	if (missing == MISSING_DELETED) {
		if (!g->family && g->at + 1 < g->n &&
		    c->spec->connector->describe_all &&
		    family_open(c->spec, &c->tables, true, &g->family, e))
			return e->code;
		if (!has_children(c))
			return probe_differing(c, look, e);
		g->is_deferred[place_of_table(c, g->at)] = true;
	}
	heal_taken(g->heal);
	return 0;
}

int capture_gap_step(struct capture *c, struct err *e)
{
	struct capture_gap *g = c->gap;
	struct heal_look look;

	if (!g)
		return 0;
	if (!g->heal) {
		begin_healing(c);
		return 0;
	}
	heal_look(g->heal, &look);
	g->figures = look.figures;
	if (look.problem.code && !g->is_told)
		put_off_healing(c, &look.problem);
	if (look.n)
		return look.are_missing ? give_missing(c, &look, e)
					: probe_differing(c, &look, e);
	return look.is_done ? end_healing(c, e) : 0;
}

void capture_gap_judge(struct capture *c)
{
	struct capture_gap *g = c->gap;

	if (g && g->heal)
		g->n_given += capture_count_reloaded(c, table_at_hand(c));
	if (g && g->tail)
		tail_judge(g->tail, &c->writer);
}

void capture_gap_figures(const struct capture *c, struct capture_figures *out)
{
	const struct capture_gap *g = c->gap;

	if (!g)
		return;
	out->n_tables_healing = (uint32_t)(g->n - g->at);
	out->table_healing = g->list[g->at].table_id;
	for (size_t i = g->at; i < g->n && i - g->at < CAPTURE_LOADING_MAX; i++)
		out->healing[i - g->at] = g->list[i].table_id;
	out->n_compared = g->figures.n_read;
	out->n_to_compare = g->figures.n_estimate;
	out->n_differing = g->figures.n_differing;
}
