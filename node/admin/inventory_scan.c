#include "node/admin/inventory_scan.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row_filter/join.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/admin/admin.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/compare/compare_sides.h"
#include "node/task/reconcile/compare/inventory.h"

/* A side that has lost half of its rows, and more than these, was emptied or is
 * half restored, as likely as not. */
enum { LOST_ROWS = 100 };

struct taken {
	uint32_t table_id;
	uint32_t inventory_id; /* of a departure; else 0 */
	struct inventory inventory;
};

struct inventory_scan {
	struct admin *admin;
	struct task_spec spec;
	struct task_ports ports;
	int64_t until_us;      /* 0: nothing was read yet */
	connection_set silent; /* connections that did not answer: asked once */
	struct taken *taken;
	size_t n_taken, n_rows;
	bool is_for_backup; /* keys count, whatever their rows are */
	size_t next;        /* of them, and its piece: what goes into the log */
	uint32_t next_piece;
};

static const struct connector *inventory_scan_connector(void *ctx,
							const char *type)
{
	return connectors_find(type);
}

struct inventory_scan *inventory_scan_new(struct admin *admin,
					  const char *cluster, uint32_t level)
{
	struct inventory_scan *s = mem_zero(1, sizeof *s);

	s->admin = admin;
	s->spec = (struct task_spec){
		.target = {.cluster = cluster,
			   .secrets = &admin->run->runner.secrets_port,
			   .node = &admin->run->runner.node,
			   .base_dir = ground_base_dir(admin->ground)},
		.level = level,
		.scripts = &admin->ground->stats.scripts,
	};
	s->ports.connector = inventory_scan_connector;
	return s;
}

void inventory_scan_free(struct inventory_scan *s)
{
	if (!s)
		return;
	for (size_t i = 0; i < s->n_taken; i++)
		inventory_clear(&s->taken[i].inventory);
	free(s->taken);
	free(s);
}

/* -- one side of a table --------------------------------------------------- */
struct count {
	const struct compare_sides *sides;
	size_t side;
	const struct inventory *among; /* only rows of this one; NULL: all */
	/* Of the first side, where others hold parts; or NULL. One a side: only
	 * rows that each has which should; how many that were found it should.
	 */
	const struct inventory *parts;
	uint64_t *n_due;
	connection_set held_by; /* only rows that one of these holds; 0: all */
	bool is_for_backup;
	struct inventory found;
	uint64_t n_rows; /* that take part */
	struct value_buf buf;
};

/* False: a side lacks the row that should have it. */
static bool count_parts(struct count *c, const struct reader_row *row,
			uint64_t digest)
{
	const struct compare_side *list = c->sides->list;
	const struct compare_cell cell = {
		.foreign = compare_foreign(&list[0], row), .is_there = true};

	for (size_t i = 0; i < c->sides->n; i++) {
		if (compare_is_stray(&cell, &list[i]))
			continue;
		if (c->parts && i && !inventory_has(&c->parts[i], digest))
			return false;
		if (c->n_due)
			c->n_due[i]++;
	}
	return true;
}

/* A row that is being changed is not alike on all sides, and yet known. */
static void count_key(struct count *c, const struct reader_row *row,
		      uint64_t number)
{
	if ((!c->among || inventory_has(c->among, number)) &&
	    (!c->parts || count_parts(c, row, number)))
		inventory_add(&c->found, number);
}

static void count_row(void *ctx, const struct reader_row *row)
{
	struct count *c = ctx;
	const Synod__Definition__Table *t =
		c->sides->list[c->side].table->table;
	const bool is_numbered = definition_is_numbered(t);
	struct reader_row alike = *row;

	if (!row->is_in ||
	    (c->held_by &&
	     !(c->held_by & ~compare_foreign(&c->sides->list[c->side], row))))
		return;
	if (c->sides->alike)
		canonical_row(c->sides->alike, c->side, &alike);
	uint64_t digest = compare_digest(t, &alike, &c->buf);
	uint64_t number = ledger_inventory_number(row->key);
	c->n_rows++;
	if (c->is_for_backup)
		count_key(c, row, number);
	if (c->among && (!inventory_has(c->among, digest) ||
			 (is_numbered && !inventory_has(c->among, number))))
		return;
	if ((c->parts || c->n_due) && !count_parts(c, row, digest))
		return;
	inventory_add(&c->found, digest);
	if (is_numbered && !c->is_for_backup)
		inventory_add(&c->found, number);
}

static int may_go_on(struct inventory_scan *s, const struct count *c,
		     struct err *e)
{
	int64_t now_us = clock_mono_us(&s->admin->ground->clock);

