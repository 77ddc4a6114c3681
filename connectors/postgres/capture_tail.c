/* A standby was promoted, and its timeline leaves ours in front of where we
 * stand. It numbers its transactions on from there, so the ids of the tail are
 * given once more: only those in front of it tell old rows from new ones. */
#include "connectors/postgres/capture.h"
#include "connectors/postgres/gap.h"
#include "proto/definition.pb-c.h"

struct branch {
	const struct position *at;
	const struct stream_identity *now;
	uint32_t xid; /* the server has none behind it from the old timeline */
};

static uint32_t later_xid(uint32_t a, uint32_t b)
{
	return !a || (b && (int32_t)(b - a) > 0) ? b : a;
}

/* The oldest batch that it lacks may begin with transactions that it has; the
 * last one of that batch it has not. */
static bool has_batch(void *arg, struct bytes position, struct bytes writers)
{
	struct value_reader in = value_reader(writers);
	struct branch *b = arg;
	struct position p;

	if (pg_position_read(&p, position, NULL))
		return false;
	const uint32_t last = p.anchor.xid;
	const bool has = p.system_id == b->at->system_id &&
			 (p.timeline < b->at->timeline ||
			  (p.lsn && pg_gap_has_all(&p, b->now)));
	pg_position_free(&p);
	b->xid = has ? later_xid(b->xid, last) : last - (last != 0);
	while (in.at != in.end && !in.is_bad) {
		const uint32_t xid = (uint32_t)value_read_varint(&in);
		if (xid != last)
			b->xid = later_xid(b->xid, xid);
	}
	return has;
}

/* The timeline's history does not distinguish a promotion from an archive
 * recovery without a target. But a backup is started after the last transaction
 * that it lacks, while a standby usually ran before it. Returns 1 if the server
 * counts as restored for that reason, which takes `recovery: ask` for all
 * bidirectional tables: the others must keep the writes on a standby. */
static int may_be_backup(struct capture_handle *h, const struct position *p,
			 struct err *e)
{
	struct position_instance now;

	if (!h->has_two_way)
		return 0;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->setup.tables[i].is_two_way &&
		    !resync_asks(&h->setup, h->setup.tables[i].table->id))
			return 0;
	const int error = pg_gap_read_instance(&h->side, &now, e);

	return error ? error : (int64_t)now.started_us > p->anchor.us;
}

static int leave_tail(struct capture_handle *h, struct position *p,
		      struct capture_past *past, struct err *e)
{
	struct stream_identity now;
	struct branch branch = {.at = p, .now = &now};
	struct err why;

	int error = pg_capture_identify(h, p, &now, e);
	if (error)
		return error;
	if (!p->lsn || p->system_id != now.system_id || !now.branch_lsn ||
	    now.is_recovered || pg_gap_has_all(p, &now))
		return 0;
	const int is_backup = may_be_backup(h, p, e);

	if (is_backup < 0)
		return is_backup;
	if (is_backup || !past->look_back(past->ctx, has_batch, &branch))
		return 0;
	for (size_t i = 0; i < p->tables.n; i++)
		past->is_again |=
			p->tables.list[i].resync == POSITION_REGAINING;
	/* A slot that came along tells all that was written there since. */
	pg_position_rewind(p, now.branch_lsn);
	int kind = pg_capture_look_gap(h, p, &now, &why);
	if (kind < 0)
		return err_set(e, kind, "%s", why.text);
	past->is_told = kind == GAP_NONE;
	if (!past->is_told) {
		pg_position_rewind(p, 0);
		past->writer = branch.xid;
	}
	error = resync_mark_all(&p->tables, &h->setup, POSITION_REGAINING, e);
	return error ? error : 1;
}

int pg_capture_leave_tail(struct capture_handle *h, struct bytes position,
			  struct capture_past *past, struct value_buf *out,
			  struct err *e)
{
	struct position p = {0};

	h->is_streaming = false;
	int rc = pg_capture_side(h, e);
	if (rc == 0)
		rc = pg_position_read(&p, position, e);
	if (rc == 0)
		rc = leave_tail(h, &p, past, e);
	if (rc > 0)
		pg_position_write(&p, out);
	if (rc < 0)
		pg_session_close(&h->side);
	pg_position_free(&p);
	return rc;
}
