/* synodctl conflict show: both versions side by side, and why one won. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/act.h"
#include "node/ctl/command.h"
#include "node/ctl/conflict_advice.h"
#include "node/ctl/pages.h"

enum { VECTOR_TEXT_MAX = 512 };

/* -- versions -------------------------------------------------------------- */

static const struct column version_columns[] = {
	{"version", "VERSION", COLUMN_TEXT, 0},
	{"connection", "ORIGIN", COLUMN_TEXT, 0},
	{"stamp", "WRITTEN", COLUMN_TIME, COLUMN_IS_FINE},
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"vector", "VECTOR", COLUMN_LIST, 0},
	{"deleted", "DELETED", COLUMN_BOOL, COLUMN_IS_SPARSE},
	{"won", "WON", COLUMN_BOOL, 0},
};
SHAPE(conflict_version, version_columns);

static void put_version(struct output *o, const char *name,
			const Synod__Admin__Version *v, const char *winner)
{
	char vector[VECTOR_TEXT_MAX] = "";

	/* "berlin 812", a line each. */
	for (size_t i = 0; i < v->n_vector; i++)
		phrase_add(vector, sizeof vector, "%s%s %" PRIu64,
			   i > 0 ? "\n" : "", v->vector[i]->key,
			   v->vector[i]->value);
	struct cell cells[] = {
		cell_text(name),
		cell_text(v->connection),
		cell_time(v->stamp_us),
		cell_number(v->index),
		cell_filled(vector),
		cell_bool(v->is_delete),
		cell_bool(strcmp(v->connection, winner) == 0),
	};
	output_row(o, cells);
}

/* -- fields ---------------------------------------------------------------- */

/* A column whose type has changed has several cells. The last one with a value
 * stands for it. */
static const Synod__Admin__Cell *find_cell(const Synod__Admin__Version *v,
					   const char *name)
{
	const Synod__Admin__Cell *found = NULL;

	for (size_t i = 0; i < v->n_cells; i++) {
		const Synod__Admin__Cell *cell = v->cells[i];

		if (strcmp(cell->name, name) == 0 &&
		    (!found || found->is_absent ||
		     !(cell->is_absent || cell->is_null)))
			found = cell;
	}
	return found;
}

static const char *shown_value_of(const Synod__Admin__Version *v,
				  const char *name)
{
	const Synod__Admin__Cell *cell = find_cell(v, name);
	return v->is_delete ? "(deleted)" : cell ? cell->value : NULL;
}

static const char *cell_value(Synod__Admin__Cell *const *cells, size_t n,
			      const char *name)
{
	for (size_t i = n; i-- > 0;)
		if (strcmp(cells[i]->name, name) == 0 && !cells[i]->is_absent)
			return cells[i]->value;
	return NULL;
}

static bool is_open(const Synod__Admin__ConflictInfo *k)
{
	return strcmp(k->state, "open") == 0 || strcmp(k->state, "script") == 0;
}

/* Two rows, each with a key of its own, and not two versions of one. */
static bool is_of_two_rows(const Synod__Admin__ConflictInfo *k)
{
	return strcmp(k->kind, "unique") == 0;
}

static const Synod__Admin__FieldChoice *
find_choice(const Synod__Admin__ConflictInfo *k, const char *name)
{
	for (size_t i = 0; i < k->n_choices; i++)
		if (strcmp(k->choices[i]->field, name) == 0)
			return k->choices[i];
	return NULL;
}

/* "paris: last-write-wins", "both: add-deltas"; NULL: nothing to decide. */
static const char *put_choice(const Synod__Admin__ConflictInfo *k,
			      const Synod__Admin__FieldChoice *f, char *buf,
			      size_t cap)
{
	if (!f)
		return NULL;
	snprintf(buf, cap, "%s: %s%s", f->from[0] ? f->from : "both", f->rule,
		 f->is_open && is_open(k) ? ", open" : "");
	return buf;
}

