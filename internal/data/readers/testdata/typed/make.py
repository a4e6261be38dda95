#!/usr/bin/env python3
"""Writes the Parquet files and workbooks of typed_test.go, as people do.

Needs pandas, pyarrow, polars, fastparquet, duckdb, openpyxl and xlsxwriter. All rows are made up.
"""
import datetime as dt
import os
from decimal import Decimal

import duckdb
import numpy as np
import openpyxl
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import xlsxwriter

os.chdir(os.path.dirname(os.path.abspath(__file__)))

# orders: the same 150 rows in every way of writing Parquet. orderRows in the test makes them too.
n = 150
orders = pd.DataFrame({
    "id": [1234567890123456789 - 1000 * i * (i % 3) - i for i in range(n)],
    "town": [None if i % 11 == 0 else ["Ulm", "Ulmen", "北京"][i % 3] for i in range(n)],
    "price": [None if i % 7 == 0 else (i % 9 - 2) / 8 for i in range(n)],
    "count": pd.array([None if i % 5 == 0 else i % 4 - 1 for i in range(n)], dtype="Int32"),
    "paid": [i % 13 < 9 for i in range(n)],
})
small = dict(write_statistics=False, store_schema=False)
table = pa.Table.from_pandas(orders, preserve_index=False)
orders.set_axis([i * i for i in range(n)]).to_parquet("orders-pandas.parquet")
pq.write_table(table, "orders-gzip-groups.parquet", compression="gzip", row_group_size=64, **small)
pq.write_table(table, "orders-lz4-plain.parquet", compression="lz4", use_dictionary=False,
               write_page_checksum=True, **small)
pq.write_table(table, "orders-zstd-pages.parquet", compression="zstd", data_page_version="2.0",
               data_page_size=1, write_batch_size=50, dictionary_pagesize_limit=500, **small)
pq.write_table(table, "orders-deltas.parquet", compression="none", data_page_version="2.0",
               use_dictionary=False, **small, column_encoding={
                   "id": "DELTA_BINARY_PACKED", "count": "DELTA_BINARY_PACKED",
                   "town": "DELTA_BYTE_ARRAY", "price": "BYTE_STREAM_SPLIT", "paid": "RLE"})
duckdb.sql("copy (from orders) to 'orders-duckdb.parquet' "
           "(parquet_version v2, dictionary_size_limit 1)")
pq.write_table(table[:1], "brotli.parquet", compression="brotli", **small)

at = dt.datetime(2020, 3, 4, 16, 30, 5, 250000)
kinds = pa.table({
    "decimal": pa.array([Decimal("-0.05"), Decimal("77.00")], pa.decimal128(20, 2)),
    "cents": pa.array([Decimal("12.50"), None], pa.decimal128(6, 2)),
    "unsigned": pa.array([2**64 - 1, 0], pa.uint64()),
    "single": pa.array([2.39, float("nan")], pa.float32()),
    "date": [dt.date(2020, 3, 4), dt.date(1969, 12, 31)],
    "local": pa.array([at, dt.datetime(1969, 12, 31, 23, 59, 59, 500000)], pa.timestamp("ms")),
    "instant": pa.array([at, None], pa.timestamp("ns", "UTC")),
    "clock": [dt.time(16, 30), None],
    "history": [[3, 17, 4], []],
    "record": [{"a": 1, "b": 2}, None],
    "nothing": [None, None],
})
pq.write_table(kinds, "kinds.parquet", store_decimal_as_integer=True, compression="none", **small)
pq.write_table(pa.table({"at": [at]}), "int96.parquet", use_deprecated_int96_timestamps=True, **small)
pd.DataFrame({"at": [pd.Timestamp("2020-03-04 16:30+08:00")], "id": [1234567890123456789.0],
              "paid": [True]}).to_parquet("zone.parquet")
# Bombs: one run of ten million rows, and one long text in each of 5,000 rows.
pq.write_table(pa.table({"paid": pa.repeat(True, 10**7)}), "bomb-runs.parquet", compression="zstd",
               row_group_size=10**7, data_page_size=10**8, max_rows_per_page=10**7, **small)
