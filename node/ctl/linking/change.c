/* synodctl link set, link import and link remove. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/config_file.h"
#include "node/ctl/linking/linking.h"
#include "node/ctl/overview.h"

enum { IMPORT_BYTES_MAX = 256 << 20 };

struct link_command {
	struct ctl *c;
	Synod__Admin__LinkRequest request;
	struct link_answer last;
	struct arena arena;
	size_t n_skipped;
	uint64_t n_changed, n_unchanged; /* by an earlier request */
	char author[LIMIT_NAME_BYTES + 1];
};

static const struct column change_columns[] = {
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"changed", "CHANGED", COLUMN_NUMBER, 0},
	{"reserved", "RESERVED", COLUMN_NUMBER, 0},
	{"unchanged", "UNCHANGED", COLUMN_NUMBER, 0},
	{"skipped", "SKIPPED", COLUMN_NUMBER, 0},
	{"failed", "FAILED", COLUMN_NUMBER, 0},
};
SHAPE(link_change, change_columns);

static void begin_link_command(struct link_command *k, struct ctl *c,
			       Synod__Admin__LinkRequest__Action action)
{
	*k = (struct link_command){.c = c};
	arena_init(&k->arena, 65536);
	synod__admin__link_request__init(&k->request);
	k->request.action = action;
	k->request.sync = c->args[0];
	k->request.table = ctl_text(c->options.table);
	k->request.author =
		ctl_text(ctl_author(c, k->author, sizeof k->author));
}

/* Puts this many SIDE=ID arguments into each link. */
static int read_link_arguments(struct link_command *k, size_t n_each)
{
	Synod__Admin__LinkRequest *r = &k->request;
	const size_t n = (size_t)k->c->n_args - 1;
	char **sides = arena_zero(&k->arena, n, sizeof *sides),
	     **ids = arena_zero(&k->arena, n, sizeof *ids);

	r->links = arena_zero(&k->arena, n, sizeof(void *));
	for (size_t i = 0; i < n; i++) {
		char *text = k->c->args[i + 1];
		const size_t len = strcspn(text, "=");

		if (!len || !text[len] || !text[len + 1])
			return ctl_usage(
				k->c,
				"'%.100s' does not name a record: use SIDE=ID, as in erp=1042",
				text);
		sides[i] = arena_text(&k->arena, text, len);
		ids[i] = text + len + 1;
		if (i % n_each)
			continue;
		Synod__Admin__LinkRecords *link =
			arena_alloc(&k->arena, sizeof *link);

		synod__admin__link_records__init(link);
		link->sides = &sides[i];
		link->ids = &ids[i];
		link->n_sides = link->n_ids = n_each;
		r->links[r->n_links++] = link;
	}
	return 0;
}

static int report_link_problems(struct ctl *c,
				const Synod__Admin__LinkResponse *r)
{
	if (!r->n_problems)
		return 0;
	json_t *list = json_array();
	char more[64] = "";

	for (size_t i = 0; i < r->n_problems; i++) {
		json_array_append_new(list, output_string(r->problems[i]));
		if (r->n_failed > 1)
			ctl_note(c, "%s", r->problems[i]);
	}
	output_summary(&c->output, "problems", list);
	if (r->n_failed > 1)
		phrase_add(more, sizeof more,
			   "%" PRIu64 " errors, the first: ", r->n_failed);
	return ctl_error(c, ERR_DATA, NULL, "%s%s%s",
			 r->is_refused ? "nothing was changed: " : "", more,
			 r->problems[0]);
}

static int show_link_change(struct link_command *k,
			    const Synod__Admin__LinkResponse *r)
{
	struct ctl *c = k->c;
	const struct cell cells[] = {
		cell_text(k->request.sync),
		cell_number(k->n_changed + r->n_changed),
		cell_number(r->n_reserved),
		cell_number(k->n_unchanged + r->n_unchanged),
		cell_number(k->n_skipped),
		cell_number(r->n_failed)};

	_Static_assert(N_OF(cells) == N_OF(change_columns),
		       "one cell a column");
	if (!r->is_refused) {
		output_begin(&c->output, change_columns, N_OF(change_columns));
		output_row(&c->output, cells);
		output_flush(&c->output);
	}
	if (k->request.all && !r->is_refused)
		ctl_note(c,
			 "--all covers the links made by `match` or link set; "
			 "copies and records with equal keys stay linked, "
			 "so deleting one also deletes its partner");
	if (r->n_reserved)
		ctl_note(
			c,
			"a reserved record is linked when its row is next replicated; "
			"in a live one-way sync, synodctl sync snapshot sends the row now");
	return report_link_problems(c, r);
}

