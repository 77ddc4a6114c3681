#include "cluster/core/control/control.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_erasure.h"
#include "cluster/core/control/control_hold.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/held_export.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/expiry/expiry.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/security/audit.h"
#include "cluster/core/security/bearer.h"
#include "cluster/core/storage/connector_state.h"
#include "cluster/core/storage/purge.h"
#include "cluster/core/storage/quota.h"
#include "proto/level.h"

void control_init(struct control *c)
{
	*c = (struct control){.speaks = LEVEL_NOW,
			      .key_hasher_step = KEY_HASHER_STEP_RECORDS};
	ledger_init(&c->ledger);
}

void control_free(struct control *c)
{
	free(c->key_cache);
	catalog_free(c->catalog);
	tasks_clear(&c->tasks);
	ledger_free(&c->ledger);
	*c = (struct control){0};
}

void control_reset(struct control *c)
{
	uint32_t speaks = c->speaks;

	CHECK(!c->is_dirty); /* a reset between apply and flush loses entries */
	control_free(c);
	control_init(c);
	c->speaks = speaks;
}

void control_load(struct control *c, const struct kv *kv)
{
	key_hasher_load(&c->key_hasher, kv);
	kv = key_hasher_over(&c->key_hasher, kv);
	control_summary(kv, &c->summary);
	c->floor = control_floor(kv);
	c->level = control_level(kv);
	c->catalog = catalog_load(kv);
	c->n_old_tables = catalog_old_tables(c->catalog);
	tasks_load(&c->tasks, kv);
	depot_load(&c->depot, kv);
	c->has_state_garbage = connector_state_has_garbage(kv);
	c->has_left_keys = key_index_has_garbage(kv);
	c->has_erasures = erasure_last_index(kv) != 0;
	c->is_loaded = true;
}

void control_refuse(struct control_turn *t, int code, const char *fmt, ...)
{
	struct err *e = &t->c->refusal;
	va_list args;

	t->c->summary.n_bad++;
	e->code = code;
	va_start(args, fmt);
	vsnprintf(e->text, sizeof(e->text), fmt, args);
	va_end(args);
}

/* -- every entry ----------------------------------------------------------- */
static uint64_t chain_digest(uint64_t digest, const struct control_entry *entry)
{
	uint8_t head[24];

	put_u64(head, entry->index);
	put_u64(head + 8, entry->term);
	put_u64(head + 16, (uint64_t)entry->type);
	digest = digest64_seed(head, sizeof(head), digest);
	return digest64_seed(entry->payload.data, entry->payload.len, digest);
}

static void take_append(struct control_turn *t, size_t len)
{
	t->c->summary.n_appends++;
	t->c->summary.append_bytes += len;
}

/* False: it is not about a circuit breaker, an alert or a webhook. */
static bool take_alerting(struct control_turn *t,
			  const Synod__Command__Command *in)
{
	switch (in->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_CIRCUIT:
		control_take_circuit(t, in->circuit);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_ALERT:
		control_take_alert(t, in->alert);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_NOTIFIED:
		control_take_notified(t, in->notified);
		return true;
	default:
		return false;
	}
}

/* False: it is not about delivery, a migration or a purge. */
static bool take_delivery(struct control_turn *t,
			  const Synod__Command__Command *in)
{
	switch (in->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_LOSS:
		loss_take(t, in->loss);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_ERASURE:
		control_take_erasure(t, in->erasure);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_EXPIRY:
		expiry_take(t, in->expiry);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_KEY_INDEX:
		key_index_take(t, in->key_index);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_PURGE:
		purge_take(t, in->purge);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_BACKLOG:
		backlog_take(t, in->backlog);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_MIGRATION:
		migration_take(t, in->migration);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_RECOVERY:
		gap_decision_take(t, in->recovery);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_CONTINUITY:
		control_take_continuity(t, in->continuity);
		return true;
	case SYNOD__COMMAND__COMMAND__BODY_SYNC_WAIT:
		sync_hold_take(t, in->sync_wait);
		return true;
	default:
		return false;
	}
}

/* Those of the tasks and of the ledger. */
static void take_work(struct control_turn *t, const Synod__Command__Command *in)
{
	switch (in->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_ASSIGN:
		control_take_assign(t, in->assign);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT:
		control_take_checkpoint(t, in->checkpoint);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_TASK_REPORT:
		control_take_report(t, in->task_report);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REACH:
		control_take_reach(t, in->reach);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_RESOLVE:
		control_take_resolve(t, in->resolve);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER:
		control_take_letter(t, in->dead_letter);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE:
		control_take_difference(t, in->difference);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_LETTERS:
		control_take_letters(t, in->letters);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_TIDY:
		control_take_tidy(t, in->tidy);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REVIEW:
		control_take_review(t, in->review);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_INVENTORY:
		control_take_inventory(t, in->inventory);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_HEALED:
		control_take_healed(t, in->healed);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_SIGHTS:
		control_take_sights(t, in->sights);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_MENDED:
		control_take_resynced(t, in->mended);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_VERIFY:
		control_take_verify(t, in->verify);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_VERIFIED:
		control_take_verified(t, in->verified);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_BARRIER:
		control_take_barrier(t, in->barrier);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_INBOX:
		control_take_inbox(t, in->inbox);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_CARGO:
		control_take_cargo(t, in->cargo);
		break;
	default:
		control_refuse(t, ERR_INVALID,
			       "the log entry is not a valid command and was "
			       "ignored" ADVICE_BUG);
		break;
	}
}

