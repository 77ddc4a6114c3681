/* What a collection's fields take from a sample of its documents and from the
 * SQL columns that receive them. Choices that affect how documents are stored
 * are made once, so that a running table keeps them. */
#include <string.h>
#include <strings.h>

#include "connectors/common/types/column_default.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/discovery.h"
#include "node/define/common/lend.h"
#include "node/define/common/names.h"
#include "node/define/resolve/table/table.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { LISTED_FIELDS_MAX = 20 };

static struct discovery sample_side(struct table_work *w,
				    const struct table_side *s)
{
	const struct connector_target target =
		compile_target(w->c, s->connection);
	struct discovery sample = {.arena = w->c->arena};

	if (!s->connection->node && !s->connection->is_down &&
	    s->connection->connector->discover)
		s->connection->connector->discover(&target, s->schema.table,
						   &sample);
	else
		sample.notes[sample.n_notes++] =
			"this node cannot reach the documents to sample them";
	return sample;
}

static const struct discovery_item *find_sampled(const struct discovery *sample,
						 const char *path)
{
	for (size_t i = 0; i < sample->n_items; i++)
		if (strcmp(sample->items[i].name, path) == 0)
			return &sample->items[i];
	return NULL;
}

static const Synod__Definition__Side *find_running(const struct table_work *w,
						   const struct table_side *s)
{
	return lookup_side(
		lookup_table_named(
			lookup_sync_named(w->c->env->current, w->sync->name),
			w->sides[0].schema.table),
		s->connection->definition->id);
}

static bool is_id(const char *path)
{
	return strcmp(path, "_id") == 0 ||
	       strncmp(path, "_id.", strlen("_id.")) == 0;
}

/* -- names ----------------------------------------------------------------- */
static bool is_named_in_text(const struct table_work *w,
			     const struct table_side *s, const char *column)
{
	for (size_t i = 0; i < w->text->n_types; i++)
		if (strcmp(w->text->types[i].name, column) == 0)
			return true;
	return resolve_is_excluded(w->text, s->name, column);
}

static bool may_rename(struct table_work *w, const struct table_side *s,
		       const struct connector_column *c, const char *path)
{
	const struct connector_column *other =
		resolve_find_column(&s->schema, path);

	return !is_id(path) && (!other || other == c) &&
	       strcmp(names_fold(w->c->arena, path, true),
		      names_fold(w->c->arena, c->name, true)) == 0;
}

void document_fields_name(struct table_work *w, struct table_side *s)
{
	if (!resolve_has_alike_names(w->sync, w->text))
		return;
	const Synod__Definition__Side *was = find_running(w, s);
	const struct discovery sample = sample_side(w, s);

	for (size_t i = 0; i < s->schema.n; i++) {
		struct connector_column *c = &s->schema.columns[i];
		const char *name = NULL;

		if (is_id(c->name) || is_named_in_text(w, s, c->name))
			continue;
		for (size_t j = 0; was && j < was->n_columns; j++)
			if (may_rename(w, s, c, was->columns[j]))
				name = was->columns[j];
		if (!name && find_sampled(&sample, c->name))
			continue;
		for (size_t j = 0; !name && j < sample.n_items; j++)
			if (may_rename(w, s, c, sample.items[j].name))
				name = sample.items[j].name;
		c->name = name ? name : c->name;
	}
}

/* -- the key --------------------------------------------------------------- */
static const Synod__Definition__Declared *
find_former(const Synod__Definition__Side *was, const char *column)
{
	for (size_t i = 0; was && i < was->n_declared; i++)
		if (strcmp(was->columns[i], column) == 0)
			return was->declared[i];
	return NULL;
}

/* Does `key` name a field, rather than the column of a table on another side?
 */
static bool names_own_field(const struct table_work *w, size_t side,
			    const struct table_field *f)
{
	if (!f->text || !w->text->n_keys)
		return false;
	const char *name = define_column(f->text, w->sides[side].name, NULL);

	for (size_t i = 0; i < w->n_sides; i++)
		if (!w->sides[i].is_like &&
		    !w->sides[i].connection->connector->traits.has_documents &&
		    strcmp(name,
			   define_column(f->text, w->sides[i].name, NULL)) == 0)
			return false;
	return true;
}

/* `was` is NULL unless the table is running with this key. */
static bool has_natural_key(const struct table_work *w, size_t side,
			    const Synod__Definition__Side *was,
			    const struct discovery *sample)
{
	bool is_named = false, is_sampled = true;

	for (size_t i = 0; i < w->n_fields && w->fields[i].is_key; i++) {
		const struct connector_column *c = w->fields[i].columns[side];
		const struct discovery_item *item =
			find_sampled(sample, c->name);

		if (is_id(c->name))
			return false;
		is_named |= names_own_field(w, side, &w->fields[i]);
		/* A text column `id` is the usual name for the _id. */
		is_sampled &= item && item->may_be_key &&
			      (w->text->n_keys || c->type != VALUE_TEXT ||
			       strcasecmp(c->name, "id") != 0);
	}
	return was ? was->declared[0]->is_natural_key : is_named || is_sampled;
}

