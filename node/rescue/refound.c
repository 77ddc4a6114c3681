#include "node/rescue/refound.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "base/rng.h"
#include "cluster/core/refounding.h"
#include "cluster/replica/replica.h"
#include "cluster/seal/keyring.h"
#include "cluster/store/dir.h"
#include "cluster/store/file.h"
#include "cluster/store/hard_state.h"
#include "cluster/store/state.h"

enum { LOOK_MS = 5 }; /* while the state takes the rest of the log */

static const char marker[] = "refounding";

/* A data directory that is open, and no node's. */
struct stopped {
	const struct node_config *cfg;
	struct mailbox mailbox;
	struct keyring *keyring; /* NULL: no key is given */
	struct store_dir *dir;
	struct hard_state *hard;
	struct log_store *log;
	struct state_store *state;
	struct control control;
	uint64_t last_index, last_term;
	int64_t last_us; /* when that entry was stored; 0: not known */
	struct refounding refounding;
	struct refounding_report report;
};

/* -- the mark -------------------------------------------------------------- */
int refound_mark(const char *data, struct err *e)
{
	return file_replace(data, marker, (struct bytes){0}, e);
}

static int unmark(const char *data, struct err *e)
{
	char path[FILE_PATH_MAX];
	int rc = file_path(path, data, marker, e);

	if (!rc && unlink(path))
		rc = file_error(e, "remove", path);
	return rc ? rc : file_sync_dir(data, e);
}

int refound_check(const char *data, struct err *e)
{
	char path[FILE_PATH_MAX];

	if (file_path(path, data, marker, NULL) || !file_exists(path))
		return 0;
	return err_set(e, ERR_IDENTITY,
		       "%s is half way to a new cluster: run the command that "
		       "began it once more (synodd --restore FILE, or synodd "
		       "--recover --yes)",
		       data);
}

/* -- opening --------------------------------------------------------------- */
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
	return err_set(e, ERR_NOTFOUND,
		       "%s holds no cluster: take a node that has its data, or "
		       "a backup (synodd --restore FILE)",
		       data);
}

