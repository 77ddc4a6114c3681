/* synodctl completion: scripts for bash and zsh, made of the command table.
 * They ask no node, so the tabulator never waits. Both shells read the same
 * two functions; only the last lines are each one's own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/ctl/command.h"

/* Walks the words before the one being typed: what is the command, and is a
 * value due? Sets offer to words, or to nothing where a file may follow. */
static const char walk[] =
	"_synodctl_offer() {\n"
	"\tlocal typed=$1 at= help= due= word verbs flags valued\n"
	"\tshift\n"
	"\t_synodctl_table ''\n"
	"\tfor word in \"$@\"; do\n"
	"\t\tif [ \"$word\" = = ]; then continue\n"
	"\t\telif [ -n \"$due\" ]; then due=\n"
	"\t\telif [[ $word == -* ]]; then\n"
	"\t\t\t[[ \" $valued \" != *\" $word \"* ]] || due=$word\n"
	"\t\telif [ -z \"$at$help\" ] && [ \"$word\" = help ]; then help=1\n"
	"\t\telif [ -n \"$verbs\" ]; then\n"
	"\t\t\tat=${at:+$at }$word\n"
	"\t\t\t_synodctl_table \"$at\"\n"
	"\t\tfi\n"
	"\tdone\n"
	"\tif [ -n \"$due\" ]; then _synodctl_values \"$due\"\n"
	"\telif [[ $typed == -* ]]; then offer=$flags\n"
	"\telif [ \"$at\" = completion ]; then offer='bash zsh'\n"
	"\telse offer=$verbs\n"
	"\tfi\n"
	"}\n";

static const char bash_end[] =
	"_synodctl() {\n"
	"\tlocal offer typed=${COMP_WORDS[COMP_CWORD]}\n"
	"\t[ \"$typed\" != = ] || typed=\n"
	"\t_synodctl_offer \"$typed\" \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"\n"
	"\tmapfile -t COMPREPLY < <(compgen -W \"$offer\" -- \"$typed\")\n"
	"}\n"
	"complete -o default -F _synodctl synodctl\n";

static const char zsh_end[] =
	"_synodctl() {\n"
	"\tlocal offer\n"
	"\t_synodctl_offer \"$PREFIX\" \"${(@)words[2,CURRENT-1]}\"\n"
	"\tif [ -n \"$offer\" ]; then compadd -- ${=offer}; else _files; fi\n"
	"}\n"
	"if [ \"${funcstack[1]}\" = _synodctl ]; then _synodctl \"$@\"\n"
	"else compdef _synodctl synodctl\n"
	"fi\n";

static void put_names(const struct ctl_flag *table, bool wants_valued,
		      FILE *out)
{
	for (const struct ctl_flag *f = table; f && f->name; f++) {
		if (wants_valued && (f->kind == FLAG_SWITCH || f->preset))
			continue;
		fprintf(out, " --%s", f->name);
		if (wants_valued && f->letter)
			fprintf(out, " -%c", f->letter);
	}
}

static bool is_first_of_noun(size_t index)
{
	for (size_t i = 0; i < index; i++)
		if (strcmp(commands[i]->noun, commands[index]->noun) == 0)
			return false;
	return true;
}

static void put_verbs(const char *noun, FILE *out)
{
	fprintf(out, "\t%s) verbs='", noun);
	for (size_t i = 0; commands[i]; i++)
		if (strcmp(commands[i]->noun, noun) == 0)
			fprintf(out, " %s", commands[i]->verb);
	fputs("' ;;\n", out);
}

static void put_table(FILE *out)
{
	fputs("_synodctl_table() {\n\tverbs=\n\tflags='", out);
	put_names(options_global, false, out);
	fputs("'\n\tvalued='", out);
	put_names(options_global, true, out);
	fputs("'\n\tcase $1 in\n\t'') verbs='", out);
	for (size_t i = 0; commands[i]; i++)
		if (is_first_of_noun(i))
			fprintf(out, " %s", commands[i]->noun);
	fputs("' ;;\n", out);
	for (size_t i = 0; commands[i]; i++) {
		char name[COMMAND_NAME_MAX];

		if (commands[i]->verb && is_first_of_noun(i))
			put_verbs(commands[i]->noun, out);
		command_name(commands[i], ' ', name);
		fprintf(out, "\t'%s') flags+='", name);
		put_names(commands[i]->flags, false, out);
		fputs("' valued+='", out);
		put_names(commands[i]->flags, true, out);
		fputs("' ;;\n", out);
	}
	fputs("\tesac\n}\n", out);
}

static void put_choices(const struct ctl_flag *table, FILE *out)
{
	for (const struct ctl_flag *f = table; f && f->name; f++) {
		if (!f->words)
			continue;
		fprintf(out, "\t--%s", f->name);
		if (f->letter)
			fprintf(out, " | -%c", f->letter);
		fputs(") offer='", out);
		for (size_t i = 0; f->words[i]; i++)
			fprintf(out, " %s", f->words[i]);
		fputs("' ;;\n", out);
	}
}

static void put_script(bool is_zsh, FILE *out)
{
	fputs(is_zsh ? "#compdef synodctl\n" : "", out);
	fputs("# Made by `synodctl completion`.\n", out);
	put_table(out);
	fputs("_synodctl_values() {\n\toffer=\n\tcase $1 in\n", out);
	put_choices(options_global, out);
	for (size_t i = 0; commands[i]; i++)
		put_choices(commands[i]->flags, out);
	fputs("\tesac\n}\n", out);
	fputs(walk, out);
	fputs(is_zsh ? zsh_end : bash_end, out);
}

static int run_completion(struct ctl *c)
{
	static const struct column columns[] = {
		{"text", "TEXT", COLUMN_TEXT, 0}};
	const bool is_zsh = strcmp(c->args[0], "zsh") == 0;
	char *text = NULL;
	size_t len = 0;

	if (!is_zsh && strcmp(c->args[0], "bash") != 0)
		return ctl_usage(c, "'%.64s' is not bash or zsh", c->args[0]);
	if (!output_is_json(&c->output)) {
		put_script(is_zsh, c->world->out);
		output_finish(&c->output);
		return EXIT_DONE;
	}
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	put_script(is_zsh, out);
	CHECK(fclose(out) == 0);
	struct cell cell = cell_text(text);

	output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, &cell);
	free(text);
	return EXIT_DONE;
}

const struct ctl_command command_completion = {
	.noun = "completion",
	.args = "bash | zsh",
	.summary = "a script by which the shell completes commands and flags",
	.detail = "The package installs both.",
	.examples = {"source <(synodctl completion bash)",
		     "synodctl completion zsh > ~/.zfunc/_synodctl"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "for which shell: bash or zsh?",
	.run = run_completion,
};
