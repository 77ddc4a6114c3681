#include "connectors/http/bulk.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "base/progress.h"
#include "connectors/common/value/json.h"
#include "connectors/http/batch.h"
#include "connectors/http/path.h"

enum {
	/* Each wait is twice as long as the one before. */
	FIRST_WAIT_US = 1000 * 1000,
	CHECKS_MAX = 12,  /* of a running job, which take 68 minutes */
	FAILURES_MAX = 8, /* in a row, of one page */
	ARENA_BLOCK_BYTES = 4096
};

static struct listing_job *job_of(const struct bulk_call *b)
{
	return &b->listing->run.query.job;
}

/* A job must not outlive a change of the table's fields. */
static int64_t job_form(const struct bulk_call *b)
{
	const struct template_values v = remote_names(b->remote, b->call);
	const char *query = b->rules->api->bulk;
	uint64_t digest = digest64(query, strlen(query));

	for (size_t i = 0; i < v.n_names; i++)
		digest = digest64_seed(v.names[i], strlen(v.names[i]), digest);
	return (int64_t)(digest >> 1);
}

/* How many records fit into a page, if n of them took n_bytes? The adapter may
 * copy their values once more. */
static size_t fit_page(const struct service_table *t, size_t n, size_t n_bytes)
{
	const size_t size =
		BULK_PAGE_BYTES /
		(n_bytes / n + t->n_fields * sizeof(struct value) + 1);

	return size < BULK_PAGE_MAX ? size + 1 : BULK_PAGE_MAX;
}

bool bulk_can_list(const struct api *api, size_t table)
{
	const struct api_listing *changes = &api->tables[table].changes;

	return api->bulk.create.method && changes->bulk &&
	       changes->by_id.method && bulk_csv_fits(api, table);
}

size_t bulk_page_size(const struct service_table *t, size_t n, size_t n_bytes)
{
	const size_t size = n ? fit_page(t, n, n_bytes) : 0;

	/* Very wide records leave no room for larger pages. */
	return size >= 2 * n ? size : 0;
}

void bulk_consider(const struct bulk_call *b, size_t n, size_t n_bytes)
{
	const struct listing_query *q = &b->listing->run.query;
	const struct api *api = &b->remote->api;

	if (!b->rules->api->bulk || !b->call->is_background ||
	    b->listing->is_later || q->job.state != LISTING_JOB_NONE ||
	    q->n_pages < BULK_AFTER_PAGES ||
	    !bulk_can_list(api, b->call->table))
		return;
	const size_t size =
		bulk_page_size(&api->services[b->call->table], n, n_bytes);

	if (size)
		*job_of(b) = (struct listing_job){.state = LISTING_JOB_DUE,
						  .form = job_form(b),
						  .size = (int64_t)size};
}

bool bulk_is_under_way(const struct http_listing *l)
{
	return l->run.query.job.state != LISTING_JOB_NONE &&
	       l->run.query.job.state != LISTING_JOB_ABANDONED;
}

/* -- the steps of a job; each returns as service.list ---------------------- */
static int abandon(const struct bulk_call *b, const char *why,
		   struct service_page *out)
{
	*job_of(b) = (struct listing_job){.state = LISTING_JOB_ABANDONED};
	*out = (struct service_page){.job_failure =
					     arena_strdup(b->call->arena, why)};
	return 1;
}

static int wait_longer(const struct bulk_call *b, struct service_page *out)
{
	struct listing_job *job = job_of(b);

	out->wait_us = (int64_t)FIRST_WAIT_US << job->n_waits++;
	job->due_us = connector_wall_us() + out->wait_us;
	return 1;
}

static const char *failure_of(const struct client_request *q)
{
	return q->why ? q->why : "the API returned no results";
}

/* Sends a request about the job. Returns 1 if it reached the API, or may have,
 * and was not turned away for a reason that concerns all requests. */
