/* Stored as varints: the flags, a log index if they have CUT_OVER, then a
 * digest for each field after the key. A digest is 0 while a write of its field
 * is unconfirmed, because the source may return to the old value after that
 * write has taken effect. */
#include "connectors/common/adapter/baseline.h"

enum {
	WRITTEN = 1,
	MAY_ACTIVATE = 2, /* Synod deactivated it, or an operator agreed. */
	DELETED = 4,      /* in the API */
	REPORTED = 8,     /* A dead letter has asked the operator. */
	CUT_OVER = 16     /* only in the stored form */
};

struct baseline {
	struct state_key name;
	struct bytes stored;
	uint64_t flags;
	uint64_t cut_over_index; /* the last one that the digests allow for */
	uint64_t *digests;
};

static struct baseline load(const struct resource *s, struct bytes key)
{
	const struct id_map *r = &s->entries;
	struct baseline b = {.name = id_map_name_original(r, key, 0),
			     .digests = arena_zero(r->arena, s->table->n_fields,
						   sizeof *b.digests)};
	struct bytes stored;

	if (!state_view_get(r->view, &b.name, r->arena, &stored))
		return b;
	struct value_reader in = value_reader(stored);

	b.stored = stored;
	b.flags = value_read_varint(&in);
	if (b.flags & CUT_OVER)
		b.cut_over_index = value_read_varint(&in);
	b.flags &= ~(uint64_t)CUT_OVER;
	for (size_t i = 1; i < s->table->n_fields; i++)
		b.digests[i] = value_read_varint(&in);
	return b;
}

static void store(const struct resource *s, const struct baseline *b)
{
	struct value_buf buf = {0};

	if (!b->flags) {
		if (b->stored.len)
			state_view_delete(s->entries.view, &b->name);
		return;
	}
	value_buf_varint(&buf, b->flags | (b->cut_over_index ? CUT_OVER : 0));
	if (b->cut_over_index)
		value_buf_varint(&buf, b->cut_over_index);
	for (size_t i = 1; (b->flags & WRITTEN) && i < s->table->n_fields; i++)
		value_buf_varint(&buf, b->digests[i]);
	if (bytes_compare(b->stored, value_buf_view(&buf)))
		state_view_put(s->entries.view, &b->name, value_buf_view(&buf));
	value_buf_free(&buf);
}

static bool has_baseline(const struct mutation *o)
{
	return o->table && o->table->keeps_filled && !o->table->is_two_way &&
	       o->resource->table->can_get;
}

bool adapter_baseline_is_overridden(const struct mutation *o)
{
	return o->is_repair && o->op != CHANGE_DELETE &&
	       o->state == MUTATION_WAITS && has_baseline(o);
}

static uint64_t digest_field(const struct mutation *o, size_t field)
{
	const struct service_field *f = &o->resource->table->fields[field];

	if (f->writes != SERVICE_ALWAYS || f->overwrites_edits || f->is_file ||
	    f->is_private)
		return 0;
	return adapter_field_digest(f, &o->values[field],
				    o->resource->entries.arena);
}

/* Drops the digests of the fields that the sync has since taken over from
 * another writer, whose values would otherwise pass for edits. */
static void follow_cut_overs(const struct mutation *o, struct baseline *b)
{
	const struct service_table *t = o->resource->table;
	const uint64_t known_index = b->cut_over_index;

	for (size_t i = 0; o->cut_overs && i < o->table->n_columns; i++) {
		if (o->cut_overs[i] <= known_index)
			continue;
		const size_t at = adapter_field_find(t, o->table->columns[i]);

		if (at < t->n_fields &&
		    !adapter_edits_are_kept(o->resource, at))
			b->digests[at] = 0;
		if (b->cut_over_index < o->cut_overs[i])
			b->cut_over_index = o->cut_overs[i];
	}
}

static bool sets_active(const struct mutation *o, bool is_active)
{
	const struct service_table *t = o->resource->table;
	const struct value *v = &o->values[t->active_field];

	return t->active_field && v->state == VALUE_SET &&
	       (v->boolean != t->fields[t->active_field].on_delete) ==
		       is_active;
}

