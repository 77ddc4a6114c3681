/* synodctl flag list, set and owner: which parts of a one-way sync Synod writes
 * and which it leaves to the old job. */
#include "node/ctl/flag.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/shell.h"
#include "node/config/splice.h"
#include "node/ctl/command.h"
#include "node/ctl/config_plan.h"
#include "node/ctl/overview.h"
#include "node/ctl/stop.h"
#include "node/ctl/watch.h"
#include "node/script/bucket.h"
#include "proto/flag.h"

enum { LOOK_MS = 100, OWNER_BYTES = 48, HINT_BYTES = 256 };

#define OWNER_SYNOD "synod"
#define OWNER_OTHER "old job"

/* -- list ------------------------------------------------------------------ */
static const struct column flag_columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"field", "FIELD", COLUMN_TEXT, 0},
	{"flag", "FLAG", COLUMN_TEXT, 0},
	{"synod_percent", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"authority", "AUTHORITY", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"share_by", "SHARE-BY", COLUMN_TEXT, 0},
};
SHAPE(flag, flag_columns);

/* Of a field with this flag; 0: of the table. */
static uint32_t effective_off(const Synod__Admin__TableFlags *f, uint32_t own)
{
	if (f->is_shadow)
		return FLAG_BUCKETS;
	return own > f->off_percent ? own : f->off_percent;
}

static const char *authority_text(uint32_t off_percent, char buf[OWNER_BYTES])
{
	if (!flag_is_share(off_percent))
		return off_percent ? OWNER_OTHER : OWNER_SYNOD;
	(void)snprintf(buf, OWNER_BYTES,
		       OWNER_SYNOD " %u%%, " OWNER_OTHER " %u%%",
		       FLAG_BUCKETS - off_percent, off_percent);
	return buf;
}

static const char *state_text(const Synod__Admin__TableFlags *f,
			      uint32_t off_percent)
{
	if (f->is_catching_up && off_percent < FLAG_BUCKETS)
		return "catching up";
	return f->is_switching ? "switching" : "in effect";
}

/* field NULL: of the table. */
static void put_flag(struct output *o, const Synod__Admin__SyncInfo *s,
		     const Synod__Admin__TableInfo *t,
		     const Synod__Admin__FieldFlag *field)
{
	const Synod__Admin__TableFlags *f = t->flags;
	const uint32_t own = field ? field->off_percent : f->off_percent;
	const uint32_t off_percent = effective_off(f, own);
	char text[FLAG_TEXT_BYTES], authority[OWNER_BYTES];
	const struct cell cells[] = {
		cell_text(s->name),
		cell_text(t->name),
		cell_text(field ? field->name : NULL),
		cell_text(flag_text(own, text)),
		cell_number(FLAG_BUCKETS - off_percent),
		cell_text(authority_text(off_percent, authority)),
		cell_text(state_text(f, off_percent)),
		cell_text(flag_is_share(off_percent) ? f->key_field : NULL),
	};

	output_row(o, cells);
}

static void put_flags(struct output *o, const Synod__Admin__SyncInfo *s)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];

		if (!t->flags)
			continue;
		put_flag(o, s, t, NULL);
		for (size_t j = 0; j < t->flags->n_fields; j++)
			put_flag(o, s, t, t->flags->fields[j]);
	}
}

static bool is_cutting_over(const Synod__Admin__SyncInfo *s)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Admin__TableFlags *f = s->tables[i]->flags;

		if (f && (f->off_percent || f->n_fields || f->is_shadow ||
			  f->is_catching_up))
			return true;
	}
	return false;
}

void flag_put_aside(struct output *o, const Synod__Admin__SyncInfo *s)
{
	const bool has_rows = is_cutting_over(s);

	if (has_rows && output_is_table(o))
		(void)fputc('\n', o->file);
	output_aside_begin(o, "flags", flag_columns, N_OF(flag_columns));
	if (has_rows)
		put_flags(o, s);
	output_aside_end(o);
}

/* NULL: *rc is the exit code. */
static const Synod__Admin__SyncInfo *
find_sync(struct ctl *c, const struct overview *o, int *rc)
{
	const Synod__Admin__SyncInfo *s = overview_sync(o, c->args[0]);

	if (!s)
		*rc = overview_no_sync(c, o, c->args[0]);
	else if (s->is_two_way)
		*rc = ctl_error(
			c, ERR_INVALID, "synodctl sync list",
			"sync %.64s is bidirectional, and only one-way syncs have flags",
			s->name);
	else if (s->n_tables && !s->tables[0]->flags)
		*rc = ctl_error(c, ERR_REFUSED,
				"synodctl node list  # then finish the upgrade",
				"the node that answered is too old for flags");
	return *rc ? NULL : s;
}

