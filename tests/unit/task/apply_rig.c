#include "apply_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "ports.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* -- the target ------------------------------------------------------------ */
struct apply_handle {
	struct rig *rig;
};

static int rig_apply_open(const struct apply_setup *s,
			  struct apply_handle **out, uint64_t *applied,
			  struct err *e)
{
	struct rig *r = s->target.secrets->ctx;
	int code = r->open_code;

	r->n_opened++;
	r->open_code = 0;
	if (r->is_wider)
		r->refused_key = 0;
	if (code)
		return err_set(e, code, "it does not open");
	*out = mem_zero(1, sizeof **out);
	(*out)->rig = r;
	*applied = r->applied;
	return 0;
}

static int64_t key_of(const struct change *c)
{
	struct value v;

	CHECK(change_key_values(c->key, &v, 1) == 1);
	return v.i64;
}

enum { TEXT_MAX = 200000 };
static char text[TEXT_MAX];

static void put_row(struct value_buf *key, struct value *values, int64_t id,
		    size_t text_bytes)
{
	CHECK(text_bytes <= TEXT_MAX);
	memset(text, 'x', TEXT_MAX);
	values[0] = int_value(id);
	values[1] = (struct value){
		.state = VALUE_SET,
		.type = VALUE_TEXT,
		.bytes = {(const uint8_t *)text, text_bytes ? text_bytes : 1}};
	change_key(key, values, 1);
}

static void put_existing(struct value_buf *out, const struct change *c,
			 size_t text_bytes)
{
	struct value_buf key = {0};
	struct value values[2];

	put_row(&key, values, key_of(c), text_bytes);
	change_encode(out, &(struct change_row){.op = CHANGE_READ,
						.table_id = c->table_id,
						.key = {key.data, key.len},
						.values = values,
						.n_values = 2});
	value_buf_free(&key);
}

static void reject(struct apply_rejects *out, size_t row,
		   enum apply_verdict verdict)
{
	out->list = mem_grow(out->list, (out->n + 1) * sizeof *out->list);
	struct apply_reject *x = &out->list[out->n++];

	*x = (struct apply_reject){
		.row = row, .verdict = verdict, .code = ERR_DATA};
	snprintf(x->text, sizeof x->text, "no such thing");
}

static bool has_row(const struct apply_group *g, int64_t key)
{
	for (size_t i = 0; i < g->n; i++)
		if (key_of(&g->rows[i].change) == key)
			return true;
	return false;
}

static void refuse_orphan(struct rig *r, const struct apply_group *g, size_t i,
			  struct apply_rejects *out)
{
	if (!r->orphan_key || key_of(&g->rows[i].change) != r->orphan_key ||
	    has_row(g, r->parent_key))
		return;
	reject(out, i, APPLY_REFUSED);
	out->list[out->n - 1].code = ERR_NOTFOUND;
	while (r->log[r->decided + 1].is_there)
		r->decided++;
}

static void refuse_rows(struct rig *r, const struct apply_group *g,
			struct apply_rejects *out)
{
	for (size_t i = 0; i < g->n && (out->n == 0 || r->tells_all); i++) {
		const struct change *c = &g->rows[i].change;

		refuse_orphan(r, g, i, out);
		if (key_of(c) == r->differing_key) {
			reject(out, i, APPLY_DIFFERS);
			put_existing(&out->list[out->n - 1].existing, c,
				     r->there_bytes);
		} else if (key_of(c) == r->newer_key && !g->writes_over) {
			reject(out, i, APPLY_NEWER);
		} else if (key_of(c) == r->refused_key &&
			   (c->op != CHANGE_DELETE || !r->is_deleted)) {
			reject(out, i, APPLY_REFUSED);
		}
	}
}

static void end_txn(struct rig *r)
{
	const struct apply_group *g = &r->last;

	r->writes[r->n_writes++] = (struct rig_write){
		.from = g->from_index,
		.to = g->to_index,
		.first = r->n_keys,
		.n = r->n_staged,
	};
	r->n_keys += r->n_staged;
	r->n_staged = 0;
	r->is_open = r->is_waiting = false;
	r->applied = g->to_index;
	r->mark.len = 0;
	value_buf_put(&r->mark, g->mark.data, g->mark.len);
}

static bool is_broken(struct rig *r)
{
	for (size_t i = 0; !r->is_open && i < r->n_keys; i++)
		if (r->breaking_key && r->keys[i] == r->breaking_key) {
			r->applied = r->writes[--r->n_writes].from;
			r->n_keys = r->writes[r->n_writes].first;
			return true;
		}
	return false;
}

