/* node/import: the formats of the input, and the translation of options.
 * tests/stories/import_debezium_test.py compares the result with Debezium. */
#include "node/import/import.h"

#include <stdio.h>
#include <string.h>

#include "node/define/define.h"
#include "node/import/pattern.h"
#include "tests/unit/unit.h"

enum { TEXT_BYTES = 4096 };

#define N_OF(array) (sizeof(array) / sizeof((array)[0]))
#define LOGIN                                                   \
	"name=shop\ntopic.prefix=shop\ndatabase.hostname=db1\n" \
	"database.user=cdc\ndatabase.password=hunter2\n"        \
	"bootstrap.servers=k1:9092\n"
#define CLASS "connector.class=io.debezium.connector."
#define POSTGRES \
	CLASS "postgresql.PostgresConnector\ndatabase.dbname=crm\n" LOGIN
#define MYSQL CLASS "mysql.MySqlConnector\n" LOGIN
#define MONGODB                                                          \
	CLASS "mongodb.MongoDbConnector\nname=shop\ntopic.prefix=shop\n" \
	      "bootstrap.servers=k1:9092\ndatabase.include.list=crm\n"
#define SMT "transforms=x\ntransforms.x.type="
#define UNWRAP SMT "io.debezium.transforms.ExtractNewRecordState\n"
#define AVRO "value.converter=io.confluent.connect.avro.AvroConverter\n"
#define SASL "producer.override.security.protocol=SASL_SSL\n"
#define HISTORY "schema.history.internal.producer."
#define APICURIO "value.converter.apicurio.registry."

static struct arena arena;

static struct import_file file_of(const char *name, const char *text)
{
	return text ? (struct import_file){name, bytes_of_text(text)}
		    : (struct import_file){0};
}

static int run(const char *connector, const char *worker, const char *offsets,
	       struct import_result *out, struct err *e)
{
	const struct import_request request = {
		.connector = file_of("connector", connector),
		.worker = file_of("worker", worker),
		.offsets = file_of("offsets", offsets)};

	return import_debezium(&request, &arena, out, e);
}

static void assert_valid(const char *definition)
{
	struct config_problems problems;

	config_problems_init(&problems);
	define_text_free(define_read(bytes_of_text(definition), "definition",
				     connectors_at, &problems));
	if (problems.n)
		fail_msg("line %u: %s\n%s", problems.items[0].place.line,
			 problems.items[0].text, definition);
	config_problems_clear(&problems);
}

/* Every password in this file is hunter2. */
static struct import_result translate(const char *connector, const char *worker,
				      const char *offsets)
{
	struct import_result r = {0};
	struct err e = {0};

	if (run(connector, worker, offsets, &r, &e))
		fail_msg("%s\n%s", e.text, connector);
	assert_null(strstr(r.definition, "hunter2"));
	for (size_t i = 0; i < r.n_findings; i++) {
		assert_true(r.findings[i].detail[0]);
		assert_null(strstr(r.findings[i].detail, "hunter2"));
	}
	for (size_t i = 0; i < r.n_secrets; i++)
		assert_null(strstr(r.secrets[i].command, "hunter2"));
	if (!strstr(r.definition, "FILL_IN("))
		assert_valid(r.definition);
	return r;
}

/* Compares with all white space reduced to single spaces. */
static void assert_has(const struct import_result *r, const char *wanted)
{
	char text[TEXT_BYTES];
	size_t n = 0;

	for (const char *at = r->definition; *at && n + 1 < sizeof text; at++)
		if (!strchr(" \n", *at) || (n && text[n - 1] != ' '))
			text[n++] = (char)(*at == '\n' ? ' ' : *at);
	text[n] = 0;
	if (!strstr(text, wanted))
		fail_msg("expected %s in\n%s", wanted, r->definition);
}

/* The options that are not honored, as "NAME:STATUS ...". */
static void assert_not_honored(const struct import_result *r,
			       const char *wanted)
{
	struct pattern_list list = {0};

	for (size_t i = 0; i < r->n_findings; i++) {
		char *item = arena_alloc(&arena, TEXT_BYTES);

		(void)snprintf(item, TEXT_BYTES, "%s:%s", r->findings[i].option,
			       import_status_name(r->findings[i].status));
		if (r->findings[i].status >= IMPORT_DIFFERS)
			pattern_list_add(&list, item, &arena);
	}
	assert_string_equal(pattern_list_join(&list, " ", &arena), wanted);
	assert_int_equal(r->n_not_honored, list.n);
}

