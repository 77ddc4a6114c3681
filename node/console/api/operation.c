#include "node/console/api/operation.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "node/console/api/problem.h"
#include "node/ctl/stop.h"
#include "proto/role.h"

enum {
	ARENA_BYTES = 4096,
	ROWS_BYTES = 32 << 20, /* of a response; beyond: ERR_LIMIT */
	NOTES_MAX = 1000,      /* the rest is left out */
};

static json_t *name_of(const struct operation *op)
{
	char name[COMMAND_NAME_MAX];

	command_id(op->command, '.', name);
	return json_string(name);
}

static json_t *usage_problem(const struct operation *op, const char *detail)
{
	char name[COMMAND_NAME_MAX], hint[2 * COMMAND_NAME_MAX];

	command_id(op->command, '.', name);
	(void)snprintf(hint, sizeof hint,
		       "see the operation %s in " ROUTES_PREFIX "/openapi.json",
		       name);
	return problem_new(400, NULL, detail, hint);
}

/* -- the request ----------------------------------------------------------- */
static bool is_yaml(const char *type)
{
	static const char *const types[] = {"application/yaml",
					    "application/x-yaml", "text/yaml"};

	for (size_t i = 0; type && i < N_OF(types); i++)
		if (strncasecmp(type, types[i], strlen(types[i])) == 0)
			return true;
	return false;
}

static int read_body(struct operation *op, const struct operation_request *in,
		     struct err *e)
{
	const char *text = (const char *)in->body.data;
	json_error_t where;

	if (in->body.len == 0) {
		op->values = json_object();
		return 0;
	}
	if (is_yaml(in->content_type)) {
		op->values =
			json_pack("{s:o}", "definition",
				  json_stringn_nocheck(text, in->body.len));
		return 0;
	}
	op->values =
		json_loadb(text, in->body.len, JSON_REJECT_DUPLICATES, &where);
	if (json_is_object(op->values))
		return 0;
	/* Not jansson's message, which may quote a secret. */
	return err_set(
		e, ERR_INVALID,
		"the request body is not a JSON object with unique keys (line %d, column %d); "
		"send a definition file as application/yaml",
		where.line, where.column);
}

static int choose_form(struct operation *op, const char *accept, struct err *e)
{
	const struct ctl_command *c = op->command;
	const bool wants_lines = accept && strstr(accept, API_JSON_LINES);

	op->is_live =
		json_is_true(json_object_get(op->values, "follow")) ||
		(c->route.traits & API_ENDLESS &&
		 !json_integer_value(json_object_get(op->values, "count")));
	op->media_type = c->route.media_type;
	if (op->is_live || (wants_lines && c->route.traits & API_STREAMS))
		op->media_type = API_JSON_LINES;
	else if (c->route.media_type && accept && strstr(accept, API_BYTES))
		op->media_type = API_BYTES;
	op->is_long = op->media_type || routes_may_wait(c);
	if (!paging_applies(c))
		return 0;
	if (!op->media_type)
		return paging_begin(c, op->values, &op->paging, e);
	return json_object_get(op->values, "cursor")
		       ? err_set(e, ERR_INVALID,
				 "a stream has no pages; omit 'cursor'")
		       : 0;
}

static unsigned refuse_path(const struct operation *op,
			    const struct operation_request *in,
			    json_t **problem)
{
	char detail[ERR_TEXT_MAX];

	if (op->allowed[0])
		(void)snprintf(detail, sizeof detail,
			       ROUTES_PREFIX "%.200s requires %s, not %.16s",
			       in->path, op->allowed, in->method);
	else
		(void)snprintf(detail, sizeof detail,
			       "the API has no path " ROUTES_PREFIX "%.200s",
			       in->path);
	const unsigned status = op->allowed[0] ? 405 : 404;

	*problem = problem_new(status, NULL, detail,
			       "GET " ROUTES_PREFIX " lists the operations");
	return status;
}

/* The node checks each of the command's requests again. This check comes first,
 * so that the answer does not depend on the parameters or on the state. */
