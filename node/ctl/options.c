#include "node/ctl/options.h"

#include <ctype.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "base/thread.h"
#include "node/config/nearest.h"
#include "node/config/value.h"
#include "node/ctl/amount.h"
#include "node/ctl/link.h"

enum {
	FLAGS_MAX = 40,
	LONG_ONLY = 256, /* values of flags without a letter begin here */
	TIMEOUT_MS_MIN = 1,
	TIMEOUT_MS_MAX = 3600 * 1000,
};

static const char *const formats[] = {"auto", "table", "wide", "json", "jsonl",
				      "tsv",  "name",  "csv",  NULL};
static const char *const colors[] = {"auto", "always", "never", NULL};

const struct ctl_flag options_global[] = {
	OPTION_TEXT("context", 0, "NAME", context,
		    "use the connection settings saved by `context add`"),
	OPTION_TEXT("endpoint", 0, "URL[,URL]", endpoint,
		    "nodes to connect to; the first that responds is used "
		    "(default " LINK_DEFAULT_ENDPOINT ")"),
	OPTION_TEXT("ca", 0, "FILE", ca,
		    "CA certificates for verifying the nodes, for tls+tcp"),
	OPTION_TEXT("cert", 0, "FILE", cert, "client certificate, for tls+tcp"),
	OPTION_TEXT("key", 0, "FILE", key,
		    "private key of the client certificate"),
	OPTION_TEXT("server-name", 0, "NAME[,NAME]", server_name,
		    "name expected in the node's certificate, "
		    "NODE.CLUSTER.synod; one per endpoint"),
	{.name = "output",
	 .letter = 'o',
	 .kind = FLAG_WORD,
	 .value = "FORMAT",
	 .doc = "table, wide, json, jsonl, tsv, csv or name (default: table on "
		"a terminal, otherwise tsv without a header)",
	 .offset = OPTION_AT(output),
	 .words = formats},
	OPTION_SWITCH("quiet", 'q', is_quiet,
		      "print only errors on standard error"),
	OPTION_SWITCH("verbose", 'v', is_verbose,
		      "report which node was contacted"),
	OPTION_SWITCH("no-headers", 0, no_headers, "omit the header row"),
	{.name = "color",
	 .kind = FLAG_WORD,
	 .value = "WHEN",
	 .doc = "auto, always or never (default auto)",
	 .offset = OPTION_AT(color),
	 .words = colors},
	OPTION_DURATION("timeout", 0, "TIME", timeout_ms,
			"how long to wait for a node (default 5s)"),
	OPTION_SWITCH("yes", 'y', is_yes, "do not ask for confirmation"),
	OPTION_SWITCH("help", 'h', is_help, "show help and exit"),
	OPTION_SWITCH("version", 0, is_version, "show versions and exit"),
	{0},
};

/* Both tables as getopt_long wants them. */
struct scan {
	const struct ctl_flag *flags[FLAGS_MAX];
	struct option longs[2 * FLAGS_MAX + 1];
	char letters[FLAGS_MAX * 3 + 3];
	int n, n_longs;
};

static bool scan_has(const struct scan *s, const char *name)
{
	for (int i = 0; i < s->n; i++)
		if (strcmp(s->flags[i]->name, name) == 0)
			return true;
	return false;
}

static void scan_add(struct scan *s, const struct ctl_flag *table)
{
	for (const struct ctl_flag *f = table; f && f->name; f++) {
		if (scan_has(s, f->name))
			continue;
		CHECK(s->n < FLAGS_MAX);
		int has_arg = f->kind == FLAG_SWITCH ? no_argument
			      : f->preset            ? optional_argument
						     : required_argument;
		const int value = LONG_ONLY + s->n;

		s->flags[s->n] = f;
		s->longs[s->n_longs++] =
			(struct option){f->name, has_arg, NULL, value};
		if (f->former)
			s->longs[s->n_longs++] = (struct option){
				f->former, has_arg, NULL, value};
		s->n++;
		if (!f->letter)
			continue;
		phrase_add(s->letters, sizeof s->letters, "%c%s", f->letter,
			   has_arg == no_argument         ? ""
			   : has_arg == optional_argument ? "::"
							  : ":");
	}
}

