#include "connectors/event/options.h"

#include <stddef.h>

const char *const event_words_format[] = {"debezium", "row", "cloudevents",
					  NULL};
const char *const event_words_switch[] = {"false", "true", NULL};
const char *const event_words_decimal[] = {"precise", "string", "double", NULL};
const char *const event_words_time[] = {"adaptive",    "connect",
					"isostring",   "microseconds",
					"nanoseconds", NULL};
const char *const event_words_bytes[] = {"bytes", "base64", "base64-url-safe",
					 "hex", NULL};
const char *const event_words_interval[] = {"numeric", "string", NULL};
const char *const event_words_values[] = {"debezium", "exact", NULL};
const char *const event_words_deletes[] = {
	"tombstone",           "drop", "rewrite", "rewrite-with-tombstone",
	"delete-to-tombstone", NULL};
