#!/usr/bin/env bash
# Usage: run.sh BINARY [--rounds N] [--seconds S]
# Installs the Python packages of compare.py into out/compare, and runs it with this checkout's client.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../../..")
here=$root/test/compare/django
venv=$root/out/compare/django
postgres=$(go -C "$root" run ./test/support/testtool/need postgres)
if [ -z "$postgres" ]; then
  echo "The comparison needs PostgreSQL's server." >&2
  exit 1
fi
[ -d "$venv" ] || "${PYTHON:-python3}" -m venv "$venv"
"$venv/bin/pip" install -q --disable-pip-version-check -r "$here/requirements.txt" >&2
PYTHONPATH=$root/clients/python/src exec "$venv/bin/python" -B "$here/compare.py" --postgres "$postgres" "$@"
