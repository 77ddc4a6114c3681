#include "node/ctl/context.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/phrase.h"
#include "node/config/config.h"
#include "node/ctl/command.h"

static const char **option_of(struct ctl_options *o, enum profile_setting which)
{
	const char **const all[PROFILE__N] = {&o->endpoint, &o->server_name,
					      &o->ca, &o->cert, &o->key};
	return all[which];
}

/* Who names a context and forgot an export would talk to another cluster. */
static void warn_of_export(struct ctl *c)
{
	const char *exported = getenv("SYNODCTL_ENDPOINT");

	if (c->options.context && exported && c->options.endpoint == exported &&
	    strcmp(exported, c->profile.values[PROFILE_ENDPOINT]) != 0)
		ctl_note(
			c,
			"SYNODCTL_ENDPOINT is set and overrides the endpoint of context '%s'",
			c->profile.name);
}

/* A script may have SYNOD_DATA for its own purposes and rely on the default. */
static bool is_default_better(const char *socket)
{
	return access(socket, F_OK) != 0 &&
	       access(&LINK_DEFAULT_ENDPOINT[strlen("ipc://")], F_OK) == 0;
}

/* In a node's container, the variables that configure it lead to its socket.
 * Other faults in those settings do not matter here. */
static void find_local_node(struct ctl *c)
{
	const char *path = node_config_default_path();
	char *url = c->profile.values[PROFILE_ENDPOINT];
	struct config_problems problems;
	struct node_config cfg;

	if (!path || c->options.endpoint)
		return;
	config_problems_init(&problems);
	(void)node_config_load(path, &cfg, &problems);
	if (cfg.admin.socket && cfg.admin.socket[0] == '/' &&
	    !is_default_better(cfg.admin.socket) &&
	    phrase_add(url, PROFILE_VALUE_MAX, "ipc://%s", cfg.admin.socket))
		c->options.endpoint = url;
	node_config_clear(&cfg);
	config_problems_clear(&problems);
}

int context_fill(struct ctl *c)
{
	struct profile *p = &c->profile;
	struct err e = {0};

	/* A context that is broken must not stand in the way of its repair. */
	if (strcmp(c->command->noun, "context") == 0 ||
	    c->command == &command_help)
		return 0;
	if (profile_read(c->options.context, p, &e))
		return ctl_usage_hint(c, "synodctl help context", "%s", e.text);
	if (!p->name[0]) {
		find_local_node(c);
		return 0;
	}
	ctl_detail(c, "context %s", p->name);
	warn_of_export(c);
	if (c->options.endpoint)
		profile_narrow(p, c->options.endpoint);
	for (enum profile_setting i = 0; i < PROFILE__N; i++)
		if (!*option_of(&c->options, i) && p->values[i][0])
			*option_of(&c->options, i) = p->values[i];
	return 0;
}

/* -- commands -------------------------------------------------------------- */
static const struct column columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"default", "DEFAULT", COLUMN_BOOL, 0},
	{"endpoint", "ENDPOINT", COLUMN_TEXT, 0},
	{"server_name", "SERVER-NAME", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"ca", "CA", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"cert", "CERT", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"key", "KEY", COLUMN_TEXT, COLUMN_IS_WIDE},
};

static void put_context(void *ctx, const char *name)
{
	struct ctl *c = ctx;
	char usual[PROFILE_NAME_MAX];
	struct err e = {0};

	profile_default(usual);
	if (profile_read(name, &c->profile, &e))
		ctl_note(c, "%s", e.text);
	struct cell cells[N_OF(columns)] = {
		cell_text(name), cell_bool(strcmp(name, usual) == 0)};
	for (enum profile_setting i = 0; i < PROFILE__N; i++)
		cells[2 + i] = cell_filled(c->profile.values[i]);
	output_row(&c->output, cells);
}

static int show_context(struct ctl *c)
{
	output_begin(&c->output, columns, N_OF(columns));
	put_context(c, c->args[0]);
	return 0;
}

/* Paths hold in any folder. Links stay links: a renewal may turn them. */
static int take_setting(struct ctl *c, enum profile_setting which)
{
	const char *value = *option_of(&c->options, which);
	char folder[PROFILE_VALUE_MAX] = "";

	if (!value)
		return 0;
	if (which >= PROFILE_CA &&
	    (access(value, R_OK) ||
	     (value[0] != '/' && !getcwd(folder, sizeof folder))))
		return ctl_usage(c, "--%s %.200s: %s", profile_flag(which),
				 value, strerror(errno));
	if (phrase_add(c->profile.values[which], PROFILE_VALUE_MAX, "%s%s%s",
		       folder, folder[0] ? "/" : "", value))
		return 0;
	return ctl_usage(c, "--%s is too long", profile_flag(which));
}

