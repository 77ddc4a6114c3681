#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/definitions/table_version.h"
#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/dead_letter/rekeyed.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/dlq_held.h"
#include "node/admin/newest.h"
#include "node/task/viewer/reason.h"
#include "proto/batching.h"

enum { LIST_MAX = 200, SCAN_MAX = 5000, ACT_MAX = 1000 };

static const char list_hint[] = "synodctl dlq list";

struct letters_read {
	struct viewer *viewer; /* NULL if nothing is listed */
	const struct catalog *catalog;
	struct arena *arena;
	const char *sync;           /* "": all */
	const char *table, *search; /* NULL or "": any */
	struct arena *scratch;      /* for a search; cleared for each letter */
	uint64_t from_id, id;
	uint64_t before_id; /* 0: no limit */
	uint64_t newest;    /* a list: so many are asked for; 0: all */
	uint64_t upto_id;   /* an act: the last one it is about */
	uint32_t max;
	bool is_replay;          /* only what can be */
	uint32_t held;           /* an act: only this enum held_kind */
	uint64_t n_held;         /* that a replay has skipped */
	const uint64_t *replays; /* only what was refused at these entries */
	size_t n_replays;
	Synod__Admin__LetterInfo **list;
	uint64_t *ids; /* instead of list: what an act is about */
	size_t n;
	uint64_t next_id;
	const struct kv *kv; /* while it lends */
};

/* What a discard of it is about. */
static void tell_row(const struct letters_read *r,
		     const struct ledger_letter *l,
		     Synod__Admin__LetterInfo *out)
{
	const struct chain_key chain =
		chain_of(l->connection_id, l->table_id, l->key);
	struct chain_key at = chain;
	uint64_t id;

	out->first_id =
		ledger_parked(r->kv, l->connection_id, l->table_id, l->key);
	out->takes_each = ledger_is_told_events(
		catalog_table(r->catalog, l->table_id), l->connection_id);
	while (chain_next(r->kv, &chain, &at, &id))
		out->n_of_row += id != 0;
}

/* A change that waits for a row which its target cannot read has no error of
 * its own, and the unread row's dead letter is not part of its chain. */
static void explain_waiting(struct letters_read *r,
			    const struct ledger_letter *l,
			    Synod__Admin__LetterInfo *out)
{
	if (l->behind_id || l->code || l->text[0])
		return;
	out->behind_id =
		ledger_untold(r->kv, l->connection_id, l->table_id, l->key);
	out->text = command_text(
		out->behind_id
			? "queued until the connection can read its own version of the row"
			: "queued behind a dead letter that is gone");
}

static Synod__Admin__LetterInfo *info_of(struct letters_read *r,
					 const struct ledger_letter *l)
{
	Synod__Admin__LetterInfo *out = arena_alloc(r->arena, sizeof(*out));
	const struct catalog_table *table = table_version_describe(
		r->kv, r->catalog, l->table_id, l->revision, r->arena);
	const Synod__Definition__Connection *connection =
		catalog_connection(r->catalog, l->connection_id);
	const struct shown_table shown =
		viewer_row(r->viewer, r->kv, table, l->key, l->index);
	struct change change;

	synod__admin__letter_info__init(out);
	out->id = l->id;
	out->index = l->index;
	out->sync = arena_strdup(r->arena, table ? table->sync->name : "?");
	out->connection =
		arena_strdup(r->arena, connection ? connection->name : "?");
	out->table = arena_strdup(r->arena, table ? table->table->name : "?");
	out->key = admin_key(r->arena, &shown, l->key);
	out->op = command_text(change_decode(l->change, &change)
				       ? "?"
				       : change_op_name(change.op));
	out->n_cells = admin_cells(r->arena, &shown, l->change, CELLS_SHORT,
				   &out->cells);
	Synod__Admin__Cell *message =
		r->id ? admin_message(r->arena, &shown, l->change) : NULL;
	if (message) {
		out->cells = arena_widen(r->arena, out->cells, out->n_cells, 1,
					 sizeof(void *));
		out->cells[out->n_cells++] = message;
	}
	out->behind_id = l->behind_id;
	out->code = command_text(l->code ? err_name(l->code) : "");
	out->text =
		arena_strdup(r->arena, ROW_REASON(r->viewer, &shown, l->text));
	out->time_us = l->time_us;
	explain_waiting(r, l, out);
	if (r->id)
		tell_row(r, l, out);
	return out;
}

