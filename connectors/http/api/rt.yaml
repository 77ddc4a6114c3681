# Request Tracker 5: the tickets of one queue
vars: { queue: General }
auth: { header: Authorization, prefix: 'token ', value: secret://rt }
limit: 20/s
tables:
  tickets:
    id: id
    key: { new: uuid }
    version: ETag
    changed: LastUpdated
    step: 1s
    fields:
      number: { type: int64, path: id, write: never }
      subject: { type: text, path: Subject, clear: '' }
      status: { type: text, path: Status }
      created_at: { type: timestamp, path: Created, write: never }
    changes:
      call: "GET /REST/2.0/tickets?query=Queue%3D'{queue}'%20AND%20LastUpdated%3E%3D'{since:sql}'&fields=LastUpdated&orderby=id&per_page=100&page={page}"
      rows: items
      next: count
    get: 'GET /REST/2.0/ticket/{id}'
    create: { call: POST /REST/2.0/ticket, reply: id, with: { Queue: '{queue}' } }
    update: { call: 'PUT /REST/2.0/ticket/{id}', guard: If-Match, reply: none }
    delete: 'DELETE /REST/2.0/ticket/{id}'
    deleted: { where: Status = 'deleted', compare: 1h }
