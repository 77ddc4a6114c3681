/* Serializer: writes keys and values as Avro in Confluent's wire format. It
 * asks the registry once for each schema and subject, when the first message
 * needs them. One thread. */
#ifndef CONNECTORS_COMMON_AVRO_SERIALIZER_H
#define CONNECTORS_COMMON_AVRO_SERIALIZER_H

#include "connectors/common/avro/registry.h"
#include "connectors/common/event/convert.h"

struct serializer;

/* Borrows all three, and becomes the maker's serializer. If the registry
 * rejects a schema or Avro cannot express it, the maker then fails with
 * ERR_UNFIT, which holds the table, or with ERR_SCHEMA, which makes the task
 * wait. An inferred schema that is invalid is ERR_DATA. Returns NULL if the
 * registry is NULL. */
struct serializer *serializer_new(const struct option_source *options,
				  struct registry *registry,
				  struct event_maker *maker);
void serializer_free(struct serializer *s); /* NULL is allowed */
/* As apply.events.needs_newest. s may be NULL. */
bool serializer_needs_newest(struct serializer *s, const struct apply_row *row);

/* The subject and the Avro schema for such a datum, whose `json` is not used.
 * They live in the arena. ERR_DATA: Avro cannot express the schema.
 * ERR_INVALID: the subject strategy does not apply to it. */
int serializer_describe(const struct option_source *options,
			const struct event_datum *datum, struct arena *arena,
			struct registry_entry *out, struct err *e);
/* Adds the usual cause to the reason for an incompatibility, if it applies.
 * Some registries only say that the envelope differs. */
void serializer_explain(struct registry *registry, const char *subject,
			const struct event_datum *datum, struct err *why);
bool serializer_may_register(const struct option_source *options);

#endif
