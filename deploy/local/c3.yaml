# Coordinator 3 of 3 on one machine. Paths are relative to this file.
# See docs/reference/configuration.md for all keys.
#
#   choir coordinator --join c3.token --config c3.yaml   first start; approve it with choir cluster approve c3
#   choir coordinator --config c3.yaml                   later starts

# Name of this coordinator. It is part of the certificate and cannot be changed later.
name: c3

# Name of the federation. It is optional for a coordinator that joins, but must match if it is set.
cluster: shop

# Address at which nodes, users and other coordinators reach this coordinator. All traffic uses this
# one TCP port. The address is recorded in tokens and the audit log. Behind NAT or in a container,
# set listen to the local address.
address: 127.0.0.1:7103
# listen: 0.0.0.0:7103

# Directory for keys, the log and models. Only one process may use it.
dir: c3

# Loopback listener for /healthz, /readyz and /metrics. Omit the key to disable it.
health: 127.0.0.1:9103

# Log format (text or json) and level (debug, info, warn or error). Logs go to standard error. Send
# SIGHUP to apply a new level.
log: text
level: info
