/* The forms that a table has had, from the revisions in the log. A field is
 * followed by its place while the table keeps its id, and otherwise by name. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/definition.h"
#include "cluster/core/revision.h"
#include "connectors/text.h"
#include "node/task/history/inner.h"
#include "proto/codec.h"
#include "proto/resend.h"

struct revisions {
	struct revision *list; /* newest first */
	size_t n;
};

static void list_revisions(const struct kv *kv, void *arg)
{
	struct revisions *r = arg;

	r->n = revision_list(kv, r->list, LIMIT_REVISIONS);
}

static void free_form(struct form *f)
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
	free(l->null_before);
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

static uint32_t place_before(const Synod__Definition__Table *old,
			     const Synod__Definition__Table *t, uint32_t place)
{
	if (place == LINEAGE_NONE)
		return place;
	if (old->id == t->id && place < old->n_fields)
		return place;
	for (uint32_t i = 0; i < old->n_fields; i++)
		if (!old->fields[i]->is_retired &&
		    strcmp(old->fields[i]->name, t->fields[place]->name) == 0)
			return i;
	return LINEAGE_NONE;
}

/* A new column that may have values makes the revision ask for the rows again.
 */
static bool is_grown_empty(const struct catalog_table *old,
			   const struct catalog_table *t)
{
	if (old->table->id != t->table->id || catalog_is_load_off(t->sync))
		return false;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];
		const Synod__Definition__Side *was =
			catalog_side(old, side->connection_id);

		if (!was || resend_between(was, side))
			return false;
	}
	return true;
}

/* l->forms is newest first while it is built. Takes f. */
static void add_older(struct lineage *l, struct form *f)
{
	struct form *next = &l->forms[l->n - 1];
	const Synod__Definition__Table *old = f->table->table;

	if (definition_same(&old->base, &next->table->table->base)) {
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
		    next->places[i] != LINEAGE_NONE &&
		    is_grown_empty(f->table, next->table))
			l->null_before[i] = next->index;
	}
	l->forms[l->n++] = *f;
}

static Synod__Definition__Definition *
unpack_revision(const struct history_entry *entry)
{
	ProtobufCMessage *m = NULL;
	struct command_view v;

	if (!history_open_entry(entry, &v))
		return NULL;
	if (v.kind == COMMAND_OTHER &&
	    v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_REVISION)
		m = codec_unpack(&synod__definition__definition__descriptor,
				 codec_bytes(v.tree->revision->definition),
				 NULL);
	command_view_clear(&v);
	return (Synod__Definition__Definition *)m;
}

/* out->definition stays NULL if the entry is no longer retained. */
static int read_form(const struct history_log *log, const struct revision *r,
		     struct form *out, struct err *e)
{
	struct history_page page = {0};
	const int rc = history_read(
		log, (struct history_range){r->index, r->index, false}, &page,
		e);

	*out = (struct form){.index = r->index, .time_us = r->time_us};
	if (rc == 0)
		out->definition = unpack_revision(&page.list[0]);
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
		struct form *oldest = &l->forms[l->n - 1], f;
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

/* -- the whole ------------------------------------------------------------- */
static void add_current(struct lineage *l, const struct catalog_table *t)
{
	l->n_fields = t->table->n_fields;
	l->null_before = mem_zero(l->n_fields, sizeof l->null_before[0]);
	l->forms = mem_zero(LIMIT_REVISIONS + 1, sizeof l->forms[0]);
	l->forms[0] = (struct form){
		.index = t->order_at,
		.table = t,
		.places = mem_zero(l->n_fields, sizeof(uint32_t))};
	l->n = 1;
	for (uint32_t i = 0; i < l->n_fields; i++)
		l->forms[0].places[i] =
			t->table->fields[i]->is_retired ? LINEAGE_NONE : i;
}

/* The state knows since when the current id exists, however old that is. */
static void settle_oldest(struct lineage *l)
{
	struct form *oldest = &l->forms[l->n - 1];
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
		const struct form f = l->forms[i];

		l->forms[i] = l->forms[l->n - 1 - i];
		l->forms[l->n - 1 - i] = f;
	}
}

/* A task's catalog may be a moment older than the log. */
static int check_newer(const struct history_query *q, const struct revision *r,
		       struct err *e)
{
	struct form f;
	int rc = read_form(q->log, r, &f, e);

	if (rc == 0 && f.catalog && !catalog_table(f.catalog, q->table_id))
		rc = err_set(e, ERR_CHANGED,
			     "revision %u has just replaced the table; run the "
			     "command again",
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

	add_current(l, catalog_table(q->catalog, q->table_id));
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
	settle_oldest(l);
	reverse_forms(l);
	return rc;
}

bool lineage_keeps_types(const struct lineage *l, size_t form)
{
	const struct form *f = &l->forms[form], *old = f - 1;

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
	if (place < n || place == LINEAGE_NONE)
		return place;
	const size_t old = connector_forerunner(t, place, n);

	return old < n && t->fields[old]->type != t->fields[place]->type
		       ? (uint32_t)old
		       : LINEAGE_NONE;
}

void lineage_convert(const struct lineage *l, const struct lineage_values *from,
		     struct arena *arena, struct value *out)
{
	const struct form *f = &l->forms[from->form];
	const Synod__Definition__Table *t = f->table->table;
	const Synod__Definition__Table *now = l->forms[l->n - 1].table->table;
	const uint32_t n =
		from->n < t->n_fields ? from->n : (uint32_t)t->n_fields;

	for (size_t i = 0; i < l->n_fields; i++) {
		const uint32_t place = place_in_change(t, f->places[i], n);
		const enum value_type type =
			(enum value_type)now->fields[i]->type;

		out[i] = (struct value){.state = VALUE_UNCHANGED};
		if (now->fields[i]->is_retired)
			out[i].state = VALUE_ABSENT;
		else if (place == LINEAGE_NONE && from->is_row &&
			 from->index < l->null_before[i])
			out[i].state = VALUE_NULL;
		else if (place == LINEAGE_NONE ||
			 !value_is_told(&from->values[place]))
			continue;
		else if (t->fields[place]->type == type)
			out[i] = from->values[place];
		else
			out[i] =
				history_cast(&from->values[place], type, arena);
	}
}