struct example {
	const char *connector, *definition, *not_honored;
};

static void check_examples(const struct example *examples, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const struct import_result r =
			translate(examples[i].connector, NULL, NULL);

		assert_has(&r, examples[i].definition);
		assert_not_honored(&r, examples[i].not_honored);
	}
}

#define OPTIONS                                                              \
	"\"database.hostname\": \"db1\", \"database.port\": 5433, "          \
	"\"database.user\": \"j\\u00fcrgen\", \"database.dbname\": \"crm\"," \
	"\"topic.prefix\": \"shop\", \"tombstones.on.delete\": false, "      \
	"\"table.include.list\": \"public\\\\.a,public.b\""
#define BARE "\"connector.class\": \"PostgresConnector\", " OPTIONS

static void test_all_formats_give_one_definition(void **state)
{
	static const char *const texts[] = {
		"{\"name\": \"shop\", \"config\": {" BARE "}}",
		"{" BARE "}",
		"{\"config\": {" BARE
		"}, \"tasks\": [{}], \"type\": \"source\"}",
		"{\"shop\": {\"info\": {\"config\": {" BARE "}}}}",
		"// note\r\n{ /* \"a\": 1, */\r\n" BARE ", # last\r\n}",
		"{\"database.port\": 1, " BARE "}",
		"{\"kind\": \"KafkaConnector\", \"spec\": {\"class\": "
		"\"PostgresConnector\", \"config\": {" OPTIONS "}}}",
		"kind: Secret\n---\nkind: KafkaConnector\nmetadata: {name: "
		"shop}\n"
		"spec:\n  class: PostgresConnector\n  tasksMax: 1\n"
		"  config: {" OPTIONS "}\n---\nkind: KafkaConnect\n",
		"! note \\\nconnector.class : PostgresConnector \r\n"
		"database.hostname db1\ndatabase.port=5433\n"
		"database.user=j\xfcrgen\ndatabase.dbname=c\\u0072m\n"
		"database.server.name=old\ntopic.prefix=shop\n"
		"tombstones.on.delete=FALSE\n"
		"table.include.list=public\\\\.a,\\\r\n   public.b"};
	const struct import_result first = translate(texts[0], NULL, NULL);

	assert_has(&first, "port: 5433 database: crm user: \"j\xc3\xbcrgen\"");
	assert_has(&first, "tombstones: false");
	assert_has(&first, "tables: [public.a, public.b]");
	for (size_t i = 1; i < N_OF(texts); i++)
		assert_string_equal(translate(texts[i], NULL, NULL).definition,
				    first.definition);
}

static void test_bad_input_is_explained(void **state)
{
	static const char *const cases[][2] = {
		{"", "connector.class is missing"},
		{"{\"a\":\n hunter2}", "invalid JSON at line 2"},
		{"{\"a\": \"x\\.y\"}", "write a backslash as \\\\"},
		{"{\"a\": {\"b\": 1}}", "'a' is nested"},
		{"[\"a\", \"b\"]", "one connector at a time"},
		{"a=\\u12", "malformed \\u escape"},
		{"kind: KafkaConnector\n---\nkind: KafkaConnector", "has 2"},
		{"kind: KafkaConnector\nspec: [", "invalid YAML"},
		{CLASS "oracle.OracleConnector", "OracleConnector cannot be"},
		{CLASS "jdbc.JdbcSinkConnector", "to replace a sink"},
		{"debezium.source.connector.class=x", "Debezium Server"}};

	for (size_t i = 0; i < N_OF(cases); i++) {
		struct import_result r;
		struct err e = {0};

		assert_int_equal(run(cases[i][0], NULL, NULL, &r, &e),
				 ERR_INVALID);
		if (!strstr(e.text, cases[i][1]) || strstr(e.text, "hunter2"))
			fail_msg("%s: %s", cases[i][0], e.text);
	}
}

