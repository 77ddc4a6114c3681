/* Binds the option `outbox` to the columns of a table. */
#include <strings.h>

#include "connectors/common/event/maker.h"
#include "connectors/common/event/outbox.h"
#include "connectors/common/event/put.h"

struct binding {
	const struct connector_tree *option;
	const struct envelope_layout *l;
	struct event_maker *m;
	struct outbox_table *o;
	struct err *e;
};

/* *out stays NULL for an optional column that is not asked for. */
static int bind_column(const struct binding *b, const char *key,
		       const char *preset, const struct event_form **out)
{
	const char *name = nested_text(b->option, key, preset);

	*out = name ? route_column(b->l, name) : NULL;
	if (!name || *out)
		return 0;
	return err_set(b->e, ERR_SCHEMA,
		       "there is no synced column '%.64s'; "
		       "set `%s` to the name of one",
		       name, key);
}

static int check_type(const struct binding *b, const struct event_form *f,
		      bool is_good, const char *needed)
{
	return !f || (is_good && !f->is_array)
		       ? 0
		       : err_set(b->e, ERR_SCHEMA,
				 "column '%.64s' must be %s; name another one",
				 f->name, needed);
}

static int check_types(const struct binding *b)
{
	const struct outbox_table *o = b->o;
	const struct event_form *time = o->timestamp;

	if (check_type(b, time,
		       time && (time->way == WAY_DATETIME ||
				time->way == WAY_INSTANT),
		       "a timestamp") ||
	    check_type(b, o->version,
		       o->version && o->version->way == WAY_INTEGER,
		       "an integer") ||
	    check_type(b, o->partition,
		       o->partition && o->partition->way == WAY_INTEGER,
		       "an integer"))
		return ERR_SCHEMA;
	return check_type(b, o->route_by,
			  o->route_by->way == WAY_TEXT ||
				  o->route_by->way == WAY_INTEGER,
			  "a string or an integer");
}

static char *trim(struct arena *arena, const char *text, size_t len)
{
	for (; len && *text == ' '; len--)
		text++;
	while (len && text[len - 1] == ' ')
		len--;
	return arena_text(arena, text, len);
}

static int add_to_envelope(const struct binding *b, struct outbox_field field)
{
	struct outbox_table *o = b->o;

	field.alias = schema_adjust_field(field.alias, b->m->style.field_names,
					  &b->m->arena);
	bool is_taken = strcmp(field.alias, "payload") == 0;
	for (size_t i = 0; i < o->n_envelope; i++)
		is_taken |= strcmp(o->envelope[i].alias, field.alias) == 0;
	if (is_taken)
		return err_set(b->e, ERR_INVALID,
			       "the envelope already has a field '%.64s'; "
			       "choose another alias in `fields`",
			       field.alias);
	o->envelope[o->n_envelope++] = field;
	return 0;
}

static int bind_field(const struct binding *b, const struct style_item *item)
{
	struct arena *arena = &b->m->arena;
	const char *rest = item->behind ? item->behind : "";
	const size_t len = strcspn(rest, ":");
	const char *name = trim(arena, item->front, strlen(item->front));
	const char *place = trim(arena, rest, len);
	const struct outbox_field field = {
		route_column(b->l, name),
		rest[len] ? trim(arena, rest + len + 1, strlen(rest + len + 1))
			  : name};
	const bool is_header = strcasecmp(place, "header") == 0;
	const bool is_envelope = strcasecmp(place, "envelope") == 0;

	if ((!is_header && !is_envelope &&
	     strcasecmp(place, "partition") != 0) ||
	    !field.alias[0] || strchr(field.alias, ':') ||
	    strcmp(field.alias, EVENT_ID_HEADER) == 0)
		return err_set(
			b->e, ERR_INVALID,
			"the item for column '%.64s' in `fields` is invalid; "
			"write COLUMN:PLACE or COLUMN:PLACE:ALIAS, where PLACE is header, envelope or partition",
			name);
	if (!field.form)
		return nested_is(b->option, "missing_fields", "ignore")
			       ? 0
			       : route_lacks_column(name, b->e);
	if (is_envelope)
		return add_to_envelope(b, field);
	if (is_header)
		b->o->headers[b->o->n_headers++] = field;
	else
		b->o->partition = field.form;
	return 0;
}

static int bind_columns(const struct binding *b)
{
	struct style_item items[STYLE_ITEMS_MAX];
	struct outbox_table *o = b->o;

	o->headers[o->n_headers++].alias = "id";
	if (bind_column(b, "id", OUTBOX_ID, &o->headers[0].form) ||
	    bind_column(b, "key", OUTBOX_KEY, &o->key) ||
	    bind_column(b, "payload", OUTBOX_PAYLOAD, &o->payload) ||
	    bind_column(b, "route_by", OUTBOX_ROUTE_BY, &o->route_by) ||
	    bind_column(b, "timestamp", NULL, &o->timestamp) ||
	    bind_column(b, "schema_version", NULL, &o->version))
		return ERR_SCHEMA;
	const int n = style_items(nested_text(b->option, "fields", ""), ':',
				  &b->m->arena, items, b->e);
	int rc = n < 0 ? n : 0;

	for (int i = 0; rc == 0 && i < n; i++)
		rc = bind_field(b, &items[i]);
	return rc ? rc : check_types(b);
}

static const struct event_schema *
schema_of(struct event_maker *m, const struct event_form *f, bool is_key)
{
	struct value_buf text = {0};

	form_begin_schema(&text, f, is_key);
	put_char(&text, '}');
	const struct event_schema *s = event_schema(m, value_buf_view(&text));
	value_buf_free(&text);
	return s;
}

int outbox_init(struct envelope_layout *l, struct event_maker *m, struct err *e)
{
	const struct connector_tree *t = m->rules.outbox;
	struct outbox_table *o = arena_zero(&m->arena, 1, sizeof *o);

	o->topic = nested_text(t, "topic", OUTBOX_TOPIC);
	if (pattern_compile(nested_text(t, "route_match", OUTBOX_ROUTE_MATCH),
			    false, &m->arena, &o->route_match, e) ||
	    pattern_check_replacement(o->route_match, o->topic, e))
		return ERR_INVALID;
	const int rc = bind_columns(&(struct binding){t, l, m, o, e});
	if (rc)
		return rc;
	o->expands = nested_is(t, "expand_json", "true");
	o->has_tombstones = nested_is(t, "tombstones", "true");
	o->rejects_updates = nested_is(t, "updates", "reject");
	o->expansion = (struct payload_style){
		.name = o->payload->name,
		.keeps_nulls = nested_is(t, "json_nulls", "optional_bytes"),
		.keeps_empty_arrays =
			nested_is(t, "json_empty_arrays", "optional_string"),
		.wants_schema = event_needs_schemas(m),
		.schema_names = m->style.schema_names,
		.field_names = m->style.field_names};
	o->key_schema = schema_of(m, o->key, true);
	o->payload_schema = schema_of(m, o->payload, false);
	/* add_headers names fields of an envelope that these messages lack. */
	l->n_headers = 0;
	l->route.outbox = o;
	return 0;
}
