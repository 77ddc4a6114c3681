#include "connectors/mongodb/batch.h"

#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/table/before_image.h"
#include "connectors/common/value/canonical.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/reader.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 64 << 10, ROW_BYTES = 4096 };

struct apply_reject *mongodb_batch_reject(struct batch_attempt *a, size_t row,
					  const char *text)
{
	struct apply_reject reject = {
		.row = row, .verdict = APPLY_REFUSED, .code = ERR_DATA};

	(void)snprintf(reject.text, sizeof reject.text, "%s", text);
	apply_rejects_add(a->rejects, &reject);
	a->is_skipped[row] = true;
	return &a->rejects->list[a->rejects->n - 1];
}

static const struct value *find_unread(const struct mongodb_mapping *m,
				       const struct value *values)
{
	for (size_t i = 0; i < m->n_fields; i++)
		if (values[i].state == VALUE_UNREAD)
			return &values[i];
	return NULL;
}

static void encode_row(const struct mongodb_mapping *m, struct bytes key,
		       const struct value *values, struct value_buf *out)
{
	change_encode(out,
		      &(struct change_row){.op = CHANGE_READ,
					   .table_id = m->table->table->id,
					   .key = key,
					   .values = values,
					   .n_values = (uint32_t)m->n_fields});
}

void mongodb_batch_encode(struct mongodb_mapping *m, const bson_t *document,
			  struct value_buf *out)
{
	struct arena arena;

	arena_init(&arena, ROW_BYTES);
	struct value *values = arena_zero(&arena, m->n_fields, sizeof *values);

	mongodb_document_read(m, document, &arena, values);
	const struct bytes key = mongodb_document_key(m, values, &arena);

	if (!find_unread(m, values))
		encode_row(m, key, values, out);
	arena_free(&arena);
}

bool mongodb_batch_is_equal(const struct mongodb_mapping *m,
			    const struct value *stored,
			    const struct value *values)
{
	for (size_t i = m->n_keys; i < m->n_fields; i++)
		if (m->fields[i].name[0] && value_is_told(&values[i]) &&
		    (!value_is_told(&stored[i]) ||
		     !canonical_equal(&stored[i], &values[i])))
			return false;
	return true;
}

/* -- the keys of a batch --------------------------------------------------- */
static struct batch_collection *collection_of(const struct mongodb_batch *b,
					      const struct apply_row *row)
{
	const struct apply_handle *h = b->attempt->handle;
	struct target_collection *target = mongodb_collection_of(h, row);
	struct batch_collection *c = &b->collections[target - h->collections];

	c->target = target;
	return c;
}

struct bytes mongodb_batch_name(struct mongodb_batch *b,
				const struct batch_collection *c,
				struct bytes key)
{
	const size_t place = (size_t)(c - b->collections);
	uint8_t *name = arena_alloc(&b->arena, sizeof place + key.len);

	memcpy(name, &place, sizeof place);
	if (key.len)
		memcpy(name + sizeof place, key.data, key.len);
	return (struct bytes){name, sizeof place + key.len};
}

static struct batch_item *find_item(struct mongodb_batch *b,
				    const struct batch_collection *c,
				    struct bytes key)
{
	void *item = NULL;
	struct bytes found;

	if (map_get(b->items, mongodb_batch_name(b, c, key), &found))
		memcpy((void *)&item, found.data, sizeof item);
	return item;
}

static int add_item(struct mongodb_batch *b, struct batch_collection *c,
		    struct bytes key, struct err *e)
{
	if (find_item(b, c, key))
		return 0;
	bson_t id = BSON_INITIALIZER;
	const int rc =
		mongodb_id_append(c->target->mapping, key, "_id", &id, e);

	if (rc == 0) {
		struct batch_item *item =
			arena_zero(&b->arena, 1, sizeof *item);

		item->key = key;
		item->id = (struct bytes){
			arena_copy(&b->arena, bson_get_data(&id), id.len),
			id.len};
		*(c->last ? &c->last->next : &c->first) = item;
		c->last = item;
		c->n_items++;
		map_put(b->items, mongodb_batch_name(b, c, key),
			(struct bytes){(const uint8_t *)&item, sizeof(void *)});
	}
	bson_destroy(&id);
	return rc;
}