static int draw_flags(struct ctl *c)
{
	struct overview o;
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	const Synod__Admin__SyncInfo *only =
		rc == 0 && c->n_args ? find_sync(c, &o, &rc) : NULL;

	if (rc == 0) {
		output_begin(&c->output, flag_columns, N_OF(flag_columns));
		for (size_t i = 0; i < o.all->n_syncs; i++)
			if (only ? only == o.all->syncs[i]
				 : is_cutting_over(o.all->syncs[i]))
				put_flags(&c->output, o.all->syncs[i]);
		output_flush(&c->output);
		if (c->output.n_rows == 0)
			ctl_note(
				c,
				"everything is on; switch a part off with synodctl flag set");
	}
	overview_clear(&o);
	return rc;
}

static int run_flag_list(struct ctl *c)
{
	return watch_run(c, draw_flags);
}

static const struct ctl_flag list_flags[] = {
	OPTION_WATCH,
	{0},
};

const struct ctl_command command_flag_list = {
	.noun = "flag",
	.verb = "list",
	.args = "[SYNC]",
	.summary = "show which tables, fields and keys Synod writes",
	.detail =
		"Lists each table and each field that has a flag, "
		"with the flow that is authoritative for it. "
		"Without SYNC it lists the syncs in which something is off or catching up. "
		"STATE is `switching` until every target has reached the last revision, "
		"`catching up` while the table is being resynchronized, "
		"and then `in effect`. "
		"SHARE-BY is the key column whose hash decides a share.",
	.flags = list_flags,
	.examples = {"synodctl flag list", "synodctl flag list orders --watch"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/flags", .args = "sync?"},
	.result = {.rows = {&shape_flag}},
	.group = GROUP_TAKEOVER,
	.order = 210,
	.run = run_flag_list,
};

/* -- the part that an argument names --------------------------------------- */
struct part {
	const Synod__Admin__TableInfo *table;
	const char *field; /* "": the table */
};

static bool has_field(const Synod__Admin__TableInfo *t, const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = 0; i < t->n_fields; i++)
		if (strncmp(t->fields[i], name, len) == 0 &&
		    t->fields[i][len] == ' ')
			return true;
	return false;
}

/* Of the arguments SYNC and TABLE[.FIELD]. Without a table: *rc is the exit
 * code. */
static struct part find_part(struct ctl *c, const struct overview *o, int *rc)
{
	const Synod__Admin__SyncInfo *s = find_sync(c, o, rc);
	struct part found = {0};
	char hint[HINT_BYTES];
	size_t n = 0;

	for (size_t i = 0; s && i < s->n_tables; i++) {
		const Synod__Admin__TableInfo *t = s->tables[i];
		const char *field = flag_field_of(c->args[1], t->name);

		if (!field || (field[0] && !has_field(t, field)))
			continue;
		found = (struct part){t, field};
		n++;
	}
	if (!s || n == 1)
		return found;
	(void)snprintf(hint, sizeof hint, "synodctl sync show %.200s",
		       SHELL_Q(s->name));
	*rc = n ? ctl_error(c, ERR_INVALID, hint,
			    "'%.100s' matches several tables of sync %.64s; "
			    "write the table with its schema",
			    c->args[1], s->name)
		: ctl_error(c, ERR_NOTFOUND, hint,
			    "sync %.64s has no table or field '%.100s'",
			    s->name, c->args[1]);
	return (struct part){0};
}

/* -- owner ----------------------------------------------------------------- */
static const struct column owner_columns[] = {
	{"key", "KEY", COLUMN_TEXT, 0},
	{"bucket", "BUCKET", COLUMN_NUMBER, 0},
	{"owner", "OWNER", COLUMN_TEXT, 0},
};
SHAPE(key_owner, owner_columns);

static uint32_t off_percent_of(struct part part)
{
	const Synod__Admin__TableFlags *f = part.table->flags;

	for (size_t i = 0; i < f->n_fields; i++)
		if (strcmp(f->fields[i]->name, part.field) == 0)
			return effective_off(f, f->fields[i]->off_percent);
	return effective_off(f, 0);
}

