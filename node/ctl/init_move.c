#include "node/ctl/init_move.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/shell.h"
#include "node/config/markers.h"
#include "node/ctl/installed.h"
#include "node/ctl/members.h"
#include "node/ctl/tree.h"

enum {
	MOVE_OUTPUT_BYTES = 4096,
	MOVE_POLL_MS = 100,
	/* How long the started service may take to elect itself. */
	MOVE_LEADER_MS = 60 * 1000,
};

static bool is_listed(const char *const *list, const char *name, size_t len)
{
	for (; *list; list++)
		if (strlen(*list) == len && strncmp(*list, name, len) == 0)
			return true;
	return false;
}

static int fail_move(struct node_move *m, const char *verb, const char *path)
{
	return ctl_error(m->c, ERR_IO, "fix that, and run the command again",
			 "could not %s %.300s: %s", verb, path,
			 strerror(errno));
}

/* -- the original ---------------------------------------------------------- */

static int read_old_file(struct node_move *m, const struct seed *seed)
{
	struct config_problems problems;
	char hint[LINK_HINT_MAX];

	config_problems_init(&problems);
	const int rc = node_config_load_file(
		folder_path(m->dir, "node.yaml").text, &m->old, &problems);

	if (rc)
		config_problems_print(&problems, m->c->world->err);
	config_problems_clear(&problems);
	if (rc)
		return ctl_error(
			m->c, rc,
			"name the data directory that `synodctl replicate` prints",
			"%.300s has no valid node.yaml", m->dir);
	if (strcmp(m->old.cluster, seed->cluster) == 0 &&
	    strcmp(m->old.name, seed->name) == 0)
		return 0;
	(void)snprintf(
		hint, sizeof hint,
		"a node keeps both names: use the directory %s from `synodctl cert ca %s` and `synodctl cert node`",
		m->old.name, m->old.cluster);
	return ctl_error(
		m->c, ERR_REFUSED, hint,
		"%.200s has node %s of cluster %s, but the certificate is for node %.64s of cluster %.64s",
		m->dir, m->old.name, m->old.cluster, seed->name, seed->cluster);
}

