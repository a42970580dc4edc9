#!/usr/bin/env bash
# Checks the OpenAPI document against a node, with schemathesis and with clients generated
# in Python, TypeScript and Java. Each client takes messages through their lifecycle.
# tools/suites.sh asks for the tools. If a package registry is unavailable, the test is recorded as skipped.
set -euo pipefail
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
out=$root/out/clients
document=$root/httpapi/openapi.yaml
mkdir -p "$out"
# Maven exits before the JVM's optimizing compiler pays off.
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}"

skip() {
  mkdir -p "$root/out/test"
  echo "The generated clients were not tested: $*" | tee -a "$root/out/test/skipped.txt"
  exit 0
}

# install CMD... tries a few times, since registries fail now and then.
install() {
  for pause in 5 20 0; do
    if "$@" </dev/null >"$out/install.log" 2>&1; then return; fi
    # Maven builds as well: only a failed download is a reason to skip.
    if [ "$1" = mvn ] && ! grep -qE 'Could not (transfer|resolve|find) |could not be resolved|Connection' "$out/install.log"; then
      cat "$out/install.log"
      exit 1
    fi
    sleep "$pause"
  done
  tail -n 20 "$out/install.log"
  skip "$1 could not install what they need."
}

echo "clients: generating, and building the one in Java"
rm -rf "$out"/{java,python,typescript,program}
install mvn -B -ntp -q compile
echo "clients: installing what the others need"
install python3 -m venv "$out/venv"
install "$out/venv/bin/pip" install -q --disable-pip-version-check --no-compile -r requirements.txt
"$out/venv/bin/python" -c 'import schemathesis, sys; schemathesis.openapi.from_path(sys.argv[1]).validate()' "$document"
mkdir -p "$out/program"
cp package.json package-lock.json life.ts "$out/program"
cp -r "$out/typescript" "$out/program/generated"
install npm --prefix "$out/program" ci
(cd "$out/program" && node_modules/.bin/tsc --target es2026 --module nodenext --lib es2026,dom --strict life.ts)

(cd "$root" && go run -exec cp ./cmd/spoolraft "$out/spoolraft")
"$out/spoolraft" dev --listen 127.0.0.1:0 </dev/null >"$out/node.log" 2>&1 &
node=$!
trap 'kill $node; wait $node || true' EXIT
until url=$(grep -om 1 'http://[0-9.:]*' "$out/node.log"); do
  kill -0 $node || { cat "$out/node.log"; exit 1; }
  sleep 0.1
done

call() { "$out/spoolraft" "$@" --api "$url" --key dev >/dev/null; }
call queue create first # Generated message ids begin with the number of this queue.

PYTHONPATH=$out/python "$out/venv/bin/python" life.py "$url"
node "$out/program/life.js" "$url"
java -cp "$out/java/classes:$out/java/libraries/*" Life "$url"

# Try every request that the document allows, except the two that make a node connect to a
# given address, and the request for the document itself.
call queue create orders --dedup-window 1h
call topic create orders
call spool create team-a
config=$PWD/schemathesis.toml
export SCHEMATHESIS_HOOKS=$PWD/hooks.py PYTHONDONTWRITEBYTECODE=1
cd "$out" # schemathesis writes its cache to the current directory
venv/bin/schemathesis --config-file "$config" run "$document" --url "$url" --no-color --warnings off \
  --phases examples,coverage,stateful -n 15 \
  --exclude-operation-id putConnector --exclude-operation-id putChannel --exclude-operation-id openapi </dev/null
