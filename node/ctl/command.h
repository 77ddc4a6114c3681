/* Command descriptors. A command is declared once, next to the function that
 * runs it, and the build collects the descriptors (node/registry.cmake). The
 * command line, help, completion, manual pages, HTTP API and OpenAPI document
 * all follow from them. CONTRIBUTING.md shows how to add a command.
 *
 * For example, `synodctl sync pause stock` finds command_sync_pause by its noun
 * and verb, parses its flags and calls `run`. POST /api/v1/syncs/stock/pause
 * finds the same descriptor by its route, checks its role, builds the same
 * command line and runs it inside the node. In both cases `run` sends a
 * PauseRequest, which the node authorizes itself (node/admin/request.h).
 *
 * Descriptors are constant, and any thread may read them. */
#ifndef NODE_CTL_COMMAND_H
#define NODE_CTL_COMMAND_H

#include <stdio.h>

#include "node/ctl/ctl.h"
#include "node/ctl/options.h"
#include "node/ctl/result.h"

enum ctl_risk {
	RISK_READ,       /* It changes nothing. */
	RISK_SAFE,       /* It changes only what it names. */
	RISK_DISRUPTIVE, /* It interrupts work, and calls ctl_confirm. */
	RISK_DESTRUCTIVE /* It may lose data, and calls ctl_confirm_name. */
};

#define API_JSON_LINES "application/x-ndjson"
#define API_BYTES "application/octet-stream"

enum api_trait {
	API_WAITS = 1,   /* It may take minutes even without --wait. */
	API_STREAMS = 2, /* It sends its rows as JSON Lines on request. */
	API_ENDLESS = 4  /* Without a count, it runs until it is interrupted. */
};

/* Paging for a command that has no --cursor of its own. */
struct api_paging {
	const char *key; /* The column that numbers the rows, or NULL. */
	/* The summary keys with the oldest and the newest number, if the
	 * command has --from. Otherwise the API pages through all its rows. */
	const char *first, *last;
};

struct api_route {
	/* The path follows /api/v1. A segment such as {name} is a parameter. */
	const char *method, *path;
	/* The parameters that become the command's arguments, in order and with
	 * spaces between. "name?" is optional, and "-" is passed as it is. */
	const char *args;
	/* The parameter that replaces standard input; "name?" is optional. */
	const char *input;
	const char *without; /* Flags that the API does not offer. */
	unsigned traits;     /* A set of enum api_trait. */
	struct api_paging paging;
	/* If set, the response is always a download of this type and name. */
	const char *media_type, *file_name;
};

/* The sections of help, in their order. All verbs of a noun share one. */
enum ctl_group {
	GROUP_SETUP = 1,
	GROUP_HEALTH,
	GROUP_SYNC,
	GROUP_VERIFY,
	GROUP_DECIDE,
	GROUP_TAKEOVER,
	GROUP_CLUSTER,
	GROUP_SECURITY,
	GROUP_OTHER,
	GROUP__END
};

enum { COMMAND_EXAMPLES_MAX = 5 };

struct ctl_command {
	const char *noun;
	const char *verb; /* NULL if the noun is the whole name. */
	/* The name under which a renamed command was released. It still runs
	 * the command, and programs still see it: see command_id. */
	struct {
		const char *noun, *verb;
	} former;
	const char *args;    /* For help, such as "[VALUE... | -]", or "". */
	const char *summary; /* One line without a period. */
	/* For a command that resembles others: when to use it, and what to use
	 * otherwise. */
	const char *when;
	const char *detail;           /* A paragraph, or NULL. */
	const struct ctl_flag *flags; /* NULL if it has only global flags. */
	const char *examples[COMMAND_EXAMPLES_MAX + 1]; /* At least one. */
	enum ctl_risk risk;
	int args_max; /* -1 allows any number. */
	/* The error if no argument is given, or NULL if none is required. */
	const char *without_args;

	/* The role that its requests require. Help shows it, and the route
	 * checks it. The default is admin, unless the command is offline, which
	 * means that it needs no node. */
	enum role role;
	bool is_offline;

	/* A command has either a route or the reason why it has none. */
	struct api_route route;
	const char *without_route;
	struct result_type result;

	enum ctl_group group;
	/* Only the commands of a first week have a task, such as "Back up the
	 * cluster". They make up the short help, which must fit a screen, and
	 * the first table of the reference. */
	const char *task;

	/* Help lists a group by ascending `order`, and commands without one
	 * last. `api_order` overrides it in the API's documents. The build
	 * reads both from the source, so they must be plain numbers. */
	unsigned order, api_order;

	/* Returns the exit code. */
	int (*run)(struct ctl *c);
};

/* Each array has all commands, followed by NULL. */
extern const struct ctl_command *const commands[];
extern const struct ctl_command *const commands_in_api_order[];

/* A descriptor needs a declaration only if other code refers to it. */
extern const struct ctl_command command_check_cluster, command_config_apply,
	command_doctor, command_help, command_log_rows, command_restore,
	command_secret_set;

/* These three accept former names too. verb may be NULL. The result is NULL if
 * there is no such command. */
const struct ctl_command *command_find(const char *noun, const char *verb);
bool command_is_noun(const char *noun);
/* Returns the verb that selects the command after this noun, or NULL. */
const char *command_verb_after(const struct ctl_command *command,
			       const char *noun);
/* Returns whether help and completion list the command under this noun. A
 * former noun counts only if no current name begins with it. */
bool command_is_listed_under(const struct ctl_command *command,
			     const char *noun);
/* The nearest noun, or verb of a noun; NULL when nothing is near. */
const char *command_nearest(const char *noun, const char *verb);

enum { COMMAND_NAME_MAX = 64 }; /* The size of buf in the next two functions. */
/* Writes the name that people read and type, such as "verify run". */
void command_name(const struct ctl_command *command, char separator, char *buf);
/* Writes the name that programs read in JSON output, in the HTTP API and in the
 * audit log, such as "reconcile.run". Renaming a command does not change it. */
void command_id(const struct ctl_command *command, char separator, char *buf);

/* Returns the required role, or ROLE_NONE for an offline command. */
enum role command_role(const struct ctl_command *command);
/* Returns the sentence about that role in help. */
const char *command_role_sentence(const struct ctl_command *command);

/* -- help.c ---------------------------------------------------------------- */
const char *help_group_title(enum ctl_group group);
/* The commands of a first week. */
void help_overview(FILE *out);
void help_command(const struct ctl_command *command, FILE *out);
/* The verbs of a noun. */
void help_noun(const char *noun, FILE *out);
void help_version(FILE *out);

struct help_exit {
	int code; /* enum ctl_exit */
	const char *text;
};
extern const struct help_exit help_exits[]; /* text NULL ends them */
extern const char help_interrupted[];       /* a sentence about them */

/* -- man.c ----------------------------------------------------------------- */
/* A page of the manual, "synodctl", "synod-node.yaml" or "synod.yaml", in the
 * mdoc language; date as "November 1, 2026". False: there is no such page. */
bool man_page(const char *name, const char *date, FILE *out);

#endif
