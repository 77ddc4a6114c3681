#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/scrub.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/value/canonical.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/interface/spare_columns.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/codec.h"
#include "proto/keyless.h"

enum {
	READ_KEYS_FIRST = 16,
	READ_KEYS_MAX = 500,
	READ_BYTES = 4 << 20, /* beyond it, fewer rows are read at once */
	/* For a parent with so many children, their table is scanned. */
	CHILDREN_MAX = 10000
};

/* -- reading --------------------------------------------------------------- */
static void take_found(void *ctx, const struct reader_row *row)
{
	struct collector *c = ctx;

	c->found =
		mem_room(c->found, c->n_found, &c->cap_found, sizeof *c->found);
	c->found[c->n_found++] = layout_row_copy(row, &c->scratch);
}

static void adapt_read_size(struct collector *c)
{
	if (c->scratch.used_bytes > READ_BYTES)
		c->n_keys_max = (c->n_keys_max + 1) / 2;
	else if (c->n_keys_max < READ_KEYS_MAX / 2)
		c->n_keys_max *= 2;
	else
		c->n_keys_max = READ_KEYS_MAX;
}

/* 1: try again, without the columns that are not replicated; 0: go on without
 * these rows. An account may lack the right to read tables outside the sync, or
 * to read anything from a target that is not an SQL database. */
static int handle_failure(struct apply *a, struct survey_table *t,
			  struct err *e)
{
	const size_t place = (size_t)(t - a->recorder->survey.tables);
	const bool is_synced = place < a->tables.n;
	const bool is_wide = is_synced && t->read.table == t->layout.table;

	survey_close_reader(a);
	if (recorder_is_transient(e->code) ||
	    (is_synced && !is_wide && a->recorder->is_direct &&
	     e->code != ERR_DATA))
		return e->code;
	survey_warn(a, t->read.side->table, SCRUB(a->spec->catalog, e));
	*e = (struct err){0};
	if (is_wide)
		t->read = a->tables.list[place];
	return is_wide;
}

/* -- rows for the journal -------------------------------------------------- */
static ProtobufCBinaryData encode_image(struct apply *a, struct collected *out,
					const struct layout_row *row)
{
	struct collector *c = &a->recorder->collector;
	struct value_buf buf = {0};

	layout_row_encode(out->table->layout.table, row, &buf);
	c->bytes += buf.len + sizeof *out;
	(void)change_take_cargo(&buf, task_apart_min(a->spec), &out->cargo);
	return codec_lend(value_buf_end(&buf, &c->images));
}

static uint64_t digest_written(const struct survey_table *t,
			       struct layout_row row)
{
	row.n_values = t->n_written;
	return layout_row_digest(t->layout.table, &row);
}

static uint32_t count_copy(struct collector *c, struct bytes key)
{
	struct bytes old;
	uint8_t n[4];

	if (!c->copies)
		c->copies = map_new();
	put_u32(n, map_get(c->copies, key, &old) ? get_u32(old.data) + 1 : 1);
	map_put(c->copies, key, (struct bytes){n, sizeof n});
	return get_u32(n);
}

static void queue_children(struct survey_edge *edge,
			   const struct layout_row *parent)
{
	const struct row_deps_key *key = &edge->key;
	struct value_buf values = {0};

	for (size_t i = 0; i < key->n; i++)
		if (key->parent_fields[i] >= parent->n_values ||
		    parent->values[key->parent_fields[i]].state != VALUE_SET)
			return;
	for (size_t i = 0; i < key->n; i++)
		value_write(&values, &parent->values[key->parent_fields[i]]);
	value_buf_bytes(&edge->queue, value_buf_view(&values));
	value_buf_free(&values);
}

static bool is_triggered(const struct survey_edge *edge,
			 const struct layout_row *before,
			 const struct value *values)
{
	if (!values || !edge->is_on_update)
		return !values && !edge->is_on_update;
	for (size_t i = 0; i < edge->key.n; i++) {
		const size_t field = edge->key.parent_fields[i];

		if (field < before->n_values &&
		    !canonical_equal(&before->values[field], &values[field]))
			return true;
	}
	return false;
}

/* A row without a key is put back by a delete and an insert, which needs all
 * its columns and must not cascade. */
static bool can_replace(const struct survey *s, const struct survey_table *t)
{
	for (size_t i = 0; i < s->n_edges; i++)
		if (s->edges[i].parent == t)
			return false;
	return t->read.table->n_fields == t->layout.table->n_fields;
}

/* values: the row after the write; NULL if it is deleted. In a table with a
 * key, the columns that an update leaves alone are not journaled. */
