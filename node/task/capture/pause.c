#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"
#include "connectors/common/stream/dropped.h"
#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

static void propose_pause(struct capture *c, const struct capture_pause *p)
{
	Synod__Command__Pause pause;

	synod__command__pause__init(&pause);
	pause.sync_id = p->sync_id;
	pause.table_id = p->table_id;
	pause.connection_id = capture_connection(c);
	pause.reason = command_text(p->reason);
	pause.code = p->code;
	pause.column = command_text(p->column);
	pause.has_column = p->has_column;
	task_propose_pause(c->spec, c->ports, &pause, ++c->last_ticket);
}

static int pause_code(const struct capture *c, const struct err *e)
{
	if (!e->about.is_away)
		return e->code;
	return e->about.is_ahead && c->spec->level >= LEVEL_COMPLETE_LOG
		       ? PAUSE_MISSING_UNREAD
		       : PAUSE_MISSING;
}

/* Also takes it out of what is captured until the state has it; from then on
 * the state says what is. */
static void want_pause(struct capture *c, uint32_t table_id,
		       const struct err *e)
{
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, table_id);
	struct capture_pause p = {.sync_id = t->sync->id,
				  .table_id = table_id,
				  .code = pause_code(c, e)};

	memcpy(p.column, e->about.column, sizeof p.column);
	p.has_column = p.column[0] && !e->about.is_gone;

	/* The way out is not what gets cut. */
	const char *name =
		catalog_name(c->spec->catalog, capture_connection(c), "");
	const int room =
		TASK_TEXT_MAX -
		(int)(strlen(name) +
		      sizeof "schema: : ; synodctl schema show 4294967295");
	char text[TASK_TEXT_MAX - 32];

	advice_copy(text,
		    e->code == ERR_SCHEMA ? (size_t)room + 1 : sizeof text,
		    TASK_REASON(c->spec, e));
	const size_t len = strlen(text);

	/* A final semicolon of SQL doubles as the separator. */
	if (e->code == ERR_SCHEMA && len && text[len - 1] == ';')
		text[len - 1] = '\0';
	if (e->code == ERR_SCHEMA)
		snprintf(p.reason, sizeof p.reason,
			 "%s: %s: %.*s; synodctl schema show %u",
			 err_name(e->code), name, room, text, table_id);
	else
		snprintf(p.reason, sizeof p.reason, "%s: %s", err_name(e->code),
			 text);
	struct err_subject about = e->about;

	about.table_id = table_id;
	if (e->code == ERR_SCHEMA && c->ports->event)
		c->ports->event(c->ports->ctx, "schema_pending", p.reason,
				&about);
	task_tables_leave_out(&c->tables, table_id);
	c->pauses = mem_grow(c->pauses, (c->n_pauses + 1) * sizeof *c->pauses);
	c->pauses[c->n_pauses++] = p;
}

bool capture_pause_named(struct capture *c, const struct err *e)
{
	const struct connector_table *named = task_tables_about(&c->tables, e);

	if (!named)
		return false;
	if (e->about.is_news)
		named = capture_form_next(c, named->side->table, e, NULL);
	capture_pause_table(c, named, e);
	return true;
}

static int describe_table(const struct capture *c,
			  const struct connector_table *table)
{
	struct connector_schema schema;
	struct arena arena;

	arena_init(&arena, 4096);
	const int rc = c->spec->connector->describe(&c->spec->target,
						    table->side->table, &arena,
						    &schema, &(struct err){0});

	arena_free(&arena);
	return rc;
}

/* Does the error hide that the source no longer has the table? A statement that
 * meets a DROP or a RENAME fails like one that meets any other migration. */
static bool hides_absence(const struct capture *c,
			  const struct connector_table *table,
			  const struct err *e)
{
	const struct connector *k = c->spec->connector;

	if (e->about.is_away || !task_is_of_table(e->code) ||
	    k->kind == NATIVE_NONE || !k->describe)
		return false;
	return describe_table(c, table) == ERR_NOTFOUND;
}

/* A start also succeeds while a dropped table has changes left to read. */
void capture_pause_note_start(struct capture *c)
{
	const struct connector_table *table =
		c->absent_id ? task_tables_find(&c->tables, c->absent_id)
			     : NULL;

	if (table && describe_table(c, table) == 0)
		c->absent_id = 0;
}

void capture_pause_table(struct capture *c, const struct connector_table *table,
			 const struct err *e)
{
	const struct connector_table *t = NULL;
	struct err why = *e;

	/* Only a start tells a drop from a rename, and a paused table has none.
	 * If the error recurs after it, the table was dropped and its last
	 * changes cannot be read. */
	if (hides_absence(c, table, e)) {
		if (c->absent_id != table->table->id) {
			c->absent_id = table->table->id;
			return;
		}
		(void)dropped_report(table, NULL, &why);
	}
	c->absent_id = 0;
	/* What becomes of a new column each sync says for itself. */
	if (e->about.is_news) {
		want_pause(c, table->table->id, &why);
		return;
	}
	while ((t = capture_form_next(c, table->side->table, e, t)))
		want_pause(c, t->table->id, &why);
}

void capture_pause_all(struct capture *c, const struct err *e)
{
	for (size_t i = 0; i < c->tables.n; i++)
		want_pause(c, c->tables.list[i].table->id, e);
}

bool capture_pause_step(struct capture *c)
{
	int64_t now_us = capture_now(c);
	size_t n = 0;

	for (size_t i = 0; i < c->n_pauses; i++) {
		struct capture_pause p = c->pauses[i];

		if (c->ports->is_blind(c->ports->ctx, p.table_id)) {
			task_tables_let_in(&c->tables, p.table_id);
			continue;
		}
		if (p.due_us <= now_us) {
			propose_pause(c, &p);
			p.due_us = now_us + (int64_t)LIMIT_PROPOSAL_MS * 1000;
		}
		c->pauses[n++] = p;
	}
	c->n_pauses = n;
	return n == 0;
}

const char *capture_pause_hint(const struct capture *c, char *buf, size_t cap)
{
	const struct catalog_table *t;
	uint32_t connection_id = capture_connection(c);

	for (size_t i = 0; (t = catalog_at(c->spec->catalog, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, connection_id);

		if (!side || !side->is_source || !t->is_current)
			continue;
		snprintf(buf, cap,
			 "synodctl sync resume %s --table %s  # this "
			 "connection's tables are paused; repeat for each to "
			 "resynchronize it",
			 SHELL_Q(t->sync->name), SHELL_Q(t->table->name));
		return buf;
	}
	return TASK_HINT_RESUME;
}
