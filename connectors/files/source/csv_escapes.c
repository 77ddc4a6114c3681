/* Which program wrote a delimited file. The same bytes mean different values in
 * CSV, in the text format of COPY and in the output of mysql -B. The rows of a
 * file either rule out all but one reading, or read the same in all that are
 * left, or the file is refused. */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/value/text_scan.h"
#include "connectors/files/source/inner.h"

#define CHOICES                                                              \
	"set dialect: "                                                      \
	"copy (PostgreSQL COPY), mysql (mysql -B), outfile (INTO OUTFILE), " \
	"plain (psql -A, sqlite3) or csv (spreadsheets)"

static void note(struct drop_sheet *s, enum drop_sign sign)
{
	if (!s->signs[sign])
		s->signs[sign] = s->text->row_line;
}

/* Database clients write tabs and bars without quotes; commas mean CSV. */
static bool may_be_unquoted(const struct drop_sheet *s)
{
	return s->text->separator == '\t' || s->text->separator == '|';
}

static void use(struct drop_sheet *s, enum drop_dialect dialect)
{
	struct drop_text *t = s->text;

	s->dialect = dialect;
	t->has_escapes = dialect >= DROP_COPY;
	t->is_unquoted = dialect != DROP_CSV &&
			 (dialect != DROP_OUTFILE || !s->has_quoted_header);
	t->keeps_cr = dialect != DROP_CSV && s->has_lf;
	t->has_blanks &= dialect == DROP_CSV;
	if (t->has_escapes && !s->habits.mark)
		s->habits.mark = DROP_POINT;
}

bool drop_dialect_begin(struct drop_sheet *s)
{
	enum drop_dialect said = s->is_own ? DROP_CSV : s->manner->dialect;

	if (s->text->is_typed) {
		s->dialect = DROP_PLAIN;
		return false;
	}
	if (said || !may_be_unquoted(s) || s->has_quoted_header ||
	    s->text->has_blanks) {
		use(s, said ? said : DROP_CSV);
		s->refuses_short = said == DROP_PLAIN;
		return false;
	}
	use(s, DROP_PLAIN);
	return true;
}

bool drop_dialect_footer(const struct drop_text *t, int64_t *n_rows)
{
	struct text_scan s = text_scan(drop_text_cell(t, 0));

	if (t->n_cells != 1 || t->cells[0].is_quoted ||
	    !text_scan_is(&s, '(') || !text_scan_number(&s, 1, 18, n_rows) ||
	    !text_scan_is(&s, ' '))
		return false;
	return s.left > 1 && s.at[0] >= 'A' && s.at[s.left - 1] == ')';
}

bool drop_dialect_is_rule(const struct drop_text *t)
{
	const uint8_t *row = t->row.data;

	if (t->row.len >= 3 && (memcmp(row, "\xe2\x94\x8c", 3) == 0 ||
				memcmp(row, "\xe2\x94\x80", 3) == 0))
		return true;
	for (size_t i = 0; i < t->row.len; i++)
		if (!row[i] || !strchr("-+|: ", row[i]))
			return false;
	return t->row.len >= 3 && memmem(row, t->row.len, "--", 2);
}

static void see_backslashes(struct drop_sheet *s, struct bytes cell)
{
	const char *escapes = may_be_unquoted(s) ? "\\0bfnrtv" : "\\0,;";

	if (cell.len == 2 && memcmp(cell.data, "\\N", 2) == 0) {
		note(s, SIGN_NULL_ESCAPE);
		return;
	}
	for (size_t i = 0; i < cell.len; i++) {
		if (cell.data[i] != '\\')
			continue;
		if (++i == cell.len)
			note(s, SIGN_LAST_BACKSLASH);
		else if (cell.data[i] == '\n' ||
			 (cell.data[i] && strchr(escapes, cell.data[i])))
			note(s, SIGN_ESCAPE);
		else
			note(s, SIGN_NO_ESCAPE);
	}
}

/* Of a cell that begins with a quote. */
static enum drop_sign judge_quotes(struct bytes cell)
{
	enum drop_sign sign = SIGN_QUOTED;

