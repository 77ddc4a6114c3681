/* The names and IDs of the Avro fields are those of the Iceberg table
 * specification, version 2. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/iceberg/bytes.h"
#include "connectors/iceberg/container.h"
#include "connectors/iceberg/manifest.h"

enum {
	/* A new manifest absorbs the smaller ones, up to this many files, and
	 * always those with fewer than ABSORBED_FILES. So their number stays
	 * small, and an entry is rarely written again. */
	MANIFEST_FILES = 1024,
	ABSORBED_FILES = 32,
	NUMBER_BYTES = 24
};

/* clang-format off */
#define FIELD(name, id, type) \
	"{\"name\":\"" name "\",\"field-id\":" #id ",\"type\":" type "}"
#define OPTIONAL(name, id, type) \
	"{\"name\":\"" name "\",\"field-id\":" #id ",\"default\":null," \
	"\"type\":[\"null\"," type "]}"
#define RECORD(name, fields) \
	"{\"type\":\"record\",\"name\":\"" name "\",\"fields\":[" fields "]}"
#define LIST(id, type) \
	"{\"type\":\"array\",\"element-id\":" #id ",\"items\":" type "}"
#define MAP(key_id, value_id, type) \
	"{\"type\":\"array\",\"logicalType\":\"map\",\"items\":" \
	RECORD("k" #key_id "_v" #value_id, \
	       FIELD("key", key_id, INT) "," FIELD("value", value_id, type)) "}"
#define BOOLEAN "\"boolean\""
#define INT "\"int\""
#define LONG "\"long\""
#define STRING "\"string\""
#define BYTES "\"bytes\""

static const char list_schema[] = RECORD("manifest_file",
	FIELD("manifest_path", 500, STRING) ","
	FIELD("manifest_length", 501, LONG) ","
	FIELD("partition_spec_id", 502, INT) ","
	FIELD("content", 517, INT) ","
	FIELD("sequence_number", 515, LONG) ","
	FIELD("min_sequence_number", 516, LONG) ","
	FIELD("added_snapshot_id", 503, LONG) ","
	FIELD("added_files_count", 504, INT) ","
	FIELD("existing_files_count", 505, INT) ","
	FIELD("deleted_files_count", 506, INT) ","
	FIELD("added_rows_count", 512, LONG) ","
	FIELD("existing_rows_count", 513, LONG) ","
	FIELD("deleted_rows_count", 514, LONG) ","
	OPTIONAL("partitions", 507, LIST(508, RECORD("r508",
		FIELD("contains_null", 509, BOOLEAN) ","
		OPTIONAL("contains_nan", 518, BOOLEAN) ","
		OPTIONAL("lower_bound", 510, BYTES) ","
		OPTIONAL("upper_bound", 511, BYTES)))));

/* The fields of the partition take the place of the %s. */
#define ENTRY_SCHEMA RECORD("manifest_entry", \
	FIELD("status", 0, INT) "," \
	OPTIONAL("snapshot_id", 1, LONG) "," \
	OPTIONAL("sequence_number", 3, LONG) "," \
	OPTIONAL("file_sequence_number", 4, LONG) "," \
	FIELD("data_file", 2, RECORD("r2", \
		FIELD("content", 134, INT) "," \
		FIELD("file_path", 100, STRING) "," \
		FIELD("file_format", 101, STRING) "," \
		FIELD("partition", 102, RECORD("r102", "%s")) "," \
		FIELD("record_count", 103, LONG) "," \
		FIELD("file_size_in_bytes", 104, LONG) "," \
		OPTIONAL("column_sizes", 108, MAP(117, 118, LONG)) "," \
		OPTIONAL("value_counts", 109, MAP(119, 120, LONG)) "," \
		OPTIONAL("null_value_counts", 110, MAP(121, 122, LONG)) "," \
		OPTIONAL("nan_value_counts", 137, MAP(138, 139, LONG)) "," \
		OPTIONAL("lower_bounds", 125, MAP(126, 127, BYTES)) "," \
		OPTIONAL("upper_bounds", 128, MAP(129, 130, BYTES)) "," \
		OPTIONAL("key_metadata", 131, BYTES) "," \
		OPTIONAL("split_offsets", 132, LIST(133, LONG)) "," \
		OPTIONAL("equality_ids", 135, LIST(136, INT)) "," \
		OPTIONAL("sort_order_id", 140, INT))))
