#include "node/ctl/ctl.h"

#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/phrase.h"
#include "node/ctl/command.h"
#include "node/ctl/context.h"
#include "node/ctl/nagios_output.h"

/* -- what went wrong ------------------------------------------------------- */

int ctl_exit_of(int err_code)
{
	switch (err_code) {
	case 0:
		return EXIT_DONE;
	case ERR_INVALID:
	case ERR_LIMIT:
		return EXIT_USAGE;
	case ERR_NETWORK:
	case ERR_TLS:
	case ERR_TIMEOUT:
	case ERR_NO_LEADER:
	case ERR_PERMISSION:
	case ERR_IDENTITY:
	case ERR_CLOSED:
	case ERR_FORMAT:
	case ERR_CORRUPT:
		return EXIT_ENVIRONMENT;
	case ERR_CHANGED:
		return EXIT_CHANGED;
	default:
		return EXIT_FAILED;
	}
}

__attribute__((format(printf, 4, 0))) static void
fail_with(struct ctl *c, const char *code, const char *hint, const char *fmt,
	  va_list args)
{
	struct ctl_failure *f = &c->failure;

	/* The first one is the cause. Inside a node, a second one must not stop
	 * the process. */
	if (f->is_set)
		return;
	f->is_set = true;
	vsnprintf(f->text, sizeof f->text, fmt, args);
	snprintf(f->code, sizeof f->code, "%s", code);
	snprintf(f->hint, sizeof f->hint, "%s", hint ? hint : "");
}

int ctl_error(struct ctl *c, int code, const char *hint, const char *fmt, ...)
{
	va_list args;

	CHECK(code);
	va_start(args, fmt);
	fail_with(c, err_name(code), hint, fmt, args);
	va_end(args);
	return ctl_exit_of(code);
}

int ctl_fail(struct ctl *c, const struct err *e, const char *hint)
{
	return ctl_error(c, e->code, hint, "%s", e->text);
}

int ctl_usage(struct ctl *c, const char *fmt, ...)
{
	char name[COMMAND_NAME_MAX] = "";
	char hint[COMMAND_NAME_MAX + 32];
	va_list args;

	if (c->command)
		command_name(c->command, ' ', name);
	snprintf(hint, sizeof hint, "synodctl help%s%s", name[0] ? " " : "",
		 name);
	va_start(args, fmt);
	fail_with(c, "usage", hint, fmt, args);
	va_end(args);
	return EXIT_USAGE;
}

int ctl_usage_hint(struct ctl *c, const char *hint, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	fail_with(c, "usage", hint, fmt, args);
	va_end(args);
	return EXIT_USAGE;
}

int ctl_pending(struct ctl *c, const char *hint, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	fail_with(c, "pending", hint, fmt, args);
	va_end(args);
	return EXIT_PENDING;
}

int ctl_fail_answer(struct ctl *c, const char *what)
{
	return ctl_error(c, ERR_FORMAT, NULL,
			 "the node sent an unexpected response (not %s); check "
			 "that the versions of synodctl and synodd match",
			 what);
}

/* Texts of a node end up on a terminal. */
static void put_safe(const char *text, FILE *out)
{
	for (const char *at = text; *at; at++) {
		unsigned char byte = (unsigned char)*at;
		fputc(byte < 0x20 || byte == 0x7f ? ' ' : byte, out);
	}
}

static void show_failure(const struct ctl *c)
{
	FILE *err = c->world->err;
	fputs("synodctl: error: ", err);
	put_safe(c->failure.text, err);
	fprintf(err, "  [%s]\n", c->failure.code);
	if (!c->failure.hint[0])
		return;
	fputs("hint: ", err);
	put_safe(c->failure.hint, err);
	fputc('\n', err);
}

/* -- asking ---------------------------------------------------------------- */

int ctl_timeout_ms(const struct ctl *c, int64_t min_ms)
{
	return (int)(c->options.timeout_ms > min_ms ? c->options.timeout_ms
						    : min_ms);
}

void ctl_warn_of_stale(struct ctl *c)
{
	if (!c->link.was_stale || c->has_warned_of_stale)
		return;
	c->has_warned_of_stale = true;
	ctl_note(c, "warning: the result may be out of date, because it comes "
		    "from a node that cannot reach a quorum");
}

int ctl_ask(struct ctl *c, const ProtobufCMessage *body,
	    const struct ctl_due *due)
{
	int timeout_ms = ctl_timeout_ms(c, due->timeout_min_ms) + due->wait_ms;
	struct link_answer answer = {0};
	int rc = link_call_any(&c->link, body, timeout_ms, &answer);

	/* Not before: the request may borrow from the last response. */
	synod__admin__response__free_unpacked(c->response, NULL);
	c->response = answer.response;
	ctl_warn_of_stale(c);
	if (rc)
		return ctl_fail(c, &answer.e, answer.hint);
	if (c->response->body_case != due->body_case)
		return ctl_error(
			c, ERR_FORMAT, NULL,
			"the node sent an unexpected response (%s); check that "
			"the versions of synodctl and synodd match",
			due->otherwise);
	return 0;
}

