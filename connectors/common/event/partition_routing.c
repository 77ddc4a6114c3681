/* Chooses a partition as Debezium's PartitionRouting does: from the sum of
 * Java's hashCode() of some values. */
#include "connectors/common/event/maker.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"

/* Java hashes the values of other types by their address or their binary form.
 */
static bool can_hash(const struct event_form *f)
{
	const char *type = f->schema_type;

	if (f->is_array ||
	    (f->schema_name && strstr(f->schema_name, "kafka.connect")))
		return false;
	return strcmp(type, "string") == 0 || strcmp(type, "boolean") == 0 ||
	       strncmp(type, "int", strlen("int")) == 0;
}

static int read_field(const struct envelope_layout *l, const char *name,
		      struct route_field *out, struct err *e)
{
	static const char *const images[ROUTE_IMAGE__N] = {"change.", "before.",
							   "after."};
	const struct fact *fact = fact_find(name);

	*out = (struct route_field){.form = route_column(l, name)};
	for (int i = 0; !out->form && i < ROUTE_IMAGE__N; i++) {
		const size_t len = strlen(images[i]);

		if (strncmp(name, images[i], len) == 0)
			*out = (struct route_field){route_column(l, name + len),
						    (enum route_image)i,
						    FACT_NULL};
	}
	if (out->form && !can_hash(out->form))
		return err_set(
			e, ERR_SCHEMA,
			"partition_by cannot use column '%.64s'; "
			"choose one that is emitted as a string, an integer or a boolean",
			out->form->name);
	if (!out->form && (!fact || fact->way > FACT_OP))
		return route_lacks_column(name, e);
	if (!out->form && fact_is_of(fact, &l->origin))
		out->fact = fact->way;
	return 0;
}

int partition_init(struct route_step *step, const struct envelope_layout *l,
		   struct arena *arena, struct err *e)
{
	struct style_item items[STYLE_ITEMS_MAX];
	const int n =
		style_items(step->rule->partition_by, ',', arena, items, e);

	if (n <= 0)
		return n ? n : route_lacks_column(step->rule->partition_by, e);
	step->fields = arena_zero(arena, (size_t)n, sizeof *step->fields);
	for (int i = 0; i < n; i++) {
		struct route_field *f = &step->fields[step->n_fields++];

		if (read_field(l, items[i].front, f, e))
			return ERR_SCHEMA;
		if (f->form && f->image != ROUTE_AFTER)
			l->route.is_read[f->form->field] = true;
	}
	return 0;
}

/* Over the UTF-16 code units of valid UTF-8. */
static uint32_t hash_string(struct bytes text)
{
	uint32_t hash = 0;

	for (size_t i = 0; i < text.len;) {
		uint32_t c = text.data[i++];
		unsigned n_more = c < 0x80   ? 0
				  : c < 0xe0 ? 1
				  : c < 0xf0 ? 2
					     : 3;

		c &= n_more ? 0x3fu >> n_more : 0x7fu;
		for (; n_more && i < text.len; n_more--)
			c = c << 6 | (text.data[i++] & 0x3fu);
		if (c > 0xffff) {
			hash = 31 * hash + 0xd800 + ((c - 0x10000) >> 10);
			c = 0xdc00 + (c & 0x3ff);
		}
		hash = 31 * hash + c;
	}
	return hash;
}

static uint32_t hash_json(const struct route_work *w, struct bytes json,
			  bool is_long)
{
	int64_t n = 0;

	if (json.data[0] == '"') {
		json_unquote(json, w->pen->b);
		return hash_string(maker_take(w->pen->b, w->pen->arena));
	}
	if (json.data[0] == 't' || json.data[0] == 'f')
		return json.data[0] == 't' ? 1231 : 1237;
	(void)text_read_i64(json, &n);
	return (uint32_t)((uint64_t)n ^ (is_long ? (uint64_t)n >> 32 : 0));
}

static int put_field(const struct route_work *w, const struct route_field *f,
		     const struct route_event *event)
{
	const bool is_past = f->image == ROUTE_BEFORE ||
			     (f->image == ROUTE_CHANGE && !event->after);
	const struct value *row = is_past ? event->before : event->after;

	if (f->form && row)
		return route_put_column(w, f->form, row);
	fact_put(w->pen->b, f->fact,
		 &(struct fact_source){.style = &w->m->style,
				       .origin = &w->l->origin,
				       .op = event->op});
	return 0;
}

int partition_choose(const struct route_work *w, const struct route_step *step,
		     struct route_event *event)
{
	bool has_value = false;
	uint32_t sum = 0;

	for (size_t i = 0; i < step->n_fields; i++) {
		const struct event_form *form = step->fields[i].form;

		if (put_field(w, &step->fields[i], event))
			return ERR_DATA;
		const struct bytes json = maker_take(w->pen->b, w->pen->arena);
		if (json.data[0] == 'n')
			continue;
		has_value = true;
		sum += hash_json(w, json,
				 form && strcmp(form->schema_type, "int64") ==
						 0);
	}
	if (!has_value)
		return 0;
	event->has_partition = true;
	event->partition = (int64_t)((sum & INT32_MAX) % INT32_MAX) %
			   step->rule->n_partitions;
	return 0;
}
