#include "node/ctl/command.h"

#include <string.h>

#include "node/config/nearest.h"

static bool is_same_word(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

const char *command_verb_after(const struct ctl_command *command,
			       const char *noun)
{
	if (is_same_word(command->noun, noun))
		return command->verb;
	return is_same_word(command->former.noun, noun) ? command->former.verb
							: NULL;
}

const struct ctl_command *command_find(const char *noun, const char *verb)
{
	for (size_t i = 0; commands[i]; i++) {
		const struct ctl_command *c = commands[i];

		if (is_same_word(c->noun, noun) && is_same_word(c->verb, verb))
			return c;
		if (c->former.noun && is_same_word(c->former.noun, noun) &&
		    is_same_word(c->former.verb, verb))
			return c;
	}
	return NULL;
}

bool command_is_listed_under(const struct ctl_command *command,
			     const char *noun)
{
	if (!is_same_word(command->former.noun, noun))
		return is_same_word(command->noun, noun);
	for (size_t i = 0; commands[i]; i++)
		if (is_same_word(commands[i]->noun, noun))
			return is_same_word(command->noun, noun);
	return true;
}

bool command_is_noun(const char *noun)
{
	for (size_t i = 0; commands[i]; i++)
		if (is_same_word(commands[i]->noun, noun) ||
		    is_same_word(commands[i]->former.noun, noun))
			return true;
	return false;
}

const char *command_nearest(const char *noun, const char *verb)
{
	struct config_nearest near = config_nearest_init(verb ? verb : noun);
	for (size_t i = 0; commands[i]; i++) {
		const char *word = verb ? command_verb_after(commands[i], noun)
					: commands[i]->noun;

		if (word)
			config_nearest_try(&near, word);
	}
	return near.best;
}

static void join_name(const char *noun, char separator, const char *verb,
		      char *buf)
{
	snprintf(buf, COMMAND_NAME_MAX, "%s%.*s%s", noun, verb ? 1 : 0,
		 &separator, verb ? verb : "");
}

void command_name(const struct ctl_command *command, char separator, char *buf)
{
	join_name(command->noun, separator, command->verb, buf);
}

void command_id(const struct ctl_command *command, char separator, char *buf)
{
	if (command->former.noun)
		join_name(command->former.noun, separator, command->former.verb,
			  buf);
	else
		command_name(command, separator, buf);
}

enum role command_role(const struct ctl_command *command)
{
	if (command->role == ROLE_NONE && !command->is_offline)
		return ROLE_ADMIN;
	return command->role;
}

const char *command_role_sentence(const struct ctl_command *command)
{
	static const char *const sentences[ROLE__N] = {
		"Required role: none (does not need a running node).",
		"Required role: viewer.", "Required role: operator.",
		"Required role: admin."};

	return sentences[command_role(command)];
}
