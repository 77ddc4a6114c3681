/* The forms that a table has had, from the revisions in the log and, before
 * those, from its versions in the state. A field is followed by its place while
 * the table keeps its id, and otherwise by name. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/definitions/table_version.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/target.h"
#include "node/task/history/inner.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/stored_definition.h"

enum { STORED_BLOCK_BYTES = 4096 };

struct revisions {
	struct revision *list; /* newest first */
	size_t n;
};

static void list_revisions(const struct kv *kv, void *arg)
{
	struct revisions *r = arg;

	r->n = revision_list(kv, r->list, LIMIT_REVISIONS);
}

static void free_form(struct history_form *f)
{
	free(f->places);
	catalog_free(f->catalog);
	if (f->definition)
		protobuf_c_message_free_unpacked(&f->definition->base, NULL);
}

void lineage_free(struct lineage *l)
{
	for (size_t i = 0; i < l->n; i++)
		free_form(&l->forms[i]);
	free(l->forms);
	free(l->initial);
	arena_free(&l->stored);
	*l = (struct lineage){0};
}

/* -- one step back --------------------------------------------------------- */
static bool has_same_key(const Synod__Definition__Table *a,
			 const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < a->n_fields || i < b->n_fields; i++) {
		const Synod__Definition__Field *x =
			i < a->n_fields ? a->fields[i] : NULL;
		const Synod__Definition__Field *y =
			i < b->n_fields ? b->fields[i] : NULL;

		if (!x || !y || !x->is_key || !y->is_key)
			return !(x && x->is_key) && !(y && y->is_key);
		if (x->type != y->type || strcmp(x->name, y->name) != 0 ||
		    strcmp(x->collation, y->collation) != 0)
			return false;
	}
	return true;
}

/* Do the keys and values of the older id mean the same as those of the new? */
static bool is_predecessor(const struct catalog_table *old,
			   const struct catalog_table *t)
{
	const Synod__Definition__Side *was = old->table->sides[0];
	const Synod__Definition__Side *side = t->table->sides[0];

	return old->sync->id == t->sync->id &&
	       was->connection_id == side->connection_id &&
	       strcmp(was->table, side->table) == 0 &&
	       strcmp(old->table->name, t->table->name) == 0 &&
	       was->n_references + side->n_references == 0 &&
	       has_same_key(old->table, t->table);
}

static const struct catalog_table *find_earlier(const struct catalog *older,
						const struct catalog_table *t)
{
	const struct catalog_table *old = catalog_table(older, t->table->id);

	for (size_t i = 0; !old && catalog_at(older, i); i++)
		if (is_predecessor(catalog_at(older, i), t))
			old = catalog_at(older, i);
	return old;
}

/* A column with a new type is a new field. Its old one among the first n. */
static uint32_t retyped_from(const Synod__Definition__Table *t, uint32_t place,
			     size_t n)
{
	const size_t old = connector_forerunner(t, place, n);

	return old < n && (t->fields[old]->type != t->fields[place]->type ||
			   strcmp(t->fields[old]->native,
				  t->fields[place]->native) != 0)
		       ? (uint32_t)old
		       : LINEAGE_NONE;
}

static uint32_t place_before(const Synod__Definition__Table *old,
			     const Synod__Definition__Table *t, uint32_t place)
{
	if (place == LINEAGE_NONE)
		return place;
	if (old->id == t->id && place < old->n_fields)
		return place;
	if (old->id == t->id)
		return retyped_from(t, place, old->n_fields);
	for (uint32_t i = 0; i < old->n_fields; i++)
		if (!old->fields[i]->is_retired &&
		    strcmp(old->fields[i]->name, t->fields[place]->name) == 0)
			return i;
	return LINEAGE_NONE;
}

/* Before level 5, a revision requested the rows again unless the new column was
 * NULL in all of them, or no target keeps rows. */
static bool is_grown_empty(const struct catalog_table *old,
			   const struct catalog_table *t)
{
	bool has_replica = false;

	if (catalog_is_load_off(t->sync))
		return false;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Side *was =
			catalog_side(old, side->connection_id);

		if (!was || resend_between(was, side))
			return false;
		has_replica |= side->is_target && !side->keeps_no_rows;
	}
	return has_replica;
}

/* The value of t's new field in the rows that existed. False: it is not known,
 * or the sources disagree. */
