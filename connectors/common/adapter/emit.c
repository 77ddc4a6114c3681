/* Converts records to changes, and adds them to the current batch. */
#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/absent.h"
#include "connectors/common/adapter/inner.h"
#include "connectors/common/adapter/normalized.h"
#include "connectors/common/adapter/original.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"

/*
 * Each of the two maps of recent keys holds at most this many. The apply task
 * learns of older changes from the ledger.
 */
enum { RECENT_MAX = 4096 };

/* -- recently emitted keys ------------------------------------------------- */
static void name_recent(const struct resource *s, struct bytes key,
			uint8_t out[8])
{
	put_u64(out, digest64(key.data, key.len) + s->entries.number);
}

static void put_recent(struct recent *r, const uint8_t name[8], uint64_t index)
{
	uint8_t value[8];

	if (!r->young || map_count(r->young) >= RECENT_MAX) {
		if (r->old)
			map_free(r->old);
		r->old = r->young;
		r->young = map_new();
	}
	put_u64(value, index);
	map_put(r->young, (struct bytes){name, 8}, (struct bytes){value, 8});
}

static void note_recent(struct adapter *c, const struct resource *s,
			struct bytes key)
{
	uint8_t item[16];

	put_u64(item, c->view.batch);
	name_recent(s, key, item + 8);
	put_recent(&c->recent, item + 8, UINT64_MAX);
	value_buf_put(&c->recent.waiting, item, sizeof item);
}

bool adapter_emit_is_newer(const struct adapter *c, const struct resource *s,
			   struct bytes key, uint64_t index)
{
	const struct recent *r = &c->recent;
	uint8_t name[8];
	const struct bytes sought = {name, sizeof name};
	struct bytes value;

	name_recent(s, key, name);
	return ((r->young && map_get(r->young, sought, &value)) ||
		(r->old && map_get(r->old, sought, &value))) &&
	       get_u64(value.data) > index;
}

/*
 * The list is processed in order, so a key that was emitted again in a later
 * batch ends up unconfirmed.
 */
void adapter_emit_confirmed(struct adapter *c, uint64_t index)
{
	struct value_buf *waiting = &c->recent.waiting;
	size_t n_left = 0;

	for (size_t at = 0; at < waiting->len; at += 16) {
		const uint8_t *item = waiting->data + at;
		const bool is_confirmed = get_u64(item) <= c->confirmed;

		put_recent(&c->recent, item + 8,
			   is_confirmed ? index : UINT64_MAX);
		if (is_confirmed)
			continue;
		memmove(waiting->data + n_left, item, 16);
		n_left += 16;
	}
	waiting->len = n_left;
}

void adapter_emit_forget(struct adapter *c)
{
	if (c->recent.young)
		map_free(c->recent.young);
	if (c->recent.old)
		map_free(c->recent.old);
	value_buf_free(&c->recent.waiting);
	c->recent = (struct recent){0};
}

/* Can the record lack the row's value, which was skipped or is yet to be set?
 */
static bool may_be_unwritten(const struct service_field *f)
{
	return f->is_transition ||
	       (f->reference && f->reference->skips_missing);
}

/*
 * -- records written during the initial load ---------------------------------
 *
 * Where existing records are linked, the rows of the other sides arrive before
 * this side's load. Loading the records written from them would replace the
 * original values with the API's converted copies, so the first load skips
 * them. A later load may be the only source of a new side, and skips nothing.
 */
static bool is_in_first_load(const struct adapter *c, const struct resource *s,
			     uint32_t table_id)
{
	const struct position_table *at = position_find(&c->tables, table_id);
	bool has_copies = false;

	for (size_t i = 1; i < s->table->n_fields; i++)
		has_copies |= adapter_field_is_copy(&s->table->fields[i]) ||
			      may_be_unwritten(&s->table->fields[i]);
	return has_copies && at && at->state == POSITION_LOADING &&
	       at->load == 0 && !position_in_resync(at);
}

