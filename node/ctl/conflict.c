/* synodctl conflict list: rows that were changed on two sides, where neither
 * had seen the other. */
#include <string.h>

#include "node/ctl/command.h"
#include "node/ctl/conflict_advice.h"
#include "node/ctl/pages.h"

/* -- list ------------------------------------------------------------------ */

static const struct column list_columns[] = {
	{"id", "ID", COLUMN_NUMBER, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"kind", "KIND", COLUMN_TEXT, 0},
	{"winner", "WINNER", COLUMN_TEXT, 0},
	{"rule", "RULE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"detected", "DETECTED", COLUMN_TIME, 0},
	{"a", "A", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"b", "B", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"reason", "REASON", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"resolved", "RESOLVED", COLUMN_TIME, COLUMN_IS_WIDE},
	{"resolved_by", "BY", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(conflict, list_columns);

static void put_conflict(struct output *o, const Synod__Admin__Response *page,
			 size_t i)
{
	const Synod__Admin__ConflictInfo *k = page->conflicts->conflicts[i];
	struct cell cells[] = {
		cell_number(k->id),
		cell_text(k->sync),
		cell_text(k->table),
		cell_text(k->key),
		cell_text(k->kind),
		cell_filled(k->winner),
		cell_filled(k->rule),
		cell_text(k->state),
		cell_time(k->time_us),
		cell_text(k->a ? k->a->connection : NULL),
		cell_text(k->b ? k->b->connection : NULL),
		cell_number(k->index),
		cell_filled(CONFLICT_REASON(k)),
		cell_time(k->resolved_us),
		cell_filled(k->resolved_by),
	};
	_Static_assert(N_OF(cells) == N_OF(list_columns), "one cell a column");
	output_row(o, cells);
}

static int ask_list(struct ctl *c, uint64_t from, uint64_t newest)
{
	Synod__Admin__ConflictsRequest body;
	synod__admin__conflicts_request__init(&body);
	body.from_id = from;
	body.newest = newest;
	body.before_id = c->options.before;
	body.sync = ctl_text(c->n_args > 0 ? c->args[0] : c->options.sync);
	body.only_open = c->options.is_open;
	body.kind = ctl_text(c->options.kind);
	body.table = ctl_text(c->options.table);
	body.state = ctl_text(c->options.state);
	body.rule = ctl_text(c->options.rule);
	body.key = ctl_text(c->options.row);
	if (c->options.since_ms > 0)
		body.since_us = ctl_now_us(c) - c->options.since_ms * 1000;
	return pages_ask_conflicts(c, &body);
}

static const struct pages_kind listed = {ask_list, put_conflict, list_columns,
					 N_OF(list_columns)};

static const char kinds[] = "update_update, insert_insert, update_delete, "
			    "delete_update, key_update, update_key, unique, "
			    "authority, initial, gap";
static const char states[] = "open, script, decided, resolved, undone";

static bool is_listed_word(const char *list, const char *name)
{
	size_t len = strlen(name);
	for (const char *at = list; *at; at += strspn(at, ", ")) {
		size_t n = strcspn(at, ",");
		if (n == len && strncmp(at, name, len) == 0)
			return true;
		at += n;
	}
	return false;
}

/* 0, or the exit code: a word that no conflict has would find nothing. */
static int check_word(struct ctl *c, const char *what, const char *list,
		      const char *name)
{
	if (!name || is_listed_word(list, name))
		return 0;
	return ctl_error(
		c, ERR_INVALID, list,
		"unknown conflict %s '%.64s'; see synodctl help conflict list",
		what, name);
}

static int run_conflict_list(struct ctl *c)
{
	int rc = check_word(c, "kind", kinds, c->options.kind);
	if (rc == 0)
		rc = check_word(c, "state", states, c->options.state);
	if (rc)
		return rc;
	return pages_list(c, &listed,
			  c->options.is_open ? "no open conflicts"
					     : "no conflicts");
}

static const struct ctl_flag list_flags[] = {
	OPTION_SWITCH("open", 0, is_open,
		      "only open conflicts, which need a manual decision"),
	OPTION_TEXT(
		"kind", 0, "KIND", kind,
		"only this kind: update_update, insert_insert, update_delete, "
		"delete_update, key_update, update_key, unique, authority, "
		"initial (the sides differed at the initial load) or gap (they "
		"differed after a lost replication position)"),
	OPTION_TEXT("state", 0, "STATE", state,
		    "only this state: open, script (waiting for its script), "
		    "decided (automatically), resolved (manually) or undone"),
	OPTION_TEXT("rule", 0, "RULE", rule,
		    "only conflicts resolved by this rule, such as merge or "
		    "last-write-wins"),
	OPTION_AGE("since", 0, "AGO", since_ms,
		   "only conflicts detected within this period, such as 30m or "
		   "48h"),
	OPTION_TEXT(
		"row", 0, "KEY", row,
		"only the row with this key, such as 7 or \"id=7 region=EU\""),
	OPTION_TEXT("sync", 0, "NAME", sync,
		    "only this sync (same as the SYNC argument)"),
	OPTION_TEXT("table", 0, "TABLE", table, "only this table"),
	OPTION_COUNT("number of conflicts to show (default: the newest 100)"),
	OPTION_CURSOR,
	OPTION_SWITCH("all", 0, is_all, "show all retained conflicts"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_conflict_list = {
	.noun = "conflict",
	.verb = "list",
	.args = "[SYNC]",
	.summary = "list conflicts and how they were resolved",
	.detail = "A conflict is a row that was changed on two sides "
		  "concurrently. It stays open if its rule is queue, its "
		  "script failed, or two rows share a generated key or a "
		  "unique value. An open conflict needs a manual decision with "
		  "`conflict resolve`; until then, all sides have the version "
		  "from WINNER (for a unique value, each keeps its own row). "
		  "The other entries are a record and need no action.",
	.flags = list_flags,
	.examples = {"synodctl conflict list",
		     "synodctl conflict list stock --open",
		     "synodctl conflict list --kind gap --table items",
		     "synodctl conflict list stock --row A-1001 --since 24h",
		     "synodctl conflict list -o name --all"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/conflicts"},
	.result = {.rows = {&shape_conflict}, .summary = pages_summary},
	.group = GROUP_DECIDE,
	.task = "Review conflicts",
	.order = 410,
	.run = run_conflict_list,
};