static bool find_initial(const struct catalog_table *old,
			 const struct catalog_table *t, uint32_t place,
			 struct value *out)
{
	struct bytes initial = {0};
	bool is_recorded = false, is_known = true;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Column *c =
			lookup_altered(side, place);

		is_recorded |= c != NULL;
		if (!side->is_source || !side->columns[place][0] ||
		    (c &&
		     c->state == SYNOD__DEFINITION__COLUMN__STATE__EXPECTED))
			continue;
		if (c && !initial.len)
			initial = codec_bytes(c->initial);
		is_known &=
			c && c->initial.len && !c->has_uncaptured &&
			bytes_compare(initial, codec_bytes(c->initial)) == 0;
	}
	struct value_reader in = value_reader(initial);

	*out = (struct value){.state = VALUE_NULL};
	return is_recorded ? is_known && initial.len && value_read(&in, out)
			   : is_grown_empty(old, t);
}

/* l->forms is newest first while it is built. Takes f. */
static void add_older(struct lineage *l, struct history_form *f)
{
	struct history_form *next = &l->forms[l->n - 1];
	const Synod__Definition__Table *old = f->table->table;

	if (definition_same(&old->base, &next->table->table->base)) {
		next->revision = f->revision;
		next->index = f->index;
		next->time_us = f->time_us;
		free_form(f);
		return;
	}
	next->is_new = old->id != next->table->table->id;
	f->places = mem_zero(l->n_fields, sizeof f->places[0]);
	for (size_t i = 0; i < l->n_fields; i++) {
		f->places[i] =
			place_before(old, next->table->table, next->places[i]);
		if (f->places[i] == LINEAGE_NONE &&
		    next->places[i] != LINEAGE_NONE && !next->is_new &&
		    find_initial(f->table, next->table, next->places[i],
				 &l->initial[i].value))
			l->initial[i].index = next->index;
	}
	l->forms[l->n++] = *f;
}

Synod__Definition__Definition *
history_open_revision(const struct history_entry *entry)
{
	Synod__Definition__Definition *d = NULL;
	struct command_view v;

	if (!history_open_entry(entry, &v))
		return NULL;
	if (v.kind == COMMAND_OTHER &&
	    v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_REVISION)
		d = stored_definition_unpack(
			codec_bytes(v.tree->revision->definition), NULL);
	command_view_clear(&v);
	return d;
}

/* out->definition stays NULL if the entry is no longer retained. */
static int read_form(const struct history_log *log, const struct revision *r,
		     struct history_form *out, struct err *e)
{
	struct history_page page = {0};
	const int rc = history_read(
		log, (struct history_range){r->index, r->index, false}, &page,
		e);

	*out = (struct history_form){.revision = r->number,
				     .index = r->index,
				     .time_us = r->time_us};
	if (rc == 0)
		out->definition = history_open_revision(&page.list[0]);
	history_page_free(&page);
	if (out->definition)
		out->catalog = catalog_of(out->definition);
	return rc == ERR_NOTFOUND ? 0 : rc;
}

/* From the revision before the catalog's back to the one that added the table.
 */
static int read_older(struct lineage *l, const struct history_log *log,
		      const struct revisions *r, struct err *e)
{
	for (size_t i = 0; i < r->n; i++) {
		struct history_form *oldest = &l->forms[l->n - 1], f;
		const int rc = read_form(log, &r->list[i], &f, e);

		if (rc || !f.definition) {
			oldest->is_maybe_new = true;
			return rc;
		}
		f.table = find_earlier(f.catalog, oldest->table);
		if (!f.table) {
			oldest->is_new = true;
			free_form(&f);
			return 0;
		}
		add_older(l, &f);
	}
	l->forms[l->n - 1].is_maybe_new = true;
	return 0;
}

/* -- before the oldest revision that the log has --------------------------- */
struct stored {
	struct lineage *l;
	struct table_version *list; /* oldest first */
	size_t n, cap;
};

static void list_stored(const struct kv *kv, void *arg)
{
	struct stored *s = arg;
	const struct history_form *oldest = &s->l->forms[s->l->n - 1];
	struct table_version v;

	for (uint32_t r = 0; table_version_find(kv, oldest->table->table->id, r,
						&s->l->stored, &v) &&
			     v.last_revision < oldest->revision;
	     r = v.last_revision + 1) {
		s->list = mem_room(s->list, s->n, &s->cap, sizeof v);
		s->list[s->n++] = v;
	}
}

