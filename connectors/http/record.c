#include "connectors/http/remote.h"

#include <string.h>

#include "base/clock.h"
#include "base/digest.h"
#include "connectors/common/value/json_walk.h"
#include "connectors/common/value/text.h"
#include "connectors/common/value/text_scan.h"
#include "connectors/http/byline.h"
#include "connectors/http/cast.h"
#include "connectors/http/format.h"
#include "connectors/http/nested.h"
#include "connectors/http/path.h"
#include "connectors/http/reference.h"
#include "connectors/http/value_map.h"
#include "connectors/http/visibility.h"

enum {
	/* The clock that stamps a record need not be the one that writes the
	 * Date, and a change is stamped before it shows. */
	RIPE_MARGIN_US = 1000000,
	/* Without a Date there is only our own clock. */
	RIPE_BLIND_MARGIN_US = 5000000
};

static const struct api_table *table_of(const struct remote_source *from)
{
	return &from->remote->api.tables[from->table];
}

static const struct service_table *service_of(const struct remote_source *from)
{
	return &from->remote->api.services[from->table];
}

/* -- conditions ------------------------------------------------------------ */
static bool is_same(struct bytes a, struct bytes b, struct arena *arena)
{
	struct bytes x, y;

	if (path_text(a, NULL, arena, &x) && path_text(b, NULL, arena, &y))
		return bytes_compare(x, y) == 0;
	return bytes_compare(a, b) == 0;
}

static bool has_item(struct bytes list, struct bytes item, struct arena *arena)
{
	if (list.data[0] != '[')
		return false;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		if (is_same(w.value, item, arena))
			return true;
	return false;
}

static bool holds(const struct remote_source *from,
		  const struct api_condition *c, struct bytes row,
		  struct arena *arena)
{
	struct bytes found = bytes_of_text("null"), at;

	if (!c->path)
		return false;
	bool is_told =
		path_reach(row, c->path + (c->path[0] == '/'), &found) ||
		(from->shape->at && path_find(row, from->shape->at, &at) &&
		 path_reach(at, c->path, &found));
	/* A row that only names a record says nothing by what it lacks. */
	if (!is_told && !from->is_complete)
		return false;
	if (c->is_member)
		return has_item(found, bytes_of_text(c->value), arena);
	bool is_so = c->value ? is_same(found, bytes_of_text(c->value), arena)
			      : found.data[0] != 'n' && found.data[0] != 'f';
	return is_so != c->is_negated;
}

bool remote_holds(const struct remote_source *from,
		  const struct api_condition *c, struct bytes row,
		  struct arena *arena)
{
	while (c && !holds(from, c, row, arena))
		c = c->alternative;
	return c != NULL;
}

/* -- the mark -------------------------------------------------------------- */
static bool stands_at(struct bytes text, size_t at, struct bytes part)
{
	return text.len - at >= part.len &&
	       memcmp(text.data + at, part.data, part.len) == 0;
}

