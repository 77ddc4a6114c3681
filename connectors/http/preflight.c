#include "connectors/http/preflight.h"

#include <string.h>

#include "connectors/common/value/json_walk.h"
#include "connectors/http/discover_inner.h"
#include "connectors/http/path.h"
#include "connectors/http/template.h"
#include "proto/definition.pb-c.h"

/* No request starts later, so that a low `limit` does not stall the plan. */
enum { START_WITHIN_US = 6 * 1000 * 1000 };

enum usage { UNUSED, LOOKED_UP, READ, WRITTEN };
enum answer { ACCEPTED, REJECTED, UNKNOWN };

struct http_preflight {
	struct remote *remote;
	struct api_reader reader;
	struct connector_findings *out;
	bool has_given_up;
	struct client_request *samples; /* one per table, if sent together */

	/* The table that is being checked. */
	struct service_call call;
	const struct service_table *service;
	const struct api_table *table;
	enum usage usage;
	bool *is_mapped; /* one per field */
};

static void find_usage(struct http_preflight *p,
		       const Synod__Definition__Side *side)
{
	const struct api *api = &p->remote->api;
	const size_t at = api_find(api, side->table);

	if (at == api->n_tables)
		return;
	const struct service_table *s = &api->services[at];

	if (s == p->service && p->usage != WRITTEN)
		p->usage = side->is_target ? WRITTEN : READ;
	for (size_t i = 0; i < side->n_columns; i++) {
		const size_t field = api_find_field(s, side->columns[i]);

		if (field == s->n_fields)
			continue;
		const struct service_reference *to = s->fields[field].reference;

		if (s == p->service)
			p->is_mapped[field] = true;
		else if (!p->usage && to && to->table == p->call.table)
			p->usage = LOOKED_UP;
	}
}

/* Sets q->why unless the request is accepted. */
static enum answer send_request(struct http_preflight *p,
				struct client_request *q)
{
	struct err e = {0};

	if (p->has_given_up)
		return UNKNOWN;
	if (client_send(p->remote->client, q, 1, &p->call, &e) && !q->why)
		q->why = arena_strdup(p->call.arena, e.text);
	if (remote_is_good(q))
		return ACCEPTED;
	if (!q->why)
		q->why = "no request could be sent in time";
	if (q->is_forbidden || q->fate == CLIENT_ANSWERED)
		return REJECTED;
	p->has_given_up = true;
	connector_find(p->out, false, NULL, NULL,
		       "not all fields and permissions were checked (%s); "
		       "run synodctl connection test later",
		       q->why);
	return UNKNOWN;
}

/* -- the listing ----------------------------------------------------------- */
static bool is_in_no_row(const struct http_preflight *p, struct bytes rows,
			 const char *path)
{
	const bool is_absolute = path[0] == '/';
	const char *at =
		is_absolute ? NULL : p->table->changes.request.shape.at;
	struct bytes found;

	for (struct json_walk w = json_walk(rows); json_walk_next(&w);)
		if (path_find(w.value, at, &found) &&
		    path_reach(found, path + is_absolute, &found))
			return false;
	return remote_is_something(rows);
}

/* Without `get`, the listing is the only source of values. */
static void check_columns(const struct http_preflight *p, struct bytes answer)
{
	const struct api_shape *shape = &p->table->changes.request.shape;
	struct bytes rows;

	if (p->service->can_get || !path_find(answer, shape->rows, &rows) ||
	    rows.data[0] != '[')
		return;
	for (size_t i = 0; i < p->service->n_fields; i++) {
		const struct api_field *f = &p->table->fields[i];

		if (p->is_mapped[i] && f->path && !f->nested &&
		    !p->service->fields[i].is_private &&
		    !p->service->fields[i].is_file &&
		    is_in_no_row(p, rows, f->path))
			connector_find(
				p->out, false, p->service->name, NULL,
				"no listed record has the field %s; "
				"check that it exists and that the account may read it",
				f->path);
	}
}

