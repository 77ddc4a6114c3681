/* The types of pgvector, whose texts are [1,2.5] and {1:1,3:2.5}/3. */
#include <stdlib.h>

#include "connectors/common/event/cell.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"

struct sparse_entry {
	int64_t index;
	double value;
	size_t bucket;
};

static struct bytes take_number(struct text_scan *s)
{
	struct bytes number = {s->at, 0};

	for (; s->left && !strchr(",:]}", *s->at); s->at++, s->left--)
		number.len++;
	return number;
}

static bool put_dense(struct value_buf *b, struct text_scan *s, bool is_f32)
{
	char separator = '[';

	for (; text_scan_is(s, separator); separator = ',') {
		double value = 0;

		if (text_read_f64(take_number(s), &value))
			return false;
		put_char(b, separator);
		put_real(b, is_f32 ? (double)(float)value : value, is_f32);
	}
	put_char(b, ']');
	return separator == ',' && text_scan_is(s, ']');
}

static int compare_entries(const void *a, const void *b)
{
	const struct sparse_entry *x = a, *y = b;

	if (x->bucket != y->bucket)
		return x->bucket < y->bucket ? -1 : 1;
	return (x->index > y->index) - (x->index < y->index);
}

/* In the order of a Java HashMap that was sized for them. */
static void put_entries(struct value_buf *b, struct sparse_entry *list,
			size_t n)
{
	size_t n_buckets = 1;

	while (4 * n > 3 * n_buckets)
		n_buckets *= 2;
	for (size_t i = 0; i < n; i++)
		list[i].bucket = (size_t)list[i].index % n_buckets;
	qsort(list, n, sizeof *list, compare_entries);
	for (size_t i = 0; i < n; i++) {
		put_raw(b, i ? ",[" : "[");
		put_i64(b, list[i].index);
		put_char(b, ',');
		put_real(b, list[i].value, false);
		put_char(b, ']');
	}
}

static bool put_sparse(struct pen *p, const struct event_form *f,
		       struct text_scan *s)
{
	/* An entry has at least four characters. */
	struct sparse_entry *list =
		arena_zero(p->arena, s->left / 4 + 1, sizeof *list);
	int64_t dimensions = 0;
	size_t n = 0;

	if (!text_scan_is(s, '{'))
		return false;
	for (; !text_scan_is(s, '}'); n++)
		if ((n && !text_scan_is(s, ',')) ||
		    text_read_i64(take_number(s), &list[n].index) ||
		    !text_scan_is(s, ':') ||
		    text_read_f64(take_number(s), &list[n].value))
			return false;
	if (!text_scan_is(s, '/') || text_read_i64(take_number(s), &dimensions))
		return false;
	put_raw(p->b, "{\"dimensions\":");
	put_i64(p->b, dimensions);
	put_raw(p->b, ",\"vector\":[");
	put_entries(p->b, list, n);
	put_raw(p->b, "]}");
	return dimensions <= INT16_MAX || !f->style->has_schemas;
}

enum cell_end cell_put_vector(struct pen *p, const struct event_form *f,
			      struct bytes text)
{
	struct text_scan s = text_scan(text);
	const bool is_valid =
		f->way == WAY_SPARSE
			? put_sparse(p, f, &s)
			: put_dense(p->b, &s, native_is(&f->native, "halfvec"));

	return is_valid && text_scan_is_end(&s) ? CELL_TOLD : CELL_UNFIT;
}