static bool is_blank(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* The text without what lies from start to end, and without the two line ends
 * that were put in front of that. */
static struct bytes cut_out(struct bytes text, size_t start, size_t end,
			    struct arena *arena)
{
	size_t head = start, word = end;

	for (int i = 0; i < 2 && head && text.data[head - 1] == '\n'; i++) {
		/* A text may end with a CR of its own. */
		bool is_crlf = head > 1 && text.data[head - 2] == '\r' &&
			       text.data[start - 2] == '\r';
		head -= is_crlf ? 2 : 1;
	}
	while (word < text.len && is_blank(text.data[word]))
		word++;
	if (word == text.len)
		return (struct bytes){text.data, head};

	/* What a person wrote behind it must not join the last word. */
	if (word == end && head)
		head = start;
	uint8_t *joined = arena_alloc(arena, head + text.len - end);
	memcpy(joined, text.data, head);
	memcpy(joined + head, text.data + end, text.len - end);
	return (struct bytes){joined, head + text.len - end};
}

/* Takes the last mark out of a text, and gives its key. What only looks like a
 * mark is the user's text, and stays. */
static struct value take_mark(enum value_type type, struct value *v,
			      struct arena *arena)
{
	struct bytes head = bytes_of_text(strchr(REMOTE_MARK_HEAD, '<'));
	struct bytes tail = bytes_of_text(REMOTE_MARK_TAIL);
	struct value key = {.state = VALUE_NULL};

	if (v->state != VALUE_SET || v->type != VALUE_TEXT)
		return key;
	struct bytes text = v->bytes;
	for (size_t start = text.len; start-- > 0;) {
		if (!stands_at(text, start, head))
			continue;
		size_t from = start + head.len, to = from;
		while (to < text.len && to - from < SERVICE_ID_MAX &&
		       !stands_at(text, to, tail))
			to++;
		struct bytes word = {text.data + from, to - from};
		if (word.len && stands_at(text, to, tail) &&
		    text_to_value(type, word, arena, &key, NULL) == 0) {
			v->bytes = cut_out(text, start, to + tail.len, arena);
			break;
		}
	}
	return key;
}

/* -- values ---------------------------------------------------------------- */
static struct value cast_field(const struct remote_source *from, size_t field,
			       struct bytes json, struct arena *arena)
{
	const struct api_field *f = &table_of(from)->fields[field];
	struct value name;

	if (f->reference.is_in_list)
		return cast_value(VALUE_JSON, json, 0, arena);
	if (value_map_name(f->values, json, arena, &name))
		return name;
	if (service_of(from)->fields[field].reference)
		return reference_from_json(f, json, arena);
	if (f->has_placeholder && is_same(json, bytes_of_text(f->clear), arena))
		return (struct value){.state = VALUE_NULL};
	if (service_of(from)->fields[field].format == RICHTEXT_ADF)
		return format_cast_adf(json, arena);
	return cast_value(service_of(from)->fields[field].type, json,
			  table_of(from)->zone_s, arena);
}

struct value remote_value(const struct remote_source *from, size_t field,
			  struct bytes json, struct arena *arena)
{
	const struct service_table *s = service_of(from);
	struct value v = cast_field(from, field, json, arena);

	if (s->key == SERVICE_KEY_MARK && field == table_of(from)->mark_field)
		(void)take_mark(s->fields[0].type, &v, arena);
	return format_read(&s->fields[field], &table_of(from)->fields[field],
			   &v, arena);
}

static void read_key(const struct remote_source *from, struct service_record *r,
		     struct arena *arena)
{
	const struct service_table *s = service_of(from);
	struct value *key = &r->values[0];

	if (s->key == SERVICE_KEY_ID)
		text_read_value(s->fields[0].type, r->id, arena, key);
	if (s->key == SERVICE_KEY_MARK)
		*key = take_mark(s->fields[0].type,
				 &r->values[table_of(from)->mark_field], arena);
	if (key->state != VALUE_SET || key->type != VALUE_TEXT)
		return;
	if (key->bytes.len == 0)
		*key = (struct value){.state = VALUE_NULL};
	else if (key->bytes.len > SERVICE_ID_MAX)
		*key = value_unread(
			"the key is longer than 400 bytes; shorten it in the API");
}

static bool is_private(const struct remote_source *from, struct bytes row,
		       struct bytes id, struct arena *arena)
{
	const struct api_privacy *privacy = &table_of(from)->privacy;
	struct api_condition owns = privacy->owns;
	struct remote_source whole = *from;
	struct bytes owners;

	whole.is_complete = true;
	if (!privacy->owners)
		return remote_holds(&whole, &privacy->when, row, arena);
	/* Without the owners, nothing shows that the record is public. */
	if (!from->request ||
	    !path_find(from->request->answer, privacy->owners, &owners) ||
	    owners.data[0] != '[')
		return true;
	owns.path = path_fill(owns.path, "{id}", id, arena);
	for (struct json_walk w = json_walk(owners); json_walk_next(&w);)
		if (remote_holds(&whole, &owns, w.value, arena) &&
		    remote_holds(&whole, &privacy->when, w.value, arena))
			return true;
	return false;
}

static void read_byline(const struct remote_source *from, struct bytes row,
			struct arena *arena, struct service_record *r)
{
	for (size_t i = 1; i < service_of(from)->n_fields; i++) {
		const struct api_byline *byline =
			&table_of(from)->fields[i].byline;

		if (service_of(from)->fields[i].is_byline &&
		    remote_holds(from, &byline->when, row, arena))
			r->has_byline |= byline_take(&r->values[byline->field],
						     &r->values[i]);
	}
}

/* at: the part of the row that has the fields. */
static void find_omitted(const struct remote_source *from, struct bytes row,
			 struct bytes at, struct arena *arena,
			 struct service_record *r)
{
	const struct service_table *s = service_of(from);

	for (size_t i = 1; i < s->n_fields; i++) {
		const struct api_field *f = &table_of(from)->fields[i];
		const char *path = f->nested && f->nested->n_members &&
						   !f->nested->get.method
					   ? f->nested->path
					   : f->path;

		if (r->values[i].state != VALUE_NULL || !path ||
		    s->fields[i].is_file ||
		    (i == s->parent_field && s->has_child_ids) ||
		    !(path[0] == '/' ? path_is_omitted(row, path + 1)
				     : path_is_omitted(at, path)))
			continue;
		if (!r->gaps)
			r->gaps = arena_zero(arena, s->n_fields, 1);
		r->gaps[i] = RECORD_OMITTED;
	}
}

/* False: the row lacks a field, and a read by id has to tell. */
static bool read_values(const struct remote_source *from, struct bytes row,
			struct arena *arena, struct service_record *r)
{
	const struct service_table *s = service_of(from);
	bool is_all = from->is_complete || !s->can_get || s->gets_from_list;
	struct bytes at = {0};

	/* A listing may lack what `only` asks about. */
	if (!is_all && table_of(from)->only.path &&
	    !path_find(row, table_of(from)->only.path, &(struct bytes){0}))
		return false;
	/* What is sent back whole must not lack what a listing leaves out. */
	if (!is_all && (s->is_whole || row.data[0] != '{'))
		return false;
	if (!from->shape->at)
		at = row;
	else
		(void)path_find(row, from->shape->at, &at);
	struct value *values = arena_zero(arena, s->n_fields, sizeof *values);
	for (size_t i = 0; i < s->n_fields; i++) {
		const char *path = table_of(from)->fields[i].path;
		struct bytes json;
		values[i].state = VALUE_NULL;
		if (i == 0 ? s->key != SERVICE_KEY_FIELD
			   : i == s->parent_field && s->has_child_ids)
			continue;
		if (s->fields[i].is_private)
			values[i] = (struct value){
				.state = VALUE_SET,
				.type = VALUE_BOOL,
				.boolean = is_private(from, row, r->id, arena)};
		else if (s->fields[i].is_file)
			values[i] = remote_file(from, row, arena, r);
		else if (path[0] == '/' ? path_reach(row, path + 1, &json)
					: path_reach(at, path, &json))
			values[i] = cast_field(from, i, json, arena);
		else if (!is_all)
			return false;
	}
	if (!nested_read(from, row, arena, values))
		return false;
	r->values = values;
	if (s->n_fields)
		read_key(from, r, arena);
	for (size_t i = 1; i < s->n_fields; i++)
		values[i] =
			format_read(&s->fields[i], &table_of(from)->fields[i],
				    &values[i], arena);
	read_byline(from, row, arena, r);
	find_omitted(from, row, at, arena, r);
	return true;
}

/* -- version and sign ------------------------------------------------------ */
static bool is_etag(const char *path)
{
	return path && text_is_word(bytes_of_text(path), "etag") &&
	       path[0] == 'E';
}

static bool is_over(const struct remote_source *from, int64_t end_us)
{
	struct clock clock = clock_system();
	int64_t read_us =
		from->request && from->request->date_us
			? from->request->date_us - RIPE_MARGIN_US
			: clock_wall_us(&clock) - RIPE_BLIND_MARGIN_US;

	return read_us - from->took_us >= end_us;
}

static void read_sign(const struct remote_source *from, struct bytes row,
		      struct arena *arena, struct service_record *r)
{
	const struct api_table *t = table_of(from);
	const char *path = t->changed ? t->changed : t->version;
	struct cast_moment moment;
	struct bytes text;

	if (!is_etag(t->version) && t->version)
		(void)path_text(row, t->version, arena, &r->version);
	else if (t->version && from->is_complete && from->request &&
		 from->request->etag)
		r->version = bytes_of_text(from->request->etag);

	if (!path || is_etag(path) || !path_text(row, path, arena, &text) ||
	    text.len == 0 || text_is_word(text, "false"))
		return;
	if (!cast_moment(text, t->zone_s, &moment)) {
		r->sign = digest64(text.data, text.len) | 1;
		r->is_ripe = true;
		return;
	}
	/* Of the time and not of its text, which two calls may write in two
	 * ways. */
	r->sign = digest64_seed("", 0, (uint64_t)moment.us) | 1;
	r->changed_us = moment.us;
	/* A webhook may have waited anywhere, for any time. */
	r->is_ripe = from->request &&
		     is_over(from, moment.us + (t->step_us ? t->step_us
							   : moment.step_us));
}

/* -- the record ------------------------------------------------------------ */
static const char *id_flaw(struct bytes id)
{
	if (id.len == 0)
		return "no ID";
	if (id.len > SERVICE_ID_MAX)
		return "an ID longer than 400 bytes";
	if (memchr(id.data, 0, id.len) || !text_is_utf8(id))
		return "an ID that is not valid text";
	return NULL;
}

/* A private record is DELETED, not MISSING, so that listings report it. One
 * that a listing does not show to be public is left for `get` to decide. */
static void hide_private(const struct remote_source *from, struct bytes row,
			 struct arena *arena, struct service_record *r)
{
	const struct api_privacy *privacy = &table_of(from)->privacy;
	const struct service_table *s = service_of(from);
	const bool can_ask = !from->is_complete && s->can_get &&
			     !s->gets_from_list && !privacy->owners;

	if (is_private(from, row, r->id, arena))
		r->state = RECORD_DELETED;
	for (const struct api_condition *c = &privacy->when; can_ask && c;
	     c = c->alternative)
		if (!path_reach(row, c->path, &(struct bytes){0}))
			r->state = RECORD_NAMED;
	if (r->state != RECORD_WHOLE)
		r->values = NULL;
}

int remote_record(const struct remote_source *from, struct bytes row,
		  struct arena *arena, struct service_record *out,
		  struct err *e)
{
	const struct api_table *t = table_of(from);
	const char *id = from->shape->id ? from->shape->id : "id";
	struct service_record r = {.state = RECORD_NAMED};

	if (!path_find(row, NULL, &row))
		row = bytes_of_text("null");
	/* Some listings are nothing but ids. */
	bool is_bare = !strchr("{[tf", row.data[0]) && !from->is_complete;
	(void)path_text(row, is_bare ? NULL : id, arena, &r.id);
	read_sign(from, row, arena, &r);
	if (!is_bare && remote_holds(from, &t->skip, row, arena)) {
		r.state = RECORD_MISSING;
		*out = r;
		return 0;
	}
	if (id_flaw(r.id))
		return err_set_about(e, ERR_DATA, service_of(from)->name, NULL,
				     "a record of table %s has %s at `%s`; "
				     "set `id` and `row` to the path of the ID",
				     service_of(from)->name, id_flaw(r.id), id);
	if (!is_bare && remote_holds(from, &t->deleted_where, row, arena))
		r.state = RECORD_DELETED;
	else if (!is_bare && read_values(from, row, arena, &r))
		r.state = RECORD_WHOLE;
	if (r.state == RECORD_WHOLE && t->privacy.skips)
		hide_private(from, row, arena, &r);
	r.is_excluded =
		t->only.path && !remote_holds(from, &t->only, row, arena);
	r.is_inactive =
		!is_bare && remote_holds(from, &t->inactive, row, arena);
	visibility_defer(from, &r);
	if (r.state == RECORD_WHOLE && service_of(from)->is_whole)
		r.raw = row;
	*out = r;
	return 1;
}