Synod__Admin__Response *ctl_take_response(struct ctl *c)
{
	Synod__Admin__Response *response = c->response;

	c->response = NULL;
	return response;
}

/* -- what people read ------------------------------------------------------ */

__attribute__((format(printf, 2, 0))) static void
say_on_stderr(const struct ctl *c, const char *fmt, va_list args)
{
	char text[1024];
	vsnprintf(text, sizeof text, fmt, args);
	fputs("synodctl: ", c->world->err);
	put_safe(text, c->world->err);
	fputc('\n', c->world->err);
}

void ctl_note(struct ctl *c, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	if (!c->options.is_quiet)
		say_on_stderr(c, fmt, args);
	va_end(args);
}

void ctl_detail(struct ctl *c, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	if (c->options.is_verbose)
		say_on_stderr(c, fmt, args);
	va_end(args);
}

static bool read_answer(int fd, char *buf, size_t len)
{
	size_t n = 0;
	char c = 0;
	while (n + 1 < len) {
		ssize_t got = read(fd, &c, 1);
		if (got < 0 && errno == EINTR)
			continue;
		if (got <= 0 || c == '\n')
			break;
		buf[n++] = c;
	}
	buf[n] = '\0';
	return n > 0;
}

/* Nobody is at the terminal: say what to type to do it nevertheless. */
static int refuse_unasked(struct ctl *c, const char *effect)
{
	char hint[sizeof c->failure.hint];
	snprintf(hint, sizeof hint, "synodctl %s --yes", c->line);
	return ctl_usage_hint(
		c, hint,
		"%s Confirmation is required, but there is no terminal.",
		effect);
}

/* The host asks its own caller, who then repeats the command. name: what must
 * be typed; NULL if a yes is enough. */
static int confirm_through_host(struct ctl *c, const char *effect,
				const char *name)
{
	const struct ctl_host *host = c->world->host;

	if (name && host->typed_name && strcmp(name, host->typed_name) == 0)
		return 0;
	if (!host->outcome->effect) {
		host->outcome->effect = mem_strdup(effect);
		host->outcome->name = name ? mem_strdup(name) : NULL;
	}
	return refuse_unasked(c, effect);
}

static struct ctl_outcome *outcome_of(const struct ctl *c)
{
	return c->world->host ? c->world->host->outcome : NULL;
}

static int refuse_unconfirmed(struct ctl *c)
{
	return ctl_error(c, ERR_REFUSED, NULL,
			 "not confirmed; nothing was changed");
}

int ctl_confirm(struct ctl *c, const char *effect)
{
	char answer[16];
	if (c->options.is_yes)
		return 0;
	if (outcome_of(c))
		return confirm_through_host(
			c, effect,
			c->command->risk == RISK_DESTRUCTIVE && c->n_args > 0
				? c->args[0]
				: NULL);
	if (!c->world->is_in_tty)
		return refuse_unasked(c, effect);
	fprintf(c->world->err,
		"%s\n"
		"Continue? [y/N] ",
		effect);
	fflush(c->world->err);
	if (read_answer(c->world->in_fd, answer, sizeof answer) &&
	    (strcmp(answer, "y") == 0 || strcmp(answer, "yes") == 0))
		return 0;
	return refuse_unconfirmed(c);
}

int ctl_confirm_name(struct ctl *c, const char *effect, const char *name)
{
	char answer[LIMIT_NAME_BYTES + 2];
	if (c->options.is_yes)
		return 0;
	if (outcome_of(c))
		return confirm_through_host(c, effect, name);
	if (!c->world->is_in_tty)
		return refuse_unasked(c, effect);
	fprintf(c->world->err,
		"%s\n"
		"Type %s to continue: ",
		effect, name);
	fflush(c->world->err);
	if (read_answer(c->world->in_fd, answer, sizeof answer) &&
	    strcmp(answer, name) == 0)
		return 0;
	return refuse_unconfirmed(c);
}

/* -- small things ---------------------------------------------------------- */

const char *ctl_author(const struct ctl *c, char *buf, size_t cap)
{
	struct passwd entry;
	struct passwd *found = NULL;
	char space[4096];
	if (c->world->host)
		snprintf(buf, cap, "%s", c->world->host->author);
	else if (getpwuid_r(getuid(), &entry, space, sizeof space, &found) ==
			 0 &&
		 found)
		snprintf(buf, cap, "%s", found->pw_name);
	else
		snprintf(buf, cap, "uid %lu", (unsigned long)getuid());
	return buf;
}

