/* synodctl init: from the folder that `cert node` made to a host that is ready
 * to start. All is checked before anything is written, and the node file comes
 * last: so the same command finishes what a death left. */
#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "cluster/wire/wire.h"
#include "node/cert/folder.h"
#include "node/cert/seed.h"
#include "node/config/config.h"
#include "node/config/markers.h"
#include "node/ctl/command.h"
#include "node/ctl/init_move.h"
#include "node/ctl/security/cert.h"
#include "node/ctl/tree.h"

#define HOST_DATA "/var/lib/synod/data"

/* The place of the flag in ctl_options.own. */
enum { INIT_FROM };

enum { DOOR_ABOVE_PORT = 10 };

enum part { PART_CA, PART_KEY, PART_CERT, PART__N };
static const char *const part_names[] = {"ca.crt", "node.key", "node.crt"};

static const struct column columns[] = {
	{"file", "FILE", COLUMN_TEXT, 0},
	{"done", "DONE", COLUMN_TEXT, 0},
};

struct setup {
	struct ctl *c;
	const char *from, *dir;
	struct seed seed;
	struct folder_path node_file;
	struct folder_rights shared, private;
	char *parts[PART__N];
	char *text; /* of the node file; NULL: the one that is there stays */
	struct node_config cfg;
	const char *moved_dir; /* --from, or NULL */
	struct node_move move;
	int lock_fd;
};

static void setup_clear(struct setup *s)
{
	for (int i = 0; i < PART__N; i++)
		folder_forget(s->parts[i]);
	free(s->text);
	node_config_clear(&s->cfg);
	move_close(&s->move);
	if (s->lock_fd >= 0)
		close(s->lock_fd);
}