/* False if the table was only redefined: its new load replaces the change. */
static bool is_table_removed(const struct catalog *catalog, uint32_t table_id)
{
	const struct catalog_table *t = catalog_table(catalog, table_id);

	if (!t || t->is_current || t->successor_id)
		return false;
	const Synod__Definition__Sync *sync =
		catalog_sync_named(catalog, t->sync->name);

	for (size_t i = 0; sync && i < sync->n_tables; i++)
		if (strcmp(sync->tables[i]->name, t->table->name) == 0)
			return false;
	return true;
}

/* Its table has another key now, and no comparison can replace it. */
static bool has_obsolete_key(const struct catalog *catalog,
			     const struct ledger_letter *l)
{
	const struct catalog_table *t = catalog_table(catalog, l->table_id);

	return t && t->successor_id &&
	       !rekeyed_may_compare(catalog_table(catalog, t->successor_id),
				    l->connection_id);
}

/* Not so what may be newer than others have it, and what waits behind that. */
static bool can_be_replayed(const struct letters_read *r, const struct kv *kv,
			    const struct ledger_letter *l)
{
	return !ledger_untold(kv, l->connection_id, l->table_id, l->key) &&
	       !is_table_removed(r->catalog, l->table_id) &&
	       !has_obsolete_key(r->catalog, l);
}

static bool is_of_replays(const struct letters_read *r, uint64_t index)
{
	for (size_t i = 0; i < r->n_replays; i++)
		if (r->replays[i] == index)
			return true;
	return false;
}

/* Searches what `dlq show` prints, ignoring the case of ASCII letters. */
static bool has_text(const struct letters_read *r,
		     const struct catalog_table *table,
		     const struct ledger_letter *l)
{
	const Synod__Definition__Connection *connection =
		catalog_connection(r->catalog, l->connection_id);
	const struct shown_table shown =
		viewer_row(r->viewer, r->kv, table, l->key, l->index);
	Synod__Admin__Cell **cells = NULL;

	arena_clear(r->scratch);
	const char *const texts[] = {ROW_REASON(r->viewer, &shown, l->text),
				     l->code ? err_name(l->code) : "",
				     connection ? connection->name : "",
				     table ? table->table->name : "",
				     admin_key(r->scratch, &shown, l->key)};

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		if (strcasestr(texts[i], r->search))
			return true;
	const size_t n =
		admin_cells(r->scratch, &shown, l->change, CELLS_SHORT, &cells);

	for (size_t i = 0; i < n; i++)
		if (strcasestr(cells[i]->value, r->search))
			return true;
	return false;
}

static bool is_wanted_letter(const struct letters_read *r, const struct kv *kv,
			     const struct ledger_letter *l)
{
	const struct catalog_table *table =
		catalog_table(r->catalog, l->table_id);

	if (r->is_replay && !can_be_replayed(r, kv, l))
		return false;
	if (r->n_replays && !is_of_replays(r, l->index))
		return false;
	if (r->sync[0] && !(table && strcmp(table->sync->name, r->sync) == 0))
		return false;
	if (r->table && r->table[0] &&
	    !(table && strcmp(table->table->name, r->table) == 0))
		return false;
	return !r->search || !r->search[0] || has_text(r, table, l);
}

/* False: the list ends before this ID. */
static bool read_next(const struct letters_read *r, uint64_t from,
		      struct ledger_letter *out)
{
	return ledger_next_letter(r->kv, from, out) &&
	       (!r->before_id || out->id < r->before_id);
}

