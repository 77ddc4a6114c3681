# The tracker has no field for our key, and its search is late.
synod: 1
connections:
  tracker:
    type: http
    url: $0
    auth: { bearer: secret://secret }
    tables:
      issues:
        key: { mark: notes, new: uuid }
        version: version
        changed: updated_at
        rows: rows
        settle: 200ms
        fields: { title: text, body: text, state: text, notes: text }
        changes: { call: 'GET /api/issues?since={since}', next: Link, every: 200ms, overlap: 2s }
        get: GET /api/issues/{id}
        create: POST /api/issues
        find: { call: 'GET /api/issues/find?field=notes&contains={key}', settle: 500ms }
        update: { call: 'PATCH /api/issues/{id}', guard: If-Match }
        delete: DELETE /api/issues/{id}
  desk:
    type: http
    url: $1
    auth: { bearer: secret://secret }
    tables:
      tickets:
        key: { field: external_id, new: uuid }
        version: version
        rows: rows
        settle: 200ms
        fields: { subject: text, text: text, status: text }
        changes: { call: 'GET /api/tickets/feed?cursor={cursor}', cursor: cursor, last: last, every: 200ms }
        deleted: { where: deleted = true }
        get: GET /api/tickets/{id}
        create: { call: POST /api/tickets, once: Idempotency-Key }
        update: { call: 'PATCH /api/tickets/{id}', guard: { if_version: '{version}' } }
        delete: DELETE /api/tickets/{id}
syncs:
  incidents:
    between: [tracker, desk]
    conflicts: { fields: { state: { prefer: tracker } } }
    tables:
      - tracker: issues
        desk: tickets
        key: { tracker: synod_key, desk: external_id }
        fields:
          - { tracker: title, desk: subject }
          - { tracker: body, desk: text }
          - { tracker: state, desk: status }
