/* Reads and checks a table's rich text and file settings. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/http/api_draft.h"
#include "connectors/http/client.h"
#include "proto/limits.h"

/* The request also has a content type and an idempotency key. */
enum { UPLOAD_HEADERS_MAX = CLIENT_HEADERS_MAX - 2 };

struct file_draft {
	struct api_file f;
	const char *name, *type, *max;
};

#define WORD(n, h, type, member, f, text)                                 \
	.name = (n), .how = API_HOW_##h, .place = offsetof(type, member), \
	.form = (f), .doc = (text)
#define OF_FILE(n, h, m, f, text) WORD(n, h, struct file_draft, m, f, text)
#define OF_UPLOAD(n, h, m, f, text) WORD(n, h, struct api_upload, m, f, text)

/* clang-format off */
const struct connector_option api_file_words[] = {
	{OF_FILE("url", PATH, f.url, "PATH",
		"Path in the record of the link to the file. A link to another "
		"origin is requested without credentials.")},
	{OF_FILE("call", CALL, f.call, "GET /path",
		"Request that downloads the file of the record {id}, if there "
		"is no `url`.")},
	{OF_FILE("size", PATH, f.size, "PATH",
		"Path in the record of the file's size in bytes.")},
	{OF_FILE("name", TEXT, name, "FIELD",
		"The field that holds the file name."), .is_required = true},
	{OF_FILE("type", TEXT, type, "FIELD",
		"The field that holds the media type. Without it, a form "
		"upload or a built-in description uses the file name's "
		"extension, and others send application/octet-stream.")},
	{OF_FILE("max", TEXT, max, "SIZE",
		"Maximum size of a file, up to 250MiB. A row with a larger "
		"file becomes a dead letter."), .preset = "20MiB"},
	{0}};

const struct connector_option api_upload_words[] = {
	{OF_UPLOAD("form", TEXT, form, "NAME",
		"Name of the part that carries the file in a multipart form. "
		"By default, the file is the whole body.")},
	{.name = "headers", .form = "{NAME: TEXT}",
		.doc = "Headers of the request that carries the file."},
	{OF_UPLOAD("call", CALL, call, "METHOD /path",
		"Request that carries the file and returns a token. `create` "
		"follows with {token}. Both can use {filename}.")},
	{OF_UPLOAD("token", PATH, token, "PATH",
		"Path of the token in the response to `call`.")},
	{OF_UPLOAD("id", PATH, id, "PATH",
		"Path of the new record's ID in the response to `call`. By "
		"default, the response to `create` has it.")},
	{0}};
/* clang-format on */

struct api_content_work {
	const struct api_reader *r;
	const struct connector_tree *tree; /* of the table */
	struct service_table *s;
	struct service_field *columns;
	struct api_table *t;
};

static void conflict(const struct api_content_work *c,
		     const struct connector_tree *at, const char *text,
		     const char *note)
{
	api_report(c->r, at, CONNECTOR_CONFLICT, text, note);
}

static void check_format(const struct api_content_work *c, size_t i,
			 const struct connector_tree *field)
{
	const struct connector_tree *format =
		connector_tree_at(field, "format");
	const struct connector_tree *as = connector_tree_at(field, "as");

	if (as && !format)
		conflict(c, as, "'as' requires 'format'",
			 "add the format in which the API stores the text");
	if (format && (i == 0 || c->columns[i].type != VALUE_TEXT))
		conflict(
			c, format,
			"only a text field that is not the key can have a format",
			"remove `format`, or the field's `type`");
	if (i && i == c->t->mark_field && c->columns[i].format == RICHTEXT_ADF)
		conflict(c, format,
			 "a field of format adf cannot hold the key marker",
			 "write key: { field: NAME } or { new: uuid }");
	for (size_t k = 1; k < c->s->n_fields; k++)
		if (c->columns[k].is_byline &&
		    c->t->fields[k].byline.field == i &&
		    c->columns[i].as == RICHTEXT_HTML)
			conflict(
				c, as,
				"a field with a byline cannot be synced as html",
				"write as: markdown or as: text");
}

static int64_t read_max(const struct api_content_work *c,
			const struct connector_tree *at, const char *text)
{
	static const char *const units[] = {"B", "KiB", "MiB"};
	char *unit;
	const long long n = strtoll(text, &unit, 10);

	for (int i = 0; i < 3; i++)
		if (strcmp(unit, units[i]) == 0 && n > 0 &&
		    n <= (long long)(LIMIT_FILE_BYTES >> 10 * i))
			return n << 10 * i;
	api_report(
		c->r, connector_tree_at(at, "max"), CONNECTOR_BAD_VALUE,
		api_say(c->r, "'%.64s' is not a size from 1B to 250MiB", text),
		"write an integer and a unit, as in 512KiB or 20MiB");
	return 1;
}

