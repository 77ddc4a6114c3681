/* Circuit breakers, alerts and the outbox in the replicated state. */
#include "cluster/core/alerts/alert.h"

#include <string.h>

#include "cluster/core/alerts/webhook_queue.h"
#include "cluster/core/control/command.h"
#include "cluster/core/security/vault.h"
#include "commands.h"
#include "entries.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, COPY = 2, SYNC = 1, TABLE = 1, SECOND_US = 1000 * 1000 };
enum shape { WITH_KEYS, WITHOUT_KEYS, IN_SHADOW };

static const struct outbox_id of_breaker = {SYNC, OUTBOX_BREAKER};
static const struct outbox_id of_alerts = {SYNC, OUTBOX_ALERTS};

static void revise(struct machine *m, enum shape shape)
{
	Synod__Definition__Webhook hook;
	Synod__Definition__Breaker breaker = SYNOD__DEFINITION__BREAKER__INIT;
	Synod__Definition__Alerts alerts = SYNOD__DEFINITION__ALERTS__INIT;
	Synod__Definition__WriteGate gate = SYNOD__DEFINITION__WRITE_GATE__INIT;
	struct declare d;

	synod__definition__webhook__init(&hook);
	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, COPY, "copy");
	Synod__Definition__Sync *sync =
		declare_sync(&d, SYNC, "orders",
			     catalog_bit(SHOP) | catalog_bit(COPY), false);
	declare_table(&d, sync, TABLE, "order");
	hook.url = command_text("secret://url");
	hook.secret = command_text("secret://key");
	breaker.webhook = alerts.webhook = &hook;
	gate.is_shadow = true;
	sync->breaker = shape == WITHOUT_KEYS ? NULL : &breaker;
	sync->alerts = shape == WITHOUT_KEYS ? NULL : &alerts;
	sync->gate = shape == IN_SHADOW ? &gate : NULL;
	entry_revision(m, catalog_revision(m->control.catalog), &d);
	assert_int_equal(m->control.refusal.code, 0);
	declare_free(&d);
}

static const struct task *task_of(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_apply_id(SYNC, COPY));
}

static int setup(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;

	machine_setup(state);
	level.level = LEVEL_NOW;
	machine_command(*state, COMMAND(LEVEL, level, &level));
	revise(*state, WITH_KEYS);
	entry_assign(*state, task_apply_id(SYNC, COPY), 1, 0);
	return 0;
}

static Synod__Command__Circuit circuit(const struct machine *m, bool is_open)
{
	Synod__Command__Circuit c;

	synod__command__circuit__init(&c);
	c.task_id = task_of(m)->id;
	c.epoch = task_of(m)->epoch;
	c.base_version = task_of(m)->breaker.version;
	c.is_open = is_open;
	c.n_failures = is_open ? 5 : 0;
	c.reason = command_text("connection refused");
	return c;
}

/* Returns the index of the entry. */
static uint64_t switch_to(struct machine *m, bool is_open)
{
	Synod__Command__Circuit c = circuit(m, is_open);

	machine_command(m, COMMAND(CIRCUIT, circuit, &c));
	assert_int_equal(m->control.refusal.code, 0);
	return m->control.summary.applied_index;
}

static void report(struct machine *m, uint64_t index, const char *problem)
{
	Synod__Command__Notified n;

	synod__command__notified__init(&n);
	n.sync_id = SYNC;
	n.index = index;
	n.problem = command_text(problem);
	machine_command(m, COMMAND(NOTIFIED, notified, &n));
}

static struct webhook_outbox queue_of(struct machine *m, struct outbox_id id)
{
	struct webhook_outbox queue;

	outbox_read(&m->kv, id, &queue);
	return queue;
}

static struct outbox_notice first_of(struct machine *m, struct outbox_id id)
{
	struct outbox_notice notice = {0};

	outbox_first(&m->kv, id, &notice);
	return notice;
}

/* type NULL: the last entry left no event. */
static void assert_event(struct machine *m, const char *type)
{
	struct control_event event;
	const size_t n = control_events(
		&m->kv, m->control.summary.applied_index - 1, &event, 1);

	assert_int_equal(n, type != NULL);
	if (type)
		assert_string_equal(event.type, type);
}

static void test_a_breaker_opens_once_across_owners(void **state)
{
	struct machine *m = *state;
	Synod__Command__Circuit late_close = circuit(m, false);

	switch_to(m, true);
	assert_event(m, "breaker_opened");
	assert_contains(first_of(m, of_breaker).text, "connection refused");
	machine_command(m, COMMAND(CIRCUIT, circuit, &late_close));
	assert_int_equal(m->control.refusal.code, ERR_CHANGED);

	late_close = circuit(m, false);
	machine_restart(m);
	entry_assign(m, late_close.task_id, 2, late_close.epoch);
	machine_command(m, COMMAND(CIRCUIT, circuit, &late_close));
	assert_int_equal(m->control.refusal.code, ERR_CHANGED);
	assert_true(task_of(m)->breaker.is_open);
	assert_int_equal(task_of(m)->breaker.n_failures, 5);

	switch_to(m, true);
	assert_event(m, NULL);
	switch_to(m, false);
	assert_event(m, "breaker_closed");
	assert_int_equal(task_of(m)->breaker.n_opened, 1);
	assert_int_equal(queue_of(m, of_breaker).n_pending, 2);
	assert_int_equal(queue_of(m, of_alerts).n_pending, 0);
}

