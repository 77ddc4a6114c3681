/* Tokens: what a write is known by at each attempt. One is made of the row and
 * its place in the log. A dead letter is replayed at another place, so the
 * token of a message that was refused stays in the book, under a digest of the
 * row. That of one which has arrived stays until the echo, or the next owner
 * would send the whole group again. */
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/clerk/inner.h"

static void digest_row(const struct order *o, struct value_buf *buf,
		       uint8_t out[16])
{
	value_buf_varint(buf, o->table->id);
	value_buf_varint(buf, o->op);
	value_buf_bytes(buf, o->row_key);
	for (size_t i = 0; i < o->table->n_columns; i++)
		value_write(buf, &o->row[i]);
	put_u64(out, digest64(buf->data, buf->len));
	put_u64(out + 8, digest64_seed(buf->data, buf->len, 1));
	value_buf_free(buf);
}

static struct clerk_name name_token(const struct order *o)
{
	uint8_t digest[16];

	digest_row(o, &(struct value_buf){0}, digest);
	return clerk_name(CLERK_TOKEN, o->place.task_id,
			  (struct bytes){digest, sizeof digest});
}

void clerk_token_make(struct clerk *c, struct order *o)
{
	struct value_buf buf = {0};
	struct bytes kept;

	value_buf_set(&buf, bytes_of_text(c->setup.target.cluster));
	clerk_place_write(&buf, &o->place);
	digest_row(o, &buf, o->token);
	if (!o->is_replay)
		return;
	const struct clerk_name name = name_token(o);

	if (clerk_book_get(&c->book, &name, &c->turn, &kept))
		memcpy(o->token, kept.data, sizeof o->token);
}

void clerk_token_keep(struct clerk *c, const struct order *o)
{
	const struct clerk_name name = name_token(o);

	clerk_book_put(&c->book, &name,
		       (struct bytes){o->token, sizeof o->token});
}

static struct clerk_name name_sent(const struct order *o)
{
	return clerk_name(CLERK_SENT, o->place.task_id,
			  (struct bytes){o->token, sizeof o->token});
}

void clerk_token_spend(struct clerk *c, const struct order *o)
{
	const struct clerk_name name = name_sent(o);
	uint8_t index[8];

	put_u64(index, o->place.index);
	clerk_book_put(&c->book, &name, (struct bytes){index, sizeof index});
}

bool clerk_token_is_spent(struct clerk *c, const struct order *o)
{
	const struct clerk_name name = name_sent(o);
	struct bytes index;

	return clerk_book_get(&c->book, &name, &c->turn, &index);
}

void clerk_tokens_drop(struct clerk *c, const struct job *job)
{
	struct clerk_name at =
		clerk_name(CLERK_SENT, job->task_id, (struct bytes){0});
	struct bytes index;

	while (clerk_book_next(&c->book, &at, CLERK_NAME_HEAD, &c->turn,
			       &index))
		if (get_u64(index.data) <= job->to_index)
			clerk_book_delete(&c->book, &at);
	for (size_t i = 0; i < job->n_orders; i++) {
		const struct order *o = &job->orders[i];

		if (!o->is_replay || o->action != SERVICE_PUSH)
			continue;
		const struct clerk_name name = name_token(o);

		clerk_book_delete(&c->book, &name);
	}
}
