#include "proto/level.h"

#include <stdbool.h>

#include "base/check.h"
#include "proto/command.pb-c.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* Highest number at level 1, 2, ...; -1: there was no such thing. The levels
 * that a line omits at its end have added nothing. */
struct highest {
	const void *descriptor;
	int16_t at[LEVEL_NOW];
};

#define COMMAND(name) &synod__command__##name##__descriptor
#define DEFINITION(name) &synod__definition__##name##__descriptor

static const struct highest table[] = {
	{COMMAND(command), {19, 20, 36, 47, 57, 60}},
	{COMMAND(append), {1, 1, 1, 1, 1}},
	{COMMAND(event), {8, 8, 14, 14, 14}},
	{COMMAND(member), {4, 4, 4, 4, 4}},
	{COMMAND(cluster), {3, 3, 3, 3, 3}},
	{COMMAND(held_export), {-1, -1, -1, 9, 9}},
	{COMMAND(held_export__step), {-1, -1, -1, 3, 3}},
	{COMMAND(quota), {-1, -1, 3, 3, 3}},
	{COMMAND(revision), {6, 6, 6, 6, 7}},
	{COMMAND(expiry), {-1, -1, -1, -1, 7}},
	{COMMAND(expiry__step), {-1, -1, -1, -1, 2}},
	{COMMAND(assign), {7, 7, 8, 10, 10}},
	{COMMAND(batch), {6, 9, 19, 23, 24, 26}},
	{COMMAND(snapshot_progress), {-1, -1, -1, 6, 6}},
	{COMMAND(backfill), {-1, -1, -1, -1, 5}},
	{COMMAND(snapshot), {-1, -1, -1, 10, 10}},
	{COMMAND(snapshot__step), {-1, -1, -1, 4, 4}},
	{COMMAND(snapshot__table), {-1, -1, -1, 3, 3}},
	{COMMAND(checkpoint), {9, 9, 11, 11, 11, 13}},
	{COMMAND(task_report), {8, 8, 8, 8, 8}},
	{COMMAND(task_report__state), {3, 3, 3, 3, 3}},
	{COMMAND(reach), {4, 4, 4, 4, 4}},
	{COMMAND(drain), {3, 3, 4, 4, 4}},
	{COMMAND(pause), {5, 6, 9, 10, 11, 14}},
	{COMMAND(recovery), {-1, -1, -1, -1, -1, 11}},
	{COMMAND(recovery__step), {-1, -1, -1, -1, -1, 2}},
	{COMMAND(hold), {-1, -1, -1, -1, 12}},
	{COMMAND(hold__step), {-1, -1, -1, -1, 4}},
	{COMMAND(purge), {-1, -1, -1, -1, 6}},
	{COMMAND(purge__step), {-1, -1, -1, -1, 1}},
	{COMMAND(resolve), {5, 9, 10, 10, 10}},
	{COMMAND(dead_letter), {9, 10, 11, 11, 12}},
	{COMMAND(difference), {8, 8, 8, 9, 10}},
	{COMMAND(difference__origin), {2, 2, 2, 4, 5, 6}},
	{COMMAND(letters), {4, 4, 4, 4, 4}},
	{COMMAND(tidy), {0, 0, 0, 1, 3, 7}},
	{COMMAND(level), {-1, 2, 2, 2, 2}},
	{COMMAND(audit), {-1, -1, 12, 12, 12}},
	{COMMAND(revoke), {-1, -1, 5, 5, 5}},
	{COMMAND(token), {-1, -1, -1, 9, 13}},
	{COMMAND(cargo), {-1, -1, 6, 6, 6}},
	{COMMAND(envelope), {-1, -1, 2, 2, 2}},
	{COMMAND(secret), {-1, -1, 6, 7, 7}},
	{COMMAND(secret__action), {-1, -1, 2, 3, 3}},
	{COMMAND(shadow), {-1, -1, 2, 2, 2}},
	{COMMAND(recipient), {-1, -1, 4, 4, 4}},
	{COMMAND(veil), {-1, -1, 2, 2, 2}},
	{COMMAND(review), {-1, -1, 5, 5, 5, 7}},
	{COMMAND(inventory), {-1, -1, 4, 4, 4}},
	{COMMAND(healed), {-1, -1, 4, 4, 4}},
	{COMMAND(sight), {-1, -1, 6, 6, 6}},
	{COMMAND(sights), {-1, -1, 4, 4, 4}},
	{COMMAND(mended), {-1, -1, 6, 6, 6}},
	{COMMAND(verify), {-1, -1, -1, 2, 2}},
	{COMMAND(verified), {-1, -1, -1, 4, 4}},
	{COMMAND(verified__step), {-1, -1, -1, 2, 2}},
	{COMMAND(verified__obstacle), {-1, -1, -1, 4, 4}},
	{COMMAND(verified__table), {-1, -1, -1, 18, 18, 21}},
	{COMMAND(repair), {-1, -1, -1, 23, 28}},
	{COMMAND(repair__step), {-1, -1, -1, 4, 7}},
	{COMMAND(repair__layout), {-1, -1, -1, -1, 2}},
	{COMMAND(repair__baseline), {-1, -1, -1, -1, 3}},
	{COMMAND(repair_row), {-1, -1, -1, 9, 10}},
	{COMMAND(barrier), {-1, -1, -1, 5, 5, 6}},
	{COMMAND(sync_wait), {-1, -1, -1, -1, -1, 5}},
	{COMMAND(sync_wait__step), {-1, -1, -1, -1, -1, 4}},
	{COMMAND(continuity), {-1, -1, -1, -1, -1, 6}},
	{COMMAND(continuity__count), {-1, -1, -1, -1, -1, 4}},
	{COMMAND(continuity__comparison), {-1, -1, -1, -1, -1, 3}},
	{COMMAND(circuit), {-1, -1, -1, 10, 10}},
	{COMMAND(alert), {-1, -1, -1, 6, 6}},
	{COMMAND(notified), {-1, -1, -1, 5, 5}},
	{COMMAND(dry_run), {-1, -1, -1, 7, 7}},
	{COMMAND(dry_run__step), {-1, -1, -1, 2, 2}},
	{COMMAND(dry_run__refusal), {-1, -1, -1, 4, 4}},
	{COMMAND(dry_run__table), {-1, -1, -1, 6, 6}},
	{COMMAND(loss), {-1, -1, -1, -1, 7}},
	{COMMAND(erasure), {-1, -1, -1, -1, 9, 14}},
	{COMMAND(erasure_reference), {-1, -1, -1, -1, -1, 4}},
	{COMMAND(erasure__row), {-1, -1, -1, -1, 3}},
	{COMMAND(erasure_scope), {-1, -1, -1, -1, 4}},
	{COMMAND(key_index), {-1, -1, -1, -1, 8}},
	{COMMAND(key_index__step), {-1, -1, -1, -1, 4}},
	{COMMAND(backlog), {-1, -1, -1, -1, 6}},
	{COMMAND(backlog__step), {-1, -1, -1, -1, 2}},
	{COMMAND(migration), {-1, -1, -1, -1, 8, 14}},
	{COMMAND(migration_lack), {-1, -1, -1, -1, -1, 2}},
	{COMMAND(migration_rebuild), {-1, -1, -1, -1, -1, 3}},
	{COMMAND(migration_note), {-1, -1, -1, -1, 2}},
	{COMMAND(inbox), {-1, -1, 5, 5, 6}},
	{COMMAND(inbox__item), {-1, -1, 2, 2, 2}},
	{COMMAND(roster), {-1, -1, 5, 6, 6}},
	{COMMAND(roster__seat), {-1, -1, 7, 8, 8}},
	{COMMAND(roster__seat__want), {-1, -1, 2, 2, 2}},
	{DEFINITION(definition), {4, 5, 8, 8, 8}},
	{DEFINITION(departure), {-1, -1, 6, 6, 6}},
	{DEFINITION(copy), {-1, -1, 7, 7, 7}},
	{DEFINITION(option), {2, 2, 2, 2, 2}},
	{DEFINITION(connection), {4, 4, 7, 8, 9}},
	{DEFINITION(field), {7, 10, 20, 21, 22}},
	{DEFINITION(comparison), {3, 3, 4, 4, 4}},
	{DEFINITION(comparison__op), {7, 8, 9, 9, 9}},
	{DEFINITION(side), {9, 12, 28, 29, 38, 44}},
	{DEFINITION(column), {-1, -1, -1, -1, 13}},
	{DEFINITION(column__state), {-1, -1, -1, -1, 4}},
	{DEFINITION(column__pending), {-1, -1, -1, -1, 5}},
	{DEFINITION(reference), {-1, -1, -1, 6, 6}},
	{DEFINITION(origin), {-1, -1, 5, 6, 6}},
	{DEFINITION(declared), {-1, -1, 7, 7, 14}},
	{DEFINITION(constant), {-1, -1, 4, 4, 4}},
	{DEFINITION(mapping), {-1, 5, 5, 5, 6}},
	{DEFINITION(table), {4, 6, 9, 10, 22}},
	{DEFINITION(quality), {-1, 4, 4, 4, 4}},
	{DEFINITION(quality__on_fail), {-1, 2, 2, 2, 2}},
	{DEFINITION(policy), {3, 7, 7, 7, 7}},
	{DEFINITION(policy__rule), {2, 9, 9, 9, 9}},
	{DEFINITION(policy__delete_rule), {3, 3, 3, 3, 3}},
	{DEFINITION(script), {-1, 2, 2, 2, 2}},
	{DEFINITION(initial), {3, 3, 3, 3, 3, 5}},
	{DEFINITION(left_out), {-1, -1, 2, 3, 4}},
	{DEFINITION(creation), {-1, -1, -1, -1, 2, 3}},
	{DEFINITION(left_out__cause), {-1, -1, 0, 2, 2}},
	{DEFINITION(refill), {-1, -1, 3, 3, 3}},
	{DEFINITION(reconcile), {-1, -1, -1, 4, 4, 6}},
	{DEFINITION(reconcile__repair), {-1, -1, -1, 2, 2}},
	{DEFINITION(retry), {-1, -1, -1, 2, 2}},
	{DEFINITION(webhook), {-1, -1, -1, 2, 2}},
	{DEFINITION(fallback), {-1, -1, -1, 2, 2}},
	{DEFINITION(breaker), {-1, -1, -1, 5, 5}},
	{DEFINITION(alerts), {-1, -1, -1, 9, 9}},
	{DEFINITION(write_gate), {-1, -1, -1, 2, 2}},
	{DEFINITION(gate_flag), {-1, -1, -1, 3, 3}},
	{DEFINITION(batching), {-1, -1, -1, 3, 3}},
	{DEFINITION(sync), {8, 9, 15, 22, 31, 35}},
	{DEFINITION(excluded), {-1, -1, -1, -1, 4}},
	{DEFINITION(sync__schema), {2, 2, 2, 2, 2}},
};

