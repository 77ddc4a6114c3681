/* Checks a request to set or remove links against the ID maps and the systems,
 * before anything is changed. */
#include <stdarg.h>
#include <stdio.h>

#include "base/phrase.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "node/diff/link_inner.h"
#include "proto/definition.pb-c.h"

enum { PROBLEMS_MAX = 50, FIND_RECORDS = 100, KEY_ATTEMPTS = 64 };

void link_add_problem(struct link_change *c, uint32_t line, const char *fmt,
		      ...)
{
	Synod__Admin__LinkResponse *out = &c->w->result;
	char text[2 * ERR_TEXT_MAX] = "";
	va_list args;

	if (out->n_failed++ >= PROBLEMS_MAX)
		return;
	if (line)
		phrase_add(text, sizeof text, "line %u: ", line);
	const size_t len = strlen(text);

	va_start(args, fmt);
	(void)vsnprintf(text + len, sizeof text - len, fmt, args);
	va_end(args);
	if (!out->problems)
		out->problems =
			arena_zero(&c->w->arena, PROBLEMS_MAX, sizeof(char *));
	out->problems[out->n_problems++] = arena_strdup(&c->w->arena, text);
}

static const struct connector_links *links_of(const struct link_reader *s)
{
	return s->spec.connector->links;
}

static bool takes_links(const struct link_reader *s)
{
	return s->rules.can_change &&
	       (s->table.side->is_target || s->takes_keys);
}

static bool is_set_request(const struct link_change *c)
{
	return c->w->request->action == SYNOD__ADMIN__LINK_REQUEST__ACTION__SET;
}

/* The copy ends with a NUL. */
static struct bytes keep_bytes(struct link_change *c, struct bytes b)
{
	return (struct bytes){
		(const uint8_t *)arena_text(&c->w->arena, b.data, b.len),
		b.len};
}

static const char *id_text(const struct change_record *r)
{
	return (const char *)r->link.id.data;
}

static struct change_record *add_record(struct link_change *c,
					struct link_reader *side,
					struct link_entry link, uint32_t line)
{
	link.key = keep_bytes(c, link.key);
	link.id = keep_bytes(c, link.id);
	link.refusal = NULL;
	c->records = mem_room(c->records, c->n_records, &c->records_cap,
			      sizeof *c->records);
	c->records[c->n_records] =
		(struct change_record){.side = side,
				       .link = link,
				       .line = line,
				       .is_named_only = true};
	return &c->records[c->n_records++];
}

/* The line that has used this name before, plus 1; or 0. */
static uint32_t claim(struct link_change *c, const struct change_record *r,
		      char kind, struct bytes name)
{
	struct value_buf key = {0};
	struct bytes found;
	const uint32_t line = r->line + 1;
	uint32_t earlier = 0;

	value_buf_varint(&key, r->side->table.table->id);
	value_buf_varint(&key, r->side->table.side->connection_id);
	value_buf_put(&key, &kind, 1);
	value_buf_put(&key, name.data, name.len);
	if (map_get(c->claims, value_buf_view(&key), &found))
		memcpy(&earlier, found.data, sizeof earlier);
	else
		map_put(c->claims, value_buf_view(&key),
			(struct bytes){(const uint8_t *)&line, sizeof line});
	value_buf_free(&key);
	return earlier;
}

/* -- names ----------------------------------------------------------------- */
static int open_changed(struct link_change *c, const struct catalog_table *t,
			struct err *e)
{
	struct link_work *w = c->w;
	struct change_table *out = arena_alloc(&w->arena, sizeof *out);

	*out = (struct change_table){
		c->tables, t,
		arena_zero(&w->arena, t->table->n_sides, sizeof *out->sides)};
	c->tables = out;
	for (size_t i = 0; i < t->table->n_sides; i++) {
		struct link_reader *s = &out->sides[i];

		if (link_reader_open(s, &w->readers, t, t->table->sides[i],
				     e) ||
		    (links_of(s) && links_of(s)->prepare &&
		     link_reader_connect(s, e)))
			return e->code;
	}
	return 0;
}