	if (s->until_us == 0)
		s->until_us = now_us + (int64_t)LIMIT_INVENTORY_MS * 1000;
	if (now_us > s->until_us ||
	    worker_is_closing(&s->admin->ground->definer))
		return err_set(
			e, ERR_LIMIT,
			"reading the tables took more than %d s, or the node is stopping",
			LIMIT_INVENTORY_MS / 1000);
	if (s->n_rows + inventory_count(&c->found) > LIMIT_INVENTORY_ROWS)
		return err_set(
			e, ERR_LIMIT,
			"the tables have more than %d rows in total, which is the limit of a row inventory",
			LIMIT_INVENTORY_ROWS);
	return 0;
}

static int read_whole_side(struct inventory_scan *s, struct count *c,
			   struct err *e)
{
	const struct compare_side *side = &c->sides->list[c->side];
	const struct reader_sink sink = {.ctx = c, .row = count_row};
	struct reader_handle *h = NULL;

	int rc = may_go_on(s, c, e);
	if (!rc)
		rc = side->connector->read.open(&side->target, side->table, &h,
						e);
	for (int more = 1; !rc && more;) {
		more = side->connector->read.next(h, COMPARE_ROWS, &sink, e);
		rc = more < 0 ? more : may_go_on(s, c, e);
	}
	side->connector->read.close(h);
	return rc;
}

/* The caller clears what was found, in any case. */
static int count_side(struct inventory_scan *s, struct count *c, struct err *e)
{
	const Synod__Definition__Connection *k =
		c->sides->list[c->side].target.connection;

	if (s->silent & catalog_bit(k->id))
		return err_set(e, ERR_NETWORK, "%s is not responding", k->name);
	c->is_for_backup = s->is_for_backup;
	int rc = read_whole_side(s, c, e);
	value_buf_free(&c->buf);
	if (rc == ERR_NETWORK || rc == ERR_TIMEOUT)
		s->silent |= catalog_bit(k->id);
	return rc ? err_wrap(e, k->name) : 0;
}

/* -- tables that are put back ---------------------------------------------- */
struct wanted {
	uint32_t id;
	struct inventory inventory;
};

static void read_wanted(const struct kv *kv, void *ctx)
{
	struct wanted *w = ctx;

	inventory_read(&w->inventory, kv, w->id);
}

/* Whoever took a table out to empty it, or to make it anew, does not want it
 * emptied on the other sides. */
static int judge_inventory(struct inventory_scan *s,
			   const struct compare_sides *sides,
			   const struct inventory *inventory, struct err *e)
{
	const uint64_t n_all =
		inventory_count(inventory) /
		(definition_is_numbered(sides->list[0].table->table) ? 2 : 1);
	uint64_t n_due[LIMIT_CONNECTIONS] = {0};
	bool is_known = false;

	for (size_t i = 0; i < sides->n; i++) {
		struct count c = {sides, i, .among = inventory,
				  .n_due = i ? NULL : n_due};
		const uint64_t n_then =
			sides->list[i].table->side->n_holds ? n_due[i] : n_all;
		int rc = count_side(s, &c, e);
		is_known |= inventory_count(&c.found) > 0;
		inventory_clear(&c.found);
		if (rc)
			return rc;
		if ((c.n_rows == 0 && n_then) ||
		    (c.n_rows < n_then / 2 && c.n_rows + LOST_ROWS < n_then))
			return err_set(
				e, ERR_CHANGED,
				"%s has lost %s of its rows; "
				"they are treated as missing, not as deleted",
				sides->list[i].target.connection->name,
				c.n_rows ? "most" : "all");
	}
	return is_known ? 0
			: err_set(e, ERR_CHANGED,
				  "no row matches the recorded row inventory; "
				  "the columns may have changed");
}

static int fit_inventory(void *ctx, const struct catalog *catalog,
			 uint32_t table_id, struct err *e)
{
	struct inventory_scan *s = ctx;
	const struct catalog_table *t = catalog_table(catalog, table_id);
	struct wanted w = {.id = t->table->inventory_id};
	struct compare_sides sides;

	state_read(s->admin->ground->state, read_wanted, &w);
	if (inventory_count(&w.inventory) == 0)
		return err_set(
			e, ERR_NOTFOUND,
			"no row inventory was recorded when it was removed");
	inventory_sort(&w.inventory);
	s->spec.catalog = catalog;
	int rc = compare_sides_open_table(&sides, &s->spec, &s->ports, t, e);
	if (!rc)
		rc = judge_inventory(s, &sides, &w.inventory, e);
	compare_sides_close(&sides);
	inventory_clear(&w.inventory);
	return rc;
}

