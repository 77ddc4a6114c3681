# Zendesk Support: tickets with comments and attachments, users and organizations
vars: { origin: '', client: '' }
url: '{origin}'
auth: { token_url: '{origin}/oauth/tokens', client: '{client}', secret: secret://zendesk, scope: read write }
limit: { all: 200/1m, incremental: 10/1m }
# Not in the first release of this description, so `all` does not include it.
added:
  agents: all
tables:
  tickets:
    key: { new: uuid }
    version: updated_at
    step: 1s
    row: ticket
    rows: tickets
    fields:
      number: { type: int64, path: id, write: never }
      subject: text
      # The first comment. Zendesk requires one, and it cannot be changed.
      description:
        format: text
        write: create
        to: comment.body
        clear: Created by Synod.
        # The ticket's is_public is true as soon as any of its comments is public.
        public: { call: 'GET /api/v2/tickets/{id}/comments?per_page=1', when: [comments.0.public, comments.0.metadata.custom.synod_description] }
      status: text
      priority: text
      type: text
      tags: { type: json, clear: [] }
      assignee: { type: int64, path: assignee_id, references: users, by: email }
      requester: { type: int64, path: requester_id, references: users, by: email }
      organization_id: { type: int64, references: organizations }
    changes:
      first: 'GET /api/v2/incremental/tickets/cursor?start_time={since:s}'
      call: 'GET /api/v2/incremental/tickets/cursor?cursor={cursor}'
      cursor: after_cursor
      last: end_of_stream
      every: 30s
    get: { call: 'GET /api/v2/tickets/show_many?ids={id}', max: 100 }
    create: { call: POST /api/v2/tickets, once: Idempotency-Key, with: { comment: { body: Created by Synod., public: false }, metadata: { synod_description: true } } }
    update: { call: 'PUT /api/v2/tickets/{id}', guard: { safe_update: true, updated_stamp: '{version}' } }
    delete: 'DELETE /api/v2/tickets/{id}'
    deleted: { where: status = 'deleted' }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
  comments:
    parent: ticket
    key: { field: synod_key, new: uuid }
    # The note that carries a replicated attachment.
    skip: metadata.custom.synod_file
    fields:
      synod_key: { path: metadata.custom.synod_key, to: metadata.synod_key, write: create }
      ticket: { type: int64, references: tickets }
      body: { path: html_body, to: comment.html_body, format: html, write: create }
      author: { type: int64, path: author_id, references: users, by: name, byline: { in: body, when: metadata.custom.synod_key } }
    private: { when: [public = false], with: { comment: { public: false } }, otherwise: { comment: { public: true } } }
    list: { call: 'GET /api/v2/tickets/{parent}/comments', rows: comments, next: next_page, skip_first: [public, metadata.custom.synod_description] }
    create: { call: 'PUT /api/v2/tickets/{parent}', at: ticket, id: 'audit.events[type=Comment].id', reply: id }
    settle: 10s
    update: { call: 'PUT /api/v2/tickets/{parent}/comments/{id}/make_private', body: {}, reply: none }
  attachments:
    parent: ticket
    key: { new: uuid }
    # The other sides cannot tell that a file belongs to an internal note.
    only: _outer.public
    fields:
      ticket: { type: int64, references: tickets }
      filename: { path: file_name, write: create }
      content: { file: { url: content_url, size: size, name: filename } }
    list: { call: 'GET /api/v2/tickets/{parent}/comments?include_inline_images=true', rows: comments, each: attachments, next: next_page }
    create:
      call: 'PUT /api/v2/tickets/{parent}'
      body: { ticket: { comment: { body: 'Attached: {filename}', public: false, uploads: ['{token}'] }, metadata: { synod_file: true } } }
      upload: { call: 'POST /api/v2/uploads?filename={filename}', token: upload.token, id: upload.attachment.id }
    settle: 10s
  users:
    key: { new: uuid }
    match: [email]
    inactive: suspended
    version: updated_at
    step: 1s
    row: user
    rows: users
    fields:
      name: text
      # An update would add a second address instead of changing this one.
      email: { write: create }
      phone: text
      organization_id: { type: int64, references: organizations }
    changes:
      first: 'GET /api/v2/incremental/users/cursor?start_time={since:s}'
      call: 'GET /api/v2/incremental/users/cursor?cursor={cursor}'
      cursor: after_cursor
      last: end_of_stream
      every: 30s
    get: { call: 'GET /api/v2/users/show_many?ids={id}', max: 100 }
    search: 'GET /api/v2/users/search?query={key}'
    create: { call: POST /api/v2/users, with: { skip_verify_email: true } }
    # The export omits the last minute.
    settle: 2m
    update: 'PUT /api/v2/users/{id}'
    delete: 'DELETE /api/v2/users/{id}'
    deleted: { where: active = false }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
  # The users who can be assigned a ticket.
  agents:
    rows: users
    skip: role = 'end-user'
    fields: { id: int64, email: { write: never } }
    get: { call: 'GET /api/v2/users/show_many?ids={id}', max: 100 }
    search: 'GET /api/v2/users/search?query={key}'
  organizations:
    key: { new: uuid }
    match: [name]
    version: updated_at
    step: 1s
    row: organization
    rows: organizations
    fields:
      name: text
      details: text
      notes: text
    changes:
      first: 'GET /api/v2/incremental/organizations?start_time={since:s}'
      call: 'GET /api/v2/incremental/organizations?start_time={cursor}'
      cursor: end_time
      last: end_of_stream
      every: 1m
    get: { call: 'GET /api/v2/organizations/show_many?ids={id}', max: 100 }
    create: POST /api/v2/organizations
    settle: 2m
    update: 'PUT /api/v2/organizations/{id}'
    delete: 'DELETE /api/v2/organizations/{id}'
    deleted: { where: deleted_at }
    webhook: { header: X-Zendesk-Webhook-Signature, time: X-Zendesk-Webhook-Signature-Timestamp, sign: '{time}{body}', form: '{base64}', id: detail.id }
