"""Usage: pack.py VERSION DIRECTORY

Wraps each binary DIRECTORY/spoolraft-OS-ARCH in a wheel, and all of them in one npm package, whose lock file entry
then suits every platform. The same input always gives the same files.
"""

import base64
import gzip
import hashlib
import io
import json
import stat
import sys
import tarfile
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
NAME = "spoolraft-server"
SUMMARY = "The server and command line of the spoolraft message queue"
HOMEPAGE = "https://github.com/spoolraft/spoolraft"
LICENSE = (HERE.parents[1] / "LICENSE").read_bytes()
COMPRESSION = 6

# The names that npm and pip have for Go's platforms. The Linux binaries are static, so they suit any C library.
PLATFORMS = {
    "linux-amd64": ("linux-x64", "manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64"),
    "linux-arm64": ("linux-arm64", "manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64"),
    "darwin-amd64": ("darwin-x64", "macosx_12_0_x86_64"),
    "darwin-arm64": ("darwin-arm64", "macosx_12_0_arm64"),
}


def mode(path: str) -> int:
    return 0o755 if Path(path).name in ("spoolraft", "cli.js") else 0o644


def lines(*texts: str) -> bytes:
    return "".join(f"{text}\n" for text in texts).encode()


def record(path: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
    return f"{path},sha256={digest},{len(data)}"


def write_wheel(directory: Path, version: str, tags: str, binary: bytes) -> None:
    stem = f"{NAME.replace('-', '_')}-{version}"
    info = f"{stem}.dist-info"
    files = {
        f"{stem}.data/scripts/spoolraft": binary,
        f"{info}/licenses/LICENSE": LICENSE,
        f"{info}/METADATA": lines(
            "Metadata-Version: 2.4",
            f"Name: {NAME}",
            f"Version: {version}",
            f"Summary: {SUMMARY}",
            f"Project-URL: Homepage, {HOMEPAGE}",
            "License-Expression: Apache-2.0",
            "License-File: LICENSE",
        ),
        f"{info}/WHEEL": lines(
            "Wheel-Version: 1.0",
            "Generator: spoolraft",
            "Root-Is-Purelib: false",
            *(f"Tag: py3-none-{tag}" for tag in tags.split(".")),
        ),
    }
    files[f"{info}/RECORD"] = lines(*(record(path, data) for path, data in files.items()), f"{info}/RECORD,,")
    with zipfile.ZipFile(directory / f"{stem}-py3-none-{tags}.whl", "w") as wheel:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (stat.S_IFREG | mode(path)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED, COMPRESSION)


def write_npm(directory: Path, version: str, files: dict[str, bytes]) -> None:
    manifest = {
        "name": NAME,
        "version": version,
        "description": SUMMARY,
        "homepage": HOMEPAGE,
        "license": "Apache-2.0",
        "bin": {"spoolraft": "cli.js"},
        "preferUnplugged": True,
    }
    files = {"package.json": lines(json.dumps(manifest, indent=2)), "LICENSE": LICENSE, **files}
    with (
        gzip.GzipFile(directory / f"{NAME}-{version}.tgz", "wb", COMPRESSION, mtime=0) as compressed,
        tarfile.open(fileobj=compressed, mode="w") as archive,
    ):
        for path, data in files.items():
            entry = tarfile.TarInfo(f"package/{path}")
            entry.size, entry.mode = len(data), mode(path)
            archive.addfile(entry, io.BytesIO(data))


def pack(version: str, directory: Path) -> None:
    binaries = {}
    for platform, (npm_platform, wheel_tags) in PLATFORMS.items():
        if not (path := directory / f"spoolraft-{platform}").exists():
            continue
        binary = binaries[f"bin/{npm_platform}/spoolraft"] = path.read_bytes()
        write_wheel(directory, version, wheel_tags, binary)
    if not binaries:
        sys.exit(f"Nothing was packed, because {directory} has no binary such as spoolraft-linux-amd64.")
    scripts = {path.name: path.read_bytes() for path in sorted(HERE.glob("npm/*.js"))}
    write_npm(directory, version, scripts | binaries)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    pack(sys.argv[1], Path(sys.argv[2]))
