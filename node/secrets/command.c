/* The backend that runs `secret_command`. */
#include <stdio.h>
#include <stdlib.h>

#include "base/subprocess.h"
#include "node/secrets/backend.h"

enum { LINE_ENDS_MAX = 8 };

struct command_backend {
	struct backend backend; /* first */
	struct arena arena;
	const char **words;
	size_t n_words;
};

static enum backend_claim locate_secret(const struct backend *b,
					const char *name,
					char location[BACKEND_LOCATION_BYTES])
{
	(void)snprintf(location, BACKEND_LOCATION_BYTES, "command");
	return BACKEND_MAYBE;
}

static char *substitute_name(const char *word, const char *name,
			     struct arena *arena)
{
	const size_t mark_len = strlen(SECRET_COMMAND_NAME);
	char *out = arena_alloc(arena, strlen(word) * (strlen(name) + 1) + 1);
	char *end = out;

	while (*word)
		if (strncmp(word, SECRET_COMMAND_NAME, mark_len) == 0) {
			end = mempcpy(end, name, strlen(name));
			word += mark_len;
		} else {
			*end++ = *word++;
		}
	*end = '\0';
	return out;
}

static char **make_arguments(const struct command_backend *c, const char *name,
			     struct arena *arena)
{
	char **argv = arena_zero(arena, c->n_words + 2, sizeof *argv);
	bool has_name = false;

	for (size_t i = 0; i < c->n_words; i++) {
		has_name |= strstr(c->words[i], SECRET_COMMAND_NAME) != NULL;
		argv[i] = substitute_name(c->words[i], name, arena);
	}
	if (!has_name)
		argv[c->n_words] = arena_strdup(arena, name);
	return argv;
}

static int take_output(const struct subprocess *p, struct backend_call *call)
{
	size_t len = p->len;

	while (len &&
	       (p->output[len - 1] == '\n' || p->output[len - 1] == '\r'))
		len--;
	if (len == 0)
		return err_set(&call->e, ERR_NOTFOUND, "printed nothing");
	if (len > SECRET_EXTERNAL_BYTES_MAX)
		return ERR_LIMIT;
	if (memchr(p->output, '\0', len))
		return err_set(&call->e, ERR_INVALID, "printed a NUL byte");
	memcpy(call->value, p->output, len);
	call->value[len] = '\0';
	return 0;
}

static int read_secret(struct backend *b, const char *name,
		       struct backend_call *call)
{
	uint8_t output[SECRET_EXTERNAL_BYTES_MAX + LINE_ENDS_MAX];
	struct arena arena;

	arena_init(&arena, 1024);
	struct subprocess p = {
		.argv = make_arguments((struct command_backend *)b, name,
				       &arena),
		.timeout_ms = b->timeout_us / 1000,
		.is_stopping = call->is_stopping,
		.output = output,
		.cap = sizeof output};
	int rc = subprocess_run(&p, &call->e);

	rc = rc ? rc : take_output(&p, call);
	explicit_bzero(output, sizeof output);
	arena_free(&arena);
	if (rc == ERR_LIMIT)
		err_set(&call->e, rc, "printed more than %d bytes",
			SECRET_EXTERNAL_BYTES_MAX);
	if (rc)
		err_set(&call->e, rc, "the secret command %.200s %.100s%s",
			b->address, call->e.text,
			rc == ERR_NOTFOUND
				? ""
				: "; run it manually as the node's user to see why");
	return rc;
}

static void free_backend(struct backend *b)
{
	arena_free(&((struct command_backend *)b)->arena);
	free(b);
}

struct backend *backend_new_command(const struct node_config *cfg)
{
	const struct node_secret_command *settings = &cfg->secret_command;

	if (!settings->run.n)
		return NULL;
	struct command_backend *c = mem_zero(1, sizeof *c);

	arena_init(&c->arena, 1024);
	c->n_words = settings->run.n;
	c->words = arena_zero(&c->arena, c->n_words, sizeof *c->words);
	for (size_t i = 0; i < c->n_words; i++)
		c->words[i] = arena_strdup(&c->arena, settings->run.list[i]);
	c->backend = (struct backend){.address = c->words[0],
				      .refresh_us = settings->refresh_ms * 1000,
				      .timeout_us = settings->timeout_ms * 1000,
				      .locate = locate_secret,
				      .read = read_secret,
				      .free = free_backend};
	return &c->backend;
}
