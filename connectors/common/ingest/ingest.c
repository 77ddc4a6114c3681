/* The forms of messages: what is wrapped around a row, and which member is
 * which field. */
#include "connectors/common/ingest/ingest.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/ingest/misspelled.h"
#include "connectors/common/ingest/row.h"
#include "connectors/common/value/json_walk.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* A list of more rows than ROWS_MAX is a dead letter: all of a message has to
 * find room in one entry of the log. */
enum { ARENA_BYTES = 16384, ROWS_MAX = 5000, PLACE_BYTES = 128 };

const char *const ingest_missings[] = {"keep", "null", "refuse", NULL};
const char *const ingest_epochs[] = {"auto", "s", "ms", "us", "ns", NULL};
const char *const ingest_starts[] = {"earliest", "latest", NULL};

/* A value of JSON, and what Kafka Connect says of it, or nothing. */
struct part {
	struct bytes json, schema;
};

/* One message for one table. */
struct reading {
	struct ingest *in;
	struct row_table *t;
	const struct ingest_message *m;
	struct change_writer *w;
};

/* -- the handle ------------------------------------------------------------ */

const char *ingest_written(const struct option_source *s, const char *name)
{
	const Synod__Definition__Connection *k = s->target->connection;

	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, name) == 0)
			return k->options[i]->value;
	return "";
}

static int place_of(const char *const *words, const char *word)
{
	for (int i = 0; words[i]; i++)
		if (strcmp(words[i], word) == 0)
			return i;
	return word[0] ? -1 : 0;
}

/* The option `time` of a kind that is told events says the unit, too. */
static int find_epoch(const struct option_source *s)
{
	static const char *const times[] = {"adaptive",    "isostring",
					    "connect",     "microseconds",
					    "nanoseconds", NULL};
	int time = place_of(times, ingest_written(s, "time"));
	int epoch = place_of(ingest_epochs, ingest_written(s, "epoch"));

	return epoch == 0 && time > 1 ? time : epoch;
}

static void enable_spelling_checks(struct row_table *t)
{
	const struct connector_table *table = t->table;
	const Synod__Definition__Sync *sync =
		lookup_sync_of(table->definition, table->table->id);

	for (size_t i = 0; sync && sync->created_level && i < t->n_fields; i++)
		t->fields[i].checks_spelling =
			t->fields[i].source == ROW_MEMBER;
}

int ingest_open(const struct capture_setup *setup,
		const struct option_source *options, char separator,
		struct ingest **out, struct err *e)
{
	static const int64_t units_ns[] = {0, 1000000000, 1000000, 1000, 1};
	int missing =
		place_of(ingest_missings, ingest_written(options, "missing"));
	int epoch = find_epoch(options);
	const char *decimal = ingest_written(options, "decimal");
	const char *bytes = ingest_written(options, "bytes");

	if (missing < 0 || epoch < 0)
		return err_set(e, ERR_INVALID,
			       "option %s has an unknown value; "
			       "see synodctl explain connections",
			       missing < 0 ? "missing" : "epoch");
	struct ingest *in = mem_zero(1, sizeof *in);
	in->meters = setup->target.meters;
	in->missing = (enum row_missing)missing;
	in->is_row = strcmp(ingest_written(options, "format"), "row") == 0;
	in->manner.unit_ns = units_ns[epoch];
	in->manner.is_hex = strcmp(bytes, "hex") == 0;
	in->manner.has_encoded_bytes = bytes[0] && strcmp(bytes, "bytes") != 0;
	in->manner.unavailable = ingest_written(options, "unavailable");
	if (decimal[0])
		in->manner.decimal = strcmp(decimal, "precise") == 0
					     ? CELL_PRECISE
					     : CELL_DIGITS;
	arena_init(&in->arena, ARENA_BYTES);
	arena_init(&in->scratch, ARENA_BYTES);
	in->n_tables = setup->n_tables;
	in->tables = arena_zero(&in->arena, in->n_tables, sizeof in->tables[0]);
	for (size_t i = 0; i < in->n_tables; i++) {
		row_table_init(&in->tables[i], &setup->tables[i], separator,
			       &in->arena);
		in->tables[i].in = in;
		if (!ingest_written(options, "missing")[0])
			enable_spelling_checks(&in->tables[i]);
	}
	*out = in;
	return 0;
}

