/* Trigger: what a trigger or a rule of the application does, as far as its text
 * tells, and so whether it has to run for rows that arrive from elsewhere. What
 * is synced arrives as it was made there: to stamp it anew, or to count it
 * twice, would be wrong. What is not synced only the trigger can fill.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_TRIGGER_H
#define CONNECTORS_COMMON_CONSTRAINT_TRIGGER_H

#include "connectors/common/value/sql_token.h"
#include "connectors/interface/target.h"

enum trigger_kind {
	TRIGGER_QUIET,  /* writes nothing */
	TRIGGER_GUARD,  /* only refuses rows, by what stands elsewhere: it may
			   pass over what another side has taken */
	TRIGGER_SYNCED, /* only what arrives as well: it has to pass over it */
	TRIGGER_LOCAL,  /* only what is not synced: it has to run */
	TRIGGER_BOTH,   /* a person has to part the two */
	TRIGGER_UNSURE  /* its text does not tell */
};

/* Where it stands, and what arrives on this connection. */
struct trigger_place {
	const struct connector_table *table; /* whose rows it looks at */
	const struct connector_table *tables;
	size_t n_tables;
	bool is_before; /* a row that it does not give back is left out */
};

struct trigger_look {
	enum trigger_kind kind;
	/* For people, the first of each: what is synced and it writes, what is
	 * not, what does not tell, and by what else than the row it refuses
	 * some. Lent from the text. */
	struct bytes synced, local, unsure, guard;
};

/* The body of it, in the system's own language (SQL, PL/pgSQL). */
struct trigger_look trigger_look(const struct trigger_place *p,
				 const char *body);
/* Does it give this column of its row a value? */
bool trigger_sets(const struct trigger_place *p, const char *body,
		  const char *column);
/* Does it refuse rows by what stands in this table? */
bool trigger_asks(const struct connector_table *t, const char *body);
/* What who runs it needs: a right ("INSERT") on a table. Some are told more
 * than once. */
struct trigger_need {
	const char *right;
	struct token schema, name; /* schema: perhaps none */
};
void trigger_needs(const char *body,
		   void (*tell)(void *ctx, const struct trigger_need *need),
		   void *ctx);
/* One that does nothing but set this column of its row. */
struct trigger_look trigger_look_column(const struct trigger_place *p,
					const char *column);
/* One of which nothing is known but this. */
struct trigger_look trigger_look_unsure(const char *why);

/* Must rows that arrive not go past it? Whoever writes them in a session in
 * which triggers rest has to ask. */
bool trigger_must_run(enum trigger_kind kind);

/* For people: what it does, behind its name. */
enum { TRIGGER_TEXT_MAX = 200 };
const char *trigger_text(const struct trigger_look *l,
			 char out[TRIGGER_TEXT_MAX]);

#endif
