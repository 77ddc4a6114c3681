/* One table of a source without a schema, and its changes as a text. */
#ifndef TESTS_UNIT_CONNECTORS_INGEST_RIG_H
#define TESTS_UNIT_CONNECTORS_INGEST_RIG_H

#include "connectors/common/ingest/ingest.h"
#include "proto/definition.pb-c.h"

struct rig {
	struct arena arena;
	Synod__Definition__Connection connection;
	Synod__Definition__Table definition;
	Synod__Definition__Side side;
	struct connector_table table;
	struct capture_setup setup;
	struct change_writer w;
	struct bytes message; /* of the last letter, until more is written */
};

/* fields: "*id int64|price decimal/numeric(8,2)|n! int64=0": a star for the
 * key, ! for NOT NULL, how the target declares it (behind a colon: how `types`
 * does), its default. options: "a=b c=d". */
void rig_init(struct rig *r, const char *table, const char *fields,
	      const char *options);
void rig_clear(struct rig *r);
/* What the writer has, "put 1,a;delete 1;letter TEXT;", which it has no more
 * then. The text lives as long as the rig. */
const char *rig_told(struct rig *r);

/* The tests of ingest_drop.c. */
int ingest_drop_run(void);

#endif
