/* The rows of CSV: which lines are none, and what the cells of the others mean.
 */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"
#include "connectors/files/sheet.h"
#include "connectors/files/source/inner.h"

/* -- rows that are none ---------------------------------------------------- */

static bool is_text(enum value_type type)
{
	return type == VALUE_TEXT || type == VALUE_ENUM || type == VALUE_NATIVE;
}

static bool is_numeric(enum value_type type)
{
	return type >= VALUE_INT64 && type <= VALUE_F64;
}

static bool is_label(struct bytes cell)
{
	static const char *const words[] = {
		"total",  "totals", "grandtotal",    "subtotal",      "sum",
		"summe",  "gesamt", "gesamtsumme",   "zwischensumme", "totale",
		"totaal", "somme",  "gesamtergebnis"};
	char name[DROP_NAME_BYTES];

	drop_header_fold(cell, name);
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
		if (strcmp(name, words[i]) == 0)
			return true;
	return false;
}

enum row_kind { KIND_ROW, KIND_NONE, KIND_DOUBTFUL };

/* The cell `label` says Total, and only numbers follow. */
static enum row_kind judge_total(const struct drop_sheet *s, size_t label)
{
	bool is_key = false, has_gap = false;

	for (size_t i = 0; i < s->table->n_fields; i++) {
		const struct row_field *f = &s->table->fields[i];
		if (s->columns[i] == SIZE_MAX)
			continue;
		bool is_empty = !drop_text_cell(s->text, s->columns[i]).len;
		if (s->columns[i] == label ? !is_text(f->form.type)
					   : f->is_key && is_empty)
			return KIND_NONE;
		is_key |= f->is_key && s->columns[i] == label;
		has_gap |= is_empty && !f->is_nullable;
	}
	if (s->manner->totals == DROP_TOTAL_SKIP || (is_key && has_gap))
		return KIND_NONE;
	return is_key ? KIND_DOUBTFUL : KIND_ROW;
}

static enum row_kind judge_row(const struct drop_sheet *s)
{
	const struct drop_text *t = s->text;
	size_t first = 0;
	int64_t n;

	if (drop_text_has_schema(t))
		return t->row_line > s->header_line ? KIND_ROW : KIND_NONE;
	if (s->n_columns > 1 && drop_text_is_fence(t))
		return KIND_NONE;
	if (s->is_own || t->has_escapes)
		return t->row_line <= s->header_line ||
				       (t->n_cells == 1 && s->n_columns > 1 &&
					(!t->row.len ||
					 text_is_word(drop_text_cell(t, 0),
						      ".")))
			       ? KIND_NONE
			       : KIND_ROW;
	if (drop_dialect_footer(t, &n) &&
	    (s->n_columns > 1 || memmem(t->row.data, t->row.len, " row", 4)))
		return KIND_NONE;
	while (first < t->n_cells &&
	       drop_cell_trim(drop_text_cell(t, first)).len == 0)
		first++;
	if (first == t->n_cells || t->row_line <= s->header_line ||
	    drop_header_digest(t) == s->header_digest)
		return KIND_NONE;
	if (s->manner->totals == DROP_TOTAL_READ ||
	    !is_label(drop_text_cell(t, first)))
		return KIND_ROW;
	for (size_t i = first + 1; i < t->n_cells; i++) {
		struct bytes cell = drop_cell_trim(drop_text_cell(t, i));
		if (cell.len && !drop_cell_is_number(cell))
			return KIND_ROW;
	}
	return judge_total(s, first);
}

/* Cells of a sheet cannot shift, so notes beside the table do no harm. */
static bool fits_header(const struct drop_sheet *s)
{
	if (s->text->is_typed)
		return true;
	for (size_t i = s->n_columns; i < s->text->n_cells; i++)
		if (drop_cell_trim(drop_text_cell(s->text, i)).len)
			return false;
	return s->text->n_cells >= s->n_columns;
}

/* -- cells ----------------------------------------------------------------- */

