/* Requests about definitions. Whatever may block in a database runs as a job on
 * the worker `definer`, one job at a time. The event loop then answers, or
 * proposes the new revision and answers once it is in force on this node. */
#include "node/admin/conflict/policy_test.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/definition/backlog.h"
#include "node/admin/definition/overwrites.h"
#include "node/admin/definition/replay.h"
#include "node/admin/definition/unfinished.h"
#include "node/admin/inventory_scan.h"
#include "node/admin/overview/overview.h"
#include "node/define/common/plan_line.h"
#include "node/define/define.h"
#include "proto/codec.h"
#include "proto/stored_definition.h"

/* Until a new cluster has an id. */
enum { CLUSTER_WAIT_US = 3000 * 1000, CLUSTER_LOOK_MS = 10 };

/* A plan on its way: from the loop to the definer and back. */
struct plan_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	/* As asked; copies. */
	Synod__Admin__DefineRequest *wanted;
	/* What it is compared with. */
	uint32_t base_revision, level;
	Synod__Definition__Definition *current; /* NULL: none */
	uint32_t *draining_ids;                 /* as in define_env */
	size_t n_draining;
	const Synod__Definition__Side **uncleared; /* likewise */
	size_t n_uncleared, uncleared_cap;
	char cluster[2 * CONTROL_ID_BYTES + 1];
	/* What came out. */
	struct define_plan plan;
	struct config_problems problems;
	int code;
	struct err e;
	bool is_same_text; /* as the one in force */
	bool is_made;      /* tables were, by the plan that the hash is of */
	struct admin_test *test; /* of its rules; NULL: not asked for */
	struct log_scan *replay; /* likewise */
	uint64_t replay_id;      /* once the admin has taken that */
	struct inventory_scan
		*inventory_scan; /* NULL: it has not come so far */
	struct backlog *backlog; /* NULL: no target stops being written */
	bool needs_barrier;      /* to deliver that before the revision */
	uint64_t barrier_index;
};

static void free_plan_job(struct plan_job *j)
{
	if (j->wanted)
		protobuf_c_message_free_unpacked(&j->wanted->base, NULL);
	if (j->current)
		protobuf_c_message_free_unpacked(&j->current->base, NULL);
	free(j->draining_ids);
	free(j->uncleared);
	backlog_free(j->backlog);
	define_plan_clear(&j->plan);
	admin_test_free(j->test);
	log_scan_free(j->replay);
	inventory_scan_free(j->inventory_scan);
	config_problems_clear(&j->problems);
	free(j);
}

/* On the loop, with the view that j->current was copied from. */
static void find_draining(struct plan_job *j)
{
	struct arena arena;
	struct overview_builder o = {.admin = j->admin,
				     .arena = &arena,
				     .view = j->admin->run->runner.view};

	arena_init(&arena, 16384);
	j->draining_ids = mem_zero(j->current->n_syncs + 1, sizeof(uint32_t));
	for (size_t i = 0; i < j->current->n_syncs; i++) {
		const Synod__Definition__Sync *sync = j->current->syncs[i];
		const Synod__Admin__ModeInfo *mode = overview_mode(&o, sync);

		if (mode && mode->is_shadow && mode->n_pending)
			j->draining_ids[j->n_draining++] = sync->id;
	}
	arena_free(&arena);
}

/* -- on the definer -------------------------------------------------------- */

static void find_uncleared(const struct kv *kv, struct plan_job *j,
			   const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		const struct resync_replica copy = {t->id, s->connection_id, 0};

		if (s->n_cleared == 0 ||
		    resync_replica_observation(kv, copy).is_cleared)
			continue;
		j->uncleared = mem_room(j->uncleared, j->n_uncleared,
					&j->uncleared_cap, sizeof(void *));
		j->uncleared[j->n_uncleared++] = s;
	}
}

static void read_cluster(const struct kv *kv, void *ctx)
{
	struct plan_job *j = ctx;
	struct control_cluster cluster;

	if (!control_cluster(kv, &cluster))
		return;
	j->level = control_level(kv);
	j->n_uncleared = 0;
	for (size_t i = 0; j->current && i < j->current->n_syncs; i++)
		for (size_t t = 0; t < j->current->syncs[i]->n_tables; t++)
			find_uncleared(kv, j, j->current->syncs[i]->tables[t]);
	for (size_t i = 0; i < CONTROL_ID_BYTES; i++)
		snprintf(j->cluster + 2 * i, 3, "%02x", cluster.origin_id[i]);
}

