# python3 flower.py --save flower.safetensors && choir simulate run flower.yaml
name: flower
trainer: {command: [python3, flower.py]}
architecture: {name: external, model: flower.safetensors}
partition: {nodes: 4}  # there is no data section, because the Flower client loads its own data
rounds: 5
