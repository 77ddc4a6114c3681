/* Verifies the rows that an erasure keeps. Synod does not know which values are
 * personal, so it checks that no side has another version than the source. If
 * the rows referenced a deleted one, it looks for that reference instead. */
#include <inttypes.h>

#include "base/siphash.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/erase/inner.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "node/task/reconcile/compare/compare_sides.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

static const Synod__Definition__Connection *
connection_of(const struct erase_side *s)
{
	return catalog_connection(s->table->catalog, s->side->connection_id);
}

static bool has_history_table(const struct erase_side *s)
{
	const struct tracking_options o =
		tracking_options_of(task_connector(&s->w->spec, &s->w->ports,
						   s->side->connection_id),
				    connection_of(s));

	return tracking_has_history(&o, s->table->def, s->side);
}

/* A target that has to compact its files never changes one in place. */
static bool keeps_replaced_rows(const struct erase_side *s)
{
	const struct connector *k = tracking_plain(task_connector(
		&s->w->spec, &s->w->ports, s->side->connection_id));

	return k && k->apply.maintenance.step;
}

const char *erase_why_versions_stay(const struct erase_side *s)
{
	const Synod__Definition__Table *def = s->table->def;

	if (!s->table->is_current)
		return ERASE_KEPT_NOT_REPLICATED;
	if (erase_side_kind(s) == SIDE_FILES)
		return "files that were already written keep the values";
	if (erase_side_kind(s) == SIDE_MESSAGES)
		return "earlier messages remain until the system drops them";
	if (has_history_table(s))
		return "its history table keeps the earlier versions; delete them there";
	if (keeps_replaced_rows(s))
		return "its data files keep the earlier versions; rewrite the table's files and expire its snapshots";
	if (s->side->wants_history)
		return "it keeps the earlier versions; delete them there";
	for (size_t i = 0; i < def->n_sides; i++)
		if (def->sides[i]->is_source &&
		    erase_side_kind(&(struct erase_side){
			    s->w, s->table, def->sides[i]}) == SIDE_READABLE)
			return NULL;
	return "its source cannot be read back; check the rows there";
}

Synod__Command__ErasureReference *
erase_make_reference(struct erase_work *w, const struct erase_edge *edge,
		     const uint8_t salt[ERASURE_SALT_BYTES])
{
	Synod__Command__ErasureReference *out =
		arena_alloc(&w->arena, sizeof *out);
	uint8_t digest[ERASURE_DIGEST_BYTES];
	struct bytes tuple = {0}, state;
	struct value_buf digests = {0};

	synod__command__erasure_reference__init(out);
	out->sync = edge->to->entry->sync->name;
	out->table = edge->to->def->name;
	for (size_t i = 0; i < edge->n; i++)
		if (!edge->to_terms[i].constant)
			ERASE_APPEND(
				&w->arena, out->fields, out->n_fields,
				edge->to->def->fields[edge->to_terms[i].field]
					->name);
	while (map_seek(edge->tuples, tuple, true, &tuple, &state)) {
		siphash(salt, tuple.data, tuple.len, digest);
		if (state.data[0] >= TUPLE_NEW)
			value_buf_put(&digests, digest, sizeof digest);
	}
	if (!digests.len)
		return NULL;
	out->digests = codec_lend(value_buf_end(&digests, &w->arena));
	return out;
}

/* The fields of one foreign key. */
struct reference_fields {
	uint32_t list[ROW_DEPS_COLUMNS];
	size_t n;
	struct map *erased; /* digests of their erased values */
};

/* A row as the sources have it. */
struct source_version {
	uint64_t digest;
	connection_set holders;
	bool is_disputed; /* the sides of a bidirectional table differ */
};

struct kept_check {
	struct erase_side side; /* that is being read */
	const Synod__Command__ErasureRecord *record;
	struct erase_scopes kept;
	struct value_buf buf;
	uint64_t n_rows, n_stale;
	uint64_t n_archived; /* deleted in the source, with `deletes: keep` */

	struct reference_fields **references;
	size_t n_references;
	bool has_other_form; /* the side maps a field of a reference */

	struct compare_sides sides;
	struct map *versions; /* of struct source_version, by key */
	connection_set sources;
};

/* The job that has erased the rows knows their keys. A later one has only
 * digests, and so reads the whole table. */