/* Into the transaction, and what ends it. */
static void stage_rows(struct rig *r, const struct apply_group *g)
{
	size_t n = r->n_keys + r->n_staged;

	CHECK(r->n_writes < RIG_WRITES && n + g->n <= RIG_ROWS);
	for (size_t i = 0; i < g->n; i++) {
		r->keys[n + i] = key_of(&g->rows[i].change);
		r->are_there[n + i] = g->rows[i].is_there;
		if (g->rows[i].change.n_values == 2 &&
		    g->rows[i].values[1].type == VALUE_TEXT)
			r->written_bytes = g->rows[i].values[1].bytes.len;
	}
	r->n_staged += g->n;
	r->is_open = g->goes_on || apply_awaits_commit(g);
	r->is_waiting = apply_awaits_commit(g);
	r->last = *g;
	if (!r->is_open)
		end_txn(r);
}

static int write_rows(struct rig *r, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	int code = r->write_code;
	enum rig_break breaks = r->breaks;

	r->write_code = 0;
	r->breaks = RIG_WHOLE;
	if (code)
		return err_about(
			e, err_set(e, code, "it is another one"),
			task_sync(r->spec.id) == RIG_ONE_WAY ? "t" : "u", NULL);
	if (g->from_index != r->applied)
		return err_set(e, ERR_FENCED, "the checkpoint has moved");
	refuse_rows(r, g, rejects);
	for (size_t i = 0; i < rejects->n; i++)
		rejects->list[i].is_remembered = r->is_remembered;
	if (rejects->n)
		return err_set(e, ERR_DATA, "rows are refused");
	if (breaks == RIG_BREAK_BEFORE)
		return err_set(e, ERR_NETWORK, "broke in front of it");
	stage_rows(r, g);
	if (is_broken(r))
		return err_set(e, ERR_DATA, "a rule does not hold");
	if (breaks == RIG_BREAK_BEHIND)
		return err_set(e, ERR_NETWORK, "broke behind it");
	return 0;
}

static void undo(struct rig *r)
{
	r->is_open = r->is_waiting = false;
	r->n_staged = 0;
}

static void check_values_are_defined(const struct apply_row *row)
{
	for (size_t i = row->change.n_values; i < row->table->table->n_fields;
	     i++)
		CHECK(row->values[i].state == VALUE_ABSENT);
}

static int rig_apply_write(struct apply_handle *h, const struct apply_group *g,
			   struct apply_rejects *rejects, struct err *e)
{
	struct rig *r = h->rig;

	CHECK(r->is_open || !g->has_begun);
	for (size_t i = 0; i < g->n; i++)
		check_values_are_defined(&g->rows[i]);
	if (!g->has_begun)
		undo(r);
	r->n_asked++;
	r->now_us += r->write_us;
	int rc = write_rows(r, g, rejects, e);
	rejects->is_still_open = rejects->n && g->may_undo_call;
	if (rc && !rejects->is_still_open)
		undo(r);
	return rc;
}

static int rig_rollback(struct apply_handle *h, struct err *e)
{
	undo(h->rig);
	return 0;
}

void rig_undo_calls(struct rig *r)
{
	r->connector.traits.undoes_calls = true;
	r->connector.apply.abort = rig_rollback;
}

static void rig_apply_close(struct apply_handle *h)
{
	undo(h->rig);
	free(h);
}

static bool rig_has_marks(const struct apply_handle *h)
{
	return h->rig->has_marks;
}

static int rig_is_told(struct apply_handle *h, struct bytes position,
		       struct err *e)
{
	struct rig *r = h->rig;

	CHECK(r->is_waiting && position.len);
	return r->told_at && r->decided >= r->told_at;
}

static int rig_commit(struct apply_handle *h, struct err *e)
{
	CHECK(h->rig->is_waiting);
	end_txn(h->rig);
	return 0;
}

void rig_latch(struct rig *r)
{
	r->connector.apply.local_changes.is_captured = rig_is_told;
	r->connector.apply.commit = rig_commit;
	rig_restart(r);
}

static const struct connector rig_connector = {
	.type = "rig",
	.traits = {.has_transactions = true, .stores_checkpoint = true},
	.apply.local_changes.has_marks = rig_has_marks,
	.apply.open = rig_apply_open,
	.apply.submit = rig_apply_write,
	.apply.close = rig_apply_close,
};

