#include "cluster/core/definitions/catalog.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/revision.h"
#include "cluster/core/definitions/topology.h"
#include "cluster/core/delivery/write_gate.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/stored_definition.h"

enum { ARENA_BYTES_MIN = 4096 };

struct catalog {
	const Synod__Definition__Definition *d; /* NULL: nothing is declared */
	struct arena arena;                     /* has it, when it is ours */
	uint32_t revision;
	const Synod__Definition__Connection
		*connections[CATALOG_CONNECTIONS + 1];
	Synod__Definition__Sync **old; /* of one table each */
	size_t n_old;
	struct catalog_table *tables; /* by id */
	size_t n_tables;
	struct write_gates *gates;
	struct topology *topology;
};

/* -- building -------------------------------------------------------------- */
/* The ledger's decisions depend on this list, so it is part of the format of
 * the log and changes only with a level. */
static bool logs_overwrites(const Synod__Definition__Connection *k)
{
	return k && (strcmp(k->type, "mariadb") == 0 ||
		     strcmp(k->type, "mysql") == 0);
}

static struct catalog_table *table_add(struct catalog *c,
				       const Synod__Definition__Sync *sync,
				       const Synod__Definition__Table *table)
{
	struct catalog_table *t = &c->tables[c->n_tables++];

	*t = (struct catalog_table){.table = table, .sync = sync};
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *side = table->sides[i];
		connection_set bit = catalog_bit(side->connection_id);

		t->members |= bit;
		if (side->is_source)
			t->sources |= bit;
		if (side->is_target)
			t->targets |= bit;
		if (side->is_source && !side->tells_before)
			t->silent |= bit;
		if (side->is_source && side->is_target &&
		    logs_overwrites(catalog_connection(c, side->connection_id)))
			t->log_overwrites |= bit;
	}
	t->parts = comparison_parts(table);
	t->is_two_way = (t->sources & (t->sources - 1)) != 0;
	return t;
}

size_t catalog_count_tables(const Synod__Definition__Definition *d)
{
	size_t n = 0;

	for (size_t i = 0; i < d->n_syncs; i++)
		n += d->syncs[i]->n_tables;
	return n;
}

/* born: one index a table, in the order of the definition; NULL: zeros. */
static void add_definition(struct catalog *c,
			   const Synod__Definition__Definition *d,
			   const uint8_t *born)
{
	size_t n = 0;

	c->d = d;
	for (size_t i = 0; i < d->n_connections; i++) {
		uint32_t id = d->connections[i]->id;

		CHECK(id > 0 && id <= CATALOG_CONNECTIONS);
		c->connections[id] = d->connections[i];
	}
	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *s = d->syncs[i];

		for (size_t j = 0; j < s->n_tables; j++, n++) {
			struct catalog_table *t = table_add(c, s, s->tables[j]);

			t->is_current = true;
			if (born)
				t->order_at = revision_born(born, n);
		}
	}
	c->topology = topology_new(d);
}

static void add_old(struct catalog *c, const struct revision_old *old)
{
	Synod__Definition__Sync *s = synod__definition__sync__unpack(
		NULL, old->sync.len, old->sync.data);

	CHECK(s && s->n_tables == 1);
	struct catalog_table *t = table_add(c, s, s->tables[0]);
	t->order_at = old->born_at;
	t->dropped_at = old->dropped_at;
	c->old[c->n_old++] = s;
}

static int compare_tables(const void *a, const void *b)
{
	uint32_t x = ((const struct catalog_table *)a)->table->id;
	uint32_t y = ((const struct catalog_table *)b)->table->id;

	return (x > y) - (x < y);
}

static void sort_tables(struct catalog *c)
{
	if (c->n_tables)
		qsort(c->tables, c->n_tables, sizeof(*c->tables),
		      compare_tables);
	for (size_t i = 1; i < c->n_tables; i++)
		CHECK(c->tables[i - 1].table->id < c->tables[i].table->id);
}

static void link_predecessors(struct catalog *c, const struct catalog_table *t)
{
	for (size_t i = 0; i < t->table->n_predecessor_ids; i++) {
		const struct catalog_table *old =
			catalog_table(c, t->table->predecessor_ids[i]);

		if (old && !old->is_current)
			c->tables[old - c->tables].successor_id = t->table->id;
	}
}

static size_t count_old(const struct kv *kv)
{
	struct revision_old old;
	uint32_t id = 0;
	size_t n = 0;

	for (; revision_next_old(kv, id, &old); id = old.table_id)
		n++;
	return n;
}

struct catalog *catalog_load(const struct kv *kv)
{
	struct catalog *c = mem_zero(1, sizeof(*c));
	struct revision_current now;
	struct revision_old old;
	size_t n = 0, n_old = count_old(kv);
	const Synod__Definition__Definition *d = NULL;

	if (revision_current(kv, &now)) {
		c->revision = now.revision;
		arena_init(&c->arena, ARENA_BYTES_MIN + now.definition.len / 4);
		d = stored_definition_load(now.definition, &c->arena);
		CHECK(d); /* it was checked when it came */
		n = catalog_count_tables(d);
		CHECK(n == now.n_born);
	}
	c->tables = mem_zero(n + n_old + 1, sizeof(*c->tables));
	c->old = mem_zero(n_old + 1, sizeof(*c->old));
	if (d)
		add_definition(c, d, now.born);
	for (uint32_t id = 0; revision_next_old(kv, id, &old);
	     id = old.table_id)
		add_old(c, &old);
	c->gates = write_gates_load(kv);
	sort_tables(c);
	for (size_t i = 0; i < c->n_tables; i++)
		if (c->tables[i].is_current)
			link_predecessors(c, &c->tables[i]);
	return c;
}

