# Three depots for choir up. Each holds the trips that start in its zones.
shops:
  - name: harlem
    file: train.csv
    rows: {column: pickup, values: [Bloomingdale, Central Harlem, Central Harlem North, Central Park, East Harlem North,
      East Harlem South, Hamilton Heights, Manhattanville, Morningside Heights, Upper East Side North,
      Washington Heights South]}
  - name: queens
    file: train.csv
    rows: {column: pickup, values: [Astoria, Elmhurst, Elmhurst/Maspeth, Flushing, Forest Hills, Jackson Heights,
      Jamaica, Kew Gardens, Queensbridge/Ravenswood, Rego Park, Steinway, Sunnyside, Woodside]}
  - name: brooklyn
    file: train.csv
    rows: {column: pickup, values: [Boerum Hill, Brooklyn Heights, DUMBO/Vinegar Hill, Downtown Brooklyn/MetroTech,
      East Williamsburg, Fort Greene, Park Slope, Sheepshead Bay, Williamsburg (North Side)]}
