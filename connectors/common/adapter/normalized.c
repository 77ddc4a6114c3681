#include "connectors/common/adapter/normalized.h"

#include <string.h>

#include "connectors/common/adapter/rich_text.h"
#include "connectors/common/value/text.h"
#include "proto/decimal.h"

/* Every shorter length is tried, so the cost is quadratic in these limits. */
enum { CUT_BYTES_MAX = 4096, DIGITS_MAX = 80 };

/* What an API may do to a text, in any combination. */
enum {
	TRIMS_END = 1,
	TRIMS_START = 2,
	JOINS_BLANKS = 4,
	DROPS_CR = 8,
	ADDS_CR = 16,
	LOWERS = 32,
	RAISES = 64,
	EDITS_END = 128
};

struct search {
	const struct id_map *r;
	const struct id_map_entry *entry;
	size_t field;
	struct value *out;
};

bool adapter_normal_has_any(const struct id_map_entry *entry)
{
	for (size_t i = 0; i < entry->n_digests; i++)
		if (entry->digests[i] & DIGEST_NORMALIZED)
			return true;
	return false;
}

static bool try_value(const struct search *s, struct value v)
{
	if (!(id_map_knows(s->r, s->entry, s->field, &v) & DIGEST_NORMALIZED))
		return false;
	*s->out = v;
	return true;
}

static bool try_text(const struct search *s, struct bytes text)
{
	struct value v = {VALUE_SET, VALUE_TEXT, .bytes = text};
	const enum value_type type = s->r->table->fields[s->field].type;

	if (type != VALUE_TEXT)
		text_read_value(type, text, s->r->arena, &v);
	return v.state == VALUE_SET && try_value(s, v);
}

static bool try_times(const struct search *s, struct value v)
{
	static const int64_t steps_us[] = {1000, 1000000, 60 * 1000000LL,
					   86400 * 1000000LL};
	const int64_t us = v.i64;

	if (us < INT64_MIN / 2 || us > INT64_MAX / 2)
		return false;
	for (size_t i = 0; i < sizeof steps_us / sizeof steps_us[0]; i++)
		for (int64_t away = -1; away <= 1; away++) {
			v.i64 = (us / steps_us[i] + away) * steps_us[i];
			if (try_value(s, v))
				return true;
		}
	return false;
}

/* Tries each smaller scale, rounding both toward zero and away from it. */
static bool try_roundings(const struct search *s, struct bytes number)
{
	const uint8_t *point =
		number.len ? memchr(number.data, '.', number.len) : NULL;

	if (!point || number.len > DIGITS_MAX || !decimal_is_canonical(number))
		return false;
	const bool is_negative = number.data[0] == '-';
	const size_t whole = (size_t)(point - number.data);

	for (size_t scale = 0; whole + 1 + scale < number.len; scale++) {
		struct bytes cut = {number.data, whole + (scale > 0) + scale};
		uint8_t unit[DIGITS_MAX + 2];
		const struct bytes step = {unit, scale ? scale + 2 : 1};

		memset(unit, '0', sizeof unit);
		unit[1] = '.';
		unit[step.len - 1] = '1';
		if (!decimal_is_canonical(cut)) /* a negative zero */
			cut = (struct bytes){cut.data + 1, cut.len - 1};
		uint8_t *sum =
			arena_alloc(s->r->arena, decimal_sum_max(cut, step));
		const size_t len = decimal_sum(cut, step, is_negative, sum);

		if (try_text(s, cut) || try_text(s, (struct bytes){sum, len}))
			return true;
	}
	return false;
}

static bool is_white(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static uint8_t change_case(uint8_t c, unsigned edits)
{
	if ((edits & LOWERS) && c >= 'A' && c <= 'Z')
		return (uint8_t)(c - 'A' + 'a');
	if ((edits & RAISES) && c >= 'a' && c <= 'z')
		return (uint8_t)(c - 'a' + 'A');
	return c;
}

/* out has room for twice the text. */
static struct bytes edit_text(struct bytes text, unsigned edits, uint8_t *out)
{
	size_t n = 0, at = 0;

	while ((edits & TRIMS_END) && text.len &&
	       is_white(text.data[text.len - 1]))
		text.len--;
	while ((edits & TRIMS_START) && at < text.len &&
	       is_white(text.data[at]))
		at++;
	for (; at < text.len; at++) {
		const uint8_t c = text.data[at], last = n ? out[n - 1] : 0;

		if ((edits & JOINS_BLANKS) && is_white(c)) {
			if (last != ' ')
				out[n++] = ' ';
			continue;
		}
		if ((edits & ADDS_CR) && c == '\n' && last != '\r')
			out[n++] = '\r';
		if (!(edits & DROPS_CR) || c != '\r')
			out[n++] = change_case(c, edits);
	}
	return (struct bytes){out, n};
}

static bool try_cuts(const struct search *s, struct bytes text)
{
	for (size_t len = ADAPTER_CUT_MIN;
	     len < text.len && len <= CUT_BYTES_MAX; len++)
		if (try_text(s, (struct bytes){text.data, len}))
			return true;
	return false;
}

static bool try_edits(const struct search *s, struct bytes text)
{
	uint8_t *room = arena_alloc(s->r->arena, 2 * text.len + 1);

	for (unsigned edits = 1; edits < EDITS_END; edits++)
		if (try_text(s, edit_text(text, edits, room)))
			return true;
	if (text.len)
		memcpy(room, text.data, text.len);
	room[text.len] = '\n';
	return try_text(s, (struct bytes){room, text.len + 1}) ||
	       try_cuts(s, text) ||
	       try_cuts(s, edit_text(text, TRIMS_START | JOINS_BLANKS, room));
}

bool adapter_normal_find(const struct id_map *r,
			 const struct id_map_entry *entry, size_t field,
			 struct value *v)
{
	const struct search s = {r, entry, field, v};
	const struct service_field *f = &r->table->fields[field];

	if (f->is_file || id_map_knows(r, entry, field, v))
		return false;
	const struct value sent = adapter_rich_round_trip(f, v, r->arena);

	if (service_is_rich(f) && try_value(&s, sent))
		return true;
	if (adapter_field_is_empty(&sent) &&
	    (try_value(&s, (struct value){.state = VALUE_NULL}) ||
	     try_text(&s, bytes_of_text(""))))
		return true;
	if (sent.state != VALUE_SET)
		return false;
	if (sent.type == VALUE_TIME || sent.type == VALUE_DATETIME ||
	    sent.type == VALUE_TIMESTAMP)
		return try_times(&s, sent);
	const struct value text =
		adapter_field_convert(&sent, VALUE_TEXT, r->arena);

	return text.state == VALUE_SET &&
	       (try_roundings(&s, text.bytes) ||
		(sent.type == VALUE_TEXT && try_edits(&s, text.bytes)));
}