	while (cell.data[cell.len - 1] == '\r' ||
	       cell.data[cell.len - 1] == ' ')
		cell.len--;
	for (size_t i = 1; i < cell.len; i++) {
		if (cell.data[i] != '"')
			continue;
		if (++i == cell.len)
			return sign;
		if (cell.data[i] != '"')
			return SIGN_STRAY_QUOTE;
		sign = SIGN_DOUBLED_QUOTE;
	}
	return SIGN_OPEN_QUOTE;
}

static bool is_free_text(enum value_type type)
{
	return type == VALUE_TEXT || type == VALUE_ENUM ||
	       type == VALUE_NATIVE || type == VALUE_BYTES;
}

static void see_field(struct drop_sheet *s, const struct row_field *f,
		      struct bytes cell)
{
	bool is_text = is_free_text(f->form.type);

	if (cell.len == 0 && (!is_text || f->is_nullable))
		note(s, is_text ? SIGN_EMPTY_TEXT : SIGN_EMPTY_TYPED);
	if (cell.len == 0)
		return;
	if (bytes_compare(cell, bytes_of_text("NULL")) == 0)
		note(s, is_text ? SIGN_NULL_TEXT : SIGN_NULL_TYPED);
	else if (f->form.type == VALUE_BYTES && cell.data[0] != '\\')
		note(s, SIGN_BARE_BYTES);
	else if (f->form.type == VALUE_BYTES && cell.len >= 3 &&
		 memcmp(cell.data, "\\\\x", 3) == 0)
		note(s, SIGN_BYTEA);
	else if (!is_text && f->form.type != VALUE_JSON && cell.data[0] == '"')
		note(s, SIGN_QUOTED_TYPED);
}

void drop_dialect_look(struct drop_sheet *s)
{
	const struct drop_text *t = s->text;
	int64_t n;

	if (t->row_line <= s->header_line || (!t->row.len && t->n_cells == 1) ||
	    text_is_word(drop_text_cell(t, 0), "\\.") || drop_text_is_fence(t))
		return;
	if (drop_dialect_footer(t, &n)) {
		note(s, SIGN_FOOTER);
		return;
	}
	for (size_t i = 0; i < t->n_cells; i++) {
		struct bytes cell = drop_text_cell(t, i);

		see_backslashes(s, cell);
		if (t->is_unquoted && cell.data[0] == '"')
			note(s, judge_quotes(cell));
		if (t->cells[i].is_quoted)
			note(s, SIGN_QUOTED);
		if (cell.len && memchr(cell.data, '\r', cell.len - 1))
			note(s, SIGN_CR);
	}
	if (t->n_cells != s->n_columns) {
		note(s, SIGN_RAGGED);
		return;
	}
	for (size_t i = 0; i < s->table->n_fields; i++)
		if (s->columns[i] != SIZE_MAX &&
		    !t->cells[s->columns[i]].is_quoted)
			see_field(s, &s->table->fields[i],
				  drop_text_cell(t, s->columns[i]));
}

static int refuse(const struct drop_sheet *s, enum drop_sign sign,
		  struct err *e)
{
	static const char *const doubts[SIGN__N] = {
		[SIGN_ESCAPE] = "a backslash that may be an escape or text",
		[SIGN_NULL_TEXT] = "the word NULL, which may be NULL or text",
		[SIGN_EMPTY_TEXT] = "an empty cell, which may be NULL or \"\"",
		[SIGN_BARE_BYTES] = "bytes that may be raw or base64",
		[SIGN_CR] = "a CR that may be text or the end of a row",
		[SIGN_QUOTED] = "quotes that may be part of the text",
		[SIGN_DOUBLED_QUOTE] = "quotes that may be part of the text"};

	return err_set(e, ERR_DATA, "line %" PRIu64 " has %s: " CHOICES,
		       s->signs[sign], doubts[sign]);
}

/* COPY, mysql -B and INTO OUTFILE escape every backslash, and leave no number
 * empty or in quotes. */
static bool may_have_escapes(const struct drop_sheet *s)
{
	const uint64_t *has = s->signs;

	return s->header_line <= 1 && !has[SIGN_NO_ESCAPE] &&
	       !has[SIGN_EMPTY_TYPED] && !has[SIGN_QUOTED_TYPED] &&
	       !has[SIGN_FOOTER] &&
	       (!has[SIGN_RAGGED] || has[SIGN_NULL_ESCAPE] ||
		has[SIGN_ESCAPE] || has[SIGN_LAST_BACKSLASH]) &&
	       (!has[SIGN_LAST_BACKSLASH] || has[SIGN_RAGGED]);
}

