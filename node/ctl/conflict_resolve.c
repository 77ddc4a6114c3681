/* synodctl conflict resolve and undo: a person decides, or takes a verdict
 * back.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/conflict_advice.h"
#include "node/ctl/pages.h"

enum { EFFECTS_MAX = 10 };

/* -- what would be written ------------------------------------------------- */

static void put_version_key(const Synod__Admin__Version *v, FILE *out)
{
	for (size_t i = 0; i < v->n_cells; i++)
		if (v->cells[i]->is_key)
			fprintf(out, " %s=%.60s", v->cells[i]->name,
				v->cells[i]->value);
}

/* Of two rows that want one value one goes. */
static void tell_deletion(const Synod__Admin__Version *stays,
			  const Synod__Admin__Version *goes, FILE *out)
{
	fputs(" the row", out);
	put_version_key(goes, out);
	fputs(" will be deleted on all sides, and the row", out);
	put_version_key(stays, out);
	fputs(" will be kept.\n", out);
}

/* What a pick of this side writes; NULL: it has no version. An older node tells
 * only of the two. */
static const Synod__Admin__Version *
find_pick(const Synod__Admin__ConflictInfo *k, const char *pick)
{
	for (size_t i = 0; i < k->n_picks; i++)
		if (strcmp(k->picks[i]->connection, pick) == 0)
			return k->picks[i];
	if (strcmp(k->b->connection, pick) == 0)
		return k->b;
	return strcmp(k->a->connection, pick) == 0 ? k->a : NULL;
}

static int refuse_pick(struct ctl *c, const Synod__Admin__ConflictInfo *k)
{
	char hint[64], sides[CONFLICT_SIDES_TEXT];
	conflict_sides(k, " or ", sides);
	snprintf(hint, sizeof hint, "synodctl conflict show %" PRIu64, k->id);
	return ctl_error(c, ERR_INVALID, hint,
			 "'%.64s' has no version in conflict %" PRIu64
			 ": pick %s",
			 c->options.pick, k->id, sides);
}

/* Some version has another value in this field. */
static bool is_contested(const Synod__Admin__ConflictInfo *k,
			 const Synod__Admin__Version *v, size_t i)
{
	const char *value = v->cells[i]->value;
	if (v->cells[i]->is_key || v->cells[i]->is_absent)
		return false;
	return v->cells[i]->differs || i >= k->a->n_cells ||
	       i >= k->b->n_cells ||
	       strcmp(k->a->cells[i]->value, value) != 0 ||
	       strcmp(k->b->cells[i]->value, value) != 0;
}

static void tell_version(const Synod__Admin__ConflictInfo *k,
			 const Synod__Admin__Version *v, FILE *out)
{
	if (v->is_delete)
		fputs(" the row will be deleted", out);
	for (size_t i = 0; !v->is_delete && i < v->n_cells; i++)
		if (is_contested(k, v, i))
			fprintf(out, " %s = %.60s", v->cells[i]->name,
				v->cells[i]->value);
	fputs(".\n", out);
}

/* What would be written; v NULL: nothing. */
static void tell_effect(const Synod__Admin__ConflictInfo *k,
			const Synod__Admin__Version *v, FILE *out)
{
	bool is_clash = strcmp(k->kind, "unique") == 0;
	fprintf(out, "%" PRIu64 " %s/%s %s:", k->id, k->sync, k->table, k->key);
	if (!v && is_clash)
		fputs(" each side keeps its own row, and the other row remains "
		      "a dead letter.\n",
		      out);
	else if (!v)
		fputs(" the row stays as it is.\n", out);
	else if (is_clash)
		tell_deletion(v,
			      strcmp(v->connection, k->b->connection) == 0
				      ? k->a
				      : k->b,
			      out);
	else
		tell_version(k, v, out);
	conflict_put_settled(k, "  it also closes ", out);
}

/* -- the request ----------------------------------------------------------- */

/* What a person wants, as it is asked. */
struct decision {
	Synod__Admin__ResolveRequest body;
	Synod__Admin__FieldValue values[2 * CTL_TEXTS_MAX];
	Synod__Admin__FieldValue *list[2 * CTL_TEXTS_MAX];
	char names[CTL_TEXTS_MAX][LIMIT_NAME_BYTES + 1]; /* in front of "=" */
	char who[LIMIT_NAME_BYTES + 1];
};

