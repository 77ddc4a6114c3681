/* Reads the file of a record. */
#include <inttypes.h>
#include <stdio.h>

#include "connectors/common/value/text.h"
#include "connectors/http/path.h"
#include "connectors/http/remote.h"
#include "connectors/http/template.h"

struct value remote_file(const struct remote_source *from, struct bytes row,
			 struct arena *arena, struct service_record *r)
{
	const struct api_file *f = &from->remote->api.tables[from->table].file;
	struct bytes size;

	if (!f->size || !path_text(row, f->size, arena, &size) ||
	    text_read_i64(size, &r->file_bytes) || r->file_bytes < 0)
		r->file_bytes = -1;
	if (f->url)
		(void)path_text(row, f->url, arena, &r->file_link);
	return service_file_stub(r->file_bytes, arena);
}

bool remote_is_file(const Synod__Definition__Connection *connection,
		    const char *table, const char *column)
{
	struct arena arena;
	struct api api = {0};
	struct err e = {0};
	bool is_file = false;

	arena_init(&arena, 16384);
	const int rc = api_read(connection, &arena, &api, &e);

	for (size_t i = 0; rc == 0 && i < api.n_tables; i++) {
		const struct service_table *t = &api.services[i];

		is_file |= t->file_field && strcmp(t->name, table) == 0 &&
			   strcmp(t->fields[t->file_field].name, column) == 0;
	}
	arena_free(&arena);
	return is_file;
}

static int make_request(const struct api_file *f,
			const struct service_record *r,
			const struct service_call *call,
			struct client_request *q, struct err *e)
{
	const struct template_record record = {.id = r->id,
					       .parent = call->parent};
	struct arena *arena = call->arena;

	*q = (struct client_request){.download_max = (size_t)f->max_bytes,
				     .intake = call->intake};
	if (!f->url)
		return template_request(
			&f->call,
			&(struct template_values){.records = &record,
						  .n_records = 1},
			arena, q, e);
	if (r->file_link.len == 0)
		return err_set(
			e, ERR_DATA,
			"the record has no link at `%s`; "
			"if the link is elsewhere, "
			"correct `url` in the table's `file` and run synodctl config apply, "
			"and Synod tries again",
			f->url);
	q->method = "GET";
	q->path = arena_text(arena, r->file_link.data, r->file_link.len);
	q->is_link = true;
	return 0;
}

static int too_large(const struct api_file *f, struct err *e)
{
	return err_set(
		e, ERR_DATA,
		"it is larger than %" PRId64
		" bytes; to replicate it as it is, "
		"raise `max` in the table's `file` (up to 250MiB) and run synodctl config apply, "
		"and Synod tries again",
		f->max_bytes);
}

static int fetch(struct remote *remote, const struct service_call *call,
		 const struct service_record *r, struct err *e)
{
	const struct api_file *f = &remote->api.tables[call->table].file;
	struct client_request q;

	if (r->file_bytes > f->max_bytes)
		return too_large(f, e);
	if (make_request(f, r, call, &q, e))
		return ERR_DATA;
	const int rc = client_send(remote->client, &q, 1, call, e);

	if (q.is_too_large)
		return too_large(f, e);
	/* The link is invalid, or the node file does not allow its address. */
	if (rc == ERR_INVALID || q.is_unreachable)
		return err_set(e, ERR_DATA, "%s", q.why);
	if (rc || q.fate == CLIENT_UNSENT)
		return rc;
	if (!remote_is_good(&q))
		return err_set(e, ERR_NETWORK, "%s", q.why);
	/* A server may answer with its login page, and status 200. */
	if (r->file_bytes >= 0 && q.intake->len != (uint64_t)r->file_bytes)
		return err_set(
			e, ERR_NETWORK,
			"received %" PRIu64 " bytes instead of %" PRId64
			"; Synod retries, and if this persists, check `url` and `size` in the table's `file`",
			q.intake->len, r->file_bytes);
	return 1;
}

int remote_download(void *ctx, const struct service_call *call,
		    const struct service_record *r, struct err *e)
{
	const int rc = fetch(ctx, call, r, e);
	char what[128];

	if (rc >= 0)
		return rc;
	(void)snprintf(
		what, sizeof what, "could not download the file of record %.*s",
		r->id.len < 64 ? (int)r->id.len : 64, (const char *)r->id.data);
	return err_wrap(e, what);
}
