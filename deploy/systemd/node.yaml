# The node of this machine. docs/reference/configuration.md explains all keys.

# Name of this node in the federation. It is in its certificate and cannot change. Left out: the machine's.
# name: n1

# Keys, data and unfinished work.
dir: /var/lib/choir-node

# Prediction server, for programs on this machine.
http: 127.0.0.1:8080

# Answer only programs that send the token from http.token in dir.
# require_token: true

# Loopback listener for /healthz, /readyz and /metrics.
health: 127.0.0.1:9201
