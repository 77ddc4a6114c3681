/* Remembers the writes that may have replaced an application's uncaptured
 * write. The application's record in the change table normally turns that into
 * a conflict. If the record is deleted before it is captured, the write is
 * lost, and this is the only trace of it.
 *
 * For each table, _synod_N_unchecked has the newest record that was uncaptured
 * at such a write. A row is obsolete once the capture has passed that record.
 */
#include "connectors/sqlite/unchecked.h"

#include <stdlib.h>

#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/triggers_text.h"
#include "proto/definition.pb-c.h"

/* The file has one writer, so a guard is exact even for a missing row. */
static bool is_unchecked(const struct apply_row *row)
{
	return row->table->is_two_way && row->table->side->is_source &&
	       !row->expected && row->change.op != CHANGE_READ &&
	       row->change.op != CHANGE_ABSENT;
}

static int store_unchecked(struct apply_handle *h, uint32_t table_id,
			   int64_t seq, struct err *e)
{
	const long long id = (long long)h->capture.id;

	return sqlite_db_execf(
		h->db, e,
		"CREATE TABLE IF NOT EXISTS \"_synod_%lld_unchecked\"("
		"tab INTEGER PRIMARY KEY, seq INTEGER NOT NULL, at INTEGER NOT NULL);"
		"INSERT OR REPLACE INTO \"_synod_%lld_unchecked\" "
		"SELECT %u, seq, at FROM \"_synod_%lld_change\" WHERE seq = %lld",
		id, id, table_id, id, (long long)seq);
}

static int find_uncaptured(struct apply_handle *h, int64_t *seq, struct err *e)
{
	return sqlite_db_numberf(
		h->db, seq, e,
		"SELECT seq FROM \"_synod_%lld_change\" WHERE seq > %lld AND "
		"op %% %d NOT IN (%d, %d) ORDER BY seq DESC LIMIT 1",
		(long long)h->capture.id, (long long)h->known, TRIGGERS_OPS,
		TRIGGERS_ECHO, TRIGGERS_MARK);
}

int sqlite_unchecked_note(struct apply_handle *h, const struct apply_group *g,
			  struct err *e)
{
	int64_t seq = 0;
	int rc = g->n ? find_uncaptured(h, &seq, e) : 0;

	if (rc || seq == 0)
		return rc;
	bool *is_stored = mem_zero(h->n_tables, sizeof *is_stored);

	for (size_t i = 0; i < g->n && rc == 0; i++) {
		const uint32_t id = g->rows[i].change.table_id;
		const struct applied *t = sqlite_applied_table(h, id);

		if (!t || is_stored[t - h->tables] ||
		    !is_unchecked(&g->rows[i]))
			continue;
		is_stored[t - h->tables] = true;
		rc = store_unchecked(h, id, seq, e);
	}
	free(is_stored);
	return rc;
}

/* An emptied change table issues its numbers again, so the time counts too. */
int sqlite_unchecked_report(struct capture_handle *h,
			    const struct position *lost, struct err *e)
{
	const long long id = (long long)h->record.id;
	int64_t exists = 0, table_id = 0;
	int rc = sqlite_db_numberf(&h->db, &exists, e,
				   "SELECT count(*) FROM sqlite_schema "
				   "WHERE name = '_synod_%lld_unchecked'",
				   id);

	while (rc == 0 && exists) {
		rc = sqlite_db_numberf(
			&h->db, &table_id, e,
			"SELECT coalesce(min(tab), 0) FROM \"_synod_%lld_unchecked\" "
			"WHERE tab > %lld AND seq > %lld AND at >= %lld",
			id, (long long)table_id, (long long)lost->seq,
			(long long)lost->at);
		if (rc || table_id == 0)
			break;
		capture_report_loss(
			&h->setup,
			capture_current_id(&h->setup, (uint32_t)table_id),
			"writes may be missing after a gap in capture, "
			"because Synod applied changes to the SQLite file before capture had caught up");
	}
	return rc;
}