static void count_context(void *ctx, const char *name)
{
	(*(size_t *)ctx)++;
}

static int run_context_add(struct ctl *c)
{
	const char *name = c->args[0];
	struct err e = {0};
	size_t n_before = 0;

	if (!c->options.endpoint)
		return ctl_usage(c, "a context requires --endpoint");
	if (!phrase_add(c->profile.name, PROFILE_NAME_MAX, "%s", name))
		return ctl_usage(c, "the context name is too long");
	if (profile_exists(name) && !c->options.is_force)
		return ctl_error(c, ERR_EXISTS, "use --force to replace it",
				 "context '%s' already exists", name);
	for (enum profile_setting i = 0; i < PROFILE__N; i++)
		if (take_setting(c, i))
			return EXIT_USAGE;
	profile_each(count_context, &n_before);
	if (profile_write(&c->profile, &e) ||
	    (!n_before && profile_set_default(name, &e)))
		return ctl_fail(c, &e, NULL);
	return show_context(c);
}

static int run_context_list(struct ctl *c)
{
	output_begin(&c->output, columns, N_OF(columns));
	profile_each(put_context, c);
	return 0;
}

static int run_context_use(struct ctl *c)
{
	struct err e = {0};

	if (profile_read(c->args[0], &c->profile, &e) ||
	    profile_set_default(c->args[0], &e))
		return ctl_fail(c, &e, NULL);
	if (getenv("SYNODCTL_ENDPOINT") || getenv("SYNODCTL_CONTEXT"))
		ctl_note(
			c,
			"SYNODCTL_ENDPOINT or SYNODCTL_CONTEXT is set and overrides the default context");
	return show_context(c);
}

static int run_context_remove(struct ctl *c)
{
	const struct cell removed = cell_text(c->args[0]);
	struct err e = {0};

	if (profile_remove(c->args[0], &e))
		return ctl_fail(c, &e, NULL);
	output_begin(&c->output, columns, 1);
	output_row(&c->output, &removed);
	return 0;
}

static const struct ctl_flag add_flags[] = {
	OPTION_SWITCH("force", 0, is_force,
		      "replace an existing context of that name"),
	{0},
};

static const char CONTEXT_WITHOUT_ROUTE[] =
	"works on the caller's saved connection settings";

const struct ctl_command command_context_add = {
	.noun = "context",
	.verb = "add",
	.args = "NAME",
	.summary = "save the settings for connecting to a cluster",
	.detail =
		"Saves --endpoint, --server-name, --ca, --cert and --key under a name, "
		"in ~/.config/synod or under XDG_CONFIG_HOME. "
		"Only the paths of files are stored. "
		"The first context becomes the default. "
		"Flags override environment variables, which override the context.",
	.flags = add_flags,
	.examples = {"synodctl context add lab --endpoint ipc:///run/n1.sock"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME: the name of the new context",
	.is_offline = true,
	.without_route = CONTEXT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.task = "Save how to connect to a cluster",
	.order = 1140,
	.run = run_context_add,
};

const struct ctl_command command_context_list = {
	.noun = "context",
	.verb = "list",
	.args = "",
	.summary = "list the saved contexts",
	.examples = {"synodctl context list -o wide"},
	.risk = RISK_READ,
	.is_offline = true,
	.without_route = CONTEXT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.order = 1150,
	.run = run_context_list,
};

const struct ctl_command command_context_use = {
	.noun = "context",
	.verb = "use",
	.args = "NAME",
	.summary = "set the default context",
	.examples = {"synodctl context use lab"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl context list",
	.is_offline = true,
	.without_route = CONTEXT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.order = 1160,
	.run = run_context_use,
};

const struct ctl_command command_context_remove = {
	.noun = "context",
	.verb = "remove",
	.args = "NAME",
	.summary = "remove a saved context",
	.detail =
		"The certificate files are not deleted. "
		"If you remove the default context, there is no default until you run `context use`.",
	.examples = {"synodctl context remove lab"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME; see synodctl context list",
	.is_offline = true,
	.without_route = CONTEXT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.order = 1170,
	.run = run_context_remove,
};
