#include "node/ctl/alerts.h"

#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "base/shell.h"

const Synod__Admin__AlertInfo *alerts_find(const Synod__Admin__SyncInfo *sync,
					   const char *name)
{
	for (size_t i = 0; i < sync->n_alerts; i++)
		if (strcmp(sync->alerts[i]->name, name) == 0)
			return sync->alerts[i];
	return NULL;
}

/* -- health ---------------------------------------------------------------- */
enum health_level alerts_letters_level(const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__AlertInfo *a = alerts_find(sync, "dlq");

	return a && (double)sync->letters < a->warn ? HEALTH_OK : HEALTH_WARN;
}

static const char *time_text(int64_t us, char buf[OUTPUT_TEXT_MAX])
{
	output_put_shown(&(struct column){.kind = COLUMN_TIME}, (uint64_t)us,
			 buf);
	return buf;
}

static void judge_breaker(struct health *h, const Synod__Admin__TaskInfo *t,
			  const char *next)
{
	const Synod__Admin__BreakerInfo *b = t->breaker;
	char since[OUTPUT_TEXT_MAX];

	h->harm = HEALTH_HARM_WAIT;
	if (strcmp(b->state, "closed") != 0)
		health_add(
			h, HEALTH_WARN, next,
			"%.63s: the circuit breaker of %.63s has been open since %s (%" PRIu32
			" failure%s in a row); "
			"its changes are queued in the change log",
			t->sync, t->connection, time_text(b->since_us, since),
			b->n_failures, phrase_s(b->n_failures));
	else if (b->is_fallback)
		health_add(
			h, HEALTH_OK, next,
			"%.63s: %.63s is far behind and is catching up in net batches",
			t->sync, t->connection);
}

static void judge_alert(struct health *h, const char *sync,
			const Synod__Admin__AlertInfo *a, const char *next)
{
	char since[OUTPUT_TEXT_MAX];

	h->harm = HEALTH_HARM_ROWS;
	if (strcmp(a->severity, "ok") != 0)
		health_add(
			h,
			strcmp(a->severity, "critical") == 0 ? HEALTH_CRITICAL
							     : HEALTH_WARN,
			next, "%.63s: the %.20s alert fired at %s: %.300s",
			sync, a->name, time_text(a->since_us, since), a->text);
}

static void judge_webhook(struct health *h, const char *sync,
			  const Synod__Admin__WebhookInfo *w, const char *next)
{
	char dropped[OUTPUT_TEXT_MAX] = "";

	h->harm = HEALTH_HARM_RISK;
	if (w->n_dropped)
		phrase_add(dropped, sizeof dropped, ", %" PRIu64 " dropped",
			   w->n_dropped);
	if (w->problem[0])
		health_add(h, HEALTH_WARN, next,
			   "%.63s: the %.20s webhook is failing (%" PRIu32
			   " notification%s waiting%s): %.300s",
			   sync, w->name, w->n_pending, phrase_s(w->n_pending),
			   dropped, w->problem);
}

void alerts_judge(struct health *h, const Synod__Admin__SyncInfo *sync)
{
	const enum health_harm harm = h->harm;
	char show[HEALTH_NEXT_MAX] = "", list[HEALTH_NEXT_MAX] = "";

	phrase_add(show, sizeof show, "synodctl sync show %s",
		   SHELL_Q(sync->name));
	phrase_add(list, sizeof list, "synodctl dlq list %s",
		   SHELL_Q(sync->name));
	for (size_t i = 0; i < sync->n_tasks; i++)
		if (sync->tasks[i]->breaker)
			judge_breaker(h, sync->tasks[i], show);
	for (size_t i = 0; i < sync->n_alerts; i++)
		judge_alert(h, sync->name, sync->alerts[i],
			    strcmp(sync->alerts[i]->name, "dlq") == 0 ? list
								      : show);
	for (size_t i = 0; i < sync->n_webhooks; i++)
		judge_webhook(h, sync->name, sync->webhooks[i], show);
	h->harm = harm;
}

/* -- tables ---------------------------------------------------------------- */
static void begin_table(struct output *o, const char *key,
			const struct column *columns, size_t n)
{
	if (output_is_table(o))
		(void)fputc('\n', o->file);
	output_aside_begin(o, key, columns, n);
}

