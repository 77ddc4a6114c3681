/* The connector for MongoDB replica sets: its options and its functions. */
#include "connectors/interface/connector.h"
#include "connectors/mongodb/apply.h"
#include "connectors/mongodb/capture.h"
#include "connectors/mongodb/check.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/reader.h"
#include "connectors/mongodb/sample.h"
#include "connectors/mongodb/schema.h"

/* The cluster feature version that knows this connector. */
enum { MONGODB_LEVEL = 4 };

static const char *const tls_words[] = {"disable", "require", "verify-full",
					NULL};
static const char *const capture_words[] = {
	"change_streams", "change_streams_update_full",
	"change_streams_with_pre_image",
	"change_streams_update_full_with_pre_image", NULL};

static const struct connector_option options[] = {
	{.name = "host",
	 .doc = "Comma-separated members of the replica set, as in db1:27017,db2:27017. "
		"Set either this or uri.",
	 .is_address = true},
	{.name = "uri",
	 .doc = "Connection string (mongodb:// or mongodb+srv://), without a password. "
		"The other options override it.",
	 .is_address = true},
	{.name = "replica_set",
	 .doc = "Name of the replica set. "
		"If it is set, members of any other set are rejected."},
	{.name = "database",
	 .doc = "Database whose collections are the tables.",
	 .is_required = true,
	 .is_address = true,
	 .level = MONGODB_LEVEL},
	{.name = "user", .doc = "User name."},
	{.name = "password",
	 .doc = "Password of the user, as secret://NAME.",
	 .is_secret = true},
	{.name = "auth_source",
	 .doc = "Database in which the user is defined. "
		"The default is that of the uri, or admin."},
	{.name = "tls",
	 .doc = "TLS mode. "
		"Only verify-full checks the server's certificate and host name. "
		"The default is verify-full if ca or cert is set, "
		"and otherwise what the uri says, or disable.",
	 .words = tls_words},
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the servers' certificates. "
		"The default is the host's trust store.",
	 .is_path = true},
	{.name = "cert",
	 .doc = "File with a client certificate and its private key, for mutual TLS.",
	 .is_path = true},
	{.name = "capture_mode",
	 .doc = "Source only: what change events contain, like Debezium's capture.mode. "
		"update_full adds the document to an update, "
		"and with_pre_image adds the previous document to an update or delete.",
	 .preset = "change_streams_update_full",
	 .words = capture_words},
	{.name = "after_token",
	 .doc = "Source only: the resume token after which the first capture starts, "
		"such as the resume_token in Debezium's offsets."},
	{.name = NULL},
};

struct option_source mongodb_options(const struct connector_target *t)
{
	return (struct option_source){t, options};
}

const struct connector connector_mongodb = {
	.type = "mongodb",
	.options = options,
	.test = mongodb_test,
	.round_trip = mongodb_round_trip,
	.account = mongodb_account,
	.describe = mongodb_describe,
	.describe_all = mongodb_describe_all,
	.tables = mongodb_tables,
	.discover = mongodb_discover,
	.refuses = mongodb_refuses,
	.check = mongodb_check,
	.forget = mongodb_forget,
	.identify = mongodb_identify,
	.capture = {.forwards_echoes = true,
		    .open = mongodb_capture_open,
		    .start = mongodb_capture_start,
		    .poll = mongodb_capture_poll,
		    .confirm = mongodb_capture_confirm,
		    .catch_up = mongodb_capture_catch_up,
		    .leave_gap = mongodb_capture_leave_gap,
		    .take_over = mongodb_capture_take_over,
		    .healing = mongodb_capture_healing,
		    .probe = mongodb_capture_probe,
		    .has_loaded = mongodb_position_has_loaded,
		    .owes = mongodb_position_owes,
		    .figures = mongodb_capture_figures,
		    .interrupt = mongodb_capture_interrupt,
		    .close = mongodb_capture_close},
	.apply = MONGODB_APPLY,
	.read = MONGODB_READ,
	.types = mongodb_types,
	.n_types = MONGODB_N_TYPES,
	.traits = {.has_documents = true,
		   .tells_inserts = true,
		   .has_transactions = true,
		   .stores_checkpoint = true},
};
