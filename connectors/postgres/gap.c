#include "connectors/postgres/gap.h"

#include <inttypes.h>
#include <string.h>

#include "connectors/postgres/upgrade.h"

/* What stands behind our last transaction on the old timeline was none of ours.
 */
bool pg_gap_has_all(const struct position *at,
		    const struct stream_identity *now)
{
	uint64_t given = at->anchor.lsn ? at->anchor.lsn : at->lsn;

	if (at->n_cut && at->cut_lsn >= given)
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
			"%s is another PostgreSQL cluster than the one "
			"captured so far (system %" PRIu64 ", it was %" PRIu64
			")",
			host, now->system_id, p->at->system_id);
	else if (!pg_gap_has_all(p->at, now))
		err_set(e, ERR_GAP,
			"%s was promoted or restored without the last changes "
			"that it had told: it is on timeline %" PRIu32
			", we stand on %" PRIu32,
			host, now->timeline, p->at->timeline);
	else if (p->at->timeline == now->timeline && p->at->lsn > now->lsn)
		err_set(e, ERR_GAP,
			"%s was restored to an older state: its WAL ends at "
			"%" PRIX64 ", we stand at %" PRIX64,
			host, now->lsn, p->at->lsn);
	else
		return GAP_NONE;
	return GAP_OTHER;
}

static const char *why_lost(const struct slot_state *slot)
{
	if (strcmp(slot->lost_for, "idle_timeout") == 0)
		return "nobody read it for too long "
		       "(idle_replication_slot_timeout)";
	if (slot->lost_for[0] && strcmp(slot->lost_for, "wal_removed") != 0)
		return slot->lost_for;
	return "the server kept less WAL than we were behind "
	       "(max_slot_wal_keep_size)";
}

/* The slot of a standby that took over may be ahead for reasons of its own. */
static void note_ahead(const struct options *o, const struct slot_state *slot,
		       const struct gap_spec *p, struct err *e)
{
	err_set(e, ERR_GAP,
		"slot %s was moved or made anew: it begins at %" PRIX64
		", we stand at %" PRIX64,
		o->slot, slot->confirmed_lsn, p->at->lsn);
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
	if (!slot.is_there && p->at->timeline != p->now->timeline)
		err_set(e, ERR_GAP,
			"%s was promoted and has all that was told; slot %s "
			"did not come along, so what was changed since then is "
			"looked for",
			PQhost(s->conn), o->slot);
	else if (!slot.is_there)
		err_set(e, ERR_GAP,
			"slot %s is gone: changes since then are lost",
			o->slot);
	else if (slot.is_foreign)
		err_set(e, ERR_GAP,
			"slot %s is not ours: another plugin or database",
			o->slot);
	else if (slot.is_lost)
		err_set(e, ERR_GAP, "slot %s is lost: %s", o->slot,
			why_lost(&slot));
	else if (slot.confirmed_lsn > p->at->lsn)
		note_ahead(o, &slot, p, e);
	else
		return GAP_NONE;
	return GAP_SLOT;
}

bool pg_gap_is_member(const struct position_table *t,
		      const struct publication_members *now, size_t i)
{
	if (!t->member &&
	    (t->heal != POSITION_WHOLE || t->state == POSITION_LOADING))
		return true;
	return now->is_in[i] && (!t->member || t->member == now->list[i]);
}

int pg_gap_look_publication(struct session *s, const struct gap_spec *p,
			    struct err *e)
{
	const struct publication_spec *spec = p->publication;
	struct publication_members now;

	int error = pg_publication_look(s, spec, p->arena, &now, e);
	if (error)
		return error;
	if (p->at->publication && p->at->publication != now.oid) {
		err_set(e, ERR_GAP,
			"publication %s was %s: changes were missed meanwhile",
			spec->options->publication,
			now.oid ? "removed and made anew"
				: "removed, or told not all that was done");
		return GAP_PUBLICATION;
	}
	for (size_t i = 0; i < spec->n; i++) {
		const struct position_table *t =
			position_find(&p->at->tables, p->tables[i].table->id);
		if (!t || pg_gap_is_member(t, &now, i))
			continue;
		err_set(e, ERR_GAP,
			"table %s was taken out of publication %s, or is "
			"another one now: changes of it were missed",
			spec->tables[i].path, spec->options->publication);
		return GAP_TABLES;
	}
	return GAP_NONE;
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
			"%s was upgraded and has all that was told; what was "
			"changed since then is looked for",
			PQhost(s->conn));
		return GAP_SLOT;
	}
	kind = look_identity(PQhost(s->conn), p, e);
	if (kind == GAP_NONE)
		kind = look_slot(s, p, e);
	if (kind == GAP_NONE)
		kind = pg_gap_look_publication(s, p, e);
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
			       "slot %s is of another plugin or database; "
			       "name another one in option slot, or run: "
			       "SELECT pg_drop_replication_slot('%s')",
			       o->slot, o->slot);
	return pg_slot_drop(s, o, e);
}
