#include "node/task/reconcile/compare/canonical.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "proto/capture_mask.h"
#include "proto/definition.pb-c.h"

enum { LACKING_SLOTS = 1 << 20 };

/* How a field is compared. */
enum canonical_method {
	WAY_BOTH, /* each side's value is brought into the log's form first */
	WAY_TO,   /* copies have what `to` made, and are taken as they are */
	WAY_NONE  /* a side lacks it, or forms differ with no way back */
};

/* The half-open range of fields [first, end). */
struct fields {
	uint32_t first, end;
};

struct canonical_form {
	enum canonical_method *ways; /* one a field */
	bool *is_streamed;           /* likewise: by some side */
	const struct compare_side *sides;
	size_t n;
	bool drops_empty;          /* all copies do */
	bool has_flags;            /* on fields */
	struct convert **converts; /* one a side */
	const struct value **theirs;
	struct reader_handle **normalizers; /* one a side; mostly NULL */
	/* This records, by the hash of its key, that a source document lacked a
	 * value. It is NULL until such a document is read. */
	bool *is_lacking;
	bool is_exact; /* during canonical_row_exact */
	struct arena arena;
};

/* NULL: the side has the field as the log does, or once its capture mask has
 * been applied. */
static const Synod__Definition__Mapping *
mapping_of(const struct compare_side *s, uint32_t field)
{
	if (capture_mask_is_on(s->table->side, field))
		return NULL;
	for (size_t i = 0; i < s->table->side->n_mappings; i++)
		if (s->table->side->mappings[i]->field == field)
			return s->table->side->mappings[i];
	return NULL;
}

/* Do only some of the sides have the column? */
static bool is_uneven(const struct compare_side *sides, size_t n, size_t field)
{
	for (size_t i = 1; i < n; i++)
		if (sides[i].table->table->fields[field]->is_retired !=
		    sides[0].table->table->fields[field]->is_retired)
			return true;
	return false;
}

/* Chooses how to compare a field. A replica's value without a reverse mapping
 * must not be mapped again, because that could, for example, hash a hash. */
static enum canonical_method way_of(const struct canonical_form *a,
				    uint32_t field)
{
	const Synod__Definition__Mapping *first = NULL;
	bool is_final = false, is_one = true;

	for (size_t i = 0; i < a->n; i++) {
		const struct compare_side *s = &a->sides[i];
		const Synod__Definition__Mapping *m = mapping_of(s, field);
		if (s->table->table->fields[field]->is_retired)
			return WAY_NONE;
		if (!m)
			continue;
		first = first ? first : m;
		is_final |= !s->table->side->is_source && !m->from[0];
		is_one &= m->type == first->type && !strcmp(m->to, first->to);
	}
	return !is_final ? WAY_BOTH : is_one ? WAY_TO : WAY_NONE;
}

static bool is_normalizing(const struct compare_side *s)
{
	return s->connector->read.normalize && s->table->side->is_target;
}

static bool may_lack_fields(const struct compare_side *s)
{
	const Synod__Definition__Side *side = s->table->side;

	for (size_t i = 0;
	     s->connector->traits.has_documents && i < side->n_declared; i++)
		if (side->declared[i]->may_lack)
			return true;
	return false;
}

static bool may_hide_values(const struct compare_side *s)
{
	return s->connector->read.normalize && s->table->side->is_source &&
	       (s->connector->traits.uses_adapter || may_lack_fields(s));
}

static bool is_streamed(const struct compare_side *sides, size_t n,
			size_t field)
{
	for (size_t i = 0; i < n; i++)
		if (connector_streams(sides[i].connector,
				      sides[i].target.connection,
				      sides[i].table, field))
			return true;
	return false;
}

int canonical_new(const struct task_spec *spec,
		  const struct compare_side *sides, size_t n,
		  struct canonical_form **out, struct err *e)
{
	const size_t n_fields = n ? sides[0].table->table->n_fields : 0;
	size_t n_mappings = 0;
	bool drops_empty = n > 1, normalizes = false;
	int rc = 0;