static bool repeats_key(struct mongodb_batch *b, const struct apply_row *row)
{
	const struct batch_collection *c = collection_of(b, row);

	return find_item(b, c, row->change.key) ||
	       (row->change.op == CHANGE_MOVE &&
		find_item(b, c, row->change.old_key));
}

/* No document has a key that BSON cannot store, so there is none to delete. */
static void add_row(struct mongodb_batch *b, size_t i)
{
	const struct apply_row *row = &b->attempt->group->rows[i];
	const struct change *change = &row->change;
	struct batch_collection *c = collection_of(b, row);
	struct err why = {0};

	if (change->op == CHANGE_MOVE) {
		c->has_move = true;
		(void)add_item(b, c, change->old_key, NULL);
	}
	if (add_item(b, c, change->key, &why) && change->op != CHANGE_DELETE &&
	    change->op != CHANGE_ABSENT)
		mongodb_batch_reject(b->attempt, i, why.text);
}

/* Returns the row after the last one of the batch. */
static size_t add_rows(struct mongodb_batch *b, size_t i)
{
	const struct batch_attempt *a = b->attempt;

	for (; i < a->group->n; i++) {
		const struct apply_row *row = &a->group->rows[i];

		if (a->is_skipped[i])
			continue;
		if (row->change.op == CHANGE_TRUNCATE ||
		    (a->is_stepwise && repeats_key(b, row)))
			break;
		add_row(b, i);
	}
	return i;
}

/* -- reading their documents ----------------------------------------------- */
struct document_fetch {
	struct mongodb_batch *batch;
	const struct batch_collection *collection;
};

struct batch_image mongodb_batch_image(struct mongodb_batch *b,
				       struct mongodb_mapping *m,
				       struct bytes document, struct bytes *key)
{
	struct value *values =
		arena_zero(&b->arena, m->n_fields, sizeof *values);
	bson_t view;

	*key = (struct bytes){0};
	document.data = arena_copy(&b->arena, document.data, document.len);
	if (!element_view(document, &view))
		return (struct batch_image){0};
	mongodb_document_read(m, &view, &b->arena, values);
	*key = mongodb_document_key(m, values, &b->arena);
	return (struct batch_image){document, values};
}

static int take_document(void *ctx, const bson_t *found, struct err *e)
{
	const struct document_fetch *f = ctx;
	struct mongodb_mapping *m = f->collection->target->mapping;
	struct bytes key;
	const struct batch_image image =
		mongodb_batch_image(f->batch, m, element_encoded(found), &key);

	if (!image.values)
		return err_set(e, ERR_CORRUPT,
			       "MongoDB sent an invalid document");
	struct batch_item *item = find_item(f->batch, f->collection, key);

	/* Otherwise only the server takes the two _ids for equal, and it will
	 * reject the insert. */
	if (item) {
		item->is_ambiguous |= item->stored.values &&
				      bytes_compare(item->stored.document,
						    image.document) != 0;
		item->stored = item->base = image;
		item->values = arena_copy(&f->batch->arena, image.values,
					  m->n_fields * sizeof *image.values);
	}
	return 0;
}

static int fetch_documents(struct mongodb_batch *b,
			   const struct batch_collection *c, struct err *e)
{
	struct bytes *keys = arena_zero(&b->arena, c->n_items, sizeof *keys);
	struct document_fetch fetch = {b, c};
	struct mongodb_lookup lookup = {
		.mapping = c->target->mapping,
		.keys = keys,
		/* These may have to be inserted again, or set aside. */
		.wants_unmapped = c->has_move || c->target->has_validator ||
				  c->target->kept.n || b->attempt->is_stepwise,
		.each = take_document,
		.ctx = &fetch};

	for (const struct batch_item *item = c->first; item; item = item->next)
		keys[lookup.n++] = item->key;
	return mongodb_lookup(&b->attempt->handle->client, &lookup, e);
}

/* -- applying the rows in memory ------------------------------------------- */
struct batch_step {
	struct mongodb_batch *batch;
	struct mongodb_mapping *mapping;
	size_t row;
	struct value *values; /* of the row, as MongoDB would store them */
};