static unsigned refuse_role(const struct operation *op,
			    const struct operation_request *in,
			    json_t **problem)
{
	const char *needed = role_name(routes_role(op->command));
	char name[COMMAND_NAME_MAX], detail[ERR_TEXT_MAX], hint[ERR_TEXT_MAX];

	command_id(op->command, ' ', name);
	(void)snprintf(
		detail, sizeof detail,
		"%.200s has the role %s, but \"%s\" requires the role %s",
		in->who, role_name(in->role), name, needed);
	(void)snprintf(hint, sizeof hint,
		       "ask an administrator for a token with the role %s",
		       needed);
	*problem = problem_new(403, NULL, detail, hint);
	return 403;
}

unsigned operation_begin(struct operation *op,
			 const struct operation_request *request,
			 json_t **problem)
{
	struct err e = {0};

	*op = (struct operation){0};
	arena_init(&op->arena, ARENA_BYTES);
	op->command = routes_find(request->method, request->path, op->allowed);
	if (!op->command)
		return refuse_path(op, request, problem);
	if (request->role < routes_role(op->command))
		return refuse_role(op, request, problem);
	routes_read_path(op->command, request->path, request->query);
	if (read_body(op, request, &e) ||
	    params_read(op->command, request->query, op->values, &e) ||
	    choose_form(op, request->accept, &e)) {
		*problem = usage_problem(op, e.text);
		return 400;
	}
	params_make_line(op->command, op->values, &op->arena, &op->line);
	if (op->media_type)
		params_add_flag(op->command, "--output=jsonl", &op->line);
	op->err = open_memstream(&op->err_text, &op->err_len);
	CHECK(op->err);
	return 0;
}

/* -- the run --------------------------------------------------------------- */
void operation_run(struct operation *op, const char *endpoint,
		   struct local_link_call *trip, FILE *out)
{
	const struct stop_source source = {local_link_wait, trip};
	const struct ctl_host host = {.endpoint = endpoint,
				      .author = trip->caller.name,
				      .input = op->line.input,
				      .typed_name = op->line.typed_name,
				      .outcome = &op->outcome,
				      .rows_bytes_max = ROWS_BYTES};
	const struct ctl_world world = {.out = out ? out : op->err,
					.err = op->err,
					.in_fd = -1,
					.link = &local_link_ops,
					.link_ctx = trip,
					.host = &host};

	trip->is_unlimited = true;
	stop_use_source(&source);
	op->exit_code = ctl_main(&world, op->line.argc, op->line.argv);
	stop_use_source(NULL);
}

json_t *operation_notes(struct operation *op)
{
	static const char prefix[] = "synodctl: ";
	json_t *notes = json_array();
	char *rest = NULL;

	CHECK(fflush(op->err) == 0);
	char *text = mem_strdup(op->err_text);

	for (const char *line = strtok_r(text, "\n", &rest);
	     line && json_array_size(notes) < NOTES_MAX;
	     line = strtok_r(NULL, "\n", &rest)) {
		if (strncmp(line, prefix, strlen(prefix)) == 0)
			line += strlen(prefix);
		json_array_append_new(notes, output_string(line));
	}
	free(text);
	return notes;
}

/* -- the response ---------------------------------------------------------- */
/* A definition's plan has a hash; that of a repair or a restore has an ID. */
static json_t *plan_of(const json_t *summary)
{
	json_t *hash = json_object_get(summary, "plan");
	const json_t *id = json_object_get(summary, "plan_id");

	if (json_is_string(hash))
		return json_incref(hash);
	if (!id)
		id = json_object_get(summary, "id");
	return json_sprintf("%lld", (long long)json_integer_value(id));
}

