#include "connectors/postgres/after.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/stream/after.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* -- may we ---------------------------------------------------------------- */
static int look_theirs(struct session *s, const struct options *o,
		       struct slot_state *out, struct err *e)
{
	struct options theirs = *o; /* borrows */

	memcpy(theirs.slot, o->after_slot, sizeof theirs.slot);
	return pg_slot_look(s, &theirs, out, e);
}

static int check_slot(struct session *s, const struct options *o,
		      struct slot_state *slot, struct err *e)
{
	uint64_t end = 0;

	int error = look_theirs(s, o, slot, e);
	if (!error)
		error = pg_session_number(
			s, "select pg_current_wal_insert_lsn() - '0/0'", &end,
			e);
	if (error)
		return error;
	if (!slot->is_there || slot->is_lost)
		return err_set(
			e, ERR_INVALID,
			"replication slot %s %s, so capture cannot continue from it; "
			"set after_slot to the Debezium connector's slot.name, "
			"or remove after_slot and run a new initial load",
			o->after_slot,
			slot->is_there ? "has lost its WAL" : "does not exist");
	if (slot->is_foreign)
		return err_set(
			e, ERR_INVALID,
			"replication slot %s belongs to another database or does not use pgoutput; "
			"name a slot of database %s, or remove after_slot and run a new initial load",
			o->after_slot, o->database);
	if (slot->is_active)
		return err_set(
			e, ERR_INVALID,
			"replication slot %s is still active, so every change would be sent twice; "
			"stop its connector first (PUT /connectors/NAME/stop); "
			"the slot retains the changes made in the meantime",
			o->after_slot);
	if (o->after_lsn > end)
		return err_set(
			e, ERR_INVALID,
			"after_lsn %" PRIu64
			" is beyond the end of this server's WAL; "
			"use lsn_commit from the Debezium connector's offsets, or remove after_lsn",
			o->after_lsn);
	return 0;
}

/* What it leaves out would be missing, and nobody would know. */
static int check_published(struct session *s, const struct options *o,
			   const struct schema_table *t, struct err *e)
{
	const struct session_call call = {
		"select from pg_publication p "
		"cross join lateral pg_get_publication_tables(p.pubname) t "
		"left join pg_publication_rel r on r.prpubid = p.oid and r.prrelid = t.relid "
		"where p.pubname = $1 "
		"and t.relid = format('%I.%I', $2::text, $3::text)::regclass "
		"and pubinsert and pubupdate and pubdelete "
		"and coalesce(to_jsonb(r) ->> 'prqual', to_jsonb(r) ->> 'prattrs') is null",
		3,
		{o->after_publication, t->schema, t->name}};
	PGresult *r;

	int error = pg_session_call(s, &call, &r, e);
	if (error)
		return error;
	if (PQntuples(r) == 0)
		error = err_set(
			e, ERR_INVALID,
			"publication %s does not publish all changes of table %s (the table is missing, "
			"filtered or published under another name), "
			"so the takeover from Debezium would miss some; "
			"set after_publication to that connector's publication.name, "
			"or add the table to the sync after the cutover",
			o->after_publication, t->path);
	PQclear(r);
	return error;
}

/* -- the plan -------------------------------------------------------------- */
/* The option `slot` looks like a way to go on behind another reader. */
static void warn_of_own(const struct preflight *p, const struct slot_state *own)
{
	if (!own->is_there || !p->options->is_slot_named)
		return;
	connector_find(
		p->findings, false, NULL, NULL,
		"replication slot %s already exists; "
		"Synod will terminate its consumer, drop it and create it again; "
		"to continue from its position, name it in after_slot instead",
		p->options->slot);
	connector_find_label(p->findings, FINDING_FIRST);
}

static int warn_of_theirs(const struct preflight *p, struct err *e)
{
	const char *name = p->options->after_slot;
	struct slot_state slot;

	int error = look_theirs(p->session, p->options, &slot, e);
	if (error || !slot.is_there)
		return error;
	connector_find(
		p->findings, false, NULL,
		pg_sql_print(p->findings->arena,
			     "SELECT pg_drop_replication_slot({'%s'});", name),
		slot.is_active
			? "replication slot %s is active again alongside Synod's slot, "
			  "so every change is sent twice; "
			  "stop its connector"
			: "replication slot %s retains all WAL since the cutover; "
			  "drop it when you no longer need to roll back",
		name);
	connector_find_label(p->findings, FINDING_CHOICE);
	return 0;
}

static void tell_beginning(const struct preflight *p,
			   const struct slot_state *slot)
{
	const struct options *o = p->options;

	connector_find(
		p->findings, false, NULL, NULL,
		"capture starts at the position of replication slot %s; "
		"that slot is not modified and retains WAL until you drop it",
		o->after_slot);
	connector_find_label(p->findings, FINDING_NOTE | FINDING_FIRST);
	if (o->after_lsn && o->after_lsn < slot->confirmed_lsn) {
		connector_find(
			p->findings, false, NULL, NULL,
			"replication slot %s is already past after_lsn, so the slot's position is used; "
			"check that you read the offsets after stopping the connector; "
			"if the slot was re-created, changes are missing",
			o->after_slot);
		connector_find_label(p->findings, FINDING_FIRST);
	}
}

