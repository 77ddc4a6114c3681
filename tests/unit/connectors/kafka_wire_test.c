/* What Synod itself sends to a Kafka broker, against other implementations. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base64.h"
#include "connectors/kafka/batch.h"
#include "connectors/kafka/broker.h"
#include "connectors/kafka/msk.h"
#include "connectors/kafka/sasl.h"
#include "tests/unit/unit.h"

enum { TEXT_BYTES = 1024 };

#define NONCE "rOprNGfwEbeRWgbNEkqO"
#define BOTH_NONCES NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define SALT "W22ZaJ0SNY7soEsUEjb6gQ=="

static int step(struct kafka_sasl *s, const char *challenge)
{
	return kafka_sasl_step(s, bytes_of_text(challenge), NULL);
}

static void expect_message(struct kafka_sasl *s, const char *challenge,
			   const char *message)
{
	assert_int_equal(step(s, challenge), 1);
	assert_int_equal(s->message.len, strlen(message));
	assert_memory_equal(s->message.data, message, strlen(message));
}

static struct kafka_sasl start_scram(void)
{
	struct kafka_sasl s = {.mechanism = KAFKA_SCRAM_SHA_256,
			       .user = "user",
			       .secret = "pencil",
			       .nonce = NONCE};

	expect_message(&s, "", "n,,n=user,r=" NONCE);
	return s;
}

/* The values are those of RFC 7677. */
static void test_scram_proves_both_sides(void **state)
{
	static const char *const verifiers[] = {
		"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
		"v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", ""};

	for (size_t i = 0; i < sizeof verifiers / sizeof verifiers[0]; i++) {
		struct kafka_sasl s = start_scram();

		expect_message(&s, "r=" BOTH_NONCES ",s=" SALT ",i=4096",
			       "c=biws,r=" BOTH_NONCES ",p=dHzbZapWIk4jUhN+Ute9"
			       "ytag9zjfMHgsqmmiz7AndVQ=");
		assert_int_equal(step(&s, verifiers[i]),
				 i ? ERR_PERMISSION : 0);
		kafka_sasl_clear(&s);
	}
}

static void test_scram_rejects_a_weak_challenge(void **state)
{
	static const char *const challenges[] = {
		"r=" BOTH_NONCES ",s=" SALT ",i=1",
		"r=" BOTH_NONCES ",s=" SALT ",i=4000000000",
		"r=x" BOTH_NONCES ",s=" SALT ",i=4096",
		"r=" NONCE ",s=" SALT ",i=4096", ""};

	for (size_t i = 0; i < sizeof challenges / sizeof challenges[0]; i++) {
		struct kafka_sasl s = start_scram();

		assert_int_equal(step(&s, challenges[i]), ERR_PERMISSION);
		kafka_sasl_clear(&s);
	}
}

static void test_token_cannot_add_fields(void **state)
{
	struct kafka_sasl s = {.mechanism = KAFKA_OAUTHBEARER,
			       .secret = "a.b.c",
			       .extensions = "pool=p-1,cluster=c"};

	expect_message(
		&s, "",
		"n,,\001auth=Bearer a.b.c\001pool=p-1\001cluster=c\001\001");
	assert_int_equal(step(&s, "{\"status\":\"invalid_token\"}"),
			 ERR_PERMISSION);
	s.n_steps = 0;
	s.secret = "a\001pool=other";
	assert_int_equal(step(&s, ""), ERR_PERMISSION);
	kafka_sasl_clear(&s);

	assert_true(kafka_sasl_are_extensions("pool=p-1,cluster=c"));
	assert_false(kafka_sasl_are_extensions("pool=p-1,"));
	assert_false(kafka_sasl_are_extensions("auth=Bearer x"));
	assert_false(kafka_sasl_are_extensions("pool=a\001b"));
}

