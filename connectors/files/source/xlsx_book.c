/* The parts of a workbook that are needed to read one of its sheets. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/map.h"
#include "base/phrase.h"
#include "connectors/common/value/text.h"
#include "connectors/files/source/xlsx.h"

enum { ESCAPE_BYTES = 7, ID_BYTES = 64 };

/* -- strings --------------------------------------------------------------- */
void xlsx_string_mark(struct xlsx_string *s, const char *element, bool is_in)
{
	if (strcmp(element, "t") == 0 || strcmp(element, "v") == 0)
		s->is_in_text = is_in;
	else if (strcmp(element, "rPh") == 0)
		s->is_phonetic = is_in;
}

void xlsx_string_add(struct xlsx_string *s, struct drop_xml *x,
		     struct bytes text)
{
	if (!s->is_in_text || s->is_phonetic)
		return;
	if (s->text.len + text.len > DROP_ROW_BYTES)
		drop_xml_fail(x, "a cell is longer than 2 MiB");
	else
		value_buf_put(&s->text, text.data, text.len);
}

/* The UTF-16 unit of an _xHHHH_ at that place, or -1. */
static long read_escape(const struct value_buf *text, size_t at)
{
	const uint8_t *p = text->data + at;
	char digits[5] = "";

	if (text->len - at < ESCAPE_BYTES || p[0] != '_' || p[1] != 'x' ||
	    p[ESCAPE_BYTES - 1] != '_')
		return -1;
	memcpy(digits, p + 2, 4);
	return strspn(digits, "0123456789abcdefABCDEF") == 4
		       ? strtol(digits, NULL, 16)
		       : -1;
}

