# Tests a project every night in four jobs at the same time. Copy this file to .github/workflows/, and replace OWNER (docs/guides/ci.md).
name: Rashomon
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  shard:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
      - uses: OWNER/rashomon@main
        with:
          args: test --for 2h --keep-going --tested-version "$GITHUB_SHA" --shard ${{ matrix.shard }}/4
          artifact: shard-${{ matrix.shard }}
  merge:
    needs: shard
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: shard-*
          path: shards
      # Shows the summary and each violation on the page of the run, and keeps history.json for the next night.
      - uses: OWNER/rashomon@main
        with:
          args: campaign merge shards
