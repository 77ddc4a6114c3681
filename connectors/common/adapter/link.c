#include "connectors/common/adapter/link.h"

#include "base/phrase.h"
#include "connectors/interface/link.h"
#include "proto/level.h"

/*
 * A listed record is trusted only for this long, because a later listing would
 * not show that it was deleted.
 */
#define LISTED_US (3600 * INT64_C(1000000))
#define ADVICE_LINK                                                                \
	"; see synodctl link report, and choose a record with synodctl link set; " \
	"synodctl dlq replay would create another record unless the cause is gone"

/* Larger originals are only in the journal, because a batch has many links. */
enum { ORIGINAL_BYTES_MAX = 32 << 10, EDITS_BYTES_MAX = 2 << 20 };

/* -- records as they were listed ------------------------------------------- */
static bool read_listed(struct adapter *c, const struct resource *s,
			struct bytes id, struct id_map_entry *out)
{
	const struct link_note note =
		link_note_get(&s->entries, PREFIX_LINK_ID, id);

	if (note.state != LINK_LISTED)
		return false;
	struct value_reader in = value_reader(note.data);
	const int64_t listed_us = value_read_zigzag(&in);

	*out = (struct id_map_entry){.id = id};
	out->n_ranks = (uint32_t)value_read_varint(&in);
	out->digests = adapter_digests_read(&in, &c->turn, &out->n_digests);
	return adapter_wall(c) - listed_us < LISTED_US;
}

bool adapter_link_was_listed(struct adapter *c, const struct resource *s,
			     const struct service_record *r)
{
	struct id_map_entry listed;

	return s->pairs && r->values[0].state == VALUE_NULL &&
	       read_listed(c, s, r->id, &listed) &&
	       adapter_observe_is_known(s, &listed, r);
}

void adapter_link_note_listed(struct adapter *c, const struct resource *s,
			      const struct service_record *r)
{
	struct link_note note = {0};
	struct value_buf buf = {0};

	if (!adapter_field_has_match(s->table) ||
	    link_note_get(&s->entries, PREFIX_LINK_ID, r->id).state ==
		    LINK_DECLINED)
		return;
	if (r->values[0].state == VALUE_NULL && !record_has_unknown(r) &&
	    !s->table->file_field && !adapter_inactive_is_record(s->table, r)) {
		if (adapter_link_was_listed(c, s, r))
			return;
		value_buf_zigzag(&buf, adapter_wall(c));
		value_buf_varint(&buf, s->entries.n_ranks);
		adapter_digests_write(&buf, unmapped_digests(c, s, r) + 1,
				      s->table->n_fields - 1);
		note = (struct link_note){LINK_LISTED,
					  value_buf_end(&buf, &c->turn)};
	}
	link_note_put(&s->entries, PREFIX_LINK_ID, r->id, note);
}

/* -- making a link --------------------------------------------------------- */
static bool is_storable(const struct adapter *c, const struct value *v)
{
	struct value_buf buf = {0};

	if (!value_is_told(v))
		return false;
	value_write(&buf, v);
	const size_t len = buf.len;

	value_buf_free(&buf);
	return len <= ORIGINAL_BYTES_MAX &&
	       c->view.edits->len < EDITS_BYTES_MAX;
}

static void save_originals(struct adapter *c, const struct mutation *o,
			   const struct service_record *r)
{
	const struct resource *s = o->resource;
	struct link_originals all = {.place = o->place,
				     .list = arena_zero(&c->turn,
							s->table->n_fields,
							sizeof *all.list)};

	for (size_t i = 1; i < s->table->n_fields; i++) {
		const struct service_field *f = &s->table->fields[i];
		const struct value *row = &o->values[i],
				   *record = &r->values[i];

		if (f->is_file || !is_storable(c, row) ||
		    !is_storable(c, record) ||
		    adapter_field_compare(f, row, record, &c->turn) ==
			    ADAPTER_SAME)
			continue;
		all.list[all.n++] = (struct link_original){
			i, *row, *record,
			.is_kept = o->table->keeps_filled &&
				   !o->table->is_two_way &&
				   adapter_field_is_empty(row) &&
				   !adapter_field_is_empty(record)};
	}
	link_note_put(&s->entries, PREFIX_LINK_KEY, o->key,
		      link_originals_write(&s->entries, &all));
}

