/* The keys below `conflicts` in a definition. */
#include "node/define/parse/keys.h"
#include "proto/limits.h"

static const char *const rules[] = {"last-write-wins", "first-write-wins",
				    "queue", NULL};
static const char *const merges[] = {"columns", "rows", NULL};
static const char *const unions[] = {"add-deltas", "union",   "min",
				     "max",        "longest", NULL};
static const char *const deletes[] = {"as-default", "update-wins",
				      "delete-wins", "queue", NULL};
static const char *const rekeys[] = {"as-delete", "update-wins", "delete-wins",
				     "queue", NULL};

/*
 * Row rules and field rules share these keys. conflict_rules.c rejects a
 * field-only rule that is used for rows.
 */
static const struct config_field rule_fields[] = {
	{.name = "",
	 .kind = FIELD_WORD,
	 .doc = "The later change wins (`last-write-wins`), the earlier change wins (`first-write-wins`), "
		"or the conflict stays open until an operator resolves it (`queue`). "
		"Changes are ordered by the clocks of their sources.",
	 .preset = "last-write-wins",
	 .offset = offsetof(struct define_rule, word),
	 .words = rules},
	{.name = "last-write-wins",
	 .kind = FIELD_TEXT,
	 .doc = "The version with the greater value in this field (a date, "
		"timestamp or number) wins, regardless of the sources' clocks.",
	 KEYED(define_rule, last_by, last_key)},
	{.name = "first-write-wins",
	 .kind = FIELD_TEXT,
	 .doc = "The version with the smaller value in this field (a date, "
		"timestamp or number) wins, regardless of the sources' clocks.",
	 KEYED(define_rule, first_by, first_key)},
	{.name = "prefer",
	 .kind = FIELD_NAME,
	 .doc = "The connection whose version wins. "
		"If neither or both versions come from it, the later one wins.",
	 KEYED(define_rule, prefer, prefer_key)},
	{.name = "merge",
	 .kind = FIELD_WORD,
	 .doc = "Field rules only. "
		"Combines both values: "
		"applies both sides' increments to a number (`add-deltas`), "
		"applies both sides' additions and removals to a list (`union`), "
		"or takes the smaller (`min`), larger (`max`) or longer (`longest`) value.",
	 KEYED(define_rule, merge, merge_key),
	 .words = unions},
	{.name = "script",
	 .kind = FIELD_NAME,
	 .doc = "Field rules only. "
		"The name of a function in `scripts` that returns the winning value. "
		"If the function fails, the conflict stays open.",
	 KEYED(define_rule, script, script_key)},
	{.name = "authority",
	 .kind = FIELD_NAME,
	 .doc = "Field rules of bidirectional syncs only. "
		"The one connection that may change the field; "
		"Synod reverts changes made on any other side.",
	 KEYED(define_rule, authority, authority_key)},
	{0},
};

const struct config_field define_conflict_fields[] = {
	{.name = "default",
	 .kind = FIELD_BLOCK,
	 .doc = "The rule that resolves a conflict when no field rule applies: "
		"`last-write-wins`, `first-write-wins`, `queue`, `{ prefer: "
		"CONNECTION }`, `{ last-write-wins: FIELD }` or `{ "
		"first-write-wins: FIELD }`. Default: `last-write-wins`.",
	 KEYED(define_conflicts, rule, rule.key),
	 .fields = rule_fields},
	{.name = "merge",
	 .kind = FIELD_WORD,
	 .doc = "With `columns`, concurrent updates of different columns are merged, "
		"and a rule decides only the columns that both sides changed. "
		"With `rows`, one version of the whole row wins.",
	 .preset = "columns",
	 KEYED(define_conflicts, merge, merge_key),
	 .words = merges},
	{.name = "fields",
	 .kind = FIELD_NAMES,
	 .doc = "Rules for individual fields, keyed by the column name on the first side. "
		"Default: every field uses the `default` rule.",
	 ITEMS(define_conflicts, fields, define_rule, key),
	 .min = 1,
	 .max = LIMIT_FIELDS,
	 .fields = rule_fields,
	 .has_any_names = true},
	{.name = "delete_vs_update",
	 .kind = FIELD_WORD,
	 .doc = "How a conflict between a delete and an update is resolved: "
		"by the `default` rule (`as-default`), for the update (`update-wins`), "
		"for the delete (`delete-wins`), "
		"or by an operator (`queue`).",
	 .preset = "as-default",
	 KEYED(define_conflicts, delete_vs_update, delete_vs_update_key),
	 .words = deletes},
	{.name = "key_vs_update",
	 .kind = FIELD_WORD,
	 .doc = "How a conflict between a primary key change, which deletes the old key, "
		"and an update is resolved: "
		"as in `delete_vs_update` (`as-delete`), for the update (`update-wins`), "
		"for the key change (`delete-wins`), "
		"or by an operator (`queue`).",
	 .preset = "as-delete",
	 KEYED(define_conflicts, key_vs_update, key_vs_update_key),
	 .words = rekeys},
	{0},
};
