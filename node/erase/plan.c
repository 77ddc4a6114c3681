/* The plan of an erasure. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/digest.h"
#include "base/phrase.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/erase/inner.h"

enum { KEYS_SHOWN = 20, KEYS_TEXT_MAX = 4096, VALUE_TEXT_MAX = 128 };

char *erase_text(struct erase_work *w, const char *fmt, ...)
{
	char text[ERR_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	return arena_strdup(&w->arena, text);
}

void erase_warn(struct erase_work *w, char *text)
{
	for (size_t i = 0; i < w->result.n_warnings; i++)
		if (strcmp(w->result.warnings[i], text) == 0)
			return;
	ERASE_APPEND(&w->arena, w->result.warnings, w->result.n_warnings, text);
}

Synod__Admin__EraseItem *erase_new_item(struct erase_work *w,
					const char *system, const char *state,
					const char *detail)
{
	Synod__Admin__EraseItem *item = arena_alloc(&w->arena, sizeof *item);

	synod__admin__erase_item__init(item);
	item->system = command_text(system);
	item->state = command_text(state);
	item->detail = command_text(detail);
	return item;
}

Synod__Admin__EraseItem *erase_add_item(const struct erase_side *s,
					const char *state, const char *detail)
{
	struct erase_work *w = s->w;
	Synod__Admin__EraseItem *item =
		erase_new_item(w, erase_side_name(s), state, detail);

	item->sync = s->table->entry->sync->name;
	item->table = s->side->table;
	item->n_rows = s->table->n_accepted;
	item->is_kept = s->table->is_kept;
	ERASE_APPEND(&w->arena, w->result.items, w->result.n_items, item);
	return item;
}

/* -- systems --------------------------------------------------------------- */
/* Does another sync's item stand for this side? Writers come first, then the
 * readers, and then former tables. */
static bool is_reported_elsewhere(const struct erase_side *s)
{
	const struct erase_table *own = s->table;

	if (own->is_current && s->side->is_target)
		return false;
	for (size_t i = 0; i < s->w->n_reached; i++) {
		struct erase_table *t = s->w->reached[i];

		if (t->is_kept != own->is_kept)
			continue;
		for (size_t k = 0; t->n_accepted && k < t->def->n_sides; k++) {
			const struct erase_side other = {s->w, t,
							 t->def->sides[k]};

			if (strcmp(other.side->table, s->side->table) != 0 ||
			    strcmp(erase_side_name(&other),
				   erase_side_name(s)) != 0)
				continue;
			if (t->is_current && !own->is_current)
				return true;
			if (t->is_current == own->is_current &&
			    t->n_accepted >= own->n_accepted &&
			    ((t->is_current && other.side->is_target) ||
			     t->def->id < own->def->id))
				return true;
		}
	}
	return false;
}

void erase_each_side(struct erase_work *w,
		     void (*visit)(const struct erase_side *s, void *ctx),
		     void *ctx)
{
	for (size_t i = 0; i < w->n_reached; i++) {
		struct erase_table *t = w->reached[i];

		for (size_t k = 0; t->n_accepted && k < t->def->n_sides; k++) {
			const struct erase_side s = {w, t, t->def->sides[k]};

			if (!is_reported_elsewhere(&s))
				visit(&s, ctx);
		}
	}
}

const char *erase_why_unwritten(const struct erase_side *s)
{
	if (!s->table->is_current)
		return ERASE_NOT_REPLICATED;
	if (!s->side->is_target)
		return "Synod does not write this source; delete the rows there";
	if (erase_side_kind(s) == SIDE_FILES)
		return "files that were already written keep the values";
	if (s->table->deactivating & catalog_bit(s->side->connection_id))
		return "its records are only deactivated; delete them there";
	if (sync_is_shadow(s->table->entry->sync))
		return "the sync is in shadow mode; delete the rows there";
	if (s->table->def->off_percent)
		return "rows whose flag is off are not written; delete them there";
	return NULL;
}

/* A key is erased even if no row has it, so that late changes are suppressed.
 */
static size_t count_found_rows(const struct erase_table *t)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n_rows; i++)
		n += t->rows[i]->verdict == ROW_ACCEPTED &&
		     (t->rows[i]->present || t->rows[i]->is_logged ||
		      t->rows[i]->is_alias);
	return n;
}

