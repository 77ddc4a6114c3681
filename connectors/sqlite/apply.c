#include "connectors/sqlite/apply.h"

#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/common/constraint/unique.h"
#include "connectors/sqlite/checkpoint.h"
#include "connectors/sqlite/key.h"
#include "connectors/sqlite/numbers.h"
#include "connectors/sqlite/reader.h"
#include "connectors/sqlite/unchecked.h"
#include "proto/definition.pb-c.h"

/* -- tables ---------------------------------------------------------------- */
static bool is_key_name(const struct applied *t, const char *name)
{
	for (uint32_t i = 0; i < t->n_key; i++) {
		if (strcasecmp(t->ct->side->columns[i], name) == 0)
			return true;
	}
	return false;
}

/* Is the column part of a unique index that is not the key's? */
static bool is_unique(const struct applied *t, const struct table *table,
		      const char *name)
{
	if (is_key_name(t, name))
		return false;
	for (size_t i = 0; i < table->n_indexes; i++) {
		const struct table_index *index = &table->indexes[i];

		for (size_t c = 0; c < index->n; c++) {
			const char *column = index->columns[c].name;

			if (column && strcasecmp(column, name) == 0)
				return true;
		}
	}
	return false;
}

static int open_field(const struct apply_handle *h, struct applied *t,
		      const struct table *table, uint32_t i, struct err *e)
{
	const Synod__Definition__Field *field = t->ct->table->fields[i];
	const char *name = t->ct->side->columns[i];
	const struct table_column *c = sqlite_table_column(table, name);
	const char *native = NULL;

	if (field->is_retired) {
		t->fields[i] = (struct types_field){.type = field->type};
		t->releases_to_null[i] = t->is_unique[i] = false;
		return 0;
	}
	if (!c || (c->is_generated && !h->is_application))
		return err_set_about(
			e, ERR_SCHEMA, t->ct->side->table, name,
			"table \"%.128s\": target column "
			"\"%.64s\" does not exist or is a generated column",
			t->ct->side->table, name);
	(void)sqlite_types_of_column(c, &native);
	const char *why =
		sqlite_types_refuse(native, field->type, field->native);
	if (why)
		return err_set_about(e, ERR_SCHEMA, t->ct->side->table, name,
				     "table \"%.128s\": column \"%.64s\": %s",
				     t->ct->side->table, name, why);
	t->fields[i] = sqlite_types_field(c, field->type, field->native,
					  field->is_key);
	t->fields[i].may_odd = t->ct->may_odd;
	t->is_unique[i] = is_unique(t, table, name);
	t->releases_to_null[i] = false;
	if (!t->is_unique[i] || !c->is_nullable)
		return 0;
	/* ON UPDATE CASCADE would pass a NULL on, and detach the children. */
	int64_t is_followed = 0;
	const int rc = sqlite_db_numberf(
		h->db, &is_followed, e,
		"SELECT 1 FROM sqlite_master m, "
		"temp.pragma_foreign_key_list(m.name) k WHERE m.type = 'table' "
		"AND m.sql LIKE '%%UPDATE%%CASCADE%%' "
		"AND k.[table] = {'%s'} COLLATE NOCASE "
		"AND k.[to] = {'%s'} COLLATE NOCASE LIMIT 1",
		table->name, name);

	t->releases_to_null[i] = !is_followed;
	return rc;
}

static int open_table(struct apply_handle *h, struct applied *t, struct err *e)
{
	struct table table;
	const Synod__Definition__Table *def = t->ct->table;
	int rc = sqlite_table_read(h->db, t->ct->side->table, &h->arena, &table,
				   e);

	if (rc == ERR_NOTFOUND)
		return err_set_about(
			e, ERR_SCHEMA, t->ct->side->table, NULL,
			"table \"%.128s\" no longer exists; re-create it in "
			"the target, or remove it from the sync",
			t->ct->side->table);
	if (rc)
		return rc;
	t->name = table.name;
	t->has_rowid = table.has_rowid;
	t->gives_numbers = sqlite_numbers_of(h->db, t->ct, &table, &t->numbers);
	t->n = (uint32_t)def->n_fields;
	t->fields = arena_alloc(&h->arena, t->n * sizeof(*t->fields));
	t->is_unique = arena_alloc(&h->arena, t->n * sizeof(bool));
	t->releases_to_null = arena_alloc(&h->arena, t->n * sizeof(bool));
	while (t->n_key < t->n && def->fields[t->n_key]->is_key)
		t->n_key++;
	for (uint32_t i = 0; rc == 0 && i < t->n; i++)
		rc = open_field(h, t, &table, i, e);
	if (rc == 0 && !t->ct->is_superseded &&
	    sqlite_key_check(t->ct, &table, NULL))
		rc = unique_is_missing(t->ct, e);
	return rc;
}

