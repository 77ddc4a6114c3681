#include "bench/registry_server.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define API "/apis/ccompat/v7"
#define JAR "/apicurio/registry.jar"

static int find_jar(char jar[PATH_MAX + sizeof JAR], struct err *e)
{
	if (!realpath("/proc/self/exe", jar))
		jar[0] = 0;
	for (char *end; (end = strrchr(jar, '/')); *end = 0) {
		memcpy(end, JAR, sizeof JAR);
		if (access(jar, R_OK) == 0)
			return 0;
	}
	return err_set(
		e, ERR_NOTFOUND,
		"the schema registry was not found; "
		"download it with apicurio_install in tests/servers.sh (needs Maven)");
}

static bool responds(void *ctx)
{
	static const char request[] = "GET " API "/subjects HTTP/1.0\r\n"
				      "Host: localhost\r\n\r\n";
	const struct registry_server *s = ctx;
	const struct sockaddr_in to = {.sin_family = AF_INET,
				       .sin_port = htons(s->service.port),
				       .sin_addr = {htonl(INADDR_LOOPBACK)}};
	const struct timeval wait = {.tv_sec = 10};
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char status[sizeof "HTTP/1.0 200"] = "";

	if (fd < 0)
		return false;
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
	if (connect(fd, (const struct sockaddr *)&to, sizeof to) == 0 &&
	    send(fd, request, strlen(request), MSG_NOSIGNAL) > 0)
		recv(fd, status, sizeof status - 1, MSG_WAITALL);
	close(fd);
	return strstr(status, " 200") != NULL;
}

int registry_server_open(struct registry_server *s, struct err *e)
{
	char jar[PATH_MAX + sizeof JAR], port[64];
	int rc = find_jar(jar, e);

	if (rc)
		return rc;
	/* Another user might not be allowed to read the jars. */
	rc = service_open(&s->service, "root", "KILL", e);
	snprintf(s->url, sizeof s->url, "http://127.0.0.1:%u" API,
		 s->service.port);
	snprintf(port, sizeof port, "-Dquarkus.http.port=%u", s->service.port);
	/* It is asked twice in a run, and should stay idle otherwise. */
	const char *const argv[] = {"java",
				    "-Xmx384M",
				    "-XX:+UseSerialGC",
				    "-XX:TieredStopAtLevel=1",
				    "-XX:-UsePerfData",
				    "-Dquarkus.http.host=127.0.0.1",
				    port,
				    "-jar",
				    jar,
				    NULL};

	return rc ? rc : service_start(&s->service, argv, responds, s, e);
}

void registry_server_close(struct registry_server *s)
{
	if (s->url[0])
		service_close(&s->service);
	s->url[0] = 0;
}
