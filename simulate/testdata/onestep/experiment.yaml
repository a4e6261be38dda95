# Version 6 wrote the snapshot beside this file: choir simulate run experiment.yaml --out DIR
data: {path: data.npz}
partition: {nodes: 2}
architecture: {layers: [{kind: gru, units: 2}, {kind: dense, units: 2}], loss: softmax}
local: {epochs: 1, batch: 4, learning_rate: 0.3}
rounds: 2
