/* The node's services for the API adapter: reading the connector state, and
 * showing a capture task the apply tasks of its connection. */
#include "cluster/core/control/command.h"
#include "cluster/core/storage/connector_state.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"
#include "proto/codec.h"

/* -- the connector states -------------------------------------------------- */
/* Each call is one read of the durable state, which an image waits for. So a
 * position that was read first is never newer than what is read behind it. */
struct state_request {
	uint32_t connection_id;
	struct bytes key;
	struct value_buf *found, *value;
	bool is_there;
};

static void read_entry(const struct kv *kv, void *arg)
{
	struct state_request *r = arg;

	r->is_there =
		connector_state_get(kv, r->connection_id, r->key, r->value);
}

static void read_next_entry(const struct kv *kv, void *arg)
{
	struct state_request *r = arg;

	r->is_there =
		connector_state_seek(kv, r->connection_id, r->found, r->value);
}

static void read_state_position(const struct kv *kv, void *arg)
{
	struct state_request *r = arg;

	connector_state_position(kv, r->connection_id, r->value);
}

static bool port_state_get(void *ctx, uint32_t connection_id, struct bytes key,
			   struct value_buf *value)
{
	struct ground *ground = ctx;
	struct state_request r = {
		.connection_id = connection_id, .key = key, .value = value};

	state_read(ground->state, read_entry, &r);
	return r.is_there;
}

static bool port_state_seek(void *ctx, uint32_t connection_id,
			    struct value_buf *key, struct value_buf *value)
{
	struct ground *ground = ctx;
	struct state_request r = {
		.connection_id = connection_id, .found = key, .value = value};

	state_read(ground->state, read_next_entry, &r);
	return r.is_there;
}

static void port_state_position(void *ctx, uint32_t connection_id,
				struct value_buf *out)
{
	struct ground *ground = ctx;
	struct state_request r = {.connection_id = connection_id, .value = out};

	state_read(ground->state, read_state_position, &r);
}

struct connector_state_reader runner_state_reader(struct running *run)
{
	return (struct connector_state_reader){.ctx = run->ground,
					       .get = port_state_get,
					       .seek = port_state_seek,
					       .position = port_state_position};
}

void runner_knock(void *ctx, uint32_t connection_id, const char *table,
		  struct bytes id)
{
	struct running *run = ctx;
	Synod__Command__Inbox__Item item, *items = &item;
	Synod__Command__Inbox inbox;

	synod__command__inbox__item__init(&item);
	synod__command__inbox__init(&inbox);
	inbox.connection_id = connection_id;
	inbox.table = command_text(table);
	inbox.time_us = clock_wall_us(&run->ground->clock);
	item.content = codec_lend(id);
	inbox.items = &items;
	inbox.n_items = 1;
	struct blob *sealed = command_seal_body(&inbox.base);

	(void)runner_post(run, sealed, 0, 0);
	blob_unref(sealed);
}

/* -- the tasks beside a capture -------------------------------------------- */
uint64_t runner_beside(void *ctx, uint32_t task_id)
{
	struct runner_task *t = ctx;
	struct runner *r = &t->run->runner;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const struct task *told =
		view ? tasks_find(&view->tasks, task_id) : NULL;
	uint64_t upto = told ? told->upto : 0;

	view_unref(view);
	pthread_mutex_lock(&r->lock);
	for (struct runner_task *other = r->list; other; other = other->next) {
		if (other->id != task_id)
			continue;
		pthread_mutex_lock(&other->lock);
		const uint64_t reached = runner_progress(other);

		upto = reached > upto ? reached : upto;
		pthread_mutex_unlock(&other->lock);
	}
	pthread_mutex_unlock(&r->lock);
	return upto;
}

/* One that waits for a person makes no room, however long it is served. */
bool runner_is_awaited(struct runner_task *t)
{
	struct runner *r = &t->run->runner;
	bool is_awaited = false;

	if (!t->spec.connector->traits.uses_adapter)
		return false;
	pthread_mutex_lock(&r->lock);
	for (struct runner_task *other = r->list; other; other = other->next) {
		if (task_connection(other->id) != task_connection(t->id))
			continue;
		pthread_mutex_lock(&other->lock);
		is_awaited |= other->apply && other->state != TASK_BLOCKED &&
			      apply_is_awaiting(other->apply);
		pthread_mutex_unlock(&other->lock);
	}
	pthread_mutex_unlock(&r->lock);
	return is_awaited;
}
