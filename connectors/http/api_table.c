/* Puts one table together from what its words say. */
#include <string.h>

#include "connectors/common/value/text.h"
#include "connectors/http/api_draft.h"
#include "connectors/http/client.h"
#include "connectors/http/path.h"
#include "connectors/http/value_map.h"

#define COMPARE_US ((int64_t)24 * 3600 * 1000 * 1000)

/* Looking for changed parents sends no request. */
enum { CHILDREN_EVERY_US = 250 * 1000 };

struct table_parser {
	const struct api_reader *r;
	const struct connector_option *words;
	const struct connector_tree *tree;
	struct api_draft_table d;
	struct service_table *s;
	/* The key has the first place. */
	struct service_field *columns;
	struct api_field *fields;
	size_t n;
};

static bool text_names(const char *text, const char *name)
{
	size_t len = strlen(name);
	for (const char *at = text ? strchr(text, '{') : NULL; at;
	     at = strchr(at + 1, '{'))
		if (strncmp(at + 1, name, len) == 0 &&
		    (at[len + 1] == '}' || at[len + 1] == ':'))
			return true;
	return false;
}

bool api_names(const struct api_request *request, const char *name)
{
	return text_names(request->path, name) ||
	       text_names(request->body, name);
}

/* -- requests -------------------------------------------------------------- */
/* An empty path says "the whole" also where the table says something else. */
static const char *path_or(const char *own, const char *otherwise)
{
	const char *path = own ? own : otherwise;
	return path && *path ? path : NULL;
}

static struct api_shape shape_or(struct api_shape own, struct api_shape table)
{
	return (struct api_shape){
		path_or(own.row, table.row), path_or(own.rows, table.rows),
		path_or(own.id, table.id), path_or(own.at, table.at), own.each};
}

static const struct api_request *batch_of(const struct table_parser *t,
					  const char *word)
{
	const struct connector_tree *tree =
		connector_tree_at(connector_tree_at(t->tree, word), "batch");
	struct api_draft_request d = {0};

	if (!tree)
		return NULL;
	api_read_words(
		t->r,
		api_word(api_word(t->words, "get")->below, "batch")->below,
		tree, &d);
	d.r.shape = shape_or(d.r.shape, t->d.t.shape);
	d.r.max = d.max > 1 ? (size_t)d.max : 1;
	d.r.reply = (enum api_reply)d.reply;
	return d.r.method ? arena_copy(t->r->arena, &d.r, sizeof d.r) : NULL;
}

/* Reads the `check` of one of the table's keys. NULL: there is none. */
static const struct api_precondition *
precondition_of(const struct table_parser *t, const char *word)
{
	const struct connector_tree *tree =
		connector_tree_at(connector_tree_at(t->tree, word), "check");
	const struct connector_option *words =
		api_word(api_word(t->words, "private")->below, "check")->below;
	const bool is_list =
		tree && tree->kind == CONNECTOR_TREE_LIST && tree->first;
	const struct api_precondition *first = NULL, **link = &first;

	for (const struct connector_tree *m = is_list ? tree->first : tree; m;
	     m = is_list ? m->next : NULL) {
		struct api_precondition *p =
			arena_zero(t->r->arena, 1, sizeof *p);

		api_read_words(t->r, words, m, p);
		p->when =
			api_read_conditions(t->r, connector_tree_at(m, "when"));
		if (is_list && m->next ? !p->follow : !p->when.path)
			api_report(
				t->r, m, CONNECTOR_MISSING_KEY,
				"a request of 'check' decides nothing",
				"give the last request `when`, and each other one `follow`");
		*link = p;
		link = &p->next;
	}
	return first;
}

static struct api_request request_of(const struct table_parser *t,
				     const struct api_draft_request *d,
				     const char *word)
{
	const struct connector_tree *guard =
		connector_tree_at(connector_tree_at(t->tree, word), "guard");
	struct api_request out = d->r;

	out.shape = shape_or(out.shape, t->d.t.shape);
	out.max = d->max > 1 ? (size_t)d->max : 1;
	out.reply = (enum api_reply)d->reply;
	out.batch = batch_of(t, word);
	out.precondition = precondition_of(t, word);
	if (guard && guard->kind == CONNECTOR_TREE_MAPPING)
		out.guard_fields = connector_tree_json(guard, t->r->arena);
	else if (guard)
		out.guard_header = api_text_as(t->r, API_HOW_HEADER, guard);
	return out;
}

