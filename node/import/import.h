/* Translates the configuration of a Debezium connector into a definition, and
 * reports what became of each of its options.
 *
 * Every option of the input appears in the report exactly once. Passwords
 * appear in neither the definition nor the report. It reads no files and uses
 * no network, so config providers are not resolved. Any thread. */
#ifndef NODE_IMPORT_IMPORT_H
#define NODE_IMPORT_IMPORT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"

/* In order of severity. IMPORT_DIFFERS and those after it are not honored. */
enum import_status {
	IMPORT_NOT_NEEDED,
	IMPORT_TRANSLATED,
	IMPORT_DEFAULT,     /* The input lacks it, and its default matters. */
	IMPORT_DIFFERS,     /* Translated, but the result is not the same. */
	IMPORT_UNSUPPORTED, /* The option, or its value. */
	IMPORT_UNKNOWN,
	IMPORT_MISSING, /* The definition needs a value that the input lacks. */
	IMPORT__N
};

struct import_file {
	const char *name;  /* For errors. NULL: the file was not given. */
	struct bytes text; /* UTF-8 or ISO 8859-1, without a byte order mark. */
};

struct import_request {
	struct import_file connector; /* JSON, properties or Strimzi's YAML. */
	struct import_file worker;  /* The properties of the Connect worker. */
	struct import_file offsets; /* GET /connectors/NAME/offsets */
	const char *brokers;        /* May be NULL. */
	const char *const *overrides; /* Each is KEY=VALUE. */
	size_t n_overrides;
};

struct import_finding {
	const char *option; /* As the input spells it. */
	bool is_worker;     /* It is from the worker's properties. */
	enum import_status status;
	const char *detail;
};

struct import_secret {
	const char *name;    /* The definition refers to secret://NAME. */
	const char *option;  /* The option that has its value. */
	const char *command; /* The shell command that sets it. */
};

struct import_result {
	const char *definition;
	struct import_finding *findings;
	size_t n_findings, n_not_honored;
	struct import_secret *secrets;
	size_t n_secrets;
};

/* The result lives in the arena. Fails with ERR_INVALID if a file cannot be
 * parsed or the connector's class is not supported. e must not be NULL. */
int import_debezium(const struct import_request *request, struct arena *arena,
		    struct import_result *out, struct err *e);

/* The name in JSON, such as "not_needed". */
const char *import_status_name(enum import_status status);

#endif
