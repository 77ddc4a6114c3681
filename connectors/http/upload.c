/* Creates a record that has a file: in one request that carries the file, or by
 * uploading the file first and sending the resulting token with `create`. An
 * upload of the second kind is invisible until then, so it can be repeated. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "connectors/http/outcome.h"
#include "connectors/http/path.h"

enum { MEDIA_TYPE_MAX = 127 };

struct upload {
	struct remote *remote;
	const struct service_call *call;
	const struct api_table *table;
	struct service_write *write;
	struct payload_form form;
	struct template_record record;
	struct template_values values;
};

static void put(struct value_buf *out, const char *text)
{
	value_buf_put(out, text, strlen(text));
}

/* HTML and SVG are left out, because a browser would run their scripts. */
static const char *guess_media_type(const struct upload *u)
{
	static const char *const types[][2] = {
		{".csv", "text/csv"},        {".gif", "image/gif"},
		{".jpeg", "image/jpeg"},     {".jpg", "image/jpeg"},
		{".log", "text/plain"},      {".mov", "video/quicktime"},
		{".mp3", "audio/mpeg"},      {".mp4", "video/mp4"},
		{".pdf", "application/pdf"}, {".png", "image/png"},
		{".txt", "text/plain"},      {".webp", "image/webp"},
		{".zip", "application/zip"}};
	const struct bytes name = u->values.filename;
	const char *extension =
		strrchr(arena_text(u->call->arena, name.data, name.len), '.');

	/* Some APIs accept no other type for a raw upload. */
	if (!u->table->upload.form && !u->remote->api.known)
		extension = NULL;
	for (size_t i = 0; extension && i < sizeof types / sizeof *types; i++)
		if (strcasecmp(extension, types[i][0]) == 0)
			return types[i][1];
	return "application/octet-stream";
}

/* Anything that could be more than a media type is replaced. */
static const char *media_type(const struct upload *u)
{
	const size_t field = u->table->file.type_field;
	const struct bytes text =
		field ? payload_key(&u->write->values[field], u->call->arena)
		      : (struct bytes){0};
	bool is_valid = text.len && text.len <= MEDIA_TYPE_MAX &&
			memchr(text.data, '/', text.len);

	for (size_t i = 0; i < text.len; i++)
		is_valid =
			is_valid && text.data[i] >= ' ' && text.data[i] < 127;
	return is_valid ? arena_text(u->call->arena, text.data, text.len)
			: guess_media_type(u);
}

/* As browsers do, with percent-encoding for what could end the string. */
static void put_quoted(struct value_buf *out, struct bytes text)
{
	put(out, "\"");
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.data[i];
		char code[4];

		if (c >= ' ' && c != '"' && c != '\\')
			value_buf_put(out, &c, 1);
		else if (snprintf(code, sizeof code, "%%%02X", c) > 0)
			put(out, code);
	}
	put(out, "\"");
}

/* Returns the request's content type. */
static const char *wrap_in_form(const struct upload *u,
				struct client_request *q)
{
	struct arena *arena = u->call->arena;
	struct value_buf head = {0};
	char boundary[32], text[80];
	/* A streamed file is not searched: it cannot contain its own hash. */
	uint64_t seed = q->streamed.len ? digest64(q->streamed.digest,
						   FINGERPRINT_BYTES)
					: 0;

	do
		(void)snprintf(boundary, sizeof boundary, "synod%016" PRIx64,
			       digest64_seed(u->write->token,
					     sizeof u->write->token, seed++));
	while (q->body.len &&
	       memmem(q->body.data, q->body.len, boundary, strlen(boundary)));
	put(&head, "--");
	put(&head, boundary);
	put(&head, "\r\nContent-Disposition: form-data; name=");
	put_quoted(&head, bytes_of_text(u->table->upload.form));
	put(&head, "; filename=");
	put_quoted(&head, u->values.filename);
	put(&head, "\r\nContent-Type: ");
	put(&head, media_type(u));
	put(&head, "\r\n\r\n");
	q->body_head = value_buf_end(&head, arena);
	(void)snprintf(text, sizeof text, "\r\n--%s--\r\n", boundary);
	q->body_tail = bytes_of_text(arena_strdup(arena, text));
	(void)snprintf(text, sizeof text, "multipart/form-data; boundary=%s",
		       boundary);
	return arena_strdup(arena, text);
}

/* Makes the file the body. Of two headers with one name, the first counts. */
static void attach_file(const struct upload *u, struct client_request *q)
{
	const struct api_upload *how = &u->table->upload;
	const struct value *content =
		&u->write->values[u->form.service->file_field];
	struct api_header *header = q->headers;

	q->body = cargo_open(content, &q->streamed) ? (struct bytes){0}
						    : content->bytes;
	q->is_upload = true;
	while (header->name)
		header++;
	for (size_t i = 0; i < how->n_headers; i++)
		*header++ = how->headers[i];
	*header = (struct api_header){
		"Content-Type", how->form ? wrap_in_form(u, q) : media_type(u)};
}

static int check_file(const struct upload *u, struct err *e)
{
	const struct service_table *s = u->form.service;
	const struct api_file *f = &u->table->file;
	const struct value *content = &u->write->values[s->file_field];

	if (content->state != VALUE_SET ||
	    (content->type != VALUE_BYTES && content->type != VALUE_CARGO))
		return err_set(e, ERR_DATA,
			       "field %s has no file; set it in the source",
			       s->fields[s->file_field].name);
	if (cargo_len(content) > (uint64_t)f->max_bytes)
		return err_set(e, ERR_DATA,
			       "the file in field %s has %" PRIu64
			       " bytes, which is more than %" PRId64
			       "; raise the field's `max`, or discard this row",
			       s->fields[s->file_field].name,
			       cargo_len(content), f->max_bytes);
	if (u->values.filename.len == 0)
		return err_set(
			e, ERR_DATA,
			"field %s has no file name; set it in the source",
			s->fields[f->name_field].name);
	return 0;
}

