# The coordinator of this machine. docs/reference/configuration.md explains all keys.

# Name of this coordinator: another one on each machine. It is in its certificate and cannot change.
name: c1

# Name of the federation that it founds. One that joins has the same, or none.
cluster: choir

# Where nodes, people and the other coordinators reach it: this machine's name in DNS and a TCP port. It cannot change later.
# With 127.0.0.1 only this machine reaches it.
address: 127.0.0.1:7101
# listen: 0.0.0.0:7101     # where it listens, if not at address

# Keys, log and models.
dir: /var/lib/choir-coordinator

# Loopback listener for /healthz, /readyz and /metrics.
health: 127.0.0.1:9101