struct applied *sqlite_applied_table(struct apply_handle *h, uint32_t table_id)
{
	for (size_t i = 0; i < h->n_tables; i++) {
		if (h->tables[i].ct->table->id == table_id)
			return &h->tables[i];
	}
	return NULL;
}

static int set_applying(struct apply_handle *h, const char *tag, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_statement_of(
		h, "UPDATE \"_synod_state\" SET applying = ?1", &stmt, e);

	if (rc)
		return rc;
	(void)sqlite3_bind_text(stmt, 1, tag, -1, SQLITE_STATIC);
	return sqlite_db_step(h->db, stmt, e);
}

/* -- opening --------------------------------------------------------------- */
static int set_up_apply(struct apply_handle *h, uint64_t *applied_index,
			struct err *e)
{
	int rc = sqlite_db_begin(h->db, e);

	if (rc == 0 && !h->is_application)
		rc = sqlite_bookkeeping_create(h->db, e);
	if (rc == 0 && !h->is_application)
		rc = sqlite_checkpoint_take(h, applied_index, e);
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++)
		rc = open_table(h, &h->tables[i], e);
	/* The task asks for side effects before its first write. */
	if (rc == 0 && h->n_tables && h->setup_tables->is_two_way)
		rc = sqlite_plan_refresh_model(h, e);
	if (rc == 0)
		rc = sqlite_db_commit(h->db, e);
	if (rc)
		sqlite_db_rollback(h->db);
	return rc;
}

int sqlite_apply_open(const struct apply_setup *setup,
		      struct apply_handle **out, uint64_t *applied_index,
		      struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof(*h));
	uint64_t index = 0;
	size_t n_fields_max = 1;

	arena_init(&h->arena, 1024);
	arena_init(&h->row, 4096);
	arena_init(&h->model_arena, 4096);
	h->target = setup->target;
	h->task_id = setup->task_id;
	h->epoch = setup->epoch;
	h->may_mark = setup->may_mark;
	h->is_application = setup->is_application;
	h->n_tables = setup->n_tables;
	h->setup_tables = setup->tables;
	h->tables = mem_zero(setup->n_tables + 1, sizeof(*h->tables));
	for (size_t i = 0; i < setup->n_tables; i++) {
		h->tables[i].ct = &setup->tables[i];
		if (setup->tables[i].table->n_fields > n_fields_max)
			n_fields_max = setup->tables[i].table->n_fields;
	}
	h->keys = mem_zero(n_fields_max, sizeof(*h->keys));
	h->statements = map_new();
	sqlite_bookkeeping_name(&h->target, h->tag);
	int rc = sqlite_writer_join(&setup->target,
				    h->is_application ? DB_FOLLOW : DB_WRITE,
				    &h->seat, &h->db, e);
	if (rc == 0)
		rc = set_up_apply(h, &index, e);
	if (h->seat)
		(void)sqlite_writer_give(h->seat, rc);
	if (rc) {
		sqlite_apply_close(h);
		return rc;
	}
	*applied_index = index;
	*out = h;
	return 0;
}

void sqlite_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	if (h->seat) {
		sqlite_statement_clear(h);
		sqlite_writer_discard(h->seat, h->newer);
	}
	sqlite_writer_leave(h->seat);
	map_free(h->statements);
	arena_free(&h->arena);
	arena_free(&h->row);
	arena_free(&h->model_arena);
	free(h->tables);
	free(h->keys);
	free(h);
}

void sqlite_apply_interrupt(struct apply_handle *h)
{
	sqlite_writer_interrupt(h->seat);
}

/* -- writing --------------------------------------------------------------- */
/* The file has one writer, so the rows cannot change before the commit. */
static int check_guarded_rows(struct apply_handle *h,
			      const struct apply_group *g,
			      struct apply_rejects *rejects, struct err *e)
{
	struct expected_misses misses = {0};
	int rc = 0;

	for (size_t i = 0; i < g->n && rc == 0; i++)
		if (g->rows[i].expected)
			rc = sqlite_applied_expect(h, &g->rows[i], &misses, e);
	if (rc == 0 && expected_has_misses(&misses))
		return expected_reject(&misses, g, rejects, e);
	expected_clear(&misses);
	return rc;
}

