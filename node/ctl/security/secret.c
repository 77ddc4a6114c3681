/* synodctl secret: values that definitions name, set once for all nodes. */
#include "node/ctl/security/secret.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "base/shell.h"
#include "node/config/value.h"
#include "node/ctl/command.h"
#include "node/ctl/stop.h"
#include "proto/value.h"

/* A cluster that has just started records its keys within a moment. */
enum { RETRY_MS = 100, LINE_ENDS_MAX = 8 };

static const struct ctl_due secrets_due = {
	.body_case = SYNOD__ADMIN__RESPONSE__BODY_SECRET,
	.otherwise = "not a list of secrets",
};

/* -- list ------------------------------------------------------------------ */
static const struct column secret_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"nodes", "NODES", COLUMN_LIST, 0},
	{"lacking", "LACKING", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"used_by", "USED BY", COLUMN_LIST, 0},
	{"files", "FILES READ FIRST", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"set", "SET", COLUMN_TIME, 0},
	{"source", "SOURCE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"stale", "STALE", COLUMN_LIST, COLUMN_IS_SPARSE},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_SPARSE},
};
SHAPE(secret, secret_columns);

static bool is_external(const Synod__Admin__SecretInfo *s)
{
	return !s->time_us && (s->n_nodes || s->n_lacking);
}

static const char *secret_state(const Synod__Admin__SecretInfo *s)
{
	if (is_external(s))
		return s->n_lacking ? "unavailable"
		       : s->n_stale ? "stale"
				    : "ok";
	if (!s->time_us)
		return s->n_shadows ? "file" : "unset";
	if (s->n_nodes == 0)
		return "lost";
	if (s->n_shadows)
		return "shadowed";
	return s->n_lacking ? "spreading" : "ok";
}

static struct cell cell_of_texts(struct value_buf *buf, char **list, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		value_buf_put(buf, list[i], strlen(list[i]));
		value_buf_put(buf, i + 1 < n ? "\n" : "", 1);
	}
	return n ? cell_text((const char *)buf->data) : cell_none();
}

static void show_secret(struct ctl *c, const Synod__Admin__SecretInfo *s)
{
	struct value_buf texts[5] = {0};
	const struct cell cells[] = {
		cell_text(s->name),
		cell_text(secret_state(s)),
		cell_of_texts(&texts[0], s->nodes, s->n_nodes),
		cell_of_texts(&texts[1], s->lacking, s->n_lacking),
		cell_of_texts(&texts[2], s->users, s->n_users),
		cell_of_texts(&texts[3], s->shadows, s->n_shadows),
		cell_time(s->time_us),
		is_external(s) ? cell_text(s->source) : cell_none(),
		cell_of_texts(&texts[4], s->stale, s->n_stale),
		cell_filled(s->problem),
	};

	output_row(&c->output, cells);
	for (size_t i = 0; i < N_OF(texts); i++)
		value_buf_free(&texts[i]);
	if (s->time_us && s->n_nodes == 0)
		ctl_note(c,
			 "no member can decrypt '%s'; "
			 "set it again: synodctl secret set %s",
			 s->name, s->name);
	else if (s->time_us && s->n_shadows)
		ctl_note(
			c,
			"the file %s overrides secret '%s'; "
			"remove the file to use the cluster's value on that node",
			s->shadows[0], s->name);
	else if (s->time_us && s->source[0])
		ctl_note(c,
			 "the cluster's value of '%s' overrides %s; "
			 "to use Vault: synodctl secret remove %s --force",
			 s->name, s->source, s->name);
	else if (s->n_shadows && s->source[0])
		ctl_note(
			c,
			"the file %s overrides %s; "
			"remove the file to use the store's value on that node",
			s->shadows[0], s->source);
}

static void show_secrets(struct ctl *c)
{
	const Synod__Admin__SecretResponse *r = c->response->secret;

	output_begin(&c->output, secret_columns, N_OF(secret_columns));
	for (size_t i = 0; i < r->n_secrets; i++)
		show_secret(c, r->secrets[i]);
}

int secret_ask_list(struct ctl *c)
{
	Synod__Admin__SecretRequest ask;

	synod__admin__secret_request__init(&ask);
	return ctl_ask(c, &ask.base, &secrets_due);
}

static int run_secret_list(struct ctl *c)
{
	int rc = secret_ask_list(c);

	if (rc == 0)
		show_secrets(c);
	return rc;
}

const struct ctl_command command_secret_list = {
	.noun = "secret",
	.verb = "list",
	.args = "",
	.summary = "list the secrets and where they are used",
	.detail =
		"No command ever shows the value of a secret. "
		"STATE is 'spreading' while a member does not have the secret yet, "
		"'shadowed' if a node reads a file of the same name instead, "
		"and 'lost' if no member can decrypt it. "
		"A secret that the definition references but that was never set in the cluster is 'file' or 'unset', "
		"as seen by the responding node, "
		"unless it comes from Vault or a command (SOURCE). "
		"It is then 'stale' if a node could not refresh it and uses the last value, "
		"and 'unavailable' if a node has no value.",
	.examples = {"synodctl secret list", "synodctl secret list -o json"},
	.risk = RISK_READ,
	.role = ROLE_ADMIN,
	.route = {.method = "GET", .path = "/secrets"},
	.result = {.rows = {&shape_secret}},
	.group = GROUP_SETUP,
	.order = 750,
	.run = run_secret_list,
};

