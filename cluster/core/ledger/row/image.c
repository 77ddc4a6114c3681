#include "cluster/core/ledger/row/image.h"

#include <string.h>

#include "base/check.h"
#include "proto/change_form.h"
#include "proto/change_view.h"
#include "proto/definition.pb-c.h"
#include "proto/value_scan.h"

struct change image_decode(struct bytes image)
{
	struct change c;

	CHECK(!change_view(image, &c));
	return c;
}

struct bytes image_encode(const struct change_row *row, struct arena *arena)
{
	struct value_buf buf = {0};

	change_encode(&buf, row);
	return value_buf_end(&buf, arena);
}

enum change_op image_op(struct bytes image)
{
	return change_op_of(image);
}

bool image_is_delete(struct bytes image)
{
	enum change_op op = image_op(image);

	return op == CHANGE_DELETE || op == CHANGE_TRUNCATE;
}

bool image_is_whole(struct bytes image)
{
	enum change_op op = image_op(image);

	return op != CHANGE_PATCH && op != CHANGE_MOVE;
}

bool image_is_row(struct bytes image)
{
	return !image_is_delete(image) && image_is_whole(image);
}

static bool is_put(enum change_op op)
{
	return op == CHANGE_PUT || op == CHANGE_READ;
}

static bool has_cargo(const struct change *c)
{
	struct value_reader in = value_reader(c->values);
	struct value v;

	for (uint32_t i = 0; i < c->n_values && value_read(&in, &v); i++)
		if (v.state == VALUE_SET && v.type == VALUE_CARGO)
			return true;
	return false;
}

bool image_has_absent(const struct change *c)
{
	struct value_reader in = value_scan_begin(c->values);

	while (in.at != in.end && !in.is_bad) {
		if (*in.at == VALUE_ABSENT)
			return true;
		(void)value_take_encoded(&in);
	}
	return false;
}

/* Compares value by value, for rows with absent or large values. */
static bool are_same_values(struct bytes a, struct bytes b)
{
	struct change x, y;
	struct value v = {0}, u = {0};

	if (change_decode(a, &x) || change_decode(b, &y) ||
	    x.n_values != y.n_values ||
	    !(has_cargo(&x) || has_cargo(&y) || image_has_absent(&x) ||
	      image_has_absent(&y)))
		return false;
	struct value_reader left = value_reader(x.values);
	struct value_reader right = value_reader(y.values);
	for (uint32_t i = 0; i < x.n_values; i++)
		if (!value_read(&left, &v) || !value_read(&right, &u) ||
		    (value_is_told(&v) && value_is_told(&u) &&
		     !value_equal(&v, &u)))
			return false;
	return true;
}

/*
 * Each value has one encoding, so equal rows have equal bytes after the op,
 * unless they have absent or large values.
 */
bool image_is_same(struct bytes a, struct bytes b)
{
	enum change_op a_op = image_op(a), b_op = image_op(b);

	if (image_is_delete(a) || image_is_delete(b))
		return image_is_delete(a) == image_is_delete(b);
	if (!is_put(a_op) || !is_put(b_op))
		return false;
	return (a.len == b.len &&
		memcmp(a.data + 1, b.data + 1, a.len - 1) == 0) ||
	       are_same_values(a, b);
}

bool image_is_grown(struct bytes was, struct bytes now)
{
	struct change a, b;
	struct value v;

	if (!is_put(image_op(was)) || !is_put(image_op(now)) ||
	    change_decode(was, &a) || change_decode(now, &b) ||
	    a.n_values >= b.n_values || a.values.len > b.values.len ||
	    bytes_compare(a.values,
			  (struct bytes){b.values.data, a.values.len}) != 0)
		return false;
	struct value_reader rest = value_reader((struct bytes){
		b.values.data + a.values.len, b.values.len - a.values.len});
	for (uint32_t i = a.n_values; i < b.n_values; i++)
		if (!value_read(&rest, &v) || v.state != VALUE_NULL)
			return false;
	return true;
}

bool image_is_shed(const Synod__Definition__Table *t, struct bytes was,
		   struct bytes now)
{
	struct change a, b;
	struct value v, u;

	if (!is_put(image_op(was)) || !is_put(image_op(now)) ||
	    change_decode(was, &a) || change_decode(now, &b))
		return false;
	struct value_reader left = value_reader(a.values);
	struct value_reader right = value_reader(b.values);
	for (uint32_t i = 0; i < a.n_values || i < b.n_values; i++) {
		v = u = (struct value){.state = VALUE_NULL};
		if ((i < a.n_values && !value_read(&left, &v)) ||
		    (i < b.n_values && !value_read(&right, &u)))
			return false;
		if (!(i < t->n_fields && t->fields[i]->is_retired) &&
		    !value_equal(&v, &u))
			return false;
	}
	return true;
}

