#include "history_rig.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "connectors/interface/connector.h"
#include "proto/codec.h"
#include "proto/delta.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { US = 1000000, KEYS_MAX = 64, FIELDS_MAX = 8, LARGE_BYTES = 3000 };

/* -- the port -------------------------------------------------------------- */
static void log_bounds_of(void *ctx, struct history_bounds *out)
{
	const struct rig *r = ctx;

	*out = (struct history_bounds){r->first, rig_last(r)};
}

/* Few at a time, so that pages end everywhere. */
static int read_entries(void *ctx, uint64_t from, uint64_t to,
			struct history_page *page, struct err *e)
{
	struct rig *r = ctx;

	if (from < r->first)
		return err_set(e, ERR_NOTFOUND, "gone");
	for (uint64_t index = from; index <= to && index < from + 3; index++) {
		struct history_entry entry = r->entries.list[index - 1];

		entry.outcome = outcome_archive_read(&r->m->kv, index);
		(void)history_page_add(page, &entry);
	}
	return 0;
}

static void lend_state(void *ctx, void (*read)(const struct kv *, void *),
		       void *arg)
{
	read(&((struct rig *)ctx)->m->kv, arg);
}

static uint64_t position_of(void *ctx, uint32_t id, struct value_buf *out)
{
	const struct rig *r = ctx;

	value_buf_set(out, ledger_position(&r->m->kv, task_capture_id(id)));
	return rig_last(r);
}

/* A position is a letter for its phase, the table's id, its load and a number.
 */
static bool has_loaded(struct bytes position, uint32_t table_id)
{
	return position.len && position.data[0] != 'l' &&
	       position.data[1] == table_id;
}

static bool owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	return position.len && (position.data[0] == 'h' ||
				(table_id && position.data[2] != load % 251));
}

static const struct connector *connector_of(void *ctx, const char *type)
{
	static const struct connector k = {
		.capture = {.has_loaded = has_loaded, .owes = owes}};

	return &k;
}

/* -- entries --------------------------------------------------------------- */
uint64_t rig_last(const struct rig *r)
{
	return r->entries.n;
}

void rig_give(struct rig *r, const ProtobufCMessage *body)
{
	static const uint8_t id[COMMAND_ID_BYTES];
	struct blob *sealed = command_seal_body(body);
	struct value_buf payload = {0};

	value_buf_put(&payload, id, sizeof id);
	value_buf_put(&payload, sealed->data, sealed->len);
	(void)history_page_add(
		&r->entries,
		&(struct history_entry){.index = rig_last(r) + 1,
					.time_us = r->now_s * US,
					.payload = value_buf_view(&payload)});
	machine_give(r->m, CONTROL_COMMAND, value_buf_view(&payload));
	control_flush(&r->m->control, &r->m->kv);
	value_buf_free(&payload);
	blob_unref(sealed);
}

static void give_accepted(struct rig *r, const ProtobufCMessage *body)
{
	rig_give(r, body);
	if (r->m->control.refusal.code)
		fail_msg("refused: %s", r->m->control.refusal.text);
}

void rig_revise(struct rig *r, int64_t now_s)
{
	Synod__Command__Revision c;
	struct blob *packed = declare_pack(&r->d);

	synod__command__revision__init(&c);
	r->now_s = now_s;
	c.base_revision = catalog_revision(r->m->control.catalog);
	c.time_us = now_s * US;
	c.definition = codec_lend(blob_bytes(packed));
	give_accepted(r, &c.base);
	blob_unref(packed);
}

void rig_pause(struct rig *r, int64_t now_s, bool is_paused)
{
	Synod__Command__Pause c;

	synod__command__pause__init(&c);
	r->now_s = now_s;
	c.sync_id = SYNC;
	c.table_id = r->table->id;
	c.is_paused = is_paused;
	c.is_captured = r->m->control.level >= LEVEL_COMPLETE_LOG;
	c.time_us = now_s * US;
	give_accepted(r, &c.base);
}

