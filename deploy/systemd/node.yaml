# Configuration of this machine's node. See docs/reference/configuration.md for all keys.

# Name of this node in the federation. It is part of the certificate and cannot be changed later.
# The default is the machine's host name.
# name: n1

# Directory for keys, data and unfinished work.
dir: /var/lib/choir-node

# Prediction server, for programs on this machine.
http: 127.0.0.1:8080

# Serve only clients that send the token from predict.token or http.token in dir.
# require_token: true

# Loopback listener for /healthz, /readyz and /metrics.
health: 127.0.0.1:9201
