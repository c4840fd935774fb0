# An example inventory for site.yml.
logstore:
  hosts:
    # logstore_address is the IPv4 address on which the member listens.
    store1.example.com: { logstore_address: 10.0.1.10 }
    store2.example.com: { logstore_address: 10.0.1.11 }
    store3.example.com: { logstore_address: 10.0.1.12 }
  vars:
    # The package on the control node, relative to site.yml. package_format is deb or rpm, as the host needs.
    logstore_package: logstore.{{ package_format }}

    # People who log in to the console, as an operator or a viewer.
    logstore_users:
      ann: { role: operator, password: "{{ vault_ann_password }}" }

    # More flags for the members, as ETCD_* variables.
    # logstore_env:
    #   ETCD_LISTEN_METRICS_URLS: http://{{ logstore_address }}:2383

logagent:
  hosts:
    web[001:200].example.com:
  vars:
    logagent_package: logagent.{{ package_format }}

    # The contents of /etc/logagent/agent.yaml.
    logagent_config:
      ip: "{{ logagent_id }}"
      allow: [/var/log/**]
      sink:
        brokers: ["kafka1:9092"]
        # tls: {enabled: true, ca: kafka-ca.pem}
        # sasl: {mechanism: scram-sha-512, username: logagent, passwordFile: kafka-password}
      store:
        endpoints: "{{ logstore_endpoints }}"
        tls: { ca: ca.pem, cert: "{{ logagent_id }}.pem", key: "{{ logagent_id }}.key" }
    logagent_id: "{{ inventory_hostname }}"

    # Secrets to write to /etc/logagent, by file name.
    # logagent_secrets:
    #   kafka-password: "{{ vault_kafka_password }}"

    # Files to copy to /etc/logagent.
    logagent_files:
      - "{{ logstore_certificates }}/ca.pem"
      - "{{ logstore_certificates }}/agents/{{ logagent_id }}.pem"
      - "{{ logstore_certificates }}/agents/{{ logagent_id }}.key"
      # - kafka-ca.pem

all:
  vars:
    # The directory on the control node for the CA and all keys. Back it up, and keep it out of version control.
    logstore_certificates: "{{ playbook_dir }}/certificates"

    # The rest needs no changes.
    logstore_endpoints: >-
      {{ groups.logstore | map('extract', hostvars, 'logstore_address') | map('regex_replace', '^(.+)$', 'https://\1:2379') | list }}
    logctl_env:
      ETCDCTL_ENDPOINTS: "{{ logstore_endpoints | join(',') }}"
      ETCDCTL_CACERT: "{{ logstore_certificates }}/ca.pem"
      ETCDCTL_CERT: "{{ logstore_certificates }}/root.pem"
      ETCDCTL_KEY: "{{ logstore_certificates }}/root.key"
