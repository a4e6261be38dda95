"""Writes arrays.zip with NumPy, pyarrow, Pillow and datasets. Run it in this directory."""

import io
import json
import pickle
import zipfile
from typing import Any

import datasets
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from PIL import Image

files: dict[str, bytes] = {}


def npz(name: str, save: Any = np.savez, **arrays: Any) -> None:
    file = io.BytesIO()
    save(file, **arrays)
    files[name + ".npz"] = file.getvalue()


def table(name: str, **columns: Any) -> None:
    file = io.BytesIO()
    pq.write_table(pa.table(columns), file, row_group_size=7)
    files[name + ".parquet"] = file.getvalue()


def hub(name: str, pixels: Any, **columns: Any) -> None:
    file = io.BytesIO()
    images = [Image.fromarray(p) for p in pixels]
    datasets.Dataset.from_dict({"img": images, **columns}).to_parquet(file)
    files[name + ".parquet"] = file.getvalue()


def encode(pixels: Any, form: str = "PNG") -> bytes:
    file = io.BytesIO()
    Image.fromarray(pixels).save(file, form)
    return file.getvalue()


# Value k of image i is i + k. The image has the label i % 3 and the client i // 10.
i = np.arange(30)
x = (i[:, None] + np.arange(60)).astype("u1").reshape(30, 4, 5, 3)
y, client = i % 3, np.array(["c1", "c2", "c10"])[i // 10]
png = [encode(p) for p in x]

npz("nhwc", x=x, y=y, client=client)
npz("nchw", np.savez_compressed, x=x.transpose(0, 3, 1, 2), y=y[:, None], client=2**60 + i // 10)
npz("fortran", x=np.asfortranarray(x / 255), y=y.astype("f4"), client=client.astype("S"))
npz("big-endian", x=(x / 255).astype(">f4"), y=y.astype(">i2"))
npz("half", x=(x / 255).astype("f2"), y=np.array(["a", "bb", "é"])[y])
npz("grey", x=x.reshape(30, 6, 10), y=y)
npz("flat", x=x.reshape(30, 60), y=y)
npz("keras", X_train=x[:27], y_train=y[:27], X_test=x[27:], y_test=y[27:])
npz("unscaled", x=x.astype("i2") * -2, y=y, test_x=x)
npz("regression", x=i[:, None] / 10 - 1, y=100.5 + i)
npz("nan", x=np.where(x == 88, np.nan, x), y=y)
npz("nan-label", x=x, y=y * np.nan)
npz("object", x=x, y=y.astype(object))
npz("complex", x=x * 1j, y=y)
npz("one-hot", x=x, y=np.eye(3)[y])
npz("negative", x=x, y=y - 1)
npz("unnamed", arr_0=x, arr_1=y)
npz("mixed", x=x, y=y, x_test=x / 255, y_test=y)
for c in sorted(set(client)):
    npz(f"clients/{c}", x=x[client == c], y=y[client == c])
    hub(f"tables/{c}", x[client == c], label=y[client == c])
    npz(f"splits/train/{c}", x=x[client == c][1:], y=y[client == c][1:])
    npz(f"splits/test/{c}", x=x[client == c][:1], y=y[client == c][:1])
hub("hub/data/train-00000-of-00002", x[:20], label=y[:20])
hub("hub/data/train-00001-of-00002", x[20:27], label=y[20:27])
hub("hub/data/test-00000-of-00001", x[27:], label=y[27:])
hub("hub/data/validation-00000-of-00001", x[:1], label=y[:1])
hub("femnist", x.reshape(30, 6, 10), writer_id=client, hsf_id=i, character=y)
table("bytes", digit=y, image=png)
table("path-first", image=[{"path": "p", "bytes": p} for p in png], label=y)
table("sizes", image=[encode(x[0, :2, :, 0], "JPEG"), *png[1:]], label=y)
table("paths", image=[{"bytes": p, "path": "p"} for p in [None, *png[1:]]], label=y)
grey = x.reshape(30, 6, 10).astype("u2")
table("ten-bits", image=[encode(p * 11) for p in grey], label=y)
table("two-depths", image=[encode(grey[0].astype("u1")), *[encode(p * 700) for p in grey[1:]]], label=y)
table("no-images", a=i, label=y)
for c in "ab":
    table(f"rows/{c}", store=[c] * 30, price=i, device=["phone"] * 30, buys=y == 0)
files["leaf/all.json"] = json.dumps({"users": [], "num_samples": [], "user_data": {}}).encode()
files["cifar/data_batch_1"] = pickle.dumps({}, protocol=2)
files["data_batch_1.bin"] = bytes(3073)

with zipfile.ZipFile("arrays.zip", "w") as archive:
    for name, content in files.items():
        archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED)
