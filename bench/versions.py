"""Prints the versions of the named modules, and the BLAS that they have loaded. It needs Linux."""
import ctypes
import importlib
import sys
from pathlib import Path


def blas() -> str:
    """Names the BLAS of this process. OpenBLAS also says which processor it has chosen its kernels for."""
    mapped = Path("/proc/self/maps").read_text().split()
    for library in mapped:
        if "libopenblas" in library:
            config = ctypes.CDLL(library).openblas_get_config
            config.restype = ctypes.c_char_p
            return config().decode()
        if "libmkl_rt" in library:
            text = ctypes.create_string_buffer(200)
            ctypes.CDLL(library).MKL_Get_Version_String(text, len(text))
            return "MKL " + text.value.decode().partition("Version ")[2].split()[0]
    return "an unknown BLAS"


if __name__ == "__main__":
    print(", ".join(f"{name} {importlib.import_module(name).__version__}" for name in sys.argv[1:]), "with", blas())