struct rig *rig_new(bool is_two_way)
{
	return rig_new_at(LEVEL_NOW, is_two_way);
}

struct rig *rig_new_at(uint32_t level, bool is_two_way)
{
	struct rig *r = calloc(1, sizeof *r);
	Synod__Command__Level raise = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Member member;

	synod__command__member__init(&member);
	machine_setup((void **)&r->m);
	r->log = (struct history_log){r,          log_bounds_of, read_entries,
				      lend_state, position_of,   connector_of};
	r->first = 1;
	member.node_id = member.incarnation = 1;
	member.name = command_text("n1");
	give_accepted(r, &member.base);
	raise.level = level;
	give_accepted(r, &raise.base);
	declare_init(&r->d);
	declare_connection(&r->d, A, "a");
	declare_connection(&r->d, B, "b");
	r->table = declare_table(
		&r->d, declare_sync(&r->d, SYNC, "s", 6, is_two_way), 1, "t");
	declare_field(&r->d, r->table, "note");
	rig_revise(r, 1);
	for (uint32_t id = A; id <= (is_two_way ? B : A); id++) {
		Synod__Command__Assign assign;

		synod__command__assign__init(&assign);
		assign.task_id = task_capture_id(id);
		assign.node_id = 1;
		give_accepted(r, &assign.base);
		r->epochs[id] = rig_last(r);
	}
	return r;
}

void rig_free(struct rig *r)
{
	void *m = r->m;

	machine_teardown(&m);
	declare_free(&r->d);
	history_page_free(&r->entries);
	free(r);
}

/* -- batches --------------------------------------------------------------- */
struct script {
	struct rig *r;
	uint32_t source;
	struct change_writer w;
	struct arena arena;
	int64_t stamp_us;
	bool is_large, is_gap, is_stale;
	uint8_t phase;
};

static struct bytes key_of(struct script *s, const char *text, struct value *v)
{
	struct value_buf key = {0};

	*v = (struct value){VALUE_SET, VALUE_INT64,
			    .i64 = strtol(text, NULL, 10)};
	change_key(&key, v, 1);
	return value_buf_end(&key, &s->arena);
}

static uint32_t read_row(struct script *s, const char *text, struct value *out)
{
	const size_t len = s->is_large ? LARGE_BYTES : 1;
	uint32_t n = 1;

	for (; *text; text++, n++) {
		uint8_t *data = memset(arena_alloc(&s->arena, len), *text, len);

		out[n] = (struct value){VALUE_SET, VALUE_TEXT,
					.bytes = {data, len}};
		if (*text == '_')
			out[n].state = VALUE_UNCHANGED;
	}
	return n;
}

static enum change_op op_of(const char *word)
{
	static const char *const names[CHANGE__N] = {
		[CHANGE_PATCH] = "patch", [CHANGE_DELETE] = "del",
		[CHANGE_READ] = "read",   [CHANGE_TRUNCATE] = "truncate",
		[CHANGE_MOVE] = "move",   [CHANGE_ABSENT] = "absent",
		[CHANGE_SPAN] = "span",   [CHANGE_UNREAD] = "unread"};

	for (int op = 0; op < CHANGE__N; op++)
		if (names[op] && strcmp(names[op], word) == 0)
			return (enum change_op)op;
	return CHANGE_PUT;
}

