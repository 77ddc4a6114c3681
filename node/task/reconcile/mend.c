/* Mend: a copy that is not what its definition says (ledger/heal/copy.h) is
 * compared with its source, alone: the other copies are not read, and may be
 * away. What differs is looked up at one point of our stream, as behind a gap.
 * Of two ways the source is the first side, or the one that has another
 * `where`.
 *
 *   rests ─asked─▶ compares ─▶ all is given ─▶ in the log ─▶ arrived ─▶ says so
 *
 * Rows that are referred to come first, and go last: such a table is compared
 * once more behind the others, if it has rows to lose.
 *
 * Nothing is kept but the entry at its end: another owner begins anew. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/command.h"
#include "cluster/core/ledger/heal/copy.h"
#include "node/task/capture/inner.h"
#include "node/task/reconcile/family.h"
#include "node/task/reconcile/heal.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { MEND_RETRY_US = 5 * 1000 * 1000 };

enum mend_phase { MEND_COMPARES, MEND_GIVES, MEND_TELLS, MEND_ARRIVES };

struct mend {
	struct capture *c;
	const struct connector_table *table;
	struct ledger_copy copy;
	uint32_t task_id; /* that writes it */
	uint64_t asked;   /* by this entry */
	bool is_doubt;    /* ledger_copy_is_doubt */
	enum mend_phase phase;
	struct heal *heal;
	bool has_children; /* that are still to be compared */
	bool defers_rows;  /* rows for them */
	uint64_t begun;    /* what was decided then */
	uint64_t n_given;
	uint64_t ticket,
		watermark; /* the last batch with its rows, and its entry */
};

static const char hint[] =
	"nothing has to be done: what differs from the source is written again";

/* -- who is next ----------------------------------------------------------- */
static uint32_t writer_of(const struct capture *c, struct ledger_copy copy)
{
	return task_apply_id(
		catalog_table(c->spec->catalog, copy.table_id)->sync->id,
		copy.connection_id);
}

static bool is_copy_written(const struct capture *c, struct ledger_copy copy)
{
	const struct task_ports *p = c->ports;
	const uint32_t task_id = writer_of(c, copy);

	return p->reached(p->ctx, task_id) &&
	       !p->is_paused(p->ctx, task_sync(task_id), 0) &&
	       !p->is_paused(p->ctx, task_sync(task_id), copy.table_id);
}

/* Copies of our tables for which a comparison is due, in their order. */
struct due {
	const struct capture *c;
	struct due_copy {
		struct ledger_copy copy;
		uint64_t asked;
		size_t place; /* of its table */
	} * list;
	size_t n;
};

static void read_due(const struct kv *kv, void *arg)
{
	struct due *d = arg;
	const struct task_tables *tables = &d->c->tables;
	struct ledger_copy copy = {0};
	uint64_t asked;

	while ((asked = ledger_copy_next(kv, &copy))) {
		const struct connector_table *t =
			task_tables_find(tables, copy.table_id);
		if (!t || t->side->connection_id !=
				  (copy.source_id
					   ? copy.source_id
					   : t->table->sides[0]->connection_id))
			continue;
		d->list = mem_grow(d->list, (d->n + 1) * sizeof *d->list);
		d->list[d->n++] = (struct due_copy){copy, asked,
						    (size_t)(t - tables->list)};
	}
}

static bool is_later_copy(struct ledger_copy a, struct ledger_copy b)
{
	return a.table_id != b.table_id ? a.table_id > b.table_id
					: a.connection_id > b.connection_id;
}

static bool is_filled(const struct capture_mend *x, struct ledger_copy copy)
{
	for (size_t i = 0; i < x->n_filled; i++)
		if (x->filled[i].table_id == copy.table_id &&
		    x->filled[i].connection_id == copy.connection_id)
			return true;
	return false;
}

