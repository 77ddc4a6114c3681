/* Each side is read once. Digests stay in memory, and the texts go to a spool.
 * After pairing, the texts are spooled again in lists that follow the order of
 * the report, so only one list is in memory at a time. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "connectors/common/value/match.h"
#include "connectors/interface/connector.h"
#include "node/diff/link_inner.h"
#include "node/diff/link_pairs.h"
#include "node/task/reconcile/compare/canonical.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "node/task/spool.h"
#include "node/task/viewer/viewer.h"
#include "proto/definition.pb-c.h"

enum { LIST_ITEMS = 256, SHOWN_BYTES = 256 };

struct link_report {
	struct link_work *w;
	const struct catalog_table *table;
	const Synod__Definition__Side *named[2];
	Synod__Admin__LinkCounts *counts;
	struct link_reader sides[2];
	struct compare_side compared[2];
	struct reader_handle *normalizer; /* of the side being read, or NULL */
	struct canonical_form *alike;
	struct shown_table shown;
	unsigned side, matcher, written;

	struct pair_item *items;
	size_t n_items, items_cap, at;
	uint32_t *places; /* by order: 1 + the place in items; 0: not shown */
	struct spool *unsorted, *sorted;
	size_t n_lists_read;
	struct bytes texts[LIST_ITEMS + 1]; /* of the current list, in buf */
	struct value_buf buf, scratch;
	struct arena arena; /* of one record */
	struct err failure; /* of the spool */
};

/* A record as it was spooled. */
struct shown_record {
	char *id;
	struct bytes key;
	uint64_t *digests; /* 0: the field is not compared */
	char **texts;
};

struct link_report *
link_report_new(struct link_work *w, const struct catalog_table *table,
		const Synod__Definition__Side *const sides[2],
		Synod__Admin__LinkCounts *counts)
{
	struct link_report *r = mem_alloc(sizeof *r);

	*r = (struct link_report){
		.w = w,
		.table = table,
		.named = {sides[0], sides[1]},
		.counts = counts,
		.shown = viewer_table(w->spec.viewer, NULL, table)};
	arena_init(&r->arena, 16384);
	return r;
}

static void close_normalizer(struct link_report *r)
{
	if (r->normalizer)
		r->compared[r->side].connector->read.close(r->normalizer);
	r->normalizer = NULL;
}

void link_report_free(struct link_report *r)
{
	if (!r)
		return;
	close_normalizer(r);
	canonical_free(r->alike);
	link_reader_close(&r->sides[0]);
	link_reader_close(&r->sides[1]);
	spool_close(r->unsorted);
	spool_close(r->sorted);
	value_buf_free(&r->buf);
	value_buf_free(&r->scratch);
	arena_free(&r->arena);
	free(r->items);
	free(r->places);
	free(r);
}

/* -- reading --------------------------------------------------------------- */
static int open_report(struct link_report *r, struct err *e)
{
	const Synod__Definition__Table *t = r->table->table;

	for (unsigned i = 0; i < 2; i++) {
		struct link_reader *s = &r->sides[i];
		char names[SHOWN_BYTES] = "";

		if (link_reader_open(s, &r->w->readers, r->table, r->named[i],
				     e) ||
		    link_reader_connect(s, e))
			return e->code;
		r->compared[i] =
			(struct compare_side){s->spec.connector, s->spec.target,
					      &s->table, COMPARE_ALL, NULL};
		r->counts->can_link |=
			s->rules.can_change &&
			(r->named[i]->is_target || s->takes_keys);
		for (size_t k = 0; k < t->n_fields; k++)
			if (s->rules.is_matched[k])
				phrase_add(names, sizeof names, "%s%s",
					   names[0] ? ", " : "",
					   t->fields[k]->name);
		if (!names[0])
			continue;
		r->matcher = i;
		r->counts->match = arena_strdup(&r->w->arena, names);
	}
	/* Values are matched in the form of the side that is written. */
	r->written = r->sides[0].takes_keys ? 1 : r->matcher;
	r->sides[r->written].rules.is_matched =
		r->sides[r->matcher].rules.is_matched;
	const int rc = canonical_new(&r->w->spec, r->compared, 2, &r->alike, e);

	return rc ? rc : spool_open(&r->unsorted, r->w->spec.scratch, 1, e);
}

/* The row in the form in which a verification would compare it. */
static const struct value *comparable_values(struct link_report *r,
					     struct reader_row row)
{
	struct value *values = arena_copy(&r->arena, row.values,
					  row.n_values * sizeof *values);

