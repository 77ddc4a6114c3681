#include "ports.h"

#include <string.h>

#include "base/check.h"

static bool is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	return false;
}

static bool is_blind(void *ctx, uint32_t table_id)
{
	return false;
}

static bool may_load(void *ctx, uint32_t table_id)
{
	return true;
}

static void report(void *ctx, enum task_state state, const struct err *e,
		   const char *hint)
{
}

static void count(void *ctx, const struct task_count *c)
{
}

struct task_ports ports_quiet(void *ctx)
{
	return (struct task_ports){
		.ctx = ctx,
		.is_paused = is_paused,
		.is_blind = is_blind,
		.may_load = may_load,
		.report = report,
		.count = count,
	};
}

Synod__Command__Command *ports_unpack(struct bytes proposal)
{
	struct blob *b = blob_new(COMMAND_ID_BYTES + proposal.len);
	Synod__Command__Command *c = NULL;
	struct bytes value;

	memset(b->data, 0, COMMAND_ID_BYTES);
	memcpy(b->data + COMMAND_ID_BYTES, proposal.data, proposal.len);
	CHECK(command_open(blob_bytes(b), &value, &c, NULL) == 0);
	blob_unref(b);
	return c;
}