static void finish_link(struct adapter *c, const struct mutation *o,
			const struct service_record *r)
{
	struct resource *s = o->resource;
	struct bytes id;

	if (adapter_candidates_find(c, s, r->values, &id) == 1 &&
	    !bytes_compare(id, r->id))
		adapter_candidates_remove(c, s, r->values, id);
	adapter_candidates_release(c, s, o->key);
	if (s->table->key != SERVICE_KEY_PARTS)
		save_originals(c, o, r);
}

static bool is_loaded_row(const struct mutation *o)
{
	return o->op == CHANGE_READ && !o->is_replay;
}

/*
 * Links a loaded row without a request if it equals the record as that was
 * listed. Returns true if the mutation is thereby done.
 */
static bool link_as_listed(struct adapter *c, struct mutation *o,
			   struct bytes id)
{
	struct resource *s = o->resource;
	const size_t n = s->table->n_fields;
	struct id_map_entry entry;

	if (!is_loaded_row(o) || id_map_by_id(&s->entries, id, &entry) ||
	    !read_listed(c, s, id, &entry))
		return false;
	for (size_t i = 1; i < n; i++)
		if (value_is_told(&o->values[i]) &&
		    !id_map_knows(&s->entries, &entry, i, &o->values[i]))
			return false;
	const struct service_record r = {
		.state = RECORD_WHOLE,
		.id = id,
		.values =
			arena_copy(&c->turn, o->values, n * sizeof *o->values)};

	r.values[0] = (struct value){.state = VALUE_NULL};
	entry.key = o->key;
	unmapped_add_entry(c, s, &entry, &r);
	finish_link(c, o, &r);
	mutation_done(o, &entry);
	return true;
}

/*
 * Rejects the mutation so that an operator decides. Returns true instead if the
 * operator has already replayed that dead letter, which is a request for a new
 * record.
 */
static bool ask_operator(struct adapter *c, struct adapter_job *job,
			 struct mutation *o, const char *why)
{
	o->wants_new_record =
		o->is_approved &&
		adapter_candidates_held_by(c, o->resource, o->key) ==
			ADAPTER_HELD_FOR_OPERATOR;
	if (o->wants_new_record)
		return true;
	mutation_reject(job, o, "%s" ADVICE_LINK, why);
	o->is_question = true;
	return false;
}

/*
 * Calls link_duplicates.check. An error is reported and returned as
 * LINK_PENDING, so that the mutation waits.
 */
static int check_duplicates(struct adapter *c, struct adapter_job *job,
			    const struct mutation *o)
{
	const struct link_duplicates *port = c->setup.target.duplicates;
	const struct service_table *t = o->resource->table;
	const size_t n = o->table->n_columns;
	bool *is_matched = arena_zero(&c->turn, n, sizeof *is_matched);
	struct err e = {0};

	if (!port || t->key == SERVICE_KEY_PARTS)
		return LINK_UNIQUE;
	if (c->has_scanned)
		return LINK_PENDING;
	for (size_t i = 0; i < n; i++) {
		const size_t at = adapter_field_find(t, o->table->columns[i]);

		is_matched[i] = at < t->n_fields && t->fields[at].is_matched;
	}
	const int rc = port->check(
		port->ctx,
		&(struct link_row){o->table->id, o->row, is_matched, n,
				   is_loaded_row(o),
				   o->is_approved ? o->place.index : 0},
		&e);

	if (rc < 0)
		adapter_problem_take(
			c, &o->resource->problems[CALL_PROBLEM_WRITES], rc, &e);
	if (rc == LINK_PENDING) {
		c->has_scanned = job->has_advanced = true;
		c->due_us = adapter_now(c);
	}
	return rc < 0 ? LINK_PENDING : rc;
}

