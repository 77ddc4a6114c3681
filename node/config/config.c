#include "node/config/config.h"

#include "node/config/secret_stores.h"
#include "proto/limits.h"

static const char *const levels[] = {"debug", "info", "warn", "error", NULL};
static const char *const formats[] = {"logfmt", "json", NULL};
static const char *const needs[] = {"optional", "required", "auto", NULL};
static const char *const durabilities[] = {"fsync", NULL};

#define PORT_MAX 65534 /* bulk takes the next one */
#define MIB ((int64_t)1 << 20)
#define TIB ((int64_t)1 << 40)

static const struct config_field member_fields[] = {
	{.name = "",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address at which the other nodes reach this member.",
	 .offset = offsetof(struct node_member, address),
	 .min = 1,
	 .max = PORT_MAX},
	{0},
};

static const struct config_field label_fields[] = {
	{.name = "",
	 .kind = FIELD_NAME,
	 .doc = "The value of the label.",
	 .offset = offsetof(struct node_label, value)},
	{0},
};

static const struct config_field group_fields[] = {
	{.name = "viewer",
	 .kind = FIELD_TEXT,
	 .doc = "The group whose members may view status but not row values. "
		"Default: none.",
	 .offset = offsetof(struct node_groups, viewer)},
	{.name = "operator",
	 .kind = FIELD_TEXT,
	 .doc = "The group whose members may also operate syncs, resolve conflicts and handle dead letters. "
		"Default: none.",
	 .offset = offsetof(struct node_groups, operator)},
	{.name = "admin",
	 .kind = FIELD_TEXT,
	 .doc = "The group whose members may run every command. Default: none.",
	 .offset = offsetof(struct node_groups, admin)},
	{0},
};

static const struct config_field admin_fields[] = {
	{.name = "socket",
	 .kind = FIELD_FILE,
	 .doc = "The path of the admin socket, the Unix socket for synodctl on this host. "
		"Default: admin.sock in the data directory.",
	 .offset = offsetof(struct node_admin, socket)},
	{.name = "listen",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address of the admin endpoint, for synodctl on other hosts. "
		"Default: disabled.",
	 .offset = offsetof(struct node_admin, listen)},
	{.name = "roles",
	 .kind = FIELD_WORD,
	 .doc = "Whether a caller without a role may run every command (`optional`) or none (`required`). "
		"With `auto`, users need a role, but node certificates and plain TCP need none. "
		"An upgraded cluster may keep its earlier behavior (docs/operations/upgrade.md). Reloadable.",
	 .preset = "auto",
	 .words = needs,
	 .offset = offsetof(struct node_admin, roles)},
	{.name = "groups",
	 .kind = FIELD_BLOCK,
	 .doc = "Maps operating system groups to roles on the admin socket. "
		"Reloadable.",
	 .offset = offsetof(struct node_admin, groups),
	 .fields = group_fields},
	{0},
};

static const struct config_field http_fields[] = {
	{.name = "listen",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address that serves metrics and health checks, without authentication. "
		"Default: disabled.",
	 .offset = offsetof(struct node_http, listen),
	 .min = 1,
	 .max = PORT_MAX},
	{.name = "tls",
	 .kind = FIELD_BOOL,
	 .doc = "Whether to use HTTPS. "
		"An address other than loopback requires this or `insecure`. "
		"Default: `false`.",
	 .offset = offsetof(struct node_http, is_tls)},
	{.name = "cert",
	 .kind = FIELD_FILE,
	 .doc = "The HTTPS certificate with its chain, in PEM format. "
		"Reloadable. Default: `tls.cert`.",
	 .offset = offsetof(struct node_http, cert)},
	{.name = "key",
	 .kind = FIELD_FILE,
	 .doc = "The private key of `cert`, in PEM format, without a passphrase. "
		"Default: `tls.key`.",
	 .offset = offsetof(struct node_http, key)},
	{0},
};

