/* Behind a gap. The source cannot go on where we stood, so it goes on from now,
 * and its tables heal: what differs from the other sides is found (heal.h), and
 * given to the connector, which looks the rows up at one point of its stream.
 * That they heal stands in the position: another owner begins the comparison
 * anew, and nothing more is kept of it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/ledger_elder.h"
#include "node/task/capture_inner.h"
#include "node/task/heal.h"

struct capture_gap {
	struct capture_healing *list; /* tables that are left */
	size_t n, at;
	struct heal *heal; /* of the one at hand; NULL: not begun */
	struct compare_figures figures;
	uint64_t n_given; /* rows of all tables */
	uint64_t begun_index;
	int64_t begun_us, due_us;
	bool is_elder; /* of the one at hand */
	bool is_told;  /* what stands in its way */
	/* What was on its way to any of the tables has arrived, or will have
	 * when the one at hand is healed. */
	bool is_settled, settles_all;
};

enum { GAP_RETRY_US = 5 * 1000 * 1000, GAP_LOOK_US = 50 * 1000 };

bool capture_gap_heals(const struct capture *c)
{
	return c->spec->connector->capture_leave_gap && c->ports->connector &&
	       c->spec->scratch;
}

static const char *name_of(const struct capture *c)
{
	const Synod__Definition__Connection *k = catalog_connection(
		c->spec->catalog, task_connection(c->spec->id));

	return k ? k->name : "";
}

static void tell(const struct capture *c, const char *type, const char *text,
		 uint64_t n_rows)
{
	const struct err_subject about = {.n_rows = n_rows};

	if (c->ports->event)
		c->ports->event(c->ports->ctx, type, text, &about);
}

static void count(const struct capture *c, enum task_count_kind kind,
		  uint64_t n)
{
	c->ports->count(c->ports->ctx,
			&(struct task_count){.kind = kind, .n = n});
}

void capture_gap_met(struct capture *c, const struct err *e)
{
	char text[TASK_TEXT_MAX];

	snprintf(text, sizeof text, "%s: %.*s", name_of(c), TASK_TEXT_MAX - 80,
		 e->text);
	tell(c, "gap_found", text, 0);
	count(c, TASK_COUNT_GAP, 1);
}

int capture_gap_leave(struct capture *c, struct err *e)
{
	struct value_buf to = {0};
	bool is_restore = false;
	char text[TASK_TEXT_MAX];

	int rc = c->spec->connector->capture_leave_gap(
		c->handle, capture_span(&c->tail), &to, &is_restore, e);
	if (rc == 0) {
		capture_batch_reset(c, &to);
		snprintf(
			text, sizeof text,
			"%s: it goes on from now; its tables are compared with "
			"the other sides, and %s",
			name_of(c),
			is_restore ? "where they differ the others win: it is "
				     "an older or another system than before"
				   : "where they differ it wins over what "
				     "nobody changed since");
		tell(c, "gap_left", text, 0);
	}
	value_buf_free(&to);
	return rc;
}

/* -- tables, one after the other --------------------------------------------
 */
void capture_gap_begin(struct capture *c)
{
	const struct connector *k = c->spec->connector;
	size_t max = c->tables.n;

	capture_gap_end(c);
	if (!k->capture_healing || !capture_gap_heals(c))
		return;
	struct capture_healing *list = mem_zero(max + 1, sizeof *list);
	size_t n = k->capture_healing(c->handle, list, max);
	if (n == 0) {
		free(list);
		return;
	}
	c->gap = mem_zero(1, sizeof *c->gap);
	*c->gap = (struct capture_gap){.list = list,
				       .n = n,
				       .begun_index =
					       c->ports->decided(c->ports->ctx),
				       .begun_us = capture_now(c)};
}

void capture_gap_end(struct capture *c)
{
	if (!c->gap)
		return;
	heal_end(c->gap->heal);
	free(c->gap->list);
	free(c->gap);
	c->gap = NULL;
}

static void report(struct capture *c, const struct err *e)
{
	c->ports->report(c->ports->ctx, TASK_RUNNING, e,
			 e ? "synodctl sync show tells how far it is" : NULL);
}

static const struct connector_table *table_at_hand(const struct capture *c)
{
	return task_tables_find(&c->tables, c->gap->list[c->gap->at].table_id);
}

/* It goes on without: what stands in its way is told, and tried again. */
static void put_off(struct capture *c, const struct err *e)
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
	report(c, &told);
}

bool capture_is_loaded(const struct capture *c, const struct connector_table *t)
{
	uint64_t index;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];

		if (side->is_source &&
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
			    task_tables_find(&c->tables, g->list[i].table_id)))
			return false;
	return true;
}

struct elder {
	uint32_t table_id, connection_id;
};

static void read_elder(const struct kv *kv, void *arg)
{
	struct elder *x = arg;

	x->connection_id = ledger_elder_of(kv, x->table_id);
}

static const struct connector *connector_of(const struct capture *c,
					    const Synod__Definition__Side *side)
{
	return c->ports->connector(
		c->ports->ctx,
		catalog_connection(c->spec->catalog, side->connection_id)
			->type);
}

/* Is it another side than ours, which has yet to heal the table? */
static bool owes(const struct capture *c, uint32_t table_id,
		 const Synod__Definition__Side *side)
{
	const struct connector *k = connector_of(c, side);
	uint32_t task_id = task_capture_id(side->connection_id);
	struct value_buf position = {0};

	if (task_id == c->spec->id || !k || !k->capture_owes)
		return false;
	c->ports->position(c->ports->ctx, task_id, &position);
	bool is_owed =
		k->capture_owes(capture_span(&position), table_id, side->load);
	value_buf_free(&position);
	return is_owed;
}

