/* Behind a gap. Two kinds:
 *
 * - The file goes on, and triggers of a table were gone for a while (it was
 *   created anew, or somebody dropped them), or the position is older than what
 *   we purged: what the file has is newer. Where only triggers were gone, the
 *   change table still has all of the others, and the position stays.
 * - The file is another one, or an older copy of it: what the other sides have
 *   is newer. Which of the two it is cannot be told, and need not be: neither
 *   holds what was read last. So the copy was made before that was written,
 *   and records of a later time were made behind the restore: they are told
 *   like any others.
 *
 * Before level 5, a table without a load is paused instead. */
#include "connectors/common/stream/resync.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/unchecked.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

static enum position_resync worse(enum position_resync a,
				  enum position_resync b)
{
	return a > b ? a : b;
}

static int refuse(const struct captured *t, struct err *e)
{
	return err_about(
		e,
		err_set(e, ERR_SCHEMA,
			"table \"%.128s\": changes were missed and cannot be "
			"recovered without an initial load; remove `load: "
			"none` from the sync, then resume the table",
			t->ct.side->table),
		t->ct.side->table, NULL);
}

/* One that was being loaded is loaded anew. Rows of it that went out before may
 * be gone since: it heals behind the load. */
static void leave_table(const struct position_table *old,
			enum position_resync why, struct position *p)
{
	struct position_table *new = position_find(&p->tables, old->id);
	bool was_begun = position_has_loaded(old) || old->key_len > 0;

	new->resync = was_begun ? worse(why, old->resync) : old->resync;
	if (position_has_loaded(old))
		return;
	new->n_loaded = 0;
	position_renew(new);
}

/* Were writes to this table missed, in a file that goes on? */
static int look(struct capture_handle *h, const struct captured *t,
		const struct position_table *old, enum position_resync *why,
		struct err *e)
{
	uint64_t generation = 0;
	int rc = sqlite_triggers_generation(&h->triggers, old->id, &generation,
					    e);

	if (rc == 0 && (t->is_lost || generation != old->triggers.generation))
		*why = sqlite_start_heal_of(h, t);
	return rc;
}

/* what: of all tables; POSITION_IN_SYNC: of each what became of its triggers.
 */
static int leave_tables(struct capture_handle *h, struct position *old,
			enum position_resync what, struct position *new,
			struct err *e)
{
	sqlite_start_successors(h, old);
	for (size_t i = 0; i < old->tables.n; i++) {
		const struct position_table *was = &old->tables.list[i];
		struct captured *t = sqlite_capture_table(h, was->id);
		enum position_resync why = what;
		int rc = 0;

		if (!t && !capture_is_paused(&h->setup, was->id))
			continue;
		struct position_table *p = position_add_copy(&new->tables, was);
		if (!t) { /* it heals in any case, when it comes back */
			p->resync = worse(what, was->resync);
			continue;
		}
		if (what == POSITION_IN_SYNC)
			rc = look(h, t, was, &why, e);
		if (rc)
			return rc;
		if (why == POSITION_IN_SYNC)
			continue;
		if (!sqlite_start_may_heal(h, t))
			return refuse(t, e);
		leave_table(was, why, new);
	}
	return 0;
}

static int leave(struct capture_handle *h, struct position *old,
		 struct position *new, bool *is_rewound, struct err *e)
{
	enum position_resync what = POSITION_IN_SYNC;
	bool is_older = false;
	int rc = sqlite_start_check(h, old, &is_older, e);

	if (rc == 0) {
		*new = *old;
		new->tables = (struct position_tables){0};
	} else if (rc == ERR_GAP) {
		what = is_older ? POSITION_RESTORING : POSITION_RESYNCING;
		/* Only from that level on does the ledger know that such
		 * changes may be made from old rows. */
		const bool tells = is_older && h->setup.level >= LEVEL_SITES;

		rc = sqlite_start_behind(h, tells ? old->at : INT64_MAX, new,
					 e);
		new->wants_echoes = true;
	}
	if (rc == 0 && what == POSITION_RESTORING &&
	    old->incarnation == (uint64_t)h->record.incarnation)
		rc = sqlite_unchecked_report(h, old, e);
	if (rc == 0)
		rc = leave_tables(h, old, what, new, e);
	*is_rewound = what == POSITION_RESTORING;
	return rc;
}