static const struct config_field page_fields[] = {
	{.name = "listen",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address of the console and the HTTP API. "
		"Port 0 picks a free port, which `synodctl console token` shows. "
		"Default: disabled.",
	 .offset = offsetof(struct node_http, listen),
	 .min = 0,
	 .max = UINT16_MAX},
	{.name = "tls",
	 .kind = FIELD_BOOL,
	 .doc = "Whether to use HTTPS. "
		"An address other than loopback requires this or `proxied`. "
		"Default: `false`.",
	 .offset = offsetof(struct node_http, is_tls)},
	{.name = "proxied",
	 .kind = FIELD_BOOL,
	 .doc = "Whether a reverse proxy or an ingress terminates TLS. "
		"Allows plain HTTP on any address, and always requires a token. "
		"Default: `false`.",
	 .offset = offsetof(struct node_http, is_proxied)},
	{.name = "cert",
	 .kind = FIELD_FILE,
	 .doc = "A certificate that browsers trust, with its chain, in PEM format. "
		"Reloadable. Default: `tls.cert`.",
	 .offset = offsetof(struct node_http, cert)},
	{.name = "key",
	 .kind = FIELD_FILE,
	 .doc = "The private key of `cert`, in PEM format, without a passphrase. "
		"Default: `tls.key`.",
	 .offset = offsetof(struct node_http, key)},
	{0},
};

static const struct config_field hooks_fields[] = {
	{.name = "listen",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address that receives webhooks. "
		"An address other than loopback requires `cert` or `proxied`. "
		"Default: disabled.",
	 .offset = offsetof(struct node_hooks, listen),
	 .min = 1,
	 .max = PORT_MAX},
	{.name = "cert",
	 .kind = FIELD_FILE,
	 .doc = "A certificate that the senders trust, with its chain, in PEM format. "
		"Reloadable. Default: none (plain HTTP).",
	 .offset = offsetof(struct node_hooks, cert)},
	{.name = "key",
	 .kind = FIELD_FILE,
	 .doc = "The private key of `cert`, in PEM format, without a passphrase. "
		"Required with `cert`.",
	 .offset = offsetof(struct node_hooks, key)},
	{.name = "proxied",
	 .kind = FIELD_BOOL,
	 .doc = "Set to `true` behind a reverse proxy. "
		"It allows plain HTTP on any address and lifts the limit on connections per client address. "
		"Default: `false`.",
	 .offset = offsetof(struct node_hooks, is_proxied)},
	{0},
};

static const struct config_field place_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "HOST, HOST:PORT or ADDRESS/BITS."},
	{0},
};

static const struct config_field no_proxy_fields[] = {
	{.name = "",
	 .kind = FIELD_TEXT,
	 .doc = "HOST, HOST:PORT, .DOMAIN or ADDRESS/BITS."},
	{0},
};

static const struct config_field outbound_fields[] = {
	{.name = "allow",
	 .kind = FIELD_LIST,
	 .doc = "Destinations that may be reached over plain http://, "
		"or although they are loopback, link-local or cloud metadata addresses. "
		"Each entry is HOST, HOST:PORT or ADDRESS/BITS. "
		"Default: none.",
	 .offset = offsetof(struct node_outbound, allow),
	 .fields = place_fields,
	 .item_bytes = sizeof(const char *),
	 .n_offset = offsetof(struct node_outbound, n_allow)},
	{.name = "proxy",
	 .kind = FIELD_TEXT,
	 .doc = "The proxy for the HTTP requests of connectors, webhooks, Vault and single sign-on, "
		"as `http[s]://[USER:PASSWORD@]HOST:PORT`. "
		"Default: none.",
	 .offset = offsetof(struct node_outbound, proxy)},
	{.name = "no_proxy",
	 .kind = FIELD_LIST,
	 .doc = "Destinations that bypass `proxy`. "
		"Each entry is HOST, HOST:PORT, .DOMAIN or ADDRESS/BITS. "
		"Default: `localhost` and loopback addresses.",
	 .offset = offsetof(struct node_outbound, no_proxy),
	 .fields = no_proxy_fields,
	 .item_bytes = sizeof(const char *),
	 .n_offset = offsetof(struct node_outbound, n_no_proxy)},
	{0},
};

