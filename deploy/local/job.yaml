# Predict whether a shop's session ends in a purchase, by federated averaging of a small perceptron.
#
#   choir job submit job.yaml ; choir job watch purchase
#
# Paths are relative to this file. docs/reference/configuration.md explains all keys.

# Name of the job, and of the model under which releases appear (default: the job's name).
name: purchase
model: purchase

# What the columns of the nodes' data mean. A node takes part if it has this schema, or one that has grown from it by more
# categories or wider ranges.
schema: shop.yaml

# Training rounds. A job that has finished can be given more: choir job continue purchase --rounds 10
rounds: 10

# The fewest updates that may make a model. With fewer the round is tried again: a model made from very few nodes could
# reveal what one of them sent.
minimum_cohort: 2

# What is trained, and how. Experiments have the same sections, so choir simulate run can try them first.
architecture: {name: mlp, hidden: [32]} # widths of the hidden layers
local: {epochs: 2}                      # passes over a node's data in each round
strategy: {name: fedavg}                # see docs/reference/strategies.md
robust: {rule: mean}                    # other rules tolerate Byzantine nodes; see docs/reference/robustness.md
privacy: {mechanism: none}              # for differential privacy see docs/explanation/differential-privacy.md
