/* Writes a group as the planner merges it (connectors/common/planner/plan.h). A
 * statement costs no round trip here, so a plan helps only if it has fewer rows
 * than the group. */
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/planner/plan.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/foreign.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { PLAN_ROWS_MIN = 16 };

/* -- the model ------------------------------------------------------------- */
static bool is_binary(const struct table_index *index)
{
	for (size_t i = 0; i < index->n; i++)
		if (strcasecmp(index->columns[i].collation, "BINARY") != 0)
			return false;
	return true;
}

/* An expression or a predicate may depend on any column. */
static void add_index(const struct table *table, const struct table_index *from,
		      struct foreign_key *index)
{
	index->is_collated = !is_binary(from);
	if (from->is_partial || from->n > ROW_DEPS_COLUMNS)
		return;
	for (size_t i = 0; i < from->n; i++) {
		const char *name = from->columns[i].name;
		const struct table_column *c =
			name ? sqlite_table_column(table, name) : NULL;

		if (!c || c->is_generated)
			return;
		index->columns[i] = c->name;
	}
	index->n = from->n;
}

/* Other affinities convert values, and texts can have a collation. */
static bool is_stored_as(const struct connector_table *t,
			 const struct table *table, size_t i,
			 enum affinity affinity)
{
	const Synod__Definition__Field *f = t->table->fields[i];
	const struct table_column *c =
		sqlite_table_column(table, t->side->columns[i]);

	return c && c->affinity == affinity && !f->is_lossy &&
	       f->type ==
		       (affinity == AFFINITY_TEXT ? VALUE_TEXT : VALUE_INT64);
}

static int read_table(struct apply_handle *h, struct model_facts *facts,
		      struct foreign_keys *keys, struct err *e)
{
	const struct foreign_spec spec = {h->db, h->setup_tables, h->n_tables};
	const struct connector_table *t = facts->table;
	bool *is_exact =
		arena_zero(&h->model_arena, t->table->n_fields, sizeof(bool));
	bool has_collation = false;
	struct table table;

	/* Such a table keeps log order, and writing its rows reports the cause.
	 */
	facts->is_exact = is_exact;
	facts->has_triggers =
		sqlite_table_read(h->db, t->side->table, keys->arena, &table,
				  &(struct err){0}) != 0;
	if (facts->has_triggers)
		return 0;
	for (size_t i = 0; i < table.n_indexes; i++) {
		struct foreign_key *index = foreign_keys_add(keys);

		index->child = t;
		add_index(&table, &table.indexes[i], index);
		has_collation |= index->is_collated;
	}
	facts->has_exact_key = !keyless_is(t->table);
	for (size_t i = 0; i < t->table->n_fields; i++) {
		is_exact[i] = is_stored_as(t, &table, i, AFFINITY_INTEGER);
		if (t->table->fields[i]->is_key && !is_exact[i])
			facts->has_exact_key &=
				!has_collation &&
				is_stored_as(t, &table, i, AFFINITY_TEXT);
	}
	return sqlite_foreign_read(&spec, t, keys, e);
}

static int read_triggers(struct apply_handle *h, struct model_facts *facts,
			 struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(
		h->db,
		"SELECT DISTINCT tbl_name FROM sqlite_schema "
		"WHERE type = 'trigger' AND name NOT LIKE '\\_synod\\_%' ESCAPE '\\'",
		&stmt, e);

	if (rc)
		return rc;
	while ((rc = sqlite_db_step(h->db, stmt, e)) == 1) {
		const char *name = (const char *)sqlite3_column_text(stmt, 0);

		for (size_t i = 0; name && i < h->n_tables; i++)
			facts[i].has_triggers |=
				strcasecmp(facts[i].table->side->table, name) ==
				0;
	}
	sqlite3_finalize(stmt);
	return rc;
}

struct children {
	struct apply_handle *h;
	struct foreign_keys *keys;
};

/* Adds the foreign keys of tables that the task does not write. */
static void take_child(void *ctx, const char *child, const char *parent,
		       bool has_action)
{
	const struct children *x = ctx;
	const struct connector_table *tables = x->h->setup_tables;
	const struct connector_table *own =
		foreign_keys_table(tables, x->h->n_tables, parent);

	if (own && !foreign_keys_table(tables, x->h->n_tables, child))
		*foreign_keys_add(x->keys) = (struct foreign_key){
			.parent = own,
			.parent_name = own->side->table,
			.on_delete = has_action ? FOREIGN_KEY_CASCADE
						: FOREIGN_KEY_NO_ACTION};
}

