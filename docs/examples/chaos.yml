# Copy to .github/workflows/chaos.yml. Four machines run the campaigns, one runs your tests,
# and one writes the report.
# Build the wheel of pytest-kcontroller, and commit it to your repository:
#   pip wheel --no-deps --wheel-dir _vendor /path/to/checkout
# Without the underscore, setuptools would take that folder for one of your packages.
name: chaos

env:
  WHEEL: ./_vendor/pytest_kcontroller-3.0.0-py3-none-any.whl
  # `kcontroller campaign plan FILE` prints the backend that a campaign needs.
  PROCESS_CAMPAIGNS: demote.toml
  SIM_CAMPAIGNS: builtin:plugins builtin:explore
  # A built-in campaign calls your plugin only if you choose it. For a strategy, write --assignment NAME.
  SIM_PLUGINS: --selector all=demote:brokers=[0]
  # One plugin per line, with its flags for `kcontroller plugins check`.
  PLUGIN: |
    demote:brokers=[0]
  SEEDS: 1..20
  MAX_SECONDS: "1500" # for each backend: no new run starts after this time
  KC_TIMEOUT_SCALE: "2" # shared machines are slow: multiplies real-time limits, but no sleep or session timeout

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

jobs:
  campaigns:
    runs-on: ubuntu-24.04 # pinned, because the runner's Java and Docker change with ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
    strategy:
      fail-fast: false # keep the other shards' findings
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # each run records the ancestors of its commit
          filter: tree:0 # without the files of those commits
          persist-credentials: false # your plugins and programs must not get the token
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install "${WHEEL}[process]"
      - run: pip install . # your plugin, which its entry point loads
      - uses: actions/cache@v6 # the jars of ZooKeeper and Kafka, and the archives of their classes
        with:
          path: ~/.cache/pytest-kcontroller
          key: kcontroller-${{ github.job }}-${{ github.run_id }} # always new, because a later job may add an archive
          restore-keys: kcontroller-${{ github.job }}-
      - name: real processes
        run: >-
          kcontroller campaign run $PROCESS_CAMPAIGNS
          --seeds $SEEDS --shard ${{ matrix.shard }}/4
          --max-seconds $MAX_SECONDS --out runs
      - name: simulation
        if: ${{ !cancelled() }} # also after a violation on real processes
        run: >-
          kcontroller campaign run $SIM_CAMPAIGNS $SIM_PLUGINS --backend sim
          --seeds $SEEDS --shard ${{ matrix.shard }}/4
          --max-seconds $MAX_SECONDS --out runs
      - run: kcontroller pack runs -o packed --keep-example # one file for the runs that held, and one timeline
        if: always()
      - uses: actions/upload-artifact@v7
        if: always() # failing runs matter most
        with:
          name: runs-${{ matrix.shard }}
          path: packed
          overwrite: true # for a re-run of the job
          if-no-files-found: ignore
          retention-days: 14

  tests: # remove the step `test` if you have no tests: pytest fails if it runs none
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          filter: tree:0
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install "${WHEEL}[process,testing]"
      - run: pip install . # your plugin, which its entry point loads
      - uses: actions/cache@v6 # the jars of ZooKeeper and Kafka, and the archives of their classes
        with:
          path: ~/.cache/pytest-kcontroller
          key: kcontroller-${{ github.job }}-${{ github.run_id }} # always new, because a later job may add an archive
          restore-keys: kcontroller-${{ github.job }}-
      - name: test
        run: >-
          pytest --junitxml=tests.xml
          --kc-keep=on-failure
          --basetemp=kept -o tmp_path_retention_policy=failed
      - name: check the plugins # add --brokers, --rack-names or --layout for your cluster's names
        if: ${{ !cancelled() }}
        run: |
          status=0
          while read -r plugin; do
            if [ -n "$plugin" ]; then
              kcontroller plugins check $plugin --scenarios </dev/null || status=$?
            fi
          done <<<"$PLUGIN"
          exit $status
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: tests
          path: |
            tests.xml
            kept
            runs
          overwrite: true
          if-no-files-found: ignore

  report:
    needs: campaigns
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      actions: read # for the store of an earlier night
    concurrency: # two jobs at once would each save a store without the other's runs
      group: chaos-store-${{ github.ref }}
      # actionlint 1.7.12 does not know this valid key: run it with -ignore 'unexpected key "queue"'
      queue: max # by default, a third job cancels the one that waits; now up to 100 wait
    steps:
      - uses: actions/checkout@v7 # for the wheel
        with:
          persist-credentials: false
      - name: warn of a failed campaign job # the report cannot know of a campaign that never started
        if: needs.campaigns.result != 'success'
        run: |
          cat >> "$GITHUB_STEP_SUMMARY" <<'END'
          > [!CAUTION]
          > **A campaign job failed or was cancelled.** The verdict below covers only the runs that were uploaded.
          > See the logs of the `campaigns` jobs.

          END
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install "${WHEEL}[reports]"
      - uses: actions/download-artifact@v8
        with:
          pattern: runs-*
          path: shards
      - run: mkdir -p shards # if no shard uploaded anything, the report fails with "there is nothing to report"
      - uses: actions/cache/restore@v6 # the newest store
        with:
          path: store
          key: chaos-store-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: chaos-store-
      - name: use the newest store # a failed save of the cache is silent; a failed download fails the job
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          newest_upload() { # prints the id of the run that last uploaded the store of a branch
            stores=$(BRANCH=$1 gh api --paginate "repos/$GITHUB_REPOSITORY/actions/artifacts?name=chaos-store&per_page=100" --jq '
              .artifacts[]
              | select(.expired | not)
              | select(.workflow_run | .head_branch == env.BRANCH and .head_repository_id == .repository_id)
              | [.created_at, .workflow_run.id] | @tsv') || return
            sort <<<"$stores" | tail -n 1 | cut -f 2
          }
          last_write() { # the names of a store's commits sort by time
            find "$1" -path '*/commits/*.json' -printf '%f\n' | sort | tail -n 1
          }
          run=$(newest_upload "$GITHUB_REF_NAME")
          if [ -z "$run" ] && [ ! -d store ]; then
            default=$(gh api "repos/$GITHUB_REPOSITORY" --jq .default_branch)
            run=$(newest_upload "$default")
          fi
          if [ -z "$run" ]; then exit 0; fi
          gh run download "$run" --repo "$GITHUB_REPOSITORY" --name chaos-store --dir uploaded
          if [ ! -d store ] || [[ "$(last_write uploaded)" > "$(last_write store)" ]]; then
            rm -rf store
            mv uploaded store
          fi
      # The verdict table goes into the step summary; junit.xml, report.md and summary.json are beside report.html.
      - run: kcontroller report shards --store store -o report
      - uses: actions/cache/save@v6
        if: ${{ !cancelled() && hashFiles('report/summary.json') != '' }} # also after an incomplete night
        with:
          path: store
          key: chaos-store-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() && hashFiles('report/summary.json') != '' }}
        with:
          name: chaos-store
          path: store
          overwrite: true
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: report
          path: report
          overwrite: true
