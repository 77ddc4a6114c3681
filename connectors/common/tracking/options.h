/* The connection options for marked deletes, the time of the last write and
 * history tables (tracking.h). A connector offers them by listing
 * TRACKING_OPTIONS. Pure; any thread. */
#ifndef CONNECTORS_COMMON_TRACKING_OPTIONS_H
#define CONNECTORS_COMMON_TRACKING_OPTIONS_H

#include "connectors/interface/describe.h"
#include "connectors/interface/option.h"
#include "proto/level.h"

#define TRACKING_VALID_FROM "_synod_valid_from"
#define TRACKING_VALID_TO "_synod_valid_to"
#define TRACKING_CLOCK "synod_history_clock"

/* The connector_option.how of the options that the layer implements. */
enum { TRACKING_OPTION = 0x7472 };

extern const char *const tracking_deletes_words[];

/* clang-format off */
#define TRACKING_HISTORY_OPTIONS \
	{.name = "history_tables", \
	 .doc = "Target tables that get a history table with every version " \
		"of their rows: all, or names and patterns separated by commas.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	{.name = "history_suffix", \
	 .doc = "What is appended to a table's name to name its history " \
		"table. The default is _history.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}

#define TRACKING_OPTIONS \
	{.name = "deletes", \
	 .doc = "Whether a deleted row is removed from a target (remove, the " \
		"default), or kept and flagged (mark).", \
	 .words = tracking_deletes_words, \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	{.name = "deleted", \
	 .doc = "Name of the Boolean column that flags deleted rows (with " \
		"deletes: mark). The default is _synod_deleted.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	{.name = "deleted_at", \
	 .doc = "Name of a column that records when a row was flagged as " \
		"deleted. By default there is none.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	{.name = "synced_at", \
	 .doc = "Name of a column that records when a row of a target was " \
		"last written. By default there is none.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	{.name = "index", \
	 .doc = "Name of a column that holds the log index of a row's last " \
		"change. By default there is none.", \
	 .how = TRACKING_OPTION, .level = LEVEL_WAREHOUSE}, \
	TRACKING_HISTORY_OPTIONS
/* clang-format on */

/* The columns that are added to each table. */
enum tracking_column {
	TRACKING_SYNCED_AT,
	TRACKING_DELETED,
	TRACKING_DELETED_AT,
	TRACKING_INDEX,
	TRACKING__N
};

/* It borrows from the connection. */
struct tracking_options {
	const char *columns[TRACKING__N]; /* NULL: there is no such column */
	const char *history_tables;       /* NULL: there are none */
	const char *history_suffix;
};

/* Returns what the layer does on the connection. Either argument may be NULL.
 */
struct tracking_options
tracking_options_of(const struct connector *k,
		    const Synod__Definition__Connection *connection);
/* Returns the names that the options give the added columns, whether the layer
 * or the connector writes them. */
void tracking_name_columns(const struct connector_option *options,
			   const Synod__Definition__Connection *connection,
			   const char *out[TRACKING__N]);
/* Adds findings on options that contradict each other. */
void tracking_check_options(const struct connector_option *options,
			    const Synod__Definition__Connection *connection,
			    struct connector_findings *out);
/* Is the connection set to `deletes: mark`? It may be NULL. */
bool tracking_marks_deletes(const Synod__Definition__Connection *connection);
/* Likewise, does it have the option history_tables? */
bool tracking_keeps_history(const Synod__Definition__Connection *connection);

bool tracking_is_on(const struct tracking_options *o);
/* Is it the name of an added column? */
bool tracking_is_column(const struct tracking_options *o, const char *name);
/* Does history_tables select the table of this name, which may have a schema
 * and quotes? */
bool tracking_selects(const struct tracking_options *o, const char *table);
/* Returns the name of its history table. */
const char *tracking_history_name(const struct tracking_options *o,
				  const char *table, struct arena *arena);

#endif
