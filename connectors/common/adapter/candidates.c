/* Under the digest of the `match` fields, the connector state has "1" and the
 * ID of the record with those values, or "2" if there are several. Those are
 * listed under MEMBERS, unless an earlier release found them. */
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/value/match.h"
#include "proto/level.h"

enum { DIGEST_BYTES = 8, REFRESH_READS_MAX = 8 };

enum hold_index {
	BY_KEY = 'K',  /* a key: enum adapter_hold, and the digest */
	ROWS = 'D',    /* a digest and a key */
	CLAIMS = 'C',  /* a digest: "1" or "2" rows want it, and an ID */
	MEMBERS = 'M', /* a digest and the ID of one of several candidates */
	RECORDS = 'R'  /* a digest and an ID */
};

static struct state_key name_held(const struct resource *s,
				  enum hold_index index, const uint8_t *digest,
				  struct bytes rest)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, index);
	value_buf_put(&buf, digest, digest ? DIGEST_BYTES : 0);
	value_buf_put(&buf, rest.data, rest.len);
	const struct state_key name =
		state_key(PREFIX_HOLD, s->entries.number, value_buf_view(&buf));

	value_buf_free(&buf);
	return name;
}

/*
 * Builds the state key for the values of the `match` fields, ignoring case.
 * Returns false if one is empty or the table has none. is_ascii selects the
 * form used before feature version 5, which ignored case only in ASCII.
 */
static bool name_folded(struct adapter *c, const struct resource *s,
			const struct value *values, bool is_ascii,
			struct state_key *out)
{
	uint8_t digest[DIGEST_BYTES] = {0};
	bool has_any = false;

	for (size_t i = 1; s->pairs && i < s->table->n_fields; i++) {
		const struct service_field *f = &s->table->fields[i];

		if (!f->is_matched)
			continue;
		if (values[i].state != VALUE_SET ||
		    adapter_field_is_empty(&values[i]))
			return false;
		const struct value v =
			is_ascii ? values[i]
				 : match_lowercase(&values[i], &c->turn);

		has_any = true;
		put_u64(digest, digest64_seed(digest, sizeof digest,
					      adapter_field_loose_digest(
						      f, &v, &c->turn)));
	}
	*out = state_key(PREFIX_MATCH, s->entries.number,
			 (struct bytes){digest, sizeof digest});
	return has_any;
}

static bool name_match(struct adapter *c, const struct resource *s,
		       const struct value *values, struct state_key *out)
{
	return name_folded(c, s, values, c->setup.level < LEVEL_COMPLETE_LOG,
			   out);
}

/*
 * Builds the candidate key of an association from ids, which has one value per
 * field. An association gets its row key only when the records that it joins
 * have theirs, so it is indexed by their remote IDs.
 */
static struct state_key name_association(struct adapter *c,
					 const struct resource *s,
					 const struct value *ids)
{
	const struct value all = adapter_key_compose(s->table, ids, &c->turn);
	uint8_t digest[8];

	put_u64(digest, adapter_field_loose_digest(&s->table->fields[0], &all,
						   &c->turn));
	return state_key(PREFIX_MATCH, s->entries.number,
			 (struct bytes){digest, sizeof digest});
}

static struct state_key name_wanted(struct adapter *c, const struct resource *s,
				    const struct value *values)
{
	const struct service_table *t = s->table;
	struct value *ids =
		arena_copy(&c->turn, values, t->n_fields * sizeof *ids);
	struct id_map_entry parent;

	for (size_t i = 0; i < t->n_key_parts; i++) {
		const struct service_reference *reference =
			t->fields[t->key_parts[i]].reference;
		struct value *v = &ids[t->key_parts[i]];

		if (reference && !reference->is_lookup &&
		    id_map_get(&c->resources[reference->table].entries,
			       adapter_key_pack(v, &c->turn), &parent))
			*v = (struct value){.state = VALUE_SET,
					    .type = VALUE_TEXT,
					    .bytes = parent.id};
	}
	return name_association(c, s, ids);
}

static struct state_key name_offered(struct adapter *c,
				     const struct resource *s,
				     const struct service_record *r)
{
	const struct service_table *t = s->table;
	struct value *ids =
		arena_copy(&c->turn, r->values, t->n_fields * sizeof *ids);

	for (size_t i = 1; i < t->n_fields; i++)
		if (t->fields[i].reference &&
		    !t->fields[i].reference->is_lookup)
			ids[i] = r->ids->values[i];
	return name_association(c, s, ids);
}

