/* The stream's part in tracking the tables' columns (stream/tracker.h). A
 * Relation message has their names and types. Their identity, defaults and
 * nullability come from the catalog, which may be further ahead. */
#include <inttypes.h>
#include <string.h>

#include "connectors/common/table/reshape.h"
#include "connectors/postgres/attnum.h"
#include "connectors/postgres/capture.h"
#include "proto/definition.pb-c.h"

/* The layout that a message is being turned into. */
struct relation_draft {
	struct capture_handle *h;
	const struct relation *r;
	const struct layout *was, *catalog;
	struct altered_table *altered;
	struct layout next;
};

/* Did that transaction get its ID before the one at hand? */
static bool is_older(const struct relation_draft *d, uint32_t xid)
{
	return (int32_t)(xid - d->h->txn.own_xid) < 0;
}

static bool is_newer(const struct relation_draft *d, uint32_t xid)
{
	return (int32_t)(xid - d->h->txn.own_xid) > 0;
}

static bool has_type(const struct layout_column *c,
		     const struct pgoutput_column *told)
{
	return c && c->type_oid == told->type_oid &&
	       c->type_mod == told->type_mod;
}

/* Does the message have the layout's names, types and key? */
static bool is_described(const struct relation *r, const struct layout *l)
{
	size_t n = 0;

	for (size_t i = 0; i < l->n; i++) {
		const struct layout_column *c = &l->columns[i];
		const struct pgoutput_column *told = &r->columns[n];

		if (n < r->n_columns && has_type(c, told) &&
		    strcmp(c->column.name, told->name) == 0 &&
		    (!r->has_primary_key || c->column.is_key == told->is_key))
			n++;
		else if (!c->column.is_generated)
			return false;
	}
	return n == r->n_columns;
}

/* -- identity -------------------------------------------------------------- */
static struct attnum_candidate candidate_of(const struct relation_draft *d,
					    const struct altered_column *a)
{
	const struct layout_column *old = layout_find_id(d->was, a->number);
	const struct layout_column *now = layout_find_id(d->catalog, a->number);
	/* Within the dropping transaction, a repeated message shows the drop.
	 */
	const bool is_repeated = a->xmin == d->h->txn.own_xid &&
				 d->r->is_repeated &&
				 is_described(d->r, d->catalog);

	return (struct attnum_candidate){
		.number = a->number,
		.old_name = old ? old->column.name : NULL,
		.old_type = old ? old->type_oid : 0,
		.name = now ? now->column.name : NULL,
		.type = now ? now->type_oid : 0,
		.is_generated = (old && old->column.is_generated) ||
				(now && now->column.is_generated),
		.is_dropped_earlier =
			a->is_dropped && (is_older(d, a->xmin) || is_repeated)};
}

static bool link_numbers(struct relation_draft *d)
{
	struct attnum_candidate *list =
		arena_zero(&d->h->arena, d->altered->n + 1, sizeof *list);
	struct attnum_question q = {list, 0, d->r->columns, d->r->n_columns};

	for (size_t i = 0; i < d->altered->n; i++) {
		const struct attnum_candidate c =
			candidate_of(d, &d->altered->columns[i]);

		if (c.old_name || c.name || c.number > d->was->last_id)
			list[q.n_candidates++] = c;
	}
	const struct attnum_answer *answers =
		pg_attnum_assign(&q, &d->h->arena);

	for (size_t i = 0; answers && i < q.n_columns; i++) {
		const struct attnum_candidate *found = answers[i].candidate;
		struct layout_column *c = &d->next.columns[i];
		const bool is_unknown =
			answers[i].is_ambiguous && found->old_name &&
			strcmp(found->old_name, c->column.name) != 0;

		c->column.id = found->number;
		c->previous = is_unknown
				      ? NULL
				      : layout_find_id(d->was, found->number);
		c->link.identity = is_unknown ? SHAPE_UNKNOWN : SHAPE_NEW;
		d->next.is_uncertain |= answers[i].is_ambiguous;
		/* A wrong number that is still in use would later pass for a
		 * rename. */
		if (answers[i].is_ambiguous && found->name)
			d->next.relation.id = 0;
	}
	/* A column that seems gone before its drop may have been renamed to the
	 * name of a later one. */
	for (size_t i = 0; answers && i < q.n_candidates; i++)
		d->next.is_uncertain |=
			list[i].old_name && !list[i].name &&
			!layout_find_id(&d->next, list[i].number) &&
			is_newer(d,
				 d->altered->columns[list[i].number - 1].xmin);
	return answers != NULL;
}