static int find_owner(struct setup *s)
{
	const struct ctl_options *o = &s->c->options;
	const char *name = o->owner || o->dir ? o->owner : CTL_NODE_ACCOUNT;

	s->shared.mode = 0640;
	s->private.mode = 0600;
	if (!name)
		return 0;
	/* This command has one thread. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	const struct passwd *account = getpwnam(name);

	if (!account)
		return ctl_error(
			s->c, ERR_NOTFOUND,
			"install the package, "
			"or create the account: useradd --system --user-group --shell /usr/sbin/nologin NAME",
			"user account '%.64s' does not exist on this host",
			name);
	if (geteuid() != 0)
		return ctl_error(
			s->c, ERR_PERMISSION, "run it with sudo",
			"only root can change the owner of files to '%.64s'",
			name);
	s->shared = (struct folder_rights){0640, true, 0, account->pw_gid};
	s->private = (struct folder_rights){0600, true, account->pw_uid,
					    account->pw_gid};
	return 0;
}

static int read_folder(struct setup *s)
{
	static const char hint[] =
		"specify the directory that `synodctl cert node` created for this node";
	struct folder_path paths[PART__N];
	struct err e = {0};

	if (seed_read(s->from, &s->seed, &e))
		return ctl_fail(s->c, &e, hint);
	for (int i = 0; i < PART__N; i++) {
		paths[i] = folder_path(s->from, part_names[i]);
		if (folder_read(paths[i].text, &s->parts[i], &e))
			return ctl_fail(s->c, &e, hint);
	}
	const struct wire_tls tls = {paths[PART_CA].text, paths[PART_CERT].text,
				     paths[PART_KEY].text};

	if (wire_check_tls(&tls, s->seed.name, s->seed.cluster, &e))
		return ctl_fail(s->c, &e, "synodctl cert check DIR");
	return 0;
}

/* -- the node file --------------------------------------------------------- */

/* A new node file has `join: true`, and the data directory gets the permission
 * to create the cluster. Without --start, the operator may still change or
 * mount that directory, so the node file has to give the permission. */
static bool is_bootstrapped(const struct setup *s)
{
	const struct ctl_options *o = &s->c->options;

	return o->is_start && !o->is_join && !s->moved_dir;
}

static bool has_key_ring(const struct setup *s)
{
	return folder_has(folder_path(s->from, HOST_KEY_RING).text);
}

static int put_members(struct setup *s, struct ctl_member *self, FILE *out)
{
	const struct ctl_options *o = &s->c->options;
	char list[SEED_MEMBERS_MAX];
	char *rest = NULL;
	int n = 0;

	snprintf(list, sizeof list, "%s",
		 o->members ? o->members : s->seed.members);
	fputs("members:\n", out);
	for (const char *one = strtok_r(list, ",", &rest); one;
	     one = strtok_r(NULL, ",", &rest), n++) {
		struct ctl_member m = {0};
		int rc = cert_take_member(s->c, one, &m);

		if (rc)
			return rc;
		if (!m.address[0])
			return ctl_usage(s->c, "%s has no address", m.name);
		fprintf(out, "  %s: \"%s\"\n", m.name, m.address);
		if (strcmp(m.name, s->seed.name) == 0)
			*self = m;
	}
	if (!self->address[0])
		return ctl_usage(
			s->c,
			"the address of %.64s is unknown: list all nodes with --members NAME=HOST,...",
			s->seed.name);
	if (o->is_join && n < 2)
		return ctl_usage(
			s->c,
			"--join needs at least one other node: list all nodes with --members NAME=HOST,...");
	return 0;
}

static void put_optional_settings(struct setup *s, FILE *out)
{
	if (has_key_ring(s))
		(void)fputs("encryption:\n  key: " HOST_KEY_RING "\n", out);
	if (!s->moved_dir ||
	    config_settings_place(&s->move.old.settings, "page").line == 0)
		(void)fputs("# Console. Port 0 picks a free port; "
			    "synodctl console token prints the link.\n"
			    "page:\n"
			    "  listen: 127.0.0.1:0\n",
			    out);
	if (s->moved_dir)
		move_put_settings(&s->move, out);
}

static int put_node_file(struct setup *s, FILE *out)
{
	const struct ctl_options *o = &s->c->options;
	struct ctl_member self = {0};
	char door[CONFIG_VALUE_TEXT_MAX];

	if (o->data && (o->data[0] != '/' || strpbrk(o->data, "\"\\\n")))
		return ctl_usage(
			s->c,
			"--data must be an absolute path without quotes or backslashes");
	fprintf(out,
		"# You can edit this file; see man synod-node.yaml.\n"
		"synod: 1\n"
		"name: %s\n"
		"cluster: %s\n"
		"data: \"%s\"\n",
		s->seed.name, s->seed.cluster, o->data ? o->data : HOST_DATA);
	if (o->is_join || s->moved_dir || is_bootstrapped(s))
		fputs("join: true\n", out);
	int rc = put_members(s, &self, out);

	if (rc)
		return rc;
	if (self.port > UINT16_MAX - DOOR_ABOVE_PORT)
		return ctl_usage(
			s->c,
			"port %u is too high: the admin endpoint uses the node's port plus 10",
			self.port);
	config_value_put_address(
		&(struct config_address){
			self.host, (uint16_t)(self.port + DOOR_ABOVE_PORT)},
		door);
	fprintf(out,
		"admin:\n"
		"%s  listen: \"%s\"\n"
		"  roles: required\n"
		"tls:\n"
		"  ca: ca.crt\n"
		"  cert: node.crt\n"
		"  key: node.key\n",
		o->dir && o->data ? "" : "  socket: /run/synod/admin.sock\n",
		door);
	put_optional_settings(s, out);
	return 0;
}

static int compose_node_file(struct setup *s)
{
	size_t len = 0;
	FILE *out = open_memstream(&s->text, &len);

	CHECK(out);
	int rc = put_node_file(s, out);

	CHECK(fclose(out) == 0);
	return rc;
}

/* The daemon's own reader judges it, the new one like the one that is there. */
static int read_node_file(struct setup *s)
{
	const char *path = s->node_file.text;
	struct config_problems problems;

	config_problems_init(&problems);
	int rc = s->text ? node_config_parse(path, bytes_of_text(s->text),
					     &s->cfg, &problems)
			 : node_config_load_file(path, &s->cfg, &problems);

	if (rc) {
		config_problems_print(&problems, s->c->world->err);
		rc = ctl_error(s->c, rc, NULL,
			       "%.300s %s invalid; nothing was written", path,
			       s->text ? "would be" : "is");
	}
	config_problems_clear(&problems);
	return rc;
}

static int check_kept_file(struct setup *s)
{
	static const char hint[] =
		"edit it manually, or move it away to generate a new one";
	const struct ctl_options *o = &s->c->options;
	const char *path = s->node_file.text;

	if (strcmp(s->cfg.name, s->seed.name) != 0 ||
	    strcmp(s->cfg.cluster, s->seed.cluster) != 0)
		return ctl_error(
			s->c, ERR_EXISTS,
			"check that this is the right host and directory",
			"%.200s is for node %s in cluster %s, not for node %.64s in cluster %.64s",
			path, s->cfg.name, s->cfg.cluster, s->seed.name,
			s->seed.cluster);
	if (!s->cfg.tls.ca)
		return ctl_error(
			s->c, ERR_EXISTS, hint,
			"%.300s has no tls section; "
			"add one, or move the file away and run the command again",
			path);
	/* Who asked for --join must not be left with a founder. */
	if (o->is_join && !s->cfg.must_join)
		return ctl_error(
			s->c, ERR_EXISTS, hint,
			"%.300s already exists and does not contain `join: "
			"true`; add that line, or move the file away",
			path);
	if ((o->members || o->data) && !s->moved_dir)
		ctl_note(s->c, "%s already exists and is left unchanged: %s",
			 path, hint);
	return 0;
}

/* -- writing --------------------------------------------------------------- */

static const char *place_of(const struct setup *s, enum part part)
{
	const char *places[] = {s->cfg.tls.ca, s->cfg.tls.key, s->cfg.tls.cert};

	return places[part];
}

static bool would_replace(const struct setup *s, enum part part)
{
	char *old = NULL;
	int rc = folder_read(place_of(s, part), &old, NULL);
	bool differs =
		rc ? rc != ERR_NOTFOUND : strcmp(old, s->parts[part]) != 0;

	folder_forget(old);
	return differs;
}

static int confirm_replacing(struct setup *s)
{
	const bool has_other_ca = would_replace(s, PART_CA);
	const bool has_other_key = would_replace(s, PART_KEY);
	char effect[ERR_TEXT_MAX];

	if (!has_other_ca && !has_other_key)
		return 0;
	snprintf(effect, sizeof effect, "This will replace %.200s%s%.200s.",
		 has_other_ca ? place_of(s, PART_CA) : "",
		 has_other_ca && has_other_key ? " and " : "",
		 has_other_key ? place_of(s, PART_KEY) : "");
	return ctl_confirm(s->c, effect);
}

static void put_file_row(struct setup *s, const char *path, const char *done)
{
	struct cell cells[] = {cell_text(path), cell_text(done)};

	output_row(&s->c->output, cells);
}

/* Data that is encrypted with another key would be lost with it. */
static int check_key_ring(struct setup *s)
{
	const struct folder_path given = folder_path(s->from, HOST_KEY_RING);
	const struct folder_path place = folder_path(s->dir, HOST_KEY_RING);

	if (!has_key_ring(s) || !folder_has(place.text) ||
	    tree_is_same_file(given.text, place.text))
		return 0;
	return ctl_error(
		s->c, ERR_EXISTS,
		"move it away, and keep it as long as data or backups use it",
		"%.200s already exists and differs from %.200s", place.text,
		given.text);
}

static int write_key_ring(struct setup *s, struct err *e)
{
	const struct folder_path place = folder_path(s->dir, HOST_KEY_RING);
	const struct folder_path draft =
		folder_path(s->dir, HOST_KEY_RING ".draft");

	if (tree_copy(folder_path(s->from, HOST_KEY_RING).text, 0, draft.text,
		      s->private, e))
		return e->code;
	if (rename(draft.text, place.text))
		return err_set(e, ERR_IO, "could not write %.300s: %s",
			       place.text, strerror(errno));
	put_file_row(s, place.text, "written");
	return folder_sync_above(place.text, e);
}

/* The tarball does not create the directory above it. */
static int make_data_directory(struct setup *s, struct err *e)
{
	struct folder_rights rights = s->private;
	struct folder_path above = folder_path(s->cfg.data, "");

	rights.mode = 0700;
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
	const int rc = folder_make(dirname(above.text), rights, e);

	return rc ? rc : folder_make(s->cfg.data, rights, e);
}

static int write_node_file(struct setup *s, struct err *e)
{
	if (has_key_ring(s) && write_key_ring(s, e))
		return e->code;
	if ((s->moved_dir || is_bootstrapped(s)) && make_data_directory(s, e))
		return e->code;
	if (is_bootstrapped(s) &&
	    folder_write(folder_path(s->cfg.data, MARKER_BOOTSTRAP).text, "",
			 s->private, e))
		return e->code;
	return folder_write(s->moved_dir ? MOVE_NODE_FILE : s->node_file.text,
			    s->text, s->shared, e);
}

/* An earlier run without --join may have left it. */
static int revoke_bootstrap(struct setup *s, struct err *e)
{
	const struct folder_path marker =
		folder_path(s->cfg.data, MARKER_BOOTSTRAP);

	if (unlink(marker.text) == 0)
		return folder_sync_above(marker.text, e);
	return errno == ENOENT
		       ? 0
		       : err_set(e, ERR_IO, "could not delete %.300s: %s",
				 marker.text, strerror(errno));
}

static int write_files(struct setup *s, struct err *e)
{
	struct folder_rights folder = s->shared;

	folder.mode = 0750;
	if (folder_make(s->dir, folder, e) ||
	    folder_lock(s->dir, &s->lock_fd, e))
		return e->code;
	output_begin(&s->c->output, columns, N_OF(columns));
	for (enum part i = 0; i < PART__N; i++) {
		const bool is_other = would_replace(s, i);

		if (folder_write(place_of(s, i), s->parts[i],
				 i == PART_KEY ? s->private : s->shared, e))
			return e->code;
		put_file_row(s, place_of(s, i),
			     is_other ? "replaced" : "written");
	}
	if (s->c->options.is_join && !s->c->options.dir &&
	    revoke_bootstrap(s, e))
		return e->code;
	return s->text ? write_node_file(s, e) : 0;
}

static int install(struct setup *s)
{
	struct err e = {0};
	int rc = write_files(s, &e) ? ctl_fail(s->c, &e, NULL) : 0;

	if (rc == 0 && s->moved_dir && !s->move.is_retired)
		rc = move_node(&s->move, &s->cfg, s->private, s->lock_fd);
	if (rc == 0 && s->moved_dir)
		rc = move_finish(&s->move, &s->cfg);
	if (rc)
		return rc;
	put_file_row(s, s->node_file.text, s->text ? "written" : "kept");
	if (s->moved_dir)
		put_file_row(s, s->cfg.data, "moved");
	output_flush(&s->c->output);
	return 0;
}

/* flag may be NULL. What systemctl says is no data of ours. */
static int call_systemctl(struct ctl *c, const char *verb, const char *flag)
{
	char *argv[] = {ctl_text("systemctl"), ctl_text(verb),
			ctl_text("synodd"), flag ? ctl_text(flag) : NULL, NULL};
	posix_spawn_file_actions_t actions;
	pid_t pid = 0;
	int status = 0;

	CHECK(posix_spawn_file_actions_init(&actions) == 0);
	posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO,
					 STDOUT_FILENO);
	int rv = posix_spawnp(&pid, argv[0], &actions, NULL, argv, environ);

	posix_spawn_file_actions_destroy(&actions);
	if (rv)
		return ctl_error(
			c, ERR_SYSTEM,
			"start the node under its own account: synodd --config " HOST_DIR
			"/node.yaml",
			"the files were written, but systemctl could not be run: %s",
			strerror(rv));
	if (waitpid(pid, &status, 0) != pid || status != 0)
		return ctl_error(
			c, ERR_SYSTEM, "journalctl -u synodd",
			"the files were written, but `systemctl %s synodd` failed",
			verb);
	return 0;
}