static struct bytes text_of(const struct drop_sheet *s, size_t field)
{
	struct bytes text = drop_text_cell(s->text, s->columns[field]);

	/* That is how a spreadsheet is kept from taking 007 for a number. */
	if (s->dialect == DROP_CSV && text.len >= 3 &&
	    memcmp(text.data, "=\"", 2) == 0 &&
	    memchr(text.data + 2, '"', text.len - 2) ==
		    text.data + text.len - 1)
		text = (struct bytes){text.data + 2, text.len - 3};
	return s->table->fields[field].form.type == VALUE_TEXT
		       ? text
		       : drop_cell_trim(text);
}

static bool needs_guard(struct bytes text)
{
	return text.len && text.data[0] && strchr(SHEET_GUARDED, text.data[0]);
}

/* Older releases did not mark a file that has no guards. */
static void look_for_guards(struct drop_sheet *s)
{
	for (size_t i = 0; i < s->text->n_cells; i++) {
		struct bytes text = drop_text_cell(s->text, i);

		if (s->text->cells[i].is_quoted && needs_guard(text) &&
		    (text.data[0] != '\'' ||
		     !needs_guard((struct bytes){text.data + 1, text.len - 1})))
			s->has_guards = false;
	}
}

/* Without quotes, a line break in a value looks like the end of its row. */
static int count_row(struct drop_sheet *s, enum row_kind kind, struct err *e)
{
	const struct drop_text *t = s->text;
	int64_t n;

	if (kind != KIND_NONE) {
		s->n_counted++;
		if (!s->refuses_short || t->n_cells >= s->n_columns)
			return 0;
		return err_set(
			e, ERR_DATA,
			"line %" PRIu64
			" has fewer cells than the header and may be the continuation of a multiline value; "
			"export the file as CSV, or set dialect: csv",
			t->row_line);
	}
	if (s->n_columns == 1 || t->row_line <= s->header_line || t->is_typed ||
	    !drop_dialect_footer(t, &n))
		return 0;
	if ((uint64_t)n != s->n_counted)
		return err_set(e, ERR_DATA,
			       "line %" PRIu64 " reports %" PRId64
			       " rows, but the file has %" PRIu64
			       "; export it with psql --csv",
			       t->row_line, n, s->n_counted);
	s->n_counted = 0;
	return 0;
}

void drop_sheet_plain(struct drop_sheet *s, const struct row_field *f,
		      struct bytes *text)
{
	char *doubt = s->doubts[!is_numeric(f->form.type)];

	if (drop_cell_plain(text, f->form.type, &s->habits, &s->in->scratch) ||
	    doubt[0])
		return;
	snprintf(doubt, DROP_WHY_BYTES, "line %" PRIu64 ", column %.64s: %.*s",
		 s->text->row_line, f->name,
		 text->len < DROP_QUOTE_BYTES ? (int)text->len
					      : DROP_QUOTE_BYTES,
		 text->data);
}

/* Might a person have written it? A program's strings have a decimal point. */
static bool is_loose(const struct drop_sheet *s, size_t field)
{
	return s->text->cells[s->columns[field]].kind == DROP_STRING &&
	       (!drop_text_has_schema(s->text) || s->manner->mark ||
		!is_numeric(s->table->fields[field].form.type));
}

static void look_at_fields(struct drop_sheet *s)
{
	row_clear(s->in, s->table);
	for (size_t i = 0; i < s->table->n_fields; i++) {
		const struct row_field *f = &s->table->fields[i];
		if (s->columns[i] == SIZE_MAX || !is_loose(s, i))
			continue;
		struct bytes text = text_of(s, i);
		s->quotes_nulls |= !text.len && !is_text(f->form.type) &&
				   !s->text->is_typed &&
				   s->text->cells[s->columns[i]].is_quoted;
		drop_sheet_plain(s, f, &text);
	}
}

/* Only later rows may show that the word NULL is no text, so it never counts.
 */
