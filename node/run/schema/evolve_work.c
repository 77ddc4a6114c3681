#include "node/run/schema/evolve_work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/shape.h"
#include "node/define/resolve/resolve.h"
#include "node/evolution/evolution.h"
#include "node/evolution/rebase.h"
#include "node/run/running.h"
#include "node/run/schema/fenced_job.h"
#include "proto/codec.h"
#include "proto/lookup.h"
#include "proto/stored_definition.h"
#include "proto/unpack.h"
#include "proto/withheld.h"

/* -- on the worker --------------------------------------------------------- */
enum { ARENA_BYTES = 64 << 10 };

struct text_read {
	uint32_t revision;
	char *text; /* NULL: it is not kept */
};

static void read_text(const struct kv *kv, void *ctx)
{
	struct text_read *r = ctx;
	struct bytes text;

	if (!revision_text(kv, r->revision, &text))
		return;
	r->text = mem_alloc(text.len + 1);
	memcpy(r->text, text.data, text.len);
	r->text[text.len] = '\0';
}

static char *text_of_revision(struct evolve_work *w, uint32_t revision)
{
	const struct history_log *log = &w->run->runner.history;
	struct text_read r = {.revision = revision};

	/* The revision may be decided, but not stored yet. */
	log->state(log->ctx, read_text, &r);
	return r.text;
}

static struct define_text *parse_text(const struct evolve_work *w,
				      const char *text)
{
	struct config_problems problems;

	config_problems_init(&problems);
	struct define_text *d =
		define_read_for(w->current, bytes_of_text(text), "revision",
				connectors_at, &problems);
	config_problems_clear(&problems);
	return d;
}

static const char *sync_name(const struct evolve_work *w)
{
	const Synod__Definition__Sync *s =
		lookup_sync_of(w->current, w->ask.table_id);

	return s ? s->name : "";
}

static void step_back(const struct kv *kv, void *ctx)
{
	uint32_t *revision = ctx;

	*revision = revision_before(kv, *revision);
}

/* A text may leave out what stays: the newest one that has the sync counts. */
static struct define_text *find_text(struct evolve_work *w)
{
	const char *sync = sync_name(w);

	w->text = text_of_revision(w, w->base_revision);
	for (uint32_t i = w->base_revision; i;
	     state_read(w->run->ground->state, step_back, &i)) {
		char *text = i == w->base_revision ? w->text
						   : text_of_revision(w, i);
		struct define_text *d = text ? parse_text(w, text) : NULL;
		if (text != w->text)
			free(text);
		if (d && define_has_sync(d, sync))
			return d;
		define_text_free(d);
	}
	return NULL;
}

static bool is_table_current(const void *ctx)
{
	const struct evolve_work *w = ctx;

	return revision_is_current(
		w->run, lookup_any_table(w->current, w->ask.table_id));
}

static void run_request(struct job *job)
{
	struct evolve_work *w = (struct evolve_work *)job;
	struct define_env env = {.connector = connectors_at,
				 .secrets = &w->run->runner.secrets_port,
				 .node = &w->run->runner.node,
				 .cluster = w->cluster,
				 .base_dir = ground_base_dir(w->run->ground),
				 .current = w->current,
				 .level = w->level};
	struct define_text *d = find_text(w);

	if (w->ask.goal == EVOLVE_JOIN) {
		const struct define_others others = remote_checks_port(w->run);
		env.others = &others;
		w->code = evolution_add_tables(d, &env, &w->ask, &w->evolution,
					       &w->e);
	} else if (w->ask.shape && w->ask.shape->is_renamed) {
		w->code = evolution_rename_table(&env, w->ask.shape,
						 w->ask.shape_at, &w->evolution,
						 &w->e);
	} else {
		w->code = evolution_update_table(d, &env, &w->ask,
						 &w->evolution, &w->e);
	}
	/* A failed ALTER can quote a row, and becomes the reason of a pause. */
	if (w->code && w->e.code)
		err_reword(&w->e, w->e.code, "%s", SCRUB(NULL, &w->e));
	define_text_free(d);
}

