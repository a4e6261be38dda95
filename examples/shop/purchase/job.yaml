# Visits to a web shop: does one end in a purchase?
#
#   choir job submit job.yaml ; choir job watch purchase
#
# docs/reference/configuration.md explains all keys.
name: purchase
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
architecture: {name: mlp, hidden: [32]}
local: {epochs: 2}
rounds: 20
alert: 0.5            # an answer with at least this probability is an alert