/* What we leave in a database carries the id of the cluster. A new cluster gets
 * one, and its level, within moments of its first leader: an operator must not
 * have to guess when. */
static int find_cluster(struct plan_job *j)
{
	const struct clock *clock = &j->admin->ground->clock;
	int64_t until_us = clock_mono_us(clock) + CLUSTER_WAIT_US;

	for (;;) {
		state_read(j->admin->ground->state, read_cluster, j);
		if (j->cluster[0])
			return 0;
		if (clock_mono_us(clock) >= until_us)
			return err_set(
				&j->e, ERR_NO_LEADER,
				"the cluster has no id yet; "
				"it is still being initialized, so try again shortly");
		poll(NULL, 0, CLUSTER_LOOK_MS);
	}
}

/* Is it to be put in force, and nothing stands in the way? */
static bool is_to_be_applied(const struct plan_job *j)
{
	const char *hash = j->wanted->plan_hash;

	return j->wanted->action ==
		       SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY &&
	       j->plan.n_failed == 0 && j->problems.n == 0 &&
	       (j->is_made || !hash[0] || strcmp(hash, j->plan.hash) == 0);
}

/* Sides get the tables that they lack, and are looked at again. */
static void create_tables(struct plan_job *j, const struct define_text *d,
			  struct define_env *env)
{
	if (j->plan.n_creates == 0 || !is_to_be_applied(j))
		return;
	define_create(env, &j->plan);
	if (j->plan.n_failed > 0)
		return;
	struct arena arena;

	arena_init(&arena, 4096);
	define_list_created(&j->plan, &arena, env);
	define_plan_clear(&j->plan);
	j->is_made = true;
	j->code = define_plan(d, env, &j->plan, &j->problems, &j->e);
	if (j->plan.definition)
		define_assign_ranges(env, j->plan.definition, true, &j->plan);
	env->n_created = 0;
	arena_free(&arena);
}

static void test_plan(struct plan_job *j)
{
	const int64_t since_us = j->wanted->replay_since_us;
	struct view *view = decided_view(&j->admin->ground->machine.decided);
	struct viewer viewer =
		admin_viewer(j->request, view ? view->catalog : NULL);

	j->test = admin_test_run(j->admin->ground->state, &viewer,
				 j->plan.definition, since_us);
	viewer_clear(&viewer);
	view_unref(view);
	if (since_us && j->plan.n_failed == 0 && j->problems.n == 0)
		j->replay = replay_new(j->admin, j->request, j->plan.definition,
				       j->cluster, since_us);
}

static void take_inventories(struct plan_job *j)
{
	if (!j->current || j->needs_barrier || !is_to_be_applied(j))
		return;
	Synod__Definition__Definition *next = j->plan.definition;
	const size_t n_copies = next->n_copies;

	/* Purged tables get no inventory, but a site that leaves still does. */
	if (j->wanted->purge)
		next->n_copies = 0;
	inventory_scan_take(j->inventory_scan, j->current, next);
	next->n_copies = n_copies;
}

static void run_delivery(struct job *job)
{
	struct plan_job *j = (struct plan_job *)job;

	j->needs_barrier = !backlog_deliver(j->backlog, j->barrier_index);
	take_inventories(j);
}

/* What a valid plan does to existing rows and to unwritten changes. */
static void assess_plan(struct plan_job *j, const struct define_env *env)
{
	if (j->current)
		j->backlog = backlog_new(j->admin, &j->plan, j->base_revision,
					 j->level);
	unfinished_warn(j->admin->ground->state, j->current, &j->plan);
	if (j->wanted->action == SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY) {
		j->needs_barrier = j->backlog && is_to_be_applied(j);
		take_inventories(j);
		return;
	}
	const bool has_backlog = j->backlog && backlog_preview(j->backlog);

	/* The wizard asks for pairs before any table is chosen. */
	if (j->plan.n_failed == 0 && !j->wanted->with_pairs)
		overwrites_report(j->admin, env, has_backlog, &j->plan);
}

