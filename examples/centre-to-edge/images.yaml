# The schema of Fashion-MNIST.
name: images
unit: image
label: kind
image: [28, 28]
columns:
  - {name: kind, kind: category, categories: [top, trouser, pullover, dress, coat, sandal, shirt, sneaker, bag, boot]}
