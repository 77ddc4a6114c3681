/* Requests to plan a point-in-time restore and to confirm its plan. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/reconcile/repair.h"
#include "node/define/define.h"

struct restored_table {
	const Synod__Definition__Table *table;
	ProtobufCBinaryData filter;
};

static void propose_restore(struct admin *admin, struct door_request *request,
			    const struct repair_answer *a,
			    Synod__Command__Repair *body)
{
	body->sync_id = a->sync->id;
	body->author =
		command_text(a->in->author[0] ? a->in->author : "unknown");
	body->time_us = clock_wall_us(&admin->ground->clock);
	admin_do(admin, request, &body->base, "started", NULL);
}

/* -- the plan -------------------------------------------------------------- */
/* As in admin_find_table, the schema and the case may be left out. */
static bool has_table_named(const Synod__Definition__Sync *sync,
			    const char *typed)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const char *name = sync->tables[i]->name;
		const char *dot = strrchr(name, '.');

		if (strcasecmp(name, typed) == 0 ||
		    (dot && strcasecmp(dot + 1, typed) == 0))
			return true;
	}
	return false;
}

/* False here and below: the request was refused. */
static bool find_restored_sync(struct admin *admin,
			       struct door_request *request,
			       struct repair_answer *a)
{
	const Synod__Definition__Definition *d = catalog_definition(a->catalog);
	const char *table = a->in->tables[0];

	if (a->in->sync[0]) {
		a->sync = admin_find_sync(admin, request, a->in->sync);
		return a->sync != NULL;
	}
	for (size_t i = 0; d && i < d->n_syncs; i++) {
		if (!has_table_named(d->syncs[i], table))
			continue;
		if (a->sync) {
			err_set(&a->e, ERR_INVALID,
				"syncs %s and %s both have a table '%.200s'; "
				"choose one with --sync",
				a->sync->name, d->syncs[i]->name, table);
			admin_refuse(request, a->e.code, a->e.text, NULL);
			return false;
		}
		a->sync = d->syncs[i];
	}
	if (!a->sync)
		admin_refuse_unknown(request, "table", table,
				     "synodctl verify status");
	return a->sync != NULL;
}

static int pack_restore_filter(struct repair_answer *a, const char *text,
			       struct restored_table *t)
{
	const struct shown_table shown = viewer_table(
		&a->viewer, NULL, catalog_table(a->catalog, t->table->id));
	Synod__Definition__Side side;

	if (where_compile(text, t->table, a->arena, &side, &a->e))
		return err_wrap(&a->e, t->table->name);
	for (size_t i = 0; i < side.n_where; i++) {
		const char *name = t->table->fields[side.where[i]->field]->name;

		if (!shown_may_select(&shown, side.where[i]))
			return err_set(
				&a->e, ERR_INVALID,
				"column %s of table %s is masked or sensitive; "
				"select the rows by other columns",
				name, t->table->name);
	}
	t->filter.data = arena_alloc(
		a->arena, synod__definition__side__get_packed_size(&side) + 1);
	t->filter.len = synod__definition__side__pack(&side, t->filter.data);
	return 0;
}

static int by_restored_id(const void *a, const void *b)
{
	const uint32_t x = ((const struct restored_table *)a)->table->id;
	const uint32_t y = ((const struct restored_table *)b)->table->id;

	return (x > y) - (x < y);
}

static bool find_restored_tables(struct door_request *request,
				 struct repair_answer *a,
				 Synod__Command__Repair *body)
{
	const Synod__Admin__RepairRequest *in = a->in;
	const size_t n = in->n_tables;
	struct restored_table *list = arena_zero(a->arena, n, sizeof *list);

	for (size_t i = 0; i < n && !a->e.code; i++) {
		list[i].table =
			admin_find_table(a->sync, request, in->tables[i]);
		if (!list[i].table)
			return false;
		if (in->n_where)
			(void)pack_restore_filter(a, in->where[i % in->n_where],
						  &list[i]);
	}
	if (!a->e.code)
		qsort(list, n, sizeof *list, by_restored_id);
	body->table_ids = arena_zero(a->arena, n, sizeof *body->table_ids);
	body->filters = arena_zero(a->arena, n, sizeof *body->filters);
	body->n_table_ids = body->n_filters = n;
	for (size_t i = 0; i < n && !a->e.code; i++) {
		body->table_ids[i] = list[i].table->id;
		body->filters[i] = list[i].filter;
		if (i && list[i].table == list[i - 1].table)
			err_set(&a->e, ERR_INVALID,
				"table %s is named twice; name it once",
				list[i].table->name);
	}
	if (a->e.code)
		admin_refuse(request, a->e.code, a->e.text, NULL);
	return !a->e.code;
}

static void plan_restore(struct admin *admin, struct door_request *request,
			 struct repair_answer *a)
{
	const Synod__Admin__RepairRequest *in = a->in;
	Synod__Command__Repair body;
	const char *why = NULL;
	char where[LEDGER_TEXT_MAX] = "";

	synod__command__repair__init(&body);
	if (in->n_tables == 0 || in->at_us <= 0)
		why = "a restore needs a table and a time; give --table and --at";
	else if (in->n_where > 1 && in->n_where != in->n_tables)
		why = "the number of conditions does not fit the tables; "
		      "give one --where for all tables, or one for each --table";
	else if (in->at_us > clock_wall_us(&admin->ground->clock))
		why = "the time to restore to is in the future; "
		      "check its time zone and this host's clock";
	if (why) {
		admin_refuse(request, ERR_INVALID, why, NULL);
		return;
	}
	if (!find_restored_sync(admin, request, a) ||
	    !find_restored_tables(request, a, &body))
		return;
	for (size_t i = 0; i < in->n_where; i++)
		phrase_add(where, sizeof where, "%s%s", i ? "; " : "",
			   in->where[i]);
	body.at_us = in->at_us;
	body.where = where;
	propose_restore(admin, request, a, &body);
}

/* -- its confirmation ------------------------------------------------------ */
static void read_confirmed(const struct kv *kv, void *ctx)
{
	struct repair_answer *a = ctx;
	struct repair_record r;

	if (restore_check_confirm(kv, a->in->id, &r, &a->e))
		return;
	repair_plan_restore(kv, a, &r, false);
	if (a->n_table_ids == 0)
		err_set(&a->e, ERR_CHANGED,
			"restore %" PRIu64
			" has no rows left to write; see synodctl repair journal %" PRIu64,
			r.id, r.id);
	else if (a->n_unknown && r.is_plan && !a->in->skips_unknown)
		err_set(&a->e, ERR_REFUSED,
			"the change log lacks the past of %" PRIu64
			" row%s; add --skip-unknown to restore the others",
			a->n_unknown, phrase_s(a->n_unknown));
}

void admin_restore(struct admin *admin, struct door_request *request,
		   struct repair_answer *a)
{
	Synod__Command__Repair body;

	if (a->in->action ==
	    SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE_PLAN) {
		plan_restore(admin, request, a);
		return;
	}
	state_read(admin->ground->state, read_confirmed, a);
	if (a->e.code) {
		admin_refuse(request, a->e.code, a->e.text, NULL);
		return;
	}
	synod__command__repair__init(&body);
	body.step = SYNOD__COMMAND__REPAIR__STEP__CONFIRM;
	body.id = a->in->id;
	body.table_ids = a->table_ids;
	body.n_table_ids = a->n_table_ids;
	propose_restore(admin, request, a, &body);
}
