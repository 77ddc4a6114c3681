/* What must hold of the API, beside that it ends equal to the databases: no row
 * has two records (api.c looks at each create, too); in the end nothing is
 * asked but listings, and the connector state has no work left; and what a
 * person wrote is in the log, if we wrote over it. The rules for databases that
 * an API cannot keep are checked too, and counted as excuses. */
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/storage/connector_state.h"
#include "connectors/common/adapter/adapter.h"
#include "connectors/common/adapter/id_map.h"
#include "tests/sim/product/api.h"

/* Longer than a lease, the lag of a listing and its second together. */
enum { QUIET_US = 3500 * 1000 };

static bool has_letter(const struct kv *kv, uint8_t letter)
{
	struct value_buf key = {0}, value = {0};

	value_buf_put(&key, &letter, 1);
	const bool has = connector_state_seek(kv, API_SIDE, &key, &value) &&
			 key.data[0] == letter;

	value_buf_free(&key);
	value_buf_free(&value);
	return has;
}

const char *api_judge_open(struct world *w)
{
	const struct api *a = w->api;
	const struct kv *kv = &w->members[1].kv;
	const struct catalog *catalog = w->members[1].control.catalog;

	if (w->now_us < a->busy_us + QUIET_US + a->tables[0].compare_us)
		return "the API is asked for more than listings";
	for (uint32_t id = 1; catalog && id <= WORLD_IDS; id++) {
		const struct catalog_table *t = catalog_table(catalog, id);

		if (t && t->is_current && t->is_two_way &&
		    !adapter_has_loaded(ledger_position(kv, API_SIDE), id))
			return "the API is not loaded";
	}
	if (has_letter(kv, PREFIX_WRITE_AHEAD))
		return "a write-ahead record remains";
	return has_letter(kv, PREFIX_DUE) ? "a record is still due" : NULL;
}

/* -- records as rows ------------------------------------------------------- */
static void lay_down(struct world *w, const struct id_map *entries,
		     const struct api_version *v)
{
	struct map *rows = w->dbs[API_SIDE].tables[v->table_id];
	const struct value id = {
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = v->id};
	struct id_map_entry entry;
	struct bytes there;

	if (!id_map_by_id(entries, adapter_key_pack(&id, &w->arena), &entry)) {
		world_bad(w, "table %u: the register lacks record %lld",
			  v->table_id, (long long)v->id);
		return;
	}
	const int64_t key =
		adapter_key_value(entry.key, VALUE_INT64, &w->arena).i64;

	if (v->has_key ? v->key != key
		       : entries->table->key != SERVICE_KEY_MARK)
		world_bad(w, "table %u: record %lld does not carry key %lld",
			  v->table_id, (long long)v->id, (long long)key);
	if (map_get(rows, database_key(w, key), &there))
		world_bad(w, "twin: table %u has key %lld twice", v->table_id,
			  (long long)key);
	map_put(rows, database_key(w, key), database_values(w, key, &v->image));
}

static void lay_down_table(struct world *w, struct state_view *view,
			   uint32_t table_id)
{
	const struct service_table *t = &w->api->tables[table_id - 1];
	const struct id_map entries = {.view = view,
				       .table = t,
				       .number = state_key_table(t->name),
				       .arena = &w->arena};

	for (int64_t id = 0; id < w->api->n_ids[table_id]; id++) {
		const struct api_version *v = api_record(w, table_id, id, 0);

		if (v && !v->is_deleted)
			lay_down(w, &entries, v);
	}
}

/* -- nothing goes in silence ----------------------------------------------- */
static void note_change(bool *is_told, const struct change *c)
{
	struct image image;

	if (c->n_values && database_image(c->values, &image))
		is_told[image.uid] = true;
}

static void note_replaced(bool *is_told, const struct kv *kv)
{
	struct repair_record entry = {0};
	struct change c;

	while (repair_journal_next(kv, entry.id, &entry))
		for (struct repair_row row = {.repair_id = entry.id};
		     repair_journal_next_row(kv, &row);)
			if (change_decode(row.before, &c) == 0)
				note_change(is_told, &c);
}

/* By uid: in a batch of the API's capture, in a difference, or in the repair
 * journal. */
static bool *find_told(struct world *w)
{
	bool *is_told = arena_zero(&w->arena, w->next_uid + 1, sizeof *is_told);
	struct ledger_conflict x;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	for (size_t i = 1; i <= w->n_log; i++) {
		const Synod__Command__Batch *b = &w->log[i].view.batch;

		if (w->log[i].view.kind != COMMAND_BATCH ||
		    w->log[i].is_refused || b->task_id != API_SIDE)
			continue;
		change_reader_init(
			&r, (struct bytes){b->changes.data, b->changes.len});
		while (change_next_txn(&r, &txn) > 0)
			while (change_next(&r, &c) > 0)
				note_change(is_told, &c);
	}
	for (uint64_t id = 1; ledger_next_conflict(&w->members[1].kv, id, &x);
	     id = x.id + 1) {
		if (change_decode(x.a.change, &c) == 0)
			note_change(is_told, &c);
		if (change_decode(x.b.change, &c) == 0)
			note_change(is_told, &c);
	}
	note_replaced(is_told, &w->members[1].kv);
	return is_told;
}

static void judge_told(struct world *w)
{
	const struct api *a = w->api;
	const bool *is_told = find_told(w);

	for (size_t i = 1; i <= a->n_versions; i++) {
		if (!a->versions[i].is_overwrite)
			continue;
		const struct api_version *v =
			&a->versions[a->versions[i].before];

		if (!v->is_theirs || is_told[v->image.uid])
			continue;
		if (a->versions[i].is_blind)
			excuse_use(w, EXCUSE_API_LATE_WRITE, v->table_id,
				   v->key);
		else
			world_bad(w,
				  "silence: table %u record %lld had uid %llu, "
				  "which the log has not",
				  v->table_id, (long long)v->id,
				  (unsigned long long)v->image.uid);
	}
}

/* -- whole transactions, written once ---------------------------------------
 */
static void judge_writes(struct world *w)
{
	const struct api *a = w->api;
	bool *is_written =
		arena_zero(&w->arena, w->next_uid + 1, sizeof *is_written);
	int64_t sum = 0;

	for (size_t i = 1; i <= a->n_versions; i++) {
		const struct api_version *v = &a->versions[i];
		const struct api_version *was =
			v->before && !a->versions[v->before].is_deleted
				? &a->versions[v->before]
				: NULL;

		if (v->is_theirs || v->is_deleted || (was && !v->is_overwrite))
			continue;
		if (is_written[v->image.uid])
			excuse_use(w, EXCUSE_API_REWRITE, v->table_id, v->key);
		is_written[v->image.uid] = true;
		if (v->table_id != TABLE_BANK)
			continue;
		sum += v->image.amount - (was ? was->image.amount : 0);
		if (sum != (int64_t)BANK_ACCOUNTS * BANK_EACH)
			excuse_use(w, EXCUSE_API_PARTIAL, TABLE_BANK, v->key);
	}
}

void api_judge_end(struct world *w)
{
	const struct member *m = &w->members[1];
	const struct connector_target target = {
		.connection = catalog_connection(m->control.catalog, API_SIDE),
		.node = &m->node};
	struct state_view view;

	state_view_init(&view, &target);
	for (uint32_t id = 1; id <= WORLD_TABLES; id++)
		lay_down_table(w, &view, id);
	state_view_clear(&view);
	judge_told(w);
	judge_writes(w);
}
