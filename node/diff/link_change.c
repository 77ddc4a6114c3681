/* Sends checked requests to the connectors, and waits for their effect. A row
 * is released only when the connector state shows all reservations, because it
 * would otherwise get a new record. Each phase can be repeated, so an
 * interrupted command is simply run again. */
#include <inttypes.h>
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "node/diff/link_inner.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"

enum {
	COMMAND_ITEMS = 500,
	LOOK_US = 50 * 1000,
	RETRY_US = 500 * 1000,
	/* The ledger ignores a replay while an earlier one is in progress. */
	REPLAY_AGAIN_US = 3 * 1000 * 1000
};

enum change_phase {
	PHASE_CHECK,
	PHASE_REQUEST,
	PHASE_AWAIT_REQUESTS,
	PHASE_ASSIGN,
	PHASE_AWAIT_ASSIGNED,
	PHASE_REPLAY,
	PHASE_AWAIT_LINKS
};

static int enter_phase(struct link_change *c, enum change_phase phase)
{
	c->phase = phase;
	c->at = c->sent_to = 0;
	return BACKGROUND_RUNNING;
}

static int check_change(struct link_change *c, struct err *e)
{
	Synod__Admin__LinkResponse *out = &c->w->result;
	const int rc = link_check(c, e);
	size_t n = 0;

	for (size_t i = 0; i < c->n_records; i++)
		if (!c->records[i].is_named_only)
			c->records[n++] = c->records[i];
	c->n_records = n;
	out->is_refused = out->n_failed > 0;
	if (rc || out->is_refused)
		return rc;
	if (c->w->request->is_dry_run) {
		out->n_changed = n;
		return 0;
	}
	c->w->phase = "links to go";
	c->w->n_done = n;
	return enter_phase(c, PHASE_REQUEST);
}

/* The record that provides the row is not counted. */
static void settle_record(struct link_change *c, struct change_record *r,
			  uint64_t *counter)
{
	r->is_settled = true;
	if (counter && (r->action != LINK_ASSIGN || r->side->takes_keys))
		++*counter;
	c->w->n_done--;
	c->w->n_steps++;
}

static bool is_of_phase(const struct link_change *c,
			const struct change_record *r)
{
	return !r->is_settled &&
	       (r->action == LINK_ASSIGN) == (c->phase >= PHASE_ASSIGN);
}

/* -- commands -------------------------------------------------------------- */
static int write_request(struct link_change *c, struct err *e)
{
	const struct change_record *r = &c->records[c->at++];
	const struct link_reader *s = r->side;

	c->w->n_steps++;
	if (link_write_direct(c->w, r, e))
		return err_wrap(e, s->name);
	return BACKGROUND_RUNNING;
}

static int send_requests(struct link_change *c, struct err *e)
{
	struct link_work *w = c->w;

	while (c->at < c->n_records && !is_of_phase(c, &c->records[c->at]))
		c->at++;
	if (c->at == c->n_records)
		return enter_phase(c, (enum change_phase)(c->phase + 1));
	const struct link_reader *s = c->records[c->at].side;

	if (s->spec.connector->links->write)
		return write_request(c, e);
	Synod__Command__Inbox *inbox = arena_alloc(&w->page, sizeof *inbox);

	synod__command__inbox__init(inbox);
	inbox->connection_id = s->table.side->connection_id;
	inbox->table = s->table.side->table;
	inbox->is_link = true;
	inbox->time_us = w->ports.wall_us(w->ports.ctx);
	inbox->items = arena_zero(&w->page, COMMAND_ITEMS, sizeof(void *));
	for (c->sent_to = c->at;
	     c->sent_to < c->n_records && inbox->n_items < COMMAND_ITEMS;
	     c->sent_to++) {
		const struct change_record *r = &c->records[c->sent_to];

		if (!is_of_phase(c, r))
			continue;
		if (r->side != s)
			break;
		const struct bytes content = s->spec.connector->links->prepare(
			s->handle, r->action, &r->link);
		Synod__Command__Inbox__Item *item =
			arena_alloc(&w->page, sizeof *item);

		synod__command__inbox__item__init(item);
		item->content.data =
			arena_copy(&w->page, content.data, content.len);
		item->content.len = content.len;
		inbox->items[inbox->n_items++] = item;
	}
	w->command = &inbox->base;
	return BACKGROUND_PAUSED;
}

/* The ID of a directory entry is its DN, which the row may change. */
static struct link_entry current_link(const struct change_record *r)
{
	const struct connector_links *links = r->side->spec.connector->links;

	return links->write || !r->link.id.len
		       ? links->by_key(r->side->handle, r->link.key)
		       : links->by_id(r->side->handle, r->link.id);
}