/* The same for a table: the rule "alone" is no rule, and the choice of an open
 * field has been overruled once the conflict is resolved. */
static const char *show_choice(const Synod__Admin__ConflictInfo *k,
			       const Synod__Admin__FieldChoice *f, char *buf,
			       size_t cap)
{
	if (f && f->is_open && strcmp(k->state, "resolved") == 0)
		return "resolved manually";
	if (!f || !f->from[0] || strcmp(f->rule, "alone") != 0)
		return put_choice(k, f, buf, cap);
	snprintf(buf, cap, "only %s changed it", f->from);
	return buf;
}

static void put_field_row(struct output *o, const Synod__Admin__ConflictInfo *k,
			  const Synod__Admin__Cell *cell)
{
	char choice[2 * LIMIT_NAME_BYTES];
	const char *a = shown_value_of(k->a, cell->name);
	const char *b = shown_value_of(k->b, cell->name);
	const Synod__Admin__FieldChoice *f = find_choice(k, cell->name);
	bool is_shared = cell->is_key && !is_of_two_rows(k);
	if (is_shared)
		a = b = cell->value;
	bool differs = !a || !b || strcmp(a, b) != 0 || cell->differs;
	struct cell cells[] = {
		cell_text(cell->name),
		cell_text(a),
		cell_text(b),
		cell_bool(differs && !is_shared),
		cell_text(cell_value(k->made_from, k->n_made_from, cell->name)),
		cell_text(cell_value(k->result, k->n_result, cell->name)),
		cell_text(output_is_table(o)
				  ? show_choice(k, f, choice, sizeof choice)
				  : put_choice(k, f, choice, sizeof choice)),
		cell_bool(cell->is_key),
		cell_bool(f && f->is_open && is_open(k)),
		cell_text(k->now ? shown_value_of(k->now, cell->name) : NULL),
	};
	output_row(o, cells);
}

/* Those of the one, then what only the other has. */
static void put_fields(struct output *o, const Synod__Admin__ConflictInfo *k)
{
	for (size_t i = 0; i < k->a->n_cells; i++)
		if (find_cell(k->a, k->a->cells[i]->name) == k->a->cells[i])
			put_field_row(o, k, k->a->cells[i]);
	for (size_t i = 0; i < k->b->n_cells; i++)
		if (!find_cell(k->a, k->b->cells[i]->name) &&
		    find_cell(k->b, k->b->cells[i]->name) == k->b->cells[i])
			put_field_row(o, k, k->b->cells[i]);
}

/* -- all of it ------------------------------------------------------------- */

static void put_verdict(FILE *out, const Synod__Admin__ConflictInfo *k)
{
	char when[OUTPUT_TEXT_MAX];
	struct column fine = {.kind = COLUMN_TIME, .flags = COLUMN_IS_FINE};
	if (strcmp(k->state, "script") == 0)
		fprintf(out,
			"state     open: waiting for its script; until then "
			"all sides keep the version from %s\n",
			k->winner);
	else if (strcmp(k->state, "open") == 0)
		conflict_put_open(k, out);
	else if (k->n_result > 0)
		fprintf(out, "state     %s: the row %s\n", k->state,
			strcmp(k->rule, "merge") == 0 &&
					strcmp(k->state, "resolved") != 0
				? "was merged from both versions"
				: "has the values shown under RESULT");
	else
		fprintf(out, "state     %s: the version from %s won\n",
			k->state, k->winner);
	fprintf(out, "rule      %s%s%s\n", k->rule, k->reason[0] ? ": " : "",
		CONFLICT_REASON(k));
	if (k->resolved_us > 0) {
		output_put_shown(&fine, (uint64_t)k->resolved_us, when);
		fprintf(out, "%s  %s by %s\n",
			strcmp(k->state, "undone") == 0 ? "undone  "
							: "resolved",
			when, k->resolved_by);
	}
}

