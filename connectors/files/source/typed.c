/* Cells of a sheet or a Parquet file that are not strings. Their text has one
 * exact form, so nothing is guessed about marks or the order of a date. */
#include <stdio.h>

#include "connectors/common/value/text.h"
#include "connectors/files/source/inner.h"

/* A double holds every integer below this. */
#define DOUBLE_INTEGERS_END 0x1p53

/* A spreadsheet shows 15 digits of its doubles, and replaces further digits of
 * a number that is typed in by zeros. */
static const char *round_as_shown(struct bytes *text, struct arena *arena)
{
	char shown[32];
	double n = 0;

	(void)text_read_f64(*text, &n);
	const double size = n < 0 ? -n : n;

	if (size < DROP_SHEET_DIGITS_END)
		snprintf(shown, sizeof shown, "%.15g", n);
	else if (size < DOUBLE_INTEGERS_END && (int64_t)n % 10 != 0)
		snprintf(shown, sizeof shown, "%.17g", n);
	else
		return "a spreadsheet keeps only 15 digits of a number, so this one may have lost some; "
		       "store it as text";
	*text = bytes_of_text(arena_strdup(arena, shown));
	return NULL;
}

/* Older writers store strings as binary, too. */
static struct bytes convert_binary(struct bytes raw, enum value_type type,
				   struct arena *arena)
{
	struct value_buf buf = {0};

	if (type == VALUE_BYTES)
		text_write_bytes(&buf, raw);
	else if (type == VALUE_UUID && raw.len == 16)
		text_write_uuid(&buf, raw.data);
	else
		return raw;
	return value_buf_end(&buf, arena);
}

const char *drop_typed_fill(struct drop_sheet *s, size_t field)
{
	const enum value_type type = s->table->fields[field].form.type;
	const enum drop_kind kind = s->text->cells[s->columns[field]].kind;
	struct bytes text = drop_text_cell(s->text, s->columns[field]);
	struct arena *arena = &s->in->scratch;
	const char *flaw = NULL;

	if (kind == DROP_FLAW)
		return arena_text(arena, text.data, text.len);
	if (kind == DROP_BINARY)
		text = convert_binary(text, type, arena);
	if (kind == DROP_SHEET_NUMBER && type != VALUE_F64)
		flaw = type == VALUE_F32 ? NULL : round_as_shown(&text, arena);
	/* Midnight is a date, and so is the number 20261231. */
	if (type == VALUE_DATE)
		(void)drop_cell_plain(&text, type, &(struct drop_habits){0},
				      arena);
	s->table->cells[field] = (struct ingest_cell){
		kind == DROP_JSON && text.len ? CELL_JSON : CELL_TEXT,
		.text = text};
	return flaw;
}
