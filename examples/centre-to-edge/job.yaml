# The nodes train the released student further. Small steps keep what the teacher has taught.
name: edge
model: fashion
schema: images.yaml
start: fashion
rounds: 3
local: {epochs: 1, batch: 32, learning_rate: 0.002}
