/* Parts the writes of a call into requests, and halves a batch that is refused
 * until the record that is at fault stands alone. */
#include "connectors/http/outcome.h"
#include "connectors/http/precondition.h"

/* A large transaction holds many locks, so records that were locked are retried
 * in about this many requests. */
enum { LOCKED_PARTS = 8 };

/* Halving a batch of invalid records costs two requests for each. After so many
 * were refused alone, in a row, it is suspended for a while. */
enum { REFUSED_ALONE_MAX = 8, REFUSALS_TRUSTED_US = 60 * 1000 * 1000 };

/* Batches that are sent together may share the limits of one transaction. If
 * one of them fails as a whole, the table's are sent separately for a while. */
enum { TOGETHER_MAX = 25, APART_US = 600 * 1000 * 1000 };

/* One of the requests that can send the writes. */
struct variant {
	struct payload_form form;
	struct template_record *records;
};

struct http_writing {
	struct remote *remote;
	const struct service_call *call;
	/* Without a `batch`, both are the same. */
	struct variant one, many;
	struct template_values values; /* but for the records */
	/* Those that can be sent. */
	struct service_write **writes;
	size_t n;
	/* Of the batch that begins here, as long as it is still to be sent. */
	size_t *sizes;
	struct remote_batching *batching; /* of the table */
	size_t n_halved; /* the smallest half that was made; 0: none */
	size_t n_lost;   /* the smallest batch without a response; 0: none */
	bool has_sent;
};

static const struct api_request *request_of(const struct api_table *t,
					    enum service_op op)
{
	if (op == SERVICE_CREATE)
		return t->upsert.method ? &t->upsert : &t->create;
	if (op == SERVICE_UPDATE)
		return t->update.method ? &t->update : &t->upsert;
	return &t->remove;
}

static void refuse(struct service_write *w, const struct err *why,
		   struct arena *arena)
{
	w->outcome = SERVICE_REFUSED;
	w->why = arena_strdup(arena, why->text);
}

/* A record that can never be read again is not to be made. */
static int check_id(const struct http_writing *g, const struct service_write *w,
		    struct err *e)
{
	const struct api_request *get = &g->one.form.table->get;
	struct template_record record = {0};
	struct template_values v = {.records = &record, .n_records = 1};
	struct client_request q = {0};

	if (w->op != SERVICE_CREATE ||
	    g->one.form.service->key != SERVICE_KEY_ID || !get->method)
		return 0;
	record.id = record.key = payload_key(&w->key, g->call->arena);
	return template_request(get, &v, g->call->arena, &q, e);
}

static bool is_transition(const struct api_table *t,
			  const struct service_write *w)
{
	return t->transition.apply.method && w->op == SERVICE_UPDATE &&
	       w->values[t->transition.field].state == VALUE_SET;
}

static int add_record(struct http_writing *g, const struct service_write *w,
		      struct err *e)
{
	const int rc =
		payload_record(&g->one.form, w, &g->one.records[g->n], e);

	if (rc || g->many.records == g->one.records)
		return rc;
	return payload_record(&g->many.form, w, &g->many.records[g->n], e);
}

static bool were_all_locked(const struct service_write *writes, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!writes[i].was_locked)
			return false;
	return true;
}

static void prepare(struct http_writing *g, struct service_write *writes,
		    size_t n)
{
	struct arena *arena = g->call->arena;
	const struct api_request *r = g->many.form.request;
	size_t max = g->batching->n_max;

	if (!max || max > r->max)
		max = r->max;
	if (were_all_locked(writes, n) && max > n / LOCKED_PARTS)
		max = n / LOCKED_PARTS;
	/* A header carries the version, or the token, of one record. */
	if (!max || r->guard_header || r->once)
		max = 1;
	g->writes = arena_zero(arena, n, sizeof(struct service_write *));
	g->one.records = arena_zero(arena, n, sizeof *g->one.records);
	g->many.records =
		r == g->one.form.request
			? g->one.records
			: arena_zero(arena, n, sizeof *g->one.records);
	g->sizes = arena_zero(arena, n, sizeof *g->sizes);
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};

		if (is_transition(g->one.form.table, &writes[i]))
			continue;
		if (check_id(g, &writes[i], &why) ||
		    add_record(g, &writes[i], &why))
			refuse(&writes[i], &why, arena);
		else
			g->writes[g->n++] = &writes[i];
	}
	for (size_t i = 0, first = 0; i < g->n; i++) {
		if (g->sizes[first] == max || g->writes[i]->is_alone ||
		    g->writes[first]->is_alone)
			first = i;
		g->sizes[first]++;
	}
}

