# ServiceNow: incidents
vars: { user: '' }
auth: { user: '{user}', password: secret://servicenow }
limit: 5/s
tables:
  incident:
    id: sys_id
    key: { field: correlation_id, new: uuid }
    version: sys_updated_on
    step: 1s
    row: result
    rows: result
    fields:
      number: { type: text, write: never }
      short_description: { type: text, clear: '' }
      description: { type: text, clear: '' }
      state: text
      urgency: text
      impact: text
      priority: { type: text, write: never }
    changes:
      call: 'GET /api/now/v2/table/incident?sysparm_query=sys_updated_on>={since:sql}^ORDERBYsys_created_on^ORDERBYsys_id&sysparm_fields=sys_id,sys_updated_on&sysparm_limit=500'
      next: Link
      every: 10s
    get: 'GET /api/now/v2/table/incident/{id}'
    create: { call: POST /api/now/v2/table/incident, body: '{values}' }
    find: { call: 'GET /api/now/v2/table/incident?sysparm_query=correlation_id={key}&sysparm_fields=sys_id,sys_updated_on', settle: 2m }
    update: { call: 'PATCH /api/now/v2/table/incident/{id}', body: '{values}' }
    delete: 'DELETE /api/now/v2/table/incident/{id}'
    deleted: { compare: 6h }