/*
 * May a row without a candidate get a new record? If an earlier row has taken
 * the record that this one matches too, an operator must decide.
 */
static bool may_create_record(struct adapter *c, struct adapter_job *job,
			      struct mutation *o)
{
	struct id_map_entry taken;
	const int rc = adapter_candidate_find_taken(c, o, &taken);

	if (rc <= 0)
		return rc == 0;
	const struct bytes key = adapter_key_text(taken.key, &c->turn);
	char why[ERR_TEXT_MAX] = "";

	phrase_add(
		why, sizeof why,
		"several rows match record %.*s, and the one with key %.*s has it; "
		"if that is wrong, run synodctl link remove --undo",
		(int)taken.id.len, (const char *)taken.id.data, (int)key.len,
		(const char *)key.data);
	return ask_operator(c, job, o, why);
}

static bool choose_record(struct adapter *c, struct adapter_job *job,
			  struct mutation *o)
{
	const struct link_note note =
		link_note_get(&o->resource->entries, PREFIX_LINK_KEY, o->key);
	struct bytes id = note.data;

	if (note.state == LINK_REMOVED)
		return ask_operator(
			c, job, o,
			id.len ? "the row's link has been removed"
			       : "the row's match has been declined");
	if (note.state != LINK_RESERVED) {
		if (!is_loaded_row(o) && !adapter_candidates_refresh(c, o))
			return false;
		const int n =
			adapter_candidates_find(c, o->resource, o->values, &id);

		if (n == 0)
			return may_create_record(c, job, o);
		if (n > 1)
			return ask_operator(c, job, o,
					    "several records match the row");
		const int answer = check_duplicates(c, job, o);

		if (answer == LINK_DUPLICATE ||
		    (answer == LINK_UNCHECKED &&
		     !adapter_candidate_claim(c, job, o, id)))
			return ask_operator(
				c, job, o,
				"several rows match the same record");
		if (answer == LINK_PENDING || link_as_listed(c, o, id))
			return false;
	}
	o->pair_id = adapter_job_keep(job, id);
	return true;
}

bool adapter_link_plan(struct adapter *c, struct adapter_job *job,
		       struct mutation *o)
{
	if (o->resource->table->key == SERVICE_KEY_ID)
		return true;
	if (!o->wants_new_record && !choose_record(c, job, o))
		return false;
	if (!o->pair_id.len)
		adapter_link_forget(c, o->resource, o->key);
	return true;
}

/* Has an operator chosen the record, or entered the row's key in it? */
static bool is_chosen(struct adapter *c, const struct mutation *o,
		      const struct service_record *r)
{
	const struct link_note note =
		link_note_get(&o->resource->entries, PREFIX_LINK_ID, r->id);

	return !bytes_compare(
		o->key,
		note.state == LINK_RESERVED || note.state == LINK_ASSIGNED
			? note.data
			: adapter_key_pack(&r->values[0], &c->turn));
}

/*
 * Makes creates in the child tables wait for a fresh listing. A record that
 * already has a key may have been created by Synod before the ID map was rolled
 * back, and so may its children.
 */
static void await_children(struct adapter *c, const struct resource *parent)
{
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++)
		if (s->table->has_child_ids &&
		    adapter_parent_resource(c, s) == parent)
			s->n_listings_owed = 2;
}