static void test_expressions_become_patterns(void **state)
{
	static const struct {
		const char *regex, *patterns;
		enum pattern_fit fit;
	} cases[] = {{"^shop\\.(a|b_(?:x|y))$", "shop.a shop.b_x shop.b_y",
		      PATTERN_EXACT},
		     {"shop[.]log_.*", "shop.log_*", PATTERN_EXACT},
		     {"shop.*", "shop*.*", PATTERN_EXACT},
		     {"(.*)orders", "*.*orders", PATTERN_EXACT},
		     {".*.orders", "*.*orders", PATTERN_EXACT},
		     {"orders", "", PATTERN_EXACT},
		     {"shop.t_\\d{4}", "shop.t_*", PATTERN_WIDER},
		     {"shop.orders?", "shop.order*", PATTERN_WIDER},
		     {"shop.a.b", "", PATTERN_NONE},
		     {"shop.(?!audit).*", "", PATTERN_NONE},
		     {"shop.(a", "", PATTERN_NONE},
		     {"*.a", "", PATTERN_NONE}};

	for (size_t i = 0; i < N_OF(cases); i++) {
		struct pattern_list list = {0};

		assert_int_equal(
			pattern_convert(cases[i].regex, 2, &arena, &list),
			cases[i].fit);
		assert_string_equal(pattern_list_join(&list, " ", &arena),
				    cases[i].patterns);
	}
}

static void test_tables(void **state)
{
	static const struct example examples[] = {
		{POSTGRES, "tables: [all]", ""},
		{POSTGRES
		 "schema.include.list=a,b\ntable.include.list=.*\\\\.t,c.u",
		 "tables: [a.t, b.t]", ""},
		{POSTGRES "table.exclude.list=.*\\\\.log_.*",
		 "tables: [all] except: [\"public.log_*\", \"*.log_*\"]", ""},
		{POSTGRES "table.include.list=a.t[0-9]+", "tables: [\"a.t*\"]",
		 "table.include.list:differs"},
		{POSTGRES "table.include.list=a.(?!b).*", "FILL_IN(tables)",
		 "table.include.list:missing"},
		{POSTGRES "table.exclude.list=a.(?!b).*",
		 "except: [\"FILL_IN(tables)\"]",
		 "table.exclude.list:unsupported"},
		{MYSQL "table.include.list=crm.*,erp.all",
		 "shop-crm: from: shop-crm-db to: shop-crm-kafka tables: [all] "
		 "shop-erp: from: shop-erp-db to: shop-erp-kafka tables: - "
		 "table: "
		 "all",
		 ""},
		{MYSQL, "database: \"FILL_IN(database)\"",
		 "database.include.list:missing"},
		{MONGODB
		 "mongodb.hosts=rs0/m1\ncollection.include.list=crm.item",
		 "tables: [item]", ""}};

	check_examples(examples, N_OF(examples));
}

static void test_hidden_columns_stay_hidden(void **state)
{
	static const struct example examples[] = {
		{POSTGRES "column.exclude.list=public.t.a",
		 "- table: public.t except: [a] - \"public.*\"", ""},
		{POSTGRES "column.exclude.list=.*\\\\.pin",
		 "- table: \"public.*\" except: [pin] - table: \"*.*\" except: "
		 "[pin]",
		 ""},
		{POSTGRES "column.exclude.list=.*\\\\.t\\\\.pin",
		 "- table: \"public.*\" except: [pin] - table: \"*.t\" except: "
		 "[pin]",
		 "column.exclude.list:differs"},
		{POSTGRES
		 "table.include.list=s.t\ncolumn.exclude.list=s.t.(?i:a)",
		 "except: [\"FILL_IN(columns)\"]",
		 "column.exclude.list:unsupported"},
		{POSTGRES "table.include.list=s.t,s.u\n"
			  "column.include.list=s.t.(a|b)\n"
			  "column.mask.with.3.chars=s.t.(b|c)\n"
			  "column.truncate.to.2.chars=s.t.b",
		 "tables: - table: s.t fields: - a - column: b to_shop-kafka: "
		 "\"left(v, 2)\" ",
		 "column.include.list:differs column.mask.with.3.chars:differs "
		 "column.truncate.to.2.chars:differs"},
		{POSTGRES
		 "table.include.list=s.t\ncolumn.mask.with.3.chars=.*\\\\.pin",
		 "except: [pin] names: alike",
		 "column.mask.with.3.chars:differs"},
		{POSTGRES "table.include.list=s..*,s.t.*\n"
			  "column.exclude.list=s\\\\.t[^.]*\\\\.a",
		 "- table: \"s.t*\" except: [a] - \"s.*\"", ""},
		{POSTGRES "column.mask.hash.MD5.with.salt.a'b=s.t.a",
		 "v and sha256(concat('a\\\\039b', v))",
		 "column.mask.hash.MD5.with.salt.a'b:differs"}};

	check_examples(examples, N_OF(examples));
}