/* False: a relative of it comes first. */
static bool take_turn(struct mend *m, const struct due *d,
		      const struct due_copy *it)
{
	const struct capture_mend *x = &m->c->mend;
	const struct family *f = x->families[m->table->is_two_way];

	m->has_children = false;
	for (size_t i = 0; f && i < d->n; i++) {
		const struct due_copy *other = &d->list[i];
		if (other == it ||
		    other->copy.connection_id != it->copy.connection_id)
			continue;
		bool is_parent = family_goes_before(f, it->place, other->place);
		bool is_child = family_goes_before(f, other->place, it->place);
		if ((!is_parent && !is_child) ||
		    !is_copy_written(m->c, other->copy))
			continue;
		if (is_parent && !is_filled(x, other->copy))
			return false;
		m->has_children |= is_child;
	}
	return !m->has_children || !is_filled(x, it->copy);
}

/* Is it a site that has returned, and has yet to tell rows of any table? A
 * delete would take them along, by a foreign key that only the site may have.
 */
static bool is_still_telling(const struct capture *c, struct ledger_copy copy)
{
	const struct catalog *catalog = c->spec->catalog;
	const struct catalog_table *t = catalog_table(catalog, copy.table_id);
	const Synod__Definition__Side *side =
		catalog_side(t, copy.connection_id);

	for (size_t i = 0; side && side->inventory_id && i < c->tables.n; i++) {
		const struct connector_table *other = &c->tables.list[i];
		const struct ledger_copy its = {.table_id = other->table->id,
						.connection_id =
							copy.connection_id};

		if (is_copy_written(c, its) &&
		    !capture_is_loaded(c, other,
				       ~catalog_bit(copy.connection_id)))
			return true;
	}
	return false;
}

/* In turns, so that one which cannot be read holds up no other. Where the
 * foreign keys cannot be had, rows wait for each other as letters. */
static bool choose_copy(struct capture *c, struct mend *m)
{
	struct capture_mend *x = &c->mend;
	struct due d = {.c = c};
	struct err e = {0};

	*m = (struct mend){.c = c};
	c->ports->state(c->ports->ctx, read_due, &d);
	for (size_t i = 0; i < d.n && !m->asked; i++) {
		const struct due_copy *it = &d.list[i];
		m->table = &c->tables.list[it->place];
		if (!is_later_copy(it->copy, x->last) ||
		    !is_copy_written(c, it->copy) ||
		    !capture_is_loaded(c, m->table, 0) ||
		    is_still_telling(c, it->copy) ||
		    task_owes(c->spec, c->ports, it->copy.table_id,
			      m->table->side))
			continue;
		struct family **f = &x->families[m->table->is_two_way];
		if (!*f && d.n > 1 && c->spec->connector->describe_all)
			(void)family_open(c->spec, &c->tables,
					  m->table->is_two_way, f, &e);
		if (take_turn(m, &d, it)) {
			m->copy = it->copy;
			m->asked = it->asked;
		} else {
			x->is_left = true;
		}
	}
	free(d.list);
	x->last = m->copy;
	return m->asked != 0;
}

/* -- what people hear ------------------------------------------------------ */
static const char *name_of_copy(const struct mend *m)
{
	return catalog_name(m->c->spec->catalog, m->copy.connection_id, "");
}

/* A report begins so, and the copy's task knows by it that it is waited for. */
#define COPY_WORD "copy "
#define COPY_FORMAT COPY_WORD "%s: "

bool capture_names_copy(const char *text, const char *connection)
{
	char head[TASK_TEXT_MAX];

	if (!connection)
		return strncmp(text, COPY_WORD, strlen(COPY_WORD)) == 0;
	snprintf(head, sizeof head, COPY_FORMAT, connection);
	return strncmp(text, head, strlen(head)) == 0;
}

/* why: what stands in the way; NULL: nothing. */
static void report_mend(const struct mend *m, const struct err *why)
{
	struct err e = {0};

	err_set(&e, why ? why->code : ERR_GAP,
		COPY_FORMAT
		"table %s may not be what its source says, and %s%.*s",
		name_of_copy(m), m->table->table->name,
		why ? "cannot be compared yet: " : "is compared with it",
		TASK_TEXT_MAX / 2, why ? why->text : "");
	capture_report(m->c, &e, why ? task_hint(why->code) : hint);
	m->c->mend.is_told = true;
}