static bool has_wanted_key(const struct change_record *r,
			   const struct link_entry *now)
{
	return now->tie <= TIE_RESERVED &&
	       bytes_compare(now->key, r->link.key) == 0;
}

static int send_replays(struct link_change *c)
{
	struct link_work *w = c->w;
	uint64_t ids[COMMAND_ITEMS];
	size_t n = 0;

	for (c->sent_to = c->at; c->sent_to < c->n_records && n < COMMAND_ITEMS;
	     c->sent_to++) {
		struct change_record *r = &c->records[c->sent_to];

		if (r->is_settled)
			continue;
		const struct link_entry now = current_link(r);

		if (now.tie != TIE_RESERVED || !has_wanted_key(r, &now))
			continue;
		ids[n] = link_find_letter(r->side, r->link.key).id;
		r->is_awaited |= ids[n] != 0;
		n += ids[n] != 0;
	}
	c->replayed_us = w->ports.now_us(w->ports.ctx);
	if (n == 0)
		return enter_phase(c, PHASE_AWAIT_LINKS);
	Synod__Command__Letters *letters =
		arena_alloc(&w->page, sizeof *letters);

	synod__command__letters__init(letters);
	letters->ids = arena_copy(&w->page, ids, n * sizeof ids[0]);
	letters->n_ids = n;
	letters->is_replay = true;
	letters->author = w->request->author;
	letters->time_us = w->ports.wall_us(w->ports.ctx);
	w->command = &letters->base;
	return BACKGROUND_PAUSED;
}

/* A replay that was refused is tried again after REPLAY_AGAIN_US. */
static int take_decision(struct link_change *c, int64_t *wait_us, struct err *e)
{
	const struct task_fate *fate = &c->w->fate;

	if (c->phase == PHASE_REPLAY) {
		for (size_t i = c->at; !fate->code && i < c->sent_to; i++)
			if (!c->records[i].replay_index)
				c->records[i].replay_index = fate->index;
	} else if (fate->code == ERR_FULL || fate->code == ERR_BUSY) {
		*wait_us = RETRY_US;
		c->sent_to = c->at;
	} else if (fate->code) {
		return err_set(
			e, fate->code,
			"%s; some links may have changed, so run the command again",
			err_sentence(fate->code));
	} else {
		c->w->n_steps++;
	}
	c->at = c->sent_to;
	return BACKGROUND_RUNNING;
}

/* -- effects --------------------------------------------------------------- */
static struct shown_table show_record(const struct link_change *c,
				      const struct change_record *r)
{
	const struct task_spec *spec = &c->w->spec;

	return viewer_table(
		spec->viewer, NULL,
		catalog_table(spec->catalog, r->side->table.table->id));
}

const char *link_shown_id(const struct link_change *c,
			  const struct change_record *r, struct bytes id)
{
	const struct shown_table shown = show_record(c, r);

	return shown_is_key_withheld(&shown)
		       ? SHOWN_WITHHELD
		       : arena_text(&c->w->arena, id.data, id.len);
}

static const char *shown_refusal(const struct link_change *c,
				 const struct change_record *r,
				 const char *text)
{
	const struct shown_table shown = show_record(c, r);

	return arena_strdup(&c->w->arena,
			    ROW_REASON(c->w->spec.viewer, &shown, text));
}

static void report_overtaken(struct link_change *c, struct change_record *r)
{
	link_add_problem(
		c, r->line,
		"%s=%s or its row was linked differently in the meantime; "
		"see synodctl link report",
		r->side->name, link_shown_id(c, r, r->link.id));
	settle_record(c, r, NULL);
}

static void look_at_removal(struct link_change *c, struct change_record *r,
			    const struct link_entry *now)
{
	if (has_wanted_key(r, now) || now->is_restoring)
		return;
	if (!now->refusal) {
		settle_record(c, r, &c->w->result.n_changed);
	} else if (now->refusal_number != r->link.refusal_number) {
		link_add_problem(
			c, r->line,
			"%s=%s is unlinked from the row with key %s, but was not restored; "
			"correct the cause and run the command again: %s",
			r->side->name, link_shown_id(c, r, r->link.id),
			link_shown_id(c, r,
				      bytes_of_text(link_key_text(
					      r->link.key, &c->w->arena))),
			shown_refusal(c, r, now->refusal));
		settle_record(c, r, NULL);
	}
}

