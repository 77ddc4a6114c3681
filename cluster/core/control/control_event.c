#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_internal.h"
#include "proto/level.h"

static bool text_fits(const char *s, size_t max)
{
	return strlen(s) <= max;
}

static bool event_fits(const Synod__Command__Event *event)
{
	return event->type[0] &&
	       text_fits(event->type, CONTROL_EVENT_TYPE_MAX) &&
	       text_fits(event->node, LIMIT_NAME_BYTES) &&
	       text_fits(event->text, CONTROL_EVENT_TEXT_MAX) &&
	       text_fits(event->connection, LIMIT_NAME_BYTES) &&
	       text_fits(event->sync, LIMIT_NAME_BYTES) &&
	       text_fits(event->table, ERR_TABLE_MAX - 1) &&
	       text_fits(event->column, ERR_COLUMN_MAX - 1) &&
	       text_fits(event->key, ERR_KEY_MAX - 1) &&
	       synod__command__event__get_packed_size(event) <=
		       LIMIT_EVENT_BYTES;
}

static void say_name(char **out, const char *name, size_t max)
{
	if (name && text_fits(name, max))
		*out = command_text(name);
}

void control_event_about(Synod__Command__Event *event, uint32_t level,
			 const struct control_subject *about)
{
	if (level < LEVEL_SUBJECTS)
		return;
	say_name(&event->connection, about->connection, LIMIT_NAME_BYTES);
	say_name(&event->sync, about->sync, LIMIT_NAME_BYTES);
	say_name(&event->table, about->table, ERR_TABLE_MAX - 1);
	say_name(&event->column, about->column, ERR_COLUMN_MAX - 1);
	say_name(&event->key, about->key, ERR_KEY_MAX - 1);
	event->n_rows = about->n_rows;
}

/* At the limit the oldest goes: the log of events is for people who ask what
 * happened lately. */
void control_event_put(struct control_turn *t,
		       const Synod__Command__Event *event)
{
	uint8_t buf[LIMIT_EVENT_BYTES];
	struct control_summary *s = &t->c->summary;
	const struct kv *kv = t->kv;
	struct key key = key_of_u64(KEY_EVENT, t->index),
		   oldest = key_table(KEY_EVENT);
	struct bytes value;

	CHECK(event_fits(event));
	size_t len = synod__command__event__pack(event, buf);
	/* One batch can pause several syncs, and only its last event stays. */
	const bool is_replaced =
		t->c->level >= LEVEL_RECOVERY && key_get(kv, key, &value);

	key_put(kv, key, (struct bytes){buf, len});
	t->changed |= CONTROL_CHANGED_EVENTS;
	if (is_replaced)
		return;
	s->n_events_retained++;
	if (s->n_events_retained <= LIMIT_EVENTS)
		return;
	CHECK(key_next(kv, &oldest, CONTROL_TABLE_KEY, &value));
	key_del(kv, oldest);
	s->n_events_retained--;
}

void control_take_event(struct control_turn *t,
			const Synod__Command__Event *event)
{
	if (!event_fits(event)) {
		control_refuse(t, ERR_LIMIT,
			       "the event is too large and was not "
			       "recorded" ADVICE_BUG);
		return;
	}
	t->c->summary.n_events++;
	control_event_put(t, event);
	if (strcmp(event->type, TASKS_NODE_READY) == 0)
		control_set_ceilings(t, 0);
}

/* Cut where a character begins. */
static void text_cut(char *text)
{
	size_t len = strlen(text);

	if (len < CONTROL_EVENT_TEXT_MAX)
		return;
	len = CONTROL_EVENT_TEXT_MAX - 1;
	while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80)
		len--;
	text[len] = '\0';
}

void control_say(struct control_turn *t, const struct control_note *note,
		 const char *fmt, ...)
{
	char text[CONTROL_EVENT_TEXT_MAX + 1];
	char node[LIMIT_NAME_BYTES + 1] = "";
	struct control_member m;
	Synod__Command__Event event;
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	text_cut(text);
	if (note->node_id && control_member(t->kv, note->node_id, &m))
		memcpy(node, m.name, sizeof(node));
	else if (note->node_id)
		snprintf(node, sizeof(node), "%016" PRIx64, note->node_id);
	synod__command__event__init(&event);
	event.type = command_text(note->type);
	event.node = node;
	event.text = text;
	event.time_us = note->time_us;
	event.detect_us = note->detect_us;
	event.elect_us = note->elect_us;
	event.assign_us = note->assign_us;
	event.first_change_us = note->first_change_us;
	control_event_about(&event, t->c->level, &note->about);
	control_event_put(t, &event);
}