static void run_plan(struct job *job)
{
	struct plan_job *j = (struct plan_job *)job;
	const char *text = j->wanted->text;
	const struct define_others others = remote_checks_port(j->admin->run);
	struct define_env env = {.connector = connectors_at,
				 .secrets = &j->admin->run->runner.secrets_port,
				 .node = &j->admin->run->runner.node,
				 .cluster = j->cluster,
				 .base_dir = ground_base_dir(j->admin->ground),
				 .current = j->current,
				 .draining_ids = j->draining_ids,
				 .n_draining = j->n_draining,
				 .prune = j->wanted->prune,
				 .purges = j->wanted->purge,
				 .creates = j->wanted->create,
				 .prepared_on = j->wanted->created_on,
				 .prepared = j->wanted->created_tables,
				 .n_prepared = j->wanted->n_created_tables,
				 .tells_pairs = j->wanted->with_pairs,
				 .others = &others};

	enum { COUNTING_US = 3 * 1000 * 1000 };
	int64_t counting_us = COUNTING_US;

	env.counting_us = j->wanted->with_row_counts ? &counting_us : NULL;
	j->code = find_cluster(j);
	if (j->code)
		return;
	j->inventory_scan = inventory_scan_new(j->admin, j->cluster, j->level);
	const struct define_inventories inventories =
		inventory_scan_port(j->inventory_scan);
	env.inventories = &inventories;
	env.level = j->level;
	env.uncleared = j->uncleared;
	env.n_uncleared = j->n_uncleared;
	config_problems_init(&j->problems);
	struct define_text *d = define_read_for(
		j->current, (struct bytes){(const uint8_t *)text, strlen(text)},
		j->wanted->file, connectors_at, &j->problems);
	if (d)
		j->code = define_plan(d, &env, &j->plan, &j->problems, &j->e);
	if (d && j->code == 0)
		create_tables(j, d, &env);
	define_text_free(d);
	if (j->plan.definition && j->plan.n_failed == 0 && j->problems.n == 0)
		assess_plan(j, &env);
	if (j->wanted->action == SYNOD__ADMIN__DEFINE_REQUEST__ACTION__TEST &&
	    j->plan.definition)
		test_plan(j);
}

/* -- answers --------------------------------------------------------------- */

/* "TABLE: SHAPE" is the text: a plan of thousands of tables has to fit into a
 * frame. */
static bool is_shape_told(const struct define_change *c)
{
	size_t len = c->table ? strlen(c->table) : 0;

	return len > 0 && c->shape && strncmp(c->text, c->table, len) == 0 &&
	       strncmp(c->text + len, ": ", 2) == 0 &&
	       strcmp(c->text + len + 2, c->shape) == 0;
}

static void fill_change(const struct define_change *from, char mark[2],
			Synod__Admin__DefineChange *out)
{
	mark[0] = from->mark;
	mark[1] = '\0';
	out->mark = mark;
	out->what = command_text(from->what);
	out->class_name = command_text(from->class_name);
	out->text = command_text(from->text);
	out->repair = command_text(from->repair ? from->repair : "");
	out->table = command_text(from->table ? from->table : "");
	if (!is_shape_told(from))
		out->shape = command_text(from->shape ? from->shape : "");
	out->marks = from->labels;
	out->likewise = command_text(from->likewise ? from->likewise : "");
	out->is_repeated = from->is_repeated;
	out->is_login_refused = from->is_login_refused;
	out->needs_authority = from->needs_authority;
	if (!from->counts)
		return;
	out->target = command_text(from->counts->target);
	out->n_overwritten = from->counts->n_overwritten;
	out->n_deleted = from->counts->n_deleted;
	out->n_unwritten = from->counts->n_unwritten;
	out->accuracy =
		command_text(line_accuracy_name(from->counts->accuracy));
}

/* revision and index 0: nothing was put in force. */
static void answer_plan(struct plan_job *j, uint32_t revision, uint64_t index)
{
	struct define_plan *p = &j->plan;
	Synod__Admin__DefineResponse body;
	char(*marks)[2] = mem_zero(p->n_changes + 1, sizeof(*marks));

	synod__admin__define_response__init(&body);
	body.n_changes = p->n_changes;
	body.changes = admin_messages(&synod__admin__define_change__descriptor,
				      p->n_changes);
	for (size_t i = 0; i < p->n_changes; i++)
		fill_change(&p->changes[i], marks[i], body.changes[i]);
	body.pairs = p->pairs;
	body.n_pairs = p->n_pairs;
	body.has_pairs = j->wanted->with_pairs;
	body.base_revision = j->base_revision;
	body.revision = revision;
	body.index = index;
	body.plan_hash = p->hash;
	body.replay_id = j->replay_id;
	body.n_failed = (uint32_t)p->n_failed;
	define_put_problems(&j->problems, &body);
	if (j->test)
		admin_test_tell(j->test, &body);
	admin_reply_at(j->request, index, &body.base);
	free(marks);
	free(body.changes);
	free_plan_job(j);
}