void ingest_close(struct ingest *in)
{
	if (!in)
		return;
	arena_free(&in->arena);
	arena_free(&in->scratch);
	value_buf_free(&in->key);
	free(in);
}

const char *ingest_topic(struct ingest *in, size_t table, const char *any)
{
	return topic_filter(&in->tables[table].topic, any, &in->arena);
}

/* -- members --------------------------------------------------------------- */

static bool is_object(struct bytes json)
{
	return json.len && json.data[0] == '{';
}

static struct bytes schema_of(struct bytes schema, struct bytes quoted)
{
	struct bytes list = cell_member(schema, "fields");

	if (list.len == 0 || list.data[0] != '[')
		return (struct bytes){0};
	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		if (bytes_compare(cell_member(w.value, "field"), quoted) == 0)
			return w.value;
	return (struct bytes){0};
}

/* A member is the field of its name; in another case, where no other one is;
 * and those within it are the fields that go on behind a dot. */
static void fill_cells(const struct reading *r, struct part p,
		       const char *prefix, size_t n_fields)
{
	size_t at = strlen(prefix);
	struct bytes name;

	for (struct json_walk w = json_walk(p.json); json_walk_next(&w);) {
		if (!cell_unquote(w.name, &r->in->scratch, &name) ||
		    memchr(name.data, 0, name.len))
			continue;
		const char *own = (const char *)name.data, *deeper = NULL;
		for (size_t i = 0; i < n_fields; i++) {
			const char *field = r->t->fields[i].name;
			struct ingest_cell *c = &r->t->cells[i];
			if (strncmp(field, prefix, at) != 0 ||
			    strncasecmp(field + at, own, name.len) != 0)
				continue;
			char next = field[at + name.len];
			if (next == '.' && is_object(w.value))
				deeper = field;
			else if (next == '.'
					 ? w.value.data[0] == 'n'
					 : !next && (c->kind == CELL_MISSING ||
						     !strcmp(field + at, own)))
				*c = (struct ingest_cell){
					CELL_JSON, w.value,
					schema_of(p.schema, w.name)};
		}
		if (deeper)
			fill_cells(r,
				   (struct part){w.value,
						 schema_of(p.schema, w.name)},
				   arena_text(&r->in->scratch, deeper,
					      at + name.len + 1),
				   n_fields);
	}
}

/* Without what Kafka Connect wraps around it. */
static struct part unwrap(struct bytes json)
{
	struct part p = {0};
	size_t n = 0;

	if (!is_object(json))
		return (struct part){.json = json};
	for (struct json_walk w = json_walk(json); n < 3 && json_walk_next(&w);
	     n++) {
		if (cell_is(w.name, "schema"))
			p.schema = w.value;
		else if (cell_is(w.name, "payload"))
			p.json = w.value;
		else
			return (struct part){.json = json};
	}
	return p.json.len && cell_member(p.schema, "type").len
		       ? p
		       : (struct part){.json = json};
}

/* The one field among these that is a member; `to`: none, or several. */
static size_t only_member(const struct row_table *t, size_t from, size_t to)
{
	size_t found = to, n = 0;

	for (size_t i = from; i < to; i++) {
		if (t->fields[i].source != ROW_MEMBER)
			continue;
		found = i;
		n++;
	}
	return n == 1 ? found : to;
}

static struct ingest_cell bare_cell(const struct row_field *f,
				    struct bytes text)
{
	struct bytes json;

	if (!json_walk_whole(text, &json) ||
	    (f->form.type == VALUE_TEXT && !strchr("\"{", json.data[0])))
		return (struct ingest_cell){CELL_TEXT, .text = text};
	struct part p = unwrap(json);
	return (struct ingest_cell){CELL_JSON, p.json, p.schema};
}

static bool has_key(const struct row_table *t)
{
	for (size_t i = 0; i < t->n_keys; i++)
		if (t->cells[i].kind == CELL_MISSING &&
		    t->fields[i].source == ROW_MEMBER)
			return false;
	return true;
}