static void add_row(struct apply *a, struct survey_table *t,
		    struct layout_row before, struct value *values)
{
	struct recorder *r = a->recorder;
	struct collector *c = &r->collector;
	const bool is_keyless = keyless_is(t->layout.table);
	const struct layout_row after = {
		.key = before.key,
		.values = values,
		.n_values = is_keyless ? before.n_values : t->n_written};

	c->rows = mem_room(c->rows, c->n_rows, &c->cap_rows, sizeof *c->rows);
	struct collected *out = &c->rows[c->n_rows++];

	*out = (struct collected){.table = t};
	if (values && !is_keyless && before.n_values > t->n_updated)
		before.n_values = t->n_updated;
	synod__command__repair_row__init(&out->row);
	out->row.before = encode_image(a, out, &before);
	out->row.after = encode_image(a, out, &after);
	out->row.before_digest = digest_written(t, before);
	out->row.digest = layout_row_digest(t->layout.table, &after);
	out->row.number = is_keyless ? count_copy(c, before.key) : 0;
	out->row.is_irreversible =
		before.is_partial ||
		(is_keyless && values && !can_replace(&r->survey, t)) ||
		(!r->is_direct && (is_keyless || t->layout.side->n_mappings));
	r->has_replaced |= before.values && c->has_foreign_rows;
	for (size_t i = 0; before.values && i < r->survey.n_edges; i++)
		if (r->survey.edges[i].parent == t &&
		    is_triggered(&r->survey.edges[i], &before, values))
			queue_children(&r->survey.edges[i], &before);
}

/* -- writes with a key ----------------------------------------------------- */
static bool is_delete(const struct apply_row *write)
{
	return write->change.op == CHANGE_DELETE ||
	       write->change.op == CHANGE_ABSENT;
}

/* Does a backfill replace nothing but what ADD COLUMN left there? */
static bool fills_empty(const struct apply_row *write, size_t field,
			const struct value *old)
{
	if (write->kind != TXN_BACKFILL)
		return false;
	const struct value initial =
		backfill_initial(write->table->side, (uint32_t)field);

	return old->state == VALUE_NULL ||
	       (value_is_told(&initial) && canonical_equal(old, &initial));
}

/* The row after the write; NULL if the write changes nothing. */
static struct value *apply_values(struct apply *a,
				  const struct apply_row *write,
				  const struct layout_row *old)
{
	static const struct value null = {.state = VALUE_NULL};
	const size_t n = write->table->table->n_fields;
	struct value *out =
		arena_zero(&a->recorder->collector.scratch, n, sizeof *out);
	bool differs = !old->values || old->is_partial;

	for (size_t i = 0; i < n; i++) {
		const struct value *v = &write->values[i];

		out[i] = old->values ? old->values[i] : null;
		if (i >= write->change.n_values || !value_is_told(v) ||
		    unwritten_is_name(write->table->side->columns[i]))
			continue;
		if (a->spec->connector->traits.drops_empty &&
		    v->state == VALUE_SET && v->type == VALUE_TEXT &&
		    !v->bytes.len)
			v = &null;
		differs |= !canonical_equal(&out[i], v) &&
			   !fills_empty(write, i, &out[i]);
		out[i] = *v;
	}
	return differs ? out : NULL;
}

/* An undo removes inserted rows, which frees their unique values. In a
 * bidirectional sync it would remove them from every side. With the option
 * `match`, an insert that is retried may still adopt an existing record. */
static bool wants_insert(const struct apply *a, const struct apply_row *write)
{
	const struct recorder *r = a->recorder;

	return !write->table->is_two_way && r->result != RECEIPT_NO_INSERTS &&
	       write->change.op != CHANGE_PATCH && !r->adopts &&
	       (r->has_replaced ||
		(write->kind == TXN_LOAD &&
		 r->scope.tables[write->table - a->tables.list].is_guarded));
}

static void check_write(struct apply *a, struct survey_table *t,
			const struct apply_row *write,
			const struct layout_row *old)
{
	struct value *values =
		is_delete(write) ? NULL : apply_values(a, write, old);
	const bool is_journaled = old->values
					  ? values || is_delete(write)
					  : values && wants_insert(a, write);

	if (write->ordinal == CASCADED_ORDINAL && old->values &&
	    !truncate_reaches(a->recorder, t, old, &values))
		return;
	if (is_journaled &&
	    (scope_covers_row(a, write) || scope_may_adopt(a, write)))
		a->recorder->collector.has_foreign_rows = true;
	if (is_journaled)
		add_row(a, t, *old, values);
	/* After a cascade or a backfill, the row is still not Synod's. */
	if ((write->ordinal != CASCADED_ORDINAL &&
	     write->kind != TXN_BACKFILL) ||
	    !old->values)
		scope_checked(a, write, is_journaled);
}

