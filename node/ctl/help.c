#include <jansson.h>
#include <libsmartcols.h>
#include <stdio.h>
#include <string.h>

#include "node/ctl/command.h"

enum { NAME_WIDTH = 28, TEXT_COLUMN = NAME_WIDTH + 3, LINE_WIDTH = 80 };
enum { OVERVIEW_NAME_WIDTH = 18 };

const char *help_group_title(enum ctl_group group)
{
	static const char *const titles[GROUP__END] = {
		[GROUP_SETUP] = "Set up replication",
		[GROUP_HEALTH] = "Check health",
		[GROUP_SYNC] = "Inspect and control a sync",
		[GROUP_VERIFY] = "Verify and repair data",
		[GROUP_DECIDE] = "Handle conflicts and held changes",
		[GROUP_TAKEOVER] = "Take over from an existing integration",
		[GROUP_CLUSTER] = "Run a cluster",
		[GROUP_SECURITY] = "Control access and protect data",
		[GROUP_OTHER] = "Other commands"};

	return titles[group];
}

const struct help_exit help_exits[] = {
	{EXIT_DONE, "success: done, healthy or no differences"},
	{EXIT_FAILED,
	 "the cluster refused the request, or the operation failed"},
	{EXIT_USAGE, "invalid command line or invalid input"},
	{EXIT_ENVIRONMENT,
	 "no node is reachable, there is no leader, or TLS or access failed"},
	{EXIT_CHANGED, "a precondition changed in the meantime"},
	{EXIT_UNHEALTHY,
	 "the cluster is reachable but unhealthy (status --exit-code, doctor, sync wait)"},
	{EXIT_DIFFERENT, "differences were found"},
	{EXIT_PENDING,
	 "the wait timed out; the operation continues in the cluster"},
	{0, NULL},
};

const char help_interrupted[] =
	"--follow and --watch exit with 0 when interrupted.";

static void put_exits(FILE *out)
{
	fputs("Exit codes:\n", out);
	for (const struct help_exit *x = help_exits; x->text; x++)
		fprintf(out, "  %d  %s\n", x->code, x->text);
	fprintf(out, "  %s\n", help_interrupted);
}

/* Words from column on, later lines from indent on. */
static void put_words(const char *text, size_t column, size_t indent, FILE *out)
{
	bool is_first = true;
	while (*text) {
		size_t len = strcspn(text, " ");
		if (!is_first && column + 1 + len > LINE_WIDTH) {
			fprintf(out, "\n%*s", (int)indent, "");
			column = indent;
		} else if (!is_first) {
			fputc(' ', out);
			column++;
		}
		fwrite(text, 1, len, out);
		column += len;
		text += len;
		text += strspn(text, " ");
		is_first = false;
	}
	fputc('\n', out);
}

/* A name and its text beside it, or below when the name is long. */
static void put_help_entry(const char *name, const char *text, FILE *out)
{
	int used = fprintf(out, "  %-*s", NAME_WIDTH, name);
	if (used >= TEXT_COLUMN) {
		fputc('\n', out);
		used = 0;
	}
	fprintf(out, "%*s", TEXT_COLUMN - used, "");
	put_words(text, TEXT_COLUMN, TEXT_COLUMN, out);
}

static void put_flag(const struct ctl_flag *f, FILE *out)
{
	char text[80];
	char letter[4] = "";
	if (f->letter)
		snprintf(letter, sizeof letter, "-%c,", f->letter);
	snprintf(text, sizeof text, "%-3s --%s%s%s%s%s", letter, f->name,
		 f->preset ? "[" : "", f->value ? (f->preset ? "=" : " ") : "",
		 f->value ? f->value : "", f->preset ? "]" : "");
	put_help_entry(text, f->doc, out);
}

static void put_flags(const char *title, const struct ctl_flag *table,
		      FILE *out)
{
	fprintf(out, "\n%s:\n", title);
	for (const struct ctl_flag *f = table; f->name; f++)
		put_flag(f, out);
}

static void put_summary(const struct ctl_command *command, FILE *out)
{
	char name[COMMAND_NAME_MAX];
	char line[COMMAND_NAME_MAX + 64];
	command_name(command, ' ', name);
	snprintf(line, sizeof line, "%s %s", name, command->args);
	put_help_entry(line, command->summary, out);
}

static void put_short_summary(const struct ctl_command *command, FILE *out)
{
	char name[COMMAND_NAME_MAX];

	command_name(command, ' ', name);
	fprintf(out, "  %-*s %s\n", OVERVIEW_NAME_WIDTH, name,
		command->summary);
}

static void put_group(enum ctl_group group, bool wants_all, FILE *out)
{
	bool has_title = false;

	for (size_t i = 0; commands[i]; i++) {
		const struct ctl_command *command = commands[i];

		if (command->group != group || (!wants_all && !command->task))
			continue;
		if (!has_title)
			fprintf(out, "\n%s:\n", help_group_title(group));
		has_title = true;
		if (wants_all)
			put_summary(command, out);
		else
			put_short_summary(command, out);
	}
}

static void put_commands(bool wants_all, FILE *out)
{
	fputs("synodctl sets up, monitors and manages replication with Synod.\n"
	      "Usage: synodctl [FLAGS] NOUN [VERB] [FLAGS] [ARGS]\n",
	      out);
	for (enum ctl_group g = GROUP_SETUP; g < GROUP__END; g++)
		put_group(g, wants_all, out);
}