static int put_owner(struct ctl *c, struct part part, const char *key)
{
	const Synod__Admin__TableFlags *f = part.table->flags;
	struct err e = {0};
	uint32_t bucket = 0;

	if (f->key_field[0] &&
	    bucket_of_text((enum value_type)f->key_type, key, &bucket, &e))
		return ctl_error(
			c, ERR_INVALID,
			"give the value of that column alone, also if the key has several",
			"'%.64s' is not a value of key column %.64s: "
			"%.200s",
			key, f->key_field, e.text);
	const struct cell cells[] = {
		cell_text(key),
		f->key_field[0] ? cell_number(bucket) : cell_none(),
		cell_text(flag_is_on(off_percent_of(part), bucket)
				  ? OWNER_SYNOD
				  : OWNER_OTHER),
	};

	output_row(&c->output, cells);
	return 0;
}

static int run_flag_owner(struct ctl *c)
{
	struct overview o;

	if (c->n_args < 3)
		return ctl_usage(c, "%s", c->command->without_args);
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	const struct part part = rc ? (struct part){0} : find_part(c, &o, &rc);

	if (part.table)
		output_begin(&c->output, owner_columns, N_OF(owner_columns));
	for (int i = 2; part.table && rc == 0 && i < c->n_args; i++)
		rc = put_owner(c, part, c->args[i]);
	overview_clear(&o);
	return rc;
}

const struct ctl_command command_flag_owner = {
	.noun = "flag",
	.verb = "owner",
	.args = "SYNC TABLE[.FIELD] KEY...",
	.summary = "show whether Synod or the old job writes a key",
	.detail =
		"KEY is a value of the table's first key column. "
		"Its BUCKET is the first four bytes of the SHA-256 of its text, big-endian, modulo 100, "
		"and is the same in every table. "
		"Under a flag of N%, Synod writes the keys whose bucket is less than N.",
	.examples = {"synodctl flag owner orders customer 42 43",
		     "synodctl flag owner orders customer.points 42 -o json"},
	.risk = RISK_READ,
	.args_max = -1,
	.without_args = "missing arguments; expected SYNC TABLE[.FIELD] KEY",
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/syncs/{sync}/owners",
		  .args = "sync target keys"},
	.result = {.rows = {&shape_key_owner}},
	.group = GROUP_TAKEOVER,
	.order = 230,
	.run = run_flag_owner,
};

/* -- set ------------------------------------------------------------------- */
/* The text may spell the part differently, and must not get it twice. */
static const char *spelling_in(const struct yaml_node *flags, struct part part,
			       const char *typed)
{
	for (const struct yaml_node *k = flags ? flags->value->first : NULL; k;
	     k = k->next) {
		const char *field = flag_field_of(k->text, part.table->name);

		if (field && strcmp(field, part.field) == 0)
			return k->text;
	}
	return typed;
}

/* False: the text does not have the sync. */
static bool set_in_text(const struct ctl *c, struct part part, char **text)
{
	const char *const path[] = {"syncs", c->args[0], "flags", NULL};
	struct config_problems problems;
	struct yaml_tree tree;

	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(*text), &problems);
	const struct yaml_node *syncs = yaml_tree_key(tree.root, "syncs");
	const struct yaml_node *sync =
		syncs ? yaml_tree_key(syncs->value, c->args[0]) : NULL;

	if (sync)
		(void)config_splice_set(
			text, path,
			spelling_in(yaml_tree_key(sync->value, "flags"), part,
				    c->args[1]),
			c->args[2]);
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
	return sync != NULL;
}

/* The active revision keeps the comments, but may leave the sync out. */
static int make_text(struct ctl *c, const struct overview *o, struct part part,
		     char **text)
{
	const char *active = NULL;
	int rc = config_ask_text(c, o->all->revision, &active);

	if (rc)
		return rc;
	*text = mem_strdup(active ? active : "");
	if (set_in_text(c, part, text))
		return 0;
	free(*text);
	*text = NULL;
	rc = config_ask_sync_text(c, o->all->revision, c->args[0], text);
	if (rc == 0)
		CHECK(set_in_text(c, part, text));
	return rc;
}