struct define_inventories inventory_scan_port(struct inventory_scan *s)
{
	return (struct define_inventories){.ctx = s, .fit = fit_inventory};
}

/* -- tables that are taken out --------------------------------------------- */
static int find_common_parts(struct inventory_scan *s,
			     const struct compare_sides *sides,
			     struct inventory *out, struct err *e)
{
	struct inventory parts[LIMIT_CONNECTIONS] = {0};
	int rc = 0;

	for (size_t i = sides->n; !rc && i-- > 0;) {
		struct count c = {sides, i, .parts = i ? NULL : parts};

		rc = count_side(s, &c, e);
		parts[i] = c.found;
		inventory_sort(&parts[i]);
	}
	*out = parts[0];
	for (size_t i = 1; i < sides->n; i++)
		inventory_clear(&parts[i]);
	return rc;
}

/* Only what all sides have: a row that is still on its way would look deleted
 * where it has not arrived. */
static int find_common(struct inventory_scan *s, const struct catalog_table *t,
		       struct inventory *out, struct err *e)
{
	struct compare_sides sides;

	int rc = compare_sides_open_table(&sides, &s->spec, &s->ports, t, e);
	if (!rc && t->parts)
		rc = find_common_parts(s, &sides, out, e);
	for (size_t i = 0; !rc && !t->parts && i < sides.n; i++) {
		struct count c = {&sides, i, .among = i ? out : NULL};
		rc = count_side(s, &c, e);
		inventory_clear(out);
		*out = c.found;
		inventory_sort(out);
	}
	compare_sides_close(&sides);
	return rc;
}

static bool is_side(const struct catalog_table *t, uint32_t connection_id,
		    const char *name)
{
	const Synod__Definition__Side *side = catalog_side(t, connection_id);

	return side && strcmp(side->table, name) == 0;
}

static bool is_copy_of(const Synod__Definition__Copy *copy,
		       const struct catalog_table *t)
{
	return copy->is_two_way && is_side(t, copy->source_id, copy->source) &&
	       is_side(t, copy->target_id, copy->target);
}

static bool has_copy(const Synod__Definition__Definition *d,
		     const struct catalog_table *t)
{
	for (size_t i = 0; i < d->n_copies; i++)
		if (is_copy_of(d->copies[i], t))
			return true;
	return false;
}

struct unhealed {
	uint32_t table_id;
	struct inventory *inventory;
};

/* Taken out again before its sides have healed: what they had alike the time
 * before still tells who did what. */
static void add_unhealed(const struct kv *kv, void *ctx)
{
	const struct unhealed *u = ctx;
	const struct ledger_put_back p = ledger_put_back_of(kv, u->table_id);

	if (p.owing)
		ledger_inventory_read(kv, p.inventory_id,
				      &u->inventory->digests);
}

static void add_taken(struct inventory_scan *s, const struct taken *taken)
{
	s->taken = mem_grow(s->taken, (s->n_taken + 1) * sizeof *s->taken);
	s->taken[s->n_taken++] = *taken;
	s->n_rows += inventory_count(&taken->inventory);
}

static void warn_no_inventory(const char *table, const char *removed,
			      const struct err *e)
{
	log_event(
		LOG_WARN, "inventory_not_taken",
		"table=%s what=\"%s is being removed from the sync without a record of its rows\" why=%s next=\"no action is needed unless you add it back: "
		"rows deleted in the meantime can then reappear, "
		"so first delete them on all sides\"",
		LOG_Q(table), removed, LOG_Q(SCRUB(NULL, e)));
}

static void take_inventory(struct inventory_scan *s,
			   const struct catalog_table *t,
			   Synod__Definition__Definition *next)
{
	struct taken taken = {.table_id = t->table->id};
	struct err e = {0};

	if (find_common(s, t, &taken.inventory, &e))
		warn_no_inventory(t->table->name, "the table", &e);
	state_read(s->admin->ground->state, add_unhealed,
		   &(struct unhealed){taken.table_id, &taken.inventory});
	inventory_sort(&taken.inventory);
	size_t n_rows = inventory_count(&taken.inventory);
	if (e.code || n_rows == 0 ||
	    s->n_rows + n_rows > LIMIT_INVENTORY_ROWS) {
		inventory_clear(&taken.inventory);
		return;
	}
	for (size_t i = 0; i < next->n_copies; i++) {
		if (!is_copy_of(next->copies[i], t))
			continue;
		next->copies[i]->inventory_id = taken.table_id;
		next->copies[i]->n_rows = n_rows;
	}
	add_taken(s, &taken);
}

