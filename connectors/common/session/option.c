#include "connectors/common/session/option.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/secret_file.h"
#include "proto/definition.pb-c.h"

const char *option_find(const struct option_source *s, const char *name)
{
	const Synod__Definition__Connection *c = s->target->connection;

	for (size_t i = 0; i < c->n_options; i++)
		if (strcmp(c->options[i]->name, name) == 0)
			return c->options[i]->value;
	for (const struct connector_option *o = s->list; o->name; o++)
		if (strcmp(o->name, name) == 0)
			return o->preset;
	return NULL;
}

int option_copy(char *dst, size_t cap, const struct option_source *s,
		const char *name, struct err *e)
{
	const char *value = option_find(s, name);

	int n = snprintf(dst, cap, "%s", value ? value : "");
	if (n < 0 || (size_t)n >= cap)
		return err_set(e, ERR_INVALID,
			       "option %s is longer than %zu bytes; shorten it",
			       name, cap - 1);
	return 0;
}

int option_path(char *dst, size_t cap, const struct option_source *s,
		const char *name, struct err *e)
{
	const char *dir = s->target->base_dir, *path = option_find(s, name);

	if (!path || !*path || *path == '/' || !dir || !*dir)
		return option_copy(dst, cap, s, name, e);
	int n = snprintf(dst, cap, "%s/%s", dir, path);
	if (n < 0 || (size_t)n >= cap)
		return err_set(e, ERR_INVALID,
			       "option %s is longer than %zu bytes; shorten it",
			       name, cap - 1);
	return 0;
}

static bool is_set(const struct option_source *s, const char *name)
{
	const char *value = option_find(s, name);

	return value && *value;
}

int option_secret(const struct option_source *s, const char *name, char **out,
		  struct err *e)
{
	const struct connector_target *t = s->target;
	const char *reference = option_find(s, name);
	char buf[SECRET_EXTERNAL_BYTES_MAX + 1];

	if (!reference || !*reference)
		return 0;
	if (!t->secrets) {
		*out = mem_strdup(reference);
		return 0;
	}
	int error =
		t->secrets->get(t->secrets->ctx, reference, buf, sizeof buf, e);
	if (error == 0)
		*out = mem_strdup(buf);
	explicit_bzero(buf, sizeof buf);
	return error;
}

int option_read_login(const struct option_source *s, char **out, struct err *e)
{
	if (!is_set(s, "database") || !is_set(s, "user"))
		return err_set(e, ERR_INVALID,
			       "option %s is missing; add it to the connection",
			       is_set(s, "database") ? "user" : "database");
	return option_secret(s, "password", out, e);
}

void option_wipe(char *password)
{
	if (password)
		explicit_bzero(password, strlen(password));
	free(password);
}

bool option_duration(const char *text, int64_t *us)
{
	enum { DURATION_DIGITS_MAX = 5 };
	static const struct {
		const char *name;
		int64_t ms;
	} units[] = {{"ms", 1},
		     {"s", 1000},
		     {"m", 60000},
		     {"h", 3600000},
		     {"d", 86400000}};
	size_t n = strspn(text, "0123456789");
	if (n == 0 || n > DURATION_DIGITS_MAX)
		return false;
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		if (strcmp(text + n, units[i].name) != 0)
			continue;
		*us = strtoll(text, NULL, 10) * units[i].ms * 1000;
		return true;
	}
	return false;
}
