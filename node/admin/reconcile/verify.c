/* Requests to verify a sync, and reports of what differs. The state has only
 * the keys of differing rows; their values are read again by a comparison. */
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/diff/answer.h"
#include "proto/keyless.h"
#include "proto/level.h"

/* Conflicts that are searched for the open ones, for each page. */
enum { CONFLICTS_MAX = 20000 };

/* Its ID is its place in the page, because the key may be withheld. */
static Synod__Admin__Difference *new_difference(struct arena *arena,
						size_t place)
{
	Synod__Admin__Difference *d = arena_alloc(arena, sizeof *d);

	synod__admin__difference__init(d);
	d->id = (ProtobufCBinaryData){sizeof place,
				      arena_copy(arena, &place, sizeof place)};
	return d;
}

/* The key of a row in a table without one is a digest of its values. */
static char *key_text(struct arena *arena, const struct shown_table *shown,
		      struct bytes key)
{
	char text[32] = "row=";

	if (!keyless_is(shown->table))
		return admin_key(arena, shown, key);
	if (shown_is_key_withheld(shown))
		return command_text("row=" SHOWN_WITHHELD);
	for (size_t i = 0; i < key.len; i++)
		phrase_add(text, sizeof text, "%02x", key.data[i]);
	return arena_strdup(arena, text);
}

static uint64_t find_letter(const struct kv *kv,
			    const Synod__Definition__Table *t, struct bytes key)
{
	uint64_t id = 0;

	for (size_t i = 0; i < t->n_sides && !id; i++) {
		const uint32_t connection_id = t->sides[i]->connection_id;

		id = ledger_parked(kv, connection_id, t->id, key);
		id = id ? id : ledger_untold(kv, connection_id, t->id, key);
	}
	return id;
}

/* -- recorded differences -------------------------------------------------- */

struct report_page {
	struct arena *arena;
	const struct catalog *catalog;
	const struct catalog_table *table;
	struct shown_table shown;
	struct bytes *keys; /* one for each row */
	struct verification_walk walk;
	size_t limit;
	Synod__Admin__ReconcileResponse body;
};

/* The first source comes first, as in the comparison. */
static size_t list_names(struct report_page *p, connection_set set, char ***out)
{
	const Synod__Definition__Table *t = p->table->table;
	const uint32_t first_id = verification_owner(p->table);
	char **names = arena_zero(p->arena, t->n_sides, sizeof *names);
	size_t n = 0;

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c = catalog_connection(
			p->catalog, t->sides[i]->connection_id);

		if (!c || !(set & catalog_bit(c->id)))
			continue;
		names[n++] = c->id == first_id ? names[0] : c->name;
		if (c->id == first_id)
			names[0] = c->name;
	}
	*out = names;
	return n;
}

static void add_recorded(struct report_page *p, const struct kv *kv,
			 const struct verification_difference *recorded,
			 connection_set sides)
{
	Synod__Admin__Difference *d = new_difference(p->arena, p->body.n_rows);
	const struct bytes key = {
		arena_copy(p->arena, recorded->key.data, recorded->key.len),
		recorded->key.len};
	const connection_set present = recorded->present;

	p->keys[p->body.n_rows] = key;
	d->key = viewer_hides_key(kv, p->table->table->id, key)
			 ? command_text(SHOWN_ERASED)
			 : key_text(p->arena, &p->shown, key);
	d->kind = command_text(verification_kind_name(
		verification_kind_of(present, present | recorded->differing,
				     verification_owner(p->table))));
	d->n_having = list_names(p, present, &d->having);
	/* A side that lacks a row and does not differ is not meant to have it.
	 */
	d->n_lacking = list_names(
		p,
		sides & ~present &
			(present & catalog_bit(verification_owner(p->table))
				 ? recorded->differing
				 : ~recorded->differing),
		&d->lacking);
	d->n_differing =
		list_names(p, present & recorded->differing, &d->differing);
	d->first_seen_us = recorded->first_seen_us;
	d->letter = find_letter(kv, p->table->table, key);
	p->body.rows[p->body.n_rows++] = d;
}

