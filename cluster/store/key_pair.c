#include "cluster/store/key_pair.h"

#include <string.h>

#include "base/rng.h"
#include "cluster/seal/cipher.h"
#include "cluster/store/file.h"

enum {
	CHECKSUM_BYTES = 8,
	CLEAR_BYTES = CHECKSUM_BYTES + ENVELOPE_KEY_BYTES,
	SEALED_BYTES = CLEAR_BYTES + CIPHER_EXTRA_BYTES,
};

static const char pair_file[] = "keypair";

static int write_pair(struct key_pair *p, const char *dir,
		      const struct keyring *ring, struct err *e)
{
	const struct bytes key = {p->keys.private_key, ENVELOPE_KEY_BYTES};
	const uint32_t id = ring ? keyring_first(ring) : 0;
	const size_t len = ring ? SEALED_BYTES : CLEAR_BYTES;
	uint8_t buf[SEALED_BYTES];

	if (ring)
		cipher_seal_with(ring, id, bytes_of_text(pair_file), key,
				 buf + CHECKSUM_BYTES);
	else
		memcpy(buf + CHECKSUM_BYTES, key.data, key.len);
	file_seal(buf, len);
	int rc = file_replace(dir, pair_file, (struct bytes){buf, len}, e);

	explicit_bzero(buf, sizeof buf);
	if (!rc)
		p->sealed_by = id;
	return rc;
}

static int unpack_pair(struct key_pair *p, struct bytes file,
		       const struct keyring *ring, struct err *e)
{
	if ((file.len != CLEAR_BYTES && file.len != SEALED_BYTES) ||
	    !file_seal_is_right(file.data, file.len))
		return err_set(e, ERR_CORRUPT, "the file is corrupt");
	const struct bytes body = {file.data + CHECKSUM_BYTES,
				   file.len - CHECKSUM_BYTES};

	if (file.len == CLEAR_BYTES) {
		memcpy(p->keys.private_key, body.data, body.len);
		return 0;
	}
	p->sealed_by = cipher_key_id(body);
	return cipher_open(ring, bytes_of_text(pair_file), body,
			   p->keys.private_key, e);
}

int key_pair_open(struct key_pair *p, const char *dir,
		  const struct keyring *ring, struct err *e)
{
	char path[FILE_PATH_MAX];
	uint8_t buf[SEALED_BYTES];
	struct err why = {0};
	size_t len = 0;

	*p = (struct key_pair){0};
	int rc = file_path(path, dir, pair_file, e);

	if (rc)
		return rc;
	rc = file_read(path, buf, sizeof buf, &len, &why);
	if (rc == ERR_NOTFOUND) {
		rng_entropy(p->keys.private_key, ENVELOPE_KEY_BYTES);
		rc = envelope_complete(&p->keys, e);
		return rc ? rc : write_pair(p, dir, ring, e);
	}
	if (!rc)
		rc = unpack_pair(p, (struct bytes){buf, len}, ring, &why);
	explicit_bzero(buf, sizeof buf);
	if (rc)
		return err_set(
			e, rc,
			"%.150s: %.150s; "
			"if you cannot fix this, remove the file, "
			"and the node will fetch the secrets from the other nodes",
			path, why.text);
	return envelope_complete(&p->keys, e);
}

int key_pair_follow(struct key_pair *p, const char *dir,
		    const struct keyring *ring, struct err *e)
{
	if ((ring ? keyring_first(ring) : 0) == p->sealed_by)
		return 0;
	return write_pair(p, dir, ring, e);
}

void key_pair_close(struct key_pair *p)
{
	explicit_bzero(p, sizeof *p);
}