static void put_global_flags(FILE *out)
{
	fputs("Global flags:\n", out);
	for (const struct ctl_flag *f = options_global; f->name; f++)
		put_flag(f, out);
	fputs("\nA global flag that takes a value can also be set with "
	      "an environment variable,\n"
	      "such as SYNODCTL_ENDPOINT or SYNODCTL_CA.\n",
	      out);
}

void help_overview(FILE *out)
{
	put_commands(false, out);
	fputs("\n`synodctl help NOUN [VERB]` explains a command, with examples.\n"
	      "`synodctl help --all` lists all commands, the global flags and the exit codes.\n",
	      out);
}

static void put_everything(FILE *out)
{
	put_commands(true, out);
	fputc('\n', out);
	put_global_flags(out);
	fputc('\n', out);
	put_exits(out);
	fputs("\nHelp on one command: synodctl help NOUN [VERB]\n", out);
}

static void put_paragraph(const char *text, FILE *out)
{
	if (!text)
		return;
	fputc('\n', out);
	put_words(text, 0, 0, out);
}

static void put_former_name(const struct ctl_command *command, FILE *out)
{
	char id[COMMAND_NAME_MAX];

	command_id(command, ' ', id);
	if (command->former.noun)
		fprintf(out, "\nThe former name, `%s`, still works.\n", id);
}

void help_command(const struct ctl_command *command, FILE *out)
{
	char name[COMMAND_NAME_MAX];
	command_name(command, ' ', name);
	fprintf(out, "synodctl %s: %s\n\nUsage: synodctl %s%s%s%s\n", name,
		command->summary, name, command->flags ? " [FLAGS]" : "",
		command->args[0] ? " " : "", command->args);
	put_paragraph(command->when, out);
	put_paragraph(command->detail, out);
	fprintf(out, "\n%s\n", command_role_sentence(command));
	if (command->risk == RISK_DISRUPTIVE)
		fprintf(out, "\nDisruptive: asks for confirmation unless you "
			     "specify --yes.\n");
	if (command->risk == RISK_DESTRUCTIVE)
		fprintf(out, "\nDestructive: cannot be undone. Shows what will "
			     "be lost and asks you to type a\n"
			     "name to confirm, unless you specify --yes.\n");
	if (command->flags)
		put_flags("Flags", command->flags, out);
	fprintf(out, "\nExamples:\n");
	for (size_t i = 0; command->examples[i]; i++)
		fprintf(out, "  %s\n", command->examples[i]);
	put_former_name(command, out);
	fprintf(out, "\nGlobal flags: synodctl help flags\n");
}

void help_noun(const char *noun, FILE *out)
{
	fprintf(out, "Usage: synodctl %s VERB\n\nCommands:\n", noun);
	for (size_t i = 0; commands[i]; i++)
		if (command_is_listed_under(commands[i], noun))
			put_summary(commands[i], out);
	fprintf(out, "\nHelp on one command: synodctl help %s VERB\n", noun);
}

void help_version(FILE *out)
{
	const char *smartcols = NULL;
	scols_get_library_version(&smartcols);
	fprintf(out, "synodctl %s\njansson %s\nlibsmartcols %s\n",
		SYNOD_VERSION, jansson_version_str(), smartcols);
}

static int run_help(struct ctl *c)
{
	FILE *out = c->world->out;
	const char *noun = c->n_args > 0 ? c->args[0] : NULL;
	const char *verb = c->n_args > 1 ? c->args[1] : NULL;
	if (!noun) {
		if (c->options.is_all)
			put_everything(out);
		else
			help_overview(out);
		return EXIT_DONE;
	}
	if (!verb && strcmp(noun, "flags") == 0) {
		put_global_flags(out);
		return EXIT_DONE;
	}
	if (!verb && strcmp(noun, "exit-codes") == 0) {
		put_exits(out);
		return EXIT_DONE;
	}
	const struct ctl_command *command = command_find(noun, verb);
	if (command)
		help_command(command, out);
	else if (!verb && command_is_noun(noun))
		help_noun(noun, out);
	else
		return ctl_usage(c, "unknown command '%.40s%s%.40s'", noun,
				 verb ? " " : "", verb ? verb : "");
	return EXIT_DONE;
}

static const struct ctl_flag help_flags[] = {
	OPTION_SWITCH("all", 'a', is_all,
		      "list all commands, the global flags and the exit codes"),
	{0},
};

const struct ctl_command command_help = {
	.noun = "help",
	.args = "[NOUN [VERB]]",
	.summary = "show help for a command",
	.detail =
		"Without arguments, lists the most common commands. "
		"`help flags` lists the global flags, and `help exit-codes` the exit codes.",
	.flags = help_flags,
	.examples = {"synodctl help --all",
		     "synodctl help node transfer-leader",
		     "synodctl help exit-codes"},
	.risk = RISK_READ,
	.args_max = 2,
	.is_offline = true,
	.without_route = "describes the caller's synodctl; the API has its "
			 "OpenAPI document",
	.group = GROUP_OTHER,
	.order = 1230,
	.run = run_help,
};
