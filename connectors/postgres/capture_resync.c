/* Decides where a capture continues after its position was lost or came from a
 * backup, and marks the tables to resynchronize (common/stream/resync.h). */
#include "connectors/postgres/capture.h"

#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/gap.h"
#include "connectors/postgres/slot.h"
#include "proto/definition.pb-c.h"

/* -- after a lost position ------------------------------------------------- */
/* The position is intact, but some tables were missing from the publication. */
static int leave_tables(struct capture_handle *h, struct position *p,
			struct err *e)
{
	const struct publication_spec spec = {.options = &h->options,
					      .tables = h->schemas,
					      .n = h->setup.n_tables};
	struct publication_members now;

	int error =
		pg_publication_look(&h->side, &spec, &h->schema_arena, &now, e);
	for (size_t i = 0; i < h->setup.n_tables && !error; i++) {
		struct position_table *t =
			position_find(&p->tables, h->setup.tables[i].table->id);
		if (!t || pg_gap_is_member(t, &now, i))
			continue;
		const int rc = pg_capture_is_recreated(h, i, t, e);

		error = rc < 0 ? rc
			       : resync_mark_table(t, &h->setup,
						   rc ? POSITION_RESTORING
						      : POSITION_RESYNCING,
						   e);
	}
	return error;
}

int pg_capture_identify(struct capture_handle *h, struct position *p,
			struct stream_identity *now, struct err *e)
{
	int error = pg_capture_refuse_former_primary(h, p, e);

	if (!error)
		error = pg_catalog_begin_task(&h->side, h->setup.tables,
					      h->setup.n_tables, e);
	if (!error)
		error = pg_capture_schemas(h, p, e);
	pg_catalog_end(&h->side);
	if (!error)
		error = pg_capture_stream(h, p, now, e);
	pg_stream_close(&h->stream);
	return error;
}

/* Returns 1 if a restore cannot be ruled out as the cause of this gap. */
static int may_be_restored(struct capture_handle *h, const struct position *p,
			   const struct stream_identity *now, int kind,
			   struct err *e)
{
	const struct publication_spec spec = {.options = &h->options};
	struct gap_spec gap = {.at = p, .now = now, .publication = &spec};

	/* A dump that is loaded into the same database replaces the publication
	 * together with the tables. */
	int rc =
		kind == GAP_PUBLICATION ? pg_capture_has_new_files(h, p, e) : 0;

	if (!rc)
		rc = pg_capture_slot_session(h, &gap.slot_session, e);
	return rc ? rc : pg_gap_may_be_restored(&h->side, &gap, e);
}

/* If the catalog shows no gap, the stream itself has shown another history. */
static int leave_gap(struct capture_handle *h, struct position *p,
		     bool *is_rewound, struct err *e)
{
	struct stream_identity now;
	struct err why;

	int error = pg_capture_identify(h, p, &now, e);
	if (error)
		return error;
	int kind = pg_capture_look_gap(h, p, &now, &why);
	if (kind < 0)
		return err_set(e, kind, "%s", why.text);
	/* A table that caused the gap may have been dropped since, which must
	 * not pass for another history. */
	error = kind == GAP_TABLES ? 0 : pg_capture_report_dropped(h, e);
	if (error)
		return error;
	*is_rewound = kind == GAP_OTHER || kind == GAP_NONE;
	h->skipped_checkpoints.len = 0;
	if (kind == GAP_TABLES)
		return leave_tables(h, p, e);
	error = pg_checkpoint_list(&h->side, &h->options,
				   h->setup.target.cluster,
				   &h->skipped_checkpoints, e);
	if (error && error != ERR_PERMISSION)
		return error;
	const int doubt =
		*is_rewound ? 0 : may_be_restored(h, p, &now, kind, e);

	if (doubt < 0)
		return doubt;
	pg_position_rewind(p, 0);
	if (doubt)
		return resync_mark_in_doubt(&p->tables, &h->setup, e);
	return resync_mark_all(
		&p->tables, &h->setup,
		*is_rewound ? POSITION_RESTORING : POSITION_RESYNCING, e);
}

