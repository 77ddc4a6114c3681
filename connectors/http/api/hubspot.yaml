# HubSpot CRM: contacts and companies
url: https://api.hubapi.com
vars: { key_field: synod_key }
auth: { bearer: secret://hubspot }
limit: { all: 100/10s, search: 4/s }
tables:
  contacts:
    key: { field: '{key_field}', new: uuid }
    match: [email]
    version: updatedAt
    at: properties
    rows: results
    fields:
      email: { type: text, clear: '' }
      firstname: { type: text, clear: '' }
      lastname: { type: text, clear: '' }
      phone: { type: text, clear: '' }
      company: { type: text, clear: '' }
      jobtitle: { type: text, clear: '' }
    changes:
      call: POST /crm/v3/objects/contacts/search
      body:
        filterGroups: [{ filters: [{ propertyName: lastmodifieddate, operator: BETWEEN, value: '{since:ms}', highValue: '{now:ms}' }] }]
        sorts: [{ propertyName: lastmodifieddate, direction: ASCENDING }]
        properties: [lastmodifieddate]
        limit: 200
        after: '{page}'
      next: paging.next.after
      cap: 10000
      overlap: 5m
      every: 10s
    get: { call: POST /crm/v3/objects/contacts/batch/read, max: 100, body: { properties: ['{name}'], inputs: [{ id: '{id}' }] } }
    upsert: { call: POST /crm/v3/objects/contacts/batch/upsert, reply: id, body: { inputs: [{ idProperty: '{key_field}', id: '{key}', properties: '{values}' }] }, row: results.0, error: errors }
    update: { call: 'PATCH /crm/v3/objects/contacts/{id}', reply: none }
    delete: 'DELETE /crm/v3/objects/contacts/{id}'
    deleted: { call: 'GET /crm/v3/objects/contacts?archived=true&limit=100&after={page}', next: paging.next.after, every: 10m, compare: 24h }
  companies:
    key: { field: '{key_field}', new: uuid }
    match: [domain]
    version: updatedAt
    at: properties
    rows: results
    fields:
      name: { type: text, clear: '' }
      domain: { type: text, clear: '' }
      phone: { type: text, clear: '' }
      city: { type: text, clear: '' }
      country: { type: text, clear: '' }
    changes:
      call: POST /crm/v3/objects/companies/search
      body:
        filterGroups: [{ filters: [{ propertyName: hs_lastmodifieddate, operator: BETWEEN, value: '{since:ms}', highValue: '{now:ms}' }] }]
        sorts: [{ propertyName: hs_lastmodifieddate, direction: ASCENDING }]
        properties: [hs_lastmodifieddate]
        limit: 200
        after: '{page}'
      next: paging.next.after
      cap: 10000
      overlap: 5m
      every: 10s
    get: { call: POST /crm/v3/objects/companies/batch/read, max: 100, body: { properties: ['{name}'], inputs: [{ id: '{id}' }] } }
    upsert: { call: POST /crm/v3/objects/companies/batch/upsert, reply: id, body: { inputs: [{ idProperty: '{key_field}', id: '{key}', properties: '{values}' }] }, row: results.0, error: errors }
    update: { call: 'PATCH /crm/v3/objects/companies/{id}', reply: none }
    delete: 'DELETE /crm/v3/objects/companies/{id}'
    deleted: { call: 'GET /crm/v3/objects/companies?archived=true&limit=100&after={page}', next: paging.next.after, every: 10m, compare: 24h }