/* clang-format on */

/* The optional fields of data_file, which ice_file.metrics has in this order.
 */
enum file_metric {
	METRIC_SIZES,
	METRIC_VALUES,
	METRIC_NULLS,
	METRIC_NANS,
	METRIC_LOWER,
	METRIC_UPPER,
	METRIC_MAPS, /* the number of those; Synod leaves the others null */
	METRIC_FIELDS = METRIC_MAPS + 4
};

/* -- metrics --------------------------------------------------------------- */
/* Appends the value that a map has for a column. False: it has none. */
static bool put_metric(struct value_buf *out, enum file_metric metric,
		       const struct parquet_stats *s, size_t n_rows)
{
	const uint64_t counts[] = {s->n_bytes, n_rows, s->n_nulls, s->n_nans};
	const struct bytes bound = metric == METRIC_LOWER ? s->lower : s->upper;

	if (metric < METRIC_LOWER)
		value_buf_zigzag(out, (int64_t)counts[metric]);
	else if (bound.data)
		ice_avro_put_bytes(out, bound);
	return metric < METRIC_LOWER || bound.data;
}

void ice_file_set_metrics(struct ice_file *f, const struct parquet *p,
			  const struct warehouse_column *columns, size_t n)
{
	struct value_buf pairs = {0};

	for (enum file_metric metric = 0; metric < METRIC_MAPS; metric++) {
		int64_t n_pairs = 0;

		pairs.len = 0;
		for (size_t i = 0; i < n; i++) {
			const struct parquet_stats s = parquet_stats(p, i);
			const size_t len = pairs.len;

			if (metric == METRIC_NANS &&
			    columns[i].type != VALUE_F32 &&
			    columns[i].type != VALUE_F64)
				continue;
			value_buf_zigzag(&pairs, columns[i].id);
			if (put_metric(&pairs, metric, &s, parquet_rows(p)))
				n_pairs++;
			else
				pairs.len = len;
		}
		if (metric == METRIC_LOWER)
			f->bounds_at = f->metrics.len;
		value_buf_zigzag(&f->metrics, 1);
		if (n_pairs)
			value_buf_zigzag(&f->metrics, n_pairs);
		put_bytes(&f->metrics, value_buf_view(&pairs));
		put_char(&f->metrics, 0);
	}
	for (int i = METRIC_MAPS; i < METRIC_FIELDS; i++)
		put_char(&f->metrics, 0);
	value_buf_free(&pairs);
}

/* -- partitions ------------------------------------------------------------ */
static const char *avro_type(const struct warehouse_column *c)
{
	switch (c->type) {
	case VALUE_BOOL:
		return BOOLEAN;
	case VALUE_TEXT:
		return STRING;
	case VALUE_DATE:
		return "{\"type\":\"int\",\"logicalType\":\"date\"}";
	case VALUE_DATETIME:
		return "{\"type\":\"long\",\"logicalType\":\"timestamp-micros\",\"adjust-to-utc\":false}";
	case VALUE_TIMESTAMP:
		return "{\"type\":\"long\",\"logicalType\":\"timestamp-micros\",\"adjust-to-utc\":true}";
	default:
		return c->max ? INT : LONG;
	}
}

static bool is_avro_name(const char *name)
{
	size_t len = 0;

	while (isalnum((unsigned char)name[len]) || name[len] == '_')
		len++;
	return len && !name[len] && !isdigit((unsigned char)name[0]);
}

