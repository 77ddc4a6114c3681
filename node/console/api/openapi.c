#include "node/console/api/openapi.h"

#include <ctype.h>
#include <string.h>

#include "node/console/api/problem.h"
#include "node/console/api/schemas.h"
#include "proto/role.h"

static const char COMPONENTS[] =
	"{'securitySchemes':{'bearer':{'type':'http','scheme':'bearer'}},"
	"'schemas':{"
	"'Outcome':{'type':'string',"
	"'enum':['ok','different','unhealthy','pending'],"
	"'description':'different: differences were found. unhealthy: a check "
	"failed. pending: the work continues in the cluster.'},"
	"'Confirmation':{'type':'object',"
	"'description':'The parameter that confirms the request.',"
	"'properties':{'yes':{'type':'boolean'},'plan':{'type':'string'},"
	"'confirm':{'type':'string'}}},"
	"'Problem':{'type':'object',"
	"'description':'Problem details (RFC 9457). If the command has run, "
	"result and summary hold what it found, such as a plan.',"
	"'required':['type','title','status','detail','code','hint'],"
	"'properties':{'type':{'type':'string'},'title':{'type':'string'},"
	"'status':{'type':'integer'},'detail':{'type':'string'},"
	"'code':{'type':'string','description':'The Synod error code.'},"
	"'hint':{'type':'string','nullable':true},"
	"'confirmation':{'$ref':'#/components/schemas/Confirmation'},"
	"'operation':{'type':'string'},"
	"'result':{'type':'array','items':{" RESULT_ANY_OBJECT "}},"
	"'summary':{" RESULT_ANY_OBJECT "},"
	"'notes':{'type':'array','items':{'type':'string'}}}},"
	"'Overview':{'type':'object','required':['session','blocks','curves'],"
	"'properties':{'session':{" RESULT_ANY_OBJECT "},"
	"'blocks':{" RESULT_ANY_OBJECT "},"
	"'curves':{" RESULT_ANY_OBJECT "}}}}}";

static const char OVERVIEW[] =
	"{'operationId':'overview','tags':['cluster'],"
	"'summary':'Get the overview that the console polls.',"
	"'description':'The node builds it at most once every two seconds. Its "
	"blocks follow the needs of the console and may change. Required role: "
	"viewer.','x-synod-role':'viewer','x-synod-risk':'read',"
	"'responses':{'200':{'description':'The overview.','content':{"
	"'application/json':{'schema':{"
	"'$ref':'#/components/schemas/Overview'}}}}}}";

static const char INTRODUCTION[] =
	"Each operation runs the synodctl command of the same name, "
	"with the same role and audit record. "
	"A flag such as --dry-run is the parameter dry_run. "
	"Where a description names an exit code, "
	"the response has the outcome unhealthy (5), different (6) or pending (7), "
	"or is a problem.";

static const char *const risks[] = {[RISK_READ] = "read",
				    [RISK_SAFE] = "safe",
				    [RISK_DISRUPTIVE] = "disruptive",
				    [RISK_DESTRUCTIVE] = "destructive"};

static json_t *list_parameters(const struct ctl_command *c)
{
	json_t *list = json_array();
	struct params all;

	params_list(c, &all);
	for (size_t i = 0; i < all.n; i++) {
		const struct params_entry *p = &all.list[i];

		if (p->is_in_path || !routes_has_body(c))
			json_array_append_new(
				list,
				json_pack("{s:s,s:s,s:b,s:o*,s:o}", "name",
					  p->name, "in",
					  p->is_in_path ? "path" : "query",
					  "required", p->is_required,
					  "description",
					  p->doc ? schemas_sentence(p->doc)
						 : NULL,
					  "schema", schemas_of_parameter(p)));
	}
	return list;
}

/* Takes the schema. */
static json_t *content_of(const char *media_type, json_t *schema)
{
	return json_pack("{s:{s:o}}", media_type, "schema", schema);
}

static void add_response(json_t *responses, const char *status,
			 const char *description, json_t *content)
{
	json_object_set_new(responses, status,
			    json_pack("{s:s,s:o}", "description", description,
				      "content", content));
}

static void add_problem(json_t *responses, const char *status,
			const char *description)
{
	add_response(responses, status, description,
		     content_of(PROBLEM_MEDIA_TYPE,
				json_pack("{s:s}", "$ref",
					  "#/components/schemas/Problem")));
}

static void add_problems(json_t *responses)
{
	add_problem(responses, "400", "A parameter is not valid.");
	add_problem(responses, "401", "The token is missing or not valid.");
	add_problem(responses, "403", "The role does not allow this.");
	add_problem(responses, "default", "The operation failed.");
}

static json_t *download_content(const struct ctl_command *c)
{
	static const char bytes[] = "{'type':'string','format':'binary'}";
	json_t *content = content_of(API_BYTES, schemas_literal(bytes));

	json_object_update_new(content, content_of(c->route.media_type,
						   schemas_literal(bytes)));
	return content;
}

