/* A record of an API that is only a source is linked by giving it the key of
 * the target's row. An undecided record has no key, and so cannot be a dead
 * letter: it is left uncaptured, and the task shows a warning. */
#include "connectors/common/adapter/link.h"
#include "proto/definition.pb-c.h"

static struct link_row describe_record(struct adapter *c,
				       const struct resource *s,
				       const struct service_record *r)
{
	const struct adapter_source *to = s->sources;
	const Synod__Definition__Table *t = to->table->table;
	bool *is_matched =
		arena_zero(&c->turn, t->n_fields, sizeof *is_matched);

	(void)adapter_link_mark_columns(to, is_matched);
	return (struct link_row){
		.table_id = t->id,
		.values = r ? adapter_emit_row(to,
					       &(struct emission){.record = r},
					       &c->turn)
			    : NULL,
		.is_matched = is_matched,
		.n = t->n_fields,
		.is_loaded = !s->is_surveyed};
}

bool adapter_link_mark_columns(const struct adapter_source *to,
			       bool *is_matched)
{
	size_t n_unmapped = 0;

	for (size_t at = 1; at < to->of->n_fields; at++) {
		bool is_mapped = false;

		if (!to->of->fields[at].is_matched)
			continue;
		for (size_t i = 1; i < to->table->table->n_fields; i++)
			if (to->fields[i] == at)
				is_matched[i] = is_mapped = true;
		n_unmapped += !is_mapped;
	}
	if (n_unmapped)
		memset(is_matched, 0,
		       to->table->table->n_fields * sizeof *is_matched);
	return !n_unmapped && adapter_field_has_match(to->of);
}

bool adapter_link_source_applies(struct adapter *c, const struct resource *s)
{
	const struct link_duplicates *port = c->setup.target.duplicates;
	const struct service_table *t = s->table;

	if (!port || !s->sources || !t->can_get || !t->can_list ||
	    t->key == SERVICE_KEY_ID || t->key == SERVICE_KEY_PARTS)
		return false;
	const Synod__Definition__Table *table = s->sources->table->table;

	return adapter_link_mark_columns(
		       s->sources,
		       arena_zero(&c->turn, table->n_fields, sizeof(bool))) &&
	       port->has_target(port->ctx, table->id);
}

/* Calls link_duplicates.find_row, and reports any error. */
static int ask_for_row(struct adapter *c, struct resource *s,
		       const struct service_record *r, struct bytes *row_key)
{
	const struct link_duplicates *port = c->setup.target.duplicates;
	const struct link_row row = describe_record(c, s, r);
	struct err e = {0};
	uint64_t next_number = 0;

	if (!adapter_may_read(c, s))
		return ERR_BUSY;
	const int rc =
		port->find_row(port->ctx, &row, row_key, &next_number, &e);

	if (next_number > s->n_numbers) {
		s->n_numbers = next_number;
		s->is_dirty = true;
	}
	if (rc < 0)
		adapter_problem_take(c, &s->problems[CALL_PROBLEM_READS], rc,
				     &e);
	if (rc == LINK_UNCHECKED && !s->has_skipped_match)
		adapter_event(
			c, "match_skipped", s, (struct bytes){0},
			"this node cannot read the target, so `match` is not applied; "
			"check the target for duplicates");
	s->has_skipped_match |= rc == LINK_UNCHECKED;
	return rc;
}

bool adapter_link_source_is_ready(struct adapter *c, struct resource *s)
{
	struct bytes none;

	return !s->takes_keys || s->is_surveyed ||
	       ask_for_row(c, s, NULL, &none) >= 0;
}

/* A record outside `where` gets no row yet, because its next edit would delete
 * that row. */
enum link_state adapter_link_source_match(struct adapter *c,
					  const struct observation *seen,
					  struct bytes *key)
{
	struct resource *s = seen->resource;
	const struct service_record *r = seen->record;
	enum link_state state =
		link_note_get(&s->entries, PREFIX_LINK_ID, r->id).state;
	const bool is_in = adapter_emit_takes_part(c, s, *key, r);
	struct bytes row_key = {0};
	struct id_map_entry other;

	if (state == LINK_ASSIGNED && key->len)
		return is_in ? LINK_MADE : state;
	if (key->len || state == LINK_DECLINED ||
	    (!state && s->is_surveyed && !s->table->is_on_demand))
		return LINK_NONE;
	if (state == LINK_HELD || (state == LINK_DEFERRED && !is_in))
		return state;
	const int answer = ask_for_row(c, s, r, &row_key);

	if (answer >= 0 && answer != LINK_DUPLICATE && !row_key.len)
		return LINK_NONE;
	if (answer == LINK_UNIQUE)
		*key = adapter_key_from_row(s->table, s->sources->fields,
					    row_key, &c->turn);
	if (is_in && key->len && !adapter_inactive_is_record(s->table, r) &&
	    !id_map_get(&s->entries, *key, &other) &&
	    !adapter_link_is_open(c, s, *key)) {
		key->data = arena_copy(&c->turn, key->data, key->len);
		return LINK_MADE;
	}
	if (answer < 0)
		adapter_due_add(c, s, r->id);
	state = answer < 0 || !is_in ? LINK_DEFERRED : LINK_HELD;
	link_note_put(&s->entries, PREFIX_LINK_ID, r->id,
		      (struct link_note){.state = state});
	s->has_hold_news |= state == LINK_HELD;
	return state;
}

static void warn_of_held(struct adapter *c, struct resource *s)
{
	struct state_key at =
		state_key(PREFIX_LINK_ID, s->entries.number, (struct bytes){0});
	struct call_problem *t = &s->problems[CALL_PROBLEM_LINKS];
	struct bytes note;

	t->err.code = 0;
	t->hint =
		"see synodctl link report; "
		"synodctl link set chooses the record's row, and link remove gives it a new one";
	while (!t->err.code && state_view_next(&c->view, &at, STATE_KEY_HEAD,
					       &c->turn, &note)) {
		const struct bytes id = state_key_rest(&at);

		if (note.data[0] == LINK_HELD)
			err_set_about(
				&t->err, ERR_CHANGED, s->table->name, NULL,
				"table %s: records whose match needs a decision are not replicated; "
				"the first is %.*s",
				s->table->name, (int)id.len,
				(const char *)id.data);
	}
}

void adapter_link_source_warn(struct adapter *c)
{
	for (struct resource *s = c->resources;
	     s < c->resources + c->n_resources; s++) {
		if (s->takes_keys && s->has_hold_news)
			warn_of_held(c, s);
		s->has_hold_news = false;
	}
}
