#include "node/ground/ground.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/log.h"
#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "proto/level.h"

int64_t ground_now_us(const struct ground *ground)
{
	return clock_mono_us(&ground->clock);
}

bool ground_leads(const struct ground *ground)
{
	return ground->phase == NODE_RUNNING &&
	       ground->view.state == REPLICA_LEADER && ground->view.is_settled;
}

bool ground_is_spare(const struct ground *ground, uint64_t id)
{
	struct replica_member list[LIMIT_NODES];
	size_t count = replica_members(ground->replica, list, LIMIT_NODES);

	for (size_t i = 0; i < count; i++)
		if (list[i].id == id)
			return list[i].role == REPLICA_SPARE;
	return true;
}

void ground_cluster_hex(const struct ground *ground,
			char out[2 * CONTROL_ID_BYTES + 1])
{
	for (size_t i = 0; i < CONTROL_ID_BYTES; i++)
		snprintf(out + 2 * i, 3, "%02x",
			 ground->members.cluster.origin_id[i]);
}

Synod__Command__Event ground_event(const struct ground *ground,
				   const char *type, const char *text)
{
	Synod__Command__Event event;

	synod__command__event__init(&event);
	event.type = command_text(type);
	event.node = command_text(ground->config.name);
	event.text = command_text(text);
	event.time_us = clock_wall_us(&ground->clock);
	return event;
}

void ground_wake(struct ground *ground)
{
	ground->mailbox.wake(ground->mailbox.wake_ctx);
}

int ground_exit_code(int err)
{
	switch (err) {
	case 0:
		return EX_OK;
	case ERR_PERMISSION:
		return EX_NOPERM;
	case ERR_INVALID:
	case ERR_IDENTITY:
	case ERR_FORMAT:
	case ERR_TLS:
	case ERR_LIMIT:
	case ERR_NOTFOUND:
	case ERR_EXISTS:
		return EX_CONFIG;
	case ERR_IO:
	case ERR_CORRUPT:
		return EX_IOERR;
	case ERR_FULL: /* it may start again until there is room */
		return EX_TEMPFAIL;
	case ERR_LOCKED:
	case ERR_NETWORK:
	case ERR_TIMEOUT:
		return EX_UNAVAILABLE;
	case ERR_SYSTEM:
	case ERR_NOMEM:
		return EX_OSERR;
	default:
		return EX_SOFTWARE;
	}
}

void ground_fatal(struct ground *ground, int exit_code, const char *fmt, ...)
{
	char text[ERR_TEXT_MAX];
	va_list args;

	if (ground->exit_code)
		return; /* the first reason is the reason */
	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	log_event(LOG_ERROR, "fatal", "why=%s exit=%d", LOG_Q(text), exit_code);
	ground->exit_code = exit_code;
	ground->phase = NODE_STOPPING;
}

void ground_fail(struct ground *ground, const struct err *e)
{
	ground_fatal(ground, ground_exit_code(e->code), "%s", e->text);
}

const char *ground_base_dir(const struct ground *ground)
{
	return ground->config.data;
}

/* -- proposing: nothing that a member would not understand ----------------- */
uint32_t ground_level(void)
{
	const char *text = getenv("SYNOD_LEVEL");
	long level = text ? strtol(text, NULL, 10) : LEVEL_NOW;

	return level >= LEVEL_FIRST && level < LEVEL_NOW ? (uint32_t)level
							 : LEVEL_NOW;
}

static int refuse_newer(const struct members *m, struct err *e)
{
	char older[ERR_TEXT_MAX / 2] = "";

	/* The first leader sets the level, then the id. */
	if (!m->has_cluster)
		return err_set(
			e, ERR_NO_LEADER,
			"the cluster is still being initialized; try again shortly");
	for (size_t i = 0; i < m->n; i++)
		if (i != m->self && m->list[i].facts.level <= m->level)
			phrase_add(older, sizeof(older), "%s%s%s",
				   older[0] ? ", " : "; waiting for ",
				   m->list[i].name,
				   m->list[i].facts.is_heard
					   ? ""
					   : " (not responding)");
	return err_set(e, ERR_REFUSED,
		       "this request requires all nodes to be upgraded; "
		       "the cluster is at feature version %" PRIu32
		       "%s; finish the upgrade, then try again",
		       m->level, older);
}

/* Once all nodes speak what this one does, nothing has to be looked at: it
 * cannot say more than it knows. */
int ground_propose(struct ground *ground, struct bytes command, uint64_t tag,
		   struct err *e)
{
	uint32_t has = ground->members.level;

	if (has < LEVEL_NOW && command_level_sealed(command) > has)
		return refuse_newer(&ground->members, e);
	return replica_propose(ground->replica, command, tag, e);
}

const char *ground_propose_hint(int code)
{
	return code == ERR_REFUSED
		       ? "synodctl doctor  # shows the version of each node"
		       : "try again, or connect to another node";
}