int pg_after_check(const struct preflight *p,
		   const struct publication_spec *sources, struct err *e)
{
	const struct options *o = p->options;
	struct slot_state own, slot;
	struct err why = {0};

	int error = pg_slot_look(p->session, o, &own, e);
	if (error)
		return error;
	warn_of_own(p, &own);
	if (!o->after_slot[0])
		return 0;
	if (own.is_there)
		return warn_of_theirs(p, e);
	error = after_check_tables(p->tables, p->n, p->findings, &why);
	if (!error)
		error = check_slot(p->session, o, &slot, &why);
	for (size_t i = 0; i < sources->n && !error; i++)
		error = check_published(p->session, o, &sources->tables[i],
					&why);
	if (!error)
		tell_beginning(p, &slot);
	return error ? after_refuse(p->findings, &why, e) : 0;
}

/* -- the capture ----------------------------------------------------------- */
static int copy_slot(struct capture_handle *h, struct err *e)
{
	const struct options *o = &h->options;
	const struct session_call call = {
		"select pg_copy_logical_replication_slot($1, $2, false)",
		2,
		{o->after_slot, o->slot}};

	int error = pg_session_call(&h->side, &call, NULL, e);
	/* As one that we make: a standby may keep it. No copy has that. */
	if (!error && PQserverVersion(h->side.conn) >= 170000)
		error = pg_session_runf(
			&h->stream.session, e,
			"ALTER_REPLICATION_SLOT {%s} (FAILOVER)", o->slot);
	return error;
}

int pg_after_begin(struct capture_handle *h, struct err *e)
{
	const struct options *o = &h->options;
	struct slot_state slot;

	int error = pg_slot_drop(&h->side, o, e);
	if (!error)
		error = check_slot(&h->side, o, &slot, e);
	for (size_t i = 0; i < h->setup.n_tables && !error; i++)
		error = check_published(&h->side, o, &h->schemas[i], e);
	if (!error)
		error = copy_slot(h, e);
	if (!error)
		error = pg_slot_look(&h->side, o, &slot, e);
	if (error) {
		pg_slot_drop(&h->side, o, NULL);
		return error;
	}
	h->at.seam_lsn = h->at.lsn;
	h->at.is_before_seam = true;
	h->at.lsn = o->after_lsn > slot.confirmed_lsn ? o->after_lsn
						      : slot.confirmed_lsn;
	return 0;
}

int pg_after_stream(struct capture_handle *h, uint64_t from, struct err *e)
{
	struct options o = h->options; /* borrows */
	int error = 0;

	/* The server may not have heard yet that we are behind the seam. */
	if (!h->at.is_before_seam)
		return pg_stream_start(
			&h->stream, &o,
			from > h->at.seam_lsn ? from : h->at.seam_lsn, e);
	if (!o.after_slot[0])
		return err_set(
			e, ERR_INVALID,
			"after_slot was removed while changes from before the Debezium cutover are still being read; "
			"put after_slot and after_publication back in the definition until the sync has caught up");
	for (size_t i = 0; i < h->setup.n_tables && !error; i++)
		if (!position_find(&h->at.tables, h->setup.tables[i].table->id))
			error = check_published(&h->side, &o, &h->schemas[i],
						e);
	memcpy(o.publication, o.after_publication, sizeof o.publication);
	return error ? error : pg_stream_start(&h->stream, &o, from, e);
}

int pg_after_cross(struct capture_handle *h, struct err *e)
{
	struct position *at = &h->at;
	const uint64_t confirmed = h->stream.confirmed;
	struct stream_identity now;

	if (!at->is_before_seam || at->lsn < at->seam_lsn || at->cut_lsn ||
	    h->txn.is_open || h->is_anchor_due)
		return 0;
	/* From here on no stream is there to go on with, also behind an
	 * interruption. */
	h->is_streaming = false;
	pg_stream_close(&h->stream);
	pg_relation_free_all(&h->relations);
	int error = pg_capture_side(h, e);
	if (!error)
		error = pg_slot_free(&h->side, &h->options, h->setup.epoch, e);
	if (!error)
		error = pg_capture_stream(h, at, &now, e);
	if (!error &&
	    (now.system_id != at->system_id || now.timeline != at->timeline))
		error = err_set(
			e, ERR_NETWORK,
			"the connection now reaches a different server" ADVICE_RETRY);
	if (!error)
		error = pg_stream_start(&h->stream, &h->options, at->lsn, e);
	if (error)
		return error;
	/* The log may not have this position yet. */
	h->stream.confirmed = h->stream.told = confirmed;
	at->seam_lsn = at->lsn;
	at->is_before_seam = false;
	/* It may be a transaction of which our publication tells nothing. */
	at->anchor = (struct position_anchor){0};
	h->given_lsn = 0;
	h->is_streaming = true;
	return 0;
}
