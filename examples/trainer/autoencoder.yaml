# python3 autoencoder.py --save autoencoder.safetensors && choir simulate run autoencoder.yaml
name: autoencoder
trainer: {command: [python3, autoencoder.py]}
architecture: {name: external, model: autoencoder.safetensors}
data: {name: trainer, examples: 2000}
partition: {kind: iid, nodes: 8}
local: {epochs: 1, batch: 16, learning_rate: 0.3}
rounds: 10
