# Jira Cloud (REST API v3): the issues of one project, with comments and attachments
vars: { email: '', project: '', issue_type: Task, role: Administrators, notify: 'false' }
auth: { user: '{email}', password: secret://jira }
limit: 10/s
transitions:
  issues:
    field: status
    list: 'GET /rest/api/3/issue/{id}/transitions'
    rows: transitions
    to: to.name
    call: 'POST /rest/api/3/issue/{id}/transitions'
    send: transition.id
tables:
  issues:
    key: { field: synod_key, new: uuid }
    version: fields.updated
    at: fields
    rows: issues
    fields:
      # An entity property, which needs no custom field and is not shown.
      synod_key: { path: /properties.synod.key, to: '/properties[key=synod].value.key', write: create }
      issue_key: { path: /key, write: never }
      summary: text
      description: { format: adf }
      duedate: date
      priority: { path: priority.name }
      status: { path: status.name }
      labels: { type: json, clear: [] }
      assignee: { path: assignee.accountId, references: users, by: email, clear: { assignee: null } }
    changes:
      call: POST /rest/api/3/search/jql
      body: { jql: 'project = "{project}" and updated >= {since:ms} order by updated asc', fields: [updated], maxResults: 100, nextPageToken: '{page}' }
      next: nextPageToken
      overlap: 10m
      every: 10s
    get:
      call: POST /rest/api/3/issue/bulkfetch
      body: { issueIdsOrKeys: ['{id}'], fields: ['*navigable'], properties: [synod] }
      max: 50
      error: issueErrors
    create: { call: POST /rest/api/3/issue, reply: id, with: { project: { key: '{project}' }, issuetype: { name: '{issue_type}' } } }
    settle: 5m
    update: { call: 'PUT /rest/api/3/issue/{id}?notifyUsers={notify}', reply: none }
    delete: 'DELETE /rest/api/3/issue/{id}'
    deleted: { compare: 6h }
    webhook: { header: X-Hub-Signature, form: 'sha256={hex}', event: X-Atlassian-Webhook-Identifier, id: issue.id }
  comments:
    parent: issue
    key: { field: synod_key, new: uuid }
    version: updated
    fields:
      synod_key: { path: 'properties[key=synod].value.key', write: create }
      issue: { references: issues }
      body: { format: adf }
      author: { path: author.displayName, byline: { in: body, when: 'properties[key=synod]' } }
    private:
      when: [visibility, jsdPublic = false]
      with: { visibility: { type: role, value: '{role}' }, properties: [{ key: sd.public.comment, value: { internal: true } }] }
      otherwise: { visibility: null }
    list: { call: 'GET /rest/api/3/issue/{parent}/comment?orderBy=created&expand=properties&maxResults=100&startAt={page}', rows: comments, next: offset }
    get: 'GET /rest/api/3/issue/{parent}/comment/{id}?expand=properties'
    create: { call: 'POST /rest/api/3/issue/{parent}/comment', reply: id }
    settle: 10s
    # Sent whole, so that an edit of the text cannot drop the restriction.
    update: { call: 'PUT /rest/api/3/issue/{parent}/comment/{id}?notifyUsers={notify}', whole: true, reply: none }
    delete: 'DELETE /rest/api/3/issue/{parent}/comment/{id}'
  attachments:
    parent: issue
    key: { new: uuid }
    fields:
      issue: { references: issues }
      filename: { write: create }
      content: { file: { call: 'GET /rest/api/3/attachment/content/{id}?redirect=false', size: size, name: filename } }
    list: { call: 'GET /rest/api/3/issue/{parent}?fields=attachment', rows: fields.attachment }
    create: { call: 'POST /rest/api/3/issue/{parent}/attachments', row: '0', upload: { form: file, headers: { X-Atlassian-Token: no-check } } }
    settle: 10s
    delete: 'DELETE /rest/api/3/attachment/{id}'
  users:
    id: accountId
    fields:
      email: { path: emailAddress, write: never }
      name: { path: displayName, write: never }
    changes: { call: 'GET /rest/api/3/users/search?maxResults=100&startAt={page}', next: offset, every: 1h }
    get: 'GET /rest/api/3/user?accountId={id}'
    search: 'GET /rest/api/3/user/search?query={key}'
requires:
  issues:
    for: issues
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=BROWSE_PROJECTS,CREATE_ISSUES,EDIT_ISSUES'
    read:
      the permission Browse Projects: permissions.BROWSE_PROJECTS.havePermission
    write:
      the permission Create Issues: permissions.CREATE_ISSUES.havePermission
      the permission Edit Issues: permissions.EDIT_ISSUES.havePermission
  status:
    for: issues.status
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=TRANSITION_ISSUES'
    write:
      the permission Transition Issues: permissions.TRANSITION_ISSUES.havePermission
  assignee:
    for: issues.assignee
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=USER_PICKER,ASSIGN_ISSUES'
    read:
      the permission Browse users and groups: permissions.USER_PICKER.havePermission
    write:
      the permission Assign Issues: permissions.ASSIGN_ISSUES.havePermission
  comments:
    for: comments
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=ADD_COMMENTS,EDIT_OWN_COMMENTS,EDIT_ALL_COMMENTS'
    write:
      the permission Add Comments: permissions.ADD_COMMENTS.havePermission
      the permission Edit Own Comments: [permissions.EDIT_OWN_COMMENTS.havePermission, permissions.EDIT_ALL_COMMENTS.havePermission]
  attachments:
    for: attachments
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=CREATE_ATTACHMENTS'
    write:
      the permission Create Attachments: permissions.CREATE_ATTACHMENTS.havePermission
  notify:
    for: issues
    skip: '{notify}'
    call: 'GET /rest/api/3/mypermissions?projectKey={project}&permissions=ADMINISTER,ADMINISTER_PROJECTS'
    write:
      the permission Administer Projects unless the variable notify is true: [permissions.ADMINISTER.havePermission, permissions.ADMINISTER_PROJECTS.havePermission]
  role:
    for: comments.private
    call: 'GET /rest/api/3/project/{project}/roledetails?currentMember=true'
    optional: true
    write: { 'the project role {role} to write private comments': '[name="{role}"]' }
  screen:
    for: [issues.summary, issues.description, issues.duedate, issues.priority, issues.labels, issues.assignee]
    lookup: 'GET /rest/api/3/issue/createmeta/{project}/issuetypes?maxResults=200'
    id: 'issueTypes[name="{issue_type}"].id'
    call: 'GET /rest/api/3/issue/createmeta/{project}/issuetypes/{id}?maxResults=200'
    write: { 'the field {field} on the create screen': 'fields[fieldId={field}]' }
