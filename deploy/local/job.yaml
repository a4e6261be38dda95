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

# The model and how it is trained. Experiment files have the same sections, so you can try these
# settings first with choir simulate run.
architecture: {name: mlp, hidden: [32]} # widths of the hidden layers
local: {epochs: 2}                      # passes over a node's data in each round
strategy: {name: fedavg}                # see docs/reference/strategies.md
robust: {rule: mean}                    # other rules tolerate Byzantine nodes; see docs/reference/strategies.md

# The job uses secure aggregation, so coordinators see only sums over at least three nodes. With fewer
# nodes, or with another robust rule, enable the next line. They can then read each node's update.
# privacy: {updates: plain}
