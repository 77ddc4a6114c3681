/* Flags: which parts of a one-way table Synod writes. What is off belongs to
 * another writer, usually the job that Synod replaces.
 *
 * Every key falls into one of 100 buckets (node/script/bucket.h). A flag of N%
 * switches the buckets below N on, so raising it only adds keys. A field is on
 * where both its own flag and that of its table are.
 *
 * Pure; any thread. */
#ifndef PROTO_FLAG_H
#define PROTO_FLAG_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

enum { FLAG_BUCKETS = 100, FLAG_TEXT_BYTES = 16 };

static inline bool flag_is_on(uint32_t off_percent, uint32_t bucket)
{
	return bucket + off_percent < FLAG_BUCKETS;
}

static inline bool flag_is_share(uint32_t off_percent)
{
	return off_percent > 0 && off_percent < FLAG_BUCKETS;
}

static inline bool flag_is_table_off(const Synod__Definition__Table *t)
{
	return t->off_percent >= FLAG_BUCKETS;
}

/* Of the field and its table together. */
uint32_t flag_off_percent(const Synod__Definition__Table *t, size_t field);
/* Is any part of the table off? Walks its fields. */
bool flag_has_any(const Synod__Definition__Table *t);
/* Does anything depend on a key's bucket? Walks the fields, too. */
bool flag_has_share(const Synod__Definition__Table *t);
/* Is something on in `to` that is off in `from`? Both are versions of one table
 * ID, so their fields have the same places. */
bool flag_gains(const Synod__Definition__Table *from,
		const Synod__Definition__Table *to);

/* "on", "off" or "25%". False: it is none of these. */
bool flag_parse(const char *text, uint32_t *off_percent);
const char *flag_text(uint32_t off_percent, char buf[FLAG_TEXT_BYTES]);
/* A flag is named TABLE or TABLE.FIELD, where TABLE may lack its schema.
 * Returns the field, which is "" for the table itself, or NULL if the name is
 * not of this table. Lends from name. */
const char *flag_field_of(const char *name, const char *table);

#endif
