#include <string.h>

#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "node/admin/overview/hold.h"
#include "node/admin/overview/overview.h"
#include "node/evolution/evolution.h"
#include "node/run/rate.h"
#include "proto/lookup.h"

/* -- tables ---------------------------------------------------------------- */
const char *overview_pause(const struct overview_builder *o, uint32_t sync_id,
			   uint32_t table_id)
{
	const struct tasks *tasks = &o->view->tasks;

	for (size_t i = 0; i < tasks->n_pauses; i++) {
		const struct tasks_pause *p = &tasks->pauses[i];
		if (p->sync_id == sync_id && p->table_id == table_id)
			return p->reason;
	}
	return NULL;
}

static const char *connection_name(const struct overview_builder *o,
				   uint32_t id)
{
	const Synod__Definition__Connection *c =
		catalog_connection(o->view->catalog, id);

	return c ? c->name : "?";
}

/* -- how far it is --------------------------------------------------------- */
static bool is_healing(const struct capture_figures *c, uint32_t table_id)
{
	for (size_t i = 0; i < c->n_tables_healing && i < CAPTURE_LOADING_MAX;
	     i++) {
		if (c->healing[i] == table_id)
			return true;
	}
	return capture_tables_has(&c->more_healing, table_id);
}

static void fill_loading(const struct runner_figures *f, uint32_t table_id,
			 Synod__Admin__TableProgress *out)
{
	const struct capture_figures *c = &f->capture;

	if (capture_tables_has(&c->more_loading, table_id))
		out->state = command_text("loading");
	for (size_t i = 0; i < c->n_tables_loading && i < CAPTURE_LOADING_MAX;
	     i++) {
		if (c->loading[i].table_id != table_id)
			continue;
		out->state = command_text("loading");
		out->n_done = c->loading[i].n_loaded;
		out->n_estimate = c->loading[i].n_to_load;
		/* The speed is that of the one at hand. */
		if (c->table_loading == table_id)
			out->per_second = f->load_per_second;
	}
}

bool overview_is_loading(const struct overview_builder *o,
			 const Synod__Definition__Table *t)
{
	Synod__Admin__TableProgress p;

	synod__admin__table_progress__init(&p);
	for (size_t i = 0; i < t->n_sides; i++) {
		const struct task *task =
			tasks_find(&o->view->tasks,
				   task_capture_id(t->sides[i]->connection_id));
		struct runner_figures f;

		if (t->sides[i]->is_source && task &&
		    figures_of(o->admin->run, task, &f))
			fill_loading(&f, t->id, &p);
	}
	return p.state[0];
}

/* Of one source; its state stays empty when it is simply followed. */
static void fill_progress(const struct runner_figures *f, uint32_t table_id,
			  Synod__Admin__TableProgress *out)
{
	const struct capture_figures *c = &f->capture;

	fill_loading(f, table_id, out);
	if (is_healing(c, table_id))
		out->state = command_text("healing");
	if (c->n_tables_healing && c->table_healing == table_id) {
		out->n_done = c->n_compared;
		out->n_estimate = c->n_to_compare;
		out->n_differing = c->n_differing;
		out->per_second = f->heal_per_second;
	}
	out->left_us =
		rate_left_us(out->n_done, out->n_estimate, out->per_second);
}

static void add_progress(struct overview_builder *o, uint32_t connection_id,
			 Synod__Admin__TableInfo *out)
{
	const struct task *task =
		tasks_find(&o->view->tasks, task_capture_id(connection_id));
	struct runner_figures f;

	if (!task || !figures_of(o->admin->run, task, &f))
		return;
	Synod__Admin__TableProgress *p = overview_list(o, 1, sizeof(*p));
	synod__admin__table_progress__init(p);
	fill_progress(&f, out->id, p);
	if (!p->state[0])
		return;
	p->connection = command_text(connection_name(o, connection_id));
	out->progress[out->n_progress++] = p;
	bool is_stuck = strcmp(p->state, "healing") == 0 &&
			strcmp(overview_task_state(o, task), "gap") == 0;
	if (is_stuck)
		p->state = command_text("gap");
	/* The worst of its sources. */
	if (strcmp(out->state, "gap") != 0 &&
	    strcmp(out->state, "healing") != 0)
		out->state = p->state;
}

