#include "node/backup/archive.h"

#include <errno.h>
#include <stdlib.h>

#include "base/endian.h"
#include "cluster/seal/cipher.h"
#include "proto/codec.h"

enum {
	FORMAT = 1,
	MAGIC_BYTES = 8,
	FILE_HEAD_BYTES = MAGIC_BYTES + 4,
	HEAD_BYTES = 8,
	/* In memory a piece stands behind the fingerprint before it. */
	BODY_AT = FINGERPRINT_BYTES + HEAD_BYTES,
	BODY_BYTES_MAX = ARCHIVE_PIECE_BYTES + CIPHER_EXTRA_BYTES
};

static const uint8_t MAGIC[MAGIC_BYTES] = "SYNODBK";

/* -- writing --------------------------------------------------------------- */

struct blob *archive_pack(struct archive_writer *w, enum archive_kind kind,
			  struct bytes body)
{
	const size_t len = body.len + (w->key_id ? CIPHER_EXTRA_BYTES : 0);
	uint8_t *buf = mem_alloc(BODY_AT + len + FINGERPRINT_BYTES);

	memcpy(buf, w->chain, FINGERPRINT_BYTES);
	put_u32(buf + FINGERPRINT_BYTES, kind);
	put_u32(buf + FINGERPRINT_BYTES + 4, (uint32_t)len);
	if (w->key_id)
		cipher_seal_with(w->ring, w->key_id,
				 (struct bytes){buf, BODY_AT}, body,
				 buf + BODY_AT);
	else if (body.len)
		memcpy(buf + BODY_AT, body.data, body.len);
	fingerprint(buf, BODY_AT + len, w->chain);
	memcpy(buf + BODY_AT + len, w->chain, FINGERPRINT_BYTES);
	struct blob *piece = blob_copy(buf + FINGERPRINT_BYTES, BODY_AT + len);
	free(buf);
	return piece;
}

struct blob *archive_begin(struct archive_writer *w,
			   const Synod__Admin__Backup *about,
			   const struct keyring *ring)
{
	struct blob *body =
		blob_new(synod__admin__backup__get_packed_size(about));

	*w = (struct archive_writer){.ring = ring};
	synod__admin__backup__pack(about, body->data);
	struct blob *piece = archive_pack(w, ARCHIVE_ABOUT, blob_bytes(body));
	struct blob *all = blob_new(FILE_HEAD_BYTES + piece->len);
	memcpy(all->data, MAGIC, MAGIC_BYTES);
	put_u32(all->data + MAGIC_BYTES, FORMAT);
	memcpy(all->data + FILE_HEAD_BYTES, piece->data, piece->len);
	blob_unref(piece);
	blob_unref(body);
	w->key_id = about->key_id;
	return all;
}

/* -- reading --------------------------------------------------------------- */

struct reader {
	FILE *in;
	const struct keyring *ring;
	const struct archive_sink *sink;
	Synod__Admin__Backup *about;
	uint8_t *buf, *clear;
	uint64_t offset;   /* bytes that were read */
	uint64_t piece_at; /* where the piece at hand begins */
	uint32_t kind;
	struct bytes body;
	uint8_t chain[FINGERPRINT_BYTES];
	uint64_t state_bytes;
};

static int fail_damaged(const struct reader *r, struct err *e)
{
	return err_set(
		e, ERR_CORRUPT,
		"the backup is corrupt in the block that starts at byte %" PRIu64
		"; use another copy or backup",
		r->piece_at);
}

static int read_bytes(struct reader *r, uint8_t *dst, size_t len, struct err *e)
{
	const size_t got = fread(dst, 1, len, r->in);

	r->offset += got;
	if (got == len)
		return 0;
	if (ferror(r->in))
		return err_set(e, ERR_IO,
			       "could not read the backup: %s; "
			       "check the file or pipe, and try again",
			       strerror(errno));
	return err_set(e, ERR_CORRUPT,
		       "the backup is truncated after %" PRIu64
		       " bytes; use another copy or backup",
		       r->offset);
}

