/* Types of PostgreSQL whose values come as its texts. */
#include "connectors/common/event/cell.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"

enum { DIMENSIONS_MAX = 6 };

static enum cell_end put_oid(struct pen *p, struct bytes text)
{
	int64_t n;

	if (text_read_i64(text, &n))
		return CELL_UNFIT;
	put_i64(p->b, n);
	return CELL_TOLD;
}

/* Its signs depend on the server's locale. The digits alone count its smallest
 * coins, of which Debezium takes a hundred for one. */
static enum cell_end put_money(struct pen *p, const struct event_form *f,
			       struct bytes text)
{
	struct value_buf number = {0};
	uint64_t cents = 0;
	size_t n_digits = 0;
	bool is_negative = false;

	for (size_t i = 0; i < text.len; i++) {
		uint8_t c = text.data[i];

		is_negative |= c == '-' || c == '(';
		if (c < '0' || c > '9')
			continue;
		cents = 10 * cents + (uint64_t)(c - '0');
		n_digits++;
	}
	if (n_digits == 0 || n_digits > 19)
		return CELL_UNFIT;
	put_raw(&number, is_negative ? "-" : "");
	put_u64(&number, cents / 100);
	put_char(&number, '.');
	put_padded(&number, cents % 100, 2);
	return cell_put_decimal(p, f, value_buf_end(&number, p->arena));
}

static enum cell_end put_zoned_time(struct pen *p, struct bytes text)
{
	struct value_buf moment = {0};
	int64_t us;

	put_raw(&moment, "1970-01-02 ");
	put_bytes(&moment, text);
	if (text_read_timestamp(value_buf_end(&moment, p->arena), &us))
		return CELL_UNFIT;
	put_char(p->b, '"');
	put_time(p->b, us % PUT_DAY_US, -1);
	put_raw(p->b, "Z\"");
	return CELL_TOLD;
}

/* A text in quotes, or a word up to the delimiter or a brace. NULL without
 * quotes has no data. False: neither stands there. */
static bool read_word(struct text_scan *s, char delimiter, struct arena *arena,
		      struct bytes *out)
{
	const bool is_quoted = text_scan_is(s, '"');
	size_t end = 0, len = 0;

	while (end < s->left && (is_quoted ? s->at[end] != '"'
					   : s->at[end] != (uint8_t)delimiter &&
						     s->at[end] != '}'))
		end += is_quoted && s->at[end] == '\\' ? 2 : 1;
	if (is_quoted ? end >= s->left : end == 0)
		return false;
	uint8_t *word = arena_alloc(arena, end + 1);
	for (size_t i = 0; i < end; i++) {
		i += is_quoted && s->at[i] == '\\';
		word[len++] = s->at[i];
	}
	s->at += end + is_quoted;
	s->left -= end + is_quoted;
	*out = (struct bytes){word, len};
	if (!is_quoted && text_is_word(*out, "null"))
		*out = (struct bytes){0};
	return true;
}

static bool put_pair(struct value_buf *b, struct text_scan *s,
		     struct arena *arena)
{
	struct bytes name, value;

	if (!read_word(s, ',', arena, &name) || !text_scan_is(s, '=') ||
	    !text_scan_is(s, '>') || !read_word(s, ',', arena, &value) ||
	    !put_string(b, name))
		return false;
	put_raw(b, value.data ? ":" : ":null");
	return !value.data || put_string(b, value);
}

static enum cell_end put_hstore(struct pen *p, struct bytes text)
{
	struct text_scan s = text_scan(text);
	struct value_buf json = {0};
	bool is_good = true;

	put_char(&json, '{');
	while (is_good && !text_scan_is_end(&s)) {
		is_good = put_pair(&json, &s, p->arena);
		if (text_scan_is(&s, ',') && text_scan_is(&s, ' '))
			put_char(&json, ',');
	}
	put_char(&json, '}');
	put_string(p->b, value_buf_view(&json));
	value_buf_free(&json);
	return is_good ? CELL_TOLD : CELL_UNFIT;
}

enum cell_end cell_put_native(struct pen *p, const struct event_form *f,
			      struct bytes text)
{
	if (f->way == WAY_OID)
		return put_oid(p, text);
	if (f->way == WAY_MONEY)
		return put_money(p, f, text);
	return f->way == WAY_HSTORE ? put_hstore(p, text)
				    : put_zoned_time(p, text);
}

/* -- arrays ---------------------------------------------------------------- */
static char delimiter_of(const struct event_form *f)
{
	return f->is_postgis ? ':' : ',';
}

static bool put_element(struct pen *p, const struct event_form *f,
			struct text_scan *s)
{
	const size_t from = p->b->len;
	struct bytes word;
	struct value v;

	if (!read_word(s, delimiter_of(f), p->arena, &word))
		return false;
	if (word.data) {
		if (text_to_value(f->type, word, p->arena, &v, NULL))
			return false;
		enum cell_end end = cell_put_set(p, f, &v);
		if (end == CELL_TOLD)
			return true;
		p->b->len = from;
		if (end == CELL_UNFIT || f->style->is_exact)
			return !f->style->has_schemas && put_string(p->b, word);
	}
	put_raw(p->b, "null");
	return form_has_null_elements(f);
}

/* Debezium has a null for each list within a list. */
static bool put_list(struct pen *p, const struct event_form *f,
		     struct text_scan *s, int depth)
{
	const size_t from = p->b->len;

	if (depth == DIMENSIONS_MAX ||
	    (depth && f->style->is_exact && f->style->has_schemas))
		return false;
	put_char(p->b, '[');
	for (bool is_first = true; !text_scan_is(s, '}'); is_first = false) {
		if (!is_first && !text_scan_is(s, delimiter_of(f)))
			return false;
		put_raw(p->b, is_first ? "" : ",");
		if (text_scan_is(s, '{') ? !put_list(p, f, s, depth + 1)
					 : !put_element(p, f, s))
			return false;
	}
	put_char(p->b, ']');
	if (depth && !f->style->is_exact) {
		p->b->len = from;
		put_raw(p->b, "null");
	}
	return true;
}

enum cell_end cell_put_array(struct pen *p, const struct event_form *f,
			     struct bytes text)
{
	/* Bounds may stand in front: [0:1]={4,5}. */
	const uint8_t *at = text.len ? memchr(text.data, '{', text.len) : NULL;

	if (!at)
		return CELL_UNFIT;
	struct text_scan s = {at + 1, text.len - 1 - (size_t)(at - text.data)};
	return put_list(p, f, &s, 0) && text_scan_is_end(&s) ? CELL_TOLD
							     : CELL_UNFIT;
}