static void test_the_outbox_is_emptied_in_order(void **state)
{
	struct machine *m = *state;
	const uint64_t opened = switch_to(m, true);
	const uint64_t closed = switch_to(m, false);

	report(m, closed, "");
	assert_int_equal(first_of(m, of_breaker).index, opened);
	report(m, opened, "status 500");
	assert_event(m, "webhook_failed");
	report(m, opened, "status 502");
	assert_event(m, NULL);
	assert_string_equal(queue_of(m, of_breaker).problem, "status 502");

	report(m, opened, "");
	report(m, opened, "a late failure");
	assert_string_equal(queue_of(m, of_breaker).problem, "");
	assert_int_equal(first_of(m, of_breaker).index, closed);
	report(m, closed, "");
	assert_int_equal(queue_of(m, of_breaker).n_pending, 0);
	assert_int_equal(first_of(m, of_breaker).index, 0);
}

static void test_a_full_outbox_drops_its_oldest_and_counts_it(void **state)
{
	struct machine *m = *state;
	const uint64_t first = switch_to(m, true);

	for (int i = 1; i < LIMIT_WEBHOOK_QUEUE + 2; i++)
		switch_to(m, i % 2 == 0);
	assert_int_equal(queue_of(m, of_breaker).n_pending,
			 LIMIT_WEBHOOK_QUEUE);
	assert_int_equal(queue_of(m, of_breaker).n_dropped, 2);
	assert_int_equal(first_of(m, of_breaker).index, first + 2);
}

static void test_an_alert_fires_once_and_goes_with_its_key(void **state)
{
	struct machine *m = *state;
	Synod__Command__Alert fire;
	struct alert alert;

	synod__command__alert__init(&fire);
	fire.sync_id = SYNC;
	fire.kind = ALERT_DLQ;
	fire.severity = ALERT_CRITICAL;
	machine_command(m, COMMAND(ALERT, alert, &fire));
	assert_event(m, "alert_firing");
	machine_command(m, COMMAND(ALERT, alert, &fire));
	assert_event(m, NULL);
	assert_string_equal(first_of(m, of_alerts).alert, "dlq");
	assert_string_equal(first_of(m, of_alerts).severity, "critical");
	fire.kind = ALERT__KINDS;
	machine_command(m, COMMAND(ALERT, alert, &fire));
	assert_int_equal(m->control.refusal.code, ERR_INVALID);

	switch_to(m, true);
	revise(m, WITHOUT_KEYS);
	alert_read(&m->kv, SYNC, ALERT_DLQ, &alert);
	assert_int_equal(alert.severity, ALERT_OK);
	assert_false(task_of(m)->breaker.is_open);
	assert_int_equal(first_of(m, of_alerts).index, 0);
	assert_int_equal(queue_of(m, of_breaker).n_pending, 0);
}

static void test_shadow_mode_never_says_that_synod_writes_again(void **state)
{
	struct machine *m = *state;

	switch_to(m, true);
	revise(m, IN_SHADOW);
	assert_false(task_of(m)->breaker.is_open);
	Synod__Command__Circuit c = circuit(m, true);

	machine_command(m, COMMAND(CIRCUIT, circuit, &c));
	assert_int_equal(m->control.refusal.code, ERR_CHANGED);
	assert_int_equal(queue_of(m, of_breaker).n_pending, 1);
}

static void count_use(void *ctx, const char *name, const char *user)
{
	*(int *)ctx += strcmp(user, "sync orders") == 0 &&
		       (strcmp(name, "url") == 0 || strcmp(name, "key") == 0);
}

static void test_the_secrets_of_webhooks_are_in_use(void **state)
{
	struct machine *m = *state;
	int n = 0;

	vault_each_use(catalog_definition(m->control.catalog), count_use, &n);
	assert_int_equal(n, 4);
}

/* One character a second. Values: a number of dead letters, or "?" for an
 * unknown one. Returns the severities. */
static const char *severities_of(const char *values, enum alert_severity first)
{
	static char out[64];
	Synod__Definition__Alerts settings = SYNOD__DEFINITION__ALERTS__INIT;
	struct alert_sample s = {.kind = ALERT_DLQ, .current = first};
	struct alert_watch watch = {0};
	size_t i = 0;

	settings.dlq_warn = 3;
	settings.dlq_crit = 7;
	settings.fire_after_ms = 2000;
	settings.recover_after_ms = 4000;
	for (; values[i]; i++, s.now_us += SECOND_US) {
		s.is_at_least = values[i] == '?';
		s.value = s.is_at_least ? 0 : (uint64_t)(values[i] - '0');
		s.current = alert_judge(&watch, &settings, &s);
		out[i] = ".wC"[s.current];
	}
	out[i] = '\0';
	return out;
}

static void test_alerts_do_not_flap(void **state)
{
	assert_string_equal(severities_of("0990990990", ALERT_OK),
			    "..........");
	assert_string_equal(severities_of("3330303000300000", ALERT_OK),
			    "..wwwwwwwwwwwww.");
	assert_string_equal(severities_of("337775555500000", ALERT_OK),
			    "..wwCCCCCwwwww.");
	assert_string_equal(severities_of("99900000", ALERT_OK), "..CCCCC.");
	assert_string_equal(severities_of("??????", ALERT_OK), "......");
	/* A new leader. */
	assert_string_equal(severities_of("??????00000", ALERT_CRITICAL),
			    "CCCCCCCCCC.");
}

#define WITH_MACHINE(test) \
	cmocka_unit_test_setup_teardown(test, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_MACHINE(test_a_breaker_opens_once_across_owners),
		WITH_MACHINE(test_the_outbox_is_emptied_in_order),
		WITH_MACHINE(test_a_full_outbox_drops_its_oldest_and_counts_it),
		WITH_MACHINE(test_an_alert_fires_once_and_goes_with_its_key),
		WITH_MACHINE(
			test_shadow_mode_never_says_that_synod_writes_again),
		WITH_MACHINE(test_the_secrets_of_webhooks_are_in_use),
		cmocka_unit_test(test_alerts_do_not_flap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