/* Sets olds, one for each write. False: a row was found under another spelling
 * of its key, which only a read of a single key can attribute. */
static bool match_found(struct collector *c, size_t n, struct layout_row *olds)
{
	struct digest_entry *keys = arena_zero(&c->scratch, n, sizeof *keys);
	const struct apply_row *writes = &c->writes[c->at];

	for (size_t i = 0; i < n; i++) {
		keys[i] =
			(struct digest_entry){apply_row_digest(&writes[i]), i};
		olds[i].key = writes[i].change.key;
	}
	digest_entries_sort(keys, n);
	for (size_t i = 0; i < c->n_found; i++) {
		const uint64_t digest =
			n == 1 ? keys[0].digest
			       : task_row_digest(writes->change.table_id,
						 c->found[i].key);
		size_t at = digest_entries_find(keys, n, digest);

		if (at == n || keys[at].digest != digest)
			return false;
		for (; at < n && keys[at].digest == digest; at++)
			olds[keys[at].row] = c->found[i];
	}
	return true;
}

static int find_rows(struct apply *a, const struct survey_table *t, size_t n,
		     struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct collector *c = &a->recorder->collector;
	const struct reader_sink sink = {c, take_found};
	struct bytes keys[READ_KEYS_MAX];
	size_t n_keys = 0;

	for (size_t i = c->at; i < c->at + n; i++)
		if (raw_value_may_be_key(c->writes[i].change.key, k->kind) &&
		    (!scope_may_adopt(a, &c->writes[i]) ||
		     scope_covers_row(a, &c->writes[i])))
			keys[n_keys++] = c->writes[i].change.key;
	if (n_keys == 0)
		return 0;
	const int rc = survey_open_reader(a, t, e);

	return rc ? rc
		  : k->read.find(a->recorder->survey.reader, keys, n_keys,
				 &sink, e);
}

/* Completes olds for the writes whose key was not found, or not looked up. */
static int find_adopted(struct apply *a, const struct survey_table *t, size_t n,
			struct layout_row *olds, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	const struct reader_sink sink = {c, take_found};

	for (size_t i = 0; i < n; i++) {
		const struct apply_row *write = &c->writes[c->at + i];
		const struct reader_row row = {write->change.key, write->values,
					       write->change.n_values, true};

		if (olds[i].values || !scope_may_adopt(a, write))
			continue;
		c->n_found = 0;
		int rc = survey_open_reader(a, t, e);

		if (rc == 0)
			rc = a->spec->connector->read.find_adopted(
				a->recorder->survey.reader, &row, &sink, e);
		if (rc && rc != ERR_DATA)
			return rc;
		*e = (struct err){0};
		if (c->n_found)
			olds[i] = c->found[0];
	}
	return 0;
}

static int check_writes(struct apply *a, struct survey_table *t, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	const struct apply_row *writes = &c->writes[c->at];
	size_t n = 1;

	while (n < c->n_keys_max && c->at + n < c->n_writes &&
	       writes[n].table == writes->table &&
	       writes[n].change.op != CHANGE_TRUNCATE)
		n++;
	struct layout_row *olds = arena_zero(&c->scratch, n, sizeof *olds);
	int rc = find_rows(a, t, n, e);

	/* ERR_DATA: the target's column cannot hold one of the keys. */
	if (rc == ERR_DATA || (rc == 0 && !match_found(c, n, olds))) {
		*e = (struct err){0};
		c->n_keys_max = (n + 1) / 2;
		c->at += n == 1;
		return 0;
	}
	if (rc == 0)
		rc = find_adopted(a, t, n, olds, e);
	if (rc) {
		rc = handle_failure(a, t, e);
		c->at += rc ? 0 : n;
		return rc;
	}
	adapt_read_size(c);
	for (size_t i = 0; i < n; i++)
		if (olds[i].values)
			check_write(a, t, &writes[i], &olds[i]);
	for (size_t i = 0; i < n; i++)
		if (!olds[i].values)
			check_write(a, t, &writes[i], &olds[i]);
	c->at += n;
	return 0;
}

/* The offer has the form that connectors/common/adapter/replaced.h describes,
 * and includes the side's constant columns. */
void collect_offer(struct apply *a, const struct apply_row *write,
		   struct bytes offer)
{
	static const struct value null = {.state = VALUE_NULL};
	const size_t place = (size_t)(write->table - a->tables.list);
	const Synod__Definition__Side *wide = target_wide_tables(a)[place].side;
	struct arena *scratch = &a->recorder->collector.scratch;
	struct change c;

