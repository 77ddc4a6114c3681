#include "node/config/field.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/config/nearest.h"

static void store_value(void *target, const struct config_field *field,
			const void *value, size_t size)
{
	memcpy((char *)target + field->offset, value, size);
}

static bool store_text(const struct config_field *field, const char *text,
		       struct arena *arena, void *target)
{
	if (field->kind == FIELD_NAME ? !config_value_name(text) : !*text)
		return false;
	const char *copy = arena_strdup(arena, text);
	store_value(target, field, &copy, sizeof copy);
	return true;
}

static bool store_address(const struct config_field *field, const char *text,
			  struct arena *arena, void *target)
{
	char host[CONFIG_HOST_MAX];
	struct config_address address = {0};
	/* Port 0, any that is free, only where a range begins with it. */
	const int port_min = field->min == 0 && field->max > 0 ? 0 : 1;
	if (!config_value_address_from(text, port_min, host, &address.port))
		return false;
	address.host = arena_strdup(arena, host);
	store_value(target, field, &address, sizeof address);
	return true;
}

static bool store_word(const struct config_field *field, const char *text,
		       void *target)
{
	for (int i = 0; field->words[i]; i++) {
		if (strcmp(field->words[i], text) != 0)
			continue;
		store_value(target, field, &i, sizeof i);
		return true;
	}
	return false;
}

static bool read_percent(const char *text, int64_t *value)
{
	char digits[CONFIG_VALUE_TEXT_MAX];
	const size_t len = strcspn(text, "%");
	if (len >= sizeof digits || strcmp(text + len, "%") != 0)
		return false;
	memcpy(digits, text, len);
	digits[len] = '\0';
	return config_value_integer(digits, value);
}

static bool store_number(const struct config_field *field, const char *text,
			 void *target)
{
	int64_t number = 0;
	bool is_read = field->kind == FIELD_SIZE
			       ? config_value_size(text, &number)
		       : field->kind == FIELD_DURATION
			       ? config_value_duration(text, &number)
		       : field->kind == FIELD_PERCENT
			       ? read_percent(text, &number)
			       : config_value_integer(text, &number);
	if (is_read)
		store_value(target, field, &number, sizeof number);
	return is_read;
}

bool config_field_put(const struct config_field *field, const char *text,
		      struct arena *arena, void *target)
{
	bool flag = false;
	switch (field->kind) {
	case FIELD_TEXT:
	case FIELD_NAME:
	case FIELD_FILE:
		return store_text(field, text, arena, target);
	case FIELD_ADDRESS:
		return store_address(field, text, arena, target);
	case FIELD_WORD:
		return store_word(field, text, target);
	case FIELD_BOOL:
		if (!config_value_bool(text, &flag))
			return false;
		store_value(target, field, &flag, sizeof flag);
		return true;
	default:
		return store_number(field, text, target);
	}
}

/* The number by which min and max judge; false: nothing to judge. */
static bool magnitude_of(const struct config_field *field, const void *target,
			 int64_t *value)
{
	const void *from = (const char *)target + field->offset;
	if (field->min == 0 && field->max == 0)
		return false;
	if (field->kind == FIELD_ADDRESS) {
		struct config_address address;
		memcpy(&address, from, sizeof address);
		*value = address.port;
		return true;
	}
	if (field->kind != FIELD_INTEGER && field->kind != FIELD_SIZE &&
	    field->kind != FIELD_DURATION && field->kind != FIELD_PERCENT)
		return false;
	memcpy(value, from, sizeof *value);
	return true;
}

bool config_field_is_in_range(const struct config_field *field,
			      const void *target)
{
	int64_t value = 0;
	return !magnitude_of(field, target, &value) ||
	       (value >= field->min && value <= field->max);
}

