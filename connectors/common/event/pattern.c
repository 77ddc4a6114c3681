#include "connectors/common/event/pattern.h"

#include <ctype.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "base/check.h"
#include "connectors/common/event/put.h"

enum {
	PATTERN_BYTES_MAX = 8192,
	MATCH_STEPS_MAX = 1000000,
	MATCH_HEAP_KIB_MAX = 4096,
	GROUP_NAME_BYTES = 64,
	REASON_BYTES = 128,
};

#define WHOLE (PCRE2_ANCHORED | PCRE2_ENDANCHORED)

struct pattern {
	const char *text;
	const pcre2_code *code;
	uint32_t n_groups;
};

static void *allocate(size_t len, void *arena)
{
	return arena_alloc(arena, len);
}

static void keep(void *block, void *arena)
{
}

int pattern_compile(const char *text, bool ignores_case, struct arena *arena,
		    const struct pattern **out, struct err *e)
{
	pcre2_compile_context *context = pcre2_compile_context_create(
		pcre2_general_context_create(allocate, keep, arena));
	struct pattern p = {.text = text};
	PCRE2_UCHAR reason[REASON_BYTES];
	PCRE2_SIZE offset = 0;
	int code = 0;

	/* PCRE2 would read Java's [a-z&&[^x]] as something else. */
	if (strstr(text, "&&"))
		return err_set(
			e, ERR_INVALID,
			"the regular expression '%.100s' uses &&, which is not supported; "
			"list the characters instead",
			text);
	pcre2_set_max_pattern_length(context, PATTERN_BYTES_MAX);
	p.code = pcre2_compile((PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED,
			       PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C |
				       (ignores_case ? PCRE2_CASELESS : 0),
			       &code, &offset, context);
	if (!p.code) {
		pcre2_get_error_message(code, reason, sizeof reason);
		return err_set(
			e, ERR_INVALID,
			"the regular expression '%.100s' is invalid at offset %zu: %s; "
			"correct it",
			text, (size_t)offset, (const char *)reason);
	}
	pcre2_pattern_info(p.code, PCRE2_INFO_CAPTURECOUNT, &p.n_groups);
	*out = arena_copy(arena, &p, sizeof p);
	return 0;
}

static int match(const struct pattern *p, const char *subject, uint32_t options,
		 pcre2_match_data *data, struct err *e)
{
	pcre2_match_context *limits = pcre2_match_context_create(NULL);
	PCRE2_UCHAR reason[REASON_BYTES];

	CHECK(limits && data);
	pcre2_set_match_limit(limits, MATCH_STEPS_MAX);
	pcre2_set_heap_limit(limits, MATCH_HEAP_KIB_MAX);
	const int rc =
		pcre2_match(p->code, (PCRE2_SPTR)subject, PCRE2_ZERO_TERMINATED,
			    0, options, data, limits);
	pcre2_match_context_free(limits);
	if (rc >= PCRE2_ERROR_NOMATCH)
		return rc >= 0;
	pcre2_get_error_message(rc, reason, sizeof reason);
	return err_set(e, ERR_DATA,
		       "could not match the regular expression '%.100s': %s; "
		       "simplify it",
		       p->text, (const char *)reason);
}

int pattern_matches(const struct pattern *p, const char *subject, struct err *e)
{
	pcre2_match_data *data = pcre2_match_data_create(1, NULL);
	const int rc = match(p, subject, WHOLE, data, e);

	pcre2_match_data_free(data);
	return rc;
}

/* Reads what follows a $. Returns the group's number, or -1 if there is none.
 * As in Java, a further digit counts only if there is such a group. */
static int read_group(const struct pattern *p, const char **at)
{
	const char *s = *at;

	if (*s == '{') {
		const size_t len = strcspn(++s, "}");
		char name[GROUP_NAME_BYTES] = "";

		if (!s[len] || len >= sizeof name)
			return -1;
		memcpy(name, s, len);
		*at = s + len + 1;
		const int n = pcre2_substring_number_from_name(
			p->code, (PCRE2_SPTR)name);
		return n < 0 ? -1 : n;
	}
	if (!isdigit((unsigned char)*s))
		return -1;
	uint32_t n = (uint32_t)(*s++ - '0');
	while (isdigit((unsigned char)*s) &&
	       10 * n + (uint32_t)(*s - '0') <= p->n_groups)
		n = 10 * n + (uint32_t)(*s++ - '0');
	*at = s;
	return n <= p->n_groups ? (int)n : -1;
}

int pattern_check_replacement(const struct pattern *p, const char *replacement,
			      struct err *e)
{
	for (const char *at = replacement; *at;) {
		const char c = *at++;

		if (c == '\\' && !*at++)
			return err_set(
				e, ERR_INVALID,
				"the replacement '%.100s' ends with a backslash; remove it",
				replacement);
		if (c == '$' && read_group(p, &at) < 0)
			return err_set(
				e, ERR_INVALID,
				"the replacement '%.100s' refers to a group that '%.100s' does not have; "
				"write $1 or ${NAME} for a group, and \\$ for a dollar sign",
				replacement, p->text);
	}
	return 0;
}

static void put_replaced(struct value_buf *b, const struct pattern *p,
			 const char *replacement, const char *subject,
			 const PCRE2_SIZE *groups)
{
	const uint8_t *text = (const uint8_t *)subject;

	put_bytes(b, (struct bytes){text, groups[0]});
	for (const char *at = replacement; *at;) {
		if (*at != '$') {
			at += *at == '\\';
			put_char(b, *at++);
			continue;
		}
		at++;
		const int n = read_group(p, &at);
		CHECK(n >= 0);
		const PCRE2_SIZE *group = &groups[2 * (size_t)n];
		if (group[0] != PCRE2_UNSET && group[0] < group[1])
			put_bytes(b, (struct bytes){text + group[0],
						    group[1] - group[0]});
	}
	put_raw(b, subject + groups[1]);
}

int pattern_replace(const struct pattern *p, const char *replacement,
		    const char **subject, struct arena *arena, struct err *e)
{
	pcre2_match_data *data = pcre2_match_data_create(p->n_groups + 1, NULL);
	struct value_buf b = {0};
	int rc = match(p, *subject, WHOLE, data, e);

	/* Connect's routers search again, and a lazy pattern then matches less
	 * than the whole subject. */
	if (rc == 1)
		rc = match(p, *subject, 0, data, e);
	if (rc == 1) {
		put_replaced(&b, p, replacement, *subject,
			     pcre2_get_ovector_pointer(data));
		put_char(&b, 0);
		*subject = (const char *)value_buf_end(&b, arena).data;
	}
	pcre2_match_data_free(data);
	return rc;
}