static int read_model(struct apply_handle *h, struct err *e)
{
	struct arena scratch;
	struct foreign_keys keys = {.arena = &scratch};
	struct children children = {h, &keys};
	int rc = 0;

	arena_init(&scratch, (size_t)16 << 10);
	struct model_facts *facts =
		arena_zero(&scratch, h->n_tables, sizeof *facts);

	h->model = NULL;
	arena_clear(&h->model_arena);
	for (size_t i = 0; i < h->n_tables && rc == 0; i++) {
		facts[i].table = &h->setup_tables[i];
		rc = read_table(h, &facts[i], &keys, e);
	}
	if (rc == 0)
		rc = read_triggers(h, facts, e);
	if (rc == 0)
		rc = sqlite_foreign_referrers(
			h->db, &(struct apply_referrers){&children, take_child},
			e);
	if (rc == 0)
		h->model =
			model_build(facts, h->n_tables, &keys, &h->model_arena);
	arena_free(&scratch);
	return rc;
}

int sqlite_plan_refresh_model(struct apply_handle *h, struct err *e)
{
	int64_t version = 0;
	const int rc = sqlite_db_number(h->db, "PRAGMA schema_version", 0,
					&version, e);

	if (rc || (h->model && version == h->model_version))
		return rc;
	h->model_version = version;
	return read_model(h, e);
}

enum apply_side_effects sqlite_plan_side_effects(const struct apply_handle *h,
						 uint32_t table_id)
{
	return model_side_effects(h->model, table_id);
}

/* -- writing --------------------------------------------------------------- */
/* 1: all rows are written; 0: one was rejected. */
static int write_rows(struct apply_handle *h, const struct plan *plan,
		      struct err *e)
{
	enum applied_fate fate = APPLIED_DONE;
	int rc = 0;

	for (size_t i = 0; i < plan->n_rows && !rc && fate == APPLIED_DONE;
	     i++) {
		struct apply_reject why = {0};

		rc = sqlite_applied_row(h, plan->rows[i], &fate, &why, e);
		value_buf_free(&why.existing);
	}
	return rc ? rc : fate == APPLIED_DONE;
}

static int try_plan(struct apply_handle *h, const struct apply_group *g,
		    const struct plan *plan, struct err *e)
{
	int rc = sqlite_db_exec(h->db, "SAVEPOINT \"plan\"", e);

	if (rc == 0)
		rc = write_rows(h, plan, e);
	if (rc < 0)
		return rc;
	const bool is_written =
		rc > 0 && (g->goes_on || sqlite_group_is_clean(h));

	/* A trigger has ended the transaction, and may do so again. */
	if (sqlite3_get_autocommit(h->db->conn)) {
		h->avoids_plans = true;
		return err_set(
			e, ERR_BUSY,
			"a trigger rolled back the transaction" ADVICE_RETRY);
	}
	rc = sqlite_db_exec(h->db,
			    is_written
				    ? "RELEASE \"plan\""
				    : "ROLLBACK TO \"plan\"; RELEASE \"plan\"",
			    e);
	if (rc)
		return rc;
	return is_written ? PLAN_WRITTEN : PLAN_FAILED;
}

int sqlite_plan_write(struct apply_handle *h, const struct apply_group *g,
		      struct err *e)
{
	if (g->n < PLAN_ROWS_MIN || g->is_checked || h->avoids_plans ||
	    g->rows[0].change.op == CHANGE_READ)
		return 0;
	int rc = sqlite_plan_refresh_model(h, e);

	if (rc)
		return rc;
	const struct plan_request request = {.model = h->model,
					     .rows = g->rows,
					     .n = g->n,
					     .mode = DEPENDENCIES_MERGE};
	struct arena arena;
	struct plan plan;

	arena_init(&arena, (size_t)64 << 10);
	rc = plan_make(&request, &arena, &plan, e);
	if (rc == 0 && plan.n_rows < g->n && !plan.has_triggers)
		rc = try_plan(h, g, &plan, e);
	arena_free(&arena);
	return rc;
}
