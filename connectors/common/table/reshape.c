#include "connectors/common/table/reshape.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/table/mapping.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/retype.h"

/* -- lists of names -------------------------------------------------------- */
static char *borrow_text(const char *text)
{
	/* protobuf-c never writes the texts of a message. */
	/* NOLINTNEXTLINE(performance-no-int-to-ptr) */
	return (char *)(uintptr_t)(text ? text : "");
}

static void remove_name(char **names, size_t *n, const char *name)
{
	size_t kept = 0;

	for (size_t i = 0; i < *n; i++)
		if (strcmp(names[i], name) != 0)
			names[kept++] = names[i];
	*n = kept;
}

static void append_name(char ***names, size_t *n, const char *name,
			struct arena *arena)
{
	*names = arena_widen(arena, *names, *n, 1, sizeof(char *));
	(*names)[(*n)++] = borrow_text(name);
}

static void *allocate_part(void *arena, size_t len)
{
	return arena_alloc(arena, len);
}

static void keep_part(void *arena, void *part)
{
}

Synod__Definition__Table *reshape_copy(const Synod__Definition__Table *t,
				       struct arena *arena)
{
	ProtobufCAllocator allocator = {allocate_part, keep_part, arena};
	const size_t len = synod__definition__table__get_packed_size(t);
	uint8_t *packed = arena_alloc(arena, len + 1);

	synod__definition__table__pack(t, packed);
	Synod__Definition__Table *copy =
		synod__definition__table__unpack(&allocator, len, packed);

	CHECK(copy);
	return copy;
}

/* -- records --------------------------------------------------------------- */
static Synod__Definition__Column *
add_record(Synod__Definition__Side *side, const char *name, struct arena *arena)
{
	Synod__Definition__Column *record = arena_alloc(arena, sizeof *record);

	synod__definition__column__init(record);
	record->name = borrow_text(name);
	side->altered = arena_widen(arena, side->altered, side->n_altered, 1,
				    sizeof(void *));
	side->altered[side->n_altered++] = record;
	return record;
}

static void remove_record(Synod__Definition__Side *side,
			  const Synod__Definition__Column *record)
{
	size_t kept = 0;

	for (size_t i = 0; i < side->n_altered; i++)
		if (side->altered[i] != record)
			side->altered[kept++] = side->altered[i];
	side->n_altered = kept;
}

Synod__Definition__Column *reshape_record(Synod__Definition__Side *side,
					  size_t field, struct arena *arena)
{
	Synod__Definition__Column *record = lookup_altered(side, field);

	if (!record)
		record = add_record(side, side->columns[field], arena);
	record->field = (uint32_t)field + 1;
	return record;
}

Synod__Definition__Column *
reshape_find_ignored(const Synod__Definition__Side *side, const char *column)
{
	for (size_t i = 0; side && i < side->n_altered; i++)
		if (!side->altered[i]->field &&
		    strcmp(side->altered[i]->name, column) == 0)
			return side->altered[i];
	return NULL;
}

Synod__Definition__Column *reshape_record_ignored(Synod__Definition__Side *side,
						  const char *column,
						  struct arena *arena)
{
	Synod__Definition__Column *record = reshape_find_ignored(side, column);

	if (record)
		return record;
	record = add_record(side, column, arena);
	record->has_uncaptured = true;
	return record;
}

void reshape_record_type(Synod__Definition__Column *record,
			 const struct connector_column *column)
{
	record->type = column->type;
	record->native = borrow_text(column->native);
	record->declared = borrow_text(column->declared);
	record->preset = borrow_text(column->preset);
	record->is_nullable = column->is_nullable;
}

struct connector_column
reshape_recorded_column(const Synod__Definition__Column *record)
{
	return (struct connector_column){
		.name = record->name,
		.type = (enum value_type)record->type,
		.native = record->native,
		.declared = record->declared[0] ? record->declared : NULL,
		.preset = record->preset[0] ? record->preset : NULL,
		.is_nullable = record->is_nullable};
}

