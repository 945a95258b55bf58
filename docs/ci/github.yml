# Tests a project every night. Copy this file to .github/workflows/, and replace OWNER (docs/guides/ci.md).
name: Rashomon
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
      # Shows the summary and each violation on the page of the run, and keeps history.json for the next night.
      - uses: OWNER/rashomon@main
        with:
          args: test --for 2h --keep-going --tested-version "$GITHUB_SHA"
