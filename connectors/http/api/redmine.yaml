# Redmine 5: projects and issues, with notes and attachments
vars: { user_id: '' }
auth: { header: X-Redmine-API-Key, value: secret://redmine }
omits_empty: true
limit: 20/s
transitions:
  # Redmine ignores a status that the workflow does not allow.
  issues:
    field: status
    list: 'GET /issues/{id}.json?include=allowed_statuses'
    rows: issue.allowed_statuses
    to: name
    call: 'PUT /issues/{id}.json'
    send: issue.status_id
tables:
  projects:
    key: { mark: description, new: uuid }
    match: [identifier]
    version: updated_on
    step: 1s
    row: project
    rows: projects
    fields:
      name: text
      identifier: { write: create }
      description: { clear: '' }
      parent: { type: int64, path: parent.id, to: parent_id, references: projects, clear: '' }
    changes: { call: 'GET /projects.json?limit=100&offset={page}', next: offset, every: 1m }
    get: 'GET /projects/{id}.json'
    create: { call: POST /projects.json, reply: id, with: { is_public: false } }
    update: { call: 'PUT /projects/{id}.json', reply: none }
    deleted: { compare: 1h }
  issues:
    key: { mark: description, new: uuid }
    version: updated_on
    step: 1s
    row: issue
    rows: issues
    private:
      when: is_private
      skip: true
      with: { is_private: true }
      # Redmine ignores the flag of an account that may not set it.
      check:
        call: GET /users/current.json
        when: user.admin
        hint: Redmine could publish this private issue; use an administrator's API key, and replay the row
    fields:
      number: { type: int64, path: id, write: never }
      project: { type: int64, path: project.id, to: project_id, references: projects }
      subject: text
      description: { clear: '' }
      status: { path: status.name }
      tracker: { type: int64, path: tracker.id, to: tracker_id, references: trackers, by: name }
      priority: { type: int64, path: priority.id, to: priority_id, references: priorities, by: name }
      assignee: { type: int64, path: assigned_to.id, to: assigned_to_id, references: users, by: email, clear: '' }
      parent: { type: int64, path: parent.id, to: parent_issue_id, references: issues, clear: '' }
      due_date: { type: date, clear: '' }
    changes: { call: 'GET /issues.json?status_id=*&updated_on=%3E%3D{since}&sort=id&limit=100&offset={page}', next: offset, every: 10s }
    get: 'GET /issues/{id}.json'
    create: { call: POST /issues.json, reply: id }
    settle: 10s
    update: { call: 'PUT /issues/{id}.json', reply: none }
    delete:
      call: 'DELETE /issues/{id}.json'
      check:
        call: 'GET /issues/{id}.json?include=children'
        when: issue.children = null
        hint: Redmine would delete the issue's subtasks too; detach or delete them, and replay the row
    deleted: { compare: 1h }
  comments:
    parent: issue
    key: { mark: body, new: uuid }
    # A journal entry that only records changed fields.
    skip: [notes = '', notes = null]
    fields:
      issue: { type: int64, references: issues }
      body: { path: notes }
      author: { path: user.name, byline: { in: body, when: "user.id = '{user_id}'" } }
    private:
      when: [private_notes]
      with: { private_notes: true }
      otherwise: { private_notes: false }
      # Without this permission in the issue's project, Redmine ignores the flag.
      check:
        - call: 'GET /issues/{parent}.json'
          follow: issue.project
          hint: Redmine would publish this private note; give Synod's account a role in the project with the permission "Set notes as private", and replay the row
        - { call: 'GET /users/current.json?include=memberships', when: user.admin, follow: 'user.memberships[project.id={id}].roles' }
        - { call: 'GET /roles/{id}.json', when: role.permissions contains 'set_notes_private' }
    list: { call: 'GET /issues/{parent}.json?include=journals', rows: issue.journals }
    create: { call: 'PUT /issues/{parent}.json', row: issue, reply: none }
    settle: 10s
    update: { call: 'PUT /journals/{id}.json', row: journal, reply: none }
    delete: { call: 'PUT /journals/{id}.json', body: { journal: { notes: '' } } }
  attachments:
    parent: issue
    key: { new: uuid }
    fields:
      issue: { type: int64, references: issues }
      filename: { write: create }
      content: { file: { call: 'GET /attachments/download/{id}', size: filesize, name: filename } }
    # Redmine records the files of a private note in a journal entry of their own.
    # Its notes are null, whereas those of a plain upload are empty.
    private:
      owners: issue.journals
      owns: "details[name={id}].property = 'attachment'"
      when: [notes = null, private_notes]
      skip: true
    list: { call: 'GET /issues/{parent}.json?include=attachments,journals', rows: issue.attachments }
    create:
      call: 'PUT /issues/{parent}.json'
      body: { issue: { uploads: [{ token: '{token}', filename: '{filename}' }] } }
      upload: { call: 'POST /uploads.json?filename={filename}', token: upload.token, id: upload.id, headers: { Content-Type: application/octet-stream } }
    settle: 10s
    delete: 'DELETE /attachments/{id}.json'
  users:
    row: user
    rows: users
    fields:
      id: int64
      login: { write: never }
      email: { path: mail, write: never }
    changes: { call: 'GET /users.json?status=&limit=100&offset={page}', next: offset, every: 1h }
    get: 'GET /users/{id}.json'
    search: 'GET /users.json?name={key}&limit=100'
  # These two have no request for one record, so `get` reads the whole list.
  trackers:
    rows: trackers
    fields: { id: int64, name: { write: never } }
    changes: { call: GET /trackers.json, every: 1h }
    get: { call: 'GET /trackers.json?ids={id}', max: 100 }
  priorities:
    rows: issue_priorities
    fields: { id: int64, name: { write: never } }
    changes: { call: GET /enumerations/issue_priorities.json, every: 1h }
    get: { call: 'GET /enumerations/issue_priorities.json?ids={id}', max: 100 }