static void add_change(struct script *s, char *word)
{
	struct value values[FIELDS_MAX], before[FIELDS_MAX];
	char *rest = NULL;
	const char *name = strtok_r(word, ":", &rest);
	const char *key = strtok_r(NULL, ":", &rest);
	const char *text = strtok_r(NULL, ":", &rest);
	const char *old = strtok_r(NULL, ":", &rest);
	struct change_row row = {.op = op_of(name),
				 .table_id = s->r->table->id,
				 .values = values,
				 .is_insert = strcmp(name, "ins") == 0,
				 .stamp_us = s->stamp_us};

	if (key)
		row.key = key_of(s, key, &values[0]);
	if (text)
		row.n_values = read_row(s, text, values);
	if (old && row.op == CHANGE_MOVE) {
		row.old_key = key_of(s, old, &before[0]);
	} else if (old) {
		before[0] = values[0];
		(void)read_row(s, old, before);
		row.before = before;
	}
	if (row.op == CHANGE_SPAN) {
		values[0] = (struct value){VALUE_SET, VALUE_BYTES,
					   .bytes = {&s->phase, 1}};
		row.n_values = 1;
	}
	if (row.op == CHANGE_UNREAD) {
		row.op = CHANGE_PUT;
		row.n_values = 2;
		values[1] = value_unread("bad");
	}
	change_add(&s->w, &row);
}

static void take_word(struct script *s, char *word)
{
	const char *at = strchr(word, '@');
	const bool is_echo = strncmp(word, "echo=", 5) == 0;

	if ((at || is_echo) && s->w.is_open)
		change_end(&s->w);
	if (at)
		change_begin(&s->w,
			     at == word       ? TXN_LOCAL
			     : word[0] == 'l' ? TXN_LOAD
			     : word[0] == 'b' ? TXN_BACKFILL
					      : TXN_HEAL,
			     strtol(at + 1, NULL, 10) * US);
	else if (is_echo)
		change_echo(&s->w, task_apply_id(SYNC, s->source),
			    strtoull(word + 5, NULL, 10));
	else if (word[0] == '~')
		s->stamp_us = strtol(word + 1, NULL, 10) * US;
	else if (strcmp(word, "cut") == 0)
		change_segment(&s->w);
	else if (strcmp(word, "loading") == 0 || strcmp(word, "healing") == 0)
		s->phase = (uint8_t)word[0];
	else if (strcmp(word, "large") == 0)
		s->is_large = true;
	else if (strcmp(word, "gap") == 0)
		s->is_gap = true;
	else if (strcmp(word, "stale") == 0)
		s->is_stale = true;
	else
		add_change(s, word);
}

/* Each in two pieces. */
static void bring_cargo(struct script *s, struct value_buf *names)
{
	for (size_t i = 0; i < s->w.cargo.n * 2; i++) {
		struct cargo_item *item = &s->w.cargo.items[i / 2];
		Synod__Command__Cargo c = SYNOD__COMMAND__CARGO__INIT;

		c.task_id = task_capture_id(s->source);
		c.epoch = s->r->epochs[s->source];
		c.digest =
			(ProtobufCBinaryData){FINGERPRINT_BYTES, item->digest};
		c.size = item->content->len;
		c.at = i % 2 * c.size / 2;
		c.data = (ProtobufCBinaryData){c.size / 2,
					       item->content->data + c.at};
		give_accepted(s->r, &c.base);
		if (i % 2)
			value_buf_put(names, item->digest, FINGERPRINT_BYTES);
	}
}

static void give_batch(struct script *s)
{
	struct rig *r = s->r;
	Synod__Command__Batch b = SYNOD__COMMAND__BATCH__INIT;
	const uint8_t to[] = {
		s->phase, (uint8_t)r->table->id,
		(uint8_t)(r->table->sides[s->source - 1]->load % 251),
		(uint8_t)++r->n_batches};
	struct value_buf names = {0}, from = {0}, delta = {0};

	bring_cargo(s, &names);
	(void)position_of(r, s->source, &from);
	if (from.len)
		delta_make(value_buf_view(&from), (struct bytes){to, sizeof to},
			   &delta);
	else
		b.to = codec_lend((struct bytes){to, sizeof to});
	b.task_id = task_capture_id(s->source);
	b.epoch = r->epochs[s->source] - s->is_stale;
	b.delta = codec_lend(value_buf_view(&delta));
	b.changes = codec_lend(value_buf_view(&s->w.buf));
	b.cargo = codec_lend(value_buf_view(&names));
	b.time_us = r->now_s * US;
	if (r->m->control.level >= LEVEL_COMPLETE_LOG)
		b.revision = catalog_revision(r->m->control.catalog);
	b.is_behind_gap = s->is_gap;
	if (s->is_stale)
		rig_give(r, &b.base);
	else
		give_accepted(r, &b.base);
	value_buf_free(&names);
	value_buf_free(&from);
	value_buf_free(&delta);
}