bool reshape_was_called(const Synod__Definition__Column *record,
			const char *name)
{
	for (size_t i = 0; record && i < record->n_formers; i++)
		if (strcmp(record->formers[i], name) == 0)
			return true;
	return false;
}

void reshape_add_former(Synod__Definition__Column *record, const char *name,
			struct arena *arena)
{
	if (strcmp(record->name, name) != 0 &&
	    !reshape_was_called(record, name))
		append_name(&record->formers, &record->n_formers, name, arena);
}

static void rename_record(Synod__Definition__Column *record, const char *name,
			  struct arena *arena)
{
	const char *former = record->name;

	record->name = borrow_text(name);
	remove_name(record->formers, &record->n_formers, name);
	reshape_add_former(record, former, arena);
}

/* -- columns --------------------------------------------------------------- */
Synod__Definition__Mapping *reshape_mapping(const Synod__Definition__Side *side,
					    size_t field)
{
	for (size_t i = 0; side && i < side->n_mappings; i++)
		if (side->mappings[i]->field == field)
			return side->mappings[i];
	return NULL;
}

void reshape_set_mapping(Synod__Definition__Side *side, size_t field,
			 const Synod__Definition__Mapping *mapping,
			 struct arena *arena)
{
	Synod__Definition__Mapping **list =
		arena_zero(arena, side->n_mappings + 1, sizeof(void *));
	size_t n = 0;

	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field < field)
			list[n++] = side->mappings[i];
	if (mapping) {
		list[n] = arena_copy(arena, mapping, sizeof *mapping);
		list[n++]->field = (uint32_t)field;
	}
	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field > field)
			list[n++] = side->mappings[i];
	side->mappings = list;
	side->n_mappings = n;
}

static void set_column(Synod__Definition__Side *side, size_t field,
		       const char *name)
{
	side->columns[field] = borrow_text(name);
	if (!name[0] && field < side->n_column_ids)
		side->column_ids[field] = 0;
	for (size_t i = 0; name[0] && i < side->n_references; i++)
		if (side->references[i]->field == field)
			side->references[i]->own->name = borrow_text(name);
}

void reshape_ignore(Synod__Definition__Side *side, const char *column,
		    struct arena *arena)
{
	if (!lookup_is_ignored(side, column))
		append_name(&side->ignored, &side->n_ignored, column, arena);
}

void reshape_drop(Synod__Definition__Side *side, size_t field,
		  struct arena *arena)
{
	Synod__Definition__Column *record = reshape_record(side, field, arena);
	const Synod__Definition__Mapping *m = reshape_mapping(side, field);

	record->state = COLUMN_STATE(DROPPED);
	record->pending = COLUMN_PENDING(DROP);
	set_column(side, field, "");
	if (m && m->is_cast)
		reshape_set_mapping(side, field, NULL, arena);
}

void reshape_rename(Synod__Definition__Side *side, size_t field,
		    const char *column, struct arena *arena)
{
	Synod__Definition__Column *record = reshape_record(side, field, arena);

	rename_record(record, column, arena);
	if (!record->pending)
		record->pending = COLUMN_PENDING(RENAME);
	set_column(side, field, column);
}

void reshape_cast_initial(Synod__Definition__Column *record,
			  enum value_type type, struct arena *arena)
{
	struct value_reader in = value_reader(codec_bytes(record->initial));
	struct value_buf out = {0};
	struct value v;

	if (record->initial.len && value_read(&in, &v) &&
	    mapping_cast(&v, type, arena, NULL) == 0) {
		value_write(&out, &v);
		record->initial = codec_lend(value_buf_end(&out, arena));
	} else {
		record->initial.len = 0;
	}
}