/* -- set ------------------------------------------------------------------- */
struct typed {
	const char *name;
	const char *question; /* NULL: the usual one, and it needs an answer */
	char text[LIMIT_SECRET_BYTES + LINE_ENDS_MAX];
	size_t len;
};

static int fail_too_long(struct ctl *c)
{
	return ctl_usage_hint(c,
			      "provide a longer token through a secret file, "
			      "Vault or secret_command",
			      "a secret can be at most %d bytes long",
			      LIMIT_SECRET_BYTES);
}

/* Other commands ask for secrets too: their arguments are no such names. */
static const char *from_file_hint(const struct ctl *c, char buf[LINK_HINT_MAX])
{
	bool is_named = c->command == &command_secret_set && c->n_args == 1;

	snprintf(buf, LINK_HINT_MAX, "synodctl secret set %.200s < FILE",
		 is_named ? SHELL_Q(c->args[0]) : "NAME");
	return buf;
}

/* Up to the end, or of a terminal up to the first end of a line. stop_fd is
 * readable at Ctrl-C; -1: that ends the process. */
static int read_value(struct ctl *c, int stop_fd, struct typed *t)
{
	struct pollfd fds[] = {{.fd = c->world->in_fd, .events = POLLIN},
			       {.fd = stop_fd, .events = POLLIN}};

	while (t->len < sizeof t->text) {
		if (stop_fd >= 0 && poll(fds, N_OF(fds), -1) < 0)
			continue;
		if (fds[1].revents)
			return ctl_error(c, ERR_REFUSED, NULL,
					 "interrupted; nothing was set");
		ssize_t n = read(c->world->in_fd, t->text + t->len,
				 sizeof t->text - t->len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return ctl_error(c, ERR_IO, NULL,
					 "could not read standard input: %s; "
					 "nothing was set, so try again",
					 strerror(errno));
		t->len += (size_t)n;
		if (n == 0 || (stop_fd >= 0 && t->text[t->len - 1] == '\n'))
			return 0;
	}
	return fail_too_long(c);
}

static int read_unseen(struct ctl *c, struct termios before, struct typed *t)
{
	const int fd = c->world->in_fd;
	struct pollfd more = {.fd = fd, .events = POLLIN};
	struct termios quiet = before;
	struct err e = {0};
	struct stop stop;

	if (stop_begin(&stop, &e))
		return ctl_fail(c, &e, NULL);
	quiet.c_lflag &= ~(tcflag_t)ECHO;
	tcsetattr(fd, TCSANOW, &quiet);
	if (t->question)
		fputs(t->question, c->world->err);
	else
		fprintf(c->world->err, "Value of %s (hidden): ", t->name);
	fflush(c->world->err);
	int rc = read_value(c, stop.fd, t);

	if (rc == 0 && poll(&more, 1, RETRY_MS) > 0 &&
	    !(more.revents & POLLHUP))
		rc = ctl_usage_hint(
			c, from_file_hint(c, (char[LINK_HINT_MAX]){0}),
			"more than one line was pasted, but a terminal accepts only one; "
			"nothing was set");
	/* What is left over must not reach the shell. */
	tcsetattr(fd, TCSAFLUSH, &before);
	fputc('\n', c->world->err);
	stop_end(&stop);
	return rc;
}

static int read_input(struct ctl *c, struct typed *t)
{
	const struct ctl_host *host = c->world->host;
	struct termios before;

	if (!host)
		return tcgetattr(c->world->in_fd, &before) == 0
			       ? read_unseen(c, before, t)
			       : read_value(c, -1, t);
	if (host->input.len > sizeof t->text)
		return fail_too_long(c);
	t->len = host->input.len;
	if (t->len)
		memcpy(t->text, host->input.data, t->len);
	return 0;
}

static int take_value(struct ctl *c, struct typed *t)
{
	int rc = read_input(c, t);

	if (rc)
		return rc;
	while (t->len &&
	       (t->text[t->len - 1] == '\n' || t->text[t->len - 1] == '\r'))
		t->len--;
	if (t->len == 0 && !t->question)
		return ctl_usage_hint(
			c, from_file_hint(c, (char[LINK_HINT_MAX]){0}),
			"standard input is empty");
	if (t->len > LIMIT_SECRET_BYTES)
		return fail_too_long(c);
	if (memchr(t->text, '\0', t->len))
		return ctl_usage(c, "a secret must not contain a NUL byte");
	return 0;
}

/* Busy means that nothing was set. */
static int send_value(struct ctl *c, const Synod__Admin__SecretRequest *ask)
{
	for (int64_t left_ms = c->options.timeout_ms;; left_ms -= RETRY_MS) {
		int rc = ctl_ask(c, &ask->base, &secrets_due);

		if (rc == 0 || left_ms <= RETRY_MS ||
		    strcmp(c->failure.code, err_name(ERR_BUSY)) != 0)
			return rc;
		c->failure = (struct ctl_failure){0};
		poll(NULL, 0, RETRY_MS);
	}
}

/* What is no name may be a value in the wrong place, and is not repeated. */
static int check_secret_name(struct ctl *c)
{
	if (config_value_name(c->args[0]))
		return 0;
	return ctl_usage(c,
			 "invalid secret name: use up to %d letters, digits, "
			 "'-', '_' and '.', without the secret:// prefix",
			 LIMIT_NAME_BYTES);
}

int secret_set(struct ctl *c, const char *name, const char *value)
{
	Synod__Admin__SecretRequest ask;

	synod__admin__secret_request__init(&ask);
	ask.action = SYNOD__ADMIN__SECRET_REQUEST__ACTION__SET;
	ask.name = ctl_text(name);
	ask.value = (ProtobufCBinaryData){strlen(value),
					  (uint8_t *)ctl_text(value)};
	return send_value(c, &ask);
}

int secret_type_in(struct ctl *c, const char *name, const char *question,
		   bool *is_set)
{
	struct typed t = {.name = name, .question = question};
	int rc = take_value(c, &t);

	if (rc == 0 && t.len > 0) {
		t.text[t.len] = '\0';
		rc = secret_set(c, name, t.text);
	}
	*is_set = rc == 0 && t.len > 0;
	explicit_bzero(&t, sizeof t);
	return rc;
}

static int run_secret_set(struct ctl *c)
{
	bool is_set = false;

	if (c->n_args > 1)
		return ctl_usage_hint(
			c, from_file_hint(c, (char[LINK_HINT_MAX]){0}),
			"pass the value on standard input, because other users can see the command line");
	int rc = check_secret_name(c);

	rc = rc ? rc : secret_type_in(c, c->args[0], NULL, &is_set);
	if (rc == 0)
		show_secrets(c);
	return rc;
}

const struct ctl_command command_secret_set = {
	.noun = "secret",
	.verb = "set",
	.args = "NAME",
	.summary = "set the value of secret://NAME on all nodes",
	.detail =
		"Reads the value from standard input and strips trailing newlines. "
		"On a terminal, it prompts for the value without echoing it. "
		"The value is encrypted for each member before it is written to the change log. "
		"Tasks use the new value the next time they log in.",
	.examples = {"synodctl secret set shop"},
	.risk = RISK_SAFE,
	.args_max = -1,
	.without_args = "missing argument NAME: the name of the secret",
	.role = ROLE_ADMIN,
	.route = {.method = "PUT",
		  .path = "/secrets/{name}",
		  .args = "name",
		  .input = "value"},
	.result = {.rows = {&shape_secret}},
	.group = GROUP_SETUP,
	.task = "Set or rotate a password",
	.order = 740,
	.api_order = 751,
	.run = run_secret_set,
};

/* -- remove ---------------------------------------------------------------- */
static const struct column removed_columns[] = {
	{"name", "NAME", COLUMN_TEXT, 0},
	{"action", "DONE", COLUMN_TEXT, 0},
	{"index", "INDEX", COLUMN_NUMBER, 0},
};
SHAPE(removed_secret, removed_columns);

static int run_secret_remove(struct ctl *c)
{
	Synod__Admin__SecretRequest ask;
	int rc = check_secret_name(c);

	synod__admin__secret_request__init(&ask);
	ask.action = SYNOD__ADMIN__SECRET_REQUEST__ACTION__REMOVE;
	ask.name = c->args[0];
	ask.force = c->options.is_force;
	rc = rc ? rc
		: ctl_confirm_name(
			  c,
			  "The secret will be deleted from all nodes and cannot be recovered.",
			  c->args[0]);
	rc = rc ? rc : ctl_ask(c, &ask.base, &secrets_due);
	if (rc)
		return rc;
	const struct cell cells[] = {cell_text(c->args[0]),
				     cell_text("removed"),
				     cell_some(c->response->index)};

	output_begin(&c->output, removed_columns, N_OF(removed_columns));
	output_row(&c->output, cells);
	return 0;
}

static const struct ctl_flag remove_flags[] = {
	OPTION_SWITCH("force", 0, is_force,
		      "remove the secret even if the definition uses it"),
	{0},
};

const struct ctl_command command_secret_remove = {
	.noun = "secret",
	.verb = "remove",
	.args = "NAME",
	.summary = "remove a secret from all nodes",
	.detail =
		"The command fails if the definition uses the secret, unless you specify --force. "
		"Secret files of the same name are not deleted.",
	.flags = remove_flags,
	.examples = {"synodctl secret remove shop",
		     "synodctl secret remove shop --force --yes"},
	.risk = RISK_DESTRUCTIVE,
	.args_max = 1,
	.without_args = "missing argument NAME: the name of the secret",
	.role = ROLE_ADMIN,
	.route = {.method = "DELETE",
		  .path = "/secrets/{name}",
		  .args = "name"},
	.result = {.rows = {&shape_removed_secret}},
	.group = GROUP_SETUP,
	.order = 760,
	.run = run_secret_remove,
};