/* -- the node -------------------------------------------------------------- */
/* What the task says when it begins is committed at once. */
static bool is_announcement(const struct blob *command)
{
	Synod__Command__Command *c = ports_unpack(blob_bytes(command));
	bool is_it = c->body_case == SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT;

	CHECK(!is_it || c->checkpoint->is_begin);
	synod__command__command__free_unpacked(c, NULL);
	return is_it;
}

static int rig_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	struct rig *r = ctx;

	if (is_announcement(command)) {
		r->announcement_ticket = ticket;
		return 0;
	}
	CHECK(r->n_proposed < RIG_PROPOSED);
	r->tickets[r->n_proposed] = ticket;
	r->proposed[r->n_proposed++] = blob_ref(command);
	return 0;
}

static int rig_bring(void *ctx, const struct cargo_item *item)
{
	((struct rig *)ctx)->n_brought++;
	return 0;
}

static int rig_fetch(void *ctx, const struct cargo *name, uint8_t *out,
		     struct err *e)
{
	struct rig *r = ctx;

	r->n_fetched++;
	for (size_t i = 0; i < r->cargo.n; i++) {
		const struct cargo_item *item = &r->cargo.items[i];
		if (memcmp(item->digest, name->digest, sizeof item->digest) !=
		    0)
			continue;
		memcpy(out, item->content->data, name->len);
		return 0;
	}
	return err_set(e, ERR_NOTFOUND, "it is forgotten");
}

static uint64_t rig_decided(void *ctx)
{
	return ((struct rig *)ctx)->decided;
}

static int rig_next_entry(void *ctx, uint64_t after, struct task_entry *out,
			  uint64_t *upto, struct err *e)
{
	struct rig *r = ctx;

	if (after < r->floor)
		return err_set(e, ERR_NOTFOUND, "it is forgotten");
	for (uint64_t i = after + 1; i <= r->decided; i++) {
		const struct value_buf *b = &r->log[i].changes;

		if (r->scan_max && i > after + r->scan_max) {
			*upto = i - 1;
			return 0;
		}
		if (i == r->request_at) {
			*out = (struct task_entry){.index = i,
						   .is_batch_request = true};
			return 1;
		}
		if (!r->log[i].is_there)
			continue;
		*out = (struct task_entry){
			.index = i,
			.is_batch = i != r->letters_at,
			.is_replay = i == r->letters_at,
			.revision = 1,
			.time_us = r->log[i].time_us,
			.source_id = r->log[i].source_id ? r->log[i].source_id
							 : RIG_SOURCE,
			.changes = {b->data, b->len}};
		return 1;
	}
	*upto = r->decided;
	return 0;
}

static uint64_t rig_position(void *ctx, uint32_t task_id, struct value_buf *buf)
{
	struct rig *r = ctx;

	CHECK(task_id == task_capture_id(RIG_TARGET));
	if (!r->is_unwatched)
		value_buf_varint(buf, r->is_still ? 1 : r->decided);
	return r->decided;
}

/* A proposal of it is committed. */
static bool is_taken(struct rig *r, const struct ledger_place *p)
{
	for (size_t i = 0; i < r->n_proposed; i++) {
		if (!r->is_committed[i])
			continue;
		Synod__Command__Command *c = rig_command(r, i);
		bool is_it =
			c->body_case ==
				SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER &&
			c->dead_letter->index == p->index &&
			c->dead_letter->ordinal == p->ordinal;
		synod__command__command__free_unpacked(c, NULL);
		if (is_it)
			return true;
	}
	return false;
}

static uint64_t rig_seen(void *ctx)
{
	const struct rig *r = ctx;

	return r->seen;
}

static enum ledger_parking rig_parking(void *ctx, const struct ledger_place *p)
{
	struct rig *r = ctx;
	struct value v;

	CHECK(p->connection_id == RIG_TARGET);
	CHECK(change_key_values(p->key, &v, 1) == 1);
	for (size_t i = 0; i < r->n_parked; i++) {
		if (r->parked[i] != v.i64)
			continue;
		if (!r->is_full && is_taken(r, p))
			return PARKING_TAKEN;
		if (r->replay_at == 0 || p->index < r->replay_at)
			return PARKING_WAITS;
		return p->index == r->replay_at ? PARKING_REPLAY : PARKING_NONE;
	}
	return PARKING_NONE;
}

