#include "cluster/core/ledger/cargo.h"

#include <string.h>

#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"

/* -- what a record names --------------------------------------------------- */
static struct bytes values_of_change(struct bytes change)
{
	struct change c;

	return change.len && change_decode(change, &c) == 0 ? c.values
							    : (struct bytes){0};
}

static struct bytes values_of_origin(struct bytes origin)
{
	struct origin_reader r;
	struct origin_kept kept;

	return origin_read_kept(&r, origin, &kept) && kept.origin
		       ? kept.origin->old
		       : (struct bytes){0};
}

static void each_name(struct bytes values, void (*fn)(void *, struct cargo *),
		      void *ctx)
{
	struct value_reader in = value_reader(values);
	struct value v;
	struct cargo cargo;

	while (in.at != in.end && value_read(&in, &v))
		if (cargo_open(&v, &cargo))
			fn(ctx, &cargo);
}

static void add_name(void *ctx, struct cargo *cargo)
{
	value_buf_put(ctx, cargo->digest, FINGERPRINT_BYTES);
}

static void add_names(void *ctx, struct bytes change)
{
	each_name(values_of_change(change), add_name, ctx);
}

static void add_bytes(void *ctx, struct cargo *cargo)
{
	*(uint64_t *)ctx += cargo->len;
}

uint64_t ledger_cargo_bytes(struct bytes change)
{
	uint64_t bytes = 0;

	each_name(values_of_change(change), add_bytes, &bytes);
	return bytes;
}

uint64_t ledger_cargo_of_letter(struct bytes change, struct bytes origin)
{
	uint64_t bytes = ledger_cargo_bytes(change);

	each_name(values_of_origin(origin), add_bytes, &bytes);
	return bytes;
}

bool ledger_cargo_is_there(const struct kv *kv, struct bytes change)
{
	struct value_buf names = {0};

	add_names(&names, change);
	bool is_there = depot_has(kv, value_buf_view(&names));
	value_buf_free(&names);
	return is_there;
}

/* Records that hold changes, by their letter. The numbers of the cluster itself
 * have shorter keys. */
static bool has_images(struct bytes key)
{
	static const uint8_t letters[] = {KEY_ROW,        KEY_BASE,
					  KEY_CONFLICT,   KEY_LETTER,
					  KEY_DIFFERENCE, KEY_OUTCOME,
					  KEY_REPAIR_ROW, KEY_BACKFILL_CELLS};

	return key.len >= 5 && memchr(letters, key.data[0], sizeof(letters));
}

static void names_of(struct bytes key, struct bytes record,
		     struct value_buf *out)
{
	struct ledger_letter letter;

	switch (key.data[0]) {
	case KEY_ROW:
		row_images(record, add_names, out);
		break;
	case KEY_BASE:
		base_images(record, add_names, out);
		break;
	case KEY_CONFLICT:
		journal_images(record, add_names, out);
		break;
	case KEY_LETTER:
		letter_read(0, record, &letter);
		add_names(out, letter.change);
		each_name(values_of_origin(letter.origin), add_name, out);
		break;
	case KEY_DIFFERENCE:
		difference_images(record, add_names, out);
		break;
	case KEY_BACKFILL_CELLS:
		each_name(cells_values(record), add_name, out);
		break;
	case KEY_REPAIR_ROW:
		repair_journal_images(record, add_names, out);
		break;
	default:
		outcome_images(record, add_names, out);
		break;
	}
}

/* -- the kv ---------------------------------------------------------------- */
static struct key cargo_key_of_record(struct bytes key)
{
	struct key out = key_table(KEY_CARGO_OF_RECORD);

	key_digest(out.data + 1, key);
	out.len += 16;
	return out;
}

/* What the record names from now on. Conflicts that name something can be found
 * by it. */
static void rename_record(struct ledger_watch *w, struct bytes key,
			  struct value_buf *names)
{
	static const uint8_t one = 1;
	const struct kv *kv = w->under;
	struct key name = cargo_key_of_record(key);

	depot_rename(w->depot, kv, key_bytes(&name), names);
	if (key.data[0] != KEY_CONFLICT)
		return;
	struct key named =
		key_of_u64(KEY_CARGO_OF_CONFLICT, get_u64_be(key.data + 1));
	if (names->len)
		key_put(kv, named, (struct bytes){&one, 1});
	else
		key_del(kv, named);
}

static void watch_put(void *ctx, struct bytes key, struct bytes value)
{
	struct ledger_watch *w = ctx;
	struct value_buf names = {0};

	if (has_images(key)) {
		names_of(key, value, &names);
		rename_record(w, key, &names);
		value_buf_free(&names);
	}
	w->under->put(w->under->ctx, key, value);
}

static void watch_del(void *ctx, struct bytes key)
{
	struct ledger_watch *w = ctx;
	struct value_buf none = {0};

	if (has_images(key))
		rename_record(w, key, &none);
	w->under->del(w->under->ctx, key);
}

static bool watch_get(void *ctx, struct bytes key, struct bytes *value)
{
	const struct kv *under = ((struct ledger_watch *)ctx)->under;

	return under->get(under->ctx, key, value);
}

static bool watch_seek(void *ctx, struct bytes from, bool after,
		       struct bytes *key, struct bytes *value)
{
	const struct kv *under = ((struct ledger_watch *)ctx)->under;

	return under->seek(under->ctx, from, after, key, value);
}

const struct kv *ledger_watch(struct ledger_watch *w, struct depot *d,
			      const struct kv *under)
{
	*w = (struct ledger_watch){
		.depot = d,
		.under = under,
		.kv = {w, watch_get, watch_put, watch_del, watch_seek},
	};
	return d->n ? &w->kv : under;
}
