/* Look-ups by natural key: which value a field of a record has, and which
 * record has a value. The referenced table need not be synced, so the answers
 * come from the service and are cached in memory.
 *
 * Calls that ask the service block until it has answered. One thread. */
#ifndef CONNECTORS_COMMON_ADAPTER_LOOKUP_H
#define CONNECTORS_COMMON_ADAPTER_LOOKUP_H

#include "base/map.h"
#include "connectors/common/adapter/ids.h"

struct lookup {
	const struct service *service;
	enum request_purpose purpose; /* of its next requests */
	struct map *cache;            /* NULL: it is empty */
	int64_t begun_us, expires_us;
	int64_t spent_us; /* on the requests that filled it */
};

/* Empties the cache, and frees its memory. */
void lookup_clear(struct lookup *l);
/* Empties the cache if it is old or large. Nothing else ends the life of an
 * answer, so call this before each batch of lookups. */
void lookup_expire(struct lookup *l);
/* Caches a record of the referenced table, as the service read it. */
void lookup_note(struct lookup *l, const struct service_reference *reference,
		 const struct service_record *r, struct arena *arena);

/* Reads the records whose values are not cached. */
int lookup_fetch(struct lookup *l, const struct service_reference *reference,
		 struct id_list ids, struct arena *arena, struct err *e);
/*
 * Returns the value that lookup_fetch cached for this ID. It is empty if the
 * record does not exist or has no value.
 */
struct bytes lookup_value(const struct lookup *l,
			  const struct service_reference *reference,
			  struct bytes id, struct arena *arena);

enum lookup_result { LOOKUP_NONE, LOOKUP_FOUND, LOOKUP_AMBIGUOUS };
/* Replaces the value in *item by the ID of the record that has it, ignoring the
 * case of ASCII letters. Returns a lookup_result or an error. */
int lookup_id(struct lookup *l, const struct service_reference *reference,
	      struct bytes *item, struct arena *arena, struct err *e);

#endif
