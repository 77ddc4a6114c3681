/* Every command with -o json: the keys are a promise to scripts. They stand in
 * ctl_keys.txt, a line a key; whoever changes them changes that file. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ctl_work_node.h"
#include "node/ctl/command.h"
#include "tests/unit/unit.h"

extern const struct ctl_command command_erasure_export, command_link_import,
	command_replicate, command_sync_cutover;

/* How to call what needs arguments; the others are called bare. */
static const struct {
	const char *name, *args;
} calls[] = {
	{"sync show", "stock"},
	{"sync stats", "stock"},
	{"sync compare", "stock"},
	{"sync tap", "stock -n 1"},
	{"history", "--table items --key 7"},
	{"flag set", "stock items 25%"},
	{"flag owner", "stock items A-1"},
	{"reconcile run", "stock"},
	{"reconcile diff", "-f FILE"},
	{"shadow report", "stock"},
	{"erase", "--table items --key 7"},
	{"link set", "stock berlin=1 paris=2"},
	{"link import", "stock -"},
	{"link remove", "stock --all"},
	{"reconcile repair", "stock"},
	{"reconcile journal", "900"},
	{"reconcile undo", "900"},
	{"restore", "--table items --at 2026-01-01"},
	{"sync pause", "stock"},
	{"sync resume", "stock"},
	{"sync cutover", "stock"},
	{"sync acknowledge", "stock"},
	{"sync batch", "stock"},
	{"sync wait", "stock"},
	{"sync snapshot", "stock --table items"},
	{"snapshot wait", "900"},
	{"snapshot cancel", "900"},
	{"sync move", "berlin/capture --to n3"},
	{"conflict show", "41"},
	{"conflict resolve", "44 --pick paris"},
	{"conflict undo", "41"},
	{"conflict policy-test", "FILE"},
	{"gap show", "berlin --from 810"},
	{"dlq show", "17"},
	{"dlq replay", "17"},
	{"dlq discard", "17"},
	{"export accept", "3"},
	{"export reject", "3"},
	{"schema show", "3"},
	{"schema approve", "3"},
	{"schema reject", "3"},
	{"config import-debezium", "connector.properties"},
	{"config validate", "FILE"},
	{"config plan", "FILE"},
	{"config apply", "FILE"},
	{"config rollback", "2"},
	{"secret set", "paris"},
	{"secret remove", "paris"},
	{"connection test", "paris"},
	{"connection login", "paris"},
	{"connection schema", "paris items"},
	{"connection setup", "paris"},
	{"cert ca", "prod"},
	{"cert node", "n1=127.0.0.1"},
	{"cert user", "alice --role admin"},
	{"encryption keygen", "data.key"},
	{"init", "certs/n1 --dir etc"},
	{"completion", "bash"},
	{"cert revoke", "4F"},
	{"token create", "ci"},
	{"token revoke", "ci"},
	{"node add", "n4 h:7400"},
	{"node remove", "n1"},
	{"node replace", "n1 n4 h:7400"},
	{"node set", "n1=a n2=b n3=c --wait 2s"},
	{"node promote", "n1"},
	{"node demote", "n1"},
	{"node drain", "n1"},
	{"node undrain", "n1"},
	{"log append", "x"},
	{"backup create", "backup --force"},
	{"backup verify", "backup"},
	{"limit set", "log 1GiB"},
	{"debug bundle", "bundle.tar"},
	{"context add", "lab"},
	{"context use", "lab"},
	{"context remove", "lab"},
};

/* Standard input: any value, and the redirect that `connection login` awaits.
 */
static const char input[] = "/?code=c&state=s\n";

static const char *input_of(const struct ctl_command *command)
{
	return command == &command_link_import ? "berlin,paris\n1,2\n" : input;
}

static const char definition[] = "synod: 1\n"
				 "connections:\n"
				 "  berlin: { type: sqlite, path: /srv/a.db }\n"
				 "  paris: { type: sqlite, path: /srv/b.db }\n"
				 "syncs:\n"
				 "  stock:\n"
				 "    between: [berlin, paris]\n"
				 "    tables: [items]\n";

static const char *write_definition(void)
{
	static char path[40];
	snprintf(path, sizeof path, "/tmp/synod-ctl-keys-XXXXXX");
	int fd = mkstemp(path);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, definition, sizeof definition - 1),
			 sizeof definition - 1);
	close(fd);
	return path;
}

/* -- keys ------------------------------------------------------------------ */

