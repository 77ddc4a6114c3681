/* Is what is captured still what it was? Looked at when a capture opens, and
 * again whenever the schema of the file has changed. */
#include <stdio.h>
#include <strings.h>

#include "connectors/common/stream/dropped.h"
#include "connectors/common/table/lineage.h"
#include "connectors/common/table/origin.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/columns.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

static bool has_table(struct capture_handle *h, const char *name,
		      struct arena *arena)
{
	struct table table;

	return sqlite_table_read(&h->db, name, arena, &table, NULL) == 0;
}

/* A renamed table takes our triggers along. ERR_SCHEMA reports its new name. */
static int check_name(struct capture_handle *h, const struct connector_table *t,
		      struct arena *arena, struct err *e)
{
	const char *vacated = lineage_vacated_name(t->table, t->side);
	struct listed trigger = {0};
	char prefix[64];

	if (h->setup.level < LEVEL_COMPLETE_LOG)
		return 0;
	if (vacated && has_table(h, vacated, arena))
		return capture_report_rename(&h->setup, t, vacated, e);
	const int rc =
		sqlite_listing_read(&h->triggers.listing, &h->db, "trigger", e);

	(void)snprintf(prefix, sizeof prefix, "_synod_%lld_t%u_",
		       (long long)h->triggers.id, t->table->id);
	if (rc ||
	    !sqlite_listing_next(&h->triggers.listing, prefix, &trigger) ||
	    strcasecmp(trigger.table, t->side->table) == 0 ||
	    has_table(h, t->side->table, arena))
		return rc;
	return capture_report_rename(&h->setup, t, trigger.table, e);
}

int sqlite_verify_has_records(struct capture_handle *h,
			      const struct captured *t, struct err *e)
{
	int64_t has_any = 0;

	if (!t->is_dropped || h->setup.level < LEVEL_COMPLETE_LOG)
		return 0;
	const int rc = sqlite_db_numberf(
		&h->db, &has_any, e,
		"SELECT EXISTS (SELECT 1 FROM \"_synod_%lld_change\" "
		"WHERE seq > %lld AND tab = %u)",
		(long long)h->triggers.id, (long long)h->at.seq,
		t->ct.table->id);

	return rc ? rc : (int)has_any;
}

int sqlite_verify_open(struct capture_handle *h, struct captured *t,
		       int64_t *n_altered, struct err *e)
{
	enum triggers_state state = TRIGGERS_WHOLE;
	struct table table;
	int rc = check_name(h, &t->ct, &h->arena, e);

	if (rc == 0)
		rc = sqlite_captured_read(t, &h->db, &h->arena, &table, e);
	/* Only the position tells what is left to read. */
	if (t->is_dropped && h->setup.level >= LEVEL_COMPLETE_LOG) {
		sqlite_captured_assume(t, &h->arena);
		return 0;
	}
	if (rc == 0)
		rc = sqlite_triggers_look(&h->triggers, &t->ct, &table, &state,
					  e);
	if (t->has_wrong_records)
		state = TRIGGERS_LOST;
	/* Of another version: that one has altered so much. */
	if (rc == 0 && state == TRIGGERS_WHOLE)
		rc = sqlite_remade_look(h, t, &table, &t->is_remade, e);
	if (rc == 0 && state == TRIGGERS_OLDER)
		rc = sqlite_columns_erase_suspects(h, t, &h->arena, e);
	if (rc == 0 && (state == TRIGGERS_ABSENT || state == TRIGGERS_OLDER)) {
		rc = sqlite_triggers_install(&h->triggers, &t->ct, &table,
					     state == TRIGGERS_ABSENT, e);
		*n_altered += t->n_altered;
		t->n_altered = 0;
	}
	t->is_lost = rc == 0 && (state == TRIGGERS_LOST || t->is_remade);
	return rc; /* the start says what was lost */
}

/* An ALTER may have committed since the columns were checked. Only that check
 * reports it in a form that the definition can follow. */
static int read_checked(struct capture_handle *h, struct captured *t,
			struct arena *arena, struct table *table, struct err *e)
{
	const int rc = sqlite_captured_read(t, &h->db, arena, table, e);

	if (rc != ERR_SCHEMA)
		return rc;
	sqlite_listing_clear(&h->triggers.listing);
	const int checked = sqlite_columns_check(h, e);

	sqlite_listing_clear(&h->triggers.listing);
	return checked < 0 ? checked : rc;
}

/* In place of those that it has. */
static int install_triggers(struct capture_handle *h, const struct captured *t,
			    struct arena *arena, bool is_gap, struct err *e)
{
	struct captured now = {.ct = t->ct};
	struct table table;
	int64_t before = 0, behind = 0;
	int rc = sqlite_db_begin(&h->db, e);

	if (rc == 0)
		rc = sqlite_remade_count(h, &before, e);
	if (rc == 0)
		rc = read_checked(h, &now, arena, &table, e);
	if (rc == 0)
		rc = sqlite_columns_erase_suspects(h, t, arena, e);
	sqlite_listing_clear(&h->triggers.listing);
	if (rc == 0)
		rc = sqlite_triggers_install(&h->triggers, &t->ct, &table,
					     is_gap, e);
	if (rc == 0)
		rc = sqlite_remade_count(h, &behind, e);
	/* The opening has already counted those of a lost table. */
	const int64_t n = behind - before + (is_gap ? 0 : t->n_altered);

