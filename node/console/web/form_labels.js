// Display names for the forms. A type or option that is missing here appears under its own name.

const TYPES = {
  sqlite: 'SQLite', postgresql: 'PostgreSQL', mariadb: 'MariaDB', mysql: 'MySQL', mongodb: 'MongoDB', opensearch: 'OpenSearch',
  http: 'Other HTTP API or webhook', files: 'Files or S3', mqtt: 'MQTT', nats: 'NATS JetStream', redis: 'Redis Streams',
  ldap: 'LDAP or Active Directory', duckdb: 'DuckDB', iceberg: 'Apache Iceberg',
};
const OPTIONS = new Map(Object.entries({
  ProfileId: 'Profile ID', ca: 'CA file', cert: 'Client certificate', origin: 'Instance URL', client: 'Client ID', secret: 'Client secret', bearer: 'Token',
  certificate: 'Certificate ID', bind: 'Bind DN', base: 'Base DN', repo: 'Repository', auth: 'Authentication', vars: 'Variables',
}));

// The variables of the built-in APIs have no descriptions of their own.
export const VARIABLES = {
  origin: 'Address of your instance, starting with https://.',
  client: 'ID (consumer key) of the OAuth application that Synod signs in as.',
  certificate: 'ID of the certificate that belongs to the private key.',
  email: 'Email address of the account that Synod signs in as.',
  user: 'Account that Synod signs in as.',
  project: 'Key of the project.',
  role: 'Project role that can read internal notes.',
  repo: 'Owner and name, as in acme/shop.',
  key_field: 'Custom field in which Synod stores the key of each record.',
  subsidiary: 'Internal ID of the subsidiary for new customers.',
  zone: 'Time zone of the server, as in +01:00.',
  tenant: 'Name of your tenant, as it appears in its URLs.',
  report: 'Name of the custom report.',
  ProfileId: 'ID of the profile that new users get.',
  owner: 'User who owns the report.',
  release: 'Version of the API.',
};

const sentence = name => name.replaceAll('_', ' ').replace(/^./, c => c.toUpperCase())
  .replace(/\b(url|uri|tls|sasl|ca|api|id|lsn|rdn|aws|iam|json)\b/gi, word => word.toUpperCase());

export const typeLabel = name => TYPES[name] ?? sentence(name);
export const optionLabel = name => OPTIONS.get(name) ?? sentence(name);
export const apiLabel = api => api.about.split(/:|,| \(/)[0];
