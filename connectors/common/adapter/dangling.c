/* A parent may have any number of children. Its arrival therefore only stores a
 * flag, and later turns work through the children. */
#include "connectors/common/adapter/dangling.h"

#include "base/digest.h"
#include "base/endian.h"

#define GRACE_US (3600 * INT64_C(1000000))

enum {
	/* A name continues with the digest of the parent's ID, the child's
	 * table and the child's ID. */
	PARENT_END = STATE_KEY_HEAD + 8,
	TABLE_END = PARENT_END + 4,
	RELEASE_STEPS = 100, /* children in one turn */
	PRUNE_STEPS = 2      /* notes examined for each new one */
};

static struct state_key name_parent(const struct resource *parent,
				    struct bytes id)
{
	uint8_t digest[PARENT_END - STATE_KEY_HEAD];

	put_u64(digest, digest64(id.data, id.len));
	return state_key(PREFIX_DANGLING, parent->entries.number,
			 (struct bytes){digest, sizeof digest});
}

/* Returns NULL if the child's table was removed from the API description. */
static struct resource *child_table(struct adapter *c,
				    const struct state_key *note)
{
	for (size_t i = 0; i < c->n_resources; i++)
		if (c->resources[i].entries.number ==
		    get_u32(note->data + PARENT_END))
			return &c->resources[i];
	return NULL;
}

static struct bytes child_id(const struct state_key *note)
{
	return (struct bytes){note->data + TABLE_END, note->len - TABLE_END};
}

/*
 * Can the note be deleted? A missing ID map entry alone does not show that: a
 * new child is noted before it is mapped, and an association stays unmapped
 * while one of its records is missing.
 */
static bool is_obsolete(struct adapter *c, const struct state_key *note,
			struct bytes value)
{
	const struct resource *s = child_table(c, note);
	struct id_map_entry entry;

	return !s ||
	       (adapter_wall(c) - (int64_t)get_u64(value.data) > GRACE_US &&
		s->table->key != SERVICE_KEY_PARTS &&
		!id_map_by_id(&s->entries, child_id(note), &entry));
}

static void prune(struct adapter *c, struct resource *parent)
{
	struct state_key *at = &parent->dangling_at;
	struct bytes value;

	for (int i = 0; i < PRUNE_STEPS; i++) {
		if (at->len == 0 ||
		    !state_view_next(&c->view, at, STATE_KEY_HEAD, &c->turn,
				     &value))
			*at = state_key(PREFIX_DANGLING, parent->entries.number,
					(struct bytes){0});
		else if (is_obsolete(c, at, value))
			state_view_delete(&c->view, at);
	}
}

void adapter_dangling_note(struct adapter *c, const struct observation *child,
			   struct resource *parent, struct bytes id)
{
	const struct resource *s = child->resource;
	const struct bytes own = child->record->id;
	struct state_key note = name_parent(parent, id);
	struct id_map_entry entry;
	struct bytes value;
	uint8_t now[8];

	if (!s->table->can_get || own.len > SERVICE_ID_MAX ||
	    (!id_map_by_id(&s->entries, own, &entry) &&
	     !unmapped_is_wanted(c, child)))
		return;
	put_u32(note.data + PARENT_END, s->entries.number);
	memcpy(note.data + TABLE_END, own.data, own.len);
	note.len = TABLE_END + own.len;
	if (state_view_get(&c->view, &note, &c->turn, &value) &&
	    !is_obsolete(c, &note, value))
		return;
	put_u64(now, (uint64_t)adapter_wall(c));
	state_view_put(&c->view, &note, (struct bytes){now, sizeof now});
	prune(c, parent);
}

void adapter_dangling_arrive(struct resource *parent, struct bytes id)
{
	const struct id_map *r = &parent->entries;
	struct state_key name = name_parent(parent, id);
	struct bytes value;

	if (!state_view_next(r->view, &name, PARENT_END, r->arena, &value))
		return;
	name.data[0] = PREFIX_ARRIVED;
	name.len = PARENT_END;
	state_view_put(r->view, &name, bytes_of_text("1"));
	parent->has_arrivals = true;
}

static bool release_children(struct adapter *c, const struct resource *parent)
{
	struct state_key flag = state_key(
		PREFIX_ARRIVED, parent->entries.number, (struct bytes){0});
	struct bytes value;

	if (!state_view_next(&c->view, &flag, STATE_KEY_HEAD, &c->turn, &value))
		return false;
	struct state_key note = flag;

	note.data[0] = PREFIX_DANGLING;
	for (int i = 0; i < RELEASE_STEPS; i++) {
		if (!state_view_next(&c->view, &note, PARENT_END, &c->turn,
				     &value)) {
			state_view_delete(&c->view, &flag);
			break;
		}
		struct resource *s = child_table(c, &note);

		if (s)
			adapter_due_add(c, s, child_id(&note));
		state_view_delete(&c->view, &note);
	}
	return true;
}

bool adapter_dangling_turn(struct adapter *c)
{
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++) {
		s->has_arrivals = s->has_arrivals && release_children(c, s);
		if (s->has_arrivals)
			return true;
	}
	return false;
}