static void add_field_value(struct decision *d, const char *field,
			    const char *value)
{
	Synod__Admin__FieldValue *v = &d->values[d->body.n_values];
	synod__admin__field_value__init(v);
	v->field = ctl_text(field);
	v->value = ctl_text(value);
	v->is_null = !value;
	d->list[d->body.n_values++] = v;
}

/* Gives the value; NULL: it is not FIELD=VALUE. In the field "\=" is "=". */
static const char *split_setting(const char *text,
				 char field[LIMIT_NAME_BYTES + 1])
{
	size_t len = 0;

	for (; *text && *text != '=' && len < LIMIT_NAME_BYTES; text++) {
		if (text[0] == '\\' && text[1] == '=' && strchr(text + 2, '='))
			text++;
		field[len++] = *text;
	}
	field[len] = 0;
	return len > 0 && *text == '=' ? text + 1 : NULL;
}

/* 0, or the exit code. */
static int open_decision(struct ctl *c, uint64_t *ids, struct decision *d)
{
	const struct ctl_options *o = &c->options;
	synod__admin__resolve_request__init(&d->body);
	d->body.ids = ids;
	d->body.n_ids = (size_t)c->n_args;
	d->body.connection = ctl_text(o->pick);
	d->body.is_forced = o->is_force;
	d->body.is_kept = o->is_keep;
	d->body.author = ctl_text(ctl_author(c, d->who, sizeof d->who));
	d->body.values = d->list;
	for (size_t i = 0; i < o->values.n; i++) {
		const char *text = o->values.list[i];
		const char *value = split_setting(text, d->names[i]);
		if (!value)
			return ctl_usage(c, "--set %.64s: expected FIELD=VALUE",
					 text);
		add_field_value(d, d->names[i], value);
	}
	for (size_t i = 0; i < o->nulls.n; i++)
		add_field_value(d, o->nulls.list[i], NULL);
	return 0;
}

/* What the node would write, field by field. */
static int ask_effects(struct ctl *c, const struct decision *d, uint64_t id,
		       FILE *out)
{
	Synod__Admin__ResolveRequest one = d->body;

	one.ids = &id;
	one.n_ids = 1;
	one.is_dry_run = true;
	int rc = act_ask(c, &one.base);
	const Synod__Admin__DoneResponse *done =
		rc == 0 ? c->response->done : NULL;
	fprintf(out, "%" PRIu64 ":", id);
	for (size_t i = 0; done && i < done->n_effects; i++) {
		const Synod__Admin__FieldEffect *f = done->effects[i];
		if (f->reason[0])
			fprintf(out, "\n  %s stays %.60s: %s", f->field, f->now,
				f->reason);
		else
			fprintf(out, "\n  %s %.60s -> %.60s", f->field, f->now,
				f->then);
	}
	if (done && done->n_effects == 0)
		fprintf(out, " %s",
			d->body.is_undo ? "the row will be deleted again"
					: "no changes");
	fputs("\n", out);
	return rc;
}

static int ask_version(struct ctl *c, uint64_t id, FILE *out)
{
	const char *pick = c->options.pick;
	int rc = pages_ask_conflict(c, id);

	if (rc || c->response->conflicts->n_conflicts == 0)
		return rc;
	const Synod__Admin__ConflictInfo *k =
		c->response->conflicts->conflicts[0];
	if (!k->a || !k->b)
		return 0;
	const Synod__Admin__Version *v = pick ? find_pick(k, pick) : NULL;
	if (pick && !v)
		return refuse_pick(c, k);
	tell_effect(k, v, out);
	return 0;
}

