#include "proto/audit_chain.h"

#include <string.h>

#include "base/check.h"
#include "base/endian.h"
#include "proto/limits.h"

enum {
	AT_BEFORE = FINGERPRINT_BYTES,
	AT_NUMBER = 2 * FINGERPRINT_BYTES,
	AT_INDEX = AT_NUMBER + 8
};

void audit_chain_add(struct audit_head *head, uint64_t index, uint8_t *stored,
		     size_t len)
{
	CHECK(len >= AUDIT_CHAIN_FRONT_BYTES);
	memcpy(stored + AT_BEFORE, head->hash, FINGERPRINT_BYTES);
	put_u64(stored + AT_NUMBER, ++head->number);
	put_u64(stored + AT_INDEX, index);
	fingerprint(stored + AT_BEFORE, len - AT_BEFORE, head->hash);
	memcpy(stored, head->hash, FINGERPRINT_BYTES);
}

bool audit_chain_read(struct bytes stored, struct audit_link *out)
{
	if (stored.len < AUDIT_CHAIN_FRONT_BYTES)
		return false;
	*out = (struct audit_link){
		.hash = stored.data,
		.before = stored.data + AT_BEFORE,
		.number = get_u64(stored.data + AT_NUMBER),
		.index = get_u64(stored.data + AT_INDEX),
		.packed = {stored.data + AUDIT_CHAIN_FRONT_BYTES,
			   stored.len - AUDIT_CHAIN_FRONT_BYTES},
	};
	return true;
}

bool audit_chain_is_whole(struct bytes stored)
{
	uint8_t hash[FINGERPRINT_BYTES];

	if (stored.len < AUDIT_CHAIN_FRONT_BYTES)
		return false;
	fingerprint(stored.data + AT_BEFORE, stored.len - AT_BEFORE, hash);
	return memcmp(hash, stored.data, sizeof(hash)) == 0;
}

uint64_t audit_chain_first(uint64_t head_number)
{
	return head_number > LIMIT_AUDIT_RECORDS
		       ? head_number - LIMIT_AUDIT_RECORDS + 1
		       : 1;
}
