/* DuckDB as a target. The file is open for one transaction at a time, which
 * begins by moving the checkpoint: that fences an older owner. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/advice.h"
#include "connectors/duckdb/duckdb.h"
#include "connectors/interface/row_deps.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

enum {
	/* Beyond: they are merged, within the transaction. */
	STAGED_BYTES_MAX = 16 << 20,
	CELL_BYTES = 64, /* what a value costs while it is merged */
	ARENA_BYTES = 16384
};

struct apply_handle {
	struct duck duck;
	struct warehouse_options settings;
	const char *own[TRACKING__N];
	struct connector_target target;
	uint32_t task_id;
	uint64_t epoch;
	struct arena arena, row_arena;
	const struct connector_table *first;
	struct mirror *mirrors;
	size_t n_mirrors;
	size_t n_staged_bytes;
};

/* Such a table belongs to the old job, so it is not created or altered, except
 * by a transaction that has rows from before the switch. */
static bool is_switched_off(const struct mirror *m)
{
	return flag_is_table_off(m->table.of->table);
}

static void leave_file(struct apply_handle *h)
{
	struct stat s;

	for (size_t i = 0; i < h->n_mirrors; i++) {
		mirror_leave(&h->mirrors[i]);
		h->mirrors[i].is_unshaped = is_switched_off(&h->mirrors[i]);
	}
	duck_close(&h->duck);
	if (stat(h->duck.path, &s) == 0)
		meter_set(h->target.meters, METER_FILE_SIZE,
			  (uint64_t)s.st_size);
	h->n_staged_bytes = 0;
}

static int about_table(const struct mirror *m, int rc, struct err *e)
{
	if (rc != ERR_SCHEMA)
		return rc;
	err_wrap(e, m->table.of->side->table);
	return err_about(e, rc, m->table.of->side->table, NULL);
}

/* -- what we keep in the file ---------------------------------------------- */
static void add_is_ours(struct duck *d, const char *cluster, uint32_t task_id)
{
	duck_add(d, " WHERE cluster = {'%s'} AND task = %u", cluster, task_id);
}

static void add_begin(struct duck *d)
{
	duck_add(
		d,
		"BEGIN; CREATE SCHEMA IF NOT EXISTS {%s}._synod;"
		"CREATE TABLE IF NOT EXISTS {%s}._synod.checkpoints ("
		"cluster VARCHAR, task UINTEGER, epoch UBIGINT, applied UBIGINT);"
		"CREATE TABLE IF NOT EXISTS {%s}._synod.tables ("
		"cluster VARCHAR, task UINTEGER, id UINTEGER);",
		d->catalog, d->catalog, d->catalog);
}

static void add_forget(struct duck *d, const char *cluster, uint32_t task_id)
{
	duck_add(d, "DELETE FROM {%s}._synod.checkpoints", d->catalog);
	add_is_ours(d, cluster, task_id);
	duck_add(d, "; DELETE FROM {%s}._synod.tables", d->catalog);
	add_is_ours(d, cluster, task_id);
}

int mart_forget(const struct connector_target *t, uint32_t task_id,
		struct err *e)
{
	const struct option_source o = mart_options(t);
	struct duck d;
	int rc = duck_init(&d, &o, e);

	if (rc == 0 && access(d.path, F_OK) == 0 &&
	    (rc = duck_open(&d, DUCK_HELD_MS, e)) == 0) {
		add_begin(&d);
		add_forget(&d, t->cluster, task_id);
		duck_add(&d, "; COMMIT");
		rc = duck_run(&d, NULL, e);
	}
	duck_clear(&d);
	return rc;
}

static uint64_t number_in(const struct duck_rows *rows, size_t cell)
{
	return rows->n ? strtoull(rows->cells[cell], NULL, 10) : 0;
}

static int was_fenced(const struct apply_handle *h, struct err *e)
{
	return err_set(
		e, ERR_FENCED,
		"a newer owner of the task is writing to %.300s" ADVICE_FENCED,
		h->duck.path);
}

/* -- taking over ----------------------------------------------------------- */
static int shape_tables(struct apply_handle *h, struct err *e)
{
	struct duck_rows known = {.arena = &h->arena};
	struct duck *d = &h->duck;

	duck_add(d, "SELECT id FROM {%s}._synod.tables", d->catalog);
	add_is_ours(d, h->target.cluster, h->task_id);
	int rc = duck_run(d, &known, e);

	for (size_t i = 0; rc == 0 && i < h->n_mirrors; i++) {
		struct mirror *m = &h->mirrors[i];
		bool is_known = false;

		if (is_switched_off(m)) {
			(void)mirror_learn(m, &h->arena, &(struct err){0});
			continue;
		}
		for (size_t j = 0; j < known.n; j++)
			is_known |=
				number_in(&known, j) == m->table.of->table->id;
		/* A missing history table is begun again. */
		is_known &= m->table.of->table->id < TRACKING_FIRST_ID;
		arena_clear(&h->row_arena);
		rc = about_table(m, mirror_shape(m, is_known, &h->row_arena, e),
				 e);
	}
	return rc;
}

