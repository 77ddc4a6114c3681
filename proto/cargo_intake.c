#include "proto/cargo_intake.h"

#include "proto/limits.h"

/* A value that is no reference must fit into the first piece. The two limits
 * are equal today, which is what the check complains about. */
/* NOLINTNEXTLINE(misc-redundant-expression) */
_Static_assert(LIMIT_PIECE_BYTES == LIMIT_APART_BYTES, "one threshold");

static int flush_piece(struct cargo_intake *in, struct err *e)
{
	const struct bytes piece = value_buf_view(&in->piece);
	int rc = 0;

	if (in->len == piece.len)
		fingerprint_init(&in->hash);
	fingerprint_update(&in->hash, piece.data, piece.len);
	in->piece.len = 0;
	if (!in->list)
		return 0;
	if (!in->spool)
		rc = in->store->spool(in->store->ctx, &in->spool, e);
	return rc ? rc : in->spool->append(in->spool, piece, e);
}

int cargo_intake_put(struct cargo_intake *in, struct bytes data, struct err *e)
{
	const size_t max = in->is_whole ? LIMIT_ROW_BYTES : LIMIT_PIECE_BYTES;

	if (in->is_whole && in->len + data.len > max)
		return err_set(
			e, ERR_DATA,
			"a value that is converted cannot be larger than %zu MiB; "
			"give the column the type bytes and no expression on every side",
			max >> 20);
	while (data.len) {
		const int rc = in->piece.len == max ? flush_piece(in, e) : 0;
		const size_t room = max - in->piece.len;
		const size_t n = data.len < room ? data.len : room;

		if (rc)
			return rc;
		value_buf_put(&in->piece, data.data, n);
		in->len += n;
		data = (struct bytes){data.data + n, data.len - n};
	}
	return 0;
}

static int make_reference(struct cargo_intake *in, struct arena *arena,
			  struct value *out, struct err *e)
{
	const int rc = flush_piece(in, e);
	struct cargo_item item = {.spool = in->spool};

	if (rc)
		return rc;
	fingerprint_finish(&in->hash, item.digest);
	if (in->list)
		cargo_list_add(in->list, &item);
	*out = cargo_reference(
		&(struct cargo){VALUE_BYTES, in->len, item.digest},
		arena_alloc(arena, VALUE_CARGO_BYTES));
	return 0;
}

int cargo_intake_finish(struct cargo_intake *in, struct arena *arena,
			struct value *out, struct err *e)
{
	int rc = 0;

	if (in->len > in->piece.len)
		rc = make_reference(in, arena, out, e);
	else
		*out = (struct value){
			VALUE_SET, VALUE_BYTES,
			.bytes = in->len ? value_buf_end(&in->piece, arena)
					 : bytes_of_text("")};
	cargo_intake_clear(in);
	return rc;
}

void cargo_intake_clear(struct cargo_intake *in)
{
	value_buf_free(&in->piece);
	cargo_spool_unref(in->spool);
	*in = (struct cargo_intake){
		.is_whole = in->is_whole, .list = in->list, .store = in->store};
}
