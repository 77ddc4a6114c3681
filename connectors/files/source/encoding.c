/* The bytes of a file: which encoding they have, and their rows and cells. */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "connectors/files/source/inner.h"

/* Western words have no more letters beyond ASCII in a row than RUN_MAX. */
enum { RUN_MAX = 3, END = -1, END_OF_DOS = 0x1a };

/* -- the encoding ---------------------------------------------------------- */

static void add_byte(struct drop_bytes *b, uint8_t c)
{
	if (b->n < sizeof b->head)
		b->head[b->n] = c;
	if (c == 0)
		*(b->n % 2 ? &b->n_odd_zeros : &b->n_even_zeros) += 1;
	else
		b->ends_line = c == '\n' || c == '\r';
	b->n++;
	b->n_high = c >= 0x80 ? b->n_high + 1 : 0;
	b->has_run |= b->n_high > RUN_MAX;
	b->has_control |= c < '\b';
	if (b->n_due && (c & 0xc0) == 0x80) {
		b->n_wide += --b->n_due == 0;
		return;
	}
	b->n_stray += b->n_due || (c >= 0x80 && c < 0xc2) || c > 0xf4;
	b->n_due = c < 0xc2 || c > 0xf4 ? 0 : 1u + (c >= 0xe0) + (c >= 0xf0);
}

void drop_bytes_add(struct drop_bytes *b, struct bytes more)
{
	static const char mark[] = "\"" DROP_OWN_OP "\"";

	for (size_t i = 0; i < more.len; i++)
		add_byte(b, more.data[i]);
	b->is_own |= memmem(more.data, more.len, mark, strlen(mark)) != NULL;
}

static bool begins(const struct drop_bytes *b, const char *magic)
{
	return memcmp(b->head, magic, strlen(magic)) == 0;
}

int drop_bytes_check(const struct drop_bytes *b, struct err *e)
{
	static const char *const kinds[][2] = {
		{"PK\3\4", "a workbook (.xlsx, .ods) or a ZIP archive"},
		{"\xd0\xcf\x11\xe0", "an .xls workbook, or has a password"},
		{"\x1f\x8b", "compressed with gzip"},
		{"\x28\xb5\x2f\xfd", "compressed with zstd"},
		{"PAR1\x15", "Parquet"},
		{"PARE\x15", "encrypted Parquet"},
		{"Obj\1", "Avro"},
		{"%PDF-", "a PDF"},
		{"SQLite f", "a SQLite database"},
		{"<?xml", "XML"},
		{"<html", "HTML"}};

	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
		if (begins(b, kinds[i][0]))
			return err_set(
				e, ERR_DATA,
				"the file is %s; save it as CSV or NDJSON",
				kinds[i][1]);
	return 0;
}

static const char *encoding_of_mark(const struct drop_bytes *b)
{
	if (begins(b, "\xff\xfe"))
		return b->n > 2 && !b->head[2] && !b->head[3] ? "UTF-32LE"
							      : "UTF-16LE";
	if (begins(b, "\xfe\xff"))
		return "UTF-16BE";
	return begins(b, "\xef\xbb\xbf") ? "UTF-8" : NULL;
}

int drop_bytes_encoding(const struct drop_bytes *b, const char *said,
			const char **out, struct err *e)
{
	const char *name = encoding_of_mark(b);
	uint64_t odd = b->n_odd_zeros, even = b->n_even_zeros;
	bool is_utf8 = !b->n_stray && !b->n_due;

	if (b->is_own && is_utf8 && !name)
		name = NULL;
	else if (name || said)
		name = name ? name : said;
	else if (odd > b->n / 4 && even < odd / 8 + 1)
		name = "UTF-16LE";
	else if (even > b->n / 4 && odd < even / 8 + 1)
		name = "UTF-16BE";
	else if (odd || even || (b->has_control && !is_utf8))
		return err_set(e, ERR_DATA,
			       "the file is binary or contains a NUL byte; "
			       "save it as CSV or NDJSON");
	else if (!is_utf8 && (b->n_wide || b->has_run))
		return err_set(
			e, ERR_DATA,
			"the file is not valid UTF-8 and does not look like Windows-1252; "
			"set encoding, or save it as UTF-8");
	else if (!is_utf8)
		name = "WINDOWS-1252";
	*out = name;
	return 0;
}

/* -- characters ------------------------------------------------------------ */

int drop_text_open(struct drop_text *t, int fd, const char *encoding,
		   struct err *e)
{
	t->fd = fd;
	t->row_bytes_max = DROP_ROW_BYTES;
	if (!encoding)
		return 0;
	t->codec = iconv_open("UTF-8", encoding);
	t->has_codec = (intptr_t)t->codec != -1;
	return t->has_codec
		       ? 0
		       : err_set(e, ERR_DATA,
				 "iconv on the capturing node cannot convert encoding %.40s; "
				 "convert the file to UTF-8",
				 encoding);
}

