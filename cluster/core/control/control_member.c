#include <inttypes.h>
#include <string.h>

#include "base/advice.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_hold.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/members/admission.h"
#include "proto/level.h"

/* -- members --------------------------------------------------------------- */
static bool name_is_valid(const char *name)
{
	return name[0] && strlen(name) <= LIMIT_NAME_BYTES;
}

/* The newest first; at the limit the oldest is forgotten. */
static void member_retire(struct control_member *m)
{
	if (m->n_retired < CONTROL_RETIRED)
		m->n_retired++;
	memmove(m->retired + 1, m->retired,
		(m->n_retired - 1) * sizeof(m->retired[0]));
	m->retired[0] = m->incarnation;
}

static void member_put(const struct kv *kv, const struct control_member *m)
{
	uint8_t buf[CONTROL_MEMBER_BYTES];
	struct key key = key_of_u64(KEY_MEMBER, m->id);
	size_t name_len = strlen(m->name), at = 17;

	put_u64(buf, m->incarnation);
	put_u64(buf + 8, m->index);
	buf[16] = (uint8_t)m->n_retired;
	for (unsigned i = 0; i < m->n_retired; i++, at += 8)
		put_u64(buf + at, m->retired[i]);
	memcpy(buf + at, m->name, name_len);
	key_put(kv, key, (struct bytes){buf, at + name_len});
}

/* False: the table is full of members that were not removed. */
static bool make_room_for_member(const struct kv *kv)
{
	struct control_member members[CONTROL_MEMBERS];
	const struct control_member *oldest = NULL;

	if (control_members(kv, members, CONTROL_MEMBERS) < CONTROL_MEMBERS)
		return true;
	for (size_t i = 0; i < CONTROL_MEMBERS; i++) {
		const struct control_member *m = &members[i];
		if (!m->incarnation && (!oldest || m->index < oldest->index))
			oldest = m;
	}
	if (oldest)
		key_del(kv, key_of_u64(KEY_MEMBER, oldest->id));
	return oldest != NULL;
}

void control_dismiss_member(struct control_turn *t, uint64_t id)
{
	struct control_member m;

	tasks_forget_node(&t->c->tasks, t->kv, id);
	if (!control_member(t->kv, id, &m) || !m.incarnation)
		return;
	member_retire(&m);
	m.incarnation = 0;
	m.index = t->index;
	member_put(t->kv, &m);
}

/* A member's data directory has a name of its own, the incarnation. Another one
 * means that the disk was lost; the old one may never speak again. */
void control_take_member(struct control_turn *t,
			 const Synod__Command__Member *in)
{
	const struct kv *kv = t->kv;
	struct control_member m = {0};
	bool is_known = control_member(kv, in->node_id, &m);
	Synod__Command__Event event;

	synod__command__event__init(&event);
	if (in->node_id == 0 || in->incarnation == 0 ||
	    !name_is_valid(in->name) ||
	    !admission_admits(m.retired, m.n_retired, in->incarnation) ||
	    (!is_known && !make_room_for_member(kv))) {
		control_refuse(t, ERR_INVALID,
			       "invalid member record" ADVICE_BUG);
		return;
	}
	t->c->summary.n_members++;
	if (is_known && m.incarnation == in->incarnation)
		return; /* proposed twice: the first one counts */
	bool is_rebuilt = m.incarnation != 0;
	if (is_rebuilt)
		member_retire(&m);
	m.id = in->node_id;
	m.incarnation = in->incarnation;
	m.index = t->index;
	memset(m.name, 0, sizeof(m.name));
	memcpy(m.name, in->name, strlen(in->name));
	member_put(kv, &m);

	event.type =
		command_text(is_rebuilt ? "member_rebuilt" : "member_joined");
	event.node = m.name;
	event.text =
		command_text(is_rebuilt ? "its data directory was empty; "
					  "rebuilding it from the other nodes"
					: "");
	event.time_us = in->time_us;
	control_event_put(t, &event);
	t->changed |= CONTROL_CHANGED_MEMBERS;
}

/* -- the cluster ----------------------------------------------------------- */
/* The first one names the cluster for ever. */
void control_take_cluster(struct control_turn *t,
			  const Synod__Command__Cluster *in)
{
	const struct kv *kv = t->kv;
	uint8_t buf[CONTROL_CLUSTER_BYTES];
	Synod__Command__Event event;
	struct bytes old;

	synod__command__event__init(&event);
	if (in->cluster_id.len != CONTROL_ID_BYTES ||
	    !name_is_valid(in->name)) {
		control_refuse(t, ERR_INVALID,
			       "invalid cluster record" ADVICE_BUG);
		return;
	}
	t->c->summary.n_clusters++;
	if (key_get(kv, key_table(KEY_CLUSTER), &old))
		return;
	size_t len = strlen(in->name);
	memcpy(buf, in->cluster_id.data, CONTROL_ID_BYTES);
	put_u64(buf + 16, t->index);
	memcpy(buf + 24, in->name, len);
	key_put(kv, key_table(KEY_CLUSTER), (struct bytes){buf, 24 + len});

	event.type = command_text("cluster_founded");
	event.text = in->name;
	event.time_us = in->time_us;
	control_event_put(t, &event);
	t->changed |= CONTROL_CHANGED_CLUSTER;
}

/* It never falls: the log holds what it allowed. */
void control_take_level(struct control_turn *t, const Synod__Command__Level *in)
{
	uint8_t buf[CONTROL_LEVEL_BYTES];
	struct control_note note = {.type = "level_raised",
				    .time_us = in->time_us};

	if (in->level <= t->c->level)
		return; /* proposed twice: the first one counts */
	if (t->c->level < LEVEL_SITES && in->level >= LEVEL_SITES)
		open_put_all(t->kv);
	if (t->c->level < LEVEL_HISTORY && in->level >= LEVEL_HISTORY)
		outcome_archive_begin(t->kv, t->c->floor);
	const bool had_holds = t->c->level >= LEVEL_COMPLETE_LOG;
	const bool had_activity = t->c->level >= LEVEL_ACTIVITY;

	t->c->level = in->level;
	const struct ledger_world world = control_world(t);

	/* Any earlier entry may concern any table. */
	if (!had_activity)
		activity_note_sources(&world, ~(connection_set)0);
	if (!had_holds && in->level >= LEVEL_COMPLETE_LOG)
		control_upgrade_pauses(t, in->time_us);
	control_set_ceilings(t, 0);
	put_u32(buf, in->level);
	put_u64(buf + 4, t->index);
	key_put(t->kv, key_table(KEY_LEVEL), (struct bytes){buf, sizeof(buf)});
	control_say(t, &note,
		    "all nodes support cluster feature version %" PRIu32,
		    in->level);
	t->changed |= CONTROL_CHANGED_CLUSTER;
}