static void rig_replay(void *ctx, const struct ledger_place *p,
		       struct value_buf *changes)
{
	struct rig *r = ctx;

	CHECK(p->index == r->replay_at);
	value_buf_put(changes, r->replayed.data, r->replayed.len);
}

static uint64_t rig_overtaken(void *ctx, const struct ledger_place *places,
			      size_t n, bool *out)
{
	struct rig *r = ctx;
	struct value v;

	for (size_t i = 0; i < n; i++) {
		CHECK(change_key_values(places[i].key, &v, 1) == 1);
		out[i] = v.i64 == r->overtaken_key;
	}
	return r->decided;
}

/* The capture told a change of told_key at told_at. */
static void rig_told(void *ctx, uint64_t after, uint64_t upto,
		     void (*take)(void *arg, struct bytes changes), void *arg)
{
	struct rig *r = ctx;
	struct change_writer w;
	struct value values[2];
	struct value_buf key = {0};

	if (r->told_key == 0 || r->told_at <= after || r->told_at > upto)
		return;
	change_writer_init(&w);
	put_row(&key, values, r->told_key, 0);
	change_begin(&w, TXN_LOCAL, 1);
	change_add(&w, &(struct change_row){.op = CHANGE_DELETE,
					    .table_id = RIG_TWO_WAY,
					    .key = {key.data, key.len}});
	change_end(&w);
	take(arg, value_buf_view(&w.buf));
	change_writer_free(&w);
	value_buf_free(&key);
}

static bool rig_is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	return ((struct rig *)ctx)->is_paused;
}

static bool rig_is_blind(void *ctx, uint32_t table_id)
{
	return ((struct rig *)ctx)->is_paused;
}

static bool rig_may_load(void *ctx, uint32_t table_id)
{
	return true;
}

static void rig_event(void *ctx, const char *type, const char *what,
		      const struct err_subject *about)
{
	struct rig *r = ctx;

	CHECK(what[0]);
	snprintf(r->event, sizeof(r->event), "%s", type);
}

static void rig_report(void *ctx, enum task_state state, const struct err *e,
		       const char *hint)
{
	struct rig *r = ctx;

	r->problem = e ? *e : (struct err){0};
	snprintf(r->hint, sizeof r->hint, "%s", hint ? hint : "");
}

static void rig_count(void *ctx, const struct task_count *c)
{
	if (c->kind == TASK_COUNT_LETTER)
		((struct rig *)ctx)->n_letters++;
	if (c->kind == TASK_COUNT_REPLAYED)
		((struct rig *)ctx)->n_replayed += c->n;
	if (c->kind == TASK_COUNT_REFUSED)
		((struct rig *)ctx)->n_refused += c->n;
	if (c->kind == TASK_COUNT_NETTED)
		((struct rig *)ctx)->n_netted += c->n;
	if (c->kind == TASK_COUNT_APPLIED)
		((struct rig *)ctx)->counted = *c;
	if (c->kind == TASK_COUNT_FAILED)
		((struct rig *)ctx)->n_failed += c->rule->name[0] != 0;
}

static int64_t rig_now(void *ctx)
{
	return ((struct rig *)ctx)->now_us;
}

/* -- its life -------------------------------------------------------------- */
static void declare(struct rig *r)
{
	declare_init(&r->declare);
	declare_connection(&r->declare, RIG_SOURCE, "paris")->type =
		command_text("rig");
	declare_connection(&r->declare, RIG_TARGET, "rome");
	declare_table(&r->declare,
		      declare_sync(&r->declare, RIG_ONE_WAY, "one", 6, false),
		      RIG_ONE_WAY, "t");
	declare_table(&r->declare,
		      declare_sync(&r->declare, RIG_TWO_WAY, "two", 6, true),
		      RIG_TWO_WAY, "u");
	r->catalog = catalog_of(&r->declare.d);
}

void rig_restart(struct rig *r)
{
	apply_free(r->apply);
	r->apply = apply_new(&r->spec, &r->ports);
}

