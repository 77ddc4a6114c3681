/* The splitter of pg_dump's output advances with each statement, and stays
 * within the text. So does the check of the SQL that a source may get. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/ctl/replicate/pg_script.h"
#include "node/ctl/replicate/source_sql.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *text = strndup(len ? (const char *)data : "", len);
	struct pg_statement statement = {0};
	struct arena arena;

	CHECK(text);
	arena_init(&arena, 4096);
	for (const char *at = text, *before = text;
	     pg_script_next(&at, &statement, &arena); before = at) {
		const char *rest = statement.sql;

		CHECK(at > before && at <= text + strlen(text));
		CHECK(statement.type && statement.tag);
		(void)pg_script_take_path(&rest, &arena);
		CHECK(rest <= statement.sql + strlen(statement.sql));
	}
	(void)source_sql_is_allowed(text);
	arena_free(&arena);
	free(text);
	return 0;
}
