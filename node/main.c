/* synodd: one node of a cluster. Options, and the codes of sysexits. */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/fault.h"
#include "base/log.h"
#include "connectors/interface/connector.h"
#include "node/config/environment.h"
#include "node/define/define.h"
#include "node/loop/access_config.h"
#include "node/loop/container.h"
#include "node/node.h"
#include "node/rescue/rejoin.h"
#include "node/rescue/rescue.h"

static const char usage[] =
	"Usage: synodd [--config FILE] [--check-config | --print-config]\n"
	"       synodd [--config FILE] --rejoin\n"
	"       synodd [--config FILE] --restore BACKUP\n"
	"       synodd [--config FILE] (--moved | --recover) [--yes]\n\n"
	"Runs one node of a Synod cluster in the foreground. Each key of\n"
	"the node file can also be set by an environment variable, such as\n"
	"SYNOD_RAFT_ELECTION. Variables override the file that SYNOD_CONFIG "
	"names.\n\n"
	"  -c, --config FILE   the node file (YAML), instead of variables\n"
	"      --check-config  check the node file and certificates, then "
	"exit\n"
	"      --print-config  print every effective setting and where it "
	"comes from\n"
	"      --rejoin        if this node is removed from the cluster, "
	"erase its data\n"
	"                      and wait to be added again; requires join: "
	"true\n"
	"      --restore FILE  create a new cluster from a backup; - is "
	"standard input\n"
	"      --moved         adopt a data directory that was copied here and "
	"whose\n"
	"                      original will never be started again\n"
	"      --as-original   with --moved: treat the copy as the original, "
	"because\n"
	"                      the other nodes cannot admit it again\n"
	"      --recover       create a new cluster from this node after a "
	"majority of\n"
	"                      the nodes was lost permanently\n"
	"      --yes           carry out --moved or --recover; without it, "
	"they only\n"
	"                      report the position of the log\n"
	"  -V, --version       print the versions of synodd and its libraries\n"
	"  -h, --help          print this help\n\n"
	"Signals: TERM and INT transfer leadership and shut down; a second "
	"signal\n"
	"stops the node immediately. HUP reloads log_level, log_format, "
	"limits,\n"
	"admin.roles, admin.groups and the TLS files. USR2 logs the node's "
	"state.\n\n"
	"Exit codes: 0 shut down on request, 64 invalid command line, 69 "
	"address or\n"
	"directory in use, 70 internal error, 71 system error, 74 disk error,\n"
	"75 disk full, 77 permission denied, 78 invalid node file or data "
	"directory.\n";

enum action {
	ACTION_RUN,
	ACTION_REJOIN,
	ACTION_CHECK,
	ACTION_PRINT,
	ACTION_RESCUE
};

enum {
	OPT_CHECK = 256,
	OPT_PRINT,
	OPT_REJOIN,
	OPT_RESTORE,
	OPT_MOVED,
	OPT_RECOVER,
	OPT_ORIGINAL,
	OPT_YES
};

