#include "ledger_model.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "ledger_model_inner.h"
#include "proto/definition_types.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

bool model_draw(struct model *m, unsigned percent)
{
	return rng_below(&m->rng, 100) < percent;
}

struct event *model_add_event(struct side *s, enum event_kind kind)
{
	CHECK(s->n_events < EVENTS_MAX);
	struct event *e = &s->events[s->n_events++];

	*e = (struct event){.kind = kind};
	return e;
}

static int64_t add_write(struct model *m, unsigned maker, int64_t key,
			 int64_t saw)
{
	CHECK(m->n_writes + 1 < WRITES_MAX);
	int64_t uid = ++m->n_writes;

	m->clock_us += (int64_t)rng_below(&m->rng, 4);
	m->writes[uid] = (struct write){.saw = saw,
					.key = key,
					.maker = maker,
					.stamp_us = m->clock_us};
	if (saw)
		m->writes[saw].has_child = true;
	return uid;
}

void model_write_row(struct model *m, unsigned id, int64_t key, bool joins)
{
	struct side *s = &m->sides[id];
	struct rig_row *row = &s->rows[key];
	int64_t uid = add_write(m, id, key, row->uid);
	struct event *e = model_add_event(s, EVENT_LOCAL);
	bool is_delete =
		m->flavour.deletes && row->is_there && model_draw(m, 30);
	bool is_insert = !row->is_there;

	m->writes[uid].is_delete = is_delete;
	e->is_patch = m->flavour.patches && row->is_there && !is_delete &&
		      model_draw(m, 40);
	e->joins = joins;
	e->stamp_us = m->clock_us;
	row->is_there = !is_delete;
	row->uid = uid;
	if (!e->is_patch)
		row->note = is_delete ? 0 : uid;
	e->row = *row;
	e->row.is_new = is_insert;
}

static void write_transaction(struct model *m, unsigned id)
{
	int64_t key = (int64_t)rng_below(&m->rng, KEYS);

	model_write_row(m, id, key, false);
	for (unsigned i = 0; i < 2 && model_draw(m, 25); i++)
		model_write_row(m, id, (key + 1 + i) % KEYS, true);
}

static void truncate_table(struct model *m, unsigned id)
{
	struct side *s = &m->sides[id];
	struct event *e = model_add_event(s, EVENT_TRUNCATE);

	for (int64_t key = 0; key < KEYS; key++) {
		struct rig_row *row = &s->rows[key];
		int64_t uid = add_write(m, id, key, row->uid);
		m->writes[uid].is_delete = true;
		*row = (struct rig_row){.key = key, .uid = uid};
	}
	e->stamp_us = m->clock_us;
	e->first_uid = m->n_writes - KEYS + 1;
}

static void load_table(struct model *m, unsigned id)
{
	struct side *s = &m->sides[id];

	for (int64_t key = 0; key < KEYS; key++)
		if (s->rows[key].is_there)
			model_add_event(s, EVENT_LOAD)->row = s->rows[key];
}

/* -- capture --------------------------------------------------------------- */
static void tell_omitted(struct model *m, unsigned id, const struct event *e)
{
	struct value_buf mark = {0};

	mark_begin(&mark, e->index);
	for (int64_t i = 0; i < KEYS; i++) {
		struct value v = int_value(i);
		struct value_buf key = {0};
		change_key(&key, &v, 1);
		if (e->omitted >> i & 1)
			mark_add(&mark, 1, value_buf_view(&key));
		value_buf_free(&key);
	}
	omitted_list_add(&m->rig.omitted, task_apply_id(RIG_PAIR, id), e->index,
			 value_buf_view(&mark));
	value_buf_free(&mark);
}

static void capture_event(struct model *m, struct change_writer *w, unsigned id,
			  const struct event *e)
{
	enum txn_kind kind = e->kind == EVENT_LOAD ? TXN_LOAD : TXN_LOCAL;
	enum change_op op = CHANGE_PUT;

	if (e->kind == EVENT_ECHO) {
		if (w->is_open)
			change_end(w);
		change_echo(w, task_apply_id(RIG_PAIR, id), e->index);
		tell_omitted(m, id, e);
		return;
	}
	if (w->is_open && !e->joins)
		change_end(w);
	if (!w->is_open)
		change_begin(w, kind, e->stamp_us);
	if (e->kind == EVENT_TRUNCATE)
		op = CHANGE_TRUNCATE;
	else if (e->kind == EVENT_LOAD)
		op = CHANGE_READ;
	else if (!e->row.is_there)
		op = CHANGE_DELETE;
	else if (e->is_patch)
		op = CHANGE_PATCH;
	rig_change(w, op, 1, &e->row);
}

