/* Removing a link takes two steps. One batch deletes the entry from the ID map
 * and gives the other sides their original values. Only when that is committed
 * is the record written, so no owner can capture that write as a change. It can
 * be repeated, and needs no write-ahead record. */
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/link.h"

enum { UNLINK_US = 1500 * 1000 };

/* Reports that this side has lost the row, so that another side re-sends it. */
static void fetch_row(struct adapter *c, const struct resource *s,
		      struct bytes key)
{
	for (const struct adapter_source *to = s->sources; to; to = to->next)
		if (to->table->is_two_way && s->is_written)
			adapter_emit_read(c, to, TXN_RESTORE,
					  &(struct emission){.key = key});
}

/* Cancels a row's reservation, so that the record becomes a candidate again. */
static void cancel_reservation(struct adapter *c, struct resource *s,
			       struct bytes key)
{
	const struct link_note note =
		link_note_get(&s->entries, PREFIX_LINK_KEY, key);

	if (note.state != LINK_RESERVED)
		return;
	link_note_put(&s->entries, PREFIX_LINK_KEY, key, (struct link_note){0});
	link_note_put(&s->entries, PREFIX_LINK_ID, note.data,
		      (struct link_note){0});
	adapter_due_add(c, s, note.data);
}

static void reserve(struct adapter *c, struct resource *s,
		    const struct link_request *r)
{
	const struct link_note was =
		link_note_get(&s->entries, PREFIX_LINK_ID, r->id);

	if (r->action == LINK_FETCH && adapter_link_is_open(c, s, r->key))
		fetch_row(c, s, r->key);
	if (was.state == LINK_RESERVED || was.state == LINK_ASSIGNED)
		cancel_reservation(c, s, was.data);
	cancel_reservation(c, s, r->key);
	link_note_put(&s->entries, PREFIX_REFUSED, r->id,
		      (struct link_note){0});
	link_note_put(&s->entries, PREFIX_LINK_KEY, r->key,
		      (struct link_note){LINK_RESERVED, r->id});
	link_note_put(&s->entries, PREFIX_LINK_ID, r->id,
		      (struct link_note){r->action == LINK_ASSIGN
						 ? LINK_ASSIGNED
						 : LINK_RESERVED,
					 r->key});
	if (r->action == LINK_ASSIGN)
		adapter_due_add(c, s, r->id);
}

/*
 * Gives the other sides their values from before the link. Only fields in which
 * the record still has its own original are restored, because there the link
 * replaced the row's value.
 */
static void restore_row(struct adapter *c, const struct resource *s,
			const struct id_map_entry *entry,
			const struct link_originals *all)
{
	const size_t n = s->table->n_fields;
	uint64_t *known = arena_zero(&c->turn, n, sizeof *known);
	const struct service_record r = {
		.state = RECORD_WHOLE,
		.id = entry->id,
		.values = arena_zero(&c->turn, n, sizeof *r.values)};

	for (size_t i = 0; i < n; i++) {
		r.values[i].state = VALUE_UNCHANGED;
		known[i] = DIGEST_NORMALIZED;
	}
	for (size_t i = 0; i < all->n; i++) {
		const struct link_original *x = &all->list[i];

		if (!id_map_knows(&s->entries, entry, x->field, &x->record))
			continue;
		r.values[x->field] = x->row;
		known[x->field] = 0;
	}
	adapter_emit_change(c, s,
			    &(struct emission){.key = entry->key,
					       .record = &r,
					       .known = known,
					       .is_part = true});
}

static void queue_restore(const struct adapter *c, struct resource *s,
			  struct bytes id, struct link_note originals)
{
	if (originals.state == LINK_NONE)
		return;
	link_note_put(&s->entries, PREFIX_UNLINK, id, originals);
	s->has_unlinked = s->is_written;
	s->unlinked_batch = c->view.batch;
}

static void remove_link(struct adapter *c, struct resource *s,
			struct id_map_entry *entry, bool is_undo)
{
	const struct id_map *r = &s->entries;
	const struct link_note removed = {LINK_REMOVED, entry->id};
	struct link_originals all = {0};

