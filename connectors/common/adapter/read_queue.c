/* The queue of records that must be read although no listing will name them
 * again: a webhook has announced them, their change had to wait, or they lack
 * their key. It is in the connector state, so it survives a failover. */
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/dangling.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/adapter/tombstone.h"

enum {
	DUE_WALK_MAX = 2000,      /* entries of one turn */
	DUE_AGAIN_US = 100 * 1000 /* when all of them had to wait */
};

void adapter_due_add(struct adapter *c, struct resource *s, struct bytes id)
{
	const struct state_key name =
		state_key(PREFIX_DUE, s->entries.number, id);
	struct bytes value;

	if (!s->table->can_get)
		return;
	if (!state_view_get(&c->view, &name, &c->turn, &value))
		state_view_put(&c->view, &name, bytes_of_text("1"));
	s->has_due = true;
}

static void forget_due(struct adapter *c, const struct resource *s,
		       struct bytes id)
{
	const struct state_key name =
		state_key(PREFIX_DUE, s->entries.number, id);

	state_view_delete(&c->view, &name);
}

/* -- reading queued records ------------------------------------------------ */
struct harvest {
	struct service_record *records;
	size_t n;
	struct adapter_job *keying;
	bool has_more;
};

static void add_keying(struct harvest *h, struct resource *s,
		       const struct id_map_entry *entry)
{
	if (!h->keying) {
		h->keying = adapter_job_new(adapter_round_limit(s));
		h->keying->n_mutations = 0;
	}
	struct adapter_job *job = h->keying;

	if (job->n_mutations == adapter_round_limit(s))
		return;
	job->mutations[job->n_mutations++] = (struct mutation){
		.op = CHANGE_PATCH,
		.resource = s,
		.key = adapter_job_keep(job, entry->key),
		.values = arena_zero(&job->arena, s->table->n_fields,
				     sizeof(struct value))};
}

static void take_due(struct adapter *c, struct resource *s, struct bytes id,
		     struct harvest *h)
{
	struct id_map_entry entry;
	const bool is_in_id_map = id_map_by_id(&s->entries, id, &entry);

	if (is_in_id_map ? adapter_observe_is_busy(c, s, &entry)
			 : s->table->key == SERVICE_KEY_OURS &&
				   pending_write_has_create(c, s))
		return;
	/*
	 * Write a missing key first. While writes fail, read the record
	 * instead, because it may also have changed.
	 */
	if (is_in_id_map && entry.lacks_key && s->is_written &&
	    !delete_queue_has(s, id) &&
	    !s->problems[CALL_PROBLEM_WRITES].err.code) {
		if (!c->keying)
			add_keying(h, s, &entry);
		return;
	}
	h->records[h->n++].id =
		(struct bytes){arena_copy(&c->turn, id.data, id.len), id.len};
}

static void gather_due(struct adapter *c, struct resource *s, struct harvest *h)
{
	const struct state_key first =
		state_key(PREFIX_DUE, s->entries.number, (struct bytes){0});
	const bool is_from_first = s->due_at.len == first.len;
	struct bytes value;

	for (size_t i = 0; i < DUE_WALK_MAX && h->n < ADAPTER_READS_MAX; i++) {
		if (!state_view_next(&c->view, &s->due_at, STATE_KEY_HEAD,
				     &c->turn, &value)) {
			s->has_due = i > 0 || !is_from_first;
			s->due_at = first;
			return;
		}
		take_due(c, s, state_key_rest(&s->due_at), h);
	}
	h->has_more = true;
}

static bool read_due(struct adapter *c, struct resource *s)
{
	struct harvest h = {.records = arena_zero(&c->turn, ADAPTER_READS_MAX,
						  sizeof *h.records)};
	const int64_t asked_us = adapter_now(c);
	bool is_stuck = false;

	gather_due(c, s, &h);
	if (h.keying)
		c->keying = h.keying;
	if (h.n) {
		adapter_read(c, s, h.records, h.n);
		adapter_observe_missing(c, s, h.records, h.n);
		adapter_clears_preview(c, s, h.records, h.n);
		delete_queue_preview(c, s, h.records, h.n);
	}
	for (size_t i = 0; i < h.n && (i == 0 || adapter_has_room(c)); i++) {
		if (h.records[i].state == RECORD_UNASKED)
			continue;
		forget_due(c, s, h.records[i].id);
		is_stuck |= !adapter_observe(
			c, &(struct observation){.resource = s,
						 .record = &h.records[i],
						 .n_later = h.n - i - 1,
						 .asked_us = asked_us});
	}
	if (s->problems[CALL_PROBLEM_WRITES].err.code && !h.has_more)
		s->due_us = adapter_now(c) + s->table->every_us;
	else if (s->has_due && (is_stuck || (!h.n && !h.has_more)))
		s->due_us = adapter_now(c) + DUE_AGAIN_US;
	return h.n || h.keying || h.has_more;
}

