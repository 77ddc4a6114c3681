#include "connectors/mysql/statement.h"

#include <string.h>
#include <strings.h>

/* -- words ----------------------------------------------------------------- */
struct token {
	struct bytes text;
	bool is_quoted; /* a name in backticks or double quotes */
	bool is_word;   /* that, or letters */
};

static bool is_letter(uint8_t c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
	       (c >= '0' && c <= '9') || c == '_' || c == '$' || c >= 0x80;
}

static bool is_blank(uint8_t c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool begins_with(struct bytes b, const char *with)
{
	size_t len = strlen(with);

	return b.len >= len && memcmp(b.data, with, len) == 0;
}

static bool ends_with(struct bytes b, const char *with)
{
	size_t len = strlen(with);

	return b.len >= len && memcmp(b.data + b.len - len, with, len) == 0;
}

static void skip_bytes(struct bytes *at, size_t len)
{
	if (len > at->len)
		len = at->len;
	at->data += len;
	at->len -= len;
}

/* Two dashes need a space or a control character after them. */
static bool is_line_comment(struct bytes at)
{
	return begins_with(at, "#") ||
	       (begins_with(at, "--") &&
		(at.len == 2 || at.data[2] <= ' ' || at.data[2] == 0x7f));
}

static void skip_line(struct bytes *at)
{
	while (at->len && *at->data != '\n')
		skip_bytes(at, 1);
}

static void skip_comment(struct bytes *at)
{
	skip_bytes(at, 2);
	while (at->len && !begins_with(*at, "*/"))
		skip_bytes(at, 1);
	skip_bytes(at, 2);
}

/* What a version comment holds is executed: only its marks are passed over. */
static bool skip_version(struct bytes *at)
{
	if (begins_with(*at, "/*!"))
		skip_bytes(at, 3);
	else if (begins_with(*at, "/*M!"))
		skip_bytes(at, 4);
	else
		return false;
	while (at->len && *at->data >= '0' && *at->data <= '9')
		skip_bytes(at, 1);
	return true;
}

static void skip_blanks(struct bytes *at)
{
	for (;;) {
		if (at->len && is_blank(*at->data))
			skip_bytes(at, 1);
		else if (is_line_comment(*at))
			skip_line(at);
		else if (skip_version(at))
			continue;
		else if (begins_with(*at, "/*"))
			skip_comment(at);
		else if (begins_with(*at, "*/"))
			skip_bytes(at, 2);
		else
			return;
	}
}

static struct bytes take_quoted(struct bytes *at, uint8_t quote)
{
	skip_bytes(at, 1);
	struct bytes text = {at->data, 0};
	while (at->len) {
		if (*at->data == '\\' && quote != '`') {
			skip_bytes(at, 2);
		} else if (*at->data != quote) {
			skip_bytes(at, 1);
		} else if (at->len > 1 && at->data[1] == quote) {
			skip_bytes(at, 2);
		} else {
			break;
		}
	}
	text.len = (size_t)(at->data - text.data);
	skip_bytes(at, 1);
	return text;
}

static bool next_token(struct bytes *at, struct token *out)
{
	skip_blanks(at);
	if (!at->len)
		return false;
	uint8_t c = *at->data;
	*out = (struct token){.text = {at->data, 1}};
	if (c == '`' || c == '"' || c == '\'') {
		out->text = take_quoted(at, c);
		out->is_quoted = out->is_word = c != '\'';
	} else if (is_letter(c)) {
		while (at->len && is_letter(*at->data))
			skip_bytes(at, 1);
		out->text.len = (size_t)(at->data - out->text.data);
		out->is_word = true;
	} else {
		skip_bytes(at, 1);
	}
	return true;
}

static bool reads_as(struct bytes text, const char *word)
{
	return text.len == strlen(word) &&
	       strncasecmp((const char *)text.data, word, text.len) == 0;
}

static bool is_key_word(const struct token *t, const char *word)
{
	return t->is_word && !t->is_quoted && reads_as(t->text, word);
}

/* Passes over the word if it comes next. */
static bool accept_word(struct bytes *at, const char *word)
{
	struct bytes behind = *at;
	struct token t;

	if (!next_token(&behind, &t) || !is_key_word(&t, word))
		return false;
	*at = behind;
	return true;
}

static void accept_if_exists(struct bytes *at)
{
	if (accept_word(at, "if")) {
		accept_word(at, "not");
		accept_word(at, "exists");
	}
}

/* Skips the assignments of SET STATEMENT and the FOR after them. That word may
 * also occur in a value: in parentheses, or as the name of a variable. */
static bool skip_settings(struct bytes *at)
{
	size_t depth = 0;
	struct token t;

	for (;;) {
		skip_blanks(at);
		const bool is_variable = begins_with(*at, "@");

		depth += begins_with(*at, "(");
		depth -= depth && begins_with(*at, ")");
		if (!next_token(at, &t) || (is_variable && !next_token(at, &t)))
			return false;
		if (!depth && !is_variable && is_key_word(&t, "for"))
			return true;
	}
}

/* MariaDB logs the prefix SET STATEMENT ... FOR, which may be repeated. It
 * writes nothing, because its values cannot call stored functions. */
static struct bytes without_prefix(struct bytes text)
{
	struct bytes at = text;

	while (accept_word(&at, "set") && accept_word(&at, "statement") &&
	       skip_settings(&at))
		text = at;
	return text;
}

/* -- kinds ----------------------------------------------------------------- */
static struct statement of_tables(enum statement_kind kind, struct bytes at,
				  bool is_temporary)
{
	accept_if_exists(&at);
	return (struct statement){
		.kind = kind, .is_temporary = is_temporary, .names = at};
}

static const struct statement nothing = {.kind = STATEMENT_OTHER};

static bool has_word(struct bytes at, const char *word)
{
	struct token t;

	while (next_token(&at, &t))
		if (is_key_word(&t, word))
			return true;
	return false;
}

/* DROP INDEX name ON table */
static struct statement read_drop_index(struct bytes at)
{
	struct token t;

	while (next_token(&at, &t)) {
		if (!is_key_word(&t, "on"))
			continue;
		struct statement s = of_tables(STATEMENT_ALTER, at, false);
		s.drops_index = true;
		return s;
	}
	return nothing;
}

static struct statement read_drop(struct bytes at)
{
	bool is_temporary = accept_word(&at, "temporary");

	if (accept_word(&at, "table") || accept_word(&at, "tables"))
		return of_tables(STATEMENT_DROP, at, is_temporary);
	if (accept_word(&at, "database") || accept_word(&at, "schema"))
		return of_tables(STATEMENT_DROP_DATABASE, at, false);
	return accept_word(&at, "index") ? read_drop_index(at) : nothing;
}

/* Behind CREATE TABLE. A query may call a function that writes to any table.
 * VALUES also introduces the bounds of a partition. */
static bool has_query(struct bytes at)
{
	struct token t;

	while (next_token(&at, &t))
		if (is_key_word(&t, "select") || is_key_word(&t, "table") ||
		    (is_key_word(&t, "values") && !accept_word(&at, "less") &&
		     !accept_word(&at, "in")))
			return true;
	return false;
}

static struct statement read_create(struct bytes at)
{
	bool is_anew = accept_word(&at, "or") && accept_word(&at, "replace");
	bool is_temporary = accept_word(&at, "temporary");
	if (!accept_word(&at, "table"))
		return nothing;
	/* MySQL: as CREATE ... SELECT is told; the rows come as rows. */
	if (ends_with(at, " START TRANSACTION"))
		return (struct statement){.kind = STATEMENT_BEGIN};
	/* Else its rows come as rows, and the text lacks the query. */
	if (has_query(at))
		return (struct statement){.kind = STATEMENT_CHANGE};
	return is_anew ? of_tables(STATEMENT_REPLACE, at, is_temporary)
		       : nothing;
}

struct statement my_statement_read_created(struct bytes text, bool *is_index)
{
	struct token t;

	text = without_prefix(text);
	if (!accept_word(&text, "create"))
		return nothing;
	if (accept_word(&text, "table"))
		return of_tables(STATEMENT_REPLACE, text, false);
	if (accept_word(&text, "or"))
		accept_word(&text, "replace");
	if (!accept_word(&text, "unique") && !accept_word(&text, "fulltext"))
		accept_word(&text, "spatial");
	*is_index = accept_word(&text, "index");
	while (*is_index && next_token(&text, &t))
		if (is_key_word(&t, "on"))
			return of_tables(STATEMENT_REPLACE, text, false);
	return nothing;
}

static bool is_cascading(struct bytes at)
{
	struct token t;

	if (!has_word(at, "references"))
		return false;
	while (next_token(&at, &t)) {
		if (!is_key_word(&t, "on") || (!accept_word(&at, "delete") &&
					       !accept_word(&at, "update")))
			continue;
		if (accept_word(&at, "cascade") || accept_word(&at, "set"))
			return true;
	}
	return false;
}

/* To add, reorganise or rebuild partitions leaves all rows where they are. */
static bool is_moving(struct bytes at)
{
	static const char *const words[] = {"drop", "truncate", "exchange",
					    "convert", "import"};
	struct token t;

	while (next_token(&at, &t))
		for (size_t i = 0; i < sizeof words / sizeof *words; i++)
			if (is_key_word(&t, words[i]) &&
			    (accept_word(&at, "partition") ||
			     accept_word(&at, "tablespace") ||
			     (i == 3 && accept_word(&at, "table"))))
				return true;
	return false;
}

static bool drops_index(struct bytes at)
{
	static const char *const words[] = {"index", "key", "primary",
					    "constraint"};
	struct token t;

	while (next_token(&at, &t))
		for (size_t i = 0; i < sizeof words / sizeof *words; i++)
			if (is_key_word(&t, "drop") &&
			    accept_word(&at, words[i]))
				return true;
	return false;
}

static struct statement read_alter(struct bytes at)
{
	accept_word(&at, "online");
	accept_word(&at, "offline");
	bool is_ignoring = accept_word(&at, "ignore");
	accept_word(&at, "online");
	if (!accept_word(&at, "table"))
		return nothing;
	struct statement s = of_tables(STATEMENT_ALTER, at, false);
	s.is_moving = is_moving(at);
	s.is_cascading = is_cascading(at);
	s.drops_index = drops_index(at);
	s.is_ignoring = is_ignoring;
	s.is_widening = ends_with(at, MY_STATEMENT_WIDENS);
	return s;
}

bool my_statement_drops(const struct statement *s, const char *column)
{
	struct bytes at = s->names;
	struct token t;

	if (s->kind != STATEMENT_ALTER)
		return false;
	while (next_token(&at, &t)) {
		if (!is_key_word(&t, "drop"))
			continue;
		accept_word(&at, "column");
		if (accept_word(&at, "if"))
			accept_word(&at, "exists");
		if (next_token(&at, &t) && t.is_word &&
		    reads_as(t.text, column))
			return true;
	}
	return false;
}

bool my_statement_redefines(const struct statement *s)
{
	return s->kind == STATEMENT_ALTER &&
	       (has_word(s->names, "modify") || has_word(s->names, "change") ||
		has_word(s->names, "convert"));
}

/* CHANGE says both names even where only the type is another one. */
bool my_statement_renames_to(const struct statement *s, const char *column,
			     const char *former)
{
	struct bytes at = s->names;
	struct token t, was, now;

	while (s->kind == STATEMENT_ALTER && next_token(&at, &t)) {
		bool is_change = is_key_word(&t, "change");
		if (!is_change &&
		    !(is_key_word(&t, "rename") && accept_word(&at, "column")))
			continue;
		if (is_change)
			accept_word(&at, "column");
		accept_if_exists(&at);
		if (!next_token(&at, &was) ||
		    (!is_change && !accept_word(&at, "to")) ||
		    !next_token(&at, &now))
			return false;
		if (reads_as(now.text, column) && !reads_as(was.text, column) &&
		    !reads_as(was.text, former))
			return true;
	}
	return false;
}

static struct statement read_rename(struct bytes at)
{
	if (!accept_word(&at, "table") && !accept_word(&at, "tables"))
		return nothing;
	return of_tables(STATEMENT_RENAME, at, false);
}

static struct statement read_rollback(struct bytes at)
{
	accept_word(&at, "work");
	return (struct statement){.kind = accept_word(&at, "to")
						  ? STATEMENT_ROLLBACK_TO
						  : STATEMENT_ROLLBACK};
}

/* Only MySQL tells its beginning as text; MariaDB by its GTID. */
static struct statement read_xa(struct bytes at)
{
	enum statement_kind kind = STATEMENT_OTHER;

	if (accept_word(&at, "start") || accept_word(&at, "begin"))
		kind = STATEMENT_XA_BEGIN;
	else if (accept_word(&at, "end"))
		kind = STATEMENT_XA_END;
	else if (accept_word(&at, "commit"))
		kind = STATEMENT_XA_COMMIT;
	else if (accept_word(&at, "rollback"))
		kind = STATEMENT_XA_ROLLBACK;
	skip_blanks(&at);
	return (struct statement){.kind = kind, .names = at};
}

/* Words with which a statement begins that changes no row. */
static bool is_harmless_statement(const struct token *t, struct bytes behind)
{
	static const char *const words[] = {
		"grant",   "revoke",    "savepoint", "release",   "flush",
		"reset",   "purge",     "change",    "start",     "optimize",
		"repair",  "check",     "install",   "uninstall", "lock",
		"unlock",  "use",       "kill",      "cache",     "signal",
		"prepare", "deallocate"};

	if (is_key_word(t, "analyze")) /* ANALYZE UPDATE does it, too */
		return accept_word(&behind, "table") ||
		       accept_word(&behind, "tables") ||
		       accept_word(&behind, "local") ||
		       accept_word(&behind, "no_write_to_binlog");
	if (is_key_word(t, "set"))
		return accept_word(&behind, "password") ||
		       accept_word(&behind, "default");
	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (is_key_word(t, words[i]))
			return true;
	return false;
}

struct statement my_statement_read(struct bytes text)
{
	struct bytes at = without_prefix(text);
	struct token t;

	if (!next_token(&at, &t))
		return nothing;
	if (is_key_word(&t, "begin"))
		return (struct statement){.kind = STATEMENT_BEGIN};
	if (is_key_word(&t, "commit"))
		return (struct statement){.kind = STATEMENT_COMMIT};
	if (is_key_word(&t, "rollback"))
		return read_rollback(at);
	if (is_key_word(&t, "truncate")) {
		accept_word(&at, "table");
		return of_tables(STATEMENT_TRUNCATE, at, false);
	}
	if (is_key_word(&t, "drop"))
		return read_drop(at);
	if (is_key_word(&t, "create"))
		return read_create(at);
	if (is_key_word(&t, "alter"))
		return read_alter(at);
	if (is_key_word(&t, "rename"))
		return read_rename(at);
	if (is_key_word(&t, "xa"))
		return read_xa(at);
	if (is_harmless_statement(&t, at))
		return nothing;
	return (struct statement){.kind = STATEMENT_CHANGE};
}

/* -- names ----------------------------------------------------------------- */
static bool take_statement_name(struct bytes *at, struct statement_name *out)
{
	struct token t;

	if (!next_token(at, &t) || !t.is_word)
		return false;
	*out = (struct statement_name){.name = t.text};
	struct bytes behind = *at;
	struct token dot;
	if (!next_token(&behind, &dot) || !begins_with(dot.text, ".") ||
	    dot.is_quoted)
		return true;
	if (!next_token(&behind, &t) || !t.is_word)
		return true;
	out->database = out->name;
	out->name = t.text;
	*at = behind;
	return true;
}

bool my_statement_next_name(const struct statement *s, struct bytes *at,
			    struct statement_name *out)
{
	struct token t;
	bool is_first = at->data == s->names.data;

	switch (s->kind) {
	case STATEMENT_TRUNCATE:
	case STATEMENT_REPLACE:
	case STATEMENT_ALTER:
	case STATEMENT_DROP_DATABASE:
		return is_first && take_statement_name(at, out);
	case STATEMENT_DROP:
	case STATEMENT_RENAME:
		break;
	default:
		return false;
	}
	/* Behind a name: "," or TO, and what a RENAME says about waiting. */
	while (!is_first && next_token(at, &t))
		if ((!t.is_word && begins_with(t.text, ",")) ||
		    is_key_word(&t, "to"))
			break;
	return at->len > 0 && take_statement_name(at, out);
}

/* Behind RENAME: not that of a column or an index. */
static bool next_new_name(struct bytes *at, struct statement_name *out)
{
	struct token t;

	while (next_token(at, &t)) {
		if (!is_key_word(&t, "rename") || accept_word(at, "column") ||
		    accept_word(at, "index") || accept_word(at, "key"))
			continue;
		struct bytes behind = *at;
		if (accept_word(at, "to") || accept_word(at, "as"))
			return take_statement_name(at, out);
		if (next_token(&behind, &t) && begins_with(t.text, "="))
			*at = behind;
		return take_statement_name(at, out);
	}
	return false;
}

bool my_statement_next_renamed(const struct statement *s, struct bytes *at,
			       struct statement_renamed *out)
{
	if (s->kind == STATEMENT_RENAME)
		return my_statement_next_name(s, at, &out->from) &&
		       my_statement_next_name(s, at, &out->to);
	return s->kind == STATEMENT_ALTER &&
	       my_statement_next_name(s, at, &out->from) &&
	       next_new_name(at, &out->to);
}

bool my_statement_mentions(struct bytes text, const char *name)
{
	struct token t;

	while (next_token(&text, &t))
		if (t.is_word && reads_as(t.text, name))
			return true;
	return false;
}

/* What may stand between the word and the table. */
static void accept_options(struct bytes *at)
{
	static const char *const words[] = {
		"low_priority", "high_priority", "delayed", "quick",
		"ignore",       "into",          "from"};
	bool has_one = true;

	while (has_one) {
		has_one = false;
		for (size_t i = 0; i < sizeof words / sizeof *words; i++)
			has_one |= accept_word(at, words[i]);
	}
}

bool my_statement_is_of_server(struct bytes text, struct bytes database)
{
	struct bytes at = without_prefix(text);
	struct statement_name name;

	bool is_insert =
		accept_word(&at, "insert") || accept_word(&at, "replace");
	if (!is_insert && !accept_word(&at, "update") &&
	    !accept_word(&at, "delete"))
		return false;
	accept_options(&at);
	if (!take_statement_name(&at, &name) || has_word(at, "select"))
		return false;
	if (!is_insert && at.len && !accept_word(&at, "set") &&
	    !accept_word(&at, "where"))
		return false; /* several tables */
	if (!name.database.len)
		name.database = database;
	return reads_as(name.database, "mysql") ||
	       reads_as(name.database, "sys");
}
