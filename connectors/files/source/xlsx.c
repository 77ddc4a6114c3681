/* The rows of one sheet. The parser pauses at the end of each row that has a
 * value, so the sheet is never in memory. */
#include "connectors/files/source/xlsx.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"

#define NOT_CALCULATED                      \
	"the formula has no saved result; " \
	"open and save the workbook in a spreadsheet program"

/* The latest vertically merged cell of a column. */
struct merged_cell {
	uint64_t top, bottom;
	enum drop_kind kind;
	struct value_buf text;
};

struct xlsx {
	struct drop_archive *archive;
	struct drop_xml *xml;
	struct xlsx_book book;
	struct xlsx_layout layout;
	bool has_book, reads_totals;
	size_t next_merge, next_total; /* of the layout */
	struct merged_cell *merged;    /* one for each column, up to n_merged */
	size_t n_merged, merged_cap;
	struct drop_text *text; /* gets the row */
	uint64_t row;
	bool is_in_row, has_row;

	/* The cell at hand. */
	size_t column, next_column;
	char type[sizeof "inlineStr"];
	struct xlsx_format format;
	bool is_formula, has_value, has_inline;
	struct xlsx_string value;
	struct value_buf number;
};

/* -- merged cells and total rows ------------------------------------------- */
static void forget_merged(struct xlsx *x)
{
	for (; x->n_merged; x->n_merged--)
		value_buf_free(&x->merged[x->n_merged - 1].text);
}

static void advance_layout(struct xlsx *x)
{
	const struct xlsx_ranges *merges = &x->layout.merges;
	const struct xlsx_ranges *totals = &x->layout.totals;

	for (; x->next_merge < merges->n &&
	       merges->list[x->next_merge].top <= x->row;
	     x->next_merge++) {
		const struct xlsx_range *r = &merges->list[x->next_merge];

		while (x->n_merged <= r->left) {
			x->merged = mem_room(x->merged, x->n_merged,
					     &x->merged_cap, sizeof *x->merged);
			x->merged[x->n_merged++] = (struct merged_cell){0};
		}
		value_buf_free(&x->merged[r->left].text);
		x->merged[r->left] = (struct merged_cell){.top = r->top,
							  .bottom = r->bottom};
	}
	while (x->next_total < totals->n &&
	       totals->list[x->next_total].top < x->row)
		x->next_total++;
}

static bool is_in_total_row(const struct xlsx *x)
{
	const struct xlsx_ranges *totals = &x->layout.totals;

	for (size_t i = x->next_total;
	     i < totals->n && totals->list[i].top == x->row; i++)
		if (x->column >= totals->list[i].left &&
		    x->column <= totals->list[i].right)
			return true;
	return false;
}

static void put_sheet_cell(struct xlsx *x, size_t column, enum drop_kind kind,
			   struct bytes text)
{
	if (!drop_text_put(x->text, column, kind, text))
		drop_xml_fail(
			x->xml,
			"a row is longer than 2 MiB, or has a cell twice");
}

/* Fills the empty cells before column `end` that a merged cell covers. */
static void repeat_merged(struct xlsx *x, size_t end)
{
	for (size_t i = x->text->n_cells; i < end && i < x->n_merged; i++) {
		struct merged_cell *m = &x->merged[i];

		if (m->text.len && x->row <= m->bottom)
			put_sheet_cell(x, i, m->kind, value_buf_view(&m->text));
		else if (m->text.len)
			value_buf_free(&m->text);
	}
}

/* -- rows and cells -------------------------------------------------------- */
static void begin_row(struct xlsx *x, const char **attributes)
{
	uint64_t row = 0;

	(void)text_read_u64(bytes_of_text(drop_xml_attribute(attributes, "r")),
			    &row);
	/* Rows above the header are skipped by number, so numbers must rise. */
	x->row = row > x->row && row < UINT32_MAX ? row : x->row + 1;
	x->text->row_line = x->row;
	x->next_column = 0;
	x->is_in_row = true;
	advance_layout(x);
}

