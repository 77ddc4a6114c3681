/* The header of CSV: its line, its separator, and which column is which field.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "base/digest.h"
#include "connectors/common/value/text_scan.h"
#include "connectors/files/source/inner.h"

#define ALIGNED                                                                             \
	"the file is a table aligned for display, which does not preserve values exactly; " \
	"export it with psql --csv, mysql -B or sqlite3 -csv -header"

void drop_header_fold(struct bytes name, char out[DROP_NAME_BYTES])
{
	size_t len = 0;

	for (size_t i = 0; i < name.len && len + 1 < DROP_NAME_BYTES; i++) {
		uint8_t c = name.data[i], before = i ? name.data[i - 1] : 0;
		if ((c >= 'A' && c <= 'Z') ||
		    (before == 0xc3 && c >= 0x80 && c < 0x9f))
			c += 0x20;
		if (before == 0xc2 && c == 0xa0 && len > 0)
			len--;
		else if (c >= 0x80 || (c >= 'a' && c <= 'z') ||
			 (c >= '0' && c <= '9'))
			out[len++] = (char)c;
	}
	out[len] = 0;
}

/* How many cells of the row at hand may be that field; *at is one of them. */
static size_t find_column(const struct drop_text *t, const char *field,
			  size_t *at)
{
	char wanted[DROP_NAME_BYTES], name[DROP_NAME_BYTES];
	size_t n_same = 0, n_alike = 0;

	drop_header_fold(bytes_of_text(field), wanted);
	*at = SIZE_MAX;
	for (size_t i = 0; i < t->n_cells; i++) {
		struct bytes cell = drop_cell_trim(drop_text_cell(t, i));
		drop_header_fold(cell, name);
		if (bytes_compare(cell, bytes_of_text(field)) == 0) {
			n_same++;
			*at = i;
		} else if (!n_same && name[0] && strcmp(name, wanted) == 0) {
			n_alike++;
			*at = i;
		}
	}
	return n_same ? n_same : n_alike;
}

static size_t count_fields(const struct drop_sheet *s)
{
	size_t n = 0, last = SIZE_MAX, at;

	for (size_t i = 0; i < s->table->n_fields; i++) {
		if (s->table->fields[i].source != ROW_MEMBER ||
		    !find_column(s->text, s->table->fields[i].name, &at))
			continue;
		n += at != last;
		last = at;
	}
	return n;
}

uint64_t drop_header_digest(const struct drop_text *t)
{
	uint64_t digest = 0;

	/* Cell by cell, so that ABC is not the header A, B, C. */
	for (size_t i = 0; i < t->n_cells; i++) {
		const struct bytes cell = drop_text_cell(t, i);

		if (cell.len)
			digest = digest64_seed(cell.data, cell.len, digest);
	}
	return digest;
}

/* Excel's first line "sep=;", or else what is said, or else all. */
static void list_separators(struct drop_sheet *s, char out[5])
{
	snprintf(out, 5, ",;\t|");
	if (s->manner->separator)
		snprintf(out, 5, "%c", s->manner->separator);
	if (s->text->is_typed) {
		out[1] = 0;
		return;
	}
	drop_text_rewind(s->text, 0);
	if (drop_text_next(s->text, NULL) != 1)
		return;
	struct text_scan line = text_scan(drop_text_cell(s->text, 0));
	(void)text_scan_is(&line, '"');
	if (line.left >= 5 && line.at[4] && line.at[4] < 0x80 &&
	    text_is_word((struct bytes){line.at, 4}, "sep="))
		snprintf(out, 5, "%c", line.at[4]);
}

static bool is_own_column(const struct drop_text *t, size_t column)
{
	struct bytes name = drop_text_cell(t, column);

	return name.len > strlen(DROP_OWN_PREFIX) &&
	       memcmp(name.data, DROP_OWN_PREFIX, strlen(DROP_OWN_PREFIX)) == 0;
}

static bool is_field(const struct drop_sheet *s, size_t column)
{
	for (size_t i = 0; i < s->table->n_fields; i++)
		if (s->columns[i] == column)
			return true;
	return false;
}

/* For messages. */
static const char *name_header(const struct drop_sheet *s, char out[48])
{
	if (!s->header_line)
		return "the option `columns`";
	if (drop_text_has_schema(s->text))
		return "the file's schema";
	snprintf(out, 48, "the header in %s %" PRIu64,
		 s->text->is_typed ? "row" : "line", s->header_line);
	return out;
}

