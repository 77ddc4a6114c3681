/* A register names records by their ids. Where these come to mean other
 * records, rows are written over and strangers' records are deleted. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/http/api.h"

enum { PLACE_BYTES = 4096, MOVE_TEXT_BYTES = 768 };

/* One table, as one of the two definitions has it. */
struct placed {
	const char *url;
	const struct service_table *s;
	const struct api_table *t;
};

static struct placed placed_at(const struct api *api, size_t i)
{
	return (struct placed){api->url ? api->url : "", &api->services[i],
			       &api->tables[i]};
}

/* The first that both describe: one that is added moves nothing. */
static const char *path_in_both(const struct api_table *t,
				const struct api_table *other)
{
	if (t->get.method && other->get.method)
		return t->get.path;
	if (t->changes.request.method && other->changes.request.method)
		return t->changes.request.path;
	return t->update.method && other->update.method ? t->update.path : "";
}

static const char *place_text(const struct placed *p,
			      const struct placed *other, struct arena *arena)
{
	const char *path = path_in_both(p->t, other->t);
	char text[PLACE_BYTES];

	snprintf(text, sizeof text, "%s%.*s", p->url, (int)strcspn(path, "?"),
		 path);
	return arena_strdup(arena, text);
}

static const char *naming_text(const struct placed *p, struct arena *arena)
{
	static const char *const kinds[] = {
		[SERVICE_KEY_ID] = "in the API's ID",
		[SERVICE_KEY_FIELD] = "in a field",
		[SERVICE_KEY_MARK] = "in a hidden marker",
		[SERVICE_KEY_OURS] = "in the ID map",
		[SERVICE_KEY_PARTS] = "made of fields"};
	char text[PLACE_BYTES];

	snprintf(text, sizeof text, "ID at '%s', key %s (%s)",
		 p->t->shape.id ? p->t->shape.id : "id", kinds[p->s->key],
		 value_type_name(p->s->fields[0].type));
	return arena_strdup(arena, text);
}

struct api_move {
	const char *table, *from, *to; /* of the first one; NULL: none */
	size_t n;
	uint64_t digest; /* of all, in any order */
};

static void note_move(struct api_move *m, const char *table, const char *from,
		      const char *to)
{
	if (strcmp(from, to) == 0)
		return;
	m->digest += digest64_seed(to, strlen(to),
				   digest64_seed(from, strlen(from), 0));
	if (m->n++ > 0)
		return;
	m->table = table;
	m->from = from;
	m->to = to;
}

/* Is this segment of a path a version, such as v3, v62.0 or 2026-03? */
static bool is_version(const char *segment, size_t len)
{
	if (len > 1 && segment[0] == 'v')
		return strspn(segment + 1, "0123456789.") == len - 1;
	return len == strlen("2026-03") && segment[4] == '-' &&
	       strspn(segment, "0123456789-") == len;
}

static const char *without_versions(const char *place, struct arena *arena)
{
	char *out = arena_zero(arena, strlen(place) + 1, 1);
	size_t n = 0;

	for (const char *at = place; *at;) {
		const size_t len = 1 + strcspn(at + 1, "/");

		if (*at != '/' || at == place || at[-1] == '/' ||
		    !is_version(at + 1, len - 1)) {
			memcpy(out + n, at, len);
			n += len;
		}
		at += len;
	}
	return out;
}

static struct api_move find_move(const struct api *old, const struct api *now,
				 struct arena *arena)
{
	/* The APIs of the built-in descriptions keep their IDs in a new
	 * version. */
	const bool is_known =
		old->known && now->known && strcmp(old->known, now->known) == 0;
	struct api_move m = {0};

	for (size_t i = 0; i < old->n_tables; i++) {
		size_t at = api_find(now, old->services[i].name);
		if (at == now->n_tables || old->services[i].is_push ||
		    now->services[at].is_push)
			continue;
		const struct placed a = placed_at(old, i),
				    b = placed_at(now, at);
		const char *from = place_text(&a, &b, arena),
			   *to = place_text(&b, &a, arena);

		if (!is_known || strcmp(without_versions(from, arena),
					without_versions(to, arena)) != 0)
			note_move(&m, a.s->name, from, to);
		note_move(&m, a.s->name, naming_text(&a, arena),
			  naming_text(&b, arena));
	}
	return m;
}

/* The word is made of the move, so one that was left in the text does not let
 * the next move through. */
const char *api_refuse_move(const Synod__Definition__Connection *old,
			    const Synod__Definition__Connection *now,
			    struct arena *arena)
{
	struct api was = {0}, is = {0};
	struct err e = {0};
	char word[16], text[MOVE_TEXT_BYTES];

	/* Nothing runs by a text that cannot be read; it has to be mended. */
	if (api_read(old, arena, &was, &e) || api_read(now, arena, &is, &e))
		return NULL;
	const struct api_move m = find_move(&was, &is, arena);
	snprintf(word, sizeof word, "m%08" PRIx32, (uint32_t)m.digest);
	if (!m.table || (is.moved && strstr(is.moved, word)))
		return NULL;
	snprintf(
		text, sizeof text,
		"the IDs in its ID map may now refer to other records. "
		"If the records or keys are different, rename the connection; "
		"if the same records have a new address, add `moved: %s` next to its `type`. "
		"Table %.64s%s: %.200s -> %.200s",
		word, m.table, m.n > 1 ? ", among others" : "", m.from, m.to);
	return arena_strdup(arena, text);
}
