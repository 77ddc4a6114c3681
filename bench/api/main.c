/* synod-mock-api: the mock as a program, and a client for it. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/api/call.h"
#include "bench/api/mock.h"

static const char usage[] =
	"synod-mock-api serve PORT [TOKEN]\n"
	"    Serves an HTTP API with in-memory records on 127.0.0.1 until it is\n"
	"    stopped. Port 0 picks a free port. With TOKEN, /api requires it as\n"
	"    a bearer token.\n"
	"synod-mock-api ask PORT METHOD PATH [JSON]\n"
	"    Sends one request and prints the response; fails unless it is 2xx.\n\n"
	"/api/TABLE[/ID]     for Synod: GET, POST, PATCH, PUT, DELETE\n"
	"/people/TABLE[/ID]  the same for you: not counted, and without faults\n"
	"/mock/switches      GET shows the injected faults, PATCH sets them\n"
	"/mock/truth         the record of what Synod has done\n"
	"All paths: bench/api/routes.h. All switches: bench/api/faults.h.\n";

static int serve(uint16_t port, const char *token)
{
	sigset_t ends;
	sigemptyset(&ends);
	sigaddset(&ends, SIGINT);
	sigaddset(&ends, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &ends, NULL);
	struct mock *m;
	struct err e;
	if (mock_open(&m, &(struct mock_config){.port = port, .token = token},
		      &e)) {
		fprintf(stderr, "synod-mock-api: %s\n", e.text);
		return 1;
	}
	printf("http://127.0.0.1:%u\n", mock_port(m));
	fflush(stdout);
	int which;
	sigwait(&ends, &which);
	mock_close(m);
	return 0;
}

static int ask(const struct call *call)
{
	struct call_answer answer = call_send(call);
	if (!answer.status)
		fprintf(stderr,
			"synod-mock-api: no response from 127.0.0.1:%u\n",
			call->port);
	else if (*answer.body)
		puts(answer.body);
	free(answer.text);
	return answer.status / 100 != 2;
}

int main(int argc, char **argv)
{
	char *end = NULL;
	long port = argc > 2 ? strtol(argv[2], &end, 10) : -1;
	bool is_port = port >= 0 && port <= UINT16_MAX && *argv[2] && !*end;
	if (is_port && argc <= 4 && !strcmp(argv[1], "serve"))
		return serve((uint16_t)port, argv[3]);
	if (is_port && (argc == 5 || argc == 6) && !strcmp(argv[1], "ask"))
		return ask(&(struct call){.port = (uint16_t)port,
					  .method = argv[3],
					  .path = argv[4],
					  .body = argv[5]});
	bool wants_help = argc == 2 && !strcmp(argv[1], "--help");
	fputs(usage, wants_help ? stdout : stderr);
	return wants_help ? 0 : 2;
}