	arena_clear(scratch);
	CHECK(!change_decode(offer, &c));
	struct value *after = arena_zero(scratch, c.n_values, sizeof null);
	struct layout_row old = {
		.key = write->change.op == CHANGE_MOVE && !c.has_before
			       ? write->change.old_key
			       : write->change.key,
		.values = arena_zero(scratch, c.n_values, sizeof null)};

	CHECK(!change_values(&c, after));
	CHECK(!c.has_before || !change_before(&c, old.values));
	for (size_t i = 0; i < c.n_values; i++) {
		if (slice_constant(wide, wide->columns[i]))
			continue;
		const size_t at = old.n_values++;

		old.is_partial |= !value_is_told(&after[i]);
		after[at] = value_is_told(&after[i]) ? after[i] : null;
		old.values[at] = value_is_told(&old.values[i]) ? old.values[i]
							       : after[at];
	}
	add_row(a, &a->recorder->survey.tables[place], old,
		c.has_before ? after : NULL);
	scope_checked(a, write, true);
}

/* -- cascades and whole tables --------------------------------------------- */
static void read_parent(const struct collector *c, struct value *out)
{
	struct value_reader in = value_reader(value_buf_view(&c->parent));

	for (size_t i = 0; i < c->edge->key.n; i++)
		CHECK(value_read(&in, &out[i]));
}

static bool has_edge_fields(const struct survey_edge *edge)
{
	for (size_t i = 0; i < edge->key.n; i++)
		if (edge->key.fields[i] >= edge->child->read.table->n_fields)
			return false;
	return true;
}

static bool is_child(const struct collector *c, const struct layout_row *row)
{
	struct value parent[ROW_DEPS_COLUMNS];

	read_parent(c, parent);
	for (size_t i = 0; i < c->edge->key.n; i++)
		if (!canonical_equal(&parent[i],
				     &row->values[c->edge->key.fields[i]]))
			return false;
	return true;
}

static uint64_t visit_of(uint64_t row_digest, size_t edge)
{
	return digest64_seed(&edge, sizeof edge, row_digest);
}

/* The row after all foreign keys that have reached it; NULL if one deletes it.
 */
static struct value *apply_edges(struct recorder *r,
				 const struct layout_row *row, uint64_t digest)
{
	struct collector *c = &r->collector;
	struct value *out = arena_copy(&c->scratch, row->values,
				       row->n_values * sizeof *out);

	for (size_t i = 0; i < r->survey.n_edges; i++) {
		const struct survey_edge *edge = &r->survey.edges[i];

		if (edge->child != c->edge->child ||
		    !scope_has_digest(c->visited, visit_of(digest, i)))
			continue;
		if (edge->is_cascade)
			return NULL;
		for (size_t j = 0; j < edge->key.n; j++)
			out[edge->key.fields[j]] =
				(struct value){.state = VALUE_NULL};
	}
	return out;
}

static void add_child(struct apply *a, const struct layout_row *row)
{
	struct collector *c = &a->recorder->collector;
	const struct survey *s = &a->recorder->survey;
	const struct survey_edge *edge = c->edge;
	const size_t place = (size_t)(edge->child - s->tables);
	const uint64_t digest = task_row_digest(edge->key.child_id, row->key);
	const bool is_new = scope_add_digest(
		&c->visited, visit_of(digest, (size_t)(edge - s->edges)));

	if (!keyless_is(edge->child->layout.table) &&
	    (!is_new || scope_has_digest(c->visited, digest)))
		return;
	if (place < a->tables.n && scope_may_be_foreign(a, place, row->key))
		c->has_foreign_rows = true;
	add_row(a, edge->child, *row, apply_edges(a->recorder, row, digest));
}

static void end_search(struct apply *a)
{
	struct collector *c = &a->recorder->collector;

	if (c->scanned)
		survey_close_reader(a);
	census_close(c->census);
	map_free(c->copies);
	c->census = NULL;
	c->copies = NULL;
	c->scanned = NULL;
	c->edge = NULL;
}

static void begin_scan(struct apply *a, struct survey_table *t)
{
	survey_close_reader(a);
	a->recorder->collector.scanned = t;
	a->recorder->collector.n_keys_max = READ_KEYS_FIRST;
}