/* Has another side to heal it first (ledger_elder.h)? */
static bool has_elder(struct capture *c, uint32_t table_id)
{
	const struct task_ports *p = c->ports;
	struct elder x = {.table_id = table_id};

	/* The state may not know yet. */
	if (p->state && p->state(p->ctx, read_elder, &x) < c->gap->begun_index)
		return true;
	const Synod__Definition__Side *side = catalog_side(
		catalog_table(c->spec->catalog, table_id), x.connection_id);
	c->gap->is_elder = x.connection_id == task_connection(c->spec->id);
	if (!side || c->gap->is_elder)
		return false;
	c->gap->is_settled = false; /* what it tells has to arrive */
	return owes(c, table_id, side);
}

/* It goes behind the others, for one of which its elder may wait in turn. */
static void give_way(struct capture *c)
{
	struct capture_gap *g = c->gap;
	const struct capture_healing table = g->list[g->at];

	memmove(&g->list[g->at], &g->list[g->at + 1],
		(g->n - g->at - 1) * sizeof table);
	g->list[g->n - 1] = table;
	g->due_us = capture_now(c) + GAP_LOOK_US;
}

static void begin_table(struct capture *c)
{
	struct capture_gap *g = c->gap;
	const struct connector_table *t = table_at_hand(c);
	struct err e = {0};

	if (capture_now(c) < g->due_us)
		return;
	if (!capture_is_loaded(c, t)) {
		g->due_us = capture_now(c) + GAP_LOOK_US;
		return;
	}
	if (has_elder(c, t->table->id)) {
		give_way(c);
		return;
	}
	g->settles_all = g->is_settled || are_all_loaded(c);
	const struct heal_plan plan = {
		.spec = c->spec,
		.ports = c->ports,
		.first = {.table = t,
			  .is_settled = g->is_settled,
			  .is_parted = t->is_two_way &&
				       (!g->is_elder || c->was_whole) &&
				       !g->list[g->at].is_restore}};
	if (heal_begin(&plan, &g->heal, &e)) {
		put_off(c, &e);
		return;
	}
	g->is_told = false;
	err_set(&e, ERR_GAP,
		"behind a gap: table %s is compared with the other sides",
		t->side->table);
	report(c, &e);
}

static void all_healed(struct capture *c)
{
	const struct capture_gap *g = c->gap;
	char text[TASK_TEXT_MAX];

	snprintf(text, sizeof text,
		 "%s: %zu tables agree with the other sides; %" PRIu64
		 " rows were told again, in %" PRId64 " ms",
		 name_of(c), g->n, g->n_given,
		 (capture_now(c) - g->begun_us) / 1000);
	tell(c, "gap_healed", text, g->n_given);
	count(c, TASK_COUNT_AGREED, g->n);
	report(c, NULL);
	capture_gap_end(c);
}

static int end_table(struct capture *c, struct err *e)
{
	struct capture_gap *g = c->gap;
	const struct capture_probe probe = {.table_id = g->list[g->at].table_id,
					    .is_last = true};

	int rc = c->spec->connector->capture_probe(c->handle, &probe, e);
	if (rc)
		return rc == ERR_BUSY ? 0 : rc;
	heal_end(g->heal);
	g->heal = NULL;
	g->is_settled = g->settles_all;
	g->figures = (struct compare_figures){0};
	if (++g->at == g->n)
		all_healed(c);
	return 0;
}

static int give(struct capture *c, const struct heal_look *look, struct err *e)
{
	struct capture_gap *g = c->gap;
	const struct capture_probe probe = {.table_id = g->list[g->at].table_id,
					    .keys = look->keys,
					    .n = look->n};

	int rc = c->spec->connector->capture_probe(c->handle, &probe, e);
	if (rc)
		return rc == ERR_BUSY ? 0 : rc;
	g->n_given += look->n;
	count(c, TASK_COUNT_HEALED, look->n);
	heal_taken(g->heal);
	return 0;
}

/* Rows that are missing here were deleted in our gap, unless another side has
 * a gap, too: they may have come in that one, and it will tell them. */
static int give_missing(struct capture *c, const struct heal_look *look,
			struct err *e)
{
	const Synod__Definition__Table *t = table_at_hand(c)->table;
	int64_t waited_ms = (capture_now(c) - c->gap->begun_us) / 1000;
	bool is_known = true;

	for (size_t i = 0; i < t->n_sides; i++) {
		const struct connector *k = connector_of(c, t->sides[i]);
		if (owes(c, t->id, t->sides[i])) {
			heal_taken(c->gap->heal);
			return 0;
		}
		if (k &&
		    t->sides[i]->connection_id != task_connection(c->spec->id))
			is_known &= waited_ms >= k->gap_unnoticed_ms;
	}
	return is_known ? give(c, look, e) : 0;
}

int capture_gap_step(struct capture *c, struct err *e)
{
	struct capture_gap *g = c->gap;
	struct heal_look look;

	c->was_whole |= !g;
	if (!g)
		return 0;
	if (!g->heal) {
		begin_table(c);
		return 0;
	}
	heal_look(g->heal, &look);
	g->figures = look.figures;
	if (look.problem.code && !g->is_told)
		put_off(c, &look.problem);
	if (look.n)
		return look.are_missing ? give_missing(c, &look, e)
					: give(c, &look, e);
	return look.is_done ? end_table(c, e) : 0;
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
