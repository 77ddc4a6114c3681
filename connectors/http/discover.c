/* The requests of a discovery. */
#include "connectors/http/discover.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/http/discover_inner.h"
#include "connectors/http/path.h"
#include "connectors/http/template.h"
#include "proto/definition.pb-c.h"

/* No request starts after the first limit, and none takes longer than the
 * second. Their sum is below the 30 s for which synodctl waits. */
enum { START_WITHIN_US = 12 * 1000 * 1000, TIMEOUT_MAX_US = 12 * 1000 * 1000 };

struct discovery_fetch {
	struct discover *d;
	const struct discover_source *source;
	struct client *client;
	struct service_call call;
	struct template_record lookup;
};

void discover_note(struct discovery *out, const char *fmt, ...)
{
	char text[2 * CONNECTOR_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	if (out->n_notes < DISCOVERY_NOTES_MAX)
		out->notes[out->n_notes++] = arena_strdup(out->arena, text);
}

/* -- one listing ----------------------------------------------------------- */
static int make_request(const struct discovery_fetch *f,
			const struct api_request *r, struct bytes page,
			struct client_request *out, struct err *e)
{
	struct arena *arena = f->call.arena;
	const char *object = f->d->object ? f->d->object : "";
	const struct template_values values = {
		.records = &f->lookup, .n_records = 1, .page = page};
	struct api_request filled = *r;

	filled.path = discover_replace(r->path, "{object}", object, arena);
	if (r->body)
		filled.body =
			discover_replace(r->body, "{object}", object, arena);
	*out = (struct client_request){0};
	if (f->source->accept)
		out->headers[0] =
			(struct api_header){"Accept", f->source->accept};
	return template_request(&filled, &values, arena, out, e);
}

static int send_request(const struct discovery_fetch *f,
			struct client_request *q, struct err *e)
{
	const char *error = f->source->request.error;
	struct bytes found;

	if (client_send(f->client, q, 1, &f->call, e))
		return e->code;
	if (q->fate != CLIENT_ANSWERED || q->status / 100 != 2)
		return err_set(e, ERR_DATA, "%s",
			       q->why ? q->why : "no reason was given");
	if (error && path_find(q->answer, error, &found) &&
	    found.data[0] != 'n' && found.data[0] != 'f')
		return err_set(e, ERR_DATA, "%s",
			       client_quote(f->client, found, f->call.arena));
	return 0;
}

static int look_up(struct discovery_fetch *f, struct err *e)
{
	const struct discover_source *s = f->source;
	struct client_request q;

	if (make_request(f, &s->lookup, (struct bytes){0}, &q, e) ||
	    send_request(f, &q, e))
		return e->code;
	if (!path_text(q.answer, s->lookup_id, f->call.arena, &f->lookup.id))
		return err_set(e, ERR_DATA,
			       "the response to `lookup` has no value at %s; "
			       "check its `id`",
			       s->lookup_id);
	return 0;
}

static struct bytes number_text(int n, struct arena *arena)
{
	char text[16];

	(void)snprintf(text, sizeof text, "%d", n);
	return bytes_of_text(arena_strdup(arena, text));
}

/* What {page} is after so many pages and rows. If the request has no {page},
 * it is a link. q: the last page, if n_pages > 0. Empty: there is none. */
static struct bytes page_after(const struct discovery_fetch *f,
			       const struct client_request *q, int n_pages,
			       int n_rows)
{
	const char *next = f->source->next;
	struct bytes page = {0};

	if (!next)
		return page;
	if (strcmp(next, "count") == 0)
		return number_text(n_pages + 1, f->call.arena);
	if (strcmp(next, "offset") == 0)
		return number_text(n_rows, f->call.arena);
	if (n_pages > 0 && strcmp(next, "Link") == 0)
		return q->next_link ? bytes_of_text(q->next_link) : page;
	if (n_pages > 0)
		(void)path_text(q->answer, next, f->call.arena, &page);
	return page;
}

static int fetch_source(struct discovery_fetch *f, struct err *e)
{
	const struct discover_source *s = f->source;
	struct client_request q = {0};
	int n_rows = 0;

	if (s->lookup.method && look_up(f, e))
		return e->code;
	for (int n_pages = 0; n_pages < DISCOVER_PAGES_MAX; n_pages++) {
		const struct bytes page = page_after(f, &q, n_pages, n_rows);

		if (n_pages > 0 && page.len == 0)
			return 0;
		if (make_request(f, &s->request, page, &q, e))
			return e->code;
		if (n_pages > 0 && !template_names(&s->request, "page")) {
			q.path = arena_text(f->call.arena, page.data, page.len);
			q.is_link = true;
		}
		if (send_request(f, &q, e))
			return e->code;
		const int n = discover_decode(&f->d->list, s, q.answer);

		if (n < 0)
			return err_set(e, ERR_DATA,
				       "the response has no list at %s; "
				       "correct `rows` of that request",
				       s->request.shape.rows
					       ? s->request.shape.rows
					       : "its top level");
		if (n == 0 || f->d->list.n_bytes > DISCOVER_BYTES_MAX)
			return 0;
		n_rows += n;
	}
	f->d->list.is_cut = true;
	return 0;
}

static int fetch_pick_lists(struct discovery_fetch *f, struct err *e)
{
	struct discover_list *list = &f->d->list;
	struct client_request q;

	for (size_t i = 0; i < list->n; i++) {
		struct discover_found *field = &list->found[i];

		if (!field->values_id || !f->source->values_request.method)
			continue;
		f->lookup.id = bytes_of_text(field->values_id);
		field->values_id = NULL;
		if (make_request(f, &f->source->values_request,
				 (struct bytes){0}, &q, e) ||
		    send_request(f, &q, e))
			return err_wrap(e, field->item.name);
		discover_decode_values(list, f->source, q.answer, &field->item);
	}
	return 0;
}

/* -- which listings -------------------------------------------------------- */
static bool names_table(const struct discover_source *s, const char *table)
{
	for (const struct connector_tree *m = NULL;
	     (m = discover_next(s->tables, m));)
		if (strcmp(m->text, table) == 0)
			return true;
	return false;
}

static bool applies(const struct discover *d, const struct discover_source *s)
{
	if (s->tables)
		return !d->out->is_new && names_table(s, d->table);
	for (size_t i = 0; !d->out->is_new && i < d->plan.n_sources; i++)
		if (names_table(&d->plan.sources[i], d->table))
			return false;
	return true;
}

static void fetch_objects(struct discovery_fetch *f)
{
	struct discover *d = f->d;
	struct err e = {0};

	f->source = &d->plan.objects;
	if (!f->source->request.method)
		discover_note(d->out, "the API's objects are not listed, "
				      "because `discover` has no `objects`");
	else if (fetch_source(f, &e))
		discover_note(d->out, "could not list the API's objects: %s",
			      e.text);
	discover_declare_objects(d);
}

static void fetch_fields(struct discovery_fetch *f)
{
	struct discover *d = f->d;
	bool has_source = false;

	for (size_t i = 0; i < d->plan.n_sources; i++) {
		struct err e = {0};

		f->source = &d->plan.sources[i];
		if (!applies(d, f->source))
			continue;
		has_source = true;
		if (!fetch_source(f, &e) && !fetch_pick_lists(f, &e))
			continue;
		discover_note(
			d->out,
			"could not list the fields of %s (request `%s` of `discover.fields`): %s",
			d->object, f->source->title, e.text);
		/* Later requests only complete what this one lists. */
		if (d->list.n == 0)
			break;
	}
	if (!has_source)
		discover_note(
			d->out,
			"the API's fields are not listed, "
			"because no request in `discover.fields` applies to %s",
			d->object);
	if (d->list.n > 0)
		discover_declare_fields(d);
}

/* -- the whole ------------------------------------------------------------- */
static void keep_first(void *ctx, const struct connector_problem *p)
{
	struct err *first = ctx;

	if (!first->code)
		err_set(first, ERR_INVALID,
			"the connection's `discover` is not valid: %s; "
			"correct it in the definition",
			p->text);
}

static int read_plan(struct discover *d, struct err *e)
{
	const Synod__Definition__Connection *k = d->target->connection;
	struct arena *arena = d->out->arena;
	const struct connector_problems problems = {.ctx = e,
						    .add = keep_first};
	struct connector_tree *t = connector_tree_add(NULL, "discover", arena);

	for (size_t i = 0; i < k->n_options; i++) {
		if (strcmp(k->options[i]->name, "discover") != 0)
			continue;
		if (!connector_tree_read(t, bytes_of_text(k->options[i]->value),
					 arena))
			return err_set(
				e, ERR_INVALID,
				"the connection's `discover` is not valid JSON; "
				"correct it in the definition");
		discover_read(&(struct api_reader){.arena = arena,
						   .problems = &problems},
			      t, &d->plan);
		return e->code;
	}
	return err_set(
		e, ERR_NOTFOUND,
		"the API was not asked, because the connection has no `discover`%s",
		d->api.known
			? "; if its built-in description has one, upgrade all nodes and apply the definition again"
			: "; add it, or write the tables and fields by hand");
}

/* Sets d->object. The name may come from any viewer, and goes into requests. */
static int choose_object(struct discover *d, struct err *e)
{
	const size_t at = api_find(&d->api, d->table);

	d->out->is_new = at == d->api.n_tables;
	d->object = d->out->is_new ? d->table : d->objects[at];
	if (!discover_is_object(d->object))
		return err_set(
			e, ERR_INVALID,
			"the API was not asked, "
			"because an object's name can have only ASCII letters, digits, spaces, '_', '-' and '.'");
	if (d->out->is_new && discover_table_of(d, d->object))
		return err_set(e, ERR_INVALID,
			       "API object %s is already declared as table %s; "
			       "use that table name",
			       d->object, discover_table_of(d, d->object));
	return 0;
}

static int prepare(struct discover *d, struct err *e)
{
	struct arena *arena = d->out->arena;

	if (api_read(d->target->connection, arena, &d->api, e) ||
	    read_plan(d, e))
		return e->code;
	if (d->api.timeout_us > TIMEOUT_MAX_US)
		d->api.timeout_us = TIMEOUT_MAX_US;
	d->objects = arena_zero(arena, d->api.n_tables, sizeof *d->objects);
	for (size_t i = 0; i < d->api.n_tables; i++)
		d->objects[i] = discover_object_of(d, i);
	return d->table ? choose_object(d, e) : 0;
}

void discover_run(const struct connector_target *t, const char *name,
		  struct discovery *out)
{
	struct discover d = {.target = t, .table = name, .out = out};
	struct discovery_fetch f = {
		.d = &d,
		.call = {.until_us = client_now_us() + START_WITHIN_US,
			 .arena = out->arena}};
	struct err e = {0};

	d.list = (struct discover_list){.plan = &d.plan, .arena = out->arena};
	if (prepare(&d, &e) || client_open(t, &d.api, &f.client, &e)) {
		discover_note(out, "%s", e.text);
		return;
	}
	if (name)
		fetch_fields(&f);
	else
		fetch_objects(&f);
	client_close(f.client);
	if (d.list.is_cut)
		discover_note(out, "the API reported more than can be shown, "
				   "so some entries or values are missing");
	out->items = arena_zero(out->arena, d.list.n, sizeof *out->items);
	for (size_t i = 0; i < d.list.n; i++)
		out->items[out->n_items++] = d.list.found[i].item;
	free(d.list.found);
}
