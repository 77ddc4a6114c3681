#include "node/task/translate/parents.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/value/text.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

enum { FIND_KEYS = 500 }; /* in one call of a reader */

bool parents_are_needed(const struct connector_table *tables, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (tables[i].side->n_references)
			return true;
	return false;
}

/* -- setup ----------------------------------------------------------------- */
/* A table of two columns, whose key is the one that is searched. */
static void init_index(struct parent_index *x,
		       const Synod__Definition__Reference *r,
		       enum parents_way way, uint32_t connection_id,
		       struct arena *arena)
{
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Side *s = arena_alloc(arena, sizeof *s);

	synod__definition__table__init(t);
	synod__definition__side__init(s);
	t->name = s->table = r->table;
	t->n_fields = s->n_columns = 2;
	t->fields = arena_zero(arena, 2, sizeof(void *));
	s->columns = arena_zero(arena, 2, sizeof(void *));
	s->connection_id = connection_id;
	for (size_t i = 0; i < 2; i++) {
		const bool is_by = (i == 0) == (way == PARENTS_TO_SIDE);

		t->fields[i] =
			arena_copy(arena, is_by ? r->by : r->id, sizeof *r->by);
		t->fields[i]->is_key = i == 0;
		t->fields[i]->is_nullable = i > 0;
		s->columns[i] = t->fields[i]->name;
	}
	*x = (struct parent_index){.table = {.table = t, .side = s},
				   .found = map_new(),
				   .missing = map_new(),
				   .wanted = map_new()};
}

static bool is_same_column(const Synod__Definition__Field *a,
			   const Synod__Definition__Field *b)
{
	return strcmp(a->name, b->name) == 0 && a->type == b->type &&
	       a->padded_ids == b->padded_ids &&
	       a->padded_high_ids == b->padded_high_ids;
}

static struct parent *add_parent(struct parents *p,
				 const Synod__Definition__Reference *r,
				 uint32_t connection_id)
{
	for (size_t i = 0; i < p->n; i++) {
		const Synod__Definition__Reference *known =
			p->list[i].reference;

		if (strcmp(known->table, r->table) == 0 &&
		    is_same_column(known->id, r->id) &&
		    is_same_column(known->by, r->by))
			return &p->list[i];
	}
	struct parent *parent = &p->list[p->n++];

	parent->reference = r;
	for (int way = 0; way < PARENTS__N; way++)
		init_index(&parent->index[way], r, (enum parents_way)way,
			   connection_id, &p->arena);
	return parent;
}

static void add_child(struct parents *p, struct connector_table *raw)
{
	const Synod__Definition__Side *s = raw->side;
	struct parent_child *c = &p->children[p->n_children++];

	raw->table = mapping_own_ids(raw->table, s, &p->arena);
	c->raw = raw;
	c->n_links = s->n_references;
	c->links = arena_zero(&p->arena, c->n_links, sizeof *c->links);
	while (c->n_key < raw->table->n_fields &&
	       raw->table->fields[c->n_key]->is_key)
		c->n_key++;
	for (size_t i = 0; i < c->n_links; i++) {
		const Synod__Definition__Reference *r = s->references[i];

		c->links[i] = (struct parent_link){
			.reference = r,
			.parent = add_parent(p, r, s->connection_id)};
		c->is_key_translated |= r->field < c->n_key;
	}
}

void parents_init(struct parents *p, const struct connector_table *tables,
		  size_t n)
{
	size_t n_links = 0;

	arena_init(&p->arena, 4096);
	for (size_t i = 0; i < n; i++)
		n_links += tables[i].side->n_references;
	p->raw = arena_copy(&p->arena, tables, n * sizeof *tables);
	p->children = arena_zero(&p->arena, n, sizeof *p->children);
	p->list = arena_zero(&p->arena, n_links, sizeof *p->list);
	for (size_t i = 0; i < n; i++)
		if (tables[i].side->n_references)
			add_child(p, &p->raw[i]);
}

void parents_close(struct parents *p)
{
	for (size_t i = 0; i < p->n_children; i++)
		p->read->close(p->children[i].reader);
	for (size_t i = 0; i < p->n * PARENTS__N; i++)
		p->read->close(
			p->list[i / PARENTS__N].index[i % PARENTS__N].reader);
}

