/* The state of one import, shared by the files of node/import.
 *
 * Each step looks up the options that it understands, writes their equivalents
 * into the JSON objects below, and marks them. An option that no step has
 * marked is reported as unknown, so none can be dropped silently. */
#ifndef NODE_IMPORT_TRANSLATION_H
#define NODE_IMPORT_TRANSLATION_H

#include <jansson.h>

#include "node/import/import.h"
#include "node/import/pattern.h"

enum { IMPORT_OPTIONS_MAX = 2000 };

/* The key of a field's expression, until the output knows its connection. */
#define IMPORT_EXPRESSION "to_"

enum import_source {
	SOURCE_POSTGRESQL = 1,
	SOURCE_MYSQL = 2,
	SOURCE_MARIADB = 4,
	SOURCE_MONGODB = 8,
	SOURCE_BINLOG = SOURCE_MYSQL | SOURCE_MARIADB,
	SOURCE_SQL = SOURCE_POSTGRESQL | SOURCE_BINLOG,
};

struct import_option {
	struct import_finding finding; /* No detail: it is not marked yet. */
	const char *name;              /* As Debezium 3 spells it. */
	const char *value;             /* Trimmed. */
	bool is_secret;
};

struct import_translation {
	struct arena *arena;
	struct import_option *options; /* IMPORT_OPTIONS_MAX, never moved. */
	size_t n_options;
	struct import_finding *extras; /* About what is not an option. */
	size_t n_extras;
	struct import_secret *secrets;
	size_t n_secrets;

	enum import_source type;
	bool is_version_1, has_worker;
	const char *name; /* Of the sync; a valid name. */
	json_t *source, *kafka, *sync;
	/* For each database, the `tables` and `except` of its sync. */
	json_t *databases;
};

/* -- translation.c --------------------------------------------------------- */
__attribute__((format(printf, 2, 3))) char *
import_format(struct import_translation *t, const char *fmt, ...);
/* The trimmed, nonempty items of a list. */
struct pattern_list import_split(struct import_translation *t, const char *text,
				 const char *separators);

/* Adds an option, or replaces the value of one with the same key. */
int import_add(struct import_translation *t, const char *key, const char *value,
	       bool is_worker, struct err *e);
/* After the last import_add: sets aside the options that this version ignores.
 */
void import_find_version(struct import_translation *t);
/* The option with that name, or NULL. An empty one counts. */
struct import_option *import_find(struct import_translation *t,
				  const char *name, bool is_worker);
/* The connector's option with that name, or NULL if it is absent or empty. */
__attribute__((format(printf, 2, 3))) struct import_option *
import_get(struct import_translation *t, const char *fmt, ...);
/* Compares without case. False if the option is NULL. */
bool import_is(const struct import_option *o, const char *value);
/* Whether the text refers to a config provider or an environment variable. */
bool import_has_variable(const char *text);
/* The same for the value of an option or key, which may be a replacement. */
bool import_is_unresolved(const char *name, const char *value);

/* A more severe status replaces the option's finding, and an equal one adds to
 * its detail. The option may be NULL. */
__attribute__((format(printf, 4, 5))) void
import_mark(struct import_translation *t, struct import_option *o,
	    enum import_status status, const char *fmt, ...);
/* Marks the unmarked options whose names start with the prefix. */
void import_mark_rest(struct import_translation *t, const char *prefix,
		      bool is_worker, enum import_status status,
		      const char *detail);
/* Reports something that is not an option of the input. */
void import_note(struct import_translation *t, const char *name,
		 enum import_status status, const char *detail);

/* Sets a key of the definition, and marks the option (or NULL) as translated.
 */
void import_put(struct import_translation *t, struct import_option *o,
		json_t *target, const char *key, const char *value);
/* Sets a key to a secret:// reference that stands for the option's value. */
void import_put_secret(struct import_translation *t, struct import_option *o,
		       json_t *target, const char *key);
