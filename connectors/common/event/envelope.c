#include "connectors/common/event/envelope.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

enum { STEPS_MAX = 96 + STYLE_ITEMS_MAX };

#define ID_FIELD "synod_id"

struct envelope_draft {
	struct envelope_layout *l;
	struct event_maker *m;
	const struct style *s;
	struct arena *arena;
	struct value_buf b; /* the text of the next step */
	size_t n_steps;
	struct layout_header added[STYLE_ITEMS_MAX + 2];
	const char *added_types[STYLE_ITEMS_MAX + 2];
	size_t n_added;
};

static const char *end_text(struct envelope_draft *d)
{
	put_char(&d->b, 0);
	return (const char *)value_buf_end(&d->b, d->arena).data;
}

/* -- names ----------------------------------------------------------------- */
/* A name of a table must not bring wildcards or levels into that of a topic.
 * As in Debezium, each letter that Kafka would refuse becomes a _. */
void layout_put_name(struct value_buf *b, const char *name)
{
	for (; *name; name++) {
		const uint8_t c = (uint8_t)*name;

		if (c < 0x80 && (isalnum(c) || c == '.' || c == '-'))
			put_char(b, *name);
		else if ((c & 0xc0) != 0x80)
			put_char(b, '_');
	}
}

/* NULL: it names something else. */
static const char *fill(struct envelope_draft *d, const char *pattern)
{
	const struct origin_table *o = &d->l->origin;
	const char *const words[][2] = {
		{"{prefix}", d->s->prefix},
		{"{database}", o->database},
		{"{schema}", o->schema[0] ? o->schema : o->database},
		{"{table}", o->table}};
	const size_t n = sizeof words / sizeof words[0];

	while (*pattern) {
		size_t i = 0;

		while (i < n &&
		       strncmp(pattern, words[i][0], strlen(words[i][0])) != 0)
			i++;
		if (i < n) {
			layout_put_name(&d->b, words[i][1]);
			pattern += strlen(words[i][0]);
		} else if (*pattern == '{' && pattern[1] != '{' &&
			   strchr(pattern, '}')) {
			value_buf_free(&d->b);
			return NULL;
		} else {
			put_char(&d->b, *pattern++);
		}
	}
	return end_text(d);
}

static const char *name_schemas(struct envelope_draft *d)
{
	const struct origin_table *o = &d->l->origin;

	if (d->s->schema_names == SCHEMA_ADJUST_NONE)
		return fill(d, "{prefix}.{schema}.{table}");
	put_raw(&d->b, d->s->prefix);
	put_char(&d->b, '.');
	put_raw(&d->b, o->schema[0] ? o->schema : o->database);
	put_char(&d->b, '.');
	put_raw(&d->b, o->table);
	return schema_adjust_name(end_text(d), d->s->schema_names, d->arena);
}

static int find_topic(struct envelope_draft *d, struct err *e)
{
	const struct connector_table *t = d->l->table;

	d->l->schema_name = name_schemas(d);
	d->l->topic = fill(d, d->s->topic);
	if (!d->l->topic)
		return err_set(
			e, ERR_INVALID,
			"the topic pattern '%.100s' has an unknown placeholder; "
			"use only {prefix}, {database}, {schema} and {table}",
			d->s->topic);
	if (t->table->n_sides &&
	    strcmp(t->side->table, t->table->sides[0]->table) != 0)
		d->l->topic = t->side->table;
	return 0;
}

/* Of add_fields or add_headers; gives how many, or an error. */
static int read_added(struct envelope_draft *d, const char *list,
		      struct layout_header *out, const char **types,
		      struct err *e)
{
	struct style_item items[STYLE_ITEMS_MAX];
	int n = style_items(list, ':', d->arena, items, e);

	if (n > 0 && d->s->format != FORMAT_ROW)
		return err_set(
			e, ERR_INVALID,
			"it requires format: row; set that, or remove the option");
	for (int i = 0; i < n; i++) {
		const struct fact *f = fact_find(items[i].front);

		if (!f)
			return err_set(
				e, ERR_INVALID,
				"the envelope has no field '%.64s'; "
				"its fields include op, table and source.ts_ms",
				items[i].front);
		put_raw(&d->b, "__");
		put_raw(&d->b,
			items[i].behind ? items[i].behind : items[i].front);
		for (size_t k = 0; !items[i].behind && k < d->b.len; k++)
			if (d->b.data[k] == '.')
				d->b.data[k] = '_';
		out[i] = (struct layout_header){
			end_text(d),
			fact_is_of(f, &d->l->origin) || f->way == FACT_ORIGIN
				? f->way
				: FACT_NULL};
		if (types)
			types[i] = f->type;
	}
	return n;
}

