/* The position of a table. However many files there are, it holds the newest
 * DROP_KNOWN_MAX by name, and one name for all that came before these. */
#include "connectors/files/drop_inner.h"

int drop_name_compare(const struct drop_name *a, const struct drop_name *b)
{
	if (a->came_ns != b->came_ns)
		return a->came_ns < b->came_ns ? -1 : 1;
	return strcmp(a->text, b->text);
}

const struct drop_known *drop_place_find(const struct drop_place *p,
					 const char *name)
{
	for (size_t i = 0; i < p->n_known; i++)
		if (strcmp(p->known[i].name.text, name) == 0)
			return &p->known[i];
	return NULL;
}

static size_t forget_oldest(struct drop_place *p)
{
	size_t at = 0;

	for (size_t i = 1; i < p->n_known; i++)
		if (drop_name_compare(&p->known[i].name, &p->known[at].name) <
		    0)
			at = i;
	if (drop_name_compare(&p->known[at].name, &p->floor) > 0)
		p->floor = p->known[at].name;
	p->n_below++;
	return at;
}

void drop_place_add(struct drop_place *p, const struct drop_known *k)
{
	const struct drop_known *old = drop_place_find(p, k->name.text);
	size_t at;

	if (old)
		at = (size_t)(old - p->known);
	else if (p->n_known < DROP_KNOWN_MAX)
		at = p->n_known++;
	else
		at = forget_oldest(p);
	p->known[at] = *k;
}

static void write_name(const struct drop_name *name, struct value_buf *out)
{
	value_buf_zigzag(out, name->came_ns);
	value_buf_bytes(out, bytes_of_text(name->text));
}

static void write_known(const struct drop_known *k, struct value_buf *out)
{
	write_name(&k->name, out);
	value_buf_varint(out, k->digest);
	value_buf_varint(out, k->is_refused);
}

void drop_place_write(const struct drop_place *p, struct value_buf *out)
{
	value_buf_varint(out, p->table_id);
	value_buf_varint(out, p->load);
	write_name(&p->floor, out);
	value_buf_varint(out, p->n_below);
	write_known(&p->begun, out);
	value_buf_varint(out, p->n_told);
	value_buf_varint(out, p->n_known);
	for (size_t i = 0; i < p->n_known; i++)
		write_known(&p->known[i], out);
}

static void read_name(struct value_reader *r, struct drop_name *out)
{
	*out = (struct drop_name){.came_ns = value_read_zigzag(r)};
	struct bytes text = value_read_bytes(r);

	r->is_bad |= text.len > NAME_MAX;
	if (!r->is_bad && text.len)
		memcpy(out->text, text.data, text.len);
}

static void read_known(struct value_reader *r, struct drop_known *out)
{
	read_name(r, &out->name);
	out->digest = value_read_varint(r);
	out->is_refused = value_read_varint(r) != 0;
}

bool drop_place_read(struct value_reader *r, struct drop_place *out)
{
	out->table_id = (uint32_t)value_read_varint(r);
	out->load = (uint32_t)value_read_varint(r);
	read_name(r, &out->floor);
	out->n_below = value_read_varint(r);
	read_known(r, &out->begun);
	out->n_told = value_read_varint(r);
	out->n_known = value_read_varint(r);
	if (out->n_known > DROP_KNOWN_MAX)
		return false;
	for (size_t i = 0; i < out->n_known; i++)
		read_known(r, &out->known[i]);
	return !r->is_bad;
}