pq.write_table(pa.table({"town": ["x" * 50000] * 5000}), "bomb-text.parquet", compression="zstd", **small)

orders.assign(id=orders.id.astype(str))[:20].to_excel("orders-pandas.xlsx", engine="openpyxl")

# A report as an office keeps it: a title, formats, a note, and more sheets.
for name, options in ("report.xlsx", {}), ("report-1904.xlsx", {"date_1904": True, "constant_memory": True}):
    book = xlsxwriter.Workbook(name, options)
    book.set_properties({"created": at})
    book.add_worksheet("Empty")
    sheet = book.add_worksheet("三月")
    lists = book.add_worksheet("Lists")
    lists.write(0, 0, "Ulm")
    lists.hide()

    def style(code: object, book: xlsxwriter.Workbook = book) -> object:
        return book.add_format({"num_format": code})

    sheet.write_row(0, 0, ["Sales", "March"])
    sheet.write_row(2, 0, "at day clock price share zip id note paid".split())
    cells: list[list[object]] = [
        [at, at.date(), dt.time(16, 30), 2.39, 0.07, 1067, "1234567890123456789", "a\r\n_x0041_ <b>", True],
        [dt.datetime(1999, 12, 31, 23, 59, 59), None, None, -1249.125, 1.255, 89073, 77, None, False],
    ]
    for row, values in enumerate(cells, 3):
        for column, (value, code) in enumerate(zip(values, [
                'yyyy"年"m"月"d"日" h:mm', 14, "[$-409]h:mm AM/PM", "[$€-407] #,##0.00;[Red]-0.00", 9,
                "00000", '0 "days"', "@", "General"], strict=False)):
            sheet.write(row, column, value, style(code))
    sheet.write_rich_string(4, 7, "very ", book.add_format({"bold": True}), "good")
    book.close()

book = openpyxl.Workbook()
book.active.title = "Rounded"
book.active.append(["id", "paid"])
book.active.append([1234567890123456789, True])
for name, rows in {"Formula": [["id", "paid"], ["=1+1", True]],
                   "German": [["price", "paid"], [1.125, True], ["1.249,5", False], ["#N/A", True]]}.items():
    sheet = book.create_sheet(name)
    for line in rows:
        sheet.append(line)
book.save("sheets.xlsx")

# Zones that only Arrow's schema notes, older codecs, and floats of 16 bits.
noon = pa.array([dt.datetime(2026, 3, 3, 23, tzinfo=dt.UTC)])
zones = pa.table({"ids": [[1]], "tokyo": noon.cast(pa.timestamp("us", "Asia/Tokyo")), "utc": noon})
pq.write_table(zones.append_column("offset", noon.cast(pa.timestamp("ms", "-03:30"))), "zone-pyarrow.parquet",
               write_statistics=False)
pl.from_arrow(zones).write_parquet("zone-polars.parquet", statistics=False)
pq.write_table(pa.table({"at": zones["tokyo"], "price": [1], "back": [True]}), "zone-order.parquet",
               write_statistics=False)
pq.write_table(pa.table({name: noon.cast(pa.timestamp("ms", name)) for name in ["utc", "+0100", "-05", "Mars/Gale"]}),
               "zone-names.parquet", write_statistics=False)
orders.to_parquet("orders-fastparquet-lz4.parquet", engine="fastparquet", compression="lz4", index=False)
pq.write_table(pa.table({"x": np.array([1.5, -0.1, 6e-8, 65504, np.nan], np.float16)}), "float16.parquet", **small)

# pandas merges the cells of an index with several levels.
pd.DataFrame({"customer": list("aaabcc"), "order": [1, 1, 2, 3, 4, 4], "line": [1, 2, 1, 1, 1, 2],
              "price": [1, None, 3, 4, None, 6]}).set_index(["customer", "order", "line"]).to_excel("merged.xlsx")

