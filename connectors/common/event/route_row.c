/* The events of a change, for a table whose keys or topics are not the default
 * ones. As in Debezium, an update is a delete and an insert exactly if the
 * message key changes, whether or not the primary key does. */
#include "base/advice.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* The old and the new row of a change, as far as they are known. */
struct route_images {
	struct value *before, *after;
	bool has_old; /* the source has sent an old row */
};

/* -- rows ------------------------------------------------------------------ */
static bool is_known(const struct value *v)
{
	return value_is_told(v) &&
	       !(v->state == VALUE_SET && v->type == VALUE_CARGO);
}

/* The first n values, and the columns of the primary key. */
static int make_image(const struct route_work *w, const struct value *values,
		      size_t n, struct bytes key, struct value **out)
{
	const struct envelope_layout *l = w->l;
	struct arena *arena = w->pen->arena;
	struct value *image =
		arena_zero(arena, l->table->table->n_fields, sizeof *image);
	struct value *parts = arena_zero(arena, l->n_keys + 1, sizeof *parts);

	if (values && n)
		memcpy(image, values, n * sizeof *image);
	*out = image;
	if (keyless_is(l->table->table) || !key.len)
		return 0;
	if (change_key_values(key, parts, (uint32_t)l->n_keys) !=
	    (int)l->n_keys)
		return err_set(
			w->e, ERR_DATA,
			"the key does not match the table's key columns" ADVICE_BUG);
	for (size_t i = 0; i < l->n_keys; i++)
		image[l->keys[i].form->field] = parts[l->keys[i].nth];
	return 0;
}

static bool is_delete(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
}

static int make_images(const struct route_work *w, const struct apply_row *row,
		       struct route_images *out)
{
	const size_t n_fields = w->l->table->table->n_fields;
	const struct change *c = &row->change;
	const bool is_gone = is_delete(c);
	const bool has_old_key =
		!is_gone && (c->is_key_changed || c->op == CHANGE_MOVE);
	const struct value *old =
		!is_gone && row->other_half ? row->other_half : row->old;

	out->has_old = old != NULL;
	if (make_image(w, old, n_fields, has_old_key ? c->old_key : c->key,
		       &out->before) ||
	    make_image(w, is_gone ? row->other_half : row->values,
		       is_gone ? n_fields : c->n_values,
		       is_gone ? c->heir : c->key, &out->after))
		return ERR_DATA;
	for (size_t i = 0; i < n_fields; i++) {
		if (!is_known(&out->before[i]))
			out->before[i] = (struct value){.state = VALUE_ABSENT};
		else if (!value_is_told(&out->after[i]) && !w->l->document.body)
			out->after[i] = out->before[i];
		/* The column was added after the change. */
		if (!is_gone && i >= c->n_values &&
		    !value_is_told(&out->after[i]))
			out->after[i].state = VALUE_NULL;
	}
	return 0;
}

int route_put_column(const struct route_work *w, const struct event_form *f,
		     const struct value *row)
{
	const struct value *v = &row[f->field];
	const char *why = NULL;

	if (value_is_told(v))
		why = cell_put(w->pen, f, v);
	else if (v->state == VALUE_UNCHANGED)
		cell_put_unavailable(w->pen, f);
	else
		cell_put_untold(w->pen, f);
	return why ? err_set(w->e, ERR_DATA, "column %.64s: %s", f->name, why)
		   : 0;
}

/* -- keys ------------------------------------------------------------------ */
static bool knows_key(const struct event_route *r, const struct value *row)
{
	for (size_t i = 0; i < r->n_keys; i++)
		if (!value_is_told(&row[r->keys[i]->field]))
			return false;
	return true;
}

/* `more`: members that follow the columns. */
static int make_key(const struct route_work *w, const struct value *row,
		    struct bytes more, struct bytes *out)
{
	const struct event_route *r = &w->l->route;
	struct value_buf *b = w->pen->b;