/* NULL after an error. */
static const struct change_table *find_changed(struct link_change *c,
					       const char *name, struct err *e)
{
	const struct catalog_table *t, *found = NULL;
	size_t n = 0;

	for (size_t i = 0; (t = catalog_at(c->w->spec.catalog, i)); i++) {
		if (!link_is_named(c->w, t, name))
			continue;
		found = t;
		n++;
		if (strcmp(t->table->name, name) == 0) {
			n = 1;
			break;
		}
	}
	if (n != 1) {
		if (n)
			err_set(e, ERR_INVALID,
				"the sync has several tables; "
				"give the full name of one with --table");
		else
			err_set(e, ERR_NOTFOUND,
				"the sync has no table '%.200s' with a key; "
				"see synodctl sync show",
				name);
		return NULL;
	}
	for (const struct change_table *x = c->tables; x; x = x->next)
		if (x->table == found)
			return x;
	return open_changed(c, found, e) ? NULL : c->tables;
}

/* Empty if the text is no value of the key's type. */
static struct bytes parse_row_key(struct link_change *c,
				  const struct link_reader *s, const char *text)
{
	struct value_buf key = {0};
	struct value v;

	text_read_value(s->table.table->fields[0]->type, bytes_of_text(text),
			&c->w->arena, &v);
	change_key_read(&key, &v, 1);
	return value_buf_end(&key, &c->w->arena);
}

static bool name_record(struct link_change *c, const struct change_group *g,
			const Synod__Admin__LinkRecords *in, size_t at)
{
	const Synod__Definition__Table *t = g->table->table->table;
	const struct bytes id = bytes_of_text(in->ids[at]);
	struct link_reader *s = NULL;
	char names[ERR_TEXT_MAX] = "";

	for (size_t i = 0; i < t->n_sides; i++) {
		phrase_add(names, sizeof names, "%s%s", i ? ", " : "",
			   g->table->sides[i].name);
		if (strcmp(g->table->sides[i].name, in->sides[at]) == 0)
			s = &g->table->sides[i];
	}
	for (size_t i = g->first; i < c->n_records; i++)
		if (c->records[i].side == s)
			s = NULL;
	if (!s) {
		link_add_problem(
			c, in->line,
			"side '%.100s' is unknown or repeated; the sides are %s",
			in->sides[at], names);
		return false;
	}
	const struct link_entry link =
		s->rules.can_change
			? links_of(s)->by_id(s->handle, id)
			: (struct link_entry){
				  .key = parse_row_key(c, s, in->ids[at]),
				  .id = id,
				  .tie = TIE_CARRIED};

	if (!id.len || (!s->rules.can_change && !link.key.len)) {
		link_add_problem(c, in->line,
				 "'%.200s' is not a valid ID in %s; "
				 "copy it from synodctl link report",
				 in->ids[at], s->name);
		return false;
	}
	add_record(c, s, link, in->line);
	return true;
}

static bool can_change_table(struct link_change *c,
			     const struct change_table *t, uint32_t line)
{
	for (size_t i = 0; i < t->table->table->n_sides; i++)
		if (takes_links(&t->sides[i]))
			return true;
	link_add_problem(
		c, line,
		"table %s has no target with an ID map or `match`; "
		"to link two records, give them the same key in their systems",
		t->table->table->name);
	return false;
}

static int name_records(struct link_change *c,
			const Synod__Admin__LinkRecords *in, struct err *e)
{
	const struct change_group g = {
		find_changed(c, in->table[0] ? in->table : c->w->request->table,
			     e),
		c->n_records, in->n_sides};

	if (!g.table)
		return e->code;
	if (in->n_sides != in->n_ids || !in->n_sides)
		return err_set(e, ERR_INVALID, "name each record as SIDE=ID");
	bool is_valid = can_change_table(c, g.table, in->line);

	for (size_t i = 0; is_valid && i < g.n; i++)
		is_valid = name_record(c, &g, in, i);
	if (is_valid)
		c->groups[c->n_groups++] = g;
	else
		c->n_records = g.first;
	return 0;
}

