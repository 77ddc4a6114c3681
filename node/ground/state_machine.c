#include "node/ground/state_machine.h"

#include <sysexits.h>
#include <unistd.h>

#include "base/budget.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/position.h"
#include "cluster/core/storage/connector_state.h"
#include "node/ground/routine.h"
#include "proto/codec.h"

/* The store knows no proto: what it commits at once is named there, too. */
_Static_assert(STATE_COMMIT_RECORDS == LIMIT_APPLY_RECORDS, "as limits.h says");
/* NOLINTNEXTLINE(misc-redundant-expression) */
_Static_assert(STATE_COMMIT_BYTES == LIMIT_APPLY_BYTES, "as limits.h says");
_Static_assert(STATE_COMMIT_WRITES == LIMIT_APPLY_WRITES, "as limits.h says");

bool machine_open_command(struct command_view *v, const struct log_entry *entry)
{
	return entry->type == LOG_COMMAND &&
	       !command_view_open(v, (struct bytes){entry->data, entry->len},
				  NULL);
}

bool machine_peek_command(struct command_view *v, const struct log_entry *entry)
{
	return entry->type == LOG_COMMAND &&
	       !command_view_peek(v, (struct bytes){entry->data, entry->len},
				  NULL);
}

/* What only the outcome of an entry, and not its effect on the kv, shows. */
static void show_batch(struct machine *m, const struct kv *kv, uint64_t index,
		       const Synod__Command__Batch *batch)
{
	/* Refused: the position is what it was. */
	if (m->control.refusal.code ||
	    task_kind(batch->task_id) != TASK_CAPTURE)
		return;
	decided_set_position(
		&m->decided, batch->task_id, index,
		ledger_position_now(&m->control.ledger, kv, batch->task_id));
	if (m->control.ledger.letters_at == index)
		atomic_store(&m->decided.letters_index, index);
}

/* No request waits for these. When a sync is removed, thousands can be refused
 * at once, which would displace the refusals that requests do wait for. */
static bool is_routine_command(const Synod__Command__Command *c)
{
	return c->body_case == SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT ||
	       c->body_case == SYNOD__COMMAND__COMMAND__BODY_TASK_REPORT ||
	       c->body_case == SYNOD__COMMAND__COMMAND__BODY_TIDY ||
	       c->body_case == SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE ||
	       c->body_case == SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER;
}

static void show_command(struct machine *m, uint64_t index,
			 const Synod__Command__Command *c)
{
	const struct err *refusal = control_refusal(&m->control);

	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_ERASURE:
		if (c->erasure->n_rows || c->erasure->n_imports)
			atomic_store(&m->decided.erased_index, index);
		atomic_store(&m->decided.letters_index, index);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER:
	case SYNOD__COMMAND__COMMAND__BODY_LETTERS:
		atomic_store(&m->decided.letters_index, index);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_TIDY:
		atomic_fetch_add(&m->n_tidied, 1);
		/* Those of a table that goes on are replayed by it. */
		if (atomic_load(&m->decided.n_letters))
			atomic_store(&m->decided.letters_index, index);
		break;
	default:
		break;
	}
	if (refusal->code && !is_routine_command(c))
		decided_refuse(&m->decided, index, refusal->code,
			       refusal->text);
}

/* Housekeeping concerns no task, unless it releases rows. */
static bool concerns_tasks(const Synod__Command__Command *c,
			   struct bytes outcome)
{
	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT:
	case SYNOD__COMMAND__COMMAND__BODY_TASK_REPORT:
	case SYNOD__COMMAND__COMMAND__BODY_TIDY:
		return outcome.len > 0;
	default:
		return true;
	}
}

static void tell_batch(struct machine *m, struct command_view *v,
		       struct bytes outcome)
{
	struct delivery_source batch = {
		.source_id = task_connection(v->batch.task_id),
		.changes.len = command_view_size(v),
		.outcome = outcome};

	if (batch.changes.len <= MACHINE_HEARD_BYTES) {
		(void)command_view_expand(v, NULL);
		batch.changes = codec_bytes(v->batch.changes);
	}
	m->hear(m->wake_ctx, &batch);
}

static void tell_listener(struct machine *m, struct command_view *v,
			  struct bytes outcome)
{
	if (v->kind == COMMAND_BATCH)
		tell_batch(m, v, outcome);
	else if (v->kind == COMMAND_OTHER && concerns_tasks(v->tree, outcome))
		m->hear(m->wake_ctx, NULL);
}

