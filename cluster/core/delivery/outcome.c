#include "cluster/core/delivery/outcome.h"

#include "base/check.h"

/* -- writing --------------------------------------------------------------- */
/* Flags and a varint u32 stand in front of the items, in room that is left
 * there before the first one: their number is known last. */
enum { HEAD_ROOM = 1 + 5, FLAG_VOID = 1 };

static void reserve_head(struct outcome_writer *w)
{
	static const uint8_t room[HEAD_ROOM];

	if (w->items.len == 0)
		value_buf_put(&w->items, room, sizeof room);
}

void outcome_void(struct outcome_writer *w)
{
	w->is_void = true;
}

void outcome_add(struct outcome_writer *w, uint32_t ordinal,
		 connection_set mask, struct bytes change)
{
	reserve_head(w);
	value_buf_varint(&w->items, ordinal);
	connection_set_write(&w->items, mask);
	value_buf_bytes(&w->items, change);
	w->n++;
}

struct bytes outcome_erasure(void)
{
	static const uint8_t zero = 0;

	return (struct bytes){&zero, 1};
}

/* A void outcome has no items: what was added before does not count. */
struct bytes outcome_bytes(struct outcome_writer *w)
{
	uint8_t head[HEAD_ROOM];
	uint32_t n = w->is_void ? 0 : w->n;
	size_t len = 0;

	if (!w->is_void && w->n == 0)
		return (struct bytes){0};
	reserve_head(w);
	head[len++] = w->is_void ? FLAG_VOID : 0;
	for (; n >= 0x80; n >>= 7)
		head[len++] = (uint8_t)(n | 0x80);
	head[len++] = (uint8_t)n;
	uint8_t *at = w->items.data + HEAD_ROOM - len;
	for (size_t i = 0; i < len; i++)
		at[i] = head[i];
	if (w->is_void)
		return (struct bytes){at, len};
	return (struct bytes){at, w->items.len - (HEAD_ROOM - len)};
}

void outcome_writer_clear(struct outcome_writer *w)
{
	w->items.len = 0;
	w->n = 0;
	w->is_void = false;
	w->cargo_bytes = 0;
}

void outcome_writer_free(struct outcome_writer *w)
{
	value_buf_free(&w->items);
	outcome_writer_clear(w);
}

/* -- reading --------------------------------------------------------------- */
static uint32_t read_u32(struct value_reader *r)
{
	uint64_t n = value_read_varint(r);

	if (n > UINT32_MAX)
		r->is_bad = true;
	return (uint32_t)n;
}

bool outcome_is_void(struct bytes outcome)
{
	return outcome.len && (outcome.data[0] & FLAG_VOID);
}

int outcome_begin(struct outcome_reader *r, struct bytes outcome)
{
	*r = (struct outcome_reader){.in = value_reader(outcome)};
	if (outcome.len == 0)
		return 0;
	const uint8_t flags = *r->in.at++;

	r->n_left = read_u32(&r->in);
	if (r->in.is_bad || (flags & ~FLAG_VOID) || (flags && r->n_left))
		return ERR_CORRUPT;
	return 0;
}

int outcome_next(struct outcome_reader *r, struct outcome_item *out)
{
	if (r->n_left == 0)
		return r->in.at == r->in.end ? 0 : ERR_CORRUPT;
	r->n_left--;
	out->ordinal = read_u32(&r->in);
	out->mask = connection_set_read(&r->in);
	out->change = value_read_bytes(&r->in);
	out->is_erasure = out->change.len == 1 && out->change.data[0] == 0;
	if (out->is_erasure)
		out->change = (struct bytes){0};
	return r->in.is_bad ? ERR_CORRUPT : 1;
}

void outcome_images(struct bytes outcome,
		    void (*visit)(void *ctx, struct bytes change), void *ctx)
{
	struct outcome_reader r;
	struct outcome_item item;
	int rc;

	CHECK(outcome_begin(&r, outcome) == 0);
	while ((rc = outcome_next(&r, &item)) > 0)
		visit(ctx, item.change);
	CHECK(rc == 0);
}

/* -- deliveries ------------------------------------------------------------ */
/* The next exception comes to the front. */
static int load_exception(struct delivery_reader *r)
{
	const uint32_t before = r->has_next ? r->next.ordinal : 0;
	const int rc = outcome_next(&r->exceptions, &r->next);

	r->has_next = rc > 0 && r->next.ordinal >= before;
	return rc == 0 || r->has_next ? 0 : ERR_CORRUPT;
}