/* As of this revision or a later one. */
static bool is_in_effect(struct ctl *c, uint32_t revision, uint32_t table_id)
{
	struct overview o;
	const Synod__Admin__SyncInfo *s =
		overview_try(c, c->args[0], OVERVIEW_EVERYONE, &o) == 0 &&
				o.all->revision >= revision
			? overview_sync(&o, c->args[0])
			: NULL;
	bool is_done = false;

	for (size_t i = 0; s && i < s->n_tables; i++) {
		const Synod__Admin__TableFlags *f = s->tables[i]->flags;

		if (s->tables[i]->id == table_id)
			is_done = f && !f->is_switching && !f->is_catching_up;
	}
	overview_clear(&o);
	return is_done;
}

static int wait_for_effect(struct ctl *c, struct stop *stop, uint32_t table_id)
{
	const uint32_t revision = c->response->define->revision;
	const struct clock clock = clock_system();
	const int64_t end_us =
		clock_mono_us(&clock) + c->options.wait_ms * 1000;

	while (!is_in_effect(c, revision, table_id))
		if (stop_wait(stop, LOOK_MS) || clock_mono_us(&clock) >= end_us)
			return ctl_pending(
				c, "synodctl flag list",
				"the flag is set, but table %.100s is still switching or catching up",
				c->args[1]);
	ctl_note(c, "the flag is in effect");
	return 0;
}

static int apply_flag(struct ctl *c, const struct overview *o, struct part part)
{
	char message[LIMIT_MESSAGE_BYTES];
	struct config_wanted w = {.file.name = "the active definition",
				  .edited_revision = o->all->revision};
	const char *given = c->options.message;
	int rc = make_text(c, o, part, &w.file.text);

	(void)snprintf(message, sizeof message, "flag set %.64s %.100s %.8s",
		       c->args[0], c->args[1], c->args[2]);
	c->options.message = given ? given : message;
	if (rc == 0)
		rc = config_apply(c, &w);
	c->options.message = given;
	free(w.file.text);
	return rc;
}

static int run_flag_set(struct ctl *c)
{
	struct overview o;
	struct stop stop;
	struct err e = {0};
	uint32_t off_percent = 0;

	if (c->n_args < 3)
		return ctl_usage(c, "%s", c->command->without_args);
	if (!flag_parse(c->args[2], &off_percent))
		return ctl_usage(
			c,
			"a flag cannot be '%.40s'; "
			"use on, off, or a whole percentage such as 25%%",
			c->args[2]);
	int rc = overview_ask(c, OVERVIEW_EVERYONE, &o);
	const struct part part = rc ? (struct part){0} : find_part(c, &o, &rc);

	if (part.table)
		rc = apply_flag(c, &o, part);
	const uint32_t table_id = part.table ? part.table->id : 0;

	overview_clear(&o);
	if (rc || !c->options.wait_ms)
		return rc;
	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	rc = wait_for_effect(c, &stop, table_id);
	stop_end(&stop);
	return rc;
}

static const struct ctl_flag set_flags[] = {
	OPTION_TEXT("message", 'm', "TEXT", message,
		    "comment to record in the revision history"),
	{.name = "wait",
	 .kind = FLAG_DURATION,
	 .value = "TIME",
	 .preset = "60s",
	 .doc = "wait until the flag is in effect and the table has caught up, "
		"for at most TIME (default 60s); exit with 7 on timeout",
	 .offset = OPTION_AT(wait_ms)},
	{0},
};

const struct ctl_command command_flag_set = {
	.noun = "flag",
	.verb = "set",
	.args = "SYNC TABLE[.FIELD] on|off|NN%",
	.summary = "switch a table, a field or a share of the keys on or off",
	.when = "Use this command to take over from an existing job step by step. "
		"To stop writing for a while, use `sync pause`.",
	.detail =
		"Edits `flags` in the active definition and applies it as a new revision, "
		"so make the same change in your definition file. "
		"Synod neither writes nor verifies what is off. "
		"What comes on is resynchronized from the source, "
		"which needs confirmation: rows that differ are overwritten, "
		"and rows that the source lacks are deleted.",
	.flags = set_flags,
	.examples = {"synodctl flag set orders invoice 25% --yes",
		     "synodctl flag set orders customer.points off --wait"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 3,
	.without_args =
		"missing arguments; expected SYNC TABLE[.FIELD] on|off|NN%",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/flags",
		  .args = "sync target value"},
	.result = {.rows = {&shape_plan_change},
		   .summary = config_apply_summary},
	.group = GROUP_TAKEOVER,
	.order = 220,
	.run = run_flag_set,
};