static bool read_kept(struct kept_check *c,
		      void (*take)(void *ctx, const struct reader_row *row))
{
	const struct reader_sink sink = {c, take};

	return c->side.table->n_rows
		       ? erase_side_find(&c->side, ROW_ACCEPTED, &sink)
		       : erase_side_scan(&c->side, &sink);
}

/* -- references ------------------------------------------------------------ */
/* Each foreign key has its own values, because person 1 is not order 1. */
static struct map *erased_values_of(struct kept_check *c,
				    struct reference_fields f)
{
	struct arena *arena = &c->side.w->arena;

	for (size_t i = 0; i < c->n_references; i++)
		if (c->references[i]->n == f.n &&
		    !memcmp(c->references[i]->list, f.list, sizeof f.list))
			return c->references[i]->erased;
	f.erased = map_new();
	ERASE_APPEND(arena, c->references, c->n_references,
		     arena_copy(arena, &f, sizeof f));
	return f.erased;
}

static void add_reference(struct kept_check *c,
			  const Synod__Command__ErasureReference *in)
{
	const Synod__Definition__Table *def = c->side.table->def;
	struct reference_fields f = {0};

	for (; f.n < in->n_fields && f.n < ROW_DEPS_COLUMNS; f.n++) {
		uint32_t *at = &f.list[f.n];

		while (*at < def->n_fields &&
		       strcmp(def->fields[*at]->name, in->fields[f.n]) != 0)
			++*at;
		c->has_other_form |= *at == def->n_fields ||
				     erase_side_maps(c->side.side, *at);
	}
	struct map *erased = erased_values_of(c, f);

	for (size_t at = 0; at + ERASURE_DIGEST_BYTES <= in->digests.len;
	     at += ERASURE_DIGEST_BYTES)
		map_put(erased,
			(struct bytes){in->digests.data + at,
				       ERASURE_DIGEST_BYTES},
			(struct bytes){0});
}

static void read_references(const struct kv *kv, void *arg)
{
	struct kept_check *c = arg;
	const struct erase_table *t = c->side.table;
	struct arena *scratch = &c->side.w->scratch;
	const Synod__Command__ErasureReference *in;

	for (uint32_t at = 0;
	     (in = erasure_next_reference(kv, c->record->id, &at, scratch));
	     arena_clear(scratch))
		if (!strcmp(in->sync, t->entry->sync->name) &&
		    !strcmp(in->table, t->def->name))
			add_reference(c, in);
}

static bool has_reference(struct kept_check *c, const struct reader_row *row,
			  const struct reference_fields *f)
{
	uint8_t digest[ERASURE_DIGEST_BYTES];
	struct bytes none;

	c->buf.len = 0;
	for (size_t i = 0; i < f->n; i++) {
		if (f->list[i] >= row->n_values ||
		    !value_is_told(&row->values[f->list[i]]))
			return false;
		value_write(&c->buf, &row->values[f->list[i]]);
	}
	siphash(c->record->salt.data, c->buf.data, c->buf.len, digest);
	return map_get(f->erased, (struct bytes){digest, sizeof digest}, &none);
}

static void count_references(void *ctx, const struct reader_row *row)
{
	struct kept_check *c = ctx;
	bool is_stale = false;

	if (!erase_scopes_have(&c->kept, row->key))
		return;
	for (size_t i = 0; i < c->n_references; i++)
		is_stale |= has_reference(c, row, c->references[i]);
	c->n_rows++;
	c->n_stale += is_stale;
}

/* -- versions -------------------------------------------------------------- */
static uint64_t digest_version(struct kept_check *c, struct reader_row row)
{
	for (size_t i = 0; c->sides.alike && i < c->sides.n; i++)
		if (c->sides.tables[i].side == c->side.side)
			(void)canonical_row(c->sides.alike, i, &row);
	return compare_digest(c->side.table->def, &row, &c->buf);
}

static bool get_version(const struct kept_check *c, struct bytes key,
			struct source_version *out)
{
	struct bytes found;

	if (!map_get(c->versions, key, &found))
		return false;
	memcpy(out, found.data, sizeof *out);
	return true;
}