void rig_batch(struct rig *r, uint32_t source, int64_t now_s,
	       const char *script)
{
	struct script s = {.r = r, .source = source, .phase = 'f'};
	char *rest = NULL;

	r->now_s = now_s;
	arena_init(&s.arena, 4096);
	change_writer_init(&s.w);
	s.w.tells_unread = true;
	s.w.apart_min = 2048;
	for (char *word = strtok_r(arena_strdup(&s.arena, script), " ", &rest);
	     word; word = strtok_r(NULL, " ", &rest))
		take_word(&s, word);
	if (s.w.is_open)
		change_end(&s.w);
	give_batch(&s);
	change_writer_free(&s.w);
	arena_free(&s.arena);
}

/* -- answers --------------------------------------------------------------- */
struct row_history *rig_scan(struct rig *r, struct history_point at)
{
	const struct history_query q = {.log = &r->log,
					.catalog = r->m->control.catalog,
					.table_id = r->table->id,
					.scratch = "/tmp",
					.at = at,
					.wants_all = r->wants_all,
					.wants_content = true};
	struct row_history *h = NULL;
	struct err e = {0};
	uint64_t n_read, n_total;
	int rc = history_open(&q, &h, &e);

	if (rc == 0)
		do
			rc = history_step(h, &e);
		while (rc > 0);
	if (rc)
		fail_msg("%s", e.text);
	history_progress(h, &n_read, &n_total);
	assert_int_equal(n_read, n_total);
	return h;
}

static char letter_of(const struct value *v)
{
	if (v->state != VALUE_SET)
		return "._0"[v->state];
	if (v->type == VALUE_INT64)
		return (char)('0' + v->i64);
	if (v->type == VALUE_CARGO)
		return '#';
	assert_int_equal(v->bytes.data[0], v->bytes.data[v->bytes.len - 1]);
	return (char)v->bytes.data[0];
}

static void print_row(const struct rig *r, const struct history_row *row,
		      char *out)
{
	if (row->presence == HISTORY_UNKNOWN)
		(void)snprintf(out, FIELDS_MAX, "?%u",
			       (unsigned)row->why % 100);
	if (row->presence == HISTORY_ABSENT)
		out[0] = '-';
	for (size_t i = 1; row->values && i < r->table->n_fields; i++)
		out[i - 1] = letter_of(&row->values[i]);
}

const char *rig_rows(struct rig *r, struct history_point at)
{
	struct row_history *h = rig_scan(r, at);
	char rows[KEYS_MAX][FIELDS_MAX] = {""};
	struct history_row row;
	struct err e = {0};
	struct bytes key;
	struct value id;

	while (history_next(h, &key, &row, &e) > 0) {
		assert_int_equal(change_key_values(key, &id, 1), 1);
		assert_int_equal(rows[id.i64][0], 0);
		print_row(r, &row, rows[id.i64]);
	}
	history_close(h);
	(void)snprintf(r->text, sizeof r->text, "%s", e.text);
	for (int i = 0; i < KEYS_MAX; i++)
		if (rows[i][0])
			phrase_add(r->text, sizeof r->text, "%s%d=%s",
				   r->text[0] ? " " : "", i, rows[i]);
	return r->text;
}

const char *rig_as_of(struct rig *r, int64_t time_s)
{
	return rig_rows(r, (struct history_point){.time_us = time_s * US});
}