/* False: the API refuses the table. */
static bool check_listing(struct http_preflight *p)
{
	struct client_request q = {0};
	struct err e = {0};

	if (!p->table->changes.request.method ||
	    (p->usage == LOOKED_UP && p->service->can_get) ||
	    remote_sample_request(p->remote, p->call.table, &q, &e))
		return true;
	if (remote_is_good(&p->samples[p->call.table]))
		q = p->samples[p->call.table];
	const enum answer answer =
		remote_is_good(&q) ? ACCEPTED : send_request(p, &q);

	if (answer == ACCEPTED)
		check_columns(p, q.answer);
	if (answer == REJECTED)
		connector_find(
			p->out, true, p->service->name, NULL,
			"the table cannot be listed (%s); "
			"check the account's permissions and the table's `changes`",
			q.why);
	return answer != REJECTED;
}

static void choose_table(struct http_preflight *p, size_t table,
			 const struct connector_table *tables, size_t n)
{
	p->call.table = table;
	p->service = &p->remote->api.services[table];
	p->table = &p->remote->api.tables[table];
	p->usage = UNUSED;
	p->is_mapped = arena_zero(p->call.arena, p->service->n_fields + 1,
				  sizeof(bool));
	for (size_t i = 0; i < n; i++)
		find_usage(p, tables[i].side);
}

/* Many tables would use up a low `limit`, so they are sampled in full groups.
 * A table that this gives no answer for is asked alone. */
static void sample_together(struct http_preflight *p,
			    const struct connector_table *tables, size_t n)
{
	const struct api *api = &p->remote->api;
	const size_t max = api->together.request.max;
	struct client_request *parts =
		arena_zero(p->call.arena, api->n_tables + 1, sizeof *parts);
	size_t *places =
		arena_zero(p->call.arena, api->n_tables + 1, sizeof *places);
	size_t n_parts = 0;
	struct err e = {0};

	for (size_t i = 0; max > 1 && i < api->n_tables; i++) {
		choose_table(p, i, tables, n);
		if (p->usage >= READ && p->table->changes.request.method &&
		    remote_sample_request(p->remote, i, &parts[n_parts], &e) ==
			    0 &&
		    strcmp(parts[n_parts].method, "GET") == 0)
			places[n_parts++] = i;
	}
	for (size_t at = 0; max > 1 && at + max <= n_parts; at += max)
		if (remote_send_together(p->remote, &p->call, parts + at, max,
					 &e) <= 0)
			break;
	for (size_t i = 0; i < n_parts; i++)
		p->samples[places[i]] = parts[i];
}

/* -- requirements ---------------------------------------------------------- */
/* Does `for` name this mapped field, or its table? */
static bool covers(const struct http_preflight *p, const struct requirement *q,
		   size_t field)
{
	const struct connector_tree *names = connector_tree_at(q->tree, "for");
	const char *qualified = api_say(&p->reader, "%s.%s", p->service->name,
					p->service->fields[field].name);

	if (field && !p->is_mapped[field])
		return false;
	for (const struct connector_tree *m = NULL;
	     (m = discover_next(names, m));)
		if (strcmp(m->text, p->service->name) == 0 ||
		    strcmp(m->text, qualified) == 0)
			return true;
	return false;
}

static void report_missing(const struct http_preflight *p,
			   const struct requirement *q, const char *what)
{
	connector_find(
		p->out, !q->is_optional, p->service->name, NULL,
		"the account needs %s; "
		"set that up, or turn this check off with requires: { %s: { skip: true } }",
		what, q->tree->name);
}

/* The need for one field, or NULL if it does not apply to that field. One that
 * names no field is checked along with the key. */
static const struct connector_tree *need_for(const struct http_preflight *p,
					     const struct connector_tree *need,
					     size_t field)
{
	const struct api_field *f = &p->table->fields[field];
	struct arena *arena = p->call.arena;
	const char *json = connector_tree_json(need, arena);
	const char *slot = field ? "{field}" : "{key}";
	struct bytes head;

	if (!strstr(json, slot))
		return field || strstr(json, "{field}") ? NULL : need;
	if ((!field && p->service->key != SERVICE_KEY_FIELD) || f->nested ||
	    !path_head(f->path + (f->path[0] == '/'), &head))
		return NULL;
	const char *const pair[] = {slot,
				    arena_text(arena, head.data, head.len)};

	return discover_copy(NULL, need, pair, arena);
}

