# Example node file with common optional settings. `synodctl init` generates
# the node file for a host. For all settings, see man synod-node.yaml.
synod: 1
name: n1
cluster: prod
data: /var/lib/synod/data
members:
  n1: 10.0.0.1:7400
  n2: 10.0.0.2:7400
  n3: 10.0.0.3:7400
admin:
  socket: /run/synod/admin.sock
  listen: 10.0.0.1:7410
  roles: required
tls: { ca: ca.crt, cert: node.crt, key: node.key }
http:
  listen: 127.0.0.1:7420 # /metrics, /livez, /readyz
page:
  listen: 127.0.0.1:7430 # console; log in with synodctl console token
limits:
  log: 64GiB
