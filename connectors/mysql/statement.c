#include "connectors/mysql/statement.h"

#include <string.h>

#include "connectors/mysql/token.h"

static bool ends_with(struct bytes b, const char *with)
{
	size_t len = strlen(with);

	return b.len >= len && memcmp(b.data + b.len - len, with, len) == 0;
}

/* Skips the assignments of SET STATEMENT and the FOR after them. That word may
 * also occur in a value: in parentheses, or as the name of a variable. */
static bool skip_settings(struct bytes *at)
{
	size_t depth = 0;
	struct token t;

	for (;;) {
		my_token_skip_blanks(at);
		const bool is_variable = my_token_begins(*at, "@");

		depth += my_token_begins(*at, "(");
		depth -= depth && my_token_begins(*at, ")");
		if (!my_token_next(at, &t) ||
		    (is_variable && !my_token_next(at, &t)))
			return false;
		if (!depth && !is_variable && my_token_is(&t, "for"))
			return true;
	}
}

/* MariaDB logs the prefix SET STATEMENT ... FOR, which may be repeated. It
 * writes nothing, because its values cannot call stored functions. */
static struct bytes without_prefix(struct bytes text)
{
	struct bytes at = text;

	while (my_token_accept(&at, "set") &&
	       my_token_accept(&at, "statement") && skip_settings(&at))
		text = at;
	return text;
}

/* -- kinds ----------------------------------------------------------------- */
static struct statement of_tables(enum statement_kind kind, struct bytes at,
				  bool is_temporary)
{
	my_token_accept_if(&at);
	return (struct statement){
		.kind = kind, .is_temporary = is_temporary, .names = at};
}

static const struct statement nothing = {.kind = STATEMENT_OTHER};

static bool has_word(struct bytes at, const char *word)
{
	struct token t;

	while (my_token_next(&at, &t))
		if (my_token_is(&t, word))
			return true;
	return false;
}

/* DROP INDEX name ON table */
static struct statement read_drop_index(struct bytes at)
{
	struct token t;

	while (my_token_next(&at, &t)) {
		if (!my_token_is(&t, "on"))
			continue;
		struct statement s = of_tables(STATEMENT_ALTER, at, false);
		s.drops_index = true;
		return s;
	}
	return nothing;
}

static struct statement read_drop(struct bytes at)
{
	bool is_temporary = my_token_accept(&at, "temporary");

	if (my_token_accept(&at, "table") || my_token_accept(&at, "tables"))
		return of_tables(STATEMENT_DROP, at, is_temporary);
	if (my_token_accept(&at, "database") || my_token_accept(&at, "schema"))
		return of_tables(STATEMENT_DROP_DATABASE, at, false);
	return my_token_accept(&at, "index") ? read_drop_index(at) : nothing;
}

/* Behind CREATE TABLE. A query may call a function that writes to any table.
 * VALUES also introduces the bounds of a partition. */
static bool has_query(struct bytes at)
{
	struct token t;

	while (my_token_next(&at, &t))
		if (my_token_is(&t, "select") || my_token_is(&t, "table") ||
		    (my_token_is(&t, "values") &&
		     !my_token_accept(&at, "less") &&
		     !my_token_accept(&at, "in")))
			return true;
	return false;
}

static struct statement read_create(struct bytes at)
{
	bool is_anew =
		my_token_accept(&at, "or") && my_token_accept(&at, "replace");
	bool is_temporary = my_token_accept(&at, "temporary");
	if (!my_token_accept(&at, "table"))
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
	if (!my_token_accept(&text, "create"))
		return nothing;
	if (my_token_accept(&text, "table"))
		return of_tables(STATEMENT_REPLACE, text, false);
	if (my_token_accept(&text, "or"))
		my_token_accept(&text, "replace");
	if (!my_token_accept(&text, "unique") &&
	    !my_token_accept(&text, "fulltext"))
		my_token_accept(&text, "spatial");
	*is_index = my_token_accept(&text, "index");
	while (*is_index && my_token_next(&text, &t))
		if (my_token_is(&t, "on"))
			return of_tables(STATEMENT_REPLACE, text, false);
	return nothing;
}