	if (rc == 0)
		rc = sqlite_remade_discount(h, n, e);
	if (rc == 0)
		rc = sqlite_db_commit(&h->db, e);
	sqlite_db_rollback(&h->db);
	if (rc)
		return rc;
	h->remade.n += n;
	h->remade.is_kept = false;
	return 0;
}

int sqlite_verify_repair(struct capture_handle *h, struct captured *t,
			 struct err *e)
{
	struct arena arena;

	arena_init(&arena, 4096);
	int rc = install_triggers(h, t, &arena, true, e);
	arena_free(&arena);
	if (rc)
		return rc;
	t->is_lost = t->is_remade = false;
	rc = sqlite_db_begin(&h->db, e);
	if (rc == 0)
		rc = sqlite_remade_store(h, e);
	if (rc == 0)
		rc = sqlite_db_commit(&h->db, e);
	sqlite_db_rollback(&h->db);
	return rc;
}

/* -- news ------------------------------------------------------------------ */
static bool is_planned(const Synod__Definition__Side *side, const char *name)
{
	for (size_t i = 0; i < side->n_columns; i++)
		if (strcasecmp(side->columns[i], name) == 0)
			return true;
	for (size_t i = 0; i < side->n_ignored; i++)
		if (strcasecmp(side->ignored[i], name) == 0)
			return true;
	return false;
}

/* A column that nobody planned for, or one whose declaration is another than it
 * was. */
static int look_for_news(const struct captured *t, const struct table *table,
			 struct err *e)
{
	for (size_t i = 0; i < table->n; i++)
		if (!is_planned(t->ct.side, table->columns[i].name))
			return err_about_news(
				e,
				sqlite_captured_changed(t, e, "new column",
							table->columns[i].name),
				t->ct.side->table, table->columns[i].name);
	for (uint32_t i = 0; i < t->n; i++) {
		const char *name = t->ct.side->columns[i];

		if (t->ct.table->fields[i]->is_retired || t->ct.is_width_free)
			continue;
		const struct table_column *c = sqlite_table_column(table, name);

		if (strcasecmp(c->declared, t->declared[i]) != 0)
			return sqlite_captured_changed(
				t, e, "changed type of column", name);
		if (origin_check_null(&t->ct, i,
				      c->is_nullable && c->key_place == 0,
				      c->preset, e))
			return ERR_SCHEMA;
	}
	return 0;
}

/* -- looking again --------------------------------------------------------- */
static int verify_table(struct capture_handle *h, struct captured *t,
			struct arena *arena, bool *is_older, struct err *e)
{
	enum triggers_state state = TRIGGERS_WHOLE;
	struct captured now = {.ct = t->ct};
	struct table table;
	int rc = sqlite_captured_read(&now, &h->db, arena, &table, e);

	t->is_dropped = now.is_dropped;
	if (t->is_dropped)
		rc = dropped_report(
			&t->ct, position_find(&h->at.tables, t->ct.table->id),
			e);
	for (uint32_t i = 0; rc == 0 && t->declared && i < t->n; i++) {
		if (now.fields[i].affinity != t->fields[i].affinity)
			rc = sqlite_captured_changed(t, e,
						     "changed type of column",
						     t->ct.side->columns[i]);
	}
	if (rc == 0 && t->ct.stops_at_news && !h->triggers.tracks_columns)
		rc = look_for_news(t, &table, e);
	if (rc == 0)
		rc = sqlite_triggers_look(&h->triggers, &t->ct, &table, &state,
					  e);
	t->is_remade = false;
	t->is_lost =
		rc == 0 && (state == TRIGGERS_LOST || state == TRIGGERS_ABSENT);
	if (t->is_lost)
		rc = err_set(e, ERR_GAP,
			     "table \"%.128s\": Synod's triggers are missing "
			     "(the table may have been re-created), so changes "
			     "were missed",
			     t->ct.side->table);
	if (rc == 0 && state == TRIGGERS_OLDER)
		*is_older = true;
	return rc;
}

/* Unique indexes came or went: the triggers follow. */
static int renew_triggers(struct capture_handle *h, struct captured *t,
			  struct arena *arena, struct err *e)
{
	sqlite_db_rollback(&h->db);
	int rc = install_triggers(h, t, arena, false, e);
	if (rc)
		return rc;
	h->is_renewed = true;
	return err_set(e, ERR_BUSY,
		       "the schema has changed; Synod renewed its triggers and "
		       "will retry");
}

int sqlite_verify_all(struct capture_handle *h, struct err *e)
{
	struct arena arena;
	int rc = sqlite_columns_check(h, e);

	if (rc > 0)
		rc = 0;
	arena_init(&arena, 4096);
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++) {
		bool is_older = false;

		rc = check_name(h, &h->tables[i].ct, &arena, e);
		if (rc == 0)
			rc = verify_table(h, &h->tables[i], &arena, &is_older,
					  e);
		/* It ends what was being read: the poll begins anew. */
		if (rc == 0 && is_older)
			rc = renew_triggers(h, &h->tables[i], &arena, e);
	}
	if (rc == 0 || rc == ERR_GAP) {
		int remade = sqlite_remade_find(h, &arena, rc ? NULL : e);

		rc = rc ? rc : remade;
	}
	sqlite_listing_clear(&h->triggers.listing);
	arena_free(&arena);
	return rc;
}