void config_field_put_limit(const struct config_field *field, int64_t value,
			    char *buf)
{
	if (field->kind == FIELD_SIZE)
		config_value_put_size(value, buf);
	else if (field->kind == FIELD_DURATION)
		config_value_put_duration(value, buf);
	else
		snprintf(buf, CONFIG_VALUE_TEXT_MAX, "%" PRId64 "%s", value,
			 field->kind == FIELD_PERCENT ? "%" : "");
}

void config_field_report_range(const struct config_field *field,
			       const struct yaml_node *node,
			       struct config_problems *problems)
{
	char min[CONFIG_VALUE_TEXT_MAX];
	char max[CONFIG_VALUE_TEXT_MAX];
	config_field_put_limit(field, field->min, min);
	config_field_put_limit(field, field->max, max);
	config_problem_add(problems, node->place, PROBLEM_RANGE,
			   "'%.64s' is out of range", node->text);
	config_problem_note(problems, "allowed: %s to %s%s", min, max,
			    field->kind == FIELD_ADDRESS ? " for the port"
							 : "");
}

void config_field_note_words(const char *const *words, const char *typed,
			     struct config_problems *problems)
{
	char text[256] = "";
	size_t used = 0;
	struct config_nearest near = config_nearest_init(typed);
	for (size_t i = 0; words[i]; i++) {
		int n = snprintf(text + used, sizeof text - used, "%s%s",
				 i > 0 ? "|" : "", words[i]);
		CHECK(n > 0 && (size_t)n < sizeof text - used);
		used += (size_t)n;
		config_nearest_try(&near, words[i]);
	}
	if (near.best)
		config_problem_note(problems, "did you mean '%s'? allowed: %s",
				    near.best, text);
	else
		config_problem_note(problems, "allowed: %s", text);
}

void config_field_report(const struct config_field *field,
			 const struct yaml_node *node,
			 struct config_problems *problems)
{
	static const char *const notes[] = {
		[FIELD_TEXT] = "it must not be empty",
		[FIELD_NAME] = "a name has at most 63 letters, digits, '-', "
			       "'_' and '.', and starts with a letter or digit",
		[FIELD_FILE] = "it must not be empty",
		[FIELD_ADDRESS] =
			"write host:port or [v6]:port, such as 10.0.0.1:41001",
		[FIELD_BOOL] = "allowed: true|false",
		[FIELD_INTEGER] = "write decimal digits, without leading zeros",
		[FIELD_SIZE] =
			"write a whole number and one of B KiB MiB GiB TiB, such as 8MiB",
		[FIELD_DURATION] = "write a whole number and one of ms s m h, "
				   "such as 250ms",
		[FIELD_PERCENT] = "write a whole number and %, such as 5%",
	};
	config_problem_add(problems, node->place, PROBLEM_BAD_VALUE,
			   "'%.64s' is not %s", node->text,
			   config_field_what(field->kind));
	if (field->kind == FIELD_WORD)
		config_field_note_words(field->words, node->text, problems);
	else
		config_problem_note(problems, "%s", notes[field->kind]);
}

const char *config_field_what(enum field_kind kind)
{
	static const char *const names[] = {
		[FIELD_TEXT] = "a string",
		[FIELD_NAME] = "a name",
		[FIELD_FILE] = "a file name",
		[FIELD_ADDRESS] = "an address",
		[FIELD_BOOL] = "a boolean",
		[FIELD_INTEGER] = "a whole number",
		[FIELD_SIZE] = "a size",
		[FIELD_DURATION] = "a duration",
		[FIELD_PERCENT] = "a percentage",
		[FIELD_WORD] = "an allowed value",
		[FIELD_BLOCK] = "a mapping",
		[FIELD_NAMES] = "a mapping of names",
		[FIELD_LIST] = "a list",
		[FIELD_OTHERS] = "names",
		[FIELD_LATER] = "not implemented yet",
	};
	return names[kind];
}

bool config_field_takes_plain(const struct config_field *fields)
{
	return fields && fields[0].name && !fields[0].name[0];
}

bool config_field_is_plain(const struct config_field *fields)
{
	return config_field_takes_plain(fields) && !fields[1].name;
}
