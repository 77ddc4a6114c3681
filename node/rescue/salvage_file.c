/* The file "carried": the first entries of the new log, from before the old log
 * is dropped until the recovery is complete.
 *
 *   u64 checksum of the rest; u64 index, term and 1 if it is encrypted; then
 *   each payload with its length, as by value_buf_bytes
 *
 * On a node with a key each payload is encrypted, with its index as context. */
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/endian.h"
#include "cluster/seal/cipher.h"
#include "cluster/store/file.h"
#include "node/rescue/salvage.h"
#include "proto/value.h"

static const char file_name[] = "carried";

enum { AT_INDEX = 8, AT_TERM = 16, AT_ENCRYPTED = 24, HEAD_BYTES = 32 };

static void put_payload(const struct keyring *ring, uint64_t index,
			const struct blob *payload, struct value_buf *out)
{
	const struct bytes clear = {payload->data, payload->len};
	uint8_t context[8];

	if (!ring) {
		value_buf_bytes(out, clear);
		return;
	}
	struct blob *sealed = blob_new(clear.len + CIPHER_EXTRA_BYTES);

	put_u64(context, index);
	cipher_seal(ring, (struct bytes){context, sizeof context}, clear,
		    sealed->data);
	value_buf_bytes(out, (struct bytes){sealed->data, sealed->len});
	blob_unref(sealed);
}

int carry_save(const struct carry *c, const struct stopped *s, struct err *e)
{
	uint8_t head[HEAD_BYTES] = {0};
	struct value_buf buf = {0};

	put_u64(head + AT_INDEX, c->index);
	put_u64(head + AT_TERM, c->term);
	put_u64(head + AT_ENCRYPTED, s->keyring != NULL);
	value_buf_put(&buf, head, sizeof head);
	for (size_t i = 0; i < c->n; i++)
		put_payload(s->keyring, c->index + 1 + i, c->payloads[i], &buf);
	file_seal(buf.data, buf.len);
	const int rc =
		file_replace(s->cfg->data, file_name, value_buf_view(&buf), e);

	value_buf_free(&buf);
	return rc;
}

int carry_remove(const struct stopped *s, struct err *e)
{
	char path[FILE_PATH_MAX];
	const int rc = file_path(path, s->cfg->data, file_name, e);

	return !rc && unlink(path) ? file_error(e, "remove", path) : rc;
}

static int refuse_damaged(const struct stopped *s, struct err *e)
{
	return err_set(
		e, ERR_CORRUPT,
		"%s/%s is corrupt. "
		"It contains changes from brokers and file sources that had not reached their targets; "
		"remove it to recover without them, and then send them again",
		s->cfg->data, file_name);
}

static int take_payload(struct carry *c, const struct stopped *s,
			bool is_encrypted, struct bytes stored, struct err *e)
{
	uint8_t context[8];

	if (!is_encrypted) {
		carry_add(c, blob_copy(stored.data, stored.len));
		return 0;
	}
	if (stored.len < CIPHER_EXTRA_BYTES)
		return refuse_damaged(s, e);
	struct blob *clear = blob_new(stored.len - CIPHER_EXTRA_BYTES);

	put_u64(context, carry_add(c, clear));
	return cipher_open(s->keyring, (struct bytes){context, sizeof context},
			   stored, clear->data, e);
}

static int parse(struct carry *c, const struct stopped *s, struct bytes file,
		 struct err *e)
{
	int rc = 0;

	if (file.len < HEAD_BYTES || !file_seal_is_right(file.data, file.len))
		return refuse_damaged(s, e);
	const bool is_encrypted = get_u64(file.data + AT_ENCRYPTED) != 0;
	struct value_reader in = value_reader(
		(struct bytes){file.data + HEAD_BYTES, file.len - HEAD_BYTES});

	c->index = get_u64(file.data + AT_INDEX);
	c->term = get_u64(file.data + AT_TERM);
	while (!rc && in.at < in.end) {
		const struct bytes stored = value_read_bytes(&in);

		rc = in.is_bad ? refuse_damaged(s, e)
			       : take_payload(c, s, is_encrypted, stored, e);
	}
	return rc;
}

int carry_load(struct carry *c, const struct stopped *s, struct err *e)
{
	char path[FILE_PATH_MAX];
	struct stat st;
	size_t len = 0;
	int rc = file_path(path, s->cfg->data, file_name, e);

	if (rc || !file_exists(path))
		return rc;
	if (stat(path, &st))
		return file_error(e, "read", path);
	struct blob *file = blob_new((size_t)st.st_size);

	rc = file_read(path, file->data, file->len, &len, e);
	if (!rc)
		rc = parse(c, s, (struct bytes){file->data, len}, e);
	blob_unref(file);
	return rc;
}