static int by_text(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* "status summary.problems[].text", a line a leaf, sorted. */
struct keys {
	const char *command;
	FILE *out;
};

static void add_keys(const struct keys *k, const json_t *value,
		     const char *path)
{
	const char *names[64];
	size_t n = 0;
	const char *name = NULL;
	json_t *child = NULL;
	char longer[256];

	if (json_is_array(value)) {
		snprintf(longer, sizeof longer, "%s[]", path);
		if (json_array_size(value) == 0)
			fprintf(k->out, "%s %s\n", k->command, longer);
		else
			add_keys(k, json_array_get(value, 0), longer);
		return;
	}
	if (!json_is_object(value)) {
		fprintf(k->out, "%s %s\n", k->command, path);
		return;
	}
	json_object_foreach((json_t *)(uintptr_t)value, name, child)
		names[n++] = name;
	qsort(names, n, sizeof names[0], by_text);
	for (size_t i = 0; i < n; i++) {
		snprintf(longer, sizeof longer, "%s.%s", path, names[i]);
		add_keys(k, json_object_get(value, names[i]), longer);
	}
}

static void call_line(const struct ctl_command *command, const char *file,
		      char *line, size_t len)
{
	char name[COMMAND_NAME_MAX];
	const char *args = "";

	command_id(command, ' ', name);
	for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]); i++)
		if (strcmp(calls[i].name, name) == 0)
			args = calls[i].args;
	const char *word = strstr(args, "FILE");

	snprintf(line, len, "--endpoint ipc:///n1 -q -y -o json %s %.*s%s",
		 name, (int)(word ? (size_t)(word - args) : strlen(args)), args,
		 word ? file : "");
}

/* All nodes have told how they are. */
static void init_told(struct work *w)
{
	work_init(w);
	work_add_verified(w, "items")->n_changed = 1;
	for (size_t i = 0; i < WORK_NODES; i++)
		work_text(&w->nodes[i].data, "/var/lib/synod");
}

/* Only a one-way sync has flags, and only an equal one is cut over. */
static void add_flags(struct work *w, const struct ctl_command *command)
{
	static Synod__Admin__TableFlags flags;

	synod__admin__table_flags__init(&flags);
	flags.off_percent = 50;
	w->table.flags = &flags;
	w->sync.is_two_way &= strcmp(command->noun, "flag") != 0;
	w->is_equal |= command == &command_sync_cutover;
}

/* A check ends with the code of its finding. */
static bool has_answered(const struct ctl_command *command, int rc)
{
	return rc == EXIT_DONE || rc == EXIT_DIFFERENT ||
	       strcmp(command->noun, "check") == 0;
}

/* So that limits and certificates have keys. */
static void add_supply(struct work *w)
{
	static Synod__Supply__Store store;
	static Synod__Supply__Store *stores[] = {&store};
	static Synod__Supply__Certificate certificate;
	static Synod__Supply__Certificate *certificates[] = {&certificate};
	static Synod__Supply__Supply supply;

	synod__supply__store__init(&store);
	synod__supply__supply__init(&supply);
	supply.n_stores = 1;
	supply.stores = stores;
	synod__supply__certificate__init(&certificate);
	certificate.until_us = INT64_C(4000000000000000);
	supply.n_certificates = 1;
	supply.certificates = certificates;
	w->status[0].self->supply = &supply;
}

static void add_schema_state(struct work *w)
{
	static Synod__Admin__SchemaNote note;
	static Synod__Admin__SchemaNote *notes[] = {&note};

	synod__admin__schema_note__init(&note);
	work_text(&note.table, "items");
	work_text(&note.state, "altering");
	work_text(&note.text, "ALTER TABLE on the other sides");
	w->sync.schema_notes = notes;
	w->sync.n_schema_notes = 1;
}

/* `help` and `erasure export` print text. `replicate` needs a real node, so its
 * keys are checked in tests/stories/replicate_test.py. */
static bool is_covered(const struct ctl_command *command)
{
	return command != &command_help && command != &command_replicate &&
	       command != &command_erasure_export;
}

static void describe(const struct ctl_command *command, const char *file,
		     FILE *out)
{
	struct work w;
	struct fake f;
	char name[COMMAND_NAME_MAX];
	char line[512];

	init_told(&w);
	w.sync.letters = 1; /* so that a problem has keys */
	add_supply(&w);
	add_schema_state(&w);
	add_flags(&w, command);
	fake_init(&f, work_answer);
	f.ctx = &w;
	command_id(command, '.', name);
	call_line(command, file, line, sizeof line);
	int rc = fake_run_with_answer(&f, line, input_of(command));
	if (!has_answered(command, rc))
		fail_msg("%s: %s", line, f.err);
	json_t *all = fake_json(&f);
	assert_true(json_is_true(json_object_get(all, "ok")));
	assert_string_equal(json_string_value(json_object_get(all, "command")),
			    name);
	struct keys keys = {name, out};
	add_keys(&keys, json_object_get(all, "summary"), "summary");
	add_keys(&keys, json_object_get(all, "result"), "result");
	json_decref(all);
	fake_clear(&f);
	work_clear(&w);
}

/* -- the promise ----------------------------------------------------------- */

static char *read_promise(void)
{
	FILE *file = fopen(SYNOD_CTL_KEYS, "r");
	char *text = NULL;
	size_t cap = 0;

	assert_non_null(file);
	assert_true(getdelim(&text, &cap, '\0', file) > 0);
	fclose(file);
	return text;
}