/* What the row does not say of its key, the key of its message does. */
static void fill_key(const struct reading *r)
{
	struct row_table *t = r->t;
	size_t size = t->n_keys * sizeof t->cells[0];
	size_t only = only_member(t, 0, t->n_keys);
	struct bytes json = {0};

	if (has_key(t) || r->m->key.len == 0)
		return;
	const struct ingest_cell *own =
		arena_copy(&r->in->scratch, t->cells, size);
	(void)json_walk_whole(r->m->key, &json);
	const struct bytes schema = r->m->key_schema;
	const struct part p =
		schema.len ? (struct part){json, schema} : unwrap(json);
	if (is_object(p.json))
		fill_cells(r, p, "", t->n_keys);
	else if (only < t->n_keys && schema.len && json.len)
		t->cells[only] = (struct ingest_cell){CELL_JSON, json, schema};
	else if (only < t->n_keys)
		t->cells[only] = bare_cell(&t->fields[only], r->m->key);
	for (size_t i = 0; i < t->n_keys; i++)
		if (own[i].kind != CELL_MISSING)
			t->cells[i] = own[i];
}

/* -- forms ----------------------------------------------------------------- */

static bool takes_whole(const struct row_table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i].source == ROW_VALUE)
			return true;
	return false;
}

/* An object that is its key and no more means a row. One that is empty, or has
 * other members and no field among them, is of another form or spelling: gives
 * a field that it might have had, else NULL. The cells are those of the object.
 */
static const char *find_wanted(const struct row_table *t, struct bytes object)
{
	const char *wanted = NULL;
	size_t n_keys = 0, n_members = 0;

	for (size_t i = 0; i < t->n_fields; i++) {
		const bool is_there = t->cells[i].kind != CELL_MISSING;

		if (i < t->n_keys)
			n_keys += is_there;
		else if (is_there)
			return NULL;
		else if (!wanted && t->fields[i].source == ROW_MEMBER)
			wanted = t->fields[i].name;
	}
	for (struct json_walk w = json_walk(object); json_walk_next(&w);)
		n_members++;
	return (n_keys && n_members <= n_keys) || takes_whole(t) ? NULL
								 : wanted;
}

/* Without its place, so that a topic has one such letter, its last: where the
 * form is wrong, all messages are so. */
static void refuse_empty(const struct reading *r, const char *wanted)
{
	struct ingest_message m = *r->m;
	char why[2 * PLACE_BYTES];

	m.place = NULL;
	snprintf(why, sizeof why,
		 "the message has only key fields and lacks, for example, "
		 "'%.64s'; if it uses other names, map them in 'fields'",
		 wanted);
	row_refuse(r->t, &m, why, r->w);
}

/* Where the value itself does not show it, a header names the column. */
/* Is the field that column, or a part of it? */
static bool is_of_column(const char *field, struct bytes name, bool is_exact)
{
	return (is_exact ? strncmp : strncasecmp)(
		       field, (const char *)name.data, name.len) == 0 &&
	       strlen(field) >= name.len &&
	       (!field[name.len] || field[name.len] == '.');
}

static void mark_unchanged(const struct reading *r)
{
	static const char placeholder[] = "\"" CELL_UNAVAILABLE "\"";
	struct row_table *t = r->t;
	struct bytes list, name;

	if (!r->m->unchanged.len || !json_walk_whole(r->m->unchanged, &list) ||
	    list.data[0] != '[')
		return;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		if (!cell_unquote(w.value, &r->in->scratch, &name))
			continue;
		bool has_exact = false;

		for (size_t i = 0; i < t->n_fields; i++)
			has_exact |=
				is_of_column(t->fields[i].name, name, true);
		for (size_t i = t->n_keys; i < t->n_fields; i++)
			if (is_of_column(t->fields[i].name, name, has_exact))
				t->cells[i] = (struct ingest_cell){
					CELL_JSON,
					.text = bytes_of_text(placeholder)};
	}
}

/* The cells of the key that a deleted row has moved to; NULL: it is gone. */
static const struct ingest_cell *find_heir(const struct reading *r)
{
	struct row_table *t = r->t;
	const size_t size = t->n_keys * sizeof t->cells[0];
	struct bytes json;

	if (!r->m->moved_to.len || !json_walk_whole(r->m->moved_to, &json) ||
	    !is_object(unwrap(json).json))
		return NULL;
	const struct ingest_cell *own =
		arena_copy(&r->in->scratch, t->cells, size);

	memset(t->cells, 0, size);
	fill_cells(r, unwrap(json), "", t->n_keys);
	const struct ingest_cell *heir =
		has_key(t) ? arena_copy(&r->in->scratch, t->cells, size) : NULL;

	memcpy(t->cells, own, size);
	return heir;
}