	for (size_t i = 1; i < n; i++)
		drops_empty &= sides[i].connector->traits.drops_empty;
	for (size_t i = 0; i < n; i++) {
		n_mappings += sides[i].table->side->n_mappings;
		normalizes |=
			is_normalizing(&sides[i]) || may_hide_values(&sides[i]);
	}
	for (size_t i = 0; i < n_fields; i++)
		normalizes |=
			is_streamed(sides, n, i) || is_uneven(sides, n, i);
	const bool has_flags = n && compare_scope_has_fields(&sides[0]);

	*out = NULL;
	if (n_mappings == 0 && !drops_empty && !normalizes && !has_flags)
		return 0;
	struct canonical_form *a = mem_zero(1, sizeof *a);
	a->sides = sides;
	a->n = n;
	a->drops_empty = drops_empty;
	a->has_flags = has_flags;
	a->converts = mem_zero(n, sizeof(a->converts[0]));
	a->theirs = mem_zero(n, sizeof(a->theirs[0]));
	a->normalizers = mem_zero(n, sizeof(struct reader_handle *));
	arena_init(&a->arena, 4096);
	a->is_streamed = mem_zero(n_fields, sizeof(bool));
	a->ways = mem_zero(n_fields, sizeof(a->ways[0]));
	for (uint32_t i = 0; i < n_fields; i++) {
		a->ways[i] = way_of(a, i);
		a->is_streamed[i] = is_streamed(sides, n, i);
	}
	for (size_t i = 0; i < n && rc == 0; i++) {
		struct task_spec theirs = *spec;

		theirs.target = sides[i].target;
		rc = convert_new(&theirs, sides[i].table, 1, &a->converts[i],
				 e);
	}
	if (rc)
		canonical_free(a);
	else
		*out = a;
	return rc;
}

void canonical_free(struct canonical_form *a)
{
	if (!a)
		return;
	for (size_t i = 0; i < a->n; i++) {
		convert_free(a->converts[i]);
		if (a->normalizers[i])
			a->sides[i].connector->read.close(a->normalizers[i]);
	}
	free(a->normalizers);
	free(a->converts);
	free(a->theirs);
	free(a->ways);
	free(a->is_lacking);
	free(a->is_streamed);
	arena_free(&a->arena);
	free(a);
}

/* Returns true if the side's value must bypass the mapping expressions. */
static bool is_aside(const struct canonical_form *a, size_t side,
		     uint32_t field)
{
	return a->ways[field] == WAY_NONE ||
	       (a->ways[field] == WAY_TO && mapping_of(&a->sides[side], field));
}

static void drop_empty(const struct canonical_form *a, struct value *v)
{
	if (a->drops_empty && v->state == VALUE_SET &&
	    (v->type == VALUE_TEXT || v->type == VALUE_BYTES) && !v->bytes.len)
		*v = (struct value){.state = VALUE_NULL};
}

/* Concatenates the field's values as mapped for each side. If `own` is not
 * NULL, it is used for all of them. */
static void join_forms(struct canonical_form *a, uint32_t field,
		       const struct value *own, struct value *out)
{
	struct value_buf buf = {0};

	for (size_t i = 0; i < a->n; i++) {
		if (!mapping_of(&a->sides[i], field))
			continue;
		struct value v = canonical_value(
			own ? own : &a->theirs[i][field], &a->arena);

		drop_empty(a, &v);
		/* An unreadable value must make the row differ. */
		if (v.state == VALUE_UNREAD)
			value_buf_bytes(&buf, v.bytes);
		else
			value_write(&buf, &v);
	}
	if (buf.len)
		*out = (struct value){.state = VALUE_SET,
				      .type = VALUE_BYTES,
				      .bytes = value_buf_end(&buf, &a->arena)};
	value_buf_free(&buf);
}

