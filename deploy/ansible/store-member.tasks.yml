# Brings one member's package and config up to date, which may restart it. store.yml decides when that is safe.
- name: Install the package
  ansible.builtin.import_tasks: package.tasks.yml
  vars:
    package_name: logstore
    package_file: "{{ logstore_package }}"

# Only a member without data reads these variables, so changing them needs no restart.
- name: Write the initial cluster
  ansible.builtin.copy:
    content: |
      [Service]
      Environment=ETCD_INITIAL_CLUSTER_STATE={{ cluster_state }}
      Environment=ETCD_INITIAL_CLUSTER_TOKEN=logagent
      Environment=ETCD_INITIAL_CLUSTER={% for name in groups.logstore -%}
        {{ name }}=https://{{ hostvars[name].logstore_address }}:2380{{ '' if loop.last else ',' }}
      {%- endfor %}
    dest: /etc/systemd/system/logstore.service.d/initial-cluster.conf
    mode: "0644"

- name: Install the config
  ansible.builtin.template:
    src: logstore.env.j2
    dest: /etc/logagent/logstore.env
    group: logstore
    mode: "0640"
  register: store_config

# Unlike a handler, this finds the restart that an interrupted run has left out. A minimal RPM system has no cmp.
- name: Compare the config with that of the last start
  ansible.builtin.shell: test "$(sha256sum < /etc/logagent/logstore.env)" = "$(sha256sum < /etc/logstore/started.env)"
  register: comparison
  check_mode: false
  changed_when: false
  failed_when: false

- name: Start the member, or restart it if its config has changed
  ansible.builtin.systemd:
    name: logstore
    enabled: true
    daemon_reload: true
    state: "{{ 'restarted' if store_config is changed or comparison.rc != 0 else 'started' }}"

- name: Save the config of this start
  ansible.builtin.copy:
    src: /etc/logagent/logstore.env
    remote_src: true
    dest: /etc/logstore/started.env
    mode: "0600"
  when: comparison.rc != 0
