/* What the log and the journals know about rows that the sides may have lost.
 * Only keys and the fields of edges are kept, in an encrypted spool. */
#include <stdlib.h>

#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/image.h"
#include "node/erase/inner.h"
#include "node/task/history/event.h"
#include "node/task/spool.h"

enum { JOURNAL_RECORDS = 2000 }; /* in one read of the state */

struct past_reader {
	struct erase_work *w;
	struct value values[CHANGE_VALUES_MAX];
	struct value_buf record;
	struct value_buf left_key; /* of the DELETE half of a key change */
	struct err e;

	/* Of the journal that is being read. */
	bool (*next)(struct past_reader *p, const struct kv *kv);
	uint64_t last_id;
	struct ledger_conflict conflict;
	struct repair_row row;
};

static struct erase_table *reached_table(const struct erase_work *w,
					 uint32_t id)
{
	for (size_t i = 0; i < w->n_reached; i++)
		if (w->reached[i]->def->id == id)
			return w->reached[i];
	return NULL;
}

static void spool_version(struct past_reader *p, const struct erase_table *t,
			  struct erase_version v)
{
	p->record.len = 0;
	value_buf_bytes(&p->record, v.key);
	value_buf_bytes(&p->record, v.earlier_key);
	value_buf_bytes(&p->record, v.values);
	if (!p->e.code)
		(void)spool_put(p->w->past, t->place,
				value_buf_view(&p->record), &p->e);
}

static struct bytes project_change(struct past_reader *p, struct erase_table *t,
				   const struct change *c)
{
	const struct reader_row row = {c->key, p->values, c->n_values, true};

	if (!t->n_edges || c->op == CHANGE_UNREAD || !c->n_values ||
	    c->n_values > CHANGE_VALUES_MAX || change_values(c, p->values))
		return (struct bytes){0};
	return erase_project(&(struct erase_side){p->w, t, NULL}, &row,
			     &p->w->scratch);
}

static void spool_change_of(struct past_reader *p, struct erase_table *t,
			    const struct change *c)
{
	struct erase_version v = {.key = c->key, .earlier_key = c->old_key};
	struct change before;

	arena_clear(&p->w->scratch);
	/* The old values may be the only trace of a reference. */
	if (t->is_referrer && c->has_before &&
	    !change_decode(image_before(c, &p->w->scratch), &before))
		spool_version(p, t,
			      (struct erase_version){
				      .key = c->key,
				      .values = project_change(p, t, &before)});
	v.values = project_change(p, t, c);
	if (c->is_key_changed && c->op == CHANGE_PUT)
		v.earlier_key = value_buf_view(&p->left_key);
	spool_version(p, t, v);
	if (c->heir.len)
		spool_version(p, t,
			      (struct erase_version){.key = c->heir,
						     .earlier_key = c->key});
}

static void spool_change(struct past_reader *p, const struct change *c)
{
	struct erase_table *t = reached_table(p->w, c->table_id);

	if (!t || !c->key.len)
		return;
	spool_change_of(p, t, c);
	if (t->twin && t->twin->by_key)
		spool_change_of(p, t->twin, c);
	p->left_key.len = 0;
	if (!c->heir.len && c->is_key_changed && c->op == CHANGE_DELETE)
		value_buf_set(&p->left_key, c->key);
}

static void spool_image(struct past_reader *p, struct bytes image)
{
	struct change c;

	if (!image.len || change_decode(image, &c))
		return;
	c.is_key_changed = false;
	spool_change(p, &c);
}

/* -- journals -------------------------------------------------------------- */
static bool next_conflict(struct past_reader *p, const struct kv *kv)
{
	struct ledger_conflict *c = &p->conflict;

	if (!ledger_next_conflict(kv, p->last_id + 1, c))
		return false;
	p->last_id = c->id;
	spool_image(p, c->base);
	spool_image(p, c->is_a_winner ? c->b.change : c->a.change);
	spool_image(p, c->is_a_winner ? c->a.change : c->b.change);
	return true;
}

static bool next_letter(struct past_reader *p, const struct kv *kv)
{
	struct ledger_letter l;

	if (!ledger_next_letter(kv, p->last_id + 1, &l))
		return false;
	p->last_id = l.id;
	spool_image(p, l.change);
	return true;
}