static bool is_mapped_anywhere(const struct canonical_form *a, uint32_t field)
{
	for (size_t i = 0; i < a->n; i++)
		if (mapping_of(&a->sides[i], field))
			return true;
	return false;
}

/* If it cannot be opened, neither can that side be read. */
static bool open_normalizer(struct canonical_form *a, size_t by)
{
	const struct compare_side *s = &a->sides[by];

	return a->normalizers[by] ||
	       !s->connector->read.open(&s->target, s->table,
					&a->normalizers[by], NULL);
}

/* Asking a collection costs a query, which complete documents are spared. A row
 * that is read before its document counts as complete for now. If it is not, it
 * is found equal when the difference is confirmed. */
static bool is_complete(struct canonical_form *a, size_t by, size_t side,
			const struct reader_row *row)
{
	const bool is_source = by == side;
	const size_t slot =
		digest64(row->key.data, row->key.len) % LACKING_SLOTS;

	if (is_source && !a->is_lacking)
		a->is_lacking = mem_zero(LACKING_SLOTS, sizeof(bool));
	for (uint32_t i = 0; is_source && i < row->n_values; i++)
		a->is_lacking[slot] |= row->values[i].state == VALUE_ABSENT;
	if (side < by)
		return !a->is_exact && !(a->is_lacking && a->is_lacking[slot]);
	return a->is_lacking && !a->is_lacking[slot];
}

/* A value that side `by` does not show is not compared. Its normalizer turns
 * VALUE_UNCHANGED into VALUE_ABSENT for such a field. */
static void mask_hidden(struct canonical_form *a, size_t by, size_t side,
			const struct reader_row *row, struct value *values)
{
	const struct compare_side *s = &a->sides[by];

	if (s->connector->traits.has_documents && is_complete(a, by, side, row))
		return;
	struct value *asked =
		arena_zero(&a->arena, s->table->table->n_fields, sizeof *asked);

	for (uint32_t i = 0; i < row->n_values; i++)
		asked[i].state =
			by == side ? row->values[i].state : VALUE_UNCHANGED;
	if (by != side && open_normalizer(a, by))
		s->connector->read.normalize(a->normalizers[by], row->key,
					     asked, &a->arena);
	for (uint32_t i = 0; i < row->n_values; i++)
		if (asked[i].state == VALUE_ABSENT)
			values[i] = (struct value){.state = VALUE_NULL};
}

/* Gives the fields that side `by` maps, or the others, the form in which its
 * system has stored them. values: in that side's types. */
static void normalize(struct canonical_form *a, size_t by,
		      const struct reader_row *row, bool are_mapped,
		      struct value *values)
{
	const struct compare_side *s = &a->sides[by];
	struct value *own =
		arena_zero(&a->arena, s->table->table->n_fields, sizeof *own);

	if (!open_normalizer(a, by))
		return;
	for (uint32_t i = 0; i < row->n_values; i++)
		if (are_mapped ? mapping_of(s, i) != NULL
			       : !is_mapped_anywhere(a, i))
			own[i] = values[i];
	s->connector->read.normalize(a->normalizers[by], row->key, own,
				     &a->arena);
	for (uint32_t i = 0; i < row->n_values; i++)
		if (own[i].state != VALUE_ABSENT)
			values[i] = own[i];
}

/* Writes the canonical values of these fields to out. If an expression fails,
 * returns false and leaves out unchanged. */