static void add_text(struct envelope_draft *d, const char *name,
		     enum fact_way fact)
{
	d->added[d->n_added] = (struct layout_header){name, fact};
	d->added_types[d->n_added++] = "string";
}

static int find_added(struct envelope_draft *d, struct err *e)
{
	const struct style *s = d->s;

	if (s->format == FORMAT_ROW && s->deletes >= DELETES_REWRITE)
		add_text(d, "__deleted",
			 d->l->document.body ? FACT_IS_DELETED : FACT_DELETED);
	int n = read_added(d, s->add_fields, d->added + d->n_added,
			   d->added_types + d->n_added, e);
	if (n < 0)
		return err_wrap(e, "option add_fields");
	d->n_added += (size_t)n;
	if (s->lacks_headers)
		add_text(d, ID_FIELD, FACT_ID);
	n = read_added(d, s->add_headers, d->l->headers, NULL, e);
	if (n < 0)
		return err_wrap(e, "option add_headers");
	d->l->n_headers = (size_t)n;
	return 0;
}

/* -- columns --------------------------------------------------------------- */
static int by_place(const void *a, const void *b)
{
	const struct event_form *x = a, *y = b;

	if (x->origin.place != y->origin.place)
		return x->origin.place < y->origin.place ? -1 : 1;
	return (x->field > y->field) - (x->field < y->field);
}

static int by_key_place(const void *a, const void *b)
{
	const struct event_form *x = ((const struct layout_key *)a)->form;
	const struct event_form *y = ((const struct layout_key *)b)->form;

	if (x->origin.key_place != y->origin.key_place)
		return x->origin.key_place < y->origin.key_place ? -1 : 1;
	return by_place(x, y);
}

/* A row keeps its key, and all its columns if it would have none. */
static void omit_unknown(struct envelope_layout *l)
{
	size_t n = 0;

	for (size_t i = 0; i < l->n_forms; i++)
		if (!form_is_omitted(&l->forms[i]) ||
		    l->table->table->fields[l->forms[i].field]->is_key)
			l->forms[n++] = l->forms[i];
	if (n)
		l->n_forms = n;
}

static void find_forms(struct envelope_draft *d)
{
	struct envelope_layout *l = d->l;
	const Synod__Definition__Table *t = l->table->table;

	l->forms = arena_zero(d->arena, t->n_fields + 1, sizeof *l->forms);
	l->keys = arena_zero(d->arena, t->n_fields + 1, sizeof *l->keys);
	for (size_t i = 0; i < t->n_fields; i++)
		if (l->table->side->columns[i][0])
			form_init(&l->forms[l->n_forms++], d->s, l->table, i,
				  d->arena);
	omit_unknown(l);
	qsort(l->forms, l->n_forms, sizeof *l->forms, by_place);
	l->document = document_find(l->forms, l->n_forms);
	for (const struct event_form *f = l->forms; f < l->forms + l->n_forms;
	     f++) {
		if (!t->fields[f->field]->is_key)
			continue;
		struct layout_key *key = &l->keys[l->n_keys++];
		key->form = f;
		for (size_t i = 0; i < f->field; i++)
			key->nth += t->fields[i]->is_key != 0;
	}
	qsort(l->keys, l->n_keys, sizeof *l->keys, by_key_place);
}

/* -- schemas --------------------------------------------------------------- */
#define STRUCT "{\"type\":\"struct\",\"fields\":["
#define SNAPSHOT                                                             \
	",\"name\":\"io.debezium.data.Enum\",\"version\":1,\"parameters\":{" \
	"\"allowed\":\"true,first,first_in_data_collection,last_in_data_"    \
	"collection,last,false,incremental\"},\"default\":\"false\""

/* Each member has a comma behind it, of which the last one goes here. */
static void end_members(struct envelope_draft *d, const char *text)
{
	d->b.len -= d->b.data[d->b.len - 1] == ',';
	put_raw(&d->b, text);
}

