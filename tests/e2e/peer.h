/* Peer: a server program of a test, on a free port of loopback and in a folder
 * of its own. Every wait has a deadline and fails the test.
 *
 *   peer_open(&p, "redis-server");
 *   peer_start(&p, "%u --appendonly yes", p.port);
 *
 * A program that has a script in bench/servers/ starts through it. The script
 * gets the program's path, followed by the words of peer_start().
 *
 * One thread: the main one (bench/process.h). */
#ifndef TESTS_E2E_PEER_H
#define TESTS_E2E_PEER_H

#include "bench/ports.h"
#include "bench/process.h"
#include "bench/scratch.h"

enum { PEER_PORTS = 8, PEER_TEXT_BYTES = 2048 };

struct peer {
	unsigned port; /* the first of PEER_PORTS that are free */
	struct scratch dir;
	char log[SCRATCH_PATH_MAX + 16]; /* what it prints */
	char program[PEER_TEXT_BYTES], words[PEER_TEXT_BYTES];
	bool has_launcher;
	struct process process;
	struct ports ports;
};

/* Ports and folder; nothing is started. The program is a path, or is looked for
 * in PATH and /usr/sbin; where it is missing the test is skipped, so call this
 * first. */
void peer_open(struct peer *p, const char *program);
/* Kills it, and deletes the folder unless KEEP_FILES is set. */
void peer_close(struct peer *p);

/* Makes a file of this name in the folder. */
__attribute__((format(printf, 3, 4))) void
peer_write(struct peer *p, const char *name, const char *fmt, ...);
/* A command of the shell, in the folder; it must succeed. */
__attribute__((format(printf, 2, 3))) void peer_run(struct peer *p,
						    const char *fmt, ...);
/* In the folder: ca.pem, and signed by it server.pem with server.key, for
 * localhost and 127.0.0.1. */
void peer_make_certificates(struct peer *p);

/* In the folder, with words as a shell reads them; it must stay in the
 * foreground. Returns when the port takes connections. */
__attribute__((format(printf, 2, 3))) void peer_start(struct peer *p,
						      const char *fmt, ...);
/* With the same words; one that still runs is killed first. */
void peer_restart(struct peer *p);
void peer_kill(struct peer *p);   /* SIGKILL */
void peer_stop(struct peer *p);   /* SIGTERM, and wait for its end */
void peer_freeze(struct peer *p); /* SIGSTOP */
void peer_thaw(struct peer *p);   /* SIGCONT */

#endif
