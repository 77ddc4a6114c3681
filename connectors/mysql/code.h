/* The routines, triggers and events of a database: for schema_query.wants_code.
 * One thread. */
#ifndef CONNECTORS_MYSQL_CODE_H
#define CONNECTORS_MYSQL_CODE_H

#include "connectors/common/schema/model.h"
#include "connectors/mysql/session.h"

/* Sets out->code, with states that only show whether an object has changed. */
int my_code_list(struct my_session *s, struct schema_model *out, struct err *e);
/* Then reads their definitions, with one request for each. */
int my_code_complete(struct my_session *s, struct schema_model *m,
		     struct err *e);

/* Of a CREATE TRIGGER; NULL: it is none. */
const char *my_code_trigger_body(const char *statement);
/* A trigger's body without the condition that skips replicated rows. */
const char *my_code_remove_condition(const struct my_session *s,
				     const char *body, struct arena *arena);

#endif