/* -- sites that leave ------------------------------------------------------ */
struct leaving {
	const struct catalog_table *table;
	connection_set sites;
	struct inventory *inventory;
	struct ledger_join_walk walk;
	bool has_more;
};

/* Those of a departure that the revision at hand makes; else none. */
static connection_set find_leaving(const struct catalog *before,
				   const struct catalog_table *t,
				   const Synod__Definition__Departure *d)
{
	connection_set sites = 0;

	for (size_t i = 0; i < d->n_sites; i++) {
		const Synod__Definition__Connection *k =
			catalog_connection_named(before, d->sites[i]);
		sites |= k ? catalog_bit(k->id) & t->members : 0;
	}
	return sites;
}

static void add_unsure_key(void *ctx, struct bytes key)
{
	inventory_add(ctx, ledger_inventory_unsure(key));
}

/* A site lacks what is on its way to it, and still has what it had when it left
 * the time before, until it has been compared. */
static void add_unsure(const struct kv *kv, void *ctx)
{
	struct leaving *l = ctx;
	const Synod__Definition__Table *t = l->table->table;

	l->has_more = ledger_join_under_way(kv, &l->walk, add_unsure_key,
					    l->inventory);
	for (size_t i = 0; !l->has_more && i < t->n_sides; i++) {
		const Synod__Definition__Side *side = t->sides[i];
		const struct resync_replica copy = {
			.table_id = t->id,
			.connection_id = side->connection_id};

		if ((l->sites & catalog_bit(side->connection_id)) &&
		    side->inventory_id && resync_replica_requested(kv, copy))
			ledger_inventory_read(kv, side->inventory_id,
					      &l->inventory->digests);
	}
}

/* Only the first side is read: a site is often removed while it is away. */
static int find_left(struct inventory_scan *s, struct leaving *l, struct err *e)
{
	struct compare_sides sides;
	struct count c = {&sides, 0, .held_by = l->sites};

	int rc = compare_sides_open_table(&sides, &s->spec, &s->ports, l->table,
					  e);
	if (!rc)
		rc = count_side(s, &c, e);
	compare_sides_close(&sides);
	*l->inventory = c.found;
	l->walk = (struct ledger_join_walk){.table_id = l->table->table->id,
					    .mask = l->sites};
	state_read_steps(s->admin->ground->state, add_unsure, l, &l->has_more);
	inventory_sort(l->inventory);
	return rc;
}

static void take_departure(struct inventory_scan *s,
			   Synod__Definition__Departure *d,
			   Synod__Definition__Definition *next)
{
	struct taken taken = {.table_id = d->table_id};
	struct leaving l = {.table =
				    catalog_table(s->spec.catalog, d->table_id),
			    .inventory = &taken.inventory};
	struct err e = {0};

	if (!l.table || !l.table->is_two_way ||
	    l.table->table->sides[0]->is_site)
		return;
	l.sites = find_leaving(s->spec.catalog, l.table, d);
	if (!l.sites)
		return;
	if (find_left(s, &l, &e))
		warn_no_inventory(d->table, "a site", &e);
	const size_t n_rows = inventory_count(&taken.inventory);
	/* An empty one says something, too: no row there is an old one. */
	if (!e.code && s->n_rows + n_rows <= LIMIT_INVENTORY_ROWS) {
		d->inventory_id = taken.inventory_id = next->next_table_id++;
		d->n_rows = n_rows;
	}
	if (d->n_rows)
		add_taken(s, &taken);
	else
		inventory_clear(&taken.inventory);
}

/* -- the inventory of a backup --------------------------------------------- */
struct backup_lookup {
	uint32_t table_id;
	bool is_taken_over;
};

static void read_taken_over(const struct kv *kv, void *ctx)
{
	struct backup_lookup *l = ctx;
	struct takeover_table table;

	l->is_taken_over = takeover_table(kv, l->table_id, &table);
}

/* A table with connector state is not compared by it, and to list an API is
 * dear. One that is still being taken over needs the inventory that it has. */
static bool wants_backup_inventory(struct inventory_scan *s,
				   const struct catalog_table *t)
{
	struct backup_lookup l = {.table_id = t->table->id};

	for (connection_set rest = t->members; rest; rest &= rest - 1)
		if (catalog_uses_adapter(s->spec.catalog,
					 connection_first(rest)))
			return false;
	state_read(s->admin->ground->state, read_taken_over, &l);
	return t->is_two_way && !l.is_taken_over;
}

