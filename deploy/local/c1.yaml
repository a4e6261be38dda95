# Coordinator 1 of three on one machine. Paths lie relative to this file.
#
#   choir coordinator --bootstrap --config c1.yaml     once: makes the federation
#   choir coordinator --config c1.yaml                 from then on

# Name of this coordinator; it stands in its certificate and cannot change.
name: c1

# Name of the federation. A coordinator that joins need not give it; if it does, it must be the right one.
cluster: shop

# Where nodes, people and the other coordinators reach it: one TCP port for everything. It stands in tokens and in the
# audit log. If it listens on another address than it is reached at (NAT, containers), say so in listen.
address: 127.0.0.1:7101
# listen: 0.0.0.0:7101

# Directory for keys, log and models. Only one process may use it.
dir: c1

# Loopback listener for /healthz, /readyz and /metrics. Leave it out to have none.
health: 127.0.0.1:9101

# Log on standard error: text or json; debug, info, warn or error. SIGHUP takes over a new level.
log: text
level: info

# What follows are defaults; leave them out unless you measured something.
#
# heartbeat: 500ms     # raft's timer; a dead leader is noticed after about two
# batch_updates: 8     # a batch of updates is committed at this many,
# batch_delay: 500ms   # or when its first has waited this long
# uploads: 16          # updates verified at once; more wait
# max_update: 268435456 # largest update in bytes
# epoch_life: 24h        # a new key for updates is made so often, and after each finished job
# officer: optional      # required: no job opens a round before an officer approves it; only an officer can take that back
#
# A second listener, for a Prometheus on another machine: it answers /metrics alone, to those who show the token.
#
# metrics:
#   listen: 0.0.0.0:9301
#   token_file: metrics.token # mode 0600, at least 16 characters: openssl rand -hex 32
#   certificate: server.crt   # PEM, for TLS; left out, with key: plain HTTP, in which others on the way can read the token
#   key: server.key           # mode 0600
#
# What opens the directory's keys at a start; docs/operations.md, "What opens the keys", says what each protects from.
# After a change of it: choir coordinator reseal --config c1.yaml
#
# unseal: file                         # keys/unseal.key in dir; also systemd-credential or passphrase
# passphrase_file: /run/choir/pass     # unseal: passphrase; first line of a file of mode 0600. Left out: asked on the terminal
# unseal_credential: choir-unseal      # unseal: systemd-credential; its name, as the unit loads it
