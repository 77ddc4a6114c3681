#include "node/rescue/recover_cluster.h"

#include <inttypes.h>
#include <pwd.h>
#include <unistd.h>

#include "base/rng.h"
#include "cluster/core/control/cluster_restore.h"
#include "cluster/core/control/command.h"
#include "cluster/replica/replica.h"
#include "cluster/store/file.h"
#include "node/rescue/offline_directory.h"
#include "node/rescue/rejoin.h"
#include "node/rescue/salvage.h"

static const struct {
	const char *file, *flags;
} markers[REFOUND__N] = {
	[REFOUND_RESTORE] = {"restoring", "--restore BACKUP"},
	[REFOUND_RECOVER] = {"refounding", "--recover --yes"},
};

enum { PASSWD_BYTES = 4096, CREDENTIAL_BYTES = sizeof "uid 4294967295" };

struct founding {
	struct stopped stopped;
	struct refounding refounding;
	struct refounding_report report;
	struct carry carry;
	Synod__Command__Audit record;
	char who[LIMIT_NAME_BYTES + 1], credential[CREDENTIAL_BYTES];
};

static int open_stopped(struct stopped *s, const struct node_config *cfg,
			struct err *e)
{
	const int rc = stopped_open_dir(s, cfg, STOPPED_IN_USE, e);

	return rc ? rc : stopped_open_stores(s, e);
}

/* -- the mark -------------------------------------------------------------- */
int refound_mark(const char *data, enum refound_cause cause, struct err *e)
{
	/* Otherwise the next start with --rejoin would erase the new cluster.
	 */
	const int rc = rejoin_unmark(data, e);

	if (rc)
		return rc;
	return file_replace(data, markers[cause].file, (struct bytes){0}, e);
}

bool refound_is_marked(const char *data, enum refound_cause cause)
{
	char path[FILE_PATH_MAX];

	return !file_path(path, data, markers[cause].file, NULL) &&
	       file_exists(path);
}

static int unmark(const char *data, struct err *e)
{
	char path[FILE_PATH_MAX];
	int rc = 0;

	for (enum refound_cause i = 0; i < REFOUND__N && !rc; i++) {
		rc = file_path(path, data, markers[i].file, e);
		if (!rc && file_exists(path) && unlink(path))
			rc = file_error(e, "remove", path);
	}
	return rc ? rc : file_sync_dir(data, e);
}

int refound_check(const char *data, struct err *e)
{
	for (enum refound_cause i = 0; i < REFOUND__N; i++)
		if (refound_is_marked(data, i))
			return err_set(
				e, ERR_IDENTITY,
				"an earlier restore or recovery of %s was interrupted; "
				"run `synodd --config FILE %s` again",
				data, markers[i].flags);
	return 0;
}

/* -- looking --------------------------------------------------------------- */
int refound_look(const struct node_config *cfg, FILE *say, struct err *e)
{
	struct err local = {0};
	struct stopped s;

	int rc = open_stopped(&s, cfg, e ? e : &local);
	if (!rc) {
		stopped_say_last(&s, say);
		(void)fputs(
			"Nothing was changed. "
			"Run this command on every node that still has its data, and\n"
			"choose the node with the highest term and, among those, the highest index. On\n"
			"that node, --recover --yes creates a new single-node cluster and permanently\n"
			"locks out all other nodes.\n"
			"Anything that the other nodes committed after that entry may be lost:\n"
			"definitions, secrets, pauses, conflicts and their resolutions, and appended\n"
			"values. Rows remain in the databases and are resynchronized by comparing\n"
			"the databases. "
			"Dead letters that this replaces are dropped.\n",
			say);
	}
	stopped_close(&s);
	return rc;
}

/* -- founding -------------------------------------------------------------- */
/* The databases have indexes of the old cluster as epochs and checkpoints, and
 * of any other that was founded from the same state. No log grows by more than
 * an entry a microsecond, so the clock is ahead of them all. */
static int choose_index(struct founding *f, struct err *e)
{
	const struct stopped *s = &f->stopped;
	const struct clock clock = clock_system();
	struct refounding *r = &f->refounding;

	r->time_us = clock_wall_us(&clock);
	r->index = r->time_us > 0 ? (uint64_t)r->time_us : 0;
	if (r->index <= s->last_index + 1 || r->time_us < s->last_us)
		return err_set(
			e, ERR_INVALID,
			"the clock of this host is earlier than the last log entry; "
			"correct the clock and try again");
	return 0;
}

static void rewrite_state(const struct kv *kv, void *ctx)
{
	struct founding *f = ctx;

	f->record.time_us = f->refounding.time_us;
	refounding_apply(&f->stopped.control, kv, &f->refounding, &f->report);
}

