"""Builds choir's wheel for pip (PEP 517 and PEP 660), with the standard library alone.

The wheel has the same name and files as the one that tools/release makes of the same commit.
pip runs these functions in the root of the checkout.
"""

from __future__ import annotations

import base64
import hashlib
import io
import os
import re
import subprocess
import tarfile
import time
import zipfile
from pathlib import Path


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    modules = {path.relative_to("python").as_posix(): path.read_bytes() for path in sources()}
    return write_wheel(wheel_directory, modules)


def build_editable(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    """The import path gets a folder with only the package, so that this module stays out of it."""
    folder = Path("build/editable").resolve()
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "choir").unlink(missing_ok=True)
    (folder / "choir").symlink_to(Path("python/choir").resolve(), target_is_directory=True)
    return write_wheel(wheel_directory, {"choir.pth": os.fsencode(folder) + b"\n"})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    number = version()
    name, about = f"choir-{number}", metadata(number)
    others = ["pyproject.toml", "LICENSE", "python/METADATA", "python/WHEEL", "python/backend.py"]
    with tarfile.open(Path(sdist_directory, f"{name}.tar.gz"), "w:gz") as archive:
        for path in [*others, *(path.as_posix() for path in sources())]:
            archive.add(path, f"{name}/{path}")
        entry = tarfile.TarInfo(f"{name}/PKG-INFO")
        entry.size = len(about)
        archive.addfile(entry, io.BytesIO(about))
    return f"{name}.tar.gz"


def sources() -> list[Path]:
    paths = Path("python/choir").rglob("*")
    return sorted(path for path in paths if path.suffix in (".py", ".pyi", ".typed"))


def metadata(number: str) -> bytes:
    return Path("python/METADATA").read_bytes().replace(b"VERSION", number.encode())


def write_wheel(directory: str, modules: dict[str, bytes]) -> str:
    number = version()
    name, info = f"choir-{number}-py3-none-any.whl", f"choir-{number}.dist-info"
    files = {
        **dict(sorted(modules.items())),
        f"{info}/licenses/LICENSE": Path("LICENSE").read_bytes(),
        f"{info}/WHEEL": Path("python/WHEEL").read_bytes(),
        f"{info}/METADATA": metadata(number),
    }
    record = "".join(f"{path},sha256={digest(body)},{len(body)}\n" for path, body in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    with zipfile.ZipFile(Path(directory, name), "w") as archive:
        for path, body in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, body, zipfile.ZIP_DEFLATED)
    return name


def digest(body: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(body).digest()).decode().rstrip("=")


def version() -> str:
    """Returns the tag of the commit, or else a development version named by the commit's time."""
    if Path("PKG-INFO").is_file():
        return str(re.findall(r"^Version: (.+)$", Path("PKG-INFO").read_text("utf-8"), re.M)[0])
    committed = git("log", "-1", "--format=%ct") if Path(".git").exists() else ""
    if not committed:  # an archive of the source
        return "0.0.0.dev0"
    seconds = int(os.environ.get("SOURCE_DATE_EPOCH") or committed)
    suffix = time.strftime(".dev%Y%m%d%H%M%S", time.gmtime(seconds))
    describe = ["describe", "--tags", "--match", "v[0-9]*"]
    tag = re.fullmatch(r"v(\d+\.\d+)\.(\d+)(-[\w.-]+)?", git(*describe, "--abbrev=0"))
    number = "0.0.0"
    if tag:
        exact, pre = git(*describe, "--exact-match") == tag[0], tag[3] or ""
        number = f"{tag[1]}.{int(tag[2]) + (not exact and not pre)}"
        stage = re.fullmatch(r"-(?:(a)lpha|(b)eta|(rc))\.?(\d+)", pre)
        if exact and (stage or not pre):
            suffix = "".join(stage.groups("")) if stage else ""
    return number + suffix + ("+dirty" if git("status", "--porcelain") else "")


def git(*arguments: str) -> str:
    """Returns what git prints, or "" if it fails or is missing."""
    try:
        done = subprocess.run(["git", *arguments], capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return ""
    return done.stdout.decode(errors="replace").strip()