static void refuse_plan(struct plan_job *j, int code, const char *text,
			const char *hint)
{
	admin_refuse(j->request, code, text, hint);
	free_plan_job(j);
}

/* -- apply ----------------------------------------------------------------- */

/* result: a label, literal. */
static void count_apply(struct admin *admin, const char *result)
{
	metric_add(stats_series(&admin->ground->stats,
				"synod_config_apply_total", result),
		   1);
}

static void hear_revision_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct admin *admin = room;
	struct plan_job *j = ctx;

	count_apply(admin,
		    code == 0 ? "result=\"applied\"" : "result=\"refused\"");
	if (code == 0)
		answer_plan(j, j->base_revision + 1, index);
	else
		refuse_plan(
			j, code, admin_why(admin, code),
			code == ERR_UNKNOWN_FATE
				? "synodctl config history  "
				  "# check whether the revision was applied before you retry"
				: "synodctl config plan");
}

static void propose_revision(struct admin *admin, struct plan_job *j)
{
	Synod__Command__Revision revision;
	struct err e = {0};
	char message[64];
	struct blob *stored = stored_definition_pack(j->plan.definition);

	synod__command__revision__init(&revision);
	revision.base_revision = j->base_revision;
	revision.author = j->wanted->author;
	revision.purges = j->wanted->purge;
	revision.message = j->wanted->message;
	if (j->wanted->rollback_to && !j->wanted->message[0]) {
		snprintf(message, sizeof(message), "rollback to revision %u",
			 j->wanted->rollback_to);
		revision.message = message;
	}
	revision.time_us = clock_wall_us(&admin->ground->clock);
	revision.text.data = (uint8_t *)j->wanted->text;
	revision.text.len = strlen(j->wanted->text);
	revision.definition = codec_lend(blob_bytes(stored));
	if (admin_propose(admin, &revision.base,
			  (struct submission){hear_revision_fate, admin, j},
			  &e))
		refuse_plan(j, e.code, e.text, ground_propose_hint(e.code));
	blob_unref(stored);
}

/* The next piece of an inventory; behind the last one, the revision. */
static void propose_piece(void *room, void *ctx, int code, uint64_t index)
{
	struct admin *admin = room;
	struct plan_job *j = ctx;
	Synod__Command__Inventory piece;

	if (code == 0 && inventory_scan_next(j->inventory_scan, &piece)) {
		code = admin_propose(
			admin, &piece.base,
			(struct submission){propose_piece, admin, j}, NULL);
		if (code == 0)
			return;
	}
	if (code)
		inventory_scan_give_up(j->inventory_scan, j->plan.definition);
	propose_revision(admin, j);
}

static bool has_changes(const struct define_plan *p)
{
	for (size_t i = 0; i < p->n_changes; i++)
		if (strchr("+~-", p->changes[i].mark))
			return true;
	return false;
}

/* A barrier that is refused must not keep an operator from removing the sync
 * that has filled the log. */
static void start_delivery(void *room, void *ctx, int code, uint64_t index)
{
	struct plan_job *j = ctx;

	if (code == ERR_UNKNOWN_FATE || code == ERR_NO_LEADER) {
		refuse_plan(
			j, ERR_NO_LEADER,
			"the leader was lost, or this node is shutting down; "
			"nothing was applied",
			"synodctl status");
		return;
	}
	j->barrier_index = code ? 0 : index;
	j->job.run = run_delivery;
	worker_give(&j->admin->ground->definer, &j->job);
}