bool adapter_due_turn(struct adapter *c)
{
	if (adapter_dangling_turn(c))
		return true;
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *s =
			&c->resources[(c->batch + i) % c->n_resources];

		if (s->has_due && s->table->can_get &&
		    adapter_is_due(c, s->due_us) &&
		    adapter_is_due(c, s->parents_due_us) &&
		    adapter_is_due(c, s->unseen_us) && adapter_may_read(c, s) &&
		    read_due(c, s))
			return true;
	}
	return false;
}

/* -- the inbox ------------------------------------------------------------- */
enum { INBOX_LOOK_US = 50 * 1000 };

/* Handles the record in a webhook event. */
static void take_payload(struct adapter *c, struct resource *s,
			 struct bytes payload)
{
	const struct service_call call = adapter_call(c, s);
	struct service_record r = {0};
	struct err e = {0};

	if (translator_unpack(&c->translator, &call, payload, &r, &e)) {
		adapter_event(c, "record_unread", s, (struct bytes){0},
			      "a webhook event was skipped: %s", e.text);
	} else if (s->table->can_get) {
		adapter_due_add(c, s, r.id); /* the payload may be an old one */
	} else if (adapter_tombstone_rejects(c, s, &r)) {
		adapter_event(
			c, "record_unread", s, (struct bytes){0},
			"a webhook event for record %.*s was skipped because it is not newer than the record's deletion; "
			"if the record exists again, edit it",
			(int)r.id.len, (const char *)r.id.data);
	} else {
		r.is_payload = true;
		adapter_observe(
			c, &(struct observation){.resource = s, .record = &r});
	}
}

/*
 * Handles an inbox item. Returns false if it must stay in the inbox. A payload
 * cannot be fetched again, so it stays for as long as its table is paused.
 */
static bool handle_inbox_item(struct adapter *c, struct bytes value)
{
	struct inbox_message post;
	struct id_map_entry entry;
	struct resource *s = inbox_message_read(value, &post)
				     ? resource_find(c, post.table)
				     : NULL;

	if (s && post.is_link)
		return adapter_link_take_request(c, s, post.content);
	if (s && !post.is_payload && post.content.len == 0) {
		if (c->service.share)
			c->service.share(c->service.ctx,
					 adapter_now(c) + ADAPTER_SHARED_US);
		return true;
	}
	/* In a table that is only written, a record that carries one of our
	 * keys belongs to the sync. */
	if (s && !s->sources && s->is_written && !post.is_payload &&
	    s->table->key != SERVICE_KEY_ID &&
	    post.content.len <= SERVICE_ID_MAX &&
	    !id_map_by_id(&s->entries, post.content, &entry))
		adapter_due_add(c, s, post.content);
	if (!s || !s->sources)
		return !s || !post.is_payload;
	if (post.is_payload)
		take_payload(c, s, post.content);
	else if (!s->table->can_get)
		s->changes.due_us = 0;
	else if (post.content.len <= SERVICE_ID_MAX)
		adapter_due_add(c, s, post.content);
	s->due_us = 0;
	return true;
}

bool adapter_inbox_turn(struct adapter *c)
{
	struct state_key at = {.data = {CONNECTOR_STATE_INBOX}, .len = 1};
	struct bytes value;
	bool has_taken = false;

	if (adapter_now(c) < c->inbox_us)
		return false;
	while (adapter_has_room(c) &&
	       state_view_next(&c->view, &at, 1, &c->turn, &value)) {
		if (handle_inbox_item(c, value)) {
			state_view_delete(&c->view, &at);
			has_taken = true;
		}
		arena_clear(&c->turn);
	}
	c->inbox_us = adapter_has_room(c) ? adapter_now(c) + INBOX_LOOK_US : 0;
	return has_taken;
}
