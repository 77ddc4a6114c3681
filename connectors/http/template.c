#include "connectors/http/template.h"

#include <ctype.h>
#include <stdio.h>

#include "connectors/common/value/json.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/http/template_time.h"
#include "proto/calendar.h"

/* Those up to WORD_VALUES are of a record. */
enum word {
	WORD_ID,
	WORD_PARENT,
	WORD_KEY,
	WORD_VERSION,
	WORD_VALUES,
	WORD_NAME,
	WORD_PAGE,
	WORD_CURSOR,
	WORD_FILENAME,
	WORD_TOKEN,
	WORD_SINCE,
	WORD_NOW,
	WORD__N
};
static const char *const words[WORD__N] = {
	"id",   "parent", "key",      "version", "values", "name",
	"page", "cursor", "filename", "token",   "since",  "now"};
enum { OF_RECORD = (1 << WORD_NAME) - 1, OF_FIELD = 1 << WORD_NAME };

static const char *const forms[TEMPLATE_TIME__N] = {":ms",  ":s",     ":minute",
						    ":sql", ":local", ":http"};

enum place { PLACE_PATH, PLACE_QUERY, PLACE_BODY };

/* A name in its braces. */
struct slot {
	enum word word;
	enum template_time form;
	bool is_number;
	size_t len;
};

struct filling {
	/* Within what is repeated: of one record, or of one field. */
	struct template_values v;
	struct err *e;
	/* OData and SuiteQL double a quote, and take a backslash as it is. */
	bool doubles_quotes;
};

/* What the literal text so far says of the next value. */
struct quotes {
	uint8_t open;            /* the quote that is not closed yet, or 0 */
	uint8_t last, last_sign; /* a sign is no blank */
	bool is_item;            /* the open one stands behind a bracket */
};

static void put(struct value_buf *out, const char *text)
{
	value_buf_put(out, text, strlen(text));
}

static struct bytes behind(struct bytes text, size_t n)
{
	return (struct bytes){text.data + n, text.len - n};
}

/* -- names ----------------------------------------------------------------- */
static bool take(struct bytes text, size_t *at, const char *word)
{
	size_t len = strlen(word);

	if (text.len - *at < len || memcmp(text.data + *at, word, len) != 0)
		return false;
	*at += len;
	return true;
}

/* Does the text begin with a slot? */
static bool slot_at(struct bytes text, struct slot *out)
{
	struct slot s = {.form = TEMPLATE_TIME__N};

	if (!take(text, &s.len, "{"))
		return false;
	while (!take(text, &s.len, words[s.word]))
		if (++s.word == WORD__N)
			return false;
	/* From the end, since ":s" is how ":sql" begins. */
	for (int i = TEMPLATE_TIME__N - 1; s.word >= WORD_SINCE && i >= 0; i--)
		if (s.form == TEMPLATE_TIME__N && take(text, &s.len, forms[i]))
			s.form = (enum template_time)i;
	s.is_number = take(text, &s.len, ":number");
	if (!take(text, &s.len, "}"))
		return false;
	*out = s;
	return true;
}

/* A bit for each word that the text names. */
static unsigned named(struct bytes text)
{
	unsigned bits = 0;
	struct slot s;

	for (size_t i = 0; i < text.len; i++)
		if (slot_at(behind(text, i), &s))
			bits |= 1U << s.word;
	return bits;
}

bool template_names(const struct api_request *r, const char *name)
{
	unsigned bits = named(bytes_of_text(r->path ? r->path : "")) |
			named(bytes_of_text(r->body ? r->body : ""));

	for (unsigned i = 0; i < WORD__N; i++)
		if (strcmp(words[i], name) == 0)
			return bits & (1U << i);
	return false;
}

static bool is_left_out(const struct filling *f, struct bytes text)
{
	struct slot s;

	return slot_at(text, &s) && s.len == text.len &&
	       ((s.word == WORD_PAGE && !f->v.page.len) ||
		(s.word == WORD_CURSOR && !f->v.cursor.len));
}

/* -- values ---------------------------------------------------------------- */
static size_t count_of(const struct filling *f, unsigned bits)
{
	if (bits & OF_RECORD)
		return f->v.n_records;
	return bits & OF_FIELD ? f->v.n_names : 1;
}

/* For the i-th of count_of. */
static struct filling narrowed(const struct filling *f, unsigned bits, size_t i)
{
	struct filling one = *f;

	if (bits & OF_RECORD) {
		one.v.records += i;
		one.v.n_records = 1;
	} else if (bits & OF_FIELD) {
		one.v.names += i;
		one.v.n_names = 1;
	}
	return one;
}