int64_t ctl_now_us(const struct ctl *c)
{
	struct clock clock = clock_system();
	return c->world->now_us ? c->world->now_us : clock_wall_us(&clock);
}

struct ctl_meant ctl_meant(const char *near)
{
	struct ctl_meant meant = {""};

	if (near)
		snprintf(meant.text, sizeof meant.text, "; did you mean '%s'?",
			 near);
	return meant;
}

char *ctl_text(const char *s)
{
	return (char *)(uintptr_t)(s ? s : "");
}

/* -- one run --------------------------------------------------------------- */

static void setup_output(struct ctl *c)
{
	const struct ctl_options *o = &c->options;
	const struct ctl_world *w = c->world;
	struct output *out = &c->output;
	bool is_auto = o->output == OUTPUT_AUTO;
	out->format = is_auto ? (w->is_out_tty ? OUTPUT_TABLE : OUTPUT_TSV)
			      : (enum output_format)o->output;
	out->has_header =
		!o->no_headers && !(is_auto && out->format == OUTPUT_TSV);
	out->has_color = o->color == COLOR_ALWAYS ||
			 (o->color == COLOR_AUTO && w->is_out_tty &&
			  !getenv("NO_COLOR"));
	out->is_terminal = w->is_out_tty;
	out->width = w->width;
	out->rows_bytes_max = w->host ? w->host->rows_bytes_max : 0;
}

static int setup_link(struct ctl *c)
{
	const struct ctl_options *o = &c->options;
	struct err e = {0};
	c->link.ops = c->world->link;
	c->link.ops_ctx = c->world->link_ctx;
	c->link.timeout_ms = (int)o->timeout_ms;
	c->link.is_revealing = o->is_revealing;
	if (c->world->host) {
		struct link_end *end = &c->link.ends[c->link.n_ends++];
		snprintf(end->url, sizeof end->url, "%s",
			 c->world->host->endpoint);
		return 0;
	}
	if (context_fill(c))
		return EXIT_USAGE;
	c->link.tls = (struct wire_tls){o->ca, o->cert, o->key};
	if (!o->cert != !o->key)
		return ctl_usage(c, "--cert and --key must be used together");
	if (link_init(&c->link,
		      o->endpoint ? o->endpoint : LINK_DEFAULT_ENDPOINT,
		      o->server_name, &e))
		return ctl_usage(c, "%s", e.text);
	return 0;
}

/* After noun (and verb): the command, or why there is none. */
static int find_command(struct ctl *c, const char *noun, const char *verb)
{
	c->command = command_find(noun, NULL);
	if (c->command)
		return 0;
	if (!command_is_noun(noun)) {
		const char *near = command_nearest(noun, NULL);
		return ctl_usage(c, "unknown command '%.40s'%s", noun,
				 ctl_meant(near).text);
	}
	char hint[COMMAND_NAME_MAX + 32];
	snprintf(hint, sizeof hint, "synodctl help %s", noun);
	if (!verb)
		return ctl_usage_hint(c, hint, "'%s' requires a subcommand",
				      noun);
	c->command = command_find(noun, verb);
	if (c->command)
		return 0;
	const char *near = command_nearest(noun, verb);
	return ctl_usage_hint(c, hint, "'%s' has no subcommand '%.40s'%s", noun,
			      verb, ctl_meant(near).text);
}

static bool is_flag(const char *word)
{
	return word && word[0] == '-' && word[1];
}

/* The part behind noun and verb; argv[0] stands for the program. */
static int read_command(struct ctl *c, int argc, char **argv)
{
	struct options_line line = {.argc = argc, .argv = argv};
	const struct ctl_host *host = c->world->host;
	char name[COMMAND_NAME_MAX];
	struct err e = {0};
	command_name(c->command, ' ', name);
	line.allowed = host && host->flags_of ? host->flags_of(name) : NULL;
	if (host && host->flags_of && !line.allowed)
		return ctl_usage(c,
				 "'%s' is not available in the console: run it "
				 "with synodctl",
				 name);
	if (options_read(&c->options, c->command->flags, &line, &e))
		return ctl_usage(c, "%s", e.text);
	c->args = argv + line.index;
	c->n_args = argc - line.index;
	if (c->options.is_help || c->options.is_version)
		return 0;
	int max = c->command->args_max;
	if (max >= 0 && c->n_args > max)
		return ctl_usage(c, "unexpected argument '%.64s'",
				 c->args[max]);
	return 0;
}