/* Where it comes from, when nobody saw both changes happen. */
static const char *origin_of_kind(const char *kind)
{
	if (strcmp(kind, "gap") == 0)
		return "found while resynchronizing after a lost replication "
		       "position, so it is unknown which side changed the row "
		       "last (see synodctl gap list)";
	if (strcmp(kind, "initial") == 0)
		return "the sides already differed at the initial load";
	if (strcmp(kind, "unique") == 0)
		return "two different rows have the same value in a unique "
		       "column; --pick deletes the other row, or --set gives "
		       "the second row another value";
	return NULL;
}

static void put_conflict_head(FILE *out, const Synod__Admin__ConflictInfo *k)
{
	char when[OUTPUT_TEXT_MAX];
	struct column fine = {.kind = COLUMN_TIME, .flags = COLUMN_IS_FINE};
	output_put_shown(&fine, (uint64_t)k->time_us, when);
	fprintf(out,
		"conflict  %" PRIu64 "   %s/%s   %s   %s\n"
		"detected  %s at index %" PRIu64 "\n",
		k->id, k->sync, k->table, k->key, k->kind, when, k->index);
	const char *origin = origin_of_kind(k->kind);
	if (origin)
		fprintf(out, "origin    %s\n", origin);
	put_verdict(out, k);
	fputc('\n', out);
}

static void summarise_conflict(struct output *o,
			       const Synod__Admin__ConflictInfo *k)
{
	char when[OUTPUT_TEXT_MAX];
	const struct {
		const char *key, *text;
	} texts[] = {
		{"sync", k->sync},      {"table", k->table},
		{"key", k->key},        {"kind", k->kind},
		{"state", k->state},    {"winner", k->winner},
		{"rule", k->rule},      {"reason", CONFLICT_REASON(k)},
		{"by", k->resolved_by},
	};
	output_summary_number(o, "id", k->id);
	output_summary_number(o, "index", k->index);
	for (size_t i = 0; i < N_OF(texts); i++)
		output_summary(o, texts[i].key, json_string(texts[i].text));
	conflict_summarise(k, o);
	output_put_raw(COLUMN_TIME, (uint64_t)k->time_us, when);
	output_summary(o, "detected", json_string(when));
	output_put_raw(COLUMN_TIME, (uint64_t)k->resolved_us, when);
	output_summary(o, "resolved",
		       k->resolved_us > 0 ? json_string(when) : json_null());
}