/* The same two for a part of an option that also contains a password. A secret
 * of the Kafka connection gets the part's value, or "" if that is unknown. */
void import_put_part(struct import_translation *t, struct import_option *o,
		     json_t *target, const char *key, const char *part);
void import_put_part_secret(struct import_translation *t,
			    struct import_option *o, const char *part,
			    const char *key);
/* Leaves a blank, which `config plan` rejects, if the key is not set yet. */
void import_require(struct import_translation *t, json_t *target,
		    const char *key, const char *option);
/* The string at that key, or "". */
const char *import_text(const json_t *object, const char *key);
/* The member with that key, which is first set to `empty`. Takes `empty`. */
json_t *import_member(json_t *object, const char *key, json_t *empty);

enum rule_action {
	RULE_COPY,   /* To `target`. */
	RULE_NUMBER, /* The same for a positive integer. */
	RULE_SECRET,
	RULE_MAP,    /* `values` has FROM=TO, or a word that stays the same. */
	RULE_IGNORE, /* `text` says why it is not needed. */
	RULE_ONLY,   /* Synod behaves as with `values`; otherwise as REJECT. */
	RULE_REJECT, /* `text` says what to do instead. */
};

struct import_rule {
	const char *names; /* Separated by spaces. `*` matches any text. */
	enum rule_action action;
	const char *target, *values, *text;
	unsigned sources; /* enum import_source; 0 for all. */
};

#define COPY(names, key) names, RULE_COPY, .target = key
#define NUMBER(names, key) names, RULE_NUMBER, .target = key
#define SECRET(names, key) names, RULE_SECRET, .target = key
#define MAP(names, key, map) names, RULE_MAP, .target = key, .values = map
#define SWITCH(names, key) MAP(names, key, "true false")
#define IGNORE(names, why) names, RULE_IGNORE, .text = why
#define ONLY(names, same, advice) \
	names, RULE_ONLY, .values = same, .text = advice
#define REJECT(names, advice) names, RULE_REJECT, .text = advice

/* The options whose names are a prefix followed by the name in a rule. */
struct import_scope {
	const char *prefix;
	bool is_worker;
};

/* Applies the first matching rule to each unmarked option of the scope. A rule
 * without names ends the table. */
void import_apply(struct import_translation *t, const struct import_rule *rules,
		  struct import_scope scope, json_t *target);

/* -- input.c, properties.c ------------------------------------------------- */
int import_read(struct import_translation *t, const struct import_file *file,
		bool is_worker, struct err *e);
int import_read_properties(struct import_translation *t, const char *text,
			   bool is_worker, struct err *e);
/* The caller owns the result. NULL: it is not valid, and e says why. */
json_t *import_read_json(struct import_translation *t,
			 const struct import_file *file, struct err *e);

/* -- fields.c -------------------------------------------------------------- */
/* Whether an entry of `transforms` has this key and changes this part, which is
 * "key" or "value". NULL stands for any. */
bool import_has_transform(const struct import_translation *t, const char *key,
			  const char *part);

/* -- The steps, in their order --------------------------------------------- */
int import_source_type(struct import_translation *t, struct err *e);
void import_source(struct import_translation *t);
void import_mongodb(struct import_translation *t);
int import_position(struct import_translation *t,
		    const struct import_file *offsets, struct err *e);
void import_client(struct import_translation *t);
void import_topics(struct import_translation *t);
void import_transforms(struct import_translation *t);
void import_converters(struct import_translation *t);
/* Reports field transforms that do not fit the format. */
void import_check_fields(struct import_translation *t);
void import_tables(struct import_translation *t);
/* Applies the tables of source_rules.c to all that is left. */
void import_source_rules(struct import_translation *t);
/* Connect's routers also rename the metadata topics, and `routes` do not. */
void import_route_metadata(struct import_translation *t);
/* The definition as YAML, with a comment on what is not honored. */
const char *import_output(struct import_translation *t,
			  const struct import_result *result);

#endif