/* -- do the records exist? ------------------------------------------------- */
struct record_search {
	struct link_change *c;
	struct change_record *records[FIND_RECORDS];
	struct bytes names[FIND_RECORDS];
	size_t n;
};

static void take_existing(void *ctx, const struct link_record *found)
{
	const struct record_search *q = ctx;

	for (size_t i = 0; i < q->n; i++) {
		struct change_record *r = q->records[i];

		if (bytes_compare(q->names[i], found->id) != 0)
			continue;
		r->exists = true;
		r->is_in = found->row.is_in;
		r->link.tie = found->tie;
		r->link.key = keep_bytes(q->c, found->row.key);
	}
}

static void take_existing_row(void *ctx, const struct reader_row *row)
{
	take_existing(ctx, &(struct link_record){.id = row->key,
						 .row = *row,
						 .tie = TIE_CARRIED});
}

static int search_records(struct link_reader *s, struct record_search *q,
			  struct err *e)
{
	const struct link_sink records = {q, take_existing, 0};
	const struct reader_sink rows = {q, take_existing_row};
	int rc = link_reader_connect(s, e);

	if (rc)
		return rc;
	rc = s->rules.can_change
		     ? links_of(s)->find(s->handle, q->names, q->n, &records, e)
		     : s->spec.connector->read.find(s->handle, q->names, q->n,
						    &rows, e);
	q->c->w->n_done += q->n;
	q->c->w->n_steps++;
	q->n = 0;
	return rc ? err_wrap(e, s->name) : 0;
}

static int read_named(struct link_change *c, struct link_reader *s,
		      struct err *e)
{
	struct record_search q = {.c = c};

	for (size_t i = 0; i < c->n_records; i++) {
		struct change_record *r = &c->records[i];

		if (r->side != s || (!is_set_request(c) && !r->is_unlinked))
			continue;
		r->exists = r->is_in = r->link.tie == TIE_LINKED ||
				       !s->spec.connector->read.open;
		if (r->exists)
			continue;
		q.records[q.n] = r;
		q.names[q.n++] = s->rules.can_change ? r->link.id : r->link.key;
		if (q.n == FIND_RECORDS && search_records(s, &q, e))
			return e->code;
	}
	return q.n ? search_records(s, &q, e) : 0;
}

/* -- set ------------------------------------------------------------------- */
static bool is_key_free(const struct change_table *t, struct bytes key)
{
	for (size_t i = 0; i < t->table->table->n_sides; i++) {
		const struct link_reader *s = &t->sides[i];

		if (s->rules.can_change &&
		    links_of(s)->by_key(s->handle, key).tie != TIE_NONE)
			return false;
	}
	return true;
}

static struct bytes make_row_key(struct link_change *c,
				 const struct change_table *t,
				 const struct change_record *r)
{
	uint64_t seed = (uint64_t)c->w->ports.wall_us(c->w->ports.ctx);

	for (int i = 0; i < KEY_ATTEMPTS; i++) {
		seed = digest64_seed(r->link.id.data, r->link.id.len, seed);
		const struct bytes key = keep_bytes(
			c, links_of(r->side)->make_key(r->side->handle, seed));

		if (is_key_free(t, key) && !claim(c, r, 'g', key))
			return key;
	}
	return (struct bytes){0};
}

/* The record that provides the row: one whose key is fixed, or else the source
 * with the strongest tie to a key. */