static void plan_side(const struct erase_side *s, void *ctx)
{
	const struct erase_table *t = s->table;
	const connection_set bit = catalog_bit(s->side->connection_id);
	const char *why = erase_why_unwritten(s);
	size_t n = 0;

	for (size_t i = 0; i < t->n_rows; i++)
		n += t->rows[i]->verdict == ROW_ACCEPTED &&
		     (t->rows[i]->present & bit);
	if (t->is_kept && (why = erase_why_versions_stay(s)))
		erase_add_item(s, ERASE_BEYOND_REACH, why);
	else if (t->is_kept)
		erase_add_item(
			s, "keep",
			"Synod removes its earlier versions, and changes no row")
			->n_rows = t->unread & bit ? count_found_rows(t) : n;
	else if (erase_side_kind(s) != SIDE_READABLE || (t->deactivating & bit))
		erase_add_item(s, why ? ERASE_BEYOND_REACH : "send tombstone",
			       why ? why : "");
	else if (t->unread & bit)
		erase_add_item(s, why ? "not checked" : "delete",
			       why ? why : "it could not be read")
			->n_rows = count_found_rows(t);
	else if (!count_found_rows(t))
		erase_add_item(s, ERASE_NOT_FOUND, "");
	else if (!n)
		erase_add_item(s, "already gone", "")->n_rows =
			count_found_rows(t);
	else
		erase_add_item(s, why ? ERASE_STILL_THERE : "delete",
			       why ? why : "")
			->n_rows = n;
}

static void add_gap_once(struct erase_work *w, Synod__Admin__EraseItem *gap)
{
	for (size_t i = 0; i < w->result.n_items; i++) {
		const Synod__Admin__EraseItem *item = w->result.items[i];

		if (strcmp(item->system, gap->system) == 0 &&
		    strcmp(item->table, gap->table) == 0 &&
		    strcmp(item->detail, gap->detail) == 0)
			return;
	}
	ERASE_APPEND(&w->arena, w->result.items, w->result.n_items, gap);
}

/* -- rows ------------------------------------------------------------------ */
static void decide_visibility(const struct kv *kv, void *arg)
{
	const struct erase_work *w = arg;
	struct viewer viewer = {.catalog = w->spec.catalog};

	for (size_t i = 0; i < w->n_reached; i++) {
		struct erase_table *t = w->reached[i];
		struct catalog_table entry = *t->entry;

		entry.is_current = t->is_current;
		t->shown = viewer_table(&viewer, kv, &entry);
	}
	viewer_clear(&viewer);
}

static void print_row_key(const struct erase_table *t, struct bytes key,
			  char out[KEYS_TEXT_MAX])
{
	struct value_reader in = value_reader(key);
	char text[VALUE_TEXT_MAX];
	struct value v;

	for (size_t i = 0; i < t->n_key_fields && value_read(&in, &v); i++) {
		const Synod__Definition__Field *f = t->def->fields[i];

		v = native_bare(&v, f->native);
		phrase_add(out, KEYS_TEXT_MAX, "%s%s=%s", i ? " " : "", f->name,
			   shown_value(&t->shown, i, &v, text, sizeof text));
	}
}

/* Is it an earlier ID of a table that the plan lists anyway? */
static bool is_superseded(const struct erase_work *w,
			  const struct erase_table *t)
{
	for (size_t i = 0; !t->is_current && i < w->n_reached; i++) {
		const struct erase_table *other = w->reached[i];

		if (other->def->id > t->def->id && other->n_accepted &&
		    other->is_kept == t->is_kept &&
		    other->entry->sync->id == t->entry->sync->id &&
		    strcmp(other->def->name, t->def->name) == 0)
			return true;
	}
	return false;
}

static void warn_of_changed_keys(struct erase_work *w,
				 const struct erase_table *t)
{
	bool is_reused = false, has_moved = false;

	for (size_t i = 0; i < t->n_rows; i++) {
		const struct erase_row *row = t->rows[i];

		is_reused |=
			row->is_earlier_key && row->verdict == ROW_REJECTED;
		has_moved |=
			row->is_named && row->has_later_key && !row->present;
	}
	if (is_reused)
		erase_warn(
			w,
			erase_text(
				w,
				"an earlier key in %s was reused by another row, "
				"so its history stays visible until the purge",
				t->def->name));
	if (has_moved)
		erase_warn(
			w,
			erase_text(
				w,
				"a requested row of %s has another key by now, "
				"which is not erased; give its current key",
				t->def->name));
}

