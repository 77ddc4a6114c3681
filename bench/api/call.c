#include "bench/api/call.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/check.h"

enum { WAIT_S = 10 };

static int dial(uint16_t port)
{
	struct sockaddr_in to = {.sin_family = AF_INET,
				 .sin_port = htons(port),
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct timeval wait = {.tv_sec = WAIT_S};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -1;
	if (!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) &&
	    !setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) &&
	    !connect(fd, (struct sockaddr *)&to, sizeof to))
		return fd;
	close(fd);
	return -1;
}

static void talk(int fd, const struct call *c, FILE *answer)
{
	const char *body = c->body ? c->body : "";
	char *text, buf[4096];
	int len = asprintf(&text,
			   "%s %s HTTP/1.1\r\nHost: 127.0.0.1:%u\r\n"
			   "Connection: close\r\n"
			   "Content-Type: application/json\r\n"
			   "Content-Length: %zu\r\n%s\r\n%s",
			   c->method, c->path, c->port, strlen(body),
			   c->headers ? c->headers : "", body);
	CHECK(len >= 0);
	ssize_t n = send(fd, text, (size_t)len, MSG_NOSIGNAL);
	free(text);
	while (n > 0 && (n = recv(fd, buf, sizeof buf, 0)) > 0)
		CHECK(fwrite(buf, (size_t)n, 1, answer) == 1);
}

struct call_answer call_send(const struct call *c)
{
	struct call_answer answer = {0};
	size_t len = 0;
	FILE *stream = open_memstream(&answer.text, &len);
	CHECK(stream);
	int fd = dial(c->port);
	if (fd >= 0) {
		talk(fd, c, stream);
		close(fd);
	}
	CHECK(fclose(stream) == 0);
	const char *gap = strstr(answer.text, "\r\n\r\n");
	const char *code = strchr(answer.text, ' ');
	answer.body = gap ? gap + 4 : "";
	answer.status = gap && code ? (int)strtol(code, NULL, 10) : 0;
	return answer;
}
