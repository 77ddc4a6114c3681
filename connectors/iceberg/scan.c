#include "connectors/iceberg/scan.h"

#include <stdlib.h>

struct ice_scan ice_scan_of_rows(struct ice_table *t)
{
	return (struct ice_scan){.table = t,
				 .columns = t->plan.layout.stored,
				 .n = t->plan.layout.n};
}

struct ice_scan ice_scan_of_keys(struct ice_table *t,
				 const struct ice_binding *b)
{
	return (struct ice_scan){
		.table = t, .columns = b->key_columns, .n = b->n_keys};
}

static int read_range(void *ctx, uint64_t offset, size_t len,
		      struct value_buf *out, struct err *e)
{
	const struct ice_scan *s = ctx;

	return ice_storage_read(s->table->session->storage, s->file->path,
				(struct store_range){offset, len}, out, e);
}

static int name_file(const struct ice_scan *s, int rc, struct err *e)
{
	return rc == ERR_CORRUPT || rc == ERR_FORMAT
		       ? err_wrap(e, s->file->path)
		       : rc;
}

void ice_scan_close(struct ice_scan *s)
{
	parquet_reader_close(s->reader);
	free(s->row);
	*s = (struct ice_scan){s->table, .columns = s->columns, .n = s->n};
}

int ice_scan_open(struct ice_scan *s, const struct ice_file *f, struct err *e)
{
	const struct parquet_input input = {s, f->n_bytes, read_range};

	ice_scan_close(s);
	s->file = f;
	s->row = mem_zero(s->n, sizeof *s->row);
	int rc = parquet_reader_open(&input, s->columns, s->n, &s->reader, e);

	if (rc == 0 && parquet_reader_rows(s->reader) != f->n_rows)
		rc = err_set(
			e, ERR_CORRUPT,
			"it has another number of rows than its manifest says");
	/* By name, a renamed column would lose its values in a compaction. */
	if (rc == 0 && !parquet_reader_has_ids(s->reader))
		rc = err_set(
			e, ERR_FORMAT,
			"it has no field IDs; "
			"rewrite the table's files, for example with Spark's rewrite_data_files and rewrite-all");
	if ((rc = name_file(s, rc, e)))
		ice_scan_close(s);
	return rc;
}

int ice_scan_read(struct ice_scan *s, const struct ice_file *f, uint64_t row,
		  struct err *e)
{
	int rc = s->file == f ? 0 : ice_scan_open(s, f, e);

	if (rc || row + 1 == s->next)
		return rc;
	if (row != s->next)
		parquet_reader_seek(s->reader, row);
	rc = parquet_reader_next(s->reader, s->row, e);
	if (rc == 0)
		rc = err_set(e, ERR_CORRUPT, "it ends before its last row");
	if (rc < 0)
		return name_file(s, rc, e);
	s->next = row + 1;
	for (size_t i = 0; i < s->n; i++)
		if (s->row[i].state == VALUE_ABSENT)
			s->row[i].state = VALUE_NULL;
	return 0;
}

int ice_scan_next_live(struct ice_scan *s, struct err *e)
{
	uint64_t row = s->next;

	while (row < s->file->n_rows && ice_file_is_deleted(s->file, row))
		row++;
	if (row == s->file->n_rows)
		return 0;
	const int rc = ice_scan_read(s, s->file, row, e);

	return rc ? rc : 1;
}

bool ice_scan_lacks_key(const struct ice_scan *s, const struct ice_binding *b)
{
	for (size_t i = 0; i < s->n; i++)
		if (s->row[i].state != VALUE_SET &&
		    !ice_null_is_zero_date(b->of, b->fields[b->keys[i]]))
			return true;
	return false;
}