/* A cell without a reference follows the previous one. */
static void begin_cell(struct xlsx *x, const char **attributes)
{
	const char *at = drop_xml_attribute(attributes, "r");
	size_t column = 0;
	uint64_t style = 0;

	for (; *at >= 'A' && *at <= 'Z' && column <= DROP_CELLS_MAX; at++)
		column = column * 26 + (size_t)(*at - 'A') + 1;
	x->column = column ? column - 1 : x->next_column;
	if (x->column < x->next_column || x->column >= DROP_CELLS_MAX)
		drop_xml_fail(x->xml, "a cell reference is out of order");
	x->next_column = x->column + 1;
	snprintf(x->type, sizeof x->type, "%.9s",
		 drop_xml_attribute(attributes, "t"));
	(void)text_read_u64(bytes_of_text(drop_xml_attribute(attributes, "s")),
			    &style);
	x->format = (struct xlsx_format){0};
	if (style < x->book.styles.len / sizeof x->format)
		memcpy(&x->format,
		       x->book.styles.data + style * sizeof x->format,
		       sizeof x->format);
	x->is_formula = x->has_value = x->has_inline = false;
	x->value.text.len = 0;
}

static bool has_type(const struct xlsx *x, const char *type)
{
	return strcmp(x->type, type) == 0;
}

/* Libraries that cannot calculate store no result, or a 0, and ask for a
 * recalculation. Any other result shows that the sheet was calculated. */
static bool lacks_result(const struct xlsx *x, struct bytes text)
{
	if (text.len == 0)
		return !x->has_value || !has_type(x, "str");
	return x->book.is_uncalculated && !x->layout.has_results &&
	       text_is_word(text, "0");
}

static enum drop_kind read_cell(struct xlsx *x, struct bytes *text)
{
	char why[DROP_WHY_BYTES];
	uint64_t i;

	x->number.len = 0;
	if (x->is_formula && lacks_result(x, *text)) {
		*text = bytes_of_text(NOT_CALCULATED);
		return DROP_FLAW;
	}
	if (text->len == 0 || has_type(x, "str") || has_type(x, "inlineStr"))
		return DROP_STRING;
	if (has_type(x, "s")) {
		if (text_read_u64(*text, &i) ||
		    !xlsx_book_string(&x->book, i, text))
			drop_xml_fail(x->xml, "a shared string is missing");
		return DROP_STRING;
	}
	if (has_type(x, "d"))
		return DROP_EXACT;
	if (has_type(x, "b")) {
		*text = bytes_of_text(
			text_is_word(*text, "0") || text_is_word(*text, "false")
				? "false"
				: "true");
		return DROP_JSON;
	}
	enum drop_kind kind = DROP_FLAW;

	if (has_type(x, "e")) {
		snprintf(why, sizeof why,
			 "the cell has the error %.*s; correct its formula",
			 text->len < DROP_QUOTE_BYTES ? (int)text->len
						      : DROP_QUOTE_BYTES,
			 text->data);
		value_buf_set(&x->number, bytes_of_text(why));
	} else {
		kind = xlsx_write_number(*text, x->format, x->book.is_1904,
					 &x->number);
	}
	*text = value_buf_view(&x->number);
	return kind;
}

static void end_cell(struct xlsx *x)
{
	struct bytes text = xlsx_string_end(&x->value);
	const enum drop_kind kind = read_cell(x, &text);

	if (!text.len || (!x->reads_totals && is_in_total_row(x)))
		return;
	repeat_merged(x, x->column);
	put_sheet_cell(x, x->column, kind, text);
	if (x->column >= x->n_merged)
		return;
	struct merged_cell *m = &x->merged[x->column];

	if (x->row > m->bottom)
		value_buf_free(&m->text);
	if (x->row == m->top) {
		m->kind = kind;
		value_buf_set(&m->text, text);
	}
}