/* The numbers of a table that was replaced or restored mean nothing. */
static void link_names(struct relation_draft *d, bool is_in_catalog)
{
	const bool is_current = is_in_catalog && is_described(d->r, d->catalog);

	layout_link_names(d->was, &d->next);
	d->next.is_uncertain = true;
	d->next.relation.id = is_current ? d->catalog->relation.id : 0;
	if (!is_current)
		return;
	d->next.last_id = d->catalog->last_id;
	for (size_t i = 0; i < d->next.n; i++) {
		struct connector_column *c = &d->next.columns[i].column;

		c->id = layout_find(d->catalog, c->name)->column.id;
	}
}

/* -- attributes ------------------------------------------------------------ */
static const struct layout_column *find_current(const struct relation_draft *d,
						const struct layout_column *c)
{
	return d->next.relation.id ? layout_find_id(d->catalog, c->column.id)
				   : layout_find(d->catalog, c->column.name);
}

/* NOT NULL must not come too early, nor its removal too late. */
static bool may_be_null(const struct relation_draft *d,
			const struct layout_column *old,
			const struct layout_column *now)
{
	const struct value_reader initial = value_reader(now->column.initial);
	const bool has_value =
		now->column.initial.len && *initial.at != VALUE_NULL;

	if (now->column.is_nullable)
		return true;
	if (old)
		return old->column.is_nullable && !is_older(d, now->defined_by);
	return has_value ? is_newer(d, now->defined_by)
			 : !is_older(d, now->defined_by);
}

/* The column has another type, but the catalog names the same transaction as
 * before. Only Synod's own ALTERs do that (pg_altered_before). */
static bool is_altered_by_synod(const struct layout_column *old,
				const struct layout_column *now)
{
	return old && now && old->defined_by == now->defined_by;
}

static int describe_column(struct relation_draft *d, size_t i, struct err *e)
{
	const struct pgoutput_column *told = &d->r->columns[i];
	struct layout_column *c = &d->next.columns[i];
	const struct layout_column *old = c->previous;
	const struct layout_column *now = find_current(d, c);
	struct connector_column column = {.is_nullable = true};
	int rc = 0;

	if (has_type(now, told))
		column = now->column;
	else if (old)
		column = old->column;
	if (!has_type(now, told) && !has_type(old, told))
		rc = pg_schema_read_type(&d->h->side, told, &d->h->arena,
					 &column, e);
	if (old && now && is_newer(d, now->defined_by))
		column.preset = old->column.preset;
	if (now)
		column.is_nullable = may_be_null(d, old, now);
	column.name = told->name;
	column.id = c->column.id;
	column.is_key = old && old->column.is_key;
	column.key_place = old ? old->column.key_place : 0;
	c->column = column;
	c->type_oid = told->type_oid;
	c->type_mod = told->type_mod;
	/* An application's new type leaves it 0, so that the rewrite is not
	 * taken for one that has kept the type (keeps_all_types). */
	if (has_type(old ? old : now, told) || is_altered_by_synod(old, now))
		c->defined_by = old ? old->defined_by : now->defined_by;
	return rc;
}

/* Transaction IDs do not show whether the delete of a duplicate precedes the
 * new key: both may be in one transaction. So a mirror's side keeps an old key
 * whose columns remain until the stream has passed the catalog. */
static bool keeps_old_key(const struct relation_draft *d)
{
	size_t n_old = 0, n_kept = 0;

	for (size_t i = 0; i < d->was->n; i++)
		n_old += d->was->columns[i].column.is_key;
	for (size_t i = 0; i < d->next.n; i++)
		n_kept += d->next.columns[i].column.is_key;
	return n_kept == n_old &&
	       layout_has_awaited_key(d->catalog, &d->h->setup);
}

