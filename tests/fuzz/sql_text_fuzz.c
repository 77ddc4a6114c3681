/* The readers of SQL text in connectors/common: tokens, names, statements,
 * trigger bodies and checks. Whatever the text, they end and stay within it. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/constraint/check_constraint.h"
#include "connectors/common/constraint/trigger.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/ddl.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/sql/script.h"
#include "connectors/common/sql/sql.h"
#include "proto/definition.pb-c.h"

static const char *columns[] = {"id", "a", "b"};

static void check_within(const char *text, const char *at, size_t len)
{
	CHECK(at >= text);
	CHECK(at <= text + strlen(text) && len <= strlen(at));
}

static void read_tokens(const char *text)
{
	for (struct token t = token_read(text); t.kind != TOKEN_END;
	     t = token_read(t.at + t.len)) {
		CHECK(t.len > 0);
		check_within(text, t.at, t.len);
		(void)token_is_same(&t, &t);
	}
}

/* Any name that is quoted is read back unchanged. */
static void read_path(const char *text, char quote, struct arena *arena)
{
	struct sql quoted = {0};
	struct sql_path path;

	(void)sql_parse_path(text, quote, arena, &path);
	sql_quote(&quoted, text, quote);
	if (sql_parse_path(sql_finish(&quoted, arena), quote, arena, &path))
		CHECK(!path.schema && strcmp(path.name, text) == 0);
	else
		CHECK(!text[0]);
}

static void read_statements(const char *text)
{
	const char *at = text;

	for (struct ddl d; ddl_read(at, &d); at = d.next) {
		const struct ddl_part parts[] = {d.text, d.table, d.dropped,
						 d.name, d.definition};

		CHECK(d.next > at);
		for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
			check_within(text, parts[i].at, (size_t)parts[i].len);
	}
}

static void write_script(const char *text, enum native_kind kind,
			 struct arena *arena)
{
	struct sql_script *script = sql_script_new();
	FILE *out = fopen("/dev/null", "w");

	CHECK(out);
	(void)sql_script_add(script, online_repair(kind, text, arena), out);
	sql_script_join_owners(script);
	sql_script_free(script);
	CHECK(fclose(out) == 0);
}

static void check_need(void *text, const struct trigger_need *need)
{
	check_within(text, need->name.at, need->name.len);
}

static void read_trigger(char *text)
{
	Synod__Definition__Side side = {.table = (char[]){"public.t"},
					.is_target = true,
					.columns = (char *[]){(char[]){"a"}},
					.n_columns = 1};
	const struct connector_table table = {.side = &side};
	const struct trigger_place place = {&table, &table, 1, true};
	const struct trigger_look look = trigger_look(&place, text);
	char description[TRIGGER_TEXT_MAX];

	CHECK(strlen(trigger_text(&look, description)) < TRIGGER_TEXT_MAX);
	(void)trigger_sets(&place, text, "a");
	(void)trigger_asks(&table, text);
	trigger_needs(text, check_need, text);
}

static void read_syntax(const char *text, struct arena *arena)
{
	struct connector_column described[] = {{.name = "a"}, {.name = "b"}};
	const char *name = text, *group = text, *list = text;

	(void)syntax_take_name(&name, arena);
	(void)syntax_take_group(&group, arena);
	(void)syntax_take_list(&list, arena);
	check_within(text, name, 0);
	check_within(text, group, 0);
	check_within(text, list, 0);
	(void)syntax_after(text, "not null");
	(void)syntax_find_columns(text, (struct name_list){columns, 3}, arena);
	(void)syntax_is_alike(text, group);
	syntax_read_actions(&(struct schema_object){.definition = text});
	check_constraint_read(
		&(struct connector_schema){.columns = described, .n = 2}, text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	/* On the heap, the sanitizer sees a read beyond the end. */
	char *text = strndup(len ? (const char *)data : "", len);
	struct arena arena;

	CHECK(text);
	arena_init(&arena, 4096);
	read_tokens(text);
	read_path(text, '"', &arena);
	read_path(text, '`', &arena);
	read_statements(text);
	write_script(text, NATIVE_POSTGRES, &arena);
	write_script(text, NATIVE_MARIADB, &arena);
	write_script(text, NATIVE_SQLITE, &arena);
	read_trigger(text);
	read_syntax(text, &arena);
	arena_free(&arena);
	free(text);
	return 0;
}
