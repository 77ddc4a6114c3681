/* Cells: a row of the log as people read it: one cell a field, with its name
 * and the value as the viewer may see it. Everything lives in the arena. */
#ifndef NODE_ADMIN_CELLS_H
#define NODE_ADMIN_CELLS_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "node/task/viewer/viewer.h"
#include "proto/admin.pb-c.h"

struct door_request;

/* The viewer of a request. It borrows the catalog. */
struct viewer admin_viewer(const struct door_request *request,
			   const struct catalog *catalog);
/* Any operator can poll a job by its ID, so one that reveals gets a secret ID.
 */
uint64_t admin_job_id(const struct viewer *v, uint64_t *last_id);

/* What a field is called; by number if the table is unknown. */
const char *admin_field(struct arena *arena, const struct shown_table *shown,
			size_t i);
enum cells_form {
	CELLS_SHORT, /* as people see values */
	/* All of each value's text (connectors/common/value/text.h), however
	 * long, and what is no text told apart. */
	CELLS_WHOLE
};

/* The cells of a change; by number if the table is unknown. Returns
 * how many; 0 when it does not decode. */
size_t admin_cells(struct arena *arena, const struct shown_table *shown,
		   struct bytes change, enum cells_form form,
		   Synod__Admin__Cell ***out);
/* The message that a row came as which could not be read, as a text or else in
 * hex; NULL: the change has none. */
Synod__Admin__Cell *admin_message(struct arena *arena,
				  const struct shown_table *shown,
				  struct bytes change);
/* Does a person mean this key by "7", "7 EU" or "id=7 region=EU"? */
bool admin_key_is(struct arena *arena, const struct catalog_table *table,
		  struct bytes key, const char *typed);
/* "id=7 region='EU'" */
char *admin_key(struct arena *arena, const struct shown_table *shown,
		struct bytes key);
/* The field's value as cells have it. */
char *admin_value(struct arena *arena, const struct shown_table *shown,
		  size_t field, const struct value *v);
/* What admin_cells made of a change. */
struct cells_row {
	struct bytes change;
	enum cells_form form;
	Synod__Admin__Cell **cells;
};
/* Marks those whose values are not as in the other version. One that is cut is
 * shown from the place where it differs, unless it was marked before. */
void admin_cells_compare(struct arena *arena, const struct shown_table *shown,
			 const struct cells_row *row, struct bytes other);

#endif
