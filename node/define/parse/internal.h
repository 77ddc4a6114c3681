/* The steps of the parse stage. Each adds what it finds to `problems`, and
 * continues so that all mistakes are reported at once. */
#ifndef NODE_DEFINE_PARSE_INTERNAL_H
#define NODE_DEFINE_PARSE_INTERNAL_H

#include "connectors/interface/option_tree.h"
#include "node/define/parse/parse.h"

/* -- api_additions.c ------------------------------------------------------- */
/*
 * Removes `added` from the description, along with the additions that would
 * change the definition's meaning. `written` has the connection's options as
 * the operator wrote them.
 */
void parse_api_additions(const struct define_text *d, const char *connection,
			 const struct connector_tree *written,
			 struct connector_tree *description);

/* -- breaker.c ------------------------------------------------------------- */
void parse_breaker(const struct define_sync *s,
		   struct config_problems *problems);

/* -- conflict_rules.c ------------------------------------------------------ */
void parse_conflict_rules(struct define_text *d, struct define_sync *s,
			  struct config_problems *problems);

/* -- connection.c ---------------------------------------------------------- */
void parse_connection_options(struct define_text *d, connector_list kinds,
			      struct config_problems *problems);
/* Reports a connection that has the name of a table setting. */
void parse_report_reserved_name(struct config_problems *problems,
				const struct yaml_node *key);
/* Returns the scalar value of a key. Otherwise reports a problem and returns
 * NULL. */
const struct yaml_node *parse_key_value(struct config_problems *problems,
					const struct yaml_node *key);

/* -- deletes.c ------------------------------------------------------------- */
void parse_deletes(const struct define_sync *s,
		   struct config_problems *problems);

/* -- expressions.c --------------------------------------------------------- */
/* Returns the length of a leading "to_" or "from_", or 0. */
size_t parse_mapping_prefix(const char *key);
void parse_mapping_key(struct config_problems *problems,
		       const struct define_sync *s,
		       const struct yaml_node *key);
/* Compiles an expression, and reports an error at its position in the file. */
void parse_expression(struct config_problems *problems,
		      const struct yaml_node *node,
		      const struct script_source *source);
/* Does the same for an expression that reads fields of `row` by name. */
void parse_row_expression(struct config_problems *problems,
			  const struct yaml_node *node, const char *name);

/* -- fields.c -------------------------------------------------------------- */
void parse_constant_field(struct config_problems *problems,
			  const struct define_sync *s,
			  const struct define_field *f);
/* Reports names in `references` and `by` that are not connections of the
 * sync. */
void parse_references(struct config_problems *problems,
		      const struct define_sync *s,
		      const struct define_field *f);

/* -- flags.c --------------------------------------------------------------- */
void parse_sync_flags(const struct define_sync *s,
		      struct config_problems *problems);

/* -- holds.c --------------------------------------------------------------- */
/* The conditions must have been parsed. */
void parse_holds(struct config_problems *problems, const struct define_sync *s,
		 const struct define_where *holds);

/* -- keys.c ---------------------------------------------------------------- */
/* Is this key of a table or field a setting, rather than a connection name? */
bool parse_is_setting(const char *name);
/* Returns the settings of a field or of a table. */
const struct config_field *parse_entry_settings(bool is_field);

/* -- lookup.c -------------------------------------------------------------- */
/* Is this list item the plain word `all`? */
bool define_is_all(const char *text, const struct yaml_node *node);
/* Like define_given, but falls back to the option's default. */
const char *define_option(const struct define_connection *c,
			  const struct connector_option *option);
/* Returns the value of a key if it is a nonempty scalar. Accepts NULL. */
const char *define_key_text(const struct yaml_node *key);

/* -- nested_options.c ------------------------------------------------------ */
/* Validates the options and sets k->stored. */
void parse_nested_options(struct define_text *d, struct define_connection *k,
			  struct config_problems *problems);
/* Returns the value of a key as JSON, in the arena of d. */
const char *parse_as_json(struct define_text *d, const struct yaml_node *key);

/* -- parse.c --------------------------------------------------------------- */
/* Was the setting added after the first release? A connection of the same name
 * takes precedence over such a setting. */
bool parse_is_newer_setting(const char *name);

/* -- quality_rules.c ------------------------------------------------------- */
void parse_quality_rules(struct define_sync *s,
			 struct config_problems *problems);

/* -- schema_mode.c --------------------------------------------------------- */
void parse_schema_mode(const struct define_sync *s,
		       struct config_problems *problems);

/* -- site_expand.c --------------------------------------------------------- */
/* Expands the site lists in d->tree. New nodes keep the file position of the
 * node that they were copied from. */
void parse_expand_sites(struct define_text *d,
			struct config_problems *problems);

/* -- site_list.c ----------------------------------------------------------- */
/* Fills d->lists. A file without connections gets the lists of `current`. If
 * that is NULL, they are guessed from the syncs. */
void parse_site_lists(struct define_text *d,
		      const Synod__Definition__Definition *current,
		      struct config_problems *problems);

/* -- sync.c ---------------------------------------------------------------- */
/* Validates everything that involves more than one setting. */
void parse_validate(struct define_text *d, connector_list kinds,
		    struct config_problems *problems);
/* Reports a name that is not one of the sync's connections. */
void parse_member(struct config_problems *problems, const struct define_sync *s,
		  const char *name, struct config_place place);

/* -- types.c --------------------------------------------------------------- */
/* Is a member of the sync a document store? */
bool define_has_documents(const struct define_text *d,
			  const struct define_sync *s);

/* -- url_expand.c ---------------------------------------------------------- */
/* Replaces the `url` of each database connection in a definition with `type`
 * and options. Returns false if it has reported a problem. The tree must not be
 * read further then, because other problems might quote a password. */
bool parse_expand_urls(struct yaml_tree *tree, connector_list kinds,
		       struct config_problems *problems);

#endif
