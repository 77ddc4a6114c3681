/* synodctl encryption: keys for data at rest, and which node needs which. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/seal/keyring.h"
#include "node/cert/folder.h"
#include "node/ctl/ask.h"
#include "node/ctl/command.h"
#include "node/ctl/health.h"

/* -- what the nodes tell --------------------------------------------------- */

struct node_keys {
	bool is_known; /* else the rest is empty */
	struct key_ids ring, needed;
};

static struct key_ids read_ids(const char *text)
{
	struct key_ids ids = {0};

	while (ids.n < KEYRING_KEYS_MAX) {
		char *end;
		uint32_t id = (uint32_t)strtoul(text, &end, 16);
		if (end == text)
			break;
		key_ids_add(&ids, id);
		text = end + (*end == ',');
	}
	return ids;
}

/* Who has told nothing yet has no data directory in its status. */
static struct node_keys keys_of(const struct view_node *n)
{
	if (!n->is_own && (!view_is_reachable(n) || !n->status->data[0]))
		return (struct node_keys){0};
	return (struct node_keys){true, read_ids(n->status->keys),
				  read_ids(n->status->keys_needed)};
}

static struct key_ids without(struct key_ids ids, const struct key_ids *others)
{
	struct key_ids rest = {0};

	for (size_t i = 0; i < ids.n; i++)
		if (!key_ids_has(others, ids.id[i]))
			key_ids_add(&rest, ids.id[i]);
	return rest;
}

/* -- health ---------------------------------------------------------------- */

/* False: nothing is wrong between the two. */
static bool judge_pair(struct health *h, const struct view_node *n,
		       const struct view_node *other)
{
	struct node_keys own = keys_of(n), theirs = keys_of(other);
	struct key_ids lacks = without(theirs.needed, &own.ring);
	char text[KEY_IDS_TEXT_BYTES];

	if (!own.is_known || theirs.needed.n == 0)
		return false;
	if (own.needed.n == 0)
		health_add(
			h, HEALTH_WARN,
			"synodctl encryption status  "
			"# configure the same `encryption` on all nodes, and restart the nodes you change",
			"the data on %s is not encrypted at rest, but the data on %s is",
			n->status->name, other->status->name);
	else if (lacks.n > 0)
		health_add(
			h, HEALTH_WARN,
			"synodctl encryption status  "
			"# install the same key ring on all nodes, and reload them",
			"%s does not have key %s, which %s uses, so it could not be rebuilt from that node",
			n->status->name, key_ids_text(&lacks, text),
			other->status->name);
	else if (own.ring.id[0] != theirs.ring.id[0] && n > other)
		health_add(
			h, HEALTH_WARN,
			"synodctl encryption status  "
			"# install the same key ring on all nodes, and reload them",
			"%s encrypts with key " KEY_ID ", %s with " KEY_ID,
			n->status->name, own.ring.id[0], other->status->name,
			theirs.ring.id[0]);
	else
		return false;
	return true;
}

void health_judge_keys(struct health *h, const struct view *v,
		       const struct view_node *n)
{
	if (keys_of(n).is_known && n->status->key_problem[0])
		health_add(h, HEALTH_WARN, "synodctl encryption status",
			   "%s: %.400s", n->status->name,
			   n->status->key_problem);
	for (size_t i = 0; i < v->n_nodes; i++)
		if (judge_pair(h, n, &v->nodes[i]))
			return;
}

/* -- status ---------------------------------------------------------------- */

