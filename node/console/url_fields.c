#include "node/console/url_fields.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "node/ctl/output.h"
#include "node/define/common/db_url.h"
#include "node/define/define.h"

enum { URL_ARENA_BYTES = 1024 };

static json_t *url_problem(const char *text)
{
	return json_pack("{s:o}", "problem", output_string(text));
}

static json_t *url_options(const struct db_url *u)
{
	json_t *options = json_object();

	for (size_t i = 0; i < u->n_options; i++) {
		const char *value = u->options[i].value;

		/* A form field would alter such a value silently. */
		if (strpbrk(value, "\r\n") ||
		    !output_is_plain((const uint8_t *)value, strlen(value)) ||
		    json_object_set_new(options, u->options[i].name,
					json_string(value))) {
			json_decref(options);
			return url_problem(
				"the URL contains a control character or invalid UTF-8; "
				"write a literal % as %25");
		}
	}
	return json_pack("{s:s,s:o,s:o}", "type", u->kind->type, "options",
			 options, "ignored", output_string(u->ignored));
}

/* A type of the same dialect is kept, because mysql:// also reaches MariaDB. */
static bool names_other_dialect(const char *url, const struct connector *kind)
{
	const struct connector *named = db_url_kind(connectors_at, url);

	return named && strstr(url, "://") && named->kind != kind->kind;
}

json_t *url_fields_parse(struct bytes body)
{
	json_t *request =
		json_loadb((const char *)body.data, body.len, 0, NULL);
	const char *url = json_string_value(json_object_get(request, "url"));
	const char *type = json_string_value(json_object_get(request, "type"));
	const struct connector *kind =
		type ? db_url_kind(connectors_at, type) : NULL;

	if (!url || !kind) {
		json_decref(request);
		return NULL;
	}
	struct arena arena;
	struct db_url u = {
		.arena = &arena, .kinds = connectors_at, .kind = kind};
	struct err e = {0};

	if (!json_is_true(json_object_get(request, "is_type_fixed")) &&
	    names_other_dialect(url, kind))
		u.kind = NULL;
	arena_init(&arena, URL_ARENA_BYTES);
	json_t *result = db_url_parse(&u, url, &e) ? url_problem(e.text)
						   : url_options(&u);

	arena_free(&arena);
	json_decref(request);
	return result;
}