struct catalog *catalog_of(const Synod__Definition__Definition *d)
{
	struct catalog *c = mem_zero(1, sizeof(*c));

	c->tables = mem_zero(catalog_count_tables(d) + 1, sizeof(*c->tables));
	add_definition(c, d, NULL);
	sort_tables(c);
	return c;
}

void catalog_free(struct catalog *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->n_old; i++)
		synod__definition__sync__free_unpacked(c->old[i], NULL);
	arena_free(&c->arena);
	write_gates_free(c->gates);
	topology_free(c->topology);
	free(c->old);
	free(c->tables);
	free(c);
}

/* -- looking up ------------------------------------------------------------ */
const struct topology *catalog_topology(const struct catalog *c)
{
	return c->topology;
}

uint32_t catalog_revision(const struct catalog *c)
{
	return c->revision;
}

const Synod__Definition__Definition *catalog_definition(const struct catalog *c)
{
	return c->d;
}

const struct catalog_table *catalog_table(const struct catalog *c,
					  uint32_t table_id)
{
	size_t from = 0, to = c->n_tables;

	while (from < to) {
		size_t at = from + (to - from) / 2;
		uint32_t id = c->tables[at].table->id;

		if (id == table_id)
			return &c->tables[at];
		if (id < table_id)
			from = at + 1;
		else
			to = at;
	}
	return NULL;
}

const struct catalog_table *catalog_current(const struct catalog *c,
					    uint32_t table_id)
{
	const struct catalog_table *t = catalog_table(c, table_id);

	return t && t->is_current ? t : NULL;
}

const struct catalog_table *catalog_at(const struct catalog *c, size_t i)
{
	return i < c->n_tables ? &c->tables[i] : NULL;
}

const struct write_gates *catalog_write_gates(const struct catalog *c)
{
	return c->gates;
}

size_t catalog_old_tables(const struct catalog *c)
{
	return c->n_old;
}

const Synod__Definition__Side *catalog_side(const struct catalog_table *t,
					    uint32_t connection_id)
{
	for (size_t i = 0; t && i < t->table->n_sides; i++) {
		if (t->table->sides[i]->connection_id == connection_id)
			return t->table->sides[i];
	}
	return NULL;
}

const Synod__Definition__Connection *catalog_connection(const struct catalog *c,
							uint32_t id)
{
	return id <= CATALOG_CONNECTIONS ? c->connections[id] : NULL;
}

const char *catalog_name(const struct catalog *c, uint32_t id,
			 const char *otherwise)
{
	const Synod__Definition__Connection *k = catalog_connection(c, id);

	return k ? k->name : otherwise;
}

uint32_t catalog_untold(const Synod__Definition__Connection *k)
{
	/* Up to level 2 the type alone said it. This table is a part of the
	 * format of the log, and no kind is ever added to it. */
	static const struct {
		const char *type;
		uint32_t untold;
	} released[] = {{"sqlite", UNTOLD_INSERTS},
			{"mariadb", UNTOLD_CASCADES},
			{"mysql", UNTOLD_CASCADES}};

	for (size_t i = 0; i < sizeof released / sizeof released[0]; i++)
		if (strcmp(k->type, released[i].type) == 0)
			return k->untold | released[i].untold;
	return k->untold;
}

bool catalog_tells_inserts(const struct catalog *c, uint32_t connection_id)
{
	const Synod__Definition__Connection *from =
		catalog_connection(c, connection_id);

	return from && !(catalog_untold(from) & UNTOLD_INSERTS);
}

bool catalog_tells_cascades(const struct catalog *c, uint32_t connection_id)
{
	const Synod__Definition__Connection *from =
		catalog_connection(c, connection_id);

	return from && !(catalog_untold(from) & UNTOLD_CASCADES);
}

bool catalog_uses_adapter(const struct catalog *c, uint32_t connection_id)
{
	const Synod__Definition__Connection *k =
		catalog_connection(c, connection_id);

	return k && k->has_book;
}

const Synod__Definition__Connection *
catalog_connection_named(const struct catalog *c, const char *name)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		if (c->connections[id] &&
		    strcmp(c->connections[id]->name, name) == 0)
			return c->connections[id];
	}
	return NULL;
}

const Synod__Definition__Sync *catalog_sync(const struct catalog *c,
					    uint32_t id)
{
	for (size_t i = 0; c->d && i < c->d->n_syncs; i++) {
		if (c->d->syncs[i]->id == id)
			return c->d->syncs[i];
	}
	return NULL;
}

const Synod__Definition__Sync *catalog_sync_named(const struct catalog *c,
						  const char *name)
{
	return lookup_sync_named(c->d, name);
}

bool catalog_is_load_off(const Synod__Definition__Sync *sync)
{
	return sync->initial && sync->initial->is_off;
}

bool catalog_skips_load(const struct catalog_table *t)
{
	return catalog_is_load_off(t->sync) && !t->table->has_joined;
}
