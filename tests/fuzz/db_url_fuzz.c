/* Database URLs: any text is parsed or refused, and the password appears in no
 * message. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/define/common/db_url.h"
#include "node/define/define.h"

static void parse(const char *text, const struct connector *kind)
{
	struct arena arena;
	struct db_url url = {
		.arena = &arena, .kinds = connectors_at, .kind = kind};
	struct err e = {0};

	arena_init(&arena, 1024);
	const struct connector *catalog =
		kind ? NULL : db_url_catalog_kind(connectors_at, text);

	url.kind = catalog ? catalog : kind;
	if (catalog ? db_url_parse_catalog(&url, text, &e)
		    : db_url_parse(&url, text, &e)) {
		CHECK(e.code == ERR_INVALID);
		/* Only the name of a parameter may be quoted. */
		CHECK(!strstr(e.text, "hunter2") || strpbrk(text, "?&; "));
	} else {
		CHECK(url.kind && url.n_options <= DB_URL_OPTIONS_MAX);
		CHECK(strlen(url.ignored) < DB_URL_IGNORED_BYTES);
		for (size_t i = 0; i < url.n_options; i++)
			CHECK(db_url_get(&url, url.options[i].name));
	}
	arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *text = strndup(len ? (const char *)data : "", len);

	CHECK(text);
	parse(text, NULL);
	for (size_t i = 0; connectors_at(i); i++)
		if (db_url_is_supported(connectors_at(i)))
			parse(text, connectors_at(i));
	free(text);
	return 0;
}