/* Moves the result onto the revisions that Synod has committed meanwhile. A
 * revision with another text is an operator's, and may change any rule. */
static void rebase_work(struct job *job)
{
	struct evolve_work *w = (struct evolve_work *)job;
	struct view *view = decided_view(&w->run->ground->machine.decided);
	const uint32_t revision = catalog_revision(view->catalog);
	const struct rebase r = {.base = w->current,
				 .ours = w->unmerged,
				 .theirs = catalog_definition(view->catalog),
				 .arena = &w->evolution.arena};
	char *text = revision > w->base_revision && w->text
			     ? text_of_revision(w, revision)
			     : NULL;
	const Synod__Definition__Definition *merged =
		text && strcmp(text, w->text) == 0 ? rebase_definition(&r)
						   : NULL;

	if (merged &&
	    resolve_copy_validated(
		    r.arena, (struct resolve_base){r.theirs, w->level}, merged,
		    &w->evolution.definition, &(struct err){0}) == 0)
		w->base_revision = revision;
	free(text);
	view_unref(view);
}

static void run_evolution(struct job *job)
{
	struct evolve_work *w = (struct evolve_work *)job;
	const Synod__Definition__Sync *s =
		lookup_sync_of(w->current, w->ask.table_id);
	/* These two read and check whole tables, and are in no batch. */
	const bool is_long =
		w->ask.goal == EVOLVE_JOIN || w->ask.goal == EVOLVE_REBUILD;

	/* They may also change other tables in place. */
	if (is_long)
		w->current = unpack_copy(&w->arena, &w->current->base);
	fenced_job_run(w->view, s ? s->id : 0, run_request, job);
	if (!w->code && w->evolution.definition && is_long) {
		w->unmerged = w->evolution.definition;
		rebase_work(job);
	}
}

bool evolve_work_is_combinable(const struct evolve_work *w)
{
	const struct evolution *v = &w->evolution;

	return !w->code && v->definition && !v->needs_hold && !v->is_another;
}

bool evolve_work_extend(struct evolve_work *w, struct evolve_work *earlier)
{
	CHECK(w->base_revision == earlier->base_revision);
	CHECK(!w->lender);
	w->lender = earlier;
	earlier->n_borrowers++;
	w->current = earlier->evolution.definition;
	run_evolution(&w->job);
	if (evolve_work_is_combinable(w))
		w->earlier = earlier;
	return w->earlier != NULL;
}

/* -- on the loop ----------------------------------------------------------- */
static const struct tasks_pause *find_pause(struct running *run,
					    uint32_t table_id)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(run), table_id);
	const struct view *view = run->runner.view;

	return t && view ? tasks_pause_of(&view->tasks, t->sync->id, table_id)
			 : NULL;
}

struct evolve_work *evolve_work_new(struct running *run,
				    const struct evolve_request *ask)
{
	const struct catalog *c = runner_catalog(run);

	if (catalog_revision(c) == 0)
		return NULL;
	struct evolve_work *w = mem_zero(1, sizeof(*w));
	arena_init(&w->arena, ARENA_BYTES);
	w->job.run = run_evolution;
	w->run = run;
	w->view = view_ref(run->runner.view);
	w->ask = *ask;
	const struct tasks_pause *pause = find_pause(run, ask->table_id);
	w->ask.blind = pause ? pause->blind : 0;
	snprintf(w->column, sizeof(w->column), "%s",
		 ask->column ? ask->column : "");
	w->ask.column = w->column;
	w->ask.is_current = is_table_current;
	w->ask.ctx = w;
	w->ask.revision = w->base_revision = catalog_revision(c);
	w->level = run->ground->members.level;
	w->current = catalog_definition(c);
	ground_cluster_hex(run->ground, w->cluster);
	return w;
}

void evolve_work_free(struct evolve_work *w)
{
	if (!w)
		return;
	if (w->n_borrowers) {
		w->n_borrowers--; /* the last caller frees it */
		return;
	}
	evolution_clear(&w->evolution);
	arena_free(&w->arena);
	evolve_work_free(w->earlier);
	evolve_work_free(w->lender);
	view_unref(w->view);
	free(w->text);
	free(w);
}