static int found_anew(struct founding *f, struct err *e)
{
	struct stopped *s = &f->stopped;
	struct replica_member self = {.id = s->cfg->id, .role = REPLICA_VOTER};
	struct refounding *r = &f->refounding;
	uint64_t term, vote;

	hard_state_get(s->hard, &term, &vote);
	f->carry.index = r->index;
	f->carry.term = (term > s->last_term ? term : s->last_term) + 1;
	f->carry.time_us = r->time_us;
	if (carry_collect(&f->carry, s, e) || carry_save(&f->carry, s, e))
		return e->code;
	rng_entropy(r->cluster_id, sizeof r->cluster_id);
	r->cluster_id[0] |= 1; /* never all zeros, which means unknown */
	(void)snprintf(self.name, sizeof self.name, "%s", s->cfg->name);
	const struct state_point point = {
		.index = r->index,
		.term = f->carry.term,
		.conf_index = r->index,
		.conf = replica_first_entry(&self, 1)};

	state_begin_anew(s->state, &point, rewrite_state, f);
	blob_unref(point.conf);
	carry_append(&f->carry, s);
	if (hard_state_set(s->hard, point.term, 0, e) ||
	    store_dir_begin_anew(s->dir, r->cluster_id, e) ||
	    carry_remove(s, e))
		return e->code;
	return 0;
}

static void say_report(const struct founding *f, FILE *say)
{
	const struct stopped *s = &f->stopped;
	const struct refounding_report *r = &f->report;

	stopped_say_last(s, say);
	(void)fprintf(say, "%s is now the only member of a new cluster.\n",
		      s->cfg->name);
	if (r->n_tables)
		(void)fprintf(
			say,
			"Tables to be resynchronized at startup: %zu (synodctl gap list).\n"
			"To review the resulting conflicts: synodctl conflict list --all\n",
			r->n_tables);
	if (r->n_without_inventory)
		(void)fprintf(
			say,
			"Bidirectional tables without a row inventory from a backup: %zu. "
			"A row whose\n"
			"delete was in flight when the old cluster stopped may reappear; "
			"it is listed\n"
			"among those conflicts as kept.\n",
			r->n_without_inventory);
	if (r->n_paused)
		(void)fprintf(
			say,
			"Tables paused because they are synced with an API: %zu (synodctl status).\n",
			r->n_paused);
	if (r->n_letters)
		(void)fprintf(
			say,
			"Dead letters dropped: %" PRIu64
			". Rows that are rejected again become new dead letters.\n",
			r->n_letters);
	if (r->n_tokens)
		(void)fprintf(
			say,
			"API tokens that remain valid: %zu. "
			"Any that was revoked after that entry is\n"
			"valid again; review them with synodctl token list.\n",
			r->n_tokens);
	(void)fputs(
		"Next, make sure that no node of the old cluster is running, start this node, and\n"
		"add other nodes with empty data directories (synodctl node add).\n",
		say);
}

static void make_record(struct founding *f, const char *node,
			enum refound_cause cause, uid_t user)
{
	Synod__Command__Audit *r = &f->record;
	struct passwd entry, *found = NULL;
	char space[PASSWD_BYTES];

	(void)getpwuid_r(user, &entry, space, sizeof space, &found);
	(void)snprintf(f->credential, sizeof f->credential, "uid %u", user);
	(void)snprintf(f->who, sizeof f->who, "%s",
		       found ? found->pw_name : f->credential);
	synod__command__audit__init(r);
	r->node = command_text(node);
	r->who = f->who;
	r->credential = f->credential;
	r->address = command_text("local");
	r->request =
		command_text(cause == REFOUND_RESTORE ? "restore" : "recover");
	r->outcome = command_text("done");
	f->refounding.record = r;
}

int refound(const struct node_config *cfg, const struct refound_order *order,
	    FILE *say, struct err *e)
{
	const enum refound_cause cause = order->cause;
	struct err local = {0};
	struct founding f = {.carry.is_compared = cause == REFOUND_RECOVER
							  ? order->is_compared
							  : NULL,
			     .refounding.is_compared = order->is_compared,
			     .refounding.is_backup = cause == REFOUND_RESTORE};

	e = e ? e : &local;
	int rc = open_stopped(&f.stopped, cfg, e);
	make_record(&f, cfg->name, cause, order->user);
	f.refounding.how = cause == REFOUND_RESTORE
				   ? "restored from a backup"
				   : "recovered without a majority";
	if (!rc && (carry_resume(&f.stopped, e) || choose_index(&f, e) ||
		    refound_mark(cfg->data, cause, e) ||
		    stopped_apply_all(&f.stopped, e) || found_anew(&f, e) ||
		    unmark(cfg->data, e)))
		rc = e->code;
	if (!rc)
		say_report(&f, say);
	stopped_close(&f.stopped);
	carry_clear(&f.carry);
	return rc;
}
