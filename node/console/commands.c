#include "node/console/commands.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/ctl/ctl.h"

const struct commands_block commands_blocks[] = {
	/* Health and its next step, syncs, tasks, nodes, certificates. */
	{"status", ROLE_VIEWER, {"status"}},
	{"disks", ROLE_VIEWER, {"limit", "list"}},
	{"schema", ROLE_VIEWER, {"schema", "pending", "--brief"}},
	{"failovers",
	 ROLE_VIEWER,
	 {"events", "-n", "12", "--type", "failover,leader_elected"}},
	/* The last phase of a fail-over: apart, for there are many. */
	{"working",
	 ROLE_VIEWER,
	 {"events", "-n", "20", "--type", "task_working"}},
	{"conflicts",
	 ROLE_OPERATOR,
	 {"conflict", "list", "--open", "-n", "20"}},
	{"letters", ROLE_OPERATOR, {"dlq", "list", "-n", "20"}},
	{"changes", ROLE_OPERATOR, {"log", "rows", "-n", "30"}},
	{0},
};

/* Never one that names a file of the node or an endpoint, that waits for Ctrl-C
 * (--watch, --follow, --wait, verify paused), or that gives a token. `file` can
 * only be "-". */
const struct commands_allowed commands_allowed[] = {
	{"status", ""},
	{"doctor", ""},
	{"events", "limit type"},
	{"audit list", "limit from"},
	{"log rows", "limit from"},
	{"limit list", ""},
	{"check cert", ""},
	{"check disk", ""},
	{"node list", ""},
	{"node drain", "yes"},
	{"node undrain", "yes"},
	{"sync list", ""},
	{"sync show", ""},
	{"sync lag", ""},
	{"sync pause", "table reason yes"},
	{"sync resume", "table yes"},
	{"sync move", "to unpin yes"},
	{"flag list", ""},
	{"flag owner", ""},
	{"flag set", "message yes"},
	{"verify status", "table"},
	{"conflict list", "open kind state rule since row sync table limit"},
	{"conflict show", ""},
	{"conflict resolve", "pick set null keep force yes"},
	{"conflict undo", "pick force yes"},
	{"dlq list", "limit"},
	{"dlq show", ""},
	{"dlq replay", "all held sync yes"},
	{"dlq discard", "all sync yes"},
	{"gap list", "limit"},
	{"gap show", "from limit"},
	{"schema pending", "brief"},
	{"schema show", ""},
	{"schema approve", "plan yes"},
	{"schema reject", "plan yes"},
	{"config new",
	 "api choices from to both-ways set all file rule first authority sync alone"},
	{"config validate", "file"},
	{"config plan", "file prune create"},
	{"config apply", "file plan prune create message yes"},
	{"config rollback", "plan prune message yes"},
	{"config history", "limit"},
	{"config export", "all"},
	{"connection list", ""},
	{"connection types", ""},
	{"connection test", ""},
	{"connection schema", "all"},
	{"connection setup", "sql file create"},
	{"secret list", ""},
	{"secret set", ""},
	{0},
};

static const char *flags_of(const char *command)
{
	const struct commands_allowed *a = commands_allowed;

	while (a->command && strcmp(a->command, command) != 0)
		a++;
	return a->flags;
}

/* -- texts ----------------------------------------------------------------- */
struct blob *commands_print(json_t *value)
{
	/* As synodctl: 17 digits would show 0.1 as 0.10000000000000001. */
	char *text = json_dumps(value, JSON_COMPACT | JSON_REAL_PRECISION(15));

	CHECK(text);
	struct blob *printed = blob_copy(text, strlen(text));
	free(text);
	json_decref(value);
	return printed;
}

/* -- a run ----------------------------------------------------------------- */
json_t *commands_run(const struct commands_line *line,
		     struct local_link_call *trip)
{
	const struct ctl_host host = {.endpoint = line->endpoint,
				      .author = trip->caller.name,
				      .input = line->input,
				      .flags_of = flags_of};
	char *argv[LIMIT_PAGE_ARGS + 2] = {ctl_text("synodctl")};
	char *out = NULL, *err = NULL;
	size_t out_len = 0, err_len = 0;
	const struct ctl_world world = {.out = open_memstream(&out, &out_len),
					.err = open_memstream(&err, &err_len),
					.in_fd = -1,
					.link = &local_link_ops,
					.link_ctx = trip,
					.host = &host};
	int argc = 1;

	CHECK(world.out && world.err);
	for (; line->args[argc - 1]; argc++) {
		CHECK(argc <= LIMIT_PAGE_ARGS);
		argv[argc] = ctl_text(line->args[argc - 1]);
	}
	const int code = ctl_main(&world, argc, argv);
	CHECK(fclose(world.out) == 0);
	CHECK(fclose(world.err) == 0);
	json_t *result =
		json_pack("{s:i,s:o?,s:o}", "exit", code, "out",
			  json_loadb(out, out_len, JSON_ALLOW_NUL, NULL), "err",
			  output_string(err));
	CHECK(result);
	free(out);
	free(err);
	return result;
}

static bool read_args(const json_t *list, const char **args)
{
	const size_t n = json_array_size(list);

	if (n == 0 || n > LIMIT_PAGE_ARGS)
		return false;
	for (size_t i = 0; i < n; i++) {
		args[i] = json_string_value(json_array_get(list, i));
		if (!args[i])
			return false;
	}
	return true;
}

int commands_run_body(const char *endpoint, struct bytes body,
		      struct local_link_call *trip, json_t **out, struct err *e)
{
	const char *args[LIMIT_PAGE_ARGS + 1] = {0};
	json_t *asked = json_loadb((const char *)body.data, body.len, 0, NULL);
	const json_t *input = json_object_get(asked, "input");
	const char *text =
		input && !json_is_null(input) ? json_string_value(input) : "";
	int rc = 0;

	if (text && read_args(json_object_get(asked, "args"), args))
		*out = commands_run(
			&(struct commands_line){endpoint, args,
						bytes_of_text(text)},
			trip);
	else
		rc = err_set(
			e, ERR_INVALID,
			"the request body must be JSON with `args` (a list of 1 to %d strings) and optionally `input` (a string)",
			LIMIT_PAGE_ARGS);
	json_decref(asked);
	return rc;
}