static const struct column status_columns[] = {
	{"node", "NODE", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, 0},
	{"ring", "RING", COLUMN_TEXT, 0},
	{"needed", "NEEDED", COLUMN_TEXT, 0},
	{"unneeded", "UNNEEDED", COLUMN_TEXT, 0},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(node_keys, status_columns);

static const char *state_of(const struct node_keys *k)
{
	if (!k->is_known)
		return "unknown";
	if (k->needed.n == 0)
		return "clear";
	return k->needed.n == 1 ? "encrypted" : "rotating";
}

/* Another node encrypts with a key that this one has not taken up. */
static bool is_behind(const struct view *v, const struct node_keys *own)
{
	for (size_t i = 0; own->needed.n && i < v->n_nodes; i++) {
		struct node_keys theirs = keys_of(&v->nodes[i]);

		if (theirs.needed.n && theirs.ring.id[0] != own->needed.id[0])
			return true;
	}
	return false;
}

static int show_nodes(struct ctl *c, const struct view *v)
{
	const char *late = NULL;
	bool do_differ = false;

	output_begin(&c->output, status_columns, N_OF(status_columns));
	for (size_t i = 0; i < v->n_nodes; i++) {
		const Synod__Admin__NodeStatus *s = v->nodes[i].status;
		struct node_keys k = keys_of(&v->nodes[i]);
		struct key_ids unneeded = without(k.ring, &k.needed);
		char text[3][KEY_IDS_TEXT_BYTES];
		struct cell cells[] = {
			cell_text(s->name),
			cell_text(state_of(&k)),
			cell_filled(key_ids_text(&k.ring, text[0])),
			cell_filled(key_ids_text(&k.needed, text[1])),
			cell_filled(key_ids_text(&unneeded, text[2])),
			cell_filled(k.is_known ? s->key_problem : NULL)};
		output_row(&c->output, cells);
		if (!k.is_known || k.needed.n > 1)
			late = s->name;
		else
			do_differ |= is_behind(v, &k);
	}
	output_flush(&c->output);
	if (!late && do_differ)
		return ctl_pending(
			c,
			"synodctl encryption status  "
			"# run this again after you install the same key ring on all nodes and reload them",
			"the nodes encrypt with different keys, so all of those keys are still needed");
	if (!late)
		return 0;
	return ctl_pending(
		c,
		"keep the old key in every key ring, and run this command again later",
		"%s may still need an older key", late);
}

static int run_status(struct ctl *c)
{
	struct ask a;
	int rc = ask_status(c, &a);

	if (rc == 0)
		rc = show_nodes(c, &a.view);
	ask_clear(&a);
	return rc;
}

const struct ctl_command command_encryption_status = {
	.noun = "encryption",
	.verb = "status",
	.args = "",
	.summary = "show the encryption keys that each node uses",
	.detail =
		"The first key in a key ring encrypts new data. "
		"You can remove a key from the key rings when no node needs it, "
		"but backups still need the keys they were created with. "
		"Exits with 7 while a node is rotating its key, is unreachable, "
		"or encrypts with a different key than the others.",
	.examples = {"synodctl encryption status"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET", .path = "/encryption"},
	.result = {.rows = {&shape_node_keys}},
	.group = GROUP_SECURITY,
	.order = 990,
	.run = run_status,
};

/* -- keygen ---------------------------------------------------------------- */

static const struct column keygen_columns[] = {
	{"key_id", "KEY ID", COLUMN_TEXT, 0},
	{"file", "FILE", COLUMN_TEXT, 0},
};

/* Never over another file: that may be the only copy of a key. 0 or an errno.
 */
static int write_key(const char *path, uint32_t id, const char *line)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	int error = 0;

	if (fd < 0)
		return errno;
	if (dprintf(fd, "%s # " KEY_ID "\n", line, id) < 0 || fsync(fd)) {
		error = errno;
		unlink(path);
	}
	close(fd);
	(void)folder_sync_above(path, NULL);
	return error;
}

static int run_keygen(struct ctl *c)
{
	const char *path = c->args[0];
	char line[KEYRING_LINE_BYTES], id_text[KEY_IDS_TEXT_BYTES];
	struct key_ids id = {1, {keyring_make_key(line)}};
	int error = write_key(path, id.id[0], line);

	explicit_bzero(line, sizeof(line));
	if (error == EEXIST)
		return ctl_error(
			c, ERR_EXISTS,
			"name a new file, then insert its line at the top of the key ring",
			"%s already exists and may contain keys that are still needed",
			path);
	if (error)
		return ctl_error(c, ERR_IO, NULL,
				 "could not write %s: %s; "
				 "check the directory and its permissions",
				 path, strerror(error));
	struct cell cells[] = {cell_text(key_ids_text(&id, id_text)),
			       cell_text(path)};
	output_begin(&c->output, keygen_columns, N_OF(keygen_columns));
	output_row(&c->output, cells);
	output_flush(&c->output);
	ctl_note(
		c,
		"Keep a copy of the key off the nodes: without it, the encrypted data cannot be recovered.");
	return 0;
}

const struct ctl_command command_encryption_keygen = {
	.noun = "encryption",
	.verb = "keygen",
	.args = "FILE",
	.summary = "generate a key for encryption at rest",
	.detail =
		"Writes a key ring with one key to a new file. "
		"Set `encryption.key` to this file in the node file of every node.",
	.examples = {"synodctl encryption keygen data.key"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument FILE: the new file for the key",
	.is_offline = true,
	.without_route = "writes a key file on the caller's machine",
	.group = GROUP_SECURITY,
	.order = 1000,
	.run = run_keygen,
};
