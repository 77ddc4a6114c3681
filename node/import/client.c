/* How the connector's producer reaches Kafka. */
#include <string.h>

#include "node/import/translation.h"

/* In order of precedence. Connect does not give the worker's own security
 * settings to producers, but they are for the same brokers. */
static const struct import_scope scopes[] = {
	{"producer.override.", false},
	{"", false},
	{"producer.", true},
	{"", true},
};
enum { SCOPES = sizeof scopes / sizeof scopes[0] };

/* Without the worker's file, only the schema history shows the login. */
static struct import_scope scope_at(const struct import_translation *t,
				    size_t i)
{
	if (t->has_worker || !scopes[i].is_worker)
		return scopes[i];
	return (struct import_scope){
		*scopes[i].prefix ? "schema.history.internal.producer."
				  : "database.history.producer.",
		false};
}

static struct import_option *find_in(struct import_translation *t, size_t i,
				     const char *name)
{
	const struct import_scope scope = scope_at(t, i);

	return import_find(t, import_format(t, "%s%s", scope.prefix, name),
			   scope.is_worker);
}

/* The setting that takes effect, or NULL. Marks those that it overrides. */
static struct import_option *setting(struct import_translation *t,
				     const char *name)
{
	struct import_option *first = NULL;

	for (size_t i = 0; i < SCOPES; i++) {
		struct import_option *o = find_in(t, i, name);

		if (first && o && o->finding.is_worker &&
		    first == import_find(t, name, false) &&
		    strcmp(first->value, o->value) != 0)
			import_mark(
				t, first, IMPORT_DIFFERS,
				"the definition has this value, but Kafka Connect uses the worker's; "
				"remove it, or write it as producer.override.%s",
				name);
		if (first)
			import_mark(t, o, IMPORT_NOT_NEEDED, "overridden by %s",
				    first->finding.option);
		else if (o && *o->value)
			first = o;
	}
	return first;
}

static void choose_brokers(struct import_translation *t)
{
	struct import_option *o = setting(t, "bootstrap.servers");

	if (!o)
		o = import_get(t, "schema.history.internal.kafka.%s",
			       "bootstrap.servers");
	if (!o)
		o = import_get(t, "database.history.kafka.bootstrap.servers");
	if (!o) {
		import_put(t, NULL, t->kafka, "brokers", "FILL_IN(k1:9092)");
		import_note(t, "bootstrap.servers", IMPORT_MISSING,
			    "the brokers are a setting of the worker; "
			    "pass --worker FILE or --brokers HOST:PORT");
		return;
	}
	const struct pattern_list list = import_split(t, o->value, ",");

	/* Java ignores a protocol before an address. */
	for (size_t i = 0; i < list.n; i++)
		if (strstr(list.items[i], "://"))
			list.items[i] = strstr(list.items[i], "://") + 3;
	import_put(t, o, t->kafka, "brokers",
		   pattern_list_join(&list, ",", t->arena));
}

/* -- JAAS ------------------------------------------------------------------ */

static const struct {
	const char *name, *key;
	bool is_secret;
} jaas_options[] = {
	{"username", "user", false},
	{"password", "password", true},
	{"clientId", "user", false},
	{"clientSecret", "password", true},
	{"scope", "token_scope", false},
	{"oauth.client.id", "user", false},
	{"oauth.client.secret", "password", true},
	{"oauth.token.endpoint.uri", "token_url", false},
	{"oauth.scope", "token_scope", false},
	{"oauth.access.token", "token", true},
	{"awsRegion", "region", false},
};

/* Reads a word or a quoted string, and the blanks after it. */
static const char *next_token(struct import_translation *t, const char **text)
{
	const char *at = *text;
	const int quote = *at == '"' || *at == '\'' ? *at++ : 0;
	size_t len = 0;

	while (at[len] &&
	       (quote ? at[len] != quote : !strchr("=; \t\r\n", at[len])))
		len += at[len] == '\\' && at[len + 1] ? 2 : 1;
	char *token = arena_zero(t->arena, len + 1, 1), *out = token;

	for (size_t i = 0; i < len; i++)
		*out++ = at[i += at[i] == '\\' && i + 1 < len];
	at += len + (quote && at[len]);
	*text = at + strspn(at, " \t\r\n");
	return token;
}