static bool is_cascading(struct bytes at)
{
	struct token t;

	if (!has_word(at, "references"))
		return false;
	while (my_token_next(&at, &t)) {
		if (!my_token_is(&t, "on") ||
		    (!my_token_accept(&at, "delete") &&
		     !my_token_accept(&at, "update")))
			continue;
		if (my_token_accept(&at, "cascade") ||
		    my_token_accept(&at, "set"))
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

	while (my_token_next(&at, &t))
		for (size_t i = 0; i < sizeof words / sizeof *words; i++)
			if (my_token_is(&t, words[i]) &&
			    (my_token_accept(&at, "partition") ||
			     my_token_accept(&at, "tablespace") ||
			     (i == 3 && my_token_accept(&at, "table"))))
				return true;
	return false;
}

static bool drops_index(struct bytes at)
{
	static const char *const words[] = {"index", "key", "primary",
					    "constraint"};
	struct token t;

	while (my_token_next(&at, &t))
		for (size_t i = 0; i < sizeof words / sizeof *words; i++)
			if (my_token_is(&t, "drop") &&
			    my_token_accept(&at, words[i]))
				return true;
	return false;
}

static struct statement read_alter(struct bytes at)
{
	my_token_accept(&at, "online");
	my_token_accept(&at, "offline");
	bool is_ignoring = my_token_accept(&at, "ignore");
	my_token_accept(&at, "online");
	if (!my_token_accept(&at, "table"))
		return nothing;
	struct statement s = of_tables(STATEMENT_ALTER, at, false);
	s.is_moving = is_moving(at);
	s.is_cascading = is_cascading(at);
	s.drops_index = drops_index(at);
	s.is_ignoring = is_ignoring;
	s.is_widening = ends_with(at, MY_STATEMENT_WIDENS);
	return s;
}

static struct statement read_rename(struct bytes at)
{
	if (!my_token_accept(&at, "table") && !my_token_accept(&at, "tables"))
		return nothing;
	return of_tables(STATEMENT_RENAME, at, false);
}

static struct statement read_rollback(struct bytes at)
{
	my_token_accept(&at, "work");
	return (struct statement){.kind = my_token_accept(&at, "to")
						  ? STATEMENT_ROLLBACK_TO
						  : STATEMENT_ROLLBACK};
}

/* Only MySQL tells its beginning as text; MariaDB by its GTID. */
static struct statement read_xa(struct bytes at)
{
	enum statement_kind kind = STATEMENT_OTHER;

	if (my_token_accept(&at, "start") || my_token_accept(&at, "begin"))
		kind = STATEMENT_XA_BEGIN;
	else if (my_token_accept(&at, "end"))
		kind = STATEMENT_XA_END;
	else if (my_token_accept(&at, "commit"))
		kind = STATEMENT_XA_COMMIT;
	else if (my_token_accept(&at, "rollback"))
		kind = STATEMENT_XA_ROLLBACK;
	my_token_skip_blanks(&at);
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

	if (my_token_is(t, "analyze")) /* ANALYZE UPDATE does it, too */
		return my_token_accept(&behind, "table") ||
		       my_token_accept(&behind, "tables") ||
		       my_token_accept(&behind, "local") ||
		       my_token_accept(&behind, "no_write_to_binlog");
	if (my_token_is(t, "set"))
		return my_token_accept(&behind, "password") ||
		       my_token_accept(&behind, "default");
	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (my_token_is(t, words[i]))
			return true;
	return false;
}

struct statement my_statement_read(struct bytes text)
{
	struct bytes at = without_prefix(text);
	struct token t;

	if (!my_token_next(&at, &t))
		return nothing;
	if (my_token_is(&t, "begin"))
		return (struct statement){.kind = STATEMENT_BEGIN};
	if (my_token_is(&t, "commit"))
		return (struct statement){.kind = STATEMENT_COMMIT};
	if (my_token_is(&t, "rollback"))
		return read_rollback(at);
	if (my_token_is(&t, "truncate")) {
		my_token_accept(&at, "table");
		return of_tables(STATEMENT_TRUNCATE, at, false);
	}
	if (my_token_is(&t, "drop"))
		return read_drop(at);
	if (my_token_is(&t, "create"))
		return read_create(at);
	if (my_token_is(&t, "alter"))
		return read_alter(at);
	if (my_token_is(&t, "rename"))
		return read_rename(at);
	if (my_token_is(&t, "xa"))
		return read_xa(at);
	if (is_harmless_statement(&t, at))
		return nothing;
	return (struct statement){.kind = STATEMENT_CHANGE};
}

/* -- names ----------------------------------------------------------------- */
static bool take_statement_name(struct bytes *at, struct statement_name *out)
{
	struct token t;

	if (!my_token_next(at, &t) || !t.is_word)
		return false;
	*out = (struct statement_name){.name = t.text};
	struct bytes behind = *at;
	struct token dot;
	if (!my_token_next(&behind, &dot) || !my_token_begins(dot.text, ".") ||
	    dot.is_quoted)
		return true;
	if (!my_token_next(&behind, &t) || !t.is_word)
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
	while (!is_first && my_token_next(at, &t))
		if ((!t.is_word && my_token_begins(t.text, ",")) ||
		    my_token_is(&t, "to"))
			break;
	return at->len > 0 && take_statement_name(at, out);
}

/* Behind RENAME: not that of a column or an index. */
static bool next_new_name(struct bytes *at, struct statement_name *out)
{
	struct token t;

	while (my_token_next(at, &t)) {
		if (!my_token_is(&t, "rename") ||
		    my_token_accept(at, "column") ||
		    my_token_accept(at, "index") || my_token_accept(at, "key"))
			continue;
		struct bytes behind = *at;
		if (my_token_accept(at, "to") || my_token_accept(at, "as"))
			return take_statement_name(at, out);
		if (my_token_next(&behind, &t) && my_token_begins(t.text, "="))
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

	while (my_token_next(&text, &t))
		if (t.is_word && my_token_reads_as(t.text, name))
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
			has_one |= my_token_accept(at, words[i]);
	}
}

bool my_statement_is_of_server(struct bytes text, struct bytes database)
{
	struct bytes at = without_prefix(text);
	struct statement_name name;

	bool is_insert = my_token_accept(&at, "insert") ||
			 my_token_accept(&at, "replace");
	if (!is_insert && !my_token_accept(&at, "update") &&
	    !my_token_accept(&at, "delete"))
		return false;
	accept_options(&at);
	if (!take_statement_name(&at, &name) || has_word(at, "select"))
		return false;
	if (!is_insert && at.len && !my_token_accept(&at, "set") &&
	    !my_token_accept(&at, "where"))
		return false; /* several tables */
	if (!name.database.len)
		name.database = database;
	return my_token_reads_as(name.database, "mysql") ||
	       my_token_reads_as(name.database, "sys");
}