static void test_values(void **state)
{
	static const struct example examples[] = {
		{POSTGRES, "delivery: quick prefix: shop schemas: true", ""},
		{MYSQL "database.include.list=crm", "schema_changes: true", ""},
		{POSTGRES "publication.autocreate.mode=disabled", "synod: 1",
		 "publication.autocreate.mode:differs"},
		{POSTGRES AVRO "value.converter.schema.registry.url=https://r\n"
			       "value.converter.auto.register.schemas=false\n"
			       "key.converter=AvroConverter\n"
			       "key.converter.auto.register.schemas=true",
		 "auto_register: false",
		 "key.converter.auto.register.schemas:unsupported"},
		{POSTGRES
		 "value.converter=io.apicurio.registry.utils.converter."
		 "AvroConverter\n" APICURIO
		 "url=https://r/apis/registry/v2\n" APICURIO
		 "as-confluent=true\n" APICURIO "headers.enabled=false",
		 "registry: https://r/apis/ccompat/v7",
		 "value.converter:differs"},
		{POSTGRES "snapshot.mode=never", "initial: load: none", ""},
		{POSTGRES
		 "snapshot.mode=custom\ndecimal.handling.mode=round\n"
		 "database.port=x\ntopic.prefx=a\nskipped.operations=d",
		 "synod: 1",
		 "snapshot.mode:unsupported decimal.handling.mode:unsupported "
		 "database.port:unsupported topic.prefx:unknown "
		 "skipped.operations:unsupported"},
		{POSTGRES "database.user=${env:USER}",
		 "user: \"FILL_IN(user)\"", "database.user:missing"},
		{POSTGRES "database.user=a: \"b\"\\n#c",
		 "user: \"a: \\\"b\\\"\\u000a#c\"", ""},
		{POSTGRES
		 "heartbeat.interval.ms=500\ntopic.heartbeat.prefix=hb\n"
		 "provide.transaction.metadata=true\ntopic.transaction=tx",
		 "transaction_topic: \"{prefix}.tx\" transaction_events: true "
		 "heartbeat: 500ms heartbeat_topic: \"hb.{prefix}\"",
		 ""},
		{POSTGRES
		 "topic.creation.default.partitions=-1\n"
		 "topic.creation.default.retention.ms=9\n"
		 "topic.creation.groups=g\ntopic.creation.g.include=a,b\n"
		 "topic.creation.g.partitions=3",
		 "topic_config: retention.ms: 9 topic_groups: - match: \"a|b\" "
		 "partitions: 3",
		 ""}};

	check_examples(examples, N_OF(examples));
}

static void test_transforms(void **state)
{
	static const struct example examples[] = {
		{POSTGRES UNWRAP "transforms.x.drop.tombstones=false\n"
				 "transforms.x.delete.handling.mode=rewrite",
		 "format: row deletes: rewrite-with-tombstone", ""},
		{POSTGRES UNWRAP "transforms.x.add.fields.prefix=\n"
				 "transforms.x.add.field=op\ntransforms.y.a=b",
		 "format: row",
		 "transforms.x.add.fields.prefix:unsupported "
		 "transforms.x.add.field:unknown"},
		{POSTGRES UNWRAP "transforms.x.predicate=p", "format: row",
		 "transforms.x.predicate:unsupported"},
		{POSTGRES SMT
		 "RegexRouter\ntransforms.x.regex=(?<n>.*)\n"
		 "transforms.x.replacement=${n}\n"
		 "transforms.x.predicate=p\ntransforms.x.negate=true\n"
		 "predicates.p.type=TopicNameMatches\n"
		 "predicates.p.pattern=(a|b)",
		 "- match: \"(?=(?:(?!(?:(?:a|b))$).*)$)(?:(?<n>.*))\" topic: "
		 "\"${n}\"",
		 ""},
		{POSTGRES SMT "io.debezium.transforms.outbox.EventRouter\n"
			      "transforms.x.route.by.field=kind",
		 "outbox: table: \".*\" route_by: kind", ""},
		{POSTGRES SMT "com.example.Mine\ntransforms.x.password=hunter2",
		 "synod: 1",
		 "transforms.x.type:unsupported "
		 "transforms.x.password:unsupported"},
		{POSTGRES SMT "RegexRouter\ntransforms.x.regex=(shop.*)\n"
			      "transforms.x.replacement=eu.$1\n"
			      "provide.transaction.metadata=true",
		 "transaction_topic: eu.shop.transaction", ""},
		{POSTGRES "transforms=x", "synod: 1",
		 "transforms:unsupported"}};

	check_examples(examples, N_OF(examples));
}