void adapter_emit_note_write(struct adapter *c, const struct mutation *o)
{
	struct bytes value;
	uint8_t index[8];

	if (!o->table || !o->table->is_two_way ||
	    !is_in_first_load(c, o->resource, o->table->id))
		return;
	const struct state_key name =
		state_key(PREFIX_LOAD, o->table->id, (struct bytes){0});

	if (state_view_get(&c->view, &name, &c->turn, &value) &&
	    get_u64(value.data) <= o->place.index)
		return;
	put_u64(index, o->place.index);
	state_view_put(&c->view, &name, (struct bytes){index, sizeof index});
}

static bool is_loaded_copy(struct adapter *c, const struct adapter_source *to,
			   struct bytes key)
{
	const uint32_t table_id = to->table->table->id;
	const struct state_key name =
		state_key(PREFIX_LOAD, table_id, (struct bytes){0});
	struct id_map_entry entry;
	struct bytes value;

	return is_in_first_load(c, to->resource, table_id) &&
	       state_view_get(&c->view, &name, &c->turn, &value) &&
	       id_map_get(&to->resource->entries, key, &entry) &&
	       entry.written.index >= get_u64(value.data) &&
	       adapter_normal_has_any(&entry);
}

/* -- rows ------------------------------------------------------------------ */
struct value *adapter_emit_row(const struct adapter_source *to,
			       const struct emission *t, struct arena *arena)
{
	const Synod__Definition__Table *table = to->table->table;
	struct value *row = arena_zero(arena, table->n_fields, sizeof *row);

	for (size_t i = 0; i < table->n_fields; i++) {
		const enum value_type type = table->fields[i]->type;

		if (table->fields[i]->is_key &&
		    (t->key.len || to->fields[i] == 0))
			row[i] = adapter_key_field(to->of, t->key,
						   to->fields[i], type, arena);
		else if (t->record && to->fields[i] != SIZE_MAX &&
			 !to->of->fields[to->fields[i]].is_file)
			row[i] = adapter_field_convert(
				&t->record->values[to->fields[i]], type, arena);
		else
			row[i].state = VALUE_NULL;
	}
	return row;
}

void adapter_emit_key(const struct adapter_source *to, struct value *row,
		      struct value_buf *out)
{
	change_key_read(out, row, (uint32_t)adapter_key_width(to->of));
}

/*
 * Does the row pass the row filter? If the filter fails with an error, the row
 * passes with its last column marked unreadable, so that the error affects only
 * this row.
 */
static bool passes_row_filter(struct adapter *c,
			      const struct adapter_source *to,
			      struct value *row)
{
	const uint32_t n = (uint32_t)to->table->table->n_fields;
	struct err e = {0};
	const int rc = where_is_met(to->table, row, n, &e);

	if (rc < 0)
		row[n - 1] = value_unread(arena_strdup(&c->turn, e.text));
	return rc != WHERE_FALSE;
}

bool adapter_emit_takes_part(struct adapter *c, const struct resource *s,
			     struct bytes key, const struct service_record *r)
{
	const struct emission t = {.key = key, .record = r};

	for (const struct adapter_source *to = s->sources; to; to = to->next)
		if (passes_row_filter(c, to,
				      adapter_emit_row(to, &t, &c->turn)))
			return true;
	return !s->sources;
}

bool adapter_emit_has_left(struct adapter *c, const struct resource *s,
			   struct bytes key, const struct service_record *r)
{
	const struct emission t = {.key = key, .record = r};

	for (const struct adapter_source *to = s->sources; to; to = to->next)
		if (to->table->is_two_way && !to->table->side->keeps_left &&
		    !passes_row_filter(c, to,
				       adapter_emit_row(to, &t, &c->turn)))
			return true;
	return false;
}

static void add_change(struct adapter *c, const struct adapter_source *to,
		       struct change_row *change, struct value *row)
{
	const bool has_values =
		change->op != CHANGE_DELETE && change->op != CHANGE_ABSENT;
	struct value_buf key = {0};

