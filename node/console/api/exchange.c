#include "node/console/api/exchange.h"

#include <stdlib.h>
#include <string.h>

#include "node/console/api/download.h"
#include "node/console/api/problem.h"

enum {
	CHUNK_BYTES = 64 << 10,
	STALL_S = 60, /* a client that reads nothing for so long is dropped */
	DISPOSITION_MAX = 96,
};

struct exchange {
	struct exchange_spec spec;
	struct operation op;
	struct download *download;
	bool is_in_lane;
};

static const char *header_of(const struct exchange *x, const char *name)
{
	return MHD_lookup_connection_value(x->spec.connection, MHD_HEADER_KIND,
					   name);
}

/* Takes the body. */
static struct reply reply_of(unsigned status, json_t *body, bool takes_gzip)
{
	struct reply reply = reply_of_json(status, body, takes_gzip);

	if (status >= MHD_HTTP_BAD_REQUEST)
		reply.type = PROBLEM_MEDIA_TYPE;
	return reply;
}

struct reply exchange_refusal(unsigned status, const char *why)
{
	return reply_of(status, problem_new(status, NULL, why, NULL), false);
}

/* -- the request ----------------------------------------------------------- */
static enum MHD_Result on_pair(void *pairs, enum MHD_ValueKind kind,
			       const char *name, size_t name_len,
			       const char *value, size_t value_len)
{
	if (name_len == 0 && !value)
		return MHD_YES;
	json_array_append_new(
		pairs,
		json_pack("[o,o]",
			  output_string(strlen(name) == name_len ? name : "?"),
			  json_stringn_nocheck(value ? value : "", value_len)));
	return MHD_YES;
}

static unsigned begin_operation(struct exchange *x, json_t **problem)
{
	const struct exchange_spec *spec = &x->spec;
	const struct operation_request request = {
		.method = spec->method,
		.path = spec->path + strlen(ROUTES_PREFIX),
		.content_type = header_of(x, "Content-Type"),
		.accept = header_of(x, "Accept"),
		.query = json_array(),
		.body = spec->body,
		.who = spec->caller.name,
		.role = spec->role};

	MHD_get_connection_values_n(spec->connection, MHD_GET_ARGUMENT_KIND,
				    on_pair, request.query);
	const unsigned status = operation_begin(&x->op, &request, problem);

	json_decref(request.query);
	return status;
}

static void record_denial(const struct exchange *x)
{
	struct denials_entry denial = {.caller = x->spec.caller,
				       .needed = routes_role(x->op.command)};

	_Static_assert(sizeof denial.request >= COMMAND_NAME_MAX, "it fits");
	command_id(x->op.command, ' ', denial.request);
	denials_push(x->spec.denials, &denial);
}

/* -- the response ---------------------------------------------------------- */
static void leave_lane(struct exchange *x)
{
	if (x->is_in_lane)
		lanes_leave(x->spec.lanes, x->spec.role, x->op.is_long);
	x->is_in_lane = false;
}

static enum MHD_Result send_outcome(struct exchange *x)
{
	const char *prefer = header_of(x, "Prefer");
	json_t *body = NULL;
	const unsigned status = operation_end(&x->op, &body);

	leave_lane(x);
	if (x->op.media_type && status == MHD_HTTP_OK) {
		json_decref(body);
		return reply_send(x->spec.connection,
				  (struct reply){.status = status,
						 .type = x->op.media_type,
						 .body = blob_copy("", 0)});
	}
	struct reply reply = reply_of(status, body, x->spec.takes_gzip);

	/* A browser logs each failed request as an error, even the answer to a
	 * question such as whether a definition is valid. */
	if (prefer && strstr(prefer, "status-in-body") && !x->op.media_type) {
		reply.status = MHD_HTTP_OK;
		reply.headers[0][0] = "Preference-Applied";
		reply.headers[0][1] = "status-in-body";
	}
	return reply_send(x->spec.connection, reply);
}

/* The time that the command takes does not count against the client. */
static ssize_t read_download(void *ctx, uint64_t position, char *buf,
			     size_t cap)
{
	struct exchange *x = ctx;

	MHD_set_connection_option(x->spec.connection,
				  MHD_CONNECTION_OPTION_TIMEOUT, 0U);
	const ssize_t n = download_read(x->download, buf, cap);

	MHD_set_connection_option(
		x->spec.connection, MHD_CONNECTION_OPTION_TIMEOUT,
		(unsigned)(n > 0 ? STALL_S : LIMIT_HTTP_TIMEOUT_S));
	if (n > 0)
		return n;
	return n == DOWNLOAD_END ? MHD_CONTENT_READER_END_OF_STREAM
				 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static enum MHD_Result send_download(struct exchange *x,
				     const struct local_link_call *trip)
{
	const char *file_name = x->op.command->route.file_name;
	char disposition[DISPOSITION_MAX] = "";
	struct err e = {0};

	if (download_open(&x->download, &x->op, x->spec.endpoint, trip, &e))
		return reply_send(
			x->spec.connection,
			exchange_refusal(MHD_HTTP_SERVICE_UNAVAILABLE, e.text));
	if (!download_wait(x->download))
		return send_outcome(x);
	if (file_name)
		(void)snprintf(disposition, sizeof disposition,
			       "attachment; filename=\"%.64s\"", file_name);
	const struct reply reply = {
		.status = MHD_HTTP_OK,
		.type = x->op.media_type,
		.headers = {{"Content-Disposition", disposition},
			    {"Synod-Warning", download_warning(x->download)},
			    /* nginx would hold back a live stream. */
			    {"X-Accel-Buffering", "no"}}};

	return reply_send_response(
		x->spec.connection, &reply,
		MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, CHUNK_BYTES,
						  read_download, x, NULL));
}

enum MHD_Result exchange_answer(struct exchange **out,
				const struct exchange_spec *spec)
{
	struct exchange *x = *out = mem_zero(1, sizeof *x);
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(
		spec->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
	struct local_link_call trip = {
		.local_link = lanes_courier(spec->lanes, spec->role),
		.caller = spec->caller,
		.client_fd = info ? info->connect_fd : -1};
	json_t *problem = NULL;

	x->spec = *spec;
	const unsigned status = begin_operation(x, &problem);

	if (status == MHD_HTTP_FORBIDDEN)
		record_denial(x);
	if (status) {
		struct reply reply = reply_of(status, problem, false);

		reply.headers[0][0] = "Allow";
		reply.headers[0][1] = x->op.command ? NULL : x->op.allowed;
		return reply_send(spec->connection, reply);
	}
	x->is_in_lane = lanes_enter(spec->lanes, spec->role, x->op.is_long);
	if (!x->is_in_lane)
		return reply_send(spec->connection,
				  exchange_refusal(MHD_HTTP_SERVICE_UNAVAILABLE,
						   LANES_FULL_TEXT));
	if (x->op.media_type)
		return send_download(x, &trip);
	operation_run(&x->op, spec->endpoint, &trip, NULL);
	return send_outcome(x);
}

void exchange_free(struct exchange *x)
{
	if (!x)
		return;
	download_close(x->download);
	leave_lane(x);
	operation_clear(&x->op);
	free(x);
}