static void plan_table(struct erase_work *w, const struct erase_table *t)
{
	Synod__Admin__EraseTable *out = arena_alloc(&w->arena, sizeof *out);
	char keys[KEYS_TEXT_MAX] = "";

	for (size_t i = 0, n = 0; i < t->n_rows && n < KEYS_SHOWN; i++) {
		const struct erase_row *row = t->rows[i];

		if (row->verdict != ROW_ACCEPTED)
			continue;
		phrase_add(keys, sizeof keys, "%s", n++ ? "\n" : "");
		print_row_key(t, row->key, keys);
		if (row->is_earlier_key)
			phrase_add(keys, sizeof keys, " (earlier key)");
	}
	if (t->n_accepted > KEYS_SHOWN)
		phrase_add(keys, sizeof keys, "\n...");
	synod__admin__erase_table__init(out);
	out->sync = t->entry->sync->name;
	out->table = t->def->name;
	out->n_rows = t->n_accepted;
	out->reason = command_text(t->reason);
	out->keys = arena_strdup(&w->arena, keys);
	const size_t n_found = t->is_copy ? 0 : count_found_rows(t);

	w->result.n_kept += t->is_kept ? n_found : 0;
	w->result.n_rows +=
		!t->is_kept || erase_is_anonymizing(w) ? n_found : 0;
	if (t->is_kept)
		ERASE_APPEND(&w->arena, w->result.kept_tables,
			     w->result.n_kept_tables, out);
	else
		ERASE_APPEND(&w->arena, w->result.tables, w->result.n_tables,
			     out);
	warn_of_changed_keys(w, t);
	for (size_t i = 0; i < t->n_gaps; i++)
		add_gap_once(w, t->gaps[i]);
}

static bool is_known_key(const struct erase_work *w, struct bytes key)
{
	for (size_t i = 0; i < w->n_reached; i++) {
		const struct erase_row *row =
			w->reached[i]->is_root
				? erase_find_row(w->reached[i], key)
				: NULL;

		if (row && (row->present || row->is_logged || row->is_alias))
			return true;
	}
	return false;
}

static void report_unknown_keys(struct erase_work *w, size_t n)
{
	Synod__Admin__EraseItem *item = erase_new_item(
		w, "requested keys", ERASE_NOT_FOUND,
		"check their case and spaces; "
		"a row whose key is spelled differently was not erased");

	item->table = w->root->def->name;
	item->n_rows = n;
	add_gap_once(w, item);
}

/* The warnings of an erasure go into its receipt, so only a plan names keys. */
static void warn_of_unknown_keys(struct erase_work *w)
{
	const struct erase_table *t = w->root;
	char keys[KEYS_TEXT_MAX] = "";
	size_t n = 0;

	for (size_t i = 0; i < t->n_rows; i++) {
		if (!t->rows[i]->is_named || is_known_key(w, t->rows[i]->key) ||
		    ++n > KEYS_SHOWN ||
		    w->request->action != ERASE_ACTION(PLAN))
			continue;
		phrase_add(keys, sizeof keys, "%s", n > 1 ? ", " : ": ");
		print_row_key(t, t->rows[i]->key, keys);
	}
	if (n)
		erase_warn(
			w,
			erase_text(
				w,
				"%zu requested key%s matched no row in any side, journal or the change log%s",
				n, phrase_s(n), keys));
	if (n)
		report_unknown_keys(w, n);
	if (!t->is_current)
		erase_warn(
			w,
			erase_text(
				w,
				"%s is no longer replicated, so its foreign keys were not followed",
				t->def->name));
}

static void mention_anonymizing(struct erase_work *w)
{
	for (size_t i = 0; i < w->n_reached; i++) {
		const struct erase_table *t = w->reached[i];

		if (!t->n_accepted || t->is_kept || t->is_root || t->is_copy)
			continue;
		erase_warn(
			w,
			erase_text(
				w,
				"rows of %s are deleted too; "
				"to keep them, overwrite the personal values in %s instead, "
				"and then run this command with --anonymize",
				t->def->name, w->root->def->name));
		return;
	}
}