/* Each table also has an event, so those that do not fit are left out. */
static void describe_revision(const struct evolve_work *w, char *out,
			      size_t cap)
{
	static const char more[] = "; ...";

	(void)snprintf(out, cap, "%s", w->evolution.message);
	for (w = w->earlier;
	     w &&
	     strlen(out) + strlen(w->evolution.message) + 2 * sizeof more < cap;
	     w = w->earlier)
		phrase_add(out, cap, "; %s", w->evolution.message);
	if (w)
		phrase_add(out, cap, "%s", more);
}

int evolve_work_propose(struct evolve_work *w, const struct evolve_revision *r,
			struct err *e)
{
	struct running *run = w->run;
	const Synod__Definition__Definition *d = w->evolution.definition;
	Synod__Command__Revision revision;
	Synod__Command__Command command;
	char message[sizeof w->evolution.message];

	if (catalog_revision(runner_catalog(run)) != w->base_revision)
		return err_set(e, ERR_CHANGED,
			       "another revision was applied concurrently; "
			       "check synodctl config history, then try again");
	struct blob *stored = stored_definition_pack(d);
	synod__command__revision__init(&revision);
	synod__command__command__init(&command);
	revision.base_revision = w->base_revision;
	revision.author = command_text(r->author);
	describe_revision(w, message, sizeof message);
	revision.message = message;
	revision.time_us = clock_wall_us(&run->ground->clock);
	revision.text.data = (uint8_t *)w->text;
	revision.text.len = w->text ? strlen(w->text) : 0;
	revision.definition = codec_lend(blob_bytes(stored));
	codec_wrap(&command.base, &revision.base);
	int rc = submissions_propose(run->ground, &command, r->submission, e);
	blob_unref(stored);
	return rc;
}

void evolve_work_text(const struct evolve_work *w, char *buf, size_t cap)
{
	size_t used = 0;
	int n = snprintf(buf, cap, "%s/%s", sync_name(w), w->evolution.message);

	for (size_t i = 0; i < w->evolution.n_ddl; i++) {
		const struct evolve_ddl *d = &w->evolution.ddl[i];
		used += n > 0 ? (size_t)n : 0;
		if (used >= cap)
			return;
		n = snprintf(buf + used, cap - used, "; %s: %s", d->connection,
			     d->text);
	}
}

void evolve_work_say(const struct evolve_work *w)
{
	char text[CONTROL_EVENT_TEXT_MAX];

	const char *type = w->ask.goal != EVOLVE_JOIN ||
					   w->evolution.is_table_renamed ||
					   w->evolution.is_unfinished
				   ? "schema_evolved"
			   : w->evolution.n_joined ? "tables_joined"
						   : "tables_left_out";

	evolve_work_text(w, text, sizeof(text));
	runner_say(w->run, type, text);
	log_event(LOG_INFO, type, "what=%s", LOG_Q(text));
	if (w->evolution.is_renamed)
		log_event(LOG_INFO, "column_renamed", "table_id=%u",
			  w->ask.table_id);
}

/* -- by itself ------------------------------------------------------------- */
/* The table's ID after the revision. */
static uint32_t revised_id(const struct evolve_work *w)
{
	return w->evolution.is_another ? w->current->next_table_id
				       : w->ask.table_id;
}

/* False: the revision brings nothing that an operator has to know of. */
static bool find_new_pending(const struct evolve_work *w,
			     struct tasks_pause *out)
{
	const Synod__Definition__Definition *d = w->evolution.definition;

	if (evolve_find_uneven(d, lookup_any_table(d, w->ask.table_id),
			       lookup_any_table(w->current, w->ask.table_id),
			       out))
		return true;
	*out = (struct tasks_pause){.table_id = w->ask.table_id,
				    .connection_id = w->ask.shape_at};
	(void)snprintf(out->reason, sizeof out->reason,
		       "schema: %.63s: %.120s; synodctl schema show %u",
		       lookup_connection_name(w->current, out->connection_id),
		       w->evolution.message, revised_id(w));
	return d && (w->evolution.needs_hold ||
		     (w->evolution.is_another &&
		      withheld_column(lookup_any_table(d, revised_id(w)))));
}