void reshape_bind(Synod__Definition__Table *t, Synod__Definition__Side *side,
		  size_t field, const char *column, struct arena *arena)
{
	const Synod__Definition__Column *dropped = lookup_altered(side, field);
	Synod__Definition__Column *record =
		reshape_record_ignored(side, column, arena);

	CHECK(!side->columns[field][0]);
	if (dropped) {
		for (size_t i = 0; i < dropped->n_formers; i++)
			reshape_add_former(record, dropped->formers[i], arena);
		reshape_add_former(record, dropped->name, arena);
		record->backfill = dropped->backfill;
		remove_record(side, dropped);
	}
	record->field = (uint32_t)field + 1;
	record->backfill++;
	if (reshape_mapping(side, field))
		record->initial.len = 0;
	reshape_cast_initial(record, (enum value_type)t->fields[field]->type,
			     arena);
	set_column(side, field, column);
	remove_name(side->ignored, &side->n_ignored, column);
	remove_name(side->waiting, &side->n_waiting, column);
	remove_name(side->cleared, &side->n_cleared, column);
}

/* -- fields ---------------------------------------------------------------- */
static Synod__Definition__Declared *make_undeclared(struct arena *arena)
{
	Synod__Definition__Declared *d = arena_alloc(arena, sizeof *d);

	synod__definition__declared__init(d);
	d->is_nullable = true;
	return d;
}

size_t reshape_add_field(Synod__Definition__Table *t,
			 const Synod__Definition__Field *field,
			 struct arena *arena)
{
	const size_t n = t->n_fields++;

	t->fields = arena_widen(arena, t->fields, n, 1, sizeof(void *));
	t->fields[n] = arena_copy(arena, field, sizeof *field);
	t->fields[n]->is_nullable = true;
	t->fields[n]->is_retired = false;
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];

		append_name(&s->columns, &s->n_columns, "", arena);
		if (s->n_column_ids == n) {
			s->column_ids = arena_widen(arena, s->column_ids, n, 1,
						    sizeof(uint32_t));
			s->column_ids[s->n_column_ids++] = 0;
		}
		if (s->n_declared != n)
			continue;
		s->declared =
			arena_widen(arena, s->declared, n, 1, sizeof(void *));
		s->declared[s->n_declared++] = make_undeclared(arena);
	}
	return n;
}

/* A mapping stays, because it may mask the changes that are still in the log.
 */
static void retire_column(Synod__Definition__Side *s, size_t field,
			  struct arena *arena)
{
	const Synod__Definition__Mapping *m = reshape_mapping(s, field);
	const Synod__Definition__Column *record = lookup_altered(s, field);
	size_t kept = 0;

	if (s->columns[field][0] &&
	    !(record && record->state == COLUMN_STATE(EXPECTED)))
		reshape_ignore(s, s->columns[field], arena);
	/* The text may still mask it under a former name. */
	for (size_t i = 0;
	     s->columns[field][0] && record && i < record->n_formers; i++)
		reshape_add_former(
			reshape_record_ignored(s, record->name, arena),
			record->formers[i], arena);
	remove_record(s, record);
	set_column(s, field, "");
	if (m && m->is_cast)
		reshape_set_mapping(s, field, NULL, arena);
	if (field < s->n_declared)
		s->declared[field] = make_undeclared(arena);
	for (size_t i = 0; i < s->n_references; i++)
		if (s->references[i]->field != field)
			s->references[kept++] = s->references[i];
	s->n_references = kept;
}

void reshape_retire(Synod__Definition__Table *t, size_t field,
		    struct arena *arena)
{
	Synod__Definition__Field *f = t->fields[field];

	f->is_retired = f->is_nullable = true;
	f->policy = NULL;
	f->authority_id = f->off_percent = 0;
	f->tie = borrow_text("");
	for (size_t i = 0; i < t->n_sides; i++)
		retire_column(t->sides[i], field, arena);
}

size_t reshape_replace_field(Synod__Definition__Table *t, size_t field,
			     struct arena *arena)
{
	const size_t next = reshape_add_field(t, t->fields[field], arena);

	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		Synod__Definition__Column *record = lookup_altered(s, field);

		if (record) {
			record->field = (uint32_t)next + 1;
			record->backfill = 0;
			record->initial.len = 0;
		}
		if (next < s->n_declared)
			s->declared[next] = s->declared[field];
		if (next < s->n_column_ids)
			s->column_ids[next] = s->column_ids[field];
		reshape_set_mapping(s, next, reshape_mapping(s, field), arena);
		set_column(s, next, s->columns[field]);
		set_column(s, field, "");
	}
	reshape_retire(t, field, arena);
	retype_mark(t->fields[field]);
	return next;
}