static int open_dir(struct stopped *s, struct err *e)
{
	const struct node_config *cfg = s->cfg;
	struct store_identity want = {.node_id = cfg->id};
	char path[FILE_PATH_MAX];

	(void)snprintf(want.node_name, sizeof want.node_name, "%s", cfg->name);
	(void)snprintf(want.cluster_name, sizeof want.cluster_name, "%s",
		       cfg->cluster);
	/* To open it would make one. */
	int rc = file_path(path, cfg->data, "identity", e);
	if (!rc && !file_exists(path))
		rc = refuse_empty(cfg->data, e);
	if (!rc)
		rc = store_dir_open(&s->dir, cfg->data, &want, e);
	if (!rc && store_dir_identity(s->dir)->is_blank)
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

/* Accepts a half-opened one. */
static void close_stopped(struct stopped *s)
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

/* The caller closes it, in any case. */
static int open_stopped(struct stopped *s, const struct node_config *cfg,
			struct err *e)
{
	*s = (struct stopped){.cfg = cfg};
	mailbox_init(&s->mailbox, LIMIT_INBOX_BYTES, wake_nobody, NULL);
	control_init(&s->control);
	if (open_dir(s, e) || node_config_keyring(cfg, &s->keyring, e) ||
	    open_stores(s, e) || find_last(s, e))
		return e->code;
	static const uint8_t none[CLUSTER_ID_BYTES];

	return memcmp(store_dir_identity(s->dir)->cluster_id, none, sizeof none)
		       ? 0
		       : refuse_empty(cfg->data, e);
}

/* -- looking --------------------------------------------------------------- */
static void say_last(const struct stopped *s, FILE *say)
{
	const time_t seconds = (time_t)(s->last_us / 1000000);
	char when[48] = "";
	struct tm tm;

	if (s->last_us && gmtime_r(&seconds, &tm))
		(void)strftime(when, sizeof when, ", stored %F %T UTC", &tm);
	(void)fprintf(say,
		      "%s of cluster %s: last term %" PRIu64
		      ", last index %" PRIu64 "%s\n",
		      s->cfg->name, s->cfg->cluster, s->last_term,
		      s->last_index, when);
}

int refound_look(const struct node_config *cfg, FILE *say, struct err *e)
{
	struct err local = {0};
	struct stopped s;

	int rc = open_stopped(&s, cfg, e ? e : &local);
	if (!rc) {
		say_last(&s, say);
		(void)fputs(
			"Nothing was changed. Ask each node that has its data: "
			"the newest one has the\nhighest term, and then the "
			"highest index. There, --recover --yes founds a new\n"
			"cluster of that one node, and locks all others out "
			"for good.\n"
			"May be lost: what the others agreed on behind that "
			"entry (definitions, secrets,\npauses, conflicts and "
			"their answers, appended values). Dead letters are "
			"dropped.\nRows stand in the databases, and are found "
			"by comparing these.\n",
			say);
	}
	close_stopped(&s);
	return rc;
}

/* -- founding -------------------------------------------------------------- */
/* The databases have indexes of the old cluster as epochs and checkpoints, and
 * of any other that was founded from the same state. No log grows by more than
 * an entry a microsecond, so the clock is ahead of them all. */
static int choose_index(struct stopped *s, struct err *e)
{
	const struct clock clock = clock_system();
	struct refounding *r = &s->refounding;

	r->time_us = clock_wall_us(&clock);
	r->index = r->time_us > 0 ? (uint64_t)r->time_us : 0;
	if (r->index <= s->last_index + 1 || r->time_us < s->last_us)
		return err_set(e, ERR_INVALID,
			       "the clock of this host is behind the last "
			       "entry of the log: set it, and try again");
	return 0;
}

static void read_cluster(const struct kv *kv, void *ctx)
{
	struct control_cluster cluster;

	*(bool *)ctx = control_cluster(kv, &cluster);
}

static int apply_all(struct stopped *s, struct err *e)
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

static void rewrite_state(const struct kv *kv, void *ctx)
{
	struct stopped *s = ctx;

	refounding_apply(&s->control, kv, &s->refounding, &s->report);
}

static int found_anew(struct stopped *s, struct err *e)
{
	struct replica_member self = {.id = s->cfg->id, .role = REPLICA_VOTER};
	struct refounding *r = &s->refounding;
	uint64_t term, vote;

	rng_entropy(r->cluster_id, sizeof r->cluster_id);
	r->cluster_id[0] |= 1; /* never all zeros, which means unknown */
	(void)snprintf(self.name, sizeof self.name, "%s", s->cfg->name);
	hard_state_get(s->hard, &term, &vote);
	const struct state_point point = {
		.index = r->index,
		.term = (term > s->last_term ? term : s->last_term) + 1,
		.conf_index = r->index,
		.conf = replica_first_entry(&self, 1)};

	state_begin_anew(s->state, &point, rewrite_state, s);
	blob_unref(point.conf);
	if (hard_state_set(s->hard, point.term, 0, e) ||
	    store_dir_begin_anew(s->dir, r->cluster_id, e))
		return e->code;
	return 0;
}

static void say_report(const struct stopped *s, FILE *say)
{
	const struct refounding_report *r = &s->report;

	say_last(s, say);
	(void)fprintf(say, "%s is the only member of a new cluster now.\n",
		      s->cfg->name);
	if (r->n_tables)
		(void)fprintf(say,
			      "Tables that are compared when it starts: %zu "
			      "(synodctl gap list).\nWhat is decided there: "
			      "synodctl conflict list --all --kind gap\n",
			      r->n_tables);
	if (r->n_unstocked)
		(void)fprintf(say,
			      "Two-way tables of which no backup took stock: "
			      "%zu. A row whose delete was on its\nway when "
			      "the old cluster ended may come back, and is "
			      "listed there as kept.\n",
			      r->n_unstocked);
	if (r->n_paused)
		(void)fprintf(say,
			      "Tables that are paused, for an API takes part: "
			      "%zu (synodctl status).\n",
			      r->n_paused);
	if (r->n_letters)
		(void)fprintf(say,
			      "Dead letters that were dropped: %" PRIu64
			      ". Rows that are still refused get new ones.\n",
			      r->n_letters);
	(void)fputs("Next: make sure that no node of the old cluster runs, "
		    "start this one, and add\nothers with empty data "
		    "directories (synodctl node add).\n",
		    say);
}

int refound(const struct node_config *cfg, enum refound_cause cause, FILE *say,
	    struct err *e)
{
	struct err local = {0};
	struct stopped s;

	e = e ? e : &local;
	int rc = open_stopped(&s, cfg, e);
	s.refounding.how = cause == REFOUND_RESTORE
				   ? "restored from a backup"
				   : "recovered without a majority";
	if (!rc &&
	    (choose_index(&s, e) || refound_mark(cfg->data, e) ||
	     apply_all(&s, e) || found_anew(&s, e) || unmark(cfg->data, e)))
		rc = e->code;
	if (!rc)
		say_report(&s, say);
	close_stopped(&s);
	return rc;
}
