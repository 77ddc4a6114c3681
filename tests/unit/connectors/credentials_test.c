/* Credentials that change while a task runs. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "connectors/common/aws/aws.h"
#include "connectors/common/session/login.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

/* Each read of a secret gives a new value. */
static struct issuer {
	int n_reads;
	bool is_down;
} issuer;

static int issue_secret(void *ctx, const char *reference, char *buf, size_t cap,
			struct err *e)
{
	const int n = ++issuer.n_reads;

	if (issuer.is_down)
		return err_set(e, ERR_NOTFOUND, "it is gone");
	(void)snprintf(
		buf, cap,
		"{\"AccessKeyId\":\"id%d\",\"SecretAccessKey\":\"key%d\","
		"\"SessionToken\":\"token%d\","
		"\"Expiration\":\"2999-01-01T00:00:00+00:00\"}",
		n, n, n);
	return 0;
}

/* The presets of the list are the options of the connection. */
static struct option_source source_of(const struct connector_option *list)
{
	static Synod__Definition__Connection connection;
	static const struct connector_secrets secrets = {.get = issue_secret};
	static const struct connector_target target = {
		.connection = &connection, .secrets = &secrets};

	issuer = (struct issuer){0};
	return (struct option_source){&target, list};
}

static void test_aws_keys_are_replaced_as_one_set(void **state)
{
	static const struct connector_option list[] = {
		{.name = "region", .preset = "eu-west-1"},
		{.name = "aws_credentials", .preset = "secret://a"},
		{0}};
	const struct option_source source = source_of(list);
	struct aws_credentials c = {0};
	struct err e = {0};

	assert_int_equal(aws_credentials_read(&c, &source, &e), 0);
	for (int i = 0; i < 2; i++)
		assert_int_equal(aws_credentials_refresh(&c, &e), 0);
	assert_int_equal(issuer.n_reads, 1);
	for (int i = 0; i < 2; i++) {
		c.refresh_ms = 0;
		assert_int_equal(aws_credentials_refresh(&c, &e), 0);
		assert_string_equal(c.access_key, "id2");
		assert_string_equal(c.secret_key, "key2");
		assert_string_equal(c.token, "token2");
		issuer.is_down = true;
	}
	c.expiry_ms = 0;
	assert_int_equal(aws_credentials_refresh(&c, &e), ERR_NETWORK);
	aws_credentials_clear(&c);
}

static void test_a_role_endpoint_must_be_allowed(void **state)
{
	static const struct connector_option list[] = {
		{.name = "region", .preset = "eu-west-1"},
		{.name = "aws_role", .preset = "instance"},
		{0}};
	const struct option_source source = source_of(list);
	struct sockaddr_in own = {.sin_family = AF_INET,
				  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof own;
	struct aws_credentials c = {0};
	struct err e = {0};
	char url[32];

	assert_int_equal(bind(fd, (struct sockaddr *)&own, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&own, &len), 0);
	(void)snprintf(url, sizeof url, "http://127.0.0.1:%d",
		       ntohs(own.sin_port));
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): there is one thread. */
	assert_int_equal(setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", url, 1),
			 0);
	assert_int_equal(aws_credentials_read(&c, &source, &e), 0);
	assert_int_equal(aws_credentials_refresh(&c, &e), ERR_NETWORK);
	assert_contains(e.text, "add outbound");
	aws_credentials_clear(&c);
	close(fd);
}

static void test_a_later_session_reads_the_password_again(void **state)
{
	static const struct connector_option list[] = {
		{.name = "database", .preset = "d"},
		{.name = "user", .preset = "u"},
		{.name = "password", .preset = "secret://a"},
		{0}};
	const struct option_source source = source_of(list);
	struct sql_login login = {0};

	assert_int_equal(sql_login_read(&login, &source, NULL), 0);
	login.read_ms -= 1000;
	for (int i = 0; i < 2; i++) {
		char *password = NULL;

		assert_int_equal(sql_login_prepare(&login, &password, NULL), 0);
		assert_contains(password, issuer.is_down ? "token1" : "token2");
		option_wipe(password);
		issuer.is_down = true;
	}
	sql_login_clear(&login);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_aws_keys_are_replaced_as_one_set),
		cmocka_unit_test(test_a_role_endpoint_must_be_allowed),
		cmocka_unit_test(test_a_later_session_reads_the_password_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
