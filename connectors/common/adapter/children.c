/* What happens to child records when their parent changes. The children of a
 * parent are captured only while it is admitted: mapped, and within the sync's
 * row filter. */
#include "base/endian.h"
#include "connectors/common/adapter/inner.h"
#include "proto/definition.pb-c.h"

enum { INDEX_WALK_MAX = 500 }; /* parents of one turn */

struct resource *adapter_parent_resource(const struct adapter *c,
					 const struct resource *s)
{
	const size_t field = s->table->parent_field;

	return field ? &c->resources[s->table->fields[field].reference->table]
		     : NULL;
}

static bool is_child_of(const struct adapter *c, const struct resource *child,
			const struct resource *s)
{
	return (child->sources || child->is_written) &&
	       adapter_parent_resource(c, child) == s;
}

static bool has_entry(struct adapter *c, int prefix,
		      const struct resource *child, struct bytes parent_id)
{
	const struct state_key name =
		state_key(prefix, child->entries.number, parent_id);
	struct bytes value;

	return state_view_get(&c->view, &name, &c->turn, &value);
}

static void set_admitted(struct adapter *c, const struct resource *child,
			 struct bytes parent_id, bool is_admitted)
{
	const struct state_key name =
		state_key(PREFIX_ADMITTED, child->entries.number, parent_id);

	state_view_put(&c->view, &name, bytes_of_text(is_admitted ? "1" : ""));
}

/*
 * Marks a parent whose children must be listed. Every mark has a new value, so
 * that a listing cannot clear a mark that was set after it read the children.
 */
static void mark_parent(struct adapter *c, struct resource *child,
			struct bytes parent_id, bool is_creating)
{
	const struct state_key name =
		state_key(PREFIX_CHANGED, child->entries.number, parent_id);
	uint8_t mark[9] = {0};
	struct bytes old;

	put_u64(mark, (uint64_t)c->run_us + c->n_marks++);
	/* A create of this round has marked the parent, but is not a pending
	 * write yet. */
	if (c->round.job && state_view_get(&c->view, &name, &c->turn, &old))
		is_creating |= old.data[old.len - 1] == TRANSLATOR_CREATING;
	if (is_creating || pending_write_has_create(c, child))
		mark[8] = TRANSLATOR_CREATING;
	state_view_put(&c->view, &name, (struct bytes){mark, sizeof mark});
	if (child->table->has_child_ids)
		child->changes.due_us = 0;
}

bool adapter_children_are_listed(const struct adapter *c,
				 const struct resource *s)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (c->resources[i].sources &&
		    c->resources[i].table->has_child_ids &&
		    is_child_of(c, &c->resources[i], s))
			return true;
	return false;
}

bool adapter_child_is_admitted(struct adapter *c, const struct resource *s,
			       const struct service_record *r)
{
	if (!s->table->parent_field)
		return true;
	if (!r->ids)
		return false;
	const struct value *id = &r->ids->values[s->table->parent_field];

	return id->state == VALUE_SET && id->bytes.len > 0 &&
	       id->bytes.len <= SERVICE_ID_MAX &&
	       has_entry(c, PREFIX_ADMITTED, s, id->bytes);
}

void adapter_child_expect(struct adapter *c, const struct mutation *o)
{
	struct resource *s = o->resource;
	struct id_map_entry parent;

	if (s->table->has_child_ids &&
	    adapter_parent_of_mutation(c, o, &parent))
		mark_parent(c, s, parent.id, true);
}

/* -- a parent leaves ------------------------------------------------------- */
static void delete_children(struct adapter *c, struct resource *child,
			    struct bytes parent_id)
{
	struct state_key at = state_key(
		PREFIX_ID, child->entries.number,
		adapter_child_id_join((struct child_id){.parent = parent_id},
				      &c->turn));
	const size_t n_head = at.len;
	struct id_map_entry entry;
	struct bytes key;

	while (state_view_next(&c->view, &at, n_head, &c->turn, &key)) {
		/* The children of parent A/B have the prefix of parent A too.
		 */
		if (!id_map_get(&child->entries, key, &entry) ||
		    bytes_compare(adapter_child_id_split(entry.id).parent,
				  parent_id))
			continue;
		struct pending_write *d = pending_write_find(c, child, key);

		if (d)
			pending_write_end(c, d);
		adapter_echo_forgo(c, child, &entry);
		adapter_emit_change(c, child, &(struct emission){.key = key});
		resource_delete(child, &entry);
	}
}

