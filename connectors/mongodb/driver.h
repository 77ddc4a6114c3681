/* The functions of libmongoc, which is loaded at first use. It brings in the
 * system's libstdc++, which would keep a DuckDB library that needs a newer one
 * from loading. libbson is linked as usual. Any thread. */
#ifndef CONNECTORS_MONGODB_DRIVER_H
#define CONNECTORS_MONGODB_DRIVER_H

#include "base/err.h"

#include <mongoc/mongoc.h>

/* clang-format off */
#define LIBMONGOC_FUNCTIONS(X) \
	X(client_command_with_opts) \
	X(client_destroy) \
	X(client_get_uri) \
	X(client_new_from_uri_with_error) \
	X(client_select_server) \
	X(client_session_abort_transaction) \
	X(client_session_append) \
	X(client_session_commit_transaction) \
	X(client_session_destroy) \
	X(client_session_get_lsid) \
	X(client_session_in_transaction) \
	X(client_session_start_transaction) \
	X(client_set_error_api) \
	X(client_set_stream_initiator) \
	X(client_start_session) \
	X(init) \
	X(log_set_handler) \
	X(read_concern_destroy) \
	X(read_concern_new) \
	X(read_concern_set_level) \
	X(read_prefs_destroy) \
	X(read_prefs_new) \
	X(server_description_destroy) \
	X(server_description_host) \
	X(server_description_id) \
	X(session_opts_destroy) \
	X(session_opts_new) \
	X(session_opts_set_causal_consistency) \
	X(stream_tls_new_with_hostname) \
	X(transaction_opts_destroy) \
	X(transaction_opts_new) \
	X(transaction_opts_set_read_concern) \
	X(transaction_opts_set_write_concern) \
	X(uri_copy) \
	X(uri_destroy) \
	X(uri_get_appname) \
	X(uri_get_auth_mechanism) \
	X(uri_get_auth_source) \
	X(uri_get_option_as_bool) \
	X(uri_get_option_as_utf8) \
	X(uri_get_password) \
	X(uri_get_tls) \
	X(uri_get_username) \
	X(uri_has_option) \
	X(uri_new_with_error) \
	X(uri_set_appname) \
	X(uri_set_auth_source) \
	X(uri_set_option_as_bool) \
	X(uri_set_option_as_int32) \
	X(uri_set_option_as_utf8) \
	X(uri_set_password) \
	X(uri_set_read_prefs_t) \
	X(uri_set_username) \
	X(write_concern_destroy) \
	X(write_concern_new) \
	X(write_concern_set_journal) \
	X(write_concern_set_w) \
	X(write_concern_set_wtimeout_int64)
/* clang-format on */

/* NOLINTNEXTLINE(bugprone-macro-parentheses) */
#define LIBMONGOC_POINTER(name) __typeof__(mongoc_##name) *name;

/* Valid once mongodb_driver_load has succeeded. */
extern struct libmongoc {
	LIBMONGOC_FUNCTIONS(LIBMONGOC_POINTER)
} libmongoc;

/* Loads and initializes the library, unless that was done. ERR_INVALID. */
int mongodb_driver_load(struct err *e);

#endif