static bool has_same_key(const struct table_work *w,
			 const Synod__Definition__Side *was,
			 const Synod__Definition__Side *side)
{
	if (!was || !was->n_declared)
		return false;
	for (size_t i = 0; i < was->n_columns && w->was->fields[i]->is_key; i++)
		if (i >= side->n_columns ||
		    strcmp(was->columns[i], side->columns[i]) != 0)
			return false;
	return true;
}

/* -- columns --------------------------------------------------------------- */
/* The arrays that earlier releases stored as strings; otherwise NULL. */
static const char *array_type(const struct connector_column *c)
{
	static const char *const arrays[][2] = {{"double precision", "f64[]"},
						{"real[", "f32[]"},
						{"numeric", "decimal[]"},
						{"boolean[", "bool[]"},
						{"uuid[", "uuid[]"},
						{"bytea[", "bytes[]"},
						{"date[", "date[]"},
						{"timestamp", "datetime[]"},
						{"json", NULL},
						{"box[", NULL}};

	if (c->type != VALUE_NATIVE || c->is_key || !strstr(c->native, "[]"))
		return NULL;
	if (strstr(c->native, "timestamp") &&
	    strstr(c->native, "with time zone"))
		return "timestamp[]";
	for (size_t i = 0; i < sizeof arrays / sizeof arrays[0]; i++)
		if (strncmp(c->native, arrays[i][0], strlen(arrays[i][0])) == 0)
			return arrays[i][1];
	return "text[]";
}

static void declare_array(Synod__Definition__Declared *d,
			  const struct connector_column *c, const char *former)
{
	const char *as_string = value_type_name(VALUE_NATIVE);

	if (array_type(c) && strcmp(d->native, as_string) == 0 &&
	    strcmp(former, as_string) != 0)
		d->native = lend(array_type(c));
}

void document_fields_retype(Synod__Definition__Declared *d,
			    const struct connector_column *c,
			    const char *former)
{
	declare_array(d, c, former);
	if (d->column_kind)
		d->column_type = lend(c->native);
}

/* The column's default as a value of this type; empty unless it is constant. */
static struct bytes encode_default(const struct connector_column *c,
				   enum value_type type, struct arena *arena)
{
	static const enum value_type literals[] = {VALUE_TEXT, VALUE_DECIMAL,
						   VALUE_BOOL};
	struct connector_column literal = *c;

	if (!preset_is(c))
		return (struct bytes){0};
	if (strncmp(c->preset, "ARRAY[]::", strlen("ARRAY[]::")) == 0)
		literal.preset = "'{}'";
	for (size_t i = 0; i < sizeof literals / sizeof literals[0]; i++) {
		literal.type = literals[i];
		struct value_reader in =
			value_reader(preset_encode(&literal, arena));
		struct value_buf text = {0}, encoded = {0};
		struct value v;

		if (in.at == in.end || !value_read(&in, &v))
			continue;
		(void)value_to_text(&v, &text, NULL);
		if (text_to_value(type, value_buf_end(&text, arena), arena, &v,
				  NULL))
			break;
		value_write(&encoded, &v);
		return value_buf_end(&encoded, arena);
	}
	return (struct bytes){0};
}

static bool can_round(enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64 ||
	       type == VALUE_DECIMAL || type == VALUE_F32 ||
	       type == VALUE_F64 || type == VALUE_DATE ||
	       type == VALUE_DATETIME || type == VALUE_TIMESTAMP ||
	       type == VALUE_NATIVE;
}

/* The first SQL side that gets the field unchanged, or n_sides. */
static size_t find_receiver(const struct table_work *w,
			    const struct table_field *f, size_t from)
{
	size_t i = from;

	while (i < w->n_sides &&
	       (w->sides[i].connection->connector->kind == NATIVE_NONE ||
		table_is_mapped(w, f, i) || f->link))
		i++;
	return i;
}

static void declare_receiver(struct table_work *w, const struct table_field *f,
			     Synod__Definition__Field *field,
			     Synod__Definition__Declared *d)
{
	const size_t to = find_receiver(w, f, 0);

	if (to == w->n_sides || f->columns[to]->is_absent)
		return;
	const struct connector_column *c = f->columns[to];

	if (!c->is_nullable && !f->is_key) {
		const struct bytes fallback = encode_default(
			c, (enum value_type)field->type, w->c->arena);

		if (fallback.len)
			d->fallback = (ProtobufCBinaryData){
				fallback.len,
				arena_copy(w->c->arena, fallback.data,
					   fallback.len)};
	}
	/* Where the columns differ, each target rounds for itself. */
	for (size_t i = to; i < w->n_sides; i = find_receiver(w, f, i + 1))
		if (strcmp(f->columns[i]->native, c->native) != 0 &&
		    d->is_lossy) {
			field->is_lossy = true;
			return;
		}
	/* The plan of an older table stays empty unless it needs these. */
	if (!d->has_positions && !d->is_lossy)
		return;
	d->column_kind = w->sides[to].connection->connector->kind;
	d->column_type = lend(c->native);
	d->is_required = !c->is_nullable;
}

