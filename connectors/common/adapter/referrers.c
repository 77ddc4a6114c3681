/* The ID map has a digest of each reference, but no index on them. A job that
 * deletes records therefore scans the referring tables once, and then follows
 * the entries that are stored while it runs. This yields candidates, which are
 * checked against their current entries. */
#include "connectors/common/adapter/referrers.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/endian.h"
#include "connectors/common/adapter/inner.h"

enum {
	SCAN_STEP = 2000, /* entries in one turn */
	/* A referring row may itself be deferred a few times. */
	STALLS_MAX = 8,
	ID_SHOWN = 60,
	TABLE_BYTES = 4,
	DIGEST_BYTES = 8
};

struct referrers {
	struct map *wanted;     /* table, digest of a reference */
	struct map *candidates; /* table, digest, key */
	/* table, 0, key: the index of its last mutation */
	struct map *mutations;
	size_t table;        /* that is being scanned */
	struct state_key at; /* empty before its first entry */
};

/* A record that refers to the one that a mutation deletes. */
struct referrer {
	struct resource *resource;
	struct id_map_entry entry;
	struct mutation *mutation; /* its last one in the job; or NULL */
};

struct referrer_list {
	struct referrer *items;
	size_t n, cap;
};

static struct bytes make_name(struct adapter *c, size_t table, uint64_t digest,
			      struct bytes key)
{
	const size_t n_head = TABLE_BYTES + DIGEST_BYTES;
	uint8_t *name = arena_alloc(&c->turn, n_head + key.len);

	put_u32(name, (uint32_t)table);
	put_u64(name + TABLE_BYTES, digest & ~(uint64_t)DIGEST_NORMALIZED);
	if (key.len)
		memcpy(name + n_head, key.data, key.len);
	return (struct bytes){name, n_head + key.len};
}

/* -- which references count ------------------------------------------------ */
static bool is_delete(const struct mutation *o)
{
	return o->op == CHANGE_DELETE ||
	       (o->op == CHANGE_ABSENT && o->is_authority);
}

static bool removes_record(const struct mutation *o)
{
	return is_delete(o) && o->key.len && o->resource->table->can_delete &&
	       !o->resource->table->active_field;
}

static bool can_change_owner(const struct service_table *t)
{
	return t->parent_field && !t->has_child_ids && t->can_update &&
	       t->fields[t->parent_field].writes == SERVICE_ALWAYS;
}

/*
 * Does this field block the delete of the record that it refers to? An
 * association or a child that cannot be moved does not, because it cannot
 * outlive its parent. Nor does a list, which loses only that item.
 */
static bool holds_parent(const struct adapter *c, const struct resource *s,
			 size_t field, const struct resource *parent)
{
	const struct service_field *f = &s->table->fields[field];
	const struct service_reference *reference =
		translator_reference(&c->translator, s->place, field);
	const bool is_single =
		reference ? !reference->is_lookup && !reference->is_many &&
				    !reference->member
			  : c->translator.has_raw_ids[s->place][field];
	const struct service_table *to =
		reference ? &c->service.tables[reference->table]
			  : f->parent_table;

	return is_single && to == parent->table &&
	       (s->sources || s->is_written) && !f->is_byline &&
	       !adapter_key_has_field(s->table, field) &&
	       (field != s->table->parent_field || can_change_owner(s->table));
}

/*
 * Finds the value that the field has if it refers to the mutation's record.
 * Returns false if no such value would block the record's delete.
 */
static bool find_reference(struct adapter *c, const struct resource *s,
			   size_t field, const struct mutation *o,
			   struct value *out)
{
	const struct service_reference *reference =
		s->table->fields[field].reference;
	struct id_map_entry entry;

	if (!holds_parent(c, s, field, o->resource))
		return false;
	if (reference) {
		struct bytes item = adapter_key_text(o->key, &c->turn);

		*out = adapter_ids_join(
			reference, (struct id_list){.items = &item, .n = 1},
			reference->item_type, &c->turn);
		return true;
	}
	if (!id_map_get(&o->resource->entries, o->key, &entry))
		return false;
	*out = (struct value){
		.state = VALUE_SET, .type = VALUE_TEXT, .bytes = entry.id};
	return true;
}

/* -- the scan -------------------------------------------------------------- */
static void match_entry(struct adapter *c, struct referrers *r, size_t table,
			const struct id_map_entry *entry)
{
	const struct bytes none = {0};
	struct bytes unused;

	for (size_t i = 0; i < entry->n_digests; i++) {
		const uint64_t digest = entry->digests[i];

		if (map_get(r->wanted, make_name(c, table, digest, none),
			    &unused))
			map_put(r->candidates,
				make_name(c, table, digest, entry->key), none);
	}
}