static void put_jaas_option(struct import_translation *t,
			    struct import_option *o, const char *name,
			    const char *value)
{
	static const char extension[] = "extension_";

	if (strncmp(name, extension, strlen(extension)) == 0) {
		const char *old = import_text(t->kafka, "sasl_extensions");

		import_put(t, NULL, t->kafka, "sasl_extensions",
			   import_format(t, "%s%s%s=%s", old, *old ? "," : "",
					 name + strlen(extension), value));
		return;
	}
	for (size_t i = 0; i < sizeof jaas_options / sizeof *jaas_options;
	     i++) {
		if (strcmp(name, jaas_options[i].name) != 0)
			continue;
		if (jaas_options[i].is_secret)
			import_put_part_secret(t, o, value,
					       jaas_options[i].key);
		else
			import_put_part(t, o, t->kafka, jaas_options[i].key,
					value);
		return;
	}
	/* After a stray quote, the name could be a part of the password. */
	import_mark(
		t, o, IMPORT_DIFFERS,
		"only its user, password, OAuth client, scope, token endpoint, "
		"extensions and AWS region were translated");
}

static void read_jaas(struct import_translation *t, struct import_option *o)
{
	const char *at = o->value;

	o->is_secret = true;
	if (strncmp(at, "${", 2) == 0) {
		import_mark(t, o, IMPORT_MISSING,
			    "its value comes from a config provider; "
			    "fill in `user` on the Kafka connection");
		import_put(t, NULL, t->kafka, "user", "FILL_IN(user)");
		import_put_part_secret(t, o, "", "password");
		return;
	}
	import_mark(t, o, IMPORT_TRANSLATED, "the Kafka login");
	while (*at && *at != ';') {
		const char *name = next_token(t, &at);

		if (*at != '=')
			continue;
		at += 1 + strspn(at + 1, " \t\r\n");
		put_jaas_option(t, o, name, next_token(t, &at));
	}
}

/* -- security -------------------------------------------------------------- */

static const struct import_rule sasl_rules[] = {
	{MAP("sasl.mechanism", "sasl",
	     "plain scram-sha-256 scram-sha-512 oauthbearer aws_msk_iam=aws-msk-iam"),
	 .text = "give Synod a listener with one of these"},
	{COPY("sasl.oauthbearer.token.endpoint.url", "token_url")},
	{COPY("sasl.oauthbearer.client.credentials.client.id", "user")},
	{SECRET("sasl.oauthbearer.client.credentials.client.secret",
		"password")},
	{COPY("sasl.oauthbearer.scope", "token_scope")},
	{0},
};

static void log_in(struct import_translation *t)
{
	struct import_option *jaas = setting(t, "sasl.jaas.config");

	for (const struct import_rule *r = sasl_rules; r->names; r++)
		(void)setting(t, r->names);
	for (size_t i = 0; i < SCOPES; i++)
		import_apply(t, sasl_rules, scope_at(t, i), t->kafka);
	if (!setting(t, "sasl.mechanism"))
		import_note(
			t, "sasl.mechanism", IMPORT_UNSUPPORTED,
			"its default is GSSAPI, but Synod does not support Kerberos; "
			"pass --set sasl.mechanism=NAME");
	if (jaas)
		read_jaas(t, jaas);
	if (strcmp(import_text(t->kafka, "sasl"), "aws-msk-iam") == 0) {
		struct import_option *o = setting(t, "sasl.mechanism");

		import_put_part_secret(t, o, "", "access_key");
		import_put_part_secret(t, o, "", "secret_key");
		import_mark(t, o, IMPORT_DIFFERS,
			    "Synod has no default credential chain; "
			    "set the access key, or replace it with aws_role");
	} else if (!jaas && !json_object_get(t->kafka, "user")) {
		import_require(t, t->kafka, "user", "sasl.jaas.config");
	}
}

static void use_store(struct import_translation *t, const char *store,
		      const char *key)
{
	struct import_option *file =
		setting(t, import_format(t, "ssl.%s.location", store));
	struct import_option *type =
		setting(t, import_format(t, "ssl.%s.type", store));

	if (file && import_is(type, "PEM"))
		import_put(t, file, t->kafka, key, file->value);
	else
		import_mark(
			t, file, IMPORT_UNSUPPORTED,
			"Synod cannot read Java key stores; "
			"convert it to a PEM file and set `%s` on the Kafka connection",
			key);
	import_mark(t, type, IMPORT_NOT_NEEDED, "Synod reads PEM files");
}

