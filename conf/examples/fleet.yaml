# A fleet as a file. `logctl plan -f fleet.yaml` shows what it would change; docs/guides/plan-and-apply.md has all the rules.
groups:
  # Every agent is a member of `all`.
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
    # Where two groups have the same path, the first one counts. Without this line the order is that of the file.
    groups: [eu, web]
    # A host's own entries count before those of its groups.
    collect:
      - { path: /var/log/nginx/*.log, off: true }
