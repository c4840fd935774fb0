# Deploys a store cluster and a fleet of agents that use it. The variables are in site-inventory.yml.
- name: Deploy the store
  ansible.builtin.import_playbook: store.yml

- name: Enroll the hosts
  ansible.builtin.import_playbook: enroll.yml

- name: Deploy the agents
  ansible.builtin.import_playbook: playbook.yml
