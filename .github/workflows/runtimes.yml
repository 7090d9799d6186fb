# Two members on Deno, on Bun, and on each together with Node.js, with the newest and oldest releases of both.
name: Runtimes
on:
  schedule:
    - cron: '17 4 * * 1'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  runtimes:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26, cache: npm }
      - run: npm ci
      - run: npm run runtimes
      - run: npm run runtimes -- deno@2.7.8 bun@1.3.0