static int read_piece(struct reader *r, struct err *e)
{
	uint8_t *head = r->buf + FINGERPRINT_BYTES;

	r->piece_at = r->offset;
	memcpy(r->buf, r->chain, FINGERPRINT_BYTES);
	if (read_bytes(r, head, HEAD_BYTES, e))
		return e->code;
	const size_t len = get_u32(head + 4);
	if (len > BODY_BYTES_MAX)
		return fail_damaged(r, e);
	if (read_bytes(r, r->buf + BODY_AT, len + FINGERPRINT_BYTES, e))
		return e->code;
	fingerprint(r->buf, BODY_AT + len, r->chain);
	if (memcmp(r->chain, r->buf + BODY_AT + len, FINGERPRINT_BYTES) != 0)
		return fail_damaged(r, e);
	r->kind = get_u32(head);
	r->body = (struct bytes){r->buf + BODY_AT, len};
	return 0;
}

static int read_format(struct reader *r, struct err *e)
{
	uint8_t head[FILE_HEAD_BYTES];
	const int rc = read_bytes(r, head, sizeof head, e);

	if (rc == ERR_IO)
		return rc;
	if (rc || memcmp(head, MAGIC, MAGIC_BYTES) != 0)
		return err_set(
			e, ERR_CORRUPT,
			"the file is not a backup created by `synodctl backup create`%s",
			r->offset ? "; decompress it first if it is compressed"
				  : ": it is empty");
	if (get_u32(head + MAGIC_BYTES) != FORMAT)
		return err_set(e, ERR_FORMAT,
			       "the backup has format version %" PRIu32
			       ", but this program supports %d; "
			       "use the version that created it",
			       get_u32(head + MAGIC_BYTES), FORMAT);
	return 0;
}

static int read_about(struct reader *r, struct err *e)
{
	const struct archive_sink *sink = r->sink;

	if (read_format(r, e) || read_piece(r, e))
		return e->code;
	if (r->kind == ARCHIVE_ABOUT)
		r->about = (Synod__Admin__Backup *)codec_unpack(
			&synod__admin__backup__descriptor, r->body, NULL);
	if (!r->about)
		return fail_damaged(r, e);
	const struct key_ids needed = {r->about->key_id != 0,
				       {r->about->key_id}};
	if ((r->ring || sink->state) &&
	    keyring_check(r->ring, &needed, "the backup", e))
		return e->code;
	return sink->about ? sink->about(sink->ctx, r->about, e) : 0;
}

static int open_body(struct reader *r, struct err *e)
{
	if (cipher_open(r->ring, (struct bytes){r->buf, BODY_AT}, r->body,
			r->clear, NULL))
		return err_set(
			e, ERR_CORRUPT,
			"the backup failed its integrity check at or before byte %" PRIu64
			": it was modified without its encryption key; "
			"use another copy or backup",
			r->piece_at);
	r->body = (struct bytes){r->clear, r->body.len - CIPHER_EXTRA_BYTES};
	return 0;
}

static int take_piece(struct reader *r, struct err *e)
{
	const struct archive_sink *sink = r->sink;

	if (r->about->key_id && !r->ring)
		return 0;
	if (r->about->key_id && open_body(r, e))
		return e->code;
	const bool has_state = r->state_bytes == r->about->state_bytes;
	if (r->kind == ARCHIVE_STATE && !has_state) {
		r->state_bytes += r->body.len;
		return sink->state ? sink->state(sink->ctx, r->body, e) : 0;
	}
	return r->kind == ARCHIVE_END && has_state ? 0 : fail_damaged(r, e);
}

int archive_read(FILE *in, const struct keyring *ring,
		 const struct archive_sink *sink, struct err *e)
{
	struct reader r = {
		.in = in,
		.ring = ring,
		.sink = sink,
		.buf = mem_alloc(BODY_AT + BODY_BYTES_MAX + FINGERPRINT_BYTES),
		.clear = mem_alloc(BODY_BYTES_MAX),
	};
	int rc = read_about(&r, e);

	while (rc == 0 && r.kind != ARCHIVE_END) {
		rc = read_piece(&r, e);
		if (rc == 0)
			rc = take_piece(&r, e);
	}
	if (rc == 0 && fgetc(in) != EOF)
		rc = err_set(
			e, ERR_CORRUPT,
			"the file has extra data after the end of the backup at byte %" PRIu64
			"; use another copy or backup",
			r.offset);
	synod__admin__backup__free_unpacked(r.about, NULL);
	free(r.clear);
	free(r.buf);
	return rc;
}