/* The field that a key of `file` names; 0 if there is none. */
static size_t find_text_field(const struct api_content_work *c,
			      const struct connector_tree *at, const char *name)
{
	for (size_t i = 1; name && i < c->s->n_fields; i++) {
		if (strcmp(c->columns[i].name, name) != 0 ||
		    c->columns[i].type != VALUE_TEXT)
			continue;
		c->columns[i].describes_file = true;
		return i;
	}
	if (name)
		api_report(c->r, at, CONNECTOR_REFERENCE,
			   api_say(c->r, "'%.64s' has no text field '%.64s'",
				   c->tree->name, name),
			   "add it to `fields`");
	return 0;
}

static void read_file(const struct api_content_work *c, size_t i,
		      const struct connector_tree *field)
{
	const struct connector_tree *file = connector_tree_at(field, "file");
	struct service_field *column = &c->columns[i];
	struct file_draft d = {0};

	api_read_words(c->r, api_file_words, file, &d);
	if (i == 0 || c->s->file_field) {
		conflict(
			c, file,
			"a table can have one file field, which is not its key",
			"describe each kind of file as a table of its own");
		return;
	}
	if (connector_tree_at(field, "format") ||
	    (connector_tree_at(field, "type") && column->type != VALUE_BYTES))
		conflict(c, file, "a file field has the type bytes",
			 "remove `type` and `format`");
	if (!d.f.url == !d.f.call.method ||
	    (d.f.call.method && strcmp(d.f.call.method, "GET") != 0))
		conflict(c, file, "'file' needs either 'url' or a GET 'call'",
			 "write url: PATH, or call: 'GET /files/{id}'");
	column->type = VALUE_BYTES;
	column->is_file = true;
	column->has_size = d.f.size != NULL;
	if (column->writes == SERVICE_ALWAYS)
		column->writes = SERVICE_AT_CREATE;
	c->s->file_field = i;
	c->s->n_at_once = 1;
	c->s->needs_current = true;
	d.f.max_bytes = read_max(c, file, d.max);
	d.f.name_field =
		find_text_field(c, connector_tree_at(file, "name"), d.name);
	d.f.type_field =
		find_text_field(c, connector_tree_at(file, "type"), d.type);
	c->t->file = d.f;
}

static void read_upload(const struct api_content_work *c,
			const struct connector_tree *tree)
{
	const struct connector_tree *headers =
		connector_tree_at(tree, "headers");
	const struct api_request *create = &c->t->create;
	struct api_upload *u = &c->t->upload;

	api_read_words(c->r, api_upload_words, tree, u);
	api_read_headers(c->r, headers, &u->headers, &u->n_headers);
	if (u->n_headers > UPLOAD_HEADERS_MAX)
		conflict(c, headers,
			 api_say(c->r, "an upload can have at most %d headers",
				 UPLOAD_HEADERS_MAX),
			 "move some to the connection's `headers`");
	if (!c->s->file_field)
		conflict(c, tree, "'upload' requires a file field",
			 "add a field with `file`");
	if (u->call.method && (!u->token || !api_names(create, "token")))
		conflict(
			c, tree, "the token of the upload is not used",
			"give its path as `token`, and put {token} into the body of `create`");
	if (!u->call.method && (u->token || u->id || create->body))
		conflict(
			c, tree,
			"'token', 'id' and a body require the upload's 'call'",
			"add `call`, or remove them to send the file with `create`");
	if (create->max > 1 || c->t->upsert.method)
		conflict(c, tree, "files cannot be batched or upserted",
			 "remove `max` from `create`, and remove `upsert`");
}

static void read_uploads(const struct api_content_work *c)
{
	const struct connector_tree *create =
		connector_tree_at(c->tree, "create");

	for (const struct connector_tree *m = c->tree->first; m; m = m->next) {
		const struct connector_tree *upload =
			connector_tree_at(m, "upload");

		if (upload && m == create)
			read_upload(c, upload);
		else if (upload && strcmp(m->name, "fields") != 0)
			conflict(c, upload, "only 'create' can upload a file",
				 "move `upload` to `create`");
	}
	if (c->s->file_field && c->s->can_create &&
	    !connector_tree_at(create, "upload"))
		conflict(c, create ? create : c->tree,
			 "a table with a file field needs 'upload' in 'create'",
			 "write upload: { form: NAME } for a multipart form, "
			 "or upload: {} to send the file as the body");
}

void api_read_content(const struct api_reader *r,
		      const struct connector_tree *t,
		      struct service_table *service, struct api_table *out)
{
	const struct api_content_work c = {r, t, service, out->columns, out};
	const struct connector_tree *fields = connector_tree_at(t, "fields");

	for (size_t i = 0; i < service->n_fields; i++) {
		const struct connector_tree *field =
			connector_tree_at(fields, c.columns[i].name);

		check_format(&c, i, field);
		if (connector_tree_at(field, "file"))
			read_file(&c, i, field);
	}
	read_uploads(&c);
}
