#include "node/ground/routine.h"

#include "cluster/core/control/command.h"
#include "proto/codec.h"

/* A client that appends on one node and then reads on another needs longer than
 * APPEND_DELAY_US to connect to it. */
enum { TASK_DELAY_US = 20 * 1000, APPEND_DELAY_US = 2 * 1000 };
enum { CHEAP_BYTES = 16 << 10 };

/* A packed message begins with the tag of its first field, and a Command has
 * only one. Tags of fields above 15 take two bytes and match nothing here. */
static unsigned body_of(struct bytes command)
{
	enum { TAG_FIELD_SHIFT = 3, TAG_CONTINUES = 0x80 };

	if (command.len <= CODEC_HEADER_BYTES ||
	    command.data[CODEC_HEADER_BYTES] & TAG_CONTINUES)
		return 0;
	return command.data[CODEC_HEADER_BYTES] >> TAG_FIELD_SHIFT;
}

int64_t routine_max_delay_us(struct bytes command, bool is_proposer)
{
	switch (body_of(command)) {
	case SYNOD__COMMAND__COMMAND__BODY_BATCH:
	case SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT:
		return TASK_DELAY_US;
	case SYNOD__COMMAND__COMMAND__BODY_APPEND:
		return is_proposer ? 0 : APPEND_DELAY_US;
	default:
		return 0;
	}
}

bool routine_is_entry(const struct log_entry *entry)
{
	return entry->type == LOG_COMMAND && entry->len > COMMAND_ID_BYTES &&
	       routine_max_delay_us(
		       (struct bytes){entry->data + COMMAND_ID_BYTES,
				      entry->len - COMMAND_ID_BYTES},
		       false) > 0;
}

bool routine_is_cheap(const struct log_entry *entry)
{
	struct command_view v;

	if (!routine_is_entry(entry) ||
	    command_view_peek(&v, (struct bytes){entry->data, entry->len},
			      NULL))
		return false;
	const bool is_cheap =
		v.kind != COMMAND_BATCH || command_view_size(&v) <= CHEAP_BYTES;

	command_view_clear(&v);
	return is_cheap;
}