static void count_fields_filled(const struct drop_sheet *s)
{
	s->counts->n_rows++;
	for (size_t i = 0; i < s->table->n_fields; i++) {
		if (s->columns[i] == SIZE_MAX)
			continue;
		const struct bytes text = text_of(s, i);

		s->counts->n_present[i]++;
		s->counts->n_filled[i] +=
			text.len && !s->text->cells[s->columns[i]].is_null &&
			!text_is_word(text, "null") &&
			!text_is_word(text, "[]");
	}
}

int drop_sheet_look(struct drop_sheet *s, struct err *e)
{
	const enum row_kind kind = judge_row(s);

	if (s->counts && kind == KIND_ROW && fits_header(s))
		count_fields_filled(s);
	if (s->is_own) {
		look_for_guards(s);
		return 0;
	}
	if (!s->text->has_escapes && !s->text->is_typed &&
	    (kind == KIND_ROW || s->text->n_cells == 1))
		drop_dialect_look(s);
	if (kind == KIND_ROW && fits_header(s))
		look_at_fields(s);
	return count_row(s, kind, e);
}

/* 1 or 2, where just that one was seen; else 0. */
static unsigned only_seen(unsigned bits)
{
	return bits == 1u << 1 || bits == 1u << 2 ? bits >> 1 : 0;
}

int drop_sheet_decide(struct drop_sheet *s, struct err *e)
{
	struct drop_habits *h = &s->habits;

	if (!h->mark)
		h->mark = (enum drop_mark)only_seen(h->marks_seen);
	if (!h->order)
		h->order = (enum drop_order)only_seen(h->orders_seen);
	if (h->is_mark_needed && !h->mark)
		return err_set(
			e, ERR_DATA,
			"%s is ambiguous (decimal mark or thousands separator); "
			"set decimal_mark: point or comma",
			s->doubts[0]);
	if (h->is_order_needed && !h->order)
		return err_set(e, ERR_DATA,
			       "%s is ambiguous (day or month first); "
			       "set date_order: dmy or mdy",
			       s->doubts[1]);
	return drop_dialect_check(s, e);
}

static const struct ingest_cell null_cell = {
	CELL_JSON, .text = {(const uint8_t *)"null", 4}};

static struct ingest_cell own_cell(const struct drop_sheet *s, size_t i)
{
	enum value_type type = s->table->fields[i].form.type;
	bool is_quoted = s->text->cells[s->columns[i]].is_quoted;
	struct bytes text = drop_text_cell(s->text, s->columns[i]);

	if (!text.len && !(is_quoted && (is_text(type) || type == VALUE_BYTES ||
					 type == VALUE_BIT)))
		return null_cell;
	if (!is_quoted &&
	    (text_is_word(text, "true") || text_is_word(text, "false")) &&
	    text.data[0] >= 'a')
		return (struct ingest_cell){CELL_JSON, .text = text};
	if (s->has_guards && is_quoted && text.data[0] == '\'')
		text = (struct bytes){text.data + 1, text.len - 1};
	return (struct ingest_cell){CELL_TEXT, .text = text};
}

static bool is_null(const struct drop_sheet *s, size_t i, struct bytes text)
{
	const struct row_field *f = &s->table->fields[i];
	const struct drop_cell *cell = &s->text->cells[s->columns[i]];
	enum value_type type = f->form.type;
	bool is_word = !cell->is_quoted &&
		       bytes_compare(text, bytes_of_text("NULL")) == 0;

	if (cell->is_null)
		return true;
	if (cell->kind != DROP_STRING)
		return false;
	if (s->text->has_escapes)
		return s->dialect == DROP_MYSQL && is_word && f->is_nullable;
	if (is_word && s->signs[SIGN_NULL_TYPED] && f->is_nullable)
		return true;
	if (type == VALUE_TEXT)
		return !text.len &&
		       (f->is_key || ((!cell->is_quoted || s->quotes_nulls) &&
				      f->is_nullable));
	if (type == VALUE_JSON)
		return !text.len || is_word;
	return !text.len || (!is_text(type) && text_is_word(text, "null"));
}