int64_t level_highest(const void *descriptor, uint32_t level)
{
	CHECK(level >= LEVEL_FIRST && level <= LEVEL_NOW);
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		if (table[i].descriptor != descriptor)
			continue;
		while (level > LEVEL_FIRST && table[i].at[level - 1] == 0 &&
		       table[i].at[level - 2] >= 0)
			level--;
		return table[i].at[level - 1];
	}
	return -1;
}

static uint32_t level_of_number(const void *descriptor, int64_t number)
{
	for (uint32_t level = LEVEL_FIRST; level <= LEVEL_NOW; level++) {
		if (number >= 0 && number <= level_highest(descriptor, level))
			return level;
	}
	return LEVEL_BEYOND;
}

/* -- fields ---------------------------------------------------------------- */
static size_t element_bytes(ProtobufCType type)
{
	switch (type) {
	case PROTOBUF_C_TYPE_MESSAGE:
		return sizeof(ProtobufCMessage *);
	case PROTOBUF_C_TYPE_ENUM:
		return sizeof(int32_t);
	default:
		return 0; /* nobody looks into those */
	}
}

static bool is_zero(const uint8_t *at, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		if (at[i])
			return false;
	}
	return true;
}

/* Is a single value told? In proto3 a zero is the same as nothing. */
static bool is_told(const ProtobufCFieldDescriptor *f, const uint8_t *at)
{
	const char *const *text = (const void *)at;

	switch (f->type) {
	case PROTOBUF_C_TYPE_STRING:
		return *text && **text;
	case PROTOBUF_C_TYPE_BYTES:
		return ((const ProtobufCBinaryData *)(const void *)at)->len > 0;
	case PROTOBUF_C_TYPE_MESSAGE:
		return !is_zero(at, sizeof(void *));
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_SINT64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return !is_zero(at, 8);
	default:
		return !is_zero(at, 4);
	}
}

