#!/usr/bin/env python3
"""Writes the folders of Parquet parts of typed_parts_test.go. Needs pandas, pyarrow, polars and fastparquet."""
import os
import shutil

import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq

os.chdir(os.path.dirname(os.path.abspath(__file__)))
shutil.rmtree("folders", ignore_errors=True)
os.mkdir("folders")
os.chdir("folders")

small = dict(write_statistics=False, store_schema=False)
rows = {"shop": ["a/b 5%", "Köln", None, "Köln"], "id": [1, 2, 3, 4], "paid": [True, False, True, True]}
pq.write_to_dataset(pa.table(rows), "pyarrow", partition_cols=["shop"], basename_template="p{i}.parquet", **small)
pl.DataFrame(rows).write_parquet("polars", partition_by="shop", statistics=False)
pd.DataFrame({**rows, "shop": ["5%", "b", "b", "b"], "day": [1, 1, 2, 2]}).to_parquet(
    "fastparquet", engine="fastparquet", partition_cols=["shop", "day"], index=False)

# Parts of several years: columns come, go and change their order, and some parts have no rows.
os.mkdir("years")
for name, columns in {
    "0.parquet": {"id": pa.array([], pa.struct([("a", pa.int8())]))},
    "1.parquet": {"id": [1, 2], "price": [1.5, 2.5], "paid": [True, False]},
    "2.parquet": {},
    "3": {"paid": [True, False], "town": ["Ulm", "Jena"], "ID": ["3", "2"]},
}.items():
    pq.write_table(pa.table(columns), "years/" + name, **small)
