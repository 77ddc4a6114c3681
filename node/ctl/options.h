/* Flags of synodctl: tables of name, letter, kind and one line of help; read by
 * getopt_long. Every global flag with a value can also come from the
 * environment as SYNODCTL_ and its name in capitals. */
#ifndef NODE_CTL_OPTIONS_H
#define NODE_CTL_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

enum flag_kind {
	FLAG_SWITCH,   /* bool, becomes true */
	FLAG_TEXT,     /* const char * */
	FLAG_NUMBER,   /* uint64_t */
	FLAG_DURATION, /* int64_t, milliseconds */
	FLAG_AGE,      /* the same, but it may exceed an hour */
	FLAG_DELAY,    /* an age that may be 0 */
	FLAG_TEXTS,    /* struct ctl_texts: may be given more than once */
	FLAG_WORD      /* int, position in words */
};

struct ctl_flag {
	const char *name; /* NULL ends a table */
	char letter;      /* 0: none */
	enum flag_kind kind;
	const char *value;  /* what help calls it, "URL"; NULL for a switch */
	const char *preset; /* of a duration: value of a bare flag, or NULL */
	const char *doc;
	size_t offset; /* in struct ctl_options */
	const char *const *words;
	/* The name under which a renamed flag was released, or NULL. It still
	 * works, and the HTTP API keeps it as the name of the parameter. */
	const char *former;
};

enum { CTL_TEXTS_MAX = 64 };
struct ctl_texts {
	const char *list[CTL_TEXTS_MAX];
	size_t n;
};

/* The value of a flag. The largest member is first, so that zero initialization
 * covers all of them. */
union ctl_value {
	struct ctl_texts texts;
	const char *text;
	uint64_t number;
	int64_t ms;
	int word;
	bool is_on;
};

enum { CTL_OWN_FLAGS_MAX = 12 };

/* Flags of all commands; each command's table says which it takes. */
struct ctl_options {
	/* A flag that only one file reads needs no member. That file numbers
	 * its flags with an enum, and uses a slot such as
	 * own[IMPORT_WORKER].text. */
	union ctl_value own[CTL_OWN_FLAGS_MAX];
	const char *endpoint, *ca, *cert, *key, *server_name;
	const char *context;
	const char *warn, *crit; /* check */
	int output;              /* enum output_format */
	int color;               /* enum color_mode */
	bool is_quiet, is_verbose, no_headers, is_yes, is_help, is_version;
	int64_t timeout_ms;
	bool is_follow, has_exit_code, is_revealing;
	bool is_local;    /* verify diff */
	int64_t watch_ms; /* 0: once */
	const char *to, *file;
	const char *head;                             /* audit verify */
	const char *plan, *message;                   /* config apply */
	const char *api, *source, *first, *authority; /* config new */
	const char *template_name;
	struct ctl_texts rules;
	bool is_two_way, wants_questions, wants_choices, is_alone;
	const char *dir, *cluster, *role; /* cert */
	const char *days;
	int64_t expires_ms;  /* token create */
	bool wants_sessions; /* token list, revoke */
	bool is_user;        /* token revoke */
	bool is_renew, wants_new_key;
	const char *members, *data, *owner; /* init */
	bool is_join, is_start;
	bool is_prune, is_purge, is_create, is_reverse;
	bool is_once, is_remove;    /* replicate */
	const char *table, *reason; /* sync pause, resume */
	const char *winner;         /* sync resume */
	bool is_merge;
	const char *pick, *sync; /* conflict resolve; dlq replay --all */
	const char *types;       /* events */
	const char *kind;        /* conflict list */
	const char *state, *rule, *row;
	int64_t replay_ms;              /* config plan */
	int64_t since_ms;               /* 0: whenever */
	struct ctl_texts values, nulls; /* conflict resolve */
	bool allows_stale;
	bool is_force, is_all, is_open, is_keep;
	bool is_standby, no_wait;        /* node add */
	bool no_add;                     /* node set */
	const char *ring;                /* backup verify */
	bool is_brief;                   /* schema pending */
	bool is_dry_run;                 /* repair run, undo */
	bool is_unpin;                   /* sync move */
	bool is_undo;                    /* link remove */
	bool is_yaml;                    /* connection schema */
	bool is_sql;                     /* connection setup */
	const char *at;                  /* restore */
	struct ctl_texts tables, wheres; /* restore */
	bool skips_unknown;              /* restore */
	struct ctl_texts keys;           /* erase */
	int64_t within_ms;               /* erase; -1: not given */
	bool is_reapply;                 /* erase */
	int64_t wait_ms;                 /* 0: do not wait */
	const char *held, *search;       /* dlq list */
	uint64_t before;                 /* conflict list, dlq list */
	uint64_t if_revision;            /* config apply, rollback */
	bool wants_outline;              /* config validate */
	bool is_complete;                /* config export */
	const char *code, *verifier;     /* connection login */
	uint64_t from, count, limit;
};

