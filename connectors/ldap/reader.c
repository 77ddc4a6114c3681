/* Entries as rows, to be compared with their source. Those whose rows were
 * deleted are none, and neither are those without a key of the table's type.
 * What is listed and has no row is deleted, so other people's entries are only
 * told to who asks for their keys, and for a cut-over. */
#include "connectors/ldap/reader.h"

#include <stdlib.h>
#include <strings.h>

#include "proto/definition.pb-c.h"

enum value_type directory_type_of(const struct entry_shape *s, size_t field)
{
	const Synod__Definition__Side *side = s->table->side;

	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field == field)
			return (enum value_type)side->mappings[i]->type;
	return (enum value_type)s->table->table->fields[field]->type;
}

struct bytes directory_container_of(struct reader_handle *h,
				    const struct entry *entry)
{
	struct arena *arena = &h->d.scratch;
	const char *above = name_dn(arena, entry->dn, 1);
	struct name_first name;

	if (!above || name_is_same(arena, above, h->d.base))
		return (struct bytes){0};
	if (!h->shape.is_container_dn && name_first(arena, above, &name) &&
	    name_is_same(arena, name_dn(arena, above, 1), h->d.base))
		return name.value;
	const size_t len = strlen(above), tail = strlen(h->d.base) + 1;

	return (struct bytes){(const uint8_t *)above,
			      len > tail ? len - tail : len};
}

int directory_read_cell(struct reader_handle *h, const struct entry *entry,
			const struct refer_from *at, struct bytes *out,
			struct err *e)
{
	const struct shape_column *c = &h->shape.columns[at->column];
	const char *const by[] = {c->refers_to, NULL};
	struct entry other;

	if (at->column == h->shape.groups)
		return group_read(at, &h->d, entry->dn, out, e);
	*out = c->attribute ? entry_first(entry, c->attribute)
			    : directory_container_of(h, entry);
	if (!c->refers_to)
		return 0;
	if (out->len == 0)
		return refer_wanted(&h->d, at, out, e);
	const int rc =
		entry_read(&h->d, (const char *)out->data, by, &other, e);

	if (rc == 0 && entry_first(&other, by[0]).len)
		*out = entry_first(&other, by[0]);
	return rc;
}

static int give_entry(struct reader_handle *h, struct bytes key,
		      const struct entry *entry, const struct reader_sink *sink,
		      struct err *e)
{
	struct directory *d = &h->d;
	const struct entry_shape *s = &h->shape;
	struct refer_from at = {.shape = s};
	struct adopt_note note;
	int rc = shape_key(d, key, &at.key, e);

	if (rc || (rc = adopt_read_key(
			   &(struct entry_work){.d = d, .s = s, .key = at.key},
			   &note, e)))
		return rc;
	struct value *values = arena_zero(&d->scratch, s->n, sizeof *values);

	values[0] = name_to_value(&d->scratch, directory_type_of(s, 0), at.key);
	for (at.column = 1; at.column < s->n; at.column++) {
		struct bytes text;

		values[at.column].state = VALUE_NULL;
		if (!s->columns[at.column].attribute &&
		    at.column != s->container && at.column != s->groups)
			continue;
		if (adopt_is_kept(&note, s->columns[at.column].attribute))
			continue;
		if ((rc = directory_read_cell(h, entry, &at, &text, e)))
			return rc;
		values[at.column] = name_to_value(
			&d->scratch, directory_type_of(s, at.column), text);
	}
	sink->row(sink->ctx,
		  &(struct reader_row){key, values, (uint32_t)s->n, true});
	return 0;
}

/* A deleted row's entry then counts as a row, so that it is deleted again. */
static bool has_excluded_value(const struct entry_shape *s,
			       const struct entry *entry)
{
	for (size_t i = 1; i < s->n; i++)
		if (s->columns[i].is_cleared && s->columns[i].attribute &&
		    entry_get(entry, s->columns[i].attribute).n)
			return true;
	return false;
}

static int read_row(struct reader_handle *h, struct bytes key,
		    const struct reader_sink *sink, struct err *e)
{
	struct directory *d = &h->d;
	const struct entry_shape *s = &h->shape;
	struct bytes text = {0};
	struct entry entry = {0};

	arena_clear(&d->scratch);
	int rc = shape_key(d, key, &text, e);

	/* A key of several entries is told as missing, and so gets its letter.
	 */
	if (rc || (rc = shape_find(d, s, text, &entry, e)) || !entry.dn ||
	    (!has_excluded_value(s, &entry) &&
	     (rc = row_is_gone(d, s, &entry, text, e))))
		return rc > 0 || rc == ERR_DATA ? 0 : rc;
	/* A disabled foreign entry is one that the old job has deleted. */
	if (h->includes_foreign && account_is_off(d, &entry) &&
	    (rc = account_is_ours(d, s, text, e)) <= 0)
		return rc;
	return give_entry(h, key, &entry, sink, e);
}

static int read_own_row(struct reader_handle *h, struct bytes key,
			const struct reader_sink *sink, struct err *e)
{
	struct bytes text;

	arena_clear(&h->d.scratch);
	if (shape_key(&h->d, key, &text, NULL))
		return 0;
	const int rc = account_is_ours(&h->d, &h->shape, text, e);

	return rc > 0 ? read_row(h, key, sink, e) : rc;
}

