/* Small files are merged like the digits of a counter: a file takes part once
 * the smaller ones together are half as large. So a partition has a logarithmic
 * number of them, and a row is rewritten a logarithmic number of times. */
#include "connectors/iceberg/compact.h"

#include <stdlib.h>

#include "base/progress.h"
#include "connectors/iceberg/commit.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/scan.h"
#include "connectors/iceberg/writer.h"

enum {
	/* A data file is small below this, and always merged below TINY_BYTES.
	 */
	SMALL_BYTES = 16 << 20,
	TINY_BYTES = 256 << 10,
	/* What one step reads, unless a single file is larger. */
	STEP_BYTES = 44 << 20,
	SMALL_STEP_BYTES = 4 << 20,
	STEP_FILES = 512,
	POSITION_BYTES = 8, /* what a deleted position counts for */
	/* How many files a merge needs, and which share of a file's rows must
	 * be deleted for a rewrite. */
	BUSY_FILES = 4,
	IDLE_FILES = 2,
	BUSY_DELETED_PERCENT = 20,
	IDLE_DELETED_PERCENT = 2,
	PROGRESS_ROWS = 1 << 16,
	ARENA_BYTES = 4096
};

/* -- rewriting ------------------------------------------------------------- */
struct rewriter {
	struct ice_scan scan;
	struct ice_writer writer;
	struct arena arena;
};

/* Returns 1 if the row is left out, because its key cannot be converted. */
static int convert_row(struct rewriter *r, struct err *e)
{
	const struct ice_layout *l = &r->scan.table->plan.layout;

	arena_clear(&r->arena);
	for (size_t i = 0; i < l->n; i++) {
		struct value *v = &r->scan.row[i];

		if (l->initial[i].state == VALUE_SET)
			*v = l->initial[i];
		if (l->stored[i].id != l->columns[i].id &&
		    ice_value_fit(&l->columns[i], v, &r->arena, e)) {
			if (!l->is_reloaded[i])
				return err_set_about(
					e, ERR_SCHEMA, NULL, l->columns[i].name,
					"the stored values of column %.100s do not fit its new type; "
					"drop the table, and Synod loads it again",
					l->columns[i].name);
			if (l->columns[i].is_key)
				return 1;
			v->state = VALUE_NULL;
		}
		if (l->columns[i].is_required && v->state != VALUE_SET)
			return err_set(
				e, ERR_CORRUPT,
				"%.300s has no value for the required column %.100s",
				r->scan.file->path, l->columns[i].name);
	}
	return 0;
}

static int rewrite_file(struct rewriter *r, struct ice_file *f, struct err *e)
{
	f->is_removed = true;
	if (f->n_deleted == f->n_rows)
		return 0;
	int rc = ice_scan_open(&r->scan, f, e);

	while (rc >= 0 && (rc = ice_scan_next_live(&r->scan, e)) > 0) {
		if ((rc = convert_row(r, e)) == 0)
			rc = ice_writer_add(&r->writer, r->scan.row, e);
		if (r->scan.next % PROGRESS_ROWS == 0)
			progress_note();
	}
	return rc;
}

/* The table's list of files grows meanwhile, so this must be another one. */
static int rewrite_files(struct ice_table *t, struct ice_file *const *list,
			 size_t n, struct err *e)
{
	struct rewriter r = {ice_scan_of_rows(t), .writer.table = t};
	int rc = 0;

	arena_init(&r.arena, ARENA_BYTES);
	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = rewrite_file(&r, list[i], e);
	ice_scan_close(&r.scan);
	arena_free(&r.arena);
	return ice_writer_end(&r.writer, rc, e);
}

int ice_compact_rewrite(struct ice_table *t, enum ice_rewrite which,
			struct err *e)
{
	struct ice_file **list =
		(struct ice_file **)mem_zero(t->files.n + 1, sizeof *list);
	size_t n = 0;

	for (size_t i = 0; i < t->files.n; i++) {
		struct ice_file *f = t->files.list[i];

		if (ice_file_is_live_data(f) &&
		    (which == ICE_REWRITE_ALL || f->has_erased_rows ||
		     (which == ICE_REWRITE_DELETED && f->n_deleted)))
			list[n++] = f;
	}
	/* In this order, one partition is complete before the next begins. */
	qsort((void *)list, n, sizeof *list, ice_files_compare);
	const int rc = rewrite_files(t, list, n, e);

	free((void *)list);
	return rc;
}

/* -- choosing -------------------------------------------------------------- */
struct compaction_step {
	struct ice_compaction *how;
	struct ice_file **chosen;
	size_t n_chosen;
	uint64_t n_bytes; /* that the step has to read so far */
};