static void secure(struct import_translation *t)
{
	struct import_option *o = setting(t, "security.protocol");
	const bool has_tls = import_is(o, "SSL") || import_is(o, "SASL_SSL");
	const bool has_sasl =
		import_is(o, "SASL_PLAINTEXT") || import_is(o, "SASL_SSL");

	if (o && !has_tls && !has_sasl && !import_is(o, "PLAINTEXT")) {
		import_mark(
			t, o, IMPORT_UNSUPPORTED,
			"the value must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
		import_put(t, NULL, t->kafka, "tls", "FILL_IN(verify-full)");
		return;
	}
	import_put(t, o, t->kafka, "tls", has_tls ? "verify-full" : "disable");
	if (!o && !t->has_worker)
		import_note(t, "security.protocol", IMPORT_DEFAULT,
			    "tls: disable, because PLAINTEXT is assumed; "
			    "pass --worker FILE if the worker sets it");
	if (has_sasl)
		log_in(t);
	if (!has_tls)
		return;
	use_store(t, "truststore", "ca");
	use_store(t, "keystore", "cert");
	if (json_object_get(t->kafka, "cert"))
		import_mark(
			t, setting(t, "ssl.key.password"), IMPORT_UNSUPPORTED,
			"Synod cannot read an encrypted private key; "
			"decrypt it in the file of `cert` with openssl pkey");
	for (size_t i = 0; i < SCOPES; i++) {
		o = find_in(t, i, "ssl.endpoint.identification.algorithm");
		if (import_is(o, ""))
			import_mark(
				t, o, IMPORT_DIFFERS,
				"tls: verify-full checks the brokers' host names; "
				"`require` checks nothing");
	}
}

static const struct import_rule producer_rules[] = {
	{MAP("compression.type", "compression", "none gzip snappy lz4 zstd")},
	{IGNORE("acks enable.idempotence max.in.flight.*",
		"Synod always waits for all in-sync replicas and keeps the order")},
	{IGNORE("max.request.size",
		"the topic's max.message.bytes is the only limit")},
	{IGNORE("batch.size linger.ms buffer.memory retries retry.* "
		"reconnect.* "
		"*.timeout.ms *.timeout.max.ms max.block.ms metadata.* "
		"connections.* *.buffer.bytes client.* compression.*.level "
		"metric* transactional.id",
		"Synod configures its producer itself")},
	{REJECT("partitioner.* interceptor.classes",
		"Synod does not run Java classes; "
		"it partitions by key as the default partitioner does")},
	{REJECT("ssl.truststore.certificates ssl.keystore.key "
		"ssl.keystore.certificate.chain",
		"save it as a PEM file and set `ca` or `cert` on the Kafka connection")},
	{IGNORE("ssl.* sasl.*",
		"the security protocol does not use it, or it only concerns Java's implementation")},
	{0},
};

void import_client(struct import_translation *t)
{
	struct import_option *once = import_get(t, "exactly.once.support");
	struct import_option *worker =
		import_find(t, "exactly.once.source.support", true);
	const bool is_once =
		import_is(once, "required") || import_is(worker, "enabled");
	const char *delivery = is_once ? "transactions" : "quick";

	choose_brokers(t);
	secure(t);
	(void)setting(t, "compression.type");
	import_apply(t, producer_rules, scopes[0], t->kafka);
	import_apply(t, producer_rules, scopes[2], t->kafka);
	import_put(t, once, t->kafka, "delivery", delivery);
	import_put(t, worker, t->kafka, "delivery", delivery);
	if (!once && !worker)
		import_note(
			t, "exactly.once.support", IMPORT_DEFAULT,
			"delivery: quick, which is at least once like Debezium; "
			"`transactions` is exactly once");
	import_mark_rest(t, "consumer.override.", false, IMPORT_NOT_NEEDED,
			 "Synod has one login for the brokers");
	import_mark_rest(t, "admin.override.", false, IMPORT_NOT_NEEDED,
			 "Synod has one login for the brokers");
	import_mark_rest(
		t, "producer.override.", false, IMPORT_UNSUPPORTED,
		"Synod has no such producer setting; "
		"`synodctl explain connections.kafka` lists its options");
	import_mark_rest(
		t, "producer.", false, IMPORT_NOT_NEEDED,
		"Kafka Connect ignores it, "
		"because a connector's settings start with producer.override");
}
