# Node 1 of 3 on one machine. Paths are relative to this file.
# See docs/reference/configuration.md for all keys.
#
#   choir node --join-file n1.token --config n1.yaml   first start: enrols with a token, then runs
#   choir node --config n1.yaml                        later starts

# Name of this node in the federation. It is part of the certificate and cannot be changed later.
# The default is the machine's host name.
name: n1

# Directory for keys, data and unfinished work. Only one process may use it.
dir: n1

# Address of the prediction server (Open Inference Protocol); "" disables it. On loopback, any
# program on this machine can use it. Any other address requires the certificate and key settings,
# and clients must send the bearer token from the file http.token in dir.
http: 127.0.0.1:8080

# Loopback listener for /healthz, /readyz and /metrics. Omit the key to disable it.
health: 127.0.0.1:9201

# Log format (text or json) and level (debug, info, warn or error). Logs go to standard error. Send
# SIGHUP to apply a new level.
log: text
level: info
