#include "node/rescue/moved_directory.h"

#include "cluster/core/members/membership.h"
#include "cluster/replica/replica.h"
#include "cluster/store/file.h"
#include "cluster/wire/wire.h"
#include "node/config/markers.h"
#include "node/rescue/offline_directory.h"

static void read_membership(const struct kv *kv, void *ctx)
{
	membership_read(kv, ctx);
}

/* At the address of the node file, or at that of the membership. */
static bool does_run(const struct node_config *cfg,
		     const struct membership *membership, uint64_t id)
{
	const struct membership_seat *seat = membership_find(membership, id);

	for (size_t i = 0; i < cfg->n_members; i++) {
		const struct config_address *at = &cfg->members[i].address;

		if (cfg->members[i].id == id &&
		    wire_is_listening(at->host, at->port))
			return true;
	}
	return seat && seat->host[0] &&
	       wire_is_listening(seat->host, seat->port);
}

static bool are_others_a_majority(struct stopped *s)
{
	struct replica_member members[LIMIT_NODES];
	struct state_point point;
	struct membership membership;
	size_t n_voters = 0, n_running = 0;

	state_point(s->state, &point);
	state_read(s->state, read_membership, &membership);
	const size_t n = replica_read_entry(point.conf, members);
	blob_unref(point.conf);
	for (size_t i = 0; i < n; i++) {
		if (members[i].role != REPLICA_VOTER)
			continue;
		n_voters++;
		n_running += members[i].id != s->cfg->id &&
			     does_run(s->cfg, &membership, members[i].id);
	}
	return n_running > n_voters / 2;
}

/* By its own state, for a call before may have given it another one. */
static void read_original(const struct kv *kv, void *ctx)
{
	struct control_member *self = ctx;

	control_member(kv, self->id, self);
}

/* 0: a new one. */
static uint64_t choose_incarnation(struct stopped *s, bool is_original)
{
	struct control_member self = {.id = s->cfg->id};

	if (is_original)
		state_read(s->state, read_original, &self);
	else if (are_others_a_majority(s))
		return 0;
	return self.incarnation ? self.incarnation
				: store_dir_identity(s->dir)->incarnation;
}

static size_t count_members(struct stopped *s)
{
	struct replica_member members[LIMIT_NODES];
	struct state_point point;

	state_point(s->state, &point);
	const size_t n = replica_read_entry(point.conf, members);

	blob_unref(point.conf);
	return n;
}

static int take_on(struct stopped *s, const struct rescue_order *order,
		   FILE *say, struct err *e)
{
	const uint64_t incarnation = choose_incarnation(s, order->is_original);

	stopped_say_last(s, say);
	if (count_members(s) > 1)
		(void)fputs(MOVED_HAS_PEERS ".\n", say);
	(void)fputs(
		incarnation
			? "No majority is available to readmit this node, so the copy will be treated as\n"
			  "the original. "
			  "This is safe only if the original has not run since it was copied.\n"
			  "If it has, do not start this node: adopt the copy with --yes, and then create a\n"
			  "new cluster with --recover.\n"
			: "The other nodes form a majority and will readmit this node, so the age of the\n"
			  "copy does not matter. "
			  "If they have no leader because they are waiting to be\n"
			  "rebuilt, add --as-original.\n",
		say);
	if (!order->is_sure) {
		(void)fputs(
			"Nothing was changed. "
			"If the original will never be started again, add --yes.\n",
			say);
		return 0;
	}
	if (store_dir_take_on(s->dir, incarnation, e))
		return e->code;
	(void)fprintf(say, "%s is now the data directory of %s.\n",
		      s->cfg->data, s->cfg->name);
	return 0;
}

int moved_take_on(const struct node_config *cfg,
		  const struct rescue_order *order, FILE *say, struct err *e)
{
	struct stopped s;
	int rc = stopped_open_dir(&s, cfg, STOPPED_MAY_BE_COPY, e);

	if (rc == 0)
		rc = stopped_open_stores(&s, e);
	if (rc == 0)
		rc = take_on(&s, order, say, e);
	stopped_close(&s);
	return rc;
}

static bool has_marker(const char *data, const char *name)
{
	char path[FILE_PATH_MAX];

	return file_path(path, data, name, NULL) == 0 && file_exists(path);
}

int moved_check(const char *data, struct err *e)
{
	if (has_marker(data, MARKER_MOVED))
		return err_set(e, ERR_IDENTITY,
			       "the node in %s was moved to the service, "
			       "and cannot run here again; "
			       "use `systemctl start synodd`",
			       data);
	if (has_marker(data, MARKER_MOVING))
		return err_set(e, ERR_IDENTITY,
			       "the move of a node to %s was interrupted; "
			       "run `synodctl init --from` again",
			       data);
	return 0;
}