static struct change_record *choose_origin(struct link_change *c,
					   const struct change_group *g)
{
	struct change_record *best = NULL;

	for (size_t i = 0; i < g->n; i++) {
		struct change_record *r = &c->records[g->first + i];

		if (!r->side->rules.can_change)
			return r;
		if (!r->side->table.side->is_source &&
		    r->link.tie != TIE_LINKED)
			continue;
		if (!best || r->link.tie < best->link.tie ||
		    (r->link.tie == best->link.tie && r->side < best->side))
			best = r;
	}
	return best;
}

/* Only an operator knows whether such a record follows the row or the record.
 */
static bool check_referrers(struct link_change *c,
			    const struct change_record *r)
{
	const struct connector_links *links = links_of(r->side);
	const char *other =
		links->find_referrer
			? links->find_referrer(r->side->handle, &r->link)
			: NULL;

	if (other)
		link_add_problem(
			c, r->line,
			"%s in %s still refers to an earlier link of this row or record, "
			"and would change its owner; "
			"delete it, or remove its link too",
			link_shown_id(c, r, bytes_of_text(other)),
			r->side->name);
	return !other;
}

/* False: the record cannot get this key. */
static bool plan_record(struct link_change *c, struct change_record *r,
			const struct change_record *origin, struct bytes key)
{
	const struct link_reader *s = r->side;
	const bool is_fixed = !s->rules.can_change || r->link.tie == TIE_LINKED;

	if (is_fixed && bytes_compare(r->link.key, key) == 0)
		return true;
	if (is_fixed) {
		link_add_problem(
			c, r->line,
			"%s=%s already belongs to the row with key %s; %s",
			s->name, id_text(r),
			link_shown_id(c, r,
				      bytes_of_text(link_key_text(
					      r->link.key, &c->w->arena))),
			s->rules.can_change
				? "run synodctl link remove for it first"
				: "change its key in that system");
		return false;
	}
	const struct link_entry holder = links_of(s)->by_key(s->handle, key);

	if (holder.tie == TIE_LINKED) {
		link_add_problem(c, r->line,
				 "%s=%s is already linked to %s=%s; "
				 "run synodctl link remove for it first",
				 origin->side->name, id_text(origin), s->name,
				 link_shown_id(c, r, holder.id));
		return false;
	}
	r->link.key = key;
	if (!links_of(s)->prepare(s->handle, LINK_RESERVE, &r->link).len) {
		link_add_problem(c, r->line,
				 "%s cannot store the row's key; "
				 "check the type of its key field",
				 s->name);
		return false;
	}
	if (!check_referrers(c, r))
		return false;
	const uint32_t by_key = claim(c, r, 'k', key),
		       by_id = claim(c, r, 'i', r->link.id);

	if (by_key && by_key == by_id)
		return true;
	if (by_key || by_id) {
		link_add_problem(
			c, r->line,
			"line %u links one of these records to another; "
			"remove one of the two lines",
			(by_id ? by_id : by_key) - 1);
		return false;
	}
	r->is_named_only = false;
	r->is_awaited = s->table.is_two_way && holder.tie == TIE_REMOVED;
	r->action = link_find_letter(s, key).id ? LINK_RESERVE : LINK_FETCH;
	return true;
}

static void plan_set(struct link_change *c, const struct change_group *g)
{
	struct change_record *first = &c->records[g->first],
			     *end = first + g->n;
	struct change_record *origin = choose_origin(c, g);
	bool has_changes = false;

	for (const struct change_record *r = first; r < end; r++)
		if (!r->exists) {
			link_add_problem(
				c, r->line,
				"%s has no record '%.200s'; "
				"copy the ID from synodctl link report",
				r->side->name, id_text(r));
			return;
		}
	if (!origin || g->n < 2) {
		link_add_problem(
			c, first->line,
			"name a record of a source and a record of another side");
		return;
	}
	const bool is_new = origin->side->rules.can_change &&
			    origin->link.tie != TIE_LINKED;
	const bool is_sent = origin->is_in &&
			     !sync_is_shadow(g->table->table->sync) &&
			     !(is_new && origin->side->rules.is_on_demand);
	const struct bytes key = origin->link.tie >= TIE_REMOVED
					 ? make_row_key(c, g->table, origin)
					 : origin->link.key;

	for (struct change_record *r = first; r < end; r++) {
		if (!plan_record(c, r, origin, key))
			return;
		if (is_new)
			r->action = r == origin ? LINK_ASSIGN : LINK_RESERVE;
		r->is_awaited = is_sent && (is_new || r->is_awaited);
		if (r->side->takes_keys) {
			r->action = LINK_ASSIGN;
			r->is_awaited = r->is_in;
		}
		has_changes |= !r->is_named_only;
	}
	c->w->result.n_unchanged += !has_changes;
}

