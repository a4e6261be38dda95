"""Write Fashion-MNIST as CSV files, one for each party. This needs no PyTorch.

    python rows.py DATA_DIR OUT_DIR
"""

import gzip
import sys
from pathlib import Path

CLASSES = ["top", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot"]
PIXELS = 28 * 28

# The teacher has learnt from the public rows. Gates see the validation rows, and only the report sees the test rows.
PARTS = {
    "train": {
        "public": range(40_000),
        "validation": range(40_000, 42_000),
        "node1": range(42_000, 51_000),
        "node2": range(51_000, 60_000),
    },
    "t10k": {"test": range(10_000)},
}


def main(data: Path, out: Path) -> None:
    header = ",".join(["kind", *(f"p{i}" for i in range(PIXELS))])
    words = [str(value) for value in range(256)]
    for split, parts in PARTS.items():
        images = gzip.decompress((data / f"{split}-images-idx3-ubyte.gz").read_bytes())[16:]
        labels = gzip.decompress((data / f"{split}-labels-idx1-ubyte.gz").read_bytes())[8:]
        for name, rows in parts.items():
            with (out / f"{name}.csv").open("w") as file:
                print(header, file=file)
                for i in rows:
                    pixels = ",".join([words[value] for value in images[i * PIXELS : (i + 1) * PIXELS]])
                    print(CLASSES[labels[i]], pixels, sep=",", file=file)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), Path(sys.argv[2]))
