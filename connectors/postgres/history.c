#include "connectors/postgres/history.h"

#include <stdlib.h>

/* -- snapshots ------------------------------------------------------------- */
bool pg_history_snapshot_parse(const char *text, struct history_snapshot *out)
{
	struct history_snapshot s = {0};
	char *at;

	s.xmin = strtoull(text, &at, 10);
	if (at == text || *at != ':')
		return false;
	text = at + 1;
	s.xmax = strtoull(text, &at, 10);
	if (at == text || *at != ':')
		return false;
	while (*++at) {
		char *end;
		uint64_t xid = strtoull(at, &end, 10);
		if (end == at || (*end && *end != ',')) {
			pg_history_snapshot_free(&s);
			return false;
		}
		s.running = mem_grow(s.running, (s.n + 1) * sizeof xid);
		s.running[s.n++] = xid;
		if (!*end)
			break;
		at = end;
	}
	*out = s;
	return true;
}

void pg_history_snapshot_free(struct history_snapshot *s)
{
	free(s->running);
	*s = (struct history_snapshot){0};
}

bool pg_history_sees(const struct history_snapshot *s, uint64_t xid)
{
	if (xid < s->xmin)
		return true;
	if (xid >= s->xmax)
		return false;
	for (size_t i = 0; i < s->n; i++)
		if (s->running[i] == xid)
			return false;
	return true;
}

uint64_t pg_history_full_xid(uint32_t xid, uint64_t near)
{
	uint64_t full = (near & ~(uint64_t)UINT32_MAX) | xid;
	uint64_t half = (uint64_t)1 << 31;

	if (full > near && full - near > half && full > UINT32_MAX)
		return full - ((uint64_t)1 << 32);
	if (full < near && near - full > half)
		return full + ((uint64_t)1 << 32);
	return full;
}

/* -- rows ------------------------------------------------------------------ */
/* Behind a change that told it whole, a part is all that is new. */
void pg_history_note(struct history *h, uint32_t table_id, struct bytes key,
		     const struct history_change *c)
{
	struct history_change now = *c, before;

	history_make_room(h, c->number);
	if (now.is_part && history_get(h, table_id, key, &before))
		now.is_part = before.is_part;
	history_put(h, table_id, key, &now);
}

void pg_history_settle(struct history *h, uint32_t table_id, struct bytes key)
{
	struct history_change c;

	if (!history_get(h, table_id, key, &c))
		return;
	c.is_part = false;
	history_put(h, table_id, key, &c);
}

bool pg_history_reaches(const struct history *h,
			const struct history_snapshot *s)
{
	return h->forgotten < s->xmin;
}

/* A row that came back behind a TRUNCATE was told whole. */
enum history_verdict pg_history_judge(const struct history *h,
				      uint32_t table_id, struct bytes key,
				      const struct history_snapshot *s)
{
	struct history_change c;

	if (history_get(h, table_id, (struct bytes){0}, &c) &&
	    !pg_history_sees(s, c.number))
		return HISTORY_OVERTAKEN;
	if (!history_get(h, table_id, key, &c) || pg_history_sees(s, c.number))
		return HISTORY_NEWEST;
	return c.is_part ? HISTORY_PARTLY : HISTORY_OVERTAKEN;
}