bool image_is_filled(struct bytes was, struct bytes now)
{
	struct change a, b;
	struct value v, u;
	size_t n_filled = 0;

	if (!is_put(image_op(was)) || !is_put(image_op(now)) ||
	    change_decode(was, &a) || change_decode(now, &b) ||
	    a.n_values > b.n_values)
		return false;
	struct value_reader left = value_reader(a.values);
	struct value_reader right = value_reader(b.values);
	for (uint32_t i = 0; i < b.n_values; i++) {
		v = (struct value){.state = VALUE_NULL};
		if ((i < a.n_values && !value_read(&left, &v)) ||
		    !value_read(&right, &u))
			return false;
		if (v.state == VALUE_NULL && u.state == VALUE_SET)
			n_filled++;
		else if (!value_equal(&v, &u))
			return false;
	}
	return n_filled > 0;
}

struct bytes image_delete(struct value_buf *buf, uint32_t table_id,
			  struct bytes key)
{
	size_t from = buf->len;
	struct change_row row = {
		.op = CHANGE_DELETE, .table_id = table_id, .key = key};

	change_encode(buf, &row);
	return (struct bytes){buf->data + from, buf->len - from};
}

struct bytes image_of(struct value_buf *buf, const struct change *c)
{
	size_t at = buf->len;

	change_plain(buf, c);
	if (c->op == CHANGE_READ)
		buf->data[at] = CHANGE_PUT;
	if (c->op == CHANGE_ABSENT)
		buf->data[at] = CHANGE_DELETE;
	return (struct bytes){buf->data + at, buf->len - at};
}

/*
 * Writes the values of `over`, taking those that it omits from `under`. In a
 * whole row, a remaining field that the table gained after that row gets the
 * state `later`.
 */
static void write_values(struct value_buf *buf, const struct change *under,
			 const struct change *over, enum value_state later)
{
	const struct change *row = is_put(over->op) ? over : under;
	struct value_reader lower = value_reader(under->values);
	struct value_reader upper = value_reader(over->values);
	uint32_t n = over->n_values > under->n_values ? over->n_values
						      : under->n_values;

	value_buf_varint(buf, n);
	for (uint32_t i = 0; i < n; i++) {
		struct value a = {0}, b = {0};
		if (i < under->n_values)
			CHECK(value_read(&lower, &a));
		if (i < over->n_values)
			CHECK(value_read(&upper, &b));
		if (!value_is_told(&b) && value_is_told(&a))
			b = a;
		if (!value_is_told(&b) && is_put(row->op))
			b.state = i < row->n_values ? VALUE_ABSENT : later;
		value_write(buf, &b);
	}
}

/* Does `over` omit values that `under` may have? */
static bool is_part(const struct change *under, const struct change *over)
{
	return over->op == CHANGE_PATCH ||
	       (is_put(over->op) &&
		(over->n_values < under->n_values || image_has_absent(over)));
}

static struct bytes overlay_images(struct value_buf *buf, struct bytes under,
				   struct bytes over, enum value_state later)
{
	struct change a, b;
	enum change_op op = image_op(over);

	if ((op != CHANGE_PATCH && !is_put(op)) || image_is_delete(under))
		return over;
	if (change_view(under, &a) || change_view(over, &b) || !is_part(&a, &b))
		return over;
	if (change_decode(under, &a) || change_decode(over, &b))
		return over;
	bool is_full = is_put(a.op) || is_put(b.op);
	uint8_t byte = is_full ? CHANGE_PUT : CHANGE_PATCH;
	/* Two updates that ignore a missing row still do so as one. */
	if (later == VALUE_ABSENT && !is_full && a.is_early && b.is_early)
		byte |= FLAG_EARLY;
	buf->len = 0;
	value_buf_put(buf, &byte, 1);
	value_buf_varint(buf, b.table_id);
	value_buf_bytes(buf, b.key);
	write_values(buf, &a, &b, later);
	return value_buf_view(buf);
}

struct bytes image_before(const struct change *c, struct arena *arena)
{
	struct value_buf buf = {0};
	const struct bytes row =
		image_complete(&buf, c->whole, change_base(c, arena));

	return buf.len ? value_buf_end(&buf, arena) : row;
}

struct bytes image_overlay(struct value_buf *buf, struct bytes under,
			   struct bytes over)
{
	return overlay_images(buf, under, over, VALUE_NULL);
}

struct bytes image_complete(struct value_buf *buf, struct bytes under,
			    struct bytes over)
{
	return overlay_images(buf, under, over, VALUE_ABSENT);
}
