#include "cluster/core/delivery/write_gate.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "cluster/core/control/key.h"
#include "proto/definition.pb-c.h"

enum { GATE_KEY_BYTES = 1 + 4 + 8, GATE_HEAD_BYTES = 8 };

struct gate_record {
	uint32_t sync_id;
	uint64_t index;
	int64_t time_us;
	Synod__Definition__WriteGate *gate; /* NULL: everything is written */
};

/* Ordered by sync, then by index. */
struct write_gates {
	struct gate_record *list;
	size_t n, cap;
};

static struct key gate_key(uint32_t sync_id, uint64_t index)
{
	struct key key = key_of_u32(KEY_WRITE_GATE, sync_id);

	key_u64(&key, index);
	return key;
}

static struct gate_record parse_record(const struct key *key, struct bytes v)
{
	CHECK(v.len >= GATE_HEAD_BYTES);
	struct gate_record r = {
		.sync_id = key_id(key),
		.index = (uint64_t)key_get_u32(key_bytes(key), 5) << 32 |
			 key_get_u32(key_bytes(key), 9),
		.time_us = (int64_t)get_u64(v.data)};

	if (v.len > GATE_HEAD_BYTES) {
		r.gate = synod__definition__write_gate__unpack(
			NULL, v.len - GATE_HEAD_BYTES,
			v.data + GATE_HEAD_BYTES);
		CHECK(r.gate);
	}
	return r;
}

struct write_gates *write_gates_load(const struct kv *kv)
{
	struct key at = key_table(KEY_WRITE_GATE);
	struct write_gates *g = NULL;
	struct bytes v;

	while (key_next(kv, &at, GATE_KEY_BYTES, &v)) {
		if (!g)
			g = mem_zero(1, sizeof *g);
		g->list = mem_room(g->list, g->n, &g->cap, sizeof *g->list);
		g->list[g->n++] = parse_record(&at, v);
	}
	return g;
}

void write_gates_free(struct write_gates *g)
{
	if (!g)
		return;
	for (size_t i = 0; i < g->n; i++)
		if (g->list[i].gate)
			synod__definition__write_gate__free_unpacked(
				g->list[i].gate, NULL);
	free(g->list);
	free(g);
}

/* -- readers --------------------------------------------------------------- */
struct write_gate_period write_gate_at(const struct catalog *c,
				       uint32_t sync_id, uint64_t index)
{
	const struct write_gates *g = catalog_write_gates(c);
	struct write_gate_period p = {.end = UINT64_MAX};

	if (!g) {
		/* The catalog of a definition alone has no history. */
		const Synod__Definition__Sync *sync = catalog_sync(c, sync_id);

		p.gate = sync ? sync->gate : NULL;
		return p;
	}
	for (size_t i = 0; i < g->n && p.end == UINT64_MAX; i++) {
		const struct gate_record *r = &g->list[i];

		if (r->sync_id != sync_id)
			continue;
		if (r->index >= index)
			p.end = r->index;
		else
			p = (struct write_gate_period){r->index, UINT64_MAX,
						       r->time_us, r->gate};
	}
	return p;
}

struct write_gate_period write_gate_mode(const struct catalog *c,
					 uint32_t sync_id)
{
	struct write_gate_period p = write_gate_at(c, sync_id, UINT64_MAX);

	while (p.from) {
		const struct write_gate_period earlier =
			write_gate_at(c, sync_id, p.from);

		if (write_gate_is_shadow(earlier.gate) !=
		    write_gate_is_shadow(p.gate))
			break;
		p.from = earlier.from;
		p.time_us = earlier.time_us;
	}
	return p;
}