static void test_same_tables_and_fields(void **state)
{
	static const struct example examples[] = {
		{POSTGRES "table.whitelist=public.a", "tables: [all]", ""},
		{POSTGRES "table.whitelist=public.a\ndatabase.server.name=x",
		 "tables: [public.a]", "table.whitelist:differs"},
		{POSTGRES, "partitions: tables", ""},
		{POSTGRES, "logical_messages: capture", ""},
		{POSTGRES "message.prefix.exclude.list=.*",
		 "logical_messages: ignore", ""},
		{POSTGRES "message.prefix.include.list=a, b",
		 "message_include: \"a|b\"", ""},
		{POSTGRES, "unknown_types: debezium", ""},
		{POSTGRES "include.unknown.datatypes=false",
		 "unknown_types: debezium", ""},
		{POSTGRES "include.unknown.datatypes=true", "tables: [all]",
		 "include.unknown.datatypes:unsupported"},
		{POSTGRES "table.include.list=a.b", "missing_tables: wait", ""},
		{POSTGRES "publish.via.partition.root=true", "partitions: root",
		 ""},
		{POSTGRES "heartbeat.interval.ms=5\nheartbeat.action.query=a b",
		 "heartbeat_query: \"a b\" heartbeat_interval: ", ""},
		{POSTGRES SMT "ExtractField$Key\ntransforms.x.field=id",
		 "transforms: - extract: id part: key", ""},
		{POSTGRES SMT "Cast$Value\ntransforms.x.spec=A:INT8,B:String",
		 "A:int8,B:string", ""},
		{POSTGRES SMT "MaskField$Value", "synod: 1",
		 "transforms.x.type:unsupported"},
		{POSTGRES SMT "TimestampConverter$Value\n"
			      "transforms.x.target.type=Date\n"
			      "transforms.x.format=MMM",
		 "timestamp: date", "transforms.x.format:unsupported"},
		{POSTGRES UNWRAP "transforms=y,x\ntransforms.y.fields=op\n"
				 "transforms.y.type=MaskField$Value",
		 "mask: op", "transforms.x.type:differs"}};

	check_examples(examples, N_OF(examples));
}

static void test_passwords_become_secrets(void **state)
{
	static const struct example examples[] = {
		{POSTGRES SASL
		 "producer.override.sasl.mechanism=SCRAM-SHA-512\n"
		 "producer.override.sasl.jaas.config=a.B required "
		 "username = 'me' password=\"a;\\\\\"hunter2\";",
		 "tls: verify-full sasl: scram-sha-512 user: me password: "
		 "secret://shop-kafka",
		 ""},
		{POSTGRES SASL
		 "producer.override.sasl.mechanism=PLAIN\n"
		 "producer.override.sasl.jaas.config=a.B required "
		 "username=me password=\"a\"hunter2=\";",
		 "user: me", "producer.override.sasl.jaas.config:differs"},
		{POSTGRES AVRO
		 "value.converter.schema.registry.url="
		 "https://me:a@b,hunter2@r1,https://me:hunter2@r2",
		 "registry: \"https://r1,https://r2\"", ""},
		{POSTGRES AVRO
		 "value.converter.schema.registry.url=https://r1\n"
		 "value.converter.basic.auth.user.info=me:hunter2",
		 "registry_user: me registry_password: "
		 "secret://shop-registry_password",
		 ""},
		{POSTGRES SASL
		 "producer.override.sasl.mechanism=OAUTHBEARER\n"
		 "producer.override.sasl.oauthbearer.token.endpoint.url=https:/"
		 "/idp\n"
		 "producer.override.sasl.jaas.config=a.B required "
		 "clientId='me' clientSecret='hunter2' extension_pool='p1';",
		 "token_url: https://idp user: me password: "
		 "secret://shop-kafka sasl_extensions: \"pool=p1\"",
		 ""},
		{MYSQL "database.include.list=crm\n" HISTORY
		       "security.protocol=SASL_SSL\n" HISTORY
		       "sasl.mechanism=PLAIN\n" HISTORY
		       "sasl.jaas.config=a.B required username=me "
		       "password=hunter2;",
		 "tls: verify-full sasl: plain user: me", ""},
		{POSTGRES "producer.override.security.protocol=SSL\n"
			  "producer.override.ssl.keystore.type=PEM\n"
			  "producer.override.ssl.keystore.location=/me.pem\n"
			  "producer.override.ssl.key.password=hunter2",
		 "cert: /me.pem",
		 "producer.override.ssl.key.password:unsupported"},
		{POSTGRES SASL "producer.override.sasl.mechanism=AWS_MSK_IAM",
		 "sasl: aws-msk-iam access_key: secret://shop-access_key",
		 "producer.override.sasl.mechanism:differs"},
		{MONGODB "mongodb.connection.string=mongodb://me:hunter2@m1/"
			 "?tls=true&tlsCertificateKeyFilePassword=hunter2",
		 "uri: \"mongodb://me@m1/?tls=true\" password: "
		 "secret://shop-db",
		 "mongodb.connection.string:differs"}};
	const struct import_result r =
		translate(POSTGRES "database.password=${file:/etc/my db:pass}",
			  NULL, NULL);

	check_examples(examples, N_OF(examples));
	assert_not_honored(&r, "");
	assert_int_equal(r.n_secrets, 1);
	assert_string_equal(r.secrets[0].command,
			    "sed -n 's/^pass *= *//p' '/etc/my db' | "
			    "synodctl secret set shop-db");
}

