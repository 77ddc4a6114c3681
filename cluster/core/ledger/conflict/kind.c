#include "cluster/core/ledger/conflict/kind.h"

#include <string.h>

#include "base/check.h"

static const char *const names[CONFLICT__KINDS] = {
	[CONFLICT_NO_KIND] = "",
	[CONFLICT_UPDATE_UPDATE] = "update_update",
	[CONFLICT_INSERT_INSERT] = "insert_insert",
	[CONFLICT_UPDATE_DELETE] = "update_delete",
	[CONFLICT_DELETE_UPDATE] = "delete_update",
	[CONFLICT_UPDATE_KEY] = "update_key",
	[CONFLICT_KEY_UPDATE] = "key_update",
	[CONFLICT_UNIQUE] = "unique",
	[CONFLICT_AUTHORITY] = "authority",
	[CONFLICT_INITIAL] = "initial",
	[CONFLICT_GAP] = "gap",
};

const char *conflict_kind_name(enum conflict_kind kind)
{
	CHECK(kind < CONFLICT__KINDS);
	return names[kind];
}

enum conflict_kind conflict_kind_named(const char *name)
{
	for (enum conflict_kind kind = 0; kind < CONFLICT__KINDS; kind++)
		if (strcmp(names[kind], name) == 0)
			return kind;
	return CONFLICT_NO_KIND;
}
