# An example inventory for playbook.yml.
logagent:
  hosts:
    web1.example.com:
    web2.example.com:
  vars:
    # The package on the control node, relative to playbook.yml. package_format is deb or rpm, as the host needs.
    logagent_package: logagent.{{ package_format }}

    # The contents of /etc/logagent/agent.yaml.
    logagent_config:
      ip: "{{ inventory_hostname }}"
      allow: [/var/log/**]
      sink:
        brokers: ["kafka1:9092"]
        # tls: {enabled: true, ca: kafka-ca.pem}
        # sasl: {mechanism: scram-sha-512, username: logagent, passwordFile: kafka-password}
    # The collect config. To use a store instead, remove this variable and add `store` to logagent_config.
    logagent_collect:
      - path: /var/log/app/*.log
        topic: app

    # Secrets to write to /etc/logagent, by file name. Keep the values in Ansible Vault.
    # logagent_secrets:
    #   kafka-password: "{{ vault_kafka_password }}"

    # Files to copy to /etc/logagent, such as certificates and keytabs.
    # logagent_files: [kafka-ca.pem]
