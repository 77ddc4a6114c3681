#include "connectors/http/api.h"

#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "connectors/common/session/option.h"
#include "connectors/http/api_draft.h"
#include "connectors/interface/declared_types.h"
#include "proto/definition.pb-c.h"

/* Digits of the number of requests in a limit. */
enum { RATE_DIGITS_MAX = 9 };

/* -- headers and limits ---------------------------------------------------- */
void api_read_headers(const struct api_reader *r,
		      const struct connector_tree *t,
		      const struct api_header **out, size_t *n)
{
	if (!t || !api_is_mapping(r, t))
		return;
	struct api_header *list =
		arena_zero(r->arena, connector_tree_count(t), sizeof *list);
	*out = list;
	for (const struct connector_tree *m = t->first; m; m = m->next) {
		const char *value = api_text_as(r, API_HOW_TEXT, m);
		if (!api_is_header(m->name))
			api_report(r, m, CONNECTOR_UNKNOWN_KEY,
				   api_say(r,
					   "'%.64s' is not a valid header name",
					   m->name),
				   "use only letters, digits and '-'");
		else if (value)
			list[(*n)++] = (struct api_header){m->name, value};
	}
}

static struct api_limit read_rate(const struct api_reader *r,
				  const struct connector_tree *t)
{
	struct api_limit out = {0};
	const char *text = api_text(r, t);
	if (!text)
		return out;
	size_t n = strspn(text, "0123456789");
	if (n <= RATE_DIGITS_MAX && text[n] == '/') {
		out.n = (uint32_t)strtoul(text, NULL, 10);
		if (!option_duration(text + n + 1, &out.span_us))
			option_duration(api_say(r, "1%s", text + n + 1),
					&out.span_us);
	}
	if (out.n == 0 || out.span_us == 0)
		api_report(
			r, t, CONNECTOR_BAD_VALUE,
			api_say(r, "'%.64s' is not a valid rate limit", text),
			"write requests per period, as in 100/10s, 4/s or 5000/h");
	return out;
}

static void read_limits(const struct api_reader *r,
			const struct connector_tree *t, struct api *out)
{
	if (!t)
		return;
	struct api_limit *list =
		arena_zero(r->arena, connector_tree_count(t) + 1, sizeof *list);
	out->limits = list;
	if (t->kind != CONNECTOR_TREE_MAPPING) {
		list[out->n_limits++] = read_rate(r, t);
		return;
	}
	for (const struct connector_tree *m = t->first; m; m = m->next) {
		struct api_limit *l = &list[out->n_limits++];
		*l = read_rate(r, m);
		l->part = strcmp(m->name, "all") == 0 ? NULL : m->name;
	}
}

/* -- the whole ------------------------------------------------------------- */
static void read_tables(const struct api_reader *r,
			const struct connector_tree *options, struct api *out)
{
	const struct connector_tree *t = connector_tree_at(options, "tables");
	const struct connector_tree *transitions =
		connector_tree_at(options, "transitions");

	if (transitions && !api_is_mapping(r, transitions))
		transitions = NULL;
	if (!t || !api_is_mapping(r, t))
		return;
	size_t n = connector_tree_count(t);
	struct service_table *services =
		arena_zero(r->arena, n, sizeof *services);
	struct api_table *tables = arena_zero(r->arena, n, sizeof *tables);

	out->services = services;
	out->tables = tables;
	for (const struct connector_tree *m = t->first; m; m = m->next) {
		size_t i = out->n_tables++;
		api_read_table(r, m, connector_tree_at(transitions, m->name),
			       &services[i], &tables[i]);
		if (out->together.writes.items && services[i].n_at_once > 1 &&
		    (tables[i].update.batch || tables[i].upsert.batch ||
		     tables[i].create.batch))
			services[i].n_at_once *= out->together.request.max;
		if (connector_tree_at(options, "omits_empty"))
			services[i].omits = out->omits_empty
						    ? SERVICE_OMITS
						    : SERVICE_OMITS_NOT;
	}
	api_link(r, out, services);
}