void parents_clear(struct parents *p)
{
	for (size_t i = 0; i < p->n * PARENTS__N; i++) {
		struct parent_index *x =
			&p->list[i / PARENTS__N].index[i % PARENTS__N];

		map_free(x->found);
		map_free(x->missing);
		map_free(x->wanted);
	}
	value_buf_free(&p->text);
	value_buf_free(&p->encoded);
	arena_free(&p->arena);
	*p = (struct parents){0};
}

struct parent_child *parents_child(const struct parents *p, uint32_t table_id)
{
	for (size_t i = 0; i < p->n_children; i++)
		if (p->children[i].raw->table->id == table_id)
			return &p->children[i];
	return NULL;
}

/* -- values ---------------------------------------------------------------- */
/* Never empty for a value that can be looked up. */
static struct bytes text_of(struct parents *p, const struct value *v)
{
	p->text.len = 0;
	if (v->state != VALUE_SET || v->type == VALUE_CARGO ||
	    value_to_text(v, &p->text, NULL))
		return (struct bytes){0};
	value_buf_put(&p->text, "", 1);
	return value_buf_view(&p->text);
}

static struct bytes encode_value(struct parents *p, const struct value *v)
{
	p->encoded.len = 0;
	value_write(&p->encoded, v);
	return value_buf_view(&p->encoded);
}

static enum parents_state look_up(struct parents *p, struct parent_index *x,
				  struct value *v)
{
	struct bytes other;

	if (v->state <= VALUE_NULL)
		return PARENT_FOUND;
	const struct bytes text = text_of(p, v);

	if (text.len == 0 || map_get(x->missing, text, &other))
		return PARENT_MISSING;
	if (!map_get(x->found, text, &other)) {
		map_put(x->wanted, text, encode_value(p, v));
		return PARENT_UNKNOWN;
	}
	struct value_reader in = value_reader(other);

	return value_read(&in, v) ? PARENT_FOUND : PARENT_MISSING;
}

enum parents_state parents_value(struct parents *p, struct parents_row *row,
				 const struct parent_link *link,
				 struct value *v)
{
	const enum parents_state state =
		look_up(p, &link->parent->index[row->way], v);

	if (state > row->state) {
		row->state = state;
		row->link = link;
		row->value = *v;
	}
	return state;
}

struct value *parents_values(struct parents *p, struct parents_row *row,
			     const struct value *values, uint32_t n)
{
	struct value *out =
		arena_widen(row->arena, values, n, 1, sizeof *values);

	for (size_t i = 0; i < row->child->n_links; i++) {
		const struct parent_link *link = &row->child->links[i];
		const uint32_t field = link->reference->field;

		if (field < n &&
		    parents_value(p, row, link, &out[field]) != PARENT_FOUND)
			out[field] = value_unread(
				"the referenced row does not exist");
	}
	return out;
}

struct bytes parents_key(struct parents *p, struct parents_row *row,
			 struct bytes key)
{
	const uint32_t n = row->child->n_key;
	struct value_buf buf = {0};

	if (!row->child->is_key_translated || key.len == 0)
		return key;
	struct value *values = arena_zero(row->arena, n, sizeof *values);

	(void)change_key_values(key, values, n);
	values = parents_values(p, row, values, n);
	for (uint32_t i = 0; i < n; i++)
		if (!value_is_told(&values[i]))
			return (struct bytes){0};
	change_key(&buf, values, n);
	return value_buf_end(&buf, row->arena);
}

uint64_t parents_name(struct parents *p, const struct parent *parent,
		      const struct value *by)
{
	const struct bytes text = text_of(p, by);

	/* With the table's index as a seed, short keys would collide. */
	return digest64(text.len ? text.data : (const uint8_t *)"", text.len) +
	       (uint64_t)(parent - p->list);
}

void parents_explain(const struct parents_row *row, char *out, size_t cap)
{
	const Synod__Definition__Reference *r = row->link->reference;
	char value[64];

	snprintf(out, cap, "table %.128s has no row with %.64s = %s", r->table,
		 (row->way == PARENTS_TO_SIDE ? r->by : r->id)->name,
		 row->value.state == VALUE_UNREAD
			 ? "an invalid value"
			 : value_print(&row->value, value, sizeof value));
	if (row->way == PARENTS_TO_LOG)
		snprintf(out + strlen(out), cap - strlen(out),
			 " that has a value in %.64s", r->by->name);
}

/* -- lookups --------------------------------------------------------------- */
struct parent_fetch {
	struct parents *p;
	struct parent_index *index;
};