struct backfill_view {
	struct overview_builder *o;
	Synod__Admin__TableInfo *out;
};

static void add_backfill(const struct kv *kv, void *ctx)
{
	const struct backfill_view *v = ctx;
	Synod__Admin__TableInfo *out = v->out;
	struct column_backfill b;

	if (out->n_progress || !backfill_find(kv, out->id, v->o->arena, &b))
		return;
	out->state = command_text("backfilling");
	out->progress = overview_list(v->o, b.n_readers, sizeof(void *));
	for (size_t i = 0; i < b.n_readers; i++) {
		const struct backfill_reader *r = &b.readers[i];
		Synod__Admin__TableProgress *p =
			overview_list(v->o, 1, sizeof *p);

		synod__admin__table_progress__init(p);
		p->connection =
			command_text(connection_name(v->o, r->connection_id));
		p->state = out->state;
		p->n_done = r->n_scanned;
		p->n_estimate = r->is_read ? r->n_scanned : r->n_estimate;
		out->progress[out->n_progress++] = p;
	}
}

/* -- columns that wait ----------------------------------------------------- */
static bool is_listed(const Synod__Admin__TableInfo *t, const char *column)
{
	for (size_t i = 0; i < t->n_waiting; i++)
		if (strcmp(t->waiting[i]->name, column) == 0)
			return true;
	return false;
}

static Synod__Admin__WaitingColumn *
waiting_column(struct overview_builder *o, const Synod__Definition__Table *t,
	       const Synod__Definition__Side *has, char *name)
{
	Synod__Admin__WaitingColumn *out = overview_list(o, 1, sizeof(*out));

	synod__admin__waiting_column__init(out);
	out->name = name;
	out->connection = command_text(connection_name(o, has->connection_id));
	out->table = has->table;
	out->lacking = overview_list(o, t->n_sides, sizeof(char *));
	for (size_t i = 0; i < t->n_sides; i++)
		if (!lookup_is_ignored(t->sides[i], name) &&
		    !lookup_is_synced(t->sides[i], name))
			out->lacking[out->n_lacking++] = command_text(
				connection_name(o, t->sides[i]->connection_id));
	return out;
}

/* A column that is replicated between some sides, and has yet to be added to
 * others. */
static void add_partial(struct overview_builder *o,
			const Synod__Definition__Table *t, size_t field,
			Synod__Admin__TableInfo *out)
{
	const Synod__Definition__Side *has = NULL;
	bool is_lacked = false;

	for (size_t i = t->n_sides; i-- > 0;) {
		if (t->sides[i]->columns[field][0])
			has = t->sides[i];
		else
			is_lacked |= !lookup_altered(t->sides[i], field);
	}
	if (has && is_lacked && !is_listed(out, has->columns[field]))
		out->waiting[out->n_waiting++] =
			waiting_column(o, t, has, has->columns[field]);
}

static void add_waiting(struct overview_builder *o,
			const Synod__Definition__Table *t,
			Synod__Admin__TableInfo *out)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		n += t->sides[i]->n_waiting;
	out->waiting = overview_list(o, n + t->n_fields, sizeof(void *));
	for (size_t i = 0; i < t->n_fields; i++)
		add_partial(o, t, i, out);
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		for (size_t j = 0; j < s->n_waiting; j++) {
			if (is_listed(out, s->waiting[j]))
				continue;
			out->waiting[out->n_waiting] =
				waiting_column(o, t, s, s->waiting[j]);
			out->n_waiting++;
		}
	}
}

