# Sourced by .ci/run: runs commands as timed steps, goes on after a failure, and summarizes at the end.

log=.tox/ci.log
job=
failures=0
mkdir -p .tox
: >"$log"
trap 'exit 130' INT
trap 'exit 143' TERM

# step COMMAND...: the command is a background job with its own process group, so that a signal interrupts the wait and
# stop_step can stop all of it.
step() {
  local began=$SECONDS status=0
  echo "== $*"
  set -m
  ("$@" 2>&1 </dev/null | tee --append "$log") &
  set +m
  job=$!
  wait "$job" || status=$?
  job=
  echo "== $*: $((SECONDS - began)) s, status $status" | tee --append "$log"
  ((status == 0)) || failures=$((failures + 1))
}

# Gives pytest up to 30 s to stop its servers.
stop_step() {
  [[ -n $job ]] || return 0
  kill -- -"$job" 2>/dev/null || true
  for _ in $(seq 150); do kill -0 -- -"$job" 2>/dev/null && sleep 0.2 || break; done
  kill -KILL -- -"$job" 2>/dev/null || true
}

# together "COMMAND"...: runs the commands at the same time, because each mostly waits or uses only one core.
together() {
  local -A pids
  local command status=0
  for command; do
    $command &
    pids[$command]=$!
  done
  for command; do wait "${pids[$command]}" || { echo "FAILED $command" && status=1; }; done
  return "$status"
}

# pytest only lists deprecations, so that a new release of a library cannot fail a newcomer (pyproject.toml).
reject_deprecations() {
  local found
  found=$(grep -Ei '^  [^ ].*:[0-9]+: \w*((Deprecation|Future|RemovedIn\w+)Warning: |Warning: .*deprecat)' "$log") || return 0
  sort --unique <<<"$found" | sed 's/^ /FAILED deprecation:/'
  return 1
}

# Repeats the skips and the first lines of each failure, because a CI system may show only the end of the output.
summarize_steps() {
  echo "== summary"
  awk '/^_+ .+ _+$/ { test = $0; shown = 0 }
       /^E   / && (shown < 4 || (shown < 12 && /Error|Failure|FAILED/)) {
         if (shown++ == 0) print test
         print substr($0, 1, 300)
       }
       /^(FAILED|ERROR|SKIPPED|==) |: (FAIL|error:) / { print substr($0, 1, 300) }' "$log"
  echo "== total: $SECONDS s, $failures failed steps"
  ((failures == 0))
}
