/* What cannot be installed here is played by a relay in front of a real server:
 * proxies, and the settings of MariaDB 12. Nor is a binlog of 4 GiB written. */
#include "tests/it/connector/mysql_rig.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/mysql/stream.h"

enum { HEAD_BYTES = 4, PACKET_BYTES = 1 << 16, COMMAND_QUERY = 3 };

/* How the relay differs from a wire. */
struct part {
	bool has_own_numbers;     /* of connections, in its greeting */
	const char *from, *to;    /* a query that is that becomes this */
	bool spares_transactions; /* not within one */
};

static struct rig rig;
static struct connector_findings findings;
static struct err why;
/* The relay's thread reads them while it runs. */
static struct part part;
static int listener;

static struct sockaddr_in loopback(uint16_t port)
{
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons(port),
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* Its bytes behind the head, and a NUL behind them; -1: the end. */
static ssize_t take_packet(int fd, char *packet)
{
	const uint8_t *head = (const uint8_t *)packet;

	if (recv(fd, packet, HEAD_BYTES, MSG_WAITALL) != HEAD_BYTES)
		return -1;
	ssize_t len = head[0] | head[1] << 8;
	CHECK(head[2] == 0);
	if (len &&
	    recv(fd, packet + HEAD_BYTES, (size_t)len, MSG_WAITALL) != len)
		return -1;
	packet[HEAD_BYTES + len] = 0;
	return len;
}

static ssize_t play_query(char *packet, ssize_t len, bool *is_inside)
{
	char *sql = packet + HEAD_BYTES + 1;

	if (strcmp(sql, "START TRANSACTION") == 0)
		*is_inside = true;
	if (!part.from || strcmp(sql, part.from) != 0 ||
	    (*is_inside && part.spares_transactions))
		return len;
	len = 1 + snprintf(sql, 255, "%s", part.to);
	packet[0] = (char)len;
	packet[1] = 0;
	return len;
}

static void relay(int client, int server)
{
	static char packet[HEAD_BYTES + PACKET_BYTES];
	struct pollfd fds[2] = {{.fd = client, .events = POLLIN},
				{.fd = server, .events = POLLIN}};
	char *body = packet + HEAD_BYTES;
	bool is_inside = false;
	const int on = 1;

	(void)setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	for (bool is_first = true; poll(fds, 2, -1) > 0; is_first = false) {
		int from = fds[0].revents ? 0 : 1;
		ssize_t len = take_packet(fds[from].fd, packet);
		if (len < 0)
			return;
		if (is_first && part.has_own_numbers)
			body[strlen(body) + 3] ^= 1; /* behind the version */
		if (from == 0 && packet[3] == 0 && body[0] == COMMAND_QUERY)
			len = play_query(packet, len, &is_inside);
		if (send(fds[!from].fd, packet, (size_t)(HEAD_BYTES + len),
			 MSG_NOSIGNAL) < 0)
			return;
	}
}

/* One session at a time. */
static void *serve(void *ctx)
{
	const struct sockaddr_in to = loopback(my_server_port(rig.server));

	for (int client; (client = accept(listener, NULL, NULL)) >= 0;) {
		int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (!connect(server, (const struct sockaddr *)&to, sizeof to))
			relay(client, server);
		close(server);
		close(client);
	}
	return NULL;
}

static int check_behind(const char *database, struct part played)
{
	struct sockaddr_in at = loopback(0);
	socklen_t len = sizeof at;
	struct thread thread = {0};

	rig_open_with(&rig, database, "create table t(id int primary key)");
	rig_option(&rig, "tls", "disable");
	part = played;
	listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(listener, 4), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len),
			 0);
	(void)snprintf(rig.port, sizeof rig.port, "%u", ntohs(at.sin_port));
	for (size_t i = 0; i < rig.connection.n_options; i++)
		if (strcmp(rig.options[i].name, "port") == 0)
			rig.options[i].value = rig.port;
	assert_int_equal(thread_start(&thread, "relay", serve, NULL, &why), 0);

	findings = (struct connector_findings){.arena = &rig.arena};
	int error = connector_mariadb.check(&rig.target, rig.tables, 1,
					    &findings, &why);
	rig_drop_replica_findings(&findings);
	(void)shutdown(listener, SHUT_RDWR);
	thread_join(&thread);
	close(listener);
	return error;
}

static void test_one_that_passes_bytes_on_is_no_matter(void **state)
{
	assert_int_equal(check_behind("wire", (struct part){0}), 0);

	assert_int_equal(findings.n, 0);
	rig_close(&rig);
}

static void test_proxysql_is_refused_by_name(void **state)
{
	const struct part proxy = {.has_own_numbers = true,
				   .from = "select @@version_comment limit 1",
				   .to = "select '(ProxySQL)'"};

	assert_int_equal(check_behind("named", proxy), ERR_INVALID);

	assert_non_null(strstr(why.text, "this is ProxySQL"));
	assert_non_null(strstr(why.text, "set host and port to the server"));
	rig_close(&rig);
}

static void test_one_that_lets_a_replica_answer_is_refused(void **state)
{
	const struct part proxy = {
		.has_own_numbers = true,
		.from = "SELECT CONCAT(CONNECTION_ID(), ' ', @@server_id) "
			"LIMIT 1",
		.to = "select concat(connection_id(), ' 2')",
		.spares_transactions = true};

	assert_int_equal(check_behind("split", proxy), ERR_INVALID);

	assert_non_null(strstr(why.text, "spreads statements"));
	rig_close(&rig);
}

static void test_another_proxy_is_warned_of(void **state)
{
	const struct part proxy = {.has_own_numbers = true};

	assert_int_equal(check_behind("other", proxy), 0);

	assert_int_equal(findings.n, 1);
	assert_false(findings.list[0].is_fatal);
	assert_non_null(strstr(findings.list[0].text, "goes through a proxy"));
	rig_close(&rig);
}

static void test_a_binlog_within_innodb_is_refused(void **state)
{
	const struct part newer = {
		.from = "SHOW GLOBAL VARIABLES LIKE 'binlog_storage_engine'",
		.to = "select 'binlog_storage_engine', 'innodb'"};

	assert_int_equal(check_behind("engine", newer), 0);

	assert_int_equal(findings.n, 1);
	assert_true(findings.list[0].is_fatal);
	assert_non_null(
		strstr(findings.list[0].repair, "binlog_storage_engine"));
	rig_close(&rig);
}

static void test_a_place_behind_4_gib_is_a_gap(void **state)
{
	const struct position at = {.file = "binlog.000001",
				    .pos = (UINT64_C(1) << 32) + 4};
	struct my_options options;
	const struct my_session_spec plan = {.options = &options,
					     .name = "far"};
	struct stream stream;

	rig_open(&rig, "far");
	assert_int_equal(my_options_read(&options, &rig.target, &why), 0);
	assert_int_equal(my_stream_open(&stream, &plan, &why), 0);

	assert_int_equal(my_stream_start(&stream, &at, 7, &why), ERR_GAP);

	my_stream_close(&stream);
	my_options_clear(&options);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_that_passes_bytes_on_is_no_matter),
		cmocka_unit_test(test_proxysql_is_refused_by_name),
		cmocka_unit_test(
			test_one_that_lets_a_replica_answer_is_refused),
		cmocka_unit_test(test_another_proxy_is_warned_of),
		cmocka_unit_test(test_a_binlog_within_innodb_is_refused),
		cmocka_unit_test(test_a_place_behind_4_gib_is_a_gap),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
