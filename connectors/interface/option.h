/* Describes one option of a connection. A connector lists its options in
 * connector.options. */
#ifndef CONNECTORS_INTERFACE_OPTION_H
#define CONNECTORS_INTERFACE_OPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connector_option {
	const char *name; /* NULL ends the list */
	const char *doc;
	const char *preset; /* NULL: none */
	bool is_required, is_secret, is_number;
	int64_t max;  /* of a number, which is at least 1 then; 0: any */
	bool is_path; /* of a file; relative to base_dir */
	/* Connections that agree in all such options are one database. */
	bool is_address;
	const char *const *words; /* allowed values; NULL: any */
	uint32_t level; /* of a cluster whose nodes all know it; 0: any */

	/* -- of a kind with connector_trees -- */
	bool is_tree;  /* it may be a mapping, and is stored as JSON then */
	bool is_whole; /* it replaces that of a known text, and is not merged */
	/* A built-in description loses this key in a cluster below `level`. If
	 * it is essential, the enclosing table or field is omitted with it. */
	bool is_essential;
	/* It restates the keys next to it, so a built-in description loses it
	 * if the definition overrides one of those but not this key. */
	bool is_variant;
	/* Overriding it does not change the request that a variant restates. */
	bool keeps_variants;
	/* A built-in description loses it if the definition sets this key next
	 * to it. NULL: there is no such key. */
	const char *yields_to;
	/* The first word of a mapping, whose value may stand in its place. */
	bool is_main;
	const char *form; /* how it is written, for people: "DURATION" */
	/* The words of its mapping; "*" stands for names that people choose. */
	const struct connector_option *below;
	unsigned how; /* these two are for the kind's own reader */
	size_t place;
};

#endif