static void test_the_worker_provides_defaults(void **state)
{
	const struct import_result r =
		translate(POSTGRES "value.converter=JsonConverter\n"
				   "key.converter.schemas.enable=true\n"
				   "producer.override.compression.type=lz4",
			  "bootstrap.servers=k2:9092\ngroup.id=connect\n"
			  "key.converter=JsonConverter\nkey.converter.schemas."
			  "enable=false\n"
			  "value.converter.schemas.enable=false\n"
			  "producer.compression.type=gzip\n"
			  "exactly.once.source.support=enabled\nplugins=x",
			  NULL);

	assert_has(
		&r,
		"brokers: k1:9092 tls: disable compression: lz4 delivery: "
		"transactions prefix: shop schemas: true key_schemas: false");
	assert_not_honored(&r, "bootstrap.servers:differs plugins:unknown");
}

#define OFFSETS(server, offset)                                         \
	"{\"offsets\": [{\"partition\": {\"server\": \"" server "\"}, " \
	"\"offset\": {" offset "}}]}"

static void test_offsets_give_the_position(void **state)
{
	static const char *const refused[] = {
		"{\"offsets\": []}", OFFSETS("other", "\"lsn\": 1"),
		OFFSETS("shop", "\"file\": \"a\", \"pos\": 4"),
		OFFSETS("shop", "\"lsn\": 1, \"snapshot\": \"INITIAL\"")};
	struct import_result r =
		translate(POSTGRES "plugin.name=pgoutput\nsnapshot.mode=always",
			  NULL, OFFSETS("shop", "\"lsn_commit\": 77"));
	struct err e = {0};

	assert_has(&r, "after_slot: debezium after_lsn: 77");
	assert_has(&r, "load: none");
	assert_not_honored(&r, "");
	r = translate(POSTGRES, NULL, OFFSETS("shop", "\"lsn\": 77"));
	assert_not_honored(&r, "plugin.name:unsupported");
	r = translate(MYSQL "database.include.list=crm", NULL,
		      OFFSETS("shop", "\"file\": \"b.01\", \"pos\": 4"));
	assert_has(&r, "after_file: b.01 after_pos: 4");
	for (size_t i = 0; i < N_OF(refused); i++)
		assert_int_equal(run(POSTGRES, NULL, refused[i], &r, &e),
				 ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_formats_give_one_definition),
		cmocka_unit_test(test_bad_input_is_explained),
		cmocka_unit_test(test_expressions_become_patterns),
		cmocka_unit_test(test_tables),
		cmocka_unit_test(test_hidden_columns_stay_hidden),
		cmocka_unit_test(test_values),
		cmocka_unit_test(test_transforms),
		cmocka_unit_test(test_same_tables_and_fields),
		cmocka_unit_test(test_passwords_become_secrets),
		cmocka_unit_test(test_the_worker_provides_defaults),
		cmocka_unit_test(test_offsets_give_the_position)};

	arena_init(&arena, TEXT_BYTES);
	const int rc = cmocka_run_group_tests(tests, NULL, NULL);

	arena_free(&arena);
	return rc;
}