static void read_by_id(const struct table_parser *t, const char *word,
		       struct api_listing *out)
{
	const struct connector_tree *tree =
		connector_tree_at(connector_tree_at(t->tree, word), "by_id");
	struct api_draft_request d = {0};

	if (!tree)
		return;
	api_read_words(
		t->r,
		api_word(api_word(t->words, "changes")->below, "by_id")->below,
		tree, &d);
	out->by_id = d.r;
	out->by_id.shape = out->request.shape;
	out->by_id.max = (size_t)d.max;
	out->start = d.listing.start;
}

static struct api_listing listing_of(const struct table_parser *t,
				     const struct api_draft_request *d,
				     const char *word)
{
	struct api_listing out = d->listing;

	out.request = request_of(t, d, word);
	out.first = out.request;
	out.first.method = d->listing.first.method;
	out.first.path = d->listing.first.path;
	out.cap = (uint64_t)d->cap;
	read_by_id(t, word, &out);
	out.skip_first = api_read_conditions(
		t->r, connector_tree_at(connector_tree_at(t->tree, word),
					"skip_first"));
	if (!d->next)
		return out;
	out.next = strcmp(d->next, "Link") == 0     ? API_NEXT_LINK
		   : strcmp(d->next, "count") == 0  ? API_NEXT_COUNT
		   : strcmp(d->next, "offset") == 0 ? API_NEXT_OFFSET
						    : API_NEXT_PATH;
	const struct connector_tree *next =
		connector_tree_at(connector_tree_at(t->tree, word), "next");
	if (out.next == API_NEXT_PATH && next)
		out.next_path = api_text_as(t->r, API_HOW_PATH, next);
	return out;
}

static struct api_webhook webhook_of(const struct table_parser *t)
{
	const struct connector_tree *secret = connector_tree_at(
		connector_tree_at(t->tree, "webhook"), "secret");
	struct api_webhook out = t->d.webhook.w;
	size_t n = connector_tree_count(secret);

	out.takes_payload = t->d.webhook.takes_payload != 0;
	out.id = path_or(out.id, t->d.t.shape.id);
	out.rows = path_or(out.rows, NULL);
	if (!secret)
		return out;
	if (secret->kind != CONNECTOR_TREE_LIST) {
		out.secrets[0] = api_text_as(t->r, API_HOW_SECRET, secret);
		return out;
	}
	if (n < 1 || n > 2)
		api_report(
			t->r, secret, CONNECTOR_BAD_VALUE,
			"a webhook must have one or two secrets",
			"list the new secret, and the old one while it is still in use");
	n = 0;
	for (const struct connector_tree *m = secret->first; m; m = m->next)
		out.secrets[n++ % 2] = api_text_as(t->r, API_HOW_SECRET, m);
	return out;
}

/* -- fields and the key ---------------------------------------------------- */
static size_t find_column(const struct table_parser *t, const char *name)
{
	size_t i = 0;
	while (i < t->n && strcmp(t->columns[i].name, name) != 0)
		i++;
	return i;
}

/* The place of the field that `at` names; t->n, and reported: none. */
static size_t named_column(const struct table_parser *t,
			   const struct connector_tree *at)
{
	const char *name = at ? api_text(t->r, at) : NULL;
	size_t i = name ? find_column(t, name) : t->n;
	if (!name || i < t->n)
		return i;
	const char **names = arena_zero(t->r->arena, t->n + 1, sizeof *names);
	for (size_t j = 0; j < t->n; j++)
		names[j] = t->columns[j].name;
	api_report(t->r, at, CONNECTOR_REFERENCE,
		   api_say(t->r, "'%.64s' has no field '%.64s'", t->tree->name,
			   name),
		   api_guess(t->r, name, names, "add it to `fields`"));
	return t->n;
}

static bool has_child_ids(const struct table_parser *t)
{
	return t->d.children.r.method && !t->d.changes.r.method;
}