/* A field that is missing beside a column that is not read may be that one. */
static int check_names(const struct drop_sheet *s, struct err *e)
{
	struct bytes other = {0};
	char header[48];

	for (size_t i = 0; i < s->n_columns && !other.len; i++)
		if (!is_field(s, i) && !is_own_column(s->text, i))
			other = drop_cell_trim(drop_text_cell(s->text, i));
	for (size_t i = 0; other.len && i < s->table->n_fields; i++) {
		const struct row_field *f = &s->table->fields[i];

		if (f->source == ROW_MEMBER && s->columns[i] == SIZE_MAX &&
		    !f->has_default)
			return err_set(
				e, ERR_DATA,
				"%s lacks column %.64s and has unknown column '%.*s'; "
				"map one to the other in fields, or exclude the missing column with except",
				name_header(s, header), f->name,
				other.len < DROP_QUOTE_BYTES ? (int)other.len
							     : DROP_QUOTE_BYTES,
				other.data);
	}
	return 0;
}

/* The files target quotes the names of its columns, and the last one only if it
 * guards formulas. A spreadsheet that saves such a file drops the quotes. */
static void find_own_columns(struct drop_sheet *s)
{
	const struct drop_text *t = s->text;

	s->op_column = s->unchanged_column = DROP_NONE;
	for (size_t i = 0; i < t->n_cells; i++) {
		if (text_is_word(drop_text_cell(t, i), DROP_OWN_OP))
			s->op_column = i;
		if (text_is_word(drop_text_cell(t, i), DROP_OWN_UNCHANGED))
			s->unchanged_column = i;
	}
	s->is_own = s->op_column != DROP_NONE &&
		    s->unchanged_column != DROP_NONE && t->row_line == 1 &&
		    !t->is_typed && t->separator == ',' &&
		    t->cells[s->op_column].is_quoted;
	s->has_guards = s->is_own && !s->manner->keeps_formulas &&
			t->cells[s->unchanged_column].is_quoted;
}

static int take_header(struct drop_sheet *s, struct err *e)
{
	const struct drop_text *t = s->text;
	char header[48];

	find_own_columns(s);
	s->has_lf = !t->was_cr;
	s->has_quoted_header = t->cells[0].is_quoted;
	if (drop_text_cell(t, 0).data[0] == '\'' && !s->is_own && !t->is_typed)
		return err_set(
			e, ERR_DATA,
			"the values are in single quotes, as in sqlite3's quote mode; "
			"export the file with -csv -header");
	s->header_digest = drop_header_digest(t);
	s->n_columns = t->n_cells;
	while (drop_cell_trim(drop_text_cell(t, s->n_columns - 1)).len == 0)
		s->n_columns--;
	for (size_t i = 0; i < s->table->n_fields; i++) {
		const struct row_field *f = &s->table->fields[i];
		struct err why;

		s->columns[i] = SIZE_MAX;
		if (f->source != ROW_MEMBER)
			continue;
		size_t n = find_column(t, f->name, &s->columns[i]);
		if (n > 1)
			return err_set(
				e, ERR_DATA,
				"%s has column %.64s twice; rename or remove one of them",
				name_header(s, header), f->name);
		if (n == 0 && row_may_lack(s->in, f, &why))
			return err_set(
				e, ERR_DATA, "%s, column %.64s: %.200s%s",
				name_header(s, header), f->name, why.text,
				f->is_key && s->header_line && !t->is_typed
					? "; export one row per line, below a header of column names"
					: "");
	}
	return check_names(s, e);
}

static bool has_blanks(const struct drop_text *t)
{
	for (size_t i = 1; i < t->n_cells; i++)
		if (t->cells[i].is_quoted ||
		    drop_text_cell(t, i).data[0] != ' ')
			return false;
	return true;
}

static int go_to_header(struct drop_sheet *s, char separator, struct err *e)
{
	int rc;

	drop_text_rewind(s->text, separator);
	while ((rc = drop_text_next(s->text, e)) == 1)
		if (s->text->row_line == s->header_line)
			return 0;
	return rc ? rc
		  : err_set(e, ERR_CHANGED,
			    "the file's header is no longer there; "
			    "the file changed while it was read" ADVICE_RETRY);
}

static const char *name_a_member(const struct row_table *t)
{
	size_t i = 0;

	while (i + 1 < t->n_fields && t->fields[i].source != ROW_MEMBER)
		i++;
	return t->fields[i].name;
}

static bool has_rule(struct drop_text *t)
{
	drop_text_rewind(t, 0);
	for (int i = 0; i < 3 && drop_text_next(t, NULL) == 1; i++)
		if (drop_dialect_is_rule(t))
			return true;
	return false;
}

static int refuse_headerless(struct drop_sheet *s, const struct err *why,
			     struct err *e)
{
	if (s->text->is_typed && why->code)
		return err_copy(e, why);
	if (s->text->is_typed)
		return err_set(
			e, ERR_DATA,
			"no column of the %s is named like a field such as %.64s; "
			"map the columns in fields%s",
			drop_text_has_schema(s->text) ? "file" : "sheet",
			name_a_member(s->table),
			drop_text_has_schema(s->text)
				? ""
				: ", name another sheet as in *.xlsx#Sheet2, or set columns");
	if (has_rule(s->text))
		return err_set(e, ERR_DATA, ALIGNED);
	return err_set(
		e, ERR_DATA,
		"the file is not NDJSON and has no header: "
		"none of its first rows names a field such as %.64s (export it with column names, "
		"or set columns)%s%.120s",
		name_a_member(s->table), why->code ? "; " : "", why->text);
}

