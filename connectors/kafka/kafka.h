/* Kafka as a target of events and as a source, by librdkafka.
 * docs/kinds/kafka.md is the manual.
 *
 * These are the functions of its table; connectors/connector.h has their
 * contracts. */
#ifndef CONNECTORS_KAFKA_KAFKA_H
#define CONNECTORS_KAFKA_KAFKA_H

#include "connectors/session/option.h"

struct option_source kafka_options(const struct connector_target *t);
bool kafka_option_is(const struct option_source *options, const char *name,
		     const char *word);
/* Of one that is a number; `otherwise` where it is not set. */
int kafka_option_number(const struct option_source *options, const char *name,
			int otherwise);

int kafka_check(const struct connector_target *t,
		const struct connector_table *tables, size_t n,
		struct connector_findings *out, struct err *e);

int kafka_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e);
int kafka_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e);
int kafka_apply_flush(struct apply_handle *h, struct err *e);
void kafka_apply_interrupt(struct apply_handle *h);
void kafka_apply_close(struct apply_handle *h);

#endif
