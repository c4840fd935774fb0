# Deploys a store cluster with TLS and authentication. The variables are in site-inventory.yml.
# openssl and logctl run on the control node, so the keys of the CA and of the root user never leave it.

# Members that are not running start together, because none becomes healthy without a quorum.
- name: Install the certificates, and start the members that are not running
  hosts: logstore
  become: true
  gather_facts: false
  any_errors_fatal: true

  tasks:
    - name: Check that the control node has logctl
      ansible.builtin.command: logctl version
      delegate_to: localhost
      become: false
      run_once: true
      changed_when: false

    # The loop is over the names, because Ansible prints each item.
    - name: Validate the users
      vars:
        users: "{{ logstore_users | default({}) }}"
      run_once: true
      ansible.builtin.assert:
        that:
          - item is match('[A-Za-z0-9][A-Za-z0-9._@-]*$') and item is not match('root$|logagent-|logstore-')
          - users[item].role in ['operator', 'viewer']
          - users[item].password is string and users[item].password.split() == [users[item].password]
        fail_msg: >-
          Cannot create the user {{ item }}: expected a person's name, the role operator or viewer,
          and a password that is a string without whitespace
        quiet: true
      loop: "{{ users | list }}"

    - name: Read the member's CA
      ansible.builtin.shell: test ! -e /etc/logstore/ca.pem || cat /etc/logstore/ca.pem
      register: member_ca
      check_mode: false
      changed_when: false

    - name: Check that the member was not set up by hand
      ansible.builtin.shell: |
        if systemctl --quiet is-active logstore || [ -n "$(find /var/lib/logstore/ -type f 2>/dev/null)" ]; then
          echo "Cannot take over a store that this playbook did not set up: a new CA would lock out its agents." >&2
          exit 1
        fi
      check_mode: false
      changed_when: false
      when: member_ca.stdout == ''

    # A new CA would lock out every agent. While a CA is being replaced, one bundle contains the other.
    - name: Check that the control node has the member's CA
      vars:
        local_ca: "{{ lookup('ansible.builtin.file', logstore_certificates ~ '/ca.pem', errors='ignore') or 'missing' }}"
      ansible.builtin.assert:
        that: member_ca.stdout in local_ca or (logstore_remove_ca | default(false) | bool and local_ca in member_ca.stdout)
        fail_msg: >-
          {{ logstore_certificates }} does not have this store's CA. Restore the directory from your backup.
          To remove one CA from a bundle, set logstore_remove_ca.
        quiet: true
      when: member_ca.stdout != ''

    - name: Create the missing certificates
      ansible.builtin.command: >-
        sh {{ playbook_dir | quote }}/../certificates --out {{ logstore_certificates | quote }}
        {% for name in ansible_play_hosts %} --member {{ name }}={{ hostvars[name].logstore_address }},{{ name }} {% endfor %}
      delegate_to: localhost
      become: false
      run_once: true
      register: created
      changed_when: created.stdout != ''

    - name: Create the group that reads the member's key
      ansible.builtin.group:
        name: logstore
        system: true

    - name: Create the directories
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0755"
      loop: [/etc/logstore, /etc/systemd/system/logstore.service.d]

    # A member rereads these files. No health check comes first, because an expired certificate would fail it.
    - name: Copy the certificates
      ansible.builtin.copy:
        src: "{{ logstore_certificates }}/{{ item.src }}"
        dest: /etc/logstore/{{ item.dest }}
        group: logstore
        mode: "0640"
      loop:
        - { src: ca.pem, dest: ca.pem }
        - { src: "members/{{ inventory_hostname }}.pem", dest: member.pem }
        - { src: "members/{{ inventory_hostname }}.key", dest: member.key }
      diff: false

    - name: Read the state of the service
      ansible.builtin.command: systemctl show --property ActiveState,Environment logstore
      register: unit
      check_mode: false
      changed_when: false

    # Empty members that start as `new` beside an existing cluster could form a second cluster with the same ID.
    - name: Set up a member that is not running
      ansible.builtin.import_tasks: store-member.tasks.yml
      vars:
        units: "{{ ansible_play_hosts | map('extract', hostvars, ['unit', 'stdout']) | join(' ') }}"
        has_all_members: "{{ ansible_play_hosts | length == groups.logstore | length }}"
        cluster_state: "{{ 'new' if has_all_members and 'CLUSTER_STATE=existing' not in units else 'existing' }}"
      when: "'ActiveState=active' not in unit.stdout_lines"

- name: Update the members, one at a time
  hosts: logstore
  become: true
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars:
    own_endpoint: https://{{ logstore_address }}:2379

  tasks:
    - name: Wait until the other members are healthy
      ansible.builtin.command: logctl endpoint health
      environment: "{{ logctl_env | combine({'ETCDCTL_ENDPOINTS': logstore_endpoints | difference([own_endpoint]) | join(',')}) }}"
      delegate_to: localhost
      become: false
      register: health
      until: health is succeeded
      retries: "{{ logstore_health_retries | default(20) }}"
      delay: 3
      changed_when: false
      when: groups.logstore | length > 1

    - name: Update the member
      ansible.builtin.import_tasks: store-member.tasks.yml
      vars:
        cluster_state: existing

    - name: Wait until all members are healthy
      ansible.builtin.command: logctl endpoint health
      environment: "{{ logctl_env }}"
      delegate_to: localhost
      become: false
      register: health
      until: health is succeeded
      retries: "{{ logstore_health_retries | default(20) }}"
      delay: 3
      changed_when: false

- name: Set up authentication
  hosts: logstore
  become: false
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars:
    users: "{{ logstore_users | default({}) }}"

  tasks:
    # The passwords go through standard input. Ansible would put `environment` on a command line.
    - name: Enable authentication, and create the roles and users
      ansible.builtin.command:
        argv: [sh, "{{ playbook_dir }}/store-auth.sh", users]
        stdin: |
          {% for name, user in users.items() %}
          {{ name }} {{ user.role }} {{ user.password }}
          {% endfor %}
        stdin_add_newline: false
      environment: "{{ logctl_env }}"
      delegate_to: localhost
      register: auth
      changed_when: auth.stdout == 'changed'
      failed_when: false
      no_log: true

    - name: Report the error that no_log has hidden
      ansible.builtin.fail:
        msg: "{{ auth.stderr }}"
      when: auth is not skipped and auth.rc != 0