/* -- candidates ------------------------------------------------------------ */
static bool find_entry(struct adapter *c, const struct resource *s,
		       const struct value *values, struct state_key *name,
		       struct bytes *value)
{
	if (s->table->key == SERVICE_KEY_PARTS)
		*name = name_wanted(c, s, values);
	else if (!name_match(c, s, values, name))
		return false;
	return state_view_get(&c->view, name, &c->turn, value) ||
	       (name_folded(c, s, values, true, name) &&
		state_view_get(&c->view, name, &c->turn, value));
}

int adapter_candidates_find(struct adapter *c, const struct resource *s,
			    const struct value *values, struct bytes *id)
{
	struct state_key name;
	struct bytes value;

	if (!find_entry(c, s, values, &name, &value))
		return 0;
	*id = (struct bytes){value.data + 1, value.len - 1};
	return value.data[0] - '0';
}

static struct state_key name_member(const struct resource *s,
				    const struct state_key *entry,
				    struct bytes id)
{
	return name_held(s, MEMBERS, state_key_rest(entry).data, id);
}

static size_t list_members(struct adapter *c, const struct resource *s,
			   const struct state_key *entry,
			   struct service_record *out, size_t max)
{
	struct state_key at = name_member(s, entry, (struct bytes){0});
	const size_t head = at.len;
	struct bytes id;
	size_t n = 0;

	while (n < max && state_view_next(&c->view, &at, head, &c->turn, &id))
		out[n++] = (struct service_record){.id = id};
	return n;
}

static void add_member(struct adapter *c, const struct resource *s,
		       const struct state_key *entry, struct bytes id)
{
	const struct state_key name = name_member(s, entry, id);
	struct bytes value;

	if (c->setup.level >= LEVEL_COMPLETE_LOG &&
	    !state_view_get(&c->view, &name, &c->turn, &value))
		state_view_put(&c->view, &name, id);
}

static void put_counted(struct adapter *c, const struct state_key *name,
			bool are_several, struct bytes id)
{
	struct value_buf value = {0};

	value_buf_set(&value, bytes_of_text(are_several ? "2" : "1"));
	value_buf_put(&value, id.data, id.len);
	state_view_put(&c->view, name, value_buf_view(&value));
	value_buf_free(&value);
}

void adapter_candidate_add(struct adapter *c, const struct resource *s,
			   const struct service_record *r)
{
	const bool is_association =
		s->table->key == SERVICE_KEY_PARTS && s->is_written;
	struct service_record member;
	struct state_key name;
	struct bytes id = {0};

	if (is_association)
		name = name_offered(c, s, r);
	else if (!name_match(c, s, r->values, &name))
		return;
	const int n = is_association
			      ? 0
			      : adapter_candidates_find(c, s, r->values, &id);

	if (n == 1 && bytes_compare(id, r->id) == 0)
		return;
	if (n == 1)
		add_member(c, s, &name, id);
	if (n && list_members(c, s, &name, &member, 1))
		add_member(c, s, &name, r->id);
	if (n < 2)
		put_counted(c, &name, n == 1, r->id);
}

void adapter_candidates_remove(struct adapter *c, const struct resource *s,
			       const struct value *values, struct bytes id)
{
	struct service_record left[2];
	struct state_key name;
	struct bytes value;

	if (!find_entry(c, s, values, &name, &value))
		return;
	if (value.data[0] == '1' || !list_members(c, s, &name, left, 1)) {
		state_view_delete(&c->view, &name);
		return;
	}
	struct state_key member = name_member(s, &name, id);

	state_view_delete(&c->view, &member);
	if (list_members(c, s, &name, left, 2) != 1)
		return;
	member = name_member(s, &name, left[0].id);
	state_view_delete(&c->view, &member);
	put_counted(c, &name, false, left[0].id);
}

bool adapter_candidate_fits(struct adapter *c, const struct mutation *o,
			    const struct service_record *r)
{
	struct state_key a, b;
	struct bytes value;

	return find_entry(c, o->resource, o->values, &a, &value) &&
	       find_entry(c, o->resource, r->values, &b, &value) &&
	       !bytes_compare(state_key_rest(&a), state_key_rest(&b));
}

