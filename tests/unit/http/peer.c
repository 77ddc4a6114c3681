#include "tests/unit/http/peer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/http/client.h"

#include <openssl/ssl.h>

enum { LINES_MAX = 64, REQUESTS_MAX = 64, REQUEST_BYTES = 2048 };

struct line {
	struct peer *peer;
	int fd;
	SSL *ssl;
	struct thread thread;
};

struct peer {
	struct peer_setup setup;
	char url[64];
	int fd;
	SSL_CTX *tls;
	struct thread thread;
	struct line lines[LINES_MAX];
	size_t n_lines;
	pthread_mutex_t lock; /* of the two below */
	size_t n;
	char requests[REQUESTS_MAX][REQUEST_BYTES];
};

static bool hear(struct line *l, char *request)
{
	for (size_t len = 0; len < REQUEST_BYTES - 1;) {
		if ((l->ssl ? SSL_read(l->ssl, request + len, 1)
			    : read(l->fd, request + len, 1)) != 1)
			return false;
		request[++len] = 0;
		const char *end = strstr(request, "\r\n\r\n");
		const char *size = strstr(request, "Content-Length: ");

		if (end && strlen(end + 4) ==
				   (size ? strtoul(size + 16, NULL, 10) : 0))
			return true;
	}
	return false;
}

static void put(struct line *l, const void *data, size_t len)
{
	if (l->ssl)
		SSL_write(l->ssl, data, (int)len);
	else
		send(l->fd, data, len, 0);
}

static void say(struct line *l, const char *answer)
{
	const char *end = strstr(answer, "\r\n\r\n");
	struct bytes body = l->peer->setup.body;
	char head[REQUEST_BYTES];

	if (!body.len)
		body = bytes_of_text(end ? end + 4 : "");
	snprintf(head, sizeof head,
		 "HTTP/1.1 %.3s X%.*s\r\nContent-Length: %zu\r\n\r\n", answer,
		 end ? (int)(end - answer - 3) : 0, answer + 3, body.len);
	put(l, head, strlen(head));
	if (body.len)
		put(l, body.data, body.len);
}

static const char *note(struct peer *p, const char *request)
{
	size_t i = 0;

	thread_lock(&p->lock);
	while (i < p->n && p->setup.script[i + 1])
		i++;
	CHECK(p->n < REQUESTS_MAX);
	snprintf(p->requests[p->n++], REQUEST_BYTES, "%s", request);
	thread_unlock(&p->lock);
	return p->setup.script[i];
}

static void *serve(void *ctx)
{
	struct line *l = ctx;
	char request[REQUEST_BYTES];

	while (client_now_us() < l->peer->setup.greets_us)
		poll(NULL, 0, 1);
	if (l->peer->tls) {
		l->ssl = SSL_new(l->peer->tls);
		SSL_set_fd(l->ssl, l->fd);
		SSL_accept(l->ssl);
	}
	while (hear(l, request)) {
		const char *answer = note(l->peer, request);

		if (!strcmp(answer, PEER_CLOSE))
			break;
		if (strcmp(answer, PEER_SILENT) != 0)
			say(l, answer);
	}
	SSL_free(l->ssl);
	shutdown(l->fd, SHUT_RDWR);
	return NULL;
}

static void *listen_on(void *ctx)
{
	struct peer *p = ctx;

	for (int fd; (fd = accept(p->fd, NULL, NULL)) >= 0;) {
		CHECK(p->n_lines < LINES_MAX);
		struct line *l = &p->lines[p->n_lines++];

		*l = (struct line){.peer = p, .fd = fd};
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1},
			   sizeof(int));
		CHECK(!thread_start(&l->thread, "peer", serve, l, NULL));
	}
	return NULL;
}

static SSL_CTX *tls_new(const char *cert_path)
{
	SSL_CTX *tls = SSL_CTX_new(TLS_server_method());
	EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
	X509 *cert = X509_new();
	FILE *file = fopen(cert_path, "w");

	CHECK(tls && key && cert && file);
	X509_gmtime_adj(X509_getm_notBefore(cert), -60);
	X509_gmtime_adj(X509_getm_notAfter(cert), 3600);
	X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN",
				   MBSTRING_ASC, (const uint8_t *)"127.0.0.1",
				   -1, -1, 0);
	X509_set_issuer_name(cert, X509_get_subject_name(cert));
	X509_set_pubkey(cert, key);
	CHECK(X509_sign(cert, key, EVP_sha256()));
	CHECK(PEM_write_X509(file, cert) && !fclose(file));
	CHECK(SSL_CTX_use_certificate(tls, cert));
	CHECK(SSL_CTX_use_PrivateKey(tls, key));
	X509_free(cert);
	EVP_PKEY_free(key);
	return tls;
}

struct peer *peer_start(const struct peer_setup *setup)
{
	struct peer *p = mem_zero(1, sizeof *p);
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof at;

	signal(SIGPIPE, SIG_IGN);
	p->setup = *setup;
	p->tls = setup->cert_path ? tls_new(setup->cert_path) : NULL;
	p->fd = socket(AF_INET, SOCK_STREAM, 0);
	CHECK(p->fd >= 0);
	CHECK(!bind(p->fd, (struct sockaddr *)&at, len) && !listen(p->fd, 16));
	CHECK(!getsockname(p->fd, (struct sockaddr *)&at, &len));
	snprintf(p->url, sizeof p->url, "%s://127.0.0.1:%u",
		 p->tls ? "https" : "http", ntohs(at.sin_port));
	pthread_mutex_init(&p->lock, NULL);
	CHECK(!thread_start(&p->thread, "peer", listen_on, p, NULL));
	return p;
}

void peer_stop(struct peer *p)
{
	shutdown(p->fd, SHUT_RDWR);
	thread_join(&p->thread);
	close(p->fd);
	for (size_t i = 0; i < p->n_lines; i++) {
		shutdown(p->lines[i].fd, SHUT_RDWR);
		thread_join(&p->lines[i].thread);
		close(p->lines[i].fd);
	}
	SSL_CTX_free(p->tls);
	free(p);
}

const char *peer_url(const struct peer *p)
{
	return p->url;
}

size_t peer_count(struct peer *p)
{
	thread_lock(&p->lock);
	size_t n = p->n;

	thread_unlock(&p->lock);
	return n;
}

const char *peer_request(struct peer *p, size_t i)
{
	CHECK(i < peer_count(p));
	return p->requests[i];
}
