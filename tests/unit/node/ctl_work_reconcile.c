/* The node in memory: verification of the sync `stock`. */
#include <stdio.h>
#include <string.h>

#include "ctl_work_node.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

enum { REQUEST_INDEX = 902 };

Synod__Admin__TableVerification *work_add_verified(struct work *w,
						   const char *table)
{
	struct work_reconcile *r = &w->reconcile;

	if (!w->sync.verification) {
		synod__admin__sync_verification__init(&r->sync);
		r->sync.every_us = INT64_C(6) * 3600 * 1000000;
		work_text(&r->sync.repair, "propose");
		r->sync.share_percent = 5;
		r->sync.state_index = UINT32_MAX;
		r->sync.tables = r->table_list;
		w->sync.verification = &r->sync;
	}
	assert_true(r->sync.n_tables < WORK_VERIFIED);
	Synod__Admin__TableVerification *v = &r->tables[r->sync.n_tables];

	synod__admin__table_verification__init(v);
	work_text(&v->table, table);
	v->result = SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__COMPLETE;
	v->verified_us = WORK_NOW_US - INT64_C(1800) * 1000000;
	v->n_rows = 120;
	r->table_list[r->sync.n_tables++] = v;
	return v;
}

static void file_request(struct work *w, Synod__Admin__Response *response)
{
	static Synod__Admin__DoneResponse done;
	struct work_reconcile *r = &w->reconcile;

	for (size_t i = 0; i < r->sync.n_tables; i++) {
		Synod__Admin__TableVerification *v = &r->tables[i];

		if (r->is_lagging ||
		    (v->obstacle && v->obstacle != WORK_OBSTACLE(OFF)))
			continue;
		v->is_requested = r->is_slow;
		v->answered_index = r->is_slow ? 0 : REQUEST_INDEX;
	}
	r->n_requests++;
	synod__admin__done_response__init(&done);
	r->sync.state_index = r->is_lagging ? 0 : UINT32_MAX;
	done.index = w->overview.decided_index = REQUEST_INDEX;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_DONE;
	response->done = &done;
}

/* Row i has the key id=i. The second one is missing in paris, and has a dead
 * letter; the others differ in `name`. */
static void fill_difference(struct work_reconcile *r, uint32_t i, size_t at)
{
	static char berlin[] = "berlin", paris[] = "paris";
	static char *sides[] = {berlin, paris};
	static char anvil[] = "\"Anvil\"", formula[] = "=1+1";
	static char *values[] = {anvil, formula};
	static Synod__Admin__DifferenceField field, *fields[] = {&field};
	Synod__Admin__Difference *d = &r->rows[at];

	synod__admin__difference_field__init(&field);
	work_text(&field.name, "name");
	field.connections = sides;
	field.values = values;
	field.n_connections = field.n_values = 2;
	synod__admin__difference__init(d);
	(void)snprintf(r->keys[at], sizeof r->keys[at], "id=%u", i);
	d->key = r->keys[at];
	d->id = (ProtobufCBinaryData){strlen(d->key), (uint8_t *)d->key};
	work_text(&d->kind, i == 1 ? "missing" : "changed");
	d->having = sides;
	d->n_having = i == 1 ? 1 : 2;
	d->lacking = d->differing = &sides[1];
	d->n_lacking = i == 1;
	d->n_differing = d->n_fields = i != 1;
	d->fields = fields;
	d->letter = i == 1 ? 17 : 0;
	r->row_list[at] = d;
}

static void fill_page(struct work_reconcile *r,
		      const Synod__Admin__ReconcileRequest *in)
{
	const uint64_t n = r->tables[0].n_changed + r->tables[0].n_missing;

	r->cursor = 0;
	if (in->cursor.len)
		memcpy(&r->cursor, in->cursor.data, sizeof r->cursor);
	synod__admin__reconcile_response__init(&r->page);
	r->page.rows = r->row_list;
	for (; r->cursor < n && r->page.n_rows < in->limit &&
	       r->page.n_rows < WORK_DIFFERENCES;
	     r->cursor++)
		fill_difference(r, r->cursor, r->page.n_rows++);
	if (r->cursor < n)
		r->page.cursor = (ProtobufCBinaryData){sizeof r->cursor,
						       (uint8_t *)&r->cursor};
	r->page.id = !in->without_values;
}

void work_answer_reconcile(struct work *w,
			   const Synod__Admin__ReconcileRequest *in,
			   Synod__Admin__Response *response)
{
	struct work_reconcile *r = &w->reconcile;

	if (in->action == SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN) {
		file_request(w, response);
		return;
	}
	if (in->action == SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__REPORT) {
		fill_page(r, in);
	} else {
		r->page.is_done = true;
		r->page.n_rows = r->is_equal_now ? 0 : r->page.n_rows;
	}
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_RECONCILE;
	response->reconcile = &r->page;
}