/* MySQL writes bytes as they are, or with --binary-as-hex after 0x. */
static struct bytes hex_of(struct bytes raw, struct arena *arena)
{
	struct value_buf hex = {0};

	if (raw.len >= 2 && memcmp(raw.data, "0x", 2) == 0) {
		value_buf_put(&hex, "\\", 1);
		value_buf_put(&hex, raw.data + 1, raw.len - 1);
	} else {
		text_write_bytes(&hex, raw);
	}
	return value_buf_end(&hex, arena);
}

static struct bytes own_text(const struct drop_sheet *s, size_t column)
{
	return column == DROP_NONE ? bytes_of_text("")
				   : drop_text_cell(s->text, column);
}

/* NULL, or why the cell cannot be read. */
static const char *fill_cell(struct drop_sheet *s, size_t i)
{
	const struct row_field *f = &s->table->fields[i];
	enum value_type type = f->form.type;
	struct ingest_cell *c = &s->table->cells[i];
	struct bytes text = text_of(s, i);

	if (s->is_own) {
		*c = own_cell(s, i);
		return NULL;
	}
	if (is_null(s, i, text)) {
		if (f->is_nullable || !f->has_default)
			*c = null_cell;
		return NULL;
	}
	if (s->text->cells[s->columns[i]].kind != DROP_STRING)
		return drop_typed_fill(s, i);
	if (type == VALUE_BYTES && s->dialect >= DROP_OUTFILE) {
		if (s->text->has_codec)
			return "raw bytes cannot be read from a file that is not UTF-8; "
			       "export them with --binary-as-hex";
		text = hex_of(drop_text_cell(s->text, s->columns[i]),
			      &s->in->scratch);
	}
	if (is_loose(s, i))
		(void)drop_cell_plain(&text, type, &s->habits, &s->in->scratch);
	*c = (struct ingest_cell){CELL_TEXT, .text = text};
	if ((type == VALUE_INT64 || type == VALUE_UINT64) &&
	    memchr(text.data, 'e', text.len) && drop_cell_is_number(text))
		return "an integer in scientific notation may have lost digits; "
		       "export it with all its digits";
	return NULL;
}

void drop_sheet_tell(struct drop_sheet *s, const struct ingest_message *m,
		     struct change_writer *w)
{
	enum row_kind kind = judge_row(s);
	char why[DROP_WHY_BYTES] = "";
	bool has_key = false;

	if (kind == KIND_NONE)
		return;
	row_clear(s->in, s->table);
	if (kind == KIND_DOUBTFUL)
		snprintf(why, sizeof why,
			 "the line may be a total or a data row; set totals: "
			 "skip or read");
	else if (!fits_header(s))
		snprintf(why, sizeof why,
			 "the row has %zu cell%s, but %s has %zu; "
			 "check its separators and quotes",
			 s->text->n_cells, s->text->n_cells == 1 ? "" : "s",
			 s->header_line ? "the header" : "`columns`",
			 s->n_columns);
	for (size_t i = 0; !why[0] && i < s->table->n_fields; i++) {
		const char *flaw =
			s->columns[i] == SIZE_MAX ? NULL : fill_cell(s, i);

		if (flaw)
			snprintf(why, sizeof why, "column %.64s: %.120s",
				 s->table->fields[i].name, flaw);
		has_key = i >= s->table->n_keys;
	}
	const struct drop_own_line line = {own_text(s, s->op_column),
					   own_text(s, s->unchanged_column)};

	s->in->manner.is_debezium = false;
	if (why[0] || !line.op.len)
		drop_own_flush(s, w);
	if (why[0] && has_key)
		row_refuse_keyed(s->table, m, why, w);
	else if (why[0])
		row_refuse(s->table, m, why, w);
	else if (line.op.len)
		drop_own_tell(s, &line, m, w);
	else
		row_put(s->in, s->table, m, w);
}
