#include "connectors/common/schema/array_casts.h"

#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/value/sql_token.h"

const char *array_casts_remove(const char *text, struct arena *arena)
{
	const char *copied = text;
	struct sql s = {0};

	if (!strstr(text, "::character varying])::text[]"))
		return text;
	for (struct token t = token_read(text); t.kind != TOKEN_END;
	     t = token_read(t.at + t.len)) {
		const char *at = token_is_one(&t, "any all")
					 ? syntax_skip(t.at + t.len, "(")
					 : NULL;

		if (!at || at < copied ||
		    !strstr(syntax_take_group(&at, arena),
			    "::character varying])") ||
		    !syntax_skip(at, ": : text [ ] )"))
			continue;
		sql_put(&s, copied, (size_t)(at - copied));
		copied = syntax_skip(at, ": : text [ ]");
	}
	sql_add(&s, "%s", copied);
	return sql_finish(&s, arena);
}
