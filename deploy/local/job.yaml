# Predict whether a shop's session ends in a purchase, by federated averaging of a small perceptron.
#
#   choir job submit job.yaml ; choir job watch purchase
#
# Keys that are commented out have the value that is shown. Files lie relative to this one.

# Name of the job, and of the model under which releases appear (default: the job's name).
name: purchase
model: purchase

# What the columns of the nodes' data mean. Every node must hold data of exactly this schema.
schema: shop.yaml

# Training rounds. A job that has finished can be given more: choir job continue purchase --rounds 10
rounds: 10

# The fewest updates that may make a model. With fewer the round is tried again: a model made from very few nodes could
# reveal what one of them sent.
minimum_cohort: 2

# What is trained and how: the sections of an experiment's file, which choir simulate run tries out before. A key that is
# left out has its usual value, which is shown where it is not what stands here; docs/simulate.md explains all of them.
architecture: {name: mlp, hidden: [32]} # widths of the hidden layers
local: {epochs: 2}        # passes over the own data, each round; usually 1. batch: 32 examples a step, learning_rate: 0.1, logit_adjustment: false
strategy: {name: fedavg}  # server_rate: 1, how far the global model follows the average
robust: {rule: mean}
compression: {range: 4}   # a change of a parameter lies in [-range, range]
privacy: {mechanism: none} # clip: 0, the L2 norm that a node's change is clipped to; 0: none
                          # {protect: example, epsilon: 3} hides each row, in place of epochs; see docs/privacy.md

# quantiles: [0.1, 0.9]   # a numeric label: answers also have the window between these quantiles. Left out: none
# recommend: ""           # a label of kind id: neural, the usual, counts or both; see docs/recommend.md
# recency: 1.5            # counts: how much more a history's newer items weigh
#
# stop_early: {patience: 0} # end training when so many rounds in a row were no better than the best before them; 0: never
#
# every: 0s               # train again so long after the release, such as 24h, with the data that nodes have by then; 0: once
#
# seed: 0                 # of all that is chance; the same seed gives the same model
#
# goal: 0                 # updates wanted a round; 0: every node that may take part
# present_percent: 50     # without a goal: how many of the nodes heard lately must be there; 0: 50
# seen: 24h               # how long ago lately is
# over_selection_percent: 0 # how many more nodes than the goal are invited
# where: region in [1, 2] # only nodes whose token had these labels; join several with and. Left out: all nodes
# minimum_examples: 0     # a node with fewer training examples declines
# budget_rounds: 0        # training rounds a node may take part in; 0: no limit
# protocol: 0             # oldest protocol that a node must speak (choir cluster nodes shows it); 0: any
#
# duration: 30s           # hard limit of one attempt at a round; left out: up to 2h while nodes make progress
# wait: 20s               # how long a round that has enough nodes waits for others that are coming
# keep_models: 8          # models of so many past rounds stay on the coordinators
# max_attempts: 5         # of one round; after that the job has failed
#
# weight_cap: 1048576     # most examples that a node may count for
#
# publish: ""             # none: the job ends after its last round, without a release
# release: last           # whose model is published: the last round's, or best, the best round's
# purpose: ""             # why the job runs, for the officer who approves it and for choir audit report
# canary: 0%              # share of the nodes that get a release first, such as 10%; choir model promote gives it to all; 0%: all at once
# start: ""               # train on from a release of the same schema and architecture: purchase, the newest, or purchase@3; rounds: 0 releases it as it is
# unseen: answer          # a new category or a number out of range is predicted as missing or at the bound; refuse: it is an error
# alert: 0                # yes or no: from this probability on an answer is an alert; 0: none
# unsure: 0               # several classes: below this probability an answer names no class; 0: it always does
# gate_int8: 0.002        # AUC, or accuracy of several classes, that int8 may lose against float32, or it is not published
# prune: 0%               # share of the weights that the variant pruned-int8 lacks, such as 50%; 0%: no such variant
# gate_pruned: 0.005      # the same for it
# gate_student: 0.01      # the same for the student, a smaller network that learns from the model's answers to made-up
#                         # rows. Nobody can make up texts and images: there it learns from public, or there is none
# student: {}             # its architecture, as above, such as {name: mlp, hidden: [16]}
# student_hidden: 0       # without student, its width; 0: half of the model's
# student_rows: 20000     # made-up rows that it learns from
# student_temperature: 2
# student_epochs: 15
# student_rate: 0.3       # of a model that reads ids, texts or images: local.learning_rate
# public: known.csv       # rows that the coordinators may see: what feddf distils on, fltrust trains on (the first robust: root of them), and students of texts and images learn from
# read: {}                # how these two files are written, where it does not show: {numbers: "1.249,5", dates: day-first, missing: "NA,NULL"}; docs/data.md has all keys
# validation: public.csv  # a public set to measure variants on; left out: the nodes' own validation parts
