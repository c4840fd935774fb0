# Installs, configures and starts the agent. The variables are in inventory.yml.
- name: Deploy logagent
  hosts: logagent
  become: true
  gather_facts: false
  vars:
    has_collect: "{{ logagent_collect is defined }}"
    agent_yaml: "{{ logagent_config | combine({'collectFile': 'collect.json'} if has_collect else {}) | to_nice_yaml }}"

  tasks:
    - name: Install the package
      ansible.builtin.import_tasks: package.tasks.yml
      vars:
        package_name: logagent
        package_file: "{{ logagent_package }}"

    # The agent rereads passwords, keytabs and certificates, so changing them needs no restart.
    - name: Write the secrets
      ansible.builtin.copy:
        content: "{{ item.value | string }}"
        dest: /etc/logagent/{{ item.key }}
        group: logagent
        mode: "0640"
      loop: "{{ logagent_secrets | default({}) | dict2items }}"
      no_log: true

    - name: Copy the keytabs and certificates
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /etc/logagent/
        group: logagent
        mode: "0640"
      loop: "{{ logagent_files | default([]) }}"
      diff: false

    # The two configs are validated together, and next to agent.yaml so that relative paths resolve.
    - name: Stage the agent config
      ansible.builtin.copy:
        content: "{{ agent_yaml }}"
        dest: /etc/logagent/agent.yaml.staged
        group: logagent
        mode: "0640"
      diff: false

    - name: Validate the configs
      ansible.builtin.command:
        cmd: logagent check --config /etc/logagent/agent.yaml.staged {{ '--collect -' if has_collect else '' }}
        stdin: "{{ logagent_collect | default([]) | to_json }}"
      changed_when: false

    # The agent reloads this file by itself.
    - name: Install the collect config
      ansible.builtin.copy:
        content: "{{ logagent_collect | to_nice_json }}"
        dest: /etc/logagent/collect.json
        group: logagent
        mode: "0640"
      when: has_collect

    - name: Install the agent config
      ansible.builtin.copy:
        content: "{{ agent_yaml }}"
        dest: /etc/logagent/agent.yaml
        group: logagent
        mode: "0640"
      register: agent_config

    - name: Start the agent, or restart it if its config has changed
      ansible.builtin.systemd:
        name: logagent
        enabled: true
        state: "{{ 'restarted' if agent_config is changed else 'started' }}"
