#include "connectors/mongodb/position.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/base64.h"
#include "connectors/mongodb/element.h"

enum { POSITION_FORMAT = 1, POSITION_FORMAT_IN_ECHO };
/* A token begins with the type byte of a timestamp, and 8 bytes of it. */
enum { TOKEN_TYPE_DIGITS = 2, TOKEN_HEAD_DIGITS = 18 };

static void write_table(const struct position_table *t, struct value_buf *buf)
{
	value_buf_varint(buf, t->id);
	value_buf_varint(buf, t->state);
	value_buf_varint(buf, t->resync);
	value_buf_varint(buf, t->load);
	value_buf_varint(buf, t->member);
	value_buf_bytes(buf, (struct bytes){t->key, t->key_len});
}

static uint32_t read_below(struct value_reader *r, uint64_t end)
{
	const uint64_t n = value_read_varint(r);

	r->is_bad |= n >= end;
	return (uint32_t)n;
}

static int read_table(struct value_reader *r, struct position_tables *p)
{
	const uint64_t any = (uint64_t)UINT32_MAX + 1;
	const uint32_t id = read_below(r, any);
	const uint32_t state = read_below(r, POSITION__N);
	const uint32_t resync = read_below(r, POSITION_RESYNC__N);
	const uint32_t load = read_below(r, any);
	const uint32_t member = read_below(r, any);
	const struct bytes key = value_read_bytes(r);

	if (r->is_bad)
		return ERR_CORRUPT;
	struct position_table *t =
		position_add(p, id, (enum position_state)state);

	t->resync = (enum position_resync)resync;
	t->load = load;
	t->member = member;
	if (key.len)
		position_reach(t, key);
	return 0;
}

static const struct position_codec codec = {write_table, read_table};

void mongodb_position_write(const struct mongodb_position *p,
			    struct value_buf *out)
{
	const bool is_in_echo = p->n_open && p->echo_task;

	value_buf_varint(out, is_in_echo ? POSITION_FORMAT_IN_ECHO
					 : POSITION_FORMAT);
	if (is_in_echo)
		value_buf_varint(out, p->echo_task);
	value_buf_varint(out, p->time);
	value_buf_bytes(out, value_buf_view(&p->token));
	value_buf_varint(out, p->is_by_time);
	value_buf_varint(out, p->n_open);
	value_buf_varint(out, p->term);
	value_buf_varint(out, p->n_answers);
	position_write_tables(&p->tables, &codec, out);
}

static int read_position(struct mongodb_position *p, struct bytes encoded,
			 uint32_t table_id)
{
	struct value_reader r = value_reader(encoded);

	mongodb_position_free(p);
	const uint64_t format = value_read_varint(&r);

	if (format == POSITION_FORMAT_IN_ECHO)
		p->echo_task = read_below(&r, UINT32_MAX);
	else if (format != POSITION_FORMAT)
		return ERR_CORRUPT;
	p->time = value_read_varint(&r);
	value_buf_set(&p->token, value_read_bytes(&r));
	p->is_by_time = read_below(&r, 2);
	p->n_open = value_read_varint(&r);
	p->term = value_read_varint(&r);
	p->n_answers = value_read_varint(&r);
	return r.is_bad
		       ? ERR_CORRUPT
		       : position_read_tables(&p->tables, &codec, &r, table_id);
}

int mongodb_position_read(struct mongodb_position *p, struct bytes encoded,
			  struct err *e)
{
	return read_position(p, encoded, 0)
		       ? err_set(e, ERR_CORRUPT,
				 "the stored replication position is not one of a MongoDB source")
		       : 0;
}

void mongodb_position_free(struct mongodb_position *p)
{
	value_buf_free(&p->token);
	position_free(&p->tables);
	*p = (struct mongodb_position){0};
}

uint64_t mongodb_token_time(struct bytes token)
{
	char digits[TOKEN_HEAD_DIGITS + 1] = "";

	if (token.len < TOKEN_HEAD_DIGITS ||
	    memcmp(token.data, "82", TOKEN_TYPE_DIGITS) != 0)
		return 0;
	memcpy(digits, token.data, TOKEN_HEAD_DIGITS);
	return strtoull(digits + TOKEN_TYPE_DIGITS, NULL, 16);
}

bool mongodb_token_has_id(struct bytes token)
{
	static const char name[] = "5F696400"; /* "_id" and its NUL */

	return token.len && memmem(token.data, token.len, name, strlen(name));
}

/* Tokens are compared as text, and the server writes them in upper case. */
static bool take_hex(struct value_buf *out, const char *text)
{
	out->len = 0;
	for (; isxdigit((unsigned char)*text); text++)
		value_buf_put(out, &(char){(char)toupper(*text)}, 1);
	return !*text && mongodb_token_time(value_buf_view(out));
}

int mongodb_position_after(struct mongodb_position *p, const char *token,
			   struct err *e)
{
	uint8_t *decoded = mem_alloc(strlen(token) + 1);
	size_t len = 0;
	bson_t document;
	bson_iter_t data;
	const bool is_token =
		take_hex(&p->token, token) ||
		(base64_read(bytes_of_text(token), decoded, &len) &&
		 element_view((struct bytes){decoded, len}, &document) &&
		 element_find(&document, "_data", &data) &&
		 take_hex(&p->token, element_text(&data)));

	free(decoded);
	if (!is_token)
		return err_set(
			e, ERR_INVALID,
			"option after_token is not a resume token; "
			"copy resume_token from Debezium's offsets, or the _data of a token");
	p->time = mongodb_token_time(value_buf_view(&p->token));
	p->is_by_time = true;
	return 0;
}

bool mongodb_position_has_loaded(struct bytes position, uint32_t table_id)
{
	struct mongodb_position p = {0};
	const bool has_loaded =
		read_position(&p, position, table_id) == 0 &&
		position_has_loaded(position_find(&p.tables, table_id));

	mongodb_position_free(&p);
	return has_loaded;
}

bool mongodb_position_owes(struct bytes position, uint32_t table_id,
			   uint32_t load)
{
	struct mongodb_position p = {0};
	const bool owes = read_position(&p, position, table_id) == 0 &&
			  position_owes(&p.tables, table_id, load);

	mongodb_position_free(&p);
	return owes;
}