static const struct option options[] = {
	{"config", required_argument, NULL, 'c'},
	{"check-config", no_argument, NULL, OPT_CHECK},
	{"print-config", no_argument, NULL, OPT_PRINT},
	{"rejoin", no_argument, NULL, OPT_REJOIN},
	{"restore", required_argument, NULL, OPT_RESTORE},
	{"moved", no_argument, NULL, OPT_MOVED},
	{"recover", no_argument, NULL, OPT_RECOVER},
	{"as-original", no_argument, NULL, OPT_ORIGINAL},
	{"yes", no_argument, NULL, OPT_YES},
	{"version", no_argument, NULL, 'V'},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

/* The service may read what whoever checks cannot: as another user, or as a
 * credential that systemd lays out only while it runs. */
static bool is_unreadable(const char *path, const char *file)
{
	static const char credentials[] = "/run/credentials/";

	if (access(file, R_OK) == 0)
		return false;
	int cause = errno;
	if (cause != EACCES &&
	    strncmp(file, credentials, sizeof(credentials) - 1) != 0)
		return false;
	fprintf(stderr, "%s: note: %s could not be checked: %s\n", path, file,
		strerror(cause));
	return true;
}

static int check_tls(const char *path, const struct node_config *cfg)
{
	struct wire_tls tls = {cfg->tls.ca, cfg->tls.cert, cfg->tls.key};
	struct err e = {0};

	if (!tls.ca_file || is_unreadable(path, tls.ca_file) ||
	    is_unreadable(path, tls.cert_file))
		return 0;
	if (is_unreadable(path, tls.key_file))
		tls.key_file = NULL;
	int rc = wire_check_tls(&tls, cfg->name, cfg->cluster, &e);
	if (rc)
		fprintf(stderr, "%s: error: %s\n", path, e.text);
	return rc;
}

/* A command or a credential may be meant for the service alone. */
static int check_key(const char *path, const struct node_config *cfg)
{
	const char *file = cfg->encryption.source.file;
	struct keyring *ring = NULL;
	struct err e = {0};

	if (!file || is_unreadable(path, file))
		return 0;
	if (node_config_keyring(cfg, &ring, &e))
		fprintf(stderr, "%s: error: %s\n", path, e.text);
	keyring_free(ring);
	return e.code;
}

static int check_groups(const char *path, const struct node_config *cfg)
{
	struct err e = {0};

	if (doors_check(cfg, &e))
		fprintf(stderr, "%s: %s\n", path, e.text);
	return e.code;
}

static void warn_of_typo(const char *name, const char *meant)
{
	log_event(LOG_WARN, "variable_ignored",
		  "name=%s next=\"no setting has this name; did you mean %s?\"",
		  LOG_Q(name), meant);
}

static void check_variables(const char *path)
{
	if (node_config_reads_environment(path))
		environment_find_typos(node_config_fields(), environ,
				       warn_of_typo);
	else if (environment_has_settings(node_config_fields(), environ))
		log_event(LOG_WARN, "variable_ignored", "name=SYNOD_* next=%s",
			  LOG_Q("variables do not override a file given with "
				"--config; set SYNOD_CONFIG to its path"));
}

static int check_config(const char *file, enum action action)
{
	const char *path = file[0] ? file : "environment";
	struct config_problems problems;
	struct node_config cfg = {0};

	config_problems_init(&problems);
	int rc = node_config_load(file, &cfg, &problems);
	check_variables(file);
	if (rc)
		config_problems_print(&problems, stderr);
	else if (action == ACTION_PRINT)
		node_config_print(&cfg, stdout);
	else if ((rc = check_groups(path, &cfg)) == 0 &&
		 (rc = check_key(path, &cfg)) == 0 &&
		 (rc = check_tls(path, &cfg)) == 0)
		printf("%s: no problems\n", path);
	node_config_clear(&cfg);
	config_problems_clear(&problems);
	return rc == ERR_PERMISSION ? EX_NOPERM : rc ? EX_CONFIG : EX_OK;
}

static int rescue(const char *path, const struct rescue_order *order)
{
	struct config_problems problems;
	struct node_config cfg = {0};
	struct err e = {0};

	config_problems_init(&problems);
	int rc = node_config_load(path, &cfg, &problems);
	if (rc)
		config_problems_print(&problems, stderr);
	else
		rc = rescue_run(&cfg, order, stdout, &e);
	if (e.code)
		fprintf(stderr, "synodd: error: %s\n", e.text);
	node_config_clear(&cfg);
	config_problems_clear(&problems);
	return ground_exit_code(rc);
}

static bool is_compared(const char *type)
{
	const struct connector *kind = connectors_find(type);

	return !kind || kind->capture.take_over || kind->traits.uses_adapter;
}

/* The process stays the same one for whoever supervises it. */
static int restart(char **argv, const char *next)
{
	(void)fflush(stdout);
	execvp(argv[0], argv);
	log_event(LOG_ERROR, "restart_failed", "why=%s next=%s",
		  LOG_Q(strerror(errno)), LOG_Q(next));
	return EX_OSERR;
}

/* `synodctl cluster recover`. */
static int recover_and_restart(const char *path, char **argv)
{
	const struct rescue_order order = {.is_sure = true,
					   .is_compared = is_compared};
	const int code = rescue(path, &order);

	if (code)
		return code;
	return restart(argv,
		       "the cluster was recovered; start this node again");
}

static int fail_start(const struct err *e)
{
	const int code = ground_exit_code(e->code);

	log_event(LOG_ERROR, "start_failed", "code=%s why=%s exit=%d",
		  err_name(e->code), LOG_Q(e->text), code);
	return code;
}

/* Without `join`, an erased node could create a second cluster. Other faults
 * of the settings are reported when the node opens. */
static int prepare_rejoin(const char *path)
{
	struct config_problems problems;
	struct node_config cfg = {0};
	struct err e = {0};
	int code = EX_OK;

	config_problems_init(&problems);
	const bool is_valid = node_config_load(path, &cfg, &problems) == 0;

	if (is_valid && !cfg.must_join) {
		fputs("synodd: error: --rejoin requires `join: true` or "
		      "SYNOD_JOIN=true\n",
		      stderr);
		code = EX_CONFIG;
	} else if (is_valid && rejoin_erase(cfg.data, &e)) {
		code = fail_start(&e);
	}
	node_config_clear(&cfg);
	config_problems_clear(&problems);
	return code;
}

static bool mark_if_removed(const struct node *n)
{
	struct err e = {0};

	if (!n->ground.members.removed_us)
		return false;
	if (rejoin_mark(n->ground.config.data, &e))
		log_event(LOG_ERROR, "restart_failed", "why=%s next=%s",
			  LOG_Q(e.text),
			  LOG_Q("delete the data directory, and start this "
				"node again"));
	return !e.code;
}

static int run(const char *path, char **argv, bool may_rejoin)
{
	int code = may_rejoin ? prepare_rejoin(path) : EX_OK;

	if (code)
		return code;
	struct node *n = mem_zero(1, sizeof(*n));
	struct err e = {0};

	fault_watch();
	thread_be_first();
	const int rc = node_open(n, path, &e);

	check_variables(path);
	code = rc ? fail_start(&e) : node_run(n);
	const bool rejoins = may_rejoin && mark_if_removed(n) && !n->signal;
	const bool recovers = n->ground.recover_us && !n->signal && !code;

	node_close(n);
	free(n);
	log_event(LOG_INFO, "stopped", "exit=%d", code);
	if (rejoins)
		return restart(argv, "start this node again");
	return recovers ? recover_and_restart(path, argv) : code;
}

static int act(enum action action, const char *path,
	       const struct rescue_order *order, char **argv)
{
	/* If the parent ignores it, the exit codes of commands are lost. */
	(void)signal(SIGCHLD, SIG_DFL);
	container_leave_pid_1();
	if (action == ACTION_RESCUE)
		return rescue(path, order);
	if (action == ACTION_CHECK || action == ACTION_PRINT)
		return check_config(path, action);
	return run(path, argv, action == ACTION_REJOIN);
}

static int usage_error(const char *what)
{
	fprintf(stderr, "synodd: error: %s\nhint: synodd --help\n", what);
	return EX_USAGE;
}

int main(int argc, char **argv)
{
	enum action action = ACTION_RUN;
	const char *path = NULL;
	struct rescue_order order = {.is_compared = is_compared};
	int opt, n_actions = 0;

	while ((opt = getopt_long(argc, argv, "c:Vh", options, NULL)) != -1) {
		n_actions += opt >= OPT_CHECK && opt <= OPT_RECOVER;
		switch (opt) {
		case 'c':
			path = optarg;
			break;
		case OPT_CHECK:
			action = ACTION_CHECK;
			break;
		case OPT_PRINT:
			action = ACTION_PRINT;
			break;
		case OPT_REJOIN:
			action = ACTION_REJOIN;
			break;
		case OPT_RESTORE:
		case OPT_MOVED:
		case OPT_RECOVER:
			action = ACTION_RESCUE;
			order.backup = opt == OPT_RESTORE ? optarg : NULL;
			order.is_moved = opt == OPT_MOVED;
			break;
		case OPT_ORIGINAL:
			order.is_original = true;
			break;
		case OPT_YES:
			order.is_sure = true;
			break;
		case 'V':
			printf("synodd %s\n%s\n", SYNOD_VERSION,
			       SYNOD_LIBRARIES);
			return EX_OK;
		case 'h':
			fputs(usage, stdout);
			return EX_OK;
		default:
			fputs("hint: synodd --help\n", stderr);
			return EX_USAGE;
		}
	}
	if (optind < argc)
		return usage_error(
			"unexpected argument: synodd takes only options");
	if (!path || !path[0])
		path = node_config_default_path();
	if (!path)
		return usage_error(
			"--config is required, unless variables "
			"such as SYNOD_CLUSTER provide the settings");
	if (order.is_original && !order.is_moved)
		return usage_error("--as-original requires --moved");
	if (n_actions > 1)
		return usage_error(
			"--check-config, --print-config, --rejoin, --restore, "
			"--moved and --recover are mutually exclusive");
	return act(action, path, &order, argv);
}