static const struct ctl_flag *scan_find(const struct scan *s, int value)
{
	if (value >= LONG_ONLY)
		return s->flags[value - LONG_ONLY];
	for (int i = 0; i < s->n; i++)
		if (s->flags[i]->letter == value)
			return s->flags[i];
	return NULL;
}

static int bad_value(const struct ctl_flag *f, const char *text,
		     const char *expected, struct err *e)
{
	return err_set(e, ERR_INVALID, "--%s: '%.64s' is not %s", f->name, text,
		       expected);
}

static int put_word(struct ctl_options *o, const struct ctl_flag *f,
		    const char *text, struct err *e)
{
	struct config_nearest near = config_nearest_init(text);
	for (int i = 0; f->words[i]; i++) {
		config_nearest_try(&near, f->words[i]);
		if (strcmp(f->words[i], text) != 0)
			continue;
		memcpy((char *)o + f->offset, &i, sizeof i);
		return 0;
	}
	if (!near.best)
		return bad_value(f, text, "a valid value", e);
	return err_set(e, ERR_INVALID,
		       "--%s: '%.64s' is not a valid value; did you mean '%s'?",
		       f->name, text, near.best);
}

static int put_duration(struct ctl_options *o, const struct ctl_flag *f,
			const char *text, struct err *e)
{
	int64_t ms = 0;
	if (!config_value_duration(text, &ms) || ms < TIMEOUT_MS_MIN ||
	    ms > TIMEOUT_MS_MAX)
		return bad_value(
			f, text,
			"a duration from 1ms to 1h, such as 500ms or 5s", e);
	memcpy((char *)o + f->offset, &ms, sizeof ms);
	return 0;
}

static int put_age(struct ctl_options *o, const struct ctl_flag *f,
		   const char *text, struct err *e)
{
	struct amount amount;
	int64_t ms = -1;
	if (!config_value_duration(text, &ms) && amount_read(text, &amount) &&
	    amount.kind == AMOUNT_SECONDS && amount.value < 1e12)
		ms = (int64_t)(amount.value * 1000);
	if (ms < (f->kind == FLAG_DELAY ? 0 : 1))
		return bad_value(f, text, "a duration, such as 30m, 48h or 7d",
				 e);
	memcpy((char *)o + f->offset, &ms, sizeof ms);
	return 0;
}

static int put_texts(struct ctl_options *o, const struct ctl_flag *f,
		     const char *text, struct err *e)
{
	struct ctl_texts *texts =
		(struct ctl_texts *)(void *)((char *)o + f->offset);
	if (texts->n == CTL_TEXTS_MAX)
		return err_set(e, ERR_LIMIT,
			       "--%s can be given at most %d times", f->name,
			       CTL_TEXTS_MAX);
	texts->list[texts->n++] = text;
	return 0;
}

static int put_flag_number(struct ctl_options *o, const struct ctl_flag *f,
			   const char *text, struct err *e)
{
	int64_t number = 0;
	if (!config_value_integer(text, &number) || number < 0)
		return bad_value(f, text, "a whole number", e);
	uint64_t value = (uint64_t)number;
	memcpy((char *)o + f->offset, &value, sizeof value);
	return 0;
}

static int put_flag_value(struct ctl_options *o, const struct ctl_flag *f,
			  const char *text, struct err *e)
{
	bool is_on = true;
	switch (f->kind) {
	case FLAG_SWITCH:
		memcpy((char *)o + f->offset, &is_on, sizeof is_on);
		return 0;
	case FLAG_TEXT:
		if (!*text)
			return err_set(e, ERR_INVALID,
				       "--%s must not be empty; give a value "
				       "or omit the flag",
				       f->name);
		memcpy((char *)o + f->offset, &text, sizeof text);
		return 0;
	case FLAG_WORD:
		return put_word(o, f, text, e);
	case FLAG_DURATION:
		return put_duration(o, f, text ? text : f->preset, e);
	case FLAG_AGE:
	case FLAG_DELAY:
		return put_age(o, f, text ? text : f->preset, e);
	case FLAG_TEXTS:
		return put_texts(o, f, text, e);
	default:
		return put_flag_number(o, f, text, e);
	}
}