/* With REPLICA IDENTITY FULL, only the catalog has the key. A wider key also
 * identifies the rows from before it, so it may be adopted early. */
static bool has_catalog_key(const struct relation_draft *d)
{
	size_t n_key = 0, n_found = 0;
	bool is_wider = d->r->is_repeated;

	for (size_t i = 0; i < d->catalog->n; i++)
		n_key += d->catalog->columns[i].column.is_key;
	for (size_t i = 0; i < d->next.n; i++) {
		const struct layout_column *c = &d->next.columns[i];
		const struct layout_column *now = find_current(d, c);
		const bool is_key = now && now->column.is_key;

		if (d->r->has_primary_key && is_key != d->r->columns[i].is_key)
			return false;
		n_found += is_key;
		is_wider &= is_key ? !c->column.is_nullable : !c->column.is_key;
	}
	return n_key && n_found == n_key &&
	       (d->r->has_primary_key || is_wider ||
		(d->altered->key_by && !is_newer(d, d->altered->key_by) &&
		 !keeps_old_key(d)));
}

static void describe_key(struct relation_draft *d)
{
	const bool is_in_catalog = has_catalog_key(d);
	bool is_other = false;
	uint32_t n_key = 0;

	for (size_t i = 0; d->r->has_primary_key && i < d->next.n; i++)
		is_other |= d->next.columns[i].column.is_key !=
			    d->r->columns[i].is_key;
	for (size_t i = 0; (is_in_catalog || is_other) && i < d->next.n; i++) {
		const struct layout_column *now =
			find_current(d, &d->next.columns[i]);
		struct connector_column *c = &d->next.columns[i].column;

		c->is_key = is_in_catalog ? now && now->column.is_key
					  : d->r->columns[i].is_key;
		c->key_place = c->is_key ? ++n_key : 0;
		if (is_in_catalog && now)
			c->key_place = now->column.key_place;
		c->is_nullable &= !c->is_key;
	}
}

/* A message may omit generated columns. */
static void keep_generated(struct relation_draft *d)
{
	for (size_t i = 0; i < d->was->n; i++) {
		const struct layout_column *old = &d->was->columns[i];
		size_t at = d->next.n;

		if (!old->column.is_generated ||
		    layout_find(&d->next, old->column.name) ||
		    layout_find_id(&d->next, old->column.id))
			continue;
		for (d->next.n++;
		     at && d->next.columns[at - 1].column.id > old->column.id;
		     at--)
			d->next.columns[at] = d->next.columns[at - 1];
		d->next.columns[at] = *old;
		d->next.columns[at].previous = old;
	}
}

/* -- one table ------------------------------------------------------------- */
static int draft_layout(struct relation_draft *d, bool is_catalog_usable,
			struct err *e)
{
	const uint64_t id = pg_capture_relation_id(d->h, d->r->oid);
	const bool is_in_catalog = is_catalog_usable && d->catalog->n &&
				   d->catalog->relation.id == id;
	int rc = 0;

	d->next =
		layout_begin(d->was, d->was->n + d->r->n_columns, &d->h->arena);
	for (; d->next.n < d->r->n_columns; d->next.n++)
		d->next.columns[d->next.n].column.name =
			d->r->columns[d->next.n].name;
	if (!is_in_catalog || d->was->relation.id != id || !link_numbers(d))
		link_names(d, is_in_catalog);
	for (size_t i = 0; rc == 0 && i < d->next.n; i++)
		rc = describe_column(d, i, e);
	describe_key(d);
	keep_generated(d);
	if (rc == 0 && !layout_is_same(d->was, &d->next)) {
		d->next.relation.first_lsn = d->h->txn.final_lsn;
		d->next.relation.first_row = d->h->txn.n_rows;
	}
	return rc;
}

/* A commit is in the stream before other sessions see it, for as long as a
 * synchronous standby takes. Until then, the catalog lacks its DDL. */
static int read_visibility(struct capture_handle *h, uint64_t *is_visible,
			   struct err *e)
{
	const int rc = pg_capture_side(h, e);

	return rc ? rc
		  : pg_session_numberf(&h->side, is_visible, e,
				       "select pg_visible_in_snapshot('%" PRIu64
				       "', pg_current_snapshot())::int",
				       h->txn.xid);
}

