/* Rich text fields. Records have them in the format that syncs see. Converting
 * a value to the API's format and back may change it; the result is its round
 * trip, and an API that has the round trip has the value.
 *
 * Pure; any thread. Results live in the arena or borrow from the input. */
#ifndef CONNECTORS_COMMON_ADAPTER_RICH_TEXT_H
#define CONNECTORS_COMMON_ADAPTER_RICH_TEXT_H

#include "connectors/common/adapter/field.h"

/*
 * Returns the value's round trip, or the value itself if the field is not rich
 * text or the conversion fails.
 */
struct value adapter_rich_round_trip(const struct service_field *f,
				     const struct value *v,
				     struct arena *arena);
/* The text of the round trip without markup and white space; otherwise the
 * value itself, as above. */
struct value adapter_rich_letters(const struct service_field *f,
				  const struct value *v, struct arena *arena);
/*
 * Compares two values of a rich text field that are not identical. Returns
 * ADAPTER_TRIMMED if sending the value would change nothing, and
 * ADAPTER_ROUNDED if the API has the same text, or a prefix of it, in any
 * formatting.
 */
enum adapter_likeness adapter_rich_compare(const struct service_field *f,
					   const struct value *sent,
					   const struct value *there,
					   struct arena *arena);

#endif