/* The current definition with this version as its only table. */
static struct catalog *catalog_of_version(struct lineage *l,
					  const struct catalog *now,
					  Synod__Definition__Table *table)
{
	Synod__Definition__Definition *d =
		arena_copy(&l->stored, catalog_definition(now), sizeof *d);
	Synod__Definition__Sync *sync =
		arena_copy(&l->stored, l->forms[0].table->sync, sizeof *sync);

	sync->tables = arena_copy(&l->stored, &table, sizeof(void *));
	d->syncs = arena_copy(&l->stored, &sync, sizeof(void *));
	d->n_syncs = sync->n_tables = 1;
	return catalog_of(d);
}

static void read_stored(struct lineage *l, const struct history_query *q)
{
	struct stored s = {.l = l};

	if (!l->forms[l->n - 1].is_maybe_new ||
	    l->forms[l->n - 1].table->table->id != q->table_id)
		return;
	q->log->state(q->log->ctx, list_stored, &s);
	l->forms = mem_grow(l->forms, (l->n + s.n) * sizeof l->forms[0]);
	while (s.n > 0) {
		const struct table_version *v = &s.list[--s.n];
		struct history_form *next = &l->forms[l->n - 1];
		struct history_form f = {
			.catalog = catalog_of_version(l, q->catalog, v->table)};

		next->revision = v->last_revision + 1;
		next->index = v->end_index;
		next->time_us = v->end_us;
		next->is_maybe_new = false;
		f.table = catalog_at(f.catalog, 0);
		add_older(l, &f);
	}
	l->forms[l->n - 1].is_maybe_new = true;
	free(s.list);
}

/* -- the whole ------------------------------------------------------------- */
static void add_current(struct lineage *l, const struct history_query *q)
{
	const struct catalog_table *t = catalog_table(q->catalog, q->table_id);

	arena_init(&l->stored, STORED_BLOCK_BYTES);
	l->n_fields = t->table->n_fields;
	l->initial = mem_zero(l->n_fields, sizeof l->initial[0]);
	l->forms = mem_zero(LIMIT_REVISIONS + 1, sizeof l->forms[0]);
	l->forms[0] = (struct history_form){
		.revision = catalog_revision(q->catalog),
		.index = t->order_at,
		.table = t,
		.places = mem_zero(l->n_fields, sizeof(uint32_t))};
	l->n = 1;
	for (uint32_t i = 0; i < l->n_fields; i++)
		l->forms[0].places[i] =
			t->table->fields[i]->is_retired && !q->wants_retired
				? LINEAGE_NONE
				: i;
}

/* The state knows since when the current id exists, however old that is. */
static void settle_oldest(struct lineage *l)
{
	struct history_form *oldest = &l->forms[l->n - 1];
	const struct catalog_table *now = l->forms[0].table;

	if (!oldest->is_maybe_new)
		return;
	if (oldest->table->table->id == now->table->id) {
		oldest->is_maybe_new = false;
		oldest->is_new = oldest->index == now->order_at;
		if (!oldest->is_new) {
			oldest->index = now->order_at;
			oldest->time_us = 0;
		}
	} else if (oldest->index == l->first_revision) {
		oldest->is_maybe_new = false;
		oldest->is_new = true;
	}
}

static void reverse_forms(struct lineage *l)
{
	for (size_t i = 0; i < l->n / 2; i++) {
		const struct history_form f = l->forms[i];

		l->forms[i] = l->forms[l->n - 1 - i];
		l->forms[l->n - 1 - i] = f;
	}
}

/* A task's catalog may be a moment older than the log. */
static int check_newer(const struct history_query *q, const struct revision *r,
		       struct err *e)
{
	struct history_form f;
	int rc = read_form(q->log, r, &f, e);

	if (rc == 0 && f.catalog && !catalog_table(f.catalog, q->table_id))
		rc = err_set(e, ERR_CHANGED,
			     "revision %u has just replaced the table; "
			     "run the command again",
			     r->number);
	free_form(&f);
	return rc;
}

