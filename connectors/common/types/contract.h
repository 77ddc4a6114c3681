/* Contract: which logical type each kind of system carries in which of its own
 * types, in both directions: without loss, without loss under a condition, or
 * not at all. One table; plans, `synodctl connection types`,
 * docs/reference/types.md and the round-trip tests are made of it.
 *
 * What a table of types cannot know, the declared lengths and ranges, limit.h
 * does. Pure; any thread. */
#ifndef CONNECTORS_COMMON_TYPES_CONTRACT_H
#define CONNECTORS_COMMON_TYPES_CONTRACT_H

#include <stdio.h>

#include "connectors/common/types/limit.h"

struct connector_column; /* interface/describe.h */

enum contract_verdict {
	CONTRACT_LOSSLESS,  /* every value */
	CONTRACT_CONDITION, /* what the condition says; all else is refused,
			       value by value, and never changed */
	CONTRACT_LOSSY,     /* the system would change values: refused, unless
			       the definition says lossy: allow */
	CONTRACT_REFUSED,
};

struct contract_row {
	enum native_kind kind;
	enum value_type type;
	const char *natives; /* as native_is; "*": all the others */
	/* A column of these as a source, and as a target. */
	enum contract_verdict read, write;
	const char *condition;      /* of what is not lossless; or NULL */
	const char *read_condition; /* as a source; NULL: the same */
};

/* Rows of one kind and type stand together, in the order in which they are
 * looked at. n counts them all. */
const struct contract_row *contract_rows(size_t *n);
/* The native type that is best for it: what a way out names. */
const char *contract_home(enum native_kind kind, enum value_type type);
/* Its natives for people: "smallint, integer". */
void contract_natives(const struct contract_row *row, char *buf, size_t cap);
const char *contract_verdict_name(enum contract_verdict verdict);

/* The row of a column, or NULL: it carries no values of this type. */
const struct contract_row *contract_find(const struct native *native,
					 enum value_type type);
/* May a column be read and written as this type? */
bool contract_carries(enum native_kind kind, const char *native,
		      enum value_type type);

/* Does a column of texts fill them up with blanks? */
bool contract_pads(enum native_kind kind, const char *native);

/* By what a column that is a key tells texts apart: the name of a collation
 * that takes some for equal, as fold_key.h has it; "": by their bytes. */
void contract_collation(enum native_kind kind, const char *native, char *buf,
			size_t cap);

/* The column as its declaration means it, where its own type says nothing: what
 * to make one for it elsewhere of. Lends from it. ERR_INVALID: nothing is known
 * of its values, and none would do. */
int contract_meant(const struct connector_column *c,
		   struct connector_column *out, struct err *e);

/* As connector.refuses. */
const char *contract_refuses(enum native_kind kind,
			     const struct connector_column *column,
			     enum value_type type, const char *native);

/* -- two columns ----------------------------------------------------------- */
struct contract_side {
	enum native_kind kind;
	const struct connector_column *column;
};
struct contract_pair {
	struct contract_side from, into;
	enum value_type type; /* of the field */
	const char *native;   /* of the field, for types of one system only */
	bool is_key;
};
struct contract_answer {
	enum contract_verdict verdict;
	/* Only values that applications do not write are refused. */
	bool is_rare;
	char reason[256]; /* "" when lossless */
};
/* What becomes of the values of one column in the other. */
void contract_judge(const struct contract_pair *pair,
		    struct contract_answer *out);

/* The whole table as docs/reference/types.md. */
void contract_print(FILE *out);

#endif