static bool has_line(const char *text, const char *line, size_t len)
{
	for (const char *at = text; *at;) {
		size_t n = strcspn(at, "\n");
		if (n == len && strncmp(at, line, len) == 0)
			return true;
		at += n + (at[n] ? 1 : 0);
	}
	return false;
}

/* Lines of a that b has not, marked. */
static size_t print_missing(const char *a, const char *b, char mark)
{
	size_t n_missing = 0;

	for (const char *at = a; *at;) {
		size_t n = strcspn(at, "\n");
		if (!has_line(b, at, n)) {
			print_message("%c %.*s\n", mark, (int)n, at);
			n_missing++;
		}
		at += n + (at[n] ? 1 : 0);
	}
	return n_missing;
}

static void test_every_command_keeps_its_keys(void **state)
{
	const char *file = write_definition();
	char *promise = read_promise();
	char *is = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&is, &len);

	for (size_t i = 0; commands[i]; i++)
		if (is_covered(commands[i]))
			describe(commands[i], file, out);
	fclose(out);
	unlink(file);
	if (print_missing(is, promise, '+') + print_missing(promise, is, '-'))
		fail_msg("+ is not promised, - is promised and "
			 "gone: " SYNOD_CTL_KEYS);
	free(is);
	free(promise);
}

/* The caller frees the result. */
static char *transcript_of(const struct ctl_command *command, const char *line)
{
	struct work w;
	struct fake f;
	char *text = NULL;

	init_told(&w);
	fake_init(&f, work_answer);
	f.ctx = &w;
	const int rc = fake_run(&f, line);

	assert_true(has_answered(command, rc));
	assert_true(asprintf(&text, "%d\n%s\n%s", rc, f.out, f.err) > 0);
	fake_clear(&f);
	work_clear(&w);
	return text;
}

static void test_both_names_of_a_command_give_the_same_result(void **state)
{
	const char *file = write_definition();

	for (size_t i = 0; commands[i]; i++) {
		char id[COMMAND_NAME_MAX], name[COMMAND_NAME_MAX];
		char former[512], current[sizeof former + sizeof name];

		if (!commands[i]->former.noun || !is_covered(commands[i]))
			continue;
		command_id(commands[i], ' ', id);
		command_name(commands[i], ' ', name);
		call_line(commands[i], file, former, sizeof former);
		const char *at = strstr(former, id);

		snprintf(current, sizeof current, "%.*s%s%s",
			 (int)(at - former), former, name, at + strlen(id));
		char *before = transcript_of(commands[i], former);
		char *after = transcript_of(commands[i], current);

		assert_string_equal(before, after);
		free(before);
		free(after);
	}
	unlink(file);
}

/* jsonl says the same, a line each. */
static void test_every_command_has_jsonl(void **state)
{
	const char *file = write_definition();

	for (size_t i = 0; commands[i]; i++) {
		struct work w;
		struct fake f;
		char line[512];
		json_error_t error;
		if (!is_covered(commands[i]))
			continue;
		init_told(&w);
		add_flags(&w, commands[i]);
		fake_init(&f, work_answer);
		f.ctx = &w;
		call_line(commands[i], file, line, sizeof line);
		char *format = strstr(line, "-o json ");
		memcpy(format, "-ojsonl ", 8);
		int rc = fake_run_with_answer(&f, line, input_of(commands[i]));
		assert_true(has_answered(commands[i], rc));
		char *rest = NULL;
		for (char *at = strtok_r(f.out, "\n", &rest); at;
		     at = strtok_r(NULL, "\n", &rest)) {
			json_t *row = json_loads(at, 0, &error);
			if (!row)
				fail_msg("%s: %s", line, at);
			json_decref(row);
		}
		fake_clear(&f);
		work_clear(&w);
	}
	unlink(file);
}

/* Some commands write files where they are called. */
static char folder[40];
static const char connector[] = "connector.class=PostgresConnector\n"
				"database.password=x\n";

static int enter_folder(void **state)
{
	snprintf(folder, sizeof folder, "/tmp/synod-ctl-keys-XXXXXX");
	if (!mkdtemp(folder) || setenv("XDG_CONFIG_HOME", folder, 1))
		return -1;
	if (chdir(folder))
		return -1;
	FILE *file = fopen("connector.properties", "w");

	return !file || fputs(connector, file) < 0 || fclose(file);
}

static int remove_one(const char *path, const struct stat *facts, int kind,
		      struct FTW *place)
{
	return remove(path);
}

static int leave_folder(void **state)
{
	return chdir("/") || nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_every_command_keeps_its_keys, enter_folder,
			leave_folder),
		cmocka_unit_test_setup_teardown(
			test_both_names_of_a_command_give_the_same_result,
			enter_folder, leave_folder),
		cmocka_unit_test_setup_teardown(test_every_command_has_jsonl,
						enter_folder, leave_folder),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