static uint64_t next_letter(void *ctx, uint64_t from, bool *is_asked)
{
	struct letters_read *r = ctx;
	struct ledger_letter l;

	if (!read_next(r, from, &l))
		return 0;
	*is_asked = is_wanted_letter(r, r->kv, &l);
	return l.id;
}

static void read_letters(const struct kv *kv, void *ctx)
{
	struct letters_read *r = ctx;
	struct ledger_letter *l = arena_alloc(r->arena, sizeof(*l));
	uint64_t from = r->id ? r->id : r->from_id;
	const struct admin_list all = {r, next_letter};

	r->kv = kv;
	if (!from && r->newest)
		from = admin_newest_from(&all, r->newest, SCAN_MAX);
	/* What is refused again comes behind, and is not tried for ever. */
	if (r->ids && !r->upto_id)
		r->upto_id = admin_newest_id(&all);
	for (int i = 0; i < SCAN_MAX && read_next(r, from, l); i++) {
		if ((r->id && l->id != r->id) || (r->ids && l->id > r->upto_id))
			return;
		if (r->n == r->max || r->arena->used_bytes > LIMIT_TAIL_BYTES) {
			r->next_id = l->id;
			return;
		}
		from = l->id + 1;
		r->next_id = i + 1 == SCAN_MAX ? from : 0;
		if (!is_wanted_letter(r, kv, l))
			continue;
		if ((r->is_replay || r->held) &&
		    letter_held_kind(kv, l) != r->held)
			r->n_held += !r->held;
		else if (r->ids)
			r->ids[r->n++] = l->id;
		else
			r->list[r->n++] = info_of(r, l);
	}
}

struct replays_read {
	const struct tasks *tasks;
	const Synod__Admin__LettersRequest *in;
	bool is_tried;
};

static void read_replays(const struct kv *kv, void *ctx)
{
	struct replays_read *r = ctx;

	for (size_t i = 0; i < r->tasks->n; i++)
		for (size_t j = 0; j < r->in->n_replays && r->is_tried; j++)
			r->is_tried = !chain_is_expected(
				kv, r->tasks->list[i].id, r->in->replays[j]);
}

/* To be asked before the letters are read: a target tells what it refuses
 * before it tells how far it is. */
static bool are_tried(struct admin *admin,
		      const Synod__Admin__LettersRequest *in)
{
	const struct view *view = admin->run->runner.view;
	struct state_point point;

	if (!view || in->n_replays == 0)
		return false;
	state_point(admin->ground->state, &point);
	blob_unref(point.conf);
	struct replays_read r = {&view->tasks, in,
				 point.index >= in->replays[in->n_replays - 1]};
	state_read(admin->ground->state, read_replays, &r);
	return r.is_tried;
}

static void admin_letters(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	const Synod__Admin__LettersRequest *in = asked->letters;
	struct viewer viewer =
		admin_viewer(request, runner_catalog(admin->run));
	struct arena scratch;
	struct letters_read r = {
		.viewer = &viewer,
		.catalog = runner_catalog(admin->run),
		.arena = &admin->arena,
		.sync = in->sync,
		.from_id = in->from_id,
		.before_id = in->before_id,
		.table = in->table,
		.search = in->search,
		.scratch = &scratch,
		.id = in->id,
		.newest = in->newest,
		.replays = in->replays,
		.n_replays = in->n_replays,
		.max = in->count && in->count < LIST_MAX ? in->count : LIST_MAX,
	};
	Synod__Admin__LettersResponse body =
		SYNOD__ADMIN__LETTERS_RESPONSE__INIT;

	if (in->sync[0] && !admin_find_sync(admin, request, in->sync))
		return;
	if (in->n_replays > ACT_MAX) {
		admin_refuse(request, ERR_LIMIT,
			     "at most 1000 replays can be queried at a time",
			     list_hint);
		return;
	}
	body.is_tried = are_tried(admin, in);
	r.list = arena_alloc(r.arena, (r.max + 1) * sizeof(r.list[0]));
	arena_init(&scratch, 16384);
	state_read(admin->ground->state, read_letters, &r);
	arena_free(&scratch);
	viewer_clear(&viewer);
	if (in->id && !r.n) {
		admin_refuse(request, ERR_NOTFOUND,
			     "no dead letter has this id", list_hint);
		return;
	}
	body.n_letters = r.n;
	body.letters = r.list;
	body.next_id = r.next_id;
	body.can_page = true;
	admin_reply(request, &body.base);
}