static void end_struct(struct envelope_draft *d, bool is_optional,
		       const char *last_name)
{
	end_members(d, is_optional ? "],\"optional\":true"
				   : "],\"optional\":false");
	put_raw(&d->b, ",\"name\":");
	put_text(&d->b, d->l->schema_name);
	d->b.len--;
	put_raw(&d->b, last_name);
	put_char(&d->b, '"');
}

static void put_member(struct envelope_draft *d, const struct fact *f)
{
	bool is_required =
		f->is_required || (f->part && f->way == FACT_TABLE &&
				   d->l->origin.kind == NATIVE_POSTGRES);

	is_required &= f->way != FACT_OP || !d->l->document.body;
	put_raw(&d->b, "{\"type\":");
	put_text(&d->b, f->type);
	put_raw(&d->b,
		is_required ? ",\"optional\":false" : ",\"optional\":true");
	put_raw(&d->b, f->way == FACT_SNAPSHOT ? SNAPSHOT : "");
	put_raw(&d->b, ",\"field\":");
	put_text(&d->b, f->name);
	put_raw(&d->b, "},");
}

static bool is_in(const struct envelope_draft *d, const struct fact *f,
		  const char *part)
{
	return strcmp(f->part, part) == 0 && fact_is_of(f, &d->l->origin);
}

static void put_part_schema(struct envelope_draft *d, const char *part)
{
	for (const struct fact *f = fact_list; f->name; f++)
		if (is_in(d, f, part))
			put_member(d, f);
}

static void put_added_schema(struct envelope_draft *d)
{
	for (size_t i = 0; i < d->n_added; i++)
		put_member(d, &(struct fact){.name = d->added[i].name,
					     .way = d->added[i].fact,
					     .type = d->added_types[i]});
}

static void begin_row_schema(struct envelope_draft *d)
{
	put_raw(&d->b, STRUCT);
	for (size_t i = 0; i < d->l->n_forms; i++) {
		form_put_schema(&d->b, &d->l->forms[i], false);
		put_char(&d->b, ',');
	}
}

static void begin_envelope_schema(struct envelope_draft *d)
{
	put_raw(&d->b, STRUCT);
	if (d->l->document.body) {
		put_raw(&d->b, document_images_schema);
		put_raw(&d->b, document_update_schema);
		return;
	}
	begin_row_schema(d);
	end_struct(d, true, ".Value");
	put_raw(&d->b, ",\"field\":\"before\"},");
	begin_row_schema(d);
	end_struct(d, true, ".Value");
	put_raw(&d->b, ",\"field\":\"after\"},");
}

static void put_source_schema(struct envelope_draft *d)
{
	put_raw(&d->b, STRUCT);
	put_part_schema(d, "source");
	end_members(d,
		    "],\"optional\":false,\"name\":\"io.debezium.connector.");
	const bool is_mongodb =
		fact_source_of(&d->l->origin) == FACT_OF_MONGODB;

	layout_put_name(&d->b, is_mongodb ? "mongo" : d->l->origin.type);
	put_raw(&d->b, ".Source\",\"version\":1,\"field\":\"source\"}");
}

void layout_put_source_schema(struct value_buf *b,
			      const struct origin_table *origin)
{
	struct envelope_layout l = {.origin = *origin};
	struct envelope_draft d = {.l = &l, .b = *b};

	put_source_schema(&d);
	*b = d.b;
}

static void put_transaction_schema(struct envelope_draft *d)
{
	put_raw(&d->b, STRUCT);
	put_part_schema(d, "transaction");
	end_members(d, "],\"optional\":true,\"name\":\"event.block\","
		       "\"version\":1,\"field\":\"transaction\"},");
}

/* In the envelope of a document, the transaction comes last. */
static void put_envelope_schema(struct envelope_draft *d)
{
	const bool is_document = d->l->document.body != NULL;

	begin_envelope_schema(d);
	put_source_schema(d);
	put_char(&d->b, ',');
	if (!is_document)
		put_transaction_schema(d);
	put_part_schema(d, "");
	if (is_document)
		put_transaction_schema(d);
	put_added_schema(d);
	end_struct(d, false, ".Envelope");
	put_raw(&d->b, is_document ? "}" : ",\"version\":2}");
}

static const struct event_schema *end_schema(struct envelope_draft *d)
{
	const struct event_schema *s =
		event_schema(d->m, value_buf_view(&d->b));

	value_buf_free(&d->b);
	return s;
}