/* With REPLICA IDENTITY FULL, rows from before the catalog's key may have had a
 * key that is gone, and the layout's key would merge them. A key that has only
 * gained columns is adopted early instead. The same key may have been absent
 * for a while. A bidirectional table always has that identity, so it needs a
 * further sign: a description that nothing else explains. */
static bool may_hide_key(const struct relation_draft *d, bool is_two_way)
{
	size_t n_old = 0, n_kept = 0, n_now = 0;

	if (!d->r->is_full || !layout_is_reported(&d->h->setup) ||
	    !d->altered || !d->altered->key_by ||
	    is_older(d, d->altered->key_by))
		return false;
	for (size_t i = 0; i < d->catalog->n; i++)
		n_now += d->catalog->columns[i].column.is_key;
	for (size_t i = 0; i < d->was->n; i++) {
		const struct connector_column *c = &d->was->columns[i].column;
		const struct layout_column *now =
			layout_find_id(d->catalog, c->id);

		n_old += c->is_key;
		n_kept += c->is_key && now && now->column.is_key;
	}
	if (!is_two_way && n_kept == n_old && n_now == n_old)
		return true;
	return is_newer(d, d->altered->key_by) &&
	       (n_kept < n_old || (n_now == n_old && d->r->is_repeated &&
				   is_described(d->r, d->was)));
}

/* Returns as pg_capture_follow_relation does. */
static int follow_table(struct capture_handle *h, const struct relation *r,
			size_t i, struct err *e)
{
	const struct tracked_table *tracked = &h->tracker.tables[i];
	struct relation_draft d = {
		h, r, &tracked->layout, &tracked->catalog, NULL, {0}};
	const bool is_same = is_described(r, d.was);
	uint64_t is_visible = 1;

	if (!tracked->is_written)
		tracker_confirm(&h->tracker, i, d.catalog->relation.horizon);
	if (tracked->provisional_until)
		return 1;
	/* Every table is described once after a start, and the periodic check
	 * finds in one query what these messages can hide. */
	if (is_same && !r->is_repeated && !tracked->is_catalog_due &&
	    r->has_primary_key && !h->setup.tables[i].side->origin)
		return 1;
	int rc = is_same ? 0 : read_visibility(h, &is_visible, e);

	if (rc == 0)
		rc = pg_capture_observe(h, i, &d.altered, e);
	if (rc)
		return rc;
	if (may_hide_key(&d, h->setup.tables[i].is_two_way) &&
	    !capture_hand_over(&h->setup, i))
		pg_capture_heal_one(h, i);
	if (is_same && !tracked->is_catalog_due)
		return 1;
	const bool is_usable = is_visible || is_described(r, d.catalog);

	if (!is_usable && layout_is_reported(&h->setup))
		return 0;
	rc = draft_layout(&d, is_usable, e);
	if (rc)
		return rc;
	pg_capture_advance(h, i, &d.next);
	return 1;
}

/* Topics follow the table's name, so its rows wait for a check that can see the
 * rename. That check begins the next poll. */
static int await_rename(struct capture_handle *h, struct relation *r,
			struct err *e)
{
	uint64_t is_visible = 0;
	const int rc = read_visibility(h, &is_visible, e);

	if (rc || !is_visible)
		return rc;
	r->has_other_name = false;
	h->looked_ms = 0;
	return 0;
}

static bool is_filtered_enum(const struct layout *l,
			     const struct layout_column *c)
{
	return c->column.type == VALUE_ENUM && c->field &&
	       reshape_is_needed(l->table->table, l->table->side, c->field - 1);
}

int pg_capture_follow_relation(struct capture_handle *h, struct relation *r,
			       struct err *e)
{
	if (r->has_other_name && layout_is_reported(&h->setup))
		return await_rename(h, r, e);
	for (size_t i = 0; i < r->n_uses; i++) {
		const int rc = follow_table(h, r, r->uses[i].table, e);
		const struct layout *l =
			&h->tracker.tables[r->uses[i].table].layout;

		if (rc <= 0)
			return rc;
		for (size_t j = 0; j < l->n; j++)
			r->has_filtered_enum |=
				is_filtered_enum(l, &l->columns[j]);
	}
	pg_relation_match(r, &h->tracker);
	for (size_t i = 0; i < r->n_uses && !r->why; i++)
		if (r->uses[i].match.has_lost &&
		    !capture_hand_over(&h->setup, r->uses[i].table))
			pg_capture_heal_one(h, r->uses[i].table);
	return 1;
}

