# Gitea: the issues of one repository
vars: { repo: '' }
auth: { header: Authorization, prefix: 'token ', value: secret://gitea }
limit: 50/s
tables:
  issues:
    id: number
    key: { mark: body, new: uuid }
    version: updated_at
    step: 1s
    skip: pull_request
    fields:
      number: { type: int64, write: never }
      title: text
      body: { type: text, clear: '' }
      state: text
      due_date: { type: timestamp, clear: { unset_due_date: true } }
      author: { type: text, path: user.login, write: never }
      created_at: { type: timestamp, write: never }
    changes: { call: 'GET /api/v1/repos/{repo}/issues?state=all&type=issues&limit=50&since={since}', next: Link, every: 5s }
    get: 'GET /api/v1/repos/{repo}/issues/{id}'
    create: 'POST /api/v1/repos/{repo}/issues'
    update: 'PATCH /api/v1/repos/{repo}/issues/{id}'
    delete: 'DELETE /api/v1/repos/{repo}/issues/{id}'
    deleted: { compare: 1h }
    webhook: { header: X-Hub-Signature-256, form: 'sha256={hex}', event: X-Gitea-Delivery, id: issue.number }