uint32_t write_gate_flags(const struct write_gate_period *p,
			  const Synod__Definition__Table *t, uint32_t *fields)
{
	/* The catalog of a definition alone has no record of its period. */
	const bool is_current = p->end == UINT64_MAX;
	uint32_t off_percent = is_current ? t->off_percent : 0;

	for (size_t i = 0; i < t->n_fields; i++)
		fields[i] = is_current ? t->fields[i]->off_percent : 0;
	for (size_t i = 0; !is_current && p->gate && i < p->gate->n_flags;
	     i++) {
		const Synod__Definition__GateFlag *f = p->gate->flags[i];

		if (f->table_id == t->id && f->field == 0)
			off_percent = f->off_percent;
		else if (f->table_id == t->id && f->field <= t->n_fields)
			fields[f->field - 1] = f->off_percent;
	}
	for (size_t i = 0; i < t->n_fields; i++)
		if (fields[i] < off_percent)
			fields[i] = off_percent;
	return off_percent;
}

/* -- revisions ------------------------------------------------------------- */
/* The record before the last one stays: it tells what the sync changed from. */
static void forget_periods(const struct kv *kv,
			   const struct write_gate_revision *r)
{
	const struct write_gates *g = catalog_write_gates(r->before);

	for (size_t i = 0; g && i < g->n; i++) {
		const struct gate_record *x = &g->list[i];
		const bool is_passed = i + 2 < g->n &&
				       x[2].sync_id == x->sync_id &&
				       x[1].index < r->floor;

		if (is_passed || !catalog_sync(r->after, x->sync_id))
			key_del(kv, gate_key(x->sync_id, x->index));
	}
}

static void add_flag(Synod__Definition__WriteGate *gate, struct arena *arena,
		     size_t *cap, Synod__Definition__GateFlag flag)
{
	if (flag.off_percent == 0)
		return;
	gate->flags = mem_room(gate->flags, gate->n_flags, cap, sizeof(void *));
	gate->flags[gate->n_flags++] = arena_copy(arena, &flag, sizeof flag);
}

/* Sync.gate with the flags of the tables, packed. NULL is allowed. */
static struct bytes pack_gate(const Synod__Definition__Sync *sync,
			      struct arena *arena)
{
	Synod__Definition__WriteGate gate = SYNOD__DEFINITION__WRITE_GATE__INIT;
	Synod__Definition__GateFlag flag = SYNOD__DEFINITION__GATE_FLAG__INIT;
	size_t cap = 0;

	gate.is_shadow = sync_is_shadow(sync);
	for (size_t i = 0; sync && i < sync->n_tables; i++) {
		const Synod__Definition__Table *t = sync->tables[i];

		flag.table_id = t->id;
		for (flag.field = 0; flag.field <= t->n_fields; flag.field++) {
			flag.off_percent =
				flag.field
					? t->fields[flag.field - 1]->off_percent
					: t->off_percent;
			add_flag(&gate, arena, &cap, flag);
		}
	}
	const size_t len =
		synod__definition__write_gate__get_packed_size(&gate);
	uint8_t *packed = arena_alloc(arena, len + 1);

	synod__definition__write_gate__pack(&gate, packed);
	free(gate.flags);
	return (struct bytes){packed, len};
}

static void begin_period(const struct kv *kv,
			 const struct write_gate_revision *r, uint32_t sync_id,
			 struct bytes gate)
{
	uint8_t *buf = mem_alloc(GATE_HEAD_BYTES + gate.len);

	put_u64(buf, (uint64_t)r->time_us);
	memcpy(buf + GATE_HEAD_BYTES, gate.data, gate.len);
	key_put(kv, gate_key(sync_id, r->index),
		(struct bytes){buf, GATE_HEAD_BYTES + gate.len});
	free(buf);
}

void write_gates_follow(const struct kv *kv,
			const struct write_gate_revision *r)
{
	const Synod__Definition__Definition *d = catalog_definition(r->after);
	struct arena arena;

	arena_init(&arena, 4096);
	forget_periods(kv, r);
	for (size_t i = 0; d && i < d->n_syncs; i++) {
		const Synod__Definition__Sync *sync = d->syncs[i];
		const struct bytes was =
			pack_gate(catalog_sync(r->before, sync->id), &arena);
		const struct bytes now = pack_gate(sync, &arena);

		if (bytes_compare(was, now) != 0)
			begin_period(kv, r, sync->id, now);
	}
	arena_free(&arena);
}