/* Gives the key its name, and its type and path for when no field says them. */
static void read_key(struct table_parser *t)
{
	const struct connector_tree *key = connector_tree_at(t->tree, "key");
	const struct api_shape *shape = &t->d.t.shape;
	struct api_draft_key d = {0};

	if (connector_tree_at(key, "of")) {
		api_read_words(t->r, api_word(t->words, "key")->below, key, &d);
		t->s->key = SERVICE_KEY_PARTS;
		t->columns[0] = (struct service_field){.name = "synod_key",
						       .type = VALUE_TEXT};
		if (connector_tree_count(key) > 1)
			api_report(
				t->r, key, CONNECTOR_CONFLICT,
				"a key that consists of fields cannot have other settings",
				"write only `of`");
		return;
	}
	if (key ? key->kind == CONNECTOR_TREE_MAPPING : has_child_ids(t)) {
		api_read_words(t->r, api_word(t->words, "key")->below, key, &d);
		t->s->key = d.field  ? SERVICE_KEY_FIELD
			    : d.mark ? SERVICE_KEY_MARK
				     : SERVICE_KEY_OURS;
		t->s->gives_numbers = d.gives_numbers != 0;
		t->columns[0].name = d.field  ? d.field
				     : d.name ? d.name
					      : "synod_key";
		t->columns[0].type = d.gives_numbers ? VALUE_INT64 : VALUE_UUID;
		t->fields[0].path = d.field;
		if (d.field && (d.mark || d.name))
			api_report(
				t->r, key, CONNECTOR_CONFLICT,
				"a key that is stored in a field cannot also have a marker or another name",
				"use either `field` or the other settings");
		return;
	}
	if (key && api_text(t->r, key) && strcmp(key->text, "id") != 0)
		api_report(t->r, key, CONNECTOR_BAD_VALUE,
			   api_say(t->r, "'%.64s' is not a valid key type",
				   key->text),
			   "write id (`id:` gives its path), { field: NAME }, "
			   "{ mark: FIELD } or { new: uuid }");
	const char *id = shape->id ? shape->id : "id";
	const char *point = strrchr(id, '.');
	size_t len = shape->at ? strlen(shape->at) : 0;
	t->columns[0].name = point ? point + 1 : id;
	t->columns[0].type = VALUE_TEXT;
	if (len == 0)
		t->fields[0].path = id;
	else if (strncmp(id, shape->at, len) == 0 && id[len] == '.')
		t->fields[0].path = id + len + 1;
	else
		t->fields[0].path = api_say(t->r, "/%s", id);
}

static void read_on_delete(struct table_parser *t,
			   const struct connector_tree *field, size_t i,
			   bool value)
{
	const struct connector_tree *key =
		connector_tree_at(field, "on_delete");
	struct service_field *f = &t->columns[i];

	if (!key)
		return;
	if (i == 0 || f->type != VALUE_BOOL || f->writes != SERVICE_ALWAYS) {
		api_report(
			t->r, key, CONNECTOR_CONFLICT,
			"'on_delete' needs a Boolean field that updates can write",
			"give the field `type: bool`, and remove its `write`");
		return;
	}
	f->has_on_delete = true;
	f->on_delete = value;
	if (!t->s->active_field)
		t->s->active_field = i;
}

static void read_visibility(struct table_parser *t,
			    const struct connector_tree *field, size_t i)
{
	const struct connector_tree *tree = connector_tree_at(field, "public");
	const struct connector_option *words =
		api_word(t->words, "fields")->below->below;
	struct api_visibility *v = &t->d.t.visibility;

	if (!tree)
		return;
	if (i == 0 || v->field || t->columns[i].writes == SERVICE_ALWAYS ||
	    !t->d.get.r.method || has_child_ids(t) || t->d.history.r.method) {
		api_report(
			t->r, tree, CONNECTOR_CONFLICT,
			"this field cannot have 'public'",
			"it applies to one field with `write: create` or `never`, "
			"other than the key, in a table that has `changes` and `get` and no `history`");
		return;
	}
	api_read_words(t->r, api_word(words, "public")->below, tree, v);
	v->when = api_read_conditions(t->r, connector_tree_at(tree, "when"));
	v->field = i;
	t->columns[i].may_be_hidden = true;
}

static void check_time_of_day(const struct table_parser *t,
			      const struct connector_tree *field,
			      const char *time)
{
	const struct bytes moment =
		bytes_of_text(api_say(t->r, "2000-01-01T%.64s", time));
	int64_t us;

	if (text_read_datetime(moment, &us) && text_read_timestamp(moment, &us))
		api_report(t->r, connector_tree_at(field, "time_of_day"),
			   CONNECTOR_BAD_VALUE,
			   api_say(t->r, "'%.64s' is not a time of day", time),
			   "write it like '23:59:59Z' or '00:00:00+02:00'");
}