static void add_conflicts(struct report_page *p, const struct kv *kv)
{
	struct ledger_conflict *c = arena_alloc(p->arena, sizeof *c);
	struct ledger_figures figures;
	uint64_t from = 1;

	ledger_figures(kv, &figures);
	for (uint64_t i = 0, n_open = figures.n_conflicts_open;
	     i < CONFLICTS_MAX && n_open && ledger_next_conflict(kv, from, c);
	     i++, from = c->id + 1) {
		if (!conflict_is_open(c->state))
			continue;
		n_open--;
		for (size_t j = 0;
		     c->table_id == p->table->table->id && j < p->body.n_rows;
		     j++)
			if (bytes_compare(p->keys[j], c->key) == 0)
				p->body.rows[j]->conflict = c->id;
	}
}

static void read_report_page(const struct kv *kv, void *ctx)
{
	struct report_page *p = ctx;
	const uint32_t table_id = p->table->table->id;
	struct verification_difference d;
	struct verification_table t;
	bool is_full = false;

	verification_table_read(kv, table_id, &t);
	p->body.erasure_id =
		erasure_unlisted(kv, table_id, t.result.begun_index);
	p->body.rows = arena_zero(p->arena, p->limit, sizeof p->body.rows[0]);
	p->keys = arena_zero(p->arena, p->limit, sizeof *p->keys);
	while (!is_full &&
	       verification_difference_next(kv, table_id, &p->walk, &d)) {
		add_recorded(p, kv, &d, t.result.sides);
		is_full = p->body.n_rows == p->limit ||
			  p->arena->used_bytes >= LIMIT_TAIL_BYTES;
	}
	if (is_full)
		p->body.cursor = (ProtobufCBinaryData){
			sizeof p->walk.key_digest, p->walk.key_digest};
	add_conflicts(p, kv);
}

/* Returns false if it has refused the request. */
static bool begin_reading(struct admin *admin, struct door_request *request,
			  struct report_page *p)
{
	const struct comparison_wish wish = {.sync = p->table->sync,
					     .table = p->table->table,
					     .keys = p->keys,
					     .n_keys = p->body.n_rows};

	p->body.id = comparison_begin_or_refuse(admin, request, &wish);
	return p->body.id != 0;
}

static void answer_report(struct admin *admin, struct door_request *request,
			  const Synod__Admin__ReconcileRequest *in,
			  const Synod__Definition__Table *table)
{
	struct report_page p = {
		.arena = &admin->arena,
		.catalog = runner_catalog(admin->run),
		.table = catalog_table(runner_catalog(admin->run), table->id),
		.walk.has_begun = in->cursor.len > 0,
		.limit = in->limit && in->limit < LIMIT_COMPARE_ROWS
				 ? in->limit
				 : LIMIT_COMPARE_ROWS,
		.body = SYNOD__ADMIN__RECONCILE_RESPONSE__INIT};
	struct viewer viewer = admin_viewer(request, p.catalog);

	if (in->cursor.len && in->cursor.len != sizeof p.walk.key_digest) {
		admin_refuse(request, ERR_INVALID,
			     "the cursor is not a valid report cursor; "
			     "run the command again",
			     NULL);
		return;
	}
	if (in->cursor.len)
		memcpy(p.walk.key_digest, in->cursor.data, in->cursor.len);
	p.shown = viewer_table(&viewer, NULL, p.table);
	viewer_clear(&viewer);
	state_read(admin->ground->state, read_report_page, &p);
	if (!p.body.n_rows || in->without_values ||
	    begin_reading(admin, request, &p))
		admin_reply(request, &p.body.base);
}

/* -- their values ---------------------------------------------------------- */

struct values_page {
	struct arena *arena;
	const struct catalog_table *table;
	const struct comparison_state *state;
	Synod__Admin__ReconcileResponse *body;
};

