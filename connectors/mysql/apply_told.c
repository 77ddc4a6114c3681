/* What was committed in MariaDB when our rows were locked there, as GTIDs, for
 * rows do not say who wrote them. Whoever committed is in the binlog before he
 * lets go of his rows. */
#include "connectors/mysql/apply.h"
#include "connectors/mysql/position.h"

static uint64_t seq_of(const struct gtid_set *s, uint32_t domain)
{
	for (size_t i = 0; i < s->n; i++)
		if (s->list[i].domain == domain)
			return s->list[i].seq;
	return 0;
}

/* Since the last time nobody wrote but we: then the log has it all, or needs
 * not be asked. */
static bool is_our_event(const struct gtid_set *now,
			 const struct gtid_set *before,
			 const struct gtid_set *own)
{
	for (size_t i = 0; i < now->n; i++) {
		const struct binlog_gtid *g = &now->list[i];
		uint64_t was = seq_of(before, g->domain);
		bool is_next = own->n == 1 && own->list[0].seq == g->seq &&
			       own->list[0].domain == g->domain &&
			       g->seq == was + 1;
		if (g->seq != was && !is_next)
			return false;
	}
	return before->n > 0;
}

int my_apply_told_begin(struct apply_handle *h, struct err *e)
{
	struct my_apply_told *t = &h->told;
	struct gtid_set own = {0};
	MYSQL_RES *r;

	t->is_known = true;
	if (!h->session.flavour.is_mariadb)
		return 0;
	int error = my_session_query(
		&h->session, "SELECT @@GLOBAL.gtid_binlog_pos, @@last_gtid", &r,
		e);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(r);
	my_gtid_free(&t->now);
	bool is_good = row && row[0] && row[1] &&
		       my_gtid_parse(&t->now, row[0]) == 0 &&
		       my_gtid_parse(&own, row[1]) == 0;
	mysql_free_result(r);
	/* Without a binlog there is no capture to wait for. */
	if (is_good && t->now.n)
		t->is_known = is_our_event(&t->now, &t->before, &own);
	my_gtid_free(&own);
	return 0;
}

int my_apply_is_told(struct apply_handle *h, struct bytes position,
		     struct err *e)
{
	struct my_apply_told *t = &h->told;
	struct position at = {0};

	if (!h->session.flavour.is_mariadb)
		return APPLY_CANNOT_TELL;
	if (!t->is_known && position.len) {
		/* No table has this ID, and none is needed. */
		int error = my_position_read_one(&at, position, UINT32_MAX, e);
		if (error)
			return error;
		t->is_known = true;
		for (size_t i = 0; i < t->now.n; i++)
			t->is_known &=
				seq_of(&at.gtids, t->now.list[i].domain) >=
				t->now.list[i].seq;
		my_position_free(&at);
	}
	if (t->is_known)
		my_gtid_copy(&t->before, &t->now);
	return t->is_known;
}

void my_apply_told_free(struct my_apply_told *t)
{
	my_gtid_free(&t->now);
	my_gtid_free(&t->before);
}