static int read_line(struct ctl *c, int argc, char **argv)
{
	struct options_line line = {
		.argc = argc, .argv = argv, .is_before_command = true};
	struct err e = {0};
	options_init(&c->options);
	if (c->world->host) {
		c->options.output = OUTPUT_JSON;
		line.allowed = "";
	} else if (options_read_environment(&c->options, &e)) {
		return ctl_usage(c, "%s", e.text);
	}
	if (options_read(&c->options, NULL, &line, &e))
		return ctl_usage(c, "%s", e.text);
	int at = line.index;
	if (at >= argc || c->options.is_version)
		return 0;
	const char *noun = argv[at];
	const char *verb =
		at + 1 < argc && !is_flag(argv[at + 1]) ? argv[at + 1] : NULL;
	const char *next = at + 1 < argc ? argv[at + 1] : "";
	bool wants_help = c->options.is_help || strcmp(next, "--help") == 0 ||
			  strcmp(next, "-h") == 0;
	if (wants_help && !c->world->host && !verb &&
	    !command_find(noun, NULL) && command_is_noun(noun)) {
		c->help_noun = noun;
		return 0;
	}
	int rc = find_command(c, noun, verb);
	if (rc)
		return rc;
	int skip = at + (c->command->verb ? 1 : 0);
	return read_command(c, argc - skip, argv + skip);
}

static int run_command(struct ctl *c)
{
	int rc = setup_link(c);

	if (rc)
		return rc;
	if (c->n_args == 0 && c->command->without_args)
		return ctl_usage(c, "%s", c->command->without_args);
	return c->command->run(c);
}

static int run_line(struct ctl *c)
{
	FILE *out = c->world->out;
	if (c->options.is_version)
		help_version(out);
	else if (c->help_noun)
		help_noun(c->help_noun, out);
	else if (c->options.is_help && c->command)
		help_command(c->command, out);
	else if (c->options.is_help)
		help_overview(out);
	else if (c->command)
		return run_command(c);
	else {
		help_overview(c->world->err);
		return EXIT_USAGE;
	}
	return EXIT_DONE;
}

static int hand_over_outcome(struct ctl *c, int rc, struct ctl_outcome *outcome)
{
	struct output *o = &c->output;

	if (o->aside)
		output_aside_end(o);
	if (o->rows_bytes_max && o->rows_bytes > o->rows_bytes_max) {
		json_array_clear(o->rows);
		json_object_clear(o->summary);
		rc = ctl_error(c, ERR_LIMIT,
			       "request fewer rows, or request a stream with "
			       "the header Accept: application/x-ndjson",
			       "the result is too large for one response");
	}
	if ((fflush(c->world->out) || ferror(c->world->out)) &&
	    !c->failure.is_set)
		rc = ctl_error(c, ERR_IO, NULL,
			       "could not send the output; repeat the request");
	outcome->failure = c->failure;
	outcome->rows = json_incref(o->rows);
	outcome->summary = json_incref(o->summary);
	return rc;
}

static int finish_run(struct ctl *c, int rc)
{
	ctl_warn_of_stale(c);
	if (outcome_of(c))
		return hand_over_outcome(c, rc, outcome_of(c));
	char name[COMMAND_NAME_MAX] = "";
	if (c->command)
		command_id(c->command, '.', name);
	const struct ctl_failure *f = &c->failure;
	struct output_error error = {f->code, f->text,
				     f->hint[0] ? f->hint : NULL};
	bool has_answer =
		f->is_set || (c->command && c->command != &command_help &&
			      !c->options.is_help && !c->options.is_version);
	if (has_answer)
		output_end(&c->output, c->command ? name : NULL,
			   f->is_set ? &error : NULL);
	/* A full disk behind a pipe must not look like success. */
	if ((fflush(c->world->out) || ferror(c->world->out)) && !f->is_set) {
		rc = ctl_error(c, ERR_IO, NULL,
			       "could not write the output: %s; check the disk "
			       "or pipe that receives it",
			       strerror(errno));
	}
	if (f->is_set)
		show_failure(c);
	return rc;
}

/* The words as typed, quoted where a shell would take them apart. */
static void record_line(struct ctl *c, int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		bool is_plain =
			argv[i][0] && !strpbrk(argv[i], " \t\n'\"\\$`"
							"*?[]#~&|;<>()");
		phrase_add(c->line, sizeof c->line,
			   is_plain ? "%s%s" : "%s'%s'", i > 1 ? " " : "",
			   argv[i]);
	}
}

int ctl_main(const struct ctl_world *w, int argc, char **argv)
{
	struct ctl c = {.world = w};
	record_line(&c, argc, argv);
	output_init(&c.output, w->out);
	int rc = read_line(&c, argc, argv);
	setup_output(&c);
	if (rc == 0)
		rc = run_line(&c);
	rc = finish_run(&c, plugin_take_failure(&c, rc));
	synod__admin__response__free_unpacked(c.response, NULL);
	link_close(&c.link);
	output_clear(&c.output);
	return rc;
}