/* The i-th of count_of, as plain text. It may lend from room. */
static struct bytes value_of(const struct template_values *v,
			     const struct slot *s, size_t i,
			     struct value_buf *room)
{
	switch (s->word) {
	case WORD_ID:
		return v->records[i].id;
	case WORD_PARENT:
		return v->records[i].parent;
	case WORD_KEY:
		return v->records[i].key;
	case WORD_VERSION:
		return v->records[i].version;
	case WORD_VALUES:
		return v->records[i].values.len ? v->records[i].values
						: bytes_of_text("{}");
	case WORD_NAME:
		return bytes_of_text(v->names[i]);
	case WORD_PAGE:
		return v->page;
	case WORD_CURSOR:
		return v->cursor;
	case WORD_FILENAME:
		return v->filename.data ? v->filename
					: bytes_of_text("{filename}");
	case WORD_TOKEN:
		return v->token.data ? v->token : bytes_of_text("{token}");
	default:
		break;
	}
	int64_t us = s->word == WORD_NOW ? v->now_us : v->since_us;
	if (s->form >= TEMPLATE_TIME_MINUTE && s->form <= TEMPLATE_TIME_LOCAL)
		us += v->zone_s * CALENDAR_SECOND_US;
	template_time_write(room, us, s->form);
	return value_buf_view(room);
}

static int check_value(const struct filling *f, const struct slot *s,
		       enum place place, struct bytes value)
{
	struct bytes whole;

	if (s->is_number &&
	    !(value.len && (value.data[0] == '-' || isdigit(value.data[0])) &&
	      json_walk_whole(value, &whole) && whole.len == value.len))
		return err_set(
			f->e, ERR_DATA,
			"the value of {%s} is not a number; "
			"if it need not be one, remove :number from the table's request",
			words[s->word]);
	if (place == PLACE_PATH && s->word <= WORD_KEY && value.len <= 2 &&
	    (!value.len || memcmp(value.data, "..", value.len) == 0))
		return err_set(
			f->e, ERR_DATA,
			"the value of {%s} is empty, \".\" or \"..\", "
			"which would change the meaning of the URL path; "
			"correct it in the source",
			words[s->word]);
	return 0;
}

/* -- texts ----------------------------------------------------------------- */
static void put_byte(struct value_buf *out, enum place place, uint8_t c,
		     const char *kept)
{
	char escape[4];

	if (place == PLACE_BODY || (c < 0x80 && isalnum(c)) ||
	    (c && (strchr("-._~", c) || strchr(kept, c)))) {
		value_buf_put(out, &c, 1);
		return;
	}
	(void)snprintf(escape, sizeof escape, "%%%02X", c);
	put(out, escape);
}

static void note(struct quotes *q, uint8_t c)
{
	bool is_escaped = q->last == '\\';

	if (c == q->open && !is_escaped) {
		q->open = 0;
	} else if (!q->open && (c == '"' || c == '\'')) {
		q->open = c;
		q->is_item = q->last_sign == '(' || q->last_sign == '[';
	}
	q->last = is_escaped ? 0 : c;
	if (c != ' ' && c != '+')
		q->last_sign = c;
}

static int hex_digit(uint8_t c)
{
	return isdigit(c) ? c - '0' : tolower(c) - 'a' + 10;
}

/* One sign of the template itself. Returns how many bytes it took. */
static size_t put_literal(struct value_buf *out, enum place place,
			  struct bytes text, struct quotes *q)
{
	const uint8_t *c = text.data;

	if (place != PLACE_BODY && text.len >= 3 && c[0] == '%' &&
	    isxdigit(c[1]) && isxdigit(c[2])) {
		value_buf_put(out, c, 3);
		note(q, (uint8_t)(hex_digit(c[1]) * 16 + hex_digit(c[2])));
		return 3;
	}
	put_byte(out, place, c[0], "/:@!$'()*+,;=?");
	note(q, c[0]);
	return 1;
}

static int put_slot(const struct filling *f, const struct slot *s,
		    enum place place, const struct quotes *q,
		    struct value_buf *out)
{
	struct value_buf room = {0};
	int rc = 0;

	for (size_t i = 0; !rc && i < count_of(f, 1U << s->word); i++) {
		struct bytes value = value_of(&f->v, s, i, &room);

		rc = check_value(f, s, place, value);
		if (i && q->open && q->is_item) {
			put_byte(out, place, q->open, "'");
			put(out, ",");
			put_byte(out, place, q->open, "'");
		} else if (i) {
			put(out, ",");
		}
		/* In a path, quotes are those of OData: Items('{id}'). */
		bool doubles = q->open == '\'' &&
			       (f->doubles_quotes || place == PLACE_PATH);
		for (size_t k = 0; k < value.len; k++) {
			uint8_t c = value.data[k];

			if (q->open &&
			    (c == q->open || (c == '\\' && !doubles)))
				put_byte(out, place, doubles ? c : '\\', "");
			put_byte(out, place, c, "");
		}
	}
	value_buf_free(&room);
	return rc;
}

static int put_text(const struct filling *f, struct bytes text,
		    enum place place, struct value_buf *out)
{
	struct quotes q = {0};
	struct slot s;

	while (text.len) {
		if (!slot_at(text, &s)) {
			text = behind(text, put_literal(out, place, text, &q));
			continue;
		}
		int rc = put_slot(f, &s, place, &q, out);
		if (rc)
			return rc;
		text = behind(text, s.len);
	}
	return 0;
}

