# Two shops for choir up. checkout generate writes their files.
shops:
  - {name: north, file: synthetic-north.csv}
  - {name: south, file: synthetic-south.csv}
