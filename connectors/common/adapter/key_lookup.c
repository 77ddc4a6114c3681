/* Key look-ups for a resynchronization or a repair. c->probes is their queue:
 * varints for the table ID and the transaction kind, then the key with its
 * length. An empty key marks the end of the table's resynchronization. */
#include "base/advice.h"
#include "base/check.h"
#include "connectors/common/adapter/link.h"
#include "connectors/common/stream/resync.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

struct probe {
	uint32_t table_id;
	enum txn_kind kind;
	struct bytes key; /* as in the ID map; empty: see above */
	size_t end;       /* in the queue */
};

static void queue_probe(struct adapter *c, uint32_t table_id,
			enum txn_kind kind, struct bytes key)
{
	value_buf_varint(&c->probes, table_id);
	value_buf_varint(&c->probes, kind);
	value_buf_bytes(&c->probes, key);
}

static const struct adapter_source *find_source(const struct adapter *c,
						uint32_t table_id,
						struct resource **resource)
{
	for (size_t i = 0; i < c->n_resources; i++) {
		*resource = &c->resources[i];
		for (const struct adapter_source *to = (*resource)->sources; to;
		     to = to->next)
			if (to->table->table->id == table_id)
				return to;
	}
	return NULL;
}

int adapter_probe_add(struct adapter *c, const struct capture_probe *probe,
		      struct err *e)
{
	bool is_rewound = false;
	const int rc =
		key_lookup_check(&c->tables, &c->setup, probe, &is_rewound, e);
	const enum txn_kind kind = is_rewound ? TXN_RESTORE : TXN_HEAL;
	struct resource *s = NULL;
	const struct adapter_source *to = find_source(c, probe->table_id, &s);

	if (rc)
		return rc;
	if (c->probes.len >= (probe->n ? LIMIT_PROBE_BYTES : 1))
		return err_set(
			e, ERR_BUSY,
			"an earlier request to re-read rows for a comparison or repair is still running" ADVICE_WAIT);
	CHECK(to);
	for (size_t i = 0; i < probe->n; i++) {
		const struct bytes key = adapter_key_from_row(
			to->of, to->fields, probe->keys[i], &c->turn);

		if (key.len)
			queue_probe(c, probe->table_id, kind, key);
	}
	if (probe->is_last)
		queue_probe(c, probe->table_id, kind, (struct bytes){0});
	return 0;
}

static struct probe read_probe(const struct adapter *c, size_t at)
{
	struct value_reader in = value_reader(
		(struct bytes){c->probes.data + at, c->probes.len - at});
	struct probe p = {.table_id = (uint32_t)value_read_varint(&in)};

	p.kind = (enum txn_kind)value_read_varint(&in);
	p.key = value_read_bytes(&in);
	p.end = (size_t)(in.at - c->probes.data);
	return p;
}

/* The result is empty if there is no record to request. If records cannot be
 * read by ID, the next full listing captures the row as a change. */
static struct bytes id_of_probe(struct adapter *c, struct resource *s,
				const struct probe *p, bool *is_emitted_later)
{
	struct id_map_entry entry;
	const bool is_in_id_map = id_map_get(&s->entries, p->key, &entry);

	*is_emitted_later = is_in_id_map && !s->table->can_get;
	if (*is_emitted_later) {
		entry.n_digests = 0;
		id_map_put(&s->entries, &entry);
		adapter_sweep_ask(s);
	}
	if (is_in_id_map && s->table->can_get)
		return entry.id;
	return s->table->can_get && s->table->key == SERVICE_KEY_ID
		       ? adapter_key_text(p->key, &c->turn)
		       : (struct bytes){0};
}

/*
 * Emits the result of a look-up. A mapped record that is missing is left to a
 * sweep, which counts such records before it reports them as deleted.
 */
static void emit_probed(struct adapter *c, const struct probe *p,
			const struct service_record *r)
{
	struct resource *s = NULL;
	const struct adapter_source *to = find_source(c, p->table_id, &s);
	struct id_map_entry entry;

	if (r->state == RECORD_NAMED)
		return;
	if (r->state == RECORD_WHOLE) {
		if (adapter_observe(c, &(struct observation){.resource = s,
							     .record = r}))
			adapter_emit_read(
				c, to, p->kind,
				&(struct emission){.key = p->key, .record = r});
	} else if (id_map_get(&s->entries, p->key, &entry)) {
		adapter_sweep_ask(s);
	} else if (!pending_write_find(c, s, p->key) &&
		   !adapter_link_is_open(c, s, p->key)) {
		adapter_emit_read(c, to, p->kind,
				  &(struct emission){.key = p->key});
	}
}

/*
 * Reads the keys at the head of the queue that belong to this table and have a
 * remote ID. If the first key has no ID, only that key is handled.
 */
static void look_up(struct adapter *c, struct resource *s, uint32_t table_id)
{
	struct probe list[ADAPTER_READS_MAX];
	struct service_record *records =
		arena_zero(&c->turn, ADAPTER_READS_MAX, sizeof *records);
	bool is_emitted_later = false;
	size_t n = 0;

	for (size_t at = c->probes_at;
	     at < c->probes.len && n < ADAPTER_READS_MAX; at = list[n++].end) {
		list[n] = read_probe(c, at);
		if (list[n].table_id != table_id || list[n].key.len == 0)
			break;
		records[n].id = id_of_probe(c, s, &list[n], &is_emitted_later);
		if (records[n].id.len)
			continue;
		if (n == 0 && !is_emitted_later)
			emit_probed(c, &list[0], &records[0]);
		if (n == 0)
			c->probes_at = list[0].end;
		break;
	}
	if (n)
		adapter_read(c, s, records, n);
	for (size_t i = 0; i < n && records[i].state != RECORD_UNASKED &&
			   (i == 0 || adapter_has_room(c));
	     i++) {
		emit_probed(c, &list[i], &records[i]);
		c->probes_at = list[i].end;
	}
}

bool adapter_probe_turn(struct adapter *c)
{
	struct resource *s = NULL;

	if (c->probes.len == 0)
		return false;
	const struct probe first = read_probe(c, c->probes_at);

	CHECK(find_source(c, first.table_id, &s));
	if (first.key.len == 0) {
		position_find(&c->tables, first.table_id)->resync =
			POSITION_IN_SYNC;
		c->has_moved = true;
		c->probes_at = first.end;
	} else if (adapter_listing_is_owed(s) || !adapter_may_read(c, s)) {
		return false;
	} else {
		look_up(c, s, first.table_id);
	}
	if (c->probes_at == c->probes.len) {
		value_buf_free(&c->probes);
		c->probes_at = 0;
	}
	return true;
}