/* Makes the transaction Synod's own, which no trigger captures. */
static int claim_group(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	int rc = sqlite_checkpoint_move(h, g, e);

	if (rc == 0)
		rc = sqlite_newer_find(h, g, rejects, e);
	if (rc == 0)
		rc = sqlite_watch_triggers(h, e);
	if (rc == 0 && h->model && h->capture.id &&
	    h->model_version != h->watched.version)
		rc = sqlite_plan_refresh_model(h, e);
	if (rc == 0)
		rc = check_guarded_rows(h, g, rejects, e);
	if (rc == 0)
		rc = sqlite_newer_mark(h, g, e);
	return rc ? rc : set_applying(h, h->tag, e);
}

/* Guarded triggers skip every write to a target, including an undo. Its tag
 * names no connection, so the rows are still captured. */
static int tag_undo(struct apply_handle *h, const char *tag, struct err *e)
{
	int64_t n = 0;

	if (!h->setup_tables->side->is_target)
		return 0;
	const int rc = sqlite_db_number(h->db,
					"SELECT count(*) FROM sqlite_schema "
					"WHERE name = '_synod_state'",
					0, &n, e);

	return rc || n == 0 ? rc : set_applying(h, tag, e);
}

static int begin_group(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	int rc = sqlite_db_begin(h->db, e);

	if (rc == 0)
		rc = h->is_application ? tag_undo(h, "undo", e)
				       : claim_group(h, g, rejects, e);
	if (rc == 0 && h->db->options.has_foreign_keys)
		rc = sqlite_db_exec(h->db, "PRAGMA defer_foreign_keys=ON", e);
	return rc;
}

/* A trigger may have ended the whole transaction, and the savepoint with it. */
static int write_undoable(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e)
{
	struct err why = {0};
	int rc = sqlite_db_exec(h->db, "SAVEPOINT piece", e);

	if (rc == 0)
		rc = sqlite_group_write(h, g, rejects, e);
	if (rc == 0)
		return sqlite_db_exec(h->db, "RELEASE piece", e);
	rejects->is_still_open =
		rc == ERR_DATA && rejects->n &&
		!sqlite_db_exec(h->db, "ROLLBACK TO piece; RELEASE piece",
				&why);
	return rc;
}

static int write_in_turn(struct apply_handle *h, const struct apply_group *g,
			 struct apply_rejects *rejects, struct err *e)
{
	int rc = 0;
	bool is_open = !sqlite3_get_autocommit(h->db->conn);

	CHECK(is_open || !g->has_begun);
	if (is_open && !g->has_begun) /* given up by the caller */
		sqlite_db_rollback(h->db);
	if (!g->has_begun)
		rc = begin_group(h, g, rejects, e);
	if (rc == 0 && h->is_unchecked)
		rc = sqlite_unchecked_note(h, g, e);
	if (rc == 0) {
		sqlite_applied_learn(h, g);
		rc = sqlite_numbers_pass(h, g, e);
	}
	if (rc == 0)
		rc = g->may_undo_call ? write_undoable(h, g, rejects, e)
				      : sqlite_group_write(h, g, rejects, e);
	if (rc ? rejects->is_still_open : g->goes_on) {
		if (!h->is_application) /* its transactions are short */
			sqlite_db_let_in(h->db);
		return rc;
	}
	if (rc == 0)
		rc = h->is_application ? tag_undo(h, "", e)
				       : set_applying(h, "", e);
	if (rc == 0)
		rc = sqlite_db_commit(h->db, e);
	if (rc)
		sqlite_db_rollback(h->db);
	return rc;
}

int sqlite_apply_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	*rejects = (struct apply_rejects){0};
	int rc = sqlite_writer_take(h->seat, 0, e);
	if (rc == 0)
		rc = sqlite_writer_give(h->seat,
					write_in_turn(h, g, rejects, e));
	if (rc || g->goes_on)
		return rc;
	/* Others are let in before the disk has it. */
	rc = sqlite_db_sync(h->db, e);
	/* What was written to a file that lost its name is lost. */
	if (rc == 0)
		rc = sqlite_db_check(h->db, e);
	return rc ? sqlite_writer_give(h->seat, rc) : 0;
}

int sqlite_apply_rollback(struct apply_handle *h, struct err *e)
{
	const int rc = sqlite_writer_take(h->seat, 0, e);

	if (rc)
		return rc;
	if (!sqlite3_get_autocommit(h->db->conn))
		sqlite_db_rollback(h->db);
	return sqlite_writer_give(h->seat, 0);
}

int sqlite_apply_open_reader(struct apply_handle *h,
			     const struct connector_table *table,
			     struct reader_handle **out, struct err *e)
{
	return sqlite_reader_open_on(h->db, h->seat, table, out, e);
}
