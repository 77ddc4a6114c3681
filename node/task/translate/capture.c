/* Captured changes, from IDs to keys. Parents are looked up after each poll, so
 * they may be newer than the change. If one is missing, then:
 *
 *   the row is gone too      the change is dropped, and the delete follows
 *   the row is still there   CHANGE_UNREAD, until the row is captured again
 *   it is a delete, and the  the change is dropped: the plan has made sure that
 *   parent is in the key     the parent's own delete cascades on each target
 *   it is an old value       the change does not say what it changed
 *
 * If a parent's key changes, earlier changes may have been translated to the
 * new key. The tables that refer to it are then in doubt. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/session/wait.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"
#include "node/task/translate/parents.h"
#include "node/task/translate/translate.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

enum {
	VISIBLE_WAIT_MS = 2,
	/* These fit a smallint, and avoid placeholder IDs such as -1. */
	STAND_IN_FIRST = -32767,
	STAND_INS = 32000,
};

struct translate_capture {
	const struct connector *k;
	struct connector_target target;
	struct parents parents;
	struct reader_handle *session; /* all other readers are beside it */
	/* Keys that are probed under an ID that no row has: the table and the
	 * raw key, to the key in the log. */
	struct map *stand_ins;
	uint32_t n_stand_ins;
	size_t n_tables;
	bool *is_suspect; /* one for each of parents.children */
	struct value_buf name;
	struct arena arena; /* of one change */
};

static int open_reader(void *ctx, const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct translate_capture *t = ctx;
	const int rc =
		t->session ? 0
			   : t->k->read.open(&t->target, table, &t->session, e);

	return rc ? rc : t->k->read.open_beside(t->session, table, out, e);
}

struct translate_capture *translate_capture_new(const struct connector *k,
						struct capture_setup *setup)
{
	if (!parents_are_needed(setup->tables, setup->n_tables))
		return NULL;
	struct translate_capture *t = mem_zero(1, sizeof *t);

	t->k = translate_plain(k);
	t->target = setup->target;
	t->stand_ins = map_new();
	t->parents = (struct parents){
		.read = &t->k->read, .open = open_reader, .ctx = t};
	parents_init(&t->parents, setup->tables, setup->n_tables);
	t->n_tables = setup->n_tables;
	t->is_suspect = mem_zero(t->parents.n_children, sizeof *t->is_suspect);
	arena_init(&t->arena, 4096);
	setup->tables = t->parents.raw;
	return t;
}

void translate_capture_free(struct translate_capture *t)
{
	if (!t)
		return;
	parents_close(&t->parents);
	t->k->read.close(t->session);
	parents_clear(&t->parents);
	map_free(t->stand_ins);
	free(t->is_suspect);
	value_buf_free(&t->name);
	arena_free(&t->arena);
	free(t);
}

/* -- probes ---------------------------------------------------------------- */
static struct bytes name_key(struct translate_capture *t, uint32_t table_id,
			     struct bytes key)
{
	t->name.len = 0;
	value_buf_varint(&t->name, table_id);
	value_buf_put(&t->name, key.data, key.len);
	return value_buf_view(&t->name);
}

/* A key whose parent is missing must be reported as absent at one point of the
 * stream, like any other. So the connector is asked for an unused ID. */
static struct bytes stand_in(struct translate_capture *t, struct parents_row *x,
			     struct bytes key)
{
	const struct parent_child *c = x->child;
	struct value *values = arena_zero(x->arena, c->n_key, sizeof *values);
	struct value_buf buf = {0};

	(void)change_key_values(key, values, c->n_key);
	for (size_t i = 0; i < c->n_links; i++) {
		const Synod__Definition__Reference *r = c->links[i].reference;

		if (r->field < c->n_key)
			values[r->field] = (struct value){
				.state = VALUE_SET,
				.type = (enum value_type)r->own->type,
				.i64 = STAND_IN_FIRST +
				       (int64_t)(t->n_stand_ins++ % STAND_INS)};
	}
	change_key(&buf, values, c->n_key);
	map_put(t->stand_ins,
		name_key(t, c->raw->table->id, value_buf_view(&buf)), key);
	return value_buf_end(&buf, x->arena);
}