static void make_schemas(struct envelope_draft *d)
{
	put_raw(&d->b, STRUCT);
	for (size_t i = 0; i < d->l->route.n_keys; i++) {
		put_raw(&d->b, i ? "," : "");
		form_put_schema(&d->b, d->l->route.keys[i], true);
	}
	put_bytes(&d->b, d->l->route.key_schemas);
	end_struct(d, false, ".Key");
	put_char(&d->b, '}');
	d->l->key_schema = end_schema(d);
	if (d->s->format == FORMAT_ROW) {
		begin_row_schema(d);
		put_added_schema(d);
		end_struct(d, false, ".Value");
		put_char(&d->b, '}');
	} else {
		put_envelope_schema(d);
	}
	d->l->value_schema = end_schema(d);
}

/* -- steps ----------------------------------------------------------------- */
static void add_step(struct envelope_draft *d, const char *text,
		     enum step_way way, enum fact_way fact)
{
	put_raw(&d->b, text);
	if ((way == STEP_FACT || way == STEP_QUOTED) && fact < FACT_OP)
		fact_put(&d->b, fact,
			 &(struct fact_source){.style = d->s,
					       .origin = &d->l->origin});
	else
		d->l->steps[d->n_steps++] = (struct envelope_step){
			value_buf_end(&d->b, d->arena), way, fact};
}

static void add_member(struct envelope_draft *d, const char *name,
		       enum fact_way fact)
{
	if (d->b.len == 0 || d->b.data[d->b.len - 1] != '{')
		put_char(&d->b, ',');
	put_text(&d->b, name);
	add_step(d, ":", STEP_FACT, fact);
}

static void add_part(struct envelope_draft *d, const char *part)
{
	for (const struct fact *f = fact_list; f->name; f++)
		if (is_in(d, f, part))
			add_member(d, f->name, f->way);
}

static void add_end(struct envelope_draft *d)
{
	for (size_t i = 0; i < d->n_added; i++)
		add_member(d, d->added[i].name, d->added[i].fact);
	put_raw(&d->b, d->s->format == FORMAT_CLOUDEVENTS ? "}" : "");
	add_step(d, d->s->has_data_schema ? "}}" : "}", STEP_END, FACT_NULL);
}

static void add_rows(struct envelope_draft *d)
{
	add_step(d, "{\"before\":", STEP_BEFORE, FACT_NULL);
	add_step(d, ",\"after\":", STEP_AFTER, FACT_NULL);
	if (d->l->document.body)
		add_step(d, ",\"updateDescription\":", STEP_UPDATE, FACT_NULL);
}

static void lay_envelope(struct envelope_draft *d)
{
	if (d->s->has_data_schema) {
		put_raw(&d->b, "{\"schema\":");
		put_envelope_schema(d);
		put_raw(&d->b, ",\"payload\":");
	}
	add_rows(d);
	put_raw(&d->b, ",\"source\":{");
	add_part(d, "source");
	put_char(&d->b, '}');
	if (!d->l->document.body)
		add_member(d, "transaction", FACT_TRANSACTION);
	add_part(d, "");
	if (d->l->document.body)
		add_member(d, "transaction", FACT_TRANSACTION);
	add_end(d);
}

static void lay_row(struct envelope_draft *d)
{
	add_step(d, "{", STEP_COLUMNS, FACT_NULL);
	add_end(d);
}

/* The name of an extension has only letters and digits. */
static void add_extension(struct envelope_draft *d, const char *front,
			  const struct fact *f)
{
	put_raw(&d->b, ",\"iodebezium");
	put_raw(&d->b, front);
	for (const char *at = f->name; *at; at++)
		if (*at != '_')
			put_char(&d->b, *at);
	/* CloudEvents have no numbers beyond 32 bits. */
	add_step(d,
		 "\":", strcmp(f->type, "int64") == 0 ? STEP_QUOTED : STEP_FACT,
		 f->way);
}