bool adapter_candidates_refresh(struct adapter *c, struct mutation *o)
{
	struct resource *s = o->resource;
	struct service_record records[REFRESH_READS_MAX];
	struct id_map_entry entry;
	struct state_key name;
	struct bytes value;

	if (!find_entry(c, s, o->values, &name, &value))
		return true;
	const size_t n = list_members(c, s, &name, records, REFRESH_READS_MAX);
	size_t n_left = n;

	if (n == 0)
		return true;
	if (!adapter_may_read(c, s) || !adapter_read_all(c, s, records, n))
		return false;
	/* The last candidate is read when it is linked. */
	for (const struct service_record *r = records;
	     r < records + n && n_left > 1; r++) {
		const bool is_gone = r->state == RECORD_WHOLE
					     ? !adapter_candidate_fits(c, o, r)
					     : r->state != RECORD_NAMED;

		if (!is_gone && !id_map_by_id(&s->entries, r->id, &entry))
			continue;
		adapter_candidates_remove(c, s, o->values, r->id);
		n_left--;
		/*
		 * If the operator removed a duplicate before the replay, the
		 * replay is not a request for a new record.
		 */
		o->is_approved &= !is_gone;
	}
	if (n_left > 1 || n < REFRESH_READS_MAX)
		return true;
	c->due_us = adapter_now(c);
	return false;
}

/* -- rows of a source that cannot be scanned ------------------------------- */
static void mark_rivals(struct adapter *c, struct adapter_job *job)
{
	struct map *firsts = map_new();

	for (size_t i = 0; i < job->n_mutations; i++) {
		struct mutation *o = &job->mutations[i];
		struct state_key name;
		struct bytes found;
		size_t first;

		if (!o->resource || !o->values || o->replaced_by ||
		    (o->op != CHANGE_PUT && o->op != CHANGE_READ) ||
		    !name_match(c, o->resource, o->values, &name))
			continue;
		const struct bytes match = {name.data, name.len};

		if (!map_get(firsts, match, &found)) {
			map_put(firsts, match,
				(struct bytes){(const uint8_t *)&i, sizeof i});
			continue;
		}
		memcpy(&first, found.data, sizeof first);
		if (bytes_compare(job->mutations[first].key, o->key) != 0)
			job->mutations[first].has_rival = o->has_rival = true;
	}
	map_free(firsts);
	job->knows_rivals = true;
}

static bool name_claim(struct adapter *c, const struct resource *s,
		       const struct value *values, struct state_key *out)
{
	struct state_key match;

	if (!name_match(c, s, values, &match))
		return false;
	*out = name_held(s, CLAIMS, state_key_rest(&match).data,
			 (struct bytes){0});
	return true;
}

bool adapter_candidate_claim(struct adapter *c, struct adapter_job *job,
			     const struct mutation *o, struct bytes id)
{
	struct state_key name;
	struct bytes value;

	if (!name_claim(c, o->resource, o->values, &name))
		return true;
	if (!job->knows_rivals)
		mark_rivals(c, job);
	const bool are_several =
		o->has_rival ||
		(state_view_get(&c->view, &name, &c->turn, &value) &&
		 value.data[0] == '2');

	put_counted(c, &name, are_several, id);
	return !are_several;
}

int adapter_candidate_find_taken(struct adapter *c, const struct mutation *o,
				 struct id_map_entry *out)
{
	struct resource *s = o->resource;
	struct state_key name, now;
	struct bytes value;

	if (!name_claim(c, s, o->values, &name) ||
	    !state_view_get(&c->view, &name, &c->turn, &value))
		return 0;
	struct service_record r = {.id = {value.data + 1, value.len - 1}};

	if (id_map_by_id(&s->entries, r.id, out) &&
	    (!adapter_may_read(c, s) || !adapter_read_all(c, s, &r, 1)))
		return -1;
	if (r.state == RECORD_NAMED ||
	    (r.state == RECORD_WHOLE && name_claim(c, s, r.values, &now) &&
	     !bytes_compare(state_key_rest(&name), state_key_rest(&now))))
		return 1;
	state_view_delete(&c->view, &name);
	return 0;
}