static void take_other(struct control_turn *t,
		       const Synod__Command__Command *in)
{
	switch (in->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_EVENT:
		control_take_event(t, in->event);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_MEMBER:
		control_take_member(t, in->member);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_ROSTER:
		control_take_membership(t, in->roster);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_CLUSTER:
		control_take_cluster(t, in->cluster);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_LEVEL:
		control_take_level(t, in->level);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REVISION:
		control_take_revision(t, in->revision);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_SECRET:
		control_take_secret(t, in->secret);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_RECIPIENT:
		control_take_recipient(t, in->recipient);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_VEIL:
		control_take_key_hasher(t, in->veil);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_HELD_EXPORT:
		held_export_take(t, in->held_export);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_SNAPSHOT:
		snapshot_take(t, in->snapshot);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_BACKFILL:
		control_take_backfill(t, in->backfill);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_QUOTA:
		quota_take(t, in->quota);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_AUDIT:
		audit_take(t, in->audit);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REVOKE:
		audit_take_revoke(t, in->revoke);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_TOKEN:
		bearer_take(t, in->token);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REPAIR:
		control_take_repair(t, in->repair);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DRY_RUN:
		dry_run_take(t, in->dry_run);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DRAIN:
		control_take_drain(t, in->drain);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_HOLD:
		control_take_hold(t, in->hold);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_PAUSE:
		control_take_pause(t, in->pause);
		break;
	default:
		take_work(t, in);
		break;
	}
}

/* Others know what it means, and go on. To count it as bad would be to disagree
 * with them for ever, under equal digests. */
static bool is_beyond(struct control_turn *t, const Synod__Command__Command *in)
{
	struct control *c = t->c;
	uint32_t level = command_level(in);

	if (in->body_case == SYNOD__COMMAND__COMMAND__BODY_LEVEL &&
	    in->level->level > level)
		level = in->level->level;
	if (level <= c->speaks)
		return false;
	c->is_beyond = true;
	err_set(&c->refusal, ERR_FORMAT,
		"log entry %" PRIu64
		" was written by a newer version; this program supports "
		"cluster feature version %" PRIu32
		": install the version that the other nodes run",
		t->index, c->speaks);
	return true;
}

static void take_command(struct control_turn *t, struct bytes payload)
{
	struct command_view v;
	struct err e = {0};

	if (command_view_open(&v, payload, &e)) {
		control_refuse(t, e.code, "%s", e.text);
		return;
	}
	if (v.kind == COMMAND_APPEND)
		take_append(t, v.value.len);
	else if (v.kind == COMMAND_BATCH)
		control_take_batch(t, &v.batch);
	else if (!is_beyond(t, v.tree) &&
		 !(t->c->has_erasures && control_screen_command(t, v.tree)) &&
		 !take_alerting(t, v.tree) && !take_delivery(t, v.tree))
		take_other(t, v.tree);
	command_view_clear(&v);
}

unsigned control_apply(struct control *c, const struct kv *kv,
		       const struct control_entry *entry)
{
	struct control_turn t = {.c = c, .index = entry->index};
	struct ledger_watch watch;

	if (!c->is_loaded)
		control_load(c, kv);
	t.kv = ledger_watch(&watch, &c->depot,
			    key_hasher_over(&c->key_hasher, kv));
	CHECK(entry->index == c->summary.applied_index + 1);
	c->summary.applied_index = entry->index;
	c->summary.digest = chain_digest(c->summary.digest, entry);
	c->is_dirty = true;
	c->has_outcome = false;
	c->refusal.code = 0;
	backlog_count(&t, entry->payload.len);
	if (entry->type == CONTROL_COMMAND)
		take_command(&t, entry->payload);
	else
		c->summary.n_others++;
	if (c->has_erasures)
		control_report_erasures(&t);
	return t.changed;
}

void control_flush(struct control *c, const struct kv *kv)
{
	const struct control_summary *s = &c->summary;
	const uint64_t fields[] = {
		CONTROL_FORMAT, s->applied_index,     s->digest,
		s->n_appends,   s->append_bytes,      s->n_events,
		s->n_members,   s->n_clusters,        s->n_others,
		s->n_bad,       s->n_events_retained, s->log_bytes,
	};
	uint8_t buf[CONTROL_SUMMARY_BYTES + sizeof s->log_bytes];
	const size_t len = s->log_bytes ? sizeof buf : CONTROL_SUMMARY_BYTES;

	_Static_assert(sizeof(fields) == sizeof(buf), "one u64 a field");
	if (!c->is_dirty)
		return;
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		put_u64(buf + 8 * i, fields[i]);
	key_put(kv, key_table(KEY_SUMMARY), (struct bytes){buf, len});
	ledger_flush(&c->ledger, key_hasher_over(&c->key_hasher, kv));
	c->is_dirty = false;
}

struct bytes control_outcome(struct control *c)
{
	return c->has_outcome ? ledger_outcome(&c->ledger) : (struct bytes){0};
}

const struct err *control_refusal(const struct control *c)
{
	return &c->refusal;
}