bool reshape_is_needed(const Synod__Definition__Table *t,
		       const Synod__Definition__Side *side, size_t field)
{
	for (size_t i = 0; i < side->n_where; i++)
		if (side->where[i]->field == field)
			return true;
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_holds; j++)
			if (t->sides[i]->holds[j]->field == field)
				return true;
	return t->fields[field]->is_key;
}

/* -- a shape --------------------------------------------------------------- */
static const struct connector_column *
find_linked(const struct capture_shape *shape, const char *known_as)
{
	for (size_t i = 0; i < shape->schema.n; i++)
		if (shape->links[i].identity == SHAPE_KNOWN &&
		    strcmp(shape->links[i].known_as, known_as) == 0)
			return &shape->schema.columns[i];
	return NULL;
}

static void follow_ignored_records(Synod__Definition__Side *side,
				   const struct capture_shape *shape,
				   struct arena *arena)
{
	for (size_t i = 0; i < side->n_ignored; i++) {
		const struct connector_column *c =
			find_linked(shape, side->ignored[i]);

		if (c && strcmp(c->name, side->ignored[i]) != 0)
			reshape_record_ignored(side, side->ignored[i], arena);
	}
	for (size_t i = side->n_altered; i-- > 0;) {
		Synod__Definition__Column *record = side->altered[i];
		const struct connector_column *c =
			find_linked(shape, record->name);

		if (record->field)
			continue;
		if (!c) {
			remove_record(side, record);
			continue;
		}
		rename_record(record, c->name, arena);
		if (record->type)
			reshape_record_type(record, c);
	}
}

static void follow_ignored(Synod__Definition__Side *side,
			   const struct capture_shape *shape,
			   struct arena *arena)
{
	size_t kept = 0;

	follow_ignored_records(side, shape, arena);
	for (size_t i = 0; i < side->n_waiting; i++) {
		const struct connector_column *c =
			find_linked(shape, side->waiting[i]);

		if (c)
			side->waiting[kept++] = borrow_text(c->name);
	}
	side->n_waiting = kept;
	/* See definition_knows_columns for the empty first name. */
	side->n_ignored = side->n_ignored && !side->ignored[0][0];
	for (size_t i = 0; i < shape->schema.n; i++) {
		const struct connector_column *c = &shape->schema.columns[i];

		if (lookup_is_synced(side, c->name))
			continue;
		reshape_ignore(side, c->name, arena);
		if (shape->links[i].identity == SHAPE_KNOWN || c->is_generated)
			continue;
		Synod__Definition__Column *record =
			add_record(side, c->name, arena);

		reshape_record_type(record, c);
		record->initial = codec_lend(c->initial);
		record->has_uncaptured = !side->is_source ||
					 shape->links[i].identity != SHAPE_NEW;
	}
}

uint32_t reshape_last_column_id(const struct connector_schema *schema)
{
	uint32_t last = 0;

	for (size_t i = 0; i < schema->n; i++)
		if (schema->columns[i].id > last)
			last = schema->columns[i].id;
	return last;
}

int reshape_follow(Synod__Definition__Table *t, Synod__Definition__Side *side,
		   const struct capture_shape *shape, struct arena *arena,
		   struct err *e)
{
	for (size_t i = 0; i < t->n_fields; i++) {
		const char *name = side->columns[i];
		const Synod__Definition__Column *record =
			lookup_altered(side, i);
		const struct connector_column *c = find_linked(shape, name);

		if (!name[0] ||
		    (!c && record && record->state == COLUMN_STATE(EXPECTED)))
			continue;
		if (!c && reshape_is_needed(t, side, i))
			return err_set_about(
				e, ERR_SCHEMA, side->table, name,
				"column %.64s of %.100s was dropped, but the %s uses it; "
				"restore it, or update the definition",
				name, side->table,
				t->fields[i]->is_key ? "key" : "row filter");
		if (!c)
			reshape_drop(side, i, arena);
		else if (strcmp(c->name, name) != 0)
			reshape_rename(side, i, c->name, arena);
	}
	follow_ignored(side, shape, arena);
	if (shape->digest)
		side->shape_digest = shape->digest;
	if (side->last_column_id && shape->schema.n)
		side->last_column_id = reshape_last_column_id(&shape->schema);
	return 0;
}

