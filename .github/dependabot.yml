version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    groups:
      # These are released together, and some are patched at run time: see docs/internals/patches.md.
      libp2p:
        patterns: ['libp2p', '@libp2p/*', '@multiformats/*']
      others:
        patterns: ['*']
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
