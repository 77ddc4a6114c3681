/* The catalog's part in tracking the tables' columns (stream/tracker.h). It is
 * the only witness of an ALTER that no change follows, and of one that rewrites
 * values. */
#include <inttypes.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static bool carries(const struct connector_column *c,
		    const Synod__Definition__Field *field)
{
	const struct schema_column column = {.type = c->type,
					     .native = c->native};

	return pg_schema_carries(&column, (enum value_type)field->type);
}

static const struct layout_dialect dialect = {strcmp, carries};

uint64_t pg_capture_relation_id(const struct capture_handle *h, uint32_t oid)
{
	/* A restored dump can have the same OID on another server. */
	return (uint32_t)digest64_seed(&oid, sizeof oid, h->system_id) | 1;
}

/* -- reading it ------------------------------------------------------------ */
static int fail_altered(const char *path, struct err *e)
{
	return err_set(e, ERR_BUSY,
		       "table %s is being altered; no action is needed", path);
}

/* False: the table was altered between the two queries. */
static bool is_consistent(const struct schema_table *schema,
			  const struct altered_table *altered)
{
	size_t n = 0;

	for (size_t i = 0; i < altered->n; i++) {
		if (altered->columns[i].is_dropped)
			continue;
		if (n == schema->n ||
		    schema->columns[n++].xmin != altered->columns[i].xmin)
			return false;
	}
	return n == schema->n;
}

static void observe_table(struct capture_handle *h, size_t i,
			  const struct schema_table *schema,
			  const struct altered_table *altered, uint64_t lsn)
{
	struct layout l = layout_begin(&h->tracker.tables[i].catalog, schema->n,
				       &h->arena);

	l.schema_id = schema->oid;
	l.last_id = (uint32_t)altered->n;
	l.relation = (struct layout_relation){
		.id = pg_capture_relation_id(h, schema->oid),
		.files = (uint32_t)altered->files,
		.storage = (uint32_t)altered->storage,
		.horizon = altered->horizon};
	l.is_changed = true; /* so that the initial values are kept */
	for (; l.n < schema->n; l.n++) {
		const struct schema_column *c = &schema->columns[l.n];
		const struct altered_column *a =
			&altered->columns[c->number - 1];

		l.columns[l.n] =
			(struct layout_column){.column = pg_schema_describe(c),
					       .type_oid = c->oid,
					       .type_mod = c->mod,
					       .defined_by = a->by};
		/* A rewrite of the table clears attmissingval. */
		if (a->missing ||
		    (!a->has_missing && !c->is_generated &&
		     l.relation.files ==
			     h->tracker.tables[i].layout.relation.files))
			layout_set_initial(&l.columns[l.n].column, a->missing,
					   &h->arena);
	}
	tracker_observe(&h->tracker, i, &l, lsn);
	h->altered[i].signature = altered->signature;
	h->observed_ms = wait_now_ms();
}

int pg_capture_read_lsn(struct capture_handle *h, uint64_t *out, struct err *e)
{
	return pg_session_number(
		&h->side, "select pg_current_wal_insert_lsn() - '0/0'", out, e);
}

int pg_capture_observe(struct capture_handle *h, size_t i,
		       struct altered_table **out, struct err *e)
{
	enum { TRIES = 5 };
	struct schema_table schema = h->schemas[i];
	const struct altered_spec spec = {&h->options, &h->schemas[i], 1,
					  &h->setup.tables[i]};
	uint64_t lsn = 0;
	int rc = pg_capture_side(h, e);

	for (int n = 0; rc == 0 && n < TRIES; n++) {
		rc = pg_altered_read(&h->side, &spec, &h->arena, out, e);
		if (rc || (*out)->signature == h->altered[i].signature)
			return rc;
		rc = pg_schema_read_oid(&h->side, h->schemas[i].oid, &h->arena,
					&schema, e);
		if (rc == ERR_NOTFOUND)
			schema.n = 0;
		if (rc == 0 || rc == ERR_NOTFOUND)
			rc = pg_capture_read_lsn(h, &lsn, e);
		if (rc == 0 && is_consistent(&schema, *out)) {
			observe_table(h, i, &schema, *out, lsn);
			return 0;
		}
	}
	return rc ? rc : fail_altered(h->schemas[i].path, e);
}

static bool has_same_primary_key(const struct schema_table *schema,
				 const struct altered_table *altered)
{
	for (size_t i = 0; i < schema->n; i++) {
		const struct schema_column *c = &schema->columns[i];

		if (c->is_key !=
		    altered->columns[c->number - 1].is_in_primary_key)
			return false;
	}
	return altered->key_by != 0;
}

