/* Makes the relative paths in a definition file absolute, so that the nodes
 * read them as the operator meant them. The rest of the text is preserved. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/parse/internal.h"

/* A file that is being copied, with some values replaced along the way. */
struct rewrite {
	struct bytes from;
	size_t at;
	struct config_place place; /* of at */
	char *out;
	size_t len;
};

/* Decodes one code point of valid UTF-8, and stores its length in *n. */
static uint32_t decode_point(const char *text, size_t *n)
{
	const unsigned char *c = (const unsigned char *)text;
	size_t len = *c < 0x80 ? 1 : *c < 0xe0 ? 2 : *c < 0xf0 ? 3 : 4;
	uint32_t point = len == 1 ? *c : *c & (0xffu >> (len + 1));
	for (*n = 1; *n < len && (c[*n] & 0xc0) == 0x80; (*n)++)
		point = point << 6 | (c[*n] & 0x3f);
	return point;
}

/* Is the next character a YAML line break (LF, CR LF, CR, NEL, LS or PS)? */
static bool is_break(const struct rewrite *r, size_t *n)
{
	char text[5] = "";
	for (size_t i = 0; i < 4 && r->at + i < r->from.len; i++)
		text[i] = (char)r->from.data[r->at + i];
	uint32_t point = decode_point(text, n);
	if (text[0] == '\r' && text[1] == '\n')
		*n = 2;
	return point == '\n' || point == '\r' || point == 0x85 ||
	       point == 0x2028 || point == 0x2029;
}

/* Copies one character or one line break. */
static void copy_one(struct rewrite *r)
{
	size_t n = 1;
	bool is_end = is_break(r, &n);
	for (size_t i = 0; i < n && r->at < r->from.len; i++)
		r->out[r->len++] = (char)r->from.data[r->at++];
	if (is_end)
		r->place = (struct config_place){r->place.line + 1, 1};
	else
		r->place.column++;
}

static void copy_until(struct rewrite *r, struct config_place end)
{
	while (r->at < r->from.len && config_place_is_before(r->place, end))
		copy_one(r);
}

/*
 * Appends text, escaped for a double-quoted YAML string. A character needs at
 * most ten bytes.
 */
static void put_quoted(struct rewrite *r, const char *text)
{
	for (const char *c = text; *c;) {
		size_t n = 1;
		uint32_t point = decode_point(c, &n);
		bool is_shown = (point >= 0x20 && point < 0x7f) ||
				(point > 0xa0 && point < 0x2000) ||
				(point > 0x206f && point < 0xd800);
		if (is_shown) {
			if (*c == '"' || *c == '\\')
				r->out[r->len++] = '\\';
			memcpy(r->out + r->len, c, n);
			r->len += n;
		} else {
			r->len += (size_t)snprintf(r->out + r->len, 11,
						   "\\U%08x", point);
		}
		c += n;
	}
}

static void put_path(struct rewrite *r, const struct yaml_node *node,
		     const char *folder)
{
	size_t more = 10 * (strlen(folder) + node->len) + 16;
	copy_until(r, node->place);
	size_t len = r->len;
	r->out = mem_grow(r->out, len + more + (r->from.len - r->at) + 1);
	r->out[r->len++] = '"';
	put_quoted(r, folder);
	r->out[r->len++] = '/';
	put_quoted(r, strncmp(node->text, "./", 2) == 0 ? node->text + 2
							: node->text);
	r->out[r->len++] = '"';
	/* Skip the old value. */
	size_t keep = r->len;
	copy_until(r, node->end);
	r->len = keep;
}

/* Returns the option's node if it is a relative path, and not a URL. */
static const struct yaml_node *relative_path(const struct define_connection *c,
					     const struct connector_option *o)
{
	const struct yaml_node *key =
		o->is_path ? define_key(&c->options, o->name) : NULL;
	const char *text = define_key_text(key) ? define_given(c, o) : NULL;
	if (!text || text[0] == '/' || strstr(text, "://"))
		return NULL;
	return key->value->origin ? key->value->origin : key->value;
}

struct paths {
	const struct yaml_node **list;
	size_t n, cap;
};

static void add_paths(struct paths *p, const struct define_connection *c)
{
	for (const struct connector_option *o = c->connector->options;
	     o && o->name; o++) {
		const struct yaml_node *node = relative_path(c, o);
		if (!node)
			continue;
		p->list = mem_room(p->list, p->n, &p->cap, sizeof(void *));
		p->list[p->n++] = node;
	}
}

static int by_place(const void *a, const void *b)
{
	const struct yaml_node *x = *(const struct yaml_node *const *)a;
	const struct yaml_node *y = *(const struct yaml_node *const *)b;
	return config_place_is_before(x->place, y->place) ? -1 : 1;
}

char *define_absolute(const struct define_text *d, struct bytes text,
		      const char *folder, size_t *n)
{
	struct paths p = {0};
	size_t count = 0;
	for (size_t i = 0; i < d->n_connections; i++)
		add_paths(&p, &d->connections[i]);
	if (p.n > 1)
		qsort(p.list, p.n, sizeof(void *), by_place);
	struct rewrite r = {.from = text, .place = {1, 1}};
	r.out = mem_alloc(text.len + 1);
	for (size_t i = 0; i < p.n; i++) {
		/* The sites of a list share one node. */
		if (i && p.list[i] == p.list[i - 1])
			continue;
		put_path(&r, p.list[i], folder);
		count++;
	}
	free(p.list);
	while (r.at < text.len)
		copy_one(&r);
	r.out[r.len] = '\0';
	*n = count;
	return r.out;
}
