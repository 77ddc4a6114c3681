#include "cluster/store/env_keys.h"

#include "base/endian.h"
#include "base/thread.h"
#include "cluster/store/file.h"

enum { HEAD_BYTES = 8, ID_BYTES = 4 };

static char KEY[] = "keys";

int env_keys_get(MDB_txn *txn, MDB_dbi meta, struct key_ids *out, struct err *e)
{
	MDB_val k = {sizeof(KEY) - 1, KEY}, v;
	struct key_ids keys = {0};
	int rc = mdb_get(txn, meta, &k, &v);

	if (rc == MDB_NOTFOUND) {
		*out = keys;
		return 0;
	}
	if (rc)
		return env_error(
			e, rc,
			"could not read the data directory's list of key IDs");
	const uint8_t *p = v.mv_data;
	if (v.mv_size <= HEAD_BYTES || v.mv_size % ID_BYTES ||
	    v.mv_size > HEAD_BYTES + ID_BYTES * KEYRING_KEYS_MAX ||
	    !file_seal_is_right(p, v.mv_size))
		return err_set(
			e, ERR_CORRUPT,
			"checksum mismatch in the data directory's list of key IDs");
	for (size_t at = HEAD_BYTES; at < v.mv_size; at += ID_BYTES)
		key_ids_add(&keys, get_u32(p + at));
	*out = keys;
	return 0;
}

int env_keys_load(const struct env *v, MDB_dbi meta, struct key_ids *out,
		  struct err *e)
{
	MDB_txn *txn;
	int rc = mdb_txn_begin(v->mdb, NULL, MDB_RDONLY, &txn);

	if (rc)
		return env_error(
			e, rc,
			"could not read the data directory's list of key IDs");
	rc = env_keys_get(txn, meta, out, e);
	mdb_txn_abort(txn);
	return rc;
}

int env_keys_put(MDB_txn *txn, MDB_dbi meta, const struct key_ids *keys)
{
	uint8_t buf[HEAD_BYTES + ID_BYTES * KEYRING_KEYS_MAX];
	MDB_val k = {sizeof(KEY) - 1, KEY};
	MDB_val v = {HEAD_BYTES + ID_BYTES * keys->n, buf};

	for (size_t i = 0; i < keys->n; i++)
		put_u32(buf + HEAD_BYTES + ID_BYTES * i, keys->id[i]);
	file_seal(buf, v.mv_size);
	return mdb_put(txn, meta, &k, &v, 0);
}

bool env_keys_follow(struct key_ids *keys, const struct keyring *ring)
{
	if (!ring)
		return false;
	struct key_ids now = {1, {keyring_first(ring)}};
	if (now.id[0] == keys->id[0])
		return false;
	for (size_t i = 0; i < keys->n; i++)
		key_ids_add(&now, keys->id[i]);
	*keys = now;
	return true;
}

int64_t env_keys_next_step_us(int64_t began_us)
{
	int64_t now_us = thread_now_us();

	return now_us + RESEAL_PAUSE_US +
	       RESEAL_PAUSE_TIMES * (now_us - began_us);
}