/* A file that has just arrived may not be readable yet. Waiting for it in the
 * middle of a request could leave the write in doubt. */
static int await_file(const struct upload *u, struct err *e)
{
	const struct cargo_store *store = &u->remote->target.node->cargo;
	struct value_buf piece = {0};
	struct err why = {0};
	struct cargo c;

	if (!cargo_open(&u->write->values[u->form.service->file_field], &c))
		return 0;
	const int rc = store->read(store->ctx, &c, 0, &piece, &why);

	value_buf_free(&piece);
	return rc ? err_set(e, ERR_IO, "%s", why.text) : 0;
}

static int refuse(struct upload *u, const char *why)
{
	u->write->outcome = SERVICE_REFUSED;
	u->write->why = arena_strdup(u->call->arena, why);
	return 0;
}

static int read_outcome(struct upload *u, const struct client_request *q,
			int64_t start_us, struct err *e)
{
	const struct outcome_batch b = {.remote = u->remote,
					.table = u->call->table,
					.form = &u->form,
					.request = q,
					.writes = &u->write,
					.records = &u->record,
					.n = 1,
					.took_us =
						connector_now_us() - start_us};

	return outcome_read(&b, e);
}

static bool copy_text(const struct upload *u, struct bytes json,
		      const char *path, char out[SERVICE_ID_MAX + 1])
{
	struct bytes text;

	if (!path_text(json, path, u->call->arena, &text) || text.len == 0 ||
	    text.len > SERVICE_ID_MAX)
		return false;
	memcpy(out, text.data, text.len);
	out[text.len] = '\0';
	return true;
}

/* The first of two steps. It may outlast the lease of the write, so its result
 * is kept for the next attempt. 1: remote->staged is this write's file. */
static int stage(struct upload *u, struct err *e)
{
	const struct api_upload *how = &u->table->upload;
	struct remote_staged *staged = &u->remote->staged;
	const struct bytes content =
		u->write->values[u->form.service->file_field].bytes;
	const uint64_t digest = digest64_seed(
		content.data, content.len,
		digest64_seed(
			u->values.filename.data, u->values.filename.len,
			digest64(u->write->token, sizeof u->write->token)));
	struct client_request q = {.is_write = true};
	struct err why = {0};

	if (staged->token[0] && staged->digest == digest)
		return 1;
	*staged = (struct remote_staged){.digest = digest};
	if (template_request(&how->call, &u->values, u->call->arena, &q, &why))
		return refuse(u, why.text);
	attach_file(u, &q);
	const int64_t start_us = connector_now_us();
	const int rc = remote_send(u->remote, u->call, &q, 1, e);

	if (!remote_is_good(&q)) {
		const int read = read_outcome(u, &q, start_us, rc ? NULL : e);

		return rc ? rc : read;
	}
	if ((how->id && !copy_text(u, q.answer, how->id, staged->id)) ||
	    !copy_text(u, q.answer, how->token, staged->token))
		return refuse(u,
			      "the response to the upload has no token or ID; "
			      "check `token` and `id` of `upload`");
	return 1;
}

static int create(struct upload *u, struct err *e)
{
	struct remote_staged *staged = &u->remote->staged;
	const bool is_staged = u->table->upload.call.method != NULL;
	struct service_write *w = u->write;
	struct client_request q;
	struct err why = {0};

	u->values.token = bytes_of_text(staged->token);
	if (payload_request(&u->form, w, &u->values, &q, &why))
		return refuse(u, why.text);
	if (!is_staged)
		attach_file(u, &q);
	const int64_t start_us = connector_now_us();
	const int rc = remote_send(u->remote, u->call, &q, 1, e);
	const int read = read_outcome(u, &q, start_us, rc ? NULL : e);

	/* The response describes the parent, if anything. */
	if (is_staged && staged->id[0] && remote_is_good(&q) &&
	    w->outcome != SERVICE_REFUSED) {
		w->outcome = SERVICE_DONE;
		w->record = (struct service_record){
			.state = RECORD_NAMED,
			.id = bytes_of_text(
				arena_strdup(u->call->arena, staged->id))};
	}
	if (q.fate != CLIENT_UNSENT)
		*staged = (struct remote_staged){0};
	return rc ? rc : read;
}

int remote_upload(struct remote *r, const struct service_call *call,
		  struct service_write *w, struct err *e)
{
	const struct api_table *t = &r->api.tables[call->table];
	struct upload u = {.remote = r,
			   .call = call,
			   .table = t,
			   .write = w,
			   .form = {&r->api.services[call->table], t,
				    &t->create, call->arena}};
	struct err why = {0};

	u.values = (struct template_values){
		.records = &u.record,
		.n_records = 1,
		.now_us = connector_wall_us(),
		.filename = payload_key(&w->values[t->file.name_field],
					call->arena)};
	if (check_file(&u, &why) || payload_record(&u.form, w, &u.record, &why))
		return refuse(&u, why.text);
	if (await_file(&u, e))
		return ERR_IO;
	const int rc = t->upload.call.method ? stage(&u, e) : 1;

	return rc == 1 ? create(&u, e) : rc;
}