const struct request_type request_letters = {
	.body = SYNOD__ADMIN__REQUEST__BODY_LETTERS,
	.handle = admin_letters,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_READ,
		   .fields = "id sync"}},
};

/* -- replays in progress --------------------------------------------------- */
/* The ledger ignores the replay of a row until its target has reported that it
 * has passed the previous one, which an apply task may have started itself. */
struct earlier_replays {
	const struct catalog *catalog;
	const Synod__Command__Letters *command;
	bool has_failed; /* the target has already rejected one of them */
	/* Syncs in which one waits for the next batch. */
	const Synod__Definition__Sync *batched[ACT_MAX];
	size_t n_batched;
};

static void add_batched(struct earlier_replays *r, uint32_t table_id)
{
	const struct catalog_table *t = catalog_current(r->catalog, table_id);

	if (!t || !t->sync->batching)
		return;
	for (size_t i = 0; i < r->n_batched; i++)
		if (r->batched[i] == t->sync)
			return;
	r->batched[r->n_batched++] = t->sync;
}

static void find_earlier_replays(const struct kv *kv, void *ctx)
{
	struct earlier_replays *r = ctx;
	struct ledger_letter l;
	struct letter_chain chain;

	for (size_t i = 0; i < r->command->n_ids; i++) {
		if (!ledger_next_letter(kv, r->command->ids[i], &l) ||
		    l.id != r->command->ids[i])
			continue;
		const struct chain_key key =
			chain_of(l.connection_id, l.table_id, l.key);

		if (!chain_read(kv, &key, &chain) || !chain.replay_at)
			continue;
		r->has_failed |= chain.again_id == l.id;
		if (!chain.again_id)
			add_batched(r, l.table_id);
	}
}

static void ignore_fate(void *room, void *ctx, int code, uint64_t index)
{
}

/* Makes sure that each row of a replay is tried after this moment. False: the
 * request was refused, and synodctl repeats it. */
static bool prepare_replay(struct admin *admin, struct door_request *request,
			   const Synod__Command__Letters *command)
{
	struct earlier_replays r = {.catalog = runner_catalog(admin->run),
				    .command = command};
	Synod__Command__Event event;

	state_read(admin->ground->state, find_earlier_replays, &r);
	if (r.has_failed) {
		admin_refuse(
			request, ERR_BUSY,
			"the target has not finished an earlier replay of these rows; "
			"make sure that the sync is running, and try again",
			"synodctl status");
		return false;
	}
	synod__command__event__init(&event);
	event.type = command_text(BATCHING_REQUEST);
	event.text = command_text("a replay of dead letters requested a batch");
	event.time_us = command->time_us;
	/* What keeps these from the log also fails the replay that follows. */
	for (size_t i = 0; i < r.n_batched; i++) {
		event.sync = r.batched[i]->name;
		(void)admin_propose(
			admin, &event.base,
			(struct submission){ignore_fate, admin, NULL}, NULL);
	}
	return true;
}

/* -- replay, discard ------------------------------------------------------- */
/* One round of --all: as many letters as one command takes. */
struct round {
	struct door_request *request;
	bool is_replay, is_first;
	uint64_t index; /* of its entry */
	uint64_t next_id, upto_id, n_held;
	size_t n;
	uint64_t ids[ACT_MAX];
	uint64_t named[ACT_MAX]; /* what its command says for each */
};

static const char *submission_of(bool is_replay)
{
	return is_replay ? "replayed" : "discarded";
}

