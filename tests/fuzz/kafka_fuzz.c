/* What a Kafka broker sends: no field lies outside the response, and no SCRAM
 * exchange succeeds without the password. */
#include "replay.h"

#include "base/check.h"
#include "connectors/kafka/protocol.h"
#include "connectors/kafka/sasl.h"
#include "connectors/kafka/topic_id.h"

static void read_fields(struct bytes input)
{
	struct value_reader r = value_reader(input);
	char text[64];

	while (!r.is_bad) {
		const int64_t choice = kafka_get_int(&r, KAFKA_INT8);

		if (choice & 1)
			CHECK(kafka_get_count(&r) <= input.len);
		kafka_printable(choice & 2 ? kafka_get_bytes(&r)
					   : kafka_get_string(&r),
				text, sizeof text);
		CHECK(r.at <= r.end);
	}
}

static void read_topic_ids(struct bytes input)
{
	struct value_reader r = value_reader(input);

	(void)kafka_topic_ids_parse(&r, &(struct kafka_topic_id){.name = "t"},
				    1);
	CHECK(r.at <= r.end);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const struct bytes input = {data, len};
	struct kafka_sasl s = {.mechanism = KAFKA_SCRAM_SHA_256,
			       .user = "u",
			       .secret = "p",
			       .nonce = "n"};
	int rc;

	read_fields(input);
	read_topic_ids(input);
	while ((rc = kafka_sasl_step(&s, input, NULL)) > 0)
		CHECK(s.n_steps <= 2);
	CHECK(rc == ERR_PERMISSION);
	kafka_sasl_clear(&s);
	return 0;
}