static json_t *confirmation_problem(const struct operation *op)
{
	const struct ctl_outcome *o = &op->outcome;
	const char *name = params_confirmation(op->command);
	char hint[ERR_TEXT_MAX];
	json_t *value = json_true();

	if (o->name) {
		name = "confirm";
		value = output_string(o->name);
	} else if (name && strcmp(name, "plan") == 0) {
		value = plan_of(o->summary);
	} else {
		name = "yes";
	}
	char *text = json_dumps(value, JSON_ENCODE_ANY);

	(void)snprintf(hint, sizeof hint,
		       "nothing was changed; "
		       "to proceed, repeat the request with \"%s\": %.300s%s",
		       name, text ? text : "",
		       op->command == &command_restore
			       ? " in place of table, at, where and sync"
			       : "");
	free(text);
	json_t *problem = problem_new(428, NULL, o->effect, hint);

	json_object_set_new(problem, "confirmation",
			    json_pack("{s:o}", name, value));
	return problem;
}

/* The command prints the problems separately, and its error only counts them.
 */
static json_t *definition_problem(const json_t *problems)
{
	const json_t *first = json_array_get(problems, 0);
	const char *text = json_string_value(json_object_get(first, "text"));
	char detail[2 * ERR_TEXT_MAX];

	(void)snprintf(
		detail, sizeof detail,
		"the definition is not valid: line %lld, column %lld: %.500s%s",
		(long long)json_integer_value(json_object_get(first, "line")),
		(long long)json_integer_value(json_object_get(first, "column")),
		text ? text : "",
		json_array_size(problems) > 1
			? " (see summary.problems for more)"
			: "");
	return problem_new(422, err_name(ERR_INVALID), detail,
			   json_string_value(json_object_get(first, "hint")));
}

static json_t *failure_problem(const struct operation *op)
{
	static const char help[] = "synodctl help";
	const struct ctl_failure *f = &op->outcome.failure;
	const json_t *problems =
		json_object_get(op->outcome.summary, "problems");
	unsigned status = problem_status(f->code);

	if (op->outcome.effect)
		return confirmation_problem(op);
	if (strcmp(f->code, err_name(ERR_INVALID)) == 0 &&
	    json_array_size(problems))
		return definition_problem(problems);
	if (strncmp(f->hint, help, strlen(help)) == 0 && status == 400)
		return usage_problem(op, f->text);
	/* The caller has the role, so it is the other system that refused. */
	if (status == 403 && strcmp(op->command->noun, "connection") == 0)
		status = 502;
	return problem_new(status, f->code, f->text, f->hint);
}

/* The check commands have the exit codes of a monitoring plugin. */
static const char *outcome_name(const struct operation *op)
{
	if (op->exit_code == EXIT_DONE)
		return "ok";
	if (op->exit_code == EXIT_PENDING)
		return "pending";
	return op->exit_code == EXIT_DIFFERENT ? "different" : "unhealthy";
}

unsigned operation_end(struct operation *op, json_t **body)
{
	const struct ctl_outcome *o = &op->outcome;
	const struct ctl_failure *f = &o->failure;
	const bool is_pending =
		op->exit_code == EXIT_PENDING && !op->media_type;
	json_t *notes = operation_notes(op);
	unsigned status = is_pending ? 202 : 200;

	if (f->is_set && !is_pending) {
		*body = failure_problem(op);
		status = (unsigned)json_integer_value(
			json_object_get(*body, "status"));
		json_object_set_new(*body, "operation", name_of(op));
	} else {
		*body = json_pack("{s:o,s:s}", "operation", name_of(op),
				  "outcome", outcome_name(op));
		if (f->is_set)
			json_array_append_new(notes, output_string(f->text));
		if (paging_applies(op->command) && !op->media_type)
			json_object_set_new(
				*body, "next_cursor",
				paging_end(op->command, &op->paging, o));
	}
	json_object_set(*body, "result", o->rows);
	json_object_set(*body, "summary", o->summary);
	json_object_set_new(*body, "notes", notes);
	return status;
}

void operation_clear(struct operation *op)
{
	if (op->err)
		(void)fclose(op->err);
	free(op->err_text);
	free(op->outcome.effect);
	free(op->outcome.name);
	json_decref(op->outcome.rows);
	json_decref(op->outcome.summary);
	json_decref(op->values);
	arena_free(&op->arena);
	*op = (struct operation){0};
}