/* How many values the field has, and where they begin. */
static size_t values_of(const ProtobufCMessage *m,
			const ProtobufCFieldDescriptor *f, const uint8_t **out)
{
	const uint8_t *base = (const void *)m;
	const uint8_t *member = base + f->offset;
	const void *quantifier = base + f->quantifier_offset;

	*out = member;
	if (f->label == PROTOBUF_C_LABEL_REPEATED) {
		*out = *(uint8_t *const *)(const void *)member;
		return *(const size_t *)quantifier;
	}
	if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
		return *(const uint32_t *)quantifier == f->id ? 1 : 0;
	return is_told(f, member) ? 1 : 0;
}

static uint32_t level_of_value(const ProtobufCFieldDescriptor *f,
			       const uint8_t *at)
{
	if (f->type == PROTOBUF_C_TYPE_MESSAGE)
		return level_of(
			*(const ProtobufCMessage *const *)(const void *)at);
	if (f->type == PROTOBUF_C_TYPE_ENUM)
		return level_of_number(f->descriptor,
				       *(const int32_t *)(const void *)at);
	return LEVEL_FIRST;
}

uint32_t level_of(const ProtobufCMessage *m)
{
	const ProtobufCMessageDescriptor *d = m->descriptor;
	uint32_t highest = m->n_unknown_fields ? LEVEL_BEYOND : LEVEL_FIRST;
	if (d == &synod__definition__table__descriptor &&
	    highest < LEVEL_KEYLESS && keyless_is((const void *)m))
		highest = LEVEL_KEYLESS;

	for (unsigned i = 0; i < d->n_fields && highest < LEVEL_BEYOND; i++) {
		const ProtobufCFieldDescriptor *f = &d->fields[i];
		const uint8_t *values;
		size_t n = values_of(m, f, &values);
		uint32_t level = n ? level_of_number(d, f->id) : LEVEL_FIRST;

		highest = level > highest ? level : highest;
		for (size_t j = 0; j < n; j++) {
			level = level_of_value(
				f, values + j * element_bytes(f->type));
			highest = level > highest ? level : highest;
		}
	}
	return highest;
}