static void note_written(const struct batch_step *s, struct batch_item *item)
{
	item->n_rows++;
	item->last_row = s->row;
}

static void set_values(const struct batch_step *s, struct batch_item *item)
{
	const size_t n = s->mapping->n_fields;

	if (!item->values)
		item->values =
			arena_zero(&s->batch->arena, n, sizeof *item->values);
	for (size_t i = 0; i < n; i++)
		if (value_is_told(&s->values[i]))
			item->values[i] = s->values[i];
	note_written(s, item);
}

static void delete_item(const struct batch_step *s, struct batch_item *item)
{
	item->values = NULL;
	item->is_revived = false;
	item->base = (struct batch_image){0};
	note_written(s, item);
}

static void reject_missing(const struct batch_step *s,
			   const struct change *change)
{
	if (!change->is_early)
		mongodb_batch_reject(
			s->batch->attempt, s->row,
			"the document to update does not exist on the target; "
			"insert it there first");
}

static void reject_existing(const struct batch_step *s,
			    const struct batch_item *item, const char *text)
{
	const struct value *unread = find_unread(s->mapping, item->values);
	struct apply_reject *reject =
		mongodb_batch_reject(s->batch->attempt, s->row, text);

	if (unread) {
		(void)snprintf(
			reject->text, sizeof reject->text,
			"the document in the target cannot be read: %.*s",
			(int)unread->bytes.len,
			(const char *)unread->bytes.data);
		return;
	}
	reject->verdict = APPLY_DIFFERS;
	encode_row(s->mapping, item->key, item->values, &reject->existing);
}

/* _id is immutable, so the document is inserted again under the new one, with
 * the fields that are not mapped. */
static void move_item(const struct batch_step *s, const struct change *change,
		      struct batch_item *from, struct batch_item *to)
{
	if (!from || !from->values) {
		if (!change->is_key_changed)
			reject_missing(s, change);
		return;
	}
	if (from == to) {
		set_values(s, to);
		return;
	}
	if (to->values && !change->is_key_changed) {
		mongodb_batch_reject(s->batch->attempt, s->row,
				     "another document has the new key; "
				     "delete it on the target first");
		return;
	}
	if (!to->values) {
		to->base = from->base;
		from->is_moved = true;
		to->values = from->values;
		to->n_rows += from->n_rows;
		set_values(s, to);
	}
	delete_item(s, from);
}

/* Is the row, if its document is missing, an update that won against a delete?
 */
static bool revives(const struct apply_row *row)
{
	return row->table->is_two_way && row->change.op == CHANGE_PUT &&
	       !row->is_insert && !row->change.is_insert &&
	       !row->change.is_key_changed && !row->is_replay;
}

static void omit_unchanged(const struct batch_step *s,
			   const struct apply_row *row)
{
	const struct value *changed =
		s->mapping->whole
			? NULL
			: before_omit_unchanged(row, &s->batch->arena);

	for (size_t i = 0; changed && i < s->mapping->n_fields; i++)
		if (changed[i].state == VALUE_UNCHANGED)
			s->values[i] = changed[i];
}

static void apply_to_item(const struct batch_step *s,
			  const struct apply_row *row, struct batch_item *item)
{
	const enum change_op op = row->change.op;
	const bool is_probe = !row->is_authority;

	if (op == CHANGE_PATCH && !item->values) {
		if (!mongodb_indexes_expire(
			    &collection_of(s->batch, row)->target->indexes,
			    s->values, s->mapping->n_fields))
			reject_missing(s, &row->change);
	} else if (op == CHANGE_READ && is_probe && item->values) {
		if (!mongodb_batch_is_equal(s->mapping, item->values,
					    s->values))
			reject_existing(
				s, item,
				"the document already exists with different values");
	} else if (op == CHANGE_ABSENT && is_probe) {
		if (item->values)
			reject_existing(s, item, "the document already exists");
	} else if (op == CHANGE_DELETE || op == CHANGE_ABSENT) {
		delete_item(s, item);
	} else if (op == CHANGE_PUT || op == CHANGE_PATCH ||
		   op == CHANGE_READ) {
		item->is_revived |= !item->values && revives(row);
		if (item->values)
			omit_unchanged(s, row);
		set_values(s, item);
	} else {
		mongodb_batch_reject(s->batch->attempt, s->row,
				     "a change has an unknown type" ADVICE_BUG);
	}
}