static bool refers_to(const struct adapter *c, const struct resource *other,
		      const struct resource *s)
{
	for (size_t i = 1; i < other->table->n_fields; i++) {
		const struct service_reference *reference =
			translator_reference(&c->translator, other->place, i);

		if (reference && !reference->is_lookup &&
		    reference->table == s->place)
			return true;
	}
	return false;
}

void adapter_children_drop(struct adapter *c, const struct resource *s,
			   struct bytes id)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *other = &c->resources[i];

		/*
		 * The API may have deleted or changed the referring records
		 * along with this one, so list them at once.
		 */
		if (other->sources && refers_to(c, other, s))
			other->changes.due_us = other->deleted.due_us = 0;
		if (!is_child_of(c, other, s))
			continue;
		if (has_entry(c, PREFIX_ADMITTED, other, id))
			set_admitted(c, other, id, false);
		if (other->table->has_child_ids)
			delete_children(c, other, id);
	}
}

static bool keeps_left(const struct resource *s)
{
	for (const struct adapter_source *to = s->sources; to; to = to->next)
		if (to->table->side->keeps_left)
			return true;
	return false;
}

/* -- a parent is read ------------------------------------------------------ */
static void admit(struct adapter *c, struct resource *child, struct bytes id,
		  enum parent_news news)
{
	const bool is_new = !has_entry(c, PREFIX_ADMITTED, child, id);
	const struct service_table *t = child->table;

	if (is_new)
		set_admitted(c, child, id, true);
	if (!child->sources || adapter_listing_is_ahead(c, child))
		return;
	if (t->can_list_children &&
	    (is_new || (t->has_child_ids && news != PARENT_UNCHANGED)))
		mark_parent(c, child, id, false);
	else if (is_new && news != PARENT_ENROLLED && t->can_list)
		adapter_sweep_ask(child);
}

void adapter_children_admit(struct adapter *c, const struct resource *s,
			    struct bytes id)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (is_child_of(c, &c->resources[i], s))
			set_admitted(c, &c->resources[i], id, true);
}

void adapter_children_note(struct adapter *c, const struct resource *s,
			   struct bytes key, const struct service_record *r,
			   enum parent_news news)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *child = &c->resources[i];

		if (!is_child_of(c, child, s))
			continue;
		if (adapter_emit_takes_part(c, s, key, r)) {
			admit(c, child, r->id, news);
		} else if (news == PARENT_EDITED &&
			   has_entry(c, PREFIX_ADMITTED, child, r->id)) {
			set_admitted(c, child, r->id, false);
			if (child->table->has_child_ids && !keeps_left(s))
				delete_children(c, child, r->id);
		}
	}
}

/* -- a child table joins a sync -------------------------------------------- */
/*
 * Queues the next parents of a newly used child table for reading. Parents are
 * not admitted while the child table is unused or paused, so all of them must
 * be visited. An entry with an empty ID records that this is done.
 */
static void index_parents(struct adapter *c, struct resource *child)
{
	struct resource *s = adapter_parent_resource(c, child);
	struct id_map_entry entry;

	for (size_t i = 0; i < INDEX_WALK_MAX; i++) {
		if (!id_map_next(&s->entries, &child->index_at, &entry)) {
			set_admitted(c, child, (struct bytes){0}, true);
			child->is_indexed = true;
			return;
		}
		const bool is_read = s->sources && s->table->can_get;

		if (is_read)
			adapter_due_add(c, s, entry.id);
		if (!is_read || has_entry(c, PREFIX_ADMITTED, child, entry.id))
			admit(c, child, entry.id, PARENT_CHANGED);
	}
}

bool adapter_children_turn(struct adapter *c)
{
	const struct bytes none = {0};

	for (size_t i = 0; i < c->n_resources; i++) {
		struct resource *child = &c->resources[i];

		if (child->is_indexed || !child->table->parent_field)
			continue;
		const bool is_used = child->sources || child->is_written;
		const bool was_used =
			has_entry(c, PREFIX_ADMITTED, child, none);

		if (is_used && !was_used) {
			index_parents(c, child);
			return true;
		}
		if (was_used && !is_used)
			set_admitted(c, child, none, false);
		child->is_indexed = true;
	}
	return false;
}
