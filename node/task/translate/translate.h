/* Translate: between a database's own IDs and the keys that the change log has
 * for them (Side.references, docs/internals/design/references.md).
 *
 * It stands directly between a task and its connector. The task sees only keys,
 * and the connector only IDs. Each object belongs to one thread, and is NULL
 * for tables without references. */
#ifndef NODE_TASK_TRANSLATE_TRANSLATE_H
#define NODE_TASK_TRANSLATE_TRANSLATE_H

#include "base/err.h"
#include "connectors/interface/target.h"
#include "proto/definition_types.h"

struct apply_group;   /* interface/apply.h */
struct apply_rejects; /* interface/apply.h */
struct apply_setup;   /* interface/apply.h */
struct apply_row;     /* interface/apply_row.h */
struct capture_probe; /* interface/capture.h */
struct capture_setup; /* interface/capture.h */
struct change_writer; /* proto/change.h */
struct row_deps;      /* interface/row_deps.h */
struct catalog;

/* -- reader.c: tables as they stand -----------------------------------------
 */
/* The connector by which to read this side: the plain one, or one whose readers
 * translate. k may be either. Any thread; the result lives forever. */
const struct connector *translate_side(const struct connector *k,
				       const Synod__Definition__Side *side);
/* Likewise for a task, which may read any table of its connection. */
const struct connector *translate_connection(const struct connector *k,
					     const struct catalog *catalog,
					     uint32_t connection_id);
const struct connector *translate_plain(const struct connector *k);

/* -- capture.c --------------------------------------------------------------
 */
struct translate_capture;

/* Replaces the tables of the setup, which it borrows, by those that the
 * connector is to be opened with. These live as long as the result. */
struct translate_capture *translate_capture_new(const struct connector *k,
						struct capture_setup *setup);
void translate_capture_free(struct translate_capture *t); /* accepts NULL */
/* What a poll has put into w, with is_apart_later. It stays set only if
 * is_converted_later. After an error the poll is lost, so the capture must be
 * closed; the error is never ERR_CLOSED. */
int translate_polled(struct translate_capture *t, struct capture_handle *h,
		     struct change_writer *w, bool is_converted_later,
		     struct err *e);
/* Waits until a new read sees the last poll's transactions, which are in the
 * stream a moment earlier. Fails like translate_polled. */
int translate_await_visible(const struct connector *k, struct capture_handle *h,
			    struct err *e);
/* A table whose references may have been translated wrongly, because a poll has
 * changed the key of a parent. Each is returned once; 0: no more. Accepts NULL.
 */
uint32_t translate_take_suspect(struct translate_capture *t);
/* As capture.probe. */
int translate_probe(struct translate_capture *t, struct capture_handle *h,
		    const struct capture_probe *probe, struct err *e);

/* -- apply.c ----------------------------------------------------------------
 */
struct translate_apply;

/* As translate_capture_new. The handle is read from *h when it is needed. */
struct translate_apply *translate_apply_new(const struct connector *k,
					    struct apply_setup *setup,
					    struct apply_handle *const *h);
/* Before the handle is closed. Accepts NULL. */
void translate_apply_stop(struct translate_apply *t);
/* After it is closed. Accepts NULL. */
void translate_apply_free(struct translate_apply *t);
/* As apply.submit, apply.references.list_dependencies and apply.monitor.find.
 */
int translate_write(struct translate_apply *t, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e);
int translate_refer(struct translate_apply *t, const struct apply_row *rows,
		    size_t n, struct row_deps *r, struct err *e);
int translate_find(struct translate_apply *t, const struct apply_row *row,
		   uint64_t *digest, struct err *e);

#endif
