# Predicts how many minutes a trip through a city takes.
#
#   choir job submit job.yaml ; choir job watch delivery
#
# See docs/reference/configuration.md for all keys.
name: delivery
schema: schema.yaml
architecture: {name: mlp, hidden: [64]}
local: {epochs: 2, clip: 1} # without clipping, local training can diverge
strategy: {name: scaffold}  # converges faster on non-IID data
rounds: 40
release: best         # with few rows, later rounds make the prediction interval too narrow
gate_student: 0.05    # students learn from synthetic rows, which lack the correlations between columns
quantiles: [0.1, 0.9] # also outputs an 80 % prediction interval