static void halve(struct http_writing *g, size_t first, size_t n)
{
	size_t half = (n + 1) / 2;

	g->sizes[first] = half;
	g->sizes[first + half] = n - half;
}

static const struct variant *variant_at(const struct http_writing *g,
					size_t first)
{
	return g->sizes[first] > 1 ? &g->many : &g->one;
}

/* 1: out is the request for the batch that begins there; 0: there is none. */
static int make(struct http_writing *g, size_t first,
		struct client_request *out, struct err *e)
{
	while (g->sizes[first]) {
		const struct variant *variant = variant_at(g, first);
		struct template_values v = g->values;
		struct err why = {0};

		v.records = &variant->records[first];
		v.n_records = g->sizes[first];
		v.now_us = connector_wall_us();
		if (!payload_request(&variant->form, g->writes[first], &v, out,
				     &why))
			return 1;
		if (why.code != ERR_DATA)
			return err_about(e, err_copy(e, &why),
					 g->one.form.service->name, NULL);
		if (v.n_records > 1) {
			halve(g, first, v.n_records);
			continue;
		}
		refuse(g->writes[first], &why, g->call->arena);
		g->sizes[first] = 0;
	}
	return 0;
}

static bool trusts_refusals(const struct remote_batching *b)
{
	return b->n_refused_alone >= REFUSED_ALONE_MAX &&
	       client_now_us() < b->refused_us + REFUSALS_TRUSTED_US;
}

static void note_outcomes(struct http_writing *g, const struct outcome_batch *b)
{
	struct remote_batching *batching = g->batching;

	if (b->request->fate == CLIENT_LOST && b->n > 1 &&
	    (!g->n_lost || b->n < g->n_lost))
		g->n_lost = b->n;
	for (size_t i = 0; i < b->n; i++)
		if (b->writes[i]->outcome == SERVICE_DONE)
			batching->n_refused_alone = 0;
	if (b->n > 1 || b->writes[0]->outcome != SERVICE_REFUSED)
		return;
	if (client_now_us() >= batching->refused_us + REFUSALS_TRUSTED_US)
		batching->n_refused_alone = 0;
	batching->n_refused_alone++;
	batching->refused_us = client_now_us();
}

/* The requests that are sent at one time. */
struct http_flight {
	struct client_request requests[TOGETHER_MAX];
	size_t firsts[TOGETHER_MAX], n;
	bool is_together; /* One request carries them all. */
	int64_t start_us;
};

/* Batches that had to be made smaller are not joined again. */
static bool may_join(const struct http_writing *g)
{
	return g->remote->api.together.writes.items &&
	       g->many.form.request != g->one.form.request && !g->n_halved &&
	       !g->batching->n_max && client_now_us() >= g->batching->apart_us;
}

static int plan_flight(struct http_writing *g, struct http_flight *f,
		       struct err *e)
{
	const size_t n_max = may_join(g) ? g->remote->api.together.request.max
					 : CLIENT_AT_ONCE;

	f->is_together = may_join(g);
	for (size_t i = 0; i < g->n && f->n < n_max && f->n < TOGETHER_MAX;
	     i++) {
		const int made = make(g, i, &f->requests[f->n], e);

		if (made < 0)
			return made;
		if (!made)
			continue;
		const bool is_apart =
			g->sizes[i] == 1 || g->writes[i]->was_locked;

		/* It follows the batches before it. */
		if (is_apart && f->is_together && f->n > 1)
			break;
		f->is_together &= !is_apart;
		f->firsts[f->n++] = i;
	}
	f->is_together =
		f->is_together && f->n > 1 &&
		remote_can_write_together(g->remote, f->requests, f->n);
	return 0;
}

/* Takes the response to the k-th request of a flight. */
static int take_response(struct http_writing *g, const struct http_flight *f,
			 size_t k, struct err *e)
{
	const size_t i = f->firsts[k];
	const struct outcome_batch b = {g->remote,
					g->call->table,
					&variant_at(g, i)->form,
					&f->requests[k],
					&g->writes[i],
					&variant_at(g, i)->records[i],
					g->sizes[i],
					connector_now_us() - f->start_us,
					!f->is_together &&
						trusts_refusals(g->batching)};

	g->sizes[i] = 0;
	g->has_sent = true;
	const int read = outcome_read(&b, e);

	note_outcomes(g, &b);
	if (f->is_together && (read || b.request->fate == CLIENT_LOST))
		g->batching->apart_us = client_now_us() + APART_US;
	if (read != 1)
		return read;
	if (f->is_together) {
		g->sizes[i] = b.n;
		return 0;
	}
	halve(g, i, b.n);
	if (!g->n_halved || g->sizes[i] < g->n_halved)
		g->n_halved = g->sizes[i];
	return 0;
}