/* -- partitions ------------------------------------------------------------ */
static bool is_partition(struct capture_handle *h, uint32_t oid)
{
	uint64_t n = 0;

	return !pg_capture_side(h, NULL) &&
	       !pg_session_numberf(&h->side, &n, NULL,
				   "select count(*) from pg_class "
				   "where oid = %" PRIu32 " and relispartition",
				   oid) &&
	       n > 0;
}

/* The stream describes a partition right after its table. One that came and
 * went between two checks leaves no trace in the catalog, and a target may keep
 * its rows in another partition. */
void pg_capture_check_partition(struct capture_handle *h, uint32_t oid)
{
	const struct relation *parent =
		pg_relation_find(&h->relations, h->described_oid);

	h->described_oid = oid;
	if (!parent || h->txn.is_repeated || !layout_is_reported(&h->setup))
		return;
	for (size_t i = 0; i < parent->n_uses; i++) {
		const size_t table = parent->uses[i].table;

		if (h->altered[table].is_partitioned &&
		    !h->setup.tables[table].is_two_way && parent->oid != oid &&
		    !is_partition(h, oid) &&
		    !capture_hand_over(&h->setup, table))
			pg_capture_heal_one(h, table);
	}
}

/* -- enum labels ----------------------------------------------------------- */
static bool is_unknown_label(const struct layout_column *c, struct bytes row,
			     uint16_t place)
{
	struct pgoutput_value v;

	for (uint16_t i = 0; pgoutput_next_value(&row, &v); i++) {
		if (i != place || v.kind != PGOUTPUT_TEXT)
			continue;
		const struct native type =
			native_parse(NATIVE_POSTGRES, c->column.native);

		return type.labels && !native_has_label(&type, v.text);
	}
	return false;
}

static bool has_unknown_label(const struct capture_handle *h,
			      const struct relation *r,
			      const struct pgoutput_message *m)
{
	for (size_t i = 0; i < r->n_uses; i++) {
		const struct layout *l =
			&h->tracker.tables[r->uses[i].table].layout;

		for (size_t j = 0; j < l->n; j++) {
			const struct layout_column *c = &l->columns[j];

			if (!is_filtered_enum(l, c))
				continue;
			const uint16_t place =
				r->uses[i].match.places[c->field - 1];

			if (is_unknown_label(c, m->new_row.data, place) ||
			    is_unknown_label(c, m->old_row.data, place))
				return true;
		}
	}
	return false;
}

int pg_capture_follow_labels(struct capture_handle *h, struct relation *r,
			     const struct pgoutput_message *m, struct err *e)
{
	struct altered_table *altered = NULL;
	uint64_t is_visible = 0, lsn = 0;

	if (!layout_is_reported(&h->setup) ||
	    h->txn.final_lsn < r->labels_lsn || !has_unknown_label(h, r, m))
		return 1;
	int rc = read_visibility(h, &is_visible, e);

	if (rc || !is_visible)
		return rc;
	rc = pg_capture_read_lsn(h, &lsn, e);
	for (size_t i = 0; rc == 0 && i < r->n_uses; i++)
		rc = pg_capture_observe(h, r->uses[i].table, &altered, e);
	if (rc == 0)
		rc = pg_capture_follow_relation(h, r, e);
	/* The layout may be ahead of the stream. That must not cost queries for
	 * each row. */
	if (rc <= 0 || !has_unknown_label(h, r, m))
		return rc;
	r->labels_lsn = lsn;
	/* The label has another name by now, so the filter misjudges it. */
	for (size_t i = 0; i < r->n_uses; i++)
		if (!capture_hand_over(&h->setup, r->uses[i].table))
			pg_capture_heal_one(h, r->uses[i].table);
	return rc;
}
