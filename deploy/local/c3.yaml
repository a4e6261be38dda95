# Coordinator 3 of three on one machine. Paths are relative to this file. docs/reference/configuration.md explains all keys.
#
#   choir coordinator --join c3.token --config c3.yaml   once: asks to join; choir cluster approve c3 lets it in
#   choir coordinator --config c3.yaml                      from then on

# Name of this coordinator; it is in its certificate and cannot change.
name: c3

# Name of the federation. A coordinator that joins need not give it; if it does, it must be the right one.
cluster: shop

# Where nodes, people and the other coordinators reach it: one TCP port for everything. It is written into tokens and
# the audit log. Behind NAT or in a container, set listen to the local address.
address: 127.0.0.1:7103
# listen: 0.0.0.0:7103

# Directory for keys, log and models. Only one process may use it.
dir: c3

# Loopback listener for /healthz, /readyz and /metrics. Leave it out to have none.
health: 127.0.0.1:9103

# Log on standard error: text or json; debug, info, warn or error. SIGHUP applies a new level.
log: text
level: info