static bool is_confirmed(const struct mutation *o, const struct baseline *b)
{
	return o->is_repair || (o->is_approved && (b->flags & REPORTED));
}

static bool may_activate(const struct mutation *o, const struct baseline *b)
{
	const struct service_table *t = o->resource->table;

	/* Only an operator can link an inactive record. */
	return (b->flags & MAY_ACTIVATE) || is_confirmed(o, b) ||
	       o->pair_id.len || o->was_created ||
	       t->fields[t->active_field].overwrites_edits;
}

bool adapter_baseline_may_activate(const struct mutation *o)
{
	if (!has_baseline(o))
		return true;
	const struct baseline b = load(o->resource, o->key);

	return may_activate(o, &b);
}

static void ask_operator(struct adapter_job *job, struct mutation *o,
			 struct baseline *b, const char *question)
{
	mutation_reject(job, o, "%s, or dlq discard to leave it so", question);
	o->is_question = true;
	b->flags |= REPORTED;
}

static void plan_update(struct adapter_job *job, struct mutation *o,
			struct baseline *b, const struct id_map_entry *entry)
{
	const struct service_table *t = o->resource->table;
	const bool is_inactive = adapter_inactive_is_entry(o->resource, entry);
	const bool writes_active = sets_active(o, false) ||
				   entry->is_unfinished || may_activate(o, b);

	if (is_inactive && !writes_active && !(b->flags & WRITTEN)) {
		ask_operator(job, o, b,
			     "the record with the row's key is inactive; "
			     "run synodctl dlq replay to activate it");
		return;
	}
	if (writes_active && (is_inactive || sets_active(o, false)))
		b->flags |= MAY_ACTIVATE;
	o->is_unchanged = arena_zero(&job->arena, t->n_fields, sizeof(bool));
	for (size_t i = 1; i < t->n_fields; i++) {
		if (!value_is_told(&o->values[i]))
			continue;
		o->is_unchanged[i] =
			i == t->active_field
				? !writes_active
				: !o->is_repair && !o->is_deactivation &&
					  b->digests[i] &&
					  b->digests[i] == digest_field(o, i);
		if (!o->is_unchanged[i])
			b->digests[i] = 0;
	}
}

void adapter_baseline_plan(struct adapter_job *job, struct mutation *o,
			   const struct id_map_entry *entry)
{
	o->is_unchanged = NULL;
	if (!has_baseline(o) || o->action == SERVICE_DELETE) {
		adapter_baseline_forget(o);
		return;
	}
	struct baseline b = load(o->resource, o->key);

	follow_cut_overs(o, &b);
	if (entry)
		plan_update(job, o, &b, entry);
	else if ((b.flags & DELETED) && !o->pair_id.len && !is_confirmed(o, &b))
		ask_operator(job, o, &b,
			     "the record was deleted in the API; "
			     "run synodctl dlq replay to create it again");
	else
		b.flags = 0;
	store(o->resource, &b);
}

void adapter_baseline_save(const struct mutation *o)
{
	if (!has_baseline(o) || o->action == SERVICE_DELETE)
		return;
	struct baseline b = load(o->resource, o->key);
	const bool is_inactive =
		sets_active(o, false) ||
		((b.flags & MAY_ACTIVATE) && !sets_active(o, true));

	follow_cut_overs(o, &b);
	b.flags = WRITTEN | (is_inactive ? MAY_ACTIVATE : 0);
	for (size_t i = 1; i < o->resource->table->n_fields; i++)
		if (mutation_writes(o, i))
			b.digests[i] = digest_field(o, i);
	store(o->resource, &b);
}

void adapter_baseline_delete_entry(struct resource *s,
				   const struct id_map_entry *entry)
{
	struct baseline b = load(s, entry->key);
	bool is_kept = false;

	for (size_t i = 1; i < s->table->n_fields; i++)
		is_kept |= adapter_edits_are_kept(s, i);
	resource_delete(s, entry);
	if (is_kept && (b.flags & WRITTEN)) {
		b.flags = DELETED;
		store(s, &b);
	}
}

void adapter_baseline_forget(const struct mutation *o)
{
	if (!o->table || !o->table->keeps_filled)
		return;
	struct baseline b = load(o->resource, o->key);

	b.flags = 0;
	store(o->resource, &b);
}
