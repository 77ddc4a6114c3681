#include "connectors/http/visibility.h"

#include "connectors/common/value/json_walk.h"
#include "connectors/http/template.h"

static bool needs_check(const struct api_table *t,
			const struct service_record *r)
{
	return t->visibility.field && r->state == RECORD_WHOLE &&
	       r->values[t->visibility.field].state != VALUE_NULL;
}

static void drop_values(struct service_record *r)
{
	r->state = RECORD_NAMED;
	r->values = NULL;
}

void visibility_defer(const struct remote_source *from,
		      struct service_record *r)
{
	const struct api_table *t = &from->remote->api.tables[from->table];

	if (!needs_check(t, r) || from->is_get || from->is_reply)
		return;
	if (from->is_changes)
		r->unchecked_field = t->visibility.field;
	else
		drop_values(r);
}

/* 1: *is_public has the result. 0: the request was not sent. */
static int ask_is_public(const struct remote *r,
			 const struct service_call *call, struct bytes id,
			 bool *is_public, struct err *e)
{
	const struct api_visibility *v = &r->api.tables[call->table].visibility;
	const struct template_values values = {
		.records = &(struct template_record){.id = id}, .n_records = 1};
	struct client_request q = {0};
	const struct remote_source from = {.remote = r,
					   .table = call->table,
					   .shape = &v->request.shape,
					   .request = &q};
	struct bytes json;
	int rc = template_request(&v->request, &values, call->arena, &q, e);

	if (rc == 0)
		rc = remote_send(r, call, &q, 1, e);
	if (rc || q.fate == CLIENT_UNSENT)
		return rc;
	/* After a 404, the record may have been deleted since it was read. */
	if (!remote_is_good(&q) && q.status != 404)
		return remote_refused(&from, "public", e);
	*is_public = remote_is_good(&q) && json_walk_whole(q.answer, &json) &&
		     remote_holds(&from, &v->when, json, call->arena);
	return 1;
}

int visibility_check(const struct remote *r, const struct service_call *call,
		     struct service_record *records, size_t n, struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	struct service_call longer = *call;
	int rc = 1;

	/* Reading the records may have used up the call's time. */
	longer.until_us = client_now_us() + r->api.timeout_us;
	longer.is_background = false;
	for (struct service_record *record = records; record < records + n;
	     record++) {
		bool is_public = false;

		if (!needs_check(t, record))
			continue;
		if (rc == 1)
			rc = ask_is_public(r, &longer, record->id, &is_public,
					   e);
		if (rc != 1)
			*record = (struct service_record){.id = record->id};
		else if (!is_public)
			record->values[t->visibility.field] =
				(struct value){.state = VALUE_NULL};
	}
	return rc < 0 ? rc : 0;
}

void visibility_check_reply(const struct api_table *t, struct service_write *w)
{
	const size_t field = t->visibility.field;

	/* A new record has only what the other sides have sent. */
	if (!needs_check(t, &w->record) ||
	    (w->op == SERVICE_CREATE && !t->upsert.method))
		return;
	if (!w->current || w->current->state != RECORD_WHOLE ||
	    !value_equal(&w->current->values[field], &w->record.values[field]))
		drop_values(&w->record);
}