static int take_key(void *ctx, const struct entry *entry, struct err *e)
{
	struct reader_handle *h = ctx;
	const enum value_type type = directory_type_of(&h->shape, 0);
	struct value_buf key = {0};

	arena_clear(&h->d.scratch);
	const struct value v = name_to_value(
		&h->d.scratch, type,
		entry_first(entry, h->shape.columns[0].attribute));

	if (v.state != VALUE_SET || v.type != type)
		return 0;
	if (map_count(h->keys) == DIRECTORY_ENTRIES_MAX)
		return err_set(
			e, ERR_LIMIT,
			"cannot compare more than %d entries; narrow `base`",
			DIRECTORY_ENTRIES_MAX);
	change_key(&key, &v, 1);
	map_put(h->keys, value_buf_view(&key), (struct bytes){0});
	value_buf_free(&key);
	return 0;
}

int directory_list_keys(struct reader_handle *h, struct err *e)
{
	const char *const by[] = {h->shape.columns[0].attribute, NULL};
	const struct entry_search all = {
		.scope = LDAP_SCOPE_SUBTREE,
		.filter = name_format(&h->d.arena, "(&%s(%s=*))",
				      h->shape.filter, by[0]),
		.attributes = by,
		.take = take_key,
		.ctx = h};

	h->keys = map_new();
	return entry_list(&h->d, &all, e);
}

size_t directory_match_column(const struct reader_handle *h)
{
	for (size_t i = 1; h->d.match && i < h->shape.n; i++)
		if (h->shape.columns[i].attribute &&
		    strcasecmp(h->shape.columns[i].attribute, h->d.match) == 0)
			return i;
	return 0;
}

static int take_adoptable(void *ctx, const struct entry *entry, struct err *e)
{
	const struct reader_sink *sink = ctx;

	sink->row(sink->ctx, &(struct reader_row){0});
	return 0;
}

static int list_adoptable(struct reader_handle *h, struct reader_sink sink,
			  struct err *e)
{
	const char *const by[] = {h->d.match, NULL};
	const struct entry_search all = {
		.scope = LDAP_SCOPE_SUBTREE,
		.filter =
			shape_match_filter(&h->d, &h->shape, (struct bytes){0}),
		.attributes = by,
		.take = take_adoptable,
		.ctx = &sink};

	return entry_list(&h->d, &all, e);
}

int directory_read_open(const struct connector_target *t,
			const struct connector_table *table,
			struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	const int rc = directory_open(&h->d, t, e);

	if (rc) {
		directory_read_close(h);
		return rc;
	}
	shape_init(&h->d, table, &h->shape);
	*out = h;
	return 0;
}

void directory_read_include_foreign(struct reader_handle *h)
{
	h->includes_foreign = true;
}

int directory_read_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e)
{
	struct bytes key, none;

	if (!h->keys && h->shape.table->wants_adoptable &&
	    directory_match_column(h) && list_adoptable(h, *sink, e))
		return e->code;
	int rc = h->keys ? 0 : directory_list_keys(h, e);

	for (size_t i = 0; rc == 0 && i < max; i++) {
		if (!map_seek(h->keys, value_buf_view(&h->last), true, &key,
			      &none))
			return 0;
		value_buf_set(&h->last, key);
		rc = h->includes_foreign ? read_row(h, key, sink, e)
					 : read_own_row(h, key, sink, e);
	}
	return rc ? rc : 1;
}

int directory_read_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = read_row(h, keys[i], sink, e);
	return rc;
}

int directory_read_adopted(struct reader_handle *h,
			   const struct reader_row *row,
			   const struct reader_sink *sink, struct err *e)
{
	struct directory *d = &h->d;
	const struct entry_shape *s = &h->shape;
	const size_t at = directory_match_column(h);
	struct entry_work w = {.d = d, .s = s};
	struct entry own = {0};
	struct bytes text = {0};

	if (!at)
		return 0;
	arena_clear(&d->scratch);
	if (shape_key(d, row->key, &w.key, e) || adopt_find_reserved(&w, e))
		return e->code;
	if (!w.entry.dn && at < row->n_values &&
	    value_is_told(&row->values[at]) &&
	    name_of_value(&d->scratch, &row->values[at], &text, e))
		return e->code;
	if (text.len && entry_find(d, shape_match_filter(d, s, text),
				   s->attributes, &w.entry, e))
		return e->code;
	if (w.entry.dn && shape_find(d, s, w.key, &own, e))
		return e->code;
	return !w.entry.dn || own.dn
		       ? 0
		       : give_entry(h, row->key, &w.entry, sink, e);
}

uint64_t directory_read_estimate(struct reader_handle *h)
{
	return h->keys ? map_count(h->keys) : 0;
}

void directory_read_interrupt(struct reader_handle *h)
{
	wait_bell_ring(&h->d.bell);
}

void directory_read_close(struct reader_handle *h)
{
	if (!h)
		return;
	if (h->keys)
		map_free(h->keys);
	value_buf_free(&h->last);
	directory_close(&h->d);
	free(h);
}