static void take_row(const struct reading *r, struct part p, bool is_gone)
{
	row_clear(r->in, r->t);
	if (is_object(p.json))
		fill_cells(r, p, "", is_gone ? r->t->n_keys : r->t->n_fields);
	const char *wanted = !is_gone && r->in->missing == ROW_KEEP
				     ? find_wanted(r->t, p.json)
				     : NULL;
	if (!is_gone && !wanted && is_object(p.json))
		misspelled_report(r->t, p.json, r->m, r->w);
	/* Debezium tells as null what the source's log does not have. */
	for (size_t i = 0; is_gone && i < r->t->n_keys; i++)
		if (r->t->cells[i].kind && r->t->cells[i].text.data[0] == 'n')
			r->t->cells[i].kind = CELL_MISSING;
	fill_key(r);
	mark_unchanged(r);
	const struct ingest_cell *heir = is_gone ? find_heir(r) : NULL;

	if (heir)
		row_move(r->in, r->t, heir, r->m, r->w);
	else if (is_gone)
		row_delete(r->in, r->t, r->m, r->w);
	else if (wanted && has_key(r->t))
		refuse_empty(r, wanted);
	else
		row_put(r->in, r->t, r->m, r->w);
}

/* The members by which the form of an object is known. */
enum mark {
	MARK_OP,
	MARK_SOURCE,
	MARK_BEFORE,
	MARK_AFTER,
	MARK_VERSION,
	MARK_DATA,
	MARK_EVENT_OP,
	MARK_FLAT_OP,
	MARK_DELETED,
	MARK__N
};

static void find_marks(struct bytes object, struct bytes marks[MARK__N])
{
	static const char *const names[MARK__N] = {
		"op",   "source",       "before", "after",    "specversion",
		"data", "iodebeziumop", "__op",   "__deleted"};

	for (struct json_walk w = json_walk(object); json_walk_next(&w);)
		for (size_t i = 0; i < MARK__N; i++)
			if (cell_is(w.name, names[i]))
				marks[i] = w.value;
}

static void take_truncate(const struct reading *r)
{
	if (topic_is_pattern(&r->t->topic)) {
		row_refuse(
			r->t, r->m,
			"the event truncates one topic, but the table has rows from several" ADVICE_RESEND,
			r->w);
		return;
	}
	change_turn(r->w, TXN_LOCAL, connector_wall_us());
	change_add(r->w,
		   &(struct change_row){.op = CHANGE_TRUNCATE,
					.table_id = r->t->table->table->id});
}

static void take_envelope(const struct reading *r, struct bytes schema,
			  const struct bytes marks[MARK__N])
{
	struct bytes op = marks[MARK_OP];
	bool is_gone = cell_is(op, "d");
	const struct part row = {
		marks[is_gone ? MARK_BEFORE : MARK_AFTER],
		schema_of(schema,
			  bytes_of_text(is_gone ? "\"before\"" : "\"after\""))};

	r->in->manner.is_debezium = true;
	if (cell_is(op, "t"))
		take_truncate(r);
	else if (is_gone || is_object(row.json))
		take_row(r, row, is_gone);
	else
		row_refuse(r->t, r->m,
			   "the event has no row in 'after'" ADVICE_RESEND,
			   r->w);
}

static void take_event(const struct reading *r, struct bytes data,
		       struct bytes op)
{
	const struct part p = unwrap(data);
	struct bytes marks[MARK__N] = {0};

	if (!is_object(p.json)) {
		row_refuse(r->t, r->m,
			   "the event has no object in 'data'" ADVICE_RESEND,
			   r->w);
		return;
	}
	find_marks(p.json, marks);
	if (op.len)
		marks[MARK_OP] = op;
	if (op.len || (marks[MARK_OP].len && marks[MARK_AFTER].len))
		take_envelope(r, p.schema, marks);
	else
		take_row(r, p, false);
}

static void take_object(const struct reading *r, struct part p)
{
	struct bytes marks[MARK__N] = {0};

	find_marks(p.json, marks);
	bool has_images = marks[MARK_AFTER].len && marks[MARK_BEFORE].len;
	bool is_envelope = marks[MARK_OP].len &&
			   (has_images || is_object(marks[MARK_SOURCE]));
	if (!r->in->is_row && marks[MARK_VERSION].len) {
		take_event(r, marks[MARK_DATA], marks[MARK_EVENT_OP]);
	} else if (!r->in->is_row && is_envelope) {
		take_envelope(r, p.schema, marks);
	} else {
		struct bytes deleted = marks[MARK_DELETED];
		r->in->manner.is_debezium =
			p.schema.len || deleted.len ||
			marks[MARK_FLAT_OP].len ||
			r->in->manner.decimal == CELL_PRECISE;
		take_row(r, p,
			 cell_is(deleted, "true") ||
				 (deleted.len && deleted.data[0] == 't') ||
				 cell_is(marks[MARK_FLAT_OP], "d"));
	}
}