static void follow_put(void *ctx, const struct id_map *entries,
		       const struct id_map_entry *entry)
{
	struct adapter *c = ctx;
	const size_t table = (size_t)(entries->table - c->service.tables);

	for (struct adapter_job *job = c->jobs; job; job = job->next_taken)
		if (job->referrers)
			match_entry(c, job->referrers, table, entry);
}

static void watch_mutation(struct adapter *c, struct referrers *r,
			   struct mutation *o)
{
	const struct bytes none = {0};

	o->is_watched = true;
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++)
		for (size_t i = 1; i < s->table->n_fields; i++) {
			const struct service_field *f = &s->table->fields[i];
			struct value v;

			if (!find_reference(c, s, i, o, &v))
				continue;
			const uint64_t digest =
				adapter_field_digest(f, &v, &c->turn);

			map_put(r->wanted, make_name(c, s->place, digest, none),
				none);
			s->entries.on_put = follow_put;
			s->entries.ctx = c;
		}
}

/*
 * Starts a scan for the referrers of all records that the job deletes. A key
 * change can turn into a delete later, which starts another scan.
 */
static void start_scan(struct adapter *c, struct adapter_job *job)
{
	struct referrers *r = mem_zero(1, sizeof *r);

	r->wanted = map_new();
	r->candidates = map_new();
	r->mutations = map_new();
	for (size_t i = 0; i < job->n_mutations; i++) {
		struct mutation *o = &job->mutations[i];

		if (!o->resource || !o->key.len)
			continue;
		map_put(r->mutations,
			make_name(c, o->resource->place, 0, o->key),
			(struct bytes){(const uint8_t *)&i, sizeof i});
		if (removes_record(o) && !mutation_is_final(o))
			watch_mutation(c, r, o);
	}
	adapter_referrers_free(job->referrers);
	job->referrers = r;
}

static bool is_table_wanted(struct adapter *c, const struct referrers *r)
{
	struct bytes name, unused;

	return map_seek(r->wanted, make_name(c, r->table, 0, (struct bytes){0}),
			false, &name, &unused) &&
	       get_u32(name.data) == r->table;
}

bool adapter_referrers_scan(struct adapter *c, struct adapter_job *job)
{
	struct referrers *r = job->referrers;
	struct id_map_entry entry;

	if (!r || r->table == c->n_resources)
		return false;
	for (size_t n = 0; n < SCAN_STEP && r->table < c->n_resources; n++) {
		const struct id_map *entries = &c->resources[r->table].entries;

		if (r->at.len == 0 && is_table_wanted(c, r))
			r->at = id_map_begin(entries);
		if (r->at.len && id_map_next(entries, &r->at, &entry)) {
			match_entry(c, r, r->table, &entry);
		} else {
			r->at.len = 0;
			r->table++;
		}
	}
	return true;
}

void adapter_referrers_free(struct referrers *r)
{
	if (!r)
		return;
	map_free(r->wanted);
	map_free(r->candidates);
	map_free(r->mutations);
	free(r);
}

/* -- the referrers of one record ------------------------------------------- */
static struct mutation *find_mutation(struct adapter *c,
				      struct adapter_job *job,
				      const struct resource *s,
				      struct bytes key)
{
	struct bytes found;
	size_t index;

	if (!map_get(job->referrers->mutations, make_name(c, s->place, 0, key),
		     &found))
		return NULL;
	memcpy(&index, found.data, sizeof index);
	return &job->mutations[index];
}

/*
 * Might the child be moving to another parent? Only then does it block the
 * delete of its current one. Otherwise it is deleted along with it.
 */
static bool may_leave_owner(const struct referrer *x, size_t field)
{
	const struct mutation *o = x->mutation;

	return x->entry.has_rejected_write ||
	       (o && o->state != MUTATION_DONE && !is_delete(o) &&
		value_is_told(&o->values[field]) &&
		!id_map_knows(&x->resource->entries, &x->entry, field,
			      &o->values[field]));
}

struct search {
	struct adapter_job *job;
	const struct mutation *parent;
	struct referrer_list found;
};

static void search_field(struct adapter *c, struct search *search,
			 struct resource *s, size_t field)
{
	const struct mutation *parent = search->parent;
	const struct service_field *f = &s->table->fields[field];
	struct value v;

	if (!find_reference(c, s, field, parent, &v))
		return;
	const struct bytes head =
		make_name(c, s->place, adapter_field_digest(f, &v, &c->turn),
			  (struct bytes){0});
	struct referrer_list *list = &search->found;
	struct bytes name = head, unused;