/* Runs the request unless rc is already an exit code. */
static int end_link_command(struct link_command *k, int rc)
{
	if (rc == 0)
		rc = linking_run(k->c, &k->request, &k->last);
	if (rc == 0 && k->last.response)
		rc = show_link_change(k, k->last.response->link);
	link_answer_clear(&k->last);
	arena_free(&k->arena);
	return rc;
}

static int run_link_set(struct ctl *c)
{
	struct link_command k;

	if (c->n_args < 3)
		return ctl_usage(
			c,
			"specify the records of two sides as SIDE=ID SIDE=ID");
	begin_link_command(&k, c, SYNOD__ADMIN__LINK_REQUEST__ACTION__SET);
	return end_link_command(&k,
				read_link_arguments(&k, (size_t)c->n_args - 1));
}

static int run_import_step(struct link_command *k,
			   Synod__Admin__LinkRequest request)
{
	const int rc = linking_run(k->c, &request, &k->last);

	if (rc || !k->last.response)
		return rc;
	const Synod__Admin__LinkResponse *r = k->last.response->link;

	k->n_changed = r->n_changed;
	k->n_unchanged = r->n_unchanged;
	return report_link_problems(k->c, r);
}

/* Declines the `removed` pairs. The links are validated first, so that an
 * invalid file changes nothing. */
static int prepare_import(struct link_command *k,
			  const struct linking_list *declined)
{
	Synod__Admin__LinkRequest check = k->request, decline = k->request;

	check.is_dry_run = true;
	decline.action = SYNOD__ADMIN__LINK_REQUEST__ACTION__REMOVE;
	decline.links = declined->links;
	decline.n_links = declined->n;
	if (synod__admin__link_request__get_packed_size(&check) +
		    synod__admin__link_request__get_packed_size(&decline) >
	    LIMIT_FRAME_BYTES - LIMIT_FRAME_FILL_BYTES)
		return ctl_usage(
			k->c,
			"%.200s has too many links: split it into several files",
			k->request.file);
	if (!declined->n)
		return 0;
	const int rc = run_import_step(k, check);

	return rc ? rc : run_import_step(k, decline);
}

static int read_link_file(struct link_command *k, struct config_file *f,
			  struct overview *overview)
{
	struct linking_file links = {.sync = k->request.sync};
	struct err e = {0};
	int rc =
		config_file_load_data(k->c, k->c->args[1], IMPORT_BYTES_MAX, f);

	if (rc)
		return rc;
	if (strlen(f->text) != f->len)
		return ctl_usage(k->c,
				 "%.200s is not a text file: save it as CSV",
				 f->name);
	rc = overview_ask(k->c, OVERVIEW_ANYONE, overview);
	if (rc)
		return rc;
	links.overview = overview->all;
	if (linking_read_csv(f->text, &k->arena, &links, &e))
		return ctl_fail(k->c, &e, NULL);
	if (links.ignored[0])
		ctl_note(k->c, "ignoring columns that name no connection: %s",
			 links.ignored);
	if (!links.wanted.n && !links.declined.n)
		return ctl_usage(
			k->c,
			"%.200s has no line to link in this sync: each needs two IDs, "
			"and a status other than inactive",
			f->name);
	k->request.file = ctl_text(f->name);
	k->request.links = links.wanted.links;
	k->request.n_links = links.wanted.n;
	k->n_skipped = links.n_skipped;
	return prepare_import(k, &links.declined);
}

static int run_link_import(struct ctl *c)
{
	struct config_file f = {0};
	struct overview overview = {0};
	struct link_command k;

	if (c->n_args < 2)
		return ctl_usage(c,
				 "specify a CSV file, or - for standard input");
	begin_link_command(&k, c, SYNOD__ADMIN__LINK_REQUEST__ACTION__SET);
	const int rc = end_link_command(&k, read_link_file(&k, &f, &overview));

	overview_clear(&overview);
	config_file_clear(&f);
	return rc;
}

static int confirm_removal(struct link_command *k)
{
	char effect[2 * ERR_TEXT_MAX] = "";

	k->request.is_dry_run = true;
	const int rc = linking_run(k->c, &k->request, &k->last);

	k->request.is_dry_run = false;
	if (rc || !k->last.response)
		return rc;
	const Synod__Admin__LinkResponse *r = k->last.response->link;

	if (r->is_refused || !r->n_changed)
		return report_link_problems(k->c, r);
	phrase_add(
		effect, sizeof effect,
		"This removes %" PRIu64 " link%s of sync %s. "
		"The records are not replicated until they are linked again. %s",
		r->n_changed, phrase_s(r->n_changed), k->request.sync,
		k->request.is_undo
			? "Each side gets back the values that linking replaced, "
			  "except in fields that were edited since, "
			  "and unless the link is older than journal-age."
			: "They keep their current values.");
	return ctl_confirm(k->c, effect);
}

