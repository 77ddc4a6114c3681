#include <stdlib.h>

#include "connectors/common/event/put.h"
#include "connectors/iceberg/container.h"
#include "connectors/iceberg/manifest.h"

/* More rows than any engine writes into a file. It bounds the bitmaps. */
#define FILE_ROWS_MAX (INT64_C(1) << 32)

struct manifest_reader {
	struct ice_table *table;
	struct ice_manifest *manifest;
	const struct ice_manifest_sink *manifests;
	const struct ice_file_sink *files;
};

static int64_t number_in(const struct ice_datum *record, const char *name)
{
	return ice_datum_field(record, name)->number;
}

static int64_t number_or(const struct ice_datum *record, const char *name,
			 int64_t fallback)
{
	const struct ice_datum *d = ice_datum_field(record, name);

	return ice_datum_is_null(d) ? fallback : d->number;
}

static char *copy_text(const struct ice_datum *record, const char *name)
{
	const struct bytes b = ice_datum_field(record, name)->bytes;
	char *text = mem_zero(b.len + 1, 1);

	if (b.len)
		memcpy(text, b.data, b.len);
	return text;
}

/* Appends the branch of a union with null, and says if a value must follow. */
static bool put_branch(struct value_buf *out, const struct ice_datum *d)
{
	value_buf_zigzag(out, !ice_datum_is_null(d));
	return !ice_datum_is_null(d);
}

static void put_optional(struct value_buf *out, const struct ice_datum *d)
{
	if (put_branch(out, d))
		put_bytes(out, d->encoded);
}

static void put_optional_array(struct value_buf *out, const struct ice_datum *d,
			       void (*put_item)(struct value_buf *out,
						const struct ice_datum *item))
{
	if (!put_branch(out, d))
		return;
	if (d->n)
		value_buf_zigzag(out, (int64_t)d->n);
	for (size_t i = 0; i < d->n; i++)
		put_item(out, &d->items[i]);
	put_char(out, 0);
}

static int read_container(struct ice_table *t, const char *location,
			  uint64_t n_bytes, const struct ice_record_sink *sink,
			  struct err *e)
{
	struct ice_storage *storage = t->session->storage;
	struct value_buf file = {0};
	int rc = n_bytes > STORE_GET_BYTES_MAX && n_bytes <= INT32_MAX
			 ? ice_storage_read(storage, location,
					    (struct store_range){0, n_bytes},
					    &file, e)
			 : ice_storage_get(storage, location, &file, e);

	if (rc == 0 && (rc = ice_container_read(value_buf_view(&file), sink,
						e)) == ERR_CORRUPT)
		err_wrap(e, location);
	value_buf_free(&file);
	return rc;
}

/* -- manifest lists -------------------------------------------------------- */
static void put_summary(struct value_buf *out, const struct ice_datum *summary)
{
	put_char(out, (char)number_in(summary, "contains_null"));
	put_optional(out, ice_datum_field(summary, "contains_nan"));
	put_optional(out, ice_datum_field(summary, "lower_bound"));
	put_optional(out, ice_datum_field(summary, "upper_bound"));
}

/* Older versions of Iceberg's library have other names for the counts of files.
 * If a count is unknown, 1 keeps readers from skipping the manifest. */
static void put_counts(struct value_buf *out, const struct ice_datum *record)
{
	static const char *const names[][2] = {
		{"added_files_count", "added_data_files_count"},
		{"existing_files_count", "existing_data_files_count"},
		{"deleted_files_count", "deleted_data_files_count"},
		{"added_rows_count", ""},
		{"existing_rows_count", ""},
		{"deleted_rows_count", ""}};

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		value_buf_zigzag(out,
				 number_or(record, names[i][0],
					   number_or(record, names[i][1], 1)));
}

static int take_list_entry(void *ctx, const struct ice_datum *record,
			   struct err *e)
{
	const struct manifest_reader *r = ctx;
	struct ice_manifest *m = mem_zero(1, sizeof *m);
	struct value_buf *out = &m->record;

	m->path = copy_text(record, "manifest_path");
	m->n_bytes = (uint64_t)number_in(record, "manifest_length");
	m->spec_id = number_in(record, "partition_spec_id");
	m->content =
		number_in(record, "content") ? ICE_POSITION_DELETES : ICE_DATA;
	m->sequence = number_in(record, "sequence_number");
	m->snapshot_id = number_in(record, "added_snapshot_id");
	ice_avro_put_bytes(out, bytes_of_text(m->path));
	value_buf_zigzag(out, (int64_t)m->n_bytes);
	value_buf_zigzag(out, m->spec_id);
	value_buf_zigzag(out, m->content);
	value_buf_zigzag(out, m->sequence);
	value_buf_zigzag(out, number_in(record, "min_sequence_number"));
	value_buf_zigzag(out, m->snapshot_id);
	put_counts(out, record);
	put_optional_array(out, ice_datum_field(record, "partitions"),
			   put_summary);
	return r->manifests->take(r->manifests->ctx, m, e);
}

int ice_manifest_list_read(struct ice_table *t, const char *location,
			   const struct ice_manifest_sink *sink, struct err *e)
{
	struct manifest_reader r = {t, .manifests = sink};

	return read_container(t, location, 0,
			      &(struct ice_record_sink){&r, take_list_entry},
			      e);
}

/* -- manifests ------------------------------------------------------------- */
static void put_count(struct value_buf *out, const struct ice_datum *pair)
{
	value_buf_zigzag(out, number_in(pair, "key"));
	value_buf_zigzag(out, number_in(pair, "value"));
}