static void take_list(const struct reading *r, struct bytes list)
{
	struct ingest_message m = *r->m;
	const struct reading item = {r->in, r->t, &m, r->w};
	char place[PLACE_BYTES];
	size_t n = 0;

	for (struct json_walk w = json_walk(list); json_walk_next(&w);)
		n++;
	if (n > ROWS_MAX) {
		snprintf(place, sizeof place,
			 "the message has more than %d rows", ROWS_MAX);
		row_refuse(r->t, r->m, place, r->w);
		return;
	}
	m.place = place;
	n = 0;
	for (struct json_walk w = json_walk(list); json_walk_next(&w);) {
		snprintf(place, sizeof place, "%.80s, item %zu",
			 r->m->place ? r->m->place : "a list", ++n);
		m.value = w.value;
		if (is_object(w.value))
			take_object(&item, unwrap(w.value));
		else
			row_refuse(
				r->t, &m,
				"the item is not a JSON object" ADVICE_RESEND,
				r->w);
	}
}

static const char *guess_why(struct bytes payload)
{
	if (payload.len && payload.data[0] == '{')
		return " (it is truncated or malformed, as with NaN or an extra comma)";
	return payload.len && !payload.data[0]
		       ? " (for Avro in Kafka, set encoding: avro)"
		       : "";
}

/* A payload that is no object is the one field that is left for it. */
static void take_bare(const struct reading *r)
{
	struct bytes v = r->m->value;
	size_t only = only_member(r->t, r->t->n_keys, r->t->n_fields);
	char why[2 * PLACE_BYTES];

	row_clear(r->in, r->t);
	if (!takes_whole(r->t)) {
		if (v.len == 0 || only == r->t->n_fields ||
		    memchr("{[", v.data[0], 3) || r->m->is_object) {
			snprintf(why, sizeof why,
				 "the message is not a JSON object%s: %.*s",
				 guess_why(v),
				 v.len < PLACE_BYTES ? (int)v.len : PLACE_BYTES,
				 v.data);
			row_refuse(r->t, r->m, why, r->w);
			return;
		}
		r->t->cells[only] = bare_cell(&r->t->fields[only], v);
	}
	fill_key(r);
	row_put(r->in, r->t, r->m, r->w);
}

void ingest_take_for(struct ingest *in, struct row_table *t,
		     const struct ingest_message *m, struct change_writer *w)
{
	const struct reading r = {in, t, m, w};
	struct bytes json = {0};

	in->manner.is_debezium = false;
	if (m->value.data)
		(void)json_walk_whole(m->value, &json);
	if (m->unreadable) {
		row_refuse(t, m, m->unreadable, w);
		return;
	}
	const struct part p = m->value_schema.len && json.len
				      ? (struct part){json, m->value_schema}
				      : unwrap(json);
	if (!m->value.data || (p.schema.len && p.json.data[0] == 'n')) {
		/* The key of a tombstone is written as those before it were. */
		in->manner.is_debezium = t->was_debezium || m->key_schema.len;
		take_row(&r, (struct part){0}, true);
		return;
	}
	if (is_object(p.json))
		take_object(&r, p);
	else if (p.json.len > 1 && p.json.data[0] == '[' && !takes_whole(t))
		take_list(&r, p.json);
	else
		take_bare(&r);
	t->was_debezium = in->manner.is_debezium;
}

void ingest_take(struct ingest *in, const struct ingest_message *m,
		 struct change_writer *w)
{
	bool is_matched = false;

	for (size_t i = 0; i < in->n_tables; i++) {
		if (!topic_matches(&in->tables[i].topic, m->topic))
			continue;
		is_matched = true;
		if (!m->tables || m->tables[i])
			ingest_take_for(in, &in->tables[i], m, w);
	}
	meter_add(in->meters, METER_READ, 1);
	meter_add(in->meters, METER_UNMATCHED, !is_matched);
}