/* The first table, with its first difference. */
void work_answer_diff(struct work *w, Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__DiffResponse body;
	static _Thread_local Synod__Admin__DiffTable table, *tables[1];
	static _Thread_local Synod__Admin__DiffRow row, *rows[1];
	static _Thread_local Synod__Admin__ShadowTable shadow;
	static _Thread_local Synod__Admin__ShadowRefusal refusal, *refusals[1];

	synod__admin__shadow_table__init(&shadow);
	synod__admin__shadow_refusal__init(refusals[0] = &refusal);
	shadow.refusals = refusals;
	shadow.n_refusals = 1;
	synod__admin__diff_response__init(&body);
	synod__admin__diff_table__init(tables[0] = &table);
	synod__admin__diff_row__init(rows[0] = &row);
	fill_difference(&w->reconcile, 0, 0);
	row.difference = w->reconcile.row_list[0];
	table.state = &w->reconcile.tables[0];
	table.shadow = &shadow;
	body.is_done = true;
	body.rows = rows;
	body.tables = tables;
	body.n_rows = body.n_tables = 1;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_DIFF;
	response->diff = &body;
}

/* One row of paris is to be updated, and every repair has done that. */
void work_answer_repair(struct work *w, const Synod__Admin__RepairRequest *in,
			Synod__Admin__Response *response)
{
	static char before[] = "qty=9", after[] = "qty=7";
	static char *befores[] = {before}, *afters[] = {after};
	static Synod__Admin__RepairPlanLine line, *lines[] = {&line};
	static Synod__Admin__RepairInfo info, *infos[] = {&info};
	static Synod__Admin__RepairRowInfo row, *rows[] = {&row};
	static Synod__Admin__RepairResponse body;

	if (in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__START ||
	    in->action == SYNOD__ADMIN__REPAIR_REQUEST__ACTION__UNDO ||
	    in->action >= SYNOD__ADMIN__REPAIR_REQUEST__ACTION__RESTORE_PLAN) {
		file_request(w, response);
		return;
	}
	synod__admin__repair_plan_line__init(&line);
	synod__admin__repair_info__init(&info);
	synod__admin__repair_row_info__init(&row);
	synod__admin__repair_response__init(&body);
	work_text(&line.table, "items");
	work_text(&line.connection, "paris");
	line.n_updates = info.n_updated = 1;
	info.id = in->id;
	if (in->wants_plan) {
		work_text(&info.sync, "stock");
		info.is_plan = true;
		info.at_us = info.earliest_us = WORK_NOW_US;
	}
	row.before = befores;
	row.after = afters;
	row.n_before = row.n_after = body.n_lines = body.n_repairs = 1;
	body.lines = lines;
	body.repairs = infos;
	body.rows = rows;
	body.n_rows = in->limit && !in->only_skipped && !in->only_unrestored;
	body.plan = body.applied_index = REQUEST_INDEX;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_REPAIR;
	response->repair = &body;
}

void work_answer_erase(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__EraseResponse body;
	static _Thread_local Synod__Admin__EraseItem item, *items[1];
	static _Thread_local Synod__Admin__EraseTable table, *tables[1];
	static _Thread_local Synod__Admin__ErasureInfo info, *infos[1];

	synod__admin__erase_response__init(&body);
	synod__admin__erase_item__init(items[0] = &item);
	synod__admin__erase_table__init(tables[0] = &table);
	synod__admin__erasure_info__init(infos[0] = &info);
	body.is_done = true;
	body.items = items;
	body.tables = body.kept_tables = tables;
	body.erasures = infos;
	body.n_items = body.n_tables = body.n_kept_tables = body.n_erasures = 1;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_ERASE;
	response->erase = &body;
}

void work_answer_wait(const Synod__Admin__WaitRequest *in,
		      Synod__Admin__Response *response)
{
	static Synod__Admin__WaitResponse ready;
	static Synod__Admin__DoneResponse done;

	synod__admin__wait_response__init(&ready);
	synod__admin__done_response__init(&done);
	ready.index = done.index = 1;
	codec_wrap(&response->base, in->action ? &done.base : &ready.base);
}

void work_answer_link(const Synod__Admin__LinkRequest *in,
		      Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__LinkResponse body;
	static _Thread_local Synod__Admin__LinkCounts table, *tables[1];
	static _Thread_local Synod__Admin__LinkLine line, *lines[1];

	synod__admin__link_response__init(&body);
	synod__admin__link_counts__init(tables[0] = &table);
	synod__admin__link_line__init(lines[0] = &line);
	body.is_done = true;
	body.counts = tables;
	body.lines = lines;
	body.n_counts = body.n_lines =
		in->action == SYNOD__ADMIN__LINK_REQUEST__ACTION__REPORT;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_LINK;
	response->link = &body;
}
