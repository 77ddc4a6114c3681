/* What the files of script.h share. */
#ifndef CONNECTORS_SQL_SCRIPT_INNER_H
#define CONNECTORS_SQL_SCRIPT_INNER_H

#include "connectors/sql/script.h"
#include "connectors/sql/sql.h"

struct sql_script {
	struct sql head, tail;
};

/* Adds the text to the head, unless it is there. */
void sql_script_need(struct sql_script *s, const char *text);

void sql_script_postgres(struct sql_script *s, const char *repair,
			 struct sql *out);
void sql_script_mysql(struct sql_script *s, const char *repair,
		      struct sql *out);

#endif