static int report_unknown(const struct scan *s, const char *word, int letter,
			  struct err *e)
{
	if (letter > 0 && letter < LONG_ONLY)
		return err_set(e, ERR_INVALID, "unknown flag '-%c'",
			       isprint(letter) ? letter : '?');
	char name[NEAREST_WORD_MAX];
	word += strspn(word, "-");
	snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
	struct config_nearest near = config_nearest_init(name);
	int n_prefix = 0;
	for (int i = 0; i < s->n; i++) {
		config_nearest_try(&near, s->flags[i]->name);
		n_prefix += strncmp(s->flags[i]->name, name, strlen(name)) == 0;
	}
	if (n_prefix > 1)
		return err_set(e, ERR_INVALID,
			       "flag '--%s' is ambiguous; write its full name",
			       name);
	if (near.best)
		return err_set(e, ERR_INVALID,
			       "unknown flag '--%s'; did you mean '--%s'?",
			       name, near.best);
	return err_set(e, ERR_INVALID, "unknown flag '--%s'", name);
}

static bool is_among(const char *name, const char *names)
{
	for (size_t len; *names; names += len + strspn(names + len, " ")) {
		len = strcspn(names, " ");
		if (len == strlen(name) && memcmp(names, name, len) == 0)
			return true;
	}
	return false;
}

static int scan_line(struct ctl_options *o, const struct ctl_flag *local,
		     struct options_line *line, struct err *e)
{
	int argc = line->argc;
	char **argv = line->argv;
	struct scan s = {.letters = ""};
	snprintf(s.letters, sizeof s.letters, "%s",
		 line->is_before_command ? "+:" : ":");
	/* The first one of a name counts: `history --key` is a row's key. */
	scan_add(&s, local);
	scan_add(&s, options_global);
	optind = 0; /* glibc: begin anew */
	opterr = 0;
	for (;;) {
		/* The word that is looked at, for the message. */
		int at = optind > 0 ? optind : 1;
		int value = getopt_long(argc, argv, s.letters, s.longs, NULL);
		if (value == -1)
			break;
		if (value == '?') {
			const char *word = optind > 0 && optind <= argc
						   ? argv[optind - 1]
						   : argv[at];
			return report_unknown(&s, word, optopt, e);
		}
		if (value == ':')
			return err_set(e, ERR_INVALID, "%s needs a value",
				       argv[optind - 1]);
		const struct ctl_flag *f = scan_find(&s, value);
		CHECK(f);
		if (line->allowed && !is_among(f->name, line->allowed))
			return err_set(e, ERR_INVALID,
				       "--%s is not available in the console: "
				       "run this command with synodctl",
				       f->name);
		int rc = put_flag_value(o, f, optarg, e);
		if (rc)
			return rc;
	}
	line->index = optind;
	return 0;
}

/* getopt_long has its place in variables of the process. */
int options_read(struct ctl_options *o, const struct ctl_flag *local,
		 struct options_line *line, struct err *e)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

	thread_lock(&lock);
	const int rc = scan_line(o, local, line, e);
	thread_unlock(&lock);
	return rc;
}

static void env_name(const struct ctl_flag *f, char *buf, size_t len)
{
	snprintf(buf, len, "SYNODCTL_%s", f->name);
	for (char *c = buf; *c; c++)
		*c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
}

void options_init(struct ctl_options *o)
{
	*o = (struct ctl_options){.timeout_ms = 5000, .within_ms = -1};
}

int options_read_environment(struct ctl_options *o, struct err *e)
{
	for (const struct ctl_flag *f = options_global; f->name; f++) {
		char name[64];
		env_name(f, name, sizeof name);
		const char *value =
			f->kind == FLAG_SWITCH ? NULL : getenv(name);
		if (value && *value && put_flag_value(o, f, value, e))
			return err_wrap(e, name);
	}
	return 0;
}
