/* Three databases add a label and a counter to a table, each at its own time,
 * while applications write. The databases are modeled, the ledger is real, and
 * the result is judged by what the applications wrote. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/key.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/outcome.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/codec.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { NORTH = 3, N_SIDES = 3, N_ROWS = 4, STREAM_MAX = 512, SEEDS = 300 };
enum { ID, VISITS, LABEL, POINTS, N_FIELDS };

struct record {
	bool is_there;
	int64_t values[N_FIELDS];
};

struct database {
	struct record rows[N_ROWS];
	bool has_columns, is_declared, rejects;
	int64_t default_label; /* of new rows; the initial value is 0 */
	uint64_t applied, backfill_id;
	int n_read;
	struct change_writer stream[STREAM_MAX];
	size_t n_written, n_captured;
};

static struct {
	struct rig rig;
	Synod__Definition__Definition *definition; /* of the catalog */
	struct database sides[N_SIDES + 1];
	struct value_buf key;
	int64_t now_us;
	bool has_before;
	uint64_t random;
} m;

static unsigned draw(unsigned n)
{
	m.random = m.random * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(m.random >> 33) % n;
}

static Synod__Definition__Table *table(void)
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

static void revise(void)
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

static void begin(bool has_before)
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

static void end(void)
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

static void log_row(uint32_t id, int key, enum txn_kind kind,
		    struct change_row row)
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

/* Sets the label, or adds to a counter. */
static void update(uint32_t id, int key, int field, int64_t n)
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

static void delete_or_insert(uint32_t id, int key)
{
	struct record *r = &m.sides[id].rows[key];

	*r = r->is_there ? (struct record){0} : new_record(&m.sides[id], key);
	log_row(id, key, TXN_LOCAL,
		(struct change_row){.op = r->is_there ? CHANGE_PUT
						      : CHANGE_DELETE,
				    .is_insert = r->is_there});
}

static bool capture(uint32_t id)
{
	struct database *db = &m.sides[id];

	if (db->n_captured == db->n_written)
		return false;
	struct change_writer *w = &db->stream[db->n_captured++];

	value_buf_set(&m.rig.omitted, value_buf_view(&w->omitted));
	assert_true(rig_batch(&m.rig, id, w));
	change_writer_free(w);
	return true;
}

static void capture_all(uint32_t id)
{
	while (capture(id))
		continue;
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
	if (c->op == CHANGE_PUT && !r->is_there)
		*r = new_record(db, (int)key.i64);
	for (uint32_t i = 0; r->is_there && i < c->n_values; i++) {
		assert_int_not_equal(values[i].state, VALUE_NULL);
		if (value_is_told(&values[i]) && (i < LABEL || db->is_declared))
			r->values[i] = values[i].i64;
	}
}

static void reject(uint32_t id, const struct delivery *d)
{
	Synod__Command__DeadLetter c = SYNOD__COMMAND__DEAD_LETTER__INIT;

	c.task_id = task_apply_id(RIG_PAIR, id);
	c.epoch = rig_epoch(&m.rig, c.task_id);
	c.index = m.sides[id].applied;
	c.ordinal = d->ordinal;
	c.change = codec_lend(d->change.whole);
	c.code = ERR_DATA;
	assert_true(rig_take(&m.rig, COMMAND(DEAD_LETTER, dead_letter, &c)));
}

/* Applies the next entry that has something for the side, or skips its row. */
static bool apply(uint32_t id, bool skips)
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
	for (size_t i = 0; i < n; i++)
		if (db->rejects)
			reject(id, &list[i]);
		else
			write_change(db, &list[i].change);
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

/* Adds the columns unless it has them, and maps them from the next revision. */
static void declare_columns(uint32_t id)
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

static void migrate(uint32_t id)
{
	declare_columns(id);
	revise();
}

/* The sides that had the columns earlier get them mapped at the same time. */
static void migrate_with_earlier(uint32_t id)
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

