/* Where a capture goes on: is the file still the one of the position, and what
 * became of each table since? */

#include "base/advice.h"
#include "connectors/common/stream/dropped.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/replaced.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"

/* -- the file -------------------------------------------------------------- */
/* The time of a record; ERR_NOTFOUND. */
static int time_of(struct capture_handle *h, int64_t seq, int64_t *at,
		   struct err *e)
{
	struct sql s = {0};

	sql_add(&s, "SELECT at FROM \"_synod_%lld_change\" WHERE seq = %lld",
		(long long)h->record.id, (long long)seq);
	int rc = sqlite_db_number(&h->db, s.text, INT64_MIN, at, e);
	sql_free(&s);
	if (rc == 0 && *at == INT64_MIN)
		rc = err_set(e, ERR_NOTFOUND,
			     "%s: change record %lld does not exist in Synod's "
			     "change table, so the file may have been "
			     "replaced" ADVICE_RECURS,
			     h->db.options.path, (long long)seq);
	return rc;
}

int sqlite_start_behind(struct capture_handle *h, int64_t time,
			struct position *p, struct err *e)
{
	const long long id = (long long)h->record.id;
	int64_t seq = 0, at = 0;

	int rc = sqlite_db_numberf(
		&h->db, &seq, e,
		"SELECT coalesce((SELECT seq FROM \"_synod_%lld_change\" WHERE "
		"at <= %lld ORDER BY seq DESC LIMIT 1), (SELECT min(seq) FROM "
		"\"_synod_%lld_change\"))",
		id, (long long)time, id);
	if (rc == 0)
		rc = time_of(h, seq, &at, e);
	if (rc)
		return rc;
	*p = (struct position){.incarnation = (uint64_t)h->record.incarnation,
			       .seq = seq,
			       .until = seq,
			       .at = at};
	return 0;
}

int sqlite_start_has(struct capture_handle *h, int64_t seq, int64_t at,
		     bool *has, struct err *e)
{
	int64_t found = 0;
	int rc = time_of(h, seq, &found, e);

	if (rc && rc != ERR_NOTFOUND)
		return rc;
	*has = rc == 0 && found == at;
	return 0;
}

/* Did we delete this record ourselves? Then the file is what it was, and the
 * position is not. */
static int is_purged(struct capture_handle *h, int64_t seq, bool *is,
		     struct err *e)
{
	int64_t purged = 0;

	int rc = sqlite_db_numberf(
		&h->db, &purged, e,
		"SELECT purged FROM \"_synod_capture\" WHERE id = %lld",
		(long long)h->record.id);
	if (rc == 0)
		*is = purged >= seq;
	return rc;
}

int sqlite_start_check(struct capture_handle *h, const struct position *p,
		       bool *is_older, struct err *e)
{
	bool is_ours = false, is_there = false;

	*is_older = true;
	if (p->incarnation != (uint64_t)h->record.incarnation)
		return err_set(e, ERR_GAP,
			       "%s: capture was set up again, or this is a "
			       "different file",
			       h->db.options.path);
	int rc = sqlite_start_has(h, p->seq, p->at, &is_there, e);
	if (rc || is_there)
		return rc;
	rc = is_purged(h, p->seq, &is_ours, e);
	if (rc)
		return rc;
	*is_older = !is_ours;
	err_set(e, ERR_GAP, "%s: change %lld %s", h->db.options.path,
		(long long)p->seq,
		is_ours ? "was purged, so the changes after it are unknown"
			: "differs from the one that was captured; the file "
			  "was replaced by an older copy");
	return is_ours ? err_about_ahead(e, ERR_GAP) : ERR_GAP;
}

/* -- its tables ------------------------------------------------------------ */
void sqlite_start_successors(struct capture_handle *h, struct position *p)
{
	for (size_t i = 0; i < p->tables.n; i++) {
		struct position_table *t = &p->tables.list[i];

		if (sqlite_capture_table(h, t->id))
			continue;
		const uint32_t id = capture_current_id(&h->setup, t->id);

		if (id == t->id)
			continue;
		t->n_loaded = 0;
		position_renew(t);
		t->id = id;
	}
}