int pg_capture_track(struct capture_handle *h, struct err *e)
{
	uint64_t lsn = 0;
	int rc = tracker_open(&h->tracker, &h->setup, &dialect, &h->at.tables,
			      e);

	if (rc == 0)
		rc = pg_capture_read_lsn(h, &lsn, e);
	for (size_t i = 0; rc == 0 && i < h->setup.n_tables; i++) {
		if (!is_consistent(&h->schemas[i], &h->altered[i]))
			return fail_altered(h->schemas[i].path, e);
		arena_clear(&h->arena);
		observe_table(h, i, &h->schemas[i], &h->altered[i], lsn);
		if (h->schemas[i].is_dropped)
			tracker_set_missing(&h->tracker, i, lsn);
		/* The schema was read before the signature. If its key may have
		 * changed in between, the next check has to read it again. */
		if (!has_same_primary_key(&h->schemas[i], &h->altered[i]))
			h->altered[i].signature++;
	}
	return rc;
}

/* -- applying it ----------------------------------------------------------- */
static void resynchronize(struct capture_handle *h, size_t i)
{
	const struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);

	if (!layout_is_reported(&h->setup) || capture_hand_over(&h->setup, i))
		return;
	pg_capture_heal_one(h, i);
	/* A comparison that is under way has to start again. */
	h->is_heal_due |= position_in_resync(at);
	h->looked_ms = 0;
}

/* Statements that name two such columns keep working, on the wrong ones. */
static bool has_swapped_names(const struct layout *was,
			      const struct layout *next)
{
	for (size_t i = 0; i < next->n; i++) {
		const struct layout_column *c = &next->columns[i];
		const struct layout_column *heir =
			c->previous
				? layout_find(next, c->previous->column.name)
				: NULL;

		if (heir && heir != c && heir->previous &&
		    layout_find(was, c->column.name))
			return true;
	}
	return false;
}

/* Without a key, a delete finds its row by the converted value too. If that
 * column is dropped next, the catalog no longer shows the conversion. */
static bool may_miss_deletes(const struct layout *next)
{
	for (size_t i = 0; keyless_is(next->table->table) && i < next->n; i++) {
		const struct layout_column *c = &next->columns[i];

		if (c->previous && c->previous->field && !c->is_widened &&
		    c->previous->type_oid != c->type_oid)
			return true;
	}
	return false;
}

/* SET EXPRESSION changes a generated column in all rows. Its text also changes
 * when an input is renamed, which only costs a comparison. */
static bool has_new_expression(const struct layout *next)
{
	for (size_t i = 0; i < next->n; i++) {
		const struct connector_column *c = &next->columns[i].column;
		const struct layout_column *old = next->columns[i].previous;

		if (old && old->field && c->is_generated && c->preset &&
		    old->column.preset &&
		    strcmp(c->preset, old->column.preset) != 0)
			return true;
	}
	return false;
}

static bool has_previous_type(const struct layout_column *c)
{
	return c->previous->type_oid == c->type_oid &&
	       c->previous->type_mod == c->type_mod;
}

static bool has_converted_column(const struct layout *next)
{
	for (size_t i = 0; i < next->n; i++) {
		const struct layout_column *c = &next->columns[i];

		if (c->previous && c->previous->field &&
		    c->previous->type_oid && !c->is_widened &&
		    !has_previous_type(c) && !layout_converts_exactly(c))
			return true;
	}
	return false;
}

/* A replaced table is resynchronized after its new layout applies, which sends
 * every row again. Consumers then keep no outdated values. */
static void report_rewrite(struct capture_handle *h, size_t i,
			   const struct layout *next)
{
	const struct position_table *at =
		position_find(&h->at.tables, h->setup.tables[i].table->id);
	const uint64_t old_id = h->tracker.tables[i].layout.relation.id;
	/* An ID of 0 is unknown. */
	const bool is_replaced =
		old_id && next->relation.id && old_id != next->relation.id;

	if (!is_replaced || !at || at->resync != POSITION_RESYNCING)
		capture_report_rewrite(&h->setup, i);
}

void pg_capture_advance(struct capture_handle *h, size_t i, struct layout *next)
{
	const struct layout *was = &h->tracker.tables[i].layout;

	for (size_t j = 0; j < next->n; j++) {
		struct layout_column *c = &next->columns[j];
		const struct layout_column *old = c->previous;

		/* Changes of the new column may have been taken for those of
		 * its predecessor, so only a backfill gives its values. */
		if (!old && (was->is_uncertain || next->is_uncertain ||
			     layout_find(was, c->column.name)))
			c->column.initial = (struct bytes){0};
		c->is_widened =
			old &&
			pg_types_is_wider(
				(struct types_width){old->type_oid,
						     old->type_mod},
				(struct types_width){c->type_oid, c->type_mod});
	}
	if (has_swapped_names(was, next) || may_miss_deletes(next) ||
	    has_new_expression(next))
		resynchronize(h, i);
	if (has_converted_column(next))
		report_rewrite(h, i, next);
	tracker_advance(&h->tracker, i, next);
	pg_relation_follow_layout(&h->relations, &h->tracker, i);
}