/* The database may ignore case or blanks. Only the exact value is an answer,
 * for anything else would be read back as a change. */
static void take_parent(void *ctx, const struct reader_row *row)
{
	const struct parent_fetch *f = ctx;
	const struct bytes text = text_of(f->p, &row->values[0]);

	if (text.len && row->values[1].state == VALUE_SET)
		map_put(f->index->found, text,
			encode_value(f->p, &row->values[1]));
}

static int find_parents(struct parent_fetch *f, enum parents_mode mode,
			const struct bytes *keys, size_t n, struct err *e)
{
	const struct connector_read *read = f->p->read;
	const struct reader_sink sink = {f, take_parent};
	const int rc =
		(mode == PARENTS_LOCKED && read->find_locked
			 ? read->find_locked
			 : read->find)(f->index->reader, keys, n, &sink, e);

	return rc == ERR_DATA && mode == PARENTS_SINGLY ? 0 : rc;
}

static void empty_map(struct map **m)
{
	if (map_count(*m) == 0)
		return;
	map_free(*m);
	*m = map_new();
}

static int fetch_index(struct parents *p, struct parent_index *x,
		       enum parents_mode mode, struct err *e)
{
	const size_t most = mode == PARENTS_SINGLY ? 1 : FIND_KEYS;
	struct parent_fetch f = {p, x};
	struct bytes keys[FIND_KEYS], text = {0}, value, other;
	size_t n = 0;
	int rc = x->reader ? 0 : p->open(p->ctx, &x->table, &x->reader, e);

	while (rc == 0 && map_seek(x->wanted, text, true, &text, &keys[n]))
		if (++n == most) {
			rc = find_parents(&f, mode, keys, n, e);
			n = 0;
		}
	if (rc == 0 && n)
		rc = find_parents(&f, mode, keys, n, e);
	if (rc)
		return rc;
	for (text.len = 0; map_seek(x->wanted, text, true, &text, &value);)
		if (!map_get(x->found, text, &other))
			map_put(x->missing, text, value);
	empty_map(&x->wanted);
	return 0;
}

/* An error that pauses a table must name one that is synced. */
static int blame_child(const struct parents *p, const struct parent *parent,
		       struct err *e)
{
	const struct err why = *e;

	for (size_t i = 0; i < p->n_children; i++)
		for (size_t j = 0; j < p->children[i].n_links; j++) {
			const struct parent_child *c = &p->children[i];

			if (c->links[j].parent != parent)
				continue;
			return err_set_about(
				e, why.code, c->raw->side->table, NULL,
				"table %.80s: could not look up the rows that column %.60s references: %.300s",
				c->raw->side->table,
				c->links[j].reference->own->name, why.text);
		}
	return why.code;
}

int parents_fetch(struct parents *p, enum parents_mode mode, struct err *e)
{
	for (size_t i = 0; i < p->n * PARENTS__N; i++) {
		struct parent *parent = &p->list[i / PARENTS__N];
		struct parent_index *x = &parent->index[i % PARENTS__N];

		if (map_count(x->wanted) && fetch_index(p, x, mode, e))
			return blame_child(p, parent, e);
	}
	return 0;
}

bool parents_forget_missing(struct parents *p)
{
	bool has_any = false;

	for (size_t i = 0; i < p->n * PARENTS__N; i++) {
		struct parent_index *x =
			&p->list[i / PARENTS__N].index[i % PARENTS__N];
		struct bytes text = {0}, value;

		has_any |= map_count(x->missing) > 0;
		while (map_seek(x->missing, text, true, &text, &value))
			map_put(x->wanted, text, value);
		empty_map(&x->missing);
	}
	return has_any;
}

void parents_expect(struct parents *p, struct parent *parent,
		    const struct value *by)
{
	struct parent_index *x = &parent->index[PARENTS_TO_SIDE];
	const struct bytes text = text_of(p, by);
	struct bytes value;

	if (text.len == 0 || !map_get(x->missing, text, &value))
		return;
	map_put(x->wanted, text, value);
	map_delete(x->missing, text);
}

void parents_forget(struct parents *p)
{
	for (size_t i = 0; i < p->n * PARENTS__N; i++) {
		struct parent_index *x =
			&p->list[i / PARENTS__N].index[i % PARENTS__N];

		empty_map(&x->found);
		empty_map(&x->missing);
		empty_map(&x->wanted);
	}
}