/* The caller frees it. Readers find a field by its ID, whatever its name. */
static char *entry_schema(const struct ice_spec *spec)
{
	struct value_buf fields = {0};

	for (size_t i = 0; i < spec->n; i++) {
		const struct ice_partition_field *f = &spec->fields[i];

		put_raw(&fields, i ? ",{\"name\":\"" : "{\"name\":\"");
		if (is_avro_name(f->result.name)) {
			put_raw(&fields, f->result.name);
		} else {
			put_char(&fields, '_');
			put_i64(&fields, f->id);
		}
		put_raw(&fields, "\",\"default\":null,\"field-id\":");
		put_i64(&fields, f->id);
		put_raw(&fields, ",\"type\":[\"null\",");
		put_raw(&fields, avro_type(&f->result));
		put_raw(&fields, "]}");
	}
	put_char(&fields, 0);
	const size_t cap = sizeof ENTRY_SCHEMA + fields.len;
	char *schema = mem_alloc(cap);

	snprintf(schema, cap, ENTRY_SCHEMA, (const char *)fields.data);
	value_buf_free(&fields);
	return schema;
}

static void put_summary_bound(struct value_buf *out, const struct value *v,
			      const struct warehouse_column *c)
{
	const bool is_narrow = c->max || c->type == VALUE_DATE;
	uint8_t number[sizeof(uint64_t)];

	value_buf_zigzag(out, v->state == VALUE_SET);
	if (v->state != VALUE_SET)
		return;
	ice_store_little_endian(number, v->u64);
	ice_avro_put_bytes(
		out, v->type == VALUE_TEXT
			     ? v->bytes
			     : (struct bytes){number, c->type == VALUE_BOOL ? 1
						      : is_narrow           ? 4
								  : 8});
}

/* Appends the range of one partition field among the files. */
static void put_summary(struct value_buf *out, const struct ice_spec *spec,
			size_t field, struct ice_file *const *files, size_t n)
{
	struct value lower = {0}, upper = {0};
	bool has_null = false;

	for (size_t i = 0; i < n; i++) {
		struct value_reader in =
			value_reader(value_buf_view(&files[i]->partition));
		struct value v = {0};

		for (size_t j = 0; j <= field; j++)
			v = ice_partition_next(&spec->fields[j], &in);
		has_null |= v.state != VALUE_SET;
		if (v.state != VALUE_SET)
			continue;
		if (lower.state != VALUE_SET || value_compare(&v, &lower) < 0)
			lower = v;
		if (upper.state != VALUE_SET || value_compare(&v, &upper) > 0)
			upper = v;
	}
	put_char(out, (char)has_null);
	value_buf_zigzag(out, 1);
	put_char(out, 0); /* No partition value is NaN. */
	put_summary_bound(out, &lower, &spec->fields[field].result);
	put_summary_bound(out, &upper, &spec->fields[field].result);
}

/* -- manifests ------------------------------------------------------------- */
/* The files of a new manifest, which share their content and spec. */
struct manifest_draft {
	struct ice_table *table;
	const struct ice_spec *spec;
	enum ice_content content;
	struct ice_file **files;
	size_t n;
	int64_t n_files[ICE__STATUSES], n_rows[ICE__STATUSES];
	int64_t min_sequence;
};

static void put_optional_long(struct value_buf *out, int64_t n)
{
	value_buf_zigzag(out, 1);
	value_buf_zigzag(out, n);
}

/* The entry of a removed file has no metrics, because its bounds could show
 * erased values. */
static void put_entry(struct value_buf *out, struct manifest_draft *d,
		      struct ice_file *f)
{
	const enum ice_entry_status status = f->is_removed ? ICE_DELETED
					     : f->manifest ? ICE_EXISTING
							   : ICE_ADDED;

	if (status != ICE_EXISTING)
		f->snapshot_id = d->table->staged_id;
	if (status == ICE_ADDED)
		f->sequence = f->file_sequence =
			d->table->metadata.last_sequence + 1;
	if (status != ICE_DELETED && f->sequence < d->min_sequence)
		d->min_sequence = f->sequence;
	d->n_files[status]++;
	d->n_rows[status] += (int64_t)f->n_rows;
	value_buf_zigzag(out, status);
	put_optional_long(out, f->snapshot_id);
	put_optional_long(out, f->sequence);
	put_optional_long(out, f->file_sequence);
	value_buf_zigzag(out, f->content);
	ice_avro_put_bytes(out, bytes_of_text(f->path));
	ice_avro_put_bytes(out, bytes_of_text("PARQUET"));
	put_bytes(out, value_buf_view(&f->partition));
	value_buf_zigzag(out, (int64_t)f->n_rows);
	value_buf_zigzag(out, (int64_t)f->n_bytes);
	if (status == ICE_DELETED)
		memset(put_room(out, METRIC_FIELDS), 0, METRIC_FIELDS);
	else
		put_bytes(out, value_buf_view(&f->metrics));
}