static bool is_left(const struct kv *kv, uint64_t id, uint64_t index)
{
	struct ledger_letter l;

	if (!ledger_next_letter(kv, id, &l) || l.id != id)
		return false;
	struct ledger_place place = {.connection_id = l.connection_id,
				     .table_id = l.table_id,
				     .key = l.key,
				     .index = index};
	return ledger_parking(kv, &place) == PARKING_WAITS;
}

/* The ledger stops at LIMIT_REPLAY_BYTES: the next round begins there. It
 * always looks at the first one, so each round gets further. */
static void find_rest(const struct kv *kv, void *ctx)
{
	struct round *r = ctx;
	size_t n = 1;

	while (n < r->n && !is_left(kv, r->ids[n], r->index))
		n++;
	if (n < r->n)
		r->next_id = r->ids[n];
	r->n = n;
}

/* A row's first letter, discarded without all the others, would have a target
 * of events get these; and they may be of another round. Its last one takes all
 * along. */
static void name_last_letters(const struct kv *kv, void *ctx)
{
	struct round *r = ctx;
	struct ledger_letter l;

	for (size_t i = 0; i < r->n; i++) {
		if (!ledger_next_letter(kv, r->ids[i], &l) ||
		    l.id != ledger_parked(kv, l.connection_id, l.table_id,
					  l.key) ||
		    l.id != r->ids[i])
			continue;
		const uint64_t last = ledger_last_letter(
			kv,
			&(struct ledger_place){.connection_id = l.connection_id,
					       .table_id = l.table_id,
					       .key = l.key,
					       .index = UINT64_MAX});

		if (last)
			r->named[i] = last;
	}
}

static void answer_round(const struct round *r)
{
	Synod__Admin__DoneResponse body;
	char text[128];

	synod__admin__done_response__init(&body);
	snprintf(text, sizeof(text), "%zu %s%s", r->n,
		 submission_of(r->is_replay),
		 r->next_id ? "; more remain, so run the command again" : "");
	/* The client asks what became of the letters of this entry. */
	body.index = r->n ? r->index : 0;
	body.text = text;
	body.n_done = r->n;
	body.n_held = r->n_held;
	body.next_id = r->next_id;
	body.upto_id = r->upto_id;
	admin_reply_at(r->request, r->index, &body.base);
}

/* One round of several may find that all its letters have gone with others. So
 * may any replay, because the apply tasks replay letters, too. */
static void round_done(void *room, void *ctx, int code, uint64_t index)
{
	struct admin *admin = room;
	struct round *r = ctx;
	bool is_only = r->is_first && !r->next_id;
	bool is_overtaken = r->is_replay && code == ERR_CHANGED;

	if (code && ((is_only && !is_overtaken) || !index ||
		     code == ERR_UNKNOWN_FATE)) {
		admin_refuse(r->request, code, admin_why(admin, code),
			     list_hint);
		free(r);
		return;
	}
	r->index = index;
	if (code)
		r->n = 0;
	else
		state_read(admin->ground->state, find_rest, r);
	answer_round(r);
	free(r);
}

/* body: all of it but the ids. */
static void act_on_all(struct admin *admin, struct door_request *request,
		       const Synod__Admin__LettersActRequest *in,
		       Synod__Command__Letters *body)
{
	struct round *r = mem_zero(1, sizeof(*r));
	struct letters_read found = {.catalog = runner_catalog(admin->run),
				     .arena = &admin->arena,
				     .sync = in->sync,
				     .from_id = in->from_id,
				     .upto_id = in->upto_id,
				     .is_replay = in->is_replay != 0,
				     .held = in->held,
				     .ids = r->ids,
				     .max = ACT_MAX};
	struct err e = {0};

	state_read(admin->ground->state, read_letters, &found);
	r->request = request;
	r->is_replay = in->is_replay;
	r->is_first = !in->from_id;
	r->next_id = found.next_id;
	r->upto_id = found.upto_id;
	r->n_held = found.n_held;
	body->ids = memcpy(r->named, r->ids, sizeof(r->ids));
	body->n_ids = r->n = found.n;
	if (r->is_replay && !prepare_replay(admin, request, body)) {
		free(r);
		return;
	}
	if (!r->is_replay)
		state_read(admin->ground->state, name_last_letters, r);
	if (!r->n && !r->n_held && r->is_first && !r->next_id)
		admin_refuse(
			request, ERR_NOTFOUND,
			in->is_replay
				? "there are no dead letters that can be replayed"
				: "there are no dead letters",
			list_hint);
	else if (!r->n)
		answer_round(r);
	else if (admin_propose(admin, &body->base,
			       (struct submission){round_done, admin, r}, &e))
		admin_refuse(request, e.code, e.text,
			     ground_propose_hint(e.code));
	else
		return; /* round_done has it */
	free(r);
}

