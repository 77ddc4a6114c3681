/* Compares the structure of a mirror's tables with the source's. Equal rows do
 * not make two tables equal if one lacks a column or a unique constraint.
 *
 * One thread. Everything lives in the arena. */
#ifndef NODE_DIFF_STRUCTURE_H
#define NODE_DIFF_STRUCTURE_H

#include "node/task/reconcile/compare/compare_sides.h"

struct structure;

/* Reads the catalogs once for all tables of the sync, which stays borrowed.
 * `sides` are those of any of its tables. It blocks. */
struct structure *structure_read(const Synod__Definition__Sync *sync,
				 const struct compare_sides *sides,
				 struct arena *arena);
/* A sentence about the first thing that a side lacks, or about a catalog that
 * could not be read; or "". */
const char *structure_find_lacking(const struct structure *s,
				   const Synod__Definition__Table *table);

#endif