	*out = (struct bytes){0};
	for (size_t i = 0; i < r->n_keys; i++) {
		put_char(b, i ? ',' : '{');
		put_bytes(b, r->keys[i]->label);
		if (w->l->document.body && w->m->style.format == FORMAT_ROW)
			document_put_plain(b, row[r->keys[i]->field].bytes,
					   w->pen->arena);
		else if (route_put_column(w, r->keys[i], row))
			return ERR_DATA;
	}
	if (r->n_keys == 0)
		return 0;
	put_bytes(b, more);
	put_char(b, '}');
	*out = maker_take(b, w->pen->arena);
	return 0;
}

enum route_key_change { KEY_SAME, KEY_CHANGED, KEY_UNKNOWN };

/* A key_change, or ERR_DATA. */
static int compare_keys(const struct route_work *w,
			const struct route_images *rows)
{
	const struct event_route *r = &w->l->route;
	const struct bytes none = {0};
	struct bytes before, after;

	if (!knows_key(r, rows->before) || !knows_key(r, rows->after))
		return KEY_UNKNOWN;
	/* Nobody can correct the old row, so it must not cost the change. */
	w->pen->is_past = true;
	const int rc = make_key(w, rows->before, none, &before);
	w->pen->is_past = false;
	if (rc || make_key(w, rows->after, none, &after))
		return ERR_DATA;
	return bytes_compare(before, after) == 0 ? KEY_SAME : KEY_CHANGED;
}

/* -- topics ---------------------------------------------------------------- */
static int evaluate(const struct route_work *w, const struct route_step *step,
		    struct route_event *event)
{
	const char op[] = {event->op, 0};
	const struct expression_input in = {event->after ? event->after
							 : event->before,
					    event->before, op, event->topic};
	struct value result = {0};
	struct err why = {0};

	if (event->op == 't')
		return 0;
	const int rc = w->m->setup->target.expressions->run(step->expression,
							    &in, &result, &why);
	if (rc)
		return err_set(
			w->e, rc == ERR_NOTFOUND ? rc : ERR_DATA,
			"could not choose the topic: %.300s; %s", why.text,
			rc == ERR_NOTFOUND
				? "make the source send whole rows (REPLICA IDENTITY FULL), "
				  "or change the expression in routes"
				: "correct the expression in routes");
	if (result.state != VALUE_SET)
		return 0;
	event->topic =
		arena_text(w->pen->arena, result.bytes.data, result.bytes.len);
	return strlen(event->topic) == result.bytes.len
		       ? 0
		       : err_set(w->e, ERR_DATA,
				 "the topic name has a NUL character; "
				 "correct the row, or the expression in routes");
}

/* ERR_NOTFOUND: an expression needs a value that is not known. */
static int apply_steps(const struct route_work *w, struct route_event *event)
{
	const struct event_route *r = &w->l->route;

	for (const struct route_step *s = r->steps; s < r->steps + r->n_steps;
	     s++) {
		int rc = 1;

		if (s->rule->topic)
			rc = pattern_replace(s->match, s->rule->topic,
					     &event->topic, w->pen->arena,
					     w->e);
		else if (s->match)
			rc = pattern_matches(s->match, event->topic, w->e);
		if (rc == 1 && s->expression)
			rc = evaluate(w, s, event);
		else if (rc == 1 && s->n_fields && event->op != 't')
			rc = partition_choose(w, s, event);
		if (rc < 0)
			return rc;
	}
	return 0;
}

int route_apply_steps(const struct route_work *w, struct route_event *event)
{
	return apply_steps(w, event) ? (w->e->code = ERR_DATA) : 0;
}

/* -- events ---------------------------------------------------------------- */
static int add_event(const struct route_work *w, char op,
		     const struct route_images *rows, struct route_events *out)
{
	const struct event_route *r = &w->l->route;
	const bool has_before = op == 'd' || (op == 'u' && rows->has_old);
	struct route_event *event = &out->list[out->n++];

	*event = (struct route_event){
		.op = op,
		.before = has_before ? rows->before : NULL,
		.after = op == 'd' || op == 't' ? NULL : rows->after,
		.topic = w->l->topic};
	if (r->outbox)
		return 0;
	w->pen->is_past = op == 'd' && r->has_own_key;
	const int rc =
		op == 't' ? 0
			  : make_key(w, op == 'd' ? rows->before : rows->after,
				     r->key_members, &event->key);
	w->pen->is_past = false;
	return rc ? rc : route_apply_steps(w, event);
}

