name: Soak

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # As root on Debian, the tests install PostgreSQL, Redis and Chromium instead of skipping.
    container:
      image: node:26-bookworm
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The checkout belongs to the runner's user, not to root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The tests against Go's pivot fetch and build it.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: npm ci && npm run test:soak
        env:
          REQUIRE_GO: '1'