	adapter_emit_key(to, row, &key);
	change->table_id = to->table->table->id;
	change->key = value_buf_view(&key);
	change->values = has_values ? row : NULL;
	change->n_values =
		has_values ? (uint32_t)to->table->table->n_fields : 0;
	if (has_values || key.len)
		change_add(c->w, change);
	if (to->table->is_two_way && key.len)
		adapter_echo_note_emitted(c, change->table_id, change->key);
	value_buf_free(&key);
}

/*
 * Turns an empty text back into NULL if the ID map marks it as normalized. An
 * API that has no NULL stores an empty text in its place.
 */
static void restore_nulls(const struct adapter_source *to,
			  const struct emission *t, struct value *row)
{
	const struct id_map *entries = &to->resource->entries;
	struct id_map_entry entry;

	for (size_t i = 1; t->record && to->table->is_two_way &&
			   i < to->table->table->n_fields;
	     i++)
		if (row[i].state == VALUE_SET && row[i].type == VALUE_TEXT &&
		    row[i].bytes.len == 0 &&
		    id_map_get(entries, t->key, &entry) &&
		    (id_map_knows(entries, &entry, to->fields[i], &row[i]) &
		     DIGEST_NORMALIZED))
			row[i] = (struct value){.state = VALUE_NULL};
}

/* Does the row filter depend on a field that is absent? */
static bool is_undecided(const struct adapter_source *to,
			 const struct value *row)
{
	const int rc = where_is_met(to->table, row,
				    (uint32_t)to->table->table->n_fields, NULL);

	return rc != WHERE_TRUE && rc != WHERE_FALSE;
}

void adapter_emit_read(struct adapter *c, const struct adapter_source *to,
		       enum txn_kind kind, const struct emission *t)
{
	struct value *row = adapter_emit_row(to, t, &c->turn);
	const bool is_in = t->record && passes_row_filter(c, to, row);

	if (adapter_absent_omit(&to->resource->entries, to, t, row) && !is_in &&
	    is_undecided(to, row))
		return;
	restore_nulls(to, t, row);
	if (!is_in &&
	    (kind == TXN_LOAD || (t->record && to->table->side->keeps_left)))
		return;
	if (kind == TXN_LOAD && is_loaded_copy(c, to, t->key))
		return;
	if (is_in && !adapter_file_fill(c, to, t, row))
		return;
	if (is_in)
		adapter_original_restore(c, to, t, row);
	change_turn(c->w, kind, adapter_wall(c));
	add_change(
		c, to,
		&(struct change_row){.op = is_in ? CHANGE_READ : CHANGE_ABSENT},
		row);
}

/* -- changes --------------------------------------------------------------- */
static bool has_changed_column(const struct adapter_source *to,
			       const struct emission *t)
{
	if (!t->record || !t->known)
		return true;
	for (size_t i = 1; i < to->table->table->n_fields; i++)
		if (to->fields[i] != SIZE_MAX && !t->known[to->fields[i]])
			return true;
	return false;
}

/* Omits the values that the API has normalized, so that the other sides keep
 * the originals. With a row filter they may lack the row, but then no field is
 * marked as normalized (detect_changes.c), unless an earlier release wrote the
 * entry. */
static bool omit_normalized(const struct adapter_source *to,
			    const struct emission *t, struct value *row)
{
	const Synod__Definition__Side *side = to->table->side;
	const bool is_bare = !side->n_where && !side->condition[0];
	bool has_hole = false;

	for (size_t i = 1;
	     t->known && !t->is_rival && i < to->table->table->n_fields; i++) {
		if (to->fields[i] == SIZE_MAX || row[i].state == VALUE_ABSENT ||
		    !(t->known[to->fields[i]] & DIGEST_NORMALIZED))
			continue;
		const struct service_field *f = &to->of->fields[to->fields[i]];
		const bool is_hidden =
			f->may_be_hidden && row[i].state == VALUE_NULL;

		if (!to->table->is_two_way && !(is_bare && is_hidden))
			continue;
		if (!is_bare && !adapter_field_is_copy(f) && !f->is_byline &&
		    !f->is_private && !may_be_unwritten(f) && !is_hidden)
			continue;
		row[i] = (struct value){.state = VALUE_UNCHANGED};
		has_hole = true;
	}
	return has_hole;
}