/* One of the two events of a key change, which names the other one's key. */
static int add_half(const struct route_work *w, char op,
		    const struct route_images *rows, bool is_paired,
		    struct route_events *out)
{
	const struct event_route *r = &w->l->route;
	const struct value *other = op == 'd' ? rows->after : rows->before;
	struct route_event *event = &out->list[out->n];
	int rc = add_event(w, op, rows, out);

	if (rc || (!is_paired && !knows_key(r, other)))
		return rc;
	w->pen->is_past = true;
	rc = make_key(w, other, (struct bytes){0}, &event->other_header);
	rc = rc ? rc : make_key(w, other, r->key_members, &event->other_key);
	w->pen->is_past = false;
	return rc;
}

static int add_halves(const struct route_work *w,
		      const struct route_images *rows, struct route_events *out)
{
	const int rc = add_half(w, 'd', rows, true, out);

	return rc ? rc : add_half(w, 'c', rows, true, out);
}

/* With moves: delete, a row that gets another topic leaves its old one. */
static int add_update(const struct route_work *w,
		      const struct route_images *rows, struct route_events *out)
{
	const int rc = add_event(w, 'u', rows, out);

	if (rc || !w->l->route.splits_moves || w->l->route.outbox)
		return rc;
	struct route_event came = out->list[0];
	struct route_event left = {.op = 'u',
				   .before = rows->before,
				   .after = rows->before,
				   .key = came.key,
				   .topic = w->l->topic};
	if (route_apply_steps(w, &left))
		return ERR_DATA;
	if (strcmp(left.topic, came.topic) == 0)
		return 0;
	left.op = 'd';
	left.after = came.before = NULL;
	came.op = 'c';
	*out = (struct route_events){{left, came}, 2};
	return 0;
}

/* A change of the primary key is two rows, or one if it is replayed. */
static int add_key_change(const struct route_work *w,
			  const struct apply_row *row,
			  const struct route_images *rows,
			  struct route_events *out)
{
	const bool is_whole = row->change.op == CHANGE_MOVE;
	const bool is_paired = is_whole || row->other_half;
	const bool is_first = is_delete(&row->change);
	const int change = is_paired && w->l->route.has_own_key
				   ? compare_keys(w, rows)
				   : KEY_CHANGED;

	if (change < 0)
		return change;
	if (change == KEY_SAME)
		return is_first ? 0 : add_update(w, rows, out);
	return is_whole ? add_halves(w, rows, out)
			: add_half(w, is_first ? 'd' : 'c', rows, is_paired,
				   out);
}

static int add_write(const struct route_work *w, const struct apply_row *row,
		     const struct route_images *rows, struct route_events *out)
{
	if (row->change.is_key_changed)
		return add_key_change(w, row, rows, out);
	if (row->change.is_insert)
		return add_event(w, 'c', rows, out);
	const int change =
		w->l->route.has_own_key ? compare_keys(w, rows) : KEY_SAME;
	if (change < 0)
		return change;
	return change == KEY_CHANGED ? add_halves(w, rows, out)
				     : add_update(w, rows, out);
}

int route_change(const struct route_work *w, const struct apply_row *row,
		 struct route_events *out)
{
	const struct change *c = &row->change;
	struct route_images rows = {0};

	out->n = 0;
	if (w->l->route.problem)
		return err_set(w->e, ERR_DATA, "%s", w->l->route.problem);
	if (c->op == CHANGE_TRUNCATE)
		return add_event(w, 't', &rows, out);
	if (make_images(w, row, &rows))
		return ERR_DATA;
	switch (c->op) {
	case CHANGE_READ:
		return add_event(w, 'r', &rows, out);
	case CHANGE_PUT:
	case CHANGE_PATCH:
		return add_write(w, row, &rows, out);
	case CHANGE_DELETE:
	case CHANGE_ABSENT:
		return c->heir.len ? add_key_change(w, row, &rows, out)
				   : add_event(w, 'd', &rows, out);
	case CHANGE_MOVE:
		return add_key_change(w, row, &rows, out);
	default:
		return err_set(
			w->e, ERR_DATA,
			"a change of type %s cannot be emitted as an event" ADVICE_BUG,
			change_op_name(c->op));
	}
}