/* If it is lost on its way, the copy is compared once more. */
static void say_done(const struct mend *m)
{
	struct capture *c = m->c;
	Synod__Command__Mended body = SYNOD__COMMAND__MENDED__INIT;
	struct err_subject about = {.n_rows = m->n_given};

	body.task_id = c->spec->id;
	body.epoch = c->spec->epoch;
	body.table_id = m->copy.table_id;
	body.connection_id = m->copy.connection_id;
	body.source_id = m->copy.source_id;
	body.index = m->asked;
	task_propose(c->ports, &body.base, ++c->last_ticket);
	snprintf(about.table, sizeof about.table, "%s", m->table->side->table);
	task_event(c->ports, "copy_mended", &about,
		   "%.63s: table %.100s %s; %" PRIu64 " rows were told again",
		   name_of_copy(m), m->table->table->name,
		   heal_unread(m->heal)
			   ? "cannot be compared, and may lack deletes"
			   : "agrees with its source",
		   m->n_given);
}

/* -- its beginning and its end --------------------------------------------- */
/* On the thread of the comparison, too. Of two ways a row that is on its way
 * here would be taken for one that is gone. */
static bool has_copy_arrived(void *ctx, uint64_t watermark)
{
	const struct mend *m = ctx;
	const struct task_ports *p = m->c->ports;
	const uint32_t own_id =
		task_apply_id(task_sync(m->task_id), capture_connection(m->c));

	return p->reached(p->ctx, m->task_id) >= watermark &&
	       (!m->table->is_two_way ||
		p->reached(p->ctx, own_id) >= watermark);
}

static void rest_mend(struct capture *c, int64_t rest_us)
{
	if (c->mend.at_hand)
		heal_end(c->mend.at_hand->heal);
	free(c->mend.at_hand);
	c->mend.at_hand = NULL;
	c->mend.due_us = capture_now(c) + rest_us;
}

void capture_mend_end(struct capture *c)
{
	struct capture_mend *x = &c->mend;

	rest_mend(c, 0);
	family_close(x->families[0]);
	family_close(x->families[1]);
	free(x->filled);
	*x = (struct capture_mend){.is_told = x->is_told};
}

static void put_off_mend(struct mend *m, const struct err *why)
{
	report_mend(m, why);
	m->c->mend.is_left = true;
	rest_mend(m->c, MEND_RETRY_US);
}

/* All have had their turn. */
static void end_round(struct capture *c)
{
	struct capture_mend *x = &c->mend;

	if (x->is_told && !x->is_left) {
		capture_report(c, NULL, NULL);
		x->is_told = false;
		capture_mend_end(c);
	}
	x->is_left = false;
	rest_mend(c, CAPTURE_LOOK_US);
}

static void read_doubt(const struct kv *kv, void *arg)
{
	struct mend *m = arg;

	m->is_doubt = ledger_copy_is_doubt(kv, m->copy);
}

/* A site that has returned may have told its rows of this table just now. */
static bool is_settled(const struct mend *m)
{
	const struct capture_mend *x = &m->c->mend;
	const struct catalog_table *t =
		catalog_table(m->c->spec->catalog, m->copy.table_id);
	const Synod__Definition__Side *side =
		catalog_side(t, m->copy.connection_id);

	return x->settled_id == m->task_id && x->settled >= m->asked &&
	       !(side && side->inventory_id);
}

static void begin_mend(struct capture *c)
{
	struct mend next;
	struct err e = {0};

	if (!choose_copy(c, &next)) {
		end_round(c);
		return;
	}
	struct mend *m = c->mend.at_hand = mem_alloc(sizeof *m);
	*m = next;
	m->task_id = writer_of(c, m->copy);
	c->ports->state(c->ports->ctx, read_doubt, m);
	m->begun = capture_decided(c);
	const struct heal_spec spec = {
		.spec = c->spec,
		.ports = c->ports,
		.first = {.table = m->table,
			  .only_id = m->copy.connection_id,
			  .is_parted = m->has_children,
			  .spares_others = m->is_doubt,
			  .is_settled = is_settled(m)},
		.ctx = m,
		.has_arrived = has_copy_arrived};
	if (heal_begin(&spec, &m->heal, &e))
		put_off_mend(m, &e);
	else
		report_mend(m, NULL);
}

