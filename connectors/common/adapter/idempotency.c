/* Idempotency tokens, which identify a write across its attempts. A token is
 * derived from the row and its place in the log. A dead letter is replayed at
 * another place, so the token of a refused message is stored under a digest of
 * the row. That of a delivered message is stored until the echo, because the
 * next owner would otherwise send the whole group again. */
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/inner.h"

static void digest_row(const struct mutation *o, struct value_buf *buf,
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

static struct state_key name_token(const struct mutation *o)
{
	uint8_t digest[16];

	digest_row(o, &(struct value_buf){0}, digest);
	return state_key(PREFIX_TOKEN, o->place.task_id,
			 (struct bytes){digest, sizeof digest});
}

void adapter_token_make(struct adapter *c, struct mutation *o)
{
	struct value_buf buf = {0};
	struct bytes kept;

	value_buf_set(&buf, bytes_of_text(c->setup.target.cluster));
	adapter_place_write(&buf, &o->place);
	digest_row(o, &buf, o->token);
	if (!o->is_replay)
		return;
	const struct state_key name = name_token(o);

	if (state_view_get(&c->view, &name, &c->turn, &kept))
		memcpy(o->token, kept.data, sizeof o->token);
}

void adapter_token_keep(struct adapter *c, const struct mutation *o)
{
	const struct state_key name = name_token(o);

	state_view_put(&c->view, &name,
		       (struct bytes){o->token, sizeof o->token});
}

static struct state_key name_sent(const struct mutation *o)
{
	return state_key(PREFIX_SENT, o->place.task_id,
			 (struct bytes){o->token, sizeof o->token});
}

void adapter_token_spend(struct adapter *c, const struct mutation *o)
{
	const struct state_key name = name_sent(o);
	uint8_t index[8];

	put_u64(index, o->place.index);
	state_view_put(&c->view, &name, (struct bytes){index, sizeof index});
}

bool adapter_token_is_spent(struct adapter *c, const struct mutation *o)
{
	const struct state_key name = name_sent(o);
	struct bytes index;

	return state_view_get(&c->view, &name, &c->turn, &index);
}

void adapter_tokens_drop(struct adapter *c, const struct adapter_job *job)
{
	struct state_key at =
		state_key(PREFIX_SENT, job->task_id, (struct bytes){0});
	struct bytes index;

	while (state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn, &index))
		if (get_u64(index.data) <= job->to_index)
			state_view_delete(&c->view, &at);
	for (size_t i = 0; i < job->n_mutations; i++) {
		const struct mutation *o = &job->mutations[i];

		if (!o->is_replay || o->action != SERVICE_PUSH)
			continue;
		const struct state_key name = name_token(o);

		state_view_delete(&c->view, &name);
	}
}
