#include "node/admin/overview/overview.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/definitions/topology.h"
#include "connectors/common/value/raw_value.h"
#include "node/admin/dlq_held.h"

char *overview_text(struct overview_builder *o, const char *fmt, ...)
{
	char buf[1024];
	va_list args;

	va_start(args, fmt);
	vsnprintf(buf, sizeof(buf), fmt, args);
	va_end(args);
	return arena_strdup(o->arena, buf);
}

void *overview_list(struct overview_builder *o, size_t n, size_t size)
{
	size_t bytes = (n + 1) * size;
	void *p = arena_alloc(o->arena, bytes);

	memset(p, 0, bytes);
	return p;
}

/* -- what the ledger knows ------------------------------------------------- */
/* Enough for a screen; beyond it the counts are estimated. */
enum { COUNT_MAX = LIMIT_LETTERS_COUNTED, SAMPLE_SIZE = 1000 };

static size_t place_of_sync(const struct overview_builder *o, uint32_t sync_id)
{
	size_t i = 0;

	while (o->all && i < o->all->n_syncs && o->all->syncs[i]->id != sync_id)
		i++;
	return i;
}

/* A file or a message that could not be read has its place for a key, and its
 * text begins with that. The rest of the text may quote values, and stays out.
 */
static void take_place(struct overview_builder *o,
		       const struct ledger_letter *l, size_t at)
{
	struct change c;
	struct value key;

	if (change_op_of(l->change) != CHANGE_UNREAD ||
	    change_decode(l->change, &c) ||
	    change_key_values(c.key, &key, 1) != 1 || key.state != VALUE_SET ||
	    key.type != VALUE_TEXT || key.bytes.len >= strlen(l->text) ||
	    memcmp(l->text, key.bytes.data, key.bytes.len) != 0 ||
	    l->text[key.bytes.len] != ':')
		return;
	o->unread_places[at] = arena_text(o->arena, l->text, key.bytes.len);
}

static bool has_bad_text(const struct ledger_letter *l)
{
	struct change c;
	bool has = false;

	if (l->code != ERR_DATA || change_decode(l->change, &c) ||
	    c.op == CHANGE_UNREAD || c.n_values == 0)
		return false;
	struct value *values = mem_zero(c.n_values, sizeof *values);

	if (change_values(&c, values) >= 0)
		for (size_t i = 0; i < c.n_values; i++)
			has |= raw_value_is_bad_text(&values[i]);
	free(values);
	return has;
}

static size_t place_of_letter(const struct overview_builder *o,
			      const struct ledger_letter *l)
{
	const struct catalog_table *t =
		catalog_table(o->view->catalog, l->table_id);

	return t ? place_of_sync(o, t->sync->id) : o->all->n_syncs;
}

/* Divides the n dead letters from this ID on among the syncs, as a sample of
 * them is divided. */
static void estimate_letters(const struct kv *kv, struct overview_builder *o,
			     uint64_t from, uint64_t n)
{
	struct ledger_letter *l = arena_alloc(o->arena, sizeof(*l));
	uint64_t **counts = overview_list(o, COUNT_MAX, sizeof *counts);
	const int64_t now_us = clock_wall_us(&o->admin->ground->clock);
	size_t n_sampled = 0;

	for (; n_sampled < COUNT_MAX && ledger_next_letter(kv, from, l);
	     from = l->id + 1 + n / SAMPLE_SIZE)
		counts[n_sampled++] =
			(ledger_letter_waits(kv, l, now_us) ? o->waiting
							    : o->letters) +
			place_of_letter(o, l);
	for (size_t i = 0; i < n_sampled; i++)
		*counts[i] += n / n_sampled + (i < n % n_sampled);
}

