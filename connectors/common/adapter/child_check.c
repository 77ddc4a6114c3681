#include "connectors/common/adapter/child_check.h"

#include <stdlib.h>

#include "base/endian.h"
#include "connectors/common/adapter/delete_queue.h"
#include "connectors/common/adapter/id_set.h"

enum { CHECK_WALK_MAX = 2000 }; /* entries of one turn */

struct child_check {
	const struct resource *parent;
	struct id_set wanted; /* digests of references to the deleted records */
	size_t table;         /* that is being scanned */
	struct state_key at;  /* empty before its first entry */
};

/* The children of a table with has_child_ids cannot move to another parent. */
bool child_check_refers(const struct resource *child, size_t field,
			const struct resource *parent)
{
	const struct service_table *t = child->table;

	return t->can_list && !t->has_child_ids &&
	       child->watches[field].is_captured &&
	       t->fields[field].parent_table == parent->table;
}

static struct bytes name_digest(uint64_t digest, uint8_t out[8])
{
	put_u64(out, digest & ~(uint64_t)DIGEST_NORMALIZED);
	return (struct bytes){out, 8};
}

static uint64_t digest_reference(struct adapter *c,
				 const struct resource *child, size_t field,
				 const struct id_map_entry *parent)
{
	const bool has_keys =
		translator_reference(&c->translator, child->place, field);
	const struct value v = {
		.state = VALUE_SET,
		.type = VALUE_TEXT,
		.bytes = has_keys ? adapter_key_text(parent->key, &c->turn)
				  : parent->id};

	return adapter_field_digest(&child->table->fields[field], &v, &c->turn);
}

void child_check_add(struct adapter *c, const struct resource *parent,
		     struct bytes id)
{
	struct id_map_entry entry;
	uint8_t name[8];

	if (!c->child_check) {
		c->child_check = mem_zero(1, sizeof *c->child_check);
		c->child_check->parent = parent;
		id_set_reserve(&c->child_check->wanted, parent->deletes.n);
	}
	if (!id_map_by_id(&parent->entries, id, &entry))
		return;
	for (const struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++)
		for (size_t i = 1; i < s->table->n_fields; i++)
			if (child_check_refers(s, i, parent))
				id_set_add(&c->child_check->wanted,
					   name_digest(digest_reference(c, s, i,
									&entry),
						       name));
}

void child_check_end(struct adapter *c)
{
	if (c->child_check)
		id_set_clear(&c->child_check->wanted);
	free(c->child_check);
	c->child_check = NULL;
}

static bool must_scan(const struct resource *s, const struct resource *parent)
{
	for (size_t i = 1; s->table->can_get && i < s->table->n_fields; i++)
		if (child_check_refers(s, i, parent))
			return true;
	return false;
}

static bool is_wanted(const struct child_check *k,
		      const struct id_map_entry *entry)
{
	uint8_t name[8];

	for (size_t i = 0; i < entry->n_digests; i++)
		if (id_set_has(&k->wanted,
			       name_digest(entry->digests[i], name)))
			return true;
	return false;
}

/* Returns false if it is not yet known what has become of the records. */
static bool read_children(struct adapter *c, struct resource *s,
			  struct service_record *records, size_t n)
{
	const int64_t asked_us = adapter_now(c);
	bool is_known = true;

	if (!adapter_may_read(c, s) || !adapter_read_all(c, s, records, n))
		return false;
	adapter_observe_missing(c, s, records, n);
	delete_queue_preview(c, s, records, n);
	for (size_t i = 0; i < n; i++)
		if (records[i].state == RECORD_MISSING)
			is_known = false;
		else
			adapter_observe(
				c, &(struct observation){.resource = s,
							 .record = &records[i],
							 .asked_us = asked_us});
	return is_known;
}

enum child_check_step child_check_step(struct adapter *c)
{
	struct child_check *k = c->child_check;

	while (k->table < c->n_resources &&
	       !must_scan(&c->resources[k->table], k->parent))
		k->table++;
	if (k->table == c->n_resources)
		return CHILD_CHECK_DONE;
	struct resource *s = &c->resources[k->table];
	struct service_record *records =
		arena_zero(&c->turn, ADAPTER_READS_MAX, sizeof *records);
	struct state_key at = k->at.len ? k->at : id_map_begin(&s->entries);
	struct id_map_entry entry;
	bool has_more = true;
	size_t n = 0;

	for (size_t i = 0;
	     has_more && i < CHECK_WALK_MAX && n < ADAPTER_READS_MAX; i++) {
		has_more = id_map_next(&s->entries, &at, &entry);
		if (has_more && is_wanted(k, &entry) &&
		    !delete_queue_has(s, entry.id))
			records[n++].id = entry.id;
	}
	if (n && !read_children(c, s, records, n))
		return CHILD_CHECK_BLOCKED;
	k->at = at;
	if (!has_more) {
		k->at.len = 0;
		k->table++;
	}
	return CHILD_CHECK_GOES_ON;
}