static bool next_repaired(struct past_reader *p, const struct kv *kv)
{
	struct repair_record r;

	if (p->last_id && repair_journal_next_row(kv, &p->row)) {
		spool_image(p, p->row.before);
		spool_image(p, p->row.after);
		return true;
	}
	if (!repair_journal_next(kv, p->last_id, &r))
		return false;
	p->last_id = r.id;
	p->row = (struct repair_row){.repair_id = r.id};
	return true;
}

static void read_journal(const struct kv *kv, void *arg)
{
	struct past_reader *p = arg;

	for (size_t i = 0; p->next && i < JOURNAL_RECORDS; i++)
		if (!p->next(p, kv))
			p->next = NULL;
}

static void spool_journal(struct past_reader *p,
			  bool (*next)(struct past_reader *, const struct kv *))
{
	p->last_id = 0;
	p->next = next;
	while (p->next)
		erase_read_state(p->w, read_journal, p);
}

/* -- the log --------------------------------------------------------------- */
static const struct catalog_table *wanted_table(void *ctx, uint32_t id)
{
	const struct erase_table *t =
		reached_table(((struct past_reader *)ctx)->w, id);

	return t ? t->entry : NULL;
}

static int spool_event(void *ctx, const struct history_event *event,
		       struct err *e)
{
	/* A dead letter repeats a change that may be outdated by then. */
	if (event->cause != HISTORY_DEAD_LETTER)
		spool_change(ctx, &event->change);
	return 0;
}

static int spool_page(struct past_reader *p, const struct history_page *page,
		      struct err *e)
{
	const struct log_walk walk = {p, wanted_table, NULL, spool_event};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < page->n; i++) {
		struct command_view v;

		if (!history_open_entry(&page->list[i], &v))
			continue;
		rc = history_walk(&walk, &page->list[i], &v, e);
		command_view_clear(&v);
	}
	return rc;
}

static int spool_log(struct past_reader *p, struct err *e)
{
	const struct history_log *log = p->w->ports.history;
	struct history_page page = {0};
	struct history_bounds bounds;
	int rc = 0;

	log->bounds(log->ctx, &bounds);
	struct history_range left = {bounds.first, bounds.last, false};

	while (rc == 0 && left.from <= left.to && !p->w->readers.is_stopped) {
		rc = history_read(log, left, &page, e);
		if (rc == 0) {
			left.from = page.list[page.n - 1].index + 1;
			rc = spool_page(p, &page, e);
			continue;
		}
		/* What retention has removed meanwhile needs no erasure. */
		log->bounds(log->ctx, &bounds);
		if (rc == ERR_NOTFOUND && bounds.first > left.from)
			rc = 0;
		left.from = bounds.first;
	}
	history_page_free(&page);
	return rc;
}

int erase_read_past(struct erase_work *w, struct err *e)
{
	if (spool_open(&w->past, w->spec.scratch, w->n_reached + 1, e))
		return e->code;
	struct past_reader *p = mem_zero(1, sizeof *p);

	p->w = w;
	spool_journal(p, next_repaired);
	spool_journal(p, next_conflict);
	spool_journal(p, next_letter);
	int rc = spool_log(p, e);

	if (rc == 0 && p->e.code)
		rc = err_copy(e, &p->e);
	value_buf_free(&p->record);
	value_buf_free(&p->left_key);
	free(p);
	return rc;
}

struct past_walk {
	struct erase_work *w;
	erase_visit visit;
	void *ctx;
};

static int visit_record(void *ctx, struct bytes record, struct err *e)
{
	const struct past_walk *walk = ctx;
	struct value_reader in = value_reader(record);
	struct erase_version v;

	if (walk->w->readers.is_stopped)
		return err_set(e, ERR_CLOSED, "reading was interrupted");
	v.key = value_read_bytes(&in);
	v.earlier_key = value_read_bytes(&in);
	v.values = value_read_bytes(&in);
	walk->visit(walk->ctx, &v);
	return 0;
}

int erase_walk_past(struct erase_work *w, const struct erase_table *t,
		    erase_visit visit, void *ctx, struct err *e)
{
	return spool_walk(w->past, t->place, visit_record,
			  &(struct past_walk){w, visit, ctx}, e);
}