static int take_over(struct apply_handle *h, uint64_t known_index,
		     uint64_t *applied_index, struct err *e)
{
	struct duck_rows row = {.arena = &h->arena};
	struct duck *d = &h->duck;
	int rc;

	if (known_index && access(d->path, F_OK))
		return warehouse_is_elsewhere(d->path, e);
	if ((rc = duck_open(d, DUCK_HELD_MS, e)))
		return rc;
	add_begin(d);
	duck_add(d, "SELECT epoch, applied FROM {%s}._synod.checkpoints",
		 d->catalog);
	add_is_ours(d, h->target.cluster, h->task_id);
	if ((rc = duck_run(d, &row, e)))
		return rc;
	const uint64_t applied = number_in(&row, 1);

	if (number_in(&row, 0) > h->epoch)
		return was_fenced(h, e);
	/* One that is only older is a backup, and gets the rest again. */
	if (known_index && applied == 0)
		return warehouse_is_elsewhere(d->path, e);
	if ((rc = shape_tables(h, e)))
		return rc;
	add_forget(d, h->target.cluster, h->task_id);
	duck_add(d,
		 "; INSERT INTO {%s}._synod.checkpoints VALUES ({'%s'}, %u, "
		 "%" PRIu64 ", %" PRIu64 ");",
		 d->catalog, h->target.cluster, h->task_id, h->epoch, applied);
	for (size_t i = 0; i < h->n_mirrors; i++)
		if (!is_switched_off(&h->mirrors[i]))
			duck_add(d,
				 "INSERT INTO {%s}._synod.tables VALUES "
				 "({'%s'}, %u, "
				 "%u);",
				 d->catalog, h->target.cluster, h->task_id,
				 h->mirrors[i].table.of->table->id);
	duck_add(d, "COMMIT");
	if ((rc = duck_run(d, NULL, e)) == 0)
		*applied_index = applied;
	return rc;
}

static void plan_tables(struct apply_handle *h, const struct apply_setup *setup)
{
	h->first = setup->tables;
	h->n_mirrors = setup->n_tables;
	h->mirrors = arena_zero(&h->arena, h->n_mirrors, sizeof *h->mirrors);
	for (size_t i = 0; i < h->n_mirrors; i++) {
		struct mirror *m = &h->mirrors[i];

		m->duck = &h->duck;
		m->own = mart_own_of(&setup->tables[i], h->own);
		m->table = warehouse_table_of(&setup->tables[i], &h->settings,
					      &h->arena);
		snprintf(m->stage, sizeof m->stage, "stage%zu", i);
	}
}

int mart_open(const struct apply_setup *setup, struct apply_handle **out,
	      uint64_t *applied_index, struct err *e)
{
	const struct option_source o = mart_options(&setup->target);
	struct apply_handle *h = mem_zero(1, sizeof *h);
	int rc = duck_init(&h->duck, &o, e);

	arena_init(&h->arena, ARENA_BYTES);
	arena_init(&h->row_arena, ARENA_BYTES);
	h->target = setup->target;
	h->task_id = setup->task_id;
	h->epoch = setup->epoch;
	mart_own(&o, h->own);
	if (rc == 0)
		rc = warehouse_read_options(&o, &h->settings, e);
	if (rc == 0) {
		plan_tables(h, setup);
		rc = take_over(h, setup->known_index, applied_index, e);
	}
	leave_file(h);
	if (rc)
		mart_close(h);
	else
		*out = h;
	return rc;
}

/* -- transactions ---------------------------------------------------------- */
static int begin(struct apply_handle *h, const struct apply_group *g,
		 struct err *e)
{
	struct duck_rows moved = {.arena = &h->row_arena};
	struct duck *d = &h->duck;
	int rc;

