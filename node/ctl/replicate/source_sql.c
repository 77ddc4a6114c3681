#include "node/ctl/replicate/source_sql.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "connectors/common/value/sql_token.h"

enum { NESTING_MAX = 4 };

/* ? stands for a name, which may have a schema, and * for the rest. */
static const char *const allowed[] = {
	"begin",
	"commit",
	"set local *",
	"set session *",
	"lock table *",
	"do *",
	"explain *",
	"grant *",
	"revoke *",
	"alter role ? replication",
	"alter role ? bypassrls",
	"alter table ? replica identity full",
	"create publication *",
	"alter publication *",
	"create schema if not exists synod",
	"create table if not exists synod.checkpoint *",
	"create table if not exists _synod_checkpoint *",
	"create table if not exists ?._synod_checkpoint *",
	"create or replace function synod.partitions() *",
	"create event trigger synod_partitions *",
	"drop event trigger if exists synod_partitions",
	"set global binlog_row_metadata *",
};

/* In a DO block, the other statements belong to PL/pgSQL. */
static const char sql_commands[] =
	"alter call cluster comment copy create delete drop insert merge reassign refresh reindex truncate update vacuum";

static struct token next_token(struct token t)
{
	return token_read(t.at + t.len);
}

/* Also the placeholder of format(), such as %I. */
static struct token skip_name(struct token t)
{
	return next_token(token_is(&t, "%") ? next_token(t) : t);
}

static bool matches(const char *pattern, struct token t)
{
	for (struct token p = token_read(pattern); p.kind != TOKEN_END;
	     p = next_token(p)) {
		const struct token after = next_token(p);

		if (token_is(&p, "*"))
			return true;
		if (!token_is(&p, "?") && !token_is_same(&p, &t))
			return false;
		t = token_is(&p, "?") ? skip_name(t) : next_token(t);
		if (token_is(&p, "?") && token_is(&t, ".") &&
		    !token_is(&after, "."))
			t = skip_name(next_token(t));
	}
	return t.kind == TOKEN_END || token_is(&t, ";");
}

static bool is_listed(struct token first)
{
	for (size_t i = 0; i < sizeof allowed / sizeof *allowed; i++)
		if (matches(allowed[i], first))
			return true;
	return false;
}

static bool check_text(const char *sql, int depth);

/* The body of a block, or a statement for EXECUTE. */
static bool check_literal(struct token t, int depth)
{
	const size_t tag = t.at[0] == '$' ? strcspn(t.at + 1, "$") + 2 : 1;

	if (depth == NESTING_MAX || t.len < 2 * tag)
		return false;
	char *text = mem_zero(t.len, 1);

	memcpy(text, t.at + tag, t.len - 2 * tag);
	const bool is_allowed = check_text(text, depth + 1);

	free(text);
	return is_allowed;
}

static bool check_text(const char *sql, int depth)
{
	bool is_first = true, expects_code = false;

	for (struct token t = token_read(sql); t.kind != TOKEN_END;
	     t = next_token(t)) {
		const bool is_literal = t.at[0] == '\'' || t.at[0] == '$';

		if (is_first && !token_is(&t, ";") &&
		    (depth == 0 || token_is_one(&t, sql_commands)) &&
		    !is_listed(t))
			return false;
		if (expects_code && is_literal && !check_literal(t, depth))
			return false;
		expects_code = token_is_one(&t, "do execute as") ||
			       (expects_code &&
				(token_is(&t, "format") || token_is(&t, "(")));
		is_first = token_is(&t, ";") ||
			   (depth && token_is_one(&t, "begin then else loop"));
	}
	return true;
}

bool source_sql_is_allowed(const char *sql)
{
	return check_text(sql, 0);
}