static void read_values_page(const struct kv *kv, void *ctx)
{
	const struct values_page *p = ctx;
	const Synod__Definition__Table *t = p->table->table;
	const struct comparison_state *s = p->state;
	size_t bytes = 0, place = 0;

	p->body->rows = arena_zero(p->arena, s->report->n, sizeof(void *));
	for (size_t i = 0; i < s->report->n; i++) {
		const struct differ_row *row = &s->report->rows[i];
		const bool is_hidden =
			viewer_hides_key(kv, t->id, row->log_key);

		while (place < s->n_keys &&
		       bytes_compare(s->keys[place], row->key) != 0)
			place++;
		Synod__Admin__Difference *d = new_difference(p->arena, place);

		d->key = is_hidden ? command_text(SHOWN_ERASED) : row->row->key;
		d->letter = find_letter(kv, t, row->log_key);
		d->fields = arena_zero(p->arena, row->row->n_fields,
				       sizeof(void *));
		for (; !is_hidden && d->n_fields < row->row->n_fields;
		     d->n_fields++)
			d->fields[d->n_fields] = answer_field(
				row->row->fields[d->n_fields], p->arena);
		bytes += synod__admin__difference__get_packed_size(d);
		p->body->is_cut = bytes > LIMIT_TAIL_BYTES;
		if (p->body->is_cut)
			return;
		p->body->rows[p->body->n_rows++] = d;
	}
}

static void answer_values(struct admin *admin, struct door_request *request,
			  const struct comparison_state *s)
{
	Synod__Admin__ReconcileResponse body =
		SYNOD__ADMIN__RECONCILE_RESPONSE__INIT;
	struct values_page p = {&admin->arena, NULL, s, &body};

	if (s->e.code) {
		admin_refuse(request, s->e.code, s->e.text, "synodctl doctor");
		return;
	}
	if (s->is_done && s->report->n)
		p.table = catalog_table(runner_catalog(admin->run),
					s->report->rows[0].table_id);
	if (s->is_done && (s->n_tables != 1 || (s->report->n && !p.table))) {
		admin_refuse(request, ERR_CHANGED,
			     "the definition of the table has changed",
			     "synodctl verify status");
		return;
	}
	if (s->is_done && s->tables[0]->problem[0]) {
		admin_refuse(request, ERR_SCHEMA, s->tables[0]->problem,
			     "synodctl doctor");
		return;
	}
	body.is_done = s->is_done;
	if (p.table)
		state_read(admin->ground->state, read_values_page, &p);
	admin_reply(request, &body.base);
}

static void look_at_values(struct admin *admin, struct door_request *request,
			   const Synod__Admin__ReconcileRequest *in)
{
	struct comparison_state s;

	if (!comparison_look(admin, in->id, &s)) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the node has restarted, or this page of the report has expired",
			"synodctl verify report");
		return;
	}
	answer_values(admin, request, &s);
	if (s.is_done || in->is_over)
		comparison_end(admin, in->id);
}

/* -- the request ----------------------------------------------------------- */

static void request_run(struct admin *admin, struct door_request *request,
			const Synod__Definition__Sync *sync,
			const Synod__Definition__Table *table)
{
	Synod__Command__Verify body = SYNOD__COMMAND__VERIFY__INIT;

	body.sync_id = sync->id;
	body.table_id = table ? table->id : 0;
	admin_do(admin, request, &body.base, "verification has been requested",
		 "synodctl verify status");
}

static void admin_reconcile(struct admin *admin, struct door_request *request,
			    const Synod__Admin__Request *asked)
{
	const Synod__Admin__ReconcileRequest *in = asked->reconcile;
	const bool is_run =
		in->action == SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN;
	const Synod__Definition__Table *table = NULL;

	if (admin->ground->members.level < LEVEL_RECONCILE) {
		admin_refuse(
			request, ERR_REFUSED,
			"verification requires cluster feature version 4; "
			"upgrade all nodes, and use `sync compare` until then",
			"synodctl node list -o wide");
		return;
	}
	if (in->action == SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__VALUES) {
		look_at_values(admin, request, in);
		return;
	}
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);

	if (!sync)
		return;
	if (in->table[0] || !is_run) {
		table = admin_find_table(sync, request, in->table);
		if (!table)
			return;
	}
	if (is_run)
		request_run(admin, request, sync, table);
	else
		answer_report(admin, request, in, table);
}

/* A report exports rows in bulk, so each page is recorded. */
const struct request_type request_reconcile = {
	.body = SYNOD__ADMIN__REQUEST__BODY_RECONCILE,
	.handle = admin_reconcile,
	.rules = {{.when = "REPORT",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "sync table"},
		  {.when = "VALUES",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_NONE},
		  {.when = "RUN",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync table"}},
};