static void read_together(const struct api_reader *r,
			  const struct connector_tree *t, struct api *out)
{
	struct api_draft_request d = {0};

	if (!t)
		return;
	api_read_words(r, api_word(api_options, "together")->below, t, &d);
	d.r.max = (size_t)d.max;
	out->together =
		(struct api_together){.request = d.r, .status = d.status};
	api_read_together_writes(r, connector_tree_at(t, "writes"), out);
}

static void read_events(const struct api_reader *r,
			const struct connector_tree *t, struct api *out)
{
	if (t)
		api_read_words(r, api_word(api_options, "events")->below, t,
			       &out->events);
}

void api_read_tree(const struct api_reader *r,
		   const struct connector_tree *options, struct api *out)
{
	*out = (struct api){0};
	api_read_words(r, api_options, options, out);
	size_t len = out->url ? strlen(out->url) : 0;
	if (len > 0 && out->url[len - 1] == '/')
		out->url = arena_text(r->arena, out->url, len - 1);
	out->auth =
		api_read_auth(r, connector_tree_at(options, "auth"), out->url);
	api_read_headers(r, connector_tree_at(options, "headers"),
			 &out->headers, &out->n_headers);
	read_limits(r, connector_tree_at(options, "limit"), out);
	read_together(r, connector_tree_at(options, "together"), out);
	api_read_bulk(r, connector_tree_at(options, "bulk"), out);
	read_events(r, connector_tree_at(options, "events"), out);
	read_tables(r, options, out);
}

static void keep_first(void *ctx, const struct connector_problem *p)
{
	struct err *first = ctx;
	if (!first->code)
		err_set(first, ERR_INVALID, "%s; %s", p->text, p->note);
}

static bool is_tree(const char *name)
{
	for (const struct connector_option *o = api_options; o->name; o++)
		if (strcmp(o->name, name) == 0)
			return o->is_tree;
	return false;
}

int api_read(const Synod__Definition__Connection *connection,
	     struct arena *arena, struct api *out, struct err *e)
{
	struct err first = {0};
	struct connector_problems problems = {.ctx = &first, .add = keep_first};
	struct api_reader r = {.arena = arena, .problems = &problems};
	struct connector_tree *options =
		connector_tree_add(NULL, "the connection", arena);
	struct api api;

	options->kind = CONNECTOR_TREE_MAPPING;
	for (size_t i = 0; i < connection->n_options; i++) {
		const Synod__Definition__Option *o = connection->options[i];
		struct connector_tree *t = connector_tree_add(
			options, arena_strdup(arena, o->name), arena);
		if (!is_tree(o->name) || strspn(o->value, "{[\" \n") == 0) {
			t->kind = CONNECTOR_TREE_TEXT;
			t->text = arena_strdup(arena, o->value);
		} else if (!connector_tree_read(t, bytes_of_text(o->value),
						arena)) {
			return err_set(
				e, ERR_INVALID,
				"option '%s' is not valid JSON; apply the definition again",
				o->name);
		}
	}
	api_read_tree(&r, options, &api);
	if (first.code)
		return err_set(e, ERR_INVALID, "%s", first.text);
	*out = api;
	return 0;
}

size_t api_find(const struct api *api, const char *table)
{
	size_t i = 0;
	while (i < api->n_tables && strcmp(api->services[i].name, table) != 0)
		i++;
	return i;
}

static bool test_table(const Synod__Definition__Connection *connection,
		       const char *table,
		       bool (*test)(const struct service_table *))
{
	struct arena arena;
	struct api api = {0};
	struct err e = {0};
	bool holds = false;

	arena_init(&arena, 16384);
	if (api_read(connection, &arena, &api, &e) == 0)
		for (size_t i = 0; i < api.n_tables; i++)
			holds |= strcmp(api.services[i].name, table) == 0 &&
				 test(&api.services[i]);
	arena_free(&arena);
	return holds;
}

