#include "connectors/iceberg/writer.h"

#include <stdlib.h>

#include "connectors/iceberg/manifest.h"

/* As a key, the path keeps its whole bounds. Readers use them to find the
 * delete files of a data file. */
const struct warehouse_column ice_delete_columns[ICE_DELETE__COLUMNS] = {
	{.name = "file_path",
	 .type = VALUE_TEXT,
	 .is_key = true,
	 .id = INT32_MAX - 101,
	 .is_required = true},
	{.name = "pos",
	 .type = VALUE_INT64,
	 .id = INT32_MAX - 102,
	 .is_required = true}};

int ice_writer_store(struct ice_table *t, struct parquet *p, struct ice_file *f,
		     struct err *e)
{
	const struct meter_board *meters = t->session->target.meters;
	const bool is_data = f->content == ICE_DATA;
	struct value_buf contents = {0};

	parquet_end(p, &contents);
	f->path = ice_table_new_location(
		t, "data", is_data ? "parquet" : "deletes.parquet");
	f->n_rows = parquet_rows(p);
	f->n_bytes = contents.len;
	if (is_data)
		ice_file_set_metrics(f, p, t->plan.layout.columns,
				     t->plan.layout.n);
	else
		ice_file_set_metrics(f, p, ice_delete_columns,
				     ICE_DELETE__COLUMNS);
	parquet_free(p);
	ice_files_add(&t->files, f);
	const int rc = ice_storage_put(t->session->storage, f->path,
				       value_buf_view(&contents), e);

	meter_add(meters, METER_FILES, rc == 0);
	meter_add(meters, METER_BYTES, rc ? 0 : contents.len);
	value_buf_free(&contents);
	return rc;
}

static struct parquet *parquet_in(struct bytes value)
{
	struct parquet *p = NULL;

	memcpy((void *)&p, value.data, sizeof(struct parquet *));
	return p;
}

static int close_file(struct ice_writer *w, struct bytes partition,
		      struct parquet *p, struct err *e)
{
	struct ice_file *f = mem_zero(1, sizeof *f);

	f->spec_id = w->table->spec->id;
	value_buf_set(&f->partition, partition);
	map_delete(w->open, value_buf_view(&f->partition));
	w->n_bytes -= parquet_bytes(p);
	return ice_writer_store(w->table, p, f, e);
}

static int close_largest(struct ice_writer *w, struct err *e)
{
	struct bytes key = {0}, value, partition = {0};
	struct parquet *largest = NULL;

	for (bool is_next = false;
	     map_seek(w->open, key, is_next, &key, &value); is_next = true)
		if (!largest ||
		    parquet_bytes(parquet_in(value)) > parquet_bytes(largest)) {
			largest = parquet_in(value);
			partition = key;
		}
	return close_file(w, partition, largest, e);
}

int ice_writer_add(struct ice_writer *w, const struct value *row, struct err *e)
{
	const struct ice_layout *layout = &w->table->plan.layout;
	struct parquet *p = NULL;
	struct bytes found;

	if (!w->open)
		w->open = map_new();
	w->partition.len = 0;
	ice_spec_partition(w->table->spec, layout, row, &w->partition);
	if (map_get(w->open, value_buf_view(&w->partition), &found)) {
		p = parquet_in(found);
		w->n_bytes -= parquet_bytes(p);
	} else {
		p = parquet_new(layout->columns, layout->n);
		map_put(w->open, value_buf_view(&w->partition),
			(struct bytes){(const uint8_t *)&p,
				       sizeof(struct parquet *)});
	}
	parquet_add(p, row);
	w->n_bytes += parquet_bytes(p);
	return w->n_bytes < ICE_WRITER_BYTES ? 0 : close_largest(w, e);
}

int ice_writer_end(struct ice_writer *w, int rc, struct err *e)
{
	struct bytes key, value;

	while (w->open &&
	       map_seek(w->open, (struct bytes){0}, false, &key, &value)) {
		if (rc == 0) {
			rc = close_file(w, key, parquet_in(value), e);
			continue;
		}
		parquet_free(parquet_in(value));
		value_buf_set(&w->partition, key);
		map_delete(w->open, value_buf_view(&w->partition));
	}
	map_free(w->open);
	value_buf_free(&w->partition);
	*w = (struct ice_writer){.table = w->table};
	return rc;
}
