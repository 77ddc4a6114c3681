#include "tests/e2e/nats_cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

#include <nats/nats.h>

#define MUST(call) assert_int_equal(call, NATS_OK)

enum {
	SERVERS = 3,
	LEADERS_LOST = 4,
	ASK_MS = 2000,
	SLOWER_MS = 90,
	TEXT_BYTES = 512
};

struct reader {
	natsConnection *connection;
	jsCtx *js;
	natsMsg **read; /* by sequence, from 1 */
	size_t n_read, cap;
};

static struct peer servers[SERVERS];

static void hang_up(struct reader *b)
{
	jsCtx_Destroy(b->js);
	natsConnection_Destroy(b->connection);
	while (b->n_read)
		natsMsg_Destroy(b->read[--b->n_read]);
}

/* SERVERS: the stream has none now, or one of them lacks something. */
static unsigned find_leader(struct reader *b)
{
	jsStreamInfo *info = NULL;
	unsigned leader = SERVERS;

	if (js_GetStreamInfo(&info, b->js, "SHOP", NULL, NULL))
		return leader;
	const jsClusterInfo *c = info->Cluster;
	if (c && c->Leader && c->ReplicasLen == SERVERS - 1 &&
	    c->Replicas[0]->Current && c->Replicas[1]->Current)
		leader = (unsigned)(c->Leader[0] - '0');
	jsStreamInfo_Destroy(info);
	return leader;
}

static void dial_server(struct reader *b, unsigned nth)
{
	char url[TEXT_BYTES];
	natsOptions *o = NULL;

	snprintf(url, sizeof url, "nats://127.0.0.1:%u", servers[nth].port);
	MUST(natsOptions_Create(&o));
	MUST(natsOptions_SetURL(o, url));
	MUST(natsOptions_SetSendAsap(o, true));
	MUST(natsOptions_SetTimeout(o, STAGE_WAIT_MS));
	MUST(natsConnection_Connect(&b->connection, o));
	MUST(natsConnection_JetStream(&b->js, b->connection,
				      &(jsOptions){.Wait = ASK_MS}));
	natsOptions_Destroy(o);
}

/* A consumer could be placed on the server that is dead. */
static void read_one_by_one(void *ctx, struct ordeal *o)
{
	struct reader *b = ctx;
	const char *id;

	for (natsMsg *m = NULL;
	     !js_GetMsg(&m, b->js, "SHOP", b->n_read + 1, NULL, NULL);) {
		b->read = mem_room(b->read, b->n_read, &b->cap, sizeof(void *));
		b->read[b->n_read++] = m;
	}
	for (size_t i = 0; i < b->n_read; i++) {
		MUST(natsMsgHeader_Get(b->read[i], "synod-id", &id));
		ordeal_message(o, id, natsMsg_GetData(b->read[i]),
			       (size_t)natsMsg_GetDataLength(b->read[i]));
	}
}

static void kill_leaders(void *ctx, struct ordeal *o)
{
	for (int i = 0; i < LEADERS_LOST; i++) {
		const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
		unsigned leader;

		while ((leader = find_leader(ctx)) == SERVERS)
			stage_nap_until(&ordeal_rig(o)->stage, until_ms,
					"the stream lacks a replica");
		hang_up(ctx);
		peer_kill(&servers[leader]);
		dial_server(ctx, (leader + 1) % SERVERS);
		ordeal_wait_progress(o);
		peer_restart(&servers[leader]);
	}
}

static void wait_for_jetstream(void *ctx, struct rig *r)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct reader *b = ctx;
	jsAccountInfo *info = NULL;

	while (js_GetAccountInfo(&info, b->js, NULL, NULL))
		stage_nap_until(&r->stage, until_ms, "JetStream has no leader");
	jsAccountInfo_Destroy(info);
}

void nats_cluster_ordeal(void **state)
{
	struct reader b = {0};
	char yaml[TEXT_BYTES];

	for (unsigned i = 0; i < SERVERS; i++)
		peer_open(&servers[i], "nats-server");
	for (unsigned i = 0; i < SERVERS; i++)
		peer_start(&servers[i],
			   "%u -js -n %u --cluster_name c "
			   "--cluster nats://127.0.0.1:%u "
			   "--routes nats://127.0.0.1:%u,nats://127.0.0.1:%u",
			   servers[i].port, i, servers[i].port + 1,
			   servers[(i + 1) % SERVERS].port + 1,
			   servers[(i + 2) % SERVERS].port + 1);
	snprintf(yaml, sizeof yaml,
		 "  b: {type: nats, stream: SHOP, replicas: 3, subject: "
		 "'shop.{table}', "
		 "url: "
		 "'nats://127.0.0.1:%u,nats://127.0.0.1:%u,nats://"
		 "127.0.0.1:%u'}\n",
		 servers[0].port, servers[1].port, servers[2].port);
	dial_server(&b, 0);

	ordeal_run(&(struct ordeal_spec){.connection = yaml,
					 .is_short = true,
					 .slower_ms = SLOWER_MS,
					 .prepare = wait_for_jetstream,
					 .read = read_one_by_one,
					 .disturb = kill_leaders,
					 .ctx = &b});
	hang_up(&b);
	free(b.read);
	for (unsigned i = 0; i < SERVERS; i++)
		peer_close(&servers[i]);
}
