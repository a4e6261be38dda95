name: colour
unit: tile
label: colour
image: [4, 6, 3]
columns:
  - {name: colour, kind: category, categories: [red, green, blue]}
