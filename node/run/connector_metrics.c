/* The series behind connectors/interface/meter.h. */
#include <stdio.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"
#include "node/run/task_metrics.h"

static const char *const series[METER__N] = {
	[METER_MESSAGES] = "synod_apply_messages_total",
	[METER_BYTES] = "synod_apply_sent_bytes_total",
	[METER_REPEATS] = "synod_apply_repeats_total",
	[METER_THROTTLED] = "synod_apply_throttled_total",
	[METER_DELETES] = "synod_apply_deletes_total",
	[METER_FILES] = "synod_apply_files_total",
	[METER_FILE_SIZE] = "synod_apply_file_bytes",
	[METER_SESSIONS] = "synod_apply_sessions",
	[METER_GROUPS_PARALLEL] = "synod_apply_large_groups_total",
	[METER_GROUPS_ONE_SESSION] = "synod_apply_large_groups_total",
	[METER_GROUPS_CAPTURED] = "synod_apply_large_groups_total",
	[METER_GROUPS_ROUND_TRIP] = "synod_apply_large_groups_total",
	[METER_GROUPS_DEPENDENT] = "synod_apply_large_groups_total",
	[METER_GROUPS_NO_CONNECTION] = "synod_apply_large_groups_total",
	[METER_GROUPS_ROLLED_BACK] = "synod_apply_large_groups_total",
	[METER_SLOW_TRIGGERS] = "synod_apply_slow_groups_total",
	[METER_SLOW_PLAN_FAILED] = "synod_apply_slow_groups_total",
	[METER_SLOW_REJECTED_ROW] = "synod_apply_slow_groups_total",
	[METER_READ] = "synod_capture_messages_total",
	[METER_UNMATCHED] = "synod_capture_unmatched_total",
	[METER_WAITING] = "synod_capture_waiting_messages",
	[METER_FILES_READ] = "synod_capture_files_total",
	[METER_FILES_REFUSED] = "synod_capture_files_total",
	[METER_FILES_WAITING] = "synod_capture_waiting_files",
};

/* Behind the label of the task. */
static const char *const labels[METER__N] = {
	[METER_GROUPS_PARALLEL] = ",result=\"parallel\"",
	[METER_GROUPS_ONE_SESSION] = ",result=\"one_session\"",
	[METER_GROUPS_CAPTURED] = ",result=\"captured\"",
	[METER_GROUPS_ROUND_TRIP] = ",result=\"round_trip\"",
	[METER_GROUPS_DEPENDENT] = ",result=\"dependent\"",
	[METER_GROUPS_NO_CONNECTION] = ",result=\"no_connection\"",
	[METER_GROUPS_ROLLED_BACK] = ",result=\"rolled_back\"",
	[METER_SLOW_TRIGGERS] = ",reason=\"triggers\"",
	[METER_SLOW_PLAN_FAILED] = ",reason=\"plan_failed\"",
	[METER_SLOW_REJECTED_ROW] = ",reason=\"rejected_row\"",
	[METER_FILES_READ] = ",result=\"read\"",
	[METER_FILES_REFUSED] = ",result=\"refused\"",
};

void meters_kind_open(struct stats *s, struct runner_task *t, const char *label)
{
	const bool is_source = task_kind(t->id) == TASK_CAPTURE;
	char buf[METRIC_LABEL_MAX];

	for (size_t i = 0; i < METER__N; i++) {
		if (!t->spec.connector->meters[i] ||
		    (i >= METER_READ) != is_source)
			continue;
		snprintf(buf, sizeof buf, "%.220s%s", label,
			 labels[i] ? labels[i] : "");
		t->meters.board.of[i] = stats_series(s, series[i], buf);
	}
	t->spec.target.meters = &t->meters.board;
}

bool meters_kind_is_gauge(const struct metric *m)
{
	for (size_t i = 0; m->kind == METRIC_GAUGE && i < METER__N; i++)
		if (strcmp(m->name, series[i]) == 0)
			return true;
	return false;
}

void meters_kind_show(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	const bool is_open = t->state == TASK_RUNNING;
	pthread_mutex_unlock(&t->lock);

	for (size_t i = 0; is_open && i < METER__N; i++)
		if (t->meters.board.of[i])
			metric_hide(t->meters.board.of[i], false);
}
