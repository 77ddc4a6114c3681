#include "connectors/common/adapter/link_state.h"

#include "base/check.h"

struct link_note link_note_get(const struct id_map *r, int prefix,
			       struct bytes name)
{
	const struct state_key at = state_key(prefix, r->number, name);
	struct bytes value;

	if (!state_view_get(r->view, &at, r->arena, &value))
		return (struct link_note){0};
	return (struct link_note){(enum link_state)value.data[0],
				  {value.data + 1, value.len - 1}};
}

void link_note_put(const struct id_map *r, int prefix, struct bytes name,
		   struct link_note note)
{
	const struct state_key at = state_key(prefix, r->number, name);
	const struct link_note was = link_note_get(r, prefix, name);
	struct value_buf buf = {0};

	if (was.state == note.state && !bytes_compare(was.data, note.data))
		return;
	if (note.state == LINK_NONE) {
		state_view_delete(r->view, &at);
		return;
	}
	value_buf_varint(&buf, note.state);
	value_buf_put(&buf, note.data.data, note.data.len);
	state_view_put(r->view, &at, value_buf_view(&buf));
	value_buf_free(&buf);
}

/*
 * The note holds the place, and for each field the digest of its name, is_kept
 * and the two values.
 */
struct link_note link_originals_write(const struct id_map *r,
				      const struct link_originals *o)
{
	struct value_buf buf = {0};

	adapter_place_write(&buf, &o->place);
	for (size_t i = 0; i < o->n; i++) {
		const struct link_original *x = &o->list[i];

		value_buf_varint(
			&buf, state_key_table(r->table->fields[x->field].name));
		value_buf_varint(&buf, x->is_kept);
		value_write(&buf, &x->row);
		value_write(&buf, &x->record);
	}
	return (struct link_note){LINK_MADE, value_buf_end(&buf, r->arena)};
}

struct link_originals link_originals_read(const struct id_map *r,
					  struct link_note note)
{
	const struct service_table *t = r->table;
	struct link_originals o = {0};

	if (note.state != LINK_MADE)
		return o;
	struct value_reader in = value_reader(note.data);

	o.place = adapter_place_read(&in);
	o.list = arena_zero(r->arena, t->n_fields, sizeof *o.list);
	while (in.at < in.end && o.n < t->n_fields) {
		const uint64_t name = value_read_varint(&in);
		struct link_original x = {.is_kept =
						  value_read_varint(&in) != 0};

		CHECK(value_read(&in, &x.row) && value_read(&in, &x.record));
		while (x.field < t->n_fields &&
		       state_key_table(t->fields[x.field].name) != name)
			x.field++;
		if (x.field < t->n_fields)
			o.list[o.n++] = x;
	}
	return o;
}

struct link_refusal link_refusal_get(const struct id_map *r, struct bytes id)
{
	const struct link_note note = link_note_get(r, PREFIX_REFUSED, id);

	if (note.state == LINK_NONE)
		return (struct link_refusal){0};
	struct value_reader in = value_reader(note.data);
	const uint64_t batch = value_read_varint(&in);
	const struct bytes why = value_read_bytes(&in);

	return (struct link_refusal){batch,
				     arena_text(r->arena, why.data, why.len),
				     {note.state, value_read_bytes(&in)}};
}

void link_refusal_put(const struct id_map *r, struct bytes id,
		      const struct link_refusal *refusal)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, refusal->batch);
	value_buf_bytes(&buf, bytes_of_text(refusal->why));
	value_buf_bytes(&buf, refusal->originals.data);
	link_note_put(r, PREFIX_REFUSED, id,
		      (struct link_note){refusal->originals.state,
					 value_buf_end(&buf, r->arena)});
}

void link_request_write(struct value_buf *buf, const struct link_request *r)
{
	value_buf_varint(buf, r->action);
	value_buf_bytes(buf, r->key);
	value_buf_bytes(buf, r->id);
}

bool link_request_read(struct bytes content, struct link_request *out)
{
	struct value_reader in = value_reader(content);
	const uint64_t action = value_read_varint(&in);

	out->action = (enum link_action)action;
	out->key = value_read_bytes(&in);
	out->id = value_read_bytes(&in);
	return !in.is_bad && action <= LINK_UNDO &&
	       (out->key.len || action == LINK_DECLINE) &&
	       out->key.len <= SERVICE_ID_MAX &&
	       out->id.len <= SERVICE_ID_MAX &&
	       (out->id.len || action >= LINK_DECLINE);
}
