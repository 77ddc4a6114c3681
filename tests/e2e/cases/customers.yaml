# The ERP is hardly polled: what is done there arrives by its webhooks.
synod: 1
connections:
  crm:
    type: http
    url: $0
    auth: { token_url: $0/oauth/token, client: synod, secret: secret://secret }
    tables:
      contacts:
        key: { field: number, new: uuid }
        match: [email]
        version: version
        changed: updated_at
        rows: rows
        settle: 200ms
        fields: { email: text, company: text, phone: text }
        changes:
          call: GET /api/contacts?since={since}&after={page}
          next: next
          every: 200ms
          overlap: 2s
        deleted: { call: 'GET /api/contacts/deleted?since={since}&after={page}', next: next, every: 500ms }
        get: { call: POST /api/contacts/batch/get, max: 20, body: { ids: ['{id}'] } }
        upsert: { call: 'POST /api/contacts/batch/upsert?field=number', max: 20, body: { rows: [{ number: '{key}', fields: '{values}' }] } }
        update: { call: POST /api/contacts/batch/update, max: 20, body: { rows: [{ id: '{id}', fields: '{values}' }] } }
        delete: DELETE /api/contacts/{id}
  erp:
    type: http
    url: $1
    auth: { bearer: secret://secret }
    tables:
      debtors:
        key: { field: reference, new: uuid }
        match: [mail]
        version: version
        changed: updated_at
        rows: rows
        settle: 200ms
        fields: { mail: text, name1: text, tel: text }
        changes: { call: 'GET /api/debtors?since={since}', next: Link, every: 1h }
        webhook: { secret: secret://secret, header: X-Mock-Signature, form: 'sha256={hex}', event: X-Mock-Event, id: record.id }
        get: GET /api/debtors/{id}
        create: { call: POST /api/debtors, once: Idempotency-Key }
        update: { call: 'PATCH /api/debtors/{id}', guard: If-Match }
        delete: DELETE /api/debtors/{id}
syncs:
  customers:
    between: [crm, erp]
    tables:
      - crm: contacts
        erp: debtors
        key: { crm: number, erp: reference }
        fields:
          - { crm: email, erp: mail }
          - { crm: company, erp: name1 }
          - { crm: phone, erp: tel }
