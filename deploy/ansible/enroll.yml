# Gives each host a store user, a role and a client certificate. The variables are in site-inventory.yml.
# Everything runs on the control node. playbook.yml then copies the certificates to the hosts.
- name: Enroll the hosts in the store
  hosts: logagent
  become: false
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars:
    agent_ids: "{{ ansible_play_hosts | map('extract', hostvars, 'logagent_id') | list }}"
    all_agent_ids: "{{ groups.logagent | map('extract', hostvars, 'logagent_id') | list }}"

  tasks:
    # The common name is logagent-ID, and has at most 64 characters (RFC 5280, ub-common-name).
    - name: Validate the agent IDs
      ansible.builtin.assert:
        that:
          - all_agent_ids | unique(case_sensitive=true) | length == all_agent_ids | length
          - agent_ids | select('match', '.{56}') | list == []
        fail_msg: Each host needs its own logagent_id, of at most 55 characters
        quiet: true

    # This comes first, so that a control node without the store's CA fails instead of creating a new CA.
    - name: Create the missing users and roles
      ansible.builtin.command:
        argv: [sh, "{{ playbook_dir }}/store-auth.sh", agents]
        stdin: "{{ agent_ids | join('\n') }}"
      environment: "{{ logctl_env }}"
      delegate_to: localhost
      register: enrolled
      changed_when: enrolled.stdout == 'changed'

    - name: Create the missing certificates
      ansible.builtin.command:
        argv:
          [
            sh,
            "{{ playbook_dir }}/../certificates",
            --out,
            "{{ logstore_certificates }}",
            --agents,
            /dev/stdin,
          ]
        stdin: "{{ agent_ids | join('\n') }}"
      delegate_to: localhost
      register: created
      changed_when: created.stdout != ''