static void apply_plan(struct admin *admin, struct plan_job *j)
{
	const char *hash = j->wanted->plan_hash;
	const char *why = NULL;

	/* The state has it, and its word of that is still on its way. */
	if (j->level > admin->ground->members.level)
		admin->ports.read_members(admin->ports.node);
	if (catalog_revision(runner_catalog(admin->run)) != j->base_revision)
		why = "another revision was applied concurrently, by an operator or by Synod itself; "
		      "nothing was applied; run the command again";
	else if (!j->is_made && hash[0] && strcmp(hash, j->plan.hash) != 0)
		why = "the plan has changed since it was shown; nothing was applied";
	if (j->problems.n + j->problems.n_hidden > 0 || j->plan.n_failed > 0) {
		count_apply(admin, "result=\"invalid\"");
		answer_plan(j, 0, 0);
	} else if (why) {
		count_apply(admin, "result=\"stale\"");
		refuse_plan(j, ERR_CHANGED, why, "synodctl config plan");
	} else if (!has_changes(&j->plan) && j->is_same_text) {
		answer_plan(j, j->base_revision, 0);
	} else if (j->needs_barrier) {
		backlog_propose_barrier(
			j->backlog,
			(struct submission){start_delivery, admin, j});
	} else {
		propose_piece(admin, j, 0, 0);
	}
}

static void end_planning(struct job *job)
{
	struct plan_job *j = (struct plan_job *)job;

	if (j->replay)
		j->code = log_scan_keep(j->admin, j->replay, &j->replay_id,
					&j->e);
	j->replay = NULL;
	if (j->code)
		refuse_plan(j, j->code, j->e.text,
			    j->code == ERR_NO_LEADER ? "synodctl status"
						     : NULL);
	else if (j->wanted->action ==
		 SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY)
		apply_plan(j->admin, j);
	else
		answer_plan(j, 0, 0);
}

static void drop_plan_job(struct job *job)
{
	refuse_plan((struct plan_job *)job, ERR_CLOSED,
		    "the node is shutting down", NULL);
}

/* -- the request ----------------------------------------------------------- */

/* The text of a revision, and that of the one in force. */
struct texts_read {
	uint32_t wanted, newest;
	char *wanted_text, *newest_text;
};

static char *copy_text(const struct kv *kv, uint32_t revision)
{
	struct bytes text;

	if (revision == 0 || !revision_text(kv, revision, &text))
		return NULL;
	char *copy = mem_alloc(text.len + 1);
	memcpy(copy, text.data, text.len);
	copy[text.len] = '\0';
	return copy;
}

static void read_texts(const struct kv *kv, void *ctx)
{
	struct texts_read *r = ctx;

	r->wanted_text = copy_text(kv, r->wanted);
	r->newest_text = copy_text(kv, r->newest);
}

/* In a message that protobuf-c has unpacked: an empty text is not its own. */
static void replace_text(char **field, char *text)
{
	if (*field != protobuf_c_empty_string)
		free(*field);
	*field = text;
}

/* Roll-back: the text is that of a revision. False: refused. */
static bool take_text(struct admin *admin, struct plan_job *j)
{
	struct texts_read r = {.wanted = j->wanted->rollback_to,
			       .newest = j->base_revision};

	state_read(admin->ground->state, read_texts, &r);
	if (r.wanted_text) {
		char name[32];
		snprintf(name, sizeof(name), "revision %u", r.wanted);
		replace_text(&j->wanted->text, r.wanted_text);
		replace_text(&j->wanted->file, mem_strdup(name));
	}
	j->is_same_text =
		r.newest_text && strcmp(r.newest_text, j->wanted->text) == 0;
	free(r.newest_text);
	if (r.wanted == 0 || r.wanted_text)
		return true;
	refuse_plan(j, ERR_NOTFOUND,
		    "the revision does not exist or is no longer retained",
		    "synodctl config history");
	return false;
}

static const char *too_long(const Synod__Admin__DefineRequest *body)
{
	if (strlen(body->text) > LIMIT_DEFINITION_BYTES)
		return "the definition file is too large; the limit is 1 MiB";
	if (strlen(body->author) > LIMIT_NAME_BYTES ||
	    strlen(body->message) > LIMIT_MESSAGE_BYTES)
		return "the author or message is too long; shorten --message";
	return NULL;
}

