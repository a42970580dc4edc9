# The handler that doc.go describes, for spoolraft work.
read -r payload
echo "start $payload"
if [ -e down ]; then
  echo "the database is down" >&2
  exit 1
fi
case $payload in
poison*)
  echo "unexpected payload" >&2
  kill -KILL $$
  ;;
fatal*)
  sleep 0.2
  kill -KILL "$PPID"
  ;;
brief*) sleep 0.5 ;;
invalid*)
  echo "no such customer" >&2
  exit 65
  ;;
forward*) "$SPOOLRAFT" send next x --timeout 2m >&2 || exit 1 ;;
import*) "$SPOOLRAFT" send next --batch --file batch.json >&2 || exit 1 ;;
wait*) until [ -e go ]; do sleep 0.2; done ;;
stuck*)
  trap '' TERM
  sleep 600
  ;;
esac
echo "done $payload"