static void read_next(uint32_t id)
{
	struct database *db = &m.sides[id];
	struct backfill b;

	if (!backfill_find(&m.rig.kv, 1, &m.rig.declare.arena, &b)) {
		look_up_single_rows(id);
		return;
	}
	if (!backfill_reader_of(&b, id) || db->applied < b.id)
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

static void settle(void)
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

/* On every side that has the column. */
static void expect(int key, int field, int64_t value)
{
	for (uint32_t id = 1; id <= N_SIDES; id++)
		if (field < LABEL || m.sides[id].is_declared)
			assert_int_equal(m.sides[id].rows[key].values[field],
					 value);
}

/* -- single cases ---------------------------------------------------------- */
static void test_a_winner_is_completed_from_the_loser(void **state)
{
	for (uint32_t first = WEST; first <= EAST; first++) {
		begin(false);
		migrate(WEST);
		migrate(NORTH);
		settle();
		update(WEST, 0, LABEL, 7);
		update(EAST, 0, VISITS, 1);
		capture(first);
		settle();
		expect(0, LABEL, 7);
		expect(0, VISITS, 1);
		end();
	}
}

static void test_an_absent_value_makes_no_conflict(void **state)
{
	begin(false);
	migrate(WEST);
	update(WEST, 0, VISITS, 1);
	update(EAST, 0, VISITS, 1);
	settle();
	assert_int_equal(figures(&m.rig).n_conflicts, 0);
	end();
}

static void test_an_update_does_not_spread_the_initial_value(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		begin(has_before);
		migrate(WEST);
		update(WEST, 0, LABEL, 7);
		settle();
		migrate(EAST);
		update(EAST, 0, VISITS, 1);
		capture_all(EAST);
		apply(WEST, false);
		read_next(WEST);
		capture_all(WEST);
		update(EAST, 0, VISITS, 1);
		settle();
		expect(0, LABEL, 7);
		expect(0, VISITS, 2);
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end();
	}
}

static void test_a_backfill_loses_to_a_write_and_a_delete(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		begin(has_before);
		migrate(WEST);
		update(WEST, 0, LABEL, 7);
		update(WEST, 1, LABEL, 7);
		settle();
		migrate(EAST);
		update(EAST, 0, LABEL, 8);
		delete_or_insert(EAST, 1);
		apply(WEST, false);
		read_next(WEST);
		read_next(WEST);
		capture_all(WEST);
		assert_true(apply(EAST, false) && apply(EAST, false));
		assert_false(m.sides[EAST].rows[1].is_there);
		update(EAST, 0, VISITS, 1);
		settle();
		expect(0, LABEL, 8);
		assert_false(m.sides[WEST].rows[1].is_there);
		end();
	}
}

static void test_a_row_that_the_reader_lacks_is_filled(void **state)
{
	begin(true);
	delete_or_insert(EAST, 0);
	migrate(NORTH);
	settle();
	migrate(EAST);
	m.sides[EAST].default_label = 7;
	delete_or_insert(EAST, 0);
	capture_all(EAST);
	assert_true(apply(WEST, false));
	migrate(WEST);
	while (apply(NORTH, true))
		continue;
	for (int round = 0; round < 4 * N_ROWS; round++) {
		for (uint32_t id = 1; id <= N_SIDES; id++) {
			read_next(id);
			while (capture(id) || (id != NORTH && apply(id, false)))
				continue;
		}
	}
	settle();
	expect(0, LABEL, 7);
	end();
}

static void change_key_of(uint32_t id, int from, int to)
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

static void test_a_cleared_value_stays_through_a_key_change(void **state)
{
	begin(true);
	delete_or_insert(WEST, 1);
	migrate(WEST);
	settle();
	m.sides[WEST].default_label = 7;
	migrate(EAST);
	update(EAST, 0, LABEL, 8);
	update(EAST, 0, LABEL, 0);
	change_key_of(EAST, 0, 1);
	settle();
	expect(1, LABEL, 0);
	end();
}

static void test_a_first_write_beats_an_update_of_another_column(void **state)
{
	begin(true);
	migrate(WEST);
	update(WEST, 0, LABEL, 7);
	settle();
	update(WEST, 0, VISITS, 1);
	update(NORTH, 0, VISITS, 1);
	capture_all(NORTH);
	capture_all(WEST);
	migrate(EAST);
	m.now_us -= 5000;
	update(EAST, 0, LABEL, 8);
	capture_all(EAST);
	settle();
	expect(0, LABEL, 8);
	end();
}

static void test_uncaptured_values_are_merged_in_any_order(void **state)
{
	static const uint32_t orders[][N_SIDES] = {{1, 2, 3}, {1, 3, 2},
						   {2, 1, 3}, {2, 3, 1},
						   {3, 1, 2}, {3, 2, 1}};

	for (size_t i = 0; i < 12; i++) {
		begin(true);
		for (uint32_t id = 1; id <= N_SIDES; id++) {
			m.sides[id].has_columns = true;
			m.sides[id].rows[0].values[LABEL] = 10 + id;
			m.sides[id].rows[0].values[POINTS] = 5;
			m.sides[id].rows[id].values[LABEL] = 20;
		}
		for (size_t k = 0; k < N_SIDES; k++) {
			migrate(orders[i / 2][k]);
			if (i % 2)
				settle();
		}
		settle();
		expect(0, LABEL, 10 + WEST);
		expect(0, POINTS, 15);
		for (int key = 1; key <= N_SIDES; key++)
			expect(key, LABEL, 20);
		assert_int_equal(figures(&m.rig).n_conflicts, 2);
		end();
	}
}