	while (map_seek(search->job->referrers->candidates, name, true, &name,
			&unused) &&
	       memcmp(name.data, head.data, head.len) == 0) {
		const struct bytes key = {name.data + head.len,
					  name.len - head.len};
		struct referrer x = {
			.resource = s,
			.mutation = find_mutation(c, search->job, s, key)};

		if ((s == parent->resource &&
		     !bytes_compare(key, parent->key)) ||
		    !id_map_get(&s->entries, key, &x.entry) ||
		    !id_map_knows(&s->entries, &x.entry, field, &v) ||
		    (field == s->table->parent_field &&
		     !may_leave_owner(&x, field)))
			continue;
		list->items = mem_room(list->items, list->n, &list->cap,
				       sizeof *list->items);
		list->items[list->n++] = x;
	}
}

/* Appends the referrers of the mutation's record to search->found. */
static void search_referrers(struct adapter *c, struct search *search,
			     const struct mutation *o)
{
	search->parent = o;
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++)
		for (size_t i = 1; i < s->table->n_fields; i++)
			search_field(c, search, s, i);
}

/* -- the decision ---------------------------------------------------------- */
static bool is_pending(const struct referrer *x)
{
	return x->mutation && !mutation_is_final(x->mutation);
}

/* Returns the index of a referrer that the job will not write, or found.n. */
static size_t find_unwritten(const struct search *search)
{
	size_t i = 0;

	while (i < search->found.n && is_pending(&search->found.items[i]))
		i++;
	return i;
}

/* Records that refer to each other can be deleted if the job deletes all that a
 * cascade could reach. Returns the index of one that it does not, or found.n.
 */
static size_t find_survivor(struct adapter *c, struct search *search)
{
	const struct adapter_job *job = search->job;
	bool *is_seen = mem_zero(job->n_mutations, sizeof *is_seen);
	size_t i = 0;

	for (; i < search->found.n; i++) {
		const struct mutation *o = search->found.items[i].mutation;

		if (!is_pending(&search->found.items[i]) || !removes_record(o))
			break;
		if (!is_seen[o - job->mutations])
			search_referrers(c, search, o);
		is_seen[o - job->mutations] = true;
	}
	free(is_seen);
	return i;
}

static void reject_delete(struct adapter_job *job, struct mutation *o,
			  const struct referrer *x)
{
	const struct bytes id = x->entry.id;

	mutation_reject(
		job, o,
		"record %.*s of table %s still refers to this record, and the API might delete both; "
		"update or delete that row, or fix its dead letter, "
		"and this delete is retried automatically",
		(int)(id.len < ID_SHOWN ? id.len : ID_SHOWN),
		(const char *)id.data, x->resource->table->name);
	o->is_referred = true;
}

/*
 * Queues the record and its referrers for reading, because the operator may
 * have changed them in an API that is not polled.
 */
static void read_again(struct adapter *c, const struct mutation *o,
		       const struct referrer_list *list)
{
	struct id_map_entry entry;

	if (id_map_get(&o->resource->entries, o->key, &entry))
		adapter_due_add(c, o->resource, entry.id);
	for (size_t i = 0; i < list->n && i < ADAPTER_READS_MAX; i++)
		adapter_due_add(c, list->items[i].resource,
				list->items[i].entry.id);
}

bool adapter_referrers_allow(struct adapter *c, struct adapter_job *job,
			     struct mutation *o)
{
	if (!removes_record(o))
		return true;
	if (!o->is_watched) {
		start_scan(c, job);
		adapter_referrers_scan(c, job);
	}
	if (job->referrers->table < c->n_resources) {
		c->due_us = adapter_now(c);
		return false;
	}
	const bool is_stalled = job->n_stalls >= STALLS_MAX;
	struct search search = {.job = job};

	search_referrers(c, &search, o);
	const size_t at = is_stalled ? find_survivor(c, &search)
				     : find_unwritten(&search);

	if (at < search.found.n)
		reject_delete(job, o, &search.found.items[at]);
	else if (search.found.n && !is_stalled)
		o->state = MUTATION_DEFERRED;
	if (o->is_referred && o->is_approved)
		read_again(c, o, &search.found);
	free(search.found.items);
	return o->state == MUTATION_WAITS;
}

void adapter_referrers_note_reject(const struct mutation *o)
{
	struct id_map_entry entry;

	if (!o->resource || !o->key.len || is_delete(o) ||
	    !can_change_owner(o->resource->table) ||
	    !id_map_get(&o->resource->entries, o->key, &entry))
		return;
	entry.has_rejected_write = true;
	id_map_put(&o->resource->entries, &entry);
}