static int start_service(struct setup *s)
{
	/* It reloads a node that runs, and leaves alone one that does not. */
	int rc = s->text ? 0
			 : call_systemctl(s->c, "try-reload-or-restart", NULL);

	return rc ? rc : call_systemctl(s->c, "enable", "--now");
}

static void say_next(struct setup *s)
{
	const struct ctl_options *o = &s->c->options;
	char address[CONFIG_VALUE_TEXT_MAX];

	ctl_note(
		s->c,
		"%s contains a copy of the private key and can now be deleted from this host",
		s->from);
	if (o->dir)
		ctl_note(s->c,
			 "next: synodd --config %s (if it is already running, "
			 "send it SIGHUP)",
			 s->node_file.text);
	else if (!o->is_start && s->moved_dir)
		ctl_note(s->c, "next: run this command again with --start");
	else if (!o->is_start)
		ctl_note(s->c, "next: systemctl %s synodd",
			 s->text ? "enable --now" : "reload");
	config_value_put_address(&s->cfg.self->address, address);
	if (o->is_join)
		ctl_note(
			s->c,
			"next, unless `init --from` adds this node, on a cluster member: synodctl node add %s %s",
			s->cfg.name, address);
	else
		ctl_note(s->c,
			 "next, when all nodes are running: synodctl status");
}