/* The header is the first row that names the most fields. */
static int find_header_row(struct drop_sheet *s, struct err *e)
{
	struct drop_text *t = s->text;
	const size_t n_rows = drop_text_has_schema(t) ? 1 : DROP_TITLE_ROWS_MAX;
	char separators[5], best = 0;
	struct err why = {0};
	size_t most = 0;

	list_separators(s, separators);
	for (const char *c = separators; *c; c++) {
		drop_text_rewind(t, *c);
		for (size_t i = 0; i < n_rows && drop_text_next(t, &why) == 1;
		     i++) {
			size_t n = count_fields(s);
			if (n <= most)
				continue;
			most = n;
			best = *c;
			s->header_line = t->row_line;
		}
		if (why.code == ERR_IO)
			return err_copy(e, &why);
	}
	if (most == 0)
		return refuse_headerless(s, &why, e);
	if (go_to_header(s, best, e))
		return e->code;
	if (t->is_typed)
		return take_header(s, e);
	if ((best == '|' || t->n_cells == 1) && drop_text_next(t, NULL) == 1 &&
	    drop_dialect_is_rule(t))
		return err_set(e, ERR_DATA, ALIGNED);
	if (go_to_header(s, best, e))
		return e->code;
	t->has_blanks = has_blanks(t);
	return go_to_header(s, best, e) ? e->code : take_header(s, e);
}

/* Makes the option `columns` the row at hand. */
static int put_columns(const struct drop_sheet *s, struct err *e)
{
	struct drop_text *t = s->text;
	struct bytes name;

	t->row.len = t->n_cells = t->row_line = 0;
	for (size_t i = 0; topic_level(s->manner->columns, ',', i, &name);
	     i++) {
		name = drop_cell_trim(name);
		if (!drop_text_put(t, i, DROP_STRING,
				   name.len ? name : bytes_of_text("-")))
			return err_set(e, ERR_DATA,
				       "the option `columns` is too long; "
				       "export fewer columns");
	}
	return 0;
}

/* How many of the first rows have n cells, or one more that is empty. */
static size_t count_fitting(struct drop_text *t, char separator, size_t n)
{
	size_t n_fitting = 0;

	drop_text_rewind(t, separator);
	for (int i = 0; i < DROP_TITLE_ROWS_MAX && drop_text_next(t, NULL) == 1;
	     i++)
		n_fitting += t->n_cells == n ||
			     (t->n_cells == n + 1 && !t->cells[n].len);
	return n_fitting;
}

/* Without a header, the separator is the one that yields the most rows of the
 * right width. Quotes may be text, so they are also tried as such. */
static int take_columns(struct drop_sheet *s, struct err *e)
{
	struct drop_text *t = s->text;
	char separators[5], best = ',';
	size_t most = t->is_typed ? SIZE_MAX : 0;
	bool has_quotes = false;

	if (put_columns(s, e))
		return ERR_DATA;
	const size_t n_columns = t->n_cells;

	list_separators(s, separators);
	for (size_t i = 0; i < 2 * strlen(separators); i++) {
		t->is_unquoted = i % 2;
		const size_t n = count_fitting(t, separators[i / 2], n_columns);

		if (t->failure.code == ERR_IO)
			return err_copy(e, &t->failure);
		if (n > most)
			best = separators[i / 2];
		most = n > most ? n : most;
	}
	if (most == 0)
		return err_set(
			e, ERR_DATA,
			"none of the first rows has the %zu cells that the option `columns` lists; "
			"correct it, and write - for a column that is not read",
			n_columns);
	t->is_unquoted = false;
	drop_text_rewind(t, best);
	(void)drop_text_next(t, NULL);
	/* It has a header after all, which may have another order. */
	if (count_fields(s) > 1)
		return find_header_row(s, e);
	for (size_t i = 0; i < t->n_cells; i++)
		has_quotes |= t->cells[i].is_quoted;
	if (put_columns(s, e) || take_header(s, e))
		return ERR_DATA;
	s->has_quoted_header = has_quotes && s->manner->dialect == DROP_OUTFILE;
	return 0;
}

int drop_header_find(struct drop_sheet *s, struct err *e)
{
	struct drop_text *t = s->text;

	if (s->manner->columns && !drop_text_has_schema(t)
		    ? take_columns(s, e)
		    : find_header_row(s, e))
		return e->code;
	s->habits = (struct drop_habits){.mark = s->manner->mark,
					 .order = s->manner->order};
	t->n_cells_min = s->n_columns;
	drop_text_rewind(t, t->separator);
	return 0;
}