static const struct config_field tls_fields[] = {
	{.name = "ca",
	 .kind = FIELD_FILE,
	 .doc = "The certificates of the certificate authority (CA) that signed the node certificates, "
		"in PEM format.",
	 .is_required = true,
	 .offset = offsetof(struct node_tls, ca)},
	{.name = "cert",
	 .kind = FIELD_FILE,
	 .doc = "The certificate of this node, in PEM format.",
	 .is_required = true,
	 .offset = offsetof(struct node_tls, cert)},
	{.name = "key",
	 .kind = FIELD_FILE,
	 .doc = "The private key of this node's certificate, in PEM format.",
	 .is_required = true,
	 .offset = offsetof(struct node_tls, key)},
	{0},
};

static const struct config_field encryption_fields[] = {
	{.name = "key",
	 .kind = FIELD_FILE,
	 .doc = "The key ring file, with one key per line. "
		"The first key encrypts new data. Reloadable.",
	 .offset = offsetof(struct node_encryption, source.file)},
	{.name = "credential",
	 .kind = FIELD_TEXT,
	 .doc = "The name of a systemd credential that contains the key ring.",
	 .offset = offsetof(struct node_encryption, source.credential)},
	{.name = "command",
	 .kind = FIELD_TEXT,
	 .doc = "A shell command that prints the key ring.",
	 .offset = offsetof(struct node_encryption, source.command)},
	{.name = "decrypt",
	 .kind = FIELD_BOOL,
	 .doc = "Set to `true` to turn encryption off: the next start rewrites the data unencrypted. "
		"Default: `false`.",
	 .offset = offsetof(struct node_encryption, is_decrypting)},
	{0},
};

static const struct config_field limit_fields[] = {
	{.name = "log",
	 .kind = FIELD_SIZE,
	 .doc = "The disk quota of the change log. "
		"New changes are refused shortly before it is reached.",
	 .preset = "64GiB",
	 .offset = offsetof(struct node_limits, log_bytes),
	 .min = 16 * MIB,
	 .max = 16 * TIB},
	{.name = "state",
	 .kind = FIELD_SIZE,
	 .doc = "The disk quota of the replicated state.",
	 .preset = "16GiB",
	 .offset = offsetof(struct node_limits, state_bytes),
	 .min = 16 * MIB,
	 .max = 16 * TIB},
	{0},
};

static const struct config_field raft_fields[] = {
	{.name = "election",
	 .kind = FIELD_DURATION,
	 .doc = "The minimum election timeout. "
		"A silent leader is replaced after about 1.5 times this long, "
		"or later on a busy machine. "
		"The tasks of a silent node move after about 2.5 times this long minus 200 ms, "
		"but at least 0.8 s and at most 2 s: "
		"0.8 s at `400ms`, 1.3 s at `600ms` and 2 s from `900ms`. "
		"A busy machine lengthens that, also to at most 2 s. "
		"If the silent node was the leader, its tasks also wait for the election.",
	 .preset = "400ms",
	 .offset = offsetof(struct node_raft, election_ms),
	 .min = LIMIT_ELECTION_MS_MIN,
	 .max = LIMIT_ELECTION_MS_MAX},
	{.name = "heartbeat",
	 .kind = FIELD_DURATION,
	 .doc = "The interval between heartbeats of an idle leader. "
		"It must be at most a third of `election`.",
	 .preset = "60ms",
	 .offset = offsetof(struct node_raft, heartbeat_ms),
	 .min = 10,
	 .max = LIMIT_ELECTION_MS_MAX / 3},
	{0},
};