static json_t *list_responses(const struct ctl_command *c, json_t *named)
{
	json_t *responses = json_object();

	if (c->route.media_type) {
		add_response(
			responses, "200",
			"The file. "
			"If the transfer is cut off, the file is incomplete.",
			download_content(c));
		add_problems(responses);
		return responses;
	}
	json_t *schema = schemas_of_response(c, named);
	json_t *content = content_of("application/json", json_incref(schema));

	if (c->route.traits & API_STREAMS)
		json_object_update_new(
			content,
			content_of(API_JSON_LINES, schemas_of_row(c, named)));
	add_response(responses, "200", "The result.", content);
	add_response(responses, "202", "The work continues in the cluster.",
		     content_of("application/json", schema));
	if (params_confirmation(c))
		add_problem(
			responses, "428",
			"Nothing was changed. "
			"To proceed, repeat the request with the parameter in `confirmation`.");
	add_problems(responses);
	return responses;
}

static json_t *describe_operation(const struct ctl_command *c, json_t *named)
{
	const char *role = role_name(routes_role(c));
	/* Generated clients name their classes after the tags. */
	const char *noun = c->former.noun ? c->former.noun : c->noun;
	char name[COMMAND_NAME_MAX];
	bool is_required = false;
	json_t *body = schemas_of_request(c, named, &is_required);

	command_id(c, '.', name);
	return json_pack("{s:s,s:[s],s:o,s:o,s:s,s:s,s:o,s:o*,s:o}",
			 "operationId", name, "tags",
			 c->verb ? noun : "cluster", "summary",
			 schemas_sentence(c->summary), "description",
			 json_sprintf("Required role: %s.%s%s", role,
				      c->detail ? "\n\n" : "",
				      c->detail ? c->detail : ""),
			 "x-synod-role", role, "x-synod-risk", risks[c->risk],
			 "parameters", list_parameters(c), "requestBody",
			 body ? json_pack("{s:b,s:o}", "required", is_required,
					  "content",
					  content_of("application/json", body))
			      : NULL,
			 "responses", list_responses(c, named));
}

/* Takes the operation. */
static void add_operation(json_t *paths, const char *method, const char *path,
			  json_t *operation)
{
	char full[2 * COMMAND_NAME_MAX], lower[ROUTES_METHODS_MAX] = "";

	(void)snprintf(full, sizeof full, ROUTES_PREFIX "%s", path);
	for (size_t i = 0; method[i] && i + 1 < sizeof lower; i++)
		lower[i] = (char)tolower((unsigned char)method[i]);
	if (!json_object_get(paths, full))
		json_object_set_new(paths, full, json_object());
	json_object_set_new(json_object_get(paths, full), lower, operation);
}

json_t *openapi_document(void)
{
	json_t *components = schemas_literal(COMPONENTS),
	       *paths = json_object();
	json_t *overview = schemas_literal(OVERVIEW);

	for (size_t i = 0; commands_in_api_order[i]; i++) {
		const struct ctl_command *c = commands_in_api_order[i];

		if (!c->route.path)
			continue;
		add_operation(
			paths, c->route.method, c->route.path,
			describe_operation(
				c, json_object_get(components, "schemas")));
	}
	add_problems(json_object_get(overview, "responses"));
	add_operation(paths, "GET", "/overview", overview);
	return json_pack("{s:s,s:{s:s,s:s,s:s},s:[{s:[]}],s:o,s:o}", "openapi",
			 "3.0.3", "info", "title", "Synod", "version",
			 SYNOD_VERSION, "description", INTRODUCTION, "security",
			 "bearer", "paths", paths, "components", components);
}

static json_t *list_arguments(const struct ctl_command *c)
{
	json_t *list = json_array();
	struct params all;

	params_list(c, &all);
	for (size_t i = 0; i < all.n; i++)
		if (all.list[i].use == PARAMS_ARGUMENT)
			json_array_append_new(list,
					      json_string(all.list[i].name));
	return list;
}

json_t *openapi_index(void)
{
	json_t *operations = json_object(), *local = json_object();
	char name[COMMAND_NAME_MAX], typed[COMMAND_NAME_MAX];

	for (size_t i = 0; commands_in_api_order[i]; i++) {
		const struct ctl_command *c = commands_in_api_order[i];

		command_id(c, '.', name);
		if (!c->route.path) {
			json_object_set_new(local, name,
					    json_string(c->without_route));
			continue;
		}
		command_name(c, ' ', typed);
		json_object_set_new(operations, name,
				    json_pack("{s:s,s:s+,s:s,s:o,s:s}",
					      "method", c->route.method, "path",
					      ROUTES_PREFIX, c->route.path,
					      "role", role_name(routes_role(c)),
					      "arguments", list_arguments(c),
					      "command", typed));
	}
	return json_pack("{s:s,s:o,s:o}", "openapi",
			 ROUTES_PREFIX "/openapi.json", "operations",
			 operations, "local", local);
}
