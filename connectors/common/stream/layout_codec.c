/* The stored form of a layout (docs/internals/databases.md). Every position
 * has one for each table, so whatever a column lacks takes no space. */
#include <string.h>

#include "base/digest.h"
#include "connectors/common/stream/layout.h"
#include "connectors/common/table/lineage.h"
#include "proto/definition.pb-c.h"

enum {
	FLAG_NULLABLE = 1 << 0,
	FLAG_LARGE = 1 << 1,
	FLAG_KEY = 1 << 2,
	FLAG_PRESET = 1 << 3,
	FLAG_COUNTED = 1 << 4,
	FLAG_SHARED_TYPE = 1 << 5,
	FLAG_DEFINED_BY = 1 << 6,
	FLAG_GENERATED = 1 << 7,
	FLAG_AUTO_UPDATED = 1 << 8,
	FLAG_RETYPED = 1 << 9,
	FLAG_WIDENED = 1 << 10,
};
enum { STATE_CHANGED = 1, STATE_KEY_CHANGED = 2, STATE_UNCERTAIN = 4 };
enum { COLUMNS_MAX = 1 << 15 }; /* more than any database allows */
enum { HEAD_NUMBERS = 11 };     /* up to relation.first_row */

static void write_text(struct value_buf *buf, const char *text)
{
	value_buf_bytes(buf, bytes_of_text(text ? text : ""));
}

static const char *read_text(struct value_reader *r, struct arena *arena)
{
	const struct bytes text = value_read_bytes(r);

	return text.len ? arena_text(arena, text.data, text.len) : "";
}

static const char *read_optional(struct value_reader *r, struct arena *arena)
{
	const char *text = read_text(r, arena);

	return text[0] ? text : NULL;
}

static uint32_t read_up_to(struct value_reader *r, uint64_t max)
{
	const uint64_t n = value_read_varint(r);

	r->is_bad |= n > max;
	return r->is_bad ? 0 : (uint32_t)n;
}

/* The first column whose type is stored like that of column i. */
static size_t first_of_type(const struct layout *l, size_t i)
{
	const struct layout_column *c = &l->columns[i];

	for (size_t j = 0; j < i && !c->column.declared; j++) {
		const struct layout_column *other = &l->columns[j];

		if (other->column.type == c->column.type &&
		    other->type_oid == c->type_oid &&
		    other->type_mod == c->type_mod && !other->column.declared &&
		    strcmp(other->column.native, c->column.native) == 0)
			return j;
	}
	return i;
}

static unsigned flags_of(const struct layout_column *c)
{
	return (c->column.is_nullable ? FLAG_NULLABLE : 0) |
	       (c->column.is_large ? FLAG_LARGE : 0) |
	       (c->column.is_key ? FLAG_KEY : 0) |
	       (c->column.preset ? FLAG_PRESET : 0) |
	       (c->column.is_counted ? FLAG_COUNTED : 0) |
	       (c->column.is_generated ? FLAG_GENERATED : 0) |
	       (c->column.is_auto_updated ? FLAG_AUTO_UPDATED : 0) |
	       (c->link.is_retyped ? FLAG_RETYPED : 0) |
	       (c->is_widened ? FLAG_WIDENED : 0);
}

static uint32_t defined_before(const struct layout *l, size_t i)
{
	return i ? l->columns[i - 1].defined_by : 0;
}

static void write_column(const struct layout *l, size_t i,
			 struct value_buf *buf)
{
	const struct layout_column *c = &l->columns[i];
	const size_t first = first_of_type(l, i);
	const unsigned flags =
		flags_of(c) | (first < i ? FLAG_SHARED_TYPE : 0) |
		(c->defined_by != defined_before(l, i) ? FLAG_DEFINED_BY : 0);

