/* The field IDs are those of parquet.thrift. */
#include "connectors/common/parquet/footer_decode.h"

#include <stdlib.h>

#include "connectors/common/parquet/thrift.h"

/* Row groups times requested columns. */
enum { FOOTER_CHUNKS_MAX = 1 << 20 };

struct schema_element {
	struct footer_column column;
	struct bytes name;
	int64_t id;
	uint32_t n_children;
	bool has_id, has_type;
};

struct footer_parser {
	struct value_reader r;
	struct footer *footer;
	size_t n_leaves, groups_cap;
	struct footer_chunk *leaves; /* of the current row group */
};

/* -- the schema ------------------------------------------------------------ */
static void read_unit(struct value_reader *r, struct thrift_field outer,
		      struct footer_column *c)
{
	for (struct thrift_field f = thrift_enter(r, outer); thrift_next(r, &f);
	     thrift_skip(r, f))
		c->unit = (enum time_unit)f.id;
}

static void read_parameters(struct value_reader *r, struct thrift_field outer,
			    struct footer_column *c)
{
	struct thrift_field f = thrift_enter(r, outer);

	c->logical = (enum logical)outer.id;
	while (thrift_next(r, &f)) {
		if (c->logical == LOGICAL_INTEGER && f.id == 2)
			c->is_unsigned = f.type == THRIFT_FALSE;
		if (c->logical == LOGICAL_DECIMAL && f.id == 1)
			c->scale = thrift_count(r, f);
		else if (c->logical == LOGICAL_DECIMAL && f.id == 2)
			c->precision = thrift_count(r, f);
		else if (f.id == 2 && (c->logical == LOGICAL_TIME ||
				       c->logical == LOGICAL_TIMESTAMP))
			read_unit(r, f, c);
		else
			thrift_skip(r, f);
	}
}

static void take_converted(struct footer_column *c, uint32_t converted)
{
	switch (converted) {
	case CONVERTED_DECIMAL:
		c->logical = LOGICAL_DECIMAL;
		break;
	case CONVERTED_DATE:
		c->logical = LOGICAL_DATE;
		break;
	case CONVERTED_TIME_MILLIS:
	case CONVERTED_TIME_MICROS:
		c->logical = LOGICAL_TIME;
		c->unit = converted == CONVERTED_TIME_MILLIS ? UNIT_MILLIS
							     : UNIT_MICROS;
		break;
	case CONVERTED_TIMESTAMP_MILLIS:
	case CONVERTED_TIMESTAMP_MICROS:
		c->logical = LOGICAL_TIMESTAMP;
		c->unit = converted == CONVERTED_TIMESTAMP_MILLIS ? UNIT_MILLIS
								  : UNIT_MICROS;
		break;
	default:
		c->is_unsigned = converted >= CONVERTED_UINT_8 &&
				 converted <= CONVERTED_UINT_64;
	}
}

static void read_element_field(struct value_reader *r, struct thrift_field f,
			       struct schema_element *s)
{
	struct footer_column *c = &s->column;
	uint32_t repetition;

	switch (f.id) {
	case 1:
		c->type.physical = (enum physical)thrift_count(r, f);
		s->has_type = true;
		break;
	case 2:
		c->type.width = thrift_count(r, f);
		break;
	case 3:
		repetition = thrift_count(r, f);
		c->is_optional = repetition == REPETITION_OPTIONAL;
		c->is_nested = repetition >= REPETITION_REPEATED;
		break;
	case 4:
		s->name = thrift_bytes(r, f);
		break;
	case 5:
		s->n_children = thrift_count(r, f);
		break;
	case 6:
		take_converted(c, thrift_count(r, f));
		break;
	case 7:
		c->scale = (uint32_t)thrift_integer(r, f);
		break;
	case 8:
		c->precision = (uint32_t)thrift_integer(r, f);
		break;
	case 9:
		s->id = thrift_integer(r, f);
		s->has_id = true;
		break;
	case 10:
		for (f = thrift_enter(r, f); thrift_next(r, &f);)
			read_parameters(r, f, c);
		break;
	default:
		thrift_skip(r, f);
	}
}

