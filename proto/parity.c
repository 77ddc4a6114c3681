#include "proto/parity.h"

#include <inttypes.h>

#include "base/phrase.h"

uint64_t parity_differing(const Synod__Admin__TableVerification *v)
{
	return v->n_missing + v->n_extra + v->n_changed;
}

enum parity_state parity_result_of(const Synod__Admin__TableVerification *v)
{
	if (parity_differing(v))
		return PARITY_DIFFERS;
	if (v->result == SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__NONE)
		return PARITY_PENDING;
	if (v->result != SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__COMPLETE)
		return PARITY_UNVERIFIABLE;
	return v->n_moving || v->n_unread || v->lacking[0] || v->violation[0]
		       ? PARITY_PARTIAL
		       : PARITY_EQUAL;
}

enum parity_state parity_state_of(const Synod__Admin__TableVerification *v)
{
	if (parity_differing(v))
		return PARITY_DIFFERS;
	switch (v->obstacle) {
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__CLEAR:
		return parity_result_of(v);
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__OFF:
		return PARITY_OFF;
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__PAUSED:
		return PARITY_PAUSED;
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOADING:
		return PARITY_PENDING;
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LEFT_OUT:
	case SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__LOCAL:
		return PARITY_NOT_SYNCED;
	default:
		return PARITY_UNVERIFIABLE;
	}
}

const char *parity_name(enum parity_state state)
{
	static const char *const names[PARITY__N] = {
		"differs", "unverifiable", "not_synced", "paused",
		"partial", "pending",      "off",        "equal"};

	return names[state];
}

const char *parity_reason(const Synod__Admin__TableVerification *v,
			  char buf[PARITY_REASON_MAX])
{
	const size_t cap = PARITY_REASON_MAX;

	buf[0] = '\0';
	phrase_add(buf, cap, "%s", v->obstacle_text);
	if (v->failure[0])
		phrase_add(buf, cap, "%s%s", buf[0] ? "; " : "", v->failure);
	if (v->lacking[0])
		phrase_add(buf, cap, "%s%s", buf[0] ? "; " : "", v->lacking);
	if (v->violation[0])
		phrase_add(buf, cap, "%s%s", buf[0] ? "; " : "", v->violation);
	if (v->n_moving)
		phrase_add(buf, cap,
			   "%s%" PRIu64 " row%s changed too often to compare",
			   buf[0] ? "; " : "", v->n_moving,
			   phrase_s(v->n_moving));
	if (v->n_unread)
		phrase_add(buf, cap, "%snot compared", buf[0] ? "; " : "");
	for (size_t i = 0; i < v->n_unread; i++)
		phrase_add(buf, cap, "%s %s", i ? "," : ":", v->unread[i]);
	if (!buf[0] &&
	    v->result == SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__NONE)
		phrase_add(buf, cap, "the first %sverification has not %s yet",
			   v->is_requested || v->is_running ? "" : "scheduled ",
			   v->is_running ? "finished" : "started");
	return buf;
}