static int set_up(struct setup *s)
{
	const bool is_start = s->c->options.is_start;
	int rc = find_owner(s);

	if (rc == 0)
		rc = read_folder(s);
	if (rc == 0 && s->moved_dir)
		rc = move_open(&s->move, s->c, s->moved_dir, &s->seed);
	if (rc == 0 && !folder_has(s->node_file.text))
		rc = compose_node_file(s);
	if (rc == 0)
		rc = read_node_file(s);
	if (rc == 0)
		rc = s->text ? check_key_ring(s) : check_kept_file(s);
	if (rc == 0 && s->text && s->moved_dir)
		rc = move_confirm(&s->move, &s->cfg);
	if (rc == 0)
		rc = confirm_replacing(s);
	if (rc == 0)
		rc = install(s);
	if (rc == 0 && is_start)
		rc = start_service(s);
	if (rc == 0 && is_start && s->moved_dir)
		rc = move_add_members(&s->move, &s->cfg);
	if (rc == 0)
		say_next(s);
	return rc;
}

static int run_init(struct ctl *c)
{
	struct setup s = {.c = c,
			  .from = c->args[0],
			  .dir = c->options.dir ? c->options.dir : HOST_DIR,
			  .moved_dir = c->options.own[INIT_FROM].text,
			  .lock_fd = -1};

	if (c->options.dir && c->options.is_start)
		return ctl_usage(c,
				 "the service reads " HOST_DIR
				 ", so --start cannot be combined with --dir");
	if (s.moved_dir && (c->options.dir || c->options.is_join))
		return ctl_usage(
			c, "--from cannot be combined with --dir or --join");
	s.node_file = folder_path(s.dir, "node.yaml");
	int rc = set_up(&s);

	setup_clear(&s);
	return rc;
}