/* Rows of a table of flags: name, letter or 0, what help calls the value, the
 * member of struct ctl_options that gets it, and the help. */
#define OPTION_AT(member) offsetof(struct ctl_options, member)
#define OPTION(kind, name, letter, value, member, doc)                         \
	{                                                                      \
		name, letter, kind, value, NULL, doc, OPTION_AT(member), NULL, \
			NULL                                                   \
	}
#define OPTION_SWITCH(name, letter, member, doc) \
	OPTION(FLAG_SWITCH, name, letter, NULL, member, doc)
#define OPTION_TEXT(...) OPTION(FLAG_TEXT, __VA_ARGS__)
#define OPTION_TEXTS(...) OPTION(FLAG_TEXTS, __VA_ARGS__)
#define OPTION_NUMBER(...) OPTION(FLAG_NUMBER, __VA_ARGS__)
#define OPTION_DURATION(...) OPTION(FLAG_DURATION, __VA_ARGS__)
#define OPTION_AGE(...) OPTION(FLAG_AGE, __VA_ARGS__)

/* Flags that the commands of several nouns have. */
#define OPTION_LIMIT(doc) OPTION_NUMBER("limit", 'n', "N", limit, doc)
/* The same flag in the commands that were released with --count. */
#define OPTION_COUNT(text)                                               \
	{                                                                \
		.name = "limit", .letter = 'n', .kind = FLAG_NUMBER,     \
		.value = "N", .doc = (text), .offset = OPTION_AT(count), \
		.former = "count"                                        \
	}
#define OPTION_REVEAL                                                        \
	OPTION_SWITCH("reveal", 0, is_revealing,                             \
		      "show masked and sensitive values; requires the role " \
		      "admin, and is audited")
#define OPTION_DEFINITION                      \
	OPTION_TEXT("file", 'f', "FILE", file, \
		    "definition file; - is standard input")
#define OPTION_WATCH                                                   \
	{                                                              \
		.name = "watch", .letter = 'w', .kind = FLAG_DURATION, \
		.value = "TIME", .preset = "1s",                       \
		.doc = "refresh every TIME (default 1s) until Ctrl-C", \
		.offset = OPTION_AT(watch_ms)                          \
	}

enum color_mode { COLOR_AUTO, COLOR_ALWAYS, COLOR_NEVER };

extern const struct ctl_flag options_global[];

void options_init(struct ctl_options *o);
int options_read_environment(struct ctl_options *o, struct err *e);

/* A command line, or the part of it behind noun and verb. */
struct options_line {
	int argc;
	char **argv; /* begins with a program name; may be reordered */
	bool is_before_command; /* stop at the first word that is no flag */
	/* Names of the only flags that are taken, with spaces between; NULL:
	 * all are. */
	const char *allowed;
	int index; /* out: the first word that is no flag */
};

/* Take the flags of the global table and of local (may be NULL) out of line.
 * Any thread. */
int options_read(struct ctl_options *o, const struct ctl_flag *local,
		 struct options_line *line, struct err *e);

#endif
