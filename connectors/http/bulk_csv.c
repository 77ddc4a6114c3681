/* Turns each line of a job's results into the JSON object that a listing would
 * have returned, so that both give the same values and digests. */
#include <stdlib.h>
#include <string.h>

#include "base/csv_input.h"
#include "connectors/common/value/json.h"
#include "connectors/http/bulk.h"
#include "connectors/http/cast.h"
#include "connectors/http/path.h"

struct bulk_column {
	const char *name;
	bool is_text; /* A field takes it as it is written. */
};

struct csv_page {
	struct csv_input in;
	struct bulk_column *columns;
	size_t n_columns;
	struct value_buf row; /* the current line, as JSON */
	bool is_ambiguous;    /* of that line */
};

bool bulk_csv_fits(const struct api *api, size_t table)
{
	const struct service_table *s = &api->services[table];
	const struct api_table *t = &api->tables[table];

	for (size_t i = s->key != SERVICE_KEY_FIELD; i < s->n_fields; i++) {
		const struct api_field *f = &t->fields[i];

		if (f->nested || f->reference.is_many ||
		    strpbrk(f->path, "/.[\"") ||
		    s->fields[i].type == VALUE_JSON ||
		    s->fields[i].type == VALUE_BYTES ||
		    s->fields[i].format == RICHTEXT_ADF)
			return false;
	}
	return !t->changes.by_id.shape.at && !s->is_whole;
}

static bool is_text_field(const struct remote_source *from, const char *name)
{
	const struct service_table *s =
		&from->remote->api.services[from->table];
	const struct api_table *t = &from->remote->api.tables[from->table];

	for (size_t i = 0; i < s->n_fields; i++)
		if (s->fields[i].type == VALUE_TEXT && t->fields[i].path &&
		    strcmp(t->fields[i].path, name) == 0)
			return true;
	return false;
}

static bool read_header(const struct remote_source *from, struct csv_page *p)
{
	size_t cap = 0;
	char end = ',';

	while (end == ',') {
		char *name = NULL;

		end = csv_input_cell(&p->in, &name);
		if (end == '"')
			return false;
		p->columns = mem_room(p->columns, p->n_columns, &cap,
				      sizeof *p->columns);
		p->columns[p->n_columns++] =
			(struct bulk_column){name, is_text_field(from, name)};
	}
	for (size_t i = 0; i < p->n_columns; i++)
		if (strcmp(p->columns[i].name, from->shape->id) == 0)
			return true;
	return false;
}

/* A text field may hold a Boolean or a timestamp of the API. JSON's false is
 * read as NULL there, and a timestamp may have another notation. */
static bool is_ambiguous(const char *cell)
{
	struct cast_moment moment;

	return strcmp(cell, "false") == 0 ||
	       (strchr(cell, ':') &&
		cast_moment(bytes_of_text(cell), 0, &moment));
}

static void put_cell(struct csv_page *p, const struct bulk_column *column,
		     const char *cell)
{
	const bool is_boolean = !column->is_text && (!strcmp(cell, "true") ||
						     !strcmp(cell, "false"));

	value_buf_put(&p->row, p->row.len ? "," : "{", 1);
	json_quote(&p->row, bytes_of_text(column->name), JSON_STYLE_SHORT);
	value_buf_put(&p->row, ":", 1);
	if (!*cell)
		value_buf_put(&p->row, "null", strlen("null"));
	else if (is_boolean)
		value_buf_put(&p->row, cell, strlen(cell));
	else
		json_quote(&p->row, bytes_of_text(cell), JSON_STYLE_SHORT);
	p->is_ambiguous |= column->is_text && is_ambiguous(cell);
}

static bool read_line(struct csv_page *p)
{
	p->row.len = 0;
	p->is_ambiguous = false;
	for (size_t i = 0; i < p->n_columns; i++) {
		char *cell = NULL;
		const char end = csv_input_cell(&p->in, &cell);

		if (end == '"' || (end == ',') != (i + 1 < p->n_columns))
			return false;
		put_cell(p, &p->columns[i], cell);
	}
	value_buf_put(&p->row, "}", 1);
	return true;
}

static const char *read_records(const struct remote_source *from,
				struct csv_page *p, struct arena *arena,
				struct value_buf *records)
{
	size_t n = 0, n_named = 0;

	for (; *p->in.at; n++) {
		struct service_record r;

		if (!read_line(p))
			return "its results are not valid CSV";
		const struct bytes row = {
			arena_copy(arena, p->row.data, p->row.len), p->row.len};

		if (remote_record(from, row, arena, &r, NULL) < 0)
			return "one of its records has no valid ID";
		if (p->is_ambiguous && r.state == RECORD_WHOLE) {
			r.state = RECORD_NAMED;
			r.values = NULL;
			r.gaps = NULL;
			n_named++;
		}
		value_buf_put(records, &r, sizeof r);
	}
	/* Reading that many by ID would cost more than the job saves. */
	if (n_named > ADAPTER_READS_MAX && n_named > n / BULK_AFTER_PAGES)
		return "a field of type text holds Booleans or timestamps; "
		       "give it the type bool or timestamp";
	return NULL;
}

const char *bulk_csv_read(const struct remote_source *from, struct arena *arena,
			  struct service_page *out)
{
	const struct bytes csv = from->request->answer;
	char *text = memcpy(mem_zero(csv.len + 1, 1), csv.data, csv.len);
	struct csv_page p = {
		.in = {.at = text, .separator = ',', .is_exact = true}};
	struct value_buf records = {0};
	const char *flaw =
		memchr(csv.data, 0, csv.len) || !read_header(from, &p)
			? "its results are not CSV with a header line"
			: read_records(from, &p, arena, &records);

	if (!flaw && records.len) {
		out->records = arena_copy(arena, records.data, records.len);
		out->n = records.len / sizeof *out->records;
	}
	value_buf_free(&records);
	value_buf_free(&p.row);
	free(p.columns);
	free(text);
	return flaw;
}