book = xlsxwriter.Workbook("cells.xlsx")
book.set_properties({"created": at})
sheet = book.add_worksheet("Merged")  # a title, a header of two rows, and cells merged both ways
sheet.merge_range("A1:D2", "Sales")
sheet.merge_range("A3:A4", "shop")
sheet.merge_range("B3:C3", "money")
sheet.merge_range("D3:D4", "paid")
sheet.write_row("B4", ["net", "tax"])
sheet.merge_range("A5:A6", "Ulm")
sheet.merge_range("B5:C6", 7)
sheet.write_column("D5", [True, False])
for row in range(7, 15):
    sheet.write_row(row - 1, 0, ["Jena", row, 1, True])
sheets: dict[str, list] = {
    "Placeholders": ["=6*7", "=5*7"],
    "Results": [("=1-1", 0), ("=6*7", 42)],
    "Kept": [4826300012345670, 4826300012345671],
    "Fifteen": [4826300012345670, 4826300012345680],
    "Double": [4826300012345671, 2**53 + 3],
}
for name, values in sheets.items():
    sheet = book.add_worksheet(name)
    sheet.write_formula("A1", "=TODAY()")
    sheet.write_row("A2", ["id", "paid"])
    for row, value in enumerate(values, 2):
        if isinstance(value, tuple):
            sheet.write_formula(row, 0, value[0], None, value[1])
        else:
            sheet.write(row, 0, value)
        sheet.write(row, 1, row == 2)
book.close()

# durations: 1.5 hours, 26.5 hours, 0 and a missing value, in each writer's type.
took = [dt.timedelta(hours=1.5), dt.timedelta(hours=26.5), dt.timedelta(0), None]
pq.write_table(pa.table({unit: pa.array(took, pa.duration(unit)) for unit in ("s", "ms", "us", "ns")} | {
    "time": pa.array([5400 * 10**6, 95400 * 10**6, 0, None], pa.time64("us")), "y": [True] * 4,
}), "durations.parquet")
duckdb.sql("""copy (select span::interval as span, true as y
    from (values ('90 minutes'), ('1 day 02:30:00'), ('0 days'), (null), ('1 month')) as t(span))
    to 'durations-duckdb.parquet'""")

# derived: typed cells for derived columns. The second line inherits from the first.
start, end = dt.datetime(2026, 3, 1, 12), dt.datetime(2026, 3, 4)
pq.write_table(pa.table({
    "order": [1, 1, 2], "at": [start, None, start], "y": [True] * 3,
    "local": [end, None, None], "day": [end.date(), None, None],
    "instant": pa.array([end, None, None], pa.timestamp("us", "Asia/Shanghai")),
    "cancelled": [end, None, None], "refund": [12.5, None, 0.0], "rating": [4, None, 1], "paid": [False, None, True],
}), "derived.parquet")

# plain-numbers: numberRows in shortcuts_test.go makes these rows too.
doubles = [0.1, -2.5, -0.0, float("nan"), float("inf"), -float("inf"), 1e-8, 0.1 + 0.2, 1234567.125, 2.0**53 + 2, 3]
numbers = range(1500)
sums = [1.0 + i % 9 for i in numbers]
columns = {
    "double": pa.array([doubles[i % 11] for i in numbers] + [None], pa.float64()),
    "single": pa.array([[0.1, -(2.0**24), 1.5][i % 3] for i in numbers] + [None], pa.float32()),
    "integer": pa.array([[7, -3, None, 10**15 - 1, 2**53 + 1][i % 5] for i in numbers] + [None]),
    "decimal": pa.array([f"{i % 4}.25" for i in numbers] + [None]).cast(pa.decimal128(9, 3)),
    "id": pa.array([77.0 + i % 6 for i in numbers] + [None]),
    "sum": pa.array([*sums, sum(sums)]),
    "paid": pa.array([i % 2 for i in numbers] + [None], pa.int8()),
}
pq.write_table(pa.table(columns), "plain-numbers.parquet")