static int confirm_decision(struct ctl *c, const struct decision *d)
{
	char *effect = NULL;
	size_t len = 0;
	int rc = 0;
	if (c->options.is_yes)
		return 0;
	FILE *out = open_memstream(&effect, &len);
	if (!out)
		return ctl_error(c, ERR_NOMEM, NULL,
				 "out of memory; free some memory on this host "
				 "and try again");
	for (size_t i = 0; rc == 0 && i < d->body.n_ids && i < EFFECTS_MAX; i++)
		rc = d->body.n_values > 0 || d->body.is_undo
			     ? ask_effects(c, d, d->body.ids[i], out)
			     : ask_version(c, d->body.ids[i], out);
	if (d->body.n_values > 0 || d->body.is_undo)
		fputs("This will be written to all sides.", out);
	else if (d->body.is_kept)
		fputs("Nothing will be written.", out);
	else
		fprintf(out,
			"The version from %s will be written to all sides.",
			c->options.pick);
	fclose(out);
	if (rc == 0)
		rc = ctl_confirm(c, effect);
	free(effect);
	return rc;
}

static int send_decision(struct ctl *c, struct decision *d, const char *action)
{
	char name[64];
	if (d->body.n_ids == 1)
		snprintf(name, sizeof name, "%s%" PRIu64,
			 output_is_table(&c->output) ? "conflict " : "",
			 d->body.ids[0]);
	else
		snprintf(name, sizeof name, "%zu conflicts", d->body.n_ids);
	return act_run(c, &d->body.base, name, action);
}

/* -- resolve --------------------------------------------------------------- */

/* The command succeeds if any conflict was resolved, so programs need the
 * counts. An older node sends none. */
static void put_counts(struct ctl *c, size_t n_asked)
{
	const json_int_t n = (json_int_t)c->response->done->n_done;

	output_summary(&c->output, "resolved",
		       n ? json_integer(n) : json_null());
	output_summary(&c->output, "failed",
		       n ? json_integer((json_int_t)n_asked - n) : json_null());
}

static int run_resolve(struct ctl *c)
{
	struct decision d = {0};
	const struct ctl_options *o = &c->options;
	bool has_version = o->pick || o->values.n + o->nulls.n > 0;
	if (!has_version && !o->is_keep)
		return ctl_usage(c, "specify the resolution: --pick "
				    "CONNECTION, --set FIELD=VALUE or --keep");
	if (has_version && o->is_keep)
		return ctl_usage(c, "--keep cannot be combined with --pick, "
				    "--set or --null");
	uint64_t *ids = mem_zero((size_t)c->n_args, sizeof *ids);
	int rc = act_ids(c, 'c', ids);
	if (rc == 0)
		rc = open_decision(c, ids, &d);
	if (rc == 0)
		rc = confirm_decision(c, &d);
	if (rc == 0)
		rc = send_decision(c, &d, "resolved");
	if (rc == 0)
		put_counts(c, d.body.n_ids);
	free(ids);
	return rc;
}

#define OPTION_FORCE                                                   \
	OPTION_SWITCH("force", 0, is_force,                            \
		      "proceed even if the row has changed since the " \
		      "conflict, and overwrite that change")

static const struct ctl_flag resolve_flags[] = {
	OPTION_TEXT("pick", 0, "CONNECTION", pick,
		    "write the version from this connection to all sides"),
	OPTION_TEXTS(
		"set", 0, "FIELD=VALUE", values,
		"set a field to this value, in the text format of its type; "
		"may be repeated. Without --pick, the current row is the "
		"starting point. Write an = in the field name as \\="),
	OPTION_TEXTS("null", 0, "FIELD", nulls,
		     "set a field to NULL; may be repeated"),
	OPTION_SWITCH("keep", 0, is_keep,
		      "close the conflict and leave the row as it is now, even "
		      "if it has changed since"),
	OPTION_FORCE,
	OPTION_REVEAL,
	{0},
};

