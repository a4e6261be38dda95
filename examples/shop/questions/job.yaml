# Questions of customers: what is each about?
#
#   choir job submit job.yaml ; choir job watch questions
#
# docs/reference.md explains all keys.
name: questions
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
architecture: {name: text}
local: {epochs: 5, logit_adjustment: true}  # the intents are non-IID across nodes
strategy: {name: fedavg, server_rate: 2}
rounds: 10
unsure: 0.3           # below this confidence the answer names no intent
prune: 50%            # share of the weights that the smallest variant lacks
