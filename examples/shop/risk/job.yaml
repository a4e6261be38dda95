# Loans to small firms: is one charged off?
#
#   choir job submit job.yaml ; choir job watch risk
#
# docs/reference/configuration.md explains all keys.
name: risk
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
architecture: {name: mlp, hidden: [32]}
local: {epochs: 1, batch: 16}
rounds: 30
alert: 0.3            # an answer with at least this probability is an alert
gate_student: 0.05    # students learn from synthetic rows, which lack the correlations between columns
