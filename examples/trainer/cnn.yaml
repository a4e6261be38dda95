# python3 cnn.py --save cnn.safetensors && choir simulate run cnn.yaml --set data.path=DIR
name: cnn
trainer: {command: [python3, cnn.py]}
architecture: {name: external, model: cnn.safetensors}
data: {name: fashion-mnist}
partition: {nodes: 10}
local: {batch: 32, learning_rate: 0.05}
rounds: 20
