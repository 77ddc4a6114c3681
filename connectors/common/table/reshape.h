/* Reshape: the edits by which a table's definition follows the columns of one
 * side (docs/internals/design/schema.md). Rules, filters and mappings belong to
 * fields, so they stay with a column whatever it is called.
 *
 * The functions edit a table from reshape_copy, or one of its sides, in place.
 * They allocate in its arena and borrow the names that they are given. Pure;
 * any thread. */
#ifndef CONNECTORS_COMMON_TABLE_RESHAPE_H
#define CONNECTORS_COMMON_TABLE_RESHAPE_H

#include "connectors/interface/shape.h"
#include "proto/definition.pb-c.h"

#define COLUMN_STATE(name) SYNOD__DEFINITION__COLUMN__STATE__##name
#define COLUMN_PENDING(name) SYNOD__DEFINITION__COLUMN__PENDING__##name

Synod__Definition__Table *reshape_copy(const Synod__Definition__Table *t,
				       struct arena *arena);

/* Applies the drops and renames of a shape, and records its new columns as
 * ignored. ERR_SCHEMA: a column of the key or of a filter was dropped, and the
 * table must be discarded. */
int reshape_follow(Synod__Definition__Table *t, Synod__Definition__Side *side,
		   const struct capture_shape *shape, struct arena *arena,
		   struct err *e);
/* The low bits of a Side.column_ids entry, which identify the column. */
enum { COLUMN_NUMBER_BITS = 12 };
/* The Side.column_ids entry for a column of the table with this
 * connector_schema.id. */
static inline uint32_t reshape_column_id(uint64_t schema_id, uint32_t number)
{
	return (uint32_t)schema_id << COLUMN_NUMBER_BITS | number;
}
/* The value of Side.last_column_id for these columns. */
uint32_t reshape_last_column_id(const struct connector_schema *schema);
/* Was the column with this ID added after the side's last reported shape? */
static inline bool reshape_is_unseen(const Synod__Definition__Side *side,
				     uint32_t column_id)
{
	return side->last_column_id && column_id > side->last_column_id;
}
/* Whether a source's column feeds a field although it may be a new one. The
 * record may be NULL. */
bool reshape_is_assumed(const Synod__Definition__Side *side,
			const Synod__Definition__Column *record);
/* Retires the fields that no side has, names the others after their first
 * column, and confirms the renames that all sides have made. */
void reshape_settle_fields(Synod__Definition__Table *t, struct arena *arena);
/* The last edit of a revision. It settles the fields, and notes that changes
 * will be captured without the columns that are still ignored. */
void reshape_settle(Synod__Definition__Table *t, struct arena *arena);

/* -- fields ---------------------------------------------------------------- */
/* Appends a copy of the field, which every side lacks, and returns its place.
 */
size_t reshape_add_field(Synod__Definition__Table *t,
			 const Synod__Definition__Field *field,
			 struct arena *arena);
/* Retires a field and appends one with its columns, rules and mappings. */
size_t reshape_replace_field(Synod__Definition__Table *t, size_t field,
			     struct arena *arena);
/* Columns that the field still has become ignored. */
void reshape_retire(Synod__Definition__Table *t, size_t field,
		    struct arena *arena);
/* Whether the side's rows cannot be identified or filtered without it. */
bool reshape_is_needed(const Synod__Definition__Table *t,
		       const Synod__Definition__Side *side, size_t field);

/* -- columns --------------------------------------------------------------- */
/* The side gains the field as this column, and a backfill is requested. */
void reshape_bind(Synod__Definition__Table *t, Synod__Definition__Side *side,
		  size_t field, const char *column, struct arena *arena);
void reshape_drop(Synod__Definition__Side *side, size_t field,
		  struct arena *arena);
void reshape_rename(Synod__Definition__Side *side, size_t field,
		    const char *column, struct arena *arena);
void reshape_ignore(Synod__Definition__Side *side, const char *column,
		    struct arena *arena);
/* NULL: the side has the field in the log's form. */
Synod__Definition__Mapping *reshape_mapping(const Synod__Definition__Side *side,
					    size_t field);
/* Replaces the field's mapping with a copy of this one, or with none. */
void reshape_set_mapping(Synod__Definition__Side *side, size_t field,
			 const Synod__Definition__Mapping *mapping,
			 struct arena *arena);

/* -- records (Side.altered) ------------------------------------------------ */
/* These two create the record if there is none. */
Synod__Definition__Column *reshape_record(Synod__Definition__Side *side,
					  size_t field, struct arena *arena);
Synod__Definition__Column *reshape_record_ignored(Synod__Definition__Side *side,
						  const char *column,
						  struct arena *arena);
Synod__Definition__Column *
reshape_find_ignored(const Synod__Definition__Side *side, const char *column);
void reshape_record_type(Synod__Definition__Column *record,
			 const struct connector_column *column);
struct connector_column
reshape_recorded_column(const Synod__Definition__Column *record);
/* An initial value that the type does not have becomes unknown. */
void reshape_cast_initial(Synod__Definition__Column *record,
			  enum value_type type, struct arena *arena);
void reshape_add_former(Synod__Definition__Column *record, const char *name,
			struct arena *arena);
/* The record may be NULL. */
bool reshape_was_called(const Synod__Definition__Column *record,
			const char *name);

#endif
