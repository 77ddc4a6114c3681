#include "connectors/files/sheet.h"

#include <strings.h>

#include "connectors/common/event/event.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"

static const struct warehouse_column own[SHEET__OWN] = {
	[SHEET_OP] = {.name = "_synod_op", .type = VALUE_TEXT},
	[SHEET_SEQUENCE] = {.name = "_synod_sequence", .type = VALUE_INT64},
	[SHEET_INDEX] = {.name = "_synod_index", .type = VALUE_INT64},
	[SHEET_TIME] = {.name = "_synod_time", .type = VALUE_TIMESTAMP},
	[SHEET_UNCHANGED] = {.name = "_synod_unchanged", .type = VALUE_TEXT},
};

int sheet_lay_out(const struct warehouse_table *t,
		  const struct sheet_style *style, struct arena *arena,
		  struct sheet_layout *out, struct err *e)
{
	struct warehouse_column *all =
		arena_widen(arena, t->columns, t->n, SHEET__OWN, sizeof *all);

	memcpy(all + t->n, own, sizeof own);
	for (size_t i = 0; i < t->n; i++) {
		/* The interval of Parquet has no sign, and milliseconds. */
		if (all[i].type == VALUE_INTERVAL)
			all[i].type = VALUE_TEXT;
		if ((all[i].type == VALUE_UUID || all[i].type == VALUE_TIME) &&
		    !style->has_native_types)
			all[i].type = VALUE_TEXT;
		for (size_t j = 0; j < SHEET__OWN; j++)
			if (strcasecmp(all[i].name, own[j].name) == 0)
				return err_set(
					e, ERR_INVALID,
					"column name %s is reserved in the files; "
					"remove the table's column from `fields`",
					own[j].name);
	}
	*out = (struct sheet_layout){*style, *t, all, t->n + SHEET__OWN};
	return 0;
}

static int refuse_text(const struct warehouse_column *c, struct err *e)
{
	return err_set_about(e, ERR_DATA, NULL, c->name,
			     "column %.200s has text that is not valid UTF-8; "
			     "correct the row in the source",
			     c->name);
}

/* -- NDJSON ---------------------------------------------------------------- */
static int add_json(struct sheet *s, const struct value *values, struct err *e)
{
	const struct sheet_layout *l = s->layout;
	struct value_buf *out = &s->text;
	char mark = '{';

	for (size_t i = 0; i < l->n; i++) {
		const struct value *v = &values[i];
		const bool is_quoted =
			l->style.quotes_numbers && i < l->table.n &&
			v->state == VALUE_SET &&
			(v->type == VALUE_INT64 || v->type == VALUE_UINT64);

		if (!value_is_told(v))
			continue;
		put_char(out, mark);
		mark = ',';
		put_text(out, l->columns[i].name);
		put_raw(out, is_quoted ? ":\"" : ":");
		if (!event_value_json(out, v))
			return refuse_text(&l->columns[i], e);
		put_raw(out, is_quoted ? "\"" : "");
	}
	put_raw(out, "}\n");
	return 0;
}

/* -- CSV ------------------------------------------------------------------- */
/* A text is always in quotes, so that an empty one is not NULL. The guard also
 * stands in front of a guard, so that a reader can take it off again. */
static void put_cell(struct sheet *s, struct bytes text)
{
	static const char dangers[] = SHEET_GUARDED;
	struct value_buf *out = &s->text;

	put_char(out, '"');
	if (s->layout->style.guards_formulas && text.len &&
	    memchr(dangers, text.data[0], sizeof dangers - 1))
		put_char(out, '\'');
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '"')
			put_char(out, '"');
		put_char(out, (char)text.data[i]);
	}
	put_char(out, '"');
}

/* data NULL: it is no text. */
static struct bytes text_of(const struct value *v)
{
	const struct bytes none = {0};

	if (v->state == VALUE_RAW)
		return raw_value_of(v).form == RAW_VALUE_BYTES
			       ? none
			       : raw_value_of(v).body;
	if (v->type != VALUE_TEXT && v->type != VALUE_JSON &&
	    v->type != VALUE_ENUM && v->type != VALUE_BIT &&
	    v->type != VALUE_NATIVE)
		return none;
	return v->bytes.len ? v->bytes : bytes_of_text("");
}

/* All else is written as in JSON, where it has nothing to escape. */
static void put_plain(struct sheet *s, const struct value *v,
		      struct arena *arena)
{
	struct value_buf *out = &s->text;
	const size_t from = out->len;

	event_value_json(out, v);
	if (out->data[from] != '"')
		return;
	const size_t len = out->len - from - 2;
	const struct bytes text =
		bytes_of_text(arena_text(arena, out->data + from + 1, len));

	out->len = from;
	if (v->state == VALUE_RAW || v->type == VALUE_BYTES)
		put_cell(s, text);
	else
		put_bytes(out, text);
}

static int add_csv(struct sheet *s, const struct value *values,
		   struct arena *arena, struct err *e)
{
	for (size_t i = 0; i < s->layout->n; i++) {
		const struct value *v = &values[i];

		put_raw(&s->text, i ? "," : "");
		if (v->state != VALUE_SET && v->state != VALUE_RAW)
			continue;
		const struct bytes text = text_of(v);

		if (!text.data)
			put_plain(s, v, arena);
		else if (text_is_utf8(text))
			put_cell(s, text);
		else
			return refuse_text(&s->layout->columns[i], e);
	}
	put_raw(&s->text, "\r\n");
	return 0;
}

/* -- any format ------------------------------------------------------------ */
void sheet_init(struct sheet *s, const struct sheet_layout *layout)
{
	*s = (struct sheet){.layout = layout};
	if (layout->style.format == SHEET_PARQUET)
		s->parquet = parquet_new(layout->columns, layout->n);
	if (layout->style.format != SHEET_CSV)
		return;
	for (size_t i = 0; i < layout->n; i++) {
		const char *name = layout->columns[i].name;

		/* Without quotes it tells our source that there are no guards.
		 */
		if (!layout->style.guards_formulas &&
		    i == layout->table.n + SHEET_UNCHANGED)
			put_raw(&s->text, name);
		else
			put_cell(s, bytes_of_text(name));
		put_raw(&s->text, i + 1 < layout->n ? "," : "\r\n");
	}
}

void sheet_clear(struct sheet *s)
{
	parquet_free(s->parquet);
	value_buf_free(&s->text);
	*s = (struct sheet){0};
}

static int add_parquet(struct sheet *s, struct value *values,
		       struct arena *arena, struct err *e)
{
	for (size_t i = 0; i < s->layout->n; i++)
		if (warehouse_fit(&s->layout->columns[i], &values[i], arena, e))
			return ERR_DATA;
	parquet_add(s->parquet, values);
	return 0;
}

int sheet_add(struct sheet *s, struct value *values, struct arena *arena,
	      struct err *e)
{
	const size_t from = s->text.len;
	const int rc = s->parquet ? add_parquet(s, values, arena, e)
		       : s->layout->style.format == SHEET_CSV
			       ? add_csv(s, values, arena, e)
			       : add_json(s, values, e);

	if (rc)
		s->text.len = from;
	else
		s->n_rows++;
	return rc;
}

size_t sheet_bytes(const struct sheet *s)
{
	return s->parquet ? parquet_bytes(s->parquet) : s->text.cap;
}

struct bytes sheet_end(struct sheet *s)
{
	if (s->parquet)
		parquet_end(s->parquet, &s->text);
	return value_buf_view(&s->text);
}