static int scan_table(struct apply *a, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	const struct reader_sink sink = {c, take_found};
	struct survey_table *t = c->scanned;

	if (c->census && census_step(c->census))
		return 0;
	int rc = survey_open_reader(a, t, e);

	if (rc == 0)
		rc = a->spec->connector->read.next(a->recorder->survey.reader,
						   c->n_keys_max, &sink, e);
	adapt_read_size(c);
	for (size_t i = 0; rc >= 0 && i < c->n_found; i++) {
		const struct layout_row *row = &c->found[i];

		if (c->edge && is_child(c, row))
			add_child(a, row);
		else if (!c->edge &&
			 !(c->census &&
			   census_take(c->census, digest_written(t, *row))))
			add_row(a, t, *row, NULL);
	}
	if (rc < 0)
		rc = handle_failure(a, t, e);
	if (rc == 0)
		end_search(a);
	return rc;
}

static int find_children(struct apply *a, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	struct survey_edge *edge = c->edge;
	const struct reader_sink sink = {c, take_found};
	struct value parent[ROW_DEPS_COLUMNS];
	const struct reader_match match = {edge->key.fields, parent,
					   edge->key.n, CHILDREN_MAX, 1};
	int rc = survey_open_reader(a, edge->child, e);

	read_parent(c, parent);
	if (rc == 0)
		rc = a->spec->connector->read.find_by(
			a->recorder->survey.reader, &match, &sink, e);
	if (rc) {
		rc = handle_failure(a, edge->child, e);
		if (rc)
			return rc;
		edge->at = edge->queue.len;
	} else if (c->n_found >= CHILDREN_MAX) {
		begin_scan(a, edge->child);
		return 0;
	}
	for (size_t i = 0; i < c->n_found; i++)
		add_child(a, &c->found[i]);
	end_search(a);
	return 0;
}

/* The reader changes its table only when the queues for it are empty. */
static bool take_parent(struct apply *a)
{
	const struct survey *s = &a->recorder->survey;
	struct collector *c = &a->recorder->collector;

	for (size_t i = 0; i < s->n_edges; i++)
		if (s->edges[i].at < s->edges[i].queue.len &&
		    (!c->edge || s->edges[i].child == s->reader_table))
			c->edge = &s->edges[i];
	if (!c->edge)
		return false;
	struct value_reader in = value_reader(value_buf_view(&c->edge->queue));

	in.at += c->edge->at;
	value_buf_set(&c->parent, value_read_bytes(&in));
	c->edge->at = (size_t)(in.at - c->edge->queue.data);
	if (c->visited)
		return true;
	/* The group's own write of a child decides what becomes of it. */
	for (size_t i = 0; i < c->n_writes; i++)
		(void)scope_add_digest(&c->visited,
				       apply_row_digest(&c->writes[i]));
	return true;
}

/* -- steps ----------------------------------------------------------------- */
static int take_write(struct apply *a, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	const struct apply_row *write = &c->writes[c->at];
	struct survey_table *t =
		&a->recorder->survey.tables[write->table - a->tables.list];

	if (write->change.op != CHANGE_TRUNCATE)
		return check_writes(a, t, e);
	c->has_foreign_rows = true;
	begin_scan(a, t);
	if (keyless_is(t->layout.table))
		c->census = census_open(a, write->table);
	c->at++;
	return 0;
}

int collect_step(struct apply *a, struct err *e)
{
	struct collector *c = &a->recorder->collector;
	int rc = 0;

	arena_clear(&c->scratch);
	c->n_found = 0;
	if (c->edge && !has_edge_fields(c->edge))
		end_search(a);
	if (c->scanned)
		rc = scan_table(a, e);
	else if (c->edge)
		rc = find_children(a, e);
	else if (c->at < c->n_writes)
		rc = take_write(a, e);
	else
		return take_parent(a);
	return rc < 0 ? rc : 1;
}

void collect_drop_rows(struct collector *c)
{
	for (size_t i = 0; i < c->n_rows; i++)
		cargo_list_free(&c->rows[i].cargo);
	c->n_rows = c->bytes = 0;
	arena_clear(&c->images);
}

void collect_clear(struct apply *a)
{
	const struct survey *s = &a->recorder->survey;
	struct collector *c = &a->recorder->collector;

	end_search(a);
	collect_drop_rows(c);
	for (size_t i = 0; i < s->n_edges; i++) {
		value_buf_free(&s->edges[i].queue);
		s->edges[i].at = 0;
	}
	map_free(c->visited);
	value_buf_free(&c->parent);
	arena_free(&c->scratch);
	arena_free(&c->images);
	arena_free(&c->keys);
	free(c->writes);
	free(c->found);
	free(c->rows);
	*c = (struct collector){.n_keys_max = READ_KEYS_FIRST};
	arena_init(&c->scratch, 65536);
	arena_init(&c->images, 65536);
	arena_init(&c->keys, 4096);
}
