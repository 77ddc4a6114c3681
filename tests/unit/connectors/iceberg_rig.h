/* An Iceberg table in a temporary directory, without a catalog. The rig plays
 * the catalog's part by writing the metadata itself. tests/stories has the
 * tests with a real one. */
#ifndef TESTS_UNIT_CONNECTORS_ICEBERG_RIG_H
#define TESTS_UNIT_CONNECTORS_ICEBERG_RIG_H

#include "connectors/iceberg/table.h"
#include "proto/definition.pb-c.h"

enum { RIG_FIELDS_MAX = 8 };

struct iceberg_rig {
	char directory[64];
	Synod__Definition__Option options[3], *option_list[3];
	Synod__Definition__Connection connection;
	Synod__Definition__Field fields[RIG_FIELDS_MAX];
	Synod__Definition__Field *field_list[RIG_FIELDS_MAX];
	char *columns[RIG_FIELDS_MAX];
	Synod__Definition__Table definition;
	Synod__Definition__Side side;
	struct connector_table of;
	struct ice_session session;
	struct ice_table table;
	json_t *metadata;
};

/* The table `item` has no fields yet. */
void iceberg_rig_open(struct iceberg_rig *r, const char *partition_by);
void iceberg_rig_close(struct iceberg_rig *r);
Synod__Definition__Field *iceberg_rig_add_field(struct iceberg_rig *r,
						const char *name,
						enum value_type type);
/* Gives the table the schema and the spec that its fields need now. */
void iceberg_rig_follow_schema(struct iceberg_rig *r, bool converts);
/* Writes the staged snapshot, and makes it the current one. */
void iceberg_rig_commit(struct iceberg_rig *r);
/* Forgets all that is in memory, as after a failover. */
void iceberg_rig_reopen(struct iceberg_rig *r);

#endif