/* Sends the first batches that are left. 1: there may be more to do. */
static int send_some(struct http_writing *g, struct err *e)
{
	struct http_flight f = {0};
	int rc = plan_flight(g, &f, e);
	bool are_all_sent = true;

	if (rc || f.n == 0)
		return rc;
	f.start_us = connector_now_us();
	rc = f.is_together
		     ? remote_write_together(g->remote, g->call, f.requests,
					     f.n, e)
		     : remote_send(g->remote, g->call, f.requests, f.n, e);
	for (size_t k = 0; k < f.n; k++) {
		struct client_request *q = &f.requests[k];

		/* To the client it is a redirect. To an upsert it says that
		 * several records have this key, which is no fault of others.
		 */
		if (q->status == 300) {
			q->fate = CLIENT_ANSWERED;
			are_all_sent = false;
			rc = rc == ERR_INVALID ? 0 : rc;
		}
		if (q->fate == CLIENT_UNSENT && !q->is_forbidden) {
			are_all_sent = false;
			continue;
		}
		const int taken = take_response(g, &f, k, rc ? NULL : e);

		rc = rc ? rc : taken;
	}
	return rc ? rc : are_all_sent;
}

/* A call may have time for one request only. If each began with a full batch,
 * the same one would be refused for ever. So would one that times out. */
static void remember(const struct http_writing *g)
{
	size_t *max = &g->batching->n_max;
	bool is_left = false;

	for (size_t i = 0; i < g->n; i++)
		is_left = is_left || g->sizes[i];
	if (g->n_lost)
		*max = (g->n_lost + 1) / 2;
	else if (g->n_halved && is_left)
		*max = g->n_halved;
	else if (g->has_sent)
		*max = *max * 2 < g->many.form.request->max ? *max * 2 : 0;
}

static int write_records(struct remote *r, const struct service_call *call,
			 struct service_write *writes, size_t n, struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	const struct service_table *s = &r->api.services[call->table];

	/* Such a table has one write in a call. */
	if (writes[0].op == SERVICE_CREATE && s->file_field)
		return remote_upload(r, call, writes, e);

	struct http_writing g = {
		.remote = r,
		.call = call,
		.one.form = {s, t, request_of(t, writes[0].op), call->arena}};

	g.many = g.one;
	if (g.one.form.request->batch)
		g.many.form.request = g.one.form.request->batch;
	if (!g.one.form.request->method)
		return err_set_about(
			e, ERR_INVALID, s->name, NULL,
			"table %s has no `%s` request, so the change cannot be written; "
			"add one to the table in the connection's `tables`",
			s->name,
			writes[0].op == SERVICE_CREATE   ? "create"
			: writes[0].op == SERVICE_UPDATE ? "update"
							 : "delete");
	if (!r->batching)
		r->batching = arena_zero(&r->arena, r->api.n_tables,
					 sizeof *r->batching);
	g.batching = &r->batching[call->table];
	prepare(&g, writes, n);
	int rc = 1;
	while (rc == 1)
		rc = send_some(&g, e);
	remember(&g);
	for (size_t i = 0; rc == 0 && i < n; i++)
		if (is_transition(t, &writes[i]))
			rc = remote_transition(r, call, &writes[i], e);
	return rc;
}

int remote_write(void *ctx, const struct service_call *call,
		 struct service_write *writes, size_t n, struct err *e)
{
	struct remote *r = ctx;
	bool has_precondition = false;

	if (n == 0)
		return 0;
	if (writes[0].op == SERVICE_PUSH)
		return remote_push(r, call, writes, n, e);
	const struct api_request *request =
		request_of(&r->api.tables[call->table], writes[0].op);

	for (size_t i = 0; i < n; i++)
		has_precondition |= precondition_applies(r, call->table,
							 request, &writes[i]);
	if (!has_precondition)
		return write_records(r, call, writes, n, e);
	/* Each write directly follows its own check. */
	for (size_t i = 0; i < n; i++) {
		int rc = precondition_check(r, call, request, &writes[i], e);

		if (rc == 1)
			rc = write_records(r, call, &writes[i], 1, e);
		if (rc || writes[i].outcome == SERVICE_UNSENT)
			return rc;
		r->checked_us = 0;
	}
	return 0;
}