/* Rows that wait for others are no work for a person. */
static void count_letters(const struct kv *kv, struct overview_builder *o,
			  uint64_t n)
{
	struct ledger_letter *l = arena_alloc(o->arena, sizeof(*l));
	int64_t now_us = clock_wall_us(&o->admin->ground->clock);
	bool is_one = o->all->n_syncs == 1;
	uint64_t from = 1;

	for (int i = 0; i < COUNT_MAX && n && ledger_next_letter(kv, from, l);
	     i++, n--) {
		const size_t at = place_of_letter(o, l);
		const bool waits = ledger_letter_waits(kv, l, now_us);

		from = l->id + 1;
		(waits ? o->waiting : o->letters)[is_one ? 0 : at]++;
		o->unread[at] += change_op_of(l->change) == CHANGE_UNREAD;
		o->bad_texts[at] += !waits && has_bad_text(l);
		o->held[at * HELD__N + letter_held_kind(kv, l)]++;
		take_place(o, l, at);
	}
	if (n)
		estimate_letters(kv, o, from, n);
}

static void make_counts(struct overview_builder *o)
{
	size_t n_syncs = o->all ? o->all->n_syncs : 0;

	o->conflicts = overview_list(o, n_syncs + 1, sizeof(uint64_t));
	o->conflicts_open = overview_list(o, n_syncs + 1, sizeof(uint64_t));
	o->letters = overview_list(o, n_syncs + 1, sizeof(uint64_t));
	o->unread = overview_list(o, n_syncs + 1, sizeof(uint64_t));
	o->bad_texts = overview_list(o, n_syncs + 1, sizeof(uint64_t));
	o->held = overview_list(o, (n_syncs + 1) * HELD__N, sizeof(uint64_t));
	o->unread_places = overview_list(o, n_syncs + 1, sizeof(char *));
	o->waiting = overview_list(o, n_syncs + 1, sizeof(uint64_t));
}

static void count_only_letters(const struct kv *kv, void *ctx)
{
	struct ledger_figures figures;

	ledger_figures(kv, &figures);
	count_letters(kv, ctx, figures.n_letters);
}

void overview_count_letters(struct overview_builder *o)
{
	make_counts(o);
	state_read(o->admin->ground->state, count_only_letters, o);
}

static void count_if_open(struct overview_builder *o,
			  const struct ledger_conflict *c)
{
	struct conflict_counts *x = &o->admin->conflict_counts;

	if (!conflict_is_open(c->state))
		return;
	if (x->n_open++ == 0)
		x->first_open_id = c->id;
	x->syncs[place_of_sync(o, c->sync_id)].n_open++;
}

/* No conflict is opened again, so the ledger's total shows whether any has been
 * resolved since the last call. */
static void count_conflicts(const struct kv *kv, struct overview_builder *o,
			    uint64_t n_open)
{
	struct conflict_counts *x = &o->admin->conflict_counts;
	struct ledger_conflict *c = arena_alloc(o->arena, sizeof(*c));
	const uint32_t revision = catalog_revision(o->view->catalog);

	if (!x->syncs || x->revision != revision) {
		free(x->syncs);
		*x = (struct conflict_counts){.revision = revision};
		x->syncs = mem_zero(o->all->n_syncs + 1, sizeof *x->syncs);
	}
	while (ledger_next_conflict(kv, x->last_id + 1, c)) {
		x->last_id = c->id;
		x->syncs[place_of_sync(o, c->sync_id)].n++;
		count_if_open(o, c);
	}
	if (x->n_open == n_open)
		return;
	x->n_open = 0;
	for (size_t i = 0; i <= o->all->n_syncs; i++)
		x->syncs[i].n_open = 0;
	for (uint64_t from = x->first_open_id;
	     x->n_open < n_open && ledger_next_conflict(kv, from, c);
	     from = c->id + 1)
		count_if_open(o, c);
}

