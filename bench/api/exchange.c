#include "bench/api/exchange.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#include <jansson.h>
#include <microhttpd.h>

struct exchange *exchange_new(void)
{
	struct exchange *x = calloc(1, sizeof *x);
	CHECK(x);
	x->query = json_object();
	x->headers = json_object();
	x->answer_headers = json_object();
	exchange_append(x, "", 0);
	return x;
}

void exchange_free(struct exchange *x)
{
	if (!x)
		return;
	json_decref(x->query);
	json_decref(x->headers);
	json_decref(x->json);
	json_decref(x->answer);
	json_decref(x->answer_headers);
	free(x->body);
	free(x->parts_text);
	free(x);
}

void exchange_append(struct exchange *x, const char *data, size_t len)
{
	char *body = realloc(x->body, x->body_len + len + 1);
	CHECK(body);
	memcpy(body + x->body_len, data, len);
	x->body = body;
	x->body_len += len;
	body[x->body_len] = 0;
}

/* A POST that only asks is known by the last word of its path. */
static bool only_asks(const char *word)
{
	static const char *const words[] = {"get",        "read",  "search",
					    "bulkfetch",  "token", "jql",
					    "search_read"};
	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (!strcmp(word, words[i]))
			return true;
	return false;
}

void exchange_parse(struct exchange *x, const char *method, const char *path)
{
	x->method = method;
	x->path = path;
	x->json = json_loadb(x->body, x->body_len, 0, NULL);
	x->parts_text = strdup(path);
	CHECK(x->parts_text);
	char *rest = NULL;
	const char *last = "";
	for (size_t i = 0; i < EXCHANGE_PARTS_MAX; i++) {
		char *part = strtok_r(i ? NULL : x->parts_text, "/", &rest);
		x->parts[i] = part ? part : "";
		if (!part)
			continue;
		MHD_http_unescape(part);
		x->n_parts++;
		last = part;
	}
	x->is_foreign =
		!strcmp(x->parts[0], "people") || !strcmp(x->parts[0], "mock");
	x->is_write = strcmp(method, "GET") != 0 &&
		      (strcmp(method, "POST") != 0 || !only_asks(last));
}

bool exchange_is(const struct exchange *x, const char *pattern)
{
	for (size_t i = 0; i <= x->n_parts; i++) {
		const char *word = i ? x->parts[i - 1] : x->method;
		size_t len = strcspn(pattern, " ");
		bool is_star = len == 1 && *pattern == '*';
		if (!is_star &&
		    (strlen(word) != len || strncmp(word, pattern, len) != 0))
			return false;
		pattern += len + (pattern[len] == ' ');
	}
	return !*pattern;
}

static const char *text_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text && *text ? text : NULL;
}

const char *exchange_query(const struct exchange *x, const char *name)
{
	return text_of(x->query, name);
}

const char *exchange_header(const struct exchange *x, const char *name)
{
	return text_of(x->headers, name);
}

void exchange_answer(struct exchange *x, unsigned status, json_t *body)
{
	json_decref(x->answer);
	x->status = status;
	x->answer = body;
}

void exchange_refuse(struct exchange *x, unsigned status, const char *why)
{
	exchange_answer(x, status, json_pack("{ss}", "error", why));
}

void exchange_tell(struct exchange *x, const char *header, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	json_object_set_new(x->answer_headers, header,
			    json_vsprintf(fmt, args));
	va_end(args);
}
