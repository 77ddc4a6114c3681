#include "connectors/common/table/mapping.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

static bool lacks_field(const Synod__Definition__Table *t,
			const Synod__Definition__Side *s, size_t field)
{
	return field < s->n_columns && !s->columns[field][0] &&
	       !t->fields[field]->is_retired;
}

const Synod__Definition__Table *mapping_table(const Synod__Definition__Table *t,
					      const Synod__Definition__Side *s,
					      struct arena *arena)
{
	bool lacks_any = false;

	for (size_t i = 0; i < t->n_fields; i++)
		lacks_any |= lacks_field(t, s, i);
	if (s->n_mappings == 0 && !lacks_any)
		return t;
	Synod__Definition__Table *out = arena_copy(arena, t, sizeof *t);
	out->fields = arena_copy(arena, t->fields,
				 t->n_fields * sizeof(t->fields[0]));
	for (size_t i = 0; i < t->n_fields; i++) {
		if (!lacks_field(t, s, i))
			continue;
		Synod__Definition__Field *f =
			arena_copy(arena, t->fields[i], sizeof *f);

		f->is_retired = f->is_nullable = true;
		out->fields[i] = f;
	}
	for (size_t i = 0; i < s->n_mappings; i++) {
		const Synod__Definition__Mapping *m = s->mappings[i];
		CHECK(m->field < t->n_fields);
		Synod__Definition__Field *f =
			arena_copy(arena, out->fields[m->field], sizeof *f);
		f->type = m->type;
		f->native = m->native;
		out->fields[m->field] = f;
	}
	return out;
}

const Synod__Definition__Table *
mapping_own_ids(const Synod__Definition__Table *t,
		const Synod__Definition__Side *s, struct arena *arena)
{
	if (s->n_references == 0)
		return t;
	Synod__Definition__Table *out = arena_copy(arena, t, sizeof *t);

	out->fields =
		arena_copy(arena, t->fields, t->n_fields * sizeof(void *));
	for (size_t i = 0; i < s->n_references; i++) {
		const Synod__Definition__Reference *r = s->references[i];

		CHECK(r->field < t->n_fields);
		const Synod__Definition__Field *log = t->fields[r->field];
		Synod__Definition__Field *f =
			arena_copy(arena, r->own, sizeof *f);

		f->name = log->name;
		f->former = log->former;
		f->is_retired = log->is_retired;
		f->is_key = log->is_key;
		f->is_nullable = log->is_nullable;
		out->fields[r->field] = f;
	}
	return out;
}

const Synod__Definition__Table *mapping_raw(const Synod__Definition__Table *t,
					    const Synod__Definition__Side *s,
					    struct arena *arena)
{
	return mapping_own_ids(mapping_table(t, s, arena), s, arena);
}

/* The length of a decimal's text without a fraction that is zero. */
static size_t whole_length(struct bytes text)
{
	const uint8_t *point = memchr(text.data, '.', text.len);
	size_t end = text.len;

	while (point && text.data[end - 1] == '0')
		end--;
	return point && text.data + end == point + 1 ? end - 1 : text.len;
}

int mapping_cast(struct value *v, enum value_type type, struct arena *arena,
		 struct err *e)
{
	const bool is_whole = type == VALUE_INT64 || type == VALUE_UINT64;
	struct value_buf buf = {0};
	struct value from = *v, out;

	if (v->state != VALUE_SET || v->type == type)
		return 0;
	if (from.type == VALUE_BOOL && is_whole)
		from = (struct value){.state = VALUE_SET,
				      .type = VALUE_INT64,
				      .i64 = v->boolean};
	int rc = value_to_text(&from, &buf, e);
	struct bytes text = value_buf_end(&buf, arena);

	if (rc)
		return rc;
	if (from.type == VALUE_DECIMAL && is_whole)
		text.len = whole_length(text);
	rc = text_to_value(type, text, arena, &out, e);
	if (rc == 0)
		*v = out;
	return rc;
}
