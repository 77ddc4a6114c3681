/* Child tables as the translator lists and reads them. One page holds the
 * children of one parent.
 *
 * The first listing visits every parent that is in the sync (PREFIX_ADMITTED).
 * Later ones visit the parents that have changed (PREFIX_CHANGED), so an idle
 * table costs no request. A table with a listing of its own uses that instead
 * of the first pass, and after each later one. */
#include "connectors/common/adapter/translator.h"

/* No cursor of a service begins with this byte. */
enum { CURSOR_MAGIC = 0xff };

enum phase { PHASE_ALL, PHASE_CHANGED, PHASE_OWN };

struct child_cursor {
	enum phase phase;
	struct bytes parent; /* of the previous page */
	struct bytes mark;   /* its PREFIX_CHANGED entry, when it was listed */
	struct bytes own;    /* the service's cursor */
};

static struct child_cursor read_cursor(const struct service_table *t,
				       struct bytes text)
{
	struct value_reader in = value_reader(text);
	struct child_cursor c = {
		.phase = t->has_child_ids ? PHASE_ALL : PHASE_OWN, .own = text};

	if (text.len < 2 || text.data[0] != CURSOR_MAGIC)
		return c;
	in.at++;
	c.phase = (enum phase)value_read_varint(&in);
	c.parent = value_read_bytes(&in);
	c.mark = value_read_bytes(&in);
	c.own = value_read_bytes(&in);
	return c;
}

static struct bytes write_cursor(const struct child_cursor *c,
				 struct arena *arena)
{
	struct value_buf buf = {0};

	value_buf_put(&buf, &(uint8_t){CURSOR_MAGIC}, 1);
	value_buf_varint(&buf, c->phase);
	value_buf_bytes(&buf, c->parent);
	value_buf_bytes(&buf, c->mark);
	value_buf_bytes(&buf, c->own);
	return value_buf_end(&buf, arena);
}

int translator_adopt(const struct translator *t,
		     const struct service_call *call, struct service_record *r,
		     struct err *e)
{
	const struct service_table *of = &t->service->tables[call->table];

	if (r->values)
		r->values[of->parent_field] =
			(struct value){.state = VALUE_SET,
				       .type = VALUE_TEXT,
				       .bytes = call->parent};
	if (!of->has_child_ids)
		return 0;
	if (!r->id.len || memchr(r->id.data, '/', r->id.len) ||
	    call->parent.len + r->id.len >= SERVICE_ID_MAX)
		return err_set_about(
			e, ERR_DATA, of->name, NULL,
			"a record of table %s has an ID that is empty, contains '/' or, "
			"with its parent's, is longer than %d bytes; "
			"set the table's `id` to the path of another unique field",
			of->name, SERVICE_ID_MAX);
	r->id = adapter_child_id_join((struct child_id){call->parent, r->id},
				      call->arena);
	return 0;
}

/* Lists the children of call->parent. The result is as for service.list. */
static int read_children(struct translator *t, const struct service_call *call,
			 struct service_page *out, struct err *e)
{
	int rc = t->service->list_children(t->service->ctx, call, out, e);

	for (size_t i = 0; rc > 0 && i < out->n; i++)
		if (translator_adopt(t, call, &out->records[i], e))
			rc = ERR_DATA;
	return rc;
}

/* Appends the mapped children that the page lacks, so that they are read by ID
 * and found to be deleted. */
static void add_unlisted(struct translator *t, const struct service_call *call,
			 struct service_page *page)
{
	const struct id_map children =
		translator_id_map(t, call->table, call->arena);
	struct state_key at = state_key(
		PREFIX_ID, children.number,
		adapter_child_id_join((struct child_id){.parent = call->parent},
				      call->arena));
	const size_t n_head = at.len;
	struct map *listed = map_new();
	struct value_buf more = {0};
	struct bytes unused;

	for (size_t i = 0; i < page->n; i++)
		map_put(listed, page->records[i].id, (struct bytes){0});
	while (state_view_next(t->view, &at, n_head, call->arena, &unused)) {
		const struct bytes id = state_key_rest(&at);

		if (map_get(listed, id, &unused))
			continue;
		const struct service_record r = {
			.state = RECORD_NAMED,
			.id = {arena_copy(call->arena, id.data, id.len),
			       id.len}};

		value_buf_put(&more, &r, sizeof r);
	}
	const size_t n_more = more.len / sizeof *page->records;

	page->records = arena_widen(call->arena, page->records, page->n, n_more,
				    sizeof *page->records);
	if (n_more)
		memcpy(page->records + page->n, more.data, more.len);
	page->n += n_more;
	value_buf_free(&more);
	map_free(listed);
}

/* The previous page has been processed, so its parent needs no further listing,
 * unless it has changed again or a new child may still appear. */
