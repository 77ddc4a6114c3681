#include "backfill_model.h"

#include <string.h>

#include "cluster/core/control/key.h"
#include "cluster/core/delivery/outcome.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "commands.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

struct backfill_model m;

Synod__Definition__Table *table(void)
{
	return m.rig.pair->tables[0];
}

static struct bytes key_of(int key)
{
	const struct value v = int_value(key);

	m.key.len = 0;
	value_write(&m.key, &v);
	return value_buf_view(&m.key);
}

void revise(void)
{
	Synod__Definition__Definition *was = m.definition;
	struct catalog *before = m.rig.catalog;
	struct blob *packed = declare_pack(&m.rig.declare);

	m.definition = synod__definition__definition__unpack(NULL, packed->len,
							     packed->data);
	m.rig.catalog = catalog_of(m.definition);
	rig_tidy(&m.rig);
	const struct ledger_world w = rig_world(&m.rig);

	ledger_backfill_follow(&w, before);
	catalog_free(before);
	synod__definition__definition__free_unpacked(was, NULL);
	blob_unref(packed);
}

void begin_model(bool has_before)
{
	memset(&m, 0, sizeof m);
	m.has_before = has_before;
	rig_init(&m.rig, N_SIDES);
	table()->fields[VISITS]->policy =
		new_policy(&m.rig, SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	for (size_t i = 0; i < N_SIDES; i++)
		table()->sides[i]->tells_before = has_before;
	rig_start(&m.rig);
	revise();
	for (uint32_t id = 1; id <= N_SIDES; id++) {
		m.sides[id].applied = m.rig.index;
		for (int key = 0; key < N_ROWS; key++)
			m.sides[id].rows[key] = (struct record){true, {key}};
	}
}

void end_model(void)
{
	rig_free(&m.rig);
	synod__definition__definition__free_unpacked(m.definition, NULL);
	value_buf_free(&m.key);
}

/* -- a database ------------------------------------------------------------ */
static struct change_writer *next_txn(uint32_t id)
{
	struct database *db = &m.sides[id];

	assert_true(db->n_written < STREAM_MAX);
	return &db->stream[db->n_written++];
}

static void read_record(uint32_t id, int key, struct value *out)
{
	const struct database *db = &m.sides[id];

	for (int i = 0; i < N_FIELDS; i++)
		out[i] = i < LABEL || db->is_declared
				 ? int_value(db->rows[key].values[i])
				 : (struct value){.state = VALUE_ABSENT};
}

void log_row(uint32_t id, int key, enum txn_kind kind, struct change_row row)
{
	struct change_writer *w = next_txn(id);
	struct value values[N_FIELDS];

	read_record(id, key, values);
	row.table_id = 1;
	row.key = key_of(key);
	row.values = values;
	row.n_values = m.sides[id].rows[key].is_there
			       ? (uint32_t)table()->n_fields
			       : 0;
	change_begin(w, kind, m.now_us += 1000);
	change_add(w, &row);
	change_end(w);
}

void update(uint32_t id, int key, int field, int64_t n)
{
	int64_t *value = &m.sides[id].rows[key].values[field];
	struct value before[N_FIELDS];

	read_record(id, key, before);
	*value = field == LABEL ? n : *value + n;
	log_row(id, key, TXN_LOCAL,
		(struct change_row){.op = CHANGE_PUT,
				    .before = m.has_before ? before : NULL});
}

static struct record new_record(const struct database *db, int key)
{
	return (struct record){
		true, {key, 0, db->has_columns ? db->default_label : 0}};
}

void delete_or_insert(uint32_t id, int key)
{
	struct record *r = &m.sides[id].rows[key];

	*r = r->is_there ? (struct record){0} : new_record(&m.sides[id], key);
	log_row(id, key, TXN_LOCAL,
		(struct change_row){.op = r->is_there ? CHANGE_PUT
						      : CHANGE_DELETE,
				    .is_insert = r->is_there});
}

void change_key_of(uint32_t id, int from, int to)
{
	struct record *rows = m.sides[id].rows;

	rows[to] = rows[from];
	rows[to].values[ID] = to;
	rows[from] = (struct record){0};
	log_row(id, from, TXN_LOCAL,
		(struct change_row){.op = CHANGE_DELETE,
				    .is_key_changed = true});
	m.sides[id].n_written--; /* both halves are in one batch */
	log_row(id, to, TXN_LOCAL,
		(struct change_row){.op = CHANGE_PUT,
				    .is_insert = true,
				    .is_key_changed = true});
}

bool capture(uint32_t id)
{
	struct database *db = &m.sides[id];

	if (db->n_captured == db->n_written)
		return false;
	struct change_writer *w = &db->stream[db->n_captured++];

	value_buf_set(&m.rig.omitted, value_buf_view(&w->omitted));
	m.rig.resyncing_id = db->is_resyncing ? table()->id : 0;
	assert_true(rig_batch(&m.rig, id, w));
	change_writer_free(w);
	return true;
}

void capture_all(uint32_t id)
{
	while (capture(id))
		continue;
}

void leave_gap(uint32_t id)
{
	m.sides[id].is_resyncing = true;
	rig_gap(&m.rig, id, false);
}

void resync_row(uint32_t id, int key)
{
	log_row(id, key, TXN_HEAL, (struct change_row){.op = CHANGE_READ});
	capture_all(id);
}

static void write_change(struct database *db, const struct change *c)
{
	struct value values[N_FIELDS], key;

	assert_int_equal(change_key_values(c->key, &key, 1), 1);
	assert_int_equal(change_values(c, values), 0);
	struct record *r = &db->rows[key.i64];

	assert_true(c->op != CHANGE_PATCH || c->is_early);
	if (c->op == CHANGE_DELETE)
		*r = (struct record){0};
	if (c->op == CHANGE_READ && r->is_there)
		return;
	if ((c->op == CHANGE_PUT || c->op == CHANGE_READ) && !r->is_there)
		*r = new_record(db, (int)key.i64);
	for (uint32_t i = 0; r->is_there && i < c->n_values; i++) {
		assert_int_not_equal(values[i].state, VALUE_NULL);
		if (value_is_told(&values[i]) && (i < LABEL || db->is_declared))
			r->values[i] = values[i].i64;
	}
}

/* Both halves of a key change move the row, which keeps its absent values. */
static void move_row(struct database *db, const struct change *gone,
		     const struct change *next)
{
	struct value from, to;

	if (gone->op != CHANGE_DELETE || !gone->is_key_changed ||
	    next->op != CHANGE_PUT)
		return;
	assert_int_equal(change_key_values(gone->key, &from, 1), 1);
	assert_int_equal(change_key_values(next->key, &to, 1), 1);
	if (db->rows[from.i64].is_there)
		db->rows[to.i64] = db->rows[from.i64];
}

static void reject(uint32_t id, const struct delivery *d)
{
	Synod__Command__DeadLetter c;

	synod__command__dead_letter__init(&c);
	c.task_id = task_apply_id(RIG_PAIR, id);
	c.epoch = rig_epoch(&m.rig, c.task_id);
	c.index = m.sides[id].applied;
	c.ordinal = d->ordinal;
	c.change = codec_lend(d->change.whole);
	c.code = ERR_DATA;
	assert_true(rig_take(&m.rig, COMMAND(DEAD_LETTER, dead_letter, &c)));
}

/* Does the change meet another value? A backfill may replace an initial one. */
static bool meets_other_value(const struct change *c, const struct value *there)
{
	struct value values[N_FIELDS];

	assert_int_equal(change_values(c, values), 0);
	for (uint32_t i = 0; i < c->n_values; i++)
		if (value_is_told(&values[i]) && value_is_told(&there[i]) &&
		    !value_equal(&values[i], &there[i]) &&
		    (!c->is_early || there[i].i64))
			return true;
	return false;
}

static int number_of(struct bytes key)
{
	struct value v;

	assert_int_equal(change_key_values(key, &v, 1), 1);
	return (int)v.i64;
}

/* Reports the row with this key as the one that the delivery meets. */
static void report_row(uint32_t id, const struct delivery *d, uint32_t nth,
		       int key, enum change_op op)
{
	const struct change *c = &d->change;
	struct value there[N_FIELDS];
	struct value_buf existing = {0};
	Synod__Command__Difference report;

	read_record(id, key, there);
	for (int i = 0; op == CHANGE_PATCH && i < LABEL; i++)
		there[i] = (struct value){.state = VALUE_UNCHANGED};
	if (!m.sides[id].rows[key].is_there || !meets_other_value(c, there))
		return;
	change_encode(&existing, &(struct change_row){.op = op,
						      .table_id = 1,
						      .key = c->key,
						      .values = there,
						      .n_values = N_FIELDS});
	synod__command__difference__init(&report);
	report.task_id = task_apply_id(RIG_PAIR, id);
	report.epoch = rig_epoch(&m.rig, report.task_id);
	report.index = m.sides[id].applied;
	report.is_overwritten = c->op != CHANGE_READ;
	report.ordinal = report.is_overwritten ? nth : d->ordinal;
	report.change = codec_lend(c->whole);
	report.existing = codec_lend(value_buf_view(&existing));
	report.origin = report.is_overwritten && m.sides[id].is_resyncing
				? SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE
				: SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL;
	assert_true(rig_take(&m.rig, COMMAND(DIFFERENCE, difference, &report)));
	value_buf_free(&existing);
}

/* As an apply task reads the rows that it will move, under their old keys. */
static void report_moved_rows(uint32_t id, const struct delivery *list,
			      uint32_t n)
{
	int old_keys[N_ROWS] = {0}; /* from 1; 0: the row has not moved */

	for (uint32_t i = 0; m.rig.level >= LEVEL_DEPLOYS && i < n; i++) {
		const struct change *c = &list[i].change;
		const int key = number_of(c->key);
		const int old_key = old_keys[key];

		if (c->op != CHANGE_DELETE && old_key)
			report_row(id, &list[i], i, old_key - 1, CHANGE_PATCH);
		if (c->op != CHANGE_DELETE)
			continue;
		old_keys[key] = 0;
		if (c->is_key_changed && i + 1 < n &&
		    list[i + 1].change.op == CHANGE_PUT)
			old_keys[number_of(list[i + 1].change.key)] =
				old_key ? old_key : key + 1;
	}
}

bool apply(uint32_t id, bool skips)
{
	const uint32_t task_id = task_apply_id(RIG_PAIR, id);
	struct database *db = &m.sides[id];
	struct delivery list[4 * N_ROWS];
	struct value_buf mark = {0};
	size_t n = 0;

	while (n == 0 && db->applied < m.rig.index) {
		const struct rig_entry *e = rig_entry(&m.rig, ++db->applied);
		const struct delivery_source source = {
			.connection_id = id,
			.source_id = e->source_id,
			.changes = {e->changes->data, e->changes->len},
			.outcome = {e->outcome->data, e->outcome->len}};
		struct delivery_reader r;

		assert_int_equal(delivery_begin(&r, m.rig.catalog, &source), 0);
		while (delivery_next(&r, &list[n]) > 0)
			n++;
	}
	if (n == 0)
		return false;
	struct change_writer *w = next_txn(id);

	change_echo(w, task_id, db->applied);
	if (skips && n == 1 && list[0].change.op == CHANGE_PUT) {
		mark_begin(&mark, db->applied);
		mark_add(&mark, 1, list[0].change.key);
		omitted_list_add(&w->omitted, task_id, db->applied,
				 value_buf_view(&mark));
		value_buf_free(&mark);
		return true;
	}
	if (!db->rejects)
		report_moved_rows(id, list, (uint32_t)n);
	for (uint32_t i = 0; i < n; i++) {
		const struct change *c = &list[i].change;

		if (db->rejects) {
			reject(id, &list[i]);
			continue;
		}
		if (c->op == CHANGE_READ || c->is_early || db->is_in_doubt)
			report_row(id, &list[i], i, number_of(c->key),
				   CHANGE_READ);
		if (i + 1 < n)
			move_row(db, c, &list[i + 1].change);
		write_change(db, c);
	}
	return true;
}

/* -- migrations and backfills ---------------------------------------------- */
static void add_fields(void)
{
	declare_field(&m.rig.declare, table(), "label");
	declare_field(&m.rig.declare, table(), "points")->policy =
		table()->fields[VISITS]->policy;
	for (size_t i = 0; i < N_SIDES; i++)
		for (int field = LABEL; field < N_FIELDS; field++)
			table()->sides[i]->columns[field] =
				arena_strdup(&m.rig.declare.arena, "");
}

void declare_columns(uint32_t id)
{
	Synod__Definition__Side *side = table()->sides[id - 1];
	struct arena *arena = &m.rig.declare.arena;
	const struct bytes zero = key_of(0);
	uint8_t *initial = arena_copy(arena, zero.data, zero.len);

	capture_all(id);
	if (table()->n_fields < N_FIELDS)
		add_fields();
	side->altered = arena_zero(arena, N_FIELDS, sizeof(void *));
	for (uint32_t field = LABEL; field < N_FIELDS; field++) {
		Synod__Definition__Column *c = arena_alloc(arena, sizeof *c);

		synod__definition__column__init(c);
		c->field = field + 1;
		c->backfill = 1;
		c->initial = codec_lend((struct bytes){initial, zero.len});
		c->has_uncaptured = m.sides[id].has_columns;
		side->columns[field] = table()->fields[field]->name;
		side->altered[side->n_altered++] = c;
	}
	m.sides[id].has_columns = m.sides[id].is_declared = true;
}

void migrate(uint32_t id)
{
	declare_columns(id);
	revise();
}

void migrate_with_earlier(uint32_t id)
{
	for (uint32_t other = 1; other <= N_SIDES; other++)
		if (other != id && m.sides[other].has_columns &&
		    !m.sides[other].is_declared)
			declare_columns(other);
	migrate(id);
}

static void look_up_single_rows(uint32_t id)
{
	struct value_buf keys = {0};
	struct value key;
	const struct backfill_lookup q = {catalog_table(m.rig.catalog, 1), id,
					  m.sides[id].applied, &keys};
	size_t n = backfill_list_rows(&m.rig.kv, &q);
	struct value_reader in = value_reader(value_buf_view(&keys));

	for (; n > 0; n--) {
		assert_int_equal(
			change_key_values(value_read_bytes(&in), &key, 1), 1);
		log_row(id, (int)key.i64, TXN_BACKFILL,
			(struct change_row){
				.op = m.sides[id].rows[key.i64].is_there
					      ? CHANGE_READ
					      : CHANGE_ABSENT});
	}
	value_buf_free(&keys);
}

static void report_end(uint32_t id)
{
	Synod__Command__SnapshotProgress progress;
	Synod__Command__Backfill c;

	capture_all(id);
	synod__command__snapshot_progress__init(&progress);
	progress.id = m.sides[id].backfill_id;
	progress.place = 1;
	synod__command__backfill__init(&c);
	c.task_id = id;
	c.epoch = rig_epoch(&m.rig, id);
	c.progress = &progress;
	c.is_read = true;
	assert_true(rig_take(&m.rig, COMMAND(BACKFILL, backfill, &c)));
}

void read_next(uint32_t id)
{
	struct database *db = &m.sides[id];
	struct column_backfill b;

	look_up_single_rows(id);
	if (!backfill_find(&m.rig.kv, 1, &m.rig.declare.arena, &b) ||
	    !backfill_reader_of(&b, id) || db->applied < b.id)
		return;
	if (db->backfill_id != b.id)
		db->n_read = 0;
	db->backfill_id = b.id;
	if (db->n_read == N_ROWS)
		report_end(id);
	else if (db->rows[db->n_read++].is_there)
		log_row(id, db->n_read - 1, TXN_BACKFILL,
			(struct change_row){.op = CHANGE_PATCH,
					    .is_early = true});
}

void settle(void)
{
	const struct key cells = key_table(KEY_BACKFILL_CELLS);
	struct bytes found, record;
	bool is_busy = true;

	for (int round = 0; is_busy; round++) {
		assert_true(round < 500);
		is_busy = backfill_next_table(&m.rig.kv, 0);
		for (uint32_t id = 1; id <= N_SIDES; id++) {
			read_next(id);
			while (capture(id) || apply(id, false))
				is_busy = true;
		}
	}
	assert_int_equal(figures(&m.rig).n_rows, 0);
	assert_false(m.rig.kv.seek(m.rig.kv.ctx, key_bytes(&cells), false,
				   &found, &record) &&
		     found.data[0] == KEY_BACKFILL_CELLS);
}

void expect(int key, int field, int64_t value)
{
	for (uint32_t id = 1; id <= N_SIDES; id++)
		if (field < LABEL || m.sides[id].is_declared)
			assert_int_equal(m.sides[id].rows[key].values[field],
					 value);
}

size_t count_journaled(int key, int field, int64_t value)
{
	struct ledger_conflict c = {0};
	size_t n = 0;

	while (ledger_next_conflict(&m.rig.kv, c.id + 1, &c)) {
		struct value lost[N_FIELDS] = {0};
		struct change loser;

		assert_int_equal(
			change_decode(c.is_a_winner ? c.b.change : c.a.change,
				      &loser),
			0);
		assert_int_equal(change_values(&loser, lost), 0);
		n += lost[ID].i64 == key && value_is_told(&lost[field]) &&
		     lost[field].i64 == value;
	}
	return n;
}
