# The APIs that Synod knows: each has its NAME.yaml here.
set(api_known
  directus erpnext gitea github hubspot jira odoo salesforce servicenow
  woocommerce workday zendesk
)
