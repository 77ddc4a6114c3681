#include "node/rescue/offline_directory.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "cluster/seal/keyring.h"
#include "cluster/store/file.h"

enum { LOOK_MS = 5 }; /* while the state takes the rest of the log */

static void wake_nobody(void *ctx)
{
}

static void drop_notes(struct stopped *s)
{
	struct note *next;

	for (struct note *n = mailbox_take(&s->mailbox); n; n = next) {
		next = n->next;
		free(n);
	}
}

static void on_apply(void *ctx, const struct kv *kv,
		     const struct log_entry *entry)
{
	struct control *c = ctx;

	control_apply(
		c, kv,
		&(struct control_entry){.index = entry->index,
					.term = entry->term,
					.type = (enum control_type)entry->type,
					.payload = {entry->data, entry->len}});
	/* Nothing of it may reach the disk: the newer program goes on here. */
	if (c->is_beyond) {
		(void)fprintf(stderr, "synodd: error: %s\n",
			      control_refusal(c)->text);
		_exit(EX_CONFIG);
	}
}

static void on_flush(void *ctx, const struct kv *kv)
{
	control_flush(ctx, kv);
}

static int refuse_empty(const char *data, struct err *e)
{
	return err_set(
		e, ERR_NOTFOUND,
		"%s contains no cluster data; "
		"use a node that still has its data, "
		"or restore a backup (synodd --config FILE --restore BACKUP)",
		data);
}

static bool has_cluster_id(const struct store_dir *dir)
{
	static const uint8_t none[CLUSTER_ID_BYTES];
	const struct store_identity *id = store_dir_identity(dir);

	return !id->is_blank && memcmp(id->cluster_id, none, sizeof none) != 0;
}

int stopped_open_dir(struct stopped *s, const struct node_config *cfg,
		     enum stopped_kind kind, struct err *e)
{
	const bool needs_cluster = kind != STOPPED_MAY_BE_NEW;
	struct store_identity want = {.node_id = cfg->id,
				      .is_copy = kind == STOPPED_MAY_BE_COPY};
	char path[FILE_PATH_MAX];

	*s = (struct stopped){.cfg = cfg};
	mailbox_init(&s->mailbox, LIMIT_INBOX_BYTES, wake_nobody, NULL);
	control_init(&s->control);
	(void)snprintf(want.node_name, sizeof want.node_name, "%s", cfg->name);
	(void)snprintf(want.cluster_name, sizeof want.cluster_name, "%s",
		       cfg->cluster);
	/* To open it would make one. */
	int rc = file_path(path, cfg->data, "identity", e);
	if (!rc && needs_cluster && !file_exists(path))
		rc = refuse_empty(cfg->data, e);
	if (!rc)
		rc = store_dir_open(&s->dir, cfg->data, &want, e);
	if (!rc && needs_cluster && !has_cluster_id(s->dir))
		rc = refuse_empty(cfg->data, e);
	if (!rc)
		rc = store_install_finish(cfg->data, e);
	if (!rc)
		rc = file_path(path, cfg->data, "hard", e);
	return rc ? rc : hard_state_open(&s->hard, path, e);
}

static int open_stores(struct stopped *s, struct err *e)
{
	const struct node_config *cfg = s->cfg;
	char path[FILE_PATH_MAX];
	const struct log_config log = {
		.path = path,
		.bytes_max = (size_t)cfg->limits.log_bytes,
		.owner = &s->mailbox,
		.keyring = s->keyring,
		.is_decrypting = cfg->encryption.is_decrypting,
		.clock = clock_system()};

	if (file_path(path, cfg->data, "log", e) || log_open(&s->log, &log, e))
		return e->code;
	const struct state_config state = {
		.path = path,
		.bytes_max = (size_t)cfg->limits.state_bytes,
		.log = s->log,
		.owner = &s->mailbox,
		.keyring = s->keyring,
		.is_decrypting = cfg->encryption.is_decrypting,
		.machine = {.ctx = &s->control,
			    .apply = on_apply,
			    .flush = on_flush},
		.clock = clock_system()};

	if (file_path(path, cfg->data, "state", e) ||
	    state_open(&s->state, &state, e))
		return e->code;
	return 0;
}

static uint64_t applied_index(struct stopped *s, uint64_t *term)
{
	struct state_point point;

	state_point(s->state, &point);
	blob_unref(point.conf);
	*term = point.term;
	return point.index;
}

/* The state is ahead of the log where a call was ended between the two. */
static int find_last(struct stopped *s, struct err *e)
{
	struct log_bounds bounds;
	struct log_reader reader;
	struct log_entry entry;

	s->last_index = applied_index(s, &s->last_term);
	log_bounds(s->log, &bounds);
	if (bounds.last_index < s->last_index ||
	    bounds.last_index < bounds.first_index)
		return 0;
	int rc = log_read_begin(s->log, &reader, e);
	if (rc)
		return rc;
	rc = log_read(&reader, bounds.last_index, &entry, e);
	if (!rc) {
		s->last_index = entry.index;
		s->last_term = entry.term;
		s->last_us = entry.time_us;
	}
	log_read_end(&reader);
	return rc;
}

int stopped_open_stores(struct stopped *s, struct err *e)
{
	if (node_config_keyring(s->cfg, &s->keyring, e) || open_stores(s, e))
		return e->code;
	return find_last(s, e);
}

void stopped_close(struct stopped *s)
{
	state_close(s->state);
	log_close(s->log);
	keyring_free(s->keyring);
	control_free(&s->control);
	hard_state_close(s->hard);
	mailbox_close(&s->mailbox);
	drop_notes(s);
	mailbox_destroy(&s->mailbox);
	store_dir_close(s->dir);
}

static void read_cluster(const struct kv *kv, void *ctx)
{
	struct control_cluster cluster;

	*(bool *)ctx = control_cluster(kv, &cluster);
}

int stopped_apply_all(struct stopped *s, struct err *e)
{
	bool has_cluster = false;
	uint64_t term;

	state_commit(s->state, s->last_index);
	while (applied_index(s, &term) < s->last_index) {
		drop_notes(s);
		poll(NULL, 0, LOOK_MS);
	}
	state_read(s->state, read_cluster, &has_cluster);
	return has_cluster ? 0 : refuse_empty(s->cfg->data, e);
}

char *stopped_time(int64_t wall_us, char buf[STOPPED_TIME_BYTES])
{
	const time_t seconds = (time_t)(wall_us / 1000000);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) ||
	    !strftime(buf, STOPPED_TIME_BYTES, "%F %T UTC", &tm))
		buf[0] = '\0';
	return buf;
}

void stopped_say_last(const struct stopped *s, FILE *say)
{
	char when[STOPPED_TIME_BYTES];

	(void)fprintf(say,
		      "%s of cluster %s: last term %" PRIu64
		      ", last index %" PRIu64 "%s%s\n",
		      s->cfg->name, s->cfg->cluster, s->last_term,
		      s->last_index, s->last_us ? ", stored " : "",
		      s->last_us ? stopped_time(s->last_us, when) : "");
}