/* Does it leave more in the state than positions, versions and counters? */
static bool is_notable(const struct machine *m, uint64_t index,
		       const Synod__Command__Batch *batch)
{
	return m->control.ledger.letters_at == index ||
	       batch->state_edits.len || batch->cargo.len ||
	       batch->is_behind_gap;
}

/* Returns the entry's value for decided_note_readers. */
static uint32_t readers_of(const struct command_view *v, struct bytes outcome)
{
	if (outcome.len)
		return DECIDED_FOR_ALL;
	if (v->kind == COMMAND_BATCH)
		return task_connection(v->batch.task_id);
	if (v->kind != COMMAND_OTHER)
		return DECIDED_FOR_NONE;
	/* These can be the request for a batch or for a report. */
	switch (v->tree->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_EVENT:
	case SYNOD__COMMAND__COMMAND__BODY_BARRIER:
	case SYNOD__COMMAND__COMMAND__BODY_SYNC_WAIT:
		return DECIDED_FOR_ALL;
	default:
		return DECIDED_FOR_NONE;
	}
}

static void show_entry(struct machine *m, const struct kv *kv,
		       const struct log_entry *entry)
{
	struct bytes outcome = control_outcome(&m->control);
	struct command_view v;

	if (outcome.len)
		decided_add(&m->decided, entry->index, outcome);
	if (!machine_peek_command(&v, entry)) {
		decided_note_readers(&m->decided, entry->index,
				     DECIDED_FOR_NONE);
		return;
	}
	decided_note_readers(&m->decided, entry->index,
			     readers_of(&v, outcome));
	m->is_awaited |= v.kind == COMMAND_BATCH
				 ? is_notable(m, entry->index, &v.batch)
				 : outcome.len > 0;
	if (v.kind == COMMAND_BATCH)
		show_batch(m, kv, entry->index, &v.batch);
	else if (v.kind == COMMAND_OTHER)
		show_command(m, entry->index, v.tree);
	if (m->hear)
		tell_listener(m, &v, outcome);
	command_view_clear(&v);
}

/* Positions of connections that are no longer sources are gone from the ledger
 * as well: a connection of that id begins anew. */
static void drop_positions(struct machine *m, uint64_t index)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		if (!tasks_find(&m->control.tasks, task_capture_id(id)))
			decided_set_position(&m->decided, task_capture_id(id),
					     index, (struct bytes){0});
	}
}

/* A catalog of our own: the machine's lives as long as its thread likes. */
static void renew_catalog(struct machine *m, const struct kv *kv,
			  uint64_t index)
{
	struct view_catalog *old = m->catalog;

	m->catalog = view_catalog_new(catalog_load(kv), index);
	/* Before the entry itself is shown: whoever works by the old one must
	 * not read from here on. */
	if (old)
		atomic_store(&old->until, index);
	view_catalog_unref(old);
}

/* A row of a chain that is over is still known as a letter. */
static void show_letters(struct decided *d, const struct ledger_figures *f)
{
	atomic_store(&d->n_letters, f->n_letters + f->n_replays);
}

static void on_apply(void *ctx, const struct kv *kv,
		     const struct log_entry *entry)
{
	struct machine *m = ctx;
	struct control_entry e = {
		.index = entry->index,
		.term = entry->term,
		.type = (enum control_type)entry->type,
		.payload = {entry->data, entry->len},
	};
	const uint64_t n_conflicts = m->control.ledger.figures.n_conflicts;
	unsigned changed = control_apply(&m->control, kv, &e);

	/* Nothing of it may reach the disk: the newer program goes on here. */
	if (m->control.is_beyond) {
		log_event(LOG_ERROR, "entry_beyond", "reason=%s exit=%d",
			  LOG_Q(control_refusal(&m->control)->text), EX_CONFIG);
		_exit(EX_CONFIG);
	}
	m->pending |= changed;
	m->step |= changed;
	m->is_awaited |= !routine_is_entry(entry) ||
			 m->control.ledger.figures.n_conflicts != n_conflicts;
	show_entry(m, kv, entry);
	if (changed & CONTROL_CHANGED_DEFINITION) {
		renew_catalog(m, kv, entry->index);
		drop_positions(m, entry->index);
	}
}