/* -- remove ---------------------------------------------------------------- */
static void add_removal(struct link_change *c, struct link_reader *s,
			struct link_entry link)
{
	if (c->w->request->is_undo && s->takes_keys) {
		if (!c->w->result.n_failed)
			link_add_problem(
				c, 0,
				"%s does not support --undo; "
				"omit it, and take the old values from the repair journal",
				s->name);
		return;
	}
	struct change_record *r = add_record(c, s, link, 0);

	r->action = c->w->request->is_undo ? LINK_UNDO : LINK_REMOVE;
	r->is_named_only = claim(c, r, 'i', r->link.id) != 0;
}

static bool is_unfinished(const struct link_entry *link)
{
	return link->is_restoring || link->refusal_number;
}

/* A row stays with the side that it came from. So the record that leaves is one
 * that was linked to it, or else the named one. Reservations end on all sides.
 */
static void plan_removal(struct link_change *c, const struct change_group *g)
{
	/* A copy, because the list may move. */
	const struct change_record copy = c->records[g->first], *named = &copy;
	const struct change_table *t = g->table;
	struct link_reader *best = NULL;
	int best_rank = 0;
	bool was_removed = named->link.tie == TIE_REMOVED;

	if (is_unfinished(&named->link)) {
		add_removal(c, named->side, named->link);
		return;
	}
	for (size_t i = 0;
	     named->link.tie < TIE_REMOVED && i < t->table->table->n_sides;
	     i++) {
		struct link_reader *s = &t->sides[i];

		if (!s->rules.can_change)
			continue;
		const struct link_entry link =
			links_of(s)->by_key(s->handle, named->link.key);
		const int rank =
			2 * (link.is_made || link.tie == TIE_RESERVED) +
			(s == named->side);

		if (is_unfinished(&link)) {
			add_removal(c, s, link);
			return;
		}
		was_removed |= link.tie == TIE_REMOVED;
		if (link.tie == TIE_RESERVED)
			add_removal(c, s, link);
		if (!takes_links(s) || link.tie > TIE_RESERVED ||
		    rank < best_rank)
			continue;
		best = s;
		best_rank = rank;
	}
	if (best)
		add_removal(
			c, best,
			links_of(best)->by_key(best->handle, named->link.key));
	else if (was_removed)
		c->w->result.n_unchanged++;
	else
		c->records[g->first].is_unlinked = true;
}

static int plan_remove_all(struct link_change *c, struct err *e)
{
	const struct change_table *t = find_changed(c, c->w->request->table, e);

	if (!t)
		return e->code;
	if (!can_change_table(c, t, 0))
		return 0;
	for (size_t i = 0; i < t->table->table->n_sides; i++) {
		struct link_reader *s = &t->sides[i];
		struct link_entry link;

		while (takes_links(s) && !c->w->readers.is_stopped &&
		       (link = links_of(s)->next(s->handle)).key.len) {
			if (link.is_made || is_unfinished(&link))
				add_removal(c, s, link);
			c->w->n_steps++;
		}
	}
	return 0;
}

/* -- decline --------------------------------------------------------------- */
bool link_can_decline(const struct link_reader *s)
{
	for (size_t i = 0; i < s->table.table->n_fields; i++)
		if (s->rules.is_matched[i])
			return takes_links(s) && !links_of(s)->write;
	return false;
}