/* WEST's value is read before or after EAST's write is captured. */
static void test_a_value_that_a_write_replaces_is_journaled(void **state)
{
	for (uint32_t first = WEST; first <= EAST; first++) {
		struct value lost[N_FIELDS];
		struct ledger_conflict c;
		struct change loser;

		begin(true);
		m.sides[WEST].has_columns = true;
		m.sides[WEST].rows[0].values[LABEL] = 7;
		migrate_with_earlier(EAST);
		update(EAST, 0, LABEL, 8);
		update(EAST, 1, LABEL, 8);
		apply(WEST, false);
		read_next(WEST);
		capture_all(first);
		settle();
		expect(0, LABEL, 8);
		assert_int_equal(figures(&m.rig).n_conflicts, 1);
		assert_true(ledger_next_conflict(&m.rig.kv, 1, &c));
		assert_int_equal(c.b.connection_id, WEST);
		assert_int_equal(change_decode(c.b.change, &loser), 0);
		assert_int_equal(change_values(&loser, lost), 0);
		assert_int_equal(lost[LABEL].i64, 7);
		end();
	}
}

/* A change of EAST's dropped column has reached the new one of that name. */
static void test_a_stale_value_does_not_replace_a_write(void **state)
{
	begin(true);
	migrate(WEST);
	migrate(EAST);
	settle();
	table()->sides[EAST - 1]->altered[0]->backfill++;
	revise();
	m.sides[EAST].rows[0].values[LABEL] = 61;
	m.sides[EAST].rows[1].values[LABEL] = 61;
	apply(WEST, false);
	read_next(WEST);
	capture_all(WEST);
	update(EAST, 0, VISITS, 1);
	capture_all(EAST);
	update(WEST, 0, LABEL, 8);
	settle();
	expect(0, LABEL, 8);
	expect(1, LABEL, 0);
	end();
}

/* EAST rejects the backfilled label 7, and perhaps an update by `writer`. */
static void reject_and_replay(bool has_before, uint32_t writer)
{
	begin(has_before);
	migrate(WEST);
	update(WEST, 0, LABEL, 7);
	settle();
	migrate(EAST);
	apply(WEST, false);
	read_next(WEST);
	capture_all(WEST);
	if (writer) {
		update(writer, 0, VISITS, 1);
		capture_all(writer);
	}
	m.sides[EAST].rejects = true;
	while (apply(EAST, false))
		capture_all(EAST);
	m.sides[EAST].rejects = false;
	assert_true(release(&m.rig, 1, true));
}

static void test_a_write_during_a_replay_loses_no_value(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		for (int field = VISITS; field <= LABEL; field++) {
			reject_and_replay(has_before, 0);
			update(EAST, 0, field, 8);
			settle();
			expect(0, LABEL, field == LABEL ? 8 : 7);
			expect(0, field, 8);
			end();
		}
	}
}

static void test_a_replayed_row_without_the_column_is_filled(void **state)
{
	reject_and_replay(true, NORTH);
	settle();
	expect(0, LABEL, 7);
	expect(0, VISITS, 1);
	end();
}

static void test_equal_initial_values_need_no_backfill(void **state)
{
	begin(true);
	for (uint32_t id = 1; id <= N_SIDES; id++)
		declare_columns(id);
	revise();
	assert_false(backfill_is_running(&m.rig.kv, 1));
	end();
}

static void test_a_row_created_without_the_column_ends_equal(void **state)
{
	begin(true);
	m.sides[WEST].default_label = 1;
	m.sides[NORTH].default_label = 3;
	migrate(WEST);
	migrate(NORTH);
	delete_or_insert(EAST, 0);
	update(WEST, 1, LABEL, 7);
	settle();
	delete_or_insert(EAST, 0);
	delete_or_insert(NORTH, 1);
	update(EAST, 1, VISITS, 1);
	settle();
	expect(0, LABEL, 3);
	expect(1, LABEL, 7);
	end();
}