int sqlite_gap_leave(struct capture_handle *h, struct bytes position,
		     struct value_buf *out, bool *is_rewound, struct err *e)
{
	struct position old = {0}, new = {0};
	bool is = false;

	sqlite_db_call(&h->db, 0);
	h->is_started = false;
	int rc = sqlite_position_read(&old, position, e);
	if (rc == 0)
		rc = leave(h, &old, &new, &is, e);
	if (rc == 0) {
		sqlite_position_write(&new, out);
		*is_rewound = is;
	}
	sqlite_position_free(&old);
	sqlite_position_free(&new);
	return rc;
}

static void reload_parts(struct capture_handle *h, struct position *p)
{
	for (size_t i = 0; i < p->tables.n; i++) {
		struct position_table *at = &p->tables.list[i];
		const struct captured *t = sqlite_capture_table(h, at->id);

		if (!t || !t->ct.wants_load || !connector_has_parts(&t->ct))
			continue;
		at->state = POSITION_LOADING;
		at->n_loaded = 0;
		position_renew(at);
	}
}

/* The oldest record is the last one that was confirmed. */
static int take_over(struct capture_handle *h, struct position *old,
		     bool wants_past, struct position *new, struct err *e)
{
	bool is_older = false;
	int rc = sqlite_start_check(h, old, &is_older, e);

	if (rc && (rc != ERR_GAP || is_older))
		return rc;
	rc = sqlite_start_behind(h, wants_past ? 0 : INT64_MAX, new, e);
	new->wants_echoes = !wants_past;
	if (rc == 0)
		rc = leave_tables(h, old, POSITION_RESYNCING, new, e);
	reload_parts(h, new);
	return rc ? rc : wants_past;
}

int sqlite_gap_take_over(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e)
{
	struct position old = {0}, new = {0};

	sqlite_db_call(&h->db, 0);
	h->is_started = false;
	int rc = sqlite_position_read(&old, position, e);
	if (rc == 0)
		rc = take_over(h, &old, wants_past, &new, e);
	if (rc >= 0)
		sqlite_position_write(&new, out);
	sqlite_position_free(&old);
	sqlite_position_free(&new);
	return rc;
}

size_t sqlite_gap_healing(struct capture_handle *h, struct capture_healing *out,
			  size_t max)
{
	return resync_list_marked(&h->at.tables, &h->setup, out, max);
}

bool sqlite_gap_owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	struct position p = {0};

	if (position.len == 0 || sqlite_position_read(&p, position, NULL))
		return false;
	const bool owes = position_owes(&p.tables, table_id, load);
	sqlite_position_free(&p);
	return owes;
}

bool sqlite_gap_has_loaded(struct bytes position, uint32_t table_id)
{
	struct position p = {0};

	if (position.len == 0 || sqlite_position_read(&p, position, NULL))
		return false;
	const bool has_loaded =
		position_has_loaded(position_find(&p.tables, table_id));
	sqlite_position_free(&p);
	return has_loaded;
}

int sqlite_gap_echoes(struct capture_handle *h, struct change_writer *w,
		      struct err *e)
{
	struct sql s = {0};
	sqlite3_stmt *stmt = NULL;

	sqlite_sql_add(
		&s,
		"SELECT task, applied_index FROM \"_synod_checkpoint\" WHERE "
		"applied_index > 0 AND task %% 64 = %u AND cluster = {'%s'}",
		h->target.connection->id % TASK_LOW, h->target.cluster);
	int rc = sqlite_db_prepare(&h->db, s.text, &stmt, e);
	sql_free(&s);
	while (rc == 0 && (rc = sqlite_db_step(&h->db, stmt, e)) == 1) {
		change_echo(w, (uint32_t)sqlite3_column_int64(stmt, 0),
			    (uint64_t)sqlite3_column_int64(stmt, 1));
		rc = 0;
	}
	sqlite3_finalize(stmt);
	return rc;
}