static void put_bound(struct value_buf *out, const struct ice_datum *pair)
{
	value_buf_zigzag(out, number_in(pair, "key"));
	ice_avro_put_bytes(out, ice_datum_field(pair, "value")->bytes);
}

static void put_offset(struct value_buf *out, const struct ice_datum *offset)
{
	value_buf_zigzag(out, offset->number);
}

static void copy_metrics(struct ice_file *f, const struct ice_datum *file)
{
	static const char *const counts[] = {"column_sizes", "value_counts",
					     "null_value_counts",
					     "nan_value_counts"};
	struct value_buf *out = &f->metrics;

	for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
		put_optional_array(out, ice_datum_field(file, counts[i]),
				   put_count);
	f->bounds_at = out->len;
	put_optional_array(out, ice_datum_field(file, "lower_bounds"),
			   put_bound);
	put_optional_array(out, ice_datum_field(file, "upper_bounds"),
			   put_bound);
	put_char(out, 0); /* key_metadata */
	put_optional_array(out, ice_datum_field(file, "split_offsets"),
			   put_offset);
	put_char(out, 0); /* equality_ids */
	put_optional(out, ice_datum_field(file, "sort_order_id"));
}

static const char *find_obstacle(const struct manifest_reader *r,
				 const struct ice_datum *file)
{
	const struct ice_spec *spec =
		ice_table_spec(r->table, r->manifest->spec_id);
	const struct bytes format = ice_datum_field(file, "file_format")->bytes;
	const int64_t n_rows = number_in(file, "record_count");

	if (number_in(file, "content") > ICE_POSITION_DELETES)
		return "equality deletes";
	if (bytes_compare(format, bytes_of_text("PARQUET")) &&
	    bytes_compare(format, bytes_of_text("parquet")))
		return "files in another format than Parquet";
	if (!ice_datum_is_null(ice_datum_field(file, "key_metadata")))
		return "encrypted files";
	if (!spec || spec->n != ice_datum_field(file, "partition")->n ||
	    number_in(file, "content") != r->manifest->content || n_rows < 0 ||
	    n_rows > FILE_ROWS_MAX)
		return "a manifest that contradicts its metadata";
	return NULL;
}

/* An entry inherits from its manifest what it leaves out. */
static int take_entry(void *ctx, const struct ice_datum *entry, struct err *e)
{
	const struct manifest_reader *r = ctx;
	struct ice_manifest *m = r->manifest;
	const struct ice_datum *file = ice_datum_field(entry, "data_file");
	const struct ice_datum *tuple = ice_datum_field(file, "partition");

	if (number_in(entry, "status") == ICE_DELETED)
		return 0;
	const char *obstacle = find_obstacle(r, file);

	if (obstacle)
		return err_set(
			e, ERR_SCHEMA,
			"it has %s, which Synod cannot use; "
			"rewrite its data as Parquet without delete files, "
			"or drop it so that Synod loads it again",
			obstacle);
	struct ice_file *f = mem_zero(1, sizeof *f);

	f->path = copy_text(file, "file_path");
	f->content = m->content;
	f->spec_id = m->spec_id;
	f->n_rows = (uint64_t)number_in(file, "record_count");
	f->n_bytes = (uint64_t)number_in(file, "file_size_in_bytes");
	f->snapshot_id = number_or(entry, "snapshot_id", m->snapshot_id);
	f->sequence = number_or(entry, "sequence_number", m->sequence);
	f->file_sequence =
		number_or(entry, "file_sequence_number", m->sequence);
	f->manifest = m;
	for (size_t i = 0; i < tuple->n; i++)
		put_optional(&f->partition, &tuple->items[i]);
	copy_metrics(f, file);
	return r->files->take(r->files->ctx, f, e);
}

int ice_manifest_read(struct ice_table *t, struct ice_manifest *m,
		      const struct ice_file_sink *sink, struct err *e)
{
	struct manifest_reader r = {t, m, .files = sink};

	return read_container(t, m->path, m->n_bytes,
			      &(struct ice_record_sink){&r, take_entry}, e);
}

static int take_path(void *ctx, const struct ice_datum *entry, struct err *e)
{
	const struct ice_datum *file = ice_datum_field(entry, "data_file");

	if (number_in(entry, "status") != ICE_DELETED)
		map_put(ctx, ice_datum_field(file, "file_path")->bytes,
			bytes_of_text(""));
	return 0;
}

int ice_manifest_read_paths(struct ice_table *t, const char *location,
			    struct map *out, struct err *e)
{
	return read_container(t, location, 0,
			      &(struct ice_record_sink){out, take_path}, e);
}

/* -- bounds ---------------------------------------------------------------- */
/* Reads one map of bounds, which has at most one block. */
static struct bytes find_bound(struct value_reader *in, int32_t column_id)
{
	struct bytes found = {0};
	int64_t n = value_read_zigzag(in) ? value_read_zigzag(in) : 0;

	if (n == 0)
		return found;
	while (n--) {
		const int64_t id = value_read_zigzag(in);
		const size_t len = (size_t)value_read_zigzag(in);

		if (id == column_id)
			found = (struct bytes){in->at, len};
		in->at += len;
	}
	(void)value_read_zigzag(in);
	return found;
}

struct ice_bounds ice_file_bounds(const struct ice_file *f, int32_t column_id)
{
	struct value_reader in = value_reader((struct bytes){
		f->metrics.data + f->bounds_at, f->metrics.len - f->bounds_at});
	struct ice_bounds bounds = {.lower = find_bound(&in, column_id)};

	bounds.upper = find_bound(&in, column_id);
	return bounds;
}