static const struct config_field node_fields[] = {
	{.name = "synod",
	 .kind = FIELD_INTEGER,
	 .doc = "The version of the file format. It must be 1.",
	 .is_required = true,
	 .offset = offsetof(struct node_config, format),
	 .min = 1,
	 .max = 1},
	{.name = "name",
	 .kind = FIELD_NAME,
	 .doc = "The name of this node. "
		"It must be listed in `members`, unless `advertise` is set. "
		"Default: the first label of the host name.",
	 .offset = offsetof(struct node_config, name)},
	{.name = "cluster",
	 .kind = FIELD_NAME,
	 .doc = "The name of the cluster. It must be the same on every node.",
	 .is_required = true,
	 .offset = offsetof(struct node_config, cluster)},
	{.name = "data",
	 .kind = FIELD_FILE,
	 .doc = "The data directory of this node. No other process may use it.",
	 .is_required = true,
	 .offset = offsetof(struct node_config, data)},
	{.name = "members",
	 .kind = FIELD_NAMES,
	 .doc = "The address of each member, keyed by node name. "
		"Founding members must have identical lists; "
		"later the list only locates the other nodes. "
		"A node uses its port for Raft and the next port for bulk data.",
	 .is_required = true,
	 .offset = offsetof(struct node_config, members),
	 .min = 1,
	 .max = LIMIT_NODES,
	 .fields = member_fields,
	 .item_bytes = sizeof(struct node_member),
	 .n_offset = offsetof(struct node_config, n_members)},
	{.name = "join",
	 .kind = FIELD_BOOL,
	 .doc = "With `true`, this node never creates a new cluster: "
		"if its data directory is empty, it waits to join an existing one.",
	 .preset = "false",
	 .offset = offsetof(struct node_config, must_join)},
	{.name = "listen",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address on which this node listens for the other nodes. "
		"Default: `advertise`, or its own address in `members`.",
	 .offset = offsetof(struct node_config, listen),
	 .min = 1,
	 .max = PORT_MAX},
	{.name = "advertise",
	 .kind = FIELD_ADDRESS,
	 .doc = "The address at which the other nodes reach this node. "
		"A node that sets it and is not in `members` waits to be added to the cluster, "
		"as with `join`. "
		"Default: its own address in `members`.",
	 .offset = offsetof(struct node_config, advertise),
	 .min = 1,
	 .max = PORT_MAX},
	{.name = "labels",
	 .kind = FIELD_NAMES,
	 .doc = "Labels of this node, such as `{zone: eu-west-1a}`. "
		"Voters and tasks are spread over the values of `zone`; "
		"other labels are only displayed. Reloadable.",
	 .offset = offsetof(struct node_config, labels),
	 .max = NODE_LABELS_MAX,
	 .fields = label_fields,
	 .item_bytes = sizeof(struct node_label),
	 .n_offset = offsetof(struct node_config, n_labels)},
	{.name = "admin",
	 .kind = FIELD_BLOCK,
	 .doc = "How synodctl connects to this node.",
	 .offset = offsetof(struct node_config, admin),
	 .fields = admin_fields},
	{.name = "http",
	 .kind = FIELD_BLOCK,
	 .doc = "The HTTP endpoint for monitoring: /metrics, /livez, /readyz, "
		"/leader and /syncz/NAME.",
	 .offset = offsetof(struct node_config, http),
	 .fields = http_fields},
	{.name = "page",
	 .kind = FIELD_BLOCK,
	 .doc = "The console. `synodctl console token` prints a login link.",
	 .offset = offsetof(struct node_config, page),
	 .fields = page_fields},
	{.name = "oidc",
	 .kind = FIELD_BLOCK,
	 .doc = "Single sign-on with OpenID Connect, for the console and the HTTP API. "
		"Use the same settings on every node. Default: disabled.",
	 .offset = offsetof(struct node_config, oidc),
	 .fields = node_oidc_fields},
	{.name = "hooks",
	 .kind = FIELD_BLOCK,
	 .doc = "The listener for webhooks from HTTP APIs: POST /hook/CONNECTION/TABLE.",
	 .offset = offsetof(struct node_config, hooks),
	 .fields = hooks_fields},
	{.name = "outbound",
	 .kind = FIELD_BLOCK,
	 .doc = "The allowed destinations and the proxy of this node's HTTP requests.",
	 .offset = offsetof(struct node_config, outbound),
	 .fields = outbound_fields},
	{.name = "secrets",
	 .kind = FIELD_FILE,
	 .doc = "The directory in which `secret://NAME` is looked up as the file NAME. "
		"Default: `secrets` next to the node file, then `secrets` in the data directory.",
	 .offset = offsetof(struct node_config, secrets)},
	{.name = "vault",
	 .kind = FIELD_BLOCK,
	 .doc = "Reads `secret://NAME` from HashiCorp Vault or OpenBao, "
		"unless a secret file or `synodctl secret set` provides it. "
		"Reloadable. Default: disabled.",
	 .offset = offsetof(struct node_config, vault),
	 .fields = node_vault_fields},
	{.name = "secret_command",
	 .kind = FIELD_BLOCK,
	 .doc = "Runs a program that prints the value of `secret://NAME`, if nothing else provides it. "
		"Reloadable. Default: disabled.",
	 .offset = offsetof(struct node_config, secret_command),
	 .fields = node_secret_command_fields},
	{.name = "tls",
	 .kind = FIELD_BLOCK,
	 .doc = "Mutual TLS between nodes and on the admin endpoint. "
		"Without it, only loopback addresses are allowed, unless `insecure` is `true`. "
		"The certificates are reloadable.",
	 .offset = offsetof(struct node_config, tls),
	 .fields = tls_fields},
	{.name = "encryption",
	 .kind = FIELD_BLOCK,
	 .doc = "Encryption at rest for the change log, the state, state snapshots and backups. "
		"Set exactly one of `key`, `credential` and `command`, with the same keys on every node. "
		"Default: no encryption.",
	 .offset = offsetof(struct node_config, encryption),
	 .fields = encryption_fields},
	{.name = "insecure",
	 .kind = FIELD_BOOL,
	 .doc = "Allows unencrypted, unauthenticated TCP on addresses other than loopback. "
		"Anyone on the network path can then read and modify all traffic.",
	 .preset = "false",
	 .offset = offsetof(struct node_config, is_insecure)},
	{.name = "log_level",
	 .kind = FIELD_WORD,
	 .doc = "The lowest severity that is logged. Reloadable.",
	 .preset = "info",
	 .offset = offsetof(struct node_config, log_level),
	 .words = levels},
	{.name = "log_format",
	 .kind = FIELD_WORD,
	 .doc = "The format of log lines: key=value pairs (`logfmt`) or one JSON object per line (`json`). "
		"Reloadable.",
	 .preset = "logfmt",
	 .offset = offsetof(struct node_config, log_format),
	 .words = formats},
	{.name = "limits",
	 .kind = FIELD_BLOCK,
	 .doc = "Disk quotas. Space is allocated as it is needed. "
		"A quota set with `synodctl limit set` takes precedence. "
		"Reloadable.",
	 .offset = offsetof(struct node_config, limits),
	 .fields = limit_fields},
	{.name = "raft",
	 .kind = FIELD_BLOCK,
	 .doc = "Raft timing. Use the same values on every node.",
	 .offset = offsetof(struct node_config, raft),
	 .fields = raft_fields},
	{.name = "durability",
	 .kind = FIELD_WORD,
	 .doc = "When a change is acknowledged. The only value is `fsync`: "
		"after a quorum of nodes has flushed it to disk.",
	 .preset = "fsync",
	 .offset = offsetof(struct node_config, durability),
	 .words = durabilities},
	{0},
};

const struct config_field *node_config_fields(void)
{
	return node_fields;
}