static const struct ctl_flag flags[] = {
	OPTION_SWITCH(
		"start", 0, is_start,
		"enable and start the service, or reload it if it is running"),
	OPTION_SWITCH("join", 0, is_join,
		      "join an existing cluster and never create a new one"),
	OPTION_TEXT(
		"from", 0, "DIR", own[INIT_FROM].text,
		"move the stopped node of `synodctl replicate` from its data directory to the service; "
		"with --start, also add the other members"),
	OPTION_TEXT(
		"members", 0, "NAME=HOST,...", members,
		"all nodes of the cluster (default: those given to `cert node`)"),
	OPTION_TEXT("data", 0, "DIR", data,
		    "data directory (default " HOST_DATA ")"),
	OPTION_TEXT("dir", 0, "DIR", dir,
		    "directory to write the files to (default " HOST_DIR ")"),
	OPTION_TEXT("owner", 0, "ACCOUNT", owner,
		    "account that runs the node (default " CTL_NODE_ACCOUNT
		    "; with --dir, the current user)"),
	{0},
};

const struct ctl_command command_init = {
	.noun = "init",
	.args = "FOLDER",
	.summary = "set up this host as a node, or renew its certificate",
	.detail =
		"FOLDER is the directory that `cert node` created for this node. "
		"The command installs the certificates and writes the node file, "
		"with the correct owners and permissions. "
		"The admin endpoint listens on the node's port plus 10, "
		"and the console on the loopback interface. "
		"If FOLDER has a key ring named data.key, a new node file enables encryption at rest. "
		"An existing node file is left unchanged. "
		"The command asks for confirmation only before it moves a node, "
		"or replaces a different key or CA certificate.",
	.flags = flags,
	.examples = {"synodctl init n1 --start",
		     "synodctl init n4 --join --start",
		     "synodctl init n1 --from /srv/replica --start"},
	.risk = RISK_DISRUPTIVE,
	.args_max = 1,
	.without_args =
		"missing argument FOLDER: the directory created by `synodctl cert node`",
	.is_offline = true,
	.without_route = "sets up the caller's machine as a node",
	.group = GROUP_CLUSTER,
	.task = "Set up a host as a node",
	.order = 767,
	.api_order = 1010,
	.run = run_init,
};
