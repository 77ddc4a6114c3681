/* What a plan says about MongoDB as a source. */
#include "base/map.h"
#include "connectors/common/stream/after.h"
#include "connectors/mongodb/capture.h"
#include "connectors/mongodb/document.h"
#include "connectors/mongodb/path.h"
#include "connectors/mongodb/sample.h"
#include "connectors/mongodb/stream.h"
#include "proto/definition.pb-c.h"

enum { UNKNOWN_STAGE = 40324 };

/* -- the stream ------------------------------------------------------------ */
static int try_stream(struct mongodb_client *c,
		      const struct mongodb_position *from, struct err *e)
{
	struct mongodb_stream s;
	int rc =
		mongodb_stream_open(&s, c, &(struct mongodb_watch){0}, from, e);

	rc = rc ? rc : mongodb_stream_fetch(&s, 0, e);
	const uint32_t error_code = c->error_code;

	mongodb_stream_close(&s);
	c->error_code = error_code;
	return rc;
}

static int check_stream(struct mongodb_client *c, const struct mongodb_hello *h,
			struct connector_findings *out, struct err *e)
{
	const struct mongodb_position now = {.time = h->majority_write,
					     .is_by_time = true};
	const int rc = try_stream(c, &now, e);

	if (rc == ERR_PERMISSION)
		connector_find(out, true, NULL, NULL,
			       "the user may not open a change stream; "
			       "grant it the role read on database %s",
			       c->database);
	else if (rc && c->error_code == UNKNOWN_STAGE)
		connector_find(out, true, NULL, NULL,
			       "the server cannot split large change events; "
			       "upgrade it to MongoDB 6.0.9 or later");
	else
		return rc;
	return 0;
}

static int check_token(struct mongodb_client *c, const struct mongodb_hello *h,
		       const char *token, struct err *e)
{
	struct mongodb_position from = {0};
	int rc = mongodb_position_after(&from, token, e);

	if (rc == 0 && from.time > h->last_write)
		rc = err_set(
			e, ERR_INVALID,
			"option after_token is later than the last write of this replica set; "
			"check that it is the one that the token came from");
	rc = rc ? rc : try_stream(c, &from, e);
	mongodb_position_free(&from);
	return rc == ERR_GAP
		       ? err_set(e, ERR_INVALID,
				 "the oplog no longer reaches back to after_token; "
				 "remove the option, and start with an initial load")
		       : rc;
}

/* -- a sample of the documents --------------------------------------------- */
struct sample {
	struct mongodb_mapping *mapping;
	struct arena *arena;
	struct value *values;
	size_t *n_present, *n_unfit; /* for each field */
	const char **why;
	struct map *keys;
	size_t n, n_duplicates;
	size_t n_shadowed; /* have a field with the name of the _id column */
};

/* Would the value make its document a dead letter? */
static int check_value(const struct mongodb_mapping *m, size_t i,
		       const struct value *v, struct err *e)
{
	const Synod__Definition__Side *side = m->table->side;
	const struct mongodb_field *f = &m->fields[i];

	if (v->state == VALUE_UNREAD)
		return err_set(e, ERR_DATA, "%.*s", (int)v->bytes.len,
			       (const char *)v->bytes.data);
	if (v->state == VALUE_NULL && i < side->n_declared &&
	    side->declared[i]->is_required)
		return err_set(
			e, ERR_DATA,
			"the field is missing or null, and the column is NOT NULL; "
			"allow NULL, give the column a constant default, or exclude it");
	return v->state == VALUE_SET && f->limit && !f->element
		       ? limit_check(f->limit, v, f->is_lossy, e)
		       : 0;
}

static void sample_key(struct sample *s, const bson_t *document,
		       struct arena *arena)
{
	const struct mongodb_field *f = s->mapping->fields;
	struct bytes key = mongodb_document_key(s->mapping, s->values, arena),
		     unused;

	s->n_shadowed += strcmp(f->name, f->path) != 0 &&
			 bson_has_field(document, f->name);
	if (!key.len || !s->mapping->has_natural_key)
		return;
	s->n_duplicates += map_get(s->keys, key, &unused);
	map_put(s->keys, key, key);
}

static int sample_document(void *ctx, const bson_t *document, struct err *e)
{
	struct sample *s = ctx;
	const struct mongodb_mapping *m = s->mapping;
	struct arena scratch;
	bson_iter_t it;

	arena_init(&scratch, document->len);
	mongodb_document_read(s->mapping, document, &scratch, s->values);
	for (size_t i = 0; i < m->n_fields; i++) {
		struct err why = {0};

		s->n_present[i] +=
			!m->fields[i].path ||
			mongodb_path_find(document, m->fields[i].path, &scratch,
					  &it) == PATH_FOUND;
		if (check_value(m, i, &s->values[i], &why) &&
		    s->n_unfit[i]++ == 0)
			s->why[i] = arena_strdup(s->arena, why.text);
	}
	sample_key(s, document, &scratch);
	arena_free(&scratch);
	s->n++;
	return 0;
}

