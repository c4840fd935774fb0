# The manifests under test/ and bench/ are left out: they pin the versions that we compare with.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /website, /examples]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      # A test fails until scripts/package/node/pins.json has the same version, so Node.js gets its own pull request.
      node:
        patterns: [node]
      production:
        dependency-type: production
        update-types: [minor, patch]
      development:
        dependency-type: development
        exclude-patterns: [node]
        update-types: [minor, patch]
    ignore:
      - dependency-name: node
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
  - package-ecosystem: gomod
    directory: /scripts/package/nfpm
    schedule:
      interval: monthly
    # go.mod marks tools as indirect.
    allow:
      - dependency-type: all
    groups:
      nfpm:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
