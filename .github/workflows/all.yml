# What the gate leaves out: frameworks, recipes, broken networks and thousands of seeds.
name: All tests
on:
  schedule:
    - cron: '43 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26, cache: npm }
      - run: npm ci
      - run: npm run http-cache-tests
      # as root, which network namespaces need
      - run: sudo env "PATH=$PATH" npm run test:all
