#!/usr/bin/env bash
# Replaces zoneinfo.zip with the newest release of IANA's time zone database, which is in the public domain.
# It takes the compiled files from the package tzdata, which Python's developers publish for each release.
set -euo pipefail
archive=$(cd "$(dirname "$0")" && pwd)/zoneinfo.zip
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python3 -m pip install --quiet --disable-pip-version-check --target "$work" tzdata
cd "$work/tzdata/zoneinfo"
sed -n '1s/^# version //p' tzdata.zi | tee +VERSION
python3 - "$archive" <<'END'
import pathlib, sys, zipfile

with zipfile.ZipFile(sys.argv[1], "w") as archive:
    for name in ["+VERSION", *sorted(pathlib.Path("../zones").read_text().split())]:
        archive.writestr(zipfile.ZipInfo(name), pathlib.Path(name).read_bytes())
END