static struct schema_element read_element(struct value_reader *r)
{
	static const size_t widths[PHYSICAL__N] = {[PHYSICAL_INT32] = 4,
						   [PHYSICAL_INT64] = 8,
						   [PHYSICAL_INT96] = 12,
						   [PHYSICAL_FLOAT] = 4,
						   [PHYSICAL_DOUBLE] = 8};
	struct schema_element s = {.column.is_present = true};
	struct parquet_type *type = &s.column.type;

	for (struct thrift_field f = {0}; thrift_next(r, &f);)
		read_element_field(r, f, &s);
	s.has_type &= s.n_children == 0;
	s.column.is_nested |= !s.has_type;
	if (type->physical >= PHYSICAL__N)
		r->is_bad = true;
	else if (type->physical == PHYSICAL_FIXED)
		r->is_bad |= type->width == 0;
	else
		type->width = widths[type->physical];
	return s;
}

/* Reads a top-level field with all that is nested in it. */
static struct schema_element read_field(struct footer_parser *p,
					size_t *n_elements)
{
	struct schema_element top = {0};
	const size_t first_leaf = p->n_leaves, n_before = *n_elements;

	for (uint64_t n_open = 1; n_open && !p->r.is_bad; n_open--) {
		if (*n_elements == 0) {
			p->r.is_bad = true;
			break;
		}
		const struct schema_element s = read_element(&p->r);

		if ((*n_elements)-- == n_before)
			top = s;
		n_open += s.n_children;
		p->n_leaves += s.has_type;
	}
	top.column.leaf = first_leaf;
	return top;
}

static void read_schema(struct footer_parser *p, size_t n_elements)
{
	struct footer *footer = p->footer;
	struct footer_column *by_name = mem_zero(footer->n, sizeof *by_name);

	p->r.is_bad |= n_elements == 0;
	uint32_t n_fields = read_element(&p->r).n_children;

	for (n_elements--; n_fields && !p->r.is_bad; n_fields--) {
		const struct schema_element s = read_field(p, &n_elements);

		footer->has_ids |= s.has_id;
		for (size_t i = 0; i < footer->n; i++) {
			const struct warehouse_column *c = &footer->wanted[i];

			if (s.has_id && s.id == c->id)
				footer->columns[i] = s.column;
			if (c->name &&
			    bytes_compare(s.name, bytes_of_text(c->name)) == 0)
				by_name[i] = s.column;
		}
	}
	p->r.is_bad |= n_elements != 0;
	for (size_t i = 0; i < footer->n; i++)
		if (!footer->has_ids || !footer->wanted[i].id)
			footer->columns[i] = by_name[i];
	free(by_name);
	p->leaves = mem_zero(p->n_leaves + 1, sizeof *p->leaves);
}

/* -- row groups ------------------------------------------------------------ */
static struct footer_chunk read_chunk_metadata(struct value_reader *r,
					       struct thrift_field outer)
{
	struct footer_chunk c = {0};
	uint64_t dictionary_offset = 0;

	for (struct thrift_field f = thrift_enter(r, outer);
	     thrift_next(r, &f);) {
		if (f.id == 4)
			c.codec = thrift_count(r, f);
		else if (f.id == 7)
			c.len = (uint64_t)thrift_integer(r, f);
		else if (f.id == 9)
			c.offset = (uint64_t)thrift_integer(r, f);
		else if (f.id == 11)
			dictionary_offset = (uint64_t)thrift_integer(r, f);
		else
			thrift_skip(r, f);
	}
	/* Some writers put 0 for a chunk without a dictionary. */
	if (dictionary_offset && dictionary_offset < c.offset)
		c.offset = dictionary_offset;
	return c;
}