static void count_ledger(const struct kv *kv, void *ctx)
{
	struct overview_builder *o = ctx;
	const struct conflict_counts *x = &o->admin->conflict_counts;
	struct ledger_figures figures;

	ledger_figures(kv, &figures);
	revision_read(kv, catalog_revision(o->view->catalog), &o->revision);
	if (!o->all)
		return;
	count_letters(kv, o, figures.n_letters);
	count_conflicts(kv, o, figures.n_conflicts_open);
	for (size_t i = 0; i < o->all->n_syncs; i++) {
		o->conflicts[i] = x->syncs[i].n;
		o->conflicts_open[i] = x->syncs[i].n_open;
	}
	if (o->all->n_syncs != 1)
		return;
	o->unread[0] = figures.n_unread;
	/* The total includes those that the journal has dropped. */
	if (o->conflicts[0] >= LIMIT_CONFLICTS)
		o->conflicts[0] = figures.n_conflicts;
}

/* -- the answer ------------------------------------------------------------ */
static void list_consumers(struct overview_builder *o,
			   const Synod__Admin__OverviewResponse *body)
{
	const struct topology *g = catalog_topology(o->view->catalog);

	for (size_t i = 0; i < body->n_tasks; i++) {
		Synod__Admin__TaskInfo *t = body->tasks[i];

		for (uint32_t id = topology_next_consumer(g, t->id, 0); id;
		     id = topology_next_consumer(g, t->id, id)) {
			t->consumer_ids =
				arena_widen(o->arena, t->consumer_ids,
					    t->n_consumer_ids, 1, sizeof id);
			t->consumer_ids[t->n_consumer_ids++] = id;
		}
	}
}

static void fill_all(struct overview_builder *o,
		     Synod__Admin__OverviewResponse *body, const char *only)
{
	const struct tasks *tasks = &o->view->tasks;
	size_t n_syncs = o->all ? o->all->n_syncs : 0;
	size_t n_connections = o->all ? o->all->n_connections : 0;

	body->syncs = overview_list(o, n_syncs, sizeof(body->syncs[0]));
	for (size_t i = 0; i < n_syncs; i++) {
		if (!only[0] || strcmp(only, o->all->syncs[i]->name) == 0)
			body->syncs[body->n_syncs++] = overview_sync_info(o, i);
	}
	body->tasks = overview_list(o, tasks->n, sizeof(body->tasks[0]));
	for (size_t i = 0; i < tasks->n; i++)
		body->tasks[body->n_tasks++] =
			overview_task_info(o, &tasks->list[i]);
	if (n_syncs > 1)
		list_consumers(o, body);
	body->connections =
		overview_list(o, n_connections, sizeof(body->connections[0]));
	for (size_t i = 0; i < n_connections; i++)
		body->connections[body->n_connections++] =
			overview_connection_info(o, o->all->connections[i]);
	body->drained = overview_list(o, tasks->n_drained, sizeof(char *));
	for (size_t i = 0; i < tasks->n_drained; i++)
		body->drained[body->n_drained++] = command_text(members_name(
			&o->admin->ground->members, tasks->drained[i]));
	body->retention = overview_retention(o);
	body->revision = catalog_revision(o->view->catalog);
	body->level = o->admin->ground->members.level;
	body->revision_author = o->revision.author;
	body->revision_time_us = o->revision.time_us;
	body->decided_index =
		atomic_load(&o->admin->ground->machine.decided.index);
}

static void admin_overview(struct admin *admin, struct door_request *request,
			   const Synod__Admin__Request *asked)
{
	const Synod__Admin__OverviewRequest *in = asked->overview;
	Synod__Admin__OverviewResponse body;
	struct overview_builder o = {.admin = admin, .arena = &admin->arena};

	synod__admin__overview_response__init(&body);
	if (in->sync[0] && !admin_find_sync(admin, request, in->sync))
		return;
	o.view = decided_view(&admin->ground->machine.decided);
	o.all = catalog_definition(o.view->catalog);
	make_counts(&o);
	state_read(admin->ground->state, count_ledger, &o);
	fill_all(&o, &body, in->sync);
	admin_reply(request, &body.base);
	view_unref(o.view);
}

const struct request_type request_overview = {
	.body = SYNOD__ADMIN__REQUEST__BODY_OVERVIEW,
	.handle = admin_overview,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE, .fields = "sync"}},
};
