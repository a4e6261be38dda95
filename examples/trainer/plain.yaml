# python3 plain.py --save plain.safetensors && choir simulate run plain.yaml
name: plain
trainer: {command: [python3, plain.py]}
architecture: {name: external, model: plain.safetensors}
data: {name: shop, examples: 4000}
partition: {nodes: 10}
rounds: 10