/* The size that a file would have after a rewrite. */
static uint64_t live_bytes(const struct ice_file *f)
{
	if (f->content != ICE_DATA)
		return ice_deletes_count_live(f) * POSITION_BYTES;
	return f->n_rows ? (uint64_t)((double)f->n_bytes *
				      (double)(f->n_rows - f->n_deleted) /
				      (double)f->n_rows)
			 : 0;
}

static int compare_sizes(const void *a, const void *b)
{
	const uint64_t x = live_bytes(*(struct ice_file *const *)a);
	const uint64_t y = live_bytes(*(struct ice_file *const *)b);

	return (x > y) - (x < y);
}

/* The first file of a step may exceed its size, except in a small step. */
static bool has_room(struct compaction_step *s, uint64_t n_bytes,
		     size_t n_files)
{
	const uint64_t total = s->n_bytes + n_bytes;

	if (s->how->is_small && total > SMALL_STEP_BYTES) {
		s->how->has_postponed = true;
		return false;
	}
	return s->n_chosen + n_files <= STEP_FILES &&
	       (total <= STEP_BYTES || s->n_chosen + n_files == 1);
}

static void choose(struct compaction_step *s, struct ice_file *f)
{
	s->chosen[s->n_chosen++] = f;
	s->n_bytes += live_bytes(f);
}

/* A delete file is wasteful once most of its data files are gone. */
static bool is_wasteful(const struct ice_compaction *how,
			const struct ice_file *f)
{
	if (f->content != ICE_DATA)
		return 2 * ice_deletes_count_live(f) < f->n_rows;
	return f->n_deleted &&
	       100 * f->n_deleted >=
		       f->n_rows * (how->is_idle ? IDLE_DELETED_PERCENT
						 : BUSY_DELETED_PERCENT);
}

/* Chooses among the files of one partition, and sorts them by size. */
static void choose_in_partition(struct compaction_step *s,
				struct ice_file **list, size_t n)
{
	size_t n_merged = 0;
	uint64_t sum = 0;

	qsort((void *)list, n, sizeof *list, compare_sizes);
	for (size_t i = 0; i < n && live_bytes(list[i]) < SMALL_BYTES; i++) {
		const uint64_t size = live_bytes(list[i]);
		const bool is_due = size < TINY_BYTES || size <= 2 * sum;

		sum += size;
		if (is_due && has_room(s, sum, i + 1))
			n_merged = i + 1;
	}
	/* Where only a few files fit into a step, they are enough. */
	if (n_merged <
	    (s->how->is_idle || sum > STEP_BYTES ? IDLE_FILES : BUSY_FILES))
		n_merged = 0;
	for (size_t i = 0; i < n; i++)
		if (i < n_merged || (is_wasteful(s->how, list[i]) &&
				     has_room(s, live_bytes(list[i]), 1)))
			choose(s, list[i]);
}

static void choose_files(struct compaction_step *s,
			 const struct ice_files *files,
			 enum ice_content content)
{
	struct ice_file **list =
		(struct ice_file **)mem_zero(files->n + 1, sizeof *list);
	size_t n = 0;

	s->n_chosen = 0;
	s->n_bytes = 0;
	for (size_t i = 0; i < files->n; i++)
		if (files->list[i]->content == content &&
		    !files->list[i]->is_removed)
			list[n++] = files->list[i];
	qsort((void *)list, n, sizeof *list, ice_files_compare);
	for (size_t from = 0, to = 0; from < n; from = to) {
		while (to < n &&
		       ice_files_share_partition(list[from], list[to]))
			to++;
		choose_in_partition(s, list + from, to - from);
	}
	free((void *)list);
}

int ice_compact_step(struct ice_table *t, struct ice_compaction *how,
		     struct err *e)
{
	struct ice_file *chosen[STEP_FILES];
	struct compaction_step s = {.how = how, .chosen = chosen};
	int rc = ice_deletes_load(t, e);

	if (rc)
		return rc;
	choose_files(&s, &t->files, ICE_DATA);
	bool has_work = s.n_chosen > 0;

	if ((rc = rewrite_files(t, chosen, s.n_chosen, e)))
		return rc;
	choose_files(&s, &t->files, ICE_POSITION_DELETES);
	has_work |= s.n_chosen > 0;
	for (size_t i = 0; rc == 0 && i < s.n_chosen; i++)
		rc = ice_deletes_restage(t, chosen[i], e);
	if (rc == 0 && has_work)
		rc = ice_commit_snapshot(t, true, e);
	return rc ? rc : has_work;
}
