# The APIs that Synod knows: each has its NAME.yaml here.
set(api_known
  couchdb directus erpnext gitea github hubspot jira odoo rt salesforce
  servicenow woocommerce workday zendesk
)