struct bytes pg_capture_skipped_checkpoints(struct capture_handle *h)
{
	return value_buf_view(&h->skipped_checkpoints);
}

int pg_capture_leave_gap(struct capture_handle *h, struct bytes position,
			 struct value_buf *out, bool *is_rewound, struct err *e)
{
	struct position p = {0};

	h->is_streaming = false;
	int rc = pg_capture_side(h, e);
	if (!rc)
		rc = pg_position_read(&p, position, e);
	if (!rc)
		rc = leave_gap(h, &p, is_rewound, e);
	if (rc >= 0)
		pg_position_write(&p, out);
	else
		pg_session_close(&h->side);
	pg_position_free(&p);
	return rc;
}

/* -- from an old cluster --------------------------------------------------- */
/* Sets *lsn to the slot's position, if the slot is usable. It cannot be read
 * once the publication has been replaced. */
static int find_past(struct capture_handle *h, const struct position *p,
		     uint64_t *lsn, struct err *e)
{
	const struct publication_spec spec = {.options = &h->options,
					      .tables = h->schemas,
					      .n = h->setup.n_tables};
	struct publication_members now;
	struct slot_state slot;

	int error =
		pg_publication_look(&h->side, &spec, &h->schema_arena, &now, e);
	if (!error)
		error = pg_capture_look_slot(h, &slot, e);
	if (!error && slot.is_there && !slot.is_lost && !slot.is_foreign &&
	    !slot.is_synced && now.oid && now.oid == p->publication)
		*lsn = slot.confirmed_lsn;
	return error;
}

static int take_over(struct capture_handle *h, struct position *p,
		     bool wants_past, struct err *e)
{
	struct stream_identity now;
	uint64_t lsn = 0;

	int error = pg_capture_free_slot(h, e);
	if (!error)
		error = pg_capture_identify(h, p, &now, e);
	const int kind =
		error || !p->lsn ? error : pg_capture_look_gap(h, p, &now, e);

	if (kind < 0 || kind == GAP_OTHER)
		return kind < 0 ? kind : ERR_GAP;
	if (wants_past && p->system_id == now.system_id)
		error = find_past(h, p, &lsn, e);
	if (error)
		return error;
	pg_position_rewind(p, lsn);
	if (lsn)
		p->timeline = now.timeline;
	error = resync_mark_all(&p->tables, &h->setup, POSITION_RESYNCING, e);
	resync_reload_filtered(&p->tables, &h->setup);
	return error ? error : lsn != 0;
}

int pg_capture_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e)
{
	struct position p = {0};

	h->is_streaming = false;
	int rc = pg_capture_side(h, e);
	if (!rc)
		rc = pg_position_read(&p, position, e);
	if (!rc)
		rc = take_over(h, &p, wants_past, e);
	if (rc >= 0)
		pg_position_write(&p, out);
	else
		pg_session_close(&h->side);
	pg_position_free(&p);
	return rc;
}

/* -- marked tables --------------------------------------------------------- */
static bool is_counted_key(const struct capture_handle *h, uint32_t table_id)
{
	const size_t i = align_place(&h->setup, table_id);
	const struct schema_column *c = pg_schema_find(
		&h->schemas[i], h->setup.tables[i].side->columns[0]);

	return c && c->is_counted;
}

size_t pg_capture_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max)
{
	size_t n = resync_list_marked(&h->at.tables, &h->setup, out, max);

	for (size_t i = 0; i < n; i++)
		out[i].is_numbered = is_counted_key(h, out[i].table_id);
	return n;
}

bool pg_capture_owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	struct position p = {0};

	if (position.len == 0 ||
	    (table_id ? pg_position_read_one(&p, position, table_id)
		      : pg_position_read(&p, position, NULL)))
		return false;
	bool owes = position_owes(&p.tables, table_id, load);
	pg_position_free(&p);
	return owes;
}

bool pg_capture_has_loaded(struct bytes position, uint32_t table_id)
{
	struct position p = {0};

	if (position.len == 0 || pg_position_read_one(&p, position, table_id))
		return false;
	bool has_loaded =
		position_has_loaded(position_find(&p.tables, table_id));
	pg_position_free(&p);
	return has_loaded;
}