	if (is_undo)
		all = link_originals_read(
			r, link_note_get(r, PREFIX_LINK_KEY, entry->key));
	adapter_echo_forgo(c, s, entry);
	restore_row(c, s, entry, &all);
	resource_delete(s, entry);
	link_note_put(r, PREFIX_LINK_KEY, entry->key, removed);
	link_note_put(r, PREFIX_LINK_ID, entry->id,
		      (struct link_note){LINK_REMOVED, entry->key});
	if (!s->is_written || !s->table->can_update ||
	    (!all.n && s->table->key != SERVICE_KEY_FIELD))
		return;
	queue_restore(c, s, entry->id, link_originals_write(r, &all));
}

static void decline_match(const struct id_map *entries,
			  const struct link_request *r)
{
	const int prefix = r->id.len ? PREFIX_LINK_ID : PREFIX_LINK_KEY;
	const struct bytes name = r->id.len ? r->id : r->key;
	const enum link_state state =
		link_note_get(entries, prefix, name).state;
	struct id_map_entry entry;

	if (r->id.len ? id_map_by_id(entries, name, &entry)
		      : id_map_get(entries, name, &entry))
		return;
	if (state == LINK_NONE || state == LINK_LISTED || state == LINK_HELD ||
	    state == LINK_DEFERRED)
		link_note_put(
			entries, prefix, name,
			(struct link_note){.state = r->id.len ? LINK_DECLINED
							      : LINK_REMOVED});
}

bool adapter_link_take_request(struct adapter *c, struct resource *s,
			       struct bytes content)
{
	const struct service_table *t = s->table;
	struct link_request r;
	struct id_map_entry entry;

	if (!link_request_read(content, &r) || !t->can_get ||
	    t->key == SERVICE_KEY_ID || t->key == SERVICE_KEY_PARTS)
		return true;
	s->has_hold_news = true;
	if (r.action == LINK_DECLINE) {
		if (s->takes_keys && r.id.len)
			adapter_due_add(c, s, r.id);
		decline_match(&s->entries, &r);
		return true;
	}
	/* The row may have another link by now. */
	if (r.action >= LINK_REMOVE &&
	    link_note_get(&s->entries, PREFIX_LINK_ID, r.id).state ==
		    LINK_REMOVED) {
		queue_restore(c, s, r.id,
			      link_refusal_get(&s->entries, r.id).originals);
		return true;
	}
	const bool is_linked = id_map_get(&s->entries, r.key, &entry);
	const struct pending_write *pending = pending_write_find(c, s, r.key);

	/* The key of an earlier link may still be in a unique field. */
	if ((r.action < LINK_REMOVE && s->has_unlinked) ||
	    (is_linked ? adapter_observe_is_busy(c, s, &entry)
		       : pending && pending->state == PENDING_OPEN))
		return false;
	if (r.action >= LINK_REMOVE && is_linked)
		remove_link(c, s, &entry, r.action == LINK_UNDO);
	else if (r.action >= LINK_REMOVE)
		cancel_reservation(c, s, r.key);
	else if (!is_linked && !id_map_by_id(&s->entries, r.id, &entry))
		reserve(c, s, &r);
	return true;
}

/* -- restoring the record -------------------------------------------------- */
/*
 * Builds the update that clears the key and restores the record's original
 * values. A field that was edited since the link is kept. Returns false if
 * there is nothing to write.
 */
static bool prepare_restore(struct adapter *c, const struct resource *s,
			    const struct service_record *r,
			    struct service_write *w)
{
	const struct service_table *t = s->table;
	const struct link_originals all = link_originals_read(
		&s->entries, link_note_get(&s->entries, PREFIX_UNLINK, r->id));
	const struct bytes key =
		link_note_get(&s->entries, PREFIX_LINK_ID, r->id).data;
	struct value *values =
		arena_zero(&c->turn, t->n_fields, sizeof *values);
	bool has_any =
		t->key == SERVICE_KEY_FIELD &&
		t->fields[0].writes == SERVICE_ALWAYS &&
		!bytes_compare(key, adapter_key_pack(&r->values[0], &c->turn));

