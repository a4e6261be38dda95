# python3 segmentation.py --save segmentation.safetensors && choir simulate run segmentation.yaml
name: segmentation
trainer: {command: [python3, segmentation.py]}
architecture: {name: external, model: segmentation.safetensors}
data: {name: trainer, path: segmentation.npz, label: shape}  # y holds the masks
partition: {kind: dirichlet, nodes: 8, alpha: 0.5}
local: {epochs: 1, batch: 16, learning_rate: 0.5}
rounds: 10
