# Node 1 of three on one machine. Paths lie relative to this file.
#
#   choir node --join-file n1.token --config n1.yaml   once: enrols it with a token, then runs
#   choir node --config n1.yaml                        from then on

# Name of this node in the federation; it stands in its certificate and cannot change. Default: the machine's.
name: n1

# Directory for keys, data and unfinished work. Only one process may use it.
dir: n1

# Prediction server (Open Inference Protocol). On loopback it is open to this machine; on any other address it wants
# certificate and key below, and callers the bearer token in http.token in dir. "" means none.
http: 127.0.0.1:8080

# Loopback listener for /healthz, /readyz and /metrics. Leave it out to have none.
health: 127.0.0.1:9201

# Log on standard error: text or json; debug, info, warn or error. SIGHUP takes over a new level.
log: text
level: info

# What follows are defaults; leave them out unless you need something else.
#
# grpc: 127.0.0.1:8090    # the prediction server over gRPC, too; beyond loopback as http
# origins: [https://shop.example]  # web pages that may ask the prediction server; no other page may
# variant: int8           # form of a release to serve: float32, int8, pruned-int8, student or student-int8; int8 if a release lacks it
# replies: replies.yaml   # your own text for each label that models name; "" is for answers without a label
# serve_worse: false      # true: serves a release even if it does clearly worse on this node's validation rows
# certificate: server.crt # TLS for the prediction server, PEM; key goes with it
# key: server.key         # mode 0600
# hours: 22-6             # hours of the day, on the local clock, in which it trains
# only_on_power: false    # true: trains only while the machine is not on battery
# bandwidth: 256kbit/s    # most that it sends to coordinators, and most that it receives; left out: no limit
# poll: 20s               # how long it waits at a coordinator for something to do
#
# A second listener, for a Prometheus on another machine: it answers /metrics alone, to those who show the token.
#
# metrics:
#   listen: 0.0.0.0:9401
#   token_file: metrics.token # mode 0600, at least 16 characters: openssl rand -hex 32
#   certificate: server.crt   # PEM, for TLS; left out, with key: plain HTTP, in which others on the way can read the token
#   key: server.key           # mode 0600
#
# What opens the directory's keys at a start; docs/operations.md, "What opens the keys", says what each protects from.
# After a change of it: choir node reseal --config n1.yaml
#
# unseal: file                         # keys/unseal.key in dir; also systemd-credential or passphrase
# passphrase_file: /run/choir/pass     # unseal: passphrase; first line of a file of mode 0600. Left out: asked on the terminal
# unseal_credential: choir-unseal      # unseal: systemd-credential; its name, as the unit loads it

# A program of your own that trains external models; see docs/trainer.md. Left out: none.
# trainer: {command: [python3, train.py]}

# Which jobs this node takes part in; see docs/privacy.md. epsilon is for all jobs together. Left out: all.
# policy: {epsilon: 8, protect: example, minimum_cohort: 3}