/* Independent of the order in which the rows were found. */
static char *hash_rows(struct erase_work *w)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < w->n_reached; i++) {
		const struct erase_table *t = w->reached[i];

		for (size_t k = 0; k < t->n_rows; k++)
			if (t->rows[k]->verdict == ROW_ACCEPTED)
				sum += digest64_seed(
					t->rows[k]->key.data,
					t->rows[k]->key.len,
					t->def->id | (uint64_t)t->is_kept
							     << 32);
	}
	return erase_text(w, "%016" PRIx64, sum);
}

static void describe_plan(struct erase_work *w)
{
	Synod__Admin__EraseItem *purge = erase_new_item(
		w, "all nodes", "purge",
		"this also deletes the history of all tables up to now");

	erase_read_state(w, decide_visibility, w);
	erase_each_side(w, plan_side, NULL);
	for (size_t i = 0; i < w->n_reached; i++)
		if (w->reached[i]->n_accepted &&
		    !is_superseded(w, w->reached[i]))
			plan_table(w, w->reached[i]);
	add_gap_once(w, erase_new_item(w, "backups", ERASE_BEYOND_REACH,
				       "older ones keep the values; "
				       "after a restore, run erase --reapply"));
	purge->time_us = w->ports.wall_us(w->ports.ctx) +
			 (int64_t)w->request->within_ms * 1000;
	ERASE_APPEND(&w->arena, w->result.items, w->result.n_items, purge);
	if (w->root)
		warn_of_unknown_keys(w);
	if (w->root && w->request->action == ERASE_ACTION(PLAN))
		mention_anonymizing(w);
	w->result.plan = hash_rows(w);
}

/* -- the whole ------------------------------------------------------------- */
struct state_check {
	const struct erase_work *w;
	const struct erase_table *busy;
	uint64_t deleting_id; /* an erasure that has deleted a row to keep */
};

/* The targets lack such a row, and would never get its current version. */
static void find_deleted_row(const struct kv *kv, void *arg)
{
	struct state_check *c = arg;
	const struct erase_table *t = c->w->root;

	for (size_t i = 0; i < t->n_rows && !c->deleting_id; i++)
		if (t->rows[i]->is_named && t->rows[i]->present)
			c->deleting_id =
				erasure_id_of(kv, t->def->id, t->rows[i]->key);
}

/* A restore or an undo can write a database directly, past the suppression. */
static void find_running_restore(const struct kv *kv, void *arg)
{
	struct state_check *c = arg;
	struct repair_record r;

	for (size_t i = 0; i < c->w->n_reached; i++) {
		const struct erase_table *t = c->w->reached[i];
		const struct repair_table last =
			repair_journal_table(kv, t->def->id);

		if (t->n_accepted && repair_table_is_running(&last) &&
		    repair_journal_get(kv, last.repair_id, &r) &&
		    (r.at_us || r.undo_id))
			c->busy = t;
	}
}

int erase_plan(struct erase_work *w, struct err *e)
{
	const Synod__Admin__EraseRequest *request = w->request;
	struct state_check check = {.w = w};

	if ((request->is_reapply && erase_read_export(w, e)) ||
	    erase_reach_tables(w, e) || (w->root && erase_read_keys(w, e)))
		return e->code;
	w->progress = "reading the change log";
	if (erase_read_past(w, e))
		return e->code;
	w->progress = "looking up rows";
	if (erase_find_exported(w, e) || erase_find_rows(w, e))
		return e->code;
	if (w->root && w->root->is_kept)
		erase_read_state(w, find_deleted_row, &check);
	if (check.deleting_id)
		return err_set(
			e, ERR_REFUSED,
			"erasure %" PRIu64
			" has deleted a requested row from the targets; "
			"to replicate it again, delete it and its dependent rows in the source, and insert them again",
			check.deleting_id);
	describe_plan(w);
	if (request->plan[0] && strcmp(request->plan, w->result.plan) != 0)
		return err_set(
			e, ERR_CHANGED,
			"nothing was erased, because the rows have changed since the plan; "
			"review a new plan");
	erase_read_state(w, find_running_restore, &check);
	if (check.busy)
		return err_set(e, ERR_BUSY,
			       "a restore or undo of table %s is running; "
			       "try again when it has finished",
			       check.busy->def->name);
	return 0;
}