/* DROP_AUTO: nothing proves one with escapes. */
static enum drop_dialect find_escaped(const struct drop_sheet *s)
{
	const uint64_t *has = s->signs;

	if (has[SIGN_BYTEA])
		return DROP_COPY;
	if (has[SIGN_LAST_BACKSLASH])
		return DROP_OUTFILE;
	if (has[SIGN_OPEN_QUOTE] && has[SIGN_RAGGED])
		return DROP_AUTO;
	if (has[SIGN_NULL_ESCAPE])
		return has[SIGN_BARE_BYTES] ? DROP_OUTFILE : DROP_COPY;
	return has[SIGN_NULL_TYPED] && s->has_lf && s->text->separator == '\t'
		       ? DROP_MYSQL
		       : DROP_AUTO;
}

/* What would be another value if the file had escapes; SIGN__N: nothing. Rows
 * that end in CR LF come from a spreadsheet, unless something speaks against
 * it.
 */
static enum drop_sign find_doubt(const struct drop_sheet *s)
{
	const uint64_t *has = s->signs;
	bool is_tab = s->text->separator == '\t';

	if (has[SIGN_ESCAPE])
		return SIGN_ESCAPE;
	if (is_tab && has[SIGN_NULL_TEXT] && !has[SIGN_NULL_TYPED])
		return SIGN_NULL_TEXT;
	if (is_tab && s->has_lf && has[SIGN_EMPTY_TEXT])
		return SIGN_EMPTY_TEXT;
	if (is_tab && s->has_lf && has[SIGN_BARE_BYTES])
		return SIGN_BARE_BYTES;
	return has[SIGN_CR] ? SIGN_CR : SIGN__N;
}

/* Only there does a line break leave a part that looks like a whole row. */
static bool has_text_at_an_end(const struct drop_sheet *s)
{
	size_t n_typed = 0;

	for (size_t i = 0; i < s->table->n_fields; i++)
		n_typed += (s->columns[i] == 0 ||
			    s->columns[i] == s->n_columns - 1) &&
			   !is_free_text(s->table->fields[i].form.type);
	return n_typed < 2;
}

int drop_dialect_decide(struct drop_sheet *s, struct err *e)
{
	const uint64_t *has = s->signs;
	bool is_csv = has[SIGN_QUOTED_TYPED] ||
		      (has[SIGN_OPEN_QUOTE] && has[SIGN_RAGGED]);
	bool is_plain = has[SIGN_STRAY_QUOTE] || has[SIGN_FOOTER] ||
			(has[SIGN_OPEN_QUOTE] && !has[SIGN_RAGGED]);
	enum drop_dialect found =
		may_have_escapes(s) ? find_escaped(s) : DROP_AUTO;

	if (found) {
		use(s, found);
		return 0;
	}
	if (!is_csv && may_have_escapes(s) && find_doubt(s) != SIGN__N)
		return refuse(s, find_doubt(s), e);
	if (!is_csv && !is_plain && s->has_lf && has[SIGN_QUOTED] &&
	    !has[SIGN_DOUBLED_QUOTE])
		return refuse(s, SIGN_QUOTED, e);
	use(s, is_plain && !is_csv ? DROP_PLAIN : DROP_CSV);
	s->refuses_short = s->dialect == DROP_PLAIN ||
			   (!is_csv && s->has_lf && s->header_line <= 1 &&
			    !has[SIGN_DOUBLED_QUOTE] && has_text_at_an_end(s));
	return 0;
}

int drop_dialect_check(const struct drop_sheet *s, struct err *e)
{
	const uint64_t *has = s->signs;

	if (s->manner->dialect || s->is_own || s->dialect != DROP_CSV)
		return 0;
	if (has[SIGN_FOOTER] && has[SIGN_QUOTED])
		return refuse(s, SIGN_QUOTED, e);
	if (has[SIGN_ESCAPE] && !has[SIGN_NO_ESCAPE] &&
	    (has[SIGN_NULL_ESCAPE] ||
	     (!may_be_unquoted(s) && s->has_lf && may_have_escapes(s))))
		return refuse(s, SIGN_ESCAPE, e);
	return 0;
}
