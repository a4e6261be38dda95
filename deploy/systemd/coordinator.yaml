# Configuration of this machine's coordinator. See docs/reference/configuration.md for all keys.

# Unique name of this coordinator. It is part of the certificate and cannot be changed later.
name: c1

# Name of the federation to create. When joining a federation, use its name or omit this key.
cluster: choir

# DNS name and TCP port at which nodes, users and other coordinators reach this coordinator. The
# address cannot be changed later. With 127.0.0.1, only this machine can connect.
address: 127.0.0.1:7101
# listen: 0.0.0.0:7101     # local address to listen on, if it differs from address

# Directory for keys, the log and models.
dir: /var/lib/choir-coordinator

# Loopback listener for /healthz, /readyz and /metrics.
health: 127.0.0.1:9101
