#include "connectors/common/value/raw_value.h"

#include <string.h>

#include "connectors/common/value/text.h"

static const char letters[NATIVE__N] = {
	[NATIVE_POSTGRES] = 'p', [NATIVE_MARIADB] = 'm', [NATIVE_SQLITE] = 's'};
/* Of whole numbers, which are the same everywhere. */
static const char any = '*';

void raw_value_make(const struct raw_value *odd, struct arena *arena,
		    struct value *out)
{
	size_t len = VALUE_ODD_HEAD + odd->body.len;
	uint8_t *data = arena_alloc(arena, len);

	data[0] =
		(uint8_t)(odd->form == RAW_VALUE_INTEGER ? any
							 : letters[odd->kind]);
	data[1] = (uint8_t)odd->form;
	if (odd->body.len)
		memcpy(data + VALUE_ODD_HEAD, odd->body.data, odd->body.len);
	*out = (struct value){.state = VALUE_RAW, .bytes = {data, len}};
}

/* With ones in place of the zeros it is a date like others. */
bool raw_value_read_date(enum value_type type, struct bytes text,
			 struct arena *arena, struct value *out)
{
	static const char zeros[] = "0000-00-00", first[] = "0001-01-01";
	static const size_t parts[] = {0, 5, 8, sizeof zeros};
	enum value_type plain = type == VALUE_DATE ? type : VALUE_DATETIME;
	struct value_buf buf = {0};
	struct value v;

	if ((type != VALUE_DATE && type != VALUE_DATETIME &&
	     type != VALUE_TIMESTAMP) ||
	    text.len < strlen(zeros))
		return false;
	uint8_t *like = arena_copy(arena, text.data, text.len);
	for (int i = 0; i < 3; i++) {
		size_t at = parts[i], len = parts[i + 1] - at - 1;
		if (memcmp(like + at, zeros + at, len) == 0)
			memcpy(like + at, first + at, len);
	}
	bool is_date = text_to_value(plain, (struct bytes){like, text.len},
				     arena, &v, NULL) == 0 &&
		       value_to_text(&v, &buf, NULL) == 0;
	if (is_date) {
		memcpy(buf.data, text.data, strlen(zeros));
		raw_value_make(&(struct raw_value){.kind = NATIVE_MARIADB,
						   .form = RAW_VALUE_TEXT,
						   .body = {buf.data, buf.len}},
			       arena, out);
	}
	value_buf_free(&buf);
	return is_date;
}

struct raw_value raw_value_of(const struct value *v)
{
	struct raw_value odd = {.form = (enum raw_value_form)v->bytes.data[1],
				.body = value_odd_body(v)};

	for (int i = NATIVE_NONE + 1; i < NATIVE__N; i++)
		if ((uint8_t)letters[i] == v->bytes.data[0])
			odd.kind = (enum native_kind)i;
	return odd;
}

bool raw_value_is_bad_text(const struct value *v)
{
	return v->state == VALUE_RAW &&
	       raw_value_of(v).form == RAW_VALUE_TEXT &&
	       !text_is_utf8(raw_value_of(v).body);
}

int raw_value_check(const struct value *v, enum native_kind kind,
		    bool has_integers, struct err *e)
{
	struct raw_value odd = raw_value_of(v);
	const char *from = native_kind_name(odd.kind);

	if (odd.form == RAW_VALUE_INTEGER ? has_integers : odd.kind == kind)
		return 0;
	if (raw_value_is_bad_text(v))
		return err_set(e, ERR_DATA, RAW_VALUE_BAD_TEXT);
	if (odd.form == RAW_VALUE_INTEGER)
		return err_set(
			e, ERR_DATA,
			"the integer does not fit the column; "
			"correct it in the source, or give the column an integer type");
	return err_set(
		e, ERR_DATA,
		"the source holds %s, which only %s accepts in a column of this type; "
		"correct it in the source, or convert it with an expression on the field",
		odd.form == RAW_VALUE_BYTES ? "binary data"
		: odd.form == RAW_VALUE_REAL
			? "a number"
			: "text that is invalid for its type",
		from ? from : "the source");
}

bool raw_value_may_be_key(struct bytes key, enum native_kind kind)
{
	struct value_reader r = value_reader(key);
	struct value v;

	while (r.at != r.end && value_read(&r, &v))
		if (v.state == VALUE_RAW &&
		    raw_value_check(&v, kind, true, NULL))
			return false;
	return true;
}