	if (r->normalizer)
		r->compared[r->side].connector->read.normalize(
			r->normalizer, (struct bytes){0}, values, &r->arena);
	row.values = values;
	if (r->alike)
		canonical_row(r->alike, r->side, &row);
	return row.values;
}

/* Texts have no quotes, because they are read in a spreadsheet. */
static struct bytes show_value(const struct shown_table *shown, size_t field,
			       const struct value *v, char buf[SHOWN_BYTES])
{
	if (shown_is_withheld(shown, field))
		return bytes_of_text(SHOWN_WITHHELD);
	if (v->state <= VALUE_NULL)
		return (struct bytes){0};
	if (v->state == VALUE_SET && v->type == VALUE_TEXT &&
	    !match_is_empty(v) && v->bytes.len < SHOWN_BYTES &&
	    !memchr(v->bytes.data, 0, v->bytes.len))
		return v->bytes;
	return bytes_of_text(shown_value(shown, field, v, buf, SHOWN_BYTES));
}

static void spool_record(struct link_report *r, const struct link_record *from,
			 uint32_t order)
{
	const Synod__Definition__Table *t = r->table->table;
	const struct value *values = comparable_values(r, from->row);
	char text[SHOWN_BYTES];

	r->buf.len = 0;
	value_buf_varint(&r->buf, order);
	value_buf_bytes(&r->buf, r->compared[r->side].connector->links
					 ? from->id
					 : bytes_of_text(link_key_text(
						   from->id, &r->arena)));
	value_buf_bytes(&r->buf, from->row.key);
	for (size_t i = 0; i < t->n_fields; i++) {
		const bool is_compared =
			i < from->row.n_values && !t->fields[i]->is_key &&
			from->row.values[i].state >= VALUE_NULL;

		value_buf_varint(&r->buf,
				 is_compared ? compare_digest_value(
						       t->fields[i], &values[i],
						       &r->scratch) |
						       1
					     : 0);
		if (is_compared)
			value_buf_bytes(&r->buf,
					show_value(&r->shown, i,
						   &from->row.values[i], text));
	}
	if (!r->failure.code)
		(void)spool_put(r->unsorted, 0, value_buf_view(&r->buf),
				&r->failure);
}

static bool is_row_declined(const struct link_report *r, struct bytes key)
{
	const struct link_reader *s = &r->sides[r->matcher];

	return r->side != r->matcher && key.len && link_can_decline(s) &&
	       s->spec.connector->links->by_key(s->handle, key).tie ==
		       TIE_REMOVED;
}

static void take_reported(void *ctx, const struct link_record *from)
{
	struct link_report *r = ctx;
	const struct link_reader *s = &r->sides[r->side];
	const struct bytes key = from->row.key;
	struct pair_item item = {
		.id = digest64(from->id.data, from->id.len),
		.key = key.len ? digest64(key.data, key.len) : 0,
		.order = (uint32_t)r->n_items,
		.side = (uint8_t)r->side,
		.tie = (uint8_t)from->tie,
		.status = from->row.values ? PAIR_UNMATCHED : PAIR_OMITTED,
		.is_in = from->row.is_in,
		.is_inactive = from->is_inactive,
		.is_held = from->is_held,
		.is_declined = from->is_declined || is_row_declined(r, key),
		.has_id_map = s->spec.connector->traits.uses_adapter ||
			      s->rules.can_change};

	arena_clear(&r->arena);
	if (from->row.values) {
		item.match = link_reader_digest(s, &r->sides[r->written],
						&from->row, &r->arena);
		spool_record(r, from, item.order);
	}
	r->items = mem_room(r->items, r->n_items, &r->items_cap, sizeof item);
	r->items[r->n_items++] = item;
	r->w->n_done++;
}

static int read_report_page(struct link_report *r, struct err *e)
{
	const struct link_sink sink = {r, take_reported, SIZE_MAX};
	const struct compare_side *s = &r->compared[r->side];

	if (!r->normalizer && s->connector->read.normalize &&
	    s->table->side->is_target &&
	    s->connector->read.open(&s->target, s->table, &r->normalizer, e))
		return e->code;
	const int rc = link_reader_next(&r->sides[r->side], &sink, e);

	if (r->failure.code)
		return err_copy(e, &r->failure);
	if (rc)
		return rc;
	close_normalizer(r);
	r->side++;
	return 1;
}

/* -- sorting --------------------------------------------------------------- */
static uint32_t place_of_text(const struct link_report *r, struct bytes text)
{
	struct value_reader in = value_reader(text);

	return r->places[value_read_varint(&in)];
}