/* -- random interleavings -------------------------------------------------- */
/* Each label has one writer, so that its last value is known. */
static void write_at_random(uint32_t id, struct record *expected, bool deletes)
{
	const int key = (int)draw(N_ROWS);
	const int field = m.sides[id].has_columns ? 1 + (int)draw(3) : VISITS;

	if (deletes && (!m.sides[id].rows[key].is_there || !draw(4))) {
		delete_or_insert(id, key);
	} else if (field != LABEL) {
		update(id, key, field, 1);
		expected[key].values[field]++;
	} else if (deletes || key == (int)id) {
		expected[key].values[LABEL] = m.now_us + 1;
		update(id, key, LABEL, m.now_us + 1);
	}
}

static void run_at_random(struct record *expected, bool deletes)
{
	const uint32_t never_id = NORTH + draw(2); /* may be no side */

	m.rig.pair->keeps_base = !draw(2);
	m.rig.pair->policy = new_policy(
		&m.rig, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	m.rig.pair->policy->is_whole = deletes && !draw(4);
	revise();
	for (uint32_t id = 1; id <= N_SIDES; id++) {
		m.sides[id].has_columns = id != never_id && !draw(3);
		m.sides[id].default_label = id;
	}
	for (unsigned steps = 20 + draw(200); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const unsigned step = draw(24);

		if (step < 4)
			write_at_random(id, expected, deletes);
		else if (step < 13)
			capture(id);
		else if (step < 19)
			apply(id, !draw(5));
		else if (step < 22)
			read_next(id);
		else if (step == 22 && !draw(4))
			m.sides[id].n_read = 0; /* as after a failover */
		else if (id != never_id && !m.sides[id].is_declared)
			migrate_with_earlier(id);
	}
	for (uint32_t id = 1; id <= N_SIDES; id++)
		if (id != never_id && !m.sides[id].is_declared)
			migrate_with_earlier(id);
	settle();
}

static uint64_t failing_seed;

static void run_seeds(bool has_before, bool deletes)
{
	const char *n_seeds = getenv("SYNOD_SEEDS");

	for (failing_seed = n_seeds ? strtoull(n_seeds, NULL, 10) : SEEDS;
	     failing_seed > 0; failing_seed--) {
		struct record expected[N_ROWS] = {0};

		begin(has_before);
		m.random = failing_seed;
		run_at_random(expected, deletes);
		if (deletes || !has_before)
			memcpy(expected, m.sides[WEST].rows, sizeof expected);
		for (int key = 0; key < N_ROWS; key++)
			for (int field = VISITS; field < N_FIELDS; field++)
				expect(key, field, expected[key].values[field]);
		end();
	}
}

static int print_seed(void **state)
{
	if (failing_seed)
		print_message("failed with SYNOD_SEEDS=%llu\n",
			      (unsigned long long)failing_seed);
	return 0;
}

static void test_no_value_and_no_increment_is_lost(void **state)
{
	run_seeds(true, false);
}

static void test_sides_converge_under_deletes_and_inserts(void **state)
{
	run_seeds(true, true);
}

static void test_sides_converge_without_before_images(void **state)
{
	run_seeds(false, true);
}

#define RANDOM_TEST(f) cmocka_unit_test_teardown(f, print_seed)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_winner_is_completed_from_the_loser),
		cmocka_unit_test(test_an_absent_value_makes_no_conflict),
		cmocka_unit_test(
			test_an_update_does_not_spread_the_initial_value),
		cmocka_unit_test(test_a_backfill_loses_to_a_write_and_a_delete),
		cmocka_unit_test(
			test_uncaptured_values_are_merged_in_any_order),
		cmocka_unit_test(
			test_a_value_that_a_write_replaces_is_journaled),
		cmocka_unit_test(test_a_stale_value_does_not_replace_a_write),
		cmocka_unit_test(test_equal_initial_values_need_no_backfill),
		cmocka_unit_test(
			test_a_row_created_without_the_column_ends_equal),
		cmocka_unit_test(
			test_a_first_write_beats_an_update_of_another_column),
		cmocka_unit_test(test_a_row_that_the_reader_lacks_is_filled),
		cmocka_unit_test(
			test_a_cleared_value_stays_through_a_key_change),
		cmocka_unit_test(test_a_write_during_a_replay_loses_no_value),
		cmocka_unit_test(
			test_a_replayed_row_without_the_column_is_filled),
		RANDOM_TEST(test_no_value_and_no_increment_is_lost),
		RANDOM_TEST(test_sides_converge_under_deletes_and_inserts),
		RANDOM_TEST(test_sides_converge_without_before_images),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
