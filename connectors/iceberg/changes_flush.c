#include <stdlib.h>

#include "connectors/iceberg/changes.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/scan.h"
#include "connectors/iceberg/writer.h"

static void delete_stored_row(void *owner, struct ice_file *f, uint64_t row)
{
	struct ice_change *change = owner;

	/* Earlier versions of an erased row are in the file too. */
	f->has_erased_rows |= change->is_erased;
	if (ice_file_is_deleted(f, row) ||
	    (!change->is_changed && change->count >= 0))
		return;
	change->count += change->count < 0;
	ice_deletes_stage(f, row);
}

/* Reduces the list to the keys that have changed, in their order. */
static struct ice_search sort_changes(struct ice_changes *c)
{
	struct ice_search s = {c->binding, c->list, .found = delete_stored_row};

	for (size_t i = 0; i < c->n; i++) {
		const struct ice_change *change = c->list[i].owner;

		if (change->is_changed || change->count || change->is_erased)
			s.list[s.n++] = c->list[i];
	}
	ice_index_sort(&s);
	return s;
}

/* Rows without a key that are only added need no search. */
static int delete_stored_rows(struct ice_changes *c,
			      const struct ice_search *all, struct err *e)
{
	if (!c->binding->is_keyless)
		return ice_index_search(c->table, all, e);
	struct ice_search some = *all;

	some.list = mem_alloc((all->n + 1) * sizeof *some.list);
	some.n = 0;
	for (size_t i = 0; i < all->n; i++) {
		const struct ice_change *change = all->list[i].owner;

		if (change->count < 0 || change->is_erased)
			some.list[some.n++] = all->list[i];
	}
	const int rc = ice_index_search(c->table, &some, e);

	free(some.list);
	return rc;
}

/* Orders changes by the position of their base rows. */
static int compare_bases(const void *a, const void *b)
{
	const struct ice_change *x = ((const struct ice_lookup *)a)->owner;
	const struct ice_change *y = ((const struct ice_lookup *)b)->owner;

	if (x->base != y->base)
		return strcmp(x->base->path, y->base->path);
	return (x->base_row > y->base_row) - (x->base_row < y->base_row);
}

struct row_output {
	struct ice_writer writer;
	struct ice_scan bases;
	struct value *row;
};

static int write_change(struct row_output *o, const struct ice_change *change,
			struct err *e)
{
	const size_t n = o->bases.n;
	int rc = change->base ? ice_scan_read(&o->bases, change->base,
					      change->base_row, e)
			      : 0;

	memset(o->row, 0, n * sizeof *o->row);
	ice_change_fill(change->values, o->row, n);
	for (size_t i = 0; rc == 0 && change->base && i < n; i++)
		if (o->row[i].state == VALUE_ABSENT)
			o->row[i] = o->bases.row[i];
	for (int64_t i = change->exists ? 1 : change->count; rc == 0 && i > 0;
	     i--)
		rc = ice_writer_add(&o->writer, o->row, e);
	return rc;
}

/* Whole rows are written in the order of their keys, which keeps the bounds of
 * the files narrow. This reorders the list. */
static int write_changes(struct ice_table *t, const struct ice_search *s,
			 struct err *e)
{
	struct row_output o = {{.table = t},
			       ice_scan_of_rows(t),
			       mem_zero(t->plan.layout.n, sizeof *o.row)};
	size_t n_partial = 0;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < s->n; i++) {
		const struct ice_change *change = s->list[i].owner;

		if (change->exists && change->base)
			s->list[n_partial++] = s->list[i];
		else if (change->exists || change->count > 0)
			rc = write_change(&o, change, e);
	}
	qsort(s->list, n_partial, sizeof *s->list, compare_bases);
	for (size_t i = 0; rc == 0 && i < n_partial; i++)
		rc = write_change(&o, s->list[i].owner, e);
	ice_scan_close(&o.bases);
	free(o.row);
	return ice_writer_end(&o.writer, rc, e);
}

int ice_changes_flush(struct ice_changes *c, struct err *e)
{
	if (c->n == 0)
		return 0;
	const struct ice_search s = sort_changes(c);
	int rc = delete_stored_rows(c, &s, e);

	if (rc == 0)
		rc = write_changes(c->table, &s, e);
	ice_changes_discard(c);
	return rc;
}