static int run_link_remove(struct ctl *c)
{
	struct link_command k;

	if (c->options.is_all == (c->n_args > 1))
		return ctl_usage(c,
				 "specify either records as SIDE=ID or --all");
	begin_link_command(&k, c, SYNOD__ADMIN__LINK_REQUEST__ACTION__REMOVE);
	k.request.all = c->options.is_all;
	k.request.is_undo = c->options.is_undo;
	int rc = read_link_arguments(&k, 1);

	if (rc == 0 && !c->options.is_yes)
		rc = confirm_removal(&k);
	return end_link_command(&k, rc);
}

#define OPTIONS_OF_LINKS                                   \
	OPTION_TEXT("table", 0, "T", table,                \
		    "the table, if the sync has several"), \
		OPTION_DURATION(                           \
			"wait", 0, "TIME", wait_ms,        \
			"give up after TIME without progress (default 2m)")

static const struct ctl_flag link_set_flags[] = {OPTIONS_OF_LINKS, {0}};

static const struct ctl_flag link_remove_flags[] = {
	OPTIONS_OF_LINKS,
	OPTION_SWITCH(
		"all", 0, is_all,
		"every link of the table to a record that already existed"),
	OPTION_SWITCH("undo", 0, is_undo,
		      "restore each side's values from before the link"),
	{0},
};

static const struct result_member link_change_summary[] = {
	{.name = "problems", .kind = COLUMN_LIST},
	{0},
};

const struct ctl_command command_link_set = {
	.noun = "link",
	.verb = "set",
	.args = "SYNC SIDE=ID SIDE=ID...",
	.summary = "link existing records to each other",
	.detail =
		"SIDE is a connection. "
		"ID is a row's key in a database, and a record's ID in an API. "
		"The fields are merged by the sync's rules, and the row's dead letter is replayed. "
		"If the row is not being replicated yet, "
		"as in shadow mode, the record is reserved for it. "
		"A record that has another link is refused.",
	.flags = link_set_flags,
	.examples =
		{"synodctl link set customers --table Account crm=001A7 erp=1042"},
	.risk = RISK_SAFE,
	.args_max = -1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/links",
		  .args = "sync records",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_link_change},
		   .summary = link_change_summary},
	.group = GROUP_TAKEOVER,
	.order = 380,
	.run = run_link_set,
};

const struct ctl_command command_link_import = {
	.noun = "link",
	.verb = "import",
	.args = "SYNC FILE",
	.summary = "link the records that a CSV file lists",
	.detail =
		"FILE has a column of IDs for each side, with the connection's name as its header, "
		"and optionally a column `table`. "
		"It can also be an edited `link report -o csv`: each line with both IDs is linked, "
		"unless its status is inactive, which skips it, or removed, "
		"which declines the match. "
		"Commas, semicolons or tabs separate the columns; "
		"- is standard input. "
		"If any line is invalid, nothing is changed.",
	.flags = link_set_flags,
	.examples = {"synodctl link import customers links.csv"},
	.risk = RISK_SAFE,
	.args_max = 2,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/links/import",
		  .args = "sync -",
		  .input = "csv",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_link_change},
		   .summary = link_change_summary},
	.group = GROUP_TAKEOVER,
	.order = 390,
	.run = run_link_import,
};

const struct ctl_command command_link_remove = {
	.noun = "link",
	.verb = "remove",
	.args = "SYNC [SIDE=ID...]",
	.summary = "separate linked records",
	.when = "Use this command if the wrong records were linked. "
		"To undo any other change to rows, use `restore`.",
	.detail =
		"Name either record of each link. "
		"Nothing is deleted, and the records are not replicated until they are linked again. "
		"--undo keeps fields that were edited after linking. "
		"For a pair that is only matched, as in shadow mode, the command declines the match.",
	.flags = link_remove_flags,
	.examples =
		{"synodctl link remove customers --table Account erp=1042",
		 "synodctl link remove customers --table Account --all --undo"},
	.risk = RISK_DISRUPTIVE,
	.args_max = -1,
	.without_args = "missing argument SYNC; see synodctl sync list",
	.role = ROLE_OPERATOR,
	.route = {.method = "POST",
		  .path = "/syncs/{sync}/links/remove",
		  .args = "sync records?",
		  .traits = API_WAITS},
	.result = {.rows = {&shape_link_change},
		   .summary = link_change_summary},
	.group = GROUP_TAKEOVER,
	.order = 400,
	.run = run_link_remove,
};