static void read_field(struct table_parser *t,
		       const struct connector_tree *tree)
{
	struct api_draft_field d = {.type = VALUE_TEXT};
	bool is_key = strcmp(tree->name, t->columns[0].name) == 0;
	size_t i = is_key ? 0 : t->n++;

	api_read_word(t->r, api_word(t->words, "fields")->below, tree, &d);
	if (!d.f.path && !is_key && (!*tree->name || path_flaw(tree->name)))
		api_report(t->r, tree, CONNECTOR_MISSING_KEY,
			   api_say(t->r,
				   "field name '%.64s' is not a valid path",
				   tree->name),
			   "give the field's path: { type: TYPE, path: PATH }");
	if (!d.f.path)
		d.f.path = is_key ? t->fields[0].path : tree->name;
	if (is_key && tree->kind == CONNECTOR_TREE_MAPPING &&
	    !connector_tree_at(tree, "type"))
		d.type = (int)t->columns[0].type;
	if (d.f.time_of_day)
		check_time_of_day(t, tree, d.f.time_of_day);
	d.f.has_placeholder = d.writes == SERVICE_AT_CREATE && d.f.clear &&
			      d.f.clear[0] == '"' && d.f.clear[1] != '"';
	d.f.reference.is_number =
		d.type == VALUE_INT64 || d.type == VALUE_UINT64;
	d.f.values = value_map_read(t->r, tree, (enum value_type)d.type);
	t->fields[i] = d.f;
	t->columns[i] =
		(struct service_field){.name = tree->name,
				       .type = (enum value_type)d.type,
				       .keeps_edits = d.keeps_edits != 0,
				       .writes = (enum service_writes)d.writes,
				       .format = (enum richtext_format)d.format,
				       .as = (enum richtext_format)d.as};
	t->columns[i].overwrites_edits =
		!d.keeps_edits && connector_tree_at(tree, "edits");
	read_on_delete(t, tree, i, d.on_delete);
	read_visibility(t, tree, i);
}

/* -- child tables, associations and notes ---------------------------------- */
static void read_key_parts(struct table_parser *t)
{
	const struct connector_tree *of =
		connector_tree_at(connector_tree_at(t->tree, "key"), "of");
	const size_t n = connector_tree_count(of);

	if (!of)
		return;
	if (of->kind != CONNECTOR_TREE_LIST || n < 1 ||
	    n > SERVICE_KEY_PARTS_MAX) {
		api_report(t->r, of, CONNECTOR_BAD_VALUE,
			   api_say(t->r,
				   "'of' must be a list of 1 to %d fields",
				   SERVICE_KEY_PARTS_MAX),
			   "write it like of: [ContactId, AccountId]");
		return;
	}
	for (const struct connector_tree *m = of->first; m; m = m->next) {
		const size_t i = named_column(t, m);

		if (i == 0 || i == t->n)
			continue;
		t->s->key_parts[t->s->n_key_parts++] = i;
		if (t->columns[i].writes == SERVICE_ALWAYS)
			t->columns[i].writes = SERVICE_AT_CREATE;
	}
}

static void read_parent(struct table_parser *t)
{
	const size_t i = named_column(t, connector_tree_at(t->tree, "parent"));

	if (i == 0 || i == t->n)
		return;
	t->s->parent_field = t->d.t.parent_field = i;
	if (has_child_ids(t))
		t->columns[i].writes = SERVICE_AT_CREATE;
}

static void read_bylines(struct table_parser *t)
{
	const struct connector_tree *all = connector_tree_at(t->tree, "fields");

	for (size_t i = 1; i < t->n; i++) {
		struct api_byline *byline = &t->fields[i].byline;

		if (!byline->in)
			continue;
		const struct connector_tree *tree = connector_tree_at(
			connector_tree_at(all, t->columns[i].name), "byline");

		byline->field = named_column(t, connector_tree_at(tree, "in"));
		if (byline->field == t->n)
			continue;
		t->columns[i].is_byline = true;
		t->columns[i].writes = SERVICE_AT_CREATE;
	}
}