static bool has_no_reads(const struct service_table *t)
{
	return !t->can_get && !t->can_list;
}

bool api_is_unreadable(const Synod__Definition__Connection *connection,
		       const char *table)
{
	return test_table(connection, table, has_no_reads);
}

static bool lists_no_keys(const struct service_table *t)
{
	bool has_match = false;

	for (size_t i = 1; i < t->n_fields; i++)
		has_match |= t->fields[i].is_matched;
	return t->is_push || !t->can_get || !t->can_list || t->parent_field ||
	       (t->key != SERVICE_KEY_ID && t->key != SERVICE_KEY_FIELD &&
		!has_match);
}

bool api_hides_foreign(const Synod__Definition__Connection *connection,
		       const char *table)
{
	return test_table(connection, table, lists_no_keys);
}

/* A write reaches an existing record only through its key. */
static bool has_unread_writes(const struct service_table *t)
{
	const bool has_own_ids = t->key == SERVICE_KEY_ID;
	const bool finds_keys = t->can_list || t->can_find;

	if (t->is_push)
		return false;
	if (t->can_get)
		return t->is_upsert && !has_own_ids && !finds_keys;
	return t->is_upsert || has_own_ids ||
	       (finds_keys && (t->can_update || t->can_delete));
}

bool api_writes_unread(const Synod__Definition__Connection *connection,
		       const char *table)
{
	return test_table(connection, table, has_unread_writes);
}

static struct connector_column describe_field(const struct api *api,
					      const struct service_table *s,
					      size_t i, struct arena *arena)
{
	const struct service_field *f = &s->fields[i];
	struct connector_column out = {.name = arena_strdup(arena, f->name),
				       .type = f->type,
				       .native = value_type_name(f->type),
				       .is_key = i == 0,
				       .is_theirs = i > 0 &&
						    f->writes == SERVICE_NEVER};

	for (size_t k = 0; k < s->n_key_parts; k++)
		if (s->key_parts[k] == i) {
			out.is_key = true;
			out.key_place = (uint32_t)k + 1;
		}
	out.is_nullable = !out.is_key;
	if (f->writes == SERVICE_AT_CREATE || f->is_transition || f->is_file ||
	    f->is_byline || f->may_be_hidden || f->reference)
		out.declared = DECLARED_CONTROL;
	out.is_apart = out.is_key && s->key != SERVICE_KEY_ID;
	if (f->reference && !f->is_byline && !f->reference->is_many &&
	    !f->reference->member) {
		const struct service_table *of =
			&api->services[f->reference->table];

		out.references = arena_strdup(arena, of->name);
		if (f->reference->is_lookup)
			out.by = arena_strdup(
				arena, of->fields[f->reference->by].name);
	}
	return out;
}

int api_describe(const struct api *api, const char *name, struct arena *arena,
		 struct connector_schema *out, struct err *e)
{
	size_t at = api_find(api, name);
	if (at == api->n_tables) {
		char all[CONNECTOR_TEXT_MAX / 2] = "";
		for (size_t i = 0; i < api->n_tables; i++)
			phrase_add(all, sizeof all, "%s%s", i ? ", " : "",
				   api->services[i].name);
		return err_set(e, ERR_NOTFOUND,
			       "table '%.64s' does not exist; "
			       "the connection's `tables` are %s",
			       name, all);
	}
	const struct service_table *s = &api->services[at];
	struct connector_column *columns =
		arena_zero(arena, s->n_fields, sizeof *columns);
	/* A key that consists of other fields is no column itself. */
	const size_t first = s->key == SERVICE_KEY_PARTS;

	for (size_t i = first; i < s->n_fields; i++)
		columns[i] = describe_field(api, s, i, arena);
	*out = (struct connector_schema){.table = arena_strdup(arena, s->name),
					 .columns = columns + first,
					 .n = s->n_fields - first,
					 .takes_what_comes = s->n_fields == 0,
					 .wants_history = s->is_push};
	return 0;
}