int lineage_read(struct lineage *l, const struct history_query *q,
		 struct err *e)
{
	const uint32_t number = catalog_revision(q->catalog);
	struct revision *all = mem_zero(LIMIT_REVISIONS, sizeof *all);
	struct revisions r = {.list = all};
	int rc = 0;

	add_current(l, q);
	q->log->state(q->log->ctx, list_revisions, &r);
	if (r.n && all[r.n - 1].number == 1)
		l->first_revision = all[r.n - 1].index;
	if (r.n && all[0].number > number)
		rc = check_newer(q, &all[0], e);
	for (; r.n && r.list->number >= number; r.list++, r.n--) {
		l->forms[0].index = r.list->index;
		l->forms[0].time_us = r.list->time_us;
	}
	if (rc == 0)
		rc = read_older(l, q->log, &r, e);
	free(all);
	read_stored(l, q);
	settle_oldest(l);
	reverse_forms(l);
	return rc;
}

bool lineage_keeps_types(const struct lineage *l, size_t form)
{
	const struct history_form *f = &l->forms[form], *old = f - 1;

	for (size_t i = 0; i < l->n_fields; i++) {
		if (f->places[i] == LINEAGE_NONE ||
		    old->places[i] == LINEAGE_NONE)
			continue;
		const Synod__Definition__Field *a =
			old->table->table->fields[old->places[i]];
		const Synod__Definition__Field *b =
			f->table->table->fields[f->places[i]];

		if (a->type != b->type || strcmp(a->native, b->native) != 0)
			return false;
	}
	return true;
}

/* -- values ---------------------------------------------------------------- */
struct value history_cast(const struct value *v, enum value_type type,
			  struct arena *arena)
{
	struct value out = {.state = VALUE_UNCHANGED}, cast;
	struct value_buf text = {0};

	if (v->state == VALUE_NULL)
		return *v;
	if (v->state == VALUE_SET && v->type != VALUE_CARGO &&
	    !value_to_text(v, &text, NULL) &&
	    !text_to_value(type, value_buf_end(&text, arena), arena, &cast,
			   NULL))
		out = cast;
	value_buf_free(&text);
	return out;
}

/* A side that had not migrated yet wrote the field of the column's old type. */
static uint32_t place_in_change(const Synod__Definition__Table *t,
				uint32_t place, uint32_t n)
{
	return place < n || place == LINEAGE_NONE ? place
						  : retyped_from(t, place, n);
}

void lineage_convert(const struct lineage *l, const struct lineage_values *from,
		     struct arena *arena, struct value *out)
{
	const struct history_form *f = &l->forms[from->form];
	const Synod__Definition__Table *t = f->table->table;
	const Synod__Definition__Table *now = l->forms[l->n - 1].table->table;
	const uint32_t n =
		from->n < t->n_fields ? from->n : (uint32_t)t->n_fields;

	for (size_t i = 0; i < l->n_fields; i++) {
		const uint32_t place = place_in_change(t, f->places[i], n);
		const enum value_type type =
			(enum value_type)now->fields[i]->type;
		const struct value *v = NULL;

		if (place != LINEAGE_NONE)
			v = &from->values[place];
		else if (from->is_row && from->index < l->initial[i].index)
			v = &l->initial[i].value;
		if (!v || !value_is_told(v))
			out[i] = (struct value){
				.state = now->fields[i]->is_retired
						 ? VALUE_ABSENT
						 : VALUE_UNCHANGED};
		else if ((place == LINEAGE_NONE
				  ? v->type
				  : t->fields[place]->type) == type)
			out[i] = *v;
		else
			out[i] = history_cast(v, type, arena);
	}
}

/* -- as it was captured ---------------------------------------------------- */
/* A batch may follow a revision that its capture had not seen yet. */
static const struct history_form *form_of(const struct lineage *l,
					  const struct history_event *event)
{
	const struct history_form *f = &l->forms[l->n - 1];

	while (f > l->forms &&
	       (f->index > event->index ||
		(event->revision && f->revision > event->revision)))
		f--;
	return f;
}

const struct catalog_table *history_table_of(const struct row_history *h,
					     const struct history_event *event)
{
	return form_of(&h->lineage, event)->table;
}

const uint32_t *history_places_of(const struct row_history *h,
				  const struct history_event *event)
{
	return form_of(&h->lineage, event)->places;
}