static const struct result_member resolve_summary[] = {
	{.name = "resolved", .kind = COLUMN_NUMBER},
	{.name = "failed", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_conflict_resolve = {
	.noun = "conflict",
	.verb = "resolve",
	.args = "ID...",
	.summary = "resolve open conflicts manually",
	.detail = "Writes the version you pick, or the row with the values you "
		  "set, to all sides as the newest version of the row. Other "
		  "conflicts on the same row that this settles are closed too. "
		  "All versions remain in the conflict journal. The command "
		  "fails if the row has changed since the conflict, unless you "
		  "specify --force; --yes does not imply --force. With "
		  "several IDs, it fails only if all are rejected; in JSON, "
		  "summary.failed counts the rejected ones.",
	.flags = resolve_flags,
	.examples =
		{"synodctl conflict resolve 41 --pick paris",
		 "synodctl conflict resolve 41 42 43 --pick paris --yes",
		 "synodctl conflict resolve 41 --set qty=9 --set name=Anvil",
		 "synodctl conflict resolve 41 --keep"},
	.risk = RISK_DISRUPTIVE,
	.args_max = -1,
	.without_args =
		"missing argument ID; see synodctl conflict list --open",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/conflicts/resolve",
		  .args = "ids"},
	.result = {.rows = {&shape_action}, .summary = resolve_summary},
	.group = GROUP_DECIDE,
	.task = "Decide an open conflict",
	.order = 430,
	.api_order = 451,
	.run = run_resolve,
};

/* -- undo ------------------------------------------------------------------ */

static const struct column undo_columns[] = {
	{"field", "FIELD", COLUMN_TEXT, 0},
	{"now", "NOW", COLUMN_TEXT, 0},
	{"then", "RESTORED", COLUMN_TEXT, 0},
	{"skipped", "SKIPPED", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(undone_field, undo_columns);

static int preview_undo(struct ctl *c, struct decision *d)
{
	d->body.is_dry_run = true;
	const int rc = act_ask(c, &d->body.base);

	if (rc)
		return rc;
	const Synod__Admin__DoneResponse *done = c->response->done;

	output_begin(&c->output, undo_columns, N_OF(undo_columns));
	output_summary(&c->output, "text", output_string(done->text));
	for (size_t i = 0; i < done->n_effects; i++) {
		const Synod__Admin__FieldEffect *f = done->effects[i];
		const struct cell cells[] = {
			cell_text(f->field), cell_text(f->now),
			cell_text(f->then), cell_filled(f->reason)};

		output_row(&c->output, cells);
	}
	ctl_note(c, "dry run: %s", done->text);
	return 0;
}

static int run_undo(struct ctl *c)
{
	struct decision d = {0};
	uint64_t id = 0;
	int rc = act_ids(c, 'c', &id);
	if (rc == 0)
		rc = open_decision(c, &id, &d);
	d.body.is_undo = true;
	if (rc == 0 && c->options.is_dry_run)
		return preview_undo(c, &d);
	if (rc == 0)
		rc = confirm_decision(c, &d);
	if (rc == 0)
		rc = send_decision(c, &d, "undone");
	return rc;
}

static const struct ctl_flag undo_flags[] = {
	OPTION_TEXT("pick", 0, "CONNECTION", pick,
		    "restore the values from this connection (default: the "
		    "losing value of each field)"),
	OPTION_FORCE,
	OPTION_SWITCH("dry-run", 0, is_dry_run,
		      "show what would be restored, and change nothing"),
	OPTION_REVEAL,
	{0},
};

static const struct result_member conflict_undo_summary[] = {
	{.name = "text", .kind = COLUMN_TEXT},
	{0},
};

const struct ctl_command command_conflict_undo = {
	.noun = "conflict",
	.verb = "undo",
	.args = "ID",
	.summary = "undo the resolution of a conflict",
	.when = "Use this command if the wrong version won a conflict. "
		"To undo any other change to rows, use `restore`.",
	.detail = "Restores the losing values of the fields that the "
		  "resolution changed, on all sides. If the resolution deleted "
		  "the row, the row is restored. Fields that have been changed "
		  "since are listed and left alone. The command shows what it "
		  "would write before it asks for confirmation.",
	.flags = undo_flags,
	.examples = {"synodctl conflict undo 41",
		     "synodctl conflict undo 41 --pick berlin --yes"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl conflict list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/conflicts/{id}/undo",
		  .args = "id"},
	.result = {.rows = {&shape_action, &shape_undone_field},
		   .summary = conflict_undo_summary},
	.group = GROUP_DECIDE,
	.order = 440,
	.api_order = 462,
	.run = run_undo,
};
