/* Archive: the file of a backup, written and read from front to back, so that
 * it can go through a pipe. Little-endian:
 *
 *   "SYNODBK" and a zero, u32 format 1, then pieces:
 *      0  u32 kind
 *      4  u32 length of the body
 *      8  body
 *    end  32 bytes: fingerprint of the one before (zeros), kind, length, body
 *
 * One ABOUT, the image of the state in pieces, one END.
 * Where ABOUT names a key, each later body is sealed with it, and its context
 * is the fingerprint before it: none can be changed, moved or left out by who
 * lacks the key, ABOUT included.
 *
 * It knows nothing of stores. One thread at a time. */
#ifndef NODE_BACKUP_ARCHIVE_H
#define NODE_BACKUP_ARCHIVE_H

#include <stdio.h>

#include "base/fingerprint.h"
#include "cluster/seal/keyring.h"
#include "proto/admin.pb-c.h"

enum archive_kind {
	ARCHIVE_ABOUT = 1, /* a packed synod.admin.Backup */
	ARCHIVE_STATE,
	ARCHIVE_END /* empty */
};

enum { ARCHIVE_PIECE_BYTES = 1 << 20 };

/* -- writing --------------------------------------------------------------- */
struct archive_writer {
	const struct keyring *ring; /* borrowed */
	uint32_t key_id;
	uint8_t chain[FINGERPRINT_BYTES];
};

/* Both give what comes next in the file. ring has about's key, or is NULL. */
struct blob *archive_begin(struct archive_writer *w,
			   const Synod__Admin__Backup *about,
			   const struct keyring *ring);
struct blob *archive_pack(struct archive_writer *w, enum archive_kind kind,
			  struct bytes body);

/* -- reading --------------------------------------------------------------- */
/* Who gets the content. Both functions may be NULL; an error ends it. */
struct archive_sink {
	void *ctx;
	int (*about)(void *ctx, const Synod__Admin__Backup *about,
		     struct err *e);
	int (*state)(void *ctx, struct bytes piece, struct err *e);
};

/* Read to the end, and check all. Without a ring, what is sealed is checked by
 * its fingerprints alone, unless the sink wants it: ERR_IDENTITY names the key.
 * ERR_CORRUPT says where; the sink has then had what stood before. */
int archive_read(FILE *in, const struct keyring *ring,
		 const struct archive_sink *sink, struct err *e);

#endif