/* -- held rows ------------------------------------------------------------- */
static bool has_held_row(struct adapter *c, const struct resource *s,
			 const uint8_t *digest)
{
	struct state_key at = name_held(s, ROWS, digest, (struct bytes){0});
	struct bytes value;

	return state_view_next(&c->view, &at, at.len, &c->turn, &value);
}

enum adapter_hold adapter_candidates_held_by(struct adapter *c,
					     const struct resource *s,
					     struct bytes key)
{
	const struct state_key name = name_held(s, BY_KEY, NULL, key);
	struct bytes value;

	return state_view_get(&c->view, &name, &c->turn, &value)
		       ? (enum adapter_hold)value.data[0]
		       : ADAPTER_NOT_HELD;
}

void adapter_candidates_hold(struct adapter *c, const struct mutation *o)
{
	struct resource *s = o->resource;
	uint8_t hold[1 + DIGEST_BYTES] = {
		o->is_question ? ADAPTER_HELD_FOR_OPERATOR : ADAPTER_HELD};
	struct id_map_entry entry;
	struct state_key name;
	struct bytes id;

	if (!s || !o->key.len || id_map_get(&s->entries, o->key, &entry))
		return;
	if (name_match(c, s, o->values, &name) &&
	    adapter_candidates_find(c, s, o->values, &id))
		memcpy(hold + 1, state_key_rest(&name).data, DIGEST_BYTES);
	else if (!link_note_get(&s->entries, PREFIX_LINK_KEY, o->key).state)
		return;
	adapter_candidates_release(c, s, o->key);
	name = name_held(s, BY_KEY, NULL, o->key);
	state_view_put(&c->view, &name, (struct bytes){hold, sizeof hold});
	name = name_held(s, ROWS, hold + 1, o->key);
	state_view_put(&c->view, &name, bytes_of_text("1"));
}

void adapter_candidates_release(struct adapter *c, struct resource *s,
				struct bytes key)
{
	struct state_key at = name_held(s, BY_KEY, NULL, key);
	struct bytes hold, value;

	if (!state_view_get(&c->view, &at, &c->turn, &hold))
		return;
	state_view_delete(&c->view, &at);
	at = name_held(s, ROWS, hold.data + 1, key);
	state_view_delete(&c->view, &at);
	if (has_held_row(c, s, hold.data + 1))
		return;
	at = name_held(s, RECORDS, hold.data + 1, (struct bytes){0});
	for (const size_t head = at.len;
	     state_view_next(&c->view, &at, head, &c->turn, &value);) {
		adapter_due_add(c, s,
				(struct bytes){at.data + head, at.len - head});
		state_view_delete(&c->view, &at);
	}
}

bool adapter_candidate_waits(struct adapter *c, const struct resource *s,
			     const struct service_record *r)
{
	struct state_key name;
	struct bytes value;

	if (!name_match(c, s, r->values, &name) ||
	    !has_held_row(c, s, state_key_rest(&name).data))
		return false;
	adapter_candidate_add(c, s, r);
	name = name_held(s, RECORDS, state_key_rest(&name).data, r->id);
	if (!state_view_get(&c->view, &name, &c->turn, &value))
		state_view_put(&c->view, &name, bytes_of_text("1"));
	return true;
}

/* -- records that are listed too late -------------------------------------- */
void adapter_candidates_note_none(struct adapter *c, const struct mutation *o)
{
	const struct resource *s = o->resource;
	struct state_key name;

	if (name_match(c, s, o->values, &name))
		adapter_memo_put(c, MEMO_CREATED, s, state_key_rest(&name),
				 (uint64_t)(adapter_now(c) + s->table->lag_us +
					    2 * s->table->every_us));
}

void adapter_candidate_report_late(struct adapter *c, const struct resource *s,
				   const struct service_record *r)
{
	struct state_key name;

	if (name_match(c, s, r->values, &name) &&
	    adapter_memo_get(c, MEMO_CREATED, s, state_key_rest(&name)) >
		    (uint64_t)adapter_now(c))
		adapter_event(
			c, "record_twin", s, (struct bytes){0},
			"record %.*s matches a row for which Synod has just created another record; "
			"merge the two in the API",
			(int)r->id.len, (const char *)r->id.data);
}
