/* synodctl conflict export: the journal with all images, an object a line. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/conflict_advice.h"
#include "node/ctl/pages.h"

/* -- one line -------------------------------------------------------------- */

/* What is not told of a row is not there. */
static json_t *json_of_image(Synod__Admin__Cell *const *cells, size_t n)
{
	json_t *out = json_object();
	for (size_t i = 0; i < n; i++)
		if (!cells[i]->is_absent)
			json_object_set_new(
				out, cells[i]->name,
				cells[i]->is_null
					? json_null()
					: json_string(cells[i]->value));
	return out;
}

static void set_time_member(json_t *out, const char *key, int64_t us)
{
	char text[OUTPUT_TEXT_MAX];
	output_put_raw(COLUMN_TIME, (uint64_t)us, text);
	json_object_set_new(out, key, us > 0 ? json_string(text) : json_null());
}

static json_t *json_of_version(const Synod__Admin__Version *v)
{
	json_t *out = json_object();
	json_t *vector = json_object();
	if (!v)
		return json_null();
	json_object_set_new(out, "connection", json_string(v->connection));
	json_object_set_new(out, "index", json_integer((json_int_t)v->index));
	set_time_member(out, "written", v->stamp_us);
	json_object_set_new(out, "deleted", json_boolean(v->is_delete));
	for (size_t i = 0; i < v->n_vector; i++)
		json_object_set_new(
			vector, v->vector[i]->key,
			json_integer((json_int_t)v->vector[i]->value));
	json_object_set_new(out, "knew", vector);
	json_object_set_new(out, "row", json_of_image(v->cells, v->n_cells));
	return out;
}

static json_t *json_of_choices(const Synod__Admin__ConflictInfo *k)
{
	json_t *out = json_array();
	for (size_t i = 0; i < k->n_choices; i++) {
		const Synod__Admin__FieldChoice *f = k->choices[i];
		json_array_append_new(
			out,
			json_pack("{s:s, s:s, s:s, s:b}", "field", f->field,
				  "from", f->from[0] ? f->from : "both", "rule",
				  f->rule, "open", f->is_open));
	}
	return out;
}

static json_t *line_of(const Synod__Admin__ConflictInfo *k)
{
	json_t *out = json_pack(
		"{s:I, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "id",
		(json_int_t)k->id, "sync", k->sync, "table", k->table, "key",
		k->key, "kind", k->kind, "state", k->state, "winner", k->winner,
		"rule", k->rule, "reason", CONFLICT_REASON(k), "resolved_by",
		k->resolved_by);
	set_time_member(out, "detected", k->time_us);
	set_time_member(out, "resolved", k->resolved_us);
	json_object_set_new(out, "a", json_of_version(k->a));
	json_object_set_new(out, "b", json_of_version(k->b));
	json_object_set_new(
		out, "base",
		k->n_made_from ? json_of_image(k->made_from, k->n_made_from)
			       : json_null());
	json_object_set_new(out, "result",
			    k->n_result ? json_of_image(k->result, k->n_result)
					: json_null());
	json_object_set_new(out, "fields", json_of_choices(k));
	return out;
}

/* -- all of them ----------------------------------------------------------- */

/* Where the lines go: a file, standard output, or with -o json one list. */
struct export
{
	FILE *out;
	json_t *list;
	uint64_t n;
};

static void put_all(struct export *x, const Synod__Admin__ConflictsResponse *r)
{
	for (size_t i = 0; i < r->n_conflicts; i++, x->n++) {
		json_t *line = line_of(r->conflicts[i]);
		if (x->list) {
			json_array_append_new(x->list, line);
			continue;
		}
		json_dumpf(line, x->out, JSON_COMPACT);
		fputc('\n', x->out);
		json_decref(line);
	}
}

/* Page by page: the journal may be larger than the memory of who asks. */
static int export_all(struct ctl *c, struct export *x)
{
	Synod__Admin__ConflictsRequest body;
	synod__admin__conflicts_request__init(&body);
	body.sync = ctl_text(c->options.sync);
	body.is_whole = true;
	do {
		int rc = pages_ask_conflicts(c, &body);
		if (rc)
			return rc;
		put_all(x, c->response->conflicts);
		/* A node that does not move on would be asked for ever. */
		uint64_t next = c->response->conflicts->next_id;
		body.from_id = next > body.from_id ? next : 0;
	} while (body.from_id);
	return 0;
}

static int fail_file(struct ctl *c, const char *path)
{
	return ctl_error(c, ERR_IO, NULL, "%.200s: %s", path, strerror(errno));
}

static int export_file(struct ctl *c, struct export *x, const char *path)
{
	x->out = fopen(path, "we");
	if (!x->out)
		return fail_file(c, path);
	int rc = export_all(c, x);
	bool is_bad = ferror(x->out);
	if ((fclose(x->out) || is_bad) && rc == 0)
		return fail_file(c, path);
	return rc;
}

static int run_conflict_export(struct ctl *c)
{
	struct export x = {.out = c->output.file};
	int rc;
	if (c->n_args > 0 && strcmp(c->args[0], "-") != 0) {
		rc = export_file(c, &x, c->args[0]);
	} else if (c->output.format == OUTPUT_JSON) {
		x.list = json_array();
		rc = export_all(c, &x);
		output_summary(&c->output, "conflicts", x.list);
	} else {
		rc = export_all(c, &x);
		if (rc == 0)
			output_finish(&c->output);
	}
	if (rc == 0)
		ctl_note(c, "%" PRIu64 " conflict%s", x.n, phrase_s(x.n));
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_TEXT("sync", 0, "NAME", sync, "only this sync"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_conflict_export = {
	.noun = "conflict",
	.verb = "export",
	.args = "[FILE]",
	.summary = "export the conflict journal as JSON Lines",
	.detail = "Writes one JSON object per conflict, with all versions of "
		  "the row, to FILE or standard output. Values are strings in "
		  "the text format of their type, and NULL is null. Columns "
		  "whose value is unknown are omitted.",
	.flags = flags,
	.examples = {"synodctl conflict export conflicts.jsonl",
		     "synodctl conflict export --sync stock | jq .rule"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/conflicts/export",
		  .media_type = API_JSON_LINES,
		  .file_name = "conflicts.jsonl"},
	.group = GROUP_DECIDE,
	.order = 450,
	.run = run_conflict_export,
};
