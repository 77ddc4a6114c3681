/* The manual: pages that are made from the tables which also drive the
 * programs, when Synod is built. */
#include <ctype.h>
#include <string.h>

#include "node/config/config.h"
#include "node/config/man.h"
#include "node/ctl/command.h"
#include "node/define/define.h"

/* -- synodctl(1) ----------------------------------------------------------- */

static void put_flag(const struct ctl_flag *f, FILE *out)
{
	fputs(".It", out);
	if (f->letter)
		fprintf(out, " Fl %c ,", f->letter);
	fprintf(out, " Fl \\&-%s", f->name);
	if (f->preset)
		fprintf(out, " Ns Op = Ns Ar %s", f->value);
	else if (f->value)
		fprintf(out, " Ar %s", f->value);
	fputc('\n', out);
	config_man_text(f->doc, out);
}

static void put_flags(const struct ctl_flag *f, FILE *out)
{
	fputs(".Bl -tag -width Ds\n", out);
	for (; f->name; f++)
		put_flag(f, out);
	fputs(".El\n", out);
}

static void put_paragraph(const char *text, FILE *out)
{
	if (!text)
		return;
	fputs(".Pp\n", out);
	config_man_text(text, out);
}

static void put_command(const struct ctl_command *command, FILE *out)
{
	char name[COMMAND_NAME_MAX];

	command_name(command, ' ', name);
	fprintf(out, ".Ss %s\n.Nm\n.Ic %s\n", name, name);
	if (command->flags)
		fputs(".Op Ar FLAGS\n", out);
	if (command->args[0]) {
		fputs(".Li ", out);
		config_man_word(command->args, out);
		fputc('\n', out);
	}
	fputs(".Pp\n", out);
	config_man_text(command->summary, out);
	put_paragraph(command->when, out);
	put_paragraph(command->detail, out);
	config_man_text(command_role_sentence(command), out);
	if (command->risk == RISK_DISRUPTIVE)
		config_man_text("This command is disruptive. It asks for "
				"confirmation unless --yes is given.",
				out);
	if (command->risk == RISK_DESTRUCTIVE)
		config_man_text("This command is destructive and cannot be "
				"undone. It shows what will be lost and asks "
				"you to type a name, unless --yes is given.",
				out);
	if (command->flags)
		put_flags(command->flags, out);
	config_man_lines(command->examples, out);
}

static void put_group(enum ctl_group group, FILE *out)
{
	fputs(".Sh ", out);
	for (const char *c = help_group_title(group); *c; c++)
		fputc(toupper((unsigned char)*c), out);
	fputc('\n', out);
	for (size_t i = 0; commands[i]; i++)
		if (commands[i]->group == group)
			put_command(commands[i], out);
}

static void put_environment(FILE *out)
{
	fputs(".Sh ENVIRONMENT\n", out);
	config_man_text(
		"Each global flag that takes a value can also be set with an "
		"environment variable. The command line takes precedence.",
		out);
	fputs(".Bl -tag -width Ds\n", out);
	for (const struct ctl_flag *f = options_global; f->name; f++) {
		if (!f->value)
			continue;
		fputs(".It Ev SYNODCTL_", out);
		for (const char *c = f->name; *c; c++)
			fputc(*c == '-' ? '_' : toupper((unsigned char)*c),
			      out);
		fprintf(out, "\nAs\n.Fl \\&-%s .\n", f->name);
	}
	fputs(".El\n", out);
}

static void put_exits(FILE *out)
{
	fputs(".Sh EXIT STATUS\n.Bl -tag -width Ds\n", out);
	for (const struct help_exit *x = help_exits; x->text; x++) {
		fprintf(out, ".It %d\n", x->code);
		config_man_text(x->text, out);
	}
	fputs(".El\n.Pp\n", out);
	config_man_text(help_interrupted, out);
}

static void put_program(FILE *out)
{
	fputs(".Sh SYNOPSIS\n.Nm\n.Op Ar FLAGS\n.Ar NOUN\n.Op Ar VERB\n"
	      ".Op Ar FLAGS\n.Op Ar ARGS\n.Sh DESCRIPTION\n",
	      out);
	config_man_text("synodctl monitors and manages a Synod cluster through "
			"any of its nodes. Data is written to standard output "
			"and all other messages to standard error.",
			out);
	fputs(".Pp\n"
	      "Global flags:\n",
	      out);
	put_flags(options_global, out);
	for (enum ctl_group g = GROUP_SETUP; g < GROUP__END; g++)
		put_group(g, out);
	put_environment(out);
	put_exits(out);
	fputs(".Sh SEE ALSO\n.Xr synod-node.yaml 5 ,\n.Xr synod.yaml 5 ,\n"
	      ".Xr synodd 8\n",
	      out);
}

