# Coordinator 1 of 3 on one machine. Paths are relative to this file.
# See docs/reference/configuration.md for all keys.
#
#   choir coordinator --bootstrap --config c1.yaml     first start: creates the federation
#   choir coordinator --config c1.yaml                 later starts

# Name of this coordinator. It is part of the certificate and cannot be changed later.
name: c1

# Name of the federation. It is optional for a coordinator that joins, but must match if it is set.
cluster: shop

# Address at which nodes, users and other coordinators reach this coordinator. All traffic uses this
# one TCP port. The address is recorded in tokens and the audit log. Behind NAT or in a container,
# set listen to the local address.
address: 127.0.0.1:7101
# listen: 0.0.0.0:7101

# Directory for keys, the log and models. Only one process may use it.
dir: c1

# Loopback listener for /healthz, /readyz and /metrics. Omit the key to disable it.
health: 127.0.0.1:9101

# Log format (text or json) and level (debug, info, warn or error). Logs go to standard error. Send
# SIGHUP to apply a new level.
log: text
level: info