static int take_backup_inventory(struct inventory_scan *s,
				 const struct catalog_table *t, struct err *e)
{
	struct taken taken = {.table_id = t->table->id,
			      .inventory_id =
				      takeover_inventory_id(t->table->id)};

	int rc = find_common(s, t, &taken.inventory, e);
	/* That of an empty table takes the place of an older one, too. */
	inventory_add(&taken.inventory, 0);
	inventory_sort(&taken.inventory);
	if (!rc && s->n_rows + inventory_count(&taken.inventory) >
			   LIMIT_INVENTORY_ROWS)
		rc = err_set(
			e, ERR_LIMIT,
			"the tables need more than %d row hashes in total, "
			"which is the limit of a row inventory",
			LIMIT_INVENTORY_ROWS);
	if (rc)
		inventory_clear(&taken.inventory);
	else
		add_taken(s, &taken);
	return rc ? err_wrap(e, t->table->name) : 0;
}

size_t inventory_scan_for_backup(struct inventory_scan *s,
				 const Synod__Definition__Definition *d,
				 struct err *why)
{
	struct catalog *catalog = catalog_of(d);
	const struct catalog_table *t;
	size_t n_lacking = 0;

	s->spec.catalog = catalog;
	s->is_for_backup = true;
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		struct err e = {0};

		if (wants_backup_inventory(s, t) &&
		    take_backup_inventory(s, t, &e) && !n_lacking++)
			*why = e;
	}
	catalog_free(catalog);
	return n_lacking;
}

/* -- all of them ----------------------------------------------------------- */
/* Copies stand in the order of their age, those of one table together. */
static void forget_oldest(Synod__Definition__Definition *d)
{
	uint64_t n_rows = 0;
	uint32_t last_id = 0;

	for (size_t i = d->n_copies; i-- > 0;) {
		Synod__Definition__Copy *copy = d->copies[i];
		n_rows += copy->inventory_id != last_id ? copy->n_rows : 0;
		last_id = copy->inventory_id;
		if (n_rows > LIMIT_INVENTORY_ROWS)
			copy->n_rows = copy->inventory_id = 0;
	}
	for (size_t i = d->n_departures; i-- > 0;) {
		Synod__Definition__Departure *gone = d->departures[i];
		n_rows += gone->n_rows;
		if (n_rows > LIMIT_INVENTORY_ROWS)
			gone->n_rows = gone->inventory_id = 0;
	}
}

void inventory_scan_take(struct inventory_scan *s,
			 const Synod__Definition__Definition *current,
			 Synod__Definition__Definition *next)
{
	struct catalog *before = catalog_of(current), *after = catalog_of(next);
	const struct catalog_table *t;

	s->spec.catalog = before;
	for (size_t i = 0; (t = catalog_at(before, i)); i++)
		if (t->is_two_way && !catalog_table(after, t->table->id) &&
		    has_copy(next, t))
			take_inventory(s, t, next);
	for (size_t i = 0; i < next->n_departures; i++)
		if (catalog_table(after, next->departures[i]->table_id))
			take_departure(s, next->departures[i], next);
	forget_oldest(next);
	catalog_free(after);
	catalog_free(before);
}

bool inventory_scan_next(struct inventory_scan *s,
			 Synod__Command__Inventory *out)
{
	const size_t piece_bytes =
		(size_t)LIMIT_INVENTORY_PIECE_ROWS * INVENTORY_DIGEST_BYTES;

	if (s->next == s->n_taken)
		return false;
	const struct taken *t = &s->taken[s->next];
	size_t at = s->next_piece * piece_bytes;
	size_t left = t->inventory.digests.len - at;

	synod__command__inventory__init(out);
	out->table_id = t->table_id;
	out->inventory_id = t->inventory_id;
	out->piece = s->next_piece++;
	out->digests.data = t->inventory.digests.data + at;
	out->digests.len = left < piece_bytes ? left : piece_bytes;
	if (left <= piece_bytes) {
		s->next++;
		s->next_piece = 0;
	}
	return true;
}

void inventory_scan_give_up(struct inventory_scan *s,
			    Synod__Definition__Definition *next)
{
	for (size_t i = 0; i < s->n_taken; i++)
		for (size_t j = 0; j < next->n_copies; j++) {
			Synod__Definition__Copy *copy = next->copies[j];
			if (copy->inventory_id == s->taken[i].table_id)
				copy->n_rows = copy->inventory_id = 0;
		}
	for (size_t i = 0; i < s->n_taken; i++)
		for (size_t j = 0; j < next->n_departures; j++) {
			Synod__Definition__Departure *d = next->departures[j];
			if (d->inventory_id == s->taken[i].inventory_id)
				d->n_rows = d->inventory_id = 0;
		}
	s->next = s->n_taken;
}