/* Some programs repeat an inline string in <v>. */
static void begin_inline_string(struct xlsx *x)
{
	x->value.text.len = 0;
	x->has_inline = true;
	if (has_type(x, "s"))
		snprintf(x->type, sizeof x->type, "inlineStr");
}

static void begin_sheet_element(void *ctx, const char *name,
				const char **attributes)
{
	struct xlsx *x = ctx;

	if (strcmp(name, "row") == 0)
		begin_row(x, attributes);
	else if (!x->is_in_row)
		return;
	else if (strcmp(name, "c") == 0)
		begin_cell(x, attributes);
	else if (strcmp(name, "f") == 0)
		x->is_formula = true;
	else if (strcmp(name, "is") == 0)
		begin_inline_string(x);
	else if (!x->has_inline || strcmp(name, "v") != 0)
		xlsx_string_mark(&x->value, name, true);
	x->has_value |= x->value.is_in_text;
}

static void end_sheet_element(void *ctx, const char *name)
{
	struct xlsx *x = ctx;

	if (!x->is_in_row)
		return;
	if (strcmp(name, "c") == 0) {
		end_cell(x);
	} else if (strcmp(name, "row") == 0) {
		x->is_in_row = false;
		x->has_row = x->text->n_cells > 0;
		if (!x->has_row)
			return;
		repeat_merged(x, x->n_merged);
		drop_xml_pause(x->xml);
	} else {
		xlsx_string_mark(&x->value, name, false);
	}
}

static void take_sheet_text(void *ctx, struct bytes text)
{
	struct xlsx *x = ctx;

	xlsx_string_add(&x->value, x->xml, text);
}

/* -- as a format ----------------------------------------------------------- */
void drop_xlsx_adopt(struct drop_input *in, struct drop_archive *a)
{
	struct xlsx *x = mem_zero(1, sizeof *x);

	x->archive = a;
	x->xml = drop_xml_new(a);
	xlsx_book_init(&x->book, x->xml, in->selector,
		       drop_archive_has(a, "xl/workbook.xml") ? "xl/" : "");
	x->layout = (struct xlsx_layout){.book = &x->book, .archive = a};
	x->reads_totals = in->reads_totals;
	in->format = &drop_xlsx;
	in->state = x;
	in->n_parts = 1;
}

static int prepare_xlsx(struct drop_input *in, struct err *e)
{
	struct xlsx *x = in->state;

	if (x->has_book)
		return xlsx_layout_step(&x->layout, e);
	const int rc = xlsx_book_step(&x->book, e);

	x->has_book = rc == 0;
	return rc < 0 ? rc : 1;
}

static int rewind_xlsx(struct drop_input *in, struct err *e)
{
	struct xlsx *x = in->state;
	const struct drop_xml_sink sink = {x, begin_sheet_element,
					   end_sheet_element, take_sheet_text};

	x->row = x->next_merge = x->next_total = 0;
	forget_merged(x);
	x->is_in_row = x->value.is_in_text = x->value.is_phonetic = false;
	return drop_xml_begin(x->xml, x->book.sheet_path, &sink, e);
}

static int next_xlsx(struct drop_input *in, struct drop_text *t, struct err *e)
{
	struct xlsx *x = in->state;
	int rc = 1;

	x->text = t;
	x->has_row = false;
	while (rc == 1 && !x->has_row)
		rc = drop_xml_step(x->xml, e);
	return rc;
}

static void close_xlsx(struct drop_input *in)
{
	struct xlsx *x = in->state;

	forget_merged(x);
	free(x->merged);
	xlsx_layout_clear(&x->layout);
	xlsx_book_clear(&x->book);
	drop_xml_free(x->xml);
	drop_archive_close(x->archive);
	value_buf_free(&x->value.text);
	value_buf_free(&x->number);
	free(x);
}

const struct drop_format drop_xlsx = {.prepare = prepare_xlsx,
				      .rewind = rewind_xlsx,
				      .next = next_xlsx,
				      .close = close_xlsx};
