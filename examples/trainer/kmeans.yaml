# python3 kmeans.py --save kmeans.safetensors && choir simulate run kmeans.yaml
name: kmeans
trainer: {command: [python3, kmeans.py]}
architecture: {name: external, model: kmeans.safetensors}
data: {name: trainer, examples: 2000}
partition: {kind: quantity-dirichlet, nodes: 8}
rounds: 5
