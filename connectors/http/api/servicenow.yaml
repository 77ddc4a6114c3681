# ServiceNow: incidents, users and departments
vars: { user: '' }
auth: { user: '{user}', password: secret://servicenow }
limit: 5/s
# Not in the first release of this description, so `all` does not include them.
added:
  incident: [close_code, close_notes, caller, assignee]
  sys_user: all
  cmn_department: all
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
      # The default data policy requires these two to resolve or close an incident.
      close_code: { type: text, clear: '' }
      close_notes: { type: text, clear: '' }
      caller: { path: caller_id.value, to: caller_id, clear: '', references: sys_user, by: email }
      assignee: { path: assigned_to.value, to: assigned_to, clear: '', references: sys_user, by: email }
    changes:
      call: 'GET /api/now/v2/table/incident?sysparm_query=sys_updated_on>={since:sql}^ORDERBYsys_created_on^ORDERBYsys_id&sysparm_fields=sys_id,sys_updated_on&sysparm_limit=500'
      next: Link
      every: 10s
    get: 'GET /api/now/v2/table/incident/{id}'
    create: { call: POST /api/now/v2/table/incident, body: '{values}' }
    # Not in sysparm_query, where a ^ in the key would start another condition.
    find: { call: 'GET /api/now/v2/table/incident?correlation_id={key}&sysparm_fields=sys_id,sys_updated_on', settle: 2m }
    update: { call: 'PATCH /api/now/v2/table/incident/{id}', body: '{values}' }
    delete: 'DELETE /api/now/v2/table/incident/{id}'
    deleted: { compare: 6h }
  sys_user:
    id: sys_id
    key: { field: employee_number }
    match: [email]
    inactive: locked_out = true
    version: sys_updated_on
    step: 1s
    row: result
    rows: result
    fields:
      employee_number: text
      user_name: { write: create }
      first_name: { clear: '' }
      last_name: { clear: '' }
      email: { clear: '' }
      title: { clear: '' }
      phone: { clear: '' }
      active: { type: bool, on_delete: false }
      # ServiceNow locks a user who is deactivated, but does not unlock one who returns.
      locked_out: { type: bool, on_delete: true }
      manager: { references: sys_user, clear: '' }
      department: { references: cmn_department, by: name, clear: '' }
    changes:
      call: 'GET /api/now/v2/table/sys_user?sysparm_query=sys_updated_on>={since:sql}^ORDERBYsys_created_on^ORDERBYsys_id&sysparm_fields={name}&sysparm_exclude_reference_link=true&sysparm_limit=500'
      next: Link
      every: 1m
    get: { call: 'GET /api/now/v2/table/sys_user?sysparm_query=sys_idIN{id}&sysparm_exclude_reference_link=true&sysparm_limit=50', max: 50 }
    search: 'GET /api/now/v2/table/sys_user?{name}={key}&sysparm_exclude_reference_link=true'
    create: { call: 'POST /api/now/v2/table/sys_user?sysparm_exclude_reference_link=true', body: '{values}' }
    find: { call: 'GET /api/now/v2/table/sys_user?employee_number={key}&sysparm_fields=sys_id,sys_updated_on', settle: 2m }
    update: { call: 'PATCH /api/now/v2/table/sys_user/{id}?sysparm_exclude_reference_link=true', body: '{values}' }
    deleted: { compare: 6h }
  cmn_department:
    id: sys_id
    key: { new: uuid }
    version: sys_updated_on
    step: 1s
    row: result
    rows: result
    fields:
      name: text
    changes:
      call: 'GET /api/now/v2/table/cmn_department?sysparm_query=sys_updated_on>={since:sql}^ORDERBYsys_created_on^ORDERBYsys_id&sysparm_fields={name}&sysparm_limit=500'
      next: Link
      every: 10m
    get: 'GET /api/now/v2/table/cmn_department/{id}'
    search: 'GET /api/now/v2/table/cmn_department?{name}={key}'
requires:
  roles:
    for: sys_user
    call: 'GET /api/now/v2/table/sys_user_has_role?sysparm_query=user=javascript:gs.getUserID()^role.nameINadmin,user_admin&sysparm_fields=sys_id&sysparm_limit=1'
    # An access rule can grant the same to another role.
    optional: true
    denied: the role user_admin
    write: { the role user_admin: result.0 }
