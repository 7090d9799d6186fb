#!/usr/bin/env bash
# npm run test:all: every spec, new seeds of the simulations, and the demo.
# A step that fails does not keep the next from running. As root on Debian it first installs the programs that tests need.
set -uo pipefail
cd "$(dirname "$0")/.."

export TEST_SEED=${TEST_SEED:-$((RANDOM * 32768 + RANDOM))}
echo "TEST_SEED=$TEST_SEED repeats this run"

failed=()
step () {
  printf '\n=== %s (%d s)\n' "$*" "$SECONDS"
  "$@" || failed+=("$*")
}

missing=()
# network namespaces and firewalls; the live page in a browser; our metrics and alert rules; PostgreSQL, its pooler and its certificate
for need in ip:iproute2 nft:nftables chromium:chromium promtool:prometheus pgbouncer:pgbouncer openssl:openssl; do command -v "${need%:*}" >/dev/null || missing+=("${need#*:}"); done
ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || missing+=(postgresql)
if [ "${#missing[@]}" -gt 0 ] && command -v apt-get >/dev/null && [ "$(id -u)" = 0 ]; then
  step apt-get update -qq
  step apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi
# Debian has no MongoDB. The folder goes last in PATH, so that its other programs hide none of the system's.
mongodb=${XDG_CACHE_HOME:-$HOME/.cache}/groupcache/mongodb
export PATH=$PATH:$mongodb/bin
if ! command -v mongod >/dev/null && command -v micromamba >/dev/null; then
  step micromamba create --yes --quiet --prefix "$mongodb" --override-channels --channel conda-forge mongodb
fi
# Several specs run pnpm, and must not install it at the same time.
npx --yes pnpm@12 --version || exit 1

npm run build || exit 1

# The simulations have virtual time, so they can use the CPU time that the specs leave while they wait.
simulate () { nice -n 19 node scripts/simulate.mjs "$@" --from "$TEST_SEED" || { echo "failed: simulate $*"; result=1; }; }
report=$(mktemp)
(
  result=0
  simulate programs --count 300
  simulate programs --search short --count 2000
  simulate programs --search races --count 4
  simulate coherence --count 400
  simulate coherence --kind crashes --count 250
  simulate membership --count 250
  exit "$result"
) > "$report" 2>&1 &
simulating=$!
simulations () {
  local result=0
  wait "$simulating" || result=1
  cat "$report" && rm "$report"
  return "$result"
}

step node scripts/test.mjs rest
step node scripts/test.mjs single
step simulations
step npm run demo -- --seconds 12

printf '\nin %d s\n' "$SECONDS"
[ "${#failed[@]}" = 0 ] || { printf 'failed: %s\n' "${failed[@]}"; exit 1; }