static void expect_signature(const struct aws_credentials *c,
			     const char *signature)
{
	char *token = kafka_msk_token(c, INT64_C(1769903999) * 1000000);
	char url[TEXT_BYTES] = "";
	size_t len = 0;

	assert_null(strpbrk(token, "+/="));
	assert_true(base64_read(bytes_of_text(token), (uint8_t *)url, &len));
	assert_contains(url, "https://kafka.eu-central-1.amazonaws.com/"
			     "?Action=kafka-cluster%3AConnect&");
	assert_contains(url, signature);
	free(token);
}

/* The signatures are those of aws-msk-iam-sasl-signer-python 1.0.2. */
static void test_iam_token_is_signed_as_by_aws(void **state)
{
	struct aws_credentials c = {.region = "eu-central-1",
				    .access_key = (char[]){"AKIDEXAMPLE"},
				    .secret_key = (char[]){"sesame"}};

	expect_signature(&c, "&X-Amz-Signature=ed64ff992b429bda7aa43fe7b3d17f7d"
			     "a334c446e7bc25f09d80da1667b909a2&");
	c.token = (char[]){"a/b+c=="};
	expect_signature(&c, "&X-Amz-Signature=eb321f156090a62e45a2ef2a0d31bc63"
			     "08125393f38acefb38d9be62ff58e502&");
}

/* The bytes are those of kafka-python, except for the unused leader epoch. No
 * codec makes so few bytes smaller. */
static void test_batch_is_encoded_as_by_another_client(void **state)
{
	const struct event_header header = {"h", bytes_of_text("x")};
	const struct event_message message = {.key = bytes_of_text("k"),
					      .value = bytes_of_text("v"),
					      .headers = &header,
					      .n_headers = 1},
				   empty = {0};
	const struct kafka_identity identity = {7, 3, true};

	for (unsigned codec = 0; codec < KAFKA_CODEC__N; codec++) {
		struct kafka_batch b = {0};
		char hex[TEXT_BYTES] = "";

		kafka_batch_add(&b, &message, 1000);
		assert_true(b.data.len <= kafka_message_bytes(&message));
		kafka_batch_add(&b, &empty, 900);
		kafka_batch_finish(&b, &identity, 41, (enum kafka_codec)codec);
		for (size_t i = 0; i < b.data.len; i++)
			(void)snprintf(hex + 2 * i, 3, "%02x", b.data.data[i]);
		assert_string_equal(
			hex, "000000000000000000000046ffffffff02dda729f80010"
			     "0000000100000000000003e800000000000003e8"
			     "000000000000000700030000002900000002"
			     "18000000026b027602026802780e00c70102010100");
		value_buf_free(&b.data);
	}
}

static void test_only_an_idle_connection_is_closed(void **state)
{
	struct sockaddr_in in = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t len = sizeof in;
	struct kafka_broker b = {0};
	char port[8];

	assert_int_equal(bind(listener, (struct sockaddr *)&in, len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&in, &len),
			 0);
	(void)snprintf(port, sizeof port, "%d", ntohs(in.sin_port));
	const struct socket_address at = {"127.0.0.1", port, "disable"};

	assert_int_equal(socket_connect(&at, NULL, NULL, &b.socket, NULL), 0);
	kafka_broker_begin(&b, KAFKA_API_VERSIONS);
	assert_int_equal(kafka_broker_send(&b, NULL), 0);
	b.n_answered++;
	kafka_broker_close_if_idle(&b);
	assert_non_null(b.socket);

	b.sent_ms -= 240000;
	b.n_sent++;
	kafka_broker_close_if_idle(&b);
	assert_non_null(b.socket);

	b.n_answered++;
	kafka_broker_close_if_idle(&b);
	assert_null(b.socket);
	close(listener);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_scram_proves_both_sides),
		cmocka_unit_test(test_scram_rejects_a_weak_challenge),
		cmocka_unit_test(test_token_cannot_add_fields),
		cmocka_unit_test(test_iam_token_is_signed_as_by_aws),
		cmocka_unit_test(test_batch_is_encoded_as_by_another_client),
		cmocka_unit_test(test_only_an_idle_connection_is_closed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