static void read_chunks(struct footer_parser *p, size_t n)
{
	p->r.is_bad |= n != p->n_leaves;
	for (size_t i = 0; i < n && !p->r.is_bad; i++) {
		p->leaves[i] = (struct footer_chunk){0};
		for (struct thrift_field f = {0}; thrift_next(&p->r, &f);) {
			if (f.id == 3)
				p->leaves[i] = read_chunk_metadata(&p->r, f);
			else
				thrift_skip(&p->r, f);
		}
	}
}

static void add_group(struct footer_parser *p, uint64_t n_rows)
{
	struct footer *footer = p->footer;
	struct footer_chunk *chunks = mem_zero(footer->n, sizeof *chunks);

	footer->groups = mem_room(footer->groups, footer->n_groups,
				  &p->groups_cap, sizeof *footer->groups);
	footer->groups[footer->n_groups++] =
		(struct footer_group){footer->n_rows, n_rows, chunks};
	footer->n_rows += n_rows;
	for (size_t i = 0; i < footer->n; i++) {
		const struct footer_column *column = &footer->columns[i];
		struct footer_chunk *c = &chunks[i];

		if (!column->is_present || column->is_nested)
			continue;
		*c = p->leaves[column->leaf];
		p->r.is_bad |= c->offset < PARQUET_MAGIC_BYTES || c->len == 0 ||
			       c->offset > footer->data_end ||
			       c->len > footer->data_end - c->offset;
	}
}

static void read_group(struct footer_parser *p)
{
	struct value_reader *r = &p->r;
	int64_t n_rows = -1;
	bool has_chunks = false;

	for (struct thrift_field f = {0}; thrift_next(r, &f);) {
		has_chunks |= f.id == 1;
		if (f.id == 1)
			read_chunks(p, thrift_structs(r, f));
		else if (f.id == 3)
			n_rows = thrift_integer(r, f);
		else
			thrift_skip(r, f);
	}
	r->is_bad |= !has_chunks || n_rows < 0 ||
		     (uint64_t)n_rows > INT64_MAX - p->footer->n_rows;
	if (!r->is_bad && n_rows > 0)
		add_group(p, (uint64_t)n_rows);
}

int footer_decode(struct footer *f, struct bytes encoded, struct err *e)
{
	struct footer_parser p = {.r = value_reader(encoded), .footer = f};
	int64_t n_rows = -1;
	bool is_too_large = false;

	f->columns = mem_zero(f->n, sizeof *f->columns);
	for (struct thrift_field field = {0}; thrift_next(&p.r, &field);) {
		if (field.id == 2 && !p.leaves) {
			read_schema(&p, thrift_structs(&p.r, field));
		} else if (field.id == 3) {
			n_rows = thrift_integer(&p.r, field);
		} else if (field.id == 4 && p.leaves) {
			size_t n = thrift_structs(&p.r, field);

			is_too_large = (f->n_groups + n) * (f->n + 1) >
				       FOOTER_CHUNKS_MAX;
			p.r.is_bad |= is_too_large;
			for (; n && !p.r.is_bad; n--)
				read_group(&p);
		} else {
			thrift_skip(&p.r, field);
		}
	}
	p.r.is_bad |= !p.leaves || (uint64_t)n_rows != f->n_rows;
	free(p.leaves);
	if (is_too_large)
		return err_set(e, ERR_FORMAT,
			       "the Parquet file has too many row groups; "
			       "rewrite it with larger ones");
	return p.r.is_bad ? err_set(e, ERR_CORRUPT,
				    "the Parquet file has a malformed footer")
			  : 0;
}

void footer_clear(struct footer *f)
{
	for (size_t i = 0; i < f->n_groups; i++)
		free(f->groups[i].chunks);
	free(f->groups);
	free(f->columns);
	*f = (struct footer){0};
}
