#include "connectors/ldap/name.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/common/value/text.h"

#include <ldap.h>

enum { SECONDS_DIGITS = 14 }; /* YYYYMMDDHHMMSS */

char *name_format(struct arena *arena, const char *fmt, ...)
{
	va_list words;
	char *text;

	va_start(words, fmt);
	CHECK(vasprintf(&text, fmt, words) >= 0);
	va_end(words);
	char *out = arena_strdup(arena, text);

	free(text);
	return out;
}

const char *name_escape(struct arena *arena, struct bytes value)
{
	char *out = arena_zero(arena, value.len + 1, 3), *at = out;

	for (size_t i = 0; i < value.len; i++) {
		const uint8_t c = value.data[i];

		if (c < 0x80 && isalnum(c))
			*at++ = (char)c;
		else
			at += snprintf(at, 4, "\\%02X", c);
	}
	return out;
}

static const char *take_text(struct arena *arena, char *text)
{
	const char *out = text ? arena_strdup(arena, text) : NULL;

	ldap_memfree(text);
	return out;
}

const char *name_dn(struct arena *arena, const char *dn, size_t n_skipped)
{
	LDAPDN parts = NULL;
	char *text = NULL;
	size_t n = 0;

	if (ldap_str2dn(dn, &parts, LDAP_DN_FORMAT_LDAPV3))
		return NULL;
	while (parts && parts[n])
		n++;
	if (n > n_skipped)
		(void)ldap_dn2str(parts + n_skipped, &text,
				  LDAP_DN_FORMAT_LDAPV3 | LDAP_DN_PRETTY);
	ldap_dnfree(parts);
	return take_text(arena, text);
}

const char *name_in_ascii(struct arena *arena, const char *dn)
{
	char *text = NULL;

	(void)ldap_dn_normalize(dn, LDAP_DN_FORMAT_LDAPV3, &text,
				LDAP_DN_FORMAT_LDAPV3);
	return take_text(arena, text);
}

bool name_is_same(struct arena *arena, const char *a, const char *b)
{
	a = a ? name_dn(arena, a, 0) : NULL;
	b = b ? name_dn(arena, b, 0) : NULL;
	return a && b && strcasecmp(a, b) == 0;
}

bool name_is_below(struct arena *arena, const char *dn, const char *above)
{
	while (dn && !name_is_same(arena, dn, above))
		dn = name_dn(arena, dn, 1);
	return dn != NULL;
}

bool name_part(struct arena *arena, const char *dn, size_t i,
	       struct name_first *out)
{
	LDAPDN parts = NULL;
	char *text = NULL;
	size_t n = 0;

	if (ldap_str2dn(dn, &parts, LDAP_DN_FORMAT_LDAPV3) || !parts)
		return false;
	while (parts[0][n])
		n++;
	*out = (struct name_first){0};
	if (i < n) {
		const struct berval name = parts[0][i]->la_attr;
		const struct berval value = parts[0][i]->la_value;

		(void)ldap_rdn2str(parts[0], &text, LDAP_DN_FORMAT_LDAPV3);
		out->whole = take_text(arena, text);
		out->attribute = arena_text(arena, name.bv_val, name.bv_len);
		if (value.bv_len)
			out->value = (struct bytes){
				arena_copy(arena, value.bv_val, value.bv_len),
				value.bv_len};
	}
	ldap_dnfree(parts);
	return out->whole != NULL;
}

bool name_first(struct arena *arena, const char *dn, struct name_first *out)
{
	struct name_first second;

	if (!name_part(arena, dn, 0, out))
		return false;
	if (out->value.len == 0 || name_part(arena, dn, 1, &second))
		*out = (struct name_first){.whole = out->whole};
	return true;
}

/* Active Directory wants a fraction, so there always is one. */
static int write_time(struct arena *arena, int64_t us, struct bytes *out)
{
	struct value_buf buf = {0};
	char digits[SECONDS_DIGITS + 1] = "";
	size_t n = 0;

	(void)text_write_datetime(&buf, us);
	value_buf_put(&buf, "", 1);
	const char *text = (const char *)value_buf_end(&buf, arena).data;
	const char *point = strchr(text, '.');

	if (strlen(text) < SECONDS_DIGITS || text[4] != '-' ||
	    strchr(text, 'B'))
		return ERR_DATA;
	for (; *text && n < SECONDS_DIGITS; text++)
		if (isdigit((uint8_t)*text))
			digits[n++] = *text;
	*out = bytes_of_text(
		name_format(arena, "%s%sZ", digits, point ? point : ".0"));
	return 0;
}

int name_of_value(struct arena *arena, const struct value *v, struct bytes *out,
		  struct err *e)
{
	struct value_buf buf = {0};

	if (v->state == VALUE_NULL) {
		*out = (struct bytes){0};
	} else if (v->state != VALUE_SET) {
		return err_set(
			e, ERR_DATA,
			"the value is invalid for its type" ADVICE_VALUE);
	} else if (v->type == VALUE_BYTES) {
		*out = v->bytes;
	} else if (v->type == VALUE_BOOL) {
		*out = bytes_of_text(v->boolean ? "TRUE" : "FALSE");
	} else if (v->type == VALUE_TIMESTAMP) {
		if (write_time(arena, v->i64, out))
			return err_set(
				e, ERR_DATA,
				"the time is outside the years 1 to 9999" ADVICE_VALUE);
	} else if (value_to_text(v, &buf, NULL)) {
		value_buf_free(&buf);
		return err_set(
			e, ERR_DATA,
			"the value cannot be converted to text" ADVICE_VALUE);
	} else {
		*out = value_buf_end(&buf, arena);
	}
	return 0;
}

struct value name_to_value(struct arena *arena, enum value_type type,
			   struct bytes text)
{
	struct value v = {
		.state = VALUE_SET, .type = VALUE_BYTES, .bytes = text};
	struct bytes form = text;

	if (text.len == 0)
		return (struct value){.state = VALUE_NULL};
	if (type == VALUE_TIMESTAMP && text.len > SECONDS_DIGITS) {
		const char *t = arena_text(arena, text.data, text.len);

		if (strlen(t) == text.len)
			form = bytes_of_text(name_format(
				arena, "%.4s-%.2s-%.2s %.2s:%.2s:%s", t, t + 4,
				t + 6, t + 8, t + 10, t + 12));
	}
	if (type != VALUE_BYTES && text_to_value(type, form, arena, &v, NULL) &&
	    text_is_utf8(text))
		v.type = VALUE_TEXT;
	return v;
}