	if (has_any)
		values[0].state = VALUE_NULL;
	for (size_t i = 0; i < all.n; i++) {
		const struct link_original *x = &all.list[i];
		const struct service_field *f = &t->fields[x->field];
		const struct value *now = &r->values[x->field];

		if (f->writes != SERVICE_ALWAYS || f->is_transition ||
		    f->is_private || !value_is_told(now) ||
		    adapter_field_compare(f, &x->row, now, &c->turn) ==
			    ADAPTER_OTHER ||
		    adapter_field_compare(f, &x->record, now, &c->turn) ==
			    ADAPTER_SAME)
			continue;
		values[x->field] = x->record;
		has_any = true;
	}
	*w = (struct service_write){
		.op = SERVICE_UPDATE,
		.id = r->id,
		.key = adapter_key_value(key, t->fields[0].type, &c->turn),
		.values = values,
		.version = r->version,
		.raw = r->raw,
		.current = r,
		.is_keyless = true};
	put_u64(w->token, digest64(r->id.data, r->id.len));
	put_u64(w->token + 8, (uint64_t)adapter_wall(c));
	return has_any;
}

static void finish_unlink(const struct resource *s, struct bytes id)
{
	link_note_put(&s->entries, PREFIX_UNLINK, id, (struct link_note){0});
	link_note_put(&s->entries, PREFIX_REFUSED, id, (struct link_note){0});
}

static void keep_refused(struct adapter *c, const struct resource *s,
			 struct bytes id, const char *why)
{
	const struct link_refusal refusal = {
		c->view.batch, why,
		link_note_get(&s->entries, PREFIX_UNLINK, id)};

	link_refusal_put(&s->entries, id, &refusal);
	link_note_put(&s->entries, PREFIX_UNLINK, id, (struct link_note){0});
	adapter_event(c, "unlink_refused", s, (struct bytes){0},
		      "the API refused to restore record %.*s; "
		      "correct the cause and repeat synodctl link remove: %s",
		      (int)id.len, (const char *)id.data, why);
}

static void restore_records(struct adapter *c, struct resource *s,
			    struct service_record *records, size_t n)
{
	struct service_write *writes = arena_zero(&c->turn, n, sizeof *writes);
	struct err e = {0};
	size_t n_writes = 0;

	(void)adapter_read(c, s, records, n);
	for (size_t i = 0; i < n; i++)
		if (records[i].state == RECORD_WHOLE &&
		    prepare_restore(c, s, &records[i], &writes[n_writes]))
			n_writes++;
		else if (records[i].state == RECORD_NAMED)
			keep_refused(c, s, records[i].id,
				     "the account cannot read the record");
		else if (records[i].state != RECORD_UNASKED)
			finish_unlink(s, records[i].id);
	struct service_call call = adapter_call(c, s);

	call.until_us = adapter_now(c) + s->table->every_us + UNLINK_US;
	if (n_writes)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_WRITES],
				     translator_write(&c->translator, &call,
						      writes, n_writes, &e),
				     &e);
	for (const struct service_write *w = writes; w < writes + n_writes;
	     w++) {
		if (w->outcome == SERVICE_REFUSED ||
		    w->outcome == SERVICE_FORBIDDEN)
			keep_refused(c, s, w->id, w->why ? w->why : e.text);
		else if (w->outcome == SERVICE_DONE)
			finish_unlink(s, w->id);
		else
			s->unlink_due_us = adapter_now(c) + UNLINK_US;
	}
}

static bool unlink_some(struct adapter *c, struct resource *s)
{
	const size_t max = s->table->n_at_once < ADAPTER_READS_MAX
				   ? s->table->n_at_once
				   : ADAPTER_READS_MAX;
	struct state_key at =
		state_key(PREFIX_UNLINK, s->entries.number, (struct bytes){0});
	struct service_record *records =
		arena_zero(&c->turn, max + 1, sizeof *records);
	struct bytes value;
	size_t n = 0;

	while (n < max && state_view_next(&c->view, &at, STATE_KEY_HEAD,
					  &c->turn, &value)) {
		const struct bytes id = state_key_rest(&at);

		records[n++].id = (struct bytes){
			arena_copy(&c->turn, id.data, id.len), id.len};
	}
	s->has_unlinked = n > 0;
	if (n)
		restore_records(c, s, records, n);
	return n > 0;
}

bool adapter_unlink_turn(struct adapter *c)
{
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++)
		if (s->has_unlinked && s->unlinked_batch <= c->confirmed &&
		    adapter_is_due(c, s->unlink_due_us) &&
		    adapter_is_due(c,
				   s->problems[CALL_PROBLEM_WRITES].due_us) &&
		    adapter_may_read(c, s) && unlink_some(c, s))
			return true;
	return false;
}