static void check_needs(const struct http_preflight *p,
			const struct requirement *q, struct bytes answer,
			bool is_write)
{
	const struct connector_tree *all =
		connector_tree_at(q->tree, is_write ? "write" : "read");
	const struct remote_source from = {.shape = &q->request.shape,
					   .is_complete = true};

	for (size_t i = 0; all && i < p->service->n_fields; i++) {
		if (i && (!covers(p, q, i) ||
			  (is_write &&
			   p->service->fields[i].writes == SERVICE_NEVER)))
			continue;
		for (const struct connector_tree *m = all->first; m;
		     m = m->next) {
			const struct connector_tree *need = need_for(p, m, i);
			const struct api_condition c =
				api_read_conditions(&p->reader, need);

			if (need && c.path && !path_flaw(c.path) &&
			    !remote_holds(&from, &c, answer, p->call.arena))
				report_missing(p, q, need->name);
		}
	}
}

static enum answer ask(struct http_preflight *p, struct api_request request,
		       struct bytes id, struct client_request *out)
{
	const struct template_record record = {.id = id};
	struct template_values values = remote_names(p->remote, &p->call);
	struct err e = {0};

	*out = (struct client_request){0};
	values.records = &record;
	values.n_records = 1;
	request.path = discover_replace(request.path, "{table}",
					p->service->name, p->call.arena);
	if (template_request(&request, &values, p->call.arena, out, &e) == 0)
		return send_request(p, out);
	out->why = arena_strdup(p->call.arena, e.text);
	return REJECTED;
}

static enum answer fetch(struct http_preflight *p, const struct requirement *q,
			 struct client_request *out)
{
	struct bytes id = {0};

	if (q->lookup.method) {
		const enum answer answer = ask(p, q->lookup, id, out);

		if (answer != ACCEPTED)
			return answer;
		if (!path_text(out->answer, q->lookup_id, p->call.arena, &id)) {
			out->why = api_say(&p->reader, "the API has no %s",
					   q->lookup_id);
			return REJECTED;
		}
	}
	return ask(p, q->request, id, out);
}

static void check_requirement(struct http_preflight *p,
			      const struct connector_tree *tree)
{
	const struct requirement q = requirement_read(&p->reader, tree);
	struct client_request request;
	bool applies = false;

	for (size_t i = 0; i < p->service->n_fields; i++)
		applies |= covers(p, &q, i);
	if (!applies || q.is_skipped || !q.request.method ||
	    (p->usage != WRITTEN && connector_tree_at(tree, "write") &&
	     !connector_tree_at(tree, "read")))
		return;
	const enum answer answer = fetch(p, &q, &request);

	if (answer == ACCEPTED) {
		check_needs(p, &q, request.answer, false);
		if (p->usage == WRITTEN)
			check_needs(p, &q, request.answer, true);
	} else if (answer == REJECTED && q.denied) {
		report_missing(
			p, &q,
			api_say(&p->reader, "%s (%s)", q.denied, request.why));
	} else if (answer == REJECTED) {
		connector_find(p->out, false, p->service->name, NULL,
			       "the API rejected the check '%s' (%s); "
			       "check the account's permissions yourself",
			       tree->name, request.why);
	}
}

/* The stored option was validated when it was applied. */
static void ignore_problem(void *ctx, const struct connector_problem *problem)
{
}

void preflight_check(struct remote *r, const struct connector_table *tables,
		     size_t n, struct connector_findings *out)
{
	static const struct connector_problems ignored = {
		.add = ignore_problem};
	const Synod__Definition__Connection *k = r->target.connection;
	struct connector_tree *all = connector_tree_add(NULL, "", &r->arena);
	struct http_preflight p = {
		.remote = r,
		.reader = {.arena = &r->arena, .problems = &ignored},
		.out = out,
		.samples = arena_zero(&r->arena, r->api.n_tables + 1,
				      sizeof *p.samples),
		.call = {.until_us = client_now_us() + START_WITHIN_US,
			 .arena = &r->arena}};

	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, "requires") == 0)
			(void)connector_tree_read(
				all, bytes_of_text(k->options[i]->value),
				&r->arena);
	sample_together(&p, tables, n);
	for (size_t i = 0; i < r->api.n_tables; i++) {
		choose_table(&p, i, tables, n);
		if (!p.usage || !check_listing(&p))
			continue;
		for (const struct connector_tree *m = all->first; m;
		     m = m->next)
			check_requirement(&p, m);
	}
}
