# yaml-language-server: $schema=../../schemas/fleet.schema.json
# An example fleet file. Preview its changes with `logctl plan -f fleet.yaml`. See docs/reference/fleet-file.md.
groups:
  # Every host is a member of `all`.
  all:
    collect:
      - { path: /var/log/syslog, topic: syslog }
      - { journal: { priority: warning }, topic: journal }
  web:
    members: [10.0.0.7, 10.0.0.8]
    collect:
      - { path: /var/log/nginx/*.log, topic: web }
      - path: /var/log/shop/*.log
        topic: shop
        exclude: ['^DEBUG\b']
  eu:
    members: [10.0.0.7, 10.0.0.9]
    collect:
      - { path: /var/log/audit/audit.log, topic: audit_eu }
hosts:
  10.0.0.7:
    # If two groups have an entry with the same path, the first group wins. The default is the order in this file.
    groups: [eu, web]
    # A host's own entries take precedence over those of its groups.
    collect:
      - { path: /var/log/nginx/*.log, off: true }