static int put_path(const struct filling *f, const char *path,
		    struct value_buf *out)
{
	struct bytes part = {(const uint8_t *)path, strcspn(path, "?")};
	int rc = put_text(f, part, PLACE_PATH, out);
	const char *lead = "?";

	for (path += part.len; !rc && *path; path += part.len) {
		path++;
		part = (struct bytes){(const uint8_t *)path,
				      strcspn(path, "&")};
		size_t name_len = strcspn(path, "=&");
		if (name_len < part.len &&
		    is_left_out(f, behind(part, name_len + 1)))
			continue;
		put(out, lead);
		lead = "&";
		rc = put_text(f, part, PLACE_QUERY, out);
	}
	return rc;
}

/* -- JSON ------------------------------------------------------------------ */
static struct bytes within_quotes(struct bytes json)
{
	return (struct bytes){json.data + 1, json.len - 2};
}

static bool has_one_item(struct bytes json)
{
	struct json_walk w = json_walk(json);

	return !w.is_object && json_walk_next(&w) && !json_walk_next(&w);
}

/* What it names outside of all that is repeated by itself: of lists within
 * lists, the innermost is meant. */
static unsigned named_directly(struct bytes json)
{
	unsigned bits = 0;

	if (json.data[0] != '{' && json.data[0] != '[')
		return named(json);
	if (has_one_item(json))
		return 0;
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		if (!(named(w.name) & (OF_RECORD | OF_FIELD)))
			bits |= named_directly(w.value);
	return bits;
}

static int put_string(const struct filling *f, struct bytes json,
		      struct value_buf *out)
{
	struct value_buf plain = {0}, filled = {0};
	int rc = json_unquote(json, &plain)
			 ? put_text(f, value_buf_view(&plain), PLACE_BODY,
				    &filled)
			 : err_set(f->e, ERR_INVALID,
				   "the request body is not valid JSON; "
				   "correct `body` in the table's request");

	json_quote(out, value_buf_view(&filled), JSON_STYLE_SHORT);
	value_buf_free(&plain);
	value_buf_free(&filled);
	return rc;
}

static int put_scalar(const struct filling *f, struct bytes json,
		      struct value_buf *out)
{
	struct slot s;

	if (json.data[0] != '"') {
		value_buf_put(out, json.data, json.len);
		return 0;
	}
	struct bytes text = within_quotes(json);
	if (!slot_at(text, &s) || s.len != text.len ||
	    (!s.is_number && s.word != WORD_VALUES))
		return put_string(f, json, out);
	if (count_of(f, 1U << s.word) != 1)
		return err_set(f->e, ERR_INVALID,
			       "{%s} refers to a single record; for a batch, "
			       "put it in the only item of a list",
			       words[s.word]);
	return put_text(f, text, PLACE_BODY, out);
}

static int put_json(const struct filling *f, struct bytes json,
		    struct value_buf *out)
{
	if (json.data[0] != '{' && json.data[0] != '[')
		return put_scalar(f, json, out);

	struct json_walk w = json_walk(json);
	bool is_repeated = has_one_item(json);
	const char *comma = "";
	int rc = 0;

	put(out, w.is_object ? "{" : "[");
	while (!rc && json_walk_next(&w)) {
		unsigned bits =
			is_repeated ? named_directly(w.value) : named(w.name);

		if (w.is_object && w.value.data[0] == '"' &&
		    is_left_out(f, within_quotes(w.value)))
			continue;
		for (size_t i = 0; !rc && i < count_of(f, bits); i++) {
			struct filling one = narrowed(f, bits, i);

			put(out, comma);
			comma = ",";
			if (w.is_object) {
				rc = put_string(&one, w.name, out);
				put(out, ":");
			}
			rc = rc ? rc : put_json(&one, w.value, out);
		}
	}
	put(out, w.is_object ? "}" : "]");
	return rc;
}

static int put_document(const struct filling *f, const char *json,
			struct value_buf *out)
{
	struct bytes whole;

	if (!json_walk_whole(bytes_of_text(json), &whole))
		return err_set(f->e, ERR_INVALID,
			       "the request body is not valid JSON; "
			       "correct `body` in the table's request");
	return put_json(f, whole, out);
}

int template_json(const char *json, const struct template_values *v,
		  struct value_buf *out, struct err *e)
{
	return put_document(&(struct filling){.v = *v, .e = e}, json, out);
}

int template_request(const struct api_request *r,
		     const struct template_values *v, struct arena *arena,
		     struct client_request *out, struct err *e)
{
	struct filling f = {*v, e,
			    strstr(r->path, "$filter=") ||
				    strstr(r->path, "/suiteql")};
	struct value_buf path = {0}, body = {0};
	int rc = put_path(&f, r->path, &path);

	if (!rc && r->body)
		rc = put_document(&f, r->body, &body);
	if (!rc) {
		out->method = r->method;
		out->path = arena_text(arena, path.data, path.len);
		out->body = body.len ? value_buf_end(&body, arena)
				     : (struct bytes){0};
	}
	value_buf_free(&path);
	value_buf_free(&body);
	return rc;
}