/* -- settling -------------------------------------------------------------- */
/* NULL: no side has the field. */
static const char *find_first_column(const Synod__Definition__Table *t,
				     size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Column *record =
			lookup_altered(t->sides[i], field);

		if (t->sides[i]->columns[field][0] &&
		    !(record && record->state == COLUMN_STATE(EXPECTED)))
			return t->sides[i]->columns[field];
	}
	return NULL;
}

bool reshape_is_assumed(const Synod__Definition__Side *side,
			const Synod__Definition__Column *record)
{
	/* A column that counts as new has uncaptured values. */
	return record && record->field && side->is_source &&
	       !record->has_uncaptured &&
	       record->pending == COLUMN_PENDING(ADD_OR_RENAME);
}

static void confirm_rename(Synod__Definition__Table *t, size_t field,
			   const char *first)
{
	bool is_same = true, is_renamed = true;
	bool has_witness = false; /* a side that knows the column's identity */

	for (size_t i = 0; i < t->n_sides; i++) {
		const char *name = t->sides[i]->columns[field];
		const Synod__Definition__Column *record =
			lookup_altered(t->sides[i], field);

		if (!name[0])
			continue;
		has_witness |= !reshape_is_assumed(t->sides[i], record);
		is_same &= strcmp(name, first) == 0;
		is_renamed &=
			record && record->pending == COLUMN_PENDING(RENAME);
	}
	for (size_t i = 0; (is_same || is_renamed) && i < t->n_sides; i++) {
		Synod__Definition__Column *record =
			lookup_altered(t->sides[i], field);

		if ((record && record->pending == COLUMN_PENDING(RENAME)) ||
		    (has_witness && reshape_is_assumed(t->sides[i], record)))
			record->pending = COLUMN_PENDING(NONE);
	}
}

static char *choose_name(const Synod__Definition__Table *t, size_t field)
{
	char *column = t->sides[0]->columns[field];

	return column[0] && lookup_altered(t->sides[0], field)
		       ? column
		       : t->fields[field]->name;
}

/* A column may have taken the name of one that other sides still have. */
static bool have_names_clash(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++) {
		const char *name = choose_name(t, i);

		if (strcmp(name, t->fields[i]->name) == 0)
			continue;
		for (size_t j = 0; j < t->n_fields; j++)
			if (j != i && !t->fields[j]->is_retired &&
			    strcmp(name, choose_name(t, j)) == 0)
				return true;
	}
	return false;
}

void reshape_settle_fields(Synod__Definition__Table *t, struct arena *arena)
{
	for (size_t i = 0; i < t->n_fields; i++) {
		const char *first = find_first_column(t, i);

		if (first)
			confirm_rename(t, i, first);
		else if (!t->fields[i]->is_retired)
			reshape_retire(t, i, arena);
	}
	if (have_names_clash(t))
		return;
	for (size_t i = 0; i < t->n_fields; i++) {
		Synod__Definition__Field *f = t->fields[i];
		char *name = choose_name(t, i);

		if (strcmp(name, f->name) == 0)
			continue;
		for (size_t j = 0; j < t->n_fields; j++)
			if (strcmp(t->fields[j]->tie, f->name) == 0)
				t->fields[j]->tie = name;
		append_name(&f->aliases, &f->n_aliases, f->name, arena);
		remove_name(f->aliases, &f->n_aliases, name);
		f->former = f->name;
		f->name = name;
	}
}

void reshape_settle(Synod__Definition__Table *t, struct arena *arena)
{
	reshape_settle_fields(t, arena);
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			t->sides[i]->altered[j]->has_uncaptured |=
				!t->sides[i]->altered[j]->field;
}