static void take_source_version(void *ctx, const struct reader_row *row)
{
	struct kept_check *c = ctx;

	if (!erase_scopes_have(&c->kept, row->key))
		return;
	const uint64_t digest = digest_version(c, *row);
	struct source_version v = {.digest = digest};

	(void)get_version(c, row->key, &v);
	v.is_disputed |= v.digest != digest;
	v.holders |= catalog_bit(c->side.side->connection_id);
	map_put(c->versions, row->key,
		(struct bytes){(const uint8_t *)&v, sizeof v});
}

static void count_versions(void *ctx, const struct reader_row *row)
{
	struct kept_check *c = ctx;
	const struct catalog_table *t = c->side.table->entry;
	struct source_version v;

	if (!erase_scopes_have(&c->kept, row->key))
		return;
	c->n_rows++;
	const bool is_in_source = get_version(c, row->key, &v);

	if (!is_in_source && (t->table->keeps_deleted ||
			      tracking_marks_deletes(connection_of(&c->side))))
		c->n_archived++;
	else if (!is_in_source || v.is_disputed)
		c->n_stale++;
	else if (t->is_two_way && !t->parts && row->is_in &&
		 v.holders != c->sources)
		c->n_stale++; /* another side has deleted it */
	else
		c->n_stale += v.digest != digest_version(c, *row);
}

static bool compare_versions(struct kept_check *c)
{
	const struct erase_side own = c->side;
	const Synod__Definition__Table *def = own.table->def;
	struct erase_work *w = own.w;
	struct err e = {0};
	bool is_read = true;

	/* This fails if only one side can be read, which needs no mappings. */
	(void)compare_sides_open_table(&c->sides, &w->spec, &w->ports,
				       own.table->entry, &e);
	c->versions = map_new();
	for (size_t i = 0; is_read && i < def->n_sides; i++) {
		c->side.side = def->sides[i];
		if (!def->sides[i]->is_source ||
		    erase_side_kind(&c->side) != SIDE_READABLE)
			continue;
		c->sources |= catalog_bit(def->sides[i]->connection_id);
		is_read = read_kept(c, take_source_version);
	}
	c->side = own;
	is_read = is_read && read_kept(c, count_versions);
	map_free(c->versions);
	compare_sides_close(&c->sides);
	return is_read;
}

/* -- the item -------------------------------------------------------------- */
static char *advise_on_stale(const struct erase_side *s, bool is_reference)
{
	if (is_reference)
		return erase_text(
			s->w,
			"these rows still have the erased reference; "
			"%sclear it there, then run synodctl erasure show %" PRIu64,
			s->side->is_target
				? ""
				: "Synod does not write this source, so ",
			s->w->id);
	return erase_text(s->w,
			  "these rows differ between the sides; "
			  "see synodctl verify run %s",
			  s->table->entry->sync->name);
}

void erase_verify_kept(const struct erase_side *s,
		       const Synod__Command__ErasureRecord *record,
		       struct erase_scopes kept, Synod__Admin__EraseItem *item)
{
	struct kept_check c = {.side = *s, .record = record, .kept = kept};

	erase_read_state(s->w, read_references, &c);
	const bool is_reference = c.n_references && !c.has_other_form;

	if (is_reference ? !read_kept(&c, count_references)
			 : !compare_versions(&c)) {
		item->state = command_text("not checked");
		item->detail =
			command_text("it or its source could not be read");
	} else if (c.n_stale) {
		item->n_rows = c.n_stale;
		item->state = command_text(ERASE_NOT_CLEARED);
		item->detail = advise_on_stale(s, is_reference);
		s->w->findings.is_stuck |= is_reference && s->side->is_target;
	} else if (c.n_archived) {
		item->n_rows = c.n_archived;
		item->state = command_text(ERASE_BEYOND_REACH);
		item->detail = command_text(
			"only this archive has these rows; change them there");
	} else {
		item->n_rows = c.n_rows;
		item->state = command_text(is_reference ? ERASE_VERIFIED_CLEARED
					   : c.n_rows   ? ERASE_VERIFIED_CURRENT
							: ERASE_NOT_FOUND);
		item->detail = command_text(
			is_reference || !c.n_rows
				? ""
				: "the rows stay; Synod has not checked their values");
	}
	for (size_t i = 0; i < c.n_references; i++)
		map_free(c.references[i]->erased);
	value_buf_free(&c.buf);
}