	value_buf_varint(buf, flags);
	value_buf_varint(buf, c->column.id);
	value_buf_varint(buf, c->field);
	write_text(buf, c->column.name);
	if (flags & FLAG_SHARED_TYPE) {
		value_buf_varint(buf, first);
	} else {
		value_buf_varint(buf, c->column.type);
		write_text(buf, c->column.native);
		write_text(buf, c->column.declared);
		value_buf_varint(buf, c->type_oid);
		value_buf_zigzag(buf, c->type_mod);
	}
	if (flags & FLAG_KEY)
		value_buf_varint(buf, c->column.key_place);
	if (flags & FLAG_PRESET)
		write_text(buf, c->column.preset);
	if (flags & FLAG_DEFINED_BY)
		value_buf_varint(buf, c->defined_by);
	if (!l->is_changed)
		return;
	value_buf_varint(buf, c->link.identity);
	write_text(buf, c->link.known_as);
	value_buf_bytes(buf, c->column.initial);
}

static void read_type(struct layout_column *c, struct value_reader *r,
		      struct arena *arena)
{
	c->column.type = (enum value_type)read_up_to(r, VALUE__N - 1);
	c->column.native = read_text(r, arena);
	c->column.declared = read_optional(r, arena);
	c->type_oid = read_up_to(r, UINT32_MAX);
	c->type_mod = (int32_t)value_read_zigzag(r);
}

static void read_column(struct layout *l, size_t i, struct value_reader *r,
			struct arena *arena)
{
	struct layout_column *c = &l->columns[i];
	const uint32_t flags = read_up_to(r, 2 * FLAG_WIDENED - 1);

	c->column.is_nullable = flags & FLAG_NULLABLE;
	c->column.is_large = flags & FLAG_LARGE;
	c->column.is_key = flags & FLAG_KEY;
	c->column.is_counted = flags & FLAG_COUNTED;
	c->column.is_generated = flags & FLAG_GENERATED;
	c->column.is_auto_updated = flags & FLAG_AUTO_UPDATED;
	c->link.is_retyped = flags & FLAG_RETYPED;
	c->is_widened = flags & FLAG_WIDENED;
	c->column.id = read_up_to(r, UINT32_MAX);
	c->field = read_up_to(r, COLUMNS_MAX);
	c->link.known_as = c->column.name = read_text(r, arena);
	if (i && (flags & FLAG_SHARED_TYPE)) {
		const struct layout_column *first =
			&l->columns[read_up_to(r, i - 1)];

		c->column.type = first->column.type;
		c->column.native = first->column.native;
		c->type_oid = first->type_oid;
		c->type_mod = first->type_mod;
	} else {
		read_type(c, r, arena);
	}
	if (flags & FLAG_KEY)
		c->column.key_place = read_up_to(r, COLUMNS_MAX);
	if (flags & FLAG_PRESET)
		c->column.preset = read_text(r, arena);
	c->defined_by = flags & FLAG_DEFINED_BY ? read_up_to(r, UINT32_MAX)
						: defined_before(l, i);
	if (!l->is_changed)
		return;
	c->link.identity = (enum shape_identity)read_up_to(r, SHAPE_UNKNOWN);
	c->link.known_as = read_optional(r, arena);
	const struct bytes initial = value_read_bytes(r);

	if (initial.len)
		c->column.initial = (struct bytes){
			arena_copy(arena, initial.data, initial.len),
			initial.len};
}

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return text ? digest64_seed(text, strlen(text) + 1, seed) : seed;
}