/* The catalog does not show whether ALTER TYPE had a USING clause. */
static bool may_be_rewritten(const struct layout *was,
			     const struct layout *next)
{
	if (was->relation.files == next->relation.files ||
	    was->relation.storage == next->relation.storage)
		return false;
	for (size_t i = 0; i < next->n; i++) {
		const struct layout_column *c = &next->columns[i];

		if (c->previous && c->previous->field &&
		    c->previous->defined_by != c->defined_by)
			return true;
	}
	return false;
}

/* An ALTER gives every row its own transaction ID, while VACUUM FULL and
 * CLUSTER keep the old ones. In doubt, there is no such row. */
static bool has_older_row(struct capture_handle *h, size_t i, uint64_t xid)
{
	const struct schema_table *t = &h->schemas[i];
	uint64_t n = 0;

	if (!t->can_select || pg_capture_side(h, NULL))
		return false;
	/* clang-format off */
	return !pg_session_numberf(
		&h->side, &n, NULL,
		"select count(*) "
		"from (select xmin from {%s.%s} limit 1000) r "
		"where age('%" PRIu64 "'::xid) between 0 and age(r.xmin) - 1::bigint",
		t->schema, t->name, xid) &&
		n > 0;
	/* clang-format on */
}

/* The layout that the table has once the observed catalog applies. */
static struct layout link_catalog(struct capture_handle *h, size_t i)
{
	const struct layout *was = &h->tracker.tables[i].layout;
	const struct layout *catalog = &h->tracker.tables[i].catalog;
	struct layout next = tracker_from_catalog(&h->tracker, i, &h->arena);

	for (size_t j = 0;
	     was->relation.id == catalog->relation.id && j < next.n; j++) {
		struct layout_column *c = &next.columns[j];

		*c = catalog->columns[j];
		c->previous = layout_find_id(was, c->column.id);
		c->link.identity = SHAPE_NEW;
	}
	next.relation = catalog->relation;
	next.last_id = catalog->last_id;
	return next;
}

static bool is_rewritten(struct capture_handle *h, size_t i,
			 const struct layout *next)
{
	const struct layout *was = &h->tracker.tables[i].layout;

	return may_be_rewritten(was, next) &&
	       (was->relation.id != next->relation.id ||
		!has_older_row(h, i, was->relation.horizon));
}

/* If no type has changed, only USING explains the rewrite. */
static bool keeps_all_types(const struct layout *next)
{
	for (size_t i = 0; i < next->n; i++) {
		const struct layout_column *c = &next->columns[i];

		if (c->previous &&
		    (!c->previous->defined_by || !has_previous_type(c)))
			return false;
	}
	return true;
}

static void apply_catalog(struct capture_handle *h, size_t i)
{
	struct layout next = link_catalog(h, i);

	if (is_rewritten(h, i, &next)) {
		resynchronize(h, i);
		if (keeps_all_types(&next))
			report_rewrite(h, i, &next);
	}
	pg_capture_advance(h, i, &next);
}

int pg_capture_find_rewrites(struct capture_handle *h, struct err *e)
{
	const struct altered_spec spec = {&h->options, h->schemas,
					  h->setup.n_tables, h->setup.tables};
	struct altered_table *now = NULL, *again = NULL;

	if (!h->has_two_way || !layout_is_reported(&h->setup))
		return 0;
	if (pg_capture_side(h, e) ||
	    pg_altered_read(&h->side, &spec, &h->arena, &now, e))
		return e->code;
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct tracked_table *t = &h->tracker.tables[i];

		if (!h->setup.tables[i].is_two_way || t->provisional_until)
			continue;
		if (now[i].signature != h->altered[i].signature &&
		    pg_capture_observe(h, i, &again, e))
			return e->code;
		if (!t->catalog_place || !t->catalog.n)
			continue;
		const struct layout next = link_catalog(h, i);

		if (is_rewritten(h, i, &next) &&
		    !capture_hand_over(&h->setup, i))
			pg_capture_heal_one(h, i);
	}
	return 0;
}

void pg_capture_pass(struct capture_handle *h, uint64_t lsn)
{
	size_t i = 0;

	while (tracker_next_due(&h->tracker, lsn, &i))
		apply_catalog(h, i);
}

/* -- reading rows ---------------------------------------------------------- */
int pg_capture_may_read(struct capture_handle *h, size_t i, struct err *e)
{
	if (tracker_is_behind(&h->tracker, i))
		return 0;
	const int rc = pg_schema_match(&h->schemas[i], &h->setup.tables[i], e);

	return rc ? rc : 1;
}

int pg_capture_excuse_read(struct capture_handle *h, const struct fetch *f,
			   int rc)
{
	struct altered_table *altered = NULL;

	if (rc != ERR_SCHEMA || !f->table)
		return rc;
	const size_t i = (size_t)(f->table - h->setup.tables);

	/* The statement may have aborted a transaction. */
	pg_session_close(&h->side);
	h->looked_ms = 0;
	return pg_capture_observe(h, i, &altered, NULL) == 0 &&
			       tracker_is_behind(&h->tracker, i)
		       ? 0
		       : rc;
}