bool sqlite_start_may_heal(const struct capture_handle *h,
			   const struct captured *t)
{
	return t->ct.wants_load || h->setup.level >= LEVEL_COMPLETE_LOG;
}

static int fail_lost(const struct captured *t, struct err *e)
{
	if (t->is_remade)
		return sqlite_remade_fail(t, e);
	return err_set(e, ERR_GAP,
		       "table \"%.128s\": Synod's triggers were dropped, so "
		       "changes were missed",
		       t->ct.side->table);
}

/* One that was made anew is empty at first, and that its rows are missing there
 * says nothing: the other sides must not lose theirs for it. */
enum position_resync sqlite_start_heal_of(struct capture_handle *h,
					  const struct captured *t)
{
	struct sql s = {0};
	int64_t has_any = 1;

	if (!t->ct.is_two_way ||
	    !dropped_is_refilled(&h->setup, t->ct.table->id))
		return POSITION_RESYNCING;
	sqlite_sql_add(&s, "SELECT EXISTS (SELECT 1 FROM {%s})",
		       t->ct.side->table);
	(void)sqlite_db_number(&h->db, s.text, 1, &has_any, NULL);
	sql_free(&s);
	return has_any ? POSITION_RESYNCING : POSITION_RESTORING;
}

/* A table that is new, or whose rows are wanted once more, begins anew. One
 * whose triggers were gone since has a gap, unless it heals already; one that
 * has more fields than before heals, too, when nothing stopped in front of the
 * new column: what was written to it before our triggers knew it was not
 * recorded, and a load would call each row that differs for it a conflict. */
static int merge_table(struct capture_handle *h, struct captured *t,
		       const struct position_table *old,
		       struct position_table *new, struct err *e)
{
	/* Of whose rows nothing went out, nothing was missed. */
	bool is_known = old && (position_has_loaded(old) || old->key_len > 0);
	int rc = 0;

	if (t->is_dropped && !dropped_can_drain(&t->ct, old))
		return dropped_report(&t->ct, NULL, e);
	if (t->is_lost && is_known && old->resync == POSITION_IN_SYNC)
		return fail_lost(t, e);
	if (t->is_lost)
		rc = sqlite_verify_repair(h, t, e);
	if (rc == 0)
		rc = sqlite_triggers_generation(&h->triggers, t->ct.table->id,
						&new->triggers.generation, e);
	if (rc)
		return rc;
	new->triggers.n_fields = t->n;
	new->load = resend_stamp(t->ct.side);
	new->state = t->ct.wants_load ? POSITION_LOADING : POSITION_LOADED;
	if (old && sqlite_start_may_heal(h, t)) {
		new->resync = old->resync;
		new->n_steps = old->n_steps;
		new->triggers.row = old->triggers.row;
		new->triggers.digest = old->triggers.digest;
		new->copied_at = old->copied_at;
		new->is_incomplete = old->is_incomplete;
	}
	if (!old && connector_is_put_back(&t->ct))
		new->state = POSITION_LOADED;
	else if (!old && t->ct.wants_load &&
		 resend_since(0, t->ct.side) == RESEND_COMPARISON)
		new->resync = POSITION_RESYNCING; /* behind its load */
	if (!is_known)
		return 0;
	if (new->resync == POSITION_RESYNCING &&
	    old->triggers.generation != new->triggers.generation)
		new->resync = sqlite_start_heal_of(h, t);
	if (old->triggers.generation != new->triggers.generation &&
	    old->resync == POSITION_IN_SYNC)
		return fail_lost(t, e);
	bool is_compared =
		resend_since(old->load, t->ct.side) == RESEND_COMPARISON;
	if (is_compared && position_has_loaded(old) && t->ct.wants_load &&
	    new->resync == POSITION_IN_SYNC)
		new->resync = POSITION_RESYNCING;
	/* Rows that are wanted once more are told by the heal of one that
	 * heals. */
	if (old->load != new->load &&
	    !(position_has_loaded(old) && new->resync != POSITION_IN_SYNC))
		return 0;
	new->state = old->state;
	new->n_loaded = old->n_loaded;
	position_reach(new, (struct bytes){old->key, old->key_len});
	if (old->triggers.n_fields < t->n && t->ct.wants_load &&
	    !t->ct.stops_at_news && new->resync == POSITION_IN_SYNC)
		new->resync = POSITION_RESYNCING;
	return 0;
}