static void clear_mark(struct translator *t, const struct service_call *call,
		       const struct child_cursor *c)
{
	const struct state_key name =
		state_key(PREFIX_CHANGED,
			  translator_id_map(t, call->table, call->arena).number,
			  c->parent);
	struct bytes mark;

	if (!t->view->edits || !c->mark.len ||
	    (t->has_open_create[call->table] &&
	     c->mark.data[c->mark.len - 1] == TRANSLATOR_CREATING))
		return;
	if (state_view_get(t->view, &name, call->arena, &mark) &&
	    bytes_compare(mark, c->mark) == 0)
		state_view_delete(t->view, &name);
}

/*
 * Moves the cursor to the next parent. Returns false at the end of the phase.
 */
static bool next_parent(struct translator *t, const struct service_call *call,
			struct child_cursor *c)
{
	struct state_key at = state_key(
		c->phase == PHASE_ALL ? PREFIX_ADMITTED : PREFIX_CHANGED,
		translator_id_map(t, call->table, call->arena).number,
		c->parent);
	struct bytes value;

	c->parent = c->mark = (struct bytes){0};
	if (!state_view_next(t->view, &at, STATE_KEY_HEAD, call->arena, &value))
		return false;
	c->parent = state_key_rest(&at);
	c->parent.data = arena_copy(call->arena, c->parent.data, c->parent.len);
	if (c->phase == PHASE_CHANGED)
		c->mark = value;
	return true;
}

int translator_list_children(struct translator *t,
			     const struct service_call *call,
			     struct bytes cursor, struct service_page *out,
			     struct err *e)
{
	const struct service *s = t->service;
	const struct service_table *of = &s->tables[call->table];
	struct child_cursor c = read_cursor(of, cursor);
	struct service_call one = *call;
	struct service_page page = {.is_last = true};
	int rc = 1;

	clear_mark(t, call, &c);
	if (c.phase != PHASE_OWN && next_parent(t, call, &c)) {
		one.parent = c.parent;
		rc = read_children(t, &one, &page, e);
		page.is_last = false;
		if (rc > 0 && of->has_child_ids)
			add_unlisted(t, &one, &page);
	} else if (!of->has_child_ids) {
		rc = s->list(s->ctx, call, c.own, &page, e);
		c.own = page.cursor;
		c.phase = PHASE_OWN;
	}
	if (rc <= 0)
		return rc;
	if (page.is_last)
		c.phase = PHASE_CHANGED;
	page.cursor = write_cursor(&c, call->arena);
	*out = page;
	return 1;
}

/* -- reading by ID --------------------------------------------------------- */
/* Fills the asked records from a listing of their parent's children. */
static int get_from_list(struct translator *t, const struct service_call *call,
			 struct service_page *asked, struct err *e)
{
	struct service_page page = {0};
	const int rc =
		t->service->list_children(t->service->ctx, call, &page, e);

	for (size_t i = 0; rc > 0 && i < asked->n; i++) {
		struct service_record *r = &asked->records[i];

		r->state = page.is_gone ? RECORD_MISSING : RECORD_DELETED;
		for (size_t k = 0; k < page.n; k++)
			if (!bytes_compare(page.records[k].id, r->id))
				*r = page.records[k];
	}
	return rc < 0 ? rc : 0;
}

/* Reads records[0], and all others that have the same parent. */
static int get_siblings(struct translator *t, const struct service_call *call,
			struct service_record *records, size_t n, struct err *e)
{
	const struct service *s = t->service;
	struct service_page asked = {
		.records = arena_zero(call->arena, n, sizeof *records)};
	size_t *places = arena_zero(call->arena, n, sizeof *places);
	struct service_call one = *call;

	one.parent = adapter_child_id_split(records[0].id).parent;
	for (size_t i = 0; i < n; i++) {
		const struct child_id id =
			adapter_child_id_split(records[i].id);

		if (records[i].state != RECORD_UNASKED ||
		    bytes_compare(id.parent, one.parent) != 0)
			continue;
		places[asked.n] = i;
		asked.records[asked.n++].id = id.own;
	}
	const int rc =
		s->tables[call->table].gets_from_list
			? get_from_list(t, &one, &asked, e)
			: s->get(s->ctx, &one, asked.records, asked.n, e);

	for (size_t i = 0; i < asked.n; i++) {
		struct service_record *r = &asked.records[i];

		(void)translator_adopt(t, &one, r, NULL);
		r->id = records[places[i]].id;
		r->n_returned = 0;
		records[places[i]] = *r;
	}
	return rc;
}

int translator_get_children(struct translator *t,
			    const struct service_call *call,
			    struct service_record *records, size_t n,
			    struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		if (!adapter_child_id_split(records[i].id).own.len)
			records[i].state = RECORD_NAMED;
		if (records[i].state != RECORD_UNASKED)
			continue;
		const int rc = get_siblings(t, call, records + i, n - i, e);

		if (rc || records[i].state == RECORD_UNASKED)
			return rc;
	}
	return 0;
}
