#include "connectors/postgres/gap.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/upgrade.h"
#include "proto/definition.pb-c.h"

/* What stands behind our last transaction on the old timeline was none of ours.
 */
bool pg_gap_has_all(const struct position *at,
		    const struct stream_identity *now)
{
	uint64_t given = at->anchor.lsn ? at->anchor.lsn : at->lsn;

	if (at->cut_lsn && at->cut_lsn >= given)
		given = at->cut_lsn + 1;
	return at->timeline == now->timeline ||
	       (now->branch_lsn && given <= now->branch_lsn);
}

static int look_identity(const char *host, const struct gap_spec *p,
			 struct err *e)
{
	const struct stream_identity *now = p->now;

	if (p->at->system_id != now->system_id)
		err_set(e, ERR_GAP,
			"%s is not the PostgreSQL cluster captured so far "
			"(system identifier %" PRIu64 ", expected %" PRIu64 ")",
			host, now->system_id, p->at->system_id);
	else if (!pg_gap_has_all(p->at, now))
		err_set(e, ERR_GAP,
			"%s was promoted or restored and lacks changes that "
			"were already captured: it is on timeline %" PRIu32
			", but the replication position is on timeline "
			"%" PRIu32,
			host, now->timeline, p->at->timeline);
	else if (p->at->timeline == now->timeline && p->at->lsn > now->lsn)
		err_set(e, ERR_GAP,
			"%s was restored to an earlier state: its WAL ends at "
			"%" PRIX64 ", but the replication position is %" PRIX64,
			host, now->lsn, p->at->lsn);
	else
		return GAP_NONE;
	return GAP_OTHER;
}

int pg_gap_read_instance(struct session *s, struct position_instance *out,
			 struct err *e)
{
	PGresult *r;
	const int error = pg_session_query(
		s,
		"select oid, (extract(epoch from pg_postmaster_start_time()) * 1000000)::int8 "
		"from pg_database where datname = current_database()",
		&r, e);

	if (error)
		return error;
	*out = (struct position_instance){0};
	if (PQntuples(r) == 1) {
		out->database =
			(uint32_t)strtoul(PQgetvalue(r, 0, 0), NULL, 10);
		out->started_us = strtoull(PQgetvalue(r, 0, 1), NULL, 10);
	}
	PQclear(r);
	return 0;
}

static bool is_restarted(const struct position *at,
			 const struct position_instance *now)
{
	return at->instance.started_us
		       ? now->started_us != at->instance.started_us
		       : (int64_t)now->started_us > at->anchor.us;
}

/* Returns 1 if the server has yet to assign the ID of the last captured
 * transaction. The ID has only 32 bits, but a wraparound takes more WAL than
 * this. */
static int lacks_anchor(struct session *s, const struct gap_spec *p,
			struct err *e)
{
	const uint64_t wraparound_bytes = UINT64_C(1) << 35;
	const struct position_anchor *anchor = &p->at->anchor;
	uint64_t next_xid = 0;

	if (!anchor->xid || p->now->lsn - anchor->lsn >= wraparound_bytes)
		return 0;
	const int error = pg_session_number(
		s, "select txid_snapshot_xmax(txid_current_snapshot())",
		&next_xid, e);

	return error ? error : (int32_t)(anchor->xid - (uint32_t)next_xid) >= 0;
}

/* Looks for proof of a restore that does not depend on the end of the WAL. On
 * the process that committed it, a transaction is streamed before snapshots
 * show it. */
static int look_instance(struct session *s, const struct gap_spec *p,
			 struct err *e)
{
	const struct position *at = p->at;
	struct position_instance now;
	int rc = pg_gap_read_instance(s, &now, e);

	if (rc)
		return rc;
	if (at->instance.database && at->instance.database != now.database) {
		err_set(e, ERR_GAP,
			"database %s was dropped and created again (OID %" PRIu32
			", expected %" PRIu32 ")",
			PQdb(s->conn), now.database, at->instance.database);
		return GAP_OTHER;
	}
	if (at->timeline == p->now->timeline && is_restarted(at, &now))
		rc = lacks_anchor(s, p, e);
	if (rc <= 0)
		return rc;
	err_set(e, ERR_GAP,
		"%s was restored to an earlier state: it lacks transaction %" PRIu32
		", which was already captured",
		PQhost(s->conn), at->anchor.xid);
	return GAP_OTHER;
}

/* A physical restore takes a restart. The history of a new timeline says what
 * the server has, and so does a slot that has confirmed the last transaction.
 */
int pg_gap_may_be_restored(struct session *s, const struct gap_spec *p,
			   struct err *e)
{
	const struct position *at = p->at;
	struct position_instance now;
	struct slot_state slot;

	if (!at->lsn || at->system_id != p->now->system_id ||
	    at->timeline != p->now->timeline)
		return 0;
	int error = pg_gap_read_instance(s, &now, e);

	if (error || !is_restarted(at, &now))
		return error;
	error = pg_slot_look(p->slot_session ? p->slot_session : s,
			     p->publication->options, &slot, e);
	if (error)
		return error;
	return !slot.is_there || slot.confirmed_lsn > at->lsn ||
	       slot.confirmed_lsn < (at->anchor.lsn ? at->anchor.lsn : at->lsn);
}

static const char *why_lost(const struct slot_state *slot)
{
	if (strcmp(slot->lost_for, "idle_timeout") == 0)
		return "it was inactive for longer than "
		       "idle_replication_slot_timeout";
	if (strcmp(slot->lost_for, "rows_removed") == 0)
		return "the primary removed catalog rows that it needed; set "
		       "hot_standby_feedback and primary_slot_name on the standby";
	if (slot->lost_for[0] && strcmp(slot->lost_for, "wal_removed") != 0)
		return slot->lost_for;
	return "it fell further behind than max_slot_wal_keep_size allows";
}