/* The titles of a and b are the names of their connections. */
static const struct column field_columns[] = {
	{"field", "FIELD", COLUMN_TEXT, 0},
	{"a", NULL, COLUMN_TEXT, 0},
	{"b", NULL, COLUMN_TEXT, 0},
	{"differs", "DIFFERS", COLUMN_BOOL, 0},
	{"base", "BEFORE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"result", "RESULT", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"choice", "CHOICE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"key", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"open", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
	{"now", "NOW", COLUMN_TEXT, 0},
};
SHAPE(conflict_field, field_columns);

static void show_conflict(struct output *o, const Synod__Admin__ConflictInfo *k)
{
	struct column columns[N_OF(field_columns)];
	struct column versions[N_OF(version_columns)];

	memcpy(columns, field_columns, sizeof columns);
	columns[1].title = k->a->connection;
	columns[2].title = k->b->connection;
	for (size_t i = 0; !k->now && i < N_OF(columns); i++)
		if (strcmp(columns[i].name, "now") == 0)
			columns[i].flags = COLUMN_IS_HIDDEN;
	output_begin(o, columns, N_OF(columns));
	summarise_conflict(o, k);
	if (output_is_table(o))
		put_conflict_head(o->file, k);
	memcpy(versions, version_columns, sizeof versions);
	if (is_open(k))
		versions[N_OF(versions) - 1].title = "PROVISIONAL-WINNER";
	output_aside_begin(o, "versions", versions, N_OF(versions));
	put_version(o, "a", k->a, k->winner);
	put_version(o, "b", k->b, k->winner);
	output_aside_end(o);
	if (output_is_table(o))
		fputc('\n', o->file);
	put_fields(o, k);
	/* The columns live in this function. */
	output_flush(o);
}

/* TSV and CSV do not name the connections. */
static void note_conflict(struct ctl *c, const Synod__Admin__ConflictInfo *k)
{
	if (c->output.format != OUTPUT_TSV && c->output.format != OUTPUT_CSV)
		return;
	ctl_note(c,
		 "conflict %" PRIu64
		 " (%s, %s) in %s/%s, row %s: %swinner %s, rule %s",
		 k->id, k->kind, k->state, k->sync, k->table, k->key,
		 is_open(k) ? "provisional " : "", k->winner, k->rule);
	ctl_note(c,
		 "columns: field, value from %s, value from %s, differs, "
		 "before, result, choice%s",
		 k->a->connection, k->b->connection, k->now ? ", now" : "");
}

static int run_conflict_show(struct ctl *c)
{
	uint64_t id = 0;
	int rc = act_ids(c, 'c', &id);

	if (rc)
		return rc;
	c->output.has_whole_lines = true;
	rc = pages_ask_conflict(c, id);
	if (rc)
		return rc;

	const Synod__Admin__ConflictsResponse *r = c->response->conflicts;
	if (r->n_conflicts != 1 || !r->conflicts[0]->a || !r->conflicts[0]->b)
		return ctl_fail_answer(c, "the requested conflict");
	note_conflict(c, r->conflicts[0]);
	show_conflict(&c->output, r->conflicts[0]);
	return 0;
}

static const struct ctl_flag show_flags[] = {OPTION_REVEAL, {0}};

static const struct result_member conflict_summary[] = {
	{.name = "id", .kind = COLUMN_NUMBER},
	{.name = "index", .kind = COLUMN_NUMBER},
	{.name = "sync", .kind = COLUMN_TEXT},
	{.name = "table", .kind = COLUMN_TEXT},
	{.name = "key", .kind = COLUMN_TEXT},
	{.name = "kind", .kind = COLUMN_TEXT},
	{.name = "state", .kind = COLUMN_TEXT},
	{.name = "winner", .kind = COLUMN_TEXT},
	{.name = "rule", .kind = COLUMN_TEXT},
	{.name = "reason", .kind = COLUMN_TEXT},
	{.name = "by", .kind = COLUMN_TEXT},
	{.name = "detected", .kind = COLUMN_TIME},
	{.name = "resolved", .kind = COLUMN_TIME},
	{.name = "changed_since", .kind = COLUMN_BOOL},
	{.name = "picks", .kind = COLUMN_LIST},
	{.name = "closes",
	 .schema = "{'type':'array','items':{'type':'integer','format':'int64'}"
		   "}"},
	{.name = "versions", .rows = {&shape_conflict_version}},
	{0},
};

const struct ctl_command command_conflict_show = {
	.noun = "conflict",
	.verb = "show",
	.args = "ID",
	.summary = "show both versions of a conflicting row",
	.detail = "Shows the two versions side by side, the rule that was "
		  "applied and the reason. VECTOR is the version vector: for "
		  "each connection, the newest log index that the side had "
		  "received when the version was written. The changes conflict "
		  "because neither vector includes the INDEX of the other "
		  "version. docs/guides/conflicts.md explains the rules.",
	.flags = show_flags,
	.examples = {"synodctl conflict show 41",
		     "synodctl conflict show 41 -o json"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument ID; see synodctl conflict list",
	.role = ROLE_OPERATOR,
	.route = {.method = "GET", .path = "/conflicts/{id}", .args = "id"},
	.result = {.rows = {&shape_conflict_field},
		   .summary = conflict_summary},
	.group = GROUP_DECIDE,
	.order = 420,
	.api_order = 461,
	.run = run_conflict_show,
};
