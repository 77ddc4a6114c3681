/* One transform of a connector's chain, between transforms.c and fields.c. */
#ifndef NODE_IMPORT_TRANSFORMS_H
#define NODE_IMPORT_TRANSFORMS_H

#include "node/import/translation.h"

struct imported_transform {
	const char *prefix;         /* "transforms.ALIAS." */
	struct import_option *type; /* Its class. */
	/* The predicate: its option, and what it tests. */
	struct import_option *predicate;
	const char *topics; /* An expression for the topics that pass. */
	bool is_tombstone;
};

static inline struct import_option *member(struct import_translation *t,
					   const struct imported_transform *x,
					   const char *name)
{
	return import_get(t, "%s%s", x->prefix, name);
}

static inline void apply(struct import_translation *t,
			 const struct imported_transform *x,
			 const struct import_rule *rules, json_t *target)
{
	import_apply(t, rules, (struct import_scope){x->prefix, false}, target);
}

/* -- fields.c: these add entries to the option `transforms` ---------------- */
void import_extract_field(struct import_translation *t,
			  const struct imported_transform *x);
void import_insert_field(struct import_translation *t,
			 const struct imported_transform *x);
void import_replace_field(struct import_translation *t,
			  const struct imported_transform *x);
void import_mask_field(struct import_translation *t,
		       const struct imported_transform *x);
void import_cast(struct import_translation *t,
		 const struct imported_transform *x);
void import_value_to_key(struct import_translation *t,
			 const struct imported_transform *x);
void import_timestamp(struct import_translation *t,
		      const struct imported_transform *x);

/* Synod transforms fields last. These report it if that changes the result of
 * x, which reads the value (and the key) or renames the topic. */
void import_fields_before_reader(struct import_translation *t,
				 const struct imported_transform *x,
				 bool reads_key);
void import_fields_before_rename(struct import_translation *t,
				 const struct imported_transform *x);

#endif