/* Both records of a pair go to the same list. */
static int spool_sorted(void *ctx, struct bytes text, struct err *e)
{
	const struct link_report *r = ctx;
	size_t at = place_of_text(r, text);

	if (at-- == 0)
		return 0;
	at -= r->items[at].has_partner && r->items[at].side;
	return spool_put(r->sorted, at / LIST_ITEMS, text, e);
}

static int sort_report(struct link_report *r, struct err *e)
{
	r->places = mem_zero(r->n_items + 1, sizeof *r->places);
	r->n_items = link_pairs_make(r->items, r->n_items, r->matcher);
	for (size_t i = 0; i < r->n_items; i++)
		r->places[r->items[i].order] = (uint32_t)i + 1;
	const int rc = spool_open(&r->sorted, r->w->spec.scratch,
				  r->n_items / LIST_ITEMS + 1, e);

	return rc ? rc : spool_walk(r->unsorted, 0, spool_sorted, r, e);
}

static int read_sorted(struct link_report *r, struct err *e)
{
	const size_t list = r->n_lists_read++;

	r->buf.len = 0;
	const int rc = spool_read(r->sorted, list, &r->buf, e);

	if (rc)
		return rc;
	for (struct value_reader in = value_reader(value_buf_view(&r->buf));
	     in.at < in.end;) {
		const struct bytes text = value_read_bytes(&in);

		r->texts[place_of_text(r, text) - 1 - list * LIST_ITEMS] = text;
	}
	return 0;
}

/* -- lines ----------------------------------------------------------------- */
static char *read_shown_text(struct link_report *r, struct value_reader *in)
{
	const struct bytes text = value_read_bytes(in);

	return arena_text(&r->arena, text.data, text.len);
}

static struct shown_record read_shown(struct link_report *r, struct bytes text)
{
	const size_t n = r->table->table->n_fields;
	struct value_reader in = value_reader(text);
	struct shown_record out = {
		.digests = arena_zero(&r->arena, n, sizeof(uint64_t)),
		.texts = arena_zero(&r->arena, n, sizeof(char *))};

	(void)value_read_varint(&in);
	out.id = read_shown_text(r, &in);
	/* An ID, such as a DN, may contain the key. */
	if (shown_is_key_withheld(&r->shown))
		out.id = command_text(SHOWN_WITHHELD);
	out.key = value_read_bytes(&in);
	for (size_t i = 0; i < n; i++) {
		out.digests[i] = value_read_varint(&in);
		out.texts[i] = out.digests[i] ? read_shown_text(r, &in)
					      : command_text("");
	}
	return out;
}

/* The values of the `match` fields, or the first others with their names. */
static char *summarize(struct link_report *r, const struct shown_record *s,
		       bool of_match)
{
	const Synod__Definition__Table *t = r->table->table;
	char text[4 * SHOWN_BYTES] = "";

	for (size_t i = 0; i < t->n_fields && strlen(text) < SHOWN_BYTES; i++)
		if (s->texts[i][0] &&
		    r->sides[r->matcher].rules.is_matched[i] == of_match)
			phrase_add(text, sizeof text, "%s%s%s%s",
				   text[0] ? ", " : "",
				   of_match ? "" : t->fields[i]->name,
				   of_match ? "" : "=", s->texts[i]);
	return arena_strdup(&r->arena, text);
}

static char *note_of(struct link_report *r, const struct pair_item *x,
		     const struct shown_record *shown)
{
	const struct pair_item *last = x + x->has_partner;
	const bool is_new = x->tie == TIE_NONE && (x->status == PAIR_MATCHED ||
						   x->status == PAIR_UNMATCHED);
	char text[SHOWN_BYTES] = "";
	uint64_t letter = 0;

	for (const struct pair_item *y = x; y <= last && !letter; y++)
		letter = link_find_letter(&r->sides[!y->side], shown[y - x].key)
				 .id;
	if (letter)
		phrase_add(text, sizeof text, "dead letter %" PRIu64, letter);
	else if (x->tie == TIE_RESERVED || last->tie == TIE_RESERVED)
		return command_text("set manually; waits for the row");
	else if (x->is_inactive && !x->has_partner)
		return command_text("inactive");
	else if (is_new && r->sides[x->side].rules.is_on_demand)
		return command_text("replicated only when referenced");
	else if (x->status == PAIR_MATCHED && x->key && x->key == last->key)
		return command_text("same key");
	return arena_strdup(&r->arena, text);
}

