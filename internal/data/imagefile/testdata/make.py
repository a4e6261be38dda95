"""Writes images, and beside each NAME.want.png: what Pillow makes of it.

python make.py DIR            the samples of this directory
python make.py DIR PHOTO...   copies of photos, resized to 224 x 224; CHOIR_TEST_SAMPLES=DIR go test compares them
"""

import shutil
import sys
from pathlib import Path

import numpy as np
from PIL import Image, ImageOps, PngImagePlugin


def want(path: Path, size: tuple[int, int], mode: str = "RGB") -> None:
    image = ImageOps.exif_transpose(Image.open(path))
    if image.mode.startswith("I"):  # convert() would clip 16 bits instead of scaling them
        image = Image.fromarray((np.asarray(image) >> 8).astype(np.uint8))
    image.convert(mode).resize(size, Image.Resampling.BILINEAR).save(f"{path}.want.png")


def samples(out: Path) -> None:
    y, x = np.mgrid[:37, :53]
    edges = 70 * ((x // 7 + y // 5) % 2) + 50 * (x + 2 * y < 30)
    rgb = Image.fromarray(np.dstack([2 * x + edges, 3 * y + edges, 110 - x - y + edges]).astype(np.uint8))
    alpha = rgb.copy()
    alpha.putalpha(Image.fromarray((x // 8 * 40).astype(np.uint8)))

    def save(name: str, image: Image.Image, size: tuple[int, int] = (16, 12), **options: object) -> None:
        image.save(out / name, **options)
        want(out / name, size, "L" if name.startswith("to-grey") else "RGB")

    save("rgb.png", rgb)
    save("same-size.png", rgb, rgb.size)
    save("larger.png", rgb, (70, 41))
    save("to-grey.png", rgb)
    save("alpha.png", alpha)
    save("grey.png", rgb.convert("L"))
    save("grey-alpha.png", alpha.convert("LA"))
    save("one-bit.png", rgb.convert("1"))
    save("sixteen-bits.png", Image.fromarray((np.asarray(rgb.convert("L")) * 257.0 + 90).astype(np.uint16)))
    save("palette.png", rgb.quantize(16))
    save("palette-alpha.png", rgb.quantize(16), transparency=3)
    save("rgb.jpg", rgb)
    save("full-chroma.jpg", rgb, subsampling=0)
    save("progressive.jpg", rgb, progressive=True)
    save("grey.jpg", rgb.convert("L"))
    save("cmyk.jpg", rgb.convert("CMYK"))
    for orientation in range(2, 9):
        exif = Image.Exif()
        exif[0x0112] = orientation
        exif.endian = "<>"[orientation % 2]
        save(f"orientation-{orientation}.jpg", rgb, exif=exif)
    save("exif.png", rgb, rgb.size[::-1], exif=exif)
    xmp = '<x:xmpmeta xmlns:x="adobe:ns:meta/"><rdf:Description tiff:Orientation="6"/></x:xmpmeta>'
    text = PngImagePlugin.PngInfo()
    text.add_itxt("XML:com.adobe.xmp", xmp)
    save("xmp.png", rgb, rgb.size[::-1], pnginfo=text)
    save("xmp.jpg", rgb, xmp=xmp.encode())
    save("xmp-and-exif.jpg", rgb, xmp=xmp.encode(), exif=exif)
    save("restarts.jpg", rgb, restart_marker_rows=1)
    save("progressive-restarts-full-chroma.jpg", rgb, progressive=True, restart_marker_rows=1, subsampling=0)
    rgb.save(out / "progressive-restarts.jpg", progressive=True, restart_marker_rows=1)  # is refused
    whole = (out / "rgb.jpg").read_bytes()  # its tables stand just before its scan
    (out / "no-tables.jpg").write_bytes(whole[:whole.index(b"\xff\xc4")] + whole[whole.index(b"\xff\xda"):])
    want(out / "no-tables.jpg", (16, 12))


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    for photo in sys.argv[2:]:
        want(Path(shutil.copy(photo, folder)), (224, 224))
    if len(sys.argv) == 2:
        samples(folder)