static void add_uneven(struct overview_builder *o,
		       const Synod__Definition__Table *t,
		       Synod__Admin__TableInfo *out)
{
	struct reshaping_pending p;

	if (!reshaping_find_pending(t, NULL, &p))
		return;
	out->reason =
		overview_text(o, "schema: %s: %s",
			      connection_name(o, p.connection_id), p.text);
	out->hint = overview_text(
		o,
		"synodctl schema show %u  "
		"# make the same change on the other sides, or approve it",
		t->id);
}

/* -- the whole ------------------------------------------------------------- */
/* What a task met comes first, or it meets that again. */
static char *pause_hint(struct overview_builder *o,
			const Synod__Definition__Sync *sync,
			const Synod__Definition__Table *t)
{
	const struct tasks_pause *p =
		tasks_pause_of(&o->view->tasks, sync->id, t->id);
	char connection[LIMIT_NAME_BYTES + 1];
	const char *first = "";

	if (p && p->code == ERR_PERMISSION && p->connection_id)
		first = overview_text(
			o,
			"synodctl connection setup %s --sql  "
			"# prints the SQL that fixes this; then run: ",
			SHELL_Q(connection_name(o, p->connection_id)));
	else if (p && p->code == ERR_PERMISSION)
		first = "synodctl doctor  # fix what it reports; then run: ";
	else if (p && p->code == ERR_UNFIT)
		first = TASK_HINT_PLAN
			"shows why the target rejects the table; "
			"consumers miss its deletes until you fix that and run: ";
	else if (p && evolve_is_pending(o->view->catalog, p, connection))
		first = overview_text(
			o,
			"synodctl schema show %u  "
			"# approve or revert a schema change if it shows one, otherwise fix the reported cause; "
			"if the table stays paused, run: ",
			t->id);
	return overview_text(o, "%ssynodctl sync resume %s --table %s", first,
			     SHELL_Q(sync->name), SHELL_Q(t->name));
}

Synod__Admin__TableInfo *overview_table(struct overview_builder *o,
					const Synod__Definition__Sync *sync,
					const Synod__Definition__Table *t)
{
	Synod__Admin__TableInfo *out = overview_list(o, 1, sizeof(*out));
	const char *pause = overview_pause(o, sync->id, t->id);

	synod__admin__table_info__init(out);
	out->id = t->id;
	out->name = t->name;
	out->sides = overview_list(o, t->n_sides, sizeof(char *));
	for (size_t i = 0; i < t->n_sides; i++)
		out->sides[out->n_sides++] = overview_text(
			o, "%s: %s",
			connection_name(o, t->sides[i]->connection_id),
			t->sides[i]->table);
	out->fields = overview_list(o, t->n_fields, sizeof(char *));
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];
		const char *type = value_type_name((enum value_type)f->type);
		if (f->is_retired)
			continue;
		out->fields[out->n_fields++] = overview_text(
			o, "%s %s%s%s", f->name, type ? type : f->native,
			f->is_key ? " key" : "", f->is_lossy ? " lossy" : "");
		out->n_lossy += f->is_lossy ? 1 : 0;
	}
	add_waiting(o, t, out);
	out->is_paused = pause != NULL;
	out->reason = command_text(pause ? pause : "");
	if (pause)
		out->hint = pause_hint(o, sync, t);
	else
		add_uneven(o, t, out);
	out->state = command_text("followed");
	out->progress = overview_list(o, t->n_sides, sizeof(out->progress[0]));
	for (size_t i = 0; i < t->n_sides; i++) {
		if (t->sides[i]->is_source)
			add_progress(o, t->sides[i]->connection_id, out);
	}
	state_read(o->admin->ground->state, add_backfill,
		   &(struct backfill_view){o, out});
	overview_add_holds(o, out);
	if (out->is_paused || overview_pause(o, sync->id, 0))
		out->state = command_text("paused");
	return out;
}
