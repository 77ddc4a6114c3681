#include "connectors/iceberg/deletes.h"

#include <stdlib.h>

#include "connectors/iceberg/scan.h"
#include "connectors/iceberg/writer.h"

enum { WORD_BITS = 64 };

static size_t count_words(const struct ice_file *f)
{
	return (size_t)(f->n_rows / WORD_BITS + 1);
}

static void set_bit(uint64_t **bits, const struct ice_file *f, uint64_t row)
{
	if (!*bits)
		*bits = mem_zero(count_words(f), sizeof **bits);
	(*bits)[row / WORD_BITS] |= UINT64_C(1) << row % WORD_BITS;
}

static void mark_deleted(struct ice_file *f, uint64_t row)
{
	f->n_deleted += !ice_file_is_deleted(f, row);
	set_bit(&f->deleted, f, row);
}

void ice_deletes_stage(struct ice_file *f, uint64_t row)
{
	mark_deleted(f, row);
	set_bit(&f->staged, f, row);
}

static void add_reference(struct ice_file *deletes, struct ice_file *data)
{
	const size_t n = deletes->n_references;

	if (n == 0 || deletes->references[n - 1].file != data) {
		deletes->references =
			mem_grow(deletes->references,
				 (n + 1) * sizeof *deletes->references);
		deletes->references[deletes->n_references++] =
			(struct ice_reference){.file = data};
	}
	deletes->references[deletes->n_references - 1].n_rows++;
}

uint64_t ice_deletes_count_live(const struct ice_file *deletes)
{
	uint64_t n = 0;

	for (size_t i = 0; i < deletes->n_references; i++)
		if (!deletes->references[i].file->is_removed)
			n += deletes->references[i].n_rows;
	return n;
}

/* -- reading --------------------------------------------------------------- */
/* Returns the data file to which the positions with this path apply, or NULL.
 */
static struct ice_file *find_data_file(const struct ice_files *files,
				       const struct ice_file *deletes,
				       struct bytes path)
{
	for (size_t i = 0; i < files->n; i++) {
		struct ice_file *f = files->list[i];

		if (ice_file_is_live_data(f) &&
		    f->sequence <= deletes->sequence &&
		    bytes_compare(bytes_of_text(f->path), path) == 0)
			return f;
	}
	return NULL;
}

static int read_positions(struct ice_table *t, struct ice_file *deletes,
			  void (*take)(struct ice_file *f, uint64_t row),
			  struct err *e)
{
	struct ice_scan s = {t, .columns = ice_delete_columns,
			     .n = ICE_DELETE__COLUMNS};
	struct ice_file *data = NULL;
	struct value_buf path = {0};
	int rc = ice_scan_open(&s, deletes, e);

	deletes->n_references = 0;
	while (rc >= 0 && (rc = ice_scan_next_live(&s, e)) > 0) {
		const struct value *name = &s.row[ICE_DELETE_PATH];
		const struct value *position = &s.row[ICE_DELETE_POSITION];

		if (name->state != VALUE_SET || position->state != VALUE_SET) {
			rc = err_set(e, ERR_CORRUPT,
				     "%.300s is not a position delete file",
				     deletes->path);
			break;
		}
		if (bytes_compare(value_buf_view(&path), name->bytes) != 0) {
			value_buf_set(&path, name->bytes);
			data = find_data_file(&t->files, deletes, name->bytes);
		}
		if (!data || position->u64 >= data->n_rows)
			continue;
		take(data, position->u64);
		add_reference(deletes, data);
	}
	ice_scan_close(&s);
	value_buf_free(&path);
	deletes->is_loaded = rc == 0;
	return rc;
}

int ice_deletes_load(struct ice_table *t, struct err *e)
{
	int rc = t->staged_id ? 0 : ice_files_load(t, e);

	for (size_t i = 0; rc == 0 && i < t->files.n; i++) {
		struct ice_file *f = t->files.list[i];

		if (f->content != ICE_DATA && !f->is_loaded && !f->is_removed)
			rc = read_positions(t, f, mark_deleted, e);
	}
	return rc;
}

int ice_deletes_stage_null_keys(struct ice_table *t,
				const struct ice_binding *b, struct err *e)
{
	struct ice_scan scan = ice_scan_of_keys(t, b);
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < t->files.n; i++) {
		struct ice_file *f = t->files.list[i];

		if (!ice_file_is_live_data(f))
			continue;
		rc = ice_scan_open(&scan, f, e);
		while (rc == 0 && (rc = ice_scan_next_live(&scan, e)) > 0) {
			if (ice_scan_lacks_key(&scan, b))
				ice_deletes_stage(f, scan.next - 1);
			rc = 0;
		}
	}
	ice_scan_close(&scan);
	return rc;
}

int ice_deletes_restage(struct ice_table *t, struct ice_file *deletes,
			struct err *e)
{
	deletes->is_removed = true;
	return read_positions(t, deletes, ice_deletes_stage, e);
}

/* -- writing --------------------------------------------------------------- */
static void add_positions(struct parquet *p, struct ice_file *deletes,
			  struct ice_file *data)
{
	struct value row[ICE_DELETE__COLUMNS] = {
		{VALUE_SET, VALUE_TEXT, .bytes = bytes_of_text(data->path)},
		{VALUE_SET, VALUE_INT64, .i64 = 0}};

	for (size_t i = 0; i < count_words(data); i++)
		for (uint64_t word = data->staged[i]; word; word &= word - 1) {
			row[ICE_DELETE_POSITION].u64 =
				i * WORD_BITS + (unsigned)__builtin_ctzll(word);
			parquet_add(p, row);
			add_reference(deletes, data);
		}
	free(data->staged);
	data->staged = NULL;
}

/* Writes one delete file for the first data files of the list, and sets
 * *n_written to their number. */
static int write_file(struct ice_table *t, struct ice_file *const *list,
		      size_t n, size_t *n_written, struct err *e)
{
	struct parquet *p =
		parquet_new(ice_delete_columns, ICE_DELETE__COLUMNS);
	struct ice_file *f = mem_zero(1, sizeof *f);
	size_t i = 0;

	f->content = ICE_POSITION_DELETES;
	f->spec_id = list[0]->spec_id;
	f->is_loaded = true;
	value_buf_set(&f->partition, value_buf_view(&list[0]->partition));
	for (; i < n && ice_files_share_partition(f, list[i]) &&
	       parquet_bytes(p) < ICE_WRITER_BYTES;
	     i++)
		add_positions(p, f, list[i]);
	*n_written = i;
	return ice_writer_store(t, p, f, e);
}

int ice_deletes_write(struct ice_table *t, struct err *e)
{
	struct ice_files *files = &t->files;
	struct ice_file **list =
		(struct ice_file **)mem_zero(files->n + 1, sizeof *list);
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < files->n; i++) {
		struct ice_file *f = files->list[i];

		f->is_removed |= f->staged && f->n_deleted == f->n_rows;
		if (f->staged && !f->is_removed)
			list[n++] = f;
	}
	for (size_t i = 0; i < files->n; i++)
		files->list[i]->is_removed |=
			files->list[i]->is_loaded &&
			ice_deletes_count_live(files->list[i]) == 0;
	qsort((void *)list, n, sizeof *list, ice_files_compare);
	for (size_t at = 0, n_written = 0; rc == 0 && at < n; at += n_written)
		rc = write_file(t, list + at, n - at, &n_written, e);
	free((void *)list);
	return rc;
}
