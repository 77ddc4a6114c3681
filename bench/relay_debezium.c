/* Debezium as a relay: its connector for the source on one Kafka Connect. */
#include <stdio.h>

#include "bench/kafka_server.h"
#include "bench/relay_internal.h"

/* It looks for changes often, and takes and sends many at once. */
#define TUNED_CONNECTOR \
	"poll.interval.ms=5\nmax.batch.size=8192\nmax.queue.size=32768\n"
#define TUNED_WORKER "producer.linger.ms=1\nproducer.batch.size=262144\n"

static int open_nothing(struct relay *r, struct err *e)
{
	return 0;
}

static void close_connect(struct relay *r)
{
	process_kill(kafka_server_connect(r->spec.kafka));
	relay_leave(r);
}

static int begin_connect(struct relay *r, struct err *e)
{
	const struct relay_spec *s = &r->spec;
	const bool is_tuned = s->kind == RELAY_DEBEZIUM;
	char source[512], text[1024];

	if (s->mongodb_port)
		snprintf(source, sizeof(source),
			 "connector.class=io.debezium.connector.mongodb."
			 "MongoDbConnector\n"
			 "mongodb.connection.string=mongodb://127.0.0.1:%u/"
			 "?replicaSet=bench\ndatabase.include.list=%s\n",
			 s->mongodb_port, s->database);
	else
		snprintf(source, sizeof(source),
			 "connector.class=io.debezium.connector.postgresql."
			 "PostgresConnector\n"
			 "database.hostname=%s\ndatabase.port=%u\n"
			 "database.user=" PG_SERVER_USER
			 "\ndatabase.password=\n"
			 "database.dbname=%s\nplugin.name=pgoutput\n",
			 pg_server_host(s->servers[0]),
			 pg_server_port(s->servers[0]), s->database);
	snprintf(text, sizeof(text), "name=%s\ntopic.prefix=%s\n%s%s",
		 s->database, s->database, source,
		 is_tuned ? TUNED_CONNECTOR : "");
	return kafka_server_connect_start(s->kafka, text,
					  is_tuned ? TUNED_WORKER : NULL, e);
}

/* It reads its slot behind the snapshot. */
static int wait_streaming(struct relay *r, struct err *e)
{
	return relay_wait_zero(r->links[0],
			       "SELECT 1 - count(*) FROM pg_replication_slots "
			       "WHERE active AND database = current_database()",
			       e);
}

static int measure_connect(struct relay *r, struct err *e)
{
	return relay_watch(r, &kafka_server_connect(r->spec.kafka)->pid, 1, e);
}

static int use_of_connect(struct relay *r, struct relay_use *out, struct err *e)
{
	relay_watched(r, out);
	return process_is_running(kafka_server_connect(r->spec.kafka))
		       ? 0
		       : err_set(e, ERR_CLOSED, "Kafka Connect has exited");
}

const struct relay_calls relay_debezium = {open_nothing,    close_connect,
					   begin_connect,   wait_streaming,
					   measure_connect, use_of_connect};