void rig_open(struct rig *r, uint32_t sync_id)
{
	*r = (struct rig){.now_us = 1000, .connector = rig_connector};
	declare(r);
	r->secrets.ctx = r;
	r->spec = (struct task_spec){
		.id = task_apply_id(sync_id, RIG_TARGET),
		.epoch = 5,
		.catalog = r->catalog,
		.connector = &r->connector,
		.target = {.secrets = &r->secrets},
	};
	r->ports = (struct task_ports){
		.ctx = r,
		.propose = rig_propose,
		.bring = rig_bring,
		.fetch = rig_fetch,
		.decided = rig_decided,
		.next_entry = rig_next_entry,
		.position = rig_position,
		.parking = rig_parking,
		.seen = rig_seen,
		.replay = rig_replay,
		.overtaken = rig_overtaken,
		.told = rig_told,
		.is_paused = rig_is_paused,
		.is_blind = rig_is_blind,
		.may_load = rig_may_load,
		.report = rig_report,
		.event = rig_event,
		.count = rig_count,
		.now_us = rig_now,
		.wall_us = rig_now,
	};
	rig_restart(r);
}

void rig_close(struct rig *r)
{
	apply_free(r->apply);
	catalog_free(r->catalog);
	declare_free(&r->declare);
	for (size_t i = 0; i < r->n_proposed; i++)
		blob_unref(r->proposed[i]);
	for (size_t i = 0; i < RIG_LOG; i++)
		value_buf_free(&r->log[i].changes);
	value_buf_free(&r->replayed);
	value_buf_free(&r->mark);
	cargo_list_free(&r->cargo);
}

void rig_txn(struct rig *r, const struct rig_txn *t)
{
	uint32_t table = task_sync(r->spec.id);
	struct rig_entry *entry = &r->log[t->index];
	struct change_writer w;
	struct value values[2];

	CHECK(t->index < RIG_LOG && !entry->is_there);
	change_writer_init(&w);
	w.apart_min = task_apart_min(&r->spec);
	change_begin(&w,
		     t->kind                ? t->kind
		     : t->op == CHANGE_READ ? TXN_LOAD
					    : TXN_LOCAL,
		     500);
	for (size_t i = 0; i < t->n; i++) {
		struct value_buf key = {0};

		bool is_row = t->op != CHANGE_TRUNCATE;
		bool has_values = is_row && t->op != CHANGE_DELETE;
		put_row(&key, values, t->keys[i], r->text_bytes);
		change_add(&w, &(struct change_row){
				       .op = t->op,
				       .table_id = table,
				       .key = {key.data, is_row ? key.len : 0},
				       .values = values,
				       .n_values = has_values ? 2 : 0,
				       .is_insert = t->is_insert});
		value_buf_free(&key);
	}
	if (t->is_segment)
		change_segment(&w);
	else
		change_end(&w);
	value_buf_put(&entry->changes, w.buf.data, w.buf.len);
	cargo_list_join(&r->cargo, &w.cargo);
	change_writer_free(&w);
	entry->is_there = true;
	entry->time_us = r->now_us;
	if (r->decided < t->index)
		r->decided = t->index;
}

void rig_step(struct rig *r)
{
	r->now_us += 1000;
	apply_step(r->apply, 0);
	if (r->announcement_ticket == 0 || r->is_announcement_lost)
		return;
	r->n_announcements++;
	apply_fate(r->apply,
		   &(struct task_fate){.ticket = r->announcement_ticket,
				       .index = r->decided});
	r->announcement_ticket = 0;
	apply_step(r->apply, 0);
}

void rig_steps(struct rig *r, size_t n)
{
	for (size_t i = 0; i < n; i++)
		rig_step(r);
}

void rig_fate(struct rig *r, size_t i, uint64_t index)
{
	r->decided = index;
	r->is_committed[i] = true;
	apply_fate(r->apply, &(struct task_fate){.ticket = r->tickets[i],
						 .index = index});
}

Synod__Command__Command *rig_command(struct rig *r, size_t i)
{
	return ports_unpack(blob_bytes(r->proposed[i]));
}

void rig_park(struct rig *r, int64_t key)
{
	assert_true(r->n_parked < RIG_PARKED);
	r->parked[r->n_parked++] = key;
}

void rig_assert_keys(const struct rig *r, const int64_t *keys, size_t n)
{
	assert_int_equal(r->n_keys, n);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(r->keys[i], keys[i]);
}

int rig_setup(void **state)
{
	*state = mem_alloc(sizeof(struct rig));
	rig_open(*state, RIG_ONE_WAY);
	return 0;
}

int rig_setup_two_way(void **state)
{
	struct rig *r = mem_alloc(sizeof *r);

	rig_open(r, RIG_TWO_WAY);
	r->has_marks = true;
	*state = r;
	return 0;
}

int rig_teardown(void **state)
{
	rig_close(*state);
	free(*state);
	return 0;
}