static void encode_manifest(struct manifest_draft *d, struct value_buf *out)
{
	const json_t *schema = d->table->plan.schema;
	char *avro_schema = entry_schema(d->spec);
	char *table_schema = json_dumps(schema, JSON_COMPACT);
	char schema_id[NUMBER_BYTES], spec_id[NUMBER_BYTES];
	struct value_buf records = {0};

	snprintf(schema_id, sizeof schema_id, "%" PRId64,
		 ice_json_number(schema, "schema-id"));
	snprintf(spec_id, sizeof spec_id, "%" PRId64, d->spec->id);
	for (size_t i = 0; i < d->n; i++)
		put_entry(&records, d, d->files[i]);
	ice_container_write(
		(const char *const[]){
			"avro.schema", avro_schema, "schema", table_schema,
			"schema-id", schema_id, "partition-spec", d->spec->json,
			"partition-spec-id", spec_id, "format-version", "2",
			"content", d->content == ICE_DATA ? "data" : "deletes",
			NULL},
		value_buf_view(&records), d->n, out);
	value_buf_free(&records);
	free(table_schema);
	free(avro_schema);
}

static void put_list_entry(struct ice_manifest *m,
			   const struct manifest_draft *d)
{
	static const enum ice_entry_status order[] = {ICE_ADDED, ICE_EXISTING,
						      ICE_DELETED};
	struct value_buf *out = &m->record;

	ice_avro_put_bytes(out, bytes_of_text(m->path));
	value_buf_zigzag(out, (int64_t)m->n_bytes);
	value_buf_zigzag(out, m->spec_id);
	value_buf_zigzag(out, m->content);
	value_buf_zigzag(out, m->sequence);
	value_buf_zigzag(out, d->min_sequence);
	value_buf_zigzag(out, m->snapshot_id);
	for (size_t i = 0; i < ICE__STATUSES; i++)
		value_buf_zigzag(out, d->n_files[order[i]]);
	for (size_t i = 0; i < ICE__STATUSES; i++)
		value_buf_zigzag(out, d->n_rows[order[i]]);
	value_buf_zigzag(out, 1);
	if (d->spec->n)
		value_buf_zigzag(out, (int64_t)d->spec->n);
	for (size_t i = 0; i < d->spec->n; i++)
		put_summary(out, d->spec, i, d->files, d->n);
	put_char(out, 0);
}

static int write_manifest(struct manifest_draft d, struct err *e)
{
	struct ice_table *t = d.table;
	struct ice_manifest *m = mem_zero(1, sizeof *m);
	struct value_buf file = {0};

	m->path = ice_table_new_location(t, "metadata", "avro");
	m->content = d.content;
	m->spec_id = d.spec->id;
	m->sequence = d.min_sequence = t->metadata.last_sequence + 1;
	m->snapshot_id = t->staged_id;
	encode_manifest(&d, &file);
	m->n_bytes = file.len;
	m->n_files = (size_t)(d.n_files[ICE_ADDED] + d.n_files[ICE_EXISTING]);
	put_list_entry(m, &d);
	for (size_t i = 0; i < d.n; i++)
		d.files[i]->manifest = m;
	ice_files_add_manifest(&t->files, m);
	const int rc = ice_storage_put(t->session->storage, m->path,
				       value_buf_view(&file), e);

	value_buf_free(&file);
	return rc;
}

static bool belongs_to(const struct manifest_draft *d, enum ice_content content,
		       int64_t spec_id)
{
	return content == d->content && spec_id == d->spec->id;
}