static void report_keys(const struct sample *s, const char *table,
			struct connector_findings *out)
{
	if (s->n_duplicates)
		connector_find(
			out, false, table, NULL,
			"%zu of %zu sampled documents repeat the key of another one, "
			"and would overwrite its row; "
			"remove the duplicates, or choose another key",
			s->n_duplicates, s->n);
	else if (s->n_shadowed)
		connector_find(
			out, false, table, NULL,
			"key column %s gets the _id, "
			"although %zu of %zu sampled documents have a field of that name; "
			"to use the field, name it in 'key' and give it a unique index",
			s->mapping->fields[0].name, s->n_shadowed, s->n);
	else
		return;
	connector_find_label(out, FINDING_FIRST);
}

/* A misspelled field would only ever be NULL, without any error. */
static void report_sample(const struct sample *s, const char *table,
			  struct connector_findings *out)
{
	for (size_t i = 0; s->n && i < s->mapping->n_fields; i++) {
		const struct mongodb_field *f = &s->mapping->fields[i];

		if (s->n_unfit[i])
			connector_find(
				out, false, table, NULL,
				"%zu of %zu sampled documents would become dead letters because of column %s: %s",
				s->n_unfit[i], s->n, f->name, s->why[i]);
		else if (!s->n_present[i])
			connector_find(
				out, false, table, NULL,
				"none of %zu sampled documents has the field %s, so its column will be %s; "
				"if the field has another name or path, pair the two in 'fields'",
				s->n, f->path,
				f->fallback.state == VALUE_SET ||
						f->may_be_absent
					? "its default"
					: "NULL");
		else
			continue;
		connector_find_label(out, FINDING_FIRST);
		/* Each prediction needs its own remedy, so none is summarized.
		 */
		if (s->n_unfit[i])
			out->list[out->n - 1].shape =
				out->list[out->n - 1].text;
	}
}

static int check_sample(struct mongodb_client *c,
			const struct connector_table *t,
			struct connector_findings *out, struct err *e)
{
	const size_t n = t->table->n_fields;
	struct sample s = {
		.mapping = mongodb_mapping_new(t),
		.arena = out->arena,
		.keys = map_new(),
		.values = arena_zero(out->arena, n, sizeof *s.values),
		.n_present = arena_zero(out->arena, n, sizeof *s.n_present),
		.n_unfit = arena_zero(out->arena, n, sizeof *s.n_unfit),
		.why = arena_zero(out->arena, n, sizeof *s.why)};
	int rc = mongodb_sample(c, t->side->table, sample_document, &s, e);

	report_keys(&s, t->side->table, out);
	map_free(s.keys);
	report_sample(&s, t->side->table, out);
	mongodb_mapping_free(s.mapping);
	if (rc != ERR_PERMISSION)
		return rc;
	connector_find(out, true, t->side->table, NULL,
		       "the user may not read the collection; "
		       "grant it the role read on database %s",
		       c->database);
	return 0;
}

struct source_list {
	const struct connector_table *tables;
	size_t n;
};

static int check_sources(struct mongodb_client *c, const char *token,
			 const struct source_list *list,
			 struct connector_findings *out, struct err *e)
{
	struct mongodb_hello hello;
	struct err why = {0};
	int rc = mongodb_hello(c, &hello, e);

	rc = rc ? rc : check_stream(c, &hello, out, e);
	if (rc == 0 && token &&
	    (after_check_tables(list->tables, list->n, out, &why) ||
	     check_token(c, &hello, token, &why)))
		rc = after_refuse(out, &why, e);
	return rc;
}

int mongodb_capture_check(const struct connector_target *t,
			  const struct connector_table *tables, size_t n,
			  struct connector_findings *out, struct err *e)
{
	const struct option_source options = mongodb_options(t);
	struct connector_table *sources =
		arena_zero(out->arena, n, sizeof *sources);
	struct mongodb_client c;
	size_t n_sources = 0;

	for (size_t i = 0; i < n; i++)
		if (tables[i].side->is_source)
			sources[n_sources++] = tables[i];
	if (n_sources == 0)
		return 0;
	const struct source_list list = {sources, n_sources};
	int rc = mongodb_client_open(&c, t, e);

	rc = rc ? rc
		: check_sources(&c, option_find(&options, "after_token"), &list,
				out, e);
	for (size_t i = 0; rc == 0 && i < n_sources; i++)
		rc = check_sample(&c, &sources[i], out, e);
	mongodb_client_close(&c);
	return rc;
}