/* What a table misses while it is paused is found when it comes back. A load
 * that was under way, or was about to be, begins anew in front of that: changes
 * were told, and came from the others, before it. */
static void rest_tables(struct capture_handle *h, struct position *merged)
{
	for (size_t i = 0; i < h->at.tables.n; i++) {
		const struct position_table *old = &h->at.tables.list[i];

		if (sqlite_capture_table(h, old->id) ||
		    !capture_is_paused(&h->setup, old->id))
			continue;
		struct position_table *new =
			position_add_copy(&merged->tables, old);
		position_renew(new);
		new->n_loaded = 0;
		sqlite_replaced_check_paused(h, new);
		if (new->resync == POSITION_IN_SYNC)
			new->resync = POSITION_RESYNCING;
	}
}

static int merge_tables(struct capture_handle *h, struct err *e)
{
	struct position merged = h->at;

	sqlite_start_successors(h, &h->at);
	int rc = sqlite_replaced_classify(h, e);

	merged.tables = (struct position_tables){0};
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++) {
		struct captured *t = &h->tables[i];
		uint32_t id = t->ct.table->id;
		struct position_table *new =
			position_add(&merged.tables, id, POSITION_LOADING);

		rc = merge_table(h, t, position_find(&h->at.tables, id), new,
				 e);
		if (rc == 0 && !position_has_loaded(new))
			t->n_estimated =
				sqlite_captured_count(t, &h->db, false);
	}
	if (rc) {
		sqlite_position_free(&merged);
		return rc;
	}
	rest_tables(h, &merged);
	sqlite_position_free(&h->at);
	h->at = merged;
	return 0;
}

static int take_position(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	bool is_older = false;

	if (position.len == 0)
		return sqlite_start_behind(h, INT64_MAX, &h->at, e);
	int rc = sqlite_position_read(&h->at, position, e);
	return rc ? rc : sqlite_start_check(h, &h->at, &is_older, e);
}

/* A newer owner has purged where an older one stands, and has set up what it
 * needs: that is no gap. Asked behind the look, as he may have come meanwhile.
 */
static int fail_gap(struct capture_handle *h, struct err *e)
{
	struct bookkeeping_capture now;

	if (sqlite_bookkeeping_find(&h->db, &h->target, &now, NULL) == 0 &&
	    now.epoch > h->epoch)
		return err_set(e, ERR_FENCED,
			       "a newer owner of the task is capturing "
			       "%s" ADVICE_FENCED,
			       h->db.options.path);
	return ERR_GAP;
}

int sqlite_capture_start(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	struct value_buf now = {0};

	sqlite_db_call(&h->db, 0);
	sqlite_position_free(&h->at);
	loader_reset(&h->loader);
	sqlite_lookup_clear(h);
	sqlite_keyless_clear(&h->keyless);
	h->is_started = false;
	h->schema_version = -1;
	int rc = take_position(h, position, e);
	if (rc == 0)
		rc = merge_tables(h, e);
	if (rc)
		return rc == ERR_GAP ? fail_gap(h, e) : rc;
	sqlite_position_write(&h->at, &now);
	h->must_tell =
		bytes_compare((struct bytes){now.data, now.len}, position) != 0;
	value_buf_free(&now);
	h->is_started = true;
	return 0;
}
