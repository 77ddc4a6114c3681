/* A table of two connections, and a conflict of one of its rows as the journal
 * has it. */
#ifndef TESTS_UNIT_NODE_CONFLICT_RIG_H
#define TESTS_UNIT_NODE_CONFLICT_RIG_H

#include "base/arena.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/ledger.h"
#include "proto/definition.pb-c.h"

enum { RIG_ID, RIG_NAME, RIG_QTY, RIG_FIELDS };
enum { RIG_BERLIN = 1, RIG_PARIS };

struct conflict_rig {
	struct arena arena;
	Synod__Definition__Field fields[RIG_FIELDS];
	Synod__Definition__Field *field_list[RIG_FIELDS];
	Synod__Definition__Side sides[2];
	Synod__Definition__Side *side_list[2];
	Synod__Definition__Table table;
	Synod__Definition__Table *tables[1];
	Synod__Definition__Policy policy, script_policy;
	Synod__Definition__Script scripts[1];
	Synod__Definition__Script *script_list[1];
	Synod__Definition__Sync sync;
	Synod__Definition__Sync *syncs[1];
	Synod__Definition__Connection connections[2];
	Synod__Definition__Connection *connection_list[2];
	Synod__Definition__Definition d;
	uint32_t members[2];
	char *columns[RIG_FIELDS];
	struct catalog *catalog;
	struct ledger_conflict c;
};

/* Fields id (key), name (text) and qty (int64, may be NULL). */
void rig_open(struct conflict_rig *r);
void rig_close(struct conflict_rig *r);
const struct catalog_table *rig_table(const struct conflict_rig *r);
/* A script decides about that field. */
void rig_ask_script(struct conflict_rig *r, size_t field);

/* name NULL: the row is deleted; "?": not told. qty below 0: NULL. */
struct bytes rig_row(struct conflict_rig *r, const char *name, int64_t qty);
/* Berlin wrote a, paris b; paris is later and won. */
void rig_fight(struct conflict_rig *r, struct bytes a, struct bytes b);
/* What became of its fields. */
void rig_choose(struct conflict_rig *r, const struct ledger_choice *list,
		size_t n);
/* "PUT name=\"x\" qty=7"; what is not told is left out. */
void rig_assert_change(struct bytes change, const char *expected);

#endif