static void add_link_line(struct link_work *w, Synod__Admin__LinkLine line)
{
	/* The names are copied too, so that the arena measures the response. */
	char **const texts[] = {&line.sync,        &line.table, &line.side,
				&line.other_side,  &line.id,    &line.other_id,
				&line.match,       &line.field, &line.value,
				&line.other_value, &line.note};
	Synod__Admin__LinkResponse *out = &w->result;

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		*texts[i] = arena_strdup(&w->page, *texts[i]);
	out->lines = mem_room(out->lines, out->n_lines, &w->lines_cap,
			      sizeof(void *));
	out->lines[out->n_lines++] = arena_copy(&w->page, &line, sizeof line);
}

/* The first differing field from this one on, or the number of fields. */
static size_t next_difference(const struct link_report *r,
			      const struct shown_record two[2], size_t at)
{
	while (at < r->table->table->n_fields &&
	       (!two[0].digests[at] || !two[1].digests[at] ||
		two[0].digests[at] == two[1].digests[at]))
		at++;
	return at;
}

static void add_link_lines(struct link_report *r, const struct pair_item *x,
			   const struct shown_record two[2])
{
	static const char *const names[] = {
		[PAIR_AMBIGUOUS] = "ambiguous", [PAIR_INACTIVE] = "inactive",
		[PAIR_MATCHED] = "matched",     [PAIR_UNMATCHED] = "unmatched",
		[PAIR_REMOVED] = "removed",     [PAIR_LINKED] = "linked"};
	const Synod__Definition__Table *t = r->table->table;
	Synod__Admin__LinkLine line;
	size_t at = next_difference(r, two, 0);

	synod__admin__link_line__init(&line);
	line.sync = r->counts->sync;
	line.table = r->counts->table;
	line.side = r->counts->side;
	line.other_side = r->counts->other_side;
	line.status = command_text(names[x->status]);
	line.match = summarize(r, two, true);
	line.note = note_of(r, x, two);
	*(x->side ? &line.other_id : &line.id) = two[0].id;
	if (x->has_partner)
		line.other_id = two[1].id;
	else
		*(x->side ? &line.other_value : &line.value) =
			summarize(r, two, false);
	if (at == t->n_fields)
		add_link_line(r->w, line);
	for (; at < t->n_fields; at = next_difference(r, two, at + 1)) {
		line.field = t->fields[at]->name;
		line.value = two[0].texts[at];
		line.other_value = two[1].texts[at];
		add_link_line(r->w, line);
	}
}

struct hidden_pair {
	uint32_t table_id;
	const struct shown_record *two;
	bool is_hidden;
};

static void read_pair_hidden(const struct kv *kv, void *arg)
{
	struct hidden_pair *p = arg;

	for (size_t i = 0; i < 2; i++)
		p->is_hidden |=
			p->two[i].key.len &&
			viewer_hides_key(kv, p->table_id, p->two[i].key);
}

static bool is_pair_hidden(const struct link_report *r,
			   const struct shown_record two[2])
{
	struct hidden_pair p = {r->table->table->id, two, false};

	if (r->w->ports.state)
		r->w->ports.state(r->w->ports.ctx, read_pair_hidden, &p);
	return p.is_hidden;
}

static void report_item(struct link_report *r, const struct pair_item *x)
{
	Synod__Admin__LinkCounts *c = r->counts;
	uint64_t *const counters[] = {
		[PAIR_AMBIGUOUS] = &c->n_ambiguous,
		[PAIR_INACTIVE] = &c->n_inactive,
		[PAIR_MATCHED] = &c->n_matched,
		[PAIR_UNMATCHED] = x->side ? &c->n_only_other : &c->n_only_side,
		[PAIR_REMOVED] = &c->n_removed,
		[PAIR_LINKED] = &c->n_linked};
	const struct bytes *texts = &r->texts[r->at % LIST_ITEMS];
	const uint64_t limit = r->w->request->limit;

	arena_clear(&r->arena);
	const struct shown_record two[2] = {
		read_shown(r, texts[0]), read_shown(r, texts[x->has_partner])};

	if (x->status == PAIR_MATCHED || x->status == PAIR_LINKED)
		c->n_differing +=
			next_difference(r, two, 0) < r->table->table->n_fields;
	if ((++*counters[x->status] <= limit || !limit) &&
	    !is_pair_hidden(r, two))
		add_link_lines(r, x, two);
	r->at += 1U + x->has_partner;
}

int link_report_step(struct link_report *r, struct err *e)
{
	if (!r->unsorted && open_report(r, e))
		return e->code;
	if (r->side < 2)
		return read_report_page(r, e);
	if (!r->sorted && sort_report(r, e))
		return e->code;
	if (r->at == r->n_items)
		return 0;
	if (r->at / LIST_ITEMS == r->n_lists_read && read_sorted(r, e))
		return e->code;
	report_item(r, &r->items[r->at]);
	return 1;
}