/* -- the files of section 5 ------------------------------------------------ */

static void put_dialect(FILE *out)
{
	config_man_text(
		"The format is YAML without anchors, aliases, tags or multiple "
		"documents. Duplicate keys are not allowed. Only true and "
		"false are booleans. A duration is a number followed by ms, s, "
		"m or h, and a size is a number followed by KiB, MiB, GiB or "
		"TiB. All errors are reported at once, as file:line:column.",
		out);
}

static void put_node_file(FILE *out)
{
	static const char *const sample[] = {
		"synod: 1",
		"name: n1",
		"cluster: prod",
		"data: /var/lib/synod/data",
		"members:",
		"  n1: 10.0.0.1:7400",
		"  n2: 10.0.0.2:7400",
		"  n3: 10.0.0.3:7400",
		"admin:",
		"  socket: /run/synod/admin.sock",
		"tls: { ca: ca.crt, cert: node.crt, key: node.key }",
		NULL};

	fputs(".Sh DESCRIPTION\n", out);
	config_man_text(
		"The node file contains the settings that are specific to one "
		"host. All other configuration is stored in the cluster.",
		out);
	fputs(".Xr synodd 8\n", out);
	config_man_text("reads it at startup. On SIGHUP it reloads the keys "
			"that are marked as reloadable. Relative paths are "
			"resolved against the directory of the node file.",
			out);
	fputs(".Pp\n", out);
	put_dialect(out);
	fputs(".Sh SETTINGS\n", out);
	config_man_fields(node_config_fields(), out);
	fputs(".Sh FILES\n"
	      ".Bl -tag -width Ds\n"
	      ".It Pa /etc/synod/node.yaml\n"
	      "the node file that the service uses\n"
	      ".El\n"
	      ".Sh EXAMPLES\n",
	      out);
	config_man_lines(sample, out);
	fputs(".Sh SEE ALSO\n.Xr synodctl 1 ,\n.Xr synod.yaml 5 ,\n"
	      ".Xr synodd 8\n",
	      out);
}

static void put_definition(FILE *out)
{
	static const char *const sample[] = {
		"synod: 1",
		"connections:",
		"  berlin: { type: sqlite, path: /srv/berlin.db }",
		"  paris:  { type: sqlite, path: /srv/paris.db }",
		"syncs:",
		"  stock:",
		"    between: [berlin, paris]",
		"    tables: [items]",
		NULL};

	fputs(".Sh DESCRIPTION\n", out);
	config_man_text(
		"A definition file declares connections to external systems "
		"and the syncs that replicate tables between them. The cluster "
		"keeps a history of the applied revisions.",
		out);
	fputs(".Xr synodctl 1\n", out);
	config_man_text("validates the file (config validate), previews its "
			"changes (config plan) and applies it (config apply).",
			out);
	fputs(".Pp\n", out);
	put_dialect(out);
	define_man(connectors_all, out);
	fputs(".Sh EXAMPLES\n", out);
	config_man_text("Bidirectional replication of one table between two "
			"SQLite files:",
			out);
	config_man_lines(sample, out);
	fputs(".Sh SEE ALSO\n.Xr synodctl 1 ,\n.Xr synod-node.yaml 5 ,\n"
	      ".Xr synodd 8\n",
	      out);
}

static const struct {
	struct config_man_head head;
	void (*put)(FILE *out);
} pages[] = {
	{{"synodctl", "1", "monitor and manage a Synod cluster", NULL},
	 put_program},
	{{"synod-node.yaml", "5", "configuration file of a Synod node", NULL},
	 put_node_file},
	{{"synod.yaml", "5", "definitions of connections and syncs", NULL},
	 put_definition},
};

bool man_page(const char *name, const char *date, FILE *out)
{
	for (size_t i = 0; i < N_OF(pages); i++) {
		struct config_man_head head = pages[i].head;
		if (strcmp(head.name, name) != 0)
			continue;
		head.date = date;
		config_man_head(&head, out);
		pages[i].put(out);
		return true;
	}
	return false;
}