static int send_about(const struct bulk_call *b,
		      const struct api_request *request, struct bytes key,
		      struct client_request *q, struct err *e)
{
	const struct listing_job *job = job_of(b);
	const struct template_record about = {.id = job->id, .key = key};
	const struct template_values v = {
		.records = &about, .n_records = 1, .page = job->locator};
	struct err why = {0};
	int rc = template_request(request, &v, b->call->arena, q, &why);

	if (rc == 0)
		rc = client_send(b->remote->client, q, 1, b->call, &why);
	/* A 403 may report a limit or a permission of jobs alone. */
	if (rc != ERR_CLOSED &&
	    (q->fate != CLIENT_UNSENT || q->is_forbidden ||
	     (q->status == 403 && job->state == LISTING_JOB_DUE)))
		return 1;
	return rc ? err_copy(e, &why) : 0;
}

/* Fills in the table's query, without the fields that the API lacks. Returns
 * nothing if it is not known which those are. */
static struct bytes make_query(const struct bulk_call *b)
{
	struct arena *arena = b->call->arena;
	struct template_values v = remote_names(b->remote, b->call);
	struct value_buf form = {0}, filled = {0};
	struct bytes query = {0};

	if (b->batch && !batch_narrow(b->batch, &v, arena))
		return query;
	v.page = b->listing->run.query.page;
	v.since_us = b->listing->run.from_us;
	json_quote(&form, bytes_of_text(b->rules->api->bulk), JSON_STYLE_SHORT);
	const int rc = template_json(arena_text(arena, form.data, form.len), &v,
				     &filled, NULL);
	const struct bytes json = value_buf_end(&filled, arena);

	if (rc == 0)
		(void)path_text(json, NULL, arena, &query);
	value_buf_free(&form);
	return query;
}

/* A job only reads, so it does no harm if its ID is lost. */
static int create_job(const struct bulk_call *b, struct service_page *out,
		      struct err *e)
{
	const struct api_request *create = &b->remote->api.bulk.create;
	const struct bytes query = make_query(b);
	struct listing_job *job = job_of(b);
	struct client_request q = {0};

	if (!query.len) {
		/* The next page by ID shows which fields exist. */
		*job = (struct listing_job){0};
		return 1;
	}
	const int rc = send_about(b, create, query, &q, e);

	if (rc <= 0)
		return rc;
	if (!remote_is_good(&q))
		return abandon(b, failure_of(&q), out);
	if (!path_text(q.answer, create->shape.id, b->call->arena, &job->id) ||
	    !job->id.len || job->id.len > SERVICE_ID_MAX)
		return abandon(b, "the response has no job ID", out);
	job->state = LISTING_JOB_RUNNING;
	return wait_longer(b, out);
}

static int check_job(const struct bulk_call *b, struct service_page *out,
		     struct err *e)
{
	const struct api_bulk *api = &b->remote->api.bulk;
	const struct remote_source from = {.shape = &api->status.shape};
	struct arena *arena = b->call->arena;
	struct listing_job *job = job_of(b);
	struct client_request q = {0};
	const int rc = send_about(b, &api->status, job->id, &q, e);

	if (rc <= 0)
		return rc;
	if (q.fate != CLIENT_LOST && !remote_is_good(&q))
		return abandon(b, failure_of(&q), out);
	if (remote_is_good(&q) &&
	    remote_holds(&from, &api->failed, q.answer, arena))
		return abandon(b,
			       client_quote(b->remote->client, q.answer, arena),
			       out);
	if (remote_is_good(&q) &&
	    remote_holds(&from, &api->done, q.answer, arena)) {
		job->state = LISTING_JOB_DONE;
		job->n_waits = 0;
		return 1;
	}
	if (job->n_waits >= CHECKS_MAX)
		return abandon(b, "it has not finished within an hour", out);
	return wait_longer(b, out);
}