int translate_probe(struct translate_capture *t, struct capture_handle *h,
		    const struct capture_probe *probe, struct err *e)
{
	struct parents_row x = {
		.child = parents_child(&t->parents, probe->table_id),
		.way = PARENTS_TO_SIDE,
		.arena = &t->arena};
	struct capture_probe raw = *probe;

	if (!x.child || !x.child->is_key_translated || probe->n == 0)
		return t->k->capture.probe(h, probe, e);
	parents_forget(&t->parents);
	arena_clear(&t->arena);
	for (size_t i = 0; i < probe->n; i++)
		(void)parents_key(&t->parents, &x, probe->keys[i]);
	if (parents_fetch(&t->parents, PARENTS_PLAIN, e))
		return e->code;
	struct bytes *keys = arena_zero(&t->arena, probe->n, sizeof *keys);

	for (size_t i = 0; i < probe->n; i++) {
		keys[i] = parents_key(&t->parents, &x, probe->keys[i]);
		if (keys[i].len == 0)
			keys[i] = stand_in(t, &x, probe->keys[i]);
	}
	raw.keys = keys;
	return t->k->capture.probe(h, &raw, e);
}

/* -- one change ------------------------------------------------------------ */
static int read_row(const struct change *c, struct arena *arena,
		    struct change_row *out, struct err *e)
{
	struct value *values =
		arena_zero(arena, c->n_values + 1, sizeof *values);
	struct value *before =
		arena_zero(arena, c->n_values + 1, sizeof *before);

	if (change_values(c, values) ||
	    (c->has_before && change_before(c, before)))
		return err_set(e, ERR_CORRUPT,
			       "could not decode a change" ADVICE_BUG);
	for (uint32_t i = 0; i < c->n_values; i++)
		if (before[i].state == VALUE_ABSENT)
			before[i] = values[i];
	*out = (struct change_row){.op = c->op,
				   .table_id = c->table_id,
				   .key = c->key,
				   .old_key = c->old_key,
				   .heir = c->heir,
				   .values = values,
				   .n_values = c->n_values,
				   .before = c->has_before ? before : NULL,
				   .is_insert = c->is_insert,
				   .is_key_changed = c->is_key_changed,
				   .is_early = c->is_early,
				   .stamp_us = c->stamp_us,
				   .origin = c->origin};
	return 0;
}

/* x->state says whether the key and the new values were found. */
static void translate_row(struct parents *p, struct parents_row *x,
			  struct change_row *row)
{
	struct parents_row before = *x, other = *x;

	if (row->before)
		row->before =
			parents_values(p, &before, row->before, row->n_values);
	if (before.state != PARENT_FOUND)
		row->before = NULL;
	row->heir = parents_key(p, &other, row->heir);
	row->old_key = parents_key(p, &other, row->old_key);
	if (other.state != PARENT_FOUND)
		row->is_key_changed = false;
	row->key = parents_key(p, x, row->key);
	if (row->op != CHANGE_UNREAD)
		row->values = parents_values(p, x, row->values, row->n_values);
	if (row->op == CHANGE_MOVE && row->old_key.len == 0 && !x->link)
		*x = other;
}

static void note_row(void *ctx, const struct reader_row *row)
{
	*(bool *)ctx = true;
}

/* 1: the source still has the row; 0: it has not. */
static int is_still_there(struct translate_capture *t, const struct change *c,
			  struct err *e)
{
	const struct connector_read *read = &t->k->read;
	struct parent_child *child = parents_child(&t->parents, c->table_id);
	bool is_there = false;
	const struct reader_sink sink = {&is_there, note_row};
	int rc = child->reader ? 0
			       : open_reader(t, child->raw, &child->reader, e);

	if (rc == 0)
		rc = (read->find_locked ? read->find_locked : read->find)(
			child->reader, &c->key, 1, &sink, e);
	return rc ? rc : is_there;
}

/* The writer that takes the place of the polled one. */
struct rewrite {
	struct translate_capture *t;
	struct change_writer out;
	enum txn_kind kind; /* of the transaction at hand */
};

/* 1: a later change makes this one unnecessary; 0: none does. */
static int is_superseded(struct rewrite *r, const struct parents_row *x,
			 const struct change *c, struct err *e)
{
	if (r->kind == TXN_OVERWRITTEN)
		return 1;
	if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT)
		return !x->link->reference->is_natural;
	if (c->op == CHANGE_MOVE)
		return 0;
	const int rc = is_still_there(r->t, c, e);

	return rc < 0 ? rc : !rc;
}

