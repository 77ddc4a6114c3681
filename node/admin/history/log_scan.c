#include "node/admin/history/log_scan.h"
#include "node/admin/cells.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { SLICE_US = 200 * 1000, SCAN_BLOCK_BYTES = 64 << 10 };

struct log_scans {
	struct worker worker;
	struct log_scan *waiting; /* for their next request */
	size_t n;                 /* with those that the worker has */
	uint64_t last_id;
};

void *log_scan_new(struct admin *admin, const struct door_request *request,
		   size_t bytes, Synod__Admin__HistoryRequest__Action action)
{
	struct log_scan *s = mem_zero(1, bytes);

	s->admin = admin;
	s->action = action;
	s->log = &admin->run->runner.history;
	s->view = decided_view(&admin->ground->machine.decided);
	s->viewer = admin_viewer(request, s->view->catalog);
	arena_init(&s->arena, SCAN_BLOCK_BYTES);
	synod__admin__history_response__init(&s->body);
	return s;
}

void log_scan_free(struct log_scan *s)
{
	if (!s)
		return;
	s->clear(s);
	viewer_clear(&s->viewer);
	view_unref(s->view);
	arena_free(&s->arena);
	blob_unref(s->response);
	free(s);
}

struct hidden_read {
	const struct change *change;
	uint64_t index;
	bool is_hidden;
};

static void read_is_hidden(const struct kv *kv, void *ctx)
{
	struct hidden_read *r = ctx;

	r->is_hidden = viewer_hides(kv, r->change, r->index);
}

bool log_scan_hides(const struct log_scan *s, const struct change *c,
		    uint64_t index)
{
	pthread_rwlock_t *stores = &s->admin->run->runner.stores;
	struct hidden_read r = {c, index, false};

	pthread_rwlock_rdlock(stores);
	state_read(s->admin->ground->state, read_is_hidden, &r);
	pthread_rwlock_unlock(stores);
	return r.is_hidden;
}

void log_scan_note(struct log_scan *s, char ***list, size_t *n, const char *fmt,
		   ...)
{
	char text[ERR_TEXT_MAX + 256];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	*list = arena_widen(&s->arena, *list, *n, 1, sizeof **list);
	(*list)[(*n)++] = arena_strdup(&s->arena, text);
}

/* -- one slice ------------------------------------------------------------- */
static void run_slice(struct job *job)
{
	struct log_scan *s = (struct log_scan *)job;
	const int64_t until_us = thread_now_us() + SLICE_US;
	int rc;

	do
		rc = s->step(s, &s->e);
	while (rc > 0 && thread_now_us() < until_us);
	if (rc < 0)
		return;
	Synod__Admin__HistoryResponse progress;

	synod__admin__history_response__init(&progress);
	progress.id = s->body.id;
	progress.n_read = s->body.n_read;
	progress.n_total = s->body.n_total;
	s->body.is_done = rc == 0;
	s->response = admin_seal(rc ? &progress.base : &s->body.base);
}

static void wait_for_request(struct log_scans *all, struct log_scan *s)
{
	s->asked_us = ground_now_us(s->admin->ground);
	s->next = all->waiting;
	all->waiting = s;
}

static void end_scan(struct log_scans *all, struct log_scan *s)
{
	if (all && s->body.id)
		all->n--;
	log_scan_free(s);
}

static void end_slice(struct job *job)
{
	struct log_scan *s = (struct log_scan *)job;
	struct log_scans *all = s->admin->scans;
	const bool goes_on = all && s->response && !s->body.is_done;

	if (s->response)
		admin_reply_packed(s->request, s->response);
	else
		admin_refuse(s->request, s->e.code, s->e.text, NULL);
	s->response = NULL;
	if (goes_on)
		wait_for_request(all, s);
	else
		end_scan(all, s);
}

static void drop_slice(struct job *job)
{
	struct log_scan *s = (struct log_scan *)job;

	admin_refuse(s->request, ERR_CLOSED, "the node is shutting down", NULL);
	log_scan_free(s);
}

static void give_slice(struct log_scans *all, struct log_scan *s,
		       struct door_request *request)
{
	s->job = (struct job){
		.run = run_slice, .done = end_slice, .drop = drop_slice};
	s->request = request;
	worker_give(&all->worker, &s->job);
}

/* -- all of them ----------------------------------------------------------- */
static int open_scans(struct admin *admin, struct err *e)
{
	if (admin->scans)
		return 0;
	struct log_scans *all = mem_zero(1, sizeof *all);
	const int rc = worker_open(&all->worker, "history",
				   admin->ground->reader.owner, e);

	if (rc) {
		free(all);
		return rc;
	}
	/* An id of an earlier process or another node must not be found. */
	all->last_id = (uint64_t)clock_wall_us(&admin->ground->clock);
	admin->scans = all;
	return 0;
}

int log_scan_keep(struct admin *admin, struct log_scan *s, uint64_t *id,
		  struct err *e)
{
	int rc = open_scans(admin, e);

	if (rc == 0 && admin->scans->n >= LIMIT_COMPARING)
		rc = err_set(
			e, ERR_BUSY,
			"%d scans of the change log are already running on this node; "
			"wait for one to finish, or connect to another node",
			LIMIT_COMPARING);
	if (rc) {
		log_scan_free(s);
		return rc;
	}
	admin->scans->n++;
	*id = s->body.id = admin_job_id(&s->viewer, &admin->scans->last_id);
	wait_for_request(admin->scans, s);
	return 0;
}

/* Each action has its role, so it finds only its own scans. */
static struct log_scan *take_waiting(struct log_scans *all,
				     const Synod__Admin__HistoryRequest *in)
{
	for (struct log_scan **at = &all->waiting; *at; at = &(*at)->next) {
		struct log_scan *s = *at;

		if (s->body.id == in->id && s->action == in->action) {
			*at = s->next;
			return s;
		}
	}
	return NULL;
}

void log_scan_continue(struct admin *admin, struct door_request *request,
		       const Synod__Admin__HistoryRequest *in)
{
	struct log_scan *s =
		admin->scans ? take_waiting(admin->scans, in) : NULL;
	Synod__Admin__HistoryResponse over;

	synod__admin__history_response__init(&over);
	if (!s) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the scan of the change log was lost because the node restarted or the scan expired",
			"run the same command again");
	} else if (in->is_over) {
		end_scan(admin->scans, s);
		admin_reply(request, &over.base);
	} else {
		give_slice(admin->scans, s, request);
	}
}

void log_scan_once(struct admin *admin, struct door_request *request,
		   struct log_scan *s)
{
	struct err e = {0};

	if (open_scans(admin, &e) == 0) {
		give_slice(admin->scans, s, request);
		return;
	}
	admin_refuse(request, e.code, e.text, NULL);
	log_scan_free(s);
}

void log_scans_turn(struct admin *admin, int64_t now_us)
{
	if (!admin->scans)
		return;
	for (struct log_scan **at = &admin->scans->waiting; *at;) {
		struct log_scan *s = *at;

		if (now_us - s->asked_us <
		    (int64_t)LIMIT_COMPARE_QUIET_MS * 1000) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		end_scan(admin->scans, s);
	}
}

void log_scans_close(struct admin *admin)
{
	if (!admin->scans)
		return;
	worker_close(&admin->scans->worker);
	log_scans_turn(admin, INT64_MAX);
	free(admin->scans);
	admin->scans = NULL;
}