/* `synodctl replicate` locks the directory, and the node its own file. */
static int lock_original(struct node_move *m)
{
	const struct folder_path lock = folder_path(m->old.data, "lock");
	struct stat st;

	m->dir_fd = open(m->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	m->lock_fd = open(lock.text, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (m->dir_fd < 0 || m->lock_fd < 0)
		return fail_move(m, "open", m->dir_fd < 0 ? m->dir : lock.text);
	if (fstat(m->dir_fd, &st))
		return fail_move(m, "read", m->dir);
	m->owner = st.st_uid;
	if (flock(m->dir_fd, LOCK_EX | LOCK_NB) == 0 &&
	    flock(m->lock_fd, LOCK_EX | LOCK_NB) == 0)
		return 0;
	return errno != EWOULDBLOCK
		       ? fail_move(m, "lock", m->dir)
		       : ctl_error(m->c, ERR_BUSY,
				   "stop `synodctl replicate` with Ctrl-C, "
				   "and run this command again",
				   "the node in %.300s is in use", m->dir);
}

static int publish_node_file(struct node_move *m)
{
	struct err e = {0};

	if (rename(MOVE_NODE_FILE, HOST_NODE_FILE))
		return fail_move(m, "rename", MOVE_NODE_FILE);
	return folder_sync_above(HOST_NODE_FILE, &e) ? ctl_fail(m->c, &e, NULL)
						     : 0;
}

static int check_node_file(struct node_move *m)
{
	const bool has_file = folder_has(HOST_NODE_FILE);

	if (has_file == m->is_retired)
		return 0;
	if (has_file)
		return ctl_error(
			m->c, ERR_EXISTS,
			"if that node is not needed, stop the service, "
			"and move the file and its data directory away",
			"this host already has a node: " HOST_NODE_FILE
			" exists");
	if (folder_has(MOVE_NODE_FILE))
		return publish_node_file(m);
	return ctl_error(
		m->c, ERR_REFUSED, "run the command without --from",
		"the node in %.300s was already moved, but " HOST_NODE_FILE
		" is missing",
		m->dir);
}

int move_open(struct node_move *m, struct ctl *c, const char *dir,
	      const struct seed *seed)
{
	*m = (struct node_move){.c = c, .dir_fd = -1, .lock_fd = -1};
	if (!realpath(dir, m->dir))
		return ctl_error(
			c, ERR_NOTFOUND,
			"name the data directory that `synodctl replicate` prints",
			"%.300s: %s", dir, strerror(errno));
	int rc = read_old_file(m, seed);

	rc = rc ? rc : lock_original(m);
	if (rc)
		return rc;
	m->is_retired = folder_has(folder_path(m->old.data, MARKER_MOVED).text);
	m->has_key_ring =
		folder_has(folder_path(c->args[0], HOST_KEY_RING).text);
	/* Without the key, the other nodes could not read a state snapshot. */
	if (!m->is_retired && m->old.encryption.source.file && !m->has_key_ring)
		return ctl_error(
			c, ERR_NOTFOUND,
			"copy the key ring into the certificate directory of every node as " HOST_KEY_RING
			", before you run init there",
			"the node is encrypted with %.200s, but %.200s has no " HOST_KEY_RING,
			m->old.encryption.source.file, c->args[0]);
	return check_node_file(m);
}

void move_close(struct node_move *m)
{
	if (!m->c)
		return;
	node_config_clear(&m->old);
	if (m->dir_fd >= 0)
		(void)close(m->dir_fd);
	if (m->lock_fd >= 0)
		(void)close(m->lock_fd);
}

/* -- its settings ---------------------------------------------------------- */

static bool is_carried(const struct node_move *m,
		       const struct config_setting *s)
{
	static const char *const replaced[] = {
		"synod",  "name",      "cluster", "data", "members", "join",
		"listen", "advertise", "admin",   "tls",  "secrets", NULL};
	static const char *const key_ring[] = {"encryption", NULL};
	const size_t len = strcspn(s->path, ".");

	return s->place.line > 0 && !is_listed(replaced, s->path, len) &&
	       !(m->has_key_ring && is_listed(key_ring, s->path, len));
}

/* The service can neither see home directories nor read a user's files. A file
 * of root's, such as a CA bundle, is maintained where it is. */
static bool is_private_file(const struct node_move *m,
			    const struct config_setting *s)
{
	struct stat st;

	return s->field->kind == FIELD_FILE && s->value &&
	       stat(s->value, &st) == 0 &&
	       (st.st_uid != 0 || strncmp(s->value, "/root/", 6) == 0 ||
		strncmp(s->value, m->dir, strlen(m->dir)) == 0);
}

void move_put_settings(struct node_move *m, FILE *out)
{
	struct arena *arena = &m->old.settings.arena;
	struct config_settings carried = {0};
	struct config_setting **end = &carried.first;

	for (const struct config_setting *s = m->old.settings.first; s;
	     s = s->next) {
		if (!is_carried(m, s))
			continue;
		*end = arena_copy(arena, s, sizeof *s);
		(*end)->next = NULL;
		(*end)->origin = "from the moved node";
		if (is_private_file(m, s))
			(*end)->value = s->path;
		end = &(*end)->next;
	}
	config_settings_print(&carried, "", out);
}

static int copy_setting_files(struct node_move *m, struct folder_rights rights,
			      struct err *e)
{
	const struct folder_path beside = folder_path(m->dir, "secrets");
	const char *secrets = m->old.secrets ? m->old.secrets : beside.text;

	for (const struct config_setting *s = m->old.settings.first; s;
	     s = s->next)
		if (is_carried(m, s) && is_private_file(m, s) &&
		    tree_copy(s->value, m->owner,
			      folder_path(HOST_DIR, s->path).text, rights, e))
			return e->code;
	if (!folder_has(secrets) || strcmp(secrets, HOST_DIR "/secrets") == 0)
		return 0;
	return tree_copy(secrets, m->owner, HOST_DIR "/secrets", rights, e);
}

/* -- the copy -------------------------------------------------------------- */

/* A mount point has lost+found, and a crash may leave the marker's draft. */
static bool is_copied_entry(const char *name)
{
	static const char *const others[] = {
		MARKER_MOVING, MARKER_MOVING ".draft", "lost+found", NULL};

	return !is_listed(others, name, strlen(name));
}

static bool is_own_copy(const struct node_move *m,
			const struct node_config *cfg)
{
	char *text = NULL;
	const bool is_own =
		folder_read(folder_path(cfg->data, MARKER_MOVING).text, &text,
			    NULL) == 0 &&
		strcmp(text, m->dir) == 0;

	folder_forget(text);
	return is_own;
}

/* `synodctl replicate` has recorded them, because only it knows the URLs. */
static void warn_of_local_access(struct node_move *m)
{
	json_t *state = json_load_file(
		folder_path(m->dir, "replicate.json").text, 0, NULL);
	const json_t *warnings = json_object_get(state, "move_warnings");

	for (size_t i = 0; i < json_array_size(warnings); i++)
		if (json_is_string(json_array_get(warnings, i)))
			ctl_note(
				m->c, "warning: %s",
				json_string_value(json_array_get(warnings, i)));
	json_decref(state);
}

int move_confirm(struct node_move *m, const struct node_config *cfg)
{
	char effect[2 * ERR_TEXT_MAX];

	if (tree_has(cfg->data, is_copied_entry) && !is_own_copy(m, cfg))
		return ctl_error(
			m->c, ERR_EXISTS,
			"move it away, or name another one with --data",
			"the data directory %.300s is not empty", cfg->data);
	warn_of_local_access(m);
	if (!m->has_key_ring && (m->old.encryption.source.command ||
				 m->old.encryption.source.credential))
		ctl_note(m->c, "warning: the node is encrypted; "
			       "give the other nodes the same keys");
	(void)snprintf(effect, sizeof effect,
		       "This will move the node from %.300s to %.300s. "
		       "It can never run in its old place again.",
		       m->dir, cfg->data);
	return ctl_confirm(m->c, effect);
}

/* Returns the wait status, or -1 with errno set. */
static int run_moved(int lock_fd, char output[MOVE_OUTPUT_BYTES])
{
	char program[PATH_MAX];
	char *argv[] = {ctl_text(installed_synodd(program)),
			ctl_text("--config"),
			ctl_text(MOVE_NODE_FILE),
			ctl_text("--moved"),
			ctl_text("--yes"),
			NULL};
	posix_spawn_file_actions_t actions;
	FILE *said = tmpfile();
	int status = -1;
	pid_t pid = 0;

	if (!said)
		return -1;
	CHECK(posix_spawn_file_actions_init(&actions) == 0);
	posix_spawn_file_actions_adddup2(&actions, fileno(said), STDOUT_FILENO);
	/* This clears the descriptor's close-on-exec flag. */
	posix_spawn_file_actions_adddup2(&actions, lock_fd, lock_fd);
	const int error =
		posix_spawnp(&pid, argv[0], &actions, NULL, argv, environ);

	posix_spawn_file_actions_destroy(&actions);
	if (!error)
		(void)waitpid(pid, &status, 0);
	if (pread(fileno(said), output, MOVE_OUTPUT_BYTES - 1, 0) < 0)
		status = -1;
	(void)fclose(said);
	errno = error ? error : errno;
	return status;
}

/* As the service's account, it opens the stores with the installed key. */
static int adopt_copy(struct node_move *m, int lock_fd)
{
	char output[MOVE_OUTPUT_BYTES] = "";
	const int status = run_moved(lock_fd, output);

	if (status < 0)
		return fail_move(m, "run", "synodd");
	if (status != 0)
		return ctl_error(
			m->c, ERR_REFUSED,
			"fix the error above, and run the command again",
			"the service cannot open the copy, so the node stays in %.300s",
			m->dir);
	/* At a new address and with a new CA, it would lose its quorum. */
	if (strstr(output, MOVED_HAS_PEERS))
		return ctl_error(
			m->c, ERR_REFUSED,
			"start it, remove the others with `synodctl node remove`, "
			"and run this command again",
			"the node in %.300s is not the only member of its cluster, so it stays there",
			m->dir);
	return 0;
}

/* One rename takes the identity away and marks the directory. Without the
 * identity, releases that do not know the marker refuse to start too. */
static int retire_original(struct node_move *m)
{
	const struct folder_path identity =
		folder_path(m->old.data, "identity");
	const struct folder_path marker =
		folder_path(m->old.data, MARKER_MOVED);
	struct err e = {0};

	if (rename(identity.text, marker.text))
		return fail_move(m, "rename", identity.text);
	m->is_retired = true;
	return folder_sync_above(marker.text, &e) ? ctl_fail(m->c, &e, NULL)
						  : 0;
}

int move_node(struct node_move *m, const struct node_config *cfg,
	      struct folder_rights rights, int lock_fd)
{
	struct err e = {0};

	if (copy_setting_files(m, rights, &e) ||
	    folder_write(folder_path(cfg->data, MARKER_MOVING).text, m->dir,
			 rights, &e))
		return ctl_fail(m->c, &e, NULL);
	int rc = tree_delete(cfg->data, is_copied_entry, &e) ||
				 tree_copy(m->old.data, m->owner, cfg->data,
					   rights, &e)
			 ? ctl_fail(m->c, &e, NULL)
			 : adopt_copy(m, lock_fd);

	if (rc) {
		if (tree_delete(cfg->data, is_copied_entry, &e) == 0)
			(void)unlink(
				folder_path(cfg->data, MARKER_MOVING).text);
		(void)unlink(MOVE_NODE_FILE);
		return rc;
	}
	rc = retire_original(m);
	return rc ? rc : publish_node_file(m);
}

/* These have rows and secrets, which no later erasure would reach. `hard` stays
 * so that no release takes the directory for an empty one. */
static bool is_retired_entry(const char *name)
{
	static const char *const names[] = {"log",    "state",   "incoming",
					    "images", "keypair", NULL};

	return is_listed(names, name, strlen(name));
}

int move_finish(struct node_move *m, const struct node_config *cfg)
{
	const struct folder_path marker = folder_path(cfg->data, MARKER_MOVING);
	struct err e = {0};

	CHECK(m->is_retired);
	if (folder_has(marker.text) && !is_own_copy(m, cfg))
		return ctl_error(m->c, ERR_REFUSED,
				 "check the directory after --from",
				 "%.200s is not a copy of the node in %.200s",
				 cfg->data, m->dir);
	/* An interrupted run may not have made the retirement durable. */
	if (folder_sync_above(folder_path(m->old.data, MARKER_MOVED).text, &e))
		return ctl_fail(m->c, &e, NULL);
	if (unlink(marker.text) && errno != ENOENT)
		return fail_move(m, "delete", marker.text);
	if (folder_sync_above(marker.text, &e) ||
	    tree_delete(m->old.data, is_retired_entry, &e))
		return ctl_fail(m->c, &e, NULL);
	return 0;
}

/* -- the other members ----------------------------------------------------- */

static int add_member(struct ctl *c, const struct node_member *member)
{
	char address[CONFIG_VALUE_TEXT_MAX];

	config_value_put_address(&member->address, address);
	for (int ms = 0;; ms += MOVE_POLL_MS) {
		const int rc = members_add(c, member->name, address);

		if (rc != EXIT_ENVIRONMENT || ms >= MOVE_LEADER_MS)
			return rc;
		c->failure = (struct ctl_failure){0};
		link_forgive(&c->link);
		(void)poll(NULL, 0, MOVE_POLL_MS);
	}
}

int move_add_members(struct node_move *m, const struct node_config *cfg)
{
	char endpoint[PATH_MAX];
	struct ctl *c = m->c;
	struct err e = {0};

	(void)snprintf(endpoint, sizeof endpoint, "ipc://%s",
		       cfg->admin.socket);
	link_close(&c->link);
	c->link = (struct link){.ops = c->link.ops,
				.ops_ctx = c->link.ops_ctx,
				.timeout_ms = ctl_timeout_ms(c, 0)};
	if (link_init(&c->link, endpoint, NULL, &e))
		return ctl_fail(c, &e, NULL);
	/* The cluster may have the node's old address on record. */
	int rc = add_member(c, cfg->self);

	for (size_t i = 0; rc == 0 && i < cfg->n_members; i++) {
		const struct node_member *member = &cfg->members[i];

		if (member == cfg->self)
			continue;
		ctl_note(
			c,
			"adding %s, whose host needs: synodctl init %s --join --start",
			member->name, SHELL_Q(member->name));
		rc = add_member(c, member);
	}
	if (rc)
		(void)snprintf(c->failure.hint, sizeof c->failure.hint,
			       "the node was moved; "
			       "run this command again to add the other nodes");
	return rc;
}