/* Does every other side compute a value for the column, which cannot be NULL?
 * Several bidirectional sides would each compute their own. */
static bool is_computed_if_missing(const struct table_work *w,
				   const struct table_field *f, size_t at)
{
	if ((w->sync->is_two_way && w->n_sides > 2) || f->is_key ||
	    w->c->text->is_diff || table_is_mapped(w, f, at))
		return false;
	for (size_t i = 0; i < w->n_sides; i++)
		if (i != at &&
		    (find_receiver(w, f, i) != i ||
		     f->columns[i]->is_nullable || !preset_is(f->columns[i])))
			return false;
	return true;
}

static void declare_columns(struct table_work *w, size_t at,
			    Synod__Definition__Table *t,
			    const Synod__Definition__Side *was)
{
	const Synod__Definition__Side *side = t->sides[at];

	for (size_t i = 0; i < w->n_fields; i++) {
		const struct table_field *f = &w->fields[i];
		const Synod__Definition__Declared *former =
			find_former(was, side->columns[i]);
		Synod__Definition__Declared *d = side->declared[i];

		declare_array(d, f->columns[at], former ? former->native : "");
		d->has_positions = !former || former->has_positions;
		d->is_lossy = f->is_lossy && !f->is_key &&
			      can_round(f->columns[at]->type) &&
			      (side->is_source ||
			       strcmp(d->native, "timestamp[]") == 0 ||
			       strcmp(d->native, "datetime[]") == 0);
		if (side->is_source && !table_is_mapped(w, f, at))
			declare_receiver(w, f, t->fields[i], d);
		if (side->is_source && d->has_positions)
			d->may_lack = !d->fallback.len &&
				      is_computed_if_missing(w, f, at);
	}
}

/* -- the plan -------------------------------------------------------------- */
static bool is_replicated(const Synod__Definition__Side *side, const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = 0; i < side->n_declared; i++)
		if (strstr(side->declared[i]->native, "document") ||
		    (strcspn(side->columns[i], ".") == len &&
		     strncmp(side->columns[i], name, len) == 0))
			return true;
	return false;
}

static void list_unmapped(struct table_work *w, size_t at,
			  const Synod__Definition__Side *side,
			  const struct discovery *sample)
{
	const char *list = "";
	size_t n = 0;

	for (size_t i = 0; i < sample->n_items; i++) {
		const struct discovery_item *item = &sample->items[i];

		if (is_id(item->name) || strchr(item->name, '.') ||
		    is_replicated(side, item->name) ||
		    define_excludes_column(w->text, item->name) ||
		    n++ >= LISTED_FIELDS_MAX)
			continue;
		list = line_format(w->c->plan, "%s%s%.64s (%s)", list,
				   *list ? ", " : "", item->name, item->native);
	}
	if (n)
		line_warn(
			w->c->plan, of_connection(w->sides[at].name),
			side->table,
			line_format(
				w->c->plan,
				"sampled fields without a column are not replicated: %s%s",
				list,
				n > LISTED_FIELDS_MAX ? ", and more" : ""));
}

static void declare_side(struct table_work *w, size_t at,
			 Synod__Definition__Table *t)
{
	const struct table_side *s = &w->sides[at];
	const Synod__Definition__Side *side = t->sides[at],
				      *was = find_running(w, s);
	const bool is_decided = has_same_key(w, was, side);
	const struct discovery sample =
		is_decided ? (struct discovery){0} : sample_side(w, s);
	const bool is_natural =
		has_natural_key(w, at, is_decided ? was : NULL, &sample);

	declare_columns(w, at, t, was);
	for (size_t i = 0; i < w->n_fields && w->fields[i].is_key; i++)
		side->declared[i]->is_natural_key = is_natural;
	if (is_decided || w->c->text->is_diff)
		return;
	if (is_natural)
		line_add(w->c->plan, LINE_NOTE, of_connection(s->name),
			 "%s: documents are identified by the key's fields, "
			 "and keep their own _id",
			 side->table);
	else if (!is_id(side->columns[0]) &&
		 (w->text->n_keys || sample.n_notes))
		line_warn(
			w->c->plan, of_connection(s->name), side->table,
			line_format(
				w->c->plan,
				"the key is the _id of the documents: %s",
				sample.n_notes
					? sample.notes[0]
					: "to use fields of the same names instead, create a unique index on them first"));
	if (side->is_source)
		list_unmapped(w, at, side, &sample);
}

void document_fields_declare(struct table_work *w, Synod__Definition__Table *t)
{
	if (w->is_bad || w->c->env->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 0; i < w->n_sides; i++)
		if (w->sides[i].connection->connector->traits.has_documents)
			declare_side(w, i, t);
}