void layout_write(const struct layout *l, struct value_buf *buf)
{
	value_buf_varint(buf, digest_text(l->table->side->table, 0));
	value_buf_varint(buf, l->table->table->id);
	value_buf_varint(buf,
			 (l->is_changed ? STATE_CHANGED : 0) |
				 (l->is_key_changed ? STATE_KEY_CHANGED : 0) |
				 (l->is_uncertain ? STATE_UNCERTAIN : 0));
	value_buf_varint(buf, l->version);
	value_buf_varint(buf, l->last_id);
	value_buf_varint(buf, l->relation.id);
	value_buf_varint(buf, l->relation.files);
	value_buf_varint(buf, l->relation.storage);
	value_buf_varint(buf, l->relation.horizon);
	value_buf_varint(buf, l->relation.first_lsn);
	value_buf_varint(buf, l->relation.first_row);
	value_buf_varint(buf, l->n_dropped);
	for (size_t i = 0; i < l->n_dropped; i++)
		value_buf_varint(buf, l->dropped[i]);
	value_buf_varint(buf, l->n);
	for (size_t i = 0; i < l->n; i++)
		write_column(l, i, buf);
}

/* Under another ID, the fields have other indexes. A successor may stem from
 * another side's new key, and then it lacks this side's pending changes. */
static void follow_new_id(struct layout *l, uint64_t old_id,
			  struct arena *arena)
{
	if (l->is_changed &&
	    lineage_succeeds(l->table->table, (uint32_t)old_id) &&
	    layout_digest(l) != l->table->side->shape_digest)
		layout_renumber(l, arena);
	else
		layout_accept(l);
}

bool layout_read(struct layout *l, struct bytes b, struct arena *arena)
{
	struct layout in = {.table = l->table, .dialect = l->dialect};
	struct value_reader r = value_reader(b);

	(void)value_read_varint(&r);
	const uint64_t table_id = value_read_varint(&r);
	const uint32_t state = read_up_to(&r, 2 * STATE_UNCERTAIN - 1);

	in.is_changed = state & STATE_CHANGED;
	in.is_key_changed = state & STATE_KEY_CHANGED;
	in.is_uncertain = state & STATE_UNCERTAIN;
	in.version = value_read_varint(&r);
	in.last_id = read_up_to(&r, UINT32_MAX);
	in.relation.id = value_read_varint(&r);
	in.relation.files = value_read_varint(&r);
	in.relation.storage = value_read_varint(&r);
	in.relation.horizon = value_read_varint(&r);
	in.relation.first_lsn = value_read_varint(&r);
	in.relation.first_row = value_read_varint(&r);
	in.n_dropped = read_up_to(&r, COLUMNS_MAX);
	in.dropped = arena_zero(arena, in.n_dropped, sizeof *in.dropped);
	for (size_t i = 0; i < in.n_dropped; i++)
		in.dropped[i] = read_up_to(&r, COLUMNS_MAX);
	in.n = read_up_to(&r, COLUMNS_MAX);
	in.columns = arena_zero(arena, in.n, sizeof *in.columns);
	for (size_t i = 0; i < in.n && !r.is_bad; i++)
		read_column(&in, i, &r, arena);
	if (r.is_bad || r.at != r.end)
		return false;
	if (table_id != l->table->table->id)
		follow_new_id(&in, table_id, arena);
	*l = in;
	return true;
}

bool layout_is_of(struct bytes b, const char *table)
{
	if (b.len == 0)
		return false;
	struct value_reader r = value_reader(b);

	return value_read_varint(&r) == digest_text(table, 0);
}

size_t layout_head_len(struct bytes b)
{
	if (b.len == 0)
		return 0;
	struct value_reader r = value_reader(b);

	for (size_t i = 0; i < HEAD_NUMBERS; i++)
		(void)value_read_varint(&r);
	return r.is_bad ? b.len : (size_t)(r.at - b.data);
}

uint64_t layout_digest(const struct layout *l)
{
	uint64_t digest = l->version;

	for (size_t i = 0; i < l->n; i++) {
		const struct connector_column *c = &l->columns[i].column;

		digest += (uint64_t)c->id << 34 | (uint64_t)c->is_key << 33 |
			  (uint64_t)c->is_nullable << 32;
		digest = digest_text(c->name, digest);
		digest = digest_text(c->native, digest);
		digest = digest_text(c->declared, digest);
		digest = digest_text(c->preset, digest);
	}
	return digest | 1;
}
