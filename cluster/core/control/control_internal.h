/* Inside the control state: what control.c (dispatch), control_event.c,
 * control_member.c, control_task.c and control_ledger.c share. */
#ifndef CLUSTER_CORE_CONTROL_CONTROL_INTERNAL_H
#define CLUSTER_CORE_CONTROL_CONTROL_INTERNAL_H

#include "cluster/core/control/control.h"
#include "cluster/core/control/key.h"

enum {
	CONTROL_FORMAT = 1,
	CONTROL_SUMMARY_BYTES = 88, /* without log_bytes, which may follow */
	CONTROL_CLUSTER_BYTES = 24 + LIMIT_NAME_BYTES,
	CONTROL_MEMBER_BYTES = 17 + 8 * CONTROL_RETIRED + LIMIT_NAME_BYTES,
	CONTROL_LEVEL_BYTES = 12,
	CONTROL_TABLE_KEY = 9, /* a letter and a u64 */
	CONTROL_TASK_NAME_MAX = 2 * LIMIT_NAME_BYTES + 16,
};

/* One entry on its way through. */
struct control_turn {
	struct control *c;
	const struct kv *kv;
	uint64_t index;
	unsigned changed; /* bits of enum control_change */
};

/* Reads what it keeps in memory. */
void control_load(struct control *c, const struct kv *kv);
/* Count it as refused and say why. */
__attribute__((format(printf, 3, 4))) void
control_refuse(struct control_turn *t, int code, const char *fmt, ...);

/* -- events ---------------------------------------------------------------- */
/* An event of our own making; an entry leaves at most one. */
struct control_note {
	const char *type;
	uint64_t node_id; /* 0: about no node */
	int64_t time_us;
	uint64_t detect_us, elect_us, assign_us, first_change_us;
	struct control_subject about;
};
/* A text that is too long is cut. */
__attribute__((format(printf, 3, 4))) void
control_say(struct control_turn *t, const struct control_note *note,
	    const char *fmt, ...);
void control_event_put(struct control_turn *t,
		       const Synod__Command__Event *event);
void control_take_event(struct control_turn *t,
			const Synod__Command__Event *event);

/* -- commands -------------------------------------------------------------- */
void control_take_member(struct control_turn *t,
			 const Synod__Command__Member *in);
/* It was removed: its data directory may never speak again, and whoever comes
 * under its name begins anew. */
void control_dismiss_member(struct control_turn *t, uint64_t id);
void control_take_membership(struct control_turn *t,
			     const Synod__Command__Roster *in);
void control_take_cluster(struct control_turn *t,
			  const Synod__Command__Cluster *in);
void control_take_level(struct control_turn *t,
			const Synod__Command__Level *in);

void control_take_revision(struct control_turn *t,
			   const Synod__Command__Revision *in);
/* As tasks_set_ceilings with this entry, if the cluster's level allows it. */
void control_set_ceilings(struct control_turn *t, uint64_t born_from);
void control_take_assign(struct control_turn *t,
			 const Synod__Command__Assign *in);
void control_take_checkpoint(struct control_turn *t,
			     const Synod__Command__Checkpoint *in);
void control_take_report(struct control_turn *t,
			 const Synod__Command__TaskReport *in);
void control_take_reach(struct control_turn *t,
			const Synod__Command__Reach *in);
void control_take_drain(struct control_turn *t,
			const Synod__Command__Drain *in);
void control_take_pause(struct control_turn *t,
			const Synod__Command__Pause *in);

void control_take_batch(struct control_turn *t,
			const Synod__Command__Batch *in);
void control_take_resolve(struct control_turn *t,
			  const Synod__Command__Resolve *in);
void control_take_letter(struct control_turn *t,
			 const Synod__Command__DeadLetter *in);
void control_take_difference(struct control_turn *t,
			     const Synod__Command__Difference *in);
void control_take_letters(struct control_turn *t,
			  const Synod__Command__Letters *in);
void control_take_review(struct control_turn *t,
			 const Synod__Command__Review *in);
void control_take_inventory(struct control_turn *t,
			    const Synod__Command__Inventory *in);
void control_take_sights(struct control_turn *t,
			 const Synod__Command__Sights *in);
void control_take_resynced(struct control_turn *t,
			   const Synod__Command__Mended *in);
void control_take_healed(struct control_turn *t,
			 const Synod__Command__Healed *in);
void control_take_verify(struct control_turn *t,
			 const Synod__Command__Verify *in);
void control_take_verified(struct control_turn *t,
			   const Synod__Command__Verified *in);
void control_take_barrier(struct control_turn *t,
			  const Synod__Command__Barrier *in);
void control_take_continuity(struct control_turn *t,
			     const Synod__Command__Continuity *in);
void control_take_repair(struct control_turn *t,
			 const Synod__Command__Repair *in);
void control_take_circuit(struct control_turn *t,
			  const Synod__Command__Circuit *in);
void control_take_alert(struct control_turn *t,
			const Synod__Command__Alert *in);
void control_take_notified(struct control_turn *t,
			   const Synod__Command__Notified *in);
/* Forgets the breakers, alerts and webhooks that the definition has lost. */
void control_follow_alerts(struct control_turn *t);
void control_take_inbox(struct control_turn *t,
			const Synod__Command__Inbox *in);
void control_take_backfill(struct control_turn *t,
			   const Synod__Command__Backfill *in);
void control_take_tidy(struct control_turn *t, const Synod__Command__Tidy *in);
void control_take_cargo(struct control_turn *t,
			const Synod__Command__Cargo *in);

void control_take_secret(struct control_turn *t,
			 const Synod__Command__Secret *in);
void control_take_recipient(struct control_turn *t,
			    const Synod__Command__Recipient *in);
void control_take_key_hasher(struct control_turn *t,
			     const Synod__Command__Veil *in);
/* One step, and the last thing that an entry does with the kv. */
void control_move_key_hasher(struct control_turn *t);

/* Advances the floor (control_floor) as far as the apply tasks allow. */
void control_move_floor(struct control_turn *t);
/* Advances it to an entry that no apply task needs, without any slack. */
void control_raise_floor(struct control_turn *t, uint64_t floor);
/* Advances it to this entry, or to the slowest apply task if that is lower. */
void control_shorten_slack(struct control_turn *t, uint64_t floor);
/* What no target reads any more is let go of. */
void control_forget(struct control_turn *t);

/* What an entry of the ledger's may look at. */
struct ledger_world control_world(const struct control_turn *t);

#endif
