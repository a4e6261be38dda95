# Predicts whether a shop session ends in a purchase, using federated averaging of a small MLP.
#
#   choir job submit job.yaml ; choir job watch purchase
#
# Paths are relative to this file. See docs/reference/configuration.md for all keys.

# Name of the job. Releases are published under the model name, which defaults to the job's name.
name: purchase
model: purchase

# The schema describes the columns of the nodes' data. A node participates if it has this schema, or
# an extension of it with more categories or wider ranges.
schema: shop.yaml

# Number of training rounds. To extend a finished job, run choir job continue purchase --rounds 10
rounds: 10

# Minimum number of updates that a round must aggregate. With fewer, the round is retried, because a
# model built from very few updates could reveal what one node sent.
minimum_cohort: 2

# The model and how it is trained. Experiment files have the same sections, so you can try these
# settings first with choir simulate run.
architecture: {name: mlp, hidden: [32]} # widths of the hidden layers
local: {epochs: 2}                      # passes over a node's data in each round
strategy: {name: fedavg}                # see docs/reference/strategies.md
robust: {rule: mean}                    # other rules tolerate Byzantine nodes; see docs/reference/strategies.md
privacy: {mechanism: none}              # for differential privacy see docs/explanation/differential-privacy.md