static int add_orphan(struct rewrite *r, const struct parents_row *x,
		      const struct change *c, const struct change_row *row,
		      struct err *e)
{
	char missing[384], why[CONNECTOR_TEXT_MAX];
	const int rc = is_superseded(r, x, c, e);

	if (rc)
		return rc < 0 ? rc : 0;
	parents_explain(x, missing, sizeof missing);
	snprintf(why, sizeof why, "%s; %s", missing,
		 row->key.len ? "the row is replicated when it next changes"
			      : "the change cannot be replicated; "
				"verify the table with synodctl verify run");
	change_add_unread(
		&r->out, row,
		&(struct change_unread){.code = ERR_DATA,
					.field = x->link->reference->field,
					.why = bytes_of_text(why)});
	return 0;
}

/* True: it answers a probe of a stand-in. */
static bool add_stand_in(struct rewrite *r, struct change_row *row)
{
	struct map *stand_ins = r->t->stand_ins;

	if (row->op != CHANGE_ABSENT || map_count(stand_ins) == 0)
		return false;
	const struct bytes name = name_key(r->t, row->table_id, row->key);

	if (!map_get(stand_ins, name, &row->key))
		return false;
	change_add(&r->out, row);
	map_delete(stand_ins, name);
	return true;
}

static bool is_large(const struct change *c, const struct change_writer *w)
{
	return w->apart_min && c->whole.len > w->apart_min && c->n_values &&
	       c->op != CHANGE_UNREAD && c->op != CHANGE_SPAN;
}

static struct parents_row to_log(struct translate_capture *t,
				 const struct change *c)
{
	return (struct parents_row){
		.child = parents_child(&t->parents, c->table_id),
		.way = PARENTS_TO_LOG,
		.arena = &t->arena};
}

static int add_change(struct rewrite *r, const struct change *c, struct err *e)
{
	struct parents_row x = to_log(r->t, c);
	struct change_unread unread;
	struct change_row row;

	if (!x.child && !is_large(c, &r->out)) {
		change_add_again(&r->out, c);
		return 0;
	}
	arena_clear(x.arena);
	if (read_row(c, x.arena, &row, e))
		return e->code;
	if (add_stand_in(r, &row))
		return 0;
	if (x.child)
		translate_row(&r->t->parents, &x, &row);
	if (c->op == CHANGE_UNREAD && change_why_unread(c, &unread) == 0)
		change_add_unread(&r->out, &row, &unread);
	else if (x.state != PARENT_FOUND)
		return add_orphan(r, &x, c, &row, e);
	else
		change_add(&r->out, &row);
	return 0;
}

/* -- parents whose key changes --------------------------------------------- */
static bool changes_key(const struct change *c)
{
	return c->op == CHANGE_MOVE ||
	       (c->op == CHANGE_DELETE && c->is_key_changed);
}

/* Of a column outside the key, only a change with old values says so. */
static bool changes_column(struct translate_capture *t,
			   const struct connector_table *table,
			   const struct change *c, const char *column)
{
	uint32_t i = 0;

	while (i < table->side->n_columns &&
	       strcmp(table->side->columns[i], column) != 0)
		i++;
	if (i == table->side->n_columns)
		return false;
	if (changes_key(c))
		return table->table->fields[i]->is_key;
	if (i >= c->n_values)
		return false;
	arena_clear(&t->arena);
	struct value *before =
		arena_zero(&t->arena, c->n_values, sizeof *before);

	return change_before(c, before) == 0 && before[i].state == VALUE_SET;
}

static void suspect_children(struct translate_capture *t,
			     const struct change *c)
{
	const struct parents *p = &t->parents;
	const struct connector_table *table = NULL;

	if (!changes_key(c) && !c->has_before)
		return;
	for (size_t i = 0; !table && i < t->n_tables; i++)
		if (p->raw[i].table->id == c->table_id)
			table = &p->raw[i];
	for (size_t i = 0; table && i < p->n_children; i++)
		for (size_t j = 0; j < p->children[i].n_links; j++) {
			const Synod__Definition__Reference *r =
				p->children[i].links[j].reference;

			if (strcmp(r->table, table->side->table) == 0 &&
			    changes_column(t, table, c, r->by->name))
				t->is_suspect[i] = true;
		}
}