/*
 * Can every target be assumed to have the row? A PATCH requires that. A PUT
 * with absent values does not, but it replaces the earlier changes that wait in
 * the dead-letter queue.
 */
static bool have_targets_row(const struct adapter_source *to,
			     const struct emission *t,
			     const struct position_table *at)
{
	const struct connector_table *table = to->table;

	return t->known && !t->is_rival && position_has_loaded(at) &&
	       !table->side->n_where && !table->side->condition[0] &&
	       (table->is_two_way || table->wants_load || !to->of->can_list);
}

static void emit_source(struct adapter *c, const struct adapter_source *to,
			const struct emission *t)
{
	const struct connector_table *table = to->table;
	const struct position_table *at =
		position_find(&c->tables, table->table->id);
	struct value *row = adapter_emit_row(to, t, &c->turn);
	struct change_row change = {.op = CHANGE_DELETE};
	const bool is_in =
		t->record && !t->is_part && passes_row_filter(c, to, row);
	const bool has_absent =
		adapter_absent_omit(&to->resource->entries, to, t, row);

	restore_nulls(to, t, row);
	if (t->is_part) {
		change.op = CHANGE_PATCH;
	} else if (has_absent && !is_in && is_undecided(to, row)) {
		/* Update the row only in the targets that have it. */
		change.op = CHANGE_PATCH;
		change.is_early = true;
	} else if (is_in) {
		change.op = CHANGE_PUT;
		/* Without a load, an unknown record may be an old one. */
		change.is_insert = (!t->known || t->is_rival) &&
				   (table->is_two_way || table->wants_history ||
				    table->wants_load);
	} else if (t->record && (!t->known || table->side->keeps_left)) {
		c->w->n_left_out++;
		return;
	}
	/* During a load, a target may lack the row and need all its values. */
	if (change.op == CHANGE_PUT &&
	    (position_has_loaded(at) || is_loaded_copy(c, to, t->key)) &&
	    omit_normalized(to, t, row))
		change.op = CHANGE_PATCH;
	if (change.op == CHANGE_PUT && has_absent &&
	    have_targets_row(to, t, at))
		change.op = CHANGE_PATCH;
	for (size_t i = 0;
	     change.op == CHANGE_PATCH && i < table->table->n_fields; i++)
		if (row[i].state == VALUE_ABSENT)
			row[i].state = VALUE_UNCHANGED;
	if (t->is_part && adapter_file_column(to))
		row[adapter_file_column(to)].state = VALUE_UNCHANGED;
	if (change.op != CHANGE_DELETE && !adapter_file_fill(c, to, t, row))
		return;
	if (c->w->is_open)
		change_end(c->w);
	change_begin(c->w, TXN_LOCAL,
		     t->record && t->record->changed_us ? t->record->changed_us
							: adapter_wall(c));
	add_change(c, to, &change, row);
	change_end(c->w);
}

static bool is_yet_to_load(const struct adapter *c,
			   const struct adapter_source *to)
{
	const struct position_table *at =
		position_find(&c->tables, to->table->table->id);

	return at && at->state == POSITION_LOADING && at->key_len == 0;
}

void adapter_emit_change(struct adapter *c, const struct resource *s,
			 const struct emission *t)
{
	for (const struct adapter_source *to = s->sources; to; to = to->next) {
		if (to == t->without || !has_changed_column(to, t) ||
		    ((t->is_part || t->is_rival) && !to->table->is_two_way) ||
		    (t->is_listed && is_yet_to_load(c, to)))
			continue;
		emit_source(c, to, t);
		if (to->table->is_two_way)
			note_recent(c, s, t->key);
	}
}
