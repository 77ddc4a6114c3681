# GitHub: the issues of one repository
url: https://api.github.com
vars: { repo: '' }
auth: { bearer: secret://github }
headers: { Accept: application/vnd.github+json, X-GitHub-Api-Version: '2022-11-28' }
limit: 60/1m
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
      author: { type: text, path: user.login, write: never }
      created_at: { type: timestamp, write: never }
    changes: { call: 'GET /repos/{repo}/issues?state=all&sort=created&direction=asc&per_page=100&since={since}', next: Link, every: 10s }
    get: 'GET /repos/{repo}/issues/{id}'
    create: 'POST /repos/{repo}/issues'
    update: 'PATCH /repos/{repo}/issues/{id}'
    deleted: { compare: 6h }
    webhook: { header: X-Hub-Signature-256, form: 'sha256={hex}', event: X-GitHub-Delivery, id: issue.number }
