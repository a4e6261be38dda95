# The nodes fine-tune the released student model. Small training steps preserve what it learnt from
# the teacher.
name: edge
model: fashion
schema: images.yaml
start: fashion
rounds: 3
local: {epochs: 1, batch: 32, learning_rate: 0.002}
privacy: {updates: plain} # secure aggregation needs a third node