void model_repeat_last(struct model *m)
{
	struct rig_entry *last = rig_entry(&m->rig, m->rig.index);
	Synod__Command__Command *c = synod__command__command__unpack(
		NULL, last->command->len, last->command->data);

	if (model_draw(m, 50) &&
	    c->body_case == SYNOD__COMMAND__COMMAND__BODY_BATCH)
		c->batch->epoch--; /* or that of an earlier owner */
	assert_false(rig_take(&m->rig, c));
	synod__command__command__free_unpacked(c, NULL);
}

static void add_deleted(struct model *m, int64_t key, int64_t uid)
{
	m->deleted[m->n_deleted++] =
		(struct deleted){m->rig.index + 1, key, uid};
}

static void note_deletes(struct model *m, const struct event *e)
{
	if (e->kind == EVENT_LOCAL && !e->row.is_there)
		add_deleted(m, e->row.key, e->row.uid);
	for (int64_t key = 0; e->kind == EVENT_TRUNCATE && key < KEYS; key++)
		add_deleted(m, key, e->first_uid + key);
}

static void capture(struct model *m, unsigned id, size_t n_max)
{
	struct side *s = &m->sides[id];
	struct change_writer w;
	size_t n = 0;

	if (s->n_captured == s->n_events)
		return;
	rig_writer(&w);
	while (s->n_captured < s->n_events) {
		const struct event *e = &s->events[s->n_captured];
		if (n >= n_max && !e->joins)
			break;
		note_deletes(m, e);
		capture_event(m, &w, id, e);
		s->n_captured++;
		n++;
	}
	if (w.is_open)
		change_end(&w);
	assert_true(rig_batch(&m->rig, id, &w));
	change_writer_free(&w);
	if (model_draw(m, 10))
		model_repeat_last(m);
}

/* -- a run ----------------------------------------------------------------- */
bool model_belongs(const struct model *m, unsigned id,
		   const struct rig_row *row)
{
	const unsigned home = (unsigned)row->uid / 4 % 5;

	return row->is_there &&
	       (!m->flavour.parts || id == 1 || home == id || home == 0);
}

static void declare_parts(struct model *m)
{
	for (unsigned id = 2; id <= m->rig.n_connections; id++) {
		int64_t uids[WRITES_MAX];
		size_t n = 0;

		for (int64_t uid = 1; uid < WRITES_MAX; uid++)
			if (model_belongs(m, id,
					  &(struct rig_row){.is_there = true,
							    .uid = uid}))
				uids[n++] = uid;
		declare_holds(&m->rig.declare,
			      m->rig.pair->tables[0]->sides[id - 1], uids, n);
	}
}

void model_init(struct model *m, uint64_t seed, struct flavour flavour)
{
	*m = (struct model){.flavour = flavour, .seed = seed};
	rng_init(&m->rng, seed);
	rig_use_cargo(flavour.cargo);
	rig_init(&m->rig, 2 + (unsigned)rng_below(&m->rng, 3));
	Synod__Definition__Policy *p =
		arena_alloc(&m->rig.declare.arena, sizeof(*p));
	synod__definition__policy__init(p);
	p->rule = flavour.rule >= 0 ? (unsigned)flavour.rule
				    : (unsigned)rng_below(&m->rng, 2);
	p->delete_vs_update = flavour.delete_rule >= 0
				      ? (unsigned)flavour.delete_rule
				      : (unsigned)rng_below(&m->rng, 3);
	p->prefer_id = 1 + (uint32_t)rng_below(&m->rng, 2);
	m->rig.pair->policy = p;
	for (unsigned i = 0; flavour.slips && i < m->rig.n_connections; i++)
		m->rig.declare.d.connections[i]->type =
			command_text("postgresql");
	if (flavour.parts)
		declare_parts(m);
	rig_start(&m->rig);
	for (unsigned id = 1; id <= m->rig.n_connections; id++) {
		m->sides[id].events =
			mem_alloc(EVENTS_MAX * sizeof(struct event));
		for (int64_t key = 0; key < KEYS; key++)
			m->sides[id].rows[key].key = key;
	}
}

void model_free(struct model *m)
{
	for (unsigned id = 1; id <= m->rig.n_connections; id++)
		free(m->sides[id].events);
	rig_free(&m->rig);
}