void drop_text_close(struct drop_text *t)
{
	if (t->has_codec)
		iconv_close(t->codec);
	value_buf_free(&t->row);
}

/* What is left of a character at the end of a chunk is read again. */
static void decode(struct drop_text *t, size_t n)
{
	char *src = (char *)t->raw, *dst = (char *)t->ready;
	size_t n_left = n, room = sizeof t->ready;

	(void)iconv(t->codec, &src, &n_left, &dst, &room);
	t->offset += n - n_left;
	t->len = sizeof t->ready - room;
	if (n_left == n)
		err_set(&t->failure, ERR_DATA,
			"line %" PRIu64
			" has bytes that are invalid in the file's encoding; "
			"set encoding, or save the file as UTF-8",
			t->line);
}

/* Returns a length, or the code of t->failure. */
static ssize_t read_chunk(struct drop_text *t, uint8_t *buf)
{
	struct bytes found;

	if (!t->input) {
		ssize_t n = pread(t->fd, buf, sizeof t->raw, (off_t)t->offset);

		return n < 0 ? err_set(&t->failure, ERR_IO, "%s",
				       strerror(errno))
			     : n;
	}
	if (drop_input_read(t->input, t->offset, &found, &t->failure))
		return t->failure.code;
	if (found.len > sizeof t->raw)
		found.len = sizeof t->raw;
	memcpy(buf, found.data, found.len);
	return (ssize_t)found.len;
}

static int peek(struct drop_text *t)
{
	while (t->at == t->len && !t->failure.code) {
		ssize_t n = read_chunk(t, t->has_codec ? t->raw : t->ready);

		t->at = t->len = 0;
		if (n <= 0)
			return END;
		if (t->has_codec) {
			decode(t, (size_t)n);
		} else {
			t->len = (size_t)n;
			t->offset += t->len;
		}
	}
	return t->at < t->len ? t->ready[t->at] : END;
}

static int take_byte(struct drop_text *t)
{
	int c = peek(t);

	if (c == END)
		return END;
	t->at++;
	t->line += c == '\n';
	return c;
}

/* Outside of quotes each end of a line, CR LF and CR too, is one LF. */
static int take(struct drop_text *t)
{
	int c = take_byte(t);

	if (c == END_OF_DOS && peek(t) == END)
		return END;
	if (c == '\n')
		t->was_cr = false;
	if (c != '\r' || t->keeps_cr)
		return c;
	if (peek(t) == '\n')
		t->at++;
	t->line++;
	t->was_cr = true;
	return '\n';
}

/* After a backslash. */
static int take_escaped(struct drop_text *t)
{
	static const char letters[] = "bfnrtv0", bytes[] = "\b\f\n\r\t\v";
	int c = take(t);
	const char *at = c > 0 ? strchr(letters, c) : NULL;

	if (at)
		return bytes[at - letters];
	return c == END ? '\\' : c;
}

void drop_text_rewind(struct drop_text *t, char separator)
{
	t->offset = t->at = t->len = 0;
	t->line = 1;
	t->failure.code = 0;
	t->separator = separator;
	t->is_in_list = false;
	if (t->input)
		drop_input_choose(t->input, t->input->part);
	if (t->is_typed)
		return;
	if (t->has_codec)
		(void)iconv(t->codec, NULL, NULL, NULL, NULL);
	while (peek(t) == 0xef && t->len - t->at >= 3 &&
	       memcmp(t->ready + t->at, "\xef\xbb\xbf", 3) == 0)
		t->at += 3;
}

/* -- rows ------------------------------------------------------------------ */

static void keep(struct drop_text *t, int c)
{
	uint8_t byte = (uint8_t)c;

	if (t->row.len < t->row.cap && t->row.len < t->row_bytes_max) {
		t->row.data[t->row.len++] = byte;
	} else if (t->row.len < t->row_bytes_max) {
		value_buf_put(&t->row, &byte, 1);
	} else {
		err_set(&t->failure, ERR_DATA,
			"the row at line %" PRIu64
			" is longer than %zu MiB, or has an unclosed quote; "
			"correct the file",
			t->row_line, t->row_bytes_max >> 20);
		t->at = t->len;
	}
}

static bool ends_cell(const struct drop_text *t, int c)
{
	return c == END || c == '\n' || (t->separator && c == t->separator);
}

/* Behind the first quote. Returns what ends the cell. A quote that is not
 * doubled leaves open where cells and rows end, so the file is refused. */
static int take_quoted(struct drop_text *t)
{
	int c;

	while ((c = take_byte(t)) != END && (c != '"' || peek(t) == '"')) {
		if (c == '\\' && t->has_escapes)
			keep(t, take_escaped(t));
		else
			keep(t, c == '"' ? take_byte(t) : c);
	}
	bool is_closed = c == '"';
	while (is_closed && (c = take(t)) == ' ')
		continue;
	if (!t->failure.code && (!is_closed || !ends_cell(t, c)))
		err_set(&t->failure, ERR_DATA,
			"the row at line %" PRIu64
			" has an unclosed quote, or an unescaped quote inside a cell; "
			"correct it, or set dialect if a database client wrote the file",
			t->row_line);
	return c;
}

