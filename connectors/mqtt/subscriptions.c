#include "connectors/mqtt/subscriptions.h"

#include "base/digest.h"
#include "connectors/common/ingest/topic.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"

enum { ARENA_BYTES = 4096 };

/* From 1 to the highest subscription identifier. */
static uint32_t digest_of(const char *text)
{
	return (uint32_t)(digest64_seed(text, strlen(text), 0) %
			  PACKET_BYTES_MAX) +
	       1;
}

static uint32_t load_of(const struct connector_table *t)
{
	return resend_count_reloads(resend_stamp(t->side));
}

static bool read_former(struct subscriptions *s, struct value_reader *in)
{
	const uint64_t n = value_read_varint(in);

	if (in->is_bad || n > (uint64_t)(in->end - in->at))
		return false;
	s->former = arena_zero(&s->arena, n + 1, sizeof *s->former);
	while (s->n_former < n) {
		const struct bytes text = value_read_bytes(in);

		if (in->is_bad)
			return false;
		s->former[s->n_former++] =
			arena_text(&s->arena, text.data, text.len);
	}
	return true;
}

static bool was_subscribed(const struct subscriptions *s, const char *filter)
{
	for (size_t i = 0; i < s->n_former; i++)
		if (strcmp(s->former[i], filter) == 0)
			return true;
	return false;
}

static void read_loaded(struct subscriptions *s, struct value_reader *in)
{
	const uint64_t id = value_read_varint(in);
	const uint64_t load = value_read_varint(in);
	const uint64_t name = value_read_varint(in);

	for (size_t i = 0; i < s->setup->n_tables; i++) {
		const struct connector_table *t = &s->setup->tables[i];
		struct subscription *own = &s->list[i];

		if (t->table->id != id || load_of(t) != load ||
		    digest_of(t->side->table) != name)
			continue;
		own->is_widened = !was_subscribed(s, own->filter);
		own->needs_load &= own->is_widened;
	}
}

bool subscriptions_init(struct subscriptions *s,
			const struct capture_setup *setup,
			const char *const *filters, struct bytes stored,
			bool has_session)
{
	const size_t n = setup->n_tables;

	*s = (struct subscriptions){.setup = setup};
	arena_init(&s->arena, ARENA_BYTES);
	s->list = arena_zero(&s->arena, n + 1, sizeof *s->list);
	s->takers = arena_zero(&s->arena, n + 1, sizeof *s->takers);
	for (size_t i = 0; i < n; i++) {
		size_t first = 0;

		while (strcmp(filters[first], filters[i]) != 0)
			first++;
		s->list[i] = (struct subscription){
			.filter = filters[i],
			.id = digest_of(filters[i]),
			.is_first = first == i,
			.needs_load = setup->tables[i].wants_load};
	}
	if (!stored.len || !has_session)
		return true;
	struct value_reader in = value_reader(stored);

	if (!read_former(s, &in))
		return false;
	while (in.at != in.end && !in.is_bad)
		read_loaded(s, &in);
	s->has_stale = true;
	return !in.is_bad;
}

void subscriptions_clear(struct subscriptions *s)
{
	if (s->setup)
		arena_free(&s->arena);
	*s = (struct subscriptions){0};
}

bool subscriptions_is_stale(const struct subscriptions *s, size_t former)
{
	for (size_t i = 0; i < s->setup->n_tables; i++)
		if (strcmp(s->list[i].filter, s->former[former]) == 0)
			return false;
	return s->has_stale;
}

static void put_filter(struct value_buf *out, const char *filter)
{
	value_buf_varint(out, strlen(filter));
	value_buf_put(out, filter, strlen(filter));
}

void subscriptions_write(const struct subscriptions *s, struct value_buf *out)
{
	const size_t n_former = s->has_stale ? s->n_former : 0;
	uint64_t n = 0;

	for (size_t i = 0; i < s->setup->n_tables; i++)
		n += s->list[i].is_first;
	for (size_t i = 0; i < n_former; i++)
		n += subscriptions_is_stale(s, i);
	value_buf_varint(out, n);
	for (size_t i = 0; i < s->setup->n_tables; i++)
		if (s->list[i].is_first)
			put_filter(out, s->list[i].filter);
	for (size_t i = 0; i < n_former; i++)
		if (subscriptions_is_stale(s, i))
			put_filter(out, s->former[i]);
	for (size_t i = 0; i < s->setup->n_tables; i++) {
		const struct connector_table *t = &s->setup->tables[i];

		if (s->list[i].needs_load)
			continue;
		value_buf_varint(out, t->table->id);
		value_buf_varint(out, load_of(t));
		value_buf_varint(out, digest_of(t->side->table));
	}
}

const char *subscriptions_unshared(const char *filter)
{
	static const char head[] = "$share/";
	const char *rest = strncmp(filter, head, sizeof head - 1) == 0
				   ? strchr(filter + sizeof head - 1, '/')
				   : NULL;

	return rest ? rest + 1 : filter;
}

static bool was_covered(const struct subscriptions *s, const char *topic)
{
	for (size_t i = 0; i < s->n_former; i++)
		if (topic_matches(
			    &(struct topic){
				    subscriptions_unshared(s->former[i]), '/'},
			    topic))
			return true;
	return false;
}

static bool has_id(const struct packet *p, uint32_t id)
{
	for (size_t i = 0; i < p->n_subscriptions; i++)
		if (p->subscriptions[i] == id)
			return true;
	return false;
}

const bool *subscriptions_takers(struct subscriptions *s,
				 const struct packet *p, const char *topic,
				 bool is_load)
{
	const size_t n = s->setup->n_tables;
	bool is_known = false;

	for (size_t i = 0; i < n; i++) {
		s->takers[i] = has_id(p, s->list[i].id);
		is_known |= s->takers[i];
	}
	/* What was queued under a former subscription is for all. */
	for (size_t i = 0; i < n; i++) {
		const struct subscription *own = &s->list[i];

		s->takers[i] |= !is_known;
		if (is_load && s->takers[i])
			s->takers[i] =
				own->needs_load &&
				!(own->is_widened && was_covered(s, topic));
	}
	return s->takers;
}
