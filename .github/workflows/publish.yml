# A tag v1.2.3 publishes that version, with a statement of where and from what it was built.
name: Publish
on:
  push:
    tags: ['v*']
permissions: {}
jobs:
  # .ci/run, in a job that has no right to publish
  gate:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml
  publish:
    needs: gate
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26, package-manager-cache: false, registry-url: 'https://registry.npmjs.org' }
      - name: The tag, package.json and the changelog name the same version
        run: node scripts/check-release.mjs "$GITHUB_REF_NAME"
      - run: npm ci
      - run: npm publish --provenance --access public
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