/* An imported pair with the status `removed`. An import needs no confirmation,
 * so it never ends a link. */
static void plan_removed_pair(struct link_change *c,
			      const struct change_group *g)
{
	struct change_record *first = &c->records[g->first];
	bool is_open = false;

	for (struct change_record *r = first; r < first + g->n; r++) {
		if (r != first && r->link.tie < TIE_REMOVED &&
		    first->link.tie < TIE_REMOVED &&
		    !bytes_compare(r->link.key, first->link.key))
			link_add_problem(
				c, r->line,
				"%s=%.200s is already linked; run synodctl link remove for it",
				r->side->name, id_text(r));
		r->is_unlinked = r->link.tie == TIE_NONE;
		is_open |= r->is_unlinked;
	}
	c->w->result.n_unchanged += !is_open;
}

static bool names_unlinked(const struct link_change *c,
			   const struct link_reader *s)
{
	for (size_t i = 0; i < c->n_records; i++)
		if (c->records[i].side == s && c->records[i].is_unlinked)
			return true;
	return false;
}

/* Keeps side s from matching the named record. False: that is not possible. */
static bool decline_on(struct link_change *c, struct link_reader *s,
		       const struct change_record *named)
{
	struct link_entry link = {0};

	if (s == named->side)
		link.id = named->link.id;
	else if (named->link.key.len && !s->takes_keys)
		link.key = named->link.key;
	else
		return names_unlinked(c, s);
	if ((s == named->side && named->link.tie != TIE_NONE) ||
	    link_find_letter(s, link.key).id ||
	    !links_of(s)->prepare(s->handle, LINK_DECLINE, &link).len)
		return false;
	struct change_record *r = add_record(c, s, link, named->line);

	r->action = LINK_DECLINE;
	r->is_named_only = named->link.is_declined;
	c->w->result.n_unchanged += r->is_named_only;
	return true;
}

static void plan_decline(struct link_change *c, const struct change_table *t,
			 struct change_record named)
{
	bool has_match = false,
	     is_possible = named.exists || named.link.is_held;

	for (size_t i = 0; is_possible && i < t->table->table->n_sides; i++) {
		if (!link_can_decline(&t->sides[i]))
			continue;
		has_match = true;
		is_possible = decline_on(c, &t->sides[i], &named);
	}
	if (!has_match || !is_possible)
		link_add_problem(
			c, named.line,
			"%s=%.200s is not linked; %ssee synodctl link report",
			named.side->name, id_text(&named),
			has_match && !named.link.key.len
				? "to decline a match, name both records; "
				: "");
}

/* -- the request ----------------------------------------------------------- */
int link_check(struct link_change *c, struct err *e)
{
	const Synod__Admin__LinkRequest *in = c->w->request;
	const bool is_set = is_set_request(c);

	if (in->all && !is_set)
		return plan_remove_all(c, e);
	c->groups = arena_zero(&c->w->arena, in->n_links, sizeof *c->groups);
	for (size_t i = 0; i < in->n_links; i++)
		if (name_records(c, in->links[i], e))
			return e->code;
	for (size_t i = 0; i < c->n_groups && !is_set; i++)
		if (c->groups[i].n > 1)
			plan_removed_pair(c, &c->groups[i]);
		else
			plan_removal(c, &c->groups[i]);
	for (const struct change_table *t = c->tables; t; t = t->next)
		for (size_t i = 0; i < t->table->table->n_sides; i++)
			if (read_named(c, &t->sides[i], e))
				return e->code;
	for (size_t i = 0; i < c->n_groups; i++) {
		const struct change_group *g = &c->groups[i];

		if (is_set)
			plan_set(c, g);
		for (size_t k = g->first; k < g->first + g->n; k++)
			if (c->records[k].is_unlinked)
				plan_decline(c, g->table, c->records[k]);
	}
	return 0;
}
