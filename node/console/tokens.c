#include "node/console/tokens.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/rng.h"
#include "base/thread.h"

_Static_assert(LIMIT_PAGE_TOKENS <= 1 << (4 * TOKENS_PLACE_LEN),
	       "a token names its place");

struct console_token {
	int64_t until_us; /* 0: it was never given */
	struct tokens_holder holder;
	char text[TOKENS_LEN + 1];
};

struct tokens {
	pthread_mutex_t lock; /* of the list; who gives them reads without */
	struct console_token list[LIMIT_PAGE_TOKENS];
};

struct tokens *tokens_new(void)
{
	struct tokens *t = mem_zero(1, sizeof *t);

	CHECK(pthread_mutex_init(&t->lock, NULL) == 0);
	return t;
}

void tokens_free(struct tokens *t)
{
	pthread_mutex_destroy(&t->lock);
	free(t);
}

static bool is_alive(const struct console_token *k, int64_t now_us)
{
	return k->holder.role && now_us < k->until_us;
}

static bool is_same_caller(const struct caller *a, const struct caller *b)
{
	return a->kind == b->kind && a->uid == b->uid &&
	       strcmp(a->name, b->name) == 0 &&
	       strcmp(a->serial, b->serial) == 0;
}

static struct console_token *older_of(struct console_token *a,
				      struct console_token *b)
{
	return a && a->until_us <= b->until_us ? a : b;
}

/* NULL: there is none for him. */
static struct console_token *
find_place(struct tokens *t, const struct tokens_holder *holder, int64_t now_us)
{
	struct console_token *unused = NULL, *his = NULL, *other = NULL;
	size_t n_his = 0;

	for (struct console_token *k = t->list; k < t->list + LIMIT_PAGE_TOKENS;
	     k++) {
		if (!is_alive(k, now_us)) {
			unused = unused ? unused : k;
		} else if (is_same_caller(&k->holder.caller, &holder->caller)) {
			his = older_of(his, k);
			n_his++;
		} else if (k->holder.role <= holder->role) {
			other = older_of(other, k);
		}
	}
	if (unused && n_his < LIMIT_PAGE_TOKENS_EACH)
		return unused;
	return his ? his : other;
}

bool tokens_give(struct tokens *t, const struct tokens_holder *holder,
		 int64_t now_us, char out[TOKENS_LEN + 1])
{
	struct console_token fresh = {now_us + TOKENS_LIFE_US, *holder, ""};
	struct console_token *place = find_place(t, holder, now_us);

	CHECK(holder->role);
	if (!place)
		return false;
	(void)snprintf(fresh.text, sizeof fresh.text, "%0*x", TOKENS_PLACE_LEN,
		       (unsigned)(place - t->list));
	rng_entropy(fresh.text + TOKENS_PLACE_LEN,
		    TOKENS_LEN - TOKENS_PLACE_LEN);
	for (size_t i = TOKENS_PLACE_LEN; i < TOKENS_LEN; i++)
		fresh.text[i] = "0123456789abcdef"[fresh.text[i] & 15];
	thread_lock(&t->lock);
	*place = fresh;
	thread_unlock(&t->lock);
	memcpy(out, fresh.text, sizeof fresh.text);
	return true;
}

static bool is_same_secret(const char *a, const char *b)
{
	volatile unsigned difference = 0;

	for (size_t i = 0; i < TOKENS_LEN; i++)
		difference |= (unsigned)(a[i] ^ b[i]);
	return difference == 0;
}

bool tokens_find(struct tokens *t, const char *text, int64_t now_us,
		 struct tokens_holder *out)
{
	char digits[TOKENS_PLACE_LEN + 1] = "";

	if (strlen(text) != TOKENS_LEN)
		return false;
	memcpy(digits, text, TOKENS_PLACE_LEN);
	const unsigned long place = strtoul(digits, NULL, 16);
	if (place >= LIMIT_PAGE_TOKENS)
		return false;
	const struct console_token *k = &t->list[place];
	thread_lock(&t->lock);
	const bool is_good =
		is_same_secret(k->text, text) && is_alive(k, now_us);
	if (is_good)
		*out = k->holder;
	thread_unlock(&t->lock);
	return is_good;
}

void tokens_review(struct tokens *t, int64_t now_us,
		   enum role (*role_of)(void *ctx, const struct caller *c),
		   void *ctx)
{
	for (struct console_token *k = t->list;
	     k < t->list + LIMIT_PAGE_TOKENS && k->until_us; k++) {
		if (!is_alive(k, now_us))
			continue;
		const enum role role = role_of(ctx, &k->holder.caller);
		thread_lock(&t->lock);
		k->holder.role = role;
		thread_unlock(&t->lock);
	}
}
