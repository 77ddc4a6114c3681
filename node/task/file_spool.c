#include "node/task/file_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/check.h"
#include "base/endian.h"
#include "cluster/seal/cipher.h"
#include "proto/limits.h"

#define SEALED_BYTES (LIMIT_PIECE_BYTES + CIPHER_EXTRA_BYTES)

struct file_spool {
	struct cargo_spool base;
	int fd;
	struct keyring *ring;
	uint64_t reserve_bytes;
};

static int fail(const char *verb, int cause, struct err *e)
{
	return err_set(
		e, cause == ENOSPC || cause == EDQUOT ? ERR_FULL : ERR_IO,
		"could not %s a temporary file in the data directory: %s; "
		"check the disk and its free space on the node that runs the task",
		verb, strerror(cause));
}

/* Returns 0 or an errno value. */
static int transfer(const struct file_spool *s, size_t piece, uint8_t *data,
		    size_t len, bool is_write)
{
	for (size_t done = 0; done < len;) {
		const off_t at = (off_t)(piece * SEALED_BYTES + done);
		const ssize_t n =
			is_write ? pwrite(s->fd, data + done, len - done, at)
				 : pread(s->fd, data + done, len - done, at);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? errno : EIO;
		done += (size_t)n;
	}
	return 0;
}

static int append_piece(struct cargo_spool *base, struct bytes piece,
			struct err *e)
{
	const struct file_spool *s = (struct file_spool *)base;
	const size_t n = (size_t)(base->len / LIMIT_PIECE_BYTES);
	const size_t len = piece.len + CIPHER_EXTRA_BYTES;
	struct statvfs disk;
	uint8_t place[8];

	CHECK(base->len % LIMIT_PIECE_BYTES == 0);
	CHECK(piece.len > 0 && piece.len <= LIMIT_PIECE_BYTES);
	if (fstatvfs(s->fd, &disk) == 0 && disk.f_blocks &&
	    (uint64_t)disk.f_bavail * disk.f_frsize < s->reserve_bytes + len)
		return fail("write", ENOSPC, e);
	uint8_t *sealed = mem_alloc(len);

	put_u64(place, n);
	cipher_seal(s->ring, (struct bytes){place, sizeof place}, piece,
		    sealed);
	const int cause = transfer(s, n, sealed, len, true);

	free(sealed);
	if (cause)
		return fail("write", cause, e);
	base->len += piece.len;
	return 0;
}

static int read_piece(const struct cargo_spool *base, size_t piece,
		      struct blob **out, struct err *e)
{
	const struct file_spool *s = (const struct file_spool *)base;
	uint8_t place[8];

	CHECK(piece * LIMIT_PIECE_BYTES < base->len);
	const size_t left = (size_t)base->len - piece * LIMIT_PIECE_BYTES;
	struct blob *clear =
		blob_new(left < LIMIT_PIECE_BYTES ? left : LIMIT_PIECE_BYTES);
	const size_t len = clear->len + CIPHER_EXTRA_BYTES;
	uint8_t *sealed = mem_alloc(len);
	const int cause = transfer(s, piece, sealed, len, false);

	put_u64(place, piece);
	const int rc = cause ? fail("read", cause, e)
			     : cipher_open(s->ring,
					   (struct bytes){place, sizeof place},
					   (struct bytes){sealed, len},
					   clear->data, e);

	free(sealed);
	if (rc)
		blob_unref(clear);
	else
		*out = clear;
	return rc;
}

static void close_spool(struct cargo_spool *base)
{
	struct file_spool *s = (struct file_spool *)base;

	close(s->fd);
	keyring_free(s->ring);
	free(s);
}

int file_spool_open(const char *folder, uint64_t reserve_bytes,
		    struct cargo_spool **out, struct err *e)
{
	const int fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	if (fd < 0)
		return fail("create", errno, e);
	struct file_spool *s = mem_zero(1, sizeof *s);

	atomic_init(&s->base.refs, 1);
	s->base.append = append_piece;
	s->base.read = read_piece;
	s->base.close = close_spool;
	s->fd = fd;
	s->ring = keyring_new_random();
	s->reserve_bytes = reserve_bytes;
	*out = &s->base;
	return 0;
}