static int take_cell(struct drop_text *t, struct drop_cell *cell)
{
	int c = take(t);

	if (c == ' ' && t->has_blanks && t->n_cells > 1)
		c = take(t);
	*cell = (struct drop_cell){.at = t->row.len,
				   .is_quoted = c == '"' && t->separator &&
						!t->is_unquoted,
				   .is_null = c == '\\' && peek(t) == 'N'};
	if (cell->is_quoted)
		c = take_quoted(t);
	for (; !cell->is_quoted && !ends_cell(t, c); c = take(t))
		keep(t, c == '\\' && t->has_escapes ? take_escaped(t) : c);
	cell->len = t->row.len - cell->at;
	cell->is_null &= cell->len == (t->has_escapes ? 1U : 2U);
	return c;
}

/* Returns what follows the blanks, commas and brackets between two objects. */
static int skip_to_object(struct drop_text *t)
{
	for (;;) {
		int c = take(t);

		if (c == (t->is_in_list ? ']' : '['))
			t->is_in_list = !t->is_in_list;
		else if (c <= 0 || !strchr(" \t\n,", c))
			return c;
	}
}

/* Only finds its end; whether it is JSON shows when it is read. */
static int take_object(struct drop_text *t, struct err *e)
{
	int c = skip_to_object(t);
	bool is_in_string = false, is_escaped = false;
	size_t depth = 0;

	t->row_line = t->line;
	if (c == END && !t->is_in_list && !t->failure.code)
		return 0;
	for (; c != END && (depth || c == '{'); c = take(t)) {
		keep(t, c);
		is_in_string ^= c == '"' && !is_escaped;
		is_escaped = is_in_string && !is_escaped && c == '\\';
		depth += !is_in_string && c == '{';
		if (is_in_string || c != '}' || --depth > 0)
			continue;
		t->cells[t->n_cells++] = (struct drop_cell){.len = t->row.len};
		return t->failure.code ? err_copy(e, &t->failure) : 1;
	}
	if (t->failure.code)
		return err_copy(e, &t->failure);
	return err_set(
		e, ERR_DATA,
		"line %" PRIu64
		" is not a complete JSON object, or the array is truncated; "
		"write one object per line, as jq -c does",
		t->row_line);
}

bool drop_text_put(struct drop_text *t, size_t column, enum drop_kind kind,
		   struct bytes text)
{
	if (column < t->n_cells || column >= DROP_CELLS_MAX ||
	    t->row.len + text.len > t->row_bytes_max)
		return false;
	while (t->n_cells <= column)
		t->cells[t->n_cells++] = (struct drop_cell){.at = t->row.len};
	t->cells[column].len = text.len;
	t->cells[column].kind = kind;
	if (text.len)
		value_buf_put(&t->row, text.data, text.len);
	return true;
}

bool drop_text_has_schema(const struct drop_text *t)
{
	return t->input && t->input->format->has_schema;
}

/* The offset only shows that more of the file may have been read. */
static int take_typed_row(struct drop_text *t, struct err *e)
{
	t->row.len = t->n_cells = 0;
	t->offset++;
	const int rc = drop_input_next(t->input, t, &t->failure);

	if (rc < 0)
		return err_copy(e, &t->failure);
	while (rc && t->n_cells < t->n_cells_min)
		t->cells[t->n_cells++] = (struct drop_cell){0};
	return rc;
}

int drop_text_next(struct drop_text *t, struct err *e)
{
	if (t->is_typed)
		return t->failure.code ? err_copy(e, &t->failure)
				       : take_typed_row(t, e);
	bool has_row = peek(t) != END;

	t->row.len = t->n_cells = 0;
	t->row_line = t->line;
	if (t->has_objects)
		return take_object(t, e);
	for (int c = 0; has_row && !t->failure.code && c != END && c != '\n';) {
		if (t->n_cells == DROP_CELLS_MAX)
			return err_set(
				e, ERR_DATA,
				"line %" PRIu64 " has more than %d cells; "
				"check the separator, or export fewer columns",
				t->row_line, DROP_CELLS_MAX);
		c = take_cell(t, &t->cells[t->n_cells++]);
	}
	return t->failure.code ? err_copy(e, &t->failure) : has_row;
}

struct bytes drop_text_cell(const struct drop_text *t, size_t i)
{
	if (i >= t->n_cells || t->cells[i].len == 0)
		return bytes_of_text("");
	return (struct bytes){t->row.data + t->cells[i].at, t->cells[i].len};
}

bool drop_text_is_fence(const struct drop_text *t)
{
	return t->n_cells == 1 && !t->cells[0].is_quoted && t->row.len >= 3 &&
	       memcmp(t->row.data, "```", 3) == 0;
}