static void look_at_decline(struct link_change *c, struct change_record *r,
			    const struct link_entry *now)
{
	/* A declined record of a one-way source gets a new row at once. */
	if (r->side->takes_keys && now->tie == TIE_LINKED) {
		settle_record(c, r, &c->w->result.n_changed);
	} else if (now->tie <= TIE_RESERVED) {
		link_add_problem(
			c, r->line,
			"%s=%s was linked in the meantime; see synodctl link report",
			r->side->name, link_shown_id(c, r, now->id));
		settle_record(c, r, NULL);
	} else if (now->is_declined || now->tie == TIE_REMOVED) {
		settle_record(c, r, &c->w->result.n_changed);
	}
}

static bool is_request_taken(struct link_change *c, struct change_record *r)
{
	const struct link_entry now = current_link(r);

	if (r->action == LINK_DECLINE) {
		look_at_decline(c, r, &now);
		return r->is_settled;
	}
	if (r->action >= LINK_REMOVE) {
		look_at_removal(c, r, &now);
		return r->is_settled;
	}
	if (has_wanted_key(r, &now))
		return true;
	const struct link_entry holder = r->side->spec.connector->links->by_key(
		r->side->handle, r->link.key);

	if (now.tie == TIE_LINKED ||
	    (holder.tie == TIE_LINKED &&
	     bytes_compare(holder.id, r->link.id) != 0))
		report_overtaken(c, r);
	return r->is_settled;
}

/* Records are restored in any order, so all of them are looked at. */
static int await_requests(struct link_change *c, int64_t *wait_us)
{
	bool is_complete = true;

	for (size_t i = c->at; i < c->n_records; i++) {
		struct change_record *r = &c->records[i];

		is_complete &= !is_of_phase(c, r) || is_request_taken(c, r);
		c->at += is_complete;
		c->w->n_steps += is_complete;
	}
	if (is_complete)
		return enter_phase(c, (enum change_phase)(c->phase + 1));
	*wait_us = LOOK_US + 50 * (int64_t)c->w->n_done;
	return BACKGROUND_RUNNING;
}

static void look_at_link(struct link_change *c, struct change_record *r)
{
	const struct ledger_letter letter =
		link_find_letter(r->side, r->link.key);
	const struct link_entry now = current_link(r);

	if (!has_wanted_key(r, &now)) {
		report_overtaken(c, r);
	} else if (letter.id && r->replay_index &&
		   letter.index >= r->replay_index) {
		link_add_problem(c, r->line,
				 "%s=%s: dead letter %" PRIu64 ": %s",
				 r->side->name, link_shown_id(c, r, r->link.id),
				 letter.id, shown_refusal(c, r, letter.text));
		settle_record(c, r, NULL);
	} else if (now.tie == TIE_LINKED && !(letter.id && r->replay_index)) {
		settle_record(c, r, &c->w->result.n_changed);
	} else if (!r->is_awaited) {
		settle_record(c, r, &c->w->result.n_reserved);
	}
}

static int await_links(struct link_change *c, int64_t *wait_us)
{
	struct link_work *w = c->w;

	for (size_t i = 0; i < c->n_records; i++)
		if (!c->records[i].is_settled)
			look_at_link(c, &c->records[i]);
	if (w->n_done == 0)
		return 0;
	if (w->ports.now_us(w->ports.ctx) > c->replayed_us + REPLAY_AGAIN_US)
		return enter_phase(c, PHASE_REPLAY);
	*wait_us = LOOK_US + 50 * (int64_t)w->n_done;
	return BACKGROUND_RUNNING;
}

static int step_phase(struct link_change *c, int64_t *wait_us, struct err *e)
{
	if (c->sent_to > c->at)
		return take_decision(c, wait_us, e);
	switch (c->phase) {
	case PHASE_CHECK:
		return check_change(c, e);
	case PHASE_REQUEST:
	case PHASE_ASSIGN:
		return send_requests(c, e);
	case PHASE_REPLAY:
		return send_replays(c);
	case PHASE_AWAIT_LINKS:
		return await_links(c, wait_us);
	default:
		return await_requests(c, wait_us);
	}
}

int link_change_step(struct link_change *c, int64_t *wait_us, struct err *e)
{
	const int rc = step_phase(c, wait_us, e);

	for (const struct change_table *t = c->tables; t; t = t->next)
		for (size_t i = 0; i < t->table->table->n_sides; i++) {
			const struct link_reader *s = &t->sides[i];

			if (s->rules.can_change &&
			    s->spec.connector->links->check &&
			    s->spec.connector->links->check(s->handle, e))
				return err_wrap(e, s->name);
		}
	return rc;
}

void link_change_clear(struct link_change *c)
{
	for (const struct change_table *t = c->tables; t; t = t->next)
		for (size_t i = 0; i < t->table->table->n_sides; i++)
			link_reader_close(&t->sides[i]);
	map_free(c->claims);
	free(c->records);
}
