#include "node/task/reconcile/compare/compare_row.h"

#include <string.h>

#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/spare_columns.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

static void put_worth(struct value_buf *buf, const struct value *value)
{
	struct arena arena;

	arena_init(&arena, 1024);
	struct value v = canonical_value(value, &arena);
	/* An unreadable value must make the row differ, so that it is looked
	 * up. */
	if (v.state == VALUE_UNREAD)
		value_buf_bytes(buf, v.bytes);
	else
		value_write(buf, &v);
	arena_free(&arena);
}

/* Encodes a lossy value for its digest. Padding is stripped, and a value that
 * may have been rounded counts only as being present. rounding_apply() avoids
 * that where it can. */
static void put_lossy(struct value_buf *buf, const struct value *value)
{
	struct value v = *value;
	uint8_t filler = v.type == VALUE_BYTES ? 0 : ' ';

	switch (v.state == VALUE_SET ? v.type : VALUE_BOOL) {
	case VALUE_TEXT:
	case VALUE_BYTES:
		while (v.bytes.len && v.bytes.data[v.bytes.len - 1] == filler)
			v.bytes.len--;
		break;
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_DATE:
	case VALUE_UUID:
	case VALUE_JSON:
	case VALUE_ENUM:
	case VALUE_CARGO:
		break;
	default:
		v = (struct value){.state = VALUE_SET, .type = VALUE_BOOL};
	}
	put_worth(buf, &v);
}

static void put_compared(struct value_buf *buf,
			 const Synod__Definition__Field *f,
			 const struct value *value)
{
	if (f->is_lossy)
		put_lossy(buf, value);
	else
		put_worth(buf, value);
}

/* Only a table whose targets all drop it has such a field. */
static bool is_unwritten(const Synod__Definition__Table *t, size_t field)
{
	return t->n_sides > 1 && field < t->sides[1]->n_columns &&
	       unwritten_is_name(t->sides[1]->columns[field]);
}

uint64_t compare_digest(const Synod__Definition__Table *t,
			const struct reader_row *row, struct value_buf *buf)
{
	buf->len = 0;
	for (uint32_t i = 0; i < row->n_values && i < t->n_fields; i++)
		if (!is_unwritten(t, i))
			put_compared(buf, t->fields[i], &row->values[i]);
	return digest64(buf->data, buf->len);
}

uint64_t compare_digest_value(const Synod__Definition__Field *f,
			      const struct value *v, struct value_buf *buf)
{
	buf->len = 0;
	put_compared(buf, f, v);
	return digest64(buf->data, buf->len);
}

static bool are_equal(const struct compare_cell *cells, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!cells[i].is_there || cells[i].digest != cells[0].digest)
			return false;
	return true;
}

bool compare_may_stay(const struct compare_cell *first,
		      const struct connector_table *t)
{
	return t->table->keeps_deleted ||
	       (first->is_there && t->side->keeps_left);
}

bool compare_differs(const struct compare_cell *cells, size_t n,
		     const struct connector_table *t)
{
	const struct compare_cell *first = &cells[0];
	const bool may_stay = compare_may_stay(first, t);

	/* `where` filters only outgoing changes, so a side may rightly have
	 * received a row that it excludes. */
	if (t->is_two_way && are_equal(cells, n))
		return false;
	for (size_t i = 1; i < n; i++) {
		const struct compare_cell *c = &cells[i];
		bool is_row = c->is_there && c->is_in;

		if (first->is_there && first->is_in) {
			if (!c->is_there || c->digest != first->digest)
				return true;
		} else if (is_row && (!may_stay || c->is_uncleared)) {
			return true;
		}
	}
	return false;
}

uint64_t compare_digest_refs(const struct reader_row *row, const bool *refers,
			     struct value_buf *buf)
{
	enum { COUNT_BITS = 11 };
	_Static_assert(CHANGE_VALUES_MAX < 1 << COUNT_BITS, "room to count");
	uint64_t n_set = 0;

	buf->len = 0;
	for (uint32_t i = 0; i < row->n_values; i++) {
		if (!refers[i])
			continue;
		n_set += row->values[i].state != VALUE_NULL;
		put_worth(buf, &row->values[i]);
	}
	return n_set << (64 - COUNT_BITS) |
	       digest64(buf->data, buf->len) >> COUNT_BITS;
}

bool compare_is_lost(const struct compare_cell *cells, size_t n,
		     bool is_any_better)
{
	const struct compare_cell *first = &cells[0];

	if (first->is_there && !first->is_in)
		return false;
	for (size_t i = 1; i < n; i++)
		if (cells[i].is_there && cells[i].is_in &&
		    (!first->is_there || cells[i].digest > first->digest ||
		     (is_any_better && cells[i].digest != first->digest)))
			return true;
	return false;
}

uint64_t compare_digest_cells(const struct compare_cell *cells, size_t n)
{
	uint64_t digest = 0;

	for (size_t i = 0; i < n; i++) {
		uint8_t version[9] = {cells[i].is_there};

		put_u64(version + 1, cells[i].digest);
		digest = digest64_seed(version, sizeof version, digest);
	}
	return digest;
}

bool compare_same_cells(const struct compare_cell *a,
			const struct compare_cell *b, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (a[i].is_there != b[i].is_there ||
		    a[i].is_in != b[i].is_in ||
		    (a[i].is_there && a[i].digest != b[i].digest))
			return false;
	return true;
}