static void on_applied(void *ctx, uint64_t index)
{
	struct machine *m = ctx;
	struct decided *d = &m->decided;
	unsigned changed = m->step;
	const unsigned of_view = CONTROL_CHANGED_DEFINITION |
				 CONTROL_CHANGED_TASKS |
				 CONTROL_CHANGED_PROGRESS;

	m->step = 0;
	if (changed & of_view)
		decided_set_view(
			d, view_new(index, m->catalog, &m->control.tasks));
	atomic_store(&d->floor, m->control.floor);
	if (m->control.ledger.is_loaded) {
		show_letters(d, &m->control.ledger.figures);
		atomic_store(&m->is_behind,
			     ledger_is_behind(&m->control.ledger) ||
				     m->control.has_state_garbage);
	}
	/* Also where the ledger has had no entry since the start. */
	if (m->control.key_hasher.is_moving || m->control.has_left_keys)
		atomic_store(&m->is_behind, true);
	decided_publish(d, index);
	atomic_fetch_or(&m->live, changed);
	m->wake(m->wake_ctx, changed);
}

static bool may_linger(void *ctx)
{
	const struct machine *m = ctx;
	const unsigned routine =
		CONTROL_CHANGED_LEDGER | CONTROL_CHANGED_PROGRESS;

	return !m->is_awaited && !(m->pending & ~routine);
}

static void on_flush(void *ctx, const struct kv *kv)
{
	struct machine *m = ctx;

	control_flush(&m->control, kv);
}

static void on_committed(void *ctx, uint64_t index)
{
	struct machine *m = ctx;

	decided_durable(&m->decided, index);
	if (m->pending)
		atomic_fetch_or(&m->changed, m->pending);
	m->pending = 0;
	m->is_awaited = false;
}

void machine_init(struct machine *m, void (*wake)(void *, unsigned), void *ctx)
{
	_Static_assert((int)CONTROL_COMMAND == (int)LOG_COMMAND &&
			       (int)CONTROL_BARRIER == (int)LOG_BARRIER &&
			       (int)CONTROL_CONFIGURATION == (int)LOG_CHANGE,
		       "the log's types are the machine's");
	*m = (struct machine){.wake = wake, .wake_ctx = ctx};
	control_init(&m->control);
	decided_init(&m->decided, budget_bytes(LIMIT_OUTCOME_WINDOW_BYTES));
	atomic_init(&m->changed, 0);
	atomic_init(&m->live, 0);
	atomic_init(&m->is_behind, false);
	atomic_init(&m->n_tidied, 0);
}

void machine_clear(struct machine *m)
{
	if (!m->wake)
		return; /* never opened */
	view_catalog_unref(m->catalog);
	decided_clear(&m->decided);
	control_free(&m->control);
	*m = (struct machine){0};
}

struct state_machine machine_hooks(struct machine *m)
{
	return (struct state_machine){
		.ctx = m,
		.apply = on_apply,
		.flush = on_flush,
		.committed = on_committed,
		.applied = on_applied,
		.may_linger = may_linger,
		.is_cheap = routine_is_cheap,
		.read = key_hasher_read,
	};
}

static void load_decided(const struct kv *kv, void *ctx)
{
	struct machine *m = ctx;
	struct decided *d = &m->decided;
	struct control_summary summary;
	struct ledger_figures figures;
	struct tasks tasks = {0};
	struct key_hasher key_hasher;

	key_hasher_load(&key_hasher, kv);
	control_summary(kv, &summary);
	ledger_figures(kv, &figures);
	tasks_load(&tasks, kv);
	uint64_t index = summary.applied_index;
	renew_catalog(m, kv, index);
	decided_reset(d, index, view_new(index, m->catalog, &tasks));
	tasks_clear(&tasks);
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		decided_set_position(d, task_capture_id(id), index,
				     ledger_position(kv, task_capture_id(id)));
	atomic_store(&d->floor, control_floor(kv));
	show_letters(d, &figures);
	atomic_store(&m->is_behind, figures.n_rows > 0 ||
					    erasure_is_sweeping(kv) ||
					    connector_state_has_garbage(kv) ||
					    key_hasher.is_moving);
	atomic_store(&d->letters_index, 0);
	atomic_store(&d->erased_index, erasure_last_index(kv));
}

void machine_load(struct machine *m, struct state_store *state)
{
	state_read(state, load_decided, m);
	atomic_store(&m->live, CONTROL_CHANGED_ALL);
}

unsigned machine_take_changed(struct machine *m)
{
	return atomic_exchange(&m->changed, 0);
}

unsigned machine_take_live(struct machine *m)
{
	return atomic_exchange(&m->live, 0);
}

void machine_replaced(struct machine *m, struct state_store *state)
{
	control_reset(&m->control);
	m->pending = m->step = 0;
	machine_load(m, state);
	atomic_fetch_or(&m->changed, CONTROL_CHANGED_ALL);
}
