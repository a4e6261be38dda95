# Coordinator 2 of three on one machine. Paths are relative to this file. docs/reference/configuration.md explains all keys.
#
#   choir coordinator --join c2.token --config c2.yaml   once: asks to join; choir cluster approve c2 lets it in
#   choir coordinator --config c2.yaml                      from then on

# Name of this coordinator; it is in its certificate and cannot change.
name: c2

# Name of the federation. A coordinator that joins need not give it; if it does, it must be the right one.
cluster: shop

# Where nodes, people and the other coordinators reach it: one TCP port for everything. It is written into tokens and
# the audit log. Behind NAT or in a container, set listen to the local address.
address: 127.0.0.1:7102
# listen: 0.0.0.0:7102

# Directory for keys, log and models. Only one process may use it.
dir: c2

# Loopback listener for /healthz, /readyz and /metrics. Leave it out to have none.
health: 127.0.0.1:9102

# Log on standard error: text or json; debug, info, warn or error. SIGHUP applies a new level.
log: text
level: info