uint32_t translate_take_suspect(struct translate_capture *t)
{
	for (size_t i = 0; t && i < t->parents.n_children; i++)
		if (t->is_suspect[i]) {
			t->is_suspect[i] = false;
			return t->parents.children[i].raw->table->id;
		}
	return 0;
}

/* -- a poll ---------------------------------------------------------------- */
static int add_txn(struct rewrite *r, struct change_reader *in,
		   const struct change_txn *txn, struct err *e)
{
	const bool is_segment = txn->kind == TXN_SEGMENT;
	struct change c;
	int rc = 0;

	if (txn->kind == TXN_ECHO) {
		change_echo(&r->out, txn->task_id, txn->applied_index);
		return 0;
	}
	r->kind = txn->kind;
	change_begin(&r->out, is_segment ? TXN_LOCAL : txn->kind,
		     txn->stamp_us);
	while (rc == 0 && change_next(in, &c) > 0)
		rc = add_change(r, &c, e);
	if (rc)
		change_abort(&r->out);
	else if (is_segment && r->out.n_txn_changes)
		change_segment(&r->out);
	else
		change_end(&r->out);
	return rc;
}

/* Notes the parents that the changes need. 1: the writer has to be rewritten.
 */
static int survey(struct translate_capture *t, const struct change_writer *w,
		  struct err *e)
{
	struct change_reader in;
	struct change_txn txn;
	struct change c;
	bool has_work = false;

	change_reader_init(&in, value_buf_view(&w->buf));
	while (change_next_txn(&in, &txn) > 0)
		while (change_next(&in, &c) > 0) {
			struct parents_row x = to_log(t, &c);
			struct change_row row;

			suspect_children(t, &c);
			has_work |= x.child || is_large(&c, w);
			if (!x.child)
				continue;
			arena_clear(x.arena);
			if (read_row(&c, x.arena, &row, e))
				return e->code;
			translate_row(&t->parents, &x, &row);
		}
	return has_work;
}

int translate_await_visible(const struct connector *k, struct capture_handle *h,
			    struct err *e)
{
	const int64_t end_ms = wait_now_ms() + CONNECTOR_CALL_MS;

	while (k->capture.is_visible) {
		const int rc = k->capture.is_visible(h, e);

		if (rc > 0)
			return 0;
		if (rc < 0 && rc != ERR_CLOSED)
			return rc;
		if (wait_now_ms() > end_ms)
			return err_set(
				e, ERR_BUSY,
				"could not look up rows, because a captured transaction is not visible yet; "
				"check whether its commit waits for a synchronous standby");
		(void)wait_for_socket(&(struct pollfd){.fd = -1}, NULL,
				      VISIBLE_WAIT_MS, NULL);
	}
	return 0;
}

int translate_polled(struct translate_capture *t, struct capture_handle *h,
		     struct change_writer *w, bool is_converted_later,
		     struct err *e)
{
	struct rewrite r = {.t = t};
	struct origin_reader origins;
	struct change_reader in;
	struct change_txn txn;

	parents_forget(&t->parents);
	int rc = w->buf.len ? survey(t, w, e) : 0;

	if (rc <= 0)
		return rc;
	rc = parents_fetch(&t->parents, PARENTS_PLAIN, e);
	if (rc == 0 && parents_forget_missing(&t->parents))
		rc = translate_await_visible(t->k, h, e);
	if (rc == 0)
		rc = parents_fetch(&t->parents, PARENTS_LOCKED, e);
	change_writer_init(&r.out);
	r.out.apart_min = w->apart_min;
	r.out.is_apart_later = is_converted_later;
	r.out.tells_unread = w->tells_unread;
	change_reader_again(&in, &origins, w);
	while (rc == 0 && change_next_txn(&in, &txn) > 0)
		rc = add_txn(&r, &in, &txn, e);
	if (rc)
		change_writer_free(&r.out);
	else
		change_writer_replace(w, &r.out);
	if (rc == ERR_CLOSED)
		rc = e->code = ERR_NETWORK;
	return rc;
}