static int take_results(const struct bulk_call *b,
			const struct client_request *q,
			struct service_page *out, struct err *e)
{
	struct arena *arena = b->call->arena;
	struct listing_job *job = job_of(b);
	struct api_shape shape = b->rules->api->by_id.shape;
	const struct remote_source from = {.remote = b->remote,
					   .table = b->call->table,
					   .shape = &shape,
					   .request = q,
					   .is_complete = true,
					   .is_changes = true};
	const size_t start_bytes = arena->used_bytes;
	const char *next = q->wanted_value;
	struct listing_answer end = {0};

	shape.id = shape.id ? shape.id : "id";
	/* Without the header, nothing shows that the results are complete. */
	if (!next || strlen(next) > LISTING_TOKEN_MAX ||
	    (*next && !bytes_compare(bytes_of_text(next), job->locator)))
		return abandon(b, "a response has no valid locator", out);
	const char *flaw = bulk_csv_read(&from, arena, out);

	if (flaw)
		return abandon(b, flaw, out);
	/* The records may be much older than the response. */
	for (size_t i = 0; i < out->n; i++)
		out->records[i].is_ripe = false;
	if (out->n)
		job->size = (int64_t)fit_page(
			&b->remote->api.services[b->call->table], out->n,
			arena->used_bytes - start_bytes);
	remote_drop_skipped(out);
	job->n_waits = 0;
	job->locator = bytes_of_text(arena_strdup(arena, next));
	if (*next && strcmp(next, "null") != 0)
		return 1;
	/* An empty page ends a listing by ID. */
	const int rc = listing_take(b->listing, b->rules, &end, arena, e);

	out->is_last = end.rows.is_last;
	return rc ? rc : 1;
}

/* The page may have been too large for the response limit or the timeout. */
static int retry_smaller(const struct bulk_call *b,
			 const struct client_request *q,
			 struct service_page *out)
{
	struct listing_job *job = job_of(b);

	if (job->n_waits >= FAILURES_MAX)
		return abandon(b, failure_of(q), out);
	job->size = (job->size + 1) / 2;
	return wait_longer(b, out);
}

static int read_results(const struct bulk_call *b, struct service_page *out,
			struct err *e)
{
	const struct api_bulk *api = &b->remote->api.bulk;
	struct client_request q = {.headers = {{"Accept", "text/csv"}},
				   .wanted_header = api->next};
	/* The records do not refer to the response, so it is freed early. */
	struct arena response;
	struct service_call call = *b->call;
	struct bulk_call sending = *b;
	char size[24];

	arena_init(&response, ARENA_BLOCK_BYTES);
	call.arena = &response;
	sending.call = &call;
	(void)snprintf(size, sizeof size, "%" PRId64, job_of(b)->size);
	int rc =
		send_about(&sending, &api->results, bytes_of_text(size), &q, e);

	if (rc > 0 && q.fate == CLIENT_LOST)
		rc = retry_smaller(b, &q, out);
	else if (rc > 0 && (!remote_is_good(&q) || q.status == 204))
		rc = abandon(b, failure_of(&q), out);
	else if (rc > 0)
		rc = take_results(b, &q, out, e);
	arena_free(&response);
	return rc;
}

int bulk_continue(const struct bulk_call *b, struct service_page *out,
		  struct err *e)
{
	const struct listing_job *job = job_of(b);
	const int64_t left_us = job->due_us - connector_wall_us();

	*out = (struct service_page){0};
	if (!bulk_can_list(&b->remote->api, b->call->table) ||
	    job->form != job_form(b) ||
	    !bulk_csv_fits(&b->remote->api, b->call->table) ||
	    job->n_waits < 0 || job->n_waits > CHECKS_MAX)
		return abandon(b, "the table's description has changed", out);
	/* A longer wait was set by another clock. */
	if (left_us > 0 && left_us <= (int64_t)FIRST_WAIT_US << job->n_waits) {
		progress_note();
		out->wait_us = left_us;
		return 1;
	}
	if (job->state == LISTING_JOB_DUE)
		return create_job(b, out, e);
	return job->state == LISTING_JOB_RUNNING ? check_job(b, out, e)
						 : read_results(b, out, e);
}