bool adapter_link_make(struct adapter *c, struct mutation *o,
		       const struct service_record *r)
{
	struct resource *s = o->resource;
	struct id_map_entry entry;
	const bool is_free = r->state == RECORD_WHOLE &&
			     !id_map_by_id(&s->entries, r->id, &entry);
	const enum link_state state =
		link_note_get(&s->entries, PREFIX_LINK_ID, r->id).state;

	if (link_note_get(&s->entries, PREFIX_LINK_KEY, o->key).state ==
	    LINK_RESERVED) {
		if (!is_free || !is_chosen(c, o, r)) {
			mutation_reject(
				c->round.job, o,
				"record %.*s was chosen for the row, but does not exist or belongs to another; "
				"correct that with synodctl link set or link remove",
				(int)r->id.len, (const char *)r->id.data);
			o->is_question = true;
			return false;
		}
	} else if (!is_free ||
		   (state != LINK_NONE && state != LINK_LISTED &&
		    state != LINK_DECLINED) ||
		   !adapter_candidate_fits(c, o, r)) {
		adapter_candidates_remove(c, s, o->values, o->pair_id);
		return false;
	} else if (state == LINK_DECLINED) {
		(void)ask_operator(c, c->round.job, o,
				   "the row's match has been declined");
		return false;
	} else if (adapter_inactive_is_record(s->table, r)) {
		(void)ask_operator(
			c, c->round.job, o,
			"the record that matches the row is inactive");
		return false;
	}
	if (r->values[0].state == VALUE_SET)
		await_children(c, s);
	unmapped_add(c, s, o->key, r);
	finish_link(c, o, r);
	return true;
}

/* -- afterward ------------------------------------------------------------- */
/* Until the group's echo, the ledger may not have the record's values: the
 * apply task can fail before it has reported them, and then sends the row
 * again. */
void adapter_link_prepare(struct adapter *c, struct mutation *o)
{
	const struct id_map *r = &o->resource->entries;
	bool has_changed = false;

	if (!o->table || r->table->key == SERVICE_KEY_ID)
		return;
	const struct link_originals all = link_originals_read(
		r, link_note_get(r, PREFIX_LINK_KEY, o->key));

	o->is_linking =
		c->setup.level >= LEVEL_COMPLETE_LOG && o->table->is_two_way &&
		(o->op == CHANGE_PUT || o->op == CHANGE_READ) &&
		all.place.task_id == o->place.task_id &&
		all.place.index >
			adapter_echo_writer(c, o->place.task_id)->checkpoint;
	for (size_t i = 0; i < all.n; i++) {
		struct value *v = &o->values[all.list[i].field];

		if (!all.list[i].is_kept || !value_is_told(v))
			continue;
		all.list[i].is_kept =
			adapter_field_is_empty(v) && !o->table->is_two_way;
		has_changed |= !all.list[i].is_kept;
		if (all.list[i].is_kept)
			*v = (struct value){.state = VALUE_ABSENT};
	}
	if (has_changed)
		link_note_put(r, PREFIX_LINK_KEY, o->key,
			      link_originals_write(r, &all));
}

bool adapter_link_is_merging(struct adapter *c, const struct resource *s,
			     const struct id_map_entry *entry)
{
	if (entry->written.task_id || !s->is_two_way)
		return false;
	const struct link_originals all = link_originals_read(
		&s->entries,
		link_note_get(&s->entries, PREFIX_LINK_KEY, entry->key));

	return adapter_echo_is_coming(c, &all.place);
}

void adapter_link_forget(struct adapter *c, struct resource *s,
			 struct bytes key)
{
	const struct link_note note =
		link_note_get(&s->entries, PREFIX_LINK_KEY, key);

	if (note.state == LINK_RESERVED) {
		link_note_put(&s->entries, PREFIX_LINK_ID, note.data,
			      (struct link_note){0});
		adapter_due_add(c, s, note.data);
	}
	link_note_put(&s->entries, PREFIX_LINK_KEY, key, (struct link_note){0});
	adapter_candidates_release(c, s, key);
}

bool adapter_link_is_open(struct adapter *c, const struct resource *s,
			  struct bytes key)
{
	return link_note_get(&s->entries, PREFIX_LINK_KEY, key).state ||
	       adapter_candidates_held_by(c, s, key);
}