/* -- step by step ---------------------------------------------------------- */
/* 1: the source has taken them; 0: not yet. */
static int probe_keys(struct mend *m, const struct bytes *keys, size_t n,
		      struct err *e)
{
	const struct capture_probe probe = {
		.table_id = m->copy.table_id, .keys = keys, .n = n};
	int rc = m->c->spec->connector->capture.probe(m->c->handle, &probe, e);

	return rc == ERR_BUSY ? 0 : rc ? rc : 1;
}

static int step_comparing(struct mend *m, struct err *e)
{
	struct heal_look look;

	heal_look(m->heal, &look);
	if (look.n == 0 && look.problem.code)
		put_off_mend(m, &look.problem);
	else if (look.n == 0 && look.is_done)
		m->phase = MEND_GIVES;
	if (look.n && look.are_missing) {
		m->defers_rows = true;
		heal_taken(m->heal);
		return 0;
	}
	int rc = look.n ? probe_keys(m, look.keys, look.n, e) : 0;
	if (rc <= 0)
		return rc;
	m->n_given += capture_count_probed(m->c, m->table, look.n);
	heal_taken(m->heal);
	return 0;
}

static void end_mend(struct mend *m)
{
	struct capture_mend *x = &m->c->mend;

	if (x->settled_id != m->task_id || x->settled < m->asked)
		x->settled = m->begun;
	x->settled_id = m->task_id;
	if (m->defers_rows) {
		x->filled = mem_grow(x->filled,
				     (x->n_filled + 1) * sizeof *x->filled);
		x->filled[x->n_filled++] = m->copy;
		x->is_left = true;
	} else {
		say_done(m);
	}
	rest_mend(m->c, 0);
}

/* A batch that does not count begins the source anew, and this with it. */
static int step_ending(struct mend *m, struct err *e)
{
	struct capture *c = m->c;

	if (m->phase == MEND_GIVES) {
		int rc = probe_keys(m, NULL, 0, e);
		if (rc <= 0)
			return rc;
		m->ticket = c->last_ticket;
		m->phase = MEND_TELLS;
	}
	if (m->phase == MEND_TELLS) {
		if (c->window.n &&
		    window_at(&c->window, 0)->ticket <= m->ticket)
			return 0;
		/* A reload without rows still has its TRUNCATE. */
		m->watermark = m->n_given || keyless_is(m->table->table)
				       ? capture_decided(c)
				       : 0;
		m->phase = MEND_ARRIVES;
	}
	if (has_copy_arrived(m, m->watermark))
		end_mend(m);
	return 0;
}

void capture_mend_count(struct capture *c)
{
	struct mend *m = c->mend.at_hand;

	if (m && m->heal)
		m->n_given += capture_count_reloaded(c, m->table);
}

struct ledger_copy capture_mend_alone(const struct capture *c)
{
	const struct mend *m = c->mend.at_hand;

	return m && !c->gap && lookup_rowless(m->table->table)
		       ? m->copy
		       : (struct ledger_copy){0};
}

bool capture_mend_is_busy(const struct capture *c)
{
	const struct capture_mend *x = &c->mend;

	return !c->gap &&
	       (x->at_hand || (x->is_told && capture_now(c) >= x->due_us));
}

int capture_mend_step(struct capture *c, struct err *e)
{
	struct mend *m = c->mend.at_hand;

	if (c->spec->level < LEVEL_SITES || !c->ports->state ||
	    !c->ports->reached || !capture_gap_heals(c) || c->gap)
		return 0;
	if (!m && capture_now(c) >= c->mend.due_us)
		begin_mend(c);
	else if (m && !is_copy_written(c, m->copy))
		rest_mend(c, 0);
	else if (m && m->phase == MEND_COMPARES)
		return step_comparing(m, e);
	else if (m)
		return step_ending(m, e);
	return 0;
}