static size_t put_utf8(uint8_t *dst, long c)
{
	static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
	const size_t n = (size_t)(c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

	for (size_t i = n; i > 0; i--, c >>= 6)
		dst[i] = (uint8_t)(0x80 | (c & 0x3f));
	dst[0] = (uint8_t)(leads[n] | c);
	return n + 1;
}

struct bytes xlsx_string_end(struct xlsx_string *s)
{
	struct value_buf *text = &s->text;
	size_t len = 0;

	for (size_t at = 0; at < text->len;) {
		long c = read_escape(text, at);

		if (c < 0) {
			text->data[len++] = text->data[at++];
			continue;
		}
		at += ESCAPE_BYTES;
		const long low = read_escape(text, at);

		if (c >> 10 == 0x36 && low >= 0xdc00 && low <= 0xdfff) {
			c = 0x10000 + ((c & 0x3ff) << 10) + (low & 0x3ff);
			at += ESCAPE_BYTES;
		}
		len += put_utf8(text->data + len, c);
	}
	text->len = 0;
	return len ? (struct bytes){text->data, len} : bytes_of_text("");
}

static void add_shared_string(struct xlsx_book *b)
{
	const struct bytes text = xlsx_string_end(&b->string);

	if (b->strings.len + text.len + b->n_strings * sizeof(uint32_t) >
	    XLSX_STRINGS_BYTES) {
		drop_xml_fail(b->xml, "the shared strings exceed 256 MiB");
		return;
	}
	value_buf_put(&b->strings, text.data, text.len);
	b->string_ends = mem_room(b->string_ends, b->n_strings, &b->strings_cap,
				  sizeof *b->string_ends);
	b->string_ends[b->n_strings++] = (uint32_t)b->strings.len;
}

bool xlsx_book_string(const struct xlsx_book *b, uint64_t i, struct bytes *out)
{
	if (i >= b->n_strings)
		return false;
	const size_t at = i ? b->string_ends[i - 1] : 0;

	*out = at < b->string_ends[i] ? (struct bytes){b->strings.data + at,
						       b->string_ends[i] - at}
				      : bytes_of_text("");
	return true;
}

/* -- elements -------------------------------------------------------------- */
static bool is_set(const char **attributes, const char *name)
{
	const char *value = drop_xml_attribute(attributes, name);

	return strcmp(value, "1") == 0 || strcmp(value, "true") == 0;
}

static void put_item(struct xlsx_book *b, struct map *items, struct bytes id,
		     struct bytes value)
{
	if (map_count(items) >= XLSX_ITEMS_MAX || id.len > ID_BYTES)
		drop_xml_fail(b->xml, "it has too many sheets or formats");
	else
		map_put(items, id, value);
}

static void take_relation(struct xlsx_book *b, const char **attributes)
{
	const char *target = drop_xml_attribute(attributes, "Target");
	const char *type =
		drop_entry_base(drop_xml_attribute(attributes, "Type"));
	char path[XLSX_PATH_BYTES];

	snprintf(path, sizeof path, "%s%.250s",
		 target[0] == '/' ? "" : b->folder,
		 target + (target[0] == '/'));
	if (strcmp(type, "styles") == 0)
		memcpy(b->paths[XLSX_STYLES], path, sizeof path);
	else if (strcmp(type, "sharedStrings") == 0)
		memcpy(b->paths[XLSX_STRINGS], path, sizeof path);
	else if (strcmp(type, "worksheet") == 0)
		put_item(b, b->sheets,
			 bytes_of_text(drop_xml_attribute(attributes, "Id")),
			 bytes_of_text(path));
}

static void take_sheet(struct xlsx_book *b, const char **attributes)
{
	const char *name = drop_xml_attribute(attributes, "name");
	const char *state = drop_xml_attribute(attributes, "state");
	const bool is_meant =
		b->wanted ? strcasecmp(name, b->wanted) == 0
			  : !state[0] || strcmp(state, "visible") == 0;
	struct bytes path;

	if (!map_get(b->sheets,
		     bytes_of_text(drop_xml_attribute(attributes, "id")),
		     &path))
		return;
	(void)phrase_add(b->names, sizeof b->names, "%s%.40s",
			 b->names[0] ? ", " : "", name);
	if (is_meant && !b->sheet_path[0] && path.len)
		memcpy(b->sheet_path, path.data, path.len);
}

static void take_format(struct xlsx_book *b, const char **attributes)
{
	const struct xlsx_format format = xlsx_format_of_code(
		drop_xml_attribute(attributes, "formatCode"));

	put_item(b, b->formats,
		 bytes_of_text(drop_xml_attribute(attributes, "numFmtId")),
		 (struct bytes){(const uint8_t *)&format, sizeof format});
}

static void take_cell_format(struct xlsx_book *b, const char **attributes)
{
	const struct bytes id =
		bytes_of_text(drop_xml_attribute(attributes, "numFmtId"));
	struct bytes found;
	uint64_t n = 0;

	(void)text_read_u64(id, &n);
	const uint8_t style = xlsx_style_of_builtin(n);
	struct xlsx_format format = {0, style, style};

	if (map_get(b->formats, id, &found))
		memcpy(&format, found.data, sizeof format);
	if (b->styles.len / sizeof format == XLSX_RANGES_MAX)
		drop_xml_fail(b->xml, "it has too many cell formats");
	value_buf_put(&b->styles, &format, sizeof format);
}

/* Conditional formats and named styles use the same elements elsewhere. */
static void mark_section(struct xlsx_book *b, const char *name, bool is_in)
{
	if (strcmp(name, "numFmts") == 0)
		b->is_in_formats = is_in;
	else if (strcmp(name, "cellXfs") == 0)
		b->is_in_cell_formats = is_in;
}

static void begin_book_element(void *ctx, const char *name,
			       const char **attributes)
{
	struct xlsx_book *b = ctx;

	if (b->stage == XLSX_STRINGS)
		xlsx_string_mark(&b->string, name, true);
	else if (strcmp(name, "Relationship") == 0)
		take_relation(b, attributes);
	else if (strcmp(name, "sheet") == 0)
		take_sheet(b, attributes);
	else if (strcmp(name, "workbookPr") == 0)
		b->is_1904 |= is_set(attributes, "date1904");
	else if (strcmp(name, "calcPr") == 0)
		b->is_uncalculated = is_set(attributes, "fullCalcOnLoad");
	else if (b->is_in_formats && strcmp(name, "numFmt") == 0)
		take_format(b, attributes);
	else if (b->is_in_cell_formats && strcmp(name, "xf") == 0)
		take_cell_format(b, attributes);
	else
		mark_section(b, name, true);
}

static void end_book_element(void *ctx, const char *name)
{
	struct xlsx_book *b = ctx;

	if (b->stage != XLSX_STRINGS)
		mark_section(b, name, false);
	else if (strcmp(name, "si") == 0)
		add_shared_string(b);
	else
		xlsx_string_mark(&b->string, name, false);
}

static void take_book_text(void *ctx, struct bytes text)
{
	struct xlsx_book *b = ctx;

	xlsx_string_add(&b->string, b->xml, text);
}

/* -- the book -------------------------------------------------------------- */
void xlsx_book_init(struct xlsx_book *b, struct drop_xml *xml,
		    const char *wanted, const char *folder)
{
	*b = (struct xlsx_book){.xml = xml,
				.wanted = wanted,
				.folder = folder,
				.sheets = map_new(),
				.formats = map_new()};
	snprintf(b->paths[XLSX_RELATIONS], XLSX_PATH_BYTES,
		 "%s_rels/workbook.xml.rels", folder);
	snprintf(b->paths[XLSX_WORKBOOK], XLSX_PATH_BYTES, "%sworkbook.xml",
		 folder);
}

int xlsx_book_step(struct xlsx_book *b, struct err *e)
{
	const struct drop_xml_sink sink = {b, begin_book_element,
					   end_book_element, take_book_text};
	const char *path = b->paths[b->stage];

	if (path[0] && !b->has_begun && drop_xml_begin(b->xml, path, &sink, e))
		return e->code;
	const int rc = path[0] ? drop_xml_step(b->xml, e) : 0;

	b->has_begun = rc > 0;
	if (rc)
		return rc;
	if (b->stage == XLSX_WORKBOOK && !b->sheet_path[0])
		return err_set(e, ERR_DATA,
			       "the workbook has no %s%.40s, only %.150s; "
			       "name one in the table, as in *.xlsx#Sheet1",
			       b->wanted ? "sheet named " : "visible sheet",
			       b->wanted ? b->wanted : "", b->names);
	return b->stage++ < XLSX_STRINGS;
}

void xlsx_book_clear(struct xlsx_book *b)
{
	map_free(b->sheets);
	map_free(b->formats);
	value_buf_free(&b->string.text);
	value_buf_free(&b->styles);
	value_buf_free(&b->strings);
	free(b->string_ends);
}
