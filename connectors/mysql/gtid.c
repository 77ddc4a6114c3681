#include "connectors/mysql/gtid.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/endian.h"

enum { GTID_UUID_BYTES = 16 };

void my_gtid_free(struct gtid_set *s)
{
	free(s->list);
	*s = (struct gtid_set){0};
}

void my_gtid_copy(struct gtid_set *to, const struct gtid_set *from)
{
	struct gtid_set copy = {.n = from->n};

	if (from->n) {
		copy.list = mem_alloc(from->n * sizeof *copy.list);
		memcpy(copy.list, from->list, from->n * sizeof *copy.list);
	}
	free(to->list);
	*to = copy;
}

void my_gtid_put(struct gtid_set *s, const struct binlog_gtid *g)
{
	size_t i = 0;

	while (i < s->n && s->list[i].domain < g->domain)
		i++;
	if (i == s->n || s->list[i].domain != g->domain) {
		s->list = mem_grow(s->list, (s->n + 1) * sizeof *s->list);
		memmove(&s->list[i + 1], &s->list[i],
			(s->n - i) * sizeof *s->list);
		s->n++;
	}
	s->list[i] = *g;
}

static const struct binlog_gtid *find_domain(const struct gtid_set *s,
					     uint32_t domain)
{
	for (size_t i = 0; i < s->n; i++)
		if (s->list[i].domain == domain)
			return &s->list[i];
	return NULL;
}

bool my_gtid_agrees(const struct gtid_set *there, const struct gtid_set *ours)
{
	for (size_t i = 0; i < there->n; i++) {
		const struct binlog_gtid *g =
			find_domain(ours, there->list[i].domain);
		if (!g || g->server != there->list[i].server ||
		    g->seq != there->list[i].seq)
			return false;
	}
	return there->n > 0 || ours->n == 0;
}

/* A number and what has to stand behind it; '\0': a comma or the end. */
static bool read_gtid_number(const char **at, char behind, uint64_t most,
			     uint64_t *out)
{
	char *end;

	if (**at < '0' || **at > '9')
		return false;
	*out = strtoull(*at, &end, 10);
	if (*out > most || (behind ? *end != behind : *end && *end != ','))
		return false;
	*at = *end ? end + 1 : end;
	return true;
}

static bool parse_gtid(const char **at, struct binlog_gtid *out)
{
	uint64_t domain, server, seq;

	if (!read_gtid_number(at, '-', UINT32_MAX, &domain) ||
	    !read_gtid_number(at, '-', UINT32_MAX, &server) ||
	    !read_gtid_number(at, 0, UINT64_MAX, &seq))
		return false;
	*out = (struct binlog_gtid){(uint32_t)domain, (uint32_t)server, seq};
	return true;
}

int my_gtid_parse(struct gtid_set *out, const char *text)
{
	struct gtid_set s = {0};
	struct binlog_gtid g;

	while (*text) {
		if (s.n >= BINLOG_DOMAINS_MAX || !parse_gtid(&text, &g)) {
			my_gtid_free(&s);
			return ERR_CORRUPT;
		}
		my_gtid_put(&s, &g);
	}
	*out = s;
	return 0;
}

void my_gtid_parse_state(struct gtid_set *out, const char *text)
{
	struct binlog_gtid g;

	*out = (struct gtid_set){0};
	while (*text && parse_gtid(&text, &g)) {
		out->list = mem_grow(out->list, (out->n + 1) * sizeof g);
		out->list[out->n++] = g;
	}
}

/* A number of another server says nothing: two can count on from one place. */
static const struct binlog_gtid *last_of(const struct gtid_set *history,
					 const struct binlog_gtid *g)
{
	for (size_t i = 0; i < history->n; i++)
		if (history->list[i].domain == g->domain &&
		    history->list[i].server == g->server)
			return &history->list[i];
	return NULL;
}

bool my_gtid_reaches(const struct gtid_set *history, const struct gtid_set *s)
{
	for (size_t i = 0; i < s->n; i++) {
		const struct binlog_gtid *last = last_of(history, &s->list[i]);
		if (!last || last->seq < s->list[i].seq)
			return false;
	}
	return true;
}

void my_gtid_advance(struct gtid_set *s, const struct gtid_set *to,
		     const struct gtid_set *history)
{
	for (size_t i = 0; i < to->n; i++) {
		const struct binlog_gtid *g = &to->list[i];
		const struct binlog_gtid *last = last_of(history, g);
		const struct binlog_gtid *was = find_domain(s, g->domain);
		if (last && last->seq >= g->seq)
			my_gtid_put(s, g);
		else if (last && (!was || was->seq < last->seq))
			my_gtid_put(s, last);
	}
}

/* -- MySQL ----------------------------------------------------------------- */
struct binlog_gtid my_gtid_of_uuid(const uint8_t *uuid, uint64_t seq)
{
	uint32_t parts[4];

	for (size_t i = 0; i < 4; i++)
		parts[i] = get_u32(uuid + 4 * i);
	return (struct binlog_gtid){.domain = parts[0] ^ parts[1],
				    .server = parts[2] ^ parts[3],
				    .seq = seq};
}

static bool read_uuid(const char **at, uint8_t out[GTID_UUID_BYTES])
{
	static const char digits[] = "0123456789abcdef";
	size_t n = 0;

	for (; **at && **at != ':' && n < 2 * GTID_UUID_BYTES; (*at)++) {
		const char *digit = strchr(digits, **at | ' ');
		if (**at == '-')
			continue;
		if (!digit)
			return false;
		out[n / 2] = (uint8_t)(out[n / 2] << 4 | (digit - digits));
		n++;
	}
	return n == 2 * GTID_UUID_BYTES && **at == ':';
}

/* Ascending intervals, ":1-5:7": the end of the last one. */
static bool read_last(const char **at, uint64_t *out)
{
	while (**at == ':' || **at == '-') {
		char *end;
		if ((*at)[1] < '0' || (*at)[1] > '9')
			return false;
		*out = strtoull(*at + 1, &end, 10);
		*at = end;
	}
	return true;
}

int my_gtid_parse_uuids(struct gtid_set *out, const char *text)
{
	struct gtid_set s = {0};
	uint8_t uuid[GTID_UUID_BYTES];
	uint64_t last = 0;

	while (*text) {
		text += strspn(text, ", \n");
		if (s.n >= BINLOG_DOMAINS_MAX || !read_uuid(&text, uuid) ||
		    !read_last(&text, &last) || (*text && *text != ',')) {
			my_gtid_free(&s);
			return ERR_CORRUPT;
		}
		const struct binlog_gtid g = my_gtid_of_uuid(uuid, last);
		my_gtid_put(&s, &g);
	}
	*out = s;
	return 0;
}

void my_gtid_text(const struct gtid_set *s, struct value_buf *buf)
{
	char text[64];

	for (size_t i = 0; i < s->n; i++) {
		int n = snprintf(text, sizeof text,
				 "%s%" PRIu32 "-%" PRIu32 "-%" PRIu64,
				 i ? "," : "", s->list[i].domain,
				 s->list[i].server, s->list[i].seq);
		value_buf_put(buf, text, (size_t)n);
	}
	value_buf_put(buf, "", 1);
	buf->len--;
}