uint64_t pg_gap_resume_lsn(const struct position *at,
			   const struct stream_identity *now)
{
	return at->timeline != now->timeline && at->lsn > now->branch_lsn
		       ? now->branch_lsn
		       : at->lsn;
}

/* The slot of a standby that took over may be ahead for reasons of its own. */
static void note_ahead(const struct options *o, const struct slot_state *slot,
		       const struct gap_spec *p, struct err *e)
{
	err_set(e, ERR_GAP,
		"replication slot %s was advanced or re-created: it starts at "
		"%" PRIX64 ", but the replication position is %" PRIX64,
		o->slot, slot->confirmed_lsn, pg_gap_resume_lsn(p->at, p->now));
	if (p->at->timeline == p->now->timeline)
		err_about_ahead(e, ERR_GAP);
}

/* The server would go on behind what it has forgotten without a word. */
static int look_slot(struct session *s, const struct gap_spec *p, struct err *e)
{
	const struct options *o = p->publication->options;
	struct slot_state slot;

	int error = pg_slot_look(s, o, &slot, e);
	if (error)
		return error;
	if (slot.is_synced)
		err_set(e, ERR_GAP,
			"replication slot %s is on the primary, and cannot be "
			"moved to the standby",
			o->slot);
	else if (!slot.is_there && p->at->timeline != p->now->timeline)
		err_set(e, ERR_GAP,
			"%s was promoted and has all captured changes, but "
			"replication slot %s did not fail over; "
			"resynchronizing to find later changes",
			PQhost(s->conn), o->slot);
	else if (!slot.is_there)
		err_set(e, ERR_GAP,
			"replication slot %s no longer exists; changes made "
			"since it was dropped were not captured",
			o->slot);
	else if (slot.is_foreign)
		err_set(e, ERR_GAP,
			"replication slot %s is not Synod's: it uses another "
			"plugin or database",
			o->slot);
	else if (slot.is_lost)
		err_set(e, ERR_GAP, "replication slot %s was invalidated: %s",
			o->slot, why_lost(&slot));
	else if (slot.confirmed_lsn > pg_gap_resume_lsn(p->at, p->now))
		note_ahead(o, &slot, p, e);
	else
		return GAP_NONE;
	return GAP_SLOT;
}

bool pg_gap_is_member(const struct position_table *t,
		      const struct publication_members *now, size_t i)
{
	if (now->tables[i].is_dropped)
		return true;
	if (!t->member &&
	    (t->resync != POSITION_IN_SYNC || t->state == POSITION_LOADING))
		return true;
	return now->is_in[i] &&
	       (!t->member || t->member == now->list[i] ||
		(!now->list[i] && t->member == now->tables[i].oid));
}

enum gap_kind pg_gap_judge_publication(const struct gap_spec *p,
				       const struct publication_members *now,
				       struct err *e)
{
	const struct publication_spec *spec = p->publication;

	if (p->at->publication && p->at->publication != now->oid) {
		err_set(e, ERR_GAP,
			"publication %s was %s; changes were missed in the "
			"meantime",
			spec->options->publication,
			now->oid ? "dropped and re-created"
				 : "dropped, or altered to omit some "
				   "operations");
		return GAP_PUBLICATION;
	}
	for (size_t i = 0; i < spec->n; i++) {
		const struct position_table *t =
			position_find(&p->at->tables, p->tables[i].table->id);
		if (!t || pg_gap_is_member(t, now, i))
			continue;
		err_set(e, ERR_GAP,
			"table %s was removed from publication %s or replaced "
			"by another table; some of its changes were missed",
			spec->tables[i].path, spec->options->publication);
		return GAP_TABLES;
	}
	return GAP_NONE;
}

static int look_publication(struct session *s, const struct gap_spec *p,
			    struct err *e)
{
	struct publication_members now;
	const int error =
		pg_publication_look(s, p->publication, p->arena, &now, e);

	return error ? error : (int)pg_gap_judge_publication(p, &now, e);
}

int pg_gap_look(struct session *s, const struct gap_spec *p, struct err *e)
{
	int kind = p->at->system_id == p->now->system_id
			   ? 0
			   : pg_upgrade_is_behind(s, p, e);

	if (kind < 0)
		return kind;
	if (kind) {
		err_set(e, ERR_GAP,
			"%s was upgraded, which reset the replication "
			"position; no captured change was lost, and Synod "
			"resynchronizes automatically to find those made since",
			PQhost(s->conn));
		return GAP_SLOT;
	}
	kind = look_identity(PQhost(s->conn), p, e);
	if (kind == GAP_NONE)
		kind = look_instance(s, p, e);
	if (kind == GAP_NONE)
		kind = look_slot(p->slot_session ? p->slot_session : s, p, e);
	if (kind == GAP_NONE)
		kind = look_publication(s, p, e);
	return kind;
}

int pg_gap_drop_slot(struct session *s, const struct options *o, struct err *e)
{
	struct slot_state slot;

	int error = pg_slot_look(s, o, &slot, e);
	if (error || !slot.is_there)
		return error;
	if (slot.is_foreign)
		return err_set(e, ERR_INVALID,
			       "replication slot %s uses another plugin or "
			       "database; set option slot to another name or, "
			       "if nothing else needs the slot, run: SELECT "
			       "pg_drop_replication_slot('%s')",
			       o->slot, o->slot);
	return pg_slot_drop(s, o, e);
}