static void admin_define(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__DefineRequest *body = asked->define;
	const char *why = too_long(body);

	if (admin->ground->phase != NODE_RUNNING) {
		admin_refuse(request, ERR_NO_LEADER,
			     "this node is not an active member yet",
			     "try again, or connect to another node");
		return;
	}
	if (why) {
		admin_refuse(request, ERR_LIMIT, why, NULL);
		return;
	}
	const struct catalog *c = runner_catalog(admin->run);

	if (body->if_revision && body->if_revision != catalog_revision(c)) {
		admin_refuse(request, ERR_CHANGED,
			     "another revision was applied in the meantime; "
			     "nothing was changed",
			     "synodctl config history");
		return;
	}
	struct plan_job *j = mem_zero(1, sizeof(*j));

	j->job = (struct job){
		.run = run_plan, .done = end_planning, .drop = drop_plan_job};
	j->admin = admin;
	j->request = request;
	j->wanted = admin_copy_message(&body->base);
	j->base_revision = catalog_revision(c);
	if (j->base_revision > 0) {
		j->current = admin_copy_message(&catalog_definition(c)->base);
		find_draining(j);
	}
	if (take_text(admin, j))
		worker_give(&admin->ground->definer, &j->job);
}

/* Even a plan requires the role admin, because it makes the node connect, with
 * the cluster's secrets, to the hosts that the definition names. */
const struct request_type request_define = {
	.body = SYNOD__ADMIN__REQUEST__BODY_DEFINE,
	.handle = admin_define,
	.rules =
		{{.when = "PLAN",
		  .role = ROLE_ADMIN,
		  .audit = AUDIT_NONE,
		  .fields = "file"},
		 {.when = "TEST",
		  .role = ROLE_ADMIN,
		  .audit = AUDIT_READ,
		  .fields = "file"},
		 {.when = "APPLY",
		  .role = ROLE_ADMIN,
		  .audit = AUDIT_BEFORE,
		  .fields =
			  "file rollback_to prune purge create plan_hash message"}},
};

/* -- history --------------------------------------------------------------- */

/* Each active sync and connection may keep one more revision. */
enum { LISTED_MAX = 2 * LIMIT_REVISIONS + LIMIT_SYNCS + LIMIT_CONNECTIONS };

struct revisions_read {
	uint32_t wanted, max;
	bool with_text;
	struct revision *list;
	char **texts;
	size_t n;
};

static void read_revisions(const struct kv *kv, void *ctx)
{
	struct revisions_read *r = ctx;

	if (r->wanted)
		r->n = revision_read(kv, r->wanted, &r->list[0]);
	else
		r->n = revision_list(kv, r->list, r->max);
	for (size_t i = 0; i < r->n && r->with_text; i++)
		r->texts[i] = copy_text(kv, r->list[i].number);
}

static void fill_revision(struct revision *r, char *text,
			  Synod__Admin__RevisionInfo *out)
{
	out->revision = r->number;
	out->index = r->index;
	out->time_us = r->time_us;
	out->author = r->author;
	out->message = r->message;
	out->n_syncs = r->n_syncs;
	out->n_connections = r->n_connections;
	out->change = r->change;
	if (text)
		out->text = text;
}

static void answer_revisions(struct door_request *request,
			     const struct revisions_read *r)
{
	Synod__Admin__RevisionsResponse body =
		SYNOD__ADMIN__REVISIONS_RESPONSE__INIT;

	body.n_revisions = r->n;
	body.revisions =
		admin_messages(&synod__admin__revision_info__descriptor, r->n);
	for (size_t i = 0; i < r->n; i++)
		fill_revision(&r->list[i], r->texts[i], body.revisions[i]);
	admin_reply(request, &body.base);
	free(body.revisions);
}

static void admin_revisions(struct admin *admin, struct door_request *request,
			    const Synod__Admin__Request *asked)
{
	const Synod__Admin__RevisionsRequest *body = asked->revisions;
	struct revisions_read r = {.wanted = body->revision,
				   .max = body->count,
				   .with_text = body->with_text};

	if (r.max == 0)
		r.max = LIMIT_REVISIONS;
	if (r.max > LISTED_MAX)
		r.max = LISTED_MAX;
	/* A frame holds a few texts of the largest size, and not a hundred. */
	if (r.with_text)
		r.max = 1;
	r.list = mem_zero(r.max, sizeof(*r.list));
	r.texts = mem_zero(r.max, sizeof(*r.texts));
	state_read(admin->ground->state, read_revisions, &r);
	answer_revisions(request, &r);
	for (size_t i = 0; i < r.n; i++)
		free(r.texts[i]);
	free(r.texts);
	free(r.list);
}

const struct request_type request_revisions = {
	.body = SYNOD__ADMIN__REQUEST__BODY_REVISIONS,
	.handle = admin_revisions,
	.rules = {{.role = ROLE_VIEWER,
		   .audit = AUDIT_NONE,
		   .fields = "revision"}},
};
