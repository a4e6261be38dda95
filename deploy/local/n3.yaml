# Node 3 of three on one machine. Paths are relative to this file. docs/reference/configuration.md explains all keys.
#
#   choir node --join-file n3.token --config n3.yaml   once: enrols it with a token, then runs
#   choir node --config n3.yaml                        from then on

# Name of this node in the federation; it is in its certificate and cannot change. Default: the machine's.
name: n3

# Directory for keys, data and unfinished work. Only one process may use it.
dir: n3

# Prediction server (Open Inference Protocol). On loopback it is open to this machine; any other address needs the keys
# certificate and key, and callers need the bearer token in http.token in dir. "" means none.
http: 127.0.0.1:8082

# Loopback listener for /healthz, /readyz and /metrics. Leave it out to have none.
health: 127.0.0.1:9203

# Log on standard error: text or json; debug, info, warn or error. SIGHUP applies a new level.
log: text
level: info