static void lay_cloud_event(struct envelope_draft *d)
{
	const char *type = d->l->origin.type;

	add_step(d, "{\"id\":", STEP_FACT, FACT_ID);
	put_raw(&d->b, ",\"source\":\"/debezium/");
	layout_put_name(&d->b, type);
	put_char(&d->b, '/');
	layout_put_name(&d->b, d->s->prefix);
	put_raw(&d->b,
		"\",\"specversion\":\"1.0\",\"type\":\"io.debezium.connector.");
	layout_put_name(&d->b, type);
	add_step(d, ".DataChangeEvent\",\"time\":", STEP_FACT,
		 FACT_COMMIT_TEXT);
	put_raw(&d->b, ",\"datacontenttype\":\"application/json\"");
	add_extension(d, "", fact_find("op"));
	for (const struct fact *f = fact_list; f->name; f++)
		if (is_in(d, f, "source"))
			add_extension(d, "", f);
		else if (is_in(d, f, "transaction"))
			add_extension(d, "tx", f);
	put_raw(&d->b, ",\"data\":");
	/* Debezium's readers of binlogs put all of the envelope there. */
	if (d->l->origin.kind == NATIVE_MARIADB) {
		lay_envelope(d);
		return;
	}
	if (d->s->has_data_schema) {
		put_raw(&d->b, "{\"schema\":");
		begin_envelope_schema(d);
		end_struct(d, false, ".Data");
		put_raw(&d->b, "},\"payload\":");
	}
	add_rows(d);
	add_step(d, d->s->has_data_schema ? "}}}" : "}}", STEP_END, FACT_NULL);
}

/* Builds the schemas and the steps from the layout's forms. */
static void lay_messages(struct envelope_draft *d)
{
	d->l->steps = arena_zero(d->arena, STEPS_MAX, sizeof *d->l->steps);
	if (event_needs_schemas(d->m))
		make_schemas(d);
	transform_layout(d->m, d->l);
	if (d->s->format == FORMAT_ROW)
		lay_row(d);
	else if (d->s->format == FORMAT_CLOUDEVENTS)
		lay_cloud_event(d);
	else
		lay_envelope(d);
}

int layout_init(struct envelope_layout *l, struct event_maker *m,
		const struct connector_table *t, struct err *e)
{
	const struct style *s = &m->style;
	struct arena *arena = &m->arena;
	struct envelope_draft d = {.l = l, .m = m, .s = s, .arena = arena};

	*l = (struct envelope_layout){.table = t,
				      .origin = {.type = "synod",
						 .database = "",
						 .schema = "",
						 .table = t->side->table}};
	if (t->origin)
		l->origin = *t->origin;
	find_forms(&d);
	if (find_topic(&d, e) || find_added(&d, e))
		return ERR_INVALID;
	if (l->document.body && s->format == FORMAT_ROW &&
	    event_needs_schemas(m))
		return err_set(e, ERR_INVALID,
			       "collection %.64s has no schema for format: "
			       "row; declare its fields in the table's types",
			       l->origin.table);
	l->unrouted_topic = l->topic;
	const int rc = route_init(l, m, e);
	if (rc)
		return rc;
	lay_messages(&d);
	return 0;
}

/* The options name a column that the version lacks, or has under an earlier
 * name. Fields keep their places, so the current routes fit its rows. */
static void borrow_routes(struct envelope_layout *l,
			  const struct envelope_layout *now,
			  struct event_maker *m)
{
	const struct envelope_layout own = *l;
	struct envelope_draft d = {
		.l = l, .m = m, .s = &m->style, .arena = &m->arena};

	route_clear(&l->route, m);
	*l = *now;
	/* The messages of an outbox do not list the columns. */
	if (now->route.outbox)
		return;
	l->forms = own.forms;
	l->n_forms = own.n_forms;
	/* layout_init has accepted the same options. */
	CHECK(find_added(&d, &(struct err){0}) == 0);
	lay_messages(&d);
}

const struct envelope_layout *
layout_of_version(struct envelope_layout *l, struct event_maker *m,
		  const struct connector_table *version)
{
	if (!version || l->document.body)
		return l;
	for (const struct envelope_layout *old = l->older; old;
	     old = old->older)
		if (old->version == version)
			return old;
	struct envelope_layout *old = arena_alloc(&m->arena, sizeof *old);

	if (layout_init(old, m, version, &(struct err){0}) ||
	    old->route.problem)
		borrow_routes(old, l, m);
	/* The target does not expect any topic of a table that is routed. */
	old->is_routed |= l->is_routed;
	old->version = version;
	old->older = l->older;
	l->older = old;
	return old;
}

void layout_clear(struct envelope_layout *l, const struct event_maker *m)
{
	for (struct envelope_layout *old = l->older; old; old = old->older)
		if (old->route.steps != l->route.steps)
			route_clear(&old->route, m);
	route_clear(&l->route, m);
}