static void say_pending(const struct evolve_work *w)
{
	struct tasks_pause p;

	if (!find_new_pending(w, &p))
		return;
	Synod__Command__Event event =
		ground_event(w->run->ground, "schema_pending", p.reason);

	control_event_about(
		&event, w->level,
		&(struct control_subject){
			.sync = sync_name(w),
			.table = lookup_any_table(w->current, p.table_id)->name,
			.connection = lookup_connection_name(w->current,
							     p.connection_id),
			.column = p.column});
	(void)runner_tell(w->run, &event.base);
	log_event(LOG_WARN, "schema_pending",
		  "what=%s next=\"synodctl schema show %u\"", LOG_Q(p.reason),
		  revised_id(w));
}

static void end_work(struct evolve_work *w, const struct err *e)
{
	/* Its statements have run, so it is merged for as long as that works.
	 */
	if (e && e->code == ERR_CHANGED && w->unmerged &&
	    w->proposed_revision != w->base_revision) {
		w->proposed_revision = w->base_revision;
		w->job.run = rebase_work;
		evolve_work_start(w, &w->run->ground->definer);
		return;
	}
	for (const struct evolve_work *x = w; x && !e; x = x->earlier) {
		if (x->evolution.definition || x->evolution.n_ddl)
			evolve_work_say(x);
		say_pending(x);
	}
	w->ended(w, e);
	evolve_work_free(w);
}

static void on_revised(void *room, void *ctx, int code, uint64_t index)
{
	struct running *run = room;
	const char *why = submissions_refusal(run->ground);
	struct err e = {0};

	/* Without a reason, the log has dropped the proposal: nothing is wrong
	 * with the revision, so its table must not be paused. */
	if (code == ERR_REFUSED && !why[0])
		err_set(&e, ERR_NO_LEADER,
			"the leader changed before the revision was committed");
	else if (code)
		err_set(&e, code, "%s", why[0] ? why : err_sentence(code));
	end_work(ctx, code ? &e : NULL);
}

static void propose_revision(void *room, void *ctx, int code, uint64_t index)
{
	const struct evolve_revision revision = {
		.author = "synod", .submission = {on_revised, room, ctx}};
	struct err e = {0};

	if (code)
		on_revised(room, ctx, code, index);
	else if (evolve_work_propose(ctx, &revision, &e))
		end_work(ctx, &e);
}

/* It comes before the revision, so that no change of the new shape escapes. */
static int propose_hold(struct evolve_work *w, struct err *e)
{
	Synod__Command__Pause pause;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	struct tasks_pause p;

	synod__command__pause__init(&pause);
	(void)find_new_pending(w, &p);
	pause.sync_id = lookup_sync_of(w->current, p.table_id)->id;
	pause.table_id = p.table_id;
	pause.connection_id = p.connection_id;
	pause.is_paused = pause.is_captured = true;
	pause.code = ERR_SCHEMA;
	pause.reason = p.reason;
	pause.time_us = clock_wall_us(&w->run->ground->clock);
	codec_wrap(&command.base, &pause.base);
	return submissions_propose(
		w->run->ground, &command,
		(struct submission){propose_revision, w->run, w}, e);
}

void evolve_work_finish(struct evolve_work *w)
{
	struct err e = {0};

	if (w->code)
		end_work(w, &w->e);
	else if (!w->evolution.definition)
		end_work(w, NULL);
	else if (!w->evolution.needs_hold ||
		 catalog_revision(runner_catalog(w->run)) != w->base_revision)
		propose_revision(w->run, w, 0, 0);
	else if (propose_hold(w, &e))
		end_work(w, &e);
}

static void on_work_done(struct job *job)
{
	evolve_work_finish((struct evolve_work *)job);
}

static void on_work_dropped(struct job *job)
{
	evolve_work_free((struct evolve_work *)job);
}

void evolve_work_start(struct evolve_work *w, struct worker *worker)
{
	w->job.done = on_work_done;
	w->job.drop = on_work_dropped;
	worker_give(worker, &w->job);
}