static const struct column breaker_columns[] = {
	{"target", "TARGET", COLUMN_TEXT, 0},
	{"state", "BREAKER", COLUMN_TEXT, COLUMN_IS_STATE},
	{"since", "SINCE", COLUMN_TIME, 0},
	{"failures", "FAILURES", COLUMN_NUMBER, 0},
	{"next_probe", "NEXT-PROBE", COLUMN_TIME, 0},
	{"times_opened", "OPENED", COLUMN_NUMBER, 0},
	{"fallback", "FALLBACK", COLUMN_BOOL, 0},
};
SHAPE(breaker, breaker_columns);

static void put_breakers(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	bool has_begun = false;

	for (size_t i = 0; i < sync->n_tasks; i++) {
		const Synod__Admin__BreakerInfo *b = sync->tasks[i]->breaker;

		if (!b)
			continue;
		if (!has_begun)
			begin_table(o, "breakers", breaker_columns,
				    N_OF(breaker_columns));
		has_begun = true;
		output_row(o, (struct cell[N_OF(breaker_columns)]){
				      cell_text(sync->tasks[i]->connection),
				      cell_text(b->state),
				      cell_time(b->since_us),
				      cell_number(b->n_failures),
				      cell_time(b->probe_us),
				      cell_number(b->n_opened),
				      cell_bool(b->is_fallback),
			      });
	}
	if (has_begun)
		output_aside_end(o);
}

/* As the definition has it. */
static struct cell cell_threshold(const Synod__Admin__AlertInfo *a,
				  double value, char buf[OUTPUT_TEXT_MAX])
{
	buf[0] = '\0';
	if (value > 0)
		phrase_add(buf, OUTPUT_TEXT_MAX, "%.10g%s", value,
			   strcmp(a->name, "dlq") == 0 ? "" : "s");
	return cell_filled(buf);
}

static const struct column alert_columns[] = {
	{"name", "ALERT", COLUMN_TEXT, 0},
	{"severity", "SEVERITY", COLUMN_TEXT, COLUMN_IS_STATE},
	{"since", "SINCE", COLUMN_TIME, 0},
	{"warn", "WARN", COLUMN_TEXT, 0},
	{"crit", "CRIT", COLUMN_TEXT, 0},
	{"text", "FINDING", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(alert, alert_columns);

static void put_alerts(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	char warn[OUTPUT_TEXT_MAX], crit[OUTPUT_TEXT_MAX];

	begin_table(o, "alerts", alert_columns, N_OF(alert_columns));
	for (size_t i = 0; i < sync->n_alerts; i++) {
		const Synod__Admin__AlertInfo *a = sync->alerts[i];

		output_row(o, (struct cell[N_OF(alert_columns)]){
				      cell_text(a->name),
				      cell_text(a->severity),
				      cell_time(a->since_us),
				      cell_threshold(a, a->warn, warn),
				      cell_threshold(a, a->crit, crit),
				      cell_filled(a->text),
			      });
	}
	output_aside_end(o);
}

static const struct column webhook_columns[] = {
	{"name", "WEBHOOK", COLUMN_TEXT, 0},
	{"pending", "PENDING", COLUMN_NUMBER, 0},
	{"dropped", "DROPPED", COLUMN_NUMBER, 0},
	{"failing_since", "FAILING-SINCE", COLUMN_TIME, 0},
	{"problem", "PROBLEM", COLUMN_TEXT, COLUMN_IS_LONG},
};
SHAPE(webhook, webhook_columns);

static void put_webhooks(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	begin_table(o, "webhooks", webhook_columns, N_OF(webhook_columns));
	for (size_t i = 0; i < sync->n_webhooks; i++) {
		const Synod__Admin__WebhookInfo *w = sync->webhooks[i];

		output_row(o, (struct cell[N_OF(webhook_columns)]){
				      cell_text(w->name),
				      cell_number(w->n_pending),
				      cell_number(w->n_dropped),
				      cell_time(w->failing_us),
				      cell_filled(w->problem),
			      });
	}
	output_aside_end(o);
}

void alerts_put_tables(struct output *o, const Synod__Admin__SyncInfo *sync)
{
	put_breakers(o, sync);
	if (sync->n_alerts)
		put_alerts(o, sync);
	if (sync->n_webhooks)
		put_webhooks(o, sync);
}
