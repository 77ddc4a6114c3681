# Zendesk Support, with keys in external_id. Superseded by zendesk-support
vars: { email: '' }
auth: { user: '{email}/token', password: secret://zendesk }
limit: { all: 200/1m, incremental: 10/1m }
tables:
  tickets:
    key: { field: external_id, new: uuid }
    version: updated_at
    step: 1s
    row: ticket
    rows: tickets
    fields:
      subject: text
      status: text
      priority: text
      type: text
      requester_id: { type: int64, references: users }
      assignee_id: { type: int64, references: users }
      # The first comment. Zendesk requires one, and it cannot be changed.
      description:
        type: text
        write: create
        to: comment.body
        clear: Created by Synod.
        # The ticket's is_public is true as soon as any of its comments is public.
        public: { call: 'GET /api/v2/tickets/{id}/comments.json?per_page=1', when: [comments.0.public, comments.0.metadata.custom.synod_description] }
    changes:
      first: 'GET /api/v2/incremental/tickets/cursor.json?start_time={since:s}'
      call: 'GET /api/v2/incremental/tickets/cursor.json?cursor={cursor}'
      cursor: after_cursor
      last: end_of_stream
      every: 30s
    get: { call: 'GET /api/v2/tickets/show_many.json?ids={id}', max: 100 }
    create: { call: POST /api/v2/tickets.json, once: Idempotency-Key, with: { comment: { body: Created by Synod., public: false }, metadata: { synod_description: true } } }
    find: 'GET /api/v2/tickets.json?external_id={key}'
    update: { call: 'PUT /api/v2/tickets/{id}.json', guard: { safe_update: true, updated_stamp: '{version}' } }
    delete: 'DELETE /api/v2/tickets/{id}.json'
    deleted: { where: status = 'deleted' }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
  users:
    key: { field: external_id, new: uuid }
    version: updated_at
    step: 1s
    inactive: suspended
    row: user
    rows: users
    fields:
      name: text
      email: { type: text, write: create }
      phone: text
      organization_id: { type: int64, references: organizations }
    changes:
      first: 'GET /api/v2/incremental/users/cursor.json?start_time={since:s}'
      call: 'GET /api/v2/incremental/users/cursor.json?cursor={cursor}'
      cursor: after_cursor
      last: end_of_stream
      every: 30s
    get: { call: 'GET /api/v2/users/show_many.json?ids={id}', max: 100 }
    create: { call: POST /api/v2/users.json, with: { skip_verify_email: true } }
    find: 'GET /api/v2/users/show_many.json?external_ids={key}'
    update: { call: 'PUT /api/v2/users/{id}.json' }
    delete: 'DELETE /api/v2/users/{id}.json'
    deleted: { where: active = false }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
  organizations:
    key: { field: external_id, new: uuid }
    version: updated_at
    step: 1s
    row: organization
    rows: organizations
    fields:
      name: text
      details: text
      notes: text
    changes:
      first: 'GET /api/v2/incremental/organizations.json?start_time={since:s}'
      call: 'GET /api/v2/incremental/organizations.json?start_time={cursor}'
      cursor: end_time
      last: end_of_stream
      every: 1m
    get: { call: 'GET /api/v2/organizations/show_many.json?ids={id}', max: 100 }
    create: POST /api/v2/organizations.json
    find: 'GET /api/v2/organizations/show_many.json?external_ids={key}'
    update: { call: 'PUT /api/v2/organizations/{id}.json' }
    delete: 'DELETE /api/v2/organizations/{id}.json'
    deleted: { where: deleted_at }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