static bool is_written_again(const struct manifest_draft *d,
			     const struct ice_file *f)
{
	return belongs_to(d, f->content, f->spec_id) &&
	       (f->manifest ? f->manifest->is_replaced : !f->is_removed);
}

static void absorb_manifests(const struct manifest_draft *d, size_t n_files)
{
	const struct ice_files *files = &d->table->files;

	for (size_t i = files->n_manifests; i-- > 0;) {
		struct ice_manifest *m = files->manifests[i];

		if (m->is_replaced || !belongs_to(d, m->content, m->spec_id) ||
		    (m->n_files > ABSORBED_FILES && m->n_files > n_files) ||
		    n_files + m->n_files > MANIFEST_FILES)
			continue;
		m->is_replaced = true;
		n_files += m->n_files;
	}
}

static int write_manifests_of(struct manifest_draft d, struct err *e)
{
	const struct ice_files *files = &d.table->files;
	size_t n = 0;
	int rc = 0;

	for (size_t i = 0; i < files->n; i++)
		n += is_written_again(&d, files->list[i]);
	if (n == 0)
		return 0;
	absorb_manifests(&d, n);
	struct ice_file **all =
		(struct ice_file **)mem_zero(files->n, sizeof *all);

	n = 0;
	for (size_t i = 0; i < files->n; i++)
		if (is_written_again(&d, files->list[i]))
			all[n++] = files->list[i];
	for (size_t at = 0; rc == 0 && at < n; at += d.n) {
		d.files = all + at;
		d.n = n - at < MANIFEST_FILES ? n - at : MANIFEST_FILES;
		rc = write_manifest(d, e);
	}
	free((void *)all);
	return rc;
}

/* -- manifest lists -------------------------------------------------------- */
static int write_list(struct ice_table *t, const char *location, struct err *e)
{
	char id[NUMBER_BYTES], sequence[NUMBER_BYTES];
	char parent[NUMBER_BYTES] = "null";
	struct value_buf records = {0}, file = {0};
	size_t n = 0;

	snprintf(id, sizeof id, "%" PRId64, t->staged_id);
	snprintf(sequence, sizeof sequence, "%" PRId64,
		 t->metadata.last_sequence + 1);
	if (t->metadata.current)
		snprintf(parent, sizeof parent, "%" PRId64,
			 t->metadata.current->id);
	for (size_t i = t->files.n_manifests; i-- > 0;) {
		const struct ice_manifest *m = t->files.manifests[i];

		if (m->is_replaced)
			continue;
		put_bytes(&records, value_buf_view(&m->record));
		n++;
	}
	ice_container_write((const char *const[]){"avro.schema", list_schema,
						  "snapshot-id", id,
						  "parent-snapshot-id", parent,
						  "sequence-number", sequence,
						  "format-version", "2", NULL},
			    value_buf_view(&records), n, &file);
	const int rc = ice_storage_put(t->session->storage, location,
				       value_buf_view(&file), e);

	value_buf_free(&records);
	value_buf_free(&file);
	return rc;
}

int ice_manifests_write(struct ice_table *t, char **list, struct err *e)
{
	struct ice_files *files = &t->files;
	char *location = ice_table_new_location(t, "metadata", "list.avro");
	int rc = 0;

	for (size_t i = 0; i < files->n_manifests; i++)
		files->manifests[i]->is_replaced =
			!files->manifests[i]->n_files;
	for (size_t i = 0; i < files->n; i++)
		if (files->list[i]->is_removed && files->list[i]->manifest)
			files->list[i]->manifest->is_replaced = true;
	for (size_t i = 0; rc == 0 && i < t->n_specs * ICE__CONTENTS; i++)
		rc = write_manifests_of(
			(struct manifest_draft){t, &t->specs[i / ICE__CONTENTS],
						.content = (enum ice_content)(
							i % ICE__CONTENTS)},
			e);
	if (rc == 0)
		rc = write_list(t, location, e);
	if (rc)
		free(location);
	else
		*list = location;
	return rc;
}