static void apply_in_memory(struct mongodb_batch *b, size_t i)
{
	const struct apply_row *row = &b->attempt->group->rows[i];
	const struct change *change = &row->change;
	const struct batch_collection *c = collection_of(b, row);
	struct batch_item *item = find_item(b, c, change->key);
	struct mongodb_mapping *m = c->target->mapping;
	const struct batch_step step = {
		b, m, i,
		arena_zero(&b->arena, m->n_fields, sizeof *step.values)};
	struct batch_item *from = change->op == CHANGE_MOVE
					  ? find_item(b, c, change->old_key)
					  : NULL;
	struct value_reader key = value_reader(change->key);

	if (!item)
		return;
	if (item->is_ambiguous || (from && from->is_ambiguous)) {
		mongodb_batch_reject(
			b->attempt, i,
			"several documents have this key; "
			"delete all but one, and create a unique index");
		return;
	}
	for (size_t f = 0; f < m->n_fields && f < change->n_values; f++)
		step.values[f] = row->values[f];
	/* A key change may come without values. */
	for (size_t f = 0; m->has_natural_key && f < m->n_keys; f++)
		(void)value_read(&key, &step.values[f]);
	mongodb_document_normalize(m, step.values, &b->arena);
	if (change->op == CHANGE_MOVE)
		move_item(&step, change, from, item);
	else
		apply_to_item(&step, row, item);
}

/* -- the whole batch ------------------------------------------------------- */
/* After a reject nothing more is written, but other rows are still examined. */
static int run_collection(struct mongodb_batch *b,
			  const struct batch_collection *c, struct err *e)
{
	const struct batch_attempt *a = b->attempt;
	int rc = fetch_documents(b, c, e);

	for (size_t i = b->first; rc == 0 && i < b->end; i++)
		if (!a->is_skipped[i] &&
		    collection_of(b, &a->group->rows[i]) == c)
			apply_in_memory(b, i);
	if (rc || a->rejects->n > b->n_earlier_rejects)
		return rc;
	if (c->target->mapping->table->is_two_way)
		rc = mongodb_batch_revive(b, c, e);
	if (rc == 0 && a->group->is_refilled)
		rc = mongodb_batch_free_values(b, c, e);
	return rc ? rc : mongodb_batch_write(b, c, e);
}

/* Any write of an application between the start of the transaction and Synod's
 * write of the same document is a conflict. So the collection that had the last
 * one goes first. */
static int run_batch(struct mongodb_batch *b, struct err *e)
{
	struct apply_handle *h = b->attempt->handle;

	for (size_t i = 0; i < h->n_collections; i++) {
		const size_t place = (h->contended + i) % h->n_collections;
		const struct batch_collection *c = &b->collections[place];
		const int rc = c->n_items ? run_collection(b, c, e) : 0;

		if (rc == ERR_BUSY)
			h->contended = place;
		if (rc)
			return rc;
	}
	return b->attempt->rejects->n > b->n_earlier_rejects ? ERR_DATA : 0;
}

int mongodb_batch_apply(struct batch_attempt *a, size_t *next, struct err *e)
{
	const size_t row = *next;

	if (a->group->rows[row].change.op == CHANGE_TRUNCATE) {
		++*next;
		return a->is_skipped[row] ? 0
					  : mongodb_batch_truncate(a, row, e);
	}
	struct mongodb_batch b = {.attempt = a,
				  .first = row,
				  .n_earlier_rejects = a->rejects->n,
				  .items = map_new()};

	arena_init(&b.arena, ARENA_BYTES);
	b.collections = arena_zero(&b.arena, a->handle->n_collections,
				   sizeof *b.collections);
	*next = b.end = add_rows(&b, row);
	const int rc = run_batch(&b, e);

	map_free(b.items);
	arena_free(&b.arena);
	return rc;
}