	leave_file(h);
	if (access(d->path, F_OK))
		return warehouse_is_elsewhere(d->path, e);
	if ((rc = duck_open(d, DUCK_HELD_MS, e)))
		return rc;
	duck_add(d,
		 "BEGIN; UPDATE {%s}._synod.checkpoints SET applied = %" PRIu64,
		 d->catalog, g->to_index);
	add_is_ours(d, h->target.cluster, h->task_id);
	duck_add(d, " AND epoch = %" PRIu64 " AND applied = %" PRIu64, h->epoch,
		 g->from_index);
	rc = duck_run(d, &moved, e);
	/* It may be a backup, too, that was put back: the next open tells. */
	if (rc == ERR_SCHEMA || (rc == 0 && number_in(&moved, 0) != 1))
		return err_set(
			e, ERR_BUSY,
			"%.300s was modified or replaced since this task last wrote to it; "
			"Synod reopens it and resumes from its checkpoint, so no action is needed",
			d->path);
	return rc;
}

static int merge_all(struct apply_handle *h, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < h->n_mirrors; i++)
		rc = about_table(&h->mirrors[i],
				 mirror_merge(&h->mirrors[i], e), e);
	h->n_staged_bytes = 0;
	return rc;
}

/* A table may stand in the log in several forms, whose rows keep their order.
 */
static int merge_twins(struct apply_handle *h, const struct mirror *of,
		       struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < h->n_mirrors; i++) {
		struct mirror *m = &h->mirrors[i];

		if (m != of && m->n_staged && mirror_is_twin(m, of))
			rc = about_table(m, mirror_merge(m, e), e);
	}
	return rc;
}

static int stage_row(struct apply_handle *h, const struct apply_row *row,
		     bool is_trial, struct err *e)
{
	struct mirror *m = &h->mirrors[row->table - h->first];
	int rc = 0;

	arena_clear(&h->row_arena);
	if (is_trial)
		return mirror_stage(m, row, true, &h->row_arena, e);
	if (m->is_unshaped)
		rc = about_table(m, mirror_shape(m, false, &h->row_arena, e),
				 e);
	m->is_unshaped = false;
	if (rc == 0 && m->n_staged == 0)
		rc = merge_twins(h, m, e);
	if (rc == 0)
		rc = about_table(
			m, mirror_stage(m, row, false, &h->row_arena, e), e);
	for (size_t i = 0; i < row->change.n_values; i++)
		h->n_staged_bytes += value_size(&row->values[i]);
	h->n_staged_bytes += m->table.n * CELL_BYTES;
	/* The other half of a change of the key may need the row. */
	if (rc || h->n_staged_bytes < STAGED_BYTES_MAX ||
	    (row->change.op == CHANGE_DELETE && row->change.is_key_changed))
		return rc;
	return merge_all(h, e);
}

int mart_write(struct apply_handle *h, const struct apply_group *g,
	       struct apply_rejects *rejects, struct err *e)
{
	int rc = 0;

	/* First, so that the file is not opened in vain. */
	for (size_t i = 0; i < g->n; i++)
		if (stage_row(h, &g->rows[i], true, e))
			warehouse_reject(rejects, i, e);
	if (rejects->n)
		rc = err_set(e, ERR_DATA, "%s", rejects->list[0].text);
	else if (!g->has_begun)
		rc = begin(h, g, e);
	for (size_t i = 0; rc == 0 && i < g->n; i++)
		rc = stage_row(h, &g->rows[i], false, e);
	if (rc == 0 && g->goes_on)
		return 0;
	if (rc == 0 && (rc = merge_all(h, e)) == 0) {
		duck_add(&h->duck, "COMMIT");
		rc = duck_run(&h->duck, NULL, e);
	}
	leave_file(h);
	return rc;
}

int mart_abort(struct apply_handle *h, struct err *e)
{
	leave_file(h);
	return 0;
}

int mart_lend_file(struct apply_handle *h, struct duck **out, struct err *e)
{
	*out = h->duck.connection ? &h->duck : NULL;
	return *out ? merge_all(h, e) : 0;
}

int mart_open_reader(struct apply_handle *h,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	const int rc = mart_reader_open(&h->target, table, out, e);

	if (rc == 0)
		mart_reader_follow(*out, h);
	return rc;
}

/* No row waits for another: one that was mended is tried again at once. */
int mart_refer(struct apply_handle *h, const struct apply_row *rows, size_t n,
	       struct row_deps *r, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		row_deps_add_row(r);
	return 0;
}

int mart_is_referred(struct apply_handle *h, const struct connector_table *t,
		     struct err *e)
{
	return 0;
}

int64_t mart_period_us(const struct apply_handle *h)
{
	return h->settings.every_us;
}

void mart_interrupt(struct apply_handle *h)
{
	duck_interrupt(&h->duck);
}

void mart_close(struct apply_handle *h)
{
	if (!h)
		return;
	leave_file(h);
	duck_clear(&h->duck);
	arena_free(&h->arena);
	arena_free(&h->row_arena);
	free(h);
}