struct removed_read {
	const struct catalog *catalog;
	const Synod__Admin__LettersActRequest *in;
	struct err e;
	const char *hint;
};

static void find_removed(const struct kv *kv, void *ctx)
{
	struct removed_read *r = ctx;
	struct ledger_letter l;

	for (size_t i = 0; i < r->in->n_ids && !r->e.code; i++) {
		if (!ledger_next_letter(kv, r->in->ids[i], &l) ||
		    l.id != r->in->ids[i])
			continue;
		if (has_obsolete_key(r->catalog, &l)) {
			err_set(&r->e, ERR_CHANGED,
				"dead letter %llu cannot be replayed, because its table has another key now",
				(unsigned long long)l.id);
			r->hint = "repair the table or write the row again, "
				  "then run `synodctl dlq discard ID`";
		} else if (is_table_removed(r->catalog, l.table_id)) {
			err_set(&r->e, ERR_CHANGED,
				"dead letter %llu cannot be replayed, because its table was removed from the sync",
				(unsigned long long)l.id);
			r->hint =
				"add the table to the sync again, which reloads it, or run `synodctl dlq discard ID`";
		}
	}
}

/* The ledger would delete such a dead letter and write nothing. */
static bool refuse_removed(struct admin *admin, struct door_request *request,
			   const Synod__Admin__LettersActRequest *in)
{
	struct removed_read r = {.catalog = runner_catalog(admin->run),
				 .in = in};

	state_read(admin->ground->state, find_removed, &r);
	if (r.e.code)
		admin_refuse(request, r.e.code, r.e.text, r.hint);
	return r.e.code != 0;
}

static void admin_letters_act(struct admin *admin, struct door_request *request,
			      const Synod__Admin__Request *asked)
{
	const Synod__Admin__LettersActRequest *in = asked->letters_act;
	Synod__Command__Letters body;
	char text[128];

	synod__command__letters__init(&body);
	if (in->sync[0] && !admin_find_sync(admin, request, in->sync))
		return;
	body.is_replay = in->is_replay;
	body.author = in->author;
	body.time_us = clock_wall_us(&admin->ground->clock);
	if (in->all || in->held) {
		act_on_all(admin, request, in, &body);
		return;
	}
	if (in->n_ids == 0 || in->n_ids > ACT_MAX) {
		admin_refuse(
			request, ERR_LIMIT,
			"specify 1 to 1000 dead letters at a time, or use --all",
			list_hint);
		return;
	}
	if (in->is_replay && refuse_removed(admin, request, in))
		return;
	body.ids = in->ids;
	body.n_ids = in->n_ids;
	if (in->is_replay && !prepare_replay(admin, request, &body))
		return;
	snprintf(text, sizeof(text), "%zu %s", body.n_ids,
		 submission_of(in->is_replay));
	admin_do(admin, request, &body.base, text, list_hint);
}

const struct request_type request_letters_act = {
	.body = SYNOD__ADMIN__REQUEST__BODY_LETTERS_ACT,
	.handle = admin_letters_act,
	.rules = {{.when = "is_replay",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "ids all sync from_id upto_id",
		   .name = "letters replay"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "ids all sync from_id upto_id",
		   .name = "letters discard"}},
};