/* Rows that were there before: some alike, some not, some on one side only. */
static void plant(struct model *m)
{
	for (int64_t key = 0; key < KEYS; key++) {
		int64_t common = add_write(m, 0, key, 0);
		m->writes[common].is_root = true;
		for (unsigned id = 1; id <= m->rig.n_connections; id++) {
			int64_t uid = common;
			if (model_draw(m, 30))
				continue;
			if (model_draw(m, 30)) {
				uid = add_write(m, id, key, 0);
				m->writes[uid].is_root = true;
			}
			m->sides[id].rows[key] =
				(struct rig_row){.is_there = true,
						 .key = key,
						 .uid = uid,
						 .note = uid};
		}
	}
}

/* The first letter, with its chain. */
static bool replay_letter(struct model *m)
{
	struct ledger_letter letter;
	Synod__Command__Letters letters;
	Synod__Command__Command c;

	if (!ledger_next_letter(&m->rig.kv, 0, &letter))
		return false;
	synod__command__letters__init(&letters);
	synod__command__command__init(&c);
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_LETTERS;
	c.letters = &letters;
	letters.is_replay = true;
	letters.ids = &letter.id;
	letters.n_ids = 1;
	assert_true(rig_take(&m->rig, &c));
	return true;
}

static void pause_table(struct model *m, bool is_paused)
{
	if (m->is_paused != is_paused)
		rig_pause(&m->rig, 1, is_paused);
	m->is_paused = is_paused;
}

static void step(struct model *m)
{
	unsigned id = 1 + (unsigned)rng_below(&m->rng, m->rig.n_connections);
	unsigned what = (unsigned)rng_below(&m->rng, 100);

	if (m->flavour.pauses && model_draw(m, 4))
		pause_table(m, !m->is_paused);
	else if (what < 40)
		write_transaction(m, id);
	else if (what < 70)
		capture(m, id, 1 + rng_below(&m->rng, 6));
	else if (what < 95 && !m->sides[id].is_stopped)
		model_apply(m, id, 1 + rng_below(&m->rng, 8));
	else if (what < 97)
		m->sides[id].is_stopped = model_draw(m, 50);
	else if (what < 98 && m->flavour.truncates)
		truncate_table(m, id);
	else if (what < 99 && m->flavour.letters)
		replay_letter(m);
	else if (model_draw(m, 50))
		rig_tidy(&m->rig);
	else if (m->flavour.reloads)
		rig_reload(&m->rig);
}

static bool is_quiet(const struct model *m)
{
	for (unsigned id = 1; id <= m->rig.n_connections; id++)
		if (m->sides[id].n_captured < m->sides[id].n_events ||
		    m->sides[id].applied < m->rig.index)
			return false;
	return true;
}

static void settle(struct model *m)
{
	m->is_healing = true;
	pause_table(m, false);
	if (m->flavour.pauses)
		rig_tidy(&m->rig);
	for (unsigned round = 0; !is_quiet(m); round++) {
		CHECK(round < 1000);
		for (unsigned id = 1; id <= m->rig.n_connections; id++) {
			capture(m, id, 64);
			model_apply(m, id, 64);
		}
	}
}

void model_resolve_all(struct model *m)
{
	struct ledger_conflict conflict;
	Synod__Command__Resolve resolve;
	Synod__Command__Command c;
	uint64_t from = 0;

	synod__command__resolve__init(&resolve);
	synod__command__command__init(&c);
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_RESOLVE;
	c.resolve = &resolve;
	while (ledger_next_conflict(&m->rig.kv, from, &conflict)) {
		from = conflict.id + 1;
		if (conflict.state != CONFLICT_OPEN)
			continue;
		resolve.conflict_id = conflict.id;
		resolve.connection_id = model_draw(m, 50)
						? conflict.a.connection_id
						: conflict.b.connection_id;
		resolve.author = (char *)(uintptr_t) "ann";
		resolve.is_forced = false;
		if (!rig_take(&m->rig, &c)) {
			resolve.is_forced = true;
			assert_true(rig_take(&m->rig, &c));
		}
		assert_false(rig_take(&m->rig, &c));
		settle(m);
	}
}

void model_run(struct model *m)
{
	if (m->flavour.loads)
		plant(m);
	for (unsigned i = 0; i < 120; i++) {
		if (m->flavour.loads && i < 8 && i % 2 == 0 &&
		    i / 2 < m->rig.n_connections)
			load_table(m, 1 + i / 2);
		step(m);
	}
	settle(m);
	while (replay_letter(m))
		settle(m);
}