int delivery_begin(struct delivery_reader *r, const struct catalog *catalog,
		   const struct delivery_source *source)
{
	CHECK(source->connection_id <= CATALOG_CONNECTIONS);
	*r = (struct delivery_reader){
		.catalog = catalog,
		.connection_id = source->connection_id,
		.source_id = source->source_id,
		.is_void = outcome_is_void(source->outcome),
	};
	change_reader_init(&r->changes, source->changes);
	const int rc = outcome_begin(&r->exceptions, source->outcome);

	return rc ? rc : load_exception(r);
}

/* The next change of the entry itself. Echoes are no transactions of the
 * source: they have no number. */
static int next_own(struct delivery_reader *r)
{
	int rc;

	r->has_own = false;
	while ((rc = change_next(&r->changes, &r->own)) == 0) {
		rc = change_next_txn(&r->changes, &r->at);
		if (rc <= 0)
			return rc;
		r->txn += r->at.kind != TXN_ECHO;
	}
	r->has_own = rc > 0;
	return rc;
}

/* 1 when the change goes out, 0 when its table is not known. */
static int fill_delivery(const struct delivery_reader *r, uint32_t ordinal,
			 const struct change *c, struct delivery *out)
{
	const struct catalog_table *table =
		catalog_table(r->catalog, c->table_id);

	/* What its source cannot tell is for nobody. */
	if (!table || c->op == CHANGE_UNREAD)
		return 0;
	*out = (struct delivery){
		.ordinal = ordinal,
		.txn = r->txn ? r->txn - 1 : 0,
		.stamp_us = r->at.stamp_us,
		.kind = r->at.kind,
		.change = *c,
		.table = table,
	};
	return 1;
}

/* The exception in front; 0 when it does not go to this connection. */
static int deliver_exception(struct delivery_reader *r, struct delivery *out)
{
	struct change c = r->own;
	uint32_t ordinal = r->next.ordinal;
	bool is_ours = r->next.mask & catalog_bit(r->connection_id);
	bool is_own = r->next.change.len == 0;
	const bool is_erasure = r->next.is_erasure;

	if (is_own && !r->has_own && r->next.mask)
		return ERR_CORRUPT; /* there is no change of the entry */
	if (!is_own && is_ours && change_decode(r->next.change, &c))
		return ERR_CORRUPT;
	if (is_erasure)
		c = (struct change){.op = CHANGE_DELETE,
				    .table_id = c.table_id,
				    .key = c.key,
				    .whole = c.whole,
				    .is_erasure = true};
	int rc = load_exception(r);
	if (rc)
		return rc;
	if (!is_ours || fill_delivery(r, ordinal, &c, out) == 0)
		return 0;
	out->is_decided = !is_own || is_erasure;
	if (is_erasure)
		out->kind = 0; /* it is in no transaction of a source */
	return 1;
}

/* A change without an exception. */
static int deliver_own(struct delivery_reader *r, struct delivery *out)
{
	if (r->connection_id == r->source_id ||
	    fill_delivery(r, r->changes.ordinal - 1, &r->own, out) == 0)
		return 0;
	connection_set bit = catalog_bit(r->connection_id);
	return (out->table->targets & bit) != 0;
}

static bool has_exception(const struct delivery_reader *r)
{
	return r->has_next && r->has_own &&
	       r->next.ordinal == r->changes.ordinal - 1;
}

/* 1: one in out; 0: nothing for this connection at this place. */
static int step_delivery(struct delivery_reader *r, struct delivery *out,
			 bool *is_end)
{
	if (has_exception(r))
		return deliver_exception(r, out);
	int rc = next_own(r);
	if (rc < 0)
		return rc;
	if (rc > 0 && has_exception(r))
		return 0;
	if (rc > 0)
		return deliver_own(r, out);
	if (r->has_next)
		return deliver_exception(r, out);
	*is_end = true;
	return 0;
}

int delivery_next(struct delivery_reader *r, struct delivery *out)
{
	bool is_end = r->is_void;
	struct delivery d;
	int rc = 0;

	while (!is_end && rc == 0)
		rc = step_delivery(r, &d, &is_end);
	if (rc > 0)
		*out = d;
	return rc;
}
