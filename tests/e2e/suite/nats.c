/* The adapter of NATS JetStream, by the library's own calls for it. */
#include <stdio.h>

#include "tests/e2e/suite/suite.h"

#include <nats/nats.h>

#define MUST(call) assert_int_equal(call, NATS_OK)

static natsConnection *connection;
static jsCtx *js;

static void hang_up(struct suite *s)
{
	jsCtx_Destroy(js);
	natsConnection_Destroy(connection);
	js = NULL;
	connection = NULL;
}

static void dial(struct suite *s)
{
	char url[SUITE_TEXT_BYTES];
	natsOptions *o = NULL;

	hang_up(s);
	(void)snprintf(url, sizeof url, "nats://127.0.0.1:%u", s->peer.port);
	MUST(natsOptions_Create(&o));
	MUST(natsOptions_SetURL(o, url));
	MUST(natsOptions_SetAllowReconnect(o, false));
	MUST(natsOptions_SetTimeout(o, STAGE_WAIT_MS));
	MUST(natsConnection_Connect(&connection, o));
	natsOptions_Destroy(o);
	MUST(natsConnection_JetStream(&js, connection,
				      &(jsOptions){.Wait = STAGE_WAIT_MS}));
}

static void prepare_server(struct suite *s)
{
	peer_open(&s->peer, "nats-server");
}

static void open_server(struct suite *s)
{
	jsStreamConfig cfg;

	peer_write(&s->peer, "conf", "jetstream { %s }\n%s",
		   s->is_tight ? "limits { max_request_batch: 10 }" : "",
		   s->is_tight ? "max_payload: 4KB\nmax_connections: 8\n" : "");
	peer_start(&s->peer, "%u -c conf -js", s->peer.port);
	suite_connect(s,
		      "{ type: nats, url: 'nats://127.0.0.1:%u', stream: SHOP, "
		      "%s }",
		      s->peer.port,
		      s->is_source ? "start: earliest"
				   : "subject: 'shop.{table}'");
	if (!s->is_source)
		return;
	s->table = "{ system: shop.item, local: item }";
	dial(s);
	MUST(jsStreamConfig_Init(&cfg));
	cfg.Name = "SHOP";
	cfg.Subjects = (const char *[]){"shop.>"};
	cfg.SubjectsLen = 1;
	MUST(js_AddStream(NULL, js, &cfg, NULL, NULL));
}

static uint64_t count_messages(void)
{
	jsStreamInfo *info = NULL;

	if (js_GetStreamInfo(&info, js, "SHOP", NULL, NULL))
		return 0;
	const uint64_t n = info->State.Msgs;

	jsStreamInfo_Destroy(info);
	return n;
}

static void publish_records(struct suite *s, int first, int last)
{
	char text[SUITE_TEXT_BYTES];

	dial(s);
	for (int ref = first; ref <= last; ref++) {
		const int len = snprintf(text, sizeof text, SUITE_RECORD, ref,
					 SUITE_FACTOR * ref);

		MUST(js_PublishAsync(js, "shop.item", text, len, NULL));
	}
	MUST(js_PublishAsyncComplete(js, NULL));
	assert_int_equal(count_messages(), last);
}

static void read_stream(struct suite *s)
{
	natsSubscription *all = NULL;
	jsSubOptions from;

	dial(s);
	const uint64_t n = count_messages();
	if (n == 0)
		return;
	MUST(jsSubOptions_Init(&from));
	from.Stream = "SHOP";
	from.Config.AckPolicy = js_AckNone;
	MUST(js_SubscribeSync(&all, js, "shop.*", NULL, &from, NULL));
	for (uint64_t i = 0; i < n; i++) {
		natsMsg *m = NULL;

		MUST(natsSubscription_NextMsg(&m, all, STAGE_WAIT_MS));
		suite_see_json(
			s, (struct bytes){(const uint8_t *)natsMsg_GetData(m),
					  (size_t)natsMsg_GetDataLength(m)});
		natsMsg_Destroy(m);
	}
	natsSubscription_Unsubscribe(all);
	natsSubscription_Destroy(all);
}

const struct suite_adapter suite_nats = {
	.name = "nats",
	.type = "nats",
	.prepare = prepare_server,
	.open = open_server,
	.release = hang_up,
	.put = publish_records,
	.read = read_stream,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};