static bool make_alike(struct canonical_form *a, size_t side,
		       const struct reader_row *row, struct fields fields,
		       struct value *out)
{
	struct value *values = arena_copy(&a->arena, row->values,
					  row->n_values * sizeof *values);
	struct convert_row from = {
		.table_id = a->sides[side].table->table->id,
		.values = values,
		.n = row->n_values,
		.arena = &a->arena,
	};
	for (uint32_t i = 0; i < from.n; i++)
		if (i < fields.first || i >= fields.end || is_aside(a, side, i))
			values[i] = (struct value){.state = VALUE_ABSENT};
	if (convert_values(a->converts[side], CONVERT_TO_LOG, &from,
			   &from.values, NULL))
		return false;
	for (size_t i = 0; i < a->n; i++)
		if (convert_values(a->converts[i], CONVERT_TO_SIDE, &from,
				   &a->theirs[i], NULL))
			return false;
	for (size_t i = 0; i < a->n; i++) {
		if (i == side || !is_normalizing(&a->sides[i]) ||
		    !a->sides[i].table->side->n_mappings)
			continue;
		struct value *theirs = arena_copy(&a->arena, a->theirs[i],
						  from.n * sizeof *theirs);

		normalize(a, i, row, true, theirs);
		a->theirs[i] = theirs;
	}
	for (uint32_t i = fields.first; i < fields.end; i++) {
		out[i] = from.values[i];
		if (a->ways[i] == WAY_NONE)
			out[i] = (struct value){.state = VALUE_NULL};
		else
			join_forms(a, i,
				   is_aside(a, side, i) ? &row->values[i]
							: NULL,
				   &out[i]);
	}
	return true;
}

/* A side that streams the field has only a reference to a large value. */
static void refer_to_large(struct canonical_form *a, struct value *v)
{
	uint8_t digest[FINGERPRINT_BYTES];

	if (v->state != VALUE_SET || v->type != VALUE_BYTES ||
	    v->bytes.len <= LIMIT_APART_BYTES)
		return;
	fingerprint(v->bytes.data, v->bytes.len, digest);
	*v = cargo_reference(&(struct cargo){v->type, v->bytes.len, digest},
			     arena_alloc(&a->arena, VALUE_CARGO_BYTES));
}

static connection_set find_expired(const struct canonical_form *a,
				   const struct reader_row *row)
{
	connection_set expired = 0;

	for (size_t i = 1; i < a->n; i++) {
		const struct connector_read *read =
			&a->sides[i].connector->read;

		if (read->has_expired && a->normalizers[i] && a->theirs[i] &&
		    read->has_expired(a->normalizers[i], a->theirs[i],
				      row->n_values))
			expired |= catalog_bit(
				a->sides[i].table->side->connection_id);
	}
	return expired;
}

connection_set canonical_row(struct canonical_form *a, size_t side,
			     struct reader_row *row)
{
	const uint32_t n = (uint32_t)row->n_values;

	arena_clear(&a->arena);
	struct value *values =
		arena_copy(&a->arena, row->values, n * sizeof *values);
	const bool is_whole =
		make_alike(a, side, row, (struct fields){0, n}, values);

	/* One by one, so that only the field which fails differs. */
	if (!is_whole)
		for (uint32_t i = 0; i < n; i++)
			if (is_mapped_anywhere(a, i) ||
			    a->ways[i] == WAY_NONE ||
			    capture_mask_is_on(a->sides[side].table->side, i))
				(void)make_alike(a, side, row,
						 (struct fields){i, i + 1},
						 values);
	for (size_t i = 0; i < a->n; i++)
		if (i != side && is_normalizing(&a->sides[i]))
			normalize(a, i, row, false, values);
	for (size_t i = 0; i < a->n; i++)
		if (may_hide_values(&a->sides[i]))
			mask_hidden(a, i, side, row, values);
	for (uint32_t i = 0; i < n; i++) {
		drop_empty(a, &values[i]);
		if (i < a->sides[0].table->table->n_fields && a->is_streamed[i])
			refer_to_large(a, &values[i]);
	}
	if (a->has_flags)
		compare_scope_mask(&a->sides[0], row->key, values, n);
	row->values = values;
	return side == 0 && is_whole ? find_expired(a, row) : 0;
}

connection_set canonical_row_exact(struct canonical_form *a, size_t side,
				   struct reader_row *row)
{
	a->is_exact = true;
	const connection_set expired = canonical_row(a, side, row);

	a->is_exact = false;
	return expired;
}
