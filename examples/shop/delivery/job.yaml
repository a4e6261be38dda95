# Trips through a city: how many minutes does one take?
#
#   choir job submit job.yaml ; choir job watch delivery
#
# docs/reference/configuration.md explains all keys.
name: delivery
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
architecture: {name: mlp, hidden: [64]}
local: {epochs: 2, clip: 1} # without the clip, a node can diverge
strategy: {name: scaffold}  # converges faster on non-IID data
rounds: 40
release: best         # on few rows, later rounds make the interval too narrow
gate_student: 0.05    # students learn from synthetic rows, which lack the correlations between columns
quantiles: [0.1, 0.9] # answers also have an 80 % prediction interval