static void read_filters(struct table_parser *t)
{
	const struct connector_tree *only = connector_tree_at(t->tree, "only");
	const struct connector_tree *skip = connector_tree_at(t->tree, "skip");
	static const struct connector_option single = {
		.name = "skip", .how = API_HOW_CONDITION};

	t->s->is_on_demand = only && strcmp(only->text, "referenced") == 0;
	if (!t->s->is_on_demand)
		t->d.t.only = api_read_conditions(t->r, only);
	t->d.t.inactive = api_read_conditions(
		t->r, connector_tree_at(t->tree, "inactive"));
	/* Older nodes read `skip` too, but never that of a child table. */
	if (t->d.parent)
		t->d.t.skip = api_read_conditions(t->r, skip);
	else if (skip)
		api_read_word(t->r, &single, skip, &t->d.t.skip);
}

static void read_privacy(struct table_parser *t)
{
	const struct connector_tree *tree =
		connector_tree_at(t->tree, "private");

	if (!tree)
		return;
	if (find_column(t, "private") < t->n)
		api_report(t->r, tree, CONNECTOR_CONFLICT,
			   "the table already has a field named 'private'",
			   "rename that field, and give it a `path`");
	if (strcmp(tree->text, "never") != 0) {
		api_read_words(t->r, api_word(t->words, "private")->below, tree,
			       &t->d.t.privacy);
		t->d.t.privacy.when = api_read_conditions(
			t->r, connector_tree_at(tree, "when"));
		t->d.t.privacy.precondition = precondition_of(t, "private");
	}
	if (!t->d.t.privacy.owners != !t->d.t.privacy.owns.path)
		api_report(t->r, tree, CONNECTOR_MISSING_KEY,
			   "'private' has only one of 'owners' and 'owns'",
			   "write both, or neither");
	if (t->d.t.privacy.skips)
		return;
	t->s->is_public_only = t->d.t.privacy.with == NULL;
	t->fields[t->n] = (struct api_field){.path = "private"};
	t->columns[t->n++] = (struct service_field){
		.name = "private", .type = VALUE_BOOL, .is_private = true};
}

static void read_match(struct table_parser *t)
{
	const struct connector_tree *match =
		connector_tree_at(t->tree, "match");
	bool is_list = match && match->kind == CONNECTOR_TREE_LIST;

	for (const struct connector_tree *m = is_list ? match->first : match; m;
	     m = is_list ? m->next : NULL) {
		size_t i = named_column(t, m);
		if (i < t->n)
			t->columns[i].is_matched = true;
	}
}

static void read_fields(struct table_parser *t)
{
	const struct connector_tree *all = connector_tree_at(t->tree, "fields");
	size_t n = connector_tree_count(all) + 2;

	t->columns = arena_zero(t->r->arena, n, sizeof *t->columns);
	t->fields = arena_zero(t->r->arena, n, sizeof *t->fields);
	t->n = 1;
	read_key(t);
	if (all && api_is_mapping(t->r, all))
		for (const struct connector_tree *m = all->first; m;
		     m = m->next)
			read_field(t, m);
	read_privacy(t);
	read_key_parts(t);
	read_parent(t);
	read_bylines(t);
	for (size_t i = 0; i < t->n; i++)
		if (!t->fields[i].to)
			t->fields[i].to = t->fields[i].path;
	read_match(t);
	if (t->s->key == SERVICE_KEY_MARK) {
		size_t i = named_column(
			t, connector_tree_at(connector_tree_at(t->tree, "key"),
					     "mark"));
		t->d.t.mark_field = i < t->n ? i : 0;
	}
	t->d.t.fields = t->fields;
	t->s->fields = t->d.t.columns = t->columns;
	t->s->n_fields = !all && t->d.push.r.method ? 0 : t->n;
}

/* A definition may remove a field of a built-in description, so a transition
 * for an unknown field is ignored. */
static void read_transition(struct table_parser *t,
			    const struct connector_tree *tree)
{
	struct api_transition d = {0};

	api_read_words(t->r, api_word(api_options, "transitions")->below->below,
		       tree, &d);
	d.field = d.field_name ? find_column(t, d.field_name) : t->n;
	if (d.field == 0 || d.field == t->n)
		return;
	t->columns[d.field].writes = SERVICE_ALWAYS;
	t->columns[d.field].is_transition = true;
	t->d.t.transition = d;
}

/* -- what the adapter has to know ------------------------------------------ */
static size_t larger(size_t a, size_t b)
{
	return a > b ? a : b;
}

static size_t max_of(const struct api_request *r)
{
	return r->batch ? r->batch->max : r->max;
}

static void tell_service(const struct table_parser *t,
			 const struct api_table *a)
{
	const struct api_draft_table *d = &t->d;
	const struct api_request *update =
		a->update.method ? &a->update : &a->upsert;
	struct service_table *s = t->s;
	size_t max = larger(larger(max_of(&a->update), max_of(&a->create)),
			    max_of(&a->upsert));

	s->name = t->tree->name;
	s->can_list_children = s->parent_field && a->children.request.method;
	s->has_child_ids = s->can_list_children && has_child_ids(t);
	s->gets_from_list = s->has_child_ids && !a->get.method;
	s->can_search = a->search.method != NULL;
	s->can_list = a->changes.request.method || s->has_child_ids;
	s->can_list_deleted = a->deleted.request.method != NULL;
	s->can_get = a->get.method || s->gets_from_list;
	s->can_find = a->find.method != NULL;
	s->can_create = a->create.method || a->upsert.method;
	s->can_update = a->update.method ||
			(a->upsert.method && (s->key == SERVICE_KEY_FIELD ||
					      s->key == SERVICE_KEY_ID));
	s->can_delete = a->remove.method != NULL;
	s->has_history = a->history.method != NULL;
	s->is_upsert = a->upsert.method != NULL;
	s->is_create_safe =
		s->key == SERVICE_KEY_ID || a->upsert.method || a->create.once;
	s->is_guarded = update->guard_header || update->guard_fields ||
			api_names(update, "version");
	s->is_whole = update->is_whole;
	s->is_push = a->push.method != NULL;
	s->n_at_once = max > 1 ? max : CLIENT_AT_ONCE;
	s->gets_many = max_of(&a->get) > 1;
	s->every_us =
		s->has_child_ids ? CHILDREN_EVERY_US : d->changes.every_us;
	s->quiet_us = d->changes.quiet_us;
	s->deleted_every_us = d->deleted.every_us;
	s->compare_us = d->deleted.compare_us;
	if (s->compare_us < 0)
		s->compare_us = s->can_list && !s->can_list_deleted &&
						!s->has_child_ids &&
						!a->deleted_where.path
					? COMPARE_US
					: 0;
	s->settle_us = s->can_find ? d->find.settle_us : d->settle_us;
	s->lag_us = a->changes.overlap_us;
	s->max_deletes = d->max_deletes;
	s->max_clears = d->max_clears;
}

void api_read_table(const struct api_reader *r, const struct connector_tree *t,
		    const struct connector_tree *transition,
		    struct service_table *service, struct api_table *out)
{
	struct table_parser all = {
		.r = r,
		.words = api_word(api_options, "tables")->below->below,
		.tree = t,
		.d = {.max_deletes = -1,
		      .max_clears = -1,
		      .deleted.compare_us = -1},
		.s = service};
	struct api_draft_table *d = &all.d;

	api_read_word(r, api_word(all.words, "changes"), NULL, d);
	api_read_word(r, api_word(all.words, "deleted"), NULL, d);
	api_read_words(r, all.words, t, d);
	d->t.shape = shape_or(d->t.shape, d->t.shape);
	read_fields(&all);
	read_filters(&all);
	if (transition)
		read_transition(&all, transition);
	*out = d->t;
	if (!out->changed && out->version && strcmp(out->version, "ETag") != 0)
		out->changed = out->version;
	out->changes = listing_of(&all, &d->changes, "changes");
	out->deleted = listing_of(&all, &d->deleted, "deleted");
	out->deleted_where = d->deleted.where;
	out->children = listing_of(&all, &d->children, "list");
	out->search = request_of(&all, &d->search, "search");
	out->count = request_of(&all, &d->count, "count");
	out->count_total = d->count.total;
	out->get = request_of(&all, &d->get, "get");
	out->find = request_of(&all, &d->find, "find");
	out->create = request_of(&all, &d->create, "create");
	out->update = request_of(&all, &d->update, "update");
	out->upsert = request_of(&all, &d->upsert, "upsert");
	out->remove = request_of(&all, &d->remove, "delete");
	out->push = request_of(&all, &d->push, "push");
	out->push_secret = d->push.secret;
	out->history = request_of(&all, &d->history, "history");
	out->history_before = d->history.before;
	out->webhook = webhook_of(&all);
	tell_service(&all, out);
	api_read_nested(r, t, service, out);
	api_read_content(r, t, service, out);
}
